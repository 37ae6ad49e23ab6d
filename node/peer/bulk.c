/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends and receives frames on a blocking connection, and performs the client's hello. A frame's
 * timeout grows with its size, so that only an extremely slow link times out.
 */
#include "node/peer/bulk.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "node/peer/frame.h"
#include "proto/limits.h"

/* Covers name resolution, connecting, and the TLS handshake. */
#define CONNECT_TIMEOUT_MS 10000
/* How long to wait for the start of the peer's next frame. */
#define IDLE_TIMEOUT_MS 20000
#define LENGTH_BYTES    ((size_t)4)

/* Returns the timeout for transferring @size bytes. */
static unsigned timeout_for(size_t size)
{
    return IDLE_TIMEOUT_MS + (unsigned)(size * 1000 / SR_PEER_BULK_RATE_MIN);
}

struct sr_bulk {
    struct sr_blocking *blocking;
    const atomic_bool *stop;
    struct sr_buf out;
    struct sr_buf in;
    struct sr_arena arena;
    const Strongroom__Hello *hello;   /* in the arena */
    uint64_t request_ms, response_ms; /* local wall clock before and after the hello */
    uint64_t remote_ms;               /* the peer's wall clock in between; 0: not reported */
};

struct sr_bulk *sr_bulk_accept(struct sr_blocking *blocking, const atomic_bool *stop)
{
    sr_check(blocking != NULL && stop != NULL);
    struct sr_bulk *bulk = sr_zalloc(sizeof(*bulk));
    bulk->blocking = blocking;
    bulk->stop = stop;
    sr_arena_init(&bulk->arena, SR_UNPACK_BYTES_MAX);
    return bulk;
}

void sr_bulk_close(struct sr_bulk *bulk)
{
    if (bulk == NULL) {
        return;
    }
    sr_blocking_close(bulk->blocking);
    sr_buf_close(&bulk->out);
    sr_buf_close(&bulk->in);
    sr_arena_close(&bulk->arena);
    sr_free(bulk);
}

int sr_bulk_send(struct sr_bulk *bulk, const Strongroom__Envelope *envelope,
                 struct sr_bytes payload, struct sr_err *err)
{
    sr_buf_clear(&bulk->out);
    sr_frame_append(&bulk->out, envelope, &payload, 1);
    return sr_blocking_write(bulk->blocking, bulk->out.data, bulk->out.size,
                             timeout_for(bulk->out.size), err);
}

int sr_bulk_receive(struct sr_bulk *bulk, struct sr_frame *ret_frame, struct sr_err *err)
{
    sr_buf_clear(&bulk->in);
    SR_TRY(sr_blocking_read(bulk->blocking, sr_buf_extend(&bulk->in, LENGTH_BYTES), LENGTH_BYTES,
                            IDLE_TIMEOUT_MS, err));
    size_t total = sr_get_u32(bulk->in.data);
    if (total == 0 || total > SR_PEER_FRAME_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT, "frame of %zu bytes exceeds the limit of %d", total,
                          SR_PEER_FRAME_BYTES_MAX);
    }
    SR_TRY(sr_blocking_read(bulk->blocking, sr_buf_extend(&bulk->in, total), total,
                            timeout_for(total), err));
    size_t used = 0;
    sr_arena_reset(&bulk->arena);
    int status = sr_frame_take(bulk->in.data, bulk->in.size, &bulk->arena, ret_frame, &used, err);
    sr_check(status != SR_AGAIN && (status != SR_OK || used == bulk->in.size));
    return status;
}

int sr_bulk_send_bytes(struct sr_bulk *bulk, struct sr_bytes bytes, struct sr_err *err)
{
    sr_buf_clear(&bulk->out);
    sr_buf_append_u32(&bulk->out, (uint32_t)bytes.size);
    sr_buf_append(&bulk->out, bytes.data, bytes.size);
    return sr_blocking_write(bulk->blocking, bulk->out.data, bulk->out.size,
                             timeout_for(bulk->out.size), err);
}

int sr_bulk_receive_bytes(struct sr_bulk *bulk, size_t size_max, unsigned timeout_ms,
                          struct sr_buf *out, struct sr_err *err)
{
    uint8_t length[LENGTH_BYTES];
    SR_TRY(sr_blocking_read(bulk->blocking, length, sizeof(length), timeout_ms, err));
    size_t size = sr_get_u32(length);
    if (size == 0 || size > size_max) {
        return sr_err_set(err, SR_LIMIT, "message of %zu bytes; expected 1 to %zu", size, size_max);
    }
    sr_buf_clear(out);
    return sr_blocking_read(bulk->blocking, sr_buf_extend(out, size), size, timeout_ms, err);
}

const atomic_bool *sr_bulk_stop_flag(const struct sr_bulk *bulk)
{
    return bulk->stop;
}

bool sr_bulk_peer_is_member(const struct sr_bulk *bulk, const char *name)
{
    return sr_blocking_peer_is_member(bulk->blocking, name);
}

bool sr_bulk_peer_key(const struct sr_bulk *bulk, uint8_t ret_key[32])
{
    return sr_blocking_peer_key(bulk->blocking, ret_key);
}

