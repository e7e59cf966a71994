#!/usr/bin/env python3
# labels: integration night
"""Three machines are set up with the packages of the oldest release that runs beside this one, and
upgraded as the manual says, while clients go on."""
import itertools
import pathlib
import unittest
from typing import Iterable

import releases
from cluster import BIN, ROOT, wait_until
from hosts.packages import make_packages
from hosts.sites import Site
from manual.pages import inline, under
from releases import OLDEST_PEER, call

NO_HISTORY = releases.why_impossible(OLDEST_PEER)
URL = "http://127.0.0.1:8080/v1/kv/default"
# A line for each write: its key, and the status; 000 if no proxy answered.
WRITER = f"""systemd-run --unit writer sh -c 'n=0; while n=$$((n + 1)); do
    key=$$(hostname)-$$n
    curl -s -o /dev/null -X PUT -d $$key -w "$$key %{{http_code}}\\n" {URL}/$$key?timeout=30s
    sleep 0.1
done >/root/written'"""
MACHINES, APPLICATIONS = [0, 1, 2], 3
# Each of these prints a line for every round, and checks its data once the file `stop` exists.
BANK = """import itertools, os, threading, time
from bank import Bank, Quorate
bank = Bank(Quorate(os.environ["URLS"].split(), token=os.environ["TOKEN"] or None))
delivered = set()
threading.Thread(target=bank.work, args=[lambda one, _: delivered.add(one["payment"])],
                 daemon=True).start()
bank.open("vault"), bank.open("ada")
for number in itertools.count(1):
    assert bank.pay(str(number), "vault", "ada", 1) == -number
    assert [entry[1:] for entry in bank.latest("ada", 1)] == [(str(number), 1)]
    assert number % 10 or bank.audit() == []
    print(number, flush=True)
    if os.path.exists("stop"):
        break
    time.sleep(0.2)
while len(delivered) < number:
    time.sleep(0.2)
print("done")
"""
# It follows "Moving over from counters", at the step that the file `step` names. At step 0, it
# needs only the old library. Several of these make the same payments, and repeat earlier ones.
MOVER = """import collections, itertools, os, pathlib, random, sys, time
from quorate import Line, Quorate, QuorateError
q = Quorate(os.environ["URLS"].split(), token=os.environ["TOKEN"] or None, timeout=60)
def amounts(number):
    payer, payee = random.Random(number).sample(range(4), 2)
    return {f"account/{payer}": -number, f"account/{payee}": number}
def is_counter(key, step):
    found = 0 < step < 3 and q.get_many("bank", [key], level="strong")[0]
    return step == 0 or found and found.text != "moved"
def pay(number, step):
    marker = f"paid/{number}"
    while True:
        lines = [(Line.add if is_counter(key, step) else Line.book)("bank", key, by)
                 for key, by in amounts(number).items()]
        named = {"id": marker} if any(line.op == "book" for line in lines) else {}
        try:
            return q.transaction(lines, **named, **{"marker" if step < 3 else "old_marker": marker})
        except QuorateError as error:
            if error.slug != "not-a-counter":
                raise
for number in itertools.count(1):
    step = int(pathlib.Path("step").read_text())
    pay(number, step), pay(random.randint(1, number), step)
    print(number, flush=True)
    if step == 0 and os.path.exists("retire"):
        sys.exit(print("done"))
    if os.path.exists("check") and number >= int(pathlib.Path("check").read_text()):
        break
    time.sleep(0.1 if step else 0.5)
wanted = collections.Counter()
for number in range(1, number + 1):
    pay(number, step)
    wanted.update(amounts(number))
for key, amount in wanted.items():
    entries = q.statement("bank", key, limit=1000).entries
    assert entries[-1].balance == amount and len(entries) > 1, (key, amount, entries)
print("done")
"""
FEED = """import assert from 'node:assert';
import { existsSync } from 'node:fs';
import { Quorate } from './api/clients/javascript/quorate.js';
import { Feed } from './api/examples/feed/feed.mjs';
const options = { token: process.env.TOKEN || undefined, timeout: 60000 };
const q = new Quorate(process.env.URLS.split(' '), options), feed = new Feed(q, 'social'), ids = [];
await feed.follow('grace', 'ada');
while (!existsSync('stop')) {
    ids.unshift(await feed.post('ada', 'hello'));
    await feed.like(ids[0]);
    await feed.home('grace');
    console.log(ids.length);
    await new Promise((resolve) => setTimeout(resolve, 200));
}
const home = await feed.home('grace', { limit: 100000 });
assert.deepEqual(home.map(({ id }) => id), ids);
for (const id of ids)
    assert.equal((await q.getCounters('social', [`likes/${id}`], { level: 'all' }))[0], 1);
console.log('done');
"""


