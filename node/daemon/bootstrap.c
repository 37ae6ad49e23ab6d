/* SPDX-License-Identifier: Apache-2.0
 *
 * Probes the other initial members in rounds, gives their responses to the bootstrap rules, and
 * persists each change of the state before it reports or acts on it. If a cluster exists without
 * this data directory, the node requests to join it: by a repair, or in a slot that a restore has
 * reserved.
 */
#include "node/daemon/bootstrap.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/dir.h"
#include "base/file.h"
#include "base/log.h"
#include "node/backup/takeover/heartbeat_lookup.h"
#include "node/cluster/bootstrap_rules.h"
#include "node/cluster/initial_members.h"
#include "node/cluster/join.h"
#include "node/daemon/waiting.h"
#include "node/datadir/bootstrap_permission.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "node/peer/bulk.h"
#include "proto/file_names.h"
#include "storage/policy/diff.h"

#define CONNECT_MS   3000
#define PAUSE_MS_MIN 10
#define PAUSE_MS_MAX 1000
#define GRACE_MS     5000
#define JOIN_MS      250   /* between join requests */
#define REJOIN_MS    10000 /* after a rejected join request */
#define LOOKUP_MS    3000  /* how long the backup targets can delay a round */
#define RECHECK_MS   10000
#define TEXT_BYTES   SR_WAITING_STATUS_BYTES

struct bootstrap {
    const struct sr_config *config;
    const atomic_bool *stop;
    const struct sr_config_member *members[SR_MEMBERS_MAX];
    struct sr_bootstrap_rules rules;
    struct sr_bootstrap_state durable;
    int lock_fd; /* borrowed */
    struct sr_waiting waiting;
    bool is_excluded;           /* a running member has not listed this data directory */
    bool has_joined;            /* DIR/joined exists */
    uint64_t join_ms;           /* the earliest time of the next join request */
    struct sr_err join_failure; /* of the last one */
    uint64_t excluded_ms; /* from then on, the cluster that it has seen is reported as an error */
    uint64_t lookup_ms;   /* when to read the heartbeats at the backup targets again */
    char target_use[TEXT_BYTES / 4]; /* which cluster has used one of them; "": none is known */
    struct sr_err target_error;      /* why one of them was not read; status SR_OK: all were */
    struct sr_err denial;            /* why check_permission has failed; status SR_OK: it has not */
};

static bool is_complete(const struct sr_bootstrap_state *state)
{
    return state->initial.count > 0;
}

/* ---- Reporting ---- */

static void report_existing_cluster(struct bootstrap *bootstrap)
{
    char text[TEXT_BYTES];
    (void)snprintf(text, sizeof(text),
                   "data_dir is empty, but cluster %016" PRIx64 " exists: %s: " SR_BOOTSTRAP_HINT,
                   bootstrap->durable.cluster_id, bootstrap->join_failure.text);
    if (sr_waiting_set_status(&bootstrap->waiting, text)) {
        sr_log(SR_LOG_ERROR, "bootstrap", "data_dir is empty, but a cluster exists",
               "cluster=%016" PRIx64 " data_dir=%s reason=\"%s\" hint=\"" SR_BOOTSTRAP_HINT "\"",
               bootstrap->durable.cluster_id, bootstrap->config->data_dir,
               bootstrap->join_failure.text);
    }
}

static void report_target_use(struct bootstrap *bootstrap)
{
    char text[TEXT_BYTES];
    (void)snprintf(text, sizeof(text),
                   "data_dir is empty, but %s: see docs/operations/bootstrap.md",
                   bootstrap->target_use);
    if (sr_waiting_set_status(&bootstrap->waiting, text)) {
        sr_log(SR_LOG_ERROR, "bootstrap", "data_dir is empty, but a backup target is in use",
               "reason=\"%s\" hint=\"see docs/operations/bootstrap.md\"", bootstrap->target_use);
    }
}

