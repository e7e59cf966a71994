"""Moments for not-before and not-after, and session tokens that are forged to hold them."""
import base64
import datetime
import hmac
import json

from cluster import ClusterTest
from traffic.batches import LINES

KINDS = ("default", "bank", "cache", "social")
DERIVED = b"quorate session token\0"


def moment(seconds):
    time = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def milliseconds(text):
    return round(datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp() * 1000)


def forge(token, cluster, hlc):
    """Raises a token's highest version, as anybody can who knows the cluster's id."""
    raw = bytearray(base64.urlsafe_b64decode(token + "==")[:-16])
    raw[5:13] = hlc.to_bytes(8, "big")
    return sign(raw, cluster)


def sign(raw: bytearray, cluster: str) -> str:
    """Makes a token of these bytes, for proxies that have no session_key."""
    signature = hmac.digest(DERIVED + bytes.fromhex(cluster), raw, "sha256")[:16]
    return base64.urlsafe_b64encode(raw + signature).decode().rstrip("=")


class PeriodTest(ClusterTest):
    def batch(self, query, *lines, client=None):
        body = "\n".join(json.dumps({"key": self.prefix, "level": "quorum", **line})
                         for line in lines)
        answer = (client or self.client).request("POST", f"/v1/batch?{query}", body.encode(), LINES)
        self.assertEqual(answer.status, 200, answer)
        return [json.loads(line) for line in answer.body.splitlines()[:-1]]

    def write(self, query, *lines):
        answers = self.batch(query, *lines)
        self.assertEqual({answer["outcome"] for answer in answers}, {"applied"}, answers)
        return answers

    def assert_too_late(self, answer):
        self.assertEqual((answer.status, answer.slug, answer.problem["outcome"]),
                         (409, "too-late", "not-applied"), answer)
