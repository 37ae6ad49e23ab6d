/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the calls to a source whose responses need a check, or have several pages.
 *
 * A response comes from a node, possibly of another release, and any of its nested messages can be
 * absent. These functions check those that their callers dereference. A listing that fails has
 * already visited some items, so its caller must not take those for the whole.
 */
#include "node/report/source.h"

#include "proto/message.h"

const void *report_source_call(struct report_source *source, enum sr_method_id method,
                               const ProtobufCMessage *request, struct sr_err *err)
{
    enum sr_grpc_code code = SR_GRPC_OK;
    return source->operations->call(source, method, request, &code, err);
}

void report_source_close(struct report_source *source)
{
    if (source != NULL) {
        source->operations->close(source);
    }
}

const Strongroom__V1__DescribeAccessResponse *report_fetch_access(struct report_source *source,
                                                                  struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *response =
        report_source_call(source, SR_METHOD_POLICY_DESCRIBE_ACCESS, NULL, err);
    if (response != NULL && response->state == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "the response has no users");
        return NULL;
    }
    return response;
}

int report_fetch_policy(struct report_source *source, const Strongroom__V1__PolicyState **ret_state,
                        struct sr_policy *ret, struct sr_err *err)
{
    const Strongroom__V1__PolicyGetResponse *response =
        report_source_call(source, SR_METHOD_POLICY_GET, NULL, err);
    if (response == NULL) {
        return err->status;
    }
    if (response->state == NULL) {
        return sr_err_set(err, SR_FORMAT, "the response has no policy");
    }
    *ret_state = response->state;
    return sr_policy_unpack(response->state->settings, response->state->n_settings, ret, err);
}

bool report_each_hold(struct report_source *source,
                      void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold), void *arg,
                      struct sr_err *err)
{
    Strongroom__V1__ListHoldsRequest request = STRONGROOM__V1__LIST_HOLDS_REQUEST__INIT;
    const Strongroom__V1__ListHoldsResponse *page;
    do {
        page = report_source_call(source, SR_METHOD_POLICY_LIST_HOLDS, &request.base, err);
        for (size_t i = 0; page != NULL && i < page->n_holds; i++) {
            visit(arg, page->holds[i]);
            request.after = page->holds[i]->subject;
            request.after_case = page->holds[i]->case_name;
        }
    } while (page != NULL && page->more);
    return page != NULL;
}

bool report_each_closed_request(struct report_source *source,
                                void (*visit)(void *arg, const Strongroom__ErasureRecord *record),
                                void *arg, struct sr_err *err)
{
    Strongroom__V1__ListClosedRequest request = STRONGROOM__V1__LIST_CLOSED_REQUEST__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    do {
        request.page_token = sr_binary_from(sr_buf_bytes(&token));
        enum sr_grpc_code code = SR_GRPC_OK;
        const Strongroom__V1__ListClosedResponse *page = source->operations->call(
            source, SR_METHOD_ERASURE_LIST_CLOSED, &request.base, &code, err);
        if (page == NULL) {
            /* A node of release 0.9.0 lacks the method, and its cluster has no register. */
            return code == SR_GRPC_UNIMPLEMENTED;
        }
        for (size_t i = 0; i < page->n_requests; i++) {
            if (page->requests[i]->request != NULL && page->requests[i]->end != NULL) {
                visit(arg, page->requests[i]);
            }
        }
        /* The token is copied, because the next call invalidates this page. */
        sr_buf_clear(&token);
        sr_buf_append(&token, page->next_page_token.data, page->next_page_token.len);
    } while (token.size > 0);
    return true;
}
