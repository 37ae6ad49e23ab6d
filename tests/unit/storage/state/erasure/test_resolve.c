/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that subjects are found by their IDs, each on exactly one page.
 */
#include "storage/encryption/curves.h"
#include "storage/state/erasure/resolve.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define SUBJECTS 500

static int compare_ids(const void *a, const void *b)
{
    return memcmp(((const ProtobufCBinaryData *)a)->data, ((const ProtobufCBinaryData *)b)->data,
                  SR_SUBJECT_ID_BYTES);
}

/* Requests the subjects with even numbers, and one that has no record. */
static Strongroom__V1__ResolveRequest request_even(void)
{
    Strongroom__V1__ResolveRequest request = STRONGROOM__V1__RESOLVE_REQUEST__INIT;
    request.ids = commands_alloc(SUBJECTS * sizeof(*request.ids));
    for (unsigned i = 0; i <= SUBJECTS; i += 2) {
        char subject[32];
        uint8_t *id = commands_alloc(SR_SHA256_BYTES);
        (void)snprintf(subject, sizeof(subject), "p/%u/", i);
        assert_int_equal(sr_sha256(sr_bytes_of(subject), id, &(struct sr_err){0}), SR_OK);
        request.ids[request.n_ids++] = (ProtobufCBinaryData){SR_SUBJECT_ID_BYTES, id};
    }
    assert_false(sr_resolve_request_is_valid(&request));
    qsort(request.ids, request.n_ids, sizeof(*request.ids), compare_ids);
    assert_true(sr_resolve_request_is_valid(&request));
    return request;
}

static const char *text_in(ProtobufCBinaryData data)
{
    char *text = memcpy(commands_alloc(data.len + 1), data.data, data.len);
    text[data.len] = 0;
    return text;
}

/* Counts the subjects of the next page in @found, and advances @request. */
static void read_page(struct fixture *fixture, Strongroom__V1__ResolveRequest *request,
                      unsigned found[SUBJECTS + 1])
{
    char *pattern = (char *)data_of("p/*/").data;
    struct sr_policy policy = {.erasure = {.subjects = &pattern, .subjects_count = 1}};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    fixture_ok(sr_subjects_resolve(view, &policy, request, &body, &err), &err);
    const Strongroom__V1__ResolveResponse *page =
        unpack_response(&body, &strongroom__v1__resolve_response__descriptor);
    for (size_t i = 0; i < page->n_subjects; i++) {
        unsigned long number = strtoul(text_in(page->subjects[i]) + strlen("p/"), NULL, 10);
        assert_in_range(number, 0, SUBJECTS);
        found[number]++;
    }
    request->page_token = page->next_page_token; /* valid until the next page is unpacked */
}

static void test_each_subject_is_found_once_across_pages(void **state)
{
    struct fixture *fixture = *state;
    for (unsigned first = 0; first < SUBJECTS; first += 100) {
        put_subjects(fixture, first, 100);
    }
    applied(fixture, encrypted(fixture, put_text("p/2/second", "v")));
    applied(fixture, del(delete_request("p/4/", ""))); /* its history remains */
    applied(fixture, put_text("other", "v"));

    Strongroom__V1__ResolveRequest request = request_even();
    unsigned found[SUBJECTS + 1] = {0};
    unsigned pages = 0;
    do {
        read_page(fixture, &request, found);
        pages++;
    } while (request.page_token.len > 0 && pages < SUBJECTS);
    assert_in_range(pages, 2, 10);
    for (unsigned i = 0; i <= SUBJECTS; i++) {
        assert_int_equal(found[i], i % 2 == 0 && i < SUBJECTS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_each_subject_is_found_once_across_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
