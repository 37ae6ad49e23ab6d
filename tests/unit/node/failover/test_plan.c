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
    struct sr_failover_run run;
};

static struct sr_arena arena;

static Strongroom__Signature *omit_signature(void *arg, const struct sr_statement *statement,
                                             struct sr_arena *memory)
{
    (void)arg;
    (void)statement;
    (void)memory;
    return NULL;
}

static struct sr_failover_step plan(struct fixture *fixture)
{
    return sr_failover_plan(&fixture->run, &fixture->survey, &arena);
}

static void init(struct fixture *fixture)
{
    static char east[] = "east";
    static char west[] = "west";
    *fixture = (struct fixture){.membership = STRONGROOM__MEMBERSHIP__INIT,
                                .survey.now_ms = 60000,
                                .run = {.region = west, .actor = "a", .sign = omit_signature}};
    fixture->membership.epoch = 1;
    fixture->membership.members = fixture->pointers;
    for (size_t i = 0; i < MEMBERS; i++) {
        Strongroom__MemberInfo *member = &fixture->members[i];
        strongroom__member_info__init(member);
        member->name = west;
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
    status->term = position.term;
    status->last_index = position.last_index;
    status->last_term = position.last_term;
    status->applied_index = position.applied_index;
    status->applied_term = position.applied_term;
    fixture->survey.statuses[fixture->survey.count++] = status;
    return status;
}

static uint64_t source_of(struct fixture *fixture)
{
    struct sr_failover_step step = plan(fixture);
    assert_int_equal(step.action, SR_FAILOVER_CALL);
    return step.request.decision->voters[0];
}

/* Runs the next step, which must be a call of @method, at all of its members but @failing. */
static const Strongroom__Promotion *run_step(struct fixture *fixture,
                                             enum sr_failover_method method, uint64_t failing)
{
    struct sr_failover_step step = plan(fixture);
    assert_int_equal(step.action, SR_FAILOVER_CALL);
    assert_int_equal(step.method, method);
    for (size_t i = 0; i < step.members.count; i++) {
        uint64_t id = step.members.of[i]->header->member_id;
        sr_failover_status *status = &fixture->statuses[id - 1];
        if (id != failing && method == SR_FAILOVER_DECIDE) {
            status->accepted_round = status->round;
            status->accepted = status->proposal;
        } else if (id != failing) {
            status->round = step.request.round;
            status->proposal = step.request.decision;
            status->detached = method != SR_FAILOVER_ATTACH;
        }
    }
    return step.request.decision;
}

static void assert_rejected(struct fixture *fixture, const char *reason)
{
    struct sr_failover_step step = plan(fixture);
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
    respond(&fixture, 3, position);
    respond(&fixture, 1, position)->leader = 1; /* only the command reaches it */
    assert_rejected(&fixture, "still has a quorum");
    fixture.survey.now_ms = 0;
    assert_int_equal(plan(&fixture).action, SR_FAILOVER_WAIT);
    fixture.run.force = true;
    assert_true(run_step(&fixture, SR_FAILOVER_DETACH, 0)->forced);
    fixture.run.region = "east";
    assert_rejected(&fixture, "is the primary");
}

static void a_run_without_force_does_not_continue_a_forced_proposal(void **state)
{
    struct fixture fixture;
    struct sr_position position = {2, 9, 2, 9, 2};
    (void)state;
    init(&fixture);
    respond(&fixture, 2, position);
    respond(&fixture, 3, position);
    fixture.run.force = true;
    assert_true(run_step(&fixture, SR_FAILOVER_DETACH, 3)->forced);
    fixture.run.force = false;
    assert_false(run_step(&fixture, SR_FAILOVER_DETACH, 0)->forced);
    assert_false(run_step(&fixture, SR_FAILOVER_DECIDE, 0)->forced);
}

static void the_standbys_of_all_regions_count_even_if_only_a_voter_knows_them(void **state)
{
    struct fixture fixture;
    struct sr_position position = {2, 9, 2, 9, 2};
    (void)state;
    init(&fixture);
    Strongroom__Membership newer = fixture.membership;
    newer.epoch++;
    newer.n_members = MEMBERS;
    fixture.members[4].region = fixture.members[5].region = (char[]){"north"};
    respond(&fixture, 2, position);
    respond(&fixture, 3, position);
    respond(&fixture, 1, position)->membership = &newer;
    assert_rejected(&fixture, "too few");
    respond(&fixture, 6, position)->membership = &newer;
    assert_int_equal(plan(&fixture).members.count, 3);
    assert_int_equal(plan(&fixture).request.decision->n_voters, 2);
}

static void a_member_that_cannot_detach_is_left_out_of_a_majority(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    respond(&fixture, 2, (struct sr_position){2, 9, 2, 9, 2});
    respond(&fixture, 3, (struct sr_position){2, 8, 2, 8, 2});
    respond(&fixture, 4, (struct sr_position){2, 7, 2, 7, 2});
    run_step(&fixture, SR_FAILOVER_DETACH, 2);
    assert_int_equal(source_of(&fixture), 2);
    fixture.survey.now_ms += 60000;
    run_step(&fixture, SR_FAILOVER_DETACH, 2);
    assert_int_equal(run_step(&fixture, SR_FAILOVER_DECIDE, 2)->n_voters, 2);
    assert_int_equal(source_of(&fixture), 3);
}

/* The source may be about to deny the proposal, because the backups revoke its signer. */
static void no_other_member_accepts_before_the_source(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    for (uint64_t id = 2; id <= 4; id++) {
        respond(&fixture, id, (struct sr_position){2, id, 2, id, 2});
    }
    run_step(&fixture, SR_FAILOVER_DETACH, 0);
    run_step(&fixture, SR_FAILOVER_DECIDE, 4); /* the call times out */
    for (size_t i = 0; i < fixture.survey.count; i++) {
        assert_null(fixture.survey.statuses[i]->accepted);
    }
    run_step(&fixture, SR_FAILOVER_DECIDE, 0);
    assert_int_equal(plan(&fixture).members.count, 2);
    run_step(&fixture, SR_FAILOVER_DECIDE, 0);
    assert_int_equal(plan(&fixture).method, SR_FAILOVER_PROMOTE);
}

/* The operator means the standbys, and must not be advised to promote this voter alone. */
static void a_survivor_of_the_primary_region_refers_to_the_other(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    fixture.members[1].region = fixture.members[0].region;
    fixture.members[1].voter = true;
    fixture.run.region = "east";
    respond(&fixture, 1, (struct sr_position){2, 9, 2, 9, 2});
    assert_rejected(&fixture, "--region");
}

static void another_run_finishes_the_same_decision_and_only_all_can_cancel_it(void **state)
{
    struct fixture fixture;
    (void)state;
    init(&fixture);
    for (uint64_t id = 2; id <= 4; id++) {
        respond(&fixture, id, (struct sr_position){2, id, 2, id, 2});
    }
    const Strongroom__Promotion *first = run_step(&fixture, SR_FAILOVER_DETACH, 2);
    fixture.run.actor = "b";
    assert_true(sr_decision_equals(run_step(&fixture, SR_FAILOVER_DETACH, 0), first));
    run_step(&fixture, SR_FAILOVER_DECIDE, 0); /* only the source is called */
    run_step(&fixture, SR_FAILOVER_DECIDE, 2);
    fixture.survey.count--; /* the source is restarting */
    assert_int_equal(plan(&fixture).action, SR_FAILOVER_WAIT);
    fixture.run.replaces_source = true;
    assert_true(sr_decision_equals(plan(&fixture).request.decision, first));
    run_step(&fixture, SR_FAILOVER_DECIDE, 0);
    assert_int_equal(plan(&fixture).method, SR_FAILOVER_PROMOTE);
    fixture.survey.count--; /* that call restarts the others */
    assert_int_equal(plan(&fixture).action, SR_FAILOVER_WAIT);
    fixture.survey.count++;

    fixture.run.cancels = true;
    assert_rejected(&fixture, "too few");
    fixture.survey.count++;
    assert_null(run_step(&fixture, SR_FAILOVER_DETACH, 0));
    run_step(&fixture, SR_FAILOVER_DECIDE, 0);
    run_step(&fixture, SR_FAILOVER_ATTACH, 0);
    assert_int_equal(plan(&fixture).action, SR_FAILOVER_DONE);
    fixture.run.cancels = false;
    assert_false(sr_decision_equals(run_step(&fixture, SR_FAILOVER_DETACH, 0), first));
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

/* Members 2, 3, 5, and 6 may have witnessed entry 9. */
static void a_minority_of_a_region_is_rejected_if_another_region_is_ahead(void **state)
{
    struct fixture fixture;
    struct sr_position behind = {2, 8, 2, 8, 2};
    struct sr_position ahead = {2, 9, 2, 9, 2};
    (void)state;
    init(&fixture);
    fixture.membership.n_members = MEMBERS;
    fixture.members[4].region = fixture.members[5].region = (char[]){"north"};
    respond(&fixture, 4, behind);
    respond(&fixture, 5, ahead);
    respond(&fixture, 6, ahead);
    assert_rejected(&fixture, "may lack a witnessed change");
    assert_string_equal(plan(&fixture).referent, "north");

    fixture.run.region = "north";
    assert_int_equal(source_of(&fixture), 5);
    fixture.run.region = "west";
    fixture.run.allows_minority = true;
    assert_int_equal(source_of(&fixture), 4);
    fixture.run.allows_minority = false;
    respond(&fixture, 3, behind); /* so entry 9 was not witnessed */
    assert_int_equal(source_of(&fixture), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_most_advanced_log_is_the_source),
        cmocka_unit_test(a_later_term_that_may_lack_an_applied_entry_is_no_source),
        cmocka_unit_test(a_promotion_needs_a_majority_and_no_leader),
        cmocka_unit_test(a_run_without_force_does_not_continue_a_forced_proposal),
        cmocka_unit_test(the_standbys_of_all_regions_count_even_if_only_a_voter_knows_them),
        cmocka_unit_test(a_member_that_cannot_detach_is_left_out_of_a_majority),
        cmocka_unit_test(no_other_member_accepts_before_the_source),
        cmocka_unit_test(a_survivor_of_the_primary_region_refers_to_the_other),
        cmocka_unit_test(another_run_finishes_the_same_decision_and_only_all_can_cancel_it),
        cmocka_unit_test(only_a_member_that_loses_nothing_follows),
        cmocka_unit_test(a_minority_of_a_region_is_rejected_if_another_region_is_ahead),
    };
    sr_arena_init(&arena, SIZE_MAX / 2);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    sr_arena_close(&arena);
    return failed;
}
