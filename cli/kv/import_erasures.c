/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds erased subjects with History/Export, which needs only the permission to read them.
 * Erasure/Query would need the permission to erase, and a call for each subject.
 *
 * Every subject ends with a slash. So for a key, this lists the erasures under its shortest prefix
 * that ends with one, and that the caller may read. Most imports need one such list.
 *
 * A compaction or a takeover can remove erasures from that list, and it also has people who have
 * returned below feature level 2. So it is only a hint, and the cluster decides each write.
 */
#include "cli/kv/import_erasures.h"

#include <string.h>

#include "cli/kv/subject_set.h"
#include "proto/history.pb-c.h"
#include "proto/message.h"

void import_erasures_init(struct import_erasures *erasures, struct command_context *ctx)
{
    *erasures = (struct import_erasures){
        .ctx = ctx, .listed = json_object(), .erased = json_object(), .named = json_object()};
}

void import_erasures_close(struct import_erasures *erasures)
{
    json_decref(erasures->listed);
    json_decref(erasures->erased);
    json_decref(erasures->named);
    sr_buf_wipe(&erasures->denied);
}

static void set_buf(struct sr_buf *buf, const void *data, size_t size)
{
    sr_buf_clear(buf);
    sr_buf_append(buf, data, size);
}

/* Requests a page of the erasures under @prefix. False: the last result is its failure. */
static bool request_page(struct command_context *ctx, struct strongroom_bytes prefix,
                         struct sr_bytes after)
{
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_buf_append(&end, prefix.data, prefix.size - 1);
    sr_buf_append_u8(&end, '/' + 1);
    Strongroom__V1__ExportRequest request = STRONGROOM__V1__EXPORT_REQUEST__INIT;
    request.key = (ProtobufCBinaryData){prefix.size, sr_unconst(prefix.data)};
    request.range_end = sr_binary_from(sr_buf_bytes(&end));
    request.after = sr_binary_from(after);
    request.content = STRONGROOM__V1__EXPORT_REQUEST__CONTENT__ERASURES;
    sr_message_append(&packed, &request.base);
    const struct strongroom_options options = {.flags = STRONGROOM_REPEATABLE};
    struct strongroom *client = command_client(ctx);
    return strongroom_call(client, sr_method(SR_METHOD_HISTORY_EXPORT)->path, text_of(&packed),
                           &options, command_result(ctx)) == STRONGROOM_OK;
}

/* Adds the subjects of the page that is the last result, and sets @after for the next page. */
static void add_page(struct import_erasures *erasures, struct sr_buf *after)
{
    struct strongroom_bytes packed = erasures->ctx->result->packed;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, (size_t)SR_UNPACK_BYTES_MAX);
    const Strongroom__V1__ExportResponse *page =
        (const void *)sr_message_unpack(&strongroom__v1__export_response__descriptor, &arena,
                                        (const uint8_t *)packed.data, packed.size, NULL);
    if (page == NULL) {
        sr_buf_clear(after);
        return;
    }
    for (size_t i = 0; i < page->n_items; i++) {
        if (page->items[i]->item_case == STRONGROOM__V1__EXPORT_ITEM__ITEM_ERASED) {
            ProtobufCBinaryData name = page->items[i]->erased->subject;
            subject_set_add(erasures->erased,
                            (struct strongroom_bytes){(const char *)name.data, name.len});
        }
    }
    set_buf(after, page->next_after.data, page->next_after.len);
}

/* Adds @prefix to `listed`, unless the caller may not read it. */
static void list_prefix(struct import_erasures *erasures, struct strongroom_bytes prefix)
{
    struct sr_buf *denied = &erasures->denied;
    /* Each denial is audited, so do not request a range that contains a denied one. */
    if (prefix.size <= denied->size && memcmp(prefix.data, denied->data, prefix.size) == 0) {
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf after = {0};
    do {
        if (!request_page(erasures->ctx, prefix, sr_buf_bytes(&after))) {
            set_buf(denied, prefix.data, prefix.size);
            /* An etcd server, for example, has no such method. */
            erasures->is_unavailable =
                sr_api_error_of_name(erasures->ctx->result->reason) != SR_API_PERMISSION_DENIED;
            return;
        }
        add_page(erasures, &after);
    } while (after.size > 0);
    subject_set_add(erasures->listed, prefix);
}

bool import_erasures_cover(struct import_erasures *erasures, struct strongroom_bytes key)
{
    if (memchr(key.data, '/', key.size) == NULL) {
        return false; /* it cannot have a subject */
    }
    for (size_t size = 0;
         !erasures->is_unavailable && !subject_set_covers(erasures->listed, key);) {
        const char *slash = memchr(key.data + size, '/', key.size - size);
        /* Trying each further subject would fill the audit log with denials. */
        erasures->is_unavailable = slash == NULL;
        if (slash != NULL) {
            size = (size_t)(slash - key.data) + 1;
            list_prefix(erasures, (struct strongroom_bytes){key.data, size});
        }
    }
    return subject_set_covers(erasures->erased, key);
}

void import_erasures_warn(struct import_erasures *erasures, struct strongroom_bytes key,
                          const char *outcome)
{
    if (subject_set_covers(erasures->named, key)) {
        return;
    }
    struct strongroom_bytes subject = {key.data, 1};
    while (!subject_set_covers(erasures->erased, subject)) {
        subject.size++;
    }
    subject_set_add(erasures->named, subject);
    SR_AUTO(sr_buf_close) struct sr_buf shown = {0};
    text_escape(subject, false, &shown);
    output_warning("%.*s was erased%s", (int)shown.size, (const char *)shown.data, outcome);
}
