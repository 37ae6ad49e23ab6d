/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects copies of the audit log from nodes and export files, to search and verify them.
 */
#ifndef SR_CLI_AUDIT_AUDIT_LOG_H
#define SR_CLI_AUDIT_AUDIT_LOG_H

#include <jansson.h>

#include "cli/core/command.h"
#include "cli/rpc/remote.h"
#include "storage/audit/entry_json.h"
#include "storage/audit/export.h"
#include "storage/audit/query.h"
#include "storage/backup/audit_segment.h"

#define AUDIT_COPIES_MAX 32

/* Initialize with zeros. */
struct audit_log {
    struct sr_audit_copy *copies[AUDIT_COPIES_MAX]; /* each with its checkpoint */
    size_t count;
    struct sr_buf anchors;  /* struct sr_audit_anchor */
    struct sr_buf signers;  /* the public keys that signed the manifests */
    uint64_t newest_anchor; /* the newest manifest's anchor, and its signer */
    char newest_signer[SR_FINGERPRINT_CHARS + 1];
    struct sr_audit_segment_reader
        moved; /* for audit_log_add_moved; the log owns its targets and keys */
    struct sr_audit_link moved_until;
    bool skips_gaps;          /* in the moved entries; the caller must then check moved.missing */
    struct sr_buf checkpoint; /* of the first node, as it was signed */
    json_t *policy;           /* of the first node: enabled, read_prefixes, retention_ms */
    json_t *unreachable;      /* an error for each member without a copy */
    bool scans_all;           /* a search does not use the index */
    Strongroom__V1__AuditFilter filters[SR_AUDIT_FILTERS_MAX]; /* from audit_log_select */
    Strongroom__V1__AuditFilter *filter_list[SR_AUDIT_FILTERS_MAX];
    size_t filter_count;
    struct sr_audit_query queries[SR_AUDIT_FILTERS_MAX]; /* from which the filters were derived */
    size_t query_count;
    bool checks_indexes; /* of the segments; the caller must then check moved.false_indexes */
    bool has_compared_members;
    /* The nodes' checks of the moved entries. */
    json_t *lost;        /* a text for each node and target at which entries are missing */
    json_t *unchecked;   /* likewise, if the node could not read the target */
    uint64_t checked_ms; /* the newest time by which one node had checked all of its targets */
};

/* ---- audit_log.c ---- */

/* Adds the copy of the first endpoint of @remote that responds. SR_NOT_FOUND: the audit log was
 * never enabled; the policy is still set. */
int audit_log_add_node(struct audit_log *log, struct sr_remote *remote, struct sr_err *err);
/* Adds the copies of all members that respond. Fails if none does, or with SR_CORRUPT. */
int audit_log_add_members(struct audit_log *log, struct sr_remote *remote, struct sr_err *err);
/* --from and --recovery-key, and --full-scan. */
extern const struct command_option audit_moved_options[], audit_scan_options[];
/* Applies those options and s3_options. Returns an exit code, and prints the error. */
int audit_log_parse(struct audit_log *log, const struct command_context *ctx);
/* Extends the last copy with the entries that were moved to the targets of --from. If there are
 * such targets, it must be a node's copy. */
void audit_log_add_moved(struct audit_log *log);
/* Returns why it is unknown whether the nodes' moved entries exist, or NULL. Borrowed from @log. */
const char *audit_log_unchecked(const struct audit_log *log);
/* Adds the export at @path, which is borrowed. SR_IO, SR_CORRUPT. */
int audit_log_add_file(struct audit_log *log, const char *path, struct sr_err *err);
/* Adds the anchors of a manifest, or of all manifests under a directory. SR_INVALID: there is
 * none. */
int audit_log_add_manifests(struct audit_log *log, char *path, struct sr_err *err);

/* With --from, verifies the members' copies now, because a move would overtake them while the
 * segments are read. audit_log_verify then reads only the last of them. Call it before
 * audit_log_add_moved. */
int audit_log_compare_members(struct audit_log *log, struct sr_err *err);
/* Verifies the copies as sr_audit_verify does; a file can be read only once. SR_CORRUPT: @err
 * locates the corruption. @each may be NULL. */
int audit_log_verify(struct audit_log *log,
                     int (*each)(void *arg, const struct sr_audit_block *block, struct sr_err *err),
                     void *arg, struct sr_err *err);
void audit_log_close(struct audit_log *log);

/* ---- operations.c: @wanted is a comma-separated list of operations and their groups ---- */

/* Whether each name can match an entry. Some can only match denials, and need @only_denied. */
bool audit_operations_exist(const char *wanted, bool only_denied);

/* ---- audit_search.c ---- */

/* Fills @query from the options. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
int audit_query_parse(const struct command_context *ctx, struct sr_audit_query *query);
/* Lets the index exclude blocks that match neither @query nor the queries of earlier calls. Add the
 * anchors first. The strings of @query are borrowed. */
void audit_log_select(struct audit_log *log, const struct sr_audit_query *query);
/* Extends the selection to any time, and to all entries from @future_ms on. */
void audit_log_select_any_time(struct audit_log *log, uint64_t future_ms);
/* SR_CORRUPT: an entry of @block matches a selected query, although the index has excluded it. */
int audit_log_check_excluded(const struct audit_log *log, const struct sr_audit_block *block,
                             struct sr_err *err);

/* Prints @entry as one line in the selected output format. JSON includes @position, unless it is
 * NULL. */
void audit_entry_print(const struct sr_audit_entry *entry, const char *position);

/* ---- audit_follow.c ---- */

struct audit_follow {
    const struct sr_audit_query *query;
    struct sr_audit_link after; /* continue after this position, unless the cursor is later */
    bool has_hash;              /* of @after */
    const char *cursor_path; /* continue after the position in this file, and update it; or NULL */
    bool waits;              /* for new entries, until SIGINT or SIGTERM */
};

/* Prints the matching entries that @remote has after a position. @checkpoint is a current one.
 * SR_LIMIT: the nodes no longer have the next entry. SR_CORRUPT: their log does not continue it. */
int audit_follow(struct sr_remote *remote, const struct sr_audit_checkpoint *checkpoint,
                 const struct audit_follow *options, struct sr_err *err);

#endif
