#!/usr/bin/env python3
"""Shows that neither a commit nor the cache hides a linter's finding, and in which order clang-tidy works."""

import concurrent.futures
import contextlib
import io
import json
import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import cache
import history
import style
import tidy

CHECKOUT = Path(__file__).resolve().parents[2]
BAD = "inline bool Same(int a) { return a == a; }\n"
FOUND = 1 if tidy.TIDY.decides else style.SKIPPED


class Checkout(unittest.TestCase):
    """A repository with the project's settings and three sources. b.cc and c.cc include inner.h through outer.h."""

    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        self.root = self.folder / "checkout"
        self.entries = self.folder / "fastpath/lint"
        environment = mock.patch.dict(os.environ, clear=True, PATH=os.environ["PATH"], XDG_CACHE_HOME=str(self.folder))
        environment.start()
        self.addCleanup(environment.stop)
        for name in (".clang-tidy", ".clang-format", ".flake8", ".gitignore"):
            self.write(name, (CHECKOUT / name).read_text(encoding="utf-8"))
        self.write("a.cc", "")
        self.write("b.cc", '#include "outer.h"\n')
        self.write("c.cc", '#include "outer.h"\n')
        self.write("outer.h", '#pragma once\n#include "inner.h"\n')
        self.write("inner.h", "")
        self.configure()
        self.git("init", "-q")
        self.commit()

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text, encoding="utf-8")

    def configure(self, flags: str = "") -> None:
        command = f"c++ -I{self.root} -isystem {self.root}/.build/release {flags} -o CMakeFiles/x.dir/x.o"
        self.write(".build/release/compile_commands.json", json.dumps(
            [{"directory": str(self.root), "file": file.name, "command": command} for file in self.root.glob("*.cc")]))

    def git(self, *arguments: str) -> None:
        history.git(self.root, "-c", "user.name=t", "-c", "user.email=t@localhost", *arguments)

    def commit(self) -> None:
        self.git("add", ".")
        self.git("commit", "-qm", "a change")

    def claim_a_pass(self) -> None:
        self.commit()
        self.git("commit", "--allow-empty", "-m", "tests: record a clean pass of clang-tidy",
                 "-m", "Checked-by: clang-tidy\nChecked-by: clang-format, shellcheck")


class Tidy(Checkout):
    def tidy(self, code: int, said: str, **variables: str) -> str:
        with mock.patch.dict(os.environ, variables), mock.patch.object(sys, "argv", ["tidy.py", "--root", str(self.root)]), \
                contextlib.redirect_stdout(io.StringIO()) as output:
            self.assertEqual(tidy.main(), code, output.getvalue())
        self.assertIn(said, output.getvalue())
        return output.getvalue()

    def order(self) -> str:
        return "".join(re.findall(r"^left: (\w)", self.tidy(0, " 0 checked", FASTPATH_TIDY_SECONDS="0"), re.M))

    def replace_tool(self, script: str) -> None:
        tool = self.folder / tidy.TIDY.program
        tool.write_text(f'#!/bin/sh\n[ "$1" != --version ] || exit 0\n{script}\n', encoding="utf-8")
        tool.chmod(0o755)
        os.environ["PATH"] = f"{self.folder}:{os.environ['PATH']}"

    def test_no_commit_hides_a_finding(self) -> None:
        self.write("a.cc", BAD)
        self.claim_a_pass()
        self.tidy(FOUND, "a.cc:1:")
        self.tidy(FOUND, "2 cached, 1 checked")

    def test_a_warm_cache_hides_no_finding(self) -> None:
        self.tidy(0, "3 checked")
        for path in ("a.cc", "inner.h"):
            self.write(path, BAD)
            self.claim_a_pass()
            self.tidy(FOUND, f"{path}:1:")
            self.tidy(FOUND, f"{path}:1:")
            self.write(path, "")
            self.tidy(0, "3 cached")

    def test_a_generated_header_causes_a_finding_in_an_unchanged_source(self) -> None:
        self.write("a.cc", '#include "a.pb.h"\nstruct B : A { void F(); };\n')
        self.write(".build/release/a.pb.h", "struct A { void F(); };\n")
        self.tidy(0, "3 checked")
        self.write(".build/release/a.pb.h", "struct A { virtual void F(); };\n")
        self.tidy(FOUND, "a.cc:2:")

    def test_flags_configuration_and_version_are_in_the_key(self) -> None:
        self.tidy(0, "3 checked")
        self.configure("-O1 -include cmake_pch.hxx")
        self.tidy(0, "3 cached")
        self.configure("-DOTHER")
        self.tidy(0, "3 checked")
        self.write(".clang-tidy", "Checks: '-*,modernize-use-override'\n")
        self.tidy(0, "3 checked")
        self.replace_tool("true")
        self.tidy(0, "3 checked")

    def test_a_long_run_ignores_the_cache_and_the_time_limit(self) -> None:
        self.tidy(0, "3 checked")
        self.tidy(0, "3 checked", FASTPATH_LONG="1", FASTPATH_TIDY_SECONDS="0")

    def test_newest_changes_come_first_whatever_their_dates(self) -> None:
        for path, year in (("b.cc", 2090), ("c.cc", 2001)):
            self.write(path, "// Changed.\n")
            os.environ.update(GIT_AUTHOR_DATE=f"{year}-01-01T00:00:00", GIT_COMMITTER_DATE=f"{year}-01-01T00:00:00")
            self.claim_a_pass()
        self.assertEqual(self.order(), "cba")
        self.write("a.cc", "// Uncommitted.\n")
        self.write("d.cc", "// Untracked.\n")
        self.configure()
        self.assertEqual(self.order(), "adcb")

    def test_a_changed_header_brings_only_one_user_forward(self) -> None:
        self.tidy(0, "3 checked")
        for path in ("a.cc", "inner.h"):
            self.write(path, "// Changed.\n")
            self.commit()
        self.assertEqual(self.order(), "bac")
        shutil.rmtree(self.entries)
        self.assertEqual(self.order(), "bac")

    def test_a_shallow_clone_and_a_plain_folder_share_the_cache(self) -> None:
        self.tidy(0, "3 checked")
        self.write("a.cc", BAD)
        self.claim_a_pass()
        self.git("clone", "--depth=1", self.root.as_uri(), "../clone")
        self.root = self.folder / "clone"
        self.configure()
        self.tidy(FOUND, "2 cached, 1 checked")
        shutil.rmtree(self.root / ".git")
        self.tidy(FOUND, "2 cached, 1 checked")

    def test_the_mix_of_a_batch_causes_no_finding(self) -> None:
        self.write("a.cc", "static int twice;\n")
        self.write("b.cc", "static int twice;\n")
        self.tidy(0, "3 checked")
        self.write("b.cc", "Unknown type;\n")
        self.tidy(FOUND, "b.cc:1:")

    def test_a_timeout_a_crash_and_an_edit_during_the_run_store_nothing(self) -> None:
        self.replace_tool("exec sleep 1000")
        self.tidy(0, "3 left", FASTPATH_TIDY_SECONDS="0.5")
        self.replace_tool("exit 139")
        self.tidy(FOUND, "ended with 139")
        self.replace_tool(f"echo >>'{self.root}/a.cc'")
        self.tidy(0, "3 checked")
        self.write("a.cc", "")
        self.assertEqual(self.order(), "a")

    def test_a_damaged_or_unwritable_cache_only_costs_time(self) -> None:
        self.tidy(0, "3 checked")
        for entry in list(self.entries.iterdir()):
            entry.unlink()
            entry.mkdir()
        self.tidy(0, "3 checked")
        shutil.rmtree(self.entries)
        self.entries.write_text("no folder", encoding="utf-8")
        self.tidy(0, "3 checked")


