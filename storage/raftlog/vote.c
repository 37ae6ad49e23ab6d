/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes the vote file: the term, the vote, a rollback finding, and the numbers of the
 * newest and oldest segment. Its two one-sector slots are written alternately, so the previous
 * state always survives. Sector writes are atomic, so a slot that is neither valid nor all zeros is
 * corrupt.
 *
 * A node that forgot its vote could vote twice in a term, and elect two leaders (Raft thesis,
 * section 3.8). So a corrupt slot is an error even if the other is valid: it may have been the
 * later one. The segment numbers reveal a missing file at either end of the log. A *finding*
 * records that this disk has lost entries, and restricts the node's vote until it has them again.
 *
 * The file is overwritten in place, so that a vote takes one sync, and needs no free space unless
 * the file system copies on write. vote_mutex is held through each write, because votes, new
 * segments, and releases come from different threads.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "proto/file_names.h"
#include "storage/raftlog/internal.h"

#define NAME       SR_FILE_VOTE
#define FILE_BYTES ((size_t)2 * SR_RAFTLOG_SECTOR)
/* The preamble, the sequence, and the nonce counter, which are authenticated but not encrypted. */
#define HEADER_BYTES (SR_RAFTLOG_PREAMBLE_BYTES + 16)
/* Seven integers of 8 bytes. */
#define ENCRYPTED_BYTES 56
#define SLOT_BYTES      (HEADER_BYTES + ENCRYPTED_BYTES + SR_AEAD_TAG_BYTES)

/* Decrypts one slot. Its sequence is 0 if it was never written. */
static int decrypt_slot(struct sr_raftlog *log, const uint8_t *slot, struct sr_raftlog_vote *ret,
                        struct sr_err *err)
{
    struct sr_aead *aead = NULL;
    uint8_t plain[ENCRYPTED_BYTES];

    memset(ret, 0, sizeof(*ret));
    if (sr_raftlog_is_zero(slot, SR_RAFTLOG_SECTOR)) {
        return SR_OK;
    }
    /* Each slot has its own preamble, from which its key is derived, because different processes
     * may have written the two. */
    SR_TRY(sr_raftlog_epoch_open(&log->identity, SR_RAFTLOG_MAGIC_VOTE, slot, &aead, err));
    int status =
        sr_aead_decrypt(aead, SR_DOMAIN_VOTE, sr_get_u64(slot + SR_RAFTLOG_PREAMBLE_BYTES + 8),
                        slot, HEADER_BYTES, slot + HEADER_BYTES, ENCRYPTED_BYTES, plain, err);
    sr_aead_free(aead);
    SR_TRY(status);
    /* The tag does not cover the padding, so corruption there would otherwise go unnoticed. */
    if (!sr_raftlog_is_zero(slot + SLOT_BYTES, SR_RAFTLOG_SECTOR - SLOT_BYTES)) {
        return sr_err_set(err, SR_CORRUPT, "nonzero padding");
    }
    ret->sequence = sr_get_u64(slot + SR_RAFTLOG_PREAMBLE_BYTES);
    ret->term = sr_get_u64(plain);
    ret->voted_for = sr_get_u64(plain + 8);
    ret->newest = sr_get_u64(plain + 16);
    ret->oldest = sr_get_u64(plain + 24);
    ret->finding.member = sr_get_u64(plain + 32);
    ret->finding.position.term = sr_get_u64(plain + 40);
    ret->finding.position.index = sr_get_u64(plain + 48);
    return SR_OK;
}

/* Reads both slots and returns the later one. The other must have the preceding sequence, and each
 * must be in the slot that its sequence implies. Anything else shows a slot that was erased, moved,
 * or replaced with an old copy. An earlier state of the entire file passes this check. Open detects
 * that if the log has a later term or segment than the file. */
static int choose_slot(struct sr_raftlog *log, const uint8_t *file, struct sr_raftlog_vote *ret,
                       struct sr_err *err)
{
    struct sr_raftlog_vote slots[2];
    for (size_t i = 0; i < 2; i++) {
        SR_TRY_PREFIX(decrypt_slot(log, file + i * SR_RAFTLOG_SECTOR, &slots[i], err), err,
                      "slot %zu", i);
        if (slots[i].sequence != 0 && slots[i].sequence % 2 != i) {
            return sr_err_set(err, SR_CORRUPT, "slot %zu: its sequence belongs to the other slot",
                              i);
        }
    }
    const struct sr_raftlog_vote *later = &slots[slots[1].sequence > slots[0].sequence];
    const struct sr_raftlog_vote *earlier = later == &slots[0] ? &slots[1] : &slots[0];
    if (later->sequence != 0 && earlier->sequence != later->sequence - 1) {
        return sr_err_set(err, SR_CORRUPT, "its slots have nonconsecutive sequences");
    }
    *ret = *later;
    return SR_OK;
}

