/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides on remainders as `strongroom takeover merge` and `strongroom takeover discard` do. The
 * merge uses the product's fetch and its translation of rows into calls, but makes the calls
 * itself, and all at once.
 */
#include <string.h>

#include "cli/access/merge_changes.h"
#include "proto/erasure.pb-c.h"
#include "storage/backup/takeover/control_fetch.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure.h"
#include "tests/simulation/takeovers/history.h"

/* ---- Merging ---- */

/* As the API, this marks a date as lost if the cluster has another key for its subject. */
static void merge_date(struct node *node, const Strongroom__V1__SetRetentionRequest *request)
{
    struct sr_bytes subject = sr_bytes_from(request->subject);
    struct sr_view *view = NULL;
    uint64_t date_ms = 0;
    sr_check(sr_view_open(node->store, &view, NULL) == SR_OK);
    if (!request->remove &&
        !sr_retain_until_decrypt(view, subject, sr_bytes_from(request->encrypted_date), &date_ms)) {
        date_ms = SR_LOST_DATE_MS;
    }
    sr_view_close(view);
    people_set_date(node, subject, date_ms);
}

/* The workload causes no other calls. */
static void make_call(struct node *node, const struct merge_change *change)
{
    void *request = change->request;
    if (change->method == SR_METHOD_POLICY_HOLD) {
        (void)workload_change_policy(node, SR_POLICY_CHANGE(HOLD, hold, request));
    } else if (change->method == SR_METHOD_POLICY_RELEASE_HOLD) {
        (void)workload_change_policy(node, SR_POLICY_CHANGE(RELEASE_HOLD, release_hold, request));
    } else if (change->method == SR_METHOD_POLICY_CANCEL) {
        (void)workload_change_policy(node, SR_POLICY_CHANGE(CANCEL, cancel, request));
    } else if (change->method == SR_METHOD_POLICY_SET_RETENTION) {
        merge_date(node, request);
    } else if (change->method == SR_METHOD_AUTH_USER_DELETE) {
        Strongroom__AuthChange auth = SR_AUTH_CHANGE(USER_DELETE, user_delete, request);
        (void)node_commit(node, SR_COMMAND(AUTH, auth, &auth));
    } else if (change->method == SR_METHOD_ERASURE_ERASE ||
               change->method == SR_METHOD_ERASURE_CANCEL) {
        const Strongroom__V1__EraseRequest *erase = request;
        (void)workload_change_erasure(node, sr_bytes_from(erase->subject),
                                      change->method == SR_METHOD_ERASURE_CANCEL);
    } else {
        world_violate("failure: the simulator cannot call %s", sr_method(change->method)->path);
    }
}

static void make_calls(struct node *node, const struct merge_changes *changes,
                       enum merge_phase first, enum merge_phase last)
{
    const struct merge_change *change = NULL;
    for (enum merge_phase phase = first; phase <= last; phase++) {
        for (size_t i = 0; (change = merge_changes_at(changes, i)) != NULL; i++) {
            if (change->phase == phase) {
                make_call(node, change);
            }
        }
    }
}

/* Calls @add for each person in @ids whose key @node has. */
static void resolve(struct node *node, struct merge_changes *changes, const struct sr_buf *ids,
                    void (*add)(struct merge_changes *changes, struct sr_bytes subject))
{
    for (unsigned person = 0; ids->size > 0 && person < history.person_count; person++) {
        unsigned life = history_life_at(node->process.machine->cluster, person);
        if (life != NO_LIFE &&
            memmem(ids->data, ids->size, history.lives[life].id.id, SR_SUBJECT_ID_BYTES) != NULL) {
            add(changes, PERSON_PREFIX(person));
        }
    }
}

