/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks up and edits the backup catalog's list of the targets that have had backups (decision
 * 0210). The list solves two problems.
 *
 * A mount point without its disk looks like a new target, and the subject keys on that disk would
 * count as destroyed. So a listed target that is empty is treated as failing.
 *
 * A target that the policy has dropped would look current to a later restore. So its entry stays,
 * with the log index of that policy, and the target gets a last backup, whose policy names its
 * successors. The entry also outlasts `backup remove-target`, as the only record that the target's
 * backups may still exist.
 */
#include "storage/state/backup/used_targets.h"

#include <string.h>

#include "base/siphash.h"
#include "proto/level.h"
#include "proto/message.h"

/* ---- Queries ---- */

/* The ID covers the name and the address, so an operator who has replaced a disk can declare it new
 * by renaming the target. The hash key is fixed, because all members must compute the same ID. */
uint64_t sr_used_target_id(const struct sr_config_target *target)
{
    static const uint8_t key[SR_SIPHASH_KEY_BYTES];
    const char *endpoint = target->settings.endpoint != NULL ? target->settings.endpoint : "";
    size_t url_size = strlen(target->settings.url);
    /* Trailing slashes do not change the location, so they must not make the target new. */
    while (url_size > 0 &&
           target->settings.url[url_size - 1] == '/') { /* as in sr_target_same_url */
        url_size--;
    }
    SR_AUTO(sr_buf_close) struct sr_buf input = {0};
    /* The terminating zeros separate the parts, so ("ab", "c") differs from ("a", "bc"). */
    sr_buf_append(&input, target->name, strlen(target->name) + 1);
    sr_buf_append(&input, endpoint, strlen(endpoint) + 1);
    sr_buf_append(&input, target->settings.url, url_size);
    /* The lowest bit keeps the ID distinct from an unset field. */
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

static bool has_target(const struct sr_config_backup *backup, uint64_t id)
{
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        if (sr_used_target_id(&backup->targets[i]) == id) {
            return true;
        }
    }
    return false;
}

/* Whether @catalog lists backups under @name, of this cluster or of a superseded one. A chain alone
 * is no sign of that, because a failed attempt creates one too. */
static bool lists_backups(const Strongroom__BackupCatalog *catalog, const char *name)
{
    bool is_found = false;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        is_found |=
            catalog->chain[i]->completed > 0 && strcmp(catalog->chain[i]->target, name) == 0;
    }
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        is_found |= strcmp(catalog->superseded[i]->target, name) == 0;
    }
    return is_found;
}

/* Whether the name of the dropped target @used has passed to another address. */
static bool has_lost_name(const Strongroom__BackupCatalog *catalog,
                          const Strongroom__UsedTarget *used)
{
    bool is_later = false;
    for (size_t i = 0; i < catalog->n_used; i++) {
        const Strongroom__UsedTarget *other = catalog->used[i];
        if (other == used) {
            is_later = true;
        } else if (strcmp(other->name, used->name) == 0 &&
                   (is_later || other->dropped_index == 0)) {
            return true;
        }
    }
    return false;
}

bool sr_used_target_is_removed(const Strongroom__BackupCatalog *catalog,
                               const Strongroom__UsedTarget *used)
{
    return used->dropped_index != 0 &&
           (used->id == 0 || has_lost_name(catalog, used) || !lists_backups(catalog, used->name));
}

/* ---- Editing ---- */

/* Moves the list of the shallow copy @catalog into @space. The original entries are shared with
 * other threads, and must not change. Unused entries get pointers too, so that find_or_add can
 * append. This must precede remove_at and find_or_add. */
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

/* Moves the entries, and not the pointers, so that each pointer keeps its own slot. Otherwise the
 * next append would overwrite the last entry. */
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
    /* The list has space for twice the targets of a policy, so a dropped one can be given up. The
     * one that was dropped first has had the most time for its last backup. A target of the policy
     * must stay, or its unmounted disk would pass for a new target. */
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
    /* An upload that began before the target was dropped lacks the new policy, and is no last
     * backup. */
    if (used->dropped_index != 0 && completion->witnessed_index >= used->dropped_index) {
        used->has_last_backup = true;
    }
    /* A backup at a dropped target must not count as progress of @name, which may now stand for
     * another address. */
    return used->dropped_index == 0;
}

/* Handles the dropped target at @position, which a policy adds again. */
static void add_again(Strongroom__BackupCatalog *catalog, size_t position, unsigned feature_level)
{
    Strongroom__UsedTarget *used = catalog->used[position];
    if (feature_level < SR_LEVEL_RETURNING_TARGETS) {
        remove_at(catalog, position);
    } else if (!lists_backups(catalog, used->name)) {
        /* No target has this ID, so the address counts as new. Like renaming, that lets an operator
         * declare a replaced disk. The entry stays, because the earlier backups may exist. */
        used->id = 0;
    } else {
        /* The catalog still expects its backups there. If the target were new, reverting a policy
         * while the disk is unmounted would let the cluster write to the mount point. */
        used->dropped_version = used->dropped_index = 0;
        used->has_last_backup = false;
    }
}

void sr_used_targets_follow(const Strongroom__BackupCatalog *catalog,
                            const struct sr_target_change *change, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    struct sr_used_targets space;
    bool is_changed = false;
    edit(&next, &space);
    /* The loop runs backward, because a removal moves the later entries. */
    for (size_t i = next.n_used; i-- > 0;) {
        Strongroom__UsedTarget *used = next.used[i];
        bool is_used = used->dropped_index == 0;
        /* The entry already agrees with the new policy: it is used and listed, or dropped and not
         * listed. */
        if (is_used == has_target(change->to, used->id)) {
            continue;
        }
        is_changed = true;
        if (!is_used) {
            add_again(&next, i, change->feature_level);
        } else if (has_target(change->from, used->id)) {
            /* The index decides which backup is the last one. The version lets the API report which
             * of the targets that the current policy has dropped still lack that backup. */
            used->dropped_version = change->version;
            used->dropped_index = change->index;
        } else {
            /* A target in neither policy is only an old cluster's. No job writes to it, so it could
             * never get a last backup. */
            remove_at(&next, i);
        }
    }
    /* With empty output, the caller keeps the current catalog. That matters before the cluster has
     * one, when @catalog is an empty placeholder that must not be installed. */
    if (is_changed) {
        next.epoch++;
        sr_message_append(ret_packed, &next.base);
    }
}

/* A restored or recovered cluster starts with an empty catalog, but the old cluster's targets have
 * backups and subject keys. So they count as used before this cluster has stored anything there. */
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
