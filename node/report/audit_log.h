/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects copies of the audit log from nodes and export files, to search and verify them. These
 * functions block, and one thread uses a log.
 */
#ifndef SR_NODE_REPORT_AUDIT_LOG_H
#define SR_NODE_REPORT_AUDIT_LOG_H

#include <jansson.h>

#include "node/report/source.h"
#include "storage/audit/coverage.h"
#include "storage/audit/entry_json.h"
#include "storage/audit/export.h"
#include "storage/audit/query.h"
#include "storage/backup/audit_segment.h"

#define AUDIT_COPIES_MAX 32

/* A call for a member's blocks that has failed. */
struct audit_failure {
    uint64_t member;
    struct sr_err err;
};

/* Moved entries that a node could not read at any target. */
struct audit_unreadable {
    uint64_t after, last;
    struct sr_err cause; /* SR_CORRUPT: they are missing or corrupt; otherwise they may be intact */
};

/* Initialize with zeros. */
struct audit_log {
    struct sr_audit_copy *copies[AUDIT_COPIES_MAX]; /* each with its checkpoint */
    size_t count;
    struct sr_buf anchors;  /* struct sr_audit_anchor */
    struct sr_buf signers;  /* the public keys that signed the manifests */
    uint64_t newest_anchor; /* the newest manifest's anchor, and its signer */
    char newest_signer[SR_FINGERPRINT_CHARS + 1];
    struct sr_audit_segment_reader
        moved; /* for audit_log_add_targets; the log owns its targets and keys */
    struct sr_audit_link moved_until;
    /* Unreadable moved entries are no error. The caller must then check moved.missing, and the
     * coverage of its search. */
    bool skips_gaps;
    struct sr_buf unreadable; /* struct audit_unreadable, oldest first */
    /* After a search: the time of the first entry after the last of those, or else of the first
     * entry. No hash leads across a gap, so the heads authenticate no earlier entry. */
    uint64_t unbroken_since_ms;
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
    /* struct audit_failure: the members that audit_log_add_members treats as unreachable. */
    struct sr_buf excluded;
    struct audit_failure failure; /* the last one; its member is 0 if there is none */
    /* That of the nodes' source, or NULL. */
    void (*warn)(const char *format, ...) __attribute__((format(printf, 1, 2)));
    /* The nodes' checks of the moved entries. */
    json_t *lost;        /* a text for each node and target at which entries are missing */
    json_t *unchecked;   /* likewise, if the node could not read the target */
    bool has_moved;      /* a node's checkpoint shows moved entries, and --from has no target */
    uint64_t checked_ms; /* the newest time by which one node had checked all of its targets */
};

/* ---- audit_log.c ---- */

/* Adds the copy of the node that responds for @source. SR_NOT_FOUND: the audit log was never
 * enabled; the policy is still set. */
int audit_log_add_source(struct audit_log *log, struct report_source *source, struct sr_err *err);
/* Adds the copies of all members that respond. Fails if none does, or with SR_CORRUPT. */
int audit_log_add_members(struct audit_log *log, struct report_source *source, struct sr_err *err);
/* Extends the last copy with the entries that were moved to the targets of --from, if there are
 * such targets. It must then be a node's copy. */
void audit_log_add_targets(struct audit_log *log);
/* The same, but without such targets, a node reads the moved entries at its own. That is the node
 * @preferred if it has a copy, which may be NULL. Release 0.9.0 cannot do so, nor can a file. */
void audit_log_add_moved(struct audit_log *log, const char *preferred);
/* Returns why it is unknown whether the nodes' moved entries exist, or NULL. Borrowed from @log. */
const char *audit_log_unchecked(const struct audit_log *log);
/* Adds the export at @path, which is borrowed. SR_IO, SR_CORRUPT. */
int audit_log_add_file(struct audit_log *log, const char *path, struct sr_err *err);

/* With --from, verifies the members' copies now, because a move would overtake them while the
 * segments are read. audit_log_verify then reads only the last of them. Call it before
 * audit_log_add_targets. */
int audit_log_compare_members(struct audit_log *log, struct sr_err *err);
/* Verifies the copies as sr_audit_verify does; a file can be read only once. SR_CORRUPT: @err
 * locates the corruption. @each may be NULL. */
int audit_log_verify(struct audit_log *log,
                     int (*each)(void *arg, const struct sr_audit_block *block, struct sr_err *err),
                     void *arg, struct sr_err *err);
void audit_log_close(struct audit_log *log);

/* ---- audit_select.c ---- */

/* Lets the index exclude blocks that match neither @query nor the queries of earlier calls. Add the
 * anchors first. The strings of @query are borrowed. */
void audit_log_select(struct audit_log *log, const struct sr_audit_query *query);
/* Extends the selection to any time, and to all entries from @future_ms on. */
void audit_log_select_any_time(struct audit_log *log, uint64_t future_ms);
/* SR_CORRUPT: an entry of @block matches a selected query, although the index has excluded it. */
int audit_log_check_excluded(const struct audit_log *log, const struct sr_audit_block *block,
                             struct sr_err *err);

/* ---- coverage.c ---- */

/* Verifies like audit_log_verify, calls @each for the entries that match @filter, oldest first, and
 * fills @coverage. After audit_log_select, it may omit the entries that were not selected. */
int audit_log_search(struct audit_log *log, const struct sr_audit_query *filter,
                     struct sr_audit_coverage *coverage, sr_audit_each *each, void *arg,
                     struct sr_err *err);

#endif
