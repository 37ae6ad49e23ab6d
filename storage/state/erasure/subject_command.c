/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and admits the subject values of a command.
 */
#include "storage/state/erasure/subject_command.h"

#include "base/alloc.h"
#include "proto/subject.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/kv/command_values.h"
#include "storage/state/kv/range.h"

/* ---- Encrypting ---- */

struct sr_subject_encryptor {
    struct sr_store *store;
    struct sr_subject_patterns patterns;
    struct sr_subject_cipher *cipher; /* NULL: none was needed yet */
    /* Of the command being encrypted. */
    struct sr_arena arena;
    Strongroom__Command *command;
    char *const *configured;
    size_t configured_count;
};

struct sr_subject_encryptor *sr_subject_encryptor_new(struct sr_store *store)
{
    struct sr_subject_encryptor *encryptor = sr_zalloc(sizeof(*encryptor));
    encryptor->store = store;
    sr_arena_init(&encryptor->arena, (size_t)SR_UNPACK_BYTES_MAX);
    return encryptor;
}

void sr_subject_encryptor_free(struct sr_subject_encryptor *encryptor)
{
    if (encryptor != NULL) {
        sr_subject_cipher_free(encryptor->cipher);
        sr_arena_close(&encryptor->arena);
        sr_free(encryptor);
    }
}

static bool is_configured(const struct sr_subject_encryptor *encryptor, struct sr_bytes key)
{
    for (size_t i = 0; key.size <= SR_KEY_BYTES_MAX && i < encryptor->configured_count; i++) {
        if (sr_subject_size(encryptor->configured[i], key) > 0) {
            return true;
        }
    }
    return false;
}

static enum sr_api_error encrypt_value(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                       bool is_put)
{
    struct sr_subject_encryptor *encryptor = arg;
    Strongroom__Command *command = encryptor->command;
    size_t subject_size = sr_subject_patterns_match(&encryptor->patterns, key, UINT32_MAX);
    if (subject_size == 0) {
        return is_configured(encryptor, key) ? SR_API_SUBJECTS_UNKNOWN : SR_API_NONE;
    }
    if (command->key_epoch == 0) {
        command->key_epoch = encryptor->patterns.key_epoch;
        command->subjects_known = true;
    }
    if (encryptor->cipher == NULL) {
        encryptor->cipher = sr_subject_cipher_new(encryptor->store->subjects);
    }
    ProtobufCBinaryData encrypted = {.len = value->len + SR_SUBJECT_OVERHEAD_BYTES};
    encrypted.data = sr_arena_alloc(&encryptor->arena, encrypted.len);
    if (encrypted.data == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }
    if (!sr_subject_encrypt(encryptor->cipher, key, subject_size, sr_bytes_from(*value),
                            encrypted.data) &&
        is_put) {
        command->subjects_known = false;
    }
    *value = encrypted;
    return SR_API_NONE;
}

enum sr_api_error sr_subject_command_encrypt(struct sr_subject_encryptor *encryptor,
                                             Strongroom__Command *command, char *const *configured,
                                             size_t count)
{
    /* The epoch is read before any key. If apply is still in that epoch, no key has changed. */
    if (atomic_load(&encryptor->store->record_epochs[SR_SYSTEM_ERASURE]) !=
        encryptor->patterns.epoch) {
        struct sr_system_record *system_record =
            sr_system_record_published(encryptor->store, SR_SYSTEM_ERASURE);
        sr_subject_patterns_update(&encryptor->patterns, system_record);
        sr_system_record_unref(system_record);
    }
    if (encryptor->patterns.count + count == 0) {
        return SR_API_NONE;
    }
    sr_arena_reset(&encryptor->arena);
    encryptor->command = command;
    encryptor->configured = configured;
    encryptor->configured_count = count;
    return sr_command_visit_values(command, encrypt_value, encryptor);
}

/* ---- Applying ---- */

struct admission {
    struct sr_store *store;
    const struct sr_subject_patterns *patterns;
    const Strongroom__Command *command;
    uint32_t rows; /* that the table will have, at most */
};

bool sr_subjects_are_known(const struct sr_store *store, const Strongroom__Command *command)
{
    return command->subjects_known && command->key_epoch == store->apply.subjects.epoch;
}

static enum sr_api_error admit_value(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                     bool is_put)
{
    struct admission *admission = arg;
    struct sr_store *store = admission->store;
    struct sr_bytes encrypted = sr_bytes_from(*value);
    if (is_put && sr_hidden_set_find(sr_subjects_hidden(store->subjects), key) != NULL) {
        return SR_API_SUBJECT_HIDDEN;
    }
    size_t size =
        sr_subject_patterns_match(admission->patterns, key, admission->command->key_epoch);
    if (size == 0) {
        return sr_subject_patterns_match(admission->patterns, key, UINT32_MAX) == 0
                   ? SR_API_NONE
                   : SR_API_SUBJECT_KEY_CHANGED;
    }
    if (size != sr_subject_size_in(encrypted)) {
        return SR_API_ERASURE_INVALID;
    }
    struct sr_subject_cipher *cipher = sr_view_cipher(store->writer);
    if (!is_put) {
        value->len -= SR_SUBJECT_OVERHEAD_BYTES;
        return sr_subject_decrypt(cipher, key, encrypted, value->data, NULL) == SR_OK
                   ? SR_API_NONE
                   : SR_API_SUBJECT_KEY_CHANGED;
    }
    if (sr_subjects_are_known(store, admission->command)) {
        return SR_API_NONE;
    }
    struct sr_subject subject = sr_subject_of(cipher, key, encrypted);
    enum sr_subject_state state = sr_subjects_find(store->subjects, &subject, NULL);
    if (state == SR_SUBJECT_NEW) {
        return ++admission->rows <= SR_SUBJECTS_MAX ? SR_API_NONE : SR_API_TOO_MANY_SUBJECTS;
    }
    return state == SR_SUBJECT_KNOWN ? SR_API_NONE : SR_API_SUBJECT_KEY_CHANGED;
}

enum sr_api_error sr_subject_command_admit(struct sr_store *store,
                                           struct sr_subject_patterns *patterns,
                                           const Strongroom__Command *command)
{
    struct admission admission = {store, patterns, command, store->apply.subjects.rows};
    sr_subject_patterns_update(patterns, store->system_records[SR_SYSTEM_ERASURE]);
    return patterns->count == 0 ? SR_API_NONE
                                : sr_command_visit_values(command, admit_value, &admission);
}

bool sr_subject_register_put(struct sr_change *change, struct sr_bytes key, struct sr_bytes value)
{
    struct sr_store *store = change->store;
    if (change->patterns == NULL ||
        sr_subject_patterns_match(change->patterns, key, UINT32_MAX) == 0) {
        return false;
    }
    if (!change->subjects_known) {
        struct sr_subject subject = sr_subject_of(sr_view_cipher(change->view), key, value);
        sr_subjects_use(store->subjects, &subject, store->apply.revision + 1);
        store->apply.subjects = sr_subjects_point(store->subjects);
    }
    return true;
}
