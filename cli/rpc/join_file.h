/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a vacant member slot to the machine that is to fill it. `member add` and `member
 * replace` write this *join file* on an administrator's workstation, and `node rebuild` reads it on
 * the node. It has all that the node needs, so the command there makes no call, and needs neither
 * an administrator's key nor the current addresses in its configuration.
 *
 * The file is one JSON object. It has the slot's one-time token, and so the mode 0600.
 */
#ifndef SR_CLI_JOIN_FILE_H
#define SR_CLI_JOIN_FILE_H

#include "cli/rpc/members.h"
#include "proto/limits.h"

/* The strings belong to `json`. Initialize it to zero, and close it with join_file_close. */
struct join_file {
    json_t *json;
    const char *name; /* of the member */
    const char *token;
    const char *peers[SR_MEMBERS_MAX]; /* the peer addresses of the other members, as host:port */
    size_t peer_count;
    uint64_t cluster_id; /* 0: unknown */
    uint64_t epoch;      /* of the membership, just before the slot was added */
};

/* Describes the slot that @added reports. @members is the membership from before, in which a member
 * of the same name is ignored. SR_INVALID: no other member has started. */
int join_file_make(const Members *members, const Strongroom__V1__MemberAddResponse *added,
                   struct join_file *ret, struct sr_err *err);
/* Whether the cluster continues @cluster_id through promotions of standbys. */
bool join_file_has_predecessor(const struct join_file *file, uint64_t cluster_id);
/* Creates @path. SR_EXISTS, SR_IO, SR_NO_SPACE. */
int join_file_write(const struct join_file *file, const char *path, struct sr_err *err);
/* SR_INVALID: @path is unreadable, or is no join file. */
int join_file_read(const char *path, struct join_file *ret, struct sr_err *err);
void join_file_close(struct join_file *file);

#endif
