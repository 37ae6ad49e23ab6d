/* SPDX-License-Identifier: Apache-2.0
 *
 * The log of a memtable: its entries, linked in the order in which they were added. The flush and
 * watchers follow it. One writer appends while any thread reads, as in memtable.c.
 */
#include "base/check.h"
#include "storage/mvcc/memtable.h"
#include "storage/mvcc/memtable_arena.h"
#include "storage/mvcc/memtable_impl.h"

/* Every so many entries, a mark helps readers to find their place in the log. */
#define MARK_ENTRIES 16

/* A place in the log. */
struct mark {
    const struct mark *previous;
    struct sr_memtable_entry *entry;
};

static void mark_log(struct sr_memtable_index *index, struct sr_memtable_entry *entry)
{
    struct mark *mark = sr_plain_alloc(&index->arena, sizeof(*mark));

    mark->previous = atomic_load_explicit(&index->newest_mark, memory_order_relaxed);
    mark->entry = entry;
    atomic_store_explicit(&index->newest_mark, mark, memory_order_release);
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
    if (index->log_size++ % MARK_ENTRIES == 0) {
        mark_log(index, entry);
    }
}

const struct sr_memtable_entry *sr_memtable_log(const struct sr_memtable *memtable,
                                                int64_t revision, uint32_t sub)
{
    const struct mark *mark =
        atomic_load_explicit(&memtable->index->newest_mark, memory_order_acquire);
    const struct sr_memtable_entry *entry;

    if (mark == NULL) {
        return NULL;
    }
    while (mark->previous != NULL && !is_before(mark->entry, revision, sub)) {
        mark = mark->previous;
    }
    for (entry = mark->entry; entry != NULL && is_before(entry, revision, sub);) {
        entry = sr_memtable_log_next(entry);
    }
    return entry;
}
