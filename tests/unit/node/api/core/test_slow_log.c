/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the lines of the slow-call log, their rate limit, and the stopwatches behind the stages.
 */
#include "tests/unit/cmocka.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "node/api/core/slow_log.h"
#include "node/consensus/core/wait_clocks.h"
#include "proto/attribution.h"

#define SECOND_NS UINT64_C(1000000000)
#define IDS       "-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

static char last_line[1024];
static size_t line_count;

__attribute__((format(printf, 4, 5))) void __wrap_sr_log(enum sr_log_level level,
                                                         const char *component, const char *message,
                                                         const char *fields, ...);
void __wrap_sr_log(enum sr_log_level level, const char *component, const char *message,
                   const char *fields, ...)
{
    (void)level;
    (void)component;
    (void)message;
    va_list args;
    va_start(args, fields);
    vsnprintf(last_line, sizeof(last_line), fields, args);
    va_end(args);
    line_count++;
}

static void log_one(const struct sr_call *call)
{
    struct sr_slow_log *log = sr_slow_log_new();
    sr_slow_log_add(log, call, SR_METHOD_KV_PUT, "nurse", SR_GRPC_UNAVAILABLE);
    sr_slow_log_free(log);
}

static void the_rounded_stages_add_up(void **state)
{
    (void)state;
    struct sr_call call = {.started_ns = SECOND_NS, .request_size = 7};
    sr_call_enter(&call, SR_STAGE_SHARE, SECOND_NS + 600000);
    sr_call_enter(&call, SR_STAGE_APPLY, SECOND_NS + 1200000);
    sr_call_enter(&call, SR_STAGE_READ, 0); /* an earlier time adds nothing */
    sr_call_enter(&call, SR_STAGE_QUEUE, SECOND_NS + 9800000);
    log_one(&call);
    assert_string_equal(last_line,
                        "method=/etcdserverpb.KV/Put user=\"nurse\" status=Unavailable "
                        "request_bytes=7 response_bytes=0 slowest=read total_ms=10 queue_ms=1 "
                        "share_ms=0 replication_ms=0 sync_ms=0 apply_ms=0 read_ms=9 "
                        "traceparent=\"\"");
}

static void only_a_valid_traceparent_is_logged(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"00" IDS, "00" IDS},
        {"01" IDS "-Ada", "01" IDS},
        {"01" IDS "Ada", ""},
        {"00" IDS "-Ada", ""},
        {"ff" IDS, ""},
        {"0A" IDS, ""},
        {"0" IDS, ""},
        {"00-00000000000000000000000000000000-00f067aa0ba902b7-01", ""},
        {"00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01", ""},
        {"00-4bf92f3577b34da6a3ce929d0e0e4736000f067aa0ba902b7-01", ""},
        {"Ada", ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        for (enum sr_attribution_field field = 0; field <= SR_TRACEPARENT; field++) {
            SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
            assert_true(sr_attribution_add(&packed, field, sr_bytes_of(cases[i][0])));
            log_one(&(struct sr_call){.attribution = sr_buf_bytes(&packed)});
            char wanted[128];
            snprintf(wanted, sizeof(wanted), " traceparent=\"%s\"",
                     field >= SR_CORRELATION_ID ? cases[i][1] : "");
            assert_non_null(strstr(last_line, wanted));
        }
    }
}

/* Returns the number of lines that @count slow calls of @user get. */
static size_t add_calls(struct sr_slow_log *log, const char *user, size_t count)
{
    line_count = 0;
    for (size_t i = 0; i < count; i++) {
        sr_slow_log_add(log, &(struct sr_call){0}, SR_METHOD_KV_PUT, user, SR_GRPC_OK);
    }
    return line_count;
}

static void a_noisy_identity_hides_no_other(void **state)
{
    (void)state;
    struct sr_slow_log *log = sr_slow_log_new();
    sr_slow_log_tick(log, SECOND_NS);
    assert_int_equal(add_calls(log, "jobs", 1000), SR_SLOW_LOG_LINES_MAX);
    sr_slow_log_tick(log, 2 * SECOND_NS - 1);
    assert_int_equal(add_calls(log, "jobs", 1), 0);
    assert_int_equal(add_calls(log, "nurse", 1), 1);
    sr_slow_log_tick(log, 2 * SECOND_NS);
    assert_string_equal(last_line, "user=\"jobs\" suppressed=996");
    assert_int_equal(add_calls(log, "jobs", 1), 1);
    assert_int_equal(sr_counter_read(&sr_slow_log_metrics(log)->slow_calls[SR_STAGE_QUEUE]), 1003);
    sr_slow_log_free(log);
}

static void many_identities_cannot_flood_the_log(void **state)
{
    (void)state;
    struct sr_slow_log *log = sr_slow_log_new();
    for (int i = 0; i < SR_SLOW_LOG_IDENTITIES_MAX + 3; i++) {
        char user[16];
        snprintf(user, sizeof(user), "%d", i);
        assert_int_equal(add_calls(log, user, 1), i < SR_SLOW_LOG_IDENTITIES_MAX);
    }
    sr_slow_log_free(log);
    assert_string_equal(last_line, "user=\"*\" suppressed=3");
}

static void a_mark_keeps_the_first_reading_of_the_latest_request(void **state)
{
    (void)state;
    struct sr_wait_clocks clocks = {0};
    struct sr_wait_mark mark = {0};
    sr_stopwatch_set(&clocks.sync, true, 100);
    sr_stopwatch_set(&clocks.sync, true, 110);
    sr_stopwatch_set(&clocks.sync, false, 130);
    assert_int_equal(sr_stopwatch_read(&clocks.sync, 190), 30);
    sr_stopwatch_set(&clocks.sync, true, 200);
    sr_wait_mark_set(&mark, 2, sr_wait_clocks_at(&clocks, 205));
    sr_wait_mark_set(&mark, 2, sr_wait_clocks_at(&clocks, 300));
    sr_wait_mark_set(&mark, 1, sr_wait_clocks_at(&clocks, 400));
    assert_ptr_equal(sr_wait_mark_get(&mark, 2), &mark.reading);
    assert_int_equal(mark.reading.sync_ns, 35);
    assert_null(sr_wait_mark_get(&mark, 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rounded_stages_add_up),
        cmocka_unit_test(only_a_valid_traceparent_is_logged),
        cmocka_unit_test(a_noisy_identity_hides_no_other),
        cmocka_unit_test(many_identities_cannot_flood_the_log),
        cmocka_unit_test(a_mark_keeps_the_first_reading_of_the_latest_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
