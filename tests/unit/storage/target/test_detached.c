/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests detached targets, using a fake target that hangs on demand like a mount whose server is
 * down.
 */
#include "storage/target/detached.h"

#include <pthread.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "tests/unit/clock.h"
#include "tests/unit/cmocka.h"

#define TIMEOUT_MS 10000

static struct {
    atomic_bool hangs; /* calls block until this is false */
    atomic_int waiting;
    atomic_int puts; /* open puts */
    atomic_int open; /* open targets */
    uint8_t bytes[64];
    size_t size;
} fake;

static int hang(void)
{
    atomic_fetch_add(&fake.waiting, 1);
    WAIT_UNTIL(!atomic_load(&fake.hangs));
    atomic_fetch_sub(&fake.waiting, 1);
    return SR_OK;
}

static void fake_close(struct sr_target *target)
{
    atomic_fetch_sub(&fake.open, 1);
    sr_free(target);
}

static void fake_wake(struct sr_target *target)
{
    (void)target;
}

static int fake_probe(struct sr_target *target, struct sr_err *err)
{
    (void)target;
    (void)hang();
    return sr_err_set(err, SR_REJECTED, "not today");
}

static int fake_put_begin(struct sr_target *target, const char *name,
                          const struct sr_target_put_options *options, struct sr_target_put **ret,
                          struct sr_err *err)
{
    (void)target;
    (void)name;
    (void)options;
    (void)err;
    *ret = sr_zalloc(sizeof(**ret));
    fake.size = 0;
    atomic_fetch_add(&fake.puts, 1);
    return hang();
}

static int fake_put_write(struct sr_target_put *put, const void *data, size_t size,
                          struct sr_err *err)
{
    (void)put;
    (void)err;
    int status = hang();
    memcpy(fake.bytes + fake.size, data, size); /* the caller may have returned by now */
    fake.size += size;
    return status;
}

static void fake_put_abort(struct sr_target_put *put)
{
    atomic_fetch_sub(&fake.puts, 1);
    sr_free(put);
}

static int fake_put_finish(struct sr_target_put *put, struct sr_target_object *ret,
                           struct sr_err *err)
{
    (void)err;
    *ret = (struct sr_target_object){.size = put->size};
    fake_put_abort(put);
    return hang();
}

static int fake_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                    sr_target_data_cb take, void *arg, struct sr_err *err)
{
    int status = SR_OK;
    (void)target;
    (void)name;
    (void)size;
    for (size_t i = offset; i < fake.size && status == SR_OK; i++) {
        status = take(arg, fake.bytes + i, 1, err);
    }
    return status == SR_OK ? hang() : status;
}

static int fake_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                     struct sr_err *err)
{
    (void)target;
    (void)ret;
    (void)hang();
    return sr_err_set(err, SR_NOT_FOUND, "there is no %s", name);
}

static int fake_list(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                     void *arg, struct sr_err *err)
{
    struct sr_target_object object = {0};
    int status = SR_OK;
    (void)target;
    (void)prefix;
    for (uint64_t i = 0; i < 2500 && status == SR_OK; i++) {
        object.size = i;
        status = each(arg, &object, err);
    }
    return status == SR_OK ? hang() : status;
}

static const struct sr_target_operations operations = {
    .close = fake_close,
    .wake = fake_wake,
    .probe = fake_probe,
    .put_begin = fake_put_begin,
    .put_write = fake_put_write,
    .put_finish = fake_put_finish,
    .put_abort = fake_put_abort,
    .get = fake_get,
    .head = fake_head,
    .list = fake_list,
};

static struct sr_target *open_fake(void)
{
    struct sr_target *inner = sr_zalloc(sizeof(*inner));
    inner->operations = &operations;
    atomic_fetch_add(&fake.open, 1);
    return sr_target_detach(inner, TIMEOUT_MS);
}

static int count_up(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    uint64_t *next = arg;
    (void)err;
    assert_int_equal(object->size, *next);
    (*next)++;
    return SR_OK;
}

static int fail_at_third_byte(void *arg, const void *data, size_t size, struct sr_err *err)
{
    size_t *count = arg;
    (void)data;
    *count += size;
    return *count == 3 ? sr_err_set(err, SR_LIMIT, "enough") : SR_OK;
}

