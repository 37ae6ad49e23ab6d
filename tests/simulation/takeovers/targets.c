/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces S3 with two buckets in memory. Each request takes time, and fails or stalls with the
 * link of its machine. An upload can succeed without a response, and can arrive after its sender
 * has crashed.
 *
 * A name has at most one version. A delete marker makes it noncurrent, and an upload replaces both.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/heartbeat.h"
#include "tests/simulation/takeovers/history.h"
#include "tests/unit/storage/target/memory_target.h"

#define LATENCY_MS_MAX 20
#define FAILURE_MS_MAX 300
#define UPLOADS_MAX    64

const char *const target_names[TARGETS] = {"a", "b"};
const char *const target_urls[TARGETS] = {"s3://target-a", "s3://target-b"};

struct connection {
    struct memory_target memory;
    unsigned target;
    struct process *process;
    bool may_upload; /* its last listing of the announcements had no higher one, and is unused */
};

/* One that is on its way. */
struct upload {
    struct sr_target_put *put; /* NULL: the slot is free */
    uint64_t arrival_ms;
};

static struct memory_bucket buckets[TARGETS];
static struct memory_bucket markers[TARGETS]; /* an empty object for each hidden name */
/* Likewise for each name that was stored again while it was hidden, and so has a noncurrent
 * version. */
static struct memory_bucket replaced[TARGETS];
static struct upload uploads[UPLOADS_MAX];

uint64_t test_clock_ms(void)
{
    return sr_clock_wall_ms();
}

static struct connection *connection_of(struct sr_target *target)
{
    return (struct connection *)(void *)target;
}

static struct link *link_of(const struct connection *connection)
{
    return &connection->process->machine->links[connection->target];
}

