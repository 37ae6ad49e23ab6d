/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a pipeline behaves like a loop on one thread, and that its queue is bounded.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "storage/snapshot/pipeline.h"
#include "tests/unit/clock.h"
#include "tests/unit/cmocka.h"

#define NEVER UINT64_MAX
#define SMALL ((size_t)128 * 1024)

struct run {
    size_t chunk_bytes;
    uint64_t count;
    uint64_t producer_fails_at;
    uint64_t consumer_fails_at;
    uint64_t await_lead; /* the consumer lets the second thread get this many chunks ahead */
    pthread_t caller;
    atomic_bool is_concurrent;
    _Atomic uint64_t produced;
    uint64_t consumed;
    uint64_t lead_max;
};

static int produce(void *arg, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    static uint8_t data[SR_SNAPSHOT_CHUNK_BYTES_MAX];
    struct run *run = arg;
    uint64_t number = atomic_load(&run->produced);
    atomic_store(&run->is_concurrent, !pthread_equal(pthread_self(), run->caller));
    if (number == run->producer_fails_at) {
        return sr_err_set(err, SR_CORRUPT, "producer");
    }
    memset(data, (int)number, run->chunk_bytes);
    *ret = (struct sr_snapshot_chunk){
        number, {data, run->chunk_bytes}, {(uint8_t)number}, number + 1 == run->count};
    atomic_store(&run->produced, number + 1);
    return SR_OK;
}

static int consume(void *arg, const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    struct run *run = arg;
    uint64_t wanted = run->consumed + run->await_lead;
    WAIT_UNTIL(!atomic_load(&run->is_concurrent) ||
               atomic_load(&run->produced) >= (wanted < run->count ? wanted : run->count));
    uint64_t lead = atomic_load(&run->produced) - run->consumed;
    run->lead_max = lead > run->lead_max ? lead : run->lead_max;
    if (run->consumed == run->consumer_fails_at) {
        return sr_err_set(err, SR_IO, "consumer");
    }
    uint8_t number = (uint8_t)run->consumed;
    if (chunk->number != run->consumed++ || chunk->content[0] != number ||
        chunk->data.size != run->chunk_bytes || chunk->data.data[0] != number ||
        chunk->data.data[chunk->data.size - 1] != number) {
        return sr_err_set(err, SR_INTERNAL, "wrong chunk");
    }
    return SR_OK;
}

static int run_pipeline(struct run *run, struct sr_err *err)
{
    run->caller = pthread_self();
    return sr_pipeline_run(&(struct sr_pipeline){produce, run, consume, run}, err);
}

#define RUN(bytes, chunks, producer, consumer, lead)                                               \
    {                                                                                              \
        .chunk_bytes = (bytes), .count = (chunks), .producer_fails_at = (producer),                \
        .consumer_fails_at = (consumer), .await_lead = (lead)                                      \
    }

static void a_short_stream_needs_no_thread(void **state)
{
    struct run run = RUN(SMALL, SR_PIPELINE_SERIAL_BYTES / SMALL, NEVER, NEVER, 0);
    (void)state;
    assert_int_equal(run_pipeline(&run, NULL), SR_OK);
    assert_int_equal(run.consumed, run.count);
    assert_false(run.is_concurrent);
}

static void the_queue_is_bounded_by_chunks_and_bytes(void **state)
{
    struct run runs[] = {RUN(SMALL, 200, NEVER, NEVER, SR_PIPELINE_CHUNKS_MAX),
                         RUN(SR_PIPELINE_BYTES_MAX / 2, 20, NEVER, NEVER, 2)};
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(run_pipeline(&runs[i], NULL), SR_OK);
        assert_int_equal(runs[i].consumed, runs[i].count);
        assert_int_equal(runs[i].produced, runs[i].count);
        assert_int_equal(runs[i].lead_max, runs[i].await_lead);
    }
}

static void the_first_error_in_stream_order_is_returned(void **state)
{
    (void)state;
    for (uint64_t at = 0; at < 30; at++) {
        struct sr_err err = {0};
        struct run producer = RUN(SMALL, 30, at, NEVER, 0);
        assert_int_equal(run_pipeline(&producer, &err), SR_CORRUPT);
        assert_string_equal(err.text, "producer");
        assert_int_equal(producer.consumed, at);

        struct run both = RUN(SMALL, 30, at + 1, at, 0);
        assert_int_equal(run_pipeline(&both, &err), SR_IO);
        assert_string_equal(err.text, "consumer");

        struct run full = RUN(SMALL, 100, NEVER, at, SR_PIPELINE_CHUNKS_MAX);
        assert_int_equal(run_pipeline(&full, NULL), SR_IO);
        assert_true(full.produced <= at + SR_PIPELINE_CHUNKS_MAX);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_short_stream_needs_no_thread),
        cmocka_unit_test(the_queue_is_bounded_by_chunks_and_bytes),
        cmocka_unit_test(the_first_error_in_stream_order_is_returned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
