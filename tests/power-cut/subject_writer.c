/* SPDX-License-Identifier: Apache-2.0
 *
 * Erases subjects in two of three pages, and cuts the power before one step of the flush: a write,
 * a sync, or a deletion, also of LMDB.
 *
 *   subject_writer write DIR STEP FLAG   prints the step, or "done" if the flush had fewer;
 *                                        FLAG is that of EXT4_IOC_SHUTDOWN
 *   subject_writer verify DIR            prints "before" or "after", and the number of replaced
 *                                        files that the cut has left
 */
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/file.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/state.h"
#include "tests/power-cut/steps.h"

#define SUBJECTS (2 * SR_SUBJECT_PAGE_ROWS + 1)
#define FILES    4

static const uint8_t secret[SR_KEY_BYTES + 1] = "the power may go, the key stays.";
static const char *dir;

static void must(int status, const struct sr_err *err)
{
    if (status != SR_OK) {
        fprintf(stderr, "%s\n", err->text);
        exit(1);
    }
}

static struct sr_store *open_store(void)
{
    struct sr_keyring *keyring = NULL;
    struct sr_store *store = NULL;
    struct sr_err err;
    int status = sr_keyring_create(SR_PATH(dir, "keyring"), secret, 1, 2, &err);
    must(status == SR_EXISTS ? SR_OK : status, &err);
    must(sr_keyring_open(SR_PATH(dir, "keyring"), secret, 1, 2, &keyring, &err), &err);
    struct sr_store_options options = {
        .dir = dir, .keyring = keyring, .cluster_id = 1, .member_id = 2};
    must(sr_store_open(&options, &store, &err), &err);
    return store;
}

static struct sr_subject subject_of(uint64_t number)
{
    struct sr_subject subject = {.epoch = 1};
    sr_put_u64(subject.id, number);
    return subject;
}

static void fill(struct sr_subjects *table)
{
    sr_subjects_advance(table, secret);
    for (uint64_t i = 0; i < SUBJECTS; i++) {
        struct sr_subject subject = subject_of(i);
        sr_subjects_use(table, &subject, 1);
    }
}

static void erase(struct sr_subjects *table)
{
    sr_check(sr_subjects_erase(table, subject_of(0).id, secret, 1));
    sr_check(sr_subjects_erase(table, subject_of(SUBJECTS - 1).id, secret, 1));
}

static void flush(struct sr_store *store)
{
    struct sr_err err;
    store->apply.subjects = sr_subjects_point(store->subjects);
    sr_store_publish(store, store->apply.applied_index + 1);
    sr_check(sr_store_freeze(store, true));
    must(sr_store_flush(store, &err), &err);
    sr_check(sr_subjects_are_destroyed(store->subjects, store->apply.subjects.epoch));
}

static size_t count_files(void)
{
    glob_t found;
    sr_check(glob(SR_PATH(dir, "subjects.*"), 0, NULL, &found) == 0);
    size_t count = found.gl_pathc;
    globfree(&found);
    return count;
}

/* The only files must be those of the table, which must equal one that never lost power. */
static void verify(void)
{
    size_t left = count_files() - FILES;
    struct sr_subjects *tables[2] = {open_store()->subjects, sr_subjects_new()};
    struct sr_buf packed[2] = {{0}, {0}};
    bool is_after = sr_subjects_point(tables[0]).epoch > 1;
    fill(tables[1]);
    if (is_after) {
        erase(tables[1]);
    }
    for (uint32_t i = 0; i < 2 * FILES; i++) {
        struct sr_subjects *table = tables[i % 2];
        sr_check(sr_subjects_pack(table, sr_subjects_point(table), i / 2, &packed[i % 2], NULL) ==
                 SR_OK);
    }
    sr_check(sr_bytes_equal(sr_buf_bytes(&packed[0]), sr_buf_bytes(&packed[1])));
    sr_check(count_files() == FILES);
    printf("%s %zu\n", is_after ? "after" : "before", left);
}

int main(int argc, char **argv)
{
    sr_check(argc == 3 || argc == 5);
    dir = argv[2];
    if (argc == 3) {
        verify();
        return 0;
    }
    struct sr_store *store = open_store();
    fill(store->subjects);
    flush(store);
    erase(store->subjects);
    cut_after(dir, argv[3], argv[4]);
    flush(store);
    cut("done");
}
