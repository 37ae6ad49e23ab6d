/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the options of a subcommand.
 */
#ifndef SR_CLIENT_CLI_OPTIONS_H
#define SR_CLIENT_CLI_OPTIONS_H

#include <getopt.h>
#include <stdbool.h>
#include <stddef.h>

enum { OPTIONS_JSON = 0x1000 };
/* For the table of a command that can print JSON. OUTPUT_HELP is for its help. */
/* clang-format off */
#define OUTPUT_OPTIONS                                                                             \
    {"output", required_argument, NULL, 'o'}, {"json", no_argument, NULL, OPTIONS_JSON}
/* clang-format on */

/* The next option, as getopt_long gives it. OUTPUT_OPTIONS take effect, and are passed over. */
int options_read(int argc, char **argv, const char *letters, const struct option *options);
/* The same. -h and --help, 'h' in @options, end the process with EXIT_DONE, after @print_help. So
 * call this before anything is open. */
int options_next(int argc, char **argv, const struct option *options, void (*print_help)(void));
/* Finds the name that a mistyped word is closest to. Initialize it with the word. */
struct suggestion {
    const char *word;
    size_t distance;
    char text[64]; /* "did you mean ...?"; empty: no name is close */
};
/* Consider @name, which is written with @prefix. */
void suggestion_add(struct suggestion *suggestion, const char *prefix, const char *name);
/* Whether @word is one of those in @text, which are set apart as in a usage: "a|b [c]". */
bool options_has_word(const char *text, const char *word);

#endif
