/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads a person's record: a journal, a transaction, a range, and the history.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "care.h"

struct reply add_note(const struct person *person, const char *entry)
{
    char journal[KEY_BYTES];
    snprintf(journal, sizeof(journal), "%srecord/notes", person->prefix);
    const struct strongroom_result *result;
    strongroom_journal_append(person->client, strongroom_text(journal), strongroom_text(entry),
                              FOR(person), &result);
    if (result->code == STRONGROOM_OUTCOME_UNKNOWN) {
        /* "Gave 5 mg" must not be recorded twice. Repeating the request ID resolves the outcome:
         * OK, or TIMEOUT if the note was not saved. Any other code leaves it unknown. */
        const struct strongroom_options again = {.repeat = &result->request_id,
                                                 .caller = &person->caller};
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

static struct strongroom_bytes record_key(const struct person *person, const char *name,
                                          char key[KEY_BYTES])
{
    snprintf(key, KEY_BYTES, "%srecord/%s", person->prefix, name);
    return strongroom_text(key);
}

/* Uses optimistic concurrency. If two carers read version 4 and both send version 5, one succeeds
 * and the other gets a conflict instead of overwriting an unseen plan. No lock is held during
 * editing. */
struct reply revise_plan(const struct person *person, int64_t version, const char *entry)
{
    char buffer[KEY_BYTES];
    const struct strongroom_bytes key = record_key(person, "plan", buffer);
    struct strongroom_txn *txn = strongroom_txn_new();
    strongroom_txn_if(txn, STRONGROOM_VERSION_OF, key, STRONGROOM_EQUAL, version - 1);
    strongroom_txn_put(txn, key, strongroom_text(entry), NULL);

    const struct strongroom_result *result;
    struct reply reply;
    if (strongroom_commit(person->client, txn, FOR(person), &result) != STRONGROOM_OK) {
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
    int parts = sscanf(key, "care/%*[^/]/record/%7[a-z]/%20[0-9]", kind, number);
    if (parts < 1 || (parts == 1 && strcmp(kind, "plan") != 0)) {
        return NULL; /* the key that counts the journal's entries */
    }
    json_t *entry = json_loadb(record->value.data, record->value.size, 0, NULL);
    json_object_set_new(entry, "kind", json_string(kind));
    json_object_set_new(entry, "number",
                        json_integer(parts == 2 ? strtoll(number, NULL, 10) : record->version));
    return entry;
}

static void add_entry(json_t *record, json_t *entry)
{
    const char *kind = json_string_value(json_object_get(entry, "kind"));
    if (kind != NULL && strcmp(kind, "plan") == 0) {
        json_object_set_new(record, "plan", entry);
    } else {
        json_array_append_new(json_object_get(record, "notes"), entry);
    }
}

/* All pages of a range are read at one revision, so the plan and notes are consistent. */
static struct reply read_revision(const struct person *person, int64_t revision)
{
    const struct strongroom_options all = {
        .flags = STRONGROOM_PREFIX, .revision = revision, .caller = &person->caller};
    const struct strongroom_result *result;
    struct strongroom_stream *pages;
    char prefix[KEY_BYTES];
    strongroom_range(person->client, record_key(person, "", prefix), &pages, &all, &result);
    json_t *record =
        json_pack("{sIsns[]}", "revision", (json_int_t)result->revision, "plan", "notes");
    while (result->code == STRONGROOM_OK) {
        strongroom_result_free(result);
        strongroom_next(pages, NULL, &result);
        for (size_t i = 0; i < result->record_count; i++) {
            add_entry(record, entry_of(&result->records[i]));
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

struct reply read_record(const struct person *person, int64_t at_ms)
{
    if (at_ms < 0) {
        return read_revision(person, 0);
    }
    const struct strongroom_result *result;
    struct reply reply = strongroom_revision_at(person->client, (uint64_t)at_ms, FOR(person),
                                                &result) == STRONGROOM_OK
                             ? read_revision(person, result->revision)
                             : reply_failure(result);
    strongroom_result_free(result);
    return reply;
}

struct reply read_plan_history(const struct person *person)
{
    char key[KEY_BYTES];
    const struct strongroom_result *result;
    strongroom_history(person->client, record_key(person, "plan", key), strongroom_text(""),
                       FOR(person), &result);
    json_t *versions = json_array();
    for (size_t i = 0; i < result->change_count; i++) {
        json_t *entry = entry_of(&result->changes[i].record);
        json_object_set_new(entry, "at", json_integer((json_int_t)result->changes[i].time_ms));
        json_array_append_new(versions, entry);
    }
    struct reply reply = result->code == STRONGROOM_OK
                             ? reply_json(MHD_HTTP_OK, json_incref(versions))
                             : reply_failure(result);
    json_decref(versions);
    strongroom_result_free(result);
    return reply;
}
