/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks through one tree of LMDB's file, from left to right. Each page is checked before anything
 * in it is used: first its header, then its nodes, then their keys.
 *
 * LMDB trusts its pages, so a flipped bit can hide a key or crash the process. A tree is a B+
 * tree: the nodes of a leaf are the rows, and those of a branch are child pages with separator
 * keys. In a page's header, offset 10 has the flags, 12 the end of the node offsets, and 14 the
 * start of the nodes (pages_impl.h).
 *
 * Keys and separators are checked as one ascending sequence, which proves that a search finds
 * every key. A visitor can stop the walk with SR_AGAIN, and a later walk can resume at that key.
 * The assertions on node_of hold because has_valid_nodes has accepted the same private copy of
 * the page.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/lmdb/pages.h"
#include "storage/mvcc/lmdb/pages_impl.h"

/* LMDB's limit. It also protects the buffer walk.before. */
#define KEY_BYTES_MAX 511u

/* A walk through one tree, from left to right. */
struct walk {
    struct sr_page_file *file;
    const struct sr_page_tree *tree;
    const struct sr_pages_visitor *visitor; /* compare NULL: in any order */
    uint8_t *pages;                         /* one per level: a branch outlives its children */
    uint64_t branch_pages;
    uint64_t leaf_pages;
    uint64_t overflow_pages;
    uint64_t entries;
    /* The previous key or separator. The next key may be equal to a separator. */
    uint8_t before[KEY_BYTES_MAX];
    size_t before_size;
    bool has_before;
    bool is_separator;
    bool seeking; /* visitor->from has not been reached */
    /* The visitor has stopped. The keys in the pages already read are still checked for order,
     * because the next walk relies on them to resume. */
    bool stopped;
    struct sr_buf big;
};

/* A node of a page, within its bounds. */
struct node {
    struct sr_bytes key;
    uint64_t child;   /* of a branch */
    uint16_t flags;   /* of a leaf */
    size_t data_size; /* likewise; the data itself, or a page number with NODE_BIG */
    const uint8_t *data;
};

static int walk_page(struct walk *walk, uint64_t number, unsigned level, struct sr_err *err);

/* ---- One page ---- */

static size_t count_of(const uint8_t *page)
{
    return (sr_page_u16(page + 12) - PAGE_HEADER) / 2;
}

/* Whether the header divides the page correctly: first the offsets, then free space, then the
 * nodes. A page must have at least one node, because an empty tree has no pages. */
static bool has_valid_header(size_t page_size, const uint8_t *page)
{
    size_t lower = sr_page_u16(page + 12);
    size_t upper = sr_page_u16(page + 14);

    return lower > PAGE_HEADER && lower % 2 == 0 && lower <= upper && upper <= page_size;
}

/* Read node @i of @page; false when it is not within the page. @ret_size is its size in the
 * page. */
static inline bool node_of(size_t page_size, const uint8_t *page, size_t i, struct node *ret,
                           size_t *ret_size)
{
    size_t at = sr_page_u16(page + PAGE_HEADER + 2 * i);
    bool leaf = sr_page_u16(page + 10) == PAGE_LEAF;
    const uint8_t *node = page + at;
    size_t size;

    if (at < sr_page_u16(page + 14) || at % 2 != 0 || at + NODE_HEADER > page_size) {
        return false;
    }
    ret->key = (struct sr_bytes){node + NODE_HEADER, sr_page_u16(node + 6)};
    ret->flags = leaf ? sr_page_u16(node + 4) : 0;
    ret->child = sr_page_u32(node) | (uint64_t)sr_page_u16(node + 4) << 32;
    ret->data_size = leaf ? sr_page_u32(node) : 0;
    size = NODE_HEADER + ret->key.size;
    if (leaf) {
        size += (ret->flags & NODE_BIG) != 0 ? sizeof(uint64_t) : ret->data_size;
    }
    if (size > page_size - at || ret->key.size > KEY_BYTES_MAX) {
        return false;
    }
    ret->data = node + NODE_HEADER + ret->key.size;
    /* LMDB pads each node to an even size. */
    *ret_size = size + size % 2;
    return true;
}

/* Whether each node is within the page, and their sizes add up to the space for nodes. LMDB
 * leaves no holes there, so this reveals a changed size or count.
 *
 * A changed offset can also name another node of the same size, which hides a row. So this also
 * adds up end^2 - start^2 of each node. If each node ends where another starts, all terms but the
 * outermost cancel. Unlike a comparison of keys, that needs no decryption, so every lookup can
 * afford it. */
static bool has_valid_nodes(size_t page_size, const uint8_t *page)
{
    size_t upper = sr_page_u16(page + 14);
    size_t total = 0;
    size_t squares = 0;

    for (size_t i = 0; i < count_of(page); i++) {
        struct node node;
        size_t size;
        if (!node_of(page_size, page, i, &node, &size)) {
            return false;
        }
        size_t start = sr_page_u16(page + PAGE_HEADER + 2 * i);
        total += size;
        squares += size * (2 * start + size);
    }
    return total == page_size - upper && squares == page_size * page_size - upper * upper;
}

