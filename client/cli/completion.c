/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom completion. The script of each shell only asks `strongroom completion --words WORD...`
 * what may stand in place of the last word. The answer is made of the help: lines of
 * "CANDIDATE<tab>MEANING", or the line ":files". No cluster is asked.
 */
#include <ctype.h>
#include <string.h>

#include "client/cli/command.h"
#include "client/cli/help.h"
#include "client/cli/options.h"

#define WORD_BYTES 128

static void print_help(void)
{
    fputs("usage: strongroom completion bash|zsh|fish\n"
          "\n"
          "Prints a script that lets a shell complete commands, options, files and profiles. An\n"
          "installation has these scripts already. Otherwise, add a line to the shell's profile:\n"
          "\n"
          "  bash  source <(strongroom completion bash)\n"
          "  zsh   source <(strongroom completion zsh), after compinit\n"
          "  fish  strongroom completion fish | source\n",
          stdout);
}

/* ---- Scripts ---- */

static int print_bash(struct command_context *ctx)
{
    (void)ctx;
    fputs("_strongroom() {\n"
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
          "complete -F _strongroom strongroom\n",
          stdout);
    return EXIT_DONE;
}

static int print_zsh(struct command_context *ctx)
{
    (void)ctx;
    fputs(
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
        "fi\n",
        stdout);
    return EXIT_DONE;
}

static int print_fish(struct command_context *ctx)
{
    (void)ctx;
    fputs("function __strongroom_complete\n"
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
          "complete -c strongroom -f -a '(__strongroom_complete)'\n",
          stdout);
    return EXIT_DONE;
}

/* ---- Candidates ---- */

struct line {
    const struct help *help;
    const char *prefix; /* the word to complete */
    const char *action; /* the first argument before it; NULL: there is none */
    int position;       /* how many arguments are before it */
    json_t *offered;    /* as a set */
};

/* Take the next word of a usage or term from @text, without brackets. False: there is none. */
static bool next_word(const char **text, char word[WORD_BYTES])
{
    *text += strspn(*text, " [],.|");
    int size = (int)strcspn(*text, " [],");
    snprintf(word, WORD_BYTES, "%.*s", size, *text);
    *text += size;
    return size > 0;
}

/* Whether the name of a value follows the option that @rest is behind. */
static bool has_value(const char *rest)
{
    return rest[0] == ' ' && isalpha((unsigned char)rest[1]);
}

/* Find what @option takes, such as "FILE". False: nothing. */
static bool find_value(const struct help *help, const char *option, char value[WORD_BYTES])
{
    for (size_t i = 0; i < help->count; i++) {
        const char *text =
            help->sections[i].kind == HELP_USAGE ? help->sections[i].text : help->sections[i].term;
        while (next_word(&text, value)) {
            if (strcmp(value, option) != 0) {
                continue;
            }
            if (option[1] != '-' && *text == ',') { /* "-o, --output FORMAT" */
                next_word(&text, value);
            }
            return has_value(text) && next_word(&text, value);
        }
    }
    return false;
}

/* Find the argument @position of @usage. False: it has fewer. */
static bool find_argument(const char *usage, int position, char word[WORD_BYTES])
{
    for (int at = -2; next_word(&usage, word);) {
        if (*word != '-' && at++ == position) {
            return usage[-(ptrdiff_t)strlen(word) - 1] != '[' || !islower((unsigned char)*word);
        }
        if (*word == '-' && word[2] != 0 && has_value(usage)) {
            next_word(&usage, word);
        }
    }
    return false;
}

/* Whether @section is a usage, and not that of another action. */
static bool is_our_usage(const struct line *line, const struct help_section *section)
{
    char first[WORD_BYTES];
    return section->kind == HELP_USAGE &&
           (line->action == NULL || !find_argument(section->text, 0, first) ||
            !islower((unsigned char)*first) || options_has_word(first, line->action));
}

