/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads at a time as `get --at` does, and restores as `takeover restore` does, with only the target
 * and the recovery key.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/tree.h"
#include "storage/backup/restore/stage.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/state/backup/backups.h"
#include "storage/state/history/time_search.h"
#include "storage/state/range/range.h"
#include "storage/state/state.h"
#include "tests/simulation/member/files.h"
#include "tests/simulation/world.h"

#define RESTORES_PER_RUN 2

/* Hashes the records at read->revision. A later erasure also changes the past, so a read at a time
 * omits the subjects. */
static uint64_t hash_records(struct sr_store *store, const struct timed_read *read)
{
    uint8_t bounds[] = {1, read->time_ms != 0 ? ERASURES_PREFIX[0] : UINT8_MAX};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct sr_view *view = NULL;
    struct sr_buf body = {0};
    struct sr_err err;
    request.key = (ProtobufCBinaryData){1, bounds};
    request.range_end = (ProtobufCBinaryData){1, bounds + 1};
    request.revision = read->revision;
    struct sr_range *range = sr_range_new(&request);
    sr_check(sr_view_open(store, &view, &err) == SR_OK);
    sr_check(sr_range_step(range, view, INT32_MAX, &err) == SR_OK);
    sr_range_pack(range, &body);
    uint64_t hash = check_hash(0, body.data, body.size);
    sr_buf_close(&body);
    sr_range_free(range);
    sr_view_close(view);
    return hash;
}

void restores_read(struct member *member)
{
    struct world *world = member->world;
    struct backup *backup = &world->backup;
    struct sr_store_point point;
    struct sr_view *view = NULL;
    struct sr_err err;
    sr_store_point(member->store, &point);
    sr_buf_close(&point.configuration);
    if (point.commit_ms == 0 || backup->read_count == RESTORES_READS_MAX) {
        return;
    }
    /* More revisions may still get the time of the last one. */
    struct sr_time_search search = {.time_ms = point.commit_ms - world_skewed(world, 1, 2000)};
    sr_check(sr_view_open(member->store, &view, &err) == SR_OK);
    int status = sr_time_search_step(&search, view, INT32_MAX, &err);
    sr_view_close(view);
    if (status == SR_OK) {
        struct timed_read *read = &backup->reads[backup->read_count++];
        *read = (struct timed_read){world->cluster_id, search.time_ms, search.revision, 0};
        read->hash = hash_records(member->store, read);
    }
}

/* A predecessor's backups need the successor's subject keys, which lack those of lost writes. */
static struct sr_subject_source successor_keys(struct world *world,
                                               char fingerprint[SR_FINGERPRINT_CHARS + 1])
{
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_store_catalog(world->members[world_leader(world)].store);
    sr_fingerprint(catalog->public_key.data, fingerprint);
    return (struct sr_subject_source){
        .current_signer = fingerprint, .may_be_stale = true, .drops_keyless = true};
}

static int restore_and_compare(struct world *world, struct sr_target *target,
                               const struct sr_plan *plan, const struct timed_read *read,
                               struct sr_err *err)
{
    char archives[96];
    char state[96];
    (void)snprintf(archives, sizeof(archives), "%s/restore", world->options.dir);
    (void)snprintf(state, sizeof(state), "%s/restore/state", world->options.dir);
    files_make_dir(archives);
    files_make_dir(state);
    struct sr_fetch fetch = {.target = target, .dir = archives};
    struct sr_store_options options = {.dir = state,
                                       .keyring = world->members[0].keyring,
                                       .cluster_id = WORLD_CLUSTER + 1,
                                       .member_id = 1,
                                       .map_bytes = MEMBER_MAP_BYTES};
    struct sr_stage stage = {
        .plan = plan,
        .fetch = &fetch,
        .keys = &(struct sr_archive_keyring){.recovery_private = world->backup.key},
        .staged = {.writer = {.dir = state,
                              .keyring = options.keyring,
                              .cluster_id = options.cluster_id,
                              .member_id = 1,
                              .map_bytes = MEMBER_MAP_BYTES},
                   .configuration = sr_bytes_of("unused")}};
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    if (plan->cluster_id != world->cluster_id) {
        stage.subjects = successor_keys(world, fingerprint);
    }
    struct sr_stage_result result;
    struct sr_store *store = NULL;
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < plan->step_count; i++) {
        status = sr_fetch_archive(&fetch, plan->steps[i], err);
    }
    status = status == SR_OK ? sr_stage_run(&stage, &result, err) : status;
    status = status == SR_OK ? sr_store_open(&options, &store, err) : status;
    if (status == SR_OK &&
        hash_records(store, &(struct timed_read){.time_ms = read->time_ms}) != read->hash) {
        status = sr_err_set(err, SR_CORRUPT, "it has other records, of revision %" PRId64,
                            result.staged.revision);
    }
    if (status == SR_OK) {
        indexes_check(world, store);
        blobs_check(world, store);
    }
    world->backup.counts.restores++;
    sr_store_close(store);
    sr_check(sr_tree_remove(archives, NULL) == SR_OK);
    return status;
}

/* Returns false if the backups do not cover the time of @read, and the plan reports that. */
static bool check_restore(struct world *world, const struct timed_read *read)
{
    struct sr_restore_options options = {.cluster_id = read->cluster_id, .time_ms = read->time_ms};
    options.time_ms -=
        read->time_ms != 0 && world_has_bug(world, WORLD_BUG_EARLY_RESTORE) ? 500 : 0;
    struct sr_target *target = target_open(world);
    struct sr_plan *plan = NULL;
    struct sr_err err;
    struct sr_announcement current;
    (void)sr_announcement_read_current(target, read->cluster_id, &current, &err);
    options.current = current.body != NULL ? current.body->generation : NULL;
    int status = sr_plan_create(target, &options, &plan, &err);
    bool is_uncovered = read->time_ms != 0 &&
                        (status == SR_NOT_FOUND ||
                         (status == SR_OK && plan->revision < read->revision &&
                          (plan->newest_revision < read->revision || plan->warning_count > 0)));
    if (!is_uncovered &&
        (status != SR_OK || restore_and_compare(world, target, plan, read, &err) != SR_OK)) {
        world_violate(world,
                      "a restore of cluster %016" PRIx64 " to time %" PRIu64
                      " differs from a read, at revision %" PRId64 ": %.300s",
                      read->cluster_id, read->time_ms, read->revision, err.text);
    }
    sr_plan_free(plan);
    sr_announcement_close(&current);
    sr_target_close(target);
    return !is_uncovered;
}

void restores_check(struct member *leader)
{
    struct world *world = leader->world;
    const struct backup *backup = &world->backup;
    struct timed_read latest = {.revision = sr_store_revision(leader->store)};
    for (size_t i = 0, done = 0; i < backup->read_count && done < RESTORES_PER_RUN; i++) {
        done += check_restore(world, &backup->reads[world_random(world, backup->read_count)]);
    }
    latest.hash = hash_records(leader->store, &latest);
    (void)check_restore(world, &latest);
}
