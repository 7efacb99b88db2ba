"""The importer's pages and its webhook."""

import os
from pathlib import Path

import database
from contacts import read_contacts
from flask import Flask, abort, redirect, render_template, request, url_for
from flask.typing import ResponseReturnValue
from tasks import CONVERSATION, USERS, enqueue, finish

from statuswire import StatuswireError, sign_token, verify_webhook

app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 1 << 20
app.jinja_env.globals.update(server=os.environ["STATUSWIRE_URL"], conversation=CONVERSATION, users=USERS)
TOKEN_SECRET = Path(os.environ["TOKEN_SECRET_FILE"]).read_bytes()


@app.before_request
def check_user() -> None:
    """Stands in for your login: here, the path names the user."""
    if (request.view_args or {}).get("user", USERS[0]) not in USERS:
        abort(404)


@app.errorhandler(StatuswireError)
def show_error(error: StatuswireError) -> ResponseReturnValue:
    return str(error), error.status_code or 503, {"Content-Type": "text/plain; charset=utf-8"}


@app.get("/", defaults={"user": USERS[0]})
@app.get("/as/<user>")
def home(user: str) -> str:
    return render_template("home.html", user=user, contacts=database.count_contacts())


@app.get("/as/<user>/token")
def token(user: str) -> ResponseReturnValue:
    return sign_token(secret=TOKEN_SECRET, user=user), {"Content-Type": "text/plain", "Cache-Control": "no-store"}


@app.post("/as/<user>/jobs")
def upload(user: str) -> ResponseReturnValue:
    file = request.files["file"]
    try:
        rows = read_contacts(file.read())
    except ValueError as error:
        abort(400, str(error))
    return redirect(url_for("show", user=user, job=enqueue(user, f"Import {file.filename}", rows)), 303)


@app.get("/as/<user>/jobs/<job>")
def show(user: str, job: str) -> str:
    return render_template("job.html", user=user, job=job)


@app.post("/webhook")
def webhook() -> ResponseReturnValue:
    event = verify_webhook(secret=os.environ["WEBHOOK_SECRET"], headers=request.headers, body=request.get_data())
    if event.conversation != CONVERSATION or event.parent:
        pass
    elif event.type in ("run.answered", "run.question_expired"):
        finish.delay(event.run)
    elif event.state == "cancelled":
        database.discard(event.run)
    return "", 204
