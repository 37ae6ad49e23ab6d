/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subject keys for a restore. A subject is a person whose records are encrypted with
 * their own key. An erasure destroys that key, so the keys are stored apart from the immutable
 * backups, and are replaced over time. They consist of a signed head, and the pages that it lists
 * by their digests. Each erasure starts a new epoch.
 *
 * Each backup's manifest names the head that was current when it was signed. A head of an earlier
 * epoch than any of those could undo an erasure, so it is used only as a last resort. At each
 * location, the search tries:
 *
 * 1. the keys of a cluster that was promoted from this one, which also show later erasures;
 * 2. the cluster's own keys;
 * 3. those of the current cluster, which deletes the old keys once it has inherited the backups.
 *
 * If the locations yield the keys of different clusters, the cluster's own are preferred, because a
 * successor may never have had some subjects, or may have dropped them. The successor's erasures
 * are then repeated from its backups and its keys (decision 0521).
 *
 * Each object is read from whichever of its versions, or those of its mirror, is intact.
 *
 * If the keys are missing or corrupt at every location, the caller may allow incomplete or older
 * ones. No other error leads there, because an outage must not cost records or revive a person.
 *
 * An attacker can add and lock a head that is corrupt, or that only they can read. Neither kind
 * ends the search (decision 0387).
 */
#include "storage/backup/restore/subject_keys_fetch.h"

#include <string.h>

#include "base/alloc.h"
#include "proto/lineage.h"
#include "storage/backup/key_page.h"

/* A running cluster may replace objects after they were listed, so the search lists them again. A
 * further attempt downloads only the pages that have changed. It counts toward LISTINGS_MAX only if
 * it gets none, and ATTEMPTS_MAX ends the search even if the pages keep changing. */
#define LISTINGS_MAX 4
#define ATTEMPTS_MAX 256

struct search {
    struct sr_subject_source source;
    struct sr_target *target;   /* of the backups */
    const struct sr_plan *plan; /* NULL: the keys of a promoted successor are not preferred */
    struct sr_subject_keys_name needed;
    const char *fingerprint;
    struct sr_archive_keyring keyring;
    /* Receives the error of a head that is listed, but cannot be read, for settle_unreadable. */
    struct sr_err *unreadable;
};

/* Any other error may be transient, or is the operator's to fix. */
static bool is_lost(int status)
{
    return status == SR_NOT_FOUND || status == SR_CORRUPT;
}

/* The objects of the pages that were downloaded so far, by their numbers. */
struct downloads {
    struct download {
        uint8_t sha256[SR_SHA256_BYTES];
        struct sr_buf file;
    } * list;
    bool has_progressed;
    bool omits_lost; /* pages that are missing or corrupt */
};

static void downloads_close(struct downloads *downloads)
{
    for (size_t i = 0; i < SR_SUBJECT_PAGES_MAX; i++) {
        sr_buf_close(&downloads->list[i].file);
    }
    sr_free(downloads->list);
}

/* The arguments of an attempt to read a head or a page. */
struct reading {
    struct sr_target *target;
    struct sr_subject_keys_name name;
    struct sr_buf *out;
    const struct sr_key_page *page; /* for a page */
    const char *fingerprint;        /* from here on for a head */
    const struct sr_archive_keyring *keyring;
    struct sr_key_pages *pages;
};

static int read_page(void *arg, struct sr_err *err)
{
    const struct reading *reading = arg;
    return sr_key_page_get(reading->target, &reading->name, reading->page, reading->out, err);
}

static int read_head(void *arg, struct sr_err *err)
{
    const struct reading *reading = arg;
    return sr_subject_keys_get(reading->target, &reading->name, reading->fingerprint,
                               reading->keyring, reading->out, reading->pages, err);
}

