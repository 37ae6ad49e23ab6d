/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom audit` does, once audit.c has read its command line.
 */
#ifndef SR_CLIENT_CLI_AUDIT_AUDIT_ACTIONS_H
#define SR_CLIENT_CLI_AUDIT_AUDIT_ACTIONS_H

#include "client/cli/audit/audit_log.h"
#include "client/cli/backup/source.h"

struct audit {
    const char *command;
    char **files;
    int file_count;
    struct sr_remote remote;
    struct audit_query query;
    const char *signed_by;
    bool with_nodes;
    const char *from[SR_AUDIT_SOURCES_MAX]; /* URLs of targets with moved entries */
    size_t from_count;
    struct source source; /* their settings */
    struct audit_log log;
    struct sr_err err;
};

/* Each prints its result, or why it has failed, and returns the exit code. */
int audit_show_status(struct audit *audit);
int audit_apply_policy(struct audit *audit);
int audit_search(struct audit *audit);
int audit_export(struct audit *audit);
int audit_verify(struct audit *audit);

/* Tell audit->err, and what to do next. Returns the exit code. */
int audit_fail(const struct audit *audit);

#endif
