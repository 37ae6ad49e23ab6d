/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom import: makes the first member of a new cluster out of a snapshot of etcd. See
 * docs/operations/from-etcd.md. The form that imports records is in import_records.c.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/tree.h"
#include "client/cli/cluster/live_etcd.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "node/datadir/from_etcd.h"

struct import {
    const char *config_path;
    const char *file; /* NULL: the snapshot comes from `etcd` */
    struct sr_remote etcd;
    int64_t etcd_revision; /* after the snapshot */
    bool skip_hash_check;
    bool with_leased;
    int64_t bump;
    struct sr_config *config;
    struct sr_destination destination; /* of data_dir */
    struct sr_err err;
};

static void print_help(void)
{
    fputs("usage: strongroom import FILE [--with-leased] [OPTION]...\n"
          "       strongroom import --from FILE --config FILE [OPTION]...\n"
          "       strongroom import --endpoints URL,... --config FILE [OPTION]...\n"
          "\n"
          "The first form writes records into a cluster, in many transactions, and replaces those\n"
          "with the same keys. FILE, or - for standard input, has a line for each, as\n"
          "`strongroom export` prints them. All of a file is checked before anything is written.\n"
          "\n"
          "    {\"key\": \"person/1\", \"value\": \"Ann\"}\n"
          "\n"
          "With --config, it makes the first member of a new cluster out of a snapshot of etcd,\n"
          "with all keys, their revisions and their history. Other members join it later. Stop\n"
          "who writes to etcd first. Then --endpoints are those of an etcd that runs, tried in\n"
          "turn, and the snapshot stays in memory. The certificates are for that etcd, --user has\n"
          "the role root there, and --timeout is how long it may be silent (default 30). Neither\n"
          "the environment nor a profile counts.\n"
          "\n"
          "  --with-leased        also write the records that had a lease. They never expire\n"
          "  --from FILE          of `etcdctl snapshot save`. It is in the clear: delete it\n"
          "                       afterwards\n"
          "  --config FILE        the configuration of the new node. Its data_dir is made\n"
          "  --skip-hash-check    take a file that `snapshot save` has not made, such as\n"
          "                       member/snap/db of a stopped etcd\n"
          "  --bump N             new revisions begin N later, and all before is compacted: for\n"
          "                       clients that have seen later revisions than the snapshot "
          "has\n" REMOTE_HELP,
          stdout);
}

static void print_created(const struct import *import, const struct sr_from_etcd *created)
{
    output_result(
        json_pack("{ss so so sI sI}", "type", "made", "member", text_json_id(created->member_id),
                  "cluster", text_json_id(created->cluster_id), "versions",
                  (json_int_t)created->result.versions, "revision",
                  (json_int_t)created->result.final_revision),
        "made %s: member %016" PRIx64 " of the new cluster %016" PRIx64 "\n"
        "  holds        %" PRIu64 " versions, up to revision %" PRId64 "\n"
        "  goes on      at revision %" PRId64 "%s\n"
        "start strongroomd with %s, look at the records, then let the others join\n",
        import->config->data_dir, created->member_id, created->cluster_id, created->result.versions,
        created->result.revision, created->result.final_revision,
        import->bump > 0 ? ", all before it compacted" : "", import->config_path);
    if (import->etcd_revision > created->result.revision) {
        fprintf(stderr,
                "strongroom import: SOMEBODY STILL WRITES TO ETCD: it is at revision %" PRId64
                ", and what came after %" PRId64 " is not here\n",
                import->etcd_revision, created->result.revision);
    }
}

