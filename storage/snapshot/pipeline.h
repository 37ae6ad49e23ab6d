/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes the chunks of a stream from a producer to a consumer that run at the same time (decision
 * 0104).
 *
 *    second thread: produce ──► a queue of copies ──► calling thread: consume
 *
 * The second thread starts only after SR_PIPELINE_SERIAL_BYTES, so a short stream costs no thread
 * and no copy. It inherits the caller's priority.
 */
#ifndef SR_STORAGE_SNAPSHOT_PIPELINE_H
#define SR_STORAGE_SNAPSHOT_PIPELINE_H

#include "storage/snapshot/snapshot.h"

#define SR_PIPELINE_SERIAL_BYTES ((size_t)2 * 1024 * 1024)
/* The producer waits while this many chunks or bytes are queued. That lets it continue during one
 * transaction of a snapshot writer. */
#define SR_PIPELINE_CHUNKS_MAX 6
#define SR_PIPELINE_BYTES_MAX  ((size_t)4 * 1024 * 1024)

struct sr_pipeline {
    /* Any thread, one call at a time. The chunk's data must stay valid until the next call. */
    int (*produce)(void *producer, struct sr_snapshot_chunk *ret, struct sr_err *err);
    void *producer;
    /* The calling thread, in order. The chunk is valid during the call. */
    int (*consume)(void *consumer, const struct sr_snapshot_chunk *chunk, struct sr_err *err);
    void *consumer;
};

/* Runs until the last chunk has been consumed. Returns the error that a loop on one thread would
 * return. After an error of the consumer, it waits for the producer's current call. */
int sr_pipeline_run(const struct sr_pipeline *pipeline, struct sr_err *err);
/* The same, but each chunk is put into @writer before `consume` gets it. It also fails as
 * sr_snapshot_writer_put does. The producer may be ahead then, so the caller must close @writer,
 * and resume from its position. */
int sr_pipeline_stage(const struct sr_pipeline *pipeline, struct sr_snapshot_writer *writer,
                      struct sr_err *err);

#endif
