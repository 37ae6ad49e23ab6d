/* SPDX-License-Identifier: Apache-2.0
 *
 * Names, encrypts, and decrypts the head of the subject keys. It has its own random key, which is
 * wrapped like that of an archive, and bound to its name.
 */
#include "storage/backup/subject_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "base/secret.h"
#include "proto/message.h"
#include "storage/backup/signers.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"

#define LABEL         "strongroom subject keys 1"
#define FOLDER        "subjects"
#define PAGE_WORD     "-page"
#define MIRROR_SUFFIX ".mirror"
/* An entry of SubjectKeys.pages. */
#define PAGE_ENTRY_BYTES (8 + SR_SHA256_BYTES)

const char SR_OBJECT_ANY_SIGNER[] = "";

void sr_key_pages_close(struct sr_key_pages *pages)
{
    if (pages->list != NULL) {
        sr_secret_wipe(pages->list, pages->count * sizeof(*pages->list));
    }
    sr_free(pages->list);
    *pages = (struct sr_key_pages){0};
}

void sr_key_pages_resize(struct sr_key_pages *pages, uint32_t count)
{
    struct sr_key_pages next = {sr_calloc(count + 1, sizeof(*next.list)), count};
    for (uint32_t i = 0; i < count && i < pages->count; i++) {
        next.list[i] = pages->list[i];
    }
    sr_key_pages_close(pages);
    *pages = next;
}

/* ---- Names ---- */

void sr_subject_keys_name(struct sr_subject_keys_name *name)
{
    char position[32];
    if (name->page == SR_SUBJECT_HEAD) {
        (void)snprintf(position, sizeof(position), "-%08" PRIx32 "-%016" PRIx64, name->point.epoch,
                       name->index);
    } else {
        (void)snprintf(position, sizeof(position), PAGE_WORD "-%04" PRIx32, name->page);
    }
    (void)snprintf(name->text, sizeof(name->text),
                   FOLDER "/%016" PRIx64 "/%016" PRIx64 "%s-%016" PRIx64 "-%016" PRIx64 ".%s",
                   name->folder_id, name->cluster_id, position, name->point.version, name->key_tag,
                   name->page == SR_SUBJECT_HEAD ? "srk" : "srs");
}

const char *sr_subject_keys_object(const struct sr_subject_keys_name *name,
                                   char out[SR_TARGET_NAME_MAX])
{
    (void)snprintf(out, SR_TARGET_NAME_MAX, "%.200s%s", name->text,
                   name->is_mirror ? MIRROR_SUFFIX : "");
    return out;
}

/* Parses the number after the next character. */
static uint64_t parse_number(const char **at)
{
    char *end = NULL;
    uint64_t number = strtoull(*at + (**at != 0), &end, 16);
    *at = end;
    return number;
}

bool sr_subject_keys_parse(const char *text, struct sr_subject_keys_name *ret)
{
    const char *at = text + strnlen(text, strlen(FOLDER));
    *ret = (struct sr_subject_keys_name){.folder_id = parse_number(&at)};
    ret->cluster_id = parse_number(&at);
    if (strncmp(at, PAGE_WORD, strlen(PAGE_WORD)) == 0) {
        at += strlen(PAGE_WORD);
        ret->page = (uint32_t)parse_number(&at);
    } else {
        ret->point.epoch = (uint32_t)parse_number(&at);
        ret->index = parse_number(&at);
    }
    ret->point.version = parse_number(&at);
    ret->key_tag = parse_number(&at);
    sr_subject_keys_name(ret);
    return strcmp(ret->text, text) == 0;
}

/* ---- Packing ---- */

