/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes control rows to an operator. They come from another history, which an attacker may have
 * controlled. So every name is escaped, or it could forge lines of the list under review.
 */
#include "cli/access/row_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/auth/auth.h"
#include "proto/access_change.h"
#include "proto/erasure.pb-c.h"
#include "proto/message.h"
#include "proto/pending_action.h"
#include "proto/shared.h"
#include "storage/erasure/certificate.h"

void row_text_append(struct sr_buf *text, const char *label, struct sr_bytes name)
{
    sr_buf_append_text(text, label);
    text_escape((struct strongroom_bytes){(const char *)name.data, name.size}, false, text);
}

static void append_range(struct sr_buf *text, const Strongroom__ControlPrincipal *role,
                         struct sr_shown_grant grant)
{
    row_text_append(text, " of role ", sr_bytes_of(role->name));
    row_text_append(text, " on ", grant.key);
    if (grant.end.size > 0) {
        row_text_append(text, " up to ", grant.end);
    } else {
        row_text_append(text, " (", sr_bytes_of(grant.kind));
        sr_buf_append_text(text, ")");
    }
}

static void append_id(struct sr_buf *text, const char *label, uint64_t id)
{
    char digits[2 * sizeof(id) + 1];
    (void)snprintf(digits, sizeof(digits), "%016" PRIx64, id);
    row_text_append(text, label, sr_bytes_of(digits));
}

static void describe_action(const Strongroom__V1__PendingAction *action, struct sr_buf *text)
{
    row_text_append(text, "pending action to ", sr_bytes_of(sr_action_kind_of(action).effect));
    switch (action->kind_case) {
    case SR_ACTION_KIND(DISCARD):
        append_id(text, ": ", action->discard->cluster_id);
        break;
    case SR_ACTION_KIND(MERGE):
        append_id(text, ": ", action->merge->cluster_id);
        break;
    case SR_ACTION_KIND(REINSTATE):
        row_text_append(text, ": ", sr_bytes_of(action->reinstate->name));
        break;
    case SR_ACTION_KIND(DROP_INDEX):
        row_text_append(text, ": ", sr_bytes_of(action->drop_index));
        break;
    case SR_ACTION_KIND(CREATE_INDEX):
        row_text_append(text, ": ", sr_bytes_of(action->create_index->name));
        break;
    case SR_ACTION_KIND(ACCESS):
        sr_buf_append_text(text, ": ");
        sr_access_change_describe(action->access, text);
        break;
    case SR_ACTION_KIND(RELEASE_HOLD):
        row_text_append(text, ": ", sr_bytes_from(action->release_hold->subject));
        row_text_append(text, " for case ", sr_bytes_of(action->release_hold->case_name));
        break;
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        row_text_append(text, ": ", sr_bytes_from(action->shorten_retention->subject));
        break;
    case SR_ACTION_KIND(PURGE):
        row_text_append(text, ": ", sr_bytes_from(action->purge->key));
        break;
    default:
        break;
    }
}

/* A closed request does not name its subject. @record is NULL if it is malformed. */
static void describe_closed(const char *noun, const Strongroom__ErasureRecord *record,
                            struct sr_buf *text)
{
    sr_buf_append_text(text, noun);
    if (record != NULL && record->reference[0] != 0) {
        row_text_append(text, " with the reference ", sr_bytes_of(record->reference));
    }
    if (record != NULL && record->end != NULL && record->deadline_ms != 0 &&
        record->end->time_ms > record->deadline_ms) {
        sr_buf_append_text(text, ", closed after its deadline");
    }
}

static void describe_certificate(const Strongroom__ErasureCertificate *certificate,
                                 struct sr_buf *text)
{
    SR_SHARED const Strongroom__ErasureRecord *record = sr_erasure_certificate_record(certificate);
    describe_closed("certificate of an erasure", record, text);
}

void row_text_describe(const Strongroom__ControlValue *value, struct sr_buf *text)
{
    switch (value->kind_case) {
    case SR_CONTROL_KIND(USER):
        row_text_append(text, "user ", sr_bytes_of(value->user->user->name));
        break;
    case SR_CONTROL_KIND(PASSWORD):
        row_text_append(text, "password of user ", sr_bytes_of(value->password->user->name));
        break;
    case SR_CONTROL_KIND(GRANT):
        row_text_append(text, "role ", sr_bytes_of(value->grant->role->name));
        row_text_append(text, " of user ", sr_bytes_of(value->grant->user->name));
        break;
    case SR_CONTROL_KIND(ROLE):
        row_text_append(text, "role ", sr_bytes_of(value->role->name));
        break;
    case SR_CONTROL_KIND(PERMISSION):
        row_text_append(text, "permission ",
                        sr_bytes_of(sr_permission_access_name(value->permission->permission)));
        append_range(text, value->permission->role,
                     sr_permission_shown(value->permission->permission));
        break;
    case SR_CONTROL_KIND(RULE):
        row_text_append(text, "rule ", sr_bytes_of(sr_rule_kind_name(value->rule->rule->kind)));
        append_range(text, value->rule->role, sr_rule_shown(value->rule->rule));
        break;
    case SR_CONTROL_KIND(HOLD):
        row_text_append(text, "hold on ", sr_bytes_from(value->hold->subject));
        row_text_append(text, " for case ", sr_bytes_of(value->hold->case_name));
        break;
    case SR_CONTROL_KIND(REVOCATION):
        append_id(text, "certificate revocation ", value->revocation);
        break;
    case SR_CONTROL_KIND(REVOKED_IDENTITY):
        row_text_append(text, "revocation of the identity ",
                        sr_bytes_of(value->revoked_identity->name));
        break;
    case SR_CONTROL_KIND(PENDING):
        describe_action(value->pending, text);
        break;
    case SR_CONTROL_KIND(INDEX):
        row_text_append(text, "index ", sr_bytes_of(value->index->name));
        break;
    case SR_CONTROL_KIND(HIDDEN):
        row_text_append(text, "erasure of ", sr_bytes_from(value->hidden->request->subject));
        break;
    case SR_CONTROL_KIND(OPEN_REQUEST):
        row_text_append(text, "erasure of ", sr_bytes_from(value->open_request->subject));
        break;
    case SR_CONTROL_KIND(ERASURE): /* the caller appends the ID, which only the row has */
        sr_buf_append_text(text, "erasure of the unknown subject with the ID ");
        break;
    case SR_CONTROL_KIND(CERTIFICATE):
        describe_certificate(value->certificate, text);
        break;
    case SR_CONTROL_KIND(DROPPED_REQUEST):
        describe_closed("canceled or expired request for erasure", value->dropped_request, text);
        break;
    case SR_CONTROL_KIND(RETAIN_UNTIL):
        sr_buf_append_text(text, "retain-until date");
        break;
    case SR_CONTROL_KIND(PURGE):
        append_id(text, "purge of the key whose SHA-256 starts with ",
                  sr_get_u64(value->purge->key_id.data));
        break;
    default:
        sr_buf_append_text(text, value->kind_case == SR_CONTROL_KIND(POLICY) ? "policy"
                                                                             : "authentication");
        break;
    }
}
