/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the replicated audit state: the settings under which entries are recorded, and how much
 * of the audit log's hash chain has left the database.
 *
 * Entries leave in two ways. A prune drops those whose retention has expired. A move drops those
 * that were uploaded to the backup targets, where they expire later. Both bring a prune record,
 * which is a signed statement of the last affected entry and its hash. The state keeps two:
 *
 * - expiry_record marks the last entry that has expired;
 * - prune_record marks the last entry that has left the database, and is never the earlier one.
 *
 * Every entry between them must be at the targets, so a lost one cannot pass for an expired one
 * (decision 0093).
 *
 * The settings are a copy of the policy's. A restore can combine this log with another policy, and
 * the entry for that change must still state the previous settings (decision 0208).
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/audit/checkpoint.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/keyring.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/audit/audit.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/core/context.h"

/* Moved entries expire in groups, each of which spans this fraction of the retention. The state
 * then needs one hash for each group, and not for each move. */
#define MOVED_GROUPS 128
/* If nothing expires for a long time, the last group grows instead of the state. */
#define MOVED_GROUPS_MAX ((size_t)2 * MOVED_GROUPS)
/* Five members that each get their own key every month fill this in eight years. */
#define MASTER_KEYS_MAX 512

/* ---- The audit state ---- */

static bool is_valid_key(const Strongroom__V1__AuditSegmentKey *key)
{
    return key->key.len == SR_KEY_BYTES && key->tag.len == SR_AUDIT_KEY_TAG_BYTES;
}

int sr_audit_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err)
{
    const Strongroom__V1__AuditState *state =
        sr_system_record_unpack(system_record, &strongroom__v1__audit_state__descriptor);
    /* Epoch 0 stands for a store without an audit state, and readers use the policy without a test
     * for NULL. */
    bool is_valid = state != NULL && state->epoch > 0 && state->policy != NULL;
    for (size_t i = 0; is_valid && i < state->n_segment_keys; i++) {
        is_valid = i < SR_AUDIT_SEGMENT_KEYS_MAX && is_valid_key(state->segment_keys[i]);
    }
    if (is_valid) {
        system_record->epoch = state->epoch;
        system_record->cached.is_audit_enabled = state->policy->enabled != 0;
        /* A restored state keeps the previous cluster's ID until the restore has written its
         * entry. */
        system_record->cached.is_audit_restored = state->cluster_id != store->options.cluster_id;
    }
    return is_valid ? SR_OK : sr_err_set(err, SR_CORRUPT, "audit state: malformed");
}

uint64_t sr_store_audit_epoch(const struct sr_store *store)
{
    return atomic_load(&store->record_epochs[SR_SYSTEM_AUDIT]);
}

const Strongroom__V1__AuditState *sr_store_audit(struct sr_store *store)
{
    return sr_system_record_message(store, SR_SYSTEM_AUDIT);
}

/* A record is empty until the first removal. The zero link is then right, because it precedes the
 * first entry. Apply stores only records that it could open, so no error is expected here. */
static struct sr_audit_link link_of(ProtobufCBinaryData document)
{
    struct sr_audit_prune_record record;
    struct sr_err err = {0};
    return document.len > 0 && sr_audit_prune_record_open(document, &record, &err) == SR_OK
               ? record.base
               : (struct sr_audit_link){0};
}

struct sr_audit_span sr_audit_moved_span(const Strongroom__V1__AuditState *state)
{
    return (struct sr_audit_span){link_of(state->expiry_record), link_of(state->prune_record)};
}

struct sr_audit_span sr_store_audit_moved(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    return sr_audit_moved_span(state);
}

/* The key in the audit state never changes, and is in every full backup and on the disk of every
 * former member. The backup secret is in no backup, and changes after each removal and takeover. So
 * with both, no old copy reveals the salts of later blocks (decision 0511). */
