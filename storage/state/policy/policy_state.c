/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates, installs, and caches the policy record. It holds the cluster's settings, the actions
 * that wait for a second administrator, the revocations, and the indexes.
 *
 * Every record passes sr_policy_state_check, whether a command has built it or it was loaded. Other
 * code relies on that: it copies lists such as the pending actions into arrays of fixed size, and
 * asserts that the settings can be parsed.
 *
 * The record has two counters. The epoch counts all changes, including each step of an index build.
 * The version counts only changes of the settings, and is 0 without any. Parsing the settings is
 * slow, so a cache repeats that only for a new version.
 */
#include "storage/state/policy/policy_state.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/internal_key.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/pending_action.h"
#include "proto/subject.h"
#include "storage/mvcc/history/retention.h"
#include "storage/policy/index_definition.h"
#include "storage/state/auth/users.h"
#include "storage/state/control/stamp.h"
#include "storage/state/core/context.h"
#include "storage/state/pending/validate.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/issuer_keys.h"
#include "storage/state/policy/suspensions.h"

static uint64_t version_of(const struct sr_system_record *record)
{
    return record != NULL ? record->cached.policy_version : 0;
}

static bool are_valid(Strongroom__V1__PolicySetting *const *settings, size_t count)
{
    struct sr_policy policy;
    int status = sr_policy_unpack(settings, count, &policy, &(struct sr_err){0});
    sr_policy_close(&policy);
    return status == SR_OK;
}

static bool is_valid_action(const Strongroom__V1__PendingAction *action)
{
    /* An action is due when the two are equal, and the remaining time is their unsigned
     * difference. */
    if (action->elapsed_ms > action->grace_period_ms) {
        return false;
    }
    switch (action->kind_case) {
    case SR_ACTION_KIND(POLICY):
        /* A pending policy becomes the record's settings, so it must pass the same checks. */
        return action->policy->n_settings > 0 &&
               are_valid(action->policy->settings, action->policy->n_settings);
    case SR_ACTION_KIND(DISCARD):
        return action->discard->n_manifest_sha256 > 0 || action->discard->has_missing_backups;
    case SR_ACTION_KIND(MERGE):
        return sr_merge_action_is_valid(action->merge);
    case SR_ACTION_KIND(REINSTATE):
        return sr_identity_name_is_valid(action->reinstate->name);
    case SR_ACTION_KIND(DROP_INDEX):
        return action->drop_index[0] != 0;
    case SR_ACTION_KIND(ACCESS):
        return sr_access_action_is_valid(action->access);
    case SR_ACTION_KIND(CREATE_INDEX):
        return sr_index_definition_check(action->create_index, NULL) == SR_OK;
    case SR_ACTION_KIND(RELEASE_HOLD):
        return true; /* checked again when it is carried out */
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        return sr_retention_change_is_valid(action->shorten_retention);
    case SR_ACTION_KIND(PURGE):
        /* Internal keys, such as the chunks of blobs, are no records, and must be out of a purge's
         * reach. */
        return action->purge->key.len > 0 && action->purge->key.len <= SR_HOLD_NAME_BYTES_MAX &&
               !sr_key_is_internal(sr_bytes_from(action->purge->key)) &&
               sr_purge_scope_is_valid(action->purge->scope);
    /* No code could carry out an action of an unknown kind. */
    default:
        break;
    }
    return false;
}

static bool emergencies_are_valid(const Strongroom__V1__PolicyState *state)
{
    bool is_valid = state->n_emergencies <= SR_EMERGENCIES_MAX;
    for (size_t i = 0; is_valid && i < state->n_emergencies; i++) {
        /* An emergency access permits reads below its subject, and an empty one is a prefix of all
         * keys. */
        size_t size = state->emergencies[i]->subject.len;
        is_valid = size > 0 && size <= SR_EMERGENCY_SUBJECT_BYTES_MAX;
    }
    return is_valid;
}

static bool have_same_settings(const Strongroom__V1__PolicyState *a,
                               const Strongroom__V1__PolicyState *b)
{
    bool are_same = a->n_settings == b->n_settings;
    for (size_t i = 0; are_same && i < a->n_settings; i++) {
        are_same = strcmp(a->settings[i]->path, b->settings[i]->path) == 0 &&
                   strcmp(a->settings[i]->value, b->settings[i]->value) == 0;
    }
    return are_same;
}

/* @valid is a state that has passed this check, or NULL. Its settings are not parsed again, because
 * that would take longer than a whole step of an index build. */
