"""The first fresh read after a migration sees it, or fails.

Each test reads just before its migration, so the daemon's last look at the catalogue is a recent one.
"""

import fresh_reads
import pair
import served
from fresh_reads import answer, mapping

JOIN = 'query = "SELECT g.id, p.price FROM public.$t g JOIN public.$t_prices p ON p.id = g.id"'
PARTITIONED = f"""CREATE TABLE @ ({served.GOODS}) PARTITION BY RANGE (id);
    CREATE TABLE @_low PARTITION OF @ FOR VALUES FROM (0) TO (100) PARTITION BY RANGE (id);
    CREATE TABLE @_1 PARTITION OF @_low FOR VALUES FROM (0) TO (100);
    INSERT INTO @ VALUES (1, 'good', 1)"""


class Migrations(fresh_reads.Case):
    def assert_seen(self, sql: str, expected: str | None, attribute: str = "price") -> None:
        self.deploy()
        self.assertNotEqual(answer(self.item).get(attribute), expected)
        self.sql(sql)
        self.assertEqual(answer(self.item).get(attribute), expected, sql)

    def assert_stops(self, sql: str, undo: str) -> None:
        self.deploy()
        answer(self.item)
        self.sql(sql)
        self.assert_fails("stopped")
        self.sql(undo)
        pair.eventually("the mapping goes on", lambda: self.wait() == 200)

    def check_partitions(self, table: str) -> None:
        for sql, price in (("TRUNCATE @_1", None),
                           ("INSERT INTO @ VALUES (1, 'back', 2)", "2"),
                           ("ALTER TABLE @_low DETACH PARTITION @_1", None),
                           ("ALTER TABLE @_low ATTACH PARTITION @_1 FOR VALUES FROM (0) TO (100)", "2"),
                           ("ALTER TABLE @ DETACH PARTITION @_low CONCURRENTLY", None),
                           ("ALTER TABLE @ ATTACH PARTITION @_low FOR VALUES FROM (0) TO (100)", "2"),
                           ("DROP TABLE @_1", None)):
            self.assert_seen(sql.replace("@", table), price)

    def test_columns(self) -> None:
        self.begin()
        self.assert_seen("ALTER TABLE $t ALTER price TYPE int USING price + 1", "2")
        self.assert_seen("ALTER TABLE $t ADD later int DEFAULT 5", "5", "later")
        self.assert_seen("ALTER TABLE $t RENAME later TO last", "5", "last")
        self.assert_seen("ALTER TABLE $t DROP last", None, "last")

    def test_partitions(self) -> None:
        self.sql(PARTITIONED.replace("@", "$t"))
        self.follow(mapping())
        self.check_partitions("$t")

    def test_a_joined_table(self) -> None:
        self.sql(PARTITIONED.replace("@", "$t_prices"))
        self.begin(mapping(source=JOIN))
        self.assert_seen("ALTER TABLE $t_prices ALTER price TYPE int USING price + 6", "7")
        self.check_partitions("$t_prices")

    def test_a_table_takes_the_name(self) -> None:
        self.sql("CREATE SCHEMA blue; CREATE SCHEMA green")
        for table, price in (("blue.$t", 1), ("blue.$t_next", 2), ("green.$t", 3)):
            self.sql(f"CREATE TABLE {table} ({served.GOODS}); INSERT INTO {table} VALUES (1, 'good', {price})")
        self.follow(mapping(source='from = "blue.$t"'))
        self.assert_seen("BEGIN; ALTER TABLE blue.$t RENAME TO $t_old; ALTER TABLE blue.$t_next RENAME TO $t; COMMIT", "2")
        self.assert_seen("BEGIN; ALTER SCHEMA blue RENAME TO former; ALTER SCHEMA green RENAME TO blue; COMMIT", "3")

    def test_the_publication(self) -> None:
        self.begin()
        self.assert_seen("ALTER PUBLICATION $t DROP TABLE $t; UPDATE $t SET price = 2", "2")
        self.assert_seen("ALTER PUBLICATION $t SET (publish = 'insert'); UPDATE $t SET price = 3;"
                         "ALTER PUBLICATION $t SET (publish = 'insert, update, delete, truncate')", "3")
        self.assert_stops("CREATE TABLE $t_child () INHERITS ($t)", "DROP TABLE $t_child")

    def test_a_partition_whose_parent_is_published(self) -> None:
        self.sql(PARTITIONED.replace("@", "$t"))
        self.follow(mapping(source='from = "public.$t_1"'))
        self.assert_price(1)
        self.sql("ALTER PUBLICATION $t ADD TABLE $t; UPDATE $t SET price = 2")
        self.assertNotEqual(fresh_reads.attempt(self.price), 1)

    def test_types(self) -> None:
        self.sql("CREATE TYPE $t_state AS ENUM ('open'); CREATE TYPE $t_pair AS (a int, b int);"
                 "CREATE TABLE $t (id int PRIMARY KEY, state $t_state, pair $t_pair); INSERT INTO $t VALUES (1, 'open', '(1,2)')")
        self.follow(mapping(more=fresh_reads.FRESH + 'as = { pair = "string" }'))
        self.assert_seen("ALTER TYPE $t_state RENAME VALUE 'open' TO 'active'", "active", "state")
        self.assert_seen("ALTER TYPE $t_pair DROP ATTRIBUTE b", "(1)", "pair")

    def test_functions_of_a_query(self) -> None:
        inner = "CREATE OR REPLACE FUNCTION $t_rate() RETURNS int IMMUTABLE LANGUAGE sql RETURN "
        outer = "CREATE OR REPLACE FUNCTION $t_gross(net int) RETURNS int IMMUTABLE LANGUAGE sql RETURN net * public.$t_rate() + "
        self.sql(f"{inner} 1; {outer} 0; CREATE TEXT SEARCH CONFIGURATION $t_words (COPY = english)")
        self.begin(mapping(source='query = "SELECT g.id, public.$t_gross(g.price) AS price, '
                                  "to_tsvector('public.$t_words', g.name || ' cats')::text AS words FROM public.$t g\""))
        self.assert_seen(f"{outer} 1", "2")
        self.assert_seen(f"{inner} 5", "6")
        self.assert_seen("ALTER TEXT SEARCH CONFIGURATION $t_words ALTER MAPPING FOR asciiword WITH simple",
                         "'1':2 'cats':3 'good':1", "words")

    def test_a_wait_without_time_for_a_look(self) -> None:
        self.begin()
        for price in range(2, 5):
            self.deploy()
            self.sql("ALTER TABLE $t ALTER price TYPE int USING price + 1")
            wait = f"/wait?timeout_ms=0&position={self.sql('SELECT pg_current_wal_insert_lsn()')}"
            pair.eventually("the daemon answers", lambda: self.get(wait)[0] == 200)
            self.assertIn(f'"price":{price}', self.fastpath("--json", "item", "get", "$t", "--key", '[1, "row1"]', "--eventual"))

    def test_a_round_reads_only_the_rows_of_asked_mappings(self) -> None:
        self.goods(table="$t_idle")
        self.begin(mapping(), mapping("$t_idle"))
        self.deploy()
        self.assert_price(1)
        last = self.sql("SELECT query FROM pg_stat_activity WHERE query LIKE 'EXECUTE fastpath_round%'")
        own, idle = (self.sql(f"SELECT '{table}'::regclass::oid") for table in ("$t", "$t_idle"))
        self.assertEqual((f"{{{own}}}" in last, idle in last), (True, False), last)


if __name__ == "__main__":
    served.main()
