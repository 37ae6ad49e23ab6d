/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how the catalog orders renewals of the locks and withdrawals of their date.
 */
#include "tests/unit/storage/backup_commands.h"

#include "proto/message.h"
#include "storage/state/backup/protection.h"

static char far[] = "far";
static Strongroom__BackupCatalog *catalog;

static void install(struct sr_bytes packed)
{
    sr_message_free(catalog);
    catalog = strongroom__backup_catalog__unpack(NULL, packed.size, packed.data);
    assert_non_null(catalog);
}

static int set_up(void **state)
{
    Strongroom__BackupCatalog first = STRONGROOM__BACKUP_CATALOG__INIT;
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT, *chains[] = {&chain};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    (void)state;
    chain.target = far;
    chain.kind = FULL;
    first.chain = chains;
    first.n_chain = 1;
    install(sr_message_append(&packed, &first.base));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sr_message_free(SR_TAKE(catalog));
    return 0;
}

static void record(Strongroom__BackupLocks locks)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    locks.target = far;
    assert_int_equal(sr_backup_record_locks(catalog, &locks, &packed), SR_API_NONE);
    install(sr_buf_bytes(&packed));
}

/* Returns the result of a renewal that begins now. */
static Strongroom__BackupLocks begin_renewal(uint64_t until_ms)
{
    Strongroom__BackupLocks locks = STRONGROOM__BACKUP_LOCKS__INIT;
    locks.backups_locked_until_ms = locks.keys_locked_until_ms = until_ms;
    locks.keys_lock_withdrawals = catalog->chain[0]->keys_lock_withdrawals;
    return locks;
}

static void withdraw(void)
{
    Strongroom__BackupLocks locks = STRONGROOM__BACKUP_LOCKS__INIT;
    locks.withdraws_keys_lock = true;
    record(locks);
}

static void test_a_renewal_does_not_undo_a_withdrawal(void **state)
{
    (void)state;
    record(begin_renewal(1000));
    Strongroom__BackupLocks slow = begin_renewal(2000);
    withdraw();
    assert_int_equal(catalog->chain[0]->backups_locked_until_ms, 1000);
    record(slow);
    assert_int_equal(sr_backup_protected_until(catalog->chain[0]), 0);
    assert_int_equal(catalog->chain[0]->backups_locked_until_ms, 2000);
    record(begin_renewal(3000));
    assert_int_equal(sr_backup_protected_until(catalog->chain[0]), 3000);
}

static void test_a_withdrawal_overtakes_the_first_renewal(void **state)
{
    (void)state;
    Strongroom__BackupLocks slow = begin_renewal(1000);
    withdraw();
    record(slow);
    assert_int_equal(sr_backup_protected_until(catalog->chain[0]), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_renewal_does_not_undo_a_withdrawal, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_withdrawal_overtakes_the_first_renewal, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
