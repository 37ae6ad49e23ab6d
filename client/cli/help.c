/* SPDX-License-Identifier: Apache-2.0
 *
 * A command may end the process when it has printed its help. So it runs in a child.
 */
#include "client/cli/help.h"

#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "client/cli/input.h"

#define HELP_BYTES_MAX 65536

static bool capture_help(const struct command *command, struct sr_buf *out)
{
    int ends[2];
    if (fflush(NULL) != 0 || pipe(ends) != 0) {
        return false;
    }
    pid_t pid = fork();
    if (pid == 0) {
        char *argv[] = {(char[]){"strongroom"}, (char[]){"--help"}, NULL};
        dup2(ends[1], STDOUT_FILENO);
        optind = 0;
        int code = command != NULL ? command->run(2, argv) : command_help(1, argv);
        _exit(fflush(stdout) == 0 ? code : EXIT_FAILED);
    }
    close(ends[1]);
    bool is_read = input_read_fd(ends[0], HELP_BYTES_MAX, out, NULL) == SR_OK;
    close(ends[0]);
    sr_buf_append_u8(out, 0);
    int status = 0;
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0 && is_read;
}

static struct help_section *add_section(struct help *help, enum help_kind kind)
{
    sr_check(help->count < HELP_SECTIONS_MAX);
    help->sections[help->count].kind = kind;
    return &help->sections[help->count++];
}

/* @section is that of the line before, or NULL after an empty one. Returns that of @line. */
static struct help_section *parse_line(struct help *help, struct help_section *section,
                                       const char *line)
{
    size_t indent = strspn(line, " ");
    line += indent;
    if (strncmp(line, "usage: ", 7) == 0) {
        section = add_section(help, HELP_USAGE);
        line += 7;
    } else if (section != NULL && section->kind == HELP_USAGE) {
        section = strncmp(line, "strongroom ", 11) == 0 ? add_section(help, HELP_USAGE) : section;
    } else if (indent == 2) {
        const char *gap = strstr(line, "  ");
        size_t size = gap != NULL ? (size_t)(gap - line) : strlen(line);
        section = add_section(help, HELP_ENTRY);
        sr_check(size < sizeof(section->term));
        memcpy(section->term, line, size);
        line += size + strspn(line + size, " ");
    } else if (section == NULL || section->kind != (indent == 0 ? HELP_TEXT : HELP_ENTRY)) {
        section = add_section(help, indent == 0 ? HELP_TEXT : HELP_EXAMPLE);
    }
    size_t used = strlen(section->text);
    size_t capacity = sizeof(section->text) - used;
    int size = snprintf(section->text + used, capacity, "%s%s", used > 0 ? " " : "", line);
    sr_check((size_t)size < capacity);
    return section;
}

struct help *help_read(const struct command *command)
{
    struct sr_buf text = {0};
    struct help *help = capture_help(command, &text) ? sr_zalloc(sizeof(*help)) : NULL;
    struct help_section *section = NULL;
    for (char *rest = (char *)text.data; help != NULL && rest != NULL;) {
        const char *line = strsep(&rest, "\n");
        section = *line == 0 ? NULL : parse_line(help, section, line);
    }
    sr_buf_close(&text);
    return help;
}
