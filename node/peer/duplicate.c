/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects two processes that run as the same member, which happens when a machine is cloned with
 * its data directory. Their connections then keep replacing each other.
 *
 * Each process generates the first half of its session IDs randomly at startup. A restarted node
 * has a new value, and its old one never returns. If an old value does return, both processes are
 * running:
 *
 *   a  b        b may be a after a restart
 *   a  b  a     both are running: a came first and is kept; b is rejected while a is connected
 *
 * The one that came first is usually the original.
 */
#include "base/log.h"
#include "node/peer/peers_internal.h"

static void log_duplicate(const struct member *member, const char *kept, const char *rejected)
{
    sr_log(SR_LOG_ERROR, "peer", "duplicate member detected; the machine may have been cloned",
           "member=%s kept=%s rejected=%s hint=\"stop the clone immediately: it has the same "
           "identity and can vote twice\"",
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
                    "another node is also running as member %s; one of the two machines is a clone "
                    "and must be stopped",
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