@unittest.skipIf(NO_HISTORY, NO_HISTORY)
class TwoReleases(Site):
    def make_releases(self, release: pathlib.Path) -> None:
        old = releases.build(OLDEST_PEER)
        make_packages(old / "sources", old, self.first_release)
        make_packages(ROOT, BIN, self.next_release)

    def read_page(self) -> str:
        """The older release does not know this member of the map."""
        return super().read_page().replace('  "ledgers": true,\n', "")

    def lay_next_release(self) -> None:
        self.machines.at_once(range(self.count), lambda number: self.type(number, "rm *.deb"))
        self.lay_packages(self.next_release)


class Upgrade(TwoReleases):
    """This cluster is that of by-hand.md, with a client on each machine."""

    def written(self, number):
        """[key, status] of each."""
        return [line.split() for line in self.type(number, "cat written").split("\n")[:-1]]

    def await_writes(self):
        for number, before in [(number, len(self.written(number))) for number in range(3)]:
            wait_until(lambda: [status for _, status in self.written(number)[before:]]
                       .count("204") >= 5, 60, "writes go on")

    def install_former_release(self):
        """Returns the manual's command for the upgrade, whose packages are laid out."""
        self.lay_packages(self.first_release)
        next(step for step in self.follow_page() if step[0].startswith("5."))
        self.lay_next_release()
        return under("One machine at a time")

    def test_every_command(self):
        upgrade = self.install_former_release()
        self.machines.at_once([0, 1, 2],
                              lambda number: self.type(number, f"touch written; {WRITER}"))
        for number in range(3):
            self.await_writes()
            self.type(number, upgrade)
        self.await_writes()
        build = call(BIN / "quorate-node", "--version").split()[-1]
        for number in range(3):
            self.type(number, "systemctl stop writer")
            self.assertIn(f'build="{build}"', self.type(number, "curl 127.0.0.1:8080/metrics"))
            self.type(number, "grep -q /usr/lib/quorate-node/librocksdb "
                              "/proc/$(systemctl show --value -p MainPID quorate-node)/maps")
            self.assert_only_its_own_restart_was_noticed(number)

    def assert_only_its_own_restart_was_noticed(self, number):
        written = self.written(number)
        phases = [is_good for is_good, _ in itertools.groupby(written, lambda row: row[1] == "204")]
        self.assertIn(phases, ([True], [True, False, True]), written)
        keys = [key for key, status in written if status == "204"]
        found = self.type(0, f"curl -w '\\n' '{URL}/{{{','.join(keys)}}}?level=all'")
        self.assertEqual(found.split(), keys)
        print(f"node-{number + 1}: {len(keys)} of {len(written)} writes succeeded")


