/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes up to which log index each witness has the changes of access (decision 0204).
 *
 * A witness is a source from which a restore, a recovery, or a promotion can get such a change: a
 * backup target, or a region of standbys. Commands wait until every witness has their change,
 * because a takeover may reach only one of them, and could otherwise bring back a deleted user.
 *
 * The index of a target comes from the replicated catalog of backups, and that of a region from the
 * leader's report on its followers. Whatever is unknown counts as 0, which only prolongs a wait. A
 * failing witness still counts. The flag only lets a command stop waiting sooner.
 */
#include "node/backup/witnesses.h"

#include <stdio.h>
#include <string.h>

#include "storage/state/backup/backups.h"
#include "storage/state/backup/interruption.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/cluster/cluster.h"

static struct sr_witness *add_witness(struct sr_witnesses *witnesses, const char *name)
{
    struct sr_witness *witness = &witnesses->list[witnesses->count++];
    *witness = (struct sr_witness){0};
    (void)snprintf(witness->name, sizeof(witness->name), "%s", name);
    return witness;
}

/* ---- Targets ---- */

/* Changes reach a target in incremental backups, once they have something to build on. */
bool sr_witness_target_is_failing(const Strongroom__BackupCatalog *catalog, const char *name)
{
    bool has_base = sr_backup_newest(catalog, name, false) != NULL ||
                    (sr_backup_predecessor(catalog, name) != NULL &&
                     sr_backup_witnessed_index(catalog, name) > 0);
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, name, has_base ? SR_ARCHIVE_INCREMENTAL : SR_ARCHIVE_FULL);
    /* After an interruption, a command must wait for the next attempt, however long that takes. */
    return chain != NULL && chain->failure[0] != 0 &&
           !sr_backup_failure_is_interruption(chain->failure);
}

static void add_targets(struct sr_store *store, const struct sr_config_backup *backup,
                        struct sr_witnesses *witnesses)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    for (unsigned i = 0; i < backup->targets_count; i++) {
        struct sr_witness *witness = add_witness(witnesses, backup->targets[i].name);
        witness->index = sr_backup_witnessed_index(catalog, backup->targets[i].name);
        witness->is_failing = sr_witness_target_is_failing(catalog, backup->targets[i].name);
    }
}

/* ---- Regions ---- */

/* A member slot that no node has ever used cannot take part in a promotion. Its feature level is 0.
 * If it counted, it could keep the region from ever having a majority. */
static bool is_standby_of(const Strongroom__MemberInfo *member, const char *region)
{
    return member->standby && member->feature_level > 0 && strcmp(member->region, region) == 0;
}

/* The standbys of one region. One that the leader has not reported has zeros. */
struct region {
    struct sr_member_progress standbys[SR_MEMBERS_MAX];
    size_t count;
};

static struct region region_of(const Strongroom__Membership *membership, const char *name,
                               const struct sr_member_progress *progress, size_t progress_count)
{
    struct region region = {0};
    for (size_t i = 0; i < membership->n_members; i++) {
        if (!is_standby_of(membership->members[i], name)) {
            continue;
        }
        for (size_t k = 0; k < progress_count; k++) {
            if (progress[k].id == membership->members[i]->id) {
                region.standbys[region.count] = progress[k];
            }
        }
        region.count++;
    }
    return region;
}

/* Finds the highest index that a majority of the standbys has. A promotion needs a majority of all
 * standbys. If they are in one region, the two overlap, so a new voter has that index. With several
 * regions they need not, which may_lack_witnessed in node/failover/plan.c checks. Waiting for all
 * would let one failed standby block every command. */
static void describe_region(const struct region *region, struct sr_witness *witness)
{
    size_t up = 0;
    for (size_t i = 0; i < region->count; i++) {
        uint64_t index = region->standbys[i].match_index;
        size_t have_it = 0;
        for (size_t k = 0; k < region->count; k++) {
            have_it += region->standbys[k].match_index >= index;
        }
        if (2 * have_it > region->count && index > witness->index) {
            witness->index = index;
        }
        up += region->standbys[i].up;
    }
    witness->is_region = true;
    witness->is_failing = 2 * up <= region->count;
}

/* Whether the member at position @at is the first standby of its region. That lists each region
 * once, and none without standbys. */
static bool is_first_of_region(const Strongroom__Membership *membership, size_t at)
{
    const char *region = membership->members[at]->region;
    size_t first = 0;
    while (first <= at && !is_standby_of(membership->members[first], region)) {
        first++;
    }
    return first == at;
}

/* ---- All ---- */

void sr_witnesses_collect(struct sr_store *store, const struct sr_config_backup *backup,
                          const struct sr_member_progress *progress, size_t progress_count,
                          struct sr_witnesses *ret)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    ret->count = 0;
    /* A rehearsal is an exercise that never writes to a target, so it would wait for one
     * forever. */
    if (backup != NULL && membership->rehearsal == NULL) {
        add_targets(store, backup, ret);
    }
    for (size_t i = 0; i < membership->n_members; i++) {
        if (is_first_of_region(membership, i)) {
            const char *name = membership->members[i]->region;
            struct region region = region_of(membership, name, progress, progress_count);
            describe_region(&region, add_witness(ret, name));
        }
    }
}

const struct sr_witness *sr_witnesses_lacking(const struct sr_witnesses *witnesses, uint64_t index)
{
    for (size_t i = 0; i < witnesses->count; i++) {
        if (witnesses->list[i].index < index) {
            return &witnesses->list[i];
        }
    }
    return NULL;
}
