/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the change feed as lines of JSON (docs/change-feed.md, decision 0269). For each page, it
 * prints the changes, syncs the output, and then replaces the cursor file, which has the position
 * in hexadecimal. So a crash repeats changes, and never loses any.
 *
 * A crash before the first position is stored leaves records in the output that the next feed knows
 * nothing about, and whose erasure it may never report. So each new feed begins with a line that
 * makes the receiver discard its copy.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/rfc3339.h"
#include "cli/kv/records.h"

/* Each poll of an audited range adds an entry to the audit log. */
#define DEFAULT_INTERVAL_SECONDS 5
/* A position has one key and a few numbers, and each byte takes two digits. */
#define CURSOR_BYTES_MAX ((size_t)4 * STRONGROOM_KEY_MAX)

struct feed {
    struct command_context *ctx;
    const char *cursor_path; /* NULL: the position is not stored */
    int lock_fd;
    struct sr_buf position;
    int64_t after_revision;
    bool has_warned; /* that the keys have no retention */
    bool is_current; /* the last line has the type "current" */
};

static atomic_bool is_stopping;

static void stop(int signal)
{
    (void)signal;
    atomic_store(&is_stopping, true);
}

/* ---- The cursor file ---- */

/* Two commands would interleave their output, so that a record could follow its own erasure. The
 * lock is on a separate file, because the cursor file is replaced. */
static int lock_cursor(struct feed *feed, struct sr_err *err)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof(path), "%s.lock", feed->cursor_path) >= (int)sizeof(path)) {
        return sr_err_set(err, SR_INVALID, "--cursor: the path is too long");
    }
    feed->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (feed->lock_fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", path);
    }
    if (flock(feed->lock_fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        return sr_err_set(err, SR_INVALID, "%s: another command is using it", feed->cursor_path);
    }
    return SR_OK;
}

