"""The arithmetic and the checks of bench/application, on made-up results."""

import dataclasses
import json
import math
import pathlib
import sys
import tempfile
import types
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from application_parts.application_ledger import torn_sales, wrong_rows  # noqa: E402
from application_parts.application_runs import Store, check_answers, highest_rate, measure  # noqa: E402
from application_parts.application_tables import Result, tables  # noqa: E402
from application_parts.application_tallies import Run  # noqa: E402
from reports import page  # noqa: E402


def tally(micros: dict[int, int], stale: int = 0, unanswered: int = 0, **failures: int) -> dict[str, object]:
    return {"begun": sum(micros.values()) + sum(failures.values()) + unanswered, "micros": micros, "failures": failures,
            "gets": sum(micros.values()), "stale": stale}


def answer(*seconds: object, done: int = 0) -> dict[str, object]:
    return {"duration_s": len(seconds), "done": done, "seconds": seconds, "messages": {}}


def run(done: int = 0, **operations: object) -> Run:
    return Run.of([answer(operations, done=done)], callers_s=0.1, servers_s=0.02)


class Tallies(unittest.TestCase):
    def test_processes_add_up_within_each_second(self) -> None:
        both = Run.of([answer({"read": tally({900: 98})}, done=98),
                       answer({"read": tally({10_000: 2})}, {"sale": tally({}, Timeout=3)}, done=2)], 0, 0)
        first, second = (both.tally(seconds=slice(at, at + 1)) for at in (0, 1))
        self.assertEqual([first.percentile_ms(percent) for percent in (50, 98, 99)], [0.9, 0.9, 10])
        self.assertEqual((first.failures, second.failures, both.rate()), ({}, {"Timeout": 3}, 50))

    def test_failed_and_unanswered_operations_are_the_slowest(self) -> None:
        self.assertEqual(run(read=tally({1000: 99}, Timeout=1)).tally().percentile_ms(99), 1)
        self.assertEqual(run(read=tally({1000: 98}, Timeout=1, unanswered=1)).tally().percentile_ms(99), math.inf)

    def test_the_highest_rate_is_one_that_passed(self) -> None:
        self.assertEqual(highest_rate(1600, 4, lambda rate: run(read=tally({19_900 if rate < 1150 else 20_000: 1}))), 1100)
        self.assertEqual(highest_rate(1600, 4, lambda rate: run(read=tally({1: 9}, Throttled=1))), 0)
        self.assertEqual(highest_rate(1600, 4, lambda rate: run()), 0)


