# SPDX-License-Identifier: Apache-2.0
"""Installs clusters as an operator does."""
