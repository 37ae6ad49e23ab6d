/* SPDX-License-Identifier: Apache-2.0
 *
 * Restores the downloaded archives of a plan into a directory. staging.c builds the state. This
 * file ties it to the signed manifests, because an archive alone proves nothing: any writer of the
 * target can encrypt one for the public recovery keys.
 *
 * 1. Fetch the subject keys. They encrypt each person's records, and are stored outside the
 *    archives, so that an erasure can destroy them.
 * 2. Stage each archive in order, and compare its header and its totals with its manifest.
 * 3. Finish the state, and compare its revision and its state hash with the last manifest.
 *
 * The plan may have a bound: a revision or a time at which the restore stops, possibly within an
 * archive.
 */
#include "storage/backup/restore/stage.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/tree.h"
#include "proto/level.h"
#include "storage/backup/restore/subject_keys_fetch.h"

/* A consumed archive is freed in steps of this size, a multiple of every usual block size. */
#define FREE_STEP_BYTES (UINT64_C(1) << 20)

struct staging {
    struct sr_stage *stage;
    struct sr_staged *staged;
    struct sr_archive_keyring keyring; /* of the current archive */
    struct sr_archive_keys keys;
    size_t number; /* of the step */
    int fd;        /* of its archive; -1: that is streamed */
    uint64_t bytes;
    uint64_t freed_bytes;        /* at the start of that archive */
    struct sr_archive_info info; /* of the last archive that was read; it matches its manifest */
};

/* ---- One archive ---- */

/* If the file system cannot punch holes, the archive keeps its space until it is deleted. */
static void free_consumed(struct staging *staging)
{
    uint64_t end = staging->bytes - staging->bytes % FREE_STEP_BYTES;
    if (end > staging->freed_bytes) {
        (void)fallocate(staging->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                        (off_t)staging->freed_bytes, (off_t)(end - staging->freed_bytes));
        staging->freed_bytes = end;
    }
}

static int read_file(struct staging *staging, void *data, size_t size, size_t *ret_size,
                     struct sr_err *err)
{
    ssize_t got = 0;
    do {
        got = read(staging->fd, data, size);
    } while (got < 0 && errno == EINTR);
    if (got < 0) {
        return sr_err_errno(err, SR_IO, errno, "read the archive");
    }
    *ret_size = (size_t)got;
    return SR_OK;
}

/* Supplies the archive reader with bytes. It is called throughout a long archive, so it is also
 * where a cancellation is noticed. The thread that reads ahead may call it. */
static int get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct staging *staging = arg;
    const struct sr_stage *stage = staging->stage;
    bool is_file = staging->fd >= 0;
    if (stage->stopping != NULL && atomic_load(stage->stopping)) {
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    SR_TRY(is_file ? read_file(staging, data, size, ret_size, err)
                   : sr_archive_stream_get(stage->consolidated, data, size, ret_size, err));
    staging->bytes += *ret_size;
    if (is_file && stage->consumes_archives) {
        free_consumed(staging);
    }
    if (stage->progress != NULL) {
        stage->progress(stage->arg, staging->number, staging->bytes);
    }
    return SR_OK;
}

/* The reader returns the header before it is authenticated. The manifest is signed, so compare the
 * two before any content of the archive is read. The totals and the content hash are known only at
 * its end. Staging the content before that is safe, because the caller discards the directory after
 * any error. */
