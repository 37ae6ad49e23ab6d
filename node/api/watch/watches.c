/* SPDX-License-Identifier: Apache-2.0
 *
 * The turns of a loop in which its watchers get events. All in one turn read through one view.
 */
#include "base/clock.h"
#include "base/log.h"
#include "node/api/watch/watch_internal.h"

/* How long the loop reads events before it looks at its sockets again. */
#define POLL_BUDGET_NS UINT64_C(4000000)
/* How many blocked calls are looked at each time. A tick looks at all. */
#define UNBLOCKED_MAX 16

void api_watches_init(struct sr_api *api)
{
    struct api_watches *watches = sr_zalloc(sizeof(*watches));
    watches->api = api;
    watch_index_init(&watches->index);
    sr_list_init(&watches->streams);
    sr_list_init(&watches->blocked);
    sr_list_init(&watches->unsynced);
    sr_list_init(&watches->stalled);
    watches->next.revision = 1;
    watches->notifier.mailbox = api->mailbox;
    sr_store_add_notifier(api->env->store, &watches->notifier);
    api->watches = watches;
}

void api_watches_close(struct sr_api *api)
{
    struct api_watches *watches = api->watches;
    sr_check(sr_list_is_empty(&watches->streams));
    watch_index_close(&watches->index);
    sr_hashmap_close(&watches->by_id);
    sr_buf_close(&watches->packed);
    sr_buf_close(&watches->long_read.body);
    sr_free(watches->events);
    sr_free(watches->matches);
    sr_free(watches);
}

bool api_watches_on_msg(struct sr_api *api, const struct sr_msg *msg)
{
    struct api_watches *watches = api->watches;
    if (msg != &watches->notifier.msg) {
        return false;
    }
    watches->notifier_armed = false;
    watches->has_new_events = true;
    return true;
}

void api_watches_unblock(struct sr_api *api)
{
    struct api_watches *watches = api->watches;
    for (int i = 0; i < UNBLOCKED_MAX && !sr_list_is_empty(&watches->blocked); i++) {
        struct sr_list *item = watches->blocked.next;
        sr_list_remove(item);
        sr_list_append(&watches->blocked, item);
        watch_unblock(watches, sr_container(item, struct watch_stream, blocked));
    }
}

/* What comes after this rings the bell, and all that came before is in the next view. */
static void arm_notifier(struct api_watches *watches)
{
    if (!watches->notifier_armed && watches->live_count > 0) {
        watches->notifier_armed = true;
        sr_store_notifier_arm(&watches->notifier);
    }
}

static void read_with(struct api_watches *watches, struct sr_view *view)
{
    struct sr_consensus_info info;
    sr_consensus_info(watches->api->env->consensus, &info);
    watches->term = info.term;
    uint64_t started_ns = sr_clock_monotonic_ns();
    watch_live_read(watches, view, started_ns + POLL_BUDGET_NS / 2);
    while (!sr_list_is_empty(&watches->unsynced) &&
           sr_clock_monotonic_ns() < started_ns + POLL_BUDGET_NS) {
        watch_history_read(watches, view);
    }
}

void api_watches_poll(struct sr_api *api)
{
    struct api_watches *watches = api->watches;
    watch_check_users(watches);
    if (!watches->has_new_events && sr_list_is_empty(&watches->unsynced)) {
        return;
    }
    arm_notifier(watches);
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    int status = sr_view_open(api->env->store, &view, &err);
    if (status == SR_LIMIT) {
        return; /* all views are in use: the next tick tries again */
    }
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "service", "reading events failed", "reason=\"%s\"", err.text);
        return; /* the next tick ends all calls */
    }
    watches->has_new_events = false;
    watch_check_users(watches);
    read_with(watches, view);
    sr_view_close(view);
    if (watches->has_new_events || !sr_list_is_empty(&watches->unsynced)) {
        api_schedule_poll(api);
    }
}
