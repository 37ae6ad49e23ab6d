/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the complete history of a cluster, and restores the archives of a plan into memory with the
 * real readers.
 */
#ifndef SR_TESTS_SIMULATION_YEARS_MODEL_H
#define SR_TESTS_SIMULATION_YEARS_MODEL_H

#include "storage/backup/restore/plan.h"
#include "storage/snapshot/format.h"
#include "tests/unit/node/backup/world.h"
#include "tests/unit/storage/target/memory_target.h"

#define KEYS_COUNT 6

/* The revision of each key's last put; 0: the key does not exist. */
struct contents {
    int64_t put_at[KEYS_COUNT];
};

struct moment {
    struct contents contents;
    uint64_t time_ms; /* when it was written */
};

struct model {
    struct moment *moments; /* by revision */
    size_t space;
    int64_t revision;
};

static inline void model_note(struct model *model, int64_t revision,
                              const struct contents *contents, uint64_t time_ms)
{
    if ((size_t)revision >= model->space) {
        size_t space = 2 * (size_t)revision + 64;
        struct moment *grown = sr_calloc(space, sizeof(*grown));
        if (model->moments != NULL) {
            memcpy(grown, model->moments, model->space * sizeof(*grown));
        }
        sr_free(model->moments);
        model->moments = grown;
        model->space = space;
    }
    model->moments[revision] = (struct moment){.contents = *contents, .time_ms = time_ms};
    model->revision = revision;
}

static inline void model_close(struct model *model)
{
    sr_free(model->moments);
}

/* ---- A restore ---- */

struct restored {
    struct contents contents;
    int64_t revision; /* that it reaches */
    int64_t bound;    /* the last revision to restore */
    int64_t after;    /* revisions up to here are restored */
    uint64_t until_ms;
};

struct from {
    const struct sr_buf *data;
    size_t at;
};

static inline int from_get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct from *from = arg;
    size_t left = from->data->size - from->at;
    (void)err;
    *ret_size = size < left ? size : left;
    memcpy(data, from->data->data + from->at, *ret_size);
    from->at += *ret_size;
    return SR_OK;
}

static inline void take_version(struct restored *to, const struct sr_snapshot_version *version)
{
    unsigned key = version->key.size == 2 ? version->key.data[1] - (unsigned)'0' : KEYS_COUNT;
    int64_t revision = version->version.mod_revision;
    assert_true(key < KEYS_COUNT || version->key.size != 2);
    if (revision <= to->after || revision > to->bound ||
        (to->after > 0 && to->until_ms != 0 && version->version.time_ms > to->until_ms)) {
        return;
    }
    to->revision = revision;
    if (key < KEYS_COUNT) {
        to->contents.put_at[key] = version->version.tombstone ? 0 : revision;
    }
}

static inline void take_chunk(struct restored *to, const struct sr_snapshot_chunk *chunk)
{
    struct sr_reader reader = sr_reader_of(chunk->data.data, chunk->data.size);
    struct sr_err err = {0};
    int kind = sr_read_u8(&reader);
    while (kind == SR_SNAPSHOT_VERSIONS && sr_reader_left(&reader) > 0) {
        struct sr_snapshot_version version;
        fixture_ok(sr_snapshot_version_read(&reader, &version, &err), &err);
        take_version(to, &version);
    }
}

/* Returns SR_KEY or a similar error if the archive cannot be read. */
static inline int restore_archive(const struct memory_bucket *place,
                                  const struct sr_manifest *manifest,
                                  const struct sr_archive_keyring *ring, struct restored *to,
                                  struct sr_err *err)
{
    const struct memory_object *object = memory_get_object(place, manifest->body->object);
    struct sr_archive_keys keys = sr_archive_keys_of(ring);
    struct sr_archive_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    if (object == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "%s is gone", manifest->body->object);
    }
    struct from from = {.data = &object->data};
    struct sr_archive_source source = {.get = from_get, .arg = &from};
    int status = sr_archive_reader_open(&source, &keys, &reader, err);
    while (status == SR_OK && !chunk.last) {
        status = sr_archive_reader_next(reader, &chunk, err);
        if (status == SR_OK) {
            take_chunk(to, &chunk);
        }
    }
    sr_archive_reader_close(reader);
    return status;
}

/* Applies all steps of @plan in order. */
static inline int restore(const struct memory_bucket *place, const struct sr_plan *plan,
                          const struct sr_archive_keyring *ring, struct restored *ret,
                          struct sr_err *err)
{
    int status = SR_OK;
    *ret = (struct restored){.bound = plan->until_revision != 0 ? plan->until_revision : INT64_MAX,
                             .until_ms = plan->until_ms};
    for (size_t i = 0; status == SR_OK && i < plan->step_count; i++) {
        ret->after = ret->revision;
        status = restore_archive(place, plan->steps[i], ring, ret, err);
        if (i == 0) {
            ret->revision = plan->steps[0]->body->until_revision;
        }
    }
    ret->revision = plan->until_revision != 0 ? plan->until_revision : ret->revision;
    return status;
}

#endif
