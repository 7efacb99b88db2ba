"""Reads test/queue/model-streams.json, and checks job.stream against it."""

import json

from server import ROOT

TABLE = json.loads((ROOT / "test" / "queue" / "model-streams.json").read_text())
FORMATS = TABLE["formats"]


def filled(value, values):
    if isinstance(value, dict):
        return {name: filled(content, values) for name, content in value.items()}
    if isinstance(value, list):
        return [filled(content, values) for content in value]
    return values.get(value, value)


def requests_of(format, stream):
    """Returns the items of each request, or None if the format lacks a step or a reason."""
    steps, reasons = FORMATS[format]["steps"], FORMATS[format]["reasons"]
    requests = [[]]
    block = 0
    for step in stream:
        name, _, given = step.partition(" ")
        argument = reasons.get(given[1:]) if given.startswith("$") else given
        if name == "request":
            requests.append([])
            block = 0
            continue
        if name not in steps or argument is None:
            return None
        for item in steps[name]:
            values = {"$": argument, "$reply": f"r{len(requests)}", "$block": block, "m$block": f"m{block}"}
            if item == "next block":
                block += 1
            else:
                requests[-1].append(filled(item, values))
    return requests


def cases_of(format):
    endings = [
        {"name": reason, "stream": ["begin", "text a", "text b", f"end {reason}"], "text": "ab", "outcome": outcome}
        for outcome, reasons in FORMATS[format]["endings"].items()
        for reason in reasons
    ]
    for case in [*endings, *TABLE["cases"]]:
        if case.get("notFor") != format and (requests := requests_of(format, case["stream"])):
            yield {**case, "requests": requests}


def outcome_of(run):
    parts = dict(run.parts)
    text, stop = parts.pop("answer", ""), parts.pop("answer.stopped_early", "whole")
    assert parts == {}
    return {"text": text, "outcome": stop.partition(":")[0] if run.state == "completed" else run.state}


def readers_of(case, source_of):
    """Yields the ways in which work can read the requests of a case."""
    options = {"require_end": case["requireEnd"]} if "requireEnd" in case else {}
    requests = case["requests"]
    yield lambda job: [job.stream(source_of(items), **options) for items in requests]
    if len(requests) > 1:
        yield lambda job: [job.stream((item for items in requests for item in source_of(items)), **options)]


def check_table(sw, c, format, source_of, sdk=None):
    wrong = []
    for number, case in enumerate(cases_of(format)):
        expected = {"text": case["text"], "outcome": "failed" if case["outcome"] == "cut" else case["outcome"]}
        expected |= case.get("python", {}).get(f"{format}, {sdk}", {})
        for way, read in enumerate(readers_of(case, source_of)):
            id = f"{number}-{way}"
            code = None
            try:
                sw.job(c, id, read, on_error=str)
            except Exception as error:
                code = getattr(error, "code", None)
            run = sw.get_run(c, id)
            actual = outcome_of(run)
            # An SDK may raise its own error, and before it has yielded the text that came with it.
            if sdk and actual["outcome"] == "failed" and expected["text"].startswith(actual["text"]):
                actual["text"] = expected["text"]
            if actual != expected:
                wrong.append(f"{case['name']}: {actual}, not {expected}; {run.error}")
            elif run.state == "completed":
                assert "".join(run.result).replace("\n", "") == expected["text"].replace("\n", ""), case["name"]
            elif not sdk:
                assert code == f"stream_{case['outcome']}", case["name"]
    assert not wrong, "\n".join(wrong)
