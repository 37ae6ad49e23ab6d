/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the keys, and computes when each is due for rotation.
 */
#include "node/encryption/key_list.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/encryption/internal.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/backups.h"

/* A key from further in the future was dated by a wrong clock, and is due. */
#define FUTURE_MS_MAX (UINT64_C(30) * 86400000)

/* Reduces @limit by up to a tenth, so that members created together do not rotate together. */
static uint64_t apply_jitter(const struct sr_rotation *rotation, uint64_t limit)
{
    return limit - limit * (rotation->options.dir->member_id % 1000) / 10000;
}

static uint64_t due_at(uint64_t created_ms, uint64_t age_ms)
{
    struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
    if (created_ms == 0 || age_ms == 0) {
        return 0;
    }
    return created_ms > now.latest_ms + FUTURE_MS_MAX ? now.earliest_ms - 1 : created_ms + age_ms;
}

static struct sr_key_info *add_key(struct sr_key_list *list, enum sr_key_kind kind,
                                   const char *source, const struct sr_key_metadata *info)
{
    struct sr_key_info *key = &list->keys[list->count++];
    *key = (struct sr_key_info){
        .kind = kind, .source = source, .id = info->id, .created_ms = info->since_ms};
    memcpy(key->fingerprint, info->check, sizeof(info->check));
    return key;
}

static void list_keyring(struct sr_rotation *rotation, struct sr_key_list *list)
{
    const struct sr_config *config = rotation->config;
    struct sr_master_key_source source = sr_config_master_key(config);
    struct sr_keyring_metadata info;
    sr_keyring_metadata(rotation->options.dir->keyring, &info);
    /* A retired key that is put back is not new, although the keyring dates it by that rewrap. */
    SR_SHARED const Strongroom__V1__AuditState *audit = sr_store_audit(rotation->options.store);
    uint64_t first_ms = sr_audit_master_key_since_ms(audit, info.master_key.check);
    if (first_ms != 0 && first_ms < info.master_key.since_ms) {
        info.master_key.since_ms = first_ms;
    }
    struct sr_key_info *key =
        add_key(list, SR_MASTER_KEY, sr_master_key_setting(&source), &info.master_key);
    key->due_ms = due_at(key->created_ms, config->policy.encryption.master_key_max_age_ms);
    key->blocker = list->blockers[SR_MASTER_KEY].text;

    key = add_key(list, SR_DATA_KEY, "keyring", &info.data_keys[info.count - 1]);
    key->due_ms = due_at(key->created_ms,
                         apply_jitter(rotation, config->policy.encryption.data_key_max_age_ms));
    key->uses = sr_uses_count(rotation);
    bool is_reencrypted = sr_store_oldest_key(rotation->options.store) == key->id;
    uint64_t erased_ms = sr_uses_erased_ms(rotation, key->id);
    key->has_erased_values = erased_ms != 0;
    uint64_t erasure_due_ms = due_at(
        erased_ms, apply_jitter(rotation, config->policy.encryption.data_key_erasure_delay_ms));
    if (erasure_due_ms != 0 && (key->due_ms == 0 || erasure_due_ms < key->due_ms)) {
        key->due_ms = erasure_due_ms;
    }
    for (size_t i = info.count - 1; i-- > 0;) {
        key = add_key(list, SR_DATA_KEY, "keyring", &info.data_keys[i]);
        key->has_erased_values = sr_uses_erased_ms(rotation, key->id) != 0;
        key->percent = is_reencrypted ? 100 : atomic_load(&rotation->reencrypt.percent);
        key->state = is_reencrypted ? "retiring" : key->percent == 100 ? "waiting" : "reencrypting";
    }
    key->blocker = list->blockers[SR_DATA_KEY].text;
}

static void list_backup_secrets(struct sr_rotation *rotation, struct sr_key_list *list)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(rotation->options.store);
    if (catalog->epoch > 0) {
        struct sr_key_info *key =
            add_key(list, SR_BACKUP_SECRET_KEY, "cluster",
                    &(struct sr_key_metadata){.since_ms = catalog->secret_created_ms});
        sr_fingerprint(catalog->public_key.data, key->fingerprint);
        key->due_ms =
            due_at(key->created_ms, rotation->config->policy.encryption.backup_secret_max_age_ms);
        key->uses = sr_backup_secret_uses(catalog);
        key->blocker = list->blockers[SR_BACKUP_SECRET_KEY].text;
        for (size_t i = catalog->n_retired_keys; i-- > 0;) {
            key = add_key(list, SR_BACKUP_SECRET_KEY, "cluster", &(struct sr_key_metadata){0});
            key->state = "retired";
            sr_fingerprint(catalog->retired_keys[i]->public_key.data, key->fingerprint);
        }
    }
}

struct sr_key_list *sr_rotation_list(struct sr_rotation *rotation)
{
    struct sr_key_list *list = sr_zalloc(sizeof(*list));
    list->node = rotation->config->name;
    list_keyring(rotation, list);
    list_backup_secrets(rotation, list);
    pthread_mutex_lock(&rotation->mutex);
    memcpy(list->blockers, rotation->blockers, sizeof(list->blockers));
    for (size_t i = 0; i < rotation->recovery_count; i++) {
        list->keys[list->count++] = rotation->recovery[i];
    }
    pthread_mutex_unlock(&rotation->mutex);
    return list;
}

bool sr_rotation_is_due(struct sr_rotation *rotation, enum sr_key_kind kind)
{
    const struct sr_config *config = rotation->config;
    uint64_t uses_max = kind == SR_DATA_KEY
                            ? apply_jitter(rotation, config->policy.encryption.data_key_max_uses)
                            : config->policy.encryption.backup_secret_max_uses;
    SR_AUTO_PTR(sr_free) struct sr_key_list *list = sr_alloc(sizeof(*list));
    bool is_due = false;
    list->count = 0;
    (kind == SR_BACKUP_SECRET_KEY ? list_backup_secrets : list_keyring)(rotation, list);
    uint64_t now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    for (const struct sr_key_info *key = list->keys; key < list->keys + list->count; key++) {
        is_due |= key->kind == kind && ((key->due_ms != 0 && key->due_ms <= now_ms) ||
                                        (uses_max != 0 && key->uses >= uses_max));
    }
    return is_due;
}

void sr_rotation_configure(struct sr_rotation *rotation, const struct sr_config *config)
{
    struct sr_key_info keys[SR_RECOVERY_KEYS_MAX] = {0};
    size_t count = config->backup == NULL ? 0 : config->backup->recovery_keys_count;
    for (size_t i = 0; i < count; i++) {
        struct sr_recovery_public key;
        struct sr_err err;
        keys[i].kind = SR_RECOVERY_KEY;
        keys[i].source = "policy";
        const char *text = config->backup->recovery_keys[i];
        if (sr_recovery_public_parse(text, strlen(text), &key, &err) == SR_OK) {
            (void)snprintf(keys[i].fingerprint, sizeof(keys[i].fingerprint), "%016" PRIx64,
                           sr_get_u64(key.id));
            keys[i].algorithm = key.is_hybrid ? SR_RECOVERY_HYBRID : SR_RECOVERY_X25519;
        }
    }
    pthread_mutex_lock(&rotation->mutex);
    memcpy(rotation->recovery, keys, sizeof(keys));
    rotation->recovery_count = count;
    pthread_mutex_unlock(&rotation->mutex);
    rotation->config = config;
}
