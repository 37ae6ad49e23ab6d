/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds incremental backups to the state that a restore is building. Such a backup is a stream of
 * chunks: a header with the system records at its end, and then the new leases, control rows, audit
 * entries, versions of records, and results of requests. A control row is a fact about access, such
 * as a user or a legal hold.
 *
 * The restore may stop within an archive, at a requested revision or time (the bound). That limits
 * the records and the results of requests. Audit entries and control rows are taken up to the
 * archive's end, because a restore must not hide an access, or bring back a deleted user.
 *
 * Archives can overlap, and a chunk is put again if the disk has filled up in its middle. So every
 * step can be repeated. Versions that are already staged are recognized by their revision and
 * position, and skipped. The calls of sr_snapshot_writer_flush bound the memtable, and flush only
 * if that is due. They must never be in the middle of a revision, because readers look for a
 * revision in one table, and the check for duplicates sees only the active memtable.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/restore/staging_impl.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/history/retention.h"
#include "storage/snapshot/leases.h"
#include "storage/state/blob/format.h"
#include "storage/state/values/dictionaries.h"

void sr_staged_set_hints(struct sr_staged *staged, struct sr_staged_hints hints)
{
    staged->hints = hints;
}

/* ---- Versions ---- */

/* The state hash is a chain with one link for each revision. A revision can span chunks, so its
 * link is completed only when something else follows. */
static int end_link(struct sr_staged *staged, struct sr_err *err)
{
    if (!staged->link_open) {
        return SR_OK;
    }
    staged->link_open = false;
    return sr_statehash_end(staged->hash, staged->state.hash, err);
}

/* Everything before @revision is complete, so it may be flushed. */
static int begin_revision(struct sr_staged *staged, int64_t revision, struct sr_err *err)
{
    sr_check(revision > staged->state.revision); /* is_staged has skipped the others */
    SR_TRY(end_link(staged, err));
    SR_TRY(sr_snapshot_writer_flush(staged->writer, false, err));
    sr_statehash_begin(staged->hash, staged->state.hash, revision);
    staged->link_open = true;
    staged->added = true;
    /* The old cluster's hash also covers operations that leave no version. So the hash that is
     * computed here is not known to be the same, until apply_end_state replaces it. */
    staged->original = false;
    staged->state.revision = revision;
    staged->next_sub = 0;
    staged->writer->store->apply.revision = revision;
    return SR_OK;
}

/* Repeats the jump of each takeover that directly follows the staged revision, which must be
 * complete. Reads at the revisions that it has skipped would otherwise succeed. */
static void pass_gaps(struct sr_staged *staged)
{
    struct sr_state *state = &staged->state;
    int64_t bound = staged->options.until_revision;
    for (size_t i = SR_GAPS_MAX; !staged->stopped && i-- > 0;) {
        struct sr_gap gap = staged->incremental.timeline.gaps[i];
        if (gap.after != state->revision) {
            continue;
        }
        staged->stopped = bound > 0 && gap.until > bound;
        if (!staged->stopped) {
            sr_timeline_add_gap(&state->timeline, gap, &state->compact_revision);
            state->revision = staged->writer->store->apply.revision = gap.until;
            staged->added = true;
            staged->original = false;
        }
    }
}

/* A lease may have been granted after one backup and expired before the next. If the restore stops
 * in between, its keys exist, but its TTL is unknown. It gets a short one, since it was
 * short-lived. Without any lease, those keys would never expire. */
static void ensure_lease(struct sr_staged *staged, const struct sr_version *version)
{
    struct sr_store *store = staged->writer->store;
    struct sr_lease lease = {
        .id = version->lease, .ttl = SR_LOST_LEASE_TTL, .revision = version->mod_revision};
    struct sr_lease other;
    if (lease.id != 0 && !sr_lease_find(store, lease.id, &other)) {
        sr_lease_add(store, &lease);
        /* Within the hours of a consolidated backup, it may also have been a long one that was
         * revoked. */
        staged->unknown_leases += staged->hints.is_consolidated;
    }
}

/* A restore that stops within an archive does not know when its compactions happened. But the
 * deletion of a blob's reference can follow one. Without it, blobs would return without their
 * chunks. */
