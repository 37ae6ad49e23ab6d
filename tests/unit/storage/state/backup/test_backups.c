/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the backup catalog: the effect and validation of each command, persistence, the state hash,
 * and determinism. Raft snapshots include the catalog, but backups do not. Reading the catalog
 * never reveals the backup secret.
 */
#include "tests/unit/storage/backup_commands.h"

#include <sys/stat.h>

#include "proto/level.h"
#include "proto/limits.h"
#include "storage/snapshot/new_cluster.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/backup/successor.h"
#include "storage/state/state.h"

/* ---- Initialization ---- */

static void there_is_no_catalog_at_first(void **state)
{
    struct fixture *fixture = *state;
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    assert_catalog(fixture, "epoch 0:");
    assert_int_equal(sr_store_backup_secret(fixture->store, &secret, &err), SR_NOT_FOUND);
    apply_fails(fixture, claim("a", FULL, 1, 1), SR_API_BACKUP_NO_CATALOG);
    apply_fails(fixture, renew(1), SR_API_BACKUP_NO_CATALOG);
    apply_fails(fixture, remove_target("a"), SR_API_BACKUP_NO_CATALOG);
    applied(fixture, init_backup(3));
    assert_catalog(fixture, "epoch 1:");
}

static void only_the_first_init_sets_the_secret(void **state)
{
    struct fixture *fixture = *state;
    struct sr_backup_secret *secret = NULL;
    Strongroom__Command *bad = init_backup(9);
    struct sr_err err = {0};
    bad->backup->init->secret.len--;
    apply_fails(fixture, bad, SR_API_BACKUP_INVALID);
    applied(fixture, init_backup(3));
    applied(fixture, init_backup(4)); /* a late proposal from another leader */
    assert_catalog(fixture, "epoch 1:");
    fixture_ok(sr_store_backup_secret(fixture->store, &secret, &err), &err);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_int_equal(secret->signing_seed[0], 3);
    assert_int_equal(secret->wrapping_key[31], 3);
    assert_memory_equal(catalog->public_key.data, secret->public_key, SR_SIGNING_BYTES);
    assert_memory_equal(catalog->wrapping_key_id.data, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    sr_backup_secret_free(secret);
}

static void the_secret_is_rotated_after_a_removal(void **state)
{
    struct fixture *fixture = *state;
    struct sr_backup_secret *before = NULL;
    struct sr_backup_secret *secret = NULL;
    const Strongroom__BackupCatalog *catalog = NULL;
    struct sr_err err = {0};
    apply_fails(fixture, rotate_secret(4, 7), SR_API_BACKUP_NO_CATALOG);
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", FULL, 5, 77));
    applied(fixture, complete(1, 9));
    fixture_ok(sr_store_backup_secret(fixture->store, &before, &err), &err);
    apply_fails(fixture, rotate_secret(4, 0), SR_API_BACKUP_INVALID);
    apply_fails(fixture, rotate_secret(3, 7),
                SR_API_BACKUP_INVALID); /* the removed member knows this secret */
    applied(fixture, rotate_secret(4, 7));
    applied(fixture, rotate_secret(5, 7)); /* a late proposal from another leader */
    apply_fails(fixture, rotate_secret(3, 8), SR_API_BACKUP_INVALID);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    fixture_ok(sr_store_backup_secret(fixture->store, &secret, &err), &err);
    assert_int_equal(secret->wrapping_key[0], 4);
    assert_int_equal(secret->signing_seed[0], 4);
    catalog = sr_store_catalog(fixture->store);
    assert_memory_equal(catalog->public_key.data, secret->public_key, SR_SIGNING_BYTES);
    assert_memory_equal(catalog->wrapping_key_id.data, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    assert_int_equal(catalog->n_retired_keys, 1);
    assert_memory_equal(catalog->retired_keys[0]->public_key.data, before->public_key,
                        SR_SIGNING_BYTES);
    assert_memory_equal(catalog->retired_keys[0]->wrapping_key_id.data, before->wrapping_key_id,
                        SR_KEY_ID_BYTES);
    assert_true(sr_backup_is_own_signer(catalog, before->public_key));
    assert_true(sr_backup_is_own_signer(catalog, secret->public_key));
    assert_false(sr_backup_is_own_signer(catalog, before->wrapping_key));
    assert_false(sr_backup_can_decrypt(catalog, catalog->entry[0]));
    sr_shared_unref(catalog);
    applied(fixture, claim("a", FULL, 5, 78));
    applied(fixture, complete(2, 10));
    catalog = sr_store_catalog(fixture->store);
    assert_true(sr_backup_can_decrypt(catalog, catalog->entry[1]));
    sr_shared_unref(catalog);
    sr_backup_secret_free(before);
    sr_backup_secret_free(secret);
}

static const Strongroom__BackupCatalog *promoted(const Strongroom__BackupCatalog *catalog,
                                                 uint64_t from_id, int64_t revision, unsigned level)
{
    Strongroom__Promotion promotion = STRONGROOM__PROMOTION__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    promotion.from_cluster_id = from_id;
    sr_backup_execute_promotion(catalog, &promotion, revision, level, &packed);
    return sr_shared_unpack(&strongroom__backup_catalog__descriptor, sr_buf_bytes(&packed));
}

static void promotions_pass_on_the_last_backups_from_level_2(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", FULL, 5, 77));
    applied(fixture, complete(1, 9));
    applied(fixture, claim("empty", FULL, 5, 77));
    SR_SHARED const Strongroom__BackupCatalog *first = sr_store_catalog(fixture->store);
    SR_SHARED const Strongroom__BackupCatalog *at_level_1 = promoted(first, 71, 100, 1);
    assert_int_equal(at_level_1->n_predecessor, 0);

    SR_SHARED const Strongroom__BackupCatalog *second = promoted(first, 71, 100, 2);
    SR_SHARED const Strongroom__BackupCatalog *third = promoted(second, 72, 200, 2);
    const Strongroom__PredecessorBackups *predecessor = sr_backup_predecessor(third, "a");
    assert_int_equal(third->n_predecessor, 1);
    assert_non_null(predecessor);
    assert_int_equal(predecessor->cluster_id, 71);
    assert_int_equal(predecessor->revision, 9);
    assert_int_equal(predecessor->takeover_revision, 200);
    assert_int_equal(sr_backup_uploaded_revision(third), 9);
}

/* Only the newest retired keys are kept. */
static void the_number_of_retired_keys_is_limited(void **state)
{
    struct fixture *fixture = *state;
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    applied(fixture, init_backup(3));
    for (uint64_t i = 1; i <= SR_BACKUP_RETIRED_KEYS_MAX + 1; i++) {
        Strongroom__Command *another = rotate_secret(4, i);
        memcpy(another->backup->rotate_secret->secret.data, &i, sizeof(i));
        applied(fixture, another);
    }
    fixture_ok(sr_store_backup_secret(fixture->store, &secret, &err), &err);
    applied(fixture, rotate_secret(99, SR_BACKUP_RETIRED_KEYS_MAX + 2));
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_int_equal(catalog->n_retired_keys, SR_BACKUP_RETIRED_KEYS_MAX);
    assert_memory_equal(catalog->retired_keys[SR_BACKUP_RETIRED_KEYS_MAX - 1]->public_key.data,
                        secret->public_key, SR_SIGNING_BYTES);
    sr_backup_secret_free(secret);
}

static bool has_run(const uint8_t *data, size_t size, uint8_t fill, size_t length)
{
    size_t run = 0;
    for (size_t i = 0; i < size; i++) {
        run = data[i] == fill ? run + 1 : 0;
        if (run == length) {
            return true;
        }
    }
    return false;
}

static struct sr_buf file_content(const char *path)
{
    struct sr_buf content = {0};
    uint8_t piece[4096];
    size_t n;
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    while ((n = fread(piece, 1, sizeof(piece), file)) > 0) {
        sr_buf_append(&content, piece, n);
    }
    assert_int_equal(fclose(file), 0);
    return content;
}

/* The secret is 64 bytes of 0xa7, so a run of eight such bytes indicates a leak. */
static void the_secret_is_not_in_the_catalog_or_in_plaintext_on_disk(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__Command *command = init_backup(0xa7);
    char path[128];
    applied(fixture, command);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    uint8_t packed[1024];
    size_t size = strongroom__backup_catalog__pack(catalog, packed);
    assert_false(has_run(packed, size, 0xa7, 8));
    fixture_flush(fixture);
    fixture_path(fixture, "data.mdb", path);
    struct sr_buf content = file_content(path);
    assert_true(content.size > 4096);
    assert_false(has_run(content.data, content.size, 0xa7, 8));
    sr_buf_close(&content);
}

/* ---- Claims ---- */

static void a_claim_is_exclusive(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", FULL, 5, 77));
    assert_catalog(fixture, "epoch 2: claim a/F 1 by 5 r0 s1; chain a/F claimed 1 last 0@0;");
    applied(fixture, claim("a", FULL, 5, 77)); /* the same proposal once more */
    apply_fails(fixture, claim("a", FULL, 5, 78), SR_API_BACKUP_CLAIMED);
    apply_fails(fixture, claim("a", FULL, 6, 77), SR_API_BACKUP_CLAIMED);
    applied(fixture, claim("a", INCREMENTAL, 6,
                           79)); /* other kinds and targets can be claimed concurrently */
    applied(fixture, claim("B", FULL, 6, 80));
    assert_catalog(fixture, "epoch 4: claim B/F 3 by 6 r0 s1; claim a/C 2 by 6 r0 s1;"
                            " claim a/F 1 by 5 r0 s1; chain B/F claimed 1 last 0@0;"
                            " chain a/C claimed 1 last 0@0 from 0, 0 of 0 B;"
                            " chain a/F claimed 1 last 0@0;");
}

static void a_takeover_must_name_the_current_claim(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", FULL, 5, 77));
    applied(fixture, renew(1));
    apply_fails(fixture, replacing(claim("a", FULL, 6, 1), 1, 0), SR_API_BACKUP_CLAIMED);
    apply_fails(fixture, replacing(claim("a", FULL, 6, 1), 2, 1), SR_API_BACKUP_CLAIMED);
    applied(fixture, replacing(claim("a", FULL, 6, 1), 1, 1));
    assert_catalog(fixture, "epoch 4: claim a/F 2 by 6 r0 s2; chain a/F claimed 2 last 0@0"
                            " failed: the member running the backup stopped renewing its claim;");
    /* The previous holder's commands are rejected. */
    apply_fails(fixture, renew(1), SR_API_BACKUP_CLAIM_LOST);
    apply_fails(fixture, complete(1, 9), SR_API_BACKUP_CLAIM_LOST);
    apply_fails(fixture, fail_claim(1, "late"), SR_API_BACKUP_CLAIM_LOST);
    applied(fixture, complete(2, 9));
    assert_catalog(fixture, "epoch 5: chain a/F claimed 2 last 2@9; entry a 2@9;");
    /* The claim to be replaced no longer exists. */
    apply_fails(fixture, replacing(claim("a", FULL, 6, 2), 2, 0), SR_API_BACKUP_CLAIMED);
}

static void claims_are_checked(void **state)
{
    struct fixture *fixture = *state;
    char long_name[SR_BACKUP_NAME_BYTES_MAX + 2];
    memset(long_name, 'x', sizeof(long_name) - 1);
    long_name[sizeof(long_name) - 1] = 0;
    applied(fixture, init_backup(3));
    apply_fails(fixture, claim("", FULL, 5, 1), SR_API_BACKUP_INVALID);
    apply_fails(fixture, claim("a b", FULL, 5, 1), SR_API_BACKUP_INVALID);
    apply_fails(fixture, claim("caf\xc3\xa9", FULL, 5, 1), SR_API_BACKUP_INVALID);
    apply_fails(fixture, claim(long_name, FULL, 5, 1), SR_API_BACKUP_INVALID);
    apply_fails(fixture, claim("a", 'X', 5, 1), SR_API_BACKUP_INVALID);
    apply_fails(fixture, claim("a", FULL, 0, 1), SR_API_BACKUP_INVALID);
    assert_catalog(fixture, "epoch 1:");
    long_name[SR_BACKUP_NAME_BYTES_MAX] = 0;
    applied(fixture, claim(long_name, FULL, 5, 1));
}

static void targets_are_bounded(void **state)
{
    struct fixture *fixture = *state;
    char name[2] = "a";
    applied(fixture, init_backup(3));
    for (int i = 0; i < SR_BACKUP_TARGETS_MAX; i++, name[0]++) {
        applied(fixture, claim(name, FULL, 5, 1));
        applied(fixture, claim(name, INCREMENTAL, 5, 1));
    }
    apply_fails(fixture, claim("z", FULL, 5, 1), SR_API_BACKUP_CATALOG_FULL);
    applied(fixture, remove_target("a"));
    applied(fixture, claim("z", FULL, 5, 1));
}

static void a_watch_detects_an_abandoned_claim(void **state)
{
    (void)state;
    struct sr_backup_watch watch = {0};
    Strongroom__BackupClaim seen = STRONGROOM__BACKUP_CLAIM__INIT;
    seen.number = 4;
    assert_false(sr_backup_watch_check(&watch, NULL, 500, 100));
    assert_false(sr_backup_watch_check(&watch, &seen, 1000, 100));
    assert_false(sr_backup_watch_check(&watch, &seen, 1099, 100));
    assert_true(sr_backup_watch_check(&watch, &seen, 1100, 100));
    seen.renewals++;
    assert_false(sr_backup_watch_check(&watch, &seen, 1200, 100));
    assert_true(sr_backup_watch_check(&watch, &seen, 1300, 100));
    assert_int_equal(watch.number, 4);
    assert_int_equal(watch.renewals, 1);
    assert_false(sr_backup_watch_check(&watch, NULL, 1400, 100));
    assert_false(sr_backup_watch_check(&watch, &seen, 1500, 100));
}

/* ---- Completed backups ---- */

static void incrementals_continue_under_one_claim(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", INCREMENTAL, 5, 1));
    applied(fixture, keeping_claim(complete(1, 10)));
    applied(fixture, keeping_claim(complete(1, 20)));
    assert_catalog(fixture, "epoch 4: claim a/C 1 by 5 r2 s3;"
                            " chain a/C claimed 3 last 2@20 from 1, 2 of 200 B;");
    apply_fails(fixture, keeping_claim(complete(1, 19)), SR_API_BACKUP_INVALID); /* backwards */
    applied(fixture, complete(1, 30));
    assert_catalog(fixture, "epoch 5: chain a/C claimed 3 last 3@30 from 1, 3 of 300 B;");
    applied(fixture, prune("a", 0, 0, 3));
    assert_catalog(fixture, "epoch 6: chain a/C claimed 3 last 3@30 from 3, 2 of 200 B;");
    applied(fixture, prune("a", 0, 0, 2)); /* already pruned further */
    applied(fixture, prune("a", 0, 0, 4));
    assert_catalog(fixture, "epoch 7: chain a/C claimed 3 last 3@30 from 0, 0 of 0 B;");
    applied(fixture, claim("a", INCREMENTAL, 5, 2));
    applied(fixture, complete(2, 31));
    assert_catalog(fixture, "epoch 9: chain a/C claimed 4 last 4@31 from 4, 1 of 100 B;");
}

/* A member that missed the result proposes the completion again. With keep_claim, the claim still
 * exists and has advanced to the next sequence. */
static void a_repeated_completion_counts_once(void **state)
{
    struct fixture *fixture = *state;
    char before[4096];
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", INCREMENTAL, 5, 1));
    applied(fixture, keeping_claim(complete(1, 10)));
    (void)snprintf(before, sizeof(before), "%s", catalog_text(fixture));
    assert_non_null(strstr(before, "claim a/C 1 by 5 r1 s2; chain a/C claimed 2 last 1@10"));
    applied(fixture, keeping_claim(complete(1, 10)));
    assert_catalog(fixture, before);
    applied(fixture, complete(1, 10));
    assert_catalog(fixture, before);
}

static void a_completion_is_validated(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__Command *bad = complete(1, 9);
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", FULL, 5, 1));
    bad->backup->complete->archive_id.len--;
    apply_fails(fixture, bad, SR_API_BACKUP_INVALID);
    bad = complete(1, 9);
    bad->backup->complete->manifest_sha256.len--;
    apply_fails(fixture, bad, SR_API_BACKUP_INVALID);
    bad = complete(1, 9);
    bad->backup->complete->state_hash.len--;
    apply_fails(fixture, bad, SR_API_BACKUP_INVALID);
    bad = complete(1, 9);
    bad->backup->complete->size = 0;
    apply_fails(fixture, bad, SR_API_BACKUP_INVALID);
    apply_fails(fixture, complete(1, 0), SR_API_BACKUP_INVALID);
    apply_fails(fixture, complete(2, 9), SR_API_BACKUP_CLAIM_LOST);
    assert_catalog(fixture, "epoch 2: claim a/F 1 by 5 r0 s1; chain a/F claimed 1 last 0@0;");
}

static void an_entry_has_the_time_of_its_newest_change(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    for (uint64_t number = 1; number <= 2; number++) {
        Strongroom__Command *command = complete(number, 9);
        applied(fixture, claim("a", FULL, 5, 1));
        applied(fixture, command);
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_int_equal(catalog->n_entry, 2);
    assert_int_equal(catalog->entry[0]->newest_change_ms, 1900);
    assert_int_equal(catalog->entry[1]->newest_change_ms, 1900);
}

static void the_first_incremental_backup_does_not_shorten_the_window(void **state)
{
    (void)state;
    /* Full backups of an empty store have the same revision, but different times. */
    Strongroom__BackupEntry older = {.target = "a", .revision = 1, .newest_change_ms = 1000};
    Strongroom__BackupEntry newer = {.target = "a", .revision = 1, .newest_change_ms = 2000};
    Strongroom__BackupChain chain = {
        .target = "a", .kind = SR_ARCHIVE_INCREMENTAL, .since_revision = 1, .until_revision = 1};
    Strongroom__BackupCatalog catalog = {.entry = (Strongroom__BackupEntry *[]){&older, &newer},
                                         .n_entry = 2,
                                         .chain = (Strongroom__BackupChain *[]){&chain}};
    for (catalog.n_chain = 0; catalog.n_chain <= 1; catalog.n_chain++) {
        struct sr_backup_window window;
        assert_true(sr_backup_window(&catalog, "a", &window));
        assert_int_equal(window.until_ms, 2000);
    }
}

static void a_failure_is_recorded_until_the_next_success(void **state)
{
    struct fixture *fixture = *state;
    char reason[SR_BACKUP_REASON_BYTES_MAX + 8];
    applied(fixture, init_backup(3));
    applied(fixture, claim("a", FULL, 5, 1));
    apply_fails(fixture, fail_claim(1, ""), SR_API_BACKUP_INVALID);
    applied(fixture, fail_claim(1, "the bucket is not there"));
    assert_catalog(fixture,
                   "epoch 3: chain a/F claimed 1 last 0@0 failed: the bucket is not there;");
    applied(fixture, claim("a", FULL, 5, 2));
    applied(fixture, complete(2, 9));
    assert_catalog(fixture, "epoch 5: chain a/F claimed 2 last 2@9; entry a 2@9;");
    /* A reason that is too long is truncated at a character boundary. */
    memset(reason, 'r', sizeof(reason));
    memcpy(reason + SR_BACKUP_REASON_BYTES_MAX - 1, "\xc3\xa9zz", 5);
    applied(fixture, claim("a", FULL, 5, 3));
    applied(fixture, fail_claim(3, reason));
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_int_equal(strlen(catalog->chain[0]->failure), SR_BACKUP_REASON_BYTES_MAX - 1);
    assert_int_equal(catalog->chain[0]->failed, 2);
    assert_int_equal(catalog->chain[0]->failed_ms, 3000);
}

/* ---- Catalog entries ---- */

/* Full archives 1 to @count on @target, at revisions 10, 20 and so on. */
static void add_full_backups(struct fixture *fixture, const char *target, int count,
                             uint64_t first_claim)
{
    for (int i = 1; i <= count; i++) {
        applied(fixture, claim(target, FULL, 5, (uint64_t)i));
        applied(fixture, complete(first_claim + (uint64_t)i - 1, 10 * i));
    }
}

static void restore_tests_are_recorded(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    add_full_backups(fixture, "a", 2, 1);
    apply_fails(fixture, restore_tested("a", 3, 1, ""), SR_API_BACKUP_NOT_FOUND);
    apply_fails(fixture, restore_tested("b", 1, 1, ""), SR_API_BACKUP_NOT_FOUND);
    apply_fails(fixture, restore_tested("a", 1, 9, ""),
                SR_API_BACKUP_NOT_FOUND); /* another archive */
    applied(fixture, restore_tested("a", 1, 1, ""));
    applied(fixture, restore_tested("a", 2, 2, "the state hash differs"));
    assert_catalog(fixture, "epoch 7: chain a/F claimed 2 last 2@20; entry a 1@10 tested;"
                            " entry a 2@20 not: the state hash differs;");
    applied(fixture, restore_tested("a", 2, 2, "")); /* the next restore test passed */
    assert_catalog(fixture, "epoch 8: chain a/F claimed 2 last 2@20; entry a 1@10 tested;"
                            " entry a 2@20 tested;");
}

static void the_last_tested_backup_is_not_pruned(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    add_full_backups(fixture, "a", 3, 1);
    add_full_backups(fixture, "b", 1, 4);
    applied(fixture, restore_tested("a", 1, 1, ""));
    apply_fails(fixture, prune("a", 1, 2, 0), SR_API_BACKUP_INVALID);
    applied(fixture, restore_tested("a", 2, 2, ""));
    applied(fixture, prune("a", 1, 7, 0));
    applied(fixture, prune("a", 1, 7, 0)); /* already pruned */
    assert_catalog(fixture, "epoch 12: chain a/F claimed 3 last 3@30; chain b/F claimed 1 last"
                            " 1@10; entry a 2@20 tested; entry a 3@30; entry b 1@10;");
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_int_equal(sr_backup_newest(catalog, "a", false)->sequence, 3);
    assert_int_equal(sr_backup_newest(catalog, "a", true)->sequence, 2);
    assert_null(sr_backup_newest(catalog, "b", true));
    assert_null(sr_backup_entry(catalog, "a", 1));
    assert_int_equal(sr_backup_entry(catalog, "b", 1)->revision, 10);
    assert_int_equal(sr_backup_chain(catalog, "b", FULL)->last_sequence, 1);
    assert_null(sr_backup_chain(catalog, "b", INCREMENTAL));
    assert_null(sr_backup_claim(catalog, "a", FULL));
}

static Strongroom__Command *set_prefix(uint64_t number, uint64_t id, uint64_t after)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_SET_PREFIX);
    command->backup->set_prefix = commands_alloc(sizeof(*command->backup->set_prefix));
    strongroom__backup_set_prefix__init(command->backup->set_prefix);
    command->backup->set_prefix->number = number;
    command->backup->set_prefix->prefix_id = id;
    command->backup->set_prefix->after_sequence = after;
    return command;
}

/* The prefix can be set only before the chain's first backup. */
static void the_claimant_sets_the_prefix_of_a_new_chain(void **state)
{
    struct fixture *fixture = *state;
    (void)applied(fixture, init_backup(1));
    (void)applied(fixture, claim("far", FULL, 1, 11));
    apply_fails(fixture, set_prefix(1, 0, 7), SR_API_BACKUP_INVALID);
    apply_fails(fixture, set_prefix(9, 5, 7), SR_API_BACKUP_CLAIM_LOST);
    (void)applied(fixture, set_prefix(1, 5, 7));
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_int_equal(sr_backup_prefix_id(catalog, "far", FIXTURE_CLUSTER), 5);
    assert_int_equal(sr_backup_claim(catalog, "far", FULL)->sequence, 8);
    (void)applied(fixture, complete(1, 3));
    (void)applied(fixture, claim("far", FULL, 1, 12));
    apply_fails(fixture, set_prefix(2, 6, 0), SR_API_BACKUP_INVALID);
}

static void sequences_of_a_removed_target_are_not_reused(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    add_full_backups(fixture, "a", 3, 1);
    apply_fails(fixture, remove_target("b"), SR_API_BACKUP_NOT_FOUND);
    applied(fixture, claim("a", INCREMENTAL, 5, 1));
    applied(fixture, remove_target("a"));
    assert_catalog(fixture, "epoch 9:");
    applied(fixture, claim("a", FULL, 5, 1));
    assert_catalog(fixture, "epoch 10: claim a/F 5 by 5 r0 s4; chain a/F claimed 4 last 0@0;");
}

static void the_catalog_is_bounded(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    for (uint64_t i = 1; i <= SR_BACKUP_ENTRIES_MAX; i++) {
        applied(fixture, claim("a", FULL, 5, i));
        if (i == SR_BACKUP_ENTRIES_MAX) {
            applied(fixture, claim("b", FULL, 5, 1));
        }
        applied(fixture, complete(i, 10));
        commands_reset();
    }
    apply_fails(fixture, claim("a", FULL, 5, 9999), SR_API_BACKUP_CATALOG_FULL);
    apply_fails(fixture, complete(SR_BACKUP_ENTRIES_MAX + 1, 10), SR_API_BACKUP_CATALOG_FULL);
    applied(fixture, prune("a", 5, 0, 0));
    applied(fixture, complete(SR_BACKUP_ENTRIES_MAX + 1, 10));
    fixture_flush(fixture);
    fixture_reopen(fixture);
    apply_fails(fixture, claim("a", FULL, 5, 9999), SR_API_BACKUP_CATALOG_FULL);
}

/* ---- Disk, hash, other nodes ---- */

static void the_catalog_survives_a_restart(void **state)
{
    struct fixture *fixture = *state;
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    applied(fixture, init_backup(3));
    fixture_flush(fixture);
    applied(fixture, claim("a", FULL, 5, 1));
    assert_true(sr_store_freeze(fixture->store, true));
    applied(fixture, complete(1, 9)); /* in the next memtable, so not flushed below */
    fixture_ok(sr_store_flush(fixture->store, &err), &err);
    fixture_reopen(fixture);
    assert_catalog(fixture, "epoch 2: claim a/F 1 by 5 r0 s1; chain a/F claimed 1 last 0@0;");
    applied(fixture, complete(1, 9));
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_catalog(fixture, "epoch 3: chain a/F claimed 1 last 1@9; entry a 1@9;");
    fixture_ok(sr_store_backup_secret(fixture->store, &secret, &err), &err);
    assert_int_equal(secret->wrapping_key[0], 3);
    sr_backup_secret_free(secret);
}

static void hash_with(const Strongroom__Command *first, const Strongroom__Command *second,
                      uint8_t ret_hash[32])
{
    struct fixture fixture;
    int64_t revision = 0;
    uint64_t index = 0;
    fixture_init(&fixture);
    fixture_open(&fixture);
    applied(&fixture, put_text("k", "v"));
    (void)apply(&fixture, first);
    (void)apply(&fixture, second);
    sr_store_state_hash(fixture.store, ret_hash, &revision, &index);
    assert_int_equal(revision, 2); /* no revision is created */
    fixture_close(&fixture);
}

static void the_state_hash_covers_the_catalog_and_secret(void **state)
{
    (void)state;
    uint8_t one[32];
    uint8_t again[32];
    uint8_t other_secret[32];
    uint8_t other_claim[32];
    hash_with(init_backup(3), claim("a", FULL, 5, 1), one);
    hash_with(init_backup(3), claim("a", FULL, 5, 1), again);
    hash_with(init_backup(4), claim("a", FULL, 5, 1), other_secret);
    hash_with(init_backup(3), claim("a", FULL, 5, 2), other_claim);
    assert_memory_equal(one, again, 32);
    assert_memory_not_equal(one, other_secret, 32);
    assert_memory_not_equal(one, other_claim, 32);
    commands_reset();
}

static void check_same_state(struct fixture *a, struct fixture *b)
{
    uint8_t hash_a[32];
    uint8_t hash_b[32];
    int64_t revision = 0;
    uint64_t index_a = 0;
    uint64_t index_b = 0;
    char text[4096];
    sr_store_state_hash(a->store, hash_a, &revision, &index_a);
    sr_store_state_hash(b->store, hash_b, &revision, &index_b);
    assert_int_equal(index_a, index_b);
    assert_memory_equal(hash_a, hash_b, 32);
    (void)snprintf(text, sizeof(text), "%s", catalog_text(a));
    assert_string_equal(text, catalog_text(b));
}

/* Mixes random backup and key-value commands. One node never flushes; the other flushes and
 * restarts regularly. */
static void two_nodes_reach_the_same_state(void **state)
{
    struct fixture *fixture = *state;
    struct fixture other;
    uint64_t seed = 20;
    size_t good = 0;
    fixture_init(&other);
    fixture_open(&other);
    for (int i = 0; i < 1500; i++) {
        Strongroom__Command *command =
            below(&seed, 4) == 0 ? random_command(&seed, 1 + i) : random_backup(&seed, 1 + i);
        struct sr_buf batch = {0};
        struct sr_err err = {0};
        batch_add(&batch, command);
        fixture_ok(apply_batch(fixture, &batch, &err), &err);
        enum sr_api_error error = outcomes.list[0].error;
        fixture_ok(apply_batch(&other, &batch, &err), &err);
        assert_int_equal(outcomes.list[0].error, error);
        good += error == SR_API_NONE && command->backup != NULL;
        sr_buf_close(&batch);
        if (i % 50 == 0) {
            fixture_flush(&other);
            fixture_reopen(&other);
            check_same_state(fixture, &other);
        }
        commands_reset();
    }
    check_same_state(fixture, &other);
    assert_true(good > 100);
    assert_true(sr_store_catalog_epoch(fixture->store) > 100);
    fixture_close(&other);
}

/* ---- Raft snapshots ---- */

/* Put all chunks of @reader into a store at @target. Returns the size of the first. */
static size_t stage(struct sr_snapshot_reader *reader, struct fixture *target,
                    const struct sr_snapshot_new_cluster *new_cluster)
{
    struct sr_snapshot_writer_options options = {.dir = target->dir,
                                                 .keyring = target->keyring,
                                                 .cluster_id = target->options.cluster_id,
                                                 .member_id = target->options.member_id};
    struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    size_t first = 0;
    fixture_ok(new_cluster == NULL
                   ? sr_snapshot_writer_open(&options, &writer, &err)
                   : sr_snapshot_writer_open_new_cluster(&options, new_cluster, &writer, &err),
               &err);
    while (sr_snapshot_reader_next(reader, &chunk, &err) == SR_OK) {
        first = first == 0 ? chunk.data.size : first;
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
    }
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    sr_snapshot_writer_close(writer);
    sr_snapshot_reader_close(reader);
    fixture_open(target);
    return first;
}

static struct sr_snapshot_reader *reader_of(struct fixture *fixture, bool for_backup)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_err err = {0};
    fixture_ok(for_backup
                   ? sr_snapshot_reader_open_backup(fixture->store, FIXTURE_CLUSTER, &reader, &err)
                   : sr_snapshot_reader_open(fixture->store, &reader, &err),
               &err);
    return reader;
}

