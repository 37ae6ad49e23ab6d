/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the snapshot receiver against a malicious sender: the bulk connection, responses, chunks,
 * and staging. Fakes replace TLS and the sockets below node/net/blocking.h. The first byte has
 * these options:
 *
 *   bit 0     the sender's hello comes from the input; otherwise it is valid
 *   bit 1     the rest is raw frames; otherwise each u16 size and its bytes become a chunk
 *             with a valid number and content hash, which a fuzzer could not find
 *   bit 2     the stream breaks halfway, and the next attempt resumes from the durable part
 *   bit 3     the sender restarts the transfer instead of resuming it
 *   bits 4-5  how many versions are staged at once
 *
 * An accepted snapshot must be valid: a snapshot of the staged state has the same content.
 */
#include "node/snapshot/receiver.c" /* to call run_attempt without the thread */

#include "base/check.h"
#include "proto/limits.h"
#include "scratch.h"
#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"
#include "storage/state/state.h"

#define CHUNKS_MAX 64
#define SENDER     UINT64_C(0xb2)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---- Sender ---- */

struct sr_blocking {
    struct sr_buf in; /* bytes sent to the receiver */
    size_t at;
};

static struct {
    struct sr_blocking connection;
    struct sr_bytes input;
    bool is_bad_hello;
    bool is_raw;
    bool is_cut;
    bool restarts;
    uint64_t chunks; /* of the snapshot, as the input has them */
    struct sr_bytes chunk[CHUNKS_MAX];
    uint8_t content[SR_SNAPSHOT_HASH_BYTES]; /* of the last one */
} sender;

static bool is_complete;

static void send_frame(const Strongroom__Envelope *envelope, struct sr_bytes payload)
{
    sr_frame_append(&sender.connection.in, envelope, &payload, 1);
}

static void respond_to_hello(Strongroom__Hello *hello)
{
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    if (sender.is_bad_hello) {
        return;
    }
    hello->member_id = hello->target_id;
    hello->target_id = SCRATCH_MEMBER;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_HELLO;
    envelope.hello = hello;
    send_frame(&envelope, (struct sr_bytes){NULL, 0});
}

static void send_chunk(uint64_t number, bool is_sent)
{
    struct sr_err err;
    Strongroom__SnapshotChunk chunk = STRONGROOM__SNAPSHOT_CHUNK__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    if (number == 0) {
        memset(sender.content, 0, sizeof(sender.content));
    }
    sr_check(sr_snapshot_content_add(sender.content, number, sender.chunk[number], &err) == SR_OK);
    chunk.number = number;
    chunk.length = (uint32_t)sender.chunk[number].size;
    chunk.content = (ProtobufCBinaryData){sizeof(sender.content), sender.content};
    chunk.last = number + 1 == sender.chunks;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_CHUNK;
    envelope.snapshot_chunk = &chunk;
    if (is_sent) {
        send_frame(&envelope, sender.chunk[number]);
    }
}

static void respond_to_request(const Strongroom__SnapshotRequest *request)
{
    Strongroom__SnapshotBegin begin = STRONGROOM__SNAPSHOT_BEGIN__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    struct sr_snapshot_position position = {0};
    if (request->position.len == SR_SNAPSHOT_POSITION_BYTES) {
        sr_snapshot_position_unpack(request->position.data, &position);
    }
    begin.resumed = position.chunk > 0 && !sender.restarts;
    begin.bytes = sender.input.size;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_BEGIN;
    envelope.snapshot_begin = &begin;
    send_frame(&envelope, (struct sr_bytes){NULL, 0});
    uint64_t first = begin.resumed ? position.chunk : 0;
    uint64_t end = sender.is_cut ? sender.chunks / 2 : sender.chunks;
    for (uint64_t i = 0; i < end; i++) {
        send_chunk(i, i >= first);
    }
}

/* The receiver must write only complete, valid frames. */
int sr_blocking_write(struct sr_blocking *blocking, const void *data, size_t size,
                      unsigned timeout_ms, struct sr_err *err)
{
    struct sr_arena arena;
    struct sr_frame frame;
    size_t used = 0;
    (void)timeout_ms;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    sr_check(sr_frame_take(data, size, &arena, &frame, &used, err) == SR_OK && used == size);
    if (frame.envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_HELLO) {
        respond_to_hello(frame.envelope->hello);
        if (sender.is_bad_hello || sender.is_raw) {
            sr_buf_append(&blocking->in, sender.input.data, sender.input.size);
        }
    } else if (!sender.is_bad_hello && !sender.is_raw) {
        respond_to_request(frame.envelope->snapshot_request);
    }
    sr_arena_close(&arena);
    return SR_OK;
}

int sr_blocking_read(struct sr_blocking *blocking, void *out, size_t size, unsigned timeout_ms,
                     struct sr_err *err)
{
    (void)timeout_ms;
    if (blocking->in.size - blocking->at < size) {
        return sr_err_set(err, SR_NETWORK, "the other side has closed the connection");
    }
    memcpy(out, blocking->in.data + blocking->at, size);
    blocking->at += size;
    return SR_OK;
}

