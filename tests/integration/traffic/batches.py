"""Clusters to which tests send batches, atomic or not, and the lines of such batches."""
import json
import uuid

from cluster import ClusterTest

LINES = {"Content-Type": "application/x-ndjson"}


class BatchTest(ClusterTest):
    def send(self, *lines, headers=None, client=None):
        """Sends lines, dicts or what stands for them; returns the answer."""
        body = "".join((line if isinstance(line, str) else json.dumps(line)) + "\n"
                       for line in lines)
        return (client or self.client).request("POST", "/v1/batch", body=body.encode(),
                                               headers={**LINES, **(headers or {})})

    def lines(self, *lines, **options):
        """The answers to lines, and the summary."""
        answer = self.send(*lines, **options)
        self.assertEqual(answer.status, 200, answer)
        self.assertEqual(answer.headers["Content-Type"], LINES["Content-Type"])
        *answers, summary = map(json.loads, answer.body.decode().splitlines())
        self.assertEqual(list(summary)[0], "summary")
        self.assertEqual(summary["summary"]["lines"], len(answers))
        return answers, summary["summary"]

    def line(self, op, key=None, ns=None, **members):
        return {"op": op, "ns": ns or self.namespace, "key": key or self.prefix, "timeout": "20s",
                **{name.replace("_", "-"): value for name, value in members.items()}}

    def begun(self):
        """Lines that the proxy has ever begun."""
        return self.cluster.proxies[0].metric("quo_http_batch_lines_total")

    def is_idle(self):
        return b"\nquo_http_requests_waiting 1\n" in self.cluster.proxies[0].get("/metrics")[2]

    def one(self, op, key=None, **members):
        answers, summary = self.lines(self.line(op, key, **members))
        self.assertEqual(summary["lines"], 1)
        return answers[0]


def add(key, by, **members):
    return {"op": "add", "ns": "bank", "key": key, "by": by, **members}


def get(key, **members):
    return {"op": "get", "ns": "bank", "key": key, **members}


class AtomicTest(ClusterTest):
    namespace = "bank"

    def send(self, *lines, key=None, query="", client=None):
        """`key`: the Idempotency-Key; "": none."""
        headers = dict(LINES)
        if key != "":
            headers["Idempotency-Key"] = f'"{key or uuid.uuid4()}"'
        body = "".join(json.dumps(line) + "\n" for line in lines).encode()
        return (client or self.client).request("POST", f"/v1/batch?atomic=1{query}", body=body,
                                               headers=headers)

    def done(self, *lines, **options):
        """The answers to lines that must all take effect."""
        answer = self.send(*lines, **options)
        self.assertEqual(answer.status, 200, answer)
        *answers, summary = map(json.loads, answer.body.decode().splitlines())
        self.assertEqual(summary["summary"], {"lines": len(lines), "succeeded": len(lines),
                                              "failed": 0, "unknown": 0})
        return answers

    def refused(self, status, slug, *lines, line=None, **options):
        answer = self.send(*lines, **options)
        self.assertEqual((answer.status, answer.slug), (status, slug), answer)
        self.assertEqual((answer.problem.get("line"), answer.problem["outcome"]),
                         (line, "not-applied"), answer)
        return answer

    def balance(self, key):
        return int(self.client.get(key).body or 0)
