# SPDX-License-Identifier: Apache-2.0
"""The settings of a test run, and its report."""
