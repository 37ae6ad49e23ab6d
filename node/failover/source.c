/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the two entries that begin a promoted cluster, on the standby whose log it continues
 * (decision 0119). The old voters are lost, so no leader could append them.
 *
 *   1. The promotion, which replaces the members when it is applied. The same entry has the changes
 *      of access that were found in the backups, so all members install them before they serve.
 *   2. A Raft configuration of the new voters, with which they can elect a leader.
 *
 * Their term is far above the predecessor's, so the other members replace whatever follows in their
 * logs, as after any election. Both are synced before the caller records that the node has entered
 * the new cluster, because no later start would write them. After a crash, the end of the log shows
 * which of them exist, and sr_source_finish continues from there.
 */
#include "node/failover/source.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "node/consensus/core/log_start.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/timeline.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"
#include "storage/state/takeover/promotion.h"

/* If the backups are ahead of the clock, the first revision is that of this much later. It is the
 * billion revisions that other takeovers then skip for the writes that were not backed up. */
#define LOST_WRITES_MS 1000000

static int append(const struct sr_failover_storage *storage, uint64_t term, enum sr_entry_type type,
                  const struct sr_buf *data, struct sr_err *err)
{
    struct sr_raftlog_entry entry = {.term = term, .type = type, .data = {data->data, data->size}};
    sr_raftlog_append(storage->log, &entry, 1);
    /* The state was read when the log was opened. The remaining steps of the start use it to find
     * the end of the log, so it must include this entry. */
    storage->log_state->last_index++;
    return sr_raftlog_sync(storage->log, err);
}

/* ---- The promotion entry ---- */

/* Adds @command to @batch, in the name of the operator who has made @promotion. The operator's
 * request returned before this restart, so the audit log gets the time, the name, and the
 * connection that were stored with the decision. */
static void add_command(Strongroom__Command command, const Strongroom__Promotion *promotion,
                        ProtobufCBinaryData client, struct sr_buf *batch)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    command.wall_ms = promotion->time_ms;
    command.actor = promotion->signature != NULL ? promotion->signature->name : NULL;
    command.client = client;
    sr_message_append(&packed, &command.base);
    sr_batch_add(batch, packed.data, packed.size);
}

/* Adds the command that installs the control rows in @later, which are the changes of access that
 * this standby has missed. The losses are the reasons why some may still be missing. They are added
 * even without rows, so that the audit log shows them. The inherited backups are those that were
 * read. Without that list, the new cluster would treat them as unread, and carry out no erasure. */
static void add_install(struct sr_later_rows *later, const Strongroom__Promotion *promotion,
                        ProtobufCBinaryData client, struct sr_buf *batch)
{
    Strongroom__ControlInstall install = STRONGROOM__CONTROL_INSTALL__INIT;
    char *losses[SR_PROMOTION_LOSSES_MAX];
    uint8_t random[SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    /* Apply must have the same result on every member, so it gets its random bytes from here. It
     * derives new epoch keys for subjects from them, so they are secret, and the buffers that hold
     * this command are wiped. */
    sr_random_bytes(random, sizeof(random));
    install.random = (ProtobufCBinaryData){sizeof(random), random};
    install.rows = sr_binary_from(sr_buf_bytes(&later->changes.rows));
    install.replaced = sr_binary_from(sr_buf_bytes(&later->changes.replaced));
    install.erased_subjects = sr_binary_from(sr_buf_bytes(&later->changes.erased_subjects));
    install.dated_subjects = sr_binary_from(sr_buf_bytes(&later->changes.dated_subjects));
    install.purged_keys = sr_binary_from(sr_buf_bytes(&later->changes.purged_keys));
    install.inherited = later->inherited.list;
    install.n_inherited = later->inherited.count;
    install.missing_backups_of = later->inherited.missing_backups_of;
    install.n_missing_backups_of = later->inherited.missing_count;
    install.unchecked_ends = later->inherited.unchecked_ends;
    install.n_unchecked_ends = later->inherited.unchecked_count;
    install.losses = losses;
    for (size_t i = 0; i < later->loss_count; i++) {
        losses[install.n_losses++] = later->losses[i].text;
    }
    add_command(SR_COMMAND(CONTROL_INSTALL, control_install, &install), promotion, client, batch);
}

/* Returns the time from which apply derives the first revision of the new cluster. That is the time
 * of @promotion, unless the result would not be above @shown_revision, the end of the backups. The
 * floor is expressed as a time because members of 0.9.0 must compute the same revision, and know no
 * other input (decision 0382). */
static uint64_t choose_time(struct sr_store *store, const Strongroom__Promotion *promotion,
                            int64_t shown_revision)
{
    struct sr_store_point point;
    sr_store_point(store, &point);
    sr_buf_close(&point.configuration);
    struct sr_timeline timeline = {.commit_ms = point.commit_ms};
    return sr_first_revision(&timeline, point.revision, promotion->time_ms) > shown_revision
               ? promotion->time_ms
               : (uint64_t)shown_revision / 1000 + 1 + LOST_WRITES_MS;
}

int sr_source_begin(const struct sr_failover_storage *storage, Strongroom__Lineage *lineage,
                    ProtobufCBinaryData client, struct sr_later_rows *later, struct sr_err *err)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(lineage);
    /* At any other index, apply would reject the promotion. */
    sr_check(storage->log_state->last_index == promotion->last_index);
    SR_AUTO(sr_buf_wipe) struct sr_buf batch = {0};
    /* The term is stored first, so that a crash leaves no entry above the node's current term. */
    SR_TRY(sr_log_raise_term(storage->log, storage->log_state, promotion->term, err));
    /* Only the copy in the command gets that time. Commit times and the audit log keep the real
     * one. */
    SR_AUTO_PTR(sr_lineage_free) Strongroom__Lineage *copy = sr_lineage_copy(lineage);
    sr_lineage_last(copy)->time_ms =
        choose_time(storage->store, promotion, later != NULL ? later->shown_revision : 0);
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(PROMOTION, promotion, copy);
    /* The audit log shows every override as forced. That includes a promotion by a minority, which
     * only its approver reveals. */
    change.forced = promotion->forced || promotion->approved_by[0] != 0;
    sr_batch_begin(&batch, promotion->term, promotion->time_ms);
    add_command(SR_COMMAND(CLUSTER, cluster, &change), promotion, client, &batch);
    if (later != NULL &&
        (later->changes.count + later->inherited.count + later->loss_count > 0 ||
         later->inherited.missing_count > 0 || later->inherited.unchecked_count > 0)) {
        add_install(later, promotion, client, &batch);
    }
    return append(storage, promotion->term, SR_ENTRY_COMMAND, &batch, err);
}

