/* SPDX-License-Identifier: Apache-2.0
 *
 * The log of a memtable: its entries, linked in the order in which they were added. The flush and
 * watchers follow it. One writer appends while any thread reads, as in memtable.c.
 */
#include "base/check.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/mvcc/memtable/memtable_arena.h"
#include "storage/mvcc/memtable/memtable_impl.h"

/* Entries between samples, which let readers seek in the log. */
#define SAMPLE_INTERVAL 16

/* A position in the log. */
struct sample {
    const struct sample *previous;
    struct sr_memtable_entry *entry;
};

static void add_sample(struct sr_memtable_index *index, struct sr_memtable_entry *entry)
{
    struct sample *sample = sr_plain_alloc(&index->arena, sizeof(*sample));

    sample->previous = atomic_load_explicit(&index->newest_sample, memory_order_relaxed);
    sample->entry = entry;
    atomic_store_explicit(&index->newest_sample, sample, memory_order_release);
}

/* Whether @entry comes before (@revision, @sub). */
static bool is_before(const struct sr_memtable_entry *entry, int64_t revision, uint32_t sub)
{
    const struct sr_version *version = &entry->version;

    return version->mod_revision < revision ||
           (version->mod_revision == revision && version->sub < sub);
}

void sr_memtable_log_append(struct sr_memtable_index *index, struct sr_memtable_entry *entry)
{
    struct sr_memtable_entry *last = index->log_last;

    if (last != NULL) {
        sr_check(is_before(last, entry->version.mod_revision, entry->version.sub));
        atomic_store_explicit(&last->log_next, entry, memory_order_release);
    }
    index->log_last = entry;
    if (index->log_size++ % SAMPLE_INTERVAL == 0) {
        add_sample(index, entry);
    }
}

const struct sr_memtable_entry *sr_memtable_log(const struct sr_memtable *memtable,
                                                int64_t revision, uint32_t sub)
{
    const struct sample *sample =
        atomic_load_explicit(&memtable->index->newest_sample, memory_order_acquire);
    const struct sr_memtable_entry *entry;

    if (sample == NULL) {
        return NULL;
    }
    while (sample->previous != NULL && !is_before(sample->entry, revision, sub)) {
        sample = sample->previous;
    }
    for (entry = sample->entry; entry != NULL && is_before(entry, revision, sub);) {
        entry = sr_memtable_log_next(entry);
    }
    return entry;
}