static uint32_t features_of(struct sr_snapshot_reader *reader)
{
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    uint32_t features = sr_get_u32(chunk.data.data + 1 + 8 + 4 + 4);
    sr_snapshot_reader_close(reader);
    return features;
}

static void configure(struct fixture *fixture)
{
    struct sr_err err = {0};
    uint64_t index = sr_store_applied_index(fixture->store) + 1;
    fixture_ok(sr_store_apply_configuration(fixture->store, index, COMMANDS_TERM,
                                            (const uint8_t *)"who votes", 9, &err),
               &err);
}

static void raft_snapshots_include_the_catalog(void **state)
{
    struct fixture *fixture = *state;
    struct fixture target;
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    configure(fixture);
    applied(fixture, put_text("k", "v"));
    fixture_flush(fixture);
    assert_int_equal(features_of(reader_of(fixture, false)),
                     0); /* no catalog, so no feature flag */
    applied(fixture, init_backup(3));
    add_full_backups(fixture, "a", 2, 1);
    fixture_flush(fixture);
    assert_int_equal(features_of(reader_of(fixture, false)), 1);
    fixture_init(&target);
    (void)stage(reader_of(fixture, false), &target, NULL);
    check_same_state(fixture, &target);
    fixture_ok(sr_store_backup_secret(target.store, &secret, &err), &err);
    assert_int_equal(secret->wrapping_key[0], 3);
    sr_backup_secret_free(secret);
    /* Both stores apply further commands identically. */
    applied(fixture, claim("a", FULL, 5, 3));
    applied(&target, claim("a", FULL, 5, 3));
    check_same_state(fixture, &target);
    fixture_close(&target);
}

