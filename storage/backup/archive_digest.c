/* SPDX-License-Identifier: Apache-2.0
 *
 * A sink between the archive writer and the target that hashes the bytes as they pass, so that no
 * archive has to be read again for its digests.
 */
#include "storage/backup/archive_digest.h"

#include <openssl/evp.h>

#include "base/alloc.h"
#include "base/check.h"

struct sr_archive_digest {
    struct sr_archive_sink sink;        /* to be written to */
    const struct sr_archive_sink *next; /* NULL: none */
    EVP_MD_CTX *group;
    size_t group_bytes; /* of the group that is being filled */
    uint64_t bytes;
    struct sr_buf groups;
};

static int failed(struct sr_err *err)
{
    return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
}

static int end_group(struct sr_archive_digest *digest, struct sr_err *err)
{
    uint8_t sum[EVP_MAX_MD_SIZE];

    if (EVP_DigestFinal_ex(digest->group, sum, NULL) != 1 ||
        EVP_DigestInit_ex2(digest->group, EVP_sha256(), NULL) != 1) {
        return failed(err);
    }
    sr_buf_append(&digest->groups, sum, SR_ARCHIVE_DIGEST_BYTES);
    digest->group_bytes = 0;
    return SR_OK;
}

static int hash_bytes(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct sr_archive_digest *digest = arg;
    struct sr_reader reader = sr_reader_of(data, size);

    while (sr_reader_left(&reader) > 0) {
        size_t space = SR_ARCHIVE_GROUP_BYTES - digest->group_bytes;
        size_t left = sr_reader_left(&reader);
        struct sr_bytes chunk = sr_read_bytes(&reader, left < space ? left : space);
        if (EVP_DigestUpdate(digest->group, chunk.data, chunk.size) != 1) {
            return failed(err);
        }
        digest->group_bytes += chunk.size;
        if (digest->group_bytes == SR_ARCHIVE_GROUP_BYTES) {
            SR_TRY(end_group(digest, err));
        }
    }
    digest->bytes += size;
    if (digest->next != NULL) {
        SR_TRY(digest->next->put(digest->next->arg, data, size, err));
    }
    return SR_OK;
}

struct sr_archive_digest *sr_archive_digest_new(const struct sr_archive_sink *next)
{
    struct sr_archive_digest *digest = sr_zalloc(sizeof(*digest));

    digest->sink = (struct sr_archive_sink){.put = hash_bytes, .arg = digest};
    digest->next = next;
    digest->group = EVP_MD_CTX_new();
    sr_check(digest->group != NULL);
    sr_check(EVP_DigestInit_ex2(digest->group, EVP_sha256(), NULL) == 1);
    return digest;
}

void sr_archive_digest_free(struct sr_archive_digest *digest)
{
    if (digest == NULL) {
        return;
    }
    EVP_MD_CTX_free(digest->group);
    sr_buf_close(&digest->groups);
    sr_free(digest);
}

const struct sr_archive_sink *sr_archive_digest_sink(struct sr_archive_digest *digest)
{
    return &digest->sink;
}

int sr_archive_digest_end(struct sr_archive_digest *digest, struct sr_archive_digests *ret,
                          struct sr_err *err)
{
    if (digest->group_bytes > 0) {
        SR_TRY(end_group(digest, err));
    }
    ret->bytes = digest->bytes;
    ret->groups = digest->groups.data;
    ret->group_count = digest->groups.size / SR_ARCHIVE_DIGEST_BYTES;
    return SR_OK;
}
