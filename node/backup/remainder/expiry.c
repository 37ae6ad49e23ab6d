/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which inherited backups have expired (decision 0505). The retention rules treat the full
 * backups of a superseded cluster as the oldest of this cluster's own, so each needs a date.
 *
 * The time of an object is not that date. A backup that was put back, or copied to another bucket,
 * would appear to be of today, and only one backup of each day is kept. So the date is that of the
 * manifest, and the catalog remembers it (kept.c). A backup whose manifest cannot be read displaces
 * no other, and expires only once it would with any date.
 *
 * Any writer of the target can sign a manifest with an old sequence and any date. If those counted,
 * they would displace the genuine backups, and end the renewal of their locks. So a manifest counts
 * only if a takeover has trusted it, or if such a manifest links to it. A discard inherits a digest
 * too, but that is also how an operator gets rid of a forged remainder.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/duration.h"
#include "node/backup/remainder/survey.h"
#include "proto/message.h"
#include "storage/backup/restore/original.h"
#include "storage/state/backup/protection.h"

/* The most failed downloads for one cluster in a survey, because each can take until a timeout. */
#define FAILURES_MAX 8

/* ---- Dates ---- */

/* Returns 0 if @kept has no date for @full. */
static uint64_t known_date(const Strongroom__KeptBackups *kept, uint64_t cluster_id,
                           const struct sr_retained *full)
{
    for (size_t i = 0; i < kept->n_full; i++) {
        if (kept->full[i]->cluster_id == cluster_id && kept->full[i]->sequence == full->sequence &&
            kept->full[i]->revision == full->revision) {
            return kept->full[i]->started_ms;
        }
    }
    return 0;
}

static bool is_replaced(const struct sr_superseded *superseded, uint64_t sequence)
{
    bool is_found = false;
    for (size_t at = 0; !is_found && at < superseded->replaced.size; at += sizeof(sequence)) {
        is_found = memcmp(superseded->replaced.data + at, &sequence, sizeof(sequence)) == 0;
    }
    return is_found;
}

/* The reading of one cluster's manifests in a survey. */
struct dating {
    struct sr_target *target;
    const Strongroom__BackupCatalog *catalog;
    const struct sr_superseded *superseded;
    struct sr_buf linked; /* the digests that the inherited manifests have named so far */
    bool has_read_newest;
    size_t failures;
};

static void dating_close(struct dating *dating)
{
    sr_buf_close(&dating->linked);
}

static void add_link(struct dating *dating, ProtobufCBinaryData digest)
{
    if (digest.len == SR_SHA256_BYTES) {
        sr_buf_append(&dating->linked, digest.data, digest.len);
    }
}

/* A full backup names all others that existed when it was made. */
static void add_links(struct dating *dating, const Strongroom__Manifest *body)
{
    if (body->previous != NULL) {
        add_link(dating, body->previous->sha256);
    }
    for (size_t i = 0; i < body->n_kept; i++) {
        add_link(dating, body->kept[i]->sha256);
    }
    for (size_t i = 0; i < body->n_renamed_sha256; i++) {
        add_link(dating, body->renamed_sha256[i]);
    }
}

static bool is_linked(const struct dating *dating, const uint8_t sha256[SR_SHA256_BYTES])
{
    bool is_found = false;
    for (size_t at = 0; !is_found && at < dating->linked.size; at += SR_SHA256_BYTES) {
        is_found = memcmp(dating->linked.data + at, sha256, SR_SHA256_BYTES) == 0;
    }
    return is_found;
}

/* Whether the manifest with @sha256 counts without a link. If no takeover has trusted any backup of
 * its cluster, every inherited one must do, or none would have a date. That is so for a cluster
 * that was discarded as a whole, and for all that were inherited at feature level 1. */
static bool is_vouched_for(const struct dating *dating, const uint8_t sha256[SR_SHA256_BYTES])
{
    struct sr_bytes digest = {sha256, SR_SHA256_BYTES};
    bool is_inherited = false;
    bool has_trusted = false;
    for (size_t i = 0; i < dating->catalog->n_inherited; i++) {
        const Strongroom__InheritedBackup *backup = dating->catalog->inherited[i];
        bool is_same = sr_bytes_equal(sr_bytes_from(backup->manifest_sha256), digest);
        if (is_same && backup->is_trusted) {
            return true;
        }
        is_inherited |= is_same;
        has_trusted |=
            backup->is_trusted && backup->cluster_id == dating->superseded->entry.cluster_id;
    }
    return is_inherited && !has_trusted;
}

/* Returns the date in the manifest of a full backup, or 0 if that is unreadable or does not count.
 */
static uint64_t read_date(struct dating *dating, uint64_t sequence, int64_t revision)
{
    uint64_t cluster_id = dating->superseded->entry.cluster_id;
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    struct sr_err ignored = {0};
    struct sr_object_parts parts = {.cluster_id = cluster_id,
                                    .kind = SR_ARCHIVE_FULL,
                                    .type = SR_OBJECT_MANIFEST,
                                    .sequence = sequence,
                                    .revision = revision,
                                    .has_old_version = is_replaced(dating->superseded, sequence)};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    size_t size = 0;
    sr_object_name(cluster_id, parts.kind, parts.sequence, parts.revision, parts.type, name);
    int status = sr_manifest_download(dating->target, &parts, &data, &size, &ignored);
    dating->failures += status != SR_OK && status != SR_NOT_FOUND && status != SR_LIMIT;
    if (status != SR_OK ||
        sr_manifest_open((struct sr_bytes){data, size}, &(struct sr_manifest_expect){.name = name},
                         &manifest, &ignored) != SR_OK) {
        return 0;
    }
    if (is_vouched_for(dating, manifest->sha256)) {
        add_links(dating, manifest->body);
        return manifest->body->started_ms;
    }
    return is_linked(dating, manifest->sha256) ? manifest->body->started_ms : 0;
}

