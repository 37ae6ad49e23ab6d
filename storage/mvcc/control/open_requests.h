/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects that have an open request for their erasure.
 *
 * A request is only a control row, which the table finds by a keyed hash. That order differs
 * between members, so it cannot serve for pages that any node continues. This index has the
 * subjects' IDs in memory. Every row passes through sr_control_put, which maintains it, so it
 * cannot disagree with the rows after a snapshot or a takeover. Like a lookup of a row, it can be
 * ahead of a view.
 */
#ifndef SR_STORAGE_MVCC_CONTROL_OPEN_REQUESTS_H
#define SR_STORAGE_MVCC_CONTROL_OPEN_REQUESTS_H

#include "storage/erasure/subject_table.h"

struct sr_open_requests;
struct sr_store;

/* Any thread: returns the index of @store, which owns it. */
struct sr_open_requests *sr_store_open_requests(const struct sr_store *store);

struct sr_open_requests *sr_open_requests_new(void);
void sr_open_requests_free(struct sr_open_requests *index); /* accepts NULL */

/* Apply thread: adds or removes the subject @id. */
void sr_open_requests_set(struct sr_open_requests *index, const uint8_t id[SR_SUBJECT_ID_BYTES],
                          bool is_open);

/* Any thread: copies the first ID that sorts after @after, which may be empty, to @ret. Returns
 * false if there is none. @after may be @ret. */
bool sr_open_requests_next(struct sr_open_requests *index, struct sr_bytes after,
                           uint8_t ret[SR_SUBJECT_ID_BYTES]);
/* Any thread. */
size_t sr_open_requests_count(struct sr_open_requests *index);

#endif
