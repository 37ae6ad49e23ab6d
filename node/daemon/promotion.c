/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the running node's part in a takeover, which replaces its cluster by a new one, the
 * successor. The file has two jobs.
 *
 * On a standby, it executes the steps of `strongroom takeover promote` (decision 0138).
 * node/failover/acceptor.h has the rules, and this file provides the certificates, the disk, and
 * consensus. A standby first detaches, which means that it ignores its leader, so that its log no
 * longer changes. The most advanced one, the source, also reads the backup targets for changes of
 * access that the standbys have missed.
 *
 * On any member, it verifies a successor that a peer or a backup target reports. That can stop the
 * node for good, so it needs an operator's signature, or the reports of a majority of the standbys
 * (decision 0139).
 *
 * Both jobs end by recording the successor in DIR/lineage. The next start does the rest, while
 * consensus is stopped (node/failover/startup.h).
 *
 * Separate mutexes keep slow work from delaying other calls. failover_mutex serializes the changes
 * of DIR/lineage, and is held during their I/O. lineage_mutex guards only the copy in memory, so
 * that its readers never wait for the disk. The mutex of a struct sr_backup_read is held while the
 * targets are read. later_access_mutex guards what those reads have found, so that a step that
 * needs no read never waits for one.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/daemon/node_internal.h"
#include "node/failover/acceptor.h"
#include "node/failover/startup.h"
#include "node/net/tls_signature.h"
#include "proto/generation.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/state/cluster/cluster.h"

/* If the disk takes longer, the step fails with SR_AGAIN, and the node follows its leader again. */
#define DETACH_TIMEOUT_MS 10000
#define POLL_MS           5
/* For how long check_backups can reuse the last read of the targets. That is usually long enough
 * for an operator to consent to the losses. After that, a call waits for another read. */
#define BACKUP_READ_AGE_MS_MAX 60000

/* ---- Signatures ---- */

/* Which members report a successor. Certificates and CAs change while an old machine is away, and
 * it must still stop when it returns. So the reports of members can replace a part of the
 * verification (decision 0139). */
enum confirmation {
    UNCONFIRMED,
    BY_ONE,     /* a voter, or the only standby: the signer may have been revoked */
    BY_MAJORITY /* of two or more standbys, which could stop the cluster anyway */
};

/* The argument of check_signature. */
struct verification {
    struct sr_node *node;
    struct sr_statement reported; /* the decision that has the confirmation */
    enum confirmation confirmation;
};

static bool is_operator(const struct sr_config *config, const char *name)
{
    return sr_policy_lists(config->cluster.failover_operators,
                           config->cluster.failover_operators_count, name);
}

/* Whether @name may give the second signature under @policy. */
static bool may_approve(const struct sr_config *config, const struct sr_policy *policy,
                        const char *name)
{
    return is_operator(config, name) || sr_policy_lists(policy->cluster.administrators,
                                                        policy->cluster.administrators_count, name);
}

/* Implements struct sr_verifier. With @member, the signature must be by that member's peer
 * certificate. Otherwise it must be by an operator's client certificate. */
static int check_signature(void *arg, const Strongroom__Signature *signature,
                           const struct sr_statement *statement, const char *member,
                           struct sr_err *err)
{
    struct verification *verification = arg;
    struct sr_node *node = verification->node;
    const struct sr_config *config = atomic_load(&node->shared_config);
    /* A lineage can list several promotions, but the members have confirmed only one of them. */
    enum confirmation confirmation =
        memcmp(statement->digest, verification->reported.digest, SR_SHA256_BYTES) == 0
            ? verification->confirmation
            : UNCONFIRMED;
    if (confirmation == BY_MAJORITY) {
        return SR_OK;
    }
    bool is_approval = statement->kind == SR_STATEMENT_APPROVAL;
    if (member == NULL && !(is_approval ? may_approve(config, &config->policy, signature->name)
                                        : is_operator(config, signature->name))) {
        return sr_err_set(err, SR_REJECTED, "the signer is not in cluster.failover_operators%s",
                          is_approval ? " or cluster.administrators" : "");
    }
    struct sr_tls_port *port =
        sr_certificates_port(node->certificates, member != NULL ? SR_PORT_PEER : SR_PORT_CLIENT);
    /* A decision must stop an old machine that returns after the operator's certificate has
     * expired. All other statements are used at once. */
    bool expires = statement->kind != SR_STATEMENT_DECISION;
    enum sr_tls_tolerance tolerance = expires                  ? SR_TLS_STRICT
                                      : confirmation == BY_ONE ? SR_TLS_ALLOW_REVOKED
                                                               : SR_TLS_ALLOW_EXPIRED;
    struct sr_bytes digest = {statement->digest, sizeof(statement->digest)};
    return sr_tls_check_signature(port, signature, digest, member, tolerance, err);
}

