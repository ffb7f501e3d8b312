"""A crash leaves a record, a warning and a bug report, all without users' data (cluster/manual/operate/CRASHES.md)."""

import json
import os
import signal
import threading
import unittest

import effort
from buggy import TABLE, WithNodes, key_of, planted
from node import eventually


class Crashes(WithNodes):
    def setUp(self):
        super().setUp()
        self.node = self.add("--groups=1", "--zone=private_zone", "--host=private_host", "--region=private-region",
                             "--backup-folder", self.here / "private_backups")
        self.node.fill(1, "--global-index", "private_index=note:S")

    def test_each_kind_of_crash_is_recorded_and_reported(self):
        node = self.node
        for bug, how in (("abort", signal.SIGABRT), ("overflow", signal.SIGSEGV)):
            node.call("Scan", ConsistentRead=True, **planted(bug, "FilterExpression"))
            self.assertEqual(node.exit_code(), -how)
            record = node.records()[-1]
            self.assertEqual((record["signal"], record["cause"]), (how.name, "bug"))
            self.assertIn("libfastpath_crash_shim.so+", record["stack"])
            self.assertIn(f"stack={record['stack']}\n", node.log())
            node.start()
        self.assertEqual(node.log().count("last_run_crashed"), 2)
        node.expect_warnings("node 1 crashed 2 time(s) within a day, last by SIGSEGV")
        self.assertEqual((node.metric("recent_crashes"), node.metric("recent_unclean_ends")), (2, 0))

        secret = node.fastpath("key", "create", "private_key", "--read", TABLE).split()
        node.put("private_id")
        node.call("private_operation")
        report = node.fastpath("cluster", "report")
        for private in ("private", "planted", "127.0.0.1", *secret):
            self.assertNotIn(private, report)
        [told] = json.loads(report)["nodes"]
        self.assertEqual((told["build"], len(told["records"])), (record["build"], 2))
        self.assertIn("groups = 1", told["settings"])
        self.assertIn("fastpath_recent_crashes 2", told["metrics"])

        node.end(signal.SIGBUS)
        [stopped] = json.loads(node.fastpath("--timeout", "1", "cluster", "report", "--data", node.data))["folders"]
        self.assertIn("signal=SIGBUS cause=sent", stopped["records"][2])
        self.assertIn("cannot read", node.run("cluster", "report", "--data", self.here).stderr)

    def test_a_crash_is_stamped_and_aged_by_the_same_clock(self):
        self.node.end()
        self.node.variables.update(LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"], RELEASE_CLOCK_SHIFT_S=str(2 * 86400))
        self.node.start()
        self.node.end(signal.SIGBUS)
        self.node.start()
        self.assertEqual(self.node.metric("recent_crashes"), 1)

    def test_a_clock_that_is_years_ahead_needs_consent(self):
        def start_after(days):
            self.node.variables.update(LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"], RELEASE_CLOCK_SHIFT_S=str(days * 86400))
            self.node.start()
            self.node.end()

        self.node.end()
        start_after(360)
        start_after(720)
        with self.assertRaisesRegex(AssertionError, "(?s)ended with 2.*last ran 400 days ago.*remove .*/LAST_RUN"):
            start_after(1120)
        (self.node.data / "LAST_RUN").unlink()
        start_after(1120)
        os.truncate(self.node.data / "LAST_RUN", 5)  # The rest is no time long ago.
        start_after(1120)

    def end_in_apply(self, bug, times):
        self.node.call("DeleteItem", Key=key_of(0), **planted(bug))
        for _ in range(times - 1):
            self.assertLess(self.node.exit_code(), 0)
            self.node.relaunch()
        self.assertLess(self.node.exit_code(), 0)
        del self.node.variables["LD_PRELOAD"]
        self.node.start()
        self.assertEqual(len(self.node.items(TABLE)), 1)

    def test_kills_warn_and_stop_no_replica(self):
        self.end_in_apply("kill", effort.amount(3, 10))
        self.node.expect_warnings("node 1 ended without a shutdown three times")

    def test_a_hang_up_is_an_orderly_end(self):
        self.node.end()
        self.node.exit_code()
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_DFL))  # As without nohup.
        self.node.start()
        self.node.process.send_signal(signal.SIGHUP)
        self.assertEqual(self.node.exit_code(), 0)

    def test_failed_allocations_stop_no_replica(self):
        self.end_in_apply("memory", 2)
        self.assertEqual([(each["cause"], each["doing"]) for each in self.node.records()], [("memory", "apply")] * 2)

    @effort.only_long
    def test_old_and_damaged_records_give_no_warning(self):
        self.node.end()
        (self.node.data / "CRASHES").write_bytes(b"crash time=1 signal=SIGSEGV\nunclean time=1\ncrash time= first=x\n\xff\0\n" * 9999)
        self.node.start()
        self.node.expect_warnings()

    @effort.only_long
    def test_a_node_whose_logic_hangs_ends_after_the_signal(self):
        threading.Thread(target=lambda: self.node.call("DeleteItem", Key=key_of(0), **planted("hang")), daemon=True).start()
        eventually("it hangs", lambda: "planted-hang" in self.node.log())
        self.node.end()
        self.assertEqual(self.node.exit_code(), 1)
        self.assertIn("shutdown_overdue", self.node.log())


if __name__ == "__main__":
    unittest.main()
