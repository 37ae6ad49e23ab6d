/* SPDX-License-Identifier: Apache-2.0
 *
 * The sections of the compliance report (decision 0228). Each has a function that queries the
 * cluster and fills a JSON object (docs/compliance.md), from which alone the page is rendered.
 *
 * A section has a conclusion, findings, and tables. Its result is "not verifiable" until it calls
 * report_prove, so a section that returns early cannot pass. A finding that is not met or not
 * verifiable overrides any proof, and needs a remedy.
 *
 * Only controls are graded. What people have done within the rules, such as an approved erasure, is
 * an event: the report lists it, and it changes no result (decision 0404).
 *
 * One thread builds a report, and blocks.
 */
#ifndef SR_NODE_REPORT_REPORT_H
#define SR_NODE_REPORT_REPORT_H

#include "base/alloc.h"
#include "base/json/object.h"
#include "node/report/audit_log.h"
#include "node/report/statuses.h"
#include "proto/encryption.pb-c.h"
#include "proto/message.h"
#include "storage/audit/cancellation.h"
#include "storage/policy/policy.h"

/* A table of audit entries keeps at most this many, the newest. */
#define REPORT_ENTRIES_MAX 1000
#define REPORT_DAY_MS      86400000LL

enum report_topic {
    REPORT_TOPIC_RECORD,
    REPORT_TOPIC_POLICY,
    REPORT_TOPIC_AUDIT_POLICY,
    REPORT_TOPIC_TAKEOVERS,
    REPORT_TOPIC_LOGINS,
    REPORT_TOPIC_SIGN_INS,
    REPORT_TOPIC_DENIALS,
    REPORT_TOPIC_DROPPED,
    REPORT_TOPIC_NODE_KEYS,
    REPORT_TOPIC_BACKUP_SECRET,
    REPORT_TOPIC_ERASURES,
    REPORT_TOPIC_WIPES,
    REPORT_TOPIC_ACCESS,
    REPORT_TOPIC_WIDENINGS,
    REPORT_TOPIC_EMERGENCIES,
    REPORT_TOPIC_EARLY_REMOVALS,
    REPORT_TOPIC_UNKNOWN_RETENTION,
    REPORT_TOPIC_SHORTENINGS,
    REPORT_TOPIC_VOTER_CONFIRMATIONS,
    REPORT_TOPIC_REINSTATEMENTS,
    REPORT_TOPIC_TOKENS,
    REPORT_TOPIC_ISSUER_KEYS,
    REPORT_TOPIC_COUNT
};

/* In order of severity. A section never has one of the first two. */
enum report_result {
    REPORT_NOTE,  /* limits what its section claims */
    REPORT_EVENT, /* something has happened that a reader should know */
    REPORT_PROVED,
    REPORT_ATTESTED,
    REPORT_NOT_VERIFIABLE,
    REPORT_NOT_MET,
    REPORT_RESULT_COUNT
};

#define REMEDY_START_MEMBER  "Start or replace that member; see `strongroom status`."
#define REMEDY_REGAIN_QUORUM "Bring back a quorum of the voters; see `strongroom status`."

/* The audit entries of one topic in the period. */
struct report_entries {
    json_t *rows;   /* the newest */
    uint64_t count; /* including rows that were dropped */
    size_t bytes;   /* of the rows, if report.table_bytes_max is set */
    uint64_t rejected_count;
    /* The rest is about the entries that took effect; for failed logins, about all. */
    uint64_t effective_count;
    uint64_t last_ms;
    json_t *actors;      /* a set of names */
    json_t *subjects;    /* likewise: the first key or prefix of each entry */
    json_t *unapproved;  /* of those, the ones whose entry shows fewer than two people */
    json_t *undecidable; /* and the ones that show fewer only because an entry was not found */
};

/* The parts of the policy on which a section's claim about the past depends. */
enum report_setting {
    REPORT_SETTING_PROTECTION,
    REPORT_SETTING_RETENTION,
    REPORT_SETTING_REVIEW, /* the administrators, their keys, and the grace period */
    REPORT_SETTING_ISSUERS,
    REPORT_SETTING_COUNT
};

