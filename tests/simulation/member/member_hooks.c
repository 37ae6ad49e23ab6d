/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces functions of the product at link time (--wrap in CMakeLists.txt), so that node/api needs
 * no seams. A client loop gets its member's virtual clock and seeded random bytes.
 *
 * In a real node the storage threads run while a client loop does. Here they may run wherever the
 * loop reads state that they change. So a response that combines two such reads can see two points
 * in time.
 */
#include "node/failover/position.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/state/history/feed_position.h"
#include "storage/state/history/selection.h"
#include "tests/simulation/world.h"
#include "tests/wrap.h"

static struct world *current_world;
static struct member_loop *current_loop;

void member_hooks_set_world(struct world *world)
{
    current_world = world;
}

void member_hooks_enter(struct member_loop *loop)
{
    current_loop = loop;
}

/* ---- Clock and randomness ---- */

WRAP(uint64_t, sr_clock_monotonic_ns, (void))
{
    struct member_loop *loop = current_loop;
    if (threads_member() != NULL) {
        return threads_clock_ns();
    }
    if (loop == NULL) {
        return current_world != NULL ? current_world->now_ns : __real_sr_clock_monotonic_ns();
    }
    uint64_t now_ns = member_clock_ns(loop->member);
    loop->clock_ns = (now_ns > loop->clock_ns ? now_ns : loop->clock_ns) + loop->work_ns;
    return loop->clock_ns;
}

static struct member *current_member(void)
{
    return current_loop != NULL ? current_loop->member : threads_member();
}

WRAP(uint64_t, sr_clock_boot_ms, (void))
{
    return current_world != NULL ? current_world->now_ns / WORLD_MS : __real_sr_clock_boot_ms();
}

WRAP(uint64_t, sr_clock_wall_ms, (void))
{
    if (current_world == NULL) {
        return __real_sr_clock_wall_ms();
    }
    return member_wall_ms(current_member() != NULL ? current_member() : current_world->members);
}

/* Storage salts and keys stay random: no observable behavior depends on them. */
WRAP(ssize_t, getrandom, (void *out, size_t size, unsigned flags))
{
    if (current_member() == NULL) {
        return __real_getrandom(out, size, flags);
    }
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)world_random(current_member()->world, 256);
    }
    return (ssize_t)size;
}

WRAP(uint64_t, sr_origins_add, (struct sr_origins * origins, struct sr_mailbox *mailbox))
{
    const struct member *member = current_member();
    size_t at = origins->count++;
    origins->entries[at].origin = member->id << 32 | member->runs << 4 | at;
    origins->entries[at].mailbox = mailbox;
    return origins->entries[at].origin;
}

/* ---- Preemption ---- */

void member_hooks_preempt(enum preemption point)
{
    struct member_loop *loop = current_loop;
    if (loop != NULL && loop->preemption == point && member_serves(loop->member)) {
        current_loop = NULL;
        member_state_preempt(loop->member);
        current_loop = loop;
    }
}

WRAP(int, sr_view_open, (struct sr_store * store, struct sr_view **ret, struct sr_err *err))
{
    member_hooks_preempt(PREEMPT_BEFORE_VIEW);
    int status = __real_sr_view_open(store, ret, err);
    member_hooks_preempt(PREEMPT_AFTER_VIEW);
    return status;
}

WRAP(int64_t, sr_store_revision, (const struct sr_store *store))
{
    member_hooks_preempt(PREEMPT_AT_READS);
    int64_t revision = __real_sr_store_revision(store);
    member_hooks_preempt(PREEMPT_AT_READS);
    return revision;
}

WRAP(bool, sr_lease_find, (const struct sr_store *store, int64_t id, struct sr_lease *ret))
{
    member_hooks_preempt(PREEMPT_AT_READS);
    return __real_sr_lease_find(store, id, ret);
}

/* ---- Protocol steps ---- */

/* A failure here stands for a crash just before the file is replaced. */
WRAP(int, sr_lineage_file_write,
     (const char *dir, const Strongroom__V1__LineageFile *file, struct sr_err *err))
{
    return current_world->faults.on && world_chance(current_world, 4)
               ? sr_err_set(err, SR_NO_SPACE, "simulated")
               : __real_sr_lineage_file_write(dir, file, err);
}

WRAP(bool, sr_position_is_ahead, (const struct sr_position *a, const struct sr_position *b))
{
    return world_has_bug(current_world, WORLD_BUG_ANY_SOURCE) ? __real_sr_position_is_ahead(b, a)
                                                              : __real_sr_position_is_ahead(a, b);
}

/* The leader proposes the expiry of each lease that this returns. */
WRAP(size_t, sr_leases_find_expired,
     (struct sr_store * store, uint64_t now_ms, uint64_t again_ms, struct sr_lease *out,
      size_t max))
{
    size_t count = __real_sr_leases_find_expired(store, now_ms, again_ms, out, max);
    for (size_t i = 0; i < count; i++) {
        leases_expiring(current_world, out[i].id);
    }
    for (size_t i = 0; count > 0 && i < current_world->count; i++) {
        if (current_world->members[i].store == store) {
            faults_aim(&current_world->members[i], STEP_LEASE_EXPIRY);
        }
    }
    return count;
}

/* ---- Planted bugs of the change feed ---- */

WRAP(int, sr_feed_position_open,
     (const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
      struct sr_feed_position *ret, struct sr_err *err))
{
    SR_TRY(__real_sr_feed_position_open(request, view, ret, err));
    if (world_has_bug(current_world, WORLD_BUG_FEED_SKIPS) && request->position.len > 0) {
        ret->sub++;
    }
    if (world_has_bug(current_world, WORLD_BUG_FEED_NO_LISTING) && ret->phase == SR_FEED_START) {
        ret->phase = SR_FEED_EVENTS;
        ret->revision++;
        sr_buf_clear(&ret->next_key);
    }
    return SR_OK;
}

/* A feed reports the erasure of a subject only if this is true. */
WRAP(bool, sr_selection_overlaps,
     (const struct sr_interval *interval, const char *pattern, struct sr_bytes subject))
{
    return !world_has_bug(current_world, WORLD_BUG_FEED_NO_ERASURES) &&
           __real_sr_selection_overlaps(interval, pattern, subject);
}
