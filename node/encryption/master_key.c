/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes the keyring, which requires the master key. The key is fetched from its source each time.
 */
#include <openssl/crypto.h>
#include <stdio.h>

#include "base/duration.h"
#include "base/file.h"
#include "node/datadir/rewrap_request.h"
#include "node/encryption/internal.h"
#include "proto/command.h"
#include "proto/file_names.h"
#include "proto/level.h"
#include "storage/state/audit/audit.h"
#include "storage/state/cluster/cluster.h"

/* Without a quorum, a report of the key's age blocks the thread until its timeout. */
#define AGE_REPORT_PAUSE_MS 30000

static int fetch_master_keys(struct sr_rotation *rotation, struct sr_master_keys **ret,
                             struct sr_err *err)
{
    struct sr_master_key_source source = sr_config_master_key(rotation->config);
    return sr_master_keys_load(&source, &rotation->worker.is_stopping, ret, err);
}

int sr_rotation_get_master_keys(struct sr_rotation *rotation, struct sr_master_keys **ret,
                                struct sr_err *err)
{
    size_t position = 0;
    SR_TRY(fetch_master_keys(rotation, ret, err));
    return sr_keyring_find_master_key(rotation->options.dir->keyring, *ret, &position, err);
}

int sr_rotation_check_source(struct sr_rotation *rotation, struct sr_err *err)
{
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *master_keys = NULL;
    pthread_mutex_lock(&rotation->rotate_mutex);
    int status = sr_rotation_get_master_keys(rotation, &master_keys, err);
    pthread_mutex_unlock(&rotation->rotate_mutex);
    return status;
}

/* Without an audit log this needs no quorum. */
static int audit(struct sr_rotation *rotation, const char *operation, const char *detail,
                 const char *actor, struct sr_err *err)
{
    if (sr_store_audit_epoch(rotation->options.store) == 0 &&
        !rotation->config->policy.audit.enabled) {
        return SR_OK;
    }
    enum sr_api_error error = sr_proposer_audit(rotation->options.proposer, operation, detail,
                                                actor, SR_REQUEST_TIMEOUT_MS);
    return error == SR_API_NONE
               ? SR_OK
               : sr_err_set(err, SR_REJECTED, "failed to write the audit entry: %s",
                            sr_api_error_text(error));
}

int sr_rotation_write(struct sr_rotation *rotation, const struct sr_master_keys *master_keys,
                      enum sr_keyring_change change, const char *actor, struct sr_err *err)
{
    static const struct {
        const char *operation;
        const char *done;
    } names[] = {
        [SR_KEYRING_REWRAP] = {"keys.rewrap", "keyring rewrapped with a new master key"},
        [SR_KEYRING_ROTATE] = {"keys.rotate", "data key rotated"},
        [SR_KEYRING_DESTROY] = {"keys.destroy", "previous data keys destroyed"},
    };
    const struct sr_datadir *dir = rotation->options.dir;
    struct sr_keyring_metadata info;
    char detail[128];
    sr_keyring_metadata(dir->keyring, &info);
    const struct sr_key_metadata *previous =
        change == SR_KEYRING_REWRAP
            ? &info.master_key
            : &info.data_keys[change == SR_KEYRING_ROTATE ? info.count - 1 : 0];
    (void)snprintf(detail, sizeof(detail), "kind=%s node=%s previous=%s",
                   change == SR_KEYRING_REWRAP ? "master" : "data", rotation->config->name,
                   previous->check);
    const char *path = SR_PATH(dir->path, SR_FILE_KEYRING);
    SR_TRY(audit(rotation, names[change].operation, detail, actor, err));
    int status = sr_keyring_change(dir->keyring, path, master_keys, change, err);
    if (status == SR_OK) {
        sr_log(SR_LOG_INFO, "encryption", names[change].done, "actor=\"%s\" previous=%s", actor,
               previous->check);
    } else {
        sr_err_prefix(
            err, "the keyring may or may not have changed: keep all master keys, and try again");
        (void)audit(rotation, "keys.failed", detail, actor, NULL);
    }
    return status;
}

/* An unchanged key is an error, since the operator's next step destroys it. The exception is a node
 * that has just rewrapped automatically because its key was due. */
static int handle_unchanged_key(struct sr_rotation *rotation, const char *actor, struct sr_err *err)
{
    if (actor == rotation->config->name) { /* same pointer: an automatic rotation */
        return sr_err_set(err, SR_NOT_FOUND,
                          "the master key is overdue, and its source provides no new one");
    }
    if (sr_clock_monotonic_ms() < atomic_exchange(&rotation->rewrapped_until_ms, 0)) {
        return SR_OK;
    }
    return sr_err_set(
        err, SR_NOT_FOUND,
        "master key unchanged: it is still the first key of its source; put a new one before it. "
        "If the node reads it as a systemd credential, then restart the node");
}