int sr_audit_salt_key(struct sr_store *store, uint8_t ret[SR_AUDIT_SALT_KEY_BYTES],
                      struct sr_err *err)
{
    const struct sr_system_record *audit = store->system_records[SR_SYSTEM_AUDIT];
    const struct sr_system_record *catalog = store->system_records[SR_SYSTEM_CATALOG];
    const Strongroom__V1__AuditState *state = audit != NULL ? audit->message : NULL;
    uint8_t keys[SR_AUDIT_SALT_KEY_BYTES + SR_BACKUP_SECRET_BYTES] = {0};
    SR_AUTO_WIPE(keys);
    /* sr_audit_state_check does not validate this field. */
    if (state != NULL && state->salt_key.len == SR_AUDIT_SALT_KEY_BYTES) {
        memcpy(keys, state->salt_key.data, SR_AUDIT_SALT_KEY_BYTES);
    }
    /* A member of release 0.9.0 must compute the same block. */
    if (catalog == NULL || sr_apply_feature_level(store) < SR_LEVEL_RENEWED_SALTS) {
        memcpy(ret, keys, SR_AUDIT_SALT_KEY_BYTES);
        return SR_OK;
    }
    memcpy(keys + SR_AUDIT_SALT_KEY_BYTES, catalog->secret->bytes, SR_BACKUP_SECRET_BYTES);
    return sr_sha256((struct sr_bytes){keys, sizeof(keys)}, ret, err);
}

/* Replaces the state with @next, a shallow copy that may point to the stack, because it is packed
 * here. Other threads may still read the old version, and notice the new one by its epoch. */
static int install(struct sr_store *store, Strongroom__V1__AuditState next, struct sr_err *err)
{
    next.epoch++;
    next.cluster_id = store->options.cluster_id;
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    struct sr_system_record *system_record =
        sr_system_record_new(sr_message_append(&packed, &next.base), NULL);
    /* This call is needed to set the epoch and the cached fields. The bytes were just packed, so
     * only a bug can make it fail. */
    sr_check(sr_audit_state_check(store, system_record, err) == SR_OK);
    return sr_system_record_install(store, store->apply_context->hash, SR_SYSTEM_AUDIT,
                                    system_record, err);
}

int sr_audit_inherit(struct sr_store *store, uint64_t *ret_cluster_id, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__AuditState *state =
        sr_system_record_current(store, SR_SYSTEM_AUDIT);
    *ret_cluster_id = state->cluster_id;
    Strongroom__V1__AuditState next = *state;
    next.expired = 0; /* the records and their dates may now be those of another time */
    uint8_t random[SR_AUDIT_SALT_KEY_BYTES];
    if (next.salt_key.len == 0) {
        /* This runs before the cluster has other members, so it need not be deterministic. */
        sr_random_bytes(random, sizeof(random));
        next.salt_key = (ProtobufCBinaryData){sizeof(random), random};
    }
    return install(store, next, err);
}

/* ---- The policy ---- */

static bool is_same_policy(const Strongroom__V1__AuditPolicy *a,
                           const Strongroom__V1__AuditPolicy *b)
{
    bool is_same = a->enabled == b->enabled && a->retention_ms == b->retention_ms &&
                   a->n_read_prefixes == b->n_read_prefixes && a->has_patterns == b->has_patterns;
    for (size_t i = 0; is_same && i < a->n_read_prefixes; i++) {
        is_same = strcmp(a->read_prefixes[i], b->read_prefixes[i]) == 0;
    }
    return is_same;
}

void sr_audit_update_metrics(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    sr_gauge_set(&store->metrics.audit_enabled, state->policy->enabled);
}

/* Adds the settings that end with this entry. A search can then report which periods were not
 * audited, even after older entries have expired (decision 0132). */
static void describe_previous(struct sr_audit_context *audit,
                              const Strongroom__V1__AuditPolicy *policy)
{
    sr_audit_detail(&audit->description, "was_enabled", "%d", policy->enabled != 0);
    sr_audit_detail(&audit->description, "was_authenticated", "%d", audit->is_authenticated);
    if (policy->has_patterns) {
        sr_audit_detail(&audit->description, "had_patterns", "1");
    }
    for (size_t i = 0; i < policy->n_read_prefixes; i++) {
        sr_audit_detail_text(&audit->description, "was_read_prefix", policy->read_prefixes[i]);
    }
}

