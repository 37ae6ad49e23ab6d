/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the re-encrypted copy of the state. The snapshot is copied on a low-priority thread, at a
 * limited rate. Replaying the log must outpace the cluster's writes, so it is throttled relative to
 * them. Both use small transactions, because a sync of the Raft log waits for all earlier writes to
 * the disk.
 */
#include "node/encryption/reencrypt.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "base/rate_limit.h"
#include "base/thread.h"
#include "base/tree.h"
#include "node/datadir/install.h"
#include "proto/file_names.h"
#include "storage/mvcc/copy_space.h"
#include "storage/snapshot/progress.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/entry.h"
#include "storage/state/state.h"

#define COPY_DIR SR_DIR_REENCRYPT "/" SR_DIR_STATE
#define MS_NS    UINT64_C(1000000)
/* Entries applied at a time. A copy that lags by fewer has caught up. */
#define BATCH_ENTRIES     4
#define TRANSACTION_BYTES ((size_t)1024 * 1024)
/* The copy holds back compaction and the log, so it runs fast enough to end within this time. */
#define COPY_SECONDS_MAX (SR_SNAPSHOT_PIN_MS_MAX / 2000)
/* The catch-up works for at least an eighth of the time, even if the copy did not. */
#define SLEEP_SHARE_MAX 0.875
/* The catch-up fails if it has come no closer to the state for this long. */
#define STALL_NS_MAX (SR_SNAPSHOT_PIN_MS_MAX * MS_NS)

static int exchange(const char *one, const char *other, struct sr_err *err)
{
    return renameat2(AT_FDCWD, one, AT_FDCWD, other, RENAME_EXCHANGE) == 0
               ? SR_OK
               : sr_err_errno(err, SR_IO, errno, "exchange %s and %s (RENAME_EXCHANGE)", one,
                              other);
}

/* Creates DIR/reencrypt/state, and checks early that it can be exchanged with the state. */
static int make_workdir(const struct sr_reencrypt *reencrypt, struct sr_err *err)
{
    const char *top = SR_PATH(reencrypt->dir->path, SR_DIR_REENCRYPT);
    const char *state = SR_PATH(top, SR_DIR_STATE);
    const char *probe = SR_PATH(top, "probe");
    struct stat ours;
    struct stat theirs;
    if (mkdir(top, 0700) != 0 || mkdir(state, 0700) != 0 || mkdir(probe, 0700) != 0 ||
        stat(top, &ours) != 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", top);
    }
    if (lstat(reencrypt->dir->state_path, &theirs) != 0 || !S_ISDIR(theirs.st_mode) ||
        theirs.st_dev != ours.st_dev) {
        return sr_err_set(err, SR_REJECTED, "%s is a link or a mount point, and cannot be replaced",
                          reencrypt->dir->state_path);
    }
    return exchange(state, probe, err);
}

/* ---- The snapshot ---- */

struct copy_job {
    struct sr_reencrypt *reencrypt;
    struct sr_snapshot_writer_options options;
    struct sr_rate rate;
    uint64_t total; /* about how many bytes the snapshot has */
    uint64_t done;  /* copied, and read back */
    uint64_t slept_ns;
    int status;
    struct sr_err *err;
};

static bool pace(void *arg, size_t bytes)
{
    struct copy_job *copy_job = arg;
    copy_job->done += bytes;
    uint64_t percent = copy_job->done * 50 / (copy_job->total + 1);
    atomic_store(&copy_job->reencrypt->percent, percent < 99 ? (unsigned)percent : 99);
    uint64_t before_ns = sr_clock_monotonic_ns();
    bool proceeds = sr_rate_wait(&copy_job->rate, bytes, copy_job->reencrypt->stop);
    copy_job->slept_ns += sr_clock_monotonic_ns() - before_ns;
    return proceeds;
}

static int copy_chunks(struct copy_job *copy_job, struct sr_snapshot_writer *writer,
                       struct sr_err *err)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    SR_TRY(sr_snapshot_reader_open(copy_job->reencrypt->store, &reader, err));
    while (!chunk.last) {
        int status = sr_snapshot_reader_next(reader, &chunk, err);
        if (status == SR_LIMIT && sr_clock_sleep(100, copy_job->reencrypt->stop)) {
            continue;
        }
        SR_TRY(status);
        if (!pace(copy_job, chunk.data.size)) {
            return sr_err_set(err, SR_CLOSED, "node is shutting down");
        }
        SR_TRY(sr_snapshot_writer_put(writer, &chunk, err));
    }
    copy_job->total = copy_job->done;
    return SR_OK;
}

static int copy_state(struct copy_job *copy_job)
{
    SR_AUTO_PTR(sr_snapshot_writer_close) struct sr_snapshot_writer *writer = NULL;

    SR_TRY(sr_snapshot_writer_open(&copy_job->options, &writer, copy_job->err));
    SR_TRY(copy_chunks(copy_job, writer, copy_job->err));
    sr_snapshot_writer_log_progress(writer, "encryption");
    return sr_snapshot_writer_finish(writer, copy_job->err);
}