static void a_snapshot_with_another_secret_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct fixture target;
    struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    configure(fixture);
    applied(fixture, init_backup(3));
    fixture_flush(fixture);
    fixture_init(&target);
    struct sr_snapshot_writer_options options = {.dir = target.dir,
                                                 .keyring = target.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    struct sr_snapshot_reader *reader = reader_of(fixture, false);
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    int rc = sr_snapshot_reader_next(reader, &chunk, &err);
    assert_int_equal(rc, SR_OK);
    /* The secret is at the end of the header. The chunk's hash is recomputed to match. */
    uint8_t *forged = sr_memdup(chunk.data.data, chunk.data.size);
    forged[chunk.data.size - 1] ^= 1;
    chunk.data.data = forged;
    memset(chunk.content, 0, sizeof(chunk.content));
    fixture_ok(sr_snapshot_content_add(chunk.content, 0, chunk.data, &err), &err);
    rc = sr_snapshot_writer_put(writer, &chunk, &err);
    while (rc == SR_OK && sr_snapshot_reader_next(reader, &chunk, &err) == SR_OK) {
        rc = sr_snapshot_writer_put(writer, &chunk, &err);
    }
    if (rc == SR_OK) {
        rc = sr_snapshot_writer_finish(writer, &err);
    }
    assert_int_equal(rc, SR_CORRUPT);
    sr_free(forged);
    sr_snapshot_writer_close(writer);
    sr_snapshot_reader_close(reader);
    fixture_open(&target);
    assert_int_equal(sr_store_applied_index(target.store), 0);
    fixture_close(&target);
}