/* A restored cluster checks its targets again. The members become its former key holders. */
static int pack_plain(struct sr_subjects_point point, Strongroom__ErasureState erasure_state,
                      struct sr_subjects *table, const struct sr_key_pages *pages,
                      struct sr_buf *out, struct sr_err *err)
{
    erasure_state.n_targets = 0;
    size_t size = strongroom__erasure_state__get_packed_size(&erasure_state);
    sr_buf_reserve(out, size + SR_SUBJECT_HEAD_BYTES + (size_t)pages->count * SR_KEY_BYTES +
                            SR_ARCHIVE_WRAPPED_BYTES_MAX);
    sr_buf_append_u32(out, (uint32_t)size);
    sr_message_append(out, &erasure_state.base);
    SR_TRY(sr_subjects_pack(table, point, SR_SUBJECT_HEAD, out, err));
    for (uint32_t i = 0; i < pages->count; i++) {
        sr_buf_append(out, pages->list[i].key, SR_KEY_BYTES);
    }
    return SR_OK;
}

static int encrypt_plaintext(const char *name, const struct sr_archive_keyring *keyring,
                             struct sr_buf *file, struct sr_buf *ret_wrapped, struct sr_err *err)
{
    struct sr_archive_keys keys = sr_archive_keys_of(keyring);
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    size_t size = file->size;
    sr_random_bytes(key, sizeof(key));
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(key);
    SR_TRY(keys.wrap(keys.arg, key, sr_bytes_of(name), ret_wrapped, err));
    (void)sr_buf_extend(file, SR_AEAD_TAG_BYTES);
    return sr_aead_encrypt(aead, SR_DOMAIN_SUBJECT_OBJECT, 0, NULL, 0, file->data, size, file->data,
                           err);
}

static int sign(const char *name, const struct sr_buf *wrapped, struct sr_bytes pages,
                const struct sr_backup_secret *secret, const Strongroom__BackupCatalog *catalog,
                struct sr_buf *file, struct sr_err *err)
{
    struct sr_retired_keys retired = {0};
    Strongroom__SubjectKeys body = STRONGROOM__SUBJECT_KEYS__INIT;
    uint8_t digest[SR_SHA256_BYTES];
    char object[SR_TARGET_NAME_MAX];
    SR_AUTO(sr_buf_close) struct sr_buf payload = {0};
    size_t ciphertext_size = file->size;
    SR_TRY(sr_sha256(sr_buf_bytes(file), digest, err));
    sr_signers_list_retired(catalog, secret->public_key, SR_BACKUP_RETIRED_KEYS_MAX, &retired);
    (void)snprintf(object, sizeof(object), "%s", name);
    body.object = object;
    body.sha256 = (ProtobufCBinaryData){sizeof(digest), digest};
    body.wrapped = (ProtobufCBinaryData){wrapped->size, wrapped->data};
    body.pages = sr_binary_from(pages);
    body.retired_keys = retired.list;
    body.n_retired_keys = retired.count;
    sr_message_append(&payload, &body.base);
    int status = sr_signed_pack(LABEL, secret->signing_seed, sr_buf_bytes(&payload), file, err);
    sr_buf_append_u32(file, (uint32_t)(file->size - ciphertext_size));
    return status;
}

int sr_object_encrypt(const char *name, const struct sr_archive_keyring *keyring,
                      const Strongroom__BackupCatalog *catalog, struct sr_buf *file,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf wrapped = {0};
    SR_TRY(encrypt_plaintext(name, keyring, file, &wrapped, err));
    return sign(name, &wrapped, (struct sr_bytes){0}, keyring->secret, catalog, file, err);
}

int sr_subject_keys_pack(const struct sr_subject_keys_name *name,
                         const Strongroom__ErasureState *erasure_state, struct sr_subjects *table,
                         const struct sr_key_pages *pages, const struct sr_archive_keyring *keyring,
                         const Strongroom__BackupCatalog *catalog, struct sr_buf *ret_file,
                         struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf wrapped = {0};
    SR_AUTO(sr_buf_close) struct sr_buf entries = {0};
    for (uint32_t i = 0; i < pages->count; i++) {
        sr_buf_append_u64(&entries, pages->list[i].version);
        sr_buf_append(&entries, pages->list[i].sha256, SR_SHA256_BYTES);
    }
    SR_TRY(pack_plain(name->point, *erasure_state, table, pages, ret_file, err));
    SR_TRY(encrypt_plaintext(name->text, keyring, ret_file, &wrapped, err));
    return sign(name->text, &wrapped, sr_buf_bytes(&entries), keyring->secret, catalog, ret_file,
                err);
}

