/* SPDX-License-Identifier: Apache-2.0
 *
 * A fixture of three members that back up to a directory, with one shared store.
 * Commands are applied immediately, and a member can be killed before or after one.
 */
#ifndef SR_TESTS_UNIT_NODE_BACKUP_WORLD_H
#define SR_TESTS_UNIT_NODE_BACKUP_WORLD_H

#include "tests/unit/storage/commands.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "node/backup/job.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "storage/backup/manifest.h"
#include "storage/backup/takeover/announcement.h"
#include "tests/unit/clock.h"
#include "tests/unit/environment.h"

#define SECOND   UINT64_C(1000)
#define MINUTE   (60 * SECOND)
#define HOUR     (60 * MINUTE)
#define DAY      (24 * HOUR)
#define MIDNIGHT TEST_CLOCK_START_MS

enum kill_at {
    KILL_NEVER,
    KILL_AFTER_CLAIM,     /* nothing is uploaded yet */
    KILL_BEFORE_COMPLETE, /* uploaded, but not in the catalog */
    KILL_AFTER_COMPLETE,  /* in the catalog, but the member has not learned that */
    KILL_AFTER_PRUNE      /* removed from the catalog, but still at the target */
};

struct member {
    struct world *world;
    unsigned number; /* 1 to 3: its id */
    struct sr_backup_context context;
    struct sr_backup_job full;
    struct sr_backup_job changes;
    enum kill_at kill_at;
    bool dead;
    bool is_learner;         /* a learner, which may not make backups */
    uint64_t clock_ahead_ms; /* offset of its wall clock in world_run */
    /* Optional. Intercepts a proposal; if it returns true, the proposal is not applied and *ret is
     * its result. */
    bool (*intercept)(struct member *member, const Strongroom__BackupChange *change,
                      enum sr_api_error *ret);
};

/* The seed of the next fixture's backup secret, which determines the signing key. */
static uint8_t world_secret = 7;
/* Worlds that are open together share the clock. The first one starts at MIDNIGHT. */
static unsigned worlds_open;

struct world {
    struct fixture fixture;
    char dir[64];
    char url[96];
    struct sr_config_target target;
    struct sr_config_backup config;
    struct sr_recovery_private *recovery;
    struct member members[3];
    unsigned leader; /* number; 0: none */
    unsigned gone;   /* number of one that was removed from the cluster; 0: none */
    uint64_t removals;
    uint64_t locked_until_ms; /* simulates an object lock on uploads */
    unsigned claims;          /* granted claims for full backups */
    unsigned kills;
    bool flushes_late; /* the test flushes the store, when a job waits for that */
};

/* ---- A member's environment ---- */

static inline enum sr_backup_rank world_rank(void *arg)
{
    const struct member *member = arg;
    return member->world->leader == 0 || member->is_learner ? SR_RANK_NONE
           : member->world->leader == member->number        ? SR_RANK_LEADER
                                                            : SR_RANK_FOLLOWER;
}

static inline bool world_is_member(void *arg, uint64_t member)
{
    return ((struct member *)arg)->world->gone != member;
}

static inline void world_kill(struct member *member)
{
    member->dead = true;
    member->world->kills++;
    for (unsigned i = 0; i < 3; i++) { /* one is enough */
        member->world->members[i].kill_at = KILL_NEVER;
    }
    atomic_store(&member->context.stopping, true);
}

static inline enum sr_api_error world_apply(struct world *world,
                                            const Strongroom__BackupChange *change)
{
    union {
        const Strongroom__BackupChange *in;
        Strongroom__BackupChange *out;
    } cast = {.in = change};
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_BACKUP;
    command->backup = cast.out;
    enum sr_api_error error = apply(&world->fixture, command)->error;
    sr_arena_reset(&commands_arena);
    return error;
}

