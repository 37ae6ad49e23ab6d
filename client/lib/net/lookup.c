/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a lookup on a detached thread, because getaddrinfo can neither be polled nor canceled.
 *
 * Invariants:
 * 1. The thread and the endpoint each hold a reference, so closing a client never waits for a name
 *    server. The thread has copies of its inputs, and never touches the client.
 * 2. The results belong to the thread until it sets `is_done`, and it signals `fd` only after that.
 * 3. The thread does not use OpenSSL, which may already be cleaned up when the process exits.
 */
#include "client/lib/net/lookup.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/thread.h"

void lookup_release(struct lookup *lookup)
{
    int references = atomic_fetch_sub(&lookup->references, 1);
    sr_check(references > 0);
    if (references > 1) {
        return;
    }
    if (lookup->found != NULL) {
        freeaddrinfo(lookup->found);
    }
    pem_files_close(&lookup->files);
    close(lookup->fd);
    sr_free(lookup);
}

static void *run_lookup(void *arg)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct lookup *lookup = arg;
    lookup->error = getaddrinfo(lookup->address.host, lookup->address.port, &hints, &lookup->found);
    if (!lookup->address.is_plain) {
        (void)pem_files_read(&lookup->paths, &lookup->files, &lookup->files_err);
    }
    atomic_store(&lookup->is_done, true);
    (void)eventfd_write(lookup->fd, 1);
    lookup_release(lookup);
    return NULL;
}

struct lookup *lookup_start(const struct address *address, const struct pem_paths *paths)
{
    struct lookup *lookup = sr_try_zalloc(sizeof(*lookup));
    if (lookup == NULL) {
        errno = ENOMEM;
        return NULL;
    }
    lookup->references = 2;
    lookup->address = *address;
    lookup->paths = *paths;
    lookup->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (lookup->fd < 0) {
        sr_free(lookup);
        return NULL;
    }
    pthread_t thread;
    int error = sr_thread_start(&thread, "sr-lookup", run_lookup, lookup);
    if (error != 0) {
        /* There is no thread to release the second one. */
        lookup->references = 1;
        lookup_release(lookup);
        errno = error;
        return NULL;
    }
    pthread_detach(thread);
    return lookup;
}
