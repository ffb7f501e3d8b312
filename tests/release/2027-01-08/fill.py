"""The data of this release: record.py calls these functions with the released programs."""

import json
import time

from node import eventually
from sites import await_moment

ROWS = """
INSERT INTO accounts VALUES (1, 'Ann', 'gold', 12.5, '2026-01-02 03:04:05+00', 'left out'), (2, 'Bob', 'basic', NULL, NULL, NULL),
                            (3, 'Gone', 'basic', 0, NULL, NULL);
INSERT INTO orders VALUES (1, 1, 9.90, '007', '{"gift": true, "lines": [1, "two"]}', '2026-12-24', '2100-01-01'),
                          (2, 2, 1, NULL, NULL, NULL, NULL);
INSERT INTO proposals (id, title) VALUES (1, 'Roof'), (2, 'Wall'), (3, 'Door');
INSERT INTO notes VALUES (1, 'first'), (2, 'second');
INSERT INTO letters SELECT n, 'ann', 'old', 'old' FROM generate_series(1, 4) n;
INSERT INTO sessions VALUES (1, 'ann', '2100-01-01');
INSERT INTO scores VALUES ('ann', 'chess', 1), ('ann', 'go', 'NaN');
"""
EVERY_TYPE = {"id": {"B": "AP8="}, "s": {"S": "é"}, "n": {"N": "-1.5"}, "t": {"BOOL": True}, "null": {"NULL": True},
              "m": {"M": {"l": {"L": [{"N": "1"}]}}}, "ss": {"SS": ["a"]}, "ns": {"NS": ["1"]}, "bs": {"BS": ["AQ=="]}}
SPLIT = [2]  # Into the groups 100002 and 3.
DAY_US = 86_400_000_000
FIRST = 'group: 1 epoch: 1 get { table: "fenced" key { partition: "\\001\\001c" } }'


def project(key, group, position, rest='owned: "total" values: "\\005total\\002\\300d"', epoch=1):
    return (f'group: {group} epoch: {epoch} write {{ table: "fenced" session {{ client: NEW_CLIENT sequence: 1 not_after: NOT_AFTER }} '
            f'project {{ key {{ partition: "\\001\\001{key}" }} source: "shop" position: "{position}" {rest} }} }}')


# The requests of stored.txt. None of them changes anything.
STORED = [
    ("Any reply tells the node's time, for the sessions below.", FIRST),
    ("The fence of an item refuses an older row.", project("a", 1, 4)),
    ("So does the fence of a deleted row.", project("b", 100002, 4, epoch=2)),
    ("The floor refuses a row whose item has no fence.", project("c", 1, 1)),
    *((f"The owed rows of {table} in group {group}.", f'read_owed {{ table: "{table}" group: {group} rows: ALL }}')
      for table in ("proposals", "notes") for group in (1, 100002, 3))]

# The commands of answers.jsonl. "in_backup": a restored cluster answers the same. "grows": writes or new nodes add lines.
# "prints": only this part of the output lasts.
ANSWERS = [
    {"run": "item query sales --index by_stage \"open\"", "in_backup": True},
    {"run": "item query sales --index by_cost \"ann\" --sort-gt 2", "in_backup": True},
    {"run": "item scan sales --index by_city", "in_backup": True},
    {"run": "item query shops --index by_place [\"Oslo\",3]", "in_backup": True},
    {"run": "item query graced --index by_tag \"old\"", "in_backup": True},
    *({"run": f"item search docs {search}", "in_backup": True} for search in (
        "by_meaning [1,0] --where tenant='a'", "by_meaning [0,1] --where (year<2024)AND(tenant='a')", "near [0,4] --top 2 --fields id,e",
        "by_product [1,2] --top 3")),
    {"run": "item scan shops --index later --eventual --count"},
    *({"run": f'item get sales --key ["{who}",1]', "key": "tenant"} for who in ("bob", "ann")),
    {"run": "cluster verify-index sales", "in_backup": True},
    {"run": "stream tail sales --from-start --no-follow", "grows": True},
    {"run": "stream tail frozen --from-start --no-follow"},
    {"run": "stream tail fenced --from-start --no-follow", "grows": True},
    *({"run": f"stream tail renewed --earlier {number}"} for number in (1, 2)),
    {"run": "stream groups sales", "prints": [[{"group": "mailer", "gap": False}]]},  # A failing witness would be a gap.
    {"run": "key list"},
    {"run": "key audit", "grows": True},
    *({"run": "item get sales --key [\"bob\",1]", "key": key} for key in ("reader", "old secret", "temporary", "revoked", "none")),
    {"run": "item scan frozen", "key": "reader"}]