/* ---- Verifying and decrypting ---- */

static bool is_trusted(const Strongroom__SubjectKeys *body, const uint8_t signer[SR_SIGNING_BYTES],
                       const char *fingerprint)
{
    struct sr_signers signers = {
        .signer = signer, .retired = body->retired_keys, .retired_count = body->n_retired_keys};
    const uint8_t *known = NULL;
    for (size_t i = 0; i < body->n_retired_keys; i++) {
        const Strongroom__RetiredKey *previous = body->retired_keys[i];
        if (i == SR_BACKUP_RETIRED_KEYS_MAX || previous->public_key.len != SR_SIGNING_BYTES ||
            previous->signature.len != SR_SIGNATURE_BYTES) {
            return false;
        }
        known = sr_fingerprint_matches(fingerprint, previous->public_key.data)
                    ? previous->public_key.data
                    : known;
    }
    return sr_fingerprint_matches(fingerprint, signer) ||
           (known != NULL && sr_signers_include(signers, known));
}

static int check_body(const Strongroom__SubjectKeys *body, const char *name,
                      const struct sr_buf *ciphertext, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    if (strcmp(body->object, name) != 0) {
        return sr_err_set(err, SR_CORRUPT, "swapped: it was signed under another name");
    }
    SR_TRY(sr_sha256(sr_buf_bytes(ciphertext), digest, err));
    if (body->sha256.len != sizeof(digest) ||
        memcmp(digest, body->sha256.data, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "edited: the content does not match the signed hash");
    }
    return SR_OK;
}

static int decrypt(const Strongroom__SubjectKeys *body, const uint8_t signer[SR_SIGNING_BYTES],
                   const struct sr_archive_keyring *keyring, struct sr_buf *file,
                   struct sr_err *err)
{
    struct sr_archive_keys keys = sr_archive_keys_of(keyring);
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    if (keyring->secret != NULL &&
        memcmp(keyring->secret->public_key, signer, SR_SIGNING_BYTES) != 0) {
        return sr_err_set(err, SR_AGAIN, "the backup secret was rotated in the meantime");
    }
    SR_TRY(
        keys.unwrap(keys.arg, sr_bytes_from(body->wrapped), sr_bytes_of(body->object), key, err));
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(key);
    file->size -= SR_AEAD_TAG_BYTES;
    return sr_aead_decrypt(aead, SR_DOMAIN_SUBJECT_OBJECT, 0, NULL, 0, file->data, file->size,
                           file->data, err);
}

/* Reads the signed @entries, and moves the keys of their pages out of @plain, which may be NULL. */
static int read_pages(struct sr_bytes entries, struct sr_buf *plain, struct sr_key_pages *ret,
                      struct sr_err *err)
{
    size_t count = entries.size / PAGE_ENTRY_BYTES;
    if (count > SR_SUBJECT_PAGES_MAX || (plain != NULL && plain->size < count * SR_KEY_BYTES)) {
        return sr_err_set(err, SR_CORRUPT, "invalid list of pages");
    }
    sr_key_pages_close(ret);
    sr_key_pages_resize(ret, (uint32_t)count);
    for (size_t i = count; i-- > 0;) {
        ret->list[i].version = sr_get_u64(entries.data + i * PAGE_ENTRY_BYTES);
        memcpy(ret->list[i].sha256, entries.data + i * PAGE_ENTRY_BYTES + 8, SR_SHA256_BYTES);
        if (plain != NULL) {
            plain->size -= SR_KEY_BYTES;
            memcpy(ret->list[i].key, plain->data + plain->size, SR_KEY_BYTES);
        }
    }
    return SR_OK;
}

