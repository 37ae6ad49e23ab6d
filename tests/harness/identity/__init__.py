# SPDX-License-Identifier: Apache-2.0
"""Identity providers, and a cluster that trusts them."""