static int check_record(struct sr_system_record *record, const Strongroom__V1__PolicyState *valid,
                        struct sr_err *err)
{
    const Strongroom__V1__PolicyState *state =
        sr_system_record_unpack(record, &strongroom__v1__policy_state__descriptor);
    /* Epoch 0 stands for a missing record. The version must fit into half of sr_access_version. */
    bool is_valid =
        state != NULL && state->epoch > 0 && state->version <= UINT32_MAX &&
        (state->version > 0) == (state->n_settings > 0) &&
        state->n_pending <= SR_PENDING_TOTAL_MAX &&
        state->n_finished_purges <= SR_PENDING_ACTIONS_MAX && state->n_revoked <= SR_REVOKED_MAX &&
        state->n_indexes <= SR_INDEXES_MAX && state->n_issuer_keys <= SR_ISSUERS_MAX &&
        state->n_issuer_suspensions <= SR_SUSPENSIONS_MAX && emergencies_are_valid(state);
    if (is_valid && (valid == NULL || !have_same_settings(valid, state))) {
        is_valid = are_valid(state->settings, state->n_settings);
    }
    for (size_t i = 0; is_valid && i < state->n_pending; i++) {
        is_valid = is_valid_action(state->pending[i]);
    }
    for (size_t i = 0; is_valid && i < state->n_indexes; i++) {
        is_valid = sr_index_is_valid(state->indexes[i]);
    }
    for (size_t i = 0; is_valid && i < state->n_issuer_keys; i++) {
        is_valid = sr_issuer_keys_are_valid(state->issuer_keys[i]);
    }
    /* These names are copied into rules of a fixed size. Their number is not limited here, because
     * a takeover must keep all revocations, even beyond the limit for commands. */
    for (size_t i = 0; is_valid && i < state->n_revoked_identities; i++) {
        is_valid = sr_identity_name_is_valid(state->revoked_identities[i]->name);
    }
    if (is_valid) {
        record->epoch = state->epoch;
        record->cached.policy_version = state->version;
    }
    return is_valid ? SR_OK : sr_err_set(err, SR_CORRUPT, "policy: malformed");
}

int sr_policy_state_check(const struct sr_store *store, struct sr_system_record *record,
                          struct sr_err *err)
{
    (void)store;
    return check_record(record, NULL, err);
}

int sr_policy_state_install(struct sr_store *store, Strongroom__V1__PolicyState next,
                            struct sr_err *err)
{
    struct sr_retention current = sr_retention_in(store->system_records[SR_SYSTEM_POLICY]);
    return sr_policy_state_install_holds(store, next, current.holds, err);
}

int sr_policy_state_install_holds(struct sr_store *store, Strongroom__V1__PolicyState next,
                                  struct sr_hold_set *holds, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *before =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    /* This is done here because commands, restores, and promotions all replace settings. */
    Strongroom__V1__IssuerKeys *issuer_keys[SR_ISSUERS_MAX];
    if (!have_same_settings(before, &next)) {
        sr_issuer_keys_follow_settings(&next, issuer_keys);
    }
    struct sr_suspensions suspensions;
    sr_suspensions_follow(before, &next, store->apply.revision, store->apply_context->change_ms,
                          &suspensions);
    next.epoch++;
    /* The legal holds are stored in rows outside of this record. Their count and digest put them
     * into the state hash, and show whether a store has all of those rows. */
    next.hold_count = sr_hold_set_summary(holds).count;
    next.hold_digest = sr_hold_set_summary(holds).digest;
    /* @next borrows the command's memory. Packing gives the record its own copy, which the check
     * unpacks as a restart would. So a state that could not be loaded is never installed. */
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_system_record *record =
        sr_system_record_new(sr_message_append(&packed, &next.base), NULL);
    int status = check_record(record, before, err);
    if (status != SR_OK) {
        sr_system_record_unref(record);
        return status;
    }
    /* Control rows date each change, so that a restore or a promotion does not roll it back. They
     * come from a comparison with the current record, so this precedes the installation. */
    sr_control_stamp_policy(store, before, record->message);
    sr_control_stamp_holds(store, sr_retention_in(store->system_records[SR_SYSTEM_POLICY]).holds,
                           holds);
    record->holds = sr_hold_set_ref(holds);
    return sr_system_record_install(store, store->apply_context->hash, SR_SYSTEM_POLICY, record,
                                    err);
}

static bool has_gap(const Strongroom__V1__PolicyState *state, struct sr_gap gap)
{
    for (size_t i = 0; i < state->n_gaps; i++) {
        if (state->gaps[i]->after == gap.after && state->gaps[i]->until == gap.until) {
            return true;
        }
    }
    return false;
}

int sr_policy_state_keep_gaps(struct sr_store *store, uint64_t last_term, struct sr_err *err)
{
    const struct sr_gap *gaps = store->apply.timeline.gaps;
    last_term = sr_apply_feature_level(store) >= SR_LEVEL_CONTINUED_FEEDS ? last_term : 0;
    bool is_needed = last_term != 0 || gaps[SR_GAPS_MAX - 1].until != 0;
    /* Without a policy record, nothing is retained. */
    if (!is_needed || store->system_records[SR_SYSTEM_POLICY] == NULL) {
        return SR_OK;
    }
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    SR_AUTO_PTR(sr_free)
    Strongroom__V1__RevisionGap **list =
        sr_calloc(old->n_gaps + SR_GAPS_MAX, sizeof(Strongroom__V1__RevisionGap *));
    Strongroom__V1__RevisionGap added[SR_GAPS_MAX];
    Strongroom__V1__PolicyState next = *old;
    next.gaps = list;
    for (size_t i = 0; i < old->n_gaps; i++) {
        list[i] = old->gaps[i];
    }
    for (size_t i = SR_GAPS_MAX; i-- > 0;) { /* the timeline has the newest first */
        if (gaps[i].until != 0 && !has_gap(old, gaps[i])) {
            strongroom__v1__revision_gap__init(&added[i]);
            added[i].after = gaps[i].after;
            added[i].until = gaps[i].until;
            added[i].last_term = i == 0 ? last_term : 0;
            list[next.n_gaps++] = &added[i];
        }
    }
    return next.n_gaps > old->n_gaps ? sr_policy_state_install(store, next, err) : SR_OK;
}

