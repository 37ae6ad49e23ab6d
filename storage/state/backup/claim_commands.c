/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands of a member that makes a backup to the catalog, the replicated record of
 * what is stored at each target (a bucket or a directory). Exactly one member should upload each
 * backup, and another must continue if it fails, so the members coordinate through the catalog
 * (decision 0020).
 *
 * A claim is one member's exclusive right to upload backups of one kind (full, incremental, or
 * consolidated) to one target. A chain records the progress of that kind at that target. Each full
 * backup also has an entry, whereas the many others are only counted in their chain.
 *
 *    claim ──► claimed ──renew──► claimed ──complete──► chain, entry    fail ──► chain
 *                  └──── claim that replaces (number, renewals) ────► claimed by another
 *
 * When another member takes over a claim, a later completion or failure from the previous holder
 * changes nothing.
 *
 * Each backup has a sequence number, which is part of its objects' names. A chain never assigns one
 * twice, so a holder that was replaced without noticing cannot overwrite its successor's objects.
 * All times come from the commands, because every node must compute the same catalog.
 */
#include <string.h>

#include "base/check.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/catalog_builder.h"
#include "storage/state/backup/interruption.h"
#include "storage/state/backup/series.h"

/* ---- Validation ---- */

static bool is_valid_target(const char *name)
{
    size_t size = strlen(name);
    for (size_t i = 0; i < size; i++) {
        if (name[i] <= ' ' || name[i] > '~') {
            return false;
        }
    }
    return size > 0 && size <= SR_BACKUP_NAME_BYTES_MAX;
}

static bool is_valid_kind(uint32_t kind)
{
    return kind == SR_ARCHIVE_FULL || kind == SR_ARCHIVE_INCREMENTAL ||
           kind == SR_ARCHIVE_CONSOLIDATED;
}

/* Returns "" for a string field of protobuf-c, which is not const. */
static char *empty_string(void)
{
    static char none[1];
    return none;
}

/* ---- Finding, editing ---- */

/* Returns n_claim if the claim was released or replaced. Numbers are never reused, so the command
 * of a former holder cannot match a later claim. */
static size_t find_claim(const struct sr_catalog_builder *builder, uint64_t number)
{
    size_t at = 0;
    while (at < builder->catalog.n_claim && builder->claims[at]->number != number) {
        at++;
    }
    return at;
}

static void edit_claim(struct sr_catalog_builder *builder, size_t at)
{
    builder->claim = *builder->claims[at];
    builder->claims[at] = &builder->claim;
}

static void drop_claim(struct sr_catalog_builder *builder, size_t at)
{
    builder->catalog.n_claim--;
    memmove(&builder->claims[at], &builder->claims[at + 1],
            (builder->catalog.n_claim - at) * sizeof(builder->claims[0]));
}

/* Whether adding @target would exceed the catalog's target limit. That limit is what keeps the
 * chains and the claims within the arrays of the builder. */
static bool exceeds_target_limit(const struct sr_catalog_builder *builder, const char *target)
{
    size_t targets = 0;
    for (size_t i = 0; i < builder->catalog.n_chain; i++) {
        const char *own = builder->chains[i]->target;
        if (strcmp(own, target) == 0) {
            return false;
        }
        targets += i == 0 || strcmp(own, builder->chains[i - 1]->target) != 0;
    }
    return targets >= SR_BACKUP_TARGETS_MAX;
}

static void add_chain(struct sr_catalog_builder *builder, char *target, uint32_t kind)
{
    size_t at = sr_builder_chain_position(builder, target, kind);
    sr_check(builder->catalog.n_chain < SR_BACKUP_CHAINS_MAX);
    memmove(&builder->chains[at + 1], &builder->chains[at],
            (builder->catalog.n_chain - at) * sizeof(builder->chains[0]));
    strongroom__backup_chain__init(&builder->chain);
    builder->chain.target = target;
    builder->chain.kind = kind;
    /* The target may have been removed and added again, and still have its old objects. */
    builder->chain.claimed_sequence = builder->catalog.removed_sequence;
    builder->chain.first_sequence = builder->catalog.removed_sequence;
    builder->chains[at] = &builder->chain;
    builder->catalog.n_chain++;
}

