/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces S3 with a bucket in memory, and checks who writes to it. Each request takes time, so a
 * member can be paused or killed between any two. A write can also succeed without a response.
 *
 * A rehearsal never writes. Once a generation is announced, no lower one writes, with one
 * exception: a connection may finish the one write for which it had read the announcements before,
 * and undo its last write. Heartbeats and announcements of lower generations do no harm.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "proto/lineage.h"
#include "storage/backup/subject_keys.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"
#include "tests/unit/storage/target/memory_target.h"
#include "tests/wrap.h"

struct connection {
    struct memory_target memory;
    struct member *member;
    struct world *production;
    uint64_t
        checked_ns; /* when it read the announcements for its next write; WORLD_NEVER: it has not */
    char last_name[SR_TARGET_NAME_MAX]; /* of its last write */
};

uint64_t test_clock_ms(void)
{
    return sr_clock_wall_ms();
}

static struct connection *connection_of(struct sr_target *target)
{
    return (struct connection *)(void *)target;
}

static bool starts_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* ---- Invariant ---- */

static bool is_highest_announcement(const struct memory_bucket *bucket, const char *name)
{
    size_t next = memory_find(bucket, name);
    return next == bucket->count ||
           !starts_with(bucket->objects[next]->name, SR_ANNOUNCEMENT_PREFIX);
}

/* Checks an upload of @content, or with NULL a deletion, that is about to take effect. */
static void check_write(struct connection *connection, const char *name,
                        const struct sr_buf *content)
{
    struct world *world = connection->production;
    struct backup *backup = &world->backup;
    const struct member *member = connection->member;
    uint64_t cluster_id = member->place.current_cluster_id;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
    Strongroom__Generation own =
        sr_generation_of(membership, member->place.lineage->lineage, cluster_id);
    bool is_superseded = sr_generation_is_higher(&backup->announced, &own);
    bool is_late = is_superseded && connection->checked_ns <= backup->announced_ns;
    world_trace(world, "member %zu of cluster %016" PRIx64 " %s %s", member->at + 1, cluster_id,
                content != NULL ? "uploads" : "deletes", name);
    if (content != NULL && !is_late) {
        erasures_check_object(world, name, (struct sr_bytes){content->data, content->size});
    }
    if (member->world != world) {
        world_violate(world, "a rehearsal writes to the target: %s", name);
    } else if (starts_with(name, SR_ANNOUNCEMENT_PREFIX)) {
        if (is_highest_announcement(backup->bucket, name) &&
            !sr_generation_equals(&backup->announced, &own)) {
            backup->counts.takeovers += backup->announced.number != 0;
            backup->announced = own;
            backup->announced_ns = world->now_ns;
        }
        return;
    } else if (starts_with(name, SR_HEARTBEAT_PREFIX)) {
        return;
    } else if (is_late) {
        backup->counts.late_writes++;
        if (content != NULL && starts_with(name, SR_TARGET_KEYS_PREFIX)) {
            backup->late_until_ns = WORLD_NEVER;
            if (world_chance(world, 2)) { /* the member cannot undo it */
                connection->member->target_at_ns = world->now_ns + 1000 * WORLD_MS;
            }
        }
    } else if (is_superseded && (content != NULL || strcmp(name, connection->last_name) != 0)) {
        world_violate(world,
                      "two clusters write to the target: %016" PRIx64
                      " has taken over, and %016" PRIx64 " changes %s",
                      backup->announced.cluster_id, cluster_id, name);
    }
    connection->checked_ns = WORLD_NEVER;
    (void)snprintf(connection->last_name, sizeof(connection->last_name), "%s", name);
    backup->counts.uploads += content != NULL;
}

void target_check_keys(struct world *world)
{
    struct backup *backup = &world->backup;
    if (backup->late_until_ns == WORLD_NEVER && !world->faults.on &&
        world->now_ns > backup->outage_until_ns) {
        backup->late_until_ns = world->now_ns + 2 * backup->config.claim_timeout_ms * WORLD_MS;
    }
    if (backup->late_until_ns > world->now_ns) {
        return;
    }
    backup->late_until_ns = 0;
    for (size_t i = 0; i < world->backup.bucket->count; i++) {
        const struct memory_object *object = world->backup.bucket->objects[i];
        erasures_check_object(world, object->name + (object->name[0] == '.'),
                              (struct sr_bytes){object->data.data, object->data.size});
    }
}

/* ---- Requests ---- */

