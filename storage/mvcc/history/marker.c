/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and parses the keys of markers. A name is abbreviated as soon as its key would reach the
 * size limit, so a key has exactly SR_KEY_BYTES_MAX bytes if and only if it is abbreviated.
 */
#include "storage/mvcc/history/marker.h"

#include "base/check.h"
#include "base/cleanup.h"
#include "proto/access_change.h"
#include "proto/limits.h"
#include "storage/encryption/curves.h"

#define LONG_NAME_BYTES  (SR_KEY_BYTES_MAX - SR_MARKER_HEAD_BYTES)
#define NAME_START_BYTES (LONG_NAME_BYTES - SR_SHA256_BYTES)

void sr_marker_key(enum sr_marker_kind kind, struct sr_bytes name, struct sr_buf *out)
{
    sr_buf_append(out, SR_INTERNAL_PREFIX, SR_INTERNAL_PREFIX_BYTES);
    sr_buf_append_u8(out, (uint8_t)kind);
    if (name.size < LONG_NAME_BYTES) {
        sr_buf_append(out, name.data, name.size);
        return;
    }
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(name, digest, NULL) == SR_OK);
    sr_buf_append(out, name.data, NAME_START_BYTES);
    sr_buf_append(out, digest, sizeof(digest));
}

bool sr_marker_covers(struct sr_bytes marker, struct sr_bytes key)
{
    /* The caller has taken @key from the marker's interval, which is exact unless the name is
     * abbreviated. */
    if (marker.size < SR_KEY_BYTES_MAX) {
        return true;
    }
    /* The name is the key itself, or for a subject, one of its few prefixes that are long enough.
     */
    enum sr_marker_kind kind = sr_marker_kind_of(marker);
    for (size_t size = kind == SR_MARKER_PURGE ? key.size : LONG_NAME_BYTES; size <= key.size;
         size++) {
        SR_AUTO(sr_buf_wipe) struct sr_buf candidate = {0};
        sr_marker_key(kind, (struct sr_bytes){key.data, size}, &candidate);
        if (sr_bytes_equal(sr_buf_bytes(&candidate), marker)) {
            return true;
        }
    }
    return false;
}

struct sr_bytes sr_marker_value(struct sr_bytes name)
{
    return name.size < LONG_NAME_BYTES
               ? (struct sr_bytes){0}
               : (struct sr_bytes){name.data + NAME_START_BYTES, name.size - NAME_START_BYTES};
}

struct sr_bytes sr_marker_name_start(struct sr_bytes marker)
{
    size_t size =
        marker.size < SR_KEY_BYTES_MAX ? marker.size - SR_MARKER_HEAD_BYTES : NAME_START_BYTES;
    return (struct sr_bytes){marker.data + SR_MARKER_HEAD_BYTES, size};
}

void sr_marker_name(struct sr_bytes marker, struct sr_bytes value, struct sr_buf *out)
{
    struct sr_bytes start = sr_marker_name_start(marker);
    sr_buf_clear(out);
    sr_buf_append(out, start.data, start.size);
    sr_buf_append(out, value.data, value.size);
}

struct sr_interval sr_marker_interval(struct sr_bytes marker, struct sr_buf *end)
{
    struct sr_bytes start = sr_marker_name_start(marker);
    /* For a single key, the end stays empty. */
    if (marker.size == SR_KEY_BYTES_MAX || sr_marker_kind_of(marker) != SR_MARKER_PURGE) {
        sr_append_prefix_end(start, end);
    }
    return (struct sr_interval){start, sr_buf_bytes(end)};
}
