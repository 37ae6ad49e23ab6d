/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one backup target for a standby that is being promoted. It looks for control rows, such as
 * users and legal holds, that have changed after the standby was cut off (decision 0203).
 *
 *   1. List the newest backups, and compare them with the standby's catalog of known backups.
 *      Usually none is later, and nothing is downloaded, so a failover takes only seconds.
 *   2. Fetch the rows of the later ones.
 *   3. Check that no restore or recovery has announced itself as the cluster's replacement.
 *   4. Check that no delete marker hides a later backup or announcement.
 *
 * A failure does not prevent the promotion. It sets the reader's result, which becomes a loss that
 * the operator must accept. A target has one result, so steps 3 and 4 are skipped after a failure.
 * The steps run on a thread, so that the caller can cancel a target that misses its deadline.
 */
#include "node/failover/target_reader.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "storage/state/backup/backups.h"

/* The new cluster serves only after the targets are read, and one that was lost with its region
 * never responds. So the first listings have a short deadline. A target that has responded to them
 * gets more time, for its downloads. */
#define LIST_TIMEOUT_MS  5000
#define TOTAL_TIMEOUT_MS 30000
#define POLL_MS          5

/* ---- The newest names ---- */

/* Returns what the catalog knows of this target's backups of @kind. For an unknown target, that is
 * an empty chain, so every backup there counts as later. */
static const Strongroom__BackupChain *chain_of(const struct sr_target_reader *reader,
                                               enum sr_archive_kind kind)
{
    static const Strongroom__BackupChain none = STRONGROOM__BACKUP_CHAIN__INIT;
    const Strongroom__BackupChain *chain =
        reader->name != NULL ? sr_backup_chain(reader->standby->catalog, reader->name, kind) : NULL;
    return chain != NULL ? chain : &none;
}

/* Returns the ID under which the standby's cluster stores its backups. That differs from the
 * cluster's own if objects of another signer were there first. */
static uint64_t prefix_id_of(const struct sr_target_reader *reader)
{
    uint64_t id = chain_of(reader, SR_ARCHIVE_FULL)->prefix_id;
    return id != 0 ? id : reader->standby->generation.cluster_id;
}

/* For a target without a full backup. If the catalog has none either, the target may just be new,
 * and then has an announcement, the object with which a cluster declares its generation there.
 * Otherwise it is another place than the one that the voters used, such as an empty mount point. */
static int check_empty(struct sr_target_reader *reader, struct sr_err *err)
{
    struct sr_announced announced = {0};
    if (chain_of(reader, SR_ARCHIVE_FULL)->last_sequence == 0) {
        SR_TRY(sr_announcements_list(reader->connections[0], reader->standby->generation.store_id,
                                     &announced, err));
    }
    reader->result = announced.count > 0 ? SR_READER_COMPLETE : SR_READER_EMPTY;
    return SR_OK;
}

/* ---- Rows ---- */

/* Appends the rows that @cluster_id has backed up after @skipped_index. Rows decide who may read
 * the records, so their signer must be known. Only the current signing key and its successors
 * count, because a removed member has the retired ones. Keeps the first failure. The rows that were
 * read before a failure are kept too, because each is authentic, and is merged on its own. */
static void fetch(struct sr_target_reader *reader, uint64_t cluster_id, uint64_t skipped_index,
                  uint64_t reached_index)
{
    /* Without a backup secret, the standby can neither trust nor decrypt a backup. The fetch still
     * runs, so that later backups are reported as a loss. */
    const struct sr_backup_secret *secret = reader->standby->secret;
    struct sr_control_source source = {.targets = {reader->connections, SR_READER_CONNECTIONS},
                                       .cluster_id = cluster_id,
                                       .signers = {secret != NULL ? secret->public_key : NULL},
                                       .keyrings = &(struct sr_archive_keyring){.secret = secret},
                                       .keyring_count = secret != NULL,
                                       .skipped_index = skipped_index,
                                       .reached_index = reached_index};
    struct sr_err err = {0};
    struct sr_fetched_backups *fetched = &reader->fetched[reader->fetched_count++];
    if (sr_control_fetch(&source, &reader->rows, fetched, &err) != SR_OK &&
        reader->result == SR_READER_COMPLETE) {
        reader->result = SR_READER_INCOMPLETE;
        reader->err = err;
    }
}

