/* SPDX-License-Identifier: Apache-2.0
 *
 * A target that hangs wherever it is told to, as a mount whose server is gone.
 */
#include "storage/target/detached.h"

#include <pthread.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "tests/unit/cmocka.h"

#define PATIENCE_MS 400

static struct {
    atomic_bool hangs; /* whoever comes waits until it is false */
    atomic_int waiting;
    atomic_int puts; /* that are open */
    atomic_int open; /* targets */
    uint8_t bytes[64];
    size_t size;
} place;

static int hang(void)
{
    atomic_fetch_add(&place.waiting, 1);
    while (atomic_load(&place.hangs)) {
        usleep(1000);
    }
    atomic_fetch_sub(&place.waiting, 1);
    return SR_OK;
}

static void place_close(struct sr_target *target)
{
    atomic_fetch_sub(&place.open, 1);
    sr_free(target);
}

static void place_wake(struct sr_target *target)
{
    (void)target;
}

static int place_probe(struct sr_target *target, struct sr_err *err)
{
    (void)target;
    (void)hang();
    return sr_err_set(err, SR_REJECTED, "not today");
}

static int place_put_begin(struct sr_target *target, const char *name,
                           const struct sr_target_put_options *options, struct sr_target_put **ret,
                           struct sr_err *err)
{
    (void)target;
    (void)name;
    (void)options;
    (void)err;
    *ret = sr_zalloc(sizeof(**ret));
    place.size = 0;
    atomic_fetch_add(&place.puts, 1);
    return hang();
}

static int place_put_write(struct sr_target_put *put, const void *data, size_t size,
                           struct sr_err *err)
{
    (void)put;
    (void)err;
    int status = hang();
    memcpy(place.bytes + place.size, data, size); /* of the caller, who may have gone */
    place.size += size;
    return status;
}

static void place_put_abort(struct sr_target_put *put)
{
    atomic_fetch_sub(&place.puts, 1);
    sr_free(put);
}

static int place_put_finish(struct sr_target_put *put, struct sr_target_object *ret,
                            struct sr_err *err)
{
    (void)err;
    *ret = (struct sr_target_object){.size = put->size};
    place_put_abort(put);
    return hang();
}

static int place_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                     sr_target_data_cb take, void *arg, struct sr_err *err)
{
    int status = SR_OK;
    (void)target;
    (void)name;
    (void)size;
    for (size_t i = offset; i < place.size && status == SR_OK; i++) {
        status = take(arg, place.bytes + i, 1, err);
    }
    return status == SR_OK ? hang() : status;
}

static int place_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                      struct sr_err *err)
{
    (void)target;
    (void)ret;
    (void)hang();
    return sr_err_set(err, SR_NOT_FOUND, "there is no %s", name);
}

static int place_list(struct sr_target *target, const char *prefix, sr_target_each_cb each,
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

static const struct sr_target_kind kind = {
    .close = place_close,
    .wake = place_wake,
    .probe = place_probe,
    .put_begin = place_put_begin,
    .put_write = place_put_write,
    .put_finish = place_put_finish,
    .put_abort = place_put_abort,
    .get = place_get,
    .head = place_head,
    .list = place_list,
};

static struct sr_target *open_place(void)
{
    struct sr_target *inner = sr_zalloc(sizeof(*inner));
    inner->kind = &kind;
    atomic_fetch_add(&place.open, 1);
    return sr_target_detach(inner, PATIENCE_MS);
}

static void await(const atomic_int *number, int wanted)
{
    while (atomic_load(number) != wanted) {
        usleep(1000);
    }
}

static int count_up(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    uint64_t *next = arg;
    (void)err;
    assert_int_equal(object->size, *next);
    (*next)++;
    return SR_OK;
}

static int refuse_third(void *arg, const void *data, size_t size, struct sr_err *err)
{
    size_t *count = arg;
    (void)data;
    *count += size;
    return *count == 3 ? sr_err_set(err, SR_LIMIT, "enough") : SR_OK;
}

static void test_it_does_what_the_other_does(void **state)
{
    struct sr_target *target = open_place();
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
    assert_int_equal(sr_target_get(target, "a", 0, 0, refuse_third, &size, &err), SR_LIMIT);
    assert_non_null(strstr(err.text, "enough"));
    assert_int_equal(sr_target_list(target, "", count_up, &next, &err), SR_OK);
    assert_int_equal(next, 2500);
    sr_target_close(target);
    assert_int_equal(atomic_load(&place.open), 0);
    sr_target_close(open_place()); /* nobody has asked it anything */
    assert_int_equal(atomic_load(&place.open), 0);
}

static void test_one_that_hangs_is_left_behind(void **state)
{
    struct sr_target *target = open_place();
    struct sr_target_object object;
    struct sr_err err = {0};
    (void)state;
    atomic_store(&place.hangs, true);
    assert_int_equal(sr_target_head(target, "a", &object, &err), SR_TIMEOUT);
    assert_int_equal(sr_target_head(target, "a", &object, &err), SR_TIMEOUT);
    assert_non_null(strstr(err.text, "still not responding"));
    assert_int_equal(atomic_load(&place.waiting), 1); /* and no more of them */
    atomic_store(&place.hangs, false);
    while (sr_target_head(target, "a", &object, &err) == SR_TIMEOUT) {
        usleep(1000); /* it is back, and so is the target */
    }
    assert_non_null(strstr(err.text, "there is no a"));
    atomic_store(&place.hangs, true);
    assert_int_equal(sr_target_probe(target, false, &err), SR_TIMEOUT);
    sr_target_close(target);
    assert_int_equal(atomic_load(&place.open), 1);
    atomic_store(&place.hangs, false);
    await(&place.open, 0);
}

static void *cancel(void *arg)
{
    await(&place.waiting, 1);
    sr_target_cancel(arg);
    return NULL;
}

/* Its caller has gone, and the bytes with it, when it looks at them. */
static void test_a_put_that_hangs_is_canceled(void **state)
{
    struct sr_target *target = open_place();
    struct sr_target_put *put = NULL;
    struct sr_err err = {0};
    pthread_t other;
    char *bytes = sr_strdup("bytes");
    (void)state;
    assert_int_equal(sr_target_put_begin(target, "a", NULL, &put, &err), SR_OK);
    atomic_store(&place.hangs, true);
    assert_int_equal(pthread_create(&other, NULL, cancel, target), 0);
    uint64_t begun_ns = sr_clock_monotonic_ns();
    assert_int_equal(sr_target_put_write(put, bytes, 5, &err), SR_CLOSED);
    assert_int_equal(pthread_join(other, NULL), 0);
    sr_target_put_abort(put);
    memset(bytes, 0, 5);
    sr_free(bytes);
    sr_target_close(target);
    assert_true(sr_clock_monotonic_ns() - begun_ns < UINT64_C(20000000000));
    assert_int_equal(atomic_load(&place.puts), 1);
    atomic_store(&place.hangs, false);
    await(&place.open, 0);
    assert_int_equal(atomic_load(&place.puts), 0); /* nothing of it stays */
    assert_memory_equal(place.bytes, "bytes", 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_does_what_the_other_does),
        cmocka_unit_test(test_one_that_hangs_is_left_behind),
        cmocka_unit_test(test_a_put_that_hangs_is_canceled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
