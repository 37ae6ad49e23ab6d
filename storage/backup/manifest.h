/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and verifies manifests. For each archive the cluster writes a signed description, which is
 * chained to the previous one. Restore test results are signed in the same way.
 * docs/formats/manifest.md has the format and the rules.
 *
 * An error message starts with one word for its class:
 *
 *   truncated   the file is truncated, or archives that newer manifests link to are missing
 *   edited      the signature does not match
 *   foreign     it belongs to another cluster or target, or another key signed it
 *   swapped     it has the name of another manifest, or describes another archive
 *   stale       it is older than what is known to exist
 *   reordered   it does not follow the previous one
 *
 * Thread-safe. Nothing here reads files or uses the network.
 */
#ifndef SR_STORAGE_BACKUP_MANIFEST_H
#define SR_STORAGE_BACKUP_MANIFEST_H

#include "base/buf.h"
#include "base/err.h"
#include "proto/archive.pb-c.h"
#include "proto/limits.h"
#include "storage/backup/archive.h"
#include "storage/backup/archive_digest.h"
#include "storage/encryption/archive_key.h"

/* The lowest format. A node raises that of a manifest to the feature level of its cluster. */
#define SR_MANIFEST_FORMAT         1
#define SR_MANIFEST_HASH_BYTES     32
#define SR_MANIFEST_KEPT_MAX       1024    /* links to earlier full backups */
#define SR_CONSOLIDATED_LINKS_MAX  2       /* links to earlier consolidated backups */
#define SR_MANIFEST_GROUPS_MAX     1048576 /* 8 TiB, the size of LMDB's map */
#define SR_MANIFEST_TEXT_CHARS_MAX 255     /* of each name in it */

/* Whether displayed text may contain @byte after @before (0: none). Control characters are
 * forbidden, including the non-ASCII ones that terminals interpret. */
bool sr_manifest_is_text_byte(unsigned char before, unsigned char byte);

/* ---- Names under a target's prefix ---- */

#define SR_OBJECT_NAME_BYTES_MAX 96
enum sr_object_type { SR_OBJECT_ARCHIVE, SR_OBJECT_MANIFEST };
/* CLUSTERID16HEX/full/SEQUENCE10-REVISION.sra or .srm. The other kinds have "incremental" or
 * "consolidated" instead of "full", and their last revision. */
void sr_object_name(uint64_t cluster_id, enum sr_archive_kind kind, uint64_t sequence,
                    int64_t revision, enum sr_object_type type,
                    char ret_name[SR_OBJECT_NAME_BYTES_MAX]);
/* The prefix to list: CLUSTERID16HEX/full/, or likewise for the other kinds. */
void sr_object_prefix(uint64_t cluster_id, enum sr_archive_kind kind,
                      char ret_prefix[SR_OBJECT_NAME_BYTES_MAX]);
/* The prefix of the backups whose sequence / SR_BLOCK_SEQUENCES is @block. There are hundreds of
 * thousands of incremental ones, so routine tasks list only some blocks. */
#define SR_BLOCK_SEQUENCES 1000
void sr_object_block_prefix(uint64_t cluster_id, enum sr_archive_kind kind, uint64_t block,
                            char ret_prefix[SR_OBJECT_NAME_BYTES_MAX]);
/* CLUSTERID16HEX/restore-tests/SEQUENCE10.srp */
void sr_test_result_name(uint64_t cluster_id, uint64_t sequence,
                         char ret_name[SR_OBJECT_NAME_BYTES_MAX]);

struct sr_object_parts {
    uint64_t cluster_id;
    enum sr_archive_kind kind;
    enum sr_object_type type;
    uint64_t sequence;
    int64_t revision;
    bool has_old_version; /* only from sr_object_parse_listed: it was deleted or overwritten */
};
/* Split @name into its parts. False: sr_object_name would not make it. */
bool sr_object_parse(const char *name, struct sr_object_parts *ret);

/* ---- One manifest ---- */

/* The memory of the field retired_keys in a message that is being written (signers.h). It points
 * into itself, so it must not be copied. */
struct sr_retired_keys {
    Strongroom__RetiredKey *list[SR_BACKUP_RETIRED_KEYS_MAX]; /* oldest first */
    size_t count;
    Strongroom__RetiredKey entries[SR_BACKUP_RETIRED_KEYS_MAX];
};

/* A manifest that is being written. */
struct sr_manifest_builder {
    Strongroom__Manifest manifest;
    Strongroom__ManifestLink previous;
    char object[SR_OBJECT_NAME_BYTES_MAX];
    uint8_t state_hash[32];
    ProtobufCBinaryData recovery_ids[SR_RECOVERY_KEYS_MAX];
    struct sr_archive_info info;
    ProtobufCBinaryData *groups; /* freed by sr_manifest_builder_close */
    struct sr_retired_keys retired_keys;
    ProtobufCBinaryData consolidated_sha256[SR_CONSOLIDATED_LINKS_MAX];
};
/* Fills in the fields that come from the archive: format, kind, IDs, revisions, hashes, size,
 * digests, object name, and the key IDs of @keyring. @digests and @keyring are borrowed until
 * close. The caller sets the rest of builder->manifest: cluster_name, member_id, target,
 * base_archive_id, kept, oldest_sequence, region, started_ms, finished_ms, and newest_change_ms if
 * it has a better value. */
