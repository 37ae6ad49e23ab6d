/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests one location of a backup target, which is its url or its subject_keys_url, and records what
 * was observed there. guarantees.h draws the conclusions.
 */
#ifndef SR_CLI_BACKUP_CHECK_LOCATION_H
#define SR_CLI_BACKUP_CHECK_LOCATION_H

#include <stdatomic.h>

#include "cli/backup/check/shared.h"
#include "storage/target/target.h"

#define CHECK_TEXT_BYTES 1024
/* The tests store fewer copies than this, even with versions. */
#define CHECK_COPIES_MAX 32

/* In the order in which they run. */
enum check_test {
    CHECK_ACCESS,
    CHECK_REGION,
    CHECK_SHARED,
    CHECK_WRITE,
    CHECK_RANGES,
    CHECK_NO_OVERWRITE,
    CHECK_LISTING,
    CHECK_DELETION,
    CHECK_REPLACEMENT,
    CHECK_STORED_KEYS,
    CHECK_KEY_LOCKS,
    CHECK_LOCK_STORED,
    CHECK_LOCK_ENFORCED,
    CHECK_MULTIPART,
    CHECK_ABORT,
    CHECK_UNFINISHED,
    CHECK_TEST_COUNT
};

enum check_outcome {
    CHECK_NOT_TESTED,
    CHECK_NOT_OBSERVED, /* the test ran, but the server did not show the behavior */
    CHECK_OK,
    CHECK_DELAYED, /* soft delete keeps a copy for a time */
    CHECK_FAILED,
};

struct check_result {
    const char *name; /* static; NULL: the test does not apply to this location */
    enum check_outcome outcome;
    char text[CHECK_TEXT_BYTES]; /* may contain text from the server */
};

struct check_copies {
    struct sr_target_object list[CHECK_COPIES_MAX];
    size_t count;
};

struct check_location {
    /* The caller sets these, and zeroes the rest. Pointers are borrowed. */
    struct sr_target_config settings;
    bool has_backups;
    bool has_keys;
    uint64_t backup_lock_ms; /* for how long the policy locks a backup; 0: not at all, or unknown */
    uint64_t key_lock_ms;    /* likewise for the subject keys, but with the default if unknown */
    bool waits_for_lock;     /* so that the locked test object can be deleted */
    const struct check_cluster *cluster; /* NULL: do not test whether the members share it */
    const atomic_bool *interrupted;

    /* The results. */
    char folder[32]; /* "check-RANDOM/", which has all test objects */
    struct check_result results[CHECK_TEST_COUNT];
    bool is_incomplete;        /* no access, an outage, or an interruption stopped the tests */
    struct check_copies left;  /* with retain_until_ms, if that is known */
    struct sr_err cleanup_err; /* if set, more than `left` may remain */

    /* Private. */
    struct sr_target *target;
    bool has_written;
    bool can_delete;
    int64_t clock_offset_ms; /* the server's time minus the monotonic clock; never too large */
    uint64_t lock_until_ms;  /* by the server's clock; 0: no lock was requested */
};

/* Runs the tests, and deletes their objects. Blocks. After an interruption, it finishes the running
 * test and still cleans up. The process must ignore SIGPIPE. */
void check_location_run(struct check_location *location);

#endif
