/* SPDX-License-Identifier: Apache-2.0
 *
 * Treats a field of the wrong type like a missing one, so that callers need only one check.
 */
#include "storage/target/bucket/json.h"

#include <stdlib.h>

#include "base/rfc3339.h"

int sr_bucket_parse_json(struct sr_bytes body, json_t **ret, struct sr_err *err)
{
    struct sr_json_tree tree = {0};
    *ret = NULL;
    if (body.size == 0 || sr_json_parse(body, &tree, NULL) != SR_OK || !json_is_object(tree.root)) {
        json_decref(tree.root);
        return sr_err_set(err, SR_FORMAT, "the response is not a JSON object");
    }
    *ret = tree.root;
    return SR_OK;
}

int sr_bucket_get_json(struct sr_bucket *bucket, char *address, json_t **ret, struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_GET};
    request.address = address;
    *ret = NULL;
    SR_TRY(sr_bucket_request_run(bucket, &request, err));
    return sr_bucket_parse_json(sr_bucket_response_body(&request), ret, err);
}

const char *sr_bucket_json_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

uint64_t sr_bucket_json_number(const json_t *object, const char *name)
{
    json_int_t number = json_integer_value(json_object_get(object, name));
    return number > 0 ? (uint64_t)number : strtoull(sr_bucket_json_text(object, name), NULL, 10);
}

uint64_t sr_bucket_json_time(const json_t *object, const char *name)
{
    uint64_t ms = 0;
    return sr_rfc3339_parse(sr_bucket_json_text(object, name), &ms) ? ms : 0;
}
