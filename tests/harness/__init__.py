# SPDX-License-Identifier: Apache-2.0
"""Code that the Python tests share: clusters of real nodes, clients, faults, and checkers."""
