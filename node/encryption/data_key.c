/* SPDX-License-Identifier: Apache-2.0
 *
 * Rotates the data key. The old key goes through these stages:
 *
 *   active ─► re-encrypting ─► waiting for the restart lock ─► (restart) ─► retiring ─► destroyed
 *
 * The stage is not stored. It is derived from the keys that the keyring has and that the state and
 * the log still need.
 */
#include "base/file.h"
#include "node/encryption/internal.h"
#include "proto/file_names.h"
#include "storage/mvcc/copy_space.h"

#define RETRY_MS        3000
#define LAG_WAIT_MS_MAX ((uint64_t)10 * 60 * 1000)
/* As a multiple of backup.claim_timeout: how long a complete copy may delay a restore test. */
#define YIELD_FACTOR 10

static int change_keyring(struct sr_rotation *rotation, enum sr_keyring_change change,
                          const char *actor, struct sr_err *err)
{
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *master_keys = NULL;
    SR_TRY(sr_rotation_get_master_keys(rotation, &master_keys, err));
    return sr_rotation_write(rotation, master_keys, change, actor, err);
}

int sr_data_key_rotate(struct sr_rotation *rotation, const char *actor, struct sr_err *err)
{
    SR_TRY(sr_rotation_check_membership(rotation, err));
    /* The next frame starts a new segment, and should not have to wait for one. */
    SR_TRY(sr_raftlog_prepare(rotation->options.log, err));
    SR_TRY(change_keyring(rotation, SR_KEYRING_ROTATE, actor, err));
    sr_uses_set(rotation, 0);
    return SR_OK;
}

static bool is_current(const struct sr_rotation *rotation, const struct sr_store *store)
{
    return store != NULL &&
           sr_store_oldest_key(store) == sr_keyring_active_id(rotation->options.dir->keyring);
}

/* ---- The state ---- */

/* Whether this node is lagging and receiving a snapshot, which needs the disk space. */
static bool needs_snapshot(const struct sr_rotation *rotation)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(rotation->options.consensus, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        if (progress[i].id == rotation->options.dir->member_id && !progress[i].caught_up) {
            return sr_file_exists(rotation->options.dir->path, SR_DIR_INCOMING);
        }
    }
    return false;
}

/* A complete copy cannot be installed while another member is down, which can last for days.
 * Backups must not stay untested meanwhile, so the copy is then built again later. */
static bool must_yield_space(const struct sr_rotation *rotation)
{
    uint64_t ready_ms = rotation->reencrypt.ready_ms;
    const struct sr_config_backup *backup = rotation->config->policy.backup;
    return ready_ms != 0 && backup != NULL &&
           sr_clock_monotonic_ms() - ready_ms > YIELD_FACTOR * backup->claim_timeout_ms &&
           sr_copy_space_is_awaited(rotation->options.store);
}

static int copy_and_catch_up(struct sr_rotation *rotation, struct sr_reencrypt *reencrypt,
                             struct sr_err *err)
{
    if (needs_snapshot(rotation)) {
        return sr_err_set(err, SR_AGAIN, "this node is receiving a snapshot");
    }
    if (!is_current(rotation, reencrypt->copy) || must_yield_space(rotation)) {
        SR_TRY(sr_reencrypt_discard(reencrypt, err));
        SR_TRY(sr_reencrypt_copy(reencrypt, rotation->config, err));
    }
    return sr_reencrypt_catch_up(reencrypt, err);
}

static int update_copy(struct sr_rotation *rotation, struct sr_err *err)
{
    struct sr_reencrypt *reencrypt = &rotation->reencrypt;
    int status = copy_and_catch_up(rotation, reencrypt, err);
    if (status != SR_OK && status != SR_CLOSED) {
        struct sr_err ignored; /* the next attempt will report it */
        (void)sr_reencrypt_discard(reencrypt, &ignored);
    }
    return status;
}

/* The node restarts only if the master key source provides the key that startup needs. Otherwise
 * the copy is kept. */
static int acquire_restart_lock(struct sr_rotation *rotation, struct sr_err *err)
{
    if (sr_rotation_request_restart(rotation, false, err) != SR_OK) {
        return SR_AGAIN;
    }
    if (sr_clock_monotonic_ms() >= rotation->retry_after_ms) {
        if (sr_rotation_check_source(rotation, &rotation->rejection) == SR_OK &&
            sr_rotation_request_restart(rotation, true, &rotation->rejection) == SR_OK) {
            rotation->is_reencrypted = true;
            return SR_OK;
        }
        rotation->retry_after_ms = sr_clock_monotonic_ms() + RETRY_MS;
    }
    return sr_err_set(err, SR_AGAIN, "%s", rotation->rejection.text);
}

int sr_data_key_replace_state(struct sr_rotation *rotation, struct sr_err *err)
{
    /* There is nothing to copy before the first flush. And the restart lock must not be held during
     * a copy. */
    if (sr_store_durable_index(rotation->options.store) == 0 ||
        (rotation->has_restart_lock && rotation->reencrypt.copy == NULL)) {
        return SR_OK;
    }
    SR_TRY(update_copy(rotation, err));
    return is_current(rotation, rotation->reencrypt.copy) ? acquire_restart_lock(rotation, err)
                                                          : SR_OK;
}

/* ---- The log ---- */

/* Whether a member is temporarily down or lagging, and would need a snapshot if the log were
 * truncated now. */
static bool is_any_member_lagging(const struct sr_rotation *rotation)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(rotation->options.consensus, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        if ((!progress[i].up || !progress[i].caught_up) && progress[i].role != SR_ROLE_NONE) {
            return sr_clock_monotonic_ms() - rotation->started_ms < LAG_WAIT_MS_MAX;
        }
    }
    return count == 0;
}

static void truncate_log(struct sr_rotation *rotation)
{
    if (!is_any_member_lagging(rotation) &&
        sr_consensus_truncate_log(rotation->options.consensus, rotation->truncate_index)) {
        rotation->truncate_index =
            sr_store_applied_index(rotation->options.store); /* it was not enough */
    }
}

static int destroy_old_keys(struct sr_rotation *rotation, struct sr_err *err)
{
    if (!is_current(rotation, rotation->options.store)) {
        return SR_OK;
    }
    int status = sr_raftlog_reencrypt(rotation->options.log, err);
    if (status == SR_AGAIN) {
        truncate_log(rotation);
        return SR_OK;
    }
    SR_TRY(status);
    return change_keyring(rotation, SR_KEYRING_DESTROY, rotation->config->name, err);
}

static int retire(struct sr_rotation *rotation, struct sr_err *err)
{
    SR_TRY(sr_reencrypt_discard(&rotation->reencrypt, err));
    pthread_mutex_lock(&rotation->rotate_mutex);
    int status = destroy_old_keys(rotation, err);
    pthread_mutex_unlock(&rotation->rotate_mutex);
    return status;
}

int sr_data_key_step(struct sr_rotation *rotation, struct sr_err *err)
{
    return is_current(rotation, rotation->options.store) ? retire(rotation, err)
                                                         : sr_data_key_replace_state(rotation, err);
}