/* For a restore whose old policy is unusable, for example because the keys of its administrators
 * are lost. Revocations and legal holds stay, so that this neither admits a stolen certificate nor
 * frees held records. */
int sr_policy_state_drop_settings(struct sr_store *store, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    /* The leader of the restored cluster then proposes its initial policy
     * (sr_policy_needs_init). */
    next.version = next.cluster_id = 0;
    next.n_settings = next.n_pending = 0;
    return sr_policy_state_install(store, next, err);
}

const Strongroom__V1__PolicyState *sr_store_policy(struct sr_store *store)
{
    return sr_system_record_message(store, SR_SYSTEM_POLICY);
}

uint64_t sr_store_policy_version(struct sr_store *store)
{
    struct sr_system_record *record = sr_system_record_published(store, SR_SYSTEM_POLICY);
    uint64_t version = version_of(record);
    sr_system_record_unref(record);
    return version;
}

bool sr_policy_needs_init(const struct sr_store *store, const Strongroom__V1__PolicyState *state)
{
    /* An inherited state has another cluster's ID. It may lack that cluster's last cancellations,
     * so its grace periods must restart before any action is carried out. */
    return state->version == 0 || state->cluster_id != store->options.cluster_id;
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t first = *(const uint64_t *)a;
    uint64_t second = *(const uint64_t *)b;
    return first < second ? -1 : first > second;
}

static void update(struct sr_policy_cache *cache, const struct sr_system_record *record)
{
    if (cache->epoch == (record != NULL ? record->epoch : 0) &&
        cache->version == version_of(record)) {
        return;
    }
    static const Strongroom__V1__PolicyState none = STRONGROOM__V1__POLICY_STATE__INIT;
    const Strongroom__V1__PolicyState *state = record != NULL ? record->message : &none;
    if (cache->version != state->version) {
        sr_policy_close(&cache->policy);
        sr_check(sr_policy_unpack(state->settings, state->n_settings, &cache->policy,
                                  &(struct sr_err){0}) == SR_OK);
    }
    cache->epoch = state->epoch;
    cache->version = state->version;
    /* Revocations are not settings, and change without a new version. So these lists are rebuilt
     * for each epoch. */
    sr_identity_rules_close(&cache->identities);
    cache->identities = sr_identities_rules(&cache->policy, state);
    sr_free(cache->revoked);
    cache->revoked = NULL;
    cache->revoked_count = state->n_revoked;
    if (state->n_revoked > 0) {
        /* The state orders the IDs by age, to forget the oldest. Lookups need a sorted copy. */
        cache->revoked = sr_calloc(state->n_revoked, sizeof(uint64_t));
        memcpy(cache->revoked, state->revoked, state->n_revoked * sizeof(uint64_t));
        qsort(cache->revoked, state->n_revoked, sizeof(uint64_t), compare_ids);
    }
}

void sr_policy_cache_close(struct sr_policy_cache *cache)
{
    sr_policy_close(&cache->policy);
    sr_free(cache->revoked);
    sr_identity_rules_close(&cache->identities);
    *cache = (struct sr_policy_cache){0};
}

bool sr_policy_cache_revokes(const struct sr_policy_cache *cache, uint64_t revocation_id)
{
    /* The ID 0 means that a command has no certificate. */
    return revocation_id != 0 && cache->revoked_count > 0 &&
           bsearch(&revocation_id, cache->revoked, cache->revoked_count, sizeof(uint64_t),
                   compare_ids) != NULL;
}

void sr_policy_cache_refresh(struct sr_policy_cache *cache, struct sr_store *store)
{
    /* The policy rarely changes, so this test saves most calls from taking the store's mutex. */
    if (cache->epoch != atomic_load(&store->record_epochs[SR_SYSTEM_POLICY])) {
        struct sr_system_record *record = sr_system_record_published(store, SR_SYSTEM_POLICY);
        update(cache, record);
        sr_system_record_unref(record);
    }
}

/* Apply cannot use the published record, as other threads do. That can lack the preceding commands,
 * so members would decide differently. */
const struct sr_policy *sr_policy_current(struct sr_store *store)
{
    struct sr_policy_cache *cache = store->apply_context->policy;
    update(cache, store->system_records[SR_SYSTEM_POLICY]);
    return cache->version > 0 ? &cache->policy : NULL;
}
