/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares clocks by probing the other members, whose responses include their time. A node that has
 * not joined yet probes cluster.join.peers.
 */
#include "node/daemon/clock_check.h"

#include <inttypes.h>
#include <sys/timex.h>

#include "base/log.h"
#include "node/admin/port_tls.h"
#include "node/peer/bulk.h"

#define OFFSET_MS_MAX 1000 /* etcd uses the same threshold */
#define CONNECT_MS    3000

struct tally {
    unsigned agree;
    unsigned differ;
};

static void compare_with(const struct sr_bulk_options *probe, struct tally *tally)
{
    struct sr_err err = {0};
    struct sr_bulk *bulk = NULL;
    int64_t offset_ms = 0;
    if (sr_bulk_connect(probe, &bulk, &err) != SR_OK || !sr_bulk_clock_offset(bulk, &offset_ms)) {
        sr_log(SR_LOG_INFO, "check", "failed to compare clocks", "address=%s reason=\"%s\"",
               probe->address, bulk == NULL ? err.text : "the member did not report its time");
    } else if (imaxabs(offset_ms) > OFFSET_MS_MAX) {
        sr_log(SR_LOG_WARN, "check", "clock check failed",
               "reason=\"this clock is %.1f s %s that of %s: run an NTP client on both\"",
               (double)imaxabs(offset_ms) / 1000, offset_ms > 0 ? "ahead of" : "behind",
               probe->address);
        tally->differ++;
    } else {
        tally->agree++;
    }
    sr_bulk_close(bulk);
}

bool sr_clock_check(const struct sr_config *config)
{
    static const atomic_bool never;
    struct sr_tls_files tls = sr_port_tls_files(config, SR_PORT_PEER);
    struct sr_bulk_options probe = {.purpose = STRONGROOM__HELLO__PURPOSE__PROBE,
                                    .feature_level = config->cluster.max_feature_level,
                                    .connect_ms = CONNECT_MS,
                                    .tls = &tls,
                                    .stop = &never};
    struct tally tally = {0};
    const struct sr_config_join *join = config->cluster.joined ? NULL : config->cluster.join;
    for (unsigned i = 0; join != NULL && i < join->peers_count; i++) {
        probe.address = join->peers[i];
        compare_with(&probe, &tally);
    }
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        if (member != sr_config_self(config) && *member->name != 0) {
            probe.address = sr_config_peer_address(config, member->name, member->peer_address);
            probe.target_name = member->name;
            compare_with(&probe, &tally);
        }
    }
    if (adjtimex(&(struct timex){0}) == TIME_ERROR) {
        sr_log(SR_LOG_WARN, "check", "clock check failed",
               "reason=\"the clock is not synchronized: run an NTP client\"");
    }
    return tally.differ == 0 || tally.agree > 0;
}
