/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds incremental backups that are missing from a target (decision 0238). A restore applies those
 * after its full backup in order, so one deletion makes them useless up to the next full backup.
 *
 * The catalog records only the last of them. So the check lists their names, and walks backward
 * through the sequence numbers. A number without a backup is not always a loss, because a failed
 * attempt uses one up too. The manifest after such a gap decides, since it names its predecessor. A
 * failed attempt can also leave a complete backup that is not in the chain. That hides no loss,
 * because it names the same predecessor as the next one does.
 *
 * One walk covers the backups since the newest full one, which a restore of the newest state needs.
 * A second covers the older ones, which a restore to an earlier time needs. It can take hours, so
 * each has its own position and its own limit.
 *
 * Both skip the backups that consolidated ones have replaced. The job for those checks its chain in
 * the same way.
 *
 * This detects deleted and empty objects, and a corrupt manifest after a gap. It reads no other
 * manifest and no archive, so it misses other corruption.
 */
#include <string.h>

#include "node/backup/job_internal.h"
#include "node/backup/prefix.h"
#include "storage/state/backup/series.h"

/* The job makes no backup during a check. So a walk pauses after this many listings of a block and
 * downloads of a manifest, and the next check continues it. */
#define NEWEST_READS_MAX 8
#define OLDER_READS_MAX  4

struct walk {
    const struct sr_backup_job *job;
    const Strongroom__BackupCatalog *catalog;
    const Strongroom__BackupChain *chain;
    const Strongroom__BackupEntry *full; /* the newest */
    uint64_t prefix_id;
    unsigned reads;
    bool has_passed_full; /* it has seen a backup whose contents that full backup has */
    struct chain_loss loss;

    /* The block of sequence numbers that was listed last; UINT64_MAX: none. */
    uint64_t block;
    /* The last revision of each backup in it; 0: its archive or its manifest is not there. */
    int64_t revisions[SR_BLOCK_SEQUENCES];
    struct sr_object_parts last_archive; /* during a listing */
};

/* A target that fails the probe, such as an unmounted disk, shows nothing about its objects. */
static bool is_incremental_missing(const struct sr_backup_job *job, uint64_t prefix_id,
                                   uint64_t sequence, int64_t revision)
{
    static const enum sr_object_type types[] = {SR_OBJECT_MANIFEST, SR_OBJECT_ARCHIVE};
    bool missing = false;
    for (size_t i = 0; i < 2 && !missing; i++) {
        struct sr_target_object object;
        struct sr_err err = {0};
        char name[SR_OBJECT_NAME_BYTES_MAX];
        sr_object_name(prefix_id, job->kind, sequence, revision, types[i], name);
        int status = sr_target_head(job->target, name, &object, &err);
        missing = (status == SR_NOT_FOUND || (status == SR_OK && object.size == 0)) &&
                  sr_target_probe(job->target, false, &err) == SR_OK;
    }
    return missing;
}

/* Names are listed in order, so a manifest directly follows its archive. */
static int add_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct walk *walk = arg;
    struct sr_object_parts parts;
    (void)err;
    if (object->size == 0 || !sr_object_parse(object->name, &parts) ||
        parts.sequence / SR_BLOCK_SEQUENCES != walk->block) {
        return SR_OK;
    }
    if (parts.type == SR_OBJECT_ARCHIVE) {
        walk->last_archive = parts;
    } else if (parts.sequence == walk->last_archive.sequence &&
               parts.revision == walk->last_archive.revision) {
        walk->revisions[parts.sequence % SR_BLOCK_SEQUENCES] = parts.revision;
    }
    return SR_OK;
}

/* Sets @ret to the last revision of the backup @sequence, or to 0 if the target lacks it. */
static int find_revision(struct walk *walk, uint64_t sequence, int64_t *ret, struct sr_err *err)
{
    if (walk->block != sequence / SR_BLOCK_SEQUENCES) {
        char prefix[SR_OBJECT_NAME_BYTES_MAX];
        walk->block = sequence / SR_BLOCK_SEQUENCES;
        walk->reads++;
        memset(walk->revisions, 0, sizeof(walk->revisions));
        sr_object_block_prefix(walk->prefix_id, walk->job->kind, walk->block, prefix);
        SR_TRY(sr_target_list(walk->job->target, prefix, add_name, walk, err));
    }
    *ret = walk->revisions[sequence % SR_BLOCK_SEQUENCES];
    return SR_OK;
}

