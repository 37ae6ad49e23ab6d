/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the fake node behind the admin port tests.
 */
#include "tests/unit/node/admin/fakes.h"

#include <string.h>

#include "node/backup/witnesses.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/policy_state.h"

struct fake_node fake;

void fake_reset(void)
{
    memset(&fake, 0, sizeof(fake));
    fake.info = (struct sr_consensus_info){
        .term = 7, .leader = 2, .last_index = 1003, .commit_index = 1002, .applied_index = 1001};
    fake.info.role = SR_ROLE_VOTER;
    fake.has_space = true;
    static const char *const names[] = {"n1", "n2", "n3"};
    for (uint64_t i = 0; i < 3; i++) {
        fake.peers[i].member = i + 1;
        fake.peers[i].name = names[i];
    }
}

static void overview(void *arg, struct sr_cluster_overview *ret)
{
    *ret = ((struct fake_node *)arg)->overview;
}

/* The opaque types are never dereferenced, so any address works. */
struct sr_admin_options fake_options(void)
{
    return (struct sr_admin_options){.listen = "127.0.0.1:0",
                                     .node_name = "n1",
                                     .zone = "a",
                                     .cluster_name = "test",
                                     .consensus = (void *)&fake,
                                     .store = (void *)&fake,
                                     .log = (void *)&fake,
                                     .rpc = (void *)&fake,
                                     .watches = &fake.watches,
                                     .stages = &fake.stages,
                                     .overview = overview,
                                     .arg = &fake,
                                     .stopping = &fake.stopping,
                                     .cluster_id = 0xc1,
                                     .member_id = 1,
                                     .snapshot_sender = &fake.snapshot_sender,
                                     .snapshot_receiver = &fake.snapshot_receiver};
}

void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info)
{
    (void)consensus;
    *ret_info = fake.info;
}

size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms)
{
    (void)consensus;
    memcpy(out, fake.progress, sizeof(fake.progress));
    *ret_age_ms = fake.progress_count == 0 ? UINT64_MAX : 120;
    return fake.progress_count;
}

const Strongroom__V1__PolicyState *sr_store_policy(struct sr_store *store)
{
    (void)store;
    return sr_shared_unpack(&strongroom__v1__policy_state__descriptor, sr_bytes_of(""));
}

const Strongroom__BackupCatalog *sr_store_catalog(struct sr_store *store)
{
    (void)store;
    return sr_shared_unpack(&strongroom__backup_catalog__descriptor, sr_bytes_of(""));
}

void sr_policy_cache_refresh(struct sr_policy_cache *cache, struct sr_store *store)
{
    (void)cache;
    (void)store;
}

void sr_policy_cache_close(struct sr_policy_cache *cache)
{
    (void)cache;
}

uint64_t sr_store_control_index(const struct sr_store *store)
{
    (void)store;
    return 800;
}

void sr_witnesses_collect(struct sr_store *store, const struct sr_config_backup *backup,
                          const struct sr_member_progress *progress, size_t progress_count,
                          struct sr_witnesses *ret)
{
    (void)store;
    (void)backup;
    (void)progress;
    (void)progress_count;
    *ret = (struct sr_witnesses){.list = {{.name = "far", .index = 700}}, .count = 1};
}

unsigned sr_store_alarms(const struct sr_store *store)
{
    (void)store;
    return fake.alarms;
}

