/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the apply and flush threads with a fake store that counts calls, and can block or fail.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "base/alloc.h"
#include "node/consensus/applier.h"
#include "node/consensus/compaction_pacer.h"
#include "proto/limits.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"
#include "storage/state/state.h"
#include "tests/unit/clock.h"

#define TERM 3

/* ---- Fake store ---- */

struct sr_store {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint64_t applied;
    uint64_t frozen; /* what the next flush makes durable; 0: nothing is frozen */
    uint64_t durable;
    uint64_t notified_index; /* the index that watchers were last notified of */
    uint64_t space;          /* entries that fit before it is full */
    int flush_status;        /* what flushes return */
    uint64_t fail_apply_at;
    bool changes_membership; /* with each entry */
    uint64_t origin;         /* whose command each entry carries */
    struct sr_store_metrics metrics;
    uint64_t to_compact; /* events */
    unsigned paced_batches;
    unsigned unpaced_batches;
};

static int apply_command(struct sr_store *store, uint64_t index, const uint8_t *data, size_t size,
                         const struct sr_outcome_sink *sink, struct sr_err *err)
{
    assert_int_equal(size, sizeof(index));
    assert_memory_equal(data, &index, sizeof(index)); /* the bytes are those of this entry */
    pthread_mutex_lock(&store->mutex);
    assert_int_equal(index, store->applied + 1);
    bool fails = index == store->fail_apply_at;
    if (!fails) {
        store->applied = index;
    }
    pthread_cond_broadcast(&store->changed);
    pthread_mutex_unlock(&store->mutex);
    if (fails) {
        return sr_err_set(err, SR_CORRUPT, "injected error");
    }
    if (sink->wanted(sink->arg, store->origin)) {
        struct sr_outcome outcome = {
            .origin = store->origin, .sequence = index, .revision = (int64_t)index + 1};
        sr_buf_append(&outcome.body, "body", 4);
        sink->deliver(sink->arg, &outcome);
        sr_buf_close(&outcome.body);
    }
    return SR_OK;
}

static int apply_other(struct sr_store *store, uint64_t index)
{
    pthread_mutex_lock(&store->mutex);
    assert_int_equal(index, store->applied + 1);
    store->applied = index;
    pthread_cond_broadcast(&store->changed);
    pthread_mutex_unlock(&store->mutex);
    return SR_OK;
}

int sr_entry_apply(struct sr_store *store, uint64_t index, const struct sr_raftlog_entry *entry,
                   const struct sr_outcome_sink *sink, struct sr_err *err)
{
    assert_int_equal(entry->term, TERM);
    if (entry->type == SR_ENTRY_COMMAND) {
        return apply_command(store, index, entry->data.data, entry->data.size, sink, err);
    }
    if (entry->type == SR_ENTRY_CONFIGURATION) {
        assert_int_equal(entry->data.size, 3);
        assert_memory_equal(entry->data.data, "who", 3);
    }
    return apply_other(store, index);
}

const struct sr_store_metrics *sr_store_metrics(const struct sr_store *store)
{
    return &store->metrics;
}

bool sr_store_is_full(const struct sr_store *constant)
{
    struct sr_store *store = (struct sr_store *)(uintptr_t)constant;
    pthread_mutex_lock(&store->mutex);
    bool full = store->applied - store->durable >= store->space && store->frozen != 0;
    pthread_mutex_unlock(&store->mutex);
    return full;
}

static uint64_t read_index(const struct sr_store *constant, const uint64_t *index)
{
    struct sr_store *store = (struct sr_store *)(uintptr_t)constant;
    pthread_mutex_lock(&store->mutex);
    uint64_t value = *index;
    pthread_mutex_unlock(&store->mutex);
    return value;
}

uint64_t sr_store_applied_index(const struct sr_store *store)
{
    return read_index(store, &store->applied);
}

uint64_t sr_store_durable_index(const struct sr_store *store)
{
    return read_index(store, &store->durable);
}

uint64_t sr_store_membership_epoch(const struct sr_store *store)
{
    return store->changes_membership ? sr_store_applied_index(store) : 0;
}

void sr_store_notify(struct sr_store *store)
{
    pthread_mutex_lock(&store->mutex);
    store->notified_index = store->applied;
    pthread_mutex_unlock(&store->mutex);
}

bool sr_store_freeze(struct sr_store *store, bool force)
{
    pthread_mutex_lock(&store->mutex);
    bool due = force || store->applied - store->durable >= store->space;
    bool freezes = due && store->frozen == 0 && store->applied > store->durable;
    if (freezes) {
        store->frozen = store->applied;
    }
    bool something = store->frozen != 0;
    pthread_mutex_unlock(&store->mutex);
    return something;
}