static void offer(struct line *line, const char *word)
{
    const char *description = "";
    if (strncmp(word, line->prefix, strlen(line->prefix)) != 0 ||
        json_object_get(line->offered, word) != NULL) {
        return;
    }
    json_object_set_new(line->offered, word, json_true());
    for (size_t i = 0; i < line->help->count && *description == 0; i++) {
        const struct help_section *section = &line->help->sections[i];
        if (*word == '-' ? options_has_word(section->term, word)
                         : strcmp(section->term, word) == 0) {
            description = section->text;
        }
    }
    const char *stop = strstr(description, ". ");
    printf("%s\t%.*s\n", word,
           (int)(stop != NULL ? (size_t)(stop - description) : strlen(description)), description);
}

/* Offer what may stand for @name: "FILE", "PROFILE", "text|json". */
static void offer_values(struct line *line, char *name)
{
    if (strcmp(name, "PROFILE") == 0) {
        const char *profile = NULL;
        json_t *unused = NULL;
        json_t *profiles = json_object_get(settings_file(&(struct sr_err){0}), "profiles");
        json_object_foreach (profiles, profile, unused) {
            offer(line, profile);
        }
    } else if (strstr(name, "FILE") != NULL || strstr(name, "DIR") != NULL) {
        puts(":files");
    } else if (islower((unsigned char)*name)) {
        while (name != NULL) {
            offer(line, strsep(&name, "|"));
        }
    }
}

static bool is_in_a_usage(const struct help *help, const char *option)
{
    for (size_t i = 0; i < help->count; i++) {
        if (help->sections[i].kind == HELP_USAGE &&
            options_has_word(help->sections[i].text, option)) {
            return true;
        }
    }
    return false;
}

/* An option that a usage names belongs to that action. The others belong to all. */
static void offer_options(struct line *line)
{
    char word[WORD_BYTES];
    for (size_t i = 0; i < line->help->count; i++) {
        const struct help_section *section = &line->help->sections[i];
        bool is_ours = is_our_usage(line, section);
        for (const char *text = is_ours ? section->text : section->term; next_word(&text, word);) {
            if (strncmp(word, "--", 2) == 0 && word[2] != 0 &&
                (is_ours || !is_in_a_usage(line->help, word))) {
                offer(line, word);
            }
        }
    }
    offer(line, "--help");
}

/* @count @words stand between the command and the word to complete. */
static void offer_after(struct line *line, char **words, int count)
{
    char name[WORD_BYTES];
    for (int i = 0; i < count; i++) {
        if (strcmp(words[i], "--") == 0) {
            puts(":files");
            return;
        }
        if (*words[i] != '-') {
            line->action = line->position++ == 0 ? words[i] : line->action;
        } else if (find_value(line->help, words[i], name) && ++i == count) {
            offer_values(line, name);
            return;
        }
    }
    if (*line->prefix == '-') {
        offer_options(line);
        return;
    }
    for (size_t i = 0; i < line->help->count; i++) {
        const struct help_section *section = &line->help->sections[i];
        if (is_our_usage(line, section) && find_argument(section->text, line->position, name)) {
            offer_values(line, name);
        }
    }
}

static int complete_words(char **words, int count)
{
    const struct command *command = count > 1 ? command_find(words[0]) : NULL;
    struct help *help = help_read(command);
    if (help == NULL) {
        return EXIT_FAILED;
    }
    struct line line = {.help = help, .prefix = words[count - 1], .offered = json_object()};
    if (command != NULL) {
        offer_after(&line, words + 1, count - 2);
    } else if (count == 1 || (count == 2 && strcmp(words[0], "help") == 0)) {
        for (command = commands; command->name != NULL; command++) {
            offer(&line, command->name);
        }
    }
    json_decref(line.offered);
    sr_free(help);
    return EXIT_DONE;
}

int command_completion(int argc, char **argv)
{
    static const struct action actions[] = {{"bash", 0, 0, "", print_bash},
                                            {"zsh", 0, 0, "", print_zsh},
                                            {"fish", 0, 0, "", print_fish},
                                            {0}};
    if (argc > 2 && strcmp(argv[1], "--words") == 0) {
        return complete_words(argv + 2, argc - 2);
    }
    return command_run(argc, argv, print_help, actions);
}
