"""cluster/up --tls, used by boto3, the SDK for JavaScript, fastpath and fastpath-pair with nothing but aws.env."""

import os
import sys

from nodes import BIN, ROOT, Case, main, output, run

sys.path.insert(0, str(ROOT / "tests/support"))
import npm  # noqa: E402
from node import BUILD  # noqa: E402
from node import PORTS_PER_NODE, free_ports  # noqa: E402

BOTO3 = "import boto3; print(boto3.client('dynamodb').get_item(TableName='products', Key={'sku': {'S': 'lamp-1'}})['Item'])"
JAVASCRIPT = """const { DynamoDB } = require('@aws-sdk/client-dynamodb');
new DynamoDB().getItem({ TableName: 'products', Key: { sku: { S: 'lamp-1' } } }).then((got) => console.log(got.Item));"""
NODE_DRIVER = JAVASCRIPT.replace("new DynamoDB()", "require('fastpath-driver').accelerate(new DynamoDB(), { required: true })")


class Sdks(Case):
    def test_aws_env_is_enough(self):
        packages = BUILD / "tests/gateway/javascript"
        npm.install(ROOT / "tests/gateway/javascript", packages)
        self.folder.chmod(0o755)  # PostgreSQL does not run as root.
        data = self.folder / "data"
        self.addCleanup(run, ROOT / "cluster/down", "--data", data, "--wipe")
        port = free_ports(PORTS_PER_NODE)
        up = run(ROOT / "cluster/up", "--tls", "--with-postgres", "--nodes", "1", "--groups", "1", "--bin", BIN,
                 "--data", data, "--base-port", str(port))
        self.assertIn(f"https://127.0.0.1:{port + 3}", output(up))

        def sourced(*words):
            return run("sh", "-c", '. "$0" && exec env "$@"', data / "aws.env", *words,
                       env={**os.environ, "NODE_PATH": str(packages / "node_modules")})
        for variable, *words in (("AWS_CA_BUNDLE", sys.executable, "-c", BOTO3), ("NODE_EXTRA_CA_CERTS", "node", "-e", JAVASCRIPT),
                                 ("NODE_EXTRA_CA_CERTS", "node", "-e", NODE_DRIVER)):
            self.assertIn("lamp-1", output(sourced(*words)))
            self.assertRegex(sourced("-u", variable, "AWS_MAX_ATTEMPTS=1", *words).stderr, "VERIFY")
        self.assertIn("products", output(sourced(BIN / "fastpath", "--endpoints", f"127.0.0.1:{port}", "table", "list")))
        output(run(BIN / "fastpath-pair", "verify", "--config", data / "pair.toml"))  # By tls_ca_file.


if __name__ == "__main__":
    main()
