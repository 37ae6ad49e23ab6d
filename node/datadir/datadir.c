/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens a data directory: its lock, format file, and keyring. A directory without a format file is
 * new, unless it contains data, which is an error.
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
#include "base/file.h"
#include "base/log.h"
#include "node/datadir/format.h"
#include "node/datadir/joined.h"
#include "node/datadir/lock.h"
#include "proto/lineage.h"

static int join_path(char *out, const char *dir, const char *name, struct sr_err *err)
{
    int size = snprintf(out, PATH_MAX, "%s/%s", dir, name);
    if (size < 0 || size >= PATH_MAX) {
        return sr_err_set(err, SR_INVALID, "data_dir: path is too long");
    }
    return SR_OK;
}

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

/* Makes the directory @path itself durable. A parent that this user cannot write is skipped: such a
 * directory was created by another user. */
static int sync_name(const char *path, struct sr_err *err)
{
    char parent[PATH_MAX];
    int status = join_path(parent, path, "..", err);
    return status == SR_OK && access(parent, R_OK | W_OK) == 0 ? sr_file_sync_dir(parent, err)
                                                               : status;
}

static bool exists(const char *dir, const char *name)
{
    char path[PATH_MAX];
    return join_path(path, dir, name, NULL) == SR_OK && access(path, F_OK) == 0;
}

/* ---- Creation and opening ---- */

static int generate_incarnation(uint64_t *ret, struct sr_err *err)
{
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
    uint64_t cluster = dir->initial.count == 0
                           ? config->cluster.id
                           : sr_bootstrap_cluster_id(config->cluster.id, &dir->initial);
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

/* Before it has any state, a node needs its cluster's current ID, and the undone promotions. */
static int copy_joined_lineage(const struct sr_datadir *dir, struct sr_err *err)
{
    Strongroom__V1__LineageFile file = STRONGROOM__V1__LINEAGE_FILE__INIT;
    Strongroom__JoinReply *joined = NULL;
    int status = sr_joined_read(dir->path, &joined, err);
    if (status == SR_OK) {
        file.lineage = joined->membership->lineage;
        file.dismissed = joined->membership->dismissed;
        file.n_dismissed = joined->membership->n_dismissed;
        status = file.lineage != NULL || file.n_dismissed > 0
                     ? sr_lineage_file_write(dir->path, &file, err)
                     : SR_OK;
        strongroom__join_reply__free_unpacked(joined, NULL);
    }
    return status;
}

/* Gives a new directory the identity that a join or a completed bootstrap has left in it. */
static int load_identity(struct sr_datadir *dir, const struct sr_config *config, struct sr_err *err)
{
    struct sr_bootstrap_state state = {0};
    if (config->cluster.joined && exists(dir->path, "joined")) {
        int status = copy_joined_lineage(dir, err);
        return status == SR_OK ? generate_incarnation(&dir->incarnation, err) : status;
    }
    int status = sr_bootstrap_file_read(dir->path, &state, err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return status;
    }
    if (state.initial.count == 0) {
        return sr_err_set(err, SR_CORRUPT, "data_dir %s is empty: its data was removed", dir->path);
    }
    dir->incarnation = state.incarnation;
    dir->cluster_id = state.cluster_id;
    dir->initial = state.initial;
    return check_identity(dir, config, err);
}

/* A directory without a format file: it is new, or its creation was interrupted. */
static int initialize(struct sr_datadir *dir, const struct sr_config *config,
                      const char *keyring_path, const uint8_t *master_key, struct sr_err *err)
{
    int status = load_identity(dir, config, err);
    if (status == SR_OK && unlink(keyring_path) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "remove %s", keyring_path);
    }
    if (status == SR_OK) {
        status = sr_keyring_create(keyring_path, master_key, dir->cluster_id, dir->member_id, err);
    }
    return status != SR_OK ? status : sr_format_write(dir, err);
}

