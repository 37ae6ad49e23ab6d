/* SPDX-License-Identifier: Apache-2.0
 *
 * The command line of strongroom restore: its help, its options, and which of them it needs.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rfc3339.h"
#include "client/cli/backup/restore_internal.h"
#include "client/cli/backup/source.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"

enum {
    OPTION_AT = SOURCE_OPTION_END,
    OPTION_BUMP,
    OPTION_KNOWN,
    OPTION_SALVAGE,
    OPTION_KEYLESS,
    OPTION_STALE,
    OPTION_PARALLEL
};

static void print_help(void)
{
    puts("usage: strongroom restore --from URL --recovery-key FILE --config FILE [OPTION]...\n"
         "\n"
         "Makes the first member of a new cluster out of the snapshots and changes that an old\n"
         "one has shipped. Other members join it later. The new cluster has another id, so that\n"
         "no old member can come back to it. If this is interrupted, run the same command again:\n"
         "it goes on with what it has fetched.\n");
    fputs(source_help, stdout);
    puts("  --recovery-key FILE      the private half of a recovery key of the old cluster\n"
         "  --config FILE            the configuration of the new node. Its data_dir is made\n"
         "  --to DIR                 make DIR instead of its data_dir\n"
         "  --at REVISION|TIME       restore the state as it was then. An example of a time is\n"
         "                           2026-11-23T04:05:06Z\n"
         "  --known REVISION         refuse if the backups end before this revision, which is\n"
         "                           known to have been shipped\n"
         "  --dry-run                only print what would be restored\n"
         "  --bump N                 new revisions begin N later (default 1000000000), so that\n"
         "                           none has the number of a lost one. Watchers and caches are\n"
         "                           told that everything before is compacted. 0: neither\n"
         "  --salvage                leave out what is damaged, and restore the rest\n"
         "  --stale-keys             take older keys of subjects, if the newest are lost. Whoever\n"
         "                           was erased since may be back, and must be erased again\n"
         "  --drop-keyless           leave out the records of subjects whose keys are lost\n"
         "  --work DIR               keep fetched archives in DIR (default: DATA_DIR.restoring)\n"
         "  --parallel N             fetch N objects at a time, 1 to 32 (default 8). Each\n"
         "                           connection asks for credentials: say 1 if a person types\n"
         "                           them\n" OUTPUT_HELP "  -h, --help");
}

void restore_print_error(const char *text)
{
    fprintf(stderr, "strongroom restore: %s\n", text);
}

static int usage_error(const char *option, const char *value, const char *what)
{
    fprintf(stderr, "strongroom restore: --%s %s: %s\n", option, value, what);
    return EXIT_USAGE;
}

/* A whole number from 0 to @max, and nothing else. */
static bool parse_number(const char *value, int64_t max, int64_t *ret)
{
    char *end = NULL;
    errno = 0;
    long long number = strtoll(value, &end, 10);
    if (errno != 0 || *value < '0' || *value > '9' || *end != '\0' || number > max) {
        return false;
    }
    *ret = number;
    return true;
}

static int parse_restore_point(struct restore *restore, const char *value)
{
    int64_t revision = 0;
    restore->plan_options.revision = 0;
    restore->plan_options.time_ms = 0;
    if (parse_number(value, INT64_MAX, &revision) && revision > 0) {
        restore->plan_options.revision = revision;
        return EXIT_DONE;
    }
    return sr_rfc3339_parse(value, &restore->plan_options.time_ms) &&
                   restore->plan_options.time_ms > 0
               ? EXIT_DONE
               : usage_error("at", value,
                             "this must be a revision, or a time such as 2026-11-23T04:05:06Z");
}

static int parse_option(struct restore *restore, int option, const char *value)
{
    switch (option) {
    case OPTION_AT:
        return parse_restore_point(restore, value);
    case OPTION_BUMP:
        return parse_number(value, INT64_MAX / 4, &restore->bump)
                   ? EXIT_DONE
                   : usage_error("bump", value, "this must be a whole number");
    case OPTION_KNOWN:
        return parse_number(value, INT64_MAX, &restore->plan_options.revision_min)
                   ? EXIT_DONE
                   : usage_error("known", value, "this must be a revision");
    case OPTION_PARALLEL:
        return parse_number(value, PARALLEL_MAX, &restore->parallel) && restore->parallel > 0
                   ? EXIT_DONE
                   : usage_error("parallel", value, "this must be a number from 1 to 32");
    case OPTION_KEYLESS:
        restore->source.subjects.drops_keyless = true;
        return EXIT_DONE;
    case OPTION_STALE:
        restore->source.subjects.may_be_stale = true;
        return EXIT_DONE;
    case OPTION_SALVAGE:
        restore->plan_options.salvage = true;
        return EXIT_DONE;
    case 'c':
        restore->config_path = value;
        return EXIT_DONE;
    case 'k':
        restore->key_path = value;
        return EXIT_DONE;
    case 't':
        restore->to = value;
        return EXIT_DONE;
    case 'w':
        restore->fetch_dir = value;
        return EXIT_DONE;
    case 'n':
        restore->dry_run = true;
        return EXIT_DONE;
    default:
        return EXIT_USAGE;
    }
}

static int check_usage(const struct restore *restore, bool has_extra_args)
{
    if (has_extra_args || (restore->source.flags.url == NULL && restore->source.target == NULL) ||
        (!restore->dry_run && (restore->config_path == NULL || restore->key_path == NULL))) {
        restore_print_error(
            "--from URL, --recovery-key FILE and --config FILE are needed; --help has more");
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

int restore_parse_options(int argc, char **argv, struct restore *restore)
{
    static const struct option options[] = {SOURCE_OPTIONS,
                                            {"recovery-key", required_argument, NULL, 'k'},
                                            {"config", required_argument, NULL, 'c'},
                                            {"to", required_argument, NULL, 't'},
                                            {"at", required_argument, NULL, OPTION_AT},
                                            {"known", required_argument, NULL, OPTION_KNOWN},
                                            {"dry-run", no_argument, NULL, 'n'},
                                            {"bump", required_argument, NULL, OPTION_BUMP},
                                            {"salvage", no_argument, NULL, OPTION_SALVAGE},
                                            {"drop-keyless", no_argument, NULL, OPTION_KEYLESS},
                                            {"stale-keys", no_argument, NULL, OPTION_STALE},
                                            {"work", required_argument, NULL, 'w'},
                                            {"parallel", required_argument, NULL, OPTION_PARALLEL},
                                            OUTPUT_OPTIONS,
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int taken = source_parse_option(&restore->source, option, optarg);
        if (taken < 0 || (taken == 0 && parse_option(restore, option, optarg) != EXIT_DONE)) {
            return EXIT_USAGE;
        }
    }
    return check_usage(restore, optind < argc);
}
