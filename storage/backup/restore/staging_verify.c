/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a staged state back from disk, and compares a hash over all versions with the one that was
 * made when they were put. Then it reads the state once more as a snapshot would.
 */
#include <string.h>

#include "storage/backup/restore/staging_impl.h"
#include "storage/mvcc/event.h"

/* How many events to read per view. */
#define BATCH_EVENTS 20000

struct readback {
    struct sr_store *store;
    EVP_MD_CTX *sum;
    struct sr_buf packed;
    int64_t revision; /* the next version is at or after (revision, sub) */
    uint32_t sub;
    uint64_t versions;
};

static int add_event(struct readback *readback, const struct sr_event *event,
                     const struct sr_buf *plain, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = {plain->data, event->version.value_size}};

    sr_buf_clear(&readback->packed);
    sr_snapshot_version_pack(&version, &readback->packed);
    if (EVP_DigestUpdate(readback->sum, readback->packed.data, readback->packed.size) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    readback->revision = event->version.mod_revision;
    readback->sub = event->version.sub + 1;
    readback->versions++;
    return SR_OK;
}

/* Read some more versions. SR_NOT_FOUND: there are none. */
static int read_batch(struct readback *readback, struct sr_err *err)
{
    struct sr_view *view = NULL;
    struct sr_event event;
    int status = sr_view_open(readback->store, &view, err);

    if (status == SR_OK) {
        struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
        for (unsigned i = 0; status == SR_OK && i < BATCH_EVENTS; i++) {
            status = sr_event_read(&events, readback->revision, readback->sub, &event, err);
            if (status == SR_OK) {
                status = add_event(readback, &event, &events.plain, err);
            }
        }
        sr_event_reader_close(&events);
    }
    sr_view_close(view);
    return status;
}

static int compare_sums(struct sr_staged *staged, const struct readback *readback,
                        struct sr_err *err)
{
    uint8_t put[EVP_MAX_MD_SIZE];
    uint8_t found[EVP_MAX_MD_SIZE];

    if (EVP_DigestFinal_ex(staged->sum, put, NULL) != 1 ||
        EVP_DigestFinal_ex(readback->sum, found, NULL) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    if (readback->versions != staged->versions || memcmp(put, found, SR_SNAPSHOT_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the data read back differs from the data written");
    }
    return SR_OK;
}

static int check_stop(const struct sr_staged *staged, struct sr_err *err)
{
    const atomic_bool *stopping = staged->options.stopping;

    return stopping != NULL && atomic_load(stopping) ? sr_err_set(err, SR_CLOSED, "canceled")
                                                     : SR_OK;
}

/* Works as sr_snapshot_scrub, but can be stopped. */
static int scrub(struct sr_staged *staged, struct sr_err *err)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk;
    int status = sr_snapshot_reader_open(staged->writer->store, &reader, err);

    if (status != SR_OK) {
        return status;
    }
    while (status == SR_OK) {
        status = check_stop(staged, err);
        if (status == SR_OK) {
            status = sr_snapshot_reader_next(reader, &chunk, err);
        }
    }
    sr_snapshot_reader_close(reader);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_staged_verify(struct sr_staged *staged, struct sr_err *err)
{
    struct readback readback = {.store = staged->writer->store, .sum = EVP_MD_CTX_new()};
    int status = SR_OK;

    if (readback.sum == NULL || EVP_DigestInit_ex2(readback.sum, EVP_sha256(), NULL) != 1) {
        status = sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    while (status == SR_OK) {
        status = check_stop(staged, err);
        if (status == SR_OK) {
            status = read_batch(&readback, err);
        }
    }
    if (status == SR_NOT_FOUND) {
        status = compare_sums(staged, &readback, err);
    }
    EVP_MD_CTX_free(readback.sum);
    sr_buf_wipe(&readback.packed);
    return status == SR_OK ? scrub(staged, err) : status;
}
