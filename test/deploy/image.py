"""The files and settings of the image that build_image.sh built, or of a stand-in that needs no build."""

import json
import os
import tempfile
from pathlib import Path

from hosts import ROOT, HostsTest, run

STORE = ROOT / "build/image"
BUILDAH = ["buildah", "--storage-driver=vfs", f"--root={STORE}/storage", f"--runroot={STORE}/run"]
# The stand-in is a layer over this machine's files, with what the Dockerfile adds to Debian. $1 is the server, and $2 its source tree.
LAYER = """
mkdir -p usr/bin usr/local/bin etc/wkim var/lib/wkim root
cp "$1" usr/bin/wkim-server
cp "$2/server/tools/wkim-backup" usr/bin/
cp "$2/pkgconfig/restore.py" usr/bin/wkim-restore
install "$2/pkgconfig/entrypoint.sh" usr/local/bin/wkim-server
for name in $(sed -n 's|.*ln -s wkim-server \\([^ ]*\\).*|\\1|p' "$2/pkgconfig/Dockerfile"); do ln -s wkim-server ".$name"; done
printf 'root:x:0:0::/root:/bin/sh\\nwkim:x:10001:10001::/var/lib/wkim:/bin/false\\n' >etc/passwd
printf 'root:x:0:\\nwkim:x:10001:\\n' >etc/group
touch etc/wkim/wk.yaml
mknod root/wukongim c 0 0  # This whiteout hides the data of a server that root has run on this machine.
chown 10001:10001 var/lib/wkim
"""
LAYER_CONFIG = {"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/var/lib/wkim"], "WorkingDir": "/home",
                "Volumes": {"/var/lib/wkim": {}}, "Entrypoint": ["wkim-server"]}


def unpack_version_2(name, folder):
    """Recorded data of WuKongIM 2. Like that of its image, it belongs to root."""
    folder.mkdir(parents=True, exist_ok=True)
    archive = ROOT / f"test/vectors/import-v2/{name}.tar.gz"
    run("tar", "xzf", archive, "-C", folder, "--strip-components=1", "--no-same-owner")


class ImageTest(HostsTest):
    uses_layer = "LAYER" in os.environ

    @classmethod
    def setUpClass(cls):
        if cls.uses_layer:
            cls.config = LAYER_CONFIG
            return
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