/* This pending action lets erasures continue, so it follows the holds. */
static void record_merge(struct node *node, unsigned target, struct sr_fetched_backups *fetched,
                         const struct merge_changes *changes)
{
    ProtobufCBinaryData digests[SR_NEWEST_BACKUPS_MAX];
    Strongroom__V1__PendingMerge action = STRONGROOM__V1__PENDING_MERGE__INIT;
    for (size_t i = 0; i < fetched->digest_count; i++) {
        digests[i] = (ProtobufCBinaryData){SR_SHA256_BYTES, fetched->digests[i]};
    }
    action.cluster_id = fetched->cluster_id;
    action.target = sr_unconst(target_names[target]);
    action.manifest_sha256 = digests;
    action.n_manifest_sha256 = fetched->digest_count;
    action.revocations = (void *)changes->revocations.data;
    action.n_revocations = changes->revocations.size / sizeof(uint64_t);
    (void)workload_change_policy(node, SR_POLICY_CHANGE(MERGE, merge, &action));
}

static int read_own_rows(struct node *node, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    node_flush(node);
    SR_TRY(sr_view_open(node->store, &view, err));
    return sr_control_read(view, 0, out, err);
}

static void merge(struct node *node, const struct cluster *old, unsigned target)
{
    struct sr_target *connection = target_open_direct(target);
    struct sr_archive_keyring keyring = {.recovery_private = world.recovery_key};
    struct sr_control_source source = {.targets = {&connection, 1},
                                       .cluster_id = old->generation.cluster_id,
                                       .trusts_any_signer = true,
                                       .keyrings = &keyring,
                                       .keyring_count = 1};
    SR_AUTO(sr_buf_close) struct sr_buf own = {0};
    SR_AUTO(sr_buf_close) struct sr_buf other = {0};
    SR_AUTO(merge_changes_close) struct merge_changes changes = {0};
    struct sr_fetched_backups fetched = {0};
    struct sr_err err = {0};
    int status = sr_control_fetch(&source, &other, &fetched, &err);
    /* Another successor may have deleted a part of these backups. Only a discard is left then. */
    if (status != SR_OK && history_has_expired(old, target)) {
        world_trace("the merge fails: %s", err.text);
        sr_target_close(connection);
        return;
    }
    world_require(status, &err, "read a remainder");
    sr_control_merge(&other);
    world_require(read_own_rows(node, &own, &err), &err, "read the rows");
    world_require(
        merge_changes_list(&changes, sr_buf_bytes(&own), sr_buf_bytes(&other), NULL, &err), &err,
        "list the changes");
    resolve(node, &changes, &changes.erased_ids, merge_changes_add_erasure);
    resolve(node, &changes, &changes.dated_ids, merge_changes_add_date);
    make_calls(node, &changes, MERGE_PROTECT, MERGE_CONFIGURE);
    record_merge(node, target, &fetched, &changes);
    make_calls(node, &changes, MERGE_ERASE, MERGE_ERASE);
    sr_target_close(connection);
}

/* ---- Deciding ---- */

static void discard(struct node *node, uint64_t cluster_id)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(node->store);
    Strongroom__V1__DiscardRemainder request = STRONGROOM__V1__DISCARD_REMAINDER__INIT;
    request.cluster_id = cluster_id;
    request.hold_digest = policy->hold_digest;
    (void)workload_change_policy(node, SR_POLICY_CHANGE(DISCARD, discard, &request));
}

void remainders_decide(struct node *node)
{
    struct cluster *cluster = node->process.machine->cluster;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(node->store);
    if (catalog->n_superseded == 0) {
        return;
    }
    const Strongroom__SupersededBackups *entry =
        catalog->superseded[world_random(catalog->n_superseded)];
    const struct cluster *old = history_find(entry->cluster_id);
    enum sr_remainder remainder = sr_backup_remainder(catalog, entry);
    if (remainder == SR_REMAINDER_UNREAD && !world_chance(4)) {
        world_trace("cluster %u merges cluster %u from %s", cluster->number, old->number,
                    entry->target);
        world_count(COUNT_MERGES);
        merge(node, old, strcmp(entry->target, target_names[1]) == 0);
    } else if (remainder != SR_REMAINDER_NONE && world_chance(2)) {
        world_trace("cluster %u discards cluster %u", cluster->number, old->number);
        world_count(COUNT_DISCARDS);
        cluster->discarded |= 1u << old->number;
        discard(node, entry->cluster_id);
    }
}
