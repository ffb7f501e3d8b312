"""PartiQL's SELECT by ExecuteStatement: conditions, plans, order, pages, indexes and syntax."""

import random
import re
import unittest

from harness import NO_SUCH_TABLE, GatewayTest, any_node, cases, item, plain, table, unique, value

SORT_KEYS = ["a", "aa", "ab", "b", "ba", "c"]
GRID = [dict(p=p, s=s, v=(p + i) % 3) for p in (-1, 2, 10) for i, s in enumerate(SORT_KEYS)]


def statement(table_name, text, *parameters, **more):
    """A statement's members. @ stands for the table."""
    if parameters:
        more["Parameters"] = [value(each) for each in parameters]
    return dict(Statement=text.replace("@", f'"{table_name}"'), **more)


def fill(table_name, rows):
    any_node().batch_write_item(RequestItems={table_name: [{"PutRequest": {"Item": item(row)}} for row in rows]})


def by_key(rows):
    return sorted(rows, key=lambda row: (row["p"], row["s"]))


class SelectTest(GatewayTest):
    def page(self, text, *parameters, **more):
        return self.db.execute_statement(**statement(self.table, text, *parameters, **{"ConsistentRead": True, **more}))

    def pages(self, text, *parameters, **more):
        pages = [self.page(text, *parameters, **more)]
        while "NextToken" in pages[-1]:
            self.assertLess(len(pages), 100)
            pages.append(self.page(text, *parameters, NextToken=pages[-1]["NextToken"], **more))
        return [[plain(row) for row in page["Items"]] for page in pages]

    def rows(self, text, *parameters, **more):
        return sum(self.pages(text, *parameters, **more), [])


def random_condition(chosen, depth):
    """The same condition in PartiQL and in Python."""
    if depth > 0:
        word = chosen.choice(["and", "or", "and", "or", "and not"])
        left, right = random_condition(chosen, depth - 1), random_condition(chosen, chosen.randrange(depth))
        return tuple(f"({one} {word} {other})" for one, other in zip(left, right))
    low, high = sorted(chosen.choices(SORT_KEYS + ["", "bb"], k=2))
    op, n = chosen.choice(["<", "<=", ">", ">=", "!="]), chosen.choice([-1, 2])
    return chosen.choice([
        (f"s {op} '{low}'",) * 2, (f"'{high}' {op} s",) * 2, (f"s in {[high, low]}",) * 2, (f"v {op} 1",) * 2,
        (f"p = {n}", f"p == {n}"), (f"begins_with(s, '{low}')", f"s.startswith('{low}')"),
        (f"s between '{low}' and '{high}'", f"'{low}' <= s <= '{high}'")])


