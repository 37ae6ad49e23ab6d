# SPDX-License-Identifier: Apache-2.0
"""Converts between bytes and whole messages, for one connection of HTTP/2 or HTTP/1.1. It does no I/O.

Both classes have the same methods: receive(data) returns the (stream, message) pairs that are now complete,
send(stream, message) queues a message, and output() returns the bytes to write after either.
"""

import contextlib

import h2.config
import h2.connection
import h2.events
import h2.exceptions
import h2.settings
import h11

from conformance.proxy.messages import Message

ENCODING = "latin-1"  # of headers; it preserves any bytes
WINDOW_BYTES = 1 << 30  # more than a test transfers, so the peer never waits
HOP_BY_HOP = {"connection", "expect", "host", "keep-alive", "te", "transfer-encoding"}


def _encoded(headers):
    return [(name.encode(), value.encode(ENCODING)) for name, value in headers.items()]


class Http2:
    def __init__(self, is_client=False):
        self.connection = h2.connection.H2Connection(h2.config.H2Configuration(is_client, header_encoding=ENCODING))
        self.connection.initiate_connection()
        self.connection.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: WINDOW_BYTES})
        self.connection.increment_flow_control_window(WINDOW_BYTES)
        self.incoming = {}  # by stream: a message
        self.outgoing = {}  # by stream: the rest of the body, and the trailers

    def receive(self, data):
        """The message of a stream that was reset is None."""
        complete = []
        for event in self.connection.receive_data(data):
            match event:
                case h2.events.RequestReceived() | h2.events.ResponseReceived():
                    self.incoming[event.stream_id] = Message(dict(event.headers), bytearray())
                case h2.events.DataReceived():
                    self.incoming[event.stream_id].body += event.data
                case h2.events.TrailersReceived():
                    self.incoming[event.stream_id].trailers = dict(event.headers)
                case h2.events.StreamEnded():
                    message = self.incoming.pop(event.stream_id)
                    complete.append((event.stream_id, Message(message.headers, bytes(message.body), message.trailers)))
                case h2.events.StreamReset():
                    complete.append((event.stream_id, None))
        return complete

    def send(self, stream, message):
        has_more = bool(message.body or message.trailers)
        with contextlib.suppress(h2.exceptions.ProtocolError):  # the peer has closed the stream or the connection
            # Encoding headers that are then not sent would corrupt the state of their compression.
            if self.connection.config.client_side or self._is_open(stream):
                self.connection.send_headers(stream, _encoded(message.headers), end_stream=not has_more)
                if has_more:
                    self.outgoing[stream] = memoryview(message.body), message.trailers

    def output(self):
        for stream in list(self.outgoing):
            with contextlib.suppress(h2.exceptions.ProtocolError):
                self._continue(stream, *self.outgoing.pop(stream))
        return self.connection.data_to_send()

    def _is_open(self, stream):
        return stream in self.connection.streams and not self.connection.streams[stream].closed

    def _continue(self, stream, rest, trailers):
        connection = self.connection
        while (
            size := min(len(rest), connection.local_flow_control_window(stream), connection.max_outbound_frame_size)
        ) > 0:
            connection.send_data(stream, bytes(rest[:size]))
            rest = rest[size:]
        if rest:
            self.outgoing[stream] = rest, trailers
        elif trailers:
            connection.send_headers(stream, _encoded(trailers), end_stream=True)
        else:
            connection.end_stream(stream)


class Http1:
    """The side of a server. Its only stream is 0."""

    def __init__(self):
        self.connection = h11.Connection(h11.SERVER)
        self.headers, self.parts, self.unsent = {}, [], []

    def receive(self, data):
        self.connection.receive_data(data)
        while True:
            match event := self.connection.next_event():
                case h11.Request():
                    self._begin(event)
                case h11.Data():
                    self.parts.append(event.data)
                case h11.EndOfMessage():
                    return [(0, Message(self.headers, b"".join(self.parts)))]
                case _:
                    return []

    def _begin(self, request):
        headers = {name.decode(): value.decode(ENCODING) for name, value in request.headers}
        self.parts = []
        self.headers = {
            ":method": request.method.decode(),
            ":scheme": "https",
            ":authority": headers["host"],
            ":path": request.target.decode(),
            **{name: headers[name] for name in headers.keys() - HOP_BY_HOP},
        }
        if self.connection.they_are_waiting_for_100_continue:
            self.unsent.append(self.connection.send(h11.InformationalResponse(status_code=100, headers=[])))

    def send(self, _, message):
        headers = dict(message.headers)
        status = int(headers.pop(":status"))
        for event in (
            h11.Response(status_code=status, headers=_encoded(headers)),
            *([h11.Data(data=message.body)] if message.body else []),
            h11.EndOfMessage(),
        ):
            self.unsent.append(self.connection.send(event))
        if self.connection.our_state is h11.DONE:
            self.connection.start_next_cycle()

    def output(self):
        unsent, self.unsent = self.unsent, []
        return b"".join(unsent)
