"""`grow` tells one machine the nodes of the cluster and writes a file, with which `join` sets up each of the others."""

from __future__ import annotations

import argparse
import contextlib
import secrets
import shutil
import time
from pathlib import Path

from . import alerts, bundle, certificates, changes, checks, node, probe, server, system
from .bundle import Bundle, File
from .config import CLIENT_API_PORT, Config
from .layout import STATE_DIR
from .plan import Phase, Plan
from .system import USER, Failure

JOIN_FILE = STATE_DIR / "wkim-join.tar.gz"
# A new machine uploads a file as this user, to see whether it arrives in its own folder.
JOIN_UID = "wkim-setup-join"
JOIN_SECONDS = 7 * 86400
COPY_SECONDS = 3600


def set_nodes(plan: Plan, addresses: list[str], config: Config) -> None:
    state = plan.state
    own = [address for address in addresses if checks.is_own_address(address)]
    if len(set(addresses)) != len(addresses) or len(addresses) < 3:
        raise Failure("name at least three different addresses, because two nodes survive no failure")
    if len(own) != 1 or state.address not in ("", own[0]):
        raise Failure(f"exactly one of the addresses must be this machine's{state.address and ', ' + state.address}")
    left_out = {address: number for address, number in state.nodes.items() if address not in addresses}
    is_changed = bool(state.nodes) and set(addresses) != set(state.nodes)
    members = probe.local_api(config).members() if is_changed else set()
    if unknown := members - set(state.nodes.values()):
        raise Failure(f"this machine has not heard of node {min(unknown)}, and could give its id away. Run `wkim-setup join` "
                      "here with the newest file, or run `grow` on the machine that wrote it")
    for address, number in left_out.items():
        if number in members:
            raise Failure(f"{address} is still node {number} of the cluster. Name all nodes, or remove that one first")
    state.address = own[0]
    state.nodes = {address: number for address, number in state.nodes.items() if address in addresses} or {own[0]: 1}
    for address in addresses:
        if address not in state.nodes:
            state.highest_id += 1
            state.nodes[address] = state.highest_id
    state.join_token = state.join_token or secrets.token_hex(32)


def plan_shared_folder(plan: Plan, share: Path, present: Path) -> None:
    folder = share / "files"
    checks.volume_is_there(share)
    if plan.state.shared_folder != str(folder) and checks.has_entries(folder):
        raise Failure(f"{folder} already has files. Move them aside")
    size = int(system.run("du", "-sk", present).split()[0]) * 1024
    if not checks.has_entries(folder) and size > shutil.disk_usage(share).free:
        raise Failure(f"{share} has no room for the {size >> 20} MiB of attachments")
    if checks.on_one_disk(share, present):
        plan.notes.append(f"{share} is on this machine's disk. The others must mount it, and lose it with this machine.")
    plan.state.shared_folder = str(folder)

    def prove() -> None:
        # A share may let either root or the node's user make the folder.
        if system.attempt("mkdir", "-p", "-m", "750", folder, as_user=True).returncode != 0:
            with contextlib.suppress(OSError):
                node.make_folder(folder)
        result = system.attempt("sh", "-ec", 'echo test >"$0"; sync "$0"; rm "$0"', folder / ".wkim-setup", as_user=True)
        if result.returncode != 0:
            raise Failure(f"the user {USER} cannot write to {folder}. Give {share} to that user\n{result.stdout}".rstrip())

    plan.add(Phase.PROVE, f"check that the user {USER} can write to {folder}", prove)


def plan_attachments(plan: Plan, share: Path | None, config: Config) -> None:
    present = config.files_dir
    if config.get("files.s3.publicUrl"):
        if share:
            raise Failure("the attachments are in a bucket, so leave out --files")

        def prove() -> None:
            local = probe.local_api(config)
            client = probe.client_api(f"http://{config.get('clientApi.addr')}", probe.UID, local.new_token(probe.UID, 300))
            probe.pass_file(client, local)

        plan.add(Phase.PROVE, "check that a file passes through the bucket", prove)
    elif present and present.is_relative_to(config.root_dir):
        if not share and not plan.state.shared_folder:
            raise Failure("all nodes need the same attachments. Name a shared folder with --files, or move them into a bucket")
        plan_shared_folder(plan, share or Path(plan.state.shared_folder).parent, present)
    elif share and share / "files" != present:
        raise Failure(f"the attachments are {f'in {present}' if present else 'off'}, so leave out --files")
    else:
        check_shared_folder(config)


def plan_certificate(plan: Plan, authority: bytes, own: bytes) -> None:
    """The node notices new files by itself."""
    plan.file(plan.layout.authority, File(authority, 0o644))
    plan.file(plan.layout.certificate, File(own, 0o640, USER))