static void infer_compaction(struct sr_staged *staged, struct sr_bytes key, int64_t revision)
{
    struct sr_blob_name name;
    if (!sr_blob_name_parse(key, &name) || name.part != SR_BLOB_REFERENCE) {
        return;
    }
    /* The exact revision is unknown, so the latest possible one is assumed. No compaction can be
     * later than the one at the archive's end, or at an earlier point that its manifest names. */
    int64_t last = revision <= staged->hints.revision ? staged->hints.compact_revision
                                                      : staged->incremental.compact_revision;
    int64_t inferred = last < revision ? last : revision;
    if (inferred > staged->state.compact_revision) {
        staged->state.compact_revision = inferred;
    }
}

/* Whether apply_end_state is certain to replace the state hash with the archive's own. Hashing the
 * versions would then be wasted. */
static bool ends_with_its_hash(const struct sr_staged *staged)
{
    return staged->incremental.at_point && staged->options.until_revision == 0 &&
           staged->options.until_ms == 0;
}

static int add_version(struct sr_staged *staged, const struct sr_snapshot_version *version,
                       struct sr_bytes packed, struct sr_err *err)
{
    const struct sr_version *header = &version->version;

    if (header->mod_revision != staged->state.revision) {
        SR_TRY(begin_revision(staged, header->mod_revision, err));
    }
    /* The store would treat this as a bug and abort, so corrupt input is rejected first. */
    if (sr_snapshot_writer_is_duplicate(staged->writer, version)) {
        return sr_err_set(err, SR_CORRUPT, "revision %lld changes a key twice",
                          (long long)header->mod_revision);
    }
    /* The finished state is read back from disk, and compared with this sum. */
    SR_TRY(sr_staged_sum(staged, packed.data, packed.size, err));
    ensure_lease(staged, header);
    if (header->tombstone && sr_key_is_internal(version->key)) {
        infer_compaction(staged, version->key, header->mod_revision);
    }
    sr_writer_add(staged->writer->store, version->key, version->value, version->author, header);
    if (!ends_with_its_hash(staged)) {
        sr_statehash_event(staged->hash, version->key, version->value, version->author, header);
    }
    /* The new cluster's commit times must not fall below the restored ones, because a time is
     * mapped to a revision by bisection. */
    (void)sr_timeline_commit(&staged->state.timeline, header->time_ms);
    staged->next_sub = header->sub + 1;
    staged->versions++;
    /* The full backup may predate all subjects, whose values have their own keys. This makes finish
     * check that those keys exist even then. */
    staged->has_encrypted |= header->encrypted;
    return SR_OK;
}

/* Whether the version is there already: from an overlapping archive, or from an earlier attempt at
 * this chunk. The test of base is needed because a full backup does not set next_sub. */
static bool is_staged(const struct sr_staged *staged, const struct sr_version *version)
{
    return version->mod_revision <= staged->base ||
           version->mod_revision < staged->state.revision ||
           (version->mod_revision == staged->state.revision && version->sub < staged->next_sub);
}

/* Commit times never decrease, and all versions of a revision have the same one. So only the first
 * version of a revision is compared, and a transaction is never split. */
static bool is_beyond_bound(const struct sr_staged_options *options,
                            const struct sr_version *version)
{
    return (options->until_revision > 0 && version->mod_revision > options->until_revision) ||
           (options->until_ms > 0 && version->sub == 0 && version->time_ms > options->until_ms);
}

static int put_versions(struct sr_staged *staged, struct sr_bytes data, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    struct sr_snapshot_version version = {0};

    (void)sr_read_u8(&reader); /* its kind */
    while (sr_reader_left(&reader) > 0) {
        size_t start = reader.offset;
        SR_TRY(sr_snapshot_version_read(&reader, &version, err));
        if (is_staged(staged, &version.version)) {
            continue;
        }
        if (version.version.sub == 0) {
            pass_gaps(staged);
        }
        if (is_beyond_bound(&staged->options, &version.version)) {
            staged->stopped = true;
        }
        if (staged->stopped) {
            return SR_OK;
        }
        SR_TRY(add_version(staged, &version,
                           (struct sr_bytes){data.data + start, reader.offset - start}, err));
    }
    return SR_OK;
}

/* ---- Leases ---- */

