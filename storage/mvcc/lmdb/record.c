/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks keys, headers and records of the tables idx and log. LMDB has no checksums, so
 * a row is untrusted until decryption has authenticated it.
 *
 * Each version of a key has a header (its metadata) in `idx`, and a record in `log`. The record
 * has the encrypted name, the links of a long name (its leading parts), and one ciphertext of
 * the value, the author, the header, and padding. It is encrypted as a whole, and then split into
 * rows called chunks. A larger row would need consecutive overflow pages, which LMDB is slow to
 * find in a long free list.
 */
#include "storage/mvcc/lmdb/record.h"

#include "base/check.h"
#include "storage/encryption/padding.h"

#define AAD_BYTES (1 + SR_ENCRYPTED_NAME_BYTES_MAX + 12)
/* Padding is this byte and then zeros, as in ISO/IEC 7816-4, so it needs no stored length. */
#define PADDING_START 0x80

/* What LMDB needs for a leaf, and for each chunk in it: a node header, a key, and an offset. */
#define LEAF_HEADER_BYTES    16
#define CHUNK_OVERHEAD_BYTES (8 + SR_LOG_KEY_BYTES + 2)
/* Only the last chunk of a record is smaller. The first one thus has the entire encrypted name,
 * so compaction can read that without joining chunks. */
#define CHUNK_BYTES_MIN 512

_Static_assert(2 + SR_ENCRYPTED_NAME_BYTES_MAX <= CHUNK_BYTES_MIN, "the first chunk has the name");
/* Each link holds more than 400 bytes of a key. */
_Static_assert(SR_KEY_BYTES_MAX / 400 <= UINT8_MAX, "a byte holds the number of a key's links");

int sr_idx_key_parse(const MDB_val *val, struct sr_bytes *ret_encrypted_name, int64_t *ret_revision,
                     struct sr_err *err)
{
    const uint8_t *data = val->mv_data;
    size_t encrypted_name_size = val->mv_size - SR_IDX_SUFFIX_BYTES;
    uint64_t revision;

    if (val->mv_size < SR_NAME_BLOCK_BYTES + SR_IDX_SUFFIX_BYTES ||
        val->mv_size > SR_IDX_KEY_BYTES || encrypted_name_size % SR_NAME_BLOCK_BYTES != 0) {
        return sr_err_set(err, SR_CORRUPT, "index: invalid key size %zu", val->mv_size);
    }
    /* The revision is inverted, so that the newest version of a name sorts first. Revisions are
     * positive and signed. Callers use the others only as positions to seek to. */
    revision = ~sr_get_u64(data + encrypted_name_size);
    if (revision == 0 || revision > INT64_MAX) {
        return sr_err_set(err, SR_CORRUPT, "index: key has an invalid revision");
    }
    *ret_encrypted_name = (struct sr_bytes){data, encrypted_name_size};
    *ret_revision = (int64_t)revision;
    return SR_OK;
}

/* ---- Both tables ---- */

/* Builds the associated data for @table ('i' or 'l'): name, revision, and for the log, sub. This
 * keeps a ciphertext from being moved to another key, revision, or table. The index omits sub,
 * because its reader learns that only from the decrypted header. Links are omitted, because each
 * part of a long name contains a hash of the link before it, so an authentic last part
 * authenticates them all. */
static struct sr_bytes aad_of(uint8_t out[AAD_BYTES], uint8_t table, struct sr_bytes encrypted_name,
                              const struct sr_version *version)
{
    sr_check(encrypted_name.size <= (size_t)SR_ENCRYPTED_NAME_BYTES_MAX);
    out[0] = table;
    memcpy(out + 1, encrypted_name.data, encrypted_name.size);
    sr_put_u64(out + 1 + encrypted_name.size, (uint64_t)version->mod_revision);
    sr_put_u32(out + 1 + encrypted_name.size + 8, version->sub);
    return (struct sr_bytes){out, 1 + encrypted_name.size + (table == 'l' ? 12 : 8)};
}

