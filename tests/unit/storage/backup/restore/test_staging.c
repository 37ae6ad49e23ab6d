/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a store restored from archives matches the source at the latest revision, at any
 * earlier revision, and at any time, regardless of compactions. Archives that do not continue the
 * chain are rejected.
 */
#include "storage/backup/restore/staging_impl.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/state/audit/audit_offline.h"
#include "storage/state/state.h"
#include "tests/unit/storage/archive_fixture.h"
#include "tests/unit/storage/cluster_commands.h"

#define LINKS_MAX 32

/* Archives of one store, in order: the first is full. */
struct chain {
    struct sr_buf archives[LINKS_MAX];
    struct sr_archive_info infos[LINKS_MAX];
    size_t count;
};

static void chain_add_full(struct chain *chain, struct fixture *source)
{
    chain->archives[chain->count] = archive_full(source, &chain->infos[chain->count]);
    chain->count++;
}

static void chain_add_incremental(struct chain *chain, struct fixture *source, int64_t since)
{
    chain->archives[chain->count] =
        archive_incremental(source, since, 0, &chain->infos[chain->count]);
    chain->count++;
}

static void chain_close(struct chain *chain)
{
    for (size_t i = 0; i < chain->count; i++) {
        sr_buf_close(&chain->archives[i]);
    }
}

static void chain_stage(const struct chain *chain, struct sr_staged *staged)
{
    struct sr_err err = {0};

    for (size_t i = 0; i < chain->count && !sr_staged_is_complete(staged); i++) {
        fixture_ok(archive_stage(staged, &chain->archives[i], &err), &err);
    }
}

/* Restores @chain into @target with @options. */
static struct sr_staged_result restore(const struct chain *chain, struct fixture *target,
                                       const struct sr_staged_options *options)
{
    struct sr_staged *staged = archive_staged(options);

    chain_stage(chain, staged);
    return archive_finish(staged, target);
}

static void check_hash(struct fixture *a, struct fixture *b)
{
    uint8_t in_a[32];
    uint8_t in_b[32];
    int64_t revision;
    uint64_t index;

    sr_store_state_hash(a->store, in_a, &revision, &index);
    sr_store_state_hash(b->store, in_b, &revision, &index);
    assert_memory_equal(in_a, in_b, sizeof(in_a));
}

/* ---- Restored content ---- */

static void a_full_archive_restores_the_state(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    struct sr_store_point point;
    archive_fill(source, 1, 300);
    chain_add_full(&chain, source);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged_result result = restore(&chain, &target, &options);
    assert_int_equal(result.revision, sr_store_revision(source->store));
    assert_int_equal(result.versions, chain.infos[0].versions);
    assert_int_equal(result.requests, chain.infos[0].requests);
    assert_true(result.state_hash_is_original);
    archive_check_same(source, &target, 1, result.revision);
    check_hash(source, &target);
    sr_store_point(target.store, &point);
    assert_int_equal(point.configuration_index, point.index);
    assert_memory_equal(point.configuration.data, "one alone", 9);
    sr_buf_close(&point.configuration);
    fixture_close(&target);
    chain_close(&chain);
}

/* Skips ahead as a takeover does, and returns the new revision. */
static int64_t take_over(struct fixture *source)
{
    struct sr_err err = {0};
    fixture_ok(sr_store_skip_offline(source->store, 0, 0, &err), &err);
    return sr_store_revision(source->store);
}

/* The first archive has a gap in its middle and at its end, and the second has only a gap. The
 * third overlaps both. */
static void incrementals_pass_the_gaps_of_takeovers(void **state)
{
    struct fixture *source = *state;
    struct chain chain = {0};
    archive_fill(source, 2, 20);
    int64_t start = sr_store_revision(source->store);
    chain_add_full(&chain, source);
    archive_fill(source, 3, 20);
    int64_t fork = sr_store_revision(source->store);
    int64_t first = take_over(source);
    archive_fill(source, 4, 20);
    int64_t second = take_over(source);
    chain_add_incremental(&chain, source, start);
    int64_t third = take_over(source);
    chain_add_incremental(&chain, source, second);
    archive_fill(source, 5, 20);
    chain_add_incremental(&chain, source, start);

    const int64_t bounds[] = {fork,   first, first + 1,
                              second, third, sr_store_revision(source->store)};
    for (size_t i = 0; i < sizeof(bounds) / sizeof(bounds[0]); i++) {
        struct fixture target;
        fixture_init(&target);
        struct sr_staged_options options = archive_staged_options(&target);
        options.until_revision = bounds[i];
        struct sr_staged_result result = restore(&chain, &target, &options);
        assert_int_equal(result.revision, bounds[i]);
        assert_int_equal(result.state_hash_is_original, bounds[i] >= second);
        assert_int_equal(sr_timeline_skips(&target.store->apply.timeline, fork + 1),
                         bounds[i] > fork);
        archive_check_same(source, &target, bounds[i], bounds[i]);
        fixture_close(&target);
    }
    chain_close(&chain);
}

