#!/usr/bin/env python3
# labels: integration sanitized threads
"""A session that only keeps its token, like a browser's cookie, outlives a node and a stopped
machine, and its pages never go back."""
import json
import unittest

from client import new_key
from cluster import ClusterTest, Threads, wait_until
from traffic.sessions import Session

PASSIVE = {"Prefer": "session=passive"}
KEYS = 12  # A token cannot list so many.


class Outages(ClusterTest):
    options = {"proxies": 2, "proxy_settings": "loops = 2;"}

    def setUp(self):
        super().setUp()
        self.addCleanup(self.start_all)

    def start_all(self):
        for process in self.cluster.processes():
            if not process.is_running():
                process.start(wait=False)
        for process in self.cluster.processes():
            process.wait_ready()
        self.cluster.wait_for_links()

    def wait_for_nodes(self, proxy):
        links = 2 * sum(node.is_running() for node in self.cluster.nodes)
        wait_until(lambda: proxy.metric("quo_node_connections") == links, 30,
                   "both loops know who is up")

    def begin(self, *proxies):
        session = Session([self.cluster.client(proxy) for proxy in proxies])
        session.request("GET", "/v1/sessions:begin")
        return session

    def write(self, session, name, number):
        """Each of these is answered by one disk."""
        for method, path, body, more in (
                ("PUT", f"kv/default/{name}-{number % KEYS}", number, {}),
                ("POST", f"timelines/social/{name}", number, new_key()),
                ("POST", f"sets/social/{name}:add", {"elements": [f"{number:04}"]}, {}),
                ("POST", f"counters/social/{name}:add", {"by": 1}, {})):
            answer = session.request(method, f"/v1/{path}?level=eventual", json.dumps(body),
                                     PASSIVE | more)[0]
            self.assertLess(answer.status, 300, answer)

    def count(self, session, name, kind):
        """Returns how many writes a page at level session shows, or else its problem."""
        method, path, body = "GET", f"{kind}/social/{name}?", None
        if kind == "merged":
            method, path, body = "POST", "timelines/social:merge?", json.dumps({"names": [name]})
        answer = session.request(method, f"/v1/{path}level=session", body)[0]
        if answer.status != 200:
            return answer.slug
        page = answer.json
        return page["value"] if "value" in page else len(page.get("entries", page.get("elements")))

    def assert_all_is_seen(self, session):
        for kind in "timelines", "merged", "sets", "counters":
            self.assertEqual(self.count(session, self.prefix, kind), KEYS, kind)
        self.assertEqual([session.get(f"{self.prefix}-{number}", namespace="default").body
                          for number in range(KEYS)], [b"%d" % number for number in range(KEYS)])

    def test_eventual_writes_outlive_a_node_that_is_killed_at_once(self):
        session = self.begin(0, 1)
        for number in range(KEYS):
            self.write(session, self.prefix, number)
        self.cluster.nodes[0].kill()
        for proxy in self.cluster.proxies:
            self.wait_for_nodes(proxy)
        self.assert_all_is_seen(session)

    def test_a_rolling_restart_leaves_no_session_behind(self):
        """The token stays as it was, so its proxy's last report has to outlive every process."""
        session = self.begin(0)
        for number in range(KEYS):
            self.write(session, self.prefix, number)
        token = session.token
        for number, node in enumerate(self.cluster.nodes):
            self.cluster.proxies[number % 2].terminate()
            node.terminate()
            self.wait_for_nodes(self.cluster.proxies[1 - number % 2])
            session.clients, session.token = [self.cluster.client(1 - number % 2)], token
            self.assert_all_is_seen(session)
            self.start_all()

    def test_sessions_that_never_pause_outlive_a_node(self):
        rounds, is_lost = [0] * 3, False

        def work(me):
            session, number = self.begin(0, 1), 0
            while not load.stop.is_set():
                is_judged, number = is_lost, number + 1
                put = session.put(f"{self.prefix}{me}-{number}", "x", "level=eventual",
                                  headers=PASSIVE)
                got = session.get(f"{self.prefix}{me}-1")
                if is_judged:
                    self.assertEqual((put.status, got.status), (204, 200), got)
                rounds[me] += 1

        def await_rounds():
            wanted = [done + 30 for done in rounds]
            wait_until(lambda: load.problems or all(map(int.__ge__, rounds, wanted)), 60, "rounds")

        load = Threads(work, len(rounds))
        with load:
            await_rounds()
            self.cluster.nodes[1].kill()
            for proxy in self.cluster.proxies:
                self.wait_for_nodes(proxy)
            is_lost = True
            await_rounds()

    def test_a_page_that_one_node_has_shown_is_not_taken_back(self):
        first, *others = self.cluster.nodes
        proxy = self.cluster.proxies[0]
        for node in others:
            node.terminate()
        self.wait_for_nodes(proxy)
        self.write(self.begin(0), self.prefix, 0)
        readers = {kind: self.begin(0) for kind in ("timelines", "merged", "sets")}
        for kind, reader in readers.items():
            self.assertEqual(self.count(reader, self.prefix, kind), 1)
        first.terminate()
        for node in others:
            node.start(wait=False)
        wait_until(lambda: self.client.get("none", "r=2").status == 404, 30, "a quorum")
        self.wait_for_nodes(proxy)
        for kind, reader in readers.items():
            self.assertEqual(self.count(reader, self.prefix, kind), "session-unsatisfied")
        self.assertGreater(proxy.metric("quo_session_unconfirmed_seconds"), 0)
        refused = reader.request("GET", f"/v1/sets/social/{self.prefix}?level=session")[0]
        self.assertIn(b"without its Session-Token", refused.body)
        self.assertEqual(self.count(Session(reader.clients), self.prefix, "sets"), 0)

        self.start_all()
        wait_until(lambda: proxy.metric("quo_session_unconfirmed_seconds") == 0, 30, "confirming")
        first.kill()
        self.wait_for_nodes(proxy)
        for kind, reader in readers.items():
            self.assertEqual(self.count(reader, self.prefix, kind), 1)


if __name__ == "__main__":
    unittest.main()
