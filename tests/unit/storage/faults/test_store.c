/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests apply, flush, and open with each of their disk accesses failing in turn. A full disk delays
 * a flush. Any other failure stops the store (P7). Neither changes the state that a replay of the
 * Raft log reaches (P1, P5).
 */
#include "storage/state/state.h"
#include "tests/unit/storage/faults/script.h"

#define FLUSH_EVERY 4 /* entries */

static void assert_store_failed(struct fixture *fixture, int status, struct sr_err *err)
{
    struct sr_view *view = NULL;
    uint64_t next = sr_store_applied_index(fixture->store) + 1;
    assert_despite_fault(is_disk_failure(status), err);
    assert_despite_fault(sr_store_failure(fixture->store, NULL) == status, err);
    assert_int_equal(sr_view_open(fixture->store, &view, err), status);
    assert_int_equal(sr_store_apply_empty(fixture->store, next, COMMANDS_TERM, err), status);
    assert_int_equal(sr_store_flush(fixture->store, err), status);
}

/* A read error that apply took for a missing key would make this node diverge. */
static void a_failed_read_during_apply_publishes_nothing(void **state)
{
    (void)state;
    struct fixture fixture;
    struct sr_err err = {0};
    unsigned failures = 0;
    small_store_open(&fixture);
    for (size_t i = 0; i < script.count; i++) {
        for (unsigned nth = 1;; nth++) {
            fixture_reopen(&fixture);
            fault_arm(FAULT_DISK, nth);
            int status = apply_batch(&fixture, &script.entries[i], &err);
            bool has_fired = fault_disarm();
            if (status == SR_OK) {
                assert_despite_fault(consume_equal(entry_result(&fixture), &script.results[i]),
                                     &err);
            } else {
                assert_int_equal(outcomes.count, 0);
                assert_int_equal(sr_store_applied_index(fixture.store), i);
                assert_store_failed(&fixture, status, &err);
                failures++;
            }
            if (!has_fired) {
                break;
            }
        }
        fixture_flush(&fixture);
    }
    assert_true(failures > script.count);
    assert_same_state(&fixture, &script.reference);
    store_remove(&fixture);
}

/* Flushes the entries up to @index with each call failing in turn. Returns the number of
 * failures. */
static unsigned flush_with_faults(struct fixture *fixture, enum fault fault, size_t index)
{
    struct sr_err err = {0};
    unsigned failures = 0;
    for (unsigned nth = 1;; nth++) {
        script_replay(fixture, index);
        (void)sr_store_freeze(fixture->store, true);
        fault_arm(fault, nth);
        int status = sr_store_flush(fixture->store, &err);
        if (!fault_disarm()) {
            fixture_ok(status, &err);
            assert_int_equal(sr_store_durable_index(fixture->store), index);
            return failures;
        }
        failures += status != SR_OK;
        if (status != SR_OK && fault == FAULT_FULL) {
            assert_despite_fault(status == SR_NO_SPACE, &err);
            assert_int_equal(sr_store_failure(fixture->store, NULL), SR_OK);
            assert_false(sr_store_has_space(fixture->store));
        } else if (status != SR_OK) {
            uint64_t durable = sr_store_durable_index(fixture->store);
            assert_store_failed(fixture, status, &err);
            fixture_reopen(fixture);
            assert_int_equal(sr_store_applied_index(fixture->store), durable);
        }
    }
}

static void run_script_with_flush_faults(enum fault fault)
{
    struct fixture fixture;
    unsigned failures = 0;
    small_store_open(&fixture);
    for (size_t index = FLUSH_EVERY; index < script.count; index += FLUSH_EVERY) {
        failures += flush_with_faults(&fixture, fault, index);
    }
    do {
        failures += flush_with_faults(&fixture, fault, script.count);
        /* Compaction waits for the index buffer, which starts over after each restart. */
        while (fixture.store->index_buffer.indexed < fixture.store->compaction.target) {
            struct sr_err err = {0};
            fixture_ok(sr_store_flush_part(fixture.store, true, 1, &err), &err);
        }
    } while (sr_store_compaction_pending(fixture.store));
    assert_true(failures > script.count);
    assert_true(sr_store_has_space(fixture.store));
    assert_true(sr_subjects_are_destroyed(fixture.store->subjects,
                                          script.reference.store->apply.subjects.epoch));
    assert_same_state(&fixture, &script.reference);
    store_remove(&fixture);
}

static void a_flush_on_a_full_disk_can_be_retried(void **state)
{
    (void)state;
    run_script_with_flush_faults(FAULT_FULL);
}

