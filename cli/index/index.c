/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom index`: create, list, and drop.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "cli/access/witness.h"
#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "proto/index.pb-c.h"
#include "proto/message.h"
#include "storage/policy/index_definition.h"

#define STATE(name)   STRONGROOM__V1__INDEX_STATUS__STATE__##name
#define FAILURE(name) STRONGROOM__V1__INDEX_STATUS__FAILURE__##name
#define CAUSE(name)   STRONGROOM__V1__INDEX_CONFLICT__CAUSE__##name
#define PAUSE_MS      250

static const char *state_name(const Strongroom__V1__IndexStatus *index)
{
    static const char *const names[] = {"building", "ready", "failed", "dropping"};
    return (unsigned)index->state <= STATE(DROPPING) ? names[index->state] : "unknown";
}

static struct strongroom_bytes key_of(ProtobufCBinaryData key)
{
    return (struct strongroom_bytes){(const char *)key.data, key.len};
}

struct cause {
    const char *name; /* in JSON */
    const char *text; /* after the record's key */
};

static struct cause cause_of(const Strongroom__V1__IndexConflict *conflict)
{
    static const struct cause causes[] = {
        [CAUSE(NONE)] = {"unknown", " cannot be indexed"},
        [CAUSE(DUPLICATE)] = {"duplicate", " has the same value as "},
        [CAUSE(INVALID_JSON)] = {"invalid_json", " has malformed, ambiguous, or too large JSON"},
        [CAUSE(TOO_MANY_VALUES)] = {"too_many_values", " has too many values"},
        [CAUSE(INVALID_TIME)] = {"invalid_time", " has a value that is not a time"}};
    return causes[(unsigned)conflict->cause <= CAUSE(INVALID_TIME) ? conflict->cause : CAUSE(NONE)];
}

static json_t *fields_json(const Strongroom__V1__IndexStatus *index)
{
    json_t *fields = json_array();
    for (size_t i = 0; i < index->n_fields; i++) {
        const Strongroom__V1__IndexField *field = index->fields[i];
        json_t *paths = json_array();
        for (size_t k = 0; k < field->n_paths; k++) {
            json_array_append_new(paths, sr_json_string(field->paths[k]));
        }
        bool is_time = field->type == STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
        const char *type = is_time ? "time" : field->ignore_case ? "ignore_case" : "plain";
        json_array_append_new(fields, json_pack("{so ss}", "paths", paths, "type", type));
    }
    return fields;
}

static json_t *conflicts_json(const Strongroom__V1__IndexStatus *index)
{
    json_t *conflicts = json_array();
    for (size_t i = 0; i < index->n_conflicts; i++) {
        const Strongroom__V1__IndexConflict *conflict = index->conflicts[i];
        json_t *object = json_pack("{ss}", "cause", cause_of(conflict).name);
        text_to_json(object, "key", key_of(conflict->key));
        if (conflict->duplicate_key.len > 0) {
            text_to_json(object, "duplicate_key", key_of(conflict->duplicate_key));
        }
        json_array_append_new(conflicts, object);
    }
    return conflicts;
}

static json_t *index_json(const Strongroom__V1__IndexStatus *index)
{
    json_t *object = json_pack("{ss so so sb ss sI sI}", "name", index->name, "keys",
                               sr_json_string(index->keys), "fields", fields_json(index), "unique",
                               index->unique, "state", state_name(index), "records",
                               (json_int_t)index->records, "skipped", (json_int_t)index->skipped);
    if (index->unique_within[0] != 0) {
        json_object_set_new(object, "unique_within", sr_json_string(index->unique_within));
    }
    if (index->was_ready) {
        json_object_set_new(object, "suspended", json_true());
    }
    if (index->is_redacted) {
        json_object_set_new(object, "records", json_null());
        json_object_set_new(object, "skipped", json_null());
    }
    if (index->failure == FAILURE(EMPTY)) {
        json_object_set_new(object, "failure", json_string("empty"));
    } else if (index->failure == FAILURE(NO_MATCH)) {
        json_object_set_new(object, "failure", json_string("no_match"));
    } else if (index->failure == FAILURE(CONFLICTS)) {
        json_object_set_new(object, "failure", json_string("conflicts"));
        json_object_set_new(object, "conflict_count",
                            json_integer((json_int_t)index->conflict_count));
        json_object_set_new(object, "conflicts", conflicts_json(index));
    }
    return object;
}

static void print_conflicts(const Strongroom__V1__IndexStatus *index)
{
    for (size_t i = 0; i < index->n_conflicts; i++) {
        SR_AUTO(sr_buf_close) struct sr_buf text = {0};
        (void)text_escape(key_of(index->conflicts[i]->key), false, &text);
        sr_buf_append_text(&text, cause_of(index->conflicts[i]).text);
        (void)text_escape(key_of(index->conflicts[i]->duplicate_key), false, &text);
        output_warning("%s: %.*s", index->name, (int)text.size, (const char *)text.data);
    }
    /* A build includes hidden records, because their erasure may still be canceled. */
    if (index->n_conflicts > 0) {
        output_warning("%s: if one of these records is not found, its subject may be hidden; "
                       "confirm or cancel that erasure first (`strongroom pending list`)",
                       index->name);
    }
}

/* Returns the reason why the build of @index failed, in @err. */
static const char *failure_of(const Strongroom__V1__IndexStatus *index, struct sr_err *err)
{
    char counts[96];
    (void)snprintf(counts, sizeof(counts), "%" PRIu64 " %s, %zu listed", index->conflict_count,
                   index->conflict_count == 1 ? "conflict" : "conflicts", index->n_conflicts);
    const char *reason = counts;
    if (index->is_redacted) {
        reason = "a user who may read its records sees the cause in `strongroom index list`";
    } else if (index->failure == FAILURE(EMPTY)) {
        reason = "records match its keys, but none has a value in each field";
    } else if (index->failure == FAILURE(NO_MATCH)) {
        reason = "the store has records, but none matches its keys";
    } else if (index->conflict_count == 0) {
        reason = "the cause was a record that has changed since";
    } else if (index->n_conflicts == 0) {
        reason = "the cause was a record that is now erased or purged";
    }
    (void)sr_err_set(err, SR_INVALID, "the build of %s failed: %s", index->name, reason);
    return err->text;
}

/* Warns of what the state of @index does not show. */
static void print_notices(const Strongroom__V1__IndexStatus *index)
{
    if (index->was_ready) {
        output_warning("%s is suspended: it rejects all writes of its values until it is ready",
                       index->name);
    }
    if (index->state == STATE(READY) && !index->is_redacted && !index->allow_empty &&
        index->records == 0 && (index->skipped > 0 || index->expects_records)) {
        output_warning("%s is empty, because no record %s; if you expect that, create it with "
                       "--allow-empty",
                       index->name,
                       index->skipped > 0 ? "has a value in each field" : "matches its keys");
    }
}

/* Frees all earlier responses. */
static const Strongroom__V1__IndexListResponse *fetch(struct command_context *ctx)
{
    Strongroom__V1__IndexListRequest request = STRONGROOM__V1__INDEX_LIST_REQUEST__INIT;
    sr_arena_reset(&command_remote(ctx)->arena);
    return command_call(ctx, SR_METHOD_INDEX_LIST, REMOTE_READ, &request.base);
}

/* Waits until the named index leaves @state, unless --no-wait. Returns NULL if it is gone. */
static const Strongroom__V1__IndexStatus *wait_while(struct command_context *ctx,
                                                     Strongroom__V1__IndexStatus__State state)
{
    for (;;) {
        const Strongroom__V1__IndexListResponse *all = fetch(ctx);
        const Strongroom__V1__IndexStatus *index = NULL;
        for (size_t i = 0; i < all->n_indexes; i++) {
            index = strcmp(all->indexes[i]->name, ctx->args[0]) == 0 ? all->indexes[i] : index;
        }
        if (index == NULL || index->state != state || option_is_set(ctx, "--no-wait")) {
            return index;
        }
        if (index->is_redacted) {
            progress_show("%s", state_name(index));
        } else if (index->failure == FAILURE(CONFLICTS)) {
            progress_show("listing conflicts: %" PRIu64, index->conflict_count);
        } else {
            progress_show("%s: %" PRIu64 " records", state_name(index),
                          index->records + index->skipped);
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

/* Reports that the index is @done only after the pending action @id. Returns the exit code. */
static int print_pending(struct command_context *ctx, const char *done, uint64_t id)
{
    output_result(json_pack("{ss ss sI}", "name", ctx->args[0], "state", "pending", "pending_id",
                            (json_int_t)id),
                  "pending: %s is %s when a second administrator runs "
                  "`strongroom pending confirm %" PRIu64 "`\n",
                  ctx->args[0], done, id);
    return witness_await(&ctx->remote);
}

struct given_fields {
    struct sr_index_fields fields;
    char *paths[SR_INDEX_FIELDS_MAX][SR_INDEX_PATHS_MAX];
};

/* Reads the options in their order, which is that of the fields and of their alternatives. Returns
 * the exit code. */
static int read_fields(const struct command_context *ctx, struct given_fields *ret)
{
    Strongroom__V1__IndexField *field = NULL;
    for (size_t i = 0; i < ctx->given_count; i++) {
        const struct given_option *option = &ctx->given[i];
        bool is_time = strcmp(option->name, "--time-field") == 0;
        if (is_time || strcmp(option->name, "--field") == 0) {
            if (ret->fields.count == SR_INDEX_FIELDS_MAX) {
                return command_usage(ctx, "an index has at most %d fields", SR_INDEX_FIELDS_MAX);
            }
            field = sr_index_fields_add(&ret->fields);
            field->paths = ret->paths[ret->fields.count - 1];
            field->type = is_time ? STRONGROOM__V1__INDEX_FIELD__TYPE__TIME
                                  : STRONGROOM__V1__INDEX_FIELD__TYPE__PLAIN;
        } else if (strcmp(option->name, "--ignore-case") == 0) {
            if (field == NULL || field->type != STRONGROOM__V1__INDEX_FIELD__TYPE__PLAIN) {
                return command_usage(ctx, "--ignore-case must follow --field");
            }
            field->ignore_case = true;
            continue;
        } else if (strcmp(option->name, "--or") != 0) {
            continue;
        }
        if (field == NULL) {
            return command_usage(ctx, "--or must follow --field or --time-field");
        }
        if (field->n_paths == SR_INDEX_PATHS_MAX) {
            return command_usage(ctx, "a field has at most %d paths", SR_INDEX_PATHS_MAX);
        }
        field->paths[field->n_paths++] = option->value;
    }
    return field != NULL ? EXIT_DONE : command_usage(ctx, "expected --field or --time-field");
}

static int print_failure(struct command_context *ctx, const Strongroom__V1__IndexStatus *index)
{
    print_conflicts(index);
    print_notices(index);
    return output_failure(ctx->command, EXIT_FAILED,
                          index->failure == FAILURE(EMPTY)
                              ? "drop the index, and create it with other paths or --allow-empty"
                          : index->failure == FAILURE(NO_MATCH)
                              ? "drop the index, and create it with other --keys or --allow-empty"
                              : "correct the records, and create the index again",
                          "%s", failure_of(index, &ctx->err));
}

static int create(struct command_context *ctx)
{
    struct given_fields given = {0};
    int code = read_fields(ctx, &given);
    if (code != EXIT_DONE) {
        return code;
    }
    Strongroom__V1__IndexCreateRequest request = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    request.name = ctx->args[0];
    request.keys = sr_unconst(option_text(ctx, "--keys", ""));
    request.fields = given.fields.list;
    request.n_fields = given.fields.count;
    request.unique = option_is_set(ctx, "--unique") || option_is_set(ctx, "--unique-within");
    request.unique_within = sr_unconst(option_text(ctx, "--unique-within", ""));
    request.allow_empty = option_is_set(ctx, "--allow-empty");
    code = command_require_level(ctx, sr_index_feature_level(&request), "--ignore-case");
    if (code != EXIT_DONE) {
        return code;
    }
    const Strongroom__V1__IndexChangeResponse *response =
        command_call(ctx, SR_METHOD_INDEX_CREATE, REMOTE_IDEMPOTENT, &request.base);
    if (response->pending_id != 0) {
        return print_pending(ctx, "built", response->pending_id);
    }
    const Strongroom__V1__IndexStatus *index = wait_while(ctx, STATE(BUILDING));
    if (index == NULL || index->state == STATE(DROPPING)) {
        return output_failure(ctx->command, EXIT_FAILED, "see `strongroom index list`",
                              "the index was dropped");
    }
    if (index->state == STATE(FAILED)) {
        return print_failure(ctx, index);
    }
    if (index->is_redacted) {
        output_result(index_json(index), "%s: %s\n", index->name, state_name(index));
    } else {
        output_result(index_json(index), "%s: %s, %" PRIu64 " records, %" PRIu64 " skipped\n",
                      index->name, state_name(index), index->records, index->skipped);
    }
    print_notices(index);
    return witness_await(&ctx->remote);
}

static int drop(struct command_context *ctx)
{
    Strongroom__V1__IndexDropRequest request = STRONGROOM__V1__INDEX_DROP_REQUEST__INIT;
    request.name = ctx->args[0];
    const Strongroom__V1__IndexChangeResponse *response =
        command_call(ctx, SR_METHOD_INDEX_DROP, REMOTE_CHANGE, &request.base);
    if (response->pending_id != 0) {
        return print_pending(ctx, "dropped", response->pending_id);
    }
    const Strongroom__V1__IndexStatus *index = wait_while(ctx, STATE(DROPPING));
    const char *state = index != NULL ? state_name(index) : "dropped";
    output_result(json_pack("{ss ss}", "name", request.name, "state", state), "%s: %s\n",
                  request.name, state);
    return witness_await(&ctx->remote);
}

static int list(struct command_context *ctx)
{
    static const char *const titles[] = {"NAME",  "KEYS",    "FIELDS", "UNIQUE",
                                         "STATE", "RECORDS", "SKIPPED"};
    const Strongroom__V1__IndexListResponse *all = fetch(ctx);
    SR_AUTO(output_table_close) struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    }
    for (size_t i = 0; i < all->n_indexes; i++) {
        const Strongroom__V1__IndexStatus *index = all->indexes[i];
        if (output_is_json()) {
            output_object(index_json(index));
            continue;
        }
        const Strongroom__V1__IndexCreateRequest definition = sr_index_definition_of(index);
        SR_AUTO(sr_buf_close) struct sr_buf fields = {0};
        sr_index_describe_fields(&definition, &fields);
        output_table_row(&table);
        output_table_add(&table, 0, strongroom_text(index->name));
        output_table_add(&table, 1, strongroom_text(index->keys));
        output_table_add(&table, 2, text_of(&fields));
        if (index->unique_within[0] != 0) {
            output_table_add(&table, 3, strongroom_text(index->unique_within));
        } else {
            output_table_set(&table, 3, "%s", index->unique ? "yes" : "no");
        }
        output_table_set(&table, 4, "%s", state_name(index));
        if (index->is_redacted) {
            output_table_set(&table, 5, "-");
            output_table_set(&table, 6, "-");
        } else {
            output_table_set(&table, 5, "%" PRIu64, index->records);
            output_table_set(&table, 6, "%" PRIu64, index->skipped);
        }
        if (index->state == STATE(FAILED)) {
            print_conflicts(index);
            output_warning("%s", failure_of(index, &ctx->err));
        }
        print_notices(index);
    }
    return EXIT_DONE;
}

#define NO_WAIT_OPTION                                                                             \
    OPTION("--no-wait", "wait only for the witnesses; `index list` shows the progress")

const struct command index_commands[] = {
    GROUP("index", "index fields of JSON records",
          "The cluster updates its indexes with every write. `strongroom find` reads them."),
    COMMAND(
        "index create", "NAME", create, "create an index",
        "Builds an index while the cluster serves, and waits until it is ready. If the same "
        "index exists, nothing changes, except that a failed one is built again. "
        "A new index of protected keys that you may not read is a "
        "pending action: see `strongroom pending`.\n"
        "An index has up to 4 fields, and sorts by them in the order of their options. A PATH "
        "is JSONPath: $ followed by .name, ['name'], [N], [*], or [?@.name=='text']. Paths that "
        "begin alike take their values from the same element of an array.\n"
        "    strongroom index create born --keys 'person/*/Patient' --time-field '$.birthDate'\n"
        "    strongroom index create ids --keys 'person/*/Patient' --unique "
        "--field '$.identifier[*].system' --field '$.identifier[*].value'",
        OPTIONS(OPTION("--keys PATTERN",
                       "the records to index; a star is one segment, and a final slash "
                       "includes all keys below",
                       .is_required = true),
                OPTION("--field PATH", "add a field of strings or numbers",
                       .max_count = SR_INDEX_FIELDS_MAX),
                OPTION("--time-field PATH", "add a field of times or dates",
                       .max_count = SR_INDEX_FIELDS_MAX),
                OPTION("--or PATH",
                       "use this for the preceding field if its earlier paths select no value",
                       .max_count = (size_t)SR_INDEX_FIELDS_MAX * SR_INDEX_PATHS_MAX),
                OPTION("--ignore-case", "compare the strings of the preceding --field without case",
                       .max_count = SR_INDEX_FIELDS_MAX),
                OPTION("--unique", "reject a write that gives two records the same values"),
                OPTION("--unique-within PATTERN",
                       "like --unique, but only below each match of this "
                       "start of --keys, such as 'tenant/*/'"),
                OPTION("--allow-empty", "do not report that the index has no records yet"),
                NO_WAIT_OPTION),
        REMOTE_OPTIONS),
    COMMAND("index list", "", list, "list the indexes",
            "Lists each index with its state and its number of records. A skipped record matches "
            "the pattern, but is not JSON, or lacks a field. A failed index lists up to 100 "
            "conflicts. For protected keys, only a user who "
            "may read them all sees these details.",
            REMOTE_OPTIONS),
    COMMAND("index drop", "NAME", drop, "remove an index",
            "Removes an index, and waits until its entries are deleted. Dropping a unique index "
            "is a pending action: see `strongroom pending`.",
            OPTIONS(NO_WAIT_OPTION), REMOTE_OPTIONS),
    {0}};
