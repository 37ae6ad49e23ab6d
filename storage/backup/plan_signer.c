/* SPDX-License-Identifier: Apache-2.0
 *
 * Who is believed (decision 0041).
 *
 * One key signs for a cluster, until a member is removed, which has it: then another one follows.
 * What the former one signed is believed from then on where the chain of digests leads to it, and
 * nowhere else, as who was removed can still sign with it:
 *
 *   the signer ──► what it signed ──names──► what is just so, whoever signed it ──names──► ...
 *
 * The signer is who was asked for. Otherwise it is the last one of a line of keys of which each has
 * signed the next; who is in no line with the others makes it a question that only people answer.
 */
#include <string.h>

#include "base/alloc.h"
#include "storage/backup/plan_internal.h"
#include "storage/backup/signers.h"

struct known_key {
    uint8_t key[SR_SIGNING_BYTES];
    enum sr_plan_by by;
};

/* Of changes that are read only for what they name. */
struct voucher {
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    uint8_t previous[SR_MANIFEST_HASH_BYTES];
    bool has_previous;
    bool is_believed;
};

/* ---- Keys ---- */

static bool is_same(const uint8_t a[SR_SIGNING_BYTES], const uint8_t b[SR_SIGNING_BYTES])
{
    return memcmp(a, b, SR_SIGNING_BYTES) == 0;
}

static bool is_asked_for_one(const struct sr_restore_options *options)
{
    return options->public_key != NULL || options->signed_by != NULL;
}

static bool is_asked_for(const struct sr_restore_options *options, const uint8_t key[SR_SIGNING_BYTES])
{
    return (options->public_key == NULL || is_same(options->public_key, key)) &&
           (options->signed_by == NULL || sr_fingerprint_matches(options->signed_by, key));
}

static const struct known_key *find_key(const struct sr_planning *planning,
                                        const uint8_t key[SR_SIGNING_BYTES])
{
    const struct known_key *known = (const struct known_key *)(const void *)planning->keys.data;
    for (size_t i = 0; i < planning->keys.size / sizeof(*known); i++) {
        if (is_same(known[i].key, key)) {
            return &known[i];
        }
    }
    return NULL;
}

static void add_key(struct sr_planning *planning, const uint8_t key[SR_SIGNING_BYTES],
                    enum sr_plan_by by)
{
    struct known_key known = {.by = by};
    memcpy(known.key, key, SR_SIGNING_BYTES);
    if (find_key(planning, key) == NULL) {
        sr_buf_append(&planning->keys, &known, sizeof(known));
    }
}

/* Who signed @manifest, which is now the last of the line, and those before it, as @by. */
static void add_line(struct sr_planning *planning, const struct sr_manifest *manifest,
                     enum sr_plan_by by)
{
    add_key(planning, manifest->public_key, SR_PLAN_BY_SIGNER);
    memcpy(planning->last_key, manifest->public_key, SR_SIGNING_BYTES);
    for (size_t i = 0; i < manifest->body->n_retired_keys; i++) {
        add_key(planning, manifest->body->retired_keys[i]->public_key.data, by);
        planning->has_former = planning->has_former || by == SR_PLAN_BY_FORMER;
    }
}

/* The newest by who was asked for; NULL: there is none. */
static const struct sr_manifest *find_asked_for(const struct sr_restore_options *options,
                                                struct sr_manifest *const *list, size_t count)
{
    while (count > 0 && !is_asked_for(options, list[count - 1]->public_key)) {
        count--;
    }
    return count > 0 ? list[count - 1] : NULL;
}

/* The newest by the last key in line. */
static const struct sr_manifest *find_last(struct sr_manifest *const *list, size_t count)
{
    const struct sr_manifest *last = list[0];
    for (size_t i = 1; i < count; i++) {
        if (is_same(list[i]->public_key, last->public_key) ||
            sr_signers_have(list[i], last->public_key)) {
            last = list[i];
        }
    }
    return last;
}

static int refuse_two(const struct sr_manifest *one, const uint8_t key[SR_SIGNING_BYTES],
                      struct sr_err *err)
{
    char by[SR_FINGERPRINT_CHARS + 1];
    char other[SR_FINGERPRINT_CHARS + 1];
    sr_fingerprint(one->public_key, by);
    sr_fingerprint(key, other);
    return sr_err_set(err, SR_REJECTED,
                      "foreign: %s and others are signed by different keys, %s and %s: --signed-by "
                      "says which one is meant",
                      one->body->object, by, other);
}

/* Whether all others are followed by @signer. */
static int check_line(const struct sr_manifest *signer, struct sr_manifest *const *list,
                      size_t count, struct sr_err *err)
{
    const struct sr_manifest *good = signer;
    for (size_t i = 0; i < count; i++) {
        if (!is_same(list[i]->public_key, good->public_key) &&
            !is_same(list[i]->public_key, signer->public_key) &&
            !sr_signers_have(signer, list[i]->public_key)) {
            return refuse_two(list[i], signer->public_key, err);
        }
        good = list[i];
    }
    return SR_OK;
}

