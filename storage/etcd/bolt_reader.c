/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the trees of a bbolt file, with one page buffer per level.
 */
#include "storage/etcd/bolt_reader.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/etcd/bolt_format.h"

/* bbolt splits pages in halves at worst, so that 32 levels hold any file. */
#define LEVELS_MAX 32
/* A page with its overflow pages: enough for a few of etcd's largest values. */
#define NODE_BYTES_MAX ((uint64_t)256 * 1024 * 1024)

struct sr_bolt_reader {
    int fd;
    uint64_t size;
    uint64_t page_bytes;
    uint64_t pages;
    uint64_t root_page;
    uint64_t visited; /* pages in this walk; more than the total means a cycle */
    struct sr_buf nodes[LEVELS_MAX];
};

struct walk {
    struct sr_bolt_reader *reader;
    sr_bolt_pair *each;
    void *arg;
    const char *bucket; /* wanted in the root bucket; NULL: in a bucket */
};

static uint32_t get_le32(const uint8_t *in)
{
    uint32_t little;
    memcpy(&little, in, sizeof(little));
    return le32toh(little);
}

static uint64_t get_le64(const uint8_t *in)
{
    uint64_t little;
    memcpy(&little, in, sizeof(little));
    return le64toh(little);
}

static int read_at(const struct sr_bolt_reader *reader, uint64_t offset, uint8_t *out, size_t size,
                   struct sr_err *err)
{
    if (offset > reader->size || size > reader->size - offset) {
        return sr_err_set(err, SR_CORRUPT, "the database is truncated to %" PRIu64 " bytes",
                          reader->size);
    }
    while (size > 0) {
        ssize_t got = pread(reader->fd, out, size, (off_t)offset);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            return sr_err_errno(err, SR_IO, got < 0 ? errno : EIO, "read the database");
        }
        out += got;
        offset += (uint64_t)got;
        size -= (size_t)got;
    }
    return SR_OK;
}

/* ---- Meta pages ---- */

/* Uses the meta page at @offset if it is valid and newer than *txn. */
static void read_meta(struct sr_bolt_reader *reader, uint64_t offset, uint64_t *txn, bool *found)
{
    uint8_t page[BOLT_HEADER_BYTES + BOLT_META_BYTES];
    const uint8_t *meta = page + BOLT_HEADER_BYTES;
    size_t summed = BOLT_META_BYTES - sizeof(uint64_t);
    if (read_at(reader, offset, page, sizeof(page), NULL) != SR_OK ||
        get_le32(meta) != BOLT_MAGIC || get_le32(meta + 4) != BOLT_VERSION ||
        get_le64(meta + summed) != bolt_checksum(meta, summed) ||
        (*found && get_le64(meta + 48) <= *txn)) {
        return;
    }
    *found = true;
    *txn = get_le64(meta + 48);
    reader->page_bytes = get_le32(meta + 8);
    reader->root_page = get_le64(meta + 16);
    reader->pages = get_le64(meta + 40);
}

static int find_meta(struct sr_bolt_reader *reader, struct sr_err *err)
{
    uint64_t txn = 0;
    bool found = false;
    read_meta(reader, 0, &txn, &found);
    /* The second one's offset is the page size, which is unknown if the first is corrupt. */
    for (uint64_t size = 512; size <= BOLT_PAGE_BYTES_MAX; size *= 2) {
        read_meta(reader, size, &txn, &found);
    }
    if (!found) {
        return sr_err_set(err, SR_FORMAT, "not an etcd database");
    }
    uint64_t bytes = reader->page_bytes;
    if (bytes < 512 || bytes > BOLT_PAGE_BYTES_MAX || (bytes & (bytes - 1)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "invalid page size of %" PRIu64 " bytes", bytes);
    }
    if (reader->pages > reader->size / bytes) {
        return sr_err_set(err, SR_CORRUPT,
                          "%" PRIu64 " pages of %" PRIu64 " bytes in a file of %" PRIu64,
                          reader->pages, bytes, reader->size);
    }
    return SR_OK;
}

int sr_bolt_reader_open(int fd, uint64_t size, struct sr_bolt_reader **ret, struct sr_err *err)
{
    struct sr_bolt_reader *reader = sr_zalloc(sizeof(*reader));
    reader->fd = fd;
    reader->size = size;
    int status = find_meta(reader, err);
    if (status != SR_OK) {
        sr_free(reader);
        return status;
    }
    *ret = reader;
    return SR_OK;
}

void sr_bolt_reader_close(struct sr_bolt_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    for (size_t i = 0; i < LEVELS_MAX; i++) {
        sr_buf_wipe(&reader->nodes[i]);
    }
    sr_free(reader);
}

/* ---- Pages ---- */

static int bad_page(uint64_t id, const char *what, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "page %" PRIu64 ": %s", id, what);
}

