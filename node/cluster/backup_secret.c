/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the backup catalog with an initial secret if the cluster has none. After that, checks
 * each new membership once, and proposes a new secret if a member was removed since the current one
 * was generated. After any other rotation, it records when all standbys have the new secret.
 */
#include "node/cluster/backup_secret.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/secret.h"
#include "proto/command.h"
#include "proto/level.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/subject/erasure.h"

/* Delay after a proposal. */
#define RETRY_MS        UINT64_C(5000)
#define LEADER_FIRST_MS 3000

/* Proposes @change with @secret stored in its field @slot. */
static enum sr_api_error propose_secret(const struct sr_controller_env *env,
                                        const struct sr_backup_secret *secret,
                                        const Strongroom__BackupChange *change,
                                        ProtobufCBinaryData *slot)
{
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    SR_AUTO_WIPE(packed);
    sr_backup_secret_pack(secret, packed);
    *slot = (ProtobufCBinaryData){sizeof(packed), packed};
    enum sr_api_error error = env->backup(env->arg, change);
    *slot = (ProtobufCBinaryData){0};
    return error;
}

static void log_result(enum sr_api_error error, const char *success_text, const char *failure_text)
{
    if (error == SR_API_NONE) {
        sr_log(SR_LOG_INFO, "controller", success_text, "");
    } else if (error != SR_API_STOPPED) {
        sr_log(SR_LOG_WARN, "controller", failure_text, "reason=\"%s\"", sr_api_error_text(error));
    }
}

/* Creates the catalog with an initial secret. If two members race, the first one wins. */
static void create_catalog(const struct sr_controller_env *env)
{
    Strongroom__BackupInit init = STRONGROOM__BACKUP_INIT__INIT;
    struct sr_backup_secret *secret = NULL;
    enum sr_api_error error = SR_API_BACKUP_NO_CATALOG;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(INIT, init, &init);
    if (sr_backup_secret_generate(&secret, NULL) == SR_OK) {
        error = propose_secret(env, secret, &change, &init.secret);
    }
    sr_backup_secret_free(secret);
    log_result(error, "created the backup catalog", "failed to create the backup catalog");
}

/* ---- Rotation after a member is removed ---- */

/* Whether all removed members have left libraft's configuration. Until then they still receive log
 * entries, and would see a new secret. */
static bool are_removals_committed(const struct sr_controller_env *env,
                                   const Strongroom__Membership *membership)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = env->progress(env->arg, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        if (progress[i].role != SR_ROLE_NONE &&
            sr_cluster_has_removed(membership, progress[i].id)) {
            return false;
        }
    }
    return count > 0 && age_ms <= SR_PROGRESS_AGE_MS_MAX;
}

static enum sr_api_error propose_rotation(const struct sr_controller_options *options,
                                          Strongroom__BackupRotateSecret *wanted)
{
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    enum sr_api_error error = SR_API_BACKUP_NO_CATALOG;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(ROTATE_SECRET, rotate_secret, wanted);
    if (sr_backup_secret_generate(&secret, NULL) == SR_OK) {
        error = propose_secret(&options->env, secret, &change, &wanted->secret);
    }
    return error;
}

/* Logs the new fingerprint, because operators may have recorded the old one. */
static void log_rotation(struct sr_store *store)
{
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    if (catalog->public_key.len == SR_SIGNING_BYTES) {
        sr_fingerprint(catalog->public_key.data, fingerprint);
        sr_log(SR_LOG_WARN, "controller", "rotated the backup secret; record the new fingerprint",
               "fingerprint=%s", fingerprint);
    }
}

/* Rotates the secret if it predates the last removal, or a promotion, which need not remove any
 * member. Returns whether it proposed that. */