/* ---- DIR/lineage ---- */

int sr_node_resolve_lineage(struct sr_node *node, struct sr_err *err)
{
    struct sr_failover_storage storage = {node->store, node->log, &node->log_state};
    int status = sr_failover_start(&node->dir, &storage, node->config, err);
    node->lineage_file = sr_lineage_file_copy(node->dir.lineage);
    node->is_detached = node->dir.lineage->detached;
    return status;
}

Strongroom__V1__LineageFile *sr_node_lineage_file(void *arg)
{
    struct sr_node *node = arg;
    pthread_mutex_lock(&node->lineage_mutex);
    Strongroom__V1__LineageFile *file = sr_lineage_file_copy(node->lineage_file);
    pthread_mutex_unlock(&node->lineage_mutex);
    return file;
}

/* Replaces DIR/lineage, and then the copy in memory. In the other order, a status could report a
 * promise that a crash would undo. The caller holds the failover mutex. */
static int write_file(struct sr_node *node, const Strongroom__V1__LineageFile *file,
                      struct sr_err *err)
{
    SR_TRY(sr_lineage_file_write(node->dir.path, file, err));
    /* @file can point into the old copy, so it is copied before that is freed. */
    Strongroom__V1__LineageFile *copy = sr_lineage_file_copy(file);
    pthread_mutex_lock(&node->lineage_mutex);
    sr_lineage_file_free(node->lineage_file);
    node->lineage_file = copy;
    pthread_mutex_unlock(&node->lineage_mutex);
    node->is_detached = copy->detached;
    return SR_OK;
}

/* ---- The backups ---- */

static void pack_later_rows(struct sr_later_rows *later, struct sr_buf *out)
{
    Strongroom__V1__FailoverReadResponse response = STRONGROOM__V1__FAILOVER_READ_RESPONSE__INIT;
    Strongroom__V1__FailoverLoss losses[SR_PROMOTION_LOSSES_MAX];
    Strongroom__V1__FailoverLoss *list[SR_PROMOTION_LOSSES_MAX];
    for (size_t i = 0; i < later->loss_count; i++) {
        strongroom__v1__failover_loss__init(&losses[i]);
        losses[i].text = later->losses[i].text;
        losses[i].detail = later->losses[i].detail;
        list[i] = &losses[i];
    }
    response.rows = sr_control_change_count(sr_buf_bytes(&later->changes.rows));
    response.backup_revision = later->parent_revision;
    response.backup_index = later->parent_index;
    response.backup_term = later->parent_term;
    response.losses = list;
    response.n_losses = later->loss_count;
    sr_buf_clear(out);
    sr_message_append(out, &response.base);
}

/* Reads the targets, and adds to what the node knows of the signers. On success, it replaces
 * @response, unless that is NULL. The caller holds the mutex of @last. */
static int read_backups(struct sr_node *node, struct sr_backup_read *last, struct sr_buf *response,
                        struct sr_err *err)
{
    struct sr_later_rows_options options = {.store = node->store,
                                            .dir = &node->dir,
                                            .config = atomic_load(&node->shared_config),
                                            .committed_index = sr_store_applied_index(node->store),
                                            .stopping = &node->stopping};
    SR_AUTO_PTR(sr_later_rows_free) struct sr_later_rows *later = NULL;
    SR_TRY(sr_later_rows_read(&options, &later, err));
    /* A stop cancels the reads, so healthy targets would be reported as losses. */
    if (node->stopping) {
        return sr_err_set(err, SR_AGAIN, "the node is stopping or restarting");
    }
    pthread_mutex_lock(&node->later_access_mutex);
    int status = sr_later_access_update(&node->later_access, node->store,
                                        sr_buf_bytes(&later->access_rows), err);
    pthread_mutex_unlock(&node->later_access_mutex);
    SR_TRY(status);
    if (response != NULL) {
        pack_later_rows(later, response);
    }
    last->finished_ms = sr_clock_monotonic_ms();
    return SR_OK;
}

