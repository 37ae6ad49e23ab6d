/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines which operation names an audit entry can have. A filter with a misspelled name would
 * match nothing, which looks like proof that nothing happened, so such a filter is an error.
 *
 * An entry is named after a method (proto/methods.h), after a command (proto/command.proto), or
 * after one of the events below.
 */
#include "storage/audit/operations.h"

#include <string.h>

#include "proto/command.h"
#include "proto/methods.h"
#include "storage/audit/query.h"

/* Operations that are named after neither a method nor a command. */
static const char events[] =
    "repeated,import,restore,restore.delete,restore.merge,audit.replace,auth.policy,auth.sign_in,"
    "audit.left_out,keys.destroy,keys.failed,node.attach,node.certificates,node.detach,"
    "node.promotion_denied,node.unseal,node.unseal_failed,pending.expire,pending.finish,"
    "pending.request,pending.approve,pending.timeout,erasure.repeat";

/* Commands that never have an entry of their name (storage/state/audit/audit_apply.c). */
static const char unrecorded[] =
    "audit.event,audit.add_segment_key,audit.note_master_key,auth.uses,"
    "backup.claim,backup.confirm_key,backup.fail,backup.renew,"
    "backup.set_prefix,backup.set_secret_time,cluster.check,cluster.restarting,erasure.elapse,"
    "erasure.certify,"
    "policy.elapse,policy.advance_index,policy.request_issuer_keys";

static bool selects_any(struct sr_bytes wanted, const char *operations)
{
    bool matches = false;
    while (!matches && operations != NULL) {
        matches = sr_audit_operation_selects(wanted, sr_audit_operations_take(&operations));
    }
    return matches;
}

/* Whether @wanted selects a method. Some methods have entries only for rejected calls, and those
 * count only with @only_denied. */
static bool selects_method(struct sr_bytes wanted, bool only_denied)
{
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        const struct sr_method *method = &sr_methods[i];
        if ((only_denied || method->audit != SR_AUDITED_IF_REJECTED) &&
            sr_audit_operation_selects(wanted, sr_bytes_of(method->audit_name))) {
            return true;
        }
    }
    return false;
}

/* Whether @name is a path through the oneof fields of @message, as in sr_audit_describe_choice. */
static bool is_choice(const ProtobufCMessageDescriptor *message, struct sr_bytes name)
{
    for (unsigned i = 0; i < message->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];
        size_t size = strlen(field->name);
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            sr_audit_operation_selects(sr_bytes_of(field->name), name)) {
            return size == name.size ||
                   (message == &strongroom__command__descriptor &&
                    is_choice(field->descriptor,
                              (struct sr_bytes){name.data + size + 1, name.size - size - 1}));
        }
    }
    return false;
}

bool sr_audit_operations_exist(const char *wanted, bool only_denied)
{
    bool exist = true;
    while (exist && wanted != NULL) {
        struct sr_bytes name = sr_audit_operations_take(&wanted);
        exist = selects_any(name, events) || selects_method(name, only_denied) ||
                (is_choice(&strongroom__command__descriptor, name) &&
                 !sr_audit_operations_match(unrecorded, name));
    }
    return exist;
}
