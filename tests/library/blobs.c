/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests blobs: uploads, readers, their races, and their failures.
 */
#include "support.h"

enum { MIB = 1 << 20, SIZE = 6 * MIB + 123 };

static char content[SIZE];

static struct strongroom_bytes part(size_t offset, size_t size)
{
    return (struct strongroom_bytes){content + offset, size};
}

static struct strongroom_blob *begin_upload(struct strongroom_bytes data)
{
    struct strongroom_blob *blob = NULL;
    EXPECT(OK, blob_create, db, T("b"), NULL, &blob, NULL);
    EXPECT(OK, blob_write, blob, data, NULL);
    return blob;
}

static int64_t upload(struct strongroom_bytes data)
{
    struct strongroom_blob *blob = begin_upload(data);
    EXPECT(OK, blob_commit, blob, NULL);
    strongroom_blob_close(blob);
    return last->revision;
}

static struct strongroom_blob *open_at(int64_t revision)
{
    struct strongroom_blob *blob = NULL;
    EXPECT(OK, blob_open, db, T("b"), &blob, WITH(.revision = revision));
    return blob;
}

/* Reads all of @blob in pieces of @step bytes, and closes it. */
static void assert_content(struct strongroom_blob *blob, struct strongroom_bytes data, size_t step)
{
    size_t at = 0;
    do {
        EXPECT(OK, blob_read, blob, (int64_t)at, step, NULL);
        assert_true(last->data.size <= step && at + last->data.size <= data.size);
        assert_int_equal(memcmp(last->data.data, data.data + at, last->data.size), 0);
        at += last->data.size;
    } while (last->data.size > 0);
    assert_int_equal(at, data.size);
    strongroom_blob_close(blob);
}

static void compact(void)
{
    char request[12] = {8}; /* field 1, a varint */
    size_t size = 1;
    EXPECT(OK, put, db, T("other"), T(""), NULL);
    for (int64_t left = last->revision; left > 0; left >>= 7) {
        request[size++] = (char)((left & 127) | (left > 127 ? 128 : 0));
    }
    EXPECT(OK, call, db, "/etcdserverpb.KV/Compact", ((struct strongroom_bytes){request, size}),
           NULL);
}

TEST(an_upload_declares_its_size_and_media_type)
{
    const struct strongroom_upload declared = {.size = MIB + 1, .media_type = "image/png"};
    struct strongroom_blob *blob = NULL;
    EXPECT(OK, blob_create, db, T("s/b"), &declared, &blob, NULL);
    EXPECT(OK, blob_write, blob, part(0, MIB), NULL);
    EXPECT(INVALID, blob_commit, blob, NULL);
    strongroom_blob_close(blob);
    EXPECT(OK, blob_create, db, T("s/b"), &declared, &blob, NULL);
    EXPECT(OK, blob_write, blob, part(0, MIB + 1), NULL);
    EXPECT(OK, blob_commit, blob, NULL);
    strongroom_blob_close(blob);
    EXPECT(OK, blob_open, db, T("s/b"), &blob, NULL);
    assert_string_equal(last->blob->media_type, "image/png");
    strongroom_blob_close(blob);
}

TEST(the_export_of_a_subject_has_pages)
{
    const struct strongroom_result *first = NULL;
    EXPECT(OK, put, db, T("e/1"), part(0, MIB), NULL);
    EXPECT(OK, put, db, T("e/2"), T("second"), NULL);
    assert_int_equal(strongroom_export_subject(db, T("e/"), false, T(""), NULL, &first),
                     STRONGROOM_OK);
    assert_true(first->more && first->data.size > MIB);
    EXPECT(OK, export_subject, db, T("e/"), false, first->page_token, NULL);
    assert_true(!last->more && strstr(last->data.data, "\"value\":\"second\"") != NULL);
    strongroom_result_free(first);
    EXPECT(INVALID, export_subject, db, T("e"), false, T(""), NULL);
}

TEST(a_blob_appears_at_its_commit)
{
    struct strongroom_blob *reader = NULL;
    struct strongroom_blob *blob = begin_upload(part(0, 7));
    EXPECT(OK, blob_write, blob, part(7, SIZE - 7), NULL);
    EXPECT(NOT_FOUND, blob_open, db, T("b"), &reader, NULL);
    EXPECT(INVALID, blob_read, reader, 0, 1, NULL);
    strongroom_blob_close(reader);
    EXPECT(OK, blob_commit, blob, NULL);
    int64_t revision = last->revision;
    EXPECT(INVALID, blob_write, blob, part(0, 1), NULL);
    strongroom_blob_close(blob);
    reader = open_at(0);
    assert_int_equal(last->blob->size, SIZE);
    assert_int_equal(last->blob->mod_revision, revision);
    EXPECT(OK, blob_read, reader, 2 * MIB - 3, 100, NULL);
    assert_int_equal(last->data.size, 3);
    assert_memory_equal(last->data.data, content + (size_t)2 * MIB - 3, 3);
    assert_content(reader, part(0, SIZE), 300000);
    assert_int_equal(count_below("b"), 1);

    for (size_t size = 0; size <= MIB; size += MIB) {
        upload(part(1, size));
        assert_content(open_at(0), part(1, size), SIZE);
        assert_int_equal(count_below("b"), 1);
    }
    EXPECT(OK, delete, db, T("b"), NULL);
    assert_int_equal(last->count, 1);
    assert_int_equal(count_below("b"), 0);
}

