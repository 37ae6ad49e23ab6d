/* SPDX-License-Identifier: Apache-2.0
 *
 * Wraps the functions that can be made to fail. A failed call has no effect.
 */
#include "tests/unit/storage/faults/inject.h"

#include <errno.h>
#include <lmdb.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/types.h>

#include "storage/encryption/aead.h"

static _Atomic enum fault armed;
static atomic_long calls_left;
static const char *_Atomic failed_function = "none";

void fault_arm(enum fault fault, unsigned nth)
{
    calls_left = nth;
    armed = fault;
}

bool fault_disarm(void)
{
    armed = 0;
    return calls_left <= 0;
}

unsigned fault_after(unsigned nth)
{
    const char *soak = getenv("STRONGROOM_SOAK");
    return nth + 1 + (soak != NULL && soak[0] != '\0' ? 0 : nth / 32);
}

const char *fault_function(void)
{
    return failed_function;
}

enum access { READS, DECRYPTS, WRITES };

static bool applies_to(enum fault fault, enum access access)
{
    return fault == FAULT_DISK || access == (fault == FAULT_READ ? READS : WRITES);
}

/* Returns whether this call must fail, and then sets errno. */
static bool fails(enum access access, const char *function)
{
    enum fault fault = armed;
    if (fault == 0 || !applies_to(fault, access) || --calls_left != 0) {
        return false;
    }
    failed_function = function;
    errno = fault == FAULT_FULL ? ENOSPC : EIO;
    return true;
}

#define WRAP(access, type, name, parameters, arguments, failure)                                   \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters                                                                  \
    {                                                                                              \
        return fails(access, #name) ? (failure) : __real_##name arguments;                         \
    }

/* clang-format off */
WRAP(READS, int, mdb_txn_begin, (MDB_env *env, MDB_txn *parent, unsigned flags, MDB_txn **ret),
     (env, parent, flags, ret), errno)
WRAP(READS, int, mdb_txn_renew, (MDB_txn *txn), (txn), errno)
WRAP(READS, int, mdb_dbi_open, (MDB_txn *txn, const char *name, unsigned flags, MDB_dbi *ret),
     (txn, name, flags, ret), errno)
WRAP(READS, int, mdb_cursor_open, (MDB_txn *txn, MDB_dbi dbi, MDB_cursor **ret),
     (txn, dbi, ret), errno)
WRAP(READS, int, mdb_cursor_renew, (MDB_txn *txn, MDB_cursor *cursor), (txn, cursor), errno)
WRAP(READS, int, mdb_get, (MDB_txn *txn, MDB_dbi dbi, MDB_val *key, MDB_val *data),
     (txn, dbi, key, data), errno)
WRAP(READS, int, mdb_cursor_get, (MDB_cursor *cursor, MDB_val *key, MDB_val *data, MDB_cursor_op op),
     (cursor, key, data, op), errno)
WRAP(READS, int64_t, sr_file_pread, (int fd, void *data, size_t size, uint64_t offset),
     (fd, data, size, offset), -errno)
WRAP(DECRYPTS, int, sr_aead_decrypt,
     (struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad, size_t aad_size,
      const uint8_t *ciphertext, size_t size, uint8_t *out, struct sr_err *err),
     (aead, domain, counter, aad, aad_size, ciphertext, size, out, err),
     sr_err_set(err, SR_CORRUPT, "authentication failed"))

WRAP(WRITES, int, mdb_put, (MDB_txn *txn, MDB_dbi dbi, MDB_val *key, MDB_val *data, unsigned flags),
     (txn, dbi, key, data, flags), errno)
WRAP(WRITES, int, mdb_del, (MDB_txn *txn, MDB_dbi dbi, MDB_val *key, MDB_val *data),
     (txn, dbi, key, data), errno)
WRAP(WRITES, int, mdb_cursor_put, (MDB_cursor *cursor, MDB_val *key, MDB_val *data, unsigned flags),
     (cursor, key, data, flags), errno)
WRAP(WRITES, int, mdb_cursor_del, (MDB_cursor *cursor, unsigned flags), (cursor, flags), errno)
/* A commit frees its transaction even if it fails. */
WRAP(WRITES, int, mdb_txn_commit, (MDB_txn *txn), (txn),
     (mdb_txn_abort(txn), armed == FAULT_FULL ? ENOSPC : EIO))
WRAP(WRITES, int, mdb_env_sync, (MDB_env *env, int force), (env, force), errno)
WRAP(WRITES, int, sr_file_pwrite, (int fd, const void *data, size_t size, uint64_t offset),
     (fd, data, size, offset), -errno)
WRAP(WRITES, int, fsync, (int fd), (fd), -1)
WRAP(WRITES, int, fdatasync, (int fd), (fd), -1)
WRAP(WRITES, int, sync_file_range, (int fd, off64_t offset, off64_t size, unsigned flags),
     (fd, offset, size, flags), -1)
WRAP(WRITES, int, rename, (const char *from, const char *to), (from, to), -1)
WRAP(WRITES, int, unlinkat, (int fd, const char *name, int flags), (fd, name, flags), -1)
/* clang-format on */
