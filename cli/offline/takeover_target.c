/* SPDX-License-Identifier: Apache-2.0
 *
 * Watches one backup target for a takeover (a restore or a recovery), and announces the takeover
 * there. The new cluster gets the records of an old one, its parent, and a generation above all
 * others. The announcement of that generation stops the old clusters for good.
 *
 * 1. The inspection, a part of the survey, reads the heartbeats that a running cluster stores.
 * 2. The watch reads the heartbeats again. A change shows a running cluster, without relying on a
 *    clock.
 * 3. Once the state is built, which can take hours, a check finds any takeover since the survey.
 * 4. The announcement is written, and the target is listed again.
 *
 * A target may be lost in the same disaster as the cluster, and must not prevent the takeover. So
 * failures are kept in read->err, and the caller decides whether each is a loss that the operator
 * can accept, or an error. Each step uses a local error first, because a call can leave a message
 * there and still succeed.
 */
#include "cli/offline/takeover_target.h"

#include "proto/lineage.h"

/* Adds the announced clusters to the target's list. An announcement does not show that its cluster
 * has ever served, because a takeover writes it before that cluster starts, and can still fail. A
 * heartbeat does show it. */
static int read_clusters(struct takeover_target *target, const Strongroom__Generation *parent,
                         const struct sr_heartbeats *heartbeats, struct sr_err *err)
{
    SR_AUTO(sr_announcement_close) struct sr_announcement current = {0};
    SR_TRY(sr_announcement_read_current(target->read->connections[0], parent->cluster_id, &current,
                                        err));
    for (size_t i = 0; i < target->read->announced.count; i++) {
        struct takeover_cluster found = {.generation = target->read->announced.list[i]};
        if (sr_heartbeats_of(heartbeats, found.generation.cluster_id) != 0) {
            SR_TRY(sr_heartbeat_read_last(target->read->keys, &found.generation, &found.heartbeat,
                                          err));
        }
        /* A restore can get a target without its heartbeats, which are in another location. So the
         * current cluster, as the announcements and the backups show it, counts as having served
         * too. */
        found.has_served = found.heartbeat.cluster_id != 0 ||
                           (current.body != NULL &&
                            sr_generation_equals(current.body->generation, &found.generation));
        takeover_clusters_add(&target->clusters, &found);
    }
    return SR_OK;
}

int takeover_target_inspect(struct takeover_target *target, const Strongroom__Generation *parent,
                            struct sr_err *err)
{
    struct sr_heartbeats heartbeats;
    SR_TRY(sr_heartbeats_read(target->read->keys, parent->store_id, &heartbeats, &target->heartbeat,
                              err));
    /* No cluster has the ID 0, so this value changes with a heartbeat of any cluster. */
    target->heartbeats = sr_heartbeats_except(&heartbeats, 0);
    SR_TRY(read_clusters(target, parent, &heartbeats, err));
    /* A target that rejects writes still supplies its backups. The probe finds that out now, so
     * that it is listed as a loss before the consent. A rehearsal writes nothing. */
    if (!target->is_read_only &&
        sr_target_probe(target->read->connections[0], true, err) != SR_OK) {
        target->read->err = *err;
    }
    return SR_OK;
}

void takeover_target_watch(struct takeover_target *target, uint64_t store_id)
{
    struct sr_heartbeats heartbeats;
    struct sr_heartbeat newest;
    struct sr_err err = {0};
    /* One new heartbeat settles that a cluster is running, and later silence does not undo that. */
    if (!target->read->is_readable || target->is_live) {
        return;
    }
    if (sr_heartbeats_read(target->read->keys, store_id, &heartbeats, &newest, &err) != SR_OK) {
        target->read->err = err;
        /* A failed read must not pass for the silence of a cluster that is down. */
        target->read->is_readable = false;
    } else if (sr_heartbeats_except(&heartbeats, 0) != target->heartbeats) {
        target->heartbeat = newest;
        target->is_live = true;
    }
}

