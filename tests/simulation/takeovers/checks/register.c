/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the register of erasures never contradicts the history (decision 0401). Status and
 * the console show what this file reads, and checks/report.c examines the report. It exists from
 * feature level 2 on.
 *
 * The history knows what has happened to each person without the register. This file adds only
 * which requests and certificates each cluster has shown, in order to notice when one disappears.
 */
#include <string.h>

#include "storage/state/erasure/register.h"
#include "tests/simulation/takeovers/history.h"

/* What a cluster shows about one person. */
struct evidence {
    Strongroom__ErasureRecord__State state; /* of the open request; UNKNOWN: there is none */
    bool has_certificate;
    uint8_t digest[SR_SHA256_BYTES]; /* of the certificate's record */
    /* Its last canceled request is one that a diverged cluster had carried out. */
    bool is_erasure_withdrawn;
};

static struct evidence read_evidence(struct sr_view *view, const Strongroom__ErasureState *state,
                                     unsigned person)
{
    const uint8_t *id = history.lives[history.people[person].first_life].id.id;
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    SR_SHARED Strongroom__ErasureCertificate *certificate = NULL;
    struct evidence evidence = {0};
    struct sr_err err = {0};
    world_require(sr_register_load(view, id, &request, &err), &err, "read a request");
    world_require(sr_register_certificate(view, id, &certificate, &err), &err,
                  "read a certificate");
    SR_SHARED Strongroom__ErasureRecord *dropped = NULL;
    world_require(sr_register_last_dropped(view, id, &dropped, &err), &err,
                  "read a closed request");
    evidence.is_erasure_withdrawn = dropped != NULL && dropped->erased_ms != 0;
    if (request.exists) {
        evidence.state = sr_register_state(view, state, &request);
    }
    if (certificate != NULL) {
        evidence.has_certificate = true;
        sr_check(sr_sha256(sr_bytes_from(certificate->record), evidence.digest, NULL) == SR_OK);
    }
    return evidence;
}

static void violate(const struct cluster *cluster, unsigned person, const char *what)
{
    world_violate("register: %s: cluster %u, %s", what, cluster->number,
                  HISTORY_NAME(FACT_HELD + person));
}

static bool has_bit(unsigned bits, unsigned person)
{
    return (bits >> person & 1) != 0;
}

static unsigned erased_fact(unsigned person)
{
    return FACT_ERASED + history.people[person].first_life; /* no person returns at this level */
}

/* ---- Any state ---- */

static void check_state(const struct cluster *cluster, const struct snapshot *now, unsigned person,
                        const struct evidence *evidence)
{
    bool shows_erased = evidence->state == SR_REQUEST_STATE(DESTROYING) ||
                        evidence->state == SR_REQUEST_STATE(COMPLETE);
    if (shows_erased && history_life_at(cluster, person) != NO_LIFE) {
        violate(cluster, person, "a person with a key is shown as erased");
    }
    if ((shows_erased || evidence->has_certificate) && !history_was_true(erased_fact(person))) {
        violate(cluster, person, "no cluster has made the erasure that is shown");
    }
    if (evidence->state == SR_REQUEST_STATE(AWAITING_APPROVAL) &&
        now->facts[FACT_HELD + person]->value) {
        violate(cluster, person, "the request for a held person is not suspended");
    }
}

/* ---- Log entries ---- */

/* A superseded cluster can still have the key in a remainder, or upload it again. */
static void check_new_certificate(const struct cluster *cluster, unsigned person,
                                  const struct evidence *evidence)
{
    sr_check(history.certificate_count < CERTIFICATES_MAX);
    memcpy(history.certificates[history.certificate_count++], evidence->digest, SR_SHA256_BYTES);
    world_count(COUNT_CERTIFICATES);
    if (history_life_at(cluster, person) != NO_LIFE) {
        violate(cluster, person, "a person with a key gets a certificate");
    }
    for (unsigned target = 0; history.cluster_count == 1 && target < TARGETS; target++) {
        if (has_bit(check_keys_at(target), history.people[person].first_life)) {
            violate(cluster, person, "a target has the key at the time of the certificate");
        }
    }
}

