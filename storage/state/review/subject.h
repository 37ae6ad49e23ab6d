/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes one subject, and its last erasure, for the Review service. page.h describes the threads
 * and the results of these functions, which read one batch each.
 */
#ifndef SR_STORAGE_STATE_REVIEW_SUBJECT_H
#define SR_STORAGE_STATE_REVIEW_SUBJECT_H

#include "storage/policy/policy.h"
#include "storage/state/review/page.h"

/* The request, and what only the node knows. The caller fills it for each batch, after it has
 * opened the view. All pointers are borrowed. */
struct sr_review_subject {
    struct sr_bytes name; /* a valid subject */
    ProtobufCBinaryData page_token;
    Strongroom__V1__ErasureQueryResponse *erasure;
    /* For sr_review_describe_subject. */
    const struct sr_policy *policy;
    bool may_read;
    /* For sr_review_describe_erasure. */
    const char *cluster;
    uint64_t now_ms;
};

/* Rejects with PAGE_TOKEN, and with COMPACTED or READ_ERASED if versions were removed meanwhile. */
int sr_review_describe_subject(const struct sr_review_subject *subject, struct sr_view *view,
                               struct sr_review_page *page, struct sr_err *err);
/* Rejects with PAGE_TOKEN. */
int sr_review_describe_erasure(const struct sr_review_subject *subject, struct sr_view *view,
                               struct sr_review_page *page, struct sr_err *err);

#endif
