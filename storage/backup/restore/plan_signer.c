/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which manifests a restore trusts (decision 0041). A manifest is the signed file that
 * describes one backup. Any writer of the target can store one that is validly signed by some key,
 * so the question is whether that key is the cluster's.
 *
 * One key signs for a cluster until it is rotated, as it is when a member that knows it is removed.
 * That member can still sign with the retired key, so a manifest signed with it is trusted only if
 * a chain of digests leads to it from a trusted one:
 *
 *   the signer ──► its manifests ──link──► older manifests, by any signer ──link──► ...
 *
 * The signer is the key that the caller has pinned, which means named in the options. Otherwise it
 * is the last key of the rotation chain that has signed a full backup. In that chain, each key has
 * signed the next. If some key is outside that chain, the operator must choose.
 *
 * A manifest lists only the latest retired keys, and one administrator can cause any number of
 * rotations. So if the signer's list is full, any other key counts as retired too (decision 0214).
 * That grants it no trust, because its manifests still need a link. As an unknown key, it would get
 * its genuine backups skipped despite their links, or make the restore fail. The rule applies only
 * once the signer is chosen: without a pinned key, a full backup whose key is outside the chain
 * still makes the operator choose (check_key_chain).
 *
 * Old backups may be locked, so they cannot be signed again. A limit by time or by sequence number
 * would not work either, because a forger chooses both. Links point from newer manifests to older
 * ones, so lists are processed from the newest, and planner->referenced has the digests that are
 * linked to but not yet seen.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/restore/plan_internal.h"
#include "storage/backup/signers.h"

struct known_key {
    uint8_t key[SR_SIGNING_BYTES];
    enum sr_plan_signer by;
};

/* An incremental manifest after the requested point of the restore. It is read only because its
 * link may make an earlier one trusted, so only the digests are kept. */
struct chain_link {
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    uint8_t previous[SR_MANIFEST_HASH_BYTES];
    bool has_previous;
    bool is_trusted;
};

/* ---- Keys ---- */

static bool is_same(const uint8_t a[SR_SIGNING_BYTES], const uint8_t b[SR_SIGNING_BYTES])
{
    return memcmp(a, b, SR_SIGNING_BYTES) == 0;
}

static bool is_signer_pinned(const struct sr_restore_options *options)
{
    return options->public_key != NULL || options->signed_by != NULL;
}

/* A node pins its cluster's key, and an operator the fingerprint that they have recorded. */
static bool matches_pin(const struct sr_restore_options *options,
                        const uint8_t key[SR_SIGNING_BYTES])
{
    return (options->public_key == NULL || is_same(options->public_key, key)) &&
           (options->signed_by == NULL || sr_fingerprint_matches(options->signed_by, key));
}

/* Whether the signer of @manifest may have more predecessors than it lists. Incremental manifests
 * list fewer, because there are thousands of them a day. */
static bool is_key_list_full(const struct sr_manifest *manifest)
{
    return manifest->body->n_retired_keys >= (manifest->body->kind == SR_ARCHIVE_FULL
                                                  ? SR_BACKUP_RETIRED_KEYS_MAX
                                                  : SR_INCREMENTAL_RETIRED_KEYS_MAX);
}

static const struct known_key *find_key(const struct sr_planner *planner,
                                        const uint8_t key[SR_SIGNING_BYTES])
{
    const struct known_key *known = (const struct known_key *)(const void *)planner->keys.data;
    for (size_t i = 0; i < planner->keys.size / sizeof(*known); i++) {
        if (is_same(known[i].key, key)) {
            return &known[i];
        }
    }
    return NULL;
}

/* A key keeps its first classification. Otherwise accept_successor would make the retired keys
 * trusted again, and check_key_chain would retire the signer. */
static void add_key(struct sr_planner *planner, const uint8_t key[SR_SIGNING_BYTES],
                    enum sr_plan_signer by)
{
    struct known_key known = {.by = by};
    memcpy(known.key, key, SR_SIGNING_BYTES);
    if (find_key(planner, key) == NULL) {
        sr_buf_append(&planner->keys, &known, sizeof(known));
    }
}

