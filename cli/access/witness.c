/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits until changes of access are witnessed, and implements `strongroom access wait` (decision
 * 0204).
 *
 * A change such as the deletion of a user takes effect when Raft commits it. But if the cluster is
 * then lost, the takeover that replaces it gets the change only from a witness: a backup target, or
 * a region of standbys. A takeover may reach only one of them, so a command reports success only
 * when all have the change.
 *
 * The wait polls Backup.Witnesses, which reports the Raft log index that each witness has. The
 * first response gives the index to wait for, so that later changes by others cannot prolong the
 * wait. A failed wait undoes nothing, so it exits with the code for an unknown outcome.
 */
#include "cli/access/witness.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cli/util/progress.h"
#include "proto/backup_service.pb-c.h"

#define POLL_MS 50
/* Longer than the default backup.claim_timeout, after which another member takes over the upload of
 * one that has failed. So the wait survives the loss of that member. */
#define DEFAULT_TIMEOUT_MS 45000
/* The wait ends early if a witness keeps failing for this long. It does not end at once, because
 * the failure may be an old one: a change makes a failing target try again immediately. */
#define FAILING_MS 3000

struct wait {
    struct sr_remote *remote;
    const char *target; /* the only witness to wait for; NULL: all */
    const char *done;   /* what is true already, for errors; NULL: "this is in effect" */
    uint64_t timeout_ms;
    bool is_explicit; /* `access wait`: nothing was changed, and failures do not end it */
    /* The command has made a change that may have revoked the access of its own caller. */
    bool tolerates_denial;
    uint64_t index;      /* 0: not known yet */
    uint64_t healthy_ms; /* when no witness that lacks the index was last failing */
};

/* Returns a witness that lacks the index, preferably a failing one, or NULL. A healthy one that is
 * merely slow would otherwise hide the failure that ends the wait. */
static const Strongroom__V1__Witness *
find_lacking(const struct wait *wait, const Strongroom__V1__BackupWitnessesResponse *response)
{
    const Strongroom__V1__Witness *lacking = NULL;
    for (size_t i = 0; i < response->n_witnesses; i++) {
        const Strongroom__V1__Witness *witness = response->witnesses[i];
        bool counts = wait->target == NULL ||
                      (!witness->is_region && strcmp(witness->name, wait->target) == 0);
        if (counts && witness->index < wait->index && (lacking == NULL || witness->is_failing)) {
            lacking = witness;
        }
    }
    return lacking;
}

static const Strongroom__V1__BackupWitnessesResponse *
fetch_witnesses(struct sr_remote *remote, enum sr_grpc_code *ret_code, struct sr_err *err)
{
    Strongroom__V1__BackupWitnessesRequest request = STRONGROOM__V1__BACKUP_WITNESSES_REQUEST__INIT;
    /* The responses of a long wait would otherwise accumulate. */
    sr_arena_reset(&remote->arena);
    return (const void *)sr_remote_call(remote, SR_METHOD_BACKUP_WITNESSES, REMOTE_READ,
                                        &request.base, ret_code, err);
}

/* SR_AGAIN: poll again. Any other error is final. */
static int poll_once(struct wait *wait, struct sr_err *err)
{
    const char *done = wait->done != NULL ? wait->done : "this is in effect";
    enum sr_grpc_code code = SR_GRPC_OK;
    const Strongroom__V1__BackupWitnessesResponse *response =
        fetch_witnesses(wait->remote, &code, err);
    /* The command also works with an etcd server, which has no witnesses to wait for. */
    if (code == SR_GRPC_UNIMPLEMENTED) {
        return SR_OK;
    }
    if (response == NULL) {
        if (!wait->is_explicit) {
            (void)sr_err_prefix(err, "%s, but not known to be witnessed", done);
        }
        bool is_denied = code == SR_GRPC_UNAUTHENTICATED || code == SR_GRPC_PERMISSION_DENIED;
        return is_denied ? SR_REJECTED : SR_AGAIN;
    }
    wait->index = wait->index != 0 ? wait->index : response->index;
    const Strongroom__V1__Witness *lacking = find_lacking(wait, response);
    if (lacking == NULL) {
        return SR_OK;
    }
    const char *kind = lacking->is_region ? "region" : "target";
    progress_show("waiting for the %s %s", kind, lacking->name);
    if (!lacking->is_failing || wait->is_explicit) {
        wait->healthy_ms = sr_clock_monotonic_ms();
    }
    return sr_err_set(err, SR_AGAIN, "%s, but not yet at the %s %s: a takeover could undo it", done,
                      kind, lacking->name);
}

