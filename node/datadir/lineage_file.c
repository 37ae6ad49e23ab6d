/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores DIR/lineage as a message with a checksum. The file lists the promotions of standbys that
 * led to this cluster, the node's promises in one that is being decided, and any cluster that has
 * replaced its own. Those arise without a leader. The replicated state gets a promotion only once
 * the new cluster has committed it, but a node needs its cluster ID before that.
 *
 * A corrupt file is an error. If it counted as empty, the node could break a promise, or serve in a
 * replaced cluster again.
 */
#include "node/datadir/lineage_file.h"

#include "node/datadir/message_file.h"
#include "proto/lineage.h"

/* The file is not authenticated, and its readers rely on these limits, such as that a promotion has
 * a first voter. A cancellation has no proposal. */
static bool is_valid(const ProtobufCMessage *message)
{
    const Strongroom__V1__LineageFile *file = (const Strongroom__V1__LineageFile *)message;
    return sr_lineage_is_valid(file->lineage) && sr_lineage_is_valid(file->successor) &&
           (file->proposal == NULL || sr_promotion_is_valid(file->proposal)) &&
           (file->accepted == NULL || sr_promotion_is_valid(file->accepted));
}

int sr_lineage_file_read(const char *dir, Strongroom__V1__LineageFile **ret, struct sr_err *err)
{
    *ret = NULL;
    int status = sr_message_file_read(
        dir, SR_FILE_LINEAGE, &strongroom__v1__lineage_file__descriptor, is_valid, ret, err);
    if (status == SR_NOT_FOUND) {
        /* Most nodes never see a promotion. Unpacking no bytes gives an empty message that is freed
         * like any other. */
        *ret = strongroom__v1__lineage_file__unpack(NULL, 0, NULL);
        return SR_OK;
    }
    return status;
}

void sr_lineage_file_free(Strongroom__V1__LineageFile *file)
{
    sr_message_free(file);
}

Strongroom__V1__LineageFile *sr_lineage_file_copy(const Strongroom__V1__LineageFile *file)
{
    return sr_message_copy(&file->base);
}

int sr_lineage_file_write(const char *dir, const Strongroom__V1__LineageFile *file,
                          struct sr_err *err)
{
    return sr_message_file_write(dir, SR_FILE_LINEAGE, &file->base, err);
}
