/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the trees of a bbolt file from sorted pairs. Each level of a tree has one node that fills.
 * When a node is full, it becomes a page, and its first key goes into the level above.
 */
#include "storage/etcd/bolt_writer.h"

#include <endian.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/etcd/bolt_format.h"

/* More than a hundred keys fit into a branch, so that no file needs more levels. */
#define LEVELS_MAX  12
#define BUCKETS_MAX 16
#define FIRST_PAGE  3 /* after the meta pages and the freelist */

struct element {
    uint32_t flags;
    size_t offset; /* of its key in node.data */
    size_t key_size;
    size_t value_size;
    uint64_t page; /* below a branch */
};

struct node {
    struct sr_buf elements; /* struct element */
    struct sr_buf data;
};

struct sr_bolt_writer {
    struct sr_bolt_sink sink;
    bool writes;
    struct sr_bolt_shape shape;
    struct sr_err failure; /* the sink's first error, returned by all later calls */
    uint64_t next_page;
    struct node levels[LEVELS_MAX]; /* the leaf first */
    size_t height;                  /* the highest level that is used */
    struct sr_buf page;
    struct {
        char name[32];
        uint64_t root;
    } buckets[BUCKETS_MAX];
    size_t bucket_count;
};

static void append_le32(struct sr_buf *out, size_t value)
{
    sr_check(value <= UINT32_MAX);
    uint32_t little = htole32((uint32_t)value);
    sr_buf_append(out, &little, sizeof(little));
}

static void append_le64(struct sr_buf *out, uint64_t value)
{
    uint64_t little = htole64(value);
    sr_buf_append(out, &little, sizeof(little));
}

static void begin_page(struct sr_buf *page, uint64_t id, enum bolt_page_flags flags, size_t count,
                       uint64_t overflow)
{
    sr_check(count < UINT16_MAX);
    sr_buf_clear(page);
    append_le64(page, id);
    append_le32(page, (size_t)flags | count << 16);
    append_le32(page, overflow);
}

/* Pads the page and sends it. */
static int send_page(struct sr_bolt_writer *writer)
{
    struct sr_buf *page = &writer->page;
    size_t rest = page->size % BOLT_PAGE_BYTES;
    if (writer->failure.status != SR_OK || !writer->writes) {
        return writer->failure.status;
    }
    if (rest > 0) {
        memset(sr_buf_extend(page, BOLT_PAGE_BYTES - rest), 0, BOLT_PAGE_BYTES - rest);
    }
    struct sr_bytes bytes = {page->data, page->size};
    return writer->sink.put(writer->sink.arg, bytes, &writer->failure);
}

/* ---- Nodes ---- */

static size_t count_elements(const struct node *node)
{
    return node->elements.size / sizeof(struct element);
}

static size_t node_bytes(const struct node *node)
{
    return BOLT_HEADER_BYTES + count_elements(node) * BOLT_ELEMENT_BYTES + node->data.size;
}

static void pack_element(struct sr_buf *page, const struct element *element, size_t remaining,
                         bool is_leaf)
{
    size_t position = remaining * BOLT_ELEMENT_BYTES + element->offset;
    if (is_leaf) {
        append_le32(page, element->flags);
        append_le32(page, position);
        append_le32(page, element->key_size);
        append_le32(page, element->value_size);
    } else {
        append_le32(page, position);
        append_le32(page, element->key_size);
        append_le64(page, element->page);
    }
}

/* Make a page of the node at @level, and return its number. The node stays as it is. */
static uint64_t write_node(struct sr_bolt_writer *writer, size_t level)
{
    const struct node *node = &writer->levels[level];
    const struct element *elements = (const struct element *)(const void *)node->elements.data;
    size_t count = count_elements(node);
    uint64_t pages = (node_bytes(node) + BOLT_PAGE_BYTES - 1) / BOLT_PAGE_BYTES;
    uint64_t id = writer->next_page;
    writer->next_page += pages;
    if (!writer->writes) {
        return id;
    }
    begin_page(&writer->page, id, level == 0 ? BOLT_PAGE_LEAF : BOLT_PAGE_BRANCH, count, pages - 1);
    for (size_t i = 0; i < count; i++) {
        pack_element(&writer->page, &elements[i], count - i, level == 0);
    }
    sr_buf_append(&writer->page, node->data.data, node->data.size);
    (void)send_page(writer);
    return id;
}

static void add_element(struct sr_bolt_writer *writer, size_t level, const struct element *element,
                        struct sr_bytes key, struct sr_bytes value);

/* Writes the complete node at @level and adds it to its parent. */
static void end_node(struct sr_bolt_writer *writer, size_t level)
{
    struct node *node = &writer->levels[level];
    const struct element *first = (const struct element *)(const void *)node->elements.data;
    struct sr_bytes first_key = {node->data.data, first->key_size};
    struct element parent = {.key_size = first->key_size, .page = write_node(writer, level)};
    add_element(writer, level + 1, &parent, first_key, (struct sr_bytes){0});
    sr_buf_clear(&node->elements);
    sr_buf_clear(&node->data);
}

