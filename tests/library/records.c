/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests libstrongroom's leases, locks, elections, counters, journals, and retried writes.
 */
#include "support.h"

#include <pthread.h>

TEST(a_keepalive_in_flight_does_not_keep_a_revoked_lease)
{
    struct strongroom *client = open_with((struct strongroom_config){.own_loop = true});
    struct outcome renewed = {0};
    EXPECT(OK, lease_grant, client, 600, NULL);
    int64_t lease = last->lease;
    EXPECT(OK, lease_renew, client, lease, INTO(renewed));
    EXPECT(OK, lease_info, client, lease, NULL);
    EXPECT(OK, lease_revoke, client, lease, NULL);
    WAIT_UNTIL((strongroom_dispatch(client), renewed.count == 1));
    assert_int_equal(strongroom_lease_left_ms(client, lease), 0);
    strongroom_close(client);
}

TEST(keepalives_keep_a_lease_alive)
{
    EXPECT(OK, lease_grant, db, 4, NULL);
    int64_t kept = last->lease;
    EXPECT(OK, put, db, T("kept"), T(""), WITH(.lease = kept));
    EXPECT(OK, lease_grant, db, 4, WITH(.flags = STRONGROOM_NO_RENEWAL));
    int64_t left = last->lease;
    EXPECT(OK, put, db, T("left"), T(""), WITH(.lease = left));
    EXPECT(TIMEOUT, lease_wait, db, kept, WITH(.timeout_ms = 4000));
    WAIT_UNTIL(count_below("left") == 0);
    EXPECT(NOT_FOUND, lease_renew, db, left, NULL);
    EXPECT(OK, update, db, T("kept"), append_x, NULL, NULL);
    EXPECT(OK, lease_info, db, kept, NULL);
    assert_bytes(last->records[0].key, "kept");
    assert_in_range(strongroom_lease_left_ms(db, kept), 1, 4000);

    struct strongroom *other = open_with((struct strongroom_config){0});
    EXPECT(OK, lease_revoke, other, kept, NULL);
    strongroom_close(other);
    EXPECT(EXPIRED, lease_wait, db, kept, NULL);
    assert_int_equal(strongroom_lease_left_ms(db, kept), 0);
}

TEST(a_lock_is_granted_in_order_and_fences)
{
    struct outcome next[2] = {0};
    EXPECT(OK, acquire, db, T("door"), 600, NULL);
    struct strongroom_lock first = *last->lock;
    EXPECT(UNAVAILABLE, acquire, db, T("door"), 600, WITH(.flags = STRONGROOM_TRY));
    EXPECT(TIMEOUT, acquire, db, T("door"), 600, WITH(.timeout_ms = 100));
    WAIT_UNTIL(count_below("door/") == 1);
    for (int i = 0; i < 2; i++) {
        EXPECT(OK, acquire, db, T("door"), 600, INTO(next[i]));
        WAIT_UNTIL(count_below("door/") == 2 + i);
    }
    EXPECT(OK, counter_add, db, T("n"), 5, WITH(.fence = &first));
    assert_true(last->number == 5 && next[0].count == 0);
    EXPECT(OK, release, db, &first, NULL);
    WAIT_UNTIL(next[0].count == 1);
    assert_true(next[0].code == STRONGROOM_OK && next[0].lock.token > first.token);
    EXPECT(EXPIRED, put, db, T("n"), T("late"), WITH(.fence = &first));
    EXPECT(EXPIRED, delete, db, T("n"), WITH(.fence = &first));
    EXPECT(OK, get, db, T("n"), WITH(.fence = &next[0].lock));
    assert_bytes(last->records[0].value, "5");
    assert_int_equal(next[1].count, 0);
    EXPECT(OK, delete, db, T("door/"), WITH(.flags = STRONGROOM_PREFIX));
    WAIT_UNTIL(next[1].count == 1);
    assert_int_equal(next[1].code,
                     STRONGROOM_EXPIRED); /* it is first in the queue, but its key is gone */
}

