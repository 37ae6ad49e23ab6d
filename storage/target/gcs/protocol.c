/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes requests to Cloud Storage with a bearer token. Nothing is signed, so it does not
 * matter that Google's front end changes some headers.
 */
#include <string.h>

#include "base/clock.h"
#include "storage/target/gcs/gcs.h"

char *sr_gcs_address(const struct sr_bucket *bucket, const char *api, const char *name,
                     const char *query)
{
    struct sr_buf out = {0};
    sr_buf_append_text(&out, bucket->origin);
    sr_buf_append_text(&out, api);
    sr_buf_append_text(&out, "/b/");
    sr_buf_append_text(&out, bucket->name);
    if (name != NULL) {
        sr_buf_append_text(&out, "/o");
    }
    if (name != NULL && *name != 0) {
        sr_buf_append_u8(&out, '/');
        sr_url_encode(&out, bucket->prefix, false);
        sr_url_encode(&out, name, false);
    }
    if (*query != 0) {
        sr_buf_append_u8(&out, '?');
        sr_buf_append_text(&out, query);
    }
    sr_buf_append_u8(&out, 0);
    return (char *)out.data;
}

int sr_gcs_get_bucket(struct sr_bucket *bucket, json_t **ret, uint64_t *ret_now_ms,
                      struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_GET,
                                        .address = sr_gcs_address(bucket, SR_GCS_API, NULL, "")};
    SR_TRY_PREFIX(sr_bucket_request_run(bucket, &request, err), err, "storage.buckets.get");
    SR_TRY(sr_bucket_parse_json(sr_bucket_response_body(&request), ret, err));
    /* Any other document would look like a bucket without soft delete. */
    if (strcmp(sr_bucket_json_text(*ret, "name"), bucket->name) != 0) {
        return sr_err_set(err, SR_FORMAT, "the response does not describe the bucket");
    }
    uint64_t date_ms = request.exchange.response.date_ms;
    *ret_now_ms = date_ms != 0 ? date_ms : sr_clock_wall_ms();
    return SR_OK;
}

static int sign(struct sr_bucket_request *request)
{
    sr_bucket_add_bearer_token(request);
    return SR_OK;
}

static struct sr_retry_decision classify(struct sr_bucket_request *request)
{
    long status = request->exchange.response.status;
    json_auto_t *body = NULL;
    /* Only the chunks of a resumable upload use PUT. For them, 308 means "send more". */
    if ((status >= 200 && status < 300) || (status == 308 && request->method == SR_HTTP_PUT)) {
        return (struct sr_retry_decision){.status = SR_OK};
    }
    (void)sr_bucket_parse_json(sr_bucket_response_body(request), &body, NULL);
    const json_t *error = json_object_get(body, "error");
    sr_bucket_copy_word(
        request->error.code, sizeof(request->error.code),
        sr_bucket_json_text(json_array_get(json_object_get(error, "errors"), 0), "reason"));
    /* A checksum mismatch has no code of its own. It ends a resumable upload. */
    if (status == 400 && strcasestr(sr_bucket_json_text(error, "message"), "CRC32C") != NULL) {
        return (struct sr_retry_decision){.status = SR_CORRUPT,
                                          .retry = request->method == SR_HTTP_POST,
                                          .hint = "checksum mismatch"};
    }
    if ((status == 404 || status == 410) && request->method == SR_HTTP_PUT) {
        return (struct sr_retry_decision){.status = SR_AGAIN,
                                          .hint = "the server has discarded the upload session"};
    }
    return sr_retry_response(status, request->error.code);
}

const struct sr_bucket_protocol sr_gcs_protocol = {
    .cloud = SR_CLOUD_GOOGLE, .sign = sign, .classify = classify};
