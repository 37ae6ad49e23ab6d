# SPDX-License-Identifier: Apache-2.0
"""Minimizes a failing call sequence by removing irrelevant calls, fields, and elements."""

import time


def shrink(calls, fails, seconds=60):
    """The smallest sequence found for which fails(sequence) is still true."""
    deadline = time.monotonic() + seconds
    tried = True
    while tried and time.monotonic() < deadline:
        tried = False
        for smaller in _smaller(calls):
            if time.monotonic() > deadline:
                break
            if fails(smaller):
                calls, tried = smaller, True
                break
    return calls


def _smaller(calls):
    for i in reversed(range(len(calls))):
        yield calls[:i] + calls[i + 1 :]
    for i, (*how, request) in enumerate(calls):
        for simpler in _simpler(request):
            yield calls[:i] + [(*how, simpler)] + calls[i + 1 :]


def _copy(message):
    copy = type(message)()
    copy.CopyFrom(message)
    return copy


def _simpler(message):
    """Yields copies of the message, each with one field or element removed."""
    for field, value in message.ListFields():
        without = _copy(message)
        without.ClearField(field.name)
        yield without
        if field.message_type is None:
            continue
        if field.label == field.LABEL_REPEATED:
            for i in range(len(value)):
                without = _copy(message)
                del getattr(without, field.name)[i]
                yield without
        for i, inner in enumerate(value if field.label == field.LABEL_REPEATED else [value]):
            for simpler in _simpler(inner):
                changed = _copy(message)
                part = getattr(changed, field.name)
                (part[i] if field.label == field.LABEL_REPEATED else part).CopyFrom(simpler)
                yield changed
