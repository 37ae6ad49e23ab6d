/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads the archive of one backup from a target into a local file. That can take hours, so an
 * interrupted download must resume, and corruption must be found early. The backup's signed
 * manifest has a digest for each group of 8 MiB, and each group is checked as soon as it is
 * complete.
 *
 *   keep the complete groups that match ──► download the rest ──► compare each group
 *                                                  ▲                     │ mismatch
 *                                                  └──── retry once ─────┘
 *
 * The file is named NAME.part until all groups match. Nothing is synced, and no position is stored:
 * every attempt hashes what is on disk again, which also finds whatever a crash has lost. After an
 * error, the partial file therefore stays for the next attempt.
 */
#include "storage/backup/restore/fetch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "storage/target/versions.h"

/* The size of the buffer with which an earlier download is read back. It affects only speed and
 * memory. */
#define CHUNK_BYTES ((size_t)256 * 1024)
#define NO_GROUP    SIZE_MAX

struct download {
    struct sr_fetch *fetch;
    const struct sr_manifest *manifest;
    int fd;
    uint64_t size;        /* according to the manifest */
    uint64_t offset;      /* end of the downloaded data */
    EVP_MD_CTX *digest;   /* of the current group */
    bool differs;         /* the group just completed does not match */
    size_t retried_group; /* the group that was downloaded again; NO_GROUP: none yet */
    struct sr_write_behind write_behind;
};

/* ---- Paths ---- */

int sr_fetch_path(const struct sr_fetch *fetch, const struct sr_manifest *manifest,
                  char ret_path[PATH_MAX], struct sr_err *err)
{
    /* The 8 extra bytes leave space for the suffix ".part". */
    if (strlen(fetch->dir) + 1 + strlen(manifest->body->object) + 8 >= PATH_MAX) {
        return sr_err_set(err, SR_INVALID, "%s: path is too long", fetch->dir);
    }
    sr_path_join(ret_path, fetch->dir, manifest->body->object);
    /* Object names have slashes. Replacing them keeps all archives in one directory. */
    for (char *at = ret_path + strlen(fetch->dir) + 1; *at != '\0'; at++) {
        *at = (char)(*at == '/' ? '-' : *at);
    }
    return SR_OK;
}

static void part_path(const char *path, char ret_path[PATH_MAX + 8])
{
    snprintf(ret_path, PATH_MAX + 8, "%s.part", path);
}

/* ---- Groups ---- */

static void begin_group(struct download *download)
{
    sr_check(EVP_DigestInit_ex2(download->digest, EVP_sha256(), NULL) == 1);
}

static size_t group_at(uint64_t offset)
{
    return (size_t)(offset / SR_ARCHIVE_GROUP_BYTES);
}

static uint64_t group_end(const struct download *download, size_t group)
{
    uint64_t end = ((uint64_t)group + 1) * SR_ARCHIVE_GROUP_BYTES;
    return end < download->size ? end : download->size;
}

/* Whether the group that has just been completed matches the manifest. Starts the digest of the
 * next one. Opening the manifest has checked that it has a digest for each group of its size, so no
 * target can fail the assertion. */
static bool group_matches(struct download *download, size_t group)
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    sr_check(group < download->manifest->body->n_groups);
    sr_check(EVP_DigestFinal_ex(download->digest, sum, NULL) == 1);
    begin_group(download);
    return memcmp(sum, download->manifest->body->groups[group].data, SR_ARCHIVE_DIGEST_BYTES) == 0;
}

/* ---- Resuming ---- */

/* Hashes the file from *ret_at up to @end, or up to its end if it is shorter, and advances
 * *ret_at. */
static int read_group(struct download *download, uint64_t end, uint8_t *chunk, uint64_t *ret_at,
                      struct sr_err *err)
{
    uint64_t at = *ret_at;
    while (at < end) {
        uint64_t left = end - at;
        int64_t got =
            sr_file_pread(download->fd, chunk, left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES, at);
        if (got < 0) {
            return sr_err_errno(err, SR_IO, (int)-got, "read the partial download");
        }
        if (got == 0) {
            break;
        }
        sr_check(EVP_DigestUpdate(download->digest, chunk, (size_t)got) == 1);
        at += (uint64_t)got;
    }
    *ret_at = at;
    return SR_OK;
}

static int check_stopping(const struct sr_fetch *fetch, struct sr_err *err)
{
    return fetch->stopping != NULL && atomic_load(fetch->stopping)
               ? sr_err_set(err, SR_CLOSED, "canceled")
               : SR_OK;
}

/* Keeps the leading complete groups that match, and truncates the rest. A partial group cannot be
 * verified, so it is downloaded again. So are the groups after a mismatch, because the download is
 * a single range up to the end. */
