#!/usr/bin/env python3
"""A stand-in for a model, to try the bot without one.  It speaks the streaming chat API, and repeats the question."""
import http.server
import json
import sys
import time
from typing import Any


class Model(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        turns = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["messages"]
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        self.chunk({"role": "assistant", "content": None})
        for field, text in (("reasoning_content", f"This chat has {len(turns)} turns, and I will repeat the last one."),
                            ("content", f"**You said:** {turns[-1]['content']}")):
            for start in range(0, len(text), 4):
                self.chunk({"content": None, field: text[start:start + 4]})
                time.sleep(0.05)
        self.chunk({}, "stop")
        self.wfile.write(b"data: [DONE]\n\n")

    def chunk(self, delta: dict[str, Any], finish_reason: str | None = None) -> None:
        choice = {"index": 0, "delta": delta, "finish_reason": finish_reason}
        self.wfile.write(f"data: {json.dumps({'object': 'chat.completion.chunk', 'choices': [choice]})}\n\n".encode())


if __name__ == "__main__":
    http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1]) if sys.argv[1:] else 8080), Model).serve_forever()
