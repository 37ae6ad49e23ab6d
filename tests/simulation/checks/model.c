/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the reference model as simply as possible, with lists and linear search.
 */
#include "tests/simulation/checks/model.h"
#include "tests/dictionary.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/command.pb-c.h"
#include "proto/message.h"
#include "storage/state/blob/format.h"
#include "storage/state/values/command_values.h"
#include "tests/simulation/world.h"

/* ---- Lists ---- */

/* Returns @list with capacity for one more element. It doubles at each power of two. */
static void *with_capacity(void *list, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? sr_realloc(list, (2 * count + 1) * size) : list;
}

static void add_pair(struct model_table *table, int64_t id, int64_t value)
{
    table->list = with_capacity(table->list, table->count, sizeof(*table->list));
    table->list[table->count++] = (struct model_pair){id, value};
}

static struct model_pair *find_pair(const struct model_table *table, int64_t id)
{
    for (size_t i = 0; i < table->count; i++) {
        if (table->list[i].id == id && table->list[i].value != 0) {
            return &table->list[i];
        }
    }
    return NULL;
}

void model_close(struct model *model)
{
    sr_free(model->events);
    sr_free(model->keys);
    sr_free(model->leases.list);
    sr_free(model->requests.list);
    sr_free(model->internal.list);
    sr_free(model->erased.list);
}

/* ---- Keys ---- */

bool model_is_within(const char *key, struct sr_bytes begin, struct sr_bytes end)
{
    int order = sr_bytes_compare(sr_bytes_of(key), begin);
    return end.size == 0 ? order == 0 : order >= 0 && sr_bytes_compare(sr_bytes_of(key), end) < 0;
}

static const struct model_event *key_at(const struct model *model, size_t at)
{
    return &model->events[model->keys[at]];
}

/* Whether @key exists. *ret_at is where it is, or belongs. */
static bool find_key(const struct model *model, ProtobufCBinaryData key, size_t *ret_at)
{
    for (*ret_at = 0; *ret_at < model->key_count; ++*ret_at) {
        int order = sr_bytes_compare(sr_bytes_of(key_at(model, *ret_at)->key), sr_bytes_from(key));
        if (order >= 0) {
            return order == 0;
        }
    }
    return false;
}

static size_t add_event(struct model *model, const struct model_event *event)
{
    model->events = with_capacity(model->events, model->event_count, sizeof(*event));
    model->events[model->event_count] = *event;
    return model->event_count++;
}

static bool is_unique(const struct model_event *event)
{
    return strncmp(event->key, INDEXES_UNIQUE_PREFIX, strlen(INDEXES_UNIQUE_PREFIX)) == 0;
}

static bool is_duplicate(const struct model *model, const struct model_event *event)
{
    for (size_t i = 0; is_unique(event) && i < model->key_count; i++) {
        const struct model_event *other = key_at(model, i);
        if (is_unique(other) && other->value == event->value &&
            strcmp(other->key, event->key) != 0) {
            return true;
        }
    }
    return false;
}

static void put(struct model *model, const Etcdserverpb__PutRequest *request)
{
    struct model_event event = {.revision = model->revision + 1,
                                .created = model->revision + 1,
                                .version = 1,
                                .lease = request->lease,
                                .value = check_hash(0, request->value.data, request->value.len),
                                .previous = MODEL_NONE};
    size_t at = 0;
    if (request->lease != 0 && find_pair(&model->leases, request->lease) == NULL) {
        return;
    }
    sr_check(request->key.len < sizeof(event.key));
    memcpy(event.key, request->key.data, request->key.len);
    sr_check(!request->ignore_lease);
    if (is_duplicate(model, &event)) {
        return;
    }
    if (find_key(model, request->key, &at)) {
        event.value = request->ignore_value ? key_at(model, at)->value : event.value;
        event.previous = model->keys[at];
        event.created = key_at(model, at)->created;
        event.version = key_at(model, at)->version + 1;
    } else {
        model->keys = with_capacity(model->keys, model->key_count, sizeof(size_t));
        memmove(model->keys + at + 1, model->keys + at, (model->key_count++ - at) * sizeof(size_t));
    }
    model->keys[at] = add_event(model, &event);
}

