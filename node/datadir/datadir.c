/* SPDX-License-Identifier: Apache-2.0
 *
 * Opening a data directory: lock, format file, keyring. The format file is text with a checksum,
 * and is replaced as a whole. If it is missing, the directory is new, unless there is data: that is
 * an error.
 */
#include "node/datadir/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crc32.h"
#include "base/file.h"
#include "base/log.h"
#include "node/datadir/lock.h"

/* The value of the field "removed". The first versions wrote 1, even if only one other member had
 * said so. So 1 does not count. */
#define REMOVED_FOR_GOOD 2
#define FORMAT_NUMBER    1
#define FORMAT_TEXT_MAX  512
#define NAME_FIELD       "\ncluster_name="
#define CHECKSUM_LINE    "crc32=%08" PRIx32

static int join_path(char *out, const char *dir, const char *name, struct sr_err *err)
{
    int size = snprintf(out, PATH_MAX, "%s/%s", dir, name);
    if (size < 0 || size >= PATH_MAX) {
        return sr_err_set(err, SR_INVALID, "data_dir: path is too long");
    }
    return SR_OK;
}

static int make_dir(const char *path, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create directory %s", path);
    }
    return SR_OK;
}

static bool exists(const char *dir, const char *name)
{
    char path[PATH_MAX];
    return join_path(path, dir, name, NULL) == SR_OK && access(path, F_OK) == 0;
}

/* ---- The format file ---- */

static int write_format(const struct sr_datadir *dir, struct sr_err *err)
{
    char text[FORMAT_TEXT_MAX];
    char path[PATH_MAX];
    sr_check(dir->incarnation != 0); /* the first versions had none; it was drawn by now */
    snprintf(text, sizeof(text),
             "strongroom data directory\n"
             "format=%d\ncompatible=%" PRIx64 "\nincompatible=0\n"
             "cluster=%016" PRIx64 "\nmember=%016" PRIx64 "\nincarnation=%016" PRIx64 NAME_FIELD
             "%.63s\nremoved=%d\nstarted=%d\n",
             FORMAT_NUMBER, dir->compatible, dir->cluster_id, dir->member_id, dir->incarnation,
             dir->cluster_name, dir->removed ? REMOVED_FOR_GOOD : 0, dir->started);
    size_t size = strlen(text);
    snprintf(text + size, sizeof(text) - size, CHECKSUM_LINE "\n", sr_crc32(text, size));
    if (join_path(path, dir->path, "format", err) != SR_OK) {
        return SR_INVALID;
    }
    return sr_file_replace(path, text, strlen(text), err);
}

/* SR_NOT_FOUND (without @err) when there is none. */
static int read_format_text(const struct sr_datadir *dir, char *text, struct sr_err *err)
{
    char path[PATH_MAX];
    if (join_path(path, dir->path, "format", err) != SR_OK) {
        return SR_INVALID;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) {
        return SR_NOT_FOUND;
    }
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    ssize_t size = read(fd, text, FORMAT_TEXT_MAX - 1);
    int failed = size < 0 ? errno : 0;
    close(fd);
    if (failed != 0) {
        return sr_err_errno(err, SR_IO, failed, "read %s", path);
    }
    text[size] = '\0';
    return SR_OK;
}

/* The number behind "\n<name>=", up to the end of its line. */
static bool read_field(const char *text, const char *name, int base, uint64_t *ret_value)
{
    char start[32];
    snprintf(start, sizeof(start), "\n%s=", name);
    const char *at = strstr(text, start);
    if (at == NULL) {
        return false;
    }
    char *end = NULL;
    errno = 0;
    *ret_value = strtoull(at + strlen(start), &end, base);
    return errno == 0 && end != at + strlen(start) && *end == '\n';
}

/* The last line is the CRC-32 of those before it. */
static bool is_whole(const char *text)
{
    char expected[32];
    const char *last = strstr(text, "\ncrc32=");
    if (last == NULL) {
        return false;
    }
    last++;
    snprintf(expected, sizeof(expected), CHECKSUM_LINE "\n", sr_crc32(text, (size_t)(last - text)));
    return strcmp(last, expected) == 0;
}

