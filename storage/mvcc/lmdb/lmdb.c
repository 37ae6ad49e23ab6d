/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the LMDB environment, establishing trust in this order:
 *
 *    1. "format" is unencrypted. It names the file's owner and the data key of the key names.
 *    2. "check" is encrypted. It proves that the keyring is correct and "format" is unchanged.
 *    3. Only then is the index opened, because its order depends on the key.
 *
 * Both are values of the table `meta`. Key names are stored encrypted, and the index's
 * comparator decrypts them. With a wrong key, it would order them inconsistently and silently
 * corrupt the tree. Before any of this, our own reader checks the file's pages, because LMDB can
 * crash on a corrupt one.
 */
#include "storage/mvcc/lmdb/lmdb.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"
#include "base/file.h"
#include "base/log.h"
#include "base/secret.h"
#include "proto/file_names.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/lmdb/pages.h"

/* LMDB allocates this many handles in advance, and fails to open a further table. Eleven are in
 * use. */
#define TABLES_MAX 16
/* The map only reserves address space. It is sized once, because resizing would unmap it under
 * active readers. Sanitizers need much of the address space themselves. A write beyond the map
 * fails with SR_NO_SPACE. */
#define MAP_BYTES      ((size_t)1 << 43)
#define MAP_BYTES_ASAN ((size_t)1 << 34)
#define MAP_BYTES_MIN  ((size_t)1 << 31)
#define READERS_MAX    (SR_VIEWS_MAX + 10) /* the others: writer view, opening, scrub, purge */

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define MAP_BYTES_DEFAULT MAP_BYTES_ASAN
#else
#define MAP_BYTES_DEFAULT MAP_BYTES
#endif

_Static_assert(MDB_VERSION_MAJOR == 0 && MDB_VERSION_MINOR == 9,
               "Strongroom needs LMDB 0.9: pages.h reads its file format");

/* LMDB passes no context to a comparator, and one process may have several stores. */
static _Thread_local const struct sr_name_cipher *thread_codec;

void sr_lmdb_enter(const struct sr_lmdb *lmdb)
{
    thread_codec = lmdb->codec;
}

/* Prefetches a page, so that a binary search does not stall on memory at each step. LMDB has no
 * hook for entering a page, so the comparator detects it. In a search, its second argument is the
 * key in the page. */
static void prefetch_page(const uint8_t *inside)
{
    static _Thread_local uintptr_t last;

    if ((uintptr_t)inside / SR_PREFETCH_BYTES != last) {
        last = (uintptr_t)inside / SR_PREFETCH_BYTES;
        sr_prefetch_page(inside - (uintptr_t)inside % SR_PREFETCH_BYTES);
    }
}

static int idx_compare(const MDB_val *a, const MDB_val *b)
{
    prefetch_page(b->mv_data);
    sr_check(thread_codec != NULL); /* sr_lmdb_enter was not called */
    return sr_name_compare(thread_codec, a->mv_data, a->mv_size, b->mv_data, b->mv_size);
}

/* Compares bytewise, like LMDB's default. It exists to prefetch the page, and to decide most
 * comparisons by the leading revision alone. */
static int log_compare(const MDB_val *a, const MDB_val *b)
{
    prefetch_page(b->mv_data);
    if (a->mv_size >= 8 && b->mv_size >= 8 && sr_get_u64(a->mv_data) != sr_get_u64(b->mv_data)) {
        return sr_get_u64(a->mv_data) < sr_get_u64(b->mv_data) ? -1 : 1;
    }
    return sr_bytes_compare((struct sr_bytes){a->mv_data, a->mv_size},
                            (struct sr_bytes){b->mv_data, b->mv_size});
}

