/* SPDX-License-Identifier: Apache-2.0
 *
 * What may block before a connection: resolving the host, and reading the PEM files. A thread does
 * it that knows nothing of the client. So nobody ever has to wait for a name server that hangs.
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

/* NULL: errno says what is lacking. */
struct lookup *lookup_start(const struct address *address, const struct pem_paths *paths);
/* Give it up, whether it is done or not. */
void lookup_release(struct lookup *lookup);

#endif
