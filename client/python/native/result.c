/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts results to the named tuples of _types.py and the exceptions of errors.py.
 */
#include "native.h"

static PyObject *record_type, *event_type, *make_error;
static newfunc tuple_new;

const struct strongroom_result result_closed = {
    .reason = "",
    .code = STRONGROOM_CANCELLED,
    .message = "the client is closed, or the parent process opened this stream or blob",
    .endpoint = "",
    .hint = "open it again",
};

static PyObject *import_from(const char *module_name, const char *name)
{
    PyObject *module = PyImport_ImportModule(module_name);
    PyObject *found = module == NULL ? NULL : PyObject_GetAttrString(module, name);
    Py_XDECREF(module);
    return found;
}

bool result_init(void)
{
    tuple_new = (newfunc)PyType_GetSlot(&PyTuple_Type, Py_tp_new);
    return (record_type = import_from("strongroom._types", "Record")) != NULL &&
           (event_type = import_from("strongroom._types", "Event")) != NULL &&
           (make_error = import_from("strongroom.errors", "_make")) != NULL;
}

static PyObject *bytes_of(struct strongroom_bytes bytes)
{
    return PyBytes_FromStringAndSize(bytes.data, (Py_ssize_t)bytes.size);
}

static PyObject *text_of(const char *text)
{
    return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace");
}

/* Builds a named tuple without running Python code. Steals @args, which is ((fields),) or NULL. */
static PyObject *named_tuple(PyObject *type, PyObject *args)
{
    PyObject *tuple = args == NULL ? NULL : tuple_new((PyTypeObject *)type, args, NULL);
    Py_XDECREF(args);
    return tuple;
}

static PyObject *record_of(const void *item)
{
    const struct strongroom_record *record = item;
    return named_tuple(record_type,
                       Py_BuildValue("((NNLLLL))", bytes_of(record->key), bytes_of(record->value),
                                     (long long)record->create_revision,
                                     (long long)record->mod_revision, (long long)record->version,
                                     (long long)record->lease));
}

static PyObject *list_of(PyObject *(*convert)(const void *), const void *items, size_t size,
                         size_t count)
{
    PyObject *list = PyList_New((Py_ssize_t)count);
    for (size_t i = 0; list != NULL && i < count; i++) {
        PyObject *item = convert((const char *)items + i * size);
        if (item == NULL) {
            Py_CLEAR(list);
        } else {
            PyList_SetItem(list, (Py_ssize_t)i, item);
        }
    }
    return list;
}

