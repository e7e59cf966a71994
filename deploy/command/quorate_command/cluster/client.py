"""The HTTP client of the commands: connection options, credentials, and errors with remedies."""
import argparse
import codecs
import contextlib
import http.client
import json
import math
import os
import re
import shlex
import socket
import ssl
import urllib.parse
from typing import Any, Dict, Iterable, Iterator, List, Mapping, NoReturn, Optional, Union

from quorate_command.terminal.formats import printable

URL = "http://127.0.0.1:8080"
TIMEOUT = 30.0
HEADERS_MAX = 1 << 20  # bytes
CONNECT_SECONDS = 3.0  # after this time the next proxy is tried, if there is one
# Remedies for a rejected certificate, by OpenSSL's error number.
CLOCK = "check the clock of this machine; if it is right, renew the certificate"
NAME = "use a host name or address that the certificate has"
REMEDIES = {9: CLOCK, 10: CLOCK, 62: NAME, 64: NAME}
HEADER = re.compile(r"([!#$%&'*+.^_`|~0-9A-Za-z-]+):[ \t]*([\t\x20-\x7e\x80-\xff]*)")
INTACT_ETAG, RECEIPT = re.compile('"[0-9a-f]{32}"'), "Consistency-Receipt"
Body = Union[bytes, Iterable[bytes], None]


class Failure(Exception):
    """An error whose message is meant for the user."""

    exit_status = 1


class Misuse(Failure):
    """The command line, or an environment variable that replaces an option, is wrong."""

    exit_status = 2


class NoProxy(Failure):
    """Some other server answers at the URL, so asking again does not help."""


class NotSent(Failure):
    """No connection could be made, so the request has no effect."""


class InDoubt(Failure):
    """A write may have taken effect, or may yet. It must not be sent again."""


class Document(Dict[str, Any]):
    """A JSON object that a proxy is expected to have sent from `where`."""

    where = ""

    def require(self, name: str) -> "Document":
        """Raises NoProxy if the member is missing. A caller that reads no member would otherwise
        take any server's response for success."""
        return self if name in self else self.__missing__(name)

    def __missing__(self, name: str) -> NoReturn:
        raise NoProxy(f'{self.where} answered without "{name}"; is that a Quorate proxy, '
                      "of a release that supports this command?")


class Refused(Failure):
    """A 4xx or 5xx response. `problem` is its RFC 9457 document, or {} if it has none. `text` is
    its body, if that is plain text. `is_in_doubt` says that a write may take effect all the same,
    and `has_progressed` that other lines of its batch are done."""

    def __init__(self, where: str, status: int, problem: Dict[str, Any], text: str = "",
                 retry_after: object = None) -> None:
        self.status, self.problem, self.text = status, problem, text
        self.retry_after = int(str(retry_after)) if str(retry_after).isdecimal() else 0
        self.is_in_doubt = problem["outcome"] != "not-applied" if "outcome" in problem else \
            status >= 500
        self.has_progressed = False
        # The type is a path such as /problems/forbidden, whose last part names the kind.
        self.kind = str(problem.get("type", "")).rsplit("/", 1)[-1]
        if not problem:
            reason = http.client.responses.get(status, "")
            text = "\n  ".join([f"{where} answered {status} {reason}".rstrip()]
                               + self.text.splitlines())
        else:
            text = f"{problem.get('title', 'Refused')} ({status} {self.kind})"
            if problem.get("detail"):
                text += f"\n  {problem['detail']}"
            if problem.get("do"):
                text += f"\n  What to do: {problem['do']}"
        super().__init__("\n".join(printable(line) for line in text.split("\n")))


@contextlib.contextmanager
def until_refused(*kinds: str, then: Optional[Failure] = None) -> Iterator[None]:
    """A refusal of one of these kinds ends the block quietly, or raises `then` in its place."""
    try:
        yield
    except Refused as refused:
        if refused.kind not in kinds:
            raise
        if then:
            raise then from None


@contextlib.contextmanager
def sent_once() -> Iterator[None]:
    """Surrounds a write that no Idempotency-Key protects. If it were sent again after a lost
    answer, the first request could arrive after the command's success, and undo later writes."""
    try:
        yield
    except (Misuse, NoProxy, NotSent):
        raise
    except Failure as failure:
        if isinstance(failure, Refused) and not failure.is_in_doubt:
            raise
        raise InDoubt(f"{failure}\n  The change may have taken effect, or may yet.") from None


