/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the digests that are signed in a promotion, and verifies the signatures of a cluster
 * that claims to supersede this one.
 *
 * Such a claim is a lineage: the restore or recovery, if any, and the promotions that led to that
 * cluster. It can stop a node for good, and any peer or writer of a backup target can send one. So
 * it needs an operator's signature, which the node's verifier waives only for a promotion that a
 * majority of two or more standbys reports (decision 0139). Unrelated clusters of a store are
 * ordered by their generation, and the highest is current.
 */
#include "node/failover/statement.h"

#include "base/check.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/backup/takeover/takeover_key.h"

#define LABEL "strongroom failover"

/* The label, the kind, and the IDs keep a signature from being valid for another purpose, cluster,
 * or member. In particular, a signed proposal must not pass for a decision. */
static struct sr_statement statement_of(enum sr_statement_kind kind, uint64_t cluster_id,
                                        uint64_t member_id, const ProtobufCMessage *message)
{
    struct sr_statement statement = {.kind = kind};
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append(&text, LABEL, sizeof(LABEL));
    sr_buf_append_u8(&text, (uint8_t)kind);
    sr_buf_append_u64(&text, cluster_id);
    sr_buf_append_u64(&text, member_id);
    sr_message_append(&text, message);
    sr_check(sr_sha256(sr_buf_bytes(&text), statement.digest, NULL) == SR_OK);
    return statement;
}

struct sr_statement sr_statement_of_status(const sr_failover_status *status)
{
    /* The command relays a status without its membership and lineage, so those are not signed. The
     * receiving node checks the request against its own. Of the header, only the two IDs are. */
    sr_failover_status covered = *status;
    covered.header = NULL;
    covered.membership = NULL;
    covered.lineage = NULL;
    covered.signature = NULL;
    return statement_of(SR_STATEMENT_STATUS, status->header->cluster_id, status->header->member_id,
                        &covered.base);
}

struct sr_statement sr_statement_of_promotion(enum sr_statement_kind kind,
                                              const Strongroom__Promotion *promotion)
{
    /* The nodes fill in these fields after the operator has signed. A peer that relays the
     * promotion can therefore alter them. The IDs, the voters, and the source's log position are
     * signed, so it cannot make a member follow a log that lacks its applied entries. */
    Strongroom__Promotion covered = *promotion;
    covered.time_ms = 0;
    covered.revision = 0;
    covered.revision_time_ms = 0;
    covered.n_others = 0;
    covered.approved_by = NULL;
    covered.signature = NULL;
    /* The member ID is 0 here and in an approval, because a person signs those for all members. */
    return statement_of(kind, promotion->from_cluster_id, 0, &covered.base);
}

/* A second person signs this to override a safety check. It covers the round and the decision, so
 * it cannot be reused for another promotion. */
struct sr_statement sr_statement_of_approval(const sr_failover_request *request)
{
    /* The statuses have their own signatures. */
    sr_failover_request covered = *request;
    covered.n_statuses = 0;
    covered.approval = NULL;
    return statement_of(SR_STATEMENT_APPROVAL, request->cluster_id, 0, &covered.base);
}

bool sr_decision_equals(const Strongroom__Promotion *a, const Strongroom__Promotion *b)
{
    /* NULL stands for a cancellation, which the standbys decide on as they do on a promotion. */
    if (a == NULL || b == NULL) {
        return a == b;
    }
    /* Comparing the digests ignores the signatures and the fields that nodes fill in, so a
     * promotion stays equal to itself through all of its steps. */
    struct sr_statement first = sr_statement_of_promotion(SR_STATEMENT_DECISION, a);
    struct sr_statement second = sr_statement_of_promotion(SR_STATEMENT_DECISION, b);
    return memcmp(first.digest, second.digest, sizeof(first.digest)) == 0;
}

