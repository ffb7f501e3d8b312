"""A namespace with the restricted security level, and a user's shell that works in it."""

import contextlib
import http.client
import json
import os
import pathlib
import secrets
import shutil
import socket
import subprocess
import tempfile
import time

import yaml

import manual
from manual import ROOT

NEW, OLD, TOOLS = "localhost/fastpath:dev", "localhost/fastpath:0.6", "localhost/tools:dev"
PATIENCE_S = 900


def eventually(what, condition):
    deadline = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"never: {what}"
        time.sleep(3)
    return result


def is_ready(pod):
    return "deletionTimestamp" not in pod["metadata"] and any(
        each["type"] == "Ready" and each["status"] == "True" for each in pod["status"].get("conditions", []))


class Namespace(contextlib.ExitStack):
    def __init__(self, purpose, log):
        super().__init__()
        self.name, self.log, self.acknowledged = f"{purpose.replace('_', '-')[:20]}-{secrets.token_hex(2)}", log, set()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "cluster/chart", self.folder / "cluster/chart")
        shutil.copy(ROOT / "cluster/make-certs", self.folder / "cluster")
        shutil.copy(os.environ["KUBECONFIG"], self.folder / "kubeconfig")
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "KUBECONFIG": str(self.folder / "kubeconfig"),
                            "NAMESPACE": self.name, "SECRETS": "secrets"}
        self.apply({"apiVersion": "v1", "kind": "Namespace",
                    "metadata": {"name": self.name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.sh("kubectl config set-context --current --namespace $NAMESPACE")
        self.push(self.clear)
        proxy = self.enter_context(subprocess.Popen(["kubectl", "proxy", "--unix-socket", self.folder / "proxy"], env=self.environment,
                                                    stdout=subprocess.PIPE, stderr=log))
        self.callback(proxy.kill)
        proxy.stdout.readline()

    def read(self, path):
        """Polls use this, since each start of kubectl takes much processor time. Returns nothing for an error."""
        with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(str(self.folder / "proxy"))
            connection.request("GET", f"/api/v1/namespaces/{self.name}/{path}")
            answer = connection.getresponse()
            return answer.read().decode() if answer.status == 200 else ""

    def clear(self, failure, *_):
        if failure:
            self.run("""kubectl get pods,pvc,jobs; kubectl get events --field-selector type=Warning | tail -n 20
                        for pod in $(kubectl get pods -o name); do kubectl logs $pod --prefix --tail 30 || true; done""")
        if not (failure and os.environ.get("FASTPATH_KEEP")):
            self.run("kubectl delete namespace $NAMESPACE --wait=false; kubectl delete pods --all --now --wait=false")

    def run(self, script, given="", **variables):
        """The manual's function `change` is defined."""
        print(f"{time.strftime('%T')} {self.name}$ {script.strip()}", file=self.log, flush=True)
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", manual.CHANGE + script], cwd=self.folder, input=given, text=True,
                              env=self.environment | variables, capture_output=True, timeout=2 * PATIENCE_S, check=False)
        print("" if "json" in script else done.stdout[-50000:], done.stderr, sep="", end="", file=self.log, flush=True)
        return done

    def sh(self, script, given="", **variables):
        done = self.run(script, given, **variables)
        assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def refuses(self, script, words):
        done = self.run(script)
        assert done.returncode != 0 and words in done.stdout + done.stderr, f"{script}\n{done.stdout}{done.stderr}"

    def write(self, file, text):
        (self.folder / file).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / file).write_text(text)

    def apply(self, *objects):
        self.sh("kubectl apply --validate=false -f -", yaml.safe_dump_all(objects))

    def get(self, what):
        found = json.loads(self.sh(f"kubectl get {what} -o json"))
        return found.get("items", found)

    def pods(self, app="fastpath"):
        return {pod["metadata"]["name"]: pod for pod in json.loads(self.read(f"pods?labelSelector=app={app}"))["items"]}

    def processes(self, app="fastpath"):
        """Changes if a pod or its container restarts or ends."""
        return {name: (pod["metadata"]["uid"], *(each["restartCount"] for each in pod["status"].get("containerStatuses", [])))
                for name, pod in self.pods(app).items() if "deletionTimestamp" not in pod["metadata"]}

    def await_pods(self, count, app="fastpath"):
        eventually(f"{count} ready pods of {app}", lambda: list(map(is_ready, self.pods(app).values())) == [True] * count)

    def await_log(self, pod, words):
        eventually(f"{pod} says {words}", lambda: words in self.read(f"pods/{pod}/log"))

    def fastpath(self, arguments, given="", pod=0):
        return self.sh(f"kubectl exec -i fastpath-{pod} -- fastpath --timeout 120 {arguments}", given)

    def status(self, pod=0):
        return json.loads(self.fastpath("--json cluster status", pod=pod))

    def holders(self):
        """The names of the pods that have replicas."""
        status = self.status()
        ids = {replica["node"] for group in status["groups"] for replica in group["replicas"]}
        return {node["client_address"].split(".")[0] for node in status["nodes"] if node["id"] in ids}

    def write_values(self, **values):
        """The manual's small pod, but three of them. A node fills a segment of its log when it starts."""
        small = yaml.safe_load(manual.SMALL_VALUES)
        small["resources"]["requests"]["cpu"] = "10m"
        self.write("values.yaml", yaml.safe_dump(small | {"replicas": 3, "config": "[log]\nsegment_bytes = 1048576\n"} | values))

    def install(self, **values):
        self.write_values(**values)
        self.sh(manual.INSTALL)
        self.create_ledger()

    def create_ledger(self):
        self.fastpath("table create ledger --partition-key id:N")

    def start(self, name, command, spec=None):
        """Starts a pod of the tools' image, with a Service of its name."""
        spec = spec or {"containers": [{"name": "app"}]}
        spec["containers"][0] |= {"image": TOOLS, "command": command, "resources": {"requests": {"cpu": "20m"}},
                                  "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}
        spec |= {"restartPolicy": "Never", "enableServiceLinks": False, "terminationGracePeriodSeconds": 1,
                 "securityContext": {"runAsNonRoot": True, "fsGroup": 7400, "seccompProfile": {"type": "RuntimeDefault"}}}
        eventually("the account exists", lambda: self.read("serviceaccounts/default"))
        self.apply({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
                    "spec": {"clusterIP": "None", "selector": {"app": name}}},
                   {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec})
        self.await_pods(1, name)

    def claim(self, name):
        self.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
                    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})

    def check_ledger(self, pod=0):
        found = {json.loads(line)["id"] for line in self.fastpath("--json export --quiet ledger -", pod=pod).splitlines()}
        assert found == self.acknowledged, f"lost {self.acknowledged - found}, invented {found - self.acknowledged}"

    @contextlib.contextmanager
    def writing(self):
        """An application writes meanwhile, also after the last step. No write may fail or get lost."""
        first = max(self.acknowledged, default=0) + 1
        name = f"writer-{secrets.token_hex(2)}"
        self.start(name, ["python3", "-c", (ROOT / "tests/kubernetes/writer.py").read_text(), str(first)],
                   yaml.safe_load(manual.APPLICATION))

        def written():
            output = self.read(f"pods/{name}/log")
            assert all(map(str.isdigit, output.split())), output[-1000:]
            return set(map(int, output.split()))

        eventually("the first write", written)
        yield
        count = len(written())
        eventually("writes go on", lambda: len(written()) > count + 10)
        self.run(f"kubectl exec {name} -- sh -c 'kill 1'")  # Its end may end this command too.
        eventually("the writer ends", lambda: self.pods(name)[name]["status"]["phase"] != "Running")
        self.acknowledged |= eventually("its whole log", written)
        self.check_ledger()
