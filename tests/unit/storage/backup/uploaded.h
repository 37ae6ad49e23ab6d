/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that make backups with the simulated cluster of tests/unit/node/backup/world.h, and
 * read, modify, and plan restores from the uploaded objects.
 */
#ifndef SR_TESTS_UNIT_STORAGE_BACKUP_UPLOADED_H
#define SR_TESTS_UNIT_STORAGE_BACKUP_UPLOADED_H

#include "tests/unit/node/backup/world.h"
#include "tests/unit/storage/archive_fixture.h"

#include <fcntl.h>

#include "storage/backup/restore/fetch.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/stage.h"
#include "tests/unit/environment.h"
#include "tests/unit/storage/target/memory_target.h"

static inline void write_keys(struct world *world, unsigned count)
{
    static unsigned made;
    for (unsigned i = 0; i < count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "key-%u", made++ % 40);
        if (made % 7 == 0) {
            applied(&world->fixture, del(delete_request(key, "")));
        } else {
            applied(&world->fixture, put_text(key, "value"));
        }
        sr_arena_reset(&commands_arena);
    }
    fixture_flush(&world->fixture);
}

/* Writes @count keys and runs long enough for an incremental backup, which is due every ten
 * seconds. */
static inline void run_incremental_backup(struct world *world, unsigned count)
{
    write_keys(world, count);
    world_run(world, 12 * SECOND, SECOND);
}

static inline void run_full_backup(struct world *world)
{
    for (unsigned i = 0; i < 3; i++) {
        atomic_store(&world->members[i].full.requested, world->leader == i + 1);
    }
    world_run(world, 2 * SECOND, SECOND);
}

/* Returns a cluster that has made two full backups, with incremental backups between and after
 * them. */
static inline struct world *backup_world(void)
{
    struct world *world = world_open(365 * DAY);
    write_keys(world, 5);
    world_run(world, MINUTE, SECOND);
    for (unsigned i = 0; i < 4; i++) {
        run_incremental_backup(world, 5);
    }
    write_keys(world, 5); /* so that the full backup's revision is inside an incremental backup */
    run_full_backup(world);
    world_run(world, MINUTE, SECOND);
    for (unsigned i = 0; i < 4; i++) {
        run_incremental_backup(world, 5);
    }
    return world;
}

static inline struct sr_target *uploaded_target(const struct world *world)
{
    struct sr_target_config config = {.url = world->url};
    struct sr_target *target = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_target_open(&config, &target, &err), &err);
    return target;
}

/* ---- Objects, as files ---- */

static inline void uploaded_path(const struct world *world, const char *name, char out[256])
{
    (void)snprintf(out, 256, "%s/%s", world->dir, name);
}

static inline struct sr_buf uploaded_read(const struct world *world, const char *name)
{
    char path[256];
    uint8_t piece[65536];
    struct sr_buf buf = {0};
    size_t got;
    uploaded_path(world, name, path);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    while ((got = fread(piece, 1, sizeof(piece), file)) > 0) {
        sr_buf_append(&buf, piece, got);
    }
    (void)fclose(file);
    return buf;
}

static inline void uploaded_write(const struct world *world, const char *name, const void *data,
                                  size_t size)
{
    char path[256];
    uploaded_path(world, name, path);
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_int_equal(fwrite(data, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
}

static inline void uploaded_remove(const struct world *world, const char *name)
{
    char path[256];
    uploaded_path(world, name, path);
    assert_int_equal(unlink(path), 0);
}

/* Gets the name of object @at of @kind and @type. 0 is the oldest, and -1 is the newest. */
static inline void uploaded_name(struct world *world, enum sr_archive_kind kind,
                                 enum sr_object_type type, int at,
                                 char out[SR_OBJECT_NAME_BYTES_MAX])
{
    struct objects objects = world_objects(world, kind);
    size_t count = 0;
    for (size_t i = 0; i < objects.count; i++) {
        struct sr_object_parts parts;
        assert_true(sr_object_parse(objects.names[i], &parts));
        if (parts.type == type) {
            memcpy(objects.names[count++], objects.names[i], SR_OBJECT_NAME_BYTES_MAX);
        }
    }
    size_t index = at < 0 ? count - (size_t)-at : (size_t)at;
    assert_in_range(index, 0, count - 1);
    strcpy(out, objects.names[index]);
    sr_free(objects.names);
}

/* Copies all uploaded objects to an in-memory bucket, where faults can be injected. */
static inline void uploaded_copy_all(struct world *world, struct memory_bucket *bucket)
{
    static const enum sr_archive_kind kinds[] = {SR_ARCHIVE_FULL, SR_ARCHIVE_INCREMENTAL};
    for (size_t k = 0; k < 2; k++) {
        struct objects objects = world_objects(world, kinds[k]);
        for (size_t i = 0; i < objects.count; i++) {
            struct memory_object *object = memory_add(bucket, objects.names[i]);
            sr_buf_close(&object->data); /* it may already exist */
            object->data = uploaded_read(world, objects.names[i]);
        }
        sr_free(objects.names);
    }
}

/* ---- Plans ---- */

static inline int uploaded_plan(const struct world *world, const struct sr_restore_options *options,
                                struct sr_plan **ret, struct sr_err *err)
{
    struct sr_target *target = uploaded_target(world);
    int status = sr_plan_create(target, options, ret, err);
    sr_target_close(target);
    return status;
}

static inline struct sr_plan *uploaded_plan_ok(const struct world *world,
                                               const struct sr_restore_options *options)
{
    struct sr_plan *plan = NULL;
    struct sr_err err = {0};
    fixture_ok(uploaded_plan(world, options, &plan, &err), &err);
    return plan;
}

/* Asserts that planning fails with @status and an error that contains @message. */
static inline void assert_plan_fails(const struct world *world,
                                     const struct sr_restore_options *options, int status,
                                     const char *message)
{
    struct sr_plan *plan = NULL;
    struct sr_err err = {0};
    int found = uploaded_plan(world, options, &plan, &err);
    if (found != status || strstr(err.text, message) == NULL) {
        fail_msg("%s: %s, not: %s: %s", sr_status_text(found), err.text, sr_status_text(status),
                 message);
    }
    sr_plan_free(plan);
}

static inline bool plan_has_warning(const struct sr_plan *plan, const char *text)
{
    for (size_t i = 0; i < plan->warning_count; i++) {
        if (strstr(plan->warnings[i], text) != NULL) {
            return true;
        }
    }
    return false;
}

/* ---- Download directories ---- */

#endif