int sr_plan_choose_signer(struct sr_planning *planning, struct sr_manifest *const *list,
                          size_t count, struct sr_err *err)
{
    const struct sr_restore_options *options = planning->options;
    const struct sr_manifest *signer = count == 0               ? NULL
                                       : is_asked_for_one(options) ? find_asked_for(options, list, count)
                                                                : find_last(list, count);
    if (signer == NULL) {
        return SR_OK; /* all are by strangers */
    }
    add_line(planning, signer, SR_PLAN_BY_FORMER);
    sr_fingerprint(signer->public_key, planning->plan->fingerprint);
    return is_asked_for_one(options) ? SR_OK : check_line(signer, list, count, err);
}

/* A key that has signed changes, and no snapshot that is there: the last one in line vouches for
 * it. Who has asked for that one has not asked for this one. */
static bool is_next(struct sr_planning *planning, const struct sr_manifest *manifest)
{
    char by[SR_FINGERPRINT_CHARS + 1];
    if (planning->keys.size == 0 || is_asked_for_one(planning->options) ||
        !sr_signers_have(manifest, planning->last_key)) {
        return false;
    }
    add_line(planning, manifest, SR_PLAN_BY_SIGNER);
    sr_fingerprint(manifest->public_key, by);
    sr_plan_warn(planning->plan,
                 "since a key rotation, %s signs: there are changes by it, and no snapshot", by);
    return true;
}

enum sr_plan_by sr_plan_by(struct sr_planning *planning, const struct sr_manifest *manifest)
{
    const struct known_key *known = find_key(planning, manifest->public_key);
    return known != NULL                 ? known->by
           : is_next(planning, manifest) ? SR_PLAN_BY_SIGNER
                                         : SR_PLAN_BY_STRANGER;
}

int sr_plan_reject_unknown_signer(const struct sr_planning *planning, const struct sr_manifest *manifest,
                            struct sr_err *err)
{
    return refuse_two(manifest, planning->last_key, err);
}

/* ---- Passing over ---- */

static int explain_skip(const struct sr_planning *planning, const struct sr_manifest *manifest,
                   struct sr_err *err)
{
    const struct sr_restore_options *options = planning->options;
    const struct known_key *known = find_key(planning, manifest->public_key);
    const char *object = manifest->body->object;
    char by[SR_FINGERPRINT_CHARS + 1];
    char wanted[SR_FINGERPRINT_CHARS + 1] = "";
    sr_fingerprint(manifest->public_key, by);
    if (known != NULL && known->by == SR_PLAN_BY_FORMER) {
        return sr_err_set(
            err, SR_REJECTED,
            "%s: foreign: it is signed by %s, which a removed member has, and nothing "
            "that was signed since leads to it",
            object, by);
    }
    if (options->public_key != NULL) {
        sr_fingerprint(options->public_key, wanted);
    }
    return sr_err_set(err, SR_REJECTED, "%s: foreign: it is signed by %s, not by %.80s", object, by,
                      options->signed_by != NULL ? options->signed_by : wanted);
}

/* Who has an old fingerprint on paper gets what a removed member could have made. */
static void warn_of_successor(struct sr_planning *planning, const struct sr_manifest *manifest)
{
    char by[SR_FINGERPRINT_CHARS + 1];
    if (planning->has_successor || planning->keys.size == 0 ||
        !sr_signers_have(manifest, planning->last_key)) {
        return;
    }
    planning->has_successor = true;
    sr_fingerprint(manifest->public_key, by);
    sr_plan_warn(
        planning->plan,
        "WHAT WAS ASKED FOR IS OLD: that key was rotated, and a removed member may still have it; "
        "%s signs since. Compare this one with what the cluster said, and ask for it",
        by);
}

void sr_plan_pass_over(struct sr_planning *planning, struct sr_manifest *manifest)
{
    struct sr_err why = {0};
    (void)explain_skip(planning, manifest, &why);
    if (planning->foreign.status == SR_OK) {
        planning->foreign = why;
        sr_plan_warn(planning->plan, "passed over, as all of its kind: %s", why.text);
    }
    warn_of_successor(planning, manifest);
    planning->plan->foreign++;
    sr_manifest_free(manifest);
}

/* ---- What is named ---- */

