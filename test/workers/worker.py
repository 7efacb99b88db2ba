"""Drives Client, or with --async AsyncClient, for TestWorkerScenarios.

../e2e/worker_drivers_test.go describes the commands.
"""

import asyncio
import json
import os
import queue
import sys
import threading
import time
import traceback
from contextlib import contextmanager

from statuswire import AsyncClient, Client, RunCancelledError, RunDoneError


def reply(command, **fields):
    os.write(sys.stdout.fileno(), json.dumps({"worker": command["worker"], **fields}).encode() + b"\n")


@contextmanager
def reporting_outcome(start):
    try:
        yield
    except RunCancelledError:
        reply(start, error="cancelled")
    except RunDoneError:
        reply(start, error="done")
    except BaseException as error:
        traceback.print_exc()
        reply(start, error=getattr(error, "code", str(error)) or repr(error))
    else:
        reply(start)


def connect(client_class, start):
    options = {"buffer_size": start["buffer"]} if "buffer" in start else {}
    return client_class(start["url"], start["token"], **options)


def open_run(client, start):
    options = {name: start[name] for name in ("attempt", "resume", "if_exists", "timeout") if name in start}
    return client.run("c1", id=start["run"], **options)


def perform(run, command, wait):
    match command["op"]:
        case "write":
            return run.write(command["text"])
        case "flush":
            return run.flush()
        case "publish":
            return run.publish("progress", command["text"])
        case "ask":
            return run.ask(command["text"], options=["yes", "no"])
        case "wait" | "cleanup":
            return wait(run)
        case "commit":
            return run.point_of_no_return()
    raise RuntimeError("job_failed")


@contextmanager
def failing_after(command):
    if command["op"] != "cleanup":
        yield
        return
    reply(command, value="")
    try:
        yield
    finally:
        raise RuntimeError("job_failed")


def check_forever(run):
    while True:
        run.check()
        time.sleep(0.01)


def work(start, commands):
    with reporting_outcome(start), connect(Client, start) as client, open_run(client, start) as run:
        reply(start, value=str(run.attempt))
        while (command := commands.get())["op"] != "end":
            if command["op"] == "resumed":
                reply(command, value=json.dumps(run.resumed))
                continue
            if command["op"] == "release":
                run.release()
                break
            with failing_after(command):
                value = perform(run, command, check_forever)
            reply(command, value=value if command["op"] == "ask" else "")


async def work_async(start, commands):
    with reporting_outcome(start):
        async with connect(AsyncClient, start) as client, open_run(client, start) as run:
            reply(start, value=str(run.attempt))
            while (command := await commands.get())["op"] != "end":
                if command["op"] == "resumed":
                    reply(command, value=json.dumps(run.resumed))
                    continue
                if command["op"] == "release":
                    await run.release()
                    break
                with failing_after(command):
                    value = await perform(run, command, lambda _: asyncio.Event().wait())
                reply(command, value=value if command["op"] == "ask" else "")


async def main():
    queues, tasks = {}, []
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        command = json.loads(line)
        worker = command["worker"]
        if command["op"] != "start":
            queues[worker].put_nowait(command)
        elif "--async" in sys.argv:
            queues[worker] = asyncio.Queue()
            tasks.append(asyncio.create_task(work_async(command, queues[worker])))
        else:
            queues[worker] = queue.Queue()
            threading.Thread(target=work, args=(command, queues[worker]), daemon=True).start()
    os._exit(0)  # the test and its server are gone, so open runs cannot be ended


asyncio.run(main())