int sr_lmdb_failed(int code, const char *what, struct sr_err *err)
{
    sr_check(code != 0);
    switch (code) {
    case MDB_MAP_FULL:
        return sr_err_set(err, SR_NO_SPACE, "%s: %s", what, mdb_strerror(code));
    case MDB_PANIC:
        /* LMDB rejects all transactions once the write of a meta page has failed. Any cause but a
         * shortage, such as a full disk, has already failed the store, so this error is marked as a
         * shortage. The node then restarts, and does not treat the disk as faulty. */
        (void)sr_err_set(err, SR_IO, "%s: %s", what, mdb_strerror(code));
        if (err != NULL) {
            err->is_shortage = true;
        }
        return SR_IO;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    /* Only a corrupt tree is deep enough to overflow the page stack of a cursor. */
    case MDB_CURSOR_FULL:
    /* Callers handle the next two where they are expected. Here, the tables contradict the
     * state. */
    case MDB_KEYEXIST:
    case MDB_NOTFOUND:
    case MDB_INCOMPATIBLE:
        return sr_err_set(err, SR_CORRUPT, "%s: %s", what, mdb_strerror(code));
    case MDB_VERSION_MISMATCH:
        return sr_err_set(err, SR_FORMAT, "%s: %s", what, mdb_strerror(code));
    /* A slot becomes free when another reader ends, and this status does not fail the store. */
    case MDB_READERS_FULL:
        return sr_err_set(err, SR_LIMIT, "%s: %s", what, mdb_strerror(code));
    default:
        /* LMDB's own codes are negative. The remaining ones indicate API misuse. */
        return code < 0 ? sr_err_set(err, SR_INTERNAL, "%s: %s", what, mdb_strerror(code))
                        : sr_err_errno(err, SR_IO, code, "%s", what);
    }
}

/* Opens the tables that every database has and whose order needs no key. @flags is MDB_CREATE only
 * for a new database, so that a lost table is an error and is not replaced by an empty one. */
static int open_tables(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err)
{
    int status = mdb_dbi_open(txn, "meta", flags, &lmdb->meta);

    if (status == 0) {
        status = mdb_dbi_open(txn, "epoch", flags, &lmdb->epoch);
    }
    if (status == 0) {
        status = mdb_dbi_open(txn, "log", flags, &lmdb->log);
    }
    if (status == 0) {
        status = mdb_set_compare(txn, lmdb->log, log_compare);
    }
    if (status == 0) {
        status = mdb_dbi_open(txn, "request", flags, &lmdb->request);
    }
    if (status == 0) {
        status = mdb_dbi_open(txn, "control", flags, &lmdb->control);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "open tables", err);
}

int sr_audit_table_open(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err)
{
    int code = mdb_dbi_open(txn, "audit", flags, &lmdb->audit);
    code = code == 0 ? mdb_dbi_open(txn, "audit_index", flags, &lmdb->audit_index) : code;
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "open the audit log", err);
}

int sr_lmdb_open_leases(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err)
{
    int status = mdb_dbi_open(txn, "lease", flags, &lmdb->lease);

    if (status == 0) {
        status = mdb_dbi_open(txn, "attached", flags, &lmdb->attached);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "open lease tables", err);
}

/* The name cipher must exist, because LMDB compares names from here on. */
static int open_idx(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err)
{
    sr_check(lmdb->codec != NULL);
    int status = mdb_dbi_open(txn, "idx", flags, &lmdb->idx);

    if (status == 0) {
        status = mdb_set_compare(txn, lmdb->idx, idx_compare);
    }
    if (status == 0) {
        status = mdb_dbi_open(txn, "entries", flags, &lmdb->entries);
    }
    if (status == 0) {
        status = mdb_set_compare(txn, lmdb->entries, idx_compare);
    }
    sr_lmdb_enter(lmdb);
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "open index", err);
}

/* Opens the tables, or creates them if @empty. */
static int open_content(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                        bool empty, struct sr_err *err)
{
    unsigned flags = empty ? MDB_CREATE : 0;
    uint32_t features = 0;
    uint32_t data_key_id = 0;
    SR_TRY(open_tables(lmdb, txn, flags, err));
    SR_TRY(empty ? sr_lmdb_format_write(lmdb, txn, options, &data_key_id, err)
                 : sr_lmdb_format_check(lmdb, txn, options, &features, &data_key_id, err));
    /* The tables of the audit log and of leases are created on first use. The flags are
     * authenticated, so a table that has been removed causes an error, and is not mistaken for one
     * that was never created. */
    if ((features & SR_STORE_AUDIT) != 0) {
        SR_TRY(sr_audit_table_open(lmdb, txn, 0, err));
        atomic_store(&lmdb->has_audit, true);
    }
    if ((features & SR_STORE_LEASES) != 0) {
        SR_TRY(sr_lmdb_open_leases(lmdb, txn, 0, err));
        atomic_store(&lmdb->has_leases, true);
    }
    lmdb->names_data_key_id = data_key_id;
    int status = sr_name_cipher_new(options->keyring, data_key_id, &lmdb->codec, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_KEY,
                          "the data key that encrypts key names is not in the keyring");
    }
    SR_TRY(status);
    return open_idx(lmdb, txn, flags, err);
}

