/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that watches behave as in etcd 3.5. Responses are written as text:
 *
 *   "0 created 5"    watcher 0, header revision 5
 *   "0 7: a=x b-"    a was put and b deleted at revision 7
 *   "0 7: a=x(w)"    the same with prev_kv: the previous value was w
 */
#include "tests/unit/node/api/harness.h"

#include <stdio.h>

#include "proto/watch.pb-c.h"

#define WATCH "/etcdserverpb.Watch/Watch"

typedef Etcdserverpb__WatchCreateRequest create_request;

static char text[1 << 16];

static void add(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void add(const char *format, ...)
{
    size_t size = strlen(text);
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text + size, sizeof(text) - size, format, list);
    va_end(list);
}

static void add_event(const Mvccpb__Event *event)
{
    add(" %.*s", (int)event->kv->key.len, (const char *)event->kv->key.data);
    if (event->type == MVCCPB__EVENT__EVENT_TYPE__PUT) {
        add("=%.*s", (int)event->kv->value.len, (const char *)event->kv->value.data);
        assert_true(event->kv->create_revision > 0 && event->kv->version > 0);
    } else {
        add("-");
        assert_true(event->kv->create_revision == 0 && event->kv->version == 0);
    }
    assert_true(event->kv->mod_revision > 0);
    if (event->prev_kv != NULL) {
        assert_true(event->prev_kv->mod_revision < event->kv->mod_revision);
        assert_true(event->prev_kv->key.len == event->kv->key.len);
        add("(%.*s)", (int)event->prev_kv->value.len, (const char *)event->prev_kv->value.data);
    }
}

/* The next message, as text. "": there is none. */
static const char *next(struct test_call *test)
{
    text[0] = '\0';
    if (test->sent.size == 0) {
        return text;
    }
    Etcdserverpb__WatchResponse *response =
        expect_message(test, &etcdserverpb__watch_response__descriptor);
    assert_non_null(response->header);
    assert_true(response->header->member_id == MEMBER_ID && response->header->raft_term == TERM);
    add("%d%s%s%s %d", (int)response->watch_id, response->created ? " created" : "",
        response->canceled ? " canceled" : "", response->fragment ? " fragment" : "",
        (int)response->header->revision);
    if (response->compact_revision != 0) {
        add(" compacted %d", (int)response->compact_revision);
    }
    if (response->cancel_reason[0] != '\0') {
        add(" %s", response->cancel_reason);
    }
    if (response->n_events > 0) {
        add(":");
    }
    for (size_t i = 0; i < response->n_events; i++) {
        add_event(response->events[i]);
    }
    etcdserverpb__watch_response__free_unpacked(response, NULL);
    return text;
}

#define expect(test, wanted) assert_string_equal(next(test), wanted)

static create_request range(const char *key, const char *end)
{
    create_request create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = bytes(key);
    create.range_end = bytes(end);
    return create;
}

static Etcdserverpb__WatchRequest to_create(create_request *create)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = create;
    return request;
}

static struct test_call *watch(struct world *world, create_request create)
{
    Etcdserverpb__WatchRequest request = to_create(&create);
    return call(world, WATCH, &request.base);
}

static bool watch_more(struct world *world, struct test_call *test, create_request create)
{
    Etcdserverpb__WatchRequest request = to_create(&create);
    return call_send_message(world, test, &request.base);
}

static bool cancel(struct world *world, struct test_call *test, int64_t id)
{
    Etcdserverpb__WatchCancelRequest cancel = ETCDSERVERPB__WATCH_CANCEL_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    request.cancel_request = &cancel;
    cancel.watch_id = id;
    return call_send_message(world, test, &request.base);
}

static void request_progress(struct world *world, struct test_call *test)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    assert_true(call_send_message(world, test, &request.base));
}

static void delete_range(struct world *world, const char *key, const char *end)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = bytes(key);
    request.range_end = bytes(end);
    struct test_call *test = call(world, "/etcdserverpb.KV/DeleteRange", &request.base);
    commit(world);
    iterate_until_idle(world);
    protobuf_c_message_free_unpacked(
        expect_reply(test, &etcdserverpb__delete_range_response__descriptor), NULL);
}

