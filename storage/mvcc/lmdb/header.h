/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the plaintext header of a version: every field except its name, revision, and value.
 *
 *    long   create revision u64, version u64, lease u64, sub u32, value size u32 with the
 *           tombstone in the highest bit, time u64; big-endian
 *    short  varints: revision minus create revision, twice the version plus the tombstone, lease,
 *           time. In the index, sub and value size (u32) follow. A record implies both, so there
 * the header comes last and is followed by one byte with its size.
 *
 * Both forms end with the plain size (u32) if the value is compressed. The third highest bit of the
 * value size flags that; in a record, the header's size does.
 */
#ifndef SR_STORAGE_MVCC_LMDB_HEADER_H
#define SR_STORAGE_MVCC_LMDB_HEADER_H

#include "storage/mvcc/mvcc.h"

#define SR_ANY_HEADER_BYTES 56 /* fits either form */

/* The long form, which snapshots and backups use. LMDB stores the short form. */
static inline size_t sr_header_bytes(const struct sr_version *version)
{
    return version->plain_size > 0 ? 44 : 40;
}
/* Writes sr_header_bytes to @out. */
void sr_header_pack(uint8_t *out, const struct sr_version *version);
/* SR_CORRUPT when @reader does not continue with a header that sr_header_pack makes. */
int sr_header_read(struct sr_reader *reader, int64_t revision, struct sr_version *ret_version,
                   struct sr_err *err);

/* The header for the index, and for the end of a record. Both return its size. */
size_t sr_header_pack_index(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version);
size_t sr_header_pack_record(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version);
/* Complete @version, which has its revision, from the header @in. SR_CORRUPT. */
int sr_header_unpack_index(struct sr_bytes in, struct sr_version *version, struct sr_err *err);
/* Complete @version, which has its revision and sub, from @in: value and header. SR_CORRUPT. */
int sr_header_unpack_record(struct sr_bytes in, struct sr_version *version, struct sr_err *err);

#endif
