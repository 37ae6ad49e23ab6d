/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides what a caller may do with a range of keys. A request is permitted if all of these hold:
 *
 *    1. It has the attribution that the caller's rules require for any of its keys.
 *    2. A grant of the caller contains all of its keys, or an emergency access does.
 *    3. If a rule requires a permitted end user, a grant of that end user contains them too.
 *
 * So a restriction applies on any overlap, while a grant must contain the whole request.
 */
#include <string.h>

#include "proto/key_pattern.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/policy/policy.h"
#include "storage/state/auth/access.h"

/* No record has the empty key, and a grant on all keys begins at one zero byte. A range that began
 * before that would not be contained in it. */
static struct sr_key_range range_of(struct sr_bytes key, struct sr_bytes range_end)
{
    static const uint8_t first_key[] = {0};
    key = key.size == 0 ? (struct sr_bytes){first_key, sizeof(first_key)} : key;
    return sr_key_range_of(key, range_end, NULL);
}

/* The keys of a request, as a Range names them. */
struct request {
    struct sr_bytes key;
    struct sr_bytes range_end;
    struct sr_key_range range; /* the same keys */
};

static struct request request_of(struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_key_range range = range_of(key, range_end);
    return (struct request){range.begin, range_end, range};
}

/* Without a token, a claim must match nothing. With NULL, it would match its own braces. */
static const Strongroom__TokenGrant *claims_of(const Strongroom__Caller *caller)
{
    static const Strongroom__TokenGrant none = STRONGROOM__TOKEN_GRANT__INIT;
    return caller->token != NULL ? caller->token : &none;
}

typedef bool set_test_fn(const struct sr_key_set *set, const Strongroom__Caller *caller,
                         const struct request *request);

static bool contains(const struct sr_key_set *set, const Strongroom__Caller *caller,
                     const struct request *request)
{
    bool is_found = sr_key_ranges_contain(&set->ranges, &request->range);
    for (size_t i = 0; !is_found && i < set->pattern_count; i++) {
        is_found = sr_pattern_contains(set->patterns[i], claims_of(caller), request->key,
                                       request->range_end);
    }
    return is_found;
}

static bool overlaps(const struct sr_key_set *set, const Strongroom__Caller *caller,
                     const struct request *request)
{
    bool is_found = sr_key_ranges_overlap(&set->ranges, &request->range);
    for (size_t i = 0; !is_found && i < set->pattern_count; i++) {
        is_found = sr_pattern_overlaps(set->patterns[i], claims_of(caller), request->key,
                                       request->range_end);
    }
    return is_found;
}

/* An overlap is enough, or a caller could evade the rule by requesting a wider range. */
static bool needs_attribution(const struct sr_key_set *sets, const Strongroom__Caller *caller,
                              const struct request *request)
{
    return (!caller->is_attributed && overlaps(&sets[SR_NEEDS_ATTRIBUTION], caller, request)) ||
           (!caller->is_end_user_verified &&
            overlaps(&sets[SR_NEEDS_VERIFICATION], caller, request));
}

/* Whether the end user of @caller passes @test for @right, or no rule requires that. This can evict
 * the caller's @sets, so call it last. An end user who needs a permitted end user of their own has
 * no right, or an application could pass a token of its own account. */
static bool end_user_passes(struct sr_access *access, const struct sr_key_set *sets,
                            const Strongroom__Caller *caller, enum sr_right right,
                            const struct request *request, set_test_fn *test)
{
    if (caller->ignores_end_user || !overlaps(&sets[SR_NEEDS_PERMISSION], caller, request)) {
        return true;
    }
    if (caller->end_user == NULL) {
        return false;
    }
    Strongroom__Caller end_user = STRONGROOM__CALLER__INIT;
    end_user.token = caller->end_user;
    const struct sr_key_set *own = sr_access_key_sets(access, &end_user);
    bool is_officer =
        right == SR_RIGHT_ERASE && sr_access_has_role(access, &end_user, SR_ROLE_PRIVACY_OFFICER);
    return !overlaps(&own[SR_NEEDS_PERMISSION], &end_user, request) &&
           (is_officer || test(&own[right], &end_user, request));
}

typedef bool range_test_fn(const struct sr_key_ranges *ranges, const struct sr_key_range *range);

/* Whether @test is true for @range and a subject that @caller has opened for emergency reading.
 * That access belongs to the certificate. A caller with a password (password_revision is not 0)
 * does not get it, because another administrator may have chosen that password. */
