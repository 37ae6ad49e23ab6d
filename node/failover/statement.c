/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the digest of a statement from a label, its kind, two IDs, and a packed message, and
 * verifies the signatures of a cluster that claims to supersede this one.
 */
#include "node/failover/statement.h"

#include "base/check.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/backup/takeover/takeover_key.h"

#define LABEL "strongroom failover"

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
    Strongroom__Promotion covered = *promotion;
    covered.time_ms = 0;
    covered.revision = 0;
    covered.revision_time_ms = 0;
    covered.n_others = 0;
    covered.approved_by = NULL;
    covered.signature = NULL;
    return statement_of(kind, promotion->from_cluster_id, 0, &covered.base);
}

struct sr_statement sr_statement_of_approval(const sr_failover_request *request)
{
    sr_failover_request covered = *request;
    covered.n_statuses = 0;
    covered.approval = NULL;
    return statement_of(SR_STATEMENT_APPROVAL, request->cluster_id, 0, &covered.base);
}

bool sr_decision_equals(const Strongroom__Promotion *a, const Strongroom__Promotion *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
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
    if (promotion->rehearsal && !sr_decision_equals(promotion, self->proposal)) {
        return sr_err_set(err, SR_NOT_FOUND, "it is a rehearsal");
    }
    return sr_statement_verify(verifier, promotion->signature,
                               sr_statement_of_promotion(SR_STATEMENT_DECISION, promotion), NULL,
                               err);
}

/* A member may follow a cluster that continues its log, so it needs every promotion from its own
 * cluster on. The lineage ends before the first of those that is not valid. */
static Strongroom__Lineage *verify_descendant(const struct sr_verifier *verifier,
                                              const struct sr_predecessor *self,
                                              const Strongroom__Lineage *lineage,
                                              struct sr_err *err)
{
    uint64_t cluster_id = self->generation.cluster_id;
    const Strongroom__Promotion *first = sr_lineage_successor(lineage, cluster_id);
    Strongroom__Lineage verified = sr_lineage_with(lineage, NULL);
    for (size_t i = 0; i < verified.n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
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
    /* No member follows any other cluster, so one valid signature of a higher generation is enough.
     */
    Strongroom__Lineage verified = STRONGROOM__LINEAGE__INIT;
    (void)sr_err_set(err, SR_NOT_FOUND, "it is not a higher generation");
    if (lineage->restored != NULL &&
        sr_generation_is_higher(lineage->restored->generation, &self->generation) &&
        sr_generation_verify(self->policy, lineage->restored, err) == SR_OK) {
        verified.restored = lineage->restored;
        return sr_lineage_copy(&verified);
    }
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
