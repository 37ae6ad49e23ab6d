/* SPDX-License-Identifier: Apache-2.0
 *
 * Audits reads, rejected calls, and administrative calls that propose no command (decision 0061).
 * The loop proposes an audit event, from which apply makes the audit log entry. An audited call
 * runs again once its event is committed, and fails otherwise.
 */
#ifndef SR_NODE_API_AUDIT_AUDIT_H
#define SR_NODE_API_AUDIT_AUDIT_H

#include "base/log.h"
#include "node/api/core/core.h"
#include "storage/audit/describe.h"
#include "storage/audit/scope.h"
#include "storage/mvcc/interval.h"
#include "storage/state/audit/audit.h"

#define API_AUDIT_BUDGETS 128
#define API_AUDIT_READERS 32

struct api_audit {
    const Strongroom__V1__AuditState *state; /* a reference; may be NULL */
    struct sr_audit_description description; /* of the event being built */
    uint64_t refilled_ns;
    struct api_audit_budget {
        char actor[SR_ACTOR_BYTES_MAX + 1]; /* the last budget is shared on overflow */
        const char *kind;
        unsigned spent;
        uint64_t suppressed;  /* rejections without an entry */
        uint64_t first_ms;    /* the wall-clock time of the first of them */
        bool is_unidentified; /* it is for callers who have proved no identity */
    } budgets[API_AUDIT_BUDGETS];
    struct api_audit_reader {
        struct sr_buf name;
        uint64_t after; /* the last entry that it has read */
        uint64_t until_ns;
    } readers[API_AUDIT_READERS]; /* a ring */
    size_t reader_count;
    /* For response.c: each struct api_audited_response is in one of these. */
    struct sr_list responses, stalled_responses;
    struct api_moved *moved; /* for moved.c; NULL until a read needs it */
};

extern const struct api_service api_audit_service;

static inline struct api_audit *api_audit(const struct sr_api *api)
{
    return api_state(api, &api_audit_service);
}

static inline struct sr_audit_patterns api_audit_patterns(const struct sr_api *api)
{
    const struct sr_policy *policy = api_policy(api);
    return (struct sr_audit_patterns){policy->erasure.subjects, policy->erasure.subjects_count};
}

/* ---- event.c ---- */

/* Returns the audit state, which is valid until the next call of any function here. */
const Strongroom__V1__AuditState *api_audit_state(struct sr_api *api);
bool api_audit_is_on(struct sr_api *api);

/* Whether @message is the request for a snapshot or a hash. */
bool api_reads_all_keys(const ProtobufCMessage *message);
/* Whether it requests the keys of a lease, which can be any. */
bool api_lists_lease_keys(const ProtobufCMessage *message);
/* Whether @call is the one with which the console starts a session. */
bool api_is_sign_in(const struct sr_call *call);

/* Starts an event for @call. @message may be NULL. Returns the user name. */
const char *api_audit_describe(struct sr_api *api, const struct sr_call *call,
                               const ProtobufCMessage *message);

/* Adds the certificate and the address of @call to @command, which borrows them. */
void api_audit_fill_client(const struct sr_call *call, Strongroom__Command *command);

/* Proposes that event. Its result goes to @pending, unless NULL. */
enum sr_api_error api_audit_propose(struct sr_api *api, const struct sr_call *call,
                                    const char *user, const char *outcome,
                                    struct api_pending *pending);

/* Proposes that event, and suspends @call. After an error, the call is unchanged. */
enum sr_api_error api_audit_await(struct sr_api *api, struct sr_call *call, const char *user,
                                  const struct api_pending_ops *ops);

/* ---- audit.c ---- */

/* Whether reads of any key in @interval are audited. */
bool api_audit_covers(struct sr_api *api, const struct sr_interval *interval);

/* The audit hook. Proposes an entry for @call if the class @audit requires one before the handler
 * runs. */
bool api_audit_admits(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                      enum sr_method_audit audit);

/* Notes that @call, which was admitted, has read the audit log after entry @after, up to @last. */
void api_audit_note_read(struct sr_api *api, const struct sr_call *call, uint64_t after,
                         uint64_t last);

/* ---- read.c ---- */

void api_audit_read(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* Fails @call after @err from reading the audit log. */
void api_audit_fail_read(struct sr_call *call, int status, const struct sr_err *err);

/* ---- denials.c ---- */

/* The rejected hook. @arg is the struct sr_api. */
void api_audit_on_fail(void *arg, const struct sr_call *call, const struct sr_failure *failure);

/* Proposes the started event as a rejection of @call. If the caller has proved no identity, the
 * event loses its keys, details, and attribution. */
void api_audit_rejected(struct sr_api *api, const struct sr_call *call, const char *user,
                        const char *outcome);

/* Whether @call may add an audit entry. While disks are full, this charges a non-administrator's
 * limited allowance. */
bool api_audit_has_space(struct sr_api *api, const struct sr_call *call);

/* Refills the budgets, and records the suppressed counts. @now_ns is UINT64_MAX at shutdown. */
void api_audit_tick(struct sr_api *api, uint64_t now_ns);

#endif
