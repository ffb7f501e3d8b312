"""Editors use two copies of the example's service while each part is killed with SIGKILL. The editors' own
journals then judge both stores: nothing that was acknowledged is lost, and nothing happened twice.

FASTPATH_EXAMPLE_ROUNDS repeats the kills; FASTPATH_SEED fixes their order.
"""

import concurrent.futures
import os
import random
import threading
import time
import unittest

from stack import NO_LIMITS, Stack, effort, eventually

ROUNDS = int(os.environ.get("FASTPATH_EXAMPLE_ROUNDS", "1"))
SEED = int(os.environ.get("FASTPATH_SEED", random.randrange(2**32)))
EDITORS = 8
CALM_PAUSE_S = effort.amount(1, 0)  # It is added before each step while parts start again.


class Editor:
    """The only writer of one proposal, so it knows what each read has to return."""

    def __init__(self, test, name, services):
        self.test, self.name, self.services = test, name, services
        self.random = random.Random(f"{SEED} {name}")
        self.token, self.steps, self.snapshots, self.audit = "", 0, [], []
        self.expected = {"title": name, "state": "draft", "draft": None, "published": None}
        self.id = self.commit("added", "POST", "proposals", {"title": name})["id"]
        self.path = f"proposals/{self.id}"
        self.tag = self.do("GET", self.path)["proposal"]["draft_tag"]
        self.autosave()

    def do(self, *arguments):
        body = self.random.choice(self.services).do(*arguments, user=self.name, after=self.token)
        self.token = body.get("token", self.token)
        return body

    def commit(self, action, *arguments):
        body = self.do(*arguments)
        self.expected["version"] = body["version"]
        self.audit.append(f"{action}|{body['version']}")
        return body

    def autosave(self):
        self.expected["draft"] = f"draft {self.steps} of {self.name}"
        self.tag = self.do("PUT", f"{self.path}/draft", {"draft": self.expected["draft"], "draft_tag": self.tag})["draft_tag"]

    def rename(self):
        self.expected["title"] = f"title {self.steps}"
        self.commit("renamed", "PATCH", self.path, {"title": self.expected["title"], "version": self.expected["version"]})

    def publish(self):
        self.commit("published", "POST", f"{self.path}/publish", {"version": self.expected["version"], "draft_tag": self.tag})
        self.expected.update(state="published", published=self.expected["draft"])

    def snapshot(self):
        self.snapshots.append(self.expected["draft"])
        self.test.assertEqual(self.do("POST", f"{self.path}/snapshots", {"draft_tag": self.tag})["number"], len(self.snapshots))

    def fetch(self):
        proposal = self.do("GET", self.path)["proposal"]
        self.test.assertEqual({name: proposal.get(name) for name in self.expected}, self.expected, self.token)

    def work(self, stop):
        while not stop.wait(self.random.uniform(0, 0.06)):
            self.test.all_run.wait(CALM_PAUSE_S)
            self.steps += 1
            self.random.choice([self.autosave] * 5 + [self.rename, self.publish, self.snapshot])()
            self.fetch()

    def judge(self):
        self.fetch()
        self.test.assertEqual(stack.sql(f"SELECT {', '.join(self.expected)} FROM proposals WHERE id = '{self.id}'"),
                              "|".join(str(value or "") for value in self.expected.values()))
        self.test.assertEqual(stack.sql(f"SELECT action, version FROM audit WHERE editor = '{self.name}' ORDER BY number").split(),
                              self.audit)
        self.test.assertEqual([each["text"] for each in self.do("GET", f"{self.path}/snapshots")["snapshots"]],
                              self.snapshots[::-1][:100])


class KillsTest(unittest.TestCase):
    def kill_and_restart(self, parts, pause_s):
        for part in parts:
            if part in self.services:
                self.services[part].kill()
            else:
                stack.kill(part)
        self.all_run.clear()
        time.sleep(pause_s)
        stack.restart()
        for service in self.services.values():
            service.start()
        self.all_run.set()

    def wait_for_progress(self):
        goal = sum(editor.steps for editor in self.editors) + effort.amount(3, 5) * EDITORS

        def reached():
            for work in self.works:
                if work.done():
                    work.result()  # Raises the editor's failure.
            return sum(editor.steps for editor in self.editors) >= goal
        eventually("the editors go on", reached)

    def test_nothing_is_lost_or_done_twice(self):
        print(f"FASTPATH_SEED={SEED}", flush=True)
        chosen, stop = random.Random(SEED), threading.Event()
        self.all_run = threading.Event()
        self.all_run.set()
        stack.start()
        self.services = {f"service{copy}": stack.service(*NO_LIMITS, copy=copy) for copy in range(2)}
        for service in self.services.values():
            self.addCleanup(service.kill)
        self.editors = [Editor(self, f"editor{i}", list(self.services.values())) for i in range(EDITORS)]
        nodes = ["node1", "node2", "node3"]
        with concurrent.futures.ThreadPoolExecutor(EDITORS) as threads:
            self.works = [threads.submit(editor.work, stop) for editor in self.editors]
            try:
                for _ in range(ROUNDS):
                    kills = [["service0"], ["pair"], ["postgres"], [chosen.choice(nodes)], [*self.services, "pair", "postgres", *nodes]]
                    for parts in chosen.sample(kills, len(kills)):
                        self.wait_for_progress()
                        print("kill -9", *parts, flush=True)
                        self.kill_and_restart(parts, chosen.uniform(0.1, 0.8))
                self.wait_for_progress()
            finally:
                stop.set()
        for work in self.works:
            work.result()
        stack.pair("owed", "--wait")
        for editor in self.editors:
            editor.judge()
        stack.pair("verify")
        print(f"{sum(editor.steps for editor in self.editors)} writes, each read back")


if __name__ == "__main__":
    stack = Stack(nodes=3)
    stack.run_tests()
