/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects whose erasure is in its grace period (decision 0079). Their records remain
 * stored, but sr_view_get and scans skip them at every revision. Each version of the erasure
 * state refers to the set of its time.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_HIDDEN_H
#define SR_STORAGE_MVCC_ERASURE_HIDDEN_H

#include "storage/erasure/hidden_set.h"
#include "storage/mvcc/system_record.h"

struct sr_view;

/* The hidden subjects of @erasure, which is a version of SR_SYSTEM_ERASURE, or NULL. */
static inline struct sr_hidden_set *sr_hidden_of(const struct sr_system_record *erasure)
{
    return erasure != NULL ? erasure->hidden : NULL;
}

/* The hidden subject of @key, or NULL. Valid while the view is open and the erasure state is
 * unchanged. */
const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key);
/* The hidden subject of @key, or else the first one after @key, or NULL. Valid as long. */
const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view,
                                                    struct sr_bytes key);
/* Makes all further reads through @view include hidden records. Only for offline commands. */
void sr_view_show_hidden(struct sr_view *view);
/* Like sr_view_hides, also while the view shows hidden records. */
const struct sr_hidden_subject *sr_view_find_hidden(const struct sr_view *view,
                                                    struct sr_bytes key);

/* An erasure changes all revisions, so a read that spans several views needs a guard (decision
 * 0130). Subjects that were hidden at its start stay hidden to it. It is disturbed when it omits a
 * record that was hidden or erased later, and must then restart or fail. Zero it at first. */
struct sr_read_guard {
    struct sr_system_record *erasure; /* a reference to the version at the start; may be NULL */
    uint32_t key_epoch;               /* of the subjects' keys at the start */
    int64_t first_page; /* optional: the revision at which an earlier request began this read */
    bool is_started;
    bool is_disturbed;
};

/* Applies @guard to the reads through @view, until that is closed or gets the guard NULL. The first
 * view starts the guard. */
void sr_view_guard(struct sr_view *view, struct sr_read_guard *guard);
/* Releases and zeroes @guard. */
void sr_read_guard_reset(struct sr_read_guard *guard);

#endif
