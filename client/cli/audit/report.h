/* SPDX-License-Identifier: Apache-2.0
 *
 * The parts of `strongroom audit report`. Each question has a function that asks the cluster and
 * fills an answer. Answers are JSON (docs/compliance.md), and the page is made of that alone.
 */
#ifndef SR_CLIENT_CLI_AUDIT_REPORT_H
#define SR_CLIENT_CLI_AUDIT_REPORT_H

#include "client/cli/audit/audit_log.h"
#include "client/cli/rpc/members.h"

/* A table of audit entries keeps so many, the newest. */
#define REPORT_ENTRIES_MAX 1000
#define REPORT_DAY_MS      86400000LL

enum report_topic {
    REPORT_TOPIC_RECORD,
    REPORT_TOPIC_POLICY_EXTENDED,
    REPORT_TOPIC_POLICY_REPLACED,
    REPORT_TOPIC_LOGINS,
    REPORT_TOPIC_DROPPED,
    REPORT_TOPIC_NODE_KEYS,
    REPORT_TOPIC_BACKUP_SECRET,
    REPORT_TOPIC_ERASURES,
    REPORT_TOPIC_COUNT
};

struct report {
    struct sr_remote *remote;
    struct audit_query query; /* the time and the record of the command line */
    const char *key_service;  /* of the command line; NULL: none is named */
    uint64_t now_ms;
    const Members *members;
    struct sr_remote *nodes; /* one for each member */
    struct audit_log log;
    struct sr_err log_err; /* why it was not read to its end; or SR_OK */
    uint64_t first_entry_ms;
    struct {
        json_t *rows;
        uint64_t count; /* those that were dropped, too */
    } found[REPORT_TOPIC_COUNT];
    json_t *answer; /* that is being filled */
};

/* An answer has the last verdict in this list that one of its findings has. */
enum report_result { REPORT_OK, REPORT_UNKNOWN, REPORT_ATTENTION, REPORT_RESULT_COUNT };

/* ---- report_section.c ---- */

/* Begin the next answer. The caller owns it. */
json_t *report_begin_section(struct report *report, const char *id, const char *question);
/* Add a finding: one or two sentences. */
void report_add_finding(struct report *report, enum report_result result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Add a table, with the shell @command that shows the same. Returns its rows, borrowed. */
json_t *report_add_table(struct report *report, const char *title, const char *command);
/* Add a row, as json_pack makes it. Its names are the columns. */
void report_add_row(json_t *rows, const char *format, ...);
/* New values for rows. Bytes that are no UTF-8 are escaped as text_escape does; the time 0 is null.
 */
json_t *report_json_bytes(const void *data, size_t size);
json_t *report_json_text(const char *text);
json_t *report_json_texts(char *const *texts, size_t count);
json_t *report_json_time(uint64_t ms);
/* Call as sr_remote_call does. @request NULL: an empty one. NULL: a finding says why it failed. */
const void *report_call(struct report *report, const char *method, const ProtobufCMessage *request,
                        const ProtobufCMessageDescriptor *answer);
/* The same at the member with this @index in `members`. One that has failed is not asked again. */
const void *report_call_member(struct report *report, size_t index, const char *method,
                               const ProtobufCMessageDescriptor *answer);

/* ---- report_audit.c ---- */

/* Verify the audit log on all members, and keep the entries of all topics. */
void report_read_audit(struct report *report);
/* Say so if the audit log cannot vouch for the time in question. */
void report_check_audit_coverage(struct report *report);
/* Add the table of @topic. */
void report_add_audit_entries(struct report *report, enum report_topic topic);

/* ---- The questions, in evidence_{audit,keys,resilience,access}.c ---- */

void report_audit_log(struct report *report);
void report_record_access(struct report *report);
void report_logins(struct report *report);
void report_encryption(struct report *report);
void report_key_rotation(struct report *report);
void report_erasure(struct report *report);
void report_restore_tests(struct report *report);
void report_zones(struct report *report);
void report_permissions(struct report *report);
void report_tls(struct report *report);

/* ---- report_print.c: on standard output ---- */

void report_print_html(json_t *document);
void report_print_text(json_t *document);

#endif
