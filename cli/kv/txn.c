/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom txn`. Each keyword takes a fixed number of words, so no key or value can
 * be mistaken for a keyword.
 */
#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>

#include "cli/core/command.h"
#include "cli/kv/blob.h"
#include "cli/kv/records.h"
#include "cli/util/input.h"
#include "proto/limits.h"

/* An escaped byte takes up to six. */
#define TEXT_BYTES_MAX ((size_t)7 * SR_REQUEST_BYTES_CEILING)
/* The largest transaction that a cluster can accept has fewer: 5 words for each condition, and 3
 * for each operation of two branches. */
#define WORDS_MAX ((size_t)12 * SR_TXN_OPS_CEILING)

enum keyword {
    IF,
    THEN,
    ELSE,
    PUT,
    PUT_BLOB,
    COPY_BLOB,
    MOVE_BLOB,
    GET,
    RANGE,
    DEL,
    DEL_PREFIX,
    KEYWORD_COUNT
};
static const char *const keywords[] = {"if",       "then",      "else",      "put",
                                       "put-blob", "copy-blob", "move-blob", "get",
                                       "range",    "del",       "del-prefix"};
static const size_t argument_counts[] = {4, 0, 0, 2, 2, 2, 2, 1, 1, 1, 1};

struct script {
    json_t *words;       /* strings of any bytes */
    size_t at;           /* the index of the current keyword */
    enum keyword branch; /* IF, THEN or ELSE */
    int64_t lease;
    struct command_context *ctx;
    int exit_code; /* of the last upload */
    struct strongroom_txn *txn;
    struct sr_buf operations[2]; /* of THEN, and of ELSE: one byte for each keyword */
};

/* ---- Words ---- */

/* Returns the string that starts at @at, with its quotes. The parser scans all that it is given. */
static struct sr_bytes quoted_word(struct sr_bytes text, size_t at)
{
    size_t end = at + 1;
    while (end < text.size && text.data[end] != '"') {
        end += text.data[end] == '\\' ? 2 : 1;
    }
    return (struct sr_bytes){text.data + at, (end < text.size ? end + 1 : text.size) - at};
}

static int split_words(struct sr_bytes text, json_t *words, struct sr_err *err)
{
    for (size_t at = 0, size = 0; at < text.size; at += size) {
        size = 1;
        if (text.data[at] == '"') {
            struct sr_json_tree tree;
            if (sr_json_parse(quoted_word(text, at), &tree, err) != SR_OK) {
                return sr_err_prefix(err, "word %zu", json_array_size(words) + 1);
            }
            json_array_append_new(words, tree.root);
            size = tree.size;
        } else if (!isspace(text.data[at])) {
            while (at + size < text.size && !isspace(text.data[at + size])) {
                size++;
            }
            json_array_append_new(words, json_stringn_nocheck((const char *)text.data + at, size));
        }
        if (json_array_size(words) > WORDS_MAX) {
            return sr_err_set(err, SR_LIMIT, "there are more than %zu words", WORDS_MAX);
        }
    }
    return json_array_size(words) > 0 ? SR_OK : sr_err_set(err, SR_INVALID, "the input is empty");
}

static int read_words(const struct command_context *ctx, json_t *words, struct sr_err *err)
{
    for (int i = 0; i < ctx->arg_count; i++) {
        json_array_append_new(words, json_string_nocheck(ctx->args[i]));
    }
    if (ctx->arg_count > 0) {
        return ctx->file == NULL
                   ? SR_OK
                   : sr_err_set(err, SR_INVALID, "arguments and --file are mutually exclusive");
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    SR_TRY(input_read(ctx->file, TEXT_BYTES_MAX, &text, err));
    return split_words(sr_buf_bytes(&text), words, err);
}

/* Returns the NUL-terminated word at @offset after the keyword. */
static struct strongroom_bytes word_at(const struct script *script, size_t offset)
{
    const json_t *word = json_array_get(script->words, script->at + offset);
    return (struct strongroom_bytes){json_string_value(word), json_string_length(word)};
}

static int index_of(struct strongroom_bytes word, const char *const *names, int count)
{
    while (--count >= 0 && strcmp(word.data, names[count]) != 0) {
    }
    return count;
}

/* ---- Building the transaction; these return an error message, or NULL ---- */

static const char *add_condition(struct script *script)
{
    /* In the order of the library's enums. "value" fills a gap in the enum of fields. */
    static const char *const fields[] = {"version", "create_revision", "mod_revision", "value",
                                         "lease"};
    static const char *const relations[] = {"=", ">", "<", "!="};
    int field = index_of(word_at(script, 1), fields, 5);
    int relation = index_of(word_at(script, 3), relations, 4);
    struct strongroom_bytes value = word_at(script, 4);
    int64_t number = 0;
    if (field < 0 || relation < 0) {
        return field < 0 ? "the field is not value, version, create_revision, mod_revision or lease"
                         : "the relation is not =, !=, < or >";
    }
    if (strcmp(fields[field], "value") == 0) {
        strongroom_txn_if_value(script->txn, word_at(script, 2), relation, value);
        return NULL;
    }
    if (field == STRONGROOM_LEASE_OF ? !text_to_id(value.data, &number)
                                     : !text_to_number(value.data, 0, INT64_MAX, &number)) {
        return "this field must be compared with a number";
    }
    strongroom_txn_if(script->txn, field, word_at(script, 2), relation, number);
    return NULL;
}

static const char *add_operation(struct script *script, enum keyword keyword)
{
    struct strongroom_bytes key = word_at(script, 1);
    struct strongroom_options options = {
        .flags = keyword == RANGE || keyword == DEL_PREFIX ? STRONGROOM_PREFIX : 0};
    bool is_else = script->branch == ELSE;
    if (key.size == 0 && keyword != RANGE) {
        return "the key is empty";
    }
    script->branch = is_else ? ELSE : THEN;
    sr_buf_append_u8(&script->operations[is_else], (uint8_t)keyword);
    if (keyword == PUT) {
        options.lease = script->lease;
        strongroom_txn_put(script->txn, key, word_at(script, 2), &options);
    } else if (keyword == PUT_BLOB) {
        script->exit_code =
            blob_upload_file(script->ctx, key, word_at(script, 2).data, script->txn);
    } else if (keyword == COPY_BLOB || keyword == MOVE_BLOB) {
        options.lease = script->lease;
        (keyword == COPY_BLOB ? strongroom_txn_copy_blob : strongroom_txn_move_blob)(
            script->txn, key, word_at(script, 2), &options);
    } else if (keyword == GET || keyword == RANGE) {
        strongroom_txn_get(script->txn, key, &options);
    } else {
        strongroom_txn_delete(script->txn, key, &options);
    }
    return NULL;
}

static const char *add_clause(struct script *script, enum keyword keyword)
{
    if (script->at + argument_counts[keyword] >= json_array_size(script->words)) {
        return "too few words follow";
    }
    if (keyword > ELSE) {
        return add_operation(script, keyword);
    }
    if (keyword == IF && script->branch == IF) {
        return add_condition(script);
    }
    if (keyword <= script->branch) {
        return "the order must be if, then, else";
    }
    if (keyword == ELSE) {
        strongroom_txn_else(script->txn);
    }
    script->branch = keyword;
    return NULL;
}

static int build_txn(struct script *script, struct sr_err *err)
{
    while (script->exit_code == EXIT_DONE && script->at < json_array_size(script->words)) {
        int keyword = index_of(word_at(script, 0), keywords, KEYWORD_COUNT);
        if (keyword < 0) {
            return sr_err_set(err, SR_INVALID, "word %zu is not if, then, else, or an operation",
                              script->at + 1);
        }
        const char *error = add_clause(script, keyword);
        if (error != NULL) {
            return sr_err_set(err, SR_INVALID, "word %zu, %s: %s", script->at + 1,
                              keywords[keyword], error);
        }
        script->at += 1 + argument_counts[keyword];
    }
    return SR_OK;
}

/* ---- The response ---- */

static json_t *response_json(enum keyword keyword, const struct strongroom_response *response)
{
    json_t *records = keyword == GET || keyword == RANGE ? json_array() : NULL;
    for (size_t i = 0; i < response->record_count; i++) {
        json_array_append_new(records, records_json(&response->records[i], true));
    }
    return json_pack("{ss so* so*}", "operation", keywords[keyword], "records", records, "deleted",
                     keyword >= DEL ? json_integer(response->count) : NULL);
}

static int commit_txn(struct command_context *ctx, const struct script *script)
{
    if (script->exit_code != EXIT_DONE) {
        return script->exit_code;
    }
    struct strongroom *client = command_client(ctx);
    ctx->options.lease = 0;
    if (strongroom_commit(client, script->txn, &ctx->options, command_result(ctx)) !=
        STRONGROOM_OK) {
        return command_fail(ctx);
    }
    const struct strongroom_result *result = ctx->result;
    bool is_else = !result->succeeded;
    const struct sr_buf *operations = &script->operations[is_else];
    json_t *responses = json_array();
    struct output_table table = {0};
    output_result(NULL, "%s at revision %" PRId64 "\n",
                  is_else ? "a condition did not hold" : "succeeded", result->revision);
    for (size_t i = 0; i < result->response_count && i < operations->size; i++) {
        const struct strongroom_response *response = &result->responses[i];
        if (output_is_json()) {
            json_array_append_new(responses, response_json(operations->data[i], response));
        } else {
            records_print(&table, response->records, response->record_count, true);
        }
    }
    output_table_close(&table);
    output_result(json_pack("{sb sI so}", "succeeded", !is_else, "revision",
                            (json_int_t)result->revision, "responses", responses),
                  "");
    return is_else ? EXIT_CONFLICT : EXIT_DONE;
}

static int run_txn(struct command_context *ctx)
{
    struct script script = {.ctx = ctx,
                            .words = json_array(),
                            .lease = ctx->options.lease,
                            .txn = strongroom_txn_new()};
    struct sr_err err = {0};
    int code = read_words(ctx, script.words, &err) == SR_OK && build_txn(&script, &err) == SR_OK
                   ? commit_txn(ctx, &script)
                   : command_usage(ctx, "%s", err.text);
    strongroom_txn_free(script.txn);
    sr_buf_close(&script.operations[0]);
    sr_buf_close(&script.operations[1]);
    json_decref(script.words);
    return code;
}

const struct command txn_commands[] = {
    COMMAND("txn", "[WORD]...", run_txn, "run a conditional transaction",
            "Runs several operations atomically. The words have the form [CONDITION]... [then] "
            "[OPERATION]... [else OPERATION...]. If a condition is not met, the operations after "
            "`else` run instead, and the exit code is 4. Without arguments, the words are read "
            "from standard input, where a word in double quotes is a JSON string.\n"
            "    strongroom txn if version bed/7 = 0 then put bed/7 ann else get bed/7\n"
            "A condition is `if FIELD KEY RELATION VALUE`. FIELD is value, version, "
            "create_revision, mod_revision, or lease. RELATION is =, !=, <, or >. A record that "
            "does not exist has version 0. The operations are:\n"
            "put KEY VALUE\twrite a record\n"
            "put-blob KEY FILE\tupload FILE first, and publish it as a blob\n"
            "copy-blob SOURCE KEY\tcopy a blob\n"
            "move-blob SOURCE KEY\tmove a blob\n"
            "get KEY\tread a record\n"
            "del KEY\tdelete a record\n"
            "range PREFIX\tread all records with this prefix\n"
            "del-prefix PREFIX\tdelete all records with this prefix",
            OPTIONS(OPTION("--file FILE", "read the words from FILE"),
                    OPTION("--lease ID", "attach the written records to this lease")),
            request_id_options, REMOTE_OPTIONS),
    {0}};
