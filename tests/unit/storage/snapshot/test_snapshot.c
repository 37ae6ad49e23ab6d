/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests Raft snapshots: the receiver ends up with the same state, every node produces the same
 * stream, invalid chunks are rejected, and an interrupted transfer resumes.
 */
#include "proto/rejection.h"
#include "storage/snapshot/new_cluster.h"
#include "storage/snapshot/snapshot.h"
#include "storage/snapshot/writer_impl.h"
#include "storage/state/range/range.h"
#include "storage/state/state.h"
#include "tests/unit/storage/cluster_commands.h"
#include "tests/unit/storage/random_commands.h"

#define CHUNKS_MAX 256

/* The chunks of a snapshot, copied. */
struct stream {
    struct sr_snapshot_chunk chunks[CHUNKS_MAX];
    size_t count;
};

static void stream_read(struct stream *stream, struct sr_snapshot_reader *reader)
{
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    int rc;
    while ((rc = sr_snapshot_reader_next(reader, &chunk, &err)) == SR_OK) {
        assert_true(stream->count < CHUNKS_MAX);
        assert_true(chunk.data.size <= SR_SNAPSHOT_CHUNK_BYTES_MAX);
        chunk.data.data = sr_memdup(chunk.data.data, chunk.data.size);
        stream->chunks[stream->count++] = chunk;
    }
    assert_int_equal(rc, SR_NOT_FOUND);
    assert_true(stream->chunks[stream->count - 1].last);
}

static struct stream *stream_of(struct fixture *fixture)
{
    struct stream *stream = sr_zalloc(sizeof(*stream));
    struct sr_snapshot_reader *reader = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_reader_open(fixture->store, &reader, &err), &err);
    stream_read(stream, reader);
    sr_snapshot_reader_close(reader);
    return stream;
}

static void stream_free(struct stream *stream)
{
    for (size_t i = 0; i < stream->count; i++) {
        sr_free((void *)(uintptr_t)stream->chunks[i].data.data);
    }
    sr_free(stream);
}

static void check_same_stream(const struct stream *a, const struct stream *b)
{
    assert_int_equal(a->count, b->count);
    for (size_t i = 0; i < a->count; i++) {
        assert_int_equal(a->chunks[i].data.size, b->chunks[i].data.size);
        assert_memory_equal(a->chunks[i].data.data, b->chunks[i].data.data, a->chunks[i].data.size);
        assert_memory_equal(a->chunks[i].content, b->chunks[i].content, SR_SNAPSHOT_HASH_BYTES);
    }
}

static struct sr_snapshot_writer *writer_open_staging(struct fixture *fixture, size_t staged)
{
    struct sr_snapshot_writer_options options = {.dir = fixture->dir,
                                                 .keyring = fixture->keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER,
                                                 .staged_entries_max = staged};
    struct sr_snapshot_writer *writer = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    return writer;
}

static struct sr_snapshot_writer *writer_open(struct fixture *fixture)
{
    return writer_open_staging(fixture, 20);
}

static void put_from(struct sr_snapshot_writer *writer, const struct stream *stream, size_t first)
{
    struct sr_err err = {0};
    for (size_t i = first; i < stream->count; i++) {
        fixture_ok(sr_snapshot_writer_put(writer, &stream->chunks[i], &err), &err);
    }
}

static void finish(struct sr_snapshot_writer *writer)
{
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    sr_snapshot_writer_close(writer);
}

static void put_all(struct fixture *fixture, const struct stream *stream, size_t staged)
{
    struct sr_snapshot_writer *writer = writer_open_staging(fixture, staged);
    put_from(writer, stream, 0);
    finish(writer);
}

/* Prepares a receiving node with its own keys. */
static void target_init(struct fixture *fixture)
{
    fixture_init(fixture);
}

static void check_same_point(struct fixture *a, struct fixture *b)
{
    struct sr_store_point in_a;
    struct sr_store_point in_b;
    sr_store_point(a->store, &in_a);
    sr_store_point(b->store, &in_b);
    assert_int_equal(in_a.index, in_b.index);
    assert_int_equal(in_a.term, in_b.term);
    assert_int_equal(in_a.revision, in_b.revision);
    assert_int_equal(in_a.compact_revision, in_b.compact_revision);
    assert_int_equal(in_a.configuration_index, in_b.configuration_index);
    assert_int_equal(in_a.configuration.size, in_b.configuration.size);
    assert_memory_equal(in_a.configuration.data, in_b.configuration.data, in_a.configuration.size);
    assert_memory_equal(in_a.state_hash, in_b.state_hash, sizeof(in_a.state_hash));
    assert_int_equal(sr_store_membership_epoch(a->store), sr_store_membership_epoch(b->store));
    sr_buf_close(&in_a.configuration);
    sr_buf_close(&in_b.configuration);
}

