/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows of every source of a takeover, and decides whose backups to trust:
 *
 *   the parent, and clusters promoted from it   their signer descends from the parent's signing key
 *   a later restored or recovered cluster,      their signer descends from the key in a generation
 *   and clusters promoted from that             that a takeover key has signed
 *
 * Lower generations are not read. The parent's own takeover has read them, and whatever they have
 * written since may be an attacker's.
 */
#include <inttypes.h>
#include <string.h>

#include "client/cli/offline/takeover.h"
#include "client/cli/util/output.h"
#include "client/cli/util/progress.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/state/control/values.h"

void takeover_read_source(struct takeover *takeover, const struct sr_control_source *source,
                          const char *url)
{
    struct sr_err err = {0};
    progress_show("reading the users, holds, and erasures at %s", url);
    int status = sr_control_fetch(source, &takeover->control_rows, &err);
    if (status == SR_KEY) {
        (void)sr_err_prefix(&err, "pass a later recovery key as --takeover-key");
    }
    if (status != SR_OK) {
        losses_add(&takeover->losses, err.text,
                   "%s has backups of cluster %016" PRIx64 " that cannot be read: their changes of "
                   "users, the policy, holds, and erasures are not included",
                   url, source->cluster_id);
    }
    sr_control_merge(&takeover->control_rows);
}

/* ---- Signers ---- */

/* The operator's own keys count too, because a later cluster may have listed other keys than the
 * parent did. */
static bool is_signed_by_operator(const struct takeover *takeover, const struct sr_policy *policy,
                                  const Strongroom__SignedGeneration *restored)
{
    for (size_t i = 0; i < takeover->key_count; i++) {
        if (sr_generation_is_signed_by(restored, takeover->keys[i]->public_half.signing_key)) {
            return true;
        }
    }
    return sr_generation_verify(policy, restored, &(struct sr_err){0}) == SR_OK;
}

/* Finds the first signing key of the restore or recovery that led to @generation, if that was after
 * @parent. The key of an earlier one may have been retired. Any target can have the announcement.
 */
static bool find_signing_key(const struct takeover *takeover,
                             const Strongroom__Generation *generation,
                             const struct takeover_parent *parent, const struct sr_policy *policy,
                             uint8_t ret_key[SR_SIGNING_BYTES])
{
    for (size_t i = 0; i < takeover->target_count; i++) {
        SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
        if (!takeover->targets[i].is_readable ||
            sr_announcement_read(takeover->targets[i].backups, generation, &announcement,
                                 &(struct sr_err){0}) != SR_OK) {
            continue;
        }
        const Strongroom__SignedGeneration *restored = announcement.body->lineage->restored;
        if (restored != NULL &&
            sr_generation_is_higher(restored->generation, &parent->generation) &&
            is_signed_by_operator(takeover, policy, restored)) {
            memcpy(ret_key, restored->signing_key.data, SR_SIGNING_BYTES);
            return true;
        }
    }
    return false;
}

/* ---- Targets ---- */

/* @source has the keyrings, and the parent's signing key. */
static void read_target(struct takeover *takeover, struct takeover_target *target,
                        struct sr_control_source source, const struct takeover_parent *parent,
                        const struct sr_policy *policy)
{
    source.targets = (struct sr_targets){&target->backups, 1};
    if (!target->has_parent_rows && !target->is_source) {
        source.cluster_id = parent->generation.cluster_id;
        source.skipped_index = parent->has_rows ? parent->index : 0;
        source.reached_index = parent->index;
        takeover_read_source(takeover, &source, target->settings.url);
    }
    target->has_parent_rows = true;
    source.skipped_index = source.reached_index = 0;
    while (target->clusters_read < takeover->clusters.count) {
        const Strongroom__Generation *generation =
            &takeover->clusters.list[target->clusters_read++].generation;
        uint8_t key[SR_SIGNING_BYTES];
        if (sr_generation_is_higher(generation, &parent->generation)) {
            source.cluster_id = generation->cluster_id;
            source.signers[1] =
                find_signing_key(takeover, generation, parent, policy, key) ? key : NULL;
            takeover_read_source(takeover, &source, target->settings.url);
        }
    }
}

void takeover_read_targets(struct takeover *takeover, const struct takeover_parent *parent,
                           const struct sr_policy *policy)
{
    struct sr_archive_keyring keyrings[SR_TAKEOVER_SIGNATURES_MAX + 1];
    struct sr_control_source source = {
        .signers = {parent->signing_key.size == SR_SIGNING_BYTES ? parent->signing_key.data : NULL},
        .keyrings = keyrings};
    if (parent->keyring != NULL) {
        keyrings[source.keyring_count++] = *parent->keyring;
    }
    for (size_t i = 0; i < takeover->key_count; i++) {
        keyrings[source.keyring_count++] =
            (struct sr_archive_keyring){.recovery_private = takeover->keys[i]};
    }
    for (size_t i = 0; i < takeover->target_count; i++) {
        if (takeover->targets[i].is_readable) { /* otherwise it is a loss of its own */
            read_target(takeover, &takeover->targets[i], source, parent, policy);
        }
    }
    progress_clear();
}

/* ---- Later policies ---- */

int takeover_read_policy_stamp(struct sr_store *store, struct sr_control_stamp *ret,
                               struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf rows = {0};
    SR_TRY(sr_view_open(store, &view, err));
    SR_TRY(sr_control_read(view, 0, &rows, err));
    *ret = sr_control_policy_stamp(sr_buf_bytes(&rows));
    return SR_OK;
}

/* ---- The result ---- */

void takeover_print_merged(const struct sr_control_installed *merged)
{
    if (merged->users + merged->policy + merged->holds + merged->revocations + merged->erasures >
        0) {
        output_result(
            json_pack("{ss sI sI sI sI sI}", "type", "merged", "users", (json_int_t)merged->users,
                      "policy", (json_int_t)merged->policy, "holds", (json_int_t)merged->holds,
                      "revocations", (json_int_t)merged->revocations, "erasures",
                      (json_int_t)merged->erasures),
            "  merged       later changes: %" PRIu64 " of users and roles, %" PRIu64
            " of the policy, %" PRIu64 " of holds, %" PRIu64 " of revocations, %" PRIu64
            " of erasures\n",
            merged->users, merged->policy, merged->holds, merged->revocations, merged->erasures);
    }
    if (merged->held_erasures > 0) {
        output_warning("%" PRIu64 " subjects that one source has erased or hidden stay readable, "
                       "because they have a legal hold: see `strongroom hold list`",
                       merged->held_erasures);
    }
    if (merged->conflicting_erasures > 0) {
        output_warning("%" PRIu64 " subjects that one source has erased or hidden stay readable, "
                       "because their pattern conflicts with this cluster's. Erase them again; "
                       "the audit log's entries restore.merge name the pattern",
                       merged->conflicting_erasures);
    }
}