static int load_cursor(struct feed *feed, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_TRY(lock_cursor(feed, err));
    int status = sr_file_read(feed->cursor_path, CURSOR_BYTES_MAX, &text, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    size_t size = text.size / 2;
    if (size == 0 || !sr_hex_parse(text.data, size, sr_buf_extend(&feed->position, size))) {
        return sr_err_set(err, SR_INVALID, "%s: not a cursor", feed->cursor_path);
    }
    return SR_OK;
}

/* Advances to @position, once all lines before it are written. */
static int advance(struct feed *feed, struct strongroom_bytes position, struct sr_err *err)
{
    if (fflush(stdout) != 0 || ferror(stdout)) {
        return sr_err_errno(err, SR_IO, errno, "write the changes");
    }
    const struct sr_bytes next = {(const uint8_t *)position.data, position.size};
    if (sr_bytes_equal(next, sr_buf_bytes(&feed->position))) {
        return SR_OK;
    }
    sr_buf_clear(&feed->position);
    sr_buf_append(&feed->position, next.data, next.size);
    if (feed->cursor_path == NULL) {
        return SR_OK;
    }
    /* EINVAL: the output is a pipe or a terminal. */
    if (fsync(STDOUT_FILENO) != 0 && errno != EINVAL) {
        return sr_err_errno(err, SR_IO, errno, "sync the changes");
    }
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_hex(next.data, next.size, (char *)sr_buf_extend(&text, 2 * next.size + 1));
    return sr_file_replace(feed->cursor_path, text.data, 2 * next.size, err);
}

/* ---- Lines ---- */

static json_t *change_json(const struct strongroom_feed_change *change)
{
    static const char *const names[] = {
        [STRONGROOM_FEED_PUT] = "put",     [STRONGROOM_FEED_DELETE] = "delete",
        [STRONGROOM_FEED_HIDE] = "hide",   [STRONGROOM_FEED_RESTORE] = "restore",
        [STRONGROOM_FEED_ERASE] = "erase", [STRONGROOM_FEED_PURGE] = "purge"};
    char time[SR_RFC3339_CHARS];
    json_t *line =
        json_pack("{ss sI}", "type", names[change->type], "revision", (json_int_t)change->revision);
    if (change->version != NULL) {
        json_object_update_new(line, records_change_json(change->version, true));
        return line;
    }
    if (change->type == STRONGROOM_FEED_PURGE) {
        text_to_json(line, "key", change->key);
        json_object_set_new(line, "before_revision", json_integer(change->before_revision));
    } else {
        text_to_json(line, "subject", change->subject);
    }
    return text_to_json(line, "time", strongroom_text(sr_rfc3339_text(change->time_ms, time)));
}

static void print_page(struct feed *feed, const struct strongroom_feed_page *page, bool has_more)
{
    if (!page->is_retained && !feed->has_warned) {
        output_warning("no retention covers all of these keys, so a compaction can invalidate the "
                       "position; pass them as storage.retention has them, such as 'person/*/'");
    }
    feed->has_warned = !page->is_retained;
    if (feed->position.size == 0 && feed->after_revision == 0) {
        output_object(json_pack("{ss}", "type", "start"));
    }
    for (size_t i = 0; i < page->change_count; i++) {
        output_object(change_json(&page->changes[i]));
        feed->is_current = false;
    }
    if (!has_more && !feed->is_current) {
        output_object(json_pack("{ss sI}", "type", "current", "revision",
                                (json_int_t)page->complete_revision));
        feed->is_current = true;
    }
}

/* ---- The command ---- */

/* The client has no thread, so this serves its connections during the wait. */
static void wait_for_next_poll(struct command_context *ctx)
{
    uint64_t now = sr_clock_monotonic_ms();
    uint64_t end =
        now + 1000 * (uint64_t)option_number(ctx, "--interval", DEFAULT_INTERVAL_SECONDS);
    for (; now < end && !atomic_load(&is_stopping); now = sr_clock_monotonic_ms()) {
        command_poll(ctx, -1, (int)(end - now));
    }
}

static int fail_call(const struct command_context *ctx)
{
    if (ctx->result->code != STRONGROOM_COMPACTED && ctx->result->code != STRONGROOM_REPLACED) {
        return command_fail(ctx);
    }
    return output_failure(ctx->command, EXIT_LOST,
                          "delete the cursor file, and run this again without --after-revision",
                          "%s", ctx->result->message);
}

static int print_pages(struct feed *feed)
{
    struct command_context *ctx = feed->ctx;
    struct strongroom *client = command_client(ctx);
    const struct strongroom_options options = {.revision = feed->after_revision};
    bool follows = option_is_set(ctx, "--follow");
    bool was_available = true;
    while (!atomic_load(&is_stopping)) {
        enum strongroom_code code = strongroom_changes(
            client, command_arg(ctx, 0), text_of(&feed->position), &options, command_result(ctx));
        const struct strongroom_result *result = ctx->result;
        if (code == STRONGROOM_OK) {
            print_page(feed, result->feed, result->more);
            if (advance(feed, result->feed->position, &ctx->err) != SR_OK) {
                return output_failure(ctx->command, EXIT_FAILED,
                                      "fix the cause; the next run repeats the last changes", "%s",
                                      ctx->err.text);
            }
        } else if (!follows || (code != STRONGROOM_TIMEOUT && code != STRONGROOM_UNAVAILABLE)) {
            return fail_call(ctx);
        } else if (was_available) {
            output_warning("%s; retrying", result->message);
        }
        was_available = code == STRONGROOM_OK;
        if (!result->more && !follows) {
            return EXIT_DONE;
        }
        if (!result->more) {
            wait_for_next_poll(ctx);
        }
    }
    return follows ? EXIT_DONE
                   : output_failure(ctx->command, EXIT_FAILED, "run this again",
                                    "interrupted before the current revision");
}

static int show_changes(struct command_context *ctx)
{
    if (option_is_set(ctx, "--interval") && !option_is_set(ctx, "--follow")) {
        return command_usage(ctx, "--interval requires --follow");
    }
    struct feed feed = {.ctx = ctx,
                        .cursor_path = option_text(ctx, "--cursor", NULL),
                        .lock_fd = -1,
                        .after_revision = option_number(ctx, "--after-revision", 0)};
    command_client(ctx); /* a signal must still abort the prompt for a password */
    /* The first signal lets the page finish, so that no line is truncated or repeated. */
    struct sigaction action = {.sa_handler = stop, .sa_flags = SA_RESTART | SA_RESETHAND};
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    int code =
        feed.cursor_path == NULL || load_cursor(&feed, &ctx->err) == SR_OK
            ? print_pages(&feed)
            : output_failure(ctx->command, EXIT_FAILED, "check --cursor", "%s", ctx->err.text);
    sr_buf_close(&feed.position);
    sr_fd_close(&feed.lock_fd);
    return code;
}

const struct command changes_commands[] = {
    COMMAND("changes", "KEYS", show_changes, "print the change feed, to keep a copy of records",
            "Prints the current records, and then all changes, erasures, and purges in their "
            "order, as lines of JSON. KEYS is a prefix, or a pattern such as 'person/*/'. With "
            "--cursor, each run continues the previous one, for as long as the history is "
            "retained. The output is unencrypted.\n"
            "Exits with 6 if a compaction or a takeover has invalidated the position.",
            OPTIONS(OPTION("--cursor FILE",
                           "continue after the position in FILE, and store the new one there"),
                    OPTION("--after-revision N",
                           "without a stored position: start after this revision of an export",
                           .min = 1, .max = INT64_MAX),
                    OPTION("--follow", "keep printing new changes"),
                    OPTION("--interval DURATION", "with --follow: poll this often; default 5s",
                           .is_duration = true, .min = 1, .max = COMMAND_SECONDS_MAX)),
            REMOTE_OPTIONS),
    {0}};
