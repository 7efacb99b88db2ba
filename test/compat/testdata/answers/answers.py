"""Writes concurrent answers, and checks their text."""

import time

from statuswire import Client

TEXT = "aé😀\nz"

with Client() as client:
    runs = [client.run("c1") for _ in range(8)]
    for token in TEXT:
        for run in runs:
            run.write(token)
        time.sleep(0.04)  # one delta for each token
    for run in runs:
        assert run.end() == "completed"
        assert run.get().parts["answer"] == TEXT
