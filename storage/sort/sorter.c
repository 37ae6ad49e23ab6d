/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements an external merge sort (Knuth, The Art of Computer Programming, section 5.4).
 *
 * Each input has its own buffer and its own file, so threads add, sort, and encrypt without a lock.
 * If no buffer has overflowed, the buffers themselves are merged. Otherwise all become runs, and
 * their memory is used for reading those. That limits the *fan-in*, the number of runs in one
 * merge. While there are more, the oldest are combined into a longer run.
 */
#include "storage/sort/sorter.h"

#include "base/alloc.h"
#include "base/check.h"
#include "storage/sort/buffer.h"
#include "storage/sort/merge.h"

/* options.proceed is called after this many bytes. */
#define STEP_BYTES       ((size_t)256 * 1024)
#define CACHE_LINE_BYTES 64
/* Sorted items are scattered in their buffer, so each is prefetched this far ahead. */
#define PREFETCH_ITEMS 8

struct input {
    struct sr_sort_buffer buffer;
    struct sr_run_file file;
    struct sr_buf runs; /* owned pointers to struct sr_run, oldest first */
    uint64_t count;
    size_t largest_bytes;              /* of its items */
    uint8_t padding[CACHE_LINE_BYTES]; /* keeps two threads from sharing a cache line */
};

struct sr_sorter {
    struct sr_sorter_options options;
    struct sr_buf runs;          /* those of all inputs, once they are complete */
    struct sr_sort_merge *merge; /* NULL: not finished */
    struct input *inputs;
};

static size_t count_runs(const struct sr_buf *runs)
{
    return runs->size / sizeof(struct sr_run *);
}

/* Starts a run in @file, which @runs owns. */
static struct sr_run *push_run(struct sr_buf *runs, struct sr_run_file *file)
{
    struct sr_run *run = sr_run_new(file);
    sr_buf_append(runs, (const void *)&run, sizeof(struct sr_run *));
    return run;
}

/* Removes the oldest run, which the caller then owns. */
static struct sr_run *pop_run(struct sr_buf *runs)
{
    struct sr_run *run = NULL;
    memcpy((void *)&run, runs->data, sizeof(struct sr_run *));
    sr_buf_consume(runs, sizeof(struct sr_run *));
    return run;
}

static void close_runs(struct sr_buf *runs)
{
    while (runs->size > 0) {
        sr_run_free(pop_run(runs));
    }
    sr_buf_close(runs);
}

struct sr_sorter *sr_sorter_new(const struct sr_sorter_options *options)
{
    size_t inputs = options->inputs > 0 ? options->inputs : 1;
    struct sr_sorter *sorter = sr_zalloc(sizeof(*sorter));
    sorter->options = *options;
    sorter->options.inputs = inputs;
    sorter->inputs = sr_calloc(inputs, sizeof(*sorter->inputs));
    for (size_t i = 0; i < inputs; i++) {
        sorter->inputs[i].buffer.bytes_max = options->memory_bytes / inputs;
        sorter->inputs[i].file = (struct sr_run_file){
            .dir = options->dir, .disk_reserve_bytes = options->disk_reserve_bytes, .fd = -1};
    }
    return sorter;
}

void sr_sorter_free(struct sr_sorter *sorter)
{
    if (sorter == NULL) {
        return;
    }
    sr_sort_merge_free(sorter->merge);
    close_runs(&sorter->runs);
    for (size_t i = 0; i < sorter->options.inputs; i++) {
        close_runs(&sorter->inputs[i].runs);
        sr_sort_buffer_close(&sorter->inputs[i].buffer);
        sr_run_file_close(&sorter->inputs[i].file);
    }
    sr_free(sorter->inputs);
    sr_free(sorter);
}

/* ---- Adding ---- */

/* Moves the buffered items to a new run. */
static int write_run(struct input *input, struct sr_err *err)
{
    const struct sr_sort_item *items = sr_sort_buffer_sort(&input->buffer);
    struct sr_run *run = push_run(&input->runs, &input->file);
    for (size_t i = 0; i < input->buffer.count; i++) {
        if (i + PREFETCH_ITEMS < input->buffer.count) {
            __builtin_prefetch(items[i + PREFETCH_ITEMS].packed);
        }
        SR_TRY(sr_run_write(run, items[i].packed, err));
    }
    sr_sort_buffer_clear(&input->buffer);
    return sr_run_finish(run, err);
}

int sr_sorter_add(struct sr_sorter *sorter, size_t input, struct sr_bytes key,
                  struct sr_bytes value, struct sr_err *err)
{
    sr_check(sorter->merge == NULL && input < sorter->options.inputs);
    struct input *own = &sorter->inputs[input];
    while (!sr_sort_buffer_add(&own->buffer, key, value)) {
        SR_TRY(write_run(own, err));
    }
    own->count++;
    if (key.size + value.size > own->largest_bytes) {
        own->largest_bytes = key.size + value.size;
    }
    return SR_OK;
}