static void report_denial(struct bootstrap *bootstrap)
{
    static const char hint[] =
        "if this cluster has run before, mount its storage or restore it; only for a new cluster, "
        "use strongroom node permit-bootstrap; see docs/operations/bootstrap.md";
    char text[TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "data_dir is empty: %s: %s", bootstrap->denial.text, hint);
    if (sr_waiting_set_status(&bootstrap->waiting, text)) {
        sr_log(SR_LOG_WARN, "bootstrap", "data_dir is empty, and this node may not bootstrap",
               "reason=\"%s\" hint=\"%s\"", bootstrap->denial.text, hint);
    }
}

static void report_missing(struct bootstrap *bootstrap, const char *missing)
{
    char text[TEXT_BYTES];
    (void)snprintf(text, sizeof(text), "waiting for all initial members; missing: %.1900s",
                   missing);
    if (sr_waiting_set_status(&bootstrap->waiting, text)) {
        sr_log(SR_LOG_WARN, "bootstrap", "waiting for all initial members",
               "hint=\"start them, or see docs/operations/bootstrap.md\" missing=\"%s\"", missing);
    }
}

static void add_missing(char missing[TEXT_BYTES], const char *name, const char *reason)
{
    size_t used = strlen(missing);
    (void)snprintf(missing + used, TEXT_BYTES - used, "%s%s (%.140s)", used > 0 ? ", " : "", name,
                   reason);
    for (char *c = missing + used; *c != '\0'; c++) { /* @reason may quote the other node */
        if (*c < ' ' || *c == '"' || *c == '\\') {
            *c = '?';
        }
    }
}

/* ---- Rounds ---- */

/* Sets bootstrap->target_use and bootstrap->target_error. A silent cluster counts too: its data
 * must be restored, not replaced. */
static void look_up_heartbeats(struct bootstrap *bootstrap)
{
    struct sr_heartbeat_lookup lookup;
    bool are_unused = true;
    bootstrap->target_error = (struct sr_err){0};
    sr_heartbeat_lookup(bootstrap->config->backup, LOOKUP_MS, &lookup);
    for (unsigned i = 0; i < lookup.count; i++) {
        const struct sr_heartbeat_result *result = &lookup.results[i];
        are_unused = are_unused && result->err.status == SR_OK && result->heartbeat.cluster_id == 0;
        if (result->heartbeat.cluster_id != 0) {
            (void)snprintf(bootstrap->target_use, sizeof(bootstrap->target_use),
                           "%s has used the backup target %s", result->heartbeat.text,
                           result->target);
        } else if (result->err.status != SR_OK) {
            bootstrap->target_error = result->err;
            (void)sr_err_prefix(&bootstrap->target_error,
                                "cannot determine whether a cluster uses the backup target %s",
                                result->target);
        }
    }
    if (are_unused) {
        bootstrap->target_use[0] = 0;
    }
    bootstrap->lookup_ms = sr_clock_monotonic_ms() + RECHECK_MS;
}

/* Checks that an operator has permitted a bootstrap, and that no backup target could be hiding an
 * existing cluster. It runs in each round, because the permission can arrive or expire. */
static int check_permission(const struct bootstrap *bootstrap, struct sr_err *err)
{
    struct sr_bootstrap_permission permission = {0};
    SR_TRY(sr_bootstrap_permission_read(bootstrap->config->data_dir, &permission, err));
    *err = permission.ignores_unreadable_targets ? (struct sr_err){0} : bootstrap->target_error;
    return err->status;
}

/* Fails once the node's volume has been mounted over the empty directory. The process must start
 * again, because it has locked the hidden directory, and has looked for a seal only there. */
static int check_still_empty(const char *data_dir, struct sr_err *err)
{
    bool has_data = false;
    SR_TRY(sr_dir_has(data_dir, SR_FILE_FORMAT, &has_data, err));
    return has_data ? sr_err_set(err, SR_REJECTED,
                                 "data_dir %s was empty, and now has data: start the node again",
                                 data_dir)
                    : SR_OK;
}

