/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests incremental growth of the request ID ring: no entry is lost or reappears, and no step does
 * much work.
 */
#include "tests/unit/cmocka.h"

#include "storage/mvcc/dedup/request_ring.h"

#define NO_BOUND ((size_t)1 << 23)

static struct sr_request_name name_of(uint64_t number)
{
    struct sr_request_name name = {0};
    sr_put_u64(name.bytes, number * UINT64_C(0x9e3779b97f4a7c15));
    sr_put_u64(name.bytes + 8, ~number * UINT64_C(0xc2b2ae3d27d4eb4f));
    return name;
}

static void add(struct sr_requests *requests, uint64_t of)
{
    struct sr_request_name name = name_of(of);
    sr_request_ring_add(requests, NO_BOUND, &name, NULL);
}

/* Returns UINT64_MAX if the name is not in the ring. */
static uint64_t number_of(const struct sr_requests *requests, uint64_t of)
{
    struct sr_request_name name = name_of(of);
    const struct sr_dedup_entry *fresh = NULL;
    uint64_t number = 0;
    return sr_request_ring_find(requests, &name, &number, &fresh) ? number : UINT64_MAX;
}

/* Returns a ring that has just doubled @times times. Each entry's name is derived from its
 * number. */
static struct sr_requests *grown(int times)
{
    struct sr_requests *requests = sr_request_ring_new((const uint8_t *)"a seed of 16 bytes");
    size_t size = requests->ring.size << times;
    sr_request_ring_start(requests, 1000);
    while (requests->ring.size < size) {
        add(requests, requests->next);
    }
    return requests;
}

static void growth_moves_only_a_few_at_once(void **state)
{
    (void)state;
    struct sr_requests *requests = grown(4);
    assert_in_range(requests->next - requests->old_end, 1, 16);
    sr_requests_free(requests);
}

static void lookups_are_correct_during_growth_and_eviction(void **state)
{
    (void)state;
    struct sr_requests *requests = grown(1);
    while (requests->ring.size < 32768) {
        add(requests, requests->next);
        if (requests->next % 3 == 0) {
            sr_request_ring_evict(requests);
        }
        for (uint64_t i = 900; requests->next % 251 == 0 && i < requests->next + 100; i++) {
            bool is_kept = i >= requests->first && i < requests->next;
            assert_int_equal(number_of(requests, i), is_kept ? i : UINT64_MAX);
        }
    }
    sr_requests_free(requests);
}

static void a_name_evicted_from_the_old_ring_can_be_added_again(void **state)
{
    (void)state;
    struct sr_requests *requests = grown(1);
    sr_request_ring_evict(requests);
    assert_int_equal(number_of(requests, 1000), UINT64_MAX);
    add(requests, 1000);
    assert_int_equal(number_of(requests, 1000), requests->next - 1);
    while (requests->first < requests->next) {
        sr_request_ring_evict(requests);
    }
    assert_null(requests->old.slots);
    sr_request_ring_start(requests, 5);
    add(requests, 1000);
    assert_int_equal(number_of(requests, 1000), 5);
    sr_requests_free(requests);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_moves_only_a_few_at_once),
        cmocka_unit_test(lookups_are_correct_during_growth_and_eviction),
        cmocka_unit_test(a_name_evicted_from_the_old_ring_can_be_added_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