/* A report cannot be withdrawn, so one listing that lacks the predecessor of @manifest is not
 * enough. */
static bool is_previous_missing(struct walk *walk, const Strongroom__Manifest *manifest)
{
    uint64_t sequence = manifest->previous->sequence;
    if (walk->job->kind == SR_ARCHIVE_INCREMENTAL) {
        return is_incremental_missing(walk->job, walk->prefix_id, sequence,
                                      manifest->since_revision);
    }
    /* Consolidated backups overlap, so the revision in its name is unknown. It is listed again. */
    struct sr_err err = {0};
    int64_t revision = 0;
    walk->block = UINT64_MAX;
    if (find_revision(walk, sequence, &revision, &err) != SR_OK) {
        walk->block = UINT64_MAX; /* the listing is partial */
        return false;
    }
    return revision == 0 && sr_target_probe(walk->job->target, false, &err) == SR_OK;
}

/* Checks the predecessor that @manifest names. Sets @ret_next to it, or to 0 if the walk ends. */
static int follow_link(struct walk *walk, const Strongroom__Manifest *manifest, uint64_t *ret_next,
                       struct sr_err *err)
{
    *ret_next = 0;
    /* Of backups with the same revision, the log index shows which the full backup contains. */
    walk->has_passed_full |= manifest->index <= walk->full->index;
    uint64_t previous = manifest->previous != NULL ? manifest->previous->sequence : 0;
    if (!sr_backup_is_expected(walk->chain, previous)) {
        *ret_next = sr_backup_replaced_range(walk->chain, previous) != NULL ? previous : 0;
        return SR_OK;
    }
    int64_t revision = 0;
    SR_TRY(find_revision(walk, previous, &revision, err));
    if (revision != 0) {
        *ret_next = previous;
        return SR_OK;
    }
    if (is_previous_missing(walk, manifest)) {
        /* The lost backup's own log index is unknown, so that of its successor is the bound. One at
         * the full backup's own revision counts, because it can have later changes of access. */
        bool is_in_full = manifest->since_revision < walk->full->revision;
        walk->loss = (struct chain_loss){.sequence = previous,
                                         .revision = manifest->since_revision,
                                         .index = is_in_full ? 0 : manifest->index};
    }
    return SR_OK;
}

/* Checks that the backup @sequence has its predecessor. Sets @ret_next to the next number to check,
 * or to 0 if the walk ends. */
static int step_back(struct walk *walk, uint64_t sequence, uint64_t *ret_next, struct sr_err *err)
{
    struct sr_object_parts parts = {
        .cluster_id = walk->prefix_id, .kind = walk->job->kind, .sequence = sequence};
    int64_t preceding_revision = 0;
    SR_TRY(find_revision(walk, sequence, &parts.revision, err));
    walk->has_passed_full |= parts.revision != 0 && parts.revision < walk->full->revision;
    /* The status does not call the revisions before a known gap restorable. */
    if (parts.revision != 0 && parts.revision < walk->chain->since_revision) {
        *ret_next = 0;
        return SR_OK;
    }
    *ret_next = sequence - 1;
    SR_TRY(find_revision(walk, sequence - 1, &preceding_revision, err));
    if (parts.revision == 0 || preceding_revision != 0) {
        return SR_OK;
    }
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    walk->reads++;
    int status =
        sr_prefix_read_manifest(walk->job->target, &parts, walk->job->config->name, &manifest, err);
    if (status == SR_CORRUPT) {
        /* A restore cannot pass this backup, whatever the gap before it was. Its log index is
         * unknown, so that of the last backup is the bound. */
        bool is_in_full = parts.revision < walk->full->revision;
        walk->loss = (struct chain_loss){.sequence = sequence,
                                         .revision = parts.revision,
                                         .index = is_in_full ? 0 : walk->chain->last_index};
        *ret_next = 0;
        return SR_OK;
    }
    SR_TRY(status);
    /* A foreign or unreadable manifest shows nothing about this gap. The walk then skips the
     * gap, so that the earlier backups are still checked. */
    bool is_own = manifest != NULL && sr_backup_is_own_signer(walk->catalog, manifest->public_key);
    return is_own ? follow_link(walk, manifest->body, ret_next, err) : SR_OK;
}

