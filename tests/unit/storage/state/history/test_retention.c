/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests retained history, legal holds, and purges, on two members that compact at different times.
 */
#include "proto/erasure.pb-c.h"
#include "proto/rejection.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/scrub.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental.h"
#include "storage/state/blob/read.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/sweep.h"
#include "storage/state/history/versions.h"
#include "storage/state/range/range.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define BASE               "cluster.administrators[0]=ada cluster.administrators[1]=bob erasure.subjects[0]=p/*/ "
#define AT_ONCE            BASE "erasure.grace_period=0 "
#define WAITING            BASE "erasure.grace_period=1s "
#define RULE(keys, period) "storage.retention[0].keys=" keys " storage.retention[0].period=" period
#define PEOPLE             RULE("p/*/", "8y")

static struct sr_err failure;
#define OK(call) fixture_ok(call, &failure)

static void write_versions(struct fixture *fixture, const char *key, int count)
{
    for (int i = 0; i < count; i++) {
        applied(fixture, encrypted(fixture, put_text(key, "v")));
    }
}

static void compact_all(struct fixture *fixture)
{
    applied(fixture, compact(applied(fixture, put_text("other", "v"))));
    fixture_finish_compaction(fixture);
}

/* Only its numbers are valid. */
static const Strongroom__V1__HistoryResponse *history(struct fixture *fixture, const char *key)
{
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    request.key = data_of(key);
    request.with_values = true;
    OK(sr_view_open(fixture->store, &view, &failure));
    OK(sr_versions_list(&request, view, &body, &failure));
    return unpack_response(&body, &strongroom__v1__history_response__descriptor);
}

/* Returns the number of keys at @revision, or -1 if that is compacted. */
static int64_t count_at(struct fixture *fixture, const char *key, const char *end, int64_t revision)
{
    Etcdserverpb__RangeRequest *request = range_request(key, end);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    request->revision = revision;
    request->limit = 1;
    struct sr_range *range = sr_range_new(request);
    sr_range_read_retained(range, true);
    OK(sr_view_open(fixture->store, &view, &failure));
    int status;
    while ((status = sr_range_step(range, view, 1, &failure)) == SR_AGAIN) {
    }
    if (sr_rejection(status, &failure) != SR_API_COMPACTED) {
        OK(status);
        sr_range_pack(range, &body);
    }
    sr_range_free(range);
    const Etcdserverpb__RangeResponse *response =
        unpack_response(&body, &etcdserverpb__range_response__descriptor);
    return status == SR_OK ? response->count : -1;
}

struct summary {
    size_t versions; /* without internal keys */
    uint8_t hash[SR_SNAPSHOT_HASH_BYTES];
};

/* Reads a snapshot, without advancing the compaction. */
static struct summary snapshot_of(struct fixture *fixture)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct summary summary = {0};
    while (sr_store_freeze(fixture->store, true)) {
        OK(sr_store_flush_part(fixture->store, true, 0, &failure));
    }
    OK(sr_snapshot_reader_open(fixture->store, &reader, &failure));
    while (!chunk.last) {
        OK(sr_snapshot_reader_next(reader, &chunk, &failure));
        struct sr_reader items = sr_reader_of(chunk.data.data + 1, chunk.data.size - 1);
        while (chunk.data.data[0] == SR_SNAPSHOT_VERSIONS && sr_reader_left(&items) > 0) {
            struct sr_snapshot_version item;
            OK(sr_snapshot_version_read(&items, &item, &failure));
            summary.versions += !sr_key_is_internal(item.key);
        }
    }
    memcpy(summary.hash, chunk.content, sizeof(summary.hash));
    return summary;
}

/* ---- The model ---- */

enum { KEYS = 5, STEPS = 1000 };

