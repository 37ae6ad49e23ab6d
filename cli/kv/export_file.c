/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes an export to files from which it can be resumed:
 *
 *    FILE.partial       becomes FILE
 *    FILE.rest.partial  becomes FILE.rest; only with --plain
 *    FILE.resume        the resume point: the options, the state, and the sizes of both files
 *
 * The output alone would not show where to continue, because a plain value has no key, and the last
 * line may be torn. So the files are synced about once a second, and the resume point is then
 * replaced atomically. A resumed export truncates the files to the resume point's sizes, and so
 * neither loses nor repeats a line, wherever it was interrupted.
 *
 * The resume point is created first and removed last. FILE appears only when all else is complete.
 */
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/kv/export.h"
#include "cli/util/outfile.h"

#define RESUME_FILE_BYTES_MAX       ((size_t)8 * 1024 * 1024)
#define SUFFIX_BYTES_MAX            32

#define WITH_SUFFIX(export, suffix) with_suffix(export, suffix, (char[PATH_MAX]){0})

#define NEW_FILE_HINT               "specify a new file on a disk with free space"
#define WRITE_HINT                  "free space on the disk, and run the same command with --resume"
#define DISCARD_HINT                "delete the files that end with .partial and .resume, and start a new export"

struct field {
    const char *name;
    size_t offset; /* in struct export_state */
};

/* clang-format off */
#define FIELD(name) {#name, offsetof(struct export_state, name)}
/* clang-format on */

static const struct field numbers[] = {FIELD(cluster_id),     FIELD(revision),
                                       FIELD(since_revision), FIELD(compact_revision),
                                       FIELD(epoch),          FIELD(pass),
                                       FIELD(named_bytes),    FIELD(records),
                                       FIELD(deletions),      FIELD(erased),
                                       FIELD(omitted),        FIELD(unreadable),
                                       FIELD(not_plain),      {0}};
static const struct field keys[] = {FIELD(after), FIELD(last_key), FIELD(last_subject), {0}};

/* Of FILE.partial and FILE.rest.partial, in bytes. */
struct sizes {
    json_int_t out;
    json_int_t rest;
};

static const char *with_suffix(const struct range_export *export, const char *suffix,
                               char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s%s", export->ctx->file, suffix);
    return out;
}

static void *field_of(struct range_export *export, const struct field *field)
{
    return (char *)&export->state + field->offset;
}

/* ---- The resume point ---- */

/* Returns a new object with the options that determine the output. */
static json_t *options_of(const struct range_export *export)
{
    const struct command_context *ctx = export->ctx;
    json_t *options = json_pack("{ss sb sI}", "keys", export->pattern, "plain", export->is_plain,
                                "revision", (json_int_t)ctx->options.revision);
    text_to_json(options, "since", strongroom_text(option_text(ctx, "--since", "")));
    return text_to_json(options, "prefix", command_arg(ctx, 0));
}

static int save(struct range_export *export, struct sizes sizes)
{
    json_t *saved =
        json_pack("{so sO sI sI}", "options", options_of(export), "named", export->state.named,
                  "out_bytes", sizes.out, "rest_bytes", sizes.rest);
    for (const struct field *field = numbers; field->name != NULL; field++) {
        json_object_set_new(saved, field->name,
                            json_integer(*(json_int_t *)field_of(export, field)));
    }
    for (const struct field *field = keys; field->name != NULL; field++) {
        text_to_json(saved, field->name, text_of(field_of(export, field)));
    }
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    size_t size = json_dumpb(saved, NULL, 0, JSON_COMPACT);
    sr_buf_reserve(&text, size);
    text.size = json_dumpb(saved, (char *)text.data, size, JSON_COMPACT);
    json_decref(saved);
    struct sr_err err = {0};
    return sr_file_replace(WITH_SUFFIX(export, ".resume"), text.data, text.size, &err) == SR_OK
               ? EXIT_DONE
               : output_failure(export->ctx->command, EXIT_FAILED,
                                export->out != NULL ? WRITE_HINT : NEW_FILE_HINT, "%s", err.text);
}

/* Syncs @file, and sets @ret_size. False, with errno: that or an earlier write has failed. */
static bool sync_file(FILE *file, json_int_t *ret_size)
{
    if (fflush(file) != 0 || ferror(file) || fdatasync(fileno(file)) != 0) {
        return false;
    }
    *ret_size = ftello(file);
    return *ret_size >= 0;
}

