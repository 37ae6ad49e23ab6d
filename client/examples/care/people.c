/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds people by their patient number, and erases them.
 */
#include <stdio.h>
#include <string.h>

#include "care.h"

#define NUMBER_BYTES 32

static bool copy_number(struct strongroom_bytes number, char out[NUMBER_BYTES])
{
    snprintf(out, NUMBER_BYTES, "%.*s", (int)number.size, number.data);
    return number.size > 0 && strspn(out, "0123456789") == number.size;
}

struct reply set_number(const struct person *person, struct strongroom_bytes number)
{
    char digits[NUMBER_BYTES];
    if (!copy_number(number, digits)) {
        return reply_error(MHD_HTTP_BAD_REQUEST, "expected a patient number");
    }
    char key[KEY_BYTES];
    char value[2 * NUMBER_BYTES];
    snprintf(key, sizeof(key), "%snumber", person->prefix);
    snprintf(value, sizeof(value), "{\"number\":\"%s\"}", digits);
    const struct strongroom_result *result;
    strongroom_put(person->client, strongroom_text(key), strongroom_text(value), FOR(person),
                   &result);
    struct reply reply = result->code == STRONGROOM_OK ? reply_json(MHD_HTTP_OK, json_object())
                                                       : reply_failure(result);
    strongroom_result_free(result);
    return reply;
}

struct reply find_people(const struct person *anyone, struct strongroom_bytes number)
{
    char digits[NUMBER_BYTES];
    if (!copy_number(number, digits)) {
        return reply_error(MHD_HTTP_BAD_REQUEST, "expected a patient number");
    }
    const struct strongroom_query query = {.index = "care-number", .value = digits};
    const struct strongroom_result *result;
    strongroom_find(anyone->client, &query, FOR(anyone), &result);
    json_t *ids = json_array();
    for (size_t i = 0; i < result->record_count; i++) {
        char key[KEY_BYTES];
        char id[65];
        snprintf(key, sizeof(key), "%.*s", (int)result->records[i].key.size,
                 result->records[i].key.data);
        if (sscanf(key, "care/%64[^/]", id) == 1) {
            json_array_append_new(ids, json_string(id));
        }
    }
    struct reply reply = result->code == STRONGROOM_OK
                             ? reply_json(MHD_HTTP_OK, json_pack("{sO}", "people", ids))
                             : reply_failure(result);
    json_decref(ids);
    strongroom_result_free(result);
    return reply;
}

struct reply erase_person(const struct person *person)
{
    const struct strongroom_result *result;
    strongroom_erase(person->client, strongroom_text(person->prefix), "requested by the person",
                     FOR(person), &result);
    struct reply reply =
        result->code == STRONGROOM_OK
            ? reply_json(MHD_HTTP_ACCEPTED,
                         json_pack("{sI}", "due", (json_int_t)result->erasure->due_ms))
            : reply_failure(result);
    strongroom_result_free(result);
    return reply;
}
