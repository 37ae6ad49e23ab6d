/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which calls need a note, and proposes it. Consensus batches notes as it does writes.
 */
#include "node/api/audit.h"

#include <ctype.h>
#include <string.h>

#include "base/clock.h"
#include "node/api/auth.h"
#include "proto/command.h"
#include "proto/validate.h"
#include "storage/audit/keys.h"

void service_audit_init(struct sr_service *service)
{
    service->audit = sr_zalloc(sizeof(*service->audit));
}

void service_audit_close(struct sr_service *service)
{
    sr_audit_state_free(service->audit->record);
    sr_audit_description_close(&service->audit->description);
    sr_free(service->audit);
}

const Strongroom__V1__AuditState *service_audit_record(struct sr_service *service)
{
    struct service_audit *audit = service->audit;
    if (audit->record == NULL ||
        audit->record->epoch != sr_store_audit_epoch(service->context->store)) {
        sr_audit_state_free(audit->record);
        audit->record = sr_store_audit(service->context->store);
    }
    return audit->record;
}

bool service_audit_is_on(struct sr_service *service)
{
    return service_audit_record(service)->policy->enabled;
}

/* ---- Notes ---- */

/* "/etcdserverpb.Auth/UserAdd" becomes "auth.user_add". Where a command does the same under another
 * name, it gets that. */
static void name_operation(const char *path, struct sr_buf *out)
{
    static const char *const others[][2] = {{"Watch/Watch", "watch"},
                                            {"KV/Compact", "compaction"},
                                            {"Auth/Authenticate", "auth.login"},
                                            {"Auth/AuthEnable", "auth.enable"},
                                            {"Auth/AuthDisable", "auth.disable"},
                                            {"Auth/UserChangePassword", "auth.user_password"},
                                            {"Auth/UserGrantRole", "auth.user_grant"},
                                            {"Auth/UserRevokeRole", "auth.user_revoke"},
                                            {"Auth/RoleGrantPermission", "auth.role_grant"},
                                            {"Auth/RoleRevokePermission", "auth.role_revoke"},
                                            {"Cluster/UserUnlock", "auth.unlock"},
                                            {"Cluster/BackupRemoveTarget", "offsite.forget"},
                                            {"Cluster/MemberAdd", "cluster.add"},
                                            {"Cluster/MemberRemove", "cluster.remove"},
                                            {"Cluster/MemberUpdate", "cluster.update"},
                                            {"Cluster/MemberPromote", "cluster.promote"},
                                            {"Lease/LeaseGrant", "lease.grant"},
                                            {"Lease/LeaseRevoke", "lease.revoke"}};
    const char *name = strrchr(path, '.') + 1;
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        name = strcmp(name, others[i][0]) == 0 ? others[i][1] : name;
    }
    for (name += strncmp(name, "KV/", 3) == 0 ? 3 : 0; *name != 0; name++) {
        int letter = isupper(*name) ? *name - 'A' + 'a' : *name;
        sr_buf_append_u8(out, letter == '/' ? '.' : (uint8_t)letter);
        sr_buf_append(out, "_", islower(name[0]) && isupper(name[1]));
    }
}

static bool reads_everything(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__snapshot_request__descriptor ||
           message->descriptor == &etcdserverpb__hash_kvrequest__descriptor ||
           message->descriptor == &etcdserverpb__hash_request__descriptor;
}

/* Any key may be among those of a lease. */
static bool lists_lease_keys(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__lease_time_to_live_request__descriptor &&
           ((const Etcdserverpb__LeaseTimeToLiveRequest *)message)->keys;
}

const char *service_audit_describe(struct sr_service *service, const struct sr_call *call,
                                   const ProtobufCMessage *message)
{
    struct sr_audit_description *description = &service->audit->description;
    Strongroom__Caller caller;
    sr_audit_description_clear(description);
    name_operation(call->path, &description->operation);
    if (message != NULL && message->descriptor == &etcdserverpb__authenticate_request__descriptor) {
        /* Who does not exist may be a password in the wrong field. */
        const Strongroom__User *user = sr_access_user(
            service->access, ((const Etcdserverpb__AuthenticateRequest *)message)->name);
        return user != NULL ? user->name : "";
    }
    if (message != NULL && (reads_everything(message) || lists_lease_keys(message))) {
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_READ, (struct sr_bytes){0});
    }
    if (message != NULL) {
        sr_audit_describe(description, message);
    }
    (void)service_identify(service, call, &caller);
    return caller.user;
}

enum sr_api_error service_audit_propose(struct sr_service *service, const struct sr_call *call,
                                        const char *user, const char *outcome,
                                        const struct service_pending *pending)
{
    struct sr_audit_description *description = &service->audit->description;
    Strongroom__V1__AuditEvent note = STRONGROOM__V1__AUDIT_EVENT__INIT;
    Strongroom__V1__AuditChange change = STRONGROOM__V1__AUDIT_CHANGE__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    sr_audit_detail(description, "node", "%llx", (unsigned long long)service->context->member_id);
    sr_buf_append_u8(&description->operation, 0);
    note.operation = (char *)description->operation.data;
    note.user = service_unconst(user);
    note.outcome = service_unconst(outcome);
    note.detail = (ProtobufCBinaryData){description->detail.size, description->detail.data};
    note.keys = (ProtobufCBinaryData){description->keys.size, description->keys.data};
    change.change_case = STRONGROOM__V1__AUDIT_CHANGE__CHANGE_EVENT;
    change.event = &note;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_AUDIT;
    command.audit = &change;
    command.origin = pending != NULL ? service->origin : service->own_origin;
    command.sequence = pending != NULL ? pending->sequence : ++service->own_sequence;
    command.actor = service_unconst(call->actor);
    command.client = (ProtobufCBinaryData){call->client.size, service_unconst(call->client.data)};
    command.wall_ms = sr_clock_wall_ms();

    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command.origin;
    proposal->sequence = command.sequence;
    enum sr_api_error error = sr_command_pack(&command, &proposal->command);
    if (error == SR_API_NONE && sr_consensus_propose(service->context->consensus, proposal)) {
        return SR_API_NONE;
    }
    sr_proposal_free(proposal);
    return error != SR_API_NONE ? error : SR_API_TOO_MANY_REQUESTS;
}