int sr_audit_set_policy(struct sr_store *store, const Strongroom__V1__AuditPolicy *requested,
                        const uint8_t random[SR_AUDIT_SALT_KEY_BYTES], uint64_t max_staleness_ms,
                        struct sr_err *err)
{
    static const char operation[] = "audit.replace";
    struct sr_audit_context *audit = store->apply_context->audit;
    SR_SHARED const Strongroom__V1__AuditState *state =
        sr_system_record_current(store, SR_SYSTEM_AUDIT);
    Strongroom__V1__AuditPolicy policy = STRONGROOM__V1__AUDIT_POLICY__INIT;
    /* The other settings have no effect while auditing is disabled, so they count as no change. */
    policy = requested->enabled ? *requested : policy;
    audit->skip_entry = is_same_policy(state->policy, &policy);
    if (audit->skip_entry) {
        return SR_OK;
    }
    sr_buf_append(&audit->description.operation, operation, strlen(operation));
    /* sr_audit_describe omits booleans that are false, so the entry would not show this
     * otherwise. */
    if (!policy.enabled) {
        sr_audit_detail(&audit->description, "enabled", "0");
    }
    sr_audit_describe(&audit->description, &policy.base);
    describe_previous(audit, state->policy);
    /* A lagging node can serve reads under the previous settings for this long. */
    sr_audit_detail(&audit->description, "max_staleness_ms", "%" PRIu64, max_staleness_ms);

    Strongroom__V1__AuditState next = *state;
    if (next.salt_key.len == 0) {
        /* The secret salt keeps published hashes from confirming a guess of the entries. Its key
         * comes from the command, because all members need the same one. */
        next.salt_key = sr_binary_from((struct sr_bytes){random, SR_AUDIT_SALT_KEY_BYTES});
    }
    next.policy = &policy;
    /* This is the epoch that install assigns. Open watches are checked again when it changes. */
    next.policy_epoch = next.epoch + 1;
    /* A pending report of expiry (see prune) may have been computed for a shorter retention. */
    next.expired = 0;
    return install(store, next, err);
}

/* ---- The keys of moved entries ---- */

/* Members can race to add a key for the same tag, and then all use the first one. */
static int add_segment_key(struct sr_store *store, Strongroom__V1__AuditState next,
                           const Strongroom__V1__AuditSegmentKey *requested, struct sr_err *err)
{
    size_t count = next.n_segment_keys;
    store->apply_context->audit->skip_entry = true; /* the rotation that causes it has an entry */
    if (sr_apply_feature_level(store) < SR_LEVEL_MOVED_ENTRIES || !next.policy->enabled ||
        !is_valid_key(requested) || count == SR_AUDIT_SEGMENT_KEYS_MAX ||
        (count > 0 && sr_bytes_equal(sr_bytes_from(next.segment_keys[count - 1]->tag),
                                     sr_bytes_from(requested->tag)))) {
        return SR_OK;
    }
    SR_AUTO_PTR(sr_free)
    Strongroom__V1__AuditSegmentKey **keys = sr_alloc((count + 1) * sizeof(*keys));
    Strongroom__V1__AuditSegmentKey retired;
    Strongroom__V1__AuditSegmentKey added = STRONGROOM__V1__AUDIT_SEGMENT_KEY__INIT;
    for (size_t i = 0; i < count; i++) {
        keys[i] = next.segment_keys[i];
    }
    if (count > 0) {
        /* A member may still be uploading a segment with this key, but has read it already. */
        retired = *keys[count - 1];
        retired.last_entry = store->apply.audit.head.number;
        keys[count - 1] = &retired;
    }
    added.key = requested->key;
    added.tag = requested->tag;
    keys[count] = &added;
    next.segment_keys = keys;
    next.n_segment_keys = count + 1;
    return install(store, next, err);
}

/* Removes from @next the retired keys whose entries are all at or before the entry @expired. */
static void drop_segment_keys(Strongroom__V1__AuditState *next, uint64_t expired)
{
    while (next->n_segment_keys > 1 && next->segment_keys[0]->last_entry <= expired) {
        next->segment_keys++;
        next->n_segment_keys--;
    }
}