/* Uses many incremental archives with compactions in between. The first one overlaps the full
 * archive. */
static void incrementals_restore_the_latest_state(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    archive_fill(source, 2, 40);
    int64_t since = sr_store_revision(source->store);
    archive_fill(source, 3, 20);
    chain_add_full(&chain, source);
    for (uint64_t seed = 4; seed < 20; seed++) {
        archive_fill(source, seed, 25);
        sr_store_keep_after(source->store, since);
        if (seed % 3 == 0) {
            (void)apply(source, compact(sr_store_revision(source->store) - 5));
        }
        fixture_finish_compaction(source);
        chain_add_incremental(&chain, source, since);
        since = chain.infos[chain.count - 1].header.revision;
        assert_int_equal(since, sr_store_revision(source->store));
    }
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged_result result = restore(&chain, &target, &options);
    assert_int_equal(result.revision, since);
    assert_int_equal(result.index, sr_store_applied_index(source->store));
    assert_int_equal(result.compact_revision, sr_store_compact_revision(source->store));
    assert_true(result.compact_revision > 1);
    assert_true(result.state_hash_is_original);
    check_hash(source, &target);
    archive_check_same(source, &target, 1, result.revision);
    /* Compaction removes the same versions from both stores. */
    sr_store_keep_after(source->store, INT64_MAX);
    for (int i = 0; i < 2; i++) {
        struct fixture *fixture = i == 0 ? source : &target;
        (void)apply(fixture, put_text("one", "more"));
        fixture_finish_compaction(fixture);
        while (sr_compaction_is_pending(&fixture->store->compaction)) {
            (void)apply(fixture, put_text("one", "more"));
            fixture_finish_compaction(fixture);
        }
    }
    archive_check_same(source, &target, 1, since + 1);
    fixture_close(&target);
    chain_close(&chain);
}

/* A request that is retried after the restore gets its original result. */
static void deduplication_entries_are_restored(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    for (uint64_t i = 1; i <= 10; i++) {
        (void)apply(source, with_id(put_text("counted", "once"), i));
    }
    fixture_flush(source);
    chain_add_full(&chain, source);
    for (uint64_t i = 11; i <= 20; i++) {
        (void)apply(source, with_id(put_text("counted", "once"), i));
    }
    fixture_flush(source);
    chain_add_incremental(&chain, source, 3); /* overlaps the full archive */
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged_result result = restore(&chain, &target, &options);
    assert_int_equal(result.requests, 20);
    assert_int_equal(sr_requests_count(target.store), 20);
    for (uint64_t i = 1; i <= 20; i++) {
        assert_int_equal(applied(&target, with_id(put_text("counted", "once"), i)), i + 1);
    }
    assert_int_equal(sr_store_revision(target.store), result.revision);
    assert_string_equal(pair_of(&target, "counted"), "counted=once 2/21/20");
    assert_int_equal(applied(&target, with_id(put_text("counted", "once"), 21)), 22);
    fixture_close(&target);
    chain_close(&chain);
}

/* A write that changes nothing has the result revision before it, which is the last revision of the
 * previous archive. */
static void deduplication_entries_at_an_archive_boundary_are_restored(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    (void)apply(source, put_text("k", "1"));
    fixture_flush(source);
    chain_add_full(&chain, source);
    int64_t first = sr_store_revision(source->store);
    (void)apply(source, with_id(del(delete_request("later", "")), 1));
    (void)apply(source, put_text("k", "2"));
    fixture_flush(source);
    chain_add_incremental(&chain, source, first);
    int64_t second = sr_store_revision(source->store);
    (void)apply(source, with_id(del(delete_request("later", "")), 2));
    (void)apply(source, put_text("later", "kept"));
    fixture_flush(source);
    chain_add_incremental(&chain, source, second);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged_result result = restore(&chain, &target, &options);
    assert_int_equal(result.requests, 2);
    assert_int_equal(applied(&target, with_id(del(delete_request("later", "")), 1)), first);
    assert_int_equal(applied(&target, with_id(del(delete_request("later", "")), 2)), second);
    assert_string_equal(pair_of(&target, "later"), "later=kept 4/4/1");
    fixture_close(&target);
    chain_close(&chain);
}

