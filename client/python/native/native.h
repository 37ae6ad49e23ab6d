/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the extension module strongroom._native (decisions 0114 and 0144), which _native.pyi
 * documents. It starts asynchronous calls of libstrongroom. A completion only stores its result and
 * wakes the caller, which converts it. Nothing calls Python from a completion or while it holds a
 * mutex, so a finalizer or a signal handler may use any client, and nothing relies on the GIL.
 *
 * The child of a fork never touches what the parent's objects own, and leaks it: the thread is
 * gone, and the sockets are shared with the parent.
 */
#ifndef STRONGROOM_NATIVE_H
#define STRONGROOM_NATIVE_H

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strongroom.h>
#include <unistd.h>

/* The module exports each name as a constant. */
/* clang-format off */
#define OPERATIONS(X)                                                                              \
    X(GET) X(GET_RANGE) X(PUT) X(DELETE) X(COMMIT) X(REVISION_AT) X(HISTORY) X(RANGE) X(WATCH)     \
    X(NEXT) X(GRANT) X(RENEW) X(REVOKE) X(CAMPAIGN) X(LEADER) X(COUNTER_ADD) X(CHANGES)            \
    X(JOURNAL_APPEND) X(BLOB_CREATE) X(BLOB_WRITE) X(BLOB_COMMIT) X(BLOB_OPEN) X(BLOB_READ)        \
    X(BLOB_FINISH) X(FIND) X(ERASE) X(ERASE_CANCEL) X(EXPORT_SUBJECT)                              \
    X(ERASE_STATUS) X(AWAIT_PROMOTION) X(HOLD) X(HOLD_RELEASE) X(RETENTION_SET) X(RETENTION_GET)
/* clang-format on */
#define AS_ENUM(name) OP_##name,
enum operation { OPERATIONS(AS_ENUM) };

/* The part of a call that its completion uses. It may outlive the Call. */
struct pending {
    struct connection *connection;
    atomic_int owners; /* the Call; and the library, or later connection.ready */
    const struct strongroom_result *_Atomic result; /* NULL: in flight */
    sem_t done;                                     /* for a thread that waits */
    int fd;               /* an eventfd for a greenlet that waits, or -1 */
    PyObject *future;     /* for a task that waits, or NULL */
    struct pending *next; /* in connection.ready */
};

struct connection {
    PyObject ob_base;
    unsigned forks; /* native_forks when it was opened */
    int fd;         /* of the library */
    int stop;       /* an eventfd that ends `thread`; -1: there is no thread */
    pthread_t thread;
    int token_socket; /* to the thread of _token.py; -1: there is no token_provider */

    pthread_mutex_t mutex; /* protects the rest, and the handles. Completions run with it held */
    struct strongroom *client;  /* NULL: shut down */
    struct strongroom *closing; /* shut down, and not closed yet */
    size_t in_flight;
    struct pending *ready, **ready_end;        /* finished, with a future that is not done yet */
    struct pending *listener;                  /* of AWAIT_PROMOTION */
    const struct strongroom_result *promotion; /* the last one, if there was no listener */
};

/* A stream or a blob. */
struct handle {
    PyObject ob_base;
    struct connection *connection;
    struct strongroom_stream *stream;
    struct strongroom_blob *blob;
};

struct call {
    PyObject ob_base;
    struct pending *pending; /* the Call has a reference to its connection */
    enum operation operation;
    bool is_detached;
};

/* ---- connection.c ---- */

extern PyType_Spec connection_spec, handle_spec;
extern PyTypeObject *handle_type;
/* Connection.call, in start.c. */
PyObject *connection_call(PyObject *self, PyObject *const *args, Py_ssize_t count);

/* ---- call.c ---- */

extern PyType_Spec call_spec;
extern PyTypeObject *call_type;
/* Creates a call, for which pending_finish must follow. Returns NULL with an exception set. */
struct call *call_new(struct connection *connection, enum operation operation, PyObject *future);
/* Takes over @result, and wakes the caller. Needs the mutex. */
void pending_finish(struct pending *pending, const struct strongroom_result *result);
void pending_unref(struct pending *pending);

/* ---- fork.c ---- */

/* Incremented in the child of a fork. */
extern unsigned native_forks;
/* Returns false if out of memory. */
bool fork_init(void);
/* A fork waits while a thread is between these two. They do not nest, and precede the mutex. */
void fork_block(void);
void fork_unblock(void);

/* ---- result.c ---- */

/* For a call on a closed client or on what the parent process has opened. It must not be freed. */
extern const struct strongroom_result result_closed;
/* Imports strongroom._types and strongroom.errors. Returns false with an exception set. */
bool result_init(void);
/* Raises the exception for @result, and returns NULL. */
PyObject *result_raise(const struct strongroom_result *result);
/* Returns the value of @result, or raises its exception. */
PyObject *result_convert(enum operation operation, const struct strongroom_result *result);

static inline bool is_inherited(const struct connection *connection)
{
    return connection->forks != native_forks;
}

/* The last step of each tp_dealloc. */
static inline void free_object(PyObject *self)
{
    PyObject *type = (PyObject *)Py_TYPE(self);
    PyObject_Free(self);
    Py_DECREF(type);
}

#endif
