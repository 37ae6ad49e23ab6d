/* SPDX-License-Identifier: Apache-2.0
 *
 * Caches the number of keys in blocks of the key space, so that paging through a range need not
 * scan all of it for each response's count. Readers record what they have scanned, and the apply
 * thread keeps those counts current. A journal of recent creations and deletions converts
 * between a current count and that at a reader's revision, as far back as the horizon.
 * Forgetting a count is always safe, because the reader then scans.
 *
 * The blocks are in a sorted array that partitions the key space. A block ends where the next one
 * begins. When the array is full, neighbors are merged in pairs.
 *
 * The journal is a ring of segments, each a list of changes with the newest first. Reusing a
 * segment advances the horizon.
 *
 * Names are plaintext keys, so they are kept in arenas that are wiped. An arena can only be
 * freed as a whole, which is why the journal has segments, and why a merge copies the names that
 * remain.
 */
#include "storage/mvcc/count/count_index.h"

#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "proto/limits.h"
#include "storage/mvcc/memtable/memtable_arena.h"

#define UNKNOWN INT64_C(-1)
/* A full journal forgets one segment, and so keeps seven eighths of its changes for the reads in
 * progress. */
#define JOURNAL_SEGMENTS 8
/* Limits, as multiples of the initial number of keys in a block. For 256 keys, they permit 32,768
 * blocks, 2 MiB of names, and a journal of 1.75 MiB. Beyond them, blocks are merged and the oldest
 * changes are forgotten. */
#define BLOCKS_MAX        128
#define NAME_BYTES_MAX    8192
#define SEGMENT_BYTES_MAX 896
/* How many blocks or changes can be visited in the time that it takes to scan a key. */
#define VISITS_PER_KEY 32

struct block {
    struct sr_bytes begin; /* in `names` */
    int64_t count;         /* after all applied changes, or UNKNOWN */
    int64_t changed;       /* the count is the same at every revision from this one on */
};

struct change {
    const struct change *older;
    int64_t revision;
    int32_t delta; /* 1 or -1 */
    uint32_t key_size;
    uint8_t key[];
};

struct segment {
    struct sr_plain_arena arena;
    const struct change *newest;
};

struct sr_count_index {
    pthread_mutex_t mutex; /* guards everything */
    size_t scale;          /* the initial block_keys */
    size_t block_keys;
    struct block *blocks;
    size_t block_count;
    struct sr_plain_arena names;
    struct segment journal[JOURNAL_SEGMENTS];
    size_t newest_segment;
    int64_t horizon; /* the journal is valid for this revision and later ones */
};

static struct sr_bytes copy_name(struct sr_plain_arena *names, struct sr_bytes name)
{
    return (struct sr_bytes){memcpy(sr_plain_alloc(names, name.size), name.data, name.size),
                             name.size};
}

struct sr_count_index *sr_count_index_new(int64_t revision, size_t block_keys)
{
    struct sr_count_index *index = sr_zalloc(sizeof(*index));

    pthread_mutex_init(&index->mutex, NULL);
    index->scale = index->block_keys = block_keys;
    /* sr_count_index_record adds up to two blocks before it checks the limit. */
    index->blocks = sr_alloc((BLOCKS_MAX * index->scale + 2) * sizeof(*index->blocks));
    index->blocks[0] = (struct block){.begin = SR_SMALLEST_KEY, .count = UNKNOWN};
    index->block_count = 1;
    /* The journal starts empty, so it cannot convert the counts of earlier revisions. */
    index->horizon = revision;
    return index;
}

void sr_count_index_free(struct sr_count_index *index)
{
    if (index == NULL) {
        return;
    }
    for (size_t i = 0; i < JOURNAL_SEGMENTS; i++) {
        sr_plain_close(&index->journal[i].arena);
    }
    sr_plain_close(&index->names);
    sr_free(index->blocks);
    pthread_mutex_destroy(&index->mutex);
    sr_free(index);
}

/* ---- The journal ---- */

/* The horizon never moves back. An erasure may have moved it beyond the segment that is dropped
 * next. */
static void advance_horizon(struct sr_count_index *index, int64_t revision)
{
    index->horizon = revision > index->horizon ? revision : index->horizon;
}

