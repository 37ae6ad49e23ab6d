/* SPDX-License-Identifier: Apache-2.0
 *
 * What the fuzzers of the client port and of the console port share.
 */
#ifndef SR_TESTS_FUZZ_SERVER_CONNECTION_H
#define SR_TESTS_FUZZ_SERVER_CONNECTION_H

#include "node/rpc/console.h"

struct fuzz_port {
    const struct sr_rpc_console_options *console; /* NULL: the client port */
    /* Sees each call that reaches the service, and aborts if it should not have. May be NULL. */
    void (*check_call)(const struct sr_call *call);
};

/* Opens a connection to @fuzzed, sends it @data, closes it, and checks that nothing is left. The
 * first byte is not sent: it selects the protocol, the size of each read, and whether the client
 * stops reading or the server drains. Each call must pass the same @fuzzed, on the same thread. */
void fuzz_server_connection(const struct fuzz_port *fuzzed, const uint8_t *data, size_t size);

#endif
