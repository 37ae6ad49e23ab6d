/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches copies of the audit log from nodes, page by page, and reads exports.
 *
 * One node could present an edited log, so a verification compares the copies of all members. This
 * file gives each source the form of struct sr_audit_copy, and storage/audit/verify.c checks them:
 *
 *   1. The caller adds copies. A node's signed checkpoint fixes where its copy starts and ends.
 *   2. One copy is extended back over the entries that were moved to the backup targets. Either its
 *      node reads them there, or this process does, with the targets of --from.
 *   3. audit_log_verify fetches the blocks as the verification needs them.
 *
 * The cluster keeps running, so a move or a prune can remove entries between steps 1 and 3. That is
 * no corruption. A copy that can read the targets continues there, and any other fails with
 * SR_AGAIN.
 */
#include "node/report/audit_log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/json/object.h"
#include "base/list.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"

/* ---- Nodes ---- */

struct node_copy {
    struct sr_audit_copy copy;
    struct report_source *source;          /* calls only this node */
    struct sr_reader page;                 /* borrowed from the source */
    struct sr_audit_segment_reader *moved; /* for the targets of --from; or NULL */
    bool can_read_moved;                   /* the node can read its own targets, */
    bool reads_moved;                      /* and does so for this copy */
    struct audit_log *log;
    uint64_t member; /* 0 unless audit_log_add_members has added it */
};

static const void *call_node(struct report_source *source, enum sr_method_id method,
                             const ProtobufCMessage *request, struct sr_err *err)
{
    enum sr_grpc_code code = SR_GRPC_OK;
    const void *response = source->operations->call(source, method, request, &code, err);
    if (response == NULL) {
        err->status = code == SR_GRPC_DATA_LOSS || code == SR_GRPC_OUT_OF_RANGE ? SR_CORRUPT
                      : code == SR_GRPC_ABORTED                                 ? SR_AGAIN
                                                                                : SR_REJECTED;
    }
    return response;
}

static const Strongroom__V1__AuditStatusResponse *fetch_status(struct report_source *source,
                                                               struct sr_err *err)
{
    Strongroom__V1__AuditStatusRequest request = STRONGROOM__V1__AUDIT_STATUS_REQUEST__INIT;
    return call_node(source, SR_METHOD_AUDIT_STATUS, &request.base, err);
}

/* Finds the entries that were moved after the node returned its checkpoint. SR_AGAIN: there are
 * none. */
static int find_newly_moved(struct node_copy *node, uint64_t at, struct sr_err *err)
{
    const Strongroom__V1__AuditStatusResponse *response = fetch_status(node->source, err);
    SR_AUTO(sr_audit_checkpoint_close) struct sr_audit_checkpoint now = {0};
    if (response == NULL) {
        return err->status;
    }
    SR_TRY(sr_audit_checkpoint_open(sr_bytes_from(response->checkpoint), &now, err));
    return now.expiry.base.number <= at && at < now.prune_record.base.number
               ? sr_audit_segments_find(node->moved, at, &now.prune_record.base, err)
               : sr_err_set(err, SR_AGAIN, "the node no longer has the next entry");
}

/* Every copy returns the block at each copy's head, so that they can be compared there. */
static uint64_t next_head(const struct audit_log *log, uint64_t after)
{
    uint64_t next = UINT64_MAX;
    for (size_t i = 0; i < log->count; i++) {
        uint64_t head = log->copies[i]->checkpoint.head.number;
        next = head > after && head < next ? head : next;
    }
    return next;
}

/* Notes that the node cannot read the entries after @after that @gap describes. */
static int skip_gap(struct node_copy *node, uint64_t after, const Strongroom__V1__AuditGap *gap,
                    struct sr_err *err)
{
    struct audit_log *log = node->log;
    /* A gap that does not advance would make fetch_page repeat its request forever. */
    if (gap->last_entry <= after) {
        return sr_audit_corrupt(err, after + 1, "truncated: the node did not return it");
    }
    (void)sr_err_set(err, SR_NETWORK, "audit entries %" PRIu64 " to %" PRIu64 ": %s", after + 1,
                     gap->last_entry, gap->cause);
    struct audit_unreadable skipped = {after, gap->last_entry, *err};
    skipped.cause.status = gap->is_corrupt ? SR_CORRUPT : SR_NETWORK;
    sr_buf_append(&log->unreadable, &skipped, sizeof(skipped));
    /* Entries that were moved since the checkpoint can include its head. */
    if (!log->skips_gaps || gap->last_entry >= node->copy.checkpoint.head.number) {
        return SR_NETWORK;
    }
    if (log->warn != NULL) {
        log->warn("skipped %s", err->text);
    }
    node->copy.has_gaps = true;
    return SR_OK;
}

