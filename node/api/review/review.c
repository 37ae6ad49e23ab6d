/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the methods of strongroom.v1.Review. They reveal no more than the audit log and the policy
 * do, so they are for the callers who may read those.
 */
#include "node/api/review/review.h"

#define FOR_REVIEWERS (ADMIN_ONLY | READS_AUDIT | LINEARIZABLE)

static const struct api_method methods[] = {
    {SR_METHOD_REVIEW_DESCRIBE_SUBJECT, api_review_describe_subject, .flags = FOR_REVIEWERS},
    {SR_METHOD_REVIEW_SEARCH_AUDIT, api_review_search_audit, .flags = FOR_REVIEWERS},
    {SR_METHOD_REVIEW_COUNT_AUDIT, api_review_count_audit, .flags = FOR_REVIEWERS},
    {SR_METHOD_REVIEW_LIST_PENDING, api_review_list_pending, .flags = FOR_REVIEWERS},
    {SR_METHOD_REVIEW_LIST_ACCESS, api_review_list_access, .flags = FOR_REVIEWERS},
    {SR_METHOD_REVIEW_DESCRIBE_ERASURE, api_review_describe_erasure, .flags = FOR_REVIEWERS},
    {SR_METHOD_REVIEW_REPORT, api_review_report, .flags = FOR_REVIEWERS},
    {0},
};

const struct api_service api_review_service = {.methods = methods};
