# SPDX-License-Identifier: Apache-2.0
"""The conformance suite of the client libraries. README.md describes it."""
