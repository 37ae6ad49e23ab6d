/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the entries of the audit log, which records which caller did what. Each change needs its
 * entry on every node, even after a crash. So apply derives the entry from the command and its
 * result, and stores both together (decision 0060).
 *
 * 1. sr_audit_before notes the settings, and clears the description.
 * 2. The command runs. It may describe itself, and list the keys that it touches.
 * 3. sr_audit_after completes the description, and adds the entry to the open block.
 * 4. sr_audit_end_block appends that block to the hash chain.
 *
 * All nodes must build the same chain, so an entry must not depend on a node's clock, or on which
 * node responds to the client. Commands are audited unless they are exempted, so a new kind of
 * command cannot be forgotten.
 */
#include "storage/state/audit/audit_apply.h"
#include "base/secret.h"
#include "proto/attribution.h"
#include "proto/command.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/rfc3339.h"
#include "proto/message.h"
#include "storage/audit/index.h"
#include "storage/audit/key_list.h"
#include "storage/audit/scope.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/state_hash.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"

/* Limits the keys in the entry of a command that was rejected before it ran. Such a command has
 * accessed none of them, and its caller should not be able to fill the audit log with long
 * lists. */
#define REJECTED_KEYS_BYTES_MAX 1024

/* A long list of keys is split only between its ranges. So one entry must hold both bounds of the
 * longest range, with their sizes. */
_Static_assert(SR_AUDIT_KEYS_BYTES_MAX > 2 * SR_KEY_BYTES_MAX + 16, "an entry holds any range");

static bool is_enabled(const struct sr_store *store)
{
    return store->system_records[SR_SYSTEM_AUDIT] != NULL &&
           store->system_records[SR_SYSTEM_AUDIT]->cached.is_audit_enabled;
}

int sr_audit_end_block(struct sr_store *store, struct sr_err *err)
{
    struct sr_apply_context *context = store->apply_context;
    if (context->audit->builder.count == 0) {
        return SR_OK;
    }
    uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES];
    SR_AUTO_WIPE(salt_key);
    SR_TRY(sr_audit_salt_key(store, salt_key, err));
    struct sr_audit_block block =
        sr_audit_builder_finish(&context->audit->builder, &store->apply.audit.head, salt_key);
    sr_audit_append(store, &block);
    /* Members compare their state hashes. Including the block lets that comparison detect audit
     * logs that have diverged. */
    sr_statehash_begin(context->hash, store->apply.hash, store->apply.revision);
    sr_statehash_system_record(context->hash, SR_HASH_AUDIT_BLOCK,
                               (struct sr_bytes){block.end.hash, SR_AUDIT_HASH_BYTES});
    return sr_statehash_end(context->hash, store->apply.hash, err);
}

int sr_audit_add_entry(struct sr_store *store, struct sr_audit_entry *entry, struct sr_err *err)
{
    struct sr_bytes operation = entry->fields[SR_AUDIT_OPERATION];
    char continued[80];
    struct sr_bytes *keys = &entry->fields[SR_AUDIT_KEYS];
    struct sr_reader rest = sr_reader_of(keys->data, keys->size);
    int status = SR_OK;
    entry->revision = (uint64_t)store->apply.revision;
    /* An entry has a size limit, but a search by key must find every command that touched the key.
     * So a long list continues in further entries, and is not truncated. */
    for (;;) {
        *keys = sr_audit_keys_take(&rest, SR_AUDIT_FIELD_BYTES_MAX);
        struct sr_audit_context *audit = store->apply_context->audit;
        /* The entry also takes space in the audit index, which counts toward its caller's share. An
         * empty builder still has the bytes of the previous block, so its size is not where this
         * entry starts. */
        size_t offset = audit->builder.count > 0 ? audit->builder.bytes.size : 0;
        bool is_full = sr_audit_builder_add(&audit->builder, entry);
        audit->index_bytes += sr_audit_posting_bytes(&audit->builder, offset);
        if (is_full) {
            status = sr_audit_end_block(store, err);
        }
        /* A malformed list yields no keys although bytes remain. Without the test of the size, the
         * loop would never end. */
        if (status != SR_OK || keys->size == 0 || sr_reader_left(&rest) == 0) {
            /* The caller's entry must not keep pointing to the local buffer. */
            entry->fields[SR_AUDIT_OPERATION] = operation;
            return status;
        }
        /* The suffix keeps a reader from taking the further entries for separate calls. */
        (void)snprintf(continued, sizeof(continued), "%.*s.continued", (int)operation.size,
                       (const char *)operation.data);
        entry->fields[SR_AUDIT_OPERATION] = sr_bytes_of(continued);
    }
}

