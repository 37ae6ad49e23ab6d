/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the member's state to the ownership rules, and acts on another owner: stops for a
 * successor, and reports any other to the catalog, where `strongroom backup adopt` finds it.
 */
#include "node/backup/related/ownership.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/owner_lookup.h"
#include "proto/command.h"
#include "proto/lineage.h"
#include "storage/state/backup/related.h"
#include "storage/state/cluster/cluster.h"

static pthread_mutex_t summary_mutex = PTHREAD_MUTEX_INITIALIZER; /* guards each task's owner */

/* The replicated state that self points to. */
struct member_state {
    struct sr_owner_self self;
    const Strongroom__Membership *membership;
    const Strongroom__BackupCatalog *catalog;
    struct sr_backup_secret *secret;
};

int sr_ownership_open(struct sr_ownership *task, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err)
{
    struct sr_target_config target = sr_owner_location(context->config, config);
    *task = (struct sr_ownership){.context = context, .config = config};
    return sr_target_open(&target, &task->target, err);
}

static void publish(struct sr_ownership *task, const struct sr_owner *owner)
{
    struct sr_owner_summary summary = {.cluster_id = owner->current.cluster_id};
    if (owner->body != NULL) {
        summary.heartbeat_ms = owner->body->time_ms;
        summary.timeout_ms = owner->body->timeout_ms;
        summary.backed_up_revision = owner->body->backed_up_revision;
        (void)sr_owner_text(owner, summary.text);
    }
    pthread_mutex_lock(&summary_mutex);
    task->owner = summary;
    pthread_mutex_unlock(&summary_mutex);
}

struct sr_owner_summary sr_ownership_summary(const struct sr_ownership *task)
{
    pthread_mutex_lock(&summary_mutex);
    struct sr_owner_summary summary = task->owner;
    pthread_mutex_unlock(&summary_mutex);
    return summary;
}

/* Logs @reason, unless it was the last problem too. */
static void log_problem(struct sr_ownership *task, const char *message, const char *reason)
{
    if (strcmp(task->logged, reason) != 0) {
        (void)snprintf(task->logged, sizeof(task->logged), "%s", reason);
        sr_log(SR_LOG_WARN, "backup", message, "target=%s reason=\"%s\"", task->config->name,
               reason);
    }
}

/* The catalog is read after the secret, so it lists the key that the secret replaced. */
static int state_load(const struct sr_ownership *task, bool may_write, struct member_state *ret,
                      struct sr_err *err)
{
    const struct sr_backup_context *context = task->context;
    *ret = (struct member_state){0};
    if (may_write) {
        SR_TRY(sr_store_backup_secret(context->store, &ret->secret, err));
    }
    ret->catalog = sr_store_catalog(context->store);
    ret->membership = sr_store_membership(context->store);
    const Strongroom__Promotion *promotion = sr_lineage_last(ret->membership->lineage);
    ret->self = (struct sr_owner_self){.cluster_id = context->cluster_id,
                                       .cluster_name = context->cluster_name,
                                       .member_name = context->member_name,
                                       .target = task->config->name,
                                       .membership = ret->membership,
                                       .catalog = ret->catalog,
                                       .secret = ret->secret,
                                       .is_forced = promotion != NULL && promotion->forced &&
                                                    promotion->approved_by[0] != 0,
                                       .timeout_ms = (uint32_t)context->config->claim_timeout_ms,
                                       .wall_ms = sr_clock_wall_ms(),
                                       .monotonic_ms = sr_clock_monotonic_ms()};
    return SR_OK;
}

static void state_close(struct member_state *state)
{
    sr_backup_secret_free(state->secret);
    sr_shared_unref(state->membership);
    sr_shared_unref(state->catalog);
}

/* Checks the signer against the state after the download, which may have taken long. */
static void stop_if_fenced(struct sr_ownership *task, const struct sr_owner *owner)
{
    const struct sr_backup_env *env = &task->context->env;
    struct member_state state;
    struct sr_err err = {0};
    bool is_fenced =
        state_load(task, false, &state, &err) == SR_OK && sr_owner_fences(owner, &state.self);
    state_close(&state);
    (void)sr_err_set(&err, SR_REJECTED, "cluster %016" PRIx64 " owns it",
                     owner->current.cluster_id);
    log_problem(task, is_fenced ? "a successor owns the target" : "not writing to the target",
                err.text);
    if (is_fenced) {
        env->supersede(env->arg, owner->lineage);
    }
}

