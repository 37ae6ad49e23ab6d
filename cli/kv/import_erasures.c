/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds erased subjects with History/Export, which needs only the permission to read them.
 * Erasure/Query would need the permission to erase, and a call for each subject.
 *
 * Every subject ends with a slash. So for a key, this lists the erasures under its shortest prefix
 * that ends with one, and that the caller may read. Most imports need one such list.
 *
 * A compaction or a takeover can remove erasures from that list. It is complete only for the
 * revisions that the cluster still accepts as since_revision.
 */
#include "cli/kv/import_erasures.h"

#include <string.h>

#include "cli/kv/subject_set.h"
#include "proto/history.pb-c.h"
#include "proto/message.h"

#define FIRST_KEY_EPOCH 1 /* each erasure starts a later one */
#define FIRST_REVISION  1 /* that of an empty store */

void import_erasures_init(struct import_erasures *erasures, struct command_context *ctx)
{
    *erasures = (struct import_erasures){
        .ctx = ctx, .listed = json_object(), .erased = json_object(), .found = json_object()};
}

void import_erasures_close(struct import_erasures *erasures)
{
    json_decref(erasures->listed);
    json_decref(erasures->erased);
    json_decref(erasures->found);
    sr_buf_wipe(&erasures->denied);
    sr_buf_wipe(&erasures->probe);
}

static void set_buf(struct sr_buf *buf, const void *data, size_t size)
{
    sr_buf_clear(buf);
    sr_buf_append(buf, data, size);
}

/* Requests a page of the erasures under @prefix. False: the last result is its failure. */
static bool request_page(struct command_context *ctx, struct strongroom_bytes prefix,
                         int64_t since_revision, struct sr_bytes after)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_buf_append(&end, prefix.data, prefix.size - 1);
    sr_buf_append_u8(&end, '/' + 1);
    Strongroom__V1__ExportRequest request = STRONGROOM__V1__EXPORT_REQUEST__INIT;
    request.key = (ProtobufCBinaryData){prefix.size, sr_unconst(prefix.data)};
    request.range_end = sr_binary_from(sr_buf_bytes(&end));
    request.since_revision = since_revision;
    request.after = sr_binary_from(after);
    request.content = STRONGROOM__V1__EXPORT_REQUEST__CONTENT__ERASURES;
    sr_message_append(&packed, &request.base);
    const struct strongroom_options options = {.flags = STRONGROOM_REPEATABLE};
    struct strongroom *client = command_client(ctx);
    return strongroom_call(client, sr_method(SR_METHOD_HISTORY_EXPORT)->path, text_of(&packed),
                           &options, command_result(ctx)) == STRONGROOM_OK;
}

static int fail_call(struct import_erasures *erasures, struct sr_err *err)
{
    erasures->has_failed_call = true;
    return sr_err_set(err, SR_IO, "cannot list the erased subjects");
}

/* Adds the subjects of the page that is the last result, and sets @after for the next page. */
static int add_page(struct import_erasures *erasures, struct strongroom_bytes prefix,
                    struct sr_buf *after, struct sr_err *err)
{
    struct strongroom_bytes packed = erasures->ctx->result->packed;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, (size_t)SR_UNPACK_BYTES_MAX);
    const Strongroom__V1__ExportResponse *page =
        (const void *)sr_message_unpack(&strongroom__v1__export_response__descriptor, &arena,
                                        (const uint8_t *)packed.data, packed.size, NULL);
    if (page == NULL) {
        return sr_err_set(err, SR_INVALID, "the list of the erased subjects is invalid");
    }
    for (size_t i = 0; i < page->n_items; i++) {
        if (page->items[i]->item_case == STRONGROOM__V1__EXPORT_ITEM__ITEM_ERASED) {
            ProtobufCBinaryData name = page->items[i]->erased->subject;
            subject_set_add(erasures->erased,
                            (struct strongroom_bytes){(const char *)name.data, name.len});
        }
    }
    if (page->epoch > FIRST_KEY_EPOCH) {
        set_buf(&erasures->probe, prefix.data, prefix.size);
    }
    set_buf(after, page->next_after.data, page->next_after.len);
    return SR_OK;
}

