/* SPDX-License-Identifier: Apache-2.0
 *
 * The table of all commands, the parser that reads a command line against it, and the help.
 */
#ifndef SR_CLI_COMMANDS_H
#define SR_CLI_COMMANDS_H

#include "cli/core/command.h"

#define WORD_BYTES 64

/* ---- commands.c ---- */

/* `strongroom` itself: the group that contains all commands. */
extern const struct command root_command;
/* Returns the command or group at @index, or NULL after the last. @ret_section, which may be NULL,
 * receives its heading in the top-level help. */
const struct command *command_at(size_t index, const char **ret_section);
/* Returns the last word of the name of @command if it is directly in @group, or else NULL. */
const char *command_name_in(const struct command *group, const struct command *command);
/* Returns the command or group whose current name is @name, which must exist. */
const struct command *command_named(const char *name);
/* Returns the command or group that @word names in @group, possibly by a former name, or NULL. */
const struct command *command_find(const struct command *group, const char *word);
/* Returns the option at @index, or NULL after the last. Options that another hides are skipped. */
const struct command_option *command_option_at(const struct command *command, size_t index);
/* Returns the option @name of @command, or for a group, of any command in it; or NULL. */
const struct command_option *command_find_option(const struct command *command, const char *name);
/* Writes the name of @option, such as "--limit", to @out and returns it. */
const char *option_name(const struct command_option *option, char out[WORD_BYTES]);
/* Returns the syntax of its value, such as "N", or NULL if it takes none. */
const char *option_value(const struct command_option *option);
/* Writes the syntax of the argument at @index to @out. Returns false if @command takes fewer. */
bool command_arg_syntax(const struct command *command, int index, char out[WORD_BYTES]);

/* ---- parse.c ---- */

/* Finds the command that @words name, and sorts the other words into options and arguments. Reuses
 * @words, which must have @count + 1 elements, for the arguments. */
void parse_words(struct command_context *ctx, char **words, int count);
/* Validates what parse_words found. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE.
 */
int parse_validate(struct command_context *ctx);

/* ---- help.c ---- */

enum help_item { HELP_USAGE, HELP_HEADING, HELP_PARAGRAPH, HELP_EXAMPLE, HELP_ENTRY };
/* Renders one item. Only HELP_ENTRY has a @term. */
typedef void help_writer(FILE *out, enum help_item item, const char *term, const char *text);
/* Passes the help of @command to @write, item by item. */
void help_write(FILE *out, const struct command *command, help_writer *write);
/* Prints the help of @command as plain text. */
void help_print(FILE *out, const struct command *command);

/* ---- completion.c ---- */

/* Prints the candidates for the last of @count @words. */
int completion_print(char **words, int count);

#endif
