/* SPDX-License-Identifier: Apache-2.0 */
#include "client/cli/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/output.h"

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
        fputs("next: --help lists the options\n", stderr);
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