int sr_store_flush_part(struct sr_store *store, bool with_memtable, size_t events_max,
                        struct sr_err *err)
{
    pthread_mutex_lock(&store->mutex);
    bool flushes = with_memtable && store->frozen != 0;
    size_t events = store->to_compact < events_max ? store->to_compact : events_max;
    int status = flushes || events > 0 ? store->flush_status : SR_OK;
    if (status == SR_OK && flushes) {
        store->durable = store->frozen;
        store->frozen = 0;
    }
    if (status == SR_OK && events > 0) {
        store->to_compact -= events;
        store->paced_batches += !with_memtable;
        store->unpaced_batches += with_memtable;
    }
    pthread_cond_broadcast(&store->changed);
    pthread_mutex_unlock(&store->mutex);
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "injected error");
}

int sr_store_flush(struct sr_store *store, struct sr_err *err)
{
    return sr_store_flush_part(store, true, SR_COMPACTION_BATCH_EVENTS, err);
}

bool sr_store_compaction_pending(const struct sr_store *store)
{
    return read_index(store, &store->to_compact) > 0;
}

bool sr_store_has_work(const struct sr_store *store)
{
    return sr_store_compaction_pending(store);
}

/* ---- The fixture ---- */

static atomic_uint client_load;

static unsigned load(void)
{
    return atomic_load(&client_load);
}

struct fixture {
    struct sr_store store;
    struct sr_origins origins;
    struct sr_mailbox results;
    struct sr_applier *applier;
    atomic_uint applied_calls;
    atomic_uint failures;
};

static void on_applied(void *arg)
{
    atomic_fetch_add(&((struct fixture *)arg)->applied_calls, 1);
}

static void on_durable(void *arg)
{
    (void)arg;
}

static void on_failure(void *arg, const struct sr_err *err)
{
    struct fixture *fixture = arg;
    assert_non_null(strstr(err->text, "injected error"));
    pthread_mutex_lock(&fixture->store.mutex);
    atomic_fetch_add(&fixture->failures, 1);
    pthread_cond_broadcast(&fixture->store.changed);
    pthread_mutex_unlock(&fixture->store.mutex);
}

static int set_up(void **state)
{
    struct fixture *fixture = sr_zalloc(sizeof(*fixture));
    pthread_mutex_init(&fixture->store.mutex, NULL);
    pthread_cond_init(&fixture->store.changed, NULL);
    fixture->store.space = 10;
    sr_gauge_set(&fixture->store.metrics.usable_bytes, 1000);
    atomic_store(&client_load, 0);
    sr_mailbox_init(&fixture->results, NULL, NULL);
    fixture->store.origin = sr_origins_add(&fixture->origins, &fixture->results);
    struct sr_applier_options options = {.store = &fixture->store,
                                         .origins = &fixture->origins,
                                         .on_applied = on_applied,
                                         .on_durable = on_durable,
                                         .on_failure = on_failure,
                                         .load = load,
                                         .arg = fixture};
    fixture->applier = sr_applier_start(&options);
    *state = fixture;
    test_clock_run();
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    struct sr_msg *msg = sr_mailbox_take(&fixture->results);
    while (msg != NULL) {
        struct sr_result *result = sr_container(msg, struct sr_result, msg);
        msg = msg->next;
        sr_result_free(result);
    }
    sr_mailbox_close(&fixture->results);
    pthread_cond_destroy(&fixture->store.changed);
    pthread_mutex_destroy(&fixture->store.mutex);
    sr_free(fixture);
    test_clock_stop();
    return 0;
}

static void post(struct fixture *fixture, uint64_t first, uint64_t last)
{
    for (uint64_t index = first; index <= last; index++) {
        sr_applier_post(fixture->applier, index, TERM, SR_ENTRY_COMMAND, (const uint8_t *)&index,
                        sizeof(index));
    }
}

static void wait_for_applied(struct fixture *fixture, uint64_t index)
{
    pthread_mutex_lock(&fixture->store.mutex);
    while (fixture->store.applied < index) {
        pthread_cond_wait(&fixture->store.changed, &fixture->store.mutex);
    }
    pthread_mutex_unlock(&fixture->store.mutex);
}

/* ---- Tests ---- */

