/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a target really destroys what is deleted there, as erasure and pruning require.
 *
 * The check observes a test object instead of reading the bucket's settings. Credentials are often
 * not allowed to read those, and some servers accept settings that they then ignore.
 */
#ifndef SR_STORAGE_TARGET_DELETION_CHECK_H
#define SR_STORAGE_TARGET_DELETION_CHECK_H

#include "storage/target/target.h"

enum sr_deletion_outcome {
    SR_DELETION_PERMANENT,  /* no copy remains */
    SR_DELETION_DELAYED,    /* a soft-deleted copy remains for a time */
    SR_DELETION_REJECTED,   /* a lock on all objects, or a missing permission, keeps a copy */
    SR_DELETION_UNVERIFIED, /* the server does not list the copies that it may keep */
};

struct sr_deletion_check {
    enum sr_deletion_outcome outcome;
    /* The problem and its remedy, without the target's title; "" if deletion is permanent. It is
     * the same in each check while the bucket's settings are, and contains no text from the server.
     */
    char text[256];
    struct sr_err cause; /* the request that failed, if any */
};

/* Stores a small object "@prefix" "probe-RANDOM", removes it, and lists what remains. @prefix is ""
 * or ends with "/". Blocks, like all calls of @target. Returns the target's error if the check
 * could not be completed, for example because the object could not be stored. */
int sr_target_check_deletion(struct sr_target *target, const char *prefix,
                             struct sr_deletion_check *ret, struct sr_err *err);

/* Whether the service of @target offers soft delete, so that sr_target_list_versions can report
 * such copies. It sends no request. */
bool sr_target_lists_soft_deleted(const struct sr_target *target);

#endif
