"""A signed session cookie. There are no passwords: put your own login here."""

import hmac
from typing import Annotated

from fastapi import APIRouter, Body, Cookie, Depends, HTTPException, Response
from store import SESSION_SECRET

TEAM = ["alice", "bob"]

router = APIRouter()


def cookie_of(user: str) -> str:
    return f"{user}.{hmac.digest(SESSION_SECRET, user.encode(), 'sha256').hex()}"


async def find_user(session: Annotated[str, Cookie()] = "") -> str | None:
    return next((user for user in TEAM if hmac.compare_digest(cookie_of(user).encode(), session.encode())), None)


Visitor = Annotated[str | None, Depends(find_user)]


async def require_user(user: Visitor) -> str:
    if user is None:
        raise HTTPException(401, "Sign in first.")
    return user


User = Annotated[str, Depends(require_user)]


@router.post("/api/session", status_code=204)
async def log_in(user: Annotated[str, Body(embed=True)], response: Response) -> None:
    if user not in TEAM:
        raise HTTPException(403, "There is no such user.")
    response.set_cookie("session", cookie_of(user), httponly=True, samesite="strict")


@router.delete("/api/session", status_code=204)
async def log_out(response: Response) -> None:
    response.delete_cookie("session")
