/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds who wrote a revision, for the history of a record. Versions do not store their authors, so
 * this searches the audit log. That is stored in blocks of numbered entries, and its oldest blocks
 * are pruned. Where the log leaves any doubt, no author is reported rather than a wrong one.
 *
 * The search bisects the audit log, whose entries have the store's revision after their operation.
 * The first entry with a revision is that of the write which created it, unless auditing was off
 * then, or the entry has been pruned. So it counts only if it is a successful write, and not the
 * oldest entry: that can be a later deletion which matched no key.
 */
#include "storage/state/history/author.h"

#include "proto/author.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/range/response.h"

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

/* Reads and rejected writes also have entries with the current revision, but did not create it. */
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
    /* After the first entry, only its continuations count. Any other is from a later call. */
    bool belongs = entry->revision == match->revision &&
                   (match->is_found ? continues : entry->number != match->oldest);
    /* This is set even for an entry that does not belong, because bisect needs to know that the
     * block has reached the revision. */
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

    /* Each probe starts without the result of the previous one, which was of another block. */
    *match = (struct match){.revision = match->revision, .oldest = cursor->span.base.number + 1};
    SR_TRY(sr_audit_next(cursor, ret, err));
    return sr_audit_block_each(ret, visit, match, err);
}

/* Finds the entry for match->revision. Revisions never decrease along the log, and each probe
 * excludes an entire block. Afterward, match->entry is valid until the cursor moves. */
static int bisect(struct sr_audit_cursor *cursor, struct match *match, struct sr_work *work,
                  struct sr_err *err)
{
    uint64_t low = cursor->span.base.number;  /* entries up to here have lower revisions */
    uint64_t high = cursor->span.head.number; /* those after this do not */
    struct sr_audit_block block;

    while (low < high) {
        SR_TRY(read_block(cursor, low + (high - low) / 2, match, &block, err));
        /* A block costs as much as a key with a value of its size. The search finishes even if
         * @work is used up, which only makes the caller end its page. */
        sr_work_spend(work, 1 + block.bytes.size / 1024);
        if (match->is_found) {
            high = block.first - 1;
        } else {
            low = block.end.number;
        }
    }
    /* The last probe may have been of the block before the one that was sought. */
    if (low < cursor->span.head.number) {
        SR_TRY(read_block(cursor, low, match, &block, err));
    }
    /* The first write of a large transaction may be in a continuation in a later block. */
    while (match->is_found && !match->is_final && cursor->at.number < cursor->span.head.number) {
        SR_TRY(sr_audit_next(cursor, &block, err));
        sr_work_spend(work, 1 + block.bytes.size / 1024);
        SR_TRY(sr_audit_block_each(&block, visit, match, err));
    }
    return SR_OK;
}

static void pack_text(struct sr_buf *body, enum sr_response_tag tag, struct sr_bytes text)
{
    if (text.size > 0) {
        size_t content = sr_response_begin(body, tag);
        sr_buf_append(body, text.data, text.size);
        sr_response_end(body, content);
    }
}

/* Names the certificate too, if it differs from the user. Otherwise, a person who knows a user's
 * password could write under that name alone. */
static void pack_author(struct sr_buf *body, struct sr_bytes user, struct sr_bytes certificate)
{
    SR_AUTO(sr_buf_close) struct sr_buf author = {0};
    sr_buf_append(&author, user.data, user.size);
    if (certificate.size > 0 && !sr_bytes_equal(user, certificate)) {
        sr_buf_append_text(&author, user.size > 0 ? SR_AUTHOR_VIA : "");
        sr_buf_append(&author, certificate.data, certificate.size);
    }
    pack_text(body, SR_TAG_VERSION_AUTHOR, sr_buf_bytes(&author));
}

static int look_up(struct sr_view *view, int64_t revision, struct sr_work *work,
                   struct sr_buf *body, struct sr_err *err)
{
    struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    struct match match = {.revision = (uint64_t)revision};
    const struct sr_bytes *fields = match.entry.fields;
    struct sr_err local = {0};
    int status = bisect(&cursor, &match, work, &local);

    /* The fields point into the cursor's block, so they are copied before it is closed. */
    if (status == SR_OK && match.is_write) {
        pack_author(body, fields[SR_AUDIT_USER], fields[SR_AUDIT_ACTOR]);
        pack_text(body, SR_TAG_VERSION_ON_BEHALF_OF, fields[SR_AUDIT_ON_BEHALF_OF]);
        pack_text(body, SR_TAG_VERSION_PURPOSE, fields[SR_AUDIT_PURPOSE]);
    }
    sr_audit_cursor_close(&cursor);
    /* SR_REJECTED means that the entries have been pruned. SR_LIMIT means that the view's
     * transaction began before the first flush of the audit log created its table. The author is
     * then unknown, which must not fail the listing. */
    if (status == SR_OK || status == SR_REJECTED || status == SR_LIMIT) {
        return SR_OK;
    }
    *err = local;
    /* Corruption is reported to the store, and not only to this client, because it is a fault of
     * this member's database. */
    return sr_store_fail_if_corrupt(view->store, status, err);
}

int sr_author_pack(struct sr_authors *authors, struct sr_view *view, int64_t revision,
                   struct sr_work *work, struct sr_buf *body, struct sr_err *err)
{
    /* The versions of a transaction share a revision, so recent results are cached, even empty
     * ones. No revision is 0, so an unused slot never matches. */
    size_t slot = 0;
    while (slot < SR_AUTHOR_SLOTS && authors->revisions[slot] != revision) {
        slot++;
    }
    if (slot == SR_AUTHOR_SLOTS) {
        slot = authors->lookups++ % SR_AUTHOR_SLOTS;
        authors->revisions[slot] = revision;
        sr_buf_clear(&authors->fields[slot]);
        /* An error leaves an empty result in the slot. That is never used, because the caller then
         * fails its page and closes the cache. */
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
