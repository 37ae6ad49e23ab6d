/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the position of the audit feed. The cursor must never be ahead of what the consumer has.
 * So the output is synced before the cursor is replaced. A crash in between repeats entries, and
 * never loses any.
 *
 * Only a file can be synced. A pipe accepts entries that its reader may never store, and gives no
 * acknowledgment. Such a consumer must keep the position itself, and pass it as --after.
 */
#include "cli/audit/cursor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/util/input.h"
#include "cli/util/output.h"

int audit_cursor_load(const char *path, struct audit_position *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        return SR_NOT_FOUND;
    }
    SR_TRY(input_read(path, AUDIT_POSITION_CHARS, &text, err));
    sr_buf_append_u8(&text, 0);
    if (!audit_position_parse((const char *)text.data, ret) || !ret->has_hash) {
        return sr_err_set(err, SR_INVALID, "%s: not a cursor", path);
    }
    return SR_OK;
}

/* Whether the file of standard output, which has @size bytes, lacks its last newline. */
static bool has_unfinished_line(off_t size)
{
    /* The descriptor itself is open only for writing. */
    int fd = size > 0 ? open("/proc/self/fd/1", O_RDONLY | O_CLOEXEC) : -1;
    char last = '\n';
    if (fd < 0) {
        return false;
    }
    bool is_unfinished = pread(fd, &last, 1, size - 1) == 1 && last != '\n';
    (void)close(fd);
    return is_unfinished;
}

void audit_cursor_prepare_output(bool is_feed)
{
    struct stat output;
    if (fstat(STDOUT_FILENO, &output) != 0) {
        return; /* the first write reports it */
    }
    /* A crash or a full disk can leave half a line. The entry is printed again, but no consumer
     * could parse it behind that half. The mark lets a forwarder drop the half without parsing. */
    if (S_ISREG(output.st_mode) && has_unfinished_line(output.st_size)) {
        puts(" (incomplete)");
    }
    if (is_feed && (S_ISFIFO(output.st_mode) || S_ISSOCK(output.st_mode))) {
        output_warning(
            "the cursor passes entries that the reader of this pipe may not have stored: "
            "append to a file, or restart with --after and the reader's last position");
    }
}

int audit_cursor_save(const char *path, const struct audit_position *position, struct sr_err *err)
{
    char text[AUDIT_POSITION_CHARS];
    struct stat output;
    if (fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode) &&
        fdatasync(STDOUT_FILENO) != 0) {
        return sr_err_errno(err, SR_IO, errno, "sync the entries");
    }
    audit_position_text(position, text);
    return sr_file_replace(path, text, strlen(text), err);
}
