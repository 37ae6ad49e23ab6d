/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds two nodes that run as one member: somebody cloned a machine, with its data directory. Each
 * of them takes the place of the other's connection here, again and again.
 *
 * The first half of a session's number is drawn by each process when it starts. So a restarted node
 * comes with a new number, and the old number never comes back. When an old number does come back,
 * both processes run:
 *
 *   a  b        b may be a after a restart
 *   a  b  a     both run: a was here first and stays, b is refused while a is connected
 *
 * The one that was here first is mostly the original.
 */
#include "base/log.h"
#include "node/peer/peers_internal.h"

static void log_duplicate(const struct member *member, const char *kept, const char *rejected)
{
    sr_log(SR_LOG_ERROR, "peer", "two nodes run as one member: was its machine cloned?",
           "member=%s kept=%s refused=%s hint=\"stop the clone at once: it has the same "
           "identity, and votes a second time\"",
           member->name, kept, rejected);
}

bool duplicate_reject(struct member *member, const Strongroom__Hello *hello, const char *address,
                      struct rejection *rejection)
{
    uint32_t process = (uint32_t)(hello->session >> 32);
    struct duplicate *duplicate = &member->duplicate;
    if (process == duplicate->process) {
        return false;
    }
    if (process == duplicate->rejected && member->current != NULL) {
        link_reject(rejection, STRONGROOM__HELLO__REJECTION__SUPERSEDED,
                    "another node runs as member %s, too: one of the two machines is a clone and "
                    "has to be stopped",
                    member->name);
        return true;
    }
    if (process == duplicate->previous) {
        const char *other =
            member->current == NULL ? "?" : sr_stream_peer_address(member->current->stream);
        log_duplicate(member, address, other);
        duplicate->rejected = duplicate->process;
    }
    duplicate->previous = duplicate->process;
    duplicate->process = process;
    return false;
}
