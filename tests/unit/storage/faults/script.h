/* SPDX-License-Identifier: Apache-2.0
 *
 * Test fixture: a short Raft log that uses every table of a store, and a reference store that has
 * applied it without faults.
 */
#ifndef SR_TESTS_UNIT_STORAGE_FAULTS_SCRIPT_H
#define SR_TESTS_UNIT_STORAGE_FAULTS_SCRIPT_H

#include "storage/mvcc/scrub.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/state.h"
#include "tests/unit/storage/audit_commands.h"
#include "tests/unit/storage/faults/inject.h"
#include "tests/unit/storage/random_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define SCRIPT_ENTRIES_MAX 100
#define SCRIPT_LEASE       9 /* has keys at the end */
#define SCRIPT_START_MS    UINT64_C(1700000000000)

static struct {
    struct fixture reference;
    struct sr_buf entries[SCRIPT_ENTRIES_MAX]; /* the entry with index i + 1 */
    struct sr_buf results[SCRIPT_ENTRIES_MAX]; /* as entry_result returns them */
    size_t count;
    size_t early, late; /* two indexes with no compaction or erasure between them */
} script;

/* Fails the test with the name of the function that was made to fail. */
#define assert_despite_fault(condition, err)                                                       \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fail_msg("after %s failed: not %s: %s", fault_function(), #condition, (err)->text);    \
        }                                                                                          \
    } while (0)

static inline bool is_disk_failure(int status)
{
    return status == SR_IO || status == SR_CORRUPT;
}

/* Returns whether @actual equals @expected, and closes @actual. */
static inline bool consume_equal(struct sr_buf actual, const struct sr_buf *expected)
{
    bool is_equal = sr_bytes_compare((struct sr_bytes){actual.data, actual.size},
                                     (struct sr_bytes){expected->data, expected->size}) == 0;
    sr_buf_close(&actual);
    return is_equal;
}

/* Returns the outcome of the last entry, and the state hash and the audit head after it. */
static inline struct sr_buf entry_result(struct fixture *fixture)
{
    struct sr_buf result = {0};
    assert_int_equal(outcomes.count, 1);
    sr_buf_append_u32(&result, outcomes.list[0].error);
    sr_buf_append_u64(&result, (uint64_t)outcomes.list[0].revision);
    sr_buf_append(&result, outcomes.list[0].body.data, outcomes.list[0].body.size);
    sr_buf_append(&result, fixture->store->apply.hash, sizeof(fixture->store->apply.hash));
    sr_buf_append(&result, &fixture->store->apply.audit.head, sizeof(struct sr_audit_link));
    return result;
}

/* Appends the snapshot of @store, which is all of its replicated state, to @out. */
static inline int read_snapshot(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    int status = sr_snapshot_reader_open(store, &reader, err);
    while (status == SR_OK && !chunk.last) {
        status = sr_snapshot_reader_next(reader, &chunk, err);
        sr_buf_append(out, chunk.data.data, status == SR_OK ? chunk.data.size : 0);
    }
    sr_snapshot_reader_close(reader);
    return status;
}

static inline struct sr_buf snapshot_of(struct fixture *fixture)
{
    struct sr_buf snapshot = {0};
    struct sr_err err = {0};
    fixture_ok(read_snapshot(fixture->store, &snapshot, &err), &err);
    return snapshot;
}

/* Asserts that the files of @fixture are intact, and hold the same state as those of @expected. */
static inline void assert_same_state(struct fixture *fixture, struct fixture *expected)
{
    struct sr_err err = {0};
    fixture_reopen(fixture);
    fixture_ok(sr_scrub_all(fixture->store, &err), &err);
    struct sr_buf snapshot = snapshot_of(expected);
    assert_true(consume_equal(snapshot_of(fixture), &snapshot));
    sr_buf_close(&snapshot);
}

/* Creates a store whose index buffer is so small that most reads reach LMDB. */
static inline void small_store_open(struct fixture *fixture)
{
    fixture_init(fixture);
    fixture->options.index_buffer_entries_max = 2;
    fixture->options.map_bytes = (size_t)64 << 20;
    fixture_open(fixture);
}

static inline void store_remove(struct fixture *fixture)
{
    sr_store_close(fixture->store);
    sr_keyring_close(fixture->keyring);
    assert_int_equal(sr_tree_remove(fixture->dir, NULL), SR_OK);
}

/* ---- The log ---- */

