/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the versions of a subject's records, and the data of their blobs, to a page of its export.
 *
 * The rules for what history is visible are those of History.List, so this gets the versions from
 * there, but without their values. It reads each value itself, because one that cannot be decoded
 * must not withhold the others from the person, and because a page is limited in bytes.
 */
#include <inttypes.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/rfc3339.h"
#include "proto/access_change.h"
#include "proto/message.h"
#include "proto/origin_json.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/blob/read.h"
#include "storage/state/history/subject_export_parts.h"
#include "storage/state/history/versions.h"

/* Each version becomes a JSON object, which takes several times as long as a record of a range. */
#define PAGE_VERSIONS (SR_READ_BATCH_KEYS / 4)

/* Returns a new line for the version of last_key at @revision. */
static json_t *line_of(const struct sr_subject_export *export, const char *type, int64_t revision)
{
    struct sr_bytes key = sr_buf_bytes(&export->last_key);
    if (export->page->on_record != NULL) {
        export->page->on_record(export->page->arg, key);
    }
    json_t *line = sr_json_set_bytes(json_pack("{ss}", "type", type), "key", key);
    sr_json_set_integer(line, "mod_revision", revision);
    return line;
}

/* Turns the @status of reading one version into a line, if it concerns only that version. */
static int skip_unreadable(struct sr_subject_export *export, int64_t revision, int status,
                           struct sr_err *err)
{
    if (status == SR_NOT_FOUND) { /* the subject key was destroyed after this view was opened */
        return sr_reject(err, SR_API_READ_ERASED);
    }
    /* A blob is rejected if it was purged or compacted between two of its pages. */
    if (status != SR_KEY && status != SR_COMMAND_REJECTED) {
        return status;
    }
    json_t *line = line_of(export, "unreadable", revision);
    sr_json_set_text(line, "error",
                     status == SR_KEY ? err->text : "the blob was removed during the export");
    sr_subject_export_add(export, line);
    export->unreadable++;
    return SR_OK;
}

/* ---- Blobs ---- */

static int add_chunks(struct sr_subject_export *export, int64_t revision, struct sr_err *err)
{
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf data = {0};
    SR_TRY(sr_blob_find(export->view, sr_buf_bytes(&export->last_key), &revision, &blob, err));
    for (; export->blob_chunk < sr_blob_chunk_count(&blob); export->blob_chunk++) {
        if (sr_subject_export_is_full(export)) {
            return SR_AGAIN;
        }
        SR_TRY(sr_blob_read_chunk(export->view, &blob, revision, (uint32_t) export->blob_chunk,
                                  &data, err));
        json_t *line = line_of(export, "blob_data", revision);
        sr_json_set_number(line, "offset", export->blob_chunk * SR_BLOB_CHUNK_BYTES);
        sr_subject_export_add(export, sr_json_set_bytes(line, "data", sr_buf_bytes(&data)));
    }
    return SR_OK;
}

/* Continues the current blob, if there is one. It has data left afterward only if the page is full.
 */
static int continue_blob(struct sr_subject_export *export, struct sr_err *err)
{
    int64_t revision = (int64_t) export->blob_revision;
    int status = revision != 0 ? add_chunks(export, revision, err) : SR_OK;
    if (status == SR_AGAIN) {
        return SR_OK;
    }
    export->blob_revision = export->blob_chunk = 0;
    return skip_unreadable(export, revision, status, err);
}

/* ---- Versions ---- */

static void set_unless_empty(json_t *line, const char *name, const char *text)
{
    if (text[0] != 0) {
        sr_json_set_bytes(line, name, sr_bytes_of(text));
    }
}

static void set_metadata(json_t *line, const Strongroom__V1__Version *version)
{
    char time[SR_RFC3339_CHARS];
    sr_json_set_integer(line, "create_revision", version->kv->create_revision);
    sr_json_set_integer(line, "version", version->kv->version);
    if (version->kv->lease != 0) {
        json_object_set_new(line, "lease", json_sprintf("%" PRIx64, (uint64_t)version->kv->lease));
    }
    sr_json_set_text(line, "time", sr_rfc3339_text(version->time_ms, time));
    sr_json_set_bool(line, "deleted", version->deleted);
    sr_json_set_number(line, "size", version->size);
    set_unless_empty(line, "author", version->author);
    set_unless_empty(line, "on_behalf_of", version->on_behalf_of);
    if (version->on_behalf_of[0] != 0) {
        sr_json_set_bool(line, "end_user_verified", version->end_user_verified);
    }
    set_unless_empty(line, "purpose", version->purpose);
    sr_json_set_origin(line, version->origin);
}