class OtherLinters(Checkout):
    def test_no_commit_and_no_warm_cache_hides_a_finding(self) -> None:
        for check, path, good, bad in [
                (style.check_format, "ä.cc", "int x;\n", "int   x ;\n"),
                (style.check_shell, "a.sh", "#!/bin/sh\ntrue\n", "#!/bin/sh\nrm $1\n"),
                (style.check_python, "a.py", "pass\n", "import os\n")]:
            with self.subTest(path=path):
                self.write(path, good)
                self.assertEqual(list(check(style.Tree(self.root))), [])
                self.write(path, bad)
                self.claim_a_pass()
                for _ in range(2):
                    self.assertIn(f"{path}:", "".join(check(style.Tree(self.root))))

    def test_the_configuration_is_in_the_key(self) -> None:
        self.write("a.cc", "int* x;\n")
        self.assertEqual(list(style.check_format(style.Tree(self.root))), [])
        self.write(".clang-format", "BasedOnStyle: LLVM\n")
        self.assertIn("a.cc:", "".join(style.check_format(style.Tree(self.root))))

    def test_sourced_scripts_are_in_the_key(self) -> None:
        self.write("a.sh", '#!/bin/sh\n# shellcheck source=b.sh\n. "$1"\necho "$name"\n')
        self.write("b.sh", "#!/bin/sh\n. ./c.sh\n")
        self.write("c.sh", "#!/bin/sh\nexport name=1\n")
        self.assertEqual(list(style.check_shell(style.Tree(self.root))), [])
        self.write("c.sh", "#!/bin/sh\n")
        self.assertIn("a.sh:4:", "".join(style.check_shell(style.Tree(self.root))))

    def test_a_linter_that_cannot_start_fails(self) -> None:
        self.write("a.py", "")
        with mock.patch.object(style, "FLAKE8", (sys.executable, "-m", "not_installed")):
            self.assertIn("not_installed", "".join(style.check_python(style.Tree(self.root))))


@mock.patch.object(cache, "MAX_ENTRIES", 2)
class Limit(Checkout):
    def test_the_least_recently_used_entries_go(self) -> None:
        results = cache.Cache()
        results.add("abc")
        for second, key in enumerate("abc"):
            os.utime(self.entries / key, (second, second))
        self.assertTrue(results.has("a"))
        results.trim()
        self.assertEqual(sorted(os.listdir(self.entries)), ["a", "c"])

    def test_runs_add_and_trim_at_once(self) -> None:
        def run(first: int) -> None:
            cache.Cache().add(map(str, range(first, first + 50)))
            cache.Cache().trim()

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(run, range(12)))
        run(0)
        self.assertEqual(len(os.listdir(self.entries)), 2)


if __name__ == "__main__":
    unittest.main()
