/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the arguments of a call, and starts it. The library copies them.
 */
#include "native.h"

/* An index has at most this many fields. */
#define QUERY_VALUES_MAX 4

struct arguments {
    int operation;
    struct strongroom_bytes key;
    struct strongroom_bytes value;
    long long number;
    PyObject *items;       /* a tuple: the steps of a transaction, a query, bounds, or a case */
    struct handle *handle; /* that the call uses or fills */
    struct strongroom_options options;
    struct strongroom_txn *txn;           /* converted from `items` */
    struct strongroom_query query;        /* likewise */
    const char *values[QUERY_VALUES_MAX]; /* of the query */
    struct strongroom_bounds bounds;      /* likewise, of the history */
    const char *case_name;                /* likewise, of a legal hold */
    struct strongroom_upload upload;      /* likewise, of a blob */
    const char *retain_until;             /* likewise; NULL: remove the date */
};

static void on_done(void *arg, const struct strongroom_result *result)
{
    struct pending *pending = arg;
    strongroom_result_keep(result);
    pending->connection->in_flight--;
    pending_finish(pending, result);
}

/* ---- Converters for "O&". Each returns 0 with an exception set. ---- */

/* Borrows the contents of bytes, or of a str as UTF-8. */
static int to_bytes(PyObject *object, struct strongroom_bytes *ret)
{
    Py_ssize_t size = 0;
    if (PyBytes_Check(object)) {
        ret->data = PyBytes_AsString(object);
        size = PyBytes_Size(object);
    } else if (PyUnicode_Check(object)) {
        ret->data = PyUnicode_AsUTF8AndSize(object, &size);
    } else {
        PyErr_Format(PyExc_TypeError, "expected str or bytes, not %R", Py_TYPE(object));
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
    if (!PyBytes_Check(object) || PyBytes_Size(object) != sizeof(**ret)) {
        PyErr_SetString(PyExc_ValueError, "repeat must be the request_id of an OutcomeUnknown");
        return 0;
    }
    *ret = (const struct strongroom_request_id *)PyBytes_AsString(object);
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

/* ---- Lists of arguments. These return false with an exception set. ---- */

/* @step is (kind, key, value, number, field or flags, relation): see txn.py. */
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
    } else if (kind == 'b' || kind == 'c' || kind == 'm') {
        options.lease = number;
        (kind == 'b'   ? strongroom_txn_publish_blob
         : kind == 'c' ? strongroom_txn_copy_blob
                       : strongroom_txn_move_blob)(txn, key, value, &options);
    } else if (kind == 'd') {
        strongroom_txn_delete(txn, key, &options);
    } else {
        strongroom_txn_else(txn);
    }
    return true;
}

static bool convert_items(struct arguments *a)
{
    Py_ssize_t count = a->items != NULL ? PyTuple_Size(a->items) : 0;
    if (a->operation == OP_FIND) {
        struct strongroom_query *query = &a->query;
        *query = (struct strongroom_query){.prefix = a->key, .page_token = a->value};
        query->all = true; /* Client.find has checked its own argument */
        query->values = a->values;
        query->value_count = count > 3 ? (size_t)count - 3 : 0;
        return count == 0 ||
               PyArg_ParseTuple(a->items, "sss|ssss", &query->index, &query->start, &query->end,
                                &a->values[0], &a->values[1], &a->values[2], &a->values[3]);
    }
    if (a->operation == OP_HISTORY) {
        long long revisions[2] = {0};
        unsigned long long times_ms[2] = {0};
        bool is_parsed = count == 0 || PyArg_ParseTuple(a->items, "LLKK", &revisions[0],
                                                        &revisions[1], &times_ms[0], &times_ms[1]);
        a->bounds = (struct strongroom_bounds){.min_revision = revisions[0],
                                               .max_revision = revisions[1],
                                               .min_time_ms = times_ms[0],
                                               .max_time_ms = times_ms[1]};
        return is_parsed;
    }
    if (a->operation == OP_BLOB_CREATE) {
        a->upload.size = a->number;
        return count == 0 || PyArg_ParseTuple(a->items, "s", &a->upload.media_type);
    }
    if (a->operation == OP_RETENTION_SET) {
        return count == 0 || PyArg_ParseTuple(a->items, "s", &a->retain_until);
    }
    if (a->operation == OP_HOLD || a->operation == OP_HOLD_RELEASE) {
        return count == 0 || PyArg_ParseTuple(a->items, "s", &a->case_name);
    }
    a->txn = a->operation == OP_COMMIT ? strongroom_txn_new() : NULL;
    bool is_valid = true;
    for (Py_ssize_t i = 0; is_valid && i < count; i++) {
        is_valid = add_step(a->txn, PyTuple_GetItem(a->items, i));
    }
    return is_valid;
}