struct model {
    struct fixture *eager, *lazy;
    uint64_t seed;
    int64_t revision, compacted;
    int64_t rule, holds[2]; /* where their history begins, or SR_NOT_RETAINED */
    struct record {
        char key[700];
        int64_t events[STEPS];             /* revisions; negative for a delete */
        size_t first, count;               /* those before the first are removed */
        int64_t bounds[STEPS + 2];         /* of the marker at each revision; 0: there is none */
        int64_t erased, purged, compacted; /* the values before `purged` are removed too */
    } records[KEYS];                       /* two for each subject, and one without */
};

static bool apply_both(struct model *model, Strongroom__Command *plain)
{
    const Strongroom__Command *command = encrypted(model->eager, plain);
    enum sr_api_error error = apply(model->eager, command)->error;
    assert_int_equal(apply(model->lazy, command)->error, error);
    model->revision = sr_store_revision(model->eager->store);
    return error == SR_API_NONE;
}

static void note_delete(const struct model *model, struct record *record)
{
    if (record->count > 0 && record->events[record->count - 1] > 0) {
        record->events[record->count++] = -model->revision;
    }
}

static int64_t retained_from(const struct model *model, size_t key)
{
    int64_t from = model->compacted;
    from = key < 4 && model->rule < from ? model->rule : from;
    return key < 4 && model->holds[key / 2] < from ? model->holds[key / 2] : from;
}

/* Whether the last event created @record, and the deletion before that, if any, is removed. */
static bool has_only_a_first_value(const struct record *record)
{
    int64_t previous = record->count > 1 ? record->events[record->count - 2] : 0;
    return record->events[record->count - 1] > 0 && previous <= 0 &&
           (record->first == record->count - 1 || -previous < record->purged);
}

static void random_step(struct model *model)
{
    uint64_t kind = fixture_random(&model->seed) % 60;
    size_t key = fixture_random(&model->seed) % (kind < 52 ? KEYS : 4);
    struct record *record = &model->records[key];
    const char *subject = key < 2 ? "p/0/" : "p/1/";
    bool is_held = key < 4 && model->holds[key / 2] != SR_NOT_RETAINED;
    if (kind < 32) {
        assert_true(apply_both(model, put_text(record->key, "v")));
        record->events[record->count++] = model->revision;
    } else if (kind < 42) {
        assert_true(apply_both(model, del(delete_request(record->key, ""))));
        note_delete(model, record);
    } else if (kind < 49) {
        int64_t revision = model->revision - (int64_t)(key * key);
        model->compacted =
            revision > 0 && apply_both(model, compact(revision)) ? revision : model->compacted;
    } else if (kind < 52) {
        bool is_possible =
            !is_held && record->first < record->count && !has_only_a_first_value(record);
        assert_int_equal(apply_both(model, policy_purge(record->key)), is_possible);
        if (is_possible) {
            record->purged = record->bounds[model->revision] =
                llabs(record->events[record->count - 1]);
        }
    } else if (kind < 55) {
        assert_int_equal(apply_both(model, erase(subject)), !is_held);
        for (size_t i = key / 2 * 2; !is_held && i <= (key | 1); i++) {
            note_delete(model, &model->records[i]);
            model->records[i].bounds[model->revision] = model->revision;
            model->records[i].erased = model->revision;
        }
    } else if (kind < 59) {
        assert_true(apply_both(model, is_held ? release_hold(subject) : place_hold(subject)));
        model->holds[key / 2] = is_held ? SR_NOT_RETAINED : retained_from(model, key);
    } else {
        bool adds = model->rule == SR_NOT_RETAINED;
        assert_true(apply_both(model, policy_apply("ada", adds ? AT_ONCE PEOPLE : AT_ONCE)));
        model->rule = adds ? model->compacted : SR_NOT_RETAINED;
    }
}

/* Removes versions at once, and for good. */
static void compact_model(struct model *model, size_t key)
{
    struct record *record = &model->records[key];
    record->compacted = retained_from(model, key);
    for (int64_t marker = 1; marker <= model->compacted; marker++) {
        if (record->bounds[marker] > 0 && record->bounds[marker] > record->compacted) {
            record->compacted = record->bounds[marker];
        }
    }
    for (; record->first < record->count; record->first++) {
        const int64_t *event = &record->events[record->first];
        if (*event < 0
                ? -*event > record->compacted || -*event == model->compacted
                : record->first + 1 == record->count || llabs(event[1]) > record->compacted) {
            break;
        }
    }
}

