/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the invariant Loss (P13): a new cluster has every write of its disk and of the backups
 * that it could read, unless the operator has accepted a loss that names their target or their
 * cluster. The losses are recognized by their words, as an operator would.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/view.h"
#include "tests/simulation/takeovers/history.h"

/* ---- Accepted losses ---- */

/* Whether one loss of @run has both texts. */
static bool has_loss(const struct takeover_run *run, const char *first, const char *second)
{
    for (size_t at = 0; at < run->losses.size;) {
        const char *text = (const char *)run->losses.data + at;
        if (strstr(text, first) != NULL && strstr(text, second) != NULL) {
            return true;
        }
        at += strlen(text) + 1;
    }
    return false;
}

static const char *id_text(const struct cluster *cluster, char out[NAME_BYTES])
{
    (void)snprintf(out, NAME_BYTES, "%016" PRIx64, cluster->generation.cluster_id);
    return out;
}

bool check_must_read(const struct takeover_run *run, const struct cluster *cluster, unsigned target)
{
    const char *url = target_urls[target];
    char unreadable[2 * NAME_BYTES];
    (void)snprintf(unreadable, sizeof(unreadable), "%s that cannot be read",
                   id_text(cluster, (char[NAME_BYTES]){0}));
    return history_compare_generations(&cluster->generation, &run->parent->generation) >= 0 &&
           !has_loss(run, url, "cannot be read: any later") &&
           !has_loss(run, url, "cannot be written") &&
           !has_loss(run, url, "has later backups that cannot be read") &&
           !has_loss(run, url, unreadable);
}

/* A restore or a recovery is above every promotion of the same parent, and stops that. */
bool check_is_source(const struct takeover_run *run, const struct backup *backup)
{
    if (run->kind == TAKEOVER_PROMOTION && backup->cluster != run->parent) {
        return false;
    }
    uint64_t announced = run->announcement_events[backup->target];
    return !backup->is_deleted && backup->event < (announced != 0 ? announced : run->start_event) &&
           check_must_read(run, backup->cluster, backup->target);
}

static bool are_writes_given_up(const struct takeover_run *run, const struct backup *backup)
{
    const char *url = target_urls[backup->target];
    const char *id = id_text(backup->cluster, (char[NAME_BYTES]){0});
    if (has_loss(run, id, "is running") || has_loss(run, id, "its writes")) {
        return true;
    }
    return backup->cluster == run->parent &&
           (run->at_revision != 0 || has_loss(run, url, "has later backups") ||
            has_loss(run, url, "not known to be of the disks' history") ||
            has_loss(run, url, "corrupt or missing backups"));
}

/* ---- Records ---- */

/* Hidden records count, because their erasure can be canceled. */
static uint64_t read_writes(struct sr_store *store)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    struct sr_err err = {0};
    uint64_t writes = 0;
    world_require(sr_view_open(store, &view, &err), &err, "open a view");
    for (size_t i = 0; i < history.write_count; i++) {
        struct sr_bytes key = sr_bytes_of(history.writes[i].key);
        struct sr_version version;
        sr_buf_clear(&value);
        if (sr_view_get_any(view, key, INT64_MAX, &version, &err) == SR_OK && !version.tombstone &&
            sr_view_plain_value(view, key, &version, &value, &err) == SR_OK &&
            sr_bytes_equal(sr_buf_bytes(&value), key)) {
            writes |= UINT64_C(1) << i;
        }
    }
    return writes;
}

/* Returns the writes of the lives that are erased, or whose keys the operator has given up. */
static uint64_t writes_without_key(const struct cluster *cluster)
{
    bool lacks_keys = has_loss(cluster->run, "have no key", "");
    uint64_t writes = 0;
    for (unsigned i = 0; i < history.life_count; i++) {
        /* Another cluster's hold keeps the key, but not the records that the source has deleted. */
        const struct life *life = &history.lives[i];
        bool is_contested =
            history_was_true(FACT_ERASED + i) && history_was_true(FACT_HELD + life->person);
        /* A diverged cluster's erasure of an earlier life can end this one too. */
        is_contested |= life->may_be_erased && i != history.people[life->person].first_life;
        if (lacks_keys || is_contested || cluster->snapshots[0].facts[FACT_ERASED + i]->value) {
            writes |= life->writes;
        }
    }
    return writes;
}

static void require_writes(const struct cluster *cluster, uint64_t missing, const char *source)
{
    if (missing != 0) {
        world_violate("loss: cluster %u lacks %s of %s, and no accepted loss covers that",
                      cluster->number, history.writes[__builtin_ctzll(missing)].key, source);
    }
}

/* A promotion loses what its standby lacks, without consent. */
uint64_t check_loss(const struct cluster *cluster, struct sr_store *store)
{
    const struct takeover_run *run = cluster->run;
    uint64_t writes = read_writes(store);
    uint64_t absent = ~(writes | history.deleted_writes | writes_without_key(cluster));
    if (run->disk != NULL) {
        require_writes(cluster, history_at(run->parent, run->disk_index)->writes & absent,
                       "its disk");
    }
    for (size_t i = 0; run->kind != TAKEOVER_PROMOTION && i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if (check_is_source(run, backup) && !are_writes_given_up(run, backup)) {
            require_writes(cluster, backup->snapshot->writes & absent, backup->name);
        }
    }
    for (unsigned i = 0; i < history.life_count; i++) {
        if (cluster->snapshots[0].facts[FACT_ERASED + i]->value &&
            (writes & history.lives[i].writes) != 0) {
            world_violate("access: cluster %u has records of the erased %s", cluster->number,
                          HISTORY_NAME(FACT_ERASED + i));
        }
    }
    return writes;
}