/* Readers use this without a walk, for leaves that startup has skipped or that became corrupt
 * later. Pages are aligned in LMDB's map, so rounding the address down finds the header. */
bool sr_pages_leaf_is_intact(const void *inside, size_t page_bytes)
{
    const uint8_t *page = (const uint8_t *)inside - (uintptr_t)inside % page_bytes;

    return sr_page_u16(page + 10) == PAGE_LEAF && has_valid_header(page_bytes, page) &&
           has_valid_nodes(page_bytes, page);
}

size_t sr_page_count_children(const uint8_t *page, size_t page_bytes)
{
    bool is_intact = sr_page_u16(page + 10) == PAGE_BRANCH && has_valid_header(page_bytes, page) &&
                     has_valid_nodes(page_bytes, page);
    return is_intact ? count_of(page) : 0;
}

uint64_t sr_page_child(const uint8_t *page, size_t page_bytes, size_t i, struct sr_bytes *ret_key)
{
    struct node node = {0};
    size_t size;

    /* This is not asserted, because a page in the map can become corrupt after its check. */
    if (!node_of(page_bytes, page, i, &node, &size)) {
        node = (struct node){0};
    }
    if (ret_key != NULL) {
        *ret_key = node.key;
    }
    return node.child;
}

/* ---- Order ---- */

/* The keys of the log table are unencrypted, so its reader can afford to check their order too. A
 * key that is out of order could hide an event from a search. */
bool sr_pages_leaf_ascends(const void *inside, size_t page_bytes)
{
    const uint8_t *page = (const uint8_t *)inside - (uintptr_t)inside % page_bytes;
    bool ascends = sr_pages_leaf_is_intact(inside, page_bytes);
    /* The first key is compared with an empty one, which precedes every valid key. */
    struct node node = {0};
    size_t size;

    for (size_t i = 0; ascends && i < count_of(page); i++) {
        struct sr_bytes before = node.key;
        ascends =
            node_of(page_bytes, page, i, &node, &size) && sr_bytes_compare(before, node.key) < 0;
    }
    return ascends;
}

static int compare_keys(const struct walk *walk, struct sr_bytes key)
{
    struct sr_bytes before = {walk->before, walk->before_size};

    return walk->visitor->compare(walk->visitor->arg, before, key);
}

static int check_order(struct walk *walk, struct sr_bytes key, bool separator, struct sr_err *err)
{
    /* Encrypted names cannot be compared before their encryption key is available. A later walk
     * checks their order. */
    if (walk->visitor->compare == NULL) {
        return SR_OK;
    }
    if (walk->has_before) {
        int order = compare_keys(walk, key);
        /* Only the first key of a child may equal its predecessor, which is the child's
         * separator. */
        if (order > 0 || (order == 0 && (separator || !walk->is_separator))) {
            return sr_err_set(err, SR_CORRUPT, "keys are not in order");
        }
    }
    /* The key is copied, because the next page of this level overwrites its buffer. */
    memcpy(walk->before, key.data, key.size);
    walk->before_size = key.size;
    walk->has_before = true;
    walk->is_separator = separator;
    return SR_OK;
}

static int compare_to_start(const struct walk *walk, struct sr_bytes key)
{
    return walk->visitor->compare(walk->visitor->arg, key, walk->visitor->from);
}

/* Whether all keys below child @i of the branch @page come before the start of the walk, so that a
 * resumed walk need not read them again. They are strictly less than the next separator, which may
 * therefore equal the start. The last child has no such bound in this page. */
static bool is_before_start(const struct walk *walk, const uint8_t *page, size_t i)
{
    struct node next;
    size_t size;

    if (!walk->seeking || i + 1 == count_of(page)) {
        return false;
    }
    sr_check(node_of(walk->file->page_size, page, i + 1, &next, &size));
    return compare_to_start(walk, next.key) <= 0;
}

/* ---- The tree ---- */

static int walk_entry(struct walk *walk, const struct node *node, struct sr_err *err)
{
    struct sr_bytes value = {node->data, node->data_size};
    /* Only the main tree, which lists the tables, has nodes that describe trees. Any further flag
     * would make LMDB interpret the value differently. LMDB stores no empty keys. */
    unsigned kind = walk->tree == &walk->file->main ? NODE_TREE : 0;
    uint64_t pages = 0;

    walk->entries++;
    if ((node->flags & ~NODE_BIG) != kind || node->key.size == 0) {
        return sr_err_set(err, SR_CORRUPT, "invalid entry");
    }
    SR_TRY(check_order(walk, node->key, false, err));
    walk->seeking = walk->seeking && compare_to_start(walk, node->key) < 0;
    /* Rows outside the requested range belong to another walk, which reads their values. Their
     * order is checked first, because a misplaced key could move the start or the end of this
     * one. */
    if (walk->seeking || walk->stopped) {
        return SR_OK;
    }
    if ((node->flags & NODE_BIG) != 0) {
        sr_buf_clear(&walk->big);
        SR_TRY(sr_page_read_overflow(walk->file, sr_page_u64(node->data), node->data_size,
                                     &walk->big, &pages, err));
        value.data = walk->big.data;
    }
    walk->overflow_pages += pages;
    int status = SR_OK;
    if (walk->visitor->entry != NULL) {
        status = walk->visitor->entry(walk->visitor->arg, node->key, value, err);
    }
    walk->stopped = status == SR_AGAIN;
    return walk->stopped ? SR_OK : status;
}

