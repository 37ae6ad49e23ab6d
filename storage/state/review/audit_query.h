/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches and counts the entries of the audit log for the Review service. page.h describes the
 * threads and the results of the functions that read a batch.
 */
#ifndef SR_STORAGE_STATE_REVIEW_AUDIT_QUERY_H
#define SR_STORAGE_STATE_REVIEW_AUDIT_QUERY_H

#include "storage/audit/index.h"
#include "storage/audit/key_list.h"
#include "storage/audit/query.h"
#include "storage/audit/scope.h"
#include "storage/state/review/page.h"

/* These read a batch. They reject with AUDIT_QUERY_INVALID or PAGE_TOKEN. */
int sr_review_search_audit(const Strongroom__V1__SearchAuditRequest *request, struct sr_view *view,
                           struct sr_review_page *page, struct sr_err *err);
int sr_review_count_audit(const Strongroom__V1__CountAuditRequest *request, struct sr_view *view,
                          struct sr_review_page *page, struct sr_err *err);

/* ---- What the searches share ---- */

/* It points into itself, and must not be copied. */
struct sr_review_query {
    struct sr_audit_query conditions; /* for entries */
    struct sr_audit_filters filters;  /* for the index */
    struct sr_buf scope;              /* for page tokens */
    struct sr_buf subject;
    Strongroom__V1__AuditFilter items[2], *pointers[2];
};

/* Fills the zeroed @ret, which borrows from @message. NULL matches all entries. Close @ret even
 * after the rejection AUDIT_QUERY_INVALID. */
int sr_review_query_open(const Strongroom__V1__AuditQuery *message, struct sr_review_query *ret,
                         struct sr_err *err);
void sr_review_query_close(struct sr_review_query *query);

/* Returns the newest entry that @view has. */
uint64_t sr_review_head(struct sr_view *view);
/* Takes one step (storage/state/audit/audit_step.h), and calls @each for all entries of its blocks,
 * which stay valid until @ret is closed. Some of them may have been searched before. */
int sr_review_step(struct sr_review_page *page, struct sr_view *view,
                   const struct sr_audit_step_request *request, sr_audit_each *each, void *arg,
                   struct sr_audit_step *ret, struct sr_err *err);

#endif
