/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the first state of a new cluster from the archives of backups.
 *
 * 1. A full backup has the format of a snapshot, so a snapshot writer stores it.
 * 2. Incremental backups continue in the memtable of that writer's store, up to the bound: the
 *    requested revision or time, if any (staging_incremental.c).
 * 3. Finish builds the index by key, stores the final header, and syncs.
 * 4. It adds the later rules and the subject keys, which change no version of the archives.
 * 5. One pass reads all versions back from disk (staging_verify.c), tests the subject keys
 *    (staging_subjects.c), and derives the index entries (decision 0441).
 * 6. It deletes the records of erased subjects, stores the entries, and adds the other control
 *    rows. This comes last because it changes records, which then no longer match the archives.
 *
 * A control row is a fact about access, such as a user, a legal hold, or an erasure. Records can go
 * back in time, but those facts must not. A subject is a person whose records have their own key,
 * which an erasure destroys.
 *
 * The applied index stays 0 until step 3, so a directory with only some archives is not mistaken
 * for a state. After a later failure it looks like one, and the caller must delete it. After
 * SR_NO_SPACE, sr_staged_put can be repeated, and so can sr_staged_finish until its final flush has
 * succeeded. sr_staged_put_all cannot, because it would begin its archive a second time.
 *
 * From the final flush to step 6, a pin keeps the versions that the new compact revision
 * supersedes, so that everything that was written can be read back and compared. The node that
 * installs the directory compacts it.
 */
#include "storage/backup/restore/staging.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/shared.h"
#include "storage/backup/restore/staging_impl.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/lease/lease_keys.h"
#include "storage/snapshot/pipeline.h"
#include "storage/state/auth/users.h"
#include "storage/state/index/rebuild.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy/retention_edit.h"
#include "storage/state/takeover/from_keys.h"
#include "storage/state/values/dictionaries.h"

/* The entries of one database transaction. That is fewer than on a node, to save memory. */
#define STAGED_ENTRIES_MAX 20000
/* A database up to this size is always checked in full after the sweep. */
#define RECHECK_BYTES_MAX ((uint64_t)64 * 1024 * 1024)

/* ---- Open ---- */

static int check_options(const struct sr_staged_options *options, struct sr_err *err)
{
    if (options->configuration.size == 0 ||
        options->configuration.size > SR_CONFIGURATION_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "invalid configuration of %zu bytes",
                          options->configuration.size);
    }
    if (options->until_revision < 0) {
        return sr_err_set(err, SR_INVALID, "invalid revision");
    }
    return SR_OK;
}

int sr_staged_open(const struct sr_staged_options *options, struct sr_staged **ret,
                   struct sr_err *err)
{
    struct sr_staged *staged;
    SR_TRY_PREFIX(check_options(options, err), err, "stage an archive");
    staged = sr_zalloc(sizeof(*staged));
    staged->options = *options;
    sr_buf_append(&staged->configuration, options->configuration.data, options->configuration.size);
    sr_buf_append(&staged->membership, options->membership.data, options->membership.size);
    staged->new_cluster = (struct sr_snapshot_new_cluster){
        .from_cluster_id = options->from_cluster_id,
        .configuration = {staged->configuration.data, staged->configuration.size},
        .membership = {staged->membership.data, staged->membership.size}};
    staged->hash = sr_statehash_new();
    sr_staged_sums_begin(staged);
    /* An interrupted restore builds the state again, so syncs before the end would only cost time.
     * The database is synced before it is read back. */
    staged->options.writer.defers_sync = true;
    if (staged->options.writer.staged_entries_max == 0) {
        staged->options.writer.staged_entries_max = STAGED_ENTRIES_MAX;
    }
    int status = sr_snapshot_writer_open_new_cluster(&staged->options.writer, &staged->new_cluster,
                                                     &staged->writer, err);
    if (status != SR_OK) {
        sr_staged_close(staged);
        return sr_err_prefix(err, "stage an archive");
    }
    staged->writer->stopping = options->stopping;
    staged->writer->progress = options->progress;
    *ret = staged;
    return SR_OK;
}

