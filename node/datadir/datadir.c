/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens a data directory: takes its lock, checks its format file, and unlocks its keyring.
 *
 * A member that has lost its vote or its log could help to elect a leader that lacks acknowledged
 * writes. So this file must never mistake a directory that has lost data for a new one:
 *
 *   - A directory is initialized only if a join or a completed bootstrap has left an identity in
 *     it.
 *   - The format file is written last. A directory without one is new, unless it contains data,
 *     which is an error.
 *   - Once the format file shows that the log has been started, a missing vote or database is an
 *     error.
 *   - Each directory has a random incarnation, and peers reject a member that returns with another.
 */
#include "node/datadir/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/dir.h"
#include "base/file.h"
#include "base/log.h"
#include "node/datadir/format.h"
#include "node/datadir/joined.h"
#include "node/datadir/lock.h"
#include "proto/file_names.h"
#include "proto/lineage.h"
#include "proto/message.h"

/* Makes Btrfs overwrite new files below @path in place, like `chattr +C`. Otherwise even a vote
 * needs free space, and a shredded file keeps its old blocks. Other file systems reject this. */
static void disable_copy_on_write(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int flags = 0;
    if (fd < 0) {
        return;
    }
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    close(fd);
}

static int make_dir(const char *path, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create directory %s", path);
    }
    disable_copy_on_write(path);
    return SR_OK;
}

/* Makes the directory @path itself durable. If this user cannot write the parent, another one has
 * created @path, and the sync is skipped. So is that of an unreadable parent, which cannot be
 * opened. */
static int sync_name(const char *path, struct sr_err *err)
{
    const char *parent = SR_PATH(path, "..");
    return access(parent, R_OK | W_OK) == 0 ? sr_file_sync_dir(parent, err) : SR_OK;
}

/* ---- Creation and opening ---- */

static int generate_incarnation(uint64_t *ret, struct sr_err *err)
{
    /* In the membership, 0 means an unknown incarnation. */
    for (*ret = 0; *ret == 0;) {
        if (getrandom(ret, sizeof(*ret), 0) != sizeof(*ret)) {
            return sr_err_errno(err, SR_INTERNAL, errno, "generate a random number");
        }
    }
    return SR_OK;
}

/* Checks that @dir, as its files describe it, is that of the node in @config. */
static int check_identity(const struct sr_datadir *dir, const struct sr_config *config,
                          struct sr_err *err)
{
    uint64_t member = sr_config_self(config)->id;
    /* The ID of a bootstrapped cluster is a hash of the configuration and of the initial members'
     * incarnations. A node that has joined has no such list, and its configuration gets the ID from
     * DIR/joined. If that file is missing, the error must not blame the configuration. */
    uint64_t cluster = dir->initial.count == 0
                           ? config->cluster.id
                           : sr_bootstrap_cluster_id(config->cluster.id, &dir->initial);
    if (dir->cluster_id != cluster && dir->initial.count == 0 && !config->cluster.joined) {
        return sr_err_set(err, SR_CORRUPT, "%s/" SR_FILE_JOINED " is missing", dir->path);
    }
    if (dir->cluster_id != cluster) {
        return sr_err_set(err, SR_REJECTED,
                          "data_dir %s belongs to another cluster (%016" PRIx64
                          "): cluster.name or the names in cluster.members have changed since its "
                          "first start, as \"%s\". Change them back, or move it aside if that "
                          "start was a mistake. To add members, use strongroom member add",
                          dir->path, dir->cluster_id, dir->cluster_name);
    }
    if (dir->member_id != member) {
        return sr_err_set(err, SR_REJECTED,
                          "data_dir %s belongs to another member (%016" PRIx64
                          "; the configuration implies %016" PRIx64 "): check name and data_dir",
                          dir->path, dir->member_id, member);
    }
    if (dir->removed) {
        return sr_err_set(err, SR_REMOVED,
                          "data_dir %s belongs to member %016" PRIx64
                          ", which was removed from the cluster and cannot rejoin; to reuse this "
                          "machine, add a new member with an empty data_dir",
                          dir->path, member);
    }
    return SR_OK;
}