def plan_join_file(plan: Plan) -> None:
    """Renews this node's certificate, and writes all that another machine needs to take this one's place."""
    state, layout = plan.state, plan.layout
    key = certificates.authority_key(layout)
    if not key:
        key = certificates.new_key()
        plan.file(certificates.AUTHORITY_KEY, File(key))
    authority, issued = certificates.issue(key, list(state.nodes))
    plan_certificate(plan, authority, issued.pop(state.address))

    def write() -> None:
        token = probe.local_api(Config(layout, layout.config.read_bytes())).new_token(JOIN_UID, JOIN_SECONDS)
        settings = Bundle(state.for_another_machine(), extras={"token": token.encode(), **issued})
        settings.state.file_time = time.time()
        for path in layout.config_dir, certificates.AUTHORITY_KEY, *([alerts.RECEIVERS] if state.alerts else []):
            settings.add(path)
        del settings.files[layout.certificate]
        settings.write(JOIN_FILE, layout)

    plan.add(Phase.FINISH, f"write {JOIN_FILE}", write)
    plan.closing.append(f"Copy {JOIN_FILE} to {', '.join(state.peers)}, and run `wkim-setup join {JOIN_FILE.name}` on each,\n"
                        "on new machines last. The file has the cluster's secrets, so delete the copies afterwards.")


def plan_grow(plan: Plan, args: argparse.Namespace) -> None:
    state, layout = plan.state, plan.layout
    if not plan.owns(layout.config):
        raise Failure("run `grow` on a machine that wkim-setup has set up")
    present = Config(layout, layout.config.read_bytes())
    if not checks.has_data(present.data_dir):
        raise Failure(f"{present.data_dir} has no data. Finish the set-up or the restore first")
    certificates.authority_key(layout)
    set_nodes(plan, args.addresses or list(state.nodes), present)
    plan_attachments(plan, args.files, present)
    server.plan_machine(plan)
    plan_join_file(plan)


def check_shared_folder(config: Config) -> None:
    folder = config.files_dir
    # Root may not be allowed to look into a share, and the node's user may not exist yet.
    with contextlib.suppress(PermissionError):
        if folder and not (folder / "meta").is_dir():
            raise Failure(f"{folder} does not have the cluster's attachments. Mount the shared folder there")


def prove_same_folder(plan: Plan, config: Config, folder: Path) -> None:
    """A copy of the share looks like the share, except that a new upload does not appear in it."""
    writer = plan.brought.state.address
    client = probe.client_api(f"http://{writer}:{CLIENT_API_PORT}", JOIN_UID, plan.brought.extras["token"].decode())
    content = secrets.token_hex(16)
    try:
        file_id = probe.upload(client, JOIN_UID, content.encode(), is_in_folder=True)
    except Failure as error:
        raise Failure(f"{error}\nThe node at {writer} must be running and reachable. A file from `wkim-setup grow` admits new "
                      "machines for a week, or until a machine writes a newer one") from None
    # Listing the folders keeps NFS from answering with what it has cached.
    reader = 'ls "$0" "$0/${1%%/*}" "$0/${1%/*}" >/dev/null; cat "$0/$1"'
    result = system.attempt("sh", "-c", reader, folder, file_id, as_user=True)
    if result.stdout != content or system.attempt("test", "-w", folder, as_user=True).returncode != 0:
        raise Failure(f"{folder} is not the folder that {writer} uses, or the user {USER} cannot read and write it. Mount "
                      "the same share, and give that user the same id on all machines")


def plan_copy(plan: Plan) -> None:
    plan.add(Phase.START, "wait until the node has copied the data",
             lambda: system.wait("the cluster to settle", COPY_SECONDS, lambda: node.status(plan)))


def plan_join(plan: Plan, args: argparse.Namespace) -> None:
    layout, before = plan.layout, plan.state
    brought = plan.brought = bundle.read(args.file, layout)
    own = [address for address in brought.state.peers if checks.is_own_address(address)]
    if "token" not in brought.extras:
        raise Failure(f"{args.file} is not a file from `wkim-setup grow`")
    if certificates.AUTHORITY_KEY not in brought.files:
        raise Failure(f"{args.file} is from an earlier release. Run `wkim-setup grow` again on {brought.state.address}")
    if (before.server, before.address) == (brought.state.server, brought.state.address):
        raise Failure(f"this machine wrote {args.file}. Run `join` on {', '.join(brought.state.peers)}")
    if len(own) != 1:
        raise Failure(f"this machine must have one of the addresses {', '.join(brought.state.peers)}")
    is_new = not plan.owns(layout.config)
    state = plan.state = brought.state.for_another_machine()
    state.address, state.written, state.stale = own[0], before.written, before.stale
    if not is_new:
        if (before.server, before.join_token, before.nodes.get(own[0])) != (state.server, state.join_token, state.nodes[own[0]]):
            raise Failure(f"this machine has a node of another cluster. To give it up, run `systemctl stop wkim`, and move "
                          f"{layout.config_dir} and {Config(layout, layout.config.read_bytes()).root_dir} aside")
        changes.follow(plan, before, args.replace)
    plan_certificate(plan, brought.files.pop(layout.authority).content, brought.extras[own[0]])
    config = server.plan_machine(plan)
    check_shared_folder(config)
    folder = config.files_dir
    if folder and is_new:
        # It needs the node's user, and comes before any file is written.
        plan.add(Phase.PREPARE, f"check that {folder} is the folder of the other nodes", lambda: prove_same_folder(plan, config, folder))
    plan.add_brought_files()
    # A member has the data, and its change must not wait for a machine that is down.
    if is_new or before.unfinished == [args.command]:
        state.unfinished = [args.command]
        plan_copy(plan)
    plan.closing.append(f"This machine is node {state.nodes[own[0]]} of {state.name}. Delete {args.file}, which has the cluster's secrets.")
