/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts a block blob. One that fits into a single part is sent with Put Blob. A larger one is sent
 * with Put Block, and appears when Put Block List commits the blocks.
 *
 * All writers of a name share its uncommitted blocks. A block's ID therefore starts with the
 * upload's random ID, so that two uploads cannot be mixed. For the same reason, an aborted upload
 * leaves its blocks: they can only be deleted with the blob, which another writer may just have
 * committed. The service discards them after a week.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/base64.h"
#include "base/hex.h"
#include "storage/target/azure/azure.h"
#include "storage/target/bucket/parts.h"

/* Sizes of a block ID before its encoding. The last two bytes are the block's number. */
#define BLOCK_ID_BYTES     18
#define BLOCK_ID_BYTES_MIN 4
#define BLOCK_ID_BYTES_MAX 64

struct azure_put {
    struct sr_parts parts;
    struct sr_upload upload;
    size_t block_id_size;
    bool is_conditional;
};

/* ---- Blocks ---- */

static void append_block_id(const struct azure_put *put, unsigned number, struct sr_buf *out)
{
    uint8_t id[BLOCK_ID_BYTES_MAX] = {0};
    (void)sr_hex_parse(put->upload.id, SR_UPLOAD_ID_BYTES / 2, id);
    sr_put_u16(id + put->block_id_size - 2, (uint16_t)number);
    sr_base64_encode((struct sr_bytes){id, put->block_id_size}, out);
}

static int on_existing_block(void *arg, const char *parent, const char *name, const char *text,
                             struct sr_err *err)
{
    struct azure_put *put = arg;
    SR_AUTO(sr_buf_close) struct sr_buf id = {0};
    if (strcmp(parent, "Block") != 0 || strcmp(name, "Name") != 0) {
        return SR_OK;
    }
    if (!sr_base64_decode(sr_bytes_of(text), &id) || id.size < BLOCK_ID_BYTES_MIN ||
        id.size > BLOCK_ID_BYTES_MAX) {
        return sr_err_set(
            err, SR_REJECTED,
            "another program has left blocks under this name: delete the uncommitted blob");
    }
    put->block_id_size = id.size;
    return SR_OK;
}

/* All uncommitted blocks of a name must have IDs of one length. If another program has left some,
 * each of our uploads would otherwise fail for a week. */
static int adopt_block_id_size(struct azure_put *put, struct sr_err *err)
{
    struct sr_bucket *bucket = put->parts.bucket;
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {
        .method = SR_HTTP_GET,
        .address = sr_bucket_address(bucket, put->parts.base.name,
                                     "blocklisttype=uncommitted&comp=blocklist")};
    int status = sr_bucket_request_run(bucket, &request, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    return sr_xml_read(sr_bucket_response_body(&request), on_existing_block, put, err);
}

static int address_block(struct sr_parts *parts, struct sr_part *part, struct sr_err *err)
{
    struct azure_put *put = (struct azure_put *)parts;
    SR_AUTO(sr_buf_close) struct sr_buf id = {0};
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    /* An object of one part has no blocks, and so needs no such request. */
    if (part->number == 1) {
        SR_TRY_PREFIX(adopt_block_id_size(put, err), err, "list the uncommitted blocks");
    }
    append_block_id(put, part->number, &id);
    sr_buf_append_u8(&id, 0);
    sr_query_add(&query, "blockid", (const char *)id.data);
    sr_query_add(&query, "comp", "block");
    part->request.address =
        sr_bucket_address(parts->bucket, parts->base.name, sr_query_text(&query));
    return SR_OK;
}

/* <Latest> also finds a block that is already committed, so the request can be repeated. */
static void list_blocks(const struct azure_put *put, struct sr_buf *out)
{
    sr_buf_append_text(out, "<?xml version=\"1.0\" encoding=\"utf-8\"?><BlockList>");
    for (unsigned number = 1; number <= put->parts.sent_count; number++) {
        sr_buf_append_text(out, "<Latest>");
        append_block_id(put, number, out);
        sr_buf_append_text(out, "</Latest>");
    }
    sr_buf_append_text(out, "</BlockList>");
}

/* ---- The blob ---- */

static void add_attributes(struct sr_bucket_request *request)
{
    const struct azure_put *put = request->arg;
    const struct sr_target_config *config = &put->parts.bucket->config;
    uint64_t until_ms = put->parts.base.options.retain_until_ms;
    sr_bucket_header(request, SR_AZURE_UPLOAD_ID_HEADER, put->upload.id);
    if (put->parts.sent_count == 0) {
        sr_bucket_header(request, "x-ms-blob-type", "BlockBlob");
    }
    /* The service then rejects the commit if another writer has created the blob meanwhile. */
    if (put->is_conditional) {
        sr_bucket_header(request, "if-none-match", "*");
    }
    if (config->storage_class != NULL) {
        sr_bucket_header(request, "x-ms-access-tier", config->storage_class);
    }
    if (until_ms != 0) {
        sr_azure_add_lock(request, until_ms);
    }
}

static void commit(struct azure_put *put, const char *query, struct sr_bytes body)
{
    struct sr_bucket *bucket = put->parts.bucket;
    const char *name = put->parts.base.name;
    struct sr_stored_object existing;
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_PUT,
                                        .address = sr_bucket_address(bucket, name, query),
                                        .body = body.data,
                                        .body_size = body.size,
                                        .bytes_per_second = bucket->config.bytes_per_second,
                                        .prepare = add_attributes,
                                        .arg = put};
    sr_upload_commit(&put->upload, bucket, &request);
    /* Azurite takes uncommitted blocks for an existing blob, so the name would be unusable. */
    if (request.status == SR_EXISTS &&
        sr_azure_describe(bucket, name, &existing, NULL) == SR_NOT_FOUND) {
        put->is_conditional = false;
        sr_upload_commit(&put->upload, bucket, &request);
    }
}

int sr_azure_put_begin(struct sr_target *target, const char *name,
                       const struct sr_target_put_options *options, struct sr_target_put **ret,
                       struct sr_err *err)
{
    (void)name;
    SR_AUTO_PTR(sr_free) struct azure_put *put = sr_zalloc(sizeof(*put));
    SR_TRY(sr_upload_init(&put->upload, err));
    put->upload.describe = sr_azure_describe;
    sr_parts_init(&put->parts, sr_bucket_of(target), options);
    put->parts.address_part = address_block;
    put->block_id_size = BLOCK_ID_BYTES;
    put->is_conditional = !options->replace;
    *ret = &SR_TAKE(put)->parts.base;
    return SR_OK;
}

static int finish_put(struct azure_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf blocks = {0};
    if (put->parts.sent_count == 0) {
        commit(put, "", sr_parts_unsent(&put->parts));
    } else {
        SR_TRY(sr_parts_flush(&put->parts, err));
        list_blocks(put, &blocks);
        commit(put, "comp=blocklist", sr_buf_bytes(&blocks));
    }
    return sr_upload_verify(&put->upload, &put->parts.base, ret, err);
}

int sr_azure_put_finish(struct sr_target_put *base, struct sr_target_object *ret,
                        struct sr_err *err)
{
    int status = finish_put((struct azure_put *)base, ret, err);
    sr_azure_put_abort(base);
    return status;
}

void sr_azure_put_abort(struct sr_target_put *base)
{
    sr_parts_close((struct sr_parts *)base);
    sr_free(base);
}
