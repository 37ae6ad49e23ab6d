/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports what the cluster stores about one subject, for a subject access request (GDPR articles 15
 * and 20, proto/subject_export.proto). The result is a document of JSON lines for that person, so
 * it must not name the keys of other subjects.
 */
#ifndef SR_STORAGE_STATE_HISTORY_SUBJECT_EXPORT_H
#define SR_STORAGE_STATE_HISTORY_SUBJECT_EXPORT_H

#include "proto/subject_export.pb-c.h"
#include "storage/audit/step.h"
#include "storage/mvcc/view.h"

/* Zero it, and set on_record and moved. Declare it with SR_AUTO(sr_subject_page_wipe). */
struct sr_subject_page {
    struct sr_buf lines;
    struct sr_buf next_token; /* empty: this is the last page */
    /* Optional: receives the key of each record of which the page has data. */
    void (*on_record)(void *arg, struct sr_bytes key);
    void *arg;
    struct sr_moved_source *moved; /* optional: for the moved entries of the audit log */
    bool is_waiting; /* that source is not ready, so the page can be read again later */
};
void sr_subject_page_wipe(struct sr_subject_page *page);

/* Reads one page from @view, a view of @store, on the thread of that view. The caller authorizes
 * the subject's keys and the audit log. The work is bounded, so a page can be empty.
 *
 * Rejects the request (proto/rejection.h) with EXPORT_SUBJECT, PAGE_TOKEN, SUBJECT_HIDDEN,
 * READ_ERASED, or COMPACTED. SR_LIMIT: retry with a new view. Any other error means that the store
 * has failed. Discard @page after any error. */
int sr_subject_export(const Strongroom__V1__SubjectExportRequest *request, struct sr_store *store,
                      struct sr_view *view, struct sr_subject_page *page, struct sr_err *err);

#endif