static bool run_wait(struct wait wait, struct sr_err *err)
{
    uint64_t started_ms = wait.healthy_ms = sr_clock_monotonic_ms();
    /* The result that the command has printed is true already, so it must not wait in a buffer. */
    (void)fflush(stdout);
    int status = poll_once(&wait, err);
    while (status == SR_AGAIN && sr_clock_monotonic_ms() - started_ms < wait.timeout_ms) {
        /* A call that fails, as during an election, shows nothing about a witness. */
        if (wait.remote->code != STRONGROOM_OK) {
            wait.healthy_ms = sr_clock_monotonic_ms();
        } else if (sr_clock_monotonic_ms() - wait.healthy_ms >= FAILING_MS) {
            break;
        }
        (void)sr_clock_sleep(POLL_MS, NULL);
        status = poll_once(&wait, err);
    }
    progress_clear();
    /* A change that has revoked the caller's own session or permission has succeeded, but the
     * caller cannot observe the witnesses, so this is only a warning. Any other wait fails, because
     * its caller would state or assume that the witnesses have the changes. */
    if (status == SR_REJECTED && wait.tolerates_denial) {
        output_warning("%s", err->text);
        return true;
    }
    return status == SR_OK;
}

bool witness_wait(struct sr_remote *remote, uint64_t timeout_ms, struct sr_err *err)
{
    return run_wait((struct wait){.remote = remote, .timeout_ms = timeout_ms}, err);
}

bool witness_wait_decision(struct sr_remote *remote, const char *done, struct sr_err *err)
{
    return run_wait(
        (struct wait){.remote = remote, .done = done, .timeout_ms = witness_timeout_ms(remote)},
        err);
}

int witness_fail(const struct sr_remote *remote, const struct sr_err *err)
{
    return output_failure(remote->command, EXIT_UNKNOWN,
                          "`strongroom status` shows the cause, and `strongroom access wait` "
                          "continues to wait",
                          "%s", err->text);
}

uint64_t witness_timeout_ms(const struct sr_remote *remote)
{
    return remote->has_default_timeout ? DEFAULT_TIMEOUT_MS : remote->timeout_ms;
}

static int await_and_print(struct wait wait)
{
    struct sr_err err = {0};
    wait.timeout_ms = witness_timeout_ms(wait.remote);
    return run_wait(wait, &err) ? EXIT_DONE : witness_fail(wait.remote, &err);
}

int witness_await_target(struct sr_remote *remote, const char *name)
{
    return await_and_print((struct wait){
        .remote = remote, .target = name, .done = "the last change of access is in effect"});
}

int witness_await(struct sr_remote *remote)
{
    return await_and_print((struct wait){.remote = remote, .tolerates_denial = true});
}

int witness_check(struct sr_remote *remote)
{
    struct sr_err err = {0};
    if (!run_wait((struct wait){.remote = remote, .done = "an earlier change is in effect"},
                  &err)) {
        output_warning("%s; `strongroom access wait` waits for it", err.text);
    }
    return EXIT_DONE;
}

/* A takeover learns of targets only from the policies in the backups, so a dropped target should
 * get the policy that names its successors. A lost target must be removable, so this only warns
 * (decision 0210). The wait for the witnesses, which follows, reports a failure of the call. */
void witness_warn_of_dropped_targets(struct sr_remote *remote)
{
    const Strongroom__V1__BackupWitnessesResponse *response =
        fetch_witnesses(remote, NULL, &(struct sr_err){0});
    for (size_t i = 0; response != NULL && i < response->n_without_last_backup; i++) {
        output_warning("the former location of the target %s has not received this policy. A "
                       "takeover that reads only that location can lack later changes of access: "
                       "restore from a current target instead, or delete the backups there",
                       response->without_last_backup[i]);
    }
}

/* ---- access wait ---- */

static int run_access_wait(struct command_context *ctx)
{
    struct wait wait = {.remote = command_remote(ctx),
                        .timeout_ms = (uint64_t)option_number(ctx, "--wait-timeout", 600) * 1000,
                        .is_explicit = true};
    /* A command that has changed nothing reports an unreachable cluster as any other does. */
    if (poll_once(&wait, &ctx->err) != SR_OK && wait.index == 0 &&
        ctx->remote.code != STRONGROOM_OK) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (!run_wait(wait, &ctx->err)) {
        return witness_fail(&ctx->remote, &ctx->err);
    }
    output_result(json_pack("{ss sI}", "done", "witnessed", "index", (json_int_t)wait.index),
                  "all changes of access are witnessed\n");
    return EXIT_DONE;
}

const struct command access_commands[] = {
    GROUP("access", "review and revoke access, and open it in an emergency",
          "To grant access, use `strongroom user` and `strongroom role`.\n"
          "Users, roles, the policy, legal holds, erasures, and revoked certificates do not roll "
          "back in a restore, a recovery, or a promotion."),
    COMMAND("access wait", "", run_access_wait, "wait until all changes of access are witnessed",
            "Waits until every backup target, and a majority of the standbys in each region, has "
            "all changes of access so far. The commands that change access do this themselves. Use "
            "it after a change through the API or etcdctl, or after one of them has exited with 5.",
            OPTIONS(WAIT_TIMEOUT_OPTION("exit with 5 after this time (default: 10m)")),
            REMOTE_OPTIONS),
    {0}};
