/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates users that log in, write, and read at any member, while an administrator grants and
 * revokes their permissions. P9: no call succeeds after its permission is revoked, and no call is
 * denied if it was permitted throughout.
 *
 *   users.c          user actions, and the invariant
 *   users_admin.c    administrator actions
 *   users_command.c  builds calls as requests and as commands
 */
#ifndef SR_TESTS_SIMULATION_USERS_H
#define SR_TESTS_SIMULATION_USERS_H

#include "storage/state/auth/users.h"
#include "tests/simulation/checks/permissions.h"
#include "tests/simulation/rpc.h"

struct world;
struct member;

#define USERS_TOKEN_BYTES 24
/* The origin of commands that bypass node/api. Every member builds their responses, so all are
 * checked. */
#define USERS_ORIGIN UINT64_C(0x05e25)

/* A call in progress. Its sequence number is its array index. */
struct user_attempt {
    struct call call;
    bool is_logged;
    bool succeeds;    /* according to the model, at its position in the log */
    int64_t revision; /* of its response, according to the model */
};

enum user_state {
    USER_IDLE,  /* the next call starts at at_ns */
    USER_WAITS, /* waits for a response until at_ns */
    USER_AGAIN  /* retries at at_ns */
};

struct user {
    enum user_state state;
    uint64_t at_ns;
    struct call call;
    bool is_direct; /* the call bypasses node/api */
    struct rpc *rpc;
    bool has_succeeded; /* in an earlier attempt */
    uint64_t sequence;
    struct member *member;
    uint64_t run;       /* of that member, when the call was sent */
    bool was_permitted; /* at some moment since then */
    bool was_forbidden;
    uint64_t token;    /* 0: it has none */
    uint64_t password; /* the password that the token was issued for */
};

struct user_counts {
    uint64_t changes;   /* that the administrator made */
    uint64_t permitted; /* with authentication on */
    uint64_t rejected;
    uint64_t overtaken; /* of these, permitted during part of the call */
    uint64_t withheld;  /* of these, retries whose first result is stored for deduplication */
};

struct users {
    struct user list[PERMISSIONS_USERS];
    struct permissions permissions; /* after the last entry that any member has applied */
    struct user_attempt *attempts;
    size_t attempt_count;
    uint64_t calls;
    uint64_t admin_at_ns;
    struct user_counts counts;
    bool active;
};

void users_close(struct users *users);
uint64_t users_next(const struct world *world);
void users_step(struct world *world);
/* Records that attempt @sequence is the next command of the log, and whether it succeeds there. */
struct user_attempt *users_logged(struct world *world, uint64_t sequence, bool lacks_user);
/* Checks @member's outcome for such a command. */
void users_outcome(struct member *member, const struct sr_outcome *outcome);

/* users_admin.c */
struct span users_pick_span(struct world *world);
struct call users_pick_change(struct world *world);

/* users_command.c */
/* Returns the identity of all other clients in runs with users: root, by certificate. Otherwise
 * NULL. */
Strongroom__Caller *users_root(const struct world *world);
char *users_name(size_t user);
/* The text of token @number; empty for 0. */
void users_token(uint64_t number, char ret[USERS_TOKEN_BYTES]);
void users_token_hash(uint64_t number, uint8_t ret[SR_SESSION_TOKEN_BYTES]);
/* Send a user's @call to node/api. @request has all fields but path, message, response, and ID. */
void users_start(struct world *world, struct rpc **handle, const struct call *call,
                 struct rpc_request request);
void users_pack(const struct call *call, Strongroom__Caller *caller, uint64_t sequence,
                uint64_t wall_ms, struct sr_buf *ret);

#endif
