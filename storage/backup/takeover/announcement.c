/* SPDX-License-Identifier: Apache-2.0
 *
 * Names, signs, and validates announcements, and finds the current generation among them.
 *
 * A takeover (a restore, a recovery, or a promotion) replaces a cluster by one of a higher
 * generation. All such clusters form one store. The old cluster must stop, but a backup target is
 * often all that the two share. So each generation is announced there in one immutable object
 * (decision 0200). Its lineage records the takeover, with the operator's signature.
 *
 * Any writer of the target can store such an object. This file checks only that one is well formed,
 * and leaves it to the caller whether to trust its signers. The search for the current generation
 * skips invalid objects, so that one of them cannot block a takeover.
 */
#include "storage/backup/takeover/announcement.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/duration.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/backup/signers.h"
#include "storage/encryption/curves.h"
#include "storage/encryption/signed.h"
#include "storage/target/versions.h"

/* The label is signed too, so that another kind of document by the same key cannot pass as an
 * announcement. */
#define LABEL       "strongroom announcement 1"
#define FIELD_CHARS ((size_t)17) /* a number and its separator */
/* Bounds the memory that a forged object can take. A larger one counts as invalid. */
#define OBJECT_BYTES_MAX ((size_t)1024 * 1024)
/* Each takeover adds at most one step to a number that it has seen, so a gap between two numbers
 * consists of takeovers that this target has missed. A larger gap than this is a forgery, which
 * could otherwise use up all numbers with one object. */
#define NUMBER_GAP_MAX ((uint64_t)1024 * SR_GENERATION_RESTORE_STEP)

/* ---- Names ---- */

/* The fields have a fixed width, and are in the order in which generations are compared. So a
 * listing returns the generations of each store in ascending order. */
const char *sr_announcement_name(const Strongroom__Generation *generation,
                                 enum sr_announcement_copy copy, char out[SR_TARGET_NAME_MAX])
{
    /* The mirror sorts right after the primary. A node of 0.9.0 ignores it. */
    (void)snprintf(out, SR_TARGET_NAME_MAX,
                   SR_ANNOUNCEMENT_PREFIX "%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64
                                          "%s",
                   generation->store_id, generation->number, generation->start_ms,
                   generation->cluster_id, copy == SR_ANNOUNCEMENT_MIRROR ? ".mirror" : "");
    return out;
}

static bool parse_name(const char *name, Strongroom__Generation *ret)
{
    const char *fields = name + strlen(SR_ANNOUNCEMENT_PREFIX);
    char canonical[SR_TARGET_NAME_MAX];
    if (strlen(fields) < 4 * FIELD_CHARS - 1) {
        return false;
    }
    strongroom__generation__init(ret);
    ret->store_id = strtoull(fields, NULL, 16);
    ret->number = strtoull(fields + FIELD_CHARS, NULL, 16);
    ret->start_ms = strtoull(fields + 2 * FIELD_CHARS, NULL, 16);
    ret->cluster_id = strtoull(fields + 3 * FIELD_CHARS, NULL, 16);
    /* strtoull accepts other spellings too. Such a name would sort wrongly, and a download by its
     * generation would not find it. */
    return sr_generation_is_valid(ret) &&
           (strcmp(sr_announcement_name(ret, SR_ANNOUNCEMENT_PRIMARY, canonical), name) == 0 ||
            strcmp(sr_announcement_name(ret, SR_ANNOUNCEMENT_MIRROR, canonical), name) == 0);
}

static int list_names(struct sr_target *target, uint64_t store_id, sr_target_each_cb each,
                      void *arg, struct sr_err *err)
{
    char prefix[SR_TARGET_NAME_MAX] = SR_ANNOUNCEMENT_PREFIX;
    if (store_id != 0) {
        (void)snprintf(prefix, sizeof(prefix), SR_ANNOUNCEMENT_PREFIX "%016" PRIx64 "-", store_id);
    }
    return sr_target_list(target, prefix, each, arg, err);
}

struct visitor {
    sr_generation_cb each;
    void *arg;
};

static int visit_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const struct visitor *visitor = arg;
    Strongroom__Generation generation;
    (void)err;
    if (parse_name(object->name, &generation)) {
        visitor->each(visitor->arg, &generation);
    }
    return SR_OK;
}

