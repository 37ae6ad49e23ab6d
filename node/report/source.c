/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the calls to a source whose responses need a check, or have several pages.
 */
#include "node/report/source.h"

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