/* The clock that expires request IDs continues from its value in the source. */
static void the_clock_of_request_ids_is_restored(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    Strongroom__MemberInfo *one = member(1, "a", true, 4);
    uint64_t date_ms = 1000000;
    uint64_t id = 0;
    (void)apply(source, init_members(1, &one));
    for (uint64_t part = 0; part < 2; part++) {
        while (id < (part + 1) * 5000) {
            Strongroom__Command *command = with_id(put_text("k", "v"), id++);
            command->wall_ms = date_ms += 5;
            (void)apply(source, command);
            sr_arena_reset(&commands_arena);
        }
        fixture_flush(source);
        if (part == 0) {
            chain_add_full(&chain, source);
        } else {
            chain_add_incremental(&chain, source, chain.infos[0].header.revision);
        }
    }
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged_result result = restore(&chain, &target, &options);
    assert_int_equal(result.requests, id);
    assert_int_equal(sr_requests_count(target.store), id);
    int64_t revision = sr_store_revision(target.store);
    assert_int_equal(applied(&target, with_id(put_text("k", "v"), 0)), 2);
    assert_int_equal(applied(&target, with_id(put_text("k", "v"), id - 1)), (int64_t)id + 1);
    assert_int_equal(applied(&target, with_id(put_text("k", "v"), id)), revision + 1);
    fixture_close(&target);
    chain_close(&chain);
}

static void a_deletion_is_not_lost_to_compaction(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    struct sr_err err = {0};
    (void)apply(source, put_text("gone", "1"));
    (void)apply(source, put_text("kept", "1"));
    fixture_flush(source);
    chain_add_full(&chain, source);
    int64_t since = sr_store_revision(source->store);
    (void)apply(source, del(delete_request("gone", "")));
    (void)apply(source, put_text("kept", "2"));
    (void)apply(source, put_text("kept", "3"));
    /* The versions are retained for the backup, although clients can no longer read them. */
    sr_store_keep_after(source->store, since);
    (void)apply(source, compact(sr_store_revision(source->store)));
    fixture_finish_compaction(source);
    chain_add_incremental(&chain, source, since);
    assert_int_equal(chain.infos[1].versions, 3);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    (void)restore(&chain, &target, &options);
    assert_string_equal(pair_of(&target, "gone"), "none");
    assert_string_equal(pair_of(&target, "kept"), "kept=3 3/6/3");
    /* Once they are no longer retained, compaction removes them and the backup fails with an
     * error. */
    sr_store_keep_after(source->store, INT64_MAX);
    (void)apply(source, put_text("one", "more"));
    fixture_finish_compaction(source);
    assert_int_equal(archive_incremental_fail(source, since, &err), SR_REJECTED);
    assert_non_null(strstr(err.text, "a compaction or a purge has removed required history"));
    assert_int_equal(sr_store_failure(source->store, &err), SR_OK);
    struct sr_archive_info info;
    struct sr_buf later = archive_incremental(source, 6, 0, &info);
    assert_int_equal(info.versions, 1);
    sr_buf_close(&later);
    fixture_close(&target);
    chain_close(&chain);
}

static void history_retained_for_backups_is_bounded(void **state)
{
    struct fixture *source = *state;
    archive_fill(source, 5, 150);
    assert_true(sr_store_revision(source->store) > 60);
    sr_store_keep_after(source->store, 10);
    (void)apply(source, compact(40));
    fixture_finish_compaction(source);
    assert_true(sr_compaction_is_pending(&source->store->compaction));
    assert_int_equal(source->store->compaction.cursor.revision, 11);
    source->store->keep_ns -= (SR_KEEP_MS_MAX + 1) * 1000000u; /* the retention request expires */
    (void)apply(source, put_text("k", "v"));
    fixture_finish_compaction(source);
    assert_false(sr_compaction_is_pending(&source->store->compaction));
    sr_store_keep_after(source->store, 45);
    (void)apply(source, compact(50));
    fixture_finish_compaction(source);
    assert_int_equal(source->store->compaction.cursor.revision, 46);
    atomic_store(&source->store->has_space, false);
    assert_int_equal(sr_pin_limit(source->store, 50), 50);
    atomic_store(&source->store->has_space, true);
    assert_int_equal(sr_pin_limit(source->store, 50), 45);
    assert_int_equal(sr_pin_limit(source->store, 45 + SR_KEEP_REVISIONS_MAX + 1),
                     45 + SR_KEEP_REVISIONS_MAX + 1);
}

/* ---- Restore points ---- */