/* ---- Claims ---- */

static void record_failure(struct sr_catalog_builder *builder, uint64_t now_ms, char *reason)
{
    builder->chain.failed++;
    builder->chain.failed_ms = now_ms;
    builder->chain.failure = reason;
}

/* Creates the claim for @request in builder->claim. builder->chain must already be its chain, from
 * which it gets the next sequence. */
static void fill_claim(struct sr_catalog_builder *builder,
                       const Strongroom__BackupClaimChange *request)
{
    strongroom__backup_claim__init(&builder->claim);
    builder->claim.target = request->target;
    builder->claim.kind = request->kind;
    builder->claim.number = ++builder->catalog.claims;
    builder->claim.member_id = request->member_id;
    builder->claim.token = request->token;
    builder->claim.sequence = ++builder->chain.claimed_sequence;
    builder->claim.started_ms = request->now_ms;
    builder->changed = true;
}

/* Handles a @request for the target and kind of the existing claim at position @at. */
static enum sr_api_error take_over(struct sr_catalog_builder *builder, size_t at,
                                   const Strongroom__BackupClaimChange *request)
{
    static const char reason[] = SR_BACKUP_HOLDER_SILENT;
    const Strongroom__BackupClaim *before = builder->claims[at];
    /* Each backup job has a random token. By the member ID alone, a restarted member would take
     * the claim of its previous process for its own, and reuse its sequence. */
    if (before->member_id == request->member_id && before->token == request->token) {
        return SR_API_NONE; /* the same proposal, repeated */
    }
    /* A claim has no deadline, because clocks differ. Instead, the requester names the number and
     * the renewal count that it has seen. It first waits until they have been unchanged for a
     * timeout, unless the holder is a removed member or its own earlier job. If either differs now,
     * the holder is alive, or another member has already replaced it. */
    if (before->number != request->replaces_number ||
        before->renewals != request->replaces_renewals) {
        return SR_API_BACKUP_CLAIMED;
    }
    if (!sr_builder_edit_chain(builder, request->target, request->kind)) {
        return SR_API_BACKUP_INVALID;
    }
    record_failure(builder, request->now_ms, sr_builder_copy_reason(builder, reason));
    fill_claim(builder, request);
    builder->claims[at] = &builder->claim;
    return SR_API_NONE;
}

enum sr_api_error sr_builder_claim(struct sr_catalog_builder *builder,
                                   const Strongroom__BackupClaimChange *request)
{
    if (!is_valid_target(request->target) || !is_valid_kind(request->kind) ||
        request->member_id == 0) {
        return SR_API_BACKUP_INVALID;
    }
    size_t at = sr_builder_claim_position(builder, request->target, request->kind);
    if (at < builder->catalog.n_claim &&
        sr_backup_compare(builder->claims[at]->target, builder->claims[at]->kind, request->target,
                          request->kind) == 0) {
        return take_over(builder, at, request);
    }
    /* The claim to replace is gone, so the requester has decided from an outdated catalog. The
     * backup may no longer be due. */
    if (request->replaces_number != 0) {
        return SR_API_BACKUP_CLAIMED;
    }
    /* A full list of entries would reject the completion, so this saves the upload. Incremental
     * backups need no entry, and continue. */
    if (exceeds_target_limit(builder, request->target) ||
        (request->kind == SR_ARCHIVE_FULL && builder->catalog.n_entry == SR_BACKUP_ENTRIES_MAX)) {
        return SR_API_BACKUP_CATALOG_FULL;
    }
    if (!sr_builder_edit_chain(builder, request->target, request->kind)) {
        add_chain(builder, request->target, request->kind);
    }
    sr_check(builder->catalog.n_claim < SR_BACKUP_CHAINS_MAX); /* at most one for each chain */
    memmove(&builder->claims[at + 1], &builder->claims[at],
            (builder->catalog.n_claim - at) * sizeof(builder->claims[0]));
    builder->catalog.n_claim++;
    fill_claim(builder, request);
    builder->claims[at] = &builder->claim;
    return SR_API_NONE;
}

