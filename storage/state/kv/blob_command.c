/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that upload blobs and delete their garbage. A blob is a value that is too
 * large for one command. A client creates an upload, writes its chunks, and publishes it with a put
 * (blob/source.h). All parts are stored under internal keys, which clients cannot read
 * (blob/format.h).
 *
 * A chunk is written once, and only while its upload is open, so a published blob never changes.
 * Chunks arrive encrypted, and apply lacks their key. Each comes with a summary, its encrypted hash
 * and size, which is equal for equal data.
 */
#include "storage/state/kv/blob_command.h"

#include "proto/command.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/upload.h"
#include "storage/state/kv/revision.h"
#include "storage/state/subject/subject_command.h"

#define UPLOAD_COST 9 /* three keys are read and written */

/* An empty @value deletes the part. */
static int set_part(struct sr_change *change, struct sr_blob_name name, struct sr_bytes value,
                    struct sr_err *err)
{
    return sr_change_set_internal(change, sr_bytes_of(name.text), value, err);
}

static int64_t space_of(struct sr_blob_name name, const struct sr_version *version)
{
    return version->mod_revision == 0
               ? 0
               : (int64_t)sr_share_version_bytes(strlen(name.text), version->value_size);
}

static int store_upload(struct sr_change *change, const uint8_t *id, const struct sr_upload *upload,
                        struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    struct sr_blob_name name = sr_blob_name(id, SR_BLOB_UPLOAD, 0, 0);
    sr_upload_pack(upload, &value);
    change->cost->obsolete_bytes += (size_t)space_of(name, &upload->version);
    return set_part(change, name, sr_buf_bytes(&value), err);
}

/* The receiving node derives the ID from a new random key for each such call, so this cannot reopen
 * an earlier upload, and needs no lookup. */
static int create_upload(struct sr_change *change, const Strongroom__BlobUpload *create,
                         struct sr_err *err)
{
    struct sr_bytes key = sr_bytes_from(create->key);
    if (create->secret.len < SR_UPLOAD_HALF_BYTES ||
        create->secret.len > SR_UPLOAD_SECRET_BYTES_MAX ||
        strlen(create->owner) > SR_ACTOR_BYTES_MAX) {
        return sr_reject(err, SR_API_BLOB_ARGUMENT);
    }
    SR_AUTO(sr_upload_wipe)
    struct sr_upload upload = {
        .ttl = create->ttl, .size = create->size, .secret_size = create->secret.len};
    memcpy(upload.secret, create->secret.data, create->secret.len);
    /* A new subject needs its row now. Its key is otherwise lost when another subject is erased. */
    upload.is_encrypted = sr_subject_register_put(change, key, sr_bytes_from(create->secret));
    upload.erased_epoch = sr_view_erased_epoch(change->view, key);
    SR_TRY(store_upload(change, create->id.data, &upload, err));
    return set_part(change, sr_blob_name(create->id.data, SR_BLOB_OWNER, 0, 0),
                    sr_bytes_of(create->owner), err);
}

/* A subject whose first record is still being uploaded has no version, so a sweep would remove its
 * key as unused (erasure/sweep.c). Each chunk therefore counts as a use. False: it is too late. */
static bool keep_subject(struct sr_change *change, struct sr_bytes key,
                         const struct sr_upload *upload)
{
    struct sr_bytes secret = {upload->secret, upload->secret_size};
    struct sr_subject subject = sr_subject_of(sr_view_cipher(change->view), key, secret);
    return subject.epoch != 0 &&
           sr_subjects_find(sr_store_subjects(change->store), &subject, NULL) == SR_SUBJECT_KNOWN &&
           sr_subject_register_put(change, key, secret);
}

