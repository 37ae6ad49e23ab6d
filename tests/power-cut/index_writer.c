/* SPDX-License-Identifier: Apache-2.0
 *
 * Stages a snapshot as a new member does, and cuts the power before one step of the rebuild of its
 * indexes, or of marking it as complete.
 *
 *   index_writer write DIR STEP FLAG   prints the step, or "done" if there were fewer;
 *                                      FLAG is that of EXT4_IOC_SHUTDOWN
 *   index_writer verify DIR            prints "after" if a node would install the state, and
 *                                      otherwise "before", and then how many items it lacks
 *
 * A state that a node would install must have all entries. Any other must get them when its staging
 * resumes. The keys and the indexed values contain the texts that `run` looks for on the disk.
 */
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/file.h"
#include "node/datadir/install.h"
#include "proto/file_names.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/index/rebuild.h"
#include "tests/power-cut/steps.h"
#include "tests/unit/storage/state/index/entry_dump.h"
#include "tests/wrap.h"

#define RECORDS 200

static struct sr_datadir datadir;
static struct sr_keyring *keyring;
static char staged[PATH_MAX];
static struct sr_err error;
static char **cut_arguments; /* STEP and FLAG; NULL: the power stays on */
static unsigned run_blocks;

/* With this little memory, both sorters write runs, and one needs a further pass. */
WRAP(int, sr_indexes_rebuild,
     (struct sr_store * store, const struct sr_indexes_rebuild_options *options,
      struct sr_err *err))
{
    struct sr_indexes_rebuild_options small = *options;
    small.memory_bytes = 48000;
    small.uses_all_cores = false;
    if (cut_arguments != NULL) {
        cut_after(datadir.path, cut_arguments[0], cut_arguments[1]);
    }
    return __real_sr_indexes_rebuild(store, &small, err);
}

/* Runs are never synced, so these small ones would not reach the disk, as large ones do. */
WRAP(int, sr_file_pwrite, (int fd, const void *data, size_t size, uint64_t offset))
{
    int code = __real_sr_file_pwrite(fd, data, size, offset);
    struct stat file;
    if (cut_arguments != NULL && fstat(fd, &file) == 0 && file.st_nlink == 0) {
        sr_check(syscall(SYS_fdatasync, fd) == 0); /* not a step */
        run_blocks++;
    }
    return code;
}

/* Creates the leader's store, outside the disk. Its entries are the same in each process. */
static void *open_source(void)
{
    void *source = NULL;
    start(&source);
    applied(source, create("unique", "p/*/", "$.n", true));
    applied(source, create("shared", "p/*/", "$.m", false));
    for (int i = 0; i < RECORDS; i++) {
        assert_int_equal(set(source, text("p/%d/secret-key", i),
                             text("\"secret-value-%d\",\"m\":%d", i * 37 % RECORDS, i % 7)),
                         SR_API_NONE);
    }
    fixture_flush(source);
    return source;
}

static struct sr_snapshot_writer *open_writer(void)
{
    const struct sr_snapshot_writer_options options = {.dir = staged,
                                                       .keyring = keyring,
                                                       .cluster_id = FIXTURE_CLUSTER,
                                                       .member_id = FIXTURE_MEMBER,
                                                       .staged_bytes_max = 40000,
                                                       .defers_sync = true};
    struct sr_snapshot_writer *writer = NULL;
    fixture_ok(sr_incoming_open(&datadir, staged, &error), &error);
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &error), &error);
    return writer;
}

static void finish(struct sr_snapshot_writer *writer)
{
    fixture_ok(sr_snapshot_writer_finish(writer, &error), &error);
    sr_snapshot_writer_close(writer);
    fixture_ok(sr_incoming_complete(&datadir, &error), &error);
}

static void write_until_cut(void)
{
    void *source = open_source();
    struct sr_snapshot_writer *writer = open_writer();
    struct sr_snapshot_reader *reader = NULL;
    fixture_ok(sr_snapshot_reader_open(((struct fixture *)source)->store, &reader, &error), &error);
    for (struct sr_snapshot_chunk chunk = {0}; !chunk.last;) {
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &error), &error);
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &error), &error);
    }
    sr_snapshot_reader_close(reader);
    teardown(&source);
    finish(writer);
    assert_true(run_blocks > 5);
    cut("done");
}

static struct sr_store *open_staged(void)
{
    const struct sr_store_options options = {
        .dir = SR_PATH(datadir.path, SR_DIR_INCOMING "/" SR_DIR_STATE),
        .keyring = keyring,
        .cluster_id = FIXTURE_CLUSTER,
        .member_id = FIXTURE_MEMBER,
        .must_exist = true};
    struct sr_store *store = NULL;
    fixture_ok(sr_store_open(&options, &store, &error), &error);
    return store;
}

static void verify(void)
{
    void *source = open_source();
    SR_AUTO(entry_dump_close)
    struct entry_dump expected = dump_entries(((struct fixture *)source)->store);
    teardown(&source);
    bool is_complete = sr_incoming_is_complete(&datadir);
    struct sr_store *store = open_staged();
    size_t lacking = expected.items - verify_blocks(store).items;
    if (!is_complete) {
        sr_store_close(store);
        finish(open_writer());
        store = open_staged();
    }
    assert_entries(store, &expected);
    sr_store_close(store);
    printf("%s %zu\n", is_complete ? "after" : "before", lacking);
}

int main(int argc, char **argv)
{
    sr_check(argc == 3 || argc == 5);
    /* Outside a test, cmocka would not print a failed assertion. */
    sr_check(setenv("CMOCKA_TEST_ABORT", "1", 1) == 0);
    (void)snprintf(datadir.path, sizeof(datadir.path), "%s", argv[2]);
    const char *path = SR_PATH(datadir.path, SR_FILE_KEYRING);
    int status =
        sr_keyring_create(path, fixture_master_key, FIXTURE_CLUSTER, FIXTURE_MEMBER, &error);
    fixture_ok(status == SR_EXISTS ? SR_OK : status, &error);
    fixture_ok(sr_keyring_open(path, fixture_master_key, FIXTURE_CLUSTER, FIXTURE_MEMBER, &keyring,
                               &error),
               &error);
    if (argc == 5) {
        cut_arguments = argv + 3;
        write_until_cut();
    } else {
        verify();
    }
    sr_keyring_close(keyring);
    return 0;
}