class WithApplications(TwoReleases):
    """These follow the list in upgrade.md, while the old release's bank and feed run on its
    libraries, on a fourth machine."""

    variables = ""

    def on_each(self, command: str) -> None:
        self.machines.at_once(MACHINES, lambda number: self.type(number, command))

    def start_applications(self, url: str, token: str = "") -> None:
        urls = " ".join(url.format(self.machines[number].address) for number in MACHINES)
        self.variables = (f"export URLS='{urls}' TOKEN={token} PYTHONPATH=api/examples/bank "
                          "SSL_CERT_FILE=authority.pem NODE_EXTRA_CA_CERTS=authority.pem")
        for name, text in ("pay.py", BANK), ("post.mjs", FEED), ("move.py", MOVER), ("step", "0"):
            self.machines[APPLICATIONS].write(f"root/{name}", text)
        self.type(APPLICATIONS, f"""apt install ./quorate-[0-9]*.deb ./python3-quorate*.deb
            cp -r /usr/share/doc/quorate/api .; touch authority.pem; {self.variables}
            (python3 pay.py || echo failed) >bank.log 2>&1 &
            (python3 move.py || echo failed) >mover.log 2>&1 &
            (node post.mjs || echo failed) >feed.log 2>&1 &""")
        self.await_rounds()
        self.lay_next_release()

    def read_log(self, name: str) -> list[str]:
        text = (self.machines[APPLICATIONS].root / f"root/{name}.log").read_text()
        self.assertNotIn("\nfailed\n", f"\n{text}")
        return [line for line in text.splitlines() if line.isdigit() or line == "done"]

    def await_rounds(self, names: Iterable[str] = ("bank", "feed", "mover")) -> None:
        for name in names:
            goal = len(self.read_log(name)) + 5
            wait_until(lambda: len(self.read_log(name)) >= goal, 60, f"the {name} goes on")

    def upgrade(self) -> None:
        self.type(0, "quorate backup before")
        for number in MACHINES:
            self.type(number, under("One machine at a time"))
            self.await_rounds()
        build = call(BIN / "quorate-node", "--version").split()[-1]
        self.assertEqual(self.type(0, "quorate status --wait 60").count(build), 6)
        self.use_new_features()
        self.type(APPLICATIONS, "touch stop")
        for name in "bank", "feed":
            wait_until(lambda: "done" in self.read_log(name), 60, f"the {name} finds its data")
            print(f"The {name} made {self.read_log(name)[-2]} rounds, and no call failed.")
        self.upgrade_library()
        self.move_to_ledgers()

    def use_new_features(self) -> None:
        self.type(0, """quorate namespace add ledger --kind cas --group-depth 2
            quorate backup after
            quorate restore after --namespace bank --into ledger
            quorate get ledger/ledger/ada
            quorate put default/colour red
            quorate restore before --namespace default --replace --yes""")
        self.assertEqual(self.type(1, "quorate get default/colour"), "blue")
        self.await_rounds()

    def upgrade_library(self) -> None:
        """The old bank runs on the new library, and pays nothing again. As upgrade.md says, it no
        longer gives None as a bound."""
        paid = self.read_log("bank")[-2]
        printed = self.type(APPLICATIONS, f"""apt install ./quorate-[0-9]*.deb ./python3-*.deb
            sed -i 's/min=None/min=-float("inf")/' api/examples/bank/bank.py
            {self.variables}; python3 -c 'import os, bank, quorate
assert quorate.MarkerConflict
b = bank.Bank(bank.Quorate(os.environ["URLS"].split(), token=os.environ["TOKEN"] or None))
print("vault", b.pay("1", "vault", "ada", 1), b.audit())'""")
        self.assertIn(f"vault -{paid} []", printed)
        for number in 0, APPLICATIONS:
            self.type(number, "test ! -e /usr/lib/quorate/operator")

    def move_to_ledgers(self) -> None:
        """Two programs on the new library take over from the old one. Each begins again with the
        first payment, so the second repeats the others' payments across the move."""
        def start(name: str) -> None:
            self.type(APPLICATIONS, f"{self.variables}; (python3 move.py || echo failed) "
                                    f">{name}.log 2>&1 &")

        def set_file(name: str, number: int) -> None:
            self.type(APPLICATIONS, f"echo {number} >next; mv next {name}")

        self.type(APPLICATIONS, "touch retire")
        wait_until(lambda: "done" in self.read_log("mover"), 60, "the old program ends")
        old = len(self.read_log("mover")) - 1
        set_file("step", 1)
        start("first")
        wait_until(lambda: len(self.read_log("first")) > old, 120, "it makes new payments")
        start("second")
        both = "first", "second"
        self.type(0, "quorate ledger move --yes bank/account/0")
        self.await_rounds(both)
        self.type(0, inline("../../api/docs/reference/ledgers", "quorate ledger move") + " --yes")
        self.await_rounds(both)
        set_file("step", 3)
        self.await_rounds(both)
        set_file("check", last := len(self.read_log("first")) + 50)
        for name in both:
            wait_until(lambda: "done" in self.read_log(name), 120, "the balances are right")
        print(f"Of {last} payments, the old library made {old}. Each counts once in the ledgers.")

    def add_data(self) -> None:
        self.type(0, """quorate status --wait 100
            quorate namespace add bank --kind cas
            quorate namespace add social --kind crdt
            quorate put default/colour blue""")

    def test_a_cluster_that_join_made(self) -> None:
        self.lay_packages(self.first_release)
        self.on_each("apt install ./quorate-*.deb")
        self.type(0, """quorate new cluster.secret 10.0.0.1 10.0.0.2 10.0.0.3
            for host in 2 3; do scp cluster.secret root@10.0.0.$host:/root/; done
            scp cluster-authority.pem root@10.0.0.4:/root/authority.pem""")
        for number in MACHINES:
            self.type(number, "quorate join <cluster.secret")
        self.add_data()
        self.start_applications("https://{}:7443", self.type(
            0, "quorate token add shop --write bank --write social 2>/dev/null").strip())
        self.upgrade()
        self.type(0, "systemctl start quorate-backup quorate-renew; quorate join <cluster.secret")

    def test_an_open_cluster(self) -> None:
        self.lay_packages(self.first_release)
        next(step for step in self.follow_page() if step[0].startswith("3."))
        self.type(0, "for host in 1 2 3; do scp map.json root@10.0.0.$host:/etc/quorate/; done")
        self.on_each("""sed -i 's/127.0.0.1/0.0.0.0/' /etc/quorate/proxy.conf
            echo 'access = "none";' >>/etc/quorate/proxy.conf
            echo 'cluster : { tls = "off"; };' | tee -a /etc/quorate/{node,proxy}.conf
            echo "name = \\"$(hostname -s)\\";" >>/etc/quorate/proxy.conf
            systemctl start quorate-node quorate-proxy""")
        self.add_data()
        self.start_applications("http://{}:8080")
        self.upgrade()


if __name__ == "__main__":
    unittest.main()
