/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one restore test, step by step.
 *
 *   plan ──► room? ──► fetch ──► stage, read back, compare ──► a signed result
 *     └────────┴─────────┴─────────┴──► a failure: the backup is to blame: a bad result
 *                                                  the target or this machine is: an error
 */
#include "storage/backup/restore_test.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/tree.h"
#include "storage/backup/restore_test_internal.h"
#include "storage/backup/stage.h"

/* If an archive is pruned after the target was listed, plan again, at most this often. */
#define PLANS_MAX 3
#define PAUSE_MS  1000

static bool is_stopped(const struct testing *testing)
{
    const atomic_bool *stop = testing->options->stop;
    return stop != NULL && atomic_load(stop);
}

static void tell_progress(const struct testing *testing, const char *doing, uint64_t done,
                          uint64_t size)
{
    if (testing->options->progress != NULL) {
        testing->options->progress(testing->options->arg, doing, done, size);
    }
}

static uint64_t wall_ms(const struct testing *testing)
{
    return testing->options->wall_ms(testing->options->arg);
}

/* ---- Which archive ---- */

static void set_bytes(ProtobufCBinaryData *out, uint8_t *copy, const void *data, size_t size)
{
    memcpy(copy, data, size);
    *out = (ProtobufCBinaryData){.data = copy, .len = size};
}

static void name_archive(struct testing *testing, uint64_t cluster_id, const char *target,
                         uint64_t sequence, const uint8_t *archive_id, const uint8_t *sha256)
{
    struct sr_restore_test_result *tested = testing->tested;
    Strongroom__Proof *said = &tested->said;
    (void)snprintf(tested->target_name, sizeof(tested->target_name), "%s", target);
    said->cluster_id = cluster_id;
    said->target = tested->target_name;
    said->sequence = sequence;
    set_bytes(&said->archive_id, tested->archive_id, archive_id, SR_ARCHIVE_ID_BYTES);
    set_bytes(&said->manifest_sha256, tested->manifest_sha256, sha256, SR_MANIFEST_HASH_BYTES);
    testing->is_known = true;
}

static void begin_test(struct testing *testing)
{
    const struct sr_restore_test_options *options = testing->options;
    struct sr_restore_test_result *tested = testing->tested;
    strongroom__proof__init(&tested->said);
    tested->said.format = SR_MANIFEST_FORMAT;
    tested->said.begun_ms = wall_ms(testing);
    (void)snprintf(tested->prover, sizeof(tested->prover), "%s", options->prover);
    tested->said.prover = tested->prover;
    tested->said.reason = tested->reason;
    if (options->sequence != 0) {
        name_archive(testing, options->cluster_id, options->target_name, options->sequence,
                     options->archive_id, options->manifest_sha256);
    }
}

/* ---- Plan ---- */

static int plan_once(struct testing *testing, struct sr_err *err)
{
    const struct sr_restore_test_options *options = testing->options;
    struct sr_restore_options plan_options = {.cluster_id = options->cluster_id,
                                .signed_by = options->fingerprint,
                                .public_key = options->public_key,
                                .target = options->target_name,
                                .sequence = options->sequence};
    tell_progress(testing, "looking at what is there", 0, 0);
    sr_plan_free(testing->plan);
    testing->plan = NULL;
    return sr_plan_make(options->target, &plan_options, &testing->plan, err);
}

static int check_base(struct testing *testing, struct sr_err *err)
{
    const struct sr_restore_test_options *options = testing->options;
    const struct sr_manifest *base = sr_plan_base(testing->plan);
    if (options->sequence != 0 &&
        memcmp(base->sha256, options->manifest_sha256, SR_MANIFEST_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_REFUSED,
                          "swapped: the manifest of snapshot %" PRIu64
                          " is not the one that was put there",
                          options->sequence);
    }
    sr_check(base->said->archive_id.len == SR_ARCHIVE_ID_BYTES);
    memcpy(testing->tested->fingerprint, testing->plan->fingerprint,
           sizeof(testing->tested->fingerprint));
    name_archive(testing, base->said->cluster_id, base->said->target, base->said->sequence,
                 base->said->archive_id.data, base->sha256);
    return SR_OK;
}