/* Requests an identity from the existing cluster. Fails only for a local cause. */
static int join(struct bootstrap *bootstrap, struct sr_err *err)
{
    enum sr_join_outcome outcome = SR_JOIN_UNREACHABLE;
    if (sr_clock_monotonic_ms() < bootstrap->join_ms) {
        return SR_OK;
    }
    SR_TRY(sr_waiting_join(&bootstrap->waiting, &outcome, &bootstrap->join_failure, err));
    bootstrap->has_joined = outcome == SR_JOIN_ADMITTED;
    bootstrap->join_ms =
        sr_clock_monotonic_ms() + (outcome == SR_JOIN_REJECTED ? REJOIN_MS : JOIN_MS);
    if (outcome == SR_JOIN_REJECTED && bootstrap->is_excluded) {
        bootstrap->excluded_ms = 0;
    }
    return SR_OK;
}

/* Probes the member at @position, and adds it to @missing unless it can bootstrap. */
static void probe(struct bootstrap *bootstrap, size_t position, char missing[TEXT_BYTES])
{
    const struct sr_config_member *member = bootstrap->members[position];
    struct sr_bulk_options options = {.target_name = member->name,
                                      .address = member->peer_address,
                                      .purpose = STRONGROOM__HELLO__PURPOSE__PROBE,
                                      .feature_level = bootstrap->config->cluster.max_feature_level,
                                      .connect_ms = CONNECT_MS,
                                      .tls = &bootstrap->waiting.peer_tls,
                                      .stop = bootstrap->stop};
    options.address = sr_config_peer_address(bootstrap->config, member->name, options.address);
    struct sr_bulk *bulk = NULL;
    struct sr_err err = {0};
    const char *reason = err.text;
    if (sr_bulk_connect(&options, &bulk, &err) == SR_OK) {
        const Strongroom__Hello *response = sr_bulk_hello(bulk);
        bool is_other =
            response->config_id == bootstrap->rules.config_id && response->member_id != member->id;
        reason = is_other ? "another initial member listens at its address"
                          : sr_bootstrap_saw_member(&bootstrap->rules, position, response);
        if (response->cluster_id != 0 && response->config_id == 0) {
            bootstrap->is_excluded = !is_complete(&bootstrap->rules.state);
        }
    }
    if (reason != NULL) {
        add_missing(missing, member->name, reason);
    }
    sr_bulk_close(bulk);
}

static int persist(struct bootstrap *bootstrap, struct sr_err *err)
{
    const struct sr_bootstrap_state *state = &bootstrap->rules.state;
    sr_bootstrap_saw_cluster(&bootstrap->rules, bootstrap->waiting.shared.dialed_by);
    bootstrap->waiting.shared.cluster_id = state->cluster_id;
    if (state->cluster_id == bootstrap->durable.cluster_id &&
        is_complete(state) == is_complete(&bootstrap->durable)) {
        return SR_OK;
    }
    SR_TRY(sr_bootstrap_file_write(bootstrap->config->data_dir, state, err));
    bootstrap->durable = *state;
    return SR_OK;
}

/* @may_create: it is permitted, cluster.bootstrap_delay has elapsed, and no backup target is in
 * use. */
static int run_round(struct bootstrap *bootstrap, bool may_create, struct sr_err *err)
{
    struct sr_bootstrap_rules *rules = &bootstrap->rules;
    char missing[TEXT_BYTES] = "";
    /* The cluster may include this node, and its other members may still be starting. */
    if (rules->state.cluster_id == 0) {
        bootstrap->excluded_ms = sr_clock_monotonic_ms() + GRACE_MS;
    }
    SR_TRY(persist(bootstrap, err));
    for (size_t i = 0; i < rules->member_count; i++) {
        if (i != rules->self && !is_complete(&rules->state)) {
            probe(bootstrap, i, missing);
            SR_TRY(persist(bootstrap, err));
        }
    }
    if (rules->state.cluster_id != 0 && !is_complete(&rules->state)) {
        SR_TRY(join(bootstrap, err));
    }
    if (may_create && !*bootstrap->stop) {
        sr_bootstrap_end_round(rules);
        SR_TRY(persist(bootstrap, err));
    }
    if (is_complete(&rules->state) || bootstrap->has_joined || *bootstrap->stop) {
        return SR_OK;
    }
    if (rules->state.cluster_id != 0 && sr_clock_monotonic_ms() >= bootstrap->excluded_ms) {
        report_existing_cluster(bootstrap);
    } else if (bootstrap->target_use[0] != '\0' && rules->state.cluster_id == 0) {
        report_target_use(bootstrap);
    } else if (bootstrap->denial.status != SR_OK && rules->state.cluster_id == 0) {
        report_denial(bootstrap);
    } else if (missing[0] != '\0' && rules->state.cluster_id == 0) {
        report_missing(bootstrap, missing);
    }
    return SR_OK;
}

