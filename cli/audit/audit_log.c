/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches copies of the audit log from nodes, page by page, and reads exports and manifests.
 */
#include "cli/audit/audit_log.h"

#include <errno.h>
#include <fts.h>
#include <inttypes.h>
#include <string.h>

#include "base/list.h"
#include "cli/backup/source.h"
#include "cli/util/input.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"
#include "storage/backup/manifest.h"
#include "storage/encryption/signed.h"

/* The timestamps of a manifest and a checkpoint may come from different nodes. */
#define CLOCK_SKEW_MS 5000

/* ---- Options ---- */

const struct command_option audit_moved_options[] = {
    OPTION("--from URL",
           "include the audit entries that were moved to this backup target; repeatable",
           .max_count = SR_AUDIT_SOURCES_MAX),
    OPTION("--recovery-key FILE", "a private key that decrypts moved entries; repeatable",
           .max_count = SR_AUDIT_SOURCES_MAX),
    {0}};

const struct command_option audit_scan_options[] = {
    OPTION("--full-scan",
           "read the entire audit log instead of its index, to prove that no entry is omitted"),
    {0}};

int audit_log_parse(struct audit_log *log, const struct command_context *ctx)
{
    struct sr_audit_segment_reader *moved = &log->moved;
    struct source source = {0};
    struct sr_err err = {0};
    const char *path = NULL;
    log->scans_all = option_is_set(ctx, "--full-scan");
    if (option_is_set(ctx, "--from") != option_is_set(ctx, "--recovery-key")) {
        return command_usage(ctx, "--from and --recovery-key require each other");
    }
    if (source_parse(ctx, &source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    source.flags.profile = NULL; /* here, --profile names the cluster */
    while ((path = option_at(ctx, "--recovery-key", moved->key_count)) != NULL) {
        if (sr_recovery_private_read(path, &moved->keys[moved->key_count++], &err) != SR_OK) {
            return output_failure(ctx->command, EXIT_FAILED,
                                  "specify the file of a private recovery key", "%s", err.text);
        }
    }
    while ((source.flags.url = option_at(ctx, "--from", moved->target_count)) != NULL) {
        if (source_open_target(&source, &moved->targets[moved->target_count++], &err) != SR_OK) {
            return output_failure(ctx->command, EXIT_FAILED, "check --from, and try again", "%s",
                                  err.text);
        }
    }
    return EXIT_DONE;
}

/* ---- Nodes ---- */

struct node_copy {
    struct sr_audit_copy copy;
    struct sr_remote remote;               /* calls only this node */
    struct sr_reader page;                 /* allocated in the remote's arena */
    struct sr_audit_segment_reader *moved; /* NULL: the copy does not include moved entries */
    struct audit_log *log;
};

static void *call_node(struct sr_remote *remote, enum sr_method_id method,
                       const ProtobufCMessage *request, struct sr_err *err)
{
    enum sr_grpc_code code = SR_GRPC_OK;
    void *response = sr_remote_call(remote, method, REMOTE_READ, request, &code, err);
    if (response == NULL) {
        err->status = code == SR_GRPC_DATA_LOSS || code == SR_GRPC_OUT_OF_RANGE ? SR_CORRUPT
                      : code == SR_GRPC_ABORTED                                 ? SR_AGAIN
                                                                                : SR_REJECTED;
    }
    return response;
}

static const Strongroom__V1__AuditStatusResponse *fetch_status(struct sr_remote *remote,
                                                               struct sr_err *err)
{
    Strongroom__V1__AuditStatusRequest request = STRONGROOM__V1__AUDIT_STATUS_REQUEST__INIT;
    return call_node(remote, SR_METHOD_AUDIT_STATUS, &request.base, err);
}

/* Finds the entries that were moved after the node returned its checkpoint. SR_AGAIN: there are
 * none. */
static int find_newly_moved(struct node_copy *node, uint64_t at, struct sr_err *err)
{
    const Strongroom__V1__AuditStatusResponse *response = fetch_status(&node->remote, err);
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

static int next_in_database(struct node_copy *node, uint64_t after, struct sr_audit_block *ret,
                            struct sr_err *err)
{
    /* The first block of a response must continue the chain. */
    node->copy.is_filtered = node->log->filter_count > 0 && sr_reader_left(&node->page) > 0;
    if (sr_reader_left(&node->page) == 0) {
        Strongroom__V1__AuditReadRequest request = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
        request.after = after;
        request.until = next_head(node->log, after);
        request.filters = node->log->filter_list;
        request.n_filters = node->log->filter_count;
        progress_show("reading the audit log after entry %llu", (unsigned long long)after);
        sr_arena_reset(&node->remote.arena);
        const Strongroom__V1__AuditReadResponse *response =
            call_node(&node->remote, SR_METHOD_AUDIT_READ, &request.base, err);
        if (response == NULL) {
            return err->status;
        }
        node->page = sr_reader_of(response->blocks.data, response->blocks.len);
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
    for (uint64_t after = copy->at.number;; after = node->moved->until) {
        if (node->moved == NULL || after >= node->moved->until) {
            int status = next_in_database(node, after, ret, err);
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

void audit_log_add_moved(struct audit_log *log)
{
    struct sr_audit_copy *copy = log->copies[log->count - 1];
    if (log->moved.target_count > 0) {
        sr_container(copy, struct node_copy, copy)->moved = &log->moved;
        log->moved_until = copy->checkpoint.prune_record.base;
        log->moved.prefix_id = copy->checkpoint.message->cluster_id;
        copy->checkpoint.prune_record = copy->checkpoint.expiry;
    }
}

static int find_moved(struct audit_log *log, struct sr_err *err)
{
    const struct sr_audit_checkpoint *checkpoint = &log->copies[log->count - 1]->checkpoint;
    struct sr_audit_filters filters = {log->filter_list, log->filter_count};
    uint64_t after = checkpoint->expiry.base.number;
    struct sr_err why = {0};
    SR_TRY(sr_audit_segments_find(&log->moved, after, &log->moved_until, err));
    if ((filters.count > 0 || log->checks_indexes) &&
        sr_audit_segments_filter(&log->moved, after, sr_bytes_from(checkpoint->message->index_hash),
                                 filters, &why) != SR_OK) {
        output_warning("reading older segments without their indexes: %s", why.text);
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

static void add_checks(struct audit_log *log, const char *node,
                       const Strongroom__V1__AuditStatusResponse *response)
{
    uint64_t oldest_ms = 0;
    for (size_t i = 0; i < response->n_targets; i++) {
        const Strongroom__V1__AuditTargetCheck *check = response->targets[i];
        if (check->missing > 0) {
            json_array_append_new(
                log->lost,
                json_sprintf("%" PRIu64
                             " moved entries are missing or corrupt at target %s, according to %s",
                             check->missing, check->target, node));
        }
        if (check->failed) {
            json_array_append_new(log->unchecked, json_sprintf("%s cannot read them at target %s",
                                                               node, check->target));
        }
        oldest_ms = i == 0 || check->checked_ms < oldest_ms ? check->checked_ms : oldest_ms;
    }
    log->checked_ms = oldest_ms > log->checked_ms ? oldest_ms : log->checked_ms;
}

const char *audit_log_unchecked(const struct audit_log *log)
{
    const struct sr_audit_copy *last = log->copies[log->count - 1];
    if (!last->is_current || !sr_audit_checkpoint_omits_moved(&last->checkpoint)) {
        return NULL;
    }
    if (json_array_size(log->unchecked) > 0) {
        return json_string_value(json_array_get(log->unchecked, 0));
    }
    return log->checked_ms == 0 ? "no member has checked them at a backup target" : NULL;
}

int audit_log_add_node(struct audit_log *log, struct sr_remote *remote, struct sr_err *err)
{
    const Strongroom__V1__AuditStatusResponse *response = fetch_status(remote, err);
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
        return sr_err_set(err, SR_NOT_FOUND, "%s has no audit log", remote->last_endpoint);
    }
    struct node_copy *node = sr_zalloc(sizeof(*node));
    sr_remote_open_like(&node->remote, remote);
    sr_remote_redirect(&node->remote, &remote->client_url, 1);
    node->copy.name = node->remote.endpoints[0];
    node->log = log;
    node->copy.next = read_node_block;
    node->copy.is_current = true;
    add_checks(log, node->copy.name, response);
    log->copies[log->count++] = &node->copy;
    return sr_audit_checkpoint_open(sr_bytes_from(response->checkpoint), &node->copy.checkpoint,
                                    err);
}

int audit_log_add_members(struct audit_log *log, struct sr_remote *remote, struct sr_err *err)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *response =
        call_node(remote, SR_METHOD_ETCD_CLUSTER_MEMBER_LIST, &request.base, err);
    size_t before = log->count;
    int status =
        response == NULL ? err->status : sr_err_set(err, SR_REJECTED, "no member has an address");
    log->unreachable = json_array();
    for (size_t i = 0; response != NULL && status != SR_CORRUPT && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        struct sr_remote one = {0};
        if (member->n_clienturls == 0) {
            continue; /* it has never started */
        }
        sr_remote_open_like(&one, remote);
        sr_remote_redirect(&one, member->clienturls, member->n_clienturls);
        status = audit_log_add_node(log, &one, err);
        if (status != SR_OK) {
            json_array_append_new(log->unreachable,
                                  json_sprintf("%s: %s", member->name, err->text));
            remote->hint = one.hint;
        }
        sr_remote_close(&one);
    }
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

static int add_manifest(struct audit_log *log, const char *path, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    SR_TRY_PREFIX(input_read(path, SR_SIGNED_BYTES_MAX, &file, err), err, "%s", path);
    SR_TRY_PREFIX(
        sr_manifest_open(sr_buf_bytes(&file), &(struct sr_manifest_expect){0}, &manifest, err), err,
        "%s", path);
    if (manifest->body->audit_until > 0) {
        struct sr_audit_anchor anchor = {.link.number = manifest->body->audit_until,
                                         .time_ms = manifest->body->finished_ms + CLOCK_SKEW_MS};
        memcpy(anchor.link.hash, manifest->body->audit_hash.data, SR_AUDIT_HASH_BYTES);
        sr_buf_append(&log->anchors, &anchor, sizeof(anchor));
        if (anchor.link.number > log->newest_anchor) {
            log->newest_anchor = anchor.link.number;
            sr_fingerprint(manifest->public_key, log->newest_signer);
        }
        if (log->signers.size == 0 || memmem(log->signers.data, log->signers.size,
                                             manifest->public_key, SR_SIGNING_BYTES) == NULL) {
            sr_buf_append(&log->signers, manifest->public_key, SR_SIGNING_BYTES);
        }
    }
    return SR_OK;
}

int audit_log_add_manifests(struct audit_log *log, char *path, struct sr_err *err)
{
    FTS *walk = fts_open((char *[]){path, NULL}, FTS_LOGICAL, NULL);
    const FTSENT *found = NULL;
    size_t before = log->anchors.size;
    if (walk == NULL) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    int status = SR_OK;
    while (status == SR_OK && (found = fts_read(walk)) != NULL) {
        const char *end = strrchr(found->fts_name, '.');
        if (found->fts_info == FTS_DNR || found->fts_info == FTS_ERR ||
            (found->fts_info == FTS_NS && found->fts_errno != ENOENT)) {
            status = sr_err_errno(err, SR_IO, found->fts_errno, "read %s", found->fts_path);
        } else if (found->fts_info == FTS_F &&
                   (found->fts_level == 0 || (end != NULL && strcmp(end, ".srm") == 0))) {
            status = add_manifest(log, found->fts_path, err);
        }
    }
    (void)fts_close(walk);
    SR_TRY(status);
    return log->anchors.size == before
               ? sr_err_set(err, SR_INVALID, "%s: no manifest contains a head of the audit log",
                            path)
               : SR_OK;
}

/* ---- All copies ---- */

/* Verifies the members' copies if @of_members, and otherwise those that are not verified yet. */
static int verify_copies(struct audit_log *log, bool of_members, struct sr_audit_check check,
                         struct sr_err *err)
{
    struct sr_audit_copy *copies[AUDIT_COPIES_MAX];
    for (size_t i = 0; i < log->count; i++) {
        bool is_member = log->copies[i]->is_current;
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
            sr_remote_close(&sr_container(copy, struct node_copy, copy)->remote);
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
    sr_buf_close(&log->anchors);
    sr_buf_close(&log->signers);
    sr_buf_close(&log->checkpoint);
    json_decref(log->policy);
    json_decref(log->unreachable);
    json_decref(log->lost);
    json_decref(log->unchecked);
}