void sr_audit_before(struct sr_store *store)
{
    store->apply_context->audit->is_enabled = false;
    store->apply_context->audit->approver[0] = 0;
    sr_audit_next_entry(store);
}

void sr_audit_next_entry(struct sr_store *store)
{
    struct sr_audit_context *audit = store->apply_context->audit;
    /* A command can write several entries. The flag stays set until the next command, so one that
     * disables auditing still gets all of them. */
    audit->is_enabled |= is_enabled(store);
    audit->is_authenticated = sr_users_auth_enabled(store);
    audit->skip_entry = false;
    audit->has_erasure = false;
    sr_audit_description_clear(&audit->description);
}

/* Whether @command is bookkeeping of the backups. That includes the completion of an incremental
 * backup: its entry would be new data to back up, so an idle cluster would never stop making
 * backups. Full backups and the deletion of subject keys are audited. */
static bool is_routine_backup(const Strongroom__BackupChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE:
        return command->complete->since_revision > 0;
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SURVEY:
        return command->survey->n_deleted_keys_of == 0 &&
               command->survey->n_missing_backups_of == 0;
    case STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_LOCKS:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_UNSHARED:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_KEEP:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SET_SECRET_TIME:
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SET_PREFIX:
        return true;
    default:
        return false;
    }
}

/* Whether @command is periodic background work of the nodes. It gets no entry. The expiry of a
 * lease is routine only if it has deleted no keys, which @has_keys indicates. Entries for such work
 * would grow the log of an idle cluster without showing any access to records. */
static bool is_routine(const Strongroom__Command *command, bool has_keys)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_CLUSTER:
        /* Repair keys change with a join, a rewrap, or an unseal, which have their own entries. The
         * withdrawal of a single key may be the only trace of a seal whose disk is then replaced.
         */
        return command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK ||
               (command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_KEY &&
                command->cluster->repair_key->repair_key.len > 0) ||
               command->cluster->change_case ==
                   STRONGROOM__CLUSTER_CHANGE__CHANGE_WITHDRAW_REPAIR_KEYS ||
               command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING;
    case STRONGROOM__COMMAND__OPERATION_BACKUP:
        return is_routine_backup(command->backup);
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        /* ELAPSE only counts down grace periods, and CERTIFY follows an audited completion. A
         * backup target's error is routine because it is proposed again whenever its text changes.
         * A report without an error is audited. */
        return command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE ||
               command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CERTIFY ||
               (command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_TARGET &&
                command->erasure->target->error[0] != 0);
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        return command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_EXPIRE && !has_keys;
    case STRONGROOM__COMMAND__OPERATION_AUTH:
        return command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_USES;
    default:
        return false;
    }
}

/* Reads, and calls that are rejected on arrival, are not commands. A node proposes an event for
 * them, which brings its own description (decision 0061). */
static void fill_from_event(const Strongroom__V1__AuditEvent *event, struct sr_bytes *fields)
{
    fields[SR_AUDIT_OPERATION] = sr_bytes_of(event->operation);
    fields[SR_AUDIT_USER] = sr_bytes_of(event->user);
    fields[SR_AUDIT_OUTCOME] = sr_bytes_of(event->outcome);
    fields[SR_AUDIT_DETAIL] = sr_bytes_from(event->detail);
    fields[SR_AUDIT_KEYS] = sr_bytes_from(event->keys);
}

/* Derives a description from the protobuf fields of @command, unless its feature or an earlier call
 * has named the operation already. */