/* Records @owner in the catalog. If it @is_live, that rejects a request to adopt it, unless the
 * heartbeat may be older than the request. */
static void report(struct sr_ownership *task, const Strongroom__BackupCatalog *catalog,
                   const struct sr_owner *owner, bool is_live)
{
    const struct sr_backup_env *env = &task->context->env;
    Strongroom__BackupRelated next = STRONGROOM__BACKUP_RELATED__INIT;
    const Strongroom__BackupRelated *known =
        sr_backup_related(catalog, task->config->name, owner->current.cluster_id);
    char text[SR_OWNER_TEXT_BYTES];
    char error[SR_BACKUP_REASON_BYTES_MAX];
    next = known != NULL ? *known : next;
    bool rejects = is_live && next.adopted && next.requests == task->seen_requests;
    task->seen_requests = next.requests;
    if (sr_backup_chain(catalog, task->config->name, SR_ARCHIVE_FULL) == NULL ||
        (!rejects && next.owner_epoch == owner->current.epoch &&
         (next.was_live || !task->watch.was_live))) {
        return;
    }
    (void)snprintf(error, sizeof(error), "%s owns the target, and %s", sr_owner_text(owner, text),
                   task->watch.was_live ? "is running" : "may be running");
    next.target = task->config->name;
    next.cluster_id = owner->current.cluster_id;
    next.owner_epoch = owner->current.epoch;
    next.was_live = task->watch.was_live;
    next.error = error;
    next.handled = next.requests = rejects ? next.requests : 0;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(REPORT_RELATED, report_related, &next);
    (void)env->change(env->arg, &change); /* a later step retries */
}

static int apply_rules(struct sr_ownership *task, bool may_write, struct sr_err *err)
{
    SR_AUTO(state_close) struct member_state member = {0};
    SR_TRY(state_load(task, may_write, &member, err));
    const struct sr_owner_self *self = &member.self;
    struct sr_owner owner;
    enum sr_owner_state state = SR_OWNER_NONE;
    int status = sr_owner_step(task->target, self, &task->watch, &owner, &state, err);
    if (status == SR_OK) {
        publish(task, state == SR_OWNER_TAKEN
                          ? &(struct sr_owner){.current.cluster_id = self->cluster_id}
                          : &owner);
    }
    if (state == SR_OWNER_TAKEN && status == SR_OK) {
        task->logged[0] = 0;
        sr_log(SR_LOG_INFO, "backup", "became the owner of the target",
               "target=%s previous=%016" PRIx64, self->target, owner.current.cluster_id);
    } else if (state == SR_OWNER_SELF && owner.body != NULL && owner.body->timeout_ms == 0) {
        log_problem(task, "heartbeats are paused", "the target rejects the deletion of old ones");
    } else if (state == SR_OWNER_OTHER || state == SR_OWNER_LIVE) {
        stop_if_fenced(task, &owner);
        if (self->secret != NULL) {
            report(task, self->catalog, &owner, state == SR_OWNER_LIVE);
        }
    }
    sr_owner_close(&owner);
    return status;
}

bool sr_ownership_step(struct sr_ownership *task)
{
    const struct sr_backup_context *context = task->context;
    struct sr_err err = {0};
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (now_ms < task->due_ms || sr_store_catalog_epoch(context->store) == 0 ||
        !sr_backup_is_current(context->store, context->cluster_id)) {
        return false;
    }
    task->due_ms = now_ms + context->config->claim_timeout_ms / SR_OWNER_STEPS;
    bool was_owner = task->owner.cluster_id == context->cluster_id;
    bool is_active = context->env.rank(context->env.arg) != SR_RANK_NONE;
    if (is_active && !task->probed) { /* for residency; the jobs report a failure */
        task->probed = sr_target_probe(task->target, false, &err) == SR_OK;
    }
    int status = apply_rules(task, is_active && task->probed, &err);
    if (status != SR_OK && status != SR_CLOSED) {
        log_problem(task, "failed to read or refresh the owner object; retrying", err.text);
    }
    task->failures = status != SR_OK && is_active ? task->failures + 1 : 0;
    if (task->failures > SR_OWNER_STEPS) { /* an idle cluster makes no backup that would fail */
        pthread_mutex_lock(&summary_mutex);
        memcpy(task->owner.failure, err.text, sizeof(err.text));
        pthread_mutex_unlock(&summary_mutex);
    }
    return !was_owner && task->owner.cluster_id == context->cluster_id;
}
