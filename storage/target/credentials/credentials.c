/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the credentials of an S3 target. File and command output stays in secret memory while it is
 * parsed. The caller's credentials are replaced only on success.
 */
#include "storage/target/credentials/credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/secret.h"
#include "base/shell.h"
#include "storage/target/credentials/aws.h"

static int read_all(int fd, const char *path, char *text, size_t *ret_size, struct sr_err *err)
{
    int64_t size = sr_file_pread(fd, text, SR_CREDENTIALS_TEXT_MAX, 0);
    if (size < 0) {
        return sr_err_errno(err, SR_NOT_FOUND, (int)-size, "credentials file %s", path);
    }
    if (size == SR_CREDENTIALS_TEXT_MAX) {
        return sr_err_set(err, SR_INVALID, "credentials file %s: too large", path);
    }
    *ret_size = (size_t)size;
    return SR_OK;
}

static int read_file(const char *path, char *text, size_t *ret_size, struct sr_err *err)
{
    struct stat info;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        int status = errno == ENOENT             ? SR_NOT_FOUND
                     : sr_err_is_shortage(errno) ? SR_AGAIN
                                                 : SR_REJECTED;
        return sr_err_errno(err, status, errno, "credentials file %s", path);
    }
    int status = SR_OK;
    if (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode)) {
        status = sr_err_set(err, SR_INVALID, "credentials file %s: not a file", path);
    } else if (sr_secret_file_is_exposed(&info)) {
        status = sr_err_set(err, SR_REJECTED,
                            "credentials file %s: mode %04o is too permissive; run: chmod 0600 %s",
                            path, (unsigned)info.st_mode & 07777u, path);
    } else {
        status = read_all(fd, path, text, ret_size, err);
    }
    close(fd);
    return status;
}

static int from_environment(const struct sr_credentials_source *source, struct sr_credentials *ret,
                            struct sr_err *err)
{
    static const char *const names[] = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY",
                                        "AWS_SESSION_TOKEN"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *value = getenv(names[i]);
        if (value != NULL && !sr_credentials_set(ret, sr_bytes_of(names[i]), sr_bytes_of(value))) {
            return sr_err_set(err, SR_INVALID, "%s is too long, or has invalid characters",
                              names[i]);
        }
    }
    if (ret->access_key[0] != 0 && ret->secret_key[0] != 0) {
        return SR_OK;
    }
    sr_secret_wipe(ret, sizeof(*ret));
    int status = sr_credentials_from_role(source, ret, err);
    if (status == SR_NOT_FOUND) {
        (void)sr_err_prefix(err, "no credentials file, command, or AWS role is configured, and "
                                 "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set");
    }
    return status;
}

static int from_text(const struct sr_credentials_source *source, struct sr_credentials *ret,
                     struct sr_err *err)
{
    size_t size = 0;
    char *text = sr_secret_alloc(SR_CREDENTIALS_TEXT_MAX);
    SR_AUTO_SECRET_FREE(text, SR_CREDENTIALS_TEXT_MAX);
    const char *profile = source->profile == NULL ? "default" : source->profile;
    if (source->file != NULL) {
        SR_TRY(read_file(source->file, text, &size, err));
    } else {
        SR_TRY_PREFIX(sr_shell_run(source->command, source->canceled, text, SR_CREDENTIALS_TEXT_MAX,
                                   &size, err),
                      err, "credentials_command");
    }
    SR_TRY_PREFIX(sr_credentials_parse(text, size, profile, ret, err), err, "credentials %s",
                  source->file != NULL ? source->file : "that the command printed");
    return SR_OK;
}

int sr_credentials_load(const struct sr_credentials_source *source, struct sr_credentials *ret,
                        struct sr_err *err)
{
    struct sr_credentials *fresh = sr_secret_alloc(sizeof(*fresh));
    int status = source->file != NULL || source->command != NULL
                     ? from_text(source, fresh, err)
                     : from_environment(source, fresh, err);
    if (status == SR_OK) {
        memcpy(ret, fresh, sizeof(*ret));
    }
    sr_secret_free(fresh, sizeof(*fresh));
    return status;
}

int sr_credentials_check_file(const char *path, const char *profile, struct sr_err *err)
{
    const struct sr_credentials_source source = {.file = path, .profile = profile};
    struct sr_credentials *credentials = sr_secret_alloc(sizeof(*credentials));
    int status = sr_credentials_load(&source, credentials, err);
    sr_secret_free(credentials, sizeof(*credentials));
    return status;
}
