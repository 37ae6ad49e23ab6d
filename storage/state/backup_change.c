/* SPDX-License-Identifier: Apache-2.0
 *
 * Claims, and the backups that are made under them. A claim is one member's right to send
 * backups of one kind to one target.
 *
 *   claim ──► claimed ──renew──► claimed ──complete──► chain, entry    fail ──► chain
 *                 └──── claim that replaces (number, renewals) ────► claimed by another
 *
 * When another member takes a claim over, the old claim is gone. If the first member then reports
 * complete or fail, that is too late and changes nothing.
 */
#include "storage/state/backup_change.h"

#include <string.h>

#include "base/check.h"
#include "storage/keys/archive_key.h"
#include "storage/keys/curves.h"
#include "storage/state/backup_draft.h"

/* ---- What may be said ---- */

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
    return kind == SR_ARCHIVE_FULL || kind == SR_ARCHIVE_INCREMENTAL;
}

static char *empty_string(void)
{
    static char none[1];
    return none;
}

/* ---- Finding, editing ---- */

static size_t find_claim(const struct sr_backup_draft *draft, uint64_t number)
{
    size_t at = 0;
    while (at < draft->catalog.n_claim && draft->claims[at]->number != number) {
        at++;
    }
    return at;
}

static void edit_claim(struct sr_backup_draft *draft, size_t at)
{
    draft->claim = *draft->claims[at];
    draft->claims[at] = &draft->claim;
}

static void drop_claim(struct sr_backup_draft *draft, size_t at)
{
    draft->catalog.n_claim--;
    memmove(&draft->claims[at], &draft->claims[at + 1],
            (draft->catalog.n_claim - at) * sizeof(draft->claims[0]));
}

/* Whether @target would be one target more than the record may have. */
static bool exceeds_target_limit(const struct sr_backup_draft *draft, const char *target)
{
    size_t targets = 0;
    for (size_t i = 0; i < draft->catalog.n_chain; i++) {
        const char *own = draft->chains[i]->target;
        if (strcmp(own, target) == 0) {
            return false;
        }
        targets += i == 0 || strcmp(own, draft->chains[i - 1]->target) != 0;
    }
    return targets >= SR_BACKUP_TARGETS_MAX;
}

static void add_chain(struct sr_backup_draft *draft, char *target, uint32_t kind)
{
    size_t at = sr_backup_chain_position(draft, target, kind);
    sr_check(draft->catalog.n_chain < SR_BACKUP_CHAINS_MAX);
    memmove(&draft->chains[at + 1], &draft->chains[at],
            (draft->catalog.n_chain - at) * sizeof(draft->chains[0]));
    strongroom__offsite_chain__init(&draft->chain);
    draft->chain.target = target;
    draft->chain.kind = kind;
    draft->chain.claimed_sequence = draft->catalog.forgotten_sequence;
    draft->chains[at] = &draft->chain;
    draft->catalog.n_chain++;
}

/* ---- Claims ---- */

static void record_failure(struct sr_backup_draft *draft, uint64_t now_ms, char *reason)
{
    draft->chain.failed++;
    draft->chain.failed_ms = now_ms;
    draft->chain.failure = reason;
}

static void fill_claim(struct sr_backup_draft *draft, const Strongroom__OffsiteClaimChange *request)
{
    strongroom__offsite_claim__init(&draft->claim);
    draft->claim.target = request->target;
    draft->claim.kind = request->kind;
    draft->claim.number = ++draft->catalog.claims;
    draft->claim.member_id = request->member_id;
    draft->claim.token = request->token;
    draft->claim.sequence = ++draft->chain.claimed_sequence;
    draft->claim.begun_ms = request->now_ms;
    draft->changed = true;
}

static enum sr_api_error take_over(struct sr_backup_draft *draft, size_t at,
                                   const Strongroom__OffsiteClaimChange *request)
{
    static const char reason[] = "the member that shipped went away";
    const Strongroom__OffsiteClaim *before = draft->claims[at];
    if (before->member_id == request->member_id && before->token == request->token) {
        return SR_API_NONE; /* the same proposal, repeated */
    }
    if (before->number != request->replaces_number ||
        before->renewals != request->replaces_renewals) {
        return SR_API_BACKUP_CLAIMED;
    }
    if (!sr_backup_edit_chain(draft, request->target, request->kind)) {
        return SR_API_BACKUP_INVALID;
    }
    record_failure(draft, request->now_ms, sr_backup_copy_reason(draft, reason));
    fill_claim(draft, request);
    draft->claims[at] = &draft->claim;
    return SR_API_NONE;
}