static bool starts_with(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* ---- Delete markers and lost objects ---- */

static bool has_marker(unsigned target, const char *name)
{
    return memory_get_object(&markers[target], name) != NULL;
}

static void remove_name(struct memory_bucket *names, const char *name)
{
    if (memory_get_object(names, name) != NULL) {
        memory_drop(names, memory_find(names, name));
    }
}

/* The object itself is gone, with all of its versions. */
static void forget_versions(unsigned target, const char *name)
{
    remove_name(&markers[target], name);
    remove_name(&replaced[target], name);
}

static int check_visible(struct sr_target *target, const char *name, struct sr_err *err)
{
    bool is_hidden = has_marker(connection_of(target)->target, name) &&
                     sr_target_selected_version(target, name) == NULL;
    return is_hidden ? sr_err_set(err, SR_NOT_FOUND, "there is no such object") : SR_OK;
}

/* Of the subject keys, or its mirror. */
static bool is_page(const char *name)
{
    return strstr(name, ".srs") != NULL;
}

void target_add_markers(unsigned target)
{
    uint64_t one_in = world_between(1, 8);
    for (size_t i = 0; i < buckets[target].count; i++) {
        const char *name = buckets[target].objects[i]->name;
        struct sr_object_parts parts;
        bool may_hide = sr_object_parse(name, &parts) || starts_with(name, SR_TARGET_KEYS_PREFIX);
        if (may_hide && world_chance(one_in)) {
            world_trace("a delete marker hides %s/%s", target_names[target], name);
            world_count(COUNT_MARKERS);
            (void)memory_add(&markers[target], name);
        }
    }
}

static void lose_object(unsigned target, size_t at)
{
    const char *name = buckets[target].objects[at]->name;
    world_trace("%s/%s is lost", target_names[target], name);
    forget_versions(target, name);
    memory_drop(&buckets[target], at);
}

void target_lose_pages(unsigned target)
{
    for (size_t i = buckets[target].count; i-- > 0;) {
        if (is_page(buckets[target].objects[i]->name) && world_chance(2)) {
            world_count(COUNT_LOST_PAGES);
            world.has_lost_page[target] = true;
            lose_object(target, i);
        }
    }
}

void targets_lose_backups(const struct cluster *cluster)
{
    char prefix[NAME_BYTES];
    (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", cluster->generation.cluster_id);
    for (unsigned target = 0; target < TARGETS; target++) {
        for (size_t i = buckets[target].count; i-- > 0;) {
            const char *name = buckets[target].objects[i]->name;
            if (starts_with(name, prefix) && strstr(name, ".sra") != NULL) {
                lose_object(target, i);
            } else if (starts_with(name, prefix)) {
                history_delete_object(target, name); /* a manifest alone is no backup */
            }
        }
    }
}

/* ---- The network ---- */

/* Returns how long the next message takes, and notes a delay or a failure in the process. */
static uint64_t draw_delay(const struct connection *connection, bool *ret_fails)
{
    const struct link *link = link_of(connection);
    uint64_t *troubled_ms = &connection->process->troubled_ms[connection->target];
    bool is_stalled = link->stalled_until_ms > world.now_ms;
    *ret_fails = link->down_until_ms > world.now_ms;
    uint64_t delay_ms = world_between(1, *ret_fails ? FAILURE_MS_MAX : LATENCY_MS_MAX);
    delay_ms += is_stalled ? link->stalled_until_ms - world.now_ms + world_random(200) : 0;
    if ((is_stalled || *ret_fails) && *troubled_ms < world.now_ms + delay_ms) {
        *troubled_ms = world.now_ms + delay_ms;
    }
    return delay_ms;
}

/* Carries a request to the server, or a response back. */
static int transmit(struct sr_target *target, struct sr_err *err)
{
    bool fails = false;
    process_step();
    process_sleep(draw_delay(connection_of(target), &fails));
    if (target->canceled) {
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    return fails ? sr_err_set(err, SR_NETWORK, "the server is not responding") : SR_OK;
}

/* ---- Uploads ---- */

/* Heartbeats and announcements of a lower generation do no harm. */
static int put_begin(struct sr_target *target, const char *name,
                     const struct sr_target_put_options *options, struct sr_target_put **ret,
                     struct sr_err *err)
{
    struct connection *connection = connection_of(target);
    const struct machine *machine = connection->process->machine;
    if (connection->process->node != NULL && !SR_TAKE(connection->may_upload) &&
        !starts_with(name, SR_HEARTBEAT_PREFIX) && !starts_with(name, SR_ANNOUNCEMENT_PREFIX) &&
        check_find_successor(machine->cluster, connection->target) != NULL) {
        world_violate("fence: cluster %u starts to upload %s after its successor's announcement",
                      machine->cluster->number, name);
    }
    return memory_put_begin(target, name, options, ret, err);
}

static void deliver(struct upload *upload, struct sr_target_object *ret)
{
    struct sr_target_put *put = SR_TAKE(upload->put);
    const struct connection *connection = connection_of(put->target);
    if (!starts_with(put->name, SR_HEARTBEAT_PREFIX)) {
        history_add_object(connection->target, connection->process, put->name,
                           sr_buf_bytes(&((struct memory_put *)(void *)put)->data));
    }
    if (has_marker(connection->target, put->name)) {
        (void)memory_add(&replaced[connection->target], put->name);
    }
    remove_name(&markers[connection->target], put->name);
    sr_check(memory_put_finish(put, ret, NULL) == SR_OK);
}

static int put_finish(struct sr_target_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    struct sr_target *target = put->target;
    struct link *link = link_of(connection_of(target));
    struct upload *upload = uploads;
    bool fails = false;
    if (strstr(put->name, ".srm") != NULL && SR_TAKE(link->stalls_at_manifest)) {
        link->stalled_until_ms = world.now_ms + world_between(500, 2500);
    }
    process_step();
    uint64_t delay_ms = draw_delay(connection_of(target), &fails);
    if (fails) {
        process_sleep(delay_ms);
        memory_put_abort(put);
        return sr_err_set(err, SR_NETWORK, "the server is not responding");
    }
    while (upload->put != NULL) {
        sr_check(++upload < uploads + UPLOADS_MAX);
    }
    *upload = (struct upload){put, world.now_ms + delay_ms};
    process_step();
    process_sleep(delay_ms);
    deliver(upload, ret);
    return transmit(target, err);
}

void targets_step(void)
{
    for (struct upload *upload = uploads; upload < uploads + UPLOADS_MAX; upload++) {
        if (upload->put != NULL && connection_of(upload->put->target)->process->is_dead &&
            upload->arrival_ms <= world.now_ms && world_chance(world.has_faults ? 20 : 1)) {
            world_count(COUNT_LATE_UPLOADS);
            deliver(upload, &(struct sr_target_object){0});
        }
    }
}

/* ---- Other requests ---- */

static int get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
               sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    SR_TRY(transmit(target, err));
    SR_TRY(check_visible(target, name, err));
    return memory_get(target, name, offset, size, on_data, arg, err);
}

static int head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                struct sr_err *err)
{
    SR_TRY(transmit(target, err));
    SR_TRY(check_visible(target, name, err));
    return memory_head(target, name, ret, err);
}

static int remove_object(struct sr_target *target, const char *name, struct sr_err *err)
{
    const struct connection *connection = connection_of(target);
    bool has_keys = starts_with(name, SR_TARGET_KEYS_PREFIX);
    SR_TRY(transmit(target, err));
    unsigned before = has_keys ? check_keys_at(connection->target) : 0;
    SR_TRY(memory_remove(target, name, err));
    forget_versions(connection->target, name);
    if (!starts_with(name, SR_HEARTBEAT_PREFIX)) {
        world_trace("machine %u deletes %s/%s", connection->process->machine->number,
                    target_names[connection->target], name);
        history_delete_object(connection->target, name);
    }
    if (has_keys) {
        check_key_deletion(connection->process->node, connection->target, name, before);
    }
    process_step();
    return SR_OK;
}

/* ---- Listings ---- */

static int list_from(struct sr_target *target, const struct sr_target_query *query,
                     sr_target_version_cb each, void *arg, struct sr_err *err)
{
    struct connection *connection = connection_of(target);
    const struct memory_bucket *bucket = connection->memory.bucket;
    SR_TRY(transmit(target, err));
    if (connection->process->node != NULL && starts_with(query->prefix, SR_ANNOUNCEMENT_PREFIX)) {
        connection->may_upload =
            check_find_successor(connection->process->machine->cluster, connection->target) == NULL;
    }
    for (size_t i = memory_find(bucket, query->prefix);
         i < bucket->count && starts_with(bucket->objects[i]->name, query->prefix); i++) {
        struct sr_target_object object;
        memory_describe(bucket->objects[i], &object);
        bool is_hidden = has_marker(connection->target, object.name);
        object.copy = is_hidden ? SR_TARGET_COPY_VERSION : SR_TARGET_COPY_CURRENT;
        if ((query->has_versions || !is_hidden) &&
            (query->after == NULL || strcmp(object.name, query->after) > 0)) {
            SR_TRY(each(arg, &object, "1", err));
        }
    }
    return SR_OK;
}

/* The caller of a listing without the IDs of versions. */
struct receiver {
    sr_target_each_cb each;
    void *arg;
    bool wants_only_hidden;
};

static int pass_object(void *arg, const struct sr_target_object *object, const char *id,
                       struct sr_err *err)
{
    const struct receiver *receiver = arg;
    (void)id;
    return receiver->wants_only_hidden && object->copy == SR_TARGET_COPY_CURRENT
               ? SR_OK
               : receiver->each(receiver->arg, object, err);
}

static int list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err)
{
    struct sr_target_query query = {.prefix = prefix};
    return list_from(target, &query, pass_object, &(struct receiver){each, arg, false}, err);
}

