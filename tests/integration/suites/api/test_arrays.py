#!/usr/bin/env python3
# labels: integration sanitized
"""Batches that are JSON arrays, and the transactions of up to 100 keys that only they can carry."""
import json
import subprocess
import sys
import unittest

from client import new_key
from clients import javascript
from cluster import ROOT, in_threads, wait_until
from traffic.batches import LINES, AtomicTest, add, get

JSON = {"Content-Type": "application/json"}
# Each of these pays 1 to `size` accounts in one transaction, and says whether that was refused.
PYTHON = """import sys
folder, url, prefix, size = sys.argv[1:]
sys.path.insert(0, folder)
from quorate import Line, NotApplied, Quorate
try:
    Quorate([url]).transaction(Line.add("bank", f"{prefix}{i}", 1) for i in range(int(size)))
except NotApplied:
    print("refused")"""
JAVASCRIPT = """const [file, url, prefix, size] = process.argv.slice(1);
const { Line, NotApplied, Quorate } = await import(file);
const lines = Array.from({ length: Number(size) }, (_, i) => Line.add('bank', prefix + i, 1));
await new Quorate([url]).transaction(lines).catch((error) =>
    error instanceof NotApplied ? console.log('refused') : Promise.reject(error));"""


class Arrays(AtomicTest):
    options = {"proxies": 2, "proxy_settings": "loops = 2;"}

    def post(self, body, query="", headers=None, client=None):
        text = body if isinstance(body, str) else json.dumps(body, indent=1)
        return (client or self.client).request("POST", f"/v1/batch{query}", text.encode(),
                                               {**JSON, **(headers or {})})

    def transact(self, lines, key=None, client=None):
        return self.post(lines, "?atomic=1", key or new_key(), client)

    def results(self, answer):
        self.assertEqual(answer.status, 200, answer)
        self.assertEqual(answer.json["summary"]["lines"], len(answer.json["results"]))
        return answer.json["results"]

    def balances(self, keys):
        return {one.get("value") for one in self.results(self.post(list(map(get, keys))))}

    def test_each_element_is_answered_like_a_line(self):
        awkward = '}],{"a":"\\"\n\u00e9\\'
        lines = [{"op": "put", "ns": "bank", "key": self.prefix, "value": awkward},
                 get(self.prefix), get(self.prefix + "none"), {"op": "unheard-of"}]
        found = self.results(self.post("\ufeff\r\n" + json.dumps(lines, indent=2) + "\r\n"))
        self.assertEqual([one["status"] for one in found], [204, 200, 404, 400])
        self.assertEqual(found[1]["value"], awkward)
        self.assertEqual(self.results(self.post("[]")), [])

    def test_the_limit_counts_elements_and_not_line_ends(self):
        line = get(self.prefix, level="eventual")
        self.assertEqual(len(self.results(self.post([line] * 3000))), 3000)
        self.assertEqual(self.post([line] * 10001).status, 413)

    def test_a_broken_array_does_nothing(self):
        one = json.dumps(add(self.prefix, 1))
        for body in f"[\n{one}\n", f"[\n{one}\n,{{", f"[{one}]\n{one}", f'[{one},{{"op":}}]':
            self.assertEqual(self.post(body).slug, "bad-body")
        answer = self.post(f"[{one}]", "?atomic=1", {**LINES, **new_key()})
        self.assertIn("Content-Type: application/json", answer.problem["detail"])
        self.assertEqual(self.client.get(self.prefix).status, 404)

    def test_a_transaction_of_any_length_is_answered_alike_when_repeated(self):
        other = self.cluster.client(1)
        for size in 1, 17, 32, 100:
            keys, key = [f"{self.prefix}{size}/{i}" for i in range(size)], new_key()
            lines = [add(one, 5) for one in keys]
            first, again = (self.results(self.transact(lines, key, client))
                            for client in (self.client, other))
            self.assertEqual([one["etag"] for one in again], [one["etag"] for one in first])
            lines[-1] = add(keys[-1], -9, min=0)
            self.assertEqual(self.transact(lines, key).slug, "idempotency-key-reused")
            key = new_key()
            for client in self.client, other:
                refused = self.transact(lines, key, client)
                self.assertEqual((refused.slug, refused.problem["line"]), ("counter-bound", size))
            read = self.results(self.post(list(map(get, keys)), "?atomic=1"))
            self.assertEqual([one["value"] for one in read], ["5"] * size)

    def test_an_array_and_its_lines_are_the_same_transaction(self):
        lines = [add(self.prefix + "a", -1), add(self.prefix + "b", 1)]
        self.done(*lines, key=self.prefix)
        again = self.results(self.transact(lines, {"Idempotency-Key": f'"{self.prefix}"'}))
        self.assertEqual({one["idempotent-replayed"] for one in again}, {"?1"})

    def test_too_few_or_too_many_are_refused(self):
        for size in 0, 101:
            answer = self.transact([add(f"{self.prefix}{i}", 1) for i in range(size)])
            self.assertIn(f"1 to 100 elements; this one has {size}.", answer.problem["detail"])
        # Libraries up to 0.8.0 send only 17 lines of a longer transaction, and rely on this.
        answer = self.refused(400, "bad-body", *(add(f"{self.prefix}{i}", 1) for i in range(17)))
        self.assertIn("As a JSON array", answer.problem["detail"])
        self.assertEqual(self.client.get(self.prefix + "0").status, 404)

    def test_rivals_with_a_hundred_keys_all_get_through(self):
        keys = [f"{self.prefix}{i}" for i in range(100)]

        def pay(number):
            client = self.cluster.client(number % 2)
            lines = [add(key, 1) for key in (keys if number < 2 else reversed(keys))]
            for key in new_key(), new_key():
                wait_until(lambda key=key: self.transact(lines, key, client).status == 200, 60,
                           "the transaction is done")

        in_threads(pay, 4)
        self.assertEqual(self.balances(keys), {"8"})

    def pay_with(self, command, size):
        """Returns what the library has said, and the balances of the accounts."""
        prefix = f"{self.prefix}{new_key()['Idempotency-Key']}"
        url = f"http://127.0.0.1:{self.cluster.proxies[0].http_port}"
        said = subprocess.check_output([*command, url, prefix, str(size)], text=True)
        return said.strip(), self.balances(f"{prefix}{i}" for i in range(size))

    def test_the_libraries_send_all_lines_or_none(self):
        clients = ROOT / "api/clients"
        commands = [[sys.executable, "-B", "-c", PYTHON, clients / "python"]]
        if javascript.NODE:
            commands.append([javascript.NODE, "--input-type=module", "-e", JAVASCRIPT,
                             clients / "javascript/quorate.js"])
        for command in commands:
            self.assertEqual(self.pay_with(command, 100), ("", {"1"}))
            self.assertEqual(self.pay_with(command, 124), ("refused", {None}))


if __name__ == "__main__":
    unittest.main()
