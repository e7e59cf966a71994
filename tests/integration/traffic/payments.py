"""Payments into ledgers, and what a test reads of them."""
import json
import uuid
from typing import Any

from client import Client

LONG = "x" * 300  # A page is full after three such entries.


def book(name: str, by: int, namespace: str = "bank", **members: Any) -> dict[str, Any]:
    return {"op": "book", "ns": namespace, "key": name, "by": by, **members}


def transact(client: Client, lines: list[dict[str, Any]], payment: str = "",
             headers: dict[str, str] | None = None) -> Any:
    """Each call has a new Idempotency-Key."""
    return client.request("POST", "/v1/batch?atomic=1" + (payment and f"&id={payment}"),
                          json.dumps(lines), {"Content-Type": "application/json", **(headers or {}),
                                              "Idempotency-Key": uuid.uuid4().hex})


def pay(client: Client, numbers: range, namespace: str = "bank", prefix: str = "") -> list[int]:
    """Ada pays Bob each number, under an id of its own. Returns those that were not paid before."""
    made = []
    for number in numbers:
        answer = transact(client, [book(f"{prefix}ada", -number, namespace, value=LONG),
                                   book(f"{prefix}bob", number, namespace)], f"p{number}")
        assert answer.status == 200, answer
        made += [number] * (b"idempotent-replayed" not in answer.body)
    return made


def read_entries(client: Client, name: str, namespace: str = "bank") -> list[dict[str, Any]]:
    answer = client.request("GET", f"/v1/ledgers/{namespace}/{name}?limit=1000")
    assert answer.status == 404 or not answer.json["more"], answer
    return list(answer.json["entries"]) if answer.status == 200 else []


def read_amounts(client: Client, name: str, namespace: str = "bank") -> list[int]:
    return [entry["by"] for entry in read_entries(client, name, namespace)]
