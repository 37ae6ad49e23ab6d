/* SPDX-License-Identifier: Apache-2.0
 *
 * Names, lists, and replaces heartbeats: the small objects with which a cluster shows at a backup
 * target that it is running (decision 0135). A takeover, which replaces the cluster, reads them so
 * that it does not stop production by mistake.
 *
 * A name has the store (the first cluster and all that have replaced it), the cluster, and a count
 * that increases with each heartbeat. A reader compares two listings, and so depends on no clock.
 *
 * Heartbeats are not signed, because a restore may not know the signer of a later cluster. Any
 * writer of the target can forge one, so its size, its timeout, and its texts are limited here.
 */
#include "storage/backup/takeover/heartbeat.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/rfc3339.h"
#include "proto/message.h"

#define FIELD_CHARS   ((size_t)17) /* a number and its separator */
#define READ_ATTEMPTS 3
/* A genuine heartbeat has only two names, a few numbers, and a few public keys. */
#define OBJECT_BYTES_MAX ((size_t)4096)
/* The highest valid count. sr_heartbeats_of adds one, and must not wrap to 0, which means none. A
 * cluster gets here only by continuing from a forged name, and then starts again at 0. */
#define COUNT_MAX (UINT64_MAX - 1)
/* Covers clock skew, and voters that have not noticed the loss of their leader yet. */
#define CLEARLY_NEWER_MS 5000

static const char *name_of(const struct sr_heartbeat_name *name, char out[SR_TARGET_NAME_MAX])
{
    (void)snprintf(out, SR_TARGET_NAME_MAX,
                   SR_HEARTBEAT_PREFIX "%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64, name->store_id,
                   name->cluster_id, name->count);
    return out;
}

/* ---- Listing ---- */

/* A target's times can be whole seconds, so the count decides between equal ones. */
static bool is_newer(const struct sr_heartbeat_name *a, const struct sr_heartbeat_name *b)
{
    return a->modified_ms != b->modified_ms ? a->modified_ms > b->modified_ms : a->count > b->count;
}

static int add_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct sr_heartbeats *heartbeats = arg;
    const char *fields = object->name + strlen(SR_HEARTBEAT_PREFIX);
    char canonical[SR_TARGET_NAME_MAX];
    (void)err;
    if (strlen(fields) != 3 * FIELD_CHARS - 1) {
        return SR_OK;
    }
    struct sr_heartbeat_name name = {.store_id = strtoull(fields, NULL, 16),
                                     .cluster_id = strtoull(fields + FIELD_CHARS, NULL, 16),
                                     .count = strtoull(fields + 2 * FIELD_CHARS, NULL, 16),
                                     .modified_ms = object->modified_ms};
    /* strtoull accepts other spellings too, under which the object could be neither downloaded nor
     * deleted. The cluster ID 0 means "none" to callers. */
    if (name.cluster_id == 0 || name.count > COUNT_MAX ||
        strcmp(name_of(&name, canonical), object->name) != 0) {
        return SR_OK;
    }
    if (heartbeats->count < SR_HEARTBEATS_MAX) {
        heartbeats->list[heartbeats->count++] = name;
        return SR_OK;
    }
    /* A cluster deletes only its own heartbeats, so the last ones of former clusters stay. The
     * oldest is dropped, so that those cannot displace a running cluster's. */
    struct sr_heartbeat_name *oldest = &heartbeats->list[0];
    for (size_t i = 1; i < heartbeats->count; i++) {
        oldest = is_newer(oldest, &heartbeats->list[i]) ? &heartbeats->list[i] : oldest;
    }
    *oldest = is_newer(&name, oldest) ? name : *oldest;
    return SR_OK;
}

static int list(struct sr_target *target, uint64_t store_id, struct sr_heartbeats *ret,
                struct sr_err *err)
{
    char prefix[SR_TARGET_NAME_MAX] = SR_HEARTBEAT_PREFIX;
    if (store_id != 0) {
        (void)snprintf(prefix, sizeof(prefix), SR_HEARTBEAT_PREFIX "%016" PRIx64 "-", store_id);
    }
    ret->count = 0;
    return sr_target_list(target, prefix, add_name, ret, err);
}

/* The last count of @cluster_id, plus one so that it differs from none. */
uint64_t sr_heartbeats_of(const struct sr_heartbeats *heartbeats, uint64_t cluster_id)
{
    uint64_t next = 0;
    for (size_t i = 0; i < heartbeats->count; i++) {
        const struct sr_heartbeat_name *name = &heartbeats->list[i];
        if (name->cluster_id == cluster_id && name->count >= next) {
            next = name->count + 1;
        }
    }
    return next;
}

