/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the audit parsers. The input is read as an audit log export, as a block to search and
 * index, as a segment index, and as a validly signed checkpoint.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "storage/audit/export.h"
#include "storage/audit/key_list.h"
#include "storage/audit/segment_index.h"
#include "storage/encryption/evp.h"
#include "storage/encryption/signed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void search(void *arg, const struct sr_audit_entry *entry)
{
    (void)arg;
    (void)sr_audit_keys_match(entry->fields[SR_AUDIT_KEYS], sr_bytes_of("person/"), true);
}

static void read_index(struct sr_bytes input)
{
    Strongroom__V1__AuditFilter *filter =
        &(Strongroom__V1__AuditFilter){.record = {input.size % 32, sr_unconst(input.data)}};
    uint8_t hash[SR_AUDIT_HASH_BYTES];
    struct sr_bytes excerpt;
    struct sr_err err;
    struct sr_digest *digest = sr_digest_new();
    sr_check(sr_digest_begin(digest) && sr_digest_add(digest, input.data, input.size) &&
             sr_digest_end(digest, hash));
    sr_digest_free(digest);
    filter->operations = filter->record;
    (void)sr_audit_segment_index_search(input, hash, (struct sr_audit_filters){&filter, 1},
                                        &excerpt, &err);
}

static void read_export(struct sr_bytes input)
{
    struct sr_audit_export export;
    struct sr_audit_copy *copy = &export.copy;
    struct sr_err err;
    void *bytes = sr_memdup(input.data, input.size);
    if (sr_audit_export_open(fmemopen(bytes, input.size, "r"), "input", &export, &err) == SR_OK) {
        (void)sr_audit_verify(&(struct sr_audit_check){.copies = &copy, .copy_count = 1}, &err);
    }
    sr_audit_export_close(&export);
    sr_free(bytes);
}

static void read_checkpoint(struct sr_bytes payload)
{
    static const uint8_t seed[SR_SIGNING_BYTES] = {1};
    struct sr_buf document = {0};
    struct sr_audit_checkpoint proof;
    struct sr_err err;
    sr_check(sr_signed_pack("strongroom audit proof", seed, payload, &document, &err) == SR_OK);
    if (sr_audit_checkpoint_open((struct sr_bytes){document.data, document.size}, &proof, &err) ==
        SR_OK) {
        sr_check(!sr_audit_checkpoint_is_signed_by(&proof, "absent"));
    }
    sr_audit_checkpoint_close(&proof);
    sr_buf_close(&document);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct sr_bytes input = {data, size};
    struct sr_audit_block block;
    if (sr_audit_block_open(input, &block)) {
        (void)sr_audit_block_each(&block, search, NULL, NULL);
        SR_AUTO(sr_audit_indexer_close) struct sr_audit_indexer indexer = {0};
        (void)sr_audit_indexer_add(&indexer, &block, NULL);
    }
    if (size > 0) {
        read_index(input);
        (data[0] == 0 ? read_export : read_checkpoint)(input);
    }
    return 0;
}
