/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the module.
 */
#include "native.h"

static PyObject *forks(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(none))
{
    return PyLong_FromUnsignedLong(native_forks);
}

#define AS_TEXT(name) #name,

static PyObject *operation_name(PyObject *Py_UNUSED(module), PyObject *number)
{
    static const char *const names[] = {OPERATIONS(AS_TEXT)};
    size_t operation = PyLong_AsSize_t(number);
    if (operation >= sizeof(names) / sizeof(names[0])) {
        PyErr_SetString(PyExc_ValueError, "unknown operation");
        return NULL;
    }
    return PyUnicode_FromString(names[operation]);
}

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "strongroom._native",
    .m_size = -1,
    .m_methods = (PyMethodDef[]){{"forks", forks, METH_NOARGS, NULL},
                                 {"operation_name", operation_name, METH_O, NULL},
                                 {0}},
};

#define OPERATION(name) {#name, OP_##name},
#define FLAG(name)      {#name, STRONGROOM_##name},

static const struct {
    const char *name;
    long value;
} constants[] = {OPERATIONS(OPERATION) FLAG(PREFIX) FLAG(STALE) FLAG(KEYS_ONLY) FLAG(COUNT_ONLY)
                     FLAG(DESCENDING) FLAG(PREVIOUS) FLAG(NO_RENEWAL) FLAG(TRY) FLAG(OLDEST_FIRST)};

/* Returns a type that is never freed, or NULL with an exception set. */
static PyTypeObject *add_type(PyObject *module, PyType_Spec *spec)
{
    PyTypeObject *type = (PyTypeObject *)PyType_FromSpec(spec);
    return type != NULL && PyModule_AddType(module, type) == 0 ? type : NULL;
}

PyMODINIT_FUNC PyInit__native(void)
{
    if (!fork_init()) {
        return PyErr_NoMemory();
    }
    PyObject *module = result_init() ? PyModule_Create(&definition) : NULL;
    bool is_ok = module != NULL && add_type(module, &connection_spec) != NULL &&
                 (handle_type = add_type(module, &handle_spec)) != NULL &&
                 (call_type = add_type(module, &call_spec)) != NULL;
#ifdef Py_GIL_DISABLED
    is_ok = is_ok && PyUnstable_Module_SetGIL(module, Py_MOD_GIL_NOT_USED) == 0;
#endif
    for (size_t i = 0; is_ok && i < sizeof(constants) / sizeof(constants[0]); i++) {
        is_ok = PyModule_AddIntConstant(module, constants[i].name, constants[i].value) == 0;
    }
    if (!is_ok) {
        Py_CLEAR(module);
    }
    return module;
}
