/* SPDX-License-Identifier: Apache-2.0
 *
 * Switches a data directory to a new member ID in three steps:
 *
 *   write DIR/repair-reply ──► move the old entries to DIR/previous/ID ──► rename it to DIR/joined
 *
 * A start that finds the reply repeats the last two. So the node never runs on a mix of old data
 * and a new identity, or on an old identity with only a part of its data.
 */
#include "node/cluster/repair/files.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "base/tree.h"
#include "node/datadir/install.h"
#include "node/datadir/joined.h"
#include "node/datadir/lock.h"
#include "node/datadir/message_file.h"
#include "proto/member.h"

/* The entries that belong to one member ID. All others stay: the lock, a seal, unrecorded audit
 * events, and whatever an operator keeps in the directory. */
static const char *const member_entries[] = {
    SR_FILE_FORMAT,  SR_FILE_JOINED,  SR_FILE_KEYRING,        SR_FILE_REWRAP,      SR_FILE_KEY_USES,
    SR_FILE_CLOCK,   SR_FILE_LINEAGE, SR_FILE_REPAIR_REQUEST, SR_DIR_LOG,          SR_DIR_STATE,
    SR_DIR_INCOMING, SR_DIR_REPLACED, SR_DIR_REENCRYPT,       SR_DIR_RESTORE_TEST, NULL};

/* Those of them that are unfinished copies, which a node would delete at its next start. */
static const char *const temporary_entries[] = {SR_DIR_INCOMING, SR_DIR_REENCRYPT,
                                                SR_DIR_RESTORE_TEST, NULL};

/* ---- Setting the data aside ---- */

bool sr_repair_has_database(const char *dir)
{
    return sr_dir_may_have(dir, SR_DIR_STATE "/" SR_FILE_DATABASE);
}

/* An empty directory stays in place, because it may be the mount point of a new disk. */
static bool needs_move(const char *dir, const char *name)
{
    SR_AUTO(sr_dir_close) struct sr_dir listing = {0};
    if (!sr_dir_read(&listing, AT_FDCWD, SR_PATH(dir, name))) {
        return sr_dir_may_have(dir, name);
    }
    for (const char *entry; (entry = sr_dir_next(&listing)) != NULL;) {
        if (strcmp(entry, "lost+found") != 0) {
            return true;
        }
    }
    return false;
}

/* A mount point cannot be renamed. A link can, but its data would then never be destroyed. */
static bool is_elsewhere(const char *dir, const char *name)
{
    struct statx info;
    return statx(AT_FDCWD, SR_PATH(dir, name), AT_SYMLINK_NOFOLLOW, STATX_TYPE, &info) == 0 &&
           (S_ISLNK(info.stx_mode) || (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0);
}

int sr_repair_check_directory(const char *dir, struct sr_err *err)
{
    if (sr_dir_may_have(dir, SR_FILE_DIVERGED)) {
        return sr_err_set(err, SR_REJECTED,
                          "data_dir may hold the last copy of acknowledged writes: see "
                          "docs/operations/diverged.md");
    }
    for (const char *const *name = member_entries; *name != NULL; name++) {
        if (is_elsewhere(dir, *name) && needs_move(dir, *name)) {
            return sr_err_set(err, SR_REJECTED,
                              "%s/%s is a link or a mount point, and cannot be set aside", dir,
                              *name);
        }
    }
    return SR_OK;
}

uint64_t sr_repair_free_bytes(const char *dir)
{
    struct statvfs disk;
    if (!sr_repair_has_database(dir) || statvfs(dir, &disk) != 0 || disk.f_blocks == 0) {
        return 0;
    }
    uint64_t bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    for (const char *const *name = temporary_entries; *name != NULL; name++) {
        bytes += sr_tree_bytes(SR_PATH(dir, *name));
    }
    return bytes > 0 ? bytes : 1; /* a full disk is not an unknown one */
}

void sr_repair_previous_path(const char *dir, uint64_t removed, char ret[PATH_MAX])
{
    char name[64];
    (void)snprintf(name, sizeof(name), SR_DIR_PREVIOUS "/%016" PRIx64, removed);
    sr_path_join(ret, dir, name);
}

static int make_dir(const char *path, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create directory %s", path);
    }
    return sr_file_sync_parent(path, err);
}

