/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node check` and `strongroom node check-disk`.
 *
 * The first lets an operator find out whether the data of a stopped node is intact, without
 * starting it. It locks the data directory, and so fails if the node is running. It validates all
 * database pages, the index, and the entire log, whereas startup checks only a part of a large
 * store. A record is authenticated only when it is decrypted, so the command then reads every
 * record. It applies no log entry, because the last ones may not be committed.
 *
 * The second measures synced writes. A put is acknowledged only after a sync of the Raft log, so
 * their latency limits the rate of sequential puts.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "cli/core/command.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/config/config.h"
#include "node/datadir/destination.h"
#include "node/datadir/recovery_source.h"
#include "storage/snapshot/snapshot.h"

static int read_node(const struct sr_config *config, struct sr_recovery_source *node,
                     struct sr_err *err)
{
    uint64_t bytes = 0;
    SR_TRY(sr_recovery_source_open_in_place(config->data_dir, sr_config_master_key(config), node,
                                            err));
    output_result(NULL, "log      entries %" PRIu64 " to %" PRIu64 ", term %" PRIu64 "\n",
                  node->log_state.first_index, node->log_state.last_index, node->last_term);
    output_result(NULL, "state    entry %" PRIu64 ", revision %" PRId64 "\n", node->stored_index,
                  sr_store_revision(node->store));
    progress_show("reading all records");
    /* A node that has never flushed has all of its data in the log, and no state to read. */
    if (node->stored_index != 0) {
        SR_TRY(sr_snapshot_scrub(node->store, &bytes, err));
    }
    output_result(json_pack("{ss sI sI sI}", "type", "checked", "last_index",
                            (json_int_t)node->log_state.last_index, "revision",
                            (json_int_t)sr_store_revision(node->store), "bytes", (json_int_t)bytes),
                  "records  %s read, all authentic\n",
                  text_size(bytes, (char[TEXT_SIZE_CHARS]){0}));
    return SR_OK;
}

static int check_node(const struct sr_config *config, struct sr_err *err)
{
    static struct sr_recovery_source node;
    /* Opening the log can create files. If root owned them, the node could not read them. */
    sr_destination_become_owner(config->data_dir, config->master_key_file);
    progress_show("checking the log and the database");
    int status = read_node(config, &node, err);
    /* Without the keyring, neither the log nor the database was opened, so no file needs a new
     * owner. */
    bool was_opened = node.keyring != NULL;
    sr_recovery_source_close(&node);
    /* If only root can read the master key, root has opened the data and may have created files.
     * They are returned to the owner even after a failure, whose error must not be overwritten. */
    int chown_status =
        was_opened ? sr_destination_restore_owner(config->data_dir, config->master_key_file,
                                                  status == SR_OK ? err : &(struct sr_err){0})
                   : SR_OK;
    SR_TRY(status);
    return chown_status;
}

static int check_data(struct command_context *ctx)
{
    return check_node(command_config(ctx), &ctx->err) == SR_OK
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "if the data is corrupt, `strongroom node rebuild` copies it from "
                                "the other members",
                                "%s", ctx->err.text);
}

/* ---- check-disk: times synced writes to an unnamed file ---- */

#define SAMPLES 500

static double now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static int compare(const void *a, const void *b)
{
    double gap = *(const double *)a - *(const double *)b;
    return (gap > 0) - (gap < 0);
}

static int check_disk(struct command_context *ctx)
{
    const char *dir = ctx->args[0];
    char block[4096];
    double ms[SAMPLES];
    double total = 0;
    size_t count = 0;
    /* An unnamed file leaves nothing behind, even if the command is killed. */
    int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    /* A file system cannot compress random data, just like the encrypted log. */
    bool ok = fd >= 0 && getrandom(block, sizeof(block), 0) > 0;
    /* On a slow disk, the measurement ends after 3 seconds, with fewer samples. */
    while (ok && count < SAMPLES && total < 3000) {
        double start = now_ms();
        /* A short write sets no errno, and means that the disk is full. */
        errno = ENOSPC;
        ok = write(fd, block, sizeof(block)) == sizeof(block) && fdatasync(fd) == 0;
        ms[count] = now_ms() - start;
        total += ms[count++];
    }
    /* The call of close may overwrite errno. */
    int error = errno;
    if (fd >= 0) {
        close(fd);
    }
    if (!ok) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "specify a writable directory on a local disk", "%s: %s", dir,
                              strerror(error));
    }
    qsort(ms, count, sizeof(*ms), compare);
    double p99 = ms[count * 99 / 100];
    double rate = 1e3 * (double)count / total;
    output_result(
        json_pack("{sfsfsf}", "p50_ms", ms[count / 2], "p99_ms", p99, "syncs_per_second", rate),
        "A synced write of 4 KiB takes %.2f ms (p99: %.2f ms).\nThat allows about %.0f sequential "
        "puts/s. Concurrent puts share a sync.\n",
        ms[count / 2], p99, rate);
    return EXIT_DONE;
}

const struct command check_commands[] = {
    GROUP("node", "check, rebuild, unseal, and debug this machine's node", ""),
    COMMAND("node check", "", check_data, "read and authenticate all data of a stopped node",
            "Reads and authenticates all data of a stopped node: the log, the database, the index, "
            "and every record. Reports any corruption, and then exits with 1. Changes nothing, "
            "except that it truncates a torn write at the end of the log, as startup does.",
            config_options),
    COMMAND("node check-disk", "DIR", check_disk, "measure the sync latency of a disk", "", NULL),
    {0}};
