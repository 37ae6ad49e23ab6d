/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the entries of the audit log after a position, and optionally waits for more. Each block
 * is verified against the one before it, so a gap or a replaced log is an error.
 *
 * The cursor file has the link of the last block that was printed, as NUMBER:HASH. It is replaced
 * after the output has been flushed, so a crash in between repeats entries and never loses any.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "client/cli/audit/audit_log.h"
#include "client/cli/util/input.h"

#define POLL_MS 500

struct follower {
    struct sr_remote *remote;
    const struct audit_follow *options;
    struct sr_audit_link at; /* the next block follows this */
    bool has_hash;           /* of @at */
};

static atomic_bool is_stopping;

static void stop(int signal)
{
    (void)signal;
    atomic_store(&is_stopping, true);
}

static int load_cursor(struct follower *follower, struct sr_err *err)
{
    const char *path = follower->options->cursor_path;
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    if (path == NULL || (access(path, F_OK) != 0 && errno == ENOENT)) {
        return SR_NOT_FOUND;
    }
    SR_TRY(input_read(path, SR_AUDIT_LINK_CHARS, &text, err));
    sr_buf_append_u8(&text, 0);
    if (!sr_audit_link_parse((const char *)text.data, &follower->at)) {
        return sr_err_set(err, SR_INVALID, "%s: not a cursor", path);
    }
    return SR_OK;
}

/* Chooses the position, and checks that the log of @checkpoint continues from it. */
static int start(struct follower *follower, const struct sr_audit_checkpoint *checkpoint,
                 struct sr_err *err)
{
    const struct sr_audit_link *base = &checkpoint->prune_record.base;
    int status = load_cursor(follower, err);
    follower->has_hash = status == SR_OK || follower->options->after == 0;
    if (status == SR_NOT_FOUND) {
        follower->at = follower->has_hash ? *base : (struct sr_audit_link){0};
        follower->at.number += follower->options->after;
    } else {
        SR_TRY(status);
    }
    if (follower->at.number < base->number) {
        return sr_err_set(err, SR_LIMIT,
                          "entries %" PRIu64 " to %" PRIu64 " have expired or were moved",
                          follower->at.number + 1, base->number);
    }
    if (follower->at.number > checkpoint->head.number ||
        (follower->has_hash && follower->at.number == checkpoint->head.number &&
         !sr_audit_link_equal(&follower->at, &checkpoint->head))) {
        return sr_audit_corrupt(err, follower->at.number,
                                "the cluster does not have this entry; was it restored?");
    }
    return SR_OK;
}

static void print_entry(void *arg, const struct sr_audit_entry *entry)
{
    const struct audit_follow *options = ((const struct follower *)arg)->options;
    if (entry->number > options->after && audit_query_matches(options->query, entry)) {
        audit_entry_print(NULL, entry);
    }
}

static int print_blocks(struct follower *follower, struct sr_reader *page, struct sr_err *err)
{
    while (sr_reader_left(page) > 0) {
        struct sr_audit_block block;
        struct sr_audit_link at = follower->at;
        if (!sr_audit_block_read(page, &block)) {
            return sr_audit_corrupt(err, at.number + 1, "truncated: the node did not return it");
        }
        if (follower->has_hash) {
            SR_TRY(sr_audit_link_advance(&at, &block, err));
        }
        SR_TRY(sr_audit_block_each(&block, print_entry, follower, err));
        follower->at = block.end;
        follower->has_hash = true;
    }
    return SR_OK;
}

static int save_cursor(const struct follower *follower, struct sr_err *err)
{
    char text[SR_AUDIT_LINK_CHARS];
    if (fflush(stdout) != 0 || ferror(stdout)) {
        return sr_err_errno(err, SR_IO, errno, "write the entries");
    }
    sr_audit_link_text(&follower->at, text);
    return follower->options->cursor_path == NULL
               ? SR_OK
               : sr_file_replace(follower->options->cursor_path, text, strlen(text), err);
}

/* Prints the next page. SR_NOT_FOUND: there is none yet. SR_NETWORK: no node is available. */
static int print_page(struct follower *follower, struct sr_err *err)
{
    Strongroom__V1__AuditReadRequest request = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
    enum sr_grpc_code code = SR_GRPC_OK;
    request.after = follower->at.number;
    sr_arena_reset(&follower->remote->arena);
    const Strongroom__V1__AuditReadResponse *response = (const void *)sr_remote_call(
        follower->remote, "/strongroom.v1.Audit/Read", REMOTE_READ, &request.base,
        &strongroom__v1__audit_read_response__descriptor, &code, err);
    if (response == NULL) {
        bool is_transient = code == SR_GRPC_UNAVAILABLE || code == SR_GRPC_DEADLINE_EXCEEDED;
        return err->status = is_transient ? SR_NETWORK : SR_REJECTED;
    }
    struct sr_reader page = sr_reader_of(response->blocks.data, response->blocks.len);
    if (page.size == 0) {
        return SR_NOT_FOUND;
    }
    SR_TRY(print_blocks(follower, &page, err));
    return save_cursor(follower, err);
}

int audit_follow(struct sr_remote *remote, const struct sr_audit_checkpoint *checkpoint,
                 const struct audit_follow *options, struct sr_err *err)
{
    struct follower follower = {.remote = remote, .options = options};
    struct sigaction action = {.sa_handler = stop, .sa_flags = SA_RESTART | SA_RESETHAND};
    int status = start(&follower, checkpoint, err);
    bool was_available = true;

    (void)sigaction(SIGINT, &action, NULL); /* a page is printed and saved, or not at all */
    (void)sigaction(SIGTERM, &action, NULL);
    while (status == SR_OK && !atomic_load(&is_stopping) &&
           (options->waits || follower.at.number < checkpoint->head.number)) {
        status = print_page(&follower, err);
        if (options->waits && status == SR_NETWORK && was_available) {
            output_warning("%s; retrying", err->text);
        }
        was_available = status != SR_NETWORK;
        if (status == SR_NOT_FOUND || (options->waits && status == SR_NETWORK)) {
            (void)sr_clock_sleep(POLL_MS, &is_stopping);
            status = SR_OK;
        }
    }
    return status;
}
