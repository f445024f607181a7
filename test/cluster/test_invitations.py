"""Joins go on while the group's leader is lost."""
import concurrent.futures
import http.client
import itertools
import threading
import unittest

import three  # isort: split

import server as srv


class Invitations(three.Running, unittest.TestCase):
    def answer(self, path, **body):
        """Repeats the request until a node gives a definite answer."""
        def attempt():
            try:
                status, answer = self.cluster.post(path, body)
            except (OSError, http.client.HTTPException) as error:
                raise AssertionError(error) from error
            assert status != 503, answer
            return status, answer
        return srv.eventually(attempt, 90)

    def ok(self, path, **body):
        status, answer = self.answer(path, **body)
        self.assertEqual(status, 200, (path, answer))
        return answer

    def test_plain_reads_of_a_group_with_a_code_do_not_need_the_slot_of_the_reader(self):
        cluster = self.cluster = self.serve({"cluster": {"slotCount": 6, "slotReplicaCount": 1}}).settle()
        group = {"channel_id": self.ok("/group/create", login_uid="ann", request_id="1")["channel_id"]}
        reader = next(uid for uid in map(str, range(100)) if cluster.leader_of(uid) is not cluster.leader_of(group["channel_id"]))
        self.ok("/group/add", **group, uids=[reader])
        self.ok("/group/member", **group, member=reader, role="admin")
        code = self.ok("/group/invite", **group)["code"]
        self.assertEqual(self.ok("/group/info", **group, login_uid=reader, include=["joining"])["invite"]["code"], code)
        cluster.lose(cluster.leader_of(reader))
        self.assertEqual(self.ok("/group/info", **group, login_uid=reader)["role"], "admin")

    def test_joins_survive_the_leader_and_a_replaced_code_stays_ended(self):
        cluster = self.cluster = self.serve({"cluster": {"slotCount": 4}, "clients": {"newChatsPerHour": 100}}).settle()
        group = {"channel_id": self.ok("/group/create", login_uid="ann", request_id="1")["channel_id"]}
        old, link = ({**group, **self.ok("/group/invite", **group, login_uid="ann")} for _ in "12")
        leader, joined, lost = cluster.leader_of(group["channel_id"]), [], threading.Event()

        def join(worker):
            """Its last join begins after the loss."""
            for i in itertools.count():
                last = lost.is_set()
                self.ok("/group/join", **link, login_uid=f"u{worker}-{i % 100}")
                joined.append(f"u{worker}-{i % 100}")
                if last:
                    return

        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            workers = [pool.submit(join, worker) for worker in range(3)]
            try:
                srv.wait_for(lambda: len(joined) >= 6, 60)
                cluster.lose(leader)
            finally:
                lost.set()
            for worker in workers:
                worker.result()
        for _ in cluster.up:
            self.assertEqual(self.ok("/group/preview", **link, login_uid="eve")["member_count"], len(set(joined)) + 1)
            self.assertEqual(self.answer("/group/join", **old, login_uid="eve")[0], 403)
        for uid in joined[-9:]:
            srv.eventually(lambda uid=uid: self.assertEqual(
                [row["channel_id"] for row in self.ok("/conversation/list", uid=uid)["conversations"]], [group["channel_id"]]), 60)


if __name__ == "__main__":
    unittest.main()
