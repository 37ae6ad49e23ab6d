/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the payload of a Raft log entry: a batch of packed commands.
 *
 *    magic u8 = 0xB1, format u8 = 1, compatible u8, incompatible u8, count u32, term u64, time u64,
 *    run u64, then per command: length u32, packed strongroom.Command
 *
 * Integers are big-endian. The batch contains the term of the leader that created it, because
 * libraft does not pass the term to apply, and that leader's time in milliseconds since 1970. A
 * batch with an unknown format or incompatible feature is rejected, never skipped. Unknown
 * compatible features are ignored.
 */
#ifndef SR_PROTO_BATCH_H
#define SR_PROTO_BATCH_H

#include "base/buf.h"
#include "base/err.h"

#define SR_BATCH_HEADER_BYTES 32

/* Start a batch in the empty @buf. */
void sr_batch_begin(struct sr_buf *buf, uint64_t term, uint64_t time_ms);
/* Sets the run: the random ID of the leader's process (decision 0141). It is 0 until then. */
void sr_batch_set_run(struct sr_buf *buf, uint64_t run);
/* Returns the run of the Raft log entry with the payload @data, or 0 if that is not a batch. */
uint64_t sr_batch_run(const uint8_t *data, size_t size);
/* Add one packed command. */
void sr_batch_add(struct sr_buf *buf, const uint8_t *command, size_t size);
/* Number of commands so far. */
uint32_t sr_batch_count(const struct sr_buf *buf);

struct sr_batch_reader {
    struct sr_reader reader;
    uint64_t term;
    uint64_t time_ms;
    uint32_t left;
};

/* Starts reading the batch @data, which must outlive @batch. Validates all lengths, so that
 * sr_batch_next cannot fail. SR_FORMAT: unsupported format. SR_CORRUPT: invalid or truncated. */
int sr_batch_open(struct sr_batch_reader *batch, const uint8_t *data, size_t size,
                  struct sr_err *err);
/* Returns the next packed command without copying, or false at the end. */
bool sr_batch_next(struct sr_batch_reader *batch, struct sr_bytes *ret_command);

#endif