/* ---- The rest ---- */

/* Returns a copy of the lineage (the list of promotions so far) in @entry, if that is the promotion
 * at @index, and otherwise NULL. An entry that cannot be parsed is no error here, because any entry
 * of the old cluster can be passed. */
static Strongroom__Lineage *lineage_in(const struct sr_raftlog_entry *entry, uint64_t index)
{
    struct sr_batch_reader batch;
    struct sr_bytes packed;
    struct sr_arena arena;
    Strongroom__Lineage *lineage = NULL;
    if (entry->type != SR_ENTRY_COMMAND ||
        sr_batch_open(&batch, entry->data.data, entry->data.size, NULL) != SR_OK ||
        !sr_batch_next(&batch, &packed)) {
        return NULL;
    }
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const Strongroom__Command *command = sr_command_unpack(&arena, packed, NULL);
    if (command != NULL && command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER &&
        command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTION) {
        const Strongroom__Lineage *found = command->cluster->promotion;
        const Strongroom__Promotion *promotion = sr_lineage_last(found);
        /* sr_source_begin writes a promotion as the first command of the entry after last_index,
         * with the promotion's own term. At another index, apply would reject it. */
        if (promotion != NULL && sr_lineage_is_valid(found) && promotion->term == entry->term &&
            promotion->last_index + 1 == index) {
            lineage = sr_lineage_copy(found);
        }
    }
    sr_arena_close(&arena);
    return lineage;
}

/* Finds a promotion among the last two entries. Consensus does not run while a promotion is
 * unfinished, so only the configuration can follow such a one. *@ret is NULL if there is none. */
static int find_promotion(const struct sr_failover_storage *storage, Strongroom__Lineage **ret,
                          struct sr_err *err)
{
    const struct sr_raftlog_state *state = storage->log_state;
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    *ret = NULL;
    for (uint64_t index = state->last_index; *ret == NULL && index >= state->first_index &&
                                             state->last_index - index < SR_PROMOTION_ENTRIES;
         index--) {
        struct sr_raftlog_entry entry;
        SR_TRY(sr_raftlog_read(storage->log, index, &scratch, &entry, err));
        *ret = lineage_in(&entry, index);
    }
    return SR_OK;
}

static int append_configuration(const struct sr_failover_storage *storage,
                                const Strongroom__Promotion *promotion, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf configuration = {0};
    sr_log_configuration(promotion->voters, promotion->n_voters, &configuration);
    return append(storage, promotion->term, SR_ENTRY_CONFIGURATION, &configuration, err);
}

/* Completes the last promotion of @lineage as apply will, and returns a copy. The other members
 * need it now, to decide whether they follow, and to find the writes that are lost. */
static int complete(const struct sr_failover_storage *storage, const Strongroom__Lineage *lineage,
                    Strongroom__Lineage **ret, struct sr_err *err)
{
    Strongroom__Promotion *promotion = sr_lineage_last(lineage);
    Strongroom__Promotion stored = *promotion;
    uint64_t others[SR_MEMBERS_MAX];
    struct sr_store_point point;
    /* The predecessor's entries are applied, even those that it never committed, because the
     * decision has made them final. The two new ones are left for the new voters to commit. The
     * state then has the predecessor's last revision and members, which the promotion records. */
    SR_TRY(sr_entries_replay(storage->store, storage->log, promotion->last_index, true, err));
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(storage->store);
    sr_store_point(storage->store, &point);
    /* The point comes with a copy of the Raft configuration, which is not needed here. */
    sr_buf_close(&point.configuration);
    sr_promotion_complete(promotion, membership, point.revision, point.commit_ms, others);
    *ret = sr_lineage_copy(lineage);
    /* The promotion now points to the array on this stack. Undo that, or the caller would free the
     * array with @lineage. */
    *promotion = stored;
    return SR_OK;
}

int sr_source_finish(const struct sr_failover_storage *storage, uint64_t self, uint64_t cluster_id,
                     Strongroom__Lineage **ret, struct sr_err *err)
{
    *ret = NULL;
    SR_AUTO_PTR(sr_lineage_free) Strongroom__Lineage *found = NULL;
    SR_TRY(find_promotion(storage, &found, err));
    const Strongroom__Promotion *promotion = sr_lineage_last(found);
    /* The log can also end with an earlier promotion, which has created the current cluster. The
     * first voter is the source. The other members receive both entries by replication. */
    if (promotion != NULL && promotion->from_cluster_id == cluster_id &&
        promotion->voters[0] == self) {
        /* After a crash, the configuration may already be there. */
        if (storage->log_state->last_index == promotion->last_index + 1) {
            SR_TRY(append_configuration(storage, promotion, err));
        }
        SR_TRY(complete(storage, found, ret, err));
    }
    return SR_OK;
}
