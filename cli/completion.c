/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements shell completion. Each shell's script only runs `strongroom completion --words
 * WORD...`, which prints the candidates for the last word: lines of "CANDIDATE<tab>DESCRIPTION", or
 * the line ":files". It never contacts a cluster.
 */
#include <ctype.h>
#include <string.h>

#include "cli/commands.h"

/* ---- Scripts ---- */

static const char bash_script[] =
    "_strongroom() {\n"
    "    local word=$2 before\n"
    "    # Unlike COMP_WORDS, this does not split a word at a colon.\n"
    "    local line=${COMP_LINE:0:COMP_POINT-${#word}}\n"
    "    read -ra before <<<\"${line%=}\"\n"
    "    mapfile -t COMPREPLY < <(\"${1/#\\~/$HOME}\" completion --words \\\n"
    "        \"${before[@]:1}\" \"$word\" 2>/dev/null)\n"
    "    COMPREPLY=(\"${COMPREPLY[@]%%$'\\t'*}\")\n"
    "    if [[ ${COMPREPLY[0]-} == :files ]]; then\n"
    "        COMPREPLY=()\n"
    "        compopt -o default\n"
    "    fi\n"
    "}\n"
    "complete -F _strongroom strongroom\n";

static const char zsh_script[] =
    "#compdef strongroom\n"
    "_strongroom() {\n"
    "    local -a found before=(\"${(@)words[2,CURRENT-1]}\")\n"
    "    compset -P 1 '--*=' && before+=(${IPREFIX%=})\n"
    "    found=(${(f)\"$(${~words[1]} completion --words $before \"$PREFIX\" 2>/dev/null)\"})\n"
    "    if [[ $found[1] == :files ]]; then\n"
    "        _files\n"
    "    else\n"
    "        found=(${found/$'\\t'/:})\n"
    "        _describe strongroom found\n"
    "    fi\n"
    "}\n"
    "if [[ $funcstack[1] == _strongroom ]]; then\n"
    "    _strongroom\n"
    "else\n"
    "    compdef _strongroom strongroom\n"
    "fi\n";

static const char fish_script[] =
    "function __strongroom_complete\n"
    "    set -l words (commandline -opc)\n"
    "    set -l word (commandline -ct)\n"
    "    set -l option (string match -r -- '^--[^=]*=' \"$word\")\n"
    "    set word (string replace -r -- '^--[^=]*=' '' \"$word\")\n"
    "    set -a words (string trim -r -c = -- $option)\n"
    "    set -l found ($words[1] completion --words $words[2..] \"$word\" 2>/dev/null)\n"
    "    if test \"$found[1]\" = :files\n"
    "        set found (__fish_complete_path \"$word\")\n"
    "    end\n"
    "    string join \\n -- \"$option\"$found\n"
    "end\n"
    "complete -c strongroom -f -a '(__strongroom_complete)'\n";

static int print_script(struct command_context *ctx)
{
    char shell = *ctx->args[0];
    fputs(shell == 'b' ? bash_script : shell == 'z' ? zsh_script : fish_script, stdout);
    return EXIT_DONE;
}

const struct command completion_commands[] = {
    COMMAND("completion", "bash|zsh|fish", print_script, "print a shell completion script",
            "Prints a script that completes commands, options, files, and profiles. The packages "
            "install these scripts. Otherwise, add a line to the shell's startup file:\n"
            "bash\tsource <(strongroom completion bash)\n"
            "zsh\tsource <(strongroom completion zsh), after compinit\n"
            "fish\tstrongroom completion fish | source",
            NULL),
    {0}};

/* ---- Candidates ---- */

/* A candidate without a @description is hidden. */
static void offer(const char *prefix, const char *word, const char *description)
{
    if (description != NULL && strncmp(word, prefix, strlen(prefix)) == 0) {
        printf("%s\t%s\n", word, description);
    }
}

/* Offers the values for a @syntax such as "FILE", "PROFILE", or "text|json". */
static void offer_values(const char *prefix, char *syntax)
{
    if (strcmp(syntax, "PROFILE") == 0) {
        const char *profile = NULL;
        json_t *unused = NULL;
        json_t *profiles = json_object_get(settings_file(&(struct sr_err){0}), "profiles");
        json_object_foreach (profiles, profile, unused) {
            offer(prefix, profile, "");
        }
    } else if (strstr(syntax, "FILE") != NULL || strstr(syntax, "DIR") != NULL) {
        puts(":files");
    } else if (islower((unsigned char)*syntax)) {
        while (syntax != NULL) {
            offer(prefix, strsep(&syntax, "|"), "");
        }
    }
}

static void offer_all(const struct command_context *ctx, const char *prefix)
{
    char word[WORD_BYTES];
    const struct command *command = ctx->definition;
    const struct given_option *last = &ctx->given[ctx->given_count - (ctx->given_count > 0)];
    const struct command_option *option =
        last->name != NULL && last->value == NULL ? command_find_option(command, last->name) : NULL;
    if (ctx->has_separator) {
        puts(":files");
    } else if (option != NULL && option_value(option) != NULL) {
        snprintf(word, sizeof(word), "%s", option_value(option));
        offer_values(prefix, word);
    } else if (*prefix == '-') {
        for (size_t i = 0; (option = command_option_at(command, i)) != NULL; i++) {
            offer(prefix, option_name(option, word), option->help);
        }
    } else {
        if (command_arg_syntax(command, ctx->arg_count, word)) {
            offer_values(prefix, word);
        }
        for (size_t i = 0; ctx->arg_count == 0 && (command = command_at(i, NULL)) != NULL; i++) {
            const char *name = command_name_in(ctx->definition, command);
            offer(prefix, name, name != NULL ? command->summary : NULL);
        }
    }
}

int completion_print(char **words, int count)
{
    struct command_context ctx;
    const char *prefix = words[count - 1];
    bool is_help = count > 1 && strcmp(words[0], "help") == 0;
    parse_words(&ctx, words + is_help, count - 1 - is_help);
    offer_all(&ctx, prefix);
    command_close(&ctx);
    return EXIT_DONE;
}