static inline enum sr_api_error world_change(void *arg, const Strongroom__BackupChange *change)
{
    struct member *member = arg;
    bool is_claim = change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM &&
                    change->claim->kind == SR_ARCHIVE_FULL;
    bool is_complete = change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE &&
                       !change->complete->keep_claim;
    bool is_prune = change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_PRUNE;
    if (is_complete && member->kill_at == KILL_BEFORE_COMPLETE) {
        world_kill(member);
    }
    if (member->dead) {
        return SR_API_STOPPED;
    }
    if (is_complete) {
        change->complete->locked_until_ms = member->world->locked_until_ms;
    }
    enum sr_api_error intercepted = SR_API_NONE;
    if (member->intercept != NULL && member->intercept(member, change, &intercepted)) {
        return intercepted;
    }
    enum sr_api_error error = world_apply(member->world, change);
    if (!member->world->flushes_late) {
        fixture_flush(&member->world->fixture);
    }
    member->world->claims += is_claim && error == SR_API_NONE ? 1 : 0;
    if (error == SR_API_NONE && is_claim && member->kill_at == KILL_AFTER_CLAIM) {
        world_kill(member);
    } else if (error == SR_API_NONE && is_complete && member->kill_at == KILL_AFTER_COMPLETE) {
        world_kill(member);
        return SR_API_STOPPED;
    } else if (error == SR_API_NONE && is_prune && member->kill_at == KILL_AFTER_PRUNE) {
        world_kill(member);
        return SR_API_STOPPED;
    }
    return error;
}

/* ---- Members ---- */

static inline void world_start(struct world *world, unsigned number)
{
    struct member *member = &world->members[number - 1];
    struct sr_err err = {0};
    *member = (struct member){.world = world, .number = number};
    struct sr_backup_context *context = &member->context;
    context->config = &world->config;
    context->cluster_name = "records";
    context->member_name = "n";
    context->cluster_id = FIXTURE_CLUSTER;
    context->member_id = number;
    context->store = world->fixture.store;
    context->env = (struct sr_backup_env){
        .rank = world_rank, .is_member = world_is_member, .change = world_change, .arg = member};
    context->recovery[0] = world->recovery->public_half;
    context->recovery_count = 1;
    fixture_ok(sr_recovery_keys_id(context->recovery, 1, context->recovery_keys_id, &err), &err);
    sr_schedule_init(&context->schedule, &world->config, FIXTURE_CLUSTER);
    fixture_ok(sr_backup_job_open(&member->full, context, &world->target, SR_ARCHIVE_FULL, &err),
               &err);
    fixture_ok(
        sr_backup_job_open(&member->changes, context, &world->target, SR_ARCHIVE_INCREMENTAL, &err),
        &err);
    member->changes.full = &member->full;
}

static inline void world_stop(struct world *world, unsigned number)
{
    struct member *member = &world->members[number - 1];
    sr_backup_job_close(&member->full);
    sr_backup_job_close(&member->changes);
    member->dead = true;
}

static inline void world_restart(struct world *world, unsigned number)
{
    world_stop(world, number);
    world_start(world, number);
}

/* Backs up to the same target as @other, as a cluster of the same name. */
static inline void world_share_target(struct world *world, const struct world *other)
{
    memcpy(world->url, other->url, sizeof(world->url));
    for (unsigned number = 1; number <= 3; number++) {
        world_restart(world, number);
    }
}

/* ---- Fixture ---- */

