"""Reads every streaming route with the line reader of requests."""

import json
import sys

import requests

url, service_token, user_token = sys.argv[1:]
CONVERSATION = "/v1/conversations/python"
# The last ones grow the most when they are escaped.
TEXTS = ["a", "✅ Done", "a\u2028b\u2029c\x85d\ne\x0cf", "✅" * 1000] + ["\x85" * 32000] * 8


def lines(path):
    response = requests.get(url + path, headers={"Authorization": f"Bearer {user_token}"}, stream=True, timeout=120)
    response.raise_for_status()
    return response.iter_lines(decode_unicode=True)


def events(path):
    return (json.loads(line[5:]) for line in lines(path) if line.startswith("data:"))


def post(text):
    body = json.dumps({"category": "tool", "text": text}, ensure_ascii=False).encode()
    headers = {"Authorization": f"Bearer {service_token}"}
    requests.post(f"{url}{CONVERSATION}/statuses", data=body, headers=headers, timeout=120).raise_for_status()


live, latest = events(f"{CONVERSATION}/events"), events("/v1/latest")
for text in TEXTS:
    post(text)
    assert next(live)["text"] == text
    if text != TEXTS[-1]:
        assert next(e["status"]["text"] for e in latest if e["type"] == "status") == text

replay = events(f"{CONVERSATION}/events?last_event_id=0")
assert [next(replay)["text"] for _ in TEXTS] == TEXTS
assert next(events(f"{CONVERSATION}/events?snapshot=true"))["text"] == TEXTS[-1]
assert [e["type"] for e in events("/v1/latest?follow=false")] == ["status", "ready"]
*stored, end = lines(f"{CONVERSATION}/history")
assert [json.loads(line)["status"]["text"] for line in stored] == TEXTS
assert end.startswith('{"end"')
