/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks backup catalogues and answers questions about them. These functions only read the record
 * that the caller gives them.
 */
#include <string.h>

#include "proto/limits.h"
#include "storage/keys/curves.h"
#include "storage/state/backup_change.h"
#include "storage/state/backup_draft.h"
#include "storage/state/backups.h"

/* ---- Bounds ---- */

static bool is_list_of_chains(const Strongroom__OffsiteRecord *record)
{
    for (size_t i = 1; i < record->n_chain; i++) {
        if (sr_backup_compare(record->chain[i - 1]->target, record->chain[i - 1]->kind,
                              record->chain[i]->target, record->chain[i]->kind) >= 0) {
            return false;
        }
    }
    return record->n_chain <= SR_BACKUP_CHAINS_MAX;
}

/* Whether the claims are in order and each has a chain. So there are never more claims than
 * chains. */
static bool is_list_of_claims(const Strongroom__OffsiteRecord *record)
{
    size_t at = 0;
    for (size_t i = 0; i < record->n_claim; i++, at++) {
        const Strongroom__OffsiteClaim *claim = record->claim[i];
        while (at < record->n_chain &&
               sr_backup_compare(record->chain[at]->target, record->chain[at]->kind, claim->target,
                                 claim->kind) < 0) {
            at++;
        }
        if (at == record->n_chain ||
            sr_backup_compare(record->chain[at]->target, record->chain[at]->kind, claim->target,
                              claim->kind) != 0) {
            return false;
        }
    }
    return true;
}

static bool is_list_of_entries(const Strongroom__OffsiteRecord *record)
{
    for (size_t i = 1; i < record->n_entry; i++) {
        const Strongroom__OffsiteEntry *before = record->entry[i - 1];
        const Strongroom__OffsiteEntry *entry = record->entry[i];
        int order = strcmp(before->target, entry->target);
        if (order > 0 || (order == 0 && before->sequence >= entry->sequence)) {
            return false;
        }
    }
    return record->n_entry <= SR_BACKUP_ENTRIES_MAX;
}

static bool is_list_of_former(const Strongroom__OffsiteRecord *record)
{
    bool good = record->n_former <= SR_BACKUP_FORMER_MAX;
    for (size_t i = 0; good && i < record->n_former; i++) {
        const Strongroom__OffsiteFormer *former = record->former[i];
        good = former->public_key.len == SR_SIGNING_BYTES &&
               former->archive_kek_id.len == SR_KEY_ID_BYTES &&
               former->signature.len == SR_SIGNATURE_BYTES;
    }
    return good;
}

bool sr_backup_is_in_bounds(const Strongroom__OffsiteRecord *record)
{
    return record->epoch > 0 && record->public_key.len == SR_SIGNING_BYTES &&
           record->archive_kek_id.len == SR_KEY_ID_BYTES &&
           record->secret_sha256.len == SR_SHA256_BYTES && is_list_of_former(record) &&
           is_list_of_chains(record) && is_list_of_claims(record) && is_list_of_entries(record);
}

/* ---- Looking things up ---- */

const Strongroom__OffsiteClaim *sr_backup_claim(const Strongroom__OffsiteRecord *record,
                                                const char *target, uint32_t kind)
{
    for (size_t i = 0; i < record->n_claim; i++) {
        if (sr_backup_compare(record->claim[i]->target, record->claim[i]->kind, target, kind) ==
            0) {
            return record->claim[i];
        }
    }
    return NULL;
}

const Strongroom__OffsiteChain *sr_backup_chain(const Strongroom__OffsiteRecord *record,
                                                const char *target, uint32_t kind)
{
    for (size_t i = 0; i < record->n_chain; i++) {
        if (sr_backup_compare(record->chain[i]->target, record->chain[i]->kind, target, kind) ==
            0) {
            return record->chain[i];
        }
    }
    return NULL;
}

const Strongroom__OffsiteEntry *sr_backup_entry(const Strongroom__OffsiteRecord *record,
                                                const char *target, uint64_t sequence)
{
    for (size_t i = 0; i < record->n_entry; i++) {
        if (record->entry[i]->sequence == sequence &&
            strcmp(record->entry[i]->target, target) == 0) {
            return record->entry[i];
        }
    }
    return NULL;
}

uint64_t sr_backup_place(const Strongroom__OffsiteRecord *record, const char *target,
                         uint64_t cluster_id)
{
    const Strongroom__OffsiteChain *chain = sr_backup_chain(record, target, SR_ARCHIVE_FULL);
    return chain != NULL && chain->place != 0 ? chain->place : cluster_id;
}

#define DAY_MS UINT64_C(86400000)

int64_t sr_backup_shipped_until(const Strongroom__OffsiteRecord *record)
{
    int64_t least = INT64_MAX;
    uint64_t newest_ms = 0;
    for (size_t i = 0; i < record->n_chain; i++) {
        newest_ms = record->chain[i]->ended_ms > newest_ms ? record->chain[i]->ended_ms : newest_ms;
    }
    for (size_t i = 0; i < record->n_chain; i++) {
        const Strongroom__OffsiteChain *full = record->chain[i];
        const Strongroom__OffsiteChain *changes =
            sr_backup_chain(record, full->target, SR_ARCHIVE_CHANGES);
        const Strongroom__OffsiteChain *last =
            changes != NULL && changes->last_sequence > 0 ? changes : full;
        if (full->kind == SR_ARCHIVE_FULL && last->last_sequence > 0 &&
            last->ended_ms + DAY_MS >= newest_ms && last->until_revision < least) {
            least = last->until_revision;
        }
    }
    return least;
}

const Strongroom__OffsiteEntry *sr_backup_newest(const Strongroom__OffsiteRecord *record,
                                                 const char *target, bool proven)
{
    for (size_t i = record->n_entry; i > 0; i--) {
        const Strongroom__OffsiteEntry *entry = record->entry[i - 1];
        if (strcmp(entry->target, target) == 0 && (entry->proven || !proven)) {
            return entry;
        }
    }
    return NULL;
}

bool sr_backup_watch_look(struct sr_backup_watch *watch, const Strongroom__OffsiteClaim *claim,
                          uint64_t now_ns, uint64_t ttl_ns)
{
    if (claim == NULL) {
        *watch = (struct sr_backup_watch){0};
        return false;
    }
    if (watch->number != claim->number || watch->renewals != claim->renewals) {
        *watch = (struct sr_backup_watch){
            .number = claim->number, .renewals = claim->renewals, .since_ns = now_ns};
        return false;
    }
    return now_ns - watch->since_ns >= ttl_ns;
}

uint64_t sr_backup_audit_since(const Strongroom__OffsiteRecord *record, const char *target,
                               int64_t since)
{
    const Strongroom__OffsiteChain *chain = sr_backup_chain(record, target, SR_ARCHIVE_CHANGES);
    if (chain == NULL || chain->last_sequence == 0 || chain->until_revision != since) {
        chain = sr_backup_chain(record, target, SR_ARCHIVE_FULL);
    }
    return chain == NULL ? 0 : chain->audit_until;
}

uint64_t sr_backup_audit_until(const Strongroom__OffsiteRecord *record, const char *target,
                               bool with_changes)
{
    const Strongroom__OffsiteChain *changes =
        with_changes ? sr_backup_chain(record, target, SR_ARCHIVE_CHANGES) : NULL;
    return sr_backup_audit_since(record, target, changes == NULL ? 0 : changes->until_revision);
}
