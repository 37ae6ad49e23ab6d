/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom import`. A file is read twice, so that an invalid line is found before
 * anything is written. A pipe can be read only once.
 *
 * An export can retract a subject that was hidden or erased after its records were written. The
 * first read of a file collects those subjects, and the second skips their records. From a pipe
 * they are already imported, so the command names the subject, and fails.
 *
 * An export that was cut at the end of a line is still valid JSON. It lacks records, and also those
 * retractions, which come last. So lines of an export must be followed by its summary. Lines that
 * another program has written need none, and are recognized by having no revision.
 *
 * An export also has the subjects that were erased after it ended. The cluster rejects their
 * records, which the import skips (import_erasures.h).
 *
 * With --key-template, each line is a document instead, which is stored as it is. Such a file
 * comes from another system, whose records the applications may have corrected here since an
 * earlier import. So by default, it replaces no record.
 */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/hex.h"
#include "cli/kv/import_erasures.h"
#include "cli/kv/import_fields.h"
#include "cli/kv/import_keys.h"
#include "cli/kv/import_origin.h"
#include "cli/kv/import_template.h"
#include "cli/kv/loader.h"
#include "cli/kv/subject_set.h"
#include "proto/blob.h"
#include "proto/level.h"
#include "storage/encryption/evp.h"
#include "storage/state/blob/format.h"

#define CHUNK_BYTES    65536
#define LINE_BYTES_MAX ((size_t)10 * 1024 * 1024) /* the largest value, with each byte escaped */
#define IDLE_FLUSH_MS  50 /* a partial batch is sent after this long without input */

/* The form of the lines, which the options select. */
struct format {
    bool has_documents;
    bool has_origins;
    /* These are only for documents. */
    struct import_templates templates;
    struct sr_json_path time_path;
    struct sr_json_path author_path;
    bool has_author;
};

/* The state of one read of the input. */
struct pass {
    struct command_context *ctx;
    const struct format *format;
    struct import_keys keys; /* of the first read, for documents and origins */
    int fd;
    struct loader *loader; /* NULL: validate only */
    struct progress checked;
    int64_t lines;
    int64_t leased;         /* skipped records */
    json_t *retracted;      /* the subjects that the first read has found (subject_set.h) */
    int64_t retracted_late; /* subjects whose records may have been imported */
    bool has_found_author;  /* at the path of --origin-author, in any document */
    bool awaits_summary;    /* there are lines of an export since the last summary */
    struct sr_buf key;
    struct sr_buf value;
    struct import_erasures *erasures; /* set with the loader */
    int64_t erased;                   /* skipped records */
    bool has_warned;                  /* of what the cluster does not reject */
    /* The last blob. Its lines of data follow it, in order. */
    json_int_t blob_size;
    json_int_t blob_offset;
    bool uploads_blob;
    struct sr_buf digest; /* in hexadecimal; empty: none was given */
    struct sr_buf unhashed;
    struct sr_buf hashes; /* of its chunks */
};

static bool has_type(const struct sr_json_value *object, const char *type)
{
    const char *text = (const char *)import_field_text(object, "type").data;
    return text != NULL && strcmp(text, type) == 0;
}

/* Hashes @data, which ends at blob_offset. False: the blob is complete, and has another digest. */
static bool verify_blob(struct pass *pass, struct strongroom_bytes data)
{
    bool is_last = pass->blob_offset == pass->blob_size;
    struct sr_buf *rest = &pass->unhashed;
    uint8_t hash[SR_DIGEST_BYTES];
    sr_buf_append(rest, data.data, data.size);
    while (rest->size >= (is_last ? 1 : SR_BLOB_CHUNK_BYTES)) {
        size_t size = rest->size < SR_BLOB_CHUNK_BYTES ? rest->size : SR_BLOB_CHUNK_BYTES;
        sr_check(sr_digest_of((struct sr_bytes){rest->data, size}, hash));
        sr_buf_append(&pass->hashes, hash, sizeof(hash));
        sr_buf_consume(rest, size);
    }
    if (!is_last) {
        return true;
    }
    char text[2 * sizeof(hash) + 1];
    sr_check(sr_digest_of(sr_buf_bytes(&pass->hashes), hash));
    sr_buf_clear(&pass->hashes);
    return sr_bytes_equal(sr_buf_bytes(&pass->digest),
                          sr_bytes_of(sr_hex(hash, sizeof(hash), text)));
}

static int add_blob_data(struct pass *pass, struct strongroom_bytes data, struct sr_err *err)
{
    pass->blob_offset += (json_int_t)data.size;
    if (pass->digest.size > 0 && !verify_blob(pass, data)) {
        return sr_err_set(err, SR_INVALID, "the blob does not match its digest");
    }
    if (pass->uploads_blob) {
        loader_write_blob(pass->loader, data);
    }
    if (pass->uploads_blob && pass->blob_offset == pass->blob_size) {
        loader_end_blob(pass->loader);
    }
    return SR_OK;
}

static int process_blob_data(struct pass *pass, const struct sr_json_value *object,
                             struct sr_err *err)
{
    SR_TRY(import_field_bytes(object, "key", &pass->value, err));
    if (!has_type(object, "blob_data") ||
        !sr_bytes_equal(sr_buf_bytes(&pass->key), sr_buf_bytes(&pass->value)) ||
        import_field_integer(object, "offset", 0) != pass->blob_offset) {
        return sr_err_set(err, SR_INVALID, "the preceding blob is incomplete");
    }
    SR_TRY(import_field_bytes(object, "data", &pass->value, err));
    SR_TRY(import_fields_check(object, IMPORT_BLOB_DATA, err));
    if ((json_int_t)pass->value.size > pass->blob_size - pass->blob_offset) {
        return sr_err_set(err, SR_INVALID, "the blob has more data than its size");
    }
    return add_blob_data(pass, text_of(&pass->value), err);
}

/* Reads the size of a blob, or the value of another record. */
static int parse_content(struct pass *pass, const struct sr_json_value *object, struct sr_err *err)
{
    if (has_type(object, "blob")) {
        sr_buf_clear(&pass->value);
        pass->blob_size = import_field_integer(object, "size", -1);
        pass->blob_offset = 0;
        pass->uploads_blob = false;
        struct sr_bytes digest = import_field_text(object, "digest");
        sr_buf_clear(&pass->digest);
        sr_buf_append(&pass->digest, digest.data, digest.size);
        if (!sr_blob_set_media_type(&(struct sr_blob){0},
                                    import_field_text(object, "media_type"))) {
            return sr_err_set(err, SR_INVALID, "the blob has an invalid media type");
        }
        return pass->blob_size >= 0 ? SR_OK : sr_err_set(err, SR_INVALID, "the blob has no size");
    }
    SR_TRY(import_field_bytes(object, "value", &pass->value, err));
    /* A later version may export another type of line with a key and a value. "put" is the type of
     * a record in the output of `changes` and `takeover export-lost`. */
    if (import_field(object, "type") != NULL && !has_type(object, "put")) {
        return sr_err_set(err, SR_INVALID, "this version cannot import a line of this \"type\"");
    }
    return strongroom_value_is_blob(text_of(&pass->value))
               ? sr_err_set(
                     err, SR_INVALID,
                     "the value is only a blob's descriptor; `strongroom export` includes its data")
               : SR_OK;
}

/* Processes a line that names an omitted subject or an unreadable key in its member @name. */
static int process_omission(struct pass *pass, const struct sr_json_value *object, const char *name,
                            struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf omitted = {0};
    SR_TRY(import_field_bytes(object, name, &omitted, err));
    /* The export may have noticed it in the middle of a blob. */
    if (pass->blob_offset < pass->blob_size) {
        if (omitted.size == 0 || omitted.size > pass->key.size ||
            memcmp(pass->key.data, omitted.data, omitted.size) != 0) {
            return sr_err_set(err, SR_INVALID, "the preceding blob is incomplete");
        }
        pass->blob_size = pass->blob_offset = 0;
        sr_buf_clear(&pass->unhashed);
        sr_buf_clear(&pass->hashes);
        if (pass->loader != NULL) {
            loader_abort_blob(pass->loader);
        }
    }
    bool retracts = import_field_is_true(object, "retracts");
    if (pass->loader == NULL) {
        if (retracts) {
            subject_set_add(pass->retracted, text_of(&omitted));
        }
        return SR_OK;
    }
    bool is_late = retracts && !subject_set_covers(pass->retracted, text_of(&omitted));
    SR_AUTO(sr_buf_close) struct sr_buf shown = {0};
    text_escape(text_of(&omitted), false, &shown);
    output_warning("the export omits %.*s%s", (int)shown.size, (const char *)shown.data,
                   is_late ? ", but earlier lines may have had its records" : "");
    pass->retracted_late += is_late;
    return SR_OK;
}

/* Warns once, before the first record of an export is written. A successful import would otherwise
 * suggest that it has brought back nothing that was removed (decision 0342). */
static void warn_of_unchecked(struct pass *pass)
{
    if (pass->loader != NULL && pass->awaits_summary && !pass->has_warned) {
        pass->has_warned = true;
        output_warning("the import does not check for purged values, or for subjects that another "
                       "cluster has erased: "
                       "run `strongroom audit search --operation erasure,policy.purge` on the "
                       "cluster that made the export, "
                       "and repeat the later ones here");
    }
}

/* Writes the current record, or begins its blob. @origin may be NULL. */
static void load_record(struct pass *pass, const struct sr_json_value *object,
                        const struct strongroom_origin *origin)
{
    struct strongroom_bytes key = text_of(&pass->key);
    const struct loader_record record = {pass->lines, key, text_of(&pass->value), origin};
    bool may_be_erased =
        import_field(object, "mod_revision") != NULL && import_erasures_cover(pass->erasures, key);
    bool is_skipped = false;
    if (has_type(object, "blob")) {
        const struct strongroom_upload upload = {
            .size = pass->blob_size,
            .media_type = (const char *)import_field_text(object, "media_type").data};
        is_skipped = !loader_begin_blob(pass->loader, &record, &upload, may_be_erased);
        pass->uploads_blob = !is_skipped;
    } else if (may_be_erased) {
        is_skipped = !loader_put_unless_erased(pass->loader, &record);
    } else {
        loader_put(pass->loader, &record);
    }
    pass->erased += is_skipped;
    if (may_be_erased && pass->loader->exit_code == EXIT_DONE) {
        import_erasures_warn(pass->erasures, key,
                             is_skipped ? ", so its records are skipped"
                                        : ", but the cluster accepts its records: erase it again, "
                                          "unless the person has returned");
    }
}

static int check_sizes(struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    if (key.size == 0 || key.size > SR_KEY_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "the key must have 1 to %d bytes", SR_KEY_BYTES_MAX);
    }
    return key.size + value.size <= (size_t)SR_REQUEST_BYTES_CEILING
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "key and value have more than 3.5 MiB");
}

/* Counts or writes @value under the current key. @origin may be NULL. */
static void add_version(struct pass *pass, struct sr_bytes value,
                        const struct strongroom_origin *origin)
{
    const struct strongroom_bytes text = {(const char *)value.data, value.size};
    if (pass->loader == NULL) {
        import_keys_add(&pass->keys, pass->lines, sr_buf_bytes(&pass->key), value,
                        origin != NULL ? origin->time_ms : 0);
        progress_add(&pass->checked, 1);
    } else {
        loader_put(pass->loader,
                   &(struct loader_record){pass->lines, text_of(&pass->key), text, origin});
    }
}

static int process_document(struct pass *pass, struct sr_bytes line, struct sr_err *err)
{
    const struct format *format = pass->format;
    SR_AUTO(sr_json_record_close) struct sr_json_record document = {0};
    if (!sr_json_record_parse(line, &document) || document.root == NULL) {
        return sr_err_set(err, SR_INVALID, "not a JSON object, or malformed, or ambiguous");
    }
    SR_TRY(import_templates_expand(&format->templates, document.root, &pass->key, err));
    SR_TRY(check_sizes(sr_buf_bytes(&pass->key), line, err));
    struct strongroom_origin origin;
    if (format->has_origins) {
        SR_TRY(import_origin_of_document(document.root, &format->time_path,
                                         format->has_author ? &format->author_path : NULL, &origin,
                                         err));
        pass->has_found_author |= origin.author != NULL;
    }
    add_version(pass, line, format->has_origins ? &origin : NULL);
    return SR_OK;
}

static bool skips_leased(struct pass *pass, const struct sr_json_value *object)
{
    bool is_skipped =
        import_field(object, "lease") != NULL && !option_is_set(pass->ctx, "--with-leased");
    pass->leased += is_skipped;
    return is_skipped;
}

/* Processes a version with --keep-origin. It is not from an export, whose rules do not apply. */
static int process_version(struct pass *pass, const struct sr_json_value *object,
                           struct sr_err *err)
{
    if (import_field_is_true(object, "deleted") || has_type(object, "blob")) {
        return sr_err_set(err, SR_INVALID, "--keep-origin imports neither deletions nor blobs");
    }
    struct strongroom_origin origin;
    SR_TRY(import_field_bytes(object, "key", &pass->key, err));
    SR_TRY(parse_content(pass, object, err));
    SR_TRY(import_fields_check(
        object, IMPORT_VALUE | IMPORT_ORIGIN | IMPORT_EARLIER_ORIGIN | IMPORT_HISTORY, err));
    SR_TRY(check_sizes(sr_buf_bytes(&pass->key), sr_buf_bytes(&pass->value), err));
    SR_TRY(import_origin_of_line(object, &origin, err));
    if (!skips_leased(pass, object)) {
        add_version(pass, sr_buf_bytes(&pass->value), &origin);
    }
    return SR_OK;
}

static int process_record(struct pass *pass, const struct sr_json_value *object, struct sr_err *err)
{
    bool was_incomplete = pass->awaits_summary;
    pass->awaits_summary |=
        import_field(object, "mod_revision") != NULL || has_type(object, "omitted");
    if (has_type(object, "omitted") || has_type(object, "unreadable")) {
        return process_omission(pass, object, has_type(object, "omitted") ? "subject" : "key", err);
    }
    if (pass->blob_offset < pass->blob_size) {
        return process_blob_data(pass, object, err);
    }
    if (has_type(object, "header") && was_incomplete && !option_is_set(pass->ctx, "--partial")) {
        return sr_err_set(err, SR_INVALID, "the preceding export does not end with its summary");
    }
    if (has_type(object, "header") || has_type(object, "summary")) {
        pass->awaits_summary = has_type(object, "header");
        return SR_OK;
    }
    if (has_type(object, "deleted") || has_type(object, "erased")) {
        return sr_err_set(err, SR_INVALID,
                          "an import deletes nothing; use `strongroom export` without --since");
    }
    if (import_field(object, "deleted") != NULL) { /* the oldest version would be written last */
        return sr_err_set(
            err, SR_INVALID,
            "this is history; use `strongroom export` without --subject, or add --keep-origin");
    }
    SR_TRY(import_field_bytes(object, "key", &pass->key, err));
    SR_TRY(parse_content(pass, object, err));
    unsigned of_value = IMPORT_VALUE | (pass->format->has_origins ? IMPORT_EARLIER_ORIGIN : 0);
    SR_TRY(import_fields_check(object, has_type(object, "blob") ? IMPORT_BLOB : of_value, err));
    struct strongroom_origin origin;
    bool has_origin = import_field(object, "origin") != NULL;
    SR_TRY(has_origin ? import_origin_of_line(object, &origin, err) : SR_OK);
    SR_TRY(check_sizes(sr_buf_bytes(&pass->key), sr_buf_bytes(&pass->value), err));
    warn_of_unchecked(pass);
    if (skips_leased(pass, object) ||
        (pass->loader != NULL && subject_set_covers(pass->retracted, text_of(&pass->key)))) {
        pass->uploads_blob = false;
    } else if (pass->loader == NULL) {
        progress_add(&pass->checked, 1);
    } else {
        load_record(pass, object, has_origin ? &origin : NULL);
    }
    /* An empty blob ends here. */
    return has_type(object, "blob") ? add_blob_data(pass, strongroom_text(""), err) : SR_OK;
}

/* The lines of a history have revisions or types too, but also the time of their commit. */
static bool is_from_export(const struct sr_json_value *object)
{
    return import_field(object, "time") == NULL &&
           (import_field(object, "mod_revision") != NULL ||
            (import_field(object, "type") != NULL && !has_type(object, "put")));
}

static int parse_line(struct pass *pass, struct sr_bytes line, struct sr_err *err)
{
    SR_AUTO(sr_json_record_close) struct sr_json_record parsed = {0};
    SR_TRY(import_line_parse(pass->ctx, line, &parsed, err));
    return pass->format->has_origins && !is_from_export(parsed.root)
               ? process_version(pass, parsed.root, err)
               : process_record(pass, parsed.root, err);
}

static int process_line(struct pass *pass, struct sr_bytes line, struct sr_err *err)
{
    pass->lines++;
    while (line.size > 0 && isspace(line.data[line.size - 1])) {
        line.size--;
    }
    if (line.size == 0) {
        return SR_OK;
    }
    int status = pass->format->has_documents ? process_document(pass, line, err)
                                             : parse_line(pass, line, err);
    SR_TRY_PREFIX(status, err, "line %" PRId64, pass->lines);
    return SR_OK;
}

/* Processes the complete lines of @text, and leaves the remainder in it. */
static int process_lines(struct pass *pass, struct sr_buf *text, struct sr_err *err)
{
    const uint8_t *end = NULL;
    size_t at = 0;
    while ((end = memchr(text->data + at, '\n', text->size - at)) != NULL) {
        struct sr_bytes line = {text->data + at, (size_t)(end - text->data) - at};
        if (process_line(pass, line, err) != SR_OK) {
            return err->status;
        }
        at += line.size + 1;
    }
    sr_buf_consume(text, at);
    return text->size <= LINE_BYTES_MAX
               ? SR_OK
               : sr_err_set(err, SR_LIMIT, "line %" PRId64 ": longer than 10 MiB", pass->lines + 1);
}

/* Runs the client until input is available. Returns false if a write has failed. */
static bool await_input(struct pass *pass)
{
    while (pass->loader->exit_code == EXIT_DONE &&
           !command_poll(pass->ctx, pass->fd, IDLE_FLUSH_MS)) {
        if (pass->loader->in_flight == 0) {
            loader_drain(pass->loader);
        }
    }
    return pass->loader->exit_code == EXIT_DONE;
}

static int run_pass(struct pass *pass, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    int status = SR_OK;
    ssize_t size = 1;
    while (status == SR_OK && size > 0 && (pass->loader == NULL || await_input(pass))) {
        sr_buf_reserve(&text, CHUNK_BYTES);
        size = read(pass->fd, text.data + text.size, CHUNK_BYTES);
        if (size < 0) {
            status = sr_err_errno(err, SR_IO, errno, "read");
        } else if (size == 0) {
            status = process_line(pass, sr_buf_bytes(&text), err);
        } else {
            text.size += (size_t)size;
            status = process_lines(pass, &text, err);
        }
    }
    progress_clear();
    sr_buf_wipe(&pass->key);
    sr_buf_wipe(&pass->value);
    sr_buf_wipe(&pass->digest);
    sr_buf_wipe(&pass->unhashed);
    sr_buf_wipe(&pass->hashes);
    SR_AUTO(import_keys_close) struct import_keys keys = SR_TAKE(pass->keys);
    SR_TRY(status);
    SR_TRY(import_keys_check(&keys, err));
    /* The authors could not be added later, because the same times would then be rejected. */
    if (pass->format->has_author && pass->checked.done > 0 && !pass->has_found_author) {
        return sr_err_set(err, SR_INVALID, "no line has a value at the path of --origin-author");
    }
    if (pass->blob_offset != pass->blob_size) {
        return sr_err_set(err, SR_INVALID, "the last blob is incomplete");
    }
    if (pass->awaits_summary && !option_is_set(pass->ctx, "--partial")) {
        return sr_err_set(err, SR_INVALID,
                          "the export is truncated: it does not end with its summary; to import "
                          "only these lines, add --partial");
    }
    return SR_OK;
}

/* Prints the result of the completed @pass. Returns the exit code. */
static int report(const struct pass *pass)
{
    json_int_t count = pass->loader->progress.done;
    const struct loader *loader = pass->loader;
    int64_t outdated = loader->outdated;
    json_int_t skipped =
        pass->leased + pass->erased + outdated + loader->unchanged + loader->different;
    output_result(json_pack("{sI sI}", "imported", count, "skipped", skipped),
                  "imported %lld records\n", count);
    if (loader->unchanged > 0) {
        output_result(NULL, "skipped %" PRId64 " that exist with the same value\n",
                      loader->unchanged);
    }
    if (pass->leased > 0) {
        output_result(NULL, "skipped %" PRId64 " that had a lease; --with-leased imports them\n",
                      pass->leased);
    }
    if (pass->erased > 0) {
        output_result(NULL, "skipped %" PRId64 " of erased subjects\n", pass->erased);
    }
    if (outdated > 0) {
        output_result(NULL, "skipped %" PRId64 " whose keys have a write at their time or later\n",
                      outdated);
    }
    if (loader->different > 0) {
        return output_failure(pass->ctx->command, EXIT_FAILED,
                              "the warnings name them, and all other lines were imported; to "
                              "overwrite them, add --replace",
                              "%" PRId64 " records exist with other values, and were not replaced",
                              loader->different);
    }
    if (pass->loader->doubtful > 0) {
        return output_failure(
            pass->ctx->command, EXIT_FAILED, "check the history of the keys that the warnings name",
            "%" PRId64 " skipped versions may never have been imported", pass->loader->doubtful);
    }
    return pass->retracted_late == 0
               ? EXIT_DONE
               : output_failure(
                     pass->ctx->command, EXIT_FAILED, "erase the subjects that the warnings name",
                     "records of %" PRId64 " hidden or erased subjects may have been imported",
                     pass->retracted_late);
}

static int import_from(struct command_context *ctx, const struct format *format, int fd,
                       const char *name, json_t *retracted)
{
    struct sr_err err = {0};
    struct pass check = {.ctx = ctx,
                         .format = format,
                         .fd = fd,
                         .retracted = retracted,
                         .checked = {.verb = "checked"}};
    SR_AUTO(import_erasures_close) struct import_erasures erasures;
    import_erasures_init(&erasures, ctx);
    off_t start = lseek(fd, 0, SEEK_CUR);
    if (start >= 0 && (run_pass(&check, &err) != SR_OK || lseek(fd, start, SEEK_SET) != start)) {
        return output_failure(ctx->command, EXIT_USAGE,
                              "nothing was written: fix the file, and import it again", "%s: %s",
                              name, err.text);
    }
    if (command_require_level(ctx, format->has_origins ? SR_LEVEL_ORIGINS : 1, "an origin") !=
        EXIT_DONE) {
        return EXIT_FAILED;
    }
    struct loader loader;
    struct pass pass = {
        .ctx = ctx, .format = format, .fd = fd, .retracted = retracted, .loader = &loader};
    pass.erasures = &erasures;
    /* With origins, the cluster itself rejects a version that precedes a correction. */
    bool keeps_existing =
        format->has_documents && !format->has_origins && !option_is_set(ctx, "--replace");
    loader_open(&loader, ctx,
                (struct loader_options){.input = name,
                                        .total = check.checked.done,
                                        .is_ordered = format->has_origins,
                                        .resumes = option_is_set(ctx, "--resume"),
                                        .keeps_existing = keeps_existing});
    int status = run_pass(&pass, &err);
    if (loader_close(&loader) != EXIT_DONE) {
        return loader.exit_code;
    }
    if (status != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "the earlier lines were written: fix this one, and import the rest",
                              "%s: %s", name, err.text);
    }
    return report(&pass);
}

/* Rejects the options that would have no effect. Returns the exit code. */
static int check_options(const struct command_context *ctx, const struct format *format)
{
    const char *const not_for_documents = "cannot be combined with --key-template";
    const struct {
        const char *option;
        bool applies;
        const char *otherwise;
    } rules[] = {
        {"--with-leased", !format->has_documents, not_for_documents},
        {"--ignore-field", !format->has_documents, not_for_documents},
        {"--keep-origin", !format->has_documents, "is for lines with keys; use --origin-time"},
        {"--partial", !format->has_documents, "is only for an export"},
        {"--replace", format->has_documents && !format->has_origins,
         "requires --key-template, and cannot be combined with --origin-time"},
        {"--origin-time", format->has_documents, "requires --key-template"},
        {"--origin-author", option_is_set(ctx, "--origin-time"), "requires --origin-time"},
        {"--resume", format->has_origins, "requires --keep-origin or --origin-time"}};
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        if (!rules[i].applies && option_is_set(ctx, rules[i].option)) {
            return command_usage(ctx, "%s %s", rules[i].option, rules[i].otherwise);
        }
    }
    return EXIT_DONE;
}

static int read_format(const struct command_context *ctx, struct format *ret, struct sr_err *err)
{
    const char *time = option_text(ctx, "--origin-time", NULL);
    const char *author = option_text(ctx, "--origin-author", NULL);
    ret->has_documents = option_is_set(ctx, "--key-template");
    ret->has_origins = time != NULL || option_is_set(ctx, "--keep-origin");
    ret->has_author = author != NULL;
    const char *template = NULL;
    for (size_t i = 0; (template = option_at(ctx, "--key-template", i)) != NULL; i++) {
        SR_TRY_PREFIX(import_templates_add(&ret->templates, template, err), err, "--key-template");
    }
    if (time != NULL) {
        SR_TRY_PREFIX(import_path_parse(time, &ret->time_path, err), err, "--origin-time");
    }
    if (author != NULL) {
        SR_TRY_PREFIX(import_path_parse(author, &ret->author_path, err), err, "--origin-author");
    }
    return SR_OK;
}

static void format_close(struct format *format)
{
    import_templates_close(&format->templates);
}

static int import_file(struct command_context *ctx)
{
    SR_AUTO(format_close) struct format format = {0};
    if (read_format(ctx, &format, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    if (check_options(ctx, &format) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    const char *path = ctx->args[0];
    bool is_stdin = strcmp(path, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return command_usage(ctx, "open %s: %m", path);
    }
    json_t *retracted = json_object();
    int code = import_from(ctx, &format, fd, is_stdin ? "standard input" : path, retracted);
    json_decref(retracted);
    if (!is_stdin) {
        close(fd);
    }
    return code;
}

const struct command import_commands[] = {
    COMMAND(
        "import", "FILE", import_file, "import records from JSON lines",
        "Writes records in many transactions, replacing those with the same keys. FILE, or - "
        "for standard input, has one record per line, as `strongroom export` prints them. A "
        "file is validated before anything is written. To migrate from etcd, see `strongroom "
        "cluster import-etcd`.\n"
        "    {\"key\": \"person/1\", \"value\": \"Ann\"}\n"
        "With --key-template, each line is a JSON document, as in a FHIR bulk export, and is "
        "stored as it is, unless its key exists. In a template, {PATH} is the value at a JSONPath, "
        "and {PATH#PREFIX} "
        "is the rest of that value after PREFIX.\n"
        "    strongroom import Observation.ndjson --key-template "
        "'person/{$.subject.reference#Patient/}/Observation/{$.id}'\n"
        "A version can keep its original time and author, which needs the role import-history. "
        "Its retention then counts from that time. List the versions of each key oldest first.",
        OPTIONS(
            OPTION("--key-template TEMPLATE",
                   "derive each key from its line; the first template that has all of its values "
                   "is used",
                   .max_count = 16),
            OPTION("--replace", "with --key-template: also replace records that exist"),
            OPTION("--origin-time PATH", "with --key-template: keep the time at this JSONPath"),
            OPTION("--origin-author PATH", "with --origin-time: keep the author at this JSONPath"),
            OPTION("--keep-origin",
                   "keep the field origin, or time, author, on_behalf_of, and purpose"),
            OPTION("--resume", "with origins: skip the first lines, whose keys have a write at "
                               "their time or later"),
            OPTION("--with-leased", "also import records that had a lease; they will never expire"),
            OPTION("--partial", "accept lines of an export without its summary"),
            OPTION("--ignore-field NAME", "discard this field of each line instead of rejecting it",
                   .max_count = 64)),
        REMOTE_OPTIONS),
    {0}};
