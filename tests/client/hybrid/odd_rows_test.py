"""One odd key, dropped column or reused key harms nobody else. Every pair here has the file that `init --fresh` writes."""

import contextlib
import itertools
import json
import subprocess
import threading

from boto3.dynamodb.conditions import Key

import both_stores
import drafts
import fresh_reads
import pair
import seeded

BEHIND = 'write_behind = { title = "title", body = "body" }\nwrite_every_ms = 50\n'
NEW_ROW = "INSERT INTO @ VALUES (1, 'bob', 'untitled', 'empty');"
REUSE = "DELETE FROM @ WHERE id = 1;" + NEW_ROW


class Case(seeded.Case):
    def init(self, name, columns, rows, more=""):
        """Returns the warnings of `init`."""
        self.name, self.port, world = name, pair.free_ports(1), self.world
        self.sql(f"CREATE TABLE @ ({columns}); INSERT INTO @ VALUES {rows}")
        made = subprocess.run(
            [pair.BIN / "fastpath-pair", "init", f"host=127.0.0.1 port={world.postgres.port} dbname=postgres user=pair", "--fresh",
             "--tables", name, "--slot", name, "--endpoints", f"127.0.0.1:{world.fastpath.port}", "--listen", f"127.0.0.1:{self.port}"],
            capture_output=True, text=True, check=True)
        self.daemon = world.daemon(name, "")
        self.daemon.config.write_text(made.stdout + more, encoding="utf-8")
        self.table = both_stores.dynamodb(world.fastpath).Table(name)
        self.start()
        return made.stderr

    def get(self, **key):
        return pair.without_ids(fresh_reads.answer(lambda: self.table.get_item(Key=key, ConsistentRead=True).get("Item")))

    def save(self, key, **values):
        self.table.update_item(Key={"id": key}, AttributeUpdates={name: {"Value": value} for name, value in values.items()})

    def status(self):
        return json.loads(self.daemon.run("status", "--json").stdout)

    def await_sql(self, query, expected):
        pair.eventually(lambda: f"{query} gives {expected}, not {self.sql(query)}", lambda: self.sql(query) == expected)

    @contextlib.contextmanager
    def daemon_down(self):
        self.daemon.end()
        yield
        self.start()


