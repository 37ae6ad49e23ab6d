/* SPDX-License-Identifier: Apache-2.0
 *
 * Wraps the three calling styles of libstrongroom in one interface, so that a workload is written
 * once. A caller belongs to one thread.
 */
#ifndef TESTS_LIBRARY_CALLER_H
#define TESTS_LIBRARY_CALLER_H

#include <semaphore.h>
#include <strongroom.h>

enum caller_style { CALLER_SYNC, CALLER_ASYNC, CALLER_OWN_LOOP, CALLER_STYLES };

struct caller {
    struct strongroom *client;
    enum caller_style style;
    sem_t ended;
    uint64_t deadline_ns;
    struct strongroom_options options;
    const struct strongroom_result *result;

    /* The result of the last call. */
    enum strongroom_code code;
    char message[256];
    struct strongroom_request_id request_id;
    bool succeeded;
    int64_t number; /* or the value of its first record */
    int64_t mod_revision;
    struct strongroom_lock lock; /* the last one acquired */
};

/* Make the call @function(..., @with) and wait for its code. Prints "late MS" if the call ends
 * after its deadline. */
#define CALL(caller, with, function, ...)                                                          \
    caller_end(caller, function(__VA_ARGS__, caller_begin(caller, with), &(caller)->result))

/* Open a client of the cluster that the environment names. */
void caller_open(struct caller *caller, enum caller_style style, const char *zone);
/* Let @ms pass, while completions run. */
void caller_pause(struct caller *caller, unsigned ms);
/* The two halves of CALL. */
const struct strongroom_options *caller_begin(struct caller *caller,
                                              struct strongroom_options options);
enum strongroom_code caller_end(struct caller *caller, enum strongroom_code code);

#endif
