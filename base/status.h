/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the project's status codes. A function that can fail returns one as an int (0 is
 * success) and describes the failure in a struct sr_err.
 */
#ifndef SR_BASE_STATUS_H
#define SR_BASE_STATUS_H

/* X(name, text). The comments give the cause and the expected reaction. */
#define SR_STATUS(X)                                                                               \
    X(OK, "ok")                                                                                    \
    X(INVALID, "invalid input") /* the caller must fix the request or file */                      \
    X(NOT_FOUND, "not found")                                                                      \
    X(EXISTS, "already exists")                                                                    \
    X(REJECTED, "rejected")                 /* by the remote side, which gave a reason */          \
    X(REMOVED, "removed")                   /* no longer a member: stop permanently */             \
    X(SUPERSEDED, "superseded")             /* the cluster has a successor: stop permanently */    \
    X(LIMIT, "limit reached")               /* see limits.h: retry later or request less */        \
    X(AGAIN, "try again")                   /* no leader, or not yet applied */                    \
    X(TIMEOUT, "timed out")                 /* the outcome is unknown */                           \
    X(CLOSED, "closed")                     /* shutting down, or the peer disconnected */          \
    X(NETWORK, "network failure")           /* address, socket, or handshake error */              \
    X(NO_SPACE, "no space left")            /* disk, memory, or descriptors: retry later */        \
    X(IO, "I/O error")                      /* the disk is unreliable: the node stops */           \
    X(CORRUPT, "corrupt data")              /* authentication or a checksum failed: stop */        \
    X(DIVERGED, "conflicting logs")         /* replicas disagree: stop and keep both */            \
    X(KEY, "wrong or unusable key")         /* master key or keyring mismatch: stop */             \
    X(FORMAT, "unknown format")             /* from a newer version or other software */           \
    X(CRYPTO, "cryptographic failure")      /* the crypto library failed: stop */                  \
    X(INTERNAL, "internal error")           /* a bug, detected before it did harm */               \
    X(COMMAND_REJECTED, "command rejected") /* by the state: see proto/rejection.h */

enum sr_status {
#define X(name, text) SR_##name,
    SR_STATUS(X)
#undef X
        SR_STATUS_COUNT
};

/* The fixed text of @status, e.g. "corrupt data". Never NULL. */
const char *sr_status_text(int status);

#endif
