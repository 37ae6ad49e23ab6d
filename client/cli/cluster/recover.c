/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom recover: makes the first member of a new cluster out of the data directories that are
 * left of an old one, which has lost its majority for good. See docs/operations/lost-majority.md.
 *
 *   lock and copy each survivor ──► print what it has ──► refuse if the old cluster may be alive
 *     ──► take the best one, apply its log ──► make the new data directory
 */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/tree.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "node/datadir/destination.h"
#include "node/datadir/from_recovery_source.h"

struct recover {
    const char *config_path;
    struct sr_config *config;
    char *dirs[SR_MEMBERS_MAX];
    struct sr_master_key_source master_keys[SR_MEMBERS_MAX];
    struct sr_recovery_source sources[SR_MEMBERS_MAX];
    size_t source_count; /* how many survivors the command line names */
    size_t opened;       /* how many of them must be closed */
    bool report_only;
    bool confirmed_gone;               /* --i-know-they-are-gone */
    struct sr_destination destination; /* of data_dir */
    struct sr_err err;
};

static void print_help(void)
{
    puts("usage: strongroom recover --config FILE --survivor DIR=KEK_FILE [...] [OPTION]...\n"
         "\n"
         "For a cluster that has lost its majority for good: makes the first member of a new\n"
         "cluster out of the data directories that are left. If there are several, it takes the\n"
         "one with the most. It locks them, and only reads them. The new cluster has another id,\n"
         "so that no old member can come back to it. Old members can join it as new ones.\n"
         "\n"
         "  --config FILE            the configuration of the new node. Its data_dir must not\n"
         "                           exist, and needs room for a copy of each survivor beside it\n"
         "  --survivor DIR=KEK_FILE  the data directory of a member of the old cluster, and its\n"
         "                           master key. Name all that are left. DIR=command:TEXT\n"
         "                           takes the key from a command, as "
         "encryption.master_key.command does\n"
         "  --report                 only print what they have\n"
         "  --i-know-they-are-gone   go on although a member of the old cluster seems to be\n"
         "                           alive. If one is, there will be two clusters with different\n"
         "                           data\n" OUTPUT_HELP "  -h, --help");
}

/* ---- What the survivors have ---- */

static const char *date_text(uint64_t ms, char out[64])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    if (ms == 0 || gmtime_r(&seconds, &utc) == NULL) {
        return "unknown";
    }
    strftime(out, 64, "%Y-%m-%d %H:%M:%S UTC", &utc);
    return out;
}

static void print_source(const struct sr_recovery_source *source)
{
    char date[64];
    output_result(json_pack("{ss ss so sI sI}", "type", "survivor", "dir", source->dir, "member",
                            text_json_id(source->member_id), "last_index",
                            (json_int_t)source->log_state.last_index, "last_term",
                            (json_int_t)source->last_term),
                  "%s\n", source->dir);
    output_result(NULL, "  member        %016" PRIx64 " of cluster %016" PRIx64 "\n",
                  source->member_id, source->cluster_id);
    output_result(NULL, "  log           up to entry %" PRIu64 " of term %" PRIu64 "\n",
                  source->log_state.last_index, source->last_term);
    output_result(NULL, "  state         up to entry %" PRIu64 ", revision %" PRId64 "\n",
                  source->stored_index, sr_store_revision(source->store));
    output_result(NULL, "  last write    %s\n", date_text(source->written_ms, date));
    output_result(NULL, "  last change   %s\n", date_text(source->changed_ms, date));
    if (source->log_state.dropped_bytes > 0) {
        output_result(NULL, "  torn tail     %" PRIu64 " bytes that were never synced\n",
                      source->log_state.dropped_bytes);
    }
}

static void print_best_source(const struct recover *recover, const struct sr_recovery_source *best)
{
    char date[64];
    output_result(json_pack("{ss ss}", "type", "best", "dir", best->dir),
                  "\nmost is in %s: entry %" PRIu64 " of term %" PRIu64 "\n", best->dir,
                  best->log_state.last_index, best->last_term);
    output_result(
        NULL,
        "may be lost: writes that were acknowledged after that entry%s%s%s, if only members\n"
        "that are not named here had them. A member that was cut off before the end may lack\n"
        "more than the others.\n",
        best->written_ms == 0 ? "" : " (",
        best->written_ms == 0 ? "" : date_text(best->written_ms, date),
        best->written_ms == 0 ? "" : ")");
    if (recover->opened == 1) {
        output_result(NULL, "Only one survivor is named: name every directory that is left.\n");
    }
}

static int open_sources(struct recover *recover)
{
    for (size_t i = 0; i < recover->source_count; i++) {
        char copy[PATH_MAX + 32];
        snprintf(copy, sizeof(copy), "%s/copy-%zu", recover->destination.work, i);
        recover->opened = i + 1; /* it must be closed even if it cannot be opened */
        int status = sr_recovery_source_open(recover->dirs[i], recover->master_keys[i], copy,
                                             &recover->sources[i], &recover->err);
        if (status != SR_OK) {
            return status;
        }
        print_source(&recover->sources[i]);
        if (recover->sources[i].cluster_id != recover->sources[0].cluster_id) {
            return sr_err_set(&recover->err, SR_INVALID, "%s: it is of another cluster",
                              recover->dirs[i]);
        }
    }
    return SR_OK;
}