/* The digests are sorted. *ret_at is the offset where @sha256 is, or where it belongs. */
static bool find_named(const struct sr_planning *planning,
                       const uint8_t sha256[SR_MANIFEST_HASH_BYTES], size_t *ret_at)
{
    size_t low = 0;
    size_t high = planning->named.size / SR_MANIFEST_HASH_BYTES;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        *ret_at = middle * SR_MANIFEST_HASH_BYTES;
        int order = memcmp(planning->named.data + *ret_at, sha256, SR_MANIFEST_HASH_BYTES);
        if (order == 0) {
            return true;
        }
        low = order < 0 ? middle + 1 : low;
        high = order < 0 ? high : middle;
    }
    *ret_at = low * SR_MANIFEST_HASH_BYTES;
    return false;
}

static void name(struct sr_planning *planning, const uint8_t *sha256)
{
    struct sr_buf *named = &planning->named;
    size_t at = 0;
    if (!find_named(planning, sha256, &at)) {
        size_t behind = named->size - at;
        (void)sr_buf_extend(named, SR_MANIFEST_HASH_BYTES);
        memmove(named->data + at + SR_MANIFEST_HASH_BYTES, named->data + at, behind);
        memcpy(named->data + at, sha256, SR_MANIFEST_HASH_BYTES);
    }
}

/* Backups under another name of the target have sequences of their own, and may be anywhere in the
 * list. So they are named before any is judged. */
static void name_renamed(struct sr_planning *planning, const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    if (body->n_renamed_sha256 > 0 && sr_plan_by(planning, manifest) == SR_PLAN_BY_SIGNER) {
        for (size_t i = 0; i < body->n_renamed_sha256; i++) {
            name(planning, body->renamed_sha256[i].data);
        }
    }
}

static void name_all(struct sr_planning *planning, const Strongroom__Manifest *body)
{
    if (body->previous != NULL) {
        name(planning, body->previous->sha256.data);
    }
    for (size_t i = 0; i < body->n_kept; i++) {
        name(planning, body->kept[i]->sha256.data);
    }
    if (body->incremental_sha256.len > 0) {
        name(planning, body->incremental_sha256.data);
    }
}

/* Whether it was named. Nobody names it once more: newer ones have been looked at before. */
static bool take_named(struct sr_planning *planning, const uint8_t sha256[SR_MANIFEST_HASH_BYTES])
{
    struct sr_buf *named = &planning->named;
    size_t at = 0;
    if (!find_named(planning, sha256, &at)) {
        return false;
    }
    named->size -= SR_MANIFEST_HASH_BYTES;
    memmove(named->data + at, named->data + at + SR_MANIFEST_HASH_BYTES, named->size - at);
    return true;
}

bool sr_plan_is_believed(struct sr_planning *planning, const struct sr_manifest *manifest)
{
    size_t at = 0;
    return sr_plan_by(planning, manifest) == SR_PLAN_BY_SIGNER ||
           find_named(planning, manifest->sha256, &at);
}

size_t sr_plan_believe(struct sr_planning *planning, struct sr_manifest **list, size_t count)
{
    bool *believed = sr_calloc(count + 1, sizeof(*believed));
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        name_renamed(planning, list[i]);
    }
    for (size_t i = count; i-- > 0;) {
        bool is_named = take_named(planning, list[i]->sha256);
        believed[i] = is_named || sr_plan_by(planning, list[i]) == SR_PLAN_BY_SIGNER;
        if (believed[i] && planning->has_former) {
            name_all(planning, list[i]->body);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (believed[i]) {
            list[kept++] = list[i];
        } else {
            sr_plan_pass_over(planning, list[i]);
        }
    }
    sr_free(believed);
    return kept;
}

/* ---- Changes behind the bound ---- */

bool sr_plan_vouch(struct sr_planning *planning, struct sr_manifest *manifest)
{
    const Strongroom__ManifestLink *previous = manifest->body->previous;
    struct voucher voucher = {.has_previous = previous != NULL,
                              .is_believed = sr_plan_is_believed(planning, manifest)};
    memcpy(voucher.sha256, manifest->sha256, sizeof(voucher.sha256));
    if (previous != NULL) {
        memcpy(voucher.previous, previous->sha256.data, sizeof(voucher.previous));
    }
    sr_buf_append(&planning->vouchers, &voucher, sizeof(voucher));
    sr_manifest_free(manifest);
    return !voucher.is_believed;
}

void sr_plan_hear_vouchers(struct sr_planning *planning)
{
    const struct voucher *list = (const struct voucher *)(const void *)planning->vouchers.data;
    for (size_t i = planning->vouchers.size / sizeof(*list); i-- > 0;) {
        bool is_named = take_named(planning, list[i].sha256);
        if ((is_named || list[i].is_believed) && list[i].has_previous) {
            name(planning, list[i].previous);
        }
    }
    sr_buf_close(&planning->vouchers);
}

void sr_plan_signer_close(struct sr_planning *planning)
{
    sr_buf_close(&planning->vouchers);
    sr_buf_close(&planning->named);
    sr_buf_close(&planning->keys);
}
