/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the audit index excludes blocks, but never one that a full scan finds.
 */
#include "storage/audit/segment_index.h"
#include "storage/mvcc/scrub.h"
#include "storage/mvcc/shares/shares.h"
#include "tests/audit_search.h"
#include "tests/unit/storage/audit_commands.h"
#include "tests/wrap.h"

WRAP(size_t, sr_audit_page_bytes, (void))
{
    return 1000;
}

static const uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES];

static bool segment_matches(const struct sr_buf *index, const uint8_t *hash,
                            Strongroom__V1__AuditFilter *filter)
{
    uint8_t expected[SR_AUDIT_HASH_BYTES];
    struct sr_bytes excerpt = {0};
    struct sr_err err = {0};
    memcpy(expected, hash, sizeof(expected));
    fixture_ok(sr_audit_segment_index_search(sr_buf_bytes(index), expected,
                                             (struct sr_audit_filters){&filter, 1}, &excerpt, &err),
               &err);
    return excerpt.size == 0;
}

/* Enumerates the names that consist of @stem and then a zero byte, a slash, or its successor. */
static struct sr_bytes name_of(const char *stem, unsigned number, char out[32])
{
    size_t size = (size_t)snprintf(out, 32, "%s", stem);
    for (; number > 0; number = (number - 1) / 3) {
        out[size++] = "/0"[(number - 1) % 3];
    }
    return (struct sr_bytes){(const uint8_t *)out, size};
}

#define NAMES 40 /* of up to three such bytes */

/* Returns 1 if any search excludes the range. */
static unsigned check_range(const char *stem, struct sr_bytes begin, struct sr_bytes end)
{
    SR_AUTO(sr_buf_close) struct sr_buf keys = {0};
    SR_AUTO(sr_buf_close) struct sr_buf blocks = {0};
    SR_AUTO(sr_buf_close) struct sr_buf index = {0};
    struct sr_audit_builder builder = {0};
    uint8_t hash[SR_AUDIT_HASH_BYTES] = {0};
    unsigned excluded = 0;
    sr_audit_keys_add(&keys, SR_AUDIT_READ, begin, end);
    (void)sr_audit_builder_add(
        &builder, &(struct sr_audit_entry){.fields[SR_AUDIT_KEYS] = sr_buf_bytes(&keys)});
    struct sr_audit_block block =
        sr_audit_builder_finish(&builder, &(struct sr_audit_link){0}, salt_key);
    sr_audit_block_pack(&block, &blocks);
    sr_buf_close(&builder.bytes);
    assert_int_equal(sr_audit_segment_index_build(sr_buf_bytes(&blocks), hash, &index, NULL),
                     SR_OK);
    for (unsigned i = 0; i < 2 * NAMES; i++) {
        char text[32];
        struct sr_bytes key = name_of(stem, i / 2, text);
        Strongroom__V1__AuditFilter filter = {.record = sr_binary_from(key),
                                              .is_prefix = i % 2 == 1};
        text[key.size] = '/';
        if (sr_audit_keys_match(sr_buf_bytes(&keys), key, filter.is_prefix) ||
            sr_audit_keys_match(sr_buf_bytes(&keys), (struct sr_bytes){key.data, key.size + 1},
                                true)) {
            assert_true(segment_matches(&index, hash, &filter));
        } else if (excluded == 0) {
            excluded += !segment_matches(&index, hash, &filter);
        }
    }
    return excluded;
}

static void every_range_is_found_by_the_keys_that_it_includes(void **state)
{
    (void)state;
    unsigned excluded = 0;
    for (unsigned i = 0; i < 2 * NAMES * NAMES; i++) {
        const char *stem = i % 2 == 0 ? "" : "a/b/c/d/e"; /* the index has a depth limit */
        char begin[32];
        char end[32];
        excluded += check_range(stem, name_of(stem, i / 2 / NAMES, begin),
                                name_of(stem, i / 2 % NAMES, end));
    }
    assert_true(excluded > NAMES);
}

static void a_segment_index_spans_pages_and_is_authenticated(void **state)
{
    (void)state;
    SR_AUTO(sr_buf_close) struct sr_buf blocks = {0};
    SR_AUTO(sr_buf_close) struct sr_buf index = {0};
    struct sr_audit_builder builder = {0};
    struct sr_audit_link head = {0};
    uint8_t hash[SR_AUDIT_HASH_BYTES] = {7};
    unsigned user = 0;
    struct sr_bytes name = {(const uint8_t *)&user, sizeof(user)};
    for (; head.number < SR_AUDIT_PAGE_ENTRIES + 1000; user++) {
        if (sr_audit_builder_add(&builder,
                                 &(struct sr_audit_entry){.fields[SR_AUDIT_ON_BEHALF_OF] = name})) {
            struct sr_audit_block block = sr_audit_builder_finish(&builder, &head, salt_key);
            sr_audit_block_pack(&block, &blocks);
            head = block.end;
        }
    }
    sr_buf_close(&builder.bytes);
    assert_int_equal(sr_audit_segment_index_build(sr_buf_bytes(&blocks), hash, &index, NULL),
                     SR_OK);
    Strongroom__V1__AuditFilter filter = {.on_behalf_of = sr_binary_from(name)};
    for (user = 0; user < head.number + 2000; user += 500) {
        assert_int_equal(segment_matches(&index, hash, &filter), user < head.number);
    }
    struct sr_bytes excerpt;
    struct sr_err err = {0};
    for (int is_intact = 0; is_intact < 2; is_intact++) {
        index.data[index.size - 1] ^= 1;
        assert_int_equal(sr_audit_segment_index_search(sr_buf_bytes(&index), hash,
                                                       (struct sr_audit_filters){0}, &excerpt,
                                                       &err),
                         is_intact ? SR_OK : SR_CORRUPT);
    }
    assert_int_equal(hash[0], 7);
}