void sr_staged_close(struct sr_staged *staged)
{
    if (staged == NULL) {
        return;
    }
    sr_staged_unpin(staged);
    sr_staged_sweep_free(staged->sweep);
    sr_snapshot_writer_close(staged->writer);
    sr_statehash_free(staged->hash);
    EVP_CIPHER_CTX_free(staged->sum);
    EVP_CIPHER_CTX_free(staged->read_back.sum);
    sr_buf_close(&staged->configuration);
    sr_buf_close(&staged->membership);
    sr_buf_wipe(&staged->audit_state);
    sr_buf_wipe(&staged->audit_users);
    sr_buf_wipe(&staged->users);
    sr_buf_wipe(&staged->policy);
    sr_buf_close(&staged->dictionaries);
    sr_buf_wipe(&staged->later_policy);
    sr_buf_wipe(&staged->hold_rows);
    sr_free(staged);
}

/* A time bound is known to be reached only when a later version appears, which sets stopped. A
 * revision bound can also be the last revision of an archive, where no version follows. */
bool sr_staged_is_complete(const struct sr_staged *staged)
{
    int64_t bound = staged->options.until_revision;

    return staged->stopped || (bound > 0 && staged->state.revision >= bound);
}

/* ---- Archives ---- */

static int check_continuity(const struct sr_staged *staged, const struct sr_archive_header *header,
                            struct sr_err *err)
{
    bool full = header->kind == SR_ARCHIVE_FULL;
    int64_t bound = staged->options.until_revision;
    int64_t reached = staged->state.revision;

    bool is_of_successor = !full && staged->options.successor_id != 0 &&
                           header->cluster_id == staged->options.successor_id;
    if (header->cluster_id != staged->options.from_cluster_id && !is_of_successor) {
        return sr_err_set(err, SR_REJECTED, "it belongs to cluster %016llx, not to %016llx",
                          (unsigned long long)header->cluster_id,
                          (unsigned long long)staged->options.from_cluster_id);
    }
    if (staged->phase != SR_STAGED_EMPTY && staged->phase != SR_STAGED_READY) {
        return sr_err_set(err, SR_REJECTED, "the previous archive is incomplete");
    }
    if (full != (staged->phase == SR_STAGED_EMPTY)) {
        return sr_err_set(err, SR_REJECTED,
                          full ? "a full backup is already staged"
                               : "an incremental backup needs a full one before it");
    }
    /* A full backup can be restored only as a whole. */
    if (full && bound > 0 && header->revision > bound) {
        return sr_err_set(err, SR_REJECTED,
                          "it has revision %lld, but only %lld is requested: use an earlier one",
                          (long long)header->revision, (long long)bound);
    }
    /* The new cluster continues at a higher revision (sr_first_revision), which must not
     * overflow. */
    if (header->revision >= INT64_MAX / 2) {
        return sr_err_set(err, SR_REJECTED, "revision %lld is too large",
                          (long long)header->revision);
    }
    /* An overlap is allowed, because versions that are already staged are skipped. */
    if (!full && header->since > reached) {
        return sr_err_set(err, SR_REJECTED,
                          "it starts after revision %lld, but only %lld is staged: the changes in "
                          "between are missing",
                          (long long)header->since, (long long)reached);
    }
    return SR_OK;
}

int sr_staged_begin(struct sr_staged *staged, const struct sr_archive_header *header,
                    struct sr_err *err)
{
    SR_TRY_PREFIX(check_continuity(staged, header, err), err, "stage an archive");
    sr_archive_check_begin(&staged->check, header);
    staged->phase = header->kind == SR_ARCHIVE_FULL ? SR_STAGED_FULL : SR_STAGED_INCREMENTAL;
    staged->base = staged->state.revision;
    staged->added = false;
    return SR_OK;
}