TEST(a_waiter_learns_that_its_lease_has_expired)
{
    struct outcome waiting = {0};
    EXPECT(OK, acquire, db, T("door"), 600, NULL);
    int64_t held = last->lease;
    EXPECT(OK, acquire, db, T("door"), 3, INTO(waiting));
    WAIT_UNTIL(count_below("door/") == 2);
    EXPECT(OK, get, db, T("door/"), WITH(.flags = STRONGROOM_PREFIX));
    int64_t lease = last->records[last->records[0].lease == held].lease;
    /* A revocation through db would stop the renewal. */
    struct strongroom *other = open_with((struct strongroom_config){0});
    assert_int_equal(strongroom_lease_revoke(other, lease, NULL, NULL), STRONGROOM_OK);
    strongroom_close(other);
    WAIT_UNTIL(waiting.count == 1);
    assert_int_equal(waiting.code, STRONGROOM_EXPIRED);
}

/* The waiter's revocation could overtake the application's, which would fail with NOT_FOUND. Here
 * the application's is never sent, so a lease that still exists shows that there was no other. */
TEST(a_waiter_does_not_revoke_a_lease_that_the_application_is_revoking)
{
    struct outcome waiting = {0};
    struct outcome revoking = {0};
    struct strongroom *other = open_with((struct strongroom_config){.own_loop = true});
    EXPECT(OK, acquire, db, T("door"), 600, NULL);
    int64_t held = last->lease;
    EXPECT(OK, acquire, other, T("door"), 600, INTO(waiting));
    WAIT_UNTIL((strongroom_dispatch(other), count_below("door/") == 2));
    EXPECT(OK, get, db, T("door/"), WITH(.flags = STRONGROOM_PREFIX));
    int64_t lease = last->records[last->records[0].lease == held].lease;

    EXPECT(OK, lease_revoke, other, lease, INTO(revoking));
    strongroom_close(other); /* cancels both calls, and waits for background revocations */
    assert_true(waiting.count == 1 && revoking.count == 1);
    EXPECT(OK, lease_info, db, lease, NULL);
}

TEST(a_closed_client_leaves_the_lock_queue)
{
    struct outcome waiting = {0};
    struct strongroom *other = open_with((struct strongroom_config){0});
    EXPECT(OK, acquire, db, T("door"), 600, NULL);
    EXPECT(OK, acquire, other, T("door"), 600, INTO(waiting));
    WAIT_UNTIL(count_below("door/") == 2);
    strongroom_close(other);
    assert_true(waiting.count == 1 && waiting.code == STRONGROOM_CANCELLED);
    WAIT_UNTIL(count_below("door/") == 1);
}

TEST(an_election_is_observed)
{
    struct outcome seen = {0};
    EXPECT(NOT_FOUND, leader, db, T("chair"), NULL);
    EXPECT(OK, observe, db, T("chair"), 0, INTO(seen));
    EXPECT(OK, campaign, db, T("chair"), T("ada"), 600, NULL);
    struct strongroom_lock won = *last->lock;
    WAIT_UNTIL(seen.count == 1);
    assert_string_equal(seen.value, "ada");
    EXPECT(OK, observe, db, T("chair"), won.token, INTO(seen));
    EXPECT(OK, proclaim, db, &won, T("ada, moved"), NULL);
    WAIT_UNTIL(seen.count == 2);
    assert_string_equal(seen.value, "ada, moved");
    EXPECT(OK, release, db, &won, NULL);
    EXPECT(EXPIRED, proclaim, db, &won, T("again"), NULL);
    EXPECT(NOT_FOUND, leader, db, T("chair"), NULL);
}

static void *change_records(void *failures)
{
    for (int i = 0; i < 10; i++) {
        *(atomic_int *)failures +=
            strongroom_update(db, T("xs"), append_x, NULL, NULL, NULL) != STRONGROOM_OK ||
            strongroom_counter_add(db, T("sum"), -3, NULL, NULL) != STRONGROOM_OK ||
            strongroom_journal_append(db, T("visits"), T("seen"), NULL, NULL) != STRONGROOM_OK;
    }
    return NULL;
}

