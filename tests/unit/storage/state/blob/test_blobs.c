/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests blobs in the store, and compares random operations and garbage collection with a model.
 */
#include "proto/command.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/blob/garbage.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/source.h"
#include "storage/state/blob/upload.h"
#include "storage/state/history/subject_export.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define KIND(name) STRONGROOM__BLOB_CHANGE__CHANGE_##name

static Strongroom__Command *blob_command(Strongroom__BlobChange__ChangeCase kind, void *message)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_BLOB;
    strongroom__blob_change__init(command->blob = commands_alloc(sizeof(*command->blob)));
    command->blob->change_case = kind;
    command->blob->write = message;
    return command;
}

enum { KEYS = 4, STEPS = 600, CONTENT_BYTES = 32, CORRUPT_UPLOAD = 0 };

static uint8_t tokens[STEPS][SR_BLOB_UPLOAD_BYTES]; /* by the number of the upload */

/* Each chunk starts with @number. */
static void upload(struct fixture *fixture, const char *key, uint32_t number, uint32_t chunks)
{
    struct sr_blob blob = {.media_type = "text/plain"};
    uint8_t summary[SR_BLOB_SUMMARY_BYTES];
    uint8_t content[CONTENT_BYTES] = {0};
    SR_AUTO(sr_buf_close) struct sr_buf secret = {0};
    Strongroom__BlobUpload message = STRONGROOM__BLOB_UPLOAD__INIT;
    sr_put_u32(content, number);
    sr_upload_begin(&blob, "ann", sr_bytes_of(key), tokens[number], &secret);
    message.key = data_of(key);
    message.id = (ProtobufCBinaryData){sizeof(blob.id), blob.id};
    message.ttl = 60;
    message.secret = sr_binary_from(sr_buf_bytes(&secret));
    message.owner = sr_unconst("ann");
    applied(fixture, encrypted(fixture, blob_command(KIND(CREATE), &message)));
    message.secret = (ProtobufCBinaryData){0};
    for (; message.number < chunks; message.number++) {
        SR_AUTO(sr_buf_close) struct sr_buf chunk = {0};
        sr_blob_encrypt_chunk(&blob, message.number, (struct sr_bytes){content, sizeof(content)},
                              NULL, &chunk, summary);
        chunk.data[0] ^= number == CORRUPT_UPLOAD;
        message.chunk = sr_binary_from(sr_buf_bytes(&chunk));
        message.summary = (ProtobufCBinaryData){sizeof(summary), summary};
        applied(fixture, blob_command(KIND(WRITE), &message));
    }
}

/* Returns a put of the blob at @from, or else of the upload @number, as a node would propose it. */
static const Strongroom__Command *put_blob(struct fixture *fixture, const char *key,
                                           const char *from, uint32_t number)
{
    Strongroom__Command *command = put_text(key, "");
    Etcdserverpb__BlobSource *source = command->put->blob = commands_alloc(sizeof(*source));
    etcdserverpb__blob_source__init(source);
    if (from != NULL) {
        source->copy = data_of(from);
    } else {
        source->upload = (ProtobufCBinaryData){SR_BLOB_UPLOAD_BYTES, tokens[number]};
        source->size = CONTENT_BYTES;
    }
    assert_int_equal(sr_blob_resolve(fixture->store, command, "ann", &commands_arena, NULL), SR_OK);
    assert_int_equal(source->upload.len, 0);
    return encrypted(fixture, command);
}

/* Returns the number of the blob's upload, or 0 if there is no blob. */
static uint32_t content_of(struct fixture *fixture, const char *key, int64_t revision)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf data = {0};
    struct sr_blob blob;
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    if (sr_blob_find(view, sr_bytes_of(key), &revision, &blob, &err) != SR_OK) {
        return 0;
    }
    fixture_ok(sr_blob_read_chunk(view, &blob, INT64_MAX, 0, &data, &err), &err);
    return sr_get_u32(data.data);
}