static void compare(struct model *model, struct fixture *fixture, size_t key)
{
    const struct record *record = &model->records[key];
    const Strongroom__V1__HistoryResponse *page = history(fixture, record->key);
    int64_t at = model->revision - (int64_t)(fixture_random(&model->seed) % 60) % model->revision;
    int64_t then = 0;
    size_t listed = 0;
    for (size_t i = record->count; i-- > record->first &&
                                   llabs(record->events[i]) > record->erased &&
                                   llabs(record->events[i]) >= record->purged;) {
        int64_t event = record->events[i];
        then = then == 0 && llabs(event) <= at ? event : then;
        if (event > 0 || (-event > record->compacted && -event > record->purged)) {
            assert_true(listed < page->n_versions);
            assert_int_equal(page->versions[listed++]->kv->mod_revision, llabs(event));
        }
    }
    assert_int_equal(page->n_versions, listed);
    assert_int_equal(count_at(fixture, record->key, "", at),
                     at < retained_from(model, key) ? -1 : then > 0);
}

/* A purge leaves the deletions to compaction. */
static size_t count_stored(const struct record *record)
{
    size_t count = 0;
    for (size_t i = record->first; i < record->count; i++) {
        count += record->events[i] < 0 || record->events[i] >= record->purged;
    }
    return count;
}

static void history_equals_a_model_however_far_a_member_has_compacted(void **state)
{
    struct fixture lazy;
    static struct model model = {.seed = 51,
                                 .compacted = -1,
                                 .rule = -1,
                                 .holds = {SR_NOT_RETAINED, SR_NOT_RETAINED},
                                 .records = {{.key = "p/0/a"},
                                             {.key = "p/0/a/b"},
                                             {.key = "p/1/"},
                                             {.key = "p/1/"},
                                             {.key = "lock"}}};
    memset(model.records[3].key + 4, 'x', 600);
    fixture_init(&lazy);
    fixture_open(&lazy);
    model.eager = *state;
    model.lazy = &lazy;
    assert_true(apply_both(&model, policy_init(AT_ONCE PEOPLE)));
    for (int step = 0; step < STEPS; step++) {
        size_t versions = 0;
        random_step(&model);
        for (size_t key = 0; key < KEYS; key++) {
            compact_model(&model, key);
            compare(&model, model.eager, key);
            compare(&model, &lazy, key);
            versions += count_stored(&model.records[key]);
        }
        if (step % 4 == 0) {
            fixture_finish_compaction(model.eager); /* so its snapshot has all that it stores */
            struct summary summaries[] = {snapshot_of(model.eager), snapshot_of(&lazy)};
            assert_int_equal(summaries[0].versions, versions);
            assert_memory_equal(summaries[0].hash, summaries[1].hash, SR_SNAPSHOT_HASH_BYTES);
            OK(sr_store_flush_part(lazy.store, true, fixture_random(&model.seed) % 16, &failure));
        }
        if (step % 100 == 0) {
            fixture_reopen(&lazy);
        }
    }
    OK(sr_scrub_all(lazy.store, &failure));
    assert_int_equal(teardown(&(void *){&lazy}), 0);
}

/* ---- Cases ---- */

