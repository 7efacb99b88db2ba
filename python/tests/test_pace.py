import json

import pytest

from statuswire import Client, RunEndedError


@pytest.mark.parametrize(("options", "slots"), [({}, 6), ({"flush_interval": 0.04}, 1)])
def test_a_busy_server_spreads_the_runs_unless_the_interval_is_set(server, proxy, c, options, slots):
    def intercept(request):
        if request.path.endswith("/statuses"):
            return 200, json.dumps({"seq": 1, "epoch": "e", "duplicate": False, "flush_ms": 120}).encode()
        return None

    def window_ends():
        return {round(sw._core.pace.window_end(100.001, slot), 3) for slot in range(60)}

    # The proxy acknowledges a delta that the server never gets, so the run cannot complete.
    lacks_text = pytest.raises(RunEndedError, match="1 of 2 have arrived")
    with Client(proxy.url, server.token, **options) as sw, lacks_text, sw.run(c) as run:
        for handler, expected in [(intercept, slots), (lambda _: None, 1)]:
            proxy.intercept = handler
            run.write("a")
            run.flush()
            assert len(window_ends()) == expected
