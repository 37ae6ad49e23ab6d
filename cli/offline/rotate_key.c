/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom key rotate-master`, which replaces the master key file of a running node
 * (decision 0157):
 *
 *   file: old ──► file: new, old ──► the node rewraps its keyring ──► file: new
 *
 * Each step is atomic, and the file always has a key that decrypts the keyring. A file with several
 * keys means that a rotation was interrupted, and the command continues that one. It generates no
 * further key then, and finally keeps only the first, even if an operator has added the others.
 *
 * The keyring is the file with the keys that encrypt the node's data. The master key only wraps
 * those, so no data is rewritten, but a keyring without its master key loses the whole node. The
 * node decrypts with any key in the file, and wraps with the first.
 *
 * The request is a file in the data directory, so that no administrator's certificate is needed on
 * the node, and no key crosses the network. The node does not rewrap whenever the key file changes,
 * because an operator who undid a mistaken edit would then lose the node.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/secret.h"
#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "node/datadir/datadir.h"
#include "node/datadir/lock.h"
#include "node/datadir/rewrap_request.h"
#include "proto/file_names.h"
#include "storage/encryption/aead.h"

#define DEFAULT_CONFIG    "/etc/strongroom/strongroom.yaml"
#define DEFAULT_TIMEOUT_S 60
#define PAUSE_MS          100
/* One key in hexadecimal, and a newline. */
#define LINE_BYTES ((size_t)2 * SR_KEY_BYTES + 1)

struct rotation {
    const struct sr_config *config;
    char path[PATH_MAX]; /* of the key file, without symbolic links */
    int lock_fd;
    struct sr_master_keys *keys; /* as in the file */
    bool is_resumed;
    uint64_t timeout_s;
    /* The key that wraps the keyring. Its fingerprint is printed, because the operator must replace
     * all copies of the key file. */
    struct sr_key_metadata wrapping;
    struct sr_err err;
};

/* ---- The key file ---- */

/* Two concurrent rotations could each drop the key that the other relies on. The lock is on the key
 * file's directory, because the file itself is replaced. */
static int lock_and_load(struct rotation *rotation)
{
    const char *file = rotation->config->master_key_file;
    char dir[PATH_MAX];
    /* A rename onto a symbolic link would replace the link, and leave the old key in the real
     * file. */
    if (realpath(file, rotation->path) == NULL) {
        return sr_err_errno(&rotation->err, SR_IO, errno, "%s", file);
    }
    /* dirname modifies its argument. */
    memcpy(dir, rotation->path, sizeof(dir));
    rotation->lock_fd = open(dirname(dir), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (rotation->lock_fd < 0 || flock(rotation->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK
                   ? sr_err_set(&rotation->err, SR_REJECTED, "another rotation is running")
                   : sr_err_errno(&rotation->err, SR_IO, errno, "lock %s", dir);
    }
    return sr_master_keys_load(&(struct sr_master_key_source){.file = rotation->path}, NULL,
                               &rotation->keys, &rotation->err);
}

/* Writes @size bytes to the new file @path, with the owner and mode of @like. Returns 0 or an
 * errno. The command may run as root, and the node must still be able to read its key. */
static int write_like(const char *path, const struct stat *like, const char *text, size_t size)
{
    (void)unlink(path); /* of an interrupted run; it was never in use */
    /* With O_EXCL, the key cannot be written through a link, or into a file that another user has
     * created. */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0400);
    if (fd < 0) {
        return errno;
    }
    int failed = -sr_file_pwrite(fd, text, size, 0);
    if (failed == 0 && (fchown(fd, like->st_uid, like->st_gid) != 0 ||
                        fchmod(fd, like->st_mode & 0777) != 0 || fsync(fd) != 0)) {
        failed = errno;
    }
    close(fd);
    return failed;
}

/* Atomically and durably replaces the file with the current keys. After an error, the file has
 * either the previous keys or these. Both sets include the key that wraps the keyring. */
static int store_keys(struct rotation *rotation)
{
    size_t size = rotation->keys->count * LINE_BYTES;
    char *text = sr_secret_alloc(size);
    char *at = text;
    for (size_t k = 0; k < rotation->keys->count; k++) {
        sr_hex(rotation->keys->keys[k], SR_KEY_BYTES, at);
        at += LINE_BYTES - 1;
        *at++ = '\n';
    }
    char temporary[PATH_MAX + 16];
    struct stat old;
    snprintf(temporary, sizeof(temporary), "%s.rotating", rotation->path);
    int failed = stat(rotation->path, &old) != 0 ? errno : write_like(temporary, &old, text, size);
    sr_secret_free(text, size);
    if (failed == 0 && rename(temporary, rotation->path) != 0) {
        failed = errno;
    }
    if (failed != 0) {
        (void)unlink(temporary);
        return sr_err_errno(&rotation->err, SR_IO, failed, "replace %s", rotation->path);
    }
    return sr_file_sync_parent(rotation->path, &rotation->err);
}

/* ---- The node ---- */

/* Finds which of the keys decrypts the keyring on the disk. SR_KEY: none does. */
static int find_wrapping_key(struct rotation *rotation, size_t *ret_position)
{
    const char *dir = rotation->config->data_dir;
    uint64_t cluster_id = 0;
    uint64_t member_id = 0;
    SR_AUTO_PTR(sr_keyring_close) struct sr_keyring *keyring = NULL;
    struct sr_keyring_metadata metadata;
    const char *path = SR_PATH(dir, SR_FILE_KEYRING);
    SR_TRY(sr_datadir_identity(dir, &cluster_id, &member_id, &rotation->err));
    SR_TRY(
        sr_keyring_unlock(path, rotation->keys, cluster_id, member_id, &keyring, &rotation->err));
    sr_keyring_metadata(keyring, &metadata);
    rotation->wrapping = metadata.master_key;
    return sr_keyring_find_master_key(keyring, rotation->keys, ret_position, &rotation->err);
}

static int request_rewrap(struct rotation *rotation)
{
    const char *dir = rotation->config->data_dir;
    uint64_t deadline_ns = sr_clock_monotonic_ns() + rotation->timeout_s * UINT64_C(1000000000);
    SR_TRY(sr_rewrap_request_create(dir, &rotation->err));
    progress_show("waiting for %s to rewrap its keyring", rotation->config->name);
    int status = SR_OK;
    while ((status = sr_rewrap_request_poll(dir, &rotation->err)) == SR_AGAIN) {
        /* After a timeout, the node may still carry out the request, so both keys stay in the
         * file. */
        if (sr_clock_monotonic_ns() > deadline_ns) {
            return sr_err_set(
                &rotation->err, SR_TIMEOUT,
                "%s did not rewrap its keyring in time; it may be sealed, or re-encrypting",
                rotation->config->name);
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    return status;
}

/* Moves the only key to the second place, and generates the first. The file must be durable before
 * the node uses the new key. */
static int add_new_key(struct rotation *rotation)
{
    struct sr_master_keys *keys = rotation->keys;
    memcpy(keys->keys[keys->count++], keys->keys[0], SR_KEY_BYTES);
    sr_random_bytes(keys->keys[0], SR_KEY_BYTES);
    return store_keys(rotation);
}

/* Trusts only the disk: the keyring must be durable, and the new key alone must decrypt it. The
 * node's report is not enough, because it may have rewrapped with an old copy of the key file. */
static int drop_old_keys(struct rotation *rotation)
{
    size_t position = 0;
    SR_TRY(find_wrapping_key(rotation, &position));
    if (position != 0) {
        return sr_err_set(&rotation->err, SR_REJECTED,
                          "%s does not see the new key. If only root can read %s, the node has "
                          "systemd's copy from its start: restart it",
                          rotation->config->name, rotation->path);
    }
    /* Otherwise a power failure could bring back the old keyring after its key is gone. */
    SR_TRY(sr_file_sync_dir(rotation->config->data_dir, &rotation->err));
    rotation->keys->count = 1;
    return store_keys(rotation);
}

static int rotate(struct rotation *rotation)
{
    const struct sr_config *config = rotation->config;
    size_t position = 0;
    SR_TRY(lock_and_load(rotation));
    /* Only a running node handles the request, so fail before the file is changed. */
    if (!sr_datadir_is_locked(config->data_dir)) {
        return sr_err_set(&rotation->err, SR_REJECTED, "%s is not running", config->name);
    }
    rotation->is_resumed = rotation->keys->count > 1;
    /* This checks that the file belongs to this node's keyring, before it is changed. */
    SR_TRY(find_wrapping_key(rotation, &position));
    /* An interrupted run may not have synced the file, so it is stored again. Otherwise a power
     * failure could lose the new key after the node has wrapped its keyring with it. */
    SR_TRY(rotation->is_resumed ? store_keys(rotation) : add_new_key(rotation));
    SR_TRY(request_rewrap(rotation));
    return drop_old_keys(rotation);
}

static int run_rotate_key(struct command_context *ctx)
{
    /* command_config is not used, because it has no default path. */
    if (sr_config_load(option_text(ctx, "--config", DEFAULT_CONFIG), &ctx->config, &ctx->err) !=
        SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    /* This command cannot store a new key in another kind of source, such as a command. */
    if (ctx->config->master_key_file == NULL) {
        return output_failure(ctx->command, EXIT_USAGE,
                              "add a key to its source, and run `strongroom key rewrap`; see "
                              "docs/operations/keys.md",
                              "the master key of %s is not in a file", ctx->config->name);
    }
    struct rotation rotation = {
        .config = ctx->config,
        .lock_fd = -1,
        .timeout_s = (uint64_t)option_number(ctx, "--wait-timeout", DEFAULT_TIMEOUT_S)};
    int status = rotate(&rotation);
    sr_master_keys_free(rotation.keys);
    if (rotation.lock_fd >= 0) {
        close(rotation.lock_fd);
    }
    if (status != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "keep the key file as it is, fix the cause, and run the command "
                              "again, as the owner of that file",
                              "%s", rotation.err.text);
    }
    output_result(json_pack("{ss ss ss sb}", "node", ctx->config->name, "fingerprint",
                            rotation.wrapping.check, "file", rotation.path, "resumed",
                            rotation.is_resumed),
                  "%s: %sthe master key is now %s. Replace your copies of %s\n", ctx->config->name,
                  rotation.is_resumed ? "finished an earlier rotation; " : "",
                  rotation.wrapping.check, rotation.path);
    return EXIT_DONE;
}

const struct command rotate_key_commands[] = {
    COMMAND(
        "key rotate-master", "", run_rotate_key, "replace the master key of a running node",
        "Generates a master key, makes the node rewrap its keyring with it, and deletes the "
        "old key from encryption.master_key.file. Run it on the node's machine, as the owner "
        "of that file. It needs no certificate. If it is interrupted, the node can still "
        "restart, and the next run finishes the rotation.",
        OPTIONS(OPTION("--config FILE", "the node's configuration (default: " DEFAULT_CONFIG ")"),
                WAIT_TIMEOUT_OPTION("fail after this time (default: 1m)"))),
    {0}};