static int write_chunk(struct sr_change *change, const Strongroom__BlobUpload *write,
                       const struct sr_upload *upload, struct sr_err *err)
{
    static const uint8_t missing[SR_BLOB_SUMMARY_BYTES];
    /* The summary is copied below with a fixed size, so a shorter one would be read beyond its end.
     * A blob with more chunks than the maximum could never be published. */
    if (write->number >= SR_BLOB_CHUNKS_MAX || write->summary.len != sizeof(missing)) {
        return sr_reject(err, SR_API_BLOB_ARGUMENT);
    }
    /* Only the receiving node knows the size of the data, and has checked that too. */
    if (upload->size != 0 && (uint64_t)write->number * SR_BLOB_CHUNK_BYTES >= upload->size) {
        return sr_reject(err, SR_API_UPLOAD_SIZE);
    }
    const uint8_t *id = write->id.data;
    /* One key holds the summaries of a group of chunks, so that publishing reads few keys. */
    struct sr_blob_name group =
        sr_blob_name(id, SR_BLOB_SUMMARIES, write->number / SR_BLOB_GROUP_CHUNKS, 0);
    size_t at = write->number % SR_BLOB_GROUP_CHUNKS * sizeof(missing);
    SR_AUTO(sr_buf_close) struct sr_buf summaries = {0};
    struct sr_version version;
    SR_TRY(sr_blob_get_part(change->view, group, INT64_MAX, &version, &summaries, err));
    /* Chunks may arrive in any order, so zeros stand for those that are still missing. */
    while (summaries.size < at + sizeof(missing)) {
        sr_buf_append(&summaries, missing, sizeof(missing));
    }
    /* A retry succeeds, but must write nothing, or the upload would count the chunk twice. */
    if (memcmp(summaries.data + at, missing, sizeof(missing)) != 0) {
        bool is_repeated = memcmp(summaries.data + at, write->summary.data, sizeof(missing)) == 0;
        return is_repeated ? SR_OK : sr_reject(err, SR_API_UPLOAD_CONFLICT);
    }
    if (upload->is_encrypted && !keep_subject(change, sr_bytes_from(write->key), upload)) {
        return sr_reject(err, SR_API_UPLOAD_NOT_FOUND);
    }
    change->cost->obsolete_bytes += (size_t)space_of(group, &version);
    memcpy(summaries.data + at, write->summary.data, sizeof(missing));
    SR_TRY(set_part(change, group, sr_buf_bytes(&summaries), err));
    /* Rewriting the upload restarts its TTL, and makes its version count the chunks. Publishing
     * relies on that count. */
    SR_TRY(store_upload(change, id, upload, err));
    return set_part(change, sr_blob_name(id, SR_BLOB_CHUNK, write->number, 0),
                    sr_bytes_from(write->chunk), err);
}

static int change_upload(struct sr_change *change, const Strongroom__BlobChange *command,
                         struct sr_err *err)
{
    const Strongroom__BlobUpload *upload = sr_blob_change_upload(command);
    bool aborts = command->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_ABORT;
    /* The names of the parts are built from exactly this many bytes, so no upload can have another
     * ID. */
    if (upload->id.len != SR_BLOB_ID_BYTES) {
        return sr_reject(err, SR_API_UPLOAD_NOT_FOUND);
    }
    /* A subject that waits for its erasure is hidden, and accepts no new data. An abort adds
     * none. */
    if (!aborts && sr_view_hides(change->view, sr_bytes_from(upload->key)) != NULL) {
        return sr_reject(err, SR_API_SUBJECT_HIDDEN);
    }
    if (command->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_CREATE) {
        return create_upload(change, upload, err);
    }
    SR_AUTO(sr_upload_wipe) struct sr_upload stored = {0};
    SR_TRY(sr_upload_get(change->view, upload->id.data, sr_bytes_from(upload->key), &stored, err));
    /* The upload is missing, or an abort or an erasure has closed it. An abort has then reached its
     * goal, and can be repeated. Expiry is not checked here: it takes effect when the leader
     * collects the upload's key. */
    if (stored.ttl == 0) {
        return aborts ? SR_OK : sr_reject(err, SR_API_UPLOAD_NOT_FOUND);
    }
    if (!aborts) {
        return write_chunk(change, upload, &stored, err);
    }
    /* An abort only marks the upload as ended. Its chunks can be too many for one command, so the
     * leader deletes them later as garbage. */
    stored.ttl = 0;
    return store_upload(change, upload->id.data, &stored, err);
}

