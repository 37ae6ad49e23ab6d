/* SPDX-License-Identifier: Apache-2.0
 *
 * Shared helpers for the libstrongroom tests, which use the cluster named in the environment.
 */
#ifndef SR_TESTS_LIBRARY_SUPPORT_H
#define SR_TESTS_LIBRARY_SUPPORT_H

#include "tests/unit/cmocka.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strongroom.h>
#include <unistd.h>

#define T(text)    strongroom_text(text)
#define WITH(...)  (&(struct strongroom_options){__VA_ARGS__})
#define TIMEOUT_MS 60000

static struct strongroom *db;
static const struct strongroom_result *last; /* the result of the last EXPECT */

/* Make the call strongroom_@function(..., &last), which must end with STRONGROOM_@wanted. */
#define EXPECT(wanted, function, ...)                                                              \
    do {                                                                                           \
        const struct strongroom_result *older = last;                                              \
        enum strongroom_code got = strongroom_##function(__VA_ARGS__, &last);                      \
        strongroom_result_free(older);                                                             \
        if (got != STRONGROOM_##wanted) {                                                          \
            fail_msg("%s: %s", strongroom_code_name(got), last == NULL ? "" : last->message);      \
        }                                                                                          \
    } while (0)

#define assert_bytes(bytes, text)                                                                  \
    do {                                                                                           \
        assert_int_equal((bytes).size, strlen(text));                                              \
        assert_memory_equal((bytes).data, text, strlen(text));                                     \
    } while (0)

#define assert_message_has(text) assert_non_null(strstr(last->message, text))

#define WAIT_UNTIL(condition)                                                                      \
    for (int waited_ms = 0; !(condition); waited_ms += 2, usleep(2000)) {                          \
        assert_true(waited_ms < TIMEOUT_MS);                                                       \
    }

static inline struct strongroom *open_with(struct strongroom_config config)
{
    struct strongroom *client = NULL;
    config.from_environment = true;
    config.timeout_ms = TIMEOUT_MS;
    EXPECT(OK, open, &config, &client);
    return client;
}

static inline int open_db(void **state)
{
    (void)state;
    db = open_with((struct strongroom_config){0});
    EXPECT(OK, delete, db, (struct strongroom_bytes){"", 1}, WITH(.flags = STRONGROOM_FROM_KEY));
    return 0;
}

static inline int close_db(void **state)
{
    (void)state;
    strongroom_close(db);
    strongroom_result_free(last); /* it outlives its client */
    last = NULL;
    return 0;
}

#define TEST(name) static void name(__attribute__((unused)) void **state)
#define RUN(name)  cmocka_unit_test_setup_teardown(name, open_db, close_db)

/* The result passed to a completion. */
struct outcome {
    atomic_int count;
    enum strongroom_code code;
    struct strongroom_lock lock;
    char value[32];
};

static inline void note_outcome(void *arg, const struct strongroom_result *result)
{
    struct outcome *outcome = arg;
    outcome->code = result->code;
    if (result->lock != NULL) {
        outcome->lock = *result->lock;
    }
    if (result->record_count > 0) {
        snprintf(outcome->value, sizeof(outcome->value), "%.*s", (int)result->records[0].value.size,
                 result->records[0].value.data);
    }
    outcome->count++;
}

#define INTO(outcome) WITH(.done = note_outcome, .arg = &(outcome))

static inline int64_t count_below(const char *prefix)
{
    EXPECT(OK, get, db, T(prefix), WITH(.flags = STRONGROOM_PREFIX | STRONGROOM_COUNT_ONLY));
    return last->count;
}

static inline bool append_x(void *arg, const struct strongroom_record *current,
                            struct strongroom_bytes *ret)
{
    static const char xs[] = "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx";
    (void)arg;
    *ret = (struct strongroom_bytes){xs, current == NULL ? 1 : current->value.size + 1};
    return ret->size < sizeof(xs);
}

#endif
