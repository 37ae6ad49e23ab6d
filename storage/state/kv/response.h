/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes responses directly in protobuf's wire format. Reads are the hot path, and packing structs
 * with protobuf-c would copy every value twice. As in proto3, zero numbers and empty bytes are
 * omitted.
 */
#ifndef SR_STORAGE_STATE_KV_RESPONSE_H
#define SR_STORAGE_STATE_KV_RESPONSE_H

#include "storage/mvcc/mvcc.h"

/* The first byte of a field. Only for field numbers up to 15. */
#define SR_RESPONSE_NUMBER(field) ((uint8_t)((field) << 3))
#define SR_RESPONSE_BYTES(field)  ((uint8_t)((field) << 3 | 2))

void sr_response_number(struct sr_buf *buf, uint8_t tag, int64_t value);

/* A nested message, whose size is known only at its end. Write its fields between the two calls,
 * and pass the result of begin to end. */
size_t sr_response_begin(struct sr_buf *buf, uint8_t tag);
void sr_response_end(struct sr_buf *buf, size_t content);

/* Write an mvccpb.KeyValue as the field @tag. With @with_value, the value is read through @view. If
 * it was erased, nothing is written. */
int sr_response_key_value(struct sr_buf *buf, uint8_t tag, struct sr_view *view,
                          struct sr_bytes key, const struct sr_version *version, bool with_value,
                          struct sr_err *err);
/* The same with a value that was read and decrypted before. Fails only as sr_view_decompress does,
 * and then appends nothing. */
int sr_response_known_value(struct sr_buf *buf, uint8_t tag, struct sr_view *view,
                            struct sr_bytes key, const struct sr_version *version,
                            struct sr_bytes value, struct sr_err *err);
/* Returns how many bytes sr_response_key_value writes; for an encrypted value, an upper bound. */
size_t sr_response_key_value_size(struct sr_bytes key, const struct sr_version *version,
                                  bool with_value);

#endif