static void backups_and_new_clusters_omit_the_catalog(void **state)
{
    struct fixture *fixture = *state;
    struct fixture target;
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    configure(fixture);
    applied(fixture, put_text("k", "v"));
    applied(fixture, init_backup(0xa7));
    add_full_backups(fixture, "a", 2, 1);
    fixture_flush(fixture);
    assert_int_equal(features_of(reader_of(fixture, true)), 0);
    struct sr_snapshot_reader *reader = reader_of(fixture, true);
    while (sr_snapshot_reader_next(reader, &chunk, &err) == SR_OK) {
        assert_false(has_run(chunk.data.data, chunk.data.size, 0xa7, 8));
    }
    sr_snapshot_reader_close(reader);
    /* A new cluster created from either stream has no catalog, and can initialize its own. */
    for (int for_backup = 0; for_backup < 2; for_backup++) {
        struct sr_snapshot_new_cluster new_cluster = {.from_cluster_id = FIXTURE_CLUSTER,
                                                      .configuration = sr_bytes_of("one alone")};
        fixture_init(&target);
        (void)stage(reader_of(fixture, for_backup == 1), &target, &new_cluster);
        assert_catalog(&target, "epoch 0:");
        assert_string_equal(pair_of(&target, "k"), "k=v 2/2/1");
        applied(&target, init_backup(5));
        applied(&target, claim("a", FULL, 5, 1));
        assert_catalog(&target, "epoch 2: claim a/F 1 by 5 r0 s1; chain a/F claimed 1 last 0@0;");
        fixture_close(&target);
    }
}

