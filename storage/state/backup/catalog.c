/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the backup catalog, the replicated record of the cluster's backups, to the store. Pure
 * functions in the other files of this folder compute the next catalog. This file passes them the
 * current one, and installs their result as a new immutable version. An empty result means that
 * nothing has changed.
 *
 * The backup secret, which signs and encrypts backups, is stored beside the catalog and not in it,
 * because clients can read the catalog. The catalog holds a digest of the secret, so the state
 * hash, which the members compare, covers the secret without revealing it. A command that carries a
 * secret is wiped whatever its outcome, because it was unpacked into ordinary memory.
 */
#include "storage/state/backup/catalog.h"

#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/rotation_chain.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/successor.h"
#include "storage/state/backup/used_targets.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"

/* The digests in stored catalogs depend on this text, so it must not change. */
#define HASH_LABEL "strongroom archive secret"

/* ---- Validation ---- */

/* Computes the digest by which the catalog identifies the secret. @packed must have
 * SR_BACKUP_SECRET_BYTES. The store checks that for a secret that it loads, and the functions below
 * for one in a command. */
static int secret_digest(struct sr_bytes packed, uint8_t ret[SR_SHA256_BYTES], struct sr_err *err)
{
    uint8_t message[sizeof(HASH_LABEL) + SR_BACKUP_SECRET_BYTES];
    SR_AUTO_WIPE(message);
    memcpy(message, HASH_LABEL, sizeof(HASH_LABEL));
    memcpy(message + sizeof(HASH_LABEL), packed.data, SR_BACKUP_SECRET_BYTES);
    return sr_sha256((struct sr_bytes){message, sizeof(message)}, ret, err);
}

/* The state hash covers only the digest, so without this check a wrong secret beside a correct
 * catalog would go unnoticed. */
static int check_secret(const Strongroom__BackupCatalog *catalog,
                        const struct sr_system_record_secret *secret, struct sr_err *err)
{
    uint8_t digest[SR_SHA256_BYTES];
    SR_TRY(secret_digest((struct sr_bytes){secret->bytes, secret->size}, digest, err));
    if (memcmp(digest, catalog->secret_sha256.data, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "backup secret does not match the backup catalog");
    }
    return SR_OK;
}

int sr_backup_catalog_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err)
{
    (void)store;
    const Strongroom__BackupCatalog *catalog =
        sr_system_record_unpack(system_record, &strongroom__backup_catalog__descriptor);
    if (catalog == NULL || !sr_backup_catalog_is_valid(catalog)) {
        return sr_err_set(err, SR_CORRUPT, "backup catalog: malformed");
    }
    system_record->epoch = catalog->epoch;
    return check_secret(catalog, system_record->secret, err);
}

/* Keeps compaction from removing versions that an incremental backup still has to copy. Backup jobs
 * call sr_store_keep_after only once they run. Until then, retain everything that the catalog shows
 * as not yet backed up. */
void sr_backup_catalog_loaded(struct sr_store *store, const struct sr_system_record *system_record)
{
    sr_store_keep_after(store, sr_backup_uploaded_revision(system_record->message));
}

/* ---- Apply ---- */

/* Stores the new catalog and adds it to the state hash. Takes ownership of @secret. */
static int install_catalog(struct sr_store *store, struct sr_statehash *hash,
                           struct sr_bytes packed, struct sr_system_record_secret *secret,
                           struct sr_err *err)
{
    const struct sr_system_record *before = store->system_records[SR_SYSTEM_CATALOG];
    struct sr_system_record *next = sr_system_record_new(packed, secret);
    /* This node has just packed these bytes, so only a bug can make them invalid. */
    sr_check(sr_system_record_unpack(next, &strongroom__backup_catalog__descriptor) != NULL);
    /* This must equal the epoch in @packed, from which a restart takes it. Each function that
     * computes a catalog increments that by one. */
    next->epoch = before == NULL ? 1 : before->epoch + 1;
    return sr_system_record_install(store, hash, SR_SYSTEM_CATALOG, next, err);
}

/* Creates the first catalog for the secret in @packed. Its epoch is 1, because readers take 0 to
 * mean that there is no catalog. */