static int fetch_page(struct node_copy *node, uint64_t after, struct sr_err *err)
{
    Strongroom__V1__AuditReadRequest request = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
    request.after = after;
    request.filters = node->log->filter_list;
    request.n_filters = node->log->filter_count;
    request.with_moved = node->reads_moved;
    for (;;) {
        if (node->source->operations->show_progress != NULL) {
            node->source->operations->show_progress("reading the audit log after entry %" PRIu64,
                                                    request.after);
        }
        request.until = next_head(node->log, request.after);
        const Strongroom__V1__AuditReadResponse *response =
            call_node(node->source, SR_METHOD_AUDIT_READ, &request.base, err);
        if (response == NULL) {
            /* The report can then try again without this member. */
            node->log->failure = (struct audit_failure){node->member, *err};
            return err->status;
        }
        if (node->reads_moved && response->gap != NULL) {
            SR_TRY(skip_gap(node, request.after, response->gap, err));
            request.after = response->gap->last_entry;
        } else if (!node->reads_moved || !response->in_progress) {
            node->page = sr_reader_of(response->blocks.data, response->blocks.len);
            return SR_OK;
        }
    }
}

static int next_from_node(struct node_copy *node, uint64_t after, struct sr_audit_block *ret,
                          struct sr_err *err)
{
    /* The first block of a response must continue the chain. */
    node->copy.is_filtered = node->log->filter_count > 0 && sr_reader_left(&node->page) > 0;
    if (sr_reader_left(&node->page) == 0) {
        SR_TRY(fetch_page(node, after, err));
    }
    if (!sr_audit_block_read(&node->page, ret)) {
        return sr_audit_corrupt(err, after + 1, "truncated: the node did not return it");
    }
    /* The block after a jump cannot be verified. It only provides the hash for the next one. */
    return node->copy.is_filtered && ret->first > after + 1
               ? audit_log_check_excluded(node->log, ret, err)
               : SR_OK;
}

/* SR_NOT_FOUND: the remaining moved entries are in a gap, which is skipped. */
static int next_in_segments(struct node_copy *node, uint64_t after, struct sr_audit_block *ret,
                            struct sr_err *err)
{
    int status = sr_audit_segments_next(node->moved, after, ret, err);
    node->copy.is_filtered = node->moved->is_filtered;
    node->copy.has_gaps = node->moved->missing > 0;
    if (node->copy.has_gaps && !node->log->skips_gaps) {
        *err = node->moved->gap;
        return err->status;
    }
    if (status == SR_OK && node->moved->is_excerpt) {
        return audit_log_check_excluded(node->log, ret, err);
    }
    return status == SR_NOT_FOUND && !node->copy.has_gaps
               ? sr_audit_corrupt(err, after + 1, "truncated: its segment ends before it")
               : status;
}

static int read_node_block(struct sr_audit_copy *copy, struct sr_audit_block *ret,
                           struct sr_err *err)
{
    struct node_copy *node = sr_container(copy, struct node_copy, copy);
    /* The next block is in the segments or on the node, and a move can shift that boundary during
     * the search. Each pass tries the side that should have it now. */
    for (uint64_t after = copy->at.number;; after = node->moved->until) {
        if (node->moved == NULL || after >= node->moved->until) {
            int status = next_from_node(node, after, ret, err);
            if (status != SR_AGAIN || node->moved == NULL) {
                return status;
            }
            if (find_newly_moved(node, after, err) != SR_OK) {
                return err->status;
            }
        }
        int status = next_in_segments(node, after, ret, err);
        if (status != SR_NOT_FOUND) {
            return status;
        }
    }
}

void audit_log_add_targets(struct audit_log *log)
{
    sr_check(log->count > 0);
    struct sr_audit_copy *copy = log->copies[log->count - 1];
    if (log->moved.target_count > 0) {
        sr_container(copy, struct node_copy, copy)->moved = &log->moved;
        log->moved_until = copy->checkpoint.prune_record.base;
        log->moved.prefix_id = copy->checkpoint.message->cluster_id;
        copy->checkpoint.prune_record = copy->checkpoint.expiry;
    }
}

void audit_log_add_moved(struct audit_log *log, const char *preferred)
{
    struct node_copy *reader = NULL;
    audit_log_add_targets(log);
    for (size_t i = 0; log->moved.target_count == 0 && i < log->count; i++) {
        struct node_copy *node = sr_container(log->copies[i], struct node_copy, copy);
        if (log->copies[i]->next != read_node_block || !node->can_read_moved) {
            continue;
        }
        /* The others need no moved entries, unless a move overtakes them while they wait. */
        node->reads_moved = true;
        if (reader == NULL || (preferred != NULL && strcmp(node->copy.name, preferred) == 0)) {
            reader = node;
        }
    }
    if (reader != NULL) {
        reader->copy.checkpoint.prune_record = reader->copy.checkpoint.expiry;
    }
}

