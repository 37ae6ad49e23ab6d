/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the credentials of a target. Only the parser of the target's cloud sees the text, so that
 * one cloud's secret is never sent to another. File and command output stays in secret memory while
 * it is parsed. The caller's credentials are replaced only on success.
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
#include "storage/target/credentials/azure.h"
#include "storage/target/credentials/azure_parse.h"
#include "storage/target/credentials/google.h"
#include "storage/target/credentials/parse.h"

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

/* A configuration for federation has no secret, and usually comes from a ConfigMap with mode 0644.
 * But a user who could write it could have any of the node's files sent to any server. */
static int check_mode(const char *path, const struct stat *info, const char *text,
                      struct sr_err *err)
{
    if (!sr_secret_file_is_exposed(info) ||
        ((info->st_mode & (S_IWGRP | S_IWOTH)) == 0 && sr_google_credentials_are_public(text))) {
        return SR_OK;
    }
    return sr_err_set(err, SR_REJECTED,
                      "credentials file %s: mode %04o is too permissive; run: chmod 0600 %s", path,
                      (unsigned)info->st_mode & 07777u, path);
}

/* @text has SR_CREDENTIALS_TEXT_MAX zeroed bytes, so the content is terminated. */
static int read_file(const char *path, char *text, size_t *ret_size, struct sr_err *err)
{
    struct stat info;
    /* Without O_NONBLOCK, a FIFO at this path would block the call before its type is checked. */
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
    } else {
        status = read_all(fd, path, text, ret_size, err);
    }
    close(fd);
    SR_TRY(status);
    return check_mode(path, &info, text, err);
}

static int from_aws_environment(const struct sr_credentials_source *source,
                                struct sr_credentials *ret, struct sr_err *err)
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

static int use_text(const struct sr_credentials_source *source, char *text, size_t size,
                    struct sr_credentials *ret, struct sr_err *err)
{
    switch (source->cloud) {
    case SR_CLOUD_AZURE:
        return sr_azure_credentials_from_text(text, source, ret, err);
    case SR_CLOUD_GOOGLE:
        return sr_google_credentials_from_text(text, source, ret, err);
    default:
        return sr_credentials_parse(
            text, size, source->profile == NULL ? "default" : source->profile, ret, err);
    }
}

static int from_text(const struct sr_credentials_source *source, struct sr_credentials *ret,
                     struct sr_err *err)
{
    size_t size = 0;
    char *text = sr_secret_alloc(SR_CREDENTIALS_TEXT_MAX);
    SR_AUTO_SECRET_FREE(text, SR_CREDENTIALS_TEXT_MAX);
    if (source->file != NULL) {
        SR_TRY(read_file(source->file, text, &size, err));
    } else {
        SR_TRY_PREFIX(sr_shell_run(source->command, source->canceled, text,
                                   SR_CREDENTIALS_TEXT_MAX - 1, &size, err),
                      err, "credentials_command");
    }
    SR_TRY_PREFIX(use_text(source, text, size, ret, err), err, "credentials %s",
                  source->file != NULL ? source->file : "that the command printed");
    return SR_OK;
}

static int from_google_environment(const struct sr_credentials_source *source,
                                   struct sr_credentials *ret, struct sr_err *err)
{
    struct sr_credentials_source named = *source;
    named.file = sr_credentials_variable("GOOGLE_APPLICATION_CREDENTIALS");
    if (named.file == NULL) {
        return sr_google_credentials_from_metadata(source, ret, err);
    }
    /* A common mistake, after which the error about the missing file would quote the key. */
    if (strpbrk(named.file, "{\n") != NULL || strlen(named.file) >= SR_ERR_TEXT_MAX) {
        return sr_err_set(
            err, SR_INVALID,
            "GOOGLE_APPLICATION_CREDENTIALS must be the path of a file, not its content");
    }
    SR_TRY_PREFIX(from_text(&named, ret, err), err, "GOOGLE_APPLICATION_CREDENTIALS");
    return SR_OK;
}