/* ---- The ages of master keys ---- */

uint64_t sr_audit_master_key_since_ms(const Strongroom__V1__AuditState *state,
                                      const char *fingerprint)
{
    for (size_t i = 0; i < state->n_master_keys; i++) {
        if (strcmp(state->master_keys[i]->fingerprint, fingerprint) == 0) {
            return state->master_keys[i]->since_ms;
        }
    }
    return 0;
}

/* The first report of a key counts, because any later one may follow its return. */
static int note_master_key(struct sr_store *store, Strongroom__V1__AuditState next,
                           const Strongroom__V1__MasterKeyAge *requested, struct sr_err *err)
{
    store->apply_context->audit->skip_entry = true; /* the rewrap has an entry */
    if (sr_apply_feature_level(store) < SR_LEVEL_MASTER_KEY_AGES || !next.policy->enabled ||
        requested->since_ms == 0 || strlen(requested->fingerprint) != SR_KEY_CHECK_CHARS ||
        sr_audit_master_key_since_ms(&next, requested->fingerprint) != 0) {
        return SR_OK;
    }
    Strongroom__V1__MasterKeyAge *keys[MASTER_KEYS_MAX];
    Strongroom__V1__MasterKeyAge added = STRONGROOM__V1__MASTER_KEY_AGE__INIT;
    size_t count = next.n_master_keys < MASTER_KEYS_MAX ? next.n_master_keys : MASTER_KEYS_MAX - 1;
    for (size_t i = 0; i < count; i++) {
        keys[i] = next.master_keys[next.n_master_keys - count + i];
    }
    added.fingerprint = requested->fingerprint;
    added.since_ms = requested->since_ms;
    keys[count] = &added;
    next.master_keys = keys;
    next.n_master_keys = count + 1;
    return install(store, next, err);
}

/* ---- Pruning ---- */

/* A prune record names its own signer, so a valid signature alone does not show that this cluster
 * has made it. Only the current key counts. A record that races with a rotation is ignored, and a
 * later attempt signs a new one. */
static bool is_our_key(const struct sr_store *store, const uint8_t key[SR_SIGNING_BYTES])
{
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    return sr_bytes_equal(sr_bytes_from(catalog->public_key),
                          (struct sr_bytes){key, SR_SIGNING_BYTES});
}

static bool is_single_member(const struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    return membership->n_members == 1;
}

/* Sets @ret to whether a block in the database ends at @link. With any other link as its base, the
 * rest of the chain could no longer be verified. */
static int is_on_chain(struct sr_store *store, const struct sr_audit_link *link, bool *ret,
                       struct sr_err *err)
{
    struct sr_view *view = sr_writer_view(store);
    if (view->open_status != SR_OK) {
        return sr_view_failed(view, err);
    }
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    int status = sr_audit_seek(&cursor, link->number, err);
    *ret = status == SR_OK && sr_audit_link_equal(&cursor.at, link);
    return status;
}

/* How many groups of moved entries end at or before the entry @number. */
static size_t count_moved(const Strongroom__V1__AuditState *state, uint64_t number)
{
    size_t count = 0;
    while (count < state->n_moved && state->moved[count]->number <= number) {
        count++;
    }
    return count;
}

/* Whether @link ends a group of moved entries. The state has no other hashes of those entries. */
static bool ends_moved(const Strongroom__V1__AuditState *state, const struct sr_audit_link *link)
{
    size_t count = count_moved(state, link->number);
    const Strongroom__V1__AuditMoved *last = count > 0 ? state->moved[count - 1] : NULL;
    return last != NULL && last->number == link->number &&
           sr_bytes_equal(sr_bytes_from(last->hash),
                          (struct sr_bytes){link->hash, sizeof(link->hash)});
}

/* One wrong clock must not wipe out the log, so a prune takes a report by one member, and then a
 * confirmation by a different one, at most up to the reported entry. A cluster of one member has no
 * second clock. It still reports first, because only a report can be withdrawn. */