static bool may_be_passing(int status)
{
    return status == SR_NOT_FOUND || status == SR_CORRUPT || status == SR_REFUSED;
}

static int make_plan(struct testing *testing, struct sr_err *err)
{
    int status = plan_once(testing, err);
    for (int i = 1; i < PLANS_MAX && may_be_passing(status) && !is_stopped(testing); i++) {
        (void)sr_clock_sleep(PAUSE_MS, testing->options->stop);
        status = plan_once(testing, err);
    }
    return status == SR_OK ? check_base(testing, err) : status;
}

/* ---- Fetch ---- */

static void on_fetch(void *arg, const struct sr_manifest *manifest, uint64_t bytes)
{
    tell_progress(
        arg, manifest->said->kind == SR_ARCHIVE_FULL ? "fetching the snapshot" : "fetching changes",
        bytes, manifest->said->size);
}

static int fetch_archives(struct testing *testing, struct sr_err *err)
{
    int status = sr_restore_test_check_room(testing, err);
    for (size_t i = 0; status == SR_OK && i < testing->plan->step_count; i++) {
        status = sr_fetch_archive(&testing->fetch, testing->plan->steps[i], err);
    }
    return status;
}

/* ---- Stage ---- */

static void on_stage(void *arg, size_t number, uint64_t bytes)
{
    const struct testing *testing = arg;
    tell_progress(arg, number == 0 ? "restoring the snapshot" : "restoring changes", bytes,
                  testing->plan->steps[number]->said->size);
}

static int stage(struct testing *testing, struct sr_stage_result *ret, struct sr_err *err)
{
    const struct sr_restore_test_options *options = testing->options;
    struct sr_stage stage = {
        .plan = testing->plan,
        .fetch = &testing->fetch,
        .keys = &options->keys,
        .subjects = options->subjects,
        .staged = {.writer = {.dir = testing->state,
                              .keyring = testing->keyring,
                              .cluster_id = testing->cluster_id,
                              .member_id = testing->member_id,
                              .disk_reserve_bytes = options->disk_reserve_bytes},
                   .configuration = sr_bytes_of("drill")}, /* no node ever starts with it */
        .stopping = options->stop,
        .progress = on_stage,
        .arg = testing,
    };
    return sr_stage_run(&stage, ret, err);
}

static int restore(struct testing *testing, struct sr_err *err)
{
    struct sr_restore_test_result *tested = testing->tested;
    const struct sr_manifest *last = sr_plan_last(testing->plan);
    struct sr_stage_result result = {0};
    int status = stage(testing, &result, err);
    if (status != SR_OK) {
        return status;
    }
    if (!result.state_hash_is_proven) {
        return sr_err_set(err, SR_CORRUPT, "the manifest of %s has no state hash to compare with",
                          last->said->object);
    }
    tested->said.revision = result.staged.revision;
    tested->said.changes_sequence =
        last->said->kind == SR_ARCHIVE_INCREMENTAL ? last->said->sequence : 0;
    set_bytes(&tested->said.state_hash, tested->state_hash, result.keyed_state,
              sizeof(result.keyed_state));
    tested->versions = result.staged.versions;
    return SR_OK;
}

/* ---- The result ---- */