static int put_full(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                    struct sr_err *err)
{
    SR_TRY(sr_snapshot_writer_put_hashed(staged->writer, chunk, err));

    /* The first byte is the chunk's kind. Versions enter the sum that the read-back must match.
     * Holds are noted because later archives overwrite their rows, and finish needs the earlier
     * ones. */
    if (chunk->data.data[0] == SR_SNAPSHOT_VERSIONS) {
        SR_TRY(sr_staged_sum(staged, chunk->data.data + 1, chunk->data.size - 1, err));
    } else if (chunk->data.data[0] == SR_SNAPSHOT_CONTROL) {
        sr_hold_rows_select((struct sr_bytes){chunk->data.data + 1, chunk->data.size - 1},
                            &staged->hold_rows);
    }
    return SR_OK;
}

/* Put a chunk. It must be the next one of the archive. @is_hashed: an archive reader has computed
 * its running hash. That saves hashing it twice. An import from etcd builds its chunks without a
 * reader. */
static int check_and_put(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                         bool is_hashed, struct sr_err *err)
{
    /* The check advances in a copy, so that the same chunk is accepted again after SR_NO_SPACE. */
    struct sr_archive_check check = staged->check;

    if (chunk->number != check.info.chunks) {
        return sr_err_set(err, SR_CORRUPT, "chunk %llu: %llu was expected",
                          (unsigned long long)chunk->number, (unsigned long long)check.info.chunks);
    }
    SR_TRY(is_hashed ? sr_archive_check_hashed(&check, chunk, err)
                     : sr_archive_check_chunk(&check, chunk->data, err));
    if (memcmp(check.info.content, chunk->content, sizeof(chunk->content)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "chunk %llu: checksum mismatch",
                          (unsigned long long)chunk->number);
    }
    SR_TRY(staged->phase == SR_STAGED_FULL ? put_full(staged, chunk, err)
                                           : sr_staged_put_incremental(staged, chunk, err));
    staged->check = check;
    return SR_OK;
}

static int put_chunk(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                     bool is_hashed, struct sr_err *err)
{
    int status;

    if (staged->phase != SR_STAGED_FULL && staged->phase != SR_STAGED_INCREMENTAL) {
        return sr_err_set(err, SR_CLOSED, "stage an archive: none was started, or it has failed");
    }
    status = check_and_put(staged, chunk, is_hashed, err);
    /* A full disk fails only a flush, which the next attempt repeats. After another error, part of
     * a bad chunk may be stored, and nothing can undo that. */
    if (status == SR_OK || status == SR_NO_SPACE) {
        return status;
    }
    staged->phase = SR_STAGED_FAILED;
    return sr_err_prefix(err, "stage an archive");
}

int sr_staged_put(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                  struct sr_err *err)
{
    return put_chunk(staged, chunk, false, err);
}

static void end_full(struct sr_staged *staged)
{
    staged->state = staged->writer->point.state;
    staged->versions = staged->check.info.versions;
    staged->requests = staged->check.info.requests;
    staged->original = true;
    staged->full_holds_end = staged->point_holds_end = staged->hold_rows.size;
    staged->control_index = staged->state.applied_index;
    /* The store continues from this revision with the versions of the incremental backups. */
    staged->writer->store->apply.revision = staged->state.revision;
}

int sr_staged_end(struct sr_staged *staged, struct sr_err *err)
{
    int status = SR_OK;

    if (staged->phase != SR_STAGED_FULL && staged->phase != SR_STAGED_INCREMENTAL) {
        return sr_err_set(err, SR_CLOSED, "stage an archive: none was started, or it has failed");
    }
    if (!staged->check.ended) {
        return sr_err_set(err, SR_AGAIN, "stage an archive: chunks are missing");
    }
    if (staged->phase == SR_STAGED_FULL) {
        end_full(staged);
    } else {
        status = sr_staged_end_incremental(staged, err);
    }
    staged->phase = status == SR_OK ? SR_STAGED_READY : SR_STAGED_FAILED;
    SR_TRY_PREFIX(status, err, "stage an archive");
    return SR_OK;
}

static int read_chunk(void *reader, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    return sr_archive_reader_next(reader, ret, err);
}

