/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the lines of the slow-call log, and limits their rate.
 *
 * A log is neither encrypted nor erased, so no free text of a call may reach it. A line has the
 * declared path of the method, since that of a request can contain a key. It has the status code,
 * and not the message. The only part that the client chooses is a well-formed traceparent.
 */
#include "node/api/core/slow_log.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "proto/attribution.h"
#include "proto/limits.h"

#define INTERVAL_NS UINT64_C(1000000000)

/* The version, trace ID, parent ID, and flags. Each x is a lowercase hexadecimal digit. */
#define TRACEPARENT_FORM  "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx"
#define TRACEPARENT_BYTES (sizeof(TRACEPARENT_FORM) - 1)

/* The slow calls of one identity in the current interval. */
struct tally {
    char user[SR_ACTOR_BYTES_MAX + 1];
    uint64_t calls;
};

struct sr_slow_log {
    struct sr_stage_metrics metrics;
    pthread_mutex_t mutex; /* guards the rest */
    uint64_t interval_end_ns;
    struct tally tallies[SR_SLOW_LOG_IDENTITIES_MAX];
    size_t tally_count;
    uint64_t other_calls; /* of the identities that did not fit */
};

/* ---- The rate limit ---- */

/* Counts a call of @user, and returns whether it gets a line. The caller holds the mutex. */
static bool admit_line(struct sr_slow_log *log, const char *user)
{
    for (size_t i = 0; i < log->tally_count; i++) {
        if (strncmp(log->tallies[i].user, user, SR_ACTOR_BYTES_MAX) == 0) {
            return ++log->tallies[i].calls <= SR_SLOW_LOG_LINES_MAX;
        }
    }
    if (log->tally_count == SR_SLOW_LOG_IDENTITIES_MAX) {
        log->other_calls++;
        return false;
    }
    struct tally *tally = &log->tallies[log->tally_count++];
    snprintf(tally->user, sizeof(tally->user), "%s", user);
    tally->calls = 1;
    return true;
}

static void log_suppressed(const char *user, uint64_t count)
{
    sr_log(SR_LOG_WARN, "api", "slow calls suppressed", "user=\"%s\" suppressed=%" PRIu64, user,
           count);
}

static void end_interval(struct sr_slow_log *log)
{
    for (size_t i = 0; i < log->tally_count; i++) {
        if (log->tallies[i].calls > SR_SLOW_LOG_LINES_MAX) {
            log_suppressed(log->tallies[i].user, log->tallies[i].calls - SR_SLOW_LOG_LINES_MAX);
        }
    }
    if (log->other_calls > 0) {
        log_suppressed("*", log->other_calls);
    }
    log->tally_count = 0;
    log->other_calls = 0;
}

void sr_slow_log_tick(struct sr_slow_log *log, uint64_t now_ns)
{
    pthread_mutex_lock(&log->mutex);
    if (now_ns >= log->interval_end_ns) {
        end_interval(log);
        log->interval_end_ns = now_ns + INTERVAL_NS;
    }
    pthread_mutex_unlock(&log->mutex);
}

/* ---- The line ---- */

/* Validates @text by W3C Trace Context, sections 3.2.2 and 3.2.4. A version after 00 may append
 * fields, which are not validated, and so must not be logged. */
static bool is_traceparent(struct sr_bytes text)
{
    if (text.size < TRACEPARENT_BYTES) {
        return false;
    }
    const char *chars = (const char *)text.data;
    for (size_t i = 0; i < TRACEPARENT_BYTES; i++) {
        bool is_digit =
            (chars[i] >= '0' && chars[i] <= '9') || (chars[i] >= 'a' && chars[i] <= 'f');
        if (TRACEPARENT_FORM[i] == '-' ? chars[i] != '-' : !is_digit) {
            return false;
        }
    }
    static const char zeros[] = "00000000000000000000000000000000";
    bool has_ids = strncmp(chars + 3, zeros, 32) != 0 && strncmp(chars + 36, zeros, 16) != 0;
    bool has_valid_end = text.size == TRACEPARENT_BYTES ||
                         (strncmp(chars, "00", 2) != 0 && chars[TRACEPARENT_BYTES] == '-');
    return strncmp(chars, "ff", 2) != 0 && has_ids && has_valid_end;
}

