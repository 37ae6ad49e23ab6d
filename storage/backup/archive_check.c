/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the chunks of an archive. The stream header must match the archive's, records must be
 * in order and within its bounds, and nothing may be missing at the end.
 */
#include "storage/backup/archive_check.h"

#include <string.h>

#include "base/alloc.h"
#include "storage/mvcc/control/rows.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/snapshot/leases.h"
#include "storage/state/system_records.h"

void sr_archive_check_begin(struct sr_archive_check *check, const struct sr_archive_header *header)
{
    *check = (struct sr_archive_check){.info = {.header = *header}};
    check->position.revision = header->since + 1;
}

/* ---- Headers ---- */

static int header_mismatch(struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "the stream header does not match the archive header");
}

static int check_full_header(struct sr_archive_check *check, struct sr_bytes data,
                             struct sr_err *err)
{
    const struct sr_archive_header *expected = &check->info.header;
    struct sr_snapshot_header header;
    const struct sr_state *state = &header.state;
    SR_TRY(sr_snapshot_header_unpack(data, &header, err));
    if (header.cluster_id != expected->cluster_id || state->applied_index != expected->index ||
        state->term != expected->term || state->revision != expected->revision) {
        return header_mismatch(err);
    }
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        if (sr_system_record_types[id].is_cluster_local &&
            header.system_records[id].packed.size > 0) {
            return sr_err_set(err, SR_CORRUPT,
                              "it contains system records that must not leave the cluster");
        }
    }
    check->request_count = header.request_count;
    check->lease_count = header.lease_count;
    check->info.newest_time_ms = state->timeline.commit_ms;
    check->info.audit = state->audit;
    check->audit = state->audit.base;
    check->position.request = header.request_first;
    check->info.compact_revision = state->compact_revision;
    memcpy(check->info.state_hash, state->hash, sizeof(check->info.state_hash));
    return SR_OK;
}

static int check_incremental_header(struct sr_archive_check *check, struct sr_bytes data,
                                    struct sr_err *err)
{
    const struct sr_archive_header *expected = &check->info.header;
    struct sr_incremental_header header;
    const struct sr_incremental_info *info = &header.info;
    SR_TRY(sr_incremental_header_unpack(data, &header, err));
    if (header.cluster_id != expected->cluster_id || info->index != expected->index ||
        info->term != expected->term || info->since != expected->since ||
        info->until != expected->revision) {
        return header_mismatch(err);
    }
    check->request_revision = info->since;
    check->timeline = info->timeline;
    check->position.revision = sr_timeline_pass_gaps(&info->timeline, info->since) + 1;
    check->has_leases = header.has_leases;
    check->info.audit = info->audit;
    check->audit = info->audit.base;
    check->info.compact_revision = info->compact_revision;
    memcpy(check->info.state_hash, info->state_hash, sizeof(check->info.state_hash));
    return SR_OK;
}

/* ---- Records ---- */

static int out_of_order(const char *what, int64_t revision, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "%s %lld is out of order", what, (long long)revision);
}

/* An incremental backup has every revision that no takeover has skipped. A full one omits those
 * that were compacted. */
static int check_version(struct sr_archive_check *check, const struct sr_version *version,
                         struct sr_err *err)
{
    struct sr_snapshot_position *position = &check->position;
    bool is_incremental = check->info.header.kind == SR_ARCHIVE_INCREMENTAL;
    int64_t revision = version->mod_revision;
    bool is_first = position->sub == 0;

    if (version->sub == UINT32_MAX || revision > check->info.header.revision) {
        return out_of_order("revision", revision, err);
    }
    if (is_incremental) {
        bool next = revision ==
                    (is_first ? position->revision
                              : sr_timeline_pass_gaps(&check->timeline, position->revision) + 1);
        bool same = !is_first && revision == position->revision;
        if ((!next && !same) || version->sub != (same ? position->sub : 0)) {
            return out_of_order("revision", revision, err);
        }
        check->info.newest_time_ms = version->time_ms;
    } else if (revision < position->revision ||
               (revision == position->revision && version->sub < position->sub)) {
        return out_of_order("revision", revision, err);
    }
    position->revision = revision;
    position->sub = version->sub + 1;
    position->versions++;
    return SR_OK;
}

