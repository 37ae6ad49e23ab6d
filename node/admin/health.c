/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats the health checks. /livez and /readyz use the Kubernetes format. /health uses etcd's JSON
 * format, and etcd's reasons where they exist.
 */
#include "node/admin/health.h"

#include <string.h>

#include "base/status.h"
#include "proto/limits.h"

#define HTTP_OK          200
#define HTTP_UNAVAILABLE 503
#define READY_CHECKS     5

struct check {
    const char *name;
    const char *failure; /* NULL: passed */
};

/* Writes "ok", or each failed check. With @verbose, also lists the checks that passed. */
static unsigned put_checks(const struct check *checks, size_t count, bool verbose,
                           struct sr_buf *page)
{
    bool failed = false;
    for (size_t i = 0; i < count; i++) {
        if (checks[i].failure != NULL) {
            failed = true;
            sr_buf_append_text(page, "[-]");
            sr_buf_append_text(page, checks[i].name);
            sr_buf_append_text(page, " failed: ");
            sr_buf_append_text(page, checks[i].failure);
            sr_buf_append_text(page, "\n");
        } else if (verbose) {
            sr_buf_append_text(page, "[+]");
            sr_buf_append_text(page, checks[i].name);
            sr_buf_append_text(page, " ok\n");
        }
    }
    if (!failed) {
        sr_buf_append_text(page, "ok\n");
    }
    return failed ? HTTP_UNAVAILABLE : HTTP_OK;
}

static struct check store_check(const struct sr_health *health)
{
    return (struct check){"store", health->store_status == SR_OK ? NULL : health->store_text};
}

unsigned sr_health_livez(const struct sr_health *health, bool verbose, struct sr_buf *page)
{
    const struct check checks[] = {store_check(health)};
    return put_checks(checks, sizeof(checks) / sizeof(checks[0]), verbose, page);
}

static const char *disk_failure(const struct sr_health *health)
{
    if (health->log_full) {
        return "the Raft log is out of disk space or file descriptors";
    }
    return health->disk_stall_ms >= SR_DISK_STALL_TIMEOUT_MS ? "disk write stalled" : NULL;
}

static const char *replica_failure(const struct sr_health *health)
{
    if (health->quarantined) {
        return "quarantined: state has diverged from the other members";
    }
    return health->is_behind ? "catching up with the leader" : NULL;
}

static void list_ready_checks(const struct sr_health *health, struct check ret[READY_CHECKS])
{
    const struct check checks[READY_CHECKS] = {
        store_check(health),
        {"leader", health->has_leader ? NULL : "no leader is known"},
        {"disk", disk_failure(health)},
        {"replica", replica_failure(health)},
        {"serving", health->stopping ? "the node is stopping" : NULL},
    };
    memcpy(ret, checks, sizeof(checks));
}

unsigned sr_health_readyz(const struct sr_health *health, bool verbose, struct sr_buf *page)
{
    struct check checks[READY_CHECKS + 1];
    size_t count = READY_CHECKS;
    list_ready_checks(health, checks);
    if (health->is_lagging) {
        checks[count++] = (struct check){"voter", "not a voter, or not caught up"};
    } else if (health->is_joining) {
        checks[count++] =
            (struct check){"member", "a learner, which serves no clients until it is promoted"};
    }
    return put_checks(checks, count, verbose, page);
}

static bool is_corrupt(const struct sr_health *health)
{
    return health->store_status == SR_CORRUPT || health->quarantined || health->alarm_corrupt;
}

unsigned sr_health_etcd(const struct sr_health *health, sr_health_wants_cb wants, const void *arg,
                        bool verbose, struct sr_buf *page)
{
    struct check own[READY_CHECKS];
    list_ready_checks(health, own);
    const char *unready = NULL;
    for (size_t i = 0; i < READY_CHECKS && unready == NULL; i++) {
        unready = own[i].failure;
    }
    struct check checks[] = {
        {"data_corruption", is_corrupt(health) ? "alarm activated: CORRUPT" : NULL},
        {"serializable_read", store_check(health).failure},
        {"linearizable_read", unready},
        {"non_learner", health->is_learner ? "not supported for learner" : NULL},
    };
    size_t count = 0;
    for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
        if (wants(arg, checks[i].name)) {
            checks[count++] = checks[i];
        }
    }
    return put_checks(checks, count, verbose, page);
}

/* Returns NULL if the node is healthy. */
static const char *health_reason(const struct sr_health *health, bool serializable,
                                 bool exclude_no_space)
{
    if (is_corrupt(health)) {
        return "ALARM CORRUPT";
    }
    if (health->store_status != SR_OK) {
        return "STORE FAILED";
    }
    if ((!health->has_space || health->log_full || health->alarm_no_space) && !exclude_no_space) {
        return "ALARM NOSPACE";
    }
    if (!health->has_leader && !serializable) {
        return "RAFT NO LEADER";
    }
    return health->stopping ? "STOPPING" : NULL;
}

unsigned sr_health_health(const struct sr_health *health, bool serializable, bool exclude_no_space,
                          struct sr_buf *page)
{
    const char *reason = health_reason(health, serializable, exclude_no_space);
    sr_buf_append_text(page, reason == NULL ? "{\"health\":\"true\",\"reason\":\""
                                            : "{\"health\":\"false\",\"reason\":\"");
    sr_buf_append_text(page, reason == NULL ? "" : reason);
    sr_buf_append_text(page, reason == NULL ? "\"}" : "\"}\n");
    return reason == NULL ? HTTP_OK : HTTP_UNAVAILABLE;
}
