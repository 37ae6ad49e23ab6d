/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and decodes the log's preambles, segment headers, and frames. Performs no file I/O.
 *
 * A *segment* is a file of the log, and a *frame* is one write of entries in it; internal.h lists
 * their fields. A *preamble* names the owner of a file, and has the random salt from which, with
 * the node's data key, the file's key is derived. Each such *epoch* has its own key, so its nonce
 * counter can start at 0 without repeating a nonce.
 *
 * Headers are authenticated but not encrypted: they are the additional data of an empty message.
 * Each includes the authentication tag of what precedes it, if anything does, so that a removed or
 * reordered frame is detected.
 */
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/padding.h"
#include "storage/raftlog/internal.h"

#define VERSION         1
#define KEY_CHECK_BYTES 8
#define SALT_AT         (SR_RAFTLOG_PREAMBLE_BYTES - SR_SALT_BYTES)
#define MAC_AT          (SR_RAFTLOG_FRAME_HEADER - SR_AEAD_TAG_BYTES)
#define POSITION_BYTES  16
/* Ends each frame, so that its last sector is never all zeros. Recovery takes an all-zero sector as
 * the sign of an interrupted write (decision 0006). */
#define END_MARKER       UINT32_C(0x53524e44)
#define END_MARKER_BYTES 4

/* ---- Preambles ---- */

/* Derives a check value for the data key, so that a wrong key is not reported as corruption. It has
 * its own label, and so reveals nothing of a key that encrypts. */
static int key_check(const struct sr_raftlog_identity *identity, uint32_t data_key_id,
                     uint8_t out[KEY_CHECK_BYTES], struct sr_err *err)
{
    uint8_t derived[SR_KEY_BYTES];
    SR_AUTO_WIPE(derived);
    SR_TRY(sr_keyring_derive(identity->keyring, data_key_id, "strongroom log check",
                             (const uint8_t *)"", 0, derived, err));
    memcpy(out, derived, KEY_CHECK_BYTES);
    return SR_OK;
}

static int epoch_aead(const struct sr_raftlog_identity *identity, uint32_t data_key_id,
                      const uint8_t *salt, struct sr_aead **ret, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    SR_TRY(sr_keyring_derive(identity->keyring, data_key_id, "strongroom log", salt, SR_SALT_BYTES,
                             key, err));
    *ret = sr_aead_new(key);
    return SR_OK;
}

int sr_raftlog_epoch_new(const struct sr_raftlog_identity *identity, const char *magic,
                         uint8_t out[SR_RAFTLOG_PREAMBLE_BYTES], struct sr_aead **ret,
                         struct sr_err *err)
{
    uint32_t data_key_id = sr_keyring_active_id(identity->keyring);
    memcpy(out, magic, 8);
    sr_put_u32(out + 8, VERSION);
    sr_put_u32(out + 12, 0); /* compatible features */
    sr_put_u32(out + 16, 0); /* incompatible features */
    sr_put_u32(out + 20, data_key_id);
    sr_put_u64(out + 24, identity->cluster_id);
    sr_put_u64(out + 32, identity->member_id);
    SR_TRY(key_check(identity, data_key_id, out + 40, err));
    sr_random_bytes(out + SALT_AT, SR_SALT_BYTES);
    return epoch_aead(identity, data_key_id, out + SALT_AT, ret, err);
}

/* After a rotation, the keyring has several data keys. The stored ID selects the right one, and
 * shows which files still need a retired key. */
uint32_t sr_raftlog_epoch_key(const uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES])
{
    return sr_get_u32(preamble + 20);
}

/* The preamble is needed to derive the key, so it is checked before it can be authenticated. That
 * is safe because the caller then authenticates it as part of its header. Corruption in it can,
 * however, be reported as SR_FORMAT or SR_KEY. */
int sr_raftlog_epoch_open(const struct sr_raftlog_identity *identity, const char *magic,
                          const uint8_t in[SR_RAFTLOG_PREAMBLE_BYTES], struct sr_aead **ret,
                          struct sr_err *err)
{
    uint32_t version = sr_get_u32(in + 8);
    uint32_t incompatible = sr_get_u32(in + 16);
    uint32_t data_key_id = sr_raftlog_epoch_key(in);
    uint64_t cluster = sr_get_u64(in + 24);
    uint64_t member = sr_get_u64(in + 32);
    uint8_t check[KEY_CHECK_BYTES];

