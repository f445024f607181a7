"""Backups and exports.  Each is loaded into a new node, on which all views without a memory run."""
import copy
import gzip
import json

import invitations
from world import OPTIONS, TOKEN, command, srv, words_in


def load(w, *words, options=None):
    """A world with the same model and a single node that this command fills."""
    other = copy.copy(w)
    other.server = srv.Server(srv.merged(OPTIONS, {"conversation": w.conversation, **(options or {})}), token=TOKEN)
    other.nodes = [other.server]
    w.case.addCleanup(other.server.close)
    command(other.server, *words)
    other.start(120)
    return other


def backup(w):
    """A code is replaced after the backup, so the restored node must accept the old one again."""
    folder, saved = w.ok("/cluster/backup", {"name": "model"})["dir"], copy.deepcopy(w.model)
    for c in [c for c in w.model.groups if c.invitation][:1]:
        invitations.make(w, c, None)
        saved.invitations.append(c.invitation)
        w.reach("a restore revives a code")
    other = load(w, "restore", folder, "--skip-seq", "0")   # The model's numbers are dense.
    other.model = saved
    return other


def export(w, options=None):
    """Stops the servers."""
    for node in w.nodes:
        assert node.stop() == 0, node.tail()
    codes = (0, 1) if w.replicas < len(w.nodes) else (0,)   # 1: a bundle has only some of the slots
    bundles = [node.root / "bundle" for node in w.nodes]
    for node, bundle in zip(w.nodes, bundles, strict=True):
        command(node, "export", "--out", bundle, codes=codes)
    found = words_in([json.loads(line) for bundle in bundles for path in bundle.glob("*.gz")
                      for line in gzip.decompress(path.read_bytes()).splitlines()])
    removed = found - {word for m in w.model.messages if m.intact for word in (m.word, *m.answer)} - {*w.model.names.values()}
    assert not removed, f"the bundle has removed text: {sorted(removed)}"
    return load(w, "import", *bundles, options=options)
