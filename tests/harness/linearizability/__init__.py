# SPDX-License-Identifier: Apache-2.0
"""A linearizability checker. It tests whether the results that clients saw fit a sequential order in which each
operation takes effect between its call and its return.

  history.py    recorded operations, in memory and in files
  model.py      the sequential specification of one key
  search.py     Wing & Gong's search with Lowe's memoization, for one key
  minimize.py   shrinks a failing history
  revisions.py  an independent check across all keys, based on the revisions in responses
  check.py      runs all checks on a history
  generate.py   generates histories of a correct store, or of one with a chosen fault
"""
