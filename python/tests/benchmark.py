"""One asyncio process streams many runs, each in a conversation of its own. Run it with `make bench-python`.

A second process follows some of the conversations, and measures the time from when a token was due
until a subscriber has it.
"""

import argparse
import asyncio
import multiprocessing
import statistics
import tempfile
import time

from server import Server

from statuswire import AsyncClient, sign_token

WATCHED = 10


def watch(url, token, conversations, pipe):
    async def read(statuses):
        async for status in statuses:
            if status.metadata.get("run_event") == "ended":
                return
            if status.part:
                lags.extend((float(due), time.monotonic() - float(due)) for due in status.text.split())

    async def main():
        async with AsyncClient(url, token) as sw:
            subscriptions = [await sw.follow(conversation) for conversation in conversations]
            pipe.send("ready")
            await asyncio.gather(*map(read, subscriptions))

    lags = []
    asyncio.run(main())
    pipe.send([lag for _, lag in sorted(lags)])


async def stream(run, start, options, costs):
    tokens = []
    async with run:
        for n in range(options.rate * options.seconds):
            due = start + n / options.rate
            await asyncio.sleep(due - time.monotonic())
            tokens.append(token := f"{due:.4f} ")
            before = time.perf_counter()
            await run.write(token)
            costs.append(time.perf_counter() - before)
    return "".join(tokens)


def summary(values, scale, unit):
    cuts = statistics.quantiles(values, n=100)
    return (
        f"mean {statistics.fmean(values) * scale:.1f}, median {cuts[49] * scale:.1f}, p99 {cuts[98] * scale:.1f} {unit}"
    )


async def measure(server, options):
    async with AsyncClient(server.url, server.token) as sw:
        conversations = [(await sw.put_conversation(f"c{n}", owner="alice")).id for n in range(options.runs)]
        pipe, other_end = multiprocessing.Pipe()
        watched = conversations[:: max(1, options.runs // WATCHED)]
        args = (server.url, sign_token(secret=server.secret, user="alice"), watched, other_end)
        multiprocessing.get_context("spawn").Process(target=watch, args=args, daemon=True).start()
        other_end.close()
        pipe.recv()
        runs = [await sw.run(conversation) for conversation in conversations]
        costs, start, cpu = [], time.monotonic(), time.process_time()
        # The runs begin over one second, and their tokens are spread evenly.
        starts = [start + n / len(runs) * (1 + 1 / options.rate) for n in range(len(runs))]
        texts = await asyncio.gather(*(stream(*pair, options, costs) for pair in zip(runs, starts, strict=True)))
        cpu = (time.process_time() - cpu) / options.seconds
        for run, text in zip(runs, texts, strict=True):
            assert (await sw.get_run(run.conversation, run.id)).parts["answer"] == text
    lags = pipe.recv()
    assert len(lags) == len(watched) * options.rate * options.seconds
    print(f"{len(runs)} runs at {options.rate} tokens a second: all {len(costs):,} tokens stored")
    print(f"write:             {summary(costs, 1e6, 'µs')}")
    print(f"lag, first third:  {summary(lags[: len(lags) // 3], 1e3, 'ms')}")
    print(f"lag, last third:   {summary(lags[-len(lags) // 3 :], 1e3, 'ms')}")
    print(f"CPU of the worker: {cpu:.0%} of a core, with the benchmark's own timers")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("runs", 200), ("rate", 50), ("seconds", 30)):
        parser.add_argument(f"--{name}", type=int, default=default)
    with tempfile.TemporaryDirectory() as directory, Server(directory) as server:
        asyncio.run(measure(server, parser.parse_args()))
