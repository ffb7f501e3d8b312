"""The part of bench/pairing that measures the SQL copy: the first copy, the wait, the journal's cost and an idle daemon."""

import argparse
import contextlib
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator

VALUE_BYTES = 200
WRITES_PER_SECOND = 1000
WAITING_SESSIONS = 4
IDLE_TABLES = 10
IDLE_S = 20  # A multiple of the ten seconds after which an idle group with a journal commits an entry.
WAITS = """
DO $$ DECLARE began timestamptz; BEGIN
  WHILE clock_timestamp() < now() + interval '{seconds} s' LOOP
    PERFORM pg_sleep(random() / 2);
    began := clock_timestamp();
    CALL fastpath_sql.wait();
    RAISE NOTICE 'waited %', extract(epoch FROM clock_timestamp() - began);
  END LOOP;
END $$"""
PLAIN_COPY = r"COPY exported FROM STDIN (FORMAT csv, QUOTE E'\x01', DELIMITER E'\x02')"


def processor_s(pid: int) -> float:
    """The time of the process, of its children, and of those that have ended."""
    try:
        fields = pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="utf-8").split()
    except OSError:
        return 0
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK") + sum(processor_s(int(child)) for child in children)


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.psql: list[str] = [options.psql, "-qAtX", "-v", "ON_ERROR_STOP=1", options.postgres]
        self.fastpath: list[str] = [f"{options.bin}/fastpath", "--endpoints", f"127.0.0.1:{options.port}", "--timeout", "120"]
        self.config = pathlib.Path(options.data) / "pair.toml"

    def sql(self, text: str) -> None:
        subprocess.run([*self.psql, "-c", text], check=True, stdout=subprocess.DEVNULL)

    def load(self, table: str, items: int, *arguments: str) -> list[str]:
        return [f"{self.options.bin}/fastpath-bench", "--endpoints", f"127.0.0.1:{self.options.port}", "--table", table,
                "--keys", str(items), "--value-bytes", str(VALUE_BYTES), *arguments]

    def fill(self, table: str, items: int) -> None:
        print(f"loading {items} items", file=sys.stderr)
        subprocess.run(self.load(table, items, "--prepare", "only"), check=True, capture_output=True)

    def pair(self, *arguments: str) -> list[str]:
        return [f"{self.options.bin}/fastpath-pair", *arguments, "--config", str(self.config)]

    def name(self, tables: list[str]) -> None:
        self.config.write_text(f'[postgres]\nurl = "{self.options.postgres}"\n[http]\nlisten = ""\n[sql]\ntables = {json.dumps(tables)}\n'
                               f'[fastpath]\nendpoints = ["127.0.0.1:{self.options.port}"]\n', encoding="utf-8")

    @contextlib.contextmanager
    def daemon(self, tables: list[str]) -> Iterator[int]:
        """Runs a daemon whose copies are complete."""
        self.name(tables)
        with subprocess.Popen(self.pair("run", "--log-level", "warn")) as daemon:
            try:
                while subprocess.run(self.pair("wait", "--timeout", "60"), check=False, capture_output=True).returncode:
                    if daemon.poll() is not None:
                        raise SystemExit("fastpath-pair has ended")
                yield daemon.pid
            finally:
                daemon.terminate()

    def drop(self, table: str) -> None:
        self.name([])
        subprocess.run(self.pair("drop", "--sql", table), check=True, stdout=subprocess.DEVNULL)

    def first_copy_s(self, table: str) -> float:
        """From the daemon's start, so it includes the opening of the journal."""
        self.sql("CHECKPOINT")
        began = time.monotonic()
        with self.daemon([table]):
            took_s = time.monotonic() - began
        self.drop(table)
        return took_s

    def export_s(self, table: str) -> float:
        """The load's values are bytes, which only typed JSON exports."""
        self.sql("CREATE TABLE exported (item jsonb); CHECKPOINT")
        began = time.monotonic()
        with subprocess.Popen([*self.fastpath, "--typed", "export", "--quiet", table, "-"], stdout=subprocess.PIPE) as export:
            subprocess.run([*self.psql, "-c", PLAIN_COPY], stdin=export.stdout, check=True)
        if export.returncode:
            raise SystemExit("the export has failed")
        took_s = time.monotonic() - began
        self.sql("DROP TABLE exported")
        return took_s

    def waits_s(self, table: str, items: int) -> list[float]:
        seconds = self.options.seconds * self.options.rounds
        load = self.load(table, items, "--prepare", "no", "--rate", str(WRITES_PER_SECOND), "--seconds", str(seconds), "--warmup", "1")
        with self.daemon([table]), subprocess.Popen(load, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            sessions = [subprocess.Popen([*self.psql, "-c", WAITS.format(seconds=seconds)], stderr=subprocess.PIPE, text=True)
                        for _ in range(WAITING_SESSIONS)]
            said = [session.communicate()[1] for session in sessions]
        if any(session.returncode for session in sessions):
            raise SystemExit("a wait has failed: " + "".join(said)[-500:])
        self.drop(table)
        return sorted(map(float, re.findall(r"waited (\S+)", "".join(said))))

    def puts(self, table: str, items: int) -> float:
        load = self.load(table, items, "--prepare", "no", "--seconds", str(self.options.seconds), "--warmup", "0.5", "--output", "json")
        return float(json.loads(subprocess.run(load, check=True, capture_output=True, text=True).stdout)["writes"]["per_second"])

    def entries(self) -> int:
        """The entries that the first node has applied."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.options.port + 2}/metrics") as page:
            return sum(int(count) for count in re.findall(r"^fastpath_entries_applied_total\S* (\d+)", page.read().decode(), re.M))

    def idle(self, daemon: int | None) -> tuple[float, int]:
        """Percent of a core for all servers, and the Raft entries."""
        run = pathlib.Path(self.options.data) / "run"
        pids = [int(file.read_text(encoding="utf-8").split()[0]) for file in [run / "postgres.pid", *run.glob("node*.pid")]]
        pids += [daemon] if daemon else []
        time.sleep(2)
        before_s, entries = sum(map(processor_s, pids)), self.entries()
        time.sleep(IDLE_S)
        return 100 * (sum(map(processor_s, pids)) - before_s) / IDLE_S, self.entries() - entries


def measure_idle(bench: Bench) -> str:
    tables = [f"idle_{number}" for number in range(IDLE_TABLES)]
    for table in tables:
        bench.fill(table, 100)
    with bench.daemon(tables) as daemon:
        percent, entries = bench.idle(daemon)
    percent_alone, entries_alone = bench.idle(None)
    for table in tables:
        bench.drop(table)
    return (f"| idle with {IDLE_TABLES} tables: % of a core that the daemon adds to all servers; "
            f"Raft entries in {IDLE_S} s with it, and without | {percent - percent_alone:.1f}; {entries}, {entries_alone} |")


def measure_puts(bench: Bench, table: str, items: int) -> str:
    """The daemon is stopped, so that only the journal counts. A table of the same size has none."""
    bench.fill("plain", items)
    with bench.daemon([table]):
        pass
    ratios = [bench.puts(table, items) / bench.puts("plain", items) for _ in range(bench.options.rounds)]
    bench.drop(table)
    return f"| puts with the journal over puts without, 64 in flight | {statistics.median(ratios):.2f} |"


def measure_size(bench: Bench, table: str, items: int) -> list[str]:
    times = [(bench.first_copy_s(table), bench.export_s(table)) for _ in range(bench.options.rounds)]
    rate, ratio = statistics.median(items / ours for ours, _ in times), statistics.median(plain / ours for ours, plain in times)
    waits = bench.waits_s(table, items)
    return [f"| the first copy of {items:,} items: items/s; over `fastpath export` piped into `COPY` | {rate:,.0f}; {ratio:.2f} |",
            f"| `wait` on that table at {WRITES_PER_SECOND:,} writes/s, s | p50 {statistics.median(waits):.2f}, "
            f"p99 {waits[len(waits) * 99 // 100]:.2f} |"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("psql", "postgres", "bin", "data"):
        parser.add_argument(f"--{name}", required=True)
    for name in ("port", "seconds", "rounds"):
        parser.add_argument(f"--{name}", type=int, required=True)
    parser.add_argument("--sizes", type=int, nargs="+", required=True)
    bench = Bench(parser.parse_args())
    print("\n| what | measured |\n|---|---|", measure_idle(bench), sep="\n", flush=True)
    for number, items in enumerate(size for size in bench.options.sizes if size):
        table = f"items_{number}"
        bench.fill(table, items)
        print(*measure_size(bench, table, items), sep="\n", flush=True)
        if number == 0:
            print(measure_puts(bench, table, items), flush=True)


if __name__ == "__main__":
    main()