static int create_catalog(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                          struct sr_err *err)
{
    Strongroom__BackupCatalog catalog = STRONGROOM__BACKUP_CATALOG__INIT;
    struct sr_backup_secret *secret = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf out = {0};
    uint8_t digest[SR_SHA256_BYTES];
    SR_TRY(secret_digest(packed, digest, err));
    SR_TRY(sr_backup_secret_unpack(packed.data, &secret, err));
    catalog.epoch = 1;
    catalog.public_key = (ProtobufCBinaryData){SR_SIGNING_BYTES, secret->public_key};
    catalog.wrapping_key_id = (ProtobufCBinaryData){SR_KEY_ID_BYTES, secret->wrapping_key_id};
    catalog.secret_sha256 = (ProtobufCBinaryData){sizeof(digest), digest};
    sr_message_append(&out, &catalog.base);
    int status =
        install_catalog(store, hash, sr_buf_bytes(&out), sr_system_record_secret_new(packed), err);
    sr_backup_secret_free(secret);
    return status;
}

/* A restore or a recovery creates the catalog itself, and does not wait for a leader's Init. Its
 * signed announcement must already name the signing key, or a later takeover could not distinguish
 * this cluster's backups from forged ones. */
int sr_backup_create_catalog(struct sr_store *store, const struct sr_backup_secret *secret,
                             struct sr_err *err)
{
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    SR_AUTO_WIPE(packed);
    sr_backup_secret_pack(secret, packed);
    /* This is only the working memory for hashing. The state hash itself is in the store. */
    struct sr_statehash *hash = sr_statehash_new();
    int status = create_catalog(store, hash, (struct sr_bytes){packed, sizeof(packed)}, err);
    sr_statehash_free(hash);
    return status;
}

/* Creates the catalog. Any leader may generate a secret and propose it, so the first Init in the
 * log wins, and later ones succeed without an effect. */
static int apply_init(struct sr_store *store, struct sr_statehash *hash,
                      const Strongroom__BackupInit *init, struct sr_err *err)
{
    struct sr_bytes packed = {init->secret.data, init->secret.len};
    int status = SR_OK;
    if (packed.size != SR_BACKUP_SECRET_BYTES) {
        status = sr_reject(err, SR_API_BACKUP_INVALID);
    } else if (store->system_records[SR_SYSTEM_CATALOG] == NULL) {
        status = create_catalog(store, hash, packed, err);
    }
    if (packed.size > 0) {
        sr_secret_wipe(init->secret.data, init->secret.len);
    }
    return status;
}

static int apply_rotation(struct sr_store *store, struct sr_statehash *hash,
                          const Strongroom__BackupRotateSecret *rotation, struct sr_err *err)
{
    struct sr_bytes packed = {rotation->secret.data, rotation->secret.len};
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf out = {0};
    uint8_t digest[SR_SHA256_BYTES];
    uint8_t signature[SR_SIGNATURE_BYTES];
    if (store->system_records[SR_SYSTEM_CATALOG] == NULL) {
        return sr_reject(err, SR_API_BACKUP_NO_CATALOG);
    }
    if (packed.size != SR_BACKUP_SECRET_BYTES) {
        return sr_reject(err, SR_API_BACKUP_INVALID);
    }
    SR_TRY(secret_digest(packed, digest, err));
    SR_TRY(sr_backup_secret_unpack(packed.data, &secret, err));
    /* The old key signs the new one, so that a restore can follow the rotations to the latest key.
     * The packed secret starts with the seed of the signing key. Ed25519 is deterministic, so all
     * members compute the same signature. */
    SR_TRY(sr_rotation_chain_sign(store->system_records[SR_SYSTEM_CATALOG]->secret->bytes,
                                  secret->public_key, signature, err));
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    SR_TRY(sr_reject(err,
                     sr_backup_rotate_secret(catalog, secret, digest, signature, rotation, &out)));
    /* A repeated rotation leaves the catalog unchanged. Its secret must then be dropped, because it
     * would not match the stored digest. */
    if (out.size > 0) {
        SR_TRY(install_catalog(store, hash, sr_buf_bytes(&out), sr_system_record_secret_new(packed),
                               err));
    }
    return SR_OK;
}

/* Installs @packed, unless it is empty, with the current secret. Frees @packed. */
static int replace_catalog(struct sr_store *store, struct sr_statehash *hash, struct sr_buf *packed,
                           struct sr_err *err)
{
    int status = SR_OK;
    if (packed->size > 0) {
        status = install_catalog(
            store, hash, sr_buf_bytes(packed),
            sr_system_record_secret_ref(store->system_records[SR_SYSTEM_CATALOG]->secret), err);
    }
    sr_buf_close(packed);
    return status;
}

