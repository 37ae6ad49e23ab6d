/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and applies the rules of peer.certificate_names. A member's name has no dot and no slash,
 * so {name} never matches across a label of a DNS name or a segment of a URI.
 */
#include "proto/certificate/name.h"

#include <stdio.h>
#include <string.h>

#include "proto/member.h"

#define PLACEHOLDER       SR_CERTIFICATE_RULE_BARE
#define PLACEHOLDER_BYTES (sizeof(PLACEHOLDER) - 1)
#define LABEL_CHARS       "abcdefghijklmnopqrstuvwxyz0123456789-"
#define URI_CHARS         LABEL_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._~:/@%+="
#define TEXT_BYTES_MAX    190 /* so that it fits a certificate name with any member's name */

/* Returns the size of the member's name before the "=" of @rule, or 0 if it is for every member. */
static size_t member_size(const char *rule)
{
    size_t size = strspn(rule, LABEL_CHARS);
    return rule[size] == '=' ? size : 0;
}

/* Copies @size bytes of @text, and returns whether they are a valid member name. */
static bool copy_member(const char *text, size_t size, char ret[SR_NAME_BYTES_MAX + 1])
{
    (void)snprintf(ret, SR_NAME_BYTES_MAX + 1, "%.*s", (int)size, text);
    return size <= SR_NAME_BYTES_MAX && sr_is_name(ret);
}

bool sr_certificate_name_is_uri(const char *text)
{
    return strstr(text, "://") != NULL;
}

static bool is_certificate_name(const char *name)
{
    if (sr_certificate_name_is_uri(name)) {
        return name[0] != ':' && name[strspn(name, URI_CHARS)] == '\0';
    }
    return name[0] != '\0' && name[0] != '.' && name[strspn(name, LABEL_CHARS ".")] == '\0' &&
           strstr(name, "..") == NULL && name[strlen(name) - 1] != '.';
}

const char *sr_certificate_rule_check(const char *rule)
{
    char member[SR_NAME_BYTES_MAX + 1] = "n1";
    char name[SR_CERTIFICATE_NAME_BYTES];
    size_t size = member_size(rule);
    if (strlen(rule + size) > TEXT_BYTES_MAX) {
        return "is longer than 190 bytes";
    }
    /* Without either, one certificate would be valid for all members. */
    if (size > 0 ? !copy_member(rule, size, member) : strstr(rule, PLACEHOLDER) == NULL) {
        return "must contain {name}, or start with a member's name and =";
    }
    return sr_certificate_rule_expand(rule, member, name) && is_certificate_name(name)
               ? NULL
               : "must be a URI, or a DNS name in lower case, without wildcards and with at most "
                 "one {name}";
}

bool sr_certificate_rule_expand(const char *rule, const char *member,
                                char ret[SR_CERTIFICATE_NAME_BYTES])
{
    size_t size = member_size(rule);
    if (size > 0) {
        (void)snprintf(ret, SR_CERTIFICATE_NAME_BYTES, "%s", rule + size + 1);
        return strlen(member) == size && memcmp(member, rule, size) == 0;
    }
    const char *at = strstr(rule, PLACEHOLDER);
    return member[0] != '\0' &&
           snprintf(ret, SR_CERTIFICATE_NAME_BYTES, "%.*s%s%s", (int)(at - rule), rule, member,
                    at + PLACEHOLDER_BYTES) < SR_CERTIFICATE_NAME_BYTES;
}

/* Gets the only member to which @rule could give @name. */
static bool find_candidate(const char *rule, const char *name, char ret[SR_NAME_BYTES_MAX + 1])
{
    if (member_size(rule) > 0) {
        return copy_member(rule, member_size(rule), ret);
    }
    size_t fixed = strlen(rule) - PLACEHOLDER_BYTES;
    return strlen(name) > fixed &&
           copy_member(name + (strstr(rule, PLACEHOLDER) - rule), strlen(name) - fixed, ret);
}

bool sr_certificate_rule_matches(const char *rule, const char *member, const char *name)
{
    char candidate[SR_NAME_BYTES_MAX + 1];
    char expected[SR_CERTIFICATE_NAME_BYTES];
    /* A signed status states its own member, and with dots that name would widen the rule. */
    return (member != NULL ? sr_is_name(member) : find_candidate(rule, name, candidate)) &&
           sr_certificate_rule_expand(rule, member != NULL ? member : candidate, expected) &&
           strcmp(expected, name) == 0;
}
