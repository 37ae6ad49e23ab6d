/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the backup catalogue and the archive secret together. The record holds a digest of the
 * secret, so the state hash covers the secret without showing it.
 */
#include "storage/state/backup_record.h"

#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/keys/curves.h"
#include "storage/keys/succession.h"
#include "storage/state/backup_change.h"

#define HASH_LABEL "strongroom archive secret"

/* ---- One record ---- */

/* The digest of the secret, which the record and so the state hash contain. */
static int secret_digest(struct sr_bytes packed, uint8_t ret[SR_SHA256_BYTES], struct sr_err *err)
{
    uint8_t message[sizeof(HASH_LABEL) + SR_ARCHIVE_SECRET_BYTES];
    memcpy(message, HASH_LABEL, sizeof(HASH_LABEL));
    memcpy(message + sizeof(HASH_LABEL), packed.data, SR_ARCHIVE_SECRET_BYTES);
    int status = sr_sha256((struct sr_bytes){message, sizeof(message)}, ret, err);
    sr_secret_wipe(message, sizeof(message));
    return status;
}

static Strongroom__OffsiteRecord *unpack_catalogue(const struct sr_part *part)
{
    return strongroom__offsite_record__unpack(NULL, part == NULL ? 0 : part->size,
                                              part == NULL ? NULL : part->packed);
}

/* Check that @secret belongs to @record. */
static int check_secret(const Strongroom__OffsiteRecord *record,
                        const struct sr_part_secret *secret, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    int status = secret_digest((struct sr_bytes){secret->bytes, secret->size}, digest, err);
    if (status == SR_OK && memcmp(digest, record->secret_sha256.data, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "archive secret: not that of the record");
    }
    return status;
}

int sr_backup_part_check(const struct sr_store *store, struct sr_part *part, struct sr_err *err)
{
    (void)store;
    Strongroom__OffsiteRecord *record = NULL;
    if (sr_message_check(&strongroom__offsite_record__descriptor, part->packed, part->size, NULL) ==
        SR_OK) {
        record = unpack_catalogue(part);
    }
    int status = record != NULL && sr_backup_is_in_bounds(record)
                     ? check_secret(record, part->secret, err)
                     : sr_err_set(err, SR_CORRUPT, "off-site record: malformed");
    if (status == SR_OK) {
        part->epoch = record->epoch;
    }
    strongroom__offsite_record__free_unpacked(record, NULL);
    return status;
}

/* Backup jobs call sr_store_keep_after only once they run. Until then, keep everything that the
 * record shows as not yet backed up. */
void sr_backup_part_loaded(struct sr_store *store, const struct sr_part *part)
{
    Strongroom__OffsiteRecord *record = unpack_catalogue(part);
    if (record != NULL) {
        sr_store_keep_after(store, sr_backup_shipped_until(record));
    }
    strongroom__offsite_record__free_unpacked(record, NULL);
}

/* ---- Apply ---- */

/* Store the new record and add it to the state hash. Takes over the reference @secret. */
static int install_record(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                          struct sr_part_secret *secret, struct sr_err *err)
{
    const struct sr_part *before = store->parts[SR_PART_BACKUPS];
    struct sr_part *next = sr_part_new(packed, secret);
    next->epoch = before == NULL ? 1 : before->epoch + 1;
    return sr_part_install(store, hash, SR_PART_BACKUPS, next, err);
}

/* Create the first record, with the secret of an Init. */
static int create_record(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                         struct sr_err *err)
{
    Strongroom__OffsiteRecord record = STRONGROOM__OFFSITE_RECORD__INIT;
    struct sr_archive_secret *secret = NULL;
    struct sr_buf out = {0};
    uint8_t digest[SR_SHA256_BYTES];
    int status = secret_digest(packed, digest, err);
    if (status == SR_OK) {
        status = sr_archive_secret_unpack(packed.data, &secret, err);
    }
    if (status != SR_OK) {
        return status;
    }
    record.epoch = 1;
    record.public_key = (ProtobufCBinaryData){SR_SIGNING_BYTES, secret->public_key};
    record.archive_kek_id = (ProtobufCBinaryData){SR_KEY_ID_BYTES, secret->kek_id};
    record.secret_sha256 = (ProtobufCBinaryData){sizeof(digest), digest};
    size_t size = strongroom__offsite_record__get_packed_size(&record);
    (void)strongroom__offsite_record__pack(&record, sr_buf_extend(&out, size));
    status = install_record(store, hash, (struct sr_bytes){out.data, out.size},
                            sr_part_secret_new(packed), err);
    sr_archive_secret_free(secret);
    sr_buf_close(&out);
    return status;
}

static int apply_init(struct sr_store *store, struct sr_statehash *hash,
                      const Strongroom__OffsiteInit *init, enum sr_api_error *ret_error,
                      struct sr_err *err)
{
    struct sr_bytes packed = {init->secret.data, init->secret.len};
    int status = SR_OK;
    *ret_error = packed.size == SR_ARCHIVE_SECRET_BYTES ? SR_API_NONE : SR_API_OFFSITE_INVALID;
    if (*ret_error == SR_API_NONE && store->parts[SR_PART_BACKUPS] == NULL) {
        status = create_record(store, hash, packed, err);
    }
    if (packed.size > 0) {
        sr_secret_wipe(init->secret.data, init->secret.len);
    }
    return status;
}

