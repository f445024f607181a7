"""Sends msg.push through APNs, FCM and Web Push.  Needs `pip install "wkim[push]"`; see docs/features/push.md."""
from ._config import ConfigError
from ._pusher import Overloaded, Pusher

__all__ = ["ConfigError", "Overloaded", "Pusher"]
