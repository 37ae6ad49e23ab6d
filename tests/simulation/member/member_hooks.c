/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces functions of the product at link time (--wrap in CMakeLists.txt), so that node/api needs
 * no seams. A client loop gets its member's virtual clock and seeded random bytes.
 *
 * In a real node the storage threads run while a client loop does. Here they may run wherever the
 * loop reads state that they change. So a response that combines two such reads can see two points
 * in time.
 */
#include "storage/encryption/aead.h"
#include "storage/mvcc/lease/leases.h"
#include "tests/simulation/world.h"

#define WRAP(type, name, parameters)                                                               \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters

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
    if (loop == NULL) {
        return current_world != NULL ? current_world->now_ns : __real_sr_clock_monotonic_ns();
    }
    uint64_t now_ns = member_clock_ns(loop->member);
    loop->clock_ns = (now_ns > loop->clock_ns ? now_ns : loop->clock_ns) + loop->work_ns;
    return loop->clock_ns;
}

WRAP(uint64_t, sr_clock_wall_ms, (void))
{
    return current_loop != NULL ? member_wall_ms(current_loop->member) : __real_sr_clock_wall_ms();
}

/* Storage salts and keys stay random: no observable behavior depends on them. */
WRAP(void, sr_random_bytes, (void *out, size_t size))
{
    if (current_loop == NULL) {
        __real_sr_random_bytes(out, size);
        return;
    }
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)world_random(current_loop->member->world, 256);
    }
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
