/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts calls by method. All loops share a lock-free hash table, in which a method claims a slot
 * on first use and keeps it. Unknown methods share slot 0, "other", so clients cannot fill the
 * table with invented names.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/internal.h"

static size_t hash_of(const char *path)
{
    uint64_t hash = 14695981039346656037ULL;
    for (const char *at = path; *at != '\0'; at++) {
        hash = (hash ^ (uint8_t)*at) * 1099511628211ULL;
    }
    return (size_t)(hash ^ (hash >> 32));
}

/* Stores @path in @slot. Returns false if another loop claimed the slot for a different path. */
static bool claim_slot(struct sr_rpc_method_metrics *slot, const char *path)
{
    char *copy = sr_strdup(path);
    const char *expected = NULL;
    if (atomic_compare_exchange_strong(&slot->path, &expected, copy)) {
        return true;
    }
    sr_free(copy);
    return strcmp(expected, path) == 0;
}

static struct sr_rpc_method_metrics *method_of(struct sr_rpc_metrics *metrics, const char *path,
                                               bool insert)
{
    size_t start = hash_of(path);
    for (size_t i = 0; i < SR_RPC_METHODS_MAX - 1; i++) {
        struct sr_rpc_method_metrics *slot =
            &metrics->methods[1 + (start + i) % (SR_RPC_METHODS_MAX - 1)];
        const char *taken = atomic_load_explicit(&slot->path, memory_order_acquire);
        /* Slots are never released, so a free one ends the search. If another loop claims it first
         * for another path, the search continues. */
        if (taken == NULL) {
            if (!insert || claim_slot(slot, path)) {
                return insert ? slot : &metrics->methods[0];
            }
        } else if (strcmp(taken, path) == 0) {
            return slot;
        }
    }
    return &metrics->methods[0];
}

void rpc_metrics_start_stream(struct sr_rpc_metrics *metrics, const char *path)
{
    sr_count(&method_of(metrics, path, true)->streams_started, 1);
}

void rpc_metrics_record(struct rpc_call *call, enum sr_grpc_code code, bool known)
{
    sr_check((unsigned)code < SR_RPC_CODES);
    struct rpc_loop *loop = call->connection->loop;
    struct sr_rpc_method_metrics *method = method_of(&loop->rpc->metrics, call->call.path, known);
    sr_count(&method->by_code[code], 1);
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t duration_ns = now_ns - call->call.started_ns;
    sr_histogram_observe(&method->duration, duration_ns);
    sr_histogram_observe(&method->duration_by_success[code == SR_GRPC_OK], duration_ns);
    if (loop->handler.on_finish != NULL) {
        loop->handler.on_finish(loop->handler.arg, &call->call, code, now_ns);
    }
}

void rpc_metrics_close(struct sr_rpc_metrics *metrics)
{
    for (size_t i = 1; i < SR_RPC_METHODS_MAX; i++) {
        sr_free(sr_unconst(atomic_exchange(&metrics->methods[i].path, NULL)));
    }
}