static void test_calls_are_forwarded(void **state)
{
    struct sr_target *target = open_fake();
    struct sr_err err = {0};
    uint8_t *data = NULL;
    size_t size = 0;
    uint64_t next = 0;
    (void)state;
    assert_int_equal(sr_target_probe(target, false, &err), SR_REJECTED);
    assert_non_null(strstr(err.text, "not today"));
    assert_int_equal(sr_target_put_bytes(target, "a", "bytes", 5, NULL, &err), SR_OK);
    assert_int_equal(sr_target_get_bytes(target, "a", 100, &data, &size, &err), SR_OK);
    assert_int_equal(size, 5);
    assert_memory_equal(data, "bytes", 5);
    sr_free(data);
    size = 0;
    assert_int_equal(sr_target_get(target, "a", 0, 0, fail_at_third_byte, &size, &err), SR_LIMIT);
    assert_non_null(strstr(err.text, "enough"));
    assert_int_equal(sr_target_list(target, "", count_up, &next, &err), SR_OK);
    assert_int_equal(next, 2500);
    sr_target_close(target);
    assert_int_equal(atomic_load(&fake.open), 0);
    sr_target_close(open_fake()); /* never used */
    assert_int_equal(atomic_load(&fake.open), 0);
}

static void test_a_hung_call_times_out(void **state)
{
    struct sr_target *target = open_fake();
    struct sr_target_object object;
    struct sr_err err = {0};
    (void)state;
    atomic_store(&fake.hangs, true);
    assert_int_equal(sr_target_head(target, "a", &object, &err), SR_TIMEOUT);
    assert_int_equal(sr_target_head(target, "a", &object, &err), SR_TIMEOUT);
    assert_non_null(strstr(err.text, "still not responding"));
    assert_int_equal(atomic_load(&fake.waiting), 1); /* the second call did not reach the target */
    atomic_store(&fake.hangs, false);
    WAIT_UNTIL(sr_target_head(target, "a", &object, &err) !=
               SR_TIMEOUT); /* the hung call returns */
    assert_non_null(strstr(err.text, "there is no a"));
    atomic_store(&fake.hangs, true);
    assert_int_equal(sr_target_probe(target, false, &err), SR_TIMEOUT);
    sr_target_close(target);
    assert_int_equal(atomic_load(&fake.open), 1);
    atomic_store(&fake.hangs, false);
    WAIT_UNTIL(atomic_load(&fake.open) == 0);
}

static void *cancel(void *arg)
{
    WAIT_UNTIL(atomic_load(&fake.waiting) == 1);
    sr_target_cancel(arg);
    return NULL;
}

/* The hung write reads its data after the caller has returned and freed its buffer. */
static void test_a_put_that_hangs_is_canceled(void **state)
{
    struct sr_target *target = open_fake();
    struct sr_target_put *put = NULL;
    struct sr_err err = {0};
    pthread_t other;
    char *bytes = sr_strdup("bytes");
    (void)state;
    assert_int_equal(sr_target_put_begin(target, "a", NULL, &put, &err), SR_OK);
    atomic_store(&fake.hangs, true);
    assert_int_equal(pthread_create(&other, NULL, cancel, target), 0);
    uint64_t begun_ms = test_clock_ms();
    assert_int_equal(sr_target_put_write(put, bytes, 5, &err), SR_CLOSED);
    assert_int_equal(pthread_join(other, NULL), 0);
    sr_target_put_abort(put);
    memset(bytes, 0, 5);
    sr_free(bytes);
    sr_target_close(target);
    assert_true(test_clock_ms() - begun_ms < TIMEOUT_MS);
    assert_int_equal(atomic_load(&fake.puts), 1);
    atomic_store(&fake.hangs, false);
    WAIT_UNTIL(atomic_load(&fake.open) == 0);
    assert_int_equal(atomic_load(&fake.puts), 0); /* the put was aborted */
    assert_memory_equal(fake.bytes, "bytes", 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_calls_are_forwarded),
        cmocka_unit_test(test_a_hung_call_times_out),
        cmocka_unit_test(test_a_put_that_hangs_is_canceled),
    };
    test_clock_run();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