/* The source is queried twice, because one that generates a key on each call would lock the node
 * out. */
int sr_master_key_rewrap(struct sr_rotation *rotation, const char *actor, struct sr_err *err)
{
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *master_keys = NULL;
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *again = NULL;
    size_t position = 0;
    SR_TRY(fetch_master_keys(rotation, &master_keys, err));
    if (sr_keyring_find_master_key(rotation->options.dir->keyring, master_keys, &position, err) ==
            SR_OK &&
        position == 0) {
        return handle_unchanged_key(rotation, actor, err);
    }
    SR_TRY(fetch_master_keys(rotation, &again, err));
    if (CRYPTO_memcmp(master_keys->keys[0], again->keys[0], SR_KEY_BYTES) != 0) {
        return sr_err_set(err, SR_KEY, "the source returns a different master key each time");
    }
    SR_TRY(sr_rotation_write(rotation, master_keys, SR_KEYRING_REWRAP, actor, err));
    /* Under the mutex, because an operator's request for the same key may be waiting for it. */
    if (actor == rotation->config->name) {
        rotation->rewrapped_until_ms = sr_clock_monotonic_ms() + SR_DAY_MS;
    }
    return SR_OK;
}

static int rewrap_if_changed(struct sr_rotation *rotation, struct sr_err *err)
{
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *master_keys = NULL;
    size_t position = 0;
    SR_TRY(fetch_master_keys(rotation, &master_keys, err));
    SR_TRY(sr_keyring_find_master_key(rotation->options.dir->keyring, master_keys, &position, err));
    if (position != 0) {
        SR_TRY(sr_master_key_rewrap(rotation, "a local command", err));
    }
    return SR_OK;
}

/* Succeeds without a change if the first key is in use, so that a request can be repeated. */
static int rewrap_on_request(struct sr_rotation *rotation, struct sr_err *err)
{
    pthread_mutex_lock(&rotation->rotate_mutex);
    int status = rewrap_if_changed(rotation, err);
    pthread_mutex_unlock(&rotation->rotate_mutex);
    return status;
}

int sr_master_key_serve_request(struct sr_rotation *rotation, struct sr_err *err)
{
    const char *dir = rotation->options.dir->path;
    if (!sr_rewrap_request_is_pending(dir)) {
        return SR_NOT_FOUND;
    }
    int status = rewrap_on_request(rotation, err);
    struct sr_err failure = {0};
    if (sr_rewrap_request_finish(dir, status == SR_OK ? NULL : err->text, &failure) != SR_OK) {
        *err = failure;
        return failure.status;
    }
    return status == SR_OK ? SR_OK : SR_REJECTED;
}

/* Reports since when this node has used its master key, unless the cluster knows the key.
 * The key then keeps its age if any member uses it again. */
static void report_age(struct sr_rotation *rotation)
{
    struct sr_store *store = rotation->options.store;
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    struct sr_keyring_metadata info;
    sr_keyring_metadata(rotation->options.dir->keyring, &info);
    if (!state->policy->enabled || sr_store_feature_level(store) < SR_LEVEL_MASTER_KEY_AGES ||
        info.master_key.since_ms == 0 || sr_clock_monotonic_ms() < rotation->age_report_due_ms ||
        sr_audit_master_key_since_ms(state, info.master_key.check) != 0) {
        return;
    }
    Strongroom__V1__MasterKeyAge age = STRONGROOM__V1__MASTER_KEY_AGE__INIT;
    age.fingerprint = info.master_key.check;
    age.since_ms = info.master_key.since_ms;
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(NOTE_MASTER_KEY, note_master_key, &age);
    if (sr_proposer_propose(rotation->options.proposer, SR_COMMAND(AUDIT, audit, &change),
                            rotation->config->name, SR_REQUEST_TIMEOUT_MS) == SR_API_TIMED_OUT) {
        rotation->age_report_due_ms = sr_clock_monotonic_ms() + AGE_REPORT_PAUSE_MS;
    }
}

/* An automatic rotation accepts a new master key only from a source that also has the current one.
 * Any other source may be a mistake. */
int sr_master_key_maintain(struct sr_rotation *rotation, struct sr_err *err)
{
    report_age(rotation);
    if (!sr_rotation_is_due(rotation, SR_MASTER_KEY)) {
        return SR_OK;
    }
    SR_TRY(sr_rotation_check_source(rotation, err));
    return sr_rotation_rotate(rotation, SR_MASTER_KEY, rotation->config->name, err);
}
