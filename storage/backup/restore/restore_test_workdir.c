/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares the work directory of a restore test: disk space, directories for the archives and the
 * state, and temporary keys.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/tree.h"
#include "storage/backup/restore/restore_test.h"
#include "storage/backup/restore/restore_test_internal.h"
#include "storage/encryption/aead.h"

/* An archive and its restored state take at least this many times its size. */
#define SPACE_FACTOR 3

int sr_restore_test_check_space(struct test_run *test_run, struct sr_err *err)
{
    const struct sr_restore_test_options *options = test_run->options;
    const struct sr_plan *plan = test_run->plan;
    uint64_t needed_bytes = 0;
    uint64_t free_bytes = 0;
    int status = sr_fetch_space(&test_run->fetch, plan->steps, plan->step_count, &needed_bytes,
                                &free_bytes, err);
    uint64_t restored = (SPACE_FACTOR - 1) * needed_bytes;
    needed_bytes += restored > options->state_bytes ? restored : options->state_bytes;
    needed_bytes += options->disk_reserve_bytes;
    if (status == SR_OK && free_bytes < needed_bytes) {
        return sr_err_set(err, SR_NO_SPACE,
                          "%" PRIu64 " MiB are free for %s, but a restore test needs %" PRIu64
                          " MiB, including the reserve",
                          free_bytes >> 20, options->work, needed_bytes >> 20);
    }
    return status;
}

static int make_dir(const char *path, struct sr_err *err)
{
    return mkdir(path, S_IRWXU) == 0 || errno == EEXIST
               ? SR_OK
               : sr_err_errno(err, SR_IO, errno, "create %s", path);
}

static int join_path(char out[PATH_MAX], const char *dir, const char *name, struct sr_err *err)
{
    return snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "%s: path is too long", dir);
}

/* Creates new keys to encrypt the restored state. They exist only in memory and under @work,
 * wrapped by a key that is wiped immediately. */
static int make_keyring(struct test_run *test_run, struct sr_err *err)
{
    uint8_t master_key[SR_KEY_BYTES];
    sr_random_bytes(master_key, sizeof(master_key));
    sr_random_bytes(&test_run->cluster_id, sizeof(test_run->cluster_id));
    sr_random_bytes(&test_run->member_id, sizeof(test_run->member_id));
    test_run->cluster_id |= 1;
    test_run->member_id |= 1;
    int status = sr_keyring_create(test_run->keyring_path, master_key, test_run->cluster_id,
                                   test_run->member_id, err);
    if (status == SR_OK) {
        status = sr_keyring_open(test_run->keyring_path, master_key, test_run->cluster_id,
                                 test_run->member_id, &test_run->keyring, err);
    }
    explicit_bzero(master_key, sizeof(master_key));
    return status;
}

int sr_restore_test_make_workdir(struct test_run *test_run, struct sr_err *err)
{
    const char *work = test_run->options->work;
    int status = SR_OK;
    if ((status = join_path(test_run->fetched, work, "fetched", err)) != SR_OK ||
        (status = join_path(test_run->state, work, "state", err)) != SR_OK ||
        (status = join_path(test_run->keyring_path, work, "keyring", err)) != SR_OK ||
        (status = sr_tree_remove_slowly(work, test_run->options->stop, err)) != SR_OK ||
        (status = make_dir(work, err)) != SR_OK ||
        (status = make_dir(test_run->fetched, err)) != SR_OK ||
        (status = make_dir(test_run->state, err)) != SR_OK) {
        return status;
    }
    return make_keyring(test_run, err);
}