/* Adds @prefix to `listed`, unless the caller may not read it. */
static int list_prefix(struct import_erasures *erasures, struct strongroom_bytes prefix,
                       struct sr_err *err)
{
    struct sr_buf *denied = &erasures->denied;
    /* Each denial is audited, so do not request a range that contains a denied one. */
    if (prefix.size <= denied->size && memcmp(prefix.data, denied->data, prefix.size) == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf after = {0};
    do {
        if (!request_page(erasures->ctx, prefix, 0, sr_buf_bytes(&after))) {
            if (erasures->ctx->result->grpc_code == SR_GRPC_UNIMPLEMENTED) {
                break; /* an etcd server, which has no erasures */
            }
            set_buf(denied, prefix.data, prefix.size);
            return sr_api_error_of_name(erasures->ctx->result->reason) == SR_API_PERMISSION_DENIED
                       ? SR_OK
                       : fail_call(erasures, err);
        }
        SR_TRY(add_page(erasures, prefix, &after, err));
    } while (after.size > 0);
    subject_set_add(erasures->listed, prefix);
    return SR_OK;
}

static void name_subject(struct import_erasures *erasures, struct strongroom_bytes key)
{
    struct strongroom_bytes subject = {key.data, 1};
    while (!subject_set_covers(erasures->erased, subject)) {
        subject.size++;
    }
    subject_set_add(erasures->found, subject);
    SR_AUTO(sr_buf_close) struct sr_buf shown = {0};
    text_escape(subject, false, &shown);
    output_warning("%.*s was erased", (int)shown.size, (const char *)shown.data);
}

int import_erasures_check_key(struct import_erasures *erasures, struct strongroom_bytes key,
                              struct sr_err *err)
{
    if (memchr(key.data, '/', key.size) == NULL) {
        return SR_OK; /* it cannot have a subject */
    }
    for (size_t size = 0; !subject_set_covers(erasures->listed, key);) {
        const char *slash = memchr(key.data + size, '/', key.size - size);
        if (slash == NULL) {
            return sr_err_set(err, SR_INVALID,
                              "permission denied: the check for erased subjects needs the "
                              "permission to read a prefix of this key");
        }
        size = (size_t)(slash - key.data) + 1;
        SR_TRY(list_prefix(erasures, (struct strongroom_bytes){key.data, size}, err));
    }
    if (subject_set_covers(erasures->erased, key) && !subject_set_covers(erasures->found, key)) {
        name_subject(erasures, key);
    }
    return SR_OK;
}

int import_erasures_check_history(struct import_erasures *erasures, int64_t revision,
                                  struct sr_err *err)
{
    if (erasures->probe.size == 0 ||
        request_page(erasures->ctx, text_of(&erasures->probe), revision, (struct sr_bytes){0})) {
        return SR_OK;
    }
    enum sr_api_error error = sr_api_error_of_name(erasures->ctx->result->reason);
    if (error == SR_API_REVISION_BOUNDS) {
        /* This cluster has not reached the revision, so the export is from another one, and any
         * erasure here may be later. The list has them all if no history was removed. */
        if (request_page(erasures->ctx, text_of(&erasures->probe), FIRST_REVISION,
                         (struct sr_bytes){0})) {
            return SR_OK;
        }
        error = sr_api_error_of_name(erasures->ctx->result->reason);
    }
    return error == SR_API_SINCE_COMPACTED
               ? sr_err_set(err, SR_INVALID,
                            "the export may have erased subjects: this cluster lacks the history "
                            "since revision %lld",
                            (long long)revision)
               : fail_call(erasures, err);
}