static int find_moved(struct audit_log *log, struct sr_err *err)
{
    const struct sr_audit_checkpoint *checkpoint = &log->copies[log->count - 1]->checkpoint;
    struct sr_audit_filters filters = {log->filter_list, log->filter_count};
    uint64_t after = checkpoint->expiry.base.number;
    struct sr_err why = {0};
    SR_TRY(sr_audit_segments_find(&log->moved, after, &log->moved_until, err));
    /* Without the indexes, the search is only slower, so their loss is no error. */
    if ((filters.count > 0 || log->checks_indexes) &&
        sr_audit_segments_filter(&log->moved, after, sr_bytes_from(checkpoint->message->index_hash),
                                 filters, &why) != SR_OK &&
        log->warn != NULL) {
        log->warn("reading older segments without their indexes: %s", why.text);
    }
    return SR_OK;
}

static json_t *policy_json(const Strongroom__V1__AuditPolicy *policy)
{
    json_t *reads = json_array();
    for (size_t i = 0; policy != NULL && i < policy->n_read_prefixes; i++) {
        json_array_append_new(reads, json_string(policy->read_prefixes[i]));
    }
    bool is_on = policy != NULL && policy->enabled;
    return json_pack("{sb so sI}", "enabled", is_on, "read_prefixes", reads, "retention_ms",
                     is_on ? (json_int_t)policy->retention_ms : 0);
}

static int fail_too_many_copies(struct sr_err *err)
{
    return sr_err_set(err, SR_LIMIT, "more than %d copies", AUDIT_COPIES_MAX);
}

/* json_sprintf fails on text that is not UTF-8, and the problem would then go unreported. */
__attribute__((format(printf, 1, 2))) static json_t *format_problem(const char *format, ...)
{
    char text[2 * SR_ERR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    return sr_json_string(text);
}

static void add_checks(struct audit_log *log, const char *node,
                       const Strongroom__V1__AuditStatusResponse *response)
{
    uint64_t oldest_ms = 0;
    for (size_t i = 0; i < response->n_targets; i++) {
        const Strongroom__V1__AuditTargetCheck *check = response->targets[i];
        if (check->missing > 0) {
            json_array_append_new(
                log->lost,
                format_problem(
                    "%" PRIu64
                    " moved entries are missing or corrupt at target %s, according to %s",
                    check->missing, check->target, node));
        }
        if (check->failed) {
            json_array_append_new(log->unchecked, format_problem("%s cannot read them at target %s",
                                                                 node, check->target));
        }
        oldest_ms = i == 0 || check->checked_ms < oldest_ms ? check->checked_ms : oldest_ms;
    }
    log->checked_ms = oldest_ms > log->checked_ms ? oldest_ms : log->checked_ms;
}

const char *audit_log_unchecked(const struct audit_log *log)
{
    if (!log->has_moved) {
        return NULL;
    }
    if (json_array_size(log->unchecked) > 0) {
        return json_string_value(json_array_get(log->unchecked, 0));
    }
    return log->checked_ms == 0 ? "no member has checked them at a backup target" : NULL;
}

int audit_log_add_source(struct audit_log *log, struct report_source *source, struct sr_err *err)
{
    const Strongroom__V1__AuditStatusResponse *response = fetch_status(source, err);
    if (response == NULL || log->count == AUDIT_COPIES_MAX) {
        return response == NULL ? err->status : fail_too_many_copies(err);
    }
    if (log->policy == NULL) {
        log->policy = policy_json(response->policy);
        log->lost = json_array();
        log->unchecked = json_array();
        sr_buf_append(&log->checkpoint, response->checkpoint.data, response->checkpoint.len);
    }
    if (response->checkpoint.len == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "%s has no audit log",
                          source->operations->name(source));
    }
    struct node_copy *node = sr_zalloc(sizeof(*node));
    /* @source may have several endpoints, but the blocks must come from the node whose checkpoint
     * this is. */
    node->source = source->operations->open_responder(source);
    node->copy.name = source->operations->name(node->source);
    log->warn = source->operations->warn;
    node->log = log;
    node->can_read_moved = response->reads_moved;
    node->copy.next = read_node_block;
    node->copy.is_current = true;
    add_checks(log, node->copy.name, response);
    /* The log owns the copy from here on, and also frees it if the checkpoint is invalid. */
    log->copies[log->count++] = &node->copy;
    SR_TRY(
        sr_audit_checkpoint_open(sr_bytes_from(response->checkpoint), &node->copy.checkpoint, err));
    log->has_moved |=
        log->moved.target_count == 0 && sr_audit_checkpoint_omits_moved(&node->copy.checkpoint);
    return SR_OK;
}

