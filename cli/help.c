/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates the help of a command from its definition, and renders it as plain text.
 */
#include <string.h>

#include "base/alloc.h"
#include "cli/commands.h"

#define LINE_COLUMNS 90
#define TERM_COLUMNS 26

static const char exit_codes[] =
    "0\tsuccess\n"
    "1\tthe command failed or was rejected\n"
    "2\tinvalid command line, setting, or input\n"
    "3\trecord, lease, or profile not found\n"
    "4\ta condition was not met, or a unique index has the value\n"
    "5\toutcome unknown: the change may have been applied, or may still be; or an audit search is "
    "incomplete\n"
    "6\tthe lease, or the position in the change feed, was lost\n"
    "7\tthe request was executed, but its response was lost or could not be printed\n"
    "8\tthe cluster is not healthy\n"
    "9\tthe change waits for a second person (erase, or --detailed-exit-code)";

/* What most people need, in the order in which they first need it. The top-level help starts with
 * these, because its complete list has groups such as `takeover`, which a newcomer cannot guess. */
static const char *const common_commands[] = {
    "dev",     "cluster init", "profile set",  "status",       "put",           "get",
    "history", "erase",        "pending list", "audit search", "backup status", "takeover restore"};

static void write_usage(FILE *out, const struct command *command, help_writer *write)
{
    char required[160] = "";
    char usage[320];
    const struct command_option *option = NULL;
    for (size_t i = 0; (option = command_option_at(command, i)) != NULL; i++) {
        size_t used = strlen(required);
        if (option->is_required) {
            snprintf(required + used, sizeof(required) - used, " %s%s", option->syntax,
                     option->max_count > 0 ? "..." : "");
        }
    }
    snprintf(usage, sizeof(usage), "strongroom%s%s%s [OPTION]... %s",
             *command->name != 0 ? " " : "", command->name,
             command->run == NULL ? " COMMAND" : required, command->args);
    write(out, HELP_USAGE, NULL, usage);
}

static void write_lines(FILE *out, const char *text, help_writer *write)
{
    SR_AUTO_PTR(sr_free) char *copy = sr_strdup(text);
    for (char *rest = copy; rest != NULL && *rest != 0;) {
        char *line = strsep(&rest, "\n");
        const char *term = strsep(&line, "\t");
        if (line != NULL) {
            write(out, HELP_ENTRY, term, line);
        } else {
            write(out, *term == ' ' ? HELP_EXAMPLE : HELP_PARAGRAPH, NULL,
                  term + strspn(term, " "));
        }
    }
}

static void write_common_commands(FILE *out, help_writer *write)
{
    write(out, HELP_HEADING, NULL, "Common commands");
    for (size_t i = 0; i < sizeof(common_commands) / sizeof(common_commands[0]); i++) {
        write(out, HELP_ENTRY, common_commands[i], command_named(common_commands[i])->summary);
    }
}

static void write_commands(FILE *out, const struct command *group, help_writer *write)
{
    const struct command *command = NULL;
    const char *heading = "";
    const char *section = NULL;
    for (size_t i = 0; (command = command_at(i, &section)) != NULL; i++) {
        const char *name = command_name_in(group, command);
        section = group == &root_command ? section : "Commands";
        if (name != NULL && command->summary != NULL) {
            if (strcmp(heading, section) != 0) {
                write(out, HELP_HEADING, NULL, heading = section);
            }
            write(out, HELP_ENTRY, name, command->summary);
        }
    }
}

void help_write(FILE *out, const struct command *command, help_writer *write)
{
    write_usage(out, command, write);
    if (*command->description == 0) {
        char sentence[128];
        snprintf(sentence, sizeof(sentence), "%c%s.", *command->summary - 'a' + 'A',
                 command->summary + 1);
        write(out, HELP_PARAGRAPH, NULL, sentence);
    }
    write_lines(out, command->description, write);
    if (command == &root_command) {
        write_common_commands(out, write);
    }
    write_commands(out, command, write);
    if (command == &root_command) {
        write(out, HELP_HEADING, NULL, "Exit status");
        write_lines(out, exit_codes, write);
    } else if (command->run != NULL) {
        write(out, HELP_HEADING, NULL, "Options");
        const struct command_option *option = NULL;
        for (size_t i = 0; (option = command_option_at(command, i)) != NULL; i++) {
            if (option->help != NULL) {
                write(out, HELP_ENTRY, option->syntax, option->help);
            }
        }
    }
}

/* Prints @text from @column on. Its words are wrapped, and start at @indent or later. */
static void print_wrapped(FILE *out, int column, int indent, const char *text)
{
    for (int size = 0; *text != 0; text += size + (text[size] == ' ')) {
        size = (int)strcspn(text, " ");
        if (column > indent && column + 1 + size > LINE_COLUMNS) {
            fputc('\n', out);
            column = 0;
        }
        column += fprintf(out, "%*s%.*s", column <= indent ? indent - column : 1, "", size, text);
    }
    fputc('\n', out);
}

static void write_text(FILE *out, enum help_item item, const char *term, const char *text)
{
    if (item == HELP_USAGE) {
        print_wrapped(out, fprintf(out, "usage:"), 7, text);
    } else if (item == HELP_ENTRY) {
        int indent = *term >= '0' && *term <= '9' ? 5 : TERM_COLUMNS;
        int column = fprintf(out, "  %s", term);
        print_wrapped(out, column + 2 > indent ? fprintf(out, "\n") - 1 : column, indent, text);
    } else if (item == HELP_PARAGRAPH) {
        fputc('\n', out);
        print_wrapped(out, 0, 0, text);
    } else {
        fprintf(out, item == HELP_HEADING ? "\n%s:\n" : "\n    %s\n", text);
    }
}

void help_print(FILE *out, const struct command *command)
{
    help_write(out, command, write_text);
}
