/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines what is signed in a promotion of standbys to a new cluster, and by whom (decision 0138).
 *
 * The command relays the standbys' statuses to each other, and old members learn of the result from
 * peers or backup targets. None of those is trusted, so each statement has its author's signature.
 * The caller checks the certificates, through struct sr_verifier, so the simulator can run these
 * functions without any.
 */
#ifndef SR_NODE_FAILOVER_STATEMENT_H
#define SR_NODE_FAILOVER_STATEMENT_H

#include "base/err.h"
#include "proto/promotion.pb-c.h"
#include "storage/encryption/curves.h"
#include "storage/policy/policy.h"

typedef Strongroom__V1__FailoverStatusResponse sr_failover_status;
typedef Strongroom__V1__FailoverRequest sr_failover_request;

/* The kind is part of what is signed. Only a decision stops the old cluster, so a proposal that was
 * never accepted cannot do that. A decision stays valid after its certificate has expired, because
 * an old machine can return much later. An approval overrides a safety check. It needs a second
 * person, so that one stolen certificate is not enough for that. */
enum sr_statement_kind {
    SR_STATEMENT_STATUS,   /* by a member */
    SR_STATEMENT_PROPOSAL, /* by a failover operator */
    SR_STATEMENT_DECISION, /* likewise, once a majority has accepted it; it never expires */
    SR_STATEMENT_APPROVAL, /* by another failover operator, or an administrator */
};

struct sr_statement {
    /* The digest does not reveal the kind, which the verifier needs to decide who may sign. */
    enum sr_statement_kind kind;
    uint8_t digest[SR_SHA256_BYTES]; /* what is signed; it depends on the kind */
};

/* Returns the statement for @status, which must have a header. It covers the header's cluster and
 * member IDs, but not the membership and the lineage, which requests omit, because the receiving
 * node uses its own. */
struct sr_statement sr_statement_of_status(const sr_failover_status *status);
/* Returns the statement for @promotion as a proposal or a decision, according to @kind. It omits
 * the fields that a node fills in later, which would otherwise invalidate the signature. */
struct sr_statement sr_statement_of_promotion(enum sr_statement_kind kind,
                                              const Strongroom__Promotion *promotion);
/* Returns the statement with which a second person approves @request. It covers the round and the
 * decision, so it cannot be reused for another promotion. It omits the statuses, which have their
 * own signatures. */
struct sr_statement sr_statement_of_approval(const sr_failover_request *request);
/* Whether both are NULL, which stands for a cancellation, or their signed fields are equal. The
 * signature and the other fields change between the steps of one promotion, so they must not
 * count. */
bool sr_decision_equals(const Strongroom__Promotion *a, const Strongroom__Promotion *b);

struct sr_verifier {
    /* Checks that @signature is of @statement, and that its signer may make one of this kind. For a
     * status, the signer must be @member; otherwise that is NULL. SR_REJECTED. Without that
     * comparison, one member could sign the statuses of a whole majority. A node waives the check
     * for a decision that a majority of two or more standbys reports, because an old machine can
     * return after the certificates were replaced, and those standbys could stop the cluster
     * anyway. */
    int (*check)(void *arg, const Strongroom__Signature *signature,
                 const struct sr_statement *statement, const char *member, struct sr_err *err);
    void *arg;
};

/* Runs the check of @verifier. A NULL @signature is rejected. */
int sr_statement_verify(const struct sr_verifier *verifier, const Strongroom__Signature *signature,
                        struct sr_statement statement, const char *member, struct sr_err *err);

/* What a node knows of itself when it hears of another cluster. */
struct sr_predecessor {
    /* The position of its cluster among those that have replaced each other. A cluster that was not
     * promoted from it supersedes it only with a higher one. */
    Strongroom__Generation generation;
    /* The promotion that it has stored in DIR/lineage, or NULL. A node follows a rehearsal, which
     * is an exercise, only if it is this one. A rehearsal has a real operator's signature, so it
     * could otherwise stop the real cluster. */
    const Strongroom__Promotion *proposal;
    /* Lists the takeover keys, one of which must have signed a restore or a recovery. */
    const struct sr_policy *policy;
};

/* Returns the part of the valid @lineage that proves that @self is superseded, which the caller
 * frees. That is either promotions that descend from its cluster, or one higher generation. NULL,
 * with @err set: SR_NOT_FOUND if the lineage has neither or is a rehearsal of other nodes, or
 * SR_REJECTED if it lacks the signatures. The node raises an alert only for the latter. A part is
 * returned so that an invalid later promotion cannot hide a valid one. */
Strongroom__Lineage *sr_verified_successor(const struct sr_verifier *verifier,
                                           const struct sr_predecessor *self,
                                           const Strongroom__Lineage *lineage, struct sr_err *err);

#endif
