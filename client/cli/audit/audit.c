/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom audit: its command line.
 */
#include <string.h>

#include "base/rfc3339.h"
#include "client/cli/audit/audit_actions.h"
#include "client/cli/commands.h"
#include "client/cli/output.h"

static void print_help(void)
{
    fputs("usage: strongroom audit search [FILE] [--user NAME] [--key KEY | --prefix PREFIX]\n"
          "                               [--since TIME] [--until TIME] [--operation NAME]\n"
          "                               [--refused] [OPTION]...\n"
          "       strongroom audit export FILE [OPTION]...\n"
          "       strongroom audit verify [FILE]... [--signed-by FINGERPRINT] [--nodes]\n"
          "                               [--manifests PATH]... [--anchor HEAD]... [OPTION]...\n"
          "       strongroom audit status|adopt [OPTION]...\n"
          "\n"
          "The audit log says who did what. It is for administrators. With a FILE from export,\n"
          "search and verify need no node. Exits with 1 if the log is not whole, and says where.\n"
          "\n"
          "    strongroom audit search --prefix person/4711/ --since 2026-01-01\n"
          "\n"
          "  search  print entries, the oldest first. Here --user and --key choose entries:\n"
          "          those of a user or certificate, and those whose key or range has a key\n"
          "  export  write all entries with their signed proof. FILE has the names of keys\n"
          "          in the clear\n"
          "  verify  check the chain in each FILE, or else on every member, and compare them\n"
          "  status  print what is recorded, and the head of the chain\n"
          "  adopt   record only what the configuration of the node asks for. Without this,\n"
          "          configurations only ever add to what is recorded\n"
          "\n"
          "  --prefix PREFIX      entries about any key that begins so\n"
          "  --since TIME         not before, as 2026-01-31T12:00:00Z, or a day in UTC, as "
          "2026-01-31\n"
          "  --until TIME         not after\n"
          "  --operation NAME     such as put, range, auth.login, or all of auth\n"
          "  --refused            only what was refused or has failed\n"
          "  --login NAME         what --user is elsewhere\n"
          "  --tls-key FILE       what --key is elsewhere\n"
          "  --signed-by FINGERPRINT\n"
          "                       the key that signs the cluster's backups, or did before\n"
          "  --manifests PATH     a backup's manifest, or a directory with some: the chain must\n"
          "                       have the heads that they name\n"
          "  --anchor HEAD        likewise, a head that status or verify has printed\n"
          "  --nodes              compare each FILE with the members, too\n"
          "  --from URL           search, export, verify: include the entries that were moved\n"
          "                       to this backup target. May be repeated\n"
          "  --recovery-key FILE  the private key that decrypts them. May be repeated\n"
          "  --endpoint URL, --region NAME, --ca-file FILE, --credentials-file FILE,\n"
          "  --proxy URL, --virtual-host\n"
          "                       settings for S3, as for restore\n" REMOTE_HELP,
          stdout);
}

static const struct audit_action {
    const char *name;
    int files_min;
    int files_max;
    const char *letters; /* of its own options */
    int (*run)(struct audit *audit);
} actions[] = {{"search", 0, 1, "ukpstOrfmaFKERCIPV", audit_search},
               {"export", 1, 1, "FKERCIPV", audit_export},
               {"verify", 0, AUDIT_COPIES_MAX, "fmanFKERCIPV", audit_verify},
               {"status", 0, 0, "", audit_show_status},
               {"adopt", 0, 0, "", audit_apply_policy},
               {0}};

/* The first two are only for search, where they hide those of REMOTE_OPTIONS. */
static const struct option options[] = {
    {"user", required_argument, NULL, 'u'},
    {"key", required_argument, NULL, 'k'},
    {"prefix", required_argument, NULL, 'p'},
    {"since", required_argument, NULL, 's'},
    {"until", required_argument, NULL, 't'},
    {"operation", required_argument, NULL, 'O'},
    {"refused", no_argument, NULL, 'r'},
    {"signed-by", required_argument, NULL, 'f'},
    {"manifests", required_argument, NULL, 'm'},
    {"anchor", required_argument, NULL, 'a'},
    {"nodes", no_argument, NULL, 'n'},
    {"from", required_argument, NULL, 'F'},
    {"recovery-key", required_argument, NULL, 'K'},
    {"endpoint", required_argument, NULL, 'E'},
    {"region", required_argument, NULL, 'R'},
    {"ca-file", required_argument, NULL, 'C'},
    {"credentials-file", required_argument, NULL, 'I'},
    {"proxy", required_argument, NULL, 'P'},
    {"virtual-host", no_argument, NULL, 'V'},
    {"login", required_argument, NULL, REMOTE_SETTING + SETTING_USER},
    {"tls-key", required_argument, NULL, REMOTE_SETTING + SETTING_KEY},
    {"help", no_argument, NULL, 'h'},
    REMOTE_OPTIONS,
    {0}};

