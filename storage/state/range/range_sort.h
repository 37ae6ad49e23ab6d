/* SPDX-License-Identifier: Apache-2.0
 *
 * Sorts the results of a Range that is not in ascending key order. It keeps each candidate with the
 * value that it is sorted by. After every few thousand candidates, it drops those beyond the
 * request's limit if they are at least half of all, so "the newest of a million keys" takes little
 * memory.
 *
 * The store scans only in ascending key order, so any candidate (a key that the request matches)
 * may turn out to be the first. Add all of them, and then take the keys in order. The sorting is
 * spread over these calls, so that it does not block the thread. One thread at a time.
 */
#ifndef SR_STORAGE_STATE_RANGE_RANGE_SORT_H
#define SR_STORAGE_STATE_RANGE_RANGE_SORT_H

#include "proto/rpc.pb-c.h"
#include "storage/mvcc/mvcc.h"

struct sr_range_sorter;

/* Returns NULL if @request needs no sorting, because it wants ascending keys or only a count.
 * @request must outlive the sorter. */
struct sr_range_sorter *sr_range_sorter_new(const Etcdserverpb__RangeRequest *request);
void sr_range_sorter_free(struct sr_range_sorter *sorter); /* accepts NULL */

/* Adds a candidate. Call it in ascending key order, which breaks ties. The candidate is copied,
 * because a later batch has another view. A sort by value reads that through @view, and can fail as
 * a view does. SR_LIMIT, without @err: the candidates take more than SR_RESPONSE_BYTES_MAX, which
 * keeps one request from copying the entire store. After any error, give up the range and free the
 * sorter.
 *
 * SR_OK does not mean that the candidate was kept. A sort by value skips one whose value has been
 * erased. A request with a limit but neither an order nor a filter sorts only the first limit + 1
 * candidates, as etcd does. */
int sr_range_sorter_add(struct sr_range_sorter *sorter, struct sr_view *view, struct sr_bytes key,
                        const struct sr_version *version, struct sr_err *err);
/* Gets the next key in order, whose record the caller reads again. Keeping entire records would
 * read and hold the values of candidates that the limit drops. Returns false at the request's limit
 * or the end. The key is valid until the next call. Adding a candidate afterward aborts, because it
 * could belong before a key that was already returned. */
bool sr_range_sorter_next(struct sr_range_sorter *sorter, struct sr_bytes *ret_key);
/* Returns the memory of the candidates, which counts toward the node's budget for responses. */
size_t sr_range_sorter_held_bytes(const struct sr_range_sorter *sorter);

#endif
