/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the version and feature flags in every Raft log file: unknown compatible features are
 * ignored, and unknown incompatible ones are rejected.
 */
#include "tests/unit/storage/raftlog/fixture.h"

#include <string.h>

#include "base/check.h"
#include "storage/raftlog/internal.h"

#define VERSION_AT      11
#define COMPATIBLE_AT   15
#define INCOMPATIBLE_AT 19

static const char *const magics[] = {SR_RAFTLOG_MAGIC_SEGMENT, SR_RAFTLOG_MAGIC_VOTE,
                                     SR_RAFTLOG_MAGIC_METADATA};

static struct sr_raftlog_identity identity(void)
{
    return (struct sr_raftlog_identity){
        .keyring = fx_keyring, .cluster_id = CLUSTER, .member_id = MEMBER};
}

/* The status of opening a preamble with @value at @at. */
static int open_with(const char *magic, size_t at, uint8_t value, struct sr_err *err)
{
    struct sr_raftlog_identity id = identity();
    uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES];
    struct sr_aead *encryptor = NULL;
    struct sr_aead *decryptor = NULL;
    sr_check(sr_raftlog_epoch_new(&id, magic, preamble, &encryptor, err) == SR_OK);
    sr_aead_free(encryptor);
    preamble[at] = value;
    int status = sr_raftlog_epoch_open(&id, magic, preamble, &decryptor, err);
    sr_aead_free(decryptor);
    return status;
}

static void preambles(void **state)
{
    (void)state;
    struct sr_err err;
    for (size_t i = 0; i < sizeof(magics) / sizeof(magics[0]); i++) {
        assert_int_equal(open_with(magics[i], COMPATIBLE_AT, 0x40, &err), SR_OK);
        assert_int_equal(open_with(magics[i], INCOMPATIBLE_AT, 0x40, &err), SR_FORMAT);
        assert_non_null(strstr(err.text, "features 0x40: written by a newer version"));
        assert_int_equal(open_with(magics[i], VERSION_AT, 2, &err), SR_FORMAT);
        assert_non_null(strstr(err.text, "version 2"));
    }
}

/* A segment with an unknown compatible feature opens, and its header fields are preserved. */
static void a_segment_of_a_later_version(void **state)
{
    (void)state;
    struct sr_raftlog_identity id = identity();
    struct sr_raftlog_segment_header header = {.number = 7, .next_index = 9, .size = 4096};
    struct sr_raftlog_segment_header found;
    struct sr_aead *encryptor = NULL;
    struct sr_aead *decryptor = NULL;
    uint8_t sector[SR_RAFTLOG_SECTOR];
    struct sr_err err;
    assert_int_equal(
        sr_raftlog_epoch_new(&id, SR_RAFTLOG_MAGIC_SEGMENT, header.preamble, &encryptor, &err),
        SR_OK);
    header.preamble[COMPATIBLE_AT] = 0x02;
    assert_int_equal(sr_raftlog_segment_header_encrypt(&header, encryptor, sector, &err), SR_OK);
    assert_int_equal(sr_raftlog_segment_header_decrypt(&id, sector, &found, &decryptor, &err),
                     SR_OK);
    assert_int_equal(found.number, 7);
    assert_int_equal(found.next_index, 9);
    assert_int_equal(found.preamble[COMPATIBLE_AT], 0x02);
    sr_aead_free(decryptor);
    sector[COMPATIBLE_AT] ^= 0x01; /* the flags are authenticated */
    assert_int_equal(sr_raftlog_segment_header_decrypt(&id, sector, &found, &decryptor, &err),
                     SR_CORRUPT);
    sr_aead_free(encryptor);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(preambles, fx_set_up, fx_tear_down),
        cmocka_unit_test_setup_teardown(a_segment_of_a_later_version, fx_set_up, fx_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
