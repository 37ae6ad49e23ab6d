/* SPDX-License-Identifier: Apache-2.0
 *
 * Manifests: for each archive, the cluster writes a signed description, and each manifest is
 * chained to the one before. Results of restore tests are signed in the same way and called
 * proofs. docs/formats/manifest.md has the bytes and the rules.
 *
 * An error begins with one word for its kind, and a sentence follows:
 *
 *   truncated   the file is cut, or archives are missing that newer manifests name
 *   edited      the signature does not match
 *   foreign     it belongs to another cluster or target, or another key signed it
 *   swapped     it has the name of another manifest, or describes another archive
 *   stale       it is older than what is known to exist
 *   reordered   it does not follow the one before
 *
 * Any thread. Nothing here reads files or uses the network.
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

#define SR_MANIFEST_FORMAT         2
#define SR_MANIFEST_HASH_BYTES     32
#define SR_MANIFEST_KEPT_MAX       1024  /* links to earlier full backups */
#define SR_MANIFEST_GROUPS_MAX     65536 /* 512 GiB in groups of 8 MiB */
#define SR_MANIFEST_TEXT_CHARS_MAX 255   /* of each name in it */

/* Whether a text for people may have @byte after @before (0: none). Control characters are
 * forbidden, including those beyond ASCII that terminals understand. */
bool sr_manifest_is_text_byte(unsigned char before, unsigned char byte);

/* ---- Names under a target's prefix ---- */

#define SR_OBJECT_NAME_BYTES_MAX 96
enum sr_object_type { SR_OBJECT_ARCHIVE, SR_OBJECT_MANIFEST };
/* CLUSTERID16HEX/full/SEQUENCE10-REVISION.sra or .srm. Incremental backups have "incremental"
 * instead of "full", and their last revision. */
void sr_object_name(uint64_t cluster_id, enum sr_archive_kind kind, uint64_t sequence,
                    int64_t revision, enum sr_object_type type,
                    char ret_name[SR_OBJECT_NAME_BYTES_MAX]);
/* The prefix to list: CLUSTERID16HEX/full/ or CLUSTERID16HEX/incremental/. */
void sr_object_prefix(uint64_t cluster_id, enum sr_archive_kind kind,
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
};
/* Split @name into its parts. False: sr_object_name would not make it. */
bool sr_object_parse(const char *name, struct sr_object_parts *ret);

/* ---- One manifest ---- */

/* A manifest that is being written. */
struct sr_manifest_builder {
    Strongroom__Manifest manifest;
    Strongroom__ManifestLink previous;
    char object[SR_OBJECT_NAME_BYTES_MAX];
    uint8_t state_hash[32];
    ProtobufCBinaryData recovery_ids[SR_RECOVERY_KEYS_MAX];
    struct sr_archive_info info;
    ProtobufCBinaryData *groups; /* freed by sr_manifest_builder_close */
    Strongroom__RetiredKey previous_keys[SR_BACKUP_RETIRED_KEYS_MAX]; /* storage/backup/signers.h */
    Strongroom__RetiredKey *previous_key_list[SR_BACKUP_RETIRED_KEYS_MAX];
};
/* Fill in what the archive says of itself: format, kind, ids, revisions, hashes, size, digests,
 * object name, and the key ids of @keyring. @digests and @keyring are borrowed until close. The
 * caller sets the rest of draft->manifest: cluster_name, member_id, target, base_archive_id, kept,
 * oldest_sequence, region, begun_ms, ended_ms, and newest_change_ms if it has a better value. */
void sr_manifest_builder_init(struct sr_manifest_builder *builder, uint64_t sequence,
                              const struct sr_archive_info *info,
                              const struct sr_archive_digests *digests,
                              const struct sr_archive_keyring *keyring);
/* Chain the manifest to the one before it, of the same target and kind. Do not call this for the
 * first one. @sha256 is borrowed. */
void sr_manifest_builder_set_previous(struct sr_manifest_builder *builder, uint64_t sequence,
                                      const uint8_t sha256[SR_MANIFEST_HASH_BYTES]);
void sr_manifest_builder_close(struct sr_manifest_builder *builder);