/* ---- The index ---- */

int sr_header_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes encrypted_name,
                      const struct sr_version *version, struct sr_buf *out, struct sr_err *err)
{
    uint8_t aad[AAD_BYTES];
    uint8_t header[SR_ANY_HEADER_BYTES];
    struct sr_bytes plain = {header, sr_header_pack_index(header, version)};

    sr_buf_clear(out);
    return sr_value_encrypt(lmdb, txn, SR_DOMAIN_HEADER, aad_of(aad, 'i', encrypted_name, version),
                            plain, out, err);
}

int sr_header_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes encrypted_name,
                      int64_t revision, const MDB_val *encrypted, struct sr_version *ret_version,
                      struct sr_err *err)
{
    uint8_t aad[AAD_BYTES];
    uint8_t header[SR_ANY_HEADER_BYTES];
    struct sr_bytes plain = {header, encrypted->mv_size - SR_ENCRYPTED_OVERHEAD_BYTES};

    if (plain.size > sizeof(header)) { /* also catches underflow */
        return sr_err_set(err, SR_CORRUPT, "revision %lld: invalid header size %zu",
                          (long long)revision, encrypted->mv_size);
    }
    *ret_version = (struct sr_version){.mod_revision = revision};
    SR_TRY_PREFIX(sr_value_decrypt(decryptor, txn, SR_DOMAIN_HEADER,
                                   aad_of(aad, 'i', encrypted_name, ret_version),
                                   (struct sr_bytes){encrypted->mv_data, encrypted->mv_size},
                                   header, err),
                  err, "header of revision %lld", (long long)revision);
    return sr_header_unpack_index(plain, ret_version, err);
}

int sr_idx_entry_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, MDB_val key,
                         MDB_val encrypted, struct sr_version *ret_version, struct sr_err *err)
{
    struct sr_bytes name = {key.mv_data, 0};
    int64_t revision = 0;
    SR_TRY(sr_idx_key_parse(&key, &name, &revision, err));
    return sr_header_decrypt(decryptor, txn, name, revision, &encrypted, ret_version, err);
}

/* ---- The log ---- */

int sr_record_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes key,
                      const struct sr_version *version, struct sr_buf *value, struct sr_buf *out,
                      struct sr_err *err)
{
    uint8_t aad[AAD_BYTES];
    uint8_t header[SR_ANY_HEADER_BYTES];
    uint8_t bytes[SR_ENCRYPTED_NAME_BYTES_MAX];
    struct sr_buf links = {0};
    struct sr_bytes name = {bytes, sr_name_encrypt_links(lmdb->codec, key, &links, bytes)};

    /* The header follows the value, so that a reader can decrypt into its result and cut off the
     * rest. The padding hides the exact size, which would give away a short value. */
    sr_buf_append(value, header, sr_header_pack_record(header, version));
    sr_buf_append_u8(value, PADDING_START);
    size_t zeros = sr_padded_size(value->size) - value->size;
    memset(sr_buf_extend(value, zeros), 0, zeros);
    sr_buf_clear(out);
    sr_buf_append_u8(out, (uint8_t)(name.size / SR_NAME_BLOCK_BYTES));
    sr_buf_append(out, name.data, name.size);
    /* The encrypted name is only the last part of a long key. A reader of the log needs the links
     * to recover the whole key without the index. */
    if (links.size > 0) {
        out->data[0] |= SR_LINKS_BIT;
        sr_buf_append_u8(out, (uint8_t)(links.size / SR_LINK_BYTES));
        sr_buf_append(out, links.data, links.size);
        sr_buf_close(&links);
    }
    return sr_value_encrypt(lmdb, txn, SR_DOMAIN_RECORD, aad_of(aad, 'l', name, version),
                            sr_buf_bytes(value), out, err);
}

static size_t leaves_of(MDB_cursor *cursor)
{
    MDB_stat stat = {0};

    (void)mdb_stat(mdb_cursor_txn(cursor), mdb_cursor_dbi(cursor), &stat);
    return stat.ms_leaf_pages;
}

