/* SPDX-License-Identifier: Apache-2.0
 *
 * The audit log is a chain of blocks, and a block has entries (docs/formats/audit.md). Entries are
 * numbered from 1. Nothing here has state of its own: any thread may call it.
 *
 *   block   number of its first entry u64, count u16, salt 16, entries, hash 32
 *   hash    SHA-256 of the hash before (zeros at first) and of the block up to here
 *
 * Hashes are published in manifests and checkpoints. The secret salt keeps them from confirming a
 * guess of the entries (decision 0081).
 */
#ifndef SR_STORAGE_AUDIT_BLOCK_H
#define SR_STORAGE_AUDIT_BLOCK_H

#include "base/buf.h"
#include "base/err.h"

#define SR_AUDIT_HASH_BYTES      32
#define SR_AUDIT_SALT_KEY_BYTES  32
#define SR_AUDIT_FIELD_BYTES_MAX ((size_t)32 * 1024)
#define SR_AUDIT_KEYS_BYTES_MAX  ((size_t)65 * 1024) /* room for the longest range */
#define SR_AUDIT_BLOCK_BYTES_MAX ((size_t)512 * 1024)

/* The chain after the entry @number, which ends a block. All zeros before the first. */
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
/* The reader fails if there is no head, or if it is before the base. */
void sr_audit_span_read(struct sr_reader *reader, struct sr_audit_span *ret);

enum sr_audit_field {
    SR_AUDIT_OPERATION,
    SR_AUDIT_USER,
    SR_AUDIT_ACTOR,  /* the common name of the certificate, or the name of a node */
    SR_AUDIT_SERIAL, /* of the certificate, binary */
    SR_AUDIT_ADDRESS,
    SR_AUDIT_OUTCOME, /* "ok", "admitted", or the name of an error */
    SR_AUDIT_DETAIL,
    SR_AUDIT_KEYS, /* key_list.h */
    SR_AUDIT_FIELDS
};

struct sr_audit_entry {
    uint64_t number;
    uint64_t time_ms;  /* since 1970, by the clock of the node that was asked */
    uint64_t revision; /* of the store, afterwards */
    struct sr_bytes fields[SR_AUDIT_FIELDS]; /* borrowed */
};

/* A block whose frame was read. It borrows its bytes. */
struct sr_audit_block {
    struct sr_bytes bytes;
    uint64_t first;
    struct sr_audit_link end;
};

/* ---- Writing ---- */

/* A block in the making. All zeros at first; its owner wipes @bytes in the end. */
struct sr_audit_builder {
    struct sr_buf bytes;
    uint16_t count;
    uint64_t time_ms; /* this and what follows: of the last entry */
    uint64_t revision;
    struct {
        size_t at;
        size_t size;
    } fields[SR_AUDIT_FIELDS];
};

/* Add @entry, whose number is ignored. Fields are cut at SR_AUDIT_FIELD_BYTES_MAX, keys at
 * SR_AUDIT_KEYS_BYTES_MAX. Returns whether
 * the block is full, and must be ended. */
bool sr_audit_builder_add(struct sr_audit_builder *builder, const struct sr_audit_entry *entry);

/* End the block, which has entries and follows @head. Its salt is derived from @salt_key. It is
 * valid until the next entry is added. */
struct sr_audit_block sr_audit_builder_finish(struct sr_audit_builder *builder,
                                              const struct sr_audit_link *head,
                                              const uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES]);

/* Append @block after its size, as streams and files have it. */
void sr_audit_block_pack(const struct sr_audit_block *block, struct sr_buf *out);

/* ---- Reading ---- */

/* Read the frame of @bytes. False: it is no block. */
bool sr_audit_block_open(struct sr_bytes bytes, struct sr_audit_block *ret);

/* The same for the next one that sr_audit_block_pack wrote. */
bool sr_audit_block_read(struct sr_reader *reader, struct sr_audit_block *ret);

/* Move @link over @block. SR_CORRUPT, with kind and place: the block does not follow it. */
int sr_audit_link_advance(struct sr_audit_link *link, const struct sr_audit_block *block,
                          struct sr_err *err);

/* Set @err to SR_CORRUPT, "at entry @number: @what". */
int sr_audit_corrupt(struct sr_err *err, uint64_t number, const char *what);

typedef void sr_audit_each(void *arg, const struct sr_audit_entry *entry);

/* Call @each for the entries of @block. SR_CORRUPT: one is malformed. */
int sr_audit_block_each(const struct sr_audit_block *block, sr_audit_each *each, void *arg,
                        struct sr_err *err);

#endif
