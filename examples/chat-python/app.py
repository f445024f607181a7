"""A chat back-end with the messaging node inside it.  README.md lists the routes."""
import asyncio
import contextlib
import hashlib
import hmac
import json
import os
import re
import secrets
import sys
from collections.abc import AsyncIterator
from typing import Annotated

import uvicorn
import wkim
from fastapi import Depends, FastAPI, Header, HTTPException, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

BOT = "bot"
SALT_BYTES = 16
SECRET = os.environ.get("CHAT_SECRET", "").encode()
if not SECRET:
    sys.exit("Set CHAT_SECRET to a long random value, the same on every node.")

Uid = Annotated[str, Field(pattern=r"^[a-z0-9_]{1,32}$")]


class Credentials(BaseModel):
    uid: Uid
    password: str = Field(min_length=1, max_length=1024)


class Profile(BaseModel):
    name: str = Field(min_length=1, max_length=200)


class SignUp(Credentials, Profile):
    pass


class Group(BaseModel):
    members: list[Uid] = Field(max_length=10000)


class Channel(BaseModel):
    channel_id: str = Field(min_length=1)
    channel_type: int = Field(ge=1, le=2)


class Conversation(BaseModel):
    channel_id: str
    channel_type: int
    unread: int
    preview: str


class Question(BaseModel):
    text: str = Field(min_length=1, max_length=4000)


def token_for(uid: str) -> str:
    return f"{uid}.{hmac.new(SECRET, uid.encode(), 'sha256').hexdigest()}"


def is_token_of(uid: str, token: str) -> bool:
    return (uid + token).isascii() and hmac.compare_digest(token, token_for(uid))


async def hash_password(password: str, salt: bytes) -> bytes:
    return salt + await asyncio.to_thread(hashlib.scrypt, password.encode(), salt=salt, n=2**14, r=8, p=5)


async def current_user(authorization: Annotated[str, Header()] = "") -> str:
    token = authorization.removeprefix("Bearer ")
    uid = token.partition(".")[0]
    if not is_token_of(uid, token):
        raise HTTPException(401, "sign in first")
    return uid


async def require_admin(authorization: Annotated[str, Header()] = "") -> None:
    if not hmac.compare_digest(authorization.encode("latin-1"), b"Bearer " + SECRET):
        raise HTTPException(401, "this route needs CHAT_SECRET as its bearer token")


async def push(offline: wkim.Offline) -> None:
    """Call APNs or FCM here.  If this raises, the node calls it again later."""
    message = offline.message
    for uid in offline.uids:
        notification = {"uid": uid, "from_uid": message.from_uid, "client_msg_no": message.client_msg_no,
                        "preview": message.text[:200]}
        print("push " + json.dumps(notification), flush=True)


# on_login checks this application's tokens, in place of those that the node would store.
node = wkim.Service(os.environ.get("CHAT_CONFIG", "wk.yaml"), {"tokenAuthOn": False}, on_offline=push,
                    on_login=lambda offer: is_token_of(offer.uid, offer.token))


@contextlib.asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with node:
        yield


app = FastAPI(title="Chat", lifespan=lifespan)
User = Annotated[str, Depends(current_user)]


@app.exception_handler(wkim.Error)
async def node_error(_: Request, error: wkim.Error) -> JSONResponse:
    statuses: dict[int, int] = {wkim.ErrorCode.EINVAL: 400, wkim.ErrorCode.ETOOBIG: 400, wkim.ErrorCode.EDENIED: 403,
                                wkim.ErrorCode.ENOTFOUND: 404}
    refused = error.outcome() == wkim.Outcome.REFUSED
    return JSONResponse({"detail": error.text}, statuses.get(error.code, 500) if refused else 503)


@app.post("/signup")
async def sign_up(form: SignUp) -> dict[str, str]:
    if form.uid == BOT or "____" in form.uid:  # the node's own names have four underscores
        raise HTTPException(409, "this uid is reserved")
    account = await hash_password(form.password, secrets.token_bytes(SALT_BYTES))
    try:
        await node.store.compare_and_swap(form.uid, "account", 0, account)  # version 0: only if there is none
    except wkim.Conflict:
        raise HTTPException(409, "this uid is taken") from None
    await set_profile(form.uid, Profile(name=form.name))
    return {"token": token_for(form.uid)}


@app.post("/signin")
async def sign_in(form: Credentials) -> dict[str, str]:
    record = await node.store.get(form.uid, "account")
    account = record.value if record else b""
    if not hmac.compare_digest(account, await hash_password(form.password, account[:SALT_BYTES])):
        raise HTTPException(401, "wrong uid or password")
    return {"token": token_for(form.uid)}


@app.get("/profiles/{uid}")
async def get_profile(_: User, uid: str) -> Profile:
    record = await node.store.get(uid, "profile")
    if record is None:
        raise HTTPException(404, "no such user")
    return Profile.model_validate_json(record.value)


@app.put("/profile")
async def set_profile(user: User, profile: Profile) -> Profile:
    await node.store.put(user, "profile", profile.model_dump_json())
    return profile


@app.post("/groups")
async def create_group(user: User, group: Group) -> dict[str, str]:
    group_id = secrets.token_hex(12)
    await node.channel_set(group_id)
    await node.members_change(group_id, wkim.ListOp.ADD, [user, *group.members])
    return {"id": group_id}


@app.get("/conversations")
async def conversations(user: User) -> list[Conversation]:
    return [Conversation(channel_id=chat.channel_id, channel_type=chat.channel_type, unread=chat.unread,
                         preview=(last.stream_text or last.text) if (last := chat.last_message) else "")
            for chat in await node.conversations(user)]


@app.post("/conversations/read")
async def mark_read(user: User, channel: Channel) -> dict[str, str]:
    # The node would refuse a stranger too, but this API answers 404.
    if channel.channel_type == wkim.ChannelType.GROUP and not await node.is_member(channel.channel_id, user):
        raise HTTPException(404, "you are not in this group")
    if not wkim.is_valid_channel_id(channel.channel_id):
        raise HTTPException(400, "channel_id is neither a uid nor a group")
    await node.mark_read(user, channel.channel_id, channel_type=channel.channel_type)
    return {}


@app.post("/bot")
async def ask_bot(user: User, question: Question) -> dict[str, str]:
    async with node.send_stream(user, from_uid=BOT, flags=wkim.Flag.RED_DOT) as stream:
        for word in re.findall(r"\S+\s*", f"You said: {question.text}"):  # generate the real reply here
            await stream.write(word)
    return {"client_msg_no": stream.sent.client_msg_no}


@app.get("/admin/cluster", dependencies=[Depends(require_admin)])
async def cluster_status() -> wkim.ClusterStatus:
    return node.cluster.status()


@app.post("/admin/drain", dependencies=[Depends(require_admin)])
async def drain() -> dict[str, str]:
    await node.cluster.drain()
    return {}


if __name__ == "__main__":
    host, _, port = os.environ.get("CHAT_ADDR", "127.0.0.1:8000").rpartition(":")
    uvicorn.run(app, host=host, port=int(port))  # one worker: a data folder belongs to one process
