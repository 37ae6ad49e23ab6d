# SPDX-License-Identifier: Apache-2.0
"""Clients that use no library of ours."""
