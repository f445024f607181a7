"""No slip in a public cluster's settings opens it or changes its data, as the real Compose reads them. Needs no build."""

import ipaddress
import shutil
import tempfile
import unittest
from pathlib import Path
from typing import Any

from example import NODES, compose_config, copy_checkout
from hosts import PATH, ROOT, run
from kubernetes_api import TOOLS

PROXY_LINE = "COMPOSE_FILE=compose.yaml:compose.haproxy.yaml"
OLD_LINES = ["COMPOSE_FILE=compose.yaml:compose.public.yaml", "PUBLIC_HOST=im.example.com", "MANAGER_TOKEN=manager", "JOIN_TOKEN=join"]


def project_in(folder: Path, **variables: str) -> dict[str, Any]:
    project: dict[str, Any] = compose_config("--profile", "*", cwd=folder, env=variables)
    return project


def volumes_of(project: dict[str, Any]) -> set[str]:
    return {volume["name"] for volume in project["volumes"].values()}


class Settings(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-settings-")))
        self.example = copy_checkout(self.dir / "checkout") / "examples/cluster"
        self.folder = self.dir / "chat"
        (self.dir / "docker").write_text(f'#!/bin/sh\nshift\nexec {TOOLS}/docker-compose "$@"\n')
        (self.dir / "docker").chmod(0o755)

    def install(self, *arguments: str | Path) -> None:
        run(self.example / "install.sh", *arguments, env={"PATH": f"{self.dir}:{PATH}"})

    def essentials(self, folder: Path) -> list[object]:
        """Asserts that the cluster is closed, and returns where it keeps its data."""
        project = project_in(folder)
        found: list[object] = [project["name"], volumes_of(project)]
        for name in *NODES, "backup":
            service = project["services"][name]
            settings = service["environment"]
            self.assertTrue(settings["WK_MANAGERTOKEN"] and not {"WK_HTTPOPEN", "WK_TOKENAUTHON"} & settings.keys() and not settings.get("WK_COMPAT"))
            mounts = {each["target"]: each["source"] for each in service["volumes"]}
            found += [mounts["/var/lib/wkim"], mounts[settings["WK_FILES_DIR"]]]
        return [*found, Path(mounts["/backups"]).resolve()]

    def assert_no_slip_matters(self) -> None:
        wanted, file = self.essentials(self.folder), self.folder / ".env"
        lines = file.read_text().splitlines()

        def check(slip: object) -> None:
            with self.subTest(slip=slip):
                try:
                    self.assertEqual(self.essentials(self.folder), wanted)
                except RuntimeError as error:
                    self.assertRegex(str(error), "required variable|no such file|no configuration file")

        without = [lines[:at] + lines[at + 1:] for at in range(len(lines))]
        for changed in *without, *([*lines, line] for line in (*lines, PROXY_LINE)):
            file.write_text("\n".join(changed))
            check(changed)
        file.write_text("\n".join(lines))
        for each in *self.folder.glob("*.env"), *self.folder.glob("compose*.yaml"):
            away = each.rename(self.dir / "away")
            check(each.name)
            away.rename(each)

    def test_a_new_cluster_survives_every_slip(self) -> None:
        self.install(self.folder, "im.example.com")
        self.assertEqual((self.folder / ".env").stat().st_mode & 0o777, 0o600)
        self.assert_no_slip_matters()

    def test_a_cluster_moves_out_of_the_checkout_with_all_that_it_has(self) -> None:
        for lines, name in (OLD_LINES, "wkim"), (["COMPOSE_PROJECT_NAME=wkim-1234", *OLD_LINES], "wkim-1234"):
            for file, text in (".env", "\n".join(lines)), ("restic.env", "RESTIC_PASSWORD=test\n"):
                (self.example / file).unlink(missing_ok=True)
                (self.example / file).write_text(text)
            before = self.essentials(self.example)
            self.assertLessEqual({f"{name}_{volume}" for volume in (*NODES, "files", "prometheus")}, volumes_of(project_in(self.example)))
            self.install(self.folder)
            self.assertEqual([self.essentials(self.folder), self.essentials(self.example)], [before, before])
            self.assertEqual(project_in(self.folder)["services"]["backup"]["environment"]["RESTIC_PASSWORD"], "test")
            self.assert_no_slip_matters()
            self.assertRaisesRegex(RuntimeError, "has no cluster", self.install, self.dir / "second")
            shutil.rmtree(self.folder)

    def test_a_move_that_would_change_a_setting_is_refused(self) -> None:
        (self.example / ".env").write_text("\n".join(OLD_LINES).replace("public.yaml", "public.yaml:own.yaml"))
        (self.example / "own.yaml").write_text("services: {node2: {volumes: ['../../data:/var/lib/wkim']}}\n")
        self.assertRaisesRegex(RuntimeError, "other settings", self.install, self.folder)
        self.assertEqual((list(self.dir.glob("chat*")), (self.example / ".env").is_symlink()), ([], False))

    def test_an_update_keeps_edits_or_refuses(self) -> None:
        self.install(self.folder, "im.example.com")
        secrets, mine, shipped = (self.folder / ".env").read_text(), self.folder / "compose.yaml", self.example / "compose.yaml"
        self.assertRaisesRegex(RuntimeError, "exists", self.install, self.folder, "im.example.com")
        self.assertRaisesRegex(RuntimeError, "outside the checkout", self.install, self.example / "chat", "im.example.com")
        mine.write_text(mine.read_text().replace("- 15200:", "- 127.0.0.1:15200:"))
        shipped.write_text(shipped.read_text().replace("8KiB", "9KiB"))
        self.install(self.folder)
        merged = mine.read_text()
        self.assertRegex(merged, "(?s)9KiB.*127.0.0.1:15200:")
        shipped.write_text(shipped.read_text().replace("- 15200:", "- 15201:"))
        self.assertRaisesRegex(RuntimeError, "Nothing was changed", self.install, self.folder)
        self.assertEqual((mine.read_text(), (self.folder / ".env").read_text()), (merged, secrets))

    def test_clusters_share_no_volume_with_each_other_or_with_the_demo(self) -> None:
        for name in "chat", "other":
            self.install(self.dir / name, "im.example.com")
        self.assertEqual(volumes_of(project_in(self.folder)) & volumes_of(project_in(self.dir / "other")), set())
        public, demo = (project_in(folder, COMPOSE_PROJECT_NAME="wkim") for folder in (self.folder, self.example.with_name("cluster-demo")))
        self.assertEqual(volumes_of(public) & volumes_of(demo), set())
        self.assertRaisesRegex(RuntimeError, "cluster-demo", project_in, self.example)

    def test_no_other_container_can_get_a_fixed_address(self) -> None:
        self.install(self.folder, "im.example.com")
        for folder in self.folder, self.example.with_name("cluster-demo"):
            project = project_in(folder, NODE1_OCTET="99")
            (pool,) = project["networks"]["default"]["ipam"]["config"]
            fixed = [place["ipv4_address"] for service in project["services"].values() if (place := service["networks"]["default"])]
            self.assertEqual((len(fixed), pool["gateway"]), (5, "172.29.51.1"))
            for address in pool["gateway"], *fixed:
                self.assertNotIn(ipaddress.ip_address(address), ipaddress.ip_network(pool["ip_range"]))


class Context(unittest.TestCase):
    def test_the_build_gets_what_it_needs_and_nothing_of_the_operator(self) -> None:
        first, *kept, last = (line for line in (ROOT / ".dockerignore").read_text().splitlines() if not line.startswith("#"))
        self.assertEqual((first, last), ("*", "**/node_modules"))
        for line in kept:
            self.assertRegex(line, r"^![\w./-]+$")
            self.assertFalse(any(Path(name).is_relative_to(line[1:]) for name in ("backups", "old", "examples/cluster/restic.env", "wk.yaml")))
        context = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="wkim-context-")))
        for line in kept:
            (context / line[1:]).parent.mkdir(parents=True, exist_ok=True)
            (context / line[1:]).symlink_to(ROOT / line[1:])
        # These are the commands of `make deb`, and of the pages' build.
        commands = run("make", "-n", "-C", context, "all", "install-lib", "install-server", "install-mirror", env={"PATH": PATH})
        named = {word for word in commands.split() if word[0].isalpha() and not word.startswith("build") and (ROOT / word).is_file()}
        self.assertGreater(len(named), 100)
        self.assertEqual([name for name in (*named, "LICENSE", "CHANGELOG.md", "bindings/typescript/src") if not (context / name).exists()], [])


if __name__ == "__main__":
    unittest.main()