static int add_member(struct audit_log *log, struct report_source *source, uint64_t id,
                      struct sr_err *err)
{
    const struct audit_failure *excluded = (const void *)log->excluded.data;
    for (size_t i = 0; i < log->excluded.size / sizeof(*excluded); i++) {
        if (excluded[i].member == id) {
            return sr_err_set(err, SR_REJECTED, "%s", excluded[i].err.text);
        }
    }
    SR_TRY(audit_log_add_source(log, source, err));
    sr_container(log->copies[log->count - 1], struct node_copy, copy)->member = id;
    return SR_OK;
}

int audit_log_add_members(struct audit_log *log, struct report_source *source, struct sr_err *err)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *response =
        call_node(source, SR_METHOD_ETCD_CLUSTER_MEMBER_LIST, &request.base, err);
    size_t before = log->count;
    int status =
        response == NULL ? err->status : sr_err_set(err, SR_REJECTED, "no member has an address");
    log->unreachable = json_array();
    for (size_t i = 0; response != NULL && status != SR_CORRUPT && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        if (member->n_clienturls == 0) {
            continue; /* it has never started */
        }
        struct report_source *one = source->operations->open_member(
            source, member->id, member->clienturls, member->n_clienturls);
        status = add_member(log, one, member->id, err);
        if (status != SR_OK) {
            json_array_append_new(log->unreachable,
                                  format_problem("%s: %s", member->name, err->text));
        }
        report_source_close(one);
    }
    /* A member that is down only leaves fewer copies to compare. A corrupt checkpoint is a finding,
     * which the success of the others must not hide. */
    return status != SR_CORRUPT && log->count > before ? SR_OK : status;
}

/* ---- Files ---- */

int audit_log_add_file(struct audit_log *log, const char *path, struct sr_err *err)
{
    if (log->count == AUDIT_COPIES_MAX) {
        return fail_too_many_copies(err);
    }
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return sr_err_set(err, SR_IO, "open %s: %s", path, strerror(errno));
    }
    struct sr_audit_export *export = sr_zalloc(sizeof(*export));
    log->copies[log->count++] = &export->copy;
    return sr_audit_export_open(file, path, export, err);
}

/* ---- All copies ---- */

/* Verifies the members' copies if @of_members, and otherwise those that are not verified yet. */
static int verify_copies(struct audit_log *log, bool of_members, struct sr_audit_check check,
                         struct sr_err *err)
{
    struct sr_audit_copy *copies[AUDIT_COPIES_MAX];
    for (size_t i = 0; i < log->count; i++) {
        bool is_member = log->copies[i]->is_current;
        /* The last copy is read again, because it is the one that the moved entries extend. */
        bool is_done = is_member && log->has_compared_members && i + 1 < log->count;
        if (of_members ? is_member : !is_done) {
            copies[check.copy_count++] = log->copies[i];
        }
    }
    check.copies = copies;
    check.anchors = (void *)log->anchors.data;
    check.anchor_count = log->anchors.size / sizeof(struct sr_audit_anchor);
    return sr_audit_verify(&check, err);
}

int audit_log_compare_members(struct audit_log *log, struct sr_err *err)
{
    log->has_compared_members =
        log->moved.target_count > 0 && log->count > 1 && log->copies[log->count - 2]->is_current;
    return log->has_compared_members ? verify_copies(log, true, (struct sr_audit_check){0}, err)
                                     : SR_OK;
}

int audit_log_verify(struct audit_log *log,
                     int (*each)(void *arg, const struct sr_audit_block *block, struct sr_err *err),
                     void *arg, struct sr_err *err)
{
    sr_buf_clear(&log->unreadable);
    if (log->moved.target_count > 0) {
        SR_TRY(find_moved(log, err));
    }
    return verify_copies(log, false, (struct sr_audit_check){.each = each, .arg = arg}, err);
}

void audit_log_close(struct audit_log *log)
{
    for (size_t i = 0; i < log->count; i++) {
        struct sr_audit_copy *copy = log->copies[i]; /* the first field of either struct */
        if (copy->next == read_node_block) {
            sr_audit_checkpoint_close(&copy->checkpoint);
            report_source_close(sr_container(copy, struct node_copy, copy)->source);
        } else {
            sr_audit_export_close(sr_container(copy, struct sr_audit_export, copy));
        }
        sr_free(copy);
    }
    for (size_t i = 0; i < SR_AUDIT_SOURCES_MAX; i++) {
        sr_target_close(log->moved.targets[i]);
        sr_recovery_private_free(log->moved.keys[i]);
    }
    sr_audit_segments_close(&log->moved);
    sr_buf_close(&log->excluded);
    sr_buf_close(&log->unreadable);
    sr_buf_close(&log->anchors);
    sr_buf_close(&log->signers);
    sr_buf_close(&log->checkpoint);
    json_decref(log->policy);
    json_decref(log->unreachable);
    json_decref(log->lost);
    json_decref(log->unchecked);
}
