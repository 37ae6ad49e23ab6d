/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the access to noncurrent versions on two things that each kind of bucket provides: a
 * listing in which the versions of a name are adjacent, and requests that refer to the selected
 * version.
 *
 * Object lock protects a version, but anyone with the credentials can store another one over it, or
 * hide it behind a delete marker. So the current version of a name proves nothing. A read tries the
 * versions in turn until its caller has verified one, and a renewal locks them all.
 *
 * target->selected is set only during one attempt. Requests for that name then refer to the
 * selected version, and requests for any other name are unaffected.
 */
#include "storage/target/versions.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "storage/target/target_impl.h"

/* An attacker can add any number of versions to a name. A read tries this many of the oldest, which
 * bounds its memory. A renewal fails with far fewer, so that an attack on a running cluster raises
 * an alert long before it could put the good version out of reach. */
#define READ_VERSIONS_MAX   ((size_t)100000)
#define LOCKED_VERSIONS_MAX ((size_t)100)

/* The credentials lack the permission, or the server does not know the request. */
static bool is_unsupported(int status)
{
    return status == SR_REJECTED || status == SR_FORMAT || status == SR_NOT_FOUND;
}

const char *sr_target_selected_version(const struct sr_target *target, const char *name)
{
    return target->selected.id != NULL && strcmp(target->selected.name, name) == 0
               ? target->selected.id
               : NULL;
}

/* ---- Listing ---- */

/* Merges the versions of each name, which can span pages. */
struct merger {
    const char *after;
    bool is_newest_first;
    sr_target_each_cb each;
    void *arg;
    struct sr_target_object object; /* its name is empty before the first entry */
};

static int flush_name(const struct merger *merger, struct sr_err *err)
{
    return merger->object.name[0] != 0 ? merger->each(merger->arg, &merger->object, err) : SR_OK;
}

static int merge_version(void *arg, const struct sr_target_object *object, const char *id,
                         struct sr_err *err)
{
    struct merger *merger = arg;
    (void)id;
    if (strcmp(merger->object.name, object->name) != 0) {
        SR_TRY(flush_name(merger, err));
        merger->object = *object;
        return SR_OK;
    }
    /* The oldest version describes the name, because a later one may be a decoy. */
    if (merger->is_newest_first) {
        merger->object = *object;
    }
    merger->object.copy = SR_TARGET_COPY_VERSION;
    return SR_OK;
}

static int pass_later(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const struct merger *merger = arg;
    return merger->after == NULL || strcmp(object->name, merger->after) > 0
               ? merger->each(merger->arg, object, err)
               : SR_OK;
}

static int list_readable(struct sr_target *target, const char *prefix, struct merger *merger,
                         struct sr_err *err)
{
    const struct sr_target_operations *operations = target->operations;
    if (operations->list_from == NULL) {
        return operations->list(target, prefix, pass_later, merger, err);
    }
    struct sr_target_query query = {.prefix = prefix, .after = merger->after, .has_versions = true};
    int status = operations->list_from(target, &query, merge_version, merger, err);
    /* After the first entry, the error may be the caller's, and a second listing would repeat
     * names. */
    if (is_unsupported(status) && merger->object.name[0] == 0) {
        query.has_versions = false;
        status = operations->list_from(target, &query, merge_version, merger, err);
    }
    SR_TRY(status);
    return flush_name(merger, err);
}

int sr_target_list_readable(struct sr_target *target, const char *prefix, const char *after,
                            sr_target_each_cb each, void *arg, struct sr_err *err)
{
    struct merger merger = {.after = after,
                            .is_newest_first = target->operations->lists_newest_first,
                            .each = each,
                            .arg = arg};
    SR_TRY_PREFIX(list_readable(target, prefix, &merger, err), err, "%s: list %s", target->title,
                  prefix);
    return SR_OK;
}

bool sr_target_can_seek(const struct sr_target *target)
{
    return target->operations->can_seek;
}

/* ---- Reading ---- */

/* The oldest versions of one name. */
struct versions {
    const char *name;
    bool is_newest_first;
    bool needs_all;    /* all versions are needed, so the listing must succeed */
    struct sr_buf ids; /* char *, in the order of the listing; a ring once it is full */
    size_t listed;     /* including those that were not kept */
};

