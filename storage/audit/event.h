/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns an audit entry into a typed event. The report, the certificate of an erasure, the search
 * for gaps, and the feed all draw conclusions from entries. If each parsed the details itself, they
 * would disagree about what happened, so only this decoder knows the names of the fields, and how
 * release 0.9.0 wrote them (docs/operations/audit.md).
 *
 * The functions accept any bytes, and run on any thread.
 */
#ifndef SR_STORAGE_AUDIT_EVENT_H
#define SR_STORAGE_AUDIT_EVENT_H

#include "storage/audit/block.h"

/* For the filter of a search. It also selects the group of `restore`, such as `restore.merge`. */
#define SR_AUDIT_TAKEOVER_OPERATIONS "restore,cluster.promotion"

/* What was attempted. Check is_denial for whether it happened. */
enum sr_audit_event_type {
    SR_AUDIT_EVENT_OTHER,
    SR_AUDIT_EVENT_TAKEOVER,        /* a restore, a recovery, or a promotion */
    SR_AUDIT_EVENT_OMITTED_RECORDS, /* a restore has left out records that were erased earlier */
    SR_AUDIT_EVENT_AUDIT_POLICY,    /* the settings of the audit log changed */
    SR_AUDIT_EVENT_DROPPED_DENIALS, /* denials that were only counted */

    SR_AUDIT_EVENT_ERASURE_REQUEST,   /* it only hides its subject */
    SR_AUDIT_EVENT_ERASURE_IMMEDIATE, /* a request that is also the first step */
    SR_AUDIT_EVENT_ERASURE_APPROVAL,
    SR_AUDIT_EVENT_ERASURE_CANCELLATION,
    SR_AUDIT_EVENT_ERASURE_EXPIRY,       /* the request was not approved in time */
    SR_AUDIT_EVENT_ERASURE_CONFIRMATION, /* a step that a second person has decided */
    SR_AUDIT_EVENT_ERASURE_DESTRUCTION,  /* a step that the leader has taken */
    SR_AUDIT_EVENT_MEMBER_REPORT,        /* a member has destroyed keys */
    SR_AUDIT_EVENT_TARGET_REPORT,        /* a backup target no longer has keys */
    SR_AUDIT_EVENT_WIPE,                 /* a statement that a former key holder is wiped */
    SR_AUDIT_EVENT_ERASURE_COMPLETION,

    SR_AUDIT_EVENT_HOLD,
    SR_AUDIT_EVENT_EMERGENCY_OPENING,
    SR_AUDIT_EVENT_EMERGENCY_END,

    SR_AUDIT_EVENT_POLICY,              /* a policy was applied or requested */
    SR_AUDIT_EVENT_ACTION_CONFIRMATION, /* of a pending action */
    SR_AUDIT_EVENT_ACTION_BY_TIME,      /* at feature level 1, it took effect without one */
    SR_AUDIT_EVENT_ACTION_FINISH,       /* the leader has carried out a confirmed one */
    SR_AUDIT_EVENT_ACTION_DROP,         /* it was canceled, or has timed out */
};

/* Fields of a detail whose presence is the fact. */
enum sr_audit_mark {
    SR_AUDIT_MARK_NONE,
    SR_AUDIT_MARK_ACTION,            /* the entry names a pending action */
    SR_AUDIT_MARK_APPROVER,          /* an identity other than the requester has approved it */
    SR_AUDIT_MARK_AWAITS,            /* a confirmed action waits for its time */
    SR_AUDIT_MARK_CONFIRMED_BY,      /* by a voter's configuration, and not by a person */
    SR_AUDIT_MARK_CONTINUED,         /* a later step of a large erasure or purge */
    SR_AUDIT_MARK_OWN_DATE,          /* the subject had a retain-until date */
    SR_AUDIT_MARK_RECORDS,           /* the entry states a number of records */
    SR_AUDIT_MARK_REINSTATED,        /* a revoked identity is accepted again */
    SR_AUDIT_MARK_RELEASE_HOLD,      /* a step in the release of a legal hold */
    SR_AUDIT_MARK_RETAINED_UNTIL,    /* the subject's retention had not passed */
    SR_AUDIT_MARK_RETENTION_UNKNOWN, /* it may not have */
    SR_AUDIT_MARK_SHORTENED,         /* a retention was shortened */
    SR_AUDIT_MARK_UNCONFIRMED,       /* the leader acted without a second person */
    SR_AUDIT_MARK_WAS_AUTHENTICATED, /* the entry states the previous state of authentication */
    SR_AUDIT_MARK_WIDENS,            /* a grant was widened */
    SR_AUDIT_MARK_DEFERRED,          /* this one and the next determine the type */
    SR_AUDIT_MARK_GRACE_PERIOD,
};

