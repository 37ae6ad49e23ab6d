/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that each single modification of the audit log, in the database or in an export, is
 * detected at the right entry. With STRONGROOM_SOAK, it tries 2,000 modifications of each.
 */
#include "storage/mvcc/scrub.h"
#include "tests/unit/storage/audit_commands.h"

#define BLOCKS 80

enum kind { FLIP, CUT, SWAP, DROP, REPLAY, FORK, KINDS };

static struct sr_audit_block blocks[BLOCKS];
static struct sr_buf packed;
static struct sr_buf checkpoint;
static uint64_t seed = 19;

static size_t random_below(size_t bound)
{
    return fixture_random(&seed) % bound;
}

static unsigned rounds(void)
{
    const char *soak = getenv("STRONGROOM_SOAK");
    return soak != NULL && soak[0] != 0 ? 2000 : 180;
}

static int setup(void **state)
{
    struct sr_err err = {0};
    commands_setup(state);
    struct fixture *fixture = *state;
    applied(fixture, init_backup(7));
    applied(fixture, audit_on());
    for (size_t i = 1; i < BLOCKS; i++) {
        struct sr_buf batch = {0};
        for (size_t k = 1 + random_below(9); k > 0; k--) {
            batch_add(&batch, del(delete_request(k % 2 ? "person/1" : "person/2", "z")));
        }
        fixture_ok(apply_batch(fixture, &batch, &err), &err);
        sr_buf_close(&batch);
    }
    fixture_flush(fixture);
    packed = audit_blocks(fixture->store, 0);
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    for (size_t i = 0; i < BLOCKS; i++) {
        assert_true(sr_audit_block_read(&reader, &blocks[i]));
    }
    return sr_audit_sign_checkpoint(fixture->store, 1000, &checkpoint, &err);
}

static int teardown(void **state)
{
    sr_buf_close(&packed);
    sr_buf_close(&checkpoint);
    return commands_teardown(state);
}

static void assert_error(int status, const struct sr_err *err, const char *words)
{
    if (status != SR_CORRUPT || strstr(err->text, words) == NULL) {
        fail_msg("wanted \"%s\", got %d: %s", words, status, err->text);
    }
}

static void assert_found(int status, const struct sr_err *err, uint64_t entry)
{
    char position[40];
    (void)snprintf(position, sizeof(position), "at entry %llu:", (unsigned long long)entry);
    assert_error(status, err, position);
}

static struct sr_bytes copy_of(const void *data, size_t size)
{
    return (struct sr_bytes){memcpy(commands_alloc(size), data, size), size};
}

/* The first round of each kind uses the first block. A swap needs a later block to swap with. */
static size_t block_to_change(unsigned round, enum kind kind)
{
    return round < KINDS ? 0 : random_below(BLOCKS - (kind == SWAP));
}

/* Modifies @rows at @at. An empty row is a deleted one. A replay copies an earlier row, or a later
 * one for the first. */
static void tamper(struct sr_bytes *rows, enum kind kind, size_t at)
{
    struct sr_bytes row = rows[at];
    if (kind == FLIP) {
        uint8_t *bytes = memcpy(commands_alloc(row.size), row.data, row.size);
        bytes[random_below(row.size)] ^= (uint8_t)(1u << random_below(8));
        rows[at].data = bytes;
    } else if (kind == CUT) {
        memset(rows + at + 1, 0, (BLOCKS - at - 1) * sizeof(*rows));
        rows[at].size = random_below(2) * random_below(row.size);
    } else if (kind == SWAP) {
        size_t other = at + 1 + random_below(BLOCKS - at - 1);
        rows[at] = rows[other];
        rows[other] = row;
    } else if (kind == DROP) {
        rows[at] = (struct sr_bytes){0};
    } else {
        rows[at] = rows[at > 0 ? random_below(at) : 1 + random_below(BLOCKS - 1)];
    }
}

static void add_forged(void *builder, const struct sr_audit_entry *entry)
{
    struct sr_audit_entry forged = *entry;
    forged.fields[SR_AUDIT_USER] = sr_bytes_of("a forged user");
    (void)sr_audit_builder_add(builder, &forged);
}

/* Rewrites the chain from @at on, with valid hashes. Returns its head. */
static struct sr_audit_link fork_at(struct sr_bytes *rows, size_t at)
{
    struct sr_audit_builder builder = {0};
    struct sr_audit_link head = at > 0 ? blocks[at - 1].end : (struct sr_audit_link){0};
    for (; at < BLOCKS; at++) {
        assert_int_equal(sr_audit_block_each(&blocks[at], add_forged, &builder, NULL), SR_OK);
        struct sr_audit_block block =
            sr_audit_builder_finish(&builder, &head, (uint8_t[SR_AUDIT_SALT_KEY_BYTES]){0});
        rows[at] = copy_of(block.bytes.data, block.bytes.size);
        head = block.end;
    }
    sr_buf_close(&builder.bytes);
    return head;
}

static void take_rows(struct sr_bytes *rows)
{
    for (size_t i = 0; i < BLOCKS; i++) {
        rows[i] = blocks[i].bytes;
    }
}

/* ---- Exports ---- */