/* ---- The work ---- */

static void print_line(const char *text)
{
    fprintf(stderr, "strongroom recover: %s\n", text);
}

static int check_old_cluster_down(struct recover *recover)
{
    if (sr_recover_detect_live_members(recover->config, recover->sources, recover->opened,
                                       print_line) == 0) {
        return SR_OK;
    }
    if (recover->confirmed_gone) {
        print_line("going on, as --i-know-they-are-gone was given");
        return SR_OK;
    }
    return sr_err_set(&recover->err, SR_REJECTED,
                      "the old cluster may be alive: start its nodes, or make sure that none of "
                      "them can ever run again and say --i-know-they-are-gone");
}

static int make_cluster(struct recover *recover)
{
    struct sr_recovery_source *best =
        &recover->sources[sr_recovery_source_best(recover->sources, recover->opened) -
                          recover->sources];
    print_best_source(recover, best);
    if (recover->report_only) {
        return SR_OK;
    }
    int status = check_old_cluster_down(recover);
    if (status != SR_OK) {
        return status;
    }
    status = sr_recovery_source_replay(best, &recover->err);
    if (status != SR_OK) {
        return status;
    }
    struct sr_recovered created;
    status =
        sr_recover_create(recover->config, best, &recover->destination, &created, &recover->err);
    if (status != SR_OK) {
        return status;
    }
    output_result(json_pack("{ss so so sI}", "type", "made", "member",
                            text_json_id(created.member_id), "cluster",
                            text_json_id(created.cluster_id), "revision",
                            (json_int_t)created.revision),
                  "\nmade %s: member %016" PRIx64 " of the new cluster %016" PRIx64
                  ", entry %" PRIu64 ", revision %" PRId64 "\n"
                  "start strongroomd with %s, look at the records, then add members\n",
                  recover->config->data_dir, created.member_id, created.cluster_id, created.index,
                  created.revision, recover->config_path);
    return SR_OK;
}

static int recover_cluster(struct recover *recover)
{
    const struct sr_config *config = recover->config;
    int status = sr_destination_resolve(config->data_dir, config->master_key_file, "recovering",
                                        &recover->destination, &recover->err);
    if (status != SR_OK) {
        return status;
    }
    status = sr_tree_remove(recover->destination.work, &recover->err);
    if (status != SR_OK) {
        return status;
    }
    if (mkdir(recover->destination.work, 0700) != 0) {
        return sr_err_errno(&recover->err, SR_IO, errno, "create %s", recover->destination.work);
    }
    status = open_sources(recover);
    if (status == SR_OK) {
        status = make_cluster(recover);
    }
    for (size_t i = 0; i < recover->opened; i++) {
        sr_recovery_source_close(&recover->sources[i]);
    }
    (void)sr_tree_remove(recover->destination.work, NULL);
    return status;
}

/* ---- The command ---- */

static int add_source(struct recover *recover, char *text)
{
    static const char separator[] = "=command:";
    char *command = strstr(text, separator);
    char *equals = command != NULL ? command : strrchr(text, '=');
    if (equals == NULL || equals == text || equals[1] == '\0') {
        fprintf(stderr, "strongroom recover: --survivor %s: this must be DIR=KEK_FILE\n", text);
        return EXIT_USAGE;
    }
    if (recover->source_count == SR_MEMBERS_MAX) {
        fprintf(stderr, "strongroom recover: more than %d survivors\n", SR_MEMBERS_MAX);
        return EXIT_USAGE;
    }
    *equals = '\0';
    recover->dirs[recover->source_count] = text;
    recover->master_keys[recover->source_count++] =
        command != NULL ? (struct sr_master_key_source){.command = command + strlen(separator)}
                        : (struct sr_master_key_source){.file = equals + 1};
    return EXIT_DONE;
}

static int parse_options(int argc, char **argv, struct recover *recover)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"survivor", required_argument, NULL, 's'},
                                            {"report", no_argument, NULL, 'r'},
                                            {"i-know-they-are-gone", no_argument, NULL, 'g'},
                                            OUTPUT_OPTIONS,
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?' || (option == 's' && add_source(recover, optarg) != EXIT_DONE)) {
            return EXIT_USAGE;
        }
        recover->config_path = option == 'c' ? optarg : recover->config_path;
        recover->report_only = recover->report_only || option == 'r';
        recover->confirmed_gone = recover->confirmed_gone || option == 'g';
    }
    if (optind < argc || recover->config_path == NULL || recover->source_count == 0) {
        fprintf(stderr, "strongroom recover: --config FILE and --survivor DIR=KEK_FILE are needed; "
                        "--help has more\n");
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

int command_recover(int argc, char **argv)
{
    static struct recover recover; /* large */
    int code = parse_options(argc, argv, &recover);
    if (code != EXIT_DONE) {
        return code;
    }
    if (sr_config_load(recover.config_path, &recover.config, &recover.err) != SR_OK) {
        return output_failure("strongroom recover", EXIT_USAGE,
                              "correct the configuration that --config names", "%s",
                              recover.err.text);
    }
    if (recover_cluster(&recover) != SR_OK) {
        code = output_failure("strongroom recover", EXIT_FAILED,
                              "remove that cause, and run it again", "%s", recover.err.text);
    }
    sr_config_free(recover.config);
    return code;
}
