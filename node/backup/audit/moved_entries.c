/* SPDX-License-Identifier: Apache-2.0
 *
 * Every target should have all segments, so a step needs only one of them. It starts with the one
 * that has served the last step, and so an unavailable target delays a long search only once.
 * Entries are unreadable only as far as every target has failed.
 */
#include "node/backup/audit/moved_entries.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/secret.h"
#include "proto/limits.h"
#include "storage/backup/segment_search.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/backups.h"

/* The time without progress after which a target counts as hung. Apart from its listing, a step
 * downloads at most a few segments. */
#define HUNG_MS 20000
/* The time for this many bytes is added, if the target's bandwidth is limited. */
#define HUNG_BYTES (UINT64_C(64) * 1024 * 1024)

struct sr_moved_entries {
    const struct sr_config_backup *config;
    struct sr_segment_store *stores[SR_BACKUP_TARGETS_MAX]; /* NULL: it could not be opened */
    struct sr_err open_err;
    unsigned preferred;
    _Atomic uint64_t started_ms[SR_BACKUP_TARGETS_MAX]; /* of the step at each target; 0: none */
};

void sr_moved_state_get(struct sr_store *store, uint64_t cluster_id, struct sr_moved_state *ret)
{
    *ret = (struct sr_moved_state){.cluster_id = cluster_id,
                                   .audit = sr_store_audit(store),
                                   .catalog = sr_store_catalog(store)};
    (void)sr_store_backup_secret(store, &ret->secret, &(struct sr_err){0});
}

void sr_moved_state_close(struct sr_moved_state *state)
{
    sr_shared_unref(state->audit);
    sr_shared_unref(state->catalog);
    sr_backup_secret_free(state->secret);
    *state = (struct sr_moved_state){0};
}

struct sr_moved_entries *sr_moved_entries_new(const struct sr_config_backup *config)
{
    struct sr_moved_entries *moved = sr_zalloc(sizeof(*moved));
    moved->config = config;
    (void)sr_err_set(&moved->open_err, SR_NOT_FOUND, "this node has no backup target");
    for (unsigned i = 0; i < config->targets_count; i++) {
        (void)sr_segment_store_open(&config->targets[i].settings, &moved->stores[i],
                                    &moved->open_err);
    }
    return moved;
}

static void for_each_store(struct sr_moved_entries *moved, void (*call)(struct sr_segment_store *))
{
    for (size_t i = 0; moved != NULL && i < SR_BACKUP_TARGETS_MAX; i++) {
        if (moved->stores[i] != NULL) {
            call(moved->stores[i]);
        }
    }
}

void sr_moved_entries_cancel(struct sr_moved_entries *moved)
{
    for_each_store(moved, sr_segment_store_cancel);
}

void sr_moved_entries_forget(struct sr_moved_entries *moved)
{
    for_each_store(moved, sr_segment_store_forget);
}

void sr_moved_entries_free(struct sr_moved_entries *moved)
{
    for_each_store(moved, sr_segment_store_close);
    sr_free(moved);
}

const struct sr_config_target *sr_moved_entries_hung(const struct sr_moved_entries *moved)
{
    for (unsigned i = 0; moved != NULL && i < moved->config->targets_count; i++) {
        uint64_t started_ms = atomic_load(&moved->started_ms[i]);
        uint64_t rate = moved->config->targets[i].settings.bytes_per_second;
        uint64_t limit_ms = HUNG_MS + (rate > 0 ? HUNG_BYTES * 1000 / rate : 0);
        if (started_ms == 0) {
            continue;
        }
        uint64_t progress_ms = sr_segment_store_progress_ms(moved->stores[i]);
        uint64_t since_ms = progress_ms > started_ms ? progress_ms : started_ms;
        if (sr_clock_monotonic_ms() > since_ms + limit_ms) {
            return &moved->config->targets[i];
        }
    }
    return NULL;
}

/* Fills @keys, which has space for all segment keys and one more. Returns their number. */
static size_t list_keys(const struct sr_moved_state *state, struct sr_wrapping_key *keys)
{
    size_t count = 0;
    for (size_t i = 0; i < state->audit->n_segment_keys; i++) {
        count += sr_wrapping_key_init(&keys[count], state->audit->segment_keys[i]->key.data,
                                      NULL) == SR_OK;
    }
    /* Below feature level 2, segments were encrypted with the backup secret itself. */
    if (state->secret != NULL) {
        count += sr_wrapping_key_init(&keys[count], state->secret->wrapping_key, NULL) == SR_OK;
    }
    return count;
}

