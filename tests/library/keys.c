/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests libstrongroom's keys, transactions, ranges, and watches.
 */
#include "support.h"

#include "base/buf.h"

static void compact(int64_t revision)
{
    uint8_t request[11] = {8};
    size_t size = (size_t)(sr_put_varint(request + 1, (uint64_t)revision) - request);
    EXPECT(OK, call, db, "/etcdserverpb.KV/Compact",
           (struct strongroom_bytes){(char *)request, size}, NULL);
}

static struct strongroom_bytes key_of(int number)
{
    static char key[16];
    snprintf(key, sizeof(key), "k/%05d", number);
    return T(key);
}

/* Returns the last revision. */
static int64_t fill(int count, size_t value_size)
{
    static const char value[8192];
    struct strongroom_txn *txn = strongroom_txn_new();
    for (int i = 0; i < count; i++) {
        strongroom_txn_put(txn, key_of(i), (struct strongroom_bytes){value, value_size}, NULL);
        if (i % 100 == 99 || i == count - 1) {
            EXPECT(OK, commit, db, txn, NULL);
            strongroom_txn_reset(txn);
        }
    }
    strongroom_txn_free(txn);
    return last->revision;
}

TEST(a_key_has_a_history)
{
    EXPECT(NOT_FOUND, get, db, T("a"), NULL);
    EXPECT(OK, put, db, T("a"), T("one"), NULL);
    int64_t first = last->revision;
    EXPECT(OK, put, db, T("a"), T(""), WITH(.flags = STRONGROOM_PREVIOUS));
    assert_bytes(last->records[0].value, "one");
    EXPECT(OK, get, db, T("a"), NULL);
    assert_bytes(last->records[0].value, "");
    assert_true(last->records[0].version == 2 && last->records[0].create_revision == first);
    EXPECT(OK, delete, db, T("a"), NULL);
    assert_int_equal(last->count, 1);
    EXPECT(OK, get, db, T("a"), WITH(.revision = first));
    assert_bytes(last->records[0].value, "one");
    compact(first + 1);
    EXPECT(COMPACTED, get, db, T("a"), WITH(.revision = first));
    assert_true(*last->hint != 0 && strstr(last->endpoint, "127.0.0.1") != NULL);
}

TEST(range_bounds_are_respected)
{
    const char *keys[] = {"a", "a\xff", "a\xff\xff", "b", "\xff", "\xff\x01"};
    for (size_t i = 0; i < 6; i++) {
        EXPECT(OK, put, db, T(keys[i]), T("v"), NULL);
    }
    assert_true(count_below("") == 6 && count_below("a\xff") == 2 && count_below("\xff") == 2);
    EXPECT(OK, get, db, T("b"), WITH(.flags = STRONGROOM_FROM_KEY | STRONGROOM_KEYS_ONLY));
    assert_true(last->record_count == 3 && last->records[0].value.size == 0);
    EXPECT(OK, get, db, T("a"), WITH(.end = T("b"), .limit = 1, .flags = STRONGROOM_DESCENDING));
    assert_bytes(last->records[0].key, "a\xff\xff");
    assert_true(last->more && last->count == 3);
}

TEST(invalid_arguments_are_reported_and_change_nothing)
{
    static const char large[5 << 20];
    EXPECT(OK, put, db, T("a"), (struct strongroom_bytes){large, 1 << 20}, NULL);
    EXPECT(INVALID, delete, db, T(NULL), WITH(.flags = STRONGROOM_PREFIX));
    assert_message_has("key");
    EXPECT(INVALID, delete, db, T("a"), WITH(.flags = STRONGROOM_PREFIX, .limit = 1));
    EXPECT(INVALID, delete, db, T(""), WITH(.flags = STRONGROOM_FROM_KEY));
    struct strongroom_txn *txn = strongroom_txn_new();
    strongroom_txn_delete(txn, T(""), WITH(.flags = STRONGROOM_PREFIX));
    EXPECT(INVALID, commit, db, txn, NULL);
    strongroom_txn_free(txn);
    EXPECT(INVALID, delete, db, T("a"), WITH(.flags = STRONGROOM_PREFIX, .end = T("b")));
    EXPECT(INVALID, put, db, T("a"), T("v"), WITH(.fence = &(struct strongroom_lock){0}));
    EXPECT(INVALID, put, db, T(""), T("v"), NULL);
    EXPECT(INVALID, put, db, T("a"), T("v"), WITH(.reserved[7] = 1));
    EXPECT(INVALID, put, db, T("a"), T("v"), WITH(.flags = 1U << 31));
    EXPECT(INVALID, put, db, T("a"), T("v"),
           WITH(.caller = &(struct strongroom_caller){.on_behalf_of = ""}));
    EXPECT(INVALID, put, NULL, T("a"), T("v"), NULL);
    EXPECT(REJECTED, put, db, T("a"), (struct strongroom_bytes){large, sizeof(large)}, NULL);
    EXPECT(NOT_FOUND, put, db, T("a"), T("v"), WITH(.lease = 4711));
    EXPECT(INVALID, call, db, "no path", T(""), NULL);
    EXPECT(OK, get, db, T("a"), NULL);
    assert_true(last->records[0].version == 1 && last->records[0].value.size == 1 << 20);
}