/* LMDB syncs its file but not the containing directory. A power failure could then lose a new
 * database entirely. */
static int sync_dir(const char *dir, struct sr_err *err)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status = SR_OK;

    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", dir);
    }
    if (fsync(fd) != 0) {
        status = sr_err_errno(err, SR_IO, errno, "sync %s", dir);
    }
    (void)close(fd);
    return status;
}

/* Opens the environment with an in-memory lock file. Every reader writes to the mapped lock file,
 * so on an unresponsive disk each new reader would block. No other process needs the file:
 * exclusive use of the data directory is enforced elsewhere. */
static int open_locked(const struct sr_store_options *options, struct sr_lmdb *lmdb)
{
    const char *lock = SR_PATH(options->dir, SR_FILE_DATABASE_LOCK);
    char memory[32];
    int fd = memfd_create("lock.mdb", MFD_CLOEXEC);
    int status = 0;

    if (fd < 0) {
        return errno;
    }
    /* LMDB opens its lock file by a fixed name, so a temporary symbolic link redirects it. */
    (void)snprintf(memory, sizeof(memory), "/proc/self/fd/%d", fd);
    /* A crash may have left an earlier link, which would make symlink fail. */
    if ((unlink(lock) != 0 && errno != ENOENT) || symlink(memory, lock) != 0) {
        status = errno;
    } else {
        /* MDB_NOTLS lets a thread have several read transactions, and lets views move between
         * threads. Without MDB_NORDAHEAD, each uncached get would read many pages that it does
         * not need. */
        status = mdb_env_open(lmdb->env, options->dir, MDB_NOTLS | MDB_NORDAHEAD, 0600);
        (void)unlink(lock);
    }
    (void)close(fd); /* LMDB has opened its own */
    return status;
}

/* Returns LMDB's status. */
static int map_env(const struct sr_store_options *options, size_t map_bytes, struct sr_lmdb *lmdb)
{
    int status = mdb_env_create(&lmdb->env);

    if (status == 0) {
        status = mdb_env_set_mapsize(lmdb->env, map_bytes);
    }
    if (status == 0) {
        status = mdb_env_set_maxdbs(lmdb->env, TABLES_MAX);
    }
    if (status == 0) {
        status = mdb_env_set_maxreaders(lmdb->env, READERS_MAX);
    }
    if (status == 0) {
        /* A read-only open checks the files of a stopped node, and must not change its directory.
         * With MDB_NOLOCK, LMDB creates no lock file. It then does not track readers, which is safe
         * only while no process writes the file. */
        status = options->is_read_only
                     ? mdb_env_open(lmdb->env, options->dir,
                                    MDB_RDONLY | MDB_NOLOCK | MDB_NOTLS | MDB_NORDAHEAD, 0600)
                     : open_locked(options, lmdb);
    }
    return status;
}

static int open_env(const struct sr_store_options *options, struct sr_lmdb *lmdb,
                    struct sr_err *err)
{
    size_t map_bytes = options->map_bytes != 0 ? options->map_bytes : MAP_BYTES_DEFAULT;
    int status = map_env(options, map_bytes, lmdb);

    /* The default exceeds the address space of some arm64 kernels, and of `ulimit -v`. A size that
     * the caller has chosen is not reduced. LMDB requires a new handle after a failed open. */
    while (status == ENOMEM && options->map_bytes == 0 && map_bytes > MAP_BYTES_MIN) {
        mdb_env_close(lmdb->env);
        lmdb->env = NULL;
        map_bytes /= 8;
        status = map_env(options, map_bytes, lmdb);
        if (status == 0) {
            sr_log(SR_LOG_WARN, "store", "the address space limits the size of the database",
                   "max_db_bytes=%zu", map_bytes);
        }
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "open database", err);
    }
    /* Our longest key, an encrypted name and its revision of 8 bytes, must fit. Every build of LMDB
     * allows 511 bytes, except custom ones. */
    if (mdb_env_get_maxkeysize(lmdb->env) < SR_ENCRYPTED_NAME_BYTES_MAX + 8) {
        return sr_err_set(err, SR_INTERNAL, "this LMDB build limits keys to %d bytes",
                          mdb_env_get_maxkeysize(lmdb->env));
    }
    return SR_OK;
}

