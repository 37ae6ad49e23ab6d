/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches and prints the members with one MemberStatus call. A node responds even without a quorum,
 * so "?" and "unknown" mean that it has no recent contact with a leader.
 */
#include "cli/rpc/members.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"

#define PAUSE_MS 200

static const Members *fetch(struct sr_remote *remote, bool with_findings, bool with_busiest,
                            struct sr_err *err)
{
    Strongroom__V1__MemberStatusRequest request = STRONGROOM__V1__MEMBER_STATUS_REQUEST__INIT;
    request.findings = with_findings;
    request.busiest = with_busiest;
    return (const Members *)sr_remote_call(remote, SR_METHOD_CLUSTER_MEMBER_STATUS, REMOTE_READ,
                                           &request.base, NULL, err);
}

const Members *members_fetch(struct sr_remote *remote, struct sr_err *err)
{
    return fetch(remote, false, false, err);
}

const Members *members_fetch_findings(struct sr_remote *remote, bool with_busiest,
                                      struct sr_err *err)
{
    return fetch(remote, true, with_busiest, err);
}

const Member *members_by_id(const Members *members, uint64_t id)
{
    for (size_t i = 0; i < members->n_members; i++) {
        if (members->members[i]->id == id) {
            return members->members[i];
        }
    }
    return NULL;
}

/* A name takes precedence over an ID. */
const Member *members_find(const Members *members, const char *name_or_id)
{
    for (size_t i = 0; i < members->n_members; i++) {
        if (*name_or_id != 0 && strcmp(members->members[i]->name, name_or_id) == 0) {
            return members->members[i];
        }
    }
    int64_t id = 0;
    return text_to_id(name_or_id, &id) ? members_by_id(members, (uint64_t)id) : NULL;
}

const Member *members_require(const Members *members, const char *name_or_id, struct sr_err *err)
{
    const Member *member = members_find(members, name_or_id);
    if (member != NULL) {
        return member;
    }
    sr_err_set(err, SR_NOT_FOUND, "%s: no member has this name or id; there are", name_or_id);
    for (size_t i = 0; i < members->n_members; i++) {
        size_t used = strlen(err->text);
        snprintf(err->text + used, sizeof(err->text) - used, "%s %s (%016" PRIx64 ")",
                 i == 0 ? "" : ",", member_name(members->members[i]), members->members[i]->id);
    }
    return NULL;
}

static bool is_up(const Member *member)
{
    return member != NULL && member->up;
}

const Members *members_await_down(struct sr_remote *remote, const Members *members,
                                  const char *name_or_id, struct sr_err *err)
{
    uint64_t deadline_ns = sr_clock_monotonic_ns() + remote->timeout_ms * UINT64_C(1000000);
    while (members != NULL && is_up(members_find(members, name_or_id)) &&
           sr_clock_monotonic_ns() < deadline_ns) {
        progress_show("waiting until the leader reports %s as down", name_or_id);
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        sr_arena_reset(&remote->arena);
        members = members_fetch(remote, err);
    }
    return members;
}

static bool has_client_url(const Member *member, const char *url)
{
    for (size_t i = 0; i < member->n_client_urls; i++) {
        if (strcmp(member->client_urls[i], url) == 0) {
            return true;
        }
    }
    return false;
}

void members_exclude_endpoint(struct sr_remote *remote, const Members *members,
                              const Member *member)
{
    char *urls[SR_ENDPOINTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < remote->endpoint_count; i++) {
        if (!has_client_url(member, remote->endpoints[i])) {
            urls[count++] = sr_strdup(remote->endpoints[i]);
        }
    }
    bool none = count == 0;
    for (size_t i = 0; none && i < members->n_members && count < SR_ENDPOINTS_MAX; i++) {
        if (members->members[i] != member && members->members[i]->n_client_urls > 0) {
            urls[count++] = sr_strdup(members->members[i]->client_urls[0]);
        }
    }
    if (count > 0) {
        sr_remote_redirect(remote, urls, count);
    }
    for (size_t i = 0; i < count; i++) {
        sr_free(urls[i]);
    }
}

/* A node that was just removed still accepts calls before it stops, so the call may be retried
 * elsewhere. NOT_FOUND then means that the removal succeeded. */
int members_remove(struct sr_remote *remote, const Member *member, bool force, struct sr_err *err)
{
    enum sr_grpc_code code = SR_GRPC_OK;
    Strongroom__V1__MemberRemoveRequest request = STRONGROOM__V1__MEMBER_REMOVE_REQUEST__INIT;
    request.id = member->id;
    request.force = force;
    if (sr_remote_call(remote, SR_METHOD_CLUSTER_MEMBER_REMOVE, REMOTE_IDEMPOTENT, &request.base,
                       &code, err) == NULL &&
        code != SR_GRPC_NOT_FOUND) {
        return err->status;
    }
    output_result(member_change_json("removed", member_name(member), member->id),
                  "removed  %s (%016" PRIx64 ")\n", member_name(member), member->id);
    return SR_OK;
}

json_t *member_change_json(const char *done, const char *name, uint64_t id)
{
    return json_pack("{ss ss so}", "done", done, "name", name, "id", sr_json_id(id));
}

