/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds a segment key by its tag, or adds a random one.
 */
#include "node/backup/audit/segment_key.h"

#include "base/secret.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"
#include "storage/state/audit/audit.h"
#include "storage/state/cluster/cluster.h"

_Static_assert(SR_AUDIT_KEY_TAG_BYTES == 2 * SR_KEY_ID_BYTES, "a tag consists of two IDs");

/* Copies the key for @tag to @ret. Returns false if there is none. */
static bool find_key(struct sr_store *store, struct sr_bytes tag, uint64_t last_entry,
                     uint8_t ret[SR_KEY_BYTES])
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    const Strongroom__V1__AuditSegmentKey *found = NULL;
    for (size_t i = 0; i < state->n_segment_keys; i++) {
        const Strongroom__V1__AuditSegmentKey *key = state->segment_keys[i];
        /* A retired key is dropped when its last entry expires, so it must encrypt no later one. */
        bool is_usable = key->last_entry == 0 || last_entry <= key->last_entry;
        /* A full list must not stop the moves, or the database would fill up. */
        if (is_usable &&
            (sr_bytes_equal(sr_bytes_from(key->tag), tag) || i + 1 == SR_AUDIT_SEGMENT_KEYS_MAX)) {
            found = key;
        }
    }
    if (found != NULL) {
        memcpy(ret, found->key.data, SR_KEY_BYTES);
    }
    return found != NULL;
}

static void propose_key(const struct sr_backup_context *context, const uint8_t bytes[SR_KEY_BYTES],
                        struct sr_bytes tag)
{
    Strongroom__V1__AuditSegmentKey key = STRONGROOM__V1__AUDIT_SEGMENT_KEY__INIT;
    key.key = sr_binary_from((struct sr_bytes){bytes, SR_KEY_BYTES});
    key.tag = sr_binary_from(tag);
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(ADD_SEGMENT_KEY, add_segment_key, &key);
    (void)context->env.audit(context->env.arg, &change); /* the state shows the outcome */
}

/* Whether entries were moved below feature level 2, and the audit state has no key for them. */
static bool lacks_first_key(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    return state->n_moved > 0 && state->n_segment_keys == 0;
}

void sr_segment_key_adopt(const struct sr_backup_context *context)
{
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    if (sr_store_feature_level(context->store) < SR_LEVEL_MOVED_ENTRIES ||
        !lacks_first_key(context->store) ||
        sr_store_backup_secret(context->store, &secret, &(struct sr_err){0}) != SR_OK) {
        return;
    }
    const uint8_t no_tag[SR_AUDIT_KEY_TAG_BYTES] = {0}; /* so no later segment uses this key */
    propose_key(context, secret->wrapping_key, (struct sr_bytes){no_tag, sizeof(no_tag)});
}

int sr_segment_key_get(const struct sr_backup_context *context, uint64_t last_entry,
                       struct sr_backup_secret **ret, struct sr_err *err)
{
    if (sr_store_feature_level(context->store) < SR_LEVEL_MOVED_ENTRIES) {
        return sr_store_backup_secret(context->store, ret, err);
    }
    if (lacks_first_key(context->store)) {
        return sr_err_set(err, SR_AGAIN, "the cluster has not stored the key of earlier segments");
    }
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_TRY(sr_store_backup_secret(context->store, &secret, err));
    uint8_t ids[SR_AUDIT_KEY_TAG_BYTES];
    memcpy(ids, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    memcpy(ids + SR_KEY_ID_BYTES, context->recovery_keys_id, SR_KEY_ID_BYTES);
    struct sr_bytes tag = {ids, sizeof(ids)};
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    SR_AUTO_WIPE(packed);
    memcpy(packed, secret->signing_seed, SR_SIGNING_BYTES);
    if (!find_key(context->store, tag, last_entry, packed + SR_SIGNING_BYTES)) {
        sr_random_bytes(packed + SR_SIGNING_BYTES, SR_KEY_BYTES);
        propose_key(context, packed + SR_SIGNING_BYTES, tag);
        if (!find_key(context->store, tag, last_entry, packed + SR_SIGNING_BYTES)) {
            return sr_err_set(err, SR_AGAIN, "the cluster has not stored a key for the segment");
        }
    }
    return sr_backup_secret_unpack(packed, ret, err);
}