/* Delete the keys of @request, or without one those of @lease. */
static void delete_keys(struct model *model, const Etcdserverpb__DeleteRangeRequest *request,
                        int64_t lease)
{
    size_t kept = 0;
    for (size_t i = 0; i < model->key_count; i++) {
        struct model_event event = {.revision = model->revision + 1,
                                    .value = check_hash(0, NULL, 0),
                                    .previous = model->keys[i],
                                    .by_lease = request == NULL};
        memcpy(event.key, key_at(model, i)->key, sizeof(event.key));
        bool power_fails_now = request == NULL
                                   ? key_at(model, i)->lease == lease
                                   : model_is_within(event.key, sr_bytes_from(request->key),
                                                     sr_bytes_from(request->range_end));
        if (power_fails_now) {
            add_event(model, &event);
        } else {
            model->keys[kept++] = model->keys[i];
        }
    }
    model->key_count = kept;
}

/* ---- Blobs, of one chunk each ---- */

/* Sets the revision of an internal key; 0 deletes it, and -1 changes nothing. Returns the former
 * one. */
static int64_t swap_internal(struct model *model, struct sr_bytes key, int64_t revision)
{
    int64_t id = (int64_t)check_hash(0, key.data, key.size);
    struct model_pair *pair = find_pair(&model->internal, id);
    int64_t former = pair != NULL ? pair->value : 0;
    if (pair != NULL && revision >= 0) {
        pair->value = revision;
    } else if (revision > 0) {
        add_pair(&model->internal, id, revision);
    }
    return former;
}

static int64_t swap_part(struct model *model, ProtobufCBinaryData id, enum sr_blob_part part,
                         int64_t revision)
{
    bool is_reference = part == SR_BLOB_REFERENCE;
    struct sr_blob_name name =
        sr_blob_name(id.data, part, is_reference ? (uint64_t)revision : 0, is_reference);
    return swap_internal(model, sr_bytes_of(name.text), revision);
}

static void change_blob(struct model *model, const Strongroom__BlobChange *change)
{
    if (change->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT) {
        bool deletes = false;
        for (size_t i = 0; i < change->collect->n_keys; i++) {
            deletes |= swap_internal(model, sr_bytes_from(change->collect->keys[i]), 0) != 0;
        }
        model->revision += deletes;
    } else if (change->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_CREATE) {
        swap_part(model, change->create->id, SR_BLOB_UPLOAD, ++model->revision);
        swap_part(model, change->create->id, SR_BLOB_OWNER, model->revision);
    } else if (swap_part(model, change->write->id, SR_BLOB_UPLOAD, -1) != 0) {
        swap_part(model, change->write->id, SR_BLOB_UPLOAD, ++model->revision);
        swap_part(model, change->write->id, SR_BLOB_CHUNK, model->revision);
        swap_part(model, change->write->id, SR_BLOB_SUMMARIES, model->revision);
    }
}

static void put_blob(struct model *model, Etcdserverpb__PutRequest request)
{
    const Etcdserverpb__BlobSource *source = request.blob;
    size_t at = 0;
    int64_t revision = source->copy.len == 0 ? swap_part(model, source->id, SR_BLOB_UPLOAD, -1)
                       : find_key(model, source->copy, &at) ? key_at(model, at)->revision
                                                            : 0;
    if (request.value.len > 0 && revision == source->revision) {
        request.value.len -= SR_BLOB_TRAILER_BYTES;
        put(model, &request);
        swap_part(model, source->id, SR_BLOB_REFERENCE, model->revision + 1);
        swap_part(model, source->id, SR_BLOB_UPLOAD, 0);
    }
}

/* ---- Commands ---- */

static bool holds(const struct model *model, const Etcdserverpb__Compare *compare)
{
    size_t at = 0;
    sr_check(compare->result == ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL);
    bool exists = find_key(model, compare->key, &at);
    if (compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE) {
        return compare->create_revision == (exists ? key_at(model, at)->created : 0);
    }
    sr_check(compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD);
    return compare->mod_revision == (exists ? key_at(model, at)->revision : 0);
}

