/* SPDX-License-Identifier: Apache-2.0
 *
 * Records what each cluster, backup, and target really had, and declares the checks of the five
 * invariants (docs/guarantees.md, P10 to P14) against that.
 *
 * A *fact* is something that a takeover must not roll back, such as whether a user exists. The
 * history reads the facts from a cluster's effective state after each log entry, and each change
 * is a new *version*. It reads no control row and no stamp, because those are under test.
 *
 * A *life* of a person lasts from a first write to an erasure, and has one subject key. A person
 * who returns starts another. The history identifies a life by the bytes of its key, because the
 * key epochs of two clusters cannot be compared.
 */
#ifndef SR_TESTS_SIMULATION_TAKEOVERS_HISTORY_H
#define SR_TESTS_SIMULATION_TAKEOVERS_HISTORY_H

#include "storage/erasure/subject_table.h"
#include "storage/target/target.h"
#include "tests/simulation/takeovers/world.h"

#define USERS       3
#define REVOCATIONS 6
#define DOCUMENTS   3 /* records with a retained version to purge */
#define PEOPLE      12
#define LIVES       24
#define WRITES_MAX  64
#define NO_PERSON   PEOPLE
#define NO_LIFE     LIVES
#define NAME_BYTES  32

/* The number of the first fact of each kind. A fact is false at first. */
enum {
    FACT_USER = 0,
    FACT_REVOKED = FACT_USER + USERS,
    FACT_PURGED = FACT_REVOKED + REVOCATIONS,
    FACT_HELD = FACT_PURGED + DOCUMENTS,
    FACT_HIDDEN = FACT_HELD + PEOPLE,
    FACT_DATED = FACT_HIDDEN + PEOPLE, /* the life has its retain-until date */
    FACT_ERASED = FACT_DATED + LIVES,
    FACTS = FACT_ERASED + LIVES
};

#define VERSIONS_MAX      512
#define SNAPSHOTS_MAX     256
#define BACKUPS_MAX       2048
#define ANNOUNCEMENTS_MAX 64
#define CERTIFICATES_MAX  128

struct version {
    unsigned fact;
    bool value;
    const struct cluster *cluster; /* that made the change; NULL: it is the initial value */
    uint64_t index;
    /* A cancellation that no backup has, and that a restore has learned from the subject keys of a
     * person whom it then dropped as too new. Nothing records it. */
    bool is_unrecorded;
};

/* The state of a cluster from a log index on. */
struct snapshot {
    uint64_t index;
    int64_t revision;
    uint64_t writes; /* a bit for each that it has had and not deleted, even if it was erased */
    const struct version *facts[FACTS];
    unsigned requested; /* a bit for each person with an open request in the register */
    unsigned certified; /* and for each with a certificate */
};

struct cluster {
    unsigned number; /* in the order of creation */
    Strongroom__Generation generation;
    const struct takeover_run *run; /* that created it; NULL: it is the first */
    size_t versions_before;         /* the number of those that existed at its creation */
    struct snapshot snapshots[SNAPSHOTS_MAX];
    size_t snapshot_count;
    uint64_t witnessed_index;       /* as its voter would report it */
    unsigned keys;                  /* a bit for each life whose key it has */
    uint32_t erased_epochs[PEOPLE]; /* as in its subject table; a higher one shows an erasure */
    unsigned discarded; /* a bit for each cluster whose remainder it or an ancestor has given up */
    uint8_t certificates[PEOPLE][SR_SHA256_BYTES]; /* their digests; zero: there is none */
};

/* Each write has a record of its own. */
struct write {
    char key[NAME_BYTES];
};

/* Only one cluster starts a life, and only if it has all earlier ones of that person as erased. */
struct life {
    unsigned person;
    struct sr_subject id;
    uint8_t key[SR_KEY_BYTES];
    uint64_t writes;
    uint64_t date_ms; /* the only retain-until date that it gets; 0: none yet */
    /* Some cluster has erased the person, and this life has not started with knowledge of that. An
     * erasure names only the person, so a takeover may apply it to this life. */
    bool may_be_erased;
};

struct person {
    unsigned first_life;
    unsigned last_life;
};

struct backup {
    char name[SR_TARGET_NAME_MAX]; /* of its manifest */
    unsigned target;
    const struct cluster *cluster;
    const struct snapshot *snapshot;
    int64_t revision;
    uint64_t event;           /* of its arrival */
    uint64_t late_arrival_ms; /* 0, unless its sender had stopped by then */
    bool is_deleted;
};

struct announcement {
    Strongroom__Generation generation;
    unsigned target;
    uint64_t event;
    uint64_t time_ms;
};

/* What a person's command decides about the request for an erasure. */
enum decision { DECISION_NONE, DECISION_REQUEST, DECISION_APPROVE, DECISION_CANCEL };

struct history {
    enum decision decision; /* of the command that is being applied */
    struct cluster clusters[CLUSTERS_MAX];
    size_t cluster_count;
    struct version versions[VERSIONS_MAX];
    size_t version_count;
    struct write writes[WRITES_MAX];
    size_t write_count;
    uint64_t deleted_writes; /* by any cluster */
    struct person people[PEOPLE];
    unsigned person_count;
    struct life lives[LIVES];
    unsigned life_count;
    int64_t purgeable_revisions[DOCUMENTS]; /* 0: not written yet */
    struct backup backups[BACKUPS_MAX];
    size_t backup_count;
    struct announcement announcements[ANNOUNCEMENTS_MAX];
    size_t announcement_count;
    /* The digests of all that any cluster has signed. */
    uint8_t certificates[CERTIFICATES_MAX][SR_SHA256_BYTES];
    size_t certificate_count;
};
extern struct history history;

