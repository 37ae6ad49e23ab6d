/* SPDX-License-Identifier: Apache-2.0
 *
 * Audits a read across subjects by its response (decision 0402). A subject is a person whose
 * records share a key prefix. The requested range would implicate everyone in it, so the call's
 * messages are held back until an audit entry names the subjects in them. Runs on a client loop.
 */
#ifndef SR_NODE_API_AUDIT_RESPONSE_H
#define SR_NODE_API_AUDIT_RESPONSE_H

#include "node/api/audit/audit.h"

enum api_response_kind {
    API_RESPONSE_OF_READ,  /* it has no entry yet, and gets one even if it is empty */
    API_RESPONSE_OF_WRITE, /* apply records the write, which has taken effect before the response */
    API_RESPONSE_OF_WATCH, /* each watcher has an entry, and only events need further ones */
};

/* Turns the reads of the started event that span subjects into details. Returns whether it had any.
 * The caller must then audit the response. */
bool api_audit_omit_spanning_reads(struct sr_api *api);
/* Audits all further messages of @call, with a copy of the started event and of @user, unless that
 * is done already. The call is then used as before. If an entry cannot be committed, the messages
 * are discarded, and the call or its stream fails. */
void api_audit_response(struct sr_api *api, struct sr_call *call, const char *user,
                        enum api_response_kind kind);
/* Continues the responses that wait for their client or for consensus. Call it after each wakeup
 * and tick. It can fail streams. */
void api_audited_responses_poll(struct sr_api *api);
/* Frees what is left of the calls of a closed loop. */
void api_audited_responses_close(struct api_audit *audit);

#endif
