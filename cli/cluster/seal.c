/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster seal`, which stops all nodes at once and wipes their keys.
 */
#include "base/clock.h"
#include "cli/core/command.h"
#include "cli/rpc/broadcast.h"

#define POLL_MS 100

/* Repeats the call until it fails, which shows that the node has closed its ports. */
static void wait_until_closed(struct node_call *node_call)
{
    const struct broadcast *broadcast = node_call->broadcast;
    uint64_t deadline_ns =
        sr_clock_monotonic_ns() + node_call->remote.timeout_ms * UINT64_C(1000000);
    while (sr_clock_monotonic_ns() < deadline_ns) {
        (void)sr_clock_sleep(POLL_MS, NULL);
        if (sr_remote_call(&node_call->remote, broadcast->method, REMOTE_IDEMPOTENT,
                           broadcast->request, NULL, &node_call->err) == NULL &&
            node_call->remote.code == STRONGROOM_UNAVAILABLE &&
            sr_clock_monotonic_ns() < deadline_ns) {
            return;
        }
    }
    node_call->response = NULL;
    sr_err_set(&node_call->err, SR_TIMEOUT,
               "the node accepted the request, but its port was not seen to close");
}

static int report(const struct broadcast *broadcast)
{
    size_t failed = 0;
    for (size_t i = 0; i < broadcast->count; i++) {
        const struct node_call *node_call = broadcast->calls[i];
        bool done = node_call->response != NULL;
        if (!node_call->is_duplicate) {
            failed += !done;
            output_result(json_pack("{sssssbss*}", "member", node_call->name, "endpoint",
                                    node_call->url, "sealed", done, "error",
                                    done ? NULL : node_call->err.text),
                          "%s: %s%s\n", node_call->name,
                          done ? "sealed" : "NOT CONFIRMED: ", done ? "" : node_call->err.text);
        }
    }
    return failed == 0
               ? EXIT_DONE
               : output_failure(
                     broadcast->remote->command, EXIT_FAILED,
                     "on their machines, send SIGUSR2 to strongroomd; if it is not running, create "
                     "the file `sealed` in its data_dir",
                     "%zu of the nodes MAY STILL BE SERVING, unless they were already sealed",
                     failed);
}

static int seal_nodes(struct command_context *ctx)
{
    Strongroom__V1__SealRequest request = STRONGROOM__V1__SEAL_REQUEST__INIT;
    request.reason = (char *)(uintptr_t)option_text(ctx, "--reason", "");
    ctx->remote.skip_login = true;
    struct broadcast broadcast = {.remote = command_remote(ctx),
                                  .only_endpoints = option_is_set(ctx, "--endpoints-only"),
                                  .method = SR_METHOD_NODE_SEAL,
                                  .request = &request.base,
                                  .on_response = wait_until_closed};
    int code = broadcast_call(&broadcast);
    code = report(&broadcast) == EXIT_DONE ? code : EXIT_FAILED;
    broadcast_close(&broadcast);
    return code;
}

const struct command seal_commands[] = {
    COMMAND(
        "cluster seal", "", seal_nodes, "stop all nodes and wipe their keys from memory",
        "Makes every node stop serving within a second and wipe its keys from memory. A node stays "
        "sealed, even across restarts, until `strongroom node unseal` is run on its machine.\n"
        "Needs no quorum. The client certificate must be in cluster.sealers or, without that list, "
        "in cluster.administrators. Exits with 1 unless every member confirms.",
        OPTIONS(OPTION("--reason TEXT",
                       "up to 200 bytes for the audit log and the node logs; do not name a person"),
                OPTION("--endpoints-only", "call only the endpoints, not all members")),
        REMOTE_OPTIONS),
    {0}};