static void compact(struct world *world, int64_t revision)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = revision;
    struct test_call *test = call(world, "/etcdserverpb.KV/Compact", &request.base);
    commit(world);
    iterate_until_idle(world);
    protobuf_c_message_free_unpacked(
        expect_reply(test, &etcdserverpb__compaction_response__descriptor), NULL);
}

static void tick(struct world *world, uint64_t ms)
{
    advance(world, ms);
    iterate_until_idle(world);
}

static void flush(struct world *world)
{
    struct sr_err err = {0};
    (void)sr_store_freeze(world->store, true);
    assert_int_equal(sr_store_flush(world->store, &err), SR_OK);
}

/* ---- New events ---- */

static void events_come_as_they_happen(void **state)
{
    struct world *world = *state;
    put(world, "a", "old");
    struct test_call *test = watch(world, range("a", ""));
    expect(test, "0 created 2");
    iterate_until_idle(world);
    expect(test, "");
    put(world, "a", "x");
    put(world, "ab", "y");
    put(world, "a", "z");
    delete_range(world, "a", "");
    expect(test, "0 3: a=x");
    expect(test, "0 5: a=z");
    expect(test, "0 6: a-");
    expect(test, "");
    call_half_close(world, test); /* the stream stays open: the JSON gateway depends on that */
    put(world, "a", "again");
    expect(test, "0 7: a=again");
    call_cancel(world, test);
    put(world, "a", "without watcher");
    assert_int_equal(sr_gauge_read(&world->watch_metrics.watchers), 0);
    assert_int_equal(sr_gauge_read(&world->watch_metrics.streams), 0);
    assert_int_equal(sr_counter_read(&world->watch_metrics.events), 4);
}

static void a_call_has_many_watchers(void **state)
{
    struct world *world = *state;
    struct test_call *test = watch(world, range("a", ""));
    create_request chosen = range("a", "c");
    chosen.watch_id = -7;
    assert_true(watch_more(world, test, chosen));
    assert_true(watch_more(world, test, chosen));
    chosen = range("", "\0");
    chosen.range_end.len = 1; /* everything */
    chosen.watch_id = 1;
    assert_true(watch_more(world, test, chosen));
    assert_true(watch_more(world, test, range("b", "")));
    expect(test, "0 created 1");
    expect(test, "-7 created 1");
    expect(test, "-1 created canceled 1 mvcc: duplicate watch ID provided on the WatchStream");
    expect(test, "1 created 1");
    expect(test, "2 created 1"); /* 1 is taken */
    put(world, "b", "x");
    expect(test, "2 2: b=x"); /* the order of watchers is not specified */
    expect(test, "1 2: b=x");
    expect(test, "-7 2: b=x");
    expect(test, "");
    assert_true(cancel(world, test, 1));
    assert_true(cancel(world, test, 99)); /* unknown watcher: no response */
    expect(test, "1 canceled 2");
    put(world, "c", "y");
    expect(test, "");
    call_cancel(world, test);
}

static void impossible_watches_are_rejected(void **state)
{
    struct world *world = *state;
    struct test_call *test = watch(world, range("b", "a"));
    expect(test, "-1 created canceled 1 mvcc: watcher range is empty");
    assert_true(watch_more(world, test, range("b", "b")));
    expect(test, "-1 created canceled 1 mvcc: watcher range is empty");
    create_request negative = range("a", "");
    negative.start_revision = -1;
    assert_true(watch_more(world, test, negative));
    expect(test, "-1 created canceled 1 etcdserver: mvcc: required revision has been compacted");
    Etcdserverpb__WatchRequest nothing = ETCDSERVERPB__WATCH_REQUEST__INIT;
    assert_true(call_send_message(world, test, &nothing.base));
    expect(test, "");
    assert_true(watch_more(world, test, range("a", ""))); /* the call has survived */
    expect(test, "0 created 1");
    call_cancel(world, test);
}