    /* Segments, the vote file, and the snapshot metadata have the same preamble. Each has its own
     * magic number, so that one is not parsed as another. */
    if (memcmp(in, magic, 8) != 0) {
        return sr_err_set(err, SR_CORRUPT, "wrong magic number for this file");
    }
    /* The compatible flags are ignored, so that a newer version can add what this one may safely
     * skip. */
    if (version != VERSION || incompatible != 0) {
        return sr_err_set(err, SR_FORMAT,
                          "format version %u, features %#x: written by a newer version", version,
                          incompatible);
    }
    /* A node must not adopt another member's votes and entries, even if it has the key. The status
     * is not SR_CORRUPT, because the file may be intact and only misplaced. */
    if (cluster != identity->cluster_id || member != identity->member_id) {
        return sr_err_set(err, SR_KEY, "belongs to member %016llx of cluster %016llx",
                          (unsigned long long)member, (unsigned long long)cluster);
    }
    int status = key_check(identity, data_key_id, check, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_KEY, "encrypted with data key %u, which is not in the keyring",
                          data_key_id);
    }
    SR_TRY(status);
    if (memcmp(check, in + 40, KEY_CHECK_BYTES) != 0) {
        return sr_err_set(err, SR_KEY,
                          "encrypted with a data key %u that differs from the keyring's",
                          data_key_id);
    }
    return epoch_aead(identity, data_key_id, in + SALT_AT, ret, err);
}

/* ---- Segment headers ---- */

#define SEGMENT_TAG_AT (SR_RAFTLOG_SECTOR - SR_AEAD_TAG_BYTES)

int sr_raftlog_segment_header_encrypt(struct sr_raftlog_segment_header *header,
                                      struct sr_aead *aead, uint8_t out[SR_RAFTLOG_SECTOR],
                                      struct sr_err *err)
{
    uint8_t *at = out + SR_RAFTLOG_PREAMBLE_BYTES;
    memset(out, 0, SR_RAFTLOG_SECTOR);
    memcpy(out, header->preamble, SR_RAFTLOG_PREAMBLE_BYTES);
    sr_put_u64(at, header->number);
    /* The next index shows where a log without frames continues, and the size reveals a truncated
     * file. The end and the tag of the predecessor reveal the loss of its last frames. Its first
     * entry lets open index it without reading them. */
    sr_put_u64(at + 8, header->next_index);
    sr_put_u64(at + 16, header->size);
    sr_put_u64(at + 24, header->prev_end);
    memcpy(at + 32, header->prev_tag, SR_AEAD_TAG_BYTES);
    sr_put_u64(at + 48, header->prev_first);
    uint64_t counter = sr_aead_next_counter(aead);
    /* The header does not store its counter, and decryption assumes 0. */
    sr_check(counter == 0);
    int status = sr_aead_encrypt(aead, SR_DOMAIN_FRAME, counter, out, SEGMENT_TAG_AT, "", 0,
                                 out + SEGMENT_TAG_AT, err);
    memcpy(header->tag, out + SEGMENT_TAG_AT, SR_AEAD_TAG_BYTES);
    return status;
}

int sr_raftlog_segment_header_decrypt(const struct sr_raftlog_identity *identity,
                                      const uint8_t in[SR_RAFTLOG_SECTOR],
                                      struct sr_raftlog_segment_header *ret,
                                      struct sr_aead **ret_aead, struct sr_err *err)
{
    const uint8_t *at = in + SR_RAFTLOG_PREAMBLE_BYTES;
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = NULL;
    uint8_t none;

