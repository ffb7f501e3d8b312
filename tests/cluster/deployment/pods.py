"""Runs the pods of kubernetes.yaml as processes, with the manifest's environment, command, probes and stop hook.

Volumes are folders. Each start has a new loopback address, and nss_wrapper resolves the pods' names.
"""

import contextlib
import http.client
import re
import shutil
import ssl
import subprocess

import yaml

from place import ROOT, SMALL_LOG, commands_of, eventually, new_address

MANIFEST = list(yaml.safe_load_all((ROOT / "cluster/container/kubernetes.yaml").read_text()))
[SET] = [part for part in MANIFEST if part["kind"] == "StatefulSet"]
[CONFIG] = [part["data"] for part in MANIFEST if part["kind"] == "ConfigMap"]
POD = SET["spec"]["template"]["spec"]
[CONTAINER] = POD["containers"]
NAMESPACE = "shop"


def expanded(text, variables):
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)


class Pod:
    def __init__(self, place, ordinal):
        self.place, self.name, self.zone = place, f"{SET['metadata']['name']}-{ordinal}", "abc"[ordinal % 3]
        self.host = f"{self.name}.{SET['spec']['serviceName']}.{NAMESPACE}.svc"
        self.address = new_address()
        self.folder = place.folder / self.name
        for mount in CONTAINER["volumeMounts"]:
            (self.folder / mount["name"]).mkdir(parents=True)
        for name, text in CONFIG.items():
            (self.folder / "config" / name).write_text(text)
        with open(self.folder / "config/fastpathd.toml", "a", encoding="utf-8") as config:
            config.write(SMALL_LOG)
        for name in ("ca.crt", "ca.crl", "node.crt", "node.key", "admin.key"):
            self.add_secret(name, place.folder / "made" / name)

    def add_secret(self, name, source):
        """The kubelet puts each file behind a link."""
        [volume] = [volume for volume in POD["volumes"] if "secret" in volume]
        file = self.folder / volume["name"] / "..data" / name
        file.parent.mkdir(exist_ok=True)
        shutil.copy(source, file)
        file.chmod(volume["secret"]["defaultMode"])
        (file.parent.parent / name).symlink_to(f"..data/{name}")

    def environment(self):
        fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE, "status.podIP": self.address,
                  "spec.nodeName": f"machine-of-{self.name}", "metadata.labels['topology.kubernetes.io/zone']": self.zone}
        variables = {}
        for variable in CONTAINER["env"]:
            value = variable["value"] if "value" in variable else fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            if value.startswith("/"):
                [mount] = [mount for mount in CONTAINER["volumeMounts"] if value.startswith(mount["mountPath"])]
                value = value.replace(mount["mountPath"], str(self.folder / mount["name"]))
            variables[variable["name"]] = expanded(value, variables)
        return {**self.place.environment, **variables, "LISTEN_IP": self.address, "DATA_GROUPS": "3"}

    def start(self):
        environment = self.environment()
        command = [expanded(word, environment) for word in CONTAINER["command"]]
        with open(self.folder / "node.log", "ab") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *command], env=environment, stdout=log, stderr=log)
        self.place.callback(self.process.wait)
        self.place.callback(self.process.kill)

    def passes(self, probe):
        assert self.process.poll() is None, (self.folder / "node.log").read_text()
        get = CONTAINER[probe]["httpGet"]
        assert get["scheme"] == "HTTPS"
        [port] = [port["containerPort"] for port in CONTAINER["ports"] if port["name"] == get["port"]]
        context = ssl.create_default_context(cafile=self.place.folder / "made/ca.crt")
        context.check_hostname = False  # The kubelet calls the address.
        connection = http.client.HTTPSConnection(self.address, port, timeout=30, context=context)
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", get["path"])
            return connection.getresponse().status == 200
        return False

    def wait_for(self, *probes):
        for probe in probes or ("startupProbe", "livenessProbe", "readinessProbe"):
            eventually(f"{self.name} passes its {probe}", lambda: self.passes(probe))

    def begin_hook(self):
        hook = subprocess.Popen(CONTAINER["lifecycle"]["preStop"]["exec"]["command"], env=self.environment(),
                                stdout=subprocess.DEVNULL)
        self.place.callback(hook.kill)
        return hook

    def stop(self):
        assert self.begin_hook().wait(120) == 0
        self.process.terminate()
        assert self.process.wait(60) == 0

    def share(self):
        status = self.place.status()
        ids = [node["id"] for node in status["nodes"] if node["client_address"] == f"{self.host}:7400"]
        return next((share for share in status.get("placement", {}).get("shares", []) if share["node"] in ids[-1:]), {})


