/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads a person's record: a journal, a transaction, and a range.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "care.h"

struct reply add_note(const struct person *person, const char *entry)
{
    char journal[KEY_BYTES];
    snprintf(journal, sizeof(journal), "%snotes", person->prefix);
    const struct strongroom_result *result;
    strongroom_journal_append(person->client, strongroom_text(journal), strongroom_text(entry),
                              NULL, &result);
    if (result->code == STRONGROOM_OUTCOME_UNKNOWN) {
        /* "Gave 5 mg" must not be recorded twice. Repeating the request ID resolves the outcome:
         * OK, or TIMEOUT if the note was not saved. Any other code leaves it unknown. */
        const struct strongroom_options again = {.repeat = &result->request_id};
        const struct strongroom_result *found;
        strongroom_journal_append(person->client, strongroom_text(journal), strongroom_text(entry),
                                  &again, &found);
        bool is_known = found->code == STRONGROOM_OK || found->code == STRONGROOM_TIMEOUT;
        strongroom_result_free(is_known ? result : found);
        result = is_known ? found : result;
    }
    struct reply reply =
        result->code == STRONGROOM_OK
            ? reply_json(MHD_HTTP_CREATED, json_pack("{sI}", "number", (json_int_t)result->number))
            : reply_failure(result);
    strongroom_result_free(result);
    return reply;
}

static struct strongroom_bytes plan_key(const struct person *person, int64_t version,
                                        char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, "%splan/%020" PRId64, person->prefix, version);
    return strongroom_text(key);
}

/* Uses optimistic concurrency. If two carers read version 4 and both send version 5, one succeeds
 * and the other gets a conflict instead of overwriting an unseen plan. No lock is held during
 * editing. */
struct reply revise_plan(const struct person *person, int64_t version, const char *entry)
{
    char buffers[2][KEY_BYTES];
    const struct strongroom_bytes before = plan_key(person, version - 1, buffers[0]);
    const struct strongroom_bytes key = plan_key(person, version, buffers[1]);
    struct strongroom_txn *txn = strongroom_txn_new();
    if (version > 1) {
        strongroom_txn_if(txn, STRONGROOM_VERSION_OF, before, STRONGROOM_GREATER, 0);
    }
    strongroom_txn_if(txn, STRONGROOM_VERSION_OF, key, STRONGROOM_EQUAL, 0);
    strongroom_txn_put(txn, key, strongroom_text(entry), NULL);

    const struct strongroom_result *result;
    struct reply reply;
    if (strongroom_commit(person->client, txn, NULL, &result) != STRONGROOM_OK) {
        reply = reply_failure(result);
    } else if (result->succeeded) {
        reply = reply_json(MHD_HTTP_CREATED, json_pack("{sI}", "number", (json_int_t)version));
    } else {
        reply = reply_error(MHD_HTTP_CONFLICT, "this is not the next version: read the plan again");
    }
    strongroom_result_free(result);
    strongroom_txn_free(txn);
    return reply;
}

json_t *entry_of(const struct strongroom_record *record)
{
    char key[KEY_BYTES];
    char kind[8];
    char number[21];
    snprintf(key, sizeof(key), "%.*s", (int)record->key.size, record->key.data);
    if (sscanf(key, "care/%*[^/]/%7[a-z]/%20[0-9]", kind, number) != 2) {
        return NULL; /* the key that counts the journal's entries */
    }
    json_t *entry = json_loadb(record->value.data, record->value.size, 0, NULL);
    json_object_set_new(entry, "kind", json_string(kind));
    json_object_set_new(entry, "number", json_integer(strtoll(number, NULL, 10)));
    return entry;
}

/* Keys come in order, so the last plan is the newest. */
static void add_entry(json_t *record, json_t *entry, int64_t at_ms)
{
    const char *kind;
    json_int_t written_ms;
    if (json_unpack(entry, "{sssI}", "kind", &kind, "at", &written_ms) != 0 || written_ms > at_ms) {
        json_decref(entry);
    } else if (strcmp(kind, "plan") == 0) {
        json_object_set_new(record, "plan", entry);
    } else {
        json_array_append_new(json_object_get(record, "notes"), entry);
    }
}

/* All pages of a range are read at one revision, so the plan and notes are consistent. */
struct reply read_record(const struct person *person, int64_t at_ms)
{
    const struct strongroom_options all = {.flags = STRONGROOM_PREFIX};
    const struct strongroom_result *result;
    struct strongroom_stream *pages;
    strongroom_range(person->client, strongroom_text(person->prefix), &pages, &all, &result);
    json_t *record =
        json_pack("{sIsns[]}", "revision", (json_int_t)result->revision, "plan", "notes");
    while (result->code == STRONGROOM_OK) {
        strongroom_result_free(result);
        strongroom_next(pages, NULL, &result);
        for (size_t i = 0; i < result->record_count; i++) {
            add_entry(record, entry_of(&result->records[i]), at_ms);
        }
    }
    struct reply reply = result->code == STRONGROOM_END
                             ? reply_json(MHD_HTTP_OK, json_incref(record))
                             : reply_failure(result);
    json_decref(record);
    strongroom_result_free(result);
    strongroom_stream_close(pages);
    return reply;
}