static void entries_are_applied_in_order_and_results_delivered(void **state)
{
    struct fixture *fixture = *state;
    post(fixture, 1, 500);
    sr_applier_post(fixture->applier, 501, TERM, SR_ENTRY_BARRIER, NULL, 0);
    post(fixture, 502, 600);
    sr_applier_post(fixture->applier, 601, TERM, SR_ENTRY_CONFIGURATION, (const uint8_t *)"who", 3);
    post(fixture, 602, 1000);
    sr_applier_stop(fixture->applier);

    assert_int_equal(fixture->store.applied, 1000);
    assert_int_equal(fixture->store.notified_index, 1000);
    assert_int_equal(fixture->store.durable, 1000); /* a clean stop leaves nothing to replay */
    assert_true(atomic_load(&fixture->applied_calls) > 0);
    uint64_t sequence = 0;
    struct sr_msg *msg = sr_mailbox_take(&fixture->results);
    while (msg != NULL) {
        struct sr_result *result = sr_container(msg, struct sr_result, msg);
        msg = msg->next;
        /* Entries 501 and 601 carry no command. */
        sequence += sequence == 500 || sequence == 600 ? 2 : 1;
        assert_int_equal(result->sequence, sequence);
        assert_int_equal(result->revision, sequence + 1);
        assert_int_equal(result->body.size, 4);
        sr_result_free(result);
    }
    assert_int_equal(sequence, 1000);
}

static bool is_durable(struct sr_store *store, uint64_t index)
{
    pthread_mutex_lock(&store->mutex);
    bool is_reached = store->durable >= index;
    pthread_mutex_unlock(&store->mutex);
    return is_reached;
}

/* The clock stands still, so no timed flush helps. */
static void a_requested_flush_runs_at_once(void **state)
{
    struct fixture *fixture = *state;
    test_clock_stop();
    for (uint64_t index = 1; index <= 300; index++) {
        post(fixture, index, index);
        wait_for_applied(fixture, index);
        sr_applier_flush(fixture->applier, index);
        WAIT_UNTIL(is_durable(&fixture->store, index));
    }
    sr_applier_stop(fixture->applier);
}

static void a_membership_change_is_flushed_at_once(void **state)
{
    struct fixture *fixture = *state;
    test_clock_stop();
    fixture->store.changes_membership = true;
    for (uint64_t index = 1; index <= 3; index++) {
        post(fixture, index, index);
        WAIT_UNTIL(is_durable(&fixture->store, index));
    }
    sr_applier_stop(fixture->applier);
}

static void outcomes_of_other_nodes_are_not_delivered(void **state)
{
    struct fixture *fixture = *state;
    fixture->store.origin++;
    post(fixture, 1, 10);
    sr_applier_stop(fixture->applier);
    assert_int_equal(fixture->store.applied, 10);
    assert_null(sr_mailbox_take(&fixture->results));
}

static void a_full_disk_holds_entries_back_and_loses_none(void **state)
{
    struct fixture *fixture = *state;
    pthread_mutex_lock(&fixture->store.mutex);
    fixture->store.flush_status = SR_NO_SPACE;
    pthread_mutex_unlock(&fixture->store.mutex);
    post(fixture, 1, 100);
    wait_for_applied(fixture, 10);
    size_t entries = 0;
    size_t bytes = 0;
    sr_applier_backlog(fixture->applier, &entries, &bytes);
    assert_true(entries > 0 && entries <= 90 + 1);
    assert_int_equal(bytes, entries * sizeof(uint64_t));

    pthread_mutex_lock(&fixture->store.mutex);
    assert_true(fixture->store.applied < 100);
    fixture->store.flush_status = SR_OK; /* space was freed */
    pthread_mutex_unlock(&fixture->store.mutex);
    wait_for_applied(fixture, 100);
    sr_applier_stop(fixture->applier);
    assert_int_equal(atomic_load(&fixture->failures), 0);
    assert_int_equal(fixture->store.durable, 100);
}

/* The entries that do not fit stay in the Raft log. */
static void a_full_disk_does_not_block_a_stop(void **state)
{
    struct fixture *fixture = *state;
    pthread_mutex_lock(&fixture->store.mutex);
    fixture->store.flush_status = SR_NO_SPACE;
    pthread_mutex_unlock(&fixture->store.mutex);
    post(fixture, 1, 100);
    sr_applier_stop(fixture->applier);
    assert_int_equal(atomic_load(&fixture->failures), 0);
    assert_int_equal(fixture->store.applied, 10);
    assert_int_equal(fixture->store.durable, 0);
}

static void a_failed_apply_is_reported_once_and_stops_the_applier(void **state)
{
    struct fixture *fixture = *state;
    fixture->store.fail_apply_at = 5;
    post(fixture, 1, 50);
    sr_applier_stop(fixture->applier);
    assert_int_equal(atomic_load(&fixture->failures), 1);
    assert_int_equal(fixture->store.applied, 4);
}

