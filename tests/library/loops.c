/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests libstrongroom's configuration and its calling styles: completions on the library's thread
 * or on the caller's event loop, and blocking calls.
 */
#include "support.h"

#include <poll.h>
#include <pthread.h>

TEST(a_wrong_config_names_its_field)
{
    const struct {
        struct strongroom_config config;
        const char *message;
    } cases[] = {
        {{0}, "endpoints"},
        {{.endpoints = "a,https://me:secret@b"}, "entry 2"},
        {{.endpoints = "a:65536"}, "entry 1"},
        {{.endpoints = "[::1"}, "entry 1"},
        {{.endpoints = "[::1]:1,http://b"}, "cannot mix"},
        {{.endpoints = "a", .ca = "/nowhere"}, "ca: /nowhere: No such file"},
        {{.endpoints = "a", .ca = "/dev/null"}, "not a certificate"},
        {{.endpoints = "a", .certificate = "c"}, "private_key"},
        {{.endpoints = "a", .certificate = "/dev/null", .private_key = "-----BEGIN secret"},
         "path"},
        {{.endpoints = "a", .password = "secret"}, "user"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct strongroom *client = db;
        EXPECT(INVALID, open, &cases[i].config, &client);
        assert_message_has(cases[i].message);
        assert_true(client == NULL && strstr(last->message, "secret") == NULL);
    }
}

/* A failed strongroom_open leaves no client, and a failed strongroom_acquire no lock. An
 * application's cleanup passes those on. */
TEST(a_missing_client_or_lock_is_harmless)
{
    EXPECT(INVALID, acquire, db, T(""), 5, NULL);
    assert_null(last->lock);
    EXPECT(INVALID, release, db, NULL, NULL);
    assert_message_has("lock");
    EXPECT(INVALID, proclaim, db, NULL, T("value"), NULL);
    EXPECT(INVALID, get, NULL, T("a"), NULL);
    assert_int_equal(strongroom_cancel(NULL, 1), 0);
    assert_int_equal(strongroom_lease_left_ms(NULL, 1), 0);
    assert_int_equal(strongroom_fd(NULL), -1);
    strongroom_dispatch(NULL);
    strongroom_shutdown(NULL);
}

TEST(an_unsent_write_has_a_known_outcome)
{
    struct strongroom *client = open_with((struct strongroom_config){.endpoints = "localhost:1"});
    EXPECT(UNAVAILABLE, put, client, T("a"), T(""), WITH(.flags = STRONGROOM_FAIL_FAST));
    EXPECT(TIMEOUT, put, client, T("a"), T(""), WITH(.timeout_ms = 30));
    assert_message_has("https://localhost:1: connect");
    EXPECT(OK, counter_add, db, T("n"), 1, NULL);
    struct strongroom_request_id id =
        last->request_id; /* but the outcome of a retry stays unknown */
    EXPECT(OUTCOME_UNKNOWN, counter_add, client, T("n"), 1, WITH(.timeout_ms = 30, .repeat = &id));
    assert_memory_equal(&last->request_id, &id, sizeof(id));
    strongroom_close(client);
}

TEST(completions_run_on_the_callers_loop)
{
    struct strongroom *client =
        open_with((struct strongroom_config){.own_loop = true, .calls_max = 5000});
    struct outcome gets = {0};
    EXPECT(OK, get, client, T("a"), INTO(gets));
    EXPECT(OK, put, client, T("a"), T("v"), NULL);
    for (int i = 1; i < 5000; i++) { /* more than a connection carries */
        EXPECT(OK, get, client, T("a"), INTO(gets));
    }
    EXPECT(LIMIT, get, client, T("a"), INTO(gets));
    assert_int_equal(gets.count, 0);
    while (gets.count < 5000) {
        assert_int_equal(
            poll(&(struct pollfd){.fd = strongroom_fd(client), .events = POLLIN}, 1, TIMEOUT_MS),
            1);
        strongroom_dispatch(client);
    }
    assert_int_equal(gets.code, STRONGROOM_OK);
    strongroom_close(client);
}

static void read_back(void *arg, const struct strongroom_result *put)
{
    const struct strongroom_result *get = NULL;
    strongroom_get(db, T("a"), WITH(.revision = put->revision), &get);
    note_outcome(arg, get);
    strongroom_result_free(get);
}

TEST(a_completion_must_not_wait)
{
    struct outcome read = {0};
    EXPECT(OK, put, db, T("a"), T("v"), WITH(.done = read_back, .arg = &read));
    WAIT_UNTIL(read.count == 1);
    assert_int_equal(read.code, STRONGROOM_INVALID);
}

static void keep(void *arg, const struct strongroom_result *result)
{
    strongroom_result_keep(result);
    *(const struct strongroom_result *_Atomic *)arg = result;
}

TEST(a_canceled_write_is_not_sent)
{
    struct strongroom *client = open_with((struct strongroom_config){.own_loop = true});
    const struct strongroom_result *_Atomic put = NULL;
    EXPECT(OK, put, client, T("a"), T("v"), WITH(.done = keep, .arg = &put, .cancel_id = 7));
    assert_int_equal(strongroom_cancel(client, 8), 0);
    assert_int_equal(strongroom_cancel(client, 7), 1);
    strongroom_dispatch(client);
    EXPECT(OK, put, client, T("b"), T("v"), WITH(.cancel_id = 7));
    assert_int_equal(strongroom_cancel(client, 7), 0);
    EXPECT(NOT_FOUND, get, client, T("a"), NULL);
    strongroom_close(client);
    assert_int_equal(put->code, STRONGROOM_CANCELLED);
    strongroom_result_free(put);
}

static void *wait_for_lock(void *name)
{
    return (void *)(uintptr_t)strongroom_acquire(db, T(name), 600, WITH(.cancel_id = 7), NULL);
}

TEST(a_canceled_lock_leaves_its_queue)
{
    pthread_t thread;
    void *code = NULL;
    EXPECT(OK, acquire, db, T("lock"), 600, NULL);
    pthread_create(&thread, NULL, wait_for_lock, "lock");
    WAIT_UNTIL(count_below("lock/") == 2);
    assert_int_equal(strongroom_cancel(db, 7), 1);
    pthread_join(thread, &code);
    assert_int_equal((uintptr_t)code, STRONGROOM_CANCELLED);
    WAIT_UNTIL(count_below("lock/") == 1);
}

static void *wait_for_ever(void *watch)
{
    return (void *)(uintptr_t)strongroom_next(watch, WITH(.timeout_ms = STRONGROOM_FOREVER), NULL);
}

TEST(a_shutdown_wakes_blocked_calls)
{
    struct strongroom_stream *watches[3];
    pthread_t threads[3];
    for (int i = 0; i < 3; i++) {
        EXPECT(OK, watch, db, T("a"), &watches[i], NULL);
        pthread_create(&threads[i], NULL, wait_for_ever, watches[i]);
    }
    EXPECT(OK, get_members, db, NULL);
    assert_true(last->member_count >= 1 && last->members[0].id != 0);
    strongroom_stream_cancel(watches[0]);
    for (int i = 0; i < 3; i++) {
        void *code = NULL;
        pthread_join(threads[i], &code);
        assert_int_equal((uintptr_t)code, STRONGROOM_CANCELLED);
        strongroom_shutdown(db);
    }
    strongroom_close(db);
    db = NULL;
    EXPECT(CANCELLED, next, watches[1], NULL);
    for (int i = 0; i < 3; i++) {
        strongroom_stream_close(watches[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(a_wrong_config_names_its_field),      RUN(an_unsent_write_has_a_known_outcome),
        RUN(completions_run_on_the_callers_loop), RUN(a_completion_must_not_wait),
        RUN(a_canceled_write_is_not_sent),        RUN(a_canceled_lock_leaves_its_queue),
        RUN(a_shutdown_wakes_blocked_calls),      RUN(a_missing_client_or_lock_is_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
