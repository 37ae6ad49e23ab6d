/* SPDX-License-Identifier: Apache-2.0
 *
 * Starting a draft, and finding positions in its lists. The lists are sorted by target, then by
 * kind or by sequence.
 */
#include "storage/state/backup_draft.h"

#include <string.h>

#include "base/check.h"
#include "storage/state/backup_change.h"

void sr_backup_draft_init(struct sr_backup_draft *draft, const Strongroom__OffsiteRecord *catalog)
{
    sr_check(sr_backup_catalog_is_valid(catalog));
    draft->catalog = *catalog;
    draft->catalog.claim = draft->claims;
    draft->catalog.chain = draft->chains;
    draft->catalog.entry = draft->entries;
    for (size_t i = 0; i < catalog->n_claim; i++) {
        draft->claims[i] = catalog->claim[i];
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        draft->chains[i] = catalog->chain[i];
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        draft->entries[i] = catalog->entry[i];
    }
    draft->changed = false;
}

char *sr_backup_copy_reason(struct sr_backup_draft *draft, const char *reason)
{
    size_t size = strnlen(reason, sizeof(draft->reason));
    if (size > SR_BACKUP_REASON_BYTES_MAX) {
        size = SR_BACKUP_REASON_BYTES_MAX;
        while (size > 0 && ((unsigned char)reason[size] & 0xc0u) == 0x80u) {
            size--;
        }
    }
    memcpy(draft->reason, reason, size);
    draft->reason[size] = 0;
    return draft->reason;
}

int sr_backup_compare(const char *target, uint32_t kind, const char *other, uint32_t other_kind)
{
    int order = strcmp(target, other);
    return order != 0 ? order : (kind > other_kind) - (kind < other_kind);
}

size_t sr_backup_claim_position(const struct sr_backup_draft *draft, const char *target, uint32_t kind)
{
    size_t at = 0;
    while (at < draft->catalog.n_claim &&
           sr_backup_compare(draft->claims[at]->target, draft->claims[at]->kind, target, kind) <
               0) {
        at++;
    }
    return at;
}

size_t sr_backup_chain_position(const struct sr_backup_draft *draft, const char *target, uint32_t kind)
{
    size_t at = 0;
    while (at < draft->catalog.n_chain &&
           sr_backup_compare(draft->chains[at]->target, draft->chains[at]->kind, target, kind) <
               0) {
        at++;
    }
    return at;
}

static bool has_chain(const struct sr_backup_draft *draft, size_t at, const char *target,
                      uint32_t kind)
{
    return at < draft->catalog.n_chain &&
           sr_backup_compare(draft->chains[at]->target, draft->chains[at]->kind, target, kind) == 0;
}

bool sr_backup_edit_chain(struct sr_backup_draft *draft, const char *target, uint32_t kind)
{
    size_t at = sr_backup_chain_position(draft, target, kind);
    if (!has_chain(draft, at, target, kind)) {
        return false;
    }
    draft->chain = *draft->chains[at];
    draft->chains[at] = &draft->chain;
    return true;
}

size_t sr_backup_entry_position(const struct sr_backup_draft *draft, const char *target,
                             uint64_t sequence)
{
    size_t at = 0;
    while (at < draft->catalog.n_entry) {
        int order = strcmp(draft->entries[at]->target, target);
        if (order > 0 || (order == 0 && draft->entries[at]->sequence >= sequence)) {
            break;
        }
        at++;
    }
    return at;
}