/* ---- Versions, alarms ---- */

static void a_command_with_unknown_fields_fails_the_store(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__Command *command = claim("a", FULL, 5, 1);
    uint8_t value[] = {1};
    ProtobufCMessageUnknownField unknown = {
        .tag = 99, .wire_type = PROTOBUF_C_WIRE_TYPE_VARINT, .len = 1, .data = value};
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    applied(fixture, init_backup(3));
    command->backup->claim->base.n_unknown_fields = 1;
    command->backup->claim->base.unknown_fields = &unknown;
    batch_add(&batch, command);
    assert_int_equal(apply_batch(fixture, &batch, &err), SR_FORMAT);
    assert_non_null(strstr(err.text, "unknown to this version"));
    sr_buf_close(&batch);
}

static void an_empty_command_has_no_effect(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    batch_add(&batch, backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE__NOT_SET));
    fixture_ok(apply_batch(fixture, &batch, &err), &err);
    assert_int_equal(outcomes.count, 0);
    sr_buf_close(&batch);
}

/* Alarms do not block catalog updates, which record facts about existing backups. */
static void alarms_do_not_block_catalog_updates(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_voters(1));
    applied(fixture, init_backup(3));
    applied(fixture, raise_alarm(1, 2));
    apply_fails(fixture, put_text("k", "v"), SR_API_CORRUPT);
    applied(fixture, claim("a", FULL, 5, 1));
}

