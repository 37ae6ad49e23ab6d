/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves incoming bulk connections. After its hello, each moves from the loop to its own thread;
 * their number is limited. The loop's tick joins finished threads.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/peer/frame.h"
#include "node/peer/peers_internal.h"

struct bulk_call {
    struct bulk_call *next; /* in peers->bulk_calls */
    struct sr_peers *peers;
    struct sr_bulk *bulk;
    pthread_t thread;
    Strongroom__Hello response; /* to the peer's hello */
    uint64_t member;
    uint8_t key[32]; /* of the peer's certificate */
    atomic_bool is_done;
};

static void *serve_bulk(void *arg)
{
    struct bulk_call *call = arg;
    struct sr_err err = {0};
    Strongroom__Envelope envelope = SR_ENVELOPE(HELLO, hello, &call->response);
    if (sr_bulk_send(call->bulk, &envelope, (struct sr_bytes){NULL, 0}, &err) == SR_OK) {
        const struct sr_peers *peers = call->peers;
        peers->events.on_bulk(peers->arg, call->bulk, call->response.purpose, call->member);
    }
    sr_bulk_close(call->bulk);
    atomic_store(&call->is_done, true);
    return NULL;
}

void bulk_reap(struct sr_peers *peers, bool all)
{
    struct bulk_call **at = &peers->bulk_calls;
    while (*at != NULL) {
        struct bulk_call *call = *at;
        if (!all && !atomic_load(&call->is_done)) {
            at = &call->next;
            continue;
        }
        sr_check(pthread_join(call->thread, NULL) == 0);
        *at = call->next;
        sr_free(call);
    }
}

bool bulk_is_busy(struct sr_peers *peers, const struct sr_stream *stream,
                  Strongroom__Hello__Purpose purpose)
{
    bulk_reap(peers, false);
    uint8_t key[32] = {0};
    sr_stream_peer_key(stream, key);
    size_t all = 0;
    size_t own = 0;
    for (const struct bulk_call *at = peers->bulk_calls; at != NULL; at = at->next) {
        if (at->response.purpose == purpose) {
            all++;
            own += memcmp(at->key, key, sizeof(key)) == 0;
        }
    }
    return all >= SR_PEER_BULK_MAX || own >= SR_PEER_BULK_PER_CERT_MAX;
}

bool bulk_serve(struct sr_peers *peers, struct sr_stream *stream, const Strongroom__Hello *hello)
{
    sr_check(peers->events.on_bulk != NULL && !peers->is_closing);
    uint8_t key[32] = {0};
    sr_stream_peer_key(stream, key); /* before sr_stream_detach takes the TLS session */
    struct sr_blocking *blocking = sr_stream_detach(stream, &peers->is_bulk_stopped);
    if (blocking == NULL) {
        return false;
    }
    struct bulk_call *call = sr_zalloc(sizeof(*call));
    memcpy(call->key, key, sizeof(key));
    call->peers = peers;
    call->member = hello->member_id;
    call->bulk = sr_bulk_accept(blocking, &peers->is_bulk_stopped);
    link_fill_response(peers, &call->response, hello);
    if (sr_thread_start(&call->thread, "sr-bulk", serve_bulk, call) != 0) {
        sr_log(SR_LOG_ERROR, "peer", "failed to start a thread for a bulk connection", "");
        sr_bulk_close(call->bulk);
        sr_free(call);
        return true; /* detached from the loop, and closed */
    }
    call->next = peers->bulk_calls;
    peers->bulk_calls = call;
    return true;
}