int sr_object_open(const char *name, const char *fingerprint,
                   const struct sr_archive_keyring *keyring, struct sr_buf *file,
                   struct sr_key_pages *ret_pages, struct sr_err *err)
{
    size_t size = file->size < 4 ? 0 : sr_get_u32(file->data + file->size - 4);
    if (size > SR_SIGNED_BYTES_MAX || file->size < SR_AEAD_TAG_BYTES + size + 4) {
        return sr_err_set(err, SR_CORRUPT, "truncated: it has no signed trailer");
    }
    file->size -= size + 4;
    uint8_t signer[SR_SIGNING_BYTES];
    SR_AUTO_PTR(sr_free) uint8_t *payload = NULL;
    SR_TRY(sr_signed_open(LABEL, (struct sr_bytes){file->data + file->size, size}, &payload, &size,
                          signer, err));
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_SIGNED_BYTES_MAX);
    const Strongroom__SubjectKeys *body = (const Strongroom__SubjectKeys *)sr_message_unpack_known(
        &strongroom__subject_keys__descriptor, &arena, payload, size, NULL);
    if (body == NULL ||
        (fingerprint != SR_OBJECT_ANY_SIGNER && !is_trusted(body, signer, fingerprint))) {
        return sr_err_set(err, SR_CORRUPT,
                          "foreign: it is signed by another key, or written by a newer version");
    }
    SR_TRY(check_body(body, name, file, err));
    if (keyring != NULL) {
        SR_TRY(decrypt(body, signer, keyring, file, err));
    }
    return ret_pages == NULL ? SR_OK
                             : read_pages(sr_bytes_from(body->pages), keyring != NULL ? file : NULL,
                                          ret_pages, err);
}

/* ---- At a target ---- */

#define OBJECT_BYTES_MAX ((size_t)1 << 30)

struct listing {
    struct sr_subject_keys_list *list;
    sr_soft_deleted_cb on_soft_deleted;
    void *arg;
};

/* Parses the name of a primary or a mirror. */
static bool parse_object(const struct sr_target_object *object, struct sr_subject_keys_name *ret)
{
    char text[SR_TARGET_NAME_MAX];
    size_t size = strlen(object->name);
    bool is_mirror = size > strlen(MIRROR_SUFFIX) &&
                     strcmp(object->name + size - strlen(MIRROR_SUFFIX), MIRROR_SUFFIX) == 0;
    (void)snprintf(text, sizeof(text), "%.*s",
                   (int)(size - (is_mirror ? strlen(MIRROR_SUFFIX) : 0)), object->name);
    if (!sr_subject_keys_parse(text, ret)) {
        return false;
    }
    ret->has_primary = !is_mirror;
    ret->has_mirror = is_mirror;
    ret->size = object->size;
    ret->modified_ms = object->modified_ms;
    ret->expires_ms = object->expires_ms;
    ret->copy = object->copy;
    return true;
}

/* Merges @other into @entry if both have the same name, and returns whether it has. */
static bool merge(struct sr_subject_keys_name *entry, const struct sr_subject_keys_name *other)
{
    if (strcmp(entry->text, other->text) != 0) {
        return false;
    }
    entry->has_primary |= other->has_primary;
    entry->has_mirror |= other->has_mirror;
    entry->size = entry->size == other->size ? entry->size : UINT64_MAX;
    entry->modified_ms =
        other->modified_ms > entry->modified_ms ? other->modified_ms : entry->modified_ms;
    entry->copy = other->copy < entry->copy ? other->copy : entry->copy;
    return true;
}

static int add_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const struct listing *listing = arg;
    struct sr_subject_keys_list *list = listing->list;
    struct sr_subject_keys_name name;
    if (!parse_object(object, &name)) {
        return SR_OK;
    }
    if (name.copy == SR_TARGET_COPY_SOFT_DELETED) {
        if (name.page == SR_SUBJECT_HEAD && listing->on_soft_deleted != NULL) {
            listing->on_soft_deleted(listing->arg, &name);
        }
        return SR_OK;
    }
    if (list->count > 0 && merge(&list->names[list->count - 1], &name)) {
        return SR_OK;
    }
    if (list->count == SR_SUBJECT_KEYS_LISTED_MAX) {
        return sr_err_set(err, SR_LIMIT, "the target has more than %d subject key objects",
                          SR_SUBJECT_KEYS_LISTED_MAX);
    }
    if ((list->count & (list->count - 1)) == 0) { /* 0, or a power of two */
        list->names = sr_realloc(list->names, (2 * list->count + 1) * sizeof(*list->names));
    }
    list->names[list->count++] = name;
    return SR_OK;
}