static int list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                         void *arg, struct sr_err *err)
{
    struct sr_target_query query = {.prefix = prefix, .has_versions = true};
    SR_TRY(list_from(target, &query, pass_object, &(struct receiver){each, arg, false}, err));
    const struct memory_bucket *names = &replaced[connection_of(target)->target];
    for (size_t i = memory_find(names, prefix);
         i < names->count && starts_with(names->objects[i]->name, prefix); i++) {
        struct sr_target_object object;
        memory_describe(
            memory_get_object(connection_of(target)->memory.bucket, names->objects[i]->name),
            &object);
        object.copy = SR_TARGET_COPY_VERSION;
        SR_TRY(each(arg, &object, err));
    }
    return SR_OK;
}

static int list_hidden(struct sr_target *target, const char *prefix, const char *after,
                       sr_target_each_cb each, void *arg, struct sr_err *err)
{
    struct sr_target_query query = {.prefix = prefix, .after = after, .has_versions = true};
    return list_from(target, &query, pass_object, &(struct receiver){each, arg, true}, err);
}

/* ---- Connections ---- */

WRAP_CHECKED(int, sr_target_open_s3,
             (const struct sr_target_config *config, struct sr_target **ret, struct sr_err *err))
{
    static struct sr_target_operations operations = {.close = memory_close,
                                                     .wake = memory_wake,
                                                     .probe = transmit,
                                                     .put_begin = put_begin,
                                                     .put_write = memory_put_write,
                                                     .put_finish = put_finish,
                                                     .put_abort = memory_put_abort,
                                                     .get = get,
                                                     .head = head,
                                                     .list = list,
                                                     .remove = remove_object,
                                                     .clean = memory_clean};
    struct connection *connection = sr_zalloc(sizeof(*connection));
    (void)err;
    if (world_has(SCENARIO_MARKERS)) {
        operations.list_from = list_from;
        operations.list_versions = list_versions;
        operations.list_hidden = list_hidden;
        operations.can_seek = true;
    }
    connection->target = sr_target_same_url(config->url, target_urls[1]);
    connection->process = process_current();
    connection->memory.base.operations = &operations;
    connection->memory.bucket = &buckets[connection->target];
    *ret = &connection->memory.base;
    return SR_OK;
}

struct sr_target *target_open_direct(unsigned target)
{
    return memory_target(&buckets[target]);
}
