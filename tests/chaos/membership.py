"""Nodes come and go while everything else goes wrong: replaced with their disks lost, added, and
removed, and partitions get more replicas, or fewer; by plans that are cancelled now and then, and
whose driver is killed."""
import asyncio
import json
import random
import time

from wire import Connections, Refused, now_us
from world import CLOCK_WAS_AHEAD

MORE = 2  # nodes than at the beginning, at most
REST_SECONDS = 180  # from healing on until no partition moves
REPLACE_SHARE, RESIZE_SHARE = 0.3, 0.2  # of changes
REPLICAS_MOST = 5
CANCEL_SHARE, CANCEL_SECONDS = 0.25, 4  # of plans; within so long after they have begun
KILL_SHARE = 0.3  # of plans, whose driver dies
REPORT_SECONDS = 3  # between two lines in the log about a plan
MOVING = (">", "!")  # in a map's entry
CHANGES = ("add", "remove", "replace", "resize")


class Membership:
    """`faults` is the Nemesis, with which it shares who is busy. `course` names the changes to be
    made, one after the other; without it they are drawn for as long as faults go on."""

    def __init__(self, world, faults, seed, course=()):
        self.world, self.faults, self.course = world, faults, list(course)
        self.is_directed = bool(course)
        self.random = random.Random(f"membership-{seed}")
        self.connections = Connections([proxy.address for proxy in world.proxies])
        self.least = len(world.nodes)
        self.replicas = self.replicas_least = min(3, self.least)
        self.map = {"nodes": []}
        self.epoch = 0  # that was seen or made last: some proxies hear of it later
        self.refusal = None  # the last one
        self.grows = True
        self.lost_us = []  # when disks were lost
        self.plans = {}  # what is to be done to each plan, by its number
        self.counts = dict.fromkeys(("replaced", "added", "removed", "resized", "plans",
                                     "cancelled", "drivers killed"), 0)

    async def ask(self, method, path, wish=None):
        """The Answer of some proxy, or None."""
        fields = [("Content-Type", "application/json")] if wish else []
        try:
            return await self.connections.ask(
                self.random.randrange(len(self.world.proxies)), method, path, fields,
                json.dumps(wish).encode() if wish else b"", 5)
        except Refused:
            return None

    # --- who shall be there

    def staying(self):
        return [node for node in self.world.nodes if not node.leaves]

    async def seize(self, machine):
        """Waits until no other fault has to do with it, and keeps others away."""
        needs = {machine.name, f"disk-{machine.name}", f"clock-{machine.name}"}
        while needs & self.faults.busy:
            await asyncio.sleep(0.05)
        self.faults.busy |= needs
        return needs

    async def replace(self, _count):
        """One node's disk is lost. Others are whole: it may have held the last copy but one."""
        node = self.random.choice(self.staying())
        await self.seize(node)
        self.lost_us.append(now_us())
        node.lose_disk()
        self.counts["replaced"] += 1
        return f"{node.name} lost, {self.world.new_node().name} comes"

    async def add(self, count):
        self.counts["added"] += count
        return "+".join(self.world.new_node().name for _ in range(count)) + " come"

    async def remove(self, count):
        leaving = self.random.sample(self.staying(), count)
        for node in leaving:
            node.leaves = True
        self.replicas = min(self.replicas, len(self.staying()))
        self.counts["removed"] += count
        return "+".join(node.name for node in leaving) + " leave"

    async def resize(self, _count):
        """Partitions get another number of replicas, if there are nodes enough."""
        most = min(REPLICAS_MOST, len(self.staying()))
        others = [n for n in range(self.replicas_least, most + 1) if n != self.replicas]
        self.replicas = self.random.choice(others or [self.replicas])
        self.counts["resized"] += 1
        return f"there are to be {self.replicas} replicas"

    def draw(self):
        """The cluster grows up to its most nodes, and shrinks to what it was."""
        more = len(self.staying()) - self.least
        self.grows = more == 0 or self.grows and more < MORE
        dice = self.random.random()
        if dice < REPLACE_SHARE + RESIZE_SHARE:
            return self.replace if dice < REPLACE_SHARE else self.resize, 1
        if self.grows:
            return self.add, self.random.randint(1, MORE - more)
        return self.remove, self.random.randint(1, more)

    def next_change(self):
        """(method, how many nodes), None after the last one."""
        if not self.is_directed:
            return self.draw()
        return (getattr(self, self.course.pop(0)), 1) if self.course else None

    # --- plans

    def wish(self):
        """What is left to be asked for, None if nothing is."""
        known = {node["name"] for node in self.map["nodes"] if not node.get("leaving")}
        coming = [node.place() for node in self.staying() if node.name not in known]
        staying = {node.name for node in self.staying()}
        going = sorted(known - staying)
        lost = {node.name for node in self.world.nodes if node.lost}
        wish = {}
        if coming and lost & set(going):
            wish["replace"] = {min(lost & set(going)): coming[0]}
        elif coming:
            wish["add"] = coming
        elif going:
            wish["remove"] = going
        if self.map.get("replicas", self.replicas) != self.replicas:
            wish["replicas"] = self.replicas
        if wish and lost & set(going) and self.random.random() < 0.5:
            wish["destroyed"] = True
        return wish or None

    async def look(self):
        """Takes up the newest map that any proxy shows. Returns whether nothing moves in it."""
        answer = await self.ask("GET", "/v1/cluster/map")
        if not answer or answer.status != 200:
            return False
        seen = json.loads(answer.body)
        if seen["epoch"] < self.epoch:
            return False
        self.map, self.epoch = seen, seen["epoch"]
        return "plan" not in seen and \
            not any(mark in entry for entry in seen.get("entries", ()) for mark in MOVING)

    async def begin(self, wish):
        """Makes a plan and applies it, through whichever proxies answer."""
        made = await self.ask("POST", "/v1/cluster/plans", wish)
        if made and made.status == 201:
            number = json.loads(made.body)["id"]
            made = await self.ask("POST", f"/v1/cluster/plans/{number}:apply")
        if not made or made.status != 202:
            refusal = made.problem().get("detail", made.status) if made else "no answer"
            if refusal != self.refusal:
                self.faults.log(f"membership {wish} is refused: {refusal}")
            self.refusal = refusal
            return
        number = self.epoch = json.loads(made.body)["id"]
        self.counts["plans"] += 1
        self.faults.log(f"membership {wish} is plan {number}")
        dice, at = self.random.random(), time.monotonic() + self.random.uniform(0, CANCEL_SECONDS)
        if dice < CANCEL_SHARE:
            self.plans[number] = self.cancel, at
        elif dice < CANCEL_SHARE + KILL_SHARE:
            self.plans[number] = self.kill_driver, at

    async def cancel(self, number):
        answer = await self.ask("POST", f"/v1/cluster/plans/{number}:cancel")
        self.faults.log(f"membership cancels plan {number}: {answer and answer.status}")
        self.counts["cancelled"] += bool(answer and answer.status == 202)

    async def kill_driver(self, number):
        said = f"event=plan.carried_out plan={number}\n"
        for proxy in self.world.proxies:
            if said not in proxy.log_path.read_text(errors="replace"):
                continue
            needs = await self.seize(proxy)
            self.faults.log(f"membership kills {proxy.name}, which drives plan {number}")
            self.counts["drivers killed"] += 1
            proxy.kill()
            await asyncio.sleep(self.random.uniform(0, 2))
            proxy.start()
            self.faults.busy -= needs
            return

    async def report(self, number):
        """Logs how far a plan is, and for whom it waits."""
        answer = await self.ask("GET", f"/v1/cluster/plans/{number}")
        if answer and answer.status == 200:
            plan = json.loads(answer.body)
            waits = plan.get("waits", [])[:2]
            self.faults.log(f"membership plan {number}: {plan.get('left')} left, "
                            f"{plan.get('moving')} move {waits}")

    async def disturb(self):
        """Does to the plan under way what it was meant to suffer."""
        number = self.map.get("plan", {}).get("id")
        act, at = self.plans.get(number, (None, 0))
        if act and time.monotonic() >= at:
            del self.plans[number]
            await act(number)

    async def finish(self, is_over):
        """Until the cluster has the nodes that it shall have, or is_over(). Returns whether it has
        them."""
        reported = time.monotonic()
        while not is_over():
            if time.monotonic() - reported > REPORT_SECONDS and "plan" in self.map:
                reported = time.monotonic()
                await self.report(self.map["plan"]["id"])
            if await self.look():
                wish = self.wish()
                if wish:
                    await self.begin(wish)
                elif not any(node.get("leaving") for node in self.map["nodes"]):
                    await self.dismiss()
                    return True
            elif "plan" in self.map:
                await self.disturb()
            await asyncio.sleep(0.2)
        return False

    async def dismiss(self):
        """Switches off who has left."""
        for node in [node for node in self.world.nodes if node.leaves]:
            if not node.lost:
                await self.seize(node)
            self.world.dismiss(node)

    async def end_hopeless_waits(self):
        """A node that crashed while clocks were ahead waits for all other replicas, also for one
        whose disk is lost. This follows the manual's advice for that case, and for no other."""
        lost = [f"waits for {node.name}," for node in self.world.nodes if node.lost]
        for node in self.staying():
            said = (await node.ask("/readyz"))[1].decode()
            if CLOCK_WAS_AHEAD in said and any(wait in said for wait in lost):
                self.world.notes.append(f"{node.name} got --accept-loss: {said.strip()}")
                node.accept_loss()

    # --- when

    async def run(self):
        """One change after the other. The last one may be left to settle()."""
        while not self.faults.stopping and (change := self.next_change()):
            await asyncio.sleep(self.random.uniform(0.2, 1))
            begin = now_us()
            act, count = change
            text = await act(count)
            self.faults.log(f"membership {text}")
            over = await self.finish(lambda: self.faults.stopping)
            self.faults.done.append(("membership", text, begin, now_us()))
            self.faults.log(f"membership is {'over' if over else 'not over'}")

    async def settle(self):
        """After everything was healed. Returns the seconds until no partition moved."""
        begin = time.monotonic()
        self.plans.clear()
        if not await self.finish(lambda: time.monotonic() - begin > REST_SECONDS):
            waits = await self.ask("GET", f"/v1/cluster/plans/{self.map.get('plan', {}).get('id')}")
            self.world.problems.append(f"partitions still move {REST_SECONDS} s after healing: "
                                       f"{waits and waits.body}")
        return time.monotonic() - begin