static enum sr_api_error apply_claim(struct sr_backup_draft *draft,
                                      const Strongroom__OffsiteClaimChange *request)
{
    if (!is_valid_target(request->target) || !is_valid_kind(request->kind) || request->member_id == 0) {
        return SR_API_BACKUP_INVALID;
    }
    size_t at = sr_backup_claim_position(draft, request->target, request->kind);
    if (at < draft->catalog.n_claim &&
        sr_backup_compare(draft->claims[at]->target, draft->claims[at]->kind, request->target,
                          request->kind) == 0) {
        return take_over(draft, at, request);
    }
    if (request->replaces_number != 0) {
        return SR_API_BACKUP_CLAIMED; /* the claim to replace has ended meanwhile */
    }
    if (exceeds_target_limit(draft, request->target) ||
        (request->kind == SR_ARCHIVE_FULL && draft->catalog.n_entry == SR_BACKUP_ENTRIES_MAX)) {
        return SR_API_BACKUP_CATALOG_FULL;
    }
    if (!sr_backup_edit_chain(draft, request->target, request->kind)) {
        add_chain(draft, request->target, request->kind);
    }
    sr_check(draft->catalog.n_claim < SR_BACKUP_CHAINS_MAX); /* at most one for each chain */
    memmove(&draft->claims[at + 1], &draft->claims[at],
            (draft->catalog.n_claim - at) * sizeof(draft->claims[0]));
    draft->catalog.n_claim++;
    fill_claim(draft, request);
    draft->claims[at] = &draft->claim;
    return SR_API_NONE;
}