class UnfitKeys(Case):
    def query(self, person):
        return self.table.query(KeyConditionExpression="person = :p", ExpressionAttributeValues={":p": person}, ConsistentRead=True)

    def assert_refused(self, read):
        def refused():
            got = fresh_reads.attempt(read)
            self.assertIsInstance(got, fresh_reads.NotFresh)
            return got.reason == "set_aside"
        pair.eventually("the reason is set_aside", refused)

    def assert_only_the_lists_of_person_2_fail(self, **sort):
        self.assertEqual(fresh_reads.answer(lambda: self.query("1"))["Count"], 1)
        self.assertTrue(self.get(person="1", **sort) and self.get(person="2", **sort))
        self.assert_refused(lambda: self.query("2"))
        self.assert_refused(lambda: self.table.scan(ConsistentRead=True))

    def assert_range(self, condition, count, **options):
        """Queries person 2. Without a count, the query has to fail."""
        def read():
            keys = Key("person").eq("2") & condition if condition else Key("person").eq("2")
            return self.table.query(KeyConditionExpression=keys, ConsistentRead=True, **options)["Count"]
        if count is None:
            self.assert_refused(read)
        else:
            self.assertEqual(fresh_reads.answer(read), count)

    def test_a_range_fails_only_if_it_has_the_row(self):
        self.init("ranges", "person text, tag text, score numeric, PRIMARY KEY (person, tag)", "(2, 'a'), (2, 'n'), (2, 'ok'), (2, 'z')")
        tag = Key("tag")
        for rows in ("VALUES (2, '', 0), (2, 'nan', 'NaN'), (2, repeat('x', 1100), 0)",
                     "SELECT 2, 'nan' || n, 'NaN' FROM generate_series(1, 200) n"):
            self.sql("INSERT INTO @ " + rows)
            for condition, count in ((tag.begins_with("o"), 1), (tag.between("a", "nam"), 2), (tag.between("n", "n"), 1), (tag.gt("y"), 1),
                                     (tag.between("o", "x" * 1024), 1), (tag.gt("x" * 1024), None), (tag.begins_with("n"), None),
                                     (tag.begins_with("xx"), None), (tag.between("a", "nan"), None), (tag.lt("a"), None)):
                self.assert_range(condition, count)
            for condition, after, forward, count in ((None, "y", True, 1), (None, "y", False, None), (tag.lt("nan"), "a", True, 1),
                                                     (tag.begins_with("n"), "n", True, None), (tag.begins_with("n"), "nb", True, 0),
                                                     (tag.begins_with("n"), "nan", False, 1), (tag.begins_with("n"), "nb", False, None)):
                self.assert_range(condition, count, ExclusiveStartKey={"person": "2", "tag": after}, ScanIndexForward=forward)

    def test_global_indexes_on_the_keys_of_the_table(self):
        def query(name, value):
            return self.table.query(IndexName="by_" + name, KeyConditionExpression=Key(name).eq(value), ConsistentRead=True)["Count"]
        self.world.fastpath.fastpath("table", "create", "indexed", "--partition-key", "person:S", "--sort-key", "tag:S", "--global-index",
                                     "by_person=person:S,score:N", "--global-index", "by_tag=tag:S", "--global-index", "by_score=score:N")
        self.init("indexed", "person text, tag text, score numeric, PRIMARY KEY (person, tag)", "(1, 'ok', 5), (2, 'ok', 5)")
        self.sql("INSERT INTO @ VALUES (2, '', 5), (2, 'nan', 'NaN')")
        self.assertEqual(fresh_reads.answer(lambda: query("tag", "ok")), 2)
        self.assertEqual(fresh_reads.answer(lambda: query("person", "1")), 1)
        for name, value in (("person", "2"), ("tag", "nan"), ("score", 5)):
            self.assert_refused(lambda: query(name, value))
        for rows in ("VALUES ('', 'ok')", "SELECT 'odd' || n, '' FROM generate_series(1, 200) n"):
            self.sql("INSERT INTO @ " + rows)
            self.assertEqual(fresh_reads.answer(lambda: query("person", "1")), 1)
            self.assert_refused(lambda: query("person", "2"))
            self.assert_refused(lambda: query("tag", "ok"))
            self.assertEqual([fresh_reads.answer(lambda: query(*each)) for each in (("tag", "other"), ("score", 6))], [0, 0])

    def test_an_index_fails_only_for_the_values_of_the_row_and_its_item(self):
        def assert_counts(name, **counts):
            for value, count in counts.items():
                def read():
                    return self.table.query(IndexName="by_" + name, KeyConditionExpression=Key(name).eq(value), ConsistentRead=True)
                if count is None:
                    self.assert_refused(read)
                else:
                    self.assertEqual(fresh_reads.answer(read)["Count"], count)

        def scan():
            return self.table.scan(IndexName="by_city", ConsistentRead=True)["Count"]
        self.world.fastpath.fastpath("table", "create", "cities", "--partition-key", "person:S", "--sort-key", "tag:S",
                                     "--global-index", "by_city=city:S", "--global-index", "by_unmapped=unmapped:S")
        self.init("cities", "person text, tag text, city text, score numeric, PRIMARY KEY (person, tag)",
                  "(1, 'ok', 'rome'), (2, 'old', 'oslo'), (3, '', NULL)")
        self.assertEqual(fresh_reads.answer(scan), 2)
        self.sql("UPDATE @ SET city = 'bern' WHERE person = '3'")
        assert_counts("city", rome=1, oslo=1, bern=None)
        assert_counts("unmapped", any=0)
        self.assert_refused(scan)
        self.sql("UPDATE @ SET city = 'kyiv' WHERE person = '2'; UPDATE @ SET city = 'riga', score = 'NaN' WHERE person = '2'")
        assert_counts("unmapped", any=None)  # A program may give it to the item at any time.
        assert_counts("city", kyiv=None, riga=None, rome=1, oslo=0)
        self.sql("UPDATE @ SET city = 'lima' WHERE person <> '1'")
        assert_counts("city", lima=None, rome=1, riga=0, bern=0, kyiv=None)
        with self.daemon_down():
            self.sql("INSERT INTO @ SELECT n, 'odd' || n, 'town' || n, 'NaN' FROM generate_series(1, 200) n")
        assert_counts("city", rome=1, riga=0, kyiv=None, lima=None, town200=None)
        self.table.update(AttributeDefinitions=[{"AttributeName": "tag", "AttributeType": "S"}], GlobalSecondaryIndexUpdates=[{"Create": {
            "IndexName": "by_tag", "KeySchema": [{"AttributeName": "tag", "KeyType": "HASH"}], "Projection": {"ProjectionType": "ALL"}}}])
        pair.eventually("the index is filled", lambda: self.table.reload() or all(
            index["IndexStatus"] == "ACTIVE" for index in self.table.global_secondary_indexes))
        assert_counts("tag", ok=1, old=None, odd7=None)
        self.sql("UPDATE @ SET score = 0 WHERE tag = 'old'; DELETE FROM @ WHERE tag = ''")
        assert_counts("city", kyiv=0, lima=1, town1=None)

    def test_a_range_of_an_index_fails_only_if_it_has_the_row_or_its_item(self):
        def check(condition, count, **options):
            for index, keys in (("global", Key("status").eq("open")), ("local", Key("person").eq("2"))):
                def read():
                    return self.table.query(IndexName=index, KeyConditionExpression=keys & condition, ConsistentRead=True, **options)
                if options and index == "local":
                    del options["ExclusiveStartKey"]["status"]
                if count is None:
                    self.assert_refused(read)
                else:
                    self.assertEqual(fresh_reads.answer(read)["Count"], count)
        self.world.fastpath.fastpath("table", "create", "dated", "--partition-key", "person:S", "--sort-key", "tag:S",
                                     "--global-index", "global=status:S,day:S", "--local-index", "local=day:S")
        self.init("dated", "person text, tag text, status text, day text, score numeric, PRIMARY KEY (person, tag)",
                  "(2, 'a', 'open', 'b'), (2, 'moved', 'open', 'd'), (2, 'z', 'open', 'z'), (2, '', 'open', repeat('m', 70))")
        self.assertTrue(self.get(person="2", tag="moved"))
        self.sql("UPDATE @ SET day = 'f', score = 'NaN' WHERE tag = 'moved'")
        day = Key("day")
        for others in ("3, 3", "4, 200"):
            with self.daemon_down():
                self.sql(f"INSERT INTO @ SELECT n, '', 'done', 'b' FROM generate_series({others}) n")
            for condition, count in ((day.lt("d"), 1), (day.lte("d"), None), (day.begins_with("e"), 0), (day.between("e", "f"), None),
                                     (day.eq("b"), 1), (day.gt("m" * 69), None), (day.gte("n"), 1)):
                check(condition, count)
            for last, after, count in (("h", "f", None), ("h", "g", 0), ("f", "f", None), ("m", "m", 0)):
                check(day.lte(last), count, ExclusiveStartKey={"person": "2", "tag": "a", "status": "open", "day": after})

    def test_a_scan_fails_only_in_the_segment_of_the_row(self):
        def scan(segment):
            return [item["id"] for item in self.table.scan(Segment=segment, TotalSegments=4, ConsistentRead=True)["Items"]]
        self.init("parts", "id text PRIMARY KEY, score numeric", ", ".join(f"({n})" for n in range(600)))
        ids = [fresh_reads.answer(lambda: scan(segment)) for segment in range(4)]
        for change, failing in ((f"UPDATE @ SET score = 'NaN' WHERE id = '{ids[2][0]}'", {2}), ("INSERT INTO @ VALUES ('')", {0, 2}),
                                (f"UPDATE @ SET score = 'NaN' WHERE id IN {tuple(ids[2])}", {0, 2})):
            self.sql(change)
            for segment in range(4):
                if segment in failing:
                    self.assert_refused(lambda: scan(segment))
                else:
                    self.assertEqual(fresh_reads.answer(lambda: scan(segment)), ids[segment])

    def test_a_scan_of_an_index_fails_only_in_the_segments_of_the_row_and_its_item(self):
        def scan(index, segment):
            return self.table.scan(IndexName=index, Segment=segment, TotalSegments=4, ConsistentRead=True)["Items"]

        def check(index, *failing):
            for segment in range(4):
                if segment in failing:
                    self.assert_refused(lambda: scan(index, segment))
                else:
                    self.assertEqual(fresh_reads.answer(lambda: scan(index, segment)), items[index][segment])
        self.world.fastpath.fastpath("table", "create", "halves", "--partition-key", "person:S", "--sort-key", "tag:S",
                                     "--global-index", "global=city:S", "--local-index", "local=city:S")
        self.init("halves", "person text, tag text, city text, score numeric, PRIMARY KEY (person, tag)",
                  ", ".join(f"({n}, 'ok', 'town{n}')" for n in range(80)))
        items = {index: [fresh_reads.answer(lambda: scan(index, segment)) for segment in range(4)] for index in ("global", "local")}
        cities = [each[0]["city"] for each in items["global"]]
        self.sql(f"INSERT INTO @ VALUES ('{items['local'][1][0]['person']}', '', '{cities[2]}')")
        check("local", 1)
        check("global", 2)
        self.sql(f"UPDATE @ SET city = '{cities[3]}', score = 'NaN' WHERE city = '{cities[0]}'")
        check("global", 0, 2, 3)

    def test_a_range_of_a_local_index_during_a_copy_and_with_rights_to_one_partition(self):
        def check(condition, count):
            def read():
                return owner.query(TableName="owned", IndexName="local", KeyConditionExpression="person = :p AND " + condition,
                                   ExpressionAttributeValues={":p": {"S": "2"}, ":d": {"S": "c"}}, ConsistentRead=True)["Count"]
            if count is None:
                self.assert_refused(read)
            else:
                self.assertEqual(fresh_reads.answer(read), count)
        fastpath = self.world.fastpath.fastpath
        fastpath("table", "create", "owned", "--partition-key", "person:S", "--sort-key", "tag:S", "--local-index", "local=due:S")
        self.init("owned", "person text, tag text, due text, score numeric, PRIMARY KEY (person, tag)",
                  "(2, 'ok', 'b'), (2, '', 'd'), (3, '', 'a'), (3, 'ok', 'a')")
        self.sql("INSERT INTO @ SELECT '0-' || n, 'ballast' FROM generate_series(1, 4000) n")
        owner = drafts.sdk(self.world, variables=fastpath("key", "create", "owner", "--read-partition", "owned=2", "--env"))
        check("due < :d", 1)
        check("due > :d", None)
        self.daemon.end()
        self.sql("UPDATE @ SET score = 'NaN' WHERE person = '3'; ALTER TABLE @ ALTER due TYPE varchar USING due || ''")
        self.daemon.start("--backfill-rows-per-second", "1")
        check("due < :d", 1)
        check("due > :d", None)
        self.sql("UPDATE @ SET due = 'e', score = 'NaN' WHERE person = '2' AND tag = 'ok'")
        check("due < :d", None)
        self.assertNotEqual(self.status()["mappings"][0]["state"], "live")

    def test_an_index_with_several_attributes(self):
        def query(index):
            return self.table.query(IndexName=index, KeyConditionExpression=Key("city").eq("rome"), ConsistentRead=True)["Count"]
        self.world.fastpath.fastpath("table", "create", "joint", "--partition-key", "person:S", "--sort-key", "tag:S",
                                     "--global-index", "shared=city:S,note:S", "--global-index", "sparse=city:S,a:S+b:S")
        self.world.postgres.run("CREATE TABLE joint_notes (person text, tag text, note text, PRIMARY KEY (person, tag))")
        self.init("joint", "person text, tag text, city text, a text, b text, PRIMARY KEY (person, tag)",
                  "(1, 'ok', 'rome', 'a', 'b'), (1, '', 'rome', 'a', NULL)",
                  '[[mapping]]\nname = "joint_notes"\nfrom = "joint_notes"\ninto = "joint"\n'
                  'key = { person = "{person}", tag = "{tag}" }\n' + fresh_reads.FRESH)
        self.sql("INSERT INTO @_notes VALUES (1, 'ok', 'hello'), (2, '', 'hello')")
        self.assertEqual([fresh_reads.answer(lambda: query(index)) for index in ("shared", "sparse")], [1, 1])
        self.sql("INSERT INTO @_notes VALUES (1, '', 'hello')")  # The two rows together belong in the index.
        self.assert_refused(lambda: query("shared"))
        self.assertEqual(fresh_reads.answer(lambda: query("sparse")), 1)

    def test_a_row_that_went_before_a_repair_fails_no_read_during_it(self):
        self.init("mended", "person text, tag text, score numeric, PRIMARY KEY (person, tag)",
                  "(1, 'ok', 0), (1, '', 0), (2, 'nan', 0), (3, '', 0), (4, 'nan', 0), (5, '', 0), (5, repeat('x', 1100), 0)")
        self.sql("UPDATE @ SET score = 'NaN' WHERE tag = 'nan';"
                 "INSERT INTO @ SELECT '0-' || n, 'ballast' FROM generate_series(1, 4000) n")
        self.wait()
        self.daemon.end()
        self.sql("DELETE FROM @ WHERE person = '2' OR tag = '' AND person <> '3'; UPDATE @ SET tag = 'ok' WHERE person = '3';"
                 "ALTER TABLE @ ALTER score TYPE numeric USING score + 1")
        self.daemon.start("--backfill-rows-per-second", "1")
        self.assertIsNone(self.get(person="2", tag="nan"))
        self.assertEqual([fresh_reads.answer(lambda: self.query(person))["Count"] for person in "123"], [1, 0, 1])
        for person in "45":
            self.assert_refused(lambda: self.query(person))
        self.assertNotEqual(self.status()["mappings"][0]["state"], "live")

    def test_ranges_of_numbers(self):
        self.init("levels", "person text, n numeric, score numeric, PRIMARY KEY (person, n)", "(2, 9, 0), (2, 10, 'NaN'), (2, 100, 0)")
        n = Key("n")
        for condition, count in ((n.lt(10), 1), (n.lte(10), None), (n.gt(10), 1), (n.gte(10), None), (n.between(-5, 11), None)):
            self.assert_range(condition, count)
        self.sql("INSERT INTO @ VALUES (2, 'Infinity')")
        self.assert_range(n.between(11, 1000), 1)
        self.assert_range(n.gt(10), None)

    def test_a_note_without_a_key_is_renewed_once(self):
        self.init("noted", "person text, tag text, PRIMARY KEY (person, tag)", "(1, 'ok'), (2, 'ok'), (2, '')")
        self.assert_only_the_lists_of_person_2_fail(tag="ok")
        with self.daemon_down():  # The note becomes one of release 0.3.
            both_stores.dynamodb(self.world.fastpath).Table("fastpath_pair").update_item(
                Key={"key": "noted/aside/noted/person=2 tag="}, ConditionExpression="attribute_exists(#p)",
                UpdateExpression="REMOVE #p, #s, #l", ExpressionAttributeNames={"#p": "partition", "#s": "sort", "#l": "place"})
        self.assert_only_the_lists_of_person_2_fail(tag="ok")
        pair.eventually("the copy ends", lambda: self.status()["mappings"][0]["state"] == "live")
        self.daemon.end()
        self.start()
        self.assert_range(Key("tag").gt("a"), 1)
        self.assertEqual(self.daemon.count("backfill_needed"), 2)

    def test_a_read_fails_only_if_it_could_hold_the_row(self):
        told = self.init("tags", "person text, tag text, score numeric, PRIMARY KEY (person, tag)", "(1, 'ok'), (2, 'ok')")
        for rows in ("VALUES (2, ''), (2, repeat('x', 1100))", "VALUES ('', 'ok', 0), ('2', 'nan', 'NaN')",
                     "SELECT n, '' FROM generate_series(3, 130) n"):
            self.sql("INSERT INTO @ " + rows)
            self.assert_only_the_lists_of_person_2_fail(tag="ok")
            if "repeat" not in rows:
                self.assert_refused(lambda: self.table.get_item(Key={"person": "2", "tag": "nan"}, ConsistentRead=True))
        self.sql("DELETE FROM @ WHERE tag <> 'ok' OR person = ''")
        self.assertEqual(fresh_reads.answer(lambda: self.table.scan(ConsistentRead=True))["Count"], 2)
        self.assertIn('"tag" is empty or has over 1024 bytes', told)

    def test_a_separator_in_a_copied_row(self):
        told = self.init("skills", "person text, tag text, n int, PRIMARY KEY (person, tag, n)", "(1, 'C', 1), (2, 'C', 1), (2, 'C#', 1)")
        self.daemon.end()
        self.start()
        self.assert_only_the_lists_of_person_2_fail(tag_n="C#1")
        self.assert_range(Key("tag_n").between("C#0", "C#9"), 1)
        self.assert_range(Key("tag_n").begins_with("C##"), None)
        self.assertIn('"tag" contains #', told)