/* LMDB never revisits a leaf when it appends, so a chunk that does not fit into the last one is
 * shortened to fill it. The estimate of the free space can be wrong after a restart, an abort, or a
 * compaction. That only wastes space until the next leaf, because readers do not depend on where a
 * record is cut. */
int sr_record_append(struct sr_lmdb *lmdb, MDB_cursor *cursor, const struct sr_version *version,
                     struct sr_bytes record, struct sr_err *err)
{
    uint8_t bytes[SR_LOG_KEY_BYTES];
    size_t size;

    for (size_t at = 0, chunk = 0; at < record.size; at += size, chunk++) {
        size_t space = lmdb->log_free_bytes;
        size = record.size - at < SR_RECORD_CHUNK_BYTES ? record.size - at : SR_RECORD_CHUNK_BYTES;
        if (size + CHUNK_OVERHEAD_BYTES > space &&
            space >= CHUNK_BYTES_MIN + CHUNK_OVERHEAD_BYTES) {
            size = space - CHUNK_OVERHEAD_BYTES;
        }
        MDB_val key = {sizeof(bytes), bytes};
        MDB_val data = sr_lmdb_val((struct sr_bytes){record.data + at, size});
        /* LMDB does not report the free space of a leaf, but a higher count shows that it began
         * a new one. */
        size_t leaves = leaves_of(cursor);
        /* The chunk number suffices for 32 MiB, far more than a request can have. With MDB_APPEND,
         * LMDB starts a new leaf instead of splitting the last one, and rejects a key that is out
         * of order. */
        sr_log_key_pack(bytes, version->mod_revision, version->sub, (uint16_t)chunk);
        int status = mdb_cursor_put(cursor, &key, &data, MDB_APPEND);
        if (status != 0) {
            return sr_lmdb_failed(status, "write log", err);
        }
        /* LMDB pads each node to an even size. */
        size_t used = CHUNK_OVERHEAD_BYTES + size + size % 2;
        space = leaves_of(cursor) > leaves ? lmdb->page_bytes - LEAF_HEADER_BYTES : space;
        lmdb->log_free_bytes = space > used ? space - used : 0;
    }
    return SR_OK;
}

/* Reads the fields before a record's links, which are all in its first chunk. Returns the size of
 * the links. */
static size_t read_head(struct sr_reader *reader, struct sr_bytes *ret_encrypted_name)
{
    uint8_t first = sr_read_u8(reader);
    size_t size = (size_t)(first & ~SR_LINKS_BIT) * SR_NAME_BLOCK_BYTES;

    *ret_encrypted_name = sr_read_bytes(reader, size);
    size_t links = (first & SR_LINKS_BIT) != 0 ? sr_read_u8(reader) : 0;
    /* These bytes are not authenticated yet. A longer name would fail the assertion in aad_of. */
    if (size > SR_ENCRYPTED_NAME_BYTES_MAX || (links == 0 && (first & SR_LINKS_BIT) != 0)) {
        reader->failed = true;
    }
    return links * SR_LINK_BYTES;
}

static int invalid_record(int64_t revision, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "revision %lld: invalid record", (long long)revision);
}

bool sr_record_name(const MDB_val *first, struct sr_bytes *ret_encrypted_name)
{
    struct sr_reader reader = sr_reader_of(first->mv_data, first->mv_size);

    (void)read_head(&reader, ret_encrypted_name);
    return !reader.failed;
}

/* Compaction needs the links to recover a long name and to delete their index rows. This reads only
 * the chunks that have links, and does not decrypt the value. */
int sr_record_links(MDB_cursor *cursor, const struct sr_version *version, struct sr_buf *links,
                    struct sr_err *err)
{
    size_t size = 0;

