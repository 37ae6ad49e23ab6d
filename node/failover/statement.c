/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the digest of a statement from a label, its kind, two IDs, and a packed message.
 */
#include "node/failover/statement.h"

#include "base/check.h"
#include "proto/lineage.h"
#include "proto/message.h"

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

struct sr_statement sr_statement_of_replacement(const Strongroom__Replacement *replacement)
{
    Strongroom__Replacement covered = *replacement;
    covered.signature = NULL;
    return statement_of(SR_STATEMENT_REPLACEMENT, replacement->cluster_id, 0, &covered.base);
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

static int check_promotion(const struct sr_verifier *verifier,
                           const Strongroom__V1__LineageFile *file,
                           const Strongroom__Promotion *promotion, struct sr_err *err)
{
    if (promotion->rehearsal && !sr_decision_equals(promotion, file->proposal)) {
        return sr_err_set(err, SR_REJECTED, "it is a rehearsal");
    }
    return sr_statement_verify(verifier, promotion->signature,
                               sr_statement_of_promotion(SR_STATEMENT_DECISION, promotion), NULL,
                               err);
}

Strongroom__Lineage *sr_verified_successor(const struct sr_verifier *verifier,
                                           const Strongroom__V1__LineageFile *file,
                                           const Strongroom__Membership *membership,
                                           const Strongroom__Lineage *lineage, uint64_t cluster_id,
                                           struct sr_err *err)
{
    uint64_t successor_id = sr_lineage_superseded_by(lineage, cluster_id);
    if (sr_is_dismissed(file->dismissed, file->n_dismissed, successor_id) ||
        sr_is_dismissed(membership->dismissed, membership->n_dismissed, successor_id)) {
        (void)sr_err_set(err, SR_REJECTED, "an operator has undone it");
        return NULL;
    }
    if (sr_lineage_replaced_by(lineage, cluster_id) != 0) {
        Strongroom__Lineage replaced = sr_lineage_with(NULL, lineage->replacement);
        int status =
            sr_statement_verify(verifier, lineage->replacement->signature,
                                sr_statement_of_replacement(lineage->replacement), NULL, err);
        return status == SR_OK ? sr_lineage_copy(&replaced) : NULL;
    }
    const Strongroom__Promotion *first = sr_lineage_successor(lineage, cluster_id);
    Strongroom__Lineage verified = sr_lineage_with(lineage, NULL);
    for (size_t i = 0; i < verified.n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        if (promotion->term >= first->term &&
            check_promotion(verifier, file, promotion, err) != SR_OK) {
            verified.n_promotions = i;
        }
    }
    return sr_lineage_successor(&verified, cluster_id) != NULL ? sr_lineage_copy(&verified) : NULL;
}