int sr_statement_verify(const struct sr_verifier *verifier, const Strongroom__Signature *signature,
                        struct sr_statement statement, const char *member, struct sr_err *err)
{
    return signature == NULL ? sr_err_set(err, SR_REJECTED, "it is not signed")
                             : verifier->check(verifier->arg, signature, &statement, member, err);
}

/* ---- Successors ---- */

static int check_promotion(const struct sr_verifier *verifier, const struct sr_predecessor *self,
                           const Strongroom__Promotion *promotion, struct sr_err *err)
{
    /* A rehearsal is an exercise on copies, and has a real operator's signature. It must never stop
     * the real cluster, so only the standbys that have stored its proposal follow it. */
    if (promotion->rehearsal && !sr_decision_equals(promotion, self->proposal)) {
        return sr_err_set(err, SR_NOT_FOUND, "it is a rehearsal");
    }
    return sr_statement_verify(verifier, promotion->signature,
                               sr_statement_of_promotion(SR_STATEMENT_DECISION, promotion), NULL,
                               err);
}

/* Returns the valid part of a @lineage that descends from this cluster, or NULL. A member may
 * follow a cluster that continues its log, so it needs every promotion from its own cluster on. The
 * result ends before the first of those that is not valid. Rejecting all of it would let an invalid
 * later promotion hide a valid one. */
static Strongroom__Lineage *verify_descendant(const struct sr_verifier *verifier,
                                              const struct sr_predecessor *self,
                                              const Strongroom__Lineage *lineage,
                                              struct sr_err *err)
{
    uint64_t cluster_id = self->generation.cluster_id;
    const Strongroom__Promotion *first = sr_lineage_successor(lineage, cluster_id);
    /* The restore or recovery at the start of the lineage is left out, because it is not verified
     * here. */
    Strongroom__Lineage verified = sr_lineage_with(lineage, NULL);
    for (size_t i = 0; i < verified.n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        /* Promotions with lower terms led to this cluster, and so cannot supersede it. */
        if (promotion->term >= first->term &&
            check_promotion(verifier, self, promotion, err) != SR_OK) {
            verified.n_promotions = i;
        }
    }
    return sr_lineage_successor(&verified, cluster_id) != NULL ? sr_lineage_copy(&verified) : NULL;
}

Strongroom__Lineage *sr_verified_successor(const struct sr_verifier *verifier,
                                           const struct sr_predecessor *self,
                                           const Strongroom__Lineage *lineage, struct sr_err *err)
{
    if (sr_lineage_successor(lineage, self->generation.cluster_id) != NULL) {
        return verify_descendant(verifier, self, lineage, err);
    }
    /* A cluster that does not descend from this one can only stop it. No member follows such a
     * cluster, so its other promotions do not matter, and one valid signature of a higher
     * generation is enough. The result has only the part that was verified, because the node stores
     * it, and later starts rely on it without another verification. */
    Strongroom__Lineage verified = STRONGROOM__LINEAGE__INIT;
    /* A failed verification below replaces this error. The node raises an alert for that, but not
     * for SR_NOT_FOUND. */
    (void)sr_err_set(err, SR_NOT_FOUND, "it is not a higher generation");
    /* A restore or a recovery is signed with a takeover key that the policy lists, and not with a
     * certificate, so it does not go through the verifier. */
    if (lineage->restored != NULL &&
        sr_generation_is_higher(lineage->restored->generation, &self->generation) &&
        sr_generation_verify(self->policy, lineage->restored, err) == SR_OK) {
        verified.restored = lineage->restored;
        return sr_lineage_copy(&verified);
    }
    /* This is tried even if the restore was rejected, because a promotion has its own signature,
     * which covers its generation. */
    Strongroom__Promotion *last = sr_lineage_last(lineage);
    Strongroom__Generation generation = sr_generation_of_lineage(lineage);
    if (last != NULL && sr_generation_is_higher(&generation, &self->generation) &&
        check_promotion(verifier, self, last, err) == SR_OK) {
        verified.promotions = &last;
        verified.n_promotions = 1;
        return sr_lineage_copy(&verified);
    }
    return NULL;
}