static int import_snapshot(struct import *import, int fd)
{
    struct sr_err *err = &import->err;
    struct sr_from_etcd created;
    if (mkdir(import->destination.work, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create %s", import->destination.work);
    }
    int status = sr_from_etcd_create(import->config, &import->destination, fd,
                                     import->skip_hash_check, import->bump, &created, err);
    (void)sr_tree_remove(import->destination.work, NULL);
    if (status == SR_OK) {
        print_created(import, &created);
    }
    return status;
}

static int open_snapshot(struct import *import, int *ret_fd)
{
    if (import->file == NULL) {
        return sr_live_etcd_fetch(&import->etcd, ret_fd, &import->etcd_revision, &import->err);
    }
    *ret_fd = open(import->file, O_RDONLY | O_CLOEXEC);
    return *ret_fd >= 0 ? SR_OK : sr_err_errno(&import->err, SR_IO, errno, "open %s", import->file);
}

static int import_cluster(struct import *import)
{
    struct sr_err *err = &import->err;
    const struct sr_config *config = import->config;
    int status = sr_destination_resolve(config->data_dir, config->master_key_file, "importing",
                                        &import->destination, err);
    if (status == SR_OK) {
        status = sr_destination_check(&import->destination, err);
    }
    if (status != SR_OK) {
        return status;
    }
    int fd = -1;
    status = open_snapshot(import, &fd);
    if (status != SR_OK) {
        return status;
    }
    status = import_snapshot(import, fd);
    close(fd);
    return status == SR_OK
               ? SR_OK
               : sr_err_prefix(err, "%s",
                               import->file != NULL ? import->file : "the snapshot of etcd");
}

static bool parse_bump(struct import *import, const char *value)
{
    char *end = NULL;
    errno = 0;
    import->bump = strtoll(value, &end, 10);
    return errno == 0 && *value >= '0' && *value <= '9' && *end == '\0' &&
           import->bump <= INT64_MAX / 4;
}

static int parse_options(int argc, char **argv, struct import *import)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"from", required_argument, NULL, 'f'},
                                            {"skip-hash-check", no_argument, NULL, 's'},
                                            {"bump", required_argument, NULL, 'b'},
                                            {"with-leased", no_argument, NULL, 'l'},
                                            REMOTE_OPTIONS,
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == 'b' && !parse_bump(import, optarg)) {
            fprintf(stderr, "strongroom import: --bump %s: this must be a whole number\n", optarg);
            return EXIT_USAGE;
        }
        if (option == '?' || sr_remote_option(&import->etcd, option, optarg) == EXIT_USAGE) {
            return EXIT_USAGE;
        }
        import->config_path = option == 'c' ? optarg : import->config_path;
        import->file = option == 'f' ? optarg : import->file;
        import->with_leased = import->with_leased || option == 'l';
        import->skip_hash_check = import->skip_hash_check || option == 's';
    }
    return EXIT_DONE;
}

static int check_options(const struct import *import, bool has_args)
{
    if (has_args || import->with_leased || import->etcd.profile != NULL ||
        import->config_path == NULL ||
        (import->file == NULL) == (import->etcd.settings[SETTING_ENDPOINTS] == NULL)) {
        return output_failure("strongroom import", EXIT_USAGE, NULL,
                              "name a FILE of records. For an etcd, --config is needed, and either "
                              "--from or --endpoints");
    }
    if ((import->etcd.settings[SETTING_USER] == NULL) !=
        (import->etcd.settings[SETTING_PASSWORD_FILE] == NULL)) {
        fputs("strongroom import: --user and --password-file go together\n", stderr);
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

int command_import(int argc, char **argv)
{
    static struct import import; /* large */
    int code = parse_options(argc, argv, &import);
    if (code == EXIT_DONE && optind < argc && import.config_path == NULL && import.file == NULL) {
        optind = 0;
        return command_import_records(argc, argv, print_help);
    }
    code = code == EXIT_DONE ? check_options(&import, optind < argc) : code;
    if (code != EXIT_DONE) {
        return code;
    }
    if (sr_config_load(import.config_path, &import.config, &import.err) != SR_OK) {
        return output_failure("strongroom import", EXIT_USAGE,
                              "correct the configuration that --config names", "%s",
                              import.err.text);
    }
    if (import_cluster(&import) != SR_OK) {
        code = output_failure("strongroom import", EXIT_FAILED,
                              "remove that cause, and run it again", "%s", import.err.text);
    }
    sr_config_free(import.config);
    return code;
}
