/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the default timeouts of `member wait` and `backup create` count only time without
 * progress. The cluster is a fake, and each pause between two polls takes a minute.
 */
#include "tests/unit/cmocka.h"

#include "cli/access/witness.h"
#include "cli/backup/discard_losses.h"
#include "cli/rpc/members.h"
#include "proto/backup_service.pb-c.h"
#include "storage/state/backup/backups.h"
#include "tests/wrap.h"

#define DAY   1440 /* minutes */
#define NEVER UINT64_MAX

static char name[] = "name";
static char *names[] = {name, NULL};
static struct command_context context = {.args = names, .arg_count = 1};

/* What happens in the cluster. All times are in minutes. */
static struct scenario {
    uint64_t now;
    uint64_t stalls_at;
    uint64_t ends_at;
    bool fails_repeatedly;
    bool is_in_log;    /* the member receives entries instead of a snapshot */
    int64_t timeout_s; /* --wait-timeout; 0: it is not given */
} scenario;

static uint64_t progress(void)
{
    return scenario.now < scenario.stalls_at ? scenario.now : scenario.stalls_at;
}

/* ---- Replacements for the rest of the command ---- */

const struct command_option connection_options[] = {{0}};
const struct command_option client_options[] = {{0}};

WRAP(bool, sr_clock_sleep, (uint64_t ms, const atomic_bool *stop))
{
    (void)ms, (void)stop;
    assert_true(++scenario.now < 2 * DAY);
    return true;
}

WRAP(uint64_t, sr_clock_monotonic_ns, (void))
{
    return scenario.now * 60 * UINT64_C(1000000000);
}

struct sr_remote *command_remote(struct command_context *ctx)
{
    return &ctx->remote;
}

bool option_is_set(const struct command_context *ctx, const char *option)
{
    (void)ctx;
    return strcmp(option, "--wait-timeout") == 0 && scenario.timeout_s != 0;
}

int64_t option_number(const struct command_context *ctx, const char *option, int64_t fallback)
{
    return option_is_set(ctx, option) ? scenario.timeout_s : fallback;
}

int sr_remote_fail(const struct sr_remote *remote, const struct sr_err *err)
{
    (void)remote, (void)err;
    return EXIT_FAILED;
}

void sr_remote_open_like(struct sr_remote *remote, const struct sr_remote *other)
{
    (void)remote, (void)other;
}

void sr_remote_redirect(struct sr_remote *remote, char *const *urls, size_t count)
{
    (void)remote, (void)urls, (void)count;
}

void sr_remote_close(struct sr_remote *remote)
{
    (void)remote;
}

int witness_await(struct sr_remote *remote)
{
    (void)remote;
    return EXIT_FAILED;
}

/* NOLINTNEXTLINE(readability-non-const-parameter) */
int discard_get_consent(struct command_context *ctx, uint64_t cluster_id, uint64_t *ret_hold_digest)
{
    (void)ctx, (void)cluster_id, (void)ret_hold_digest;
    return EXIT_FAILED;
}

/* ---- A member that joins ---- */

const Members *members_fetch(struct sr_remote *remote, struct sr_err *err)
{
    static Etcdserverpb__ResponseHeader header = {.member_id = 1};
    static Member member = {.id = 1, .name = name, .client_urls = names, .n_client_urls = 1};
    static Member *list[] = {&member};
    static Members members = {
        .header = &header, .members = list, .n_members = 1, .has_progress = true};
    (void)remote, (void)err;
    bool is_copying = !scenario.is_in_log && scenario.now < scenario.stalls_at;
    member.caught_up = scenario.now >= scenario.ends_at;
    member.match_index = scenario.is_in_log ? progress() : 0;
    member.snapshot_total_bytes = is_copying ? DAY : 0;
    member.snapshot_bytes = !is_copying                 ? 0
                            : scenario.fails_repeatedly ? scenario.now % 10
                                                        : scenario.now;
    return &members;
}

