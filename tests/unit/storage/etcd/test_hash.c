/* SPDX-License-Identifier: Apache-2.0
 *
 * HashKV: the numbers are those of a real etcd with the same history. tests/differential compares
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

static void the_hash_is_that_of_etcd(void **state)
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
    applied(fixture, del(delete_request("a", "z"))); /* nothing is alive any more */
    assert_hash(fixture, 0, 0x7ba2556e);
}

static void what_is_not_there_has_no_hash(void **state)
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

static void crc32c_is_the_one_of_its_standard(void **state)
{
    (void)state;
    assert_int_equal(sr_crc32c(0, "123456789", 9),
                     0xe3069283); /* RFC 3720, and everybody's check */
    assert_int_equal(sr_crc32("123456789", 9), 0xcbf43926);
    assert_int_equal(sr_crc32c(sr_crc32c(0, "1234", 4), "56789", 5), 0xe3069283);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_hash_is_that_of_etcd, commands_setup,
                                        commands_teardown),
        cmocka_unit_test_setup_teardown(what_is_not_there_has_no_hash, commands_setup,
                                        commands_teardown),
        cmocka_unit_test(crc32c_is_the_one_of_its_standard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