static int check_versions(struct sr_archive_check *check, struct sr_reader *reader,
                          struct sr_err *err)
{
    struct sr_snapshot_version version = {0};
    bool full = check->info.header.kind == SR_ARCHIVE_FULL;

    if (sr_reader_left(reader) == 0 || (full && check->position.requests < check->request_count) ||
        (!full && check->position.requests > 0)) {
        return sr_err_set(err, SR_CORRUPT, "unexpected chunk of versions");
    }
    while (sr_reader_left(reader) > 0) {
        SR_TRY(sr_snapshot_version_read(reader, &version, err));
        SR_TRY(check_version(check, &version.version, err));
    }
    return SR_OK;
}

static int check_request(struct sr_archive_check *check, const struct sr_dedup_entry *item,
                         struct sr_err *err)
{
    struct sr_snapshot_position *position = &check->position;
    bool full = check->info.header.kind == SR_ARCHIVE_FULL;
    /* A larger number would overflow for the requests that follow. */
    bool is_valid = item->revision <= check->info.header.revision && item->number < INT64_MAX;

    if (full) {
        is_valid = is_valid && item->number == position->request &&
                   position->requests < check->request_count && position->versions == 0;
    } else {
        is_valid = is_valid && (position->requests == 0 || item->number == position->request) &&
                   item->revision >= check->request_revision;
    }
    if (!is_valid) {
        return out_of_order("deduplication entry", (int64_t)item->number, err);
    }
    check->request_revision = item->revision;
    position->request = item->number + 1;
    position->requests++;
    return SR_OK;
}

static int check_requests(struct sr_archive_check *check, struct sr_reader *reader,
                          struct sr_err *err)
{
    if (sr_reader_left(reader) == 0) {
        return sr_err_set(err, SR_CORRUPT, "empty chunk of deduplication entries");
    }
    while (sr_reader_left(reader) > 0) {
        SR_AUTO_PTR(sr_free) struct sr_dedup_entry *item = NULL;
        SR_TRY(sr_snapshot_request_read(reader, &item, err));
        SR_TRY(check_request(check, item, err));
    }
    return SR_OK;
}

/* Leases come before all other records. */
static int check_leases(struct sr_archive_check *check, struct sr_reader *reader,
                        struct sr_err *err)
{
    bool full = check->info.header.kind == SR_ARCHIVE_FULL;

    if (sr_reader_left(reader) == 0 || (!full && !check->has_leases) ||
        (full && check->info.chunks > sr_snapshot_lease_chunks(check->lease_count)) ||
        check->position.versions + check->position.requests > 0) {
        return sr_err_set(err, SR_CORRUPT, "unexpected chunk of leases");
    }
    for (; sr_reader_left(reader) > 0; check->leases++) {
        struct sr_lease lease;
        SR_TRY(sr_snapshot_lease_read(reader, &lease, err));
    }
    return SR_OK;
}

/* They precede the records, so that a takeover can read them without the rest of the archive. */
static int check_control_rows(struct sr_archive_check *check, struct sr_reader *reader,
                              struct sr_err *err)
{
    struct sr_control_row row;
    if (sr_reader_left(reader) == 0 || check->position.versions + check->position.requests > 0) {
        return sr_err_set(err, SR_CORRUPT, "unexpected chunk of control rows");
    }
    while (sr_control_row_read(reader, &row)) {
        check->info.control_rows++;
    }
    return reader->failed ? sr_err_set(err, SR_CORRUPT, "truncated control row") : SR_OK;
}

static int check_audit(struct sr_archive_check *check, struct sr_reader *reader, struct sr_err *err)
{
    struct sr_audit_block block;

    do {
        SR_TRY_PREFIX(check->position.versions == 0 && sr_audit_block_read(reader, &block)
                          ? sr_audit_link_advance(&check->audit, &block, err)
                          : sr_audit_corrupt(err, check->audit.number + 1,
                                             "a block is truncated or out of order"),
                      err, "audit log");
    } while (sr_reader_left(reader) > 0);
    return SR_OK;
}