static int get_page(struct downloads *downloads, struct sr_target *target,
                    const struct sr_subject_keys_name *head, uint32_t number,
                    const struct sr_key_page *page, struct sr_err *err)
{
    struct download *known = &downloads->list[number - 1];
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    if (known->file.size > 0 && memcmp(known->sha256, page->sha256, SR_SHA256_BYTES) == 0) {
        return SR_OK;
    }
    sr_buf_close(&known->file);
    struct reading reading = {
        .target = target, .name = sr_key_page_name(head, number, page), .out = &file, .page = page};
    int status = sr_subject_keys_try_all(target, &reading.name, read_page, &reading, err);
    if (status != SR_OK) {
        return downloads->omits_lost && (status == SR_NOT_FOUND || status == SR_CORRUPT) ? SR_OK
                                                                                         : status;
    }
    known->file = SR_TAKE(file);
    memcpy(known->sha256, page->sha256, SR_SHA256_BYTES);
    downloads->has_progressed = true;
    return SR_OK;
}

/* Downloads the head @name and its pages. With @keyring, decrypts them into @ret. */
static int get_keys(struct downloads *downloads, struct sr_target *target,
                    const struct sr_subject_keys_name *name, const char *fingerprint,
                    const struct sr_archive_keyring *keyring, struct sr_buf *ret,
                    struct sr_err *err)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf head = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf all = {0};
    struct reading reading = {.target = target,
                              .name = *name,
                              .out = &head,
                              .fingerprint = fingerprint,
                              .keyring = keyring,
                              .pages = &pages};
    SR_TRY(sr_subject_keys_try_all(target, &reading.name, read_head, &reading, err));
    size_t size = head.size;
    bool is_complete = true;
    for (uint32_t i = 0; i < pages.count; i++) {
        int got = get_page(downloads, target, name, i + 1, &pages.list[i], err);
        /* Continue after a missing page, because the next head probably shares the others. */
        SR_TRY(got == SR_NOT_FOUND ? SR_OK : got);
        is_complete = is_complete && got == SR_OK;
        size += downloads->list[i].file.size;
    }
    if (!is_complete) {
        return sr_err_set(err, SR_NOT_FOUND, "a page of %s is missing", name->text);
    }
    /* A caller without a private key can still verify the signature and the digests. */
    if (keyring == NULL) {
        return SR_OK;
    }
    /* A buffer that grows would leave copies of the keys in freed memory. */
    sr_buf_reserve(&all, size);
    sr_buf_append(&all, head.data, head.size);
    for (uint32_t i = 0; i < pages.count; i++) {
        struct sr_buf *file = &downloads->list[i].file;
        /* An empty file is a lost page that the caller has accepted. */
        if (file->size > 0) {
            SR_TRY(sr_key_page_decrypt(&pages.list[i], sr_buf_bytes(file), &all, err));
        }
        sr_buf_close(file);
    }
    sr_buf_wipe(ret);
    *ret = SR_TAKE(all);
    return SR_OK;
}

/* Only the epoch is required, because the named head itself may have been replaced. Any head of
 * that epoch has the epoch key, from which the keys of newer subjects are derived. */
void sr_subject_keys_require(struct sr_subject_keys_name *needed, const char *named)
{
    struct sr_subject_keys_name name;
    if (sr_subject_keys_parse(named, &name) && name.point.epoch > needed->point.epoch) {
        *needed = name;
    }
}

/* Any writer of the target can add more names than a listing holds, and lock them. The head that
 * the backups name can be read without a listing. */
static int list_heads(struct sr_target *target, const struct sr_subject_keys_name *needed,
                      struct sr_subject_keys_list *list, bool *ret_is_partial, struct sr_err *err)
{
    int status = sr_subject_keys_list_readable(target, needed->folder_id, list, err);
    if (status == SR_LIMIT && list->count == SR_SUBJECT_KEYS_LISTED_MAX) {
        list->count = sr_subject_keys_parse(needed->text, &list->names[0]);
        *ret_is_partial = true;
        return SR_OK;
    }
    return status;
}

/* Whether @status may concern one object alone, which is not lost for that. */
static bool is_inaccessible(int status)
{
    return status == SR_KEY || status == SR_REJECTED || status == SR_IO;
}

/* As get_keys. The head can be newer than the backups, and so be encrypted for a later recovery
 * key, so those of @source are tried too. */