/* Returns the packed response to a range over all keys at @revision. */
static struct sr_buf dump(struct fixture *fixture, int64_t revision, enum sr_api_error *ret_error)
{
    struct sr_buf body = {0};
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    Etcdserverpb__RangeRequest *request = range_request("a", "");
    request->range_end = no_end();
    request->revision = revision;
    struct sr_range *range = sr_range_new(request);
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    int rc = sr_range_step(range, view, 1000000, &err);
    *ret_error = sr_rejection(rc, &err);
    if (rc == SR_OK) {
        sr_range_pack(range, &body);
    } else {
        assert_int_equal(rc, SR_COMMAND_REJECTED);
    }
    sr_range_free(range);
    sr_view_close(view);
    return body;
}

static void check_same_content(struct fixture *a, struct fixture *b)
{
    assert_int_equal(sr_store_revision(a->store), sr_store_revision(b->store));
    for (int64_t revision = 1; revision <= sr_store_revision(a->store); revision += 7) {
        enum sr_api_error error_a = SR_API_NONE;
        enum sr_api_error error_b = SR_API_NONE;
        struct sr_buf in_a = dump(a, revision, &error_a);
        struct sr_buf in_b = dump(b, revision, &error_b);
        assert_int_equal(error_a, error_b);
        assert_int_equal(in_a.size, in_b.size);
        if (in_a.size > 0) {
            assert_memory_equal(in_a.data, in_b.data, in_a.size);
        }
        sr_buf_close(&in_a);
        sr_buf_close(&in_b);
    }
}

static Strongroom__Command *put_large(uint64_t number, size_t size)
{
    char key[32];
    (void)snprintf(key, sizeof(key), "large-%llu", (unsigned long long)number);
    char *value = commands_alloc(size + 1);
    memset(value, 'a' + (int)(number % 26), size);
    return put_text(key, value);
}

static void configure(struct fixture *fixture)
{
    struct sr_err err = {0};
    uint64_t index = sr_store_applied_index(fixture->store) + 1;
    fixture_ok(sr_store_apply_configuration(fixture->store, index, COMMANDS_TERM,
                                            (const uint8_t *)"who votes", 9, &err),
               &err);
}

/* Random commands, some with ids, some large, and compactions. */
static void fill(struct fixture *fixture, uint64_t seed, int entries)
{
    configure(fixture);
    for (int i = 0; i < entries; i++) {
        Strongroom__Command *command = random_command(&seed, 1 + i);
        if (i % 3 == 0) {
            command = with_id(command, (uint64_t)i + 1);
        }
        (void)apply(fixture, command);
        if (i % 4 == 0) {
            (void)apply(fixture, put_large((uint64_t)i, i % 100 == 0 ? 1400000 : 40000));
        }
        if (i % 150 == 149) {
            (void)apply(fixture, compact(sr_store_revision(fixture->store) - 40));
        }
        if (i % 40 == 0) {
            (void)sr_store_freeze(fixture->store, true);
            struct sr_err err = {0};
            fixture_ok(sr_store_flush(fixture->store, &err), &err);
        }
        commands_reset();
    }
}

static void the_receiver_gets_the_same_state(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    fill(source, 1, 400);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    assert_true(stream->count > 5);
    target_init(&target);
    struct sr_snapshot_writer *writer = writer_open(&target);
    put_from(writer, stream, 0);
    finish(writer);
    fixture_open(&target);
    check_same_point(source, &target);
    check_same_content(source, &target);
    /* Both stores behave the same afterward, including deduplication. */
    assert_int_equal(sr_requests_count(source->store), sr_requests_count(target.store));
    uint64_t seed = 1;
    Strongroom__Command *again = random_command(&seed, 1); /* the first command that fill applied */
    int64_t revision = sr_store_revision(source->store);
    const struct sr_outcome *first = apply(source, with_id(again, 1));
    enum sr_api_error error = first->error;
    const struct sr_outcome *second = apply(&target, with_id(again, 1));
    assert_int_equal(second->error, error);
    assert_int_equal(sr_store_revision(source->store), revision);
    assert_int_equal(sr_store_revision(target.store), revision);
    fill(source, 9, 60);
    fill(&target, 9, 60);
    check_same_point(source, &target);
    fixture_finish_compaction(&target);
    fixture_finish_compaction(source);
    check_same_content(source, &target);
    fixture_close(&target);
    stream_free(stream);
}

