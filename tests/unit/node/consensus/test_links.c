/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a standby's commands are restricted for as long as a node is linked to it. The core is
 * simulated, and the store and the network are replaced at link time.
 */
#include "base/log.h"
#include "node/consensus/loop.h"
#include "proto/command.h"
#include "proto/shared.h"
#include "sim.h"
#include "tests/unit/cmocka.h"
#include "tests/wrap.h"

enum { SELF = 1, LEARNER, STANDBY };

static struct sim sim;
static struct sr_consensus consensus;
static Strongroom__Membership applied = STRONGROOM__MEMBERSHIP__INIT;

WRAP(uint64_t, sr_store_membership_epoch, (const struct sr_store *store))
{
    (void)store;
    return applied.epoch;
}

WRAP(const Strongroom__Membership *, sr_store_membership, (struct sr_store * store))
{
    (void)store;
    return sr_shared_copy(&applied.base);
}

WRAP(void, sr_peers_set_members,
     (struct sr_peers * peers, const struct sr_peer_member *members, size_t count,
      struct sr_peer_removed removed))
{
    (void)peers;
    (void)members;
    (void)count;
    (void)removed;
}

WRAP(void, sr_peers_set_restored,
     (struct sr_peers * peers, const Strongroom__SignedGeneration *restored))
{
    (void)peers;
    (void)restored;
}

WRAP(bool, sr_peers_is_up, (const struct sr_peers *peers, uint64_t member))
{
    (void)peers;
    (void)member;
    return false;
}

static int set_up(void **state)
{
    (void)state;
    sim_init(&sim, 1, 3);
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    consensus = (struct sr_consensus){.options.self = SELF, .core = sim.nodes[0].core};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sr_consensus_membership_close(&consensus);
    sim_close(&sim);
    return 0;
}

static bool may_compact(uint64_t learner)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    Strongroom__Command command = SR_COMMAND(COMPACTION, compaction, &request);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    assert_int_equal(sr_command_pack(&command, &packed), SR_API_NONE);
    return sr_consensus_env(&consensus).is_command(&consensus, sr_buf_bytes(&packed), learner);
}

static void a_standby_is_restricted_before_the_first_membership(void **state)
{
    (void)state;
    const struct sr_consensus_member members[] = {
        {.id = LEARNER, .name = "learner", .peer_address = "a:1"},
        {.id = STANDBY, .name = "standby", .peer_address = "b:1", .standby = true}};
    sr_consensus_membership_init(&consensus, members, 2);
    assert_true(may_compact(LEARNER));
    assert_false(may_compact(STANDBY));
}

/* The membership does not list a removed member as leaving if it has never published itself. */
static void a_removed_standby_stays_restricted(void **state)
{
    (void)state;
    static Strongroom__MemberInfo members[3];
    static Strongroom__MemberInfo *pointers[3];
    for (size_t i = 0; i < 3; i++) {
        strongroom__member_info__init(&members[i]);
        members[i].id = i + 1;
        members[i].voter = members[i].id == SELF;
        members[i].standby = members[i].id == STANDBY;
        pointers[i] = &members[i];
    }
    applied.members = pointers;
    for (applied.n_members = 3; applied.n_members >= 2; applied.n_members--) {
        applied.epoch++;
        sr_consensus_membership_sync(&consensus);
        assert_int_equal(consensus.membership.link_count, 3);
        assert_true(may_compact(LEARNER));
        assert_false(may_compact(STANDBY));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_standby_is_restricted_before_the_first_membership, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_removed_standby_stays_restricted, set_up, tear_down),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