static int check_format(struct sr_datadir *dir, const char *text, struct sr_err *err)
{
    static const char title[] = "strongroom data directory\n";
    uint64_t format = 0;
    uint64_t incompatible = 0;
    uint64_t cluster = 0;
    uint64_t member = 0;
    uint64_t started = 0;
    uint64_t removed = 0; /* absent in directories of version 0.1 */
    if (strncmp(text, title, strlen(title)) != 0 || !read_field(text, "format", 10, &format)) {
        return sr_err_set(err, SR_FORMAT, "%s/format is not a Strongroom format file", dir->path);
    }
    if (format > FORMAT_NUMBER) {
        return sr_err_set(err, SR_FORMAT,
                          "data_dir %s has format %" PRIu64
                          ", written by a newer version; this one knows up to %d",
                          dir->path, format, FORMAT_NUMBER);
    }
    if (!is_whole(text) || format < 1 || !read_field(text, "compatible", 16, &dir->compatible) ||
        !read_field(text, "incompatible", 16, &incompatible) ||
        !read_field(text, "cluster", 16, &cluster) || !read_field(text, "member", 16, &member) ||
        !read_field(text, "started", 10, &started)) {
        return sr_err_set(err, SR_CORRUPT, "%s/format is cut or damaged", dir->path);
    }
    if (incompatible != 0) {
        return sr_err_set(err, SR_FORMAT,
                          "data_dir %s uses features 0x%" PRIx64 " that this version does not know",
                          dir->path, incompatible);
    }
    if (cluster != dir->cluster_id) {
        const char *name = strstr(text, NAME_FIELD);
        name = name == NULL ? "?" : name + strlen(NAME_FIELD);
        return sr_err_set(
            err, SR_REFUSED,
            "data_dir %s belongs to another cluster (%016" PRIx64
            "; the configuration makes %016" PRIx64
            "): cluster.name or the names in cluster.members have changed since its first start, "
            "as \"%.*s\". Change them back, or move it aside if that start was a mistake",
            dir->path, cluster, dir->cluster_id, (int)strcspn(name, "\n"), name);
    }
    if (member != dir->member_id) {
        return sr_err_set(err, SR_REFUSED,
                          "data_dir %s belongs to another member (%016" PRIx64
                          "; the configuration makes %016" PRIx64 "): check name and data_dir",
                          dir->path, member, dir->member_id);
    }
    dir->started = started != 0;
    if (!read_field(text, "incarnation", 16, &dir->incarnation)) {
        dir->incarnation = 0;
    }
    if (read_field(text, "removed", 10, &removed) && removed >= REMOVED_FOR_GOOD) {
        return sr_err_set(err, SR_REMOVED,
                          "data_dir %s is that of member %016" PRIx64
                          ", which was removed from the cluster and cannot come back; to use this "
                          "machine again, add a member anew and give it an empty data_dir",
                          dir->path, member);
    }
    return SR_OK;
}

/* ---- Creation and opening ---- */

static int draw_incarnation(struct sr_datadir *dir, struct sr_err *err)
{
    return getrandom(&dir->incarnation, sizeof(dir->incarnation), 0) == sizeof(dir->incarnation)
               ? SR_OK
               : sr_err_errno(err, SR_INTERNAL, errno, "draw a number");
}

/* The first versions drew no incarnation. */
static int complete_format(struct sr_datadir *dir, struct sr_err *err)
{
    if (dir->incarnation != 0) {
        return SR_OK;
    }
    int status = draw_incarnation(dir, err);
    return status == SR_OK ? write_format(dir, err) : status;
}

/* A directory without a format file: it is new, or its creation was interrupted. */
static int bootstrap(struct sr_datadir *dir, const char *keyring_path, const uint8_t *kek,
                     struct sr_err *err)
{
    if (unlink(keyring_path) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "remove %s", keyring_path);
    }
    int status = draw_incarnation(dir, err);
    if (status == SR_OK) {
        status = sr_keyring_create(keyring_path, kek, dir->cluster_id, dir->member_id, err);
    }
    return status != SR_OK ? status : write_format(dir, err);
}

static int check_parts(const struct sr_datadir *dir, struct sr_err *err)
{
    const char *lost = NULL;
    if (!exists(dir->path, "keyring")) {
        lost = "keyring";
    } else if (dir->started && !exists(dir->log_path, "vote")) {
        lost = "log/vote";
    } else if (dir->started && !exists(dir->state_path, "data.mdb") &&
               !exists(dir->path, "incoming/complete")) {
        lost = "state/data.mdb";
    }
    if (lost == NULL) {
        return SR_OK;
    }
    return sr_err_set(err, SR_CORRUPT,
                      "data_dir %s has lost %s: this node must not vote any more; rebuild it from "
                      "its peers",
                      dir->path, lost);
}

