/* SPDX-License-Identifier: Apache-2.0 */
#include "client/cli/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/output.h"
#include "client/cli/text.h"

void suggestion_add(struct suggestion *suggestion, const char *prefix, const char *name)
{
    size_t distance = text_distance(suggestion->word, name);
    if (distance <= 2 && distance < strlen(name) &&
        (suggestion->text[0] == 0 || distance < suggestion->distance)) {
        suggestion->distance = distance;
        snprintf(suggestion->text, sizeof(suggestion->text), "did you mean `%s%s`?", prefix, name);
    }
}

static void print_option_hint(const char *given, const struct option *options)
{
    char name[32];
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(given, "="), given);
    struct suggestion suggestion = {.word = name + strspn(name, "-")};
    for (; optopt == 0 && options->name != NULL; options++) { /* optopt 0: an unknown long option */
        suggestion_add(&suggestion, "--", options->name);
    }
    fprintf(stderr, "next: %s\n",
            suggestion.text[0] != 0 ? suggestion.text : "--help lists the options");
}

int options_read(int argc, char **argv, const char *letters, const struct option *options)
{
    const struct option *output = options;
    while (output->name != NULL && output->val != OPTIONS_JSON) {
        output++;
    }
    char all[16];
    snprintf(all, sizeof(all), "%s%s", letters, output->name != NULL ? "o:" : "");
    int option = 0;
    while ((option = getopt_long(argc, argv, all, options, NULL)) == OPTIONS_JSON ||
           (option == 'o' && output->name != NULL)) {
        if (!output_choose(option == 'o' ? optarg : "json")) {
            output_failure("strongroom", EXIT_USAGE, "say text or json",
                           "--output: %s: no such format", optarg);
            return '?';
        }
    }
    if (option == '?') {
        print_option_hint(argv[optind - 1], options);
    }
    return option;
}

int options_next(int argc, char **argv, const struct option *options, void (*print_help)(void))
{
    int option = options_read(argc, argv, "h", options);
    if (option == 'h') {
        print_help();
        exit(EXIT_DONE);
    }
    return option;
}

bool options_has_word(const char *text, const char *word)
{
    while (*text != 0) {
        size_t size = strcspn(text, " |[],");
        if (size > 0 && size == strlen(word) && memcmp(text, word, size) == 0) {
            return true;
        }
        text += size > 0 ? size : 1;
    }
    return false;
}