static void describe_command(struct sr_audit_description *description,
                             const Strongroom__Command *command, enum sr_api_error error)
{
    if (description->operation.size > 0) {
        return;
    }
    /* Puts are frequent, so they skip the walk over the protobuf descriptors below. */
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT) {
        sr_buf_append(&description->operation, "put", strlen("put"));
        (void)sr_audit_keys_of(&description->keys, &command->put->base);
        return;
    }
    const ProtobufCMessage *operation = sr_audit_describe_choice(description, &command->base);
    /* A transaction that has run has listed the keys of the branches that it took. Describing the
     * request would add those of the other branches, which it has not accessed. */
    bool has_path = command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN &&
                    (error == SR_API_NONE || description->keys.size > 0);
    if (operation != NULL) {
        /* A nested choice extends the name of the operation, as in "auth.user_add". */
        (void)sr_audit_describe_choice(description, operation);
    }
    /* A feature that has added details has chosen what the entry shows, so the fields of the
     * request are not added to them. */
    if (operation != NULL && !has_path && description->detail.size == 0) {
        sr_audit_describe(description, operation);
    }
}

/* Whether @error is known to be decided before a command runs. An error that arises later can
 * reveal to the client what the compares of a transaction found. So the entry lists all keys for
 * any error that is not named here. */
static bool is_rejected_early(enum sr_api_error error)
{
    return error == SR_API_PERMISSION_DENIED || error == SR_API_USER_EMPTY ||
           error == SR_API_INVALID_TOKEN || error == SR_API_REQUEST_ID_REUSED ||
           error == SR_API_REQUEST_CANCELED || error == SR_API_NO_SPACE ||
           error == SR_API_CORRUPT || error == SR_API_TOO_MANY_REQUESTS ||
           error == SR_API_CERTIFICATE_REVOKED || error == SR_API_IDENTITY_REVOKED ||
           error == SR_API_ADMINISTRATOR_REVOKED || error == SR_API_KEY_NOT_BOUND ||
           error == SR_API_ORIGIN_DENIED;
}

/* Removes the reads that span subjects from @description. The entry of the response has their
 * result. Without a mark, this one would seem to concern only the subjects that it writes. */
static void omit_spanning_reads(const struct sr_policy *policy,
                                struct sr_audit_description *description)
{
    struct sr_buf *keys = &description->keys;
    struct sr_audit_patterns patterns = {0};
    if (policy != NULL) {
        patterns =
            (struct sr_audit_patterns){policy->erasure.subjects, policy->erasure.subjects_count};
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf all = SR_TAKE(*keys);
    struct sr_reader reader = sr_reader_of(all.data, all.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        if (key.use != SR_AUDIT_READ || !sr_audit_key_spans_subjects(patterns, &key)) {
            sr_audit_keys_add(keys, key.use, key.begin, key.end);
        }
    }
    if (keys->size < all.size) {
        sr_audit_detail(description, SR_AUDIT_SPANNING_READ, "1");
    }
}

static void fill_from_command(struct sr_store *store, const Strongroom__Command *command,
                              enum sr_api_error error, struct sr_bytes *fields)
{
    struct sr_audit_description *description = &store->apply_context->audit->description;
    describe_command(description, command, error);
    if (command->response_is_audited && error == SR_API_NONE) {
        omit_spanning_reads(sr_policy_current(store), description);
    }
    if (command->has_expired_token) {
        sr_audit_detail(description, SR_AUDIT_EXPIRED_TOKEN, "1");
    }
    if (is_rejected_early(error) &&
        sr_audit_keys_truncate(&description->keys, REJECTED_KEYS_BYTES_MAX)) {
        sr_audit_detail(description, "more_keys", "1");
    }
    /* The client of a login is not yet authenticated as the user, so the name is in the login. */
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH &&
        command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN) {
        fields[SR_AUDIT_USER] = sr_bytes_of(command->auth->login->user);
    } else if (command->user != NULL) {
        fields[SR_AUDIT_USER] = sr_bytes_of(command->user->user);
    }
    fields[SR_AUDIT_OPERATION] = sr_buf_bytes(&description->operation);
    fields[SR_AUDIT_OUTCOME] = sr_bytes_of(sr_audit_outcome(error));
    fields[SR_AUDIT_DETAIL] = sr_buf_bytes(&description->detail);
    fields[SR_AUDIT_KEYS] = sr_buf_bytes(&description->keys);
}

/* A duplicate is not executed, so the branches that produced its stored result are unknown. This
 * adds the keys that any branch reads. */
