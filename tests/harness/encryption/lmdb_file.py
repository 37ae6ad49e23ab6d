# SPDX-License-Identifier: Apache-2.0
"""Reads and writes the tables of an LMDB file without Strongroom's keys, as an attacker could."""

import contextlib
import ctypes
import os

LMDB = ctypes.CDLL("liblmdb.so.0")
NOSYNC, RDONLY, NOLOCK, CREATE, APPEND, NEXT = 0x10000, 0x20000, 0x400000, 0x40000, 0x20000, 8
# Rows are appended in the given order, because the order of the index depends on a key.
ALWAYS_GREATER = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)(lambda a, b: 1)


class Value(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("data", ctypes.c_void_p)]

    @classmethod
    def of(cls, data):
        return cls(len(data), ctypes.cast(data, ctypes.c_void_p))

    def __bytes__(self):
        return ctypes.string_at(self.data, self.size)


def call(name, *arguments):
    code = getattr(LMDB, f"mdb_{name}")(*arguments)
    assert code == 0, f"mdb_{name}: {code}"


@contextlib.contextmanager
def transaction(path, flags):
    env, txn = ctypes.c_void_p(), ctypes.c_void_p()
    call("env_create", ctypes.byref(env))
    try:
        call("env_set_maxdbs", env, 32)
        call("env_set_mapsize", env, ctypes.c_size_t(1 << 30))
        call("env_open", env, os.fsencode(path.parent), NOLOCK | NOSYNC | flags, 0o600)
        call("txn_begin", env, None, flags, ctypes.byref(txn))
        yield txn
        call("txn_commit", txn)
    finally:
        LMDB.mdb_env_close(env)


def open_table(txn, name, flags=0):
    table = ctypes.c_uint()
    call("dbi_open", txn, name, flags, ctypes.byref(table))
    return table


def rows_of(txn, name):
    cursor, key, value, rows = ctypes.c_void_p(), Value(), Value(), []
    call("cursor_open", txn, open_table(txn, name), ctypes.byref(cursor))
    while LMDB.mdb_cursor_get(cursor, ctypes.byref(key), ctypes.byref(value), NEXT) == 0:
        rows.append((bytes(key), bytes(value)))
    LMDB.mdb_cursor_close(cursor)
    return rows


def read(path):
    """The content of `path`, a data.mdb, as {table name: [(key, value), ...]} in the order of the file."""
    with transaction(path, RDONLY) as txn:
        return {name.decode(): rows_of(txn, name) for name, _ in rows_of(txn, None)}


def write(path, tables):
    """Replaces the file by one with valid pages and the content `tables`."""
    path.unlink()
    with transaction(path, 0) as txn:
        for name, rows in tables.items():
            table = open_table(txn, name.encode(), CREATE)
            call("set_compare", txn, table, ALWAYS_GREATER)
            for key, value in rows:
                call("put", txn, table, ctypes.byref(Value.of(key)), ctypes.byref(Value.of(value)), APPEND)