static int keep_groups(struct download *download, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *chunk = sr_alloc(CHUNK_BYTES);
    bool matches = true;
    begin_group(download);
    while (matches && download->offset < download->size) {
        size_t group = group_at(download->offset);
        uint64_t end = group_end(download, group);
        uint64_t at = download->offset;
        SR_TRY(check_stopping(download->fetch, err));
        SR_TRY(read_group(download, end, chunk, &at, err));
        matches = at == end && group_matches(download, group);
        download->offset = matches ? end : download->offset;
    }
    if (ftruncate(download->fd, (off_t)download->offset) != 0) {
        return sr_err_errno(err, SR_IO, errno, "truncate the partial download");
    }
    /* Discard what a partial group has added to the digest. */
    begin_group(download);
    download->fetch->kept_bytes += download->offset;
    return SR_OK;
}

/* ---- Downloading ---- */

static int write_chunk(struct download *download, const uint8_t *data, size_t size,
                       struct sr_err *err)
{
    int failed = sr_file_pwrite(download->fd, data, size, download->offset);
    /* A restore test shares the disk with a running node, whose syncs a large backlog of unwritten
     * pages would delay. */
    if (failed == 0 && download->fetch->is_background) {
        failed = sr_write_behind_to(&download->write_behind, download->offset + size);
    }
    if (failed != 0) {
        return sr_err_errno(err, SR_IO, -failed, "write");
    }
    sr_check(EVP_DigestUpdate(download->digest, data, size) == 1);
    size_t group = group_at(download->offset);
    download->offset += size;
    if (download->offset == group_end(download, group) && !group_matches(download, group)) {
        /* Only an error ends the transfer. The flag lets download_rest distinguish this one from an
         * error of the target, and retry. */
        download->differs = true;
        download->offset = (uint64_t)group * SR_ARCHIVE_GROUP_BYTES;
        return sr_err_set(err, SR_CORRUPT, "digest mismatch");
    }
    return SR_OK;
}

static int on_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct download *download = arg;
    struct sr_fetch *fetch = download->fetch;
    const uint8_t *at = data;
    int status = check_stopping(fetch, err);
    fetch->fetched_bytes += size;
    SR_TRY(status);
    /* The data is split at the ends of groups, because each group has its own digest. */
    while (size > 0) {
        uint64_t space = group_end(download, group_at(download->offset)) - download->offset;
        size_t part = size < space ? size : (size_t)space;
        /* The object is longer than its manifest records. Stop before it fills the disk. */
        if (download->offset == download->size) {
            return sr_manifest_check_size(download->manifest, download->size + 1, err);
        }
        SR_TRY(write_chunk(download, at, part, err));
        at += part;
        size -= part;
    }
    if (fetch->progress != NULL) {
        fetch->progress(fetch->arg, download->manifest, download->offset);
    }
    return SR_OK;
}

/* Explains why the target has rejected the range of a resumed download. A truncated object is
 * corrupt, and a restore may skip it. If the object is long enough by now, another attempt may
 * work. */
static int diagnose_short_object(const struct download *download, struct sr_err *err)
{
    const char *name = download->manifest->body->object;
    struct sr_target_object object;
    SR_TRY(sr_target_head(download->fetch->target, name, &object, err));
    return object.size < download->size
               ? sr_manifest_check_size(download->manifest, object.size, err)
               : sr_err_set(err, SR_AGAIN, "%s: it changed during the download", name);
}

static int reject_group(const struct download *download, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT,
                      "edited: %s does not match its manifest between bytes %" PRIu64
                      " and %" PRIu64 ", even after downloading them again",
                      download->manifest->body->object, download->offset,
                      group_end(download, download->retried_group));
}

/* Goes back to the start of a group that differs, because it may have been corrupted in transit.
 * After a second mismatch of the same group, the stored object is taken to be wrong. The download
 * never returns to an earlier group, so remembering one is enough to bound the retries. SR_OK:
 * download again from there. */
static int rewind_group(struct download *download, struct sr_err *err)
{
    size_t group = group_at(download->offset);
    download->differs = false;
    if (group == download->retried_group) {
        return reject_group(download, err);
    }
    download->retried_group = group;
    if (ftruncate(download->fd, (off_t)download->offset) != 0) {
        return sr_err_errno(err, SR_IO, errno, "truncate the partial download");
    }
    begin_group(download);
    sr_write_behind_begin(&download->write_behind, download->fd, download->offset, true);
    return SR_OK;
}