/* The changes of one such part, from the start of the period until now. */
struct report_changes {
    uint64_t last_ms;     /* 0: there is none */
    json_t *actors;       /* a set of names */
    json_t *weakenings;   /* likewise: "PATH: OLD -> NEW", only within the period */
    bool follows_removal; /* one is later than an erasure or a purge of the period */
};

/* What spans several audit entries. The report owns the JSON objects. */
struct report_history {
    struct report_changes changes[REPORT_SETTING_COUNT];
    /* Its keys are the subjects whose last request for erasure a hold has canceled, at any time. */
    json_t *canceled_by_holds;
    /* Its keys are the IDs of the subjects and prefixes with a release of a hold after the period.
     */
    json_t *later_releases;
    /* For each attestation, a set of names: who has changed it last in this cluster. */
    json_t *attesters[SR_ATTESTED_COUNT];

    /* Sets of names, about the period. */
    json_t *earlier_emergencies; /* open at its start; see report_name_emergency */
    json_t *canceled;            /* subjects whose erasure was canceled */
    json_t *empty_erasures;      /* erased subjects that are not known to have had a record */
    json_t *unmarked_purges;     /* purged keys without retained_until */
    bool lacked_grace_period;    /* at some time in the period, which has since been changed */

    /* Used only while the log is read. */
    json_t *requesters;       /* a set of names for each hidden subject */
    json_t *confirmers;       /* a set of names for the ID of each decided purge */
    json_t *open_emergencies; /* a count for each name */
    struct sr_audit_cancellation cancellation;
    bool is_incomplete;            /* report.unfinished_max was exceeded */
    bool has_removal;              /* within the period */
    bool has_changed_grace_period; /* since the start of the period */
};

/* The caller sets the first group of fields and log.scans_all, and zeros the rest. */
struct report {
    struct report_source *source;
    struct sr_audit_query query; /* the time and record from the options */
    const char *key_service;     /* from --key-service, or NULL */
    uint64_t now_ms;
    const Members *members; /* from Cluster/MemberStatus */
    const char *node;       /* the name of the node that builds it; NULL: the command does */
    /* Limits on memory; 0: none. The report states what it omits because of them. */
    size_t table_bytes_max; /* as JSON, of a table of audit entries, access, or holds */
    size_t unfinished_max;  /* of the requests that the history follows at once */

    json_t *temporaries; /* owns the phrases and the sets of names */

    /* What is read once, before the first section. Each error has SR_OK after a success. */
    struct report_member {
        struct report_source *source; /* NULL: it has no address */
        bool has_failed;
    } * nodes; /* one for each member */
    struct audit_log log;
    struct sr_err log_err;
    struct sr_audit_coverage coverage;
    struct report_entries found[REPORT_TOPIC_COUNT];
    struct report_history history;
    json_t *registered_requesters; /* see report_read_requesters */
    bool lacks_requesters;         /* an error or the limit has left that map incomplete */
    const Strongroom__V1__PolicyState *policy_state;
    struct sr_policy policy;
    struct sr_err policy_err;
    const Strongroom__V1__DescribeAccessResponse *access;
    struct sr_err access_err;

    json_t *section;           /* the section that is being built */
    enum report_result result; /* of its most severe finding so far */
};

/* Without any issuer, now or earlier, the report omits everything about identity tokens. */
static inline bool report_covers_issuers(const struct report *report)
{
    return report->policy_state != NULL && report->policy_state->has_had_issuers;
}

/* ---- build.c ---- */

/* Reads the cluster, and returns the new JSON form of the report. @signer is NULL if it will not be
 * signed. @ret_worst receives the most severe result. A failed call becomes a finding. */
json_t *report_build(struct report *report, const char *signer, enum report_result *ret_worst);
void report_close(struct report *report);
/* Returns a new source for @member, or NULL if that has no address. */
struct report_source *report_open_member(const struct report *report, const Member *member);

/* ---- section.c ---- */