static int save_resume_point(struct range_export *export)
{
    struct sizes sizes = {0};
    return sync_file(export->out, &sizes.out) &&
                   (!export->is_plain || sync_file(export->rest, &sizes.rest))
               ? save(export, sizes)
               : output_failure(export->ctx->command, EXIT_FAILED, WRITE_HINT, "write %s: %m",
                                export->ctx->file);
}

static int read_number(const json_t *saved, const char *name, json_int_t *ret, struct sr_err *err)
{
    const json_t *number = json_object_get(saved, name);
    *ret = json_integer_value(number);
    return json_is_integer(number) ? SR_OK : sr_err_set(err, SR_INVALID, "\"%s\" is missing", name);
}

static int read_state(struct range_export *export, const json_t *saved, struct sizes *sizes,
                      struct sr_err *err)
{
    struct export_state *state = &export->state;
    for (const struct field *field = numbers; field->name != NULL; field++) {
        SR_TRY(read_number(saved, field->name, field_of(export, field), err));
    }
    for (const struct field *field = keys; field->name != NULL; field++) {
        SR_TRY(text_from_json(saved, field->name, field_of(export, field), err));
    }
    SR_TRY(read_number(saved, "out_bytes", &sizes->out, err));
    SR_TRY(read_number(saved, "rest_bytes", &sizes->rest, err));
    return json_object_update(state->named, json_object_get(saved, "named")) == 0 &&
                   state->revision > 0 && state->pass >= PASS_ERASED && state->pass <= PASS_DONE
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "the state is invalid");
}

static int load(struct range_export *export, struct sizes *sizes)
{
    const char *command = export->ctx->command;
    const char *path = WITH_SUFFIX(export, ".resume");
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    struct sr_json_tree tree = {0};
    struct sr_err err = {0};
    json_t *options = options_of(export);
    int code = EXIT_DONE;
    if (sr_file_read(path, RESUME_FILE_BYTES_MAX, &text, &err) != SR_OK ||
        sr_json_parse(sr_buf_bytes(&text), &tree, &err) != SR_OK ||
        read_state(export, tree.root, sizes, &err) != SR_OK) {
        code = output_failure(command, EXIT_FAILED, DISCARD_HINT, "%s: %s", path, err.text);
    } else if (!json_equal(options, json_object_get(tree.root, "options"))) {
        code = output_failure(command, EXIT_USAGE,
                              "repeat its PREFIX, --keys, --since, --revision, and --plain",
                              "the interrupted export in %s had other options", path);
    }
    json_decref(options);
    json_decref(tree.root);
    return code;
}

/* ---- The files ---- */

/* Locks @fd, which is @path, and truncates it to @size bytes. On success, *@ret owns @fd. */
static int continue_at(const char *command, const char *path, int fd, json_int_t size, FILE **ret)
{
    struct stat status;
    if (fstat(fd, &status) != 0) {
        return output_failure(command, EXIT_FAILED, DISCARD_HINT, "%s: %m", path);
    }
    /* Two exports would truncate each other's lines. Not every file system has locks. */
    if (flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return output_failure(command, EXIT_FAILED, "wait for it, or stop it",
                              "another export is writing %s", path);
    }
    if (status.st_size < size) {
        return output_failure(command, EXIT_FAILED, DISCARD_HINT,
                              "%s is shorter than what was written to it", path);
    }
    if (ftruncate(fd, size) != 0 || lseek(fd, size, SEEK_SET) != size ||
        (*ret = fdopen(fd, "w")) == NULL) {
        return output_failure(command, EXIT_FAILED, WRITE_HINT, "%s: %m", path);
    }
    return EXIT_DONE;
}

/* Whether the existing file @fd can be one that an export of this user has created. Someone who can
 * write to the directory could otherwise supply a file, and read the records from it, or supply a
 * link to a file that would then be truncated. */
static bool is_own_file(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_nlink == 1 &&
           status.st_uid == geteuid();
}