static void request_ids_expire_as_on_the_sender(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    Strongroom__MemberInfo *one = member(1, "a", true, 4);
    uint64_t date_ms = 1000000;
    (void)apply(source, init_members(1, &one));
    for (uint64_t id = 0; id < 2400; id++) { /* 20 minutes */
        Strongroom__Command *command = with_id(put_text("k", "v"), id);
        command->wall_ms = date_ms += 500;
        (void)apply(source, command);
        if (id == 1300) {
            fixture_flush(source);
            struct stream *stream = stream_of(source);
            target_init(&target);
            put_all(&target, stream, 0);
            stream_free(stream);
            fixture_open(&target);
        }
        if (id > 1300) {
            (void)apply(&target, command);
            assert_int_equal(sr_requests_count(target.store), sr_requests_count(source->store));
        }
        sr_arena_reset(&commands_arena);
    }
    assert_true(sr_requests_count(source->store) < 1600);
    fixture_close(&target);
}

static void all_nodes_at_one_point_make_the_same_snapshot(void **state)
{
    struct fixture *idle = *state;
    struct fixture busy;
    fixture_init(&busy);
    busy.options.memtable_entries_max = 16;
    busy.options.index_buffer_entries_max = 24;
    fixture_open(&busy);
    for (uint64_t seed = 1; seed < 5; seed++) {
        fill(idle, seed, 160);
        fill(&busy, seed, 160);
        fixture_flush(idle);              /* compaction is still pending */
        fixture_finish_compaction(&busy); /* compaction has finished */
        struct stream *a = stream_of(idle);
        struct stream *b = stream_of(&busy);
        check_same_stream(a, b);
        stream_free(a);
        stream_free(b);
    }
    fixture_close(&busy);
}

static void a_snapshot_is_unaffected_by_later_writes(void **state)
{
    struct fixture *source = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    fill(source, 3, 300);
    fixture_flush(source);
    struct stream *before = stream_of(source);
    struct stream *during = sr_zalloc(sizeof(*during));
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    fill(source, 4, 300); /* deletes, compacts */
    (void)apply(source, compact(sr_store_revision(source->store)));
    fixture_flush(source);
    assert_false(sr_store_compaction_pending(
        source->store)); /* the pin blocks compaction, so no flush is due */
    struct sr_snapshot_position start = {0};
    fixture_ok(sr_snapshot_reader_seek(reader, &start, &err), &err);
    stream_read(during, reader);
    check_same_stream(before, during);
    sr_snapshot_reader_close(reader);
    /* With the pin released, compaction proceeds. */
    int64_t keys = sr_gauge_read(&sr_store_metrics(source->store)->keys);
    (void)apply(source, put_text("k", "v"));
    fixture_finish_compaction(source);
    assert_true(sr_gauge_read(&sr_store_metrics(source->store)->keys) < keys);
    stream_free(before);
    stream_free(during);
}

static void a_readers_pin_expires(void **state)
{
    struct fixture *source = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    fill(source, 5, 200);
    fixture_flush(source);
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    source->store->pins->since_ns -= ((uint64_t)SR_SNAPSHOT_PIN_MS_MAX + 1) * 1000000u;
    (void)apply(source, compact(sr_store_revision(source->store)));
    fixture_finish_compaction(source);
    assert_int_equal(sr_snapshot_reader_next(reader, &chunk, &err), SR_REJECTED);
    assert_int_equal(sr_snapshot_reader_next(reader, &chunk, &err), SR_REJECTED);
    sr_snapshot_reader_close(reader);
    assert_int_equal(sr_store_failure(source->store, &err), SR_OK);
    struct stream *stream = stream_of(source);
    stream_free(stream);
}