static int put_read_chunk(void *staged, const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    return put_chunk(staged, chunk, true, err);
}

int sr_staged_put_all(struct sr_staged *staged, struct sr_archive_reader *reader,
                      struct sr_err *err)
{
    SR_TRY(sr_staged_begin(staged, sr_archive_reader_header(reader), err));
    /* For a long archive, a second thread reads and decrypts while this one stores. */
    SR_TRY(sr_pipeline_run(&(struct sr_pipeline){read_chunk, reader, put_read_chunk, staged}, err));
    return sr_staged_end(staged, err);
}

/* ---- Finish ---- */

/* The users and roles can come from a later backup than the end of the audit log, and so enable
 * authentication without an audit entry. So the restore's entry states the setting at the end of
 * the restored audit log. A report would otherwise omit the time without authentication (decision
 * 0132). */
static void describe_authentication(struct sr_staged *staged)
{
    struct sr_audit_origin *origin = &staged->options.origin;
    SR_SHARED const Strongroom__AuthState *users =
        sr_shared_unpack(&strongroom__auth_state__descriptor,
                         staged->audit_users.size > 0
                             ? sr_buf_bytes(&staged->audit_users)
                             : staged->writer->point.system_records[SR_SYSTEM_USERS].packed);
    size_t used = strlen(origin->detail);
    if (strstr(origin->detail, "was_authenticated=") == NULL) { /* finish can be retried */
        (void)snprintf(origin->detail + used, sizeof(origin->detail) - used,
                       " was_authenticated=%d", users != NULL && users->enabled);
    }
}

/* A restore that stops within an archive has the later policy and holds, which may retain history
 * only from a later revision. A compaction could then remove versions that the restored point
 * retained. This extends them to that history, and leaves the result in staged->policy. It can be
 * repeated. */
static int extend_retention(struct sr_staged *staged, struct sr_err *err)
{
    if (staged->control_index <= staged->state.applied_index || staged->later_policy.size == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_retention_close) struct sr_retention point = {0};
    point.policy = sr_shared_unpack(
        &strongroom__v1__policy_state__descriptor,
        staged->policy.size > 0 ? sr_buf_bytes(&staged->policy)
                                : staged->writer->point.system_records[SR_SYSTEM_POLICY].packed);
    SR_TRY(sr_hold_set_of_rows((struct sr_bytes){staged->hold_rows.data, staged->point_holds_end},
                               &point.holds, err));
    return sr_retention_restore(staged->writer->store, sr_buf_bytes(&staged->later_policy), point,
                                staged->state.compact_revision, &staged->policy, err);
}

/* Starts with the header of the full backup, and replaces what incremental backups have changed. */
static void build_final_header(struct sr_staged *staged, struct sr_snapshot_header *ret)
{
    *ret = staged->writer->point;
    ret->state = staged->state;
    if (staged->audit_state.size > 0) {
        ret->system_records[SR_SYSTEM_AUDIT].packed = sr_buf_bytes(&staged->audit_state);
    }
    if (staged->users.size > 0) {
        ret->system_records[SR_SYSTEM_USERS].packed = sr_buf_bytes(&staged->users);
    }
    /* An older set could lack the dictionary that a restored value was compressed with. */
    if (sr_dictionary_state_is_newer(sr_buf_bytes(&staged->dictionaries),
                                     ret->system_records[SR_SYSTEM_DICTIONARIES].packed)) {
        ret->system_records[SR_SYSTEM_DICTIONARIES].packed = sr_buf_bytes(&staged->dictionaries);
    }
    if (staged->policy.size > 0) {
        ret->system_records[SR_SYSTEM_POLICY].packed = sr_buf_bytes(&staged->policy);
    }
    /* Incremental backups add their leases directly to the store, so the full backup's counts are
     * outdated. */
    ret->state.leases_granted = staged->writer->store->apply.leases_granted;
    ret->lease_count = sr_lease_count(staged->writer->store);
    /* Clients may have seen later revisions than the backups have, and use them as fencing tokens.
     * So the new cluster continues at a revision that is derived from the time (decision 0147). */
    if (staged->options.skips_revisions) {
        int64_t shown = staged->options.shown_revision;
        int64_t highest = shown > staged->state.revision ? shown : staged->state.revision;
        ret->state.revision =
            sr_first_revision(&staged->state.timeline, highest, staged->options.origin.time_ms);
    }
    /* An import from etcd passes on the compaction of its snapshot this way. */
    if (staged->options.compact_revision > ret->state.compact_revision) {
        ret->state.compact_revision = staged->options.compact_revision;
    }
    /* A client that watches from an earlier revision then gets an error, and discards its cache. */
    if (staged->options.mark_compacted) {
        ret->state.compact_revision = ret->state.revision;
    } else if (staged->options.skips_revisions) {
        /* A read at a skipped revision must fail as compacted, because this cluster does not know
         * what a client saw there. Recording the gap does that, and keeps the restored history
         * readable. */
        sr_timeline_add_gap(&ret->state.timeline,
                            (struct sr_gap){staged->state.revision, ret->state.revision},
                            &ret->state.compact_revision);
    }
    /* Replace the old cluster's ID, members, and Raft configuration, so that the new node does not
     * wait for the old voters. */
    sr_snapshot_new_cluster_header(&staged->new_cluster, staged->options.writer.cluster_id, ret);
}