/* Opens @path to append after its first @size bytes. */
static int open_partial(const struct range_export *export, const char *path, json_int_t size,
                        FILE **ret)
{
    const char *command = export->ctx->command;
    int fd = size == 0 ? open(path, O_WRONLY | O_CLOEXEC | O_CREAT | O_EXCL, 0600) : -1;
    bool is_new = fd >= 0;
    if (!is_new && (size != 0 || errno == EEXIST)) {
        /* Without O_NONBLOCK, this would wait for the reader of a FIFO. */
        fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    }
    if (fd < 0) {
        return output_failure(command, EXIT_FAILED, DISCARD_HINT, "%s: %m", path);
    }
    int code = is_new || is_own_file(fd)
                   ? continue_at(command, path, fd, size, ret)
                   : output_failure(command, EXIT_FAILED, DISCARD_HINT,
                                    "%s belongs to another user, has another name too, or is not "
                                    "a regular file",
                                    path);
    if (code != EXIT_DONE) {
        close(fd);
    }
    return code;
}

static int write_files(struct range_export *export, struct sizes sizes)
{
    int code = open_partial(export, WITH_SUFFIX(export, ".partial"), sizes.out, &export->out);
    if (code != EXIT_DONE) {
        return code;
    }
    export_buffer_output(export);
    if (export->is_plain) {
        code =
            open_partial(export, WITH_SUFFIX(export, ".rest.partial"), sizes.rest, &export->rest);
    } else {
        export->rest = export->out;
    }
    if (!export->is_plain && sizes.out == 0) { /* a resumed file has its header */
        export_write_header(export);
    }
    export->save_resume_point = save_resume_point;
    code = code == EXIT_DONE ? export_run(export) : code;
    if (export->is_plain && export->rest != NULL) {
        (void)fclose(export->rest);
    }
    (void)fclose(export->out);
    export->out = export->rest = NULL;
    return code;
}

/* Gives a complete file its final name, unless an interrupted command has done that. */
static bool publish_file(const char *partial, const char *path)
{
    return access(partial, F_OK) != 0 ? access(path, F_OK) == 0 : outfile_rename(partial, path);
}

static int publish(const struct range_export *export)
{
    const struct command_context *ctx = export->ctx;
    struct sr_err err = {0};
    if ((export->is_plain &&
         !publish_file(WITH_SUFFIX(export, ".rest.partial"), WITH_SUFFIX(export, ".rest"))) ||
        !publish_file(WITH_SUFFIX(export, ".partial"), ctx->file)) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "fix the cause, and run the same command with --resume", "%s: %m",
                              ctx->file);
    }
    if (sr_file_sync_parent(ctx->file, &err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, WRITE_HINT, "%s", err.text);
    }
    (void)unlink(WITH_SUFFIX(export, ".resume"));
    return EXIT_DONE;
}

static int begin(struct range_export *export)
{
    static const char *const suffixes[] = {"", ".partial", ".rest", ".rest.partial"};
    for (size_t i = 0; i < (export->is_plain ? 4 : 2); i++) {
        const char *path = WITH_SUFFIX(export, suffixes[i]);
        if (access(path, F_OK) == 0) {
            return output_failure(export->ctx->command, EXIT_FAILED, NEW_FILE_HINT,
                                  "%s already exists", path);
        }
    }
    int code = export_begin(export);
    return code == EXIT_DONE ? save(export, (struct sizes){0}) : code;
}

int export_to_file(struct range_export *export)
{
    struct command_context *ctx = export->ctx;
    struct sizes sizes = {0};
    if (strlen(ctx->file) > PATH_MAX - SUFFIX_BYTES_MAX) {
        return command_usage(ctx, "--file: the path is too long");
    }
    bool is_interrupted = access(WITH_SUFFIX(export, ".resume"), F_OK) == 0;
    if (is_interrupted && !option_is_set(ctx, "--resume")) {
        return output_failure(ctx->command, EXIT_FAILED, "add --resume, or " DISCARD_HINT,
                              "an interrupted export to %s exists", ctx->file);
    }
    int code = is_interrupted ? load(export, &sizes) : begin(export);
    if (code == EXIT_DONE && export->state.pass != PASS_DONE) {
        code = is_interrupted ? export_resume(export) : EXIT_DONE;
        code = code == EXIT_DONE ? write_files(export, sizes) : code;
    }
    return code == EXIT_DONE ? publish(export) : code;
}