static int get_with_any_key(const struct sr_subject_source *source, struct downloads *downloads,
                            struct sr_target *target, const struct sr_subject_keys_name *name,
                            const char *fingerprint, struct sr_archive_keyring keyring,
                            struct sr_buf *ret, struct sr_err *err)
{
    bool has_key = keyring.secret != NULL || keyring.recovery_private != NULL;
    int status =
        get_keys(downloads, target, name, fingerprint, has_key ? &keyring : NULL, ret, err);
    for (size_t i = 0; status == SR_KEY && i < source->keys.count; i++) {
        struct sr_archive_keyring other = {.recovery_private = source->keys.list[i]};
        status = get_keys(downloads, target, name, fingerprint, &other, ret, err);
    }
    return status;
}

/* A later head that cannot be read may be an attacker's, or it may have an erasure that no backup
 * shows. So the earlier @keys, which may be NULL, count as stale, and need the operator's consent.
 * @reason names that head. */
static int reject_as_stale(struct sr_buf *keys, const char *reason, struct sr_err *err)
{
    if (keys != NULL) {
        sr_buf_wipe(keys);
    }
    return sr_err_set(err, SR_CORRUPT, "%s", reason);
}

/* The state of fetch_newest. */
struct fetch {
    const struct search *search;
    struct sr_target *target;
    const struct sr_subject_keys_name *needed;
    const char *fingerprint;
    struct downloads downloads;
    uint32_t fetched_epoch;
    uint32_t skipped_epoch; /* the latest of a head that may be intact, but was not read */
};

/* Tries the heads in @list, the newest first. */
static int try_heads(struct fetch *fetch, const struct sr_subject_keys_list *list,
                     struct sr_buf *ret, struct sr_err *err)
{
    const struct sr_subject_source *source = &fetch->search->source;
    const struct sr_subject_keys_name *needed = fetch->needed;
    int status = sr_err_set(err, SR_NOT_FOUND, "%s has neither %s nor a newer one",
                            sr_target_title(fetch->target), needed->text);
    /* Epochs start at 1, so that minimum accepts every head. */
    uint32_t min_epoch = source->may_be_stale ? 1 : needed->point.epoch;
    /* Newer heads sort later. One that is missing, corrupt, wrongly signed, or inaccessible must
     * not hide a good one before it: an attacker can add and lock such a head. */
    for (size_t i = list->count; i > 0 && (is_lost(status) || is_inaccessible(status)); i--) {
        const struct sr_subject_keys_name *name = &list->names[i - 1];
        struct sr_err cause = {0};
        /* The listing also has the keys of the clusters before and after this one. Their epochs
         * advance independently after a takeover, so a higher one need not show this cluster's
         * erasures. */
        if (name->page != SR_SUBJECT_HEAD || name->point.epoch < min_epoch ||
            name->cluster_id != needed->cluster_id) {
            continue;
        }
        int got = get_with_any_key(source, &fetch->downloads, fetch->target, name,
                                   fetch->fingerprint, fetch->search->keyring, ret, &cause);
        /* An intact object for other recovery keys is not lost, so none of an earlier epoch may
         * replace it. */
        min_epoch = got == SR_KEY ? name->point.epoch : min_epoch;
        if (is_inaccessible(got) && min_epoch < needed->point.epoch) {
            min_epoch = needed->point.epoch; /* nor may stale keys replace any inaccessible ones */
        }
        if (is_inaccessible(got) && name->point.epoch > fetch->skipped_epoch) {
            fetch->skipped_epoch = name->point.epoch;
        }
        fetch->fetched_epoch = name->point.epoch;
        if (got == SR_OK && source->fetched != NULL) {
            *source->fetched = *name;
        }
        /* Keys that only need another recovery key, or a permission, must not be reported as lost,
         * so that error outranks later ones. */
        if (got == SR_OK || !is_inaccessible(status)) {
            status = got == SR_OK ? SR_OK : sr_err_set(err, got, "%s", cause.text);
        }
    }
    return status;
}

/* Gets the newest usable head of the cluster that @needed names, with its pages. If the only
 * candidates cannot be read, this sets search->unreadable, and returns SR_CORRUPT. */
