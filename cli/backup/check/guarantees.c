/* SPDX-License-Identifier: Apache-2.0
 *
 * Each guarantee depends on some tests, and the worst of their results determines its conclusion
 * and its text. A test that did not run makes the conclusion unknown, so that a gap never reads as
 * a yes.
 */
#include "cli/backup/check/guarantees.h"

#include "base/duration.h"
#include "cli/backup/check/shared.h"
#include "storage/state/backup/protection.h"
#include <stdio.h>

static void require(struct guarantee *guarantee, const struct check_location *location,
                    enum check_test test)
{
    static const enum guarantee_conclusion conclusions[] = {[CHECK_NOT_TESTED] = GUARANTEE_UNKNOWN,
                                                            [CHECK_NOT_OBSERVED] =
                                                                GUARANTEE_UNKNOWN,
                                                            [CHECK_OK] = GUARANTEE_YES,
                                                            [CHECK_DELAYED] = GUARANTEE_LIMITED,
                                                            [CHECK_FAILED] = GUARANTEE_NO};
    const struct check_result *result = &location->results[test];
    if (result->name != NULL && conclusions[result->outcome] > guarantee->conclusion) {
        guarantee->conclusion = conclusions[result->outcome];
        guarantee->text = result->text;
    }
}

static bool has_failed(const struct check_location *location, enum check_test test)
{
    return location->results[test].outcome == CHECK_FAILED;
}

static void require_storage(struct guarantee *guarantee, const struct check_location *location)
{
    static const enum check_test tests[] = {CHECK_ACCESS,       CHECK_WRITE,   CHECK_RANGES,
                                            CHECK_NO_OVERWRITE, CHECK_LISTING, CHECK_MULTIPART,
                                            CHECK_ABORT};
    for (size_t i = 0; i < sizeof(tests) / sizeof(tests[0]); i++) {
        require(guarantee, location, tests[i]);
    }
    /* These settings are optional, but a node makes no backup where one of them fails. */
    if (has_failed(location, CHECK_REGION)) {
        require(guarantee, location, CHECK_REGION);
    }
    if (location->has_backups && has_failed(location, CHECK_LOCK_STORED)) {
        require(guarantee, location, CHECK_LOCK_STORED);
    }
}

static void require_deletion(struct guarantee *guarantee, const struct check_location *location)
{
    require(guarantee, location, CHECK_DELETION);
    /* A bucket that keeps no versions has none to delete. */
    if (location->results[CHECK_REPLACEMENT].outcome != CHECK_NOT_OBSERVED) {
        require(guarantee, location, CHECK_REPLACEMENT);
    }
}

static struct guarantee conclude_backups(const struct check_location *backups,
                                         const struct check_location *keys)
{
    struct guarantee result = {.name = "backups", .text = "backups can be stored and read"};
    require_storage(&result, backups);
    require_storage(&result, keys);
    if (result.conclusion == GUARANTEE_UNKNOWN && has_failed(backups, CHECK_DELETION)) {
        result.text = "no large object was tested, because it could not have been deleted";
    }
    if (result.conclusion != GUARANTEE_NO && has_failed(backups, CHECK_SHARED)) {
        require(&result, backups, CHECK_SHARED);
        result.remedy = SR_UNSHARED_REMEDY;
    }
    if (result.conclusion == GUARANTEE_YES &&
        (check_is_on_fuse(backups->settings.url) || check_is_on_fuse(keys->settings.url))) {
        result.conclusion = GUARANTEE_UNKNOWN;
        result.text = "a FUSE mount may cache listings, and so hide the changes of other members";
        result.remedy =
            "use the URL of the bucket behind it, or turn off the caches of every member's mount";
    }
    result.needs_attention = result.conclusion != GUARANTEE_YES;
    return result;
}

static struct guarantee conclude_pruning(const struct check_location *backups)
{
    struct guarantee result = {.name = "pruning", .text = "old backups can be deleted"};
    require_deletion(&result, backups);
    if (result.conclusion == GUARANTEE_LIMITED) {
        result.text = "deleted backups use space until soft delete discards them";
    }
    result.needs_attention = result.conclusion > GUARANTEE_LIMITED;
    return result;
}

static void require_stored_keys(struct guarantee *guarantee, const struct check_location *location)
{
    require(guarantee, location, CHECK_STORED_KEYS);
    require(guarantee, location, CHECK_KEY_LOCKS);
    require(guarantee, location, CHECK_UNFINISHED);
}

