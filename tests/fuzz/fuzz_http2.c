/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes a connection to the client port (HTTP/2 or HTTP/1.1, gRPC or JSON).
 */
#include "server_connection.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct fuzz_port client_port = {0};
    fuzz_server_connection(&client_port, data, size);
    return 0;
}
