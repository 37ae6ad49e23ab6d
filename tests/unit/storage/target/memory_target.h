/* SPDX-License-Identifier: Apache-2.0
 *
 * An in-memory backup target with a clock and faults that the test controls. It has the same
 * interface as an S3 bucket, and is fast enough to simulate years of backups in seconds. Not
 * thread-safe.
 */
#ifndef SR_TESTS_UNIT_STORAGE_TARGET_MEMORY_TARGET_H
#define SR_TESTS_UNIT_STORAGE_TARGET_MEMORY_TARGET_H

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "storage/target/target_impl.h"
#include "tests/unit/clock.h"

struct memory_object {
    char name[SR_TARGET_NAME_MAX];
    struct sr_buf data;
    uint64_t modified_ms;
    bool unreadable; /* in cold storage: listed, but cannot be downloaded */
};

/* The stored objects, shared by all targets opened on them. */
struct memory_bucket {
    struct memory_object **objects; /* sorted by name */
    size_t count;
    size_t capacity;
    bool away;     /* unreachable */
    bool full;     /* the quota is reached */
    bool for_ever; /* deletes fail, as with a default lock or missing permission */
};

struct memory_target {
    struct sr_target base;
    struct memory_bucket *bucket;
};

struct memory_put {
    struct sr_target_put base;
    struct sr_buf data;
};

static inline struct memory_bucket *memory_bucket_of(struct sr_target *target)
{
    return ((struct memory_target *)(void *)target)->bucket;
}

