"""FCM, through firebase-admin."""
# mypy: disable-error-code="import-not-found,import-untyped"
import asyncio
import json
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import firebase_admin
from firebase_admin import credentials, exceptions, messaging
from requests.adapters import HTTPAdapter

from . import _keys
from ._config import Config, blame, decode, read_bytes
from ._note import Note
from ._provider import CONCURRENCY, TIMEOUT_S, Gone, Json, check_status

BYTES_MAX = 3900  # of 4096; the rest is for the keys that FCM adds
SILENT_CHANNEL = "wkim_silent"  # since Android 8, only the channel decides about the sound
WHERE = "create one in the Firebase console, under Project settings, Service accounts"


def _read_account(config: Config) -> Json:
    text = decode(read_bytes(config, "fcm.credentialsFile"), config["fcm.credentialsFile"])
    try:
        account = json.loads(text, strict=False)
    except ValueError:
        account = None
    if isinstance(account, dict) and "project_info" in account:
        raise ValueError(f"is the app's google-services.json, not the key of a service account; {WHERE}")
    if not isinstance(account, dict) or account.get("type") != "service_account":
        raise ValueError(f"is not the JSON key of a service account; {WHERE}")
    if missing := [name for name in ("project_id", "client_email", "token_uri", "private_key") if not account.get(name)]:
        raise ValueError(f"the service account's key lacks {', '.join(missing)}")
    if not (key := _keys.parse(str(account["private_key"]))):
        raise ValueError("its private_key is not a private key")
    return {**account, "private_key": _keys.pem(key)}


def _apple(note: Note, aps: Json, **headers: str) -> Any:
    """FCM gives an iPhone nothing of the `android` block."""
    named = {"alert": "alert", "badge": "badge", "sound": "sound", "thread-id": "thread_id"}
    block = messaging.Aps(**{named[key]: aps[key] for key in aps if key in named},
                          custom_data={key: aps[key] for key in aps if key not in named})
    return messaging.APNSConfig({"apns-push-type": "alert", "apns-expiration": str(int(note.expires)), **headers},
                                messaging.APNSPayload(block))


class Fcm:
    def __init__(self, config: Config) -> None:
        with blame("fcm.credentialsFile"):
            account = credentials.Certificate(_read_account(config))
            self._app = firebase_admin.initialize_app(account, {"httpTimeout": TIMEOUT_S}, f"wkim-{uuid.uuid4()}")
            # The library has no public options for the URL, certificates, a proxy or its own retries.
            service = messaging._get_messaging_service(self._app)
        if config["fcm.url"]:
            service._fcm_url = f"{config['fcm.url'].rstrip('/')}/v1/projects/{self._app.project_id}/messages:send"
        self._session = service._client.session
        for session in self._session, self._session._auth_request_session:
            session.trust_env, session.verify = False, config["caFile"] or True
            session.proxies = {"all": config["proxy"]} if config["proxy"] else {}
            for prefix in list(session.adapters):
                session.mount(prefix, HTTPAdapter(pool_maxsize=CONCURRENCY))
        self._threads = ThreadPoolExecutor(CONCURRENCY, "wkim-fcm")

    async def send(self, device: Json, note: Note) -> None:
        aps = note.aps(device)
        shown = note.fit(BYTES_MAX, lambda alert: {"notification": alert, "data": note.data, "aps": aps})["notification"]
        collapse = {"apns-collapse-id": note.id}
        web_headers = {"TTL": str(note.ttl), "Urgency": "high"}
        if note.covered:  # Android and browsers show only the newest of a chat, which must stay
            beside = messaging.WebpushNotification(**shown, tag=note.id, silent=True)
            await self._post(device, data=note.data, apns=_apple(note, {**aps, "alert": messaging.ApsAlert(**shown)}, **collapse),
                             android=messaging.AndroidConfig(ttl=note.ttl),
                             webpush=messaging.WebpushConfig(web_headers, notification=beside))
            return
        # Launchers add up the counts in the tray, so each chat has one notification with its own count.
        android = messaging.AndroidNotification(tag=note.thread, notification_count=device.get("unread"),
                                                priority="low" if note.withdrawn else None,
                                                channel_id=SILENT_CHANNEL if note.withdrawn else None)
        browser = messaging.WebpushNotification(tag=note.thread, renotify=not note.withdrawn, silent=note.withdrawn)
        await self._post(device, data=note.data, notification=messaging.Notification(**shown), apns=_apple(note, aps, **collapse),
                         android=messaging.AndroidConfig(priority="normal" if note.withdrawn else "high", ttl=note.ttl,
                                                         notification=android),
                         webpush=messaging.WebpushConfig(web_headers, notification=browser))

    async def send_badge(self, device: Json, note: Note) -> None:
        await self._post(device, apns=_apple(note, {"badge": device["badge"]}),
                         android=messaging.AndroidConfig("badge", ttl=note.ttl, data={"badge": str(device["badge"])}))

    async def _post(self, device: Json, **blocks: Any) -> None:
        message = messaging.Message(token=device.get("token"), fid=device.get("fid"), **blocks)
        try:
            await asyncio.wrap_future(self._threads.submit(messaging.send, message, app=self._app))
        except messaging.UnregisteredError as error:
            raise Gone from error
        except exceptions.FirebaseError as error:
            if error.http_response is not None:
                check_status(error.http_response.status_code, error.http_response.headers, str(error))
            raise

    def close(self) -> None:
        self._threads.submit(firebase_admin.delete_app, self._app)  # it runs an event loop of its own
        self._threads.shutdown(wait=False)
        self._session.close()
