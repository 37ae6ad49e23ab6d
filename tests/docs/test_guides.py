# SPDX-License-Identifier: Apache-2.0
"""The guides still have the commands that tests/systems takes from them. CI does not run those tests."""

from systems import guides


def test_the_blocks_are_in_the_expected_order_and_use_known_variables():
    for name in guides.BLOCKS:
        assert guides.blocks(name)
    assert guides.master_key_drop_ins() and guides.tarball_installation() and guides.ansible_inventories()


def test_the_commands_in_the_prose_are_present():
    for name in guides.COMMANDS:
        assert guides.commands_in(name)
    assert guides.commands_for_alerts("n1", "file:///backups", "recovery.key")