/* Returns the last entry of the leading groups that are long before the periods of all @filters. */
static uint64_t find_irrelevant(const Strongroom__V1__AuditState *audit,
                                struct sr_audit_filters filters)
{
    uint64_t since_ms = filters.count > 0 ? UINT64_MAX : 0;
    for (size_t i = 0; i < filters.count; i++) {
        since_ms = filters.list[i]->since_ms < since_ms ? filters.list[i]->since_ms : since_ms;
    }
    uint64_t until = 0;
    for (size_t i = 0;
         i < audit->n_moved && audit->moved[i]->newest_ms + SR_AUDIT_SKIP_MARGIN_MS < since_ms;
         i++) {
        until = audit->moved[i]->number;
    }
    return until;
}

/* Narrows the gap in @ret to that of @other, at which another target has failed. */
static void merge_gap(struct sr_audit_step *ret, const struct sr_audit_step *other,
                      bool is_backward)
{
    ret->is_outage |= other->is_outage;
    if (is_backward ? other->position >= ret->position : other->position <= ret->position) {
        ret->position = other->position;
        ret->cause = other->cause;
    }
}

static void try_targets(struct sr_moved_entries *moved, const struct sr_moved_state *state,
                        struct sr_segment_scope *scope, const struct sr_audit_step_request *request,
                        struct sr_audit_step *ret)
{
    bool is_backward = request->direction == SR_AUDIT_BACKWARD;
    uint64_t irrelevant_until = find_irrelevant(state->audit, request->filters);
    unsigned count = moved->config->targets_count;
    *ret = (struct sr_audit_step){.result = SR_AUDIT_STEP_UNREADABLE,
                                  .position = is_backward ? scope->moved.base.number
                                                          : scope->moved.head.number,
                                  .cause = moved->open_err,
                                  .is_outage = count == 0};
    for (unsigned i = 0; i < count; i++) {
        unsigned at = (moved->preferred + i) % count;
        struct sr_audit_step step = {0};
        if ((state->hung_targets >> at & 1) != 0) {
            (void)sr_err_set(&ret->cause, SR_NETWORK, "the target %s does not respond",
                             moved->config->targets[at].name);
        }
        if (moved->stores[at] == NULL || (state->hung_targets >> at & 1) != 0) {
            ret->is_outage = true;
            continue;
        }
        scope->prefix_id =
            sr_backup_prefix_id(state->catalog, moved->config->targets[at].name, state->cluster_id);
        atomic_store(&moved->started_ms[at], sr_clock_monotonic_ms());
        sr_segment_search_step(moved->stores[at], scope, request, irrelevant_until, &step);
        atomic_store(&moved->started_ms[at], 0);
        if (step.result == SR_AUDIT_STEP_SEARCHED) {
            moved->preferred = at;
            *ret = step;
            return;
        }
        merge_gap(ret, &step, is_backward);
    }
}

void sr_moved_entries_step(struct sr_moved_entries *moved, const struct sr_moved_state *state,
                           const struct sr_audit_step_request *request, struct sr_audit_step *ret)
{
    struct sr_segment_scope scope = {.moved = sr_audit_moved_span(state->audit)};
    bool is_backward = request->direction == SR_AUDIT_BACKWARD;
    /* The entries may have expired since the caller has looked. */
    if (request->position < scope.moved.base.number + is_backward) {
        ret->result = SR_AUDIT_STEP_EXPIRED;
        ret->position = is_backward ? 0 : scope.moved.base.number;
        return;
    }
    size_t size = (state->audit->n_segment_keys + 1) * sizeof(struct sr_wrapping_key);
    struct sr_wrapping_key *keys = sr_secret_alloc(size);
    scope.keys = (struct sr_archive_keyring){.wrapping_keys = keys,
                                             .wrapping_key_count = list_keys(state, keys)};
    try_targets(moved, state, &scope, request, ret);
    sr_secret_free(keys, size);
    if (ret->result == SR_AUDIT_STEP_UNREADABLE && ret->cause.status != SR_CLOSED) {
        sr_log(SR_LOG_WARN, "audit", "moved audit entries cannot be read at any target",
               "entry=%" PRIu64 " reason=\"%s\"", request->position + !is_backward,
               ret->cause.text);
    }
}
