/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the log's directory, and classifies its files by name without opening them.
 */
#include "storage/raftlog/listing.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/raftlog/internal.h"

static bool parse_name(const char *name, uint64_t *ret)
{
    char again[SR_RAFTLOG_NAME_BYTES];
    uint64_t number = strtoull(name, NULL, 16);
    sr_raftlog_segment_name(number, again);
    *ret = number;
    return number != 0 && strcmp(name, again) == 0;
}

static void add_name(struct sr_raftlog_listing *listing, const char *name)
{
    uint64_t number = 0;
    listing->metadata |= strcmp(name, "manifest") == 0;
    listing->temporary |= strcmp(name, "manifest.tmp") == 0;
    if (!parse_name(name, &number)) {
        return;
    }
    if (listing->count == listing->capacity) {
        listing->capacity = listing->capacity == 0 ? 16 : listing->capacity * 2;
        listing->numbers =
            sr_realloc(listing->numbers, listing->capacity * sizeof(*listing->numbers));
    }
    listing->numbers[listing->count++] = number;
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t *x = a;
    const uint64_t *y = b;
    return (*x > *y) - (*x < *y);
}

int sr_raftlog_list(struct sr_raftlog *log, struct sr_raftlog_listing *ret, struct sr_err *err)
{
    sr_check(ret->count == 0);
    int fd = openat(log->dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        int status = sr_err_errno(err, SR_IO, errno, "list the directory");
        if (fd >= 0) {
            close(fd);
        }
        return status;
    }
    struct dirent *entry;
    errno = 0;
    while ((entry = readdir(dir)) != NULL) {
        add_name(ret, entry->d_name);
        errno = 0;
    }
    int failed = errno;
    closedir(dir);
    if (failed != 0) {
        return sr_err_errno(err, SR_IO, failed, "list the directory");
    }
    if (ret->count > 0) {
        qsort(ret->numbers, ret->count, sizeof(*ret->numbers), compare_numbers);
    }
    return SR_OK;
}
