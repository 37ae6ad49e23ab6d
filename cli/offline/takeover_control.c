/* SPDX-License-Identifier: Apache-2.0
 *
 * A takeover (a restore or a recovery) creates a cluster from the records of an old one, its
 * parent. Control rows are facts about access, such as users, legal holds, and erasures. They must
 * not roll back, so they are read from the backups of the parent and of all later generations, at
 * every target. Any writer of a target could store rows that make it an administrator, so their
 * signer matters.
 *
 * This file reads those rows, and trusts the following backups:
 *
 *   the parent, and clusters promoted from it   their signer descends from the parent's signing key
 *   a later restored or recovered cluster,      their signer descends from the key in a generation
 *   and clusters promoted from that             that a takeover key has signed
 *
 * Lower generations are not read. The parent's own takeover has read them, and whatever they have
 * written since may be an attacker's.
 *
 * A compromised member has a valid signer, so only the operator can exclude its backups, with
 * --distrust (decision 0213). They then stay an unread remainder, as if their target were down.
 *
 * Each source is read twice: for the plan, and again after the announcement that stops the old
 * cluster, because that may back up a change until then. What cannot be read is a loss, which the
 * operator must accept. Finally, the backups that were read are recorded as inherited. If the new
 * cluster has their records too, it may delete their subject keys, which encrypt each person's
 * records. All others are remainders: they are kept, and while one is unread, nothing is erased.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/offline/takeover.h"
#include "cli/offline/takeover_conflicts.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/state/control/values.h"
#include "storage/state/history/time_search.h"

/* The backups of one cluster at one target, with what is needed to read them again. */
struct takeover_read {
    struct takeover_read *next;
    const char *url;
    bool is_source; /* the new cluster gets its records from them */
    struct sr_control_source source;
    /* The parent's signing key, and the first key of a later restored or recovered cluster. */
    uint8_t signers[2][SR_SIGNING_BYTES];
    struct sr_archive_keyring keyrings[TAKEOVER_KEYRINGS_MAX];
    struct sr_fetched_backups fetched;
    struct sr_buf erasures; /* their rows of that kind, unsorted */
};

/* Copies the signers and the keyrings, which are on the caller's stack, for the second read. */
static struct takeover_read *add_read(struct takeover *takeover,
                                      const struct sr_control_source *source, const char *url)
{
    struct takeover_read *read = sr_zalloc(sizeof(*read));
    read->next = takeover->reads;
    read->url = url;
    read->source = *source;
    for (size_t i = 0; i < 2; i++) {
        if (source->signers[i] != NULL) {
            read->source.signers[i] =
                memcpy(read->signers[i], source->signers[i], SR_SIGNING_BYTES);
        }
    }
    for (size_t i = 0; i < source->keyring_count; i++) {
        read->keyrings[i] = source->keyrings[i];
    }
    read->source.keyrings = read->keyrings;
    takeover->reads = read;
    return read;
}

void takeover_close_reads(struct takeover *takeover)
{
    while (takeover->reads != NULL) {
        struct takeover_read *next = takeover->reads->next;
        sr_buf_wipe(&takeover->reads->erasures);
        sr_free(takeover->reads);
        takeover->reads = next;
    }
}

bool takeover_distrusts(const struct takeover *takeover, uint64_t cluster_id)
{
    bool is_named = false;
    for (size_t i = 0; i < takeover->distrusted_count; i++) {
        is_named = is_named || takeover->distrusted[i] == cluster_id;
    }
    return is_named;
}

/* A mistyped ID would leave the forged rows in the new cluster. */
int takeover_check_distrusted(const struct takeover *takeover, struct sr_err *err)
{
    for (size_t i = 0; i < takeover->distrusted_count; i++) {
        const struct takeover_read *read = takeover->reads;
        while (read != NULL && read->source.cluster_id != takeover->distrusted[i]) {
            read = read->next;
        }
        if (read == NULL) {
            return sr_err_set(err, SR_INVALID,
                              "--distrust %016" PRIx64 ": this takeover reads no such cluster",
                              takeover->distrusted[i]);
        }
    }
    return SR_OK;
}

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