static bool confirms_report(struct sr_store *store, const Strongroom__V1__AuditState *state,
                            uint64_t member_id, uint64_t last_entry)
{
    if (is_single_member(store)) {
        return last_entry <= state->expired ||
               sr_apply_feature_level(store) < SR_LEVEL_MOVED_ENTRIES;
    }
    return last_entry <= state->expired && member_id != state->expired_by;
}

static int report_expiry(struct sr_store *store, Strongroom__V1__AuditState next,
                         const Strongroom__V1__AuditPrune *requested, uint64_t last_entry,
                         struct sr_err *err)
{
    next.expired = last_entry;
    next.expired_by = requested->member_id;
    if (sr_apply_feature_level(store) >= SR_LEVEL_MOVED_ENTRIES) {
        next.expiry_reports++;
        next.expired_revision = requested->revision;
    }
    return install(store, next, err);
}

int64_t sr_audit_expiring_revision(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__AuditState *state =
        sr_system_record_current(store, SR_SYSTEM_AUDIT);
    return state->expired > 0 ? state->expired_revision : 0;
}

int sr_audit_withdraw_expiry(struct sr_store *store, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__AuditState *state =
        sr_system_record_current(store, SR_SYSTEM_AUDIT);
    if (sr_apply_feature_level(store) < SR_LEVEL_MOVED_ENTRIES || state->expired == 0) {
        return SR_OK;
    }
    Strongroom__V1__AuditState next = *state;
    next.expired = 0;
    return install(store, next, err);
}

static int prune(struct sr_store *store, Strongroom__V1__AuditState next,
                 const Strongroom__V1__AuditPrune *requested,
                 const struct sr_audit_prune_record *prune_record, struct sr_err *err)
{
    if (!confirms_report(store, &next, requested->member_id, prune_record->base.number)) {
        return report_expiry(store, next, requested, prune_record->base.number, err);
    }
    store->apply_context->audit->skip_entry = false;
    /* If only moved entries expire, the start of the chain in the database must not move back. */
    if (prune_record->base.number >= store->apply.audit.base.number) {
        store->apply.audit.base = prune_record->base;
        next.prune_record = requested->prune_record;
    }
    size_t expired_groups = count_moved(&next, prune_record->base.number);
    next.n_moved -= expired_groups;
    next.moved = next.n_moved > 0 ? next.moved + expired_groups : NULL;
    drop_segment_keys(&next, prune_record->base.number);
    next.expiry_record = requested->prune_record;
    next.expired = 0;
    return install(store, next, err);
}

/* A move depends on no clock and loses no entry, so one member decides it. Apply cannot contact the
 * backup targets, and trusts that member to have uploaded the entries. */
static int move(struct sr_store *store, Strongroom__V1__AuditState next,
                const Strongroom__V1__AuditPrune *requested,
                struct sr_audit_prune_record *prune_record, struct sr_err *err)
{
    Strongroom__V1__AuditMoved *groups[MOVED_GROUPS_MAX];
    Strongroom__V1__AuditMoved group = STRONGROOM__V1__AUDIT_MOVED__INIT;
    /* The span is a divisor below, so it must not be 0. */
    uint64_t span_ms = next.policy->retention_ms / MOVED_GROUPS + 1;
    size_t count = 0;
    for (; count < next.n_moved && count < MOVED_GROUPS_MAX; count++) {
        groups[count] = next.moved[count];
    }
    group.number = prune_record->base.number;
    group.hash = (ProtobufCBinaryData){SR_AUDIT_HASH_BYTES, prune_record->base.hash};
    group.newest_ms = requested->newest_ms;
    uint64_t last_ms = count > 0 ? groups[count - 1]->newest_ms : 0;
    /* The new group absorbs the last one. It gets the later time, so that no entry expires
     * early. */
    if (count == MOVED_GROUPS_MAX ||
        (count > 0 && last_ms / span_ms == group.newest_ms / span_ms)) {
        group.newest_ms = last_ms > group.newest_ms ? last_ms : group.newest_ms;
        count--;
    }
    /* A pending report of expiry may now lie inside the new group. A second member prunes only up
     * to the report, and moved entries only in whole groups, so it could never confirm that
     * report. */
    if (count == 0 || next.expired > groups[count - 1]->number) {
        next.expired = 0;
    }
    groups[count] = &group;
    next.moved = groups;
    next.n_moved = count + 1;
    /* Checkpoints sign this hash, with which a search verifies the indexes of the moved entries. */
    next.index_hash = requested->index_hash;
    next.prune_record = requested->prune_record;
    store->apply.audit.base = prune_record->base;
    store->apply_context->audit->skip_entry = false;
    return install(store, next, err);
}

