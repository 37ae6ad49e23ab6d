/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an etcd database and stages it in snapshot format, like a full backup
 * (storage/backup/restore/staging.h). Staging validates it again and finally reads it back from
 * disk.
 *
 * etcd may have been in the middle of a compaction, so the versions are staged as uncompacted, and
 * the new node compacts them at startup.
 */
#include "storage/etcd/import.h"
#include "storage/erasure/subject_pages.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "proto/kv.pb-c.h"
#include "proto/leasepb.pb-c.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "proto/subjects.pb-c.h"
#include "storage/encryption/aead.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/etcd/bolt_reader.h"
#include "storage/etcd/layout.h"
#include "storage/etcd/users.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/leases.h"
#include "storage/state/blob/format.h"

/* ---- Subjects ----
 *
 * Imported values are encrypted with their subjects' keys, so that an erasure also covers the
 * imported history (decision 0062). This produces what a restore reads from a target: the erasure
 * state and an epoch key. Staging then decrypts each value once, and stores each subject's key
 * (storage/backup/restore/staging_subjects.c). */

/* All zeros at first. */
struct etcd_subjects {
    const struct sr_import *import;
    struct sr_subjects *table;
    struct sr_subject_cipher *cipher;
    struct sr_buf keys;  /* for sr_staged_options.subject_keys; empty without patterns */
    struct sr_buf value; /* the last one that was encrypted */
};

static void pack_erasure_state(const struct sr_import *import, struct sr_buf *out)
{
    Strongroom__ErasureState state = STRONGROOM__ERASURE_STATE__INIT;
    Strongroom__SubjectPattern patterns[SR_SUBJECT_PATTERNS_MAX];
    Strongroom__SubjectPattern *list[SR_SUBJECT_PATTERNS_MAX];
    sr_check(import->pattern_count <= SR_SUBJECT_PATTERNS_MAX);
    state.epoch = 1;
    state.key_epoch = 1;
    state.clock_id = 1;
    state.cluster_id = import->staged.writer.cluster_id;
    sr_random_bytes(&state.lineage, sizeof(state.lineage));
    for (size_t i = 0; i < import->pattern_count; i++) {
        strongroom__subject_pattern__init(&patterns[i]);
        patterns[i].text = import->patterns[i];
        patterns[i].key_epoch = state.key_epoch;
        list[i] = &patterns[i];
    }
    state.patterns = list;
    state.n_patterns = import->pattern_count;
    size_t size = strongroom__erasure_state__get_packed_size(&state);
    sr_buf_append_u32(out, (uint32_t)size);
    sr_message_append(out, &state.base);
}

/* Generate the first epoch key for the patterns of @import, which must outlive @subjects. Close
 * @subjects after an error, too. */
static int subjects_open(struct etcd_subjects *subjects, const struct sr_import *import,
                         struct sr_err *err)
{
    uint8_t random[SR_KEY_BYTES];
    subjects->import = import;
    if (import->pattern_count == 0) {
        return SR_OK;
    }
    subjects->table = sr_subjects_new();
    sr_random_bytes(random, sizeof(random));
    sr_subjects_advance(subjects->table, random);
    sr_secret_wipe(random, sizeof(random));
    subjects->cipher = sr_subject_cipher_new(subjects->table);
    pack_erasure_state(import, &subjects->keys);
    return sr_subjects_pack(subjects->table, sr_subjects_point(subjects->table), SR_SUBJECT_HEAD,
                            &subjects->keys, err);
}

/* Encrypt the value of @version if its key has a subject. It is valid until the next call. */
static void subjects_encrypt(struct etcd_subjects *subjects, struct sr_snapshot_version *version)
{
    size_t subject_size = 0;
    for (size_t i = 0; subject_size == 0 && i < subjects->import->pattern_count; i++) {
        subject_size = sr_subject_size(subjects->import->patterns[i], version->key);
    }
    if (subject_size == 0) {
        return;
    }
    size_t size = version->value.size + SR_SUBJECT_OVERHEAD_BYTES;
    sr_buf_clear(&subjects->value);
    (void)sr_subject_encrypt(subjects->cipher, version->key, subject_size, version->value,
                             sr_buf_extend(&subjects->value, size));
    version->value = (struct sr_bytes){subjects->value.data, size};
    version->version.value_size = (uint32_t)size;
    version->version.encrypted = true;
}

static void subjects_close(struct etcd_subjects *subjects)
{
    sr_subject_cipher_free(subjects->cipher);
    sr_subjects_free(subjects->table);
    sr_buf_wipe(&subjects->keys);
    sr_buf_close(&subjects->value);
}

/* ---- The importer ---- */