/* Copies the traceparent of @call to the zeroed @out, if it has one. The client libraries send it
 * as the correlation ID. Any other correlation ID may identify a person. */
static void copy_traceparent(const struct sr_call *call, char out[TRACEPARENT_BYTES + 1])
{
    struct sr_bytes text = sr_attribution_get(call->attribution, SR_TRACEPARENT);
    if (!is_traceparent(text)) {
        text = sr_attribution_get(call->attribution, SR_CORRELATION_ID);
    }
    if (is_traceparent(text)) {
        memcpy(out, text.data, TRACEPARENT_BYTES); /* NOLINT: a valid text is not NULL */
    }
}

static enum sr_call_stage slowest_stage(const struct sr_stages *stages)
{
    enum sr_call_stage slowest = SR_STAGE_QUEUE;
    for (enum sr_call_stage stage = 0; stage < SR_STAGES; stage++) {
        slowest = stages->spent_ns[stage] > stages->spent_ns[slowest] ? stage : slowest;
    }
    return slowest;
}

static void log_call(const struct sr_call *call, enum sr_method_id method, const char *user,
                     enum sr_grpc_code code)
{
    /* The running sum is rounded, and not each stage, so that the printed numbers add up too. */
    uint64_t ms[SR_STAGES];
    uint64_t total_ns = 0;
    uint64_t total_ms = 0;
    for (enum sr_call_stage stage = 0; stage < SR_STAGES; stage++) {
        total_ns += call->stages.spent_ns[stage];
        ms[stage] = (total_ns + 500000) / 1000000 - total_ms;
        total_ms += ms[stage];
    }
    char traceparent[TRACEPARENT_BYTES + 1] = "";
    copy_traceparent(call, traceparent);
    sr_log(SR_LOG_WARN, "api", "slow call",
           "method=%s user=\"%s\" status=%s request_bytes=%zu response_bytes=%zu slowest=%s"
           " total_ms=%" PRIu64 " queue_ms=%" PRIu64 " share_ms=%" PRIu64 " replication_ms=%" PRIu64
           " sync_ms=%" PRIu64 " apply_ms=%" PRIu64 " read_ms=%" PRIu64 " traceparent=\"%s\"",
           sr_method(method)->path, user, sr_grpc_code_name(code), call->request_size,
           call->response_size, sr_stage_name(slowest_stage(&call->stages)), total_ms,
           ms[SR_STAGE_QUEUE], ms[SR_STAGE_SHARE], ms[SR_STAGE_REPLICATION], ms[SR_STAGE_SYNC],
           ms[SR_STAGE_APPLY], ms[SR_STAGE_READ], traceparent);
}

void sr_slow_log_add(struct sr_slow_log *log, const struct sr_call *call, enum sr_method_id method,
                     const char *user, enum sr_grpc_code code)
{
    sr_count(&log->metrics.slow_calls[slowest_stage(&call->stages)], 1);
    pthread_mutex_lock(&log->mutex);
    bool is_admitted = admit_line(log, user);
    pthread_mutex_unlock(&log->mutex);
    if (is_admitted) {
        log_call(call, method, user, code);
    }
}

/* ---- Life cycle ---- */

struct sr_slow_log *sr_slow_log_new(void)
{
    struct sr_slow_log *log = sr_zalloc(sizeof(*log));
    sr_check(pthread_mutex_init(&log->mutex, NULL) == 0);
    return log;
}

void sr_slow_log_free(struct sr_slow_log *log)
{
    if (log != NULL) {
        end_interval(log);
        pthread_mutex_destroy(&log->mutex);
        sr_free(log);
    }
}

const struct sr_stage_metrics *sr_slow_log_metrics(const struct sr_slow_log *log)
{
    return &log->metrics;
}
