/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the module and the lifetimes of its two types. _native.pyi documents them.
 *
 * The child of a fork never touches the parent's objects, and leaks them: another thread may have
 * held the client's mutex, and the sockets are shared with the parent.
 */
#include "native.h"

#include <pthread.h>

unsigned native_forks;

static void on_fork(void)
{
    native_forks++;
}

/* ---- Handle ---- */

static PyObject *handle_close(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct handle *handle = (struct handle *)self;
    if (handle->forks == native_forks) {
        strongroom_stream_close(handle->stream);
        strongroom_blob_close(handle->blob);
    }
    handle->stream = NULL;
    handle->blob = NULL;
    Py_RETURN_NONE;
}

static PyObject *handle_new(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    struct handle *handle = (struct handle *)PyType_GenericNew(type, args, keywords);
    if (handle != NULL) {
        handle->forks = native_forks;
    }
    return (PyObject *)handle;
}

static void handle_dealloc(PyObject *self)
{
    Py_DECREF(handle_close(self, NULL));
    Py_TYPE(self)->tp_free(self);
}

PyTypeObject handle_type = {
    .ob_base = {PyObject_HEAD_INIT(NULL) 0},
    .tp_name = "strongroom._native.Handle",
    .tp_basicsize = sizeof(struct handle),
    .tp_new = handle_new,
    .tp_dealloc = handle_dealloc,
    .tp_methods = (PyMethodDef[]){{"close", handle_close, METH_NOARGS, NULL}, {0}},
};

/* ---- Connection ---- */

/* Returns NULL if the client is closed or belongs to the parent. */
static struct strongroom *client_of(PyObject *self)
{
    const struct connection *connection = (struct connection *)self;
    return connection->forks == native_forks ? connection->client : NULL;
}

static void on_promoted(void *arg, const struct strongroom_result *result)
{
    PyGILState_STATE gil = PyGILState_Ensure();
    PyObject *callback = Py_XNewRef(((struct connection *)arg)->on_promoted);
    PyObject *returned =
        callback == NULL ? NULL : PyObject_CallFunction(callback, "s", result->message);
    if (PyErr_Occurred()) {
        PyErr_WriteUnraisable(callback);
    }
    Py_XDECREF(returned);
    Py_XDECREF(callback);
    PyGILState_Release(gil);
}

static PyObject *connection_new(PyTypeObject *type, PyObject *args, PyObject *Py_UNUSED(keywords))
{
    struct strongroom_config config = {0};
    int own_loop, only_endpoints, from_environment;
    PyObject *callback;
    if (!PyArg_ParseTuple(args, "pzzzzzzzzIppO", &own_loop, &config.endpoints, &config.ca,
                          &config.certificate, &config.private_key, &config.user, &config.password,
                          &config.zone, &config.region, &config.timeout_ms, &only_endpoints,
                          &from_environment, &callback)) {
        return NULL;
    }
    config.own_loop = own_loop;
    config.only_endpoints = only_endpoints;
    config.from_environment = from_environment;
    struct connection *connection = (struct connection *)type->tp_alloc(type, 0);
    if (connection == NULL) {
        return NULL;
    }
    connection->forks = native_forks;
    if (callback != Py_None) {
        connection->on_promoted = Py_NewRef(callback);
        config.on_promoted = on_promoted;
        config.on_promoted_arg = connection;
    }
    const struct strongroom_result *result;
    if (strongroom_open(&config, &connection->client, &result) != STRONGROOM_OK) {
        Py_CLEAR(connection->on_promoted);
        Py_CLEAR(connection);
        PyObject *error = result_error(result);
        if (error != NULL) {
            PyErr_SetObject((PyObject *)Py_TYPE(error), error);
            Py_DECREF(error);
        }
    }
    strongroom_result_free(result);
    return (PyObject *)connection;
}

