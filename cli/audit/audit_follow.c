/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the entries of the audit log after a position, and optionally waits for more. Each block
 * is verified against the one before it, so a gap or a replaced log is an error.
 *
 * A position is NUMBER:HASH: an entry, and the hash of its block. The cursor file has that of the
 * last entry read. It is replaced after the output has been flushed, so a crash in between repeats
 * entries and never loses any.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "cli/audit/audit_log.h"
#include "cli/util/input.h"

#define POLL_MS 500

struct follower {
    struct sr_remote *remote;
    const struct audit_follow *options;
    struct sr_audit_link at;  /* the position before the next block */
    bool has_hash;            /* of @at */
    struct sr_audit_link end; /* of the block that is being printed */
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
        return SR_OK;
    }
    SR_TRY(input_read(path, SR_AUDIT_LINK_CHARS, &text, err));
    sr_buf_append_u8(&text, 0);
    if (!sr_audit_link_parse((const char *)text.data, &follower->at)) {
        return sr_err_set(err, SR_INVALID, "%s: not a cursor", path);
    }
    return SR_OK;
}

static int fail_replaced(const struct follower *follower, struct sr_err *err)
{
    return sr_audit_corrupt(
        err, follower->at.number,
        "the cluster's log does not match this position; was it restored, or a standby promoted?");
}

/* Chooses the position, and checks that the log of @checkpoint continues from it. */
static int start(struct follower *follower, const struct sr_audit_checkpoint *checkpoint,
                 struct sr_err *err)
{
    const struct audit_follow *options = follower->options;
    const struct sr_audit_link *base = &checkpoint->prune_record.base;
    SR_TRY(load_cursor(follower, err));
    follower->has_hash = true;
    if (options->after.number > follower->at.number) {
        follower->at = options->after;
        follower->has_hash = options->has_hash;
    } else if (follower->at.number == 0) { /* a new cursor must not skip moved entries */
        follower->at = options->cursor_path != NULL ? checkpoint->expiry.base : *base;
    }
    if (follower->at.number < base->number) {
        return sr_err_set(err, SR_LIMIT,
                          "entries %" PRIu64 " to %" PRIu64 " have expired or were moved",
                          follower->at.number + 1, base->number);
    }
    if (follower->at.number > checkpoint->head.number ||
        (follower->has_hash && follower->at.number == checkpoint->head.number &&
         !sr_audit_link_equal(&follower->at, &checkpoint->head))) {
        return fail_replaced(follower, err);
    }
    return SR_OK;
}

static void print_entry(void *arg, const struct sr_audit_entry *entry)
{
    const struct follower *follower = arg;
    struct sr_audit_link position = follower->end;
    char text[SR_AUDIT_LINK_CHARS];
    position.number = entry->number;
    if (entry->number > follower->at.number &&
        sr_audit_query_matches(follower->options->query, entry)) {
        audit_entry_print(entry, sr_audit_link_text(&position, text));
    }
}

/* Whether @block follows the position, or contains that of --after. */
static bool continues(const struct follower *follower, const struct sr_audit_block *block)
{
    struct sr_audit_link at = follower->at;
    return at.number == follower->options->after.number && block->first <= at.number &&
                   at.number < block->end.number
               ? memcmp(at.hash, block->end.hash, sizeof(at.hash)) == 0
               : sr_audit_link_advance(&at, block, &(struct sr_err){0}) == SR_OK;
}

static int print_blocks(struct follower *follower, struct sr_reader *page, struct sr_err *err)
{
    while (sr_reader_left(page) > 0) {
        struct sr_audit_block block;
        if (!sr_audit_block_read(page, &block)) {
            return sr_audit_corrupt(err, follower->at.number + 1,
                                    "truncated: the node did not return it");
        }
        if (follower->has_hash && !continues(follower, &block)) {
            return fail_replaced(follower, err);
        }
        follower->end = block.end;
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

/* Each new connection adds an entry, which would then be read on yet another connection. */
static void keep_endpoint(struct sr_remote *remote)
{
    for (size_t i = 1; i < remote->endpoint_count; i++) {
        char *endpoint = remote->endpoints[i];
        if (endpoint == remote->last_endpoint) {
            remote->endpoints[i] = remote->endpoints[0];
            remote->endpoints[0] = endpoint;
        }
    }
}

/* Prints the next page. SR_NOT_FOUND: there is none yet. SR_NETWORK: no node is available. */
static int print_page(struct follower *follower, struct sr_err *err)
{
    Strongroom__V1__AuditReadRequest request = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
    enum sr_grpc_code code = SR_GRPC_OK;
    request.after = follower->at.number;
    sr_arena_reset(&follower->remote->arena);
    const Strongroom__V1__AuditReadResponse *response = (const void *)sr_remote_call(
        follower->remote, SR_METHOD_AUDIT_READ, REMOTE_READ, &request.base, &code, err);
    if (code == SR_GRPC_OUT_OF_RANGE) {
        return fail_replaced(follower, err);
    }
    if (response == NULL) {
        bool is_transient = code == SR_GRPC_UNAVAILABLE || code == SR_GRPC_DEADLINE_EXCEEDED ||
                            code == SR_GRPC_RESOURCE_EXHAUSTED;
        return err->status = is_transient              ? SR_NETWORK
                             : code == SR_GRPC_ABORTED ? SR_LIMIT
                                                       : SR_REJECTED;
    }
    keep_endpoint(follower->remote);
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
