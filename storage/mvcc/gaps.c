/* SPDX-License-Identifier: Apache-2.0
 *
 * Caches gaps: key intervals in which a scan on the apply thread found only deleted keys, and
 * which later scans skip. Forgetting a gap only costs another scan. But a gap that contained a
 * live key would hide it, so every write splits the gap around its key. Without the cache, each
 * command could delay all writes by scanning the same deleted keys again. Members have different
 * gaps, which is safe because a scan skips only keys that affect neither its result nor its charged
 * cost.
 *
 * A gap excludes both of its bounds. The gaps are kept in a search tree in which overlapping
 * intervals compare as equal, so that one lookup finds an overlap. That order is consistent only
 * because the stored gaps are disjoint.
 */
#include "storage/mvcc/gaps.h"

#include <search.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

/* Above this size, the next addition forgets all gaps. No result depends on the exact value.
 * Clients decide which keys are deleted, so the cache needs a bound. */
#define BYTES_MAX ((size_t)4 * 1024 * 1024)

struct gap {
    struct sr_bytes low;
    struct sr_bytes high;
    uint8_t bytes[];
};

static size_t size_of(const struct gap *gap)
{
    return sizeof(*gap) + gap->low.size + gap->high.size;
}

static struct gap *gap_new(struct sr_bytes low, struct sr_bytes high)
{
    struct gap *gap = sr_alloc(sizeof(*gap) + low.size + high.size);
    gap->low = (struct sr_bytes){memcpy(gap->bytes, low.data, low.size), low.size};
    gap->high = (struct sr_bytes){memcpy(gap->bytes + low.size, high.data, high.size), high.size};
    return gap;
}

static void gap_free(void *gap)
{
    /* The bounds are plaintext key names, which are as sensitive as values. */
    sr_secret_wipe(gap, size_of(gap));
    sr_free(gap);
}

/* Two gaps that share a bound do not overlap. That key may be live, so they must stay apart. */
static int compare_gaps(const void *left, const void *right)
{
    const struct gap *a = left;
    const struct gap *b = right;
    return sr_bytes_compare(a->high, b->low) <= 0 ? -1 : sr_bytes_compare(a->low, b->high) >= 0;
}

/* Returns a gap that overlaps the interval, or NULL. */
static struct gap *find(const struct sr_gaps *gaps, struct sr_bytes low, struct sr_bytes high)
{
    const struct gap wanted = {.low = low, .high = high};
    struct gap **found = tfind(&wanted, &gaps->root, compare_gaps);
    return found != NULL ? *found : NULL;
}

static void detach(struct sr_gaps *gaps, const struct gap *gap)
{
    (void)tdelete(gap, &gaps->root, compare_gaps);
    gaps->bytes -= size_of(gap);
}

void sr_gaps_add(struct sr_gaps *gaps, struct sr_bytes low, struct sr_bytes high)
{
    /* Such an interval has no keys. It would not even compare as equal to itself, so it could not
     * be found or detached. */
    if (sr_bytes_compare(low, high) >= 0) {
        return;
    }
    struct gap *gap = gap_new(low, high);
    /* Absorb every overlapping gap, to keep the tree disjoint. Searching with the original bounds
     * suffices, because what an absorbed gap adds overlaps no other stored gap. */
    for (struct gap *other; (other = find(gaps, low, high)) != NULL;) {
        struct gap *both =
            gap_new(sr_bytes_compare(gap->low, other->low) < 0 ? gap->low : other->low,
                    sr_bytes_compare(gap->high, other->high) > 0 ? gap->high : other->high);
        detach(gaps, other);
        gap_free(other);
        gap_free(gap);
        gap = both;
    }
    if (gaps->bytes > BYTES_MAX) {
        sr_gaps_clear(gaps);
    }
    gaps->bytes += size_of(gap);
    /* tsearch fails only if memory runs out, which aborts here as it does in sr_alloc. */
    sr_check(tsearch(gap, &gaps->root, compare_gaps) != NULL);
}

/* Unlike compare_gaps, this includes the lower bound: a scan that has just examined that key can
 * continue at the upper one. */
static int compare_key(const void *left, const void *right)
{
    const struct sr_bytes *key = left;
    const struct gap *gap = right;
    return sr_bytes_compare(*key, gap->low) < 0 ? -1 : sr_bytes_compare(*key, gap->high) >= 0;
}

bool sr_gaps_find(const struct sr_gaps *gaps, struct sr_bytes key, struct sr_bytes *ret_high)
{
    struct gap **found = tfind(&key, &gaps->root, compare_key);
    if (found != NULL) {
        *ret_high = (*found)->high;
    }
    return found != NULL;
}

void sr_gaps_split(struct sr_gaps *gaps, struct sr_bytes key)
{
    /* This matches only if @key is strictly inside. Writing a bound leaves a gap valid. */
    struct gap *gap = find(gaps, key, key);
    if (gap != NULL) {
        detach(gaps, gap);
        /* The old gap is detached first, or the halves would merge with it. It is freed last,
         * because they copy its bounds. */
        sr_gaps_add(gaps, gap->low, key);
        sr_gaps_add(gaps, key, gap->high);
        gap_free(gap);
    }
}

void sr_gaps_clear(struct sr_gaps *gaps)
{
    tdestroy(gaps->root, gap_free);
    *gaps = (struct sr_gaps){0};
}
