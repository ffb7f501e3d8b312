"""start_runs.py DATA MEGABYTES PAYLOAD_BYTES ROUNDS CACHE BIN [AGAINST]: the runs and the table of bench/start."""

import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from reports.index_tables import header, row

FIGURES = ("until it serves, s", "processor time, s", "read, MB", "peak memory, MB")
ITEM = '{"id":"before"}'


@contextmanager
def node(programs: Path, data: Path) -> Iterator[tuple[subprocess.Popen, str]]:
    """A lone node that is ready, and its clients' address. It is killed at the end."""
    ports = [f"--{name}-listen=127.0.0.1:0" for name in ("client", "peer", "http")]
    with subprocess.Popen([programs / "fastpathd", "--data", data, *ports, "--gateway-listen", ""],
                          stderr=subprocess.PIPE, text=True) as process:
        try:
            for line in process.stderr:
                if ready := re.match(r"fastpathd ready .* client=(\S+)", line):
                    break
                print(line, end="", file=sys.stderr)
            else:
                sys.exit(f"{programs}/fastpathd did not start")
            yield process, ready[1]
        finally:
            process.kill()


def call(tools: Path, address: str, *words: str) -> None:
    subprocess.run([tools / "fastpath", "--endpoints", address, *words], check=True, stdout=subprocess.DEVNULL)


def costs(pid: int) -> tuple[float, float, float]:
    """Processor seconds, megabytes read, and the peak of memory in megabytes."""
    stat, io, status = (Path(f"/proc/{pid}/{name}").read_text() for name in ("stat", "io", "status"))
    user, system = stat.rpartition(")")[2].split()[11:13]
    return ((int(user) + int(system)) / os.sysconf("SC_CLK_TCK"), int(re.search(r"rchar: (\d+)", io)[1]) / 1e6,
            int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1024 / 1e6)


def settle(data: Path, cold: bool) -> None:
    """Writes the copy out, so that the node's syncs do not wait for it."""
    for path in filter(Path.is_file, data.rglob("*")):
        with path.open("rb") as file:
            os.fsync(file.fileno())
            if cold:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def measure(programs: Path, tools: Path, original: Path, cold: bool) -> tuple[float, ...]:
    data = shutil.copytree(original, original.with_name("copy"))
    settle(data, cold)
    began = time.monotonic()
    with node(programs, data) as (process, address):
        call(tools, address, "item", "get", "bench", "--key", ITEM)
        call(tools, address, "item", "put", "bench", '{"id":"after"}')
        figures = (time.monotonic() - began, *costs(process.pid))
    shutil.rmtree(data)
    return figures


def table(runs: list[tuple[Path, list[tuple[float, ...]]]]) -> Iterator[str]:
    yield header("programs", *FIGURES)
    medians = [[statistics.median(column) for column in zip(*figures)] for _, figures in runs]
    for (programs, _), figures in zip(runs, medians):
        yield row(str(programs), *(f"{figure:,.2f}" for figure in figures))
    if len(medians) == 2:
        yield row("ratio", *(f"{new / old:.2f}" for new, old in zip(*medians)))


def main(data: str, megabytes: str, payload_bytes: str, rounds: str, cache: str, *folders: str) -> None:
    runs = [(Path(folder), []) for folder in folders]
    tools, original = runs[0][0], Path(data, "original")
    with node(runs[-1][0], original) as (process, address):
        call(tools, address, "table", "create", "bench", "--partition-key", "id:S")
        call(tools, address, "item", "put", "bench", ITEM)
        process.terminate()
        process.wait()
    subprocess.run([tools / "fastpath-long-log", original, megabytes, payload_bytes], check=True)
    for number in range(int(rounds)):
        for programs, figures in runs if number % 2 else reversed(runs):
            figures.append(measure(programs, tools, original, cache == "cold"))
            print(f"round {number + 1}, {programs}:", *(f"{figure:.2f}" for figure in figures[-1]), file=sys.stderr)
    print("\n".join(table(runs)))


if __name__ == "__main__":
    main(*sys.argv[1:])
