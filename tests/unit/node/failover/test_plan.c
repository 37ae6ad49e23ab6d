/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the rules of a promotion in situations that the simulator rarely reaches.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "node/failover/plan.h"
#include "node/failover/position.h"

#define OLD_CLUSTER 7
#define MEMBERS     6

/* Member 1 is the voter in the region "east", and 2 to 4 are standbys in "west". The others are
 * unused. */
struct fixture {
    Strongroom__Membership membership;
    Strongroom__MemberInfo members[MEMBERS];
    Strongroom__MemberInfo *pointers[MEMBERS];
    sr_failover_status statuses[MEMBERS];
    Etcdserverpb__ResponseHeader headers[MEMBERS];
    struct sr_failover_survey survey;
};

static void init(struct fixture *fixture)
{
    static char east[] = "east";
    static char west[] = "west";
    *fixture = (struct fixture){.membership = STRONGROOM__MEMBERSHIP__INIT,
                                .survey = {.region = west, .waited_ms = 60000}};
    fixture->membership.epoch = 1;
    fixture->membership.members = fixture->pointers;
    for (size_t i = 0; i < MEMBERS; i++) {
        Strongroom__MemberInfo *member = &fixture->members[i];
        strongroom__member_info__init(member);
        member->id = i + 1;
        member->region = i == 0 ? east : west;
        member->voter = i == 0;
        member->standby = i > 0;
        member->feature_level = 1;
        fixture->pointers[i] = member;
    }
    fixture->membership.n_members = 4;
}

static sr_failover_status *respond(struct fixture *fixture, uint64_t id,
                                   struct sr_position position)
{
    sr_failover_status *status = &fixture->statuses[id - 1];
    strongroom__v1__failover_status_response__init(status);
    status->header = &fixture->headers[id - 1];
    status->header->cluster_id = OLD_CLUSTER;
    status->header->member_id = id;
    status->membership = &fixture->membership;
    status->detached = true;
    status->term = position.term;
    status->last_index = position.last_index;
    status->last_term = position.last_term;
    status->applied_index = position.applied_index;
    status->applied_term = position.applied_term;
    fixture->survey.statuses[fixture->survey.count++] = status;
    return status;
}

static uint64_t source_of(const struct fixture *fixture)
{
    struct sr_failover_step step = sr_failover_plan(&fixture->survey);
    assert_int_equal(step.action, SR_FAILOVER_PROMOTE);
    return step.members[0]->header->member_id;
}

static void assert_rejected(const struct fixture *fixture, const char *reason)
{
    struct sr_failover_step step = sr_failover_plan(&fixture->survey);
    assert_int_equal(step.action, SR_FAILOVER_REJECT);
    assert_non_null(strstr(step.reason, reason));
}

static void the_most_advanced_log_is_the_source(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    respond(&fixture, 2, (struct sr_position){2, 90, 2, 50, 2});
    respond(&fixture, 3, (struct sr_position){3, 61, 3, 10, 2});
    respond(&fixture, 4, (struct sr_position){3, 60, 3, 60, 3});
    assert_int_equal(source_of(&fixture), 3);
}

/* Raft thesis, figure 3.7: the leader of term 4 has committed an entry of term 2. */
static void a_later_term_that_may_lack_an_applied_entry_is_no_source(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    respond(&fixture, 2, (struct sr_position){3, 11, 3, 10, 1});
    respond(&fixture, 3, (struct sr_position){4, 11, 2, 11, 2});
    assert_int_equal(source_of(&fixture), 3);
}

static void a_promotion_needs_a_majority_and_no_leader(void **state)
{
    struct fixture fixture;
    struct sr_position position = {2, 9, 2, 9, 2};
    (void)state;
    init(&fixture);
    respond(&fixture, 2, position);
    assert_rejected(&fixture, "majority");
    respond(&fixture, 3, position)->detached = false;
    respond(&fixture, 1, position)->leader = 1; /* only the command reaches it */
    assert_rejected(&fixture, "still has a quorum");
    fixture.survey.waited_ms = 0;
    assert_int_equal(sr_failover_plan(&fixture.survey).action, SR_FAILOVER_WAIT);
    fixture.survey.force = true;
    struct sr_failover_step step = sr_failover_plan(&fixture.survey);
    assert_int_equal(step.action, SR_FAILOVER_DETACH);
    assert_int_equal(step.count, 1);
    assert_int_equal(step.members[0]->header->member_id, 3);
    fixture.survey.region = "east";
    assert_rejected(&fixture, "is the primary");
}