class LeftColumns(Case):
    def users(self, name):
        self.init(name, "id int PRIMARY KEY, access_token text, password text, name text, title text, body text",
                  "(1, 'hush', 'hush', 'ann')", BEHIND)

    def test_a_dropped_column_stops_nothing(self):
        self.users("dropped")
        self.sql("ALTER TABLE @ DROP access_token")
        self.wait()
        with self.daemon_down():
            self.sql("UPDATE @ SET name = 'bea'; ALTER TABLE @ DROP password")
        with self.daemon_down():
            self.sql("ALTER TABLE @ ADD city text; INSERT INTO @ (id, name, title, city) VALUES (2, 'cy', 'seeded', 'Rome')")
        self.assertEqual(self.get(id=1), {"id": 1, "name": "bea"})
        self.assertEqual(self.get(id=2), {"id": 2, "name": "cy", "title": "seeded", "city": "Rome"})
        self.save(1, body="saved")
        self.await_sql("SELECT body FROM @ WHERE id = 1", "saved")
        self.daemon.do("check")
        self.daemon.do("verify", "--strict")
        self.assertEqual((self.daemon.count("mapping_stopped"), self.daemon.count("backfill_needed")), (0, 1))

    def test_renames_moves_and_typos_stop_the_mapping(self):
        def assert_stops():
            pair.eventually("the mapping stops", lambda: self.status()["mappings"][0]["state"] == "stopped")
            self.assertEqual([self.daemon.run(*each).returncode for each in (["check"], ["verify", "--repair"])], [1, 1])
            self.assertNotIn("hush", str(self.table.scan()["Items"]))
        self.users("doubted")
        for change, undo in (("RENAME access_token TO plain", "RENAME plain TO access_token"),
                             ("ADD plain text; UPDATE @ SET plain = access_token; ALTER TABLE @ DROP access_token", "DROP plain")):
            self.sql(f"BEGIN; ALTER TABLE @ {change}; COMMIT")
            assert_stops()
            self.sql(f"ALTER TABLE @ {undo}")
            self.wait()
        self.edit_config('"password"]', '"pasword"]')
        assert_stops()


