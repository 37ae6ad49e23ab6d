/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the entries of the audit log after a position, and optionally waits for more. This is the
 * feed for a SIEM, so it may repeat entries but must never skip any (decision 0403).
 *
 * Each block is verified against the one before it. If the log does not continue the position, it
 * has either been rewritten, which is an error, or another cluster has taken over and lacks the
 * last entries of its predecessor. The position names its cluster, which distinguishes the two
 * cases. After a takeover, the feed returns to the entry that records it, and continues from there.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/clock.h"
#include "cli/audit/audit_log.h"
#include "cli/audit/cursor.h"
#include "cli/audit/feed_lines.h"
#include "storage/audit/event.h"

#define POLL_MS 500

struct follower {
    struct sr_remote *remote;
    const struct sr_audit_checkpoint *checkpoint;
    struct audit_follow *feed;
    struct audit_position end; /* of the block that is being printed */
    bool has_diverged;         /* the log does not continue the position */
    bool has_polled;           /* so the checkpoint may be that of an earlier cluster */
};

static atomic_bool is_stopping;

static void stop(int signal)
{
    (void)signal;
    atomic_store(&is_stopping, true);
}

static int fail_diverged(struct follower *follower, struct sr_err *err)
{
    follower->has_diverged = true;
    return sr_audit_corrupt(err, follower->feed->position.link.number,
                            "the cluster's log does not match this position, and records no "
                            "takeover that explains it; after one, continue with --after NUMBER");
}

/* ---- Reading ---- */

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

/* Sets @ret to the next blocks, which are valid until the next call. SR_NOT_FOUND: there is none
 * yet. SR_NETWORK: no node or target is available. SR_LIMIT: the nodes no longer have them. */
static int read_page(struct follower *follower, Strongroom__V1__AuditReadRequest *request,
                     struct sr_reader *ret, struct sr_err *err)
{
    enum sr_grpc_code code = SR_GRPC_OK;
    const Strongroom__V1__AuditReadResponse *response = NULL;
    request->with_moved = true; /* release 0.9.0 ignores it */
    do {
        sr_arena_reset(&follower->remote->arena);
        response = (const void *)sr_remote_call(follower->remote, SR_METHOD_AUDIT_READ, REMOTE_READ,
                                                &request->base, &code, err);
    } while (response != NULL && response->in_progress);
    if (code == SR_GRPC_OUT_OF_RANGE) {
        return fail_diverged(follower, err);
    }
    if (response == NULL) {
        bool is_transient = code == SR_GRPC_UNAVAILABLE || code == SR_GRPC_DEADLINE_EXCEEDED ||
                            code == SR_GRPC_RESOURCE_EXHAUSTED;
        return err->status = is_transient              ? SR_NETWORK
                             : code == SR_GRPC_ABORTED ? SR_LIMIT
                                                       : SR_REJECTED;
    }
    keep_endpoint(follower->remote);
    if (response->gap != NULL) {
        return sr_err_set(err, response->gap->is_outage ? SR_NETWORK : SR_LIMIT,
                          "the moved entries %" PRIu64 " to %" PRIu64 " cannot be read: %s",
                          request->after + 1, response->gap->last_entry, response->gap->cause);
    }
    /* A successor that has the position's entry continues it without a new checkpoint. */
    follower->end.cluster_id = response->header != NULL ? response->header->cluster_id : 0;
    *ret = sr_reader_of(response->blocks.data, response->blocks.len);
    return ret->size > 0 ? SR_OK : SR_NOT_FOUND;
}

static int read_block(struct sr_reader *page, uint64_t after, struct sr_audit_block *ret,
                      struct sr_err *err)
{
    return sr_audit_block_read(page, ret) && ret->end.number > after
               ? SR_OK
               : sr_audit_corrupt(err, after + 1, "truncated: the node did not return it");
}

/* ---- Following a takeover ---- */

struct fork_search {
    uint64_t cluster_id; /* of the position */
    uint64_t current_id; /* the cluster of the last takeover so far; 0: there was none */
    uint64_t entry;      /* of the takeover that superseded the position's cluster; 0: none */
};

static void note_takeover(void *arg, const struct sr_audit_entry *entry)
{
    struct fork_search *search = arg;
    SR_AUTO(sr_audit_event_close) struct sr_audit_event takeover;
    sr_audit_event_decode(entry, &takeover);
    if (search->entry != 0 || !sr_audit_event_is_takeover(&takeover)) {
        return;
    }
    /* If release 0.9.0 has restored a promoted cluster, the entry can name the cluster before the
     * promotion as its source. */
    if (takeover.from_cluster_id == search->cluster_id ||
        search->current_id == search->cluster_id) {
        search->entry = entry->number;
    }
    search->current_id = takeover.cluster_id;
}

