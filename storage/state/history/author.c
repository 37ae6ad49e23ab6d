/* SPDX-License-Identifier: Apache-2.0
 *
 * Bisects the audit log, whose entries have the store's revision after their operation. The first
 * entry with a revision is that of the write which created it, unless auditing was off then, or the
 * entry has been pruned. So it counts only if it is a successful write, and not the oldest entry:
 * that can be a later deletion which matched no key.
 */
#include "storage/state/history/author.h"

#include "proto/author.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/kv/response.h"

enum { VERSION_AUTHOR = 5, VERSION_ON_BEHALF_OF, VERSION_PURPOSE };

/* The first entry of a block that has reached a revision, or its continuation: the compares of a
 * transaction can fill several entries. */
struct match {
    uint64_t revision;
    uint64_t oldest; /* the number of the log's first entry */
    bool is_found;
    bool is_write; /* `entry` names the author */
    bool is_final; /* no later entry can */
    struct sr_audit_entry entry;
};

static bool is_write(const struct sr_audit_entry *entry)
{
    struct sr_reader keys =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    bool writes = false;

    while (!writes && sr_audit_keys_next(&keys, &key)) {
        writes = key.use == SR_AUDIT_PUT || key.use == SR_AUDIT_DELETE;
    }
    return writes && sr_bytes_equal(entry->fields[SR_AUDIT_OUTCOME], sr_bytes_of("ok"));
}

static void visit(void *arg, const struct sr_audit_entry *entry)
{
    struct match *match = arg;

    if (match->is_final || entry->revision < match->revision) {
        return;
    }
    bool continues =
        sr_bytes_equal(entry->fields[SR_AUDIT_OPERATION], sr_bytes_of("txn.continued"));
    bool belongs = entry->revision == match->revision &&
                   (match->is_found ? continues : entry->number != match->oldest);
    match->is_found = true;
    match->is_write = belongs && is_write(entry);
    match->is_final = match->is_write || !belongs;
    match->entry = *entry;
}

/* Reads the block with the entry after @after. */
static int read_block(struct sr_audit_cursor *cursor, uint64_t after, struct match *match,
                      struct sr_audit_block *ret, struct sr_err *err)
{
    SR_TRY(sr_audit_seek(cursor, after, err));

    *match = (struct match){.revision = match->revision, .oldest = cursor->span.base.number + 1};
    SR_TRY(sr_audit_next(cursor, ret, err));
    return sr_audit_block_each(ret, visit, match, err);
}

/* Afterward, match->entry is valid until the cursor moves. */
static int bisect(struct sr_audit_cursor *cursor, struct match *match, struct sr_work *work,
                  struct sr_err *err)
{
    uint64_t low = cursor->span.base.number;  /* entries up to here have lower revisions */
    uint64_t high = cursor->span.head.number; /* those after this do not */
    struct sr_audit_block block;

    while (low < high) {
        SR_TRY(read_block(cursor, low + (high - low) / 2, match, &block, err));
        sr_work_spend(work, 1 + block.bytes.size / 1024);
        if (match->is_found) {
            high = block.first - 1;
        } else {
            low = block.end.number;
        }
    }
    if (low < cursor->span.head.number) {
        SR_TRY(read_block(cursor, low, match, &block, err));
    }
    while (match->is_found && !match->is_final && cursor->at.number < cursor->span.head.number) {
        SR_TRY(sr_audit_next(cursor, &block, err));
        sr_work_spend(work, 1 + block.bytes.size / 1024);
        SR_TRY(sr_audit_block_each(&block, visit, match, err));
    }
    return SR_OK;
}

static void pack_text(struct sr_buf *body, uint8_t tag, struct sr_bytes text)
{
    if (text.size > 0) {
        size_t content = sr_response_begin(body, tag);
        sr_buf_append(body, text.data, text.size);
        sr_response_end(body, content);
    }
}

/* With only the user, a person who knows its password could write under that name. */
static void pack_author(struct sr_buf *body, struct sr_bytes user, struct sr_bytes certificate)
{
    SR_AUTO(sr_buf_close) struct sr_buf author = {0};
    sr_buf_append(&author, user.data, user.size);
    if (certificate.size > 0 && !sr_bytes_equal(user, certificate)) {
        sr_buf_append_text(&author, user.size > 0 ? SR_AUTHOR_VIA : "");
        sr_buf_append(&author, certificate.data, certificate.size);
    }
    pack_text(body, SR_RESPONSE_BYTES(VERSION_AUTHOR), sr_buf_bytes(&author));
}

static int look_up(struct sr_view *view, int64_t revision, struct sr_work *work,
                   struct sr_buf *body, struct sr_err *err)
{
    struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    struct match match = {.revision = (uint64_t)revision};
    const struct sr_bytes *fields = match.entry.fields;
    struct sr_err local = {0};
    int status = bisect(&cursor, &match, work, &local);

    if (status == SR_OK && match.is_write) {
        pack_author(body, fields[SR_AUDIT_USER], fields[SR_AUDIT_ACTOR]);
        pack_text(body, SR_RESPONSE_BYTES(VERSION_ON_BEHALF_OF), fields[SR_AUDIT_ON_BEHALF_OF]);
        pack_text(body, SR_RESPONSE_BYTES(VERSION_PURPOSE), fields[SR_AUDIT_PURPOSE]);
    }
    sr_audit_cursor_close(&cursor);
    if (status == SR_OK || status == SR_REJECTED || status == SR_LIMIT) {
        return SR_OK; /* the other two: the entries are being pruned */
    }
    *err = local;
    return sr_store_fail_if_corrupt(view->store, status, err);
}

int sr_author_pack(struct sr_authors *authors, struct sr_view *view, int64_t revision,
                   struct sr_work *work, struct sr_buf *body, struct sr_err *err)
{
    size_t slot = 0;
    while (slot < SR_AUTHOR_SLOTS && authors->revisions[slot] != revision) {
        slot++;
    }
    if (slot == SR_AUTHOR_SLOTS) {
        slot = authors->lookups++ % SR_AUTHOR_SLOTS;
        authors->revisions[slot] = revision;
        sr_buf_clear(&authors->fields[slot]);
        SR_TRY(look_up(view, revision, work, &authors->fields[slot], err));
    }
    sr_buf_append(body, authors->fields[slot].data, authors->fields[slot].size);
    return SR_OK;
}

void sr_authors_close(struct sr_authors *authors)
{
    for (size_t i = 0; i < SR_AUTHOR_SLOTS; i++) {
        sr_buf_close(&authors->fields[i]);
    }
}