TEST(a_transaction_takes_one_branch)
{
    struct strongroom_txn *txn = strongroom_txn_new();
    EXPECT(OK, put, db, T("a"), T("one"), NULL);
    strongroom_txn_if(txn, STRONGROOM_MOD_REVISION_OF, T("a"), STRONGROOM_EQUAL, last->revision);
    strongroom_txn_if(txn, STRONGROOM_LEASE_OF, T("a"), STRONGROOM_LESS, 1);
    strongroom_txn_if_value(txn, T("a"), STRONGROOM_EQUAL, T("one"));
    EXPECT(OK, commit, db, txn, NULL);
    assert_true(last->succeeded && last->response_count == 0);
    strongroom_txn_delete(txn, T("a"), NULL);
    strongroom_txn_put(txn, T("b"), T("two"), NULL);
    strongroom_txn_else(txn);
    strongroom_txn_get(txn, T(""), WITH(.flags = STRONGROOM_PREFIX));
    EXPECT(OK, commit, db, txn, NULL);
    assert_true(last->succeeded && last->response_count == 2 && last->responses[0].count == 1);
    EXPECT(OK, commit, db, txn, NULL);
    assert_false(last->succeeded);
    assert_bytes(last->responses[0].records[0].value, "two");
    for (int i = 0; i < 128; i++) {
        strongroom_txn_get(txn, T("a"), NULL);
    }
    EXPECT(INVALID, commit, db, txn, NULL);
    assert_message_has("too many operations");
    strongroom_txn_free(txn);
}

TEST(a_range_reads_one_revision)
{
    const int64_t limits[] = {0, 77, 1000};
    for (size_t i = 0; i < 3; i++) {
        int64_t revision = fill(1000, 3000);
        struct strongroom_stream *range = NULL;
        EXPECT(OK, range, db, T("k/"), &range,
               WITH(.flags = STRONGROOM_PREFIX, .limit = limits[i]));
        assert_true(last->count == 1000 && last->revision == revision);
        EXPECT(OK, delete, db, T("k/"), WITH(.flags = STRONGROOM_PREFIX));
        for (int seen = 0; seen < 1000;) {
            EXPECT(OK, next, range, NULL);
            assert_in_range(last->record_count, 1, limits[i] > 0 ? limits[i] : 1000);
            for (size_t j = 0; j < last->record_count; j++, seen++) {
                assert_bytes(last->records[j].key, key_of(seen).data);
            }
            assert_int_equal(last->more, seen < 1000);
        }
        EXPECT(END, next, range, NULL);
        strongroom_stream_close(range);
    }
}

TEST(an_unread_watch_blocks_no_other_call)
{
    struct strongroom_stream *watch = NULL;
    EXPECT(OK, watch, db, T("k/"), &watch, WITH(.flags = STRONGROOM_PREFIX | STRONGROOM_PREVIOUS));
    EXPECT(TIMEOUT, next, watch, WITH(.timeout_ms = 20));
    fill(1200, 8192); /* more than the window of the connection */
    for (int seen = 0; seen < 1200;) {
        EXPECT(OK, next, watch, NULL);
        for (size_t i = 0; i < last->event_count; i++, seen++) {
            assert_bytes(last->events[i].record.key, key_of(seen).data);
        }
    }
    EXPECT(OK, delete, db, key_of(7), NULL);
    EXPECT(OK, next, watch, NULL);
    assert_true(last->events[0].is_delete && last->events[0].previous.value.size == 8192);

    struct outcome waiting = {0};
    EXPECT(OK, next, watch, INTO(waiting));
    EXPECT(INVALID, next, watch, NULL);
    strongroom_stream_close(watch);
    WAIT_UNTIL(waiting.count == 1);
    assert_int_equal(waiting.code, STRONGROOM_CANCELLED);
}

TEST(a_watch_reports_a_compaction)
{
    int64_t revision = fill(300, 1);
    struct strongroom_stream *watch = NULL;
    compact(revision);
    EXPECT(OK, watch, db, key_of(0), &watch, WITH(.revision = revision - 2));
    EXPECT(COMPACTED, next, watch, NULL);
    assert_int_equal(last->revision, revision);
    strongroom_stream_close(watch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(a_key_has_a_history),
        RUN(range_bounds_are_respected),
        RUN(invalid_arguments_are_reported_and_change_nothing),
        RUN(a_transaction_takes_one_branch),
        RUN(a_range_reads_one_revision),
        RUN(an_unread_watch_blocks_no_other_call),
        RUN(a_watch_reports_a_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
