/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a key directly from the store of a member, for the checks at the end of a run.
 */
#include <string.h>

#include "base/check.h"
#include "proto/rejection.h"
#include "storage/state/range/range.h"
#include "tests/simulation/workload/request.h"
#include "tests/simulation/world.h"

bool clients_read_key(struct member *member, struct sr_view *view, size_t key, int64_t at_revision,
                      struct found *ret)
{
    char name[8];
    struct sr_buf body = {0};
    struct sr_err err = {0};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    memcpy(name, history_key(key), 3);
    request.key = (ProtobufCBinaryData){2, (uint8_t *)name};
    request.revision = at_revision;
    struct sr_range *range = sr_range_new(&request);
    int status = sr_range_step(range, view, 1000, &err);
    if (status == SR_OK) {
        sr_range_pack(range, &body);
        Etcdserverpb__RangeResponse *response =
            etcdserverpb__range_response__unpack(NULL, body.size, body.data);
        sr_check(response != NULL && response->n_kvs <= 1);
        *ret = request_found(response->n_kvs == 0 ? NULL : response->kvs[0]);
        etcdserverpb__range_response__free_unpacked(response, NULL);
    } else if (sr_rejection(status, &err) != SR_API_COMPACTED) {
        world_violate(member->world, "member %zu failed to read: status %d, error %d, %.200s",
                      member->at + 1, status, (int)sr_rejection(status, &err), err.text);
    }
    sr_range_free(range);
    sr_buf_close(&body);
    return status == SR_OK;
}
