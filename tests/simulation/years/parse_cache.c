/* SPDX-License-Identifier: Apache-2.0
 *
 * Caches verified manifests, so that identical bytes are parsed only once. It keeps nearly all of
 * them. Callers must not modify them.
 */
#include <string.h>

#include "base/alloc.h"
#include "tests/simulation/years/fakes.h"

/* ---- Manifests ---- */

#define MANIFESTS 4096

/* The cached result of opening a manifest. */
struct opened {
    struct sr_buf requested; /* cache key: the file and the expected values */
    int status;
    struct sr_err err;
    struct sr_manifest *manifest; /* NULL: it was rejected */
    unsigned users;
};

/* A manifest that was returned to a caller. */
struct lent {
    struct sr_manifest manifest;
    struct opened *of;       /* NULL: not shared */
    struct sr_manifest *own; /* set if not shared */
};

static struct opened manifests[MANIFESTS];
static struct sr_buf requested;

static void append_query_text(const char *text)
{
    sr_buf_append_u8(&requested, text != NULL);
    sr_buf_append(&requested, text, text != NULL ? strlen(text) + 1 : 0);
}

/* Builds the cache key. Returns false for rare queries, which are not cached. */
static bool build_query(struct sr_bytes file, const struct sr_manifest_expect *expect)
{
    sr_buf_clear(&requested);
    sr_buf_append(&requested, file.data, file.size);
    sr_buf_append_u64(&requested, expect->cluster_id);
    append_query_text(expect->name);
    append_query_text(expect->target);
    sr_buf_append(&requested, expect->public_key,
                  expect->public_key != NULL ? SR_SIGNING_BYTES : 0);
    return expect->name != NULL && expect->fingerprint == NULL && expect->sha256 == NULL &&
           expect->sequence_min == 0 && expect->revision_min == 0;
}

static struct opened *prefix_of(const struct sr_manifest_expect *expect)
{
    uint64_t sum = (expect->target != NULL) + 2 * (uint64_t)(expect->public_key != NULL);
    for (const char *at = expect->name; *at != 0; at++) {
        sum = (sum ^ (unsigned char)*at) * UINT64_C(0x100000001b3); /* FNV */
    }
    return &manifests[(sum >> 32) % MANIFESTS];
}

static void give_back(struct opened *opened)
{
    __real_sr_manifest_free(opened->manifest);
    sr_buf_close(&opened->requested);
    *opened = (struct opened){0};
}

static struct sr_manifest *lend(struct opened *opened, struct sr_manifest *manifest)
{
    struct lent *lent = sr_alloc(sizeof(*lent));
    *lent = (struct lent){.manifest = *manifest, .of = opened, .own = manifest};
    if (opened != NULL) {
        opened->users++;
    }
    return &lent->manifest;
}

static int result_of(struct opened *opened, struct sr_manifest **ret, struct sr_err *err)
{
    if (opened->status == SR_OK) {
        *ret = lend(opened, opened->manifest);
    } else if (err != NULL) {
        *err = opened->err;
    }
    return opened->status;
}

int __wrap_sr_manifest_open(struct sr_bytes file, const struct sr_manifest_expect *expect,
                            struct sr_manifest **ret, struct sr_err *err)
{
    struct sr_manifest *manifest = NULL;
    struct opened *opened = build_query(file, expect) ? prefix_of(expect) : NULL;
    if (opened != NULL && opened->requested.size == requested.size &&
        memcmp(opened->requested.data, requested.data, requested.size) == 0) {
        return result_of(opened, ret, err);
    }
    if (opened == NULL || opened->users > 0) {
        int status = __real_sr_manifest_open(file, expect, &manifest, err);
        if (status == SR_OK) {
            *ret = lend(NULL, manifest);
        }
        return status;
    }
    give_back(opened);
    opened->status = __real_sr_manifest_open(file, expect, &opened->manifest, &opened->err);
    sr_buf_append(&opened->requested, requested.data, requested.size);
    return result_of(opened, ret, err);
}

void __wrap_sr_manifest_free(struct sr_manifest *manifest)
{
    struct lent *lent = (struct lent *)(void *)manifest;
    if (lent != NULL && lent->of != NULL) {
        lent->of->users--;
    } else if (lent != NULL) {
        __real_sr_manifest_free(lent->own);
    }
    sr_free(lent);
}

/* ---- Cleanup ---- */

void parse_cache_close(void)
{
    for (size_t i = 0; i < MANIFESTS; i++) {
        give_back(&manifests[i]);
    }
    sr_buf_close(&requested);
}