static void filters_and_previous_values(void **state)
{
    struct world *world = *state;
    Etcdserverpb__WatchCreateRequest__FilterType no_put =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    Etcdserverpb__WatchCreateRequest__FilterType no_delete =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    create_request previous = range("a", "");
    previous.prev_kv = true;
    struct test_call *test = watch(world, previous);
    create_request deletes = range("a", "");
    deletes.filters = &no_put;
    deletes.n_filters = 1;
    assert_true(watch_more(world, test, deletes));
    create_request puts = range("a", "");
    puts.filters = &no_delete;
    puts.n_filters = 1;
    assert_true(watch_more(world, test, puts));
    expect(test, "0 created 1");
    expect(test, "1 created 1");
    expect(test, "2 created 1");
    put(world, "a", "x");
    expect(test, "0 2: a=x"); /* nothing was there before */
    expect(test, "2 2: a=x");
    put(world, "a", "y");
    expect(test, "0 3: a=y(x)");
    expect(test, "2 3: a=y");
    delete_range(world, "a", "");
    expect(test, "0 4: a-(y)");
    expect(test, "1 4: a-");
    put(world, "a", "z"); /* it is created again */
    expect(test, "0 5: a=z");
    expect(test, "2 5: a=z");
    expect(test, "");
    call_cancel(world, test);
}

/* All events of a revision come in one message, in the order in which they happened. */
static void a_revision_comes_in_one_message(void **state)
{
    struct world *world = *state;
    put(world, "b", "2");
    put(world, "a", "1");
    put(world, "c", "3");
    struct test_call *test = watch(world, range("a", "z"));
    assert_true(watch_more(world, test, range("b", "")));
    expect(test, "0 created 4");
    expect(test, "1 created 4");
    delete_range(world, "a", "z");
    expect(test, "0 5: a- b- c-");
    expect(test, "1 5: b-");
    expect(test, "");
    call_cancel(world, test);
}

/* A half-closed call without watchers can never be used again. */
static void a_call_without_watchers_ends(void **state)
{
    struct world *world = *state;
    struct test_call *test = watch(world, range("a", ""));
    assert_true(watch_more(world, test, range("b", "a")));
    expect(test, "0 created 1");
    expect(test, "-1 created canceled 1 mvcc: watcher range is empty");
    call_half_close(world, test);
    tick(world, 1000);
    tick(world, 8000);
    expect_open(test); /* the first one is still there */
    call_cancel(world, test);
    test = watch(world, range("b", "a"));
    call_half_close(world, test);
    tick(world, 1000);
    expect_open(test); /* or the client would retry immediately */
    tick(world, 1000);
    expect_status(test, SR_GRPC_OK, "");
}

/* ---- History ---- */

static void history_is_sent_first(void **state)
{
    struct world *world = *state;
    put(world, "a", "1"); /* revision 2 */
    put(world, "b", "2");
    flush(world); /* these are only in LMDB */
    put(world, "a", "3");
    delete_range(world, "a", "");
    create_request past = range("a", "c");
    past.start_revision = 2;
    past.prev_kv = true;
    struct test_call *test = watch(world, past);
    expect(test, "0 created 5");
    iterate_until_idle(world);
    expect(test, "0 5: a=1 b=2 a=3(1) a-(3)"); /* several revisions in one message */
    put(world, "a", "5");
    expect(test, "0 6: a=5");
    past.start_revision = 4;
    assert_true(watch_more(world, test, past));
    expect(test, "1 created 6");
    iterate_until_idle(world);
    expect(test, "1 6: a=3(1) a-(3) a=5");
    expect(test, "");
    call_cancel(world, test);
}

static void a_future_start_revision_is_awaited(void **state)
{
    struct world *world = *state;
    create_request future = range("a", "");
    future.start_revision = 4;
    struct test_call *test = watch(world, future);
    expect(test, "0 created 1");
    put(world, "a", "2");
    put(world, "a", "3");
    request_progress(world, test);
    expect(test, "");
    put(world, "a", "4");
    expect(test, "0 4: a=4");
    request_progress(world, test);
    expect(test, "-1 4");
    call_cancel(world, test);
}

