/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the reader of PROXY headers. An input is the start of a connection. The result must not
 * depend on how it is divided into reads.
 */
#include <string.h>

#include "base/check.h"
#include "node/net/proxy/proxy_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sr_proxy_header whole = {0};
    struct sr_bytes rest = {data, size};
    enum sr_proxy_result result = sr_proxy_header_read(&whole, &rest);
    sr_check(whole.size + rest.size == size && (result != SR_PROXY_INCOMPLETE || rest.size == 0));
    sr_check(result == SR_PROXY_COMPLETE ? sr_proxy_header_begins((struct sr_bytes){data, size})
                                         : whole.source.ss_family == AF_UNSPEC);

    struct sr_proxy_header parts = {0};
    enum sr_proxy_result last = SR_PROXY_INCOMPLETE;
    for (size_t i = 0; i < size && last == SR_PROXY_INCOMPLETE; i++) {
        last = sr_proxy_header_read(&parts, &(struct sr_bytes){data + i, 1});
    }
    sr_check(last == result && parts.size == whole.size);
    sr_check(memcmp(&parts.source, &whole.source, sizeof(whole.source)) == 0);
    return 0;
}
