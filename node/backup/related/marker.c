/* SPDX-License-Identifier: Apache-2.0
 *
 * Fences a predecessor through the backup target. A promoted cluster stores a successor marker
 * under the ID of each predecessor. A cluster with standbys requests its own marker once per
 * incremental interval, and stops if it finds one that a current member has signed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/related/related.h"
#include "storage/backup/successor.h"
#include "storage/state/backup/related.h"
#include "storage/state/cluster/cluster.h"

#define MS_NS UINT64_C(1000000)
/* A stored marker is checked again after this time, because any writer of the target can replace
 * it. */
#define CHECK_INTERVAL_MS UINT64_C(600000)

/* Logs @err, unless it was the last problem too. */
static void log_problem(struct sr_related_task *task, const char *message, const struct sr_err *err)
{
    if (err->status != SR_CLOSED && strcmp(task->logged, err->text) != 0) {
        (void)snprintf(task->logged, sizeof(task->logged), "%s", err->text);
        sr_log(SR_LOG_WARN, "backup", message, "target=%s reason=\"%s\"", task->config->name,
               err->text);
    }
}

static int store_markers(const struct sr_related_task *task, const Strongroom__Lineage *lineage,
                         const Strongroom__BackupCatalog *catalog, struct sr_err *err)
{
    struct sr_backup_secret *secret = NULL;
    int status = sr_store_backup_secret(task->context->store, &secret, err);
    if (status == SR_OK &&
        memcmp(secret->public_key, catalog->public_key.data, SR_SIGNING_BYTES) != 0) {
        status = sr_err_set(err, SR_AGAIN, "the backup secret was rotated in the meantime");
    }
    for (size_t i = lineage->n_promotions; status == SR_OK && i > 0; i--) {
        uint64_t predecessor = lineage->promotions[i - 1]->from_cluster_id;
        bool is_stored = false;
        status =
            sr_successor_put(task->target, predecessor, lineage, secret, catalog, &is_stored, err);
        if (is_stored) {
            sr_log(SR_LOG_INFO, "backup", "stored the successor marker",
                   "target=%s predecessor=%016" PRIx64, task->config->name, predecessor);
        }
    }
    sr_backup_secret_free(secret);
    return status;
}

/* Checks the key against the state after the download, which may have taken long. */
static bool is_trusted(struct sr_store *store, const struct sr_successor *marker)
{
    Strongroom__Membership *membership = NULL;
    Strongroom__BackupCatalog *catalog = NULL;
    const uint8_t *keys[1 + SR_BACKUP_RETIRED_KEYS_MAX];
    bool descends = false;
    if (sr_store_catalog(store, &catalog, NULL) == SR_OK &&
        sr_store_membership(store, &membership, NULL) == SR_OK) {
        size_t count = sr_backup_marker_keys(catalog, membership, keys);
        for (size_t i = 0; i < count && !descends; i++) {
            descends = sr_successor_descends_from(marker, keys[i]);
        }
    }
    strongroom__membership__free_unpacked(membership, NULL);
    strongroom__backup_catalog__free_unpacked(catalog, NULL);
    return descends;
}

static void poll_marker(struct sr_related_task *task)
{
    const struct sr_backup_context *context = task->context;
    struct sr_successor marker;
    struct sr_err err = {0};
    int status = sr_successor_get(task->target, context->cluster_id, &marker, &err);
    if (status == SR_OK && is_trusted(context->store, &marker)) {
        sr_log(SR_LOG_WARN, "backup", "found a successor marker", "target=%s successor=%016" PRIx64,
               task->config->name, marker.cluster_id);
        context->env.supersede(context->env.arg, marker.lineage);
    } else if (status == SR_OK) {
        (void)sr_err_set(&err, SR_REJECTED,
                         "it names cluster %016" PRIx64
                         ", but its key is unknown or a removed member has it; "
                         "if that cluster exists, stop this one",
                         marker.cluster_id);
        log_problem(task, "ignoring a successor marker", &err);
    } else if (status != SR_NOT_FOUND) {
        log_problem(task, "failed to check for a successor marker; retrying", &err);
    }
    sr_successor_close(&marker);
}

static bool has_standby(const Strongroom__Membership *membership)
{
    bool found = false;
    for (size_t i = 0; i < membership->n_members; i++) {
        found = found || membership->members[i]->standby;
    }
    return found;
}

static void store_if_due(struct sr_related_task *task, const Strongroom__Lineage *lineage,
                         uint64_t now_ns)
{
    Strongroom__BackupCatalog *catalog = NULL;
    struct sr_err err = {0};
    if (now_ns < task->store_ns ||
        sr_store_catalog(task->context->store, &catalog, &err) != SR_OK) {
        return;
    }
    if (store_markers(task, lineage, catalog, &err) == SR_OK) {
        task->store_ns = now_ns + CHECK_INTERVAL_MS * MS_NS;
    } else {
        log_problem(task, "failed to store the successor marker; retrying", &err);
    }
    strongroom__backup_catalog__free_unpacked(catalog, NULL);
}

void sr_marker_step(struct sr_related_task *task)
{
    const struct sr_backup_context *context = task->context;
    Strongroom__Membership *membership = NULL;
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns < task->marker_ns || sr_store_catalog_epoch(context->store) == 0 ||
        !sr_backup_is_current(context->store, context->cluster_id) ||
        sr_store_membership(context->store, &membership, NULL) != SR_OK) {
        return;
    }
    task->marker_ns = now_ns + context->config->incremental_interval_ms * MS_NS;
    if (membership->lineage != NULL) {
        store_if_due(task, membership->lineage, now_ns);
    }
    if (has_standby(membership)) {
        poll_marker(task);
    }
    strongroom__membership__free_unpacked(membership, NULL);
}