static enum sr_api_error execute(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__BackupChange *command, struct sr_buf *ret_packed)
{
    switch (command->change_case) {
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SET_SECRET_TIME:
        return sr_backup_set_secret_time(catalog, command->set_secret_time, ret_packed);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SURVEY:
        return sr_backup_execute_survey(catalog, command->survey, ret_packed);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY:
        return sr_backup_confirm_key(catalog, command->confirm_key, ret_packed);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_LOCKS:
        return sr_backup_record_locks(catalog, command->locks, ret_packed);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_REPAIR:
        return sr_backup_record_repair(catalog, command->repair, ret_packed);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_UNSHARED:
        return sr_backup_record_unshared(catalog, command->unshared, ret_packed);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_KEEP:
        return sr_backup_record_kept(catalog, command->keep, ret_packed);
    default:
        return sr_backup_execute(catalog, command, ret_packed);
    }
}

static int apply_other(struct sr_store *store, struct sr_statehash *hash,
                       const Strongroom__BackupChange *command, struct sr_err *err)
{
    struct sr_buf packed = {0};
    if (store->system_records[SR_SYSTEM_CATALOG] == NULL) {
        return sr_reject(err, SR_API_BACKUP_NO_CATALOG);
    }
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    SR_TRY(sr_reject(err, execute(before, command, &packed)));
    /* Manifests carry the list of missing backups to a later restore, so one is due at once. */
    if (command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_SURVEY &&
        command->survey->n_missing_backups_of > 0) {
        sr_control_note_change(store);
    }
    return replace_catalog(store, hash, &packed, err);
}

/* A promotion makes the standbys a new cluster. That leaves the existing backups to the old one,
 * which may still be running. Without a catalog, no backup has been recorded. */
int sr_backup_apply_promotion(struct sr_store *store, struct sr_statehash *hash,
                              const Strongroom__Promotion *promotion, struct sr_err *err)
{
    struct sr_buf packed = {0};
    if (store->system_records[SR_SYSTEM_CATALOG] == NULL) {
        return SR_OK;
    }
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    sr_backup_execute_promotion(before, promotion, store->apply.revision,
                                sr_apply_feature_level(store), &packed);
    return replace_catalog(store, hash, &packed, err);
}

/* Records which backups of superseded clusters this one has read or discarded. The subject keys of
 * the others must be kept, because they may be the only keys of records that this cluster lacks. */
int sr_backup_inherit(struct sr_store *store, const struct sr_inherited *added,
                      bool has_missed_sources, struct sr_err *err)
{
    struct sr_buf packed = {0};
    if (store->system_records[SR_SYSTEM_CATALOG] == NULL) {
        return SR_OK;
    }
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    sr_backup_execute_inherit(before, added, has_missed_sources, sr_apply_feature_level(store),
                              &packed);
    /* Make a backup due at once, because its manifest carries the list of inherited backups.
     * Without it, a restored cluster would have to merge or discard the same old backups again. */
    sr_control_note_change(store);
    return replace_catalog(store, store->apply_context->hash, &packed, err);
}

int sr_backup_discard_missing(struct sr_store *store, uint64_t cluster_id, struct sr_err *err)
{
    struct sr_buf packed = {0};
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    /* A pending discard can come from the control rows of another cluster, or into a rehearsal. */
    if (!sr_backup_has_missing(before, cluster_id)) {
        return SR_OK;
    }
    sr_backup_execute_discard_missing(before, cluster_id, &packed);
    sr_control_note_change(store); /* manifests carry the list, as above */
    return replace_catalog(store, store->apply_context->hash, &packed, err);
}

/* Records the old cluster's targets as used. An unmounted disk would otherwise pass for a new
 * target, and the subject keys on it would count as destroyed. */
int sr_backup_inherit_targets(struct sr_store *store, const struct sr_config_backup *backup,
                              struct sr_err *err)
{
    struct sr_buf packed = {0};
    /* A restore or a recovery has just called sr_backup_create_catalog. */
    sr_check(store->system_records[SR_SYSTEM_CATALOG] != NULL);
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    sr_used_targets_inherit(before, backup, &packed);
    return replace_catalog(store, store->apply_context->hash, &packed, err);
}

int sr_backup_set_predecessors(struct sr_store *store, struct sr_predecessors *predecessors,
                               struct sr_err *err)
{
    struct sr_buf packed = {0};
    sr_check(store->system_records[SR_SYSTEM_CATALOG] != NULL);
    if (predecessors->count == 0 || sr_apply_feature_level(store) < SR_LEVEL_CONTINUED_BACKUPS) {
        return SR_OK;
    }
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    Strongroom__BackupCatalog next = *before;
    next.epoch++;
    sr_predecessors_attach(predecessors, sr_timeline_restored_at(&store->apply.timeline), &next);
    sr_message_append(&packed, &next.base);
    return replace_catalog(store, store->apply_context->hash, &packed, err);
}

