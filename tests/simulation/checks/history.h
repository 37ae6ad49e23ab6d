/* SPDX-License-Identifier: Apache-2.0
 *
 * Records each client operation and its response, which is all that the client-side checks use.
 * Also records each attempt as it appears in the log, so that rejections can be compared with what
 * was applied.
 */
#ifndef SR_TESTS_SIMULATION_HISTORY_H
#define SR_TESTS_SIMULATION_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum op_kind {
    OP_PUT,     /* writes a unique value to a register */
    OP_DELETE,  /* a register */
    OP_CAS,     /* a register: put if its revision is as expected, otherwise read it */
    OP_PAIR,    /* writes two keys in one transaction, which must appear atomic */
    OP_COUNT,   /* a put counted by its key's version; always has a request ID */
    OP_COMPACT, /* compacts the history */
    OP_REUSE,   /* a put under the request ID of another, acknowledged put */
    OP_READ,    /* linearizable */
    OP_SERIAL   /* serializable read from one member, at a revision */
};

enum op_state {
    OP_WAITS,
    OP_DONE,
    OP_UNKNOWN, /* may have taken effect, or still may */
    OP_NEVER    /* rejected: will never take effect */
};

/* Keys: registers, then counters, then the two of the pair. */
#define HISTORY_REGISTERS 6
#define HISTORY_COUNTERS  2
#define HISTORY_PAIR      (HISTORY_REGISTERS + HISTORY_COUNTERS)
#define HISTORY_KEYS      (HISTORY_PAIR + 2)

struct found {
    bool exists;
    uint64_t value; /* number of the operation that wrote it */
    int64_t mod_revision;
    int64_t version;
};

struct op {
    uint64_t number; /* from 1; encoded in the value that it writes */
    enum op_kind kind;
    enum op_state state;
    size_t key;
    size_t client;
    uint64_t invoked_ns;
    uint64_t returned_ns;
    int64_t revision;         /* from the response header; 0: none */
    bool wrote;               /* it created that revision */
    size_t value_bytes;       /* of padding */
    int64_t at_revision;      /* of a compaction or a read; 0: the newest */
    int64_t expected;         /* CAS: mod_revision */
    struct found found;       /* reads, and a CAS that failed */
    struct found other;       /* a read of the pair: its second key */
    int64_t applied_revision; /* the revision at which it was applied; 0: not applied, or it wrote
                                 nothing */
    bool applied;
};

/* One call of an operation, or any other command that a member proposes. */
struct attempt {
    uint64_t op;     /* 0: none */
    uint64_t origin; /* of its command; 0: it was not proposed */
    uint64_t sequence;
    size_t user_attempt; /* as in struct rpc_request */
    enum op_state state;
    uint64_t applied_at; /* index */
};

struct history {
    struct op *ops;
    size_t op_count;
    size_t op_capacity;
    struct attempt *attempts;
    size_t attempt_count;
    size_t attempt_capacity;
};

void history_close(struct history *history);
/* The pointer is valid until the next call. Operation number 0 is unused. */
struct op *history_add(struct history *history, enum op_kind kind);
struct op *history_op(struct history *history, uint64_t number);
/* Add an attempt, and return its position. */
uint64_t history_attempt(struct history *history, uint64_t op);
/* A member proposes the command of @attempt. */
void history_proposed(struct history *history, uint64_t attempt, uint64_t origin,
                      uint64_t sequence);
/* The attempt that has this command, or NULL. */
struct attempt *history_find(struct history *history, uint64_t origin, uint64_t sequence);
/* The name of key @key, as etcd sees it. */
const char *history_key(size_t key);
bool op_writes(const struct op *op); /* if it takes effect */

#endif