static int apply_reseal(struct sr_store *store, struct sr_statehash *hash,
                        const Strongroom__OffsiteReseal *reseal, enum sr_api_error *ret_error,
                        struct sr_err *err)
{
    struct sr_bytes packed = {reseal->secret.data, reseal->secret.len};
    struct sr_archive_secret *secret = NULL;
    struct sr_buf out = {0};
    uint8_t digest[SR_SHA256_BYTES];
    uint8_t signature[SR_SIGNATURE_BYTES];
    int status = SR_OK;
    *ret_error = store->parts[SR_PART_BACKUPS] == NULL    ? SR_API_OFFSITE_UNKNOWN
                 : packed.size != SR_ARCHIVE_SECRET_BYTES ? SR_API_OFFSITE_INVALID
                                                          : SR_API_NONE;
    if (*ret_error == SR_API_NONE && (status = secret_digest(packed, digest, err)) == SR_OK &&
        (status = sr_archive_secret_unpack(packed.data, &secret, err)) == SR_OK &&
        (status = sr_succession_sign(store->parts[SR_PART_BACKUPS]->secret->bytes,
                                     secret->public_key, signature, err)) ==
            SR_OK) { /* it begins with the seed */
        Strongroom__OffsiteRecord *record = unpack_catalogue(store->parts[SR_PART_BACKUPS]);
        sr_check(record != NULL); /* as below */
        *ret_error = sr_backup_reseal(record, secret, digest, signature, reseal, &out);
        strongroom__offsite_record__free_unpacked(record, NULL);
    }
    if (out.size > 0) {
        status = install_record(store, hash, (struct sr_bytes){out.data, out.size},
                                sr_part_secret_new(packed), err);
    }
    sr_archive_secret_free(secret);
    sr_buf_close(&out);
    if (packed.size > 0) {
        sr_secret_wipe(reseal->secret.data, reseal->secret.len);
    }
    return status;
}

static int apply_other(struct sr_store *store, struct sr_statehash *hash,
                       const Strongroom__OffsiteChange *change, enum sr_api_error *ret_error,
                       struct sr_err *err)
{
    struct sr_buf packed = {0};
    if (store->parts[SR_PART_BACKUPS] == NULL) {
        *ret_error = SR_API_OFFSITE_UNKNOWN;
        return SR_OK;
    }
    Strongroom__OffsiteRecord *before = unpack_catalogue(store->parts[SR_PART_BACKUPS]);
    sr_check(before != NULL); /* it was unpacked, or packed, when it was taken over */
    *ret_error = change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_DATE
                     ? sr_backup_date(before, change->date, &packed)
                     : sr_backup_change(before, change, &packed);
    int status = SR_OK;
    if (packed.size > 0) {
        status = install_record(store, hash, (struct sr_bytes){packed.data, packed.size},
                                sr_part_secret_ref(store->parts[SR_PART_BACKUPS]->secret), err);
    }
    strongroom__offsite_record__free_unpacked(before, NULL);
    sr_buf_close(&packed);
    return status;
}

static unsigned level_of(const Strongroom__OffsiteChange *change)
{
    if (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_COMPLETE &&
        change->complete->dates_entry) {
        return SR_FEATURE_LEVEL_LEASES;
    }
    if (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_DATE ||
        (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_RESEAL &&
         change->reseal->follows.len > 0)) {
        return SR_FEATURE_LEVEL_AUDIT;
    }
    bool is_new = change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_PLACE ||
                  change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_MISSING ||
                  change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_RESEAL ||
                  (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_COMPLETE &&
                   change->complete->since_revision != 0) ||
                  (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_PRUNE &&
                   change->prune->changes_until != 0);
    return is_new ? SR_FEATURE_LEVEL_TRUST : SR_FEATURE_LEVEL_OFFSITE;
}

int sr_backup_apply(struct sr_store *store, struct sr_statehash *hash,
                    const Strongroom__OffsiteChange *change, enum sr_api_error *ret_error,
                    struct sr_err *err)
{
    if (store->options.feature_level < level_of(change)) {
        return sr_err_set(err, SR_FORMAT,
                          "a command of feature level %u, but this node acts at level %u",
                          level_of(change), store->options.feature_level);
    }
    if (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_INIT) {
        return apply_init(store, hash, change->init, ret_error, err);
    }
    if (change->change_case == STRONGROOM__OFFSITE_CHANGE__CHANGE_RESEAL) {
        return apply_reseal(store, hash, change->reseal, ret_error, err);
    }
    return apply_other(store, hash, change, ret_error, err);
}

/* ---- Any thread ---- */

uint64_t sr_store_backups_epoch(const struct sr_store *store)
{
    return atomic_load(&store->part_epochs[SR_PART_BACKUPS]);
}

int sr_store_backups(struct sr_store *store, Strongroom__OffsiteRecord **ret, struct sr_err *err)
{
    struct sr_part *part = sr_part_published(store, SR_PART_BACKUPS);
    Strongroom__OffsiteRecord *record = unpack_catalogue(part);
    sr_part_unref(part);
    if (record == NULL) {
        return sr_err_set(err, SR_CORRUPT, "off-site record: malformed in memory");
    }
    *ret = record;
    return SR_OK;
}

int sr_store_archive_secret(struct sr_store *store, struct sr_archive_secret **ret,
                            struct sr_err *err)
{
    struct sr_part *part = sr_part_published(store, SR_PART_BACKUPS);
    if (part == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "the cluster has no archive secret yet");
    }
    int status = sr_archive_secret_unpack(part->secret->bytes, ret, err);
    sr_part_unref(part);
    return status;
}