/* Compares a recovery's disk with the rows that @read has appended to @rows at the offset @start.
 * Backups that the disk has recorded are of its own history. The read after the announcement only
 * continues the history that the first one has compared, and lacks its earlier rows. */
static void list_conflicts(struct takeover *takeover, const struct takeover_read *read,
                           const struct sr_buf *rows, size_t start)
{
    bool is_own_history = read->fetched.digest_count > 0 && is_recorded(takeover, &read->fetched);
    if (read->source.cluster_id == takeover->disk_cluster_id && read->source.skipped_index == 0 &&
        rows->size > start && !is_own_history) {
        struct takeover_histories histories = {.cluster_id = takeover->disk_cluster_id,
                                               .disk = sr_buf_bytes(&takeover->disk_rows),
                                               .backups = {rows->data + start, rows->size - start}};
        takeover_list_conflicts(&takeover->losses, &histories);
    }
}

static void skip_distrusted(struct takeover *takeover, uint64_t cluster_id)
{
    char loss[SR_ERR_TEXT_MAX];
    takeover->has_missed_sources = true;
    (void)snprintf(loss, sizeof(loss),
                   "cluster %016" PRIx64 " is distrusted: its later changes of users, the policy, "
                   "holds, and erasures are not included",
                   cluster_id);
    if (!losses_include(&takeover->losses, loss)) {
        losses_add(&takeover->losses, "review them afterward with `strongroom access merge`", "%s",
                   loss);
    }
}

/* Copies the erasures in @rows from the offset @start on, because a merged list no longer shows
 * which cluster had them. */
static void note_erasures(struct takeover_read *read, const struct sr_buf *rows, size_t start)
{
    if (rows->size == start) {
        return;
    }
    struct sr_reader reader = sr_reader_of(rows->data + start, rows->size - start);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        if (row.id[0] == SR_CONTROL_KIND(ERASURE)) {
            sr_control_row_pack(&row, &read->erasures);
        }
    }
}

void takeover_list_erasures(const struct takeover *takeover, uint64_t cluster_id,
                            struct sr_buf *out)
{
    for (const struct takeover_read *read = takeover->reads; read != NULL; read = read->next) {
        if (read->source.cluster_id == cluster_id) {
            sr_buf_append(out, read->erasures.data, read->erasures.size);
        }
    }
    sr_control_merge(out);
}

/* Merges the rows of @read into @rows. A failure is a loss and not an error, because a takeover
 * must work with whatever a disaster has left. It also sets has_missed_sources, which makes the new
 * cluster check its targets for unread backups before it erases anything. A loss that the list has
 * already is not added again, so takeover_read_again can count the new ones. */
static void fetch(struct takeover *takeover, struct takeover_read *read, struct sr_buf *rows)
{
    if (takeover_distrusts(takeover, read->source.cluster_id)) {
        skip_distrusted(takeover, read->source.cluster_id);
        return;
    }
    struct sr_err err = {0};
    char loss[2 * SR_ERR_TEXT_MAX];
    progress_show("reading the users, holds, and erasures at %s", read->url);
    size_t start = rows->size;
    int status = sr_control_fetch(&read->source, rows, &read->fetched, &err);
    takeover_note_verified_revision(&takeover->shown_revision, read->fetched.revision);
    list_conflicts(takeover, read, rows, start);
    /* Even a failed fetch returns the authentic rows that it could read. */
    note_erasures(read, rows, start);
    sr_control_merge(rows);
    if (status == SR_OK) {
        return;
    }
    if (status == SR_KEY) {
        (void)sr_err_prefix(&err, "pass a later recovery key as --takeover-key");
    }
    takeover->has_missed_sources = true;
    (void)snprintf(loss, sizeof(loss),
                   "%s has backups of cluster %016" PRIx64 " that cannot be read: their changes of "
                   "users, the policy, holds, and erasures are not included",
                   read->url, read->source.cluster_id);
    if (!losses_include(&takeover->losses, loss)) {
        losses_add(&takeover->losses, err.text, "%s", loss);
    }
}