    SR_TRY_PREFIX(sr_raftlog_epoch_open(identity, SR_RAFTLOG_MAGIC_SEGMENT, in, &aead, err), err,
                  "header");
    SR_TRY_PREFIX(sr_aead_decrypt(aead, SR_DOMAIN_FRAME, 0, in, SEGMENT_TAG_AT, in + SEGMENT_TAG_AT,
                                  0, &none, err),
                  err, "header");
    memcpy(ret->preamble, in, SR_RAFTLOG_PREAMBLE_BYTES);
    ret->number = sr_get_u64(at);
    ret->next_index = sr_get_u64(at + 8);
    ret->size = sr_get_u64(at + 16);
    ret->prev_end = sr_get_u64(at + 24);
    memcpy(ret->prev_tag, at + 32, SR_AEAD_TAG_BYTES);
    ret->prev_first = sr_get_u64(at + 48);
    memcpy(ret->tag, in + SEGMENT_TAG_AT, SR_AEAD_TAG_BYTES);
    *ret_aead = SR_TAKE(aead);
    return SR_OK;
}

/* ---- Frames ---- */

/* A frame fills entire sectors, so that the next write never touches a sector that is already
 * synced. */
size_t sr_raftlog_frame_bytes(size_t body)
{
    size_t bytes = SR_RAFTLOG_FRAME_HEADER + body + SR_AEAD_TAG_BYTES + END_MARKER_BYTES;
    return (bytes + SR_RAFTLOG_SECTOR - 1) / SR_RAFTLOG_SECTOR * SR_RAFTLOG_SECTOR;
}

/* The body's size is readable on disk, and would reveal the length of short values. So it is
 * rounded to a size class, and then takes up the rest of the last sector, which costs nothing. */
size_t sr_raftlog_body_bytes(size_t entries)
{
    return sr_raftlog_frame_bytes(sr_padded_size(entries)) - SR_RAFTLOG_FRAME_HEADER -
           SR_AEAD_TAG_BYTES - END_MARKER_BYTES;
}

/* Builds the additional authenticated data: @size bytes of the header, and its position. The
 * position is not stored. Including it makes a frame invalid anywhere else. */
static size_t frame_aad(const uint8_t *header, size_t size, struct sr_raftlog_frame_pos position,
                        uint8_t out[SR_RAFTLOG_FRAME_HEADER + POSITION_BYTES])
{
    memcpy(out, header, size);
    sr_put_u64(out + size, position.number);
    sr_put_u64(out + size + 8, position.offset);
    return size + POSITION_BYTES;
}

int sr_raftlog_frame_encrypt(struct sr_aead *aead, struct sr_raftlog_frame_pos position,
                             struct sr_raftlog_frame *frame, struct sr_bytes entries, uint8_t *out,
                             uint8_t ret_tag[SR_AEAD_TAG_BYTES], struct sr_err *err)
{
    uint8_t aad[SR_RAFTLOG_FRAME_HEADER + POSITION_BYTES];
    size_t total = sr_raftlog_frame_bytes(frame->body);
    uint8_t *ciphertext = out + SR_RAFTLOG_FRAME_HEADER;
    uint64_t body_counter;

    sr_check(entries.size <= frame->body);
    memset(ciphertext + entries.size, 0, frame->body - entries.size);
    /* A frame that only truncates has no entries, and a NULL pointer. */
    if (entries.size > 0) {
        memcpy(ciphertext, entries.data, entries.size);
    }
    /* Two copies of a resumed virtual machine have the same key and counter, and would otherwise
     * repeat a nonce. This makes the upper half of the counter random, which is why a frame must
     * store its counter. */
    sr_aead_randomize(aead);
    frame->counter = sr_aead_next_counter(aead);
    body_counter = sr_aead_next_counter(aead);
    /* The header and the body are two messages, and must not share a nonce. Only the first counter
     * is stored. */
    sr_check(body_counter == frame->counter + 1);
    /* The magic number lets recovery search for later frames without trying to authenticate every
     * sector. */
    sr_put_u32(out, SR_RAFTLOG_FRAME_MAGIC);
    sr_put_u32(out + 4, 0); /* flags: none yet */
    sr_put_u32(out + 8, frame->body);
    sr_put_u32(out + 12, frame->count);
    sr_put_u64(out + 16, frame->first_index);
    sr_put_u64(out + 24, frame->truncate_from);
    sr_put_u64(out + 32, frame->counter);
    memcpy(out + 40, frame->prev_tag, SR_AEAD_TAG_BYTES);
    /* The header has a tag of its own, so that a reader can trust the size before it reads the
     * body, and even if the body was never completely written. */
    size_t size = frame_aad(out, MAC_AT, position, aad);
    SR_TRY(sr_aead_encrypt(aead, SR_DOMAIN_FRAME, frame->counter, aad, size, "", 0, out + MAC_AT,
                           err));
    size = frame_aad(out, SR_RAFTLOG_FRAME_HEADER, position, aad);
    SR_TRY(sr_aead_encrypt(aead, SR_DOMAIN_FRAME, body_counter, aad, size, ciphertext, frame->body,
                           ciphertext, err));
    size_t used = SR_RAFTLOG_FRAME_HEADER + frame->body + SR_AEAD_TAG_BYTES;
    memset(out + used, 0, total - used);
    sr_put_u32(out + total - END_MARKER_BYTES, END_MARKER);
    memcpy(ret_tag, ciphertext + frame->body, SR_AEAD_TAG_BYTES);
    return SR_OK;
}

