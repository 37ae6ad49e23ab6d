/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the configuration keys, the API errors, and the values of the limits as one JSON object,
 * from the tables that the node itself uses. reference.py turns them into pages.
 */
#include <stdint.h>
#include <stdio.h>

#include "base/json/stream.h"
#include "node/config/schema.h"
#include "proto/failure.h"
#include "proto/limits.h"

static void put_key(struct sr_json *json, const char *name, const struct sr_config_key *key)
{
    static const char *const types[] = {
        [SR_CONFIG_TEXT] = "text",         [SR_CONFIG_NUMBER] = "number",
        [SR_CONFIG_DURATION] = "duration", [SR_CONFIG_TIME] = "time",
        [SR_CONFIG_CHOICE] = "choice",     [SR_CONFIG_STRUCT] = "section",
        [SR_CONFIG_OPTIONAL] = "optional", [SR_CONFIG_LIST] = "list"};
    sr_json_begin(json, name, '{');
    sr_json_text(json, "name", key->name != NULL ? key->name : "");
    sr_json_text(json, "type", types[key->type]);
    sr_json_bool(json, "required", key->is_required);
    sr_json_bool(json, "reloadable", key->is_reloadable);
    sr_json_number(json, "min", key->min);
    sr_json_number(json, "max", key->max);
    sr_json_number(json, "default", key->fallback);
    if (key->check != NULL && key->check("") != NULL) {
        sr_json_text(json, "rule", key->check(""));
    }
    sr_json_number(json, "weaker", key->weaker);
    sr_json_begin(json, "choices", '[');
    for (size_t i = 0; key->choices != NULL && key->choices[i] != NULL; i++) {
        sr_json_text(json, NULL, key->choices[i]);
    }
    sr_json_end(json, ']');
    if (key->type == SR_CONFIG_STRUCT) {
        sr_json_begin(json, "keys", '[');
        for (const struct sr_config_key *child = key->keys; child->name != NULL; child++) {
            put_key(json, NULL, child);
        }
        sr_json_end(json, ']');
    } else if (key->keys != NULL) {
        put_key(json, "entry", key->keys);
    }
    sr_json_end(json, '}');
}

static void put_error(struct sr_json *json, enum sr_api_error error, const char *code)
{
    const struct sr_failure failure = sr_failure_of(error, NULL);
    const char *detail = sr_api_error_detail_name(error);
    sr_json_begin(json, NULL, '{');
    sr_json_text(json, "reason", sr_api_error_name(error));
    sr_json_text(json, "code", code);
    sr_json_text(json, "text", failure.text);
    sr_json_text(json, "outcome", sr_api_outcome_name(failure.outcome));
    sr_json_text(json, "retry", sr_retry_at_name(failure.retry));
    sr_json_text(json, "detail", detail != NULL ? detail : "");
    sr_json_end(json, '}');
}

int main(void)
{
    struct sr_buf out = {0};
    struct sr_json json = {.out = &out};
    sr_json_begin(&json, NULL, '{');
    put_key(&json, "configuration", &sr_config_schema);
    put_key(&json, "policy", &sr_policy_schema);

    sr_json_begin(&json, "errors", '[');
#define X(name, code, retry, text) put_error(&json, SR_API_##name, #code);
    SR_API_ERRORS(X)
#undef X
    sr_json_end(&json, ']');

    sr_json_begin(&json, "limits", '{');
#define X(name) sr_json_number(&json, #name, (uint64_t)(name));
#include "limits.inc"
#undef X
    sr_json_end(&json, '}');

    sr_json_end(&json, '}');
    bool is_written = fwrite(out.data, 1, out.size, stdout) == out.size && fflush(stdout) == 0;
    sr_buf_close(&out);
    return is_written ? 0 : 1;
}
