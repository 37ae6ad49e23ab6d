/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores DIR/lineage as a message file.
 */
#include "node/datadir/lineage_file.h"

#include "base/buf.h"
#include "base/check.h"
#include "node/datadir/message_file.h"
#include "proto/lineage.h"

#define NAME "lineage"

static bool is_valid(const ProtobufCMessage *message)
{
    const Strongroom__V1__LineageFile *file = (const Strongroom__V1__LineageFile *)message;
    return sr_lineage_is_valid(file->lineage) && sr_lineage_is_valid(file->successor) &&
           (file->proposal == NULL || sr_promotion_is_valid(file->proposal)) &&
           (file->accepted == NULL || sr_promotion_is_valid(file->accepted));
}

int sr_lineage_file_read(const char *dir, Strongroom__V1__LineageFile **ret, struct sr_err *err)
{
    ProtobufCMessage *message = NULL;
    int status = sr_message_file_read(dir, NAME, &strongroom__v1__lineage_file__descriptor,
                                      is_valid, &message, err);
    if (status == SR_NOT_FOUND) {
        *ret = strongroom__v1__lineage_file__unpack(NULL, 0, NULL);
        return SR_OK;
    }
    *ret = (Strongroom__V1__LineageFile *)message;
    return status;
}

void sr_lineage_file_free(Strongroom__V1__LineageFile *file)
{
    if (file != NULL) {
        strongroom__v1__lineage_file__free_unpacked(file, NULL);
    }
}

Strongroom__V1__LineageFile *sr_lineage_file_copy(const Strongroom__V1__LineageFile *file)
{
    struct sr_buf packed = {0};
    size_t size = strongroom__v1__lineage_file__get_packed_size(file);
    (void)strongroom__v1__lineage_file__pack(file, sr_buf_extend(&packed, size));
    Strongroom__V1__LineageFile *copy =
        strongroom__v1__lineage_file__unpack(NULL, size, packed.data);
    sr_check(copy != NULL);
    sr_buf_close(&packed);
    return copy;
}

int sr_lineage_file_write(const char *dir, const Strongroom__V1__LineageFile *file,
                          struct sr_err *err)
{
    return sr_message_file_write(dir, NAME, &file->base, err);
}