/* Reads the takeovers in the nodes' log. Their index skips most other entries. */
static int find_fork(struct follower *follower, struct fork_search *search, struct sr_err *err)
{
    Strongroom__V1__AuditFilter filter =
        sr_audit_query_filter(&(struct sr_audit_query){0}, SR_AUDIT_TAKEOVER_OPERATIONS, 0);
    Strongroom__V1__AuditReadRequest request = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
    Strongroom__V1__AuditFilter *filters[] = {&filter};
    request.filters = filters;
    request.n_filters = 1;
    request.after = follower->checkpoint->prune_record.base.number;
    while (search->entry == 0 && request.after < follower->checkpoint->head.number) {
        struct sr_reader page = {0};
        int status = read_page(follower, &request, &page, err);
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        while (sr_reader_left(&page) > 0) {
            struct sr_audit_block block;
            SR_TRY(read_block(&page, request.after, &block, err));
            SR_TRY(sr_audit_block_each(&block, note_takeover, search, err));
            request.after = block.end.number;
        }
    }
    return SR_OK;
}

/* The numbers of the position's cluster mean nothing in its successor from the takeover on, so the
 * gap can start before the position. */
static int fail_moved_takeover(const struct follower *follower, struct sr_err *err)
{
    return sr_err_set(err, SR_LIMIT,
                      "cluster %016" PRIx64 " has taken over, so the entries from its takeover on "
                      "are new, even those before the position; entries up to %" PRIu64
                      " have expired or were moved",
                      follower->end.cluster_id, follower->checkpoint->prune_record.base.number);
}

/* Fails for a position whose next entry the nodes no longer have. */
static int fail_moved(struct follower *follower, struct sr_err *err)
{
    const struct audit_position *position = &follower->feed->position;
    if (position->cluster_id != 0) {
        SR_TRY(find_fork(follower, &(struct fork_search){.cluster_id = position->cluster_id}, err));
        if (follower->end.cluster_id != position->cluster_id) {
            return fail_moved_takeover(follower, err);
        }
    }
    return sr_err_set(err, SR_LIMIT,
                      "entries %" PRIu64 " to %" PRIu64 " have expired or were moved",
                      position->link.number + 1, follower->checkpoint->prune_record.base.number);
}

/* Moves a position that the log does not continue back to an entry that both logs have. SR_AGAIN:
 * that needs a new checkpoint. */
static int return_to_fork(struct follower *follower, struct sr_err *err)
{
    struct audit_position *position = &follower->feed->position;
    const struct sr_audit_checkpoint *checkpoint = follower->checkpoint;
    struct fork_search search = {.cluster_id = position->cluster_id};
    if (follower->has_polled) {
        return SR_AGAIN;
    }
    if (position->cluster_id == 0) {
        return fail_diverged(follower, err);
    }
    SR_TRY(find_fork(follower, &search, err));
    /* The checkpoint cannot supply this ID, because it keeps its own through a promotion. */
    uint64_t cluster_id = follower->end.cluster_id;
    if (cluster_id != position->cluster_id && search.entry == 0 &&
        sr_audit_checkpoint_omits_moved(checkpoint)) {
        return fail_moved_takeover(follower, err);
    }
    /* A takeover after the position has inherited its entry, and so cannot explain the mismatch. */
    if (cluster_id == position->cluster_id || search.current_id == 0 ||
        search.entry > position->link.number) {
        return fail_diverged(follower, err);
    }
    /* This cluster need not descend from that of the position: both can be restores of a third.
     * The logs may then differ from any entry on, so only a new start is sure to skip none. */
    uint64_t common = search.entry != 0 ? search.entry - 1 : checkpoint->prune_record.base.number;
    output_warning("cluster %016" PRIx64 " has replaced cluster %016" PRIx64
                   ", and lacks its entry %" PRIu64 "; continuing after entry %" PRIu64,
                   cluster_id, position->cluster_id, position->link.number, common);
    *position = (struct audit_position){.link.number = common, .cluster_id = cluster_id};
    follower->has_diverged = false;
    return SR_OK;
}

/* ---- Printing ---- */

