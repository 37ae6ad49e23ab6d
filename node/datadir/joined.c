/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/joined, which stores the cluster's response to this node's join request.
 *
 * An initial member derives its IDs from the configuration, but a later one gets them from the
 * cluster. At each start, they are copied into the configuration together with the peers of that
 * time, so the rest of the node treats both kinds alike. The response comes from a peer or from the
 * disk, so it is validated in both cases, and sr_joined_apply relies on that.
 */
#include "node/datadir/joined.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "node/datadir/message_file.h"
#include "proto/lineage.h"
#include "proto/member.h"

int sr_joined_check(const Strongroom__JoinReply *joined, struct sr_err *err)
{
    if (joined == NULL || joined->cluster_id == 0 || joined->member_id == 0 ||
        joined->membership == NULL || joined->membership->n_members > SR_MEMBERS_MAX ||
        sr_cluster_member(joined->membership, joined->member_id) == NULL ||
        !sr_lineage_is_valid(joined->membership->lineage)) {
        return sr_err_set(err, SR_INVALID, "join response has no identity");
    }
    for (size_t i = 0; i < joined->membership->n_members; i++) {
        const Strongroom__MemberInfo *member = joined->membership->members[i];
        /* Another member may be a slot without a name, which no node has claimed. This one may
         * not. */
        if (!sr_is_member(member, member->id != joined->member_id)) {
            return sr_err_set(err, SR_INVALID,
                              "join response in which member %016" PRIx64 " is malformed",
                              member->id);
        }
    }
    return SR_OK;
}

/* ---- The file ---- */

static bool is_valid(const ProtobufCMessage *message)
{
    return sr_joined_check((const Strongroom__JoinReply *)message, NULL) == SR_OK;
}

int sr_joined_read(const char *dir, Strongroom__JoinReply **ret, struct sr_err *err)
{
    return sr_message_file_read(dir, SR_FILE_JOINED, &strongroom__join_reply__descriptor, is_valid,
                                ret, err);
}

int sr_joined_write(const char *dir, const Strongroom__JoinReply *joined, struct sr_err *err)
{
    /* A join precedes the first opening of the data directory. */
    if (mkdir(dir, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create directory %s", dir);
    }
    return sr_message_file_write(dir, SR_FILE_JOINED, &joined->base, err);
}

/* ---- Into the configuration ---- */

static void copy_member(struct sr_config_member *to, const Strongroom__MemberInfo *from)
{
    to->id = from->id;
    to->name = sr_strdup(from->name);
    to->zone = sr_strdup(from->zone);
    to->region = from->region[0] == 0 ? NULL : sr_strdup(from->region);
    to->standby = from->standby;
    to->peer_address = sr_strdup(from->peer_address);
    to->client_urls_count = (unsigned)from->n_client_urls;
    to->client_urls = sr_calloc(from->n_client_urls + 1, sizeof(char *));
    for (size_t i = 0; i < from->n_client_urls; i++) {
        to->client_urls[i] = sr_strdup(from->client_urls[i]);
    }
}

int sr_joined_apply(struct sr_config *config, const Strongroom__JoinReply *joined,
                    struct sr_err *err)
{
    const struct sr_config_member *own = sr_config_self(config);
    /* Otherwise a wrong data_dir would make this node act under another member's ID. */
    if (strcmp(sr_cluster_member(joined->membership, joined->member_id)->name, config->name) != 0) {
        return sr_err_set(err, SR_REJECTED,
                          "data_dir %s has joined its cluster as member \"%.64s\", not as \"%s\"",
                          config->data_dir,
                          sr_cluster_member(joined->membership, joined->member_id)->name,
                          config->name);
    }
    size_t count = joined->membership->n_members;
    struct sr_config_member *members = sr_calloc(count, sizeof(*members));
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const Strongroom__MemberInfo *from = joined->membership->members[i];
        /* No node has joined in this slot yet. It has no name, which a configured member must have.
         * Position 0 is left for this node. */
        bool is_vacant = *from->name == 0;
        if (from->id != joined->member_id && !is_vacant) {
            copy_member(&members[++kept], from);
        }
    }
    members[0] = *own; /* from the configuration: its addresses may have changed since */
    members[0].id = joined->member_id;
    /* The role is the cluster's choice. */
    members[0].standby = sr_cluster_member(joined->membership, joined->member_id)->standby;
    sr_config_set_members(config, members, (unsigned)(kept + 1));
    config->cluster.id = joined->cluster_id;
    config->cluster.joined = true;
    /* Only a running member states the policy's epoch. A command can write the file with a
     * membership that the cluster never has. */
    config->cluster.joined_membership_epoch =
        joined->policy_epoch != 0 ? joined->membership->epoch : 0;
    config->cluster.joined_policy_epoch = joined->policy_epoch;
    return SR_OK;
}
