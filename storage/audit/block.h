/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the audit log as a hash chain of blocks of entries (docs/formats/audit.md). Entries are
 * numbered from 1. These functions have no shared state, so any thread may call them.
 *
 *    block   first entry number u64, count u16, salt 16, entries, hash 32
 *    hash    SHA-256 of the previous hash (initially zeros) and the preceding bytes of the block
 *
 * Hashes are published in manifests and checkpoints. The secret salt prevents using them to confirm
 * a guess of the entries (decision 0081).
 */
#ifndef SR_STORAGE_AUDIT_BLOCK_H
#define SR_STORAGE_AUDIT_BLOCK_H

#include "base/buf.h"
#include "base/err.h"

#define SR_AUDIT_HASH_BYTES      32
#define SR_AUDIT_SALT_KEY_BYTES  32
#define SR_AUDIT_FIELD_BYTES_MAX ((size_t)32 * 1024)
#define SR_AUDIT_KEYS_BYTES_MAX  ((size_t)65 * 1024) /* fits the longest range */
#define SR_AUDIT_BLOCK_BYTES_MAX ((size_t)512 * 1024)

/* The chain's state after entry @number, the last of a block. All zeros for an empty log. */
struct sr_audit_link {
    uint64_t number;
    uint8_t hash[SR_AUDIT_HASH_BYTES];
};

/* The entries after @base, up to @head. */
struct sr_audit_span {
    struct sr_audit_link base;
    struct sr_audit_link head;
};

#define SR_AUDIT_SPAN_BYTES 80

bool sr_audit_link_equal(const struct sr_audit_link *a, const struct sr_audit_link *b);
void sr_audit_span_pack(const struct sr_audit_span *span, struct sr_buf *out);
/* Fails the reader if the head is zero or precedes the base. */
void sr_audit_span_read(struct sr_reader *reader, struct sr_audit_span *ret);

enum sr_audit_field {
    SR_AUDIT_OPERATION,
    SR_AUDIT_USER,
    SR_AUDIT_ACTOR,  /* the common name of the certificate, or the name of a node */
    SR_AUDIT_SERIAL, /* of the certificate, binary */
    SR_AUDIT_ADDRESS,
    SR_AUDIT_OUTCOME, /* "ok", "admitted", or the name of an error */
    SR_AUDIT_DETAIL,
    SR_AUDIT_ON_BEHALF_OF, /* this and the next two are stated by the client (proto/attribution.h)
                            */
    SR_AUDIT_PURPOSE,
    SR_AUDIT_CORRELATION_ID,
    SR_AUDIT_KEYS,              /* key_list.h */
    SR_AUDIT_END_USER_VERIFIED, /* "1" if the call had that end user's token (feature level 2) */
    SR_AUDIT_FIELDS
};

struct sr_audit_entry {
    uint64_t number;
    uint64_t time_ms;                        /* Unix time on the node that received the request */
    uint64_t revision;                       /* store revision after the operation */
    struct sr_bytes fields[SR_AUDIT_FIELDS]; /* borrowed */
};

/* A block whose frame has been parsed. The bytes are borrowed. */
struct sr_audit_block {
    struct sr_bytes bytes;
    uint64_t first;
    struct sr_audit_link end;
};

/* ---- Writing ---- */

/* A block under construction. Zero-initialize it, and wipe @bytes after use. */
struct sr_audit_builder {
    struct sr_buf bytes;
    uint16_t count;
    uint64_t time_ms; /* this and the fields below describe the last entry */
    uint64_t revision;
    struct {
        size_t at;
        size_t size;
    } fields[SR_AUDIT_FIELDS];
};

/* Adds @entry, ignoring its number. Fields are truncated to SR_AUDIT_FIELD_BYTES_MAX, keys to
 * SR_AUDIT_KEYS_BYTES_MAX. Returns true if the block is full and must be finished. */
bool sr_audit_builder_add(struct sr_audit_builder *builder, const struct sr_audit_entry *entry);

/* Finishes the non-empty block that follows @head, with a salt derived from @salt_key. The result
 * is valid until the next entry is added. */
struct sr_audit_block sr_audit_builder_finish(struct sr_audit_builder *builder,
                                              const struct sr_audit_link *head,
                                              const uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES]);

/* Appends @block with a size prefix, as used in streams and files. */
void sr_audit_block_pack(const struct sr_audit_block *block, struct sr_buf *out);

/* ---- Reading ---- */

/* Parses the frame of @bytes. Returns false if it is invalid. */
bool sr_audit_block_open(struct sr_bytes bytes, struct sr_audit_block *ret);

/* Parses the next block written by sr_audit_block_pack. */
bool sr_audit_block_read(struct sr_reader *reader, struct sr_audit_block *ret);

/* Advances @link past @block. SR_CORRUPT, with kind and position, if @block does not follow it. */
int sr_audit_link_advance(struct sr_audit_link *link, const struct sr_audit_block *block,
                          struct sr_err *err);

/* Set @err to SR_CORRUPT, "at entry @number: @what". */
int sr_audit_corrupt(struct sr_err *err, uint64_t number, const char *what);

/* Whether the call of @entry was denied or failed. */
bool sr_audit_entry_is_denial(const struct sr_audit_entry *entry);

typedef void sr_audit_each(void *arg, const struct sr_audit_entry *entry);

/* Calls @each for every entry of @block. SR_CORRUPT if one is malformed. */
int sr_audit_block_each(const struct sr_audit_block *block, sr_audit_each *each, void *arg,
                        struct sr_err *err);

#endif
