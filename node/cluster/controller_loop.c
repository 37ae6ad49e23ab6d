/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the controller's thread, and implements its environment with consensus, the peer links, and
 * the proposer. The thread has two kinds of work (decision 0360):
 *
 *   - A *reaction* follows each change of the leader or of a system record. It does what a person
 *     or another member waits for, such as following a new policy or confirming an erasure.
 *   - A *round* runs once a second. It does what depends on time, or takes a share of each second,
 *     such as counting grace periods or sweeping. Such work changes system records itself, so it
 *     would never pause if a change started it.
 *
 * A reaction also precedes each round. That retries failed proposals, and means that no work
 * depends on a wakeup.
 */
#include "node/cluster/controller_loop.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/worker.h"
#include "node/cluster/audit.h"
#include "node/cluster/blob/task.h"
#include "node/cluster/erasure/task.h"
#include "node/cluster/index/task.h"
#include "node/cluster/policy/key_fetcher.h"
#include "node/cluster/policy/task.h"
#include "proto/command.h"
#include "storage/state/policy/policy_state.h"

#define TICK_MS 1000
/* The interval of reactions that wait for something that sends no wakeup. */
#define POLL_MS 100
/* The least interval of reactions, which bounds their cost while system records keep changing. */
#define REACTION_MS_MIN 20
#define NS_PER_MS       UINT64_C(1000000)
/* A change that times out is reconsidered in a later round. */
#define CHANGE_TIMEOUT_MS 10000
/* A log this short is not worth trimming: it includes the open and preallocated segments. */
#define TRIM_SEGMENTS 6

struct sr_controller_loop {
    struct sr_controller_loop_options options;
    _Atomic(const struct sr_config *) wanted; /* becomes options.config in the next reaction */
    struct sr_controller *controller;
    Strongroom__Membership initial_members;
    Strongroom__MemberInfo members[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *pointers[SR_MEMBERS_MAX];
    struct sr_blob_task blobs;
    struct sr_erasure_task erasure;
    struct sr_audit_expiry audit_expiry;
    struct sr_index_task index_task;
    struct sr_policy_task policy;
    struct sr_key_fetchers key_fetchers;
    struct sr_worker worker;
};

/* ---- The controller's environment ---- */

static bool is_leader(void *arg)
{
    const struct sr_controller_loop *loop = arg;
    struct sr_consensus_info info;
    sr_consensus_info(loop->options.consensus, &info);
    return info.is_leader;
}

static unsigned feature_level_of(void *arg, uint64_t member)
{
    const struct sr_controller_loop *loop = arg;
    const struct sr_peers *peers = sr_consensus_peers(loop->options.consensus);
    const struct sr_peer_metrics *metrics[SR_PEERS_MAX];
    unsigned feature_level = 0;
    size_t count = sr_peers_metrics(peers, metrics);
    for (size_t i = 0; i < count; i++) {
        if (metrics[i]->member == member) {
            feature_level = (unsigned)sr_gauge_read(&metrics[i]->feature_level);
        }
    }
    sr_peers_metrics_done(peers);
    return feature_level;
}

static uint64_t incarnation_of(void *arg, uint64_t member)
{
    const struct sr_controller_loop *loop = arg;
    return sr_peers_incarnation(sr_consensus_peers(loop->options.consensus), member);
}

static size_t progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms)
{
    const struct sr_controller_loop *loop = arg;
    return loop->options.progress == NULL
               ? 0
               : loop->options.progress(loop->options.arg, out, ret_age_ms);
}

static enum sr_api_error change(void *arg, const Strongroom__ClusterChange *command)
{
    const struct sr_controller_loop *loop = arg;
    return sr_proposer_propose(loop->options.proposer,
                               SR_COMMAND(CLUSTER, cluster, sr_unconst(command)),
                               loop->options.config->name, CHANGE_TIMEOUT_MS);
}

static enum sr_api_error backup(void *arg, const Strongroom__BackupChange *command)
{
    const struct sr_controller_loop *loop = arg;
    return sr_proposer_propose(loop->options.proposer,
                               SR_COMMAND(BACKUP, backup, sr_unconst(command)),
                               loop->options.config->name, CHANGE_TIMEOUT_MS);
}

static enum sr_api_error compact(void *arg, int64_t revision)
{
    const struct sr_controller_loop *loop = arg;
    /* A compaction cannot be undone, so it must follow from the cluster's current retention. */
    uint64_t version = loop->options.config->policy_version;
    if (version == 0 || version != sr_store_policy_version(loop->options.store)) {
        return SR_API_POLICY_UNKNOWN;
    }
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = revision;
    return sr_proposer_propose(loop->options.proposer, SR_COMMAND(COMPACTION, compaction, &request),
                               loop->options.config->name, CHANGE_TIMEOUT_MS);
}

