/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks up and edits the catalog's list of used targets.
 */
#include "storage/state/backup/used_targets.h"

#include <string.h>

#include "base/siphash.h"
#include "proto/message.h"

/* ---- Queries ---- */

uint64_t sr_used_target_id(const struct sr_config_target *target)
{
    static const uint8_t key[SR_SIPHASH_KEY_BYTES];
    const char *endpoint = target->endpoint != NULL ? target->endpoint : "";
    size_t url_size = strlen(target->url);
    while (url_size > 0 && target->url[url_size - 1] == '/') { /* as in sr_target_same_url */
        url_size--;
    }
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    sr_buf_append(&input, target->name, strlen(target->name) + 1);
    sr_buf_append(&input, endpoint, strlen(endpoint) + 1);
    sr_buf_append(&input, target->url, url_size);
    return sr_siphash(key, sr_buf_bytes(&input)) | 1;
}

static Strongroom__UsedTarget *find(const Strongroom__BackupCatalog *catalog, uint64_t id)
{
    for (size_t i = 0; i < catalog->n_used; i++) {
        if (catalog->used[i]->id == id) {
            return catalog->used[i];
        }
    }
    return NULL;
}

const Strongroom__UsedTarget *sr_used_target(const Strongroom__BackupCatalog *catalog,
                                             const struct sr_config_target *target)
{
    return find(catalog, sr_used_target_id(target));
}

bool sr_used_target_lacks_last_backup(const Strongroom__UsedTarget *used)
{
    return used->dropped_index != 0 && !used->has_last_backup;
}

/* ---- Editing ---- */

static void edit(Strongroom__BackupCatalog *catalog, struct sr_used_targets *space)
{
    for (size_t i = 0; i < SR_USED_TARGETS_MAX; i++) {
        if (i < catalog->n_used) {
            space->entries[i] = *catalog->used[i];
        }
        space->pointers[i] = &space->entries[i];
    }
    catalog->used = space->pointers;
}

static void remove_at(Strongroom__BackupCatalog *catalog, size_t position)
{
    catalog->n_used--;
    for (size_t i = position; i < catalog->n_used; i++) {
        *catalog->used[i] = *catalog->used[i + 1];
    }
}

/* Returns the position of the target that was dropped first, or 0 if none was. */
static size_t find_first_dropped(const Strongroom__BackupCatalog *catalog)
{
    size_t first = 0;
    for (size_t i = 0; i < catalog->n_used; i++) {
        uint64_t index = catalog->used[i]->dropped_index;
        uint64_t first_index = catalog->used[first]->dropped_index;
        if (index != 0 && (first_index == 0 || index < first_index)) {
            first = i;
        }
    }
    return first;
}

static Strongroom__UsedTarget *find_or_add(Strongroom__BackupCatalog *catalog, uint64_t id,
                                           char *name)
{
    Strongroom__UsedTarget *used = find(catalog, id);
    if (used != NULL) {
        return used;
    }
    if (catalog->n_used == SR_USED_TARGETS_MAX) {
        remove_at(catalog, find_first_dropped(catalog));
    }
    used = catalog->used[catalog->n_used++];
    strongroom__used_target__init(used);
    used->id = id;
    used->name = name;
    return used;
}

bool sr_used_targets_record(Strongroom__BackupCatalog *catalog, struct sr_used_targets *space,
                            char *name, const Strongroom__BackupComplete *completion)
{
    edit(catalog, space);
    Strongroom__UsedTarget *used = find_or_add(catalog, completion->target_id, name);
    if (used->dropped_index != 0 && completion->witnessed_index >= used->dropped_index) {
        used->has_last_backup = true;
    }
    return used->dropped_index == 0;
}

static bool has_target(const struct sr_config_backup *backup, uint64_t id)
{
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        if (sr_used_target_id(&backup->targets[i]) == id) {
            return true;
        }
    }
    return false;
}

void sr_used_targets_follow(const Strongroom__BackupCatalog *catalog,
                            const struct sr_target_change *change, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    struct sr_used_targets space;
    bool is_changed = false;
    edit(&next, &space);
    for (size_t i = next.n_used; i-- > 0;) {
        Strongroom__UsedTarget *used = next.used[i];
        bool is_used = used->dropped_index == 0;
        if (is_used == has_target(change->to, used->id)) {
            continue;
        }
        is_changed = true;
        if (is_used && has_target(change->from, used->id)) {
            used->dropped_version = change->version;
            used->dropped_index = change->index;
        } else { /* it is added again, or it is only an old cluster's, which gets no last backup */
            remove_at(&next, i);
        }
    }
    if (is_changed) {
        next.epoch++;
        sr_message_append(ret_packed, &next.base);
    }
}

void sr_used_targets_inherit(const Strongroom__BackupCatalog *catalog,
                             const struct sr_config_backup *backup, struct sr_buf *ret_packed)
{
    if (backup == NULL) {
        return;
    }
    Strongroom__BackupCatalog next = *catalog;
    struct sr_used_targets space;
    edit(&next, &space);
    for (unsigned i = 0; i < backup->targets_count; i++) {
        (void)find_or_add(&next, sr_used_target_id(&backup->targets[i]), backup->targets[i].name);
    }
    next.epoch++;
    sr_message_append(ret_packed, &next.base);
}
