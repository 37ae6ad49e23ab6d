/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests log formats, escaping, line length limits, and the asynchronous writer.
 */
#include "tests/unit/cmocka.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "tests/unit/clock.h"

/* Captures the line that sr_log writes to standard error. */
static size_t capture(char *out, size_t size, enum sr_log_level level, const char *value)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    int saved = dup(STDERR_FILENO);
    assert_true(saved >= 0 && dup2(ends[1], STDERR_FILENO) >= 0);
    sr_log(level, "peer", "link lost", "member=%s reason=\"went away\"", value);
    dup2(saved, STDERR_FILENO);
    close(saved);
    close(ends[1]);
    ssize_t got = read(ends[0], out, size - 1);
    close(ends[0]);
    assert_true(got >= 0);
    out[got] = '\0';
    return (size_t)got;
}

static void logfmt_is_one_line_with_fields(void **state)
{
    (void)state;
    char line[4096];
    sr_log_init(SR_LOG_INFO, SR_LOG_LOGFMT, "n1");
    capture(line, sizeof(line), SR_LOG_WARN, "n2");
    assert_non_null(strstr(line, " level=warn node=n1 component=peer msg=\"link lost\" member=n2 "
                                 "reason=\"went away\"\n"));
    assert_int_equal(capture(line, sizeof(line), SR_LOG_DEBUG, "n2"), 0);
}

static void json_has_the_same_fields(void **state)
{
    (void)state;
    char line[4096];
    sr_log_init(SR_LOG_INFO, SR_LOG_JSON, "n1");
    capture(line, sizeof(line), SR_LOG_ERROR, "n2");
    assert_non_null(strstr(line, "\"level\":\"error\",\"node\":\"n1\",\"component\":\"peer\","
                                 "\"msg\":\"link lost\",\"member\":\"n2\","
                                 "\"reason\":\"went away\"}\n"));
}

static void a_line_stays_one_line_and_bounded(void **state)
{
    (void)state;
    char line[8192];
    char value[5000];
    memset(value, 'x', sizeof(value) - 1);
    value[sizeof(value) - 1] = '\0';
    value[10] = '\n';
    value[11] = '\x1b';
    value[12] = '\x7f';
    sr_log_init(SR_LOG_INFO, SR_LOG_LOGFMT, "n1");
    size_t size = capture(line, sizeof(line), SR_LOG_ERROR, value);
    assert_true(size > 1000 && size <= 2048);
    assert_ptr_equal(strchr(line, '\n'), line + size - 1);
    assert_null(strchr(line, '\x1b'));
    assert_null(strchr(line, '\x7f'));
}

/* Captures a line that contains @value both quoted and unquoted. */
static size_t capture_values(char *out, size_t size, const char *value)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    int saved = dup(STDERR_FILENO);
    assert_true(saved >= 0 && dup2(ends[1], STDERR_FILENO) >= 0);
    sr_log(SR_LOG_ERROR, "node", "cannot start",
           "quoted=\"a %s b\" plain=%s number=%08llx last=%d%%", value, value, 0xabcdeULL, -7);
    dup2(saved, STDERR_FILENO);
    close(saved);
    close(ends[1]);
    ssize_t got = read(ends[0], out, size - 1);
    close(ends[0]);
    assert_true(got > 0);
    out[got] = '\0';
    return (size_t)got;
}

static void quotes_in_values_are_escaped(void **state)
{
    (void)state;
    char line[4096];
    sr_log_init(SR_LOG_INFO, SR_LOG_JSON, "n1");
    capture_values(line, sizeof(line), "\"x\" y\\ level=fatal \xff\xc3\xa4");
    assert_non_null(strstr(line,
                           "\"msg\":\"cannot start\",\"quoted\":\"a \\\"x\\\" y\\\\ level=fatal "
                           "?\xc3\xa4 b\",\"plain\":\"\\\"x\\\" y\\\\ level=fatal ?\xc3\xa4\","
                           "\"number\":\"000abcde\",\"last\":\"-7%\"}\n"));
    sr_log_init(SR_LOG_INFO, SR_LOG_LOGFMT, "n1");
    capture_values(line, sizeof(line), "\"x\" y");
    assert_non_null(strstr(line,
                           " msg=\"cannot start\" quoted=\"a \\\"x\\\" y b\" plain=\"\\\"x\\\" y\" "
                           "number=000abcde last=-7%\n"));
}

static void a_line_that_is_too_long_is_still_json(void **state)
{
    (void)state;
    char line[8192];
    char value[5000];
    sr_log_init(SR_LOG_INFO, SR_LOG_JSON, "n1");
    for (size_t i = 0; i < 3; i++) { /* truncate at each offset in an escape sequence */
        memset(value, '"', sizeof(value) - 1);
        memset(value, 'x', i);
        value[sizeof(value) - 1] = '\0';
        size_t size = capture_values(line, sizeof(line), value);
        assert_in_range(size, 2000, 2048);
        size_t backslashes = 0;
        assert_memory_equal(line + size - 3, "\"}\n", 3);
        for (size_t at = size - 4; line[at] == '\\'; at--) {
            backslashes++;
        }
        assert_int_equal(backslashes % 2, 0); /* the last quote ends the value */
    }
}

static size_t count_of(const char *text, const char *words)
{
    size_t count = 0;
    size_t size = strlen(words);
    for (; *text != 0; text++) {
        count += *text == *words && strncmp(text, words, size) == 0;
    }
    return count;
}

/* Appends what @fd delivers to the string @text, until @words occur in it @count times. */
static void read_until(int fd, char *text, size_t capacity, const char *words, size_t count)
{
    while (count_of(text, words) < count) {
        size_t used = strlen(text);
        assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, WAIT_TIMEOUT_MS), 1);
        assert_true(read(fd, text + used, capacity - 1 - used) > 0);
    }
}

/* Starts the writer thread, so this must be the last test. */
static void logging_does_not_block_on_a_slow_reader(void **state)
{
    (void)state;
    enum { LINES = 10000 };
    static char text[1 << 20];
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    int saved = dup(STDERR_FILENO);
    assert_true(saved >= 0 && dup2(ends[1], STDERR_FILENO) >= 0);
    sr_log_init(SR_LOG_INFO, SR_LOG_LOGFMT, "n1");
    sr_log_start();
    for (unsigned i = 0; i < LINES; i++) {
        sr_log(SR_LOG_INFO, "test", "a line", "number=%u", i);
    }
    sr_log(SR_LOG_FATAL, "test", "last words", ""); /* times out waiting for the writer */
    uint64_t dropped = sr_log_dropped();
    assert_true(dropped > 0 && dropped < LINES);
    read_until(ends[0], text, sizeof(text), "log lines dropped", 1);
    read_until(ends[0], text, sizeof(text), "number=", LINES - dropped);
    sr_log(SR_LOG_FATAL, "test", "more words", "");
    read_until(ends[0], text, sizeof(text), "more words", 1);
    dup2(saved, STDERR_FILENO);
    close(saved);
    close(ends[0]);
    close(ends[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(logfmt_is_one_line_with_fields),
        cmocka_unit_test(json_has_the_same_fields),
        cmocka_unit_test(a_line_stays_one_line_and_bounded),
        cmocka_unit_test(quotes_in_values_are_escaped),
        cmocka_unit_test(a_line_that_is_too_long_is_still_json),
        cmocka_unit_test(logging_does_not_block_on_a_slow_reader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