/* Returns the result of the run @run_id, and reads the targets if there is none. The command's call
 * can time out before they are read, and its retry has the same run ID. If that started over, it
 * might never get a result. The caller holds the mutex of @last. NULL: see @err. */
static const struct sr_backup_read_result *result_of_run(struct sr_node *node,
                                                         struct sr_backup_read *last,
                                                         uint64_t run_id, struct sr_err *err)
{
    for (size_t i = 0; run_id != 0 && i < SR_BACKUP_READ_RUNS_MAX; i++) {
        if (last->results[i].run_id == run_id) {
            return &last->results[i];
        }
    }
    struct sr_backup_read_result *result = &last->results[last->oldest];
    if (read_backups(node, last, &result->response, err) != SR_OK) {
        return NULL;
    }
    result->run_id = run_id;
    last->oldest = (last->oldest + 1) % SR_BACKUP_READ_RUNS_MAX;
    return result;
}

int sr_node_read_backups(void *arg, const struct sr_failover_read_call *call, struct sr_buf *out,
                         struct sr_err *err)
{
    struct sr_node *node = arg;
    struct sr_backup_read *last =
        call->is_operator ? &node->operator_read : &node->administrator_read;
    Strongroom__V1__FailoverReadResponse own = STRONGROOM__V1__FAILOVER_READ_RESPONSE__INIT;
    pthread_mutex_lock(&last->mutex);
    const struct sr_backup_read_result *result = result_of_run(node, last, call->run_id, err);
    /* The stored response is independent of the caller. Protobuf merges two packed messages in a
     * row into one, so the caller's own field is appended. */
    if (result != NULL) {
        pthread_mutex_lock(&node->later_access_mutex);
        own.revokes_caller = sr_later_access_revokes(&node->later_access, call->actor,
                                                     call->revocation_id, call->key_fingerprint);
        pthread_mutex_unlock(&node->later_access_mutex);
        sr_buf_append(out, result->response.data, result->response.size);
        sr_message_append(out, &own.base);
    }
    pthread_mutex_unlock(&last->mutex);
    return result != NULL ? SR_OK : err->status;
}

/* ---- Who may take part ---- */

/* Whether the backups revoke the certificate of @signature, which may be NULL. The step verifies
 * the signature later, and so also rejects a malformed one. */
static bool is_signer_revoked(struct sr_node *node, const Strongroom__Signature *signature)
{
    if (signature == NULL) {
        return false;
    }
    struct sr_tls_port *port = sr_certificates_port(node->certificates, SR_PORT_CLIENT);
    uint8_t key[SR_KEY_FINGERPRINT_BYTES] = {0};
    (void)sr_tls_signer_key(signature, key);
    return sr_later_access_revokes(&node->later_access, signature->name,
                                   sr_tls_signer_revocation_id(port, signature), key);
}

/* Whether @call passes on a proposal that no standby has accepted. An accepted one must be
 * finished, even if its operator was revoked since. The statuses are not verified yet, so an
 * operator who is not revoked could forge one, and finish a proposal that its signer has really
 * made. That operator could also promote the same standbys with a proposal of their own. */
static bool has_open_proposal(const struct sr_failover_call *call)
{
    const sr_failover_request *request = call->request;
    bool is_open = request->decision != NULL && call->method != SR_FAILOVER_PROMOTE;
    for (size_t i = 0; is_open && i < request->n_statuses && i < SR_MEMBERS_MAX; i++) {
        is_open = !sr_decision_equals(request->statuses[i]->accepted, request->decision);
    }
    return is_open;
}

/* Returns why the backups no longer accept one of the certificates of @call, or NULL. The caller
 * holds later_access_mutex. */
static const char *reason_to_deny(struct sr_node *node, const struct sr_failover_call *call)
{
    const struct sr_later_access *access = &node->later_access;
    const Strongroom__Signature *approval = call->request->approval;
    if (sr_later_access_revokes(access, call->actor, call->revocation_id, call->key_fingerprint)) {
        return "this certificate has been revoked, or that its name is bound to another key";
    }
    if (is_signer_revoked(node, approval)) {
        return "the second certificate has been revoked, or that its name is bound to another key";
    }
    if (approval != NULL && access->has_policy &&
        !may_approve(atomic_load(&node->shared_config), &access->policy, approval->name)) {
        return "the second certificate is not that of an administrator";
    }
    /* A run continues the proposal of another operator, and so could pass on that of a thief. */
    if (has_open_proposal(call) && is_signer_revoked(node, call->request->decision->signature)) {
        return "the certificate that began this promotion has been revoked: use --cancel, and "
               "promote again";
    }
    return NULL;
}

