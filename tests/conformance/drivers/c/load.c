/* SPDX-License-Identifier: Apache-2.0 */
#include "load.h"

#include <err.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

struct loop {
    pthread_t thread;
    size_t number;
    const json_t *keys;
    double until_s;
    load_call *call;
    void *arg;
    json_int_t calls;
};

const char *text_of(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

json_int_t number_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

json_t *operation_read(void)
{
    char *line = NULL;
    size_t capacity = 0;
    json_t *op = getline(&line, &capacity, stdin) > 0 ? json_loads(line, 0, NULL) : NULL;
    free(line);
    return op;
}

void operation_respond(const json_t *op, const char *name, json_t *body)
{
    json_t *response = json_pack("{sIso}", "id", number_of(op, "id"), name, body);
    char *line = json_dumps(response, JSON_COMPACT);
    if (line == NULL || puts(line) < 0 || fflush(stdout) != 0) {
        errx(1, "cannot respond to %s", text_of(op, "op"));
    }
    free(line);
    json_decref(response);
}

static double now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void *repeat(void *arg)
{
    struct loop *loop = arg;
    for (; now_s() < loop->until_s; loop->calls++) {
        json_t *key = json_array_get(loop->keys, (size_t)random() % json_array_size(loop->keys));
        loop->call(loop->arg, loop->number, json_string_value(key));
    }
    return NULL;
}

json_t *load_measure(const json_t *op, load_call *call, void *arg)
{
    size_t count = (size_t)number_of(op, "in_flight");
    struct loop *loops = calloc(count, sizeof(*loops));
    double started_s = now_s();
    double until_s = started_s + json_number_value(json_object_get(op, "seconds"));
    for (size_t i = 0; i < count; i++) {
        loops[i] = (struct loop){.number = i,
                                 .keys = json_object_get(op, "keys"),
                                 .until_s = until_s,
                                 .call = call,
                                 .arg = arg};
        if (pthread_create(&loops[i].thread, NULL, repeat, &loops[i]) != 0) {
            errx(1, "cannot start a thread");
        }
    }
    json_int_t calls = 0;
    for (size_t i = 0; i < count; i++) {
        pthread_join(loops[i].thread, NULL);
        calls += loops[i].calls;
    }
    free(loops);
    return json_pack("{sIsf}", "calls", calls, "seconds", now_s() - started_s);
}
