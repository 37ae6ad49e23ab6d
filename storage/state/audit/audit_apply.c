/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates audit entries during apply. Every command gets one unless it is listed here as routine,
 * so a change and its entry are atomic, and every node builds the same chain.
 */
#include "storage/state/audit/audit_apply.h"
#include "proto/attribution.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/rfc3339.h"
#include "proto/message.h"
#include "storage/audit/index.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/state_hash.h"
#include "storage/state/apply_internal.h"
#include "storage/state/auth/users_state.h"

/* Limits the space used by a command that was rejected before it ran. */
#define REJECTED_KEYS_BYTES_MAX 1024

_Static_assert(SR_AUDIT_KEYS_BYTES_MAX > 2 * SR_KEY_BYTES_MAX + 16, "an entry holds any range");

#define EVENT_BLOCK 10 /* in the state hash */

static bool has_cached_flag(const struct sr_store *store, unsigned field)
{
    return store->system_records[SR_SYSTEM_AUDIT] != NULL &&
           store->system_records[SR_SYSTEM_AUDIT]->cached[field] != 0;
}

int sr_audit_end_block(struct sr_store *store, struct sr_err *err)
{
    struct sr_apply_context *context = store->apply_context;
    if (context->audit.builder.count == 0) {
        return SR_OK;
    }
    struct sr_audit_block block = sr_audit_builder_finish(
        &context->audit.builder, &store->apply.audit.head, sr_audit_salt_key(store));
    sr_audit_append(store, &block);
    sr_statehash_begin(context->hash, store->apply.hash, store->apply.revision);
    sr_statehash_system_record(context->hash, EVENT_BLOCK,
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
    for (;;) {
        *keys = sr_audit_keys_take(&rest, SR_AUDIT_FIELD_BYTES_MAX);
        struct sr_audit_context *audit = &store->apply_context->audit;
        size_t offset = audit->builder.count > 0 ? audit->builder.bytes.size : 0;
        bool is_full = sr_audit_builder_add(&audit->builder, entry);
        audit->index_bytes += sr_audit_posting_bytes(&audit->builder, offset);
        if (is_full) {
            status = sr_audit_end_block(store, err);
        }
        if (status != SR_OK || keys->size == 0 || sr_reader_left(&rest) == 0) {
            entry->fields[SR_AUDIT_OPERATION] = operation;
            return status;
        }
        (void)snprintf(continued, sizeof(continued), "%.*s.continued", (int)operation.size,
                       (const char *)operation.data);
        entry->fields[SR_AUDIT_OPERATION] = sr_bytes_of(continued);
    }
}

void sr_audit_before(struct sr_store *store)
{
    struct sr_audit_context *audit = &store->apply_context->audit;
    audit->is_enabled = has_cached_flag(store, SR_AUDIT_ENABLED);
    audit->is_authenticated = sr_users_auth_enabled(store);
    audit->skip_entry = false;
    audit->has_erasure = false;
    sr_audit_description_clear(&audit->description);
}

/* Auditing an incremental backup would make the next one due. */
static bool is_routine_backup(const Strongroom__BackupChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE:
        return command->complete->since_revision > 0;
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SURVEY:
        return command->survey->n_deleted_keys_of == 0;
    case STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY:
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

/* Whether @command is periodic background work of the nodes. */
static bool is_routine(const Strongroom__Command *command, bool has_keys)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_CLUSTER:
        return command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK ||
               command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING;
    case STRONGROOM__COMMAND__OPERATION_BACKUP:
        return is_routine_backup(command->backup);
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE ||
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

static void fill_from_event(const Strongroom__V1__AuditEvent *event, struct sr_bytes *fields)
{
    fields[SR_AUDIT_OPERATION] = sr_bytes_of(event->operation);
    fields[SR_AUDIT_USER] = sr_bytes_of(event->user);
    fields[SR_AUDIT_OUTCOME] = sr_bytes_of(event->outcome);
    fields[SR_AUDIT_DETAIL] = sr_bytes_from(event->detail);
    fields[SR_AUDIT_KEYS] = sr_bytes_from(event->keys);
}

static void describe_command(struct sr_audit_description *description,
                             const Strongroom__Command *command, enum sr_api_error error)
{
    if (description->operation.size > 0) {
        return;
    }
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT) { /* fast path */
        sr_buf_append(&description->operation, "put", strlen("put"));
        (void)sr_audit_keys_of(&description->keys, &command->put->base);
        return;
    }
    const ProtobufCMessage *operation = sr_audit_describe_choice(description, &command->base);
    bool has_path = command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN &&
                    (error == SR_API_NONE || description->keys.size > 0);
    if (operation != NULL) {
        (void)sr_audit_describe_choice(description, operation);
    }
    if (operation != NULL && !has_path && description->detail.size == 0) {
        sr_audit_describe(description, operation);
    }
}

/* Whether @error is decided before a command runs. Any other error can reveal to the client what
 * the compares of a transaction found. */
static bool is_rejected_early(enum sr_api_error error)
{
    return error == SR_API_PERMISSION_DENIED || error == SR_API_USER_EMPTY ||
           error == SR_API_INVALID_TOKEN || error == SR_API_REQUEST_ID_REUSED ||
           error == SR_API_REQUEST_CANCELED || error == SR_API_NO_SPACE ||
           error == SR_API_CORRUPT || error == SR_API_TOO_MANY_REQUESTS;
}

static void fill_from_command(struct sr_audit_description *description,
                              const Strongroom__Command *command, enum sr_api_error error,
                              struct sr_bytes *fields)
{
    describe_command(description, command, error);
    if (is_rejected_early(error) &&
        sr_audit_keys_truncate(&description->keys, REJECTED_KEYS_BYTES_MAX)) {
        sr_audit_detail(description, "more_keys", "1");
    }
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

static void add_read_keys(struct sr_buf *keys, const Strongroom__Command *command)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description all = {0};
    describe_command(&all, command, SR_API_REQUEST_ID_REUSED); /* as if it had not run */
    struct sr_reader reader = sr_reader_of(all.keys.data, all.keys.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        if (key.use == SR_AUDIT_READ || key.use == SR_AUDIT_COMPARE) {
            sr_audit_keys_add(keys, key.use, key.begin, key.end);
        }
    }
}

void sr_audit_duplicate(struct sr_store *store, const Strongroom__Command *command,
                        const struct sr_outcome *first)
{
    static const char operation[] = "repeated";
    struct sr_audit_context *audit = &store->apply_context->audit;
    audit->skip_entry = first->body.size == 0;
    sr_buf_append(&audit->description.operation, operation, sizeof(operation) - 1);
    sr_audit_detail(&audit->description, "first_revision", "%" PRId64, first->revision);
    if (audit->is_enabled && !audit->skip_entry) {
        add_read_keys(&audit->description.keys, command);
    }
}

static void fill_attribution(const Strongroom__Command *command, struct sr_bytes *fields)
{
    struct sr_bytes packed = {command->attribution.data, command->attribution.len};
    struct sr_bytes id = sr_attribution_get(packed, SR_CORRELATION_ID);
    fields[SR_AUDIT_ON_BEHALF_OF] = sr_attribution_get(packed, SR_ON_BEHALF_OF);
    fields[SR_AUDIT_PURPOSE] = sr_attribution_get(packed, SR_PURPOSE);
    fields[SR_AUDIT_CORRELATION_ID] = id.size > 0 ? id : sr_attribution_get(packed, SR_TRACEPARENT);
}

void sr_audit_describe_destruction(struct sr_audit_description *description,
                                   struct sr_audit_destruction destruction, uint64_t now_ms)
{
    char until[SR_RFC3339_CHARS];
    sr_audit_detail(description, "records", "%" PRIu64, destruction.records);
    if (destruction.retained_until_ms > now_ms) {
        sr_audit_detail(description, "retained_until", "%s",
                        sr_rfc3339_text(destruction.retained_until_ms, until));
    }
}

int sr_audit_after(struct sr_store *store, const Strongroom__Command *command,
                   enum sr_api_error error, struct sr_err *err)
{
    struct sr_audit_context *audit = &store->apply_context->audit;
    if ((!audit->is_enabled && !has_cached_flag(store, SR_AUDIT_ENABLED)) || audit->skip_entry ||
        is_routine(command, audit->description.keys.size > 0)) {
        return SR_OK;
    }
    /* Only the responding node detects an oversized response. The command took effect on all. */
    if (error == SR_API_RESULT_NOT_STORED || error == SR_API_RESPONSE_TOO_LARGE) {
        error = SR_API_NONE;
    }
    /* The entry is that of the request for a pending action, which has succeeded. */
    if (error == SR_API_ACCESS_PENDING) {
        error = SR_API_NONE;
    }
    if (audit->is_authenticated != sr_users_auth_enabled(store)) {
        describe_command(&audit->description, command, error);
        sr_audit_detail(&audit->description, "was_authenticated", "%d", audit->is_authenticated);
    }
    /* A promotion repeats many erasures, which have entries of their own. */
    if (audit->has_erasure && command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE) {
        describe_command(&audit->description, command, error);
        sr_audit_describe_destruction(&audit->description, audit->erasure, command->wall_ms);
    }
    struct sr_audit_entry entry = {.time_ms = command->wall_ms};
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
        fill_from_command(&audit->description, command, error, entry.fields);
    }
    return sr_audit_add_entry(store, &entry, err);
}
