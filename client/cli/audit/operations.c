/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the operations that audit entries can have, so that a filter that can never match is an
 * error. tests/cluster/audit/test_search.py compares the lists with the node's methods.
 */
#include <string.h>

#include "client/cli/audit/audit_log.h"
#include "proto/command.h"

/* Operations that are not named after a command. */
static const char events[] =
    "range,range_stream,watch,repeated,history.list,import,restore,restore.delete,restore.merge,"
    "blob.read,"
    "index.create,index.drop,index.find,"
    "audit.replace,auth.policy,"
    "audit.left_out,audit.read,backup.create,cluster.drain,lease.lease_time_to_live,"
    "keys.destroy,keys.failed,keys.rewrap,keys.rotate,maintenance.defragment,maintenance.hash,"
    "maintenance.hash_kv,maintenance.move_leader,maintenance.snapshot,node.attach,"
    "node.certificates,node.detach,node.promotion_denied,node.reload,node.seal,"
    "node.unseal,node.unseal_failed,pending.cancel,pending.confirm,pending.expire,pending.finish,"
    "pending.request";

/* Methods that have an entry of their own name only if they are rejected. */
static const char denials[] =
    "audit.status,auth.auth_status,auth.role_get,auth.role_list,auth.role_rules,auth.user_get,"
    "auth.user_list,policy.describe_access,backup.status,backup.witnesses,erasure.resolve,"
    "cluster.member_list,cluster.member_status,election.campaign,"
    "election.leader,election.observe,election.proclaim,election.resign,erasure.query,"
    "erasure.status,failover.attach,failover.decide,failover.detach,failover.promote,"
    "failover.read_backups,failover.status,"
    "health.check,health.watch,history.revision_at,index.list,keys.list,lease.keep_alive,"
    "lease.lease_leases,lock.lock,lock.unlock,maintenance.alarm,maintenance.downgrade,"
    "maintenance.status,node.tls_status,erasure.record_wipe,policy.get,policy.list_holds,erasure."
    "list_due";

/* Commands that never have an entry of their name (storage/state/audit/audit_apply.c). */
static const char unrecorded[] =
    "audit.event,auth.uses,backup.claim,backup.confirm_key,backup.fail,backup.renew,"
    "backup.set_prefix,backup.set_secret_time,cluster.check,cluster.restarting,erasure.elapse,"
    "policy.elapse,policy.advance_index";

/* Removes the first name from the comma-separated @list, which is NULL after the last. */
static struct sr_bytes take_name(const char **list)
{
    struct sr_bytes name = {(const uint8_t *)*list, strcspn(*list, ",")};
    *list = name.data[name.size] == 0 ? NULL : *list + name.size + 1;
    return name;
}

/* Whether @wanted is @operation or its group. */
static bool selects(struct sr_bytes wanted, struct sr_bytes operation)
{
    if (operation.size > wanted.size && operation.data[wanted.size] == '.') {
        operation.size = wanted.size;
    }
    return sr_bytes_equal(operation, wanted);
}

bool audit_operations_match(const char *wanted, struct sr_bytes operation)
{
    bool matches = false;
    while (!matches && wanted != NULL) {
        matches = selects(take_name(&wanted), operation);
    }
    return matches;
}

static bool selects_any(struct sr_bytes wanted, const char *operations)
{
    bool matches = false;
    while (!matches && operations != NULL) {
        matches = selects(wanted, take_name(&operations));
    }
    return matches;
}

/* Whether @name is a path through the oneof fields of @message, as in sr_audit_describe_choice. */
static bool is_choice(const ProtobufCMessageDescriptor *message, struct sr_bytes name)
{
    for (unsigned i = 0; i < message->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];
        size_t size = strlen(field->name);
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            selects(sr_bytes_of(field->name), name)) {
            return size == name.size ||
                   (message == &strongroom__command__descriptor &&
                    is_choice(field->descriptor,
                              (struct sr_bytes){name.data + size + 1, name.size - size - 1}));
        }
    }
    return false;
}

bool audit_operations_exist(const char *wanted, bool only_denied)
{
    bool exist = true;
    while (exist && wanted != NULL) {
        struct sr_bytes name = take_name(&wanted);
        exist = selects_any(name, events) || (only_denied && selects_any(name, denials)) ||
                (is_choice(&strongroom__command__descriptor, name) &&
                 !audit_operations_match(unrecorded, name));
    }
    return exist;
}

bool audit_operations_include_reads(const char *wanted)
{
    bool includes = false;
    while (!includes && wanted != NULL) {
        includes = selects_any(take_name(&wanted), "range,range_stream,txn,watch,history.list,"
                                                   "index.find,blob.read,lease.lease_time_to_live");
    }
    return includes;
}