static void transact(struct model *model, const Etcdserverpb__TxnRequest *txn)
{
    bool succeeds = true;
    for (size_t i = 0; i < txn->n_compare; i++) {
        succeeds = succeeds && holds(model, txn->compare[i]);
    }
    for (size_t i = 0; i < (succeeds ? txn->n_success : txn->n_failure); i++) {
        const Etcdserverpb__RequestOp *op = succeeds ? txn->success[i] : txn->failure[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            put(model, op->request_put);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            delete_keys(model, op->request_delete_range, 0);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            sr_check(i == 0); /* its compare must see nothing of this command */
            transact(model, op->request_txn);
        }
    }
}

static void change_lease(struct world *world, const Strongroom__LeaseChange *change, uint64_t term)
{
    struct model *model = &world->model;
    if (change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) {
        add_pair(&model->leases, change->grant->id, (int64_t)model->leases.count + 1);
        leases_granted(world, change->grant->id);
        return;
    }
    bool revokes = change->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE;
    struct model_pair *lease =
        find_pair(&model->leases, revokes ? change->revoke->id : change->expire->id);
    if (lease != NULL && (revokes || (lease->value == (int64_t)change->expire->number &&
                                      change->expire->term == term))) {
        delete_keys(model, NULL, lease->id);
        lease->value = 0;
        leases_ended(world, lease->id, revokes);
    }
}

static void compact(struct model *model, int64_t revision)
{
    if (revision > model->compacted && revision <= model->revision) {
        model->compacted = revision;
    }
}

static int64_t subject_number(ProtobufCBinaryData key)
{
    return strtoll((const char *)key.data + strlen(ERASURES_PREFIX), NULL, 10);
}

/* Each subject has one record, whose key is the subject. */
static void change_erasure(struct model *model, const Strongroom__ErasureChange *change)
{
    if (change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        Etcdserverpb__DeleteRangeRequest request = {.key = change->erase->subject};
        delete_keys(model, &request, 0);
        uint64_t bit = UINT64_C(1) << subject_number(request.key);
        add_pair(&model->erased, subject_number(request.key), model->revision + 1);
        model->key_epoch++;
        model->keyed &= ~bit;
        if ((model->older_keys & bit) == 0) {
            model->rotated_epoch = model->key_epoch;
            model->older_keys = model->keyed;
        }
        model->older_keys &= ~bit;
    }
}

/* Whether @change requests an erasure again. That changes nothing, and makes no revision. */
static bool repeats_erasure(const struct model *model, const Strongroom__ErasureChange *change)
{
    bool is_request = change->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE;
    for (size_t i = 0; is_request && i < model->erased.count; i++) {
        if ((int64_t)model->erased.list[i].id == (int64_t)subject_number(change->erase->subject)) {
            return true;
        }
    }
    return false;
}

static void execute(struct world *world, const Strongroom__Command *command, uint64_t term)
{
    struct model *model = &world->model;
    size_t before = model->event_count;
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_BLOB:
        change_blob(model, command->blob);
        break;
    case STRONGROOM__COMMAND__OPERATION_PUT:
        if (command->put->blob != NULL) {
            put_blob(model, *command->put);
        } else if (command->key_epoch == 0 || command->key_epoch >= model->rotated_epoch) {
            model->keyed |=
                command->key_epoch == 0 ? 0 : UINT64_C(1) << subject_number(command->put->key);
            put(model, command->put);
        }
        break;
    case STRONGROOM__COMMAND__OPERATION_DELETE_RANGE:
        delete_keys(model, command->delete_range, 0);
        break;
    case STRONGROOM__COMMAND__OPERATION_TXN:
        transact(model, command->txn);
        break;
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        change_lease(world, command->lease, term);
        break;
    case STRONGROOM__COMMAND__OPERATION_COMPACTION:
        compact(model, command->compaction->revision);
        break;
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        if (repeats_erasure(model, command->erasure)) {
            return;
        }
        change_erasure(model, command->erasure);
        /* Its marker makes a revision, even without a record. */
        model->revision +=
            command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE;
        return;
    case STRONGROOM__COMMAND__OPERATION_POLICY: /* the initial one, its dictionary, or a discard */
        if (command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_DISCARD) {
            break;
        }
        if (model->policy_revision == 0) {
            model->policy_revision = model->revision;
            model->policy_compacted = model->compacted;
        }
        model->has_dictionary |=
            command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADD_DICTIONARY;
        model->key_epoch +=
            model->key_epoch == 0 && world->config.policy.erasure.subjects_count > 0;
        if (world->config.policy.audit.enabled && world->audit.enabled_ns == 0) {
            world->audit.enabled_ns = world->now_ns;
        }
        break;
    default:
        break;
    }
    model->revision += model->event_count > before;
}