static int flush_final_state(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_snapshot_writer *writer = staged->writer;
    struct sr_snapshot_header header;
    SR_TRY(sr_snapshot_writer_build_index(writer, err));

    /* The full backup has the history that its own holds retained. The writer compares those with
     * the latest holds, so that the history of any that were released since is compacted. */
    SR_AUTO_PTR(sr_hold_set_unref) struct sr_hold_set *full_holds = NULL;
    SR_TRY(sr_hold_set_of_rows((struct sr_bytes){staged->hold_rows.data, staged->full_holds_end},
                               &full_holds, err));
    /* A nonzero index means that an earlier call has set the state, and then run out of space.
     * sr_snapshot_writer_set_state ignores a second call, so a policy that was computed now would
     * not be installed. */
    if (writer->store->apply.applied_index == 0) {
        SR_TRY(extend_retention(staged, err));
    }
    build_final_header(staged, &header);
    if (!staged->pinned) {
        SR_TRY(sr_pin_begin(writer->store, &staged->pin, err));
        staged->pinned = true;
    }
    SR_TRY(sr_snapshot_writer_set_state(writer, &header, full_holds, err));
    return sr_snapshot_writer_flush(writer, true, err);
}

/* The expiry of a larger lease would exceed the cost of one command (decision 0125). */
static int check_leases(struct sr_store *store, struct sr_err *err)
{
    size_t count = 0;
    SR_AUTO_PTR(sr_free) int64_t *ids = sr_leases_list(store, 0, &count);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));

    for (size_t i = 0; i < count; i++) {
        struct sr_lease_summary *lease = NULL;
        SR_TRY(sr_lease_summarize(view, ids[i], &lease, err));
        if (lease->weight > SR_LEASE_WEIGHT_MAX) {
            return sr_err_set(
                err, SR_LIMIT,
                "lease %llx has too many keys: move some to other leases, and take a new snapshot",
                (unsigned long long)ids[i]);
        }
    }
    return SR_OK;
}

static int finish_state(struct sr_staged *staged, struct sr_err *err)
{
    SR_TRY(flush_final_state(staged, err));
    /* The store is closed and reopened, so the pin must end first. That flushes nothing, and so
     * compacts nothing. */
    sr_staged_unpin(staged);
    SR_TRY(sr_snapshot_writer_sync(staged->writer, staged->versions, err));
    return sr_staged_verify_begin(staged, err);
}

/* The revision and the hash are those before update_state, because the caller compares them with a
 * manifest. Only final_revision includes the skipped revisions and the deletions. */