static inline struct world *world_open(uint64_t every_ms)
{
    struct world *world = sr_zalloc(sizeof(*world));
    struct sr_err err = {0};
    if (worlds_open++ == 0) {
        test_clock_reset();
    }
    fixture_init(&world->fixture);
    world->fixture.leader_ms = test_clock_ms;
    fixture_open(&world->fixture);
    test_directory_create(world->dir);
    (void)snprintf(world->url, sizeof(world->url), "file://%s", world->dir);
    static char name[] = "far";
    world->target = (struct sr_config_target){.name = name, .settings.url = world->url};
    world->config = (struct sr_config_backup){.targets = &world->target,
                                              .targets_count = 1,
                                              .full_interval_ms = every_ms,
                                              .incremental_interval_ms = 10 * SECOND,
                                              .claim_timeout_ms = 30 * SECOND};
    world->config.retention.last = 100;
    world->config.retention.incremental_days = 35;
    world->leader = 1;
    fixture_ok(sr_recovery_generate(false, &world->recovery, &err), &err);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupInit init = STRONGROOM__BACKUP_INIT__INIT;
    uint8_t secret[SR_BACKUP_SECRET_BYTES];
    memset(secret, world_secret, sizeof(secret));
    init.secret = (ProtobufCBinaryData){sizeof(secret), secret};
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_INIT;
    change.init = &init;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    applied(&world->fixture, put_text("first", "value"));
    fixture_flush(&world->fixture);
    for (unsigned number = 1; number <= 3; number++) {
        world_start(world, number);
    }
    return world;
}

/* Does what the announcer of a node would. Without that, a target that loses its full backups is
 * empty, and gets no new ones. */
static inline void world_announce(struct world *world)
{
    struct sr_err err = {0};
    struct sr_target *target = NULL;
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    fixture_ok(sr_store_backup_secret(world->fixture.store, &secret, &err), &err);
    fixture_ok(sr_target_open(&(struct sr_target_config){.url = world->url}, &target, &err), &err);
    struct sr_announcement_options options = {.generation = sr_generation_first(FIXTURE_CLUSTER),
                                              .lineage = sr_lineage_with(NULL, NULL),
                                              .seed = secret->signing_seed};
    fixture_ok(sr_announcement_write(target, &options, &err), &err);
    sr_target_close(target);
}

/* Stores an empty object with the name of an announcement, as any writer of the target can. */
static inline void world_forge_announcement(struct world *world, uint64_t number,
                                            uint64_t cluster_id)
{
    struct sr_err err = {0};
    struct sr_target *target = NULL;
    char name[SR_TARGET_NAME_MAX];
    (void)snprintf(name, sizeof(name),
                   SR_ANNOUNCEMENT_PREFIX "%016" PRIx64 "-%016" PRIx64
                                          "-0000000000000000-%016" PRIx64,
                   (uint64_t)FIXTURE_CLUSTER, number, cluster_id);
    fixture_ok(sr_target_open(&(struct sr_target_config){.url = world->url}, &target, &err), &err);
    fixture_ok(sr_target_put_bytes(target, name, "", 0, NULL, &err), &err);
    sr_target_close(target);
}

/* Returns the signing secret after @removals. The encryption secret is fixed in these tests, so
 * that it decrypts all backups. */
static inline void world_secret_of(uint64_t removals, uint8_t secret[SR_BACKUP_SECRET_BYTES])
{
    memset(secret, world_secret, SR_BACKUP_SECRET_BYTES);
    if (removals > 0) {
        memcpy(secret, &removals, sizeof(removals));
    }
}

/* Rotates the backup secret, as the leader does after a member is replaced. */
static inline void world_rotate_secret(struct world *world)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRotateSecret rotation = STRONGROOM__BACKUP_ROTATE_SECRET__INIT;
    uint8_t secret[SR_BACKUP_SECRET_BYTES];
    world_secret_of(++world->removals, secret);
    rotation.secret = (ProtobufCBinaryData){sizeof(secret), secret};
    rotation.removed = 1000 + world->removals;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_ROTATE_SECRET;
    change.rotate_secret = &rotation;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    fixture_flush(&world->fixture);
}

static inline void world_close(struct world *world)
{
    for (unsigned number = 1; number <= 3; number++) {
        world_stop(world, number);
    }
    sr_recovery_private_free(world->recovery);
    fixture_close(&world->fixture);
    outcomes_clear();
    sr_arena_close(&commands_arena);
    test_directory_remove(world->dir);
    sr_free(world);
    worlds_open--;
}

