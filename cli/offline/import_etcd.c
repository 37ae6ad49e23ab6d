/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster import-etcd`, which creates the first member of a new cluster from
 * an etcd snapshot. See docs/operations/from-etcd.md.
 *
 * 1. Check that the data directory is missing or empty. This comes first, so that a mistake costs
 *    no download.
 * 2. Open the snapshot file, or fetch a snapshot from a running etcd. That is unencrypted, so it
 *    stays in memory.
 * 3. Build the encrypted state in a work directory on the same file system, and move it into place
 *    (node/datadir/from_etcd.h). So no node can start on a partial import.
 *
 * The other members then join, and get the state from the first.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/tree.h"
#include "cli/core/command.h"
#include "cli/offline/live_etcd.h"
#include "cli/offline/work_dir.h"
#include "cli/util/progress.h"
#include "node/datadir/create.h"
#include "node/datadir/from_etcd.h"

struct import {
    const char *config_path;
    const char *file; /* NULL: the snapshot comes from `etcd` */
    const struct sr_remote *etcd;
    int64_t etcd_revision; /* etcd's revision after the snapshot */
    /* `etcdctl snapshot save` appends a hash, which a copy of etcd's database file lacks. Without
     * one, corruption could go undetected, so such a file needs this flag. A hash that is present
     * is checked in any case. */
    bool skip_hash_check;
    /* Continue at a much higher revision, so that none that clients have seen in etcd is reused.
     * The history is then marked as compacted, so that their watches fail, and they drop cached
     * writes that the snapshot lacks. */
    bool skips_revisions;
    struct sr_config *config;
    struct sr_destination destination; /* of data_dir */
    struct sr_err err;
};

static void print_created(const struct import *import, const struct sr_from_etcd *created)
{
    output_result(
        json_pack("{ss so so sI sI}", "type", "created", "member", sr_json_id(created->member_id),
                  "cluster", sr_json_id(created->cluster_id), "versions",
                  (json_int_t)created->result.versions, "revision",
                  (json_int_t)created->result.final_revision),
        "created %s: member %016" PRIx64 " of the new cluster %016" PRIx64
        "\n  contains     %" PRIu64 " versions, up to revision %" PRId64
        "\n  continues    at revision %" PRId64
        "%s\nstart strongroomd with %s; " SR_CREATE_JOIN_HINT "\n",
        import->config->data_dir, created->member_id, created->cluster_id, created->result.versions,
        created->result.revision, created->result.final_revision,
        import->skips_revisions ? ", with all earlier ones compacted" : "", import->config_path,
        sr_config_self(import->config)->peer_address);
    /* The import is consistent, but switching the clients to it would lose those writes. For a
     * file, etcd_revision is 0, because nothing shows whether etcd has continued. */
    if (import->etcd_revision > created->result.revision) {
        fprintf(stderr,
                "strongroom cluster import-etcd: ETCD IS STILL RECEIVING WRITES: it is at revision "
                "%" PRId64 ", and writes after revision %" PRId64 " were not imported\n",
                import->etcd_revision, created->result.revision);
    }
}

static int import_snapshot(struct import *import, int fd)
{
    struct sr_err *err = &import->err;
    struct sr_from_etcd created;
    SR_AUTO(sr_fd_close) int lock_fd = -1;
    /* Two imports for one data_dir use the same work directory, and would overwrite or remove each
     * other's files. The destination is checked again under this lock, when the build starts. */
    SR_TRY(work_dir_lock(import->destination.work, "import", &lock_fd, err));
    int status =
        sr_from_etcd_create(import->config, &import->destination, fd, import->skip_hash_check,
                            import->skips_revisions, &created, err);
    /* After a failure, the work directory can hold a partial copy of the records, which no later
     * run resumes. An error of the removal is ignored, but a node completes no erasure while that
     * directory exists. */
    (void)sr_tree_remove(import->destination.work, NULL);
    progress_clear();
    SR_TRY(status);
    print_created(import, &created);
    return SR_OK;
}

static int open_snapshot(struct import *import, int *ret_fd)
{
    if (import->file == NULL) {
        progress_show("downloading the snapshot from etcd");
        return sr_live_etcd_fetch(import->etcd, ret_fd, &import->etcd_revision, &import->err);
    }
    *ret_fd = open(import->file, O_RDONLY | O_CLOEXEC);
    return *ret_fd >= 0 ? SR_OK : sr_err_errno(&import->err, SR_IO, errno, "open %s", import->file);
}

static int import_cluster(struct import *import)
{
    struct sr_err *err = &import->err;
    const struct sr_config *config = import->config;
    /* The command often runs as root. A new directory then gets the owner of the master key
     * file. */
    SR_TRY(sr_destination_resolve(config->data_dir, config->master_key_file,
                                  SR_DESTINATION_IMPORTING, &import->destination, err));
    SR_TRY(sr_destination_check(&import->destination, err));
    int fd = -1;
    SR_TRY(open_snapshot(import, &fd));
    progress_show("importing the snapshot");
    int status = import_snapshot(import, fd);
    close(fd);
    SR_TRY_PREFIX(status, err, "%s", import->file != NULL ? import->file : "the etcd snapshot");
    return SR_OK;
}

static int run_import(struct command_context *ctx)
{
    /* Nothing depends on this being static. */
    static struct import import;
    import = (struct import){.config_path = option_text(ctx, "--config", NULL),
                             .file = option_text(ctx, "--from", NULL),
                             .etcd = &ctx->remote,
                             .skip_hash_check = option_is_set(ctx, "--skip-hash-check"),
                             .skips_revisions = option_is_set(ctx, "--skip-revisions")};
    /* A profile describes a Strongroom cluster, whereas the connection options here are for etcd.
     * For the same reason, ctx->remote is used without command_remote, which would add the settings
     * of the environment. */
    if (ctx->remote.profile != NULL || (import.file != NULL) == option_is_set(ctx, "--endpoints")) {
        return command_usage(ctx, "specify either --from or --endpoints, and no --profile");
    }
    /* The fetch reads etcd's password only from a file, and never prompts for it. */
    if (option_is_set(ctx, "--user") != option_is_set(ctx, "--password-file")) {
        return command_usage(ctx, "--user and --password-file require each other");
    }
    import.config = command_config(ctx);
    return import_cluster(&import) == SR_OK
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "fix the cause, and run the command again", "%s", import.err.text);
}

const struct command import_etcd_commands[] = {
    COMMAND(
        "cluster import-etcd", "", run_import, "create a new cluster from an etcd snapshot",
        "Creates the first member of a new cluster from an etcd snapshot, with all keys, "
        "revisions, and history. Other members join it later. Stop all writes to etcd first.\n"
        "With --endpoints, the snapshot is fetched from a running etcd and kept in memory. The "
        "connection options then apply to that etcd: --user needs the role root there, and "
        "--timeout limits how long it may be silent (default: 30). The environment and profiles "
        "are ignored.",
        OPTIONS(
            OPTION("--config FILE", "the configuration of the new node, whose data_dir is created",
                   .is_required = true),
            OPTION(
                "--from FILE",
                "a file from `etcdctl snapshot save`; it is unencrypted, so delete it afterward"),
            OPTION("--skip-hash-check",
                   "accept a file without a hash, such as member/snap/db of a stopped etcd"),
            OPTION("--skip-revisions",
                   "skip revisions as a restore does, and mark all earlier ones as compacted, for "
                   "clients that have seen later revisions than the snapshot has")),
        REMOTE_OPTIONS),
    {0}};
