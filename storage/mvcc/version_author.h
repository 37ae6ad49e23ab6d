/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines how a version stores who wrote it (decision 0250): the name of the caller
 * (proto/author.h), and the end user and the purpose that the call stated (proto/attribution.h).
 *
 *    packed: for the name, the end user, and the purpose: size u8, text
 *            for a verified end user, a fourth such field with the text "1" (feature level 2)
 *            for an imported version, three more with the texts of its origin (likewise)
 *
 * Empty fields at the end are omitted, so a version that the cluster wrote by itself has no bytes.
 * The rest of the store treats the packed form as opaque. It is not encrypted with the key of a
 * subject, so a reader must not reveal that of a hidden or erased record. All functions are pure.
 */
#ifndef SR_STORAGE_MVCC_VERSION_AUTHOR_H
#define SR_STORAGE_MVCC_VERSION_AUTHOR_H

#include <string.h>

#include "base/buf.h"

#define SR_VERSION_AUTHOR_BYTES_MAX (6 * (1 + UINT8_MAX) + 2)

/* The texts are borrowed, and each may be empty. */
struct sr_version_author {
    struct sr_bytes name;
    struct sr_bytes on_behalf_of;
    struct sr_bytes purpose;
    bool is_end_user_verified;
    /* What an import has stated about the original write (Origin in proto/rpc.proto). */
    struct sr_bytes origin_name;
    struct sr_bytes origin_on_behalf_of;
    struct sr_bytes origin_purpose;
};

/* Returns the packed form of @author, which is in @out. Each text is truncated to 255 bytes, which
 * no valid command exceeds. */
static inline struct sr_bytes sr_version_author_pack(const struct sr_version_author *author,
                                                     uint8_t out[SR_VERSION_AUTHOR_BYTES_MAX])
{
    const struct sr_bytes texts[] = {
        author->name,          author->on_behalf_of,
        author->purpose,       sr_bytes_of(author->is_end_user_verified ? "1" : ""),
        author->origin_name,   author->origin_on_behalf_of,
        author->origin_purpose};
    size_t at = 0;
    size_t used = 0;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        size_t size = texts[i].size < UINT8_MAX ? texts[i].size : UINT8_MAX;
        out[at++] = (uint8_t)size;
        if (size > 0) {
            memcpy(out + at, texts[i].data, size);
            at += size;
            used = at;
        }
    }
    return (struct sr_bytes){out, used};
}

/* The result points into @packed. A field that is omitted or truncated is empty. */
static inline struct sr_version_author sr_version_author_unpack(struct sr_bytes packed)
{
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    struct sr_version_author author;
    author.name = sr_read_bytes(&reader, sr_read_u8(&reader));
    author.on_behalf_of = sr_read_bytes(&reader, sr_read_u8(&reader));
    author.purpose = sr_read_bytes(&reader, sr_read_u8(&reader));
    author.is_end_user_verified = sr_read_bytes(&reader, sr_read_u8(&reader)).size > 0;
    author.origin_name = sr_read_bytes(&reader, sr_read_u8(&reader));
    author.origin_on_behalf_of = sr_read_bytes(&reader, sr_read_u8(&reader));
    author.origin_purpose = sr_read_bytes(&reader, sr_read_u8(&reader));
    return author;
}

#endif