const char *member_role(const Member *member)
{
    bool to_vote = member->desired_role == STRONGROOM__V1__ROLE__VOTER;
    bool to_stand_by = member->desired_role == STRONGROOM__V1__ROLE__STANDBY;
    switch (member->role) {
    case STRONGROOM__V1__ROLE__VOTER:
        return to_stand_by ? "standby-to-be" : "voter";
    case STRONGROOM__V1__ROLE__LEARNER:
        return to_vote ? "voter-to-be" : "learner";
    case STRONGROOM__V1__ROLE__STANDBY:
        return "standby";
    default:
        return to_vote ? "(voter)" : to_stand_by ? "(standby)" : "(learner)";
    }
}

/* ---- Text ---- */

static void join_urls(const Member *member, char *out, size_t size)
{
    size_t used = 0;
    out[0] = 0;
    for (size_t i = 0; i < member->n_client_urls && used < size; i++) {
        used += (size_t)snprintf(out + used, size - used, "%s%s", i == 0 ? "" : ",",
                                 member->client_urls[i]);
    }
}

/* Sets the member's replication state, or "?" if it is unknown. */
static void set_progress(struct output_table *table, size_t column, const Members *members,
                         const Member *member)
{
    char lag[48] = "";
    if (member->desired_role == STRONGROOM__V1__ROLE__STANDBY) {
        (void)snprintf(lag, sizeof(lag), ", lag %.1f s", (double)member->lag_ms / 1000);
    }
    if (!members->has_progress) {
        output_table_set(table, column, "?");
    } else if (member->snapshot_total_bytes > 0) {
        output_table_set(table, column, "snapshot %u%%%s",
                         (unsigned)(100 * member->snapshot_bytes / member->snapshot_total_bytes),
                         lag);
    } else if (!member->up && !member->started) {
        output_table_set(table, column, "not joined");
    } else if (!member->up) {
        output_table_set(table, column, "down%s", lag);
    } else if (member->rolled_back) {
        output_table_set(table, column, "rolled back%s", lag);
    } else if (member->caught_up) {
        output_table_set(table, column, "caught up%s", lag);
    } else if (member->lag_entries == 0) {
        output_table_set(table, column, "not ready%s", lag);
    } else {
        output_table_set(table, column, "%" PRIu64 " behind%s", member->lag_entries, lag);
    }
}

void members_print_table(const Members *members, member_state_cb own_state, const void *arg)
{
    static const char *const titles[] = {"NAME",    "ID",           "ZONE",
                                         "ROLE",    "STATE",        "FEATURE LEVEL",
                                         "VERSION", "PEER ADDRESS", "CLIENT URLS"};
    struct output_table table;
    output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *member = members->members[i];
        output_table_row(&table);
        output_table_set(&table, 0, "%s", member_name(member));
        output_table_set(&table, 1, "%016" PRIx64, member->id);
        output_table_set(&table, 2, "%s%s%s", member->region, *member->region != 0 ? "/" : "",
                         member->zone);
        output_table_set(&table, 3, "%s",
                         member->id == members->leader ? "leader" : member_role(member));
        if (own_state != NULL && (members->leader == 0 || !members->has_progress)) {
            output_table_set(&table, 4, "%s", own_state(arg, member, (char[OUTPUT_CELL_BYTES]){0}));
        } else {
            set_progress(&table, 4, members, member);
        }
        output_table_set(&table, 5, "%u", member->feature_level);
        output_table_set(&table, 6, "%s", *member->version != 0 ? member->version : "?");
        output_table_set(&table, 7, "%s", member->peer_address);
        char urls[OUTPUT_CELL_BYTES];
        join_urls(member, urls, sizeof(urls));
        output_table_set(&table, 8, "%s", urls);
    }
    output_table_close(&table);
}

static void print_scrub(const char *name, const Strongroom__V1__Scrub *scrub)
{
    char date[SR_RFC3339_CHARS];
    printf("last scrub        %s: %s", name,
           scrub->completed_ms == 0 ? "none yet" : sr_rfc3339_text(scrub->completed_ms, date));
    if (scrub->percent < 100) {
        printf("; in progress, %u%%", scrub->percent);
    }
    puts("");
}

void members_print_summary(const Members *members)
{
    const Member *leader = members_by_id(members, members->leader);
    if (members->rehearsal) {
        puts("rehearsal         this cluster is not production, and makes no backups");
    }
    if (leader == NULL) {
        puts("leader            unknown");
    } else {
        printf("leader            %s, zone %s\n", member_name(leader), leader->zone);
    }
    if (leader == NULL || (members->has_progress && members->zones_survivable < 0)) {
        printf("zones survivable  none: %s\n",
               leader == NULL ? "there is no leader" : "no quorum is caught up");
    } else if (members->has_progress) {
        printf("zones survivable  %d\n", members->zones_survivable);
    } else {
        puts("zones survivable  unknown: no recent progress report from a leader");
    }
    const Member *standby = members_best_standby(members);
    if (standby != NULL && members->has_progress) {
        printf("standby lag (RPO) %.1f s on %s, region %s\n", (double)standby->lag_ms / 1000,
               member_name(standby), standby->region);
    } else if (standby != NULL) {
        puts("standby lag (RPO) unknown");
    }
    printf("feature level     %u\n", members->feature_level);
    const Member *responder =
        members->header == NULL ? NULL : members_by_id(members, members->header->member_id);
    if (members->scrub != NULL) {
        print_scrub(responder == NULL ? "?" : member_name(responder), members->scrub);
    }
}
