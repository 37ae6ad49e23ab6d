/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the copies of the audit log (node/report/audit_log.h) to options and to the output.
 */
#ifndef SR_CLI_AUDIT_AUDIT_LOG_H
#define SR_CLI_AUDIT_AUDIT_LOG_H

#include <jansson.h>

#include "cli/audit/position.h"
#include "cli/core/command.h"
#include "cli/rpc/remote.h"
#include "node/report/audit_log.h"

/* ---- audit_inputs.c ---- */

/* Adds the copy of the first endpoint of @remote that responds. SR_NOT_FOUND: the audit log was
 * never enabled; the policy is still set. */
int audit_log_add_node(struct audit_log *log, struct sr_remote *remote, struct sr_err *err);
/* --from and --recovery-key, and --full-scan. */
extern const struct command_option audit_moved_options[], audit_scan_options[];
/* Applies those options and bucket_options. Returns an exit code, and prints the error. */
int audit_log_parse(struct audit_log *log, const struct command_context *ctx);
/* Adds the anchors of a manifest, or of all manifests under a directory. SR_INVALID: there is
 * none. */
int audit_log_add_manifests(struct audit_log *log, char *path, struct sr_err *err);

/* ---- audit_search.c ---- */

/* Fills @query from the options. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
int audit_query_parse(const struct command_context *ctx, struct sr_audit_query *query);
/* Prints @entry as one line in the selected output format. */
void audit_entry_print(const struct sr_audit_entry *entry);

/* ---- audit_follow.c ---- */

struct audit_follow {
    const struct sr_audit_query *query;
    struct audit_position position; /* of the last entry that was read; zeros: none yet */
    const char *cursor_path;        /* store the position in this file; or NULL */
    size_t line_bytes_max;          /* as for audit_feed_print */
    bool waits;                     /* for new entries, until SIGINT or SIGTERM */
};

/* Prints the matching entries that @remote has after the position of @feed, and advances that.
 * @checkpoint is a current one. SR_AGAIN: a takeover may have happened, so call again with a new
 * checkpoint. SR_LIMIT: the nodes no longer have the next entry. SR_CORRUPT: their log does not
 * continue the position, and no takeover explains that. */
int audit_follow(struct sr_remote *remote, const struct sr_audit_checkpoint *checkpoint,
                 struct audit_follow *feed, struct sr_err *err);

#endif