/* An etcd snapshot is a multiple of 512 bytes, plus its digest. */
#define SECTOR_BYTES 512
/* The staged archive has no cluster of its own; its log has this one entry. */
#define CLUSTER_ID 1
#define INDEX      1
#define TERM       1

struct importer {
    struct sr_import *import;
    struct sr_bolt_reader *reader;
    struct sr_staged *staged;
    int64_t revision; /* the last one */
    int64_t compact_revision;
    uint64_t time_ms;      /* of the import: etcd has no commit times */
    struct sr_buf leases;  /* struct sr_lease of each */
    struct sr_buf users;   /* the packed auth state; empty: there is none */
    struct sr_arena arena; /* one pair, unpacked */
    struct etcd_subjects subjects;
    struct sr_buf chunk;
    struct sr_snapshot_position position; /* after the staged data, with its counts */
};

/* ---- The file ---- */

static int check_digest(int fd, uint64_t size, EVP_MD_CTX *digest, struct sr_err *err)
{
    uint8_t buffer[64 * 1024];
    uint8_t expected[ETCD_DIGEST_BYTES];
    uint8_t found[EVP_MAX_MD_SIZE];
    bool ok = EVP_DigestInit_ex(digest, EVP_sha256(), NULL) == 1;
    for (uint64_t at = 0; ok && at < size;) {
        size_t length = size - at < sizeof(buffer) ? (size_t)(size - at) : sizeof(buffer);
        ssize_t got = pread(fd, buffer, length, (off_t)at);
        if (got <= 0) {
            return sr_err_errno(err, SR_IO, got < 0 ? errno : EIO, "read the file");
        }
        ok = EVP_DigestUpdate(digest, buffer, (size_t)got) == 1;
        at += (uint64_t)got;
    }
    if (!ok || EVP_DigestFinal_ex(digest, found, NULL) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    if (pread(fd, expected, sizeof(expected), (off_t)size) != sizeof(expected)) {
        return sr_err_errno(err, SR_IO, errno, "read the file");
    }
    return memcmp(expected, found, sizeof(expected)) == 0
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "SHA-256 mismatch: the file is corrupt");
}

static int open_file(struct importer *importer, struct sr_err *err)
{
    const struct sr_import *import = importer->import;
    struct stat stat;
    if (fstat(import->fd, &stat) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat the file");
    }
    uint64_t size = (uint64_t)stat.st_size;
    if (size % SECTOR_BYTES == ETCD_DIGEST_BYTES) {
        EVP_MD_CTX *digest = EVP_MD_CTX_new();
        sr_check(digest != NULL);
        size -= ETCD_DIGEST_BYTES;
        int status = check_digest(import->fd, size, digest, err);
        EVP_MD_CTX_free(digest);
        SR_TRY(status);
    } else if (!import->without_digest) {
        return sr_err_set(err, SR_REJECTED,
                          "it has no SHA-256 at its end, so corruption could go undetected");
    }
    return sr_bolt_reader_open(import->fd, size, &importer->reader, err);
}

/* ---- Contents ---- */

static int parse_revision(struct sr_bytes key, int64_t *ret_revision, uint32_t *ret_sub_revision,
                          bool *ret_tombstone, struct sr_err *err)
{
    *ret_tombstone =
        key.size == ETCD_TOMBSTONE_BYTES && key.data[ETCD_REVISION_BYTES] == ETCD_TOMBSTONE;
    if ((key.size != ETCD_REVISION_BYTES && !*ret_tombstone) || key.data[8] != '_') {
        return sr_err_set(err, SR_CORRUPT, "a key of %zu bytes is not a revision", key.size);
    }
    uint64_t revision = sr_get_u64(key.data);
    uint64_t sub_revision = sr_get_u64(key.data + 9);
    if (revision == 0 || revision >= SR_SNAPSHOT_END || sub_revision >= UINT32_MAX) {
        return sr_err_set(err, SR_CORRUPT, "revision %" PRIu64 ", sub-revision %" PRIu64, revision,
                          sub_revision);
    }
    *ret_revision = (int64_t)revision;
    *ret_sub_revision = (uint32_t)sub_revision;
    return SR_OK;
}

/* Keys ascend, so the last one stays. */
static int scan_revision(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct importer *importer = arg;
    uint32_t sub_revision = 0;
    bool tombstone = false;
    (void)value;
    return parse_revision(key, &importer->revision, &sub_revision, &tombstone, err);
}