/* Writes the cluster's promotions from the join response to DIR/lineage. A promotion changes the
 * cluster ID that peers use, and a node needs that before it has any state. */
static int copy_joined_lineage(const struct sr_datadir *dir, struct sr_err *err)
{
    Strongroom__V1__LineageFile file = STRONGROOM__V1__LINEAGE_FILE__INIT;
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *joined = NULL;
    SR_TRY(sr_joined_read(dir->path, &joined, err));
    file.lineage = joined->membership->lineage;
    return file.lineage != NULL ? sr_lineage_file_write(dir->path, &file, err) : SR_OK;
}

/* Gives a new directory the identity that a join or a completed bootstrap has left in it. */
static int load_identity(struct sr_datadir *dir, const struct sr_config *config, struct sr_err *err)
{
    struct sr_bootstrap_state state = {0};
    if (config->cluster.joined && sr_dir_may_have(dir->path, SR_FILE_JOINED)) {
        SR_TRY(copy_joined_lineage(dir, err));
        return generate_incarnation(&dir->incarnation, err);
    }
    int status = sr_bootstrap_file_read(dir->path, &state, err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return status;
    }
    /* A node opens its directory only after a join or a completed bootstrap. If neither has left an
     * identity, the files have gone since. */
    if (state.initial.count == 0) {
        return sr_err_set(err, SR_CORRUPT, "data_dir %s is empty: its data was removed", dir->path);
    }
    dir->incarnation = state.incarnation;
    dir->cluster_id = state.cluster_id;
    dir->initial = state.initial;
    return check_identity(dir, config, err);
}

/* Initializes a directory without a format file. It is new, or its creation was interrupted. */
static int initialize(struct sr_datadir *dir, const struct sr_config *config,
                      const char *keyring_path, const uint8_t *master_key, struct sr_err *err)
{
    SR_TRY(load_identity(dir, config, err));
    /* An interrupted attempt may have left a keyring. Nothing is encrypted with it yet. */
    if (unlink(keyring_path) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "remove %s", keyring_path);
    }
    SR_TRY(sr_keyring_create(keyring_path, master_key, dir->cluster_id, dir->member_id, err));
    return sr_format_write(dir, err);
}

/* Which of the essential files a directory has. */
struct contents {
    bool has_keyring;
    bool has_vote;
    bool has_database;
    bool has_snapshot; /* a complete one, which waits to be installed */
};

/* A failed lookup is SR_IO. If it counted as a missing file, a directory with intact data would be
 * reported as corrupt, or be taken for a new one. */
static int find_contents(const struct sr_datadir *dir, struct contents *ret, struct sr_err *err)
{
    SR_TRY(sr_dir_has(dir->path, SR_FILE_KEYRING, &ret->has_keyring, err));
    SR_TRY(sr_dir_has(dir->log_path, SR_FILE_VOTE, &ret->has_vote, err));
    SR_TRY(sr_dir_has(dir->state_path, SR_FILE_DATABASE, &ret->has_database, err));
    return sr_dir_has(dir->path, SR_DIR_INCOMING "/" SR_FILE_COMPLETE, &ret->has_snapshot, err);
}

static int check_files(const struct sr_datadir *dir, const struct contents *contents,
                       struct sr_err *err)
{
    const char *missing = NULL;
    /* The database is legitimately missing after a crash between the two renames that install a
     * snapshot. The complete snapshot is then still there, and this start finishes the
     * installation. */
    if (!contents->has_keyring) {
        missing = SR_FILE_KEYRING;
    } else if (dir->started && !contents->has_vote) {
        missing = SR_DIR_LOG "/" SR_FILE_VOTE;
    } else if (dir->started && !contents->has_database && !contents->has_snapshot) {
        missing = SR_DIR_STATE "/" SR_FILE_DATABASE;
    }
    if (missing == NULL) {
        return SR_OK;
    }
    return sr_err_set(
        err, SR_CORRUPT,
        "data_dir %s has lost %s: this node must not vote again; rebuild it from its peers",
        dir->path, missing);
}

