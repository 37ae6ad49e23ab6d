/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends key-value operations and converts their responses to results. A return value of false or
 * NULL means that the call has failed.
 */
#ifndef SR_CLIENT_LIB_API_KV_H
#define SR_CLIENT_LIB_API_KV_H

#include "client/lib/api/entry.h"
#include "client/lib/api/operation.h"

/* Check @key and @options, and copy the keys that they name into @arena. */
bool kv_keys(struct call *call, struct sr_arena *arena, struct strongroom_bytes key,
             const struct strongroom_options *options, struct key_range *ret);
/* Returns "@name/@tail", valid for the lifetime of @call. Its data is NULL on failure. */
struct strongroom_bytes kv_key_below(struct call *call, struct strongroom_bytes name,
                                     const char *tail);
/* The traits of a read with @flags. */
unsigned kv_read_traits(uint32_t flags);
/* Sends @op, fenced if @call has a fence. @then must first call kv_read_response. */
void kv_send(struct call *call, Etcdserverpb__RequestOp *op, unsigned traits, call_step *then);
/* Stores the response to kv_send in the result. */
bool kv_read_response(struct call *call);
/* A step that only calls kv_read_response. */
void kv_finish(struct call *call);
/* Converts @kv, which may be NULL, to a record that points into it. */
struct strongroom_record kv_record(const Mvccpb__KeyValue *kv);
/* The same for @count of them, in the arena of @call. */
const struct strongroom_record *kv_records(struct call *call, Mvccpb__KeyValue *const *kvs,
                                           size_t count);
/* Returns the revision in @header (may be NULL). A newer term triggers a leader probe. */
int64_t kv_revision(struct call *call, const Etcdserverpb__ResponseHeader *header);

#endif