/* Sums that value over the other clusters. Each grows until COUNT_MAX, so a new heartbeat changes
 * the sum. Only the last of each cluster counts, so that the deletion of an earlier one does not.
 */
uint64_t sr_heartbeats_except(const struct sr_heartbeats *heartbeats, uint64_t cluster_id)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < heartbeats->count; i++) {
        const struct sr_heartbeat_name *name = &heartbeats->list[i];
        bool is_last = name->count + 1 == sr_heartbeats_of(heartbeats, name->cluster_id);
        sum += is_last && name->cluster_id != cluster_id ? name->count + 1 : 0;
    }
    return sum;
}

/* ---- Reading ---- */

/* The text may come from any writer of the target, and goes into logs. */
static void describe(const Strongroom__Heartbeat *body, struct sr_heartbeat *heartbeat)
{
    char when[SR_RFC3339_CHARS];
    heartbeat->time_ms = body->time_ms;
    /* A restore waits for this long, so a forged value must not stall it. */
    heartbeat->timeout_ms = body->timeout_ms < SR_HEARTBEAT_TIMEOUT_MS_MAX
                                ? body->timeout_ms
                                : SR_HEARTBEAT_TIMEOUT_MS_MAX;
    /* The revision shows what a takeover would lose. A cluster that runs in spite of a higher
     * generation names it, because it may have writes which that one lacks. */
    heartbeat->backed_up_revision = body->backed_up_revision;
    heartbeat->backed_up_index = body->backed_up_index;
    if (sr_generation_is_valid(body->ignored)) {
        /* A valid generation has no unknown fields, so the copy has no pointer into @body. */
        heartbeat->ignored = *body->ignored;
    }
    /* Only a signature by one of these keys stops the cluster. They may have changed since the
     * backup that a restore has. */
    struct sr_takeover_keys *keys = &heartbeat->takeover_keys;
    for (size_t i = 0; i < body->n_takeover_keys && i < SR_RECOVERY_KEYS_MAX; i++) {
        if (body->takeover_keys[i].len == SR_SIGNING_BYTES) {
            memcpy(keys->list[keys->count++], body->takeover_keys[i].data, SR_SIGNING_BYTES);
        }
    }
    (void)snprintf(heartbeat->text, sizeof(heartbeat->text),
                   "cluster %016" PRIx64 " (%.32s, heartbeat by %.32s at %s)",
                   heartbeat->cluster_id, body->cluster_name, body->member_name,
                   sr_rfc3339_text(body->time_ms, when));
    for (char *at = heartbeat->text; *at != 0; at++) {
        *at = (char)(*at < ' ' || *at > '~' || *at == '"' || *at == '\\' ? '?' : *at);
    }
}

/* A malformed heartbeat still shows which cluster has used the target. */
static int download(struct sr_target *target, const struct sr_heartbeat_name *name,
                    struct sr_heartbeat *ret, struct sr_err *err)
{
    char text[SR_TARGET_NAME_MAX];
    SR_AUTO_PTR(sr_free) uint8_t *file = NULL;
    SR_AUTO_PTR(sr_message_free) Strongroom__Heartbeat *body = NULL;
    size_t size = 0;
    int status =
        sr_target_get_bytes(target, name_of(name, text), OBJECT_BYTES_MAX, &file, &size, err);
    /* An oversized object counts as malformed, so that a forged one cannot make the target seem
     * unreadable. Its timeout stays 0, which means that silence shows nothing. */
    if (status != SR_LIMIT) {
        SR_TRY(status);
        /* The message type is not recursive, so forged nesting cannot exhaust the stack. */
        body = strongroom__heartbeat__unpack(NULL, size, file);
    }
    ret->cluster_id = name->cluster_id;
    (void)snprintf(ret->text, sizeof(ret->text), "cluster %016" PRIx64, name->cluster_id);
    if (body != NULL) {
        describe(body, ret);
    }
    /* This name hides all later heartbeats until it is deleted, which its forger may have
     * prevented. So silence after it shows nothing. */
    if (name->count == COUNT_MAX) {
        ret->timeout_ms = 0;
    }
    return SR_OK;
}