#define LIST_OF(kind, owner)                                                                       \
    list_of(kind##_of, (owner)->kind##s, sizeof(*(owner)->kind##s), (owner)->kind##_count)

static PyObject *event_of(const void *item)
{
    const struct strongroom_event *event = item;
    PyObject *previous =
        event->previous.version != 0 ? record_of(&event->previous) : Py_NewRef(Py_None);
    return named_tuple(event_type, Py_BuildValue("((NNN))", record_of(&event->record),
                                                 PyBool_FromLong(event->is_delete), previous));
}

static PyObject *origin_of(const struct strongroom_origin *origin)
{
    return origin == NULL
               ? Py_NewRef(Py_None)
               : Py_BuildValue("KNNN", (unsigned long long)origin->time_ms, text_of(origin->author),
                               text_of(origin->on_behalf_of), text_of(origin->purpose));
}

static PyObject *change_of(const void *item)
{
    const struct strongroom_change *change = item;
    return Py_BuildValue("NNKKNNNNN", record_of(&change->record),
                         PyBool_FromLong(change->is_delete), (unsigned long long)change->time_ms,
                         (unsigned long long)change->size, text_of(change->author),
                         text_of(change->on_behalf_of), text_of(change->purpose),
                         PyBool_FromLong(change->end_user_verified), origin_of(change->origin));
}

static PyObject *feed_change_of(const void *item)
{
    const struct strongroom_feed_change *change = item;
    return Py_BuildValue("iLKNNNL", (int)change->type, (long long)change->revision,
                         (unsigned long long)change->time_ms, bytes_of(change->key),
                         bytes_of(change->subject),
                         change->version != NULL ? change_of(change->version) : Py_NewRef(Py_None),
                         (long long)change->before_revision);
}

static PyObject *feed_page_of(const struct strongroom_feed_page *page, bool more)
{
    return Py_BuildValue(
        "NNNLN", list_of(feed_change_of, page->changes, sizeof(*page->changes), page->change_count),
        bytes_of(page->position), PyBool_FromLong(more), (long long)page->complete_revision,
        PyBool_FromLong(page->is_retained));
}

static PyObject *response_of(const void *item)
{
    const struct strongroom_response *response = item;
    return Py_BuildValue("NLN", LIST_OF(record, response), (long long)response->count,
                         PyBool_FromLong(response->more));
}

static PyObject *value_of(enum operation operation, const struct strongroom_result *result)
{
    const long long revision = result->revision;
    switch (operation) {
    case OP_GET:
    case OP_LEADER:
        return result->record_count > 0 ? record_of(result->records) : Py_NewRef(Py_None);
    case OP_GET_RANGE:
        return Py_BuildValue("NLNL", LIST_OF(record, result), (long long)result->count,
                             PyBool_FromLong(result->more), revision);
    case OP_DELETE:
        return PyLong_FromLongLong(result->count);
    case OP_COMMIT:
        return Py_BuildValue("NLN", PyBool_FromLong(result->succeeded), revision,
                             LIST_OF(response, result));
    case OP_HISTORY:
        return Py_BuildValue("NN", LIST_OF(change, result),
                             result->more ? bytes_of(result->page_token) : Py_NewRef(Py_None));
    case OP_CHANGES:
        return feed_page_of(result->feed, result->more);
    case OP_FIND:
        return Py_BuildValue("NN", LIST_OF(record, result), bytes_of(result->page_token));
    case OP_NEXT:
        return result->event_count > 0 ? LIST_OF(event, result) : LIST_OF(record, result);
    case OP_GRANT:
    case OP_RENEW:
        return Py_BuildValue("LL", (long long)result->lease, (long long)result->ttl_seconds);
    case OP_CAMPAIGN:
        return Py_BuildValue("LLy#", (long long)result->lock->token, (long long)result->lock->lease,
                             result->lock->key, (Py_ssize_t)result->lock->key_size);
    case OP_RETENTION_GET:
        return Py_BuildValue("sL", result->retain_until, (long long)result->number);
    case OP_RETENTION_SET:
    case OP_HOLD_RELEASE:
    case OP_COUNTER_ADD:
    case OP_JOURNAL_APPEND:
        return PyLong_FromLongLong(result->number);
    case OP_EXPORT_SUBJECT:
        return Py_BuildValue("NN", bytes_of(result->data),
                             result->more ? bytes_of(result->page_token) : Py_NewRef(Py_None));
    case OP_BLOB_OPEN:
        return Py_BuildValue("LLy#N", (long long)result->blob->size,
                             (long long)result->blob->mod_revision, result->blob->digest,
                             (Py_ssize_t)sizeof(result->blob->digest),
                             text_of(result->blob->media_type));
    case OP_BLOB_COMMIT:
        return PyLong_FromLongLong(result->revision);
    case OP_BLOB_FINISH:
    case OP_BLOB_READ:
        return bytes_of(result->data);
    case OP_ERASE:
    case OP_ERASE_CANCEL:
    case OP_ERASE_STATUS:
        return Py_BuildValue("iKKKN", (int)result->erasure->state,
                             (unsigned long long)result->erasure->time_ms,
                             (unsigned long long)result->erasure->due_ms,
                             (unsigned long long)result->erasure->records,
                             PyBool_FromLong(result->erasure->is_held));
    default:
        return PyLong_FromLongLong(revision);
    }
}

static PyObject *details_of(const struct strongroom_result *result)
{
    PyObject *details = PyDict_New();
    for (size_t i = 0; details != NULL && i < result->detail_count; i++) {
        PyObject *value = text_of(result->details[i].value);
        if (value == NULL || PyDict_SetItemString(details, result->details[i].name, value) != 0) {
            Py_CLEAR(details);
        }
        Py_XDECREF(value);
    }
    return details;
}

PyObject *result_raise(const struct strongroom_result *result)
{
    PyObject *error = PyObject_CallFunction(
        make_error, "sNNNiy#LssN", strongroom_code_name(result->code), text_of(result->message),
        text_of(result->hint), text_of(result->endpoint), result->grpc_code,
        result->request_id.bytes, (Py_ssize_t)sizeof(result->request_id.bytes),
        (long long)result->revision, result->reason, strongroom_outcome_name(result->outcome),
        details_of(result));
    if (error != NULL) {
        PyErr_SetObject((PyObject *)Py_TYPE(error), error);
        Py_DECREF(error);
    }
    return NULL;
}

PyObject *result_convert(enum operation operation, const struct strongroom_result *result)
{
    if (result->code == STRONGROOM_END ||
        (result->code == STRONGROOM_NOT_FOUND && (operation == OP_GET || operation == OP_LEADER))) {
        return Py_NewRef(Py_None);
    }
    return result->code == STRONGROOM_OK ? value_of(operation, result) : result_raise(result);
}
