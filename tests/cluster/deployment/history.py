"""Stream readers after a recovery, a restore, and a new cluster at the same address.

Each new history gets more records than the readers have seen, so that an old position would fit into it.
"""

import json
import os
import shutil
import signal
import subprocess

from place import BIN, SMALL_LOG, Node, eventually

ADVICE = "rebuild the reader's state"


class Cluster:
    """One node that keeps its address, whatever its folder holds."""

    def __init__(self, place, **variables):
        self.place, self.written = place, 0
        (place.folder / "node.toml").write_text(SMALL_LOG)
        self.common = ("--insecure-no-auth", "--memory-share=1/16", "--config", place.folder / "node.toml")
        self.node = Node(BIN, place.folder / "node", "--groups=2", *self.common, **variables)
        place.callback(self.node.end, signal.SIGKILL)
        place.environment["FASTPATH_ENDPOINTS"] = self.node.endpoint

    def replace(self, recover="", groups=2):
        self.node.end(signal.SIGKILL)
        shutil.rmtree(self.node.data)
        notes = self.place.sh(f"fastpathd recover --data node --from {recover} 2>&1") if recover else ""
        self.node.arguments, self.node.variables = (f"--groups={groups}", *self.common), {}
        self.node.start()
        return notes

    def create(self):
        self.place.fastpath("table create log --partition-key id:N --stream new")

    def write(self, count):
        ids = range(self.written, self.written + count)
        self.written += count
        (self.place.folder / "items.jsonl").write_text("".join(f'{{"id":{number}}}\n' for number in ids))
        self.place.fastpath("import log items.jsonl")
        return set(ids)

    def tail(self, options):
        """The ids of the records, and the shards with a gap."""
        lines = list(map(json.loads, self.place.fastpath(f"stream tail log {options}").splitlines()))
        return ({line["key"]["id"] for line in lines if "key" in line},
                {line["shard"] for line in lines if line["kind"] == "GAP"})

    def call(self, operation, **body):
        headers = {"X-Amz-Target": f"DynamoDBStreams_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"}
        return json.loads(self.node.ask("/", 3, "POST", json.dumps(body), headers)[1])

    def first_shard(self):
        arn = self.call("ListStreams")["Streams"][0]["StreamArn"]
        shard = self.call("DescribeStream", StreamArn=arn)["StreamDescription"]["Shards"][0]
        return dict(StreamArn=arn, ShardId=shard["ShardId"]), shard["SequenceNumberRange"]["StartingSequenceNumber"]

    def read_after(self, shard, number):
        found = self.call("GetShardIterator", **shard, ShardIteratorType="AFTER_SEQUENCE_NUMBER", SequenceNumber=number)
        return self.call("GetRecords", **found) if "ShardIterator" in found else found

    def positions(self):
        """Those of an SDK that has read the first shard."""
        shard, start = self.first_shard()
        page = self.read_after(shard, start)
        return shard, page["Records"][-1]["dynamodb"]["SequenceNumber"], page["NextShardIterator"]

    def check_refused(self, positions):
        shard, number, iterator = positions
        now, _ = self.first_shard()
        for exception, answer in (
                ("ResourceNotFound", self.call("GetRecords", ShardIterator=iterator)),
                ("ResourceNotFound", self.call("DescribeStream", StreamArn=shard["StreamArn"])),
                ("ResourceNotFound", self.read_after(shard, number)),
                ("ResourceNotFound", self.read_after({**shard, "StreamArn": now["StreamArn"]}, number)),
                ("Validation", self.read_after(now, number))):
            assert exception in answer.get("__type", "") and ADVICE in answer["message"], answer

    def check_group_stops(self):
        assert ADVICE in self.place.sh("fastpath stream tail log --group g --count 1", code=1)
        [group] = json.loads(self.place.fastpath("--json stream groups log"))
        assert all(shard["gap"] for shard in group["shards"]), group
        return len(group["shards"])


def readers_notice_a_recovery(place):
    cluster = Cluster(place)
    cluster.create()
    kept = cluster.write(20)
    cluster.tail("--group g --from-start --count 20")
    cluster.node.end()
    shutil.copytree(cluster.node.data, place.folder / "survivor")
    cluster.node.start()
    for _ in range(2):  # The second recovery is from the same folder.
        cluster.write(10)
        earlier = cluster.positions()
        with open(place.folder / "notes", "w") as notes:
            live = subprocess.Popen([BIN / "fastpath", "stream", "tail", "log"], env=place.environment, stderr=notes,
                                    stdout=subprocess.DEVNULL)
        place.callback(live.kill)
        eventually("the reader follows", lambda: "following" in (place.folder / "notes").read_text())
        cluster.replace(recover="survivor")
        new = cluster.write(60)
        cluster.check_refused(earlier)
        assert live.wait(60) == 1 and ADVICE in (told := (place.folder / "notes").read_text())
        assert "If its own cluster returns" in told and "--accept-gaps" not in told, "it cannot know that records are lost"
        assert cluster.tail("--no-follow") == (kept | new, set())
    cluster.check_group_stops()
    assert cluster.tail("--group g --accept-gaps --count 80") == (kept | new, {1, 2})


def readers_notice_a_restore_and_a_new_cluster(place):
    cluster = Cluster(place)
    cluster.create()
    cluster.write(20)
    cluster.tail("--group g --from-start --count 20")
    place.fastpath("backup create backups")
    for groups in (3, 1):
        earlier = cluster.positions()
        cluster.replace(groups=groups)
        place.fastpath("backup restore backups")
        shard, start = cluster.first_shard()
        new = cluster.write(60)
        assert cluster.read_after(shard, start)["Records"][0]["dynamodb"]["SequenceNumber"] == cluster.first_shard()[1]
        cluster.check_refused(earlier)
        assert cluster.check_group_stops() == groups
        assert cluster.tail("--group g --accept-gaps --count 60") == (new, set(range(1, groups + 1)))
    shard, number, _ = cluster.positions()
    cluster.replace(groups=1)
    cluster.create()
    cluster.write(20)
    assert "ResourceNotFound" in cluster.read_after(shard, number)["__type"]
    cluster.tail("--group g --from-start --count 1")
    place.fastpath("""item update fastpath_streams --key '{"table":"log","entry":"g/shard/1"}' --set after=9999""")
    cluster.check_group_stops()
    assert cluster.tail("--group g --accept-gaps --count 5")[1] == {1}
    assert cluster.tail("--group g --count 1")[1] == set()


def a_history_whose_clock_was_ahead(place):
    cluster = Cluster(place, LD_PRELOAD=os.environ["FASTPATH_SHIFTED_CLOCK"], RELEASE_CLOCK_SHIFT_S=str(8 * 3600))

    def put():
        return json.loads(place.fastpath("""--json item put log '{"id":1}'"""))["version"]

    cluster.create()
    kept = put()
    cluster.node.end()
    shutil.copytree(cluster.node.data, place.folder / "survivor")
    assert "ahead of this machine's clock" in cluster.replace(recover="survivor")
    assert put() > kept + 60_000_000, "a write that was lost within a minute may have a higher version"
    place.fastpath("cluster repair-time")
    place.fastpath("backup create backups")
    cluster.node.end()
    shutil.copytree(cluster.node.data, place.folder / "repaired")
    assert "warning" not in cluster.replace(recover="repaired"), "the shift counts as a wrong clock"
    cluster.replace()
    assert "ahead of this cluster's time" in place.fastpath("backup restore backups 2>&1")


SCENARIOS = [readers_notice_a_recovery, readers_notice_a_restore_and_a_new_cluster, a_history_whose_clock_was_ahead]
