"""The example as its users meet it: the command, the page in Chromium, the API, and the recipes."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import unittest

from stack import ENDS_WITH_US, NO_LIMITS, PATIENCE_S, ROOT, Stack, effort, eventually, output_of, request

sys.path.insert(0, str(ROOT / "tests/support"))
import npm  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
PACKAGES = pathlib.Path("javascript").resolve()
ANY = {"draft_tag": "any"}
SAVES = effort.amount(15, 50)  # The recipes read each one back.


def setUpModule():
    npm.install_for_browser(HERE, PACKAGES)
    shutil.copy(HERE / "tabs.js", PACKAGES)
    os.environ["CHROMIUM"] = shutil.which("chromium") or ""


def run_with_sdk(program, test, **variables):
    shutil.copy(HERE / test, PACKAGES)
    print(output_of("sh", "-c", '. "$0" && exec "$@"', stack.data / "aws.env", program, PACKAGES / test,
                    env={**stack.environment(), "SAVES": str(SAVES), "PYTHONPATH": str(ROOT / "client/drivers/python"), **variables}))


@contextlib.contextmanager
def held_connections(port, begun):
    """Opens more connections than the service holds. If they have begun a request, they send a byte every second."""
    held, done = [], threading.Event()

    def trickle():
        while begun and not done.wait(1):
            for connection in held.copy():
                with contextlib.suppress(OSError):
                    connection.sendall(b"x")

    with contextlib.ExitStack() as ends:
        threading.Thread(target=trickle).start()
        ends.callback(done.set)
        for _ in range(300):
            connection = ends.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE_S))
            connection.sendall(begun)
            held.append(connection)
        yield


class CommandTest(unittest.TestCase):
    @npm.needs_chromium
    def test_one_command_serves_the_page_until_it_is_stopped(self):
        url = f"http://127.0.0.1:{stack.port + 6}/"
        with subprocess.Popen([*ENDS_WITH_US, *stack.command, "--", "--quota", "3"], stdout=subprocess.PIPE, text=True) as run:
            try:
                self.assertTrue(any(url in line for line in run.stdout))
                with self.assertRaisesRegex(AssertionError, "runs already"):
                    output_of(*stack.command)
                run_with_sdk("node", "page.test.js", EXAMPLE_URL=url)
            finally:
                run.send_signal(signal.SIGTERM)
                said = run.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(run.returncode, 0)
        self.assertIn("stopped PostgreSQL", said)
        for port in (2, 5, 6):
            self.assertEqual(request(stack.port + port, "GET", "/metrics").status, 0)


class EditorsTest(unittest.TestCase):
    @npm.needs_chromium
    def test_no_typed_text_is_lost(self) -> None:
        stack.start()
        service = stack.service("--rate-limit", "1000000")
        self.addCleanup(service.kill)
        self.addCleanup(stack.restart)
        # The browser's test stops PostgreSQL, and only this process can reap it.
        threading.Thread(target=os.waitpid, args=(stack.pid("postgres"), 0), daemon=True).start()
        run_with_sdk("node", "editors.test.js", EXAMPLE_URL=f"http://127.0.0.1:{service.port}/", POSTGRES_PID=str(stack.pid("postgres")),
                     START_STORES=json.dumps([*map(str, stack.command), "--stores-only"]))


class RecipesTest(unittest.TestCase):
    manual = (ROOT / "cluster/manual/postgresql/RECIPES.md").read_text(encoding="utf-8")

    @classmethod
    def setUpClass(cls) -> None:
        stack.start()
        stack.fastpath(*re.search(r"table create .*", cls.manual)[0].split())
        for language, file in (("ts", "recipes.ts"), ("python", "recipes.py")):
            (PACKAGES / file).write_text("\n".join(re.findall(f"```{language}\n(.*?)```", cls.manual, re.DOTALL)), encoding="utf-8")
        output_of("node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--module", "node16", "--lib", "es2022", "recipes.ts",
                  cwd=PACKAGES)

    def test_reads_and_autosaves_go_on_without_postgresql(self) -> None:
        stack.pair("wait")
        stack.kill("postgres", signal.SIGINT)
        self.addCleanup(stack.restart)
        run_with_sdk("node", "recipes_offline.test.js")
        run_with_sdk(sys.executable, "recipes_steps.py", STEP="without_postgres")

    def test_the_typescript_runs_as_it_stands(self):
        run_with_sdk("node", "recipes.test.js", PAIR_PID=str(stack.pid("pair")), NODE_PID=str(stack.pid("node1")))

    def test_the_python_runs_as_it_stands(self) -> None:
        run_with_sdk(sys.executable, "recipes_steps.py", STEP="guards")
        run_with_sdk(sys.executable, "recipes_steps.py", STEP="with_daemon")
        stack.kill("pair", signal.SIGTERM)
        try:
            run_with_sdk(sys.executable, "recipes_steps.py", STEP="without_daemon")
        finally:
            stack.start()
        run_with_sdk(sys.executable, "recipes_steps.py", STEP="with_daemon_again")


class ServiceTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        stack.start()
        cls.service = stack.service("--log-calls", *NO_LIMITS)
        cls.addClassCleanup(cls.service.kill)

    def test_bad_requests_are_refused_with_the_reason(self):
        draft, publish = ("PUT", "proposals/bikes/draft"), ("POST", "proposals/bikes/publish")
        for status, words, arguments, options in [
                (400, "X-User", ("GET", "proposals"), {"user": "a b"}),
                (400, "X-After", ("GET", "proposals"), {"after": "nonsense"}),
                (400, "Idempotency-Key", (*publish, {"version": 1, **ANY}), {"key": ""}),
                (400, "version", (*publish, {"version": 2**64 - 1, **ANY}), {}),
                (400, "version", (*publish, {"version": 1.5, **ANY}), {}),
                (400, "title", ("POST", "proposals", {"title": ""}), {}),
                (400, "blanks", ("POST", "proposals", {"title": " \t"}), {}),
                (400, "JSON", (*draft, "[" * 100000), {}),
                (400, "draft", (*draft, {"draft": 7}), {}),
                (400, "zero", (*draft, {"draft": "a\0b"}), {}),
                (400, "UTF-8", (*draft, b'{"draft": "\xff"}'), {}),
                (400, "64000", (*draft, {"draft": "x" * 64001}), {}),
                (413, "large", (*draft, {"draft": "x" * 600000}), {}),
                (409, "changed", (*publish, {"version": 99, **ANY}), {}),
                (400, "draft_tag", (*draft, {"draft": "x"}), {}),
                (400, "draft_tag", (*publish, {"version": 1, "draft_tag": ""}), {}),
                (409, "changed", (*draft, {"draft": "x", "draft_tag": "old"}), {}),
                (404, "proposal", ("GET", "proposals/none"), {}),
                (404, "proposal", ("PUT", "proposals/none/draft", {"draft": "x", **ANY}), {}),
                (404, "proposal", ("POST", "proposals/none/snapshots", {"draft_tag": "old"}), {}),
                (400, "draft_tag", ("POST", "proposals/bikes/snapshots"), {}),
                (409, "changed", ("POST", "proposals/bikes/snapshots", {"draft_tag": "old"}), {}),
                (400, "draft_tag", ("DELETE", "proposals/bikes", {"version": 99}), {}),
                (404, "route", ("GET", "../../pair.toml"), {})]:
            with self.subTest(str(arguments)[:80]):
                answer = self.service.call(*arguments, **options)
                self.assertEqual(answer.status, status, answer.body)
                self.assertIn(words, answer.body["error"])

    def test_a_foreign_site_is_refused(self):
        for path in ("/", "/api/proposals", "/metrics"):
            statuses = [request(self.service.port, "GET", path, None, {"Host": host, "X-User": "ada"}).status
                        for host in ("localhost:1", "site.example:7506")]
            self.assertEqual(statuses, [200, 403], path)
        inner = b"GET /api/proposals HTTP/1.1\r\nHost: localhost\r\nX-User: ada\r\nConnection: close\r\n\r\n"
        with socket.create_connection(("127.0.0.1", self.service.port)) as site:
            site.sendall(b"POST /api/ping HTTP/1.1\r\nHost: site.example\r\nContent-Length: %d\r\n\r\n" % len(inner))
            answers = site.recv(65536)
            with contextlib.suppress(ConnectionError):
                site.sendall(inner)  # The body must not count as a request.
                answers += site.makefile("rb").read()
        self.assertEqual(re.findall(rb"HTTP/1.1 (\d+)", answers), [b"403"])

    def test_idle_and_slow_connections_silence_nothing(self):
        post = b"POST /api/ping HTTP/1.1\r\nHost: localhost\r\nX-User: ada\r\n"
        for begun in (b"", post + b"Slow: ", post + b"Content-Length: 100000\r\n\r\n"):
            with self.subTest(begun), held_connections(self.service.port, begun):
                for path in ("/metrics", "/", "/api/proposals"):
                    self.assertEqual(request(self.service.port, "GET", path, None, {"X-User": "ada"}).status, 200, path)

    def test_a_key_belongs_to_one_request_of_one_user(self):
        first = self.service.do("POST", "proposals", {"title": "a"}, key="k")
        self.assertEqual(self.service.do("POST", "proposals", {"title": "a"}, key="k"), first)
        self.assertEqual(self.service.call("POST", "proposals", {"title": "b"}, key="k").status, 422)
        self.assertNotEqual(self.service.do("POST", "proposals", {"title": "a"}, key="k", user="grace")["id"], first["id"])

    def test_a_request_whose_record_was_lost_takes_effect_once(self):
        def twice(key, *arguments):
            first = self.service.do(*arguments, key=key)
            stack.fastpath("item", "delete", "example_guards", "--key", json.dumps({"key": f"ada.{key}"}))
            second = self.service.do(*arguments, key=key)
            self.assertNotEqual(first, second)  # The record would have given the same token and quota.
            self.assertEqual(first.get("number"), second.get("number"))
            return {"version": second.get("version")}
        seen = twice("lost", "POST", "proposals", {"title": "a"})
        seen = twice("lost1", "PATCH", "proposals/ada.lost", {"title": "b", **seen})
        seen = twice("lost2", "POST", "proposals/ada.lost/publish", {**seen, **ANY})
        shown = {"draft_tag": self.service.do("GET", "proposals/ada.lost")["proposal"]["draft_tag"]}
        twice("lost3", "POST", "proposals/ada.lost/snapshots", shown)
        twice("lost4", "DELETE", "proposals/ada.lost", {**seen, **shown})
        self.assertEqual(stack.sql("SELECT action FROM audit WHERE proposal = 'ada.lost' ORDER BY number").split(),
                         ["added", "renamed", "published", "deleted"])

    def test_an_autosave_keeps_the_token_of_a_recovered_write(self):
        self.assertEqual(self.service.do("PUT", "proposals/bikes/draft", {"draft": "x", **ANY}, after="latest")["token"], "latest")

    def test_one_trace_id_goes_through_both_stores(self):
        version = self.service.do("GET", "proposals/bikes")["proposal"]["version"]
        trace = self.service.call("POST", "proposals/bikes/publish", {"version": version, **ANY}).headers["X-Trace-Id"]
        self.assertEqual(stack.sql(f"SELECT action FROM audit WHERE trace = '{trace}'"), "published")
        for store in ("fastpath", "postgres"):
            self.assertIn(f"call trace={trace} store={store}", self.service.log.read_text(encoding="utf-8"))

    def test_a_change_by_sql_appears_in_all_reads(self):
        paths = ("proposals", "proposals/fridays", "audit")
        for path in paths:
            eventually(f"{path} is cached", lambda: self.service.call("GET", path).headers["X-Store"] == "cache")
        stack.sql("UPDATE proposals SET title = 'By SQL', version = version + 1 WHERE id = 'fridays'")
        eventually("all show it", lambda: all("By SQL" in str(self.service.do("GET", path)) for path in paths))

    def test_proposals_are_shown_while_postgresql_is_stopped(self):
        added = self.service.do("POST", "proposals", {"title": "Never typed in"})["id"]
        stack.pair("wait")
        service = stack.service(*NO_LIMITS, copy=1)  # Its cache is empty.
        self.addCleanup(service.kill)
        stack.kill("postgres", signal.SIGINT)
        self.addCleanup(stack.restart)
        listed = service.send("GET", "proposals")
        self.assertEqual(listed.status, 200, listed.body)
        self.assertLessEqual({"bikes", "fridays", added}, {each["id"] for each in listed.body["proposals"]})
        self.assertEqual(service.send("GET", "proposals/fridays").body["proposal"]["draft"], "Let us try it for three months.")
        self.assertEqual(service.send("GET", "proposals/fridays/snapshots").status, 200)
        for refused in (service.send("GET", "audit"), service.send("POST", "proposals", {"title": "a"})):
            self.assertEqual((refused.status, refused.body), (503, {"error": "A store is not available. Try again in a moment."}))
        self.assertIn("role fastpath", service.log.read_text(encoding="utf-8"))

    def test_the_programs_show_all_metrics_that_alerts_and_dashboards_name(self):
        files = [*ROOT.glob("cluster/monitoring/*_alerts.yml"), *ROOT.glob("cluster/monitoring/*_dashboard.json")]
        named = {name for file in files
                 for name in re.findall(r"(?<!:)\bfastpath_(?:repository|pair)_\w+", file.read_text(encoding="utf-8"))}
        named = {name for name in named if "_pair_sql_" not in name}  # The example has no table in SQL; cluster_metrics covers these.
        eventually("write-behind has begun", lambda: "owed_rows{" in request(stack.port + 5, "GET", "/metrics").body)
        shown = "".join(request(stack.port + port, "GET", "/metrics").body for port in (5, 6))
        self.assertIn("fastpath_repository_request_seconds_bucket", named)
        self.assertEqual(named - set(re.findall(r"^\w+", shown, re.MULTILINE)), set())


if __name__ == "__main__":
    stack = Stack(nodes=1)
    stack.run_tests()