static int put_archive(struct staging *staging, const struct sr_manifest *manifest,
                       struct sr_err *err)
{
    struct sr_archive_source source = {.get = get, .arg = staging};
    SR_AUTO_PTR(sr_archive_reader_close) struct sr_archive_reader *reader = NULL;
    SR_TRY(sr_archive_reader_open(&source, &staging->keys, &reader, err));
    SR_TRY(sr_manifest_check_header(manifest, sr_archive_reader_header(reader), err));
    const Strongroom__CompactionStep *step = manifest->body->largest_step;
    sr_staged_set_hints(
        staging->staged,
        (struct sr_staged_hints){.is_consolidated = manifest->body->kind == SR_ARCHIVE_CONSOLIDATED,
                                 .revision = step != NULL ? step->revision : 0,
                                 .compact_revision = step != NULL ? step->compact_revision : 0});
    SR_TRY(sr_staged_put_all(staging->staged, reader, err));
    sr_archive_reader_info(reader, &staging->info);
    return sr_manifest_check_info(manifest, &staging->info, err);
}

/* Chooses the recovery key for each archive, because a plan that skips a corrupt full backup can
 * span a change of the recovery keys. If none fits, the reader reports that. */
static struct sr_archive_keyring keyring_for(const struct sr_stage *stage,
                                             const struct sr_manifest *manifest)
{
    /* A node's restore test decrypts with the cluster's secret, and has no recovery key to
     * replace. */
    struct sr_archive_keyring keyring = *stage->keys;
    for (size_t i = 0; i < stage->other_keys.count && keyring.recovery_private != NULL &&
                       !sr_plan_can_decrypt(manifest, &keyring.recovery_private->public_half);
         i++) {
        keyring.recovery_private = stage->other_keys.list[i];
    }
    return keyring;
}