static void a_reader_earns_time_by_its_progress(void **state)
{
    struct fixture *source = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    fill(source, 5, 200);
    fixture_flush(source);
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    struct sr_pin *pin = source->store->pins;
    const uint64_t limit_ns = (SR_SNAPSHOT_PIN_MS_MAX + 1) * 1000000u;
    uint64_t since_ns = pin->since_ns -= limit_ns;
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    assert_int_equal(pin->since_ns - since_ns, chunk.data.size * UINT64_C(1000000000) >> 20);
    sr_pin_extend(source->store, pin, (size_t)10 << 30);
    assert_true(sr_pin_any_held(source->store));
    /* It cannot save time for a later stall. */
    pin->since_ns -= limit_ns;
    assert_false(sr_pin_any_held(source->store));
    sr_snapshot_reader_close(reader);
}

static void a_full_database_cancels_only_readers_that_block_a_removal(void **state)
{
    struct fixture *source = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_err err = {0};
    fill(source, 5, 200);
    sr_store_set_quota(source->store, 1);
    fixture_finish_compaction(source);
    assert_false(sr_store_has_space(source->store));
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    (void)apply(source, put_text("k", "v"));
    fixture_flush(source);
    assert_true(sr_pin_any_held(source->store));
    (void)apply(source, compact(sr_store_revision(source->store)));
    fixture_finish_compaction(source);
    assert_false(sr_pin_any_held(source->store));
    sr_snapshot_reader_close(reader);

    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    struct sr_audit_span *audit = &source->store->published.audit;
    audit->head.number = 1000;
    audit->base.number = 1;
    assert_true(sr_pin_any_held(source->store));
    audit->base.number = 100;
    assert_false(sr_pin_any_held(source->store));
    sr_snapshot_reader_close(reader);
}

/* The position comes from another node, so an invalid one must be rejected without side effects. */
static void an_invalid_position_is_rejected(void **state)
{
    struct fixture *source = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_info info;
    struct sr_err err = {0};
    fill(source, 12, 200);
    fixture_flush(source);
    assert_true(sr_requests_count(source->store) > 2);
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    sr_snapshot_reader_info(reader, &info);
    const uint64_t wrong[] = {1, sr_requests_count(source->store), UINT64_MAX - 1, UINT64_MAX};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct sr_snapshot_position position = {.chunk = 1, .request = wrong[i]};
        memcpy(position.id, info.id, sizeof(position.id));
        assert_int_equal(sr_snapshot_reader_seek(reader, &position, &err), SR_NOT_FOUND);
        position.request = 0;
        position.requests = wrong[i];
        assert_int_equal(sr_snapshot_reader_seek(reader, &position, &err), SR_NOT_FOUND);
    }
    struct stream *stream = sr_zalloc(sizeof(*stream));
    stream_read(stream, reader);
    sr_snapshot_reader_close(reader);
    struct stream *again = stream_of(source);
    check_same_stream(stream, again);
    stream_free(stream);
    stream_free(again);
    assert_int_equal(sr_store_failure(source->store, &err), SR_OK);
}

static void the_number_of_readers_is_limited(void **state)
{
    struct fixture *source = *state;
    struct sr_snapshot_reader *readers[SR_SNAPSHOT_READERS_MAX];
    struct sr_snapshot_reader *more = NULL;
    struct sr_err err = {0};
    assert_int_equal(sr_snapshot_reader_open(source->store, &more, &err), SR_NOT_FOUND);
    fill(source, 6, 2);
    fixture_flush(source);
    for (int i = 0; i < SR_SNAPSHOT_READERS_MAX; i++) {
        fixture_ok(sr_snapshot_reader_open(source->store, &readers[i], &err), &err);
    }
    assert_int_equal(sr_snapshot_reader_open(source->store, &more, &err), SR_LIMIT);
    for (int i = 0; i < SR_SNAPSHOT_READERS_MAX; i++) {
        sr_snapshot_reader_close(readers[i]);
    }
    fixture_ok(sr_snapshot_reader_open(source->store, &more, &err), &err);
    sr_snapshot_reader_close(more);
}

/* The last chunks arrive while earlier ones are still being indexed. */
static void a_snapshot_finishes_while_the_index_lags(void **state)
{
    static char value[60001];
    struct fixture *source = *state;
    struct fixture target;
    memset(value, 'v', sizeof(value) - 1);
    for (int i = 0; i < 150; i++) {
        char key[16];
        snprintf(key, sizeof(key), "key-%d", i);
        (void)apply(source, put_text(key, value));
        commands_reset();
    }
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    for (size_t staged = 2; staged < 40; staged += 18) {
        target_init(&target);
        put_all(&target, stream, staged);
        fixture_open(&target);
        check_same_point(source, &target);
        check_same_content(source, &target);
        fixture_close(&target);
    }
    stream_free(stream);
}