/* A text or a number that the entry lacks is empty or 0. Entries omit numbers that are 0. */
struct sr_audit_event {
    const struct sr_audit_entry *entry; /* borrowed */
    enum sr_audit_event_type type;
    bool is_denial;
    bool is_applied;         /* a command has succeeded; false for a read, which is only admitted */
    struct sr_bytes subject; /* the first key or prefix */
    uint32_t marks;          /* use sr_audit_event_has */

    /* Decisions. */
    struct sr_bytes requester, approver, reason;
    struct sr_bytes action; /* the ID of a pending action */
    struct sr_bytes outage; /* of an issuer: "began" or "ended" */

    /* Steps and completions of erasures. The numbers of erasures increase with time. */
    uint64_t records;
    uint64_t step_number; /* the erasure of a step, if it has one yet */
    struct {
        uint64_t number, revision, time_ms, key_epoch;
    } completion;
    struct {
        uint64_t id;          /* of a member */
        struct sr_bytes name; /* of a target, or a former member */
        uint64_t destroyed;   /* a member has no key of the erasures up to this number */
        uint64_t confirmed;   /* nor has a target */
    } holder;

    /* The audit policy and authentication, after and before the entry. The flags are 0 or 1. */
    uint64_t is_enabled, was_enabled, was_authenticated, had_patterns;
    uint64_t max_staleness_ms; /* how long a node can still use the previous policy */

    /* Denials. */
    uint64_t more_keys;    /* keys that the entry does not list */
    uint64_t first_ms;     /* of the dropped denials */
    uint64_t unidentified; /* not 0: those were of clients without an identity */

    /* A takeover. The predecessor is 0 if the log starts here. After a promotion, a restore names
     * the cluster that has created the promoted one's data directories instead. */
    uint64_t from_cluster_id, cluster_id;

    struct sr_buf texts; /* private */
};

/* Fills @ret, which borrows from @entry, and must be closed. */
void sr_audit_event_decode(const struct sr_audit_entry *entry, struct sr_audit_event *ret);
/* Wipes the texts, because a reason can name a person. A zeroed event can be closed too. */
void sr_audit_event_close(struct sr_audit_event *event);

bool sr_audit_event_has(const struct sr_audit_event *event, enum sr_audit_mark mark);
/* The name of the field in the detail. */
const char *sr_audit_mark_name(enum sr_audit_mark mark);
bool sr_audit_operation_is_takeover(struct sr_bytes operation);
/* Whether @event is a takeover that has happened. */
bool sr_audit_event_is_takeover(const struct sr_audit_event *event);
/* Whether @event carries out an erasure or a purge, and does not only request or cancel one. Of
 * several steps, the first stands for all. */
bool sr_audit_event_removes_records(const struct sr_audit_event *event);
/* Whether a change of the policy can take effect with @event. */
bool sr_audit_event_sets_policy(const struct sr_audit_event *event);

/* ---- Repeated fields ---- */

/* Iterates over one repeated field. Each value is valid until the next call. */
struct sr_audit_values {
    struct sr_bytes rest;
    struct sr_buf value;
};
struct sr_audit_values sr_audit_values_of(const struct sr_audit_event *event);
void sr_audit_values_close(struct sr_audit_values *values);

/* A setting that a policy changes. The strings end with a zero byte. */
struct sr_audit_difference {
    const char *text; /* "PATH: OLD -> NEW" */
    bool weakens;     /* it needs a second person */
    bool is_addition; /* the setting had no value */
    bool was_zero, is_zero;
};

/* Each of these returns false after the last value. */
bool sr_audit_next_difference(struct sr_audit_values *values, struct sr_audit_difference *ret);
/* Of SR_AUDIT_EVENT_AUDIT_POLICY: the prefixes whose reads were audited before. */
bool sr_audit_next_previous_prefix(struct sr_audit_values *values, struct sr_bytes *ret);
/* Of SR_AUDIT_EVENT_EMERGENCY_END: the administrators whose access it ends. */
bool sr_audit_next_administrator(struct sr_audit_values *values, struct sr_bytes *ret);

/* Whether the path of @difference starts with @path. */
bool sr_audit_difference_is_in(const struct sr_audit_difference *difference, const char *path);

#endif
