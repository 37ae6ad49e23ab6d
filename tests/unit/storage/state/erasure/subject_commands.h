/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that build erasure commands, and a fixture with one subject for each prefix that
 * matches p/NAME/.
 */
#ifndef SR_TESTS_UNIT_STORAGE_STATE_ERASURE_SUBJECT_COMMANDS_H
#define SR_TESTS_UNIT_STORAGE_STATE_ERASURE_SUBJECT_COMMANDS_H

#include "base/tree.h"
#include "proto/command.h"
#include "storage/state/state.h"
#include "storage/state/subject/subject_command.h"
#include "tests/unit/storage/commands.h"

static inline Strongroom__Command *erasure(Strongroom__ErasureChange__ChangeCase kind)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    command->erasure = commands_alloc(sizeof(*command->erasure));
    strongroom__erasure_change__init(command->erasure);
    command->erasure->change_case = kind;
    return command;
}

static inline Strongroom__Command *configure(const char *pattern)
{
    Strongroom__Command *command = erasure(STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE);
    Strongroom__ErasureConfigure *wanted = commands_alloc(sizeof(*wanted));
    strongroom__erasure_configure__init(wanted);
    wanted->patterns = list_add(NULL, &wanted->n_patterns, data_of(pattern).data);
    wanted->random = data_of((const char *)fixture_master_key);
    command->erasure->configure = wanted;
    return command;
}

static inline Strongroom__Command *erase(const char *subject)
{
    Strongroom__Command *command = erasure(STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE);
    Strongroom__ErasureErase *wanted = commands_alloc(sizeof(*wanted));
    strongroom__erasure_erase__init(wanted);
    wanted->subject = data_of(subject);
    wanted->reason = command->actor;
    wanted->random = data_of((const char *)fixture_master_key);
    command->erasure->erase = wanted;
    return command;
}

/* A step of an erasure with a grace period of 100 ms. */
static inline Strongroom__Command *erasure_step(Strongroom__ErasureChange__ChangeCase kind,
                                                const char *subject)
{
    Strongroom__Command *command = erase(subject);
    command->erasure->change_case = kind;
    command->erasure->erase->grace_period_ms = 100;
    return command;
}

#define hide(subject)    erasure_step(STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE, subject)
#define cancel(subject)  erasure_step(STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL, subject)
#define destroy(subject) erasure_step(STRONGROOM__ERASURE_CHANGE__CHANGE_DESTROY, subject)

static inline Strongroom__Command *elapse(uint64_t elapsed_ms)
{
    Strongroom__Command *command = erasure(STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE);
    command->erasure->elapse = commands_alloc(sizeof(*command->erasure->elapse));
    strongroom__erasure_elapse__init(command->erasure->elapse);
    command->erasure->elapse->elapsed_ms = elapsed_ms;
    return command;
}

static inline void expire_grace_periods(struct fixture *fixture)
{
    applied(fixture, elapse(0));
    applied(fixture, elapse(100));
}

/* Returns @command with its values encrypted, as a node would propose it now. */
static inline const Strongroom__Command *encrypted(struct fixture *fixture,
                                                   Strongroom__Command *command)
{
    struct sr_subject_encryptor *encryptor = sr_subject_encryptor_new(fixture->store);
    struct sr_buf packed = {0};
    struct sr_err err = {0};
    assert_int_equal(sr_subject_command_encrypt(encryptor, command, NULL, 0), SR_API_NONE);
    assert_int_equal(sr_command_pack(command, &packed), SR_API_NONE);
    uint8_t *kept = memcpy(commands_alloc(packed.size), packed.data, packed.size);
    const Strongroom__Command *copy =
        sr_command_unpack(&commands_arena, (struct sr_bytes){kept, packed.size}, &err);
    sr_buf_close(&packed);
    sr_subject_encryptor_free(encryptor);
    return copy;
}

static inline Strongroom__Command *swap(const char *key, const char *expected, const char *other)
{
    return txn(then(when(txn_request(), compare_value(key, 0, expected)),
                    op_put(put_request(other, "swapped"))));
}

/* Puts one key for each of @count subjects from @first on, in one revision. */
static inline void put_subjects(struct fixture *fixture, unsigned first, unsigned count)
{
    Etcdserverpb__TxnRequest *request = txn_request();
    for (unsigned i = first; i < first + count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "p/%u/", i);
        then(request, op_put(put_request(key, "v")));
    }
    applied(fixture, encrypted(fixture, txn(request)));
}

/* Gives @subject enough records that erasing it costs more than @cost. Long keys need the fewest.
 */
static inline void put_costly_records(struct fixture *fixture, const char *subject, size_t cost)
{
    char key[SR_KEY_BYTES_MAX];
    for (size_t sum = 0; sum <= cost; sum += 3 * sr_key_weight(sr_bytes_of(key))) {
        (void)snprintf(key, sizeof(key), "%s%032000zu", subject, sum);
        applied(fixture, encrypted(fixture, put_text(key, "v")));
        commands_reset();
    }
}

static inline int setup(void **state)
{
    commands_setup(state);
    applied(*state, configure("p/*/"));
    return 0;
}

static inline int teardown(void **state)
{
    struct fixture *fixture = *state;
    sr_store_close(fixture->store);
    sr_keyring_close(fixture->keyring);
    commands_reset();
    return sr_tree_remove(fixture->dir, NULL);
}

#define subjects_test(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

#endif
