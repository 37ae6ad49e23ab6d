/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.ListPending, in three steps:
 *
 * 1. The loop takes references to the state, selects the actions and erasures of the page, and
 * decides what the caller may do with each. Only it has the caller's permissions.
 * 2. A read thread reads the approvals, dates, and requests of the erasures.
 * 3. The effects are described, from those alone. For a policy or a change of access,
 * that can visit all users for each change, so such a page is finished on a worker thread.
 *
 * The first page has all actions, of which there are few. The hidden subjects follow, and then the
 * undecided erasures. A page token is TOKEN_HIDDEN and the last subject of its page, or
 * TOKEN_REQUESTS and the last subject ID.
 */
#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/core/worker.h"
#include "node/api/policy/retention.h"
#include "node/api/review/pending_effects.h"
#include "node/api/review/pending_eligibility.h"
#include "node/api/review/review.h"
#include "proto/level.h"
#include "proto/pending_action.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/request_page.h"
#include "storage/state/policy_change/pending_command.h"
#include "storage/state/subject/erasure.h"

#define TOKEN_HIDDEN   1
#define TOKEN_REQUESTS 2
/* A page ends with this many erasures, or once their subjects have this size. */
#define PAGE_ERASURES      100
#define PAGE_SUBJECT_BYTES ((size_t)32 * 1024)

struct item {
    Strongroom__V1__PendingReview review;
    char *approvers[SR_ADMINISTRATORS_MAX];
    struct api_effects effects;
    const Strongroom__V1__PendingAction *action; /* NULL: it is an erasure */
    const Strongroom__HiddenSubject *erasure;    /* NULL: it is not hidden */
    const Strongroom__ErasureRecord *record;     /* of an undecided erasure */
    bool has_revoked_requester;
};

struct page {
    struct api_worker worker;
    int64_t revision;
    struct api_effects_basis basis; /* the page has a reference to each part */
    struct sr_hidden_set *hidden;
    Strongroom__HiddenSubject erasures[PAGE_ERASURES];
    bool are_approved[PAGE_ERASURES];
    size_t erasure_count;
    bool has_requests;              /* no hidden subject is left for a later page */
    struct sr_bytes requests_after; /* in the request, so valid during the batch */
    struct sr_request_page requests;
    struct item *items;
    size_t count;
    bool is_costly;
    struct sr_buf next_token;
    /* The results of describe_page. */
    struct sr_buf body;
    int status;
    struct sr_err err;
};

static void free_page(struct api_worker *worker)
{
    struct page *page = sr_container(worker, struct page, worker);
    for (size_t i = 0; i < page->count; i++) {
        api_effects_close(&page->items[i].effects);
    }
    sr_shared_unref(page->basis.state);
    sr_shared_unref(page->basis.users);
    sr_shared_unref(page->basis.erasure);
    sr_hold_set_unref(page->basis.holds);
    sr_hidden_set_unref(page->hidden);
    sr_request_page_close(&page->requests);
    sr_buf_close(&page->next_token);
    sr_buf_close(&page->body);
    sr_free(page->items);
    sr_free(page);
}

/* ---- Selecting ---- */

static enum sr_api_error read_state(struct sr_api *api, struct page *page)
{
    struct sr_store *store = api->env->store;
    page->revision = sr_store_revision(store);
    SR_SHARED const Strongroom__V1__PolicyState *current = sr_store_policy(store);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_store_retention(store);
    Strongroom__V1__PolicyState *state = sr_shared_copy(&current->base);
    page->basis = (struct api_effects_basis){
        .state = state,
        .erasure = sr_store_erasure_with(store, &page->hidden),
        .holds = sr_hold_set_ref(sr_unconst(retention.holds)),
        .may_lack_holds = sr_backup_may_lack_holds(membership, catalog, api_policy(api)->backup),
        .needs_approvals = sr_store_feature_level(store) >= SR_LEVEL_APPROVALS,
        .now_ms = sr_clock_wall_ms()};
    page->items = sr_calloc(state->n_pending + (size_t)2 * PAGE_ERASURES, sizeof(*page->items));
    return api->policy.version == 0 ? SR_API_POLICY_UNKNOWN
                                    : api_retention_review_actions(api, state);
}