/* ---- Garbage ---- */

/* SR_OK if the blob @id has an upload or a reference, and otherwise SR_NOT_FOUND. Each put of a
 * record with this blob has written a reference. */
static int find_use(struct sr_view *view, const uint8_t *id, struct sr_err *err)
{
    struct sr_version version;
    SR_TRY(sr_blob_get_part(view, sr_blob_name(id, SR_BLOB_UPLOAD, 0, 0), INT64_MAX, &version, NULL,
                            err));
    /* Even an upload that has expired counts until its key is deleted, so no upload that can still
     * be published loses a chunk. */
    if (version.mod_revision != 0) {
        return SR_OK;
    }
    struct sr_blob_name first = sr_blob_name(id, SR_BLOB_REFERENCE, 0, 0);
    struct sr_blob_name last = sr_blob_name(id, SR_BLOB_REFERENCE, UINT64_MAX, 0);
    const struct sr_interval references = {sr_bytes_of(first.text), sr_bytes_of(last.text)};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &references, INT64_MAX, NULL, &scan, err));
    sr_scan_include_internal(scan);
    return sr_scan_next(scan, &(struct sr_bytes){0}, &version, err);
}

/* Deletes the part @name of an unused blob. The leader proposes that, so the space would return to
 * no identity. It is noted for the blob's owner instead, who gets it back after a compaction. */
static int delete_data(struct sr_change *change, struct sr_blob_name name, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf owner = {0};
    struct sr_version version;
    SR_TRY(sr_blob_get_part(change->view, sr_blob_name(name.id, SR_BLOB_OWNER, 0, 0), INT64_MAX,
                            &version, &owner, err));
    sr_buf_append_u8(&owner, 0);
    SR_TRY(sr_blob_get_part(change->view, name, INT64_MAX, &version, NULL, err));
    struct sr_share *share =
        sr_shares_get(sr_store_shares(change->store), (const char *)owner.data);
    share->obsolete_bytes += space_of(name, &version);
    return set_part(change, name, (struct sr_bytes){0}, err);
}

/* Deletes the keys that the leader has found to be garbage. Its scan spans several views, so it may
 * have missed a new reference. Data is therefore deleted only if its blob is still unused. */
static int collect(struct sr_change *change, const Strongroom__BlobGarbage *garbage,
                   struct sr_err *err)
{
    for (size_t i = 0; i < garbage->n_keys; i++) {
        struct sr_blob_name name;
        /* This command must not be able to delete any key but a blob's. */
        if (!sr_blob_name_parse(sr_bytes_from(garbage->keys[i]), &name)) {
            continue;
        }
        /* References and uploads are what find_use looks for, so that check would keep them
         * forever. For those, the leader's decision is final. That is safe, because a version that
         * compaction or an erasure has removed never needs its reference again, and an upload that
         * is deleted just after a late chunk only fails. */
        if (name.part == SR_BLOB_REFERENCE || name.part == SR_BLOB_UPLOAD) {
            SR_TRY(set_part(change, name, (struct sr_bytes){0}, err));
            continue;
        }
        int status = find_use(change->view, name.id, err);
        SR_TRY(status == SR_NOT_FOUND ? delete_data(change, name, err) : status);
    }
    return SR_OK;
}

int sr_blob_apply(struct sr_change *change, const Strongroom__BlobChange *command,
                  struct sr_err *err)
{
    bool collects = command->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT;
    /* The budget is checked first, because a change cannot be undone. Each collected key may need a
     * scan for references. */
    sr_work_spend(&change->cost->work,
                  collects ? command->collect->n_keys * SR_SCAN_COST : UPLOAD_COST);
    SR_TRY(sr_reject(err, sr_cost_error(change->cost)));
    return collects ? collect(change, command->collect, err) : change_upload(change, command, err);
}