/* Checks @call against all that the reads so far have found. */
static int check_signers(struct sr_node *node, const struct sr_failover_call *call,
                         struct sr_err *err)
{
    pthread_mutex_lock(&node->later_access_mutex);
    int status =
        sr_later_access_update(&node->later_access, node->store, (struct sr_bytes){0}, err);
    const char *reason = status == SR_OK ? reason_to_deny(node, call) : NULL;
    pthread_mutex_unlock(&node->later_access_mutex);
    return reason != NULL ? sr_err_set(err, SR_KEY, "the backups show that %s", reason) : status;
}

/* No promotion is decided unless its source, the first voter, has stored the proposal. So only the
 * source reads the backups for a proposal, and it has usually just done that for the command. If
 * the others did too, a slow target would make them miss the time in which they can become voters.
 *
 * A cancellation has no source, and an approval can be added to a later call, which the source need
 * not see. Every standby therefore reads the backups for those. */
static bool needs_recent_read(const struct sr_node *node, const struct sr_failover_call *call)
{
    const Strongroom__Promotion *decision = call->request->decision;
    if (call->method == SR_FAILOVER_DETACH && decision != NULL) {
        return decision->n_voters > 0 && decision->voters[0] == node->dir.member_id;
    }
    return decision == NULL || call->request->approval != NULL;
}

/* Whether @call needs a read of its own. An approval can stop a running cluster, and lets a
 * minority decide, which may lack even a witnessed change. The targets are then the only witnesses,
 * so an earlier read would accept a signer whose removal was reported as complete. A Detach decides
 * nothing, and must be quick (see needs_recent_read). */
static bool needs_new_read(const struct sr_failover_call *call)
{
    return call->request->approval != NULL && call->method != SR_FAILOVER_DETACH;
}

static bool is_recent(const struct sr_backup_read *last)
{
    uint64_t finished_ms = last->finished_ms;
    return finished_ms != 0 && sr_clock_monotonic_ms() - finished_ms <= BACKUP_READ_AGE_MS_MAX;
}

/* Rejects a call with SR_KEY if the backups no longer accept one of its certificates
 * (node/failover/later_access.h). The command checks that too, but a thief need not use the
 * command. */
static int check_backups(struct sr_node *node, const struct sr_failover_call *call,
                         struct sr_err *err)
{
    struct sr_backup_read *last = &node->operator_read;
    /* The caller takes any error in @err for the result, and this one may not be final. */
    int status = check_signers(node, call, &(struct sr_err){0});
    /* A denial needs a recent read, because the backups may have reinstated the signer. But it
     * needs no new one. A call can time out while the targets are read, and if each retry read them
     * again, the command would never learn why it fails. Any other error may be gone by the check
     * below, which must then not rely on an old read. */
    bool needs_new = status != SR_KEY && needs_new_read(call);
    bool needs_recent = status == SR_KEY || needs_recent_read(node, call);
    if (needs_new || (needs_recent && !is_recent(last))) {
        pthread_mutex_lock(&last->mutex);
        /* Another read may have finished while this call waited for the mutex. */
        status = needs_new || !is_recent(last) ? read_backups(node, last, NULL, err) : SR_OK;
        pthread_mutex_unlock(&last->mutex);
        SR_TRY(status);
    }
    return check_signers(node, call, err);
}

/* ---- Steps ---- */

/* Waits until the log and the state are final and durable, so that a crash changes neither. The
 * source is chosen by the positions that detached standbys report, and the decision names its exact
 * position. */
static int await_final_position(struct sr_node *node, struct sr_err *err)
{
    for (unsigned ms = 0; ms < DETACH_TIMEOUT_MS; ms += POLL_MS) {
        struct sr_consensus_info info;
        sr_consensus_info(node->consensus, &info);
        uint64_t applied = sr_store_applied_index(node->store);
        if (info.is_detached && sr_store_durable_index(node->store) == applied) {
            return SR_OK;
        }
        if (info.is_detached) {
            sr_consensus_flush(node->consensus, applied);
        }
        if (!sr_clock_sleep(POLL_MS, &node->stopping)) {
            break;
        }
    }
    return sr_err_set(err, SR_AGAIN, "the node has not finished writing its log and its state");
}