def fill_tables(node, send):
    """`send` sends a request, given in protobuf's text format."""
    def do(command, *more):
        return node.fastpath(*command.split(), *more)

    do("table create sales --partition-key who:S --sort-key id:N --ttl expires --protect --tag team=shop --stream both"
       " --stream-keep 7d --global-index by_stage=stage:S,id:N --local-index by_cost=cost:N --keys-only by_cost")
    for who, number, stage in (("ann", 1, "open"), ("ann", 2, "open"), ("ann", 3, "open"), ("bob", 1, "open"), ("bob", 2, "done"),
                               ("c", 1, "open")):  # Only the last one is in group 1.
        do("item put sales", json.dumps({"who": who, "id": number, "stage": stage, "cost": 2 * number, "city": f"{who}ville",
                                         "expires": 4102444800}))
    do("table add-index sales by_city --partition-key city:S --include cost")
    do("stream tail sales --group mailer --from-start --count 2")
    do('item update sales --key ["ann",2] --set stage="done"')
    do('item delete sales --key ["bob",2]')

    do("table create shops --partition-key id:S --read-units 5000 --write-units 4000 --enforce on"
       " --global-index by_place=city:S+floor:N,size:N+id:S --global-index later=city:S --async later")
    for name, size in (("a", 9), ("b", 2)):
        do("item put shops", json.dumps({"id": name, "city": "Oslo", "floor": 3, "size": size}))

    do("table create frozen --partition-key id:B --stream keys --max-read-units 3000 --needs-project-right on")
    do("--typed item put frozen", json.dumps(EVERY_TYPE))
    do("table update frozen --stream off --read-only on")

    do("table create renewed --partition-key id:S --stream both")
    for number, view in enumerate(("off", "keys", "off", "new")):
        for key in "ab":
            do("item put renewed", json.dumps({"id": key, "n": number}))
        do("table update renewed --stream", view)

    do("table create graced --partition-key id:S --ttl expires --ttl-grace 30d --global-index by_tag=tag:S")
    for key, days_ago in (("lingers", 1), ("gone", 31)):
        do("item put graced", json.dumps({"id": key, "tag": "old", "expires": int(time.time()) - days_ago * 86_400}))

    fill_vectors(do)
    do("cluster erase")

    do("table create fenced --partition-key id:S --stream new")
    do("table update fenced --project --protect total")
    for request in (FIRST, project("a", 1, 5), project("b", 2, 3), project("b", 2, 5, 'owned: "total" gone: true'),
                    *(f'raise_floor {{ table: "fenced" group: {group} source: "shop" position: "2" }}' for group in (1, 2))):
        send(request)


def fill_vectors(do):
    """One index is maintained from the start, and two are filled. Item "f" has a vector that none of these two can hold."""
    do("table create docs --partition-key id:S --vector-index near=e,2,euclidean")
    for key, tenant, year, vector in (("a", "a", 2020, [3, 4]), ("b", "a", 2024, [0, 0.5]), ("c", "b", 2024, [-2, 0]),
                                      ("d", "a", 2021, [8, 6]), ("gone", "a", 2020, [3, 3])):
        do("item put docs", json.dumps({"id": key, "tenant": tenant, "year": year, "e": vector, "other": vector}))
    do("item put docs", json.dumps({"id": "f", "tenant": "a", "other": [1, 2, 3]}))
    do("table add-index docs by_meaning --vector other --dimensions 2 --distance cosine --partition-key tenant:S --filter year:N")
    do("table add-index docs by_product --vector other --dimensions 2 --distance dot-product --keys-only")
    do('item delete docs --key "gone"')


def fill_history(send):
    """Sets a memo and takes witnesses, before and after a restart. Returns requests for history.txt."""
    requests = []
    for group, judge in ((0, 0), (2, 3)):  # Group 3 inherits the reigns of group 2 by the split.
        witness = send(f"follows_splits: true history {{ group: {group} }}")["history"][0]["witness"][0]
        buckets = " ".join(f"{name}: {value}" for name, (value,) in witness["buckets"][0].items())
        reign, stamp = witness["reign"][0], int(witness["stamp"][0])
        for title, shown in (("A witness holds.", stamp), ("It fails if a clone has continued its reign for a day.", stamp + DAY_US)):
            requests.append((title, f"history {{ group: {judge} witnesses {{ buckets {{ {buckets} }} reign: {reign} stamp: {shown} }} }}"))
    send(f'memos {{ set {{ name: "release/{stamp}" value: "kept" }} }}')
    return [*requests, ("A memo keeps its value and serial.", f'memos {{ prefixes: "release/{stamp}" }}')]


def make_keys(node):
    """Returns the lines of the keys by name. From now on the cluster requires a key."""
    def line(command, **variables):
        done = node.run("key", *command.split(), **variables)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    keys = {"none": "", "admin": line("create admin --cluster admin")}
    node.variables["FASTPATH_KEY"] = keys["admin"]
    keys["pair"] = line("create pair --read * --write * --manage * --project *")
    keys["tenant"] = line("create tenant --read-partition sales=bob --write-prefix sales=b --read-units 1000")
    line("create west --replicate sal*")
    keys["old secret"] = line("create reader --read sal*")
    keys["reader"] = line("replace reader --keep-old 1d")
    keys["temporary"] = line("temporary --for 1h --read sales --holder ana", FASTPATH_KEY=keys["reader"])
    keys["revoked"] = line("create leaked --read *")
    line("revoke leaked")
    line("require --force")
    return keys