/* Advances time by @span_ms, with a scheduler check every @step_ms. */
static inline void world_run(struct world *world, uint64_t span_ms, uint64_t step_ms)
{
    uint64_t end_ms = test_clock_ms() + span_ms;
    while (test_clock_ms() < end_ms) {
        test_clock_advance(step_ms);
        for (unsigned i = 0; i < 3; i++) {
            struct member *member = &world->members[i];
            test_clock_skew((int64_t)member->clock_ahead_ms);
            if (!member->dead) {
                sr_backup_job_renew(&member->full);
                sr_backup_job_renew(&member->changes);
                sr_backup_job_step(&member->full);
            }
            if (!member->dead) {
                sr_backup_job_step(&member->changes);
            }
        }
        test_clock_skew(0);
    }
}

static inline const Strongroom__BackupCatalog *world_record(struct world *world)
{
    return sr_store_catalog(world->fixture.store);
}

/* ---- Objects at the target ---- */

#define WORLD_OBJECTS_MAX 4096

struct objects {
    char (*names)[SR_OBJECT_NAME_BYTES_MAX];
    size_t count;
};

static inline int objects_take(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct objects *objects = arg;
    (void)err;
    assert_true(objects->count < WORLD_OBJECTS_MAX);
    assert_in_range(strlen(object->name), 1, SR_OBJECT_NAME_BYTES_MAX - 1);
    strcpy(objects->names[objects->count++], object->name);
    return SR_OK;
}

/* Lists all objects of @kind, sorted by name. */
static inline struct objects world_objects(struct world *world, enum sr_archive_kind kind)
{
    struct objects objects = {.names = sr_alloc(WORLD_OBJECTS_MAX * SR_OBJECT_NAME_BYTES_MAX)};
    struct sr_target_config config = {.url = world->url};
    struct sr_target *target = NULL;
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(FIXTURE_CLUSTER, kind, prefix);
    fixture_ok(sr_target_open(&config, &target, &err), &err);
    fixture_ok(sr_target_list(target, prefix, objects_take, &objects, &err), &err);
    sr_target_close(target);
    return objects;
}

/* Returns the number of archives of @kind that have a manifest. Verifies each one, and the links of
 * the newest one's chain, whose length is returned in @ret_chained. */
static inline size_t world_check_manifests(struct world *world, enum sr_archive_kind kind,
                                           size_t *ret_chained)
{
    struct objects objects = world_objects(world, kind);
    struct sr_manifest **list = sr_zalloc((objects.count + 1) * sizeof(struct sr_manifest *));
    struct sr_target_config config = {.url = world->url};
    struct sr_target *target = NULL;
    struct sr_err err = {0};
    size_t count = 0;
    fixture_ok(sr_target_open(&config, &target, &err), &err);
    for (size_t i = 0; i < objects.count; i++) {
        struct sr_object_parts parts;
        assert_true(sr_object_parse(objects.names[i], &parts));
        if (parts.type == SR_OBJECT_MANIFEST) {
            struct sr_manifest_expect expect = {
                .name = objects.names[i], .cluster_id = FIXTURE_CLUSTER, .target = "far"};
            struct sr_target_object object;
            uint8_t *data = NULL;
            size_t size = 0;
            fixture_ok(sr_target_get_bytes(target, objects.names[i], 1 << 22, &data, &size, &err),
                       &err);
            fixture_ok(sr_manifest_open((struct sr_bytes){data, size}, &expect, &list[count], &err),
                       &err);
            fixture_ok(sr_target_head(target, list[count]->body->object, &object, &err), &err);
            assert_int_equal(object.size, list[count]->body->size);
            sr_free(data);
            count++;
        }
    }
    struct sr_manifest_chain chain = {0};
    if (count > 0) {
        fixture_ok(sr_manifest_chain_check(list, count, &chain, &err), &err);
    }
    for (size_t i = 0; i < count; i++) {
        sr_manifest_free(list[i]);
    }
    sr_target_close(target);
    sr_free(list);
    sr_free(objects.names);
    *ret_chained = chain.count;
    return count;
}

#endif
