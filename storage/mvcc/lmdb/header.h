/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the plaintext header of a version: every field except its name, revision, value, and
 * author.
 *
 *    long   create revision u64, version u64, lease u64, sub u32, value size u32 with the
 *           tombstone in the highest bit, time u64; big-endian
 *    short  varints: revision minus create revision, twice the version plus the tombstone, lease,
 *           time; then the author's size u16. In the index, sub and value size (u32) follow. A
 *           record implies both, so there the header comes last and is followed by one byte with
 *           its size.
 *
 * Both forms continue with the plain size (u32) if the value is compressed. The third highest bit
 * of the value size flags that; in a record, the header's size does. The long form then ends with
 * the author's size (u16) if there is an author, which the fourth highest bit flags.
 *
 * An imported version also has the time of its origin (feature level 2). The long form ends with it
 * as a u64, which the fifth highest bit flags. The short form has it as a varint after the author's
 * size, whose highest bit flags it.
 *
 * The second highest bit of the long form's value size flags a value that is encrypted with its
 * subject's key. The short form flags that with the tombstone bit and a version above 0. A
 * tombstone always has version 0, so the two cannot be confused.
 *
 * LMDB stores each header twice: in the index, so that a lookup need not read the value, and in
 * the record, so that the index can be rebuilt from the records. Fixed-width fields would take
 * much of the space of a small record, hence the short form. The revision is omitted because the
 * row's key has it. The value size stays a u32 in the index, because the length of a varint would
 * reveal what the record's padding hides. Callers encrypt the result; all functions are pure.
 */
#ifndef SR_STORAGE_MVCC_LMDB_HEADER_H
#define SR_STORAGE_MVCC_LMDB_HEADER_H

#include "storage/mvcc/mvcc.h"

/* This fits every form. The longest is that of the index: five varints of up to 10 bytes, 5 bytes
 * for sub, two sizes of 4, and one of 2. */
#define SR_ANY_HEADER_BYTES 66

/* The long form, which snapshots and backups use. LMDB stores the short form. The plain size lets a
 * command be charged for a compressed value without decompressing it, and bounds the output when it
 * is decompressed. */
static inline size_t sr_header_bytes(const struct sr_version *version)
{
    return 40U + (version->plain_size > 0 ? 4U : 0U) + (version->author_size > 0 ? 2U : 0U) +
           (version->origin_ms > 0 ? 8U : 0U);
}
/* Writes sr_header_bytes to @out. */
void sr_header_pack(uint8_t *out, const struct sr_version *version);
/* Reads the long form of the version at @revision. SR_CORRUPT if it is truncated or has an
 * impossible field, such as a create revision above @revision, which the short form could not
 * store. The caller must check the value size against its input. */
int sr_header_read(struct sr_reader *reader, int64_t revision, struct sr_version *ret_version,
                   struct sr_err *err);

/* The header for the index, and for the end of a record. Both return its size. The index needs sub,
 * the version's position within its revision, to find the record. The last byte of a record's
 * header lets a reader find where the value ends. The value comes first so that a reader can
 * decrypt a record into its result and cut off the rest. */
size_t sr_header_pack_index(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version);
size_t sr_header_pack_record(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version);
/* Complete @version, which has its revision, from the header @in. The revision must be set first,
 * because the create revision is stored relative to it. After SR_CORRUPT, @version may be partly
 * overwritten. */
int sr_header_unpack_index(struct sr_bytes in, struct sr_version *version, struct sr_err *err);
/* The same for a record. @in is the value, the author, and the header without the padding, so that
 * it ends with the header's size. The caller sets sub from the row's key. */
int sr_header_unpack_record(struct sr_bytes in, struct sr_version *version, struct sr_err *err);

#endif