/* Whether a node may run on @dir. Only reads. SR_NOT_FOUND: it is new. */
static int inspect(struct sr_datadir *dir, struct sr_err *err)
{
    char text[FORMAT_TEXT_MAX];
    int status = read_format_text(dir, text, err);
    if (status == SR_NOT_FOUND &&
        (exists(dir->log_path, "vote") || exists(dir->state_path, "data.mdb"))) {
        return sr_err_set(err, SR_CORRUPT, "data_dir %s has data but no format file", dir->path);
    }
    status = status == SR_OK ? check_format(dir, text, err) : status;
    return status == SR_OK ? check_parts(dir, err) : status;
}

static int open_keyring(struct sr_datadir *dir, struct sr_kek_source source, struct sr_err *err)
{
    char path[PATH_MAX];
    struct sr_keks *keks = NULL;
    int status = join_path(path, dir->path, "keyring", err);
    if (status != SR_OK) {
        return status;
    }
    status = sr_keks_get(&source, NULL, &keks, err);
    if (status != SR_OK) {
        return status;
    }
    status = inspect(dir, err);
    if (status == SR_NOT_FOUND) {
        status = bootstrap(dir, path, keks->keys[0], err);
    } else if (status == SR_OK) {
        status = complete_format(dir, err);
    }
    /* A process that died may have replaced the keyring without a sync. */
    status = status == SR_OK ? sr_file_sync_dir(dir->path, err) : status;
    if (status == SR_OK) {
        status = sr_keyring_unlock(path, keks, dir->cluster_id, dir->member_id, &dir->keyring, err);
    }
    sr_keks_free(keks);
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

int sr_datadir_check(const struct sr_config *config, struct sr_err *err)
{
    struct sr_datadir dir;
    int status = describe(config, &dir, err);
    return status == SR_OK ? inspect(&dir, err) : status;
}

int sr_datadir_open(const struct sr_config *config, struct sr_datadir *ret_dir, struct sr_err *err)
{
    struct sr_datadir dir;
    int status = describe(config, &dir, err);
    if (status != SR_OK || (status = make_dir(dir.path, err)) != SR_OK ||
        (status = sr_datadir_lock(dir.path, &dir.lock_fd, err)) != SR_OK ||
        (status = make_dir(dir.log_path, err)) != SR_OK ||
        (status = make_dir(dir.state_path, err)) != SR_OK ||
        (status = open_keyring(&dir, sr_config_kek(config), err)) != SR_OK) {
        sr_datadir_close(&dir);
        return status;
    }
    *ret_dir = dir;
    return SR_OK;
}

int sr_datadir_identity(const char *path, uint64_t *ret_cluster_id, uint64_t *ret_member_id,
                        struct sr_err *err)
{
    struct sr_datadir dir = {.lock_fd = -1};
    char text[FORMAT_TEXT_MAX];
    if (snprintf(dir.path, sizeof(dir.path), "%s", path) >= (int)sizeof(dir.path)) {
        return sr_err_set(err, SR_INVALID, "%s: path is too long", path);
    }
    int status = read_format_text(&dir, text, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_NOT_FOUND, "there is no data directory of a node");
    }
    if (status == SR_OK) {
        /* Expect the ids that it names, so that only the rest is checked. */
        (void)read_field(text, "cluster", 16, &dir.cluster_id);
        (void)read_field(text, "member", 16, &dir.member_id);
        status = check_format(&dir, text, err);
    }
    if (status == SR_REMOVED) {
        status = SR_OK; /* a node must not run on it; what it holds can be read */
    }
    *ret_cluster_id = dir.cluster_id;
    *ret_member_id = dir.member_id;
    return status;
}

int sr_datadir_mark_started(struct sr_datadir *dir, struct sr_err *err)
{
    sr_check(dir->lock_fd >= 0); /* only who has the lock may write */
    if (dir->started) {
        return SR_OK;
    }
    dir->started = true;
    return write_format(dir, err);
}

int sr_datadir_mark_removed(struct sr_datadir *dir, struct sr_err *err)
{
    dir->removed = true;
    return write_format(dir, err);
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

void sr_datadir_remember_end(struct sr_datadir *dir, const struct sr_err *failure)
{
    struct sr_err err = {0};
    int status = SR_OK;
    if (failure->status == SR_REMOVED) {
        status = sr_datadir_mark_removed(dir, &err);
    } else if (failure->status == SR_DIVERGED) {
        status = sr_datadir_mark_diverged(dir, failure->text, &err);
    }
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "node", "cannot mark the data directory, ignoring", "reason=\"%s\"",
               err.text);
    }
}

void sr_datadir_close(struct sr_datadir *dir)
{
    sr_keyring_close(dir->keyring);
    dir->keyring = NULL;
    if (dir->lock_fd >= 0) {
        close(dir->lock_fd);
        dir->lock_fd = -1;
    }
}
