/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a request for a repair, in this order:
 *
 *   1. The member may be repaired, and the node's data (rules.h) and certificate are its own.
 *   2. The node has the member's master key.
 *   3. The member is down, the others can spare it, and a new copy fits on its disk.
 *   4. The node is the one that listens at the member's address.
 *   5. The receiver is the leader, whose view of the members is the current one.
 *
 * In this order, any member can report what the node is waiting for, or that waiting is useless.
 */
#include "node/cluster/repair/admission.h"

#include "base/dir.h"
#include "node/cluster/member_health.h"
#include "node/cluster/repair/rules.h"
#include "node/datadir/audit_spool.h"
#include "proto/file_names.h"
#include "proto/message.h"
#include "storage/encryption/repair_key.h"
#include "storage/mvcc/usable_size.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/policy_state.h"

#define CONNECT_MS 3000

/* The node may have been sealed with this member, which has not yet withdrawn the repair keys
 * (sr_repair_withdraw_keys). An unseal spools its event before it removes the marker, so this order
 * misses neither. */
static int check_not_unsealing(const char *data_dir, struct sr_err *err)
{
    return sr_dir_may_have(data_dir, SR_FILE_SEALED) ||
                   sr_audit_spool_may_have(data_dir, SR_AUDIT_SPOOL_UNSEAL)
               ? sr_err_set(err, SR_AGAIN, "this member is recording a seal or an unseal")
               : SR_OK;
}

int sr_repair_check_proofs(const struct sr_repair_admission *admission, struct sr_err *err)
{
    const Strongroom__RepairRequest *request = admission->request->repair;
    uint8_t binding[SR_CHANNEL_BINDING_BYTES];
    if (request->n_proofs == 0) {
        return sr_err_set(err, SR_KEY, "a repair needs proof of the master key");
    }
    SR_TRY(check_not_unsealing(admission->data_dir, err));
    SR_TRY(sr_bulk_channel_binding(admission->bulk, binding, err));
    for (size_t i = 0; i < request->n_proofs && i < SR_MASTER_KEYS_MAX; i++) {
        if (sr_repair_key_verify(sr_bytes_from(admission->member->repair_key),
                                 (struct sr_bytes){binding, sizeof(binding)},
                                 sr_bytes_from(request->proofs[i]))) {
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_REJECTED, "the node does not have the member's master key");
}

/* If the members share a certificate, none can confirm the reply of another (node/cluster/join.c).
 * The member would lose its ID, and the node would never take the new one. */
static int check_certificate(const struct sr_repair_admission *admission, struct sr_err *err)
{
    for (size_t i = 0; i < admission->membership->n_members; i++) {
        const Strongroom__MemberInfo *other = admission->membership->members[i];
        if (other != admission->member && sr_bulk_peer_is_member(admission->bulk, other->name)) {
            return sr_err_set(err, SR_REJECTED, "the node's certificate is also valid for %s",
                              other->name);
        }
    }
    return SR_OK;
}

static int check_cluster(const struct sr_repair_admission *admission, uint64_t now_ms,
                         struct sr_err *err)
{
    struct sr_consensus_info info;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    sr_consensus_info(admission->consensus, &info);
    size_t count = sr_consensus_progress(admission->consensus, progress, &age_ms);
    if (info.leader == 0 || age_ms > SR_PROGRESS_AGE_MS_MAX) {
        return sr_err_set(err, SR_AGAIN, "the other members have no leader");
    }
    const struct sr_member_progress *own =
        sr_member_progress_find(progress, count, admission->member->id);
    if (own != NULL && own->up) {
        return sr_err_set(err, SR_AGAIN, "the member is running");
    }
    return sr_repair_check_others(admission->membership, admission->member, progress, count, now_ms,
                                  err);
}

static int check_leader(const struct sr_repair_admission *admission, struct sr_err *err)
{
    struct sr_consensus_info info;
    sr_consensus_info(admission->consensus, &info);
    return info.is_leader && !sr_store_is_quarantined(admission->store)
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "only the leader admits a repair");
}

/* A copy of the member's machine has its certificate and its master key too. Without this check, it
 * could displace the member during any restart. */
static int check_address(const struct sr_repair_admission *admission, struct sr_err *err)
{
    char name[SR_PEER_NAME_MAX];
    char address[SR_PEER_ADDRESS_MAX];
    if (!sr_peers_locate(sr_consensus_peers(admission->consensus), admission->member->id, name,
                         address)) {
        return sr_err_set(err, SR_AGAIN, "the membership is changing");
    }
    struct sr_bulk_options options = {.target_name = name,
                                      .address = address,
                                      .purpose = STRONGROOM__HELLO__PURPOSE__PROBE,
                                      .feature_level =
                                          sr_cluster_feature_level(admission->membership),
                                      .connect_ms = CONNECT_MS,
                                      .tls = admission->tls,
                                      .stop = sr_bulk_stop_flag(admission->bulk)};
    SR_AUTO_PTR(sr_bulk_close) struct sr_bulk *probe = NULL;
    if (sr_bulk_connect(&options, &probe, err) != SR_OK ||
        sr_bulk_hello(probe)->join_nonce != admission->request->repair->nonce) {
        return sr_err_set(err, SR_AGAIN,
                          "the node does not respond at the member's address, %.200s", address);
    }
    return SR_OK;
}

uint64_t sr_repair_copy_bytes(struct sr_store *store)
{
    return sr_copy_bytes((uint64_t)sr_gauge_read(&sr_store_metrics(store)->in_use_bytes));
}

int sr_repair_admit(const struct sr_repair_admission *admission, Strongroom__Repair *ret,
                    struct sr_err *err)
{
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    sr_policy_cache_refresh(&cache, admission->store);
    if (cache.version == 0) {
        return sr_err_set(err, SR_AGAIN, "the cluster has no policy yet");
    }
    strongroom__repair__init(ret);
    ret->removed = admission->member->id;
    ret->time_ms = sr_clock_wall_ms();
    SR_TRY(sr_repair_check_allowed(admission->membership, admission->member,
                                   sr_policy_repairs_per_day(&cache.policy), ret->time_ms, err));
    SR_TRY(sr_repair_check_request(admission->membership, admission->member, admission->cluster_id,
                                   admission->request->repair, &ret->cause, err));
    SR_TRY(check_certificate(admission, err));
    SR_TRY(sr_repair_check_proofs(admission, err));
    SR_TRY(check_cluster(admission, ret->time_ms, err));
    SR_TRY(sr_repair_check_space(admission->request->repair->free_bytes,
                                 sr_repair_copy_bytes(admission->store), err));
    SR_TRY(check_address(admission, err));
    return check_leader(admission, err);
}