class Plans(SelectTest):
    @classmethod
    def setUpClass(cls):
        cls.table = table("p:N", "s:S")
        fill(cls.table, GRID)

    def test_overlapping_ranges(self):
        found = self.rows("SELECT * FROM @ WHERE p = 2 AND (s BETWEEN 'a' AND 'b' OR s BETWEEN 'ab' AND 'ba')")
        self.assertEqual([row["s"] for row in found], SORT_KEYS[:-1])

    def test_random_conditions_agree_with_python(self):
        chosen = random.Random(1)
        for _ in range(150):
            text, python = random_condition(chosen, chosen.randrange(4))
            wanted = [row for row in GRID if eval(python, dict(row))]
            limit = chosen.choice([4, 100])
            self.assertEqual(self.rows(f"SELECT * FROM @ WHERE p IN [10, -1, 2, 2.0] AND {text} ORDER BY p DESC, s DESC",
                                       Limit=limit), wanted[::-1], text)
            self.assertEqual(by_key(self.rows(f"SELECT * FROM @ WHERE {text}")), wanted, text)

    @cases(get=("p = 2 AND s = 'c'", 1), gets=("(p = 2 AND s = 'c') OR (s = 'b' AND 10 = p)", 2),
           product=("p IN [2, 10] AND s IN ['a', 'c']", 4), query=("p = 2", 6), queries=("p = 2 OR p = 10", 12),
           two_bounds=("p = 2 AND s >= 'ab' AND s <= 'b'", 2), prefix=("p = 2 AND begins_with(s, 'b')", 2),
           two_ranges=("p = 2 AND (s < 'aa' OR s > 'ba')", 2), contradiction=("p = 2 AND p = 10", 0),
           true=("(p = 2) = TRUE AND TRUE = begins_with(s, 'b')", 2), false=("(p <> 2) = FALSE AND NOT s < 'aa' IS FALSE", 1),
           constants=("(p = 2 OR FALSE OR 1 IS NULL) AND TRUE", 6), bag=("p IN <<2, 10>> AND s IS STRING", 12))
    def test_only_named_keys_are_examined(self, where, count):
        self.assertEqual([len(page) for page in self.pages(f"SELECT v FROM @ WHERE {where}", Limit=count + 1)], [count])

    @cases(ascending=("p", "2a 2c 10a 10c"), partitions=("p DESC", "10a 10c 2a 2c"),
           sort_keys=("p ASC, s DESC", "2c 2a 10c 10a"))
    def test_order(self, order, wanted):
        rows = self.rows(f"SELECT * FROM @ WHERE p IN [10, 2] AND s IN ['c', 'a'] ORDER BY {order}", Limit=3)
        self.assertEqual([f"{row['p']}{row['s']}" for row in rows], wanted.split())

    def test_limit_counts_examined_items(self):
        page = self.page("SELECT s FROM @ WHERE p = 2 AND v = 0 ORDER BY s DESC", Limit=3)
        self.assertEqual((page["Items"], page["LastEvaluatedKey"]), ([item(s="ba")], item(p=2, s="b")))

    def test_pages_of_a_scan(self):
        pages = self.pages("SELECT * FROM @", Limit=5)
        self.assertEqual(([len(page) for page in pages], by_key(sum(pages, []))), ([5, 5, 5, 3], GRID))

    def test_a_page_has_at_most_100_reads(self):
        pages = self.pages(f"SELECT s FROM @ WHERE p IN {list(range(-45, 11))} AND s IN ['a', 'c']")
        self.assertEqual([len(page) for page in pages], [4, 2])

    def test_token_of_another_statement(self):
        text = "SELECT * FROM @ WHERE p = ? AND v < ?"
        token = self.page(text, 2, 9, Limit=1)["NextToken"]
        self.assertEqual(len(self.page(text, 2, 9, NextToken=token)["Items"]), 5)
        for asked, given in [((text, 10, 9), token), ((text, 2, 8), token), ((text + " ORDER BY s DESC", 2, 9), token),
                             ((text, 2, 9), token[:-4]), ((text, 2, 9), "?"), (("DELETE FROM @",), token)]:
            with self.invalid(re.compile("^Invalid NextToken")):
                self.page(*asked, NextToken=given)

    @cases(get=("p = 2 AND s = 'a'", 1), queries=("p IN [2, 10]", 2), scan=("v = 1", 1))
    def test_capacity(self, where, units):
        for strong in (True, False):
            page = self.page(f"SELECT * FROM @ WHERE {where}", ConsistentRead=strong, ReturnConsumedCapacity="TOTAL")
            self.assertEqual(page["ConsumedCapacity"],
                             dict(TableName=self.table, CapacityUnits=units if strong else units / 2))

    @cases(place=("\nWHERE é = 1", "Unexpected character at line 2, column 7$"),
           end=("WHERE v =", "Expected a value, found the end"), quote=("WHERE s = 'a", "Unterminated quotation"),
           comment=("/*/", "Unterminated comment"), second=("; SELECT", "Expected the end"),
           function=("WHERE upper(s) = 'A'", "Unexpected function upper"), number=("WHERE v = 1e999", "overflow"),
           partition_type=("WHERE p = 'a'", "data type .* Key p$"), sort_type=("WHERE p = 1 AND s > 1", "Key s$"),
           bounds=("WHERE v BETWEEN 2 AND 1", "upper bound"), index=('."none"', "specified index: none"),
           subscript=("WHERE v[-1] = 1", "List index"), few=("WHERE v = ?", "Number of parameters"),
           many=("WHERE s = '?'", "Number of parameters", 1), ordered_scan=("ORDER BY p", "needs a WHERE"),
           order_by_other=("WHERE p = 1 ORDER BY v", "only key"), merge=("WHERE p IN [1, 2] ORDER BY s", "must begin"),
           long=(" " * 8192, "less than or equal to 8192"), parentheses=("WHERE " + "(" * 8000, "Nested over"),
           lists=("WHERE v = " + "[" * 8000, "Nested over"), maps=("WHERE v = " + "{" * 8000, "Nested over"),
           type=("WHERE v IS TEXT", "Expected a type"), bare=("WHERE v AND p = 1", 'Expected a comparison, found "AND"'),
           no_boolean=("WHERE contains(s, 'a') = 1", "only comparable with a Boolean"), negations=("WHERE " + "NOT " * 2000, "Nested over"),
           no_order=("WHERE contains(s, 'a') > FALSE", "no order"), doubling=("WHERE v = 1" + " = v" * 2000, "too large"),
           partitions=(f"WHERE p = -1 OR p IN {list(range(100))}", "101 partition keys"),
           large=("WHERE v IN [?, ?, ?, ?, ?, ?]", "first 6 parameters are over", *["x" * 400_000] * 6))
    def test_refused(self, rest, message, *parameters):
        with self.invalid(re.compile(message)):
            self.page(f"SELECT * FROM @ {rest}", *parameters)

    def test_no_such_table(self):
        with self.refused("ResourceNotFoundException", NO_SUCH_TABLE):
            self.page("SELECT * FROM nothing")