class ReusedKeys(Case):
    def notes(self, name, more=""):
        self.init(name, "id int PRIMARY KEY, author text, title text, body text", "(1, 'ann', '', ''), (2, 'cy', '', '')", BEHIND + more)
        self.sql("""CREATE TABLE @_seen (body text);
            CREATE FUNCTION @_see() RETURNS trigger LANGUAGE plpgsql AS
                $$ BEGIN INSERT INTO public.@_seen VALUES (NEW.body); RETURN NEW; END $$;
            CREATE TRIGGER see AFTER UPDATE ON @ FOR EACH ROW WHEN (NEW.author = 'bob') EXECUTE FUNCTION @_see()""")

    def held(self, *options):
        done = self.daemon.run("owed", "--ended", *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def assert_nothing_leaks(self):
        self.assertEqual(self.get(id=1)["body"], "empty")
        self.save(1, title="later")
        self.await_sql("SELECT title, body FROM @ WHERE id = 1", "later|empty")
        self.assertEqual(self.sql("SELECT DISTINCT body FROM @_seen"), "empty")

    def paused_stream(self):
        return pair.support.suspended(int(self.sql("SELECT active_pid FROM pg_replication_slots WHERE slot_name = '@'")))

    @contextlib.contextmanager
    def repeating(self, step):
        done = threading.Event()
        thread = threading.Thread(target=lambda: [step(n) for n in itertools.takewhile(lambda _: not done.is_set(), itertools.count())])
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    def test_the_example_of_the_manual(self):
        self.notes("example")
        with self.daemon_down():
            self.save(1, body="private")
            self.save(2, body="stayed")
            self.sql(REUSE + "UPDATE @ SET author = 'Cy' WHERE id = 2")
            self.save(1, title="Holiday")
            written = self.daemon.run("owed", "--write")
            self.assertEqual(self.sql("SELECT body FROM @ ORDER BY id").split(), ["empty", "stayed"], written.stderr)
            self.assertEqual(written.returncode, 1)
        self.assert_nothing_leaks()
        pair.eventually("status tells", lambda: "owed --ended" in str(self.status()["warnings"]))
        self.assertEqual(self.daemon.run("verify", "--strict").returncode, 1)
        with self.daemon_down():
            self.sql("UPDATE fastpath_pair.ended SET ended_at = now() - interval '1 year'")
        pair.eventually("the metric tells", lambda: "\nfastpath_pair_drafts_held 1\n" in pair.support.ask(self.port, "/metrics")[1])
        [draft] = self.held()
        self.assertEqual(draft["values"], {"body": {"S": "private"}, "title": {"S": "Holiday"}})
        chosen = ("--write", "--id", str(draft["id"]))
        wrong = (["--write"], ["--write", "--id", "0"], [*chosen, "--only", "titel"])
        self.assertEqual([self.daemon.run("owed", "--ended", *each).returncode for each in wrong], [2, 1, 1])
        self.held(*chosen, "--only", "title", "--force")
        self.await_sql("SELECT title, body FROM @ WHERE id = 1", "Holiday|empty")
        self.daemon.do("verify", "--strict")
        pair.eventually("the warning ends", lambda: not self.status()["warnings"])

    def check_every_way(self):
        for way in (f"BEGIN; {REUSE} {REUSE} COMMIT", "BEGIN; UPDATE @ SET id = 9, author = '' WHERE id = 1;" + NEW_ROW + "COMMIT",
                    "TRUNCATE @;" + NEW_ROW, REUSE + "ALTER TABLE @ ADD a int DEFAULT 1",
                    "TRUNCATE @;" + NEW_ROW + "ALTER TABLE @ DROP a"):
            with self.subTest(way):
                with self.daemon_down():
                    self.save(1, body="private")
                    self.sql(way)
                self.assert_nothing_leaks()
                self.assertIn("private", [each["values"]["body"]["S"] for each in self.held("--discard", self.name)])

    def test_every_way_to_reuse_a_key(self):
        self.notes("ways")
        self.check_every_way()

    @pair.effort.only_long
    def test_every_way_with_atomic_transactions(self):
        self.notes("atomic", "atomic = true\n")
        self.check_every_way()

    def test_a_truncate_during_a_copy_outlasts_a_restart(self):
        self.notes("restarted")
        self.save(1, body="private")
        self.drain()
        self.daemon.end()
        self.sql("BEGIN; SELECT pg_current_xact_id(); PREPARE TRANSACTION 'holds copies'")
        try:
            self.sql("TRUNCATE @; ALTER TABLE @ ADD a int DEFAULT 1")
            truncated = self.sql("SELECT pg_current_wal_flush_lsn()")
            self.daemon.start()
            self.await_sql(f"SELECT confirmed_flush_lsn >= '{truncated}' FROM pg_replication_slots WHERE slot_name = '@'", "t")
            self.daemon.end()
            self.sql(NEW_ROW)
            self.save(1, title="Holiday")
            self.assertEqual(self.daemon.run("owed", "--write").returncode, 1)
        finally:
            self.sql("ROLLBACK PREPARED 'holds copies'")
        self.start()
        self.assert_nothing_leaks()
        self.assertIn("private", [each["values"]["body"]["S"] for each in self.held()])

    def test_a_late_stream_and_an_editor_that_never_pauses(self):
        self.notes("late")
        self.save(1, body="private")
        self.save(2, body="first")
        self.drain()
        sdk = drafts.sdk(self.world)
        with contextlib.ExitStack() as editors:
            with self.paused_stream():
                self.sql(REUSE)
                self.save(1, title="Holiday")
                for body in ("second", "third"):
                    self.save(2, body=body)
                    self.await_sql("SELECT body FROM @ WHERE id = 2", body)
                for _ in range(3):
                    editors.enter_context(self.repeating(lambda n: drafts.autosave(sdk, self.name, 1, title=str(n))))
            self.wait()
        self.assert_nothing_leaks()
        self.assertEqual(self.held()[0]["values"]["body"], {"S": "private"})

    def test_saves_that_add_to_the_old_values_without_a_pause(self):
        self.init("added", "id int PRIMARY KEY, author text, hits bigint, words jsonb", """(1, 'ann', 1000000, '["private"]')""",
                  'write_behind = { hits = "hits", words = "words" }\nwrite_every_ms = 50\n')
        sdk, numbers, saved = drafts.sdk(self.world), itertools.count(), []

        def add(_):
            word = f"word {next(numbers)}"
            sdk.update_item(TableName=self.name, Key={"id": {"N": "1"}},
                            UpdateExpression="ADD hits :one SET words = list_append(if_not_exists(words, :none), :word)",
                            ExpressionAttributeValues={":one": {"N": "1"}, ":none": {"L": []}, ":word": {"L": [{"S": word}]}})
            saved.append(word)
        with contextlib.ExitStack() as editors:
            with self.paused_stream():
                self.sql("DELETE FROM @; INSERT INTO @ VALUES (1, 'bob', 0, '[]')")
                for _ in range(4):
                    editors.enter_context(self.repeating(add))
                pair.eventually("the editors save", lambda: len(saved) > 8)
            self.wait()
        self.drain()
        self.assertEqual(self.sql("SELECT hits < 1000000, words ? 'private' FROM @"), "t|f")
        held = {word["S"] for each in self.held() for word in each["values"].get("words", {"L": []})["L"]}
        self.assertEqual(held | set(json.loads(self.sql("SELECT words FROM @"))), {"private", *saved})
        self.assertEqual(set(pair.without_ids(self.get(id=1))), {"id", "author", "hits", "words"})

    def test_a_row_that_changes_all_the_time_gets_its_drafts(self):
        self.notes("busy")
        self.sql("CREATE SEQUENCE @_turns")
        changes = """DO $$ BEGIN WHILE (SELECT body FROM @ WHERE id = 1) <> 'saved' AND nextval('@_turns') < 20000 LOOP
            UPDATE @ SET author = random() WHERE id = 1; COMMIT; PERFORM pg_sleep(0.01); END LOOP; END $$"""
        with self.repeating(lambda _: self.sql(changes)):
            self.await_sql("SELECT is_called FROM @_turns", "t")
            self.save(1, body="saved")
            self.drain()
        self.assertEqual((self.sql("SELECT body FROM @ WHERE id = 1"), self.held()), ("saved", []))


if __name__ == "__main__":
    drafts.main()
