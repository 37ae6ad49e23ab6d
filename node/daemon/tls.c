/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the TLS bundles of a node's ports. A node that restarts within its process keeps its
 * bundles, because the files may hold what a reload has rejected. Also exchanges revocations with
 * the cluster (decision 0159).
 */
#include <string.h>

#include "base/check.h"
#include "node/cluster/policy/task.h"
#include "node/daemon/node_internal.h"
#include "node/datadir/joined.h"
#include "node/net/tls_identity.h"
#include "node/net/tls_revoked.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/policy_state.h"

static struct sr_tls_bundle *kept[SR_PORT_COUNT]; /* from one node to the next */

/* Only the client port gets them. Otherwise one administrator could disconnect all members, or the
 * monitoring that would report it. Returns whether they have changed. */
static bool load_identities(struct sr_node *node, const Strongroom__V1__PolicyState *state)
{
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    sr_check(sr_policy_unpack(state->settings, state->n_settings, &policy, &(struct sr_err){0}) ==
             SR_OK);
    return sr_tls_port_set_identities(sr_certificates_port(node->certificates, SR_PORT_CLIENT),
                                      sr_identities_rules(&policy, state));
}

/* Gives the ports the @count revocations @ids. Returns whether they have changed. */
static bool set_revoked(struct sr_node *node, const uint64_t *ids, size_t count)
{
    bool has_changed = false;
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        struct sr_tls_port *port = sr_certificates_port(node->certificates, i);
        has_changed |= port != NULL && sr_tls_port_set_revoked(port, ids, count);
    }
    if (has_changed) {
        sr_log(SR_LOG_INFO, "certificates", "following the cluster's revocations", "count=%zu",
               count);
    }
    return has_changed;
}

/* The state of a node that catches up lacks recent revocations, so it would follow a thief with a
 * member's old certificate. It can also have one that was withdrawn since, and that would keep the
 * node from reaching the leader. */
static int load_joined_revocations(struct sr_node *node, struct sr_err *err)
{
    SR_AUTO_PTR(sr_message_free) Strongroom__JoinReply *joined = NULL;
    SR_TRY(sr_joined_read(node->config->data_dir, &joined, err));
    (void)set_revoked(node, joined->revoked, joined->n_revoked);
    return SR_OK;
}

/* Gives the ports the revocations in the node's state. Returns whether they have changed. */
static bool load_revocations(struct sr_node *node)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    bool has_changed = state->epoch != node->revocations_epoch &&
                       set_revoked(node, state->revoked, state->n_revoked);
    if (state->epoch != node->revocations_epoch && state->version > 0) {
        has_changed |= load_identities(node, state);
    }
    node->revocations_epoch = state->epoch;
    return has_changed;
}

/* A list that revokes this member is likely a mistake that affects the other members too. */
static bool may_replicate(struct sr_node *node, struct sr_tls_port *port)
{
    size_t count = port != NULL ? sr_tls_port_listed(port) : 0;
    struct sr_tls_bundle *own =
        sr_tls_port_get(sr_certificates_port(node->certificates, SR_PORT_PEER));
    bool may = count > 0 && count <= SR_REVOKED_PER_PORT_MAX && !sr_tls_port_revokes(port, own);
    sr_tls_bundle_free(own);
    return may;
}

/* Proposes some of the entries of the node's lists that its state lacks. */
static void propose_revocations(struct sr_node *node)
{
    uint64_t ids[SR_REVOKED_PER_COMMAND_MAX];
    size_t count = 0;
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    if (info.leader == 0 || info.role != SR_ROLE_VOTER) {
        return;
    }
    for (enum sr_port i = 0; count == 0 && i < SR_PORT_COUNT; i++) {
        struct sr_tls_port *port = sr_certificates_port(node->certificates, i);
        if (may_replicate(node, port)) {
            count = sr_tls_port_unreplicated(port, ids, SR_REVOKED_PER_COMMAND_MAX);
        }
    }
    if (count > 0) {
        sr_policy_propose_revocations(
            node->proposer, atomic_load(&node->shared_config)->name, ids,
            count < SR_REVOKED_PER_COMMAND_MAX ? count : SR_REVOKED_PER_COMMAND_MAX);
    }
}

