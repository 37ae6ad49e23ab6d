/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements what incoming and outgoing links share: splitting a byte stream into frames, and
 * building and validating hellos.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/peer/frame.h"
#include "node/peer/peers_internal.h"
#include "proto/lineage.h"
#include "proto/message.h"

#define LENGTH_BYTES ((size_t)4)
/* The buffer is kept after a large frame, but an idle link frees it if it exceeds this size. */
#define PARTIAL_KEEP_BYTES ((size_t)1024 * 1024)

void link_input_init(struct link_input *input)
{
    *input = (struct link_input){.frame_bytes_max = HELLO_FRAME_BYTES_MAX};
    sr_arena_init(&input->arena, SR_UNPACK_BYTES_MAX);
}

void link_input_close(struct link_input *input)
{
    sr_buf_close(&input->partial);
    sr_arena_close(&input->arena);
}

void link_input_trim(struct link_input *input)
{
    if (input->partial.size == 0 && input->partial.capacity > PARTIAL_KEEP_BYTES) {
        sr_buf_close(&input->partial);
    }
}

static int check_announced(const struct link_input *input, const uint8_t *frame, struct sr_err *err)
{
    size_t announced = sr_get_u32(frame);
    if (announced > input->frame_bytes_max) {
        return sr_err_set(err, SR_LIMIT, "frame of %zu bytes exceeds the current limit of %zu",
                          announced, input->frame_bytes_max);
    }
    return SR_OK;
}

/* Completes the frame in partial with bytes from *data. */
static int complete_partial(struct link_input *input, struct sr_bytes *data, bool *ret_complete,
                            struct sr_err *err)
{
    size_t wanted = LENGTH_BYTES;
    *ret_complete = false;
    for (;;) {
        if (input->partial.size >= LENGTH_BYTES) {
            SR_TRY(check_announced(input, input->partial.data, err));
            wanted = LENGTH_BYTES + sr_get_u32(input->partial.data);
        }
        if (input->partial.size >= wanted && wanted > LENGTH_BYTES) {
            *ret_complete = true;
            return SR_OK;
        }
        size_t missing = wanted - input->partial.size;
        size_t moved = missing < data->size ? missing : data->size;
        if (moved == 0) {
            *ret_complete = missing == 0; /* an empty frame, which sr_frame_take rejects */
            return SR_OK;
        }
        sr_buf_append(&input->partial, data->data, moved);
        data->data += moved;
        data->size -= moved;
    }
}

/* Parses and delivers one frame from @data. SR_AGAIN: it is incomplete. @has_more: more bytes
 * follow @data. */
static int take_frame(struct link_input *input, struct sr_bytes data, bool has_more,
                      link_frame_cb *on_frame, void *arg, size_t *ret_used, bool *ret_keep_reading,
                      struct sr_err *err)
{
    if (data.size >= LENGTH_BYTES) {
        SR_TRY(check_announced(input, data.data, err));
    }
    struct sr_frame frame;
    sr_arena_reset(&input->arena);
    SR_TRY(sr_frame_take(data.data, data.size, &input->arena, &frame, ret_used, err));
    input->has_more = has_more || *ret_used < data.size;
    *ret_keep_reading = on_frame(arg, &frame);
    return SR_OK;
}

int link_input_feed(struct link_input *input, struct sr_bytes data, link_frame_cb *on_frame,
                    void *arg, struct sr_err *err)
{
    sr_check(input->frame_bytes_max > 0); /* link_input_init was called */
    bool keep_reading = true;
    size_t used = 0;
    if (input->partial.size > 0) {
        bool is_complete = false;
        SR_TRY(complete_partial(input, &data, &is_complete, err));
        if (!is_complete) {
            return SR_OK;
        }
        struct sr_bytes frame = {input->partial.data, input->partial.size};
        int status =
            take_frame(input, frame, data.size > 0, on_frame, arg, &used, &keep_reading, err);
        sr_check(status != SR_AGAIN);
        SR_TRY(status);
        sr_buf_clear(&input->partial);
    }
    while (keep_reading && data.size > 0) {
        int status = take_frame(input, data, false, on_frame, arg, &used, &keep_reading, err);
        if (status == SR_AGAIN) {
            sr_buf_append(&input->partial, data.data, data.size);
            return SR_OK;
        }
        SR_TRY(status);
        data.data += used;
        data.size -= used;
    }
    return SR_OK;
}

