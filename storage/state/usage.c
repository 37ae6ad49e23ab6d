/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures the store before and after a command, so that all of its effects are charged, whatever
 * causes them. The expiry of a lease is charged to the identity that granted it.
 */
#include "storage/state/usage.h"

#include "base/clock.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/apply_internal.h"

static const Strongroom__V1__AuditEvent *event_of(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT &&
                   command->audit->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE_EVENT
               ? command->audit->event
               : NULL;
}

/* Returns "" for the nodes' own commands. An event without keys can be a failed login, whose user
 * anyone can name. */
static const char *identity_of(const Strongroom__Command *command)
{
    const Strongroom__V1__AuditEvent *event = event_of(command);
    bool is_read =
        event != NULL && (event->keys.len > 0 || strcmp(event->operation, "index.find") == 0);
    const char *user = command->user != NULL ? command->user->user : is_read ? event->user : NULL;
    return user == NULL ? "" : user[0] != 0 ? user : command->actor;
}

static int64_t size_of(const Strongroom__Command *command)
{
    return (int64_t)(command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT
                         ? command->put->key.len + command->put->value.len
                         : strongroom__command__get_packed_size(command));
}

/* Only differences between the results have a meaning. */
static void measure(const struct sr_store *store, const Strongroom__Command *command,
                    int64_t ret[SR_STORED_RESOURCES])
{
    const struct sr_memtable *active = store->active;
    const struct sr_audit_builder *builder = &store->apply_context->audit.builder;
    size_t audit_bytes = active->audit_bytes + store->apply_context->audit.index_bytes +
                         (builder->count > 0 ? builder->bytes.size : 0);
    bool is_lease = command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE;
    ret[SR_RESOURCE_DATABASE] =
        (int64_t)(active->version_bytes + active->dedup_bytes + active->leases_bytes +
                  active->control_rows.size + audit_bytes);
    ret[SR_RESOURCE_AUDIT] = (int64_t)audit_bytes;
    ret[SR_RESOURCE_SUBJECTS] = store->apply.subjects.rows;
    ret[SR_RESOURCE_REQUEST_IDS] = (int64_t)sr_requests_count(store);
    ret[SR_RESOURCE_LEASES] = is_lease ? (int64_t)sr_lease_count(store) : 0;
    ret[SR_RESOURCE_HIDDEN] =
        (int64_t)sr_hidden_set_summary(sr_subjects_hidden(store->subjects)).cost;
}

struct sr_usage sr_usage_begin(struct sr_store *store, const Strongroom__Command *command)
{
    struct sr_usage usage = {.payer = sr_shares_get(store->shares, identity_of(command)),
                             .started_ns = sr_clock_monotonic_ns()};
    measure(store, command, usage.before);
    if (command->operation_case != STRONGROOM__COMMAND__OPERATION_LEASE) {
        return usage;
    }
    const Strongroom__LeaseChange *change = command->lease;
    if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) {
        usage.lease_owner = usage.payer;
    } else if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE) {
        usage.lease_owner = sr_lease_owner(store, change->revoke->id);
    } else if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_EXPIRE) {
        usage.lease_owner = sr_lease_owner(store, change->expire->id);
        usage.payer = usage.lease_owner != NULL ? usage.lease_owner : usage.payer;
        usage.payer->expiries -= usage.payer->expiries > 0;
    }
    return usage;
}

void sr_usage_end(struct sr_store *store, const Strongroom__Command *command,
                  const struct sr_usage *usage, bool is_local)
{
    int64_t added[SR_STORED_RESOURCES];
    measure(store, command, added);
    atomic_store_explicit(&store->request_count, added[SR_RESOURCE_REQUEST_IDS],
                          memory_order_relaxed);
    for (enum sr_resource i = 0; i < SR_STORED_RESOURCES; i++) {
        struct sr_share *share = i == SR_RESOURCE_LEASES ? usage->lease_owner : usage->payer;
        added[i] -= usage->before[i];
        if (share != NULL) {
            sr_share_charge(share, i, added[i]);
        }
    }
    usage->payer->obsolete_bytes += (int64_t)store->apply_context->cost.obsolete_bytes;
    store->active->charged_bytes += added[SR_RESOURCE_DATABASE];
    store->active->charged_audit_bytes += added[SR_RESOURCE_AUDIT];
    if (added[SR_RESOURCE_LEASES] > 0) {
        sr_lease_set_owner(store, command->lease->grant->id, usage->payer);
    }
    int64_t bytes = size_of(command);
    bytes = bytes > added[SR_RESOURCE_DATABASE] ? bytes : added[SR_RESOURCE_DATABASE];
    sr_share_charge(usage->payer, SR_RESOURCE_APPLY_TIME,
                    (int64_t)(sr_clock_monotonic_ns() - usage->started_ns) +
                        bytes * sr_share_byte_ns(usage->payer));
    if (command->user == NULL && event_of(command) == NULL) {
        return;
    }
    sr_share_credit_call(usage->payer, SR_RESOURCE_APPLY_TIME);
    if (!is_local && command->operation_case != STRONGROOM__COMMAND__OPERATION_AUTH) {
        usage->payer->calls++;
    }
}