static void report(void *arg, const struct sr_store_check *check)
{
    const struct sr_controller_loop *loop = arg;
    /* The report may verify a repair, whose node then destroys its old data unless that is marked.
     * A withheld report only delays this until a later check. */
    if (loop->options.prepare_repairs(loop->options.arg)) {
        sr_consensus_report_hash(loop->options.consensus, check->index, check->revision,
                                 check->hash);
    }
}

static size_t reports(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX])
{
    const struct sr_controller_loop *loop = arg;
    return sr_consensus_hash_reports(loop->options.consensus, out);
}

static void move_leader(void *arg, uint64_t member)
{
    const struct sr_controller_loop *loop = arg;
    sr_consensus_move_leader(loop->options.consensus, member);
}

static enum sr_disk_state space(void *arg)
{
    const struct sr_controller_loop *loop = arg;
    struct sr_consensus_info info;
    sr_consensus_info(loop->options.consensus, &info);
    if (info.log_full || !sr_store_has_space_for_reads(loop->options.store)) {
        return SR_SPACE_NONE;
    }
    return sr_store_has_space(loop->options.store) ? SR_SPACE_FOR_PUTS : SR_SPACE_FOR_READS;
}

/* Release the Raft log early while the disk is below its reserve, or would be with the space that
 * puts leave to audited reads: no compaction would free it. A member that is down then needs a
 * snapshot. Members that are up are given time to catch up. */
static void trim_log(const struct sr_controller_loop_options *options)
{
    const struct sr_config *config = options->config;
    int64_t free_bytes = sr_gauge_read(&sr_store_metrics(options->store)->disk_free_bytes);
    int64_t file_bytes = sr_gauge_read(&sr_store_metrics(options->store)->database_bytes);
    uint64_t for_reads = (uint64_t)(file_bytes + free_bytes) / SR_READS_SPACE_DIVISOR;
    if ((uint64_t)free_bytes < config->storage.disk_reserve_bytes + for_reads &&
        sr_raftlog_disk_bytes(options->log) > TRIM_SEGMENTS * config->unstable.log_segment_bytes) {
        (void)sr_consensus_truncate_log(options->consensus, sr_store_durable_index(options->store));
    }
}

/* ---- Options from the configuration ---- */

static int compare_ids(const void *a, const void *b)
{
    uint64_t first = (*(Strongroom__MemberInfo *const *)a)->id;
    uint64_t second = (*(Strongroom__MemberInfo *const *)b)->id;
    return first < second ? -1 : first > second;
}

static void describe_initial_members(struct sr_controller_loop *loop)
{
    const struct sr_config *config = loop->options.config;
    strongroom__membership__init(&loop->initial_members);
    loop->initial_members.members = loop->pointers;
    loop->initial_members.n_members = config->cluster.members_count;
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *from = &config->cluster.members[i];
        Strongroom__MemberInfo *to = &loop->members[i];
        strongroom__member_info__init(to);
        to->id = from->id;
        to->name = from->name;
        to->zone = from->zone;
        to->region = sr_config_region(from);
        to->peer_address = from->peer_address;
        to->client_urls = from->client_urls;
        to->n_client_urls = from->client_urls_count;
        to->voter = !from->standby;
        to->standby = from->standby;
        loop->pointers[i] = to;
    }
    qsort(loop->pointers, loop->initial_members.n_members, sizeof(loop->pointers[0]), compare_ids);
}

static struct sr_controller_options describe_controller(struct sr_controller_loop *loop)
{
    const struct sr_controller_loop_options *options = &loop->options;
    const struct sr_config *config = options->config;
    describe_initial_members(loop);
    struct sr_controller_options controller = {
        .self = options->self,
        .initial_members = &loop->initial_members,
        .store = options->store,
        .feature_level = config->cluster.max_feature_level,
        .incarnation = options->incarnation,
        .backup = config->backup != NULL,
        .check_interval_ms = config->policy.cluster.consistency_check_interval_ms,
        .history_retention_ms = config->policy.storage.history_retention_ms,
        .history_retention_revisions = config->policy.storage.history_retention_revisions,
        .preferred_zones = (const char *const *)config->policy.cluster.preferred_zones,
        .preferred_zone_count = config->policy.cluster.preferred_zones_count,
        .env = {.is_leader = is_leader,
                .feature_level_of = feature_level_of,
                .incarnation_of = incarnation_of,
                .progress = progress,
                .change = change,
                .backup = backup,
                .compact = compact,
                .report = report,
                .reports = reports,
                .move_leader = move_leader,
                .space = space,
                .arg = loop},
    };
    return controller;
}

/* ---- The thread ---- */

/* Takes over a new policy, or a reloaded configuration. */
static void follow_config(struct sr_controller_loop *loop)
{
    loop->options.follow_policy(loop->options.arg);
    if (loop->wanted != loop->options.config) {
        loop->options.config = loop->wanted;
        struct sr_controller_options options = describe_controller(loop);
        sr_controller_configure(loop->controller, &options);
    }
}

/* Returns whether it waits for something that sends no wakeup: the hellos from which the membership
 * is created, the end of the node's start, or the destruction of a key. */