/* A scheduled but unfinished compaction may already have removed some versions. */
static int scan_compaction(void *arg, struct sr_bytes key, struct sr_bytes value,
                           struct sr_err *err)
{
    struct importer *importer = arg;
    int64_t revision = 0;
    uint32_t sub_revision = 0;
    bool tombstone = false;
    if (!sr_bytes_equal(key, sr_bytes_of("scheduledCompactRev")) &&
        !sr_bytes_equal(key, sr_bytes_of("finishedCompactRev"))) {
        return SR_OK;
    }
    SR_TRY(parse_revision(value, &revision, &sub_revision, &tombstone, err));
    if (revision > importer->compact_revision) {
        importer->compact_revision = revision;
    }
    return SR_OK;
}

static int scan_lease(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct importer *importer = arg;
    (void)key;
    sr_arena_reset(&importer->arena);
    const Leasepb__Lease *lease = (const Leasepb__Lease *)sr_message_unpack(
        &leasepb__lease__descriptor, &importer->arena, value.data, value.size, err);
    if (lease == NULL) {
        return sr_err_prefix(err, "a lease");
    }
    struct sr_lease imported = {.id = lease->id,
                                .ttl = lease->ttl,
                                .number = importer->leases.size / sizeof(imported) + 1,
                                .revision = importer->revision};
    sr_buf_append(&importer->leases, &imported, sizeof(imported));
    return SR_OK;
}

static int scan_metadata(struct importer *importer, struct sr_err *err)
{
    importer->revision = 1; /* of an etcd without keys */
    importer->compact_revision = -1;
    SR_TRY(sr_bolt_reader_each(importer->reader, "key", scan_revision, importer, err));
    SR_TRY(sr_bolt_reader_each(importer->reader, "meta", scan_compaction, importer, err));
    /* The latest writes may all have been deleted and compacted. */
    if (importer->compact_revision > importer->revision) {
        importer->revision = importer->compact_revision;
    }
    SR_TRY(sr_bolt_reader_each(importer->reader, "lease", scan_lease, importer, err));
    return etcd_users_read(importer->reader, &importer->users, err);
}

/* ---- Chunks ---- */

static int stage_chunk(struct importer *importer, struct sr_err *err)
{
    struct sr_snapshot_position *position = &importer->position;
    struct sr_snapshot_chunk chunk = {.number = position->chunk,
                                      .data = {importer->chunk.data, importer->chunk.size},
                                      .last = importer->chunk.data[0] == SR_SNAPSHOT_TRAILER};
    SR_TRY(sr_snapshot_content_add(position->content, chunk.number, chunk.data, err));
    memcpy(chunk.content, position->content, sizeof(chunk.content));
    SR_TRY(sr_staged_put(importer->staged, &chunk, err));
    position->chunk++;
    position->bytes += chunk.data.size;
    sr_buf_clear(&importer->chunk);
    return SR_OK;
}

static int stage_leases(struct importer *importer, struct sr_err *err)
{
    size_t count = importer->leases.size / sizeof(struct sr_lease);
    for (size_t i = 0; i < count; i += SR_SNAPSHOT_LEASES_PER_CHUNK) {
        sr_buf_append_u8(&importer->chunk, SR_SNAPSHOT_LEASES);
        sr_snapshot_leases_pack(&importer->leases, i, &importer->chunk);
        SR_TRY(stage_chunk(importer, err));
    }
    return SR_OK;
}

static int stage_header(struct importer *importer, struct sr_err *err)
{
    uint64_t leases = importer->leases.size / sizeof(struct sr_lease);
    struct sr_snapshot_header header = {.cluster_id = CLUSTER_ID,
                                        .lease_count = leases,
                                        .state = {.applied_index = INDEX,
                                                  .term = TERM,
                                                  .revision = importer->revision,
                                                  .compact_revision = -1,
                                                  .timeline.commit_ms = importer->time_ms,
                                                  .leases_granted = leases}};
    header.system_records[SR_SYSTEM_USERS].packed = sr_buf_bytes(&importer->users);
    sr_snapshot_header_pack(&header, &importer->chunk);
    return stage_chunk(importer, err);
}

static int check_pair(const Mvccpb__KeyValue *pair, int64_t revision, struct sr_err *err)
{
    if (pair->key.len > SR_KEY_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT,
                          "revision %" PRId64 " has a key of %zu bytes; the limit is %d", revision,
                          pair->key.len, SR_KEY_BYTES_MAX);
    }
    if (pair->value.len > SR_REQUEST_BYTES_CEILING) {
        return sr_err_set(err, SR_LIMIT,
                          "revision %" PRId64 " has a value of %zu bytes; the limit is %d",
                          revision, pair->value.len, SR_REQUEST_BYTES_CEILING);
    }
    return SR_OK;
}