class Documents(SelectTest):
    def setUp(self):
        super().setUp()
        self.table = self.range_table
        self.put(self.table, {'a."b': 1}, p=self.p, s=1, text="it's", none=None, size={1, 2}, m={"l": [5, {"x": 6}]})

    @cases(missing="x IS MISSING", present="none IS NOT MISSING", null="none IS NULL", not_null="x IS NOT NULL",
           contains="Contains(text, '''s')", member="contains(size, 2)", size="size(size) = 2",
           type="attribute_type(m.l, 'L')", path="m['l'][1].x > m.l[0]", quoted='"a.""b" = 1', case="TEXT IS MISSING",
           not_in="s NOT IN (2, 3)", not_between="s NOT BETWEEN 2 AND 3", precedence="s = 1 OR s = 2 AND s = 3",
           comments="s /* = 2 */ = -- ?\n 1", deep="NOT (s = 1 AND " * 20 + "size = <<2, 1>>" + ")" * 20,
           functions="attribute_exists(m) AND attribute_not_exists(x)")
    def test_condition(self, true):
        for key in ("p = ?", "p = ? AND s = 1"):
            self.assertEqual(self.rows(f"select s from @ where {key} and ({true});", self.p), [{"s": 1}])
            self.assertEqual(self.rows(f"select s from @ where {key} and not ({true})", self.p), [])

    def holds(self, condition: str, *parameters: object) -> bool:
        """Checks that a server, in a query, and the gateway, after a get, give the same answer."""
        queried, got = (self.rows(f"SELECT s FROM @ WHERE {key} AND ({condition})", self.p, *parameters)
                        for key in ("p = ?", "p = ? AND s = 1"))
        self.assertEqual(queried, got, condition)
        return bool(got)

    @cases(strings=("STRING, varchar, Char, CHARACTER VARYING", "text"), booleans=("BOOL, boolean", "flag"), null=("null", "none"),
           numbers=("NUMBER, DECIMAL, numeric, FLOAT, DOUBLE PRECISION, INT, INTEGER, BIGINT", "n"), binary=("BLOB, BINARY", "b"),
           lists=("LIST", "l"), maps=("MAP, STRUCT, TUPLE", "m"), sets=("BAG", "ss ns bs"), missing=("MISSING", "absent"),
           true=("TRUE", ""), false=("FALSE", "flag"), others=("TIMESTAMP, SYMBOL", ""))
    def test_is(self, names: str, wanted: str) -> None:
        typed = dict(text="1", flag=False, none=None, n=1, b=b"1", l=[], m={}, ss={"1"}, ns={1}, bs={b"1"})
        self.put(self.table, typed, p=self.p, s=1)
        for name in names.split(", "):
            tests = [(f"{each} IS {name}", f"{each} IS NOT {name}") for each in [*typed, "absent"]]
            true, false = zip(*(pair if pair[0].split()[0] in wanted.split() else pair[::-1] for pair in tests))
            self.assertTrue(self.holds(" AND ".join(true)), name)
            self.assertFalse(self.holds(" OR ".join(false)), name)

    @cases(exists=("attribute_exists(m)", "attribute_exists(x)"), not_exists=("attribute_not_exists(x)", "attribute_not_exists((m))"),
           prefix=("begins_with(text, 'it')", "begins_with(x, 'it')"), contains=("contains(size, 1)", "contains(size, 3)"),
           type=("attribute_type(m, 'M')", "attribute_type(m, 'L')"), predicate=("(m IS MAP)", "(m IS MISSING)"),
           comparison=("(size(m) = 1)", "(x = 1)"), members=("(s IN [1] AND s > 0)", "(s BETWEEN 2 AND 3 OR s = 4)"),
           constant=("('a' IS STRING)", "(NULL IS MISSING)"), size=("(size(m) IS INT)", "(size(none) IS NOT MISSING)"))
    def test_a_predicate_is_a_boolean(self, true: str, false: str) -> None:
        self.put(self.table, self.get(self.table, p=self.p, s=1), yes=True, no=False)
        same = ["{} = true", "TRUE = {}", "{} <> FALSE", "false != {}", "NOT {} = false", "{} IS TRUE", "{} IS NOT FALSE", "{} = ?",
                "? = {}", "({}) = (true) = true", "{} = yes", "no <> {}", "{} = attribute_exists(m)", "{} IS BOOLEAN AND {}"]
        opposite = ["{} = false", "{} <> true", "NOT {} = true", "{} IS FALSE", "{} IS NOT TRUE", "{} <> ?", "{} = no"]
        for test, holding, failing in ((true, same, opposite), (false, opposite, same)):
            self.assertTrue(self.holds(" AND ".join(holding).replace("{}", test), *[True] * "".join(holding).count("?")), test)
            self.assertFalse(self.holds(" OR ".join([*failing, "{} = x", "{} = text"]).replace("{}", test),
                                        *[True] * "".join(failing).count("?")), test)

    @cases(enclosed="((SELECT s FROM @ WHERE p = ?));", all="SELECT ALL s FROM @ WHERE p = ?", named_all="SELECT all, s FROM @ WHERE p = ?",
           parentheses="SELECT (s) FROM @ WHERE p = ? AND size((m)) = 1 AND m.l[(1)] = {('x'): (6)} ORDER BY (s)")
    def test_spelling(self, text: str) -> None:
        self.assertEqual(self.rows(text, self.p), [{"s": 1}])

    def test_paths(self):
        self.assertEqual(self.rows("SELECT text, m.l[1].x, m.l[0], absent FROM @ WHERE p = ?", self.p),
                         [{"text": "it's", "x": 6, "l[0]": 5}])
        with self.invalid(re.compile("same name")):
            self.page("SELECT a.x, b.x FROM @")

    def test_a_page_ends_after_a_megabyte(self):
        fill(self.table, [dict(p=self.p, s=s, text="x" * 390_000) for s in range(4)])
        pages = self.pages("SELECT * FROM @ WHERE p = ? AND s IN [0, 1, 2, 3]", self.p)
        self.assertEqual([len(page) for page in pages], [3, 1])


