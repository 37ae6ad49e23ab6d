# SPDX-License-Identifier: Apache-2.0
"""Names the events, and puts them in the order of a seed."""

from lifetime import credentials, disasters, founding, membership, privacy, review, seasons, space
from lifetime.scale import SEASONS_PER_YEAR

EVENTS = {
    event.__name__.replace("_", "-"): event
    for event in (
        founding.move_in, founding.upgrade, seasons.season, review.review, space.fill_disks, space.count_as_large,
        membership.replace_machines, membership.grow, membership.shrink, membership.wipe_disk,
        credentials.renew_certificates, credentials.change_ca, credentials.change_administrator,
        credentials.rotate_keys, credentials.change_recovery_key,
        privacy.hold, privacy.release, privacy.erase,
        disasters.move_target, disasters.fail_over_and_back, disasters.lose_everything,
    )
}  # fmt: skip

# Erasures, key rotations, and takeovers truncate the Raft log. The founders are replaced before any of those, because
# only then does a new member replay the log from its first entry. The erasure and the hold are the first year's evidence.
OPENING = ["move-in", "season", "upgrade", "replace-machines", "hold", "erase"]
# The events of one list keep their order, but any others can come between them.
IN_EVERY_LIFE = [
    ["grow", "shrink"], ["change-ca"], ["change-administrator"], ["rotate-keys"], ["change-recovery-key"],
    ["hold", "release"], ["move-target"], ["fail-over-and-back"], ["lose-everything"], ["wipe-disk"],
]  # fmt: skip
EVERY_FOUR_YEARS = [["erase"], ["change-administrator"]]


def make(random, years, is_large):
    """Returns the names of all events of a life. is_large: its store counts as large after the opening."""
    chains = IN_EVERY_LIFE + EVERY_FOUR_YEARS * (years // 4) + [["replace-machines"]] * (years > 1)
    last = years * SEASONS_PER_YEAR
    # Each event gets a time in seasons. Season 1 is in the opening.
    timed = [pair for chain in chains for pair in zip(sorted(random.uniform(1, last) for _ in chain), chain)]
    full = random.randint(2, last)
    timed += [(number, "fill-disks" if number == full else "season") for number in range(2, last + 1)]
    timed += [(year * SEASONS_PER_YEAR, "review") for year in range(1, years + 1)]
    return OPENING + ["count-as-large"] * is_large + [name for _, name in sorted(timed, key=lambda pair: pair[0])]
