/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands to the backup catalog, the replicated record of what is stored at each target (a
 * bucket or a directory). Exactly one member should upload each backup, and another must continue
 * if it fails, so the members coordinate through the catalog (decision 0020).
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
 * All times come from the commands, because every node must compute the same catalog. A command
 * edits a builder, which is discarded after an error, so a function may reject the command after it
 * has begun to edit.
 */
#include "storage/state/backup/backup_command.h"

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#include "base/check.h"
#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/interruption.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/series.h"
#include "storage/state/backup/used_targets.h"

/* The next catalog. It points into the current one and the command, copies only what changes, and
 * lives until it is packed. Its lists are sorted by target, then by kind or sequence. */
struct catalog_builder {
    Strongroom__BackupCatalog catalog;
    Strongroom__BackupClaim *claims[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupEntry *entries[SR_BACKUP_ENTRIES_MAX];
    Strongroom__SupersededBackups *superseded[SR_SUPERSEDED_MAX];
    struct sr_used_targets used;
    Strongroom__BackupClaim claim; /* the new version of the claim, chain or entry that changes */
    Strongroom__BackupChain chain;
    Strongroom__BackupChain other_chain; /* a command can change two chains of a target */
    Strongroom__ConsolidatedSeries series;
    Strongroom__BackupEntry entry;
    char reason[SR_BACKUP_REASON_BYTES_MAX + 1];
    /* If this stays false, the command succeeds without a new catalog or epoch. */
    bool changed;
};

/* @catalog must outlive @builder. Other threads share it, so it is never edited in place. It was
 * validated when it was loaded, and commands keep it valid, so only a bug fails the check. */
static void builder_init(struct catalog_builder *builder, const Strongroom__BackupCatalog *catalog)
{
    sr_check(sr_backup_catalog_is_valid(catalog));
    builder->catalog = *catalog;
    builder->catalog.claim = builder->claims;
    builder->catalog.chain = builder->chains;
    builder->catalog.entry = builder->entries;
    for (size_t i = 0; i < catalog->n_claim; i++) {
        builder->claims[i] = catalog->claim[i];
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        builder->chains[i] = catalog->chain[i];
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        builder->entries[i] = catalog->entry[i];
    }
    builder->changed = false;
}

/* Copies @reason, truncated at a character boundary if it is too long. The limit bounds the
 * catalog, which every change packs again. A protobuf string must remain valid UTF-8. */
static char *copy_reason(struct catalog_builder *builder, const char *reason)
{
    size_t size = strnlen(reason, sizeof(builder->reason));
    if (size > SR_BACKUP_REASON_BYTES_MAX) {
        size = SR_BACKUP_REASON_BYTES_MAX;
        /* In UTF-8, a byte of the form 10xxxxxx continues a character. */
        while (size > 0 && ((unsigned char)reason[size] & 0xc0u) == 0x80u) {
            size--;
        }
    }
    memcpy(builder->reason, reason, size);
    builder->reason[size] = 0;
    return builder->reason;
}

/* The position of a claim, chain or entry, or the position where it would be inserted. */
static size_t claim_position(const struct catalog_builder *builder, const char *target,
                             uint32_t kind)
{
    size_t at = 0;
    while (at < builder->catalog.n_claim &&
           sr_backup_compare(builder->claims[at]->target, builder->claims[at]->kind, target, kind) <
               0) {
        at++;
    }
    return at;
}

static size_t chain_position(const struct catalog_builder *builder, const char *target,
                             uint32_t kind)
{
    size_t at = 0;
    while (at < builder->catalog.n_chain &&
           sr_backup_compare(builder->chains[at]->target, builder->chains[at]->kind, target, kind) <
               0) {
        at++;
    }
    return at;
}

static bool has_chain(const struct catalog_builder *builder, size_t at, const char *target,
                      uint32_t kind)
{
    return at < builder->catalog.n_chain &&
           sr_backup_compare(builder->chains[at]->target, builder->chains[at]->kind, target,
                             kind) == 0;
}

/* Copies the chain of @target and @kind to builder->chain for editing. Returns false if absent. */
static bool edit_chain(struct catalog_builder *builder, const char *target, uint32_t kind)
{
    size_t at = chain_position(builder, target, kind);
    if (!has_chain(builder, at, target, kind)) {
        return false;
    }
    builder->chain = *builder->chains[at];
    builder->chains[at] = &builder->chain;
    return true;
}

/* The same for builder->other_chain, which it returns; NULL: there is no such chain. */
static Strongroom__BackupChain *edit_other_chain(struct catalog_builder *builder,
                                                 const char *target, uint32_t kind)
{
    size_t at = chain_position(builder, target, kind);
    if (!has_chain(builder, at, target, kind)) {
        return NULL;
    }
    builder->other_chain = *builder->chains[at];
    builder->chains[at] = &builder->other_chain;
    return &builder->other_chain;
}

static size_t entry_position(const struct catalog_builder *builder, const char *target,
                             uint64_t sequence)
{
    size_t at = 0;
    while (at < builder->catalog.n_entry) {
        int order = strcmp(builder->entries[at]->target, target);
        if (order > 0 || (order == 0 && builder->entries[at]->sequence >= sequence)) {
            break;
        }
        at++;
    }
    return at;
}

/* ---- Entries ---- */

/* Returns the sequence of the newest full backup of @target that has passed a restore test; 0 if
 * there is none. With @must_exist, backups that are missing at the target do not count. */
static uint64_t last_tested(const struct catalog_builder *builder, const char *target,
                            bool must_exist)
{
    uint64_t sequence = 0;
    for (size_t i = 0; i < builder->catalog.n_entry; i++) {
        const Strongroom__BackupEntry *entry = builder->entries[i];
        if (entry->test_passed && (!must_exist || entry->missing_ms == 0) &&
            strcmp(entry->target, target) == 0) {
            sequence = entry->sequence; /* they are in order */
        }
    }
    return sequence;
}

static bool is_listed(const Strongroom__BackupPrune *prune, uint64_t sequence)
{
    for (size_t i = 0; i < prune->n_sequence; i++) {
        if (prune->sequence[i] == sequence) {
            return true;
        }
    }
    return false;
}

/* Moves the time at which @entry was found missing to its chain, before the entry is removed. A
 * compliance report for a long period would otherwise omit the loss. */
static void remember_loss(struct catalog_builder *builder, const Strongroom__BackupEntry *entry)
{
    Strongroom__BackupChain *chain = edit_other_chain(builder, entry->target, SR_ARCHIVE_FULL);
    if (chain != NULL && entry->missing_ms > chain->lost_ms) {
        chain->lost_ms = entry->missing_ms;
    }
}

static void prune_entries(struct catalog_builder *builder, const Strongroom__BackupPrune *prune)
{
    size_t kept = 0;
    for (size_t i = 0; i < builder->catalog.n_entry; i++) {
        if (strcmp(builder->entries[i]->target, prune->target) == 0 &&
            is_listed(prune, builder->entries[i]->sequence)) {
            remember_loss(builder, builder->entries[i]);
            builder->changed = true;
        } else {
            builder->entries[kept++] = builder->entries[i];
        }
    }
    builder->catalog.n_entry = kept;
}

static uint64_t saturating_sub(uint64_t from, uint64_t by)
{
    return from > by ? from - by : 0;
}

/* The chain of incremental backups has the span that can be restored, also where consolidated ones
 * have replaced them. This makes it start after @revision, because one of those is gone. */
static void shorten_replaced_span(struct catalog_builder *builder, const char *target,
                                  int64_t revision)
{
    Strongroom__BackupChain *chain = edit_other_chain(builder, target, SR_ARCHIVE_INCREMENTAL);
    if (chain != NULL && chain->since_revision != 0 && revision > chain->since_revision) {
        chain->since_revision = revision;
    }
}

/* Records that the oldest incremental or consolidated backups are deleted. A repeated or outdated
 * command has no effect, because it would subtract the same objects again. */
static void prune_incrementals(struct catalog_builder *builder,
                               const Strongroom__BackupPrune *prune)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (!edit_chain(builder, prune->target,
                    prune->is_consolidated ? SR_ARCHIVE_CONSOLIDATED : SR_ARCHIVE_INCREMENTAL) ||
        chain->oldest_sequence == 0 || prune->incremental_before <= chain->oldest_sequence) {
        return;
    }
    if (prune->incremental_before > chain->last_sequence) {
        chain->oldest_sequence = 0; /* none is left */
        chain->objects = 0;
        chain->bytes = 0;
        chain->series = NULL;
    } else {
        chain->oldest_sequence = prune->incremental_before;
        /* The member has counted these in a listing of the target. That can include archives whose
         * completion was never recorded, and so exceed the chain's totals. */
        chain->objects = saturating_sub(chain->objects, prune->incremental_objects);
        chain->bytes = saturating_sub(chain->bytes, prune->incremental_bytes);
    }
    /* A subject key that only the deleted backups needed can now be removed (erasure/sweep.c). */
    if (!prune->is_consolidated) {
        chain->pruned_revision = prune->incremental_until;
    } else {
        chain->pruned_revision = prune->consolidated_since > chain->pruned_revision
                                     ? prune->consolidated_since
                                     : chain->pruned_revision;
        shorten_replaced_span(builder, prune->target, prune->incremental_until);
    }
    /* The span that can be restored without a gap now starts after the deleted backups. The value 0
     * means that the span is unknown, and a deletion does not make it known. */
    if (chain->since_revision != 0 && prune->incremental_until > chain->since_revision) {
        chain->since_revision = prune->incremental_until;
    }
    builder->changed = true;
}