/* The links of the newest full backup are needed even if the catalog has its own date. */
static void read_newest_once(struct dating *dating)
{
    const Strongroom__SupersededBackups *entry = &dating->superseded->entry;
    if (!dating->has_read_newest && entry->n_newest > 0 &&
        entry->newest[0]->kind == SR_ARCHIVE_FULL) {
        (void)read_date(dating, entry->newest[0]->sequence, entry->newest[0]->revision);
    }
    dating->has_read_newest = true;
}

/* A failure does not fail the survey, for which erasures wait. The newest come first, because a
 * lifecycle rule may have moved the oldest to cold storage. */
void sr_superseded_read_dates(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              struct sr_superseded *superseded)
{
    const Strongroom__KeptBackups *kept = sr_backup_kept(catalog, task->config->name);
    uint64_t cluster_id = superseded->entry.cluster_id;
    /* Nothing is deleted otherwise, and surveys are frequent while another cluster is running. */
    bool may_read = task->inputs.are_others_silent &&
                    sr_backup_remainder(catalog, &superseded->entry) == SR_REMAINDER_NONE;
    SR_AUTO(dating_close)
    struct dating dating = {.target = task->target, .catalog = catalog, .superseded = superseded};
    for (size_t i = superseded->full.size / sizeof(struct sr_retained); i-- > 0;) {
        struct sr_retained full;
        memcpy(&full, superseded->full.data + i * sizeof(full), sizeof(full));
        full.started_ms = known_date(kept, cluster_id, &full);
        if (full.started_ms == 0 && may_read && dating.failures < FAILURES_MAX) {
            read_newest_once(&dating);
            full.started_ms = read_date(&dating, full.sequence, full.revision);
        }
        memcpy(superseded->full.data + i * sizeof(full), &full, sizeof(full));
    }
}

/* ---- Retention ---- */

/* Whether the rules could keep a backup without a date that precedes the @count @later ones. At
 * best, it is the only one of its day, month, and year, as it is with the earliest possible date.
 */
static bool could_be_kept(const struct sr_config_backup *config, const struct sr_retained *later,
                          size_t count, uint64_t now_ms)
{
    SR_AUTO_PTR(sr_free) struct sr_retained *list = sr_calloc(count + 1, sizeof(*list));
    memcpy(list + 1, later, count * sizeof(*list));
    (void)sr_retention_decide(config, list, count + 1, now_ms);
    return list[0].keep;
}

/* Sets `keep` of each of expiry->full. The rules have decided on the @count @dated backups, which
 * begin with those of expiry->full that have a date. */
static void copy_decisions(const struct sr_config_backup *config, struct sr_expiry *expiry,
                           const struct sr_retained *dated, size_t count)
{
    size_t at = 0;
    bool keeps_undated = false; /* if one is kept, so are all later ones */
    for (size_t i = 0; i < expiry->full_count; i++) {
        if (expiry->full[i].started_ms != 0) {
            expiry->full[i] = dated[at++];
        } else {
            keeps_undated =
                keeps_undated || could_be_kept(config, dated + at, count - at, expiry->now_ms);
            expiry->full[i].keep = keeps_undated;
        }
    }
}

/* The retention rules decide on one list, in which this cluster's backups follow the superseded
 * ones. Otherwise the rules would keep the newest superseded backup forever. */
struct sr_expiry sr_expiry_of(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_superseded *superseded)
{
    const struct sr_config_backup *config = task->context->config;
    /* The earliest plausible time, so that a jump of the wall clock expires nothing. */
    uint64_t now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    uint64_t window_ms = config->retention.incremental_days * SR_DAY_MS;
    size_t theirs = superseded->full.size / sizeof(struct sr_retained);
    struct sr_expiry expiry = {.full = sr_calloc(theirs + 1, sizeof(*expiry.full)),
                               .full_count = theirs,
                               .now_ms = now_ms,
                               .before_ms = now_ms > window_ms ? now_ms - window_ms : 0};
    SR_AUTO_PTR(sr_free)
    struct sr_retained *list = sr_calloc(theirs + catalog->n_entry + 1, sizeof(*list));
    size_t count = 0;
    for (size_t i = 0; i < theirs; i++) {
        memcpy(&expiry.full[i], superseded->full.data + i * sizeof(*list), sizeof(*list));
        if (expiry.full[i].started_ms != 0) {
            list[count++] = expiry.full[i];
        }
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (strcmp(catalog->entry[i]->target, task->config->name) == 0) {
            list[count++] = sr_retained_of(catalog->entry[i]);
        }
    }
    (void)sr_retention_decide(config, list, count, now_ms);
    copy_decisions(config, &expiry, list, count);
    /* Without a tested backup, the bound is the first in the list. If that were an expired one,
     * it and its incremental backups would keep each other forever. */
    size_t expired = 0;
    while (expired < count && !list[expired].keep) {
        expired++;
    }
    expiry.before_revision =
        sr_retention_incremental_bound(config, list + expired, count - expired, now_ms);
    return expiry;
}

void sr_expiry_close(struct sr_expiry *expiry)
{
    sr_free(SR_TAKE(expiry->full));
}

/* Age alone is not enough, because a restore to a recent time needs all incremental backups since
 * the full one before it. The object's time suffices here, because a copy only delays the expiry.
 */
bool sr_expiry_includes(const struct sr_expiry *expiry, const struct sr_object_parts *parts,
                        const struct sr_target_object *object)
{
    return parts->revision < expiry->before_revision && object->modified_ms < expiry->before_ms;
}