static int put_file(struct staging *staging, const struct sr_manifest *manifest, struct sr_err *err)
{
    char path[PATH_MAX];
    SR_TRY(sr_fetch_path(staging->stage->fetch, manifest, path, err));
    staging->freed_bytes = 0;
    bool consumes = staging->stage->consumes_archives;
    /* A download creates a regular file, so a symbolic link under its name is not the archive. */
    staging->fd = open(path, (consumes ? O_RDWR : O_RDONLY) | O_NOFOLLOW | O_CLOEXEC);
    if (staging->fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    (void)posix_fadvise(staging->fd, 0, 0, POSIX_FADV_SEQUENTIAL);
    int status = put_archive(staging, manifest, err);
    close(staging->fd);
    staging->fd = -1;
    SR_TRY_PREFIX(status, err, "%s", manifest->body->object);
    return consumes ? sr_tree_remove_slowly(path, staging->stage->stopping, err) : SR_OK;
}

/* Incremental backups are not streamed, because the cluster deletes them within hours, once it has
 * consolidated them. The full backup needs no stream, because the state takes its place. */
bool sr_stage_streams(const struct sr_manifest *manifest)
{
    return manifest->body->kind == SR_ARCHIVE_CONSOLIDATED;
}

static int put_step(struct staging *staging, struct sr_err *err)
{
    const struct sr_stage *stage = staging->stage;
    const struct sr_manifest *manifest = stage->plan->steps[staging->number];
    staging->keyring = keyring_for(stage, manifest);
    staging->keys = sr_archive_keys_of(&staging->keyring);
    staging->bytes = 0;
    if (stage->consolidated == NULL || !sr_stage_streams(manifest)) {
        return put_file(staging, manifest, err);
    }
    sr_archive_stream_begin(stage->consolidated, manifest);
    SR_TRY_PREFIX(put_archive(staging, manifest, err), err, "%s", manifest->body->object);
    return SR_OK;
}

/* ---- Verifying the result ---- */

/* At the end of an entire archive, the revision and state hash must match its manifest. Staging
 * takes that hash from the archive, because it also covers operations that leave no version. So a
 * match shows that staging has reached that archive's end. The versions themselves are checked by
 * the read-back in sr_staged_finish. */
static int compare_hash(const struct staging *staging, struct sr_stage_result *result,
                        struct sr_err *err)
{
    const struct sr_plan *plan = staging->stage->plan;
    const Strongroom__Manifest *body = sr_plan_last(plan)->body;
    const struct sr_staged_result *staged = &result->staged;
    /* A manifest describes only the end of its archive, so just a requested revision can be
     * checked. */
    if (sr_plan_stops_within(plan)) {
        return plan->until_revision == 0 || staged->revision == plan->until_revision
                   ? SR_OK
                   : sr_err_set(err, SR_CORRUPT, "revision %" PRId64 " was reached, not %" PRId64,
                                staged->revision, plan->until_revision);
    }
    if (staged->revision != body->until_revision) {
        return sr_err_set(err, SR_CORRUPT,
                          "revision %" PRId64
                          " was reached, but the manifest of %s records %" PRId64,
                          staged->revision, body->object, body->until_revision);
    }
    /* An incremental backup that ended before the store's last revision has no hash. That is no
     * corruption, so the result is only marked as not verified. The same holds if staging had to
     * compute the hash itself, which then need not be the original cluster's. */
    if (body->state_hash.len != sizeof(staged->state_hash) || !staged->state_hash_is_original) {
        return SR_OK;
    }
    /* The manifest is not encrypted, and has only a keyed form of the hash. So the comparison is
     * with the archive's own hash, which put_archive has checked against that form. */
    if (memcmp(staged->state_hash, staging->info.state_hash, sizeof(staged->state_hash)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the state hash does not match the manifest of %s",
                          body->object);
    }
    result->state_hash_is_verified = true;
    memcpy(result->keyed_state, staging->info.keyed_state, sizeof(result->keyed_state));
    return SR_OK;
}

static int stage_archives(struct staging *staging, struct sr_stage_result *result,
                          struct sr_err *err)
{
    const struct sr_plan *plan = staging->stage->plan;
    for (; staging->number < plan->step_count; staging->number++) {
        /* The full backup is always needed. Archives after the bound would add no record. */
        if (staging->number > 0 && sr_staged_is_complete(staging->staged)) {
            break;
        }
        SR_TRY(put_step(staging, err));
    }
    if (staging->stage->later_audit != NULL) {
        SR_TRY(sr_staged_add_later_audit(staging->staged, staging->stage->later_audit,
                                         &result->later_audit_loss, err));
    }
    SR_TRY(sr_staged_finish(staging->staged, &result->staged, err));
    return compare_hash(staging, result, err);
}

/* Returns the Raft log index of the last archive that had started by the time bound, or 0 if there
 * is no time bound. The full backup is the minimum, because it is always restored as a whole.
 * Changes that add no revision have no commit time, so only the start of their backup shows that
 * they precede the bound. */
static uint64_t until_index(const struct sr_plan *plan)
{
    size_t last = plan->step_count - 1;
    while (last > 0 && plan->steps[last]->body->started_ms > plan->until_ms) {
        last--;
    }
    return plan->until_ms == 0 ? 0 : plan->steps[last]->body->index;
}

struct later_keys {
    struct sr_later_keys *list;
    size_t count;
};

static void later_keys_close(struct later_keys *later)
{
    for (size_t i = 0; i < later->count; i++) {
        sr_later_keys_close(&later->list[i]);
    }
    sr_free(later->list);
}

/* Fills the zeroed @ret with the keys of those later clusters that have any. */
static int fetch_later_keys(const struct sr_stage *stage, struct later_keys *ret,
                            struct sr_err *err)
{
    const struct sr_later_signers *signers = &stage->subjects.later;
    /* A manifest's format is its cluster's feature level, which a successor cannot lower. */
    const struct sr_plan *plan = stage->plan;
    const struct sr_manifest *newest = plan->newest != NULL ? plan->newest : sr_plan_last(plan);
    bool has_doubts =
        newest->body->format < SR_LEVEL_FINAL_ERASURES || stage->subjects.distrusted_count > 0;
    struct sr_subject_keys_name needed = sr_subject_keys_needed_by(plan);
    struct sr_subject_source source = stage->subjects;
    source.target = source.target != NULL ? source.target : stage->fetch->target;
    ret->list = sr_calloc(signers->count + 1, sizeof(*ret->list));
    for (size_t i = 0; i < signers->count; i++) {
        struct sr_later_keys *next = &ret->list[ret->count];
        SR_TRY(
            sr_subject_keys_of_later(&needed, &source, *stage->keys, &signers->list[i], next, err));
        next->has_ambiguous_erasures = has_doubts;
        ret->count += next->keys.size > 0;
    }
    return SR_OK;
}

int sr_stage_run(struct sr_stage *stage, struct sr_stage_result *ret, struct sr_err *err)
{
    struct sr_stage_result result = {0};
    struct staging staging = {.stage = stage, .fd = -1};
    sr_check(stage->plan->step_count > 0);
    stage->staged.from_cluster_id = sr_plan_base(stage->plan)->body->cluster_id;
    stage->staged.successor_id = stage->plan->predecessor != NULL ? stage->plan->cluster_id : 0;
    stage->staged.until_revision = stage->plan->until_revision;
    stage->staged.until_ms = stage->plan->until_ms;
    stage->staged.until_index = until_index(stage->plan);
    stage->staged.stopping = stage->stopping;
    /* Staging borrows the decrypted keys, and uses them only at its end. Fetching them first makes
     * missing keys fail the restore before the archives are staged. */
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    struct sr_subject_source source = stage->subjects;
    source.fetched = &result.keys_head;
    source.corruption = &result.keys_corruption;
    int status =
        sr_subject_keys_for(stage->plan, &source, stage->fetch->target, *stage->keys, &keys, err);
    stage->lacks_keys = status != SR_OK;
    SR_TRY(status);
    struct sr_keys_point point = {result.keys_head.cluster_id, result.keys_head.index};
    struct sr_keys_point none = {0};
    /* The keys also show who is erased, or hidden until an erasure. If there are doubts about them,
     * staging prefers the control rows, in which the backups record the same facts. Keys of another
     * cluster may be behind too, because that cluster may have missed the last changes of this one.
     * Distrusted keys may have been written by a compromised member. */
    struct sr_keys_doubts doubts = {
        .are_incomplete = result.keys_corruption.lacks_pages || result.keys_corruption.is_total,
        .may_be_behind =
            result.keys_corruption.is_stale || point.cluster_id != stage->plan->cluster_id,
        .are_distrusted = sr_subject_source_distrusts(&source, point.cluster_id),
        .are_foreign = point.cluster_id != stage->plan->cluster_id,
        .foreign_erasures = source.current_erasures};
    /* Staging assumes that the keys show all erasures up to this log entry, and does not repeat
     * those. Incomplete or distrusted keys may not show them, so they get no such point. */
    stage->staged.keys_point = doubts.are_incomplete || doubts.are_distrusted ? none : point;
    /* Older keys still decrypt the subjects that were erased since, so those erasures are
     * repeated. */
    stage->staged.stale_keys = result.keys_corruption.is_stale ? point : none;
    stage->staged.keys_doubts = doubts;
    stage->staged.subject_keys = sr_buf_bytes(&keys);
    /* A caller that accepts incomplete keys must also let staging delete the records that they do
     * not decrypt. Those would otherwise fail the restore. */
    stage->staged.drops_keyless = stage->subjects.drops_keyless;
    SR_AUTO(later_keys_close) struct later_keys later = {0};
    SR_TRY(fetch_later_keys(stage, &later, err));
    stage->staged.later_keys = later.list;
    stage->staged.later_key_count = later.count;
    SR_TRY(sr_staged_open(&stage->staged, &staging.staged, err));
    status = stage_archives(&staging, &result, err);
    /* A successor may never have had a subject, and any later keys may have dropped one whose
     * backups have expired. Another location can still have its key. */
    stage->lacks_keys = status != SR_OK && sr_staged_has_keyless(staging.staged);
    sr_staged_close(staging.staged);
    SR_TRY(status);
    *ret = result;
    return SR_OK;
}