/* Whether the proposer of a prune has examined its entries under the current legal holds and
 * policy, and has begun after the last report (decision 0406). It may have been behind the cluster,
 * or any of these may have changed since. */
static bool is_examination_current(struct sr_store *store, const Strongroom__V1__AuditState *state,
                                   const Strongroom__V1__AuditPrune *requested)
{
    struct sr_retention retention = sr_retention_in(store->system_records[SR_SYSTEM_POLICY]);
    return sr_apply_feature_level(store) < SR_LEVEL_MOVED_ENTRIES ||
           (requested->expiry_reports == state->expiry_reports &&
            requested->holds_digest == sr_hold_set_summary(retention.holds).digest &&
            retention.policy != NULL && requested->policy_version == retention.policy->version);
}

/* Prunes or moves entries. An invalid or outdated prune record changes nothing. It is not an error,
 * because members propose records independently, and an error would stop every node. */
static int apply_prune_record(struct sr_store *store, const Strongroom__V1__AuditState *state,
                              const Strongroom__V1__AuditPrune *requested, bool is_move,
                              struct sr_err *err)
{
    struct sr_audit_context *audit = store->apply_context->audit;
    struct sr_audit_prune_record prune_record;
    int status = SR_OK;
    /* While auditing is disabled, the state has no retention, and a removal would get no entry. */
    bool is_valid =
        state->policy->enabled && (is_move || is_examination_current(store, state, requested)) &&
        sr_audit_prune_record_open(requested->prune_record, &prune_record, err) == SR_OK &&
        is_our_key(store, prune_record.signer);
    if (is_valid && prune_record.base.number > store->apply.audit.base.number) {
        status = is_on_chain(store, &prune_record.base, &is_valid, err);
    } else {
        /* These entries have left the database already. They can still expire, but cannot be moved
         * again. */
        is_valid = is_valid && !is_move && ends_moved(state, &prune_record.base);
    }
    /* Only an actual removal is audited. prune and move clear this flag when they make one. */
    audit->skip_entry = true;
    SR_TRY(status);
    if (!is_valid) {
        return SR_OK;
    }
    /* A verifier searches the chain for the entry with exactly this detail, to confirm that the
     * removal was itself audited. */
    sr_buf_append(&audit->description.detail, prune_record.detail, strlen(prune_record.detail));
    return is_move ? move(store, *state, requested, &prune_record, err)
                   : prune(store, *state, requested, &prune_record, err);
}

int sr_audit_execute(struct sr_store *store, const Strongroom__V1__AuditChange *command,
                     struct sr_err *err)
{
    if (command->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE_EVENT) {
        return SR_OK; /* it has no effect besides its entry */
    }
    SR_SHARED const Strongroom__V1__AuditState *state =
        sr_system_record_current(store, SR_SYSTEM_AUDIT);
    switch (command->change_case) {
    case STRONGROOM__V1__AUDIT_CHANGE__CHANGE_MOVE:
        return apply_prune_record(store, state, command->move, true, err);
    case STRONGROOM__V1__AUDIT_CHANGE__CHANGE_PRUNE:
        return apply_prune_record(store, state, command->prune, false, err);
    case STRONGROOM__V1__AUDIT_CHANGE__CHANGE_ADD_SEGMENT_KEY:
        return add_segment_key(store, *state, command->add_segment_key, err);
    case STRONGROOM__V1__AUDIT_CHANGE__CHANGE_NOTE_MASTER_KEY:
        return note_master_key(store, *state, command->note_master_key, err);
    default:
        return SR_OK;
    }
}
