"""examples/ai-bot and the assistant guide's call against llama.cpp.  usage: test_model.py LLAMA_SERVER MODEL.gguf

The model gets a small context, a limit for its answers, and a template that insists on alternating roles, as Gemma's does."""
import base64
import json
import os
import re
import subprocess
import sys
import unittest
import urllib.request
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("api", "runner")]
import client_api
import results
import server as srv

LLAMA_SERVER, WEIGHTS = sys.argv[1:3]
MODEL_URL = "http://127.0.0.1:8080/v1"
TEMPLATE = """{% for turn in messages if turn.role != 'system' %}\
{% if (turn.role == 'user') != (loop.index0 % 2 == 0) %}{{ raise_exception('the roles do not alternate') }}{% endif %}\
{{ '<|im_start|>' + turn.role + '\n' + turn.content + '<|im_end|>\n' }}{% endfor %}\
{% if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}"""
CAPITALS = {
    "France": "Paris", "Italy": "Rome", "Spain": "Madrid", "Germany": "Berlin", "Japan": "Tokyo", "Russia": "Moscow", "Egypt": "Cairo",
    "Greece": "Athens", "Austria": "Vienna", "Norway": "Oslo", "Poland": "Warsaw", "Ireland": "Dublin", "Portugal": "Lisbon",
}
STORY = "Now write a long story about a dragon, in five paragraphs."


def question_about(country):
    return f"What is the capital of {country}? Answer in one short sentence."


class RealModel(srv.Running, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        log = cls.enterClassContext(Path(WEIGHTS).with_suffix(".log").open("w"))
        options = "--host 127.0.0.1 --port 8080 --threads 1 --parallel 1 --ctx-size 1024 --n-predict 24 --temp 0 --jinja"
        options += " --cache-type-k f32 --cache-type-v f32 --flash-attn off"
        model = cls.enterClassContext(subprocess.Popen(
            [LLAMA_SERVER, "--model", WEIGHTS, *options.split(), "--chat-template", TEMPLATE], stdout=log, stderr=log,
            env=dict(os.environ, OMP_NUM_THREADS="1", MKL_NUM_THREADS="1")))
        cls.addClassCleanup(model.kill)

        def loaded():
            try:
                return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{MODEL_URL}/health", timeout=30).close() is None
            except OSError:
                return model.poll() is not None
        srv.wait_for(loaded, 300, "the model")
        assert model.poll() is None, f"llama-server has ended: see {log.name}"

    def start_bot(self):
        self.server = client_api.serve(self)
        env = dict(os.environ, BOT_WS=f"ws://127.0.0.1:{self.server.ports['ws']}", MODEL_URL=MODEL_URL, MODEL_TIMEOUT="280", no_proxy="*",
                   BOT_CLIENT_API=f"http://127.0.0.1:{self.server.ports['client']}",
                   BOT_TOKEN=client_api.Caller(self.server, "assistant", flag=0).token)
        bot = self.enterContext(subprocess.Popen([sys.executable, srv.ROOT / "examples/ai-bot/bot.py"], stdout=subprocess.PIPE, env=env))
        self.addCleanup(bot.kill)
        self.assertIn(b"write to", bot.stdout.readline())

    def ask(self, question):
        """The answer's state, text and reason for a failure."""
        chat = {"channel_id": "assistant", "channel_type": 1}
        payload = base64.b64encode(json.dumps({"type": 1, "content": question}).encode()).decode()
        self.assertEqual(self.server.post("/message/send", {**chat, "from_uid": "anna", "payload": payload, "wait": 1})[0], 200)

        def ended():
            [row] = self.server.post("/channel/messagesync", {**chat, "login_uid": "anna", "enforce": False, "limit": 1})[1]["messages"]
            return row.get("event_meta", {}).get("state", "open") != "open" and row
        row = srv.wait_for(ended, 300, "the end of the answer")
        meta, text = row["event_meta"], base64.b64decode(row.get("stream_data", "")).decode()
        print(f"{question:.70} -> {meta['state']}: {text!r}")
        return meta["state"], text, "".join(lane.get("error", "") for lane in meta["events"])

    def test_the_example_answers_15_turns(self):
        self.start_bot()
        for number, (country, capital) in enumerate(CAPITALS.items()):
            if number == 11:
                self.assertEqual(self.ask("Summarise this log: " + "line " * 4000),
                                 ("failed", "", "The model refused this message. It may be too long."))
            state, text, reason = self.ask(question_about(country))
            self.assertEqual((state, capital in text), ("finished", True), reason)
        state, text, reason = self.ask(STORY)
        self.assertEqual((state, bool(text), reason), ("failed", True, "The answer reached the model's length limit."))

    def test_the_guide_tells_a_whole_answer_from_one_that_is_cut_off(self):
        blocks = re.findall(r"(?ms)^```js\n(.*?)^```", (srv.ROOT / "docs/guides/assistant.md").read_text())
        [code] = [block for block in blocks if "chat/completions" in block]
        code += "for await (const piece of model([{ role: 'user', content: process.env.QUESTION }])) process.stdout.write(piece);"

        def call(question):
            return subprocess.run(["node", "--input-type=module"], input=code, env=dict(os.environ, QUESTION=question),
                                  capture_output=True, text=True, timeout=300, check=False)
        whole, cut = call(question_about("France")), call(STORY)
        self.assertEqual((whole.returncode, "Paris" in whole.stdout), (0, True), whole)
        self.assertEqual((cut.returncode, bool(cut.stdout), "finish_reason length" in cut.stderr), (1, True, True), cut)


if __name__ == "__main__":
    sys.exit(results.finish_unittest(unittest.main(argv=[sys.argv[0], *sys.argv[3:]], exit=False).result))
