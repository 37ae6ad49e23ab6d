/* SPDX-License-Identifier: Apache-2.0
 *
 * A person confirms an action by these sentences alone. So they state what it does, whether that
 * can be undone, and what currently prevents it. A thief may have chosen the names in them, so
 * those are escaped and quoted. A list that is too long ends with a line that reports this.
 *
 * Changes of settings, access, and indexes come from storage/state/review/changes.h, as they do for
 * the command.
 */
#include "node/api/review/pending_effects.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/rfc3339.h"
#include "base/text/escape.h"
#include "proto/access_change.h"
#include "proto/identity.h"
#include "proto/pending_action.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/policy/confirmation.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/suspensions.h"
#include "storage/state/policy_change/declared.h"
#include "storage/state/review/changes.h"
#include "storage/state/subject/erasure_state.h"

/* Of the details of one action. Each change of a policy can repeat all users. */
#define DETAIL_BYTES_MAX ((size_t)128 * 1024)
#define HOLDS_LISTED_MAX 20

/* ---- Text ---- */

void api_effects_open(struct api_effects *ret, const struct api_effects_basis *basis)
{
    *ret = (struct api_effects){.basis = basis};
    /* The limits on a policy and on the users keep a description far below this. */
    sr_arena_init(&ret->arena, SR_APPLY_UNPACK_BYTES_MAX);
}

void api_effects_close(struct api_effects *effects)
{
    sr_buf_close(&effects->list);
    sr_arena_close(&effects->arena);
}

static void *allocate(struct api_effects *effects, size_t size)
{
    void *memory = sr_arena_alloc(&effects->arena, size);
    sr_check(memory != NULL);
    return memory;
}

__attribute__((format(printf, 2, 3))) static char *format(struct api_effects *effects,
                                                          const char *pattern, ...)
{
    va_list arguments;
    va_start(arguments, pattern);
    int length = vsnprintf(NULL, 0, pattern, arguments);
    va_end(arguments);
    sr_check(length >= 0);
    char *text = allocate(effects, (size_t)length + 1);
    va_start(arguments, pattern);
    (void)vsnprintf(text, (size_t)length + 1, pattern, arguments);
    va_end(arguments);
    return text;
}

static char *keep(struct api_effects *effects, struct sr_buf *text)
{
    sr_buf_append_u8(text, 0);
    return memcpy(allocate(effects, text->size), text->data, text->size);
}

char *api_effects_escape(struct api_effects *effects, const char *text)
{
    SR_AUTO(sr_buf_close) struct sr_buf escaped = {0};
    (void)sr_escape(sr_bytes_of(text), false, &escaped);
    return keep(effects, &escaped);
}

char *api_effects_name(struct api_effects *effects, const char *name)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_name_append(&text, name);
    return keep(effects, &text);
}

/* For an identity, or a setting that can name one. */
static char *quote_name(struct api_effects *effects, const char *name)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_name_append_quoted(&text, name);
    return keep(effects, &text);
}

/* Quotation marks are escaped too, or a name could continue the sentence. */
static char *quote_key(struct api_effects *effects, ProtobufCBinaryData key)
{
    SR_AUTO(sr_buf_close) struct sr_buf escaped = {0};
    SR_AUTO(sr_buf_close) struct sr_buf quoted = {0};
    (void)sr_escape(sr_bytes_from(key), false, &escaped);
    sr_buf_append_u8(&quoted, '"');
    for (size_t i = 0; i < escaped.size; i++) {
        if (escaped.data[i] == '"') {
            sr_buf_append_u8(&quoted, '\\');
        }
        sr_buf_append_u8(&quoted, escaped.data[i]);
    }
    sr_buf_append_u8(&quoted, '"');
    return keep(effects, &quoted);
}

static char *quote(struct api_effects *effects, const char *name)
{
    return quote_key(effects, sr_binary_from(sr_bytes_of(name)));
}

/* @text is static, or in the arena. */
static Strongroom__V1__PendingEffect *add(struct api_effects *effects, bool weakens,
                                          const char *text)
{
    Strongroom__V1__PendingEffect *effect = allocate(effects, sizeof(*effect));
    strongroom__v1__pending_effect__init(effect);
    effect->text = sr_unconst(text);
    effect->weakens = weakens;
    sr_buf_append(&effects->list, (const void *)&effect, sizeof(void *));
    return effect;
}