void sr_node_sync_revocations(struct sr_node *node)
{
    bool has_changed = load_revocations(node);
    propose_revocations(node);
    if (load_revocations(node) || has_changed) { /* after a crash, it must not start without them */
        sr_consensus_flush(node->consensus, sr_store_applied_index(node->store));
    }
}

void sr_node_configure_tls(struct sr_node *node)
{
    sr_tls_port_set_optional(sr_certificates_port(node->certificates, SR_PORT_CLIENT),
                             node->config->policy.auth.client_certificate_optional);
}

/* All nodes often share this certificate, so one faulty renewal must not keep them from starting.
 * The restart check reports the fault. */
static void load_console_certificate(const struct sr_config *config)
{
    struct sr_tls_files files = sr_port_tls_files(config, SR_PORT_CONSOLE);
    struct sr_err err = {0};
    if (sr_port_has_tls_files(config, SR_PORT_CONSOLE) &&
        sr_tls_bundle_load(&files, &kept[SR_PORT_CONSOLE], &err) != SR_OK) {
        sr_log(SR_LOG_ERROR, "certificates", "the console presents the client port's certificate",
               "reason=\"%s\" hint=\"correct console.certificate, and restart the node\"",
               err.text);
    }
}

int sr_node_open_tls(struct sr_node *node, struct sr_err *err)
{
    if (kept[SR_PORT_CLIENT] == NULL) {
        SR_TRY(sr_port_tls_load(node->config, kept, err));
        load_console_certificate(node->config);
    }
    node->certificates = sr_certificates_new(kept);
    memset(kept, 0, sizeof(kept));
    /* Until the state has a policy, the administrators are those of the initial one. */
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    (void)sr_tls_port_set_identities(sr_certificates_port(node->certificates, SR_PORT_CLIENT),
                                     sr_identities_rules(&node->config->policy, state));
    if (node->config->cluster.joined && !sr_store_has_applied_join(node->store)) {
        SR_TRY(load_joined_revocations(node, err));
    } else {
        (void)load_revocations(node);
    }
    sr_node_configure_tls(node);
    return SR_OK;
}

void sr_node_close_tls(struct sr_node *node)
{
    for (enum sr_port i = 0; node->certificates != NULL && i < SR_PORT_COUNT; i++) {
        struct sr_tls_port *port = sr_certificates_port(node->certificates, i);
        kept[i] = port == NULL ? NULL : sr_tls_port_get(port);
    }
    sr_certificates_free(node->certificates);
}

static void put_field(struct sr_buf *text, const char *name, const char *value)
{
    sr_buf_append(text, name, strlen(name));
    sr_buf_append(text, value, strlen(value));
}

static void audit_bundle(void *node, enum sr_port port, const struct sr_tls_bundle *bundle)
{
    Strongroom__V1__TlsPort what = STRONGROOM__V1__TLS_PORT__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SIZE_MAX / 2);
    sr_tls_bundle_describe(bundle, &arena, &what);
    put_field(&text, "port=", sr_port_name(port));
    put_field(&text, " certificate=", what.chain[0]->sha256);
    for (size_t i = 0; i < what.n_revocation_lists; i++) {
        put_field(&text, " crl=", what.revocation_lists[i]->sha256);
    }
    for (size_t i = 0; i < what.n_cas; i++) {
        put_field(&text, " ca=", what.cas[i]->sha256);
    }
    sr_buf_append(&text, "", 1);
    sr_node_audit(node, "node.certificates", (const char *)text.data);
}

void sr_node_watch_tls(struct sr_node *node)
{
    struct sr_certificates_owner owner = {.on_reloaded = audit_bundle, .arg = node};
    sr_certificates_start(node->certificates, &owner);
}