static void fill_result(const struct sr_staged *staged, struct sr_staged_result *ret)
{
    const struct sr_state *state = &staged->state;

    *ret = (struct sr_staged_result){.revision = state->revision,
                                     .compact_revision = state->compact_revision,
                                     .final_revision = sr_store_revision(staged->writer->store),
                                     .erased = staged->erased,
                                     .unknown_leases = staged->unknown_leases,
                                     .keyless = staged->keyless,
                                     .merged = staged->merged,
                                     .index = state->applied_index,
                                     .term = state->term,
                                     .time_ms = state->timeline.commit_ms,
                                     .versions = staged->versions,
                                     .requests = sr_requests_count(staged->writer->store),
                                     .state_hash_is_original = staged->original};
    memcpy(ret->state_hash, state->hash, sizeof(ret->state_hash));
}

static int complete_state(struct sr_staged *staged, struct sr_err *err)
{
    describe_authentication(staged);
    return finish_state(staged, err);
}

static int begin_pass(void *arg, struct sr_err *err)
{
    const struct sr_staged *staged = arg;

    (void)err;
    sr_staging_report(&staged->options.progress, SR_STAGING_VERIFY, 0, 1);
    sr_snapshot_writer_check_begin(staged->writer);
    return SR_OK;
}

static int end_pass(void *arg, struct sr_err *err)
{
    struct sr_staged *staged = arg;
    SR_TRY(sr_staged_verify_end(staged, err));
    SR_TRY(sr_snapshot_writer_check_end(staged->writer, err));
    SR_TRY(staged->sweep != NULL ? sr_staged_sweep(staged, err) : SR_OK);
    sr_staged_unpin(staged);
    /* As for the records, the disk then writes one transaction of entries while the next one is
     * built. A member does not do that, because it resumes its staging after a power cut. */
    return sr_snapshot_writer_set_syncing(staged->writer, false, err);
}

static int write_behind(void *writer, struct sr_err *err)
{
    return sr_snapshot_writer_write_behind(writer, err);
}

/* Archives have only the definitions of indexes. The entries come from decrypted values, so the
 * rebuild drives the pass that also verifies those. In a restore, records that violate an index
 * fail only that index. */
static int verify_and_index(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_snapshot_writer *writer = staged->writer;
    const struct sr_read_back read_back = {
        .source = {.read = sr_staged_verify_some,
                   .inspect = staged->sweep != NULL ? sr_staged_inspect : NULL,
                   .arg = staged},
        .begin = begin_pass,
        .end = end_pass};
    const struct sr_indexes_rebuild_options rebuild = {
        .is_restore = true,
        .uses_all_cores = staged->options.uses_all_cores,
        .read_back = &read_back,
        .proceed = sr_snapshot_writer_proceed,
        .on_written = write_behind,
        .progress = sr_snapshot_writer_report_indexes,
        .arg = writer};
    int status = sr_indexes_rebuild(writer->store, &rebuild, err);
    (void)sr_snapshot_writer_check_end(writer, NULL); /* after an error, it may still run */
    SR_TRY(status);
    return sr_snapshot_writer_set_syncing(writer, true, err);
}

/* Reads the subject keys back from the disk. The limit 0 checks every page of the database again.
 * If no version was added or removed, the records and their index are still the pages that were
 * just verified, so a large database gets the short check of a node's start. */
static int reopen_with_keys(struct sr_staged *staged, struct sr_err *err)
{
    const struct sr_store *store = staged->writer->store;
    bool is_unchanged = store->lmdb.digests.sums[SR_DIGEST_LOG] == staged->read_back.log_digest;

    sr_staged_sweep_free(SR_TAKE(staged->sweep));
    return sr_snapshot_writer_reopen(staged->writer, is_unchanged ? RECHECK_BYTES_MAX : 0, err);
}

/* Verifies the state, and adds what the archives lack. The store may be reopened, so writer->store
 * is read again for each step. */