#define NOTE(effects, ...) add((effects), false, format((effects), __VA_ARGS__))
#define WARN(effects, ...) add((effects), true, format((effects), __VA_ARGS__))

/* ---- Obstacles ---- */

static void add_obstacle(struct api_effects *effects, const char *text)
{
    add(effects, false, text);
    effects->only_waits = true;
}

static void check_remainders(struct api_effects *effects)
{
    if (effects->basis->may_lack_holds) {
        add_obstacle(effects, "It cannot take effect yet, because the backups of a superseded "
                              "cluster may have a legal hold that this cluster lacks. An "
                              "administrator must run `strongroom takeover merge` first.");
    }
}

static void check_requester(struct api_effects *effects, const char *requester)
{
    if (!sr_confirmation_is_possible(requester)) {
        add_obstacle(
            effects,
            effects->basis->needs_approvals
                ? "It cannot be confirmed, because its requester has used only a password. A "
                  "person with a certificate or an identity token must request it."
                : "It cannot be confirmed, because its requester has used only a password. It "
                  "waits for the end of the grace period.");
    }
}

/* ---- Records ---- */

static void add_retention(struct api_effects *effects, uint64_t until_ms, bool is_unknown)
{
    char date[SR_RFC3339_CHARS];
    (void)sr_rfc3339_date(until_ms, date);
    if (until_ms == 0) {
        NOTE(effects, "No retention period or retain-until date covers all of this data.");
    } else if (until_ms == SR_LOST_DATE_MS) {
        WARN(effects,
             "The retention may not have expired: the retain-until date was lost in a takeover.");
    } else if (until_ms <= effects->basis->now_ms) {
        NOTE(effects, "The retention expired %s %s.", is_unknown ? "by" : "on", date);
    } else if (is_unknown) {
        WARN(effects,
             "The retention may not have expired: the last write is unknown, so this data may have "
             "to be kept until %s.",
             date);
    } else {
        WARN(effects, "The retention has not expired: this data is to be kept until %s.", date);
    }
}

static void add_legacy_values(struct api_effects *effects, struct sr_bytes subject)
{
    const Strongroom__SubjectPattern *pattern =
        sr_erasure_pattern_of(effects->basis->erasure, subject);
    /* Only apply searches for legacy values, because that search has no bound. */
    if (pattern != NULL && pattern->is_late) {
        WARN(effects,
             "The subject may have values from before it had its own key (up to revision %" PRId64
             "). If so, the earlier versions of all other records are removed too, unless a "
             "retention rule or a legal hold keeps them, and existing backups keep those values "
             "readable until they expire.",
             pattern->revision);
    }
}

void api_effects_of_request(struct api_effects *effects, const Strongroom__ErasureRecord *record)
{
    char date[SR_RFC3339_CHARS];
    NOTE(effects,
         "Hide %s%" PRIu64
         " current record%s of %s, and all earlier versions, from the approval on.",
         record->has_more_records ? "at least " : "", record->records,
         record->records == 1 ? "" : "s", quote_key(effects, record->subject));
    NOTE(effects, "After the grace period, delete them, and destroy the subject's encryption key, "
                  "so that they cannot be read from backups either. This cannot be undone, and the "
                  "ID cannot be used again.");
    if (record->own_date == STRONGROOM__RETAIN_UNTIL__DATE_AHEAD) {
        WARN(effects, "The retention has not expired: the retain-until date has not passed.");
    } else if (record->own_date == STRONGROOM__RETAIN_UNTIL__DATE_PASSED) {
        NOTE(effects, "The retention expired at the retain-until date.");
    } else if (record->retention_unknown && record->retained_until_ms == 0) {
        WARN(effects, "The retention may not have expired: a takeover has restored this request.");
    } else {
        add_retention(effects, record->retained_until_ms, record->retention_unknown);
    }
    add_legacy_values(effects, sr_bytes_from(record->subject));
    if (record->suspension != NULL) {
        NOTE(effects,
             "It was suspended on %s, with the reason %s. It stays open until a person decides it.",
             sr_rfc3339_date(record->suspension->time_ms, date),
             quote(effects, record->suspension->reason));
    }
    if (sr_hold_set_protects(effects->basis->holds, sr_bytes_from(record->subject))) {
        add_obstacle(effects, "A legal hold prevents it.");
    } else if (sr_identities_is_revoked_author(effects->basis->state, record->request->author)) {
        WARN(effects, "Its requester has been revoked, so the request may be false.");
    }
    check_requester(effects, record->request->author);
}

