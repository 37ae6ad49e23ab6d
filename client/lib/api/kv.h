/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends operations on keys, and makes results of the answers. Where a function returns false or
 * NULL, the call has failed.
 */
#ifndef SR_CLIENT_LIB_API_KV_H
#define SR_CLIENT_LIB_API_KV_H

#include "client/lib/api/operation.h"
#include "client/lib/client.h"

extern const struct method method_range;

/* Check @key and @options, and copy the keys that they name into @arena. */
bool kv_keys(struct call *call, struct sr_arena *arena, struct strongroom_bytes key,
             const struct strongroom_options *options, struct key_range *ret);
/* "@name/@tail", which lives as long as @call. Its data is NULL if the call has failed. */
struct strongroom_bytes kv_key_below(struct call *call, struct strongroom_bytes name,
                                     const char *tail);
/* The traits of a read with @flags. */
unsigned kv_read_traits(uint32_t flags);
/* Send @op, under the fence of @call if it has one. @then begins with kv_read_response. */
void kv_send(struct call *call, Etcdserverpb__RequestOp *op, unsigned traits, call_step *then);
/* Put the answer to kv_send into the result. */
bool kv_read_response(struct call *call);
/* The step that does only that. */
void kv_finish(struct call *call);
/* @kv may be NULL. The record points into it. */
struct strongroom_record kv_record(const Mvccpb__KeyValue *kv);
/* The same for @count of them, in the arena of @call. */
const struct strongroom_record *kv_records(struct call *call, Mvccpb__KeyValue *const *kvs,
                                           size_t count);
/* The revision in @header, which may be NULL. A new term in it makes the client look for the
 * leader. */
int64_t kv_revision(struct call *call, const Etcdserverpb__ResponseHeader *header);

#endif
