/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks and reads the record of erasures.
 */
#include "storage/state/erasure_record.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/cluster.pb-c.h"
#include "proto/message.h"
#include "proto/offsite.pb-c.h"
#include "proto/subject.h"
#include "storage/keys/archive_key.h"
#include "storage/mvcc/hidden.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/range.h"

enum { PENDING, PROBLEMS }; /* the facts of the part */

static bool is_possible(const Strongroom__ErasureRecord *record)
{
    for (size_t i = 0; i < record->n_patterns; i++) {
        if (!sr_subject_pattern_is_valid(record->patterns[i]->text)) {
            return false;
        }
    }
    for (size_t i = 0; i < record->n_hidden; i++) {
        struct sr_bytes subject = sr_bytes_from(record->hidden[i]->subject);
        if (subject.size == 0 || subject.size > SR_KEY_BYTES_MAX || record->hidden_epoch == 0 ||
            (i > 0 &&
             sr_bytes_compare(sr_bytes_from(record->hidden[i - 1]->subject), subject) >= 0)) {
            return false;
        }
    }
    return record->epoch > 0 && record->epoch < INT64_MAX && record->key_epoch > 0 &&
           record->completed <= record->erasures && record->n_patterns <= SR_SUBJECT_PATTERNS_MAX &&
           record->n_pending <= SR_ERASURES_LISTED_MAX &&
           record->n_members + record->n_targets <= SR_KEY_HOLDERS_MAX &&
           record->n_former_clusters <= SR_FORMER_CLUSTERS_MAX;
}

static struct sr_hidden *list_hidden(const Strongroom__ErasureRecord *record)
{
    size_t size = sizeof(struct sr_hidden) + record->n_hidden * sizeof(struct sr_hidden_subject);
    for (size_t i = 0; i < record->n_hidden; i++) {
        size += record->hidden[i]->subject.len;
    }
    struct sr_hidden *hidden = sr_alloc(size);
    uint8_t *bytes = (uint8_t *)&hidden->list[record->n_hidden];
    hidden->epoch = record->hidden_epoch;
    hidden->count = record->n_hidden;
    for (size_t i = 0; i < record->n_hidden; i++) {
        ProtobufCBinaryData subject = record->hidden[i]->subject;
        memcpy(bytes, subject.data, subject.len);
        hidden->list[i] =
            (struct sr_hidden_subject){{bytes, subject.len}, record->hidden[i]->revision};
        bytes += subject.len;
    }
    return hidden;
}

int sr_erasure_part_check(const struct sr_store *store, struct sr_part *part, struct sr_err *err)
{
    (void)store;
    struct sr_arena arena;
    sr_arena_init(&arena, (size_t)SR_UNPACK_BYTES_MAX);
    const Strongroom__ErasureRecord *record =
        (const Strongroom__ErasureRecord *)sr_message_unpack_known(
            &strongroom__erasure_record__descriptor, &arena, part->packed, part->size, NULL);
    part->epoch = record != NULL && is_possible(record) ? record->epoch : 0;
    if (part->epoch > 0) {
        part->hidden = record->hidden_epoch > 0 ? list_hidden(record) : NULL;
        part->facts[PENDING] = (unsigned)(record->erasures - record->completed);
        for (size_t i = 0; i < record->n_targets; i++) {
            part->facts[PROBLEMS] += record->targets[i]->problem[0] != 0;
        }
    }
    sr_arena_close(&arena);
    return part->epoch > 0 ? SR_OK
                           : sr_err_set(err, SR_CORRUPT, "the record of erasures: malformed");
}

void sr_erasure_part_published(struct sr_store *store, const struct sr_part *part)
{
    sr_gauge_set(&store->metrics.hidden_subjects,
                 part->hidden == NULL ? 0 : (int64_t)part->hidden->count);
    sr_gauge_set(&store->metrics.erasures_pending, part->facts[PENDING]);
    sr_gauge_set(&store->metrics.erasure_problems, part->facts[PROBLEMS]);
}

static void *unpack(const ProtobufCMessageDescriptor *descriptor, const struct sr_part *part)
{
    void *record = part == NULL
                       ? protobuf_c_message_unpack(descriptor, NULL, 0, NULL)
                       : protobuf_c_message_unpack(descriptor, NULL, part->size, part->packed);
    sr_check(record != NULL);
    return record;
}

Strongroom__ErasureRecord *sr_erasure_unpack(const struct sr_part *part)
{
    return unpack(&strongroom__erasure_record__descriptor, part);
}

void sr_erasure_free(Strongroom__ErasureRecord *record)
{
    strongroom__erasure_record__free_unpacked(record, NULL);
}

Strongroom__ErasureRecord *sr_store_erasure_at(struct sr_store *store,
                                               struct sr_subjects_point *ret_point,
                                               uint64_t *ret_index)
{
    pthread_mutex_lock(&store->mutex);
    struct sr_part *part = sr_part_ref(store->parts_published[SR_PART_ERASURE]);
    *ret_point = store->published.subjects;
    *ret_index = store->published.applied_index;
    pthread_mutex_unlock(&store->mutex);
    Strongroom__ErasureRecord *record = sr_erasure_unpack(part);
    sr_part_unref(part);
    return record;
}