/* The receiver restarts after a random number of chunks and requests the rest. */
static void a_transfer_resumes_after_a_crash(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct sr_err err = {0};
    fill(source, 7, 600);
    for (uint64_t i = 0; i < 300; i++) { /* a dozen chunks of keys that are not deleted */
        (void)apply(source, put_large(10000 + i, 40000));
    }
    commands_reset();
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    target_init(&target);
    struct sr_snapshot_position position;
    uint64_t seed = 11;
    uint64_t furthest = 0;
    size_t resumed = 0;
    for (;;) {
        struct sr_snapshot_writer *writer = writer_open(&target);
        sr_snapshot_writer_position(writer, &position);
        assert_true(position.chunk >= furthest);
        furthest = position.chunk;
        resumed += position.chunk > 0 && position.chunk < stream->count;
        struct sr_snapshot_reader *reader = NULL;
        fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
        fixture_ok(sr_snapshot_reader_seek(reader, &position, &err), &err);
        struct sr_snapshot_chunk chunk;
        uint64_t left = 1 + below(&seed, 8);
        int rc = SR_OK;
        while (rc == SR_OK && left-- > 0) {
            rc = sr_snapshot_reader_next(reader, &chunk, &err);
            if (rc == SR_OK) {
                assert_memory_equal(chunk.content, stream->chunks[chunk.number].content,
                                    SR_SNAPSHOT_HASH_BYTES);
                fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
            }
        }
        sr_snapshot_reader_close(reader);
        if (rc == SR_NOT_FOUND) {
            finish(writer);
            break;
        }
        assert_int_equal(sr_snapshot_writer_finish(writer, &err), chunk.last ? SR_OK : SR_AGAIN);
        sr_snapshot_writer_close(writer);
    }
    assert_true(resumed > 2);
    fixture_open(&target);
    check_same_point(source, &target);
    check_same_content(source, &target);
    fixture_close(&target);
    stream_free(stream);
}

static void assert_rejected(struct fixture *target, const struct stream *stream, size_t after,
                            const struct sr_snapshot_chunk *chunk)
{
    struct sr_snapshot_writer *writer = writer_open(target);
    struct sr_snapshot_position position;
    struct sr_err err = {0};
    sr_snapshot_writer_position(writer, &position);
    for (size_t i = position.chunk; i < after; i++) {
        fixture_ok(sr_snapshot_writer_put(writer, &stream->chunks[i], &err), &err);
    }
    assert_int_equal(sr_snapshot_writer_put(writer, chunk, &err), SR_CORRUPT);
    /* The writer stays failed, even for a valid chunk. */
    assert_int_equal(sr_snapshot_writer_put(writer, &stream->chunks[after], &err), SR_CLOSED);
    assert_int_equal(sr_snapshot_writer_finish(writer, &err), SR_CLOSED);
    sr_snapshot_writer_close(writer);
}

static void corrupt_and_out_of_order_chunks_are_rejected(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    uint64_t seed = 21;
    fill(source, 8, 200);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    fill(source, 9, 10);
    fixture_flush(source);
    struct stream *other = stream_of(source);
    target_init(&target);
    for (size_t i = 0; i < stream->count; i++) {
        struct sr_snapshot_chunk chunk = stream->chunks[i];
        uint8_t *data = (uint8_t *)(uintptr_t)chunk.data.data;
        for (int round = 0; round < 3; round++) { /* a bit flips */
            size_t at = below(&seed, chunk.data.size);
            uint8_t bit = (uint8_t)(1u << below(&seed, 8));
            data[at] ^= bit;
            assert_rejected(&target, stream, i, &chunk);
            data[at] ^= bit;
        }
        chunk.content[below(&seed, SR_SNAPSHOT_HASH_BYTES)] ^= 1;
        assert_rejected(&target, stream, i, &chunk);
        chunk = stream->chunks[i];
        chunk.data.size--; /* truncated */
        assert_rejected(&target, stream, i, &chunk);
        chunk.data.size = 0;
        assert_rejected(&target, stream, i, &chunk);
        if (i > 0) { /* a repeated chunk, also renumbered; a chunk of another snapshot */
            assert_rejected(&target, stream, i, &stream->chunks[i - 1]);
            chunk = stream->chunks[i - 1];
            chunk.number = i;
            assert_rejected(&target, stream, i, &chunk);
            assert_rejected(&target, stream, i, &other->chunks[i]);
        }
        if (i + 1 < stream->count) { /* a skipped chunk, also renumbered */
            assert_rejected(&target, stream, i, &stream->chunks[i + 1]);
            chunk = stream->chunks[i + 1];
            chunk.number = i;
            assert_rejected(&target, stream, i, &chunk);
        }
    }
    struct sr_snapshot_writer *writer = writer_open(&target);
    struct sr_snapshot_position position;
    sr_snapshot_writer_position(writer, &position);
    put_from(writer, stream, position.chunk);
    finish(writer); /* the rejected chunks left no trace */
    fixture_close(&target);
    stream_free(stream);
    stream_free(other);
}