static int accept_step(struct sr_node *node, const struct sr_failover_call *call,
                       sr_failover_status *own, struct sr_verifier *verifier, struct sr_err *err)
{
    SR_AUTO_PTR(sr_lineage_file_free) Strongroom__V1__LineageFile *next = NULL;
    SR_TRY(sr_failover_accept(node->lineage_file, own, verifier, call, &next, err));
    /* The position must be final before the file, and so the status, shows the node as detached. */
    if (next->detached && !node->is_detached) {
        sr_consensus_detach(node->consensus, true);
        SR_TRY(await_final_position(node, err));
    }
    return write_file(node, next, err);
}

static int run_step(struct sr_node *node, const struct sr_failover_call *call,
                    sr_failover_status own, struct sr_err *err)
{
    struct sr_verifier verifier = {check_signature, &(struct verification){.node = node}};
    struct sr_consensus_info info;
    if (node->stopping || node->restarting) { /* consensus may be gone: see sr_node_stop */
        return sr_err_set(err, SR_AGAIN, "the node is stopping or restarting");
    }
    sr_consensus_info(node->consensus, &info);
    /* The status is completed under the failover mutex, so that it has the promises of a concurrent
     * call that came first. */
    sr_failover_describe(node->lineage_file, &info, node->store, &own);
    int status = accept_step(node, call, &own, &verifier, err);
    /* Consensus follows the file. This resumes replication after a cancellation, and also after a
     * step that has detached consensus, but has then failed. */
    sr_consensus_detach(node->consensus, node->is_detached);
    return status;
}

static void report(struct sr_node *node, const char *operation, const char *message,
                   const char *actor)
{
    char detail[SR_ACTOR_BYTES_MAX + 4];
    sr_log(SR_LOG_WARN, "failover", message, "actor=\"%s\"", actor);
    (void)snprintf(detail, sizeof(detail), "by %s", actor);
    sr_node_audit(node, operation, detail);
}

static int check_and_run_step(struct sr_node *node, const struct sr_failover_call *call,
                              const sr_failover_status *own, struct sr_err *err)
{
    /* This can be slow, so it runs before the mutex is taken. Its failure does not return at once,
     * because the denial must be reported, and the rate limit for that needs the mutex. */
    int status = check_backups(node, call, err);
    bool is_allowed = status == SR_OK;
    pthread_mutex_lock(&node->failover_mutex);
    bool was_detached = node->is_detached;
    if (is_allowed) {
        status = run_step(node, call, *own, err);
    }
    bool is_detached = node->is_detached;
    bool reports_denial =
        status == SR_KEY && sr_log_rate_allows(&node->denied_steps, &(unsigned){0});
    pthread_mutex_unlock(&node->failover_mutex);
    if (is_detached && !was_detached) {
        report(node, "node.detach", "detached from the cluster for a promotion", call->actor);
    } else if (was_detached && !is_detached) {
        report(node, "node.attach", "promotion canceled; following the leader again", call->actor);
    } else if (reports_denial) {
        report(node, "node.promotion_denied", "denied a promotion without valid certificates",
               call->actor);
    }
    SR_TRY(status);
    /* The node enters the new cluster only at startup, so the main thread restarts it. */
    if (call->method == SR_FAILOVER_PROMOTE) {
        atomic_store(&node->restarting, true);
        sem_post(&node->wake);
    }
    return SR_OK;
}

int sr_node_failover(void *arg, const struct sr_failover_call *call, const sr_failover_status *own,
                     struct sr_err *err)
{
    struct sr_node *node = arg;
    if (!needs_new_read(call)) {
        return check_and_run_step(node, call, own, err);
    }
    /* The command repeats a call that has timed out, perhaps on another event loop. If the repeats
     * waited for their turn, each would read the targets again, and delay the next step. */
    if (atomic_exchange(&node->is_step_reading, true)) {
        return sr_err_set(err, SR_AGAIN, "the node is reading the backups for an earlier call");
    }
    int status = check_and_run_step(node, call, own, err);
    atomic_store(&node->is_step_reading, false);
    return status;
}

/* ---- A successor ---- */

/* Records that @reporter has the successor that @decision has created, and returns how far the
 * reports so far confirm it. A single standby never counts as BY_MAJORITY, because one compromised
 * machine could then stop the cluster without any operator's signature. */
