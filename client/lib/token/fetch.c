/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a token source, once, on a thread of its own.
 *
 * Invariants:
 * 1. The thread and the client each hold a reference, and the thread never touches the client.
 * 2. The last byte of `token` is never written, so the text ends even if the source ignores that.
 * 3. No error quotes the content of the file, and the memory is wiped before it is freed.
 */
#include "client/lib/token/fetch.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/thread.h"
#include "client/lib/token/text.h"

static void release(struct token_fetch *fetch)
{
    int references = atomic_fetch_sub(&fetch->references, 1);
    sr_check(references > 0);
    if (references == 1) {
        explicit_bzero(fetch, sizeof(*fetch));
        sr_free(fetch);
    }
}

/* The error omits the path, in case the application has set it to the token itself. */
static int read_file(struct token_fetch *fetch, struct sr_err *err)
{
    int fd = open(fetch->source.file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_set(err, SR_IO, "open the token file: %m");
    }
    /* A full buffer ends the loop too. It is larger than a valid token, so a token that was cut off
     * is rejected as too long. */
    ssize_t got = 1;
    for (size_t size = 0; got > 0; size += got > 0 ? (size_t)got : 0) {
        got = read(fd, fetch->token + size, sizeof(fetch->token) - 1 - size);
    }
    int status = got < 0 ? sr_err_set(err, SR_IO, "read the token file: %m") : SR_OK;
    close(fd);
    return status;
}

static int call_provider(struct token_fetch *fetch, struct sr_err *err)
{
    const char *rejected = fetch->rejected[0] != 0 ? fetch->rejected : NULL;
    if (!fetch->source.provider(fetch->source.arg, rejected, fetch->token,
                                sizeof(fetch->token) - 1)) {
        /* A provider that fails leaves its message in place of the token. */
        return sr_err_set(err, SR_IO, "%.300s", fetch->token);
    }
    return SR_OK;
}

static int get_token(struct token_fetch *fetch, struct sr_err *err)
{
    SR_TRY(fetch->source.provider != NULL ? call_provider(fetch, err) : read_file(fetch, err));
    token_text_trim(fetch->token);
    if (!token_text_is_valid(fetch->token)) {
        return sr_err_set(err, SR_INVALID, "a token must have " TOKEN_TEXT_RULE);
    }
    return SR_OK;
}

static void *run_fetch(void *arg)
{
    struct token_fetch *fetch = arg;
    (void)get_token(fetch, &fetch->err);
    atomic_store(&fetch->is_done, true);
    release(fetch);
    return NULL;
}

struct token_fetch *token_fetch_start(const struct token_source *source, const char *rejected)
{
    sr_check(source->provider != NULL || source->file[0] != 0);
    struct token_fetch *fetch = sr_try_zalloc(sizeof(*fetch));
    if (fetch == NULL) {
        return NULL;
    }
    fetch->references = 2;
    fetch->source = *source;
    snprintf(fetch->rejected, sizeof(fetch->rejected), "%s", rejected);
    if (sr_thread_start(&fetch->thread, "sr-token", run_fetch, fetch) != 0) {
        /* There is no thread to release the second one. */
        fetch->references = 1;
        release(fetch);
        return NULL;
    }
    return fetch;
}

void token_fetch_free(struct token_fetch *fetch)
{
    if (fetch == NULL) {
        return;
    }
    /* The application may free the provider's argument once it has closed the client. */
    if (fetch->source.provider != NULL && !atomic_load(&fetch->is_done)) {
        pthread_join(fetch->thread, NULL);
    } else {
        pthread_detach(fetch->thread);
    }
    release(fetch);
}