def publish(place, pods):
    (place.folder / "hosts.new").write_text("".join(f"{pod.address} {pod.host}\n" for pod in pods))
    (place.folder / "hosts.new").rename(place.folder / "hosts")


def apply_manifest(place, replicas):
    place.sh(commands_of("DEPLOYING.md", "Kubernetes"), cwd=ROOT, NAMESPACE=NAMESPACE, SECRETS=str(place.folder / "made"))
    pods = [Pod(place, ordinal) for ordinal in range(replicas)]
    publish(place, pods)
    wrapper = place.sh("ls /usr/lib/*/libnss_wrapper.so").split()[0]  # A missing preload would only be a warning.
    place.environment.update(LD_PRELOAD=wrapper, NSS_WRAPPER_HOSTS=str(place.folder / "hosts"),
                             NSS_WRAPPER_DISABLE_DEEPBIND="1")
    place.environment = pods[1].environment()  # Commands run as under `kubectl exec`.
    pods[0].start()
    pods[0].wait_for("startupProbe", "livenessProbe")
    assert not pods[0].passes("readinessProbe"), "one pod alone is ready"
    for pod in pods[1:]:
        pod.start()
    for pod in pods:
        pod.wait_for()
    place.create_ledger(replicas)
    return pods


def permanent_pods_restart_in_turn(place):
    first, _, last = pods = apply_manifest(place, SET["spec"]["replicas"])
    eventually("the nodes have their zones", lambda: all(pod.share().get("zone") == pod.zone for pod in pods))
    assert [pod.share()["host"] for pod in pods] == [f"machine-of-{pod.name}" for pod in pods]
    with place.writing():
        last.stop()
        hook = first.begin_hook()
        with contextlib.suppress(subprocess.TimeoutExpired):
            raise AssertionError(f"the hook ended with {hook.wait(2)} while another pod was away")
        last.address = new_address()
        publish(place, pods)
        last.start()
        assert hook.wait(120) == 0
        first.stop()
        shutil.rmtree(first.folder / "data")  # It has --bootstrap, and must join all the same.
        first.start()
        first.wait_for()
        eventually("the new node has every group", lambda: [first.share().get(name) for name in ("node", "replicas")] == [4, 4])


def a_further_pod_is_drained_before_it_stops(place):
    extra = apply_manifest(place, 4)[-1]
    with place.writing():
        eventually("it has replicas", lambda: extra.share().get("replicas"))
        extra.stop()
        assert eventually("its share is known", extra.share)["replicas"] == 0
        extra.start()
        eventually("it has replicas again", lambda: extra.share().get("replicas"))
        eventually("its mark is gone", lambda: not (extra.folder / "data/DRAINED").exists())


def a_pods_example_settings_pass_the_check(place):
    """The check reads every secret, and sends nothing."""
    made = place.folder / "made"
    place.sh(commands_of("DEPLOYING.md", "Kubernetes"), cwd=ROOT, NAMESPACE=NAMESPACE, SECRETS=str(made))
    place.sh("fastpath master-key add backup.keys", cwd=made)
    pod = Pod(place, 0)
    for name, source in {"backup.keys": "backup.keys", "s3.credentials": "admin.key", "west.key": "admin.key",
                         "west-ca.crt": "ca.crt"}.items():
        pod.add_secret(name, made / source)
    config = pod.folder / "config/fastpathd.toml"
    config.write_text(config.read_text().replace("#", "").replace("/etc/fastpath", str(pod.folder)))
    check = [word.replace("exec fastpathd", "exec fastpathd check") for word in CONTAINER["command"]]
    assert check != CONTAINER["command"]
    subprocess.run(check, env=pod.environment(), check=True)
    (pod.folder / "secrets/west.key").chmod(0o444)
    assert b"west.key" in subprocess.run(check, env=pod.environment(), capture_output=True, check=False).stderr


SCENARIOS = [permanent_pods_restart_in_turn, a_further_pod_is_drained_before_it_stops, a_pods_example_settings_pass_the_check]