static enum confirmation confirm(struct sr_node *node, const Strongroom__Membership *membership,
                                 uint64_t reporter, const struct sr_statement *decision)
{
    size_t standbys = 0;
    size_t reports = 0;
    bool is_voter = false;
    for (size_t i = 0; i < membership->n_members && i < SR_MEMBERS_MAX; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        is_voter |= member->id == reporter && member->voter;
        if (member->id == reporter) {
            node->successor_reports[i].member = reporter;
            node->successor_reports[i].decision = *decision;
        }
        standbys += member->standby;
        /* Reports are stored by position, and positions shift when the membership changes.
         * Comparing the ID keeps a report from counting for another member. */
        reports += member->standby && node->successor_reports[i].member == member->id &&
                   memcmp(node->successor_reports[i].decision.digest, decision->digest,
                          SR_SHA256_BYTES) == 0;
    }
    bool is_majority = reports > standbys / 2;
    return is_majority && reports > 1 ? BY_MAJORITY
           : is_majority || is_voter  ? BY_ONE
                                      : UNCONFIRMED;
}

/* Reports a successor that is forged, or that this node cannot verify. The node keeps serving, so
 * two clusters may be accepting writes. The recorded time makes the status show that as
 * critical. */
static void ignore_successor(void *arg, const Strongroom__Generation *generation,
                             const char *reason)
{
    struct sr_node *node = arg;
    unsigned suppressed = 0;
    node->unverified_successor_ns = sr_clock_monotonic_ns();
    if (sr_log_rate_allows(&node->ignored_successors, &suppressed)) {
        sr_log(SR_LOG_ERROR, "failover", "ignoring a successor that cannot be verified",
               "cluster=%016" PRIx64 " generation=%" PRIu64 " reason=\"%s\" suppressed=%u",
               generation->cluster_id, generation->number, reason, suppressed);
    }
}

/* As sr_verified_successor, and reports a failed verification. Any thread. */
static Strongroom__Lineage *verify_successor(struct verification *verification,
                                             const Strongroom__Lineage *lineage)
{
    struct sr_node *node = verification->node;
    struct sr_verifier verifier = {check_signature, verification};
    struct sr_err err = {0};
    SR_AUTO_PTR(sr_lineage_file_free)
    Strongroom__V1__LineageFile *file = sr_node_lineage_file(node);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    struct sr_predecessor self = {
        .generation = sr_generation_of(membership, file->lineage, node->dir.current_cluster_id),
        .proposal = file->proposal,
        .policy = &atomic_load(&node->shared_config)->policy};
    Strongroom__Lineage *successor = sr_verified_successor(&verifier, &self, lineage, &err);
    /* SR_NOT_FOUND means that the lineage does not claim to supersede this cluster. */
    if (successor == NULL && err.status != SR_NOT_FOUND) {
        Strongroom__Generation generation = sr_generation_of_lineage(lineage);
        ignore_successor(node, &generation, err.text);
    }
    return successor;
}

/* Verifies a lineage from a backup target, which no member has confirmed. */
static bool is_successor(void *arg, const Strongroom__Lineage *lineage)
{
    SR_AUTO_PTR(sr_lineage_free)
    Strongroom__Lineage *successor = verify_successor(&(struct verification){.node = arg}, lineage);
    return successor != NULL;
}

struct sr_successor_checks sr_node_successor_checks(struct sr_node *node)
{
    return (struct sr_successor_checks){
        .verify = is_successor, .ignore = ignore_successor, .arg = node};
}

/* Runs on the consensus thread, which stops the node if this returns true. The main thread then
 * writes the successor to the disk, in sr_node_record_successor. */
bool sr_node_on_successor(void *arg, uint64_t member, const Strongroom__Lineage *lineage)
{
    struct sr_node *node = arg;
    struct verification verification = {.node = node};
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    const Strongroom__Promotion *promotion =
        sr_lineage_successor(lineage, node->dir.current_cluster_id);
    if (promotion != NULL) {
        verification.reported = sr_statement_of_promotion(SR_STATEMENT_DECISION, promotion);
        verification.confirmation = confirm(node, membership, member, &verification.reported);
    }
    node->successor = verify_successor(&verification, lineage);
    return node->successor != NULL;
}

int sr_node_record_successor(struct sr_node *node, struct sr_err *err)
{
    atomic_store(&node->stopping, true); /* ends a wait in sr_node_failover */
    pthread_mutex_lock(&node->failover_mutex);
    Strongroom__V1__LineageFile file = *node->lineage_file;
    file.successor = node->successor;
    int status = write_file(node, &file, err);
    pthread_mutex_unlock(&node->failover_mutex);
    return status;
}
