"""No command, flag, configuration key, route, metric or log event of the previous release is gone."""
import re

from releases import NEW, PREVIOUS, ROOT, Case, command, run, srv, start


def in_sources(tree, files, pattern):
    return {found for folder in ("lib", "server") for path in (tree / folder).rglob(files)
            for found in re.findall(pattern, path.read_text(), re.M)}


def metrics(node):
    return set(re.findall(r"^# TYPE (\w+ \w+)", node.call("GET", "/metrics")[1], re.M))


class Names(Case):
    def assert_kept(self, old, new):
        self.assertGreater(len(old), 10)
        self.assertEqual(sorted(set(old) - set(new)), [], "these are gone")

    def compare_programs(self, names):
        self.assert_kept(names(PREVIOUS.server), names(NEW))

    def test_commands_and_flags(self):
        self.compare_programs(lambda program: re.findall(r"(?<=^  )[a-z-]+|(?<=^  .. )--[\w-]+", run(program, "help"), re.M))

    def test_configuration_keys(self):
        node = self.node()
        key = re.compile(r"^([\w.]+): (?!config: )", re.M)
        self.compare_programs(lambda program: key.findall(command(program, node, "check-config", "-v")))

    def test_example_configurations_are_accepted(self):
        run(NEW, "check-config", "--config", PREVIOUS.tree / "server/wk.yaml", cwd=self.node().root)

    def test_the_files_of_init_need_no_edit(self) -> None:
        run(PREVIOUS.server, "init", "--out", self.folder, *(f"{1001 + i}@127.0.0.1:{11111 + i}" for i in range(3)))
        configs = list(self.folder.glob("*.yaml"))
        self.assertEqual(len(configs), 3)
        for config in configs:
            self.assertIn("ok, 0 warnings", run(NEW, "check-config", "--config", config, cwd=self.folder))

    def test_routes(self):
        def routes(tree):
            return in_sources(tree, "*.def", r'^WK_ROUTE\((\w+), "(\w+)", "([^"]+)"')
        self.assert_kept(routes(PREVIOUS.tree), routes(ROOT))

    def test_metrics_of_a_single_node(self):
        self.compare_programs(lambda program: metrics(start(program, self.node())))

    def test_metrics_of_a_cluster(self):
        old, new, _ = self.cluster(self.old.server, NEW, NEW).nodes
        srv.eventually(lambda: self.assert_kept(metrics(old), metrics(new)))

    def test_metrics_of_optional_features(self):
        def names(tree):
            return set().union(*(in_sources(tree, files, r'(?:"|# TYPE )(wkim_\w+)(?:"| (?:counter|gauge|histogram))')
                                 for files in ("*.c", "*.def")))
        self.assert_kept(names(PREVIOUS.tree), names(ROOT))

    def test_log_events(self):
        events = in_sources(PREVIOUS.tree, "*.c", r'_LOG_[A-Z]+,\s+"\w+",\s+"(\w+)"')
        self.assert_kept(events, set().union(*(in_sources(ROOT, files, r'"(\w+)"') for files in ("*.c", "*.def"))))

    def test_slot_operations_keep_their_numbers_and_new_ones_need_a_higher_level(self):
        def operations(tree):
            rows = in_sources(tree, "ops.def", r"^IM_(\w+)\((\w+), (\d+),\s+([^,]+),")
            return {(kind, name, number): level for kind, name, number, level in rows}
        old, new = operations(PREVIOUS.tree), operations(ROOT)
        self.assert_kept(old, new)
        self.assertEqual({op for op, level in new.items() if int(level) > PREVIOUS.level}, new.keys() - old.keys())
