"""Reads the sources of every web page and browser test, for two mistakes that let a page pass although nobody can use it."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
# Such a handler cancels its event by returning false.
HANDLER_PROPERTY = re.compile(r"\.on[a-z]{3,}\s*=|[{,]\s*on[a-z]{3,}\s*[:,}(]|<[^>]*\son[a-z]{3,}=")
SCRIPTED_INPUT = re.compile(r"\.(fill|clear|selectOption|selectText|insertText|focus|submit|requestSubmit|setSelectionRange)\("
                            r"|dispatchEvent|execCommand|pushState|force: true|\.(value|checked|selectedIndex|hash) = |evaluate.*\.click\(")


def findings(pattern, paths):
    return [f"{path.relative_to(ROOT)}:{number}: {line.strip()}" for path in paths
            for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1) if pattern.search(line)]


def sources(*patterns):
    return sorted(path for pattern in patterns for path in ROOT.glob(pattern) if "node_modules" not in path.parts)


class Sources(unittest.TestCase):
    def test_pages_use_listeners(self):
        pages = sources(*(f"{room}/**/page/*.{ending}" for room in ("node", "client") for ending in ("js", "html")))
        self.assertLessEqual({"item_editor.js", "editor.js", "index.html"}, {path.name for path in pages})
        self.assertEqual(findings(HANDLER_PROPERTY, pages), [], "use addEventListener, or the console's listen")

    def test_browser_tests_press_keys_and_click(self):
        tests = [path for path in sources("tests/**/*.js") if re.search(r"[Pp]laywright|\bpage\b.*driver\.js|person\.js", path.read_text())]
        self.assertLessEqual({"page.test.js", "items.js", "pairs.js", "person.js"}, {path.name for path in tests})
        self.assertEqual(findings(SCRIPTED_INPUT, tests), [], "use tests/support/person.js")

    def test_the_patterns_find_the_mistakes(self):
        for line in ("area.onkeydown = f;", 'el("a", { onclick }, text)', "{ title, oncancel: f }", '<a onclick="f()">'):
            self.assertRegex(line, HANDLER_PROPERTY)
        for line in ('field.fill("a")', 'page.selectOption("#a", "b")', "area.value = text;", "a.evaluate((b) => b.click())"):
            self.assertRegex(line, SCRIPTED_INPUT)


if __name__ == "__main__":
    unittest.main()