TEST(threads_lose_no_change)
{
    pthread_t threads[6];
    atomic_int failures = 0;
    for (int i = 0; i < 6; i++) {
        pthread_create(&threads[i], NULL, change_records, &failures);
    }
    for (int i = 0; i < 6; i++) {
        pthread_join(threads[i], NULL);
    }
    assert_int_equal(failures, 0);
    EXPECT(OK, get, db, T("xs"), NULL);
    assert_int_equal(last->records[0].value.size, 60);
    EXPECT(OK, get, db, T("sum"), NULL);
    assert_bytes(last->records[0].value, "-180");
    assert_int_equal(count_below("visits/"), 60);
    EXPECT(OK, get, db, T("visits/00000000000000000060"), NULL);

    EXPECT(INVALID, counter_add, db, T("xs"), 1, NULL);
    EXPECT(INVALID, counter_add, db, T("sum"), INT64_MIN, NULL);
    EXPECT(OK, delete, db, T("visits"), NULL);
    EXPECT(INVALID, journal_append, db, T("visits"), T("over the first"), NULL);
}

static void count_append(void *arg, const struct strongroom_result *result)
{
    atomic_int *counts = arg;
    counts[result->code != STRONGROOM_OK]++;
}

/* tests/cluster/clients/test_library_api.py counts the transactions. */
TEST(asynchronous_appends_to_one_journal_take_turns)
{
    static atomic_int counts[2]; /* successes, failures */
    for (int i = 0; i < 100; i++) {
        EXPECT(OK, journal_append, db, T("turns"), T("x"),
               WITH(.done = count_append, .arg = counts, .timeout_ms = 60000));
    }
    WAIT_UNTIL(counts[0] + counts[1] == 100);
    assert_int_equal(counts[0], 100);
    assert_int_equal(count_below("turns/"), 100);
}

TEST(a_retry_gets_the_first_response)
{
    EXPECT(OK, counter_add, db, T("n"), 1, NULL);
    struct strongroom_request_id id = last->request_id;
    EXPECT(OK, counter_add, db, T("n"), 10, NULL);
    EXPECT(OK, get_status, db, NULL);
    assert_int_equal(last->status->exactly_once, getenv("SERVER_IS_ETCD") == NULL);
    if (last->status->exactly_once) {
        EXPECT(OK, counter_add, db, T("n"), 1, WITH(.repeat = &id));
        assert_int_equal(last->number, 1);
        EXPECT(INVALID, counter_add, db, T("n"), 2, WITH(.repeat = &id));
        EXPECT(INVALID, counter_add, db, T("m"), 1, WITH(.repeat = &id));
        id.bytes[8] ^= 1; /* one that never arrived */
        EXPECT(TIMEOUT, counter_add, db, T("n"), 1, WITH(.repeat = &id));
        EXPECT(TIMEOUT, counter_add, db, T("n"), 1, WITH(.repeat = &id));
        EXPECT(OK, get, db, T("n"), NULL);
        assert_bytes(last->records[0].value, "11");
        id.bytes[7] ^= 1; /* one of another certificate */
        EXPECT(OUTCOME_UNKNOWN, put, db, T("late"), T(""), WITH(.repeat = &id));
        id.bytes[7] ^= 1;
        id.bytes[1]--; /* an expired one */
    }
    EXPECT(OUTCOME_UNKNOWN, put, db, T("late"), T(""), WITH(.repeat = &id));
    assert_memory_equal(&last->request_id, &(struct strongroom_request_id){0}, sizeof(id));
    assert_int_equal(count_below("late"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(keepalives_keep_a_lease_alive),
        RUN(a_keepalive_in_flight_does_not_keep_a_revoked_lease),
        RUN(a_lock_is_granted_in_order_and_fences),
        RUN(a_waiter_learns_that_its_lease_has_expired),
        RUN(a_waiter_does_not_revoke_a_lease_that_the_application_is_revoking),
        RUN(a_closed_client_leaves_the_lock_queue),
        RUN(an_election_is_observed),
        RUN(threads_lose_no_change),
        RUN(asynchronous_appends_to_one_journal_take_turns),
        RUN(a_retry_gets_the_first_response),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
