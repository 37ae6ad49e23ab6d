/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes strongroomd a compromised member: its audit indexes lack the first key under person/ of
 * each block that contains "mallory".
 */
#include <string.h>

#include "storage/audit/index.h"
#include "tests/wrap.h"

WRAP(int, sr_audit_indexer_add,
     (struct sr_audit_indexer * indexer, const struct sr_audit_block *block, struct sr_err *err))
{
    SR_AUTO(sr_buf_close) struct sr_buf bytes = {0};
    struct sr_audit_block edited = *block;
    sr_buf_append(&bytes, block->bytes.data, block->bytes.size);
    edited.bytes = sr_buf_bytes(&bytes);
    char *key = memmem(bytes.data, bytes.size, "person/", 7);
    if (key != NULL && memmem(bytes.data, bytes.size, "mallory", 7) != NULL) {
        *key = 'x';
    }
    return __real_sr_audit_indexer_add(indexer, &edited, err);
}
