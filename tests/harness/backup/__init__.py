# SPDX-License-Identifier: Apache-2.0
"""Backup targets and clusters that use them."""