static void add_element(struct sr_bolt_writer *writer, size_t level, const struct element *element,
                        struct sr_bytes key, struct sr_bytes value)
{
    sr_check(level < LEVELS_MAX && key.size > 0);
    struct node *node = &writer->levels[level];
    size_t count = count_elements(node);
    size_t more = BOLT_ELEMENT_BYTES + key.size + value.size;
    /* A branch needs at least two keys, or the tree would grow without bound. */
    if (count > (level > 0) && node_bytes(node) + more > BOLT_PAGE_BYTES) {
        end_node(writer, level);
    }
    struct element stored = *element;
    stored.offset = node->data.size;
    sr_buf_append(&node->elements, &stored, sizeof(stored));
    sr_buf_append(&node->data, key.data, key.size);
    sr_buf_append(&node->data, value.data, value.size);
    writer->height = level > writer->height ? level : writer->height;
}

/* Write what is left of the tree. Returns the number of its root page. */
static uint64_t end_tree(struct sr_bolt_writer *writer)
{
    size_t level = 0;
    while (level < writer->height) {
        end_node(writer, level++); /* this may add a level */
    }
    uint64_t root = write_node(writer, level);
    sr_buf_clear(&writer->levels[level].elements);
    sr_buf_clear(&writer->levels[level].data);
    writer->height = 0;
    return root;
}

/* ---- Meta pages ---- */

static void send_meta(struct sr_bolt_writer *writer, uint64_t txn)
{
    struct sr_buf *page = &writer->page;
    begin_page(page, txn, BOLT_PAGE_META, 0, 0);
    append_le32(page, BOLT_MAGIC);
    append_le32(page, BOLT_VERSION);
    append_le32(page, BOLT_PAGE_BYTES);
    append_le32(page, 0);
    append_le64(page, writer->shape.root_page);
    append_le64(page, 0);
    append_le64(page, FIRST_PAGE - 1);
    append_le64(page, writer->shape.pages);
    append_le64(page, txn);
    sr_check(page->size == BOLT_HEADER_BYTES + BOLT_META_BYTES - sizeof(uint64_t));
    append_le64(page,
                bolt_checksum(page->data + BOLT_HEADER_BYTES, page->size - BOLT_HEADER_BYTES));
    (void)send_page(writer);
}

struct sr_bolt_writer *sr_bolt_writer_new(const struct sr_bolt_shape *shape,
                                          const struct sr_bolt_sink *sink)
{
    struct sr_bolt_writer *writer = sr_zalloc(sizeof(*writer));
    writer->next_page = FIRST_PAGE;
    if (shape != NULL) {
        writer->writes = true;
        writer->shape = *shape;
        writer->sink = *sink;
        send_meta(writer, 0);
        send_meta(writer, 1);
        begin_page(&writer->page, FIRST_PAGE - 1, BOLT_PAGE_FREELIST, 0, 0);
        (void)send_page(writer);
    }
    return writer;
}

/* ---- Buckets ---- */

static int failure_of(const struct sr_bolt_writer *writer, struct sr_err *err)
{
    if (writer->failure.status != SR_OK && err != NULL) {
        *err = writer->failure;
    }
    return writer->failure.status;
}

int sr_bolt_writer_add(struct sr_bolt_writer *writer, struct sr_bytes key, struct sr_bytes value,
                       struct sr_err *err)
{
    struct element element = {.key_size = key.size, .value_size = value.size};
    add_element(writer, 0, &element, key, value);
    return failure_of(writer, err);
}

int sr_bolt_writer_end_bucket(struct sr_bolt_writer *writer, const char *name, struct sr_err *err)
{
    size_t count = writer->bucket_count;
    sr_check(count < BUCKETS_MAX && strlen(name) < sizeof(writer->buckets[0].name));
    sr_check(count == 0 || strcmp(writer->buckets[count - 1].name, name) < 0);
    memcpy(writer->buckets[count].name, name, strlen(name) + 1);
    writer->buckets[count].root = end_tree(writer);
    writer->bucket_count++;
    return failure_of(writer, err);
}

int sr_bolt_writer_finish(struct sr_bolt_writer *writer, struct sr_bolt_shape *ret,
                          struct sr_err *err)
{
    sr_check(count_elements(&writer->levels[0]) == 0); /* the last bucket was ended */
    for (size_t i = 0; i < writer->bucket_count; i++) {
        uint64_t bucket[2] = {htole64(writer->buckets[i].root), 0};
        struct sr_bytes name = sr_bytes_of(writer->buckets[i].name);
        struct element element = {
            .flags = BOLT_LEAF_IS_BUCKET, .key_size = name.size, .value_size = sizeof(bucket)};
        add_element(writer, 0, &element, name,
                    (struct sr_bytes){(const uint8_t *)bucket, sizeof(bucket)});
    }
    struct sr_bolt_shape shape = {.root_page = end_tree(writer)};
    shape.pages = writer->next_page;
    int status = failure_of(writer, err);
    if (status == SR_OK && writer->writes &&
        (shape.root_page != writer->shape.root_page || shape.pages != writer->shape.pages)) {
        return sr_err_set(err, SR_CORRUPT, "the buckets changed between the two passes");
    }
    *ret = shape;
    return status;
}

void sr_bolt_writer_free(struct sr_bolt_writer *writer)
{
    if (writer == NULL) {
        return;
    }
    for (size_t i = 0; i < LEVELS_MAX; i++) {
        sr_buf_close(&writer->levels[i].elements);
        sr_buf_wipe(&writer->levels[i].data);
    }
    sr_buf_wipe(&writer->page);
    sr_free(writer);
}