int sr_raftlog_frame_header_decrypt(struct sr_aead *aead, struct sr_raftlog_frame_pos position,
                                    const uint8_t *in, struct sr_raftlog_frame *ret,
                                    struct sr_err *err)
{
    uint8_t aad[SR_RAFTLOG_FRAME_HEADER + POSITION_BYTES];
    uint8_t none;
    uint64_t counter = sr_get_u64(in + 32);

    if (sr_get_u32(in) != SR_RAFTLOG_FRAME_MAGIC) {
        return sr_err_set(err, SR_CORRUPT, "invalid frame magic number");
    }
    size_t size = frame_aad(in, MAC_AT, position, aad);
    SR_TRY_PREFIX(
        sr_aead_decrypt(aead, SR_DOMAIN_FRAME, counter, aad, size, in + MAC_AT, 0, &none, err), err,
        "frame header");
    /* The flags are checked after authentication, so that corruption is not reported as a newer
     * format. */
    if (sr_get_u32(in + 4) != 0) {
        return sr_err_set(err, SR_FORMAT, "frame flags %#x: written by a newer version",
                          sr_get_u32(in + 4));
    }
    ret->body = sr_get_u32(in + 8);
    ret->count = sr_get_u32(in + 12);
    ret->first_index = sr_get_u64(in + 16);
    ret->truncate_from = sr_get_u64(in + 24);
    ret->counter = counter;
    memcpy(ret->prev_tag, in + 40, SR_AEAD_TAG_BYTES);
    return SR_OK;
}

int sr_raftlog_frame_decrypt(struct sr_aead *aead, struct sr_raftlog_frame_pos position,
                             const struct sr_raftlog_frame *frame, uint8_t *bytes,
                             uint8_t ret_tag[SR_AEAD_TAG_BYTES], struct sr_err *err)
{
    uint8_t aad[SR_RAFTLOG_FRAME_HEADER + POSITION_BYTES];
    uint8_t *ciphertext = bytes + SR_RAFTLOG_FRAME_HEADER;
    size_t total = sr_raftlog_frame_bytes(frame->body);
    size_t used = SR_RAFTLOG_FRAME_HEADER + frame->body + SR_AEAD_TAG_BYTES;

    /* No tag covers the trailer, so it is compared directly. */
    if (!sr_raftlog_is_zero(bytes + used, total - END_MARKER_BYTES - used) ||
        sr_get_u32(bytes + total - END_MARKER_BYTES) != END_MARKER) {
        return sr_err_set(err, SR_CORRUPT, "corrupt frame trailer");
    }
    memcpy(ret_tag, ciphertext + frame->body, SR_AEAD_TAG_BYTES);
    size_t size = frame_aad(bytes, SR_RAFTLOG_FRAME_HEADER, position, aad);
    return sr_aead_decrypt(aead, SR_DOMAIN_FRAME, frame->counter + 1, aad, size, ciphertext,
                           frame->body, ciphertext, err);
}

/* Past the end of the body, this sets reader->failed, which the caller must check. The padding
 * would parse as empty entries, so the caller must stop at the frame's count. */
struct sr_raftlog_entry sr_raftlog_entry_read(struct sr_reader *reader)
{
    struct sr_raftlog_entry entry;
    entry.term = sr_read_u64(reader);
    entry.type = sr_read_u32(reader);
    uint32_t size = sr_read_u32(reader);
    entry.data = sr_read_bytes(reader, size);
    return entry;
}