void takeover_read_source(struct takeover *takeover, const struct sr_control_source *source,
                          const char *url, const struct sr_plan *plan)
{
    struct takeover_read *read = add_read(takeover, source, url);
    read->is_source = true;
    /* The restore gets these rows with its archives, so they are only recorded as read. */
    if (plan != NULL) {
        sr_fetched_backups_of(plan, &read->fetched);
    } else {
        fetch(takeover, read, &takeover->control_rows);
    }
}

/* ---- Signers ---- */

/* The operator's own keys count too, because a later cluster may have listed other keys than the
 * parent did. */
bool takeover_is_signed(const struct takeover *takeover, const struct sr_policy *policy,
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
 * The key of a distrusted cluster does not count, because its holder could store rows as those of a
 * promoted successor. */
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
            takeover_is_signed(takeover, policy, restored) &&
            !takeover_distrusts(takeover, restored->generation->cluster_id)) {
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
    /* This runs again whenever a later policy adds targets, and reads only what is new. At a
     * restore's own source, takeover_read_source has read the parent. */
    if (!target->has_parent_rows && !target->is_source) {
        source.cluster_id = parent->generation.cluster_id;
        /* Backups up to the parent's index are skipped only if the caller has all of their rows. A
         * disk may not, because its last entries may never have been committed. They are then read
         * too, but an unreadable archive up to reached_index is no loss. */
        source.skipped_index = parent->has_rows ? parent->index : 0;
        source.reached_index = parent->index;
        struct takeover_read *read = add_read(takeover, &source, target->settings.url);
        fetch(takeover, read, &takeover->control_rows);
        /* A backup that has arrived since the survey is a loss too. The read after the announcement
         * would not report it, because it compares with this one. */
        if (read->fetched.revision > target->newest_revision) {
            target->newest_revision = read->fetched.revision;
        }
    }
    target->has_parent_rows = true;
    /* The parent's log index means nothing in another cluster, so all of its rows are read. */
    source.skipped_index = source.reached_index = 0;
    while (target->clusters_read < takeover->clusters.count) {
        struct takeover_cluster *cluster = &takeover->clusters.list[target->clusters_read++];
        uint8_t key[SR_SIGNING_BYTES];
        if (takeover_cluster_is_later(cluster, &parent->generation)) {
            source.cluster_id = cluster->generation.cluster_id;
            source.signers[1] =
                find_signing_key(takeover, &cluster->generation, parent, policy, key) ? key : NULL;
            struct takeover_read *read = add_read(takeover, &source, target->settings.url);
            fetch(takeover, read, &takeover->control_rows);
            /* Forged names can displace its heartbeats from their listing. Its verified backups
             * still show that it has writes to lose. */
            cluster->has_served |= read->fetched.digest_count > 0;
        }
    }
}

