/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes the commands of blobs on the leader without waiting for their results, so some are lost
 * or stale, and checks a random member.
 */
#include "tests/simulation/workload/blobs.h"

#include "proto/command.h"
#include "storage/state/blob/garbage.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/source.h"
#include "storage/state/blob/upload.h"
#include "tests/simulation/member/threads.h"
#include "tests/simulation/world.h"

#define KEYS 3
static const char *const keys[KEYS] = {"blob/0", "blob/1", "blob/2"};

static bool is_intact(struct sr_view *view, struct sr_bytes key, int64_t revision)
{
    SR_AUTO(sr_buf_close) struct sr_buf data = {0};
    struct sr_blob blob;
    uint8_t hash[SR_DIGEST_BYTES];
    return sr_blob_find(view, key, &revision, &blob, NULL) == SR_OK &&
           sr_blob_read_chunk(view, &blob, revision, 0, &data, NULL) == SR_OK &&
           sr_digest_of(sr_buf_bytes(&data), hash) &&
           sr_digest_of((struct sr_bytes){hash, sizeof(hash)}, hash) &&
           memcmp(hash, blob.digest, sizeof(hash)) == 0;
}

void blobs_check(struct world *world, struct sr_store *store)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    sr_check(sr_view_open(store, &view, NULL) == SR_OK);
    for (size_t i = 0; i < KEYS; i++) {
        struct sr_bytes key = sr_bytes_of(keys[i]);
        struct sr_version version = {.mod_revision = INT64_MAX};
        while (version.mod_revision > sr_view_compact_revision(view) &&
               sr_view_get_any(view, key, version.mod_revision - 1, &version, NULL) == SR_OK) {
            world->blobs.read += !version.tombstone;
            if (!version.tombstone && !is_intact(view, key, version.mod_revision)) {
                world_violate(world, "the blob of revision %lld has lost its data",
                              (long long)version.mod_revision);
            }
        }
    }
}

static void propose_change(struct member *leader, Strongroom__BlobChange__ChangeCase kind,
                           void *message)
{
    Strongroom__BlobChange change = STRONGROOM__BLOB_CHANGE__INIT;
    change.change_case = kind;
    change.write = message;
    Strongroom__Command command = SR_COMMAND(BLOB, blob, &change);
    member_propose_own(leader, &command);
}

static void propose_put(struct member *leader, struct sr_bytes key, Etcdserverpb__BlobSource source)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    source.base.descriptor = &etcdserverpb__blob_source__descriptor;
    put.key = sr_binary_from(key);
    put.blob = &source;
    Strongroom__Command command = SR_COMMAND(PUT, put, &put);
    sr_check(sr_blob_resolve(leader->store, &command, "", &arena, NULL) == SR_OK);
    member_propose_own(leader, &command);
}

/* An upload's token is also its data. */
static void continue_upload(struct member *leader, struct blobs *blobs)
{
    uint32_t step = blobs->step++;
    struct sr_bytes token = {blobs->token, sizeof(blobs->token)};
    struct sr_bytes key = sr_bytes_of(keys[step / 3 % KEYS]);
    if (step % 3 == 2) {
        propose_put(leader, key,
                    (Etcdserverpb__BlobSource){.upload = sr_binary_from(token),
                                               .size = sizeof(blobs->token)});
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf chunk = {0};
    SR_AUTO(sr_buf_close) struct sr_buf secret = {0};
    uint8_t summary[SR_BLOB_SUMMARY_BYTES] = {0};
    threads_enter(leader); /* for a seeded key and nonce */
    if (step % 3 == 0) {
        sr_upload_begin(&blobs->blob, "", key, blobs->token, &secret);
    } else {
        sr_blob_encrypt_chunk(&blobs->blob, 0, token, NULL, &chunk, summary);
    }
    threads_enter(NULL);
    Strongroom__BlobUpload upload = STRONGROOM__BLOB_UPLOAD__INIT;
    upload.key = sr_binary_from(key);
    upload.id = (ProtobufCBinaryData){sizeof(blobs->blob.id), blobs->blob.id};
    upload.ttl = 1;
    upload.size = token.size;
    upload.secret = sr_binary_from(sr_buf_bytes(&secret));
    upload.owner = sr_unconst("scanner");
    upload.chunk = sr_binary_from(sr_buf_bytes(&chunk));
    upload.summary = (ProtobufCBinaryData){sizeof(summary), summary};
    propose_change(leader,
                   step % 3 == 0 ? STRONGROOM__BLOB_CHANGE__CHANGE_CREATE
                                 : STRONGROOM__BLOB_CHANGE__CHANGE_WRITE,
                   &upload);
}

static void collect(struct member *leader, bool expires_uploads)
{
    SR_AUTO_PTR(sr_free) struct sr_blob_scan *scan = sr_zalloc(sizeof(*scan));
    Strongroom__BlobGarbage garbage = STRONGROOM__BLOB_GARBAGE__INIT;
    scan->is_of_uploads = expires_uploads;
    (void)sr_blob_scan_step(scan, leader->store, UINT64_MAX, NULL);
    garbage.keys = scan->keys;
    garbage.n_keys = scan->count;
    propose_change(leader, STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT, &garbage);
}

uint64_t blobs_next(const struct world *world)
{
    return indexes_next(world) != WORLD_NEVER ? world->blobs.at_ns : WORLD_NEVER;
}

void blobs_step(struct world *world)
{
    if (blobs_next(world) > world->now_ns) {
        return;
    }
    world->blobs.at_ns = world->now_ns + (1 + world_random(world, 300)) * WORLD_MS;
    struct member *checked = &world->members[world_random(world, world->count)];
    if (member_serves(checked)) {
        blobs_check(world, checked->store);
    }
    size_t at = world_leader(world);
    if (at == WORLD_MEMBERS_MAX || !member_serves(&world->members[at])) {
        return;
    }
    struct member *leader = &world->members[at];
    ProtobufCBinaryData key = sr_binary_from(sr_bytes_of(keys[world_random(world, KEYS)]));
    uint64_t choice = world_random(world, 12);
    if (choice < 6) {
        continue_upload(leader, &world->blobs);
    } else if (choice < 8) {
        propose_put(leader, sr_bytes_of(keys[world_random(world, KEYS)]),
                    (Etcdserverpb__BlobSource){.copy = key});
    } else if (choice < 11) {
        collect(leader, choice == 8);
    } else {
        Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
        request.key = key;
        Strongroom__Command command = SR_COMMAND(DELETE_RANGE, delete_range, &request);
        member_propose_own(leader, &command);
    }
}
