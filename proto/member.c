/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the syntax of names, addresses, URLs, and members, without resolving hosts. Also finds
 * members, and names alarms.
 */
#include "proto/member.h"

#include <string.h>

#include "proto/limits.h"
#include "proto/rpc.pb-c.h"

static const char https[] = "https://";
static const char http[] = "http://";

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

bool sr_is_name(const char *text)
{
    size_t size = strlen(text);
    return size >= 1 && size <= SR_NAME_BYTES_MAX &&
           strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == size && text[0] != '-' &&
           text[size - 1] != '-';
}

static bool is_port(const char *digits)
{
    size_t count = strspn(digits, "0123456789");
    if (count == 0 || count > 5 || digits[count] != 0 || digits[0] == '0') {
        return false;
    }
    unsigned port = 0;
    for (size_t i = 0; i < count; i++) {
        port = port * 10 + (unsigned)(digits[i] - '0');
    }
    return port <= 65535;
}

bool sr_split_address(const char *text, char ret_host[SR_HOST_BYTES_MAX + 1])
{
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || !is_port(colon + 1)) {
        return false;
    }
    const char *host = text;
    size_t host_size = (size_t)(colon - text);
    bool bracketed = host[0] == '[' && host_size > 2 && host[host_size - 1] == ']';
    if (bracketed) {
        host++;
        host_size -= 2;
    }
    bool has_colon = memchr(host, ':', host_size) != NULL;
    if (host_size > SR_HOST_BYTES_MAX || has_colon != bracketed) {
        return false;
    }
    memcpy(ret_host, host, host_size);
    ret_host[host_size] = 0;
    /* Names and numbers have no other characters, and this text goes to logs and terminals. */
    return strspn(ret_host, bracketed ? HOST_CHARACTERS ":%" : HOST_CHARACTERS) == host_size;
}

bool sr_is_address(const char *text)
{
    char host[SR_HOST_BYTES_MAX + 1];
    return sr_split_address(text, host);
}

bool sr_is_client_url(const char *text)
{
    return strncmp(text, https, sizeof(https) - 1) == 0 && sr_is_address(text + sizeof(https) - 1);
}

const char *sr_peer_url_address(const char *text)
{
    const char *address = NULL;
    if (strncmp(text, https, sizeof(https) - 1) == 0) {
        address = text + sizeof(https) - 1;
    } else if (strncmp(text, http, sizeof(http) - 1) == 0) {
        address = text + sizeof(http) - 1;
    }
    return address != NULL && sr_is_address(address) ? address : NULL;
}

static bool is_name_or_vacant(const char *text, bool vacant)
{
    return (vacant && text[0] == 0) || sr_is_name(text);
}

bool sr_is_member(const Strongroom__MemberInfo *member, bool vacant)
{
    if (member->id == 0 || !is_name_or_vacant(member->name, vacant) ||
        !is_name_or_vacant(member->zone, vacant) || !sr_is_address(member->peer_address) ||
        member->n_client_urls > SR_CLIENT_URLS_MAX ||
        !is_name_or_vacant(member->region, !member->standby) ||
        (member->standby && member->voter) || member->n_repairs > SR_REPAIRS_MAX ||
        (member->repair_key.len != 0 && member->repair_key.len != SR_REPAIR_KEY_BYTES) ||
        (member->token_hash.len != 0 && member->token_hash.len != SR_TOKEN_HASH_BYTES)) {
        return false;
    }
    for (size_t i = 0; i < member->n_client_urls; i++) {
        if (!sr_is_client_url(member->client_urls[i])) {
            return false;
        }
    }
    return true;
}

const Strongroom__MemberInfo *sr_cluster_member(const Strongroom__Membership *membership,
                                                uint64_t id)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->id == id) {
            return membership->members[i];
        }
    }
    return NULL;
}

const Strongroom__MemberInfo *sr_cluster_member_named(const Strongroom__Membership *membership,
                                                      const char *name)
{
    for (size_t i = 0; name[0] != 0 && i < membership->n_members; i++) {
        if (strcmp(membership->members[i]->name, name) == 0) {
            return membership->members[i];
        }
    }
    return NULL;
}

const Strongroom__Repair *sr_member_last_repair(const Strongroom__MemberInfo *member)
{
    return member->n_repairs > 0 ? member->repairs[member->n_repairs - 1] : NULL;
}

const Strongroom__Repair *sr_member_find_repair(const Strongroom__MemberInfo *member,
                                                uint64_t removed)
{
    for (size_t i = 0; i < member->n_repairs; i++) {
        if (member->repairs[i]->removed == removed) {
            return member->repairs[i];
        }
    }
    return NULL;
}

bool sr_member_is_under_repair(const Strongroom__MemberInfo *member)
{
    const Strongroom__Repair *last = sr_member_last_repair(member);
    return last != NULL && !last->is_verified;
}

void sr_membership_hide_repair_keys(Strongroom__Membership *membership, uint64_t kept)
{
    /* Their memory is still freed with the copy. */
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->id != kept) {
            membership->members[i]->repair_key.len = 0;
        }
    }
    for (size_t i = 0; i < membership->n_leaving; i++) {
        membership->leaving[i]->repair_key.len = 0;
    }
}

const char *sr_repair_cause_name(Strongroom__Repair__Cause cause)
{
    static const char *const names[] = {"unknown",  "empty",    "corrupt",
                                        "diverged", "outdated", "requested"};
    return names[(size_t)cause < sizeof(names) / sizeof(names[0]) ? cause : 0];
}

const char *sr_alarm_name(int alarm)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(&etcdserverpb__alarm_type__descriptor, alarm);
    return value == NULL ? "UNKNOWN" : value->name;
}

const Strongroom__AlarmInfo *sr_cluster_alarm(const Strongroom__Membership *membership,
                                              uint64_t member, uint32_t type)
{
    for (size_t i = 0; i < membership->n_alarms; i++) {
        if (membership->alarms[i]->member_id == member && membership->alarms[i]->alarm == type) {
            return membership->alarms[i];
        }
    }
    return NULL;
}

bool sr_cluster_has_alarm(const Strongroom__Membership *membership, uint64_t member, uint32_t type)
{
    return sr_cluster_alarm(membership, member, type) != NULL;
}