/* Only a faulty member makes sequences wrap around. An invalid catalog would stop every node. */
static void a_sequence_is_not_listed_twice(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(1));
    applied(fixture, claim("far", FULL, 1, 11));
    applied(fixture, set_prefix(1, 5, UINT64_MAX - 1));
    applied(fixture, complete(1, 3));
    applied(fixture, claim("far", FULL, 1, 12));
    applied(fixture, complete(2, 4)); /* sequence 0, so the chain counts as new */
    applied(fixture, claim("far", FULL, 1, 13));
    applied(fixture, set_prefix(3, 5, UINT64_MAX - 1));
    apply_fails(fixture, complete(3, 5), SR_API_BACKUP_INVALID);
    applied(fixture, renew(3));
    fixture_flush(fixture);
    fixture_reopen(fixture);
}

static void the_last_tested_backup_that_exists_is_not_pruned(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, init_backup(3));
    add_full_backups(fixture, "a", 3, 1);
    for (uint8_t i = 1; i <= 3; i++) {
        applied(fixture, restore_tested("a", i, i, ""));
    }
    Strongroom__BackupMissing missing = STRONGROOM__BACKUP_MISSING__INIT;
    missing.target = sr_unconst("a");
    missing.sequence = 3;
    missing.now_ms = 1;
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_MISSING);
    command->backup->missing = &missing;
    applied(fixture, command);
    apply_fails(fixture, prune("a", 3, 0, 0), SR_API_BACKUP_INVALID);
    apply_fails(fixture, prune("a", 2, 0, 0), SR_API_BACKUP_INVALID);
    applied(fixture, prune("a", 1, 0, 0));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, commands_setup, commands_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(there_is_no_catalog_at_first),
        TEST(only_the_first_init_sets_the_secret),
        TEST(the_secret_is_rotated_after_a_removal),
        TEST(the_number_of_retired_keys_is_limited),
        TEST(promotions_pass_on_the_last_backups_from_level_2),
        TEST(the_secret_is_not_in_the_catalog_or_in_plaintext_on_disk),
        TEST(a_claim_is_exclusive),
        TEST(a_takeover_must_name_the_current_claim),
        TEST(claims_are_checked),
        TEST(targets_are_bounded),
        cmocka_unit_test(a_watch_detects_an_abandoned_claim),
        TEST(incrementals_continue_under_one_claim),
        TEST(a_repeated_completion_counts_once),
        TEST(a_completion_is_validated),
        TEST(an_entry_has_the_time_of_its_newest_change),
        cmocka_unit_test(the_first_incremental_backup_does_not_shorten_the_window),
        TEST(a_failure_is_recorded_until_the_next_success),
        TEST(restore_tests_are_recorded),
        TEST(the_last_tested_backup_is_not_pruned),
        TEST(the_claimant_sets_the_prefix_of_a_new_chain),
        TEST(sequences_of_a_removed_target_are_not_reused),
        TEST(the_catalog_is_bounded),
        TEST(the_catalog_survives_a_restart),
        TEST(the_state_hash_covers_the_catalog_and_secret),
        TEST(two_nodes_reach_the_same_state),
        TEST(raft_snapshots_include_the_catalog),
        TEST(a_snapshot_with_another_secret_is_rejected),
        TEST(backups_and_new_clusters_omit_the_catalog),
        TEST(a_command_with_unknown_fields_fails_the_store),
        TEST(an_empty_command_has_no_effect),
        TEST(alarms_do_not_block_catalog_updates),
        TEST(a_sequence_is_not_listed_twice),
        TEST(the_last_tested_backup_that_exists_is_not_pruned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
