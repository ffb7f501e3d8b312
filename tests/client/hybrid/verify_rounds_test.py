"""The daemon verifies its mappings round after round, and `verify` does not pass over rows that have no
item of their own."""

import time
import urllib.request

import pair
import verifying

QUICK = "pause_seconds = 1\nrows_per_second = 1000"  # With a rate there is no budget of time.
ONCE = "pause_seconds = 3600"
TOO_LARGE = "repeat('x', 500000)"


class RoundsTest(verifying.Case):
    def restart(self, verify, mappings=None):
        self.configure(mappings, verify)
        self.daemon.start()

    def record(self, name=None):
        return self.state(f"mapping/{name or self.name}")

    def await_differences(self, count):
        pair.eventually(f"the record has {count} differences", lambda: self.record().get("differences") == count)

    def test_damage_is_reported_until_it_is_repaired(self):
        self.make_table(10)
        self.restart(QUICK)
        pair.eventually("the copy is verified", lambda: self.daemon.said(f"verified mapping={self.name} rows=10"))
        self.damage(3)
        self.await_differences(1)
        pair.eventually("a later round finds it, too", lambda: self.daemon.count("first: stale id=3\n") >= 2)
        self.world.fastpath.do("item", "update", self.name, "--key", "3", "--set", "n=3")
        self.await_differences(0)

    def test_the_key_repair_repairs_and_counts(self):
        self.make_table(10)
        port = pair.free_ports(1)
        self.configure(verify=f"{QUICK}\nrepair = true")
        text = self.daemon.config.read_text(encoding="utf-8")
        self.daemon.config.write_text(text.replace('listen = ""', f'listen = "127.0.0.1:{port}"'), encoding="utf-8")
        self.daemon.start()
        self.world.wait_until_equal(self.name)
        self.world.fastpath.do("item", "delete", self.name, "--key", "4")
        pair.eventually("the repair is logged", lambda: self.daemon.said("items_repaired"))
        self.world.wait_until_equal(self.name)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
            self.assertIn(b"\nfastpath_pair_items_repaired_total 1\n", answer.read())
        self.assertFalse(self.daemon.said("rows_differ"))

    def test_a_protected_mapping_is_repaired(self):
        self.make_table(10)
        self.follow()
        self.damage(3)
        self.restart(QUICK, self.mapping().replace("protect = false", "protect = true\nfresh = false"))
        pair.eventually("the repair is logged", lambda: self.daemon.said("items_repaired"))
        self.world.wait_until_equal(self.name)

    def check_a_long_round(self, key):
        small = self.name + "_small"
        mappings = self.mapping() + self.mapping(small)
        self.make_table(3000, key=key)
        self.make_table(1, small)
        self.follow(mappings)
        self.damage(1)
        self.restart(f"{ONCE}\nrows_per_second = 10", mappings)  # A round would take ten minutes.
        self.await_differences(1)
        pair.eventually("the small table is verified", lambda: self.record(small).get("verified"))
        self.assertFalse(self.record()["verified"])
        self.damage(2)  # The round has passed it.
        self.damage(3000)
        self.restart(f"{ONCE}\nrows_per_second = 100000", mappings)
        pair.eventually("the round ends", lambda: self.record()["verified"])
        self.assertEqual(self.record()["differences"], 2)

    def test_a_long_round_survives_a_restart(self):
        self.check_a_long_round("PRIMARY KEY")

    def test_a_sweep_and_a_verification_reach_both_halves_of_each_group(self):
        fastpath = self.world.fastpath
        self.make_table(1000)
        self.follow()
        fastpath.split_all("--no-wait")
        self.sql(f"TRUNCATE {self.name}; INSERT INTO {self.name} SELECT i, i FROM generate_series(501, 1500) i")
        self.world.wait_until_equal(self.name)
        damaged = [str(key) for key in range(501, 521)]
        for key in damaged:
            self.damage(key)
        fastpath.await_splits()
        fastpath.split_all("--no-wait")
        self.assertEqual(self.verify(1)[0], [("stale", key) for key in damaged])
        fastpath.check_no_postponement()

    def test_without_a_key_a_round_survives_too(self):
        self.check_a_long_round("")

    def test_a_rest_follows_work_unless_the_round_is_late_or_the_file_names_a_rate(self):
        """The costly mapping has the first turn. Its query earns a rest of over two minutes."""
        self.make_table(1)
        self.sql("CREATE FUNCTION costly(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(3.6); RETURN $1; END'")
        mappings = (f'[[mapping]]\nname = "costly"\nkey = {{ id = "{{id}}" }}\n'
                    f'query = "SELECT t.id, costly(t.n) FROM {self.name} t"\n{self.mapping()}')
        self.follow(mappings)
        self.restart("pause_seconds = 1", mappings)
        pair.eventually("the first turn ends", lambda: self.state("verify/costly").get("rows_done"))
        time.sleep(1)
        self.assertFalse(self.record().get("verified"))
        for verify, ended in (("pause_seconds = 1", 1), (QUICK, int(time.time()))):
            self.configure(mappings, verify)
            before = self.record().get("verified")
            self.world.fastpath.do("item", "update", "fastpath_pair", "--key", f'"{self.name}/verify/{self.name}"',
                                   "--set", f"ended={ended}", "--set", f"turn={2 ** 62}")
            self.daemon.start()
            pair.eventually("the other mapping is verified", lambda before=before: self.record().get("verified") != before)

    def test_a_verified_copy_waits_for_the_pause(self):
        """So it is after an upgrade: the record has a verification, and there is no item of a round."""
        self.make_table(10)
        self.make_table(10, "not_verified_yet")
        mappings = self.mapping() + self.mapping("not_verified_yet")
        self.follow(mappings)
        self.verify(0, self.name)
        self.assertEqual(self.state(f"verify/{self.name}"), {})  # At a rate of 0 the daemon does nothing.
        self.damage(3)
        self.restart(ONCE, mappings)
        pair.eventually("the later mapping is verified", lambda: self.record("not_verified_yet").get("verified"))
        self.assertEqual(self.record()["differences"], 0)

    def test_rows_set_aside_fail_a_strict_verification(self):
        self.make_table(10)
        self.follow()
        self.verify(0, "--strict")
        self.sql(f"UPDATE {self.name} SET note = {TOO_LARGE} WHERE id = 3")
        pair.eventually("the row is set aside", lambda: self.state(f"aside/{self.name}/id=3"))
        found, summary = self.verify(0)
        self.assertEqual((found, summary["unfit"], summary["set_aside"]), ([], 1, 1))
        self.verify(1, "--strict")
        self.sql(f"UPDATE {self.name} SET note = 'fits' WHERE id = 3")
        pair.eventually("the note is gone", lambda: not self.state(f"aside/{self.name}/id=3"))
        self.verify(0, "--strict")
        self.world.fastpath.do("item", "put", "fastpath_pair", f'{{"key": "{self.name}/aside/{self.name}/id=4"}}')
        self.assertIn("; noted as set aside: 1 row\n", self.output(self.command("verify", "--strict"), 1))

    def test_rows_without_an_item_of_their_own_differ(self):
        self.make_table(10, key="")
        self.sql(f"UPDATE {self.name} SET note = {TOO_LARGE} WHERE id = 3;"
                 f"INSERT INTO {self.name} VALUES (NULL, 0, 'no key')")
        self.follow()
        self.assertEqual(self.verify(0)[1]["unfit"], 2)
        for row in ("id=3", "id=NULL"):
            self.world.fastpath.do("item", "delete", "fastpath_pair", "--key", f'"{self.name}/aside/{self.name}/{row}"')
        self.daemon.end()
        self.sql(f"DROP INDEX {self.name}_ids")
        self.world.as_of_an_earlier_version(self.name, self.name)
        self.daemon.start()
        self.sql(f"INSERT INTO {self.name} SELECT * FROM {self.name} WHERE id = 5; INSERT INTO {self.name} VALUES (6, 0)")
        self.assertEqual(self.verify(1, "--repair")[0],
                         [("shared_key", "5"), ("shared_key", "6"), ("unfit", "3"), ("unfit", "id=NULL")])
        self.restart(QUICK)
        pair.eventually("the daemon finds them", lambda: self.daemon.said(f"rows_differ mapping={self.name} different=4"))


if __name__ == "__main__":
    verifying.main()
