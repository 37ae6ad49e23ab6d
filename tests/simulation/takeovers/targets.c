/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces S3 with two buckets in memory. Each request takes time, and fails or stalls with the
 * link of its machine. An upload can succeed without a response, and can arrive after its sender
 * has crashed.
 */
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
    return memory_get(target, name, offset, size, on_data, arg, err);
}

static int head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                struct sr_err *err)
{
    SR_TRY(transmit(target, err));
    return memory_head(target, name, ret, err);
}

static int list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err)
{
    struct connection *connection = connection_of(target);
    SR_TRY(transmit(target, err));
    if (connection->process->node != NULL && starts_with(prefix, SR_ANNOUNCEMENT_PREFIX)) {
        connection->may_upload =
            check_find_successor(connection->process->machine->cluster, connection->target) == NULL;
    }
    return memory_list(target, prefix, each, arg, err);
}

static int remove_object(struct sr_target *target, const char *name, struct sr_err *err)
{
    const struct connection *connection = connection_of(target);
    bool has_keys = starts_with(name, SR_TARGET_KEYS_PREFIX);
    SR_TRY(transmit(target, err));
    unsigned before = has_keys ? check_keys_at(connection->target) : 0;
    SR_TRY(memory_remove(target, name, err));
    if (!starts_with(name, SR_HEARTBEAT_PREFIX)) {
        history_delete_object(connection->target, name);
    }
    if (has_keys) {
        check_key_deletion(connection->process->node, connection->target, name, before);
    }
    process_step();
    return SR_OK;
}

/* ---- Connections ---- */

WRAP_CHECKED(int, sr_target_open_s3,
             (const struct sr_target_config *config, struct sr_target **ret, struct sr_err *err))
{
    static const struct sr_target_operations operations = {.close = memory_close,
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
