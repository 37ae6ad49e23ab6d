/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that build backup catalog commands, explicitly or at random, in the style of
 * commands.h.
 */
#ifndef SR_TESTS_STORAGE_BACKUP_COMMANDS_H
#define SR_TESTS_STORAGE_BACKUP_COMMANDS_H

#include "tests/unit/storage/cluster_commands.h"
#include "tests/unit/storage/random_commands.h"

#include "storage/state/backup/backups.h"

enum { FULL = SR_ARCHIVE_FULL, INCREMENTAL = SR_ARCHIVE_INCREMENTAL };

static inline Strongroom__Command *backup_command(Strongroom__BackupChange__ChangeCase kind)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_BACKUP;
    command->backup = commands_alloc(sizeof(*command->backup));
    strongroom__backup_change__init(command->backup);
    command->backup->change_case = kind;
    return command;
}

/* @count bytes of @fill. */
static inline ProtobufCBinaryData filled(uint8_t fill, size_t count)
{
    ProtobufCBinaryData data = {count, commands_alloc(count)};
    memset(data.data, fill, count);
    return data;
}

static inline Strongroom__Command *init_backup(uint8_t fill)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_INIT);
    command->backup->init = commands_alloc(sizeof(*command->backup->init));
    strongroom__backup_init__init(command->backup->init);
    command->backup->init->secret = filled(fill, SR_BACKUP_SECRET_BYTES);
    return command;
}

/* Rotates to the secret of init_backup(@fill) after the removal of member @removed. */
static inline Strongroom__Command *rotate_secret(uint8_t fill, uint64_t removed)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_ROTATE_SECRET);
    command->backup->rotate_secret = commands_alloc(sizeof(*command->backup->rotate_secret));
    strongroom__backup_rotate_secret__init(command->backup->rotate_secret);
    command->backup->rotate_secret->secret = filled(fill, SR_BACKUP_SECRET_BYTES);
    command->backup->rotate_secret->removed = removed;
    return command;
}

static inline Strongroom__Command *claim(const char *target, uint32_t kind, uint64_t member_id,
                                         uint64_t token)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM);
    command->backup->claim = commands_alloc(sizeof(*command->backup->claim));
    strongroom__backup_claim_change__init(command->backup->claim);
    command->backup->claim->target = text_of(target);
    command->backup->claim->kind = kind;
    command->backup->claim->member_id = member_id;
    command->backup->claim->token = token;
    command->backup->claim->now_ms = 1000;
    return command;
}

static inline Strongroom__Command *replacing(Strongroom__Command *command, uint64_t number,
                                             uint64_t renewals)
{
    command->backup->claim->replaces_number = number;
    command->backup->claim->replaces_renewals = renewals;
    return command;
}

static inline Strongroom__Command *renew(uint64_t number)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW);
    command->backup->renew = commands_alloc(sizeof(*command->backup->renew));
    strongroom__backup_renew__init(command->backup->renew);
    command->backup->renew->number = number;
    return command;
}

static inline Strongroom__Command *complete(uint64_t number, int64_t revision)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE);
    Strongroom__BackupComplete *completion = commands_alloc(sizeof(*completion));
    strongroom__backup_complete__init(completion);
    completion->number = number;
    completion->archive_id = filled((uint8_t)number, SR_ARCHIVE_ID_BYTES);
    completion->manifest_sha256 = filled((uint8_t)revision, 32); /* made unique by the number */
    memcpy(completion->manifest_sha256.data, &number, sizeof(number));
    completion->until_revision = revision;
    completion->index = (uint64_t)revision + 5;
    completion->size = 100;
    completion->finished_ms = 2000;
    completion->newest_change_ms = 1900;
    completion->state_hash = filled(7, 32);
    command->backup->complete = completion;
    return command;
}

static inline Strongroom__Command *keeping_claim(Strongroom__Command *command)
{
    command->backup->complete->keep_claim = true;
    return command;
}

static inline Strongroom__Command *fail_claim(uint64_t number, const char *reason)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL);
    command->backup->fail = commands_alloc(sizeof(*command->backup->fail));
    strongroom__backup_fail__init(command->backup->fail);
    command->backup->fail->number = number;
    command->backup->fail->now_ms = 3000;
    command->backup->fail->reason = text_of(reason);
    return command;
}

/* Prunes up to two full backups (0: none) and the incremental backups before
 * @incrementals_before. */
