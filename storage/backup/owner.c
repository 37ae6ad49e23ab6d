/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the ownership rules. A takeover compares no clocks: a member measures the owner's
 * silence itself, as it does for a backup claim.
 */
#include "storage/backup/owner.h"

#include <stdio.h>

#include "proto/lineage.h"
#include "storage/state/backup/related.h"

#define FORMER_OWNERS_MAX 32
#define NAME_BYTES        64
/* Covers clock skew, and voters that have not noticed the loss of their leader yet. */
#define CLEARLY_NEWER_MS 5000

static bool is_same_owner(struct sr_owner_version a, struct sr_owner_version b)
{
    return a.epoch == b.epoch && a.cluster_id == b.cluster_id;
}

static bool contains(const uint64_t *ids, size_t count, uint64_t id)
{
    bool found = false;
    for (size_t i = 0; i < count; i++) {
        found = found || ids[i] == id;
    }
    return found;
}

/* Stores @version as the successor of @owner's. @timeout_ms 0 announces that no heartbeat follows.
 */
static int write_version(struct sr_target *target, const struct sr_owner_self *self,
                         const struct sr_owner *owner, struct sr_owner_version version,
                         uint32_t timeout_ms, struct sr_err *err)
{
    Strongroom__OwnerObject body = STRONGROOM__OWNER_OBJECT__INIT;
    uint64_t former[FORMER_OWNERS_MAX] = {owner->current.cluster_id};
    char cluster_name[NAME_BYTES];
    char member_name[NAME_BYTES];
    (void)snprintf(cluster_name, sizeof(cluster_name), "%s", self->cluster_name);
    (void)snprintf(member_name, sizeof(member_name), "%s", self->member_name);
    body.epoch = version.epoch;
    body.cluster_id = version.cluster_id;
    body.heartbeat = version.heartbeat;
    body.cluster_name = cluster_name;
    body.member_name = member_name;
    body.time_ms = self->wall_ms;
    body.timeout_ms = timeout_ms;
    body.former_owners = former;
    body.n_former_owners = former[0] != 0 && former[0] != self->cluster_id;
    size_t known = owner->body != NULL ? owner->body->n_former_owners : 0;
    for (size_t i = 0; i < known && body.n_former_owners < FORMER_OWNERS_MAX; i++) {
        former[body.n_former_owners++] = owner->body->former_owners[i];
    }
    for (size_t i = 0; i < self->catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = self->catalog->chain[i];
        if (strcmp(chain->target, self->target) == 0 &&
            chain->until_revision > body.backed_up_revision) {
            body.backed_up_revision = chain->until_revision;
        }
    }
    Strongroom__Lineage lineage =
        sr_lineage_with(self->membership->lineage, self->membership->replacement);
    return sr_owner_write(target, body, &lineage, self->secret, self->catalog, err);
}

/* Deletes all but the current version, and stores the next. A listing that overlaps this therefore
 * finds at least one. Heartbeats pause while the target rejects their deletion. */
static int refresh(struct sr_target *target, const struct sr_owner_self *self,
                   const struct sr_owner *owner, struct sr_err *err)
{
    struct sr_owner_version next = owner->current;
    bool is_stuck = false;
    for (size_t i = 0; i < SR_OWNER_VERSIONS_MAX && owner->older[i].cluster_id != 0; i++) {
        is_stuck |= sr_owner_remove(target, owner->older[i], err) != SR_OK &&
                    is_same_owner(owner->older[i], next);
    }
    if (is_stuck && owner->body != NULL && owner->body->timeout_ms == 0) {
        return SR_OK;
    }
    next.heartbeat++;
    return write_version(target, self, owner, next, is_stuck ? 0 : self->timeout_ms, err);
}

/* Updates @watch, and returns whether the owner has sent a heartbeat. A long time between two reads
 * counts only in part, because the target may have been unavailable to the owner too. */
static bool observe(struct sr_owner_watch *watch, const struct sr_owner_self *self,
                    struct sr_owner_version current)
{
    uint64_t elapsed_ms = self->monotonic_ms - watch->read_ms;
    uint64_t max_ms = 2 * self->timeout_ms / SR_OWNER_STEPS;
    bool is_same = is_same_owner(watch->seen, current);
    bool has_heartbeat = is_same && watch->seen.heartbeat != current.heartbeat;
    watch->silent_ms = is_same && !has_heartbeat
                           ? watch->silent_ms + (elapsed_ms < max_ms ? elapsed_ms : max_ms)
                           : 0;
    watch->was_live = is_same && (watch->was_live || has_heartbeat);
    watch->seen = current;
    watch->read_ms = self->monotonic_ms;
    return has_heartbeat;
}

/* Whether an operator has undone the fencing by @owner, or the one that it descends from. */
static bool is_dismissed(const struct sr_owner *owner, const struct sr_owner_self *self)
{
    uint64_t successor_id = sr_lineage_superseded_by(owner->lineage, self->cluster_id);
    return sr_is_dismissed(self->membership->dismissed, self->membership->n_dismissed,
                           successor_id != 0 ? successor_id : owner->current.cluster_id);
}

/* Whether a member has seen a heartbeat of @cluster_id at another target. Its silence here then
 * shows only that it cannot reach this one. */
