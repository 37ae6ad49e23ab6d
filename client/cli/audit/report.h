/* SPDX-License-Identifier: Apache-2.0
 *
 * The sections of the compliance report. Each has a function that queries the cluster and fills a
 * JSON object (docs/compliance.md), from which alone the page is rendered.
 */
#ifndef SR_CLIENT_CLI_AUDIT_REPORT_H
#define SR_CLIENT_CLI_AUDIT_REPORT_H

#include "client/cli/audit/coverage.h"
#include "client/cli/rpc/members.h"

/* A table of audit entries keeps at most this many, the newest. */
#define REPORT_ENTRIES_MAX 1000
#define REPORT_DAY_MS      86400000LL

enum report_topic {
    REPORT_TOPIC_RECORD,
    REPORT_TOPIC_POLICY,
    REPORT_TOPIC_AUDIT_POLICY,
    REPORT_TOPIC_LOGINS,
    REPORT_TOPIC_DROPPED,
    REPORT_TOPIC_NODE_KEYS,
    REPORT_TOPIC_BACKUP_SECRET,
    REPORT_TOPIC_ERASURES,
    REPORT_TOPIC_ACCESS,
    REPORT_TOPIC_COUNT
};

struct report {
    struct sr_remote *remote;
    struct audit_query query; /* the time and record from the options */
    const char *key_service;  /* from --key-service, or NULL */
    uint64_t now_ms;
    const Members *members;
    struct sr_remote *nodes; /* one for each member */
    struct audit_log log;
    struct sr_err log_err; /* why it could not be read completely, or SR_OK */
    struct audit_coverage coverage;
    bool has_backup; /* set by report_restore_tests */
    struct {
        json_t *rows;
        uint64_t count; /* including rows that were dropped */
    } found[REPORT_TOPIC_COUNT];
    json_t *section; /* the section that is being built */
    unsigned result; /* its enum report_result so far */
};

/* In order of severity. The result of a section is that of its most severe finding. A note
 * is "ok", but limits what the section claims, so the summary shows it. */
enum report_result {
    REPORT_OK,
    REPORT_NOTE,
    REPORT_UNKNOWN,
    REPORT_ATTENTION,
    REPORT_RESULT_COUNT
};

/* ---- report_section.c ---- */

/* Starts the next section, which the caller owns. */
json_t *report_begin_section(struct report *report, const char *id, const char *question);
/* Adds a finding of one or two sentences. */
void report_add_finding(struct report *report, enum report_result result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a table and the shell @command that reproduces it. Returns its rows, borrowed. */
json_t *report_add_table(struct report *report, const char *title, const char *command);
/* Adds a row, built as by json_pack. Its keys are the columns. */
void report_add_row(json_t *rows, const char *format, ...);
/* Return new cell values. Invalid UTF-8 is escaped as by text_escape; the time 0 is null. */
json_t *report_json_bytes(const void *data, size_t size);
json_t *report_json_text(const char *text);
json_t *report_json_texts(char *const *texts, size_t count);
json_t *report_json_time(uint64_t ms);
/* Calls @method as sr_remote_call does; a NULL @request is empty. On failure, adds a finding and
 * returns NULL. */
const void *report_call(struct report *report, const char *method, const ProtobufCMessage *request,
                        const ProtobufCMessageDescriptor *descriptor);
/* The same, for the member at @index. A member that has failed is not called again. */
const void *report_call_member(struct report *report, size_t index, const char *method,
                               const ProtobufCMessageDescriptor *descriptor);

/* ---- report_audit.c ---- */

/* Verifies the audit log on all members, and collects the entries of all topics. */
void report_read_audit(struct report *report);
/* Adds a finding if the audit log does not cover the requested period. */
void report_check_audit_coverage(struct report *report);
/* Adds a finding with @result if the requested period has @gap, and returns whether it has. */
bool report_check_gap(struct report *report, enum audit_gap gap, enum report_result result);
/* Adds the table of @topic. */
void report_add_audit_entries(struct report *report, enum report_topic topic);

/* ---- The sections, in report_{audit,encryption,resilience,access}.c ---- */

void report_audit_log(struct report *report);
void report_record_access(struct report *report);
void report_logins(struct report *report);
void report_encryption(struct report *report);
void report_key_rotation(struct report *report);
void report_erasure(struct report *report);
void report_restore_tests(struct report *report);
void report_zones(struct report *report);
void report_standbys(struct report *report);
void report_permissions(struct report *report);
void report_tls(struct report *report);

/* ---- report_print.c: on standard output ---- */

void report_print_html(json_t *document);
void report_print_text(json_t *document);

#endif