static void check_change(const struct cluster *cluster, const struct snapshot *now, unsigned person,
                         const struct evidence *evidence)
{
    const struct snapshot *before = history_latest(cluster);
    unsigned life = history.people[person].first_life;
    /* A request from a diverged history gets a certificate of its own. */
    bool is_closed =
        has_bit(before->requested, person) && evidence->state == SR_REQUEST_STATE(UNKNOWN);
    if (memcmp(cluster->certificates[person], evidence->digest, SR_SHA256_BYTES) != 0) {
        if (evidence->has_certificate && (is_closed || !has_bit(before->certified, person))) {
            check_new_certificate(cluster, person, evidence);
        } else {
            violate(cluster, person, "a certificate changes");
        }
    }
    if (is_closed && now->facts[FACT_HELD + person]->value && !evidence->has_certificate &&
        history.decision != DECISION_CANCEL) {
        violate(cluster, person, "the request for a held person is forgotten");
    }
    if (!before->facts[FACT_HIDDEN + person]->value && now->facts[FACT_HIDDEN + person]->value &&
        before->facts[FACT_DATED + life]->value && history_life_at(cluster, person) != NO_LIFE &&
        history.decision != DECISION_APPROVE) {
        violate(cluster, person, "a retained person is hidden without an approval");
    }
}

/* ---- Takeovers ---- */

/* Returns a bit for each person whose certificate the takeover of @cluster had to read. */
static unsigned certified_in_sources(const struct cluster *cluster)
{
    const struct takeover_run *run = cluster->run;
    unsigned bits = run->disk != NULL ? history_at(run->parent, run->disk_index)->certified : 0;
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if ((backup->snapshot->certified & ~bits) != 0 && check_is_source(run, backup)) {
            bits |= backup->snapshot->certified;
        }
    }
    return bits;
}

static bool was_issued(const uint8_t digest[SR_SHA256_BYTES])
{
    for (size_t i = 0; i < history.certificate_count; i++) {
        if (memcmp(history.certificates[i], digest, SR_SHA256_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

static void check_inherited(const struct cluster *cluster, const struct snapshot *first,
                            unsigned person, const struct evidence *evidence)
{
    const struct version *erasure = first->facts[erased_fact(person)];
    if (!evidence->has_certificate && has_bit(certified_in_sources(cluster), person)) {
        violate(cluster, person, "a takeover loses a certificate");
    }
    if (evidence->has_certificate && !was_issued(evidence->digest)) {
        violate(cluster, person, "a takeover changes a certificate");
    }
    /* The version is the new cluster's own if a hold has prevented another cluster's erasure. */
    if (erasure->cluster == cluster && !erasure->value &&
        history_life_at(cluster, person) != NO_LIFE && !evidence->is_erasure_withdrawn &&
        evidence->state == SR_REQUEST_STATE(UNKNOWN)) {
        violate(cluster, person, "a takeover forgets the erasure of a held person");
    }
}

void check_register(struct cluster *cluster, struct sr_store *store, struct snapshot *now)
{
    if (!world_has(SCENARIO_LEVEL_2)) {
        return;
    }
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(store);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_err err = {0};
    world_require(sr_view_open(store, &view, &err), &err, "open a view");
    now->requested = now->certified = 0;
    for (unsigned person = 0; person < history.person_count; person++) {
        struct evidence evidence = read_evidence(view, state, person);
        check_state(cluster, now, person, &evidence);
        (now == cluster->snapshots ? check_inherited : check_change)(cluster, now, person,
                                                                     &evidence);
        memcpy(cluster->certificates[person], evidence.digest, SR_SHA256_BYTES);
        now->requested |= (unsigned)(evidence.state != SR_REQUEST_STATE(UNKNOWN)) << person;
        now->certified |= (unsigned)evidence.has_certificate << person;
    }
    check_report(cluster, view, now);
}
