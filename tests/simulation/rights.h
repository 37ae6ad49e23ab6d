/* SPDX-License-Identifier: Apache-2.0
 *
 * The checker's own idea of who may do what, in a few bits. It shares no code with the product.
 */
#ifndef SR_TESTS_SIMULATION_RIGHTS_H
#define SR_TESTS_SIMULATION_RIGHTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RIGHTS_USERS  3
#define RIGHTS_ROLES  3
#define RIGHTS_KEYS   4
#define RIGHTS_ROOT   3 /* the user and the role after the others */
#define RIGHTS_NOBODY 4

enum { RIGHTS_READ = 1, RIGHTS_WRITE = 2 };

/* Keys by their numbers: from one to before the other. If both are the same, that key alone. */
struct span {
    unsigned from;
    unsigned to;
};

enum call_kind {
    CALL_READ,
    CALL_PUT, /* the first key of the span */
    CALL_DELETE,
    CALL_NESTED, /* {if `compared` is missing, put as above, else delete}, then put `beside` */
    CALL_LOGIN,
    /* The administrator's. */
    CALL_ENABLE,
    CALL_ADD_USER,
    CALL_DELETE_USER,
    CALL_PASSWORD,
    CALL_GRANT_ROLE,
    CALL_REVOKE_ROLE,
    CALL_ADD_ROLE,
    CALL_DELETE_ROLE,
    CALL_GRANT,
    CALL_REVOKE
};

struct call {
    enum call_kind kind;
    uint64_t number;   /* the same in all attempts; also request id, value, token or new password */
    size_t user;       /* who asks, or whom the administrator's call is about */
    uint64_t password; /* that the user logged in with; 0: it shows a certificate */
    struct span span;
    unsigned compared;
    unsigned beside; /* RIGHTS_KEYS: none */
    bool with_previous;
    bool with_id;
    size_t role;
    unsigned granted; /* RIGHTS_READ, RIGHTS_WRITE or both */
};

struct rights_user {
    uint64_t password; /* 0: there is no such user */
    bool has_role[RIGHTS_ROLES + 1];
};

struct rights_role {
    bool exists;
    unsigned granted[RIGHTS_KEYS][RIGHTS_KEYS + 1]; /* by the ends of the span */
};

struct rights {
    bool enabled;
    struct rights_user users[RIGHTS_NOBODY + 1];
    struct rights_role roles[RIGHTS_ROLES + 1];
};

/* Do the administrator's @call. False: it cannot be done, and has changed nothing. */
bool rights_change(struct rights *rights, const struct call *call);
/* Whether a user's @call must succeed now. If not, it must be refused. */
bool rights_permit(const struct rights *rights, const struct call *call);

#endif