/* Adds the signer of @manifest as the trusted last key of the chain, and its predecessors as
 * @by. */
static void add_key_chain(struct sr_planner *planner, const struct sr_manifest *manifest,
                          enum sr_plan_signer by)
{
    add_key(planner, manifest->public_key, SR_PLAN_SIGNER_TRUSTED);
    memcpy(planner->last_key, manifest->public_key, SR_SIGNING_BYTES);
    for (size_t i = 0; i < manifest->body->n_retired_keys; i++) {
        add_key(planner, manifest->body->retired_keys[i]->public_key.data, by);
        planner->has_retired = planner->has_retired || by == SR_PLAN_SIGNER_RETIRED;
    }
}

/* The newest manifest by the pinned signer; NULL: there is none. */
static const struct sr_manifest *find_pinned(const struct sr_restore_options *options,
                                             struct sr_manifest *const *list, size_t count)
{
    while (count > 0 && !matches_pin(options, list[count - 1]->public_key)) {
        count--;
    }
    return count > 0 ? list[count - 1] : NULL;
}

/* Returns the newest manifest by the last key of the rotation chain. The highest sequence number
 * would not do, because a removed member can store one with its retired key. */
static const struct sr_manifest *find_last(struct sr_manifest *const *list, size_t count)
{
    const struct sr_manifest *last = list[0];
    for (size_t i = 1; i < count; i++) {
        if (is_same(list[i]->public_key, last->public_key) ||
            sr_signers_include(sr_signers_of(list[i]), last->public_key)) {
            last = list[i];
        }
    }
    return last;
}

static int reject_two_signers(const struct sr_manifest *candidate,
                              const uint8_t key[SR_SIGNING_BYTES], struct sr_err *err)
{
    char by[SR_FINGERPRINT_CHARS + 1];
    char other[SR_FINGERPRINT_CHARS + 1];
    sr_fingerprint(candidate->public_key, by);
    sr_fingerprint(key, other);
    return sr_err_set(err, SR_REJECTED,
                      "foreign: %s and others are signed by different keys, %s and %s: choose one "
                      "with --signed-by",
                      candidate->body->object, by, other);
}

/* Checks that all other signers precede @signer in its rotation chain. A manifest lists only
 * the latest keys, so the chain may continue in older manifests. Each key is therefore compared
 * with the next newer manifest. It is also compared with @signer, because a removed member can
 * store a manifest with an old key between two later ones. */
static int check_key_chain(struct sr_planner *planner, const struct sr_manifest *signer,
                           struct sr_manifest *const *list, size_t count, struct sr_err *err)
{
    const struct sr_manifest *good = signer;
    for (size_t i = count; i-- > 0;) {
        if (!is_same(list[i]->public_key, good->public_key) &&
            !is_same(list[i]->public_key, signer->public_key) &&
            !sr_signers_include(sr_signers_of(good), list[i]->public_key) &&
            !sr_signers_include(sr_signers_of(signer), list[i]->public_key)) {
            return reject_two_signers(list[i], signer->public_key, err);
        }
        good = list[i];
        add_key(planner, good->public_key, SR_PLAN_SIGNER_RETIRED);
    }
    return SR_OK;
}

int sr_plan_choose_signer(struct sr_planner *planner, struct sr_manifest *const *list, size_t count,
                          struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    const struct sr_manifest *signer = count == 0 ? NULL
                                       : is_signer_pinned(options)
                                           ? find_pinned(options, list, count)
                                           : find_last(list, count);
    if (signer == NULL) {
        return SR_OK; /* all signers are unknown */
    }
    add_key_chain(planner, signer, SR_PLAN_SIGNER_RETIRED);
    planner->has_unlisted_keys = is_key_list_full(signer);
    sr_fingerprint(signer->public_key, planner->plan->fingerprint);
    /* A pinned key settles the question, so a forged manifest is only skipped, and cannot block the
     * restore. */
    return is_signer_pinned(options) ? SR_OK : check_key_chain(planner, signer, list, count, err);
}

