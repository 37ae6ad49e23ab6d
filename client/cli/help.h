/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads what --help prints. Man pages and completion are made of that, so a command gets both if
 * its help has the usual form:
 *
 *   usage: strongroom NAME action|other WORD [--option VALUE]    up to the first empty line
 *   Text that is not indented.
 *       an example, indented by four
 *     term  its meaning, after two spaces or on deeper lines     options, actions, anything else
 */
#ifndef SR_CLIENT_CLI_HELP_H
#define SR_CLIENT_CLI_HELP_H

#include "base/buf.h"
#include "client/cli/commands.h"

#define HELP_SECTIONS_MAX 128

enum help_kind { HELP_USAGE, HELP_TEXT, HELP_EXAMPLE, HELP_ENTRY };

struct help_section {
    enum help_kind kind;
    char term[128];  /* of an entry */
    char text[1024]; /* its lines, joined by spaces */
};

struct help {
    struct help_section sections[HELP_SECTIONS_MAX];
    size_t count;
};

/* The help of @command, or of strongroom itself for NULL. Give it to sr_free. NULL: it failed. */
struct help *help_read(const struct command *command);

#endif
