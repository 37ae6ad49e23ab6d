/* SPDX-License-Identifier: Apache-2.0
 *
 * Single changes to the audit log, in a database and in an export: each is found, at its place.
 * With STRONGROOM_SOAK there are 2,000 of them in either.
 */
#include "storage/mvcc/scrub.h"
#include "tests/unit/storage/audit_commands.h"

#define BLOCKS 80

enum kind { FLIP, CUT, SWAP, DROP, REPLAY, FORK, KINDS };

static struct sr_audit_block blocks[BLOCKS];
static struct sr_buf packed;
static struct sr_buf proof;
static uint64_t seed = 19;

static size_t draw(size_t bound)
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
        for (size_t k = 1 + draw(9); k > 0; k--) {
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
    return sr_audit_sign_checkpoint(fixture->store, 1000, &proof, &err);
}

static int teardown(void **state)
{
    sr_buf_close(&packed);
    sr_buf_close(&proof);
    return commands_teardown(state);
}

static void assert_says(int status, const struct sr_err *err, const char *words)
{
    if (status != SR_CORRUPT || strstr(err->text, words) == NULL) {
        fail_msg("wanted \"%s\", got %d: %s", words, status, err->text);
    }
}

static void assert_found(int status, const struct sr_err *err, uint64_t entry)
{
    char place[40];
    (void)snprintf(place, sizeof(place), "at entry %llu:", (unsigned long long)entry);
    assert_says(status, err, place);
}

static struct sr_bytes copy_of(const void *data, size_t size)
{
    return (struct sr_bytes){memcpy(commands_alloc(size), data, size), size};
}

/* The first round of each kind takes the first block. A swap needs a later one. */
static size_t place_of(unsigned round, enum kind kind)
{
    return round < KINDS ? 0 : draw(BLOCKS - (kind == SWAP));
}

/* Change @rows at @at. Empty: it is gone. The first has none before it, and gets a later one. */
static void harm(struct sr_bytes *rows, enum kind kind, size_t at)
{
    struct sr_bytes row = rows[at];
    if (kind == FLIP) {
        uint8_t *bytes = memcpy(commands_alloc(row.size), row.data, row.size);
        bytes[draw(row.size)] ^= (uint8_t)(1u << draw(8));
        rows[at].data = bytes;
    } else if (kind == CUT) {
        memset(rows + at + 1, 0, (BLOCKS - at - 1) * sizeof(*rows));
        rows[at].size = draw(2) * draw(row.size);
    } else if (kind == SWAP) {
        size_t other = at + 1 + draw(BLOCKS - at - 1);
        rows[at] = rows[other];
        rows[other] = row;
    } else if (kind == DROP) {
        rows[at] = (struct sr_bytes){0};
    } else {
        rows[at] = rows[at > 0 ? draw(at) : 1 + draw(BLOCKS - 1)];
    }
}

static void add_forged(void *draft, const struct sr_audit_entry *entry)
{
    struct sr_audit_entry forged = *entry;
    forged.fields[SR_AUDIT_USER] = sr_bytes_of("somebody else");
    (void)sr_audit_builder_add(draft, &forged);
}

/* Write the chain anew from @at on, with the right hashes. Returns its head. */
static struct sr_audit_link fork_at(struct sr_bytes *rows, size_t at)
{
    struct sr_audit_builder draft = {0};
    struct sr_audit_link head = at > 0 ? blocks[at - 1].end : (struct sr_audit_link){0};
    for (; at < BLOCKS; at++) {
        assert_int_equal(sr_audit_block_each(&blocks[at], add_forged, &draft, NULL), SR_OK);
        struct sr_audit_block block =
            sr_audit_builder_finish(&draft, &head, (uint8_t[SR_AUDIT_SALT_KEY_BYTES]){0});
        rows[at] = copy_of(block.bytes.data, block.bytes.size);
        head = block.end;
    }
    sr_buf_close(&draft.bytes);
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
    FILE *file = fmemopen(NULL, 2 * (packed.size + proof.size), "w+");
    fixture_ok(sr_audit_export_write(file, (struct sr_bytes){document->data, document->size}, err),
               err);
    for (size_t i = 0; i < BLOCKS; i++) {
        assert_true(rows[i].size == 0 || sr_audit_export_write(file, rows[i], err) == SR_OK);
    }
    rewind(file);
    return sr_audit_export_open(file, "export", ret, err);
}

enum witness { ALONE, TRUE_COPY, TRUE_HEAD };

static int verify(const struct sr_buf *document, const struct sr_bytes *rows, enum witness witness,
                  struct sr_err *err)
{
    struct sr_audit_export exports[2] = {0};
    struct sr_bytes true_rows[BLOCKS];
    struct sr_audit_check check = {
        .copies = (struct sr_audit_copy *[]){&exports[0].copy, &exports[1].copy},
        .copy_count = witness == TRUE_COPY ? 2 : 1,
        .anchors = &(struct sr_audit_anchor){.link = blocks[BLOCKS - 1].end},
        .anchor_count = witness == TRUE_HEAD};
    take_rows(true_rows);
    assert_true(witness != TRUE_COPY || open_export(&proof, true_rows, &exports[1], err) == SR_OK);
    int status = open_export(document, rows, &exports[0], err);
    status = status == SR_OK ? sr_audit_verify(&check, err) : status;
    sr_audit_export_close(&exports[0]);
    sr_audit_export_close(&exports[1]);
    return status;
}

