/* SPDX-License-Identifier: Apache-2.0
 *
 * The parts of `strongroom evidence`. Each question has a function that asks the cluster and fills
 * an answer. Answers are JSON (docs/compliance.md), and the page is made of that alone.
 */
#ifndef SR_CLIENT_CLI_EVIDENCE_H
#define SR_CLIENT_CLI_EVIDENCE_H

#include "client/cli/audit_log.h"
#include "client/cli/members.h"

/* A table of audit entries keeps so many, the newest. */
#define EVIDENCE_ENTRIES_MAX 1000
#define EVIDENCE_DAY_MS      86400000LL

enum evidence_topic {
    EVIDENCE_RECORD,
    EVIDENCE_POLICY_EXTENDED,
    EVIDENCE_POLICY_REPLACED,
    EVIDENCE_LOGINS,
    EVIDENCE_UNRECORDED,
    EVIDENCE_NODE_KEYS,
    EVIDENCE_ARCHIVE_KEYS,
    EVIDENCE_ERASURES,
    EVIDENCE_TOPICS
};

struct evidence {
    struct sr_remote remote;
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
    } found[EVIDENCE_TOPICS];
    json_t *answer; /* that is being filled */
};

/* An answer has the last verdict in this list that one of its findings has. */
enum evidence_verdict { EVIDENCE_OK, EVIDENCE_UNKNOWN, EVIDENCE_ATTENTION, EVIDENCE_VERDICTS };

/* ---- evidence_answer.c ---- */

/* Begin the next answer. The caller owns it. */
json_t *evidence_begin(struct evidence *evidence, const char *id, const char *question);
/* Add a finding: one or two sentences. */
void evidence_say(struct evidence *evidence, enum evidence_verdict verdict, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Add a table, with the shell @command that shows the same. Returns its rows, borrowed. */
json_t *evidence_table(struct evidence *evidence, const char *title, const char *command);
/* Add a row, as json_pack makes it. Its names are the columns. */
void evidence_row(json_t *rows, const char *format, ...);
/* New values for rows. Bytes that are no UTF-8 are escaped as text_escape does; the time 0 is null.
 */
json_t *evidence_bytes(const void *data, size_t size);
json_t *evidence_text(const char *text);
json_t *evidence_texts(char *const *texts, size_t count);
json_t *evidence_time(uint64_t ms);
/* Call as sr_remote_call does. @request NULL: an empty one. NULL: a finding says why it failed. */
const void *evidence_ask(struct evidence *evidence, const char *method,
                         const ProtobufCMessage *request, const ProtobufCMessageDescriptor *answer);
/* The same at the member with this @place in `members`. One that has failed is not asked again. */
const void *evidence_ask_member(struct evidence *evidence, size_t place, const char *method,
                                const ProtobufCMessageDescriptor *answer);

/* ---- evidence_audit.c ---- */

/* Verify the audit log on all members, and keep the entries of all topics. */
void evidence_read_audit(struct evidence *evidence);
/* Say so if the audit log cannot vouch for the time in question. */
void evidence_qualify_audit(struct evidence *evidence);
/* Add the table of @topic. */
void evidence_entries(struct evidence *evidence, enum evidence_topic topic);

/* ---- The questions, in evidence_{audit,keys,resilience,access}.c ---- */

void evidence_of_log(struct evidence *evidence);
void evidence_of_record(struct evidence *evidence);
void evidence_of_logins(struct evidence *evidence);
void evidence_of_encryption(struct evidence *evidence);
void evidence_of_keys(struct evidence *evidence);
void evidence_of_erasure(struct evidence *evidence);
void evidence_of_restores(struct evidence *evidence);
void evidence_of_zones(struct evidence *evidence);
void evidence_of_access(struct evidence *evidence);
void evidence_of_tls(struct evidence *evidence);

/* ---- evidence_print.c: on standard output ---- */

void evidence_print_html(json_t *report);
void evidence_print_text(json_t *report);

#endif
