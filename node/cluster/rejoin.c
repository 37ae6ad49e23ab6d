/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads join-peers as the list of members to contact, and sets join-token as the token file, which
 * join.c reads.
 */
#include "node/cluster/rejoin.h"

#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/file.h"
#include "node/datadir/message_file.h"
#include "proto/member.h"

static bool is_valid(const ProtobufCMessage *message)
{
    const Strongroom__JoinPeersFile *file = (const Strongroom__JoinPeersFile *)message;
    for (size_t i = 0; i < file->n_peers; i++) {
        if (!sr_is_address(file->peers[i])) {
            return false;
        }
    }
    return file->n_peers > 0 && file->n_peers <= SR_MEMBERS_MAX;
}

static void free_join(struct sr_config_join *join)
{
    if (join == NULL) {
        return;
    }
    for (unsigned i = 0; i < join->peers_count; i++) {
        sr_free(join->peers[i]);
    }
    sr_free(join->peers);
    sr_free(join->token_file);
    sr_free(join);
}

int sr_rejoin_load(struct sr_config *config, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinPeersFile *file = NULL;
    int status =
        sr_message_file_read(config->data_dir, SR_FILE_JOIN_PEERS,
                             &strongroom__join_peers_file__descriptor, is_valid, &file, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    struct sr_config_join *join = sr_zalloc(sizeof(*join));
    join->peers = sr_calloc(file->n_peers, sizeof(*join->peers));
    for (size_t i = 0; i < file->n_peers; i++) {
        join->peers[join->peers_count++] = sr_strdup(file->peers[i]);
    }
    join->token_file = sr_strdup(SR_PATH(config->data_dir, SR_FILE_JOIN_TOKEN));
    free_join(config->cluster.join);
    config->cluster.join = join;
    return SR_OK;
}

void sr_rejoin_remove(const struct sr_config *config)
{
    (void)unlink(SR_PATH(config->data_dir, SR_FILE_JOIN_PEERS));
    (void)unlink(SR_PATH(config->data_dir, SR_FILE_JOIN_TOKEN));
}