int sr_bulk_channel_binding(const struct sr_bulk *bulk, uint8_t ret[SR_CHANNEL_BINDING_BYTES],
                            struct sr_err *err)
{
    return sr_blocking_channel_binding(bulk->blocking, ret, err);
}

const char *sr_bulk_address(const struct sr_bulk *bulk)
{
    return sr_blocking_address(bulk->blocking);
}

bool sr_bulk_is_stopped(const struct sr_bulk *bulk)
{
    return atomic_load(bulk->stop);
}

/* ---- The hello ---- */

static int status_of(Strongroom__Hello__Rejection code)
{
    return code == STRONGROOM__HELLO__REJECTION__REMOVED ? SR_REMOVED
           : code == STRONGROOM__HELLO__REJECTION__BUSY  ? SR_LIMIT
                                                         : SR_REJECTED;
}

static int check_response(const struct sr_bulk_options *options, const Strongroom__Hello *request,
                          const Strongroom__Envelope *envelope, struct sr_err *err)
{
    if (envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_HELLO) {
        return sr_err_set(err, SR_INVALID, "expected a hello, but received message type %d",
                          (int)envelope->message_case);
    }
    const Strongroom__Hello *hello = envelope->hello;
    bool has_no_id = options->purpose == STRONGROOM__HELLO__PURPOSE__JOIN || options->self == 0;
    bool is_match = hello->session == request->session && hello->purpose == request->purpose &&
                    (has_no_id || (hello->member_id == options->target &&
                                   hello->cluster_id == options->cluster_id));
    if (is_match && options->purpose == STRONGROOM__HELLO__PURPOSE__PROBE) {
        return SR_OK; /* even a rejection shows that the member is running */
    }
    if (hello->rejection[0] != '\0') {
        return sr_err_set(err, is_match ? status_of(hello->rejection_code) : SR_REJECTED,
                          "rejected by the member: %.200s", hello->rejection);
    }
    if (!is_match) {
        return sr_err_set(err, SR_REJECTED, "hello response is from a different member or session");
    }
    if (hello->format != SR_PEER_FORMAT || (hello->incompatible & ~SR_PEER_INCOMPATIBLE) != 0) {
        return sr_err_set(err, SR_REJECTED,
                          "unsupported peer format %" PRIu32 " with features 0x%" PRIx64
                          "; expected %d",
                          hello->format, hello->incompatible, SR_PEER_FORMAT);
    }
    return SR_OK;
}

static int exchange_hello(struct sr_bulk *bulk, const struct sr_bulk_options *options,
                          struct sr_err *err)
{
    Strongroom__Hello hello;
    strongroom__hello__init(&hello);
    hello.cluster_id = options->cluster_id;
    hello.member_id = options->self;
    hello.target_id = options->target;
    hello.format = SR_PEER_FORMAT;
    hello.feature_level = options->feature_level;
    hello.purpose = options->purpose;
    hello.compatible = SR_PEER_COMPATIBLE;
    hello.incompatible = SR_PEER_INCOMPATIBLE;
    sr_check(getrandom(&hello.session, sizeof(hello.session), 0) == sizeof(hello.session));
    Strongroom__Envelope envelope = SR_ENVELOPE(HELLO, hello, &hello);
    bulk->request_ms = sr_clock_wall_ms();
    SR_TRY(sr_bulk_send(bulk, &envelope, (struct sr_bytes){NULL, 0}, err));
    struct sr_frame response;
    SR_TRY(sr_bulk_receive(bulk, &response, err));
    int status = check_response(options, &hello, response.envelope, err);
    bulk->response_ms = sr_clock_wall_ms();
    bulk->hello = status == SR_OK ? response.envelope->hello : NULL;
    bulk->remote_ms = status == SR_OK ? bulk->hello->wall_ms : 0;
    return status;
}

const Strongroom__Hello *sr_bulk_hello(const struct sr_bulk *bulk)
{
    return bulk->hello;
}

bool sr_bulk_clock_offset(const struct sr_bulk *bulk, int64_t *ret_ms)
{
    uint64_t remote_ms = bulk->remote_ms;
    if (remote_ms == 0 || remote_ms > INT64_MAX) {
        return false;
    }
    *ret_ms = remote_ms < bulk->request_ms    ? (int64_t)(bulk->request_ms - remote_ms)
              : remote_ms > bulk->response_ms ? -(int64_t)(remote_ms - bulk->response_ms)
                                              : 0;
    return true;
}

int sr_bulk_connect(const struct sr_bulk_options *options, struct sr_bulk **ret, struct sr_err *err)
{
    struct sr_tls *tls = NULL;
    SR_TRY(sr_tls_client_new(options->tls, SR_PEER_ALPN, &tls, err));
    struct sr_blocking *blocking = NULL;
    struct sr_blocking_target target = {options->address, options->target_name};
    unsigned timeout_ms = options->connect_ms != 0 ? options->connect_ms : CONNECT_TIMEOUT_MS;
    int status = sr_blocking_connect(&target, tls, options->stop, timeout_ms, &blocking, err);
    sr_tls_free(tls);
    SR_TRY(status);
    struct sr_bulk *bulk = sr_bulk_accept(blocking, options->stop);
    status = exchange_hello(bulk, options, err);
    if (status != SR_OK) {
        sr_bulk_close(bulk);
        return status;
    }
    *ret = bulk;
    return SR_OK;
}
