/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets one identity token from its source on a separate thread, because a file system or a provider
 * can hang. The mutex is not needed.
 */
#ifndef SR_CLIENT_LIB_TOKEN_FETCH_H
#define SR_CLIENT_LIB_TOKEN_FETCH_H

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/err.h"
#include "client/lib/strongroom_types.h"

struct token_source {
    char file[PATH_MAX]; /* "": none */
    strongroom_token_provider *provider;
    void *arg;
};

struct token_fetch {
    atomic_int references;
    pthread_t thread;
    struct token_source source;
    char rejected[STRONGROOM_TOKEN_MAX + 1];

    atomic_bool is_done; /* the following fields belong to the thread until then */
    struct sr_err err;
    char token[STRONGROOM_TOKEN_MAX + 64]; /* plus surrounding white space */
};

/* Copies its arguments. @rejected may be "". Returns NULL if out of memory or threads. */
struct token_fetch *token_fetch_start(const struct token_source *source, const char *rejected);
/* Frees @fetch, which may be NULL. Waits for a provider that is running, but not for a file. */
void token_fetch_free(struct token_fetch *fetch);

#endif
