/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the arguments of a call, and starts it. The library copies them, so nothing but the
 * future has to stay alive.
 */
#include "native.h"

struct pending {
    struct connection *connection;
    PyObject *future;
    enum operation operation;
};

struct arguments {
    int operation;
    struct strongroom_bytes key;
    struct strongroom_bytes value;
    long long number;
    PyObject *items;       /* a tuple: the steps of a transaction, or index terms */
    struct handle *handle; /* that the call uses or fills */
    struct strongroom_options options;
};

static void on_done(void *arg, const struct strongroom_result *result)
{
    struct pending *pending = arg;
    PyGILState_STATE state = PyGILState_Ensure();
    result_deliver(pending->future, pending->operation, result);
    pending->connection->pending--;
    Py_DECREF(pending->future);
    Py_DECREF(pending->connection);
    PyMem_Free(pending);
    PyGILState_Release(state);
}

/* ---- Converters for "O&". Each returns 0 with an exception set. ---- */

/* Borrows the contents of bytes, or of a str as UTF-8. */
static int to_bytes(PyObject *object, struct strongroom_bytes *ret)
{
    Py_ssize_t size = 0;
    if (PyBytes_Check(object)) {
        ret->data = PyBytes_AS_STRING(object);
        size = PyBytes_GET_SIZE(object);
    } else if (PyUnicode_Check(object)) {
        ret->data = PyUnicode_AsUTF8AndSize(object, &size);
    } else {
        PyErr_Format(PyExc_TypeError, "expected str or bytes, not %s", Py_TYPE(object)->tp_name);
        return 0;
    }
    ret->size = (size_t)size;
    return ret->data != NULL;
}

static int to_timeout(PyObject *object, uint32_t *ret_ms)
{
    if (object == Py_None) {
        return 1;
    }
    double ms = PyFloat_AsDouble(object) * 1000;
    if (!(ms >= 0)) {
        if (!PyErr_Occurred()) {
            PyErr_SetString(PyExc_ValueError, "timeout must not be negative");
        }
        return 0;
    }
    *ret_ms = ms >= STRONGROOM_FOREVER ? STRONGROOM_FOREVER : ms < 1 ? 1 : (uint32_t)ms;
    return 1;
}

static int to_request_id(PyObject *object, const struct strongroom_request_id **ret)
{
    if (object == Py_None) {
        return 1;
    }
    if (!PyBytes_Check(object) || PyBytes_GET_SIZE(object) != sizeof(**ret)) {
        PyErr_SetString(PyExc_ValueError, "repeat must be the request_id of an OutcomeUnknown");
        return 0;
    }
    *ret = (const struct strongroom_request_id *)PyBytes_AS_STRING(object);
    return 1;
}

static bool to_lock(PyObject *object, struct strongroom_lock *ret)
{
    struct strongroom_bytes key;
    if (!PyArg_Parse(object, "(LLO&)", &ret->token, &ret->lease, to_bytes, &key)) {
        return false;
    }
    if (key.size > sizeof(ret->key)) {
        PyErr_SetString(PyExc_ValueError, "the key of the lock is too long");
        return false;
    }
    memcpy(ret->key, key.data, ret->key_size = key.size);
    return true;
}

/* ---- Calls with a list of arguments. They return -1 with an exception set, or the code. ---- */

/* @step is (kind, key, value, number, field or flags, relation): see _txn.py. */
static bool add_step(struct strongroom_txn *txn, PyObject *step)
{
    int kind, field, relation;
    struct strongroom_bytes key, value;
    long long number;
    if (!PyArg_Parse(step, "(CO&O&Lii)", &kind, to_bytes, &key, to_bytes, &value, &number, &field,
                     &relation)) {
        return false;
    }
    struct strongroom_options options = {.flags = (uint32_t)field};
    if (kind == 'i') {
        strongroom_txn_if(txn, field, key, relation, number);
    } else if (kind == 'v') {
        strongroom_txn_if_value(txn, key, relation, value);
    } else if (kind == 'g') {
        options.limit = number;
        strongroom_txn_get(txn, key, &options);
    } else if (kind == 'p') {
        options.lease = number;
        strongroom_txn_put(txn, key, value, &options);
    } else if (kind == 'd') {
        strongroom_txn_delete(txn, key, &options);
    } else {
        strongroom_txn_else(txn);
    }
    return true;
}