/* ---- Starting a call, with the mutex ---- */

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
        return strongroom_blob_create(client, a->key, &a->upload, &handle->blob, options, ret);
    case OP_BLOB_WRITE:
        return strongroom_blob_write(handle->blob, a->value, options, ret);
    case OP_BLOB_COMMIT:
        return strongroom_blob_commit(handle->blob, options, ret);
    case OP_BLOB_FINISH:
        return strongroom_blob_finish(handle->blob, options, ret);
    case OP_BLOB_OPEN:
        return strongroom_blob_open(client, a->key, &handle->blob, options, ret);
    case OP_BLOB_READ: {
        size_t size = (size_t)options->limit;
        options->limit = 0;
        return strongroom_blob_read(handle->blob, a->number, size, options, ret);
    }
    default:
        return strongroom_next(NULL, options, ret); /* INVALID */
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
        return strongroom_commit(client, a->txn, options, ret);
    case OP_REVISION_AT:
        return strongroom_revision_at(client, (uint64_t)a->number, options, ret);
    case OP_HISTORY:
        return strongroom_history(client, a->key, &a->bounds, a->value, options, ret);
    case OP_CHANGES:
        return strongroom_changes(client, a->key, a->value, options, ret);
    case OP_GRANT:
        return strongroom_lease_grant(client, a->number, options, ret);
    case OP_RENEW:
        return strongroom_lease_renew(client, a->number, options, ret);
    case OP_REVOKE:
        return strongroom_lease_revoke(client, a->number, options, ret);
    case OP_CAMPAIGN:
        return strongroom_campaign(client, a->key, a->value, a->number, options, ret);
    case OP_LEADER:
        return strongroom_leader(client, a->key, options, ret);
    case OP_COUNTER_ADD:
        return strongroom_counter_add(client, a->key, a->number, options, ret);
    case OP_JOURNAL_APPEND:
        return strongroom_journal_append(client, a->key, a->value, options, ret);
    case OP_EXPORT_SUBJECT:
        return strongroom_export_subject(client, a->key, a->number != 0, a->value, options, ret);
    case OP_FIND:
        return strongroom_find(client, &a->query, options, ret);
    case OP_ERASE: /* Python terminates the data of str and bytes with a NUL. */
        return strongroom_erase(client, a->key, a->value.data, options, ret);
    case OP_ERASE_CANCEL:
        return strongroom_erase_cancel(client, a->key, a->value.data, options, ret);
    case OP_HOLD:
        return strongroom_hold(client, a->key, a->case_name, a->value.data, options, ret);
    case OP_HOLD_RELEASE:
        return strongroom_hold_release(client, a->key, a->case_name, a->value.data, options, ret);
    case OP_RETENTION_SET:
        return strongroom_retention_set(client, a->key, a->retain_until, a->value.data, options,
                                        ret);
    case OP_RETENTION_GET:
        return strongroom_retention_get(client, a->key, options, ret);
    case OP_ERASE_STATUS:
        return strongroom_erase_query(client, a->key, options, ret);
    default:
        return start_on_handle(client, a, ret);
    }
}

/* Returns NULL if the call is in flight, and otherwise its result. */
static const struct strongroom_result *start_for(struct pending *pending, struct arguments *a)
{
    struct connection *connection = pending->connection;
    const struct strongroom_result *result = NULL;
    a->options.done = on_done;
    a->options.arg = pending;
    a->options.cancel_id = (uintptr_t)pending;
    if (connection->client == NULL || (a->handle != NULL && a->handle->connection != connection)) {
        result = &result_closed;
    } else if (a->operation == OP_AWAIT_PROMOTION) {
        result = connection->promotion;
        connection->promotion = NULL;
        if (connection->listener != NULL) { /* its event loop was closed */
            pending_finish(connection->listener, &result_closed);
        }
        connection->listener = result == NULL ? pending : NULL;
    } else if (start(connection->client, a, &result) == STRONGROOM_OK) {
        connection->in_flight++;
    }
    return result;
}

/* Locks the mutex, and starts a call. Raises its error if it does not start. */
static PyObject *make_call(struct connection *connection, PyObject *future, struct arguments *a)
{
    if (is_inherited(connection)) {
        return result_raise(&result_closed);
    }
    struct call *call = call_new(connection, a->operation, future);
    if (call == NULL) {
        return NULL;
    }
    pthread_mutex_lock(&connection->mutex);
    const struct strongroom_result *result = start_for(call->pending, a);
    if (result != NULL) {
        call->pending->future = NULL;
        pending_finish(call->pending, result);
    }
    pthread_mutex_unlock(&connection->mutex);
    if (result == NULL) {
        return (PyObject *)call;
    }
    Py_XDECREF(future);
    result_raise(result);
    Py_DECREF((PyObject *)call);
    return NULL;
}

PyObject *connection_call(PyObject *self, PyObject *const *args, Py_ssize_t count)
{
    static char *names[] = {"operation", "key",    "value", "flags",  "timeout",
                            "revision",  "lease",  "fence", "repeat", "end",
                            "limit",     "number", "items", "handle", NULL};
    struct arguments a = {.key = {"", 0}, .value = {"", 0}};
    struct strongroom_options *options = &a.options;
    struct strongroom_caller caller = {0};
    struct strongroom_lock lock;
    if (count != 4) {
        return PyErr_Format(PyExc_TypeError, "call takes four arguments");
    }
    PyObject *future = args[0], *caller_tuple = args[1], *fence = Py_None;
    if (!PyArg_ParseTupleAndKeywords(args[2], args[3], "i|O&O&IO&LLOO&O&LLO!O!", names,
                                     &a.operation, to_bytes, &a.key, to_bytes, &a.value,
                                     &options->flags, to_timeout, &options->timeout_ms,
                                     &options->revision, &options->lease, &fence, to_request_id,
                                     &options->repeat, to_bytes, &options->end, &options->limit,
                                     &a.number, &PyTuple_Type, &a.items, handle_type, &a.handle) ||
        (fence != Py_None && !to_lock(fence, &lock)) ||
        (caller_tuple != Py_None &&
         !PyArg_Parse(caller_tuple, "(zzzz)", &caller.on_behalf_of, &caller.purpose,
                      &caller.correlation_id, &caller.end_user_token))) {
        return NULL;
    }
    options->fence = fence != Py_None ? &lock : NULL;
    options->caller = caller_tuple != Py_None ? &caller : NULL;
    PyObject *call = convert_items(&a) ? make_call((struct connection *)self,
                                                   future != Py_None ? future : NULL, &a)
                                       : NULL;
    strongroom_txn_free(a.txn);
    return call;
}