/* Checks that a node may run on @dir. Read-only. SR_NOT_FOUND: it is new. */
static int inspect(struct sr_datadir *dir, const struct sr_config *config, struct sr_err *err)
{
    int status = sr_format_read(dir, err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return status;
    }
    struct contents contents = {0};
    SR_TRY(find_contents(dir, &contents, err));
    if (status == SR_NOT_FOUND && (contents.has_vote || contents.has_database)) {
        return sr_err_set(err, SR_CORRUPT, "data_dir %s has data but no format file", dir->path);
    }
    SR_TRY(status);
    SR_TRY(check_identity(dir, config, err));
    return check_files(dir, &contents, err);
}

static int open_keyring(struct sr_datadir *dir, const struct sr_config *config, struct sr_err *err)
{
    struct sr_master_key_source source = sr_config_master_key(config);
    const char *path = SR_PATH(dir->path, SR_FILE_KEYRING);
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *master_keys = NULL;
    SR_TRY(sr_master_keys_load(&source, NULL, &master_keys, err));
    int status = inspect(dir, config, err);
    if (status == SR_NOT_FOUND) {
        status = initialize(dir, config, path, master_keys->keys[0], err);
    }
    SR_TRY(status);
    /* A process that died may have replaced the keyring without a sync. Data must not be encrypted
     * with a key that a power failure could still lose. */
    SR_TRY(sr_file_sync_dir(dir->path, err));
    /* The format file now has the identity. If the bootstrap file stayed, a directory that loses
     * its data could start again under the same incarnation. This runs at every start, because a
     * crash can follow the writing of the format file. */
    SR_TRY(sr_bootstrap_file_remove(dir->path, err));
    return sr_keyring_unlock(path, master_keys, dir->cluster_id, dir->member_id, &dir->keyring,
                             err);
}

static void describe(const struct sr_config *config, struct sr_datadir *dir)
{
    *dir = (struct sr_datadir){
        .lock_fd = -1, .cluster_id = config->cluster.id, .member_id = sr_config_self(config)->id};
    snprintf(dir->cluster_name, sizeof(dir->cluster_name), "%s",
             config->cluster.name ? config->cluster.name : "?");
    snprintf(dir->path, sizeof(dir->path), "%s", config->data_dir);
    sr_path_join(dir->log_path, config->data_dir, SR_DIR_LOG);
    sr_path_join(dir->state_path, config->data_dir, SR_DIR_STATE);
}

int sr_datadir_check(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err)
{
    describe(config, ret_dir);
    return inspect(ret_dir, config, err);
}

int sr_datadir_open(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err)
{
    SR_AUTO(sr_datadir_close) struct sr_datadir dir = {.lock_fd = -1};
    describe(config, &dir);
    SR_TRY(make_dir(dir.path, err));
    SR_TRY(sr_datadir_lock(dir.path, &dir.lock_fd, err));
    SR_TRY(make_dir(dir.log_path, err));
    SR_TRY(make_dir(dir.state_path, err));
    SR_TRY(open_keyring(&dir, config, err));
    SR_TRY(sr_datadir_read_lineage(&dir, err));
    *ret_dir = dir;
    /* The caller now owns the resources. SR_TAKE would zero the struct, and the automatic cleanup
     * would then close descriptor 0. */
    dir = (struct sr_datadir){.lock_fd = -1};
    return SR_OK;
}