/* Sends invalid content with valid checksums, as a buggy sender would. */
static void invalid_content_is_rejected(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct sr_err err = {0};
    struct sr_snapshot_version version = {
        .version = {.mod_revision = 2, .create_revision = 2, .version = 1, .value_size = 1},
        .key = sr_bytes_of("a"),
        .value = sr_bytes_of("1")};
    struct sr_buf data = {0};
    fill(source, 23, 20);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    struct sr_snapshot_header header;
    fixture_ok(sr_snapshot_header_unpack(stream->chunks[0].data, &header, &err), &err);
    header.request_count = 0;
    header.system_records[SR_SYSTEM_MEMBERSHIP].packed = (struct sr_bytes){0};
    struct sr_snapshot_chunk first = {.number = 0};
    sr_snapshot_header_pack(&header, &data);
    first.data = (struct sr_bytes){data.data, data.size};
    fixture_ok(sr_snapshot_content_add(first.content, 0, first.data, &err), &err);
    target_init(&target);
    struct sr_snapshot_writer *writer = writer_open(&target);
    fixture_ok(sr_snapshot_writer_put(writer, &first, &err), &err);
    sr_buf_clear(&data);
    sr_buf_append_u8(&data, SR_SNAPSHOT_VERSIONS);
    sr_snapshot_version_pack(&version, &data);
    version.version.sub = 1; /* a revision may change a key only once */
    sr_snapshot_version_pack(&version, &data);
    struct sr_snapshot_chunk second = {.number = 1, .data = {data.data, data.size}};
    memcpy(second.content, first.content, sizeof(second.content));
    fixture_ok(sr_snapshot_content_add(second.content, 1, second.data, &err), &err);
    assert_int_equal(sr_snapshot_writer_put(writer, &second, &err), SR_CORRUPT);
    sr_snapshot_writer_close(writer);
    sr_buf_close(&data);
    fixture_close(&target);
    stream_free(stream);
}

static void a_snapshot_of_another_cluster_is_rejected(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct sr_err err = {0};
    struct sr_snapshot_writer *writer = NULL;
    fill(source, 10, 20);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    target_init(&target);
    struct sr_snapshot_writer_options options = {.dir = target.dir,
                                                 .keyring = target.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER + 1,
                                                 .member_id = FIXTURE_MEMBER};
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    assert_int_equal(sr_snapshot_writer_put(writer, &stream->chunks[0], &err), SR_REJECTED);
    sr_snapshot_writer_close(writer);
    fixture_close(&target);
    stream_free(stream);
}