static int add_version(struct importer *importer, const struct sr_snapshot_version *version,
                       struct sr_err *err)
{
    struct sr_buf *chunk = &importer->chunk;
    int status = SR_OK;
    if (chunk->size > 1 &&
        chunk->size + sr_snapshot_version_bytes(version) > SR_SNAPSHOT_CHUNK_FILL) {
        status = stage_chunk(importer, err);
    }
    if (chunk->size == 0) {
        sr_buf_append_u8(chunk, SR_SNAPSHOT_VERSIONS);
    }
    sr_snapshot_version_pack(version, chunk);
    importer->position.versions++;
    return status;
}

/* A snapshot that Strongroom saved has its blobs as they are stored. */
static int mark_blob(struct sr_snapshot_version *item, struct sr_err *err)
{
    if (!sr_value_is_descriptor(item->value) || sr_key_is_internal(item->key)) {
        return SR_OK;
    }
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    if (!sr_blob_unpack(item->value, &blob)) {
        return sr_err_set(err, SR_INVALID, "revision %" PRId64 ": a descriptor without its blob",
                          item->version.mod_revision);
    }
    item->version.plain_size = item->version.value_size - SR_BLOB_TRAILER_BYTES;
    return SR_OK;
}

static int stage_pair(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct importer *importer = arg;
    struct sr_snapshot_version version = {.version.time_ms = importer->time_ms};
    struct sr_version *meta = &version.version;
    sr_arena_reset(&importer->arena);
    SR_TRY(parse_revision(key, &meta->mod_revision, &meta->sub, &meta->tombstone, err));
    const Mvccpb__KeyValue *pair = (const Mvccpb__KeyValue *)sr_message_unpack(
        &mvccpb__key_value__descriptor, &importer->arena, value.data, value.size, err);
    if (pair == NULL) {
        return sr_err_prefix(err, "revision %" PRId64, meta->mod_revision);
    }
    if (pair->key.len == 0) {
        return SR_OK; /* `etcdutl snapshot restore --bump-revision` marks a revision like that */
    }
    SR_TRY(check_pair(pair, meta->mod_revision, err));
    version.key = sr_bytes_from(pair->key);
    if (!meta->tombstone) {
        version.value = sr_bytes_from(pair->value);
        meta->create_revision = pair->create_revision;
        meta->version = pair->version;
        meta->lease = pair->lease;
        meta->value_size = (uint32_t)pair->value.len;
        SR_TRY(mark_blob(&version, err));
        subjects_encrypt(&importer->subjects, &version);
    }
    return add_version(importer, &version, err);
}

static int stage_trailer(struct importer *importer, struct sr_err *err)
{
    if (importer->chunk.size > 0) {
        SR_TRY(stage_chunk(importer, err));
    }
    sr_snapshot_trailer_pack(&importer->position, &importer->chunk);
    return stage_chunk(importer, err);
}

static int stage_all(struct importer *importer, struct sr_err *err)
{
    struct sr_archive_header header = {.kind = SR_ARCHIVE_FULL,
                                       .cluster_id = CLUSTER_ID,
                                       .revision = importer->revision,
                                       .index = INDEX,
                                       .term = TERM};
    SR_TRY(sr_staged_begin(importer->staged, &header, err));
    SR_TRY(stage_header(importer, err));
    SR_TRY(stage_leases(importer, err));
    SR_TRY(sr_bolt_reader_each(importer->reader, "key", stage_pair, importer, err));
    SR_TRY(stage_trailer(importer, err));
    return sr_staged_end(importer->staged, err);
}

static int import_file(struct importer *importer, struct sr_staged_result *ret, struct sr_err *err)
{
    struct sr_staged_options *options = &importer->import->staged;
    SR_TRY(open_file(importer, err));
    SR_TRY(scan_metadata(importer, err));
    SR_TRY(subjects_open(&importer->subjects, importer->import, err));
    options->subject_keys = sr_buf_bytes(&importer->subjects.keys);
    importer->time_ms = options->origin.time_ms;
    options->limits_leases = true;
    options->from_cluster_id = CLUSTER_ID;
    options->compact_revision = importer->compact_revision;
    SR_TRY(sr_staged_open(options, &importer->staged, err));
    SR_TRY(stage_all(importer, err));
    return sr_staged_finish(importer->staged, ret, err);
}

int sr_import_run(struct sr_import *import, struct sr_staged_result *ret, struct sr_err *err)
{
    struct importer importer = {.import = import};
    sr_arena_init(&importer.arena, SR_UNPACK_BYTES_MAX);
    int status = import_file(&importer, ret, err);
    sr_staged_close(importer.staged);
    subjects_close(&importer.subjects);
    sr_bolt_reader_close(importer.reader);
    sr_arena_close(&importer.arena);
    sr_buf_wipe(&importer.chunk);
    sr_buf_close(&importer.leases);
    sr_buf_wipe(&importer.users);
    return status;
}