static enum sr_api_error apply_renew(struct sr_backup_draft *draft,
                                      const Strongroom__OffsiteRenew *renew)
{
    size_t at = find_claim(draft, renew->number);
    if (at == draft->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(draft, at);
    draft->claim.renewals++;
    draft->changed = true;
    return SR_API_NONE;
}

/* Set the place of a chain. Only before its first backup: later the place never changes. */
static enum sr_api_error apply_prefix(struct sr_backup_draft *draft,
                                      const Strongroom__OffsitePlace *prefix)
{
    size_t at = find_claim(draft, prefix->number);
    if (at == draft->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(draft, at);
    if (!sr_backup_edit_chain(draft, draft->claim.target, draft->claim.kind) ||
        draft->chain.last_sequence != 0 || prefix->after_sequence == UINT64_MAX ||
        prefix->place == 0) {
        return SR_API_BACKUP_INVALID;
    }
    draft->chain.place = prefix->place;
    draft->chain.first_sequence = prefix->after_sequence;
    if (prefix->after_sequence >= draft->claim.sequence) {
        draft->chain.claimed_sequence = prefix->after_sequence + 1;
        draft->claim.sequence = draft->chain.claimed_sequence;
    }
    draft->changed = true;
    return SR_API_NONE;
}

/* ---- Backups ---- */

static void add_entry(struct sr_backup_draft *draft, const Strongroom__OffsiteComplete *completion)
{
    const Strongroom__OffsiteClaim *claim = &draft->claim;
    size_t at = sr_backup_entry_position(draft, claim->target, claim->sequence);
    sr_check(draft->catalog.n_entry < SR_BACKUP_ENTRIES_MAX);
    memmove(&draft->entries[at + 1], &draft->entries[at],
            (draft->catalog.n_entry - at) * sizeof(draft->entries[0]));
    strongroom__offsite_entry__init(&draft->entry);
    draft->entry.target = claim->target;
    draft->entry.sequence = claim->sequence;
    draft->entry.member_id = claim->member_id;
    draft->entry.archive_id = completion->archive_id;
    draft->entry.manifest_sha256 = completion->manifest_sha256;
    draft->entry.revision = completion->until_revision;
    draft->entry.index = completion->index;
    draft->entry.size = completion->size;
    draft->entry.begun_ms = claim->begun_ms;
    draft->entry.ended_ms = completion->ended_ms;
    draft->entry.newest_change_ms = completion->dates_entry ? completion->newest_change_ms : 0;
    draft->entry.locked_until_ms = completion->locked_until_ms;
    draft->entry.state_hash = completion->state_hash;
    draft->entries[at] = &draft->entry;
    draft->catalog.n_entry++;
}

/* Remember since when backups are sealed for the current recovery keys. Whoever has only these keys
 * needs a snapshot from keys_since or later: the changes after an older one are partly sealed for
 * the old keys. If no keys were known before, they are taken to be the same. */
static void record_recovery_keys(Strongroom__OffsiteChain *chain, const ProtobufCBinaryData *keys)
{
    bool same = chain->keys.len == keys->len &&
                (keys->len == 0 || memcmp(chain->keys.data, keys->data, keys->len) == 0);
    if (!same) {
        chain->keys_since = chain->keys.len == 0 ? 0 : chain->until_revision;
        chain->keys = *keys;
    }
}

static void advance_chain(struct sr_backup_draft *draft, const Strongroom__OffsiteComplete *completion)
{
    Strongroom__OffsiteChain *chain = &draft->chain;
    record_recovery_keys(chain, &completion->keys);
    int64_t before = chain->until_revision;
    chain->last_sequence = draft->claim.sequence;
    chain->last_manifest_sha256 = completion->manifest_sha256;
    chain->until_revision = completion->until_revision;
    chain->audit_until = completion->audit_until;
    chain->ended_ms = completion->ended_ms;
    chain->newest_change_ms = completion->newest_change_ms;
    chain->completed++;
    chain->failure = empty_string();
    if (completion->since_revision > 0 && (chain->since_revision == 0 || completion->since_revision > before)) {
        chain->since_revision = completion->since_revision;
    }
    if (chain->kind == SR_ARCHIVE_INCREMENTAL) {
        chain->oldest_sequence =
            chain->oldest_sequence == 0 ? chain->last_sequence : chain->oldest_sequence;
        chain->objects++;
        chain->bytes += completion->size;
    }
}

static bool is_valid_completion(const Strongroom__OffsiteComplete *completion)
{
    return completion->archive_id.len == SR_ARCHIVE_ID_BYTES &&
           completion->manifest_sha256.len == SR_SHA256_BYTES && completion->until_revision >= 1 &&
           completion->size > 0 &&
           (completion->state_hash.len == 0 || completion->state_hash.len == SR_SHA256_BYTES) &&
           (completion->keys.len == 0 || completion->keys.len == SR_KEY_ID_BYTES);
}

/* Whether the chain already contains @completion. Then a member has repeated its proposal, as it did not
 * hear of the first result. With go_on the claim still exists, but it has moved on to the next
 * sequence, which is not the one of @completion. */
static bool is_duplicate(const Strongroom__OffsiteChain *chain,
                        const Strongroom__OffsiteComplete *completion)
{
    return chain->last_manifest_sha256.len == completion->manifest_sha256.len &&
           memcmp(chain->last_manifest_sha256.data, completion->manifest_sha256.data,
                  completion->manifest_sha256.len) == 0;
}

static enum sr_api_error apply_complete(struct sr_backup_draft *draft,
                                         const Strongroom__OffsiteComplete *completion)
{
    size_t at = find_claim(draft, completion->number);
    if (at == draft->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    edit_claim(draft, at);
    if (!is_valid_completion(completion) ||
        !sr_backup_edit_chain(draft, draft->claim.target, draft->claim.kind) ||
        completion->until_revision < draft->chain.until_revision) {
        return SR_API_BACKUP_INVALID;
    }
    if (is_duplicate(&draft->chain, completion)) {
        return SR_API_NONE;
    }
    if (draft->claim.kind == SR_ARCHIVE_FULL && draft->catalog.n_entry == SR_BACKUP_ENTRIES_MAX) {
        return SR_API_BACKUP_CATALOG_FULL;
    }
    sr_backup_compare_clocks(draft, completion);
    if (draft->claim.kind == SR_ARCHIVE_FULL) {
        add_entry(draft, completion);
    }
    advance_chain(draft, completion);
    if (completion->go_on) {
        draft->claim.sequence = ++draft->chain.claimed_sequence;
        draft->claim.begun_ms = completion->ended_ms;
        draft->claim.renewals++;
    } else {
        drop_claim(draft, at);
    }
    draft->changed = true;
    return SR_API_NONE;
}

static enum sr_api_error apply_fail(struct sr_backup_draft *draft,
                                     const Strongroom__OffsiteFail *fail)
{
    size_t at = find_claim(draft, fail->number);
    if (at == draft->catalog.n_claim) {
        return SR_API_BACKUP_CLAIM_LOST;
    }
    if (fail->reason[0] == 0 ||
        !sr_backup_edit_chain(draft, draft->claims[at]->target, draft->claims[at]->kind)) {
        return SR_API_BACKUP_INVALID;
    }
    record_failure(draft, fail->now_ms, sr_backup_copy_reason(draft, fail->reason));
    drop_claim(draft, at);
    draft->changed = true;
    return SR_API_NONE;
}

/* ---- All of it ---- */

static enum sr_api_error change_draft(struct sr_backup_draft *draft,
                                      const Strongroom__OffsiteChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_CLAIM:
        return apply_claim(draft, command->claim);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_RENEW:
        return apply_renew(draft, command->renew);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_COMPLETE:
        return apply_complete(draft, command->complete);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_FAIL:
        return apply_fail(draft, command->fail);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_PRUNE:
        return sr_backup_prune(draft, command->prune);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_PROVEN:
        return sr_backup_set_test_result(draft, command->proven);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_FORGET:
        return sr_backup_remove_target(draft, command->forget);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_MISSING:
        return sr_backup_set_missing(draft, command->missing);
    case STRONGROOM__OFFSITE_CHANGE__CHANGE_PLACE:
        return apply_prefix(draft, command->place);
    default:
        return SR_API_BACKUP_INVALID;
    }
}

enum sr_api_error sr_backup_execute(const Strongroom__OffsiteRecord *catalog,
                                   const Strongroom__OffsiteChange *command,
                                   struct sr_buf *ret_packed)
{
    sr_check(ret_packed->size == 0);
    struct sr_backup_draft draft;
    sr_backup_draft_init(&draft, catalog);
    enum sr_api_error error = change_draft(&draft, command);
    if (error == SR_API_NONE && draft.changed) {
        draft.catalog.epoch++;
        size_t size = strongroom__offsite_record__get_packed_size(&draft.catalog);
        (void)strongroom__offsite_record__pack(&draft.catalog, sr_buf_extend(ret_packed, size));
    }
    return error;
}
