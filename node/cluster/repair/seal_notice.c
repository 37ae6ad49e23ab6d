/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends a SealNotice. The node's database is locked away, so it finds the members as a corrupt node
 * does, in DIR/repair-peers. A node that is sealed while it waits with an empty disk has only its
 * configuration.
 *
 * The certificate is the only proof. The notice merely takes a permission away from its own member,
 * which gets it back as soon as it runs.
 */
#include "node/cluster/repair/seal_notice.h"

#include <string.h>

#include "node/datadir/datadir.h"
#include "node/datadir/repair/peers.h"
#include "node/peer/bulk.h"
#include "proto/level.h"
#include "proto/message.h"

#define CONNECT_MS 2000

struct notifier {
    const struct sr_config *config;
    const struct sr_tls_files *tls;
    Strongroom__SealNotice notice;
    bool is_delivered;
    struct sr_err failure; /* of the last attempt; status SR_OK: there was none */
};

/* @name is NULL if the member's certificate must be valid for the host of @address. */
static int exchange(struct notifier *notifier, const char *name, const char *address,
                    struct sr_err *err)
{
    static const atomic_bool never_stops; /* the sealed process ends this one with a signal */
    struct sr_bulk_options options = {.target_name = name,
                                      .address = address,
                                      .purpose = STRONGROOM__HELLO__PURPOSE__JOIN,
                                      .feature_level = notifier->config->cluster.max_feature_level,
                                      .connect_ms = CONNECT_MS,
                                      .tls = notifier->tls,
                                      .stop = &never_stops};
    SR_AUTO_PTR(sr_bulk_close) struct sr_bulk *bulk = NULL;
    struct sr_frame frame;
    SR_TRY(sr_bulk_connect(&options, &bulk, err));
    if (sr_bulk_hello(bulk)->feature_level < SR_LEVEL_REPAIRS) {
        return SR_OK; /* with this member, the cluster has no repair keys */
    }
    Strongroom__Envelope envelope = SR_ENVELOPE(SEAL_NOTICE, seal_notice, &notifier->notice);
    SR_TRY(sr_bulk_send(bulk, &envelope, (struct sr_bytes){NULL, 0}, err));
    SR_TRY(sr_bulk_receive(bulk, &frame, err));
    if (frame.envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_JOIN_REPLY) {
        return sr_err_set(err, SR_INVALID, "unexpected reply to the notice of a seal");
    }
    const char *rejection = frame.envelope->join_reply->rejection;
    return rejection[0] == '\0' ? SR_OK : sr_err_set(err, SR_AGAIN, "%.250s", rejection);
}

static void notify(struct notifier *notifier, const char *name, const char *address)
{
    if (notifier->is_delivered || (name != NULL && strcmp(name, notifier->config->name) == 0)) {
        return;
    }
    if (name != NULL) {
        address = sr_config_peer_address(notifier->config, name, address);
    }
    notifier->is_delivered = exchange(notifier, name, address, &notifier->failure) == SR_OK;
}

static void notify_configured(struct notifier *notifier)
{
    const struct sr_config *config = notifier->config;
    for (unsigned i = 0; config->cluster.join != NULL && i < config->cluster.join->peers_count;
         i++) {
        notify(notifier, NULL, config->cluster.join->peers[i]);
    }
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        notify(notifier, config->cluster.members[i].name, config->cluster.members[i].peer_address);
    }
}

int sr_seal_notice_send(const struct sr_config *config, const struct sr_tls_files *tls,
                        struct sr_err *err)
{
    struct notifier notifier = {
        .config = config, .tls = tls, .notice = STRONGROOM__SEAL_NOTICE__INIT};
    SR_AUTO_PTR(sr_message_free) Strongroom__RepairPeersFile *file = NULL;
    uint64_t cluster_id = 0;
    uint64_t member_id = 0;
    notifier.notice.name = config->name;
    if (sr_datadir_identity(config->data_dir, &cluster_id, &member_id, err) == SR_OK) {
        notifier.notice.member_id = member_id;
    }
    if (sr_repair_peers_read(config->data_dir, &file, err) != SR_OK) {
        notify_configured(&notifier);
    }
    for (size_t i = 0; file != NULL && i < file->n_peers && i < SR_MEMBERS_MAX; i++) {
        notify(&notifier, file->peers[i]->name, file->peers[i]->address);
    }
    if (notifier.is_delivered || (file != NULL && file->n_peers == 0)) {
        return SR_OK;
    }
    return notifier.failure.status != SR_OK
               ? sr_err_set(err, SR_AGAIN, "%s", notifier.failure.text)
               : sr_err_set(err, SR_NOT_FOUND, "no other member is known");
}
