/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and admits the subject values of a command. A subject is a person whose records share a
 * key prefix and one encryption key, which an erasure destroys. The node that receives a request
 * encrypts its values before it proposes them, because plaintext in the Raft log would outlast the
 * erasure (decision 0062). That includes the values that compares expect.
 *
 * Before the command is applied, the key can be erased, or a pattern can make the prefix a subject.
 * Each such change starts a key epoch, and the command names the epoch in which it was encrypted.
 * Apply admits all values before it executes anything. If one is outdated, it rejects the command
 * with SR_API_SUBJECT_KEY_CHANGED, and the receiving node encrypts it again.
 *
 * The key of a new subject is derived, so the receiving node can encrypt with it before the subject
 * has a row in the subject table. Its first put adds that row. From feature level 2 on, an erased
 * subject never gets a new key (decision 0399).
 */
#include "storage/state/subject/subject_command.h"

#include "base/alloc.h"
#include "proto/access_change.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/control/lookup.h"
#include "storage/state/core/context.h"
#include "storage/state/range/range.h"
#include "storage/state/values/command_values.h"

/* Like sr_command_visit_values, and treats the secret of a new upload as a put of its record. An
 * erasure must make that unreadable too (blob/upload.h). */
static enum sr_api_error visit_values(const Strongroom__Command *command, sr_value_visitor *visit,
                                      void *arg)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_BLOB &&
        command->blob->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_CREATE) {
        Strongroom__BlobUpload *create = command->blob->create;
        return visit(arg, sr_bytes_from(create->key), &create->secret, true);
    }
    return sr_command_visit_values(command, visit, arg);
}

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

/* Whether @key matches a pattern of the current policy. A key that is too long cannot be
 * stored, so it must not be reported as waiting for its pattern. */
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
        /* A configured pattern may not be in the replicated state yet. The value would then be
         * stored without a subject key, and an erasure could not reach it in backups. */
        return is_configured(encryptor, key) ? SR_API_SUBJECTS_UNKNOWN : SR_API_NONE;
    }
    /* This is the first subject value of the command. Setting subjects_known again for a later one
     * would forget that an earlier put needs its row. A command without subject values keeps epoch
     * 0, in which no pattern applies, so apply takes all its values for plaintext. */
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
    /* False is no failure. It means that apply must look up the subject's row, for example to
     * create it. A compare stores nothing, and so needs no row. */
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
    /* The epoch is read before any key. If apply is still in that epoch, no key has changed.
     * Comparing the record's epoch first saves taking the store's mutex for each command. */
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
    /* This frees the previous command's values. They could not be encrypted in place, because a
     * ciphertext is longer than its plaintext. */
    sr_arena_reset(&encryptor->arena);
    encryptor->command = command;
    encryptor->configured = configured;
    encryptor->configured_count = count;
    return visit_values(command, encrypt_value, encryptor);
}

/* ---- Applying ---- */

struct admission {
    struct sr_store *store;
    const struct sr_subject_patterns *patterns;
    const Strongroom__Command *command;
    uint32_t rows; /* that the table will have, at most */
    int status;    /* a failure of the store, which the visitor cannot return */
    struct sr_err *err;
};

/* This is the common case, in which apply can skip the hash and the lookup of each subject. That is
 * safe because the proposer saw their rows, and destroying a key would have started another
 * epoch. */
bool sr_subjects_are_known(const struct sr_store *store, const Strongroom__Command *command)
{
    return command->subjects_known && command->key_epoch == store->apply.subjects.epoch;
}

/* Sets @ret to whether a merge has retired the @id of the subject @prefix. The members cannot
 * verify that claim, so it has no effect on a subject with records that are older than its pattern.
 */
static int is_retired(struct sr_view *view, struct sr_bytes prefix,
                      const uint8_t id[SR_SUBJECT_ID_BYTES], bool *ret, struct sr_err *err)
{
    SR_SHARED Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_look_up(view, SR_CONTROL_KIND(RETIRED_ID), id, &value, err));
    *ret = false;
    if (value == NULL) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    sr_append_prefix_end(prefix, &end);
    const struct sr_interval keys = {prefix, sr_buf_bytes(&end)};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &keys, INT64_MAX, NULL, &scan, err));
    int status = sr_scan_next(scan, &(struct sr_bytes){0}, &(struct sr_version){0}, err);
    *ret = status == SR_NOT_FOUND;
    return *ret ? SR_OK : status;
}