/* Checks whether a later restore or recovery is announced at the target. A running standby stops
 * when it reads such an announcement. But it may just have returned, or have crashed after the
 * decision, and the restore would then stop the promoted cluster. The operator's signature is not
 * verified here, so a forged announcement is a loss too, which the operator can accept. */
static void check_successors(struct sr_target_reader *reader)
{
    const Strongroom__Generation *own = &reader->standby->generation;
    struct sr_announced announced;
    int status =
        sr_announcements_list(reader->connections[0], own->store_id, &announced, &reader->err);
    for (size_t i = 0; status == SR_OK && i < announced.count; i++) {
        SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
        if (!sr_generation_is_higher(&announced.list[i], own)) {
            continue;
        }
        /* The name has only the generation. The content shows whether a restore or a recovery led
         * to it. */
        status = sr_announcement_read(reader->connections[0], &announced.list[i], &announcement,
                                      &reader->err);
        const Strongroom__SignedGeneration *restored =
            status == SR_OK ? announcement.body->lineage->restored : NULL;
        if (restored != NULL && sr_generation_is_higher(restored->generation, own)) {
            reader->result = SR_READER_SUPERSEDED;
            return;
        }
        /* A corrupt announcement stops no cluster, so it is no loss either. */
        status = status == SR_CORRUPT ? SR_OK : status;
    }
    if (status != SR_OK) {
        reader->result = SR_READER_UNREACHABLE;
    } else if (sr_announced_may_omit_higher(&announced, own)) {
        /* A listing keeps only the highest names, so forged ones can displace a genuine restore. */
        reader->result = SR_READER_FLOODED;
    }
}

/* ---- Delete markers ---- */

/* Fails if a delete marker hides a later announcement or backup. An attacker cannot destroy a
 * locked object, but a marker removes it from every listing, and the promotion would silently lack
 * its rows (decision 0215). */
static int find_hidden(const struct sr_target_reader *reader, struct sr_err *err)
{
    struct sr_target *target = reader->connections[0];
    struct sr_known_backups in_catalog = {
        .cluster_id = prefix_id_of(reader),
        .last_full = chain_of(reader, SR_ARCHIVE_FULL)->last_sequence,
        .last_incremental = chain_of(reader, SR_ARCHIVE_INCREMENTAL)->last_sequence};
    bool is_fetched = false;
    SR_TRY(sr_hidden_find_announcement(target, &reader->standby->generation, NULL, err));
    for (size_t i = 0; i < reader->fetched_count; i++) {
        is_fetched |= reader->fetched[i].cluster_id == in_catalog.cluster_id;
        SR_TRY(sr_hidden_find_backup(target, &reader->fetched[i].known, err));
    }
    /* If the standby's own cluster needed no fetch, the catalog has its last known backups. Markers
     * may be the very reason why no later one was listed. */
    return is_fetched ? SR_OK : sr_hidden_find_backup(target, &in_catalog, err);
}

static void check_hidden(struct sr_target_reader *reader)
{
    struct sr_err err = {0};
    int status = find_hidden(reader, &err);
    /* Credentials that may not list versions only cause a warning. A loss in every promotion would
     * teach operators to accept losses unread. */
    if (sr_hidden_is_unsupported(status)) {
        sr_log(SR_LOG_WARN, "failover", "cannot check whether delete markers hide later backups",
               "reason=\"%s\"", err.text);
    } else if (status != SR_OK) {
        reader->result = SR_READER_INCOMPLETE;
        reader->err = err;
    }
}

