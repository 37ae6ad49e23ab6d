/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts a MemberStatusResponse to JSON. Each field is listed, so that a new field of the message
 * does not reach the admin port by accident.
 */
#include "proto/status_json.h"

#include "proto/member.h"

const char *sr_role_name(Strongroom__V1__Role role)
{
    switch (role) {
    case STRONGROOM__V1__ROLE__VOTER:
        return "voter";
    case STRONGROOM__V1__ROLE__LEARNER:
        return "learner";
    case STRONGROOM__V1__ROLE__STANDBY:
        return "standby";
    default:
        return "none";
    }
}

/* Replaces the field @name with null, unless @is_known. */
static void null_unless(json_t *json, const char *name, bool is_known)
{
    if (!is_known) {
        json_object_set_new(json, name, json_null());
    }
}

static json_t *member_json(const Strongroom__V1__Member *member, bool has_progress,
                           enum sr_audience audience)
{
    json_t *json = json_object();
    sr_json_set_id(json, "id", member->id);
    sr_json_set_text(json, "name", member->name);
    sr_json_set_text(json, "zone", member->zone);
    sr_json_set_text(json, "region", member->region);
    sr_json_set_text(json, "peer_address", member->peer_address);
    if (audience == SR_AUDIENCE_CLIENT) {
        json_t *urls = sr_json_set_array(json, "client_urls");
        for (size_t i = 0; i < member->n_client_urls; i++) {
            json_array_append_new(urls, sr_json_string(member->client_urls[i]));
        }
    }
    sr_json_set_text(json, "role", sr_role_name(member->role));
    sr_json_set_text(json, "desired_role", sr_role_name(member->desired_role));
    sr_json_set_bool(json, "started", member->started);
    sr_json_set_bool(json, "has_repair_key", member->has_repair_key);
    sr_json_set_bool(json, "up", member->up);
    sr_json_set_bool(json, "caught_up", member->caught_up);
    sr_json_set_bool(json, "rolled_back", member->rolled_back);
    sr_json_set_number(json, "match_index", member->match_index);
    sr_json_set_number(json, "lag_entries", member->lag_entries);
    sr_json_set_number(json, "lag_ms", member->lag_ms);
    sr_json_set_text(json, "version", member->version);
    sr_json_set_number(json, "feature_level", member->feature_level);
    sr_json_set_number(json, "snapshot_bytes", member->snapshot_bytes);
    sr_json_set_number(json, "snapshot_total_bytes", member->snapshot_total_bytes);
    null_unless(json, "up", has_progress);
    null_unless(json, "caught_up", has_progress);
    null_unless(json, "lag_entries", member->up || member->match_index > 0);
    null_unless(json, "lag_ms", has_progress);
    return json;
}

static json_t *alarm_json(const Strongroom__V1__Alarm *alarm)
{
    json_t *json = json_object();
    sr_json_set_id(json, "member_id", alarm->member_id);
    sr_json_set_text(json, "alarm", sr_alarm_name(alarm->alarm));
    sr_json_set_number(json, "index", alarm->index);
    return json;
}

json_t *sr_member_status_json(const Strongroom__V1__MemberStatusResponse *status,
                              enum sr_audience audience)
{
    json_t *json = json_object();
    if (status->header != NULL) {
        sr_json_set_id(json, "cluster_id", status->header->cluster_id);
        sr_json_set_id(json, "member_id", status->header->member_id);
        sr_json_set_integer(json, "revision", status->header->revision);
    }
    sr_json_set_text(json, "version", status->version);
    sr_json_set_id(json, "leader", status->leader);
    sr_json_set_integer(json, "zones_survivable", status->zones_survivable);
    sr_json_set_bool(json, "has_progress", status->has_progress);
    sr_json_set_number(json, "progress_age_ms", status->progress_age_ms);
    sr_json_set_number(json, "feature_level", status->feature_level);
    sr_json_set_number(json, "epoch", status->epoch);
    null_unless(json, "zones_survivable", status->has_progress);
    null_unless(json, "progress_age_ms", status->progress_age_ms != UINT64_MAX);
    if (audience == SR_AUDIENCE_CLIENT) {
        sr_json_set_bool(json, "rehearsal", status->rehearsal);
    }
    if (status->scrub != NULL) {
        json_t *scrub = json_object();
        sr_json_set_number(scrub, "percent", status->scrub->percent);
        sr_json_set_number(scrub, "completed_ms", status->scrub->completed_ms);
        json_object_set_new(json, "scrub", scrub);
    }
    json_t *members = sr_json_set_array(json, "members");
    for (size_t i = 0; i < status->n_members; i++) {
        json_array_append_new(members,
                              member_json(status->members[i], status->has_progress, audience));
    }
    json_t *alarms = sr_json_set_array(json, "alarms");
    for (size_t i = 0; i < status->n_alarms; i++) {
        json_array_append_new(alarms, alarm_json(status->alarms[i]));
    }
    return json;
}

json_t *sr_finding_json(const Strongroom__V1__Finding *finding)
{
    json_t *json = json_object();
    sr_json_set_text(json, "name", finding->name);
    sr_json_set_text(json, "subject", finding->subject);
    sr_json_set_text(json, "severity", finding->severity);
    sr_json_set_text(json, "text", finding->text);
    sr_json_set_text(json, "remedy", finding->remedy);
    return json;
}