/* ---- history.c ---- */

/* Returns the user, the key, or the subject that @fact is about. */
char *history_name(unsigned fact, char out[NAME_BYTES]);
#define HISTORY_NAME(fact)    history_name(fact, (char[NAME_BYTES]){0})
#define PERSON_PREFIX(person) sr_bytes_of(HISTORY_NAME(FACT_HELD + (person)))
/* @fact is at least FACT_HELD. */
unsigned history_person_of(unsigned fact);
/* Returns the life of @person whose key is in a row of @table, or NO_LIFE. */
unsigned history_life_in(struct sr_subjects *table, unsigned person);
/* Returns that of which @cluster now has the key, or NO_LIFE. */
unsigned history_life_at(const struct cluster *cluster, unsigned person);
const char *history_kind(unsigned fact);
/* Reads the value that @fact has in @store. */
bool history_read(struct sr_store *store, unsigned fact);
/* Whether @fact is a purge, a date, or an erasure, and @store lacks what that applies to. A
 * takeover from an earlier point has then nothing to repeat. */
bool history_is_moot(struct sr_store *store, unsigned fact);
/* Whether any cluster has ever made @fact true. */
bool history_was_true(unsigned fact);

/* The order of generations, and of versions, independently of the product. As memcmp. */
int history_compare_generations(const Strongroom__Generation *a, const Strongroom__Generation *b);
int history_compare_versions(const struct version *a, const struct version *b);

struct cluster *history_find(uint64_t cluster_id); /* NULL: it is unknown */
const struct snapshot *history_at(const struct cluster *cluster, uint64_t index);
const struct snapshot *history_latest(const struct cluster *cluster);

/* Adds the cluster of @node, which is the first or has just taken over, and checks it. */
void history_add_cluster(struct node *node);
/* Adds a version of @fact that the new @cluster has made. */
struct version *history_add_version(const struct cluster *cluster, unsigned fact, bool value,
                                    uint64_t index);
/* Adds the life of @person that the voter @node has just started with the key @id, and returns it.
 */
unsigned history_add_life(struct node *node, unsigned person, struct sr_subject id);
/* Records what the last entry of the voter @node has changed. It has added or deleted @writes. */
void history_observe(struct node *node, uint64_t writes);
/* Records how far the changes of the voter @node are witnessed. */
void history_observe_witnesses(struct node *node);
/* Record an object that @sender has stored, or that was deleted. */
void history_add_object(unsigned target, const struct process *sender, const char *name,
                        struct sr_bytes content);
void history_delete_object(unsigned target, const char *name);
/* Whether any backup of @cluster was deleted at @target. */
bool history_has_expired(const struct cluster *cluster, unsigned target);

/* ---- checks/order.c: order and fencing ---- */

/* The new @cluster is above every generation that its takeover could see. */
void check_generation(const struct cluster *cluster);
/* Returns the first announcement at @target that is higher than @cluster, or NULL. */
const struct announcement *check_find_successor(const struct cluster *cluster, unsigned target);
/* @node may serve now. */
void check_serving(const struct node *node);
/* With all links up and all machines on, only the highest generation serves. */
void check_one_serves(void);

/* ---- checks/loss.c ---- */

/* Whether the takeover @run had to read @backup's cluster at its target. It need not read a
 * generation below its parent, nor what the operator has accepted to be unreadable. */
bool check_must_read(const struct takeover_run *run, const struct cluster *cluster,
                     unsigned target);
/* Whether @backup was there for @run to read. */
bool check_is_source(const struct takeover_run *run, const struct backup *backup);
/* Checks the records of the new @cluster in @store, and returns the writes that it has. */
uint64_t check_loss(const struct cluster *cluster, struct sr_store *store);

/* ---- checks/access.c ---- */

/* Checks the facts of the new @cluster in @store, and sets their versions in @first. */
void check_access(const struct cluster *cluster, struct sr_store *store, struct snapshot *first);
/* Each change that is witnessed is in every later cluster that has reached a witness. */
void check_witnessed(void);

/* ---- checks/register.c ---- */

/* Checks the register of @cluster in @store, and records it in @now, whose facts are set. That is
 * either the first snapshot of a new cluster, or follows the latest one. */
void check_register(struct cluster *cluster, struct sr_store *store, struct snapshot *now);

/* ---- checks/report.c ---- */

/* Checks the report of the cluster in @view against @now, which check_register has completed. */
void check_report(const struct cluster *cluster, struct sr_view *view, const struct snapshot *now);

/* ---- checks/keys.c ---- */

/* Returns a bit for each life whose key the recovery key finds at @target. */
unsigned check_keys_at(unsigned target);
/* @node has deleted the object @name, before which @target had the keys @before. */
void check_key_deletion(const struct node *node, unsigned target, const char *name,
                        unsigned before);
/* @cluster is about to record that it has erased @person. */
void check_erasure(const struct cluster *cluster, unsigned person);
/* The takeover of the new @cluster has erased only keys that it was allowed to. */
void check_destroyed_keys(const struct cluster *cluster);

#endif
