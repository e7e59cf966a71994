"""A cluster with tokens and TLS, and large uploads that it refuses, each for another reason."""
import dataclasses
from typing import Any, Iterator

from cluster import TIMEOUT_MS, wait_until
from security.access import OPENING, TOKENS, AccessFile, bearer, identity, reload
from security.certificates import TlsTest

SIZE = 500_000  # several times the first window of an HTTP/2 stream
NAMESPACES: dict[str, dict[str, Any]] = {
    "default": {"kind": "mixed"}, "social": {"kind": "crdt"},
    "full": {"kind": "lww", "bytes_max": 10000}, "small": {"kind": "lww", "value_max": 10000},
    "strict": {"kind": "cas", "require_idempotency_key": True}}


@dataclasses.dataclass
class Upload:
    target: str = "/v1/kv/default/k"
    method: str = "PUT"
    sender: str = "writer"
    headers: dict[str, str] = dataclasses.field(default_factory=dict)

    def fields(self) -> dict[str, str]:
        return {"authorization": f"Bearer {TOKENS[self.sender]}", **self.headers}


REFUSALS = {
    "bad-query": Upload("/v1/kv/default/k?ttl=soon"),
    "bad-consistency": Upload("/v1/kv/default/k?level=some"),
    "unauthenticated": Upload(sender="gone"),
    "forbidden": Upload(sender="reader"),
    "not-found": Upload("/v2/k"),
    "namespace-not-found": Upload("/v1/kv/nowhere/k"),
    "method-not-allowed": Upload(method="POST"),
    "kind-mismatch": Upload("/v1/timelines/default/k", "POST"),
    "precondition-failed": Upload("/v1/kv/default/absent", headers={"if-match": "*"}),
    "value-too-large": Upload("/v1/kv/small/k"),
    "key-too-long": Upload("/v1/kv/default/" + 4100 * "k"),
    "encoding-unsupported": Upload(headers={"content-encoding": "gzip"}),
    "idempotency-key-required": Upload("/v1/kv/strict/k"),
    "rate-exceeded": Upload(sender="slow"),
    "quota-exceeded": Upload("/v1/kv/full/k"),
}


class RefusingTest(TlsTest):
    options = {"nodes": 1, "namespaces": [
        {"id": number, "name": name, "timeout_ms": TIMEOUT_MS, **settings}
        for number, (name, settings) in enumerate(NAMESPACES.items(), 1)]}
    cluster: Any
    proxy: Any
    port: int
    certificates: Any

    @classmethod
    def setUpClass(cls) -> None:
        access = AccessFile()
        cls.addClassCleanup(access.remove)
        cls.settings += f' access = "{access.path}";'
        super().setUpClass()
        access.write(OPENING, identity("writer", 'write = "*";'), identity("reader", 'read = "*";'),
                     identity("slow", 'write = "*"; rate_bytes = 1000;'))
        reload(cls.proxy)

    def refusals(self) -> Iterator[tuple[str, Upload]]:
        """Uses up the quota and the rate, and yields each upload with the name of its problem."""
        wait_until(lambda: self.client.put("k", bytes(20000), namespace="full").status == 507, 60,
                   "the quota is reached")
        self.client.put("k", bytes(SIZE), headers=bearer(TOKENS["slow"]))
        yield from REFUSALS.items()