int sr_datadir_begin_bootstrap(const struct sr_config *config, int *ret_lock_fd,
                               struct sr_bootstrap_state *ret, struct sr_err *err)
{
    struct sr_datadir dir;
    describe(config, &dir);
    SR_TRY(make_dir(dir.path, err));
    SR_TRY(sr_datadir_lock(dir.path, ret_lock_fd, err));
    /* A node that has joined never bootstraps, even if its directory is not initialized yet. */
    int status = config->cluster.joined ? SR_OK : inspect(&dir, config, err);
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        return SR_EXISTS;
    }
    status = sr_bootstrap_file_read(dir.path, ret, err);
    if (status == SR_NOT_FOUND) {
        *ret = (struct sr_bootstrap_state){0};
        status = generate_incarnation(&ret->incarnation, err);
    }
    SR_TRY(status);
    /* The incarnation must be durable before a peer learns it, because the cluster ID depends on
     * it. A process that died may have written the file without a sync, so it is written again. */
    SR_TRY(sr_bootstrap_file_write(dir.path, ret, err));
    return sync_name(dir.path, err);
}

int sr_datadir_identity(const char *path, uint64_t *ret_cluster_id, uint64_t *ret_member_id,
                        struct sr_err *err)
{
    struct sr_datadir dir = {.lock_fd = -1};
    if (snprintf(dir.path, sizeof(dir.path), "%s", path) >= (int)sizeof(dir.path)) {
        return sr_err_set(err, SR_INVALID, "%s: path is too long", path);
    }
    int status = sr_format_read(&dir, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_NOT_FOUND, "not a node's data directory");
    }
    *ret_cluster_id = dir.cluster_id;
    *ret_member_id = dir.member_id;
    return status;
}

int sr_datadir_read_lineage(struct sr_datadir *dir, struct sr_err *err)
{
    Strongroom__V1__LineageFile *file = NULL;
    SR_TRY(sr_lineage_file_read(dir->path, &file, err));
    const Strongroom__Promotion *promotion = sr_lineage_last(file->lineage);
    /* Files stay bound to the original ID, so a promotion need not rewrite them. */
    dir->current_cluster_id = promotion != NULL ? promotion->cluster_id : dir->cluster_id;
    sr_lineage_file_free(dir->lineage);
    dir->lineage = file;
    return SR_OK;
}

int sr_datadir_set_lineage(struct sr_datadir *dir, const Strongroom__V1__LineageFile *file,
                           struct sr_err *err)
{
    SR_TRY(sr_lineage_file_write(dir->path, file, err));
    return sr_datadir_read_lineage(dir, err);
}

int sr_datadir_mark_started(struct sr_datadir *dir, struct sr_err *err)
{
    sr_check(dir->lock_fd >= 0); /* writing requires the lock */
    if (dir->started) {
        return SR_OK;
    }
    dir->started = true;
    return sr_format_write(dir, err);
}

int sr_datadir_mark_removed(struct sr_datadir *dir, struct sr_err *err)
{
    dir->removed = true;
    return sr_format_write(dir, err);
}

/* A directory whose log conflicts with the leader's may hold the last copy of some data. This file
 * makes `strongroom node rebuild` require a confirmation. */
int sr_datadir_mark_diverged(const struct sr_datadir *dir, const char *reason, struct sr_err *err)
{
    SR_TRY(sr_file_write(SR_PATH(dir->path, SR_FILE_DIVERGED), reason, strlen(reason), err));
    return sr_file_sync_dir(dir->path, err);
}

void sr_datadir_record_failure(struct sr_datadir *dir, const struct sr_err *failure)
{
    struct sr_err err = {0};
    int status = SR_OK;
    if (failure->status == SR_REMOVED) {
        status = sr_datadir_mark_removed(dir, &err);
    } else if (failure->status == SR_DIVERGED) {
        status = sr_datadir_mark_diverged(dir, failure->text, &err);
    }
    /* The node is exiting, and its original failure is the one to report. */
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "node", "failed to record the failure in the data directory; ignoring",
               "reason=\"%s\"", err.text);
    }
}

void sr_datadir_close(struct sr_datadir *dir)
{
    sr_keyring_close(dir->keyring);
    dir->keyring = NULL;
    sr_lineage_file_free(dir->lineage);
    dir->lineage = NULL;
    sr_fd_close(&dir->lock_fd);
}
