/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom seal: stops all nodes at once, and has them wipe their keys.
 */
#include "base/clock.h"
#include "client/cli/commands.h"
#include "client/cli/everyone.h"

#define LOOK_MS 100

static void print_help(void)
{
    fputs("usage: strongroom seal [--reason TEXT] [--only] [OPTION]...\n"
          "\n"
          "Every node stops serving within a second, wipes its keys from memory and waits.\n"
          "It stays sealed, also through restarts, until `strongroom unseal` on its machine.\n"
          "\n"
          "This needs no majority. Your certificate must be in cluster.sealers, or without that\n"
          "list in cluster.administrators. It exits with 1 unless every member has confirmed.\n"
          "\n"
          "  --reason TEXT        for the audit and the logs, at most 200 bytes: name no "
          "person\n" EVERYONE_HELP,
          stdout);
}

/* A node answers this call until it has closed its ports. */
static void wait_until_closed(struct visit *visit)
{
    const struct everyone *everyone = visit->everyone;
    uint64_t deadline_ns = sr_clock_monotonic_ns() + visit->remote.timeout_ms * UINT64_C(1000000);
    while (sr_clock_monotonic_ns() < deadline_ns) {
        (void)sr_clock_sleep(LOOK_MS, NULL);
        if (sr_remote_call(&visit->remote, everyone->method, REMOTE_IDEMPOTENT, everyone->request,
                           everyone->response, NULL, &visit->err) == NULL &&
            visit->remote.code == STRONGROOM_UNAVAILABLE && sr_clock_monotonic_ns() < deadline_ns) {
            return;
        }
    }
    visit->response = NULL;
    sr_err_set(&visit->err, SR_TIMEOUT, "it has agreed, but its port was not seen to close");
}

static int report(const struct everyone *everyone)
{
    size_t failed = 0;
    for (size_t i = 0; i < everyone->count; i++) {
        const struct visit *visit = everyone->visits[i];
        bool done = visit->response != NULL;
        if (!visit->is_repeat) {
            failed += !done;
            output_result(json_pack("{sssssbss*}", "member", visit->name, "endpoint", visit->url,
                                    "sealed", done, "error", done ? NULL : visit->err.text),
                          "%s: %s%s\n", visit->name,
                          done ? "sealed" : "NOT CONFIRMED: ", done ? "" : visit->err.text);
        }
    }
    return failed == 0
               ? EXIT_DONE
               : output_failure(everyone->remote->command, EXIT_FAILED,
                                "on their machines, send strongroomd SIGUSR2; where it does not "
                                "run, create the file `sealed` in its data_dir",
                                "%zu of the nodes MAY STILL SERVE, unless they were sealed before",
                                failed);
}

int command_seal(int argc, char **argv)
{
    Strongroom__V1__SealRequest request = STRONGROOM__V1__SEAL_REQUEST__INIT;
    struct sr_remote remote = {.command = "strongroom seal", .is_without_login = true};
    struct everyone everyone = {.remote = &remote,
                                .method = "/strongroom.v1.Node/Seal",
                                .request = &request.base,
                                .response = &strongroom__v1__seal_response__descriptor,
                                .then = wait_until_closed};
    int code = everyone_open(argc, argv, print_help, &everyone, &request.reason);
    if (code == EXIT_DONE) {
        code = everyone_call(&everyone);
        code = report(&everyone) == EXIT_DONE ? code : EXIT_FAILED;
    }
    everyone_close(&everyone);
    return code;
}
