/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes responses directly in protobuf's wire format. Reads are the hot path, and packing structs
 * with protobuf-c would copy every value twice. As in proto3, zero numbers and empty bytes are
 * omitted.
 *
 * The functions append to the caller's buffer, and enforce no limit on its size. A tag is the
 * encoded number and type of a field. Call those that take a view on the thread of that view.
 */
#ifndef SR_STORAGE_STATE_RANGE_RESPONSE_H
#define SR_STORAGE_STATE_RANGE_RESPONSE_H

#include "proto/limits.h"
#include "proto/response_tags.h"
#include "storage/mvcc/mvcc.h"

/* Appends an integer, a boolean, or an enum as the field @tag, unless it is 0. */
void sr_response_number(struct sr_buf *buf, enum sr_response_tag tag, int64_t value);

/* Begins a nested message, and reserves space for its length, which is known only at its end.
 * Returns the offset of its content, since a pointer would not survive the buffer's growth. */
size_t sr_response_begin(struct sr_buf *buf, enum sr_response_tag tag);
/* Writes the length of the message at @content. This may move the content to close the unused
 * space, so end inner messages first. It aborts if the length needs more than the reserved 28 bits,
 * so check the response's limit before. */
void sr_response_end(struct sr_buf *buf, size_t content);

/* Writes an mvccpb.KeyValue as the field @tag. With @with_value, the value is read through @view,
 * decrypted, and decompressed. If an erasure has destroyed its encryption key, the record counts as
 * absent: nothing is written, and the result is SR_OK. A value that cannot be decoded is SR_KEY,
 * except in apply, where it counts as absent too, because an error would stop the node. Nothing is
 * appended after an error. */
int sr_response_key_value(struct sr_buf *buf, enum sr_response_tag tag, struct sr_view *view,
                          struct sr_bytes key, const struct sr_version *version, bool with_value,
                          struct sr_err *err);
/* The same for a caller that has already read and decrypted @value, as a watcher has. This saves a
 * second read. version->value_size must be the size of @value, because the record's length is
 * computed from the version. @value may still be compressed, and @view supplies the dictionaries
 * for that. If it cannot be decompressed, nothing is appended, and the result is SR_KEY, or
 * SR_NOT_FOUND in apply. */
int sr_response_known_value(struct sr_buf *buf, enum sr_response_tag tag, struct sr_view *view,
                            struct sr_bytes key, const struct sr_version *version,
                            struct sr_bytes value, struct sr_err *err);
/* Returns how many bytes sr_response_key_value writes unless it omits the record; for an encrypted
 * value, an upper bound. It reads no value, so a caller can check its limit before it uses the
 * memory. The bound is not exact because the stored size can include the overhead of the
 * encryption. */
size_t sr_response_key_value_size(struct sr_bytes key, const struct sr_version *version,
                                  bool with_value);

/* Whether a page of @used_bytes takes another record of @size bytes. An empty page takes any
 * record, so that paging always advances. */
static inline bool sr_response_page_has_space(size_t used_bytes, size_t size)
{
    return used_bytes == 0 || used_bytes + size <= SR_PAGE_BYTES;
}

#endif
