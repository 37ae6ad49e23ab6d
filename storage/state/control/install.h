/* SPDX-License-Identifier: Apache-2.0
 *
 * Brings the first state of a new cluster up to date with the control rows of other sources
 * (decision 0202).
 *
 *   1. open      selects the rows that are newer than the store's own;
 *   2. rules     installs those of users, the policy, holds, revocations, and pending actions;
 *   3. finish    installs those of purges, subjects, and indexes, which change records; stores the
 *                rows, and audits them.
 *
 * A restore deletes the records of erased subjects between steps 2 and 3. It needs the holds and
 * the retention for that, and step 3 needs its subject keys.
 *
 * The state is changed by the code that applies commands, so it stays valid. An installed row keeps
 * its original stamp: it is not this cluster's change.
 *
 * For a store without threads. The functions block. After a failure, discard the store. A promotion
 * runs the same steps in apply (install_command.h).
 */
#ifndef SR_STORAGE_STATE_CONTROL_INSTALL_H
#define SR_STORAGE_STATE_CONTROL_INSTALL_H

#include "base/cleanup.h"
#include "storage/state/audit/audit_offline.h"

/* How many rows were newer. */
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
    uint64_t purges;
    uint64_t held_purges; /* those that a legal hold has prevented */
};

/* The log entry as of which a restore has the subject keys. Zeros: they came with the records. */
struct sr_keys_point {
    uint64_t cluster_id;
    uint64_t index;
};

struct sr_keys_doubts {
    bool are_incomplete; /* some or all of their pages are lost */
    bool may_be_behind;  /* they are older than the records, or of another cluster */
    bool are_distrusted; /* a compromised member may have written them */
};

struct sr_control_install;

/* @store must be flushed. @rows is a merged list, which may be empty. It and @origin are borrowed
 * until the install is closed. Fails as sr_control_read. */
int sr_control_install_open(struct sr_store *store, struct sr_bytes rows,
                            const struct sr_audit_origin *origin, struct sr_control_install **ret,
                            struct sr_err *err);
/* For a restore whose subject keys, which are as of @keys, are older than its records. Also selects
 * the store's own rows of the subjects that were hidden, shown, or erased in between. Call it
 * before step 2. Fails as sr_control_read. */
int sr_control_install_select_after_keys(struct sr_control_install *install, struct sr_store *store,
                                         struct sr_keys_point keys, struct sr_err *err);
/* For a restore that stops at @revision within an archive, and so has that archive's later rows.
 * Also selects the store's own rows of the purges after @revision. Otherwise as the previous one.
 */
int sr_control_install_select_purges(struct sr_control_install *install, struct sr_store *store,
                                     int64_t revision, struct sr_err *err);
/* The subject keys of a restore also show who is hidden or erased. If there are @doubts about them,
 * this also selects the store's own rows of the subjects that they do not know, or that they
 * wrongly hide or show. Call it after they are imported, and before step 3. Fails as
 * sr_control_read. */
int sr_control_install_override_keys(struct sr_control_install *install, struct sr_store *store,
                                     struct sr_keys_doubts doubts, struct sr_err *err);
/* The next two take the store again, because a restore reopens it. They flush it. SR_LIMIT: the
 * merged users or indexes exceed their limit. SR_CORRUPT, SR_FORMAT: a row is invalid.
 * Other errors are the store's. */
int sr_control_install_rules(struct sr_control_install *install, struct sr_store *store,
                             struct sr_err *err);
int sr_control_install_finish(struct sr_control_install *install, struct sr_store *store,
                              struct sr_keys_point keys, struct sr_control_installed *ret,
                              struct sr_err *err);
void sr_control_install_close(struct sr_control_install *install); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_control_install_close, struct sr_control_install *);

#endif