static int download_rest(struct download *download, struct sr_err *err)
{
    struct sr_target *target = download->fetch->target;
    const char *name = download->manifest->body->object;
    /* A mismatch that a retry repairs must not leave an error in @err. */
    struct sr_err local = {0};
    int status = SR_OK;
    do {
        /* The length 0 requests all the rest, which also reveals an object that is too long. */
        status = sr_target_get(target, name, download->offset, 0, on_data, download, &local);
    } while (download->differs && (status = rewind_group(download, &local)) == SR_OK);
    /* The target reports a range that starts beyond the object's end as SR_INVALID. */
    if (status == SR_INVALID && download->offset > 0) {
        status = diagnose_short_object(download, &local);
    }
    /* A manifest is uploaded after its archive, so this is not just an unfinished upload. */
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, status,
                          "truncated: %s is missing, although its manifest exists (%s)", name,
                          local.text);
    }
    /* A truncated object ends without an error, and its last partial group was never compared. */
    if (status == SR_OK && download->offset < download->size) {
        return sr_manifest_check_size(download->manifest, download->offset, err);
    }
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", local.text);
}

/* ---- One archive ---- */

static int fetch_into(struct download *download, const char *part, const char *path,
                      struct sr_err *err)
{
    /* The file is truncated and overwritten, so a symbolic link under its name must not be
     * followed. */
    download->fd = open(part, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (download->fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", part);
    }
    SR_TRY_PREFIX(keep_groups(download, err), err, "%s", part);
    /* If the file is complete, the target is not contacted. New data stays in the page cache (the
     * argument true), because the restore reads it next. */
    if (download->offset < download->size) {
        sr_write_behind_begin(&download->write_behind, download->fd, download->offset, true);
        SR_TRY(download_rest(download, err));
    }
    if (rename(part, path) != 0) {
        return sr_err_errno(err, SR_IO, errno, "rename %s", part);
    }
    return SR_OK;
}

struct request {
    struct sr_fetch *fetch;
    const struct sr_manifest *manifest;
};

/* Downloads one version of the archive. It keeps the groups of an earlier attempt that match. */
static int fetch_version(void *arg, struct sr_err *err)
{
    const struct request *request = arg;
    struct sr_fetch *fetch = request->fetch;
    const struct sr_manifest *manifest = request->manifest;
    struct download download = {.fetch = fetch,
                                .manifest = manifest,
                                .fd = -1,
                                .size = manifest->body->size,
                                .retried_group = NO_GROUP};
    char path[PATH_MAX];
    char part[PATH_MAX + 8];
    SR_TRY(sr_fetch_path(fetch, manifest, path, err));
    part_path(path, part);
    /* Check a complete file again, just like a partial one. It was never synced, so a crash may
     * have kept its name and lost its data. */
    if (rename(path, part) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "rename %s", path);
    }
    download.digest = EVP_MD_CTX_new();
    sr_check(download.digest != NULL);
    int status = fetch_into(&download, part, path, err);
    EVP_MD_CTX_free(download.digest);
    if (download.fd >= 0) {
        close(download.fd);
    }
    return status;
}

int sr_fetch_archive(struct sr_fetch *fetch, const struct sr_manifest *manifest, struct sr_err *err)
{
    return sr_target_try_versions(fetch->target, manifest->body->object, SR_CURRENT_FIRST,
                                  fetch_version, &(struct request){fetch, manifest}, err);
}

/* ---- Disk space ---- */

static uint64_t size_of(const char *path)
{
    struct stat info;
    return lstat(path, &info) == 0 ? (uint64_t)info.st_size : 0;
}

/* Lets the caller fail before a long download, instead of when the disk is full. */
int sr_fetch_space(const struct sr_fetch *fetch, const struct sr_manifest *const *manifests,
                   size_t count, uint64_t *ret_needed, uint64_t *ret_free, struct sr_err *err)
{
    struct statvfs disk;
    uint64_t needed = 0;
    for (size_t i = 0; i < count; i++) {
        char path[PATH_MAX];
        char part[PATH_MAX + 8];
        SR_TRY(sr_fetch_path(fetch, manifests[i], path, err));
        part_path(path, part);
        /* What an earlier attempt has downloaded needs no further space. It need not be verified
         * for that, because a bad part is truncated before it is downloaded again. */
        uint64_t present = size_of(path) + size_of(part);
        needed += present < manifests[i]->body->size ? manifests[i]->body->size - present : 0;
    }
    if (statvfs(fetch->dir, &disk) != 0) {
        return sr_err_errno(err, SR_IO, errno, "get the free space of %s", fetch->dir);
    }
    *ret_needed = needed;
    *ret_free = (uint64_t)disk.f_bavail * disk.f_frsize;
    return SR_OK;
}