/* Members 2 and 3 may be the quorum of a promotion in which 4 has detached too. */
static void a_quorum_of_the_new_voters_is_a_majority_of_the_region(void **state)
{
    struct fixture fixture;
    struct sr_position position = {2, 9, 2, 9, 2};
    (void)state;
    init(&fixture);
    fixture.membership.n_members = MEMBERS;
    for (uint64_t id = 4; id <= MEMBERS; id++) {
        respond(&fixture, id, position);
    }
    assert_rejected(&fixture, "too few");
    respond(&fixture, 3, position);
    assert_int_equal(source_of(&fixture), 4);
}

static void a_member_that_cannot_detach_is_left_out_of_a_majority(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    respond(&fixture, 2, (struct sr_position){2, 9, 2, 9, 2})->detached = false;
    respond(&fixture, 3, (struct sr_position){2, 8, 2, 8, 2});
    fixture.survey.detaching_ms = 60000;
    assert_int_equal(sr_failover_plan(&fixture.survey).action, SR_FAILOVER_DETACH);
    respond(&fixture, 4, (struct sr_position){2, 7, 2, 7, 2});
    assert_int_equal(source_of(&fixture), 3);
    assert_int_equal(sr_failover_plan(&fixture.survey).count, 2);
    fixture.survey.detaching_ms = 1000;
    assert_int_equal(sr_failover_plan(&fixture.survey).action, SR_FAILOVER_DETACH);
}

/* The operator means the standbys, and must not be advised to promote this voter alone. */
static void a_survivor_of_the_primary_region_refers_to_the_other(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    fixture.members[1].region = fixture.members[0].region;
    fixture.survey.region = "east";
    respond(&fixture, 1, (struct sr_position){2, 9, 2, 9, 2});
    assert_rejected(&fixture, "--region");
}

/* Member 1 is still in the old cluster, 2 leads the new one, and 3 is detached from that. */
static void a_cancel_ignores_the_old_cluster_once_the_new_one_has_a_leader(void **state)
{
    static char west[] = "west";
    Strongroom__Promotion first = {
        .from_cluster_id = OLD_CLUSTER, .cluster_id = 8, .term = 1000, .region = west};
    Strongroom__Promotion second = {.from_cluster_id = 8, .cluster_id = 9, .term = 2000};
    Strongroom__Promotion *promotions[] = {&first, &second};
    Strongroom__Lineage lineage = {.promotions = promotions, .n_promotions = 1};
    Strongroom__Lineage later = {.promotions = promotions, .n_promotions = 2};
    struct fixture fixture;
    (void)state;
    init(&fixture);
    fixture.membership.lineage = &lineage;
    sr_failover_status *old = respond(&fixture, 1, (struct sr_position){0});
    sr_failover_status *leader = respond(&fixture, 2, (struct sr_position){0});
    sr_failover_status *detached = respond(&fixture, 3, (struct sr_position){0});
    leader->header->cluster_id = detached->header->cluster_id = 8;
    leader->lineage = detached->lineage = &lineage;
    leader->detached = false;
    assert_int_equal(sr_failover_plan_cancel(&fixture.survey).action, SR_FAILOVER_REJECT);

    leader->leader = 2;
    assert_rejected(&fixture, "with --cancel");
    struct sr_failover_step step = sr_failover_plan_cancel(&fixture.survey);
    assert_int_equal(step.action, SR_FAILOVER_ATTACH);
    assert_int_equal(step.count, 1);
    assert_ptr_equal(step.members[0], detached);

    old->header->cluster_id = 9; /* another region was promoted from the new cluster */
    old->lineage = &later;
    assert_int_equal(sr_failover_plan_cancel(&fixture.survey).action, SR_FAILOVER_REJECT);
}

