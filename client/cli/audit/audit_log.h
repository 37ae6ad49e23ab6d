/* SPDX-License-Identifier: Apache-2.0
 *
 * The audit log for commands: the copies of nodes and exports, to search and to verify.
 */
#ifndef SR_CLIENT_CLI_AUDIT_AUDIT_LOG_H
#define SR_CLIENT_CLI_AUDIT_AUDIT_LOG_H

#include <jansson.h>

#include "client/cli/core/command.h"
#include "client/cli/rpc/remote.h"
#include "storage/audit/export.h"
#include "storage/backup/audit_segment.h"

#define AUDIT_COPIES_MAX 32

/* All zeros at first. */
struct audit_log {
    struct sr_audit_copy *copies[AUDIT_COPIES_MAX]; /* each has its proof */
    size_t count;
    struct sr_buf anchors;  /* struct sr_audit_anchor */
    struct sr_buf signers;  /* of the manifests among them: public keys */
    uint64_t newest_anchor; /* of those manifests, and who signed that one */
    char newest_signer[SR_FINGERPRINT_CHARS + 1];
    struct sr_audit_segment_reader moved; /* for audit_log_add_moved */
    struct sr_buf checkpoint;             /* of the first node, as it was signed */
    json_t *policy;                       /* of the first node: enabled, reads, retention_ms */
    json_t *configured;                   /* likewise, in its file */
    json_t *
        unreachable; /* of audit_log_add_members: why, for each member that gave no copy; or NULL */
};

/* ---- audit_log.c ---- */

/* Add the copy of the first endpoint of @remote that answers. SR_NOT_FOUND: the audit was never on;
 * the policy is set all the same. */
int audit_log_add_node(struct audit_log *log, struct sr_remote *remote, struct sr_err *err);
/* Add the copies of all members that answer. Fails if none does, or with SR_CORRUPT. */
int audit_log_add_members(struct audit_log *log, struct sr_remote *remote, struct sr_err *err);
/* Extend the last copy, which is a node's, by the entries that were moved to the targets of
 * log->moved. Fails as sr_audit_segments_find. */
int audit_log_add_moved(struct audit_log *log, struct sr_err *err);
/* Add the export @path, which is borrowed. SR_IO, SR_CORRUPT. */
int audit_log_add_file(struct audit_log *log, const char *path, struct sr_err *err);
/* Add the anchors of a manifest, or of all below a directory. SR_INVALID: there is none. */
int audit_log_add_manifests(struct audit_log *log, char *path, struct sr_err *err);

/* Verify the copies, once, as sr_audit_verify does. SR_CORRUPT: the log is not whole, and @err says
 * where. @each may be NULL. */
int audit_log_verify(struct audit_log *log,
                     int (*each)(void *arg, const struct sr_audit_block *block, struct sr_err *err),
                     void *arg, struct sr_err *err);
void audit_log_close(struct audit_log *log);

/* ---- audit_search.c ---- */

/* What is NULL or 0 does not matter. */
struct audit_query {
    const char *user; /* or the name of a certificate */
    const char *key;
    bool is_prefix;
    const char *operation; /* "auth.login", or all of "auth" */
    bool only_denied;
    uint64_t since_ms;
    uint64_t until_ms;
};

/* Fills @query from the options. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
int audit_query_parse(const struct command_context *ctx, struct audit_query *query);
bool audit_query_matches(const struct audit_query *query, const struct sr_audit_entry *entry);

/* As audit_log_verify, and call @each for the entries that match, the oldest first. */
int audit_log_search(struct audit_log *log, const struct audit_query *query, sr_audit_each *each,
                     void *arg, struct sr_err *err);

/* A new object, as `audit search -o json` prints it. */
json_t *audit_entry_json(const struct sr_audit_entry *entry);
/* Print @entry as one line, in the format that was chosen. @arg is not used. */
void audit_entry_print(void *arg, const struct sr_audit_entry *entry);

#endif