/* The history exceeds one batch and one message. Every event arrives once, in order. */
static void long_histories_come_in_batches(void **state)
{
    struct world *world = *state;
    enum { COUNT = 5000 };
    put_many(world, "k", COUNT); /* revisions 2 to 5001 */
    create_request past = range("k", "l");
    past.start_revision = 2;
    struct test_call *test = watch(world, past);
    expect(test, "0 created 5001");
    iterate_until_idle(world);
    size_t got = 0;
    while (test->sent.size > 0) {
        Etcdserverpb__WatchResponse *response =
            expect_message(test, &etcdserverpb__watch_response__descriptor);
        assert_true(response->n_events > 0 && response->n_events <= 1000);
        for (size_t i = 0; i < response->n_events; i++) {
            assert_int_equal(response->events[i]->kv->mod_revision, 2 + got++);
        }
        etcdserverpb__watch_response__free_unpacked(response, NULL);
    }
    assert_int_equal(got, COUNT);
    put(world, "k", "live");
    expect(test, "0 5002: k=live");
    call_cancel(world, test);
}

/* One revision has more events than fit in a batch, or than are delivered live. */
static void a_long_revision_is_never_split(void **state)
{
    struct world *world = *state;
    enum { COUNT = 3000 };
    put_many(world, "k", COUNT);
    struct test_call *live = watch(world, range("k", "l"));
    struct test_call *other = watch(world, range("k", "l"));
    struct test_call *one = watch(world, range("k01500", ""));
    expect(live, "0 created 3001");
    expect(other, "0 created 3001");
    expect(one, "0 created 3001");
    delete_range(world, "k", "l");
    put(world, "k1", "after");
    create_request past = range("k", "l");
    past.start_revision = 3002;
    struct test_call *late = watch(world, past);
    expect(late, "0 created 3003");
    iterate_until_idle(world);
    struct test_call *calls[] = {live, other, late};
    for (size_t i = 0; i < 3; i++) {
        Etcdserverpb__WatchResponse *response =
            expect_message(calls[i], &etcdserverpb__watch_response__descriptor);
        assert_true(response->n_events >= COUNT);
        for (size_t k = 0; k < COUNT; k++) {
            assert_int_equal(response->events[k]->kv->mod_revision, 3002);
        }
        bool has_all = response->n_events == COUNT + 1;
        etcdserverpb__watch_response__free_unpacked(response, NULL);
        if (!has_all) {
            expect(calls[i], "0 3003: k1=after");
        }
        expect(calls[i], "");
        call_cancel(world, calls[i]);
    }
    expect(one, "0 3002: k01500-");
    expect(one, "");
    call_cancel(world, one);
}

/* ---- Watchers that read the history together ---- */

static uint64_t history_batches(struct world *world)
{
    return sr_counter_read(&world->watch_metrics.history_batches);
}

static struct test_call *watch_from(struct world *world, create_request create, int64_t revision)
{
    create.start_revision = revision;
    struct test_call *test = watch(world, create);
    assert_non_null(strstr(next(test), "0 created"));
    return test;
}

/* Asserts that the pending messages have one event of each revision from @first to @last. */
static void expect_revisions(struct test_call *test, int64_t first, int64_t last)
{
    while (test->sent.size > 0) {
        Etcdserverpb__WatchResponse *response =
            expect_message(test, &etcdserverpb__watch_response__descriptor);
        for (size_t i = 0; i < response->n_events; i++) {
            assert_int_equal(response->events[i]->kv->mod_revision, first++);
        }
        etcdserverpb__watch_response__free_unpacked(response, NULL);
    }
    assert_int_equal(first, last + 1);
}

