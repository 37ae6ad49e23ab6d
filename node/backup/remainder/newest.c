/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the manifests that stand for all backups of a superseded cluster at one target (decision
 * 0210).
 *
 * A takeover records the digests of the newest manifests that it has read, and those are inherited.
 * Anything else is a remainder, which must be kept, because it can have records or legal holds that
 * this cluster lacks. A month has up to 260,000 manifests, so a survey cannot read them all.
 *
 * An inherited manifest stands for the earlier backups of its own chain only. Each target has its
 * own chains with their own sequences, and any writer of this target can copy a manifest from
 * another one. If the highest sequence alone counted, that copy would hide a remainder. But the
 * signed manifest names the target that it was made for. So a walk goes through the manifests of
 * one kind, from the highest sequence down:
 *
 *   unread by any takeover        it is a remainder; stop
 *   native: made for this target  it stands for the rest; stop
 *   made for another target       it stands for that target's chain, which is skipped; continue
 *
 * The result is the manifest of which this cluster lacks the most. Usually the first is native, so
 * a survey reads one manifest of each kind, once. If the target has been renamed or copied, none is
 * native, and each survey reads those of all full backups. If they are all of one chain, that name
 * then counts as this target's for the incremental backups, of which there are too many to read.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/backup/remainder/survey.h"
#include "proto/message.h"
#include "storage/backup/restore/original.h"
#include "storage/encryption/signed.h"

/* The most chains of other targets that a walk skips. Any manifests that are left at that limit
 * count as a remainder. */
#define CHAINS_MAX ((size_t)2 * SR_BACKUP_TARGETS_MAX)

void sr_manifest_names_add(struct sr_manifest_names *names, const struct sr_object_parts *parts)
{
    struct sr_manifest_ring *ring =
        parts->kind == SR_ARCHIVE_FULL ? &names->full : &names->incremental;
    /* The listing is in ascending order, so the ring keeps the highest sequences. The revision of
     * an overwritten name is remembered, because run_walk must know whether it could have
     * mattered. */
    struct sr_object_parts *slot = &ring->list[ring->count++ % SR_SURVEY_MANIFESTS_MAX];
    if (slot->revision > ring->omitted_revision) {
        ring->omitted_revision = slot->revision;
    }
    *slot = *parts;
}

/* ---- One manifest ---- */

struct found {
    struct sr_object_parts parts;
    uint8_t sha256[SR_SHA256_BYTES];
    char chain[SR_BACKUP_NAME_BYTES_MAX + 1]; /* the target that it names; empty: it is invalid */
};

static void name_of(const struct sr_object_parts *parts, char ret[SR_OBJECT_NAME_BYTES_MAX])
{
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, ret);
}

/* Gives @found a substitute digest. No takeover has inherited it, so the object is a remainder. It
 * is the same in every survey, so `strongroom takeover discard` can cover it. */
static int use_digest_of_name(struct found *found, struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    name_of(&found->parts, name);
    found->chain[0] = 0;
    return sr_sha256(sr_bytes_of(name), found->sha256, err);
}

/* Any writer of the target can store an object with the name of the newest manifest. If it copied
 * an inherited one there, the digest of the content would hide a remainder. If the survey failed on
 * such an object, nothing could unblock the erasures. So whatever is not the manifest of its name
 * gets the digest of that name. */
static int read_manifest(struct sr_target *target, struct found *found, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    size_t size = 0;
    name_of(&found->parts, name);
    int status = sr_manifest_download(target, &found->parts, &data, &size, err);
    /* An oversized object is an invalid manifest, and no failure of the target. So is a deleted one
     * whose version is invalid, or which these credentials may not read. */
    bool is_hidden =
        found->parts.has_old_version && (status == SR_NOT_FOUND || status == SR_REJECTED);
    if (status != SR_LIMIT && !is_hidden) {
        SR_TRY(status);
        /* The signer need not be checked. A forged manifest has a digest that was never
         * inherited. */
        (void)sr_manifest_open((struct sr_bytes){data, size},
                               &(struct sr_manifest_expect){.name = name}, &manifest,
                               &(struct sr_err){0});
    }
    if (manifest == NULL) {
        return use_digest_of_name(found, err);
    }
    (void)snprintf(found->chain, sizeof(found->chain), "%s", manifest->body->target);
    return sr_sha256((struct sr_bytes){data, size}, found->sha256, err);
}

/* ---- The walk ---- */

struct walk {
    const struct sr_survey_task *task;
    const Strongroom__BackupCatalog *catalog;
    const Strongroom__SupersededBackups *known; /* from the last survey; NULL: there is none */
    const char *last_chain;                     /* the walk stops at a manifest of this one */
    int64_t min_revision;                       /* manifests of lower revisions are ignored */

    struct found heads[CHAINS_MAX]; /* the newest manifest of each chain so far */
    size_t head_count;
    bool is_stopped;
    struct found result; /* sequence 0: there is none */
    enum sr_remainder remainder;
};

/* A lifecycle rule may have moved an old manifest to cold storage, so a native one is read once.
 * The catalog does not record the chain of any other manifest, so those must be read again. */
static int get_manifest(const struct walk *walk, struct found *found, struct sr_err *err)
{
    for (size_t i = 0; walk->known != NULL && i < walk->known->n_newest; i++) {
        const Strongroom__ManifestDigest *known = walk->known->newest[i];
        if (known->is_native && known->kind == found->parts.kind &&
            known->sequence == found->parts.sequence && known->revision == found->parts.revision) {
            memcpy(found->sha256, known->sha256.data, SR_SHA256_BYTES);
            (void)snprintf(found->chain, sizeof(found->chain), "%s", walk->known->target);
            return SR_OK;
        }
    }
    return read_manifest(walk->task->target, found, err);
}

