/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the extension module strongroom._native (decision 0114). It starts asynchronous calls of
 * libstrongroom, and completes a future for each. All functions need the GIL. The library never
 * holds its mutex while a completion waits for the GIL, so the two cannot deadlock.
 */
#ifndef STRONGROOM_NATIVE_H
#define STRONGROOM_NATIVE_H

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <strongroom.h>

/* The module exports each name as a constant. */
/* clang-format off */
#define OPERATIONS(X)                                                                              \
    X(GET) X(GET_RANGE) X(PUT) X(DELETE) X(COMMIT) X(REVISION_AT) X(HISTORY) X(RANGE) X(WATCH)     \
    X(NEXT) X(GRANT) X(RENEW) X(REVOKE) X(CAMPAIGN) X(RELEASE) X(LEADER) X(COUNTER_ADD)            \
    X(JOURNAL_APPEND) X(BLOB_CREATE) X(BLOB_WRITE) X(BLOB_COMMIT) X(BLOB_OPEN) X(BLOB_READ)        \
    X(BLOB_DELETE) X(INDEXED_PUT) X(INDEXED_DELETE) X(LOOKUP) X(ERASE) X(ERASE_CANCEL)             \
    X(ERASE_STATUS)
/* clang-format on */
#define AS_ENUM(name) OP_##name,
enum operation { OPERATIONS(AS_ENUM) };

struct connection {
    PyObject ob_base;
    struct strongroom *client; /* NULL: closed */
    unsigned forks;            /* native_forks when it was opened */
    PyObject *on_promoted;     /* a callable, or NULL */
    Py_ssize_t pending;        /* calls that have not completed */
};

/* A stream or a blob. It may outlive its connection. */
struct handle {
    PyObject ob_base;
    struct strongroom_stream *stream;
    struct strongroom_blob *blob;
    unsigned forks;
};

extern PyTypeObject handle_type;
/* Incremented in the child of a fork. An object with another count belongs to the parent. */
extern unsigned native_forks;

/* Connection.call: see _native.pyi. */
PyObject *connection_call(PyObject *self, PyObject *args, PyObject *keywords);

/* Imports strongroom._types and strongroom.errors. Returns false with an exception set. */
bool result_init(void);
/* Returns the exception for @result, or NULL with another exception set. */
PyObject *result_error(const struct strongroom_result *result);
/* Sets the result or the exception of @future, unless it was canceled. */
void result_deliver(PyObject *future, enum operation operation,
                    const struct strongroom_result *result);

#endif