static bool was_live_elsewhere(const struct sr_owner_self *self, uint64_t cluster_id)
{
    bool found = false;
    for (size_t i = 0; i < self->catalog->n_related && !found; i++) {
        const Strongroom__BackupRelated *related = self->catalog->related[i];
        found = related->cluster_id == cluster_id && related->was_live &&
                strcmp(related->target, self->target) != 0;
    }
    return found;
}

static bool may_take(const struct sr_owner_self *self, const struct sr_owner_watch *watch,
                     const struct sr_owner *owner)
{
    const Strongroom__Membership *membership = self->membership;
    const Strongroom__OwnerObject *body = owner->body;
    uint64_t id = owner->current.cluster_id;
    const Strongroom__BackupRelated *related = sr_backup_related(self->catalog, self->target, id);
    bool is_reported = related != NULL && related->owner_epoch == owner->current.epoch;
    bool is_adopted = is_reported && related->adopted;
    if (id == 0 || (is_adopted && related->take_over)) {
        return true;
    }
    uint32_t timeout_ms = body != NULL ? body->timeout_ms : self->timeout_ms;
    bool is_silent = timeout_ms != 0 && watch->silent_ms >= timeout_ms;
    bool was_live =
        watch->was_live || (is_reported && related->was_live) || was_live_elsewhere(self, id);
    bool is_promoted = sr_lineage_successor(membership->lineage, id) != NULL;
    bool is_restored = contains(membership->previous_clusters, membership->n_previous_clusters, id);
    bool is_first_time =
        body != NULL && !contains(body->former_owners, body->n_former_owners, self->cluster_id);
    if (is_first_time && is_promoted && self->is_forced) {
        return true;
    }
    bool inherits = (is_first_time && (is_promoted || is_restored)) || is_dismissed(owner, self);
    return is_silent && (is_adopted || (inherits && !was_live));
}

int sr_owner_step(struct sr_target *target, const struct sr_owner_self *self,
                  struct sr_owner_watch *watch, struct sr_owner *ret_owner,
                  enum sr_owner_state *ret_state, struct sr_err *err)
{
    const struct sr_owner *owner = ret_owner;
    bool may_write = self->secret != NULL && self->membership->rehearsal == NULL;
    *ret_state = SR_OWNER_NONE;
    int status = sr_owner_read(target, ret_owner, err);
    if (status != SR_OK) {
        watch->silent_ms = 0;
        return status;
    }
    bool has_heartbeat = observe(watch, self, owner->current);
    if (owner->current.cluster_id == self->cluster_id) {
        *ret_state = SR_OWNER_SELF;
        if (!may_write || watch->silent_ms < self->timeout_ms / 4) {
            return SR_OK;
        }
        watch->seen.heartbeat++; /* the next one is timed from now */
        watch->silent_ms = 0;
        return refresh(target, self, owner, err);
    }
    if (may_write && may_take(self, watch, owner)) {
        struct sr_owner_version first = {owner->current.epoch + 1, self->cluster_id, 0};
        *ret_state = SR_OWNER_TAKEN;
        return write_version(target, self, owner, first, self->timeout_ms, err);
    }
    if (owner->current.cluster_id != 0) {
        bool is_paused = owner->body != NULL && owner->body->timeout_ms == 0;
        *ret_state = has_heartbeat || is_paused ? SR_OWNER_LIVE : SR_OWNER_OTHER;
    }
    return SR_OK;
}

bool sr_owner_fences(const struct sr_owner *owner, const struct sr_owner_self *self)
{
    const uint8_t *keys[1 + SR_BACKUP_RETIRED_KEYS_MAX];
    if (sr_lineage_superseded_by(owner->lineage, self->cluster_id) == 0 ||
        is_dismissed(owner, self)) {
        return false;
    }
    if (sr_lineage_replaced_by(owner->lineage, self->cluster_id) != 0) {
        return true; /* a restored cluster has none of this one's signing keys */
    }
    size_t count = sr_backup_successor_keys(self->catalog, self->membership, keys);
    bool descends = false;
    for (size_t i = 0; i < count && !descends; i++) {
        descends = sr_owner_descends_from(owner, keys[i]);
    }
    return descends;
}

bool sr_owner_is_live(const struct sr_owner *owner, uint64_t contact_ms, uint64_t now_ms)
{
    const Strongroom__OwnerObject *body = owner->body;
    return body != NULL && body->time_ms > contact_ms + CLEARLY_NEWER_MS &&
           body->time_ms + body->timeout_ms > now_ms &&
           body->time_ms < now_ms + CLEARLY_NEWER_MS; /* otherwise the clocks prove nothing */
}

int sr_owner_check(struct sr_target *target, uint64_t cluster_id, struct sr_err *err)
{
    struct sr_owner owner;
    char text[SR_OWNER_TEXT_BYTES];
    SR_TRY(sr_owner_list(target, &owner, err));
    if (owner.current.cluster_id == 0 || owner.current.cluster_id == cluster_id) {
        return SR_OK;
    }
    return sr_err_set(err, SR_EXISTS, "%s owns the target", sr_owner_text(&owner, text));
}

void sr_owner_guard(struct sr_target *target, struct sr_target *keys, uint64_t cluster_id)
{
    struct sr_target_guard guard = {sr_owner_check, keys != NULL ? keys : target, cluster_id};
    sr_target_set_guard(target, guard);
    sr_target_set_guard(guard.source, guard);
}
