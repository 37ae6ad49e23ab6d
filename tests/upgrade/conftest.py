# SPDX-License-Identifier: Apache-2.0
"""The fixture of the tests that upgrade a whole cluster."""

import contextlib

import pytest

from upgrade.old_site import Upgrade


@pytest.fixture
def site(tmp_path, request):
    with contextlib.closing(Upgrade(tmp_path, getattr(request, "param", 3))) as made:
        made.begin()
        yield made