static void restores_to_any_revision(void **state)
{
    struct fixture *source = *state;
    struct chain chain = {0};
    archive_fill(source, 6, 30);
    chain_add_full(&chain, source);
    int64_t first = sr_store_revision(source->store);
    for (uint64_t seed = 7; seed < 10; seed++) {
        archive_fill(source, seed, 15);
        chain_add_incremental(&chain, source, chain.infos[chain.count - 1].header.revision);
    }
    int64_t last = sr_store_revision(source->store);
    for (int64_t revision = first; revision <= last; revision++) {
        struct fixture target;
        fixture_init(&target);
        struct sr_staged_options options = archive_staged_options(&target);
        options.until_revision = revision;
        struct sr_staged_result result = restore(&chain, &target, &options);
        assert_int_equal(result.revision, revision);
        archive_check_same(source, &target, revision > 3 ? revision - 3 : 1, revision);
        assert_int_equal(applied(&target, put_text("it", "goes on")), revision + 1);
        commands_reset();
        fixture_close(&target);
    }
    chain_close(&chain);
}

/* At every restore point, each leased key has its lease. Otherwise the key would never expire. */
static void every_key_has_its_lease(void **state)
{
    struct fixture *source = *state;
    struct chain chain = {0};
    size_t with_lease = 0;
    random_leases = true;
    archive_fill(source, 21, 40);
    chain_add_full(&chain, source);
    int64_t first = sr_store_revision(source->store);
    for (uint64_t seed = 22; seed < 26; seed++) {
        archive_fill(source, seed, 40);
        chain_add_incremental(&chain, source, chain.infos[chain.count - 1].header.revision);
    }
    random_leases = false;
    for (int64_t revision = first; revision <= sr_store_revision(source->store); revision += 3) {
        struct fixture target;
        fixture_init(&target);
        struct sr_staged_options options = archive_staged_options(&target);
        options.until_revision = revision;
        (void)restore(&chain, &target, &options);
        Etcdserverpb__RangeRequest *request = range_request("a", "");
        request->range_end = no_end();
        Etcdserverpb__RangeResponse *all = read_range(&target, request);
        for (size_t i = 0; i < all->n_kvs; i++) {
            struct sr_lease lease;
            assert_true(all->kvs[i]->lease == 0 ||
                        sr_lease_find(target.store, all->kvs[i]->lease, &lease));
            with_lease += all->kvs[i]->lease != 0;
        }
        for (int64_t id = 1; id <= RANDOM_LEASES; id++) { /* and is deleted with it */
            (void)apply(&target, revoke_lease(id));
        }
        all = read_range(&target, request);
        for (size_t i = 0; i < all->n_kvs; i++) {
            assert_int_equal(all->kvs[i]->lease, 0);
        }
        commands_reset();
        fixture_close(&target);
    }
    assert_true(with_lease > 20);
    chain_close(&chain);
}

static void restores_to_any_time(void **state)
{
    struct fixture *source = *state;
    struct chain chain = {.count = 2};
    archive_fill(source, 11, 10);
    int64_t first = sr_store_revision(source->store);
    chain.archives[0] = archive_full(source, &chain.infos[0]);
    for (int i = 1; i <= 20; i++) {
        Strongroom__Command *command = put_text("k", "v");
        command->wall_ms = i <= 4 ? 1000 : i == 5 ? 2000 : i == 6 ? 4000 : i <= 10 ? 1500 : 4500;
        (void)apply(source, command);
    }
    fixture_flush(source);
    chain.archives[1] = archive_incremental(source, first, 0, &chain.infos[1]);
    static const struct {
        uint64_t until_ms;
        int64_t more;
        uint64_t time_ms;
    } cases[] = {{999, 0, 0},      {1000, 4, 1000},  {1999, 4, 1000},  {2000, 5, 2000},
                 {3999, 5, 2000},  {4000, 10, 4000}, {4499, 10, 4000}, {4500, 20, 4500},
                 {9999, 20, 4500}, {0, 20, 4500}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct fixture target;
        fixture_init(&target);
        struct sr_staged_options options = archive_staged_options(&target);
        options.until_ms = cases[i].until_ms;
        struct sr_staged_result result = restore(&chain, &target, &options);
        assert_int_equal(result.revision, first + cases[i].more);
        assert_int_equal(result.time_ms, cases[i].time_ms);
        assert_int_equal(result.state_hash_is_original, cases[i].more == 20 || cases[i].more == 0);
        archive_check_same_at(source, &target, result.revision);
        fixture_close(&target);
    }
    chain_close(&chain);
}

