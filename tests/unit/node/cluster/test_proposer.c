/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the proposer against a fake consensus thread.
 */
#include "tests/unit/cmocka.h"

#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "node/consensus/proposer.h"
#include "proto/command.h"
#include "proto/command.pb-c.h"
#include "tests/unit/clock.h"

static struct sr_origins origins;
static bool is_full;
static bool is_silent;
static atomic_size_t proposed;
static enum sr_api_error next_result;
static char last_actor[32];

bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal)
{
    (void)consensus;
    proposed++;
    if (is_full) {
        return false;
    }
    Strongroom__Command *command =
        strongroom__command__unpack(NULL, proposal->command.size, proposal->command.data);
    assert_non_null(command);
    assert_true(command->origin == proposal->origin && command->sequence == proposal->sequence);
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_BACKUP) {
        assert_int_equal(command->backup->renew->number, 9);
    } else {
        assert_int_equal(command->cluster->remove, 7);
    }
    strncpy(last_actor, command->actor, sizeof(last_actor) - 1);
    strongroom__command__free_unpacked(command, NULL);
    /* The result of an earlier proposal must not be mistaken for this one's. */
    sr_origins_post_result(&origins, proposal->origin, proposal->sequence - 1, SR_API_CORRUPT, 0);
    if (!is_silent) {
        sr_origins_post_result(&origins, proposal->origin, proposal->sequence, next_result, 0);
    }
    sr_proposal_free(proposal);
    return true;
}

static enum sr_api_error remove_seven(struct sr_proposer *proposer, unsigned timeout_ms)
{
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE;
    change.remove = 7;
    return sr_proposer_propose(proposer, SR_COMMAND(CLUSTER, cluster, &change), "n1", timeout_ms);
}

static struct sr_consensus *some_consensus(void)
{
    static int place;
    return (struct sr_consensus *)(void *)&place; /* never dereferenced */
}

static int setup(void **state)
{
    memset(&origins, 0, sizeof(origins));
    is_full = false;
    is_silent = false;
    proposed = 0;
    next_result = SR_API_NONE;
    *state = sr_proposer_new(&origins);
    return 0;
}

static int teardown(void **state)
{
    sr_proposer_free(*state);
    return 0;
}

static void outcomes_are_reported(void **state)
{
    sr_proposer_start(*state, some_consensus());
    assert_int_equal(remove_seven(*state, 10000), SR_API_NONE);
    assert_string_equal(last_actor, "n1");
    next_result = SR_API_MEMBER_NOT_FOUND;
    assert_int_equal(remove_seven(*state, 10000), SR_API_MEMBER_NOT_FOUND);
    is_full = true;
    assert_int_equal(remove_seven(*state, 10000), SR_API_TOO_MANY_REQUESTS);
}

static void nothing_happens_before_the_start_and_after_the_stop(void **state)
{
    assert_int_equal(remove_seven(*state, 10000), SR_API_STOPPED);
    sr_proposer_start(*state, some_consensus());
    sr_proposer_stop(*state);
    assert_int_equal(remove_seven(*state, 10000), SR_API_STOPPED);
    assert_int_equal(proposed, 0);
}

static void backup_changes_are_proposed(void **state)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRenew renew = STRONGROOM__BACKUP_RENEW__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW;
    change.renew = &renew;
    renew.number = 9;
    sr_proposer_start(*state, some_consensus());
    assert_int_equal(sr_proposer_propose(*state, SR_COMMAND(BACKUP, backup, &change), "n2", 10000),
                     SR_API_NONE);
    assert_string_equal(last_actor, "n2");
    next_result = SR_API_BACKUP_CLAIM_LOST;
    assert_int_equal(sr_proposer_propose(*state, SR_COMMAND(BACKUP, backup, &change), "n2", 10000),
                     SR_API_BACKUP_CLAIM_LOST);
    assert_int_equal(proposed, 2);
}

static void a_proposal_times_out(void **state)
{
    sr_proposer_start(*state, some_consensus());
    is_silent = true;
    test_clock_run();
    assert_int_equal(remove_seven(*state, 20), SR_API_TIMED_OUT);
    test_clock_stop();
    is_silent = false;
    assert_int_equal(remove_seven(*state, 10000), SR_API_NONE);
}

static void *wait_long(void *arg)
{
    enum sr_api_error *error = sr_alloc(sizeof(*error));
    *error = remove_seven(arg, 600000);
    return error;
}

static void a_stop_wakes_waiting_callers(void **state)
{
    pthread_t thread;
    void *result = NULL;
    is_silent = true;
    sr_proposer_start(*state, some_consensus());
    assert_int_equal(pthread_create(&thread, NULL, wait_long, *state), 0);
    WAIT_UNTIL(proposed == 1);
    sr_proposer_stop(*state);
    assert_int_equal(pthread_join(thread, &result), 0);
    assert_int_equal(*(enum sr_api_error *)result, SR_API_STOPPED);
    sr_free(result);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(outcomes_are_reported, setup, teardown),
        cmocka_unit_test_setup_teardown(nothing_happens_before_the_start_and_after_the_stop, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(backup_changes_are_proposed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_proposal_times_out, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stop_wakes_waiting_callers, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