static int check_files(const struct sr_datadir *dir, struct sr_err *err)
{
    const char *missing = NULL;
    if (!exists(dir->path, "keyring")) {
        missing = "keyring";
    } else if (dir->started && !exists(dir->log_path, "vote")) {
        missing = "log/vote";
    } else if (dir->started && !exists(dir->state_path, "data.mdb") &&
               !exists(dir->path, "incoming/complete")) {
        missing = "state/data.mdb";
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
    if (status == SR_NOT_FOUND &&
        (exists(dir->log_path, "vote") || exists(dir->state_path, "data.mdb"))) {
        return sr_err_set(err, SR_CORRUPT, "data_dir %s has data but no format file", dir->path);
    }
    status = status == SR_OK ? check_identity(dir, config, err) : status;
    return status == SR_OK ? check_files(dir, err) : status;
}

static int open_keyring(struct sr_datadir *dir, const struct sr_config *config, struct sr_err *err)
{
    struct sr_master_key_source source = sr_config_master_key(config);
    char path[PATH_MAX];
    struct sr_master_keys *master_keys = NULL;
    int status = join_path(path, dir->path, "keyring", err);
    if (status != SR_OK) {
        return status;
    }
    status = sr_master_keys_load(&source, NULL, &master_keys, err);
    if (status != SR_OK) {
        return status;
    }
    status = inspect(dir, config, err);
    if (status == SR_NOT_FOUND) {
        status = initialize(dir, config, path, master_keys->keys[0], err);
    }
    /* A process that died may have replaced the keyring without a sync. */
    status = status == SR_OK ? sr_file_sync_dir(dir->path, err) : status;
    /* Otherwise a directory that loses its data could start again under the same incarnation. */
    status = status == SR_OK ? sr_bootstrap_file_remove(dir->path, err) : status;
    if (status == SR_OK) {
        status = sr_keyring_unlock(path, master_keys, dir->cluster_id, dir->member_id,
                                   &dir->keyring, err);
    }
    sr_master_keys_free(master_keys);
    return status;
}

static int describe(const struct sr_config *config, struct sr_datadir *dir, struct sr_err *err)
{
    *dir = (struct sr_datadir){
        .lock_fd = -1, .cluster_id = config->cluster.id, .member_id = sr_config_self(config)->id};
    snprintf(dir->cluster_name, sizeof(dir->cluster_name), "%s",
             config->cluster.name ? config->cluster.name : "?");
    snprintf(dir->path, sizeof(dir->path), "%s", config->data_dir);
    int status = join_path(dir->log_path, config->data_dir, "log", err);
    return status == SR_OK ? join_path(dir->state_path, config->data_dir, "state", err) : status;
}

int sr_datadir_check(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err)
{
    int status = describe(config, ret_dir, err);
    return status == SR_OK ? inspect(ret_dir, config, err) : status;
}

int sr_datadir_open(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err)
{
    struct sr_datadir dir;
    int status = describe(config, &dir, err);
    if (status != SR_OK || (status = make_dir(dir.path, err)) != SR_OK ||
        (status = sr_datadir_lock(dir.path, &dir.lock_fd, err)) != SR_OK ||
        (status = make_dir(dir.log_path, err)) != SR_OK ||
        (status = make_dir(dir.state_path, err)) != SR_OK ||
        (status = open_keyring(&dir, config, err)) != SR_OK ||
        (status = sr_datadir_read_lineage(&dir, err)) != SR_OK) {
        sr_datadir_close(&dir);
        return status;
    }
    *ret_dir = dir;
    return SR_OK;
}

int sr_datadir_begin_bootstrap(const struct sr_config *config, int *ret_lock_fd,
                               struct sr_bootstrap_state *ret, struct sr_err *err)
{
    struct sr_datadir dir;
    int status = describe(config, &dir, err);
    if (status != SR_OK || (status = make_dir(dir.path, err)) != SR_OK ||
        (status = sr_datadir_lock(dir.path, ret_lock_fd, err)) != SR_OK) {
        return status;
    }
    status = config->cluster.joined ? SR_OK : inspect(&dir, config, err);
    if (status != SR_NOT_FOUND) {
        return status == SR_OK ? SR_EXISTS : status;
    }
    status = sr_bootstrap_file_read(dir.path, ret, err);
    if (status == SR_NOT_FOUND) {
        *ret = (struct sr_bootstrap_state){0};
        status = generate_incarnation(&ret->incarnation, err);
    }
    /* A process that died may have written the file without a sync, so it is written again. */
    status = status == SR_OK ? sr_bootstrap_file_write(dir.path, ret, err) : status;
    return status == SR_OK ? sync_name(dir.path, err) : status;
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
    int status = sr_lineage_file_read(dir->path, &file, err);
    if (status == SR_OK) {
        const Strongroom__Promotion *promotion = sr_lineage_last(file->lineage);
        dir->current_cluster_id = promotion != NULL ? promotion->cluster_id : dir->cluster_id;
        sr_lineage_file_free(dir->lineage);
        dir->lineage = file;
    }
    return status;
}

int sr_datadir_set_lineage(struct sr_datadir *dir, const Strongroom__V1__LineageFile *file,
                           struct sr_err *err)
{
    int status = sr_lineage_file_write(dir->path, file, err);
    return status == SR_OK ? sr_datadir_read_lineage(dir, err) : status;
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

int sr_datadir_mark_diverged(const struct sr_datadir *dir, const char *reason, struct sr_err *err)
{
    char path[PATH_MAX];
    int status = join_path(path, dir->path, "diverged", err);
    if (status == SR_OK) {
        status = sr_file_write(path, reason, strlen(reason), err);
    }
    return status == SR_OK ? sr_file_sync_dir(dir->path, err) : status;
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
    if (dir->lock_fd >= 0) {
        close(dir->lock_fd);
        dir->lock_fd = -1;
    }
}