/* The same, with a new proof by somebody who can sign. */
static int verify_signed(struct sr_audit_span span, const struct sr_bytes *rows,
                         enum witness witness, struct sr_err *err)
{
    Strongroom__V1__AuditCheckpoint said = STRONGROOM__V1__AUDIT_CHECKPOINT__INIT;
    Strongroom__V1__AuditLink link = STRONGROOM__V1__AUDIT_LINK__INIT;
    struct sr_buf document = {0};
    struct sr_buf mark = {0};
    assert_true(span.base.number == 0 ||
                sr_audit_prune_record_sign(&span.base, fixture_master_key, &mark, err) == SR_OK);
    link.number = span.head.number;
    link.hash = (ProtobufCBinaryData){SR_AUDIT_HASH_BYTES, span.head.hash};
    said.links = (Strongroom__V1__AuditLink *[]){&link};
    said.n_links = 1;
    said.prune_record = (ProtobufCBinaryData){mark.size, mark.data};
    fixture_ok(sr_audit_checkpoint_sign(&said, fixture_master_key, &document, err), err);
    int status = verify(&document, rows, witness, err);
    sr_buf_close(&document);
    sr_buf_close(&mark);
    return status;
}

static void each_change_of_an_export_is_found(void **state)
{
    struct sr_bytes rows[BLOCKS];
    struct sr_err err = {0};
    (void)state;
    take_rows(rows);
    fixture_ok(verify(&proof, rows, TRUE_COPY, &err), &err);
    fixture_ok(verify(&proof, rows, TRUE_HEAD, &err), &err);
    for (unsigned i = 0; i < rounds(); i++) {
        enum kind kind = i % KINDS;
        size_t at = place_of(i, kind);
        take_rows(rows);
        if (kind != FORK) {
            harm(rows, kind, at);
            assert_found(verify(&proof, rows, ALONE, &err), &err, blocks[at].first);
            continue;
        }
        struct sr_audit_span forged = {.head = fork_at(rows, at)};
        assert_says(verify(&proof, rows, ALONE, &err), &err, "forked");
        assert_in_range(blocks[at].first, strtoull(strrchr(err.text, ' '), NULL, 10) + 1,
                        strtoull(strstr(err.text, "entry") + 5, NULL, 10));
        assert_found(verify_signed(forged, rows, TRUE_COPY, &err), &err, blocks[at].first);
        assert_says(verify_signed(forged, rows, TRUE_HEAD, &err), &err, "forked");
    }
    for (unsigned i = 0; i < rounds() / KINDS; i++) {
        size_t at = draw(proof.size);
        proof.data[at] ^= 1;
        assert_says(verify(&proof, rows, ALONE, &err), &err, "in the checkpoint");
        proof.data[at] ^= 1;
    }
}

static void a_signature_does_not_hide_a_cut(void **state)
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
    assert_says(verify_signed(span, rows, ALONE, &err), &err, "no entry records the pruning");
}

/* ---- At rest ---- */

/* Seal @rows with the node's key, harm them unless @kind is FORK, store them, and scrub. */
static int scrub_with(struct sr_store *store, struct sr_bytes *rows, enum kind kind, size_t at,
                      struct sr_err *err)
{
    struct sr_lmdb *lmdb = &store->lmdb;
    uint8_t keys[BLOCKS][8];
    MDB_txn *writing = NULL;
    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, 0, &writing), 0);
    for (size_t i = 0; i < BLOCKS; i++) {
        struct sr_buf sealed = {0};
        sr_put_u64(keys[i], blocks[i].end.number);
        fixture_ok(sr_value_encrypt(lmdb, writing, SR_DOMAIN_AUDIT, (struct sr_bytes){keys[i], 8},
                                    rows[i], &sealed, err),
                   err);
        rows[i] = copy_of(sealed.data, sealed.size);
        sr_buf_close(&sealed);
    }
    if (kind != FORK) {
        harm(rows, kind, at);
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
    uint64_t slice_bytes = draw(2) == 0 ? 1 : 1000000;
    uint64_t bytes = 0;
    int status = SR_AGAIN;
    while (status == SR_AGAIN) {
        status = sr_scrub_step(store, &scrub, slice_bytes, &bytes, err);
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
        size_t at = place_of(i, kind);
        take_rows(rows);
        if (kind != FORK) {
            assert_found(scrub_with(store, rows, kind, at, &err), &err, blocks[at].first);
            continue;
        }
        fixture_ok(scrub_with(store, rows, FORK, 0, &err), &err); /* nothing is changed yet */
        take_rows(rows);
        struct sr_audit_span forged = {.head = fork_at(rows, at)};
        assert_says(scrub_with(store, rows, FORK, 0, &err), &err, "forked");
        /* Whoever has the node's keys can set its head, too. Then another copy shows the place. */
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_change_of_an_export_is_found),
        cmocka_unit_test(a_signature_does_not_hide_a_cut),
        cmocka_unit_test(each_change_at_rest_is_found),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
