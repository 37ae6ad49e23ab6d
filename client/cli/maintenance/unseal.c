/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom unseal: asks the sealed node of this machine to start. No key passes through here.
 */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "node/config/config.h"
#include "node/datadir/lock.h"
#include "node/datadir/seal_marker.h"

#define COMMAND "strongroom unseal"
/* A node that has just sealed itself, or started, does not listen yet. */
#define TRIES    100
#define PAUSE_MS 100

static void print_help(void)
{
    fputs(
        "usage: strongroom unseal --config FILE [OPTION]...\n"
        "\n"
        "The sealed node of this machine gets its master key from its source again, and starts.\n"
        "If that fails, it stays sealed, and this says why. Run it as root or as the node's user.\n"
        "\n"
        "  --config FILE        the configuration of the node\n" OUTPUT_HELP,
        stdout);
}

static int report_done(const struct sr_config *config, bool was_sealed)
{
    output_result(json_pack("{sssb}", "member", config->name, "was_sealed", was_sealed), "%s: %s\n",
                  config->name, was_sealed ? "unsealed" : "it was not sealed");
    return EXIT_DONE;
}

static int unseal(const struct sr_config *config)
{
    char note[SR_SEAL_NOTE_BYTES];
    const char *dir = config->data_dir;
    int fd = sr_unseal_socket(dir, false);
    for (int i = 0; i < TRIES && fd < 0 && fd != -EACCES && sr_seal_marker_read(dir, note); i++) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        fd = sr_unseal_socket(dir, false);
    }
    if (fd == -ENOENT && !sr_seal_marker_read(dir, note) && access(dir, W_OK) == 0 &&
        sr_datadir_is_locked(dir)) {
        return report_done(config, false);
    }
    if (fd < 0) {
        return output_failure(COMMAND, EXIT_FAILED,
                              fd == -EACCES ? "run this as root"
                                            : "start strongroomd, or read its log",
                              "no sealed node answers at %s/unseal: %s", dir, strerror(-fd));
    }
    char response[SR_ERR_TEXT_MAX + 1] = "";
    bool has_response = send(fd, SR_UNSEAL_REQUEST, strlen(SR_UNSEAL_REQUEST), MSG_NOSIGNAL) > 0 &&
                        recv(fd, response, sizeof(response) - 1, 0) > 0;
    close(fd);
    if (!has_response) {
        return output_failure(COMMAND, EXIT_UNKNOWN, "read its log, and try again",
                              "%s gave no answer", config->name);
    }
    return strcmp(response, SR_UNSEAL_DONE) == 0
               ? report_done(config, true)
               : output_failure(COMMAND, EXIT_FAILED, "remove that cause, and unseal again",
                                "%s stays sealed: %s", config->name, response);
}

int command_unseal(int argc, char **argv)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"help", no_argument, NULL, 'h'},
                                            OUTPUT_OPTIONS,
                                            {0}};
    const char *path = NULL;
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) == 'c') {
        path = optarg;
    }
    if (option != -1 || optind < argc || path == NULL) {
        return output_failure(COMMAND, EXIT_USAGE, NULL, "say --config FILE, and no other word");
    }
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    if (sr_config_load(path, &config, &err) != SR_OK) {
        return output_failure(COMMAND, EXIT_USAGE, "correct the file", "%s", err.text);
    }
    int code = unseal(config);
    sr_config_free(config);
    return code;
}
