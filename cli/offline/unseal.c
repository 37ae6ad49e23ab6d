/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node unseal`, which signals this machine's sealed node to start.
 *
 * Sealing is the emergency stop: the node wipes its keys from memory, and serves no records. A
 * marker file in its data directory keeps it sealed across restarts, and it waits on a Unix socket
 * there. So unsealing takes access to that directory, and a stolen administrator's certificate is
 * not enough.
 *
 * No key passes through this command. The node loads its master key from the configured source, and
 * responds with success or with the reason why it stays sealed.
 */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/core/command.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/config/config.h"
#include "node/datadir/lock.h"
#include "node/datadir/seal_marker.h"

/* A node that has just been sealed or started is not listening yet. The command waits for up to 10
 * seconds. */
#define TRIES    100
#define PAUSE_MS 100

static int report_done(const struct sr_config *config, bool was_sealed)
{
    output_result(json_pack("{sssb}", "member", config->name, "was_sealed", was_sealed), "%s: %s\n",
                  config->name, was_sealed ? "unsealed" : "was not sealed");
    return EXIT_DONE;
}

static int unseal(struct command_context *ctx)
{
    const struct sr_config *config = command_config(ctx);
    char note[SR_SEAL_NOTE_BYTES];
    const char *dir = config->data_dir;
    int fd = sr_unseal_socket(dir, false);
    /* A failure is a negative errno. Waiting helps only while the marker shows that the node will
     * listen, and never with a missing permission. */
    for (int i = 0; i < TRIES && fd < 0 && fd != -EACCES && sr_seal_marker_read(dir, note); i++) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        fd = sr_unseal_socket(dir, false);
    }
    /* A running node that is not sealed is a success, so that the command can be repeated. The lock
     * shows that it runs. The access check rules out that the marker only seems absent to this
     * user. */
    if (fd == -ENOENT && !sr_seal_marker_read(dir, note) && access(dir, W_OK) == 0 &&
        sr_datadir_is_locked(dir)) {
        return report_done(config, false);
    }
    if (fd < 0) {
        return output_failure(ctx->command, EXIT_FAILED,
                              fd == -EACCES ? "run this as root"
                                            : "start strongroomd, or check its log",
                              "no sealed node is listening at %s/unseal: %s", dir, strerror(-fd));
    }
    char response[SR_ERR_TEXT_MAX + 1] = "";
    progress_show("waiting for %s to load its keys", config->name);
    /* If the node exits, MSG_NOSIGNAL gives an error instead of killing the command. The socket is
     * a SOCK_SEQPACKET, so one recv gets the whole response. It blocks for as long as the node
     * takes to load its keys. The last byte of the buffer stays 0, and terminates the text. */
    bool has_response = send(fd, SR_UNSEAL_REQUEST, strlen(SR_UNSEAL_REQUEST), MSG_NOSIGNAL) > 0 &&
                        recv(fd, response, sizeof(response) - 1, 0) > 0;
    close(fd);
    /* The node may have acted on the request, so the outcome is unknown. */
    if (!has_response) {
        return output_failure(ctx->command, EXIT_UNKNOWN, "check its log, and try again",
                              "%s did not respond", config->name);
    }
    return strcmp(response, SR_UNSEAL_DONE) == 0
               ? report_done(config, true)
               : output_failure(ctx->command, EXIT_FAILED, "fix the cause, and unseal again",
                                "%s stays sealed: %s", config->name, response);
}

const struct command unseal_commands[] = {
    COMMAND(
        "node unseal", "", unseal, "let a sealed node serve again",
        "Makes this machine's sealed node load its master key and start. If that fails, the node "
        "stays sealed, and this command prints the cause. Run it as root or as the node's user.",
        config_options),
    {0}};