/* Any new announcement fails the check, even a lower one, because the operator has not accepted the
 * loss of that cluster. */
static int check_unchanged(const struct takeover_target *target, uint64_t store_id,
                           struct sr_err *err)
{
    struct sr_announced now;
    char text[SR_GENERATION_TEXT_BYTES];
    SR_TRY(sr_announcements_list(target->read->connections[0], store_id, &now, err));
    for (size_t i = 0; i < now.count; i++) {
        bool is_known = false;
        for (size_t j = 0; j < target->read->announced.count; j++) {
            is_known |= sr_generation_equals(&now.list[i], &target->read->announced.list[j]);
        }
        if (!is_known) {
            return sr_err_set(err, SR_EXISTS, "another takeover has meanwhile announced %s",
                              sr_generation_text(&now.list[i], text));
        }
    }
    return SR_OK;
}

void takeover_target_check_unchanged(struct takeover_target *target, uint64_t store_id)
{
    struct sr_err err = {0};
    if (takeover_target_is_usable(target) && check_unchanged(target, store_id, &err) != SR_OK) {
        target->read->err = err;
    }
}

/* The announcement gets the object lock of the backups, so that an attacker cannot delete it. This
 * needs a connection of its own, because the lock may have become known after the survey. */
static int write_announcement(const struct takeover_target *target,
                              Strongroom__SignedGeneration *generation,
                              const uint8_t seed[SR_SIGNING_BYTES], struct sr_err *err)
{
    struct sr_target_config settings = target->read->settings;
    struct sr_target *connection = NULL;
    settings.object_lock_mode = target->lock_mode;
    SR_TRY(sr_takeover_open_target(settings, &connection, err));
    /* The mirror is left to the node, because a failure now would cost the takeover. */
    struct sr_announcement_options options = {.generation = *generation->generation,
                                              .lineage = sr_lineage_with(NULL, generation),
                                              .seed = seed,
                                              .lock_days = target->lock_days,
                                              .copy = SR_ANNOUNCEMENT_PRIMARY};
    int status = sr_announcement_write(connection, &options, err);
    sr_target_close(connection);
    return status;
}

static int announce(struct takeover_target *target, Strongroom__SignedGeneration *generation,
                    const uint8_t seed[SR_SIGNING_BYTES], struct sr_err *err)
{
    const Strongroom__Generation *own = generation->generation;
    struct sr_announced announced;
    uint64_t number = own->number;
    char text[SR_GENERATION_TEXT_BYTES];
    /* Not all servers have conditional writes. But if each of two concurrent takeovers writes and
     * then lists, at least one sees the other. The announcement stays even if this function then
     * fails. Only a higher generation is a failure, because this announcement stops a lower one. */
    SR_TRY(write_announcement(target, generation, seed, err));
    /* The survey ignores a number that is too high to be genuine. It must be ignored here too, or
     * one forged name would block every takeover. */
    SR_TRY(sr_announcements_list_and_raise(target->read->connections[0], own->store_id, &announced,
                                           &number, err));
    for (size_t i = 0; i < announced.count; i++) {
        const Strongroom__Generation *other = &announced.list[i];
        if (sr_generation_is_higher(other, own) && other->number <= number) {
            return sr_err_set(err, SR_EXISTS, "another takeover has meanwhile announced %s",
                              sr_generation_text(other, text));
        }
    }
    return SR_OK;
}

void takeover_target_announce(struct takeover_target *target,
                              Strongroom__SignedGeneration *generation,
                              const uint8_t seed[SR_SIGNING_BYTES])
{
    struct sr_err err = {0};
    if (takeover_target_is_usable(target) && announce(target, generation, seed, &err) != SR_OK) {
        target->read->err = err;
    }
}

void takeover_target_close(struct takeover_target *target)
{
    takeover_clusters_close(&target->clusters);
}