static int fetch_newest(const struct search *search, struct sr_target *target,
                        const struct sr_subject_keys_name *needed, const char *fingerprint,
                        struct sr_buf *ret, struct sr_err *err)
{
    struct sr_subject_keys_list list = {0};
    struct fetch fetch = {
        .search = search,
        .target = target,
        .needed = needed,
        .fingerprint = fingerprint,
        .downloads = {.list = sr_calloc(SR_SUBJECT_PAGES_MAX, sizeof(struct download)),
                      .omits_lost = search->source.drops_keyless}};
    int status = SR_NOT_FOUND;
    int attempts = LISTINGS_MAX;
    bool is_listed = false;
    for (int attempt = 0; status == SR_NOT_FOUND && attempt < attempts; attempt++) {
        bool is_partial = false;
        status = list_heads(target, needed, &list, &is_partial, err);
        is_listed = status == SR_OK;
        if (!is_listed) {
            break;
        }
        fetch.skipped_epoch = is_partial ? UINT32_MAX : 0;
        status = try_heads(&fetch, &list, ret, err);
        attempts += fetch.downloads.has_progressed && attempts < ATTEMPTS_MAX;
        fetch.downloads.has_progressed = false;
    }
    sr_free(list.names);
    downloads_close(&fetch.downloads);
    /* SR_KEY shows a genuine head, for which the operator only has to pass another recovery key. */
    if (is_listed && is_inaccessible(status) && status != SR_KEY) {
        (void)sr_err_set(search->unreadable, status, "subject keys: %s", err->text);
        return sr_err_set(err, SR_CORRUPT, "%s", search->unreadable->text);
    }
    SR_TRY_PREFIX(status, err, "subject keys");
    if (fetch.skipped_epoch > fetch.fetched_epoch && !search->source.may_be_stale) {
        struct sr_err reason = {0};
        (void)sr_err_set(&reason, SR_CORRUPT,
                         "subject keys: %s may have a later head than %s, but it cannot be read",
                         sr_target_title(target), needed->text);
        return reject_as_stale(ret, reason.text, err);
    }
    return SR_OK;
}

/* Falls back to the current cluster's keys if the cluster's own are lost, as they are once the
 * current cluster has deleted them. They then look corrupt if an attacker has left a decoy. */
static int fetch_own_or_inherited(const struct search *search, struct sr_target *target,
                                  struct sr_buf *ret, struct sr_err *err)
{
    const struct sr_subject_source *source = &search->source;
    int own = fetch_newest(search, target, &search->needed, search->fingerprint, ret, err);
    if (!is_lost(own) || source->current_id == 0 ||
        source->current_id == search->needed.cluster_id) {
        return own;
    }
    /* The signer of a promoted cluster succeeds that of the backups. That of a restored one does
     * not. A wrong signer gives SR_CORRUPT, so both are tried. */
    struct sr_subject_keys_name inherited = search->needed;
    struct sr_err cause = {0};
    inherited.cluster_id = source->current_id;
    int status = fetch_newest(search, target, &inherited, search->fingerprint, ret, &cause);
    if (status == SR_CORRUPT && source->current_signer != NULL) {
        status = fetch_newest(search, target, &inherited, source->current_signer, ret, &cause);
    }
    /* @err keeps the first error, which names the keys that the backups need. */
    if (is_lost(status)) {
        return own;
    }
    *err = cause;
    return status;
}

/* Gets the keys of a promoted successor, which show its later erasures and cancellations.
 * SR_NOT_FOUND: there are none, or the promotion may have lost subjects or erasures that the
 * restore needs. */
static int fetch_successors(const struct search *search, struct sr_target *target,
                            struct sr_buf *ret, struct sr_err *err)
{
    const struct sr_plan *plan = search->plan;
    const struct sr_subject_source *source = &search->source;
    struct sr_subject_keys_name needed = search->needed;
    const Strongroom__Promotion *promotion =
        sr_lineage_successor(source->lineage, needed.cluster_id);
    /* The successor may lack the subjects that were first written after the promotion's
     * revision. */
    if (promotion == NULL || plan->revision > promotion->committed_revision) {
        return SR_NOT_FOUND;
    }
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    bool is_partial = false;
    SR_TRY(list_heads(target, &needed, &list, &is_partial, err));
    /* Keys that the old cluster stored after that point may show an erasure that the successor
     * lacks. */
    for (size_t i = 0; i < list.count; i++) {
        if (list.names[i].cluster_id == needed.cluster_id &&
            list.names[i].index > promotion->committed_index) {
            return SR_NOT_FOUND;
        }
    }
    needed.cluster_id = source->current_id;
    return fetch_newest(search, target, &needed, plan->fingerprint, ret, err);
}