int sr_announcements_each(struct sr_target *target, uint64_t store_id, sr_generation_cb each,
                          void *arg, struct sr_err *err)
{
    return list_names(target, store_id, visit_name, &(struct visitor){each, arg}, err);
}

static void add_generation(void *arg, const Strongroom__Generation *generation)
{
    struct sr_announced *announced = arg;
    if (announced->count > 0 &&
        sr_generation_equals(&announced->list[announced->count - 1], generation)) {
        announced->has_both[announced->count - 1] = true;
        return;
    }
    /* Drop the lowest, because the highest generations decide which cluster is current. */
    if (announced->count == SR_ANNOUNCED_MAX) {
        announced->count--;
        memmove(announced->list, announced->list + 1, announced->count * sizeof(*generation));
        memmove(announced->has_both, announced->has_both + 1, announced->count * sizeof(bool));
    }
    announced->has_both[announced->count] = false;
    announced->list[announced->count++] = *generation;
}

int sr_announcements_list(struct sr_target *target, uint64_t store_id, struct sr_announced *ret,
                          struct sr_err *err)
{
    ret->count = 0;
    return sr_announcements_each(target, store_id, add_generation, ret, err);
}

/* Forged names can push a genuine announcement out of the list, so callers must not conclude from a
 * full list that there is none. */
bool sr_announced_may_omit_higher(const struct sr_announced *announced,
                                  const Strongroom__Generation *generation)
{
    return announced->count == SR_ANNOUNCED_MAX &&
           sr_generation_is_higher(&announced->list[0], generation);
}

struct numbered_list {
    struct sr_announced *announced;
    uint64_t number;
};

/* Unverified names count too. A number that is too high costs nothing, but with one that is too
 * low, the new cluster would be superseded from its start. The names arrive in ascending order, so
 * the gap is measured from the last accepted one. The finished list would not do, because forged
 * names can displace the genuine ones from it. */
static void raise_number(void *arg, const Strongroom__Generation *generation)
{
    struct numbered_list *list = arg;
    add_generation(list->announced, generation);
    if (generation->number > list->number && generation->number - list->number <= NUMBER_GAP_MAX) {
        list->number = generation->number;
    }
}

int sr_announcements_list_and_raise(struct sr_target *target, uint64_t store_id,
                                    struct sr_announced *ret, uint64_t *number, struct sr_err *err)
{
    struct numbered_list list = {ret, *number};
    ret->count = 0;
    int status = sr_announcements_each(target, store_id, raise_number, &list, err);
    *number = list.number;
    return status;
}

int sr_announcements_each_hidden(struct sr_target *target, uint64_t store_id, sr_generation_cb each,
                                 void *arg, struct sr_err *err)
{
    char prefix[SR_TARGET_NAME_MAX];
    (void)snprintf(prefix, sizeof(prefix), SR_ANNOUNCEMENT_PREFIX "%016" PRIx64 "-", store_id);
    return sr_target_list_hidden(target, prefix, prefix, visit_name, &(struct visitor){each, arg},
                                 err);
}

/* Unlike raise_number, this keeps the whole generation, because the caller must also report a
 * higher one that has the same number. */
static void raise_generation(void *arg, const Strongroom__Generation *generation)
{
    Strongroom__Generation *highest = arg;
    if (sr_generation_is_higher(generation, highest) &&
        generation->number - highest->number <= NUMBER_GAP_MAX) {
        *highest = *generation;
    }
}

/* In a versioned bucket, a delete marker hides even a locked announcement from ordinary listings. A
 * takeover must still be numbered above it, or it would stop once the marker is removed. */
int sr_announcements_raise_to_hidden(struct sr_target *target, Strongroom__Generation *highest,
                                     struct sr_err *err)
{
    return sr_announcements_each_hidden(target, highest->store_id, raise_generation, highest, err);
}

/* ---- Reading ---- */

static bool is_valid(const Strongroom__Announcement *body, const Strongroom__Generation *named)
{
    /* The verification of the key rotations reads keys and signatures of exactly these sizes. No
     * genuine writer lists more keys than the limit. */
    for (size_t i = 0; i < body->n_retired_keys; i++) {
        const Strongroom__RetiredKey *previous = body->retired_keys[i];
        if (i == SR_BACKUP_RETIRED_KEYS_MAX || previous->public_key.len != SR_SIGNING_BYTES ||
            previous->signature.len != SR_SIGNATURE_BYTES) {
            return false;
        }
    }
    if (body->generation == NULL || body->lineage == NULL || !sr_lineage_is_valid(body->lineage)) {
        return false;
    }
    /* The operator's signature is in the lineage, so that must be of the same generation. Otherwise
     * a forger could attach a genuine signature to a higher number. Only a store's first cluster
     * has no takeover in its lineage. */
    Strongroom__Generation expected = sr_generation_of_lineage(body->lineage);
    if (expected.number == 0) {
        expected = sr_generation_first(named->cluster_id);
    }
    return sr_generation_equals(body->generation, named) && sr_generation_equals(&expected, named);
}

