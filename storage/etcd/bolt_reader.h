/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a bbolt file that may be corrupt or malicious. Every number is validated before use, and
 * every walk terminates.
 */
#ifndef SR_STORAGE_ETCD_BOLT_READER_H
#define SR_STORAGE_ETCD_BOLT_READER_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

struct sr_bolt_reader;

/* Opens the database in the first @size bytes of the borrowed @fd. Errors: SR_FORMAT if it is not a
 * supported bbolt file, SR_CORRUPT, SR_IO. */
int sr_bolt_reader_open(int fd, uint64_t size, struct sr_bolt_reader **ret, struct sr_err *err);
void sr_bolt_reader_close(struct sr_bolt_reader *reader); /* NULL is fine */

/* Receives a pair that is valid only during the call. Any result but SR_OK stops the iteration and
 * is returned. */
typedef int sr_bolt_pair(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err);

/* Calls @each for every pair of bucket @name in key order. A missing bucket is treated as empty.
 * Errors: SR_CORRUPT, SR_IO. */
int sr_bolt_reader_each(struct sr_bolt_reader *reader, const char *name, sr_bolt_pair *each,
                        void *arg, struct sr_err *err);

#endif
