"""What the application keeps permanently: transcripts and refunds. Files stand in for its database."""

import json
import os
import secrets
from pathlib import Path
from typing import Any

Json = dict[str, Any]

DATA = Path(os.environ.get("DATA", "data"))
DATA.mkdir(mode=0o700, parents=True, exist_ok=True)
(DATA / "cases").mkdir(exist_ok=True)
if not (DATA / "session.secret").exists():
    (DATA / "session.secret").write_bytes(secrets.token_bytes(32))
SESSION_SECRET = (DATA / "session.secret").read_bytes()


def load_case(id: str) -> list[Json] | None:
    file = DATA / "cases" / f"{id}.json"
    return list(json.loads(file.read_bytes())) if file.exists() else None


def save_case(id: str, messages: list[Json]) -> None:
    new = DATA / "cases" / f"{id}.new"
    new.write_text(json.dumps(messages))
    new.replace(new.with_suffix(".json"))


def record_refund(refund: Json) -> None:
    with (DATA / "refunds.jsonl").open("a") as file:
        print(json.dumps(refund), file=file)