static int open_export(const struct sr_buf *document, const struct sr_bytes *rows,
                       struct sr_audit_export *ret, struct sr_err *err)
{
    FILE *file = fmemopen(NULL, 2 * (packed.size + checkpoint.size), "w+");
    fixture_ok(sr_audit_export_write(file, (struct sr_bytes){document->data, document->size}, err),
               err);
    for (size_t i = 0; i < BLOCKS; i++) {
        assert_true(rows[i].size == 0 || sr_audit_export_write(file, rows[i], err) == SR_OK);
    }
    rewind(file);
    return sr_audit_export_open(file, "export", ret, err);
}

enum reference { ALONE, TRUE_COPY, TRUE_HEAD };

static int verify(const struct sr_buf *document, const struct sr_bytes *rows,
                  enum reference reference, struct sr_err *err)
{
    struct sr_audit_export exports[2] = {0};
    struct sr_bytes true_rows[BLOCKS];
    struct sr_audit_check check = {
        .copies = (struct sr_audit_copy *[]){&exports[0].copy, &exports[1].copy},
        .copy_count = reference == TRUE_COPY ? 2 : 1,
        .anchors = &(struct sr_audit_anchor){.link = blocks[BLOCKS - 1].end},
        .anchor_count = reference == TRUE_HEAD};
    take_rows(true_rows);
    assert_true(reference != TRUE_COPY ||
                open_export(&checkpoint, true_rows, &exports[1], err) == SR_OK);
    int status = open_export(document, rows, &exports[0], err);
    status = status == SR_OK ? sr_audit_verify(&check, err) : status;
    sr_audit_export_close(&exports[0]);
    sr_audit_export_close(&exports[1]);
    return status;
}

/* Like verify, but with a new checkpoint from an attacker who has a signing key. */
static int verify_signed(struct sr_audit_span span, const struct sr_bytes *rows,
                         enum reference reference, struct sr_err *err)
{
    Strongroom__V1__AuditCheckpoint body = STRONGROOM__V1__AUDIT_CHECKPOINT__INIT;
    Strongroom__V1__AuditLink link = STRONGROOM__V1__AUDIT_LINK__INIT;
    struct sr_buf document = {0};
    struct sr_buf prune_record = {0};
    assert_true(span.base.number == 0 || sr_audit_prune_record_sign(&span.base, fixture_master_key,
                                                                    &prune_record, err) == SR_OK);
    link.number = span.head.number;
    link.hash = (ProtobufCBinaryData){SR_AUDIT_HASH_BYTES, span.head.hash};
    body.links = (Strongroom__V1__AuditLink *[]){&link};
    body.n_links = 1;
    body.prune_record = (ProtobufCBinaryData){prune_record.size, prune_record.data};
    fixture_ok(sr_audit_checkpoint_sign(&body, fixture_master_key, &document, err), err);
    int status = verify(&document, rows, reference, err);
    sr_buf_close(&document);
    sr_buf_close(&prune_record);
    return status;
}

static void each_change_of_an_export_is_found(void **state)
{
    struct sr_bytes rows[BLOCKS];
    struct sr_err err = {0};
    (void)state;
    take_rows(rows);
    fixture_ok(verify(&checkpoint, rows, TRUE_COPY, &err), &err);
    fixture_ok(verify(&checkpoint, rows, TRUE_HEAD, &err), &err);
    for (unsigned i = 0; i < rounds(); i++) {
        enum kind kind = i % KINDS;
        size_t at = block_to_change(i, kind);
        take_rows(rows);
        if (kind != FORK) {
            tamper(rows, kind, at);
            assert_found(verify(&checkpoint, rows, ALONE, &err), &err, blocks[at].first);
            continue;
        }
        struct sr_audit_span forged = {.head = fork_at(rows, at)};
        assert_error(verify(&checkpoint, rows, ALONE, &err), &err, "forked");
        assert_in_range(blocks[at].first, strtoull(strrchr(err.text, ' '), NULL, 10) + 1,
                        strtoull(strstr(err.text, "entry") + 5, NULL, 10));
        assert_found(verify_signed(forged, rows, TRUE_COPY, &err), &err, blocks[at].first);
        assert_error(verify_signed(forged, rows, TRUE_HEAD, &err), &err, "forked");
    }
    for (unsigned i = 0; i < rounds() / KINDS; i++) {
        size_t at = random_below(checkpoint.size);
        checkpoint.data[at] ^= 1;
        assert_error(verify(&checkpoint, rows, ALONE, &err), &err, "in the checkpoint");
        checkpoint.data[at] ^= 1;
    }
}

static void a_signature_does_not_hide_a_truncation(void **state)
{
    struct sr_bytes rows[BLOCKS];
    struct sr_err err = {0};
    struct sr_audit_span span = {.head = blocks[BLOCKS - 2].end};
    (void)state;
    take_rows(rows);
    assert_found(verify_signed(span, rows, ALONE, &err), &err, blocks[BLOCKS - 1].first);
    rows[BLOCKS - 1].size = 0;
    fixture_ok(verify_signed(span, rows, ALONE, &err), &err);
    assert_found(verify_signed(span, rows, TRUE_HEAD, &err), &err, blocks[BLOCKS - 1].first);
    rows[0].size = 0;
    span.base = blocks[0].end;
    assert_error(verify_signed(span, rows, ALONE, &err), &err, "no entry records the pruning");
}

