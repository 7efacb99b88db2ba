"""Installs the package outside the checkout, and runs the README's example. Run by `make check-python`."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from server import MAY_HANG, ROOT, until

APPLICATION = """
import pathlib, sys, statuswire
url, token, job_id = sys.argv[1:]
model = lambda: ["All ", "done."]
send = lambda: print(*pathlib.Path(statuswire.__file__).parent.glob("py.typed"))
"""


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_the_readme_runs(server, sw, alice, tmp_path, source):
    (wheel,) = Path(os.environ["WHEEL_DIR"]).glob("statuswire-*.whl")
    url = wheel.as_uri() if source == "wheel" else f"git+{ROOT.as_uri()}#subdirectory=python"
    python = [tmp_path / "venv" / "bin" / "python", "-I"]  # -I ignores PYTHONPATH
    subprocess.run(
        [sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", tmp_path / "venv"], check=True
    )
    install = [
        "-m",
        "pip",
        "install",
        "--no-index",
        "--no-build-isolation",
        "--no-cache-dir",
        f"statuswire[jwt] @ {url}",
    ]
    subprocess.run(python + install, cwd=tmp_path, check=True)

    example = re.search("```python\n(.*?)```", (ROOT / "python" / "README.md").read_text(), re.DOTALL)[1]
    sw.put_conversation("c1", owner="alice")
    command = [*python, "-c", APPLICATION + example, server.url, server.token, source]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as job:
        try:
            until(lambda: sw.list_runs("c1", states=["waiting"]).runs or job.poll() is not None)
            (question,) = sw.get_run("c1", source).questions
            alice.answer_run("c1", source, question=question, value="yes")
            printed, _ = job.communicate(timeout=MAY_HANG)
        finally:
            job.kill()
    run = sw.get_run("c1", source)
    assert (job.returncode, run.state, run.parts) == (0, "completed", {"answer": "All done."})
    assert printed.startswith(str(tmp_path / "venv"))