/* enum sr_remainder ascends by what this cluster lacks: nothing, only records (as after a restore
 * to an earlier point), or possibly legal holds too. This makes @found the result, unless this
 * cluster lacks more of one that was visited before. Among equals, the one that is visited last
 * wins, because the walk ends at the target's own manifest. */
static void consider(struct walk *walk, const struct found *found)
{
    enum sr_remainder remainder = sr_backup_remainder_of_digest(
        walk->catalog, (struct sr_bytes){found->sha256, SR_SHA256_BYTES});
    if (remainder >= walk->remainder) {
        walk->result = *found;
        walk->remainder = remainder;
    }
}

/* Reads one manifest, and considers it if it is the newest of its chain. */
static int visit(struct walk *walk, const struct sr_object_parts *parts, struct sr_err *err)
{
    struct found found = {.parts = *parts};
    SR_TRY(get_manifest(walk, &found, err));
    for (size_t i = 0; i < walk->head_count; i++) {
        if (strcmp(walk->heads[i].chain, found.chain) == 0) {
            return SR_OK;
        }
    }
    walk->heads[walk->head_count++] = found;
    consider(walk, &found);
    /* Nothing is worse than an unread remainder, so the rest cannot change the result. An invalid
     * manifest is inherited only after a discard, which has covered all that was there. */
    walk->is_stopped = walk->remainder == SR_REMAINDER_UNREAD || found.chain[0] == 0 ||
                       strcmp(found.chain, walk->last_chain) == 0;
    return SR_OK;
}

static int run_walk(struct walk *walk, const struct sr_manifest_ring *ring, struct sr_err *err)
{
    size_t omitted =
        ring->count > SR_SURVEY_MANIFESTS_MAX ? ring->count - SR_SURVEY_MANIFESTS_MAX : 0;
    size_t left = ring->count;
    while (left > omitted && !walk->is_stopped && walk->head_count < CHAINS_MAX) {
        const struct sr_object_parts *parts = &ring->list[--left % SR_SURVEY_MANIFESTS_MAX];
        if (parts->revision >= walk->min_revision) {
            SR_TRY(visit(walk, parts, err));
        }
    }
    bool has_more = left > omitted || (omitted > 0 && ring->omitted_revision >= walk->min_revision);
    /* The walk has reached a limit, and nothing shows that the other manifests are inherited. They
     * count as a remainder, or enough copies could hide one. The highest name stands for them, so a
     * discard does not cover a backup that is added later. */
    if (!walk->is_stopped && has_more) {
        struct found last = {.parts = ring->list[(ring->count - 1) % SR_SURVEY_MANIFESTS_MAX]};
        SR_TRY(use_digest_of_name(&last, err));
        consider(walk, &last);
    }
    return SR_OK;
}

/* ---- Both kinds ---- */

/* Adds @found to the entry for the catalog, unless the walk has found no manifest of its kind.
 * is_native lets the next survey reuse the digest (get_manifest). */
static void add_result(struct sr_superseded *superseded, const struct found *found)
{
    if (found->parts.sequence == 0) {
        return;
    }
    size_t at = superseded->entry.n_newest++;
    Strongroom__ManifestDigest *digest = &superseded->digests[at];
    memcpy(superseded->sha256[at], found->sha256, SR_SHA256_BYTES);
    strongroom__manifest_digest__init(digest);
    digest->kind = found->parts.kind;
    digest->sequence = found->parts.sequence;
    digest->revision = found->parts.revision;
    digest->sha256 = (ProtobufCBinaryData){SR_SHA256_BYTES, superseded->sha256[at]};
    digest->is_native = strcmp(found->chain, superseded->entry.target) == 0;
    superseded->newest[at] = digest;
}

int sr_superseded_find_newest(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_manifest_names *names,
                              struct sr_superseded *superseded, struct sr_err *err)
{
    const Strongroom__SupersededBackups *entry = &superseded->entry;
    sr_check(entry->n_newest == 0); /* the list has space for one manifest of each kind */
    struct walk full = {.task = task,
                        .catalog = catalog,
                        .known = sr_backup_superseded(catalog, entry->target, entry->cluster_id),
                        .last_chain = entry->target};
    struct walk incremental = full;
    SR_TRY(run_walk(&full, &names->full, err));
    /* A takeover does not open the incremental backups that precede the last full one. So those
     * have no inherited digest, and would be false remainders. With several chains, the lowest
     * revision counts, so that no chain's later backups are ignored. */
    for (size_t i = 0; i < full.head_count; i++) {
        if (i == 0 || full.heads[i].parts.revision < incremental.min_revision) {
            incremental.min_revision = full.heads[i].parts.revision;
        }
    }
    /* This covers a renamed target, whose manifests all have the old name. The walk would otherwise
     * continue to its limit, and report a false remainder. */
    if (full.head_count == 1) {
        incremental.last_chain = full.heads[0].chain;
    }
    SR_TRY(run_walk(&incremental, &names->incremental, err));
    /* The full backup must come first. objects.c looks for it there, to delete it last. */
    add_result(superseded, &full.result);
    add_result(superseded, &incremental.result);
    return SR_OK;
}