static inline Strongroom__Command *prune(const char *target, uint64_t first, uint64_t second,
                                         uint64_t incrementals_before)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_PRUNE);
    Strongroom__BackupPrune *request = commands_alloc(sizeof(*request));
    strongroom__backup_prune__init(request);
    request->target = text_of(target);
    request->sequence = commands_alloc(2 * sizeof(uint64_t));
    request->sequence[0] = first;
    request->sequence[1] = second;
    request->n_sequence = (first != 0) + (size_t)(second != 0);
    request->incremental_before = incrementals_before;
    request->incremental_objects = 1;
    request->incremental_bytes = 100;
    command->backup->prune = request;
    return command;
}

static inline Strongroom__Command *restore_tested(const char *target, uint64_t sequence, uint8_t id,
                                                  const char *reason)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST);
    Strongroom__BackupRestoreTest *result = commands_alloc(sizeof(*result));
    strongroom__backup_restore_test__init(result);
    result->target = text_of(target);
    result->sequence = sequence;
    result->archive_id = filled(id, SR_ARCHIVE_ID_BYTES);
    result->now_ms = 4000;
    result->duration_ms = 10;
    result->success = reason[0] == 0;
    result->reason = text_of(reason);
    command->backup->restore_test = result;
    return command;
}

static inline Strongroom__Command *remove_target(const char *target)
{
    Strongroom__Command *command = backup_command(STRONGROOM__BACKUP_CHANGE__CHANGE_REMOVE_TARGET);
    command->backup->remove_target = commands_alloc(sizeof(*command->backup->remove_target));
    strongroom__backup_remove_target__init(command->backup->remove_target);
    command->backup->remove_target->target = text_of(target);
    return command;
}

/* Returns a random command for one of three targets, with claim numbers near those in use. */
static inline Strongroom__Command *random_backup(uint64_t *seed, int64_t revision)
{
    static const char *const targets[] = {"a", "b", "c"};
    const char *target = targets[below(seed, 3)];
    uint32_t kind = below(seed, 2) == 0 ? FULL : INCREMENTAL;
    uint64_t number = 1 + below(seed, 40);
    Strongroom__Command *command = NULL;
    switch (below(seed, 12)) {
    case 0:
    case 1:
        return claim(target, kind, 1 + below(seed, 3), below(seed, 4));
    case 2:
    case 3:
        return replacing(claim(target, kind, 1 + below(seed, 3), below(seed, 4)), number,
                         below(seed, 2));
    case 4:
        return renew(number);
    case 5:
    case 6:
    case 7:
        command = complete(number, revision);
        command->backup->complete->keep_claim = below(seed, 2) == 0;
        return command;
    case 8:
        return fail_claim(number, random_value(seed));
    case 9:
        return prune(target, 1 + below(seed, 9), below(seed, 9), below(seed, 9));
    case 10:
        return restore_tested(target, 1 + below(seed, 9), (uint8_t)number,
                              below(seed, 2) == 0 ? "" : "no");
    default:
        return below(seed, 6) == 0 ? remove_target(target) : init_backup((uint8_t)below(seed, 9));
    }
}

/* Returns the catalog as text, valid until the next call:
 *  "epoch 3: claim a/F 1 by 5 r0 s1; chain a/F claimed 1 last 0@0; entry a 1@9 tested". */
static inline const char *catalog_text(struct fixture *fixture)
{
    static char text[4096];
    size_t used = 0;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(fixture->store);
    assert_true(sr_store_catalog_epoch(fixture->store) == catalog->epoch);
#define ADD(...) used += (size_t)snprintf(text + used, sizeof(text) - used, __VA_ARGS__)
    ADD("epoch %u:", (unsigned)catalog->epoch);
    for (size_t i = 0; i < catalog->n_claim; i++) {
        const Strongroom__BackupClaim *one = catalog->claim[i];
        ADD(" claim %s/%c %u by %u r%u s%u;", one->target, (int)one->kind, (unsigned)one->number,
            (unsigned)one->member_id, (unsigned)one->renewals, (unsigned)one->sequence);
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *one = catalog->chain[i];
        ADD(" chain %s/%c claimed %u last %u@%u", one->target, (int)one->kind,
            (unsigned)one->claimed_sequence, (unsigned)one->last_sequence,
            (unsigned)one->until_revision);
        if (one->kind == INCREMENTAL) {
            ADD(" from %u, %u of %u B", (unsigned)one->oldest_sequence, (unsigned)one->objects,
                (unsigned)one->bytes);
        }
        ADD("%s%s;", one->failure[0] != 0 ? " failed: " : "", one->failure);
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *one = catalog->entry[i];
        ADD(" entry %s %u@%u%s%s%s;", one->target, (unsigned)one->sequence, (unsigned)one->revision,
            one->test_passed ? " tested" : "", one->test_failure[0] != 0 ? " not: " : "",
            one->test_failure);
    }
#undef ADD
    return text;
}

#define assert_catalog(fixture, expected) assert_string_equal(catalog_text(fixture), expected)

#endif
