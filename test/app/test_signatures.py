"""The node's S3 signatures equal botocore's.  No request goes to these URLs."""
import pathlib
import sys
import unittest
from urllib.parse import parse_qsl, urlsplit

from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "api"))
import server as srv
from updates import User

KEYS = {"accessKey": "AK/ID+1", "secretKey": "s/+=" * 20, "region": "eu-west-3", "bucket": "my.chat"}


def reference(method, url, headers):
    request = AWSRequest(method, url, headers)
    request.context["timestamp"] = url.split("X-Amz-Date=")[1][:16]
    signer = S3SigV4QueryAuth(Credentials(KEYS["accessKey"], KEYS["secretKey"]), "s3", KEYS["region"])
    return signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)


class Signatures(srv.Running, unittest.TestCase):
    def check(self, start, stripped="", **s3):
        ann = User(self.serve({"files": {"s3": {**KEYS, **s3}}, "cluster": {"slotCount": 1}}), "ann", channel_id="bob", channel_type=1)
        put = ann.ok("/file/upload", size=12, content_type="text/plain; charset=utf-8")
        gets = ann.ok("/file/links", file_ids=[put["file_id"]] * 2, names=["", "季度 a+b*'.xlsx"])["links"]
        for method, link, headers in ("PUT", put, {**put["headers"], "Content-Length": "12"}), *(("GET", get, {}) for get in gets):
            url, signature = link["url"].split("&X-Amz-Signature=")
            self.assertTrue(url.startswith(start + put["file_id"] + "?"), url)
            self.assertEqual(dict(parse_qsl(urlsplit(url).query)).get("X-Amz-Security-Token"), s3.get("sessionToken"))
            self.assertEqual(signature, reference(method, url.replace(stripped, "", 1), {**headers, "Host": url.split("/")[2]}))

    def test_both_addressing_styles(self):
        self.check("https://my.chat.s3.example.com/", publicUrl="https://S3.Example.com:443/", pathStyle=False)
        self.check("http://[::1]:9000/my.chat/", publicUrl="http://[::1]:9000")

    def test_the_endpoint_names_the_bucket_or_has_a_path(self):
        self.check("https://my.chat.s3.example.com/", publicUrl="https://My.Chat.s3.example.com", pathStyle=False)
        self.check("https://my.chat.example.com/my.chat/", publicUrl="https://my.chat.example.com")
        self.check("https://example.com/s3/my.chat/", publicUrl="https://example.com/s3/my.chat/", pathStyle=False)
        self.check("https://example.com/v1/not-my.chat/my.chat/", publicUrl="https://example.com/v1/not-my.chat")
        self.check("https://example.com/s3/my.chat/", "/s3", publicUrl="https://example.com/s3/my.chat", proxyStripsPath=True)

    def test_temporary_credentials_without_conditional_writes(self):
        self.check("https://example.com/my.chat/", publicUrl="https://example.com", sessionToken="t/+=" * 600, conditionalWrites=False)


if __name__ == "__main__":
    unittest.main()
