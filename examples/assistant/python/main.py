"""The application's routes, with FastAPI. Every user is on one support team, and sees all of its cases."""

import asyncio
import os
import pathlib
import socket
from contextlib import suppress
from typing import Annotated, Literal

import uvicorn
from fastapi import BackgroundTasks, FastAPI, HTTPException, Path, Request
from fastapi.responses import PlainTextResponse
from fastapi.staticfiles import StaticFiles
from login import TEAM, User, Visitor, router
from pydantic import BaseModel, Field
from store import Json, load_case, save_case
from ui_messages import answer

from statuswire import (
    AsyncClient,
    AsyncRun,
    AsyncTurn,
    ConflictError,
    RunDoneError,
    RunStoppedError,
    sign_token,
    with_answer,
    with_request,
)

TIMEOUT = "10s"  # after which pages learn that this process has died

CaseId = Annotated[str, Path(pattern="^case-[0-9a-z]{1,32}$")]

sw = AsyncClient()
app = FastAPI()
app.include_router(router)


class Message(BaseModel):
    id: str
    role: Literal["user", "assistant"]
    parts: list[Json]
    metadata: Json | None = None


class ChatRequest(BaseModel):
    run_id: str | None = Field(None, alias="runId")
    after: str | None
    messages: list[Message] = Field(min_length=1)


@app.get("/api/session")
async def session(user: Visitor) -> Json:
    return {"team": TEAM, "servers": sw.url.replace("http", "ws", 1), **({"user": user} if user else {})}


@app.get("/api/token", response_class=PlainTextResponse)
async def token(user: User) -> str:
    return sign_token(secret=os.environ["STATUSWIRE_SECRET"], user=user)


@app.get("/api/cases/{id}")
async def transcript(id: CaseId, _: User) -> list[Json]:
    return load_case(id) or []


@app.post("/api/cases/{id}/messages", status_code=202)
async def send(id: CaseId, request: ChatRequest, user: User, tasks: BackgroundTasks) -> None:
    if request.messages[-1].role == "user":
        request.messages[-1].metadata = {"author": user}
    if load_case(id) is None:
        title = next((str(part["text"])[:60] for part in request.messages[0].parts if part.get("text")), "New case")
        await sw.put_conversation(id, owner=user, members=[name for name in TEAM if name != user], title=title)
        save_case(id, load_case(id) or [])
    with suppress(RunDoneError):  # the request is a repeat
        turn = await sw.chat(id, request, timeout=TIMEOUT)
        tasks.add_task(stream_answer, turn, request)


async def stream_answer(turn: AsyncTurn, request: ChatRequest) -> None:
    id = turn.conversation
    with suppress(RunStoppedError):
        async with turn:
            messages = with_request(load_case(id) or [], request)
            save_case(id, messages)
            try:
                async for chunk in answer(messages):
                    await turn.write(chunk)
            finally:
                save_case(id, with_answer(load_case(id) or [], messages, incomplete=turn.incomplete))


@app.post("/api/cases/{id}/export", status_code=202)
async def export(id: CaseId, _: User, tasks: BackgroundTasks) -> None:
    tasks.add_task(export_orders, await sw.run(id, title="Export orders", exclusive="job", timeout=TIMEOUT))


async def export_orders(run: AsyncRun) -> None:
    pages = int(os.environ.get("EXPORT_PAGES", 24))
    with suppress(RunStoppedError):
        async with run:
            for page in range(1, pages + 1):
                await run.publish(
                    "progress", f"Exporting page {page} of {pages}", metadata={"step": page, "total_steps": pages}
                )
                await asyncio.sleep(0.5)
            await run.publish("info", f"Exported {pages * 50} orders")


@app.exception_handler(ConflictError)
async def show_conflict(_: Request, error: ConflictError) -> PlainTextResponse:
    return PlainTextResponse(str(error), 409)


@app.exception_handler(HTTPException)
async def show_error(_: Request, error: HTTPException) -> PlainTextResponse:
    return PlainTextResponse(error.detail, error.status_code)


app.mount("/", StaticFiles(directory=pathlib.Path(__file__).parent.parent / "dist", html=True))

if __name__ == "__main__":
    port = int(os.environ.get("PORT", 3000))
    with socket.create_server(("127.0.0.1", port)) as listener, suppress(KeyboardInterrupt):
        print(f"Open http://127.0.0.1:{port}/", flush=True)
        uvicorn.Server(uvicorn.Config(app, log_level="warning", timeout_graceful_shutdown=2)).run([listener])