static void watchers_read_the_history_together(void **state)
{
    struct world *world = *state;
    enum { COUNT = 10000, WATCHERS = 40 };
    struct test_call *calls[WATCHERS];
    put_many(world, "k", COUNT); /* key i at revision i + 2 */
    flush(world);
    for (int i = 0; i < WATCHERS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%05d", COUNT - 1 - i);
        calls[i] = watch_from(world, i % 2 == 0 ? range(key, "") : range("k", "l"), 2 + 200 * i);
    }
    iterate_until_idle(world);
    assert_in_range(history_batches(world), 10, 30); /* one pass has 10, and separate ones 250 */
    assert_int_equal(sr_gauge_read(&world->watch_metrics.slow), 0);
    for (int i = 0; i < WATCHERS; i++) {
        expect_revisions(calls[i], i % 2 == 0 ? COUNT + 1 - i : 2 + 200 * i,
                         i % 2 == 0 ? COUNT + 1 - i : COUNT + 1);
        call_cancel(world, calls[i]);
    }
}

static void a_stalled_client_drops_out_of_its_group(void **state)
{
    struct world *world = *state;
    enum { COUNT = 3000 };
    put_many(world, "k", COUNT);
    struct test_call *slow = watch_from(world, range("k", "l"), 2);
    struct test_call *quick = watch_from(world, range("k", "l"), 2);
    slow->is_not_reading = true;
    iterate_until_idle(world);
    expect_revisions(quick, 2, COUNT + 1);
    expect(slow, "");
    slow->is_not_reading = false;
    tick(world, 1000);
    expect_revisions(slow, 2, COUNT + 1);
    expect(quick, "");
    call_cancel(world, slow);
    call_cancel(world, quick);
}

/* Both watchers are on one stream, so the order of the messages shows which was served first. */
static void a_watcher_far_behind_does_not_starve_another(void **state)
{
    struct world *world = *state;
    enum { COUNT = 10000 };
    put_many(world, "k", COUNT);
    struct test_call *test = watch_from(world, range("k05000", ""), 2);
    create_request recent = range("k09999", "");
    recent.start_revision = COUNT;
    assert_true(watch_more(world, test, recent));
    expect(test, "1 created 10001");
    iterate_until_idle(world);
    assert_non_null(strstr(next(test), "1 10001: k09999"));
    assert_non_null(strstr(next(test), "0 10001: k05000"));
    call_cancel(world, test);
}

static void each_watcher_of_a_group_has_its_own_options(void **state)
{
    struct world *world = *state;
    Etcdserverpb__WatchCreateRequest__FilterType no_puts =
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    put(world, "a", "2");
    put(world, "a", "3");
    put(world, "b", "4");
    delete_range(world, "a", "c");
    create_request creates[] = {range("a", "c"), range("a", "c"), range("a", "c"), range("b", "")};
    const char *wanted[] = {"0 5: a=2 a=3 b=4 a- b-", "0 5: a=3(2) b=4 a-(3) b-(4)", "0 5: a- b-",
                            "0 5: b=4 b-"};
    creates[1].prev_kv = true;
    creates[2].filters = &no_puts;
    creates[2].n_filters = 1;
    struct test_call *calls[4];
    for (int i = 0; i < 4; i++) {
        calls[i] = watch_from(world, creates[i], i == 1 ? 3 : 2);
    }
    iterate_until_idle(world);
    assert_int_equal(history_batches(world), 1);
    for (int i = 0; i < 4; i++) {
        expect(calls[i], wanted[i]);
        expect(calls[i], "");
        call_cancel(world, calls[i]);
    }
}

/* Deletes of 10 to 2,560 keys end before, at, and after the end of a batch. */
static void a_group_never_splits_a_revision(void **state)
{
    struct world *world = *state;
    enum { COUNT = 5110, DELETES = 9, FIRST = COUNT + 2, WATCHERS = 12 };
    char keys[2][16];
    put_many(world, "k", COUNT);
    for (int size = 10; size < 10 << DELETES; size *= 2) {
        snprintf(keys[0], sizeof(keys[0]), "k%05d", 2 * size - 10);
        delete_range(world, "k", keys[0]);
    }
    flush(world);
    struct test_call *calls[WATCHERS];
    for (int i = 0; i < WATCHERS; i++) {
        snprintf(keys[0], sizeof(keys[0]), "k%05d", 450 * i);
        snprintf(keys[1], sizeof(keys[1]), "k%05d", i % 2 == 0 ? COUNT : 450 * i + 100);
        calls[i] = watch_from(world, range(keys[0], keys[1]), FIRST);
    }
    iterate_until_idle(world);
    for (int i = 0; i < WATCHERS; i++) {
        int number = 450 * i;
        int64_t revision = 0; /* the last of the previous message */
        while (calls[i]->sent.size > 0) {
            Etcdserverpb__WatchResponse *response =
                expect_message(calls[i], &etcdserverpb__watch_response__descriptor);
            assert_true(response->events[0]->kv->mod_revision > revision);
            for (size_t k = 0; k < response->n_events; k++) {
                snprintf(keys[0], sizeof(keys[0]), "k%05d", number++);
                assert_memory_equal(response->events[k]->kv->key.data, keys[0], 6);
                revision = response->events[k]->kv->mod_revision;
            }
            etcdserverpb__watch_response__free_unpacked(response, NULL);
        }
        assert_int_equal(number, i % 2 == 0 ? COUNT : 450 * i + 100);
        call_cancel(world, calls[i]);
    }
}

