/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the backups that a recovery has read with its disk, and prints what a takeover has
 * merged from their control rows, which are facts about access, such as users and legal holds.
 *
 * A disk that was rolled back reuses revisions and log indexes. So backups of the same cluster can
 * be of another history, with other writes and conflicting rows. Both are losses.
 */
#include <inttypes.h>
#include <string.h>

#include "cli/offline/takeover.h"
#include "cli/offline/takeover_conflicts.h"
#include "cli/util/output.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/state/control/values.h"
#include "storage/state/history/time_search.h"

/* Whether the disk's own catalog has recorded these backups. A failed fetch has no digests, and so
 * passes, because it is listed as a loss already. */
static bool is_recorded(const struct takeover *takeover, const struct sr_fetched_backups *fetched)
{
    size_t found = 0;
    for (size_t i = 0; i < fetched->digest_count; i++) {
        for (size_t k = 0; k < takeover->inherited.count; k++) {
            const Strongroom__InheritedBackup *known = takeover->inherited.list[k];
            found += known->has_records &&
                     memcmp(known->manifest_sha256.data, fetched->digests[i], SR_SHA256_BYTES) == 0;
        }
    }
    return found == fetched->digest_count;
}

/* Backups that the disk has recorded are of its own history. The read after the announcement only
 * continues the history that the first one has compared, and lacks its earlier rows. */
void takeover_compare_with_disk(struct takeover *takeover, const struct sr_cluster_read *read)
{
    bool is_own_history = read->fetched.digest_count > 0 && is_recorded(takeover, &read->fetched);
    if (read->source.cluster_id == takeover->disk_cluster_id && read->source.skipped_index == 0 &&
        read->rows.size > 0 && !is_own_history) {
        struct takeover_histories histories = {.cluster_id = takeover->disk_cluster_id,
                                               .disk = sr_buf_bytes(&takeover->disk_rows),
                                               .backups = sr_buf_bytes(&read->rows)};
        takeover_list_conflicts(&takeover->losses, &histories);
    }
}

/* Disks that were rolled back reuse revisions, so a lower revision does not show that a backup is a
 * part of their history. The digest in their catalog does, or the same commit time for that
 * revision. Backups with a higher revision are a loss of their own. */
void takeover_list_other_histories(struct takeover *takeover, const struct takeover_parent *parent)
{
    for (const struct sr_reader_item *item = takeover->reader.items; item != NULL;
         item = item->next) {
        const struct sr_fetched_backups *fetched = &item->read.fetched;
        /* A restore has no store yet, and so no history to compare with. */
        if (parent->store != NULL && fetched->cluster_id == parent->generation.cluster_id &&
            fetched->revision <= parent->revision && !is_recorded(takeover, fetched) &&
            !sr_history_has(parent->store, fetched->revision, fetched->commit_ms)) {
            losses_list(&takeover->losses,
                        SR_LOSS(OTHER_HISTORY, NULL, item->target->settings.url));
        }
    }
}

/* ---- Later policies ---- */

/* A stamp is the generation and the log index of a row's last change. A recovery needs that of its
 * disk's policy to recognize a later policy in the backups, which may name further targets. */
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
    if (merged->users + merged->policy + merged->holds + merged->revocations + merged->erasures +
            merged->purges + merged->dates >
        0) {
        output_result(json_pack("{ss sI sI sI sI sI sI sI}", "type", "merged", "users",
                                (json_int_t)merged->users, "policy", (json_int_t)merged->policy,
                                "holds", (json_int_t)merged->holds, "revocations",
                                (json_int_t)merged->revocations, "erasures",
                                (json_int_t)merged->erasures, "purges", (json_int_t)merged->purges,
                                "dates", (json_int_t)merged->dates),
                      "  merged       later changes: %" PRIu64 " of users and roles, %" PRIu64
                      " of the policy, %" PRIu64 " of holds, %" PRIu64 " of revocations, %" PRIu64
                      " of erasures, %" PRIu64 " of purges, %" PRIu64 " of retain-until dates\n",
                      merged->users, merged->policy, merged->holds, merged->revocations,
                      merged->erasures, merged->purges, merged->dates);
    }
    if (merged->held_erasures > 0) {
        output_warning("%" PRIu64 " subjects that one source has erased or hidden stay readable, "
                       "because they have a legal hold: see `strongroom hold list`",
                       merged->held_erasures);
    }
    if (merged->held_purges > 0) {
        output_warning("%" PRIu64 " purges are not repeated, because their records have a legal "
                       "hold; the audit log's entries restore.merge name the keys",
                       merged->held_purges);
    }
    if (merged->conflicting_erasures > 0) {
        output_warning("%" PRIu64 " subjects that one source has erased or hidden stay readable, "
                       "because their pattern conflicts with this cluster's. The "
                       "audit log's entries restore.merge name the pattern",
                       merged->conflicting_erasures);
    }
    if (merged->unenforced.count > 0) {
        char text[SR_UNENFORCED_TEXT_BYTES];
        output_warning("%s", sr_unenforced_indexes_text(&merged->unenforced, text));
    }
}
