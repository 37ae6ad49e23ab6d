/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes subjects and erases them. Once a cluster has confirmed an erasure for the target, the
 * recovery key must not find the subject's key in any object there.
 */
#include <stdio.h>

#include "storage/backup/key_page.h"
#include "storage/state/backup/remainder.h"
#include "tests/simulation/world.h"
#include "tests/wrap.h"

/* The model derives the state from the log alone, and has no catalog. So it cannot know that an
 * unread remainder rejects an erasure. The takeover simulation checks that rule. */
WRAP(bool, sr_backup_may_lack_holds,
     (const Strongroom__Membership *membership, const Strongroom__BackupCatalog *catalog,
      const struct sr_config_backup *backup))
{
    (void)membership;
    (void)catalog;
    (void)backup;
    return false;
}

static ProtobufCBinaryData subject_of(unsigned number, char text[MODEL_KEY_BYTES])
{
    return (ProtobufCBinaryData){
        (size_t)snprintf(text, MODEL_KEY_BYTES, ERASURES_PREFIX "%u/", number), (uint8_t *)text};
}

/* ---- Invariant ---- */

/* A row of the table starts with the subject's ID, and then has its key or zeros. */
static bool has_key(const struct sr_buf *plain, unsigned number)
{
    static const uint8_t zeros[SR_KEY_BYTES];
    char text[MODEL_KEY_BYTES];
    uint8_t id[SR_SHA256_BYTES];
    (void)subject_of(number, text);
    sr_check(sr_sha256(sr_bytes_of(text), id, NULL) == SR_OK);
    const uint8_t *row = memmem(plain->data, plain->size, id, SR_SUBJECT_ID_BYTES);
    return row != NULL && memcmp(row + SR_SUBJECT_ID_BYTES, zeros, sizeof(zeros)) != 0;
}

static const struct sr_key_page *find_page(const struct backup *backup, const uint8_t *sha256)
{
    const uint8_t *found =
        backup->page_keys.size == 0
            ? NULL
            : memmem(backup->page_keys.data, backup->page_keys.size, sha256, SR_SHA256_BYTES);
    return found == NULL ? NULL : (const void *)(found - offsetof(struct sr_key_page, sha256));
}

/* Keeps the keys of the head's pages, so that a page is checked even if its head is gone. */
static void read_head(struct backup *backup, const char *name, struct sr_bytes content)
{
    struct sr_archive_keyring keyring = {.recovery_private = backup->key};
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_AUTO(sr_buf_close) struct sr_buf plain = {0};
    struct sr_err err;
    sr_buf_append(&plain, content.data, content.size);
    sr_check(sr_object_open(name, SR_OBJECT_ANY_SIGNER, &keyring, &plain, &pages, &err) == SR_OK);
    for (uint32_t i = 0; i < pages.count; i++) {
        if (find_page(backup, pages.list[i].sha256) == NULL) {
            sr_buf_append(&backup->page_keys, &pages.list[i], sizeof(pages.list[i]));
        }
    }
}

void erasures_check_object(struct world *world, const char *name, struct sr_bytes content)
{
    struct sr_subject_keys_name parsed;
    struct sr_buf plain = {0};
    uint8_t sha256[SR_SHA256_BYTES];
    if (!sr_subject_keys_parse(name, &parsed)) {
        return;
    }
    if (parsed.page == SR_SUBJECT_HEAD) {
        read_head(&world->backup, name, content);
        /* The policy starts the first epoch, and each erasure another. */
        if (parsed.point.epoch <= world->backup.counts.erasures) {
            world_violate(world, "the erased key may be derived from %s", name);
        }
        return;
    }
    sr_check(sr_sha256(content, sha256, NULL) == SR_OK);
    const struct sr_key_page *page = find_page(&world->backup, sha256);
    if (page == NULL) {
        return;
    }
    sr_check(sr_key_page_decrypt(page, content, &plain, NULL) == SR_OK);
    for (unsigned number = 0; number < ERASURES_SUBJECTS_MAX; number++) {
        if ((world->backup.destroyed >> number & 1) != 0 && has_key(&plain, number)) {
            world_violate(world, "the erased key of subject %u is at the target, in %s", number,
                          name);
        }
    }
    sr_buf_close(&plain);
}

static void check_confirmed(struct member *leader)
{
    struct world *world = leader->world;
    struct backup *backup = &world->backup;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(leader->store);
    uint64_t confirmed = sr_erasure_target(state, backup->target.name)->confirmed;
    if (confirmed > backup->counts.erasures || backup->late_until_ns != 0) {
        world_trace(world, "%u erasures are confirmed", (unsigned)confirmed);
        while (backup->counts.erasures < confirmed) {
            backup->destroyed |= UINT64_C(1)
                                 << world->model.erased.list[backup->counts.erasures++].id;
        }
        target_check_keys(world);
    }
}

/* ---- Workload; the model takes the outcomes from the log ---- */

static void on_response(struct world *world, void *arg, const void *response)
{
    (void)world;
    (void)arg;
    (void)response;
}

static void on_error(struct world *world, void *arg, enum sr_api_error error, const char *text)
{
    (void)arg;
    if (!rpc_is_transient(error) && error != SR_API_SUBJECTS_UNKNOWN &&
        error != SR_API_SUBJECT_KEY_CHANGED) {
        world_violate(world, "a put below a subject fails: %s", text);
    }
}

ProtobufCBinaryData erasures_value(unsigned number, char text[ERASURES_VALUE_BYTES])
{
    return (ProtobufCBinaryData){
        (size_t)snprintf(text, ERASURES_VALUE_BYTES, "{\"n\":%u}", number % 3), (uint8_t *)text};
}

static void write_subject(struct member *leader)
{
    struct world *world = leader->world;
    char text[MODEL_KEY_BYTES];
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    char value[ERASURES_VALUE_BYTES];
    request.value = erasures_value(world->backup.subjects, value);
    request.key = subject_of(world->backup.subjects++, text);
    rpc_cancel(&world->backup.call);
    rpc_start(world, &world->backup.call,
              &(struct rpc_request){.member = leader->at,
                                    .path = "/etcdserverpb.KV/Put",
                                    .message = &request.base,
                                    .response = &etcdserverpb__put_response__descriptor,
                                    .on_response = on_response,
                                    .on_error = on_error});
}

static void erase(struct member *leader, char *subject)
{
    uint8_t random[SR_KEY_BYTES] = {0};
    Strongroom__ErasureErase request = STRONGROOM__ERASURE_ERASE__INIT;
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    sr_put_u64(random, world_random(leader->world, UINT64_MAX));
    request.subject = (ProtobufCBinaryData){strlen(subject), (uint8_t *)subject};
    request.reason = subject;
    request.random = (ProtobufCBinaryData){sizeof(random), random};
    change.change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE;
    change.erase = &request;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    command.erasure = &change;
    member_propose_own(leader, &command);
}

void erasures_step(struct member *leader)
{
    struct world *world = leader->world;
    const struct model *model = &world->model;
    check_confirmed(leader);
    if (world->clients.leaving || model->key_epoch == 0) {
        return;
    }
    if (world->backup.subjects < ERASURES_SUBJECTS_MAX && world_chance(world, 2)) {
        write_subject(leader);
    }
    bool erases = world_chance(world, 6);
    for (size_t i = 0; erases && i < model->key_count; i++) {
        char *key = model->events[model->keys[i]].key;
        if (key[0] == ERASURES_PREFIX[0]) {
            erase(leader, key);
            return;
        }
    }
}