/* ---- Locations ---- */

/* The keys that were read from one location. */
struct candidate {
    struct sr_buf keys;
    struct sr_subject_keys_name head;
};

static void candidate_close(struct candidate *candidate)
{
    sr_buf_wipe(&candidate->keys);
}

static int search_location(struct search search, struct sr_target *location, struct candidate *ret,
                           struct sr_err *err)
{
    search.source.fetched = &ret->head;
    int status = SR_NOT_FOUND;
    if (search.plan != NULL &&
        !sr_subject_source_distrusts(&search.source, search.source.current_id)) {
        status = fetch_successors(&search, location, &ret->keys, err);
    }
    return is_lost(status) ? fetch_own_or_inherited(&search, location, &ret->keys, err) : status;
}

/* Whether @found is preferred to @best. For complete keys this is a total order, so the order of
 * the locations does not matter. */
static bool is_preferred(const struct search *search, const struct candidate *found,
                         const struct candidate *best)
{
    /* Log indexes are comparable only within one cluster. */
    if (found->head.cluster_id == best->head.cluster_id) {
        return found->head.index > best->head.index;
    }
    /* Nothing shows which of two defective sets lacks less, so the operator's order decides. */
    bool may_be_defective = search->source.may_be_stale || search->source.drops_keyless;
    return !may_be_defective && found->head.cluster_id == search->needed.cluster_id;
}

static void replace_candidate(struct candidate *best, struct candidate *found)
{
    candidate_close(best);
    *best = SR_TAKE(*found);
}

/* Corrects the @status of a search that has passed an unreadable head. That head may be genuine, so
 * the keys are not lost if no others were found, and any others may be stale. */
static int settle_unreadable(const struct search *search, int status, struct sr_buf *ret,
                             struct sr_err *err)
{
    struct sr_err cause = *search->unreadable;
    *search->unreadable = (struct sr_err){0};
    if (cause.status != SR_OK && is_lost(status)) {
        return sr_err_set(err, cause.status, "%s", cause.text);
    }
    SR_TRY(status);
    bool needs_consent = cause.status != SR_OK && !search->source.may_be_stale;
    return needs_consent ? reject_as_stale(ret, cause.text, err) : SR_OK;
}

/* Reads @peer, and keeps the preferred keys in @best. @status is the result so far. The operator
 * has named the peer, and it may have later erasures, so an outage there counts even if other keys
 * were found. Missing or corrupt keys there do not. */
static int search_peer(const struct search *search, struct sr_target *peer, int status,
                       struct candidate *best, struct sr_err *err)
{
    SR_AUTO(candidate_close) struct candidate found = {0};
    struct sr_err cause = {0};
    int got = search_location(*search, peer, &found, &cause);
    if (got != SR_OK) {
        return is_lost(got) ? status : sr_err_set(err, got, "%s", cause.text);
    }
    if (status != SR_OK || is_preferred(search, &found, best)) {
        replace_candidate(best, &found);
    }
    return SR_OK;
}

/* Takes the keys of the first fallback that has any, after the other locations have failed with
 * @status. */
static int search_fallbacks(const struct search *search, int status, struct candidate *ret,
                            struct sr_err *err)
{
    const struct sr_targets *fallbacks = &search->source.fallbacks;
    for (size_t i = 0; i < fallbacks->count; i++) {
        struct sr_err cause = {0};
        int got = search_location(*search, fallbacks->list[i], ret, &cause);
        if (got == SR_OK) {
            return settle_unreadable(search, got, &ret->keys, err);
        }
        got = settle_unreadable(search, got, &ret->keys, &cause);
        /* This location may still have the keys, so they must not be reported as lost. */
        if (is_lost(status) && !is_lost(got)) {
            status = sr_err_set(err, got, "%s", cause.text);
        }
    }
    return status;
}

/* Replaces the current cluster's keys in @best if a fallback has own keys that are preferred.
 * Errors are ignored: @best is usable, and the restore reports any records that it lacks. */