/* Adds an item with @review and the caller's eligibility. Its strings are copied, because the loop
 * can replace its policy while the worker runs. */
static struct item *add_item(struct sr_api *api, const struct sr_call *call, struct page *page,
                             const Strongroom__V1__PendingAction *action,
                             Strongroom__V1__PendingReview review)
{
    struct item *item = &page->items[page->count++];
    api_effects_open(&item->effects, &page->basis);
    review.approvers = item->approvers;
    api_eligibility_fill(api, call, action, &review);
    for (size_t i = 0; i < review.n_approvers; i++) {
        review.approvers[i] = api_effects_name(&item->effects, review.approvers[i]);
    }
    review.requester = api_effects_name(&item->effects, review.requester);
    review.reason = api_effects_escape(&item->effects, review.reason);
    review.case_name = api_effects_escape(&item->effects, review.case_name);
    item->review = review;
    item->action = action;
    return item;
}

static Strongroom__V1__PendingReview review_of_action(const Strongroom__V1__PendingAction *action,
                                                      uint64_t now_ms)
{
    Strongroom__V1__PendingReview review = STRONGROOM__V1__PENDING_REVIEW__INIT;
    review.id = action->id;
    review.kind = sr_unconst(sr_action_kind_of(action).name);
    review.requester = action->requester;
    review.time_ms = action->time_ms;
    review.is_approved = action->approver[0] != 0 || sr_action_is_decided(action);
    review.due_ms =
        now_ms + (sr_action_is_decided(action) ? 0 : action->grace_period_ms - action->elapsed_ms);
    if (action->kind_case == SR_ACTION_KIND(RELEASE_HOLD)) {
        review.subject = action->release_hold->subject;
        review.case_name = action->release_hold->case_name;
        review.reason = action->release_hold->reason;
    } else if (action->kind_case == SR_ACTION_KIND(SHORTEN_RETENTION)) {
        review.subject = action->shorten_retention->subject;
        review.reason = action->shorten_retention->reason;
    } else if (action->kind_case == SR_ACTION_KIND(PURGE)) {
        review.reason = action->purge->reason;
    } else if (action->kind_case == SR_ACTION_KIND(REINSTATE)) {
        review.reason = action->reinstate->reason;
    }
    return review;
}

static void select_actions(struct sr_api *api, const struct sr_call *call, struct page *page)
{
    const Strongroom__V1__PolicyState *state = page->basis.state;
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = state->pending[i];
        struct item *item =
            add_item(api, call, page, action, review_of_action(action, page->basis.now_ms));
        item->has_revoked_requester = sr_pending_has_revoked_requester(&api->policy, state, action);
        page->is_costly |= api_effects_are_costly(action);
    }
    if (page->is_costly) {
        page->basis.users = sr_shared_copy(&sr_access_auth_state(api_access(api))->base);
    }
}

static Strongroom__V1__PendingReview review_of_erasure(const Strongroom__HiddenSubject *request)
{
    Strongroom__V1__PendingReview review = STRONGROOM__V1__PENDING_REVIEW__INIT;
    review.kind = sr_unconst("erasure");
    review.subject = request->subject;
    review.revision = request->revision;
    review.requester = request->requester;
    review.reason = request->reason;
    review.time_ms = request->time_ms;
    review.due_ms = request->due_ms;
    return review;
}

