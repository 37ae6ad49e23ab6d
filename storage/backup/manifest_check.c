/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares manifests with archives, and with each other. The latter walks the chain backward from
 * the newest manifest, and distinguishes pruned manifests from missing ones.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/manifest.h"

/* ---- Against an archive ---- */

static int swapped(const struct sr_manifest *manifest, struct sr_err *err, const char *what)
{
    return sr_err_set(err, SR_REJECTED, "swapped: %s is not the archive of its manifest: %s",
                      manifest->body->object, what);
}

int sr_manifest_check_header(const struct sr_manifest *manifest,
                             const struct sr_archive_header *header, struct sr_err *err)
{
    const Strongroom__Manifest *body = manifest->body;
    if (header->cluster_id != body->cluster_id) {
        return swapped(manifest, err, "cluster mismatch");
    }
    if (header->kind !=
        (body->kind == SR_ARCHIVE_FULL ? SR_ARCHIVE_FULL : SR_ARCHIVE_INCREMENTAL)) {
        return swapped(manifest, err, "kind mismatch");
    }
    if (memcmp(header->id, body->archive_id.data, SR_ARCHIVE_ID_BYTES) != 0) {
        return swapped(manifest, err, "archive ID mismatch");
    }
    if (header->since != body->since_revision || header->revision != body->until_revision ||
        header->index != body->index || header->term != body->term) {
        return swapped(manifest, err, "revision, index, or term mismatch");
    }
    return SR_OK;
}

int sr_manifest_check_info(const struct sr_manifest *manifest, const struct sr_archive_info *info,
                           struct sr_err *err)
{
    const Strongroom__Manifest *body = manifest->body;
    SR_TRY(sr_manifest_check_header(manifest, &info->header, err));
    if (memcmp(info->keyed_content, body->content_hash.data, SR_SNAPSHOT_HASH_BYTES) != 0 ||
        info->versions != body->versions || info->control_rows != body->control_rows) {
        return swapped(manifest, err, "content mismatch");
    }
    if (info->audit.head.number != body->audit_until ||
        (body->audit_until > 0 &&
         memcmp(info->audit.head.hash, body->audit_hash.data, SR_AUDIT_HASH_BYTES) != 0)) {
        return swapped(manifest, err, "audit log head mismatch");
    }
    if (body->state_hash.len > 0 &&
        memcmp(info->keyed_state, body->state_hash.data, body->state_hash.len) != 0) {
        return swapped(manifest, err, "state hash mismatch");
    }
    return SR_OK;
}

int sr_manifest_check_size(const struct sr_manifest *manifest, uint64_t size, struct sr_err *err)
{
    const Strongroom__Manifest *body = manifest->body;
    if (size < body->size) {
        return sr_err_set(err, SR_CORRUPT,
                          "truncated: %s has %" PRIu64 " bytes, but its manifest records %" PRIu64,
                          body->object, size, body->size);
    }
    if (size > body->size) {
        return sr_err_set(err, SR_CORRUPT, "edited: the size of %s does not match its manifest",
                          body->object);
    }
    return SR_OK;
}

/* ---- Against each other ---- */

struct chain {
    struct sr_manifest **list; /* by sequence */
    size_t count;
    bool *member; /* of each: whether it is on the chain */
    struct sr_manifest_chain result;
};

static int by_sequence(const void *a, const void *b)
{
    uint64_t left = (*(struct sr_manifest *const *)a)->body->sequence;
    uint64_t right = (*(struct sr_manifest *const *)b)->body->sequence;
    return (left > right) - (left < right);
}

