"""Changes of the catalogue: the items end right, or the mapping stops and says why. Other mappings and the
application's statements go on. migrations/ tries random mixtures; these are single cases with a name."""

import json

import served
from served import mapping

CARDS = '''[[mapping]]
name = "$t"
key = { id = "{id}" }
query = "SELECT g.id, $t_tag(min(p.name)) AS part FROM $t_goods g JOIN $t_parts p ON p.price = g.id GROUP BY g.id"
'''


class RepairTest(served.Case):
    def check(self, *changes):
        """The daemon runs during every other change, and is stopped during the rest. A long run tries each in both ways."""
        for turn, change in enumerate(changes, served.MAJOR):
            for stopped in served.pair.effort.amount([turn % 2 == 0], [False, True]):
                with self.subTest(change=change, stopped=stopped):
                    if stopped:
                        self.assertEqual(self.daemon.end(), 0)
                    self.sql(change)
                    if stopped:
                        self.daemon.start()
                    self.assert_equal()

    def test_values_change_without_an_event(self):
        self.goods()
        self.follow()
        self.check("ALTER TABLE $t ALTER price TYPE int USING price * 10",
                   "UPDATE $t SET name = 'set'; ALTER TABLE $t DROP name, ADD name text",
                   "ALTER TABLE $t DROP IF EXISTS colour, ADD colour text DEFAULT 'red'")

    def test_a_change_is_undone_before_the_next_look(self):
        self.goods("id int PRIMARY KEY, name text, price int, cost int")
        self.follow()
        swap = "ALTER TABLE $t RENAME price TO x; ALTER TABLE $t RENAME cost TO price; ALTER TABLE $t RENAME x TO cost;"
        self.check(f"BEGIN; {swap} UPDATE $t SET cost = cost + 1; {swap} COMMIT",
                   "BEGIN; ALTER TABLE $t ADD x int; UPDATE $t SET x = 1, price = price + 1; ALTER TABLE $t DROP x; COMMIT",
                   """BEGIN; ALTER TABLE $t REPLICA IDENTITY FULL, DROP CONSTRAINT $t_pkey; INSERT INTO $t VALUES (1, 'twin');
                      DELETE FROM $t WHERE name = 'twin'; ALTER TABLE $t ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT; COMMIT""")

    def test_the_publication_hides_changes_for_a_while(self):
        self.goods()
        self.follow()
        write = "UPDATE $t SET price = price + 1;"
        self.check(f"BEGIN; ALTER PUBLICATION $t DROP TABLE $t; {write} ALTER PUBLICATION $t ADD TABLE $t; COMMIT",
                   f"ALTER PUBLICATION $t SET (publish = 'insert'); {write}",
                   f"DROP PUBLICATION $t; {write}")

    def test_partitions_come_and_go(self):
        self.partitioned()
        self.follow()
        bounds = "FOR VALUES FROM (100) TO (200)"
        self.check(f"""BEGIN; DROP TABLE IF EXISTS $t_2; CREATE TABLE $t_2 (LIKE $t); INSERT INTO $t_2 VALUES (100);
                       ALTER TABLE $t ATTACH PARTITION $t_2 {bounds}; COMMIT""",
                   f"""BEGIN; ALTER TABLE $t DETACH PARTITION $t_2; UPDATE $t_2 SET id = id + 1;
                       ALTER TABLE $t ATTACH PARTITION $t_2 {bounds}; COMMIT""",
                   """BEGIN; CREATE TABLE $t_3 PARTITION OF $t DEFAULT; INSERT INTO $t VALUES (300);
                      DROP TABLE $t_3; COMMIT""")

    def test_a_partition_is_truncated_in_its_first_file(self):
        self.partitioned()
        self.follow()
        self.sql("""BEGIN; SELECT txid_current(); SAVEPOINT later; CREATE TABLE $t_2 PARTITION OF $t DEFAULT;
            INSERT INTO $t VALUES (400); TRUNCATE $t_2; COMMIT""")
        self.assert_equal()

    def test_the_stream_keeps_an_old_description_of_the_root(self):
        self.partitioned()
        self.follow()
        copy = self.state()["copy"]
        self.sql("""BEGIN; ALTER TABLE $t REPLICA IDENTITY NOTHING; UPDATE $t SET price = 0;
            ALTER TABLE $t REPLICA IDENTITY DEFAULT; COMMIT; DELETE FROM $t WHERE id = 1""")
        self.assert_equal()
        self.assertEqual(self.state()["copy"], copy)

    def test_a_function_of_a_query_is_replaced(self):
        self.goods(table="$t_goods")
        self.goods(table="$t_parts")
        self.sql("ALTER TABLE $t_parts REPLICA IDENTITY FULL")
        function = "CREATE OR REPLACE FUNCTION $t_tag(text) RETURNS text IMMUTABLE RETURN "
        self.sql(function + "$1")
        self.follow(CARDS)
        self.sql(function + "upper($1)")
        self.assert_equal(rows="(SELECT price AS id, upper(name) AS part FROM $t_parts)")

    def test_health_and_wait_tell_of_a_repair(self):
        self.goods()
        self.follow()
        self.assertEqual(self.get("/healthz"), (200, "follows\n"))
        stream = json.loads(self.get("/changes")[1])["stream"]
        open_transaction = self.session("CREATE TABLE $t_other ()")  # The copy's snapshot waits for it.
        self.sql("ALTER TABLE $t ALTER price TYPE int USING price * 100")
        served.pair.eventually("the monitor notices it by itself", lambda: self.get("/healthz")[0] == 503)
        self.assertEqual(self.ask(timeout_ms=100), 504)
        self.assertEqual((self.state()["state"], self.metric("mappings_repairing")), ("repairing", 1))
        self.assertIn('the column "price"', self.state()["reason"])
        open_transaction.communicate()
        self.assert_equal()
        self.assertEqual(self.get("/healthz")[0], 200)
        served.pair.eventually("cached reports end", lambda: self.get("/changes")[0] == 200 and stream not in self.get("/changes")[1])

    def test_harmless_changes_start_no_copy(self):
        self.goods()
        self.sql("ALTER TABLE $t ADD kind int DEFAULT 7")
        self.follow()
        copy = self.state()["copy"]
        for change in ("VACUUM (FREEZE, ANALYZE) $t", "VACUUM FULL $t", "CREATE INDEX CONCURRENTLY ON $t (price)",
                       "REINDEX TABLE CONCURRENTLY $t", "ALTER TABLE $t ALTER price SET DEFAULT 1",
                       "GRANT SELECT ON $t TO PUBLIC", "ALTER TABLE $t REPLICA IDENTITY FULL",
                       "ALTER TABLE $t ADD note text; UPDATE $t SET note = 'new' WHERE id = 1",
                       "TRUNCATE $t; INSERT INTO $t VALUES (9)"):
            with self.subTest(change=change):
                self.sql(change)
                self.assert_equal()
                self.assertEqual(self.state()["copy"], copy)