/* Records that incremental backups are deleted before they expire. The member's catalog may be
 * outdated, so this checks that two consolidated backups still have their contents. The last one
 * stays, because a takeover and the next backup refer to it. */
static enum sr_api_error prune_replaced(struct catalog_builder *builder,
                                        const Strongroom__BackupPrune *prune)
{
    const Strongroom__ConsolidatedSeries *series =
        sr_backup_series(&builder->catalog, prune->target);
    Strongroom__BackupChain *chain = &builder->chain;
    if (series == NULL || prune->replaced_sequence <= series->first->sequence ||
        prune->replaced_sequence > series->next->sequence ||
        !edit_chain(builder, prune->target, SR_ARCHIVE_INCREMENTAL) ||
        prune->replaced_sequence >= chain->last_sequence) {
        return SR_API_BACKUP_INVALID;
    }
    if (prune->replaced_sequence > chain->replaced_sequence) {
        chain->replaced_sequence = prune->replaced_sequence;
        chain->objects = saturating_sub(chain->objects, prune->incremental_objects);
        chain->bytes = saturating_sub(chain->bytes, prune->incremental_bytes);
        builder->changed = true;
    }
    return SR_API_NONE;
}

/* Removes expired backups from the catalog. The member deletes their objects only after this has
 * succeeded, so the rejection here protects the last backup that is known to be restorable. */
