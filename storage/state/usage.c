/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges each applied command to the share of its identity, which is its user or else the name in
 * its certificate. A share is an account of used resources. The API delays or rejects calls beyond
 * it, so that one application cannot fill the database or occupy the apply thread.
 *
 * The store is measured before and after a command, so that all of its effects are charged,
 * whatever causes them. Each node keeps its own accounts, and no result of a command depends on
 * them. That is why a charge may depend on this node's clock.
 */
#include "storage/state/usage.h"

#include "base/clock.h"
#include "proto/subject.h"
#include "storage/audit/key_list.h"
#include "storage/audit/scope.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"

/* Older reads come from the replay of the log, and would all count as reads of this hour. */
#define COUNTED_READ_AGE_MS (UINT64_C(10) * 60 * 1000)

/* Returns the event if @command only adds an audit entry, as for a read. Otherwise NULL. */
static const Strongroom__V1__AuditEvent *event_of(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT &&
                   command->audit->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE_EVENT
               ? command->audit->event
               : NULL;
}

/* Returns the identity that pays, or "" for the nodes' own commands. A reader pays for its audit
 * entry, also for an index lookup that found no key. Any other event without keys can be a failed
 * login. An attacker can name any user in that, and would use up that user's share. */
static const char *identity_of(const Strongroom__Command *command)
{
    const Strongroom__V1__AuditEvent *event = event_of(command);
    bool is_read =
        event != NULL && (event->keys.len > 0 || strcmp(event->operation, "index.find") == 0);
    const char *user = command->user != NULL ? command->user->user : is_read ? event->user : NULL;
    return user == NULL ? "" : user[0] != 0 ? user : command->actor;
}

/* Returns about how many bytes @command takes in the log. A put, the most frequent command, is not
 * traversed for that. */
static int64_t size_of(const Strongroom__Command *command)
{
    return (int64_t)(command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT
                         ? command->put->key.len + command->put->value.len
                         : strongroom__command__get_packed_size(command));
}

/* Reads a counter for each stored resource. The byte counters cover only the active memtable, which
 * is never replaced during a command, so only the difference between two results has a meaning. */
static void measure(const struct sr_store *store, const Strongroom__Command *command,
                    int64_t ret[SR_STORED_RESOURCES])
{
    const struct sr_memtable *active = store->active;
    const struct sr_audit_builder *builder = &store->apply_context->audit->builder;
    /* Audit entries wait in the builder until their block ends. They must count now, or the command
     * that caused them would not pay. A builder without entries still contains its last block,
     * which must not count twice. */
    size_t audit_bytes = active->audit_bytes + store->apply_context->audit->index_bytes +
                         (builder->count > 0 ? builder->bytes.size : 0);
    bool is_lease = command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE;
    ret[SR_RESOURCE_DATABASE] =
        (int64_t)(active->version_bytes + active->dedup_bytes + active->leases_bytes +
                  active->control_rows.size + audit_bytes);
    ret[SR_RESOURCE_AUDIT] = (int64_t)audit_bytes;
    ret[SR_RESOURCE_SUBJECTS] = store->apply.subjects.rows;
    ret[SR_RESOURCE_REQUEST_IDS] = (int64_t)sr_requests_count(store);
    /* Counting the leases takes a mutex, so other commands skip it. */
    ret[SR_RESOURCE_LEASES] = is_lease ? (int64_t)sr_lease_count(store) : 0;
    /* Hidden subjects, whose erasure is requested, have a common limit. One identity that filled it
     * would block the requests of all others. */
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
    /* A lease counts for the identity that granted it, even if another one revokes it. The owner
     * must be found before the lease is gone, and is unknown if this node has restarted since. */
    const Strongroom__LeaseChange *change = command->lease;
    if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) {
        usage.lease_owner = usage.payer;
    } else if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE) {
        usage.lease_owner = sr_lease_owner(store, change->revoke->id);
    } else if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_EXPIRE) {
        usage.lease_owner = sr_lease_owner(store, change->expire->id);
        /* The leader proposes an expiry. If that were free, a client could occupy the apply thread
         * by letting many leases expire. */
        usage.payer = usage.lease_owner != NULL ? usage.lease_owner : usage.payer;
        /* Only the leader has counted this expiry as admitted, so the count may already be 0. The
         * leader renews the identity's allowance for expiries once the admitted ones are
         * applied. */
        usage.payer->expiries -= usage.payer->expiries > 0;
    }
    return usage;
}

/* Counts the subject of @key, if the whole range is within one that exists. The entry of a get has
 * its key even if it has found nothing. */
