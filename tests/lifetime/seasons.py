# SPDX-License-Identifier: Apache-2.0
"""Lets a season pass, by shifting the wall clock of all nodes, clients, and targets at once.

1. The operators renew what would expire, or cause a warning, during the season.
2. The clock jumps. A node distrusts a jump, so the test confirms it, which does not count as a person's command.
3. The cluster must do by itself what has become due: rotate data keys, compact, and make and test a full backup.
"""

import ctypes
import mmap
import time

from lifetime import credentials
from lifetime.scale import DAY_S, SEASON_DAYS, TIMEOUT_S
from lifetime.storage import folder_of

# `strongroom status` warns this long after the issue of a certificate or a list with the default lifetime.
CERTIFICATE_DAYS = 825 - 30
CRL_DAYS = 365 - 2
KEY_DAYS = 365


def renew_what_expires(life):
    if life.day + SEASON_DAYS > life.certificates_day + CERTIFICATE_DAYS:
        credentials.renew_certificates(life)
    if life.crl_day is not None and life.day + SEASON_DAYS > life.crl_day + CRL_DAYS:
        credentials.renew_crl(life)
    for machine in life.machines:
        if time.time() + SEASON_DAYS * DAY_S > machine.master_key_time + KEY_DAYS * DAY_S:
            credentials.rotate_master_key(life, machine)


def shift_clock(life):
    life.day += SEASON_DAYS
    with open(life.dir / "clock", "r+b") as file, mmap.mmap(file.fileno(), 8) as page:
        # This is a single store, so no process can read half of it.
        ctypes.c_int64.from_buffer(page).value = life.day * DAY_S * 10**9
    for machine in life.machines:
        machine.confirm_clock()
    for machine in life.machines:
        life.wait(lambda: machine.metrics().get("clock_jumped") == 0, f"{machine.name} to trust its clock")


def wait_data_keys(life):
    def are_current():
        keys, now = credentials.keys_of(life, "data"), 1000 * time.time()
        return len(keys) >= len(life.machines) and all(key["due_ms"] > now for key in keys if key["state"] == "active")

    life.wait(are_current, "the rotation of the data keys that are due")
    life.operator.query(f"key wait --wait-timeout {TIMEOUT_S}")


def has_backup_of_today(life):
    objects = life.storage.objects(life.target).items()
    return any(folder_of(key) == "full" and key.endswith(".srm") and at > time.time() - DAY_S for key, at in objects)


def season(life):
    renew_what_expires(life)
    with life.application.paused:  # no real call lasts for months
        revision = life.application.revision()
        life.wait_backed_up()
        shift_clock(life)
    life.application.admit()
    life.application.work(40)
    wait_data_keys(life)
    life.wait(lambda: has_backup_of_today(life) and life.has_tested_backup(), "a scheduled backup and its restore test")
    life.wait(lambda: life.metrics(life.voters[0])["compact_revision"] >= revision, f"a compaction to {revision}")
