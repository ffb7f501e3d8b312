"""A copy of PostgreSQL's disk does not become the pair's database, but the real server may get a new address."""

import copy
import subprocess

import fresh_reads
import pair
import served
import takeovers_test

KEY = {"id": {"N": "1"}}


class Clones(takeovers_test.Case):
    def setUp(self):
        super().setUp()
        self.goods()
        self.daemon = self.lead(self.at("production", self.server))

    def at(self, name, server, more=""):
        daemon = self.world.daemon(f"{self.name}_{name}", "")
        daemon.init(f"host=127.0.0.1 port={server.port} dbname=postgres user=pair{more}", self.name, self.name,
                    f"127.0.0.1:{self.world.fastpath.port}", more='write_behind = { name = "name" }')
        return daemon

    def copy_disk(self):
        clone = copy.copy(self.server)
        folder = self.world.folder / self.name
        user = pair.not_root(folder)
        clone.folder, clone.port = folder.resolve(), next(self.world.ports)
        self.server.stop()
        subprocess.run([*user, "cp", "-a", self.server.folder / "data", clone.folder], check=True)
        self.server.start()
        clone.set(port=clone.port)
        clone.start()
        self.addCleanup(clone.kill)
        return clone

    def save(self, text):
        self.sdk.update_item(TableName=self.name, Key=KEY, AttributeUpdates={"name": {"Value": {"S": text}}})

    def name_in(self, server):
        return server.run(f"SELECT name FROM {self.name} WHERE id = 1")

    def assert_follows(self, server):
        price = server.run(f"UPDATE {self.name} SET price = price + {server.port} WHERE id = 1 RETURNING price")
        got = fresh_reads.answer(lambda: self.sdk.get_item(TableName=self.name, Key=KEY, ConsistentRead=True))
        self.assertEqual(got["Item"]["price"], {"N": price})
        self.save(price)
        pair.eventually("the save arrives", lambda: self.name_in(server) == price)

    def pass_log_of_production(self, clone):
        end = self.sql("SELECT pg_current_wal_insert_lsn()")
        pair.eventually("the clone's log is longer", lambda: clone.run(
            f"SELECT pg_logical_emit_message(true, '', repeat('x', 1000000)) > '{end}'") == "t")

    def test_a_clone_of_an_idle_database(self):
        clone = self.copy_disk()
        self.serves(self.daemon)
        self.pass_log_of_production(clone)
        pair.eventually("production reports its stream", lambda: self.status()["following"])
        staging = self.at("staging", clone)
        self.assertIn("to a clone", staging.run("check").stdout)
        staging.start()
        pair.eventually("it knows the clone", lambda: staging.said("leads to a clone"))
        self.stays_out(staging)
        self.assertIn("end it first", staging.run("use").stderr)
        staging.end()
        self.daemon.end()
        self.save("private")
        pod = self.at("pod", clone)
        pod.start()
        self.stays_out(pod)
        self.assert_commands_refuse(pod, "leads to a clone")
        for command in ("owed --write", "verify --repair", "drop"):
            self.assertIn("leads to a clone", pod.run(*command.split()).stderr)
        self.lead(self.daemon)
        self.assert_follows(self.server)
        self.assertEqual(self.name_in(clone), "good 1")

    @served.since_postgres(14)
    def test_a_clone_with_other_commits_needs_use(self):
        clone = self.copy_disk()
        self.assert_follows(self.server)
        self.daemon.end()
        clone.run(f"UPDATE {self.name} SET price = 0")
        self.pass_log_of_production(clone)
        self.save("private")
        staging = self.at("staging", clone)
        self.assert_commands_refuse(staging, "leads to a clone")
        staging.start()
        self.stays_out(staging)
        staging.end()
        self.assertEqual(self.name_in(clone), "good 1")
        staging.do("use")
        self.daemon.start()
        self.stays_out(self.daemon)
        self.lead(staging)
        self.assert_follows(clone)

    @served.since_postgres(14)
    def test_a_moved_server_shows_the_history(self):
        """Its slot has gone back, as after a crash."""
        self.sql("SELECT pg_copy_logical_replication_slot('$t', 'earlier')")
        self.assert_follows(self.server)
        before = self.state()["copy"]
        self.daemon.kill()
        moved = self.copy_disk()
        moved.run(self.named("SELECT pg_drop_replication_slot('$t'); SELECT pg_copy_logical_replication_slot('earlier', '$t');"
                             "UPDATE $t SET price = 9"))
        self.lead(self.at("moved", moved))
        self.assert_follows(moved)
        self.daemon.start()  # The server that was left behind is the clone now.
        self.stays_out(self.daemon)
        self.assertEqual(self.state()["copy"], before)

    def test_another_url_of_the_same_server(self):
        standby = self.stand_by(self.at("standby", self.server, " connect_timeout=30"))
        standby.do("check")
        self.daemon.kill()
        self.serves(standby)
        self.assert_follows(self.server)
        standby.end()
        pair.eventually("the slot is dropped", lambda: standby.run("drop", "--slot-only").returncode == 0)
        self.daemon.start()
        self.stays_out(self.daemon)
        self.assertTrue(self.daemon.said("cannot show the pair's history"))
        self.daemon.do("use")
        self.serves(self.daemon)
        self.stand_by(standby)

    def test_a_silent_clone_takes_no_lease(self):
        link = pair.Link(next(self.world.ports), self.server.port)
        staging = self.at("staging", link)
        link.close()
        self.daemon.end()
        staging.start()
        self.stays_out(staging)
        self.lead(self.daemon)


if __name__ == "__main__":
    served.main()