static size_t count_internal(struct fixture *fixture)
{
    const struct sr_interval all = {sr_bytes_of(SR_BLOB_PARTS), sr_bytes_of(SR_INTERNAL_END)};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    assert_int_equal(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, NULL), SR_OK);
    sr_scan_include_internal(scan);
    size_t count = 0;
    while (sr_scan_next(scan, &(struct sr_bytes){0}, &(struct sr_version){0}, NULL) == SR_OK) {
        count++;
    }
    return count;
}

/* Returns the number of commands. */
static unsigned collect(struct fixture *fixture, uint64_t wall_ms)
{
    static struct sr_blob_scan scan;
    unsigned count = 0;
    for (int passes = 0; passes < 2;) {
        scan.is_of_uploads = passes == 0;
        int status = sr_blob_scan_step(&scan, fixture->store, wall_ms, NULL);
        assert_true(status == SR_OK || status == SR_AGAIN);
        passes += status == SR_OK;
        Strongroom__BlobGarbage garbage = STRONGROOM__BLOB_GARBAGE__INIT;
        garbage.keys = scan.keys;
        garbage.n_keys = scan.count;
        applied(fixture, blob_command(KIND(COLLECT), &garbage));
        count += scan.count > 0;
    }
    return count;
}

static void compact_to(struct fixture *fixture, int64_t revision)
{
    (void)apply(fixture, compact(revision));
    do {
        fixture_flush(fixture);
    } while (sr_store_has_work(fixture->store));
}

static void test_an_abandoned_upload_is_freed_in_steps(void **state)
{
    upload(*state, "a", 1, SR_BLOB_GARBAGE_KEYS_MAX + 1);
    assert_int_equal(collect(*state, 0), 0);
    assert_int_equal(collect(*state, UINT64_MAX), 3);
    assert_int_equal(count_internal(*state), 0);
    apply_fails(*state, put_blob(*state, "a", NULL, 1), SR_API_UPLOAD_NOT_FOUND);
}

static void test_apply_does_not_trust_stale_proposals(void **state)
{
    upload(*state, "a", 1, 1);
    const Strongroom__Command *publish = put_blob(*state, "a", NULL, 1);
    const Strongroom__Command *copy = put_blob(*state, "b", "a", 0);
    struct sr_blob_name chunk = sr_blob_name(publish->put->blob->id.data, SR_BLOB_CHUNK, 0, 0);
    Strongroom__BlobGarbage garbage = STRONGROOM__BLOB_GARBAGE__INIT;
    garbage.keys = (ProtobufCBinaryData[]){data_of("a"), data_of(chunk.text)};
    garbage.n_keys = 2;
    applied(*state, blob_command(KIND(COLLECT), &garbage));
    applied(*state, publish);
    applied(*state, blob_command(KIND(COLLECT), &garbage));
    applied(*state, del(delete_request(chunk.text, "")));
    apply_fails(*state, put_text(chunk.text, "v"), SR_API_KEY_INTERNAL);
    assert_string_equal(pair_of(*state, chunk.text), "none");
    assert_int_equal(content_of(*state, "a", 0), 1);

    /* That rejection is not stored, so the same request succeeds with a new descriptor. */
    apply_fails(*state, with_id(sr_unconst(copy), 1), SR_API_BLOB_SOURCE_CHANGED);
    applied(*state, with_id(sr_unconst(put_blob(*state, "b", "a", 0)), 1));
    assert_int_equal(content_of(*state, "b", 0), 1);

    copy = put_blob(*state, "b", "a", 0);
    applied(*state, put_text("a", "plain"));
    apply_fails(*state, copy, SR_API_BLOB_SOURCE_CHANGED);
    copy->put->lease = 7; /* the first rejection ends the command */
    apply_fails(*state, copy, SR_API_LEASE_NOT_FOUND);
    apply_fails(*state, put_blob(*state, "p/1/", "a", 0), SR_API_BLOB_OTHER_SUBJECT);
    applied(*state, encrypted(*state, put_text("p/1/a", "v")));
    apply_fails(*state, put_blob(*state, "p/1/", "p/1/a", 0), SR_API_NOT_A_BLOB);
}