void takeover_read_targets(struct takeover *takeover, const struct takeover_parent *parent,
                           const struct sr_policy *policy)
{
    struct sr_archive_keyring keyrings[TAKEOVER_KEYRINGS_MAX];
    struct sr_control_source source = {.keyrings = keyrings};
    /* With its key, a compromised member could store its rows as those of a promoted cluster. */
    if (parent->signing_key.size == SR_SIGNING_BYTES &&
        !takeover_distrusts(takeover, parent->generation.cluster_id)) {
        source.signers[0] = parent->signing_key.data;
    }
    /* All available keys are tried, because later backups may be encrypted for other recovery
     * keys. */
    for (size_t i = 0; i < parent->keyring_count; i++) {
        keyrings[source.keyring_count++] = parent->keyrings[i];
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

/* A distrusted cluster that was not fetched has the ID 0 in fetched.known, and is skipped. */
const struct sr_known_backups *takeover_next_known(const struct takeover *takeover, const char *url,
                                                   const struct takeover_read **read)
{
    do {
        *read = *read == NULL ? takeover->reads : (*read)->next;
    } while (*read != NULL &&
             (strcmp((*read)->url, url) != 0 || (*read)->fetched.known.cluster_id == 0));
    return *read != NULL ? &(*read)->fetched.known : NULL;
}

/* ---- After the announcement ---- */

static int read_later(struct takeover *takeover, struct takeover_read *read, struct sr_err *err)
{
    const struct sr_fetched_backups before = read->fetched;
    struct sr_newest_names names;
    SR_TRY(sr_list_all_names(read->source.targets.list[0], read->source.cluster_id,
                             before.last_full, before.last_incremental, &names, err));
    if (!names.has_later) {
        return SR_OK;
    }
    /* The first read has the rows up to this index, so only later archives are downloaded. */
    if (before.index > read->source.skipped_index) {
        read->source.skipped_index = before.index;
    }
    /* The state has already been built with control_rows, so these rows need their own list. */
    fetch(takeover, read, &takeover->later_rows);
    /* The operator has accepted the loss of a running cluster's later writes. Any other cluster was
     * thought to be down, so its new writes fail the command, whose next run lists them. The
     * revisions are comparable only if the first read has succeeded, or has found no full backup.
     * Otherwise these backups are an accepted loss already. */
    bool was_known = before.digest_count > 0 || before.last_full == 0;
    if (read->fetched.revision > before.revision && was_known &&
        read->source.cluster_id != takeover->running_cluster_id) {
        return sr_err_set(err, SR_REJECTED, "%s has meanwhile received later writes", read->url);
    }
    return SR_OK;
}

/* An error here leaves the announcement in place, so the old cluster still stops. The operator runs
 * the command again, whose new plan includes what has arrived. */
int takeover_read_again(struct takeover *takeover, struct sr_err *err)
{
    size_t accepted = takeover->losses.count;
    for (struct takeover_read *read = takeover->reads; read != NULL; read = read->next) {
        SR_TRY(read_later(takeover, read, err));
    }
    progress_clear();
    if (takeover->losses.count > accepted) {
        return sr_err_set(err, SR_REJECTED, "there is a further loss, which is listed above");
    }
    /* A target that only this policy names has been neither read nor announced at. */
    struct sr_control_stamp policy = sr_control_policy_stamp(sr_buf_bytes(&takeover->later_rows));
    if (sr_control_stamp_compare(policy, takeover->policy_stamp) > 0) {
        return sr_err_set(err, SR_REJECTED,
                          "the old cluster has meanwhile changed its policy, which may name "
                          "further targets");
    }
    return SR_OK;
}

/* ---- Inheritance ---- */

/* Disks that were rolled back reuse revisions, so a lower revision does not show that a backup is a
 * part of their history. The digest in their catalog does, or the same commit time for that
 * revision. Backups with a higher revision are a loss of their own. */
void takeover_list_other_histories(struct takeover *takeover, const struct takeover_parent *parent)
{
    for (const struct takeover_read *read = takeover->reads; read != NULL; read = read->next) {
        const struct sr_fetched_backups *fetched = &read->fetched;
        /* A restore has no store yet, and so no history to compare with. */
        if (parent->store != NULL && fetched->cluster_id == parent->generation.cluster_id &&
            fetched->revision <= parent->revision && !is_recorded(takeover, fetched) &&
            !sr_history_has(parent->store, fetched->revision, fetched->commit_ms)) {
            losses_add(&takeover->losses, "to keep them, restore from that target",
                       "%s has backups that are not known to be of the disks' history: their "
                       "writes may not be included",
                       read->url);
        }
    }
}

/* Whether the new cluster has all records of these backups. A wrong "yes" would let it delete their
 * only keys. Two histories can use the same revision, so the commit time must match too, except at
 * the source itself. */
static bool has_records(const struct takeover_read *read, const struct sr_create_history *history)
{
    const struct sr_fetched_backups *fetched = &read->fetched;
    if (fetched->revision == history->revision &&
        (read->is_source || fetched->commit_ms == history->commit_ms)) {
        return true;
    }
    return sr_history_has(history->store, fetched->revision, fetched->commit_ms);
}

void takeover_list_inherited(struct takeover *takeover, const struct sr_create_history *history)
{
    struct sr_inherited *inherited = &takeover->inherited;
    for (const struct takeover_read *read = takeover->reads; read != NULL; read = read->next) {
        sr_inherited_add_fetched(inherited, &read->fetched, has_records(read, history));
    }
    /* Another target may have the only keys of the subjects that this cluster has lost. */
    for (size_t i = 0; takeover->may_lack_keys && i < inherited->count; i++) {
        inherited->list[i]->has_records = false;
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
}