static void *copy_main(void *arg)
{
    struct copy_job *copy_job = arg;
    sr_background_thread();
    copy_job->status = copy_state(copy_job);
    return NULL;
}

static int copy_snapshot(struct sr_reencrypt *reencrypt, const struct sr_store_options *store,
                         uint64_t bytes, uint64_t bytes_per_second, struct sr_err *err)
{
    struct copy_job copy_job = {.reencrypt = reencrypt, .total = bytes, .err = err};
    copy_job.options = (struct sr_snapshot_writer_options){
        .dir = store->dir,
        .keyring = store->keyring,
        .cluster_id = store->cluster_id,
        .member_id = store->member_id,
        .map_bytes = store->map_bytes,
        .disk_reserve_bytes = store->disk_reserve_bytes,
        .staged_bytes_max = TRANSACTION_BYTES,
        .throttle = pace,
        .arg = &copy_job,
    };
    uint64_t min_rate = bytes / COPY_SECONDS_MAX;
    uint64_t started_ns = sr_clock_monotonic_ns();
    sr_rate_init(&copy_job.rate, bytes_per_second > min_rate ? bytes_per_second : min_rate,
                 started_ns);
    pthread_t thread;
    int number = sr_thread_start(&thread, "sr-reencrypt", copy_main, &copy_job);
    if (number == 0) {
        pthread_join(thread, NULL);
    }
    double share = (double)copy_job.slept_ns / (double)(sr_clock_monotonic_ns() - started_ns + 1);
    reencrypt->sleep_share = share < SLEEP_SHARE_MAX ? share : SLEEP_SHARE_MAX;
    sr_rate_close(&copy_job.rate);
    return number == 0 ? copy_job.status : sr_err_errno(err, SR_AGAIN, number, "start a thread");
}

int sr_reencrypt_copy(struct sr_reencrypt *reencrypt, const struct sr_config *config,
                      struct sr_err *err)
{
    char path[PATH_MAX];
    struct sr_store_options options = {
        .dir = sr_path_join(path, reencrypt->dir->path, COPY_DIR),
        .keyring = reencrypt->dir->keyring,
        .cluster_id = reencrypt->dir->cluster_id,
        .member_id = reencrypt->dir->member_id,
        .must_exist = true,
        .map_bytes = config->unstable.max_db_bytes,
        .memtable_entries_max = config->unstable.memtable_entries,
        .memtable_bytes_max = TRANSACTION_BYTES,
        .index_buffer_entries_max = config->unstable.index_buffer_entries,
        .check_bytes_max = 1, /* the writer has checked all of it */
    };
    struct sr_copy_request request = {
        .task = SR_COPY_REENCRYPT,
        .data_dir = reencrypt->dir->path,
        .reserve_bytes =
            reencrypt->may_use_reserve ? TRANSACTION_BYTES : config->storage.disk_reserve_bytes,
    };
    struct sr_copy_grant grant;
    SR_TRY(sr_copy_space_acquire(reencrypt->store, &request, &grant, err));
    options.disk_reserve_bytes = grant.reserve_bytes;
    reencrypt->started_copies++;
    sr_consensus_hold(reencrypt->consensus, sr_store_durable_index(reencrypt->store) + 1);
    SR_TRY(make_workdir(reencrypt, err));
    SR_TRY(copy_snapshot(reencrypt, &options, grant.state_bytes,
                         config->encryption.reencrypt_bytes_per_second, err));
    return sr_store_open(&options, &reencrypt->copy, err);
}

/* ---- The log ---- */

/* Where the catch-up started, and how long it has slept since. */
struct catch_up {
    uint64_t copy_index;
    uint64_t state_index;
    uint64_t started_ns;
    uint64_t slept_ns;
};

/* At full speed the copy would take CPU and disk from the clients. So it sleeps while it is over
 * 1.5 times as fast as the state and has slept for a smaller share of its time than the copy of the
 * snapshot did. With a fixed share, the catch-up could take twice as long as that copy, however
 * high the operator has set the rate. The log is held meanwhile, so it does not sleep once it has
 * taken half as long as a stall may. */
static void throttle(const struct sr_reencrypt *reencrypt, struct catch_up *catch_up)
{
    uint64_t done = sr_store_applied_index(reencrypt->copy) - catch_up->copy_index;
    uint64_t now_ns = sr_clock_monotonic_ns();
    while (now_ns - catch_up->started_ns < STALL_NS_MAX / 2 &&
           2 * done > 3 * (sr_store_applied_index(reencrypt->store) - catch_up->state_index) &&
           (double)catch_up->slept_ns <
               (double)(now_ns - catch_up->started_ns) * reencrypt->sleep_share &&
           sr_clock_sleep(1, reencrypt->stop)) {
        uint64_t before_ns = now_ns;
        now_ns = sr_clock_monotonic_ns();
        catch_up->slept_ns += now_ns - before_ns;
    }
}

