/* SPDX-License-Identifier: Apache-2.0
 *
 * A survivor is locked, copied and opened like a node's directory. Then its log is read from the
 * end, to learn its last term and when a client last wrote.
 */
#include "node/datadir/survivor.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/tree.h"
#include "node/datadir/datadir.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "storage/state/entry.h"

/* How many entries to search for a command with a date. */
#define DATED_ENTRIES_MAX 1000

static int join_path(char out[PATH_MAX], const char *dir, const char *name, struct sr_err *err)
{
    int size = snprintf(out, PATH_MAX, "%s/%s", dir, name);
    return size >= 0 && size < PATH_MAX ? SR_OK
                                        : sr_err_set(err, SR_INVALID, "%s: too long a path", dir);
}

/* Take the lock without writing: the directory may be mounted read-only. */
static int take_lock(struct sr_survivor *survivor, struct sr_err *err)
{
    char path[PATH_MAX];
    int status = join_path(path, survivor->dir, "lock", err);
    if (status != SR_OK) {
        return status;
    }
    survivor->lock_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (survivor->lock_fd < 0) {
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    if (flock(survivor->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK ? sr_err_set(err, SR_REJECTED, "a strongroomd runs on it")
                                    : sr_err_errno(err, SR_IO, errno, "lock %s", path);
    }
    return SR_OK;
}

static int open_keyring(struct sr_survivor *survivor, struct sr_err *err)
{
    char path[PATH_MAX];
    struct sr_master_keys *master_keys = NULL;
    int status = join_path(path, survivor->copy, "keyring", err);
    if (status == SR_OK) {
        status = sr_master_keys_load(&survivor->master_key, NULL, &master_keys, err);
    }
    if (status == SR_OK) {
        status = sr_keyring_unlock(path, master_keys, survivor->cluster_id, survivor->member_id,
                                   &survivor->keyring, err);
    }
    sr_master_keys_free(master_keys);
    return status;
}

static int open_copy(struct sr_survivor *survivor, struct sr_err *err)
{
    char state[PATH_MAX];
    char log[PATH_MAX];
    int status = join_path(state, survivor->copy, "state", err);
    if (status == SR_OK) {
        status = join_path(log, survivor->copy, "log", err);
    }
    if (status != SR_OK) {
        return status;
    }
    struct sr_store_options store = {.dir = state,
                                     .keyring = survivor->keyring,
                                     .cluster_id = survivor->cluster_id,
                                     .member_id = survivor->member_id,
                                     .must_exist = true};
    struct sr_raftlog_options raftlog = {.dir = log,
                                         .keyring = survivor->keyring,
                                         .cluster_id = survivor->cluster_id,
                                         .member_id = survivor->member_id};
    status = sr_store_open(&store, &survivor->store, err);
    if (status != SR_OK) {
        return sr_err_prefix(err, "state");
    }
    status = sr_raftlog_open(&raftlog, &survivor->log, &survivor->log_state, err);
    return status == SR_OK ? SR_OK : sr_err_prefix(err, "log");
}

/* ---- What it holds ---- */

/* When a client asked for the newest command of a batch; 0: the batch does not say. */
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
        struct sr_arena arena;
        sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
        const Strongroom__Command *command = sr_command_unpack(&arena, packed, NULL);
        if (command != NULL && command->wall_ms > date) {
            date = command->wall_ms;
        }
        sr_arena_close(&arena);
    }
    return date;
}

static int look_at_log(struct sr_survivor *survivor, struct sr_err *err)
{
    const struct sr_raftlog_state *state = &survivor->log_state;
    struct sr_store_point point;
    struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    int status = SR_OK;
    sr_store_point(survivor->store, &point);
    sr_buf_close(&point.configuration);
    survivor->stored_index = point.index;
    survivor->last_term = point.term;
    if (state->last_index < point.index) {
        return sr_err_set(err, SR_CORRUPT,
                          "its log ends at %" PRIu64 ", before its state at %" PRIu64,
                          state->last_index, point.index);
    }
    if (state->first_index > point.index + 1) {
        return sr_err_set(err, SR_CORRUPT,
                          "its log begins at %" PRIu64 ", after its state at %" PRIu64,
                          state->first_index, point.index);
    }
    for (uint64_t index = state->last_index;
         status == SR_OK && index >= state->first_index && survivor->written_ms == 0 &&
         state->last_index - index < DATED_ENTRIES_MAX;
         index--) {
        status = sr_raftlog_read(survivor->log, index, &scratch, &entry, err);
        if (status == SR_OK) {
            survivor->last_term = index == state->last_index ? entry.term : survivor->last_term;
            survivor->written_ms = date_of(&entry);
        }
    }
    sr_buf_close(&scratch);
    return status;
}

/* @copy is NULL: open it in place. */
static int open_survivor(const char *dir, struct sr_master_key_source master_key, const char *copy,
                         struct sr_survivor *ret, struct sr_err *err)
{
    *ret = (struct sr_survivor){.dir = dir, .master_key = master_key, .lock_fd = -1};
    int size = snprintf(ret->copy, sizeof(ret->copy), "%s", copy == NULL ? dir : copy);
    int status =
        size < (int)sizeof(ret->copy) ? SR_OK : sr_err_set(err, SR_INVALID, "too long a path");
    if (status == SR_OK) {
        status = sr_datadir_identity(dir, &ret->cluster_id, &ret->member_id, err);
    }
    if (status == SR_OK) {
        status = take_lock(ret, err);
    }
    if (status == SR_OK && copy != NULL) {
        status = sr_copy_datadir(dir, copy, &ret->changed_ms, err);
    }
    if (status == SR_OK) {
        status = open_keyring(ret, err);
    }
    if (status == SR_OK) {
        status = open_copy(ret, err);
    }
    if (status == SR_OK) {
        status = look_at_log(ret, err);
    }
    return status == SR_OK ? SR_OK : sr_err_prefix(err, "%s", dir);
}

int sr_survivor_open(const char *dir, struct sr_master_key_source master_key, const char *copy,
                     struct sr_survivor *ret, struct sr_err *err)
{
    return open_survivor(dir, master_key, copy, ret, err);
}

int sr_survivor_open_in_place(const char *dir, struct sr_master_key_source master_key, struct sr_survivor *ret,
                              struct sr_err *err)
{
    return open_survivor(dir, master_key, NULL, ret, err);
}

void sr_survivor_close(struct sr_survivor *survivor)
{
    sr_raftlog_close(survivor->log);
    sr_store_close(survivor->store);
    sr_keyring_close(survivor->keyring);
    if (survivor->lock_fd >= 0) {
        close(survivor->lock_fd);
    }
    *survivor = (struct sr_survivor){.lock_fd = -1};
}

const struct sr_survivor *sr_survivor_best(const struct sr_survivor *survivors, size_t count)
{
    const struct sr_survivor *best = &survivors[0];
    for (size_t i = 1; i < count; i++) {
        const struct sr_survivor *other = &survivors[i];
        if (other->last_term > best->last_term ||
            (other->last_term == best->last_term &&
             other->log_state.last_index > best->log_state.last_index)) {
            best = other;
        }
    }
    return best;
}

/* ---- The rest of the log ---- */

int sr_survivor_apply_rest(struct sr_survivor *survivor, struct sr_err *err)
{
    int status = sr_entries_replay(survivor->store, survivor->log, survivor->log_state.last_index,
                                   true, err);
    return status == SR_OK ? SR_OK : sr_err_prefix(err, "%s: apply its log", survivor->dir);
}
