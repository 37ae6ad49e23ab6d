/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the hidden command `strongroom manual`, which renders each help as a man(7) page.
 */
#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "cli/commands.h"

/* Writes @text as one line, with text in backticks in bold. If @is_syntax, literal words are bold
 * and placeholders are italic. */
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

static void put_item(FILE *out, enum help_item item, const char *term, const char *text)
{
    static const char *const before[] = {[HELP_USAGE] = ".SH SYNOPSIS\n",
                                         [HELP_HEADING] = ".SH ",
                                         [HELP_PARAGRAPH] = ".PP\n",
                                         [HELP_EXAMPLE] = ".IP \"\" 4\n",
                                         [HELP_ENTRY] = ".TP 7\n"};
    fputs(before[item], out);
    for (; item == HELP_HEADING && *text != 0; text++) {
        fputc((toupper)((unsigned char)*text), out); /* the function, not glibc's macro */
    }
    if (term != NULL) {
        put_line(out, term, true);
    }
    put_line(out, text, item == HELP_USAGE);
    fputs(item == HELP_USAGE ? ".SH DESCRIPTION\n" : "", out);
}

/* Returns the name of a page, such as "strongroom-backup-create". */
static const char *page_name(const struct command *command, char name[WORD_BYTES])
{
    snprintf(name, WORD_BYTES, "strongroom%s%s", *command->name != 0 ? " " : "", command->name);
    for (char *space = name; (space = strchr(space, ' ')) != NULL;) {
        *space = '-';
    }
    return name;
}

static void put_page(FILE *out, const struct command *command)
{
    char name[WORD_BYTES];
    page_name(command, name);
    fprintf(out,
            ".TH %s 1 \"\" \"Strongroom " STRONGROOM_VERSION
            "\"\n.nr HY 0\n.nh\n.ds AD l\n.ad l\n.SH NAME\n%s \\- %s\n",
            name, name, command->summary);
    help_write(out, command, put_item);
    fputs(".SH SEE ALSO\n", out);
    const struct command *other = NULL;
    for (size_t i = 0; (other = command_at(i, NULL)) != NULL; i++) {
        if (other->summary != NULL && command_name_in(command, other) != NULL) {
            fprintf(out, ".BR %s (1),\n", page_name(other, name));
        }
    }
    fputs(command == &root_command ? ".BR strongroomd (8)\n" : ".BR strongroom (1)\n", out);
}

static int write_pages(struct command_context *ctx)
{
    umask(callers_umask);
    (void)mkdir(ctx->args[0], 0777);
    const struct command *command = &root_command;
    for (size_t i = 0; command != NULL; command = command_at(i++, NULL)) {
        char path[PATH_MAX];
        if (command->summary == NULL) {
            continue;
        }
        char name[WORD_BYTES + 2];
        snprintf(name, sizeof(name), "%s.1", page_name(command, (char[WORD_BYTES]){0}));
        sr_path_join(path, ctx->args[0], name);
        FILE *out = fopen(path, "we");
        if (out != NULL) {
            put_page(out, command);
        }
        if (out == NULL || fclose(out) != 0) {
            return output_failure(ctx->command, EXIT_FAILED, "specify a writable directory",
                                  "%s: %m", path);
        }
    }
    return EXIT_DONE;
}

const struct command manual_commands[] = {
    COMMAND("manual", "DIR", write_pages, NULL,
            "Writes the man pages to DIR. The build runs this command.", NULL),
    {0}};
