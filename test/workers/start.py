"""python start.py --sync|--async CALL PARENT FIELDS

Sends one start for TestEveryStartFieldReachesTheWire. Each field is passed as the option of the same name.
"""

import asyncio
import json
import sys

from statuswire import AsyncClient, Client

mode, call, parent, fields = sys.argv[1:]
options = json.loads(fields)
options["id"] = options.pop("run")


def start():
    sw = Client()
    if call == "queue":
        sw.queue_run("c1", **options)
    elif call == "run":
        sw.run("c1", **options).end()
    else:
        with sw.run("c1", id=parent) as job:
            job.step(**options).end()


async def start_async():
    sw = AsyncClient()
    if call == "queue":
        await sw.queue_run("c1", **options)
    elif call == "run":
        await (await sw.run("c1", **options)).end()
    else:
        async with sw.run("c1", id=parent) as job:
            await (await job.step(**options)).end()


if mode == "--sync":
    start()
else:
    asyncio.run(start_async())