static int compare_names(const void *a, const void *b)
{
    const struct sr_subject_keys_name *first = a;
    const struct sr_subject_keys_name *second = b;
    return strcmp(first->text, second->text);
}

/* Versions come in no order, and rclone does not sort even the current objects by name. */
static void sort_and_merge(struct sr_subject_keys_list *list)
{
    size_t kept = 0;
    if (list->count > 0) {
        qsort(list->names, list->count, sizeof(*list->names), compare_names);
    }
    for (size_t i = 0; i < list->count; i++) {
        if (kept == 0 || !merge(&list->names[kept - 1], &list->names[i])) {
            list->names[kept++] = list->names[i];
        }
    }
    list->count = kept;
}

static int list_with(int (*list_objects)(struct sr_target *, const char *, sr_target_each_cb,
                                         void *, struct sr_err *),
                     struct sr_target *target, uint64_t folder_id, struct listing listing,
                     struct sr_err *err)
{
    char prefix[32];
    (void)snprintf(prefix, sizeof(prefix), "subjects/%016" PRIx64 "/", folder_id);
    listing.list->count = 0;
    SR_TRY(list_objects(target, prefix, add_name, &listing, err));
    sort_and_merge(listing.list);
    return SR_OK;
}

int sr_subject_keys_list(struct sr_target *target, uint64_t folder_id,
                         struct sr_subject_keys_list *list, struct sr_err *err)
{
    return list_with(sr_target_list, target, folder_id, (struct listing){.list = list}, err);
}

static int list_readable(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                         void *arg, struct sr_err *err)
{
    return sr_target_list_readable(target, prefix, NULL, each, arg, err);
}

int sr_subject_keys_list_readable(struct sr_target *target, uint64_t folder_id,
                                  struct sr_subject_keys_list *list, struct sr_err *err)
{
    return list_with(list_readable, target, folder_id, (struct listing){.list = list}, err);
}

int sr_subject_keys_list_versions(struct sr_target *target, uint64_t folder_id,
                                  struct sr_subject_keys_list *list,
                                  sr_soft_deleted_cb on_soft_deleted, void *arg, struct sr_err *err)
{
    struct listing listing = {list, on_soft_deleted, arg};
    return list_with(sr_target_list_versions, target, folder_id, listing, err);
}

int sr_subject_keys_put(struct sr_target *target, const struct sr_subject_keys_name *name,
                        struct sr_bytes file, uint64_t lock_until_ms, struct sr_err *err)
{
    char object[SR_TARGET_NAME_MAX];
    struct sr_target_object existing;
    /* An object of this name has the same keys. */
    const struct sr_target_put_options options = {.retain_until_ms = lock_until_ms,
                                                  .replace = true,
                                                  .single_request_bytes = file.size,
                                                  .withdraw = true};
    int status = sr_target_put_bytes(target, sr_subject_keys_object(name, object), file.data,
                                     file.size, &options, err);
    /* Cloud Storage cannot replace the locked object that another member has just stored. The
     * caller reads it back. */
    if (status == SR_REJECTED && lock_until_ms != 0 &&
        sr_target_cloud(sr_target_title(target)) == SR_CLOUD_GOOGLE &&
        sr_target_head(target, object, &existing, &(struct sr_err){0}) == SR_OK &&
        existing.retain_until_ms != 0) {
        return SR_OK;
    }
    return status;
}

