/* SPDX-License-Identifier: Apache-2.0
 *
 * Configures backups with intervals of seconds, and acts as their operator.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "proto/command.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/policy/policy_state.h"
#include "tests/simulation/world.h"

#define POLL_MS   200
#define SETTLE_MS 400000 /* a job that has failed repeatedly pauses for minutes */

static void create_recovery_key(struct world *world)
{
    struct backup *backup = &world->backup;
    threads_enter(world->members); /* for a key that depends only on the seed */
    sr_check(sr_recovery_generate(false, &backup->key, NULL) == SR_OK);
    threads_enter(NULL);
    backup->key_text = sr_alloc(SR_RECOVERY_TEXT_CHARS_MAX);
    sr_recovery_public_format(&backup->key->public_half, backup->key_text);
}

void backup_init(struct world *world)
{
    static char name[] = "simulated";
    static char url[] = "s3://simulated";
    static char pattern[] = ERASURES_PREFIX "*/";
    static char *patterns[] = {pattern};
    struct backup *backup = &world->backup;
    create_recovery_key(world);
    target_init(world);
    backup->target = (struct sr_config_target){.name = name, .settings.url = url};
    backup->config = (struct sr_config_backup){.targets = &backup->target,
                                               .targets_count = 1,
                                               .recovery_keys = &backup->key_text,
                                               .recovery_keys_count = 1,
                                               .claim_timeout_ms = 3000,
                                               .retention = {.last = 100, .incremental_days = 1}};
    backup->config.full_interval_ms = 15000 + world_random(world, 60000);
    backup->config.incremental_interval_ms = 1000 + world_random(world, 3000);
    world->config.cluster.name = name;
    world->config.backup = &backup->config;
    world->config.policy.erasure.subjects = patterns;
    world->config.policy.erasure.subjects_count = 1;
}

void backup_close(struct world *world)
{
    sr_buf_close(&world->backup.page_keys);
    if (world->backup.key != NULL) {
        target_close(world);
        sr_recovery_private_free(world->backup.key);
        sr_free(world->backup.key_text);
    }
}

/* Runs `takeover discard`, which takes effect at once, because the grace period is 0 (world.c). */
static void discard(struct member *leader, uint64_t cluster_id)
{
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    memset(random, 0x5a, sizeof(random));
    Strongroom__V1__DiscardRemainder request = STRONGROOM__V1__DISCARD_REMAINDER__INIT;
    request.cluster_id = cluster_id;
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(DISCARD, discard, &request);
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    Strongroom__Command command = SR_COMMAND(POLICY, policy, &change);
    member_propose_own(leader, &command);
}

/* A superseded cluster leaves a remainder if it has backed up writes that the takeover has lost. */
static void discard_remainders(struct member *leader)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(leader->store);
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (sr_backup_remainder(catalog, catalog->superseded[i]) != SR_REMAINDER_NONE) {
            discard(leader, catalog->superseded[i]->cluster_id);
        }
    }
}

void backup_step(struct world *world)
{
    struct backup *backup = &world->backup;
    if (backup->at_ns > world->now_ns) {
        return;
    }
    backup->at_ns = world->now_ns + world_random(world, 1000 * WORLD_MS);
    if (world->faults.on && world_chance(world, 40)) {
        backup->outage_until_ns = world->now_ns + world_skewed(world, 0, WORLD_OUTAGE_NS);
    }
    size_t at = world_leader(world);
    if (at == WORLD_MEMBERS_MAX || !member_serves(&world->members[at])) {
        return;
    }
    erasures_step(&world->members[at]);
    if (!world->clients.leaving) {
        restores_read(&world->members[at]);
    }
    if (world_chance(world, 3)) {
        discard_remainders(&world->members[at]);
    }
}

static bool is_backed_up(struct world *world)
{
    size_t leader = world_leader(world);
    bool is_current = false;
    if (leader == WORLD_MEMBERS_MAX || world->backup.late_until_ns != 0 ||
        world->backup.announced.cluster_id != world->cluster_id ||
        world->backup.counts.erasures < world->model.erased.count) {
        return false;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_store_catalog(world->members[leader].store);
    for (size_t i = 0; i < catalog->n_chain; i++) {
        is_current = is_current || catalog->chain[i]->until_revision == world->model.revision;
    }
    return is_current;
}

static void await_backups(struct world *world)
{
    for (unsigned ms = 0; !is_backed_up(world) && world_run_until(world, POLL_MS, NULL);
         ms += POLL_MS) {
        if (ms > SETTLE_MS) {
            world_violate(world, "the backups or the erasures do not catch up");
        }
    }
}

void backup_settle(struct world *world)
{
    await_backups(world);
    target_deliver_delayed(world);
    await_backups(world);
    if (!world_is_broken(world)) {
        target_check_keys(world);
        restores_check(&world->members[world_leader(world)]);
    }
}
