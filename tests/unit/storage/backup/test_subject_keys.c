/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which failed downloads of a head count as corruption. A restore skips a corrupt head, and
 * stops at an error of the target.
 */
#include "tests/unit/cmocka.h"

#include "storage/backup/subject_keys.h"
#include "tests/unit/storage/target/memory_target.h"

static int exceed_limit(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                        sr_target_data_cb take, void *arg, struct sr_err *err)
{
    (void)target, (void)name, (void)offset, (void)size, (void)take, (void)arg;
    return sr_err_set(err, SR_LIMIT, "a limit is exceeded");
}

static uint64_t stored_bytes;

static int report_size(struct sr_target *target, const char *name, struct sr_target_object *ret,
                       struct sr_err *err)
{
    (void)target, (void)name, (void)err;
    ret->size = stored_bytes;
    return SR_OK;
}

static void only_an_oversized_head_is_corrupt(void **state)
{
    struct memory_bucket bucket = {0};
    struct sr_target *target = memory_target(&bucket);
    struct sr_target_operations faulty = *target->operations;
    SR_AUTO(sr_buf_wipe) struct sr_buf head = {0};
    struct sr_err err = {0};
    (void)state;
    faulty.get = exceed_limit;
    faulty.head = report_size;
    target->operations = &faulty;
    stored_bytes = 100;
    assert_int_equal(sr_object_get(target, "head", SR_OBJECT_ANY_SIGNER, NULL, &head, &err),
                     SR_LIMIT);
    stored_bytes = UINT64_C(2) << 30;
    assert_int_equal(sr_object_get(target, "head", SR_OBJECT_ANY_SIGNER, NULL, &head, &err),
                     SR_CORRUPT);
    sr_target_close(target);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_oversized_head_is_corrupt)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
