# SPDX-License-Identifier: Apache-2.0
"""Represents requests and responses alike for gRPC and JSON, so that one scenario serves all libraries."""

import base64
import dataclasses
import json
import struct

from google.protobuf import json_format

ERROR_INFO = "type.googleapis.com/google.rpc.ErrorInfo"
FAILED_PRECONDITION = 9
GRPC_PREFIX = struct.Struct(">BI")  # whether the message is compressed, and its size


@dataclasses.dataclass
class Message:
    """A whole request or response. As in HTTP/2, names are in lowercase, and the headers start with ":status" or ":method"."""

    headers: dict = dataclasses.field(default_factory=dict)
    body: bytes = b""
    trailers: dict = dataclasses.field(default_factory=dict)

    @property
    def is_grpc(self):
        return self.headers.get("content-type", "").startswith("application/grpc")

    @property
    def is_ok(self):
        return self.trailers.get("grpc-status") == "0" if self.is_grpc else self.headers[":status"].startswith("2")

    def decode(self, kind):
        """Returns the body as a protobuf message of the class @kind."""
        return kind.FromString(self.body[GRPC_PREFIX.size :]) if self.is_grpc else json_format.Parse(self.body, kind())

    def encode(self, message):
        """Replaces the body with a protobuf message."""
        self.headers.pop("content-length", None)
        if self.is_grpc:
            self.body = GRPC_PREFIX.pack(0, message.ByteSize()) + message.SerializeToString()
        else:
            self.body = json_format.MessageToJson(message, preserving_proto_field_name=True).encode()


@dataclasses.dataclass
class Request(Message):
    node: object = None  # for which it is meant
    certificate: str = ""  # the common name of its sender

    @property
    def method(self):
        """The name of the method in lowercase, such as "deleterange". "blobs" stands for a transfer with plain HTTP."""
        path = self.headers[":path"].replace(
            "/member/", "/member"
        )  # as in gRPC, so that "list" is only that of the history
        return "blobs" if path.startswith("/v3/blobs/") else path.rpartition("/")[2].replace("-", "").lower()

    def metadata(self, name):
        return self.headers.get(name) or self.headers.get(f"grpc-metadata-{name}")


def bad_gateway():
    """Returns the response of a load balancer that has lost its connection to the node."""
    return Message({":status": "502", "content-type": "text/html"}, b"<h1>Bad Gateway</h1>")


def _field(number, data):
    """Encodes a protobuf field of less than 16 KiB. The tests have no generated classes for google.rpc."""
    data = data.encode() if isinstance(data, str) else data
    size = [len(data)] if len(data) < 128 else [len(data) & 127 | 128, len(data) >> 7]
    return bytes([number << 3 | 2, *size]) + data


def rejection(request, reason, **metadata):
    """Returns an error as a later version of the server might. Neither its code nor its text shows what to do."""
    text = "strongroom: a new error"
    if not request.is_grpc:
        info = {"@type": ERROR_INFO, "reason": reason, "domain": "strongroom", "metadata": metadata}
        return Message(
            {":status": "400", "content-type": "application/json"},
            json.dumps({"error": text, "code": FAILED_PRECONDITION, "message": text, "details": [info]}).encode(),
        )
    info = _field(1, reason) + _field(2, "strongroom")
    info += b"".join(_field(3, _field(1, name) + _field(2, value)) for name, value in metadata.items())
    status = bytes([1 << 3, FAILED_PRECONDITION]) + _field(2, text) + _field(3, _field(1, ERROR_INFO) + _field(2, info))
    return Message(
        {
            ":status": "200",
            "content-type": "application/grpc",
            "grpc-status": str(FAILED_PRECONDITION),
            "grpc-message": text,
            "grpc-status-details-bin": base64.b64encode(status).decode().rstrip("="),
        }
    )