const Strongroom__Membership *sr_store_membership(struct sr_store *store)
{
    static const char *const names[] = {"n1", "n2", "n\"3"};
    static const char *const zones[] = {"a", "b", "c"};
    (void)store;
    Strongroom__MemberInfo members[3];
    Strongroom__MemberInfo *pointers[3];
    Strongroom__AlarmInfo alarm = STRONGROOM__ALARM_INFO__INIT;
    Strongroom__AlarmInfo *alarms[1] = {&alarm};
    Strongroom__Membership record = STRONGROOM__MEMBERSHIP__INIT;
    for (size_t i = 0; i < 3; i++) {
        strongroom__member_info__init(&members[i]);
        members[i].id = i + 1;
        members[i].name = (char *)(uintptr_t)names[i];
        members[i].zone = (char *)(uintptr_t)zones[i];
        members[i].peer_address = (char *)(uintptr_t) "127.0.0.1:2380";
        members[i].voter = true;
        members[i].feature_level = 2;
        pointers[i] = &members[i];
    }
    alarm.member_id = 3;
    alarm.alarm = 2;
    alarm.index = 77;
    if (fake.has_membership) {
        record.epoch = 5;
        record.n_members = 3;
        record.members = pointers;
        record.n_alarms = 1;
        record.alarms = alarms;
    }
    return sr_shared_copy(&record.base);
}

const struct sr_consensus_metrics *sr_consensus_metrics(const struct sr_consensus *consensus)
{
    (void)consensus;
    return &fake.consensus;
}

const struct sr_peers *sr_consensus_peers(const struct sr_consensus *consensus)
{
    (void)consensus;
    return (const void *)&fake;
}

size_t sr_peers_metrics(const struct sr_peers *peers,
                        const struct sr_peer_metrics *ret[SR_PEERS_MAX])
{
    (void)peers;
    ret[0] = &fake.peers[1];
    ret[1] = &fake.peers[2];
    return 2;
}

void sr_peers_version(const struct sr_peers *peers, uint64_t member, char ret[SR_VERSION_BYTES])
{
    (void)peers;
    (void)member;
    ret[0] = 0;
}

void sr_peers_metrics_done(const struct sr_peers *peers)
{
    (void)peers;
}

const struct sr_raftlog_metrics *sr_raftlog_metrics(const struct sr_raftlog *log)
{
    (void)log;
    return &fake.log;
}

uint64_t sr_raftlog_disk_bytes(const struct sr_raftlog *log)
{
    (void)log;
    return 16 << 20;
}

const struct sr_store_metrics *sr_store_metrics(const struct sr_store *store)
{
    (void)store;
    return &fake.store;
}

struct sr_space sr_store_space(struct sr_store *store)
{
    (void)store;
    struct sr_space space = {0};
    for (size_t i = 0; i < SR_SPACE_RESOURCES; i++) {
        space.capacities[i] = 1;
    }
    return space;
}

struct sr_shares *sr_store_shares(const struct sr_store *store)
{
    static struct sr_shares none;
    (void)store;
    return &none;
}

int64_t sr_store_revision(const struct sr_store *store)
{
    (void)store;
    return 42;
}

int64_t sr_store_compacted_to(const struct sr_store *store)
{
    (void)store;
    return 7;
}

int64_t sr_store_compact_revision(const struct sr_store *store)
{
    (void)store;
    return -1;
}

uint64_t sr_store_durable_index(const struct sr_store *store)
{
    (void)store;
    return 900;
}

bool sr_store_has_space(const struct sr_store *store)
{
    (void)store;
    return fake.has_space;
}

int sr_store_failure(const struct sr_store *store, struct sr_err *err)
{
    (void)store;
    return fake.store_status == SR_OK ? SR_OK
                                      : sr_err_set(err, fake.store_status, "page 7 is corrupt");
}

/* The linker substitutes this for sr_rpc_metrics; the rest of node/rpc is real. */
const struct sr_rpc_metrics *
fake_rpc_metrics(const struct sr_rpc *rpc) __asm__("__wrap_sr_rpc_metrics");

const struct sr_rpc_metrics *fake_rpc_metrics(const struct sr_rpc *rpc)
{
    (void)rpc;
    return &fake.rpc;
}

bool sr_index_seems_misspelled(const struct sr_store *store,
                               const Strongroom__V1__IndexStatus *index)
{
    (void)store;
    (void)index;
    return false;
}
