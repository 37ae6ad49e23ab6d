/* SPDX-License-Identifier: Apache-2.0
 *
 * Visits and compresses the values in a command (decision 0103).
 *
 *    client loop: compress ─► encrypt (subject_command.h) ──log──► apply: store unchanged
 *
 * Command.plain_sizes alone determines which values are compressed. A client cannot set it, so its
 * bytes are never mistaken for a frame.
 */
#ifndef SR_STORAGE_STATE_KV_COMMAND_VALUES_H
#define SR_STORAGE_STATE_KV_COMMAND_VALUES_H

#include "base/alloc.h"
#include "base/list.h"
#include "proto/api_error.h"
#include "proto/command.pb-c.h"
#include "storage/mvcc/compression.h"

typedef enum sr_api_error sr_value_visitor(void *arg, struct sr_bytes key,
                                           ProtobufCBinaryData *value, bool is_put);

/* Calls @visit for each value that @command puts or compares, in both branches of a transaction,
 * until it returns an error. The puts of a branch are visited in the order of their execution. */
enum sr_api_error sr_command_visit_values(const Strongroom__Command *command,
                                          sr_value_visitor *visit, void *arg);

/* Returns the put whose @value a visitor has received. */
static inline Etcdserverpb__PutRequest *sr_put_of_value(ProtobufCBinaryData *value)
{
    return sr_container(value, Etcdserverpb__PutRequest, value);
}

/* ---- A proposing thread ---- */

struct sr_command_compressor;
struct sr_policy;
struct sr_store;

struct sr_command_compressor *sr_command_compressor_new(struct sr_store *store); /* borrowed */
void sr_command_compressor_free(struct sr_command_compressor *compressor);       /* accepts NULL */
/* Compresses each value that @command puts, if it shrinks by an eighth, and either @policy names a
 * dictionary for it or it has at least @min_bytes (0: never). The new values are valid until the
 * next call. */
void sr_command_compress(struct sr_command_compressor *compressor, Strongroom__Command *command,
                         const struct sr_policy *policy, size_t min_bytes);

/* ---- The apply thread ---- */

/* Maps the puts of one command to their plain sizes. The zero value has no compressed put. */
struct sr_plain_sizes {
    struct sr_buf values;   /* the address of each put's value, as a uintptr_t */
    struct sr_reader sizes; /* of those that execution has not passed yet */
};

/* Fills the empty @sizes. COMPRESSION_INVALID: @command does not have one size for each put, or
 * they exceed the largest request. Close @sizes in either case. */
enum sr_api_error sr_plain_sizes_open(struct sr_plain_sizes *sizes,
                                      const Strongroom__Command *command);
/* Returns the plain size of the value of @put, or 0 if it is not compressed. Call it in the order
 * of execution. */
uint32_t sr_plain_sizes_next(struct sr_plain_sizes *sizes, const Etcdserverpb__PutRequest *put);
void sr_plain_sizes_close(struct sr_plain_sizes *sizes);

#endif