static void fill_hello(const struct sr_peers *peers, Strongroom__Hello *hello, uint64_t target,
                       uint64_t session)
{
    static char version[] = STRONGROOM_VERSION;
    strongroom__hello__init(hello);
    hello->version = version;
    hello->wall_ms = sr_clock_wall_ms();
    hello->cluster_id = peers->cluster_id;
    hello->lineage = (Strongroom__Lineage *)(uintptr_t)peers->lineage;
    hello->member_id = peers->self;
    hello->target_id = target;
    hello->format = SR_PEER_FORMAT;
    hello->feature_level = peers->feature_level;
    hello->session = session;
    hello->incarnation = peers->incarnation;
    hello->compatible = SR_PEER_COMPATIBLE;
    hello->incompatible = SR_PEER_INCOMPATIBLE;
}

static void send_hello(const struct sr_peers *peers, struct sr_stream *stream,
                       Strongroom__Hello *hello)
{
    Strongroom__Hello sent = *hello;
    Strongroom__Lineage lineage = sr_lineage_with(hello->lineage, peers->restored);
    sent.lineage = peers->restored != NULL ? &lineage : hello->lineage;
    Strongroom__Envelope envelope = SR_ENVELOPE(HELLO, hello, &sent);
    struct sr_buf *out = sr_stream_write_buffer(stream);
    if (out != NULL) {
        sr_frame_append(out, &envelope, NULL, 0);
        sr_stream_flush(stream);
    }
}

void link_send_hello(const struct sr_peers *peers, struct sr_stream *stream, uint64_t target,
                     uint64_t session)
{
    Strongroom__Hello hello;
    Strongroom__PeerAddress sender = STRONGROOM__PEER_ADDRESS__INIT;
    fill_hello(peers, &hello, target, session);
    sender.name = sr_unconst(peers->own_name);
    sender.address = sr_unconst(peers->own_address);
    hello.sender = &sender;
    send_hello(peers, stream, &hello);
}

void link_fill_response(const struct sr_peers *peers, Strongroom__Hello *response,
                        const Strongroom__Hello *request)
{
    fill_hello(peers, response, request->member_id, request->session);
    response->purpose = request->purpose;
    if (request->purpose == STRONGROOM__HELLO__PURPOSE__PROBE) {
        response->initial_incarnations = peers->initial_incarnations;
        response->n_initial_incarnations = peers->initial_incarnation_count;
    }
}

void link_delegate_hello(const struct sr_peers *peers, struct sr_stream *stream,
                         const Strongroom__Hello *request)
{
    Strongroom__Hello hello;
    link_fill_response(peers, &hello, request);
    peers->events.respond(peers->arg, sr_stream_peer_address(stream), request, &hello);
    send_hello(peers, stream, &hello);
}

void link_respond_hello(const struct sr_peers *peers, struct sr_stream *stream,
                        const Strongroom__Hello *request, const struct rejection *rejection)
{
    Strongroom__Hello hello;
    char text[REASON_MAX];
    memcpy(text, rejection->text, sizeof(text));
    link_fill_response(peers, &hello, request);
    hello.rejection_code = rejection->code;
    hello.rejection = text;
    send_hello(peers, stream, &hello);
}

void link_reject(struct rejection *rejection, Strongroom__Hello__Rejection code, const char *format,
                 ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(rejection->text, sizeof(rejection->text), format, args); /* NOLINT: args is set */
    va_end(args);
    rejection->code = code;
}

