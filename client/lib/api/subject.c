/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroom_export_subject, which reads one page of everything that is stored about a
 * subject. The server formats the lines, and the library passes them on unchanged.
 */
#include "client/lib/api/kv.h"
#include "proto/subject_export.pb-c.h"

static void on_page(struct call *call)
{
    const Strongroom__V1__SubjectExportResponse *page = call->response;
    if (call_is_ok(call)) {
        call->result.data = strongroom_text(page->lines);
        call->result.page_token = bytes_of(page->next_page_token);
        call->result.more = page->next_page_token.len > 0;
    }
}

enum strongroom_code strongroom_export_subject(struct strongroom *client,
                                               struct strongroom_bytes subject, bool with_accesses,
                                               struct strongroom_bytes page_token,
                                               const struct strongroom_options *options,
                                               const struct strongroom_result **ret)
{
    Strongroom__V1__SubjectExportRequest request = STRONGROOM__V1__SUBJECT_EXPORT_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    request.subject = binary_of(subject);
    request.no_audit = !with_accesses;
    request.page_token = binary_of(page_token);
    if (call != NULL) {
        call_send(call, SR_METHOD_SUBJECT_EXPORT, CALL_READ, &request.base, on_page);
    }
    return call_run(client, call, ret);
}
