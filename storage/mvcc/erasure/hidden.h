/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects whose erasure is in its grace period (decision 0079). Their records remain
 * stored, but sr_view_get and scans skip them at every revision. Each version of the erasure
 * state refers to the set of its time.
 *
 * A subject is a person whose records share a key prefix and an encryption key. An erasure
 * destroys that key, which also makes backups unreadable and cannot be undone. So it first only
 * hides the subject, and can be canceled during the grace period. Call these functions on the
 * thread of the view.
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
 * unchanged. The result is always NULL after sr_view_show_hidden. Finding a subject can disturb the
 * view's guard (see below), because the caller is assumed to omit the record. */
const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key);
/* The hidden subject of @key, or else the first one after @key, or NULL. It is valid as long as a
 * result of sr_view_hides. This ignores sr_view_show_hidden, and never disturbs a guard, because it
 * omits no record. A count uses this to find how far it can rely on cached numbers, which include
 * hidden records. */
const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view,
                                                    struct sr_bytes key);
/* Makes all further reads through @view include hidden records, until it is closed. The export of
 * lost writes needs this, because it must list the writes to hidden subjects too. */
void sr_view_show_hidden(struct sr_view *view);
/* Like sr_view_hides, also while the view shows hidden records. A count, for example, scans all
 * stored keys for its cache, and uses this to omit the hidden ones from its result. */
const struct sr_hidden_subject *sr_view_find_hidden(const struct sr_view *view,
                                                    struct sr_bytes key);

/* An erasure changes all revisions, so a read that spans several views needs a guard (decision
 * 0130). Subjects that were hidden at its start stay hidden to it. It is disturbed when it omits a
 * record that was hidden or erased later, and must then restart or fail. Zero it at first. Without
 * a guard, a read could succeed with half of a person's records. Failing all reads at each erasure
 * instead would starve long exports.
 *
 * A subject stays hidden even if its erasure is canceled, because the read may have skipped some of
 * its records. Each erasure starts a new epoch, so key_epoch shows which erasures are later. A
 * paged listing cannot keep `erasure` between its requests, and sets first_page instead, which is
 * compared with the revision at which a subject was hidden. */
struct sr_read_guard {
    struct sr_system_record *erasure; /* a reference to the version at the start; may be NULL */
    uint32_t key_epoch;               /* of the subjects' keys at the start */
    int64_t first_page;     /* optional: the revision at which an earlier request began this read */
    int64_t purge_revision; /* that of the state at the start */
    bool is_started;
    bool is_disturbed;
};

/* Applies @guard to the reads through @view, until that is closed or gets the guard NULL. The first
 * view starts the guard. is_started records that, since `erasure` can be NULL in a started guard
 * too. The view only borrows @guard, so pass NULL before the view serves another read. Reads return
 * no error for a disturbance, so test is_disturbed before using their results. */
void sr_view_guard(struct sr_view *view, struct sr_read_guard *guard);
/* Disturbs the guard of @view, and returns true, if a purge since its start may have removed a
 * version that was live at @revision. The read would then lack a record that has existed all the
 * time. Most purges remove only versions that were replaced long ago, and so disturb no read of the
 * present. */
bool sr_view_disturb_if_purged(struct sr_view *view, int64_t revision);
/* Releases and zeroes @guard. A read that restarts must call this too, or it would stay
 * disturbed. */
void sr_read_guard_reset(struct sr_read_guard *guard);

#endif
