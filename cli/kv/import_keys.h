/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the lines of an import that have the same key, before anything is written. A template that
 * gives two documents one key would replace the first, and versions that are out of order would
 * stop the import halfway. It takes 32 bytes of memory for each line.
 */
#ifndef SR_CLI_KV_IMPORT_KEYS_H
#define SR_CLI_KV_IMPORT_KEYS_H

#include "base/buf.h"
#include "base/err.h"

/* Zero it at first. */
struct import_keys {
    struct sr_buf lines; /* private */
};

/* Notes that @line writes @value to @key. @origin_ms is the time of its origin, or 0. Either all
 * lines have one, or none has. */
void import_keys_add(struct import_keys *keys, int64_t line, struct sr_bytes key,
                     struct sr_bytes value, uint64_t origin_ms);
/* SR_INVALID names two lines with one key whose times do not increase, or, without origins, whose
 * values differ. */
int import_keys_check(struct import_keys *keys, struct sr_err *err);
void import_keys_close(struct import_keys *keys);

#endif
