/* SPDX-License-Identifier: Apache-2.0
 *
 * Brings the first state of a new cluster up to date with the control rows of other sources, such
 * as later backups or other disks (decision 0202). A control row is one fact that starting from an
 * old state must not roll back: a deleted user, a legal hold, or the erasure of a subject, which is
 * one person's records. Of two versions of a row, the one with the higher stamp wins.
 *
 *   1. open      selects the rows that are newer than the store's own;
 *   2. rules     installs those of users, the policy, holds, revocations, and pending actions;
 *   3. finish    installs those of purges, subjects, and indexes, which change records, and
 *                audits the rows of both steps.
 *
 * A restore deletes the records of erased subjects between steps 2 and 3. It needs the holds and
 * the retention for that, and step 3 needs its subject keys.
 *
 * The state is changed by the code that applies commands, so it stays valid. An installed row keeps
 * its original stamp: with one of this cluster, a later takeover would prefer it to what its source
 * has changed since.
 *
 * The store must have no threads, because the functions do the work of apply and of the flush. They
 * block. After a failure, discard the store, since some changes may already be flushed. A promotion
 * runs the same steps in apply (install_command.h).
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_INSTALL_H
#define SR_STORAGE_STATE_TAKEOVER_INSTALL_H

#include "base/cleanup.h"
#include "proto/limits.h"
#include "storage/state/audit/audit_offline.h"

/* The unique indexes that a source had ready, and whose rule the new cluster does not enforce. */
struct sr_unenforced_indexes {
    size_t count;
    char first[SR_INDEX_NAME_BYTES_MAX + 1]; /* its name */
};

#define SR_UNENFORCED_TEXT_BYTES 256

/* Describes @indexes, of which there is at least one, for the operator. Returns @out. */
const char *sr_unenforced_indexes_text(const struct sr_unenforced_indexes *indexes,
                                       char out[SR_UNENFORCED_TEXT_BYTES]);

/* How many rows were selected. The counts are for the operator's report. The held and conflicting
 * ones are separate because those records still exist, although a source had removed them. */
struct sr_control_installed {
    uint64_t users;  /* also passwords, roles, and permissions */
    uint64_t policy; /* also indexes and pending actions */
    uint64_t holds;
    uint64_t revocations;
    uint64_t erasures; /* requests, cancellations, and completed ones */
    /* Erasures that were not carried out, because another source has a legal hold on the subject.
     */
    uint64_t held_erasures;
    /* Those that were not, because the store cannot have their subject pattern beside its own. */
    uint64_t conflicting_erasures;
    /* Those that were not, because only later keys show them, and are ambiguous (later_keys.h). An
     * erasure counts for each cluster that shows it. */
    uint64_t undecided_erasures;
    uint64_t purges;
    uint64_t held_purges;                    /* those that a legal hold has prevented */
    uint64_t dates;                          /* retain-until dates that were set or removed */
    struct sr_unenforced_indexes unenforced; /* of all rows, not only the selected ones */
};

/* The log entry as of which a restore has the subject keys. Zeros: they came with the records. The
 * keys are uploaded separately from backups, and also show who is hidden or erased. Changes up to
 * this entry are therefore not repeated. */
struct sr_keys_point {
    uint64_t cluster_id;
    uint64_t index;
};

/* Why the subject keys of a restore may be wrong about who is hidden or erased. */
struct sr_keys_doubts {
    bool are_incomplete; /* some or all of their pages are lost */
    bool may_be_behind;  /* they are older than the records, or of another cluster */
    bool are_distrusted; /* a compromised member may have written them */
    bool are_foreign;    /* they are of another cluster, which implies may_be_behind */
    /* A merged list of the erasures in that cluster's backups. It is borrowed. */
    struct sr_bytes foreign_erasures;
};

struct sr_control_install;

/* Step 1. @store must be flushed, because its rows are read from the database. @rows is a list from
 * sr_control_merge, which may be empty. @origin has the operator and the time for the audit log.
 * @rows is copied, and @origin is borrowed until the install is closed. Fails as
 * sr_control_read. */
int sr_control_install_open(struct sr_store *store, struct sr_bytes rows,
                            const struct sr_audit_origin *origin, struct sr_control_install **ret,
                            struct sr_err *err);
/* For a restore whose subject keys, which are as of @keys, are older than its records. Also selects
 * the store's own rows of the subjects that were hidden, shown, or erased in between. Call it
 * before step 2. Fails as sr_control_read.
 *
 * Those rows are not newer than the store's own, so step 1 omits them, and the old keys would undo
 * their changes. */
int sr_control_install_select_after_keys(struct sr_control_install *install, struct sr_store *store,
                                         struct sr_keys_point keys, struct sr_err *err);
/* For a restore that stops at @revision within an archive, and so has that archive's later rows.
 * Also selects the store's own rows of the purges after @revision. Otherwise as the previous one.
 *
 * The store still has the versions that those purges removed, which would otherwise be readable
 * again. */
int sr_control_install_select_purges(struct sr_control_install *install, struct sr_store *store,
                                     int64_t revision, struct sr_err *err);
/* The subject keys of a restore also show who is hidden or erased. If there are @doubts about them,
 * this also selects the store's own rows of the subjects that they do not know, or that they
 * wrongly hide or show. It always selects the final erasures whose keys they have. Call it after
 * they are imported, because it compares the rows with the imported table, and before step 3, which
 * installs the selected rows. Fails as sr_control_read. */
int sr_control_install_override_keys(struct sr_control_install *install, struct sr_store *store,
                                     struct sr_keys_doubts doubts, struct sr_err *err);
/* After that, and before step 3: also selects the erasures and the requests that only the @later
 * keys show. Fails as sr_later_keys_select. */
struct sr_later_keys;
int sr_control_install_select_later_keys(struct sr_control_install *install, struct sr_store *store,
                                         const struct sr_later_keys *later, struct sr_err *err);
/* Steps 2 and 3. They take the store again, because a restore reopens it, and they flush it. Step 3
 * is needed even if no row was selected, because the records, the rows, and the subject keys of a
 * restore are from different points. SR_LIMIT: the sources cannot be combined, because the merged
 * users or indexes exceed their limit, or the state rejects a change of a subject. SR_CORRUPT,
 * SR_FORMAT: a row is invalid. Other errors are the store's. */
int sr_control_install_rules(struct sr_control_install *install, struct sr_store *store,
                             struct sr_err *err);
int sr_control_install_finish(struct sr_control_install *install, struct sr_store *store,
                              struct sr_keys_point keys, struct sr_control_installed *ret,
                              struct sr_err *err);
/* For a restore of the records at the revision @fork, after sr_control_install_override_keys and
 * step 3. Writes a marker for each subject that the imported keys have hidden or shown, so that a
 * change feed can continue. Flushes the store. Errors are those of step 3. */
int sr_control_install_markers(struct sr_control_install *install, int64_t fork,
                               struct sr_err *err);
void sr_control_install_close(struct sr_control_install *install); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_control_install_close, struct sr_control_install *);

#endif
