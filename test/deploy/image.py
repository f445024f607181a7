"""The files and settings of the image that build_image.sh built."""

import json
import tempfile
from pathlib import Path

from hosts import ROOT, HostsTest, run

STORE = ROOT / "build/image"
BUILDAH = ["buildah", "--storage-driver=vfs", f"--root={STORE}/storage", f"--runroot={STORE}/run"]


def unpack_version_2(name, folder):
    """Recorded data of WuKongIM 2. Like that of its image, it belongs to root."""
    folder.mkdir(parents=True, exist_ok=True)
    archive = ROOT / f"test/vectors/import-v2/{name}.tar.gz"
    run("tar", "xzf", archive, "-C", folder, "--strip-components=1", "--no-same-owner")


class ImageTest(HostsTest):
    @classmethod
    def setUpClass(cls):
        cls.config = json.loads(run(*BUILDAH, "inspect", "--type=image", "localhost/wkim"))["Docker"]["config"]
        cls.env = dict(entry.split("=", 1) for entry in cls.config["Env"])
        container = run(*BUILDAH, "from", "--pull-never", "localhost/wkim").strip()
        cls.addClassCleanup(run, *BUILDAH, "rm", container)
        cls.files = run(*BUILDAH, "mount", container).strip()

    def volume(self, config=None):
        path = Path(tempfile.mkdtemp(dir=self.dir))
        if config:
            (path / "wk.yaml").write_text(config)
        return path