static void a_failed_flush_is_reported_once(void **state)
{
    struct fixture *fixture = *state;
    pthread_mutex_lock(&fixture->store.mutex);
    fixture->store.flush_status = SR_IO;
    pthread_mutex_unlock(&fixture->store.mutex);
    post(fixture, 1, 100);
    pthread_mutex_lock(&fixture->store.mutex);
    while (atomic_load(&fixture->failures) == 0) {
        pthread_cond_wait(&fixture->store.changed, &fixture->store.mutex);
    }
    pthread_mutex_unlock(&fixture->store.mutex);
    sr_applier_stop(fixture->applier);
    assert_int_equal(atomic_load(&fixture->failures), 1);
    assert_int_equal(fixture->store.durable, 0);
}

/* ---- Pacing ---- */

/* Compacts 50,000 events while entries arrive faster than they are flushed. */
static void compact_during_writes(struct fixture *fixture, unsigned with_load, int64_t in_use_bytes)
{
    struct sr_store *store = &fixture->store;
    atomic_store(&client_load, with_load);
    sr_gauge_set(&store->metrics.in_use_bytes, in_use_bytes);
    /* Entry 21 waits for a flush, and entry 41 for one that began after these settings. */
    uint64_t last = 50;
    post(fixture, 1, last);
    wait_for_applied(fixture, last);
    pthread_mutex_lock(&store->mutex);
    store->to_compact = 50000;
    pthread_mutex_unlock(&store->mutex);
    for (; sr_store_compaction_pending(store); last += 50) {
        post(fixture, last + 1, last + 50);
        wait_for_applied(fixture, last);
    }
    sr_applier_stop(fixture->applier);
    assert_int_equal(store->durable, last);
}

static void under_load_compaction_is_paced_and_finishes(void **state)
{
    struct fixture *fixture = *state;
    compact_during_writes(fixture, 500, 700);
    assert_true(fixture->store.paced_batches > 5);
    assert_int_equal(fixture->store.unpaced_batches, 0);
}

static void without_load_compaction_is_not_paced(void **state)
{
    struct fixture *fixture = *state;
    compact_during_writes(fixture, 5, 700);
    assert_int_equal(fixture->store.unpaced_batches, 5);
}

static void compaction_is_not_paced_when_space_is_short(void **state)
{
    struct fixture *fixture = *state;
    compact_during_writes(fixture, 500, 800);
    assert_int_equal(fixture->store.unpaced_batches, 5);
}

/* Runs batches on a disk that needs @event_ns for each event. Returns the size of the next one. */
static size_t settled_batch(struct sr_compaction_pacer *pacer, uint64_t event_ns)
{
    for (int i = 0; i < 30; i++) {
        uint64_t start_ns = pacer->due_ns;
        uint64_t end_ns = start_ns + sr_compaction_pacer_events(pacer, start_ns) * event_ns;
        sr_compaction_pacer_record(pacer, start_ns, end_ns, true);
        assert_int_equal(sr_compaction_pacer_events(pacer, end_ns), 0);
        assert_true(pacer->due_ns - end_ns <= (end_ns - start_ns) / 2); /* it never starves */
    }
    return sr_compaction_pacer_events(pacer, pacer->due_ns);
}

static void the_pacer_adapts_batches_to_the_disk(void **state)
{
    (void)state;
    struct sr_compaction_pacer pacer = {0};
    assert_in_range(settled_batch(&pacer, SR_PACER_BATCH_NS / 2000), 1990, 2010);
    assert_int_equal(settled_batch(&pacer, 1000), SR_COMPACTION_BATCH_EVENTS);
    assert_int_equal(settled_batch(&pacer, SR_PACER_BATCH_NS / 10), SR_PACER_EVENTS_MIN);

    /* The short last batch of a compaction proves nothing about the disk. */
    sr_compaction_pacer_record(&pacer, 0, 1000, false);
    assert_int_equal(sr_compaction_pacer_events(&pacer, pacer.due_ns), SR_PACER_EVENTS_MIN);
    /* Nor is an hour's stall followed by a long pause. */
    uint64_t hour_ns = UINT64_C(3600000000000);
    sr_compaction_pacer_record(&pacer, 0, hour_ns, true);
    assert_true(sr_compaction_pacer_events(&pacer, hour_ns + SR_PACER_BATCH_NS) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_requested_flush_runs_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_membership_change_is_flushed_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(entries_are_applied_in_order_and_results_delivered, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(outcomes_of_other_nodes_are_not_delivered, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_holds_entries_back_and_loses_none, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_does_not_block_a_stop, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_apply_is_reported_once_and_stops_the_applier,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_failed_flush_is_reported_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(under_load_compaction_is_paced_and_finishes, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(without_load_compaction_is_not_paced, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compaction_is_not_paced_when_space_is_short, set_up,
                                        tear_down),
        cmocka_unit_test(the_pacer_adapts_batches_to_the_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
