/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps logins in a directory next to the profiles file, which therefore still has no secrets. The
 * lock is a separate file that is never deleted, because each write replaces the login's own.
 */
#include "cli/login/store.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/util/settings.h"
#include "storage/oidc/encoding.h"

#define FILE_BYTES_MAX ((size_t)2 * 1024 * 1024)
/* A name that is truncated to this size is still too long for the kernel. */
#define NAME_BYTES (PATH_MAX + 16)

static const char *name_file(char out[NAME_BYTES], const char *profile, const char *extension)
{
    snprintf(out, NAME_BYTES, "%s.logins/%s%s", settings_path(), profile, extension);
    return out;
}

int login_store_lock(const char *profile, int *ret_fd, struct sr_err *err)
{
    char path[NAME_BYTES];
    (void)mkdir(name_file(path, "", ""), 0700);
    *ret_fd = open(name_file(path, profile, ".lock"), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (*ret_fd < 0 || flock(*ret_fd, LOCK_EX) != 0) {
        return sr_err_errno(err, SR_IO, errno, "lock %s", path);
    }
    return SR_OK;
}

int login_store_read(const char *profile, json_t **ret, struct sr_err *err)
{
    char path[NAME_BYTES];
    if (access(name_file(path, profile, ".json"), F_OK) != 0) {
        *ret = json_object();
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    SR_TRY(sr_file_read(path, FILE_BYTES_MAX, &text, err));
    *ret = sr_oidc_parse_object(sr_buf_bytes(&text));
    if (*ret == NULL) {
        return sr_err_set(err, SR_INVALID, "%s is malformed: delete it, and log in again", path);
    }
    return SR_OK;
}

int login_store_write(const char *profile, const json_t *login, struct sr_err *err)
{
    char path[NAME_BYTES];
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    size_t size = json_dumpb(login, NULL, 0, JSON_INDENT(2));
    json_dumpb(login, (char *)sr_buf_extend(&text, size), size, JSON_INDENT(2));
    return sr_file_replace(name_file(path, profile, ".json"), text.data, text.size, err);
}

int login_store_delete(const char *profile, struct sr_err *err)
{
    char path[NAME_BYTES];
    if (access(name_file(path, profile, ".json"), F_OK) != 0) {
        return SR_OK;
    }
    SR_AUTO(sr_fd_close) int lock = -1;
    SR_TRY(login_store_lock(profile, &lock, err));
    return unlink(path) == 0 ? SR_OK : sr_err_errno(err, SR_IO, errno, "delete %s", path);
}

const char *login_text(const json_t *login, const char *section, const char *name)
{
    return sr_oidc_text(json_object_get(login, section), name);
}