static void compaction_passes_retained_versions_once_and_purges_them_in_batches(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, policy_init(AT_ONCE PEOPLE));
    write_versions(fixture, "p/1/a", 3000);
    applied(fixture, del(delete_request("p/1/a", "")));
    applied(fixture, place_hold("p/1/"));
    compact_all(fixture);
    int64_t passed = sr_store_compacted_to(fixture->store);

    SR_AUTO(sr_sweep_close) struct sr_sweep sweep = {0};
    OK(sr_sweep_scan(&sweep, fixture->store, &failure));
    assert_int_equal(sweep.seen[0], 1); /* so the subject keeps its key */

    applied(fixture, release_hold("p/1/"));
    applied(fixture, erase("p/1/"));
    applied(fixture, compact(sr_store_revision(fixture->store)));
    assert_int_equal(snapshot_of(fixture).versions, 1);
    assert_int_equal(sr_store_compacted_to(fixture->store), passed - 1);
    uint64_t batches = fixture->store->compaction.batches;
    fixture_finish_compaction(fixture);
    assert_int_equal(fixture->store->compaction.batches - batches, 2);
    assert_int_equal(snapshot_of(fixture).versions, 1);
}

static void a_changed_pattern_keeps_the_history_that_is_still_covered(void **state)
{
    applied(*state, policy_init(AT_ONCE RULE("p/*/a", "1d")));
    write_versions(*state, "p/1/a", 3);
    write_versions(*state, "p/1/b", 3);
    compact_all(*state);
    assert_int_equal(count_at(*state, "p/1/a", "p/1/b", 2), 1);
    assert_int_equal(count_at(*state, "p/1/a", "p/1/b0", 2), -1);
    assert_int_equal(count_at(*state, "p/1/", "p/10", 2), -1);
    const Strongroom__Command *steps[] = {
        policy_apply("ada", AT_ONCE PEOPLE), policy_apply("ada", AT_ONCE RULE("*/1/a", "1d")),
        place_hold("p/1/"), policy_apply("ada", AT_ONCE), release_hold("p/1/")};
    for (size_t i = 0; i < 5; i++) {
        applied(*state, steps[i]);
        compact_all(*state);
        assert_int_equal(history(*state, "p/1/a")->n_versions, i < 4 ? 3 : 1);
        assert_int_equal(snapshot_of(*state).versions, i < 4 ? 5 : 3);
    }
}

static void a_hold_stops_what_is_pending_and_its_release_waits(void **state)
{
    applied(*state, policy_init(WAITING PEOPLE));
    write_versions(*state, "p/1/a", 2);
    applied(*state, policy_purge("p/1/a"));
    applied(*state, hide("p/1/"));
    applied(*state, place_hold("p/1/"));
    apply_fails(*state, policy_decide("bob", 1, true), SR_API_SUBJECT_HELD);
    applied(*state, release_hold("p/1/"));
    applied(*state, place_hold("p/1/"));
    apply_fails(*state, policy_decide("bob", 2, true), SR_API_ACTION_NOT_PENDING);
    applied(*state, policy_elapse(0));
    applied(*state, policy_elapse(5000));
    applied(*state, release_hold("p/1/"));
    apply_fails(*state, policy_decide("ada", 3, true), SR_API_SECOND_APPROVER);
    apply_fails(*state, hide("p/1/"), SR_API_SUBJECT_HELD);
    apply_fails(*state, destroy("p/1/"), SR_API_SUBJECT_HELD);
    apply_fails(*state, policy_purge("p/1/a"), SR_API_SUBJECT_HELD);
    applied(*state, policy_decide("bob", 3, true));

    applied(*state, policy_apply("ada", WAITING RULE("p/*/", "7y")));
    applied(*state, policy_decide("bob", 4, false));
    applied(*state, policy_apply("ada", WAITING RULE("q/*/", "8y")));
    applied(*state, policy_decide("bob", 5, false));
    applied(*state, policy_purge("p/1/a"));
    compact_all(*state);
    assert_int_equal(history(*state, "p/1/a")->n_versions, 2);
    applied(*state, policy_elapse(0));
    applied(*state, policy_elapse(1000));
    assert_int_equal(history(*state, "p/1/a")->n_versions, 1);
}