static enum sr_api_error apply_prune(struct catalog_builder *builder,
                                     const Strongroom__BackupPrune *prune)
{
    if (prune->replaced_sequence != 0) {
        return prune_replaced(builder, prune);
    }
    if (prune->is_consolidated && prune->n_sequence > 0) {
        return SR_API_BACKUP_INVALID; /* that would change three chains */
    }
    /* A newer one that is missing stays too, because it may reappear. */
    uint64_t existing = last_tested(builder, prune->target, true);
    uint64_t newest = last_tested(builder, prune->target, false);
    if ((existing != 0 && is_listed(prune, existing)) ||
        (newest != 0 && is_listed(prune, newest))) {
        return SR_API_BACKUP_INVALID;
    }
    prune_entries(builder, prune);
    if (prune->incremental_before > 0) {
        prune_incrementals(builder, prune);
    }
    return SR_API_NONE;
}

/* Records the result of a trial restore, which counts only for the archive that was tested. */
static enum sr_api_error apply_test_result(struct catalog_builder *builder,
                                           const Strongroom__BackupRestoreTest *tested)
{
    size_t at = entry_position(builder, tested->target, tested->sequence);
    if (at == builder->catalog.n_entry ||
        strcmp(builder->entries[at]->target, tested->target) != 0 ||
        builder->entries[at]->sequence != tested->sequence ||
        builder->entries[at]->archive_id.len != tested->archive_id.len ||
        memcmp(builder->entries[at]->archive_id.data, tested->archive_id.data,
               tested->archive_id.len) != 0) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    /* In an entry, the time 0 means "never tested". A failure needs a reason, and a success must
     * have none. */
    if (tested->now_ms == 0 || tested->success != (tested->reason[0] == 0)) {
        return SR_API_BACKUP_INVALID;
    }
    builder->entry = *builder->entries[at];
    builder->entries[at] = &builder->entry;
    builder->entry.tested_ms = tested->now_ms;
    builder->entry.test_duration_ms = tested->duration_ms;
    builder->entry.test_passed = tested->success;
    builder->entry.test_failure = copy_reason(builder, tested->reason);
    builder->changed = true;
    return SR_API_NONE;
}