int sr_blocking_connect(const struct sr_blocking_target *target, struct sr_tls *tls,
                        const atomic_bool *stop, unsigned timeout_ms, struct sr_blocking **ret,
                        struct sr_err *err)
{
    (void)target;
    (void)tls;
    (void)stop;
    (void)timeout_ms;
    (void)err;
    *ret = &sender.connection;
    return SR_OK;
}

void sr_blocking_close(struct sr_blocking *blocking)
{
    sr_buf_close(&blocking->in);
    blocking->at = 0;
}

bool sr_blocking_peer_is_member(const struct sr_blocking *blocking, const char *name)
{
    (void)blocking;
    return name[0] != 0;
}

bool sr_blocking_peer_key(const struct sr_blocking *blocking, uint8_t ret_key[32])
{
    (void)blocking;
    memset(ret_key, 1, 32);
    return true;
}

int sr_blocking_channel_binding(const struct sr_blocking *blocking,
                                uint8_t ret[SR_CHANNEL_BINDING_BYTES], struct sr_err *err)
{
    (void)blocking;
    (void)err;
    memset(ret, 2, SR_CHANNEL_BINDING_BYTES);
    return SR_OK;
}

const char *sr_blocking_address(const struct sr_blocking *blocking)
{
    (void)blocking;
    return "b:1";
}

int sr_tls_client_new(const struct sr_tls_files *files, const char *alpn, struct sr_tls **ret,
                      struct sr_err *err)
{
    (void)files;
    (void)alpn;
    (void)ret;
    (void)err;
    return SR_OK;
}

void sr_tls_free(struct sr_tls *tls)
{
    (void)tls;
}

/* ---- Receiver ---- */

static int on_stage(void *arg, char ret_path[PATH_MAX], struct sr_err *err)
{
    (void)arg;
    (void)err;
    scratch_path("staged", ret_path);
    return SR_OK;
}

static int on_done(void *arg, struct sr_err *err)
{
    (void)arg;
    (void)err;
    is_complete = true;
    return SR_OK;
}

static int on_discard(void *arg, struct sr_err *err)
{
    (void)arg;
    (void)err;
    scratch_empty("staged");
    return SR_OK;
}

static bool on_find(void *arg, uint64_t member, struct sr_snapshot_source *ret_source)
{
    (void)arg;
    *ret_source = (struct sr_snapshot_source){.name = "b", .address = "b:1"};
    return member == SENDER;
}

static struct sr_store *open_in(const char *name)
{
    struct sr_err err;
    struct sr_store *store = NULL;
    char path[PATH_MAX];
    scratch_path(name, path);
    struct sr_store_options options = {.dir = path,
                                       .keyring = scratch_keyring(),
                                       .cluster_id = SCRATCH_CLUSTER,
                                       .member_id = SCRATCH_MEMBER,
                                       .map_bytes = (size_t)16 * 1024 * 1024};
    sr_check(sr_store_open(&options, &store, &err) == SR_OK);
    return store;
}

static void check_installed(void)
{
    struct sr_err err;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk;
    struct sr_store *store = open_in("staged");
    sr_check(sr_snapshot_reader_open(store, &reader, &err) == SR_OK);
    int status;
    while ((status = sr_snapshot_reader_next(reader, &chunk, &err)) == SR_OK) {
        sr_check(!chunk.last || sender.is_raw ||
                 memcmp(chunk.content, sender.content, sizeof(chunk.content)) == 0);
    }
    sr_check(status == SR_NOT_FOUND);
    sr_snapshot_reader_close(reader);
    sr_store_close(store);
}

static struct sr_snapshot_receiver receiver = {
    .options = {.cluster_id = SCRATCH_CLUSTER,
                .member_id = SCRATCH_MEMBER,
                .map_bytes = (size_t)16 * 1024 * 1024,
                .feature_level = 2,
                .stage = on_stage,
                .complete = on_done,
                .discard = on_discard,
                .find = on_find},
};

static void cut_chunks(void)
{
    struct sr_reader reader = sr_reader_of(sender.input.data, sender.input.size);
    sender.chunks = 0;
    while (sr_reader_left(&reader) > 0 && sender.chunks < CHUNKS_MAX) {
        size_t size = sr_read_u16(&reader);
        size_t left = sr_reader_left(&reader);
        sender.chunk[sender.chunks++] = sr_read_bytes(&reader, size < left ? size : left);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sr_err err;
    if (receiver.options.store == NULL) {
        sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
        scratch_make_dir("own");
        scratch_make_dir("staged");
        receiver.options.keyring = scratch_keyring();
        receiver.options.store = open_in("own");
    }
    if (size == 0) {
        return 0;
    }
    static const size_t staged[] = {0, 1, 2, 5};
    receiver.options.staged_entries_max = staged[data[0] >> 4 & 3];
    sender.is_bad_hello = (data[0] & 1) != 0;
    sender.is_raw = (data[0] & 2) != 0;
    sender.is_cut = (data[0] & 4) != 0;
    sender.restarts = (data[0] & 8) != 0;
    sender.input = (struct sr_bytes){data + 1, size - 1};
    cut_chunks();
    is_complete = false;
    if (sender.is_cut) {
        (void)run_attempt(&receiver, SENDER, &err);
        sender.is_cut = false;
    }
    if (!is_complete) {
        (void)run_attempt(&receiver, SENDER, &err);
    }
    if (is_complete) {
        check_installed();
    }
    scratch_empty("staged");
    return 0;
}
