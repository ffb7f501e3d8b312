"""What `import` shows while it works, and the help that leads to an exact copy."""

import gzip
import json
import re
import unittest

from shop import Shop

COUNT = 1000


class Import(Shop):
    def test_the_bar_follows_the_writes_and_a_budget_is_named(self):
        items = [{"id": COUNT + n, "a": "x" * 900} for n in range(COUNT)]
        lines = "".join(json.dumps(item) + "\n" for item in items)
        files = {"small.json": "".join(f'{{"id": {item["id"]}}}\n' for item in items).encode(), "large.json": lines.encode(),
                 "large.csv": ("id,a\n" + "".join(f"{item['id']},{item['a']}\n" for item in items)).encode(),
                 "packed.gz": gzip.compress(lines.encode())}
        for name, content in files.items():
            (self.here / name).write_bytes(content)
            self.do(f"table create {name} --partition-key id:N --write-units 1 --read-units 1 --enforce on")
            terminal = self.terminal(f"--timeout 2 import {name} {name}")
            shown = terminal.wait_for("a budget throttles") + terminal.wait_for("/s")
            terminal.process.kill()
            frames = re.findall(r"(\d+)%  ([\d,]+) items", shown)
            self.assertTrue(frames, shown)
            for percent, written in frames:
                self.assertAlmostEqual(int(percent), 100 * int(written.replace(",", "")) / COUNT, delta=10, msg=name)

    def test_the_help_names_what_csv_and_profiles_need(self):
        self.assertIn("zip:S", self.quiet("export --help"))
        self.assertIn("Maps and lists stay texts", self.quiet("import --help"))
        self.assertRegex(self.quiet("--help"), "FASTPATH_PROFILE .* refused while FASTPATH_ENDPOINTS")
        self.assertRegex(self.quiet("cluster --help"), "status .* mapping")


if __name__ == "__main__":
    unittest.main()