static void an_incremental_may_end_before_the_latest_revision(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {.count = 3};
    archive_fill(source, 12, 10);
    int64_t first = sr_store_revision(source->store);
    chain.archives[0] = archive_full(source, &chain.infos[0]);
    archive_fill(source, 13, 40);
    int64_t last = sr_store_revision(source->store);
    chain.archives[1] = archive_incremental(source, first, last - 7, &chain.infos[1]);
    assert_int_equal(chain.infos[1].header.revision, last - 7);
    chain.archives[2] = archive_incremental(source, last - 9, last, &chain.infos[2]);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged_result result = restore(&chain, &target, &options);
    assert_int_equal(result.revision, last);
    assert_true(result.state_hash_is_original);
    archive_check_same(source, &target, 1, last);
    fixture_close(&target);
    chain_close(&chain);
}

static void skipped_revisions_are_compacted(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    enum sr_api_error error;
    archive_fill(source, 14, 60);
    chain_add_full(&chain, source);
    archive_fill(source, 15, 60);
    chain_add_incremental(&chain, source, chain.infos[0].header.revision);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    options.skips_revisions = true;
    options.origin.time_ms = 1000;
    options.mark_compacted = true;
    struct sr_staged_result result = restore(&chain, &target, &options);
    int64_t last = sr_store_revision(source->store);
    assert_int_equal(result.revision, last);
    assert_int_equal(sr_store_revision(target.store), 1000000);
    assert_int_equal(sr_store_compact_revision(target.store), 1000000);
    struct sr_buf old = archive_dump(&target, last, &error);
    assert_int_equal(error, SR_API_COMPACTED);
    sr_buf_close(&old);
    assert_int_equal(applied(&target, put_text("new", "1")), 1000001);
    assert_non_null(strstr(pair_of(&target, "new"), "new=1 "));
    fixture_finish_compaction(&target); /* compacts what is superseded */
    fixture_reopen(&target);
    assert_int_equal(sr_store_revision(target.store), 1000001);
    /* The restored store can be backed up and restored in turn. */
    struct fixture again;
    struct chain second = {0};
    chain_add_full(&second, &target);
    (void)apply(&target, put_text("new", "2"));
    fixture_flush(&target);
    chain_add_incremental(&second, &target, 1000001);
    fixture_init(&again);
    struct sr_staged_options third = archive_staged_options(&again);
    third.from_cluster_id = ARCHIVE_NEW_CLUSTER;
    third.writer.cluster_id = ARCHIVE_NEW_CLUSTER;
    (void)restore(&second, &again, &third);
    archive_check_same_at(&target, &again, 0);
    fixture_close(&again);
    fixture_close(&target);
    chain_close(&second);
    chain_close(&chain);
}

/* ---- Rejections ---- */

static void assert_rejected(struct sr_staged *staged, const struct sr_buf *archive,
                            const char *text)
{
    struct sr_err err = {0};

    assert_int_equal(archive_stage(staged, archive, &err), SR_REJECTED);
    assert_string_equal(err.text, text);
}

static void archives_out_of_sequence_are_rejected(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    struct sr_err err = {0};
    struct sr_staged_result result;
    fixture_put(source, "k", "2");
    fixture_flush(source);
    chain_add_full(&chain, source);
    fixture_put(source, "k", "3");
    fixture_put(source, "k", "4");
    fixture_flush(source);
    chain_add_incremental(&chain, source, 2);
    chain_add_incremental(&chain, source, 3);
    chain_add_full(&chain, source);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged *staged = archive_staged(&options);
    assert_int_equal(sr_staged_finish(staged, &result, &err), SR_AGAIN);
    assert_rejected(staged, &chain.archives[1],
                    "stage an archive: an incremental backup needs a full one before it");
    fixture_ok(archive_stage(staged, &chain.archives[0], &err), &err);
    assert_rejected(staged, &chain.archives[3],
                    "stage an archive: a full backup is already staged");
    assert_rejected(
        staged, &chain.archives[2],
        "stage an archive: it starts after revision 3, but only 2 is staged: the changes in "
        "between "
        "are missing");
    fixture_ok(archive_stage(staged, &chain.archives[1], &err), &err);
    fixture_ok(archive_stage(staged, &chain.archives[2], &err), &err); /* nothing new */
    assert_int_equal(staged->state.revision, 4);
    result = archive_finish(staged, &target);
    assert_int_equal(result.revision, 4);
    assert_int_equal(result.versions, 3);
    fixture_close(&target);

    fixture_init(&target);
    options = archive_staged_options(&target);
    options.from_cluster_id++;
    staged = archive_staged(&options);
    assert_rejected(
        staged, &chain.archives[0],
        "stage an archive: it belongs to cluster 00000000000000c1, not to 00000000000000c2");
    sr_staged_close(staged);
    fixture_close(&target);

    fixture_init(&target);
    options = archive_staged_options(&target);
    options.until_revision = 3;
    staged = archive_staged(&options);
    assert_rejected(
        staged, &chain.archives[3],
        "stage an archive: it has revision 4, but only 3 is requested: use an earlier one");
    fixture_ok(archive_stage(staged, &chain.archives[0], &err), &err);
    assert_false(sr_staged_is_complete(staged));
    fixture_ok(archive_stage(staged, &chain.archives[1], &err), &err);
    assert_true(sr_staged_is_complete(staged));
    result = archive_finish(staged, &target);
    assert_string_equal(fixture_get(&target, "k", 3), "3");
    fixture_close(&target);
    chain_close(&chain);
}