static void select_requests(struct sr_api *api, const struct sr_call *call, struct page *page)
{
    for (size_t i = 0; i < page->requests.count; i++) {
        const Strongroom__ErasureRecord *record = page->requests.records[i];
        Strongroom__V1__PendingReview review = STRONGROOM__V1__PENDING_REVIEW__INIT;
        review.kind = sr_unconst("erasure");
        review.subject = record->subject;
        review.revision = record->revision;
        review.requester = record->request->author;
        review.reason = record->request->reason;
        review.time_ms = record->request->time_ms;
        review.due_ms = record->expires_ms;
        review.only_approves = true;
        if (sr_request_is_undecided(record->state)) {
            add_item(api, call, page, NULL, review)->record = record;
        }
    }
    if (page->requests.next_after.size > 0) {
        sr_buf_append_u8(&page->next_token, TOKEN_REQUESTS);
        sr_buf_append(&page->next_token, page->requests.next_after.data,
                      page->requests.next_after.size);
    }
}

static void select_erasures(struct sr_api *api, const struct sr_call *call, struct page *page)
{
    for (size_t i = 0; i < page->erasure_count; i++) {
        const Strongroom__HiddenSubject *request = &page->erasures[i];
        Strongroom__V1__PendingReview review = review_of_erasure(request);
        review.is_approved = page->are_approved[i];
        struct item *item = add_item(api, call, page, NULL, review);
        item->erasure = request;
        item->review.may_cancel &= request->deleted_records == 0;
    }
}

/* ---- Reading ---- */

static struct page **page_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct page *);
}

static void list_hidden(struct sr_api *api, struct page *page, struct sr_bytes after)
{
    const struct sr_hidden_subject *next = sr_hidden_set_after(page->hidden, after);
    for (size_t bytes = 0;
         next != NULL && page->erasure_count < PAGE_ERASURES && bytes < PAGE_SUBJECT_BYTES;) {
        page->erasures[page->erasure_count++] =
            sr_grace_period_describe(page->basis.erasure, api_policy(api), next);
        after = next->prefix;
        bytes += after.size;
        next = sr_hidden_set_after(page->hidden, after);
    }
    page->has_requests = next == NULL;
    if (next != NULL) {
        sr_buf_append_u8(&page->next_token, TOKEN_HIDDEN);
        sr_buf_append(&page->next_token, after.data, after.size);
    }
}

/* On the loop: determines what the page has. */
static int prepare_page(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                        struct api_batch *batch)
{
    SR_TRY(api_authorize_admin_batch(api, pending, view, batch));
    const Strongroom__V1__ListPendingRequest *request = batch->input;
    struct sr_bytes token = sr_bytes_from(request->page_token);
    bool is_in_requests = token.size == 1 + SR_SUBJECT_ID_BYTES && token.data[0] == TOKEN_REQUESTS;
    if (token.size > 0 && !is_in_requests &&
        (token.data[0] != TOKEN_HIDDEN || token.data[token.size - 1] != '/')) {
        return sr_reject(&batch->err, SR_API_PAGE_TOKEN);
    }
    struct page *page = *page_of(pending) = sr_zalloc(sizeof(*page));
    SR_TRY(sr_reject(&batch->err, read_state(api, page)));
    struct sr_bytes after =
        token.size > 0 ? (struct sr_bytes){token.data + 1, token.size - 1} : token;
    if (token.size == 0) {
        select_actions(api, pending->call, page);
    }
    if (is_in_requests) {
        page->has_requests = true;
        page->requests_after = after;
    } else {
        list_hidden(api, page, after);
    }
    return SR_OK;
}

/* Any thread: reads what the database has about the erasures, which takes a few pages for each. */
static int step_page(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct page *page = *page_of(pending);
    for (size_t i = 0; i < page->erasure_count; i++) {
        SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
        struct sr_subject subject =
            sr_subject_named(sr_view_cipher(view), sr_bytes_from(page->erasures[i].subject));
        SR_TRY(sr_register_load(view, subject.id, &request, &batch->err));
        page->are_approved[i] = request.record.approval != NULL;
    }
    SR_TRY(sr_reject(&batch->err,
                     api_retention_review_erasures(view, page->erasures, page->erasure_count)));
    return page->has_requests ? sr_request_page_read_open(view, page->requests_after, PAGE_ERASURES,
                                                          &page->requests, &batch->err)
                              : SR_OK;
}

