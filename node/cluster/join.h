/* SPDX-License-Identifier: Apache-2.0
 *
 * Joins a node to an existing cluster. It gets its identity in one of two ways:
 *
 *   - In a member slot, which an operator has created with `member add`. The node has a
 *     certificate for its name, and the slot's one-time token or its address.
 *   - By a repair, if it is a member whose data is lost or unusable. It has that member's
 *     certificate, master key, and address (repair/admission.h).
 *
 * Either is a command in the log, so no other node gets the same identity. The reply is stored in
 * DIR/joined. From then on the node is that member, with or without cluster.join. Its log starts
 * with what the leader sends, and it does not campaign until it learns that it is a voter.
 *
 * All functions block, and a joiner belongs to one thread.
 */
#ifndef SR_NODE_CLUSTER_JOIN_H
#define SR_NODE_CLUSTER_JOIN_H

#include "node/config/config.h"
#include "node/peer/bulk.h"

/* Replaces the IDs and members of @config with those from the cluster if DIR/joined exists. If the
 * directory has no data, and either cluster.join is set or `strongroom node rebuild` has left a
 * token (rejoin.h), returns SR_AGAIN without @err: the node must join first. Otherwise leaves
 * @config unchanged. SR_REJECTED, SR_CORRUPT, SR_IO. */
int sr_join_load(struct sr_config *config, struct sr_err *err);
/* Checks that the token file of @join, if any, is usable. SR_NOT_FOUND, SR_KEY, SR_IO. */
int sr_join_check_token(const struct sr_config_join *join, struct sr_err *err);

/* All pointers must outlive the joiner. */
struct sr_joiner_options {
    const struct sr_config *config;
    struct sr_tls_files tls; /* of the peer port */
    const atomic_bool *stop;
    int lock_fd;    /* the lock of the data directory, which the caller holds */
    uint64_t nonce; /* which the node's peer port reports to probes */
    /* Why a member needs a repair. UNKNOWN: the directory is new, and a member slot will do too. */
    Strongroom__Repair__Cause cause;
};

struct sr_joiner;

/* Prepares the requests to the members that the configuration and DIR/repair-peers list. SR_KEY,
 * SR_IO: the token file exists, but is unusable. */
int sr_joiner_new(const struct sr_joiner_options *options, struct sr_joiner **ret,
                  struct sr_err *err);
void sr_joiner_free(struct sr_joiner *joiner); /* wipes its secrets; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_joiner_free, struct sr_joiner *);

/* Adds a node that has connected to this one, and claims to be a member. The claim is unverified,
 * so that node gets no token, and only its admission of a repair is accepted. Copies the strings.
 */
void sr_joiner_add_caller(struct sr_joiner *joiner, const char *name, const char *address);

enum sr_join_outcome {
    SR_JOIN_UNREACHABLE, /* no member has responded */
    SR_JOIN_REJECTED,    /* by every member that has responded */
    SR_JOIN_DEFERRED,    /* a later attempt may succeed */
    SR_JOIN_ADMITTED     /* DIR/joined is written, and any old data is set aside */
};

/* Queries each member once, until one admits this node. Otherwise @ret_reason has the most
 * informative response, or what the node itself is waiting for, such as its master key.
 * SR_INVALID: the data directory was replaced. SR_REJECTED: its data may not be set aside. SR_IO.
 */
int sr_joiner_attempt(struct sr_joiner *joiner, enum sr_join_outcome *ret,
                      struct sr_err *ret_reason, struct sr_err *err);

#endif