def add_options(parser: argparse.ArgumentParser, default: Optional[str] = None) -> None:
    """Adds the options that all commands have."""
    group = parser.add_argument_group("connection")
    group.add_argument("--url", action="append", default=default,
                       help="the address of a proxy; with several, the next one is used when one "
                            f"is down (QUORATE_URL; default: {URL})")
    group.add_argument("--header", "-H", action="append", default=default, metavar="LINE",
                       help="a header to send, or @FILE with one per line, as in curl; for tokens "
                            "(QUORATE_HEADER)")
    group.add_argument("--cacert", default=default, metavar="FILE",
                       help="CA certificates to trust instead of the system's (QUORATE_CACERT)")
    group.add_argument("--cert", default=default, metavar="FILE",
                       help="a client certificate (QUORATE_CERT)")
    group.add_argument("--key", default=default, metavar="FILE",
                       help="its private key (QUORATE_KEY)")
    group.add_argument("--timeout", default=default, metavar="SECONDS",
                       help=f"how long to wait for the proxy (default: {TIMEOUT:g})")


def urls_of(args: argparse.Namespace) -> List[str]:
    """Returns the URLs of the proxies. There is at least one."""
    given = args.url or [os.environ.get("QUORATE_URL") or ""]
    return [url for text in given for url in re.split(r"[\s,]+", text) if url] or [URL]


def _read_lines(path: str) -> List[str]:
    """Reads a file of headers as editors save it, and drops blank lines and comments."""
    with open(path, "rb") as file:
        data = file.read(HEADERS_MAX + 1)
    if len(data) > HEADERS_MAX:
        raise Misuse(f"{printable(path)} is far too long for a file of headers; is it another one?")
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        text = data.decode("utf-16", errors="replace")
    else:
        text = data.removeprefix(codecs.BOM_UTF8).decode("latin-1")
    # splitlines() would also split at the byte 0x85, which many letters have in UTF-8.
    return [line for line in re.split("[\r\n]", text) if line.strip() and not line.startswith("#")]


def read_headers(lines: List[str]) -> Dict[str, str]:
    headers: Dict[str, str] = {}
    for line in lines:
        found = [line]
        if line.startswith("@"):
            try:
                found = _read_lines(line[1:])
            except OSError as error:
                raise Misuse(f"headers cannot be read: {error}") from None
        for text in found:
            match = HEADER.fullmatch(text.rstrip())
            if not match:
                # The line may contain a secret, so the message does not quote it.
                raise Misuse("a header is not of the form 'Name: value'"
                             + (f", in {printable(line[1:])}" if line.startswith("@") else ""))
            headers[match[1]] = match[2]
    return headers


def _read_timeout(text: Optional[str]) -> float:
    try:
        seconds = float(text) if text is not None else TIMEOUT
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= 86400:
        raise Misuse(f"--timeout is {text!r}, it should be a number of seconds up to 86400")
    return seconds


def _begin_command(args: argparse.Namespace) -> str:
    """Returns the first words of a command that reaches the same cluster as these options. The
    value of a header may be a secret, so only files of headers are repeated."""
    words = ["quorate", *(["--url", ",".join(urls_of(args))] if args.url else [])]
    for line in args.header or []:
        words += ["--header", line if line.startswith("@") else line.split(":")[0] + ": ..."]
    for name in ("cacert", "cert", "key"):
        words += [f"--{name}", getattr(args, name)] if getattr(args, name) else []
    return shlex.join(words)


