/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses a command line against the table of commands. Options may appear anywhere before "--", and
 * cannot be abbreviated. Errors do not repeat arguments, because one may be a misplaced password.
 */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "cli/commands.h"

/* Returns how many of the following words the option consumed: 0 or 1. */
static int add_option(struct command_context *ctx, char *word, char *next)
{
    struct given_option *given = &ctx->given[ctx->given_count++];
    char *equals = strchr(word, '=');
    given->name = strcmp(word, "-h") == 0 ? "--help" : word[1] == 'o' ? "--output" : word;
    if (word[1] == 'o' && word[2] != 0) {
        given->value = word + 2;
    } else if (equals != NULL) {
        *equals = 0;
        given->value = equals + 1;
    } else {
        const struct command_option *option = command_find_option(ctx->definition, given->name);
        given->value = option != NULL && option_value(option) != NULL ? next : NULL;
        return given->value != NULL;
    }
    return 0;
}

static void add_word(struct command_context *ctx, char *word)
{
    /* `erase` has both an argument and commands. A script relies on "--" to mean the argument. */
    bool is_argument = ctx->arg_count > 0 || (ctx->has_separator && ctx->definition->run != NULL);
    const struct command *command = is_argument ? NULL : command_find(ctx->definition, word);
    if (command == NULL) {
        ctx->args[ctx->arg_count++] = word;
        return;
    }
    ctx->definition = command;
    snprintf(ctx->command, sizeof(ctx->command), "strongroom %s", command->name);
}

void parse_words(struct command_context *ctx, char **words, int count)
{
    *ctx = (struct command_context){.definition = &root_command,
                                    .command = "strongroom",
                                    .args = words,
                                    .given = sr_zalloc((size_t)(count + 1) * sizeof(*ctx->given))};
    for (int i = 0; i < count; i++) {
        if (ctx->has_separator || words[i][0] != '-' || words[i][1] == 0) {
            add_word(ctx, words[i]);
        } else if (strcmp(words[i], "--") == 0) {
            ctx->has_separator = true;
        } else {
            i += add_option(ctx, words[i], i + 1 < count ? words[i + 1] : NULL);
        }
    }
    ctx->args[ctx->arg_count] = NULL;
}

/* ---- Validation ---- */

/* Finds the name that is closest to a mistyped word. */
struct suggestion {
    const char *word;
    size_t distance;
    char text[2 * WORD_BYTES]; /* empty: no name is close */
};

static void suggest(struct suggestion *suggestion, const char *prefix, const char *name,
                    const char *shown)
{
    size_t distance = text_distance(suggestion->word, name);
    if (distance <= 2 && distance < strlen(name) &&
        (suggestion->text[0] == 0 || distance < suggestion->distance)) {
        suggestion->distance = distance;
        snprintf(suggestion->text, sizeof(suggestion->text), "did you mean `%s%s`?", prefix, shown);
    }
}

static int reject_command(const struct command_context *ctx)
{
    /* Names that other tools use. */
    static const char *const synonyms[][2] = {
        {"delete", "del"}, {"rm", "del"}, {"ls", "list"}, {"set", "put"}};
    struct suggestion suggestion = {.word = ctx->args[0]};
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
        suggestion.word =
            strcmp(ctx->args[0], synonyms[i][0]) == 0 ? synonyms[i][1] : suggestion.word;
    }
    const struct command *command = NULL;
    for (size_t i = 0; (command = command_at(i, NULL)) != NULL; i++) {
        const char *name = command_name_in(ctx->definition, command);
        if (name != NULL) {
            suggest(&suggestion, "strongroom ", name, command->name);
        }
    }
    return output_failure(ctx->command, EXIT_USAGE, *suggestion.text != 0 ? suggestion.text : NULL,
                          "unknown command: %s", ctx->args[0]);
}

static int reject_option(const struct command_context *ctx, const char *name)
{
    struct suggestion suggestion = {.word = name};
    const struct command_option *option = NULL;
    char known[WORD_BYTES];
    for (size_t i = 0; (option = command_option_at(ctx->definition, i)) != NULL; i++) {
        suggest(&suggestion, "", option_name(option, known), known);
    }
    /* After a single dash, the rest may be a secret: -pPASSWORD, or a value without `--`. */
    return output_failure(ctx->command, EXIT_USAGE, *suggestion.text != 0 ? suggestion.text : NULL,
                          "unknown option: %.*s", name[1] == '-' ? WORD_BYTES : 2, name);
}

/* A syntax in lowercase, such as "text|json", lists all values that are allowed. */
static bool is_allowed(const char *syntax, const char *value)
{
    return !islower((unsigned char)*syntax) || text_is_one_of(syntax, value);
}

static int check_option(struct command_context *ctx, struct given_option *given)
{
    const struct command_option *option = command_find_option(ctx->definition, given->name);
    if (option == NULL) {
        return reject_option(ctx, given->name);
    }
    const char *syntax = option_value(option);
    if ((syntax == NULL) != (given->value == NULL)) {
        return command_usage(ctx, "%s %s value", given->name,
                             syntax == NULL ? "takes no" : "requires a");
    }
    if (syntax != NULL && !is_allowed(syntax, given->value)) {
        return command_usage(ctx, "%s %s: must be one of %s", given->name, given->value, syntax);
    }
    if (option->is_duration
            ? !text_to_seconds(given->value, option->min, option->max, &given->number)
            : option->max != 0 &&
                  !text_to_number(given->value, option->min, option->max, &given->number)) {
        return command_usage(ctx, "%s %s: must be a number from %" PRId64 " to %" PRId64 "%s",
                             given->name, given->value, option->min, option->max,
                             option->is_duration ? " (seconds), or a duration such as 15m or 1h"
                                                 : "");
    }
    if (option->max_count != 0 && option_at(ctx, given->name, option->max_count) != NULL) {
        return command_usage(ctx, "%s may be given at most %zu times", given->name,
                             option->max_count);
    }
    given->name = option->key != NULL ? option->key : given->name;
    return EXIT_DONE;
}

static int check_args(const struct command_context *ctx)
{
    char syntax[WORD_BYTES];
    for (int i = 0; i < ctx->arg_count; i++) {
        if (!command_arg_syntax(ctx->definition, i, syntax)) {
            return command_usage(ctx, "too many arguments");
        }
        if (!is_allowed(syntax, ctx->args[i])) {
            return command_usage(ctx, "argument %d must be one of %s", i + 1, syntax);
        }
    }
    if (command_arg_syntax(ctx->definition, ctx->arg_count, syntax) && *syntax != '[') {
        return command_usage(ctx, "missing argument: %s", syntax);
    }
    const struct command_option *option = NULL;
    for (size_t i = 0; (option = command_option_at(ctx->definition, i)) != NULL; i++) {
        if (option->is_required && !option_is_set(ctx, option_name(option, syntax))) {
            return command_usage(ctx, "missing option: %s", option->syntax);
        }
    }
    return EXIT_DONE;
}

int parse_validate(struct command_context *ctx)
{
    const char *format = option_text(ctx, "--output", "text");
    output_choose(option_is_set(ctx, "--json") ? "json" : format != NULL ? format : "text");
    if (ctx->definition->run == NULL && ctx->arg_count > 0) {
        return reject_command(ctx);
    }
    if (option_is_set(ctx, "--help")) {
        return EXIT_DONE;
    }
    for (size_t i = 0; i < ctx->given_count; i++) {
        if (check_option(ctx, &ctx->given[i]) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (ctx->definition->run == NULL) {
        help_print(stderr, ctx->definition);
        return command_usage(ctx, "missing command");
    }
    return check_args(ctx);
}