enum sr_api_error sr_builder_renew(struct sr_catalog_builder *builder,
                                   const Strongroom__BackupRenew *renew)
{
    size_t at = find_claim(builder, renew->number);
    if (at == builder->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(builder, at);
    builder->claim.renewals++;
    builder->changed = true;
    return SR_API_NONE;
}

/* Sets the ID under which a chain stores its objects, after the holder of the claim has listed the
 * target. That is not the cluster's ID if another signer has backups there (decision 0036). This is
 * allowed only before the chain's first backup, which would not be found under a new prefix. The
 * prefix 0 is rejected because it means "not listed yet", and the highest sequence because the next
 * one would wrap around. */
enum sr_api_error sr_builder_set_prefix(struct sr_catalog_builder *builder,
                                        const Strongroom__BackupSetPrefix *prefix)
{
    size_t at = find_claim(builder, prefix->number);
    if (at == builder->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(builder, at);
    if (!sr_builder_edit_chain(builder, builder->claim.target, builder->claim.kind) ||
        builder->chain.last_sequence != 0 || prefix->after_sequence == UINT64_MAX ||
        prefix->prefix_id == 0) {
        return SR_API_BACKUP_INVALID;
    }
    builder->chain.prefix_id = prefix->prefix_id;
    /* Pruning deletes this chain's unfinished backups, which the catalog lacks. It must not mistake
     * the existing ones for those. */
    if (prefix->after_sequence > builder->chain.first_sequence) {
        builder->chain.first_sequence = prefix->after_sequence;
    }
    /* Continue after the highest sequence at the target, so that no existing object is
     * overwritten. */
    if (prefix->after_sequence >= builder->claim.sequence) {
        builder->chain.claimed_sequence = prefix->after_sequence + 1;
        builder->claim.sequence = builder->chain.claimed_sequence;
    }
    builder->changed = true;
    return SR_API_NONE;
}

/* ---- Backups ---- */

static void add_entry(struct sr_catalog_builder *builder,
                      const Strongroom__BackupComplete *completion)
{
    const Strongroom__BackupClaim *claim = &builder->claim;
    size_t at = sr_builder_entry_position(builder, claim->target, claim->sequence);
    sr_check(builder->catalog.n_entry < SR_BACKUP_ENTRIES_MAX);
    memmove(&builder->entries[at + 1], &builder->entries[at],
            (builder->catalog.n_entry - at) * sizeof(builder->entries[0]));
    strongroom__backup_entry__init(&builder->entry);
    builder->entry.target = claim->target;
    builder->entry.sequence = claim->sequence;
    builder->entry.member_id = claim->member_id;
    builder->entry.archive_id = completion->archive_id;
    builder->entry.manifest_sha256 = completion->manifest_sha256;
    builder->entry.revision = completion->until_revision;
    builder->entry.index = completion->index;
    builder->entry.size = completion->size;
    builder->entry.started_ms = claim->started_ms;
    builder->entry.finished_ms = completion->finished_ms;
    builder->entry.newest_change_ms = completion->newest_change_ms;
    builder->entry.locked_until_ms = completion->locked_until_ms;
    builder->entry.state_hash = completion->state_hash;
    builder->entries[at] = &builder->entry;
    builder->catalog.n_entry++;
}

/* Records since when backups are encrypted for the current recovery keys. A restore with only these
 * keys needs a full backup from keys_since or later, because the incremental backups after an older
 * one are partly encrypted for the old keys. If no keys were known before, they are assumed to be
 * the same. */
static void record_recovery_keys(Strongroom__BackupChain *chain, const ProtobufCBinaryData *keys)
{
    bool same = chain->keys.len == keys->len &&
                (keys->len == 0 || memcmp(chain->keys.data, keys->data, keys->len) == 0);
    if (!same) {
        chain->keys_since = chain->keys.len == 0 ? 0 : chain->until_revision;
        chain->keys = *keys;
    }
}

/* Records the log index up to which the target has witnessed the changes of access, which means
 * that a takeover would find them there (decision 0204). The index is 0 if the member could not
 * check for a newer cluster after the upload.
 *
 * A target that has moved keeps its name and its chains. A backup at its dropped address must not
 * count, because the new address may lack those changes. */
static void record_witness(struct sr_catalog_builder *builder,
                           const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (completion->witnessed_index != 0 &&
        sr_used_targets_record(&builder->catalog, &builder->used, chain->target, completion) &&
        completion->witnessed_index > chain->witnessed_index) {
        chain->witnessed_index = completion->witnessed_index;
    }
}

/* A restore that stops within a consolidated backup has to estimate the compaction at that point.
 * The largest step keeps a mistaken compaction, which it may be meant to undo, out of that
 * estimate. */
static void record_compaction(struct sr_catalog_builder *builder,
                              const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    const Strongroom__ConsolidatedSeries *series =
        sr_backup_series(&builder->catalog, chain->target);
    const Strongroom__CompactionStep *largest = chain->largest_step;
    int64_t size = completion->compact_revision - chain->compact_revision;
    if (series != NULL && size > 0 &&
        (largest == NULL || largest->revision <= series->next->revision || size > largest->size)) {
        strongroom__compaction_step__init(&builder->step);
        builder->step.revision = chain->until_revision;
        builder->step.compact_revision = chain->compact_revision;
        builder->step.size = size;
        chain->largest_step = &builder->step;
    }
    chain->compact_revision = completion->compact_revision;
}

/* Call it while the chain still describes the previous backup. */
static void record_consolidation(struct sr_catalog_builder *builder,
                                 const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (chain->kind == SR_ARCHIVE_CONSOLIDATED) {
        builder->series = sr_series_advance(chain->series, completion);
        chain->series = &builder->series;
        chain->previous_manifest_sha256 = chain->last_manifest_sha256;
        chain->consolidated_bytes += completion->size;
        if (chain->oldest_sequence == 0) {
            chain->pruned_revision = completion->since_revision;
        }
    } else if (chain->kind == SR_ARCHIVE_INCREMENTAL) {
        record_compaction(builder, completion);
    } else {
        Strongroom__BackupChain *consolidated =
            sr_builder_edit_other_chain(builder, chain->target, SR_ARCHIVE_CONSOLIDATED);
        if (consolidated != NULL) {
            chain->consolidated_bytes = consolidated->consolidated_bytes;
            /* A store that is no longer large makes no other, so its last failure would stay. */
            consolidated->failure = empty_string();
        }
    }
}

static void advance_chain(struct sr_catalog_builder *builder,
                          const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    /* These need the previous backup, so they come first. */
    record_consolidation(builder, completion);
    record_recovery_keys(chain, &completion->keys);
    int64_t before = chain->until_revision;
    /* Unlike since_revision, this does not advance at a gap. The backups before a gap stay
     * readable, and an erasure must know whether they can have its subject's records. */
    if (chain->last_sequence == 0) {
        chain->start_revision = completion->since_revision;
    }
    chain->last_sequence = builder->claim.sequence;
    chain->last_index = completion->index;
    chain->last_manifest_sha256 = completion->manifest_sha256;
    chain->until_revision = completion->until_revision;
    /* The target may have backups up to this revision that the catalog lacks. The subject keys that
     * they may need are kept (erasure/sweep.c). */
    chain->unlisted_revision = completion->unlisted_revision;
    /* The next incremental backup continues the audit log after audit_until. Audit entries at the
     * target are deleted only up to audit_expired, or a verification would report them as lost. */
    chain->audit_until = completion->audit_until;
    chain->audit_expired = completion->audit_expired;
    record_witness(builder, completion);
    chain->finished_ms = completion->finished_ms;
    chain->newest_change_ms = completion->newest_change_ms;
    chain->completed++;
    chain->failure = empty_string();
    chain->deletion_warning = sr_builder_copy_reason(builder, completion->deletion_warning);
    chain->subject_keys = completion->subject_keys;
    /* An incremental backup that starts after the end of the previous one leaves a gap. The span
     * that can be restored then starts again with this backup. */
    if (completion->since_revision > 0 &&
        (chain->since_revision == 0 || completion->since_revision > before)) {
        chain->since_revision = completion->since_revision;
    }
    if (chain->kind != SR_ARCHIVE_FULL) {
        chain->oldest_sequence =
            chain->oldest_sequence == 0 ? chain->last_sequence : chain->oldest_sequence;
        chain->objects++;
        chain->bytes += completion->size;
    }
}

static bool is_valid_completion(const Strongroom__BackupComplete *completion)
{
    return completion->archive_id.len == SR_ARCHIVE_ID_BYTES &&
           completion->manifest_sha256.len == SR_SHA256_BYTES && completion->until_revision >= 1 &&
           strlen(completion->subject_keys) < SR_TARGET_TITLE_MAX + SR_TARGET_NAME_MAX &&
           completion->size > 0 && completion->witnessed_index <= completion->index &&
           (completion->state_hash.len == 0 || completion->state_hash.len == SR_SHA256_BYTES) &&
           (completion->keys.len == 0 || completion->keys.len == SR_KEY_ID_BYTES);
}

/* Whether the chain already contains @completion, because a member missed the result and proposed
 * it again. With keep_claim the claim still exists, but has advanced past the sequence of
 * @completion. */
static bool is_duplicate(const Strongroom__BackupChain *chain,
                         const Strongroom__BackupComplete *completion)
{
    return chain->last_manifest_sha256.len == completion->manifest_sha256.len &&
           memcmp(chain->last_manifest_sha256.data, completion->manifest_sha256.data,
                  completion->manifest_sha256.len) == 0;
}

enum sr_api_error sr_builder_complete(struct sr_catalog_builder *builder,
                                      const Strongroom__BackupComplete *completion)
{
    size_t at = find_claim(builder, completion->number);
    if (at == builder->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(builder, at);
    /* The last backup of a chain counts as its newest state, so the revision must not fall. It may
     * stay equal, because changes of access and audit entries do not advance it. */
    if (!is_valid_completion(completion) ||
        !sr_builder_edit_chain(builder, builder->claim.target, builder->claim.kind) ||
        completion->until_revision < builder->chain.until_revision ||
        (builder->claim.kind == SR_ARCHIVE_CONSOLIDATED && completion->start == NULL)) {
        return SR_API_BACKUP_INVALID;
    }
    if (is_duplicate(&builder->chain, completion)) {
        return SR_API_NONE;
    }
    /* A claim reserves no entry, so backups to other targets may have filled the list since. */
    if (builder->claim.kind == SR_ARCHIVE_FULL &&
        builder->catalog.n_entry == SR_BACKUP_ENTRIES_MAX) {
        return SR_API_BACKUP_CATALOG_FULL;
    }
    if (builder->claim.kind == SR_ARCHIVE_FULL) {
        add_entry(builder, completion);
    }
    advance_chain(builder, completion);
    if (completion->keep_claim) {
        /* The holder continues with its next backup without another command. The completion shows
         * that it is alive, and so counts as a renewal. */
        builder->claim.sequence = ++builder->chain.claimed_sequence;
        builder->claim.started_ms = completion->finished_ms;
        builder->claim.renewals++;
    } else {
        drop_claim(builder, at);
    }
    builder->changed = true;
    return SR_API_NONE;
}

enum sr_api_error sr_builder_fail(struct sr_catalog_builder *builder,
                                  const Strongroom__BackupFail *fail)
{
    size_t at = find_claim(builder, fail->number);
    if (at == builder->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    /* In a chain, an empty reason means that the last attempt has succeeded. */
    if (fail->reason[0] == 0 ||
        !sr_builder_edit_chain(builder, builder->claims[at]->target, builder->claims[at]->kind)) {
        return SR_API_BACKUP_INVALID;
    }
    record_failure(builder, fail->now_ms, sr_builder_copy_reason(builder, fail->reason));
    drop_claim(builder, at);
    builder->changed = true;
    return SR_API_NONE;
}
