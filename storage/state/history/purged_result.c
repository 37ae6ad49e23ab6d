/* SPDX-License-Identifier: Apache-2.0
 *
 * The result of a write with a request ID is stored for its retries, and can contain records. The
 * put that corrects a misfiled record, for example, may have requested the previous value. A retry
 * must not reveal what a read would not, so it gets no response once that record is purged.
 *
 * The check is by key, and so can also withhold a result whose own versions remain. That is safe,
 * because the client still learns that its write took effect. It changes no state, so members need
 * not agree on it.
 */
#include "storage/state/history/purged_result.h"

#include "proto/message.h"

struct search {
    struct sr_view *view;
    /* Compaction has passed the result, and so may have removed the marker of a later purge. */
    bool may_lack_markers;
    bool is_purged;
    int status;
    struct sr_err *err;
};

static void check_key(void *arg, struct sr_bytes key)
{
    struct search *search = arg;
    if (search->status == SR_OK && !search->is_purged) {
        int64_t bound = 0;
        search->status = sr_view_purge_bound(search->view, key, &bound, search->err);
        search->is_purged = bound > 0 || search->may_lack_markers;
    }
}

/* Returns the type of the response to @command, or NULL if that never has records. */
static const ProtobufCMessageDescriptor *response_type(const Strongroom__Command *command)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_PUT:
        return &etcdserverpb__put_response__descriptor;
    case STRONGROOM__COMMAND__OPERATION_DELETE_RANGE:
        return &etcdserverpb__delete_range_response__descriptor;
    case STRONGROOM__COMMAND__OPERATION_TXN:
        return &etcdserverpb__txn_response__descriptor;
    default:
        return NULL;
    }
}

int sr_purged_result_withhold(struct sr_view *view, const Strongroom__Command *command,
                              struct sr_outcome *outcome, struct sr_err *err)
{
    const ProtobufCMessageDescriptor *type = response_type(command);
    if (type == NULL) {
        return SR_OK;
    }
    struct search search = {.view = view,
                            .may_lack_markers = sr_view_compact_revision(view) > outcome->revision,
                            .status = SR_OK,
                            .err = err};
    const struct sr_field_visitor visitor = {
        .field =
            protobuf_c_message_descriptor_get_field_by_name(&mvccpb__key_value__descriptor, "key"),
        .visit = check_key,
        .arg = &search};
    sr_message_visit(type, sr_buf_bytes(&outcome->body), &visitor);
    if (search.is_purged) {
        sr_buf_wipe(&outcome->body);
        outcome->error = SR_API_RESULT_NOT_STORED;
    }
    return search.status;
}