/* Returns the revision of the response. If the planted bug drops request IDs, the model drops them
 * too, so that checks/at_most_once.c has to find the bug. */
static int64_t execute_once(struct world *world, const Strongroom__Command *command, uint64_t term)
{
    struct model *model = &world->model;
    bool has_id = command->request_id.len > 0 && !world_has_bug(world, WORLD_BUG_NO_REQUEST_IDS);
    int64_t id = has_id ? (int64_t)sr_get_u64(command->request_id.data) : 0;
    const struct model_pair *first = has_id ? find_pair(&model->requests, id) : NULL;
    if (first != NULL) {
        return first->value;
    }
    execute(world, command, term);
    if (has_id) {
        add_pair(&model->requests, id, model->revision);
    }
    return model->revision;
}

/* The position plus 1 of the user's attempt (users.h) that @command is for; 0: none. */
static size_t user_attempt_of(struct world *world, const Strongroom__Command *command)
{
    if (command->origin == USERS_ORIGIN) {
        return command->sequence + 1;
    }
    const struct attempt *attempt =
        command->origin == 0 ? NULL
                             : history_find(&world->history, command->origin, command->sequence);
    return attempt == NULL ? 0 : attempt->user_attempt;
}

/* Restores the value that the client put. @arg reads the command's plain sizes. */
static enum sr_api_error decompress(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                    bool is_put)
{
    size_t size = is_put ? sr_read_u32(arg) : 0;
    (void)key;
    if (size > 0) {
        struct sr_decompressor decompressor = {0};
        struct sr_buf plain = {0};
        struct sr_dictionaries *dictionaries = sr_dictionaries_new(1);
        dictionaries->list[0].content = test_dictionary();
        dictionaries->list[0].id = sr_dictionary_id(test_dictionary());
        sr_check(sr_decompress(&decompressor, dictionaries, sr_bytes_from(*value), size, &plain,
                               NULL) == SR_OK);
        free(value->data); /* protobuf-c uses malloc */
        *value = (ProtobufCBinaryData){size, malloc(size)};
        sr_check(value->data != NULL);
        memcpy(value->data, plain.data, size);
        sr_buf_close(&plain);
        sr_dictionaries_free(dictionaries);
        sr_decompressor_close(&decompressor);
    }
    return SR_API_NONE;
}

void model_apply(struct world *world, uint64_t term, struct sr_bytes packed)
{
    Strongroom__Command *command = strongroom__command__unpack(NULL, packed.size, packed.data);
    sr_check(command != NULL);
    struct sr_reader sizes = sr_reader_of(command->plain_sizes.data, command->plain_sizes.len);
    (void)sr_command_visit_values(command, decompress, &sizes);
    size_t user_attempt = user_attempt_of(world, command);
    /* A member that does not know yet that authentication is enabled names no user. */
    bool lacks_user = command->user != NULL && command->user->user[0] == 0;
    bool is_run_again =
        lacks_user && world->users.permissions.enabled && command->origin != USERS_ORIGIN;
    if (user_attempt != 0 && !is_run_again) {
        struct user_attempt *attempt = users_logged(world, user_attempt - 1, lacks_user);
        attempt->revision =
            attempt->succeeds ? execute_once(world, command, term) : world->model.revision;
    } else if (!lacks_user || !world->users.permissions.enabled) {
        execute_once(world, command, term);
    }
    strongroom__command__free_unpacked(command, NULL);
}

void model_check(struct member *member)
{
    uint64_t index = sr_store_applied_index(member->store);
    struct check_index *known = check_at(&member->world->check, index);
    struct model *model = &member->world->model;
    if (known->is_promotion && known->revision > model->revision) {
        known->model_revision = model->promoted = model->revision = known->revision;
    }
    if (known->revision != known->model_revision) {
        world_violate(member->world, "at %llu member %zu has revision %lld, but the log gives %lld",
                      (unsigned long long)index, member->at + 1, (long long)known->revision,
                      (long long)known->model_revision);
    }
}