static void search_fallbacks_for_own(struct search search, struct candidate *best)
{
    search.plan = NULL;
    search.source.current_id = 0; /* or its keys would be downloaded again from each location */
    for (size_t i = 0; i < search.source.fallbacks.count; i++) {
        SR_AUTO(candidate_close) struct candidate found = {0};
        struct sr_err ignored = {0};
        int got = search_location(search, search.source.fallbacks.list[i], &found, &ignored);
        if (settle_unreadable(&search, got, &found.keys, &ignored) == SR_OK &&
            is_preferred(&search, &found, best)) {
            replace_candidate(best, &found);
        }
    }
}

/* The keys count as lost only if they are lost at every location. */
static int search_locations(const struct search *given, struct sr_buf *ret, struct sr_err *err)
{
    SR_AUTO(candidate_close) struct candidate best = {0};
    struct sr_err unreadable = {0};
    struct search search = *given;
    search.unreadable = &unreadable;
    const struct sr_subject_source *source = &search.source;
    int status = search_location(search, source->target != NULL ? source->target : search.target,
                                 &best, err);
    for (size_t i = 0; (status == SR_OK || is_lost(status)) && i < source->peers.count; i++) {
        status = search_peer(&search, source->peers.list[i], status, &best, err);
    }
    bool is_found = status == SR_OK;
    status = settle_unreadable(&search, status, &best.keys, err);
    /* The fallbacks come from the configuration and the policies, and not from the operator. So an
     * error there never replaces keys that were found, and one that was lost with its region does
     * not fail a restore. */
    SR_TRY(is_found ? status : search_fallbacks(&search, status, &best, err));
    if (best.head.cluster_id != search.needed.cluster_id) {
        search_fallbacks_for_own(search, &best);
    }
    if (source->fetched != NULL) {
        *source->fetched = best.head;
    }
    sr_buf_wipe(ret);
    *ret = SR_TAKE(best.keys);
    return SR_OK;
}

int sr_subject_keys_fetch(const struct sr_subject_source *source, struct sr_target *target,
                          const struct sr_subject_keys_name *needed, const char *fingerprint,
                          struct sr_archive_keyring keyring, struct sr_buf *ret, struct sr_err *err)
{
    struct search search = {.source = *source,
                            .target = target,
                            .needed = *needed,
                            .fingerprint = fingerprint,
                            .keyring = keyring};
    return search_locations(&search, ret, err);
}

/* ---- Lost keys ---- */

/* Tries ever worse keys, as far as @allowed permits. The newest come first even if they lack pages,
 * because older ones decrypt the subjects that were erased since. */
static int search_incomplete(struct search search, const struct sr_subject_source *allowed,
                             struct sr_subject_keys_corruption *corruption, struct sr_buf *ret,
                             struct sr_err *err)
{
    static const struct {
        bool is_stale, lacks_pages;
    } steps[] = {{false, true}, {true, false}, {true, true}};
    /* This ends the preference for a promoted successor, whose incomplete or older keys would
     * otherwise be taken before the cluster's own are tried. */
    search.plan = NULL;
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        if ((steps[i].is_stale && !allowed->may_be_stale) ||
            (steps[i].lacks_pages && !allowed->drops_keyless)) {
            continue;
        }
        search.source.may_be_stale = steps[i].is_stale;
        search.source.drops_keyless = steps[i].lacks_pages;
        int status = search_locations(&search, ret, err);
        if (!is_lost(status)) {
            corruption->is_stale = steps[i].is_stale;
            corruption->lacks_pages = steps[i].lacks_pages;
            return status;
        }
    }
    /* With drops_keyless, the restore continues without keys, and deletes the records that need
     * them. Otherwise the first error is returned, which explains why the complete keys were
     * unusable. */
    corruption->is_total = true;
    return allowed->drops_keyless
               ? SR_OK
               : sr_err_set(err, corruption->cause.status, "%s", corruption->cause.text);
}

/* All manifests count, even those after the restored point, because erasures never roll back. */
struct sr_subject_keys_name sr_subject_keys_needed_by(const struct sr_plan *plan)
{
    struct sr_subject_keys_name needed = {0};
    sr_subject_keys_require(&needed, plan->newest_keys);
    for (size_t i = 0; i < plan->full_count; i++) {
        sr_subject_keys_require(&needed, plan->full[i]->body->subject_keys);
    }
    for (size_t i = 0; i < plan->incremental_count; i++) {
        sr_subject_keys_require(&needed, plan->incrementals[i]->body->subject_keys);
    }
    return needed;
}