/* Members 2 and 3 serve as cluster 8. Member 4 was the source of an earlier run, and member 1, in
 * the other region, has followed it. */
static void members_of_other_regions_do_not_decide_between_two_successors(void **state)
{
    static char west[] = "west";
    Strongroom__Promotion siblings[] = {
        {.from_cluster_id = OLD_CLUSTER, .cluster_id = 8, .term = 1000, .region = west},
        {.from_cluster_id = OLD_CLUSTER, .cluster_id = 9, .term = 1000, .region = west}};
    Strongroom__Promotion *promotions[] = {&siblings[0], &siblings[1]};
    Strongroom__Lineage lineages[] = {{.promotions = &promotions[0], .n_promotions = 1},
                                      {.promotions = &promotions[1], .n_promotions = 1}};
    struct fixture fixture;
    (void)state;
    init(&fixture);
    fixture.membership.lineage = &lineages[0];
    for (uint64_t id = 4; id > 0; id--) {
        sr_failover_status *status = respond(&fixture, id, (struct sr_position){0});
        size_t sibling = id == 1 || id == 4;
        status->header->cluster_id = siblings[sibling].cluster_id;
        status->lineage = &lineages[sibling];
        status->detached = false;
        status->leader = sibling == 0 ? 2 : 0;
        status->voters_ready = 2;
    }
    struct sr_failover_step step = sr_failover_plan(&fixture.survey);
    assert_int_equal(step.action, SR_FAILOVER_DONE);
    assert_int_equal(step.members[0]->header->cluster_id, 8);
}

static void only_a_member_that_loses_nothing_follows(void **state)
{
    uint64_t voters[] = {2, 3};
    uint64_t others[] = {4};
    Strongroom__Promotion promotion = {.from_cluster_id = OLD_CLUSTER,
                                       .cluster_id = 8,
                                       .term = 1000,
                                       .last_index = 20,
                                       .last_term = 3,
                                       .committed_index = 15,
                                       .voters = voters,
                                       .n_voters = 2,
                                       .others = others,
                                       .n_others = 1};
    Strongroom__Promotion *promotions[] = {&promotion};
    Strongroom__Lineage lineage = {.promotions = promotions, .n_promotions = 1};
    static const struct {
        uint64_t member;
        struct sr_position position;
        bool follows;
    } cases[] = {
        {1, {3, 10, 3, 10, 3}, false},     /* an old voter */
        {4, {0, 0, 0, 0, 0}, true},        /* it has nothing */
        {4, {3, 20, 3, 20, 3}, true},      /* it has the same */
        {4, {2, 30, 2, 15, 2}, true},      /* its tail was never committed */
        {4, {3, 21, 3, 15, 2}, false},     /* its log may have an acknowledged write */
        {4, {4, 18, 4, 15, 2}, false},     /* likewise, of a later leader */
        {4, {4, 17, 2, 17, 2}, false},     /* the source may have another entry 17 */
        {3, {3, 21, 3, 21, 3}, false},     /* a snapshot has moved it ahead after it detached */
        {3, {1000, 5, 1000, 4, 2}, false}, /* its entries could pass for the new cluster's */
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        if (sr_position_can_follow(&cases[i].position, cases[i].member, OLD_CLUSTER, &lineage) !=
            cases[i].follows) {
            fail_msg("case %zu", i);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_most_advanced_log_is_the_source),
        cmocka_unit_test(a_later_term_that_may_lack_an_applied_entry_is_no_source),
        cmocka_unit_test(a_promotion_needs_a_majority_and_no_leader),
        cmocka_unit_test(a_quorum_of_the_new_voters_is_a_majority_of_the_region),
        cmocka_unit_test(a_member_that_cannot_detach_is_left_out_of_a_majority),
        cmocka_unit_test(a_survivor_of_the_primary_region_refers_to_the_other),
        cmocka_unit_test(a_cancel_ignores_the_old_cluster_once_the_new_one_has_a_leader),
        cmocka_unit_test(members_of_other_regions_do_not_decide_between_two_successors),
        cmocka_unit_test(only_a_member_that_loses_nothing_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
