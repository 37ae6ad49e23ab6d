/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs S3 requests with AWS Signature Version 4, and reads their errors. libcurl computes the
 * signature. Two behaviors of its version 7.88 (Debian 12) matter here:
 *
 * - It signs the value of the x-amz-content-sha256 header, but never adds that header, which S3
 *   requires.
 * - It signs the path and query exactly as given. So the query must be sorted, every parameter
 *   needs a "=", and everything but unreserved characters must be encoded.
 *
 * The body's hash is signed, so the server rejects a body that was altered in transit. Content-MD5
 * is also sent, because some servers require it for locked objects.
 */
#include <stdio.h>

#include "storage/target/s3/s3.h"

static bool set_signature(CURL *curl, void *arg)
{
    const struct sr_bucket *bucket = arg;
    char scope[96];
    (void)snprintf(scope, sizeof(scope), "aws:amz:%s:s3", bucket->config.region);
    return curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, scope) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_USERNAME, bucket->credentials->access_key) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_PASSWORD, bucket->credentials->secret_key) == CURLE_OK;
}

static int sign(struct sr_bucket_request *request)
{
    sr_bucket_header(request, "x-amz-content-sha256", request->body_hash);
    if (request->bucket->credentials->session_token[0] != 0) {
        sr_bucket_header(request, "x-amz-security-token",
                         request->bucket->credentials->session_token);
    }
    if (request->method == SR_HTTP_PUT || request->method == SR_HTTP_POST) {
        sr_bucket_header(request, "content-type", "application/octet-stream");
        if (request->method == SR_HTTP_PUT || request->body_size > 0) {
            sr_bucket_header(request, "content-md5", request->body_md5);
        }
    }
    request->exchange.configure = set_signature;
    request->exchange.configure_arg = request->bucket;
    return SR_OK;
}

static struct sr_retry_decision classify(struct sr_bucket_request *request)
{
    struct sr_service_error *error = &request->error;
    const struct sr_http_exchange *exchange = &request->exchange;
    sr_s3_of(request->bucket)->is_cloud_storage |=
        *sr_bucket_response_header(request, "x-guploader-uploadid") != 0 ||
        *sr_bucket_response_header(request, "x-goog-metageneration") != 0;
    sr_xml_error(sr_bucket_response_body(request), error);
    if (error->region[0] == 0) {
        sr_bucket_copy_word(error->region, sizeof(error->region),
                            sr_bucket_response_header(request, "x-amz-bucket-region"));
    }
    struct sr_retry_decision decision = sr_retry_response(exchange->response.status, error->code);
    /* A HEAD response has no body that would identify a credentials error. */
    if (request->method == SR_HTTP_HEAD &&
        (exchange->response.status == 400 || exchange->response.status == 403)) {
        decision =
            (struct sr_retry_decision){.status = SR_REJECTED, .retry = true, .credentials = true};
    }
    return decision;
}

const struct sr_bucket_protocol sr_s3_protocol = {.cloud = SR_CLOUD_AWS,
                                                  .needs_md5 = true,
                                                  .needs_sha256 = true,
                                                  .sign = sign,
                                                  .classify = classify};