class Tables(unittest.TestCase):
    def test_wins_losses_and_failures_are_printed(self) -> None:
        ours = run(100, read=tally({2000: 100}, stale=3)) + run(80, update=tally({8000: 100}))
        theirs, broken = run(360, read=tally({500: 400})), run(read=tally({}, Timeout=5))
        results = [Result("A", "ours", ours, ours, 50), Result("A", "theirs", theirs, theirs, 300, 8), Result("A", "x", broken, broken, 0)]
        text = tables([Result.parse(json.dumps(dataclasses.asdict(result))) for result in results])
        self.assertEqual([line for table in text.split("\n\n") for line in table.splitlines()[2:]], [
            "| ours | 2.00 (1.00) | 8.00 (1.00) | 1,000 (1.00) | 200 (1.00) | none | 3 of 200 |",
            "| theirs | 0.50 (0.25) | 0.50 (0.06) | 250 (0.25) | 50 (0.25) | none | 0 of 400 |",
            "| x | failed | failed |  |  | 5 Timeout |  |",
            "| ours | 2.00/2.00 | 8.00/8.00 |", "| theirs | 0.50/0.50 |  |", "| x | failed/failed |  |",
            "| ours | 50 (1.00) | 90 (1.00) | 1,000 (1.00) | 200 (1.00) | none | 3 of 200 |",
            "| theirs, pool of 8 | 300 (6.00) | 360 (4.00) | 250 (0.25) | 50 (0.25) | none | 0 of 400 |",
            "| x | none found | 0 (0.00) |  |  | 5 Timeout |  |"])

    def test_one_stalled_round_does_not_decide_the_peak(self) -> None:
        results = [Result("C", way, Run(), sum(map(run, rates), Run()), rates=rates, others=[0])
                   for way, rates in (("ours", [100, 10, 130]), ("theirs", [200, 210, 190]))]
        self.assertRegex(tables(results), r"\| ours \|  \| 100 \(1.00\) .*\n\| theirs \|  \| 200 \(2.00\) ")

    def test_the_page_names_the_versions_and_every_failure(self) -> None:
        good, bad = run(99, read=tally({500: 99})), run(999, read=tally({500: 999}, Timeout=2))
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for peak, sentence in ((good, "No operation failed."), (bad, "Operations failed: 2 Timeout (A, full load, ours).")):
            text = tables([Result("A", "ours", good, peak)])
            (folder / "application.txt").write_text(f"- postgres: PostgreSQL 18.6, primary\n- valkey: Valkey 9.1.0, primary\n\n{text}\n")
            self.assertEqual(next(page.application(folder)), f"The versions are PostgreSQL 18.6, Valkey 9.1.0. {sentence}")

    def test_stores_alternate_and_python_has_no_open_loop(self) -> None:
        def run_of(store: Store, way: object, workload: str, seconds: float, rate: float = 0, in_flight: int = 64) -> Run:
            if not rate and in_flight == 64:
                peaks.append(store.name)
            return run(100 * len(peaks), read=tally({100 * in_flight: 1}))

        peaks: list[str] = []
        options = types.SimpleNamespace(items=1, processes=0, data=pathlib.Path("absent"), clients=["pydriver"], sql=[], rounds=2, steps=0,
                                        seconds=1, rate=1)
        with mock.patch.object(Store, "run", run_of):
            text = tables(measure([Store(name, "", "", options) for name in ("fastpath-1", "mongodb")], "C", options))
        self.assertEqual(peaks, ["fastpath-1", "mongodb", "mongodb"] * 2)
        _, equal, lone, _, rounds = text.split("\n\n")
        self.assertNotIn("pydriver", equal)
        self.assertIn("| fastpath-1, pydriver | 0.10 (1.00) |", lone)
        self.assertIn("| mongodb | 200 (2.00); 500 (1.25) | 0 | 1.62 (1.44 to 1.81) | 1.00 (1.00 to 1.00) |", rounds)

    def test_builds_are_compared_round_by_round(self) -> None:
        good = run(100, read=tally({100: 1}))
        text = tables([Result("C", name, Run(), good, rates=[1] * 5, others=[0], servers_us=times)
                       for name, times in (("old", [10, 20, 40, 80, 100]), ("new", [5, 12, 28, 64, 900]))])
        self.assertTrue(text.endswith("| 0.70 (0.60 to 0.80) |"), text)


class Checks(unittest.TestCase):
    def test_only_an_unknown_write_may_count_or_not(self) -> None:
        entries = [("a", 2, 0), ("a", 1, 1)]
        self.assertEqual([count for count in range(7) if not any(wrong_rows("items", entries, {"a": count}))], [3, 4])

    def test_lost_refused_and_invented_rows(self) -> None:
        self.assertEqual(list(wrong_rows("orders", [("lost", 1, 0), ("refused", 0, 0)], {"refused": 1, "invented": 1})), [
            "orders invented has 1 writes, but at most 0 were made", "orders lost has 0 writes, but 1 were acknowledged",
            "orders refused has 1 writes, but at most 0 were made"])

    def test_half_a_sale(self) -> None:
        self.assertEqual(list(torn_sales({"a": 2, "b": 2, "c": 1}, {"a/1": 1, "c/2": 1})), [
            "the product b was sold 1 times, but has 0 orders", "the product c was sold 0 times, but has 1 orders"])

    def test_wrong_answers_end_the_benchmark(self) -> None:
        stale = run(read=tally({1: 1}, stale=1))
        check_answers(stale, strong=False)
        self.assertRaises(SystemExit, check_answers, stale, strong=True)
        self.assertRaises(SystemExit, check_answers, Run(messages={"WrongAnswer": "not whole"}), strong=False)


if __name__ == "__main__":
    unittest.main()
