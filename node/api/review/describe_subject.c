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
#include "proto/rejection.h"
#include "proto/subject_export.pb-c.h"
#include "storage/state/review/subject.h"

static bool may_export(const struct api_review_batch *batch, ProtobufCBinaryData subject)
{
    Strongroom__V1__SubjectExportRequest export = STRONGROOM__V1__SUBJECT_EXPORT_REQUEST__INIT;
    export.subject = subject;
    enum sr_api_error error = api_permits_request(batch->api, batch->call, &export.base);
    return error == SR_API_NONE || error == SR_API_ATTRIBUTION_REQUIRED;
}

static int read_batch(const struct api_review_batch *batch, struct sr_err *err)
{
    const Strongroom__V1__DescribeSubjectRequest *request = batch->request;
    struct sr_bytes name = sr_bytes_from(request->subject);
    SR_AUTO(api_erasure_query_close) struct api_erasure_query query = {0};
    SR_TRY(sr_reject(err, api_erasure_query(batch->api, batch->call, name, &query)));
    const struct sr_review_subject subject = {.name = name,
                                              .page_token = request->page_token,
                                              .erasure = &query.response,
                                              .policy = api_policy(batch->api),
                                              .may_read = may_export(batch, request->subject)};
    SR_TRY(sr_review_describe_subject(&subject, batch->view, batch->page, err));
    /* A retain-until date can reveal a birthday, and the caller reads it without a grant. */
    api_count_subject_of(batch->call, name);
    return SR_OK;
}

void api_review_describe_subject(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    (void)message;
    api_review_read_page(api, call, read_batch);
}