/* Whether @status is the fault of the backup. Otherwise @err says what is wrong. */
static bool is_verdict(const struct testing *testing, int status, struct sr_err *err)
{
    struct sr_err other = {0};
    bool says_so = status == SR_CORRUPT || status == SR_REFUSED || status == SR_NOT_FOUND ||
                   status == SR_FORMAT;
    /* The cluster's own secret must decrypt its backups; a recovery key may be foreign. */
    says_so = says_so || (status == SR_KEY && testing->options->keys.secret != NULL);
    if (!says_so || !testing->is_known || is_stopped(testing)) {
        return false;
    }
    /* A target that is gone, or refuses us, gives the same statuses. So probe it. */
    struct sr_target *of_keys = testing->options->subjects.target;
    if (sr_target_probe(testing->options->target, false, &other) != SR_OK ||
        (of_keys != NULL && sr_target_probe(of_keys, false, &other) != SR_OK)) {
        *err = other;
        return false;
    }
    return true;
}

/* Make @text valid for a proof: short, whole characters, no control characters. */
static void set_reason(struct sr_restore_test_result *tested, const char *text)
{
    size_t size = strnlen(text, SR_MANIFEST_TEXT_CHARS_MAX + 1);
    while (size > SR_MANIFEST_TEXT_CHARS_MAX ||
           (size > 0 && ((unsigned char)text[size] & 0xc0) == 0x80)) {
        size--;
    }
    for (size_t i = 0; i < size; i++) {
        unsigned char before = i == 0 ? 0 : (unsigned char)tested->reason[i - 1];
        bool shows = sr_manifest_text_may_have(before, (unsigned char)text[i]);
        tested->reason[i] = (char)(shows ? text[i] : '?');
    }
    tested->reason[size] = 0;
}

static int conclude(struct testing *testing, int status, struct sr_err *err)
{
    struct sr_restore_test_result *tested = testing->tested;
    if (status != SR_OK && !is_verdict(testing, status, err)) {
        return err->status == SR_OK ? status : err->status;
    }
    tested->said.good = status == SR_OK;
    if (status != SR_OK) {
        set_reason(tested, err->text);
    }
    uint64_t now_ms = wall_ms(testing);
    tested->said.bytes = testing->fetch.fetched_bytes;
    /* If the clock was set back meanwhile, the duration is unknown. */
    tested->said.ended_ms = now_ms > tested->said.begun_ms ? now_ms : tested->said.begun_ms;
    return sr_proof_sign(&tested->said, testing->options->signing_seed, &tested->file, err);
}

static int run_test(struct testing *testing, struct sr_err *err)
{
    int status = sr_restore_test_make_place(testing, err);
    if (status == SR_OK) {
        status = make_plan(testing, err);
    }
    if (status == SR_OK) {
        status = fetch_archives(testing, err);
    }
    if (status == SR_OK) {
        status = restore(testing, err);
    }
    return status;
}

int sr_restore_test(const struct sr_restore_test_options *options,
                    struct sr_restore_test_result **ret, struct sr_err *err)
{
    struct sr_err ignored = {0};
    struct testing testing = {.options = options, .tested = sr_zalloc(sizeof(*testing.tested))};
    testing.fetch = (struct sr_fetch){.target = options->target,
                                      .dir = testing.fetched,
                                      .can_wait = true,
                                      .stopping = options->stop,
                                      .progress = on_fetch,
                                      .arg = &testing};
    begin_test(&testing);
    int status = conclude(&testing, run_test(&testing, err), err);
    sr_plan_free(testing.plan);
    sr_keyring_close(testing.keyring);
    (void)sr_copy_remove_slowly(options->work, options->stop, &ignored);
    if (status == SR_OK) {
        *ret = testing.tested;
    } else {
        sr_restore_test_result_close(testing.tested);
    }
    return status;
}

void sr_restore_test_result_close(struct sr_restore_test_result *tested)
{
    if (tested != NULL) {
        sr_buf_close(&tested->file);
        sr_free(tested);
    }
}

int sr_restore_test_result_put(const struct sr_restore_test_result *tested,
                               struct sr_target *target, struct sr_err *err)
{
    struct sr_target_put_options options = {.replace = true};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_proof_name(tested->said.cluster_id, tested->said.sequence, name);
    return sr_target_put_bytes(target, name, tested->file.data, tested->file.size, &options, err);
}
