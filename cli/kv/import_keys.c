/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a digest of each key, and sorts those once, which makes the lines of a key adjacent.
 */
#include "cli/kv/import_keys.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crc32.h"
#include "storage/encryption/evp.h"

struct line {
    uint8_t key[12]; /* the start of its digest */
    uint32_t value_crc;
    int64_t number;
    uint64_t origin_ms;
};

void import_keys_add(struct import_keys *keys, int64_t line, struct sr_bytes key,
                     struct sr_bytes value, uint64_t origin_ms)
{
    struct line added = {
        .value_crc = sr_crc32(value.data, value.size), .number = line, .origin_ms = origin_ms};
    uint8_t digest[SR_DIGEST_BYTES];
    sr_check(sr_digest_of(key, digest));
    memcpy(added.key, digest, sizeof(added.key));
    sr_buf_append(&keys->lines, &added, sizeof(added));
}

static int compare_lines(const void *first, const void *second)
{
    const struct line *a = first;
    const struct line *b = second;
    int order = memcmp(a->key, b->key, sizeof(a->key));
    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

/* Returns what is wrong if @later follows @earlier, or NULL. */
static const char *conflict_of(const struct line *earlier, const struct line *later)
{
    if (memcmp(earlier->key, later->key, sizeof(later->key)) != 0) {
        return NULL;
    }
    if (later->origin_ms != 0) {
        return later->origin_ms > earlier->origin_ms ? NULL : "its time is not later";
    }
    /* Some FHIR servers export a resource twice, which loses nothing. */
    return later->value_crc == earlier->value_crc ? NULL : "another value";
}

int import_keys_check(struct import_keys *keys, struct sr_err *err)
{
    struct line *lines = (void *)keys->lines.data;
    size_t count = keys->lines.size / sizeof(*lines);
    if (count > 1) {
        qsort(lines, count, sizeof(*lines), compare_lines);
    }
    for (size_t i = 1; i < count; i++) {
        const char *conflict = conflict_of(&lines[i - 1], &lines[i]);
        if (conflict != NULL) {
            return sr_err_set(err, SR_INVALID,
                              "line %" PRId64 ": it has the key of line %" PRId64 ", but %s",
                              lines[i].number, lines[i - 1].number, conflict);
        }
    }
    return SR_OK;
}

void import_keys_close(struct import_keys *keys)
{
    sr_buf_close(&keys->lines);
}
