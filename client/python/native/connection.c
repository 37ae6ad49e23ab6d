/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the types Connection and Handle. The library's event loop runs either on asyncio's, or
 * on a thread that Python does not know.
 */
#include "native.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

PyTypeObject *handle_type;

/* ---- Handle ---- */

static PyObject *handle_close(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct handle *handle = (struct handle *)self;
    if (!is_inherited(handle->connection)) {
        pthread_mutex_lock(&handle->connection->mutex);
        strongroom_stream_close(handle->stream);
        strongroom_blob_close(handle->blob);
        handle->stream = NULL;
        handle->blob = NULL;
        pthread_mutex_unlock(&handle->connection->mutex);
    }
    return Py_NewRef(Py_None);
}

static void handle_dealloc(PyObject *self)
{
    Py_DECREF(handle_close(self, NULL));
    Py_DECREF((PyObject *)((struct handle *)self)->connection);
    free_object(self);
}

static PyMethodDef handle_methods[] = {{"close", handle_close, METH_NOARGS, NULL}, {0}};

PyType_Spec handle_spec = {
    .name = "strongroom._native.Handle",
    .basicsize = sizeof(struct handle),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .slots = (PyType_Slot[]){{Py_tp_dealloc, handle_dealloc}, {Py_tp_methods, handle_methods}, {0}},
};

static PyObject *connection_handle(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct handle *handle = (struct handle *)PyType_GenericAlloc(handle_type, 0);
    if (handle != NULL) {
        handle->connection = (struct connection *)Py_NewRef(self);
    }
    return (PyObject *)handle;
}

/* ---- The event loop ---- */

/* Returns the finished calls that have a future. */
static struct pending *dispatch(struct connection *connection)
{
    fork_block();
    pthread_mutex_lock(&connection->mutex);
    if (connection->client != NULL) {
        strongroom_dispatch(connection->client);
    }
    struct pending *ready = connection->ready;
    connection->ready = NULL;
    connection->ready_end = &connection->ready;
    pthread_mutex_unlock(&connection->mutex);
    fork_unblock();
    return ready;
}

static void *run_thread(void *arg)
{
    struct connection *connection = arg;
    struct pollfd fds[] = {{.fd = connection->stop, .events = POLLIN},
                           {.fd = connection->fd, .events = POLLIN}};
    pthread_setname_np(pthread_self(), "strongroom");
    while (poll(fds, 2, -1) < 0 || fds[0].revents == 0) {
        (void)dispatch(connection);
    }
    return NULL;
}

/* Returns false with an exception set. */
static bool start_thread(struct connection *connection)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    connection->stop = eventfd(0, EFD_CLOEXEC);
    int error = connection->stop < 0
                    ? errno
                    : pthread_create(&connection->thread, NULL, run_thread, connection);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0) {
        close(connection->stop);
        connection->stop = -1;
        errno = error;
        PyErr_SetFromErrno(PyExc_OSError);
    }
    return error == 0;
}

static PyObject *connection_dispatch(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct connection *connection = (struct connection *)self;
    PyObject *futures = PyList_New(0);
    struct pending *next =
        futures == NULL || is_inherited(connection) ? NULL : dispatch(connection);
    while (next != NULL) {
        struct pending *pending = next;
        next = pending->next;
        if (futures != NULL && PyList_Append(futures, pending->future) != 0) {
            Py_CLEAR(futures);
        }
        Py_DECREF(pending->future);
        pending_unref(pending);
    }
    return futures;
}

/* ---- Connection ---- */

/* Returns false if there is no listener. */
static bool wake_listener(struct connection *connection, const struct strongroom_result *result)
{
    struct pending *listener = connection->listener;
    connection->listener = NULL;
    if (listener != NULL) {
        pending_finish(listener, result);
    }
    return listener != NULL;
}

static void on_promoted(void *arg, const struct strongroom_result *result)
{
    struct connection *connection = arg;
    strongroom_result_keep(result);
    if (!wake_listener(connection, result)) {
        strongroom_result_free(connection->promotion);
        connection->promotion = result;
    }
}

static void close_token_socket(const struct connection *connection)
{
    if (connection->token_socket >= 0) {
        close(connection->token_socket);
    }
}

/* Runs on a thread of the library, which must not call Python. _token.py has the protocol. */
static bool request_token(void *arg, const char *Py_UNUSED(rejected), char *out, size_t capacity)
{
    const struct connection *connection = arg;
    char kind = 0;
    struct iovec parts[] = {{&kind, 1}, {out, capacity - 1}};
    struct msghdr response = {.msg_iov = parts, .msg_iovlen = 2};
    ssize_t size = send(connection->token_socket, "?", 1, MSG_NOSIGNAL) == 1
                       ? recvmsg(connection->token_socket, &response, 0)
                       : -1;
    if (size <= 0) {
        snprintf(out, capacity, "the thread of token_provider has ended");
        return false;
    }
    out[size - 1] = 0;
    return kind == '+';
}