class Indexes(SelectTest):
    @classmethod
    def setUpClass(cls):
        def keys(*names):
            return [dict(AttributeName=name, KeyType=kind) for name, kind in zip(names, ("HASH", "RANGE"))]

        def index(name, *names):
            return [dict(IndexName=name, KeySchema=keys(*names), Projection=dict(ProjectionType="KEYS_ONLY"))]

        cls.table = unique()
        any_node().create_table(
            TableName=cls.table, BillingMode="PAY_PER_REQUEST", KeySchema=keys("p", "s"),
            AttributeDefinitions=[dict(AttributeName=name, AttributeType=kind) for name, kind in zip("psv", "NSN")],
            GlobalSecondaryIndexes=index("global", "v", "p"), LocalSecondaryIndexes=index("local", "p", "v"))
        fill(cls.table, [dict(row, other=row["s"].upper()) for row in GRID] + [dict(p=2, s="in no index")])

    def test_global_queries(self):
        self.assertEqual(self.rows('SELECT * FROM @."global" WHERE v IN [0, 2] AND p > 0 ORDER BY v DESC, p DESC', Limit=3),
                         sorted((row for row in GRID if row["v"] != 1 and row["p"] > 0),
                                key=lambda row: (row["v"], row["p"], row["s"]), reverse=True))

    def test_equal_index_keys(self):
        text = 'SELECT s FROM @."global" WHERE v = 0 AND p = 2'
        self.assertEqual(self.rows(text, Limit=1), [{"s": "aa"}, {"s": "ba"}])
        page = self.page(text, Limit=1, ReturnConsumedCapacity="INDEXES")
        self.assertEqual(page["LastEvaluatedKey"], item(p=2, s="aa", v=0))
        self.assertEqual(page["ConsumedCapacity"]["GlobalSecondaryIndexes"], {"global": {"CapacityUnits": 1}})

    @cases(of_global="global", of_local="local")
    def test_scan(self, index):
        self.assertEqual(by_key(self.rows(f'SELECT * FROM @."{index}"', Limit=4)), GRID)

    def test_only_a_local_index_fetches(self):
        self.assertEqual(self.rows('SELECT other FROM @."local" WHERE p = 2 AND v = 0'), [{"other": "AA"}, {"other": "BA"}])
        self.assertEqual(self.rows('SELECT * FROM @."local" WHERE p = 2 AND (v = 7 OR other = ?)', "AA"),
                         [dict(p=2, s="aa", v=0)])
        with self.invalid(re.compile(r"does not project \[other\]")):
            self.page('SELECT other FROM @."global"')

    def test_only_a_query_refuses_a_filter_on_what_a_global_index_lacks(self):
        self.assertEqual(self.rows('SELECT * FROM @."global" WHERE other = ?', "AA"), [])
        self.assertEqual(by_key(self.rows('SELECT * FROM @."global" WHERE other IS MISSING')), GRID)
        with self.invalid(re.compile(r"filter attributes: \[other\]")):
            self.page('SELECT * FROM @."global" WHERE v = 0 AND other IS MISSING')

    def test_inside_an_or_what_a_global_index_lacks_is_missing(self):
        text = 'SELECT s FROM @."global" WHERE v = 0 AND p = 2 AND '
        self.assertEqual(self.rows(text + "(other = ? OR s = ?)", "AA", "ba"), [{"s": "ba"}])
        self.assertEqual(self.rows(text + "(other IS MISSING OR contains(more, other))"), [{"s": "aa"}, {"s": "ba"}])

    @cases(left="(p) = 2 AND ((v)) = 0", right="p = (2) AND v IN [(0)]", size="(size(s)) = (2) AND (((p) = 2) AND (v) < 1)",
           between="NOT (p) <> 2 AND ((v) BETWEEN (0) AND (0) OR (s) IS MISSING)")
    def test_parentheses_around_operands(self, where):
        self.assertEqual(self.rows(f"SELECT s FROM @ WHERE {where}"), [{"s": "aa"}, {"s": "ba"}])


if __name__ == "__main__":
    unittest.main()
