/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a staged state back from disk, and compares a hash over all versions with the one that was
 * made when they were put. Then it reads the state once more as a snapshot would.
 */
#include <string.h>

#include "storage/backup/staging_impl.h"
#include "storage/mvcc/event.h"

/* How many events one view may look at. */
#define SLICE_EVENTS 20000

struct reading {
    struct sr_store *store;
    EVP_MD_CTX *sum;
    struct sr_buf packed;
    int64_t revision; /* the next version is at or after (revision, sub) */
    uint32_t sub;
    uint64_t versions;
};

static int add_event(struct reading *reading, const struct sr_event *event,
                     const struct sr_buf *plain, struct sr_err *err)
{
    struct sr_snapshot_version version = {.version = event->version,
                                          .key = event->key,
                                          .value = {plain->data, event->version.value_size}};

    sr_buf_clear(&reading->packed);
    sr_snapshot_version_pack(&version, &reading->packed);
    if (EVP_DigestUpdate(reading->sum, reading->packed.data, reading->packed.size) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    reading->revision = event->version.mod_revision;
    reading->sub = event->version.sub + 1;
    reading->versions++;
    return SR_OK;
}

/* Read some more versions. SR_NOT_FOUND: there are none. */
static int read_slice(struct reading *reading, struct sr_err *err)
{
    struct sr_view *view = NULL;
    struct sr_event event;
    int status = sr_view_open(reading->store, &view, err);

    if (status == SR_OK) {
        struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
        for (unsigned i = 0; status == SR_OK && i < SLICE_EVENTS; i++) {
            status = sr_event_read(&events, reading->revision, reading->sub, &event, err);
            if (status == SR_OK) {
                status = add_event(reading, &event, &events.plain, err);
            }
        }
        sr_event_reader_close(&events);
    }
    sr_view_close(view);
    return status;
}

static int compare_sums(struct sr_staged *staged, const struct reading *reading, struct sr_err *err)
{
    uint8_t put[EVP_MAX_MD_SIZE];
    uint8_t found[EVP_MAX_MD_SIZE];

    if (EVP_DigestFinal_ex(staged->sum, put, NULL) != 1 ||
        EVP_DigestFinal_ex(reading->sum, found, NULL) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    if (reading->versions != staged->versions || memcmp(put, found, SR_SNAPSHOT_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_CORRUPT, "what was read back is not what was put");
    }
    return SR_OK;
}

static int check_stop(const struct sr_staged *staged, struct sr_err *err)
{
    const atomic_bool *stopping = staged->options.stopping;

    return stopping != NULL && atomic_load(stopping) ? sr_err_set(err, SR_CLOSED, "it was stopped")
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
    struct reading reading = {.store = staged->writer->store, .sum = EVP_MD_CTX_new()};
    int status = SR_OK;

    if (reading.sum == NULL || EVP_DigestInit_ex2(reading.sum, EVP_sha256(), NULL) != 1) {
        status = sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    while (status == SR_OK) {
        status = check_stop(staged, err);
        if (status == SR_OK) {
            status = read_slice(&reading, err);
        }
    }
    if (status == SR_NOT_FOUND) {
        status = compare_sums(staged, &reading, err);
    }
    EVP_MD_CTX_free(reading.sum);
    sr_buf_wipe(&reading.packed);
    return status == SR_OK ? scrub(staged, err) : status;
}