/* Reads page @id and its overflow pages into the buffer of @level. */
static int read_node(struct sr_bolt_reader *reader, uint64_t id, size_t level, struct sr_err *err)
{
    struct sr_buf *node = &reader->nodes[level];
    uint8_t header[BOLT_HEADER_BYTES];
    if (id < 2 || id >= reader->pages || reader->visited++ > reader->pages) {
        return bad_page(id, "out of range, or part of a cycle", err);
    }
    SR_TRY(read_at(reader, id * reader->page_bytes, header, sizeof(header), err));
    uint64_t bytes = ((uint64_t)get_le32(header + 12) + 1) * reader->page_bytes;
    if (get_le64(header) != id || bytes > NODE_BYTES_MAX) {
        return bad_page(id, "invalid page header", err);
    }
    sr_buf_clear(node);
    return read_at(reader, id * reader->page_bytes, sr_buf_extend(node, bytes), bytes, err);
}

/* ---- Trees ---- */

static int walk_tree(struct walk *walk, uint64_t id, size_t level, struct sr_err *err);
static int walk_page(struct walk *walk, struct sr_bytes page, uint64_t id, size_t level,
                     struct sr_err *err);

/* @value is that of a bucket in the root bucket. */
static int walk_bucket(struct walk *walk, struct sr_bytes value, uint64_t id, size_t level,
                       struct sr_err *err)
{
    struct walk inside = *walk;
    inside.bucket = NULL;
    if (value.size < BOLT_BUCKET_BYTES) {
        return bad_page(id, "truncated bucket", err);
    }
    uint64_t root = get_le64(value.data);
    if (root != 0) {
        return walk_tree(&inside, root, level + 1, err);
    }
    struct sr_bytes page = {value.data + BOLT_BUCKET_BYTES, value.size - BOLT_BUCKET_BYTES};
    return walk_page(&inside, page, id, level, err);
}

static int visit_leaf(struct walk *walk, uint32_t flags, struct sr_bytes key, struct sr_bytes value,
                      uint64_t id, size_t level, struct sr_err *err)
{
    bool is_bucket = (flags & BOLT_LEAF_IS_BUCKET) != 0;
    if (walk->bucket != NULL) {
        return is_bucket && sr_bytes_equal(key, sr_bytes_of(walk->bucket))
                   ? walk_bucket(walk, value, id, level, err)
                   : SR_OK;
    }
    return is_bucket ? bad_page(id, "unexpected nested bucket", err)
                     : walk->each(walk->arg, key, value, err);
}

/* @element is one of @page, which has the bytes up to @end. */
static int visit_element(struct walk *walk, const uint8_t *element, const uint8_t *end,
                         bool is_leaf, uint64_t id, size_t level, struct sr_err *err)
{
    uint32_t position = get_le32(element + (is_leaf ? 4 : 0));
    uint32_t key_size = get_le32(element + (is_leaf ? 8 : 4));
    uint32_t value_size = is_leaf ? get_le32(element + 12) : 0;
    uint64_t left = (uint64_t)(end - element);
    if (key_size == 0 || (uint64_t)position + key_size + value_size > left) {
        return bad_page(id, "an element is out of bounds", err);
    }
    struct sr_bytes key = {element + position, key_size};
    struct sr_bytes value = {element + position + key_size, value_size};
    return is_leaf ? visit_leaf(walk, get_le32(element), key, value, id, level, err)
                   : walk_tree(walk, get_le64(element + 8), level + 1, err);
}

static int walk_page(struct walk *walk, struct sr_bytes page, uint64_t id, size_t level,
                     struct sr_err *err)
{
    if (page.size < BOLT_HEADER_BYTES) {
        return bad_page(id, "truncated", err);
    }
    uint32_t word = get_le32(page.data + 8);
    uint32_t flags = word & 0xffff;
    size_t count = word >> 16;
    if ((flags != BOLT_PAGE_LEAF && flags != BOLT_PAGE_BRANCH) ||
        count * BOLT_ELEMENT_BYTES > page.size - BOLT_HEADER_BYTES) {
        return bad_page(id, "not a branch or leaf page", err);
    }
    for (size_t i = 0; i < count; i++) {
        const uint8_t *element = page.data + BOLT_HEADER_BYTES + i * BOLT_ELEMENT_BYTES;
        SR_TRY(visit_element(walk, element, page.data + page.size, flags == BOLT_PAGE_LEAF, id,
                             level, err));
    }
    return SR_OK;
}

static int walk_tree(struct walk *walk, uint64_t id, size_t level, struct sr_err *err)
{
    if (level >= LEVELS_MAX) {
        return bad_page(id, "its tree has too many levels", err);
    }
    SR_TRY(read_node(walk->reader, id, level, err));
    const struct sr_buf *node = &walk->reader->nodes[level];
    return walk_page(walk, sr_buf_bytes(node), id, level, err);
}

int sr_bolt_reader_each(struct sr_bolt_reader *reader, const char *name, sr_bolt_pair *each,
                        void *arg, struct sr_err *err)
{
    struct walk walk = {.reader = reader, .each = each, .arg = arg, .bucket = name};
    reader->visited = 0;
    return walk_tree(&walk, reader->root_page, 0, err);
}
