/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the kinds of pending actions.
 */
#include "proto/pending_action.h"

#include <string.h>

#include "proto/access_change.h"

struct sr_action_kind sr_action_kind_of(const Strongroom__V1__PendingAction *action)
{
    switch (action->kind_case) {
    case SR_ACTION_KIND(POLICY):
        return (struct sr_action_kind){"policy", "weaken the policy"};
    case SR_ACTION_KIND(DISCARD):
        return (struct sr_action_kind){"discard", "discard the remainder of a superseded cluster"};
    case SR_ACTION_KIND(MERGE):
        return (struct sr_action_kind){"merge", "finish the merge of a superseded cluster"};
    case SR_ACTION_KIND(REINSTATE):
        return (struct sr_action_kind){"reinstate", "reinstate a revoked identity"};
    case SR_ACTION_KIND(DROP_INDEX):
        return (struct sr_action_kind){"drop", "drop a unique index"};
    case SR_ACTION_KIND(ACCESS):
        return (struct sr_action_kind){"access", "widen access"};
    case SR_ACTION_KIND(CREATE_INDEX):
        return (struct sr_action_kind){"index", "index protected records"};
    case SR_ACTION_KIND(RELEASE_HOLD):
        return (struct sr_action_kind){"release", "release a legal hold"};
    case SR_ACTION_KIND(PURGE):
        return (struct sr_action_kind){"purge", "purge the history of a record"};
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        return (struct sr_action_kind){"retention", "shorten the retention of a subject"};
    default:
        break;
    }
    return (struct sr_action_kind){"unknown", "do what only a later version knows"};
}

void sr_hold_append_name(ProtobufCBinaryData subject, const char *case_name, struct sr_buf *out)
{
    sr_buf_append_u32(out, (uint32_t)subject.len);
    sr_buf_append(out, subject.data, subject.len);
    sr_buf_append_u32(out, (uint32_t)strlen(case_name));
    sr_buf_append_text(out, case_name);
}

void sr_action_append_object(const Strongroom__V1__PendingAction *action, struct sr_buf *out)
{
    sr_buf_append_u8(out, (uint8_t)action->kind_case);
    switch (action->kind_case) {
    case SR_ACTION_KIND(DISCARD):
        sr_buf_append_u64(out, action->discard->cluster_id);
        break;
    case SR_ACTION_KIND(MERGE):
        sr_buf_append_u64(out, action->merge->cluster_id);
        sr_buf_append_text(out, action->merge->target);
        break;
    case SR_ACTION_KIND(REINSTATE):
        sr_buf_append_text(out, action->reinstate->name);
        break;
    case SR_ACTION_KIND(DROP_INDEX):
        sr_buf_append_text(out, action->drop_index);
        break;
    case SR_ACTION_KIND(ACCESS): /* the text has everything but a password's hash */
        sr_access_change_describe(action->access, out);
        break;
    case SR_ACTION_KIND(CREATE_INDEX):
        sr_buf_append_text(out, action->create_index->name);
        break;
    case SR_ACTION_KIND(RELEASE_HOLD):
        sr_hold_append_name(action->release_hold->subject, action->release_hold->case_name, out);
        break;
    case SR_ACTION_KIND(PURGE):
        sr_buf_append(out, action->purge->key.data, action->purge->key.len);
        break;
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        sr_buf_append(out, action->shorten_retention->subject.data,
                      action->shorten_retention->subject.len);
        break;
    case SR_ACTION_KIND(POLICY): /* there is only one */
    default:
        break;
    }
}