static int commit(struct strongroom *client, const struct arguments *a,
                  const struct strongroom_result **ret)
{
    struct strongroom_txn *txn = strongroom_txn_new();
    bool is_valid = true;
    for (Py_ssize_t i = 0; is_valid && i < PyTuple_GET_SIZE(a->items); i++) {
        is_valid = add_step(txn, PyTuple_GET_ITEM(a->items, i));
    }
    int code = is_valid ? (int)strongroom_commit(client, txn, &a->options, ret) : -1;
    strongroom_txn_free(txn);
    return code;
}

static int use_terms(struct strongroom *client, const struct arguments *a,
                     const struct strongroom_result **ret)
{
    struct strongroom_index indexes[STRONGROOM_TERMS_MAX];
    struct strongroom_term terms[STRONGROOM_TERMS_MAX] = {0};
    Py_ssize_t count = PyTuple_GET_SIZE(a->items);
    if (count > STRONGROOM_TERMS_MAX) {
        PyErr_Format(PyExc_ValueError, "a record has at most %d terms", STRONGROOM_TERMS_MAX);
        return -1;
    }
    for (Py_ssize_t i = 0; i < count; i++) {
        terms[i].index = &indexes[i];
        if (!PyArg_Parse(PyTuple_GET_ITEM(a->items, i), "(O&O&O&)", to_bytes, &indexes[i].name,
                         to_bytes, &indexes[i].secret, to_bytes, &terms[i].value)) {
            return -1;
        }
    }
    return a->operation == OP_LOOKUP
               ? (int)strongroom_lookup(client, terms[0], a->key, &a->options, ret)
               : (int)strongroom_indexed_put(client, a->key, a->value, terms, (size_t)count,
                                             &a->options, ret);
}

/* ---- Starting a call ---- */

static int start_on_handle(struct strongroom *client, struct arguments *a,
                           const struct strongroom_result **ret)
{
    struct handle *handle = a->handle;
    struct strongroom_options *options = &a->options;
    switch (handle == NULL ? -1 : a->operation) {
    case OP_RANGE:
        return strongroom_range(client, a->key, &handle->stream, options, ret);
    case OP_WATCH:
        return strongroom_watch(client, a->key, &handle->stream, options, ret);
    case OP_NEXT:
        return strongroom_next(handle->stream, options, ret);
    case OP_BLOB_CREATE:
        return strongroom_blob_create(client, a->key, a->number, &handle->blob, options, ret);
    case OP_BLOB_WRITE:
        return strongroom_blob_write(handle->blob, a->value, options, ret);
    case OP_BLOB_COMMIT:
        return strongroom_blob_commit(handle->blob, options, ret);
    case OP_BLOB_OPEN:
        return strongroom_blob_open(client, a->key, &handle->blob, options, ret);
    case OP_BLOB_READ: {
        size_t size = (size_t)options->limit;
        options->limit = 0;
        return strongroom_blob_read(handle->blob, a->number, size, options, ret);
    }
    default:
        PyErr_SetString(PyExc_ValueError, "unknown operation, or no handle");
        return -1;
    }
}

static int start(struct strongroom *client, struct arguments *a,
                 const struct strongroom_result **ret)
{
    struct strongroom_options *options = &a->options;
    switch (a->operation) {
    case OP_GET:
    case OP_GET_RANGE:
        return strongroom_get(client, a->key, options, ret);
    case OP_PUT:
        return strongroom_put(client, a->key, a->value, options, ret);
    case OP_DELETE:
        return strongroom_delete(client, a->key, options, ret);
    case OP_COMMIT:
        return commit(client, a, ret);
    case OP_REVISION_AT:
        return strongroom_revision_at(client, (uint64_t)a->number, options, ret);
    case OP_HISTORY:
        return strongroom_history(client, a->key, a->value, options, ret);
    case OP_GRANT:
        return strongroom_lease_grant(client, a->number, options, ret);
    case OP_RENEW:
        return strongroom_lease_renew(client, a->number, options, ret);
    case OP_REVOKE:
        return strongroom_lease_revoke(client, a->number, options, ret);
    case OP_CAMPAIGN:
        return strongroom_campaign(client, a->key, a->value, a->number, options, ret);
    case OP_RELEASE: {
        const struct strongroom_lock *lock = options->fence;
        options->fence = NULL;
        return strongroom_release(client, lock, options, ret);
    }
    case OP_LEADER:
        return strongroom_leader(client, a->key, options, ret);
    case OP_COUNTER_ADD:
        return strongroom_counter_add(client, a->key, a->number, options, ret);
    case OP_JOURNAL_APPEND:
        return strongroom_journal_append(client, a->key, a->value, options, ret);
    case OP_BLOB_DELETE:
        return strongroom_blob_delete(client, a->key, options, ret);
    case OP_INDEXED_PUT:
    case OP_LOOKUP:
        return use_terms(client, a, ret);
    case OP_INDEXED_DELETE:
        return strongroom_indexed_delete(client, a->key, options, ret);
    case OP_ERASE: /* Python terminates the data of str and bytes with a NUL. */
        return strongroom_erase(client, a->key, a->value.data, options, ret);
    case OP_ERASE_CANCEL:
        return strongroom_erase_cancel(client, a->key, a->value.data, options, ret);
    case OP_ERASE_STATUS:
        return strongroom_erase_query(client, a->key, options, ret);
    default:
        return start_on_handle(client, a, ret);
    }
}