int sr_reencrypt_catch_up(struct sr_reencrypt *reencrypt, struct sr_err *err)
{
    struct catch_up catch_up = {.copy_index = sr_store_applied_index(reencrypt->copy),
                                .state_index = sr_store_applied_index(reencrypt->store),
                                .started_ns = sr_clock_monotonic_ns()};
    uint64_t least_lag = UINT64_MAX;
    uint64_t until_ns = 0;
    while (!atomic_load(reencrypt->stop)) {
        uint64_t now_ns = sr_clock_monotonic_ns();
        uint64_t applied = sr_store_applied_index(reencrypt->store);
        uint64_t last = sr_store_applied_index(reencrypt->copy) + BATCH_ENTRIES;
        bool durably = now_ns - reencrypt->flushed_ns > SR_FLUSH_INTERVAL_MS * MS_NS;
        SR_TRY(sr_entries_replay(reencrypt->copy, reencrypt->log, last < applied ? last : applied,
                                 durably, err));
        reencrypt->flushed_ns = durably ? sr_clock_monotonic_ns() : reencrypt->flushed_ns;
        sr_consensus_hold(reencrypt->consensus, sr_store_durable_index(reencrypt->copy) + 1);
        if (!sr_store_has_space(reencrypt->copy)) {
            return sr_err_set(err, SR_NO_SPACE, "not enough disk space for the copy of the state");
        }
        if (last >= applied) {
            atomic_store(&reencrypt->percent, 100);
            reencrypt->ready_ms = reencrypt->ready_ms == 0 ? now_ns / MS_NS : reencrypt->ready_ms;
            return SR_OK;
        }
        /* A larger state takes longer to copy, and leaves more entries to apply. With a fixed
         * deadline, its rotation could fail every time. */
        if (applied - last < least_lag) {
            least_lag = applied - last;
            until_ns = now_ns + STALL_NS_MAX;
        } else if (now_ns > until_ns) {
            return sr_err_set(err, SR_TIMEOUT, "clients write faster than the copy can follow");
        }
        throttle(reencrypt, &catch_up);
    }
    return sr_err_set(err, SR_CLOSED, "node is shutting down");
}

/* ---- Discarding and installing ---- */

static void close_copy(struct sr_reencrypt *reencrypt)
{
    sr_store_close(reencrypt->copy);
    reencrypt->copy = NULL;
    reencrypt->ready_ms = 0;
}

int sr_reencrypt_discard(struct sr_reencrypt *reencrypt, struct sr_err *err)
{
    const char *path = SR_PATH(reencrypt->dir->path, SR_DIR_REENCRYPT);
    close_copy(reencrypt);
    atomic_store(&reencrypt->percent, 0);
    /* This comes first, because the removal can fail. Other tasks wait for the files themselves. */
    sr_copy_space_release(reencrypt->store, SR_COPY_REENCRYPT);
    if (sr_dir_may_have(reencrypt->dir->path, SR_DIR_REENCRYPT)) {
        /* Hold the log, because the directory may contain data that a log truncation is meant to
         * destroy. And an exchange must be durable before the old state is deleted. */
        sr_consensus_hold(reencrypt->consensus, 1);
        SR_TRY(sr_file_sync_dir(reencrypt->dir->path, err));
        SR_TRY(sr_shred_subject_keys(SR_PATH(reencrypt->dir->path, COPY_DIR), err));
        SR_TRY(sr_tree_remove_slowly(path, reencrypt->stop, err));
    }
    sr_consensus_hold(reencrypt->consensus, 0);
    return SR_OK;
}

static int compare(struct sr_reencrypt *reencrypt, struct sr_err *err)
{
    uint8_t hashes[2][32];
    int64_t revisions[2];
    uint64_t indexes[2];
    sr_store_state_hash(reencrypt->store, hashes[0], &revisions[0], &indexes[0]);
    sr_store_state_hash(reencrypt->copy, hashes[1], &revisions[1], &indexes[1]);
    return indexes[0] == indexes[1] && revisions[0] == revisions[1] &&
                   memcmp(hashes[0], hashes[1], sizeof(hashes[0])) == 0
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "the copy differs from the state at entry %" PRIu64,
                            indexes[0]);
}

static int replay_and_compare(struct sr_reencrypt *reencrypt, struct sr_err *err)
{
    SR_TRY(sr_entries_replay(reencrypt->copy, reencrypt->log,
                             sr_store_applied_index(reencrypt->store), true, err));
    return compare(reencrypt, err);
}

int sr_reencrypt_install(struct sr_reencrypt *reencrypt, struct sr_err *err)
{
    const char *path = SR_PATH(reencrypt->dir->path, COPY_DIR);
    int status = replay_and_compare(reencrypt, err);
    close_copy(reencrypt);
    SR_TRY(status);
    /* A partially received snapshot may need the old key. */
    SR_TRY(sr_incoming_discard(reencrypt->dir, err));
    SR_TRY(sr_file_sync_dir(path, err));
    SR_TRY(exchange(path, reencrypt->dir->state_path, err));
    SR_TRY(sr_file_sync_parent(path, err));
    return sr_file_sync_dir(reencrypt->dir->path, err);
}
