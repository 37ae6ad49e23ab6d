/* SPDX-License-Identifier: Apache-2.0
 *
 * Applications keep writing during a revert, so a plan can be stale when it is carried out. Each
 * batch is therefore one transaction, which compares the revision of each of its records. That also
 * makes it safe to send twice. Each compare also requires that the earlier version is still
 * retained, or the write could bring back a value whose purge was requested after it was read.
 *
 * One record can fail its batch, so a failed batch is halved until that record is alone. If a
 * unique index rejects it, a record that is not reverted yet may have its value. So it is deferred,
 * and the deferred records are tried again at the end. They then share batches, in which they can
 * also exchange their values.
 */
#include "cli/history/revert_writer.h"

#include "cli/rpc/hints.h"
#include "cli/util/progress.h"
#include "proto/blob.h"
#include "proto/limits.h"
#include "proto/message.h"

/* These fit the default limits of a transaction. With lower limits, batches are halved. */
#define BATCH_RECORDS_MAX SR_TXN_OPS_MAX
#define BATCH_BYTES_MAX   ((size_t)1024 * 1024)
/* Beyond this, a rejected record is listed at once, and is left to another run. */
#define DEFERRED_BYTES_MAX ((size_t)32 * 1024 * 1024)
/* Far more than the largest response needs when it is unpacked. */
#define RESPONSE_MEMORY_MAX ((size_t)64 * 1024 * 1024)

/* ---- Calls ---- */

const void *revert_call(struct revert_writer *writer, enum sr_method_id method,
                        const ProtobufCMessage *request, struct sr_arena *arena)
{
    struct command_context *ctx = writer->ctx;
    const struct strongroom_options options = {.flags = STRONGROOM_REPEATABLE,
                                               .caller = &writer->caller};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_arena_init(arena, RESPONSE_MEMORY_MAX);
    sr_message_append(&packed, request);
    struct strongroom *client = command_client(ctx);
    if (strongroom_call(client, sr_method(method)->path, text_of(&packed), &options,
                        command_result(ctx)) != STRONGROOM_OK) {
        return NULL;
    }
    return sr_message_unpack(sr_method(method)->response, arena,
                             (const uint8_t *)ctx->result->packed.data, ctx->result->packed.size,
                             &ctx->err);
}

int revert_fail(const struct revert_writer *writer)
{
    const struct command_context *ctx = writer->ctx;
    if (ctx->result->code == STRONGROOM_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "check that the command and the nodes have the same version",
                              "invalid response");
    }
    char hint[400];
    (void)snprintf(hint, sizeof(hint),
                   "%s. Some records may be reverted; the same command continues with the rest",
                   hint_for(ctx->result));
    return writer->is_dry_run ? command_fail(ctx)
                              : output_failed_call(ctx->command, ctx->result, hint);
}

/* ---- Outcomes ---- */

/* Prints a line about @record. @reason, for scripts, and @detail are NULL unless it is skipped. */
static void print_record(const struct revert_record *record, const char *type, const char *reason,
                         const char *detail)
{
    if (output_is_json()) {
        json_t *object =
            text_to_json(json_pack("{ss}", "type", type), "key", text_of(&record->key));
        if (reason != NULL) {
            sr_json_set_text(object, "reason", reason);
            sr_json_set_text(object, "detail", detail);
        }
        if (record->earlier.exists) {
            json_object_set_new(object, "earlier_revision", json_integer(record->earlier.revision));
        }
        output_object(object);
        return;
    }
    progress_clear();
    printf("%s ", type);
    text_print(text_of(&record->key), false);
    if (detail != NULL) {
        printf(": ");
        text_print(strongroom_text(detail), false);
    }
    printf("\n");
}

static void skip(struct revert_writer *writer, const struct revert_record *record,
                 const char *reason, const char *detail)
{
    writer->skipped++;
    print_record(record, "skip", reason, detail);
}

static void skip_changed(struct revert_writer *writer, const struct revert_record *record)
{
    writer->has_changed = true;
    skip(writer, record, "changed", "it has changed since");
}

void revert_writer_skip_hidden(struct revert_writer *writer, struct sr_bytes subject)
{
    SR_AUTO(revert_record_close) struct revert_record record = {0};
    sr_buf_append(&record.key, subject.data, subject.size);
    skip(writer, &record, "hidden",
         "the subject is hidden; if its erasure is canceled, run this again");
}

static void count_written(struct revert_writer *writer, const struct revert_record *record)
{
    writer->rewritten += record->earlier.exists;
    writer->deleted += !record->earlier.exists;
}

/* ---- Lists ---- */

static struct revert_record *list_records(const struct revert_list *list)
{
    return (void *)list->records.data;
}

static size_t list_count(const struct revert_list *list)
{
    return list->records.size / sizeof(struct revert_record);
}

