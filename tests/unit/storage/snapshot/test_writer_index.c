/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the index by key of a staged state: that it is written once, and that it is complete after
 * interruptions. Finishing compares the index with the records, and so does the scrub.
 */
#include "storage/mvcc/scrub.h"
#include "storage/snapshot/writer_impl.h"
#include "tests/unit/storage/archive_fixture.h"

#define VERSIONS 4000

/* Writes several chunks of versions, in no order of their keys. Some keys have two versions, and
 * some are prefixes of others. */
static void fill(struct fixture *source, bool has_long_keys)
{
    char key[1200];
    char value[700] = {0};
    memset(value, 'v', sizeof(value) - 1);
    for (int i = 0; i < VERSIONS; i++) {
        int number = i * 7919 % 3001;
        (void)snprintf(key, sizeof(key), "k%-*d", has_long_keys && number % 50 == 0 ? 1000 : 1,
                       number);
        (void)apply(source, put_text(key, value));
        commands_reset();
    }
    fixture_flush(source);
}

static struct sr_snapshot_writer *open_writer(const struct fixture *target)
{
    struct sr_snapshot_writer_options options = {.dir = target->dir,
                                                 .keyring = target->keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER,
                                                 .staged_entries_max = 100,
                                                 .staged_bytes_max = 32768,
                                                 .defers_sync = true};
    struct sr_snapshot_writer *writer = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    return writer;
}

/* Continues the transfer until its end, or until @versions are durable. */
static void transfer(struct fixture *source, struct sr_snapshot_writer *writer, uint64_t versions)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    fixture_ok(sr_snapshot_reader_seek(reader, &writer->durable, &err), &err);
    while (!chunk.last && writer->durable.versions < versions) {
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
    }
    sr_snapshot_reader_close(reader);
}

static MDB_stat index_stat(const struct sr_store *store)
{
    MDB_txn *txn = NULL;
    MDB_stat stat = {0};
    assert_int_equal(mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn), 0);
    assert_int_equal(mdb_stat(txn, store->lmdb.idx, &stat), 0);
    mdb_txn_abort(txn);
    return stat;
}

static void finish(struct fixture *source, struct fixture *target,
                   struct sr_snapshot_writer *writer)
{
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    sr_snapshot_writer_close(writer);
    fixture_open(target);
    fixture_ok(sr_scrub_all(target->store, &err), &err);
    archive_check_same_at(source, target, VERSIONS / 2);
    archive_check_same_at(source, target, VERSIONS);
}

static void the_index_is_written_once_into_full_pages(void **state)
{
    struct fixture target;
    fill(*state, false);
    fixture_init(&target);
    struct sr_snapshot_writer *writer = open_writer(&target);
    transfer(*state, writer, UINT64_MAX);
    assert_int_equal(index_stat(writer->store).ms_entries, 0);
    assert_int_equal(sr_index_buffer_count(&writer->store->index_buffer), 0);
    finish(*state, &target, writer);
    /* A row takes about 80 bytes. Random inserts would leave a third of each page empty. */
    MDB_stat stat = index_stat(target.store);
    assert_in_range(stat.ms_leaf_pages, 1, VERSIONS * 88 / stat.ms_psize + 1);
    fixture_close(&target);
}

static void stop_near_the_end(void *stopping, enum sr_staging_phase phase, double fraction)
{
    assert_int_equal(phase, SR_STAGING_KEY_INDEX);
    atomic_store((atomic_bool *)stopping, fraction > 0.99); /* among the long keys */
}

static void an_interrupted_transfer_and_build_lose_no_row(void **state)
{
    struct fixture target;
    struct sr_err err = {0};
    atomic_bool stopping = false;
    fill(*state, true);
    fixture_init(&target);
    struct sr_snapshot_writer *writer = open_writer(&target);
    transfer(*state, writer, 1);
    assert_in_range(writer->durable.versions, 1, VERSIONS / 2);
    sr_snapshot_writer_close(writer);

    /* Loading the staged headers would take memory without a bound. */
    writer = open_writer(&target);
    assert_int_equal(sr_index_buffer_count(&writer->store->index_buffer), 0);
    transfer(*state, writer, UINT64_MAX);
    writer->stopping = &stopping;
    writer->progress = (struct sr_staging_progress){stop_near_the_end, &stopping};
    assert_int_equal(sr_snapshot_writer_finish(writer, &err), SR_CLOSED);
    assert_true(writer->store->lmdb.digests.sums[SR_DIGEST_LINK_COUNT] > 0);
    sr_snapshot_writer_close(writer);

    finish(*state, &target, open_writer(&target));
    fixture_close(&target);
}

static bool count_bytes(void *total, size_t bytes)
{
    *(size_t *)total += bytes;
    return true;
}

static void shared_links_are_throttled_only_once(void **state)
{
    enum { KEYS = 300, KEY_BYTES = 1000 };
    struct fixture target;
    struct sr_err err = {0};
    char key[KEY_BYTES + 1];
    size_t total = 0;
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%0*d", KEY_BYTES, i);
        (void)apply(*state, put_text(key, "v"));
        commands_reset();
    }
    fixture_flush(*state);
    fixture_init(&target);
    struct sr_snapshot_writer *writer = open_writer(&target);
    transfer(*state, writer, UINT64_MAX);
    writer->options.throttle = count_bytes;
    writer->options.arg = &total;
    fixture_ok(sr_snapshot_writer_build_index(writer, &err), &err);
    /* The rows count once, and so does each further pass of the small sorter. */
    assert_in_range(total, KEYS * KEY_BYTES, 5 * KEYS * KEY_BYTES);
    sr_snapshot_writer_close(writer);
    fixture_close(&target);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(the_index_is_written_once_into_full_pages),
        commands_test(an_interrupted_transfer_and_build_lose_no_row),
        commands_test(shared_links_are_throttled_only_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