static int from_environment(const struct sr_credentials_source *source, struct sr_credentials *ret,
                            struct sr_err *err)
{
    switch (source->cloud) {
    case SR_CLOUD_AZURE:
        return sr_azure_credentials_from_environment(source, ret, err);
    case SR_CLOUD_GOOGLE:
        return from_google_environment(source, ret, err);
    default:
        return from_aws_environment(source, ret, err);
    }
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

/* Returns the cloud whose format @text most resembles. The first marker that it contains decides.
 */
static enum sr_cloud guess_cloud(const char *text)
{
    static const struct {
        const char *marker;
        enum sr_cloud cloud;
    } markers[] = {
        {"aws_access_key", SR_CLOUD_AWS},
        {"\"type\"", SR_CLOUD_GOOGLE},
        {"\"private_key", SR_CLOUD_GOOGLE},
        {"ya29.", SR_CLOUD_GOOGLE},
        {"AccountName", SR_CLOUD_AZURE},
        {"AccountKey", SR_CLOUD_AZURE},
        {"SharedAccessSignature", SR_CLOUD_AZURE},
        {"AZURE_", SR_CLOUD_AZURE},
        {".blob.", SR_CLOUD_AZURE},
        {"sig=", SR_CLOUD_AZURE},
        {"sv=", SR_CLOUD_AZURE},
        {"accessToken", SR_CLOUD_AZURE},
        {"access_token", SR_CLOUD_GOOGLE},
    };
    for (size_t i = 0; i < sizeof(markers) / sizeof(markers[0]); i++) {
        if (strstr(text, markers[i].marker) != NULL) {
            return markers[i].cloud;
        }
    }
    return SR_CLOUD_AWS;
}

/* Parses a copy of @text for the cloud of @source, and contacts no server. */
static int check_text(const struct sr_credentials_source *source, const char *text, size_t size,
                      struct sr_err *err)
{
    struct sr_azure_variables variables;
    struct sr_credentials *credentials = sr_secret_alloc(sizeof(*credentials));
    SR_AUTO_SECRET_FREE(credentials, sizeof(*credentials));
    char *copy = sr_secret_alloc(size + 1);
    SR_AUTO_SECRET_FREE(copy, size + 1);
    memcpy(copy, text, size);
    switch (source->cloud) {
    case SR_CLOUD_AZURE:
        return sr_azure_credentials_parse(copy, source, &variables, credentials, err);
    case SR_CLOUD_GOOGLE:
        return sr_google_credentials_check(copy, credentials, err);
    default:
        return use_text(source, copy, size, credentials, err);
    }
}

int sr_credentials_read_file(const char *path, enum sr_cloud cloud, char *text, size_t *ret_size,
                             struct sr_err *err)
{
    const struct sr_credentials_source source = {.cloud = cloud};
    SR_TRY(read_file(path, text, ret_size, err));
    SR_TRY_PREFIX(check_text(&source, text, *ret_size, err), err, "credentials %s", path);
    return SR_OK;
}

int sr_credentials_check_file(const char *path, const char *profile, struct sr_err *err)
{
    struct sr_credentials_source source = {.profile = profile};
    size_t size = 0;
    char *text = sr_secret_alloc(SR_CREDENTIALS_TEXT_MAX);
    SR_AUTO_SECRET_FREE(text, SR_CREDENTIALS_TEXT_MAX);
    SR_TRY(read_file(path, text, &size, err));
    /* The guess only selects the error, so a wrong guess cannot reject a usable file. */
    for (source.cloud = SR_CLOUD_AWS; source.cloud < SR_CLOUD_NONE; source.cloud++) {
        struct sr_err ignored;
        if (check_text(&source, text, size, &ignored) == SR_OK) {
            return SR_OK;
        }
    }
    source.cloud = guess_cloud(text);
    SR_TRY_PREFIX(check_text(&source, text, size, err), err, "credentials %s", path);
    return SR_OK;
}