static bool rotate_if_needed(const struct sr_controller_options *options,
                             const Strongroom__Membership *membership)
{
    Strongroom__BackupRotateSecret wanted = STRONGROOM__BACKUP_ROTATE_SECRET__INIT;
    uint64_t last = membership->n_removed == 0 ? 0 : membership->removed[membership->n_removed - 1];
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(options->store);
    wanted.removed = catalog->rotated_for == last ? 0 : last;
    wanted.replaces_key = wanted.removed == 0 ? catalog->public_key : wanted.replaces_key;
    bool is_needed = wanted.removed != 0 || catalog->awaits_rotation;
    enum sr_api_error error = is_needed ? propose_rotation(options, &wanted) : SR_API_NONE;
    if (error != SR_API_NONE) {
        log_result(error, "", "failed to rotate the backup secret after a member was removed");
    } else if (is_needed) {
        log_rotation(options->store);
    }
    return is_needed;
}

/* ---- Standbys ---- */

static bool do_standbys_have(const struct sr_controller_env *env,
                             const Strongroom__Membership *membership, uint64_t index)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = env->progress(env->arg, progress, &age_ms);
    for (size_t i = 0; i < membership->n_members; i++) {
        bool has_entry = !membership->members[i]->standby;
        for (size_t k = 0; k < count; k++) {
            has_entry |=
                progress[k].id == membership->members[i]->id && progress[k].match_index >= index;
        }
        if (!has_entry) {
            return false;
        }
    }
    return true;
}

/* Ends the trust in successors whose keys descend from a retired key, once no standby can be
 * promoted with that key (decision 0200). The key may have been rotated because it leaked. */
static void confirm_key(struct sr_backup_secret_task *state,
                        const struct sr_controller_options *options,
                        const Strongroom__Membership *membership)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(options->store);
    if (state->key_id != sr_get_u64(catalog->public_key.data)) {
        state->key_id = sr_get_u64(catalog->public_key.data);
        state->key_index = sr_store_applied_index(options->store);
    }
    if (catalog->unconfirmed_keys > 0 &&
        do_standbys_have(&options->env, membership, state->key_index)) {
        change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY;
        change.confirm_key = catalog->public_key;
        (void)options->env.backup(options->env.arg, &change); /* the next round retries */
    }
}

/* ---- Controller task ---- */

/* Even without backups, the secret signs audit checkpoints and certificates of erasure. */
static bool signs_evidence(struct sr_store *store)
{
    SR_SHARED const Strongroom__ErasureState *erasure = sr_store_erasure(store);
    return sr_store_audit_epoch(store) > 0 ||
           (erasure->n_patterns > 0 && sr_store_feature_level(store) >= SR_LEVEL_FINAL_ERASURES);
}

void sr_backup_secret_tick(struct sr_backup_secret_task *state,
                           const struct sr_controller_options *options, bool is_leader,
                           const Strongroom__Membership *membership)
{
    const struct sr_controller_env *env = &options->env;
    uint64_t now_ms = sr_clock_monotonic_ms() + 1; /* above 0 */
    if (membership->epoch == 0 || now_ms < state->retry_after_ms) {
        return;
    }
    if (sr_store_catalog_epoch(options->store) == 0) {
        /* Let the leader try first; others follow in case it has no backups configured. */
        state->missing_since_ms = state->missing_since_ms == 0 ? now_ms : state->missing_since_ms;
        if ((options->backup || (is_leader && signs_evidence(options->store))) &&
            (is_leader || now_ms - state->missing_since_ms >= LEADER_FIRST_MS)) {
            create_catalog(env);
            state->retry_after_ms = now_ms + RETRY_MS;
        }
        return;
    }
    if (is_leader) {
        confirm_key(state, options, membership);
    }
    if (!is_leader || state->checked_epoch == membership->epoch ||
        !are_removals_committed(env, membership)) {
        return;
    }
    if (rotate_if_needed(options, membership)) {
        state->retry_after_ms = now_ms + RETRY_MS;
    } else {
        state->checked_epoch = membership->epoch;
    }
}
