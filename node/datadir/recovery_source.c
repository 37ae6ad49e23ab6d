/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the data directory of a surviving member, so that a cluster that has lost its quorum for
 * good can be recovered from it (decision 0012).
 *
 *   1. Lock the directory, so that no node changes it.
 *   2. Copy it. Opening a log truncates its torn tail, and the original may be the last copy of the
 *      data.
 *   3. Open the copy like a node's directory.
 *   4. Read its log backward. The last term ranks it among the sources, and the time of the last
 *      command shows the operator how recent it is.
 */
#include "node/datadir/recovery_source.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "node/datadir/copy.h"
#include "node/datadir/datadir.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/file_names.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"
#include "storage/state/state.h"

/* How many entries to search for a command with a date. Beyond that, the date stays 0 for unknown.
 * It does not affect which source is chosen. */
#define DATED_ENTRIES_MAX 1000

/* Takes the lock without writing, because the directory may be mounted read-only. A node creates
 * the lock file when it starts, so a missing one is no error. */
static int acquire_lock(struct sr_recovery_source *source, struct sr_err *err)
{
    const char *path = SR_PATH(source->dir, SR_FILE_LOCK);
    source->lock_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (source->lock_fd < 0) {
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    if (flock(source->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK
                   ? sr_err_set(err, SR_REJECTED, "in use by a running strongroomd")
                   : sr_err_errno(err, SR_IO, errno, "lock %s", path);
    }
    return SR_OK;
}

static int open_keyring(struct sr_recovery_source *source, struct sr_err *err)
{
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *master_keys = NULL;
    SR_TRY(sr_master_keys_load(&source->master_key, NULL, &master_keys, err));
    return sr_keyring_unlock(SR_PATH(source->copy, SR_FILE_KEYRING), master_keys,
                             source->cluster_id, source->member_id, &source->keyring, err);
}

static int open_copy(struct sr_recovery_source *source, struct sr_err *err)
{
    /* Without must_exist, a missing database would be created, and pass for an empty state. */
    struct sr_store_options store = {.dir = SR_PATH(source->copy, SR_DIR_STATE),
                                     .keyring = source->keyring,
                                     .cluster_id = source->cluster_id,
                                     .member_id = source->member_id,
                                     .must_exist = true};
    struct sr_raftlog_options raftlog = {.dir = SR_PATH(source->copy, SR_DIR_LOG),
                                         .keyring = source->keyring,
                                         .cluster_id = source->cluster_id,
                                         .member_id = source->member_id};
    SR_TRY_PREFIX(sr_store_open(&store, &source->store, err), err, "state");
    /* Apply checks the level too, but after a clean stop there is nothing to apply. A recovery
     * would then give the state this version's level, and ignore what a later one has added to it.
     */
    unsigned level = sr_store_feature_level(source->store);
    if (level > SR_FEATURE_LEVEL) {
        return sr_err_set(err, SR_FORMAT,
                          "it has feature level %u, which needs a later version of this command",
                          level);
    }
    SR_TRY_PREFIX(sr_raftlog_open(&raftlog, &source->log, &source->log_state, err), err, "log");
    return SR_OK;
}

/* ---- Scanning the log ---- */

/* The request time of the newest command in a batch; 0: unknown. */
static uint64_t date_of(const struct sr_raftlog_entry *entry)
{
    struct sr_batch_reader batch;
    struct sr_bytes packed;
    uint64_t date = 0;
    if (entry->type != SR_ENTRY_COMMAND ||
        sr_batch_open(&batch, entry->data.data, entry->data.size, NULL) != SR_OK) {
        return 0;
    }
    while (sr_batch_next(&batch, &packed)) {
        SR_AUTO(sr_arena_close) struct sr_arena arena;
        sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
        const Strongroom__Command *command = sr_command_unpack(&arena, packed, NULL);
        if (command != NULL && command->wall_ms > date) {
            date = command->wall_ms;
        }
    }
    return date;
}

static int scan_log(struct sr_recovery_source *source, struct sr_err *err)
{
    const struct sr_raftlog_state *state = &source->log_state;
    struct sr_store_point point;
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    sr_store_point(source->store, &point);
    sr_buf_close(&point.configuration);
    source->stored_index = point.index;
    /* An empty log ends where the state does. */
    source->last_term = point.term;
    /* A node applies only entries that its own log has, and releases only those that its state has.
     * Anything else means that files are missing, or are from different times. */
    if (state->last_index < point.index) {
        return sr_err_set(err, SR_CORRUPT,
                          "its log ends at %" PRIu64 ", before its state at %" PRIu64,
                          state->last_index, point.index);
    }
    if (state->first_index > point.index + 1) {
        return sr_err_set(err, SR_CORRUPT,
                          "its log starts at %" PRIu64 ", after its state at %" PRIu64,
                          state->first_index, point.index);
    }
    for (uint64_t index = state->last_index;
         index >= state->first_index && source->written_ms == 0 &&
         state->last_index - index < DATED_ENTRIES_MAX;
         index--) {
        SR_TRY(sr_raftlog_read(source->log, index, &scratch, &entry, err));
        source->last_term = index == state->last_index ? entry.term : source->last_term;
        source->written_ms = date_of(&entry);
    }
    return SR_OK;
}

/* If @copy is NULL, the directory is opened in place. That is for commands that only examine a
 * stopped member, and so need no space for a second copy of its data. */
static int open_source(const char *dir, struct sr_master_key_source master_key, const char *copy,
                       struct sr_recovery_source *ret, struct sr_err *err)
{
    *ret = (struct sr_recovery_source){.dir = dir, .master_key = master_key, .lock_fd = -1};
    int size = snprintf(ret->copy, sizeof(ret->copy), "%s", copy == NULL ? dir : copy);
    if (size >= (int)sizeof(ret->copy)) {
        return sr_err_set(err, SR_INVALID, "path is too long");
    }
    SR_TRY(sr_datadir_identity(dir, &ret->cluster_id, &ret->member_id, err));
    SR_TRY(acquire_lock(ret, err));
    if (copy != NULL) {
        SR_TRY(sr_copy_datadir(dir, copy, &ret->changed_ms, err));
    }
    SR_TRY(open_keyring(ret, err));
    SR_TRY(open_copy(ret, err));
    return scan_log(ret, err);
}

int sr_recovery_source_open(const char *dir, struct sr_master_key_source master_key,
                            const char *copy, struct sr_recovery_source *ret, struct sr_err *err)
{
    SR_TRY_PREFIX(open_source(dir, master_key, copy, ret, err), err, "%s", dir);
    return SR_OK;
}

int sr_recovery_source_open_in_place(const char *dir, struct sr_master_key_source master_key,
                                     struct sr_recovery_source *ret, struct sr_err *err)
{
    return sr_recovery_source_open(dir, master_key, NULL, ret, err);
}

void sr_recovery_source_close(struct sr_recovery_source *source)
{
    sr_raftlog_close(source->log);
    sr_store_close(source->store);
    sr_keyring_close(source->keyring);
    sr_fd_close(&source->lock_fd);
    *source = (struct sr_recovery_source){.lock_fd = -1};
}

const struct sr_recovery_source *sr_recovery_source_best(const struct sr_recovery_source *sources,
                                                         size_t count)
{
    const struct sr_recovery_source *best = &sources[0];
    for (size_t i = 1; i < count; i++) {
        const struct sr_recovery_source *other = &sources[i];
        /* As in a Raft election, the term counts first. A longer log of an earlier term can end in
         * entries that a later leader has replaced. */
        if (other->last_term > best->last_term ||
            (other->last_term == best->last_term &&
             other->log_state.last_index > best->log_state.last_index)) {
            best = other;
        }
    }
    return best;
}

/* ---- Replaying the log ---- */

int sr_recovery_source_replay(struct sr_recovery_source *source, struct sr_err *err)
{
    /* The whole log is applied. Without a quorum, it is unknown which entries were committed, but
     * any of them may have been acknowledged to a client. */
    SR_TRY_PREFIX(
        sr_entries_replay(source->store, source->log, source->log_state.last_index, true, err), err,
        "%s: apply its log", source->dir);
    return SR_OK;
}
