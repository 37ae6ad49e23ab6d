/* SPDX-License-Identifier: Apache-2.0
 *
 * Installs a snapshot that this node has received from the leader. That happens at startup, when no
 * thread uses the state or the log.
 *
 * The snapshot is staged in incoming/state, and the marker incoming/complete shows that it is
 * whole. The installation renames state/ to replaced/, moves the staged state in, aligns the Raft
 * log with it, and removes the marker. The state and the log must change together, so after a crash
 * the next start finishes the job. The files that exist determine where to resume:
 *
 *   no complete                           nothing was installed, or all of it
 *   complete, incoming/state, state       start with the first step
 *   complete, incoming/state              the old state was moved aside: move the new one in
 *   complete, state                       the state is the new one: the log is next
 */
#include "node/datadir/install.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "base/log.h"
#include "node/consensus/core/log_start.h"
#include "proto/file_names.h"
#include "storage/mvcc/scrub.h"
#include "storage/state/state.h"

struct paths {
    char incoming[PATH_MAX];
    char staged[PATH_MAX];
    char complete[PATH_MAX];
    char replaced[PATH_MAX];
};

static void paths_of(const struct sr_datadir *dir, struct paths *ret)
{
    sr_path_join(ret->incoming, dir->path, SR_DIR_INCOMING);
    sr_path_join(ret->staged, ret->incoming, SR_DIR_STATE);
    sr_path_join(ret->complete, ret->incoming, SR_FILE_COMPLETE);
    sr_path_join(ret->replaced, dir->path, SR_DIR_REPLACED);
}

static int move(const char *from, const char *to, struct sr_err *err)
{
    return rename(from, to) == 0 ? SR_OK
                                 : sr_err_errno(err, SR_IO, errno, "rename %s to %s", from, to);
}

int sr_shred_subject_keys(const char *state_path, struct sr_err *err)
{
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, state_path)) {
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "read %s", state_path);
    }
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        int fd = strncmp(name, SR_FILE_SUBJECTS ".", strlen(SR_FILE_SUBJECTS ".")) == 0
                     ? openat(dir.fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW)
                     : -1;
        if (fd >= 0) {
            sr_shred(fd);
            close(fd);
        }
    }
    return SR_OK;
}

/* Removes @path and its files. It has no directories, and may be missing. Subject keys are
 * overwritten first. An erasure destroys a person's key, and must not leave a copy in free
 * blocks. */
static int remove_dir(const char *path, struct sr_err *err)
{
    SR_TRY(sr_shred_subject_keys(path, err));
    int failed = 0;
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, path)) {
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "read %s", path);
    }
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        if (unlinkat(dir.fd, name, 0) != 0) {
            failed = errno;
        }
    }
    if (failed == 0 && rmdir(path) != 0) {
        failed = errno;
    }
    return failed == 0 ? SR_OK : sr_err_errno(err, SR_IO, failed, "remove %s", path);
}

/* ---- While the node runs ---- */

int sr_incoming_open(const struct sr_datadir *dir, char ret_path[PATH_MAX], struct sr_err *err)
{
    struct paths paths;
    paths_of(dir, &paths);
    /* The next start trusts the marker, so no transfer may change the staged files while it
     * exists. */
    bool is_complete = false;
    SR_TRY(sr_dir_has(paths.incoming, SR_FILE_COMPLETE, &is_complete, err));
    if (is_complete) {
        return sr_err_set(err, SR_EXISTS,
                          "%s: a snapshot is waiting to be installed at the next start",
                          paths.incoming);
    }
    if ((mkdir(paths.incoming, 0700) != 0 && errno != EEXIST) ||
        (mkdir(paths.staged, 0700) != 0 && errno != EEXIST)) {
        return sr_err_errno(err, SR_IO, errno, "create %s", paths.staged);
    }
    memcpy(ret_path, paths.staged, sizeof(paths.staged));
    SR_TRY(sr_file_sync_dir(paths.incoming, err));
    return sr_file_sync_dir(dir->path, err);
}

int sr_incoming_complete(const struct sr_datadir *dir, struct sr_err *err)
{
    struct paths paths;
    paths_of(dir, &paths);
    /* The names of the staged files must be durable before the marker is. */
    SR_TRY(sr_file_sync_dir(paths.staged, err));
    SR_TRY(sr_file_write(paths.complete, "", 0, err));
    return sr_file_sync_dir(paths.incoming, err);
}

bool sr_incoming_is_complete(const struct sr_datadir *dir)
{
    return sr_file_exists(dir->path, SR_DIR_INCOMING "/" SR_FILE_COMPLETE);
}

/* Deletes the marker file first, so that a crash leaves only an incomplete snapshot. In the other
 * order, the next start would try to install a partly deleted one. */
static int discard(const struct sr_datadir *dir, const struct paths *paths, struct sr_err *err)
{
    if (!sr_dir_may_have(dir->path, SR_DIR_INCOMING)) {
        return SR_OK;
    }
    if (unlink(paths->complete) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "remove %s", paths->complete);
    }
    SR_TRY(sr_file_sync_dir(paths->incoming, err));
    SR_TRY(remove_dir(paths->staged, err));
    SR_TRY(remove_dir(paths->incoming, err));
    return sr_file_sync_dir(dir->path, err);
}

int sr_incoming_discard(const struct sr_datadir *dir, struct sr_err *err)
{
    struct paths paths;
    paths_of(dir, &paths);
    return discard(dir, &paths, err);
}

/* ---- At startup ---- */

struct installation {
    const struct sr_datadir *dir;
    const struct sr_install_options *options;
    struct paths paths;
    bool has_database; /* in state/, before this start has changed anything */
    struct sr_store_point point;
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;
};