void api_effects_of_erasure(struct api_effects *effects, const Strongroom__HiddenSubject *request,
                            bool is_approved)
{
    const struct api_effects_basis *basis = effects->basis;
    struct sr_bytes subject = sr_bytes_from(request->subject);
    const char *fate = basis->needs_approvals ? "suspended" : "canceled";
    NOTE(effects,
         "Delete %s%" PRIu64
         " current record%s of %s, and all earlier versions. They are hidden until then.",
         request->has_more_records ? "at least " : "", request->records,
         request->records == 1 ? "" : "s", quote_key(effects, request->subject));
    NOTE(effects, "Destroy the subject's encryption key, so that what it has encrypted cannot be "
                  "read from backups either. This cannot be undone.");
    add_retention(effects, request->retained_until_ms, request->retention_unknown);
    add_legacy_values(effects, subject);
    if (request->deleted_records > 0) {
        add_obstacle(effects, "The deletion has begun, and can no longer be canceled.");
    } else if (sr_hold_set_protects(basis->holds, subject)) {
        add_obstacle(
            effects,
            format(effects,
                   "A legal hold prevents it. It is %s if the hold still exists when it is due.",
                   fate));
    } else if (sr_identities_is_revoked_author(basis->state, request->requester) ||
               sr_suspensions_cover(basis->state, request->requester, request->revision,
                                    request->time_ms)) {
        WARN(effects,
             "Its requester has been revoked, so the request may be false. Unless it is "
             "confirmed, it is %s when it is due.",
             fate);
    } else if (basis->needs_approvals && !is_approved) {
        NOTE(effects,
             "It has no approval. Unless it gets one, the subject is shown again when it is due.");
    }
    check_remainders(effects);
    check_requester(effects, request->requester);
}

static void add_purge(struct api_effects *effects, const Strongroom__V1__PendingPurge *purge)
{
    NOTE(effects,
         "Remove all versions of the record %s before the one that was the newest at the request. "
         "That version and later ones stay. This cannot be undone.",
         quote_key(effects, purge->key));
    NOTE(effects, "Existing backups keep the removed versions until they expire.");
    add_retention(effects, purge->retained_until_ms, purge->retention_unknown);
    if (sr_hold_of(effects->basis->holds, sr_bytes_from(purge->key)) != NULL) {
        add_obstacle(effects, "A legal hold prevents it.");
    } else if (purge->is_decided) {
        add_obstacle(effects, "It is decided, and is carried out once every backup target and "
                              "standby region has that decision.");
    }
    check_remainders(effects);
}

static const char *end_of_retention(struct api_effects *effects, uint64_t date_ms)
{
    if (date_ms == SR_LOST_DATE_MS) {
        return "a date that was lost in a takeover";
    }
    return date_ms == 0 ? "the expiry of the policy's retention period, if it has one"
                        : sr_rfc3339_date(date_ms, allocate(effects, SR_RFC3339_CHARS));
}

static void add_shortening(struct api_effects *effects,
                           const Strongroom__V1__RetentionChange *change)
{
    WARN(effects,
         "Shorten the retention of %s. It is now retained until %s. It will be retained until %s.",
         quote_key(effects, change->subject), end_of_retention(effects, change->current_ms),
         end_of_retention(effects, change->requested_ms));
    if (change->requested_ms > 0 && change->requested_ms <= effects->basis->now_ms) {
        WARN(effects, "That date has passed, so the subject becomes due for erasure at once, "
                      "unless it is under a legal hold.");
    }
    NOTE(effects, "This erases nothing by itself.");
    check_remainders(effects);
}

/* ---- Holds ---- */

static bool has_pending_release(const Strongroom__V1__PolicyState *state,
                                const Strongroom__V1__LegalHold *hold)
{
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = state->pending[i];
        if (action->kind_case == SR_ACTION_KIND(RELEASE_HOLD) &&
            strcmp(action->release_hold->case_name, hold->case_name) == 0 &&
            sr_bytes_equal(sr_bytes_from(action->release_hold->subject),
                           sr_bytes_from(hold->subject))) {
            return true;
        }
    }
    return false;
}

