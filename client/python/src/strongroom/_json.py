# SPDX-License-Identifier: Apache-2.0
"""Makes results work with Python's serializers.

A result is a named tuple with bytes. Serializers write a tuple as an array, without the names, and reject bytes, at least
if those are not UTF-8. The module json has no hook for tuples, so its callers use to_jsonable. Pydantic has one, and
FastAPI's own encoder knows dataclasses.
"""

import base64
import contextlib
import dataclasses
import datetime
from typing import Any, TypeVar

_Result = TypeVar("_Result", bound=type)

# Their bytes are never text, so their names must not depend on whether they happen to be UTF-8.
_BINARY_FIELDS = {"digest", "position", "request_id"}


def _member(name: str, value: Any) -> tuple[str, Any]:
    if not isinstance(value, bytes):
        return name, to_jsonable(value)
    if name not in _BINARY_FIELDS:
        with contextlib.suppress(UnicodeDecodeError):
            return name, value.decode()
    return f"{name}_base64", base64.b64encode(value).decode()


def to_jsonable(result: Any) -> Any:
    """Converts a result, or a list or dict of results, to what json.dumps accepts. Nothing is lost.

    A result becomes a dict of its fields, and a time becomes ISO 8601. Bytes become text. If they are not UTF-8, they
    become base64, and their name gets the suffix _base64, as in an export.
    """
    if dataclasses.is_dataclass(result):
        return dict(_member(field.name, getattr(result, field.name)) for field in dataclasses.fields(result))
    if isinstance(result, dict):
        return dict(_member(name, value) for name, value in result.items())
    if isinstance(result, list | tuple):
        return [to_jsonable(item) for item in result]
    return result.isoformat() if isinstance(result, datetime.date) else result


def _pydantic_schema(source: Any, handler: Any) -> dict[str, Any]:
    """Returns a core schema. It is a plain dict, so that this package need not depend on Pydantic."""
    return {"type": "any", "serialization": {"type": "function-plain", "function": to_jsonable, "when_used": "json"}}


def serializable(result: _Result) -> _Result:
    """Decorates the class of a result. A named tuple remains one, so that code that unpacks it keeps working."""
    hooks: dict[str, Any] = {"__get_pydantic_core_schema__": staticmethod(_pydantic_schema)}
    if not dataclasses.is_dataclass(result):
        model = dataclasses.make_dataclass(result.__name__, result.__annotations__.items(), frozen=True, repr=False)
        hooks |= {name: getattr(model, name) for name in ("__dataclass_fields__", "__dataclass_params__")}
    for name, hook in hooks.items():
        setattr(result, name, hook)
    return result