/* Downloads the newest heartbeat of @cluster_id, or with 0 of any cluster. */
static int read_newest(struct sr_target *target, uint64_t store_id, uint64_t cluster_id,
                       struct sr_heartbeats *ret, struct sr_heartbeat *ret_newest,
                       struct sr_err *err)
{
    /* A running cluster may delete the listed heartbeat before it is downloaded, so list again. */
    int status = SR_NOT_FOUND;
    for (unsigned attempt = 0; attempt < READ_ATTEMPTS && status == SR_NOT_FOUND; attempt++) {
        *ret_newest = (struct sr_heartbeat){0};
        SR_TRY(list(target, store_id, ret, err));
        const struct sr_heartbeat_name *newest = NULL;
        for (size_t i = 0; i < ret->count; i++) {
            const struct sr_heartbeat_name *name = &ret->list[i];
            /* Within a cluster, the count decides. A copy of a target has the times of the copying,
             * in any order. */
            bool is_last = name->count + 1 == sr_heartbeats_of(ret, name->cluster_id);
            bool is_wanted = is_last && (cluster_id == 0 || name->cluster_id == cluster_id);
            newest = is_wanted && (newest == NULL || is_newer(name, newest)) ? name : newest;
        }
        status = newest != NULL ? download(target, newest, ret_newest, err) : SR_OK;
    }
    return status;
}

int sr_heartbeats_read(struct sr_target *target, uint64_t store_id, struct sr_heartbeats *ret,
                       struct sr_heartbeat *ret_newest, struct sr_err *err)
{
    return ret_newest != NULL ? read_newest(target, store_id, 0, ret, ret_newest, err)
                              : list(target, store_id, ret, err);
}

int sr_heartbeat_read_last(struct sr_target *target, const Strongroom__Generation *generation,
                           struct sr_heartbeat *ret, struct sr_err *err)
{
    struct sr_heartbeats heartbeats;
    return read_newest(target, generation->store_id, generation->cluster_id, &heartbeats, ret, err);
}

/* A promotion of standbys cannot wait for a second listing, so it does compare clocks. A heartbeat
 * from after their last contact with a leader shows that the cluster has outlived that contact.
 * After its timeout, the next one is overdue, so the cluster may have failed since. One from the
 * future is ignored, or a wrong clock would make a lost cluster seem to run until that time. */
bool sr_heartbeat_is_recent(const struct sr_heartbeat *heartbeat, uint64_t contact_ms,
                            uint64_t now_ms)
{
    return heartbeat->time_ms > contact_ms + CLEARLY_NEWER_MS &&
           heartbeat->time_ms + heartbeat->timeout_ms > now_ms &&
           heartbeat->time_ms < now_ms + CLEARLY_NEWER_MS;
}

/* ---- Writing ---- */

/* The last heartbeat stays until the next is stored, so every listing finds at least one. Earlier
 * ones are deleted first, because the new heartbeat must state whether that has failed. */
int sr_heartbeat_write(struct sr_target *target, const Strongroom__Generation *generation,
                       const struct sr_heartbeats *heartbeats, Strongroom__Heartbeat body,
                       bool *is_paused, struct sr_err *err)
{
    struct sr_heartbeat_name next = {.store_id = generation->store_id,
                                     .cluster_id = generation->cluster_id,
                                     .count = sr_heartbeats_of(heartbeats, generation->cluster_id)};
    char name[SR_TARGET_NAME_MAX];
    bool is_stuck = false;
    for (size_t i = 0; i < heartbeats->count && !is_stuck; i++) {
        const struct sr_heartbeat_name *old = &heartbeats->list[i];
        if (old->cluster_id == next.cluster_id && old->count + 1 < next.count) {
            int status = sr_target_remove(target, name_of(old, name), err);
            is_stuck = status != SR_OK && status != SR_NOT_FOUND;
        }
    }
    /* While deletions fail, for any reason, heartbeats would accumulate without limit, so they
     * pause. Each call tries the deletion again, and resumes them if it succeeds. */
    if (is_stuck && *is_paused) {
        return SR_OK;
    }
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    /* The timeout 0 announces the pause. A takeover would otherwise take the silence for a cluster
     * that is down. */
    body.timeout_ms = is_stuck ? 0 : body.timeout_ms;
    sr_message_append(&packed, &body.base);
    bool starts_again = next.count > COUNT_MAX;
    next.count = starts_again ? 0 : next.count;
    /* Another member may be storing the same count. Either object shows that the cluster is
     * running, so replacing it is harmless. */
    SR_TRY(sr_target_put_bytes(target, name_of(&next, name), packed.data, packed.size,
                               &(struct sr_target_put_options){.replace = true}, err));
    /* This follows the put, so that a failed announcement of the pause is repeated. */
    *is_paused = is_stuck;
    /* Readers use the highest count, so the new heartbeat shows only once that one is gone. */
    if (starts_again) {
        struct sr_heartbeat_name highest = next;
        highest.count = COUNT_MAX;
        int status = sr_target_remove(target, name_of(&highest, name), err);
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    return SR_OK;
}
