/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the export of a subject. Each page is a linearizable read of one batch, so it takes turns
 * with other reads, and waits for the memory of its response.
 */
#include "node/api/subject/subject.h"

#include "base/clock.h"
#include "node/api/audit/moved.h"
#include "node/api/auth/auth.h"
#include "node/api/core/subject_reads.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/state/history/subject_export.h"

struct export_read {
    struct sr_buf body;
    struct sr_buf keys;            /* of its records, each after its size as a u32 */
    struct sr_moved_source *moved; /* the loop's; may be NULL */
    int64_t header_revision;
    uint64_t deadline_ms; /* until which it waits for moved audit entries */
};

static struct export_read *read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct export_read);
}

static void note_key(void *keys, struct sr_bytes key)
{
    sr_buf_append_u32(keys, (uint32_t)key.size);
    sr_buf_append(keys, key.data, key.size);
}

static int authorize_page(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                          struct api_batch *batch)
{
    struct export_read *read = read_of(pending);
    read->moved = api_moved_source(api);
    return api_authorize_batch(api, pending, view, batch);
}

/* SR_AGAIN: the page is empty so far, and waits for a backup target. */
static int pack_page(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct export_read *read = read_of(pending);
    sr_buf_wipe(&read->keys);
    SR_AUTO(sr_subject_page_wipe)
    struct sr_subject_page page = {.on_record = note_key, .arg = &read->keys, .moved = read->moved};
    SR_TRY(sr_subject_export(batch->input, sr_view_store(view), view, &page, &batch->err));
    if (page.is_waiting && page.lines.size == 0 &&
        sr_clock_monotonic_ms() < read_of(pending)->deadline_ms) {
        batch->is_waiting = true;
        return SR_AGAIN;
    }
    Strongroom__V1__SubjectExportResponse response = STRONGROOM__V1__SUBJECT_EXPORT_RESPONSE__INIT;
    sr_buf_append_u8(&page.lines, 0);
    response.lines = (char *)page.lines.data;
    response.next_page_token = sr_binary_from(sr_buf_bytes(&page.next_token));
    sr_message_append(&read_of(pending)->body, &response.base);
    return SR_OK;
}

static int step_page(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    int status = pack_page(pending, view, batch);
    read_of(pending)->header_revision = sr_view_revision(view);
    batch->held_bytes = read_of(pending)->body.size;
    return status;
}

static void finish_page(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    /* The prefix may cover many subjects, and each counts toward the alert for mass reads. */
    struct sr_reader keys = sr_reader_of(read_of(pending)->keys.data, read_of(pending)->keys.size);
    while (sr_reader_left(&keys) > 0) {
        api_count_subject_of(pending->call, sr_read_bytes(&keys, sr_read_u32(&keys)));
    }
    SR_AUTO(sr_buf_close) struct sr_buf body = SR_TAKE(read_of(pending)->body);
    int64_t revision = read_of(pending)->header_revision;
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void reset_page(struct api_pending *pending)
{
    sr_buf_close(&read_of(pending)->body);
    sr_buf_wipe(&read_of(pending)->keys);
}

static void handle_export(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = authorize_page,
                                               .step = step_page,
                                               .finish = finish_page,
                                               .reset = reset_page};
    (void)message;
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *read_of(pending) =
            (struct export_read){.deadline_ms = sr_clock_monotonic_ms() + API_MOVED_WAIT_MS};
        pending->read_size = API_READ_BULK;
        api_schedule_read(api, pending);
    }
}

static const struct api_method methods[] = {
    {SR_METHOD_SUBJECT_EXPORT, handle_export, .flags = LINEARIZABLE},
    {0},
};

const struct api_service api_subject_service = {.methods = methods};