static size_t version_count(const struct versions *versions)
{
    return versions->ids.size / sizeof(char *);
}

/* Returns the ID of the version that has @age_rank older ones. */
static const char *version_id(const struct versions *versions, size_t age_rank)
{
    sr_check(age_rank < version_count(versions));
    size_t at = versions->is_newest_first ? versions->listed - 1 - age_rank : age_rank;
    return ((char *const *)(void *)versions->ids.data)[at % READ_VERSIONS_MAX];
}

static void versions_close(struct versions *versions)
{
    for (size_t i = 0; i < version_count(versions); i++) {
        sr_free(((char **)(void *)versions->ids.data)[i]);
    }
    sr_buf_close(&versions->ids);
}

static int collect_version(void *arg, const struct sr_target_object *object, const char *id,
                           struct sr_err *err)
{
    struct versions *versions = arg;
    (void)err;
    if ((object->copy != SR_TARGET_COPY_VERSION && !versions->needs_all) ||
        strcmp(object->name, versions->name) != 0) {
        return SR_OK;
    }
    /* Only the oldest are kept. If those are listed last, each further one replaces the newest. */
    if (versions->listed < READ_VERSIONS_MAX) {
        char *copy = sr_strdup(id);
        sr_buf_append(&versions->ids, (const void *)&copy, sizeof(copy));
    } else if (versions->is_newest_first) {
        char **slot = (char **)(void *)versions->ids.data + versions->listed % READ_VERSIONS_MAX;
        sr_free(*slot);
        *slot = sr_strdup(id);
    }
    versions->listed++;
    return SR_OK;
}

static int find_versions(struct sr_target *target, struct versions *versions, struct sr_err *err)
{
    struct sr_target_query query = {.prefix = versions->name, .has_versions = true};
    struct sr_err cause = {0};
    int status = target->operations->list_from(target, &query, collect_version, versions, &cause);
    return status == SR_OK || (is_unsupported(status) && !versions->needs_all)
               ? SR_OK
               : sr_err_set(err, status, "%s: list versions of %s: %s", target->title,
                            versions->name, cause.text);
}

static bool is_invalid_content(int status)
{
    return status == SR_NOT_FOUND || status == SR_CORRUPT || status == SR_LIMIT ||
           status == SR_INVALID;
}

struct search {
    struct sr_target *target;
    const char *name;
    sr_target_attempt_cb attempt;
    void *arg;
    struct sr_err failure; /* the one to report; SR_OK: there was no attempt, or it succeeded */
};

/* Tries the version @id, or the current one if that is NULL. Returns whether to stop searching.
 */
static bool try_version(struct search *search, const char *id)
{
    struct sr_err cause = {0};
    search->target->selected = (struct sr_target_selection){search->name, id};
    cause.status = search->attempt(search->arg, &cause);
    search->target->selected = (struct sr_target_selection){0};
    int known = search->failure.status;
    bool has_ended = cause.status == SR_OK || sr_target_is_outage(cause.status);
    /* SR_KEY comes from a genuine version, and makes the caller try its other keys. */
    if (has_ended || known == SR_OK || cause.status == SR_KEY ||
        (known == SR_NOT_FOUND && cause.status != SR_NOT_FOUND) ||
        (is_invalid_content(known) && !is_invalid_content(cause.status))) {
        search->failure = cause;
    }
    return has_ended;
}

int sr_target_try_versions(struct sr_target *target, const char *name, enum sr_version_order order,
                           sr_target_attempt_cb attempt, void *arg, struct sr_err *err)
{
    sr_check(target->selected.id == NULL);
    if (target->operations->list_from == NULL) {
        return attempt(arg, err);
    }
    struct search search = {.target = target, .name = name, .attempt = attempt, .arg = arg};
    SR_AUTO(versions_close)
    struct versions versions = {.name = name,
                                .is_newest_first = target->operations->lists_newest_first};
    bool has_ended = order == SR_CURRENT_FIRST && try_version(&search, NULL);
    if (!has_ended) {
        SR_TRY(find_versions(target, &versions, err));
    }
    for (size_t i = 0; !has_ended && i < version_count(&versions); i++) {
        has_ended = try_version(&search, version_id(&versions, i));
    }
    if (!has_ended && order == SR_OLDEST_FIRST) {
        (void)try_version(&search, NULL);
    }
    if (search.failure.status != SR_OK && err != NULL) {
        *err = search.failure;
    }
    return search.failure.status;
}

