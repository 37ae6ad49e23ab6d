/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.ListAccess, with the code of `strongroom access describe`. The tables grow with the
 * product of users and permissions, so a worker builds them, up to a limit.
 */

#include "base/clock.h"
#include "node/api/review/builder.h"
#include "node/api/review/review.h"
#include "node/report/access_rows.h"
#include "proto/message.h"
#include "proto/review.pb-c.h"
#include "storage/mvcc/shares/shares.h"

#define TABLE_BYTES_MAX ((size_t)1024 * 1024)
#define VOLUMES_MAX     20

struct access_builder {
    struct api_builder builder;
    uint64_t max_subjects_per_hour;
};

struct volumes {
    Strongroom__V1__ReadVolume list[VOLUMES_MAX + 1]; /* the last receives what is displaced */
    Strongroom__V1__ReadVolume *pointers[VOLUMES_MAX];
    size_t count;
    json_t *names; /* owns the identities */
};

static void volumes_close(struct volumes *volumes)
{
    json_decref(volumes->names);
}

static void insert_volume(struct volumes *volumes, char *identity, uint64_t subjects)
{
    size_t at = volumes->count;
    for (; at > 0 && volumes->list[at - 1].subjects < subjects; at--) {
        volumes->list[at] = volumes->list[at - 1];
    }
    strongroom__v1__read_volume__init(&volumes->list[at]);
    volumes->list[at].identity = identity;
    volumes->list[at].subjects = subjects;
    volumes->count += volumes->count < VOLUMES_MAX;
}

static void list_volumes(const struct sr_store *store, struct volumes *volumes)
{
    const struct sr_shares *shares = sr_store_shares(store);
    for (size_t i = 0; i < shares->count; i++) {
        struct sr_share *share = shares->list[i];
        uint64_t subjects = sr_read_volume_count(&share->subjects_read, sr_clock_boot_ms());
        if (subjects > 0) {
            insert_volume(volumes, share->name, subjects);
        }
    }
    volumes->names = json_array();
    for (size_t i = 0; i < volumes->count; i++) {
        json_t *name = sr_json_string(volumes->list[i].identity); /* it need not be UTF-8 */
        json_array_append_new(volumes->names, name);
        volumes->list[i].identity = sr_unconst(json_string_value(name));
        volumes->pointers[i] = &volumes->list[i];
    }
}

static void run(struct api_worker *worker)
{
    struct access_builder *own = sr_container(worker, struct access_builder, builder.worker);
    SR_AUTO_PTR(report_source_close)
    struct report_source *source = api_builder_source(&own->builder);
    struct access_description description = {0};
    if (access_describe(source, TABLE_BYTES_MAX, &description, &own->builder.err) != SR_OK) {
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf tables = {0};
    sr_json_dump(description.tables, &tables);
    sr_buf_append_u8(&tables, 0);
    SR_AUTO(volumes_close) struct volumes volumes = {0};
    list_volumes(worker->store, &volumes);

    Strongroom__V1__ListAccessResponse response = STRONGROOM__V1__LIST_ACCESS_RESPONSE__INIT;
    response.auth_enabled = description.is_enabled;
    response.tables = (char *)tables.data;
    response.more_rows = description.is_truncated;
    response.emergencies = description.emergencies;
    response.n_emergencies = description.emergency_count;
    response.node = sr_unconst(source->operations->name(source));
    response.read_volumes = volumes.pointers;
    response.n_read_volumes = volumes.count;
    response.max_subjects_per_hour = own->max_subjects_per_hour;
    sr_message_append(&own->builder.response, &response.base);
}

void api_review_list_access(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind kind = API_BUILDER_KIND("sr-list-access", run);
    (void)message;
    const struct sr_policy *policy = api_policy(api);
    struct access_builder *own = sr_zalloc(sizeof(*own));
    if (policy->erasure.subjects_count > 0) { /* otherwise nothing is counted */
        own->max_subjects_per_hour = policy->audit.max_subjects_per_hour;
    }
    (void)api_builder_start(api, &own->builder, call, &kind);
}