static void journal_add(struct sr_count_index *index, struct sr_bytes key, int64_t revision,
                        int32_t delta)
{
    struct segment *segment = &index->journal[index->newest_segment];

    if (sr_plain_bytes(&segment->arena) >= SEGMENT_BYTES_MAX * index->scale) {
        index->newest_segment = (index->newest_segment + 1) % JOURNAL_SEGMENTS;
        segment = &index->journal[index->newest_segment];
        if (segment->newest != NULL) {
            /* A count at some revision needs only the later changes, so this revision itself
             * stays usable. */
            advance_horizon(index, segment->newest->revision);
        }
        sr_plain_close(&segment->arena);
        segment->newest = NULL;
    }
    struct change *change = sr_plain_alloc(&segment->arena, sizeof(*change) + key.size);
    *change = (struct change){segment->newest, revision, delta, (uint32_t)key.size};
    memcpy(change->key, key.data, key.size);
    segment->newest = change;
}

/* The net effect on an interval of the changes after some revision. */
struct effect {
    int64_t delta;
    int64_t changed; /* the revision of the last change, or else the given one */
    size_t visits;
};

static struct effect effect_after(const struct sr_count_index *index,
                                  const struct sr_interval *interval, int64_t revision)
{
    struct effect effect = {.changed = revision};

    for (size_t age = 0; age < JOURNAL_SEGMENTS; age++) {
        size_t at = (index->newest_segment + JOURNAL_SEGMENTS - age) % JOURNAL_SEGMENTS;
        const struct change *change = index->journal[at].newest;
        for (; change != NULL && change->revision > revision; change = change->older) {
            effect.visits++;
            if (sr_interval_contains(interval, (struct sr_bytes){change->key, change->key_size})) {
                effect.delta += change->delta;
                effect.changed =
                    change->revision > effect.changed ? change->revision : effect.changed;
            }
        }
    }
    return effect;
}

/* ---- Blocks ---- */