/* Incremental backups have no entries to mark, so the chain's span without a gap is shortened to
 * start after the missing one. The reporter's catalog may be outdated. The rejection shows it that
 * the backup was pruned, or that its loss is known, so that it raises no alert. */
static enum sr_api_error apply_missing_incremental(struct catalog_builder *builder,
                                                   const Strongroom__BackupMissing *missing)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (!edit_chain(builder, missing->target,
                    missing->is_consolidated ? SR_ARCHIVE_CONSOLIDATED : SR_ARCHIVE_INCREMENTAL) ||
        !sr_backup_is_expected(chain, missing->incremental_sequence)) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    /* One loss leaves no gap, but only the newest is reported, so there may be more. */
    if (missing->is_consolidated) {
        chain->series = NULL;
        shorten_replaced_span(builder, missing->target, missing->incremental_until);
    }
    /* The sequence identifies the loss, because a backup with only changes of access or audit
     * entries does not advance the revision. A full backup at lost_index or later repairs it. That
     * index never falls, or a harmless loss, which reports 0, would hide an earlier one. */
    chain->lost_sequence = missing->incremental_sequence;
    chain->lost_ms = missing->now_ms;
    if (missing->incremental_index > chain->lost_index) {
        chain->lost_index = missing->incremental_index;
    }
    if (missing->incremental_until > chain->since_revision) {
        chain->since_revision = missing->incremental_until;
    }
    builder->changed = true;
    return SR_API_NONE;
}

/* Records that a member did not find a backup at its target or, with now_ms 0, has found it
 * again. */
static enum sr_api_error apply_missing(struct catalog_builder *builder,
                                       const Strongroom__BackupMissing *missing)
{
    /* No full backup has the sequence 0, so it marks a report about an incremental one. */
    if (missing->sequence == 0) {
        return apply_missing_incremental(builder, missing);
    }
    size_t at = entry_position(builder, missing->target, missing->sequence);
    if (at == builder->catalog.n_entry ||
        strcmp(builder->entries[at]->target, missing->target) != 0 ||
        builder->entries[at]->sequence != missing->sequence) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    /* Only a transition is stored, so repeated reports keep the time of the first. */
    if ((builder->entries[at]->missing_ms != 0) != (missing->now_ms != 0)) {
        builder->entry = *builder->entries[at];
        builder->entry.missing_ms = missing->now_ms;
        builder->entries[at] = &builder->entry;
        builder->changed = true;
    }
    return SR_API_NONE;
}

/* Forgets a target that is no longer configured. The sequence numbers of a removed target are never
 * reused, since its objects may still exist. */
