/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads objects that were deleted or overwritten, and keeps objects locked (decision 0372).
 *
 * Object lock protects a version of an object, and not its name. Anyone with the bucket's
 * credentials can hide a locked version behind a delete marker, or store another one on top of it.
 * The functions of target.h then show nothing, or the forgery. These reach the version below.
 *
 * They work on any target. One that keeps no versions, or does not list them for these credentials,
 * has only its current objects. Threads and errors are as in target.h.
 */
#ifndef SR_STORAGE_TARGET_VERSIONS_H
#define SR_STORAGE_TARGET_VERSIONS_H

#include "storage/target/target.h"

/* As sr_target_list, but includes the names that have only noncurrent versions. An object's `copy`
 * is SR_TARGET_COPY_VERSION if its name has any such version, and its size and time are those of
 * the oldest one. Only names that sort after @after are listed, unless that is NULL. */
int sr_target_list_readable(struct sr_target *target, const char *prefix, const char *after,
                            sr_target_each_cb each, void *arg, struct sr_err *err);
/* Whether the server itself skips the names up to @after. Otherwise they cost as much as before. */
bool sr_target_can_seek(const struct sr_target *target);

/* Reads and verifies one object with sr_target_get. */
typedef int (*sr_target_attempt_cb)(void *arg, struct sr_err *err);

enum sr_version_order {
    /* For an object that the attempt can authenticate. An intact one needs no further request. */
    SR_CURRENT_FIRST,
    /* For an object that is written once, and whose forgery can look valid. */
    SR_OLDEST_FIRST
};

/* Calls @attempt for one version of @name after another, until it succeeds. During each call, the
 * gets and heads of @name refer to that version.
 *
 * An outage ends the search. Otherwise the error is the first that does not mean that the content
 * is missing or invalid, because such a version may still be intact. */
int sr_target_try_versions(struct sr_target *target, const char *name, enum sr_version_order order,
                           sr_target_attempt_cb attempt, void *arg, struct sr_err *err);

/* Locks every version of @name until @until_ms, in the configured mode, unless it is locked for
 * that long already. The bucket must be known to support locks: another server may take the request
 * for a put. SR_INVALID: no lock mode is configured. SR_REJECTED: the server did not extend a lock.
 * SR_LIMIT: there are too many versions. */
int sr_target_extend_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                          struct sr_err *err);

#endif
