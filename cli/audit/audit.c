/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom audit`: search, export, verify, and status.
 */

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/rfc3339.h"
#include "cli/audit/coverage.h"
#include "cli/audit/cursor.h"
#include "cli/audit/feed_lines.h"
#include "cli/audit/subjects.h"
#include "cli/backup/source.h"
#include "cli/core/command.h"
#include "cli/rpc/report_source.h"
#include "cli/util/output.h"
#include "cli/util/text.h"

#define VERIFY_ATTEMPTS_MAX 4

struct audit {
    struct command_context *ctx;
    const char *command;
    char **files;
    int file_count;
    struct sr_remote *remote;
    struct sr_audit_query query;
    const char *signed_by;
    bool with_nodes;
    struct audit_log log;
    uint64_t matches;
    uint64_t earlier_watchers; /* matches from before --since */
    struct sr_err err;
};

/* ---- Results ---- */

static int audit_fail(const struct audit *audit)
{
    const char *hint = NULL;
    switch (audit->err.status) {
    case SR_CORRUPT:
        hint = "preserve this copy, and compare it with others: see docs/operations/audit.md";
        break;
    case SR_NOT_FOUND:
        hint = audit->log.moved.target_count > 0 ? "check --from, and try again"
                                                 : "set audit.enabled in the policy";
        break;
    case SR_KEY:
        hint = "add --recovery-key for a key that was in use when these entries were moved";
        break;
    case SR_EXISTS:
        hint = "specify a new file in a writable directory";
        break;
    case SR_AGAIN:
    case SR_NETWORK:
        hint = "try again";
        break;
    case SR_REJECTED:
        hint = audit->remote->hint != NULL ? audit->remote->hint
                                           : "check `strongroom status`, and try again";
        break;
    default:
        hint = "check the path, its permissions, and the free space on its disk";
    }
    return output_failure(audit->command, EXIT_FAILED, hint, "%s", audit->err.text);
}

/* Prints a summary of @copy as text, and returns it as JSON. */
static json_t *print_copy(const struct sr_audit_copy *copy)
{
    const struct sr_audit_checkpoint *checkpoint = &copy->checkpoint;
    uint64_t first = checkpoint->prune_record.base.number + 1;
    char head[SR_AUDIT_LINK_CHARS];
    char signer[SR_FINGERPRINT_CHARS + 1];
    char time[SR_RFC3339_CHARS];
    sr_fingerprint(checkpoint->signer, signer);
    output_result(NULL,
                  "%s: entries %" PRIu64 " to %" PRIu64
                  ", as of %s\n  head       %s\n  signed by  %s\n",
                  copy->name, first, checkpoint->head.number,
                  sr_rfc3339_text(checkpoint->message->time_ms, time),
                  sr_audit_link_text(&checkpoint->head, head), signer);
    if (checkpoint->message->rehearsal) {
        output_result(NULL, "  rehearsal  this cluster is not production\n");
    }
    uint64_t moved = sr_audit_checkpoint_omits_moved(checkpoint)
                         ? first - 1 - checkpoint->expiry.base.number
                         : 0;
    if (moved > 0) {
        output_result(NULL, "  moved      %" PRIu64 " earlier entries are at the backup targets\n",
                      moved);
    }
    if (copy->confirmed > 0) {
        output_result(NULL, "  anchored   up to entry %" PRIu64 "\n", copy->confirmed);
    }
    if (copy->confirmed > 0 && copy->confirmed < copy->prune_entry) {
        output_warning("%s: no anchor confirms its pruning yet: verify with later manifests",
                       copy->name);
    }
    return json_pack("{so? sI sI sI ss ss ss sI sb}", "source", json_string(copy->name), "moved",
                     (json_int_t)moved, "first", (json_int_t)first, "last",
                     (json_int_t)checkpoint->head.number, "time", time, "head", head, "signed_by",
                     signer, "anchored_until", (json_int_t)copy->confirmed, "rehearsal",
                     checkpoint->message->rehearsal);
}

static void print_policy(const char *title, const json_t *policy)
{
    const json_t *list = json_object_get(policy, "read_prefixes");
    size_t size = json_dumpb(list, NULL, 0, 0);
    SR_AUTO_PTR(sr_free) char *reads = sr_zalloc(size + 1);
    (void)json_dumpb(list, reads, size, 0);
    if (json_is_true(json_object_get(policy, "enabled"))) {
        output_result(NULL, "%s: enabled, retained for %g days, read prefixes %s\n", title,
                      json_number_value(json_object_get(policy, "retention_ms")) / 86400000, reads);
    } else {
        output_result(NULL, "%s: disabled\n", title);
    }
}

/* ---- Signers ---- */

static bool is_signed_by(const struct sr_audit_checkpoint *checkpoint,
                         const uint8_t key[SR_SIGNING_BYTES])
{
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    sr_fingerprint(key, fingerprint);
    return sr_audit_checkpoint_is_signed_by(checkpoint, fingerprint);
}

/* Returns why the signer of the file @copy is not trusted, or NULL. */
static const char *check_signer_trust(const struct audit *audit, const struct sr_audit_copy *copy)
{
    const struct audit_log *log = &audit->log;
    const struct sr_audit_checkpoint *checkpoint = &copy->checkpoint;
    const struct sr_audit_copy *last = log->copies[log->count - 1];
    bool signs_manifests = false;
    for (size_t at = 0; at < log->signers.size; at += SR_SIGNING_BYTES) {
        signs_manifests = signs_manifests || is_signed_by(checkpoint, log->signers.data + at);
    }
    if (signs_manifests && checkpoint->head.number > log->newest_anchor &&
        !sr_audit_checkpoint_is_signed_by(checkpoint, log->newest_signer)) {
        return "it is newer than the manifests, but its signer had already been retired";
    }
    if (audit->signed_by != NULL) {
        return sr_audit_checkpoint_is_signed_by(checkpoint, audit->signed_by)
                   ? NULL
                   : "its signer is neither the key of --signed-by nor a successor";
    }
    if (last->is_current) {
        return is_signed_by(&last->checkpoint, checkpoint->signer)
                   ? NULL
                   : "these nodes never signed with its key; after a restore, use --signed-by";
    }
    output_warning("the origin of %s is not authenticated: compare its signer, or use --signed-by",
                   copy->name);
    return log->signers.size == 0 || signs_manifests
               ? NULL
               : "its signer is neither the signer of the manifests nor a successor";
}

/* Checks the signers of files, which come first in the list. TLS authenticates the nodes. */
static int check_signers(struct audit *audit)
{
    const struct audit_log *log = &audit->log;
    const struct sr_audit_copy *last = log->copies[log->count - 1];
    size_t count =
        audit->file_count == 0 && audit->signed_by != NULL ? log->count : (size_t)audit->file_count;
    for (size_t i = 0; i < count; i++) {
        const struct sr_audit_copy *copy = log->copies[i];
        const char *error = check_signer_trust(audit, copy);
        if (error != NULL) {
            return sr_err_set(&audit->err, SR_CORRUPT, "%s: in the checkpoint: foreign: %s",
                              copy->name, error);
        }
        if (last->is_current &&
            copy->checkpoint.head.number <= last->checkpoint.prune_record.base.number) {
            return sr_err_set(&audit->err, SR_CORRUPT,
                              "%s: unanchored: the nodes have pruned all of its entries",
                              copy->name);
        }
    }
    return SR_OK;
}

/* ---- Moved entries ---- */

/* Warns if @action omits the moved entries. Returns whether it does. */
static bool warn_of_moved(const struct audit *audit, const char *action)
{
    const struct sr_audit_copy *last = audit->log.copies[audit->log.count - 1];
    bool omits_moved = sr_audit_checkpoint_omits_moved(&last->checkpoint);
    if (omits_moved) {
        output_warning("entries %" PRIu64 " to %" PRIu64
                       " were moved to the backup targets and are NOT included: run "
                       "`strongroom audit %s` to include them",
                       last->checkpoint.expiry.base.number + 1,
                       last->checkpoint.prune_record.base.number, action);
    }
    return omits_moved;
}

/* ---- Actions ---- */

static int audit_show_status(struct audit *audit)
{
    struct audit_log *log = &audit->log;
    int status = audit_log_add_node(log, audit->remote, &audit->err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return audit_fail(audit);
    }
    print_policy("audit", log->policy);
    output_result(json_pack("{sO so?}", "policy", log->policy, "log",
                            status == SR_OK ? print_copy(log->copies[0]) : NULL),
                  "");
    for (size_t i = 0; i < json_array_size(log->lost); i++) {
        output_warning("%s", json_string_value(json_array_get(log->lost, i)));
    }
    return EXIT_DONE;
}

/* Follows the log of the cluster that responds now. SR_AGAIN: another may have taken over. */
static int follow_cluster(struct audit *audit, struct audit_follow *feed)
{
    SR_TRY(audit_log_add_node(&audit->log, audit->remote, &audit->err));
    SR_TRY(check_signers(audit));
    struct sr_audit_coverage coverage = {.query = &audit->query};
    sr_audit_coverage_add_policy(&coverage, audit->log.copies[0]->checkpoint.message->policy);
    (void)audit_coverage_warn(&coverage, false);
    /* An operator who only watches the log would otherwise wait for years of entries to download.
     */
    if (feed->cursor_path == NULL && feed->position.link.number == 0) {
        (void)warn_of_moved(audit, "search");
    } else {
        audit_log_add_moved(&audit->log, NULL);
    }
    return audit_follow(audit->remote, &audit->log.copies[0]->checkpoint, feed, &audit->err);
}

static int run_feed(struct audit *audit, struct audit_follow *feed)
{
    /* --after outranks the cursor even if it is earlier. Only the consumer knows what it has. */
    if (feed->cursor_path != NULL && !option_is_set(audit->ctx, "--after")) {
        int status = audit_cursor_load(feed->cursor_path, &feed->position, &audit->err);
        SR_TRY(status == SR_NOT_FOUND ? SR_OK : status);
    }
    audit_cursor_prepare_output(feed->cursor_path != NULL && feed->waits);
    int status = follow_cluster(audit, feed);
    while (status == SR_AGAIN) {
        audit_log_close(&audit->log);
        audit->log = (struct audit_log){0};
        status = follow_cluster(audit, feed);
    }
    return status;
}

static int search_after(struct audit *audit, struct audit_follow *feed)
{
    if (audit->file_count > 0 || option_is_set(audit->ctx, "--from") ||
        audit->log.anchors.size > 0) {
        return command_usage(audit, "--follow, --cursor, and --after read a node: they cannot be "
                                    "combined with a FILE, --from, --manifests, or --anchor");
    }
    int status = run_feed(audit, feed);
    if (status == SR_LIMIT || status == SR_NETWORK) {
        return output_failure(
            audit->command, EXIT_FAILED,
            status == SR_LIMIT ? "search the missing entries with --from, and continue with --after"
                               : "check `strongroom status`, and try again",
            "%s", audit->err.text);
    }
    return status == SR_OK ? EXIT_DONE : audit_fail(audit);
}

static void print_match(void *arg, const struct sr_audit_entry *entry)
{
    struct audit *audit = arg;
    audit->matches++;
    audit->earlier_watchers += entry->time_ms < audit->query.since_ms;
    audit_entry_print(entry);
}

static void warn_of_gap(void *arg, const char *text)
{
    (void)arg;
    output_warning("skipped %s", text);
}

/* Explains what the printed entries do not prove, and returns the exit code. */
static int finish_search(struct audit *audit, const struct sr_audit_coverage *coverage)
{
    const struct sr_audit_query *query = &audit->query;
    const struct sr_audit_segment_reader *moved = &audit->log.moved;
    bool is_complete = audit_coverage_warn(coverage, audit->matches == 0);
    if (audit->earlier_watchers > 0) {
        output_warning(
            "%" PRIu64
            " watchers from before --since are listed, because they may still have been open",
            audit->earlier_watchers);
    }
    if (!query->reads && !query->writes && sr_audit_operations_include_reads(query->operation)) {
        output_warning("other operations read records too: --reads selects all of them");
    }
    if (moved->missing > 0) {
        (void)sr_err_set(&audit->err, moved->gap.status,
                         "%" PRIu64 " moved entries could not be read, and the hash chain does not "
                         "authenticate those before them",
                         moved->missing);
        return audit_fail(audit);
    }
    return is_complete
               ? EXIT_DONE
               : output_failure(
                     audit->command, EXIT_UNKNOWN,
                     "see the warnings; --since, --until, --prefix, and --writes narrow the search",
                     "the result may be incomplete: the audit log does not cover all of this "
                     "search");
}

static int search_log(struct audit *audit, struct sr_audit_coverage *coverage)
{
    SR_TRY(audit->file_count > 0 ? audit_log_add_file(&audit->log, audit->files[0], &audit->err)
                                 : audit_log_add_node(&audit->log, audit->remote, &audit->err));
    audit_log_add_moved(&audit->log, NULL);
    audit_log_select(&audit->log, &audit->query);
    SR_TRY(check_signers(audit));
    return audit_log_search(&audit->log, &audit->query, coverage, print_match, audit, &audit->err);
}

static int audit_search(struct audit *audit)
{
    struct audit_follow feed = {.query = &audit->query,
                                .cursor_path = option_text(audit->ctx, "--cursor", NULL),
                                .line_bytes_max =
                                    (size_t)option_number(audit->ctx, "--max-line-bytes", 0),
                                .waits = option_is_set(audit->ctx, "--follow")};
    if (!audit_position_parse(option_text(audit->ctx, "--after", "0"), &feed.position)) {
        return command_usage(audit, "--after: must be the number or the position of an entry");
    }
    bool is_feed = feed.waits || feed.cursor_path != NULL || feed.position.link.number > 0;
    if (feed.line_bytes_max != 0 && !(is_feed && output_is_json())) {
        return command_usage(
            audit, "--max-line-bytes requires -o json, and --follow, --cursor, or --after");
    }
    if (is_feed) {
        return search_after(audit, &feed);
    }
    struct sr_audit_coverage coverage = {.query = &audit->query};
    audit->log.skips_gaps = true;
    audit->log.moved.on_gap = warn_of_gap;
    int status = search_log(audit, &coverage);
    return status == SR_OK ? finish_search(audit, &coverage) : audit_fail(audit);
}

static int write_block(void *arg, const struct sr_audit_block *block, struct sr_err *err)
{
    return sr_audit_export_write(arg, block->bytes, err);
}

static int write_export(struct audit_log *log, const char *path, int fd, FILE *file,
                        struct sr_err *err)
{
    SR_TRY(sr_audit_export_write(file, sr_buf_bytes(&log->checkpoint), err));
    SR_TRY(audit_log_verify(log, write_block, file, err));
    if (fflush(file) != 0 || fsync(fd) != 0) {
        return sr_err_errno(err, SR_IO, errno, "write %s", path);
    }
    return SR_OK;
}

/* Writes the new file @path, or removes it again after a failure. */
static int export_to(struct audit *audit, const char *path, bool with_moved)
{
    struct audit_log *log = &audit->log;
    SR_TRY(audit_log_add_node(log, audit->remote, &audit->err));
    if (with_moved) {
        audit_log_add_moved(log, NULL);
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "wb");
    if (file == NULL) {
        return sr_err_set(&audit->err, SR_EXISTS, "create %s: %s", path, strerror(errno));
    }
    int status = write_export(log, path, fd, file, &audit->err);
    (void)fclose(file);
    if (status != SR_OK) {
        (void)unlink(path);
    }
    return status;
}

static int audit_export(struct audit *audit)
{
    struct audit_log *log = &audit->log;
    const char *path = audit->files[0];
    int status = export_to(audit, path, true);
    /* An export is one chain, and cannot have a gap. The members' own entries are still evidence.
     */
    if (status != SR_OK && log->unreadable.size > 0) {
        output_warning("%s", audit->err.text);
        audit_log_close(log);
        *log = (struct audit_log){0};
        status = export_to(audit, path, false);
    }
    if (status != SR_OK) {
        return audit_fail(audit);
    }
    output_result(print_copy(log->copies[0]), "written to %s\n", path);
    return warn_of_moved(audit, "export FILE --from URL --recovery-key FILE")
               ? output_failure(audit->command, EXIT_UNKNOWN, "see the warnings",
                                "the export is incomplete")
               : EXIT_DONE;
}

/* Reports what is wrong outside the verified copies, and returns the exit code. */
static int report_unverified(const struct audit *audit)
{
    const struct audit_log *log = &audit->log;
    int code = EXIT_DONE;
    for (size_t i = 0; i < json_array_size(log->unreachable); i++) {
        code = output_failure(
            audit->command, EXIT_FAILED, "check that member's log, start it, and verify again",
            "not verified: %s", json_string_value(json_array_get(log->unreachable, i)));
    }
    for (size_t i = 0; i < json_array_size(log->lost); i++) {
        code = output_failure(audit->command, EXIT_FAILED,
                              "copy audit/ from another target: see docs/operations/audit.md", "%s",
                              json_string_value(json_array_get(log->lost, i)));
    }
    if (log->moved.false_indexes > 0) {
        char name[SR_TARGET_NAME_MAX];
        sr_audit_segment_index_name(&log->moved.false_index, name);
        code = output_failure(audit->command, EXIT_FAILED,
                              "search with --full-scan, and see docs/operations/audit.md",
                              "false index: %" PRIu64
                              " indexes differ from their segments; the newest is %s",
                              log->moved.false_indexes, name);
    }
    if (audit_log_unchecked(log) != NULL) {
        code = output_failure(audit->command, EXIT_FAILED, "try again, or add --from",
                              "the moved entries are not verified: %s", audit_log_unchecked(log));
    }
    return code;
}

static int add_copies(struct audit *audit, struct audit_log *log)
{
    for (int i = 0; i < audit->file_count; i++) {
        SR_TRY(audit_log_add_file(log, audit->files[i], &audit->err));
        /* Nodes must still have the entries of a file, whereas another file may be older. */
        struct sr_audit_anchor head = {.time_ms = UINT64_MAX};
        if (audit->with_nodes) {
            head.link = log->copies[i]->checkpoint.head;
            sr_buf_append(&log->anchors, &head, sizeof(head));
        }
    }
    if (audit->with_nodes) {
        struct remote_source source = remote_source_of(audit->remote);
        SR_TRY(audit_log_add_members(log, &source.base, &audit->err));
    }
    return SR_OK;
}

/* Reads the options that name files. */
static int load_files(struct audit *audit)
{
    struct audit_log *log = &audit->log;
    char *value = NULL;
    for (size_t i = 0; (value = option_at(audit->ctx, "--anchor", i)) != NULL; i++) {
        struct sr_audit_anchor anchor = {0};
        if (!sr_audit_link_parse(value, &anchor.link)) {
            return command_usage(audit, "--anchor: must be NUMBER:HASH");
        }
        sr_buf_append(&log->anchors, &anchor, sizeof(anchor));
    }
    for (size_t i = 0; (value = option_at(audit->ctx, "--manifests", i)) != NULL; i++) {
        if (audit_log_add_manifests(log, value, &audit->err) != SR_OK) {
            return audit_fail(audit);
        }
    }
    return audit_log_parse(log, audit->ctx);
}

static int verify_copies(struct audit *audit)
{
    struct audit_log *log = &audit->log;
    SR_TRY(add_copies(audit, log));
    SR_TRY(audit_log_compare_members(log, &audit->err));
    /* The members check their moved entries all the time. To download them all for each
     * verification would take hours. */
    audit_log_add_targets(log);
    (void)warn_of_moved(audit, "verify --from URL --recovery-key FILE");
    log->checks_indexes = true;
    SR_TRY(check_signers(audit));
    return audit_log_verify(log, NULL, NULL, &audit->err);
}

static int audit_verify(struct audit *audit)
{
    struct audit_log *log = &audit->log;
    int status = verify_copies(audit);
    /* The cluster may move or prune entries while they are read, which must not fail a scheduled
     * check. A FILE may be a pipe, so that cannot be read again. */
    for (int i = 1; status == SR_AGAIN && audit->file_count == 0 && i < VERIFY_ATTEMPTS_MAX; i++) {
        audit_log_close(log);
        *log = (struct audit_log){0};
        int code = load_files(audit);
        if (code != EXIT_DONE) {
            return code;
        }
        status = verify_copies(audit);
    }
    if (status != SR_OK) {
        return audit_fail(audit);
    }
    json_t *copies = json_array();
    for (size_t i = 0; i < log->count; i++) {
        json_array_append_new(copies, print_copy(log->copies[i]));
    }
    bool is_intact = json_array_size(log->unreachable) + json_array_size(log->lost) == 0 &&
                     audit_log_unchecked(log) == NULL && log->moved.false_indexes == 0;
    output_result(json_pack("{sb so sO*}", "intact", is_intact, "copies", copies, "not_verified",
                            log->unreachable),
                  "the %s is intact in %s\n", is_intact ? "audit log" : "hash chain",
                  log->count == 1 ? "this copy"
                                  : "these copies, and they agree where they overlap");
    return report_unverified(audit);
}

/* ---- The command line ---- */

static int run_action(struct command_context *ctx, int (*action)(struct audit *audit))
{
    struct audit audit = {.ctx = ctx,
                          .command = ctx->command,
                          .files = ctx->args,
                          .file_count = ctx->arg_count,
                          .remote = &ctx->remote,
                          .signed_by = option_text(ctx, "--signed-by", NULL)};
    audit.with_nodes =
        option_is_set(ctx, "--nodes") || ctx->arg_count == 0 || action == audit_export;
    if (option_is_set(ctx, "--from") && !audit.with_nodes) {
        return command_usage(ctx, "--from requires a node instead of a FILE");
    }
    if (audit_query_parse(ctx, &audit.query) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    int code = load_files(&audit);
    if (code == EXIT_DONE && audit.with_nodes) {
        code = sr_remote_open(audit.remote, ctx->command);
    }
    code = code == EXIT_DONE ? action(&audit) : code;
    audit_log_close(&audit.log);
    return code;
}

static int run_audit(struct command_context *ctx)
{
    const char *name = strchr(ctx->definition->name, ' ') + 1;
    /* Other commands pair these options. A search would silently look for the wrong thing. */
    if (option_is_set(ctx, "--cert") && option_is_set(ctx, "--record") &&
        !option_is_set(ctx, "--key")) {
        return command_usage(
            ctx, "here, --key selects entries; specify the private key of --cert with --tls-key");
    }
    if (option_is_set(ctx, "--password-file") && option_is_set(ctx, "--actor") &&
        !option_is_set(ctx, "--user")) {
        return command_usage(
            ctx, "here, --user selects entries; specify the user of --password-file with --login");
    }
    if (strcmp(name, "subjects") == 0) {
        return audit_subjects(ctx);
    }
    return run_action(ctx, strcmp(name, "search") == 0   ? audit_search
                           : strcmp(name, "export") == 0 ? audit_export
                           : strcmp(name, "verify") == 0 ? audit_verify
                                                         : audit_show_status);
}

static const struct command_option search_options[] = {
    OPTION("--user NAME", "only entries of this user or certificate", .key = "--actor"),
    OPTION("--key KEY", "only entries whose key or range includes this key", .key = "--record"),
    OPTION("--prefix PREFIX", "only entries about keys with this prefix"),
    OPTION("--reads", "only reads, by any operation, including watchers that may still be open"),
    OPTION("--writes", "only puts, deletions, and erasures, by any operation"),
    OPTION(
        "--since TIME",
        "only entries from this time on: 2026-01-31T12:00:00Z, a UTC date, or an age such as 7d"),
    OPTION("--until TIME", "only entries up to this time"),
    OPTION("--operation NAME", "only this operation, such as put or auth.login, or group, such as "
                               "auth; separate several with commas"),
    OPTION("--on-behalf-of NAME", "only entries for this end user", .key = "--end-user"),
    OPTION("--purpose TEXT", "only entries with this purpose", .key = "--with-purpose"),
    OPTION("--correlation-id ID", "only entries with this correlation ID or W3C trace ID"),
    OPTION("--after ENTRY", "only entries after this number, or after this `position`, which "
                            "stays valid through a takeover; it outranks --cursor"),
    OPTION("--cursor FILE", "continue after the position in FILE, and store the new one there"),
    OPTION("--max-line-bytes N", "split a longer entry into several lines of JSON",
           .min = AUDIT_LINE_BYTES_MIN, .max = INT32_MAX),
    OPTION("--follow", "keep printing new entries"),
    OPTION("--denied", "only requests that were denied or failed"),
    OPTION("--login NAME", "log in as this user (--user in other commands)", .key = "--user"),
    OPTION("--tls-key FILE", "private key of the client certificate (--key in other commands)",
           .key = "--key"),
    {0}};

static const struct command_option subjects_options[] = {
    OPTION("--user NAME", "the reads of this user or certificate", .key = "--actor"),
    OPTION("--on-behalf-of NAME", "the reads for this end user", .key = "--end-user"),
    OPTION("--since TIME",
           "from this time on: 2026-01-31T12:00:00Z, a UTC date, or an age such as 7d"),
    OPTION("--until TIME", "up to this time"),
    OPTION("--login NAME", "log in as this user (--user in other commands)", .key = "--user"),
    {0}};

static const struct command_option trust_options[] = {
    OPTION("--signed-by FINGERPRINT",
           "require the current or a previous key that signs the cluster's backups"),
    OPTION("--manifests PATH",
           "require the chain heads in this backup manifest, or in those of this directory; "
           "repeatable",
           .max_count = SIZE_MAX),
    OPTION("--anchor HEAD", "require a head that status or verify has printed; repeatable",
           .max_count = SIZE_MAX),
    {0}};

const struct command audit_commands[] = {
    GROUP("audit", "search, export, and verify the audit log",
          "The audit log records who did what, and is available to administrators and to the role "
          "audit. Given a FILE "
          "from `audit export`, search and verify need no node. If the log is not intact, they "
          "report where, and exit with 1."),
    COMMAND("audit search", "[FILE]", run_audit, "print matching audit entries",
            "Prints the matching entries of the cluster or of an export, oldest first. Exits with "
            "5 if the log does not cover the search, as for a key whose reads are not audited.\n"
            "    strongroom audit search --prefix person/4711/ --reads --since 7d",
            search_options, audit_scan_options, trust_options, audit_moved_options, bucket_options,
            REMOTE_OPTIONS),
    COMMAND("audit subjects", "", run_audit, "list whose records a user has read",
            "Prints each subject that a user, or an end user, has read, with the number of reads "
            "and the times of the first and the last. Exits with 5 if the list may be incomplete.\n"
            "    strongroom audit subjects --user portal --since 30d",
            subjects_options, REMOTE_OPTIONS),
    COMMAND("audit export", "FILE", run_audit, "write all entries to a file",
            "Writes all entries and their signed checkpoint to FILE, which contains unencrypted "
            "key names.",
            audit_moved_options, bucket_options, REMOTE_OPTIONS),
    COMMAND(
        "audit verify", "[FILE]...", run_audit, "verify the hash chain",
        "Verifies the hash chain in each FILE, or else on every member, and compares the copies.",
        OPTIONS(OPTION("--nodes", "also compare each FILE with the members")), trust_options,
        audit_moved_options, bucket_options, REMOTE_OPTIONS),
    COMMAND("audit status", "", run_audit, "print the audit policy and the head of the chain", "",
            REMOTE_OPTIONS),
    {0}};