/* Returns the index of @name, or where it would be inserted. */
static inline size_t memory_find(const struct memory_bucket *bucket, const char *name)
{
    size_t low = 0;
    size_t high = bucket->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(bucket->objects[middle]->name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static inline struct memory_object *memory_get_object(const struct memory_bucket *bucket,
                                                      const char *name)
{
    size_t at = memory_find(bucket, name);
    bool found = at < bucket->count && strcmp(bucket->objects[at]->name, name) == 0;
    return found ? bucket->objects[at] : NULL;
}

static inline void memory_drop(struct memory_bucket *bucket, size_t at)
{
    sr_buf_close(&bucket->objects[at]->data);
    sr_free(bucket->objects[at]);
    bucket->count--;
    memmove(&bucket->objects[at], &bucket->objects[at + 1],
            (bucket->count - at) * sizeof(struct memory_object *));
}

static inline void memory_clear(struct memory_bucket *bucket)
{
    while (bucket->count > 0) {
        memory_drop(bucket, bucket->count - 1);
    }
    sr_free(bucket->objects);
    bucket->objects = NULL;
    bucket->capacity = 0;
}

static inline int memory_reach(struct sr_target *target, struct sr_err *err)
{
    return memory_bucket_of(target)->away
               ? sr_err_set(err, SR_NETWORK, "the server is not responding")
               : SR_OK;
}

/* ---- Target operations ---- */

static inline void memory_close(struct sr_target *target)
{
    sr_free(target);
}

static inline void memory_wake(struct sr_target *target)
{
    (void)target;
}

static inline int memory_put_begin(struct sr_target *target, const char *name,
                                   const struct sr_target_put_options *options,
                                   struct sr_target_put **ret, struct sr_err *err)
{
    int status = memory_reach(target, err);
    (void)name;
    (void)options;
    if (status == SR_OK) {
        struct memory_put *put = sr_zalloc(sizeof(*put));
        *ret = &put->base;
    }
    return status;
}

static inline int memory_put_write(struct sr_target_put *base, const void *data, size_t size,
                                   struct sr_err *err)
{
    struct memory_put *put = (struct memory_put *)(void *)base;
    if (memory_bucket_of(base->target)->full) {
        return sr_err_set(err, SR_NO_SPACE, "the quota is reached");
    }
    sr_buf_append(&put->data, data, size);
    return memory_reach(base->target, err);
}

static inline void memory_put_abort(struct sr_target_put *base)
{
    struct memory_put *put = (struct memory_put *)(void *)base;
    sr_buf_close(&put->data);
    sr_free(put);
}

static inline void memory_describe(const struct memory_object *object, struct sr_target_object *ret)
{
    *ret = (struct sr_target_object){.size = object->data.size, .modified_ms = object->modified_ms};
    strcpy(ret->name, object->name);
}

static inline struct memory_object *memory_add(struct memory_bucket *bucket, const char *name)
{
    struct memory_object *object = memory_get_object(bucket, name);
    if (object != NULL) {
        return object;
    }
    size_t at = memory_find(bucket, name);
    if (bucket->count == bucket->capacity) {
        size_t capacity = bucket->capacity == 0 ? 64 : 2 * bucket->capacity;
        struct memory_object **grown = sr_calloc(capacity, sizeof(struct memory_object *));
        if (bucket->count > 0) {
            memcpy(grown, bucket->objects, bucket->count * sizeof(struct memory_object *));
        }
        sr_free(bucket->objects);
        bucket->objects = grown;
        bucket->capacity = capacity;
    }
    memmove(&bucket->objects[at + 1], &bucket->objects[at],
            (bucket->count - at) * sizeof(struct memory_object *));
    bucket->count++;
    object = sr_zalloc(sizeof(*object));
    (void)snprintf(object->name, sizeof(object->name), "%s", name);
    bucket->objects[at] = object;
    return object;
}

static inline int memory_put_finish(struct sr_target_put *base, struct sr_target_object *ret,
                                    struct sr_err *err)
{
    struct memory_put *put = (struct memory_put *)(void *)base;
    struct memory_bucket *bucket = memory_bucket_of(base->target);
    int status = memory_reach(base->target, err);
    if (status == SR_OK) {
        struct memory_object *object = memory_add(bucket, base->name);
        sr_buf_close(&object->data);
        object->data = put->data;
        object->modified_ms = test_clock_ms();
        put->data = (struct sr_buf){0};
        memory_describe(object, ret);
    }
    memory_put_abort(base);
    return status;
}

static inline int memory_lookup(struct sr_target *target, const char *name,
                                struct memory_object **ret, struct sr_err *err)
{
    int status = memory_reach(target, err);
    *ret = memory_get_object(memory_bucket_of(target), name);
    return status != SR_OK ? status
           : *ret == NULL  ? sr_err_set(err, SR_NOT_FOUND, "there is no such object")
                           : SR_OK;
}

static inline int memory_get(struct sr_target *target, const char *name, uint64_t offset,
                             uint64_t size, sr_target_data_cb take, void *arg, struct sr_err *err)
{
    struct memory_object *object = NULL;
    int status = memory_lookup(target, name, &object, err);
    if (status == SR_OK && object->unreadable) {
        status = sr_err_set(err, SR_REJECTED, "the server returned 403: InvalidObjectState");
    }
    if (status == SR_OK && (offset > object->data.size || size > object->data.size - offset)) {
        status = sr_err_set(err, SR_INVALID, "it has %zu bytes only", object->data.size);
    }
    if (status != SR_OK) {
        return status;
    }
    size = size == 0 ? object->data.size - offset : size;
    return size == 0 ? SR_OK : take(arg, object->data.data + offset, (size_t)size, err);
}

static inline int memory_head(struct sr_target *target, const char *name,
                              struct sr_target_object *ret, struct sr_err *err)
{
    struct memory_object *object = NULL;
    int status = memory_lookup(target, name, &object, err);
    if (status == SR_OK) {
        memory_describe(object, ret);
    }
    return status;
}

static inline int memory_list(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                              void *arg, struct sr_err *err)
{
    struct memory_bucket *bucket = memory_bucket_of(target);
    int status = memory_reach(target, err);
    size_t size = strlen(prefix);
    for (size_t i = memory_find(bucket, prefix); status == SR_OK && i < bucket->count; i++) {
        struct sr_target_object object;
        if (memcmp(bucket->objects[i]->name, prefix, size) != 0) {
            break;
        }
        memory_describe(bucket->objects[i], &object);
        status = each(arg, &object, err);
    }
    return status;
}

static inline int memory_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct memory_bucket *bucket = memory_bucket_of(target);
    struct memory_object *object = NULL;
    int status = memory_lookup(target, name, &object, err);
    if (status == SR_OK && bucket->for_ever) {
        status = sr_err_set(err, SR_REJECTED, "the server returned 403: AccessDenied");
    }
    if (status == SR_OK) {
        memory_drop(bucket, memory_find(bucket, name));
    }
    return status;
}

static inline int memory_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                               uint64_t *ret_count, struct sr_err *err)
{
    (void)prefix;
    (void)before_ms;
    (void)ret_count;
    return memory_reach(target, err);
}

/* Opens a target on @bucket. Close it with sr_target_close. */
static inline struct sr_target *memory_target(struct memory_bucket *bucket)
{
    static const struct sr_target_operations operations = {
        .close = memory_close,
        .wake = memory_wake,
        .probe = memory_reach,
        .put_begin = memory_put_begin,
        .put_write = memory_put_write,
        .put_finish = memory_put_finish,
        .put_abort = memory_put_abort,
        .get = memory_get,
        .head = memory_head,
        .list = memory_list,
        .remove = memory_remove,
        .clean = memory_clean,
    };
    struct memory_target *target = sr_zalloc(sizeof(*target));
    target->base.operations = &operations;
    target->bucket = bucket;
    (void)snprintf(target->base.title, sizeof(target->base.title), "memory://");
    return &target->base;
}

#endif