/* Moves @record to the end of @list, and zeroes it. */
static void list_add(struct revert_list *list, struct revert_record *record)
{
    sr_buf_close(&record->current.value); /* only the plan needed it */
    list->bytes += sizeof(*record) + record->key.capacity + record->earlier.value.capacity;
    sr_buf_append(&list->records, record, sizeof(*record));
    *record = (struct revert_record){0};
}

static void list_close(struct revert_list *list)
{
    for (size_t i = 0; i < list_count(list); i++) {
        revert_record_close(&list_records(list)[i]);
    }
    sr_buf_close(&list->records);
    *list = (struct revert_list){0};
}

/* ---- Transactions ---- */

/* The messages for one record. They point to each other, and borrow from the record. */
struct messages {
    Etcdserverpb__Compare compare;
    Etcdserverpb__RequestOp write;
    Etcdserverpb__PutRequest put;
    Etcdserverpb__BlobSource blob;
    Etcdserverpb__DeleteRangeRequest deletion;
};

static void build_messages(const struct revert_record *record, struct messages *out)
{
    ProtobufCBinaryData key = sr_binary_from(sr_buf_bytes(&record->key));
    struct sr_bytes value = sr_buf_bytes(&record->earlier.value);
    out->compare = SR_ONEOF(Etcdserverpb__Compare, ETCDSERVERPB__COMPARE, target_union,
                            TARGET_UNION_MOD_REVISION, mod_revision, record->current.revision);
    out->compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    out->compare.key = key;
    out->compare.with_deletion = true;
    if (!record->earlier.exists) {
        etcdserverpb__delete_range_request__init(&out->deletion);
        out->deletion.key = key;
        out->write = SR_ONEOF(Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP, request,
                              REQUEST_REQUEST_DELETE_RANGE, request_delete_range, &out->deletion);
        return;
    }
    out->compare.retained_revision = record->earlier.revision;
    etcdserverpb__put_request__init(&out->put);
    out->put.key = key;
    /* If the lease is gone, the put is rejected. Without it, a lock would be held forever. */
    out->put.lease = record->earlier.lease;
    if (sr_value_is_descriptor(value)) {
        etcdserverpb__blob_source__init(&out->blob);
        out->blob.copy = key;
        out->blob.copy_revision = record->earlier.revision;
        out->put.blob = &out->blob;
    } else {
        out->put.value = sr_binary_from(value);
    }
    out->write = SR_ONEOF(Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP, request,
                          REQUEST_REQUEST_PUT, request_put, &out->put);
}

/* Returns as revert_call does. If the compare of a single record fails, that record is read. */
static const Etcdserverpb__TxnResponse *send_txn(struct revert_writer *writer,
                                                 const struct revert_record *records, size_t count,
                                                 struct sr_arena *arena)
{
    struct messages *messages = sr_zalloc(count * sizeof(*messages));
    Etcdserverpb__Compare *compares[BATCH_RECORDS_MAX];
    Etcdserverpb__RequestOp *writes[BATCH_RECORDS_MAX];
    for (size_t i = 0; i < count; i++) {
        build_messages(&records[i], &messages[i]);
        compares[i] = &messages[i].compare;
        writes[i] = &messages[i].write;
    }
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = messages[0].compare.key;
    Etcdserverpb__RequestOp get = SR_ONEOF(Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP,
                                           request, REQUEST_REQUEST_RANGE, request_range, &range);
    Etcdserverpb__RequestOp *reads[] = {&get};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.n_compare = count;
    txn.compare = compares;
    txn.n_success = count;
    txn.success = writes;
    txn.n_failure = count == 1 ? 1 : 0;
    txn.failure = reads;
    const Etcdserverpb__TxnResponse *response =
        revert_call(writer, SR_METHOD_KV_TXN, &txn.base, arena);
    sr_free(messages);
    return response;
}

/* Whether @error is caused by a record or by the size of its batch. Any other ends the revert. */
static bool concerns_records(enum sr_api_error error)
{
    switch (error) {
    case SR_API_INDEX_DUPLICATE:
    case SR_API_INDEX_VALUE:
    case SR_API_INDEX_LIMIT:
    case SR_API_INDEX_TIME:
    case SR_API_INDEX_SUSPENDED:
    case SR_API_LEASE_NOT_FOUND:
    case SR_API_LEASE_FULL:
    case SR_API_BLOB_NOT_FOUND:
    case SR_API_NOT_A_BLOB:
    case SR_API_SUBJECT_HIDDEN:
    case SR_API_SUBJECT_ERASED:
    case SR_API_TOO_MANY_OPS:
    case SR_API_TOO_EXPENSIVE:
    case SR_API_REQUEST_TOO_LARGE:
        return true;
    default:
        return false;
    }
}