static void add_other_holds(struct api_effects *effects, const Strongroom__V1__LegalHold *released)
{
    const struct sr_hold_set *holds = effects->basis->holds;
    char **details = (char **)allocate(effects, (HOLDS_LISTED_MAX + 1) * sizeof(char *));
    size_t count = 0;
    for (const Strongroom__V1__LegalHold *hold =
             sr_hold_of(holds, sr_bytes_from(released->subject));
         hold != NULL && count <= HOLDS_LISTED_MAX; hold = sr_hold_next_covering(holds, hold)) {
        if (hold != released) {
            details[count++] = format(
                effects, "the case %s, on %s%s", quote(effects, hold->case_name),
                quote_key(effects, hold->subject),
                has_pending_release(effects->basis->state, hold) ? ", whose release is pending too"
                                                                 : "");
        }
    }
    if (count > HOLDS_LISTED_MAX) {
        details[HOLDS_LISTED_MAX] = format(effects, "and more, which the list of holds shows");
    }
    if (count > 0) {
        Strongroom__V1__PendingEffect *effect =
            NOTE(effects, "Other holds remain, so these records still cannot be erased.");
        effect->details = details;
        effect->n_details = count;
        return;
    }
    WARN(effects,
         "%s can then be erased or purged, and earlier versions that only this hold has kept are "
         "removed.",
         sr_hold_set_has_within(holds, sr_bytes_from(released->subject))
             ? "Other holds cover only some of these records. The rest"
             : "No other hold remains. These records");
}

static void add_release(struct api_effects *effects, const Strongroom__V1__HoldRequest *release)
{
    const Strongroom__V1__LegalHold *hold =
        sr_hold_set_get(effects->basis->holds, sr_bytes_from(release->subject), release->case_name);
    WARN(effects, "Release the legal hold of the case %s on %s%s.",
         quote(effects, release->case_name),
         hold != NULL && hold->is_prefix ? "all subjects that begin with " : "",
         quote_key(effects, release->subject));
    if (hold == NULL) {
        add_obstacle(effects, "That hold no longer exists.");
        return;
    }
    char date[SR_RFC3339_CHARS];
    NOTE(effects, "The hold was placed by %s on %s, with the reason %s.",
         quote_name(effects, hold->requester), sr_rfc3339_date(hold->time_ms, date),
         quote(effects, hold->reason));
    add_other_holds(effects, hold);
    check_remainders(effects);
}

/* ---- Settings, access, and indexes ---- */

static const char *text_of(const json_t *change, const char *field)
{
    return json_string_value(json_object_get(change, field));
}

static const char *describe_setting(struct api_effects *effects, const json_t *change)
{
    const char *path = api_effects_escape(effects, text_of(change, "path"));
    const char *from = text_of(change, "from");
    const char *to = text_of(change, "to");
    if (from == NULL) {
        return format(effects, "Add %s to the setting %s.", quote_name(effects, to), path);
    }
    return to == NULL
               ? format(effects, "Remove %s from the setting %s.", quote_name(effects, from), path)
               : format(effects, "Change the setting %s from %s to %s.", path,
                        quote_name(effects, from), quote_name(effects, to));
}

/* A built-in role has no permissions that would show this. */
static const char *rights_of(const char *role)
{
    static const char *const rights[][2] = {
        {SR_ROOT,
         "managing users and roles, and reading and writing all keys that are not protected"},
        {SR_ROLE_AUDIT, "reading the audit log and the policy"},
        {SR_ROLE_COMPACT, "removing the earlier versions of records that are not retained"},
        {SR_ROLE_EXPORT, "exporting the store without encryption"},
        {SR_ROLE_IMPORT_HISTORY, "writing records with past times and authors, from which their "
                                 "retention counts"},
        {SR_ROLE_PRIVACY_OFFICER, "reading the audit log, and requesting and confirming erasures, "
                                  "purges, and changes of holds and retention"}};
    for (size_t i = 0; i < sizeof(rights) / sizeof(rights[0]); i++) {
        if (strcmp(role, rights[i][0]) == 0) {
            return rights[i][1];
        }
    }
    return "administrative calls";
}

