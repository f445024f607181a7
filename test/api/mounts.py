"""Gives a server its own version of files in /etc."""
import subprocess
import unittest

SCRIPT = 'while [ "$1" != -- ]; do mount --bind "$1" "/etc/${1##*/}" || exit; shift; done; shift; exec "$@"'


def over_etc(*files):
    """A command prefix that mounts the files over their namesakes. Skips the test if it cannot, as in a chroot."""
    for how in ("-m", "-rm"):
        prefix = ["unshare", how, "sh", "-c", SCRIPT, "sh", *map(str, files), "--"]
        probe = subprocess.run([*prefix, "true"], capture_output=True, text=True, check=False)
        if probe.returncode == 0:
            return prefix
    raise unittest.SkipTest("cannot mount in a namespace: " + probe.stderr.strip())