/* Starts the next section, which the caller owns. */
json_t *report_begin_section(struct report *report, const char *id, const char *question);
/* Completes the section, and returns its result, which is never REPORT_NOTE. */
enum report_result report_end_section(struct report *report);
/* Appends sentences to the conclusion, which the summary shows. */
void report_conclude(struct report *report, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds a finding of one or two sentences. Only one that is not met or not verifiable has a
 * @remedy, and must. */
void report_add_finding(struct report *report, enum report_result result, const char *remedy,
                        const char *format, ...) __attribute__((format(printf, 4, 5)));
#define report_note(report, ...)  report_add_finding(report, REPORT_NOTE, NULL, __VA_ARGS__)
#define report_event(report, ...) report_add_finding(report, REPORT_EVENT, NULL, __VA_ARGS__)
#define report_prove(report, ...) report_add_finding(report, REPORT_PROVED, NULL, __VA_ARGS__)
#define report_not_met(report, remedy, ...)                                                        \
    report_add_finding(report, REPORT_NOT_MET, remedy, __VA_ARGS__)
#define report_not_verifiable(report, remedy, ...)                                                 \
    report_add_finding(report, REPORT_NOT_VERIFIABLE, remedy, __VA_ARGS__)
/* Returns whether @err has SR_OK. Otherwise adds a finding for the failed request. */
bool report_check_request(struct report *report, const struct sr_err *err);
/* Adds a table and the shell @command that reproduces it. Returns its rows, borrowed. */
json_t *report_add_table(struct report *report, const char *title, const char *command);
/* Adds a row, built as by json_pack. Its keys are the columns. */
void report_add_row(json_t *rows, const char *format, ...);
/* Returns the size of the JSON text of the row at @index. */
size_t report_row_bytes(const json_t *rows, size_t index);
/* Takes ownership of @item, and appends it unless @list has an equal one. */
void report_add_unique(json_t *list, json_t *item);
/* Return new cell values. Invalid UTF-8 is escaped as by sr_escape; the time 0 is null. */
json_t *report_json_bytes(const void *data, size_t size);
json_t *report_json_text(const char *text);
json_t *report_json_texts(char *const *texts, size_t count);
json_t *report_json_time(uint64_t ms);
/* Calls @method on the cluster; a NULL @request is empty. On failure, adds a finding and
 * returns NULL. */
const void *report_call(struct report *report, enum sr_method_id method,
                        const ProtobufCMessage *request);
/* The same, for the member at @index. A member that has failed is not called again. */
const void *report_call_member(struct report *report, size_t index, enum sr_method_id method,
                               const ProtobufCMessage *request);

/* ---- attestation.c ---- */

/* Updates history.attesters with the next entry of the log. */
void report_follow_attestations(struct report *report, const struct sr_audit_event *event);
/* Adds a finding on a @control that the cluster cannot inspect, and returns its result. That is
 * REPORT_ATTESTED if the policy has a valid attestation, and else @otherwise, with @remedy. */
enum report_result report_outside_control(struct report *report, enum sr_attested_control control,
                                          enum report_result otherwise, const char *remedy,
                                          const char *format, ...)
    __attribute__((format(printf, 5, 6)));

/* ---- phrases.c: the results belong to @report ---- */

/* "1 erasure", "2 erasures". */
const char *report_count(struct report *report, uint64_t count, const char *noun);
/* "2026-01-31 12:00 UTC", from milliseconds since 1970. */
const char *report_date(struct report *report, uint64_t ms);
/* "8 years", "30 days", "1.5 s". */
const char *report_period(struct report *report, uint64_t ms);
/* Returns an empty set of names. It keeps the first REPORT_ENTRIES_MAX that are added. */
json_t *report_new_names(struct report *report);
void report_add_name(json_t *names, struct sr_bytes name);
/* "ann, bob, and 12 more", or "none". */
const char *report_names(struct report *report, json_t *names);

/* ---- actors.c ---- */

/* Takes the place of an actor whose entry the report has not read. It never counts as a person. */
#define REPORT_UNKNOWN_ACTOR "an identity whose entry was not found"

/* Adds the requester of a pending action, and the caller as proto/author.h names it. */
void report_add_actors(const struct sr_audit_event *event, json_t *names);
/* Returns how many of the @names that report_add_actors has added are people. */
size_t report_count_people(json_t *names);

/* ---- history.c ---- */

#define REPORT_HISTORY_OPERATIONS "policy,pending,erasure"
/* How long before the period they count. That is the longest life of an attestation. */
#define REPORT_HISTORY_DAYS 400

void report_reset_history(struct report *report);
/* Updates report->history with the next entry of the log. */
void report_follow_event(struct report *report, const struct sr_audit_event *event);
/* Adds the identities that requested or decided the removal which @event carries out, if any. Call
 * it before report_follow_event, which forgets them. */
void report_add_earlier_actors(const struct report *report, const struct sr_audit_event *event,
                               json_t *names);
/* Concludes with the changes of @setting, if it has any. @what names it, in the plural. */
void report_summarize_changes(struct report *report, enum report_setting setting, const char *what);
/* Writes "SUBJECT by ADMINISTRATOR" to the empty @out, and returns its bytes. */
struct sr_bytes report_name_emergency(struct sr_bytes administrator, struct sr_bytes subject,
                                      struct sr_buf *out);

/* ---- entries.c ---- */

/* Verifies the audit log on all members, and collects the entries of all topics. */
void report_read_audit(struct report *report);
/* Adds a finding for each way in which the audit log does not cover the requested period. Returns
 * whether the log was read, without which the counts of the topics mean nothing. */
bool report_check_audit_coverage(struct report *report);
/* Adds a finding with @result if the requested period has @gap, and returns whether it has. */
bool report_check_gap(struct report *report, enum sr_audit_gap gap, enum report_result result);
/* Adds the table of @topic. */
void report_add_audit_entries(struct report *report, enum report_topic topic);
/* Concludes with the number of effective entries of @topic, each a @noun, their actors, and the
 * date of the last. Does nothing if the log was not read. */
void report_summarize_entries(struct report *report, enum report_topic topic, const char *noun);

/* ---- encryption.c ---- */

/* Returns the keys of the member at @index, like report_call_member. @locates as in KeyListRequest.
 */
const Strongroom__V1__KeyListResponse *report_list_keys(struct report *report, size_t index,
                                                        bool locates);

/* ---- requests.c ---- */

/* Writes the SR_SUBJECT_ID_BYTES by which the register identifies @subject to @out. */
void report_subject_id(struct sr_bytes subject, uint8_t *out);
/* Reads from the register who has requested the erasures that were confirmed in the period. If that
 * fails, or there are more than report.unfinished_max, some stay unknown. */
void report_read_requesters(struct report *report);
/* Returns who has requested the erasure that the confirmation @event carries out, or NULL if the
 * register does not have it. REPORT_UNKNOWN_ACTOR: the register was not read completely. The result
 * belongs to @report. */
const char *report_registered_requester(const struct report *report,
                                        const struct sr_audit_event *event);

/* Adds the requests for erasure in @status that are undecided or late. Returns how many erasures
 * are incomplete, but still within their deadline. */
uint64_t report_open_requests(struct report *report,
                              const Strongroom__V1__ErasureStatusResponse *status);
/* Adds the requests that were closed in the period, and extends history.canceled. Returns how many
 * of them are complete. */
uint64_t report_closed_requests(struct report *report);

/* ---- The sections, in the order of the report ---- */

void report_permissions(struct report *report);
void report_record_access(struct report *report);
void report_emergencies(struct report *report);
void report_grants(struct report *report);
void report_privileges(struct report *report);
void report_issuers(struct report *report);
void report_logins(struct report *report);
void report_audit_log(struct report *report);
void report_retention(struct report *report);
void report_erasure(struct report *report);
void report_encryption(struct report *report);
void report_key_rotation(struct report *report);
void report_tls(struct report *report);
void report_restore_tests(struct report *report);
void report_zones(struct report *report);
void report_standbys(struct report *report);

#endif