static void add_change(struct api_effects *effects, const json_t *change)
{
    bool weakens = json_is_true(json_object_get(change, "weakens"));
    const char *phrase = text_of(change, "change");
    if (phrase == NULL) {
        add(effects, weakens, describe_setting(effects, change));
        return;
    }
    Strongroom__V1__PendingEffect *effect = add(
        effects, weakens, format(effects, "%c%s.", toupper((unsigned char)phrase[0]), phrase + 1));
    const json_t *lines = json_object_get(change, "effects");
    const char *role = text_of(change, "built_in_role");
    long long omitted = json_integer_value(json_object_get(change, "omitted_effects"));
    effect->details = (char **)allocate(effects, (json_array_size(lines) + 2) * sizeof(char *));
    for (size_t i = 0; i < json_array_size(lines); i++) {
        effect->details[effect->n_details++] =
            format(effects, "%s", json_string_value(json_array_get(lines, i)));
    }
    if (role != NULL) {
        effect->details[effect->n_details++] =
            format(effects, "the role permits %s", rights_of(role));
    }
    if (omitted > 0) {
        effect->details[effect->n_details++] =
            format(effects, "INCOMPLETE: `strongroom pending list` shows %lld more", omitted);
    }
}

static int add_changes(struct api_effects *effects, const Strongroom__V1__PendingAction *action,
                       struct sr_err *err)
{
    const struct sr_review_basis basis = {effects->basis->state, effects->basis->users,
                                          DETAIL_BYTES_MAX};
    json_auto_t *changes = json_array();
    bool is_stale = false;
    if (action->kind_case == SR_ACTION_KIND(POLICY)) {
        SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
        SR_TRY(
            sr_policy_unpack(action->policy->settings, action->policy->n_settings, &policy, err));
        SR_TRY(sr_review_policy(&basis, &policy, changes, err));
        is_stale =
            sr_declared_digest_of(basis.users, basis.state, &policy) != action->declared_digest;
    } else if (action->kind_case == SR_ACTION_KIND(ACCESS)) {
        SR_TRY(sr_review_access_change(&basis, action->access, changes, err));
    } else {
        sr_review_index(action->create_index, changes);
    }
    bool has_index = false;
    for (size_t i = 0; i < json_array_size(changes); i++) {
        add_change(effects, json_array_get(changes, i));
        has_index |= strcmp(text_of(json_array_get(changes, i), "path"), "indexes") == 0;
    }
    if (has_index) {
        NOTE(effects, "An index can reveal facts about its records, such as whether two have the "
                      "same value.");
    }
    if (action->kind_case == SR_ACTION_KIND(ACCESS) &&
        action->access->change_case == SR_AUTH_CHANGE_KIND(DISABLE)) {
        WARN(effects, "Every client with a certificate can then read and write all records.");
    }
    if (is_stale) {
        add_obstacle(effects,
                     "It cannot take effect, because users, roles, or indexes have changed since "
                     "the request. An administrator must apply the policy again.");
    }
    return SR_OK;
}

static void add_drop(struct api_effects *effects, const char *name)
{
    WARN(effects,
         "Drop the unique index %s. Records can then have the same value in its fields, and can no "
         "longer be found by it. No record is deleted.",
         quote_name(effects, name));
}

static void add_reinstatement(struct api_effects *effects, const char *name)
{
    const Strongroom__V1__PolicyState *state = effects->basis->state;
    WARN(effects, "Reinstate the identity %s with all of its rights. The cluster then accepts %s.",
         quote_name(effects, name),
         state->has_had_issuers && sr_token_identity_parse(name, NULL)
             ? "its identity tokens, including earlier ones that are still valid"
             : "its password, and all of its certificates that cluster.public_keys allows");
    const Strongroom__V1__RevokedIdentity *revoked = sr_identities_find_revoked(state, name);
    char date[SR_RFC3339_CHARS];
    if (revoked != NULL) {
        NOTE(effects, "It was revoked by %s on %s.", quote_name(effects, revoked->administrator),
             sr_rfc3339_date(revoked->time_ms, date));
    }
}

/* ---- Superseded clusters ---- */

