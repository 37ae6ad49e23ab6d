# SPDX-License-Identifier: Apache-2.0
"""Installs or builds the programs that Debian does not package."""