static PyObject *start_for(struct connection *connection, PyObject *future, struct arguments *a)
{
    static const struct strongroom_result closed = {.code = STRONGROOM_CANCELLED,
                                                    .message = "the client is closed",
                                                    .endpoint = "",
                                                    .hint = "open a new client"};
    if (connection->forks != native_forks) {
        return PyErr_Format(PyExc_RuntimeError,
                            "a client cannot be used after fork: open a new one");
    }
    if (connection->client == NULL) {
        result_deliver(future, a->operation, &closed);
        return Py_NewRef(future);
    }
    struct pending *pending = PyMem_Malloc(sizeof(*pending));
    if (pending == NULL) {
        return PyErr_NoMemory();
    }
    *pending = (struct pending){connection, future, a->operation};
    a->options.done = on_done;
    a->options.arg = pending;
    const struct strongroom_result *result = NULL;
    int code = start(connection->client, a, &result);
    if (code == STRONGROOM_OK) { /* on_done waits for the GIL */
        connection->pending++;
        Py_INCREF(connection);
        Py_INCREF(future);
        return Py_NewRef(future);
    }
    PyMem_Free(pending);
    if (code < 0) {
        return NULL;
    }
    result_deliver(future, a->operation, result);
    strongroom_result_free(result);
    return Py_NewRef(future);
}

PyObject *connection_call(PyObject *self, PyObject *args, PyObject *keywords)
{
    static char *names[] = {"future",  "caller",   "operation", "key",    "value",  "flags",
                            "timeout", "revision", "lease",     "fence",  "repeat", "end",
                            "limit",   "number",   "items",     "handle", NULL};
    struct arguments a = {.key = {"", 0}, .value = {"", 0}};
    struct strongroom_options *options = &a.options;
    struct strongroom_caller caller = {0};
    struct strongroom_lock lock;
    PyObject *future, *caller_tuple, *fence = Py_None;
    if (!PyArg_ParseTupleAndKeywords(args, keywords, "OOi|O&O&IO&LLOO&O&LLO!O!", names, &future,
                                     &caller_tuple, &a.operation, to_bytes, &a.key, to_bytes,
                                     &a.value, &options->flags, to_timeout, &options->timeout_ms,
                                     &options->revision, &options->lease, &fence, to_request_id,
                                     &options->repeat, to_bytes, &options->end, &options->limit,
                                     &a.number, &PyTuple_Type, &a.items, &handle_type, &a.handle) ||
        (fence != Py_None && !to_lock(fence, &lock)) ||
        (caller_tuple != Py_None && !PyArg_Parse(caller_tuple, "(zzz)", &caller.on_behalf_of,
                                                 &caller.purpose, &caller.correlation_id))) {
        return NULL;
    }
    if (a.items == NULL &&
        (a.operation == OP_COMMIT || a.operation == OP_INDEXED_PUT || a.operation == OP_LOOKUP)) {
        return PyErr_Format(PyExc_TypeError, "the operation needs items");
    }
    options->fence = fence != Py_None ? &lock : NULL;
    options->caller = caller_tuple != Py_None ? &caller : NULL;
    return start_for((struct connection *)self, future, &a);
}