static int run_rounds(struct bootstrap *bootstrap, struct sr_err *err)
{
    uint64_t start_ms = sr_clock_monotonic_ms();
    for (;;) {
        if (sr_clock_monotonic_ms() >= bootstrap->lookup_ms) {
            look_up_heartbeats(bootstrap);
        }
        SR_TRY(check_still_empty(bootstrap->config->data_dir, err));
        uint64_t waited_ms = sr_clock_monotonic_ms() - start_ms;
        bool may_create = check_permission(bootstrap, &bootstrap->denial) == SR_OK &&
                          waited_ms >= bootstrap->config->cluster.bootstrap_delay_ms &&
                          bootstrap->target_use[0] == '\0';
        bootstrap->waiting.shared.incarnation = may_create ? bootstrap->durable.incarnation : 0;
        SR_TRY(run_round(bootstrap, may_create, err));
        if (is_complete(&bootstrap->durable) || bootstrap->has_joined) {
            return SR_OK;
        }
        uint64_t pause_ms = PAUSE_MS_MIN + waited_ms / 16;
        if (!sr_clock_sleep(pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX, bootstrap->stop)) {
            SR_TRY(persist(bootstrap, err));
            return SR_CLOSED;
        }
    }
}

static int serve_rounds(struct bootstrap *bootstrap, struct sr_err *err)
{
    SR_TRY(sr_waiting_open(&bootstrap->waiting, bootstrap->config, bootstrap->lock_fd,
                           STRONGROOM__REPAIR__CAUSE__UNKNOWN, bootstrap->stop, err));
    return run_rounds(bootstrap, err);
}

static int run(struct bootstrap *bootstrap, struct sr_err *err)
{
    const struct sr_config *config = bootstrap->config;
    struct sr_bootstrap_rules *rules = &bootstrap->rules;
    rules->config_id = config->cluster.id;
    rules->policy_id = sr_policy_id(&config->policy);
    rules->member_count = sr_initial_members_sort(config, bootstrap->members);
    while (bootstrap->members[rules->self] != sr_config_self(config)) {
        rules->self++;
    }
    rules->state = bootstrap->durable;
    bootstrap->waiting.shared.cluster_id = rules->state.cluster_id;
    sr_log(SR_LOG_INFO, "bootstrap", "data_dir is empty; looking for an existing cluster",
           "initial_members=%zu delay_ms=%u", rules->member_count,
           config->cluster.bootstrap_delay_ms);
    int status = serve_rounds(bootstrap, err);
    sr_waiting_close(&bootstrap->waiting);
    SR_TRY(status);
    if (!bootstrap->has_joined) {
        sr_log(SR_LOG_INFO, "bootstrap", "bootstrapped a new cluster", "cluster=%016" PRIx64,
               rules->state.cluster_id);
    }
    return SR_OK;
}

static int lock_and_run(struct sr_config *config, struct bootstrap *bootstrap, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int lock_fd = -1;
    SR_TRY(sr_destination_check_not_restoring(config->data_dir, err));
    SR_TRY(sr_datadir_begin_bootstrap(config, &lock_fd, &bootstrap->durable, err));
    if (!is_complete(&bootstrap->durable)) {
        bootstrap->lock_fd = lock_fd;
        SR_TRY(run(bootstrap, err));
    }
    if (bootstrap->has_joined) {
        SR_TRY(sr_join_load(config, err));
    }
    return SR_OK;
}

int sr_bootstrap(struct sr_config *config, const atomic_bool *stop, struct sr_err *err)
{
    struct bootstrap bootstrap = {.config = config,
                                  .stop = stop,
                                  .waiting = SR_WAITING_INIT("looking for an existing cluster")};
    int status = lock_and_run(config, &bootstrap, err);
    return status == SR_EXISTS ? SR_OK : status;
}