/* ---- Locks ---- */

/* A hold, or a lock in a weaker mode, does not count, because its owner can remove it at any time.
 */
static bool is_locked_until(const struct sr_target *target, const struct sr_target_object *object,
                            uint64_t until_ms)
{
    return object->lock.until_ms >= until_ms && (object->lock.mode == target->lock_mode ||
                                                 object->lock.mode == SR_TARGET_LOCK_COMPLIANCE);
}

/* The lock is read first, because some services shorten a governance lock on request, and the
 * others reject that with the error of a missing permission. */
static int extend_selected(struct sr_target *target, const char *name, uint64_t until_ms,
                           struct sr_err *err)
{
    const struct sr_target_operations *operations = target->operations;
    struct sr_target_object object = {0};
    SR_TRY(operations->head(target, name, &object, err));
    if (is_locked_until(target, &object, until_ms)) {
        return SR_OK;
    }
    struct sr_err cause = {0};
    int status = operations->set_lock(target, name, until_ms, &cause);
    if (sr_target_is_outage(status)) {
        return sr_err_set(err, status, "%s", cause.text);
    }
    /* Only the lock itself shows the result. Another member may have extended it further. */
    SR_TRY(operations->head(target, name, &object, err));
    return is_locked_until(target, &object, until_ms)
               ? SR_OK
               : sr_err_set(err, SR_REJECTED, "%s",
                            status != SR_OK ? cause.text : "the server did not store the lock");
}

/* An attacker can put a decoy before or after the genuine version, and swap them between a read and
 * the lock. So no version is chosen: all are locked, by their IDs. */
static int extend_all(struct sr_target *target, const char *name, uint64_t until_ms,
                      struct sr_err *err)
{
    SR_AUTO(versions_close)
    struct versions versions = {
        .name = name, .is_newest_first = target->operations->lists_newest_first, .needs_all = true};
    if (target->lock_mode == SR_TARGET_LOCK_NONE || target->operations->set_lock == NULL ||
        !sr_target_name_is_valid(name)) {
        return sr_err_set(err, SR_INVALID, "no lock mode is configured, or the name is invalid");
    }
    /* Without the listing, only the current version can be locked, and that may be a decoy. */
    int result = find_versions(target, &versions, err);
    if (versions.listed == 0 && result == SR_OK) {
        return extend_selected(target, name, until_ms, err);
    }
    if (versions.listed == 0 && !sr_target_is_outage(result)) {
        (void)extend_selected(target, name, until_ms, &(struct sr_err){0});
    }
    for (size_t i = 0;
         i < versions.listed && i < LOCKED_VERSIONS_MAX && !sr_target_is_outage(result); i++) {
        struct sr_err cause = {0};
        const char *id = version_id(&versions, i);
        target->selected = (struct sr_target_selection){name, id[0] != 0 ? id : NULL};
        int status = extend_selected(target, name, until_ms, &cause);
        target->selected = (struct sr_target_selection){0};
        /* A version that cannot be locked must not leave the later ones without their lock. */
        if (status != SR_OK && (result == SR_OK || sr_target_is_outage(status))) {
            result = sr_err_set(err, status, "%s", cause.text);
        }
    }
    SR_TRY(result);
    return versions.listed <= LOCKED_VERSIONS_MAX
               ? SR_OK
               : sr_err_set(err, SR_LIMIT, "it has more than %zu versions", LOCKED_VERSIONS_MAX);
}

int sr_target_extend_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                          struct sr_err *err)
{
    sr_check(target->selected.id == NULL);
    /* The services store whole seconds. */
    SR_TRY_PREFIX(extend_all(target, name, until_ms / 1000 * 1000, err), err, "%s: lock %s",
                  target->title, name);
    return SR_OK;
}