int sr_subject_keys_for(const struct sr_plan *plan, const struct sr_subject_source *source,
                        struct sr_target *target, struct sr_archive_keyring keyring,
                        struct sr_buf *ret, struct sr_err *err)
{
    struct sr_subject_keys_name needed = sr_subject_keys_needed_by(plan);
    /* No manifest names any keys, so the cluster had no subjects. */
    if (needed.point.epoch == 0) {
        return SR_OK;
    }
    /* A page that seems lost may only have been replaced, so first try to get all. */
    struct search search = {.source = *source,
                            .target = target,
                            .plan = plan,
                            .needed = needed,
                            .fingerprint = plan->fingerprint,
                            .keyring = keyring};
    search.source.may_be_stale = search.source.drops_keyless = false;
    struct sr_subject_keys_corruption corruption = {0};
    int status = search_locations(&search, ret, &corruption.cause);
    if (!is_lost(status)) {
        return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", corruption.cause.text);
    }
    SR_TRY(search_incomplete(search, source, &corruption, ret, err));
    if (source->corruption != NULL) {
        *source->corruption = corruption;
    }
    return SR_OK;
}

/* ---- The keys of later clusters ---- */

/* Keeps the newer keys in @best. Only an outage is an error: a cluster need not have stored keys at
 * every location, and an attacker's object must not stop a restore. */
static int search_later(const struct search *search, struct sr_target *location,
                        struct candidate *best, struct sr_err *err)
{
    SR_AUTO(candidate_close) struct candidate found = {0};
    struct sr_err cause = {0};
    int got = search_location(*search, location, &found, &cause);
    if (got == SR_OK && found.head.index > best->head.index) {
        replace_candidate(best, &found);
    }
    return sr_target_is_outage(got) ? sr_err_set(err, got, "%s", cause.text) : SR_OK;
}

int sr_subject_keys_of_later(const struct sr_subject_keys_name *needed,
                             const struct sr_subject_source *source,
                             struct sr_archive_keyring keyring,
                             const struct sr_later_signer *signer, struct sr_later_keys *ret,
                             struct sr_err *err)
{
    SR_AUTO(candidate_close) struct candidate best = {0};
    struct sr_err ignored = {0};
    /* Even old or incomplete keys show erasures. */
    struct search search = {
        .source = {.keys = source->keys, .may_be_stale = true, .drops_keyless = true},
        .needed = *needed,
        .fingerprint = signer->fingerprint,
        .keyring = keyring,
        .unreadable = &ignored};
    /* The cluster that adds the first subject pattern chooses the folder. So a state from before
     * that has none, and a successor of such a state has another. */
    if (signer->folder_id != 0) {
        search.needed.folder_id = signer->folder_id;
    }
    if (search.needed.folder_id == 0) {
        return SR_OK;
    }
    search.needed.cluster_id = signer->start.cluster_id;
    SR_TRY(source->target != NULL ? search_later(&search, source->target, &best, err) : SR_OK);
    for (size_t i = 0; i < source->peers.count; i++) {
        SR_TRY(search_later(&search, source->peers.list[i], &best, err));
    }
    for (size_t i = 0; i < source->fallbacks.count; i++) {
        (void)search_later(&search, source->fallbacks.list[i], &best, &ignored);
    }
    /* The backups then have the real rows, and leave nothing ambiguous. */
    if (best.head.index <= signer->rows_index) {
        return SR_OK;
    }
    *ret = (struct sr_later_keys){.stamp = signer->start, .keys = SR_TAKE(best.keys)};
    ret->stamp.index = best.head.index;
    return SR_OK;
}

/* The search does not reject such keys, because they still decrypt the records. But a compromised
 * member may have forged what they show about erasures, so the caller checks it afterward. */
bool sr_subject_source_distrusts(const struct sr_subject_source *source, uint64_t cluster_id)
{
    bool is_listed = false;
    for (size_t i = 0; i < source->distrusted_count; i++) {
        is_listed = is_listed || source->distrusted[i] == cluster_id;
    }
    return is_listed;
}
