/* SPDX-License-Identifier: Apache-2.0
 *
 * A fixture for tests that install the control rows of one store in another.
 *
 * The two stores apply some commands together, and then diverge. Both have one generation, so the
 * log index orders their changes: `later` puts a store's next changes above all of the other's.
 */
#ifndef SR_TESTS_UNIT_STORAGE_STATE_CONTROL_TWO_STORES_H
#define SR_TESTS_UNIT_STORAGE_STATE_CONTROL_TWO_STORES_H

#include "storage/mvcc/control/control_table.h"
#include "storage/state/takeover/install.h"
#include "storage/state/takeover/install_command.h"
#include "tests/unit/storage/archive_fixture.h"
#include "tests/unit/storage/cluster_commands.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define POLICY "erasure.subjects[0]=p/*/ erasure.grace_period=100ms"
#define LIST   SR_AUTO(sr_buf_close) struct sr_buf

static struct fixture own;
static struct fixture other;
static struct sr_err failure;
#define OK(call) fixture_ok(call, &failure)

/* ---- Two stores ---- */

static inline void both(const Strongroom__Command *command)
{
    applied(&own, command);
    applied(&other, command);
}

static inline void later(struct fixture *fixture)
{
    const struct fixture *second = fixture == &own ? &other : &own;
    while (sr_store_applied_index(fixture->store) < sr_store_applied_index(second->store)) {
        OK(sr_store_apply_empty(fixture->store, sr_store_applied_index(fixture->store) + 1,
                                COMMANDS_TERM, &failure));
    }
}

static inline int open_both(void **state)
{
    (void)state;
    fixture_init(&own);
    fixture_init(&other);
    fixture_open(&own);
    fixture_open(&other);
    both(policy_init(POLICY));
    return 0;
}

static inline int close_both(void **state)
{
    (void)state;
    (void)teardown(&(void *){&own});
    return teardown(&(void *){&other});
}

static inline struct sr_buf rows_of(struct fixture *fixture)
{
    struct sr_buf rows = {0};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    fixture_flush(fixture);
    OK(sr_view_open(fixture->store, &view, &failure));
    OK(sr_control_read(view, 0, &rows, &failure));
    return rows;
}

static inline struct sr_control_installed
install_rows(struct fixture *into, const struct sr_buf *rows, struct sr_keys_point keys)
{
    struct sr_audit_origin origin = {.time_ms = 1000};
    struct sr_control_installed installed;
    SR_AUTO_PTR(sr_control_install_close) struct sr_control_install *install = NULL;
    fixture_flush(into);
    OK(sr_control_install_open(into->store, sr_buf_bytes(rows), &origin, &install, &failure));
    OK(sr_control_install_rules(install, into->store, &failure));
    OK(sr_control_install_finish(install, into->store, keys, &installed, &failure));
    fixture_reopen(into); /* checks the state, and the digests of its tables */
    return installed;
}

static inline struct sr_control_installed merge_other(void)
{
    LIST rows = rows_of(&other);
    return install_rows(&own, &rows, (struct sr_keys_point){0});
}

static inline size_t live_records(const char *key)
{
    return (size_t)read_range(&own, range_request(key, ""))->count;
}

static inline void put_record(struct fixture *fixture, const char *key)
{
    applied(fixture, encrypted(fixture, put_text(key, "{\"n\":1}")));
}

/* ---- Promotions ---- */

static inline Strongroom__Command *install_command(const struct sr_control_changes *changes)
{
    static uint8_t random[SR_KEY_BYTES] = {1};
    Strongroom__Command *command = command_new();
    Strongroom__ControlInstall *install = commands_alloc(sizeof(*install));
    strongroom__control_install__init(install);
    install->rows = sr_binary_from(sr_buf_bytes(&changes->rows));
    install->replaced = sr_binary_from(sr_buf_bytes(&changes->replaced));
    install->erased_subjects = sr_binary_from(sr_buf_bytes(&changes->erased_subjects));
    install->purged_keys = sr_binary_from(sr_buf_bytes(&changes->purged_keys));
    install->dated_subjects = sr_binary_from(sr_buf_bytes(&changes->dated_subjects));
    install->random = (ProtobufCBinaryData){sizeof(random), random};
    command->operation_case = STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL;
    command->control_install = install;
    return command;
}

static inline void add_standby(void)
{
    Strongroom__MemberInfo *members[] = {in_region(1, "east", false), in_region(2, "west", true)};
    both(init_members(2, members));
}

/* Returns what `own` lacks of `other`, as its promotion would find it. */
static inline struct sr_control_changes later_changes(void)
{
    struct sr_control_changes changes = {0};
    LIST rows = rows_of(&other);
    fixture_flush(&own);
    OK(sr_control_changes_select(own.store, sr_buf_bytes(&rows), &changes, &failure));
    OK(sr_control_changes_find_erased(own.store, &changes, &failure));
    return changes;
}

/* Promotes `own` with @changes, and returns the error of their install. */
static inline enum sr_api_error promote_with(const struct sr_control_changes *changes)
{
    LIST batch = {0};
    batch_add(&batch, promotion_of_west(&own));
    batch_add(&batch, install_command(changes));
    OK(apply_batch(&own, &batch, &failure));
    assert_int_equal(outcomes.list[0].error, SR_API_NONE);
    fixture_flush(&own);
    fixture_reopen(&own);
    return outcomes.list[1].error;
}

#define CHANGES SR_AUTO(sr_control_changes_close) struct sr_control_changes

#endif