/* Returns the backup before @range, or 0 at a loss. The manifest that named it is deleted, so only
 * the catalog shows that it must exist. */
static uint64_t skip_replaced(struct walk *walk, const Strongroom__ReplacedRange *range)
{
    walk->reads++;
    if (!sr_backup_is_expected(walk->chain, range->after_sequence) ||
        range->after_revision < walk->chain->since_revision ||
        !is_incremental_missing(walk->job, walk->prefix_id, range->after_sequence,
                                range->after_revision)) {
        return range->after_sequence;
    }
    bool is_in_full = range->after_revision < walk->full->revision;
    walk->loss = (struct chain_loss){.sequence = range->after_sequence,
                                     .revision = range->after_revision,
                                     .index = is_in_full ? 0 : walk->chain->last_index};
    return 0;
}

/* Moves @position back by one step, or sets it to 0 at a loss or at the start of the chain. Returns
 * whether the walk can continue in this check. */
static bool advance(struct walk *walk, uint64_t *position, unsigned reads_max)
{
    uint64_t next = 0;
    const Strongroom__ReplacedRange *range = sr_backup_replaced_range(walk->chain, *position);
    if (range == NULL && *position != 0) {
        range = sr_backup_replaced_range(walk->chain, *position - 1);
    }
    if (*position == 0 || (range == NULL && !sr_backup_is_expected(walk->chain, *position - 1))) {
        *position = 0;
        return false;
    }
    if (walk->reads >= reads_max) {
        return false;
    }
    if (range != NULL) {
        *position = skip_replaced(walk, range);
        return true;
    }
    if (step_back(walk, *position, &next, &(struct sr_err){0}) != SR_OK) {
        walk->block = UINT64_MAX; /* the other walk must not use a partial listing */
        return false;
    }
    *position = next;
    return true;
}

static void walk_newest(struct sr_backup_job *job, struct walk *walk)
{
    if (job->resume_sequence == 0) {
        job->resume_sequence = walk->chain->last_sequence;
    }
    while (!walk->has_passed_full) {
        if (!advance(walk, &job->resume_sequence, NEWEST_READS_MAX)) {
            return;
        }
    }
    /* The older walk restarts only after it has finished, or it would never reach the oldest. */
    if (job->older_sequence == 0) {
        job->older_sequence = job->resume_sequence;
    }
    job->resume_sequence = 0;
}

static void walk_older(struct sr_backup_job *job, struct walk *walk)
{
    /* An older loss must not replace one that this check has found already. */
    bool continues = walk->loss.sequence == 0;
    walk->reads = 0;
    while (continues) {
        continues = advance(walk, &job->older_sequence, OLDER_READS_MAX);
    }
}

struct chain_loss job_find_chain_loss(struct sr_backup_job *job,
                                      const Strongroom__BackupCatalog *catalog,
                                      const Strongroom__BackupChain *chain)
{
    const char *name = job->config->name;
    struct walk walk = {.job = job,
                        .catalog = catalog,
                        .chain = chain,
                        .full = sr_backup_newest(catalog, name, false),
                        .prefix_id = sr_backup_prefix_id(catalog, name, job->context->cluster_id),
                        .block = UINT64_MAX};
    /* No manifest names the last backup yet, so a walk would not notice its loss. */
    if (sr_backup_is_expected(chain, chain->last_sequence) &&
        is_incremental_missing(job, walk.prefix_id, chain->last_sequence, chain->until_revision)) {
        return (struct chain_loss){.sequence = chain->last_sequence,
                                   .revision = chain->until_revision,
                                   .index = chain->last_index};
    }
    /* A restore needs the entire chain while that continues the predecessor's backups. */
    static const Strongroom__BackupEntry before_all = STRONGROOM__BACKUP_ENTRY__INIT;
    if (sr_backup_predecessor(catalog, name) != NULL) {
        walk.full = &before_all;
    }
    if (walk.full != NULL) {
        walk_newest(job, &walk);
        walk_older(job, &walk);
    }
    return walk.loss;
}