static enum sr_api_error apply_remove_target(struct catalog_builder *builder,
                                             const Strongroom__BackupRemoveTarget *removal)
{
    Strongroom__BackupCatalog *catalog = &builder->catalog;
    size_t claims = 0;
    size_t chains = 0;
    size_t entries = 0;
    for (size_t i = 0; i < catalog->n_claim; i++) {
        if (strcmp(builder->claims[i]->target, removal->target) != 0) {
            builder->claims[claims++] = builder->claims[i];
        }
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = builder->chains[i];
        if (strcmp(chain->target, removal->target) != 0) {
            builder->chains[chains++] = builder->chains[i];
        } else if (chain->claimed_sequence > catalog->removed_sequence) {
            catalog->removed_sequence = chain->claimed_sequence;
        }
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (strcmp(builder->entries[i]->target, removal->target) != 0) {
            builder->entries[entries++] = builder->entries[i];
        }
    }
    size_t superseded = 0;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (strcmp(catalog->superseded[i]->target, removal->target) != 0) {
            builder->superseded[superseded++] = catalog->superseded[i];
        } else if (sr_backup_remainder(catalog, catalog->superseded[i]) == SR_REMAINDER_UNREAD) {
            /* The target has backups of a superseded cluster, which may contain a legal hold that
             * this cluster lacks. Forgetting them would let erasures continue. */
            return SR_API_REMAINDER_UNREAD;
        }
    }
    if (chains == catalog->n_chain) { /* every claim and entry has a chain */
        return SR_API_BACKUP_NOT_FOUND;
    }
    catalog->n_claim = claims;
    catalog->n_chain = chains;
    catalog->n_entry = entries;
    catalog->superseded = builder->superseded;
    catalog->n_superseded = superseded;
    builder->changed = true;
    return SR_API_NONE;
}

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
static size_t find_claim(const struct catalog_builder *builder, uint64_t number)
{
    size_t at = 0;
    while (at < builder->catalog.n_claim && builder->claims[at]->number != number) {
        at++;
    }
    return at;
}

static void edit_claim(struct catalog_builder *builder, size_t at)
{
    builder->claim = *builder->claims[at];
    builder->claims[at] = &builder->claim;
}

static void drop_claim(struct catalog_builder *builder, size_t at)
{
    builder->catalog.n_claim--;
    memmove(&builder->claims[at], &builder->claims[at + 1],
            (builder->catalog.n_claim - at) * sizeof(builder->claims[0]));
}

/* Whether adding @target would exceed the catalog's target limit. That limit is what keeps the
 * chains and the claims within the arrays of the builder. */
static bool exceeds_target_limit(const struct catalog_builder *builder, const char *target)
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

