/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover export-lost` (decision 0119).
 *
 * In a promotion, the standbys of another region become a new cluster, the successor. It continues
 * the log of the most advanced standby, the source. Standbys can lag, so an old member may have
 * acknowledged writes that the successor lacks. Only the application can decide what to do with
 * them, so this command prints them for review:
 *
 * 1. Open the stopped member's directory, and find the promotion in its lineage file, or else query
 *    the new cluster.
 * 2. Check that the member can never serve again, and apply the rest of its log.
 * 3. Find the last revision that both clusters have.
 * 4. Print the writes after it, and then the audit entries.
 *
 * Where that revision is uncertain, the earlier one is used. The export may then have writes that
 * the successor has too, which is safer than omitting lost ones. It lacks the versions that this
 * member has compacted, and warns of that.
 */
#include <inttypes.h>

#include "base/rfc3339.h"
#include "cli/audit/audit_log.h"
#include "cli/core/command.h"
#include "cli/kv/blob.h"
#include "cli/util/outfile.h"
#include "cli/util/progress.h"
#include "node/datadir/destination.h"
#include "node/datadir/recovery_source.h"
#include "node/failover/startup.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/watch.pb-c.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/view.h"
#include "storage/state/blob/read.h"
#include "storage/state/history/time_search.h"
#include "storage/state/watch/events.h"

struct lost {
    struct command_context *ctx;
    struct sr_recovery_source source;
    struct sr_datadir dir; /* only its path, IDs, and lineage */
    const Strongroom__Promotion *promotion;
    struct sr_view *view;
    FILE *out;
    int64_t after;        /* the last revision that the successor is known to have */
    uint64_t audit_after; /* likewise, the last audit entry */
    uint64_t writes;
    uint64_t audit_entries;
    struct sr_err err;
};

/* ---- Writes ---- */

static struct strongroom_bytes bytes_of(ProtobufCBinaryData data)
{
    return (struct strongroom_bytes){(const char *)data.data, data.len};
}

static void print_event(struct lost *lost, const struct sr_watch_event *event,
                        const struct sr_buf *packed)
{
    /* The iterator is the one that serves watchers, so it returns the decrypted event as a packed
     * watch response. */
    Etcdserverpb__WatchResponse *response =
        etcdserverpb__watch_response__unpack(NULL, packed->size, packed->data);
    const Mvccpb__KeyValue *record = response->events[0]->kv;
    const Mvccpb__KeyValue *previous = response->events[0]->prev_kv;
    char time[SR_RFC3339_CHARS];
    const char *type = event->is_delete ? "delete" : "put";
    /* A request to erase a subject (a person) hides its records, and a cancellation restores them.
     * Those events are printed without a value, because no client has written the record. */
    if (event->is_of_marker) {
        type = event->is_delete ? "hide" : "restore";
    }
    json_t *object = json_pack("{ss sI ss}", "type", type, "revision", (json_int_t)event->revision,
                               "time", sr_rfc3339_text(event->time_ms, time));
    text_to_json(object, "key", bytes_of(record->key));
    if (!event->is_delete && !event->is_of_marker) {
        text_to_json(object, "value", bytes_of(record->value));
    }
    if (record->lease != 0) {
        json_object_set_new(object, "lease", text_json_lease((uint64_t)record->lease));
    }
    if (previous != NULL) {
        text_to_json(object, "previous_value", bytes_of(previous->value));
    }
    output_object_to(lost->out, object);
    lost->writes++;
    sr_message_free(response);
}

/* Prints the data of @event, if it puts a blob. The record of a blob has only a descriptor, and its
 * content is in separate chunks. */
static int print_blob(struct lost *lost, const struct sr_watch_event *event)
{
    if (event->is_of_marker) {
        return SR_OK;
    }
    const struct strongroom_record record = {.key = bytes_of(sr_binary_from(event->key)),
                                             .mod_revision = event->revision};
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf data = {0};
    int status =
        sr_blob_find(lost->view, event->key, &(int64_t){event->revision}, &blob, &lost->err);
    for (uint32_t i = 0; status == SR_OK && i < sr_blob_chunk_count(&blob); i++) {
        SR_TRY(sr_blob_read_chunk(lost->view, &blob, event->revision, i, &data, &lost->err));
        blob_export_line(lost->out, &record, (int64_t)(i * SR_BLOB_CHUNK_BYTES), text_of(&data));
    }
    return sr_ignore_rejection(status); /* most records are not blobs */
}

static int print_writes(struct lost *lost)
{
    SR_AUTO_PTR(sr_event_iter_close)
    struct sr_event_iter *iter =
        sr_event_iter_open(lost->view, (struct sr_event_position){lost->after + 1, 0}, NULL);
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    /* A failed write only ends the loop, because outfile_write reports it afterward. */
    while (!ferror(lost->out)) {
        struct sr_watch_event event;
        /* A node limits this work, so that a scan does not block its other clients. This command
         * has none. */
        size_t work = SIZE_MAX;
        sr_buf_clear(&packed);
        int status = sr_event_iter_next(iter, &work, &event, &lost->err);
        if (status == SR_NOT_FOUND) {
            return SR_OK;
        }
        SR_TRY(status);
        SR_TRY(sr_event_iter_pack(iter, &packed, true, &lost->err));
        /* The iterator packs nothing for a value that cannot be decompressed. No client could
         * read it either, but the reviewer must learn that a write is missing. */
        if (packed.size > 0) {
            print_event(lost, &event, &packed);
            SR_TRY(print_blob(lost, &event));
        } else {
            output_warning("a write of revision %" PRId64
                           " is omitted, because its value cannot be decompressed",
                           event.revision);
        }
    }
    return SR_OK;
}

/* The source's last entries were not known to be committed, so this node may have others in their
 * place. It has the same ones if both logs end in the same term, and so come from one leader, or if
 * the source's last revision has the same commit time here. Otherwise, or if that revision cannot
 * be read, only the committed one is certain. */
static int64_t last_common_revision(struct lost *lost)
{
    const Strongroom__Promotion *promotion = lost->promotion;
    struct sr_event_iter *iter =
        sr_event_iter_open(lost->view, (struct sr_event_position){promotion->revision, 0}, NULL);
    struct sr_watch_event event;
    size_t work = SIZE_MAX;
    bool is_same =
        lost->source.last_term == promotion->last_term ||
        (sr_event_iter_next(iter, &work, &event, NULL) == SR_OK &&
         event.revision == promotion->revision && event.time_ms == promotion->revision_time_ms);
    sr_event_iter_close(iter);
    return is_same ? promotion->revision : promotion->committed_revision;
}

/* Voters whose disks were rolled back have reused revisions of the source, for later writes. A
 * commit time after the source's last one reveals that. The export then starts at that time, or at
 * the beginning if the time cannot be found. */
static int include_reused_revisions(struct lost *lost)
{
    struct sr_time_search search = {.time_ms = lost->promotion->revision_time_ms};
    int64_t last = sr_view_revision(lost->view);
    /* A time of 0 is unknown, and shows no reuse. A member that was rolled back can end below
     * lost->after, so its own last revision is then compared. */
    if (search.time_ms == 0 ||
        sr_commit_time_of(lost->source.store, last < lost->after ? last : lost->after) <=
            search.time_ms) {
        return SR_OK;
    }
    int status = sr_time_search_step(&search, lost->view, SIZE_MAX, &lost->err);
    lost->after = status == SR_OK ? search.revision : 0;
    lost->audit_after = 0; /* their numbers were reused too */
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* ---- Audit entries ---- */

static void print_audit_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct lost *lost = arg;
    /* Entries are read in blocks, so the first block can have earlier ones. The revision still
     * limits the export if audit_after was reset to 0. An equal revision is included, because an
     * operation such as a read is audited without raising it. */
    if (entry->number > lost->audit_after && entry->revision >= (uint64_t)lost->after) {
        output_object_to(
            lost->out, json_pack("{ss so}", "type", "audit", "entry", sr_audit_entry_json(entry)));
        lost->audit_entries++;
    }
}

static int print_audit_entries(struct lost *lost)
{
    SR_AUTO(sr_audit_cursor_close)
    struct sr_audit_cursor cursor = sr_audit_cursor_of(lost->view, NULL);
    uint64_t after = lost->audit_after;
    /* A new cursor is at the oldest entry that the node still has, so it needs no seek if the
     * requested one has been pruned. */
    if (after < cursor.span.base.number) {
        output_warning("audit entries up to %" PRIu64 " are no longer on this node",
                       cursor.span.base.number);
    } else {
        SR_TRY(sr_audit_seek(&cursor, after, &lost->err));
    }
    while (cursor.at.number < cursor.span.head.number && !ferror(lost->out)) {
        struct sr_audit_block block;
        SR_TRY(sr_audit_next(&cursor, &block, &lost->err));
        SR_TRY(sr_audit_block_each(&block, print_audit_entry, lost, &lost->err));
    }
    return SR_OK;
}

/* ---- The command ---- */

static int fail(const struct lost *lost)
{
    return output_failure(lost->ctx->command, EXIT_FAILED, "see docs/operations/failover.md", "%s",
                          lost->err.text);
}

static int write_all(void *arg, FILE *out)
{
    struct lost *lost = arg;
    lost->out = out;
    lost->after = last_common_revision(lost);
    /* A promotion records only the last committed audit entry, so that is used even if the later
     * revisions are common too. */
    lost->audit_after = lost->promotion->committed_audit_entry;
    if (include_reused_revisions(lost) != SR_OK) {
        return fail(lost);
    }
    if (!sr_event_iter_is_available(lost->view, lost->after + 1)) {
        output_warning("revisions before %" PRId64 " were compacted: of their writes, only those "
                       "that were not overwritten or deleted are included",
                       sr_view_compact_revision(lost->view));
    }
    return print_writes(lost) == SR_OK && print_audit_entries(lost) == SR_OK ? EXIT_DONE
                                                                             : fail(lost);
}

/* A node that has not run since the promotion has no record of it, so the new cluster is queried.
 */
static int fetch_successor(struct lost *lost)
{
    struct command_context *ctx = lost->ctx;
    Strongroom__V1__FailoverStatusRequest request = STRONGROOM__V1__FAILOVER_STATUS_REQUEST__INIT;
    /* The node knows a successor that does not continue its log, such as a restored cluster. No
     * promotion then records where the two histories diverge. */
    if (lost->dir.lineage->successor != NULL) {
        return sr_err_set(
            &lost->err, SR_REJECTED,
            "its successor was not promoted from its cluster: to read its last writes, "
            "run `strongroom takeover recover --rehearsal` on an isolated machine");
    }
    /* The node's configuration supplies the connection settings, but the call must go to the other
     * members. A login is skipped, because it needs a quorum. */
    ctx->remote.node_config = option_text(ctx, "--node-config", option_text(ctx, "--config", NULL));
    ctx->remote.is_node_lost = true;
    ctx->remote.skip_login = true;
    const Strongroom__V1__FailoverStatusResponse *status =
        (const Strongroom__V1__FailoverStatusResponse *)sr_remote_call(
            command_remote(ctx), SR_METHOD_FAILOVER_STATUS, REMOTE_READ, &request.base, NULL,
            &lost->err);
    if (status == NULL) {
        (void)sr_err_prefix(&lost->err,
                            "this node has not learned of a promotion: start it, or query the new "
                            "cluster with an administrator's certificate");
        return SR_REJECTED;
    }
    if (!sr_lineage_is_valid(status->lineage) ||
        sr_lineage_successor(status->lineage, lost->dir.current_cluster_id) == NULL) {
        return sr_err_set(&lost->err, SR_REJECTED,
                          "%s is not in a successor of this node's cluster, %016" PRIx64,
                          ctx->remote.last_endpoint, lost->dir.current_cluster_id);
    }
    sr_lineage_free(lost->dir.lineage->successor);
    lost->dir.lineage->successor = sr_lineage_copy(status->lineage);
    return SR_OK;
}

/* SR_SUPERSEDED: the directory is open, and will never serve again, so its log may be applied.
 * SR_OK: the member is not ahead of the successor, and can still join it. Its log must then stay
 * unapplied, because it may end with entries that were never committed. */
static int open_directory(struct lost *lost, const char *path)
{
    struct sr_recovery_source *source = &lost->source;
    struct sr_datadir *dir = &lost->dir;
    SR_TRY(sr_recovery_source_open_in_place(path, sr_config_master_key(command_config(lost->ctx)),
                                            source, &lost->err));
    (void)snprintf(dir->path, sizeof(dir->path), "%s", path);
    dir->cluster_id = source->cluster_id;
    dir->member_id = source->member_id;
    SR_TRY(sr_datadir_read_lineage(dir, &lost->err));
    if (sr_lineage_successor(dir->lineage->successor, dir->current_cluster_id) == NULL) {
        SR_TRY(fetch_successor(lost));
    }
    struct sr_failover_storage storage = {source->store, source->log, &source->log_state};
    return sr_failover_check(dir, &storage, &lost->err);
}

/* Returns the promotion at which the current cluster's history leaves this node's. That is usually
 * the first. But if its source was lost, the next promotion has continued from an earlier entry,
 * and more writes are missing. */
static const Strongroom__Promotion *earliest_branch(const struct sr_datadir *dir)
{
    const Strongroom__Lineage *lineage = dir->lineage->successor;
    const Strongroom__Promotion *earliest = sr_lineage_successor(lineage, dir->current_cluster_id);
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        const Strongroom__Promotion *later = lineage->promotions[i];
        /* A source whose log ends before the term of the earlier promotion has no entry of that
         * promotion's cluster. */
        if (later->term > earliest->term && later->last_term < earliest->term) {
            earliest = later;
        }
    }
    return earliest;
}

static int export_directory(struct lost *lost)
{
    struct command_context *ctx = lost->ctx;
    struct sr_datadir *dir = &lost->dir;
    lost->promotion = earliest_branch(dir);
    progress_show("replaying the log");
    /* The successor is recorded first. That keeps the node from starting, which it must never do
     * once it has applied entries that may not be committed. */
    if (sr_lineage_file_write(dir->path, dir->lineage, &lost->err) != SR_OK ||
        sr_recovery_source_replay(&lost->source, &lost->err) != SR_OK ||
        sr_view_open(lost->source.store, &lost->view, &lost->err) != SR_OK) {
        return fail(lost);
    }
    /* The successor may lack the request that hid a subject, so that subject's writes are lost
     * writes like any other. */
    sr_view_show_hidden(lost->view);
    progress_clear();
    int code = outfile_write(ctx->command, ctx->file, write_all, lost);
    if (code == EXIT_DONE) {
        /* The summary must not mix with the JSON lines, which may go to standard output. */
        fprintf(stderr,
                "exported %" PRIu64 " writes and %" PRIu64 " audit entries after revision %" PRId64
                "; this node has revision %" PRId64 "\n",
                lost->writes, lost->audit_entries, lost->after, sr_view_revision(lost->view));
    }
    sr_view_close(lost->view);
    return code;
}

/* The command may run as root. Opening the log may have created a segment, which the node must be
 * able to read. */
static void close_directory(struct lost *lost)
{
    /* Without the keyring, the log was not opened, and no file was created. */
    bool was_opened = lost->source.keyring != NULL;
    /* Closing the source clears this field. */
    const char *path = lost->source.dir;
    sr_datadir_close(&lost->dir);
    sr_recovery_source_close(&lost->source);
    if (was_opened && sr_destination_restore_owner(path, command_config(lost->ctx)->master_key_file,
                                                   &lost->err) != SR_OK) {
        output_warning("%s", lost->err.text);
    }
}

static int run_export_lost(struct command_context *ctx)
{
    /* lost.source holds the directory's lock, so closing lost.dir must close no descriptor. Nothing
     * depends on the struct being static. */
    static struct lost lost = {.dir.lock_fd = -1};
    lost.ctx = ctx;
    int status =
        open_directory(&lost, option_text(ctx, "--data-dir", command_config(ctx)->data_dir));
    int code = status == SR_SUPERSEDED ? export_directory(&lost)
               : status == SR_OK       ? EXIT_DONE
                                       : fail(&lost);
    if (status == SR_OK) {
        fputs("the new cluster has all writes of this node, which joins it when it starts\n",
              stderr);
    }
    close_directory(&lost);
    return code;
}

const struct command export_lost_commands[] = {
    COMMAND("takeover export-lost", "", run_export_lost,
            "export the writes that a failover has lost, from an old member",
            "Prints the writes and audit entries that this machine's stopped node has and the "
            "promoted cluster lacks, as JSON lines, for a person to review. The last writes may "
            "never have been acknowledged. The output is unencrypted. If the node has not learned "
            "of the promotion, the command queries the new cluster.",
            config_options,
            OPTIONS(OPTION("--data-dir DIR", "read this directory, for example after a rebuild"),
                    OPTION("--file FILE", "create FILE with mode 0600")),
            REMOTE_OPTIONS),
    {0}};