static void count_subject(struct sr_store *store, struct sr_share *reader,
                          const struct sr_audit_key *key)
{
    const struct sr_policy *policy = &store->apply_context->policy->policy;
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        const struct sr_bytes subject = {key->begin.data,
                                         sr_subject_size(policy->erasure.subjects[i], key->begin)};
        if (subject.size > 0 && sr_audit_key_is_within(key, subject) &&
            sr_subject_info_of(store->subjects, subject).row != SR_NO_ROW) {
            sr_share_count_subject(store, reader, subject, policy->audit.max_subjects_per_hour);
        }
    }
}

/* Counts the subjects of an audited read that another node has served. Otherwise a reader could
 * stay below the limit on each node by spreading its calls (decision 0220). */
static void count_remote_read(struct sr_store *store, const Strongroom__Command *command,
                              struct sr_share *reader)
{
    const Strongroom__V1__AuditEvent *event = event_of(command);
    if ((event != NULL && strcmp(event->outcome, "admitted") != 0) ||
        store->apply_context->policy->policy.audit.max_subjects_per_hour == 0) {
        return;
    }
    /* A write can read too: in a transaction, or by returning the previous value. */
    struct sr_bytes list = event != NULL
                               ? sr_bytes_from(event->keys)
                               : sr_buf_bytes(&store->apply_context->audit->description.keys);
    struct sr_reader keys = sr_reader_of(list.data, list.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&keys, &key)) {
        if (key.use == SR_AUDIT_READ &&
            command->wall_ms + COUNTED_READ_AGE_MS >= sr_clock_wall_ms()) {
            count_subject(store, reader, &key);
        }
    }
}

void sr_usage_end(struct sr_store *store, const Strongroom__Command *command,
                  const struct sr_usage *usage, bool is_local)
{
    int64_t added[SR_STORED_RESOURCES];
    measure(store, command, added);
    /* Other threads cannot read the table of request IDs, and get its size from here. No other data
     * is published with it, so the order is relaxed. */
    atomic_store_explicit(&store->request_count, added[SR_RESOURCE_REQUEST_IDS],
                          memory_order_relaxed);
    for (enum sr_resource i = 0; i < SR_STORED_RESOURCES; i++) {
        struct sr_share *share = i == SR_RESOURCE_LEASES ? usage->lease_owner : usage->payer;
        added[i] -= usage->before[i];
        if (share != NULL) {
            sr_share_charge(share, i, added[i]);
        }
    }
    /* Replaced and deleted versions take space until a compaction, so they are only noted here, for
     * a later refund. */
    usage->payer->obsolete_bytes += (int64_t)store->apply_context->cost.obsolete_bytes;
    /* The database is measured only after a flush. Without these totals, the bytes that are charged
     * but not flushed would look like freed space, and be refunded. */
    store->active->charged_bytes += added[SR_RESOURCE_DATABASE];
    store->active->charged_audit_bytes += added[SR_RESOURCE_AUDIT];
    /* Only a successful grant adds a lease. A rejected or repeated one must not change the owner of
     * the lease that has its ID. */
    if (added[SR_RESOURCE_LEASES] > 0) {
        sr_lease_set_owner(store, command->lease->grant->id, usage->payer);
    }
    /* The measured time omits the writing of the log and the database, so bytes are charged as time
     * too. A small command, such as the deletion of a range, can store far more than its size. */
    int64_t bytes = size_of(command);
    bytes = bytes > added[SR_RESOURCE_DATABASE] ? bytes : added[SR_RESOURCE_DATABASE];
    sr_share_charge(usage->payer, SR_RESOURCE_APPLY_TIME,
                    (int64_t)(sr_clock_monotonic_ns() - usage->started_ns) +
                        bytes * sr_share_byte_ns(usage->payer));
    /* The rest concerns only the calls of clients. */
    if (command->user == NULL && event_of(command) == NULL) {
        return;
    }
    /* Each call gets a fixed allowance of time, so that small puts do not use up a share. */
    sr_share_credit_call(usage->payer, SR_RESOURCE_APPLY_TIME);
    /* The receiving node has counted the call. The others count it here, so that they also know
     * which identities are active. The limits on time and calls depend on how busy the other
     * identities are. Changes of users and sessions are not an application's activity, and the
     * receiving node does not count administration either. */
    if (!is_local && command->operation_case != STRONGROOM__COMMAND__OPERATION_AUTH) {
        usage->payer->calls++;
        count_remote_read(store, command, usage->payer);
    }
}
