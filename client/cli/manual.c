/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom manual: turns the help of each command into a page in the macros of man(7).
 */
#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "client/cli/command.h"
#include "client/cli/help.h"

static void print_help(void)
{
    fputs("usage: strongroom manual DIR\n"
          "\n"
          "Writes the man pages strongroom.1 and strongroom-COMMAND.1 into DIR. They are made of\n"
          "what --help prints. An installation has them already.\n",
          stdout);
}

/* Write @text as a line. What stands between backticks is bold. In a @is_syntax, what is typed as
 * it stands is bold, and what is to be replaced is in italics. */
static void put_line(FILE *out, const char *text, bool is_syntax)
{
    char font = 'R';
    bool is_quoted = false;
    fputs("\\&", out);
    for (; *text != 0; text++) {
        unsigned char c = (unsigned char)*text;
        is_quoted ^= c == '`';
        char wanted = is_quoted || (is_syntax && (islower(c) || c == '-')) ? 'B' : 'R';
        if (is_syntax && (isupper(c) || c == '_')) {
            wanted = 'I';
        }
        if (wanted != font) {
            fprintf(out, "\\f%c", font = wanted);
        }
        static const char special[] = "`\\-'~^";
        static const char *const escapes[] = {"", "\\e", "\\-", "\\(aq", "\\(ti", "\\(ha"};
        const char *found = strchr(special, c);
        fputs(found != NULL ? escapes[found - special] : (char[]){*text, 0}, out);
    }
    fputs("\\fR\n", out);
}

static const char *section_of(const struct help_section *item)
{
    if (item->kind == HELP_USAGE) {
        return "SYNOPSIS";
    }
    return *item->term == '-'                    ? "OPTIONS"
           : isdigit((unsigned char)*item->term) ? "EXIT STATUS"
                                                 : "DESCRIPTION";
}

static void put_item(FILE *out, const struct help_section *item, bool continues_term)
{
    static const char *const before[] = {[HELP_USAGE] = ".in +4n\n.ti -4n\n",
                                         [HELP_TEXT] = ".PP\n",
                                         [HELP_EXAMPLE] = ".IP \"\" 4\n",
                                         [HELP_ENTRY] = ".TP 7\n"};
    fputs(continues_term ? ".TQ\n" : before[item->kind], out);
    if (item->kind == HELP_ENTRY) {
        put_line(out, item->term, true);
    }
    if (*item->text != 0) {
        put_line(out, item->text, item->kind == HELP_USAGE);
    }
    fputs(item->kind == HELP_USAGE ? ".in\n" : "", out);
}

static void put_page(FILE *out, const char *name, const struct command *command,
                     const struct help *help)
{
    fprintf(out,
            ".TH %s 1 \"\" \"Strongroom " STRONGROOM_VERSION "\"\n.nr HY 0\n.nh\n.ds AD l\n.ad l\n",
            name);
    fprintf(out, ".SH NAME\n%s \\- %s\n", name,
            command != NULL ? command->summary
                            : "read and write records, and look after a cluster");
    const char *section = "";
    for (size_t i = 0; i < help->count; i++) {
        const struct help_section *item = &help->sections[i];
        /* Text keeps its place among the options. A line that ends in a colon belongs to the next.
         */
        bool is_heading = item->kind == HELP_TEXT && i + 1 < help->count &&
                          item->text[strlen(item->text) - 1] == ':';
        const char *wanted = section_of(item + is_heading);
        if (strcmp(section, wanted) != 0 && strcmp(section, "OPTIONS") != 0) {
            fprintf(out, ".SH %s\n", section = wanted);
        }
        put_item(out, item, i > 0 && item->kind == HELP_ENTRY && *item[-1].text == 0);
    }
    fputs(command != NULL ? ".SH SEE ALSO\n.BR strongroom (1)\n" : ".SH SEE ALSO\n", out);
    for (const struct command *other = commands; command == NULL && other->name != NULL; other++) {
        fprintf(out, ".BR strongroom\\-%s (1)%s\n", other->name, other[1].name != NULL ? "," : "");
    }
}

static int write_page(const struct command_context *ctx, const struct command *command)
{
    char name[64];
    char path[PATH_MAX];
    snprintf(name, sizeof(name), "strongroom%s%s", command != NULL ? "-" : "",
             command != NULL ? command->name : "");
    snprintf(path, sizeof(path), "%s/%s.1", ctx->args[0], name);
    struct help *help = help_read(command);
    if (help == NULL) {
        return output_failure(ctx->command, EXIT_FAILED, "run it with --help", "%s has no help",
                              name);
    }
    FILE *out = fopen(path, "we");
    if (out != NULL) {
        put_page(out, name, command, help);
    }
    sr_free(help);
    return out != NULL && fclose(out) == 0
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED, "name a directory that you can write",
                                "%s: %m", path);
}

static int write_pages(struct command_context *ctx)
{
    umask(callers_umask);
    (void)mkdir(ctx->args[0], 0777);
    int code = write_page(ctx, NULL);
    for (const struct command *command = commands; code == EXIT_DONE && command->name != NULL;
         command++) {
        code = write_page(ctx, command);
    }
    return code;
}

int command_manual(int argc, char **argv)
{
    static const struct action actions[] = {{NULL, 1, 1, "", write_pages}, {0}};
    return command_run(argc, argv, print_help, actions);
}
