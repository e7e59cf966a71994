"""A profile that its user never sees out of date, and a rate limit, on any number of servers."""
import math
import os

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from quorate import AsyncQuorate, ConditionFailed, NotFound

LOGINS, WINDOW = 5, os.environ.get("LOGIN_WINDOW", "1m")
near, *far = os.environ.get("QUORATE_URL", "http://127.0.0.1:8080").split(",")
q = AsyncQuorate(near, fallback=far)


async def write_profile(request: Request) -> Response:
    user, response = q.session(request.cookies.get("q")), Response(status_code=204)
    await user.put("social", f"profile/{request.path_params['name']}", await request.body(),
                   level="session")
    response.set_cookie("q", user.token, httponly=True)
    return response


async def read_profile(request: Request) -> Response:
    user = q.session(request.cookies.get("q"))
    try:
        found = await user.get("social", f"profile/{request.path_params['name']}", level="session")
    except NotFound:
        return Response(status_code=404)
    return PlainTextResponse(found.value)


async def log_in(request: Request) -> Response:
    try:
        count = await q.add("bank", f"logins/{request.path_params['name']}", max=LOGINS, ttl=WINDOW)
    except ConditionFailed as error:
        return Response(status_code=429, headers={"Retry-After": str(math.ceil(error.ttl or 1))})
    return PlainTextResponse(f"attempt {count} of {LOGINS}\n")


app = Starlette(routes=[Route("/profile/{name}", write_profile, methods=["PUT"]),
                        Route("/profile/{name}", read_profile),
                        Route("/login/{name}", log_in, methods=["POST"])])