static void unpack(struct sr_bytes file, struct sr_announcement *ret)
{
    const ProtobufCMessageDescriptor *descriptor = &strongroom__announcement__descriptor;
    SR_AUTO_PTR(sr_free) uint8_t *payload = NULL;
    size_t size = 0;
    /* Any key can have signed, so the payload is untrusted. Its nesting is checked first, because
     * protobuf-c has no limit on recursion. */
    if (sr_signed_open(LABEL, file, &payload, &size, ret->signer, &(struct sr_err){0}) == SR_OK &&
        sr_message_check(descriptor, payload, size, NULL) == SR_OK) {
        ret->body = strongroom__announcement__unpack(NULL, size, payload);
    }
}

static int read_copy(struct sr_target *target, const Strongroom__Generation *generation,
                     enum sr_announcement_copy copy, struct sr_announcement *ret,
                     struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *file = NULL;
    size_t size = 0;
    char name[SR_TARGET_NAME_MAX];
    (void)sr_announcement_name(generation, copy, name);
    *ret = (struct sr_announcement){0};
    int status = sr_target_get_bytes(target, name, OBJECT_BYTES_MAX, &file, &size, err);
    /* An oversized object is an invalid announcement, which callers skip, and no failure of the
     * target. */
    if (status != SR_LIMIT) {
        SR_TRY(status);
        unpack((struct sr_bytes){file, size}, ret);
    }
    if (ret->body == NULL || !is_valid(ret->body, generation)) {
        sr_announcement_close(ret);
        return sr_err_set(err, SR_CORRUPT, "%s is not a valid announcement", name);
    }
    return SR_OK;
}

int sr_announcement_read(struct sr_target *target, const Strongroom__Generation *generation,
                         struct sr_announcement *ret, struct sr_err *err)
{
    struct sr_err cause = {0};
    int primary = read_copy(target, generation, SR_ANNOUNCEMENT_PRIMARY, ret, err);
    if (primary != SR_NOT_FOUND && primary != SR_CORRUPT && primary != SR_REJECTED) {
        return primary;
    }
    int mirror = read_copy(target, generation, SR_ANNOUNCEMENT_MIRROR, ret, &cause);
    if (mirror == SR_OK) {
        return SR_OK;
    }
    /* An invalid mirror alone is an invalid announcement, and an outage may hide a valid one. */
    bool explains_more =
        primary == SR_NOT_FOUND ? mirror != SR_NOT_FOUND : sr_target_is_outage(mirror);
    return explains_more ? sr_err_set(err, mirror, "%s", cause.text) : primary;
}

int sr_announcement_check(struct sr_target *target, const Strongroom__Generation *generation,
                          enum sr_announcement_copy copy, struct sr_err *err)
{
    SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
    return read_copy(target, generation, copy, &announcement, err);
}

void sr_announcement_close(struct sr_announcement *announcement)
{
    sr_message_free(announcement->body);
    announcement->body = NULL;
}

bool sr_announcement_descends_from(const struct sr_announcement *announcement,
                                   const uint8_t key[SR_SIGNING_BYTES])
{
    struct sr_signers signers = {.signer = announcement->signer,
                                 .retired = announcement->body->retired_keys,
                                 .retired_count = announcement->body->n_retired_keys};
    return memcmp(announcement->signer, key, SR_SIGNING_BYTES) == 0 ||
           sr_signers_include(signers, key);
}

/* ---- The current generation ---- */

/* One object is enough, and only an error ends a listing early. */
static int end_listing(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)arg;
    return sr_err_set(err, SR_EXISTS, "%s", object->name);
}

/* A restore or a recovery announces itself before its node has ever started, and the operator may
 * abandon it. Its backups show that it has served, so this looks for any object under its ID. A
 * first or a promoted cluster is announced by a running node, so it needs no such check. */
