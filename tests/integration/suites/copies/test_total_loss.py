#!/usr/bin/env python3
# labels: integration night clock
"""A cluster moves to new machines, rotates its keys, and loses all machines. backup.md and
recovery.md are typed as they stand, over real ssh. The tenth machine is the operator's computer and
the client's. It also runs an S3 server, which tunnels bring to each machine's loopback."""
import json
import re
import shlex
import shutil
import unittest

from cluster import BIN, ROOT, wait_until
from hosts.packages import make_packages
from hosts.sites import Site
from manual.pages import block, under
from operations.destinations import ADDRESS, PASSWORD, S3_SERVER, USER, fetch_s3_server
from own_network import in_own_network

COMPUTER, FOUNDERS, LATER, NEW = 9, (0, 1, 2), (3, 4, 5), (6, 7, 8)
# It makes some transfers, and prints all that the cluster has.
CLIENT = """import json, random, sys, uuid, quorate
db = quorate.Quorate("https://db.test:7443", token=open("shop.token").read().strip(),
                     cafile="trusted.pem", timeout=60)
for _ in range(int(sys.argv[1])):
    amount = random.randrange(1, 100)
    db.transaction({"op": "add", "ns": "bank", "key": key, "by": by}
                   for key, by in zip(random.sample("abcde", 2), (amount, -amount)))
    db.put("default", str(uuid.uuid4()), str(amount))
print(json.dumps({name: {key: int(value.text) for key, value in db.items(name)}
                  for name in ("bank", "default")}))
"""


