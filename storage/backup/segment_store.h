/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives a member the audit segments and their indexes at one backup target (decision 0405). It
 * keeps the listing, the last segment, and the last few indexes, because a search takes many steps
 * among the same ones. So its memory does not depend on the search, except for 48 bytes for each
 * segment of the listing.
 *
 * An object counts only if one of the cluster's own keys decrypts it under its name. A writer of
 * the bucket thus cannot forge an object, or substitute one for another.
 *
 * These functions block. Use a store on one thread at a time, unless a function states otherwise.
 */
#ifndef SR_STORAGE_BACKUP_SEGMENT_STORE_H
#define SR_STORAGE_BACKUP_SEGMENT_STORE_H

#include "storage/backup/audit_segment.h"

/* What the cluster's state has about the moved entries. All pointers are borrowed. */
struct sr_segment_scope {
    struct sr_audit_span moved;
    uint64_t prefix_id; /* as sr_backup_prefix_id */
    struct sr_archive_keyring keys;
};

struct sr_segment_store;

/* Does not connect. Fails as sr_target_open. */
int sr_segment_store_open(const struct sr_target_config *config, struct sr_segment_store **ret,
                          struct sr_err *err);
void sr_segment_store_cancel(struct sr_segment_store *store); /* any thread */
void sr_segment_store_forget(struct sr_segment_store *store); /* wipes and frees what it keeps */
void sr_segment_store_close(struct sr_segment_store *store);  /* accepts NULL */
/* Returns the monotonic time at which a listing has last made progress, or 0. Any thread. A listing
 * grows with the age of the log, so its duration alone does not show that a target hangs. */
uint64_t sr_segment_store_progress_ms(const struct sr_segment_store *store);

/* Finds the segment that has the moved entry @number. SR_CORRUPT: the listing has none, and `after`
 * and `last` of @ret are the bounds of the missing entries. After any other error, which is the
 * target's, those are the bounds of all moved entries. */
int sr_segment_store_find(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                          uint64_t number, struct sr_audit_segment *ret, struct sr_err *err);
/* Notes that @segment is corrupt, or that no key decrypts it. Returns whether the target may have
 * another object with its entries, which sr_segment_store_find then returns. */
bool sr_segment_store_reject(struct sr_segment_store *store,
                             const struct sr_audit_segment *segment);

/* Gets the packed blocks of @segment, which are valid until the next such call. SR_KEY: no key
 * fits. SR_CORRUPT, or the target's error. */
int sr_segment_store_blocks(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                            const struct sr_audit_segment *segment, struct sr_bytes *ret,
                            struct sr_err *err);
/* The same for the index of @segment, which sr_segment_store_find has just returned. It also
 * downloads those that follow, or with @is_backward those that precede. */
int sr_segment_store_index(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                           const struct sr_audit_segment *segment, bool is_backward,
                           struct sr_bytes *ret, struct sr_err *err);

#endif
