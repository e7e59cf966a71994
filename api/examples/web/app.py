"""A profile whose user sees their own changes, and a rate limit, on any number of servers."""
import math
import os
from typing import Optional

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from quorate import AsyncQuorate, ConditionFailed, NotApplied, NotFound

LOGINS, WINDOW = 5, os.environ.get("LOGIN_WINDOW", "1m")
near, *far = os.environ.get("QUORATE_URL", "http://127.0.0.1:8080").split(",")
q = AsyncQuorate(near, fallback=far)


async def write_profile(request: Request) -> Response:
    user, response = q.session(request.cookies.get("q")), Response(status_code=204)
    key, text = f"profile/{request.path_params['name']}", await request.body()
    try:
        await user.put("social", key, text, level="session")
    except NotApplied as error:
        if error.slug != "bad-session-token":
            raise
        await user.put("social", key, text, level="session")  # This begins a new session.
    response.set_cookie("q", user.token, httponly=True)
    return response


async def show_profile(name: str, token: Optional[str]) -> Response:
    try:
        found = await q.session(token).get("social", f"profile/{name}", level="session")
    except NotFound:
        return Response(status_code=404)
    return PlainTextResponse(found.value)


async def read_profile(request: Request) -> Response:
    try:
        return await show_profile(request.path_params["name"], request.cookies.get("q"))
    except NotApplied as error:
        if error.slug not in ("session-unsatisfied", "bad-session-token"):
            raise
    # The cookie is damaged, or needs a machine that is gone, so a new session begins.
    response = await show_profile(request.path_params["name"], None)
    response.delete_cookie("q")
    return response


async def log_in(request: Request) -> Response:
    try:
        count = await q.add("bank", f"logins/{request.path_params['name']}", max=LOGINS, ttl=WINDOW)
    except ConditionFailed as error:
        return Response(status_code=429, headers={"Retry-After": str(math.ceil(error.ttl or 1))})
    return PlainTextResponse(f"attempt {count} of {LOGINS}\n")


app = Starlette(routes=[Route("/profile/{name}", write_profile, methods=["PUT"]),
                        Route("/profile/{name}", read_profile),
                        Route("/login/{name}", log_in, methods=["POST"])])