@in_own_network(before=fetch_s3_server)
class TotalLoss(Site):
    count = 10

    def make_releases(self, _: object) -> None:
        make_packages(ROOT, BIN, self.first_release)

    def setUp(self) -> None:
        super().setUp()
        self.lay_packages(self.first_release)
        computer = self.machines[COMPUTER]
        shutil.copytree(ROOT / "api/clients/python/quorate", computer.root / "root/quorate")
        shutil.copy(S3_SERVER[0], computer.root / "root/s3-server")
        computer.write("root/client.py", CLIENT)
        computer.write("root/.ssh/config", "StrictHostKeyChecking accept-new\nLogLevel error\n"
                       "IdentityFile /root/key\nIdentitiesOnly yes\n")
        config = block("backup", "[offsite]", "ini")
        computer.write("root/.config/rclone/rclone.conf", re.sub(
            "https://.*", f"http://{ADDRESS}",
            config.replace("ACCESS-KEY", USER).replace("SECRET-KEY", PASSWORD)))
        self.operate("dpkg -i quorate-*.deb; ssh-keygen -t ed25519 -N '' -f key; mkdir s3\n"
                     f"systemd-run /root/s3-server {shlex.join(S3_SERVER[1:])} /root/s3")

    def operate(self, command: str, fails: bool = False) -> str:
        return self.type(COMPUTER, command, fails)

    def connect(self, number: int) -> None:
        self.machines[number].write("root/.ssh/authorized_keys", self.operate("cat key.pub"))
        self.type(number, "systemctl start ssh")
        self.operate(f"ssh -fN -o ExitOnForwardFailure=yes -R {ADDRESS}:{ADDRESS} "
                     f"root@10.0.0.{number + 1} &>tunnel.log")

    def install(self, numbers: tuple[int, ...]) -> None:
        """The test says when an hour has passed, so the timers are on but never fire."""
        for number in numbers:
            for timer in "backup", "renew":
                self.machines[number].write(f"etc/systemd/system/quorate-{timer}.timer.d/test.conf",
                                            "[Timer]\nOnCalendar=\nOnCalendar=2199-01-01\n")
            self.type(number, under("Before you begin"))
            self.connect(number)

    def join(self, numbers: tuple[int, ...], file: str = "cluster.secret") -> None:
        for number in numbers:
            self.operate(f"ssh root@10.0.0.{number + 1} quorate join <{file}")

    def await_status(self, number: int, words: str = "All is well") -> None:
        self.type(number, f"for _ in {{1..30}}; do quorate status | grep -q '{words}' && exit; "
                          "sleep 2; done; quorate status; false")

    def use(self, number: int, transfers: int) -> dict[str, dict[str, int]]:
        self.machines[COMPUTER].write("etc/hosts", f"10.0.0.{number + 1} db.test\n")
        return dict(json.loads(self.operate(f"python3 client.py {transfers}")))

    def found(self) -> None:
        self.install(FOUNDERS)
        self.operate(under("The five commands"))
        self.await_status(0, "There is no backup yet")
        self.type(0, "quorate namespace add bank --kind cas")
        self.operate("ssh root@10.0.0.1 quorate token add shop --write default --write bank "
                     ">shop.token")
        self.operate("quorate edit cluster.secret --name db.test; cp cluster.secret early.secret\n"
                     "cp cluster-authority.pem trusted.pem")
        self.assertIn("undamaged", self.operate(block("backup", "quorate edit")))
        self.assertIn("edited later",
                      self.operate("ssh root@10.0.0.1 quorate join <early.secret", fails=True))

    def move(self) -> None:
        self.install(LATER)
        self.join(LATER)
        self.type(LATER[0], "systemctl is-active quorate-backup.timer", fails=True)
        for number in FOUNDERS:
            self.type(LATER[0], f"quorate remove --yes node-{number + 1}\n"
                                f"quorate remove --proxy node-{number + 1}")
            self.machines[number].switch_off()
        for number in LATER:
            self.type(number, "systemctl start quorate-renew\n"
                              "systemctl is-active quorate-backup.timer")
        s3 = self.machines[COMPUTER].root / "root/s3"
        wait_until(lambda: len(list(s3.glob("*/*/node-[456]-*/*/manifest.json"))) == 3, 300,
                   "the later machines have made backups")

    def rotate(self) -> None:
        """A trouble with backups does not hold it up."""
        self.await_status(LATER[0])
        self.type(LATER[0], "quorate backup /proc/nowhere --max-age 3h", fails=True)
        for _ in range(3):
            self.await_status(LATER[0], "^The last backup on node-4")
            self.operate("quorate rotate cluster.secret --via 10.0.0.4")
            self.join(LATER)
        self.operate("cp cluster-authority.pem trusted.pem")

    def bring_back_old_machines(self) -> None:
        for number in LATER:
            self.machines[number].boot()
            self.machines[number].await_booted()
        self.connect(LATER[0])
        self.await_status(LATER[0])
        self.type(LATER[0], "quorate put default/stray 1; systemctl start quorate-backup")
        self.assertIn("401", self.type(
            LATER[0], "cd /etc/quorate/joined; quorate status --url https://10.0.0.7:7443 "
                      "--cacert https-authority.pem -H @machine.header", fails=True))
        self.assertIn("another cluster",
                      self.operate("ssh root@10.0.0.4 quorate join <recovered.secret", fails=True))

    def shut_out_old_machines(self) -> None:
        self.assertIn("stray", self.use(LATER[0], 0)["default"])
        for _ in range(3):
            self.await_status(NEW[0])
            self.operate("quorate rotate recovered.secret")
            self.join(NEW, "recovered.secret")
        self.operate("cp recovered-authority.pem trusted.pem")
        self.assertIn("certificate", self.operate("python3 client.py 1", fails=True))

    def encrypt(self) -> None:
        """This time the server is a machine's own sshd."""
        key = self.operate("cat key").replace("\n", "\\n")
        self.machines[COMPUTER].write("root/.config/rclone/rclone.conf", (
            f"[offsite]\ntype = sftp\nhost = 127.0.0.1\nuser = root\nkey_pem = {key}\n"))
        self.operate(block("backup", "type = crypt"))
        self.ids = {"cluster.secret": "recovered.secret", "offsite:backups": "sealed:",
                    **{f"10.0.0.{n}": f"10.0.0.{n + 6}" for n in (1, 2, 3)}}
        self.assertIn("undamaged", self.operate(block("backup", "quorate edit")))
        self.operate("grep -rq sha256 s3/backups")
        self.type(NEW[0], "test -d sealed; ! grep -r sha256 sealed")

    def test_a_client_finds_the_last_backup_at_new_machines(self) -> None:
        self.found()
        self.use(FOUNDERS[0], 20)
        self.move()
        self.rotate()
        saved = self.use(LATER[0], 20)
        self.assertEqual((len(saved["default"]), sum(saved["bank"].values())), (40, 0))
        self.type(LATER[0], "systemctl start quorate-backup")
        self.await_status(LATER[1])
        self.assertNotIn(PASSWORD, self.type(
            LATER[0], "journalctl --no-pager; systemctl show 'quorate-*'; "
                      "runuser -u nobody -- grep -rs '' /etc/quorate || :"))
        self.use(LATER[0], 3)
        for number in LATER:
            self.machines[number].switch_off()

        self.install(NEW)
        *founding, restore = block("recovery", "ssh root").splitlines()
        self.assertEqual(len(founding), 4)
        self.assertIn(restore, "".join(map(self.operate, founding)))
        self.type(NEW[2], "systemctl start quorate-backup")  # The timer may come first.
        self.assertRegex(self.operate(f"{restore} --tokens"), "as of .*\n  shop ")
        self.assertEqual(self.use(NEW[1], 0), saved)
        self.bring_back_old_machines()
        self.shut_out_old_machines()
        self.encrypt()
        self.assertEqual(self.use(NEW[2], 0), saved)
        self.await_status(NEW[0])


if __name__ == "__main__":
    unittest.main()
