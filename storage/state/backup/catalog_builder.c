/* SPDX-License-Identifier: Apache-2.0
 *
 * The lists are short, so each is searched from its start.
 */
#include "storage/state/backup/catalog_builder.h"

#include <string.h>

#include "base/check.h"

void sr_builder_init(struct sr_catalog_builder *builder, const Strongroom__BackupCatalog *catalog)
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

char *sr_builder_copy_reason(struct sr_catalog_builder *builder, const char *reason)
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

size_t sr_builder_claim_position(const struct sr_catalog_builder *builder, const char *target,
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

size_t sr_builder_chain_position(const struct sr_catalog_builder *builder, const char *target,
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

static bool has_chain(const struct sr_catalog_builder *builder, size_t at, const char *target,
                      uint32_t kind)
{
    return at < builder->catalog.n_chain &&
           sr_backup_compare(builder->chains[at]->target, builder->chains[at]->kind, target,
                             kind) == 0;
}

bool sr_builder_edit_chain(struct sr_catalog_builder *builder, const char *target, uint32_t kind)
{
    size_t at = sr_builder_chain_position(builder, target, kind);
    if (!has_chain(builder, at, target, kind)) {
        return false;
    }
    builder->chain = *builder->chains[at];
    builder->chains[at] = &builder->chain;
    return true;
}

Strongroom__BackupChain *sr_builder_edit_other_chain(struct sr_catalog_builder *builder,
                                                     const char *target, uint32_t kind)
{
    size_t at = sr_builder_chain_position(builder, target, kind);
    if (!has_chain(builder, at, target, kind)) {
        return NULL;
    }
    builder->other_chain = *builder->chains[at];
    builder->chains[at] = &builder->other_chain;
    return &builder->other_chain;
}

size_t sr_builder_entry_position(const struct sr_catalog_builder *builder, const char *target,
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