static void an_incremental_without_revisions_is_an_error(void **state)
{
    struct fixture *source = *state;
    struct sr_err err = {0};

    assert_int_equal(archive_incremental_fail(source, 1, &err), SR_NOT_FOUND);
    fixture_put(source, "k", "2");
    assert_int_equal(archive_incremental_fail(source, 1, &err), SR_NOT_FOUND); /* not flushed */
    fixture_flush(source);
    assert_int_equal(archive_incremental_fail(source, 2, &err), SR_NOT_FOUND);
    assert_string_equal(err.text,
                        "write an archive: read incremental backup since revision 2: no changes");
    assert_int_equal(archive_incremental_fail(source, 3, &err), SR_INVALID);
    assert_int_equal(sr_store_failure(source->store, &err), SR_OK);
}

/* Covers chunks that are out of order, corrupt, or missing. */
static void unexpected_chunks_are_rejected(void **state)
{
    struct fixture *source = *state;
    struct chain chain = {0};
    struct sr_err err = {0};
    fixture_put(source, "k", "2");
    fixture_flush(source);
    chain_add_full(&chain, source);
    fixture_put(source, "k", "3");
    fixture_flush(source);
    chain_add_incremental(&chain, source, 2);
    for (int fault = 0; fault < 4; fault++) {
        struct fixture target;
        struct archive_bytes from = {.bytes = archive_of(&chain.archives[1])};
        struct sr_archive_source bytes = {.get = archive_get, .arg = &from};
        struct sr_archive_reader *reader = NULL;
        struct sr_snapshot_chunk chunk = {0};
        fixture_init(&target);
        struct sr_staged_options options = archive_staged_options(&target);
        struct sr_staged *staged = archive_staged(&options);
        fixture_ok(archive_stage(staged, &chain.archives[0], &err), &err);
        fixture_ok(sr_archive_reader_open(&bytes, &archive_keys, &reader, &err), &err);
        assert_int_equal(sr_staged_put(staged, &chunk, &err), SR_CLOSED);
        fixture_ok(sr_staged_begin(staged, sr_archive_reader_header(reader), &err), &err);
        fixture_ok(sr_archive_reader_next(reader, &chunk, &err), &err);
        if (fault == 0) {
            chunk.number++;
        }
        if (fault == 1) {
            chunk.content[5] ^= 1;
        }
        if (fault == 2) {
            chunk.data.size--;
        }
        if (fault < 3) {
            assert_int_equal(sr_staged_put(staged, &chunk, &err), SR_CORRUPT);
        } else {
            fixture_ok(sr_staged_put(staged, &chunk, &err), &err);
            assert_int_equal(sr_staged_end(staged, &err), SR_AGAIN);
        }
        struct sr_staged_result result;
        assert_int_equal(sr_staged_finish(staged, &result, &err), fault < 3 ? SR_CLOSED : SR_AGAIN);
        sr_archive_reader_close(reader);
        sr_staged_close(staged);
        fixture_close(&target);
    }
    chain_close(&chain);
}

static int put_crafted(struct sr_staged *staged, struct sr_snapshot_chunk *chunk,
                       struct sr_buf *data, struct sr_err *err)
{
    chunk->data = archive_of(data);
    fixture_ok(sr_snapshot_content_add(chunk->content, chunk->number, chunk->data, err), err);
    int rc = sr_staged_put(staged, chunk, err);
    chunk->number++;
    sr_buf_clear(data);
    return rc;
}

/* Starts a handcrafted incremental archive for revision 3, up to and including its header. */
static void begin_crafted(struct sr_staged *staged, struct sr_snapshot_chunk *chunk)
{
    struct sr_incremental_header header = {
        .cluster_id = FIXTURE_CLUSTER,
        .info = {.since = 2, .until = 3, .index = 9, .term = 1, .compact_revision = -1}};
    struct sr_archive_header archive = {.kind = SR_ARCHIVE_INCREMENTAL,
                                        .cluster_id = FIXTURE_CLUSTER,
                                        .since = 2,
                                        .revision = 3,
                                        .index = 9,
                                        .term = 1};
    struct sr_buf data = {0};
    struct sr_err err = {0};
    fixture_ok(sr_staged_begin(staged, &archive, &err), &err);
    sr_incremental_header_pack(&header, &data);
    fixture_ok(put_crafted(staged, chunk, &data, &err), &err);
    sr_buf_close(&data);
}

