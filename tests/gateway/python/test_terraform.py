"""AWS's real provider creates, plans, changes and destroys tables. Skipped unless it is installed: see ../README.md."""

import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import time
import unittest

from harness import ROOT, Cluster, GatewayTest, call, cluster, effort, eventually, support, unique
from regions import Regions
from saved import window_of

PROGRAM = os.environ.get("FASTPATH_TERRAFORM") or shutil.which("tofu") or shutil.which("terraform")
# conda-forge's package puts the provider beside the folder of programs.
MIRROR = PROGRAM and pathlib.Path(os.environ.get("FASTPATH_TERRAFORM_PLUGINS") or pathlib.Path(PROGRAM).parent.parent / "plugins")
PROVIDER = MIRROR and next(MIRROR.glob("*/hashicorp/aws"), None)
HAPROXY = shutil.which("haproxy", path=os.environ["PATH"] + ":/usr/sbin")
MISSING = "OpenTofu or AWS's provider is not installed: see tests/gateway/README.md"


def described(name):
    return call("DescribeTable", {"TableName": name}).json["Table"]


class Terraform(GatewayTest):
    def setUp(self):
        super().setUp()
        if not PROVIDER:
            raise unittest.SkipTest(MISSING)
        self.folder = cluster().data / unique("terraform")
        self.folder.mkdir()
        block = re.search(r"```hcl\n(.*?)```", (ROOT / "node/gateway/TERRAFORM.md").read_text(encoding="utf-8"), re.S)[1]
        (self.folder / "provider.tf").write_text(
            f'terraform {{\n  required_providers {{\n    aws = {{ source = "{PROVIDER.relative_to(MIRROR)}" }}\n  }}\n}}\n{block}')
        # The settings of aws.env send the calls for every service to the cluster, and switch off the metadata service.
        self.environment = {**cluster().settings, "HOME": str(self.folder), "PATH": os.environ["PATH"], "CHECKPOINT_DISABLE": "1",
                            "GOGC": "400"}
        self.assertEqual(self.environment["AWS_ENDPOINT_URL"], cluster().gateway_url(0))
        self.assertEqual(self.environment["AWS_EC2_METADATA_DISABLED"], "true")

    def spawn(self, *command, **options):
        process = self.enterContext(subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], **options))
        self.addCleanup(process.kill)
        return process

    def attach_provider(self):
        """One process serves all commands of a test. Each would otherwise hash the provider's file, and start it several times."""
        sockets = self.enterContext(tempfile.TemporaryDirectory())  # A socket's path must be short.
        provider = self.spawn(max(PROVIDER.glob("*/*/terraform-provider-aws*")), "-debug", env={**self.environment, "TMPDIR": sockets},
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        told = next(line for line in provider.stdout if "TF_REATTACH_PROVIDERS=" in line)
        [address] = json.loads(told.split("'")[1]).values()
        self.environment["TF_REATTACH_PROVIDERS"] = json.dumps({str(PROVIDER.relative_to(MIRROR)): address})

    def do(self, command, *options):
        if "TF_REATTACH_PROVIDERS" not in self.environment:
            self.attach_provider()
        done = subprocess.run([os.path.abspath(PROGRAM), command, "-no-color", *options], cwd=self.folder, env=self.environment,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def apply(self, file, summary):
        shutil.copy(ROOT / "tests/gateway/terraform" / file, self.folder / "main.tf")
        self.assertIn(f"Apply complete! Resources: {summary}.", self.do("apply", "-auto-approve"))
        self.do("plan", "-detailed-exitcode")  # It fails if the plan has a change.

    def test_create_plan_change_destroy(self):
        self.apply("first.tf", "4 added, 0 changed, 0 destroyed")
        self.assertEqual(self.do("output", "-raw", "class"), "STANDARD_INFREQUENT_ACCESS")
        self.assertEqual(self.get("products", sku="lamp"), dict(sku="lamp", price=7, colour="red"))

        cluster().fastpath("table", "create", "older", "--partition-key", "id:S")
        self.apply("second.tf", "1 imported, 1 added, 4 changed, 0 destroyed")
        orders = described("orders")
        self.assertEqual([each["IndexName"] for each in orders["GlobalSecondaryIndexes"]], ["by_state", "by_day"])
        self.assertEqual(orders["WarmThroughput"]["ReadUnitsPerSecond"], 14000)
        self.assertEqual(described("visits")["BillingModeSummary"]["BillingMode"], "PROVISIONED")
        self.assertEqual(self.get("products", sku="lamp"), dict(sku="lamp", price=8))

        self.do("destroy", "-auto-approve")
        self.assertEqual(self.db.list_tables()["TableNames"], [])

    @effort.only_long
    def test_point_in_time_recovery(self):
        self.environment["TF_VAR_days"] = "7"
        self.apply("recovery.tf", "1 added, 0 changed, 0 destroyed")
        self.put("ledger", id="a")
        window_of("ledger", time.time())
        self.environment.update(TF_VAR_days="14", TF_VAR_copies="1")
        self.apply("recovery.tf", "1 added, 1 changed, 0 destroyed")
        self.assertEqual(self.get("ledger_copy", id="a"), dict(id="a"))
        self.do("destroy", "-auto-approve")

    def balance_by_signed_region(self, regions):
        """Starts HAProxy as the manual configures it, and returns its URL."""
        port = support.free_ports(1)
        text = re.search(r"```haproxy\n(.*?)```", (ROOT / "node/gateway/TERRAFORM.md").read_text(encoding="utf-8"), re.S)[1]
        for region in regions:
            text = text.replace(f"{region.name}.example.com:7403", region.nodes[0].address("gateway"))
        (self.folder / "haproxy.cfg").write_text(text.replace("127.0.0.1:8000", f"127.0.0.1:{port}"))
        balancer = self.spawn(HAPROXY, "-db", "-f", self.folder / "haproxy.cfg")

        def listens():
            self.assertIsNone(balancer.poll())
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        eventually("HAProxy listens", listens)
        return f"http://127.0.0.1:{port}"

    def start_regions(self):
        if not HAPROXY:
            self.skipTest("HAProxy is not installed")
        keys = f'[gateway]\nkeys_file = "{cluster().data / "gateway.keys"}"'
        regions = self.enterContext(Regions(cluster().programs, self.folder, groups=1, settings=keys))
        url = self.balance_by_signed_region(regions)
        self.environment.update({name: url for name in self.environment if name.startswith("AWS_ENDPOINT_URL")},
                                AWS_REGION="east", AWS_DEFAULT_REGION="east", TF_VAR_replicas='["west"]')
        return regions

    def test_a_table_with_a_replica_is_replaced(self):
        _, west = self.start_regions()
        self.environment["TF_VAR_protected"] = "false"
        self.apply("replica.tf", "1 added, 0 changed, 0 destroyed")
        west.fastpath("item", "put", "posts", '{"id":"old"}')
        self.environment["TF_VAR_key"] = "post"
        self.apply("replica.tf", "1 added, 0 changed, 1 destroyed")
        self.assertEqual(west.items("posts"), [])

    @effort.only_long
    def test_a_replica_has_its_own_settings_and_is_removed(self):
        east, west = regions = self.start_regions()
        self.apply("replica.tf", "1 added, 0 changed, 0 destroyed")
        here, there = (json.loads(region.fastpath("--json", "table", "describe", "posts")) for region in regions)
        self.assertEqual((there["regions"], there["counters"], there["tags"]["team"]), (["east", "west"], ["likes"], "feed"))
        self.assertEqual((here.get("deletion_protection"), there.get("deletion_protection")), (None, True))

        self.environment["TF_VAR_protected"] = "false"
        self.apply("replica.tf", "0 added, 1 changed, 0 destroyed")
        self.environment["TF_VAR_replicas"] = "[]"
        self.apply("replica.tf", "0 added, 1 changed, 0 destroyed")
        self.assertEqual(json.loads(west.fastpath("--json", "table", "list")), [])
        self.do("destroy", "-auto-approve")
        self.assertEqual(json.loads(east.fastpath("--json", "table", "list")), [])

    @effort.only_long
    def test_server_side_encryption(self):
        configuration = self.folder / "node.toml"
        configuration.write_text("[storage]\nencrypted = true\n")
        declared = Cluster(1, "--groups", "1", "--config", configuration)
        self.addCleanup(declared.finish, keep_data=False)
        self.environment.update(declared.settings)
        for encrypted, summary in (("true", "1 added, 0 changed"), ("false", "0 added, 1 changed"), ("true", "0 added, 1 changed")):
            self.environment["TF_VAR_encrypted"] = encrypted
            self.apply("encrypted.tf", f"{summary}, 0 destroyed")
