/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines what is signed in a promotion, and by whom (decision 0138). The caller provides the
 * certificates, so the functions are pure.
 */
#ifndef SR_NODE_FAILOVER_STATEMENT_H
#define SR_NODE_FAILOVER_STATEMENT_H

#include "base/err.h"
#include "proto/promotion.pb-c.h"
#include "storage/encryption/curves.h"
#include "storage/policy/policy.h"

typedef Strongroom__V1__FailoverStatusResponse sr_failover_status;
typedef Strongroom__V1__FailoverRequest sr_failover_request;

enum sr_statement_kind {
    SR_STATEMENT_STATUS,   /* by a member */
    SR_STATEMENT_PROPOSAL, /* by a failover operator */
    SR_STATEMENT_DECISION, /* likewise, once a majority has accepted it; it never expires */
    SR_STATEMENT_APPROVAL, /* by another failover operator, or an administrator */
};

struct sr_statement {
    enum sr_statement_kind kind;
    uint8_t digest[SR_SHA256_BYTES]; /* what is signed; it depends on the kind */
};

/* @status has a header. */
struct sr_statement sr_statement_of_status(const sr_failover_status *status);
/* @kind: a proposal or a decision. Omits the fields that a node fills in later. */
struct sr_statement sr_statement_of_promotion(enum sr_statement_kind kind,
                                              const Strongroom__Promotion *promotion);
struct sr_statement sr_statement_of_approval(const sr_failover_request *request);
/* Whether both are NULL, or their signed fields are equal. */
bool sr_decision_equals(const Strongroom__Promotion *a, const Strongroom__Promotion *b);

struct sr_verifier {
    /* Checks that @signature is of @statement, and that its signer may make one of this kind. For a
     * status, the signer must be @member; otherwise that is NULL. SR_REJECTED. */
    int (*check)(void *arg, const Strongroom__Signature *signature,
                 const struct sr_statement *statement, const char *member, struct sr_err *err);
    void *arg;
};

/* Runs the check of @verifier. A NULL @signature is rejected. */
int sr_statement_verify(const struct sr_verifier *verifier, const Strongroom__Signature *signature,
                        struct sr_statement statement, const char *member, struct sr_err *err);

/* What a node knows of itself when it hears of another cluster. */
struct sr_predecessor {
    Strongroom__Generation generation;
    const Strongroom__Promotion *proposal; /* as in its LineageFile */
    const struct sr_policy *policy;        /* lists the takeover keys */
};

/* Returns the part of the valid @lineage that proves that @self is superseded, which the caller
 * frees. That is either promotions that descend from its cluster, or one higher generation.
 * NULL, with @err set: SR_NOT_FOUND if the lineage has neither, or SR_REJECTED if it lacks the
 * signatures. */
Strongroom__Lineage *sr_verified_successor(const struct sr_verifier *verifier,
                                           const struct sr_predecessor *self,
                                           const Strongroom__Lineage *lineage, struct sr_err *err);

#endif
