/* SPDX-License-Identifier: Apache-2.0
 *
 * Imports records in bulk, using asynchronous calls on the application's own event loop.
 *
 *      bulk-import FILE
 *
 * Each line of FILE is a key, a tab, and a value. Concurrent calls take effect in any order, so
 * keys should be unique. The import stops at the first failure and is safe to rerun. It is
 * single-threaded and needs no locks.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strongroom.h>
#include <unistd.h>

#define IN_FLIGHT_MAX  256 /* keeps a cluster busy while bounding memory */
#define PROGRESS_EVERY 1000

struct import {
    struct strongroom *client;
    size_t in_flight;
    size_t stored;
    bool has_failed;
};

/* The context of one call's completion callback. */
struct put {
    struct import *import;
    size_t line;
};

static void fail(struct import *import, size_t line, const char *message, const char *hint)
{
    if (!import->has_failed) {
        fprintf(stderr, "bulk-import: line %zu: %s; %s\n", line, message, hint);
    }
    import->has_failed = true;
}

static void on_put(void *arg, const struct strongroom_result *result)
{
    struct put *put = arg;
    struct import *import = put->import;
    import->in_flight--;
    if (result->code != STRONGROOM_OK) {
        fail(import, put->line, result->message, result->hint);
    } else if (++import->stored % PROGRESS_EVERY == 0) {
        fprintf(stderr, "%zu so far%c", import->stored, isatty(STDERR_FILENO) ? '\r' : '\n');
    }
    free(put);
}

/* The library copies the key and value, so the caller may reuse @text immediately. */
static void start_put(struct import *import, size_t line, const char *text, size_t size)
{
    const char *tab = memchr(text, '\t', size);
    if (tab == NULL) {
        fail(import, line, "missing tab", "separate the key and value with a tab");
        return;
    }
    struct put *put = malloc(sizeof(*put));
    if (put == NULL) {
        fail(import, line, "out of memory", "run it again");
        return;
    }
    *put = (struct put){import, line};
    const struct strongroom_bytes key = {text, (size_t)(tab - text)};
    const struct strongroom_bytes value = {tab + 1, size - key.size - 1};
    const struct strongroom_options options = {.done = on_put, .arg = put};
    const struct strongroom_result *rejection;
    import->in_flight++;
    if (strongroom_put(import->client, key, value, &options, &rejection) != STRONGROOM_OK) {
        on_put(put, rejection); /* the call did not start, so the library will not call back */
        strongroom_result_free(rejection);
    }
}

/* Runs the event loop. A server would add the descriptor to its existing loop. */
static void run_until(struct import *import, size_t in_flight)
{
    struct pollfd library = {.fd = strongroom_fd(import->client), .events = POLLIN};
    while (import->in_flight > in_flight) {
        poll(&library, 1, -1);
        strongroom_dispatch(import->client);
    }
}

static void import_file(struct import *import, FILE *file)
{
    char *text = NULL;
    size_t capacity = 0;
    size_t line = 1;
    ssize_t size;
    while (!import->has_failed && (size = getline(&text, &capacity, file)) > 0) {
        start_put(import, line++, text, (size_t)size - (text[size - 1] == '\n'));
        run_until(import, IN_FLIGHT_MAX - 1);
    }
    if (!feof(file)) {
        fail(import, line, "read failed", "check the file");
    }
    free(text);
    run_until(import, 0);
    printf("%zu records imported\n", import->stored);
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fputs("usage: bulk-import FILE\n", stderr);
        return 2;
    }
    FILE *file = fopen(argv[1], "r");
    if (file == NULL) {
        perror(argv[1]);
        return 1;
    }
    const struct strongroom_config config = {.from_environment = true, .own_loop = true};
    const struct strongroom_result *result;
    struct import import = {0};
    if (strongroom_open(&config, &import.client, &result) == STRONGROOM_OK) {
        import_file(&import, file);
    } else {
        fprintf(stderr, "bulk-import: %s; %s\n", result->message, result->hint);
        import.has_failed = true;
    }
    strongroom_result_free(result);
    strongroom_close(import.client);
    fclose(file);
    return import.has_failed ? 1 : 0;
}