    sr_buf_clear(links);
    for (size_t chunk = 0; chunk == 0 || links->size < size; chunk++) {
        MDB_val data;
        struct sr_bytes name;
        SR_TRY(sr_record_find_chunk(cursor, version, chunk, &data, err));
        struct sr_reader reader = sr_reader_of(data.mv_data, data.mv_size);
        size = chunk == 0 ? read_head(&reader, &name) : size;
        if (reader.failed || data.mv_size == 0) {
            return invalid_record(version->mod_revision, err);
        }
        sr_buf_append(links, reader.data + reader.offset, sr_reader_left(&reader));
    }
    /* The last chunk that was read may continue with the value. */
    links->size = size;
    return SR_OK;
}

int sr_record_split(const MDB_val *stored, int64_t revision, struct sr_record *ret,
                    struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(stored->mv_data, stored->mv_size);

    ret->links = sr_read_bytes(&reader, read_head(&reader, &ret->encrypted_name));
    ret->encrypted = sr_read_bytes(&reader, reader.size - reader.offset);
    return reader.failed || ret->encrypted.size < SR_ENCRYPTED_OVERHEAD_BYTES
               ? invalid_record(revision, err)
               : SR_OK;
}

int sr_record_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, const struct sr_record *record,
                      struct sr_version *version, struct sr_buf *value, struct sr_err *err)
{
    uint8_t aad[AAD_BYTES];
    size_t before = value->size;
    size_t size = record->encrypted.size - SR_ENCRYPTED_OVERHEAD_BYTES;
    uint8_t *plain = sr_buf_extend(value, size);
    int status = sr_value_decrypt(decryptor, txn, SR_DOMAIN_RECORD,
                                  aad_of(aad, 'l', record->encrypted_name, version),
                                  record->encrypted, plain, err);

    /* The caller sees none of these bytes until they are authenticated and parsed. */
    value->size = before;
    SR_TRY_PREFIX(status, err, "record of revision %lld", (long long)version->mod_revision);
    while (size > 0 && plain[size - 1] == 0) {
        size--;
    }
    /* Invalid padding yields the size 0, which the parser of the header rejects. */
    size = size > 0 && plain[size - 1] == PADDING_START ? size - 1 : 0;
    status = sr_header_unpack_record((struct sr_bytes){plain, size}, version, err);
    value->size += status == SR_OK ? version->value_size + version->author_size : 0;
    return status;
}

/* A record does not store its size, so this must mirror the layout in sr_record_encrypt. Only the
 * number of links comes from @first, because the index lacks it. It is not validated here; a read
 * with a wrong size fails the checks of its chunks or its authentication. */
size_t sr_record_bytes(const MDB_val *first, size_t encrypted_name_size,
                       const struct sr_version *version)
{
    uint8_t header[SR_ANY_HEADER_BYTES];
    struct sr_reader reader = sr_reader_of(first->mv_data, first->mv_size);
    struct sr_bytes name;
    size_t links = read_head(&reader, &name);

    return 1 + encrypted_name_size + (links > 0) + links + SR_ENCRYPTED_OVERHEAD_BYTES +
           sr_padded_size(version->value_size + version->author_size +
                          sr_header_pack_record(header, version) + 1);
}

int sr_record_find_chunk(MDB_cursor *cursor, const struct sr_version *version, size_t chunk,
                         MDB_val *ret, struct sr_err *err)
{
    uint8_t bytes[SR_LOG_KEY_BYTES];
    MDB_val key = {sizeof(bytes), bytes};

    sr_log_key_pack(bytes, version->mod_revision, version->sub, (uint16_t)chunk);
    int status = mdb_cursor_get(cursor, &key, ret, MDB_SET_KEY);
    if (status == MDB_NOTFOUND) {
        return sr_err_set(err, SR_CORRUPT, "revision %lld: record chunk %zu is missing",
                          (long long)version->mod_revision, chunk);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "read log", err);
}

/* Whether that chunk is the entry after @cursor, as it is for keys that were written in order. */
static bool is_next(MDB_cursor *cursor, const struct sr_version *version, size_t chunk,
                    MDB_val *ret)
{
    uint8_t bytes[SR_LOG_KEY_BYTES];
    MDB_val key;

    sr_log_key_pack(bytes, version->mod_revision, version->sub, (uint16_t)chunk);
    return mdb_cursor_get(cursor, &key, ret, MDB_NEXT) == 0 && key.mv_size == sizeof(bytes) &&
           memcmp(key.mv_data, bytes, sizeof(bytes)) == 0;
}

