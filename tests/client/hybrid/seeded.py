"""A table with the drafts `views` and `note`, and its daemon."""

import re

import both_stores
import drafts
import pair

BEHIND = 'write_behind = { views = "views", note = "note" }\nwrite_every_ms = 20\n'
DEFAULTS = ("protect", "fresh")


class Case(drafts.Case):
    off = ()  # The settings that are off in each mapping that does not name them.

    def make(self, name, rules=BEHIND, rows=3):
        """A table and its daemon, which is not started yet. @ stands for the table's name."""
        self.name = name
        self.sql("CREATE TABLE @ (id int PRIMARY KEY, title text, views numeric, note text);"
                 f"INSERT INTO @ SELECT n, 'first', 5000 FROM generate_series(1, {rows}) n")
        self.daemon = self.world.daemon(name, f'[[mapping]]\nname = "{name}"\nfrom = "{name}"\nkey = {{ id = "{{id}}" }}\n{rules}')
        listen = f'listen = "127.0.0.1:{pair.free_ports(1)}"'
        self.edit_config('listen = ""', listen)
        self.table = both_stores.dynamodb(self.world.fastpath).Table(name)

    def begin(self, *arguments, **options):
        self.make(*arguments, **options)
        self.start()

    def sql(self, text):
        """It may write the columns of drafts."""
        return super().sql("SET fastpath.migration = on;\n" + text.replace("@", self.name))

    def edit_config(self, old, new):
        text = re.sub(r"(?s)# off\n.*?# rest\n", "", self.daemon.config.read_text(encoding="utf-8"))
        self.daemon.config.write_text(self.with_settings_off(text.replace(old, new)), encoding="utf-8")

    def with_settings_off(self, text):
        head, *blocks = text.split("[[mapping]]\n")
        return head + "".join(f"[[mapping]]\n# off\n{pair.turned_off(block, *self.off)}# rest\n{block}" for block in blocks)

    def start(self):
        self.daemon.add_row_ids(self.sql)
        self.daemon.start()
        self.wait()

    def wait(self):
        pair.eventually("Fastpath has all commits", lambda: self.daemon.run("wait").returncode == 0)

    def drain(self):
        self.daemon.do("owed", "--wait", "--timeout", str(pair.PATIENCE_S))

    def update(self, key, expression, **values):
        """#v stands for `views`, which is a reserved word."""
        named = {"ExpressionAttributeValues": {f":{name}": value for name, value in values.items()}} if values else {}
        self.table.update_item(Key={"id": key}, UpdateExpression=expression, ExpressionAttributeNames={"#v": "views"}, **named)

    def item(self, key):
        return pair.without_ids(self.table.get_item(Key={"id": key}, ConsistentRead=True).get("Item"))

    def assert_equal_stores(self):
        self.assertEqual(self.world.fastpath.items(self.name), self.world.postgres.rows(self.name))