/* The number 0 makes the store assign its next lease number, as it does for the leases that
 * ensure_lease adds. A lease that exists already came with an earlier backup, or with an earlier
 * attempt at this chunk. Archives do not record revocations, so no lease is removed here. The
 * deletions of its keys arrive as versions, and the empty lease expires in the new cluster. */
static int put_leases(struct sr_staged *staged, struct sr_bytes data, struct sr_err *err)
{
    struct sr_store *store = staged->writer->store;
    struct sr_reader reader = sr_reader_of(data.data, data.size);

    (void)sr_read_u8(&reader); /* its kind */
    while (sr_reader_left(&reader) > 0) {
        struct sr_lease lease;
        struct sr_lease other;
        SR_TRY(sr_snapshot_lease_read(&reader, &lease, err));
        if (!sr_lease_find(store, lease.id, &other)) {
            lease.number = 0;
            sr_lease_add(store, &lease);
        }
    }
    return SR_OK;
}

/* ---- Requests ---- */

/* Restores the results of requests by their IDs, so that a client's retry is not executed twice. A
 * request beyond the bound is omitted, or its retry would report a write that is not restored. */
static int put_requests(struct sr_staged *staged, struct sr_bytes data, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    pass_gaps(staged);
    SR_TRY(end_link(staged, err));
    SR_TRY(sr_snapshot_writer_flush(staged->writer, false, err));
    (void)sr_read_u8(&reader); /* its kind */
    while (sr_reader_left(&reader) > 0) {
        SR_AUTO_PTR(sr_free) struct sr_dedup_entry *item = NULL;
        SR_TRY(sr_snapshot_request_read(&reader, &item, err));
        /* Requests that changed nothing may have completed at the last revision after the previous
         * backup. */
        if (item->revision >= staged->base && item->revision <= staged->state.revision) {
            SR_TRY(sr_requests_install(staged->writer->store, item, err));
        }
    }
    return SR_OK;
}

/* ---- The audit log ---- */

/* A restore that stops within an archive still imports all its audit entries, because those events
 * did happen. The log is a hash chain, so after a gap it imports none. It then continues with the
 * records, and the plan warns of that. */
static void begin_audit(struct sr_staged *staged, const struct sr_incremental_header *header)
{
    const struct sr_incremental_info *info = &header->info;
    uint64_t head = staged->state.audit.head.number;
    bool is_newer = info->audit.head.number > head;

    staged->imports_audit = is_newer && info->audit.base.number <= head;
    if (staged->imports_audit) {
        staged->state.audit = header->audit_log;
        sr_buf_clear(&staged->audit_state);
        sr_buf_append(&staged->audit_state, header->audit_record.data, header->audit_record.size);
        /* The restore's own audit entry states whether authentication was enabled at the end of the
         * log. After a gap, staged->users is later than that, so this is a separate copy. */
        sr_buf_wipe(&staged->audit_users);
        sr_buf_append(&staged->audit_users, header->users_record.data, header->users_record.size);
    }
}

static int put_audit(struct sr_staged *staged, struct sr_bytes data, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    SR_TRY(sr_snapshot_writer_flush(staged->writer, false, err));

    (void)sr_read_u8(&reader); /* its kind */
    return staged->imports_audit ? sr_snapshot_writer_put_audit(staged->writer, &reader, err)
                                 : SR_OK;
}

/* ---- Users, the policy, and control rows ---- */

static void begin_control(struct sr_staged *staged, const struct sr_incremental_header *header)
{
    /* An overlapping archive that ends at an earlier log entry would roll access back. */
    if (header->info.index <= staged->control_index) {
        staged->imports_control = false;
        return;
    }
    staged->imports_control = true;
    staged->control_index = header->info.index;
    /* The users have password hashes, so the previous copy is wiped. */
    sr_buf_wipe(&staged->users);
    sr_buf_append(&staged->users, header->users_record.data, header->users_record.size);
    sr_buf_clear(&staged->later_policy);
    sr_buf_append(&staged->later_policy, header->policy_record.data, header->policy_record.size);
}