/* Accepts a key that has signed incremental backups but no stored full one, if the last key of the
 * chain has signed it. A cluster that is lost just after a rotation would otherwise lose those
 * writes. A pinned signer does not extend to its successors, because a removed member that has the
 * pinned key can sign a successor of its own. */
static bool accept_successor(struct sr_planner *planner, const struct sr_manifest *manifest)
{
    char by[SR_FINGERPRINT_CHARS + 1];
    /* Without any known key, no signer was chosen, and last_key is not set. */
    if (planner->keys.size == 0 || is_signer_pinned(planner->options) ||
        !sr_signers_include(sr_signers_of(manifest), planner->last_key)) {
        return false;
    }
    /* The earlier signer stays trusted, and the keys between the two become so. Only a full backup
     * lists the digests of the older full ones, so retiring that signer now would leave no backup
     * to start from. A removed member can therefore forge backups until the first full one with the
     * new key, which the cluster starts right after the rotation. */
    add_key_chain(planner, manifest, SR_PLAN_SIGNER_TRUSTED);
    sr_fingerprint(manifest->public_key, by);
    sr_plan_warn(planner->plan,
                 "the signer has been %s since a key rotation: it has signed incremental backups, "
                 "but no full one",
                 by);
    return true;
}

enum sr_plan_signer sr_plan_signer(struct sr_planner *planner, const struct sr_manifest *manifest)
{
    const struct known_key *known = find_key(planner, manifest->public_key);
    return known != NULL                         ? known->by
           : accept_successor(planner, manifest) ? SR_PLAN_SIGNER_TRUSTED
           : planner->has_unlisted_keys          ? SR_PLAN_SIGNER_RETIRED
                                                 : SR_PLAN_SIGNER_UNKNOWN;
}

int sr_plan_reject_unknown_signer(const struct sr_planner *planner,
                                  const struct sr_manifest *manifest, struct sr_err *err)
{
    return reject_two_signers(manifest, planner->last_key, err);
}

/* ---- Skipping ---- */

static int explain_skip(const struct sr_planner *planner, const struct sr_manifest *manifest,
                        struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    const struct known_key *known = find_key(planner, manifest->public_key);
    const char *object = manifest->body->object;
    char by[SR_FINGERPRINT_CHARS + 1];
    char expected[SR_FINGERPRINT_CHARS + 1] = "";
    sr_fingerprint(manifest->public_key, by);
    if (known != NULL && known->by == SR_PLAN_SIGNER_RETIRED) {
        return sr_err_set(err, SR_REJECTED,
                          "%s: foreign: it is signed by %s, which a removed member has, and no "
                          "manifest signed since links to it",
                          object, by);
    }
    if (options->public_key != NULL) {
        sr_fingerprint(options->public_key, expected);
    } else {
        memcpy(expected, planner->plan->fingerprint, sizeof(expected));
    }
    return sr_err_set(err, SR_REJECTED, "%s: foreign: it is signed by %s, not by %.80s", object, by,
                      options->signed_by != NULL ? options->signed_by : expected);
}

/* Warns if the pinned key is retired, because a removed member could have forged its backups. */
static void warn_of_successor(struct sr_planner *planner, const struct sr_manifest *manifest)
{
    char by[SR_FINGERPRINT_CHARS + 1];
    if (planner->has_successor || planner->keys.size == 0 ||
        !sr_signers_include(sr_signers_of(manifest), planner->last_key)) {
        return;
    }
    planner->has_successor = true;
    sr_fingerprint(manifest->public_key, by);
    sr_plan_warn(planner->plan,
                 "THE REQUESTED SIGNER IS RETIRED: that key was rotated, and a removed member may "
                 "still have it; the new signer is %s. Compare it with the fingerprint that the "
                 "cluster reported, and specify it instead",
                 by);
}

/* Records a skipped signer that may be the cluster's later one, so that the command can list its
 * backups as a loss. A signer whose list of keys is full may succeed the plan's without showing it.
 * Otherwise enough rotations would hide the later changes of access. */