enum sr_api_error service_audit_await(struct sr_service *service, struct sr_call *call,
                                      const char *user, service_then then)
{
    struct service_pending *pending = service_pending_add(service, call, SERVICE_AUDIT);
    if (pending == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }
    pending->then = then;
    pending->tag = 1;
    enum sr_api_error error = service_audit_propose(service, call, user, "admitted", pending);
    if (error != SR_API_NONE) {
        service_pending_drop(service, pending);
    }
    return error;
}

/* ---- Which calls ---- */

static bool touches(const Strongroom__V1__AuditPolicy *policy, struct sr_bytes keys)
{
    for (size_t i = 0; i < policy->n_read_prefixes; i++) {
        if (sr_audit_keys_touch(keys, sr_bytes_of(policy->read_prefixes[i]), true)) {
            return true;
        }
    }
    return false;
}

/* Whether an audited key is read or compared in @keys. This node's own prefixes count even before
 * the policy has them. */
static bool covers(struct sr_service *service, const struct sr_buf *keys)
{
    const Strongroom__V1__AuditPolicy *policy = service_audit_record(service)->policy;
    struct sr_reader reader = sr_reader_of(keys->data, keys->size);
    struct sr_audit_key key;
    for (size_t at = 0; sr_audit_keys_next(&reader, &key); at = reader.offset) {
        struct sr_bytes one = {keys->data + at, reader.offset - at};
        if ((key.use == SR_AUDIT_READ || key.use == SR_AUDIT_COMPARE) &&
            (touches(policy, one) || touches(&service->context->audit, one))) {
            return true;
        }
    }
    return false;
}

bool service_audit_covers(struct sr_service *service, const struct sr_interval *interval)
{
    struct sr_buf *keys = &service->audit->description.keys;

    sr_buf_clear(keys);
    sr_audit_keys_add(keys, SR_AUDIT_READ, interval->begin, interval->end);
    return covers(service, keys);
}

/* Whether this node evaluates @txn outside the log. It also does that to weigh a write with ranges,
 * and the result depends on the compares. */
static bool is_evaluated_here(const Etcdserverpb__TxnRequest *txn)
{
    return (sr_txn_is_read_only(txn) || sr_txn_has_intervals(txn)) &&
           sr_validate_txn(txn) == SR_API_NONE;
}

static bool is_audited_read(struct sr_service *service, const ProtobufCMessage *message)
{
    struct sr_buf *keys = &service->audit->description.keys;
    sr_buf_clear(keys);
    if (message->descriptor == &etcdserverpb__range_request__descriptor ||
        (message->descriptor == &etcdserverpb__txn_request__descriptor &&
         is_evaluated_here((const Etcdserverpb__TxnRequest *)message))) {
        (void)sr_audit_keys_of(keys, message);
    } else if (lists_lease_keys(message)) {
        sr_audit_keys_add_prefix(keys, SR_AUDIT_READ, (struct sr_bytes){0});
    }
    return keys->size > 0 && covers(service, keys);
}

/* Whether @message returns anything of an audited key. A write can, by its compares or prev_kv. */
static bool observes_audited_keys(struct sr_service *service, const ProtobufCMessage *message)
{
    if (reads_everything(message) || is_audited_read(service, message)) {
        return true;
    }
    struct sr_buf *keys = &service->audit->description.keys;
    sr_buf_clear(keys);
    return sr_audit_keys_of(keys, message) && covers(service, keys);
}

/* This node has applied a command that is younger than the call. So it has caught up, too. */
static void on_recorded(struct sr_service *service, struct sr_call *call, uint64_t tag,
                        struct sr_result *result)
{
    (void)tag;
    if (result->error != SR_API_NONE) {
        sr_call_fail_api(call, result->error);
        return;
    }
    call->is_recorded = true;
    service->is_current = true;
    service_call_again(service, call, 0);
    service->is_current = false;
}

bool service_audit_admits(struct sr_service *service, struct sr_call *call,
                          const ProtobufCMessage *message, unsigned flags)
{
    bool is_flagged = (flags & (AUDITED | NOTED)) != 0;
    bool is_on = service_audit_is_on(service);
    /* It has not begun, or this node has not applied that again since its start. */
    if (!is_on && service->context->audit.n_read_prefixes > 0 && observes_audited_keys(service, message)) {
        sr_call_fail(call, SR_GRPC_UNAVAILABLE,
                     "strongroom: this read must be recorded, and the audit has not begun: try "
                     "again, and see that all members run at feature level 7");
        return false;
    }
    if (call->is_recorded || !is_on || (!is_flagged && !is_audited_read(service, message))) {
        return true;
    }
    const char *user = service_audit_describe(service, call, message);
    if ((flags & NOTED) != 0) {
        call->is_recorded =
            service_audit_propose(service, call, user, "admitted", NULL) == SR_API_NONE;
        return true;
    }
    /* The reserve of a full disk is for those who make room. */
    enum sr_api_error error = (is_flagged ? api_audit_has_space(service, call)
                                          : service_audit_takes_read(service, call))
                                  ? service_audit_await(service, call, user, on_recorded)
                                  : SR_API_NO_SPACE;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    }
    return false;
}