/* ---- Compaction ---- */

static void compaction_cancels_lagging_watchers(void **state)
{
    struct world *world = *state;
    put(world, "a", "2");
    put(world, "a", "3");
    delete_range(world, "a", "");
    put(world, "a", "5");
    compact(world, 4);
    create_request past = range("a", "");
    past.start_revision = 3;
    struct test_call *test = watch(world, past);
    past.start_revision = 4; /* the deletion at the compact revision is still there */
    assert_true(watch_more(world, test, past));
    expect(test, "0 created 5");
    expect(test, "1 created 5");
    iterate_until_idle(world);
    expect(test, "0 canceled 0 compacted 4");
    expect(test, "1 5: a- a=5");
    request_progress(world, test); /* not while the first one is there */
    expect(test, "");
    put(world, "a", "6");
    expect(test, "1 6: a=6");
    assert_true(cancel(world, test, 0));
    expect(test, "0 canceled 6");
    request_progress(world, test);
    expect(test, "-1 6");
    call_cancel(world, test);
}

/* ---- Clients that do not read ---- */

static void a_stalled_client_misses_nothing(void **state)
{
    struct world *world = *state;
    struct test_call *slow = watch(world, range("a", ""));
    struct test_call *quick = watch(world, range("a", ""));
    expect(slow, "0 created 1");
    expect(quick, "0 created 1");
    slow->is_not_reading = true;
    put(world, "a", "2");
    put(world, "a", "3");
    assert_false(watch_more(world, slow, range("b", "")));
    put(world, "a", "4");
    tick(world, 1000);
    expect(slow, "");
    expect(quick, "0 2: a=2");
    expect(quick, "0 3: a=3");
    expect(quick, "0 4: a=4");
    assert_int_equal(sr_gauge_read(&world->watch_metrics.slow), 1);
    slow->is_not_reading = false;
    tick(world, 1000);
    expect(slow, "0 4: a=2 a=3 a=4");
    assert_true(slow->resumed); /* the rejected request is delivered again */
    assert_true(watch_more(world, slow, range("b", "")));
    expect(slow, "1 created 4");
    put(world, "a", "5");
    expect(slow, "0 5: a=5");
    assert_int_equal(sr_gauge_read(&world->watch_metrics.slow), 0);
    call_cancel(world, slow);
    call_cancel(world, quick);
}

static void a_stalled_client_can_be_overtaken_by_compaction(void **state)
{
    struct world *world = *state;
    struct test_call *slow = watch(world, range("a", ""));
    expect(slow, "0 created 1");
    slow->is_not_reading = true;
    put(world, "a", "2");
    put(world, "a", "3");
    compact(world, 3);
    slow->is_not_reading = false;
    tick(world, 1000);
    expect(slow, "0 canceled 0 compacted 3");
    expect(slow, "");
    call_cancel(world, slow);
}

/* ---- Progress ---- */

