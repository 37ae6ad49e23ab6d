/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a buffer for each part that is being uploaded, and one more that is being filled. The
 * requests advance whenever the caller writes, so an upload needs no thread of its own.
 *
 * A slot is free, filling, or in flight, and at most one is filling. A full part is sent only when
 * more data follows. So the last part is never empty, and an object that fits into one part can
 * still be sent in a single request. A slot keeps its data until its request completes, because
 * each retry sends it again.
 */
#include "storage/target/bucket/parts.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

#define PARTS_MAX          10000 /* S3's limit per upload; Azure's is higher */
#define EXPECTED_PARTS_MAX 8000

/* Continue all parts that are being sent. @ret_wait_ms: how long the caller may wait before the
 * next step. */
static int step(struct sr_parts *parts, unsigned *ret_wait_ms, unsigned *ret_in_flight,
                struct sr_err *err)
{
    *ret_wait_ms = 1000;
    *ret_in_flight = 0;
    for (unsigned i = 0; i < parts->slot_count; i++) {
        struct sr_part *part = &parts->slots[i];
        if (!part->used || part == parts->filling) {
            continue;
        }
        unsigned wait_ms = sr_bucket_request_step(&part->request);
        if (part->request.state != SR_BUCKET_ENDED) {
            (*ret_in_flight)++;
            *ret_wait_ms = wait_ms < *ret_wait_ms ? wait_ms : *ret_wait_ms;
            continue;
        }
        int status = part->request.status;
        if (status != SR_OK) {
            sr_err_set(err, status, "part %u: %.400s", part->number, part->request.err.text);
        } else if (parts->on_stored != NULL) {
            status = parts->on_stored(parts, part, err);
        }
        sr_bucket_request_close(&part->request);
        part->used = false;
        SR_TRY(status);
    }
    return SR_OK;
}

static struct sr_part *find_free(struct sr_parts *parts)
{
    for (unsigned i = 0; i < parts->slot_count; i++) {
        if (!parts->slots[i].used) {
            return &parts->slots[i];
        }
    }
    return NULL;
}

/* Wait for a free part to fill. Fails if any part that was being sent has failed. */
static int acquire_part(struct sr_parts *parts, struct sr_part **ret, struct sr_err *err)
{
    struct sr_part *part = NULL;
    unsigned wait_ms = 0, in_flight = 0;
    SR_TRY(step(parts, &wait_ms, &in_flight, err));
    while ((part = find_free(parts)) == NULL) {
        sr_http_step(parts->bucket->http, wait_ms);
        SR_TRY(step(parts, &wait_ms, &in_flight, err));
    }
    if (part->data == NULL) {
        part->data = sr_try_alloc(parts->part_bytes);
        if (part->data == NULL) {
            return sr_err_set(err, SR_LIMIT, "out of memory for a part buffer");
        }
    }
    part->used = true;
    part->size = 0;
    *ret = part;
    return SR_OK;
}

/* Share the rate limit among the parts. 0: no limit. */
static uint64_t part_speed(struct sr_bucket *bucket)
{
    uint64_t speed = bucket->config.bytes_per_second / bucket->config.upload_concurrency;
    /* Rounding down to 0 would remove the limit. */
    return bucket->config.bytes_per_second > 0 && speed == 0 ? 1 : speed;
}

/* Continue sending, without waiting. */
static int pump_parts(struct sr_parts *parts, struct sr_err *err)
{
    unsigned wait_ms = 0, in_flight = 0;
    sr_http_step(parts->bucket->http, 0);
    return step(parts, &wait_ms, &in_flight, err);
}

/* Wait until all parts have arrived. */
static int wait_for_parts(struct sr_parts *parts, struct sr_err *err)
{
    unsigned wait_ms = 0, in_flight = 0;
    SR_TRY(step(parts, &wait_ms, &in_flight, err));
    while (in_flight > 0) {
        sr_http_step(parts->bucket->http, wait_ms);
        SR_TRY(step(parts, &wait_ms, &in_flight, err));
    }
    return SR_OK;
}

/* Starts to send the part that was being filled, with the next number. */
static int send_filled(struct sr_parts *parts, struct sr_err *err)
{
    /* A flush follows a write that has left data here. */
    sr_check(parts->filling != NULL);
    struct sr_part *part = parts->filling;
    if (parts->sent_count == PARTS_MAX) {
        return sr_err_set(err, SR_LIMIT,
                          "an object has at most %d parts of %zu bytes: increase part_bytes",
                          PARTS_MAX, parts->part_bytes);
    }
    part->number = parts->sent_count + 1;
    part->request = (struct sr_bucket_request){.method = SR_HTTP_PUT,
                                               .body = part->data,
                                               .body_size = part->size,
                                               .bytes_per_second = part_speed(parts->bucket)};
    SR_TRY(parts->address_part(parts, part, err));
    parts->sent_count++;
    parts->filling = NULL;
    sr_bucket_request_start(parts->bucket, &part->request);
    return pump_parts(parts, err);
}

void sr_parts_init(struct sr_parts *parts, struct sr_bucket *bucket,
                   const struct sr_target_put_options *options)
{
    size_t size = (size_t)bucket->config.part_bytes;
    /* The number of parts is limited, so a large object needs larger ones. The lower limit used
     * here leaves space for an object that exceeds its estimate. */
    size_t needed = (size_t)(options->expected_bytes / EXPECTED_PARTS_MAX);
    size = options->single_request_bytes > size ? options->single_request_bytes : size;
    parts->bucket = bucket;
    parts->part_bytes = needed > size ? needed : size;
    parts->slot_count = bucket->config.upload_concurrency + 1;
}

int sr_parts_write(struct sr_target_put *base, const void *data, size_t size, struct sr_err *err)
{
    struct sr_parts *parts = (struct sr_parts *)base;
    size_t part_bytes = parts->part_bytes;
    const uint8_t *at = data;
    while (size > 0) {
        if (parts->filling != NULL && parts->filling->size == part_bytes) {
            SR_TRY(send_filled(parts, err));
        }
        if (parts->filling == NULL) {
            SR_TRY(acquire_part(parts, &parts->filling, err));
        }
        struct sr_part *part = parts->filling;
        size_t chunk = size < part_bytes - part->size ? size : part_bytes - part->size;
        memcpy(part->data + part->size, at, chunk);
        part->size += chunk;
        at += chunk;
        size -= chunk;
    }
    if (atomic_load(&parts->bucket->base.canceled)) {
        return sr_err_set(err, SR_CLOSED, "the node is shutting down");
    }
    return parts->sent_count > 0 ? pump_parts(parts, err) : SR_OK;
}

struct sr_bytes sr_parts_unsent(const struct sr_parts *parts)
{
    const struct sr_part *part = parts->filling;
    return part == NULL ? sr_bytes_of("") : (struct sr_bytes){part->data, part->size};
}

int sr_parts_flush(struct sr_parts *parts, struct sr_err *err)
{
    SR_TRY(send_filled(parts, err));
    return wait_for_parts(parts, err);
}

void sr_parts_close(struct sr_parts *parts)
{
    for (unsigned i = 0; i < parts->slot_count; i++) {
        sr_bucket_request_close(&parts->slots[i].request);
        sr_free(parts->slots[i].data);
    }
    parts->slot_count = 0;
}
