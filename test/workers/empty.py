"""python empty.py --sync|--async job|run ID...

Does empty jobs for TestEmptyJobNeedsNoMoreRequestsThanRun.
"""

import asyncio
import sys

from statuswire import AsyncClient, Client

mode, call, *ids = sys.argv[1:]


def work():
    with Client() as sw:
        for id in ids:
            if call == "job":
                sw.job("c1", id, lambda job: None)
            else:
                with sw.run("c1", id=id, attempt="next"):
                    pass


async def nothing(job):
    pass


async def work_async():
    async with AsyncClient() as sw:
        for id in ids:
            if call == "job":
                await sw.job("c1", id, nothing)
            else:
                async with sw.run("c1", id=id, attempt="next"):
                    pass


if mode == "--sync":
    work()
else:
    asyncio.run(work_async())