static void a_release_does_not_hide_a_compaction_from_incremental_backups(void **state)
{
    struct fixture *fixture = *state;
    struct sr_incremental_reader *reader = NULL;
    applied(fixture, policy_init(AT_ONCE));
    struct sr_incremental_bounds bounds = {.since = applied(fixture, place_hold("p/1/"))};
    write_versions(fixture, "lock", 3);
    compact_all(fixture);
    applied(fixture, release_hold("p/1/"));
    assert_int_equal(snapshot_of(fixture).versions, 2);
    fixture_reopen(fixture);
    assert_int_equal(sr_incremental_reader_open(fixture->store, bounds, &reader, &failure),
                     SR_REJECTED);
}

static void an_erasure_compacts_only_for_retained_values_without_a_subject_key(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, policy_init("erasure.grace_period=0 " PEOPLE));
    write_versions(fixture, "p/1/a", 1);
    applied(fixture, policy_apply("ada", AT_ONCE PEOPLE));
    applied(fixture, del(delete_request("p/1/a", "")));
    write_versions(fixture, "p/2/a", 2);
    compact_all(fixture);
    int64_t compacted = sr_store_compact_revision(fixture->store);
    applied(fixture, erase("p/2/"));
    assert_int_equal(sr_store_compact_revision(fixture->store), compacted);
    applied(fixture, erase("p/1/"));
    assert_int_equal(history(fixture, "p/1/a")->n_versions, 0);
    assert_int_equal(snapshot_of(fixture).versions, 1);
}

static void an_erasure_finds_the_copy_of_such_a_value_after_a_purge(void **state)
{
    Strongroom__Command *copy = put_text("p/1/a", "");
    copy->put->ignore_value = true;
    applied(*state, policy_init("erasure.grace_period=0 " PEOPLE));
    write_versions(*state, "p/1/a", 1);
    applied(*state, policy_apply("ada", AT_ONCE PEOPLE));
    applied(*state, encrypted(*state, copy));
    applied(*state, policy_purge("p/1/a"));
    write_versions(*state, "p/1/a", 2);
    compact_all(*state);
    applied(*state, erase("p/1/"));
    assert_int_equal(count_at(*state, "p/1/a", "", 4), 0);
}

static void a_purge_keeps_what_is_written_after_its_request(void **state)
{
    applied(*state, policy_init(WAITING PEOPLE));
    for (int i = 0; i < 2; i++) { /* the second request replaces the first */
        write_versions(*state, "p/1/a", 2);
        applied(*state, policy_purge("p/1/a"));
    }
    write_versions(*state, "p/1/a", 1);
    applied(*state, del(delete_request("p/1/a", "")));
    apply_fails(*state, policy_decide("bob", 1, true), SR_API_ACTION_NOT_PENDING);
    applied(*state, policy_decide("bob", 2, true));
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(snapshot_of(*state).versions, 3 + i);
        assert_int_equal(history(*state, "p/1/a")->n_versions, 3);
        compact_all(*state);
    }
}

static bool stores_value(struct fixture *fixture, const char *key, int64_t revision)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_version version;
    OK(sr_view_open(fixture->store, &view, &failure));
    return sr_view_get_any(view, sr_bytes_of(key), revision, &version, &failure) == SR_OK &&
           !version.tombstone;
}

static void a_purge_removes_only_its_values_once_the_backups_have_them(void **state)
{
    struct fixture *fixture = *state;
    struct sr_incremental_reader *reader = NULL;
    const struct sr_incremental_bounds all = {.since = applied(fixture, policy_init(AT_ONCE))};
    write_versions(fixture, "p/1/b", 2);
    write_versions(fixture, "p/1/a", 2100); /* more than one batch */
    assert_int_equal(count_at(fixture, "p/", "p0", 4), 2);
    sr_store_keep_after(fixture->store, all.since);
    int64_t purged = applied(fixture, policy_purge("p/1/a"));
    fixture_finish_compaction(fixture);
    assert_int_equal(count_at(fixture, "p/", "p0", 4), 1);
    assert_true(stores_value(fixture, "p/1/a", 4));
    assert_int_equal(snapshot_of(fixture).versions, 3);
    OK(sr_incremental_reader_open(fixture->store, all, &reader, &failure));
    sr_incremental_reader_close(reader);

    fixture_reopen(fixture);
    sr_store_keep_after(fixture->store, purged);
    fixture_finish_compaction(fixture);
    assert_false(stores_value(fixture, "p/1/a", purged - 2));
    assert_int_equal(sr_store_compact_revision(fixture->store), -1);
    assert_int_equal(history(fixture, "p/1/b")->n_versions, 2);
    assert_int_equal(sr_incremental_reader_open(fixture->store, all, &reader, &failure),
                     SR_REJECTED);
    OK(sr_scrub_all(fixture->store, &failure));
}