static PyObject *connection_close(PyObject *self, PyObject *Py_UNUSED(none))
{
    struct strongroom *client = client_of(self);
    ((struct connection *)self)->client = NULL;
    PyThreadState *thread = PyEval_SaveThread();
    strongroom_close(client);
    PyEval_RestoreThread(thread);
    Py_CLEAR(((struct connection *)self)->on_promoted);
    Py_RETURN_NONE;
}

static PyObject *connection_shutdown(PyObject *self, PyObject *Py_UNUSED(none))
{
    if (client_of(self) != NULL) {
        strongroom_shutdown(client_of(self));
    }
    Py_RETURN_NONE;
}

static PyObject *connection_dispatch(PyObject *self, PyObject *Py_UNUSED(none))
{
    if (client_of(self) == NULL) {
        return PyLong_FromLong(0);
    }
    strongroom_dispatch(client_of(self));
    return PyLong_FromSsize_t(((struct connection *)self)->pending);
}

static PyObject *connection_fileno(PyObject *self, PyObject *Py_UNUSED(none))
{
    return PyLong_FromLong(client_of(self) != NULL ? strongroom_fd(client_of(self)) : -1);
}

static PyObject *connection_lease_left_ms(PyObject *self, PyObject *lease)
{
    long long id = PyLong_AsLongLong(lease);
    if (PyErr_Occurred()) {
        return NULL;
    }
    return PyLong_FromLongLong(
        client_of(self) != NULL ? strongroom_lease_left_ms(client_of(self), id) : 0);
}

static PyTypeObject connection_type = {
    .ob_base = {PyObject_HEAD_INIT(NULL) 0},
    .tp_name = "strongroom._native.Connection",
    .tp_basicsize = sizeof(struct connection),
    .tp_new = connection_new,
    .tp_methods = (PyMethodDef[]){{"call", (PyCFunction)(void (*)(void))connection_call,
                                   METH_VARARGS | METH_KEYWORDS, NULL},
                                  {"close", connection_close, METH_NOARGS, NULL},
                                  {"shutdown", connection_shutdown, METH_NOARGS, NULL},
                                  {"dispatch", connection_dispatch, METH_NOARGS, NULL},
                                  {"fileno", connection_fileno, METH_NOARGS, NULL},
                                  {"lease_left_ms", connection_lease_left_ms, METH_O, NULL},
                                  {0}},
};

/* ---- The module ---- */

static PyObject *is_reserved(PyObject *Py_UNUSED(module), PyObject *key)
{
    const char *data;
    Py_ssize_t size;
    if (!PyArg_Parse(key, "s#", &data, &size)) {
        return NULL;
    }
    return PyBool_FromLong(
        strongroom_key_is_reserved((struct strongroom_bytes){data, (size_t)size}));
}

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "strongroom._native",
    .m_size = -1,
    .m_methods = (PyMethodDef[]){{"is_reserved", is_reserved, METH_O, NULL}, {0}},
};

#define OPERATION(name) {#name, OP_##name},
#define FLAG(name)      {#name, STRONGROOM_##name},

static const struct {
    const char *name;
    long value;
} constants[] = {OPERATIONS(OPERATION) FLAG(PREFIX) FLAG(STALE) FLAG(KEYS_ONLY) FLAG(COUNT_ONLY)
                     FLAG(DESCENDING) FLAG(PREVIOUS) FLAG(NO_RENEWAL) FLAG(TRY)};

PyMODINIT_FUNC PyInit__native(void)
{
    if (pthread_atfork(NULL, NULL, on_fork) != 0) {
        return PyErr_NoMemory();
    }
    PyObject *module = result_init() ? PyModule_Create(&definition) : NULL;
    bool is_ok = module != NULL && PyModule_AddType(module, &handle_type) == 0 &&
                 PyModule_AddType(module, &connection_type) == 0;
    for (size_t i = 0; is_ok && i < sizeof(constants) / sizeof(constants[0]); i++) {
        is_ok = PyModule_AddIntConstant(module, constants[i].name, constants[i].value) == 0;
    }
    if (!is_ok) {
        Py_CLEAR(module);
    }
    return module;
}