def hold_drafts(node, postgres, daemon):
    """Bob's letters take the keys of Ann's while the daemon is down. pair.json does the same with the letters 3 and 4."""
    def save(number, *changes):
        node.fastpath("item", "update", "letters", "--key", str(number), *changes)

    save(1, "--set", 'body="privé"')
    save(2, "--set", 'body="secret"', "--remove", "title")
    postgres.run("DELETE FROM letters WHERE id <= 2; INSERT INTO letters SELECT n, 'bob', 'new', 'new' FROM generate_series(1, 2) n")
    save(1, "--set", 'title="Holiday"')
    with daemon:
        daemon.catch_up()
        eventually("two drafts are held", lambda: daemon.metric("drafts_held") == 2)
        daemon.do("owed", "letters", "--wait")
    save(3, "--set", 'body="owed"')
    save(4, "--set", 'fastpath_held_body="parked"')  # As a daemon leaves it that is killed while it holds a busy item's draft.


def fill_pair(node, postgres, daemon):
    def save(number, draft):
        node.fastpath("item", "update", "proposals", "--key", str(number), "--set", f'draft="{draft}"')

    postgres.run(ROWS)
    node.fastpath("table", "create", "app", "--partition-key", "pk:S", "--sort-key", "sk:S")
    for entity in ("PROFILE", "ORDER#1"):
        node.fastpath("item", "put", "app", json.dumps({"pk": "USER#1", "sk": entity, "name": "by a program"}))
    daemon.do("allow-overwrite", "profiles")
    with daemon:
        daemon.catch_up()
        node.fastpath("cluster", "split", *map(str, SPLIT), "--force")
        node.fastpath("cluster", "split", "--resume")
        node.fastpath("item", "update", "sales", "--key", '["ann",3]', "--set", "cost=7")
        node.fastpath("item", "update", "docs", "--key", '"d"', "--set", "e=[4,3]", "--set", "other=[4,3]")
        daemon.do("shape", "accounts", "accounts_v2")
        daemon.do("mode", "proposals", "fastpath-reads")
        daemon.do("mode", "notes", "fastpath-reads")
        daemon.do("mode", "notes", "fastpath", "--compared-reads", "0")
        postgres.run("DELETE FROM accounts WHERE id = 3; INSERT INTO orders VALUES (3, 1, 'NaN'); "
                     "UPDATE proposals SET title = 'New roof', version = 2 WHERE id = 1")
        save(1, "arrived")
        save(9, "has no row")
        daemon.catch_up()
        eventually("one draft has arrived, and one is set aside", lambda: (
            daemon.metric("owed_rows_set_aside"), daemon.metric("owed_rows"), daemon.metric("written_behind_rows_total")) == (1, 0, 1))
    hold_drafts(node, postgres, daemon)
    # These stay owed.
    save(2, "owed")
    node.fastpath("item", "put", "notes", '{"id":3,"words":"owed"}')
    node.fastpath("item", "delete", "notes", "--key", "2")


def fill_sites(regions):
    """Returns the contents of sites.json. The regions are killed afterwards."""
    def do(region, *commands):
        for command in commands:
            region.fastpath(*command.split())

    east, west = regions
    regions.create("likes", "--partition-key", "id:S", "--counter", "n", "--global-index", "by_tag=tag:S",
                   "--ttl", "until", "--ttl-grace", "30d")
    lingers = {"id": "g", "until": int(time.time()) - 86_400}
    east.fastpath("item", "put", "likes", json.dumps(lingers))
    do(east, *(f'item put likes {{"id":"{key}","n":1,"tag":"old"}}' for key in "abcd"), "table update likes --recovery 7d")
    eventually("the first backup is complete", lambda: "current" in east.run("backup", "windows", east.data / "backup").stdout)
    regions.converged("likes")
    moments = [await_moment(east, "likes")]
    do(east, "cluster split --all", 'item increment likes n 10 --key "a"')
    do(west, 'item increment likes n 100 --key "a"', 'item delete likes --key "d"')
    regions.converged("likes")
    moments.append(await_moment(east, "likes"))
    do(east, "region review likes --accept increment:views")
    regions.cut()
    do(west, 'item increment likes n 1000 --key "a"', 'item put likes {"id":"b","tag":"lost"}', 'item put likes {"id":"e"}')
    do(east, 'item increment likes n 10000 --key "a"', 'item put likes {"id":"b","tag":"won"}', 'item delete likes --key "c"')
    # An item that only an increment has created yields to the other region's earlier put.
    do(west, 'item put likes {"id":"f","tag":"kept"}')
    do(east, 'item increment likes n 5 --key "f"')
    accepted = {"run": ["--json", "region", "review", "likes"], "exit": 0,
                "prints": [{"hazards": [{"name": "increment:views", "accepted": True}]}]}
    return {"table": "likes", "moments": moments, "answers": [accepted],
            "merged": [{"id": "a", "n": 11111, "tag": "old"}, {"id": "b", "tag": "won"}, {"id": "e"}, {"id": "f", "n": 5, "tag": "kept"},
                       lingers]}