static inline void script_add_any(Strongroom__Command *command)
{
    struct sr_err err = {0};
    assert_true(script.count < SCRIPT_ENTRIES_MAX);
    command->wall_ms = SCRIPT_START_MS + 1000 * script.count;
    batch_add(&script.entries[script.count], command);
    fixture_ok(apply_batch(&script.reference, &script.entries[script.count], &err), &err);
    script.results[script.count++] = entry_result(&script.reference);
}

/* Adds a command that must succeed. */
static inline void script_add(const Strongroom__Command *command)
{
    Strongroom__Command copy = *command;
    script_add_any(&copy);
    assert_int_equal(outcomes.list[0].error, SR_API_NONE);
}

static inline const char *repeated(char letter, size_t count, char last)
{
    char *text = memset(commands_alloc(count + 2), letter, count);
    text[count] = last;
    return text;
}

static inline void script_add_subjects(void)
{
    struct fixture *reference = &script.reference;
    script_add(
        policy_apply(NULL, "audit.enabled=true erasure.subjects[0]=p/*/ erasure.grace_period=0"));
    script_add(encrypted(reference, put_text("p/1/", "v")));
    script_add(encrypted(reference, put_text("p/2/", "v")));
    script_add(encrypted(reference, with_id(swap("p/1/", "v", "p/3/"), 101)));
    script_add(erase("p/1/"));
    script_add(encrypted(reference, put_text("p/4/", "v")));
}

/* Keys that need links in the index, and a value of several chunks. */
static inline void script_add_large(void)
{
    const size_t size = 2 * SR_SHORT_NAME_BYTES_MAX;
    script_add(grant(SCRIPT_LEASE, 60));
    script_add(grant(SCRIPT_LEASE + 1, 60));
    script_add(under_lease(put_text(repeated('l', size, '1'), "v"), SCRIPT_LEASE));
    script_add(under_lease(put_text(repeated('m', size, '2'), "v"), SCRIPT_LEASE + 1));
    script_add(under_lease(put_text("large", repeated('v', 9000, '1')), SCRIPT_LEASE + 1));
    script_add(under_lease(put_text("large", repeated('v', 9000, '2')), SCRIPT_LEASE));
    script_add(under_lease(put_text("leased", "v"), SCRIPT_LEASE + 1));
}

static inline void script_add_random(uint64_t seed, int count)
{
    random_leases = true;
    for (int i = 0; i < count; i++) {
        script_add_any(random_command(&seed, sr_store_revision(script.reference.store)));
    }
}

/* Each of these reads what earlier entries have written. */
static inline void script_add_readers(void)
{
    Strongroom__Command *replace = with_id(put_text("large", repeated('v', 9000, '3')), 102);
    replace->put->prev_kv = replace->put->ignore_lease = true;
    script_add(replace);
    script_add(revoke_lease(SCRIPT_LEASE + 1));
    script_add(txn(then(txn_request(), op_range(range_request("a", "z")))));
    script_add(replace); /* a retry */
    script_add(erase("p/2/"));
}

static inline int script_setup(void **state)
{
    (void)state;
    small_store_open(&script.reference);
    script_add(put_text("first", "v"));
    script_add(init_backup(7));
    script_add(policy_init("audit.enabled=true erasure.grace_period=0"));
    script_add_random(0x5eed, 20);
    script_add_subjects();
    script.early = script.count;
    script_add_large();
    script.late = script.count;
    script_add_readers();
    script_add(put_text("first", "w"));
    script_add(compact(sr_store_revision(script.reference.store)));
    script_add(del(delete_request("first", "")));
    script_add(under_lease(put_text("last", "v"), SCRIPT_LEASE));
    script_add(with_id(put_text("last", "w"), 103));
    fixture_finish_compaction(&script.reference);
    return 0;
}

static inline int script_teardown(void **state)
{
    (void)state;
    for (size_t i = 0; i < script.count; i++) {
        sr_buf_close(&script.entries[i]);
        sr_buf_close(&script.results[i]);
    }
    store_remove(&script.reference);
    commands_reset();
    return 0;
}

/* Applies the entries that @fixture lacks, up to @index, and checks their results. */
static inline void script_replay(struct fixture *fixture, size_t index)
{
    struct sr_err err = {0};
    for (size_t i = sr_store_applied_index(fixture->store); i < index; i++) {
        fixture_ok(apply_batch(fixture, &script.entries[i], &err), &err);
        assert_despite_fault(consume_equal(entry_result(fixture), &script.results[i]), &err);
    }
}

#endif
