/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.DescribeSubject.
 */
#include "node/api/auth/auth.h"
#include "node/api/core/subject_reads.h"
#include "node/api/erasure/query.h"
#include "node/api/review/batches.h"
#include "node/api/review/review.h"
#include "proto/message.h"
#include "proto/subject_export.pb-c.h"
#include "storage/state/review/subject.h"

static bool may_export(struct sr_api *api, const struct sr_call *call, ProtobufCBinaryData subject)
{
    Strongroom__V1__SubjectExportRequest export = STRONGROOM__V1__SUBJECT_EXPORT_REQUEST__INIT;
    export.subject = subject;
    enum sr_api_error error = api_permits_request(api, call, &export.base);
    return error == SR_API_NONE || error == SR_API_ATTRIBUTION_REQUIRED;
}

static enum sr_api_error prepare(struct sr_api *api, struct sr_call *call, const void *message,
                                 struct api_review_subject *ret)
{
    const Strongroom__V1__DescribeSubjectRequest *request = message;
    struct sr_bytes name = sr_bytes_from(request->subject);
    enum sr_api_error error = api_erasure_query(api, call, name, &ret->query);
    if (error != SR_API_NONE) {
        return error;
    }
    ret->subject = (struct sr_review_subject){.name = name,
                                              .page_token = request->page_token,
                                              .erasure = &ret->query.response,
                                              .policy = api->env->policy,
                                              .may_read = may_export(api, call, request->subject)};
    /* A retain-until date can reveal a birthday, and the caller reads it without a grant. */
    api_count_subject_of(call, name);
    return SR_API_NONE;
}

static int read_batch(const void *input, struct sr_view *view, struct sr_review_page *page,
                      struct sr_err *err)
{
    struct sr_review_subject subject = *(const struct sr_review_subject *)input;
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    subject.policy = api_policy_in(&cache, page->store, subject.policy);
    return sr_review_describe_subject(&subject, view, page, err);
}

void api_review_describe_subject(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    static const struct api_review_reader reader = {.prepare = prepare, .read = read_batch};
    (void)message;
    api_review_read_page(api, call, &reader);
}
