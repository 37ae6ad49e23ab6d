/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects whose erasure is in its grace period (decision 0079). Their records remain
 * stored, but sr_view_get and scans skip them at every revision. The list belongs to one version of
 * the erasure state and is immutable, so any thread may read it.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_HIDDEN_H
#define SR_STORAGE_MVCC_ERASURE_HIDDEN_H

#include "storage/mvcc/system_record.h"

struct sr_view;

struct sr_hidden_subject {
    struct sr_bytes prefix;
    int64_t revision; /* its puts at this revision are shown to watchers as deletes */
};

/* One allocation, which includes the bytes of the prefixes. */
struct sr_hidden {
    uint32_t epoch; /* grows with each request and each cancellation */
    size_t count;
    struct sr_hidden_subject list[]; /* sorted; no prefix begins with another */
};

/* The hidden subject of @key, or NULL. @erasure is a version of SR_SYSTEM_ERASURE, or NULL. */
const struct sr_hidden_subject *sr_hidden_find(const struct sr_system_record *erasure,
                                               struct sr_bytes key);
/* The same for @view. Valid while the view is open and the erasure state is unchanged. */
const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key);
/* The hidden subject of @key, or else the first one after @key, or NULL. Valid as long. */
const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view,
                                                    struct sr_bytes key);
/* The epoch of the list that @view uses; 0: no subject was ever hidden. */
uint32_t sr_view_hidden_epoch(const struct sr_view *view);

#endif
