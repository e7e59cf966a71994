"""Decides which tokens a request sends, and what the session learns from its answer."""
from __future__ import annotations

import dataclasses
import json
import time
import weakref
from typing import Any, Dict, List, Mapping, Optional, Sequence, Tuple

from .answers import _Answer, _lines_of
from .arguments import _bytes, _json, _milliseconds
from .call import _Call
from .errors import NotApplied, PASSING, QuorateError, _error
from .limits import BATCH_LINES, HEADER_TOKENS, PAUSE_MAX, _Name
from .lines import READS, _Line, _packed
from .requests import _Part, _Request
from .results import Receipt, _receipt
from .tokens import _Channel, _Tokens, _time_of_token

PASSIVE_MAX = 4096  # passive writes that a client keeps track of one by one
REPEAT_SECONDS = 300.0  # to confirm an addition, a client repeats it, if it is this recent
AHEAD_SECONDS = 600  # no genuine token is this far ahead of the clock
EARLY_SECONDS = 0.1  # a write that waits so long for its token's time would hold up others
# The answer to one of these has the version of a key, unless it is about a counter of kind crdt.
ON_KEYS = {"get", "counter", "put", "delete", "patch", "add"}
PASSIVE = "session=passive"  # with this preference, a token records a write without delaying it


@dataclasses.dataclass
class _Proof:
    """A line of a batch that makes a passive write known to the session. It either reads a key or
    an entry and has to find this `version`, or repeats an addition that began at the time `began`,
    in the `namespace` with this id. An append is never repeated: nodes that missed it would store
    it anew, even once deleted."""

    line: Mapping[str, Any]
    version: str = ""
    began: float = 0
    namespace: int = 0

    def is_given_by(self, answer: Dict[str, Any]) -> bool:
        receipt = _receipt(answer.get("consistency-receipt"))
        if not receipt or not receipt.level or not receipt.version or "session-token" not in answer:
            return False
        if not self.version:
            return bool(answer["status"] < 300)
        if self.line["op"] == "entry":
            return receipt.version >= self.version and receipt.stable
        # A newer version that no quorum has may still be undone.
        return receipt.version == self.version or receipt.version > self.version and receipt.stable