Strongroom__ErasureRecord *sr_store_erasure(struct sr_store *store)
{
    struct sr_subjects_point point;
    uint64_t index;
    return sr_store_erasure_at(store, &point, &index);
}

bool sr_erasure_is_inherited(const struct sr_store *store, const Strongroom__ErasureRecord *record)
{
    return record->epoch > 0 && record->cluster_id != store->options.cluster_id;
}

bool sr_erasure_is_compacted(const struct sr_store *store, int64_t revision)
{
    return atomic_load(&store->compacted_to) >= revision;
}

/* ---- Patterns ---- */

bool sr_erasure_has_pattern(const Strongroom__ErasureRecord *record, const char *text)
{
    for (size_t i = 0; i < record->n_patterns; i++) {
        if (strcmp(record->patterns[i]->text, text) == 0) {
            return true;
        }
    }
    return false;
}

void sr_subject_patterns_take(struct sr_subject_patterns *patterns, const struct sr_part *part)
{
    if (part == NULL || part->epoch == patterns->epoch) {
        return;
    }
    Strongroom__ErasureRecord *record = sr_erasure_unpack(part);
    patterns->epoch = record->epoch;
    patterns->key_epoch = record->key_epoch;
    patterns->count = record->n_patterns;
    for (size_t i = 0; i < record->n_patterns; i++) {
        (void)snprintf(patterns->list[i].text, sizeof(patterns->list[i].text), "%s",
                       record->patterns[i]->text);
        patterns->list[i].key_epoch = record->patterns[i]->key_epoch;
    }
    sr_erasure_free(record);
}

size_t sr_subject_patterns_match(const struct sr_subject_patterns *patterns, struct sr_bytes key,
                                 uint32_t key_epoch)
{
    for (size_t i = 0; i < patterns->count; i++) {
        size_t size = sr_subject_size(patterns->list[i].text, key);
        if (size > 0 && size <= SR_KEY_BYTES_MAX && patterns->list[i].key_epoch <= key_epoch) {
            return size;
        }
    }
    return 0;
}

/* ---- Who holds keys ---- */

const Strongroom__ErasureMember *sr_erasure_member(const Strongroom__ErasureRecord *record,
                                                   uint64_t id)
{
    static const Strongroom__ErasureMember none = STRONGROOM__ERASURE_MEMBER__INIT;
    for (size_t i = 0; i < record->n_members; i++) {
        if (record->members[i]->id == id) {
            return record->members[i];
        }
    }
    return &none;
}

const Strongroom__ErasureTarget *sr_erasure_target(const Strongroom__ErasureRecord *record,
                                                   const char *name)
{
    static const Strongroom__ErasureTarget none = STRONGROOM__ERASURE_TARGET__INIT;
    for (size_t i = 0; i < record->n_targets; i++) {
        if (strcmp(record->targets[i]->name, name) == 0) {
            return record->targets[i];
        }
    }
    return &none;
}

static void add_holder(struct sr_key_holders *holders, const char *name, uint64_t member,
                       uint64_t destroyed, uint64_t settled)
{
    holders->everywhere = settled < holders->everywhere ? settled : holders->everywhere;
    if (holders->count < SR_KEY_HOLDERS_MAX) {
        struct sr_key_holder *holder = &holders->list[holders->count++];
        *holder = (struct sr_key_holder){.member = member, .destroyed = destroyed};
        (void)snprintf(holder->name, sizeof(holder->name), "%s", name);
    }
}

void sr_erasure_holders_of(const struct sr_part *cluster, const struct sr_part *backups,
                           const Strongroom__ErasureRecord *record, struct sr_key_holders *ret)
{
    Strongroom__ClusterRecord *members = unpack(&strongroom__cluster_record__descriptor, cluster);
    Strongroom__OffsiteRecord *catalog = unpack(&strongroom__offsite_record__descriptor, backups);
    ret->count = 0;
    ret->everywhere = members->n_members > 0 ? record->erasures : 0;
    for (size_t i = 0; i < members->n_members; i++) {
        const Strongroom__MemberRecord *member = members->members[i];
        uint64_t destroyed = sr_erasure_member(record, member->id)->destroyed;
        add_holder(ret, member->name, member->id, destroyed, destroyed);
    }
    ret->on_members = ret->everywhere;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__OffsiteChain *chain = catalog->chain[i];
        const Strongroom__ErasureTarget *target = sr_erasure_target(record, chain->target);
        if (chain->kind == SR_ARCHIVE_FULL) {
            add_holder(ret, chain->target, 0, target->destroyed, target->settled);
        }
    }
    strongroom__cluster_record__free_unpacked(members, NULL);
    strongroom__offsite_record__free_unpacked(catalog, NULL);
}

void sr_erasure_holders(struct sr_store *store, const Strongroom__ErasureRecord *record,
                        struct sr_key_holders *ret)
{
    struct sr_part *cluster = sr_part_published(store, SR_PART_CLUSTER);
    struct sr_part *backups = sr_part_published(store, SR_PART_BACKUPS);
    sr_erasure_holders_of(cluster, backups, record, ret);
    sr_part_unref(cluster);
    sr_part_unref(backups);
}
