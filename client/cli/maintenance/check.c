/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom check: opens the data directory of a stopped node as strongroomd would. This checks
 * the pages of the database, its index and the whole log. Then it reads every record.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "node/config/config.h"
#include "node/datadir/destination.h"
#include "node/datadir/recovery_source.h"
#include "storage/snapshot/snapshot.h"

static void print_help(void)
{
    puts("usage: strongroom check --config FILE\n"
         "       strongroom check disk DIR\n"
         "\n"
         "  disk  only measure how fast the disk of DIR syncs\n"
         "\n"
         "Reads and authenticates all data of a stopped node: log, database, index and every\n"
         "record. If something is damaged, says what, and exits with 1. Changes nothing, except\n"
         "that it cuts off what a crash has left unfinished at the end of the log, as a start\n"
         "does.\n"
         "\n"
         "  --config FILE  the node's configuration\n" OUTPUT_HELP "  -h, --help");
}

/* If only root can read the master key, root has opened the data, and may have made files. */
static int restore_ownership(const struct sr_config *config, struct sr_err *err)
{
    struct sr_destination destination;
    int status = sr_destination_resolve(config->data_dir, config->master_key_file, "checking",
                                        &destination, err);
    return status == SR_OK && destination.owner != 0
               ? sr_destination_chown(&destination, destination.path, err)
               : status;
}

static int check_node(const struct sr_config *config, struct sr_err *err)
{
    static struct sr_recovery_source node; /* large */
    uint64_t bytes = 0;
    sr_destination_become_owner(config->data_dir, config->master_key_file);
    int status = sr_recovery_source_open_in_place(config->data_dir, sr_config_master_key(config),
                                                  &node, err);
    if (status == SR_OK) {
        output_result(NULL, "log      entries %" PRIu64 " to %" PRIu64 ", term %" PRIu64 "\n",
                      node.log_state.first_index, node.log_state.last_index, node.last_term);
        output_result(NULL, "state    entry %" PRIu64 ", revision %" PRId64 "\n", node.stored_index,
                      sr_store_revision(node.store));
        status = node.stored_index == 0 ? SR_OK : sr_snapshot_scrub(node.store, &bytes, err);
    }
    if (status == SR_OK) {
        output_result(
            json_pack("{ss sI sI sI}", "type", "checked", "last_index",
                      (json_int_t)node.log_state.last_index, "revision",
                      (json_int_t)sr_store_revision(node.store), "bytes", (json_int_t)bytes),
            "records  %s read, all authentic\n", text_size(bytes, (char[TEXT_SIZE_CHARS]){0}));
    }
    bool was_opened = node.keyring != NULL;
    sr_recovery_source_close(&node);
    int chown_status =
        was_opened ? restore_ownership(config, status == SR_OK ? err : &(struct sr_err){0}) : SR_OK;
    return status == SR_OK ? chown_status : status;
}

static int parse_options(int argc, char **argv, const char **ret_path)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            OUTPUT_OPTIONS,
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    *ret_path = NULL;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?') {
            return EXIT_USAGE;
        }
        *ret_path = optarg;
    }
    if (*ret_path == NULL && argc - optind == 2 && strcmp(argv[optind], "disk") == 0) {
        return EXIT_DONE;
    }
    if (optind < argc || *ret_path == NULL) {
        fprintf(stderr, "strongroom check: needs --config FILE, or disk DIR; --help has more\n");
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

int command_check(int argc, char **argv)
{
    const char *path = NULL;
    int code = parse_options(argc, argv, &path);
    if (code != EXIT_DONE) {
        return code;
    }
    if (path == NULL) {
        return check_disk(argv[argc - 1]);
    }
    struct sr_config *config = NULL;
    struct sr_err err = {0};
    if (sr_config_load(path, &config, &err) != SR_OK) {
        return output_failure("strongroom check", EXIT_USAGE,
                              "correct the configuration that --config names", "%s", err.text);
    }
    if (check_node(config, &err) != SR_OK) {
        code = output_failure(
            "strongroom check", EXIT_FAILED,
            "if the data is damaged, `strongroom rebuild` gets it from the others", "%s", err.text);
    }
    sr_config_free(config);
    return code;
}