static bool has_emergency(const struct sr_access *access, const Strongroom__Caller *caller,
                          const struct sr_key_range *range, range_test_fn *test)
{
    const Strongroom__V1__PolicyState *policy = sr_access_policy(access);
    bool has_certificate_only = caller->password_revision == 0 && caller->token == NULL;
    for (size_t i = 0; has_certificate_only && i < policy->n_emergencies; i++) {
        const Strongroom__V1__EmergencyAccess *emergency = policy->emergencies[i];
        /* No clock is read here, because apply must decide alike on all members. A command closes
         * an access that has expired. */
        if (!emergency->is_open || strcmp(emergency->administrator, caller->user) != 0) {
            continue;
        }
        SR_AUTO(sr_buf_close) struct sr_buf end = {0};
        sr_append_prefix_end(sr_bytes_from(emergency->subject), &end);
        struct sr_key_range subject =
            range_of(sr_bytes_from(emergency->subject), sr_buf_bytes(&end));
        if (test(&(struct sr_key_ranges){&subject, 1}, range)) {
            return true;
        }
    }
    return false;
}

/* An index lookup requires the permission for at least one of the index's keys, because even its
 * duration reveals whether a value exists. */
bool sr_access_reads_any(struct sr_access *access, const Strongroom__Caller *caller,
                         struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_key_set *sets = sr_access_key_sets(access, caller);
    const struct request request = request_of(key, range_end);
    return sets != NULL &&
           (overlaps(&sets[SR_RIGHT_READ], caller, &request) ||
            has_emergency(access, caller, &request.range, sr_key_ranges_overlap)) &&
           end_user_passes(access, sets, caller, SR_RIGHT_READ, &request, overlaps);
}

/* This and the next function serve calls that an administrator may make without a permission on the
 * keys. They bypass sr_access_permits, but the rules still bind them. */
bool sr_access_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                 struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_key_set *sets = sr_access_key_sets(access, caller);
    const struct request request = request_of(key, range_end);
    return sets != NULL && needs_attribution(sets, caller, &request);
}

bool sr_access_denies_end_user(struct sr_access *access, const Strongroom__Caller *caller,
                               enum sr_right right, struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_key_set *sets = sr_access_key_sets(access, caller);
    const struct request request = request_of(key, range_end);
    return sets != NULL && !end_user_passes(access, sets, caller, right, &request, contains);
}

bool sr_access_permits(struct sr_access *access, const Strongroom__Caller *caller,
                       enum sr_right right, struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_key_set *sets = sr_access_key_sets(access, caller);
    const struct request request = request_of(key, range_end);
    /* One role's demand for attribution overrides all grants, and an emergency access too. */
    if (sets == NULL || needs_attribution(sets, caller, &request)) {
        return false;
    }
    return (contains(&sets[right], caller, &request) ||
            (right == SR_RIGHT_READ &&
             has_emergency(access, caller, &request.range, sr_key_ranges_contain))) &&
           end_user_passes(access, sets, caller, right, &request, contains);
}

bool sr_access_reads_pattern(struct sr_access *access, const Strongroom__Caller *caller,
                             const char *pattern)
{
    const struct sr_key_set *sets = caller != NULL ? sr_access_key_sets(access, caller) : NULL;
    if (sets == NULL) {
        return false;
    }
    /* The keys of a pattern are not a range. So the caller needs the whole range that begins with
     * the text before the first star, or a pattern of its own that matches the text. Only a star
     * matches a star there, because no claim has one. */
    const struct sr_bytes prefix = {(const uint8_t *)pattern, strcspn(pattern, "*")};
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_append_prefix_end(prefix, &end);
    const struct request request = request_of(prefix, sr_buf_bytes(&end));
    const struct sr_key_set *readable = &sets[SR_RIGHT_READ];
    bool is_readable = sr_key_ranges_contain(&readable->ranges, &request.range);
    for (size_t i = 0, size = 0; !is_readable && i < readable->pattern_count; i++) {
        is_readable =
            sr_pattern_match(readable->patterns[i], claims_of(caller), sr_bytes_of(pattern), &size);
    }
    /* An emergency access does not count, because an index would outlast it. That index could
     * reject the subject's later writes by their content, which the audit log would then show. */
    return is_readable && !needs_attribution(sets, caller, &request) &&
           end_user_passes(access, sets, caller, SR_RIGHT_READ, &request, contains);
}

/* An index or a compression dictionary reveals facts about the records of its pattern. Protected
 * records must not reach an administrator in that way. */
bool sr_access_withholds(struct sr_access *access, const Strongroom__Caller *caller,
                         const char *pattern)
{
    return sr_access_auth_state(access)->enabled &&
           sr_protected_keys_overlap_pattern(sr_access_protected_keys(access), pattern) &&
           !sr_access_reads_pattern(access, caller, pattern);
}
