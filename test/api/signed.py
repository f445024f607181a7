"""Signs a JWT with the key of client_api.open_port, without the process that test_jwt.sign starts for each."""
import hmac
import json
import time
from typing import Any

from test_jwt import SECRET, base64url


def new_jwt(**claims: Any) -> str:
    parts = {"alg": "HS256", "typ": "JWT"}, {"iat": time.time(), "exp": int(time.time()) + 86400, **claims}
    signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
    return f"{signed}.{base64url(hmac.digest(SECRET.encode(), signed.encode(), 'sha256'))}"