static void add_crafted(struct sr_buf *data, const char *name, uint32_t sub)
{
    struct sr_snapshot_version version = {.version = {.create_revision = 3,
                                                      .mod_revision = 3,
                                                      .version = 1,
                                                      .sub = sub,
                                                      .value_size = 1},
                                          .key = sr_bytes_of(name),
                                          .value = sr_bytes_of("v")};
    if (data->size == 0) {
        sr_buf_append_u8(data, SR_SNAPSHOT_VERSIONS);
    }
    sr_snapshot_version_pack(&version, data);
}

/* The archive is authentic, but has content that no store would write. */
static void invalid_content_is_rejected(void **state)
{
    struct fixture *source = *state;
    struct chain chain = {0};
    fixture_put(source, "k", "2");
    fixture_flush(source);
    chain_add_full(&chain, source);
    for (int what = 0; what < 3; what++) {
        struct fixture target;
        struct sr_snapshot_chunk chunk = {0};
        struct sr_buf data = {0};
        struct sr_err err = {0};
        fixture_init(&target);
        struct sr_staged_options options = archive_staged_options(&target);
        struct sr_staged *staged = archive_staged(&options);
        fixture_ok(archive_stage(staged, &chain.archives[0], &err), &err);
        begin_crafted(staged, &chunk);
        add_crafted(&data, "a", 0);
        add_crafted(&data, what == 1 ? "a" : "b", 1);
        int rc = put_crafted(staged, &chunk, &data, &err);
        assert_int_equal(rc, what == 1 ? SR_CORRUPT : SR_OK);
        if (what == 1) {
            assert_string_equal(err.text, "stage an archive: revision 3 changes a key twice");
        }
        if (what == 2) { /* an entry number that would overflow */
            struct sr_dedup_entry item = {.number = UINT64_MAX, .revision = 3};
            sr_buf_append_u8(&data, SR_SNAPSHOT_REQUESTS);
            sr_snapshot_request_pack(&item, &data);
            assert_int_equal(put_crafted(staged, &chunk, &data, &err), SR_CORRUPT);
            assert_string_equal(
                err.text, "stage an archive: chunk 2: deduplication entry -1 is out of order");
        }
        sr_buf_close(&data);
        sr_staged_close(staged);
        fixture_close(&target);
    }
    chain_close(&chain);
}

static void a_revision_that_would_overflow_is_rejected(void **state)
{
    struct fixture target;
    struct sr_archive_header header = {.kind = SR_ARCHIVE_FULL,
                                       .cluster_id = FIXTURE_CLUSTER,
                                       .revision = INT64_MAX / 2,
                                       .index = 9};
    struct sr_err err = {0};
    (void)state;
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged *staged = archive_staged(&options);
    assert_int_equal(sr_staged_begin(staged, &header, &err), SR_REJECTED);
    assert_string_equal(err.text, "stage an archive: revision 4611686018427387903 is too large");
    header.revision--;
    fixture_ok(sr_staged_begin(staged, &header, &err), &err);
    sr_staged_close(staged);
    fixture_close(&target);
}

/* ---- Local failures ---- */

/* The disk is temporarily full at every chunk, including in the middle of one. */
static void staging_resumes_after_a_full_disk(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    struct sr_err err = {0};
    size_t waited = 0;
    archive_fill(source, 16, 60);
    chain_add_full(&chain, source);
    archive_fill(source, 17, 200);
    chain_add_incremental(&chain, source, chain.infos[0].header.revision);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged *staged = archive_staged(&options);
    uint64_t *reserve = &staged->writer->store->options.disk_reserve_bytes;
    for (size_t i = 0; i < chain.count; i++) {
        struct archive_bytes from = {.bytes = archive_of(&chain.archives[i])};
        struct sr_archive_source bytes = {.get = archive_get, .arg = &from};
        struct sr_archive_reader *reader = NULL;
        struct sr_snapshot_chunk chunk = {0};
        fixture_ok(sr_archive_reader_open(&bytes, &archive_keys, &reader, &err), &err);
        fixture_ok(sr_staged_begin(staged, sr_archive_reader_header(reader), &err), &err);
        while (!chunk.last) {
            fixture_ok(sr_archive_reader_next(reader, &chunk, &err), &err);
            *reserve = UINT64_MAX;
            int rc = sr_staged_put(staged, &chunk, &err);
            waited += rc == SR_NO_SPACE;
            *reserve = 0;
            if (rc == SR_NO_SPACE) {
                rc = sr_staged_put(staged, &chunk, &err);
            }
            fixture_ok(rc, &err);
        }
        fixture_ok(sr_staged_end(staged, &err), &err);
        sr_archive_reader_close(reader);
    }
    assert_true(waited > 1);
    *reserve = UINT64_MAX;
    struct sr_staged_result result;
    assert_int_equal(sr_staged_finish(staged, &result, &err), SR_NO_SPACE);
    *reserve = 0;
    result = archive_finish(staged, &target);
    assert_int_equal(result.revision, sr_store_revision(source->store));
    archive_check_same(source, &target, 1, result.revision);
    check_hash(source, &target);
    fixture_close(&target);
    chain_close(&chain);
}