static void holds_are_validated(void **state)
{
    applied(*state, policy_init(AT_ONCE));
    apply_fails(*state, place_hold("p/1"), SR_API_NOT_A_SUBJECT);
    apply_fails(*state, place_hold("p/*/"), SR_API_HOLD_NAME);
    apply_fails(*state, release_hold("p/1/"), SR_API_SUBJECT_NOT_HELD);
}

static size_t count_due(struct fixture *fixture, uint64_t now_ms)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    size_t count = 0;
    OK(sr_view_open(fixture->store, &view, &failure));
    do {
        SR_AUTO(sr_buf_close) struct sr_buf body = {0};
        OK(sr_due_list(view, sr_policy_current(fixture->store), now_ms, sr_buf_bytes(&token), &body,
                       &failure));
        const Strongroom__V1__ListDueResponse *page =
            unpack_response(&body, &strongroom__v1__list_due_response__descriptor);
        count += page->n_subjects;
        sr_buf_clear(&token);
        sr_buf_append(&token, page->next_page_token.data, page->next_page_token.len);
    } while (token.size > 0);
    return count;
}

static uint64_t leader_now_ms;

static uint64_t leader_ms(void)
{
    return leader_now_ms;
}

static void a_subject_is_due_after_its_last_put_or_delete(void **state)
{
    struct fixture *fixture = *state;
    char key[32];
    fixture->leader_ms = leader_ms;
    leader_now_ms = 1000;
    applied(fixture, policy_init(AT_ONCE RULE("p/*/", "1s")));
    for (unsigned i = 0; i < 5; i++) {
        put_subjects(fixture, 100 * i, 100);
    }
    for (int i = 0; i < 2 * SR_READ_BATCH_KEYS; i++) { /* a subject of several pages */
        (void)snprintf(key, sizeof(key), "p/7/%05d", i);
        write_versions(fixture, key, 1);
    }
    applied(fixture, place_hold("p/1/"));
    Strongroom__Command *listed = erase("p/3/");
    listed->erasure->erase->unchanged_since = applied(fixture, erase("p/2/"));
    leader_now_ms = 1500;
    applied(fixture, del(delete_request(key, "")));
    write_versions(fixture, "p/3/a", 1);
    assert_int_equal(count_due(fixture, 2000), 0);
    assert_int_equal(count_due(fixture, 2001), 496);
    assert_int_equal(count_due(fixture, 2501), 498);
    apply_fails(fixture, listed, SR_API_SUBJECT_CHANGED);
    compact_all(fixture);
    listed->erasure->erase->subject = data_of("p/7/");
    apply_fails(fixture, listed, SR_API_SUBJECT_CHANGED);
}

static void a_compacted_delete_makes_no_subject_due(void **state)
{
    struct fixture *fixture = *state;
    fixture->leader_ms = leader_ms;
    leader_now_ms = 1000;
    applied(fixture, policy_init(AT_ONCE));
    write_versions(fixture, "p/1/a", 1);
    applied(fixture, del(delete_request("p/1/a", "")));
    applied(fixture, compact(applied(fixture, put_text("other", "v"))));
    applied(fixture, policy_apply("ada", AT_ONCE RULE("p/*/", "1s")));
    assert_int_equal(count_due(fixture, 9000), 0);
    write_versions(fixture, "p/2/a", 1);
    fixture_finish_compaction(fixture);
    assert_int_equal(count_due(fixture, 9000), 1);
}