static int move_entry(const char *from, const char *to, struct sr_err *err)
{
    return rename(from, to) == 0 ? SR_OK
                                 : sr_err_errno(err, SR_IO, errno, "rename %s to %s", from, to);
}

static const Strongroom__Repair *repair_of(const Strongroom__JoinReply *reply)
{
    return sr_member_last_repair(sr_cluster_member(reply->membership, reply->member_id));
}

static int finish_switch(const char *dir, const Strongroom__JoinReply *reply, struct sr_err *err)
{
    char previous[PATH_MAX];
    sr_repair_previous_path(dir, repair_of(reply)->removed, previous);
    SR_TRY(make_dir(SR_PATH(dir, SR_DIR_PREVIOUS), err));
    SR_TRY(make_dir(previous, err));
    for (const char *const *name = member_entries; *name != NULL; name++) {
        if (needs_move(dir, *name)) {
            SR_TRY(move_entry(SR_PATH(dir, *name), SR_PATH(previous, *name), err));
        }
    }
    SR_TRY(sr_file_sync_dir(previous, err));
    SR_TRY(sr_file_sync_dir(dir, err));
    SR_TRY(move_entry(SR_PATH(dir, SR_FILE_REPAIR_REPLY), SR_PATH(dir, SR_FILE_JOINED), err));
    return sr_file_sync_dir(dir, err);
}

int sr_repair_switch(const char *dir, const Strongroom__JoinReply *reply, struct sr_err *err)
{
    /* This comes first, because such a copy may have left no space for the reply. */
    for (const char *const *name = temporary_entries; *name != NULL; name++) {
        if (needs_move(dir, *name)) {
            SR_TRY(sr_tree_remove(SR_PATH(dir, *name), err));
        }
    }
    SR_TRY(sr_message_file_write(dir, SR_FILE_REPAIR_REPLY, &reply->base, err));
    return finish_switch(dir, reply, err);
}

static bool is_valid_reply(const ProtobufCMessage *message)
{
    const Strongroom__JoinReply *reply = (const Strongroom__JoinReply *)message;
    return sr_joined_check(reply, NULL) == SR_OK && repair_of(reply) != NULL;
}

int sr_repair_resume_switch(const char *dir, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int lock_fd = -1;
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *reply = NULL;
    /* If the directory is unreadable, the next step of the start reports that. */
    if (!sr_file_exists(dir, SR_FILE_REPAIR_REPLY)) {
        return SR_OK;
    }
    SR_TRY(sr_datadir_lock(dir, &lock_fd, err));
    SR_TRY(sr_message_file_read(dir, SR_FILE_REPAIR_REPLY, &strongroom__join_reply__descriptor,
                                is_valid_reply, &reply, err));
    return finish_switch(dir, reply, err);
}

/* ---- Destroying it ---- */

int sr_repair_destroy_previous(const char *path, const atomic_bool *stop, struct sr_err *err)
{
    /* Everything else is encrypted with the keys in the keyring, also what stays in free blocks. */
    SR_AUTO(sr_fd_close)
    int keyring = open(SR_PATH(path, SR_FILE_KEYRING), O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (keyring >= 0) {
        sr_shred(keyring);
    }
    SR_TRY(sr_shred_subject_keys(SR_PATH(path, SR_DIR_STATE), err));
    for (const char *const *name = member_entries; *name != NULL; name++) {
        if (strcmp(*name, SR_FILE_FORMAT) != 0) {
            SR_TRY(sr_tree_remove_slowly(SR_PATH(path, *name), stop, err));
        }
    }
    return sr_file_sync_dir(path, err);
}
