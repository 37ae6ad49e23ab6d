/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a bbolt file sequentially. The meta pages at the start point to the root, which comes
 * last, so the same buckets are written twice in the same order. The first pass only computes the
 * file's shape.
 *
 *    new ──► (add ──► … ──► end_bucket)* ──► finish ──► shape
 *    new with that shape and a sink ──► the same again ──► finish
 *
 * Memory is bounded by a few pages and the largest value.
 */
#ifndef SR_STORAGE_ETCD_BOLT_WRITER_H
#define SR_STORAGE_ETCD_BOLT_WRITER_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

/* The layout that a file's meta pages describe. */
struct sr_bolt_shape {
    uint64_t root_page;
    uint64_t pages; /* of BOLT_PAGE_BYTES (storage/etcd/bolt_format.h) */
};

struct sr_bolt_sink {
    /* Receives the next bytes of the file. Any result but SR_OK stops the writer and is
     * returned. */
    int (*put)(void *arg, struct sr_bytes data, struct sr_err *err);
    void *arg;
};

struct sr_bolt_writer;

/* Creates a writer. If @shape is NULL, it only computes the shape and does not use @sink. Both are
 * copied. The sink may get its first bytes before this returns, so an error of it is returned by
 * the next call. */
struct sr_bolt_writer *sr_bolt_writer_new(const struct sr_bolt_shape *shape,
                                          const struct sr_bolt_sink *sink);
/* Add a pair to the bucket that is being written. Keys ascend and are not empty. */
int sr_bolt_writer_add(struct sr_bolt_writer *writer, struct sr_bytes key, struct sr_bytes value,
                       struct sr_err *err);
/* Finishes the current bucket, which may be empty, and names it. Names must be in ascending
 * order. */
int sr_bolt_writer_end_bucket(struct sr_bolt_writer *writer, const char *name, struct sr_err *err);
/* Finishes the file. SR_CORRUPT: its shape differs from the first pass, because the buckets
 * differed. */
int sr_bolt_writer_finish(struct sr_bolt_writer *writer, struct sr_bolt_shape *ret,
                          struct sr_err *err);
void sr_bolt_writer_free(struct sr_bolt_writer *writer); /* NULL is fine */

#endif