static int update_state(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_snapshot_writer *writer = staged->writer;
    struct sr_staged_options *options = &staged->options;
    SR_AUTO_PTR(sr_control_install_close) struct sr_control_install *install = NULL;
    SR_TRY(sr_control_install_open(writer->store, options->control_rows, &options->origin, &install,
                                   err));
    /* Keys that are older than the archives would revive the subjects that were erased in
     * between. */
    if (options->stale_keys.cluster_id != 0) {
        SR_TRY(
            sr_control_install_select_after_keys(install, writer->store, options->stale_keys, err));
    }
    /* The restore has stopped within an archive. It has the rows of that archive's later purges,
     * but still has the versions that they removed, so they must be repeated. */
    if (staged->control_index > staged->state.applied_index) {
        SR_TRY(
            sr_control_install_select_purges(install, writer->store, staged->state.revision, err));
    }
    /* Installing the rules flushes, and that would compact versions that have yet to be read back.
     * Also, a subject that is newer than the stored keys gets its key only if the sweep finds one
     * of its versions, and an earlier backup can need that key. The pin ends after the sweep, or in
     * sr_staged_close after an error. */
    SR_TRY(sr_pin_begin(writer->store, &staged->pin, err));
    staged->pinned = true;
    /* The order matters. The sweep deletes erased records, for which it needs the
     * latest holds and retention. The remaining rows in turn need the subject keys. */
    SR_TRY(sr_control_install_rules(install, writer->store, err));
    /* The restored policy may name only administrators whose keys are lost, or targets that no
     * longer exist. The new cluster then takes its initial policy. */
    if (options->drops_policy) {
        SR_TRY(sr_policy_state_drop_settings(writer->store, err));
        SR_TRY(sr_store_flush_offline(writer->store, err));
    }
    SR_TRY(sr_staged_import_subjects(staged, err));
    SR_TRY(verify_and_index(staged, err));
    SR_TRY(staged->sweep != NULL ? reopen_with_keys(staged, err) : SR_OK);
    /* The keys also show who is hidden or erased. If they are incomplete, outdated, or distrusted,
     * the control rows correct them. */
    SR_TRY(sr_control_install_override_keys(install, writer->store, options->keys_doubts, err));
    for (size_t i = 0; i < options->later_key_count; i++) {
        SR_TRY(sr_control_install_select_later_keys(install, writer->store, &options->later_keys[i],
                                                    err));
    }
    SR_TRY(sr_control_install_finish(install, writer->store, options->keys_point, &staged->merged,
                                     err));
    /* Only a new cluster has consumers of its change feed. A test of the backups has none. */
    if (options->skips_revisions) {
        SR_TRY(sr_control_install_markers(install, staged->state.revision, err));
    }
    /* The keys can show an erasure that no backup has. Without a row for it, a later recovery from
     * an old disk would revive the person. But a compromised member may have forged distrusted
     * keys. */
    return options->keys_doubts.are_distrusted
               ? SR_OK
               : sr_control_add_from_keys(writer->store, options->keys_point, err);
}

int sr_staged_finish(struct sr_staged *staged, struct sr_staged_result *ret, struct sr_err *err)
{
    /* The store is NULL if an earlier call has failed to reopen it. */
    if (staged->phase == SR_STAGED_FAILED || staged->writer->store == NULL) {
        return sr_err_set(err, SR_CLOSED, "stage an archive: an earlier step failed");
    }
    if (staged->phase != SR_STAGED_READY) {
        return sr_err_set(err, SR_AGAIN, "stage an archive: it is incomplete");
    }
    int status = complete_state(staged, err);
    /* This includes success, because the steps below cannot be repeated. */
    if (status != SR_NO_SPACE) {
        staged->phase = SR_STAGED_FAILED; /* no further call is valid */
    }
    SR_TRY_PREFIX(status, err, "stage an archive");
    /* Only an import from etcd needs this, because etcd does not limit the keys of a lease. */
    if (staged->options.limits_leases) {
        SR_TRY_PREFIX(check_leases(staged->writer->store, err), err, "stage an archive");
    }
    SR_TRY_PREFIX(update_state(staged, err), err, "stage an archive");
    fill_result(staged, ret);
    return SR_OK;
}

bool sr_staged_has_keyless(const struct sr_staged *staged)
{
    return staged->keyless > 0;
}