TEST(a_reader_keeps_its_version_until_it_is_compacted)
{
    int64_t first = upload(part(0, 10));
    struct strongroom_blob *old = open_at(0);
    struct strongroom_blob *late = open_at(0);
    upload(part(5, 20));
    struct strongroom_blob *current = open_at(0);
    assert_content(old, part(0, 10), SIZE);
    assert_content(open_at(first), part(0, 10), SIZE);
    compact();
    EXPECT(COMPACTED, blob_read, late, 0, 1, NULL);
    strongroom_blob_close(late);
    assert_content(current, part(5, 20), SIZE);
}

TEST(a_transaction_publishes_copies_and_moves)
{
    upload(part(9, 9));
    struct strongroom_txn *txn = strongroom_txn_new();
    struct strongroom_blob *blob = begin_upload(part(0, MIB + 1));
    EXPECT(OK, blob_finish, blob, NULL);
    strongroom_blob_close(blob);
    strongroom_txn_publish_blob(txn, T("b"), last->data, NULL);
    strongroom_txn_copy_blob(txn, T("b"), T("old"), NULL);
    EXPECT(OK, commit, db, txn, NULL);
    EXPECT(EXPIRED, commit, db, txn, NULL);
    assert_content(open_at(0), part(0, MIB + 1), SIZE);

    strongroom_txn_reset(txn);
    strongroom_txn_move_blob(txn, T("old"), T("b"), WITH(.flags = STRONGROOM_PREVIOUS));
    EXPECT(OK, commit, db, txn, NULL);
    assert_true(strongroom_value_is_blob(last->responses[0].records[0].value));
    EXPECT(NOT_FOUND, commit, db, txn, NULL);
    strongroom_txn_free(txn);
    assert_content(open_at(0), part(9, 9), SIZE);
    EXPECT(OK, put, db, T("b"), T("plain"), NULL);
    EXPECT(INVALID, blob_open, db, T("b"), &blob, NULL);
    strongroom_blob_close(blob);
}

TEST(calls_complete_asynchronously)
{
    struct outcome outcome = {0};
    struct strongroom_blob *blob = NULL;
    char *copy = memcpy(malloc(SIZE), content, SIZE);
    EXPECT(OK, blob_create, db, T("b"), NULL, &blob, INTO(outcome));
    WAIT_UNTIL(outcome.count == 1);
    EXPECT(OK, blob_write, blob, ((struct strongroom_bytes){copy, SIZE}), INTO(outcome));
    free(memset(copy, 0, SIZE));
    WAIT_UNTIL(outcome.count == 2);
    EXPECT(OK, blob_commit, blob, INTO(outcome));
    WAIT_UNTIL(outcome.count == 3);
    assert_int_equal(outcome.code, STRONGROOM_OK);
    strongroom_blob_close(blob);
    assert_content(open_at(0), part(0, SIZE), SIZE);
}

TEST(a_failed_write_prevents_the_commit)
{
    struct outcome outcome = {0};
    struct strongroom_blob *blob = NULL;
    struct strongroom *client = open_with((struct strongroom_config){.own_loop = true});
    EXPECT(OK, blob_create, client, T("b"), NULL, &blob, NULL);
    EXPECT(OK, blob_write, blob, part(0, SIZE), INTO(outcome));
    EXPECT(INVALID, blob_write, blob, part(0, 1), NULL); /* the first is still waiting */
    WAIT_UNTIL((strongroom_dispatch(client), outcome.count == 1));
    EXPECT(INVALID, blob_commit, blob, NULL);
    strongroom_blob_close(blob);

    EXPECT(OK, blob_create, client, T("b"), NULL, &blob, NULL);
    EXPECT(OK, blob_write, blob, part(0, SIZE), INTO(outcome));
    strongroom_blob_close(blob);
    strongroom_close(client);
    assert_int_equal(outcome.count, 2);
    assert_int_equal(outcome.code, STRONGROOM_CANCELLED);
    EXPECT(NOT_FOUND, get, db, T("b"), NULL);
}

TEST(the_error_for_a_large_value_points_to_blobs)
{
    for (size_t size = (size_t)7 * MIB / 4; size < SIZE; size *= 3) {
        const struct strongroom_result *result = NULL;
        (void)strongroom_put(db, T("b"), part(0, size), NULL, &result);
        assert_non_null(strstr(result->hint, "blob"));
        strongroom_result_free(result);
    }
}

int main(void)
{
    for (uint32_t i = 0, random = 1; i < SIZE; i++) {
        random = random * 1664525 + 1013904223;
        content[i] = (char)(random >> 24);
    }
    const struct CMUnitTest tests[] = {
        RUN(a_blob_appears_at_its_commit),
        RUN(an_upload_declares_its_size_and_media_type),
        RUN(the_export_of_a_subject_has_pages),
        RUN(a_reader_keeps_its_version_until_it_is_compacted),
        RUN(a_transaction_publishes_copies_and_moves),
        RUN(calls_complete_asynchronously),
        RUN(a_failed_write_prevents_the_commit),
        RUN(the_error_for_a_large_value_points_to_blobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