int sr_raftlog_vote_load(struct sr_raftlog *log, bool *ret_found, struct sr_err *err)
{
    /* The extra byte reveals a file that is too long. */
    uint8_t file[FILE_BYTES + 1];

    *ret_found = false;
    memset(&log->vote, 0, sizeof(log->vote));
    log->vote_fd = openat(log->dir_fd, NAME, O_RDWR | O_CLOEXEC);
    if (log->vote_fd < 0) {
        /* A new log has no vote file. Open distinguishes that from a lost one by whether segments
         * or a manifest exist. */
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "open " NAME);
    }
    /* A crashed process may have written a vote without syncing it. The vote may then exist only in
     * the page cache, or its sync may have failed and left the page marked clean. Sync first, and
     * then read from the disk itself. */
    SR_TRY(sr_raftlog_sync_file(log, log->vote_fd, NAME, err));
    posix_fadvise(log->vote_fd, 0, 0, POSIX_FADV_DONTNEED);
    int64_t size = sr_file_pread(log->vote_fd, file, sizeof(file), 0);
    if (size < 0) {
        return sr_err_errno(err, SR_IO, (int)-size, "read " NAME);
    }
    *ret_found = true;
    if ((size_t)size != FILE_BYTES) {
        /* Treating this file as missing cannot hide a lost vote, because open rejects a missing
         * vote file if any segment exists. */
        if ((size_t)size < FILE_BYTES && sr_raftlog_is_zero(file, (size_t)size)) {
            *ret_found = false; /* its creation was interrupted */
            close(log->vote_fd);
            log->vote_fd = -1;
            return SR_OK;
        }
        return sr_err_set(err, SR_CORRUPT, "vote file: size is %lld bytes instead of %zu",
                          (long long)size, FILE_BYTES);
    }
    SR_TRY_PREFIX(choose_slot(log, file, &log->vote, err), err, "vote file");
    return SR_OK;
}

/* Checks that the next start would find the write with @sequence. Writes through the descriptor
 * still succeed after the file is deleted or replaced, so the node would not notice that
 * otherwise. */
int sr_raftlog_vote_verify(struct sr_raftlog *log, uint64_t sequence, struct sr_err *err)
{
    uint8_t file[FILE_BYTES + 1];
    struct sr_raftlog_vote stored = {0};
    const char *path = SR_PATH(log->dir, NAME);
    SR_TRY(sr_file_verify_open(path, log->vote_fd, err));
    int64_t size = sr_file_pread(log->vote_fd, file, sizeof(file), 0);
    if (size < 0) {
        return sr_err_errno(err, SR_IO, (int)-size, "read " NAME);
    }
    if ((size_t)size != FILE_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "vote file: size is %lld bytes instead of %zu",
                          (long long)size, FILE_BYTES);
    }
    SR_TRY_PREFIX(choose_slot(log, file, &stored, err), err, "vote file");
    /* A higher sequence is normal, because the caller need not hold the mutex. */
    if (stored.sequence < sequence) {
        return sr_err_set(err, SR_CORRUPT, "vote file: it was overwritten with an older copy");
    }
    return SR_OK;
}

int sr_raftlog_vote_create(struct sr_raftlog *log, struct sr_err *err)
{
    static const uint8_t zeros[FILE_BYTES];
    sr_check(log->vote_fd < 0);
    /* There is no O_EXCL, because an interrupted creation may have left a short file. */
    log->vote_fd = openat(log->dir_fd, NAME, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (log->vote_fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "create " NAME);
    }
    /* Allocate both slots now, so that no later write changes the size. */
    SR_TRY(sr_raftlog_write_file(log, log->vote_fd, zeros, sizeof(zeros), 0, NAME, err));
    SR_TRY(sr_raftlog_sync_file(log, log->vote_fd, NAME, err));
    /* The name must be durable before the first segment is created, because open rejects segments
     * without a vote file. */
    return sr_raftlog_sync_file(log, log->dir_fd, "the log's directory", err);
}

/* Each process derives a new key, because it cannot know which nonces an interrupted write has
 * used. */
int sr_raftlog_vote_start(struct sr_raftlog *log, struct sr_err *err)
{
    sr_check(log->vote_aead == NULL);
    return sr_raftlog_epoch_new(&log->identity, SR_RAFTLOG_MAGIC_VOTE, log->vote_preamble,
                                &log->vote_aead, err);
}