static bool has_target(const struct sr_config_backup *backup, const char *name)
{
    bool is_found = false;
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        is_found |= strcmp(backup->targets[i].name, name) == 0;
    }
    return is_found;
}

/* A name that returns to the policy has an outdated list of inherited backups. They may have
 * expired under another name of the same location, and would be reported as lost. The list is
 * dropped now, and not with the name, because a survey that was still running then could have
 * stored another. */
static int forget_outdated_kept(struct sr_store *store, const struct sr_config_backup *from,
                                const struct sr_config_backup *to, struct sr_err *err)
{
    for (unsigned i = 0; to != NULL && i < to->targets_count; i++) {
        struct sr_buf packed = {0};
        SR_SHARED const Strongroom__BackupCatalog *before =
            sr_system_record_current(store, SR_SYSTEM_CATALOG);
        if (!has_target(from, to->targets[i].name)) {
            sr_backup_forget_kept(before, to->targets[i].name, &packed);
        }
        SR_TRY(replace_catalog(store, store->apply_context->hash, &packed, err));
    }
    return SR_OK;
}

int sr_backup_follow_policy(struct sr_store *store, const struct sr_policy *from,
                            const struct sr_policy *to, uint64_t version, struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    /* A dropped target is recorded so that it gets a last backup. A rehearsal, a cluster that was
     * created as an exercise, writes to no target, so it would never make that backup. */
    if (membership->rehearsal != NULL) {
        return SR_OK;
    }
    SR_TRY(forget_outdated_kept(store, from->backup, to->backup, err));
    struct sr_buf packed = {0};
    /* applied_index advances only after the entry, so the current entry has the next index. */
    struct sr_target_change change = {.from = from->backup,
                                      .to = to->backup,
                                      .version = version,
                                      .index = store->apply.applied_index + 1,
                                      .feature_level = sr_apply_feature_level(store)};
    SR_SHARED const Strongroom__BackupCatalog *before =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    /* Without a catalog, `before` is empty, and has no target to change. So nothing is
     * installed. */
    sr_used_targets_follow(before, &change, &packed);
    return replace_catalog(store, store->apply_context->hash, &packed, err);
}

/* Unread backups of a superseded cluster may have a legal hold, so erasures and purges wait while
 * this is true. It reads apply's current records, and not the published ones, which lack the
 * earlier commands of this log entry. */
bool sr_apply_may_lack_holds(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    const struct sr_policy *policy = sr_policy_current(store);
    return policy != NULL && sr_backup_may_lack_holds(membership, catalog, policy->backup);
}

int sr_backup_apply(struct sr_store *store, struct sr_statehash *hash,
                    const Strongroom__BackupChange *command, struct sr_err *err)
{
    /* These two commands install a secret together with the catalog. The others keep the current
     * secret. */
    if (command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_INIT) {
        return apply_init(store, hash, command->init, err);
    }
    if (command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_ROTATE_SECRET) {
        ProtobufCBinaryData secret = command->rotate_secret->secret;
        int status = apply_rotation(store, hash, command->rotate_secret, err);
        if (secret.len > 0) {
            sr_secret_wipe(secret.data, secret.len);
        }
        return status;
    }
    return apply_other(store, hash, command, err);
}

/* ---- Any thread ---- */

uint64_t sr_store_catalog_epoch(const struct sr_store *store)
{
    return atomic_load(&store->record_epochs[SR_SYSTEM_CATALOG]);
}

const Strongroom__BackupCatalog *sr_store_catalog(struct sr_store *store)
{
    return sr_system_record_message(store, SR_SYSTEM_CATALOG);
}

/* The reference keeps the secret alive if apply rotates it meanwhile. The caller gets a copy, which
 * it can use for a whole upload. */
int sr_store_backup_secret(struct sr_store *store, struct sr_backup_secret **ret,
                           struct sr_err *err)
{
    struct sr_system_record *system_record = sr_system_record_published(store, SR_SYSTEM_CATALOG);
    if (system_record == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "the cluster has no backup secret yet");
    }
    int status = sr_backup_secret_unpack(system_record->secret->bytes, ret, err);
    sr_system_record_unref(system_record);
    return status;
}