static void add_discard(struct api_effects *effects, const Strongroom__V1__PendingDiscard *discard)
{
    if (discard->has_missing_backups) {
        WARN(effects,
             "Give up the missing last backups of the superseded cluster %016" PRIx64
             ". Erasures then continue, so check that any legal holds in them were placed again.",
             discard->cluster_id);
    }
    if (discard->n_manifest_sha256 == 0) {
        return;
    }
    WARN(effects,
         "Give up what only the backups of the superseded cluster %016" PRIx64
         " have, up to revision %" PRId64
         ". Their subject keys are deleted. This cannot be undone.",
         discard->cluster_id, discard->revision);
    if (effects->basis->state->hold_count > 0) {
        WARN(effects,
             "That includes any records there that are under a legal hold (holds: %" PRIu64 ").",
             effects->basis->state->hold_count);
    }
    NOTE(effects,
         "The cluster cannot read those backups. An administrator can list the losses with "
         "`strongroom takeover discard %016" PRIx64 "`, which changes nothing without --accept.",
         discard->cluster_id);
}

static void add_merge(struct api_effects *effects, const Strongroom__V1__PendingMerge *merge)
{
    NOTE(effects, "Finish the merge of the superseded cluster %016" PRIx64 ", from %s.",
         merge->cluster_id,
         merge->target[0] != 0
             ? format(effects, "the backup target %s", quote(effects, merge->target))
             : "a disk");
    if (merge->n_manifest_sha256 > 0) {
        WARN(effects, "Erasures and purges then no longer wait for the legal holds in those "
                      "backups. The cluster cannot check that none is missing here; an "
                      "administrator can, with `strongroom takeover merge`.");
    }
    if (merge->n_retired_ids > 0) {
        NOTE(effects,
             "Reject writes to the subjects that the other cluster has erased, and that this one "
             "has never had: %zu.",
             merge->n_retired_ids);
    }
    if (merge->n_revocations > 0) {
        Strongroom__V1__PendingEffect *effect =
            WARN(effects, "Revoke the certificates with these revocation IDs. A false one can lock "
                          "out an administrator.");
        effect->details = (char **)allocate(effects, merge->n_revocations * sizeof(char *));
        for (size_t i = 0; i < merge->n_revocations; i++) {
            effect->details[effect->n_details++] =
                format(effects, "%016" PRIx64, merge->revocations[i]);
        }
    }
}

/* ---- Actions ---- */

bool api_effects_are_costly(const Strongroom__V1__PendingAction *action)
{
    return action->kind_case == SR_ACTION_KIND(POLICY) ||
           action->kind_case == SR_ACTION_KIND(ACCESS);
}

int api_effects_of_action(struct api_effects *effects, const Strongroom__V1__PendingAction *action,
                          bool is_revoked, struct sr_err *err)
{
    switch (action->kind_case) {
    case SR_ACTION_KIND(POLICY):
    case SR_ACTION_KIND(ACCESS):
    case SR_ACTION_KIND(CREATE_INDEX):
        SR_TRY(add_changes(effects, action, err));
        break;
    case SR_ACTION_KIND(DROP_INDEX):
        add_drop(effects, action->drop_index);
        break;
    case SR_ACTION_KIND(REINSTATE):
        add_reinstatement(effects, action->reinstate->name);
        break;
    case SR_ACTION_KIND(DISCARD):
        add_discard(effects, action->discard);
        break;
    case SR_ACTION_KIND(MERGE):
        add_merge(effects, action->merge);
        break;
    case SR_ACTION_KIND(RELEASE_HOLD):
        add_release(effects, action->release_hold);
        break;
    case SR_ACTION_KIND(PURGE):
        add_purge(effects, action->purge);
        break;
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        add_shortening(effects, action->shorten_retention);
        break;
    default:
        return sr_err_set(err, SR_FORMAT, "action %" PRIu64 " is of an unknown kind", action->id);
    }
    if (action->approver[0] != 0) {
        NOTE(effects, "It was approved by %s, and takes effect when it is due.",
             quote_name(effects, action->approver));
    }
    if (is_revoked) {
        add_obstacle(effects, "It cannot take effect, because its requester's certificate or "
                              "identity provider is no longer trusted.");
    }
    check_requester(effects, action->requester);
    return SR_OK;
}