static enum sr_api_error blob_error(struct fixture *fixture, const char *key, int64_t revision)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    OK(sr_view_open(fixture->store, &view, &failure));
    int status = sr_blob_find(view, sr_bytes_of(key), &revision, &(struct sr_blob){0}, &failure);
    return sr_rejection(status, &failure);
}

static void a_purged_version_has_the_same_error_before_and_after_its_removal(void **state)
{
    applied(*state, policy_init(AT_ONCE PEOPLE));
    write_versions(*state, "p/1/a", 2);
    assert_int_equal(blob_error(*state, "p/1/a", 2), SR_API_NOT_A_BLOB);
    applied(*state, policy_purge("p/1/a"));
    assert_int_equal(blob_error(*state, "p/1/a", 2), SR_API_BLOB_NOT_FOUND);
    compact_all(*state);
    assert_int_equal(blob_error(*state, "p/1/a", 2), SR_API_BLOB_NOT_FOUND);
}

static void a_purge_that_would_remove_nothing_is_rejected(void **state)
{
    applied(*state, policy_init(AT_ONCE PEOPLE));
    write_versions(*state, "p/1/a", 1);
    apply_fails(*state, policy_purge("p/1/a"), SR_API_NOTHING_TO_PURGE);
    applied(*state, del(delete_request("p/1/a", "")));
    write_versions(*state, "p/1/a", 1);
    applied(*state, policy_purge("p/1/a"));

    write_versions(*state, "only in backups", 2);
    compact_all(*state);
    applied(*state, policy_purge("only in backups"));
}

static void a_retry_does_not_return_a_purged_value(void **state)
{
    applied(*state, policy_init(AT_ONCE PEOPLE));
    write_versions(*state, "misfiled", 1);
    write_versions(*state, "other", 1);
    Strongroom__Command *correction = with_id(put_text("misfiled", "corrected"), 1);
    Strongroom__Command *unrelated = with_id(put_text("other", "v"), 2);
    Strongroom__Command *without_records = with_id(put_text("misfiled", "v"), 3);
    correction->put->prev_kv = unrelated->put->prev_kv = true;
    applied(*state, correction);
    applied(*state, unrelated);
    applied(*state, without_records);
    applied(*state, policy_purge("misfiled"));

    applied(*state, unrelated);
    assert_non_null(put_response()->prev_kv);
    for (int i = 0; i < 2; i++) { /* compaction removes the marker of the purge */
        const struct sr_outcome *retried = apply(*state, correction);
        assert_int_equal(retried->error, SR_API_RESULT_NOT_STORED);
        assert_int_equal(retried->body.size, 0);
        applied(*state, without_records);
        compact_all(*state);
    }
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, commands_setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(history_equals_a_model_however_far_a_member_has_compacted),
        TEST(compaction_passes_retained_versions_once_and_purges_them_in_batches),
        TEST(a_changed_pattern_keeps_the_history_that_is_still_covered),
        TEST(a_hold_stops_what_is_pending_and_its_release_waits),
        TEST(a_release_does_not_hide_a_compaction_from_incremental_backups),
        TEST(an_erasure_compacts_only_for_retained_values_without_a_subject_key),
        TEST(an_erasure_finds_the_copy_of_such_a_value_after_a_purge),
        TEST(a_purge_keeps_what_is_written_after_its_request),
        TEST(a_purge_removes_only_its_values_once_the_backups_have_them),
        TEST(holds_are_validated),
        TEST(a_subject_is_due_after_its_last_put_or_delete),
        TEST(a_compacted_delete_makes_no_subject_due),
        TEST(a_purge_that_would_remove_nothing_is_rejected),
        TEST(a_retry_does_not_return_a_purged_value),
        TEST(a_purged_version_has_the_same_error_before_and_after_its_removal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
