/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds people by their patient number, and erases them.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "care.h"

#define NUMBER_KEY "number"

static struct strongroom_index by_number(void)
{
    return (struct strongroom_index){strongroom_text("care-index/number"),
                                     strongroom_text(getenv(SECRET_VARIABLE))};
}

struct reply set_number(const struct person *person, struct strongroom_bytes number)
{
    char key[KEY_BYTES];
    snprintf(key, sizeof(key), "%s" NUMBER_KEY, person->prefix);
    const struct strongroom_index index = by_number();
    const struct strongroom_term term = {&index, number};
    const struct strongroom_result *result;
    strongroom_indexed_put(person->client, strongroom_text(key), number, &term, 1, FOR(person),
                           &result);
    struct reply reply = result->code == STRONGROOM_OK ? reply_json(MHD_HTTP_OK, json_object())
                                                       : reply_failure(result);
    strongroom_result_free(result);
    return reply;
}

struct reply find_people(const struct person *anyone, struct strongroom_bytes number)
{
    const struct strongroom_index index = by_number();
    const struct strongroom_result *result;
    strongroom_lookup(anyone->client, (struct strongroom_term){&index, number}, strongroom_text(""),
                      FOR(anyone), &result);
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
    struct reply reply =
        result->code == STRONGROOM_OK
            ? reply_json(MHD_HTTP_OK, json_pack("{sOsb}", "people", ids, "more", result->more))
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