static bool react(struct sr_controller_loop *loop)
{
    sr_policy_task_react(&loop->policy, &loop->options);
    follow_config(loop);
    sr_key_fetchers_tick(&loop->key_fetchers, &loop->options);
    sr_store_set_audit_budget(loop->options.store, loop->options.config->policy.audit.budget_bytes);
    bool is_set_up =
        sr_controller_react(loop->controller) && loop->options.config->policy_version > 0;
    (void)loop->options.prepare_repairs(loop->options.arg);
    bool awaits_disk = !sr_store_is_quarantined(loop->options.store) &&
                       sr_erasure_task_react(&loop->erasure, &loop->options);
    return !is_set_up || awaits_disk;
}

static void run_round(struct sr_controller_loop *loop)
{
    sr_policy_task_tick(&loop->policy, &loop->options, loop->erasure.requests.first_expiry_ms);
    /* The end of a grace period may just have changed the policy, on which the rest depends. */
    follow_config(loop);
    sr_controller_tick(loop->controller);
    sr_audit_policy_tick(&loop->audit_expiry, loop->options.config, loop->options.self,
                         loop->options.store, loop->options.proposer);
    trim_log(&loop->options);
    sr_audit_update_metrics(loop->options.store);
    /* The other members would delete what only a diverged state shows as unused. */
    if (!sr_store_is_quarantined(loop->options.store)) {
        sr_erasure_task_tick(&loop->erasure, &loop->options);
        sr_blob_task_tick(&loop->blobs, &loop->options);
    }
}

/* The state of a node that replays the cluster's past has policies and revocations that no longer
 * apply, and work that is long done. */
static bool is_replaying(const struct sr_controller_loop *loop)
{
    return loop->options.config->cluster.joined && !sr_store_has_applied_join(loop->options.store);
}

static void *run(void *arg)
{
    struct sr_controller_loop *loop = arg;
    uint64_t next_round_ns = sr_clock_monotonic_ns();
    uint64_t next_reaction_ns = next_round_ns;
    while (sr_worker_sleep_until(&loop->worker, next_reaction_ns)) {
        uint64_t started_ms = sr_clock_monotonic_ms();
        if (is_replaying(loop)) {
            trim_log(&loop->options);
            (void)sr_clock_sleep(POLL_MS, &loop->worker.is_stopping);
            continue;
        }
        bool had_space = sr_store_has_space(loop->options.store);
        bool must_poll = react(loop);
        if (sr_clock_monotonic_ns() >= next_round_ns) {
            run_round(loop);
            next_round_ns = sr_clock_monotonic_ns() + TICK_MS * NS_PER_MS;
        }
        uint64_t poll_ns = sr_clock_monotonic_ns() + POLL_MS * NS_PER_MS;
        next_reaction_ns = must_poll && poll_ns < next_round_ns ? poll_ns : next_round_ns;
        if (!sr_store_is_quarantined(loop->options.store)) {
            sr_index_task_run(&loop->index_task, &loop->options, &loop->worker, next_reaction_ns);
        }
        /* The build of an index may have consumed the wakeup that the NOSPACE alarm needs. */
        if (had_space && !sr_store_has_space(loop->options.store)) {
            sr_worker_wake(&loop->worker);
        }
        /* This is not the worker's sleep, so a wakeup neither ends it nor gets lost in it. */
        uint64_t spent_ms = sr_clock_monotonic_ms() - started_ms;
        if (spent_ms < REACTION_MS_MIN) {
            (void)sr_clock_sleep(REACTION_MS_MIN - spent_ms, &loop->worker.is_stopping);
        }
    }
    return NULL;
}

struct sr_controller_loop *
sr_controller_loop_start(const struct sr_controller_loop_options *options)
{
    struct sr_controller_loop *loop = sr_zalloc(sizeof(*loop));
    loop->options = *options;
    loop->wanted = options->config;
    struct sr_controller_options controller = describe_controller(loop);
    loop->controller = sr_controller_new(&controller);
    sr_worker_init(&loop->worker);
    sr_consensus_set_observer(options->consensus, &loop->worker);
    sr_worker_start(&loop->worker, "sr-controller", run, loop);
    return loop;
}

void sr_controller_loop_stop(struct sr_controller_loop *loop)
{
    if (loop == NULL) {
        return;
    }
    sr_consensus_set_observer(loop->options.consensus, NULL);
    sr_worker_close(&loop->worker);
    sr_key_fetchers_close(&loop->key_fetchers);
    sr_erasure_task_close(&loop->erasure);
    sr_audit_expiry_close(&loop->audit_expiry);
    sr_index_task_close(&loop->index_task);
    sr_controller_free(loop->controller);
    sr_free(loop);
}

const struct sr_controller *sr_controller_loop_controller(const struct sr_controller_loop *loop)
{
    return loop->controller;
}

void sr_controller_loop_configure(struct sr_controller_loop *loop, const struct sr_config *config)
{
    loop->wanted = config;
    sr_worker_wake(&loop->worker);
}
