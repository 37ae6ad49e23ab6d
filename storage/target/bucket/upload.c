/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the metadata of an uploaded object back, and compares it with what was sent.
 *
 * The response to the request that creates an object can be lost, and its repetition then fails
 * because the object exists. So each upload stores a random ID with its object. That ID, and not
 * the response, decides whether the stored object is ours.
 */
#include "storage/target/bucket/upload.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>

#include "base/hex.h"

int sr_upload_init(struct sr_upload *upload, struct sr_err *err)
{
    uint8_t random[SR_UPLOAD_ID_BYTES / 2];
    if (getrandom(random, sizeof(random), 0) != sizeof(random)) {
        return sr_err_set(err, SR_CRYPTO, "failed to get random bytes");
    }
    sr_hex(random, sizeof(random), upload->id);
    return SR_OK;
}

void sr_upload_commit(struct sr_upload *upload, struct sr_bucket *bucket,
                      struct sr_bucket_request *request)
{
    upload->result.status = sr_bucket_request_run(bucket, request, &upload->result);
}

static int check_content(const struct sr_upload *upload, const struct sr_target_put *put,
                         const struct sr_stored_object *stored, struct sr_err *err)
{
    if (stored->object.size != put->size) {
        return sr_err_set(err, SR_CORRUPT,
                          "verify the upload: size mismatch: %" PRIu64 " of %" PRIu64
                          " bytes stored",
                          stored->object.size, put->size);
    }
    if (strcmp(stored->checksum, upload->checksum) != 0) {
        return sr_err_set(err, SR_CORRUPT, "verify the upload: checksum mismatch");
    }
    /* The services store whole seconds. A server can accept the lock and ignore it. */
    if (stored->object.retain_until_ms < put->options.retain_until_ms / 1000 * 1000) {
        return sr_err_set(
            err, SR_REJECTED,
            "the object was uploaded, but is not locked: the server does not support object lock");
    }
    return SR_OK;
}

int sr_upload_verify(const struct sr_upload *upload, const struct sr_target_put *put,
                     struct sr_target_object *ret, struct sr_err *err)
{
    const struct sr_err *result = &upload->result;
    struct sr_stored_object stored = {0};
    if (sr_target_is_outage(result->status)) {
        return sr_err_set(err, result->status, "%s", result->text);
    }
    /* Even the failure of a first attempt can concern our own object, because libcurl repeats a
     * request by itself if a reused connection closes without a response. */
    int found = upload->describe(sr_bucket_of(put->target), put->name, &stored, err);
    bool is_ours = found == SR_OK && strcmp(stored.upload_id, upload->id) == 0;
    if (result->status != SR_OK && !is_ours && !sr_target_is_outage(found)) {
        return sr_err_set(err, result->status, "%s", result->text);
    }
    SR_TRY_PREFIX(found, err, "verify the upload");
    *ret = stored.object;
    if (!is_ours && stored.upload_id[0] != 0 &&
        (put->options.retain_until_ms == 0 || put->options.replace)) {
        /* Another writer has already replaced the object, which is not ours to verify or remove. */
        return put->options.replace
                   ? SR_OK
                   : sr_err_set(err, SR_EXISTS, "another writer has replaced the object");
    }
    int status = check_content(upload, put, &stored, err);
    /* A bad object would otherwise keep its name occupied. A removal takes all versions, so a
     * replacement stays, or the earlier object would be lost too. */
    if (status != SR_OK && is_ours && !put->options.replace) {
        (void)put->target->operations->remove(put->target, put->name, NULL);
    }
    return status;
}
