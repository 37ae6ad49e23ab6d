/* SPDX-License-Identifier: Apache-2.0
 *
 * Stages a stream of chunks on two threads. Storing the chunks is the slower part, so the other
 * thread verifies their running hash, besides receiving them.
 */
#include <string.h>

#include "storage/snapshot/pipeline.h"
#include "storage/snapshot/writer_impl.h"

struct stream {
    struct sr_snapshot_writer *writer; /* only for the consumer */
    const struct sr_pipeline *caller;
    uint8_t content[SR_SNAPSHOT_HASH_BYTES]; /* only for the producer: of the chunks so far */
};

static int produce_verified(void *arg, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    struct stream *stream = arg;
    SR_TRY(stream->caller->produce(stream->caller->producer, ret, err));
    SR_TRY_PREFIX(sr_snapshot_chunk_verify(stream->content, ret, err), err,
                  "stage snapshot: chunk %llu", (unsigned long long)ret->number);
    return SR_OK;
}

static int store_chunk(void *arg, const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    const struct stream *stream = arg;
    SR_TRY(sr_snapshot_writer_put_hashed(stream->writer, chunk, err));
    return stream->caller->consume(stream->caller->consumer, chunk, err);
}

int sr_pipeline_stage(const struct sr_pipeline *pipeline, struct sr_snapshot_writer *writer,
                      struct sr_err *err)
{
    struct stream stream = {.writer = writer, .caller = pipeline};
    memcpy(stream.content, writer->position.content, sizeof(stream.content));
    return sr_pipeline_run(&(struct sr_pipeline){produce_verified, &stream, store_chunk, &stream},
                           err);
}
