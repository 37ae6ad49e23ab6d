/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom dictionary`: train, add, remove, and list. See
 * docs/operations/compression.md.
 */
#include <inttypes.h>
#include <string.h>

#include "base/hex.h"
#include "cli/policy/policy.h"
#include "cli/util/input.h"
#include "cli/util/newfile.h"
#include "cli/util/text.h"
#include "proto/message.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/compression.h"

#define SAMPLES_MIN       100
#define SAMPLES_BYTES_MAX ((size_t)256 * 1024 * 1024)
#define DEFAULT_BYTES     65536

static int fail(const struct command_context *ctx)
{
    return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/compression.md", "%s",
                          ctx->err.text);
}

/* ---- Training ---- */

/* Appends the samples in @path to @samples, and the size_t of each to @sizes. */
static int read_samples(const char *path, bool has_lines, struct sr_buf *samples,
                        struct sr_buf *sizes, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_TRY(input_read(path, SAMPLES_BYTES_MAX, &file, err));
    if (samples->size + file.size > SAMPLES_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT, "the samples exceed %zu bytes", SAMPLES_BYTES_MAX);
    }
    for (size_t at = 0; at < file.size;) {
        const uint8_t *start = file.data + at;
        const uint8_t *end = has_lines ? memchr(start, '\n', file.size - at) : NULL;
        size_t size = end != NULL ? (size_t)(end - start) : file.size - at;
        if (size >= SR_DICTIONARY_VALUE_BYTES_MIN && size <= SR_DICTIONARY_VALUE_BYTES_MAX) {
            sr_buf_append(samples, start, size);
            sr_buf_append(sizes, &size, sizeof(size));
        }
        at += size + 1;
    }
    return SR_OK;
}

static int write_dictionary(const struct command_context *ctx, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf samples = {0};
    SR_AUTO(sr_buf_close) struct sr_buf sizes = {0};
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    for (int i = 0; i < ctx->arg_count; i++) {
        SR_TRY(read_samples(ctx->args[i], option_is_set(ctx, "--lines"), &samples, &sizes, err));
    }
    unsigned count = (unsigned)(sizes.size / sizeof(size_t));
    if (count < SAMPLES_MIN) {
        return sr_err_set(err, SR_INVALID,
                          "found %u samples of %d to %zu bytes, but %d are needed; use --lines if "
                          "each line is one",
                          count, SR_DICTIONARY_VALUE_BYTES_MIN, SR_DICTIONARY_VALUE_BYTES_MAX,
                          SAMPLES_MIN);
    }
    SR_TRY(sr_dictionary_train(samples.data, (const void *)sizes.data, count,
                               (size_t)option_number(ctx, "--max-bytes", DEFAULT_BYTES), &content,
                               err));
    uint8_t digest[SR_SHA256_BYTES];
    char hex[2 * SR_SHA256_BYTES + 1];
    SR_TRY(sr_sha256(sr_buf_bytes(&content), digest, err));
    (void)sr_hex(digest, sizeof(digest), hex);
    SR_TRY(sr_newfile_write(ctx->file, 0600, content.data, content.size, err));
    uint32_t id = sr_dictionary_id(sr_buf_bytes(&content));
    output_result(
        json_pack("{sI sI sI ss}", "id", (json_int_t)id, "bytes", (json_int_t)content.size,
                  "samples", (json_int_t)count, "sha256", hex),
        "wrote %s: ID %" PRIu32 ", %zu bytes, from %u samples\nSHA-256: %s\n"
        "It contains parts of the samples. Do not add it if they describe real persons.\n",
        ctx->file, id, content.size, count, hex);
    return SR_OK;
}

static int train(struct command_context *ctx)
{
    return write_dictionary(ctx, &ctx->err) == SR_OK ? EXIT_DONE : fail(ctx);
}

/* ---- In a cluster ---- */

static int add(struct command_context *ctx)
{
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    if (input_read(ctx->args[1], SR_DICTIONARY_BYTES_MAX, &content, &ctx->err) != SR_OK) {
        return fail(ctx);
    }
    Strongroom__V1__AddDictionaryRequest request = STRONGROOM__V1__ADD_DICTIONARY_REQUEST__INIT;
    request.name = ctx->args[0];
    request.content = sr_binary_from(sr_buf_bytes(&content));
    const Strongroom__V1__PolicyChangeResponse *response =
        command_call(ctx, SR_METHOD_POLICY_ADD_DICTIONARY, REMOTE_IDEMPOTENT, &request.base);
    output_result(json_pack("{ss sI sb}", "name", request.name, "version",
                            (json_int_t)response->dictionary_version, "changed", response->changed),
                  "%s: %s, version %" PRIu32 "\n", response->changed ? "added" : "no changes",
                  request.name, response->dictionary_version);
    return EXIT_DONE;
}

static int remove_dictionary(struct command_context *ctx)
{
    int64_t version = 0;
    if (!text_to_number(ctx->args[1], 1, INT32_MAX, &version)) {
        return output_failure(ctx->command, EXIT_USAGE, "see `strongroom dictionary list`",
                              "VERSION must be a positive number");
    }
    Strongroom__V1__RemoveDictionaryRequest request =
        STRONGROOM__V1__REMOVE_DICTIONARY_REQUEST__INIT;
    request.name = ctx->args[0];
    request.version = (uint32_t)version;
    (void)command_call(ctx, SR_METHOD_POLICY_REMOVE_DICTIONARY, REMOTE_CHANGE, &request.base);
    output_result(
        json_pack("{ss sI}", "name", request.name, "version", (json_int_t)request.version),
        "removed: %s, version %" PRIu32 "\n", request.name, request.version);
    return EXIT_DONE;
}

/* Adds a row to @table, or prints an object. Sets @is_found for the rules that name @dictionary. */
static void print_dictionary(struct output_table *table,
                             const Strongroom__V1__Dictionary *dictionary,
                             const struct sr_policy *policy, bool *is_found)
{
    char hex[2 * SR_SHA256_BYTES + 1] = "";
    if (dictionary->sha256.len == SR_SHA256_BYTES) {
        (void)sr_hex(dictionary->sha256.data, SR_SHA256_BYTES, hex);
    }
    bool is_used = false;
    for (unsigned i = 0; i < policy->storage.dictionaries_count; i++) {
        const struct sr_dictionary_rule *rule = &policy->storage.dictionaries[i];
        if (rule->version == dictionary->version && strcmp(rule->name, dictionary->name) == 0) {
            is_used = is_found[i] = true;
        }
    }
    if (output_is_json()) {
        output_object(json_pack("{ss sI sI sI sb sb ss}", "name", dictionary->name, "version",
                                (json_int_t)dictionary->version, "id", (json_int_t)dictionary->id,
                                "bytes", (json_int_t)dictionary->size, "in_policy", is_used,
                                "permanent", dictionary->permanent, "sha256", hex));
        return;
    }
    output_table_row(table);
    output_table_set(table, 0, "%s", dictionary->name);
    output_table_set(table, 1, "%" PRIu32, dictionary->version);
    output_table_set(table, 2, "%" PRIu32, dictionary->id);
    output_table_set(table, 3, "%" PRIu32, dictionary->size);
    output_table_set(table, 4, "%s", is_used ? "yes" : "no");
    output_table_set(table, 5, "%s", dictionary->permanent ? "yes" : "no");
    output_table_set(table, 6, "%s", hex);
}

static int list(struct command_context *ctx)
{
    static const char *const titles[] = {"NAME",      "VERSION",   "ID",     "BYTES",
                                         "IN POLICY", "PERMANENT", "SHA-256"};
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    const Strongroom__V1__PolicyGetResponse *response =
        policy_fetch(command_remote(ctx), false, &ctx->err);
    if (response == NULL || sr_policy_unpack(response->state->settings, response->state->n_settings,
                                             &policy, &ctx->err) != SR_OK) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    bool is_found[SR_DICTIONARY_RULES_MAX] = {0};
    struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    }
    for (size_t i = 0; i < response->n_dictionaries; i++) {
        print_dictionary(&table, response->dictionaries[i], &policy, is_found);
    }
    output_table_close(&table);
    for (unsigned i = 0; i < policy.storage.dictionaries_count; i++) {
        const struct sr_dictionary_rule *rule = &policy.storage.dictionaries[i];
        if (!is_found[i]) {
            output_warning("the policy names version %u of %s, which has not been added",
                           rule->version, rule->name);
        }
    }
    return EXIT_DONE;
}

const struct command dictionary_commands[] = {
    GROUP("dictionary", "compress small records with zstd dictionaries", ""),
    COMMAND("dictionary train", "SAMPLE [SAMPLE]...", train,
            "create a dictionary from sample files",
            "Trains a zstd dictionary on the SAMPLE files, each of which is one value. It needs at "
            "least 100 values, and no cluster.\n"
            "Use synthetic or public samples only: a dictionary contains parts of them, and "
            "outlives every erasure.",
            OPTIONS(OPTION("--file FILE", "create FILE with the dictionary", .is_required = true),
                    OPTION("--lines", "each line of a sample file is one value, as in NDJSON"),
                    OPTION("--max-bytes N", "the size of the dictionary (default: 65536)",
                           .min = 1024, .max = SR_DICTIONARY_BYTES_MAX))),
    COMMAND("dictionary add", "NAME FILE", add, "store a dictionary in the cluster",
            "Stores FILE as the next version of NAME. It is used once storage.dictionaries in the "
            "policy names it, and is then permanent. Adding the same file again changes nothing.",
            REMOTE_OPTIONS),
    COMMAND("dictionary remove", "NAME VERSION", remove_dictionary,
            "remove a dictionary that was never used",
            "Removes a dictionary that no policy in effect has ever named. Earlier backups keep it "
            "until they expire.",
            REMOTE_OPTIONS),
    COMMAND("dictionary list", "", list, "list the dictionaries",
            "Lists the cluster's dictionaries, and warns if the policy names one that is missing.",
            REMOTE_OPTIONS),
    {0}};