static void a_failed_flush_stops_the_store_and_a_replay_recovers(void **state)
{
    (void)state;
    run_script_with_flush_faults(FAULT_DISK);
}

static void a_failed_open_leaves_the_state_intact(void **state)
{
    (void)state;
    struct fixture fixture;
    struct sr_err err = {0};
    struct sr_buf expected = snapshot_of(&script.reference);
    unsigned failures = 0;
    small_store_open(&fixture);
    script_replay(&fixture, script.count);
    fixture_finish_compaction(&fixture);
    bool has_fired = true;
    for (unsigned nth = 1; has_fired; nth = fault_after(nth)) {
        sr_store_close(fixture.store);
        fixture.store = NULL;
        fault_arm(FAULT_DISK, nth);
        int status = sr_store_open(&fixture.options, &fixture.store, &err);
        has_fired = fault_disarm();
        if (status == SR_OK) {
            assert_despite_fault(consume_equal(snapshot_of(&fixture), &expected), &err);
            continue;
        }
        /* The first value that is decrypted tests the keyring. */
        assert_despite_fault(has_fired && (is_disk_failure(status) || status == SR_KEY), &err);
        assert_null(fixture.store);
        failures++;
    }
    assert_true(failures > 0);
    assert_same_state(&fixture, &script.reference);
    sr_buf_close(&expected);
    store_remove(&fixture);
}

static void a_store_can_be_created_after_a_failed_attempt(void **state)
{
    (void)state;
    struct sr_err err = {0};
    unsigned failures = 0;
    bool has_fired = true;
    for (unsigned nth = 1; has_fired; nth++) {
        struct fixture fixture;
        fixture_init(&fixture);
        fault_arm(FAULT_FULL, nth);
        int status = sr_store_open(&fixture.options, &fixture.store, &err);
        has_fired = fault_disarm();
        assert_despite_fault(status == (has_fired ? SR_NO_SPACE : SR_OK), &err);
        failures += has_fired;
        fixture_reopen(&fixture);
        script_replay(&fixture, 1);
        store_remove(&fixture);
    }
    assert_true(failures > 0);
}

/* Data that was encrypted with a key that is not in the file would be lost at the next start. */
static void a_key_that_was_not_stored_is_not_used(void **state)
{
    (void)state;
    struct fixture fixture;
    struct sr_master_keys keys = {.count = 1};
    struct sr_err err = {0};
    memcpy(keys.keys[0], fixture_master_key, SR_KEY_BYTES);
    small_store_open(&fixture);
    uint32_t active = sr_keyring_active_id(fixture.keyring);
    int status = SR_NO_SPACE;
    unsigned nth = 1;
    for (; status != SR_OK; nth++) {
        fault_arm(FAULT_FULL, nth);
        status = sr_keyring_change(fixture.keyring, fixture.keyring_path, &keys, SR_KEYRING_ROTATE,
                                   &err);
        (void)fault_disarm();
        assert_despite_fault(status == SR_OK || status == SR_NO_SPACE, &err);
        assert_int_equal(sr_keyring_active_id(fixture.keyring), active + (status == SR_OK));
        fixture_ok(sr_keyring_verify_file(fixture.keyring, fixture.keyring_path, &err), &err);
        script_replay(&fixture, nth);
        fixture_flush(&fixture);

        struct sr_store_options restarted = fixture.options;
        struct sr_keyring *stored = NULL;
        fixture_ok(sr_keyring_open(fixture.keyring_path, fixture_master_key, FIXTURE_CLUSTER,
                                   FIXTURE_MEMBER, &stored, &err),
                   &err);
        restarted.keyring = stored;
        sr_store_close(fixture.store);
        fixture_ok(sr_store_open(&restarted, &fixture.store, &err), &err);
        fixture_ok(sr_scrub_all(fixture.store, &err), &err);
        fixture_reopen(&fixture);
        sr_keyring_close(stored);
    }
    assert_true(nth > 4); /* the file's sync, the rename, and the directory's sync have failed */
    store_remove(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_read_during_apply_publishes_nothing),
        cmocka_unit_test(a_flush_on_a_full_disk_can_be_retried),
        cmocka_unit_test(a_failed_flush_stops_the_store_and_a_replay_recovers),
        cmocka_unit_test(a_failed_open_leaves_the_state_intact),
        cmocka_unit_test(a_store_can_be_created_after_a_failed_attempt),
        cmocka_unit_test(a_key_that_was_not_stored_is_not_used),
    };
    return cmocka_run_group_tests(tests, script_setup, script_teardown);
}
