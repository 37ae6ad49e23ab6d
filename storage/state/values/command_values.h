/* SPDX-License-Identifier: Apache-2.0
 *
 * Visits and compresses the values in a command (decision 0103). The node that receives a put
 * compresses it once, so that all members store the same bytes, whatever their version of zstd.
 * Compression precedes encryption, because ciphertext does not compress:
 *
 *    client loop: compress ─► encrypt (subject_command.h) ──log──► apply: store unchanged
 *
 * Command.plain_sizes alone determines which values are compressed. A client cannot set it, so its
 * bytes are never mistaken for a frame.
 */
#ifndef SR_STORAGE_STATE_VALUES_COMMAND_VALUES_H
#define SR_STORAGE_STATE_VALUES_COMMAND_VALUES_H

#include "base/alloc.h"
#include "base/list.h"
#include "proto/api_error.h"
#include "proto/command.pb-c.h"
#include "storage/mvcc/compression.h"

/* Receives the value of a put, or without @is_put that of a compare, and may replace it. Compares
 * are included because the values that they expect must be encrypted too. */
typedef enum sr_api_error sr_value_visitor(void *arg, struct sr_bytes key,
                                           ProtobufCBinaryData *value, bool is_put);

/* Calls @visit for each value that @command puts or compares, in both branches of a transaction,
 * until it returns an error. The puts of a branch are visited in the order of their execution. Only
 * that position relates a put to its entry in Command.plain_sizes. Both branches count because only
 * apply knows which is taken. A put with ignore_value has no value, and is skipped. */
enum sr_api_error sr_command_visit_values(const Strongroom__Command *command,
                                          sr_value_visitor *visit, void *arg);

/* Returns the put whose @value a visitor has received. It is valid only with is_put. Visitors need
 * it to recognize the put of a blob. */
static inline Etcdserverpb__PutRequest *sr_put_of_value(ProtobufCBinaryData *value)
{
    return sr_container(value, Etcdserverpb__PutRequest, value);
}

/* ---- A proposing thread ---- */

/* Keeps zstd's context and the buffers between commands. Each thread needs its own. */
struct sr_command_compressor;
struct sr_policy;
struct sr_store;

/* @store supplies the dictionaries, and must outlive the compressor. */
struct sr_command_compressor *sr_command_compressor_new(struct sr_store *store);
void sr_command_compressor_free(struct sr_command_compressor *compressor); /* accepts NULL */
/* Compresses each value that @command puts if it shrinks by an eighth, and either @policy names a
 * dictionary for it or it has at least @min_bytes (0: never). A smaller saving would not repay the
 * decompression in each read. A dictionary applies only to sizes from SR_DICTIONARY_VALUE_BYTES_MIN
 * to SR_DICTIONARY_VALUE_BYTES_MAX. Below those, padding absorbs most savings, and above them it
 * gains little. A blob's descriptor is exempt, because apply relies on its fixed layout.
 *
 * The new values are valid until the next call, so pack @command before that. This cannot fail,
 * because a value that cannot be compressed is stored as it is. */
void sr_command_compress(struct sr_command_compressor *compressor, Strongroom__Command *command,
                         const struct sr_policy *policy, size_t min_bytes);

/* ---- The apply thread ---- */

/* Maps the puts of one command to their plain sizes. The zero value has no compressed put. A plain
 * size is that before compression. Apply stores it, so that costs and response sizes are known
 * without decompressing. A copy of this struct is an independent cursor, and is not closed. Apply
 * needs one because it visits the puts twice, to plan them and to execute them. */
struct sr_plain_sizes {
    struct sr_buf values;   /* the address of each put's value, as a uintptr_t */
    struct sr_reader sizes; /* of those that execution has not passed yet */
};

/* Fills the empty @sizes. COMPRESSION_INVALID: @command does not have one size for each put, or
 * they exceed the largest request. Close @sizes in either case. The sizes come from another node,
 * and reads allocate them, so they cannot be trusted. */
enum sr_api_error sr_plain_sizes_open(struct sr_plain_sizes *sizes,
                                      const Strongroom__Command *command);
/* Returns the plain size of the value of @put, or 0 if it is not compressed. Call it in the order
 * of execution. @put must be part of the command, and no copy: it is found by its address, because
 * both branches may put the same key. The cursor only moves forward, and aborts if it does not find
 * @put. */
uint32_t sr_plain_sizes_next(struct sr_plain_sizes *sizes, const Etcdserverpb__PutRequest *put);
void sr_plain_sizes_close(struct sr_plain_sizes *sizes);

#endif
