"""An upgrade of the chart that drops a value is refused, if the default could lose data or weaken security.

Helm renders the upgrade against a stand-in for Kubernetes' API, which has the objects of the earlier values.
"""

import http.server
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import unittest
import urllib.parse

import yaml

from chart_test import CHART, rendered

KINDS = {"v1": {"persistentvolumeclaims": "PersistentVolumeClaim", "pods": "Pod", "configmaps": "ConfigMap", "services": "Service",
                "serviceaccounts": "ServiceAccount"},
         "apps/v1": {"statefulsets": "StatefulSet", "deployments": "Deployment"},
         "batch/v1": {"cronjobs": "CronJob", "jobs": "Job"},
         "cert-manager.io/v1": {"certificates": "Certificate"},
         "networking.k8s.io/v1": {"networkpolicies": "NetworkPolicy"},
         "policy/v1": {"poddisruptionbudgets": "PodDisruptionBudget"},
         "rbac.authorization.k8s.io/v1": {"roles": "Role", "rolebindings": "RoleBinding"}}
BACKUP = {"schedule": "0 * * * *", "to": "backups"}
MIRROR = {"table": "orders", "args": ["--from-region", "eu-west-1"]}
VOLUME = {"spec": {"volumes": [{"name": "archives", "persistentVolumeClaim": {"claimName": "archives"}}]}}


def answer(path, objects):
    if path == "/version":
        return {"major": "1", "minor": "34", "gitVersion": "v1.34.0"}
    if path == "/api":
        return {"versions": ["v1"]}
    if path == "/apis":
        return {"groups": [{"name": each[:-3], "versions": [{"groupVersion": each, "version": "v1"}]} for each in KINDS if "/" in each]}
    version, _, rest = path.split("/", 2)[-1].partition("/namespaces/shop/")
    if version not in KINDS:
        return None
    if not rest:
        return {"groupVersion": version, "resources": [{"name": plural, "kind": kind, "namespaced": True, "verbs": ["get", "list"]}
                                                       for plural, kind in KINDS[version].items()]}
    plural, _, name = rest.partition("/")
    kind = KINDS[version].get(plural)
    found = [each for each in objects if each["kind"] == kind and name in ("", each["metadata"]["name"])]
    return next(iter(found), None) if name else {"apiVersion": version, "kind": f"{kind}List", "items": found}


class Api(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        found = answer(urllib.parse.urlsplit(self.path).path, self.server.objects)
        self.send_response(404 if found is None else 200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(found or {"apiVersion": "v1", "kind": "Status", "reason": "NotFound", "code": 404}).encode())

    def log_message(self, *_):
        pass


@unittest.skipUnless(shutil.which("helm"), "there is no helm; tests/run installs it with micromamba")
class Upgrades(unittest.TestCase):
    def upgrade(self, before, after):
        """Returns Helm's error, or an empty text."""
        here = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as api:
            api.objects = [each for each in rendered(before).values() if each["kind"] in ("StatefulSet", "Deployment", "CronJob")]
            (here / "config").write_text(yaml.safe_dump({
                "clusters": [{"name": "a", "cluster": {"server": f"http://127.0.0.1:{api.server_port}"}}],
                "contexts": [{"name": "a", "context": {"cluster": "a", "namespace": "shop"}}], "current-context": "a"}))
            threading.Thread(target=api.serve_forever, args=[0.01]).start()
            try:
                done = subprocess.run(["helm", "template", "fastpath", CHART, "--is-upgrade", "--dry-run=server",
                                       "--disable-openapi-validation", "-f", "-"],
                                      input=yaml.safe_dump(after), text=True, capture_output=True, check=False,
                                      env={"PATH": os.environ["PATH"], "HOME": str(here), "KUBECONFIG": str(here / "config")})
            finally:
                api.shutdown()
        return done.stderr if done.returncode else ""

    def check(self, name, before, forgotten, meant):
        with self.subTest(name):
            self.assertIn(f"the values no longer have {name},", self.upgrade(before, forgotten))
            self.assertEqual(self.upgrade(before, before), "")
            self.assertEqual(self.upgrade(before, meant), "")

    def test_values_of_the_backup_are_not_forgotten(self):
        for key, value, default in (("args", ["--keep", 365], ["--keep", "28"]), ("args", [], ["--keep", "28"]),
                                    ("secret", "master-keys", ""), ("podTemplate", VOLUME, {})):
            self.check(f"backup.{key}", {"backup": {**BACKUP, key: value}}, {"backup": BACKUP}, {"backup": {**BACKUP, key: default}})

    def test_values_of_the_nodes_are_not_forgotten(self):
        for key, value, default in (("secret", "master-keys", ""), ("tls", {"secret": "own"}, {"secret": ""}),
                                    ("tls", {"issuer": {"name": "own"}}, {"secret": ""}),
                                    ("requireZones", True, False), ("podTemplate", VOLUME, {}),
                                    ("podTemplate", {"spec": {"securityContext": {"seLinuxOptions": {"level": "s0"}}}}, {})):
            self.check(key, {key: value}, {}, {key: default})

    def test_values_of_other_programs_are_not_forgotten(self):
        for key, value, default in (("sourceTable", "old_orders", ""), ("secret", "aws", ""), ("podTemplate", VOLUME, {})):
            self.check(f"mirrors.m.{key}", *({"mirrors": {"m": {**MIRROR, **more}}} for more in ({key: value}, {}, {key: default})))
        pair = {"config": "[postgres]"}
        self.check("pair.secret", *({"pair": {**pair, **more}} for more in ({"secret": "shop"}, {}, {"secret": ""})))

    def test_an_upgrade_needs_no_value_that_had_its_default(self):
        values = {"backup": BACKUP, "mirrors": {"m": MIRROR}, "pair": {"config": "[postgres]"}}
        self.assertEqual(self.upgrade({**values, "movedFrom": "a=b", "resources": {"limits": {"memory": "1Gi"}}}, values), "")


if __name__ == "__main__":
    unittest.main()
