/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the state and the parts of the takeover simulation (docs/simulation.md).
 *
 *   the product      node.c, offline.c, promotion.c, and remainders.c run its code
 *   its environment  process.c, machine.c, consensus.c, standby.c, and targets.c
 *   the events       workload.c, people.c, faults.c, disk_copy.c, and operator.c
 *   their course     world.c
 *   the invariants   history.h
 *
 * Each run has an operating system process of its own (run.c), so there is one world, and nothing
 * is freed. A simulated process crashes by never being resumed. It cleans nothing up, like a real
 * one.
 */
#ifndef SR_TESTS_SIMULATION_TAKEOVERS_WORLD_H
#define SR_TESTS_SIMULATION_TAKEOVERS_WORLD_H

#include "base/check.h"
#include "node/backup/manager.h"
#include "node/backup/takeover/gate.h"
#include "node/failover/source.h"
#include "proto/command.h"
#include "tests/simulation/takeovers/run.h"
#include "tests/wrap.h"

#define TARGETS      2
#define MACHINES_MAX 12
#define CLUSTERS_MAX 12
#define NEVER        UINT64_MAX
#define PATH_BYTES   96

/* The policy's backup.claim_timeout, which is also that of the heartbeats. */
#define HEARTBEAT_TIMEOUT_MS 3000

/* As WRAP, for a function whose header is included. The linker would not notice that its parameters
 * have changed. */
#define WRAP_CHECKED(type, name, parameters)                                                       \
    __typeof__(name) __wrap_##name;                                                                \
    WRAP(type, name, parameters)

struct cluster;
struct sr_target;

/* ---- Machines and processes ---- */

/* From one machine to one target. */
struct link {
    uint64_t down_until_ms;
    uint64_t stalled_until_ms; /* requests wait until then */
    bool stalls_at_manifest;   /* a stall begins with the next upload of one */
};

struct machine {
    unsigned number; /* 0 is the first cluster's voter, and 1 its standby */
    char data_dir[PATH_BYTES];
    char config_path[PATH_BYTES];
    uint64_t skew_ms; /* of its wall clock */
    struct link links[TARGETS];
    struct cluster *cluster;  /* of its data directory; NULL: that has not been opened yet */
    uint64_t last_index;      /* of its log */
    struct takeover_run *run; /* the last that was to create its cluster */
    struct node *node;        /* NULL: it is off */
    uint64_t power_on_ms;     /* NEVER: it stays off */
    bool is_fenced;           /* a node has stopped on it for a successor */
};

struct process {
    struct machine *machine;
    struct node *node;        /* NULL: it is a command */
    struct takeover_run *run; /* that it is carrying out; NULL: none */
    bool is_dead;
    unsigned steps_left; /* until it crashes; 0: it does not */
    uint64_t started_ms;
    /* When its last failed or slow request to each target returned, or will; 0: there was none. */
    uint64_t troubled_ms[TARGETS];
};

/* The product's consensus interface for one node (consensus.c). */
struct sr_consensus {
    struct node *node;
};

struct node {
    struct process process;
    struct sr_consensus consensus;
    struct sr_config *config;
    struct sr_datadir dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;
    struct sr_origins origins;
    struct sr_backup_manager *backups;
    struct sr_proposer *proposer;
    struct sr_subject_encryptor *encryptor;
    struct sr_gate gate;
    bool keeps_gate;  /* it has restarted within its process, for a promotion */
    bool is_running;  /* its startup is complete */
    uint64_t exit_ms; /* after it was superseded; 0: it was not */
};

enum takeover_kind { TAKEOVER_RESTORE, TAKEOVER_RECOVERY, TAKEOVER_PROMOTION, TAKEOVER_KINDS };