static int walk_leaf(struct walk *walk, const uint8_t *page, struct sr_err *err)
{
    walk->leaf_pages++;
    for (size_t i = 0; i < count_of(page); i++) {
        struct node node;
        size_t size;
        sr_check(node_of(walk->file->page_size, page, i, &node, &size));
        SR_TRY(walk_entry(walk, &node, err));
    }
    return SR_OK;
}

/* The key of the first node is not used: everything less than the second key belongs there. */
static int walk_branch(struct walk *walk, const uint8_t *page, unsigned level, struct sr_err *err)
{
    walk->branch_pages++;
    /* LMDB never commits such a branch, and a search that meets one in a table aborts the
     * process. */
    if (count_of(page) < 2) {
        return sr_err_set(err, SR_CORRUPT, "branch page has only one child");
    }
    for (size_t i = 0; i < count_of(page); i++) {
        struct node node;
        size_t size;
        sr_check(node_of(walk->file->page_size, page, i, &node, &size));
        if (i > 0) {
            SR_TRY(check_order(walk, node.key, true, err));
        }
        if (!walk->stopped && !is_before_start(walk, page, i)) {
            SR_TRY(walk_page(walk, node.child, level + 1, err));
        }
    }
    return SR_OK;
}

static int walk_page(struct walk *walk, uint64_t number, unsigned level, struct sr_err *err)
{
    uint8_t *page = walk->pages + (size_t)level * walk->file->page_size;
    /* All leaves are at the same depth. Deriving the type from the level, and not from the page,
     * bounds the recursion. */
    bool leaf = level + 1 == walk->tree->depth;
    SR_TRY_PREFIX(sr_page_read(walk->file, number, page, err), err, "page %" PRIu64, number);

    if (sr_page_u16(page + 10) != (leaf ? PAGE_LEAF : PAGE_BRANCH) ||
        !has_valid_header(walk->file->page_size, page) ||
        !has_valid_nodes(walk->file->page_size, page)) {
        return sr_err_set(err, SR_CORRUPT, "page %" PRIu64 ": corrupt page structure", number);
    }
    return leaf ? walk_leaf(walk, page, err) : walk_branch(walk, page, level, err);
}

static bool counts_agree(const struct walk *walk)
{
    const struct sr_page_tree *tree = walk->tree;

    return walk->branch_pages == tree->branch_pages && walk->leaf_pages == tree->leaf_pages &&
           walk->overflow_pages == tree->overflow_pages && walk->entries == tree->entries;
}

static void walk_close(struct walk *walk)
{
    sr_free(walk->pages);
    sr_buf_close(&walk->big);
}

int sr_page_tree_walk(struct sr_page_file *file, const struct sr_page_tree *tree,
                      const struct sr_pages_visitor *visitor, const char *name, struct sr_err *err)
{
    sr_check(file->used != NULL); /* the meta page is loaded first */
    sr_check(visitor->from.size == 0 || visitor->compare != NULL);
    SR_AUTO(walk_close)
    struct walk walk = {
        .file = file, .tree = tree, .visitor = visitor, .seeking = visitor->from.size > 0};

    /* The depth comes from the file, and determines the allocation and the recursion below. The
     * walk needs one page for each level; the additional one is never used. */
    if ((tree->root == PAGE_NONE) != (tree->depth == 0) || tree->depth > DEPTH_MAX) {
        return sr_err_set(err, SR_CORRUPT, "table %s: invalid depth %u", name, tree->depth);
    }
    walk.pages = sr_alloc((size_t)file->page_size * (tree->depth + 1u));
    if (tree->depth > 0) {
        SR_TRY_PREFIX(walk_page(&walk, tree->root, 0, err), err, "table %s", name);
    }
    /* The stored counts reveal lost rows, but only a complete walk can be compared with them. */
    if (visitor->from.size == 0 && !walk.stopped && !counts_agree(&walk)) {
        return sr_err_set(err, SR_CORRUPT,
                          "table %s: found %" PRIu64 " entries instead of %" PRIu64, name,
                          walk.entries, tree->entries);
    }
    return walk.stopped ? SR_AGAIN : SR_OK;
}