void sr_manifest_builder_init(struct sr_manifest_builder *builder, uint64_t sequence,
                              const struct sr_archive_info *info,
                              const struct sr_archive_digests *digests,
                              const struct sr_archive_keyring *keyring);
/* Makes it the manifest of a consolidated backup. Its archive must be an incremental one. */
void sr_manifest_builder_set_consolidated(struct sr_manifest_builder *builder);
/* Chain the manifest to the one before it, of the same target and kind. Do not call this for the
 * first one. @sha256 is borrowed. */
void sr_manifest_builder_set_previous(struct sr_manifest_builder *builder, uint64_t sequence,
                                      const uint8_t sha256[SR_MANIFEST_HASH_BYTES]);
void sr_manifest_builder_close(struct sr_manifest_builder *builder);

/* Validates @manifest, signs it with the Ed25519 key of @seed, and appends the file to @ret_file.
 * The next manifest is chained to @ret_sha256. SR_INVALID: a field is missing or invalid.
 * SR_CRYPTO. */
int sr_manifest_sign(const Strongroom__Manifest *manifest, const uint8_t seed[SR_SIGNING_BYTES],
                     struct sr_buf *ret_file, uint8_t ret_sha256[SR_MANIFEST_HASH_BYTES],
                     struct sr_err *err);

/* What the reader expects of a manifest. Zero or NULL: anything. */
struct sr_manifest_expect {
    const char *name;    /* the name of the object */
    uint64_t cluster_id; /* 0: any */
    const char *target;
    const uint8_t *public_key; /* the required signer */
    const char *fingerprint;   /* the same key, as a fingerprint */
    uint64_t sequence_min;     /* a sequence of this kind that is known to have existed */
    int64_t revision_min;      /* likewise */
    const uint8_t *sha256;     /* of the file, from the backup catalog or a later manifest */
};

struct sr_manifest {
    Strongroom__Manifest *body;
    uint8_t public_key[SR_SIGNING_BYTES];
    uint8_t sha256[SR_MANIFEST_HASH_BYTES]; /* of the file */
};

/* Verifies and unpacks @file. Release the result with sr_manifest_free. SR_CORRUPT (truncated,
 * edited, or malformed), SR_REJECTED (foreign, swapped, or stale), SR_FORMAT (from a newer
 * version), SR_CRYPTO. */
int sr_manifest_open(struct sr_bytes file, const struct sr_manifest_expect *expect,
                     struct sr_manifest **ret, struct sr_err *err);
void sr_manifest_free(struct sr_manifest *manifest); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_manifest_free, struct sr_manifest *);

/* Check that an archive is the one that @manifest describes: its header (from
 * sr_archive_reader_header or sr_archive_peek), its totals, and its size.
 * SR_REJECTED: swapped. SR_CORRUPT: truncated or edited. */
int sr_manifest_check_header(const struct sr_manifest *manifest,
                             const struct sr_archive_header *header, struct sr_err *err);
int sr_manifest_check_info(const struct sr_manifest *manifest, const struct sr_archive_info *info,
                           struct sr_err *err);
int sr_manifest_check_size(const struct sr_manifest *manifest, uint64_t size, struct sr_err *err);

/* ---- The chain ---- */

struct sr_manifest_chain {
    size_t count;              /* that belong to it */
    size_t missing;            /* named by the newest one, but not there: pruned or removed */
    uint64_t missing_sequence; /* the newest of these; 0: none */
};
/* Checks the @count manifests of one target and one kind, in any order. The chain of the newest one
 * moves to the front of @list, sorted by sequence. The others follow. They come from claims that
 * another member took over: they are valid, but not on the chain.
 *
 *   incremental  each is chained to the previous one and starts where that ends. None may be
 *                missing in between, only before the first
 *   consolidated likewise, except that they overlap
 *   full         the newest one, and those that it links to
 *
 * The caller validates the signers. SR_CORRUPT: truncated, reordered. SR_REJECTED: foreign (two
 * clusters, targets, or kinds), swapped (two of one sequence). SR_NOT_FOUND: @count is 0. */
int sr_manifest_chain_check(struct sr_manifest **list, size_t count, struct sr_manifest_chain *ret,
                            struct sr_err *err);

/* ---- Restore test results ---- */

int sr_test_result_sign(const Strongroom__RestoreTestResult *result,
                        const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *ret_file,
                        struct sr_err *err);
/* Verifies and unpacks @file. Free the result with strongroom__restore_test_result__free_unpacked.
 * It must belong to @cluster_id (0: any), and be signed by one of the @key_count keys: the
 * cluster's, or one of its recovery keys. SR_CORRUPT, SR_REJECTED, SR_FORMAT, SR_CRYPTO. */
int sr_test_result_open(struct sr_bytes file, uint64_t cluster_id,
                        const uint8_t (*keys)[SR_SIGNING_BYTES], size_t key_count,
                        Strongroom__RestoreTestResult **ret, struct sr_err *err);

#endif