static struct guarantee conclude_erasure(const struct check_location *backups,
                                         const struct check_location *keys)
{
    struct guarantee result = {
        .name = "erasure", .text = "a deleted subject key leaves no copy that the server lists"};
    require_deletion(&result, keys);
    if (result.conclusion == GUARANTEE_LIMITED || result.conclusion == GUARANTEE_NO) {
        result.remedy = "to keep that setting, set subject_keys_url to a location without it";
    }
    require_stored_keys(&result, keys);
    require_stored_keys(&result, backups); /* an erasure also looks for earlier keys there */
    result.needs_attention = result.conclusion != GUARANTEE_YES;
    return result;
}

/* States for how long the newest state outlasts a thief who has stopped all nodes. */
static void state_duration(struct guarantee *result, const struct check_location *backups,
                           const struct check_location *keys)
{
    char period[SR_DURATION_CHARS];
    if (backups->key_lock_ms == 0) {
        result->text = "locked backups cannot be deleted, but the subject keys that they need can";
        result->remedy = "if you use subjects, lock their keys: keep them in a bucket, and do not "
                         "set backup.subject_keys.lock: 0";
    } else if (keys->results[CHECK_LOCK_ENFORCED].outcome != CHECK_OK) {
        result->conclusion = GUARANTEE_LIMITED;
        result->needs_attention = true;
        result->text = "locked backups cannot be deleted, but no lock was shown to protect the "
                       "subject keys that they need";
        result->remedy =
            "set subject_keys_url to a bucket with object lock, or accept the risk with "
            "backup.subject_keys.lock: 0";
    } else if (backups->backup_lock_ms == 0) {
        result->remedy = "pass --policy to see for how long";
    } else {
        (void)snprintf(result->duration, sizeof(result->duration),
                       "these credentials cannot destroy the backups or their subject keys for at "
                       "least %s after the nodes stop",
                       sr_duration_text(sr_lock_guaranteed_ms(backups->key_lock_ms), period));
    }
}

static struct guarantee conclude_immutability(const struct check_location *backups,
                                              const struct check_location *keys)
{
    struct guarantee result = {.name = "immutability",
                               .text = "locked backups and subject keys cannot be deleted"};
    enum sr_target_lock mode = backups->settings.object_lock_mode;
    require(&result, backups, CHECK_LOCK_STORED);
    require(&result, backups, CHECK_LOCK_ENFORCED);
    result.needs_attention = mode != SR_TARGET_LOCK_NONE && result.conclusion != GUARANTEE_YES;
    if (sr_target_is_local(backups->settings.url)) {
        result.conclusion = GUARANTEE_NO;
        result.text = "a directory has no object lock";
    } else if (has_failed(backups, CHECK_LOCK_STORED)) {
        result.remedy = sr_target_remedies(backups->settings.url)->object_lock;
    } else if (has_failed(backups, CHECK_LOCK_ENFORCED)) {
        result.remedy = "use a server that enforces locks";
    } else if (result.conclusion == GUARANTEE_YES && mode == SR_TARGET_LOCK_GOVERNANCE) {
        result.conclusion = GUARANTEE_LIMITED;
        result.text = "privileged credentials, possibly these, can remove a governance lock";
        result.remedy = "use the mode compliance";
    } else if (result.conclusion == GUARANTEE_YES) {
        state_duration(&result, backups, keys);
    }
    return result;
}

/* The region of a directory is the operator's statement, which no test could confirm. */
static bool lacks_region(const struct check_location *location)
{
    return sr_target_is_local(location->settings.url)
               ? has_failed(location, CHECK_REGION)
               : location->results[CHECK_REGION].outcome != CHECK_OK;
}

static struct guarantee conclude_residency(const struct check_location *backups,
                                           const struct check_location *keys)
{
    struct guarantee result = {.name = "residency", .text = "the server reports an allowed region"};
    require(&result, backups, CHECK_REGION);
    require(&result, keys, CHECK_REGION);
    if (result.conclusion == GUARANTEE_NO) {
        result.remedy = "use a bucket in an allowed region, set region to it, and allow reading "
                        "the bucket's location";
    }
    result.needs_attention = backups->settings.allowed_regions_count > 0 &&
                             (lacks_region(backups) || lacks_region(keys));
    return result;
}

void guarantees_conclude(const struct check_location *backups, const struct check_location *keys,
                         struct guarantee ret[GUARANTEE_COUNT])
{
    ret[0] = conclude_backups(backups, keys);
    ret[1] = conclude_pruning(backups);
    ret[2] = conclude_erasure(backups, keys);
    ret[3] = conclude_immutability(backups, keys);
    ret[4] = conclude_residency(backups, keys);
}