static int put_control_rows(struct sr_staged *staged, struct sr_bytes data, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    SR_TRY(sr_snapshot_writer_flush(staged->writer, false, err));
    (void)sr_read_u8(&reader); /* its kind */
    if (!staged->imports_control) {
        return SR_OK;
    }
    /* The store keeps only the latest rows, but finish also needs the holds of earlier points. */
    sr_hold_rows_select((struct sr_bytes){data.data + 1, data.size - 1}, &staged->hold_rows);
    return sr_control_put_list(staged->writer->store, &reader, err);
}

/* ---- Chunks ---- */

static bool started_in_time(const struct sr_staged *staged, const struct sr_incremental_info *info)
{
    return staged->options.until_index == 0 || info->index <= staged->options.until_index;
}

/* Whether an archive has no new revision, but a later state within the bound. A change of the
 * policy is an example. It has no commit time, so the start of its backup stands in for that. */
static bool adds_only_state(const struct sr_staged *staged, const struct sr_incremental_info *info)
{
    return info->until == staged->state.revision && info->index > staged->state.applied_index &&
           started_in_time(staged, info);
}

int sr_staged_put_incremental(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                              struct sr_err *err)
{
    struct sr_incremental_header header = {0};

    sr_check(staged->phase == SR_STAGED_INCREMENTAL);
    int status = SR_OK;
    switch ((int)chunk->data.data[0]) {
    case SR_INCREMENTAL_HEADER:
        /* The check of the archive has already unpacked this chunk, so the steps below need not
         * wait for the status. */
        status = sr_incremental_header_unpack(chunk->data, &header, err);
        staged->incremental = header.info;
        staged->added = adds_only_state(staged, &header.info);
        begin_audit(staged, &header);
        begin_control(staged, &header);
        /* The archive's values may be compressed with these dictionaries, so even a restore that
         * stops within it needs them. */
        if (sr_dictionary_state_is_newer(header.dictionaries,
                                         sr_buf_bytes(&staged->dictionaries))) {
            sr_buf_clear(&staged->dictionaries);
            sr_buf_append(&staged->dictionaries, header.dictionaries.data,
                          header.dictionaries.size);
        }
        break;
    case SR_SNAPSHOT_AUDIT:
        SR_TRY(put_audit(staged, chunk->data, err));
        break;
    case SR_SNAPSHOT_CONTROL:
        SR_TRY(put_control_rows(staged, chunk->data, err));
        break;
    case SR_SNAPSHOT_LEASES:
        SR_TRY(put_leases(staged, chunk->data, err));
        break;
    case SR_SNAPSHOT_VERSIONS:
        SR_TRY(put_versions(staged, chunk->data, err));
        break;
    case SR_SNAPSHOT_REQUESTS:
        SR_TRY(put_requests(staged, chunk->data, err));
        break;
    default: /* a trailer, which was checked */
        break;
    }
    return status;
}

/* All changes are there, so take over the state at their end. It includes operations that leave no
 * version, such as compactions and changes of the policy. */
static void apply_end_state(struct sr_staged *staged)
{
    const struct sr_incremental_info *incremental = &staged->incremental;
    struct sr_state *state = &staged->state;

    /* If the restore stops within the next archive, finish needs the policy and the holds of this
     * point, to keep the history that they retained. */
    sr_buf_clear(&staged->policy);
    sr_buf_append(&staged->policy, staged->later_policy.data, staged->later_policy.size);
    staged->point_holds_end = staged->hold_rows.size;
    staged->unknown_leases = 0; /* they had ended by now, and so have no keys */
    state->applied_index = incremental->index;
    state->term = incremental->term;
    if (incremental->compact_revision > state->compact_revision) {
        state->compact_revision = incremental->compact_revision;
    }
    /* A backup has the hash only if it ended at the last revision that its store had flushed. */
    staged->original = incremental->at_point;
    if (incremental->at_point) {
        memcpy(state->hash, incremental->state_hash, sizeof(state->hash));
    }
}

int sr_staged_end_incremental(struct sr_staged *staged, struct sr_err *err)
{
    sr_check(staged->phase == SR_STAGED_INCREMENTAL && staged->check.ended);
    SR_TRY(end_link(staged, err));
    pass_gaps(staged);
    /* The end state of an archive that added nothing may be older than the staged one. That of an
     * archive in which the restore has stopped is too new. */
    if (staged->added && !staged->stopped) {
        apply_end_state(staged);
    }
    return SR_OK;
}
