/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/format, which identifies a data directory. It is text, so that any version
 * can read its format number (decision 0164). It has a checksum, and is replaced atomically,
 * because a wrong field could let a node that has lost its data vote again. These fields need
 * explanation:
 *
 *   - compatible: features of a newer version that this one may ignore. They are written back, so
 *     that they survive a downgrade.
 *   - incompatible: features that it must not ignore. This version knows none.
 *   - incarnation: a random number, never 0, by which peers recognize this directory.
 *   - initialN: the incarnations of the members that bootstrapped the cluster. Its ID is derived
 *     from them. A node that has joined later has none.
 *   - started: the log has been started, so a missing file is now data loss.
 *   - removed: the cluster has removed this member, so no node may run here.
 */
#include "node/datadir/format.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crc32.h"
#include "base/file.h"
#include "proto/file_names.h"
#include "proto/level.h"

/* Raise this when anything in the directory changes incompatibly, including the Raft log, the
 * catalog of backups, and the state hash. Otherwise older data is misread, or appears corrupt. */
#define FORMAT_NUMBER 4
/* The longest file of this version, with a name of 63 bytes and all initial members, has about half
 * this size. */
#define FORMAT_TEXT_MAX 1024
#define NAME_FIELD      "\ncluster_name="
#define CHECKSUM_LINE   "crc32=%08" PRIx32

int sr_format_write(const struct sr_datadir *dir, struct sr_err *err)
{
    char text[FORMAT_TEXT_MAX];
    sr_check(dir->incarnation != 0);
    snprintf(text, sizeof(text),
             "strongroom data directory\n"
             "format=%d\ncompatible=%" PRIx64 "\nincompatible=0\n"
             "cluster=%016" PRIx64 "\nmember=%016" PRIx64 "\nincarnation=%016" PRIx64 NAME_FIELD
             "%.63s\nremoved=%d\nstarted=%d\n",
             FORMAT_NUMBER, dir->compatible, dir->cluster_id, dir->member_id, dir->incarnation,
             dir->cluster_name, dir->removed, dir->started);
    size_t size = strlen(text);
    for (size_t i = 0; i < dir->initial.count; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "initial%zu=%016" PRIx64 "\n", i,
                                 dir->initial.values[i]);
    }
    snprintf(text + size, sizeof(text) - size, CHECKSUM_LINE "\n", sr_crc32(text, size));
    const char *path = SR_PATH(dir->path, SR_FILE_FORMAT);
    return sr_file_replace(path, text, strlen(text), err);
}

/* Reads the number after "\n<name>=", up to the end of its line. The newline keeps "compatible"
 * from matching the end of "incompatible". */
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
static bool is_checksum_valid(const char *text)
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

static void read_initial(const char *text, struct sr_incarnations *ret)
{
    for (ret->count = 0; ret->count < SR_MEMBERS_MAX; ret->count++) {
        char name[16];
        snprintf(name, sizeof(name), "initial%zu", ret->count);
        if (!read_field(text, name, 16, &ret->values[ret->count])) {
            break;
        }
    }
}

static int parse(struct sr_datadir *dir, const char *text, struct sr_err *err)
{
    static const char title[] = "strongroom data directory\n";
    uint64_t format = 0;
    uint64_t incompatible = 0;
    uint64_t started = 0;
    uint64_t removed = 0;
    /* A power failure can leave a file empty, or full of zeros. No other program wrote that. */
    if (text[0] == '\0') {
        return sr_err_set(err, SR_CORRUPT, "%s/format is empty", dir->path);
    }
    if (strncmp(text, title, strlen(title)) != 0 || !read_field(text, "format", 10, &format)) {
        return sr_err_set(err, SR_FORMAT, "%s/format is not a Strongroom format file", dir->path);
    }
    /* This precedes the checksum, because a newer format may have another layout, and must not be
     * reported as corrupt. */
    if (format > FORMAT_NUMBER) {
        return sr_err_set(err, SR_FORMAT,
                          "data_dir %s has format %" PRIu64
                          ", written by a newer version; this one supports up to %d",
                          dir->path, format, FORMAT_NUMBER);
    }
    if (!is_checksum_valid(text) || format < 1 ||
        !read_field(text, "compatible", 16, &dir->compatible) ||
        !read_field(text, "incompatible", 16, &incompatible) ||
        !read_field(text, "cluster", 16, &dir->cluster_id) ||
        !read_field(text, "member", 16, &dir->member_id) ||
        !read_field(text, "incarnation", 16, &dir->incarnation) || dir->incarnation == 0 ||
        !read_field(text, "removed", 10, &removed) || !read_field(text, "started", 10, &started)) {
        return sr_err_set(err, SR_CORRUPT, "%s/format is truncated or corrupt", dir->path);
    }
    /* This follows the checksum, so that a corrupt number is not reported as an old version. */
    if (format < FORMAT_NUMBER) {
        return sr_err_set(err, SR_FORMAT, "data_dir %s was " SR_OLD_FORMAT_HINT, dir->path);
    }
    if (incompatible != 0) {
        return sr_err_set(err, SR_FORMAT,
                          "data_dir %s uses features 0x%" PRIx64
                          " that this version does not support",
                          dir->path, incompatible);
    }
    dir->started = started != 0;
    dir->removed = removed != 0;
    read_initial(text, &dir->initial);
    /* The name is used only in messages, so it is optional. */
    const char *name = strstr(text, NAME_FIELD);
    name = name == NULL ? "?" : name + strlen(NAME_FIELD);
    snprintf(dir->cluster_name, sizeof(dir->cluster_name), "%.*s", (int)strcspn(name, "\n"), name);
    return SR_OK;
}

int sr_format_read(struct sr_datadir *dir, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    int status = sr_file_read(SR_PATH(dir->path, SR_FILE_FORMAT), FORMAT_TEXT_MAX - 1, &text, err);
    if (status == SR_LIMIT) { /* its beginning may still show a newer format */
        text.data[FORMAT_TEXT_MAX - 1] = '\0';
    } else {
        SR_TRY(status);
    }
    return parse(dir, (const char *)text.data, err);
}