static void progress_never_runs_ahead(void **state)
{
    struct world *world = *state;
    struct test_call *test = watch(world, range("a", ""));
    expect(test, "0 created 1");
    request_progress(world, test);
    expect(test, "-1 1");
    /* Some events have not been delivered by the loop yet. */
    struct test_call *one = call_put(world, "a", "2");
    struct test_call *two = call_put(world, "b", "3");
    commit(world);
    request_progress(world, test);
    expect(test, "0 2: a=2");
    expect(test, "-1 3");
    iterate_until_idle(world);
    expect(test, "");
    call_free(one);
    call_free(two);
    create_request past = range("a", "");
    past.start_revision = 2;
    assert_true(watch_more(world, test, past));
    expect(test, "1 created 3");
    test->is_not_reading = true;
    iterate_until_idle(world); /* the second one stays behind */
    test->is_not_reading = false;
    expect(test, "");
    tick(world, 1000);
    request_progress(world, test);
    expect(test, "1 3: a=2");
    expect(test, "-1 3");
    call_cancel(world, test);
}

static void idle_watchers_get_progress_notifications(void **state)
{
    struct world *world = *state;
    uint64_t period_ms = 11 * 60000; /* ten minutes, and up to a tenth more */
    create_request create = range("a", "");
    create.progress_notify = true;
    struct test_call *test = watch(world, create);
    assert_true(watch_more(world, test, range("a", "")));
    expect(test, "0 created 1");
    expect(test, "1 created 1");
    tick(world, 1000);
    put(world, "b", "2");
    tick(world, 589000);
    expect(test, "");
    tick(world, period_ms - 589000);
    expect(test, "0 2");
    expect(test, "");
    put(world, "a", "3");
    expect(test, "0 3: a=3");
    expect(test, "1 3: a=3");
    tick(world, period_ms); /* it had an event, so it is notified in the next period */
    expect(test, "");
    tick(world, period_ms);
    expect(test, "0 3");
    call_cancel(world, test);
}

static void progress_is_sent_with_a_compaction_and_before_shutdown(void **state)
{
    struct world *world = *state;
    create_request create = range("a", "");
    create.progress_notify = true;
    struct test_call *test = watch(world, create);
    assert_true(watch_more(world, test, range("a", ""))); /* this one gets no notifications */
    put(world, "a", "2");
    put(world, "b", "3");
    put(world, "b", "4");
    sr_buf_clear(&test->sent);
    compact(world, 4);
    test->is_not_reading = true;
    tick(world, 1000);
    test->is_not_reading = false;
    for (int i = 0; i < 3; i++) {
        tick(world, 1000);
    }
    expect(test, "0 4");
    expect(test, "");
    put(world, "b", "5");
    world->handler.on_drain(world->handler.arg);
    expect(test, "0 5");
    expect(test, "");
    expect_error(test, SR_API_STOPPED);
}

/* An oversized message with several events is fragmented, if the client supports that. */
static void large_messages_come_in_fragments(void **state)
{
    struct world *world = *state;
    enum { COUNT = 5, SIZE = 1000000 };
    char *value = sr_zalloc(SIZE + 1);
    memset(value, 'v', SIZE);
    for (int i = 0; i < COUNT; i++) {
        char key[] = {(char)('a' + i), '\0'};
        put(world, key, value);
    }
    sr_free(value);
    struct test_call *test = watch(world, range("x", ""));
    create_request create = range("a", "z");
    create.prev_kv = true; /* that makes the deletes large */
    create.fragment = true;
    assert_true(watch_more(world, test, create));
    create.fragment = false;
    assert_true(watch_more(world, test, create));
    expect(test, "0 created 6");
    expect(test, "1 created 6");
    expect(test, "2 created 6");
    delete_range(world, "a", "z");
    size_t events[3] = {0};
    size_t messages[3] = {0};
    while (test->sent.size > 0) {
        Etcdserverpb__WatchResponse *response =
            expect_message(test, &etcdserverpb__watch_response__descriptor);
        events[response->watch_id] += response->n_events;
        messages[response->watch_id]++;
        assert_int_equal(response->fragment,
                         response->watch_id == 1 && events[response->watch_id] < COUNT);
        etcdserverpb__watch_response__free_unpacked(response, NULL);
    }
    assert_int_equal(events[1], COUNT);
    assert_int_equal(messages[1], 3); /* two megabytes each, at most */
    assert_int_equal(events[2], COUNT);
    assert_int_equal(messages[2], 1);
    call_cancel(world, test);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)

