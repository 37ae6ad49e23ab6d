/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which erasures wait for soft-deleted subject keys.
 */
#include "node/backup/erasure/undeletable.h"
#include "storage/target/target_impl.h"
#include "tests/unit/cmocka.h"

#define OWN_ID 7
#define EPOCHS 8
#define COPIES 70000 /* more than a list of subject keys can hold */

static const struct sr_subject_keys_name stored = {.cluster_id = OWN_ID, .point.epoch = EPOCHS};

static uint64_t waiting_for(const Strongroom__ErasureState *state, uint64_t cluster_id,
                            uint32_t epoch)
{
    struct sr_undeletable found = {.state = state, .stored = &stored};
    struct sr_subject_keys_name head = {
        .cluster_id = cluster_id, .point.epoch = epoch, .index = epoch};
    sr_undeletable_add(&found, &head);
    return found.waiting;
}

/* Bit N of @erased is set if an erasure has started the epoch N + 1, and that of @listed if the
 * state lists that erasure. Each log index equals its epoch. */
static void check_history(unsigned erased, unsigned listed)
{
    Strongroom__ErasureEntry entries[EPOCHS];
    Strongroom__ErasureEntry *pending[EPOCHS];
    Strongroom__ErasureState state = {.key_epoch = EPOCHS, .pending = pending};
    for (uint32_t i = 0; i < EPOCHS; i++) {
        if (erased >> i & 1) {
            entries[i] = (Strongroom__ErasureEntry){.number = ++state.erasures, .key_epoch = i + 1};
            state.erasure_index = i + 1;
            pending[state.n_pending] = &entries[i];
            state.n_pending += listed >> i & 1;
        }
    }
    for (uint32_t epoch = 1; epoch <= EPOCHS; epoch++) {
        uint64_t later = (uint64_t)__builtin_popcount(erased >> epoch);
        uint64_t waiting = waiting_for(&state, OWN_ID, epoch);
        assert_true(listed == erased || later == 0 ? waiting == later : waiting >= later);
        assert_int_equal(waiting_for(&state, OWN_ID + 1, epoch), state.erasures);
    }
    assert_int_equal(waiting_for(&state, OWN_ID, EPOCHS + 1), state.erasures);
}

static void test_a_head_delays_all_later_erasures(void **unused)
{
    (void)unused;
    for (unsigned erased = 0; erased < 1u << EPOCHS; erased++) {
        for (unsigned listed = 0; listed <= erased; listed++) {
            check_history(erased, listed & erased);
        }
    }
}

/* Lists heads in descending order, of which all but two are soft-deleted. */
static int list_copies(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                       void *arg, struct sr_err *err)
{
    (void)target;
    (void)prefix;
    for (uint64_t i = COPIES; i > 0; i--) {
        struct sr_subject_keys_name name = {.cluster_id = OWN_ID, .index = i};
        struct sr_target_object object = {
            .copy = i > 2 ? SR_TARGET_COPY_SOFT_DELETED : SR_TARGET_COPY_VERSION, .expires_ms = i};
        sr_subject_keys_name(&name);
        memcpy(object.name, name.text, sizeof(object.name));
        SR_TRY(each(arg, &object, err));
    }
    return SR_OK;
}

static void keep_last(void *arg, const struct sr_subject_keys_name *name)
{
    sr_undeletable_keep_last(arg, name);
}

static void test_a_list_is_sorted_and_omits_soft_deleted_copies(void **unused)
{
    (void)unused;
    static const struct sr_target_operations operations = {.list_versions = list_copies};
    struct sr_target target = {.operations = &operations};
    struct sr_subject_keys_name last = {0};
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    assert_int_equal(
        sr_subject_keys_list_versions(&target, 0, &list, keep_last, &last, &(struct sr_err){0}),
        SR_OK);
    assert_int_equal(list.count, 2);
    assert_int_equal(list.names[0].index, 1);
    assert_int_equal(last.expires_ms, COPIES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_head_delays_all_later_erasures),
        cmocka_unit_test(test_a_list_is_sorted_and_omits_soft_deleted_copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
