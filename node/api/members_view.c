/* SPDX-License-Identifier: Apache-2.0
 *
 * Who the members are, and how far they are. The first comes from the cluster record, or from the
 * configuration while there is none. The second is what the leader has told lately.
 */
#include "base/check.h"
#include "node/api/internal.h"
#include "node/cluster/restart_lock.h"
#include "storage/state/cluster.h"

/* ---- The record ---- */

static Strongroom__MemberInfo *initial_member(const struct sr_initial_member *from)
{
    Strongroom__MemberInfo *record = sr_alloc(sizeof(*record));
    strongroom__member_info__init(record);
    record->id = from->id;
    record->name = sr_strdup(from->name);
    record->zone = sr_strdup(from->zone);
    record->peer_address = sr_strdup(from->peer_url + sizeof("https://") - 1);
    record->n_client_urls = from->client_url_count;
    record->client_urls = sr_calloc(from->client_url_count, sizeof(char *));
    for (size_t i = 0; i < from->client_url_count; i++) {
        record->client_urls[i] = sr_strdup(from->client_urls[i]);
    }
    record->voter = true;
    record->feature_level = 1;
    return record;
}

static void add_initial_members(const struct sr_service_context *context,
                                Strongroom__Membership *record)
{
    sr_check(record->n_members == 0);
    record->members = sr_calloc(context->member_count, sizeof(record->members[0]));
    record->n_members = context->member_count;
    for (size_t i = 0; i < context->member_count; i++) {
        record->members[i] = initial_member(&context->members[i]);
    }
}

Strongroom__Membership *service_record(const struct sr_service *service)
{
    Strongroom__Membership *record = NULL;
    struct sr_err err = {0};
    /* It was unpacked when it was applied, so it can be unpacked now. */
    sr_check(sr_store_membership(service->context->store, &record, &err) == SR_OK);
    if (record->epoch == 0) {
        add_initial_members(service->context, record);
    }
    return record;
}

const Strongroom__MemberInfo *service_record_find(const Strongroom__Membership *record,
                                                    uint64_t id)
{
    for (size_t i = 0; i < record->n_members; i++) {
        if (record->members[i]->id == id) {
            return record->members[i];
        }
    }
    return NULL;
}

/* ---- Progress ---- */

bool service_progress(const struct sr_service *service, struct sr_member_progress *out,
                      size_t *ret_count)
{
    const struct sr_service_context *context = service->context;
    if (context->progress == NULL) {
        return false;
    }
    uint64_t age_ms = 0;
    *ret_count = context->progress(context->arg, out, &age_ms);
    return *ret_count > 0 && age_ms <= SR_PROGRESS_AGE_MS_MAX;
}

const struct sr_member_progress *service_progress_find(const struct sr_member_progress *list,
                                                       size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].id == id) {
            return &list[i];
        }
    }
    return NULL;
}

bool service_zone_members(const struct sr_service *service, const Strongroom__Membership *record,
                          struct sr_zone_member out[SR_MEMBERS_MAX])
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = 0;
    if (!service_progress(service, progress, &count)) {
        return false;
    }
    sr_restart_lock_health(record, progress, count, 0, out);
    return true;
}

/* A joining member has no role at first, then is a learner, and then a voter. It counts as a
 * learner from the start, so that it does not stop serving after it has begun. */
void service_members_view_tick(struct sr_service *service)
{
    struct sr_consensus_info info;
    sr_consensus_info(service->context->consensus, &info);
    service->is_learner = info.role != SR_ROLE_VOTER;
}
