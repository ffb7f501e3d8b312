"""A plain cluster under load goes through the three steps, then changes all keys and its authority without a restart."""

import concurrent.futures
import json
import re
import shutil

from nodes import Case, effort, eventually, main, output

BATCH = 200


class Changeover(Case):
    def load(self):
        """Every write must succeed."""
        for _ in effort.turns(lambda: self.stop, 0.1):
            lines = "".join(f'{{"id":"{self.written + i}"}}\n' for i in range(BATCH))
            output(self.nodes[self.written // BATCH % 3].fastpath("import", "items", ca=self.trusted, input=lines))
            self.written += BATCH

    def goes_on(self):
        goal = self.written + 2 * BATCH
        eventually("more writes", lambda: self.loading.result() if self.loading.done() else self.written >= goal)

    def step(self, mode):
        for node in self.nodes:
            node.configure({"tls.mode": mode})
        output(self.nodes[0].fastpath("cluster", "rolling-restart", "--pause", "0", ca=self.trusted))
        self.assertEqual([node["tls"] for node in self.nodes[0].status(self.trusted)["nodes"]], [mode] * 3)
        self.goes_on()
        for node in self.nodes:
            eventually("the gateway", lambda: node.http("gateway", self.ours.context(), "GET", "/healthz")[0] == 200)
            self.assertEqual(node.dynamodb(self.ours.context(), "ListTables")["TableNames"], ["items"])

    def trust(self, *authorities):
        """Replaces the file that the nodes and the load trust, and waits until the nodes have read it."""
        reloads = [node.log().count("tls_files_reloaded") for node in self.nodes]
        new = self.folder / "new"
        new.write_text("".join(authority.ca.read_text() for authority in authorities))
        new.rename(self.trusted)
        for node, before in zip(self.nodes, reloads):
            node.logs("tls_files_reloaded", before + 1)
        self.goes_on()

    def rotate(self):
        def status():
            return self.nodes[0].status(self.trusted)
        old_keys = {node["key"] for node in status()["nodes"]}
        new_files = [self.theirs("node", f"n{i}") for i in range(3)]
        self.trust(self.ours, self.theirs)
        shutil.copy(new_files[0][1], self.ours.folder)  # A key without its certificate.
        eventually("the warning", lambda: "still uses its earlier TLS files" in str(status()["warnings"]))
        for file in sum(new_files, ()):
            shutil.copy(file, self.ours.folder)
        eventually("the new keys in the rows", lambda: not old_keys & {node["key"] for node in status()["nodes"]})
        self.trust(self.theirs)
        eventually("no warning is left", lambda: not status()["warnings"])
        self.assertEqual([node.log().count("restarting") for node in self.nodes], [3] * 3)

    def test_no_write_fails_or_is_lost(self):
        self.nodes = self.cluster([{}] * 3)
        trusted = self.folder / "trusted.crt"
        for i, node in enumerate(self.nodes):
            node.configure({**self.ours.settings(self.ours("node", f"n{i}")), "tls.ca_file": trusted, "tls.crl_file": ""})
        shutil.copy(self.ours.ca, trusted)
        self.stop, self.written, self.trusted = False, 0, None
        self.loading = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(self.load)
        try:
            self.step("accept")
            self.step("send")
            eventually("the count", lambda: re.search("plain_total [1-9]", self.nodes[0].http("http", None, "GET", "/metrics")[1]))
            self.trusted = trusted
            self.goes_on()
            self.step("require")
            self.rotate()
        finally:
            self.stop = True
        self.loading.result()
        exported = output(self.nodes[0].fastpath("export", "items", ca=trusted)).splitlines()
        self.assertTrue(sorted(int(json.loads(line)["id"]) for line in exported) == list(range(self.written)))
        output(self.nodes[0].fastpath("cluster", "digest", ca=trusted))
        print(f"{self.written} writes")


if __name__ == "__main__":
    main()