/* Adds the value at @revision to @line, or describes its blob and makes that the current one. */
static int set_content(struct sr_subject_export *export, int64_t revision, json_t *line,
                       struct sr_err *err)
{
    struct sr_bytes key = sr_buf_bytes(&export->last_key);
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    struct sr_version stored = {0};
    SR_TRY(sr_view_get_any(export->view, key, revision, &stored, err));
    int status = sr_blob_of_version(export->view, key, &stored, &blob, err);
    if (status == SR_INVALID) {
        SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
        SR_TRY(sr_view_plain_value(export->view, key, &stored, &value, err));
        sr_json_set_bytes(line, "value", sr_buf_bytes(&value));
        return SR_OK;
    }
    SR_TRY(status);
    char digest[2 * sizeof(blob.digest) + 1];
    sr_json_set_text(line, "type", "blob");
    sr_json_set_number(line, "size", blob.size);
    sr_json_set_text(line, "digest", sr_hex(blob.digest, sizeof(blob.digest), digest));
    set_unless_empty(line, "media_type", blob.media_type);
    export->blob_revision = (uint64_t)revision;
    return SR_OK;
}

static int add_version(struct sr_subject_export *export, const Strongroom__V1__Version *version,
                       struct sr_err *err)
{
    struct sr_bytes key = sr_bytes_from(version->kv->key);
    int64_t revision = version->kv->mod_revision;
    /* The versions of each key come newest first. */
    bool is_newest = !sr_bytes_equal(key, sr_buf_bytes(&export->last_key));
    sr_buf_clear(&export->last_key);
    sr_buf_append(&export->last_key, key.data, key.size);
    json_auto_t *line = line_of(export, "record", revision);
    set_metadata(line, version);
    sr_json_set_bool(line, "current", is_newest && !version->deleted);
    int status = version->deleted ? SR_OK : set_content(export, revision, line, err);
    if (status != SR_OK) {
        return skip_unreadable(export, revision, status, err);
    }
    /* A misfiled version is usually about another person, and must not be handed over unnoticed.
     * It is not omitted, because the purge can still be canceled (decision 0312). */
    if (version->purge_pending) {
        sr_json_set_bool(line, "purge_pending", true);
        export->purge_pending++;
    }
    sr_subject_export_add(export, json_incref(line));
    export->versions++;
    return continue_blob(export, err);
}

/* Lists up to @limit versions from list_token on. The caller frees *@ret. */
static int list_versions(const struct sr_subject_export *export, size_t limit,
                         Strongroom__V1__HistoryResponse **ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf body = {0};
    sr_append_prefix_end(export->subject, &end);
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    request.key = sr_binary_from(export->subject);
    request.range_end = sr_binary_from(sr_buf_bytes(&end));
    request.limit = (int64_t)limit;
    request.with_previous = true; /* for purge_pending; without min_revision, it adds no version */
    request.page_token = sr_binary_from(sr_buf_bytes(&export->list_token));
    SR_TRY(sr_versions_list(&request, export->view, &body, err));
    *ret = strongroom__v1__history_response__unpack(NULL, body.size, body.data);
    sr_check(*ret != NULL);
    return SR_OK;
}

/* A large value starts a page, so that only its own size can make that too large for a client. */
static bool has_space_for(const struct sr_subject_export *export,
                          const Strongroom__V1__Version *version)
{
    size_t size = export->page->lines.size;
    return size == 0 || size + version->size < SR_PAGE_BYTES;
}

/* Returns the revision up to which the subject's history is compacted, or 0. A retention or a hold
 * makes it earlier than @store_revision, which would make a complete export look incomplete. */
static uint64_t compact_revision_of(const struct sr_subject_export *export, int64_t store_revision)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(export->view);
    int64_t retained_from = sr_retained_from(retention, export->subject);
    int64_t revision = retained_from < store_revision ? retained_from : store_revision;
    return revision > 0 ? (uint64_t)revision : 0;
}

static int add_versions(struct sr_subject_export *export, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__HistoryResponse *list = NULL;
    SR_TRY(list_versions(export, PAGE_VERSIONS, &list, err));
    size_t count = 0;
    for (; count < list->n_versions && has_space_for(export, list->versions[count]); count++) {
        SR_TRY(add_version(export, list->versions[count], err));
    }
    if (count < list->n_versions) {
        if (count == 0) { /* the position has not changed */
            return SR_OK;
        }
        /* The token is beyond the versions that did not fit. The same view gives the same list, so
         * a shorter one ends at the right position. */
        sr_message_free(SR_TAKE(list));
        SR_TRY(list_versions(export, count, &list, err));
    }
    sr_buf_clear(&export->list_token);
    sr_buf_append(&export->list_token, list->next_page_token.data, list->next_page_token.len);
    export->has_all_versions = list->next_page_token.len == 0;
    export->compact_revision = compact_revision_of(export, list->compact_revision);
    return SR_OK;
}

int sr_subject_export_versions(struct sr_subject_export *export, struct sr_err *err)
{
    SR_TRY(continue_blob(export, err));
    if (!export->has_all_versions && !sr_subject_export_is_full(export)) {
        SR_TRY(add_versions(export, err));
    }
    return export->has_all_versions && !sr_subject_export_is_full(export) ? SR_OK : SR_AGAIN;
}
