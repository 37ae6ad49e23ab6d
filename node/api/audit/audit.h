/* SPDX-License-Identifier: Apache-2.0
 *
 * What a client loop puts into the audit log: reads, refusals, and administration that makes no
 * command (decision 0061). It proposes a note, of which apply makes the entry.
 *
 *   audited call ──► note ──committed──► the call runs again, and is served
 *                      └──not──► refused
 *   any refusal ──► note, within a budget for each certificate; beyond it, a count
 */
#ifndef SR_NODE_API_AUDIT_AUDIT_H
#define SR_NODE_API_AUDIT_AUDIT_H

#include "base/log_rate.h"
#include "node/api/core/core.h"
#include "storage/audit/describe.h"
#include "storage/mvcc/interval.h"
#include "storage/state/audit/audit.h"

#define API_AUDIT_BUDGETS 128

struct api_audit {
    Strongroom__V1__AuditState *state;
    struct sr_audit_description description; /* of the note in the making */
    uint64_t refilled_ns;
    struct api_audit_budget {
        char actor[SR_ACTOR_BYTES_MAX + 1]; /* the last budget is for all that find no other */
        const char *kind;                   /* of what it pays for */
        unsigned spent;
        uint64_t suppressed; /* refusals without an entry */
    } budgets[API_AUDIT_BUDGETS];
    struct sr_log_rate denials;
};

extern const struct api_service api_audit_service;

static inline struct api_audit *api_audit(const struct sr_api *api)
{
    return api_state(api, &api_audit_service);
}

/* ---- audit.c ---- */

/* The record, valid until the next call of any function here. */
const Strongroom__V1__AuditState *api_audit_state(struct sr_api *api);
bool api_audit_is_on(struct sr_api *api);

/* Whether reads of any key in @interval are audited. */
bool api_audit_covers(struct sr_api *api, const struct sr_interval *interval);

/* Whether @call may run now. @flags: AUDITED, NOTED, or neither: then its keys decide. False: it
 * has failed, or runs again when it is recorded. */
bool api_audit_admits(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                      unsigned flags);

/* Begin a note on @call, with its request @message (NULL: not known). Returns the user. */
const char *api_audit_describe(struct sr_api *api, const struct sr_call *call,
                               const ProtobufCMessage *message);

/* Propose that note. Its answer comes to @pending; NULL: nowhere. */
enum sr_api_error api_audit_propose(struct sr_api *api, const struct sr_call *call,
                                    const char *user, const char *outcome,
                                    const struct api_pending *pending);

/* Propose it, and let @call wait. @resume gets the answer, with tag 1. After an error the call is
 * as it was. */
enum sr_api_error api_audit_await(struct sr_api *api, struct sr_call *call, const char *user,
                                  const struct api_pending_ops *ops);

/* ---- denials.c ---- */

/* For sr_call.on_fail. @arg: the service. */
void api_audit_on_fail(void *arg, const struct sr_call *call, enum sr_grpc_code code,
                       const char *text);

/* Record that @call was refused, with the note that is begun. */
void api_audit_rejected(struct sr_api *api, const struct sr_call *call, const char *user,
                        const char *outcome);

/* Whether @call may make an entry. With full disks, all but administrators pay for it from a
 * budget. */
bool api_audit_has_space(struct sr_api *api, const struct sr_call *call);
/* Whether there is space for the entry of an audited read. While the audit log exceeds its size
 * budget, each client gets a small allowance, which this charges. */
bool api_audit_charge_read(struct sr_api *api, const struct sr_call *call);

/* Refill the budgets, and record what was left out. UINT64_MAX: the node stops. */
void api_audit_tick(struct sr_api *api, uint64_t now_ns);

#endif
