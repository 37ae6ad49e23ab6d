/* SPDX-License-Identifier: Apache-2.0
 *
 * A small reference model of users, roles, and permissions. It shares no code with the product.
 */
#ifndef SR_TESTS_SIMULATION_PERMISSIONS_H
#define SR_TESTS_SIMULATION_PERMISSIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PERMISSIONS_USERS   3
#define PERMISSIONS_ROLES   3
#define PERMISSIONS_KEYS    4
#define PERMISSIONS_ROOT    3 /* the user and the role after the others */
#define PERMISSIONS_NO_USER 4

enum { PERMISSIONS_READ = 1, PERMISSIONS_WRITE = 2 };

/* A half-open range of key numbers. If both ends are equal, that single key. */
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
    /* The administrator's calls. */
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
    size_t user;       /* the caller, or the user that the administrator's call changes */
    uint64_t password; /* used to log in; 0: the user authenticates by certificate */
    struct span span;
    unsigned compared;
    unsigned beside; /* PERMISSIONS_KEYS: none */
    bool with_previous;
    bool with_id;
    size_t role;
    unsigned granted; /* PERMISSIONS_READ, PERMISSIONS_WRITE or both */
};

struct permissions_user {
    uint64_t password; /* 0: there is no such user */
    bool has_role[PERMISSIONS_ROLES + 1];
};

struct permissions_role {
    bool exists;
    unsigned granted[PERMISSIONS_KEYS][PERMISSIONS_KEYS + 1]; /* by the ends of the span */
};

struct permissions {
    bool enabled;
    struct permissions_user users[PERMISSIONS_NO_USER + 1];
    struct permissions_role roles[PERMISSIONS_ROLES + 1];
};

/* Applies the administrator's @call. Returns false, and changes nothing, if it is invalid. */
bool permissions_change(struct permissions *permissions, const struct call *call);
/* Whether a user's @call must succeed now. Otherwise it must be denied. */
bool permissions_permit(const struct permissions *permissions, const struct call *call);

#endif