/* Opens the new state at @path, which shows that it is usable, and reads its log position. */
static int read_point(struct installation *installation, const char *path, struct sr_err *err)
{
    struct sr_store_options options = installation->options->store;
    bool checks_fully = installation->options->checks_fully;
    struct sr_store *store = NULL;
    options.dir = path;
    options.check_bytes_max = checks_fully ? 0 : options.check_bytes_max;
    /* Otherwise a missing database would be created, and pass for an empty state. */
    options.must_exist = true;
    SR_TRY(sr_store_open(&options, &store, err));
    sr_store_point(store, &installation->point);
    /* Opening checks the pages, but not the values that are in them. */
    int status = checks_fully ? sr_scrub_all(store, err) : SR_OK;
    sr_store_close(store);
    return status;
}

static int open_log(struct installation *installation, struct sr_err *err)
{
    SR_TRY_PREFIX(sr_raftlog_open(&installation->options->log, &installation->log,
                                  &installation->log_state, err),
                  err, "open log");
    return SR_OK;
}

/* Swaps the states, after removing what an earlier installation has left. */
static int swap(struct installation *installation, struct sr_err *err)
{
    const struct paths *paths = &installation->paths;
    const struct sr_datadir *dir = installation->dir;
    if (!installation->has_database) {
        /* There is no old state, or a crash came after it was moved aside. Opening the data
         * directory has then created an empty state/, which must not overwrite replaced/. */
        SR_TRY(remove_dir(dir->state_path, err));
    } else {
        SR_TRY(remove_dir(paths->replaced, err));
        SR_TRY(move(dir->state_path, paths->replaced, err));
        SR_TRY(sr_file_sync_dir(dir->path, err));
    }
    SR_TRY(move(paths->staged, dir->state_path, err));
    SR_TRY(sr_file_sync_dir(dir->path, err));
    return sr_file_sync_dir(paths->incoming, err);
}

/* Once everything else is durable, deletes the marker file and then the leftovers. */
static int clean_up(struct installation *installation, struct sr_err *err)
{
    SR_TRY(discard(installation->dir, &installation->paths, err));
    return remove_dir(installation->paths.replaced, err);
}

/* Discards an unusable snapshot. The old state is intact, and startup continues with it. */
static int reject_snapshot(struct installation *installation, const char *reason,
                           struct sr_err *err)
{
    sr_log(SR_LOG_WARN, "node", "received snapshot rejected", "reason=\"%s\"", reason);
    return discard(installation->dir, &installation->paths, err);
}

static int activate(struct installation *installation, bool staged, struct sr_err *err)
{
    if (staged) {
        SR_TRY(swap(installation, err));
    }
    SR_TRY(
        sr_log_start_after(installation->log, &installation->log_state, &installation->point, err));
    sr_log(SR_LOG_INFO, "node", "snapshot installed",
           "index=%" PRIu64 " term=%" PRIu64 " revision=%" PRId64, installation->point.index,
           installation->point.term, installation->point.revision);
    return clean_up(installation, err);
}

static int install(struct installation *installation, struct sr_err *err)
{
    bool staged = false;
    SR_TRY(sr_dir_has(installation->paths.incoming, SR_DIR_STATE, &staged, err));
    bool has_old_state = installation->has_database;
    bool is_log_ahead = false;
    const Strongroom__V1__LineageFile *lineage = installation->dir->lineage;
    /* A snapshot can be rejected only while it is staged and the old state is in place. After the
     * first rename, the installation must finish.
     *
     * A detached node is a standby that is being promoted into a new cluster, and has reported its
     * log position as final. The snapshot could move it ahead of that cluster. */
    if (staged && has_old_state && lineage != NULL && lineage->detached) {
        return reject_snapshot(installation, "a promotion relies on this node's position", err);
    }
    int status = read_point(
        installation, staged ? installation->paths.staged : installation->dir->state_path, err);
    if (status != SR_OK) {
        /* A lack of space shows nothing about the snapshot, so it is kept for the next start. */
        return staged && has_old_state && err->status != SR_NO_SPACE
                   ? reject_snapshot(installation, err->text, err)
                   : status;
    }
    SR_TRY(open_log(installation, err));
    if (staged && has_old_state) {
        /* If the node has caught up meanwhile, the log may have released entries that follow the
         * snapshot. Nothing could then fill the gap between the two. */
        SR_TRY(sr_log_is_beyond(installation->log, &installation->log_state, &installation->point,
                                &is_log_ahead, err));
    }
    return is_log_ahead ? reject_snapshot(installation, "the Raft log is ahead of it", err)
                        : activate(installation, staged, err);
}

int sr_install(const struct sr_datadir *dir, const struct sr_install_options *options,
               struct sr_err *err)
{
    struct installation installation = {.dir = dir, .options = options};
    paths_of(dir, &installation.paths);
    /* A failed lookup must fail the start. If it counted as a missing file, the installation would
     * resume at the wrong step, and could delete a state that is still needed. */
    bool is_complete = false;
    SR_TRY(sr_dir_has(installation.paths.incoming, SR_FILE_COMPLETE, &is_complete, err));
    SR_TRY(sr_dir_has(dir->state_path, SR_FILE_DATABASE, &installation.has_database, err));
    if (!is_complete) {
        /* A crash after the removal of the marker leaves the replaced state. That is kept if the
         * current one has no database, because it is then the only state. */
        return installation.has_database ? remove_dir(installation.paths.replaced, err) : SR_OK;
    }
    int status = install(&installation, err);
    sr_buf_close(&installation.point.configuration);
    sr_raftlog_close(installation.log);
    SR_TRY_PREFIX(status, err, "install the snapshot in %s", dir->path);
    return SR_OK;
}