static int has_served(struct sr_target *target, const Strongroom__Announcement *body, bool *ret,
                      struct sr_err *err)
{
    char prefix[FIELD_CHARS + 1];
    *ret = true;
    if (body->lineage->restored == NULL || body->lineage->n_promotions > 0) {
        return SR_OK;
    }
    (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", body->generation->cluster_id);
    int status = sr_target_list(target, prefix, end_listing, NULL, err);
    *ret = status == SR_EXISTS;
    return *ret ? SR_OK : status;
}

/* Returns the store of @cluster_id, or else the only store; 0: there are none, or several.
 * Unrelated stores can share a target, and their generations are not comparable. */
static uint64_t choose_store(const struct sr_announced *announced, uint64_t cluster_id)
{
    for (size_t i = 0; i < announced->count; i++) {
        if (announced->list[i].cluster_id == cluster_id) {
            return announced->list[i].store_id;
        }
    }
    /* The list is sorted by store, so comparing its ends is enough. */
    size_t count = announced->count;
    return count > 0 && announced->list[0].store_id == announced->list[count - 1].store_id
               ? announced->list[0].store_id
               : 0;
}

int sr_announcement_read_current(struct sr_target *target, uint64_t cluster_id,
                                 struct sr_announcement *ret, struct sr_err *err)
{
    struct sr_announced announced;
    *ret = (struct sr_announcement){0};
    SR_TRY(sr_announcements_list(target, 0, &announced, err));
    uint64_t store_id = choose_store(&announced, cluster_id);
    /* The highest generation that has served is current, so the search runs backward. No valid name
     * has the store 0, so without a chosen store it finds none. */
    for (size_t i = announced.count; i-- > 0;) {
        SR_AUTO(sr_announcement_close) struct sr_announcement candidate = {0};
        bool is_current = false;
        if (announced.list[i].store_id != store_id) {
            continue;
        }
        int status = sr_announcement_read(target, &announced.list[i], &candidate, err);
        /* Any other error fails the search. Skipping an announcement during an outage would make a
         * replaced cluster seem current. */
        if (status != SR_CORRUPT) {
            SR_TRY(status);
            SR_TRY(has_served(target, candidate.body, &is_current, err));
        }
        if (is_current) {
            *ret = SR_TAKE(candidate);
            break;
        }
    }
    return SR_OK;
}

/* ---- Writing ---- */

int sr_announcement_write(struct sr_target *target, const struct sr_announcement_options *options,
                          struct sr_err *err)
{
    struct sr_retired_keys retired = {0};
    Strongroom__Generation generation = options->generation;
    Strongroom__Lineage lineage = options->lineage;
    Strongroom__Announcement body = STRONGROOM__ANNOUNCEMENT__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf payload = {0};
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    uint8_t public_key[SR_SIGNING_BYTES];
    char name[SR_TARGET_NAME_MAX];
    /* The retired keys let an old cluster verify that this signer succeeds a key that it knows. */
    if (options->catalog != NULL) {
        SR_TRY(sr_ed25519_public(options->seed, public_key, err));
        sr_signers_list_retired(options->catalog, public_key, SR_BACKUP_RETIRED_KEYS_MAX, &retired);
    }
    body.generation = &generation;
    body.lineage = &lineage;
    body.retired_keys = retired.list;
    body.n_retired_keys = retired.count;
    SR_TRY(
        sr_signed_pack(LABEL, options->seed, sr_message_append(&payload, &body.base), &file, err));
    /* The announcement is all that stops an old cluster, so it is locked against deletion like the
     * backups (decision 0215). */
    struct sr_target_put_options put = {
        .retain_until_ms =
            options->lock_days != 0 ? sr_clock_wall_ms() + options->lock_days * SR_DAY_MS : 0,
        .replace = options->replaces};
    int status = sr_target_put_bytes(target, sr_announcement_name(&generation, options->copy, name),
                                     file.data, file.size, &put, err);
    if (status != SR_EXISTS || options->replaces) {
        return status;
    }
    /* Another member or an earlier attempt has stored it. So may this takeover, through another
     * endpoint of the same bucket, for which it knows no lock. A failure must not cost the
     * takeover, and the new cluster's first renewal of its locks repairs it. */
    if (put.retain_until_ms != 0) {
        (void)sr_target_extend_lock(target, name, put.retain_until_ms, &(struct sr_err){0});
    }
    return SR_OK;
}