class StopTest(served.Case):
    def follow_two(self, first=None):
        self.goods(table="$t_other")
        self.follow((first or mapping("$t")) + mapping("$t_other"))

    def assert_only_it_is_stopped(self, cause, words):
        self.assert_stopped(cause, words)
        self.sql("UPDATE $t SET price = price + 1; DELETE FROM $t WHERE id = 1; UPDATE $t_other SET price = price + 1")
        self.assert_equal("$t_other")

    def test_a_partition_without_an_identity(self):
        self.partitioned()
        self.follow_two()
        self.sql("ALTER TABLE $t_1 REPLICA IDENTITY NOTHING")
        self.assert_only_it_is_stopped("identity", "_1 has no replica identity")
        self.assertEqual(self.daemon.end(), 0)
        self.daemon.start()
        self.assert_only_it_is_stopped("identity", "_1 has no replica identity")
        self.sql("ALTER TABLE $t_1 REPLICA IDENTITY DEFAULT")
        self.assert_equal()

    def test_an_unlogged_partition(self):
        self.partitioned()
        self.follow_two()
        self.sql("ALTER TABLE $t_1 SET UNLOGGED")
        self.assert_only_it_is_stopped("unsent", "is unlogged")
        self.sql("ALTER TABLE $t_1 SET LOGGED")
        self.assert_equal()

    def test_a_child_that_an_earlier_version_published(self):
        self.goods()
        self.follow_two()
        self.sql("CREATE TABLE $t_child () INHERITS ($t); ALTER PUBLICATION $t ADD TABLE $t_child;"
                 "INSERT INTO $t_child VALUES (9)")
        self.assert_only_it_is_stopped("unsent", "inherits from")

    def test_the_key_loses_its_index(self):
        self.goods()
        self.sql("ALTER TABLE $t REPLICA IDENTITY FULL")
        self.follow_two()
        self.sql("ALTER TABLE $t DROP CONSTRAINT $t_pkey")
        self.assert_only_it_is_stopped("key", "no unique index")

    @served.since_postgres(15)
    def test_a_column_list(self):
        self.goods()
        self.follow_two()
        self.sql("ALTER PUBLICATION $t SET TABLE $t (id, price), $t_other")
        self.assert_only_it_is_stopped("publication", 'withholds the column "name"')
        self.edit(mapping(self.name), mapping(self.name, more='leave = ["name"]'))
        self.assertEqual(self.wait(), 200)
        self.sql("UPDATE $t SET price = 0")
        self.assert_equal(rows="(SELECT id, price FROM $t)")

    def test_a_publication_of_another_role_is_not_changed(self):
        self.goods()
        self.sql("CREATE ROLE $t; CREATE PUBLICATION $t FOR TABLE $t; ALTER PUBLICATION $t OWNER TO $t")
        self.follow()
        self.sql("ALTER TABLE $t REPLICA IDENTITY NOTHING")
        self.assert_stopped("identity", "has no replica identity")
        self.assertEqual(self.sql("SELECT count(*) FROM pg_publication_tables WHERE pubname = '$t'"), "1")
        served.pair.eventually("status warns", lambda: "DROP TABLE" in "".join(self.status()["warnings"]))