/* Returns the position of the block that contains @key. */
static size_t find_block(const struct sr_count_index *index, struct sr_bytes key)
{
    size_t low = 0;

    for (size_t high = index->block_count; high - low > 1;) {
        size_t middle = low + (high - low) / 2;
        if (sr_bytes_compare(index->blocks[middle].begin, key) <= 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Returns where block @at begins, which is the end of the one before it. */
static struct sr_bytes bound_at(const struct sr_count_index *index, size_t at)
{
    return at < index->block_count ? index->blocks[at].begin : SR_NO_END;
}

/* Returns the position of the block that begins with @key, after splitting a block if necessary. */
static size_t split_at(struct sr_count_index *index, struct sr_bytes key)
{
    size_t at = find_block(index, key);
    struct block *block = &index->blocks[at];

    if (sr_bytes_equal(block->begin, key)) {
        return at;
    }
    memmove(block + 1, block, (index->block_count++ - at) * sizeof(*block));
    /* It is not known how the keys divide between the halves. */
    block[0].count = block[1].count = UNKNOWN;
    block[1].begin = copy_name(&index->names, key);
    return at + 1;
}

/* Halves the number of blocks, and makes new blocks as large as the average one. Scans would
 * otherwise keep adding small blocks, and soon force the next merge. */
static void merge_pairs(struct sr_count_index *index)
{
    struct sr_plain_arena names = {0};
    size_t merged = 0;
    size_t keys = 0;

    for (size_t at = 0; at < index->block_count; at += 2) {
        struct block block = index->blocks[at];
        if (at + 1 < index->block_count) {
            const struct block *next = &index->blocks[at + 1];
            bool is_known = block.count != UNKNOWN && next->count != UNKNOWN;
            block.count = is_known ? block.count + next->count : UNKNOWN;
            block.changed = next->changed > block.changed ? next->changed : block.changed;
        }
        keys += block.count == UNKNOWN ? 0 : (size_t)block.count;
        block.begin = copy_name(&names, block.begin);
        index->blocks[merged++] = block;
    }
    sr_plain_close(&index->names);
    index->names = names;
    index->block_count = merged;
    keys /= merged > 0 ? merged : 1;
    /* Unknown blocks count as empty, so the average can be too low. The initial size is the
     * floor. */
    index->block_keys = keys > index->scale ? keys : index->scale;
}

void sr_count_index_apply(struct sr_count_index *index, struct sr_bytes key,
                          const struct sr_version *version)
{
    /* Version 1 creates a key. An update changes no count, and needs no lock. */
    int32_t delta = version->tombstone ? -1 : version->version == 1;

    if (delta == 0) {
        return;
    }
    pthread_mutex_lock(&index->mutex);
    struct block *block = &index->blocks[find_block(index, key)];
    block->count += block->count == UNKNOWN ? 0 : delta;
    block->changed = version->mod_revision;
    /* This is needed even for an unknown block, which a scan at an earlier revision may be
     * measuring. */
    journal_add(index, key, version->mod_revision, delta);
    pthread_mutex_unlock(&index->mutex);
}

/* An erasure removes keys from earlier revisions too. Undoing its deletions through the journal
 * would count them again. The counts themselves stay valid: a block that had such a key at an
 * earlier revision has changed since, and is now scanned for that revision. */
void sr_count_index_advance(struct sr_count_index *index, int64_t revision)
{
    pthread_mutex_lock(&index->mutex);
    advance_horizon(index, revision);
    pthread_mutex_unlock(&index->mutex);
}

static void set_buf(struct sr_buf *buf, struct sr_bytes bytes)
{
    sr_buf_clear(buf);
    sr_buf_append(buf, bytes.data, bytes.size);
}

bool sr_count_index_sum(struct sr_count_index *index, const struct sr_interval *interval,
                        int64_t revision, struct sr_work *work, int64_t *count,
                        struct sr_buf *ret_end)
{
    bool has_changed = false;

    pthread_mutex_lock(&index->mutex);
    size_t first = find_block(index, interval->begin);
    /* Only whole blocks can be summed: none if the interval starts inside a block, and never the
     * one that contains its end. */
    size_t limit = !sr_bytes_equal(index->blocks[first].begin, interval->begin) ? first
                   : sr_bytes_equal(interval->end, SR_NO_END)                   ? index->block_count
                                                              : find_block(index, interval->end);
    size_t at = first;
    for (; at < limit; at++) {
        const struct block *block = &index->blocks[at];
        /* A block that has not changed since @revision is usable even before the horizon. */
        if (block->count == UNKNOWN || (block->changed > revision && revision < index->horizon)) {
            break;
        }
        has_changed |= block->changed > revision;
        *count += block->count;
    }
    if (at > first) {
        struct sr_interval summed = {interval->begin, bound_at(index, at)};
        struct effect effect =
            has_changed ? effect_after(index, &summed, revision) : (struct effect){0};
        /* The blocks have current counts, so undo the changes after @revision. */
        *count -= effect.delta;
        set_buf(ret_end, summed.end);
        /* The budget bounds how long one batch of a read occupies its thread. Summing is much
         * cheaper than scanning, but can visit the entire journal. */
        sr_work_spend(work, 1 + (at - first + effect.visits) / VISITS_PER_KEY);
    }
    pthread_mutex_unlock(&index->mutex);
    return at > first;
}

size_t sr_count_index_block(struct sr_count_index *index, struct sr_bytes key,
                            struct sr_buf *ret_end, bool *ret_is_first)
{
    pthread_mutex_lock(&index->mutex);
    size_t at = find_block(index, key);
    size_t block_keys = index->block_keys;
    *ret_is_first = sr_bytes_equal(index->blocks[at].begin, key);
    set_buf(ret_end, bound_at(index, at + 1));
    pthread_mutex_unlock(&index->mutex);
    return block_keys;
}

static void record(struct sr_count_index *index, const struct sr_interval *interval,
                   int64_t revision, int64_t count)
{
    size_t at = split_at(index, interval->begin);
    size_t end = sr_bytes_equal(interval->end, SR_NO_END) ? index->block_count
                                                          : split_at(index, interval->end);
    struct block *block = &index->blocks[at];

    /* Another scan may have split the interval in the meantime. The count cannot be divided among
     * the parts, so it is dropped. A count that is already known is current, and needs no
     * replacement. */
    if (end == at + 1 && block->count == UNKNOWN) {
        struct effect effect = effect_after(index, interval, revision);
        block->count = count + effect.delta;
        /* This is at least @revision, because the scan shows nothing about earlier revisions. */
        block->changed = effect.changed;
    }
    /* One merge may not suffice, because the names that remain may be the long ones. A single block
     * cannot be merged further. */
    while (index->block_count > 1 &&
           (index->block_count > BLOCKS_MAX * index->scale ||
            sr_plain_bytes(&index->names) > NAME_BYTES_MAX * index->scale)) {
        merge_pairs(index);
    }
}

void sr_count_index_record(struct sr_count_index *index, const struct sr_interval *interval,
                           int64_t revision, int64_t count)
{
    pthread_mutex_lock(&index->mutex);
    /* A count from before the horizon cannot be brought up to date. A bound can be a key plus a
     * zero byte, which is the position after that key. Longer ones come only from requests, and are
     * not stored. */
    if (revision >= index->horizon && interval->begin.size <= SR_KEY_BYTES_MAX + 1 &&
        interval->end.size <= SR_KEY_BYTES_MAX + 1) {
        record(index, interval, revision, count);
    }
    pthread_mutex_unlock(&index->mutex);
}