/* One run of a takeover's command. */
struct takeover_run {
    enum takeover_kind kind;
    struct process *process;      /* of the command */
    struct machine *machine;      /* that gets the new cluster */
    struct machine *disk;         /* that it continues; NULL: it is a restore */
    uint64_t disk_index;          /* the end of that log */
    unsigned target;              /* that a restore starts from */
    uint64_t cluster_id;          /* its --cluster; 0: none */
    int64_t at_revision;          /* its --at; 0: none */
    struct cluster *parent;       /* once it is planned */
    int64_t parent_revision;      /* the last that it has of that; 0 for a promotion */
    struct sr_buf losses;         /* that the operator has seen, each with a terminating 0 */
    unsigned steps_after_consent; /* until it crashes; 0: it does not */
    unsigned destroyed_keys;      /* a bit for each life whose key it has erased */
    unsigned held_people;         /* a bit for each whose hold it has had at some point */
    unsigned unheld_people;       /* likewise, whose hold it has lacked */
    bool is_decided;              /* a promotion has stored its decision */
    /* The events before which it has not started, and not announced itself at each target. */
    uint64_t start_event;
    uint64_t announcement_events[TARGETS];
};

struct world {
    struct run_options options;
    struct run_result *result; /* shared with the parent process */
    const char *dir;
    uint64_t random;
    uint64_t now_ms;
    uint64_t events; /* counts those of the trace, and so orders them */
    bool has_faults;
    bool has_clients;
    bool has_skew;
    bool has_lost_page[TARGETS];
    struct sr_recovery_private *recovery_key;
    struct machine machines[MACHINES_MAX];
    unsigned machine_count;
};
extern struct world world;

/* ---- world.c ---- */