class RefusalTest(served.Case):
    def refused(self, words, mappings=None, table="$t"):
        self.configure(mappings)
        self.assert_refused(words)
        self.assertEqual(self.sql("SELECT count(*) FROM pg_publication WHERE pubname = '$t'"), "0")
        self.sql(f"UPDATE {table} SET name = upper(name)")

    def test_a_deferrable_key(self):
        self.goods("id int PRIMARY KEY DEFERRABLE, name text, price int")
        self.refused("DEFERRABLE")
        self.sql("ALTER TABLE $t REPLICA IDENTITY FULL")  # Now UPDATE would work, but `SET id = id + 1` loses items.
        self.refused("no unique index")

    def test_a_child_without_a_key(self):
        self.goods()
        self.sql("CREATE TABLE $t_child () INHERITS ($t); INSERT INTO $t_child VALUES (9)")
        self.refused("inherits from")

    def test_full_without_a_unique_index(self):
        self.goods("id int, name text, price int")
        self.sql("ALTER TABLE $t REPLICA IDENTITY FULL")
        self.refused("no unique index")
        self.sql("CREATE UNIQUE INDEX ON $t (id)")
        self.daemon.start()
        self.assert_equal()

    def test_full_on_the_root_alone(self):
        self.goods(table="$t_goods")
        self.sql(f"""CREATE TABLE $t_parts ({served.GOODS}) PARTITION BY RANGE (id); ALTER TABLE $t_parts REPLICA IDENTITY FULL;
            CREATE TABLE $t_parts_1 PARTITION OF $t_parts DEFAULT; INSERT INTO $t_parts SELECT * FROM $t_goods;
            CREATE FUNCTION $t_tag(text) RETURNS text IMMUTABLE RETURN $1""")
        self.refused("_parts_1 lacks price", CARDS, "$t_parts")
        self.sql(self.daemon.run("check", "--script").stdout)
        self.daemon.start()
        self.assertEqual(self.wait(), 200)
        self.sql("DELETE FROM $t_parts WHERE id = 2")
        self.assert_equal(rows="(SELECT price AS id, name AS part FROM $t_parts)")

    @served.since_postgres(18)
    def test_full_with_a_generated_column(self):
        self.goods(served.GOODS + ", twice int GENERATED ALWAYS AS (2 * price) STORED")
        self.sql("ALTER TABLE $t REPLICA IDENTITY FULL")
        self.refused("generated column")
        self.sql("CREATE PUBLICATION $t FOR TABLE $t WITH (publish_generated_columns = stored)")
        self.daemon.start()
        self.assertEqual(self.wait(), 200)
        self.sql("UPDATE $t SET price = 3")
        self.assert_equal(rows="(SELECT id, name, price FROM $t)")


class UpgradeTest(served.Case):
    def test_a_doubtful_mapping_of_an_earlier_version_goes_on(self):
        self.goods()
        self.sql("ALTER TABLE $t REPLICA IDENTITY FULL")
        self.follow()
        copy = self.state()["copy"]
        self.assertEqual(self.daemon.end(), 0)
        self.sql("ALTER TABLE $t DROP CONSTRAINT $t_pkey")
        self.world.as_of_an_earlier_version(self.name, self.name)
        for _ in range(2):
            self.daemon.start()
            self.sql("UPDATE $t SET price = price + 1")
            self.assert_equal()
            self.assertEqual((self.state()["copy"], self.metric("warnings")), (copy, 1))
            self.assertEqual(self.daemon.end(), 0)


if __name__ == "__main__":
    served.main()
