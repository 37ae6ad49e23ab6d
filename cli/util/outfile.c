/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes to FILE.partial, and renames it.
 */
#include "cli/util/outfile.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/util/output.h"

#define FILE_HINT "specify a new file on a disk with free space"

static int write_and_flush(const char *command, FILE *out, outfile_writer *writer, void *arg)
{
    int code = writer(arg, out);
    return code == EXIT_DONE && (fflush(out) != 0 || ferror(out))
               ? output_failure(command, EXIT_FAILED, FILE_HINT, "write: %m")
               : code;
}

/* Some file systems support only one of these calls. Neither replaces a file. */
bool outfile_rename(const char *from, const char *to)
{
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0 ||
           (link(from, to) == 0 && unlink(from) == 0);
}

int outfile_write(const char *command, const char *path, outfile_writer *writer, void *arg)
{
    if (path == NULL) {
        return write_and_flush(command, stdout, writer, arg);
    }
    char partial[PATH_MAX + sizeof(".partial")];
    struct sr_err err = {0};
    snprintf(partial, sizeof(partial), "%s.partial", path);
    if (access(path, F_OK) == 0) {
        return output_failure(command, EXIT_FAILED, FILE_HINT, "%s already exists", path);
    }
    FILE *out = fopen(partial, "wxe");
    if (out == NULL) {
        return output_failure(command, EXIT_FAILED, FILE_HINT, "%s: %m", partial);
    }
    int code = write_and_flush(command, out, writer, arg);
    if (code == EXIT_DONE && (fsync(fileno(out)) != 0 || !outfile_rename(partial, path))) {
        code = output_failure(command, EXIT_FAILED, FILE_HINT, "%s: %m", path);
    }
    (void)fclose(out);
    unlink(partial);
    if (code == EXIT_DONE && sr_file_sync_parent(path, &err) != SR_OK) {
        code = output_failure(command, EXIT_FAILED, FILE_HINT, "%s", err.text);
    }
    return code;
}