const Member *members_by_id(const Members *members, uint64_t id)
{
    return members->members[id - 1];
}

const Member *members_require(const Members *members, const char *name_or_id, struct sr_err *err)
{
    (void)name_or_id, (void)err;
    return members->members[0];
}

/* ---- A backup ---- */

const void *command_call(struct command_context *ctx, enum sr_method_id method,
                         enum sr_remote_use use, const ProtobufCMessage *request)
{
    static const Strongroom__V1__BackupCreateResponse response = {.targets = names, .n_targets = 1};
    (void)ctx, (void)use, (void)request;
    assert_int_equal(method, SR_METHOD_BACKUP_CREATE);
    return &response;
}

/* NOLINTBEGIN(readability-non-const-parameter) */
ProtobufCMessage *sr_remote_call(struct sr_remote *remote, enum sr_method_id method,
                                 enum sr_remote_use use, const ProtobufCMessage *request,
                                 enum sr_grpc_code *ret_code, struct sr_err *err)
{
    static Strongroom__BackupClaim claim = STRONGROOM__BACKUP_CLAIM__INIT, *claims = &claim;
    static Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT, *chains = &chain;
    static Strongroom__BackupCatalog catalog = {
        .claim = &claims, .n_claim = 1, .chain = &chains, .n_chain = 1};
    static Strongroom__V1__BackupStatusResponse response = {.catalog = &catalog};
    (void)remote, (void)use, (void)request, (void)ret_code, (void)err;
    assert_int_equal(method, SR_METHOD_BACKUP_STATUS);
    claim.target = chain.target = name;
    claim.kind = chain.kind = SR_ARCHIVE_FULL;
    claim.renewals = progress();
    chain.completed = scenario.now >= scenario.ends_at;
    chain.failure = sr_unconst(scenario.fails_repeatedly ? "the upload has failed" : "");
    return &response.base;
}
/* NOLINTEND(readability-non-const-parameter) */

/* ---- Tests ---- */

/* Expects that @command exits with @code after about @minutes. */
static void expect_exit(const struct command *command, struct scenario given, int code,
                        uint64_t minutes)
{
    scenario = given;
    assert_int_equal(command->run(&context), code);
    assert_in_range(scenario.now, minutes - 1, minutes + 1);
}

static void member_wait_follows_the_progress(void **state)
{
    const struct command *wait = &wait_commands[0];
    (void)state;
    for (int is_in_log = 0; is_in_log < 2; is_in_log++) {
        struct scenario given = {.stalls_at = NEVER, .ends_at = DAY, .is_in_log = is_in_log};
        expect_exit(wait, given, EXIT_DONE, DAY);
        given.stalls_at = 300;
        expect_exit(wait, given, EXIT_FAILED, 310);
        given.timeout_s = 1200;
        expect_exit(wait, given, EXIT_FAILED, 20);
    }
    /* Five transfers of ten minutes count as progress. */
    expect_exit(wait,
                (struct scenario){.stalls_at = NEVER, .ends_at = NEVER, .fails_repeatedly = true},
                EXIT_FAILED, 60);
}

static void backup_create_follows_the_progress(void **state)
{
    const struct command *create = &backup_commands[1];
    struct scenario given = {.stalls_at = NEVER, .ends_at = DAY};
    (void)state;
    assert_string_equal(create->name, "backup create");
    expect_exit(create, given, EXIT_DONE, DAY);
    given.stalls_at = 300;
    expect_exit(create, given, EXIT_FAILED, 360);
    given.fails_repeatedly = true;
    expect_exit(create, given, EXIT_FAILED, 60);
    expect_exit(create, (struct scenario){.stalls_at = NEVER, .ends_at = DAY, .timeout_s = 1200},
                EXIT_FAILED, 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(member_wait_follows_the_progress),
        cmocka_unit_test(backup_create_follows_the_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
