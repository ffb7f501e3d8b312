"""Each fault lasts for its `with` block, and gives a function that tells whether it may hold a workload up."""

import contextlib
import fcntl
import os
import signal

from pair import BIN, eventually
from workloads import Orders


def nobody(workload):
    return False


@contextlib.contextmanager
def _disturbed(world, region, stopped):
    assert all(node.process.poll() is None for node in stopped), f"a node of {region.name} has ended by itself"
    world.sdks[region].disturbances += 1
    yield
    for node in (node for each in world.regions for node in each.nodes if node not in stopped):
        assert node.process.poll() is None, f"a node has ended by itself: {node.log_file}"
    region.start()
    world.sdks[region].disturbances += 1


@contextlib.contextmanager
def killed_node(world, region, place):
    with _disturbed(world, region, [region.nodes[place]]):
        region.nodes[place].kill()
        yield nobody
        assert "does not answer" in str(world.status(region)["warnings"]), f"{region.name} looks healthy without a node"


@contextlib.contextmanager
def crashed_node(world, region, place):
    with _disturbed(world, region, [region.nodes[place]]):
        region.nodes[place].end(signal.SIGSEGV)
        yield nobody
    world.crashed.add(region)
    assert "last_run_crashed" in region.nodes[place].log()
    eventually("status tells the crash", lambda: world.OWN_CRASH in str(world.status(region)["warnings"]))


@contextlib.contextmanager
def blocked_logs(world, region):
    """All nodes stop together, and then run with a full pipe as their log."""
    def restart(log):
        with _disturbed(world, region, region.nodes):
            for node in region.nodes:
                node.process.terminate()
                node.log_pipe = log
            assert [node.process.wait() for node in region.nodes] == [0] * len(region.nodes)
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    restart(writer)
    yield nobody
    eventually("status names the logs", lambda: "cannot log" in str(world.status(region)["warnings"]))
    restart(None)
    os.close(reader)
    os.close(writer)


@contextlib.contextmanager
def upgraded_node(world, region, place):
    node = region.nodes[place]
    with _disturbed(world, region, [node]):
        node.end()
        assert node.process.returncode == 0, node.log()
        node.program = BIN / "fastpathd"
        yield nobody


@contextlib.contextmanager
def killed_region(world, region):
    with _disturbed(world, region, region.nodes):
        region.kill()
        yield lambda workload: workload.region is region and workload.local


@contextlib.contextmanager
def cut_link(world):
    world.regions.cut()
    yield nobody
    world.regions.heal()


@contextlib.contextmanager
def killed_pair(world):
    world.pair.kill()
    yield nobody
    world.pair.start()


@contextlib.contextmanager
def upgraded_pair(world):
    eventually("no copy is under way", lambda: world.pair.run("status").stdout.count(" live ") == 3, interval_s=0.3)
    assert world.pair.end() == 0
    world.pair.programs = BIN
    yield nobody
    world.pair.start()


@contextlib.contextmanager
def killed_postgres(world):
    world.postgres.kill()
    yield lambda workload: isinstance(workload, Orders)
    world.postgres.start()


@contextlib.contextmanager
def failing_s3(world):
    """S3 executes the requests, but no answer arrives."""
    before = world.storage.done["lose_answer"]
    world.storage.fault = lambda method, path: "lose_answer"
    yield nobody
    if any(node.process.poll() is None for node in world.east.nodes):
        eventually("a node has met the fault of S3", lambda: world.storage.done["lose_answer"] > before)
    world.storage.fault = lambda method, path: None


OUTSIDE = (cut_link, killed_pair, killed_postgres, failing_s3)
