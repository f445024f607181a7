"""Installs the pinned Python and npm tools on first use, in a cache that all checkouts share."""
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "wkim-lint"
NPM_CI = ["npm", "ci", "--no-audit", "--no-fund", "--loglevel=error"]


def run(*command):
    """Returns the command's output if it fails, and "" otherwise."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    return (done.stdout or f"{command[0]} exited with {done.returncode}\n") if done.returncode else ""


def install(inputs, *commands):
    """Runs the commands once, in a folder that holds copies of the inputs and is named by their hash."""
    content = sys.version.encode() + b"".join((HERE / name).read_bytes() for name in inputs)
    folder = CACHE / hashlib.sha256(content).hexdigest()[:16]
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            for name in inputs:
                shutil.copy(HERE / name, folder)
            for command in commands:
                subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True)
            (folder / "complete").touch()
    return folder


def python_tool(name):
    return install(["requirements.txt"], [sys.executable, "-m", "venv", "."],
                   ["bin/pip", "install", "-q", "--no-compile", "-r", "requirements.txt"]) / "bin" / name


def npm_tools():
    return install(["package.json", "package-lock.json", "eslint.config.mjs"], NPM_CI)


def install_dependencies(package):
    """Brings an npm package's node_modules up to date with its lock file."""
    installed = package / "node_modules/.package-lock.json"
    if not installed.exists() or installed.stat().st_mtime < (package / "package-lock.json").stat().st_mtime:
        subprocess.run(NPM_CI, cwd=package, check=True, capture_output=True, text=True)