/* The data on disk is compared with the input, not with itself. */
static void staged_data_is_verified(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    struct sr_err err = {0};
    struct sr_staged_result result;
    archive_fill(source, 18, 30);
    chain_add_full(&chain, source);
    archive_fill(source, 19, 30);
    chain_add_incremental(&chain, source, chain.infos[0].header.revision);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    struct sr_staged *staged = archive_staged(&options);
    chain_stage(&chain, staged);
    /* Add a byte to the expected checksum only. */
    fixture_ok(sr_staged_sum(staged, "x", 1, &err), &err);
    assert_int_equal(sr_staged_finish(staged, &result, &err), SR_CORRUPT);
    assert_string_equal(err.text,
                        "stage an archive: the data read back differs from the data written");
    assert_int_equal(sr_staged_finish(staged, &result, &err), SR_CLOSED);
    sr_staged_close(staged);
    fixture_close(&target);
    chain_close(&chain);
}

static void verification_can_be_canceled(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct chain chain = {0};
    struct sr_err err = {0};
    struct sr_staged_result result;
    atomic_bool stopping = false;
    archive_fill(source, 20, 30);
    chain_add_full(&chain, source);
    fixture_init(&target);
    struct sr_staged_options options = archive_staged_options(&target);
    options.stopping = &stopping;
    struct sr_staged *staged = archive_staged(&options);
    chain_stage(&chain, staged);
    atomic_store(&stopping, true);
    assert_int_equal(sr_staged_finish(staged, &result, &err), SR_CLOSED);
    assert_string_equal(err.text, "stage an archive: canceled");
    sr_staged_close(staged);
    fixture_close(&target);
    chain_close(&chain);
}

static void an_existing_store_is_not_overwritten(void **state)
{
    struct fixture *source = *state;
    struct sr_staged *staged = NULL;
    struct sr_err err = {0};
    fixture_put(source, "k", "v");
    fixture_flush(source);
    sr_store_close(source->store);
    source->store = NULL;
    struct sr_staged_options options = archive_staged_options(source);
    options.writer.cluster_id = FIXTURE_CLUSTER;
    options.writer.member_id = FIXTURE_MEMBER;
    assert_int_equal(sr_staged_open(&options, &staged, &err), SR_EXISTS);
    options.configuration.size = 0;
    assert_int_equal(sr_staged_open(&options, &staged, &err), SR_INVALID);
    fixture_open(source);
    assert_string_equal(fixture_get(source, "k", 2), "v");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(a_full_archive_restores_the_state),
        commands_test(incrementals_restore_the_latest_state),
        commands_test(incrementals_pass_the_gaps_of_takeovers),
        commands_test(deduplication_entries_are_restored),
        commands_test(deduplication_entries_at_an_archive_boundary_are_restored),
        commands_test(the_clock_of_request_ids_is_restored),
        commands_test(a_deletion_is_not_lost_to_compaction),
        commands_test(history_retained_for_backups_is_bounded),
        commands_test(restores_to_any_revision),
        commands_test(every_key_has_its_lease),
        commands_test(restores_to_any_time),
        commands_test(an_incremental_may_end_before_the_latest_revision),
        commands_test(skipped_revisions_are_compacted),
        commands_test(archives_out_of_sequence_are_rejected),
        commands_test(an_incremental_without_revisions_is_an_error),
        commands_test(unexpected_chunks_are_rejected),
        commands_test(invalid_content_is_rejected),
        commands_test(a_revision_that_would_overflow_is_rejected),
        commands_test(staging_resumes_after_a_full_disk),
        commands_test(staged_data_is_verified),
        commands_test(verification_can_be_canceled),
        commands_test(an_existing_store_is_not_overwritten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