/* Whether nothing was ever committed to the file, which then has no tables. The mere existence of
 * the file proves nothing, because a crash can precede the first commit. */
static int is_empty(struct sr_lmdb *lmdb, bool must_exist, bool *ret, struct sr_err *err)
{
    MDB_stat stat;
    int status = mdb_env_stat(lmdb->env, &stat);

    if (status != 0) {
        return sr_lmdb_failed(status, "open database", err);
    }
    lmdb->page_bytes = stat.ms_psize;
    *ret = stat.ms_entries == 0;
    /* A member that has lost its data must not start as if it were new. */
    return *ret && must_exist ? sr_err_set(err, SR_CORRUPT, "the database is unexpectedly empty")
                              : SR_OK;
}

static int check_pages(const struct sr_store_options *options, bool *ret_fully_checked,
                       struct sr_err *err)
{
    int major = 0;
    int minor = 0;

    /* The shared library may differ from the header that the static assertion has checked. */
    (void)mdb_version(&major, &minor, NULL);
    if (major != MDB_VERSION_MAJOR || minor != MDB_VERSION_MINOR) {
        return sr_err_set(err, SR_FORMAT,
                          "LMDB %d.%d is not supported: its file format is not that of LMDB 0.9",
                          major, minor);
    }
    const char *path = SR_PATH(options->dir, SR_FILE_DATABASE);
    return sr_pages_check_start(path, options->check_bytes_max, ret_fully_checked, err);
}

int sr_lmdb_open(const struct sr_store_options *options, struct sr_bytes initial,
                 struct sr_lmdb *ret, struct sr_err *err)
{
    SR_AUTO(sr_lmdb_close) struct sr_lmdb lmdb = {.keyring = options->keyring};
    SR_AUTO_PTR(mdb_txn_abort) MDB_txn *txn = NULL;
    bool empty = false;
    SR_TRY(check_pages(options, &lmdb.fully_checked, err));
    SR_TRY(open_env(options, &lmdb, err));
    SR_TRY(is_empty(&lmdb, options->must_exist, &empty, err));
    int code = mdb_txn_begin(lmdb.env, NULL, empty ? 0 : MDB_RDONLY, &txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "open database", err);
    }
    if (empty) {
        /* This key comes first, because each row of `meta` is hashed with it into the table's
         * digest. An existing database has the key in its value "state", which the caller loads. */
        sr_random_bytes(lmdb.digests.key, sizeof(lmdb.digests.key));
    }
    SR_TRY(open_content(&lmdb, txn, options, empty, err));
    if (empty) {
        SR_TRY(sr_meta_put_state(&lmdb, txn, initial, err));
    }
    /* A read-only transaction is committed too, because an abort would close the table handles. */
    code = mdb_txn_commit(SR_TAKE(txn));
    if (code != 0) {
        return sr_lmdb_failed(code, "create database", err);
    }
    /* Creating the database has stored the salt of this process's encryption key. This records that
     * the salt is committed, so that the next transaction does not store it again. */
    sr_value_txn_end(&lmdb, true);
    if (empty) {
        SR_TRY(sync_dir(options->dir, err));
    }
    *ret = SR_TAKE(lmdb);
    return SR_OK;
}

void sr_lmdb_close(struct sr_lmdb *lmdb)
{
    if (lmdb->env != NULL) {
        mdb_env_close(lmdb->env);
    }
    /* The cipher is freed below. A later comparison on this thread without sr_lmdb_enter then fails
     * the assertion, instead of reading freed memory. */
    if (thread_codec == lmdb->codec) {
        thread_codec = NULL;
    }
    sr_name_cipher_free(lmdb->codec);
    sr_aead_free(lmdb->session.aead);
    memset(lmdb, 0, sizeof(*lmdb));
}