static void watchers_are_bounded_in_number_and_size(void **state)
{
    static char begin[SR_KEY_BYTES_MAX + 2];
    struct world *world = *state;
    memset(begin, 'a', sizeof(begin) - 1);
    int64_t others = SR_WATCHED_KEYS_BYTES_MAX - SR_KEY_BYTES_MAX - 2;
    sr_gauge_set(&world->watch_metrics.key_bytes, others);
    struct test_call *test = watch(world, range(begin, "b"));
    assert_true(watch_more(world, test, range("b", "")));
    expect(test, "0 created 1");
    expect(test, "-1 created canceled 1 strongroom: too many watchers");
    call_cancel(world, test);
    assert_int_equal(sr_gauge_read(&world->watch_metrics.key_bytes), others);

    sr_gauge_set(&world->watch_metrics.key_bytes, 0);
    sr_gauge_set(&world->watch_metrics.watchers, SR_WATCHERS_MAX - 1);
    test = watch(world, range(begin, "b"));
    assert_true(watch_more(world, test, range("b", "")));
    expect(test, "0 created 1");
    expect(test, "-1 created canceled 1 strongroom: too many watchers");
    begin[SR_KEY_BYTES_MAX] = '\0'; /* the last key before the range */
    put(world, begin, "x");
    put(world, "ab", "y");
    expect(test, "0 3: ab=y");
    call_cancel(world, test);
}

struct world *commits_after_view; /* see view_race.c */

static void an_event_published_during_a_read_is_not_skipped(void **state)
{
    struct world *world = *state;
    create_request distant = range("other", "");
    create_request soon = range("k", "");
    distant.start_revision = 1000;
    soon.start_revision = 5;
    struct test_call *calls[] = {
        watch(world, distant), watch(world, soon), NULL, NULL, NULL, NULL, NULL};
    iterate_until_idle(world);
    expect(calls[1], "0 created 1");
    /* A compaction overtakes the live reader, so both watchers become live again in one view. */
    for (size_t i = 2; i < 5; i++) {
        calls[i] = call_put(world, "a", "x");
    }
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    request.revision = 4;
    calls[5] = call(world, "/etcdserverpb.KV/Compact", &request.base);
    commit(world);
    (void)sr_store_freeze(world->store, true);
    assert_int_equal(sr_store_flush(world->store, NULL), SR_OK);
    calls[6] = call_put(world, "k", "five");
    commits_after_view = world;
    iterate_until_idle(world);
    expect(calls[1], "0 5: k=five");
    for (size_t i = 0; i < 7; i++) {
        i < 2 ? call_cancel(world, calls[i]) : call_free(calls[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(watchers_are_bounded_in_number_and_size),
        TEST(events_come_as_they_happen),
        TEST(a_call_has_many_watchers),
        TEST(impossible_watches_are_rejected),
        TEST(filters_and_previous_values),
        TEST(a_revision_comes_in_one_message),
        TEST(a_call_without_watchers_ends),
        TEST(history_is_sent_first),
        TEST(a_future_start_revision_is_awaited),
        TEST(long_histories_come_in_batches),
        TEST(a_long_revision_is_never_split),
        TEST(watchers_read_the_history_together),
        TEST(a_stalled_client_drops_out_of_its_group),
        TEST(a_watcher_far_behind_does_not_starve_another),
        TEST(each_watcher_of_a_group_has_its_own_options),
        TEST(a_group_never_splits_a_revision),
        TEST(compaction_cancels_lagging_watchers),
        TEST(a_stalled_client_misses_nothing),
        TEST(a_stalled_client_can_be_overtaken_by_compaction),
        TEST(progress_never_runs_ahead),
        TEST(idle_watchers_get_progress_notifications),
        TEST(an_event_published_during_a_read_is_not_skipped),
        TEST(progress_is_sent_with_a_compaction_and_before_shutdown),
        TEST(large_messages_come_in_fragments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