/* Reports @record, whose compare has failed, according to what the failure branch has read. */
static void report_conflict(struct revert_writer *writer, const struct revert_record *record,
                            const Etcdserverpb__TxnResponse *response)
{
    if (response->n_responses != 1 || response->responses[0]->response_case !=
                                          ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
        skip_changed(writer, record);
        return;
    }
    const Etcdserverpb__RangeResponse *range = response->responses[0]->response_range;
    const Mvccpb__KeyValue *kv = range->n_kvs > 0 ? range->kvs[0] : NULL;
    if (revert_state_matches(&record->earlier, kv)) {
        /* For example, the transaction was repeated after its response was lost. */
        writer->unchanged++;
    } else if (kv != NULL && kv->mod_revision == record->current.revision) {
        skip(writer, record, "unavailable",
             "its earlier version is compacted, purged, or about to be purged");
    } else if (kv == NULL && !record->current.exists) {
        /* A read does not show which deletion it has found. */
        skip(writer, record, "changed", "it or its history has changed since");
    } else {
        skip_changed(writer, record);
    }
}

/* Writes, skips, or defers each of @count @records. The recursion is at most eight calls deep. */
static int write_records(struct revert_writer *writer, struct revert_record *records, size_t count)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena = {0};
    const Etcdserverpb__TxnResponse *response = send_txn(writer, records, count, &arena);
    const char *message = writer->ctx->result->message;
    enum sr_api_error error =
        response == NULL ? sr_api_error_of_name(writer->ctx->result->reason) : SR_API_NONE;
    if (response == NULL && !concerns_records(error)) {
        return revert_fail(writer);
    }
    if (response != NULL && response->succeeded) {
        for (size_t i = 0; i < count; i++) {
            count_written(writer, &records[i]);
        }
    } else if (count > 1) {
        int code = write_records(writer, records, count / 2);
        return code != EXIT_DONE ? code
                                 : write_records(writer, records + count / 2, count - count / 2);
    } else if (response != NULL) {
        report_conflict(writer, records, response);
    } else if (error == SR_API_INDEX_DUPLICATE && !writer->is_last_round &&
               writer->deferred.bytes < DEFERRED_BYTES_MAX) {
        list_add(&writer->deferred, records);
    } else {
        skip(writer, records, "rejected", message);
    }
    return EXIT_DONE;
}

static int write_batch(struct revert_writer *writer)
{
    SR_AUTO(list_close) struct revert_list batch = SR_TAKE(writer->batch);
    return list_count(&batch) > 0 ? write_records(writer, list_records(&batch), list_count(&batch))
                                  : EXIT_DONE;
}

/* Moves @record to the batch. A large one goes to the next, so that the request stays small. */
static int add_to_batch(struct revert_writer *writer, struct revert_record *record)
{
    bool is_full = list_count(&writer->batch) == BATCH_RECORDS_MAX ||
                   writer->batch.bytes + record->earlier.value.size > BATCH_BYTES_MAX;
    int code = is_full ? write_batch(writer) : EXIT_DONE;
    list_add(&writer->batch, record);
    return code;
}

int revert_writer_add(struct revert_writer *writer, struct revert_record *record)
{
    writer->has_selected |= record->has_selected;
    switch (revert_record_plan(record)) {
    case REVERT_NOT_SELECTED:
        break;
    case REVERT_UNCHANGED:
        writer->unchanged++;
        break;
    case REVERT_WRITE:
        if (!writer->is_dry_run) {
            return add_to_batch(writer, record);
        }
        count_written(writer, record);
        print_record(record, record->earlier.exists ? "rewrite" : "delete", NULL, NULL);
        break;
    case REVERT_CHANGED_SINCE:
        skip_changed(writer, record);
        break;
    case REVERT_EDITED_BETWEEN:
        skip(writer, record, "edited_between", "it has another edit between the selected writes");
        break;
    case REVERT_UNAVAILABLE:
        skip(writer, record, "unavailable", "its earlier version is compacted or purged");
        break;
    case REVERT_PURGE_PENDING:
        skip(writer, record, "purge_pending", "a pending purge covers its earlier version");
        break;
    }
    revert_record_close(record);
    return EXIT_DONE;
}

int revert_writer_finish(struct revert_writer *writer)
{
    int code = write_batch(writer);
    while (code == EXIT_DONE && list_count(&writer->deferred) > 0) {
        SR_AUTO(list_close) struct revert_list round = SR_TAKE(writer->deferred);
        /* A record was deferred because of one that came after it, so each round reverses the
         * order. Values that were all shifted by one record then need a single round. */
        for (size_t i = list_count(&round); i > 0 && code == EXIT_DONE; i--) {
            code = add_to_batch(writer, &list_records(&round)[i - 1]);
        }
        code = code == EXIT_DONE ? write_batch(writer) : code;
        writer->is_last_round = list_count(&writer->deferred) == list_count(&round);
    }
    return code;
}

void revert_writer_close(struct revert_writer *writer)
{
    list_close(&writer->batch);
    list_close(&writer->deferred);
}
