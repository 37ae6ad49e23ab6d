# SPDX-License-Identifier: Apache-2.0
"""Lists every setting in which the cluster differs from the output of `cluster init`, apart from paths and addresses.

The wall clock jumps by a season at a time, so the lifetimes of certificates, keys, and incremental backups keep their
defaults. Only what follows the monotonic clock, or counts the days that had a backup, is shortened.
"""

MIB = 1 << 20
DAY_S = 86400
SEASONS_PER_YEAR = 4
# Four seasons are slightly longer than a year, so whatever lasts a year has expired after them.
SEASON_DAYS = 92
YEAR_DAYS = SEASONS_PER_YEAR * SEASON_DAYS
# This only bounds how long a failing life takes.
TIMEOUT_S = 120

SIZE_DIVISOR = 32
DISK_BYTES = 4096 * MIB // SIZE_DIVISOR

NODE = {
    # Below 1 GiB, a node returns large freed buffers to the system (node/daemon/memory.c). Otherwise the memory that
    # growth.py measures would keep the peak of fill-disks until the next restart.
    "memory_limit_bytes": 24576 * MIB // SIZE_DIVISOR,
    "storage.disk_reserve_bytes": 256 * MIB // SIZE_DIVISOR,
    "raft.log_retention_bytes": 1024 * MIB // SIZE_DIVISOR,
    "unstable.log_segment_bytes": MIB,  # a smaller segment would be left partly empty by large values
    "unstable.memtable_bytes": 32 * MIB // SIZE_DIVISOR,
    # The nodes share their processors with each other and with other tests.
    "raft.election_timeout": "2s",
    "client.threads": 1,
    "cluster.bootstrap_delay": 0,
}

POLICY = {
    # The leader compacts once in a tenth of this time. With 30 days, it would wait for a real hour.
    "storage.history_retention": "1m",
    # The application makes hundreds of calls a year instead of millions.
    "audit.budget_bytes": 256 << 10,
    # Shares limit what an identity adds in a day, and here the writes of months arrive in seconds.
    "client.share_percent": 0,
    "backup.incremental_interval": "3s",
    "backup.claim_timeout": "9s",
    # Only one day of each season has backups. As by default, the monthly ones cover a year.
    "backup.retention.last": 2,
    "backup.retention.daily": 1,
    "backup.retention.monthly": SEASONS_PER_YEAR,
}
