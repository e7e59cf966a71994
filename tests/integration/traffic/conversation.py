"""An HTTP/2 client that keeps every rule, and checks that the proxy does. The test decides when it
reads, and when it opens a window."""
import ctypes
import socket
import struct

from http2 import (ACK, CANCEL, DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PING, PREFACE,
                   RST_STREAM, SETTINGS, frame, text)

PRIORITY, WINDOW_UPDATE, CONTINUATION = 0x2, 0x8, 0x9
PADDED = 0x8
TABLE_SIZE, FIRST_WINDOW, FRAME_SIZE = 0x1, 0x4, 0x5
DEFAULT_WINDOW, DEFAULT_FRAME, WINDOW_MAX = 65535, 16384, 2**31 - 1
NGHTTP2 = ctypes.CDLL("libnghttp2.so.14")
NGHTTP2.nghttp2_hd_inflate_hd2.restype = ctypes.c_ssize_t


class Field(ctypes.Structure):
    _fields_ = [("name", ctypes.c_void_p), ("value", ctypes.c_void_p),
                ("name_len", ctypes.c_size_t), ("value_len", ctypes.c_size_t),
                ("flags", ctypes.c_uint8)]


class HeaderDecoder:
    """The decoder of curl and Node.js, which insists on being told of a smaller table."""

    FINAL, EMIT = 0x1, 0x2

    def __init__(self):
        self.inflater = ctypes.c_void_p()
        assert NGHTTP2.nghttp2_hd_inflate_new(ctypes.byref(self.inflater)) == 0

    def limit(self, size):
        assert NGHTTP2.nghttp2_hd_inflate_change_table_size(self.inflater,
                                                            ctypes.c_size_t(size)) == 0

    def decode(self, block):
        fields, field, flags = {}, Field(), ctypes.c_int()
        while not flags.value & self.FINAL:
            taken = NGHTTP2.nghttp2_hd_inflate_hd2(self.inflater, ctypes.byref(field),
                                                   ctypes.byref(flags), block,
                                                   ctypes.c_size_t(len(block)), 1)
            assert taken >= 0, f"nghttp2 refuses a header block with error {taken}"
            if flags.value & self.EMIT:
                fields[ctypes.string_at(field.name, field.name_len).decode()] = \
                    ctypes.string_at(field.value, field.value_len).decode()
            block = block[taken:]
        NGHTTP2.nghttp2_hd_inflate_end_headers(self.inflater)
        return fields

    def close(self):
        NGHTTP2.nghttp2_hd_inflate_del(self.inflater)


class Stream:
    def __init__(self, number, window, allowed):
        self.number, self.fields, self.body = number, None, b""
        self.window = window  # The proxy may send so many bytes.
        self.allowed = allowed  # We may send so many.
        self.has_ended = self.was_cancelled = False
        self.continues = 0  # The proxy has sent 100 Continue so many times.
        self.error = None  # The proxy has reset the stream with this code.

    @property
    def is_open(self):
        return not (self.has_ended or self.was_cancelled or self.error is not None)

    @property
    def status(self):
        return int(self.fields[":status"])


def header_block(fields):
    return b"".join(b"\x10" + text(name) + text(value) for name, value in fields)