static struct sr_upload stored_upload(struct fixture *fixture, const char *key, uint32_t number)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_upload stored;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    assert_int_equal(sr_upload_get(view, tokens[number], sr_bytes_of(key), &stored, NULL), SR_OK);
    return stored;
}

static bool yields_key(struct fixture *fixture, const struct sr_upload *stored, const char *key,
                       const uint8_t *token)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    return sr_upload_open(view, stored, token, "ann", sr_bytes_of(key), &(struct sr_blob){0});
}

/* `kept` stands for the copy in a backup or the Raft log, where the upload is still open. */
static void test_a_token_and_an_old_upload_yield_no_key_after_an_erasure(void **state)
{
    upload(*state, "p/1/a", 1, 1);
    struct sr_upload kept = stored_upload(*state, "p/1/a", 1);
    assert_null(memmem(kept.secret, kept.secret_size, "text/plain", strlen("text/plain")));
    applied(*state, put_blob(*state, "p/1/a", NULL, 1));
    assert_true(yields_key(*state, &kept, "p/1/a", tokens[1]));
    applied(*state, erase("p/1/"));
    assert_false(yields_key(*state, &kept, "p/1/a", tokens[1]));
    kept.is_encrypted = false;
    kept.secret_size = SR_UPLOAD_HALF_BYTES;
    assert_false(yields_key(*state, &kept, "p/1/a", tokens[1]));

    /* Outside a subject, the stored half is not enough either. */
    upload(*state, "a", 2, 1);
    kept = stored_upload(*state, "a", 2);
    assert_true(yields_key(*state, &kept, "a", tokens[2]));
    tokens[2][SR_BLOB_UPLOAD_BYTES - 1] ^= 1;
    assert_false(yields_key(*state, &kept, "a", tokens[2]));
}

static void test_a_new_pattern_ends_the_uploads_that_it_covers(void **state)
{
    upload(*state, "q/1/a", 1, 1);
    upload(*state, "p/1/a", 2, 1);
    applied(*state, configure("q/*/"));
    apply_fails(*state, put_blob(*state, "q/1/a", NULL, 1), SR_API_UPLOAD_NOT_FOUND);
    applied(*state, put_blob(*state, "p/1/a", NULL, 2));
}

/* The chunks take several commands, so the owner must be deleted last. */
static void test_collected_chunks_return_to_their_owner(void **state)
{
    struct fixture *fixture = *state;
    const uint32_t chunks = 2 * SR_BLOB_GARBAGE_KEYS_MAX;
    upload(fixture, "a", 1, chunks);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    const struct sr_share *share = sr_shares_get(sr_store_shares(fixture->store), "ann");
    assert_int_equal(share->obsolete_bytes, 0);
    (void)collect(fixture, UINT64_MAX);
    size_t name_size = strlen(sr_blob_name(tokens[1], SR_BLOB_CHUNK, 0, 0).text);
    size_t each =
        sr_share_version_bytes(name_size, CONTENT_BYTES + SR_GCM_NONCE_BYTES + SR_GCM_TAG_BYTES) +
        SR_BLOB_SUMMARY_BYTES;
    assert_in_range(share->obsolete_bytes, chunks * each, (chunks + 10) * each);
}

static void test_the_export_of_a_subject_continues_after_unreadable_data(void **state)
{
    struct fixture *fixture = *state;
    upload(fixture, "p/1/a", CORRUPT_UPLOAD, 1);
    applied(fixture, put_blob(fixture, "p/1/a", NULL, CORRUPT_UPLOAD));
    const Strongroom__Command *corrupt = encrypted(fixture, put_text("p/1/b", "value"));
    corrupt->put->value.data[0] ^= 1;
    applied(fixture, corrupt);
    applied(fixture, encrypted(fixture, put_text("p/1/c", "intact")));

    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_subject_page_wipe) struct sr_subject_page page = {0};
    struct sr_err err = {0};
    const Strongroom__V1__SubjectExportRequest request = {.subject = data_of("p/1/")};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    fixture_ok(sr_subject_export(&request, fixture->store, view, &page, &err), &err);
    sr_buf_append_u8(&page.lines, 0);
    const char *lines = (const char *)page.lines.data;
    assert_non_null(strstr(lines, "\"unreadable\",\"key\":\"p/1/a\""));
    assert_non_null(strstr(lines, "\"unreadable\",\"key\":\"p/1/b\""));
    assert_non_null(strstr(lines, "\"value\":\"intact\""));
    assert_non_null(strstr(lines, "\"unreadable\":2,"));
}