/* Joins the chunks of a record. A single chunk is used in place, which saves a copy. */
static int join_chunks(struct sr_decryptor *decryptor, MDB_cursor *cursor,
                       size_t encrypted_name_size, const struct sr_version *version,
                       struct sr_buf *scratch, MDB_val *ret, struct sr_err *err)
{
    size_t size = 0;

    sr_buf_clear(scratch);
    for (size_t chunk = 0; chunk == 0 || scratch->size < size; chunk++) {
        /* A step is cheaper than a search, but for a random get, it could read an unrelated
         * page. */
        bool may_be_next = chunk > 0 || sr_read_ahead_is_sequential(&decryptor->log_ahead);
        if (!may_be_next || !is_next(cursor, version, chunk, ret)) {
            SR_TRY(sr_record_find_chunk(cursor, version, chunk, ret, err));
        }
        sr_read_ahead(&decryptor->log_ahead, ret->mv_data, decryptor->lmdb->page_bytes);
        size = chunk == 0 ? sr_record_bytes(ret, encrypted_name_size, version) : size;
        size_t left = size - scratch->size;
        /* This leaf has not been checked, so the size may be corrupt. Accept only what
         * sr_record_append can have written, before any bytes are copied. */
        if (ret->mv_size > left || ret->mv_size > SR_RECORD_CHUNK_BYTES ||
            (ret->mv_size < left && ret->mv_size < CHUNK_BYTES_MIN)) {
            return sr_err_set(err, SR_CORRUPT,
                              "revision %lld: record chunk %zu has %zu bytes, with %zu left",
                              (long long)version->mod_revision, chunk, ret->mv_size, left);
        }
        if (ret->mv_size == size) {
            return SR_OK;
        }
        sr_buf_append(scratch, ret->mv_data, ret->mv_size);
    }
    *ret = (MDB_val){size, scratch->data};
    return SR_OK;
}

/* The revision and sub are not compared, because the decryption has authenticated them. */
static bool headers_agree(const struct sr_version *a, const struct sr_version *b)
{
    return a->create_revision == b->create_revision && a->version == b->version &&
           a->lease == b->lease && a->time_ms == b->time_ms && a->value_size == b->value_size &&
           a->tombstone == b->tombstone && a->encrypted == b->encrypted &&
           a->plain_size == b->plain_size && a->author_size == b->author_size &&
           a->origin_ms == b->origin_ms;
}

int sr_record_read(struct sr_decryptor *decryptor, MDB_cursor *cursor,
                   struct sr_bytes encrypted_name, const struct sr_version *version,
                   struct sr_buf *scratch, struct sr_buf *value, struct sr_err *err)
{
    long long revision = version->mod_revision;
    struct sr_version found = *version;
    struct sr_record record = {0};
    MDB_val stored;
    SR_TRY(join_chunks(decryptor, cursor, encrypted_name.size, version, scratch, &stored, err));
    SR_TRY(sr_record_split(&stored, revision, &record, err));
    /* Decryption authenticates the name in the record itself, so it would also succeed for the
     * record of another key. */
    if (!sr_bytes_equal(record.encrypted_name, encrypted_name)) {
        return sr_err_set(err, SR_CORRUPT, "revision %lld: record belongs to a different key",
                          revision);
    }
    SR_TRY(sr_record_decrypt(decryptor, mdb_cursor_txn(cursor), &record, &found, value, err));
    /* The caller combines the index's header with this value, so the two must describe the same
     * version. */
    if (!headers_agree(&found, version)) {
        value->size -= found.value_size + found.author_size;
        return sr_err_set(err, SR_CORRUPT, "record of revision %lld: index and log differ",
                          revision);
    }
    return SR_OK;
}