class Conversation:
    def __init__(self, port, timeout, context=None, buffer=4096):
        """With a small `buffer` and the packets of a real network, the proxy's writes soon wait."""
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self.socket.settimeout(timeout)
        self.socket.connect(("127.0.0.1", port))
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="localhost")
        self.incoming, self.decoder, self.streams = self.socket.makefile("rb"), HeaderDecoder(), {}
        self.window = self.allowed = self.first_allowed = DEFAULT_WINDOW
        self.settings = {FIRST_WINDOW: DEFAULT_WINDOW, FRAME_SIZE: DEFAULT_FRAME}
        self.unconfirmed = []  # Our settings take effect with the proxy's confirmation.
        self.pongs, self.goodbye = 0, None
        self.socket.sendall(PREFACE)
        self.set()
        self.read_until(lambda: not self.unconfirmed)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.incoming.close()
        self.socket.close()
        self.decoder.close()

    def send(self, kind, flags, number, payload=b""):
        self.socket.sendall(frame(kind, flags, number, payload))

    def set(self, *settings):
        self.unconfirmed.append(settings)
        self.send(SETTINGS, 0, 0, b"".join(struct.pack(">HI", *one) for one in settings))

    def grant(self, stream, size):
        """Opens a stream's window, or with None that of the connection."""
        (stream or self).window += size
        self.send(WINDOW_UPDATE, 0, stream.number if stream else 0, struct.pack(">I", size))

    def cancel(self, stream):
        stream.was_cancelled = True
        self.send(RST_STREAM, 0, stream.number, struct.pack(">I", CANCEL))

    def begin(self, fields, has_body=False, cut=None):
        """Sends a request's header block, in two frames if it is `cut` after so many bytes."""
        number, block = 2 * len(self.streams) + 1, header_block(fields)
        self.streams[number] = Stream(number, self.settings[FIRST_WINDOW], self.first_allowed)
        flags = (0 if has_body else END_STREAM) | (END_HEADERS if cut is None else 0)
        self.send(HEADERS, flags, number, block[:cut])
        if cut is not None:
            self.send(CONTINUATION, END_HEADERS, number, block[cut:])
        return self.streams[number]

    def request(self, method, path, *more, **options):
        return self.begin([(":method", method), (":scheme", "http"), (":authority", "test"),
                           (":path", path), *more], **options)

    def send_body(self, stream, body, padding=0, trailers=None):
        pieces = [body[at:at + 16000] for at in range(0, len(body), 16000)] or [b""]
        for index, piece in enumerate(pieces, 1):
            payload = bytes([padding]) + piece + bytes(padding) if padding else piece
            self.read_until(lambda: min(self.allowed, stream.allowed) >= len(payload))
            self.allowed -= len(payload)
            stream.allowed -= len(payload)
            is_last = index == len(pieces) and trailers is None
            self.send(DATA, (PADDED if padding else 0) | (END_STREAM if is_last else 0),
                      stream.number, payload)
        if trailers is not None:
            self.send(HEADERS, END_STREAM | END_HEADERS, stream.number, header_block(trailers))

    def ping(self):
        """Returns once the proxy has handled all frames so far."""
        awaited = self.pongs + 1
        self.send(PING, 0, 0, bytes(8))
        self.read_until(lambda: self.pongs == awaited or self.goodbye is not None)

    def finish(self):
        """Opens all windows, and reads until every stream has ended."""
        self.set((FIRST_WINDOW, 1 << 29))
        self.grant(None, 1 << 29)
        self.read_until(lambda: not any(one.is_open for one in self.streams.values()))

    def read_until(self, condition):
        while not condition():
            assert self.goodbye is None, f"the proxy has ended the connection: {self.goodbye}"
            self._read_frame()

    def _read_frame(self):
        head = self.incoming.read(9)
        assert len(head) == 9, "the proxy has closed the connection"
        kind, flags, number = struct.unpack(">BBI", head[3:])
        payload = self.incoming.read(int.from_bytes(head[:3], "big"))
        stream = self.streams[number] if number else None
        assert len(payload) <= self.settings[FRAME_SIZE]
        if kind == DATA:
            assert not payload or len(payload) <= min(self.window, stream.window), "over a window"
            self.window -= len(payload)
            stream.window -= len(payload)
            stream.body += payload
        elif kind == HEADERS:
            assert flags & END_HEADERS and stream.fields is None
            if (fields := self.decoder.decode(payload)) == {":status": "100"}:
                stream.continues += 1
            else:
                stream.fields = fields
        elif kind == SETTINGS:
            self._on_settings(flags, payload)
        elif kind == WINDOW_UPDATE:
            (stream or self).allowed += int.from_bytes(payload, "big")
        elif kind == RST_STREAM:
            stream.error = int.from_bytes(payload, "big")
        elif kind == GOAWAY:
            self.goodbye = payload[4:]
        self.pongs += kind == PING
        if kind in (DATA, HEADERS):
            assert not stream.has_ended, "a frame after the end of its stream"
            stream.has_ended = bool(flags & END_STREAM)

    def _on_settings(self, flags, payload):
        if not flags & ACK:
            self.first_allowed = dict(struct.iter_unpack(">HI", payload))[FIRST_WINDOW]
            self.send(SETTINGS, ACK, 0)
            return
        for name, value in self.unconfirmed.pop(0):
            if name == TABLE_SIZE:
                self.decoder.limit(value)
            if name == FIRST_WINDOW:
                for stream in self.streams.values():
                    stream.window += value - self.settings[name]
            self.settings[name] = value