/* The first two are in one subject, and the others in none. */
static const char *const keys[KEYS] = {"p/1/", "p/1/b", "a", SR_INTERNAL_END};

struct model {
    int64_t revision;
    uint32_t content[KEYS];
};

static void change_randomly(struct fixture *fixture, struct model *history, uint32_t step,
                            unsigned *seed)
{
    uint32_t *content = history[step].content;
    int to = rand_r(seed) % KEYS, from = rand_r(seed) % KEYS, choice = rand_r(seed) % 20;
    if (choice < 4) {
        upload(fixture, keys[to], content[to] = step, 1);
        (void)collect(fixture, 0);
        applied(fixture, put_blob(fixture, keys[to], NULL, step));
    } else if (choice < 8 && (to < 2) != (from < 2)) {
        apply_fails(fixture, put_blob(fixture, keys[to], keys[from], 0), SR_API_BLOB_OTHER_SUBJECT);
    } else if (choice < 8 && content[from] != 0) {
        applied(fixture, put_blob(fixture, keys[to], keys[from], 0));
        content[to] = content[from];
    } else if (choice < 14 && content[to] != 0) {
        Strongroom__Command *keep = put_text(keys[to], "");
        keep->put->ignore_value = true;
        applied(fixture, keep);
    } else if (choice < 17) {
        applied(fixture, choice % 2 ? del(delete_request(keys[to], ""))
                                    : encrypted(fixture, put_text(keys[to], "v")));
        content[to] = 0;
    } else if (choice == 17 && to < 2) {
        applied(fixture, erase(keys[0]));
        for (uint32_t i = 0; i <= step; i++) {
            history[i].content[0] = history[i].content[1] = 0;
        }
    } else {
        compact_to(fixture, sr_store_revision(fixture->store) - rand_r(seed) % 30);
        fixture_reopen(fixture);
    }
}

static void test_chunks_last_exactly_as_long_as_a_version(void **state)
{
    static struct model history[STEPS];
    struct fixture *fixture = *state;
    unsigned seed = 1;
    for (uint32_t step = 1; step < STEPS; step++) {
        history[step] = history[step - 1];
        change_randomly(fixture, history, step, &seed);
        (void)collect(fixture, 0);
        history[step].revision = sr_store_revision(fixture->store);
        int64_t compacted = sr_store_compact_revision(fixture->store);
        for (uint32_t i = step; i > 0 && history[i].revision >= compacted; i--) {
            for (size_t k = 0; k < KEYS; k++) {
                assert_int_equal(content_of(fixture, keys[k], history[i].revision),
                                 history[i].content[k]);
            }
        }
        commands_reset();
    }
    compact_to(fixture, applied(fixture, del(delete_request("a", "\xff\xff\xff"))));
    assert_true(count_internal(fixture) > 0);
    (void)collect(fixture, 0);
    assert_int_equal(count_internal(fixture), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_an_abandoned_upload_is_freed_in_steps),
        subjects_test(test_apply_does_not_trust_stale_proposals),
        subjects_test(test_a_token_and_an_old_upload_yield_no_key_after_an_erasure),
        subjects_test(test_a_new_pattern_ends_the_uploads_that_it_covers),
        subjects_test(test_collected_chunks_return_to_their_owner),
        subjects_test(test_the_export_of_a_subject_continues_after_unreadable_data),
        subjects_test(test_chunks_last_exactly_as_long_as_a_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