uint64_t sr_sorter_count(const struct sr_sorter *sorter)
{
    uint64_t count = 0;
    for (size_t i = 0; i < sorter->options.inputs; i++) {
        count += sorter->inputs[i].count;
    }
    return count;
}

/* ---- Merging ---- */

static int merge_buffers(struct sr_sorter *sorter, struct sr_err *err)
{
    sorter->merge = sr_sort_merge_new(sorter->options.inputs);
    for (size_t i = 0; i < sorter->options.inputs; i++) {
        struct sr_sort_buffer *buffer = &sorter->inputs[i].buffer;
        if (buffer->count > 0) {
            struct sr_sort_source source = {.items = sr_sort_buffer_sort(buffer),
                                            .count = buffer->count};
            SR_TRY(sr_sort_merge_add(sorter->merge, source, err));
        }
    }
    return SR_OK;
}

/* Reading a run takes a block, and a buffer of up to twice the size of an item. */
static size_t fan_in_of(const struct sr_sorter *sorter)
{
    size_t largest = 0;
    for (size_t i = 0; i < sorter->options.inputs; i++) {
        size_t bytes = sorter->inputs[i].largest_bytes;
        largest = bytes > largest ? bytes : largest;
    }
    size_t fan_in = sorter->options.memory_bytes / (SR_RUN_BLOCK_BYTES + 2 * largest);
    return fan_in > 2 ? fan_in : 2;
}

/* Moves the oldest @count of @runs to @merge. */
static int add_runs(struct sr_sort_merge *merge, struct sr_buf *runs, size_t count,
                    struct sr_err *err)
{
    for (size_t i = 0; i < count; i++) {
        SR_TRY(sr_sort_merge_add(merge, (struct sr_sort_source){.run = pop_run(runs)}, err));
    }
    return SR_OK;
}

/* Replaces the oldest @count runs with a new one. */
static int combine_runs(struct sr_sorter *sorter, size_t count, struct sr_err *err)
{
    const struct sr_sorter_options *options = &sorter->options;
    SR_AUTO_PTR(sr_sort_merge_free) struct sr_sort_merge *merge = sr_sort_merge_new(count);
    SR_TRY(add_runs(merge, &sorter->runs, count, err));
    struct sr_run *run = push_run(&sorter->runs, &sorter->inputs[0].file);
    const uint8_t *packed = NULL;
    SR_TRY(sr_sort_merge_next(merge, &packed, err));
    while (packed != NULL) {
        size_t bytes = 0;
        while (packed != NULL && bytes < STEP_BYTES) {
            bytes += sr_sort_packed_bytes(packed);
            SR_TRY(sr_run_write(run, packed, err));
            SR_TRY(sr_sort_merge_next(merge, &packed, err));
        }
        if (options->proceed != NULL && !options->proceed(options->arg, bytes)) {
            return sr_err_set(err, SR_CLOSED, "canceled");
        }
    }
    return sr_run_finish(run, err);
}

static int merge_runs(struct sr_sorter *sorter, struct sr_err *err)
{
    for (size_t i = 0; i < sorter->options.inputs; i++) {
        struct input *input = &sorter->inputs[i];
        SR_TRY(input->buffer.count > 0 ? write_run(input, err) : SR_OK);
        sr_sort_buffer_close(&input->buffer);
        sr_buf_append(&sorter->runs, input->runs.data, input->runs.size);
        sr_buf_close(&input->runs);
    }
    size_t fan_in = fan_in_of(sorter);
    while (count_runs(&sorter->runs) > fan_in) {
        /* One run too many must not cause all data to be written again. */
        size_t needed = count_runs(&sorter->runs) - fan_in + 1;
        SR_TRY(combine_runs(sorter, needed < fan_in ? needed : fan_in, err));
    }
    sorter->merge = sr_sort_merge_new(count_runs(&sorter->runs));
    return add_runs(sorter->merge, &sorter->runs, count_runs(&sorter->runs), err);
}

int sr_sorter_finish(struct sr_sorter *sorter, struct sr_err *err)
{
    sr_check(sorter->merge == NULL);
    for (size_t i = 0; i < sorter->options.inputs; i++) {
        if (sorter->inputs[i].runs.size > 0) {
            return merge_runs(sorter, err);
        }
    }
    return merge_buffers(sorter, err);
}

int sr_sorter_next(struct sr_sorter *sorter, struct sr_bytes *ret_key, struct sr_bytes *ret_value,
                   struct sr_err *err)
{
    sr_check(sorter->merge != NULL);
    const uint8_t *packed = NULL;
    SR_TRY(sr_sort_merge_next(sorter->merge, &packed, err));
    if (packed == NULL) {
        return SR_NOT_FOUND;
    }
    *ret_key = sr_sort_key(packed);
    *ret_value = sr_sort_value(packed);
    return SR_OK;
}