bool link_check_format(const Strongroom__Hello *hello, struct rejection *rejection)
{
    *rejection = (struct rejection){0};
    if (hello->format != SR_PEER_FORMAT) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__FORMAT,
                    "unsupported peer format %" PRIu32 "; expected %d", hello->format,
                    SR_PEER_FORMAT);
        return false;
    }
    if ((hello->incompatible & ~SR_PEER_INCOMPATIBLE) != 0) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__FORMAT,
                    "peer features 0x%" PRIx64 " are not supported by this version",
                    hello->incompatible & ~SR_PEER_INCOMPATIBLE);
        return false;
    }
    return true;
}

struct member *link_check_hello(const struct sr_peers *peers, const Strongroom__Hello *hello,
                                const struct sr_stream *stream, struct rejection *rejection)
{
    if (!link_check_format(hello, rejection)) {
        return NULL;
    }
    if (hello->cluster_id != peers->cluster_id) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__WRONG_CLUSTER,
                    "cluster id mismatch: got %016" PRIx64 ", expected %016" PRIx64,
                    hello->cluster_id, peers->cluster_id);
        return NULL;
    }
    struct member *member = members_find(peers, hello->member_id);
    if (member == NULL && members_is_removed(peers, hello->member_id)) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__REMOVED,
                    "member id %016" PRIx64 " was removed from the cluster", hello->member_id);
        return NULL;
    }
    if (member == NULL) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__WRONG_MEMBER,
                    "member id %016" PRIx64 " is not a known peer", hello->member_id);
        return NULL;
    }
    if (!sr_stream_peer_is_member(stream, member->name)) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__CERTIFICATE,
                    "member id %016" PRIx64
                    " is %.100s, but the certificate is not valid for that name",
                    member->id, member->name);
        return NULL;
    }
    if (hello->incarnation != 0 && member->incarnation != 0 &&
        hello->incarnation != member->incarnation) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__REUSED_ID,
                    "member id %016" PRIx64
                    " has a different data directory than before; restore its original directory, "
                    "or make it a new member with strongroom node rebuild",
                    member->id);
        return NULL;
    }
    if (hello->target_id != peers->self) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__WRONG_MEMBER,
                    "hello is addressed to member id %016" PRIx64 ", but this is %016" PRIx64,
                    hello->target_id, peers->self);
        return NULL;
    }
    return member;
}

/* Members are matched by name, because a machine that has joined the successor has a new ID. */
void link_report_lineage(const struct sr_peers *peers, const Strongroom__Hello *hello,
                         const struct sr_stream *stream)
{
    if (hello->lineage == NULL || hello->cluster_id == peers->cluster_id ||
        peers->events.on_lineage == NULL) {
        return;
    }
    for (const struct member *member = peers->members; member != NULL; member = member->next) {
        if (!member->is_leaving && sr_stream_peer_is_member(stream, member->name)) {
            peers->events.on_lineage(peers->arg, member->id, hello->lineage);
            return;
        }
    }
    /* A promoted cluster has removed the old voters, and never calls them. If they undo the
     * promotion, their call is all that it gets. A takeover key needs no member to confirm it. */
    if (hello->lineage->restored != NULL) {
        Strongroom__Lineage restored = sr_lineage_with(NULL, hello->lineage->restored);
        peers->events.on_lineage(peers->arg, 0, &restored);
    }
}

void link_record_hello(const struct sr_peers *peers, struct member *member,
                       const Strongroom__Hello *hello)
{
    pthread_mutex_lock(peers->metrics_mutex);
    snprintf(member->metrics.version, sizeof(member->metrics.version), "%s", hello->version);
    pthread_mutex_unlock(peers->metrics_mutex);
    sr_gauge_set(&member->metrics.feature_level, hello->feature_level);
    if (hello->incarnation != 0) {
        member->incarnation = hello->incarnation;
    }
}

void link_copy_printable(char *out, size_t size, const char *text)
{
    size_t used = 0;
    for (; used + 1 < size && text[used] != '\0'; used++) {
        unsigned char c = (unsigned char)text[used];
        bool is_plain = c >= 0x20 && c < 0x7f && c != '"' && c != '\\';
        out[used] = (char)(is_plain ? c : '?');
    }
    out[used] = '\0';
}