static void an_existing_store_is_not_overwritten(void **state)
{
    struct fixture *source = *state;
    struct sr_err err = {0};
    struct sr_snapshot_writer *writer = NULL;
    fill(source, 10, 20);
    fixture_flush(source);
    sr_store_close(source->store);
    source->store = NULL;
    struct sr_snapshot_writer_options options = {.dir = source->dir,
                                                 .keyring = source->keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    assert_int_equal(sr_snapshot_writer_open(&options, &writer, &err), SR_EXISTS);
}

/* Verification detects changes on disk after the last chunk. */
static void staged_data_is_verified(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct sr_err err = {0};
    fill(source, 12, 60);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    target_init(&target);
    struct sr_snapshot_writer *writer = writer_open(&target);
    put_from(writer, stream, 0);
    writer->point.state.hash[0] ^= 1; /* it is stored with the final state */
    assert_int_equal(sr_snapshot_writer_finish(writer, &err), SR_CORRUPT);
    assert_non_null(strstr(err.text, "the data read back does not match"));
    sr_snapshot_writer_close(writer);
    fixture_close(&target);
    stream_free(stream);
}

/* Changes a byte of the first header in the index, which reading the records back does not use. */
static void corrupt_index(struct sr_lmdb *lmdb)
{
    MDB_txn *txn = NULL;
    MDB_cursor *cursor = NULL;
    MDB_val key;
    MDB_val value;
    sr_lmdb_enter(lmdb);
    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_cursor_open(txn, lmdb->idx, &cursor), 0);
    assert_int_equal(mdb_cursor_get(cursor, &key, &value, MDB_FIRST), 0);
    uint8_t *changed = memcpy(commands_alloc(value.mv_size), value.mv_data, value.mv_size);
    changed[value.mv_size - 1] ^= 1;
    value.mv_data = changed;
    assert_int_equal(mdb_cursor_put(cursor, &key, &value, MDB_CURRENT), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
}

static void corrupt_finished_index(void *lmdb, enum sr_staging_phase phase, double fraction)
{
    if (phase == SR_STAGING_KEY_INDEX && fraction >= 1) {
        corrupt_index(lmdb);
    }
}

/* The next flush stores this digest, as if a row of the log had been lost. */
static void corrupt_log_digest(void *arg, enum sr_staging_phase phase, double fraction)
{
    struct sr_lmdb *lmdb = arg;

    if (phase == SR_STAGING_KEY_INDEX && fraction >= 1) {
        lmdb->digests.sums[SR_DIGEST_LOG]++;
    }
}

static void a_large_state_is_checked_while_it_is_read_back(void **state)
{
    struct fixture *source = *state;
    configure(source);
    for (uint64_t i = 0; i < 40; i++) {
        applied(source, put_large(i, 100000));
    }
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    enum { INTACT, CORRUPT_INDEX, CORRUPT_LOG, CASES };
    for (int kind = INTACT; kind < CASES; kind++) {
        struct fixture target;
        struct sr_err err = {0};
        bool is_corrupt = kind != INTACT;
        target_init(&target);
        struct sr_snapshot_writer *writer = writer_open_staging(&target, 4);
        writer->options.check_first_bytes_max = 1;
        put_from(writer, stream, 0);
        if (is_corrupt) {
            writer->progress = (struct sr_staging_progress){
                kind == CORRUPT_LOG ? corrupt_log_digest : corrupt_finished_index,
                &writer->store->lmdb};
        }
        assert_int_equal(sr_snapshot_writer_finish(writer, &err), is_corrupt ? SR_CORRUPT : SR_OK);
        assert_int_equal(writer->store->lmdb.fully_checked, !is_corrupt);
        assert_int_equal(strstr(err.text, "log: a row was removed") != NULL, kind == CORRUPT_LOG);
        sr_snapshot_writer_close(writer);
        fixture_close(&target);
    }
    stream_free(stream);
}

static void a_transfer_resumes_after_a_full_disk(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct sr_err err = {0};
    struct sr_snapshot_writer *writer = NULL;
    fill(source, 13, 400);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    target_init(&target);
    struct sr_snapshot_writer_options options = {.dir = target.dir,
                                                 .keyring = target.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER,
                                                 .map_bytes = 600 * 1024,
                                                 .staged_entries_max = 20};
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    size_t i = 0;
    int rc = SR_OK;
    while (rc == SR_OK && i < stream->count) {
        rc = sr_snapshot_writer_put(writer, &stream->chunks[i], &err);
        i += rc == SR_OK;
    }
    if (rc == SR_OK) {
        rc = sr_snapshot_writer_finish(writer, &err);
    }
    assert_int_equal(rc, SR_NO_SPACE);
    sr_snapshot_writer_close(writer);
    /* A new writer with enough space resumes. */
    writer = writer_open(&target);
    struct sr_snapshot_position position;
    sr_snapshot_writer_position(writer, &position);
    put_from(writer, stream, position.chunk);
    finish(writer);
    fixture_open(&target);
    check_same_point(source, &target);
    fixture_close(&target);
    stream_free(stream);
}

static void a_snapshot_can_seed_a_new_cluster(void **state)
{
    struct fixture *source = *state;
    struct fixture target;
    struct sr_err err = {0};
    struct sr_snapshot_writer *writer = NULL;
    fill(source, 14, 300);
    fixture_flush(source);
    struct stream *stream = stream_of(source);
    target_init(&target);
    struct sr_snapshot_writer_options options = {.dir = target.dir,
                                                 .keyring = target.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER + 1,
                                                 .member_id = FIXTURE_MEMBER + 1};
    struct sr_snapshot_new_cluster new_cluster = {.from_cluster_id = FIXTURE_CLUSTER,
                                                  .configuration = sr_bytes_of("one alone")};
    fixture_ok(sr_snapshot_writer_open_new_cluster(&options, &new_cluster, &writer, &err), &err);
    put_from(writer, stream, 0);
    finish(writer);
    target.options.cluster_id++;
    target.options.member_id++;
    fixture_open(&target);
    struct sr_store_point point;
    sr_store_point(target.store, &point);
    assert_int_equal(point.index, sr_store_applied_index(source->store));
    assert_int_equal(point.configuration_index, point.index);
    assert_int_equal(point.term, 1);
    assert_memory_equal(point.configuration.data, "one alone", 9);
    sr_buf_close(&point.configuration);
    check_same_content(source, &target);
    fixture_close(&target);
    stream_free(stream);
}

/* ---- Concurrent writes ---- */

struct work {
    struct fixture *fixture;
    atomic_bool stop;
};

/* Applies, flushes, and compacts, as a node's apply and flush threads do. */
static void *work_on(void *arg)
{
    struct work *work = arg;
    struct sr_err err = {0};
    uint64_t seed = 77;
    for (int i = 0; !atomic_load(&work->stop); i++) {
        (void)apply(work->fixture, random_command(&seed, 1 + i));
        if (i % 30 == 0) {
            (void)apply(work->fixture, compact(sr_store_revision(work->fixture->store) - 5));
        }
        if (i % 10 == 0) {
            (void)sr_store_freeze(work->fixture->store, true);
            fixture_ok(sr_store_flush(work->fixture->store, &err), &err);
        }
        commands_reset();
    }
    return NULL;
}

/* A snapshot must be consistent despite concurrent writes and compactions. */
static void snapshots_are_consistent_during_writes(void **state)
{
    struct fixture *source = *state;
    struct work work = {.fixture = source};
    pthread_t thread;
    fill(source, 15, 200);
    fixture_flush(source);
    assert_int_equal(pthread_create(&thread, NULL, work_on, &work), 0);
    for (int round = 0; round < 8; round++) {
        struct fixture target;
        struct stream *stream = stream_of(source);
        target_init(&target);
        struct sr_snapshot_writer *writer = writer_open(&target);
        put_from(writer, stream, 0);
        finish(writer);
        fixture_close(&target);
        stream_free(stream);
    }
    atomic_store(&work.stop, true);
    assert_int_equal(pthread_join(thread, NULL), 0);
}

int main(void)
{
    random_leases = true;
    const struct CMUnitTest tests[] = {
        commands_test(the_receiver_gets_the_same_state),
        commands_test(request_ids_expire_as_on_the_sender),
        commands_test(all_nodes_at_one_point_make_the_same_snapshot),
        commands_test(a_snapshot_is_unaffected_by_later_writes),
        commands_test(a_readers_pin_expires),
        commands_test(a_reader_earns_time_by_its_progress),
        commands_test(a_full_database_cancels_only_readers_that_block_a_removal),
        commands_test(an_invalid_position_is_rejected),
        commands_test(the_number_of_readers_is_limited),
        commands_test(a_snapshot_finishes_while_the_index_lags),
        commands_test(a_transfer_resumes_after_a_crash),
        commands_test(corrupt_and_out_of_order_chunks_are_rejected),
        commands_test(invalid_content_is_rejected),
        commands_test(a_snapshot_of_another_cluster_is_rejected),
        commands_test(an_existing_store_is_not_overwritten),
        commands_test(staged_data_is_verified),
        commands_test(a_large_state_is_checked_while_it_is_read_back),
        commands_test(a_transfer_resumes_after_a_full_disk),
        commands_test(a_snapshot_can_seed_a_new_cluster),
        commands_test(snapshots_are_consistent_during_writes),
    };
#ifdef __SANITIZE_THREAD__
    cmocka_set_test_filter("snapshots_are_consistent_during_writes"); /* the one with threads */
#endif
    return cmocka_run_group_tests(tests, NULL, NULL);
}