static void add_chain(struct catalog_builder *builder, char *target, uint32_t kind)
{
    size_t at = chain_position(builder, target, kind);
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

static void record_failure(struct catalog_builder *builder, uint64_t now_ms, char *reason)
{
    builder->chain.failed++;
    builder->chain.failed_ms = now_ms;
    builder->chain.failure = reason;
}

/* Creates the claim for @request in builder->claim. builder->chain must already be its chain, from
 * which it gets the next sequence. */
static void fill_claim(struct catalog_builder *builder,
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
static enum sr_api_error take_over(struct catalog_builder *builder, size_t at,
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
    if (!edit_chain(builder, request->target, request->kind)) {
        return SR_API_BACKUP_INVALID;
    }
    record_failure(builder, request->now_ms, copy_reason(builder, reason));
    fill_claim(builder, request);
    builder->claims[at] = &builder->claim;
    return SR_API_NONE;
}

static enum sr_api_error apply_claim(struct catalog_builder *builder,
                                     const Strongroom__BackupClaimChange *request)
{
    if (!is_valid_target(request->target) || !is_valid_kind(request->kind) ||
        request->member_id == 0) {
        return SR_API_BACKUP_INVALID;
    }
    size_t at = claim_position(builder, request->target, request->kind);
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
    if (!edit_chain(builder, request->target, request->kind)) {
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

static enum sr_api_error apply_renew(struct catalog_builder *builder,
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
static enum sr_api_error apply_prefix(struct catalog_builder *builder,
                                      const Strongroom__BackupSetPrefix *prefix)
{
    size_t at = find_claim(builder, prefix->number);
    if (at == builder->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(builder, at);
    if (!edit_chain(builder, builder->claim.target, builder->claim.kind) ||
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

static void add_entry(struct catalog_builder *builder, const Strongroom__BackupComplete *completion)
{
    const Strongroom__BackupClaim *claim = &builder->claim;
    size_t at = entry_position(builder, claim->target, claim->sequence);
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
static void record_witness(struct catalog_builder *builder,
                           const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (completion->witnessed_index != 0 &&
        sr_used_targets_record(&builder->catalog, &builder->used, chain->target, completion) &&
        completion->witnessed_index > chain->witnessed_index) {
        chain->witnessed_index = completion->witnessed_index;
    }
}

/* Call it before the chain counts the backup. */
static void record_consolidation(struct catalog_builder *builder,
                                 const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (chain->kind == SR_ARCHIVE_CONSOLIDATED) {
        builder->series = sr_series_advance(chain->series, completion);
        chain->series = &builder->series;
        chain->consolidated_bytes += completion->size;
        if (chain->oldest_sequence == 0) {
            chain->pruned_revision = completion->since_revision;
        }
    } else if (chain->kind == SR_ARCHIVE_FULL) {
        Strongroom__BackupChain *consolidated =
            edit_other_chain(builder, chain->target, SR_ARCHIVE_CONSOLIDATED);
        if (consolidated != NULL) {
            chain->consolidated_bytes = consolidated->consolidated_bytes;
            /* A store that is no longer large makes no other, so its last failure would stay. */
            consolidated->failure = empty_string();
        }
    }
}

static void advance_chain(struct catalog_builder *builder,
                          const Strongroom__BackupComplete *completion)
{
    Strongroom__BackupChain *chain = &builder->chain;
    /* This needs until_revision of the previous backup, so it comes first. */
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
    chain->deletion_warning = copy_reason(builder, completion->deletion_warning);
    chain->subject_keys = completion->subject_keys;
    /* An incremental backup that starts after the end of the previous one leaves a gap. The span
     * that can be restored then starts again with this backup. */
    if (completion->since_revision > 0 &&
        (chain->since_revision == 0 || completion->since_revision > before)) {
        chain->since_revision = completion->since_revision;
    }
    record_consolidation(builder, completion);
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

static enum sr_api_error apply_complete(struct catalog_builder *builder,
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
        !edit_chain(builder, builder->claim.target, builder->claim.kind) ||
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

static enum sr_api_error apply_fail(struct catalog_builder *builder,
                                    const Strongroom__BackupFail *fail)
{
    size_t at = find_claim(builder, fail->number);
    if (at == builder->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    /* In a chain, an empty reason means that the last attempt has succeeded. */
    if (fail->reason[0] == 0 ||
        !edit_chain(builder, builder->claims[at]->target, builder->claims[at]->kind)) {
        return SR_API_BACKUP_INVALID;
    }
    record_failure(builder, fail->now_ms, copy_reason(builder, fail->reason));
    drop_claim(builder, at);
    builder->changed = true;
    return SR_API_NONE;
}

/* ---- Dispatch ---- */

static enum sr_api_error apply_to_builder(struct catalog_builder *builder,
                                          const Strongroom__BackupChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM:
        return apply_claim(builder, command->claim);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW:
        return apply_renew(builder, command->renew);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE:
        return apply_complete(builder, command->complete);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL:
        return apply_fail(builder, command->fail);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_PRUNE:
        return apply_prune(builder, command->prune);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST:
        return apply_test_result(builder, command->restore_test);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_REMOVE_TARGET:
        return apply_remove_target(builder, command->remove_target);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_MISSING:
        return apply_missing(builder, command->missing);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SET_PREFIX:
        return apply_prefix(builder, command->set_prefix);
    default:
        return SR_API_BACKUP_INVALID;
    }
}

enum sr_api_error sr_backup_execute(const Strongroom__BackupCatalog *catalog,
                                    const Strongroom__BackupChange *command,
                                    struct sr_buf *ret_packed)
{
    sr_check(ret_packed->size == 0);
    struct catalog_builder builder;
    builder_init(&builder, catalog);
    enum sr_api_error error = apply_to_builder(&builder, command);
    if (error == SR_API_NONE && builder.changed) {
        /* Every new catalog must have the next epoch. The store counts the versions that it
         * installs, but takes the count from this field when it loads one, and the two must
         * agree. */
        builder.catalog.epoch++;
        if (!sr_backup_catalog_is_valid(&builder.catalog)) {
            return SR_API_BACKUP_INVALID; /* no node could load it or apply a command to it */
        }
        sr_message_append(ret_packed, &builder.catalog.base);
    }
    return error;
}