static void add_read_keys(struct sr_buf *keys, const Strongroom__Command *command)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description all = {0};
    /* Any error would do here. It makes a transaction count as not run, so that all its branches
     * are described. */
    describe_command(&all, command, SR_API_REQUEST_ID_REUSED);
    struct sr_reader reader = sr_reader_of(all.keys.data, all.keys.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        if (key.use == SR_AUDIT_READ || key.use == SR_AUDIT_COMPARE) {
            sr_audit_keys_add(keys, key.use, key.begin, key.end);
        }
    }
}

/* A retry that gets its stored result changes nothing, but that result can disclose records again.
 * So it is audited with only the keys that it reads. */
void sr_audit_duplicate(struct sr_store *store, const Strongroom__Command *command,
                        const struct sr_outcome *first)
{
    static const char operation[] = "repeated";
    struct sr_audit_context *audit = store->apply_context->audit;
    /* The first attempt has an entry already, and an empty result or a rejection discloses no
     * record. */
    audit->skip_entry = first->body.size == 0 || first->error != SR_API_NONE;
    sr_buf_append(&audit->description.operation, operation, sizeof(operation) - 1);
    sr_audit_detail(&audit->description, "first_revision", "%" PRId64, first->revision);
    if (audit->is_enabled && !audit->skip_entry) {
        add_read_keys(&audit->description.keys, command);
    }
}

/* Copies what the client has stated about its call: the end user, the purpose, and an ID that links
 * the entry to its own logs. The trace context stands in for a missing ID. */
static void fill_attribution(const Strongroom__Command *command, struct sr_bytes *fields)
{
    struct sr_bytes packed = {command->attribution.data, command->attribution.len};
    struct sr_bytes id = sr_attribution_get(packed, SR_CORRELATION_ID);
    fields[SR_AUDIT_ON_BEHALF_OF] = sr_attribution_get(packed, SR_ON_BEHALF_OF);
    fields[SR_AUDIT_PURPOSE] = sr_attribution_get(packed, SR_PURPOSE);
    fields[SR_AUDIT_END_USER_VERIFIED] = sr_attribution_get(packed, SR_END_USER_VERIFIED);
    fields[SR_AUDIT_CORRELATION_ID] = id.size > 0 ? id : sr_attribution_get(packed, SR_TRACEPARENT);
}

void sr_audit_describe_destruction(struct sr_audit_description *description,
                                   struct sr_audit_destruction destruction, uint64_t now_ms)
{
    char until[SR_RFC3339_CHARS];
    sr_audit_detail(description, "records", "%" PRIu64, destruction.records);
    if (destruction.is_continued) {
        sr_audit_detail(description, "continued", "1");
    }
    if (destruction.dropped_actions > 0) {
        sr_audit_detail(description, "dropped_shortenings", "%" PRIu64,
                        destruction.dropped_actions);
    }
    /* The compliance report finds removals before the end of the retention by this detail, so it
     * must be absent from all others. */
    if (destruction.own_date_ms > now_ms) {
        sr_audit_detail(description, "retained_until", "own_date");
    } else if (destruction.own_date_ms > 0) {
        sr_audit_detail(description, "own_date", "passed");
    } else if (destruction.retained_until_ms > now_ms && destruction.is_retention_unknown) {
        sr_audit_detail(description, "retention_unknown", "1");
    } else if (destruction.retained_until_ms > now_ms) {
        sr_audit_detail(description, "retained_until", "%s",
                        sr_rfc3339_text(destruction.retained_until_ms, until));
    }
}

/* Whether @change requests an erasure without a grace period, but has left its subject hidden: the
 * subject was hidden already, or is large, or the policy has a grace period after all. The request
 * alone would read as a completed erasure, although it can still be canceled. */
static bool is_erasure_deferred(struct sr_store *store, const Strongroom__ErasureChange *change)
{
    return change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE &&
           change->erase->grace_period_ms == 0 &&
           sr_hidden_set_find(sr_subjects_hidden(store->subjects),
                              sr_bytes_from(change->erase->subject)) != NULL;
}

/* Marks an entry of a pending action that no client has confirmed. Its actor is a node, which would
 * otherwise pass for the second person. One action can have many entries, and each needs the mark,
 * because a search may return only that one. */