/* ---- At rest ---- */

/* Encrypts @rows with the node's key, tampers with them unless @kind is FORK, stores them, and
 * scrubs. */
static int scrub_with(struct sr_store *store, struct sr_bytes *rows, enum kind kind, size_t at,
                      struct sr_err *err)
{
    struct sr_lmdb *lmdb = &store->lmdb;
    uint8_t keys[BLOCKS][8];
    MDB_txn *writing = NULL;
    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, 0, &writing), 0);
    for (size_t i = 0; i < BLOCKS; i++) {
        struct sr_buf encrypted = {0};
        sr_put_u64(keys[i], blocks[i].end.number);
        fixture_ok(sr_value_encrypt(lmdb, writing, SR_DOMAIN_AUDIT, (struct sr_bytes){keys[i], 8},
                                    rows[i], &encrypted, err),
                   err);
        rows[i] = copy_of(encrypted.data, encrypted.size);
        sr_buf_close(&encrypted);
    }
    if (kind != FORK) {
        tamper(rows, kind, at);
    }
    assert_int_equal(mdb_drop(writing, lmdb->audit, 0), 0);
    for (size_t i = 0; i < BLOCKS; i++) {
        MDB_val value = sr_lmdb_val(rows[i]);
        assert_true(rows[i].size == 0 ||
                    mdb_put(writing, lmdb->audit, &(MDB_val){8, keys[i]}, &value, 0) == 0);
    }
    assert_int_equal(mdb_txn_commit(writing), 0);
    sr_value_txn_end(lmdb, true);

    struct sr_scrub scrub = {0};
    uint64_t batch_bytes = random_below(2) == 0 ? 1 : 1000000;
    uint64_t bytes = 0;
    int status = SR_AGAIN;
    while (status == SR_AGAIN) {
        status = sr_scrub_step(store, &scrub, batch_bytes, &bytes, err);
    }
    assert_int_equal(atomic_exchange(&store->failed, false), status != SR_OK);
    store->failure.status = SR_OK;
    return status;
}

static void each_change_at_rest_is_found(void **state)
{
    struct sr_store *store = ((struct fixture *)*state)->store;
    struct sr_bytes rows[BLOCKS];
    struct sr_err err = {0};
    assert_int_equal(mdb_env_set_flags(store->lmdb.env, MDB_NOSYNC, 1), 0);
    for (unsigned i = 0; i < rounds(); i++) {
        enum kind kind = i % KINDS;
        size_t at = block_to_change(i, kind);
        take_rows(rows);
        if (kind != FORK) {
            assert_found(scrub_with(store, rows, kind, at, &err), &err, blocks[at].first);
            continue;
        }
        fixture_ok(scrub_with(store, rows, FORK, 0, &err), &err); /* nothing is changed yet */
        take_rows(rows);
        struct sr_audit_span forged = {.head = fork_at(rows, at)};
        assert_error(scrub_with(store, rows, FORK, 0, &err), &err, "forked");
        /* An attacker with the node's keys can also set its head. Then only another copy reveals
         * the fork. */
        store->published.audit = forged;
        struct sr_buf served = audit_blocks(store, 0);
        struct sr_reader reader = sr_reader_of(served.data, served.size);
        for (size_t k = 0; k < BLOCKS; k++) {
            rows[k] = sr_read_bytes(&reader, sr_read_u32(&reader));
        }
        assert_found(verify_signed(forged, rows, TRUE_COPY, &err), &err, blocks[at].first);
        sr_buf_close(&served);
    }
}

static void count_puts(void *count, const struct sr_audit_entry *entry)
{
    *(int *)count += sr_bytes_equal(entry->fields[SR_AUDIT_OPERATION], sr_bytes_of("put"));
}

static void a_field_of_a_later_version_is_no_modification(void **state)
{
    (void)state;
    const size_t first_mask_at = 26;
    const struct sr_audit_entry entry = {.fields[SR_AUDIT_OPERATION] = sr_bytes_of("put")};
    const uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES] = {0};
    struct sr_audit_builder builder = {0};
    struct sr_audit_link head = {0};
    int count = 0;
    (void)sr_audit_builder_add(&builder, &entry);
    builder.bytes.data[first_mask_at] |= 0x80;
    sr_buf_append_text(&builder.bytes, "\005later");
    (void)sr_audit_builder_add(&builder, &entry);
    struct sr_audit_block block = sr_audit_builder_finish(&builder, &head, salt_key);
    assert_int_equal(sr_audit_block_each(&block, count_puts, &count, NULL), SR_OK);
    assert_int_equal(count, 2);
    sr_buf_wipe(&builder.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_change_of_an_export_is_found),
        cmocka_unit_test(a_signature_does_not_hide_a_truncation),
        cmocka_unit_test(each_change_at_rest_is_found),
        cmocka_unit_test(a_field_of_a_later_version_is_no_modification),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