/* Carries a request to the server, or a response back. */
static int transmit(struct sr_target *target, struct sr_err *err)
{
    struct world *world = connection_of(target)->production;
    const struct member *member = connection_of(target)->member;
    bool is_slow = world->faults.on && world_chance(world, 200);
    threads_sleep(world_random(world, is_slow ? WORLD_OUTAGE_NS : world->backup.delay_max_ns));
    if (!member->alive) {
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    return world->now_ns < member->target_at_ns || world->now_ns < world->backup.outage_until_ns
               ? sr_err_set(err, SR_NETWORK, "the server is not responding")
               : SR_OK;
}

/* The sender of @put has given up or died, but the request is still on its way. */
static void delay(struct backup *backup, const struct sr_target_put *put)
{
    const struct sr_buf *data = &((const struct memory_put *)(const void *)put)->data;
    memcpy(backup->delayed_name, put->name, sizeof(put->name));
    sr_buf_clear(&backup->delayed);
    sr_buf_append(&backup->delayed, data->data, data->size);
}

void target_deliver_delayed(struct world *world)
{
    struct backup *backup = &world->backup;
    struct sr_subject_keys_name name;
    if (sr_subject_keys_parse(backup->delayed_name, &name) &&
        name.cluster_id != backup->announced.cluster_id) {
        struct sr_buf *data = &memory_add(backup->bucket, name.text)->data;
        world_trace(world, "the delayed upload of %s arrives", name.text);
        sr_buf_clear(data);
        sr_buf_append(data, backup->delayed.data, backup->delayed.size);
        backup->late_until_ns = WORLD_NEVER;
        backup->counts.late_writes++;
        backup->counts.late_keys += backup->destroyed != 0;
    }
}

static int put_finish(struct sr_target_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    struct sr_target *target = put->target;
    struct backup *backup = &connection_of(target)->production->backup;
    bool has_keys = starts_with(put->name, SR_TARGET_KEYS_PREFIX);
    backup->key_uploads += has_keys;
    int status = transmit(target, err);
    backup->key_uploads -= has_keys;
    const struct member *member = connection_of(target)->member;
    if (member->world->now_ns < member->target_at_ns) { /* the upload stalls, and then continues */
        threads_sleep(member->target_at_ns - member->world->now_ns);
        status = transmit(target, err);
    }
    if (status != SR_OK) {
        if (has_keys && member->target_at_ns != 0) {
            delay(backup, put);
        }
        memory_put_abort(put);
        return status;
    }
    check_write(connection_of(target), put->name, &((struct memory_put *)(void *)put)->data);
    sr_check(memory_put_finish(put, ret, err) == SR_OK);
    return transmit(target, err);
}

static int get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
               sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    int status = transmit(target, err);
    return status == SR_OK ? memory_get(target, name, offset, size, on_data, arg, err) : status;
}

static int head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                struct sr_err *err)
{
    int status = transmit(target, err);
    return status == SR_OK ? memory_head(target, name, ret, err) : status;
}

static int list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err)
{
    int status = transmit(target, err);
    if (status == SR_OK && starts_with(prefix, SR_ANNOUNCEMENT_PREFIX)) {
        connection_of(target)->checked_ns = connection_of(target)->production->now_ns;
    }
    return status == SR_OK ? memory_list(target, prefix, each, arg, err) : status;
}

static int remove_object(struct sr_target *target, const char *name, struct sr_err *err)
{
    int status = transmit(target, err);
    if (status == SR_OK && memory_get_object(memory_bucket_of(target), name) != NULL) {
        check_write(connection_of(target), name, NULL);
        if (world_has_bug(connection_of(target)->production, WORLD_BUG_KEPT_KEYS)) {
            char hidden[SR_TARGET_NAME_MAX];
            const struct sr_buf *data = &memory_get_object(memory_bucket_of(target), name)->data;
            (void)snprintf(hidden, sizeof(hidden), ".%s", name);
            struct sr_buf *copy = &memory_add(memory_bucket_of(target), hidden)->data;
            sr_buf_clear(copy);
            sr_buf_append(copy, data->data, data->size);
        }
    }
    return status == SR_OK ? memory_remove(target, name, err) : status;
}

WRAP(int, sr_target_open_s3,
     (const struct sr_target_config *config, struct sr_target **ret, struct sr_err *err))
{
    static const struct sr_target_operations operations = {.close = memory_close,
                                                           .wake = memory_wake,
                                                           .probe = transmit,
                                                           .put_begin = memory_put_begin,
                                                           .put_write = memory_put_write,
                                                           .put_finish = put_finish,
                                                           .put_abort = memory_put_abort,
                                                           .get = get,
                                                           .head = head,
                                                           .list = list,
                                                           .remove = remove_object,
                                                           .clean = memory_clean};
    struct connection *connection = sr_zalloc(sizeof(*connection));
    (void)config;
    (void)err;
    connection->member = threads_member();
    connection->production = connection->member->world->production;
    connection->checked_ns = WORLD_NEVER;
    connection->memory.base.operations = &operations;
    connection->memory.bucket = connection->production->backup.bucket;
    *ret = &connection->memory.base;
    return SR_OK;
}

WRAP(void, sr_target_set_guard, (struct sr_target * target, struct sr_target_guard guard))
{
    if (!world_has_bug(connection_of(target)->production, WORLD_BUG_UNGUARDED_TARGET)) {
        __real_sr_target_set_guard(target, guard);
    }
}

void target_init(struct world *world)
{
    world->backup.bucket = sr_zalloc(sizeof(*world->backup.bucket));
    world->backup.delay_max_ns = world_skewed(world, WORLD_MS, 100 * WORLD_MS);
}

struct sr_target *target_open(struct world *world)
{
    return memory_target(world->backup.bucket);
}

void target_close(struct world *world)
{
    sr_buf_close(&world->backup.delayed);
    memory_clear(world->backup.bucket);
    sr_free(world->backup.bucket);
}