static void describe_approval(struct sr_audit_context *audit, const Strongroom__Command *command,
                              enum sr_api_error error)
{
    struct sr_audit_description *description = &audit->description;
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE &&
        command->user == NULL &&
        command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE) {
        describe_command(description, command, error);
        sr_audit_detail_text(description, "confirmed_by", "cluster.confirmed_actions");
    }
    if (command->operation_case != STRONGROOM__COMMAND__OPERATION_POLICY || command->user != NULL) {
        return;
    }
    if (command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_CONFIRM) {
        describe_command(description, command, error);
        sr_audit_detail_text(description, "confirmed_by", "cluster.confirmed_actions");
    } else if (command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_ELAPSE) {
        describe_command(description, command, error);
        if (audit->approver[0] != 0) {
            sr_audit_detail_text(description, "approver", audit->approver);
        } else {
            sr_audit_detail(description, "unconfirmed", "1");
        }
    }
}

int sr_audit_after(struct sr_store *store, const Strongroom__Command *command,
                   enum sr_api_error error, struct sr_err *err)
{
    struct sr_audit_context *audit = store->apply_context->audit;
    /* The setting counts both before and after the command, so that the commands that enable and
     * disable auditing are recorded too. */
    if ((!audit->is_enabled && !is_enabled(store)) || audit->skip_entry ||
        is_routine(command, audit->description.keys.size > 0)) {
        return SR_OK;
    }
    /* Both errors mean an oversized response, which only the responding node may have detected,
     * while the command took effect on all. Recording the error would make this node's chain differ
     * from the others. */
    if (error == SR_API_RESULT_NOT_STORED || error == SR_API_RESPONSE_TOO_LARGE) {
        error = SR_API_NONE;
    }
    /* This error informs the client that its change waits for a second administrator. The entry
     * records the request for that change, which has succeeded. */
    if (sr_api_error_is_pending(error)) {
        error = SR_API_NONE;
    }
    /* The previous setting shows a search whether earlier entries name their users (decision 0132).
     * The command is described first, because describe_command omits its fields once there is a
     * detail. */
    if (audit->is_authenticated != sr_users_auth_enabled(store)) {
        describe_command(&audit->description, command, error);
        sr_audit_detail(&audit->description, "was_authenticated", "%d", audit->is_authenticated);
    }
    /* A promotion of standbys also sets has_erasure, because it repeats the erasures of the
     * previous cluster. Those have entries of their own, and audit->erasure has only the last. */
    if (audit->has_erasure && command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE) {
        describe_command(&audit->description, command, error);
        if (audit->erasure.number != 0) {
            sr_audit_detail(&audit->description, "erasure", "%" PRIu64, audit->erasure.number);
        }
        if (audit->approver[0] != 0) {
            sr_audit_detail_text(&audit->description, "approver", audit->approver);
        }
        if (audit->erasure.awaits_approval) {
            sr_audit_detail(&audit->description, "awaits", "approval");
        }
        if (is_erasure_deferred(store, command->erasure) || audit->erasure.awaits_approval) {
            sr_audit_detail(&audit->description, "deferred", "1");
        }
        sr_audit_describe_destruction(&audit->description, audit->erasure, command->wall_ms);
    }
    describe_approval(audit, command, error);
    /* The entry keeps its own time and caller. It only shows that the command has stated others. */
    size_t origins = sr_command_origins(command);
    if (origins > 0) {
        describe_command(&audit->description, command, error);
        sr_audit_detail(&audit->description, "origins", "%zu", origins);
    }
    struct sr_audit_entry entry = {.time_ms = command->wall_ms};
    /* The field has the size of the certificate's serial number, that number, and the address. */
    struct sr_reader client = sr_reader_of(command->client.data, command->client.len);
    entry.fields[SR_AUDIT_ACTOR] = sr_bytes_of(command->actor);
    entry.fields[SR_AUDIT_SERIAL] = sr_read_bytes(&client, sr_read_u8(&client));
    entry.fields[SR_AUDIT_ADDRESS] = sr_read_bytes(&client, sr_reader_left(&client));
    if (command->attribution.len > 0) {
        fill_attribution(command, entry.fields);
    }
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT &&
        command->audit->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE_EVENT) {
        fill_from_event(command->audit->event, entry.fields);
    } else {
        fill_from_command(store, command, error, entry.fields);
    }
    return sr_audit_add_entry(store, &entry, err);
}