class Client:
    """A connection to one proxy. It is not thread-safe. `repeats` counts the requests that it has
    sent again by itself. Advice uses `names` for the options that chose this cluster, and begins a
    command for it with `command`."""

    names = {"url": "--url or QUORATE_URL", "cacert": "--cacert",
             "header": "-H @FILE or QUORATE_HEADER=@FILE"}
    command = "quorate"

    def __init__(self, url: str = URL, headers: Optional[Dict[str, str]] = None,
                 tls: Optional[ssl.SSLContext] = None, timeout: float = TIMEOUT) -> None:
        try:
            parts = urllib.parse.urlsplit(url)
            port = parts.port
        except ValueError as error:
            raise Misuse(f"the URL {url!r} cannot be used: {error}") from None
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.query or \
                parts.fragment or parts.username is not None or \
                not re.fullmatch(r"[!-~]+", url):
            raise Misuse(f"the URL is {printable(url)}, it should be like {URL}")
        self.url = url.rstrip("/")
        self.headers = headers or {}
        self.tls, self.timeout, self.repeats = tls, timeout, 0
        self._path = parts.path.rstrip("/")
        self._has_answered = False
        self._connection: http.client.HTTPConnection
        if parts.scheme == "https":
            self._connection = http.client.HTTPSConnection(parts.hostname, port, timeout=timeout,
                                                           context=tls)
        else:
            self._connection = http.client.HTTPConnection(parts.hostname, port, timeout=timeout)

    def again(self, url: Optional[str] = None, timeout: Optional[float] = None) -> "Client":
        """Returns a new client with the same settings, for the same proxy or for `url`. `timeout`
        can only shorten its timeout."""
        other = Client(url or self.url, self.headers, self.tls,
                       min(timeout or math.inf, self.timeout))
        other.names, other.command = self.names, self.command
        return other

    @classmethod
    def of(cls, args: argparse.Namespace, environment: Mapping[str, str] = os.environ) -> "Client":
        """Creates a client from the options, with the environment as a fallback. It takes the first
        proxy that can be reached, unless the command sets `outlasts_proxies` because it switches
        between proxies by itself."""
        def value(name: str) -> Optional[str]:
            return getattr(args, name) or environment.get(f"QUORATE_{name.upper()}") or None
        lines = args.header or [line for line in [environment.get("QUORATE_HEADER")] if line]
        tls = None
        urls = urls_of(args)
        if any(url.lower().startswith("https:") for url in urls):
            try:
                tls = ssl.create_default_context(cafile=value("cacert"))
                if value("cert"):
                    # The empty password makes an encrypted key fail instead of prompting.
                    tls.load_cert_chain(value("cert") or "", value("key"), password="")
            except (OSError, ValueError) as error:  # ssl.SSLError is an OSError
                files = [name for name in map(value, ("cacert", "cert", "key")) if name]
                raise Misuse(f"{' or '.join(files)} cannot be used: {error}") from None
        first = cls(urls[0], read_headers(lines), tls, _read_timeout(args.timeout))
        first.command = _begin_command(args)
        if len(urls) == 1 or "outlasts_proxies" in args:
            return first
        failures = []
        for client in [first.again(url) for url in urls]:
            failure = client.try_connect()
            if not failure:
                return client
            failures.append(str(failure).split("\n", 1)[0])
        raise Failure("none of the proxies can be used\n  " + "\n  ".join(failures) +
                      "\n  What to do: start one, or check that this machine can reach them.")

    def try_connect(self) -> Optional[Failure]:
        """Returns None if the proxy accepts a connection, and otherwise the reason."""
        self._connection.timeout = min(self.timeout, CONNECT_SECONDS)
        try:
            self._connection.connect()
        except OSError as error:
            return self._unreachable(error)
        finally:
            self._connection.close()
            self._connection.timeout = self.timeout
        return None

    def open(self, method: str, path: str, body: Body = None,
             headers: Optional[Dict[str, str]] = None,
             is_safe: bool = False) -> http.client.HTTPResponse:
        """Sends a request, and raises Refused for 4xx and 5xx. The caller must read the response to
        its end before the next request. `is_safe` says that a write may be repeated."""
        may_repeat = (is_safe or method in ("GET", "HEAD")) and self._connection.sock is not None
        if not may_repeat:
            # A write gets a new connection: if the proxy had just closed the old one, we could not
            # tell whether the write took effect.
            self._connection.close()
            try:
                self._connection.connect()
            except OSError as error:
                raise NotSent(str(self._unreachable(error))) from None
        try:
            answer = self._send(method, path, body, headers)
        except (ConnectionError, http.client.BadStatusLine) as error:
            if not may_repeat:
                raise self._unreachable(error) from None
            self._connection.close()
            self.repeats += 1
            return self.open(method, path, body, headers, is_safe)
        except (OSError, http.client.HTTPException) as error:
            raise self._unreachable(error) from None
        if answer.status >= 400:
            raise self._refusal(path, answer)
        if answer.status >= 300 and answer.status != 304:
            # Redirects are not followed, because the token would go wherever the server says.
            self._connection.close()
            place = answer.headers.get("Location")
            raise NoProxy(f"{self.url}{path} answered with a redirect ({answer.status})"
                          + (f" to {printable(place)}" if place else "")
                          + "\n  What to do: give the address of the proxy itself with "
                          f"{self.names['url']}.")
        return answer

    def get(self, path: str) -> Any:
        """Returns the JSON document at a path."""
        return self.document(path, self.open("GET", path))

    def send(self, method: str, path: str, document: Any = None) -> Any:
        """Sends a JSON document, or an empty body, and returns the response's document."""
        if document is None:
            return self.document(path, self.open(method, path, b""))
        return self.document(path, self.open(method, path, json.dumps(document).encode(),
                                             {"Content-Type": "application/json"}))

    def _send(self, method: str, path: str, body: Body,
              headers: Optional[Dict[str, str]]) -> http.client.HTTPResponse:
        self._connection.request(method, self._path + path, body,
                                 {**self.headers, **(headers or {})})
        answer = self._connection.getresponse()
        # The library is slow to load, and is needed only if a version has lost its ETag.
        if not INTACT_ETAG.fullmatch(answer.headers.get("ETag", "")) and (
                "ETag" in answer.headers or "version=" in answer.headers.get(RECEIPT, "")):
            from quorate_command.cluster.library import restore_etag
            restore_etag(method, answer)
        self._has_answered = True
        return answer

    def document(self, path: str, answer: http.client.HTTPResponse) -> Any:
        text = answer.read()
        try:
            members = json.loads(text or "{}")
        except ValueError:
            members = None
        if not isinstance(members, dict):
            raise self.no_proxy(path, "no JSON object")
        document = Document(members)
        document.where = self.url + path
        return document

    def no_proxy(self, path: str, what: str) -> NoProxy:
        return NoProxy(f"{self.url}{path} answered {what}; is that a Quorate proxy?")

    def _refusal(self, path: str, answer: http.client.HTTPResponse) -> Refused:
        kind, text, problem = answer.headers.get_content_type(), "", None
        try:
            text = answer.read(65536).decode(errors="replace")
            problem = json.loads(text) if kind == "application/problem+json" else None
        except (OSError, http.client.HTTPException, ValueError):
            pass  # the status alone is enough to report the error
        self._connection.close()
        if answer.status == 401 and isinstance(problem, dict):
            problem["do"] = ("Save the line 'Authorization: Bearer TOKEN' in a file, and give "
                             f"{self.names['header']}. deploy/docs/access.md says how to get a "
                             "token, also for the services that make backups and mirrors.")
        return Refused(self.url + path, answer.status, problem if isinstance(problem, dict) else {},
                       text if kind == "text/plain" else "", answer.headers["Retry-After"])

    def _unreachable(self, error: Exception) -> Failure:
        self._connection.close()
        if isinstance(error, ssl.SSLCertVerificationError):
            remedy = REMEDIES.get(error.verify_code,
                                  f"give the CA certificate with {self.names['cacert']} FILE")
            return Failure(f"{self.url} is not trusted: {error.verify_message}\n"
                           f"  What to do: {remedy}.")
        if isinstance(error, ssl.SSLError) and error.reason == "WRONG_VERSION_NUMBER":
            return Failure(f"{self.url} does not speak HTTPS; if it is HTTP, use http://")
        if isinstance(error, ssl.SSLError):
            return Failure(f"{self.url}: TLS failed: {error.reason or error}")
        if isinstance(error, (TimeoutError, socket.timeout)):  # these differ before Python 3.10
            return Failure(f"{self.url} did not answer in time; --timeout allows longer")
        if isinstance(error, http.client.BadStatusLine) and \
                not isinstance(error, http.client.RemoteDisconnected):
            return Failure(f"{self.url} does not speak HTTP; if it is HTTPS, use https://")
        if isinstance(error, http.client.RemoteDisconnected) and self._has_answered:
            return Failure(f"{self.url} closed the connection before it answered")
        if isinstance(error, http.client.RemoteDisconnected) and self.url.startswith("http:"):
            return Failure(f"{self.url} closes the connection; if it is HTTPS, use https://")
        reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
        return Failure(f"no proxy answers at {self.url}: {printable(reason)}\n"
                       "  What to do: start it, or give the address of another one with "
                       f"{self.names['url']}.")
