/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the master key from a file, command, or systemd credential. A file may be a symbolic link,
 * because Kubernetes mounts secrets that way; the checks apply to its target.
 */
#include "storage/encryption/master_key.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hex.h"
#include "base/secret.h"
#include "base/shell.h"

#define KEY_HEX_BYTES ((size_t)2 * SR_KEY_BYTES)
#define TEXT_BYTES    1024
#define EXPECTED      "expected 32 bytes or 64 hexadecimal digits, or up to 4 lines of such digits"

/* deploy/strongroom.service passes this file as a credential, in case only root can read it. The
 * file itself is preferred, because the credential is a copy from the start of the service. */
#define PACKAGED_FILE       "/etc/strongroom/master.key"
#define PACKAGED_CREDENTIAL "master.key"

/* Parses the @size bytes of the NUL-terminated @text. Returns false if they are not valid keys. */
static bool parse_master_keys(const char *text, size_t size, struct sr_master_keys *master_keys)
{
    if (size == SR_KEY_BYTES) {
        memcpy(master_keys->keys[master_keys->count++], text, SR_KEY_BYTES);
        return true;
    }
    for (size_t at = 0; at < size; at += strspn(text + at, "\r\n")) {
        if (master_keys->count == SR_MASTER_KEYS_MAX ||
            strcspn(text + at, "\r\n") != KEY_HEX_BYTES ||
            !sr_hex_parse((const uint8_t *)text + at, SR_KEY_BYTES,
                          master_keys->keys[master_keys->count++])) {
            return false;
        }
        at += KEY_HEX_BYTES;
    }
    return master_keys->count > 0 && size < TEXT_BYTES;
}

static int check_file(const char *path, int fd, struct sr_err *err)
{
    struct stat stat;
    if (fstat(fd, &stat) != 0) {
        return sr_err_errno(err, SR_IO, errno, "key file %s", path);
    }
    if (!S_ISREG(stat.st_mode)) {
        return sr_err_set(err, SR_KEY, "key file %s: not a regular file", path);
    }
    if (sr_secret_file_is_exposed(&stat)) {
        return sr_err_set(err, SR_KEY,
                          "key file %s: mode %03o is too permissive; only its owner may read it",
                          path, (unsigned)(stat.st_mode & 0777));
    }
    return SR_OK;
}

static int from_file(const char *path, char *text, struct sr_master_keys *master_keys,
                     struct sr_err *err)
{
    /* O_NONBLOCK: opening a named pipe must not hang. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        int status = errno == ENOENT ? SR_NOT_FOUND : errno == EACCES ? SR_KEY : SR_IO;
        return sr_err_errno(err, status, errno, "key file %s", path);
    }
    int status = check_file(path, fd, err);
    if (status == SR_OK) {
        int64_t size = sr_file_pread(fd, text, TEXT_BYTES, 0);
        if (size < 0) {
            status = sr_err_errno(err, SR_IO, (int)-size, "key file %s", path);
        } else if (!parse_master_keys(text, (size_t)size, master_keys)) {
            status = sr_err_set(err, SR_KEY, "key file %s: " EXPECTED, path);
        }
    }
    close(fd);
    return status;
}

static int from_credential(const char *name, char *text, struct sr_master_keys *master_keys,
                           struct sr_err *err)
{
    const char *dir = getenv("CREDENTIALS_DIRECTORY");
    if (dir == NULL) {
        return sr_err_set(err, SR_NOT_FOUND,
                          "systemd provided no credentials: run this process from its unit, or "
                          "with systemd-run (docs/operations/keys.md)");
    }
    const char *path = SR_PATH(dir, name);
    return from_file(path, text, master_keys, err);
}

static int from_source(const struct sr_master_key_source *source, const atomic_bool *canceled,
                       char *text, struct sr_master_keys *master_keys, struct sr_err *err)
{
    if (source->command != NULL) {
        struct sr_err cause;
        size_t size = 0;
        if (sr_shell_run(source->command, canceled, text, TEXT_BYTES, &size, &cause) != SR_OK) {
            return sr_err_set(err, SR_KEY, "%s: run it manually to see the cause", cause.text);
        }
        return parse_master_keys(text, size, master_keys)
                   ? SR_OK
                   : sr_err_set(err, SR_KEY, "it printed %zu bytes: " EXPECTED, size);
    }
    if (source->credential != NULL) {
        return from_credential(source->credential, text, master_keys, err);
    }
    int status = strcmp(source->file, PACKAGED_FILE) == 0 && access(PACKAGED_FILE, R_OK) != 0
                     ? from_credential(PACKAGED_CREDENTIAL, text, master_keys, err)
                     : SR_NOT_FOUND;
    return status == SR_NOT_FOUND ? from_file(source->file, text, master_keys, err) : status;
}

int sr_master_keys_load(const struct sr_master_key_source *source, const atomic_bool *canceled,
                        struct sr_master_keys **ret, struct sr_err *err)
{
    char *text = sr_secret_alloc(TEXT_BYTES + 1);
    struct sr_master_keys *master_keys = sr_secret_alloc(sizeof(*master_keys));
    int status = from_source(source, canceled, text, master_keys, err);
    sr_secret_free(text, TEXT_BYTES + 1);
    if (status != SR_OK) {
        sr_master_keys_free(master_keys);
        sr_err_prefix(err, "%s", sr_master_key_setting(source));
        return status;
    }
    *ret = master_keys;
    return SR_OK;
}

void sr_master_keys_free(struct sr_master_keys *master_keys)
{
    sr_secret_free(master_keys, sizeof(*master_keys));
}

const char *sr_master_key_setting(const struct sr_master_key_source *source)
{
    return source->command != NULL      ? "encryption.master_key.command"
           : source->credential != NULL ? "encryption.master_key.credential"
                                        : "encryption.master_key.file";
}
