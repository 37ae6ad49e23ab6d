/* SPDX-License-Identifier: Apache-2.0
 *
 * Streams scanned letters between HTTP and blobs, in constant memory.
 */
#include <stdio.h>
#include <string.h>

#include "care.h"

static struct strongroom_bytes letter_key(const struct person *person, const char *name,
                                          char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, "%sletters/%s", person->prefix, name);
    return strongroom_text(key);
}

void upload_begin(struct upload *upload, const struct person *person, const char *name)
{
    char key[KEY_BYTES];
    strongroom_blob_create(person->client, letter_key(person, name, key), 0, &upload->blob,
                           FOR(person), &upload->result);
}

void upload_add(struct upload *upload, struct strongroom_bytes data)
{
    if (upload->result->code == STRONGROOM_OK) {
        strongroom_result_free(upload->result);
        strongroom_blob_write(upload->blob, data, NULL, &upload->result);
    }
}

struct reply upload_finish(struct upload *upload)
{
    if (upload->result->code == STRONGROOM_OK) {
        strongroom_result_free(upload->result);
        strongroom_blob_commit(upload->blob, NULL, &upload->result);
    }
    if (upload->result->code != STRONGROOM_OK) {
        return reply_failure(upload->result);
    }
    return reply_json(MHD_HTTP_CREATED,
                      json_pack("{sI}", "revision", (json_int_t)upload->result->revision));
}

void upload_close(struct upload *upload)
{
    strongroom_blob_close(upload->blob); /* aborts it if the browser has disconnected */
    strongroom_result_free(upload->result);
}

static ssize_t on_read(void *blob, uint64_t position, char *buffer, size_t capacity)
{
    const struct strongroom_result *result;
    ssize_t size = MHD_CONTENT_READER_END_WITH_ERROR;
    if (strongroom_blob_read(blob, (int64_t)position, capacity, NULL, &result) == STRONGROOM_OK) {
        memcpy(buffer, result->data.data, result->data.size);
        size = (ssize_t)result->data.size;
    }
    strongroom_result_free(result);
    return size;
}

static void on_close(void *blob)
{
    strongroom_blob_close(blob);
}

struct reply read_letter(const struct person *person, const char *name)
{
    char key[KEY_BYTES];
    struct strongroom_blob *blob;
    const struct strongroom_result *result;
    struct reply reply = {.status = MHD_HTTP_OK};
    if (strongroom_blob_open(person->client, letter_key(person, name, key), &blob, FOR(person),
                             &result) != STRONGROOM_OK) {
        reply = reply_failure(result);
    } else {
        reply.response = MHD_create_response_from_callback((uint64_t)result->blob->size, 65536,
                                                           on_read, blob, on_close);
    }
    if (result->code == STRONGROOM_OK && reply.response != NULL) {
        MHD_add_response_header(reply.response, "Content-Type", "application/octet-stream");
    } else {
        strongroom_blob_close(blob);
    }
    strongroom_result_free(result);
    return reply;
}