static void note_skipped_successor(struct sr_planner *planner, const struct sr_manifest *manifest)
{
    if (planner->plan->skipped_successor[0] == '\0' &&
        find_key(planner, manifest->public_key) == NULL &&
        (planner->has_successor || is_key_list_full(manifest))) {
        sr_fingerprint(manifest->public_key, planner->plan->skipped_successor);
    }
}

void sr_plan_skip(struct sr_planner *planner, struct sr_manifest *manifest)
{
    /* A predecessor routinely has backups that its successor does not know. */
    if (planner->linked != NULL) {
        sr_manifest_free(manifest);
        return;
    }
    struct sr_err cause = {0};
    (void)explain_skip(planner, manifest, &cause);
    /* There can be thousands, which would displace all other warnings. */
    if (planner->foreign.status == SR_OK) {
        planner->foreign = cause;
        sr_plan_warn(planner->plan, "skipped, with all others like it: %s", cause.text);
    }
    /* These two run for every manifest, because a forged one may precede the successor's. The first
     * sets has_successor, which the second reads. */
    warn_of_successor(planner, manifest);
    note_skipped_successor(planner, manifest);
    planner->plan->foreign++;
    sr_manifest_free(manifest);
}

/* ---- References ---- */

/* The digests are sorted. *ret_at is the offset where @sha256 is, or where it belongs. */
static bool find_reference(const struct sr_planner *planner,
                           const uint8_t sha256[SR_MANIFEST_HASH_BYTES], size_t *ret_at)
{
    size_t low = 0;
    size_t high = planner->referenced.size / SR_MANIFEST_HASH_BYTES;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        *ret_at = middle * SR_MANIFEST_HASH_BYTES;
        int order = memcmp(planner->referenced.data + *ret_at, sha256, SR_MANIFEST_HASH_BYTES);
        if (order == 0) {
            return true;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    *ret_at = low * SR_MANIFEST_HASH_BYTES;
    return false;
}

static void add_reference(struct sr_planner *planner, const uint8_t *sha256)
{
    struct sr_buf *referenced = &planner->referenced;
    size_t at = 0;
    if (!find_reference(planner, sha256, &at)) {
        size_t tail_bytes = referenced->size - at;
        (void)sr_buf_extend(referenced, SR_MANIFEST_HASH_BYTES);
        memmove(referenced->data + at + SR_MANIFEST_HASH_BYTES, referenced->data + at, tail_bytes);
        memcpy(referenced->data + at, sha256, SR_MANIFEST_HASH_BYTES);
    }
}

void sr_plan_trust_links(struct sr_planner *planner)
{
    const Strongroom__PredecessorBackups *linked = planner->linked;
    /* Every key then counts as retired. */
    planner->has_retired = planner->has_unlisted_keys = true;
    add_reference(planner, linked->full->sha256.data);
    if (linked->earlier_full_sha256.len > 0) {
        add_reference(planner, linked->earlier_full_sha256.data);
    }
    if (linked->incremental != NULL) {
        add_reference(planner, linked->incremental->sha256.data);
    }
    for (size_t i = 0; i < linked->n_consolidated_sha256; i++) {
        add_reference(planner, linked->consolidated_sha256[i].data);
    }
}

/* Backups under another name of the target have their own sequences, and may be anywhere in the
 * list. So references to them are added before any manifest is validated. No link has been followed
 * by then, so only a trusted signature qualifies a manifest for this. */
static void reference_renamed(struct sr_planner *planner, const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    if (body->n_renamed_sha256 > 0 && sr_plan_signer(planner, manifest) == SR_PLAN_SIGNER_TRUSTED) {
        for (size_t i = 0; i < body->n_renamed_sha256; i++) {
            add_reference(planner, body->renamed_sha256[i].data);
        }
    }
}

/* Records the links of a trusted manifest: to its predecessor and, for a full backup, to the older
 * full backups that retention keeps and to the last one of each other kind. The predecessor alone
 * would not do, because that chain breaks where retention has deleted a backup. A consolidated
 * backup links to the incremental one before those that it replaces, for the same reason. */
static void reference_all(struct sr_planner *planner, const Strongroom__Manifest *body)
{
    if (body->previous != NULL) {
        add_reference(planner, body->previous->sha256.data);
    }
    for (size_t i = 0; i < body->n_kept; i++) {
        add_reference(planner, body->kept[i]->sha256.data);
    }
    if (body->incremental_sha256.len > 0) {
        add_reference(planner, body->incremental_sha256.data);
    }
    for (size_t i = 0; i < body->n_consolidated_sha256; i++) {
        add_reference(planner, body->consolidated_sha256[i].data);
    }
}

/* Removes a reference, and returns whether it existed. That keeps the sorted set small along a
 * chain of many thousand manifests. It cannot be added again, because newer manifests are processed
 * first. */
static bool remove_reference(struct sr_planner *planner,
                             const uint8_t sha256[SR_MANIFEST_HASH_BYTES])
{
    struct sr_buf *referenced = &planner->referenced;
    size_t at = 0;
    if (!find_reference(planner, sha256, &at)) {
        return false;
    }
    referenced->size -= SR_MANIFEST_HASH_BYTES;
    memmove(referenced->data + at, referenced->data + at + SR_MANIFEST_HASH_BYTES,
            referenced->size - at);
    return true;
}

bool sr_plan_is_trusted(struct sr_planner *planner, const struct sr_manifest *manifest)
{
    size_t at = 0;
    return sr_plan_signer(planner, manifest) == SR_PLAN_SIGNER_TRUSTED ||
           find_reference(planner, manifest->sha256, &at);
}

size_t sr_plan_filter_trusted(struct sr_planner *planner, struct sr_manifest **list, size_t count)
{
    sr_check(planner->links.size == 0); /* sr_plan_resolve_links has applied them */
    SR_AUTO_PTR(sr_free) bool *trusted = sr_calloc(count + 1, sizeof(*trusted));
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        reference_renamed(planner, list[i]);
    }
    for (size_t i = count; i-- > 0;) {
        bool is_referenced = remove_reference(planner, list[i]->sha256);
        trusted[i] = is_referenced || sr_plan_signer(planner, list[i]) == SR_PLAN_SIGNER_TRUSTED;
        /* Without a rotation, the signer has signed every genuine manifest, so recording the links
         * would only cost time and memory. */
        if (trusted[i] && planner->has_retired) {
            reference_all(planner, list[i]->body);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (trusted[i]) {
            list[kept++] = list[i];
        } else {
            sr_plan_skip(planner, list[i]);
        }
    }
    return kept;
}

/* ---- Incremental backups beyond the bound ---- */

bool sr_plan_add_link(struct sr_planner *planner, struct sr_manifest *manifest)
{
    const Strongroom__ManifestLink *previous = manifest->body->previous;
    struct chain_link chain_link = {.has_previous = previous != NULL,
                                    .is_trusted = sr_plan_is_trusted(planner, manifest)};
    memcpy(chain_link.sha256, manifest->sha256, sizeof(chain_link.sha256));
    if (previous != NULL) {
        memcpy(chain_link.previous, previous->sha256.data, sizeof(chain_link.previous));
    }
    sr_buf_append(&planner->links, &chain_link, sizeof(chain_link));
    sr_manifest_free(manifest);
    /* A trusted manifest vouches for the chain before it, so the caller can stop reading. */
    return !chain_link.is_trusted;
}

/* Passes trust backward along the recorded links. The link of an untrusted manifest is ignored, or
 * one forgery could vouch for another. */
void sr_plan_resolve_links(struct sr_planner *planner)
{
    const struct chain_link *list = (const struct chain_link *)(const void *)planner->links.data;
    for (size_t i = planner->links.size / sizeof(*list); i-- > 0;) {
        bool is_referenced = remove_reference(planner, list[i].sha256);
        if ((is_referenced || list[i].is_trusted) && list[i].has_previous) {
            add_reference(planner, list[i].previous);
        }
    }
    sr_buf_close(&planner->links);
}

void sr_plan_signer_close(struct sr_planner *planner)
{
    sr_buf_close(&planner->links);
    sr_buf_close(&planner->referenced);
    sr_buf_close(&planner->keys);
}
