/* SPDX-License-Identifier: Apache-2.0
 *
 * Members that start anew by themselves take turns. The cluster record names whose turn it is, and
 * of two that ask at the same epoch only one gets it.
 */
#include "node/cluster/member_health.h"
#include "node/cluster/rules.h"
#include "node/keys/internal.h"
#include "storage/state/cluster.h"
#include "storage/state/cluster_change.h"

/* A member keeps its turn so long after its start: clients connect again meanwhile. */
#define SETTLE_MS 2000
/* A member that has not come back by then counts as any other that is down. It is longer than any
 * client.drain_timeout_ms. */
#define TURN_MS_MAX ((uint64_t)15 * 60 * 1000)
/* The leader tells each second how far the members are. */
#define NEWS_MS_MAX 2000

static int propose(struct sr_rotation *rotation, uint64_t epoch, uint64_t member,
                   struct sr_err *err)
{
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.expected_epoch = epoch;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING;
    change.restarting = member;
    return sr_rotation_outcome(sr_proposer_change(rotation->options.proposer, &change,
                                                  rotation->config->name, SR_REQUEST_TIMEOUT_MS),
                               err);
}

/* The rule of a drain holds. But if all members are healthy, no better time will come: a cluster of
 * one or two pauses. */
static int check_spare(struct sr_rotation *rotation, const Strongroom__ClusterRecord *record,
                       struct sr_err *err)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_zone_member members[SR_MEMBERS_MAX];
    char sentence[SR_RULE_TEXT_MAX];
    uint64_t self = rotation->options.dir->member_id;
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(rotation->options.consensus, progress, &age_ms);
    if (age_ms > NEWS_MS_MAX || sr_cluster_member(record, self) == NULL) {
        return sr_err_set(err, SR_AGAIN, "no leader tells how the members are");
    }
    sr_member_health(record, progress, count, members);
    bool all_healthy = true;
    bool is_one_down = false;
    for (size_t i = 0; i < count; i++) {
        is_one_down = is_one_down || !progress[i].up;
    }
    for (size_t i = 0; i < record->n_members; i++) {
        if (members[i].id == self && !members[i].healthy) {
            return sr_err_set(err, SR_AGAIN, "this node has to catch up first");
        }
        all_healthy = all_healthy && (members[i].healthy || !members[i].voter);
    }
    if (!all_healthy &&
        sr_rules_judge(members, record->n_members, SR_ACTION_DRAIN, self, "",
                       (int)rotation->config->cluster.zones_min, sentence) != SR_RULE_NONE) {
        /* In a rolling restart the next member drains as soon as this one is back, and looks
         * healthy meanwhile. */
        if (is_one_down) {
            rotation->calm_after_ms =
                sr_rotation_now_ms() + rotation->config->client.drain_timeout_ms + NEWS_MS_MAX;
        }
        return sr_err_set(err, SR_AGAIN, "the cluster cannot spare this node: %s", sentence);
    }
    return sr_rotation_now_ms() < rotation->calm_after_ms
               ? sr_err_set(err, SR_AGAIN, "a member has only just come back")
               : SR_OK;
}

int sr_turn_ask(struct sr_rotation *rotation, bool take, struct sr_err *err)
{
    Strongroom__ClusterRecord *record = NULL;
    uint64_t self = rotation->options.dir->member_id;
    int status = sr_store_cluster(rotation->options.store, &record, err);
    if (status != SR_OK) {
        return status;
    }
    if (record->epoch != rotation->turn_epoch) {
        rotation->turn_epoch = record->epoch;
        rotation->turn_since_ms = sr_rotation_now_ms();
    }
    const Strongroom__MemberRecord *other = sr_cluster_member(record, record->restarting);
    if (other != NULL && other->id != self &&
        sr_rotation_now_ms() - rotation->turn_since_ms < TURN_MS_MAX) {
        status = sr_err_set(err, SR_AGAIN, "it is the turn of %s", other->name);
    } else {
        status = sr_rotation_check_level(rotation, err) == SR_OK
                     ? check_spare(rotation, record, err)
                     : SR_AGAIN;
    }
    if (status == SR_OK && take) {
        status = propose(rotation, record->epoch, self, err);
    }
    strongroom__cluster_record__free_unpacked(record, NULL);
    return status;
}

void sr_turn_end(struct sr_rotation *rotation)
{
    Strongroom__ClusterRecord *record = NULL;
    struct sr_consensus_info info;
    struct sr_err err;
    sr_consensus_info(rotation->options.consensus, &info);
    if (sr_store_cluster(rotation->options.store, &record, &err) != SR_OK) {
        return;
    }
    rotation->has_turn = record->restarting == rotation->options.dir->member_id;
    if (rotation->has_turn && !info.in_doubt && rotation->serves_ms != 0 &&
        sr_rotation_now_ms() >= rotation->serves_ms + SETTLE_MS) {
        (void)propose(rotation, record->epoch, 0, &err); /* or in the next round */
    }
    strongroom__cluster_record__free_unpacked(record, NULL);
}