/* Returns how many entries the indexed search has read. */
static uint64_t compare(struct fixture *fixture, Strongroom__V1__AuditFilter filter)
{
    struct audit_result indexed = {.filter = &filter};
    struct audit_result scanned = indexed;
    struct sr_err err = {0};
    fixture_ok(audit_search(fixture->store, true, &indexed, &err), &err);
    fixture_ok(audit_search(fixture->store, false, &scanned, &err), &err);
    assert_true(scanned.matches > 0);
    assert_int_equal(indexed.digest, scanned.digest);
    return indexed.read;
}

static void delete_index_rows(struct fixture *fixture, unsigned count)
{
    MDB_txn *txn = NULL;
    MDB_cursor *rows = NULL;
    MDB_val key;
    MDB_val value;
    assert_int_equal(mdb_txn_begin(fixture->store->lmdb.env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_cursor_open(txn, fixture->store->lmdb.audit_index, &rows), 0);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(mdb_cursor_get(rows, &key, &value, MDB_FIRST), 0);
        assert_int_equal(mdb_cursor_del(rows, 0), 0);
    }
    assert_int_equal(mdb_txn_commit(txn), 0);
    fixture_reopen(fixture);
}

static void a_search_equals_a_scan_after_restarts_and_tampering(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, audit_on());
    struct sr_audit_link base = {0};
    for (unsigned i = 1; i <= 3000; i++) { /* more pages than one call reads */
        char key[32];
        (void)snprintf(key, sizeof(key), "person/%u/a", i % 100);
        Strongroom__Command *command = put_text(key, "");
        command->wall_ms = i % 1700; /* the clock steps back */
        applied(fixture, command);
        base = i == 297 ? sr_store_audit_span(fixture->store).head : base;
        if (i % 995 == 0) {
            fixture_flush(fixture);
            fixture_reopen(fixture);
        }
    }
    Strongroom__V1__AuditFilter subject = {.record = sr_binary_from(sr_bytes_of("person/99/")),
                                           .is_prefix = true};
    assert_in_range(compare(fixture, subject), 30, 110);
    assert_in_range(
        compare(fixture, (Strongroom__V1__AuditFilter){.since_ms = 500, .until_ms = 520}), 42,
        1500);

    fixture->store->apply.audit.base = base; /* as a prune or a move does */
    applied(fixture, put_text("next", ""));
    fixture_flush(fixture);
    assert_in_range(compare(fixture, subject), 28, 110);

    delete_index_rows(fixture, 60); /* entire pages */
    assert_in_range(compare(fixture, subject), 200, 600);
    delete_index_rows(fixture, 1); /* a header */
    assert_in_range(compare(fixture, subject), 200, 600);
}

static void a_corrupt_row_fails_the_scrub_but_no_search(void **state)
{
    struct fixture *fixture = *state;
    struct sr_err err = {0};
    applied(fixture, audit_on());
    for (unsigned i = 0; i < 50; i++) {
        applied(fixture, put_text("a", ""));
    }
    fixture_flush(fixture);
    fixture_ok(sr_scrub_all(fixture->store, &err), &err);

    MDB_txn *txn = NULL;
    MDB_cursor *rows = NULL;
    MDB_val key;
    MDB_val value;
    assert_int_equal(mdb_txn_begin(fixture->store->lmdb.env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_cursor_open(txn, fixture->store->lmdb.audit_index, &rows), 0);
    assert_int_equal(mdb_cursor_get(rows, &key, &value, MDB_LAST), 0);
    uint8_t *edited = memcpy(commands_alloc(value.mv_size), value.mv_data, value.mv_size);
    edited[value.mv_size / 2] ^= 1;
    value.mv_data = edited;
    assert_int_equal(mdb_cursor_put(rows, &key, &value, MDB_CURRENT), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
    fixture_reopen(fixture);

    (void)compare(fixture,
                  (Strongroom__V1__AuditFilter){.record = sr_binary_from(sr_bytes_of("a"))});
    assert_int_equal(sr_scrub_all(fixture->store, &err), SR_CORRUPT);
    assert_non_null(strstr(err.text, "audit index"));
}

static void a_share_pays_for_the_index(void **state)
{
    struct fixture *fixture = *state;
    const struct sr_share *share = sr_shares_get(fixture->store->shares, "");
    int64_t charged[2];
    applied(fixture, audit_on());
    for (size_t i = 0; i < 2; i++) {
        int64_t before = share->quotas[SR_RESOURCE_AUDIT].used;
        applied(fixture, put_text(i == 0 ? "aaaaaaaaa" : "a////////", ""));
        charged[i] = share->quotas[SR_RESOURCE_AUDIT].used - before;
    }
    assert_int_equal(charged[1] - charged[0], 5 * 6); /* five more postings */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_range_is_found_by_the_keys_that_it_includes),
        cmocka_unit_test(a_segment_index_spans_pages_and_is_authenticated),
        commands_test(a_search_equals_a_scan_after_restarts_and_tampering),
        commands_test(a_corrupt_row_fails_the_scrub_but_no_search),
        commands_test(a_share_pays_for_the_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
