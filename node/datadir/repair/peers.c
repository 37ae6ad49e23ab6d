/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the peers of a member as a RepairPeersFile (proto/peer.proto).
 */
#include "node/datadir/repair/peers.h"

#include <errno.h>
#include <unistd.h>

#include "base/file.h"
#include "node/datadir/message_file.h"
#include "proto/file_names.h"
#include "proto/limits.h"
#include "proto/message.h"

int sr_repair_peers_write(const char *dir, const Strongroom__Membership *membership, uint64_t self,
                          bool is_repairable, struct sr_err *err)
{
    Strongroom__PeerAddress peers[SR_MEMBERS_MAX];
    Strongroom__PeerAddress *pointers[SR_MEMBERS_MAX];
    Strongroom__RepairPeersFile file = STRONGROOM__REPAIR_PEERS_FILE__INIT;
    file.peers = pointers;
    file.is_repairable = is_repairable;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (member->id != self && member->feature_level > 0) {
            strongroom__peer_address__init(&peers[i]);
            peers[i].name = member->name;
            peers[i].address = member->peer_address;
            pointers[file.n_peers++] = &peers[i];
        }
    }
    /* A corrupt file makes a node wait for a repair, which a single member can never get. */
    if (membership->n_members == 1) {
        return unlink(SR_PATH(dir, SR_FILE_REPAIR_PEERS)) == 0 || errno == ENOENT
                   ? SR_OK
                   : sr_err_errno(err, SR_IO, errno, "remove %s", SR_FILE_REPAIR_PEERS);
    }
    return sr_message_file_write(dir, SR_FILE_REPAIR_PEERS, &file.base, err);
}

int sr_repair_peers_read(const char *dir, Strongroom__RepairPeersFile **ret, struct sr_err *err)
{
    return sr_message_file_read(dir, SR_FILE_REPAIR_PEERS,
                                &strongroom__repair_peers_file__descriptor, NULL, ret, err);
}

bool sr_repair_is_expected(const char *dir)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__RepairPeersFile *file = NULL;
    int status = sr_repair_peers_read(dir, &file, &(struct sr_err){0});
    /* The fault that calls for a repair may have hit this file too. The members then decide. */
    return status == SR_OK ? file->is_repairable : status == SR_CORRUPT;
}
