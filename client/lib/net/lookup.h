/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs the blocking work before a connection: resolving the host and reading the PEM files. It
 * runs on a thread that is independent of the client, so a hung name server blocks no caller.
 */
#ifndef SR_CLIENT_LIB_NET_LOOKUP_H
#define SR_CLIENT_LIB_NET_LOOKUP_H

#include <netdb.h>
#include <stdatomic.h>

#include "client/lib/net/address.h"
#include "client/lib/net/credentials.h"

struct lookup {
    atomic_int references;
    struct address address;
    struct pem_paths paths;
    int fd; /* readable when it is done */
    atomic_bool is_done;
    /* Valid when it is done. */
    int error; /* of getaddrinfo */
    struct addrinfo *found;
    struct pem_files files;
    struct sr_err files_err;
};

/* Starts a lookup. Returns NULL and sets errno on failure. */
struct lookup *lookup_start(const struct address *address, const struct pem_paths *paths);
/* Releases the caller's reference, whether or not the lookup has finished. */
void lookup_release(struct lookup *lookup);

#endif