/* The index of @sequence in the list; @count when it is not there. */
static size_t find_link(const struct chain *chain, uint64_t sequence)
{
    size_t low = 0;
    size_t high = chain->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (chain->list[middle]->body->sequence < sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < chain->count && chain->list[low]->body->sequence == sequence ? low : chain->count;
}

static int check_same_origin(const struct chain *chain, struct sr_err *err)
{
    const struct sr_manifest *newest = chain->list[chain->count - 1];
    for (size_t i = 0; i + 1 < chain->count; i++) {
        const struct sr_manifest *one = chain->list[i];
        if (one->body->cluster_id != newest->body->cluster_id ||
            strcmp(one->body->target, newest->body->target) != 0 ||
            one->body->kind != newest->body->kind) {
            return sr_err_set(err, SR_REJECTED,
                              "foreign: %s and %s differ in cluster, target, or kind",
                              one->body->object, newest->body->object);
        }
        if (one->body->sequence == chain->list[i + 1]->body->sequence) {
            return sr_err_set(err, SR_REJECTED,
                              "swapped: there are two manifests of sequence %" PRIu64,
                              one->body->sequence);
        }
    }
    return SR_OK;
}

/* @link of @from names the manifest at @at. Check that it is exactly that one. */
static int follow(struct chain *chain, const struct sr_manifest *from,
                  const Strongroom__ManifestLink *link, size_t at, struct sr_err *err)
{
    const struct sr_manifest *to = chain->list[at];
    if (memcmp(to->sha256, link->sha256.data, SR_MANIFEST_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "reordered: manifest %" PRIu64 " follows a different manifest %" PRIu64
                          " than the stored one",
                          from->body->sequence, link->sequence);
    }
    if (to->body->until_revision > from->body->until_revision) {
        return sr_err_set(err, SR_CORRUPT,
                          "reordered: manifest %" PRIu64 " ends at an earlier revision than "
                          "manifest %" PRIu64 ", which it follows",
                          from->body->sequence, link->sequence);
    }
    chain->member[at] = true;
    return SR_OK;
}

static void record_missing(struct chain *chain, uint64_t sequence)
{
    chain->result.missing++;
    if (sequence > chain->result.missing_sequence) {
        chain->result.missing_sequence = sequence;
    }
}

/* The manifest that @link names is missing. That is fine if it was pruned: then the older ones are
 * gone too, or are leftovers from before the oldest one that the newest manifest names. */
static int handle_missing_link(struct chain *chain, const Strongroom__ManifestLink *link,
                               struct sr_err *err)
{
    uint64_t oldest = chain->list[chain->count - 1]->body->oldest_sequence;
    if (oldest != 0 && link->sequence < oldest) {
        return SR_OK;
    }
    if (chain->list[0]->body->sequence < link->sequence) {
        return sr_err_set(
            err, SR_CORRUPT,
            "truncated: %s backup %" PRIu64 " is missing, although there are older and newer ones",
            sr_archive_kind_text((enum sr_archive_kind)chain->list[0]->body->kind), link->sequence);
    }
    if (oldest != 0) {
        record_missing(chain, link->sequence);
    }
    return SR_OK;
}

/* Walk back from the newest manifest to the first one, or to one whose predecessor was pruned. */
static int walk_incrementals(struct chain *chain, struct sr_err *err)
{
    size_t at = chain->count - 1;
    while (chain->list[at]->body->previous != NULL) {
        const struct sr_manifest *from = chain->list[at];
        const Strongroom__ManifestLink *link = from->body->previous;
        size_t before = find_link(chain, link->sequence);
        if (before == chain->count) {
            return handle_missing_link(chain, link, err);
        }
        SR_TRY(follow(chain, from, link, before, err));
        at = before;
    }
    return SR_OK;
}

static int visit(struct chain *chain, const Strongroom__ManifestLink *link, struct sr_err *err)
{
    size_t at = find_link(chain, link->sequence);
    if (at == chain->count) {
        record_missing(chain, link->sequence);
        return SR_OK;
    }
    return follow(chain, chain->list[chain->count - 1], link, at, err);
}

static int walk_full(struct chain *chain, struct sr_err *err)
{
    const Strongroom__Manifest *newest = chain->list[chain->count - 1]->body;
    if (newest->previous != NULL) {
        SR_TRY(visit(chain, newest->previous, err));
    }
    for (size_t i = 0; i < newest->n_kept; i++) {
        SR_TRY(visit(chain, newest->kept[i], err));
    }
    return SR_OK;
}

/* Move the manifests on the chain to the front. Both parts keep their order. */
static void partition(struct chain *chain)
{
    SR_AUTO_PTR(sr_free) struct sr_manifest **others = sr_calloc(chain->count, sizeof(*others));
    size_t kept = 0;
    size_t left = 0;
    for (size_t i = 0; i < chain->count; i++) {
        if (chain->member[i]) {
            chain->list[kept++] = chain->list[i];
        } else {
            others[left++] = chain->list[i];
        }
    }
    memcpy(chain->list + kept, others, left * sizeof(*others));
    chain->result.count = kept;
}

int sr_manifest_chain_check(struct sr_manifest **list, size_t count, struct sr_manifest_chain *ret,
                            struct sr_err *err)
{
    struct chain chain = {.list = list, .count = count};
    if (count == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "there is no manifest");
    }
    qsort(list, count, sizeof(*list), by_sequence);
    SR_TRY(check_same_origin(&chain, err));
    chain.member = sr_calloc(count, sizeof(*chain.member));
    chain.member[count - 1] = true;
    int status = list[count - 1]->body->kind == SR_ARCHIVE_FULL ? walk_full(&chain, err)
                                                                : walk_incrementals(&chain, err);
    if (status == SR_OK) {
        partition(&chain);
        *ret = chain.result;
    }
    sr_free(chain.member);
    return status;
}