static int check_trailer(struct sr_archive_check *check, struct sr_bytes data, struct sr_err *err)
{
    const struct sr_snapshot_position *position = &check->position;
    bool full = check->info.header.kind == SR_ARCHIVE_FULL;
    SR_TRY(sr_snapshot_trailer_check(data, position, err));
    if (full && position->requests != check->request_count) {
        return sr_err_set(err, SR_CORRUPT, "deduplication entries are missing");
    }
    if (full && check->leases != check->lease_count) {
        return sr_err_set(err, SR_CORRUPT, "leases are missing");
    }
    if (!sr_audit_link_equal(&check->audit, &check->info.audit.head)) {
        return sr_err_set(err, SR_CORRUPT, "the audit log does not end at its head");
    }
    int64_t last = position->versions > 0 ? position->revision : check->info.header.since;
    if (!full && sr_timeline_pass_gaps(&check->timeline, last) != check->info.header.revision) {
        return sr_err_set(err, SR_CORRUPT, "the last revisions are missing");
    }
    check->ended = true;
    return SR_OK;
}

/* ---- Chunks ---- */

static int check_content(struct sr_archive_check *check, struct sr_bytes data, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    bool full = check->info.header.kind == SR_ARCHIVE_FULL;
    int kind = sr_read_u8(&reader);

    if (check->ended) {
        return sr_err_set(err, SR_CORRUPT, "unexpected chunk after the trailer");
    }
    if ((kind == (full ? (int)SR_SNAPSHOT_HEADER : (int)SR_INCREMENTAL_HEADER)) !=
        (check->info.chunks == 0)) {
        return sr_err_set(err, SR_CORRUPT, "unexpected or missing header");
    }
    if (kind == SR_SNAPSHOT_HEADER) {
        return check_full_header(check, data, err);
    }
    if (kind == SR_INCREMENTAL_HEADER) {
        return check_incremental_header(check, data, err);
    }
    if (kind == SR_SNAPSHOT_VERSIONS) {
        return check_versions(check, &reader, err);
    }
    if (kind == SR_SNAPSHOT_AUDIT) {
        return check_audit(check, &reader, err);
    }
    if (kind == SR_SNAPSHOT_LEASES) {
        return check_leases(check, &reader, err);
    }
    if (kind == SR_SNAPSHOT_CONTROL) {
        return check_control_rows(check, &reader, err);
    }
    if (kind == SR_SNAPSHOT_REQUESTS) {
        return check_requests(check, &reader, err);
    }
    if (kind == SR_SNAPSHOT_TRAILER) {
        return check_trailer(check, data, err);
    }
    return sr_err_set(err, SR_FORMAT, "unknown chunk kind %d", kind);
}

static int check_chunk(struct sr_archive_check *check, struct sr_bytes data, struct sr_err *err)
{
    struct sr_archive_info *info = &check->info;
    uint64_t number = info->chunks;

    if (data.size == 0 || data.size > SR_SNAPSHOT_CHUNK_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "chunk %llu: it has %zu bytes",
                          (unsigned long long)number, data.size);
    }
    SR_TRY_PREFIX(check_content(check, data, err), err, "chunk %llu", (unsigned long long)number);
    info->chunks++;
    info->plain_bytes += data.size;
    info->versions = check->position.versions;
    info->requests = check->position.requests;
    check->position.bytes = info->plain_bytes;
    return SR_OK;
}

int sr_archive_check_chunk(struct sr_archive_check *check, struct sr_bytes data, struct sr_err *err)
{
    uint64_t number = check->info.chunks;
    SR_TRY(check_chunk(check, data, err));
    return sr_snapshot_content_add(check->info.content, number, data, err);
}

int sr_archive_check_hashed(struct sr_archive_check *check, const struct sr_snapshot_chunk *chunk,
                            struct sr_err *err)
{
    memcpy(check->info.content, chunk->content, sizeof(check->info.content));
    return check_chunk(check, chunk->data, err);
}
