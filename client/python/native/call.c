/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the type Call: waiting for a call that has started, and canceling it.
 */
#include "native.h"

#include <sys/eventfd.h>

/* A signal that arrives just before the wait, or at another thread, does not interrupt it. */
#define SIGNAL_CHECK_NS 200000000
#define SECOND_NS       1000000000

PyTypeObject *call_type;

void pending_unref(struct pending *pending)
{
    if (--pending->owners > 0) {
        return;
    }
    if (pending->result != &result_closed) {
        strongroom_result_free(pending->result);
    }
    if (pending->fd >= 0) {
        close(pending->fd);
    }
    sem_destroy(&pending->done);
    free(pending);
}

void pending_finish(struct pending *pending, const struct strongroom_result *result)
{
    pending->result = result;
    if (pending->future != NULL) {
        *pending->connection->ready_end = pending;
        pending->connection->ready_end = &pending->next;
        return;
    }
    if (pending->fd >= 0) {
        (void)eventfd_write(pending->fd, 1);
    }
    sem_post(&pending->done);
    pending_unref(pending);
}

struct call *call_new(struct connection *connection, enum operation operation, PyObject *future)
{
    struct pending *pending = malloc(sizeof(*pending));
    struct call *call =
        (struct call *)(pending == NULL ? PyErr_NoMemory() : PyType_GenericAlloc(call_type, 0));
    if (call == NULL) {
        free(pending);
        return NULL;
    }
    *pending = (struct pending){
        .connection = connection, .owners = 2, .fd = -1, .future = Py_XNewRef(future)};
    sem_init(&pending->done, 0, 0);
    Py_INCREF((PyObject *)connection);
    call->pending = pending;
    call->operation = operation;
    return call;
}

static struct pending *pending_of(PyObject *self)
{
    return ((struct call *)self)->pending;
}

/* Returns NULL while the call is in flight. */
static const struct strongroom_result *result_of(const struct pending *pending)
{
    return is_inherited(pending->connection) ? &result_closed : pending->result;
}

/* With @finishes, the call has a result afterward. That needs no response. It also cancels a write
 * whose own timeout has expired just before the interruption. */
static void cancel(struct pending *pending, bool finishes)
{
    struct connection *connection = pending->connection;
    if (is_inherited(connection) || (!finishes && pending->result != NULL)) {
        return;
    }
    fork_block();
    pthread_mutex_lock(&connection->mutex);
    if (connection->listener == pending) {
        connection->listener = NULL;
        pending_finish(pending, &result_closed);
    } else if (connection->client != NULL) {
        (void)strongroom_cancel(connection->client, (uintptr_t)pending);
        while (finishes && pending->result == NULL) {
            strongroom_dispatch(connection->client);
        }
    }
    pthread_mutex_unlock(&connection->mutex);
    fork_unblock();
}

static PyObject *call_cancel(PyObject *self, PyObject *Py_UNUSED(none))
{
    cancel(pending_of(self), true);
    const struct strongroom_result *result = result_of(pending_of(self));
    return result->code <= STRONGROOM_RESPONSE_LOST
               ? PyBytes_FromStringAndSize((const char *)result->request_id.bytes,
                                           sizeof(result->request_id.bytes))
               : Py_NewRef(Py_None);
}

static PyObject *call_detach(PyObject *self, PyObject *Py_UNUSED(none))
{
    ((struct call *)self)->is_detached = true;
    return Py_NewRef(Py_None);
}

static PyObject *call_result(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct pending *pending = pending_of(self);
    while (result_of(pending) == NULL) {
        struct timespec until;
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_sec += (until.tv_nsec + SIGNAL_CHECK_NS) / SECOND_NS;
        until.tv_nsec = (until.tv_nsec + SIGNAL_CHECK_NS) % SECOND_NS;
        PyThreadState *thread = PyEval_SaveThread();
        (void)sem_timedwait(&pending->done, &until);
        PyEval_RestoreThread(thread);
        if (PyErr_CheckSignals() != 0) {
            return NULL;
        }
    }
    return result_convert(((struct call *)self)->operation, result_of(pending));
}

static PyObject *call_fileno(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct pending *pending = pending_of(self);
    pthread_mutex_lock(&pending->connection->mutex);
    if (pending->fd < 0) {
        pending->fd = eventfd(pending->result != NULL, EFD_CLOEXEC | EFD_NONBLOCK);
    }
    pthread_mutex_unlock(&pending->connection->mutex);
    return pending->fd < 0 ? PyErr_SetFromErrno(PyExc_OSError) : PyLong_FromLong(pending->fd);
}

static PyObject *call_is_done(PyObject *self, PyObject *Py_UNUSED(none))
{
    return PyBool_FromLong(result_of(pending_of(self)) != NULL);
}

static void call_dealloc(PyObject *self)
{
    struct connection *connection = pending_of(self)->connection;
    if (!((struct call *)self)->is_detached) {
        cancel(pending_of(self), false);
    }
    if (!is_inherited(connection)) {
        pending_unref(pending_of(self));
    }
    Py_DECREF((PyObject *)connection);
    free_object(self);
}

static PyMethodDef methods[] = {
    {"cancel", call_cancel, METH_NOARGS, NULL}, {"detach", call_detach, METH_NOARGS, NULL},
    {"fileno", call_fileno, METH_NOARGS, NULL}, {"is_done", call_is_done, METH_NOARGS, NULL},
    {"result", call_result, METH_NOARGS, NULL}, {0},
};

PyType_Spec call_spec = {
    .name = "strongroom._native.Call",
    .basicsize = sizeof(struct call),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .slots = (PyType_Slot[]){{Py_tp_dealloc, call_dealloc}, {Py_tp_methods, methods}, {0}},
};
