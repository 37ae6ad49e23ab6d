/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs each probe on a thread that connects to the address as a peer would, retries for a few
 * seconds, and posts the result.
 */
#include "node/cluster/probe.h"

#include <inttypes.h>
#include <pthread.h>
#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/peer/bulk.h"

/* How long to retry: a node that was just started may not be listening yet. */
#define TIMEOUT_NS (UINT64_C(3) * 1000 * 1000 * 1000)
#define PAUSE_MS   100
/* An abandoned address often drops packets, and the call must not time out meanwhile. */
#define OLD_ADDRESS_CONNECT_MS 2000

struct probe {
    struct sr_probes *probes;
    pthread_t thread;
    bool is_used; /* its thread must be joined */
    atomic_bool is_done;
    uint64_t origin;
    uint64_t sequence;
    uint64_t member;
    char *name;
    char *address;
    char *old_address; /* NULL: it is not probed */
};

struct sr_probes {
    struct sr_probes_options options;
    pthread_mutex_t mutex; /* protects slot allocation */
    atomic_bool stop;
    struct probe slots[SR_PROBES_MAX];
};

/* @connect_ms is as in sr_bulk_options. */
static int probe_member(const struct probe *probe, const char *address, unsigned connect_ms,
                        struct sr_err *err)
{
    const struct sr_probes_options *options = &probe->probes->options;
    struct sr_bulk_options bulk = {.cluster_id = options->cluster_id,
                                   .self = options->self,
                                   .target = probe->member,
                                   .target_name = probe->name,
                                   .address = address,
                                   .connect_ms = connect_ms,
                                   .purpose = STRONGROOM__HELLO__PURPOSE__PROBE,
                                   .feature_level = options->feature_level,
                                   .tls = &options->tls,
                                   .stop = &probe->probes->stop};
    struct sr_bulk *connection = NULL;
    int status = sr_bulk_connect(&bulk, &connection, err);
    sr_bulk_close(connection);
    return status;
}

static bool has_left_old_address(const struct probe *probe)
{
    int status =
        probe_member(probe, probe->old_address, OLD_ADDRESS_CONNECT_MS, &(struct sr_err){0});
    /* SR_CLOSED means that this node is stopping, which shows nothing about the member. */
    return status != SR_OK && status != SR_CLOSED;
}

static void *run_probe(void *arg)
{
    struct probe *probe = arg;
    struct sr_err err = {0};
    enum sr_api_error result = SR_API_NONE;
    uint64_t deadline_ns = sr_clock_monotonic_ns() + TIMEOUT_NS;
    int status = probe_member(probe, probe->address, 0, &err);
    while (status != SR_OK && status != SR_CLOSED && sr_clock_monotonic_ns() < deadline_ns) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        status = probe_member(probe, probe->address, 0, &err);
    }
    if (status != SR_OK) {
        result = SR_API_MEMBER_UNREACHABLE;
        sr_log(SR_LOG_WARN, "peer", "member is unreachable at the given address",
               "member=%s address=%s reason=\"%s\"", probe->name, probe->address, err.text);
    } else if (probe->old_address != NULL && !has_left_old_address(probe)) {
        result = SR_API_MEMBERSHIP_UNSAFE;
    }
    sr_origins_post_result(probe->probes->options.origins, probe->origin, probe->sequence, result,
                           0);
    atomic_store(&probe->is_done, true);
    return NULL;
}

static void reap(struct probe *probe)
{
    sr_check(pthread_join(probe->thread, NULL) == 0);
    sr_free(probe->name);
    sr_free(probe->address);
    sr_free(probe->old_address);
    probe->is_used = false;
}

struct sr_probes *sr_probes_new(const struct sr_probes_options *options)
{
    struct sr_probes *probes = sr_zalloc(sizeof(*probes));
    probes->options = *options;
    sr_check(pthread_mutex_init(&probes->mutex, NULL) == 0);
    return probes;
}

/* The caller holds the mutex. */
static struct probe *find_slot(struct sr_probes *probes)
{
    for (size_t i = 0; i < SR_PROBES_MAX; i++) {
        struct probe *probe = &probes->slots[i];
        if (probe->is_used && atomic_load(&probe->is_done)) {
            reap(probe);
        }
        if (!probe->is_used) {
            return probe;
        }
    }
    return NULL;
}

bool sr_probes_start(struct sr_probes *probes, uint64_t origin, uint64_t sequence, uint64_t member,
                     const char *name, const char *address, const char *old_address)
{
    pthread_mutex_lock(&probes->mutex);
    struct probe *probe = find_slot(probes);
    if (probe != NULL) {
        probe->probes = probes;
        probe->origin = origin;
        probe->sequence = sequence;
        probe->member = member;
        probe->name = sr_strdup(name);
        probe->address = sr_strdup(address);
        probe->old_address = old_address != NULL ? sr_strdup(old_address) : NULL;
        atomic_store(&probe->is_done, false);
        probe->is_used = sr_thread_start(&probe->thread, "sr-probe", run_probe, probe) == 0;
        if (!probe->is_used) {
            sr_free(probe->name);
            sr_free(probe->address);
            sr_free(probe->old_address);
            probe = NULL;
        }
    }
    pthread_mutex_unlock(&probes->mutex);
    return probe != NULL;
}

void sr_probes_free(struct sr_probes *probes)
{
    if (probes == NULL) {
        return;
    }
    atomic_store(&probes->stop, true);
    for (size_t i = 0; i < SR_PROBES_MAX; i++) {
        if (probes->slots[i].is_used) {
            reap(&probes->slots[i]);
        }
    }
    pthread_mutex_destroy(&probes->mutex);
    sr_free(probes);
}