/* ---- The thread ---- */

static void read_target(struct sr_target_reader *reader)
{
    const struct sr_standby_state *standby = reader->standby;
    struct sr_newest_names names;
    if (sr_list_newest_names(reader->connections[0], prefix_id_of(reader),
                             chain_of(reader, SR_ARCHIVE_FULL)->last_sequence,
                             chain_of(reader, SR_ARCHIVE_INCREMENTAL)->last_sequence, &names,
                             &reader->err) != SR_OK ||
        (names.full_count == 0 && check_empty(reader, &reader->err) != SR_OK)) {
        reader->result = SR_READER_UNREACHABLE;
        return;
    }
    reader->is_listed = true;
    if (names.has_later) {
        /* The standby has the rows up to its committed index. What it has applied beyond that may
         * differ from the old cluster's log, so those backups are read too, although an unreadable
         * archive among them is no loss. */
        fetch(reader, prefix_id_of(reader), standby->committed_index, standby->applied_index);
    }
    /* The standby's log has no entry of these clusters, so none of their backups is skipped. */
    for (size_t i = 0; i < standby->later_count; i++) {
        fetch(reader, standby->later_clusters[i], 0, 0);
    }
    if (reader->result == SR_READER_COMPLETE) {
        check_successors(reader);
    }
    if (reader->result == SR_READER_COMPLETE) {
        check_hidden(reader);
    }
}

static void *run(void *arg)
{
    struct sr_target_reader *reader = arg;
    read_target(reader);
    reader->is_done = true;
    return NULL;
}

/* Opens several connections, because there can be thousands of manifests to fetch. They are opened
 * before the thread starts, so that join can cancel them without a lock. */
void sr_target_reader_start(struct sr_target_reader *reader)
{
    sr_check(!reader->has_thread); /* a reader is used once */
    /* The deadlines count from here, so the waits for several lost targets overlap. */
    reader->started_ms = sr_clock_monotonic_ms();
    for (size_t i = 0; i < SR_READER_CONNECTIONS; i++) {
        if (sr_takeover_open_target(reader->settings, &reader->connections[i], &reader->err) !=
            SR_OK) {
            reader->result = SR_READER_UNREACHABLE;
            return;
        }
    }
    sr_check(sr_thread_start(&reader->thread, "sr-promotion", run, reader) == 0);
    reader->has_thread = true;
}

static uint64_t timeout_ms(const struct sr_target_reader *reader)
{
    return reader->is_listed ? TOTAL_TIMEOUT_MS : LIST_TIMEOUT_MS;
}

/* Waits by polling, because the deadline moves when the first listing succeeds, and another thread
 * can set @stopping at any time. */
static void join(struct sr_target_reader *reader, const atomic_bool *stopping)
{
    while (!reader->is_done && sr_clock_monotonic_ms() < reader->started_ms + timeout_ms(reader) &&
           sr_clock_sleep(POLL_MS, stopping)) {
    }
    bool is_late = !reader->is_done;
    /* Canceling makes a blocked request fail with SR_CLOSED, so that the thread can be joined. The
     * operator is shown the timeout instead, which is the real cause. */
    for (size_t i = 0; i < SR_READER_CONNECTIONS; i++) {
        sr_target_cancel(reader->connections[i]);
    }
    pthread_join(reader->thread, NULL);
    if (is_late && reader->err.status == SR_CLOSED) {
        (void)sr_err_set(&reader->err, SR_TIMEOUT, "timed out after %u s",
                         (unsigned)(timeout_ms(reader) / 1000));
    }
}

void sr_target_reader_finish(struct sr_target_reader *reader, const atomic_bool *stopping)
{
    if (reader->has_thread) {
        join(reader, stopping);
    }
    for (size_t i = 0; i < SR_READER_CONNECTIONS; i++) {
        sr_target_close(reader->connections[i]);
    }
}