class _SessionState:
    """What a client or a user's session has seen.

    Until a client uses level session, its weak writes are passive: they wait for one disk. A token
    that knows of many such writes needs every node. So the `tokens` leave them out, and only the
    names that they wrote are bound to `_full_tokens`, which cover everything. Before a session call
    for a bound name, the name's proofs are sent. If they succeed, the `tokens` cover it again."""

    def __init__(self, sender: _Channel, tokens: Optional[List[str]]) -> None:
        """Only a user's session is given `tokens`, and it is never passive."""
        self._sender: _Channel = weakref.proxy(sender)  # a cycle would keep connections open
        self._is_users, self.is_passive, self.was_reset = tokens is not None, tokens is None, False
        self.tokens = _Tokens(self._sender, tokens or [])
        self._full_tokens = _Tokens(self._sender, [])
        self._copied: List[str] = []  # the `tokens` as they were last added to the full ones
        # A proof is filed under its entry's id, its Idempotency-Key, or "". None stands for a write
        # that has no proof.
        self._bound: Dict[_Name, Dict[Optional[str], Optional[_Proof]]] = {}
        self._proof_count = 0
        self._loss: Optional[QuorateError] = None

    # Which tokens are sent

    def tokens_for(self, request: _Request, call: _Call) -> List[str]:
        if not self.is_joined_by(request):
            return []
        self._report_loss([request])
        is_bound = bool(request.namespace) and self._needs_full_tokens([request], call)
        tokens, count = self._choose(is_bound), self._sender.cluster.header_tokens
        needs_all = not len(tokens.texts) > count > 1
        if not needs_all:
            self._learn_defaults(request, call)
            # Other levels need only the newest time, so they are spared the wait for a merge.
            needs_all = not {"session", "bounded"}.isdisjoint(self._levels(request))
        texts = tokens.at_most(count, call) if needs_all else tokens.newest()
        call.is_bound = is_bound
        return texts

    def token_for_lines(self, lines: List[_Line], call: _Call) -> Tuple[List[str], bool]:
        """Returns at most one token, and whether it covers the passive writes."""
        is_bound = self._needs_full_tokens(lines, call)
        return self._choose(is_bound).at_most(1, call), is_bound

    def is_joined_by(self, request: _Request) -> bool:
        """Returns False for a weak read, since the token in its answer would be ignored."""
        level, fallback = self._levels(request)
        is_weak = not request.is_write and level in ("eventual", "bounded")
        return bool(request.joins or request.namespace) and (not is_weak or fallback == "session")

    def is_relied_on_by(self, part: _Part) -> bool:
        """Every call relies on a user's session, since the token that it leaves is kept."""
        return self._is_users or "session" in self._levels(part)

    def is_ahead(self) -> bool:
        """Returns whether a user's token is ahead of the clock, as a made-up one can be."""
        return self._is_users and any(_is_ahead(one, EARLY_SECONDS) for one in self.tokens.texts)

    def _levels(self, part: _Part) -> Tuple[Optional[str], Optional[str]]:
        """Returns the level and its fallback, as far as they are known."""
        ask = part.ask
        if "level" in ask or "r" in ask or "w" in ask or "dw" in ask:
            return ask.get("level"), ask.get("else")
        default = self._sender.cluster.namespaces.get(part.namespace, {})
        way = "write" if part.is_write else "read"
        return default.get(way), ask.get("else", default.get(way + "_else"))

    def _learn_defaults(self, part: _Part, call: _Call) -> None:
        if part.namespace and "level" not in part.ask:
            self._sender.namespace(part.namespace, call)

    def _choose(self, is_bound: bool) -> _Tokens:
        if not is_bound:
            return self.tokens
        with self._sender.cluster.lock:
            if self._copied is not self.tokens.texts:
                self._full_tokens.replace(self._copied, self.tokens.texts)
                self._copied = self.tokens.texts
        return self._full_tokens

    def _needs_full_tokens(self, parts: Sequence[_Part], call: _Call) -> bool:
        """A session call needs them for bound names that cannot be proved. A write needs their time
        to come after the passive writes, and a passive write goes on from the one before."""
        if not self._bound:
            return False
        if self.is_passive and len(parts) == 1 and parts[0].is_write and \
                self._levels(parts[0]) == ("eventual", None):
            return True  # this is the usual case, and needs no look at the names
        bound = list(filter(self._bound_names, parts))
        for part in bound:
            self._learn_defaults(part, call)
        if relying := list(filter(self.is_relied_on_by, bound)):
            self._prove(relying, call)
        is_crowded = len(self._full_tokens.texts) > HEADER_TOKENS
        return any(map(self._bound_names, relying)) or any(
            self.is_passive and (is_crowded or self._levels(part)[0] in ("eventual", None))
            or self._bound_names(part) for part in parts if part.is_write)

    def _bound_names(self, part: _Part) -> List[_Name]:
        if (names := part.records()) is not None:
            return [name for name in names if name in self._bound]
        prefix = _bytes("the prefix", getattr(part, "query").get("prefix", b""))
        return [name for name in self._bound.copy()
                if name[:2] == (part.namespace, None) and name[2].startswith(prefix)]

    def _prove(self, parts: Sequence[_Part], call: _Call) -> None:
        """Sends the proofs of the parts' names, and frees each name whose proofs all succeed. This
        gets only a little of the call's time, since the full tokens may do as well."""
        withins = filter(str.isdigit, (part.ask.get("within", "") for part in parts))
        seconds = min(call.timeout / 10, PAUSE_MAX, *(int(within) / 1000 for within in withins))
        due = [(name, label, proof)
               for name in {name for part in parts for name in self._bound_names(part)}
               for label, proof in self._bound.get(name, {}).copy().items() if proof]
        if not all(proof.version for *_, proof in due):
            self._sender.cluster.namespaces_end = 0.0  # a namespace may have been replaced
        due = [(name, label, proof) for name, label, proof in due
               if proof.version or self._is_remembered(name, proof, call)]
        for start in range(0, len(due), BATCH_LINES):
            some, token = due[start:start + BATCH_LINES], self.tokens.at_most(1, call)
            if not token or call.left() < 4 * seconds:
                return
            lines = [{**proof.line, "ns": name[0], "key": name[2], "level": "session",
                      "timeout": _milliseconds(seconds), "session-token": token[0]}
                     for name, _, proof in some]
            brief = _Call(min(4 * PAUSE_MAX, call.left() / 2), None)
            brief.route, brief.headers = call.route, call.headers
            try:
                answers = _lines_of(self._sender.try_once(_Request(
                    "POST", "/v1/batch", {}, {"Content-Type": "application/x-ndjson"},
                    b"".join(_json(_packed(line)) + b"\n" for line in lines)), brief), len(lines))
            except QuorateError:
                return
            for (name, label, proof), answer in zip(some, answers):
                if proof.is_given_by(answer):
                    self.tokens.replace(token, [answer["session-token"]])
                    self._free(name, label, proof)

    def _is_remembered(self, name: _Name, proof: _Proof, call: _Call) -> bool:
        """Returns whether the write is sure to count only once if it is repeated now. Unlike the
        monotonic clock, the time of day goes on while a machine sleeps."""
        known = self._sender.namespace(name[0], call)
        seconds = min(known.get("idempotency_retention", 0) / 2, REPEAT_SECONDS)
        return known.get("id") == proof.namespace and 0 <= time.time() - proof.began < seconds

    def _free(self, name: _Name, label: Optional[str], proof: _Proof) -> None:
        with self._sender.cluster.lock:
            proofs = self._bound.get(name, {})
            if proofs.get(label) is proof:  # a newer write may have replaced it meanwhile
                del proofs[label]
                self._proof_count -= 1
                if not proofs:
                    del self._bound[name]

    # What answers add

    def learn_from_answer(self, request: _Request, answer: _Answer, call: _Call) -> None:
        receipt, token = answer.receipt, answer.headers.get("session-token")
        if receipt and receipt.asked == "session":
            self.is_passive = False
        if not token or _is_weak_read(request, answer.headers.get("consistency-receipt", "")):
            return
        is_bound = call.is_bound and bool(call.tokens)
        if not is_bound and not self._is_passive_write(request, receipt):
            self.tokens.replace(call.tokens, [token])
            return
        names = request.records() or []
        with self._sender.cluster.lock:
            self._full_tokens.replace(call.tokens if is_bound else [], [token])
            if len(names) == 1 and request.names is None and \
                    (request.is_write or names[0][1] != "timeline"):
                self._bind(names[0], _as_line(request, answer),
                           None if call.is_key_given else call.key, answer.status, receipt, call)
            elif request.is_write or answer.status < 400:
                # What it has seen concerns other names too, or the order of later appends.
                self.tokens.replace([], [token])

    def learn_from_lines(self, lines: List[_Line], answers: List[Dict[str, Any]], sent: List[str],
                         is_bound: bool, call: _Call) -> None:
        """Takes the tokens out of the answers."""
        got = [one.pop("session-token", "") for one in answers]
        found = [(line, one, _receipt(one.get("consistency-receipt")), token)
                 for line, one, token in zip(lines, answers, got)
                 if token and not _is_weak_read(line, one.get("consistency-receipt", ""))]
        if not found:
            return
        got = [token for *_, token in found]
        if any("session-token" in line.members for line in lines):
            sent = []
        if not is_bound and not any(self._is_passive_write(line, receipt)
                                    for line, _, receipt, _ in found):
            self.tokens.replace(sent, got)
            return
        with self._sender.cluster.lock:
            self._full_tokens.replace(sent if is_bound else [], got)
            for line, one, receipt, _ in found:
                members = {name: line.members[name] for name in {"op", "by"} & line.members.keys()}
                if one["status"] == 201 and members["op"] == "append":
                    members["id"] = one["document"]["id"]
                key = None if line.is_key_given else line.members.get("idempotency-key")
                self._bind(line.record(), members, key, one["status"], receipt, call)

    def _is_passive_write(self, part: _Part, receipt: Optional[Receipt]) -> bool:
        return self.is_passive and part.is_write and bool(part.namespace) and \
            receipt is not None and receipt.level is not None and not receipt.stable

    def _bind(self, name: _Name, line: Dict[str, Any], key: Optional[str], status: int,
              receipt: Optional[Receipt], call: _Call) -> None:
        """Notes that only the full tokens cover this answer. `key` is an Idempotency-Key that the
        client has chosen itself. The caller holds the lock."""
        operation, version = line.get("op"), receipt.version if receipt else None
        label: Optional[str] = None
        proof = None
        if operation == "append" and status == 201 and version:
            label = line["id"]
            proof = _Proof({"op": "entry", "id": label, "if-none-match": "*"}, version)
        elif operation == "add" and status == 204:
            if key and receipt and receipt.namespace:
                began = time.time() - call.timeout + (call.end - time.monotonic())
                label, proof = key, _Proof({**line, "idempotency-key": key}, began=began,
                                           namespace=receipt.namespace)
        elif operation in ON_KEYS and name[1] is None and version and status < 500:
            known = self._bound.get(name, {}).get("")
            label, proof = "", _Proof({"op": "get", "if-none-match": "*"},
                                      max(version, known.version if known else ""))
        elif operation in READS or 400 <= status < 500:
            return
        proofs = self._bound.setdefault(name, {})
        self._proof_count += label not in proofs
        proofs[label] = proof
        if self._proof_count > PASSIVE_MAX:
            self.tokens.replace(self._copied, self._full_tokens.texts)
            self._bound, self._proof_count = {}, 0

    # How it begins and ends

    def join(self, namespace: str, parts: Sequence[_Part], call: _Call) -> None:
        """Begins the session if it has no token yet, since only requests with a token get the next
        one."""
        cluster = self._sender.cluster
        if self._loss:
            self._sender.namespace(namespace, call)
            self._report_loss(parts)
        self.activate(parts)
        if self.tokens.texts:
            return
        blank = cluster.blank_token
        if not blank:
            answer = self._ask_for_token(_Request("GET", "/v1/sessions:begin"), call)
            blank = cluster.blank_token = answer.headers.get("session-token") if answer else None
        if blank:
            self.tokens.replace([], [blank])

    def _report_loss(self, parts: Sequence[_Part]) -> None:
        """If the tokens were lost, the first call that relies on them fails."""
        if (loss := self._loss) and any(map(self.is_relied_on_by, parts)):
            self._loss = None
            raise loss

    def _ask_for_token(self, request: _Request, call: _Call) -> Optional[_Answer]:
        """A refusal is left for the call's own request to report."""
        try:
            return self._sender.run(request, call)
        except NotApplied as error:
            if error.status in PASSING:
                raise
            return None

    def note_damaged_token(self) -> None:
        """Makes the first call fail, as if a proxy had refused the user's token."""
        self.was_reset, self._loss = True, _bad_token("It is damaged.")

    def activate(self, parts: Sequence[_Part]) -> None:
        """Notices the first use of level session."""
        for part in parts if self.is_passive else ():
            known = self._sender.cluster.namespaces.get(part.namespace, {})
            if "session" in (*self._levels(part), known.get("read"), known.get("read_else")):
                self.is_passive = False

    def mend(self, request: _Request, error: QuorateError, call: _Call) -> bool:
        """Handles a refusal of the tokens. Returns whether to send the request again at once."""
        refused = call.tokens
        if not call.has_time_after(0):
            return False
        if error.slug == "http-error" and error.status in (400, 431) and len(refused) > 1 and \
                not call.has_shrunk:
            # A server in front of the proxies may have found the header too long.
            self._sender.cluster.header_tokens, call.has_shrunk = 1, True
            return True
        # Without a session_key, anybody can make a token that no clock will ever catch up with.
        is_forged = error.slug in ("clock-skew", "session-unsatisfied") and \
            self._is_users and any(_is_ahead(one, AHEAD_SECONDS) for one in refused)
        if error.slug != "bad-session-token" and not is_forged:
            return False
        self._learn_defaults(request, call)
        if self.end(error, [request], refused):
            if is_forged:
                raise _bad_token("Its time is far in the future.")
            return False
        self.join(request.joins or request.namespace, [], call)
        return True

    def end(self, error: QuorateError, parts: Sequence[_Part], refused: List[str]) -> bool:
        """Drops tokens that the proxies refuse, as they do when their session_key has changed.
        Returns whether the `parts` that rely on the session have to fail. If none of a client's own
        does, the next one that relies on it will fail, once."""
        cluster = self._sender.cluster
        with cluster.lock:
            is_blank = refused == [cluster.blank_token] and not self._bound
            if not set(refused).isdisjoint(self.tokens.texts + self._full_tokens.texts):
                # The other tokens of a user's cookie go too, so that only one call fails.
                self.tokens.replace(self.tokens.texts if self._is_users else
                                    refused + self._copied, [])
                self._full_tokens.texts, self._copied = [], []
                self._bound, self._proof_count = {}, 0
        if cluster.blank_token in refused:
            cluster.blank_token = None
        if is_blank:
            return False
        self.was_reset |= self._is_users
        is_relied_on = any(map(self.is_relied_on_by, parts))
        self._loss = None if is_relied_on else error
        return is_relied_on


def _is_ahead(token: str, seconds: float) -> bool:
    return _time_of_token(token) >> 16 > 1000 * (time.time() + seconds)


def _bad_token(detail: str) -> QuorateError:
    return _error({"type": "bad-session-token", "title": "The session token is not valid",
                   "detail": detail,
                   "do": "Repeat the call to go on in a new session, and keep its token."},
                  400, "not-applied")


def _as_line(request: _Request, answer: _Answer) -> Dict[str, Any]:
    """Returns the members that tell what the request did, as a line of a batch has them."""
    kind = request.path.split("/")[2]
    if request.path.endswith(":add") and kind == "counters":
        return {"op": "add", **json.loads(request.body or b"")}
    if kind == "timelines" and answer.status == 201:
        return {"op": "append", "id": answer.json()["id"]}
    return {"op": request.method.lower() if kind == "kv" or not request.is_write else "other"}


def _is_weak_read(part: _Part, receipt: str) -> bool:
    """Returns whether the session ignores this answer. It would otherwise depend on the one replica
    that gave it, and fail while that is down."""
    if receipt.startswith("level=bounded"):
        return "level" in part.ask and part.ask.get("else") != "session"
    return not part.is_write and receipt.startswith("level=eventual")