static void print_entry(void *arg, const struct sr_audit_entry *entry)
{
    const struct follower *follower = arg;
    const struct audit_follow *feed = follower->feed;
    SR_AUTO(sr_audit_event_close) struct sr_audit_event event;
    sr_audit_event_decode(entry, &event);
    /* No filter hides a takeover, because the consumer must learn that numbers are used again. */
    bool is_wanted =
        sr_audit_query_matches(feed->query, entry) || sr_audit_event_is_takeover(&event);
    if (entry->number <= feed->position.link.number || !is_wanted) {
        return;
    }
    if (!output_is_json()) {
        audit_entry_print(entry);
        return;
    }
    struct audit_position position = follower->end;
    char text[AUDIT_POSITION_CHARS];
    position.link.number = entry->number;
    audit_feed_print(entry, audit_position_text(&position, text), feed->line_bytes_max);
}

/* Whether @block follows the entry at @link, or contains it. */
static bool continues(struct sr_audit_link link, const struct sr_audit_block *block)
{
    return block->first <= link.number
               ? memcmp(link.hash, block->end.hash, sizeof(link.hash)) == 0
               : sr_audit_link_advance(&link, block, &(struct sr_err){0}) == SR_OK;
}

/* Prints the next page, and advances the position. The errors are those of read_page. */
static int print_page(struct follower *follower, struct sr_err *err)
{
    Strongroom__V1__AuditReadRequest request = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
    struct audit_position *position = &follower->feed->position;
    struct sr_reader page = {0};
    request.after = position->link.number;
    SR_TRY(read_page(follower, &request, &page, err));
    while (sr_reader_left(&page) > 0) {
        struct sr_audit_block block;
        SR_TRY(read_block(&page, position->link.number, &block, err));
        if (position->has_hash && !continues(position->link, &block)) {
            return fail_diverged(follower, err);
        }
        follower->end.link = block.end;
        SR_TRY(sr_audit_block_each(&block, print_entry, follower, err));
        *position = follower->end;
    }
    if (fflush(stdout) != 0 || ferror(stdout)) {
        return sr_err_errno(err, SR_IO, errno, "write the entries");
    }
    const char *cursor_path = follower->feed->cursor_path;
    return cursor_path != NULL ? audit_cursor_save(cursor_path, position, err) : SR_OK;
}

/* Gives a feed without a position its first one, and checks the position against the checkpoint. */
static int start(struct follower *follower, struct sr_err *err)
{
    const struct sr_audit_checkpoint *checkpoint = follower->checkpoint;
    const struct sr_audit_link *base = &checkpoint->prune_record.base;
    struct audit_position *position = &follower->feed->position;
    if (position->link.number == 0) { /* a new cursor must not skip moved entries */
        position->link = follower->feed->cursor_path != NULL ? checkpoint->expiry.base : *base;
        position->has_hash = true;
    }
    if (position->link.number < base->number) {
        return fail_moved(follower, err);
    }
    if (position->link.number > checkpoint->head.number ||
        (position->has_hash && position->link.number == checkpoint->head.number &&
         !sr_audit_link_equal(&position->link, &checkpoint->head))) {
        return return_to_fork(follower, err);
    }
    return SR_OK;
}

int audit_follow(struct sr_remote *remote, const struct sr_audit_checkpoint *checkpoint,
                 struct audit_follow *feed, struct sr_err *err)
{
    struct follower follower = {
        .remote = remote, .checkpoint = checkpoint, .feed = feed, .end.has_hash = true};
    struct sigaction action = {.sa_handler = stop, .sa_flags = SA_RESTART | SA_RESETHAND};
    int status = start(&follower, err);
    bool was_available = true;

    (void)sigaction(SIGINT, &action, NULL); /* a page is printed and saved, or not at all */
    (void)sigaction(SIGTERM, &action, NULL);
    while (status == SR_OK && !atomic_load(&is_stopping) &&
           (feed->waits || feed->position.link.number < checkpoint->head.number)) {
        status = print_page(&follower, err);
        if (follower.has_diverged) {
            status = return_to_fork(&follower, err);
            continue;
        }
        follower.has_polled = true;
        if (feed->waits && status == SR_NETWORK && was_available) {
            output_warning("%s; retrying", err->text);
        }
        was_available = status != SR_NETWORK;
        if (status == SR_NOT_FOUND || (feed->waits && status == SR_NETWORK)) {
            (void)sr_clock_sleep(POLL_MS, &is_stopping);
            status = SR_OK;
        }
    }
    return status;
}