/* Check @manifest, sign it with the Ed25519 key of @seed, and append the file to @ret_file. The
 * next manifest is chained to @ret_sha256. SR_INVALID: a field is missing or impossible.
 * SR_CRYPTO. */
int sr_manifest_sign(const Strongroom__Manifest *manifest, const uint8_t seed[SR_SIGNING_BYTES],
                     struct sr_buf *ret_file, uint8_t ret_sha256[SR_MANIFEST_HASH_BYTES],
                     struct sr_err *err);

/* What the reader already knows about a manifest. Zero or NULL: nothing. */
struct sr_manifest_expect {
    const char *name;    /* the name of the object */
    uint64_t cluster_id; /* 0: any */
    const char *target;
    const uint8_t *public_key; /* who must have signed */
    const char *fingerprint;   /* the same key, as a fingerprint */
    uint64_t sequence_min;     /* a sequence of this kind that is known to have existed */
    int64_t revision_min;      /* likewise */
    const uint8_t *sha256;     /* of the file, from the backup catalogue or a later manifest */
};

struct sr_manifest {
    Strongroom__Manifest *body;
    uint8_t public_key[SR_SIGNING_BYTES];
    uint8_t sha256[SR_MANIFEST_HASH_BYTES]; /* of the file */
};

/* Check and unpack @file. Release the result with sr_manifest_free. SR_CORRUPT (truncated, edited
 * or impossible), SR_REJECTED (foreign, swapped or stale), SR_FORMAT (a newer version made it),
 * SR_CRYPTO. */
int sr_manifest_open(struct sr_bytes file, const struct sr_manifest_expect *expect,
                     struct sr_manifest **ret, struct sr_err *err);
void sr_manifest_free(struct sr_manifest *manifest); /* NULL is fine */

/* Check that an archive is the one that @manifest describes: its header (from
 * sr_archive_reader_header or sr_archive_peek), its totals, and the digest of its bytes.
 * SR_REJECTED: swapped. SR_CORRUPT: truncated or edited. */
int sr_manifest_check_header(const struct sr_manifest *manifest,
                             const struct sr_archive_header *header, struct sr_err *err);
int sr_manifest_check_info(const struct sr_manifest *manifest, const struct sr_archive_info *info,
                           struct sr_err *err);
int sr_manifest_check_object(const struct sr_manifest *manifest, uint64_t size,
                             const uint8_t sha256[SR_MANIFEST_HASH_BYTES], struct sr_err *err);

/* ---- The chain ---- */

struct sr_manifest_chain {
    size_t count;              /* that belong to it */
    size_t missing;            /* named by the newest one, but not there: pruned or removed */
    uint64_t missing_sequence; /* the newest of these; 0: none */
};
/* Check the @count manifests of one target and one kind, in any order. The chain of the newest one
 * moves to the front of @list, sorted by sequence. The others follow. They come from claims that
 * another member took over: they are valid, but not on the chain.
 *
 *   incremental  each is chained to the one before and begins where that ended. None may be
 *                missing in between, only before the first
 *   full         the newest one, and those that it names
 *
 * The caller judges who signed them.
 * SR_CORRUPT: truncated, reordered. SR_REJECTED: foreign (two clusters, targets or kinds), swapped
 * (two of one sequence). SR_NOT_FOUND: @count is 0. */
int sr_manifest_chain_check(struct sr_manifest **list, size_t count, struct sr_manifest_chain *ret,
                            struct sr_err *err);

/* ---- Proofs ---- */

int sr_test_result_sign(const Strongroom__RestoreTestResult *result,
                        const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *ret_file,
                        struct sr_err *err);
/* Check and unpack @file. Free the result with strongroom__restore_test_result__free_unpacked(*ret,
 * NULL). The proof must belong to @cluster_id (0: any). One of the @key_count keys must have signed
 * it: the cluster's, or one of its recovery keys. SR_CORRUPT, SR_REJECTED, SR_FORMAT, SR_CRYPTO. */
int sr_test_result_open(struct sr_bytes file, uint64_t cluster_id,
                        const uint8_t (*keys)[SR_SIGNING_BYTES], size_t key_count,
                        Strongroom__RestoreTestResult **ret, struct sr_err *err);

#endif
