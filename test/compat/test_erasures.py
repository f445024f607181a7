"""Text that was erased from a stream under 0.7.0 stays erased, and the rows that say so do not disturb that release."""
from releases import NEW, V0_7, Case, srv, start, status, three

# isort: split
from test_erased_streams import BEGINNING, LATER, WRITTEN, Answer, replace_in_every_way, whole

OPTIONS = {"defaults": "0.7", "cluster": {"slotCount": 1}, "storage": {"sync": False}}


class Erasures(Case):
    old = V0_7

    def expect(self, answers: dict[Answer, str]) -> None:
        for answer in answers:
            answer.go_on()
        self.assertEqual({a.name: a.text() for a in answers}, {a.name: text for a, text in answers.items()})

    def test_the_data_of_0_7_0_reads_as_erased(self) -> None:
        node = start(self.old.server, self.node(**OPTIONS))
        answers = replace_in_every_way(node)
        answers[Answer(node, "by-a-delta").write()] = BEGINNING + LATER
        start(self.old.server, node)  # saves the secret
        list(answers)[-1].put("delta", whole(BEGINNING))
        answers[Answer(node, "intact").write(BEGINNING)] = WRITTEN + LATER
        start(NEW, node)
        self.expect(answers)

    def test_the_replicas_of_a_mixed_cluster_stay_identical(self) -> None:
        cluster = self.cluster(NEW, self.old.server, NEW, options=srv.merged(self.old.options, OPTIONS))
        asked = cluster.nodes[0]

        def lead(index: int) -> None:
            def leads() -> bool:
                asked.post("/cluster/slots/0/leader", {"node_id": three.FIRST_ID + index})
                return bool(status(asked)["slots"][0]["leader"] == three.FIRST_ID + index)
            srv.wait_for(leads, 60, "the new leader")

        lead(0)
        answers = replace_in_every_way(asked)
        answers[Answer(asked, "by-a-delta").write().put("note").put("delta", whole(BEGINNING))] = BEGINNING + LATER
        texts = [answer.text() for answer in answers]
        lead(1)
        self.assertEqual([answer.text() for answer in answers], texts)
        for answer in list(answers)[:2]:  # 0.7.0 writes their rows again
            answer.put("note")
        lead(2)
        self.expect(answers)
        self.assertEqual(asked.post("/cluster/verify", {})[0], 200)
        verified = srv.wait_for(lambda: (v := asked.call("GET", "/cluster/verify")[1])["state"] == "done" and v, 90, "the verification")
        self.assertEqual((verified["slots_compared"], verified["differences"]), (1, 0))
