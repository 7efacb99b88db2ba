"""The importer's database. Rows are staged first, and become contacts in one transaction."""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager

SCHEMA = """
create table if not exists staged (job, line, name, email, region, primary key (job, line));
create table if not exists contacts (job, name, email, region);
"""


@contextmanager
def transaction() -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(os.environ.get("DATABASE", "contacts.db"), timeout=60)) as db:
        db.executescript(SCHEMA)
        with db:
            yield db


def stage(job: str, rows: list[tuple[str, str]]) -> None:
    with transaction() as db:
        db.executemany("insert into staged values (?, ?, ?, ?, null)", [(job, n, *row) for n, row in enumerate(rows)])


def share_of(job: str, part: int, parts: int) -> list[tuple[int, str]]:
    """Returns the line and the address of each row that one step handles."""
    with transaction() as db:
        return db.execute(
            "select line, email from staged where job = ? and line % ? = ?", (job, parts, part)
        ).fetchall()


def set_regions(job: str, regions: dict[int, str]) -> None:
    with transaction() as db:
        changes = [(region, job, line) for line, region in regions.items()]
        db.executemany("update staged set region = ? where job = ? and line = ?", changes)


def is_prepared(job: str) -> bool:
    with transaction() as db:
        return not db.execute("select 1 from staged where job = ? and region is null", (job,)).fetchone()


def commit(job: str) -> None:
    """Moves the staged rows, so a second call changes nothing."""
    with transaction() as db:
        db.execute("insert into contacts select job, name, email, region from staged where job = ?", (job,))
        db.execute("delete from staged where job = ?", (job,))


def discard(job: str) -> None:
    with transaction() as db:
        db.execute("delete from staged where job = ?", (job,))


def count_contacts() -> int:
    with transaction() as db:
        return int(db.execute("select count(*) from contacts").fetchone()[0])
