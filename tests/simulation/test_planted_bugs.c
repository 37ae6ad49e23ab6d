/* SPDX-License-Identifier: Apache-2.0
 *
 * Shows that the simulator's checks can fail. Each test plants one bug, in the simulator's clients,
 * in a wrapped function, or by disabling a safety check of the consensus core, and expects the
 * matching violation.
 *
 * Most seeds do not trigger a given bug, so each test has a seed that is known to. A change of the
 * product or the simulator can give that seed a different run. The test then tries other seeds,
 * which only takes longer, and prints the one to put into the table.
 *
 * This tests the simulator and not the product, so only `tests/run --all` runs it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "tests/simulation/member/keys.h"
#include "tests/simulation/world.h"
#include "tests/unit/cmocka.h"
#include "tests/unit/environment.h"

#define SEEDS_MAX 2000 /* about one in several hundred finds the rarest bug */

enum scenario {
    PLAIN,    /* three members */
    USERS,    /* with authentication, whose checks would catch some other bugs first */
    FAILOVER, /* six members in two regions, of which one is lost */
    REPAIRS,  /* three members whose disks fail */
};

struct planted_bug {
    const char *name; /* of the test */
    enum scenario scenario;
    uint64_t known_seed;
    const char *violation; /* a part of its text; "": the invariant that fails first varies */
    uint32_t bugs;         /* enum world_bug */
    uint32_t guards_off;   /* enum sr_core_guard */
};

static struct planted_bug planted_bugs[] = {
    {"a_lagging_source_is_found", FAILOVER, 8, "the source lacks", .bugs = WORLD_BUG_ANY_SOURCE},
    {"a_second_successor_is_found", FAILOVER, 2, "two promoted clusters",
     .bugs = WORLD_BUG_ANY_MINORITY},
    {"a_rehearsal_that_takes_the_target_is_found", FAILOVER, 8, "a rehearsal writes",
     .bugs = WORLD_BUG_REAL_REHEARSAL},
    {"a_second_writer_is_found", FAILOVER, 11, "two clusters write",
     .bugs = WORLD_BUG_UNGUARDED_TARGET},
    {"an_erased_key_at_the_target_is_found", FAILOVER, 1, "the erased key",
     .bugs = WORLD_BUG_KEPT_KEYS},
    {"an_inexact_restore_is_found", FAILOVER, 2, "it has other records",
     .bugs = WORLD_BUG_EARLY_RESTORE},
    {"an_early_response_is_found", PLAIN, 2, "operation", .bugs = WORLD_BUG_EARLY_RESPONSE},
    {"dropped_request_ids_are_found", PLAIN, 1, "P3", .bugs = WORLD_BUG_NO_REQUEST_IDS},
    {"a_disk_that_ignores_sync_is_found", PLAIN, 1, "member", .bugs = WORLD_BUG_IGNORED_SYNC},
    {"a_read_without_a_quorum_round_is_found", PLAIN, 5, "P2", .guards_off = SR_GUARD_READ_ROUND},
    {"a_read_below_the_floor_is_found", PLAIN, 72, "P2", .guards_off = SR_GUARD_READ_FLOOR},
    {"an_early_lease_expiry_is_found", PLAIN, 16, "too early", .guards_off = SR_GUARD_LEASES},
    {"a_state_ahead_of_its_log_is_found", PLAIN, 2, "durably",
     .guards_off = SR_GUARD_APPLY_PERSISTED},
    {"a_log_released_too_early_is_found", PLAIN, 1, "does not start",
     .guards_off = SR_GUARD_METADATA_DURABLE},
    {"a_vote_after_a_rollback_is_found", PLAIN, 54, "", .guards_off = SR_GUARD_ROLLBACK},
    {"a_lost_event_is_found", PLAIN, 1, "an event is lost", .bugs = WORLD_BUG_WATCH_SKIPS},
    {"a_duplicate_event_is_found", PLAIN, 1, "an event is duplicated",
     .bugs = WORLD_BUG_WATCH_REPEATS},
    {"an_unreported_compaction_is_found", PLAIN, 1, "an event is lost",
     .bugs = WORLD_BUG_WATCH_GAPS},
    {"a_write_that_outlives_its_permission_is_found", USERS, 3, "without permission",
     .bugs = WORLD_BUG_NO_APPLY_CHECK},
    {"a_write_that_outlives_its_password_is_found", USERS, 3, "without permission",
     .bugs = WORLD_BUG_OLD_PASSWORD},
    {"a_read_that_outlives_its_permission_is_found", USERS, 41, "P9: read",
     .bugs = WORLD_BUG_STALE_READ_PERMISSION},
    {"a_denial_by_a_lagging_member_is_found", USERS, 6, "wrongly denied",
     .bugs = WORLD_BUG_STALE_DENIAL},
    {"a_second_lock_holder_is_found", PLAIN, 2, "two clients hold the lock",
     .bugs = WORLD_BUG_EARLY_UNLOCK},
    {"a_renewal_without_the_leader_is_found", PLAIN, 3, "too early",
     .bugs = WORLD_BUG_LOCAL_RENEWAL},
    {"a_missing_audit_entry_is_found", PLAIN, 2, "the audit log", .bugs = WORLD_BUG_AUDIT_GAP},
    {"a_feed_that_skips_a_change_is_found", PLAIN, 2, "the resumed feed of r0 differs",
     .bugs = WORLD_BUG_FEED_SKIPS},
    {"a_feed_without_the_current_records_is_found", PLAIN, 2, "the new feed of r0 differs",
     .bugs = WORLD_BUG_FEED_NO_LISTING},
    {"a_feed_without_an_erasure_is_found", FAILOVER, 1,
     "the resumed feed of " ERASURES_PREFIX " differs", .bugs = WORLD_BUG_FEED_NO_ERASURES},
    {"a_repair_under_the_old_id_is_found", REPAIRS, 2, "has another entry",
     .bugs = WORLD_BUG_REPAIR_KEEPS_ID},
    {"an_abandoned_repair_is_found", REPAIRS, 2, "is not repaired",
     .bugs = WORLD_BUG_REPAIR_ABANDONED},
};
#define PLANTED_BUG_COUNT (sizeof(planted_bugs) / sizeof(planted_bugs[0]))