static PyObject *connection_new(PyTypeObject *type, PyObject *args, PyObject *Py_UNUSED(keywords))
{
    struct strongroom_config config = {.own_loop = true};
    int has_thread, only_endpoints, has_callback, no_follow, token_socket;
    if (!PyArg_ParseTuple(args, "pizzzzzzzzIpppz", &has_thread, &token_socket, &config.endpoints,
                          &config.ca, &config.certificate, &config.private_key, &config.user,
                          &config.password, &config.zone, &config.region, &config.timeout_ms,
                          &only_endpoints, &has_callback, &no_follow, &config.token_file)) {
        return NULL;
    }
    PyObject *self = PyType_GenericAlloc(type, 0);
    struct connection *connection = (struct connection *)self;
    if (self == NULL) {
        return NULL;
    }
    connection->forks = native_forks;
    connection->stop = -1;
    connection->ready_end = &connection->ready;
    pthread_mutex_init(&connection->mutex, NULL);
    config.only_endpoints = only_endpoints;
    config.no_follow = no_follow;
    config.on_promoted = has_callback ? on_promoted : NULL;
    config.on_promoted_arg = connection;
    config.token_provider = token_socket >= 0 ? request_token : NULL;
    config.token_provider_arg = connection;
    connection->token_socket = token_socket >= 0 ? fcntl(token_socket, F_DUPFD_CLOEXEC, 0) : -1;
    if (token_socket >= 0 && connection->token_socket < 0) {
        PyErr_SetFromErrno(PyExc_OSError);
        Py_DECREF(self);
        return NULL;
    }
    const struct strongroom_result *result;
    if (strongroom_open(&config, &connection->client, &result) == STRONGROOM_OK) {
        connection->fd = strongroom_fd(connection->client);
    } else {
        result_raise(result);
        close_token_socket(connection);
    }
    strongroom_result_free(result);
    if (connection->client == NULL || (has_thread && !start_thread(connection))) {
        Py_CLEAR(self);
    }
    return self;
}

static PyObject *connection_shutdown(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct connection *connection = (struct connection *)self;
    if (is_inherited(connection)) {
        return Py_NewRef(Py_False);
    }
    fork_block();
    pthread_mutex_lock(&connection->mutex);
    bool was_open = connection->client != NULL;
    if (was_open) {
        strongroom_shutdown(connection->client);
        do {
            strongroom_dispatch(connection->client);
        } while (connection->in_flight > 0);
        (void)wake_listener(connection, &result_closed);
        strongroom_result_free(connection->promotion);
        connection->closing = connection->client;
        connection->client = NULL;
    }
    pthread_mutex_unlock(&connection->mutex);
    fork_unblock();
    return PyBool_FromLong(was_open);
}

static PyObject *connection_close(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct connection *connection = (struct connection *)self;
    if (is_inherited(connection)) {
        return Py_NewRef(Py_None);
    }
    Py_DECREF(connection_shutdown(self, NULL));
    PyThreadState *thread = PyEval_SaveThread();
    pthread_mutex_lock(&connection->mutex);
    struct strongroom *client = connection->closing;
    connection->closing = NULL;
    pthread_mutex_unlock(&connection->mutex);
    if (client != NULL && connection->stop >= 0) {
        (void)eventfd_write(connection->stop, 1);
        pthread_join(connection->thread, NULL);
        close(connection->stop);
    }
    if (client != NULL && connection->token_socket >= 0) {
        shutdown(connection->token_socket,
                 SHUT_RDWR); /* or a provider that hangs would block this */
    }
    fork_block();
    strongroom_close(client);
    fork_unblock();
    if (client != NULL) {
        close_token_socket(connection);
    }
    PyEval_RestoreThread(thread);
    return Py_NewRef(Py_None);
}

static void connection_dealloc(PyObject *self)
{
    Py_DECREF(connection_close(self, NULL));
    Py_XDECREF(connection_dispatch(self, NULL));
    free_object(self);
}

static PyObject *connection_fileno(PyObject *self, PyObject *Py_UNUSED(none))
{
    return PyLong_FromLong(((struct connection *)self)->fd);
}

static PyObject *connection_lease_left_ms(PyObject *self, PyObject *lease)
{
    struct connection *connection = (struct connection *)self;
    long long id = PyLong_AsLongLong(lease);
    int64_t left_ms = 0;
    if (PyErr_Occurred()) {
        return NULL;
    }
    if (!is_inherited(connection)) {
        pthread_mutex_lock(&connection->mutex);
        left_ms = connection->client != NULL ? strongroom_lease_left_ms(connection->client, id) : 0;
        pthread_mutex_unlock(&connection->mutex);
    }
    return PyLong_FromLongLong(left_ms);
}

static PyMethodDef connection_methods[] = {
    {"call", (PyCFunction)(void (*)(void))connection_call, METH_FASTCALL, NULL},
    {"close", connection_close, METH_NOARGS, NULL},
    {"dispatch", connection_dispatch, METH_NOARGS, NULL},
    {"fileno", connection_fileno, METH_NOARGS, NULL},
    {"handle", connection_handle, METH_NOARGS, NULL},
    {"lease_left_ms", connection_lease_left_ms, METH_O, NULL},
    {"shutdown", connection_shutdown, METH_NOARGS, NULL},
    {0},
};

PyType_Spec connection_spec = {
    .name = "strongroom._native.Connection",
    .basicsize = sizeof(struct connection),
    .flags = Py_TPFLAGS_DEFAULT,
    .slots = (PyType_Slot[]){{Py_tp_new, connection_new},
                             {Py_tp_dealloc, connection_dealloc},
                             {Py_tp_methods, connection_methods},
                             {0}},
};