static int require(const struct audit *audit, bool condition, const char *message)
{
    return condition ? EXIT_DONE : output_failure(audit->command, EXIT_USAGE, NULL, "%s", message);
}

/* The options that say where moved entries are, and how to decrypt them. */
static int take_source_option(struct audit *audit, int option, const char *value)
{
    static const char letters[] = "ERCIPV";
    static const int settings[] = {SOURCE_ENDPOINT,         SOURCE_REGION, SOURCE_CA_FILE,
                                   SOURCE_CREDENTIALS_FILE, SOURCE_PROXY,  SOURCE_VIRTUAL_HOST};
    struct sr_audit_segment_reader *moved = &audit->log.moved;
    if ((option == 'F' && audit->from_count == SR_AUDIT_SOURCES_MAX) ||
        (option == 'K' && moved->key_count == SR_AUDIT_SOURCES_MAX)) {
        return require(audit, false, "too many --from or --recovery-key options");
    }
    if (option == 'F') {
        audit->from[audit->from_count++] = value;
    } else if (option != 'K') {
        (void)source_parse_option(&audit->source,
                                  settings[strcspn(letters, (char[]){(char)option, 0})], value);
    } else if (sr_recovery_private_read(value, &moved->keys[moved->key_count++], &audit->err) !=
               SR_OK) {
        return output_failure(audit->command, EXIT_FAILED,
                              "name the file of a private recovery key", "%s", audit->err.text);
    }
    return EXIT_DONE;
}

static int parse_option(struct audit *audit, int option, char *value)
{
    struct audit_query *query = &audit->query;
    struct sr_audit_anchor anchor = {0};
    int code = EXIT_DONE;
    switch (option) {
    case 'u':
        query->user = value;
        break;
    case 'k':
    case 'p':
        code = require(audit, query->key == NULL,
                       "there can be one --key or --prefix; the private key is --tls-key here");
        query->key = value;
        query->is_prefix = option == 'p';
        break;
    case 's':
    case 't':
        return require(audit,
                       sr_rfc3339_parse_bound(value, option == 't',
                                              option == 's' ? &query->since_ms : &query->until_ms),
                       "--since and --until take a time like 2026-01-31T12:00:00Z, or a date");
    case 'O':
        query->operation = value;
        break;
    case 'r':
        query->only_denied = true;
        break;
    case 'f':
        audit->signed_by = value;
        return require(audit, sr_is_fingerprint(value), "--signed-by is no fingerprint");
    case 'm':
        return audit_log_add_manifests(&audit->log, value, &audit->err) == SR_OK
                   ? EXIT_DONE
                   : audit_fail(audit);
    case 'a':
        code =
            require(audit, sr_audit_link_parse(value, &anchor.link), "--anchor is not NUMBER:HASH");
        sr_buf_append(&audit->log.anchors, &anchor, sizeof(anchor));
        break;
    case 'n':
        audit->with_nodes = true;
        break;
    default:
        return take_source_option(audit, option, value);
    }
    return code;
}

static int run(struct audit *audit, const struct audit_action *action, int argc, char **argv)
{
    int code = EXIT_DONE;
    int option = 0;
    while (code == EXIT_DONE &&
           (option = options_next(argc, argv, action->run == audit_search ? options : options + 2,
                                  print_help)) != -1) {
        code = sr_remote_option(&audit->remote, option, optarg);
        if (code == -1) {
            code = action->name != NULL && strchr(action->letters, option) != NULL
                       ? parse_option(audit, option, optarg)
                       : require(audit, false, "an option does not belong to this action");
        }
    }
    if (code != EXIT_DONE || action->name == NULL) {
        return code != EXIT_DONE
                   ? code
                   : require(audit, false, "begin with search, export, verify, status or adopt");
    }
    audit->files = argv + optind + 1;
    audit->file_count = argc - optind - 1;
    audit->with_nodes |= audit->file_count == 0 || action->run == audit_export;
    code = require(audit,
                   audit->file_count >= action->files_min && audit->file_count <= action->files_max,
                   "FILE is missing, or there are too many");
    if (code == EXIT_DONE && audit->from_count + audit->log.moved.key_count > 0) {
        code = require(audit,
                       audit->from_count > 0 && audit->log.moved.key_count > 0 && audit->with_nodes,
                       "--from and --recovery-key need each other, and a node instead of a FILE");
    }
    if (code == EXIT_DONE && audit->with_nodes) {
        code = sr_remote_open(&audit->remote, audit->command);
    }
    return code == EXIT_DONE ? action->run(audit) : code;
}

int command_audit(int argc, char **argv)
{
    struct audit audit = {.command = "strongroom audit"};
    const struct audit_action *action = actions;
    while (action->name != NULL && (argc < 2 || strcmp(argv[1], action->name) != 0)) {
        action++;
    }
    int code = run(&audit, action, argc, argv);
    audit_log_close(&audit.log);
    sr_remote_close(&audit.remote);
    return code;
}
