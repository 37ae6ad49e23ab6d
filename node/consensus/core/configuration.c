/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates an encoded libraft configuration, because libraft's decoder trusts its input.
 *
 *   format u8 = 1, count u64, then per server: id u64, address and a 0, role u8; zeros up to a
 *   multiple of eight. Integers are little-endian.
 *
 * A configuration lists the members and their roles. It arrives in a leader's entries, or is read
 * from disk. It is checked before it enters the log, because a stored entry that cannot be decoded
 * or applied would stop the node again at every start. One faulty member could thus stop all
 * others.
 *
 * A read past the end returns zeros and sets reader.failed, so several reads can share one check.
 */
#include <string.h>

#include "node/consensus/core/internal.h"

/* struct sr_reader is big-endian, but libraft's encoding is not. */
static uint64_t read_u64_le(struct sr_reader *reader)
{
    return __builtin_bswap64(sr_read_u64(reader));
}

struct server {
    uint64_t id;
    struct sr_bytes address;
};

/* Whether server @at repeats an earlier ID or address. libraft fails to decode such a
 * configuration. */
static bool is_duplicate(const struct server *servers, size_t at)
{
    for (size_t i = 0; i < at; i++) {
        if (servers[i].id == servers[at].id ||
            sr_bytes_equal(servers[i].address, servers[at].address)) {
            return true;
        }
    }
    return false;
}

int sr_core_configuration_check(struct sr_bytes data, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    uint8_t format = sr_read_u8(&reader);
    uint64_t count = read_u64_le(&reader);
    /* The array below, and the core's tables of peers and voters, are sized by SR_MEMBERS_MAX. */
    if (reader.failed || format != 1 || count == 0 || count > SR_MEMBERS_MAX) {
        return sr_err_set(err, SR_CORRUPT, "invalid configuration: format %u with %llu members",
                          format, (unsigned long long)count);
    }
    /* The store records each applied configuration, and cannot hold a larger one. The count does
     * not bound the size, because addresses and padding can have any length. */
    if (data.size > SR_CONFIGURATION_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "invalid configuration: %zu bytes", data.size);
    }
    struct server servers[SR_MEMBERS_MAX];
    unsigned voters = 0;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t id = read_u64_le(&reader);
        const uint8_t *address = reader.data + reader.offset;
        size_t left = sr_reader_left(&reader);
        const uint8_t *end = left == 0 ? NULL : memchr(address, 0, left);
        /* ID 0 means "no member", as in "no leader" and "no vote". An address has no length field,
         * so its terminator must be within the data. The core derives each address from the ID, so
         * a correct member never writes an empty one. */
        if (id == 0 || end == NULL || end == address) {
            return sr_err_set(err, SR_CORRUPT, "invalid configuration: member %llu is truncated",
                              (unsigned long long)i);
        }
        servers[i] = (struct server){id, sr_read_bytes(&reader, (size_t)(end - address) + 1)};
        if (is_duplicate(servers, i)) {
            return sr_err_set(err, SR_CORRUPT, "invalid configuration: member %llu is a duplicate",
                              (unsigned long long)i);
        }
        uint8_t role = sr_read_u8(&reader);
        /* RAFT_SPARE is the highest of libraft's three roles. It is valid, because libraft adds
         * each new member as a spare. */
        if (reader.failed || role > RAFT_SPARE) {
            return sr_err_set(err, SR_CORRUPT, "invalid configuration: bad role of member %llu",
                              (unsigned long long)i);
        }
        voters += role == RAFT_VOTER;
    }
    /* Without a voter, no leader could ever be elected to correct the configuration. */
    if (voters == 0) {
        return sr_err_set(err, SR_CORRUPT, "invalid configuration: no voter");
    }
    /* The padding needs no check, because libraft's decoder stops after the last server. */
    return SR_OK;
}
