/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the position of a page to and from its token.
 *
 *    page token: the position's fields; CRC-32 u32 of the cluster ID, the scope, and the fields
 *
 * The checksum rejects a token of another request, and one from before a takeover, after which the
 * numbers of audit entries can have other meanings. The token needs no signature. Each page is
 * authorized by its request, and a client that forges a position only falsifies its own result.
 */
#include "storage/state/review/page.h"

#include "base/crc32.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "proto/message.h"
#include "proto/rejection.h"

void sr_review_page_reset(struct sr_review_page *page)
{
    void **rows = (void *)page->rows.data;
    for (size_t i = 0; i < page->rows.size / sizeof(void *); i++) {
        sr_message_free(rows[i]);
    }
    sr_buf_close(&page->rows);
    sr_buf_wipe(&page->body);
    sr_buf_wipe(&page->token);
    *page = (struct sr_review_page){.store = page->store, .cluster_id = page->cluster_id};
}

/* ---- Positions ---- */

void sr_review_code_number(struct sr_review_codec *codec, uint64_t *number)
{
    if (codec->out != NULL) {
        sr_buf_append_u64(codec->out, *number);
    } else {
        *number = sr_read_u64(&codec->in);
    }
}

void sr_review_code_flag(struct sr_review_codec *codec, bool *flag)
{
    if (codec->out != NULL) {
        sr_buf_append_u8(codec->out, *flag);
    } else {
        *flag = sr_read_u8(&codec->in) != 0;
    }
}

void sr_review_code_bytes(struct sr_review_codec *codec, struct sr_buf *bytes)
{
    if (codec->out != NULL) {
        sr_buf_append_u32(codec->out, (uint32_t)bytes->size);
        sr_buf_append(codec->out, bytes->data, bytes->size);
    } else {
        struct sr_bytes read = sr_read_bytes(&codec->in, sr_read_u32(&codec->in));
        sr_buf_append(bytes, read.data, read.size);
    }
}

static uint32_t checksum_of(const struct sr_review_page *page, struct sr_bytes scope,
                            struct sr_bytes fields)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf all = {0};
    sr_buf_append_u64(&all, page->cluster_id);
    sr_buf_append(&all, scope.data, scope.size);
    sr_buf_append(&all, fields.data, fields.size);
    return sr_crc32(all.data, all.size);
}

int sr_review_load(const struct sr_review_page *page, ProtobufCBinaryData request_token,
                   struct sr_review_position position, struct sr_err *err)
{
    struct sr_bytes token =
        page->token.size > 0 ? sr_buf_bytes(&page->token) : sr_bytes_from(request_token);
    if (token.size == 0) {
        return SR_OK;
    }
    struct sr_review_codec codec = {.in = sr_reader_of(token.data, token.size)};
    position.code(&codec, position.fields);
    uint32_t expected =
        checksum_of(page, position.scope, (struct sr_bytes){token.data, codec.in.offset});
    if (sr_read_u32(&codec.in) != expected || codec.in.failed || sr_reader_left(&codec.in) > 0) {
        return sr_reject(err, SR_API_PAGE_TOKEN);
    }
    return SR_OK;
}

ProtobufCBinaryData sr_review_save(struct sr_review_page *page, struct sr_review_position position)
{
    sr_buf_clear(&page->token);
    position.code(&(struct sr_review_codec){.out = &page->token}, position.fields);
    sr_buf_append_u32(&page->token, checksum_of(page, position.scope, sr_buf_bytes(&page->token)));
    return sr_binary_from(sr_buf_bytes(&page->token));
}

/* ---- Text ---- */

char *sr_review_text(struct sr_buf *texts, struct sr_bytes bytes)
{
    struct sr_buf text = {0};
    for (size_t at = 0; at < bytes.size;) {
        char next[5] = {0};
        memcpy(next, bytes.data + at, bytes.size - at < 4 ? bytes.size - at : 4);
        size_t size = next[0] != 0 ? sr_utf8_strict_size(next) : 0;
        if (size > 0) {
            sr_buf_append(&text, next, size);
            at += size;
        } else {
            sr_buf_append_text(&text, "\\x");
            sr_buf_append_text(&text, sr_hex(bytes.data + at, 1, next));
            at++;
        }
    }
    sr_buf_append_u8(&text, 0);
    sr_buf_append(texts, &text, sizeof(text));
    return (char *)text.data;
}

void sr_review_texts_close(struct sr_buf *texts)
{
    struct sr_buf *list = (void *)texts->data;
    for (size_t i = 0; i < texts->size / sizeof(*list); i++) {
        sr_buf_wipe(&list[i]);
    }
    sr_buf_close(texts);
}