static int remove_object(struct sr_target *target, const char *object, uint64_t *ret_until_ms,
                         struct sr_err *err)
{
    struct sr_target_object found;
    char until[SR_RFC3339_CHARS];
    int status = sr_target_remove(target, object, err);
    /* The lock is read only after a rejection, which saves a request for every other object. */
    if (status == SR_REJECTED &&
        sr_target_head(target, object, &found, &(struct sr_err){0}) == SR_OK &&
        found.retain_until_ms > sr_clock_wall_ms() && found.retain_until_ms != UINT64_MAX) {
        *ret_until_ms = found.retain_until_ms;
        return sr_err_set(err, SR_EXISTS, "%s is locked until %s", object,
                          sr_rfc3339_text(found.retain_until_ms, until));
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_subject_keys_remove(struct sr_target *target, const struct sr_subject_keys_name *listed,
                           uint64_t *ret_until_ms, struct sr_err *err)
{
    struct sr_subject_keys_name mirror = *listed;
    char object[SR_TARGET_NAME_MAX];
    mirror.is_mirror = true;
    if (listed->has_mirror) {
        SR_TRY(remove_object(target, sr_subject_keys_object(&mirror, object), ret_until_ms, err));
    }
    return listed->has_primary ? remove_object(target, listed->text, ret_until_ms, err) : SR_OK;
}

/* An oversized object is corrupt. As an error of the target, a forged head would end a restore's
 * search before the genuine one. A target also returns SR_LIMIT when it lacks resources, and keys
 * must not count as lost for that, so the size is confirmed. */
static int download(struct sr_target *target, const char *name, struct sr_buf *ret,
                    struct sr_err *err)
{
    int status = sr_target_get_bytes(target, name, OBJECT_BYTES_MAX, &ret->data, &ret->size, err);
    struct sr_target_object object;
    if (status == SR_LIMIT && sr_target_head(target, name, &object, &(struct sr_err){0}) == SR_OK &&
        object.size > OBJECT_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "%s: larger than %zu bytes", name,
                          (size_t)OBJECT_BYTES_MAX);
    }
    return status;
}

/* Gets @object, which must be signed as @name. */
static int get_signed(struct sr_target *target, const char *object, const char *name,
                      const char *fingerprint, const struct sr_archive_keyring *keyring,
                      struct sr_buf *ret, struct sr_key_pages *ret_pages, struct sr_err *err)
{
    sr_buf_wipe(ret);
    SR_TRY(download(target, object, ret, err));
    ret->capacity = ret->size;
    int status = sr_object_open(name, fingerprint, keyring, ret, ret_pages, err);
    if (status != SR_OK) {
        sr_buf_wipe(ret);
        (void)sr_err_prefix(err, "%s", object);
    }
    return status;
}

int sr_object_get(struct sr_target *target, const char *name, const char *fingerprint,
                  const struct sr_archive_keyring *keyring, struct sr_buf *ret, struct sr_err *err)
{
    return get_signed(target, name, name, fingerprint, keyring, ret, NULL, err);
}

int sr_subject_keys_get(struct sr_target *target, const struct sr_subject_keys_name *name,
                        const char *fingerprint, const struct sr_archive_keyring *keyring,
                        struct sr_buf *ret, struct sr_key_pages *ret_pages, struct sr_err *err)
{
    char object[SR_TARGET_NAME_MAX];
    return get_signed(target, sr_subject_keys_object(name, object), name->text, fingerprint,
                      keyring, ret, ret_pages, err);
}

int sr_subject_keys_try_all(struct sr_target *target, struct sr_subject_keys_name *name,
                            sr_target_attempt_cb attempt, void *arg, struct sr_err *err)
{
    char object[SR_TARGET_NAME_MAX];
    struct sr_err cause = {0};
    name->is_mirror = false;
    int status = sr_target_try_versions(target, name->text, SR_CURRENT_FIRST, attempt, arg, err);
    bool is_lost = status == SR_NOT_FOUND || status == SR_CORRUPT;
    /* SR_IO and SR_REJECTED can concern one object, on a bad block or in cold storage. */
    if (!is_lost && status != SR_IO && status != SR_REJECTED) {
        return status;
    }
    name->is_mirror = true;
    int mirrored = sr_target_try_versions(target, sr_subject_keys_object(name, object),
                                          SR_CURRENT_FIRST, attempt, arg, &cause);
    name->is_mirror = false;
    if (mirrored == SR_OK) {
        return SR_OK;
    }
    /* A failure that is no loss must not be hidden by one that is. SR_KEY shows a genuine object.
     */
    return (is_lost && mirrored != SR_NOT_FOUND) || mirrored == SR_KEY
               ? sr_err_set(err, mirrored, "%s", cause.text)
               : status;
}
