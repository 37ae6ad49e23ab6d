# SPDX-License-Identifier: Apache-2.0
"""Raw access to the peer port."""