int sr_raftlog_vote_store(struct sr_raftlog *log, struct sr_err *err)
{
    sr_check(log->vote_aead != NULL); /* sr_raftlog_vote_start has run */
    sr_check(log->vote_fd >= 0);      /* loaded or created */
    uint8_t slot[SR_RAFTLOG_SECTOR] = {0};
    uint8_t plain[ENCRYPTED_BYTES];
    /* Two copies of a resumed virtual machine would otherwise use the same nonce. */
    sr_aead_randomize(log->vote_aead);
    uint64_t counter = sr_aead_next_counter(log->vote_aead);

    log->vote.sequence++;
    memcpy(slot, log->vote_preamble, SR_RAFTLOG_PREAMBLE_BYTES);
    sr_put_u64(slot + SR_RAFTLOG_PREAMBLE_BYTES, log->vote.sequence);
    sr_put_u64(slot + SR_RAFTLOG_PREAMBLE_BYTES + 8, counter);
    sr_put_u64(plain, log->vote.term);
    sr_put_u64(plain + 8, log->vote.voted_for);
    sr_put_u64(plain + 16, log->vote.newest);
    sr_put_u64(plain + 24, log->vote.oldest);
    sr_put_u64(plain + 32, log->vote.finding.member);
    sr_put_u64(plain + 40, log->vote.finding.position.term);
    sr_put_u64(plain + 48, log->vote.finding.position.index);
    SR_TRY(sr_aead_encrypt(log->vote_aead, SR_DOMAIN_VOTE, counter, slot, HEADER_BYTES, plain,
                           ENCRYPTED_BYTES, slot + HEADER_BYTES, err));
    int status = sr_raftlog_write_file(log, log->vote_fd, slot, sizeof(slot),
                                       log->vote.sequence % 2 * SR_RAFTLOG_SECTOR, NAME, err);
    if (status != SR_OK) {
        /* Even a lack of space is fatal. The sequence in memory has advanced, so the next write
         * would replace the latest slot, and leave two sequences that open rejects as
         * nonconsecutive. */
        return sr_raftlog_fail(log, err);
    }
    SR_TRY(sr_raftlog_sync_file(log, log->vote_fd, NAME, err));
    /* Only from now on may entries of this term be written, because open takes an entry of a later
     * term as evidence of an outdated vote file. The thread that appends checks this atomic copy,
     * so that it need not wait for vote_mutex. */
    atomic_store(&log->durable_term, log->vote.term);
    return SR_OK;
}

/* Rewrites the file after a rotation of the node's data key, so that the retired key can be
 * destroyed. A crash between the two writes is harmless, because each slot names its key, and the
 * retired one is kept until this has succeeded. */
int sr_raftlog_vote_reencrypt(struct sr_raftlog *log, struct sr_err *err)
{
    uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES];
    struct sr_aead *aead = NULL;
    SR_TRY(sr_raftlog_epoch_new(&log->identity, SR_RAFTLOG_MAGIC_VOTE, preamble, &aead, err));
    sr_raftlog_lock(&log->vote_mutex);
    sr_aead_free(log->vote_aead);
    log->vote_aead = aead;
    memcpy(log->vote_preamble, preamble, sizeof(preamble));
    int status = SR_OK;
    /* Open decrypts both slots, so the older one must not need the retired key either. */
    for (int slot = 0; slot < 2 && status == SR_OK; slot++) {
        status = sr_raftlog_vote_store(log, err);
    }
    sr_raftlog_unlock(&log->vote_mutex);
    return status;
}

/* Locks the vote for an update by the consensus loop, which blocks until commit_update returns. A
 * hung disk returns no error, so another thread watches vote_since_ns. */
static int begin_update(struct sr_raftlog *log, struct sr_err *err)
{
    SR_TRY(sr_raftlog_usable(log, err));
    /* The time starts before the lock, whose holder may be the one that is stuck on the disk. */
    atomic_store(&log->vote_since_ns, sr_clock_monotonic_ns());
    sr_raftlog_lock(&log->vote_mutex);
    return SR_OK;
}

static int commit_update(struct sr_raftlog *log, struct sr_err *err)
{
    int status = sr_raftlog_vote_store(log, err);
    sr_raftlog_unlock(&log->vote_mutex);
    atomic_store(&log->vote_since_ns, 0);
    return status;
}

int sr_raftlog_set_vote(struct sr_raftlog *log, uint64_t term, uint64_t voted_for,
                        struct sr_err *err)
{
    SR_TRY(begin_update(log, err));
    /* Returning to an earlier term would forget the vote in this one, and the next open would
     * reject any entries of this term. */
    sr_check(term >= log->vote.term);
    log->vote.term = term;
    log->vote.voted_for = voted_for;
    return commit_update(log, err);
}

int sr_raftlog_set_finding(struct sr_raftlog *log, const struct sr_rollback_finding *finding,
                           struct sr_err *err)
{
    SR_TRY(begin_update(log, err));
    log->vote.finding = *finding;
    return commit_update(log, err);
}