/* Runs the seed of world.options. */
void world_run(void);
/* Returns a number below @bound, or from @min to @max; or true once in @times. */
uint64_t world_random(uint64_t bound);
uint64_t world_between(uint64_t min, uint64_t max);
bool world_chance(uint64_t times);
bool world_has(enum scenario scenario);
void world_count(enum counter counter);
void world_trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Ends the run, unless another violation is wanted. */
void world_violate(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Ends the run in any case, if @status is an error. */
void world_require(int status, const struct sr_err *err, const char *action);

/* ---- process.c ---- */

/* Returns the process whose thread is running, or NULL. */
struct process *process_current(void);
void process_spawn(struct process *process, void *(*run)(void *arg), void *arg);
/* Does not return if it is the current one. */
void process_kill(struct process *process);
/* Marks a point at which the current process, if any, can crash. */
void process_step(void);
void process_sleep(uint64_t ms);
/* Runs the threads that are due, and advances the time to @until_ms. */
void processes_run_until(uint64_t until_ms);

/* ---- machine.c ---- */

/* Writes the keys and the policy that all machines share. */
void machines_init(void);
/* Adds a machine with a configuration, and no data directory. */
struct machine *machine_add(void);
bool machine_has_data(const struct machine *machine);
/* Returns the path of a file that all machines share. */
const char *machines_file(const char *name, char out[PATH_BYTES]);
#define MACHINES_FILE(name) machines_file(name, (char[PATH_BYTES]){0})
/* Gives the first two machines the data directories of a new cluster. */
void machines_bootstrap(void);

/* ---- node.c ---- */

/* @gate is that of a node that restarts within its process; otherwise NULL. */
void node_start(struct machine *machine, const struct sr_gate *gate);
/* Returns the machine's node if it has started, and was not superseded; otherwise NULL. */
struct node *node_of(const struct machine *machine);
bool node_is_standby(const struct node *node);
/* Whether it would now accept a write. */
bool node_serves(struct node *node);
/* Appends @entry to the log, and applies it. Returns the outcome of its last command. */
enum sr_api_error node_append(struct node *node, const struct sr_raftlog_entry *entry);
/* For a voter: commits a command at once. */
enum sr_api_error node_commit_packed(struct node *node, struct sr_bytes command);
enum sr_api_error node_commit(struct node *node, Strongroom__Command command);
void node_flush(struct node *node);
void node_supersede(struct node *node, const Strongroom__Lineage *lineage);

/* ---- standby.c ---- */

/* Keeps an entry of the first cluster for its standby. */
void standby_offer(const struct sr_raftlog_entry *entry);
/* Returns the voter if the standby follows it and reaches it; otherwise NULL. */
struct node *standby_leader(void);
void standby_disconnect(uint64_t ms);
/* Replicates some entries. */
void standby_step(void);
/* Returns the report of @leader on the members, as sr_consensus_progress does. */
size_t standby_progress(const struct node *leader, struct sr_member_progress out[SR_MEMBERS_MAX]);

/* ---- targets.c ---- */

extern const char *const target_names[TARGETS];
extern const char *const target_urls[TARGETS];
/* Opens a connection without delays, faults, or checks. */
struct sr_target *target_open_direct(unsigned target);
/* Delivers the uploads of dead processes that are due. */
void targets_step(void);
/* Hides some of the backups and subject keys at @target behind delete markers. */
void target_add_markers(unsigned target);
/* Destroys some pages of the subject keys at @target. A mirror is lost independently. */
void target_lose_pages(unsigned target);
/* Destroys all archives of @cluster. Its manifests stay, so a restore still uses its subject keys.
 */
void targets_lose_backups(const struct cluster *cluster);

/* ---- workload.c ---- */

void workload_init(struct node *node);
void workload_step(struct node *node);
/* Makes a change of access, if the one that it draws is possible. */
void workload_change_access(struct node *node);
/* Writes a new record of @person, who may be NO_PERSON, or the next new one. */
void workload_write(struct node *node, unsigned person);
/* These add the random bytes and the requester. */
enum sr_api_error workload_change_policy(struct node *node, Strongroom__V1__PolicyChange change);
enum sr_api_error workload_change_erasure(struct node *node, struct sr_bytes subject, bool cancels);

/* ---- people.c ---- */

/* Makes the changes of the scenarios with returns, sweeps, and dates. */
void people_step(struct node *node);
/* Writes @person again, if @node has erased all of their lives. Returns whether it has. */
bool people_return(struct node *node, unsigned person);
/* Deletes all records of @person without an erasure, and compacts the history. */
void people_delete_records(struct node *node, unsigned person);
void people_compact(struct node *node);
/* A @date_ms of 0 requests the removal of the date. */
void people_set_date(struct node *node, struct sr_bytes subject, uint64_t date_ms);

/* ---- disk_copy.c ---- */

/* Copies the disk of @machine, whose node is running, unless it has a copy. */
void disk_copy_make(const struct machine *machine);
/* Returns that copy, as a machine that never starts, or NULL. */
struct machine *disk_copy_of(const struct machine *machine);

/* ---- faults.c ---- */

void faults_init(void);
void faults_step(void);
/* Cuts the links of @machine for about @ms. */
void faults_isolate(struct machine *machine, uint64_t ms);
/* Makes the running clusters change access just as a takeover is about to announce itself. */
void faults_race_announcement(void);
/* Repairs all links, and powers on every machine that has data. */
void faults_end(void);

/* ---- operator.c, and the commands in offline.c, promotion.c, and remainders.c ---- */

void operator_step(void);
bool operator_is_idle(void);
/* Whether a command is using the data directory of @machine. */
bool operator_has_locked(const struct machine *machine);
/* Starts a restore of the highest cluster that has backups, and returns it. */
struct takeover_run *operator_restore_latest(void);
/* Starts a restore of any backup of the first cluster, and returns it. NULL: it has none. */
struct takeover_run *operator_restore_first(void);
/* Records the @size bytes of loss @texts, each with a terminating 0, and accepts them. Blocks. */
void operator_consent(struct takeover_run *run, const void *texts, size_t size);
/* These are the thread of a takeover's process. @arg is the struct takeover_run. */
void *offline_run(void *arg);
void *promotion_run(void *arg);
/* Merges or discards one of the remainders that @node reports, if any. */
void remainders_decide(struct node *node);

#endif