/* Admits the first put of the subject @prefix with the @id, which has no key. */
static enum sr_api_error admit_new_subject(struct admission *admission, struct sr_bytes prefix,
                                           const uint8_t id[SR_SUBJECT_ID_BYTES])
{
    struct sr_store *store = admission->store;
    bool is_erased = false;
    /* The control row decides, because a sweep removes an erased subject from the table. */
    if (sr_apply_feature_level(store) >= SR_LEVEL_FINAL_ERASURES) {
        admission->status = sr_control_has_erasure(store->writer, id, &is_erased, admission->err);
        if (admission->status == SR_OK && !is_erased) {
            admission->status = is_retired(store->writer, prefix, id, &is_erased, admission->err);
        }
    }
    if (is_erased || admission->status != SR_OK) {
        return SR_API_SUBJECT_ERASED;
    }
    /* The space is checked now, because a transaction cannot be rejected after its first put.
     * Two puts for one new subject count twice, which errs on the safe side. */
    return ++admission->rows <= SR_SUBJECTS_MAX ? SR_API_NONE : SR_API_TOO_MANY_SUBJECTS;
}

static enum sr_api_error admit_value(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                     bool is_put)
{
    struct admission *admission = arg;
    struct sr_store *store = admission->store;
    struct sr_bytes encrypted = sr_bytes_from(*value);
    /* The subject's erasure is requested. The put would be acknowledged, but unreadable, and then
     * destroyed. A compare stores nothing, and so is admitted. */
    if (is_put && sr_hidden_set_find(sr_subjects_hidden(store->subjects), key) != NULL) {
        return SR_API_SUBJECT_HIDDEN;
    }
    size_t size =
        sr_subject_patterns_match(admission->patterns, key, admission->command->key_epoch);
    if (size == 0) {
        /* The proposer knew no pattern for this key, so the value is plaintext. That is wrong if a
         * pattern has been added since. */
        return sr_subject_patterns_match(admission->patterns, key, UINT32_MAX) == 0
                   ? SR_API_NONE
                   : SR_API_SUBJECT_KEY_CHANGED;
    }
    /* The encrypted value names the size of its subject. Only a malformed command has another one.
     * A value that is shorter than the overhead gives 0, so this also protects the subtraction
     * below. */
    if (size != sr_subject_size_in(encrypted)) {
        return SR_API_ERASURE_INVALID;
    }
    struct sr_subject_cipher *cipher = sr_view_cipher(store->writer);
    if (!is_put) {
        /* Two encryptions of one value differ, so a compare needs the plaintext. */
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
        return admit_new_subject(admission, (struct sr_bytes){key.data, size}, subject.id);
    }
    return state == SR_SUBJECT_KNOWN ? SR_API_NONE : SR_API_SUBJECT_KEY_CHANGED;
}

int sr_subject_command_admit(struct sr_store *store, struct sr_subject_patterns *patterns,
                             const Strongroom__Command *command, struct sr_err *err)
{
    struct admission admission = {store, patterns, command, store->apply.subjects.rows, SR_OK, err};
    sr_subject_patterns_update(patterns, store->system_records[SR_SYSTEM_ERASURE]);
    enum sr_api_error error =
        patterns->count == 0 ? SR_API_NONE : visit_values(command, admit_value, &admission);
    SR_TRY(admission.status);
    return sr_reject(err, error);
}

bool sr_subject_register_put(struct sr_change *change, struct sr_bytes key, struct sr_bytes value)
{
    struct sr_store *store = change->store;
    /* Admission has rejected any value that is not encrypted for the current patterns, so the key
     * alone shows whether this one is. The patterns are NULL in changes that a takeover makes on
     * its own, such as purges. */
    if (change->patterns == NULL ||
        sr_subject_patterns_match(change->patterns, key, UINT32_MAX) == 0) {
        return false;
    }
    if (!change->subjects_known) {
        struct sr_subject subject = sr_subject_of(sr_view_cipher(change->view), key, value);
        /* The row is created here and not at admission, because a transaction executes only one
         * branch. The revision is the one that this put will get. It shows later which backups can
         * need the row. */
        sr_subjects_use(store->subjects, &subject, store->apply.revision + 1);
        /* The admission of the next command counts the rows from here, so it must see the new
         * one. */
        store->apply.subjects = sr_subjects_point(store->subjects);
    }
    return true;
}
