/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the failover status of every member that any reachable member knows of.
 *
 * `strongroom takeover promote` runs when there is no leader, and so no authoritative list of
 * members. A standby that it overlooked could have the latest writes. So a survey calls each member
 * directly, and adds all members that the responses name.
 *
 * Call survey_open, then survey_run before each step, and finally survey_close. The functions
 * block, and one thread must call them all.
 */
#ifndef SR_CLI_CLUSTER_SURVEY_H
#define SR_CLI_CLUSTER_SURVEY_H

#include <pthread.h>

#include "cli/rpc/remote.h"
#include "node/failover/plan.h"
#include "proto/member.h"

/* A lost region does not respond at all, and the first survey waits this long for it. */
#define SURVEY_TIMEOUT_MS 1500

struct survey_peer {
    uint64_t id;
    char name[SR_NAME_BYTES_MAX + 1];
    /* It is a standby, or a member of the promoted region. Such a member is called in every survey,
     * because it restarts during the promotion. */
    bool is_standby;
    /* It is another member, and has failed once. It is not called again, because a lost region
     * would delay each survey by the timeout. */
    bool is_skipped;
    bool was_sent_attach; /* the survey's user has sent it an Attach, with whatever result */
    struct sr_remote remote;
    const sr_failover_status *status; /* NULL: no response in the last survey; see err */
    struct sr_err err;
    /* When its connection was last replaced, by the monotonic clock. */
    uint64_t connected_ns;
    pthread_t thread;
};

struct survey {
    const struct sr_remote *remote;
    const char *region;
    uint64_t start_ns;
    struct survey_peer peers[SR_SURVEY_MAX];
    size_t count;
    struct sr_failover_survey result; /* valid until the next survey_run */
};

/* Call a method of strongroom.v1.Failover. They return the validated status in the arena of
 * @remote, or NULL with @err set. */
const sr_failover_status *survey_call(struct sr_remote *remote, enum sr_method_id method,
                                      const ProtobufCMessage *request, struct sr_err *err);
const sr_failover_status *survey_status(struct sr_remote *remote, struct sr_err *err);

/* Starts from @first, the last response of @remote, and calls the other endpoints of @remote, whose
 * members @first may not know. The caller must have zeroed @survey, which borrows @remote and
 * @region. */
void survey_open(struct survey *survey, const struct sr_remote *remote,
                 const sr_failover_status *first, const char *region);
/* Calls the members, and sets the result. The calls run in parallel, so that the timeouts of a lost
 * region do not add up. A member that fails is omitted, and its peer has the error. */
void survey_run(struct survey *survey);
/* Returns the member @id, or NULL. */
struct survey_peer *survey_peer(struct survey *survey, uint64_t id);
/* Prints a warning, which ends with @consequence, for each standby that did not respond. */
void survey_warn_of_missing(const struct survey *survey, const char *consequence);
void survey_close(struct survey *survey);

#endif
