/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests HashKV against the hashes of a real etcd with the same history. tests/differential compares
 * many more.
 */
#include "tests/unit/storage/commands.h"

#include "base/crc32.h"
#include "storage/etcd/hash.h"

static void assert_hash(struct fixture *fixture, int64_t revision, uint32_t hash)
{
    static const atomic_bool never;
    struct sr_etcd_hash found;
    struct sr_err err = {0};
    fixture_finish_compaction(fixture);
    fixture_ok(sr_etcd_hash(fixture->store, revision, &never, &found, &err), &err);
    assert_int_equal(found.hash, hash);
    assert_int_equal(found.revision, revision == 0 ? sr_store_revision(fixture->store) : revision);
    assert_int_equal(found.compact_revision, sr_store_compact_revision(fixture->store));
}

static void the_hash_matches_etcd(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, put_text("a", "1"));
    applied(fixture, put_text("b", "2"));
    applied(fixture, put_text("a", "3"));
    assert_hash(fixture, 0, 0x7b5cbf9c);
    assert_hash(fixture, 3, 0x6ceed8d6);
    applied(fixture, del(delete_request("b", "")));
    applied(fixture, put_text("c", ""));
    assert_hash(fixture, 0, 0x74191d60);
    applied(fixture, compact(4));
    assert_hash(fixture, 0, 0x134f7f8f);
    assert_hash(fixture, 5, 0x578ea8d2);
    applied(fixture, compact(5)); /* where b was deleted */
    assert_hash(fixture, 0, 0x0e99eae4);
    applied(fixture, del(delete_request("a", "z"))); /* no live keys remain */
    assert_hash(fixture, 0, 0x7ba2556e);
}

static void compacted_and_future_revisions_have_no_hash(void **state)
{
    static const atomic_bool never;
    struct fixture *fixture = *state;
    struct sr_etcd_hash found;
    struct sr_err err = {0};
    applied(fixture, put_text("a", "1"));
    applied(fixture, put_text("a", "2"));
    applied(fixture, compact(3));
    fixture_finish_compaction(fixture);
    assert_int_equal(sr_etcd_hash(fixture->store, 2, &never, &found, &err), SR_INVALID);
    assert_int_equal(sr_etcd_hash(fixture->store, 4, &never, &found, &err), SR_INVALID);
}

static void crcs_match_their_check_values(void **state)
{
    (void)state;
    assert_int_equal(sr_crc32c(0, "123456789", 9),
                     0xe3069283); /* the standard check value (RFC 3720) */
    assert_int_equal(sr_crc32("123456789", 9), 0xcbf43926);
    assert_int_equal(sr_crc32c(sr_crc32c(0, "1234", 4), "56789", 5), 0xe3069283);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_hash_matches_etcd, commands_setup, commands_teardown),
        cmocka_unit_test_setup_teardown(compacted_and_future_revisions_have_no_hash, commands_setup,
                                        commands_teardown),
        cmocka_unit_test(crcs_match_their_check_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
