/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the waits for witnesses against a fake cluster that starts to deny the caller's queries.
 */
#include "tests/unit/cmocka.h"

#include "cli/access/witness.h"
#include "proto/backup_service.pb-c.h"

static struct command_context context = {.remote = {.command = "strongroom", .timeout_ms = 1000}};
static unsigned permitted_calls;

/* ---- Replacements for the rest of the command ---- */

const struct command_option connection_options[] = {{0}};
const struct command_option client_options[] = {{0}};

struct sr_remote *command_remote(struct command_context *ctx)
{
    return &ctx->remote;
}

int64_t option_number(const struct command_context *ctx, const char *name, int64_t fallback)
{
    (void)ctx;
    (void)name;
    return fallback;
}

int sr_remote_fail(const struct sr_remote *remote, const struct sr_err *err)
{
    (void)remote;
    (void)err;
    return EXIT_FAILED;
}

/* A permitted call reports a target that lacks the last change. */
ProtobufCMessage *sr_remote_call(struct sr_remote *remote, enum sr_method_id method,
                                 enum sr_remote_use use, const ProtobufCMessage *request,
                                 enum sr_grpc_code *ret_code, struct sr_err *err)
{
    static char name[] = "far";
    static Strongroom__V1__Witness target = {.name = name, .index = 1};
    static Strongroom__V1__Witness *witnesses[] = {&target};
    static Strongroom__V1__BackupWitnessesResponse response = {
        .index = 2, .witnesses = witnesses, .n_witnesses = 1};
    (void)remote;
    (void)use;
    (void)request;
    assert_int_equal(method, SR_METHOD_BACKUP_WITNESSES);
    if (permitted_calls > 0) {
        permitted_calls--;
        return &response.base;
    }
    *ret_code = SR_GRPC_PERMISSION_DENIED;
    (void)sr_err_set(err, SR_REJECTED, "permission denied");
    return NULL;
}

/* ---- Tests ---- */

static void access_wait_fails_if_it_is_denied_after_its_first_poll(void **state)
{
    const struct command *command = &access_commands[1];
    (void)state;
    assert_string_equal(command->name, "access wait");
    permitted_calls = 1;
    assert_int_equal(command->run(&context), EXIT_UNKNOWN);
}

static void a_denial_does_not_count_as_witnessed(void **state)
{
    (void)state;
    assert_int_equal(witness_await_target(&context.remote, "far"), EXIT_UNKNOWN);
    assert_false(witness_wait(&context.remote, 1000, &context.err));
}

static void a_change_that_locks_out_its_caller_succeeds(void **state)
{
    (void)state;
    assert_int_equal(witness_await(&context.remote), EXIT_DONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(access_wait_fails_if_it_is_denied_after_its_first_poll),
        cmocka_unit_test(a_denial_does_not_count_as_witnessed),
        cmocka_unit_test(a_change_that_locks_out_its_caller_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