static char directory[TEST_PATH_BYTES];

static bool is_found_with(const struct planted_bug *bug, uint64_t seed)
{
    bool fails_over = bug->scenario == FAILOVER;
    /* The bugs of the clients show early. Those of the core need many faults. */
    unsigned ms =
        bug->bugs != 0 && !fails_over && bug->scenario != REPAIRS ? WORLD_RUN_MS / 2 : WORLD_RUN_MS;
    struct world_options options = {.seed = seed,
                                    .members = fails_over ? 6 : 3,
                                    .regions = fails_over ? WORLD_FAILOVER : WORLD_ONE_REGION,
                                    .ms = ms,
                                    .users = bug->scenario == USERS,
                                    .repairs = bug->scenario == REPAIRS,
                                    .skips_trace = true,
                                    .guards_off = bug->guards_off,
                                    .bugs = bug->bugs,
                                    .dir = directory};
    struct world_summary summary;
    world_run(&options, &summary);
    return summary.violation[0] != 0 && strstr(summary.violation, bug->violation) != NULL;
}

static void is_found(void **state)
{
    const struct planted_bug *bug = *state;
    if (is_found_with(bug, bug->known_seed)) {
        return;
    }
    for (uint64_t seed = 1; seed <= SEEDS_MAX; seed++) {
        if (is_found_with(bug, seed)) {
            printf("%s: change its known seed to %" PRIu64 "\n", bug->name, seed);
            return;
        }
    }
    fail_msg("not found in %d runs", SEEDS_MAX);
}

static int set_up(void **state)
{
    (void)state;
    test_directory_create_in_memory(directory);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    keys_close();
    return rmdir(directory);
}

/* An argument is a pattern that selects tests. */
int main(int argc, char **argv)
{
    struct CMUnitTest tests[PLANTED_BUG_COUNT];
    for (size_t i = 0; i < PLANTED_BUG_COUNT; i++) {
        tests[i] = (struct CMUnitTest){
            .name = planted_bugs[i].name, .test_func = is_found, .initial_state = &planted_bugs[i]};
    }
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
