"""No command, flag, configuration key, route, metric or log event of a release is gone."""
import re

from releases import FIRST, NEW, NUMBERED, ROOT, V0_8, Case, command, run, srv, start


def in_sources(tree, files, pattern):
    return {found for folder in ("lib", "server") for path in (tree / folder).rglob(files)
            for found in re.findall(pattern, path.read_text(), re.M)}


def released(names):
    return set().union(*(names(release.tree) for release in NUMBERED))


def metrics(node):
    return set(re.findall(r"^# TYPE (\w+ \w+)", node.call("GET", "/metrics")[1], re.M))


class Names(Case):
    def assert_kept(self, old, new):
        self.assertGreater(len(old), 10)
        self.assertEqual(sorted(set(old) - set(new)), [], "these are gone")

    def compare_programs(self, names):
        new = names(NEW)
        for release in (FIRST, *NUMBERED):
            self.assert_kept(names(release.server), new)

    def test_commands_and_flags(self):
        self.compare_programs(lambda program: re.findall(r"(?<=^  )[a-z-]+|(?<=^  .. )--[\w-]+", run(program, "help"), re.M))

    def test_configuration_keys(self):
        node = self.serve(V0_8.options, start=False)    # which every release accepts
        key = re.compile(r"^([\w.]+): (?!config: )", re.M)
        self.compare_programs(lambda program: key.findall(command(program, node, "check-config", "-v")))

    def test_example_configurations_are_accepted(self):
        for release in (FIRST, *NUMBERED):
            run(NEW, "check-config", "--config", release.tree / "server/wk.yaml", cwd=self.node().root)

    def test_routes(self):
        def routes(tree):
            return in_sources(tree, "*.def", r'^WK_ROUTE\((\w+), "(\w+)", "([^"]+)"')
        self.assert_kept(routes(FIRST.tree) | released(routes), routes(ROOT))

    def test_metrics_of_a_single_node(self):
        self.compare_programs(lambda program: metrics(start(program, self.serve(V0_8.options, start=False))))

    def test_metrics_of_a_cluster(self):
        old, new, _ = self.cluster(self.old.server, NEW, NEW).nodes
        srv.eventually(lambda: self.assert_kept(metrics(old), metrics(new)))

    def test_metrics_of_optional_features(self):
        def names(tree):
            return set().union(*(in_sources(tree, files, r'(?:"|# TYPE )(wkim_\w+)(?:"| (?:counter|gauge|histogram))')
                                 for files in ("*.c", "*.def")))
        self.assert_kept(released(names), names(ROOT))

    def test_log_events(self):
        events = released(lambda tree: in_sources(tree, "*.c", r'_LOG_[A-Z]+,\s+"\w+",\s+"(\w+)"'))
        self.assert_kept(events, in_sources(ROOT, "*.c", r'"(\w+)"'))

    def test_slot_operations_keep_their_numbers_and_new_ones_need_a_higher_level(self):
        def operations(tree):
            rows = in_sources(tree, "ops.def", r"^IM_(\w+)\((\w+), (\d+),\s+([^,]+),")
            return {(kind, name, number): level for kind, name, number, level in rows}
        new = operations(ROOT)
        for release in NUMBERED:
            old = operations(release.tree)
            self.assert_kept(old, new)
            self.assertEqual({op for op, level in new.items() if int(level) > release.level}, new.keys() - old.keys())