static void reset_page(struct api_pending *pending)
{
    struct page *page = SR_TAKE(*page_of(pending));
    if (page != NULL) {
        free_page(&page->worker);
    }
}

/* ---- Describing ---- */

/* Appends a response with only @item to @body. Concatenated messages are one message. */
static int describe_item(struct item *item, struct sr_buf *body, struct sr_err *err)
{
    Strongroom__V1__PendingReview *review = &item->review;
    if (item->action != NULL) {
        SR_TRY(
            api_effects_of_action(&item->effects, item->action, item->has_revoked_requester, err));
    } else if (item->record != NULL) {
        api_effects_of_request(&item->effects, item->record);
    } else {
        api_effects_of_erasure(&item->effects, item->erasure, review->is_approved);
    }
    /* Below feature level 2, whatever is pending takes effect when it is due. */
    review->is_approved |= !item->effects.basis->needs_approvals;
    review->effects = (void *)item->effects.list.data;
    review->n_effects = item->effects.list.size / sizeof(void *);
    if (item->effects.only_waits) {
        review->eligibility = API_ELIGIBILITY(ONLY_WAITS);
        review->n_approvers = 0;
    }
    Strongroom__V1__ListPendingResponse response = STRONGROOM__V1__LIST_PENDING_RESPONSE__INIT;
    response.actions = &review;
    response.n_actions = 1;
    sr_message_append(body, &response.base);
    return SR_OK;
}

static void describe_page(struct api_worker *worker)
{
    struct page *page = sr_container(worker, struct page, worker);
    for (size_t i = 0; i < page->count && page->status == SR_OK && !atomic_load(&worker->stopping);
         i++) {
        page->status = describe_item(&page->items[i], &page->body, &page->err);
    }
    Strongroom__V1__ListPendingResponse response = STRONGROOM__V1__LIST_PENDING_RESPONSE__INIT;
    response.next_page_token = sr_binary_from(sr_buf_bytes(&page->next_token));
    if (page->next_token.size > 0) {
        sr_message_append(&page->body, &response.base);
    }
}

/* ---- Responding ---- */

static void respond(struct sr_api *api, struct sr_call *call, struct page *page)
{
    if (page->status != SR_OK) {
        api_fail_read(api, call, &page->err);
    } else if (page->body.size > API_COPIED_BYTES_MAX && !sr_call_reserve(call, page->body.size)) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
    } else {
        struct sr_consensus_info info;
        sr_consensus_info(api->env->consensus, &info);
        api_reply_with(api, call, page->revision, info.term, &page->body);
    }
}

/* The page has only what the caller was permitted to read when it was selected, so it needs no
 * second authorization. */
static void poll_page(struct sr_api *api, struct api_stream *stream)
{
    struct page *page = sr_container(stream, struct page, worker.stream);
    if (atomic_load(&page->worker.exited)) {
        struct sr_call *call = stream->call;
        api_stream_cancel(api, stream); /* a later tick frees the page */
        respond(api, call, page);
    }
}

static void finish_page(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_page, .free = api_worker_cancel},
        .name = "sr-pending",
        .run = describe_page,
        .free = free_page};
    (void)term;
    struct page *page = SR_TAKE(*page_of(pending));
    struct sr_call *call = api_pending_drop(api, pending);
    select_erasures(api, call, page);
    select_requests(api, call, page);
    if (!page->is_costly) {
        describe_page(&page->worker);
        respond(api, call, page);
    } else if (api_worker_start(api, &page->worker, call, &kind)) {
        return;
    }
    free_page(&page->worker);
}

void api_review_list_pending(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = prepare_page,
                                               .step = step_page,
                                               .finish = finish_page,
                                               .reset = reset_page};
    (void)message;
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *page_of(pending) = NULL;
        pending->read_size = API_READ_BULK;
        api_schedule_read(api, pending);
    }
}
