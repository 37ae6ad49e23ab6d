/* SPDX-License-Identifier: Apache-2.0
 *
 * A hash table with a chain of items in each bucket. Items keep their hash, so the table can change
 * its size without knowing their keys.
 */
#include "node/api/table.h"

#include "base/alloc.h"
#include "base/check.h"

#define BUCKETS_MIN 16

static struct table_item **bucket_of(const struct table *table, uint64_t hash)
{
    return &table->buckets[hash & (table->bucket_count - 1)];
}

static void put_item(const struct table *table, struct table_item *item)
{
    struct table_item **bucket = bucket_of(table, item->hash);
    item->next = *bucket;
    *bucket = item;
}

static void resize_table(struct table *table, size_t bucket_count)
{
    struct table old = *table;
    table->buckets = sr_calloc(bucket_count, sizeof(struct table_item *));
    table->bucket_count = bucket_count;
    for (size_t i = 0; i < old.bucket_count; i++) {
        struct table_item *next = NULL;
        for (struct table_item *item = old.buckets[i]; item != NULL; item = next) {
            next = item->next;
            put_item(table, item);
        }
    }
    sr_free(old.buckets);
}

void table_add(struct table *table, struct table_item *item)
{
    if (table->count == table->bucket_count) {
        resize_table(table, table->count == 0 ? BUCKETS_MIN : 2 * table->count);
    }
    put_item(table, item);
    table->count++;
}

void table_remove(struct table *table, struct table_item *item)
{
    struct table_item **at = bucket_of(table, item->hash);
    while (*at != item) {
        sr_check(*at != NULL);
        at = &(*at)->next;
    }
    *at = item->next;
    table->count--;
    if (table->bucket_count > BUCKETS_MIN && table->count < table->bucket_count / 8) {
        resize_table(table, table->bucket_count / 4);
    }
}

static struct table_item *skip_others(struct table_item *item, uint64_t hash)
{
    while (item != NULL && item->hash != hash) {
        item = item->next;
    }
    return item;
}

struct table_item *table_first(const struct table *table, uint64_t hash)
{
    return table->count == 0 ? NULL : skip_others(*bucket_of(table, hash), hash);
}

struct table_item *table_next(const struct table_item *item)
{
    return skip_others(item->next, item->hash);
}

void table_close(struct table *table)
{
    sr_check(table->count == 0);
    sr_free(table->buckets);
    *table = (struct table){0};
}
