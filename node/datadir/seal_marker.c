/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the marker file and the socket of a sealed node. A seal is the emergency stop: the node
 * wipes its keys, and serves no records until an operator unseals it through the socket. The marker
 * keeps a restart from undoing that (decision 0065).
 *
 * A seal must hold on a full or failing disk. So the marker is written in place, not renamed, and
 * its existence alone seals the node. Under systemd, a second one is kept in the runtime directory,
 * which is in memory, and so does not survive a reboot.
 */
#include "node/datadir/seal_marker.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/file.h"
#include "proto/file_names.h"

/* Without a runtime directory the path is empty, and names no file. */
static const char *runtime_marker(char out[PATH_MAX])
{
    const char *dir = getenv("STRONGROOM_RUNTIME_DIR");
    return dir != NULL ? sr_path_join(out, dir, SR_FILE_SEALED) : "";
}

int sr_seal_marker_write(const char *data_dir, const char *note, struct sr_err *err)
{
    char path[PATH_MAX];
    /* The marker that needs no disk comes first, because the other write may hang or fail. */
    (void)sr_file_write(runtime_marker(path), note, strlen(note), &(struct sr_err){0});
    int status =
        sr_file_write(sr_path_join(path, data_dir, SR_FILE_SEALED), note, strlen(note), err);
    /* If the file exists, the node is sealed, even if there was no space for the note. */
    return access(path, F_OK) == 0 ? sr_file_sync_dir(data_dir, err) : status;
}

bool sr_seal_marker_read(const char *data_dir, char ret_note[SR_SEAL_NOTE_BYTES])
{
    char path[PATH_MAX];
    /* A failed lookup counts as a marker, or a failing disk could unseal the node. A user who may
     * not search the directory cannot start a node on it, and gets a clearer error later. */
    if (access(runtime_marker(path), F_OK) != 0 &&
        access(sr_path_join(path, data_dir, SR_FILE_SEALED), F_OK) != 0 &&
        (errno == ENOENT || errno == ENOTDIR || errno == EACCES)) {
        return false;
    }
    memset(ret_note, 0, SR_SEAL_NOTE_BYTES);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)sr_file_pread(fd, ret_note, SR_SEAL_NOTE_BYTES - 1, 0);
        close(fd);
    }
    return true;
}

int sr_seal_marker_remove(const char *data_dir, struct sr_err *err)
{
    char path[PATH_MAX];
    (void)unlink(runtime_marker(path));
    (void)unlink(sr_path_join(path, data_dir, SR_FILE_UNSEAL));
    if (unlink(sr_path_join(path, data_dir, SR_FILE_SEALED)) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "remove %s", path);
    }
    return sr_file_sync_dir(data_dir, err);
}

int sr_unseal_socket(const char *data_dir, bool listens)
{
    int dir = open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) {
        return -errno;
    }
    /* sun_path has only 108 bytes, which data_dir can exceed. So the address names the directory by
     * its descriptor. */
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/" SR_FILE_UNSEAL,
                   dir);
    if (listens) {
        /* The socket of an earlier process would make bind fail. */
        (void)unlinkat(dir, SR_FILE_UNSEAL, 0);
    }
    const struct sockaddr *to = (const struct sockaddr *)&address;
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    bool done = fd >= 0 && (listens ? bind(fd, to, sizeof(address)) == 0 && listen(fd, 4) == 0
                                    : connect(fd, to, sizeof(address)) == 0);
    int result = done ? fd : -errno;
    if (!done && fd >= 0) {
        close(fd);
    }
    close(dir);
    return result;
}
