"""The plain manifest, and an upgrade from the last release."""

import re

import manual
from manual import ROOT
from namespace import NEW, OLD, eventually

FILE = "cluster/container/kubernetes.yaml"
RELEASED_VERSION = 29
NEWEST_VERSION = int(re.findall(r"kCommandVersion = (\d+)", (ROOT / "partition/commands/command_version.h").read_text())[0])
# The application's variables, which the chart would put into this Secret.
CLIENT = """read -r id secret <secrets/admin.key
kubectl create secret generic fastpath-client --from-file secrets/ca.crt \\
  --from-literal={AWS_ACCESS_KEY_ID=$id,AWS_SECRET_ACCESS_KEY=$secret,AWS_DEFAULT_REGION=us-fastpath-1} \\
  --from-literal={AWS_CA_BUNDLE=/var/run/fastpath/ca.crt,AWS_ENDPOINT_URL_DYNAMODB=https://fastpath-gateway.$NAMESPACE.svc:7403}"""


def edit(space, *changes):
    """Makes the user's copy of the manifest, with small pods."""
    text = (ROOT / FILE).read_text()
    for old, new in [('cpu: "1"', "cpu: 10m"), ("4Gi", "512Mi"), ("50Gi", "1Gi"), *changes,
                     ('log_level = "warn"', "log.segment_bytes = 1048576")]:
        assert old in text, old
        text = text.replace(old, new)
    space.write(FILE, text)


def install(space, *changes):
    edit(space, *changes)
    space.sh(manual.MAKE_SECRET + CLIENT)
    space.sh(manual.APPLY)
    space.create_ledger()


def hold(version):
    return 'HOLD_VERSION, value: ""', f'HOLD_VERSION, value: "{version}"'


def expect(space, image, held, pods=3):
    """`held`: whether the cluster is still at the last release's command version."""
    assert [pod["spec"]["containers"][0]["image"] for pod in space.pods().values()] == [image] * pods
    assert [node["id"] for node in space.status()["nodes"]] == list(range(1, pods + 1)), "a pod has lost its volume"
    version = RELEASED_VERSION if held else NEWEST_VERSION
    eventually(f"held: {held}", lambda: {replica.get("command_version", 0)
                                         for group in space.status()["groups"] for replica in group["replicas"]} == {version})


def the_manifest_shrinks_safely_and_is_deleted_at_once(space):
    install(space)
    with space.writing():
        space.sh("kubectl scale statefulset fastpath --replicas 5")
        eventually("the new pods have replicas", lambda: len(space.holders()) == 5)
        five = space.processes()
        space.sh(manual.APPLY)
        assert space.processes() == five
        space.sh(f"kubectl apply -f {FILE}")  # The file says 3.
        space.await_pods(3)
        assert space.holders() == {f"fastpath-{number}" for number in range(3)}
        space.sh("kubectl scale statefulset fastpath --replicas 4")
        eventually("the drained pod has replicas again", lambda: len(space.holders()) == 4)
        space.sh("kubectl delete rolebinding fastpath; kubectl scale statefulset fastpath --replicas 3")  # Now no hook knows the size.
        space.await_pods(3)
        assert len(space.holders()) == 3
    space.sh(manual.APPLY + "kubectl scale statefulset fastpath --replicas 4")
    space.await_pods(4)
    space.sh(f"kubectl delete -f {FILE}; kubectl wait --for delete pod -l app=fastpath --timeout 4m")  # A stuck hook takes five.


def a_grown_released_cluster_goes_there_and_back(space):
    install(space, (NEW, OLD))
    space.sh("kubectl scale statefulset fastpath --replicas 4")
    eventually("the new pod has replicas", lambda: len(space.holders()) == 4)
    with space.writing():
        edit(space, hold(RELEASED_VERSION))
        space.sh(manual.APPLY)
        expect(space, NEW, held=True, pods=4)
        space.sh(f"kubectl set image statefulset/fastpath fastpathd={OLD}; kubectl rollout status statefulset/fastpath")
        expect(space, OLD, held=True, pods=4)


def a_released_cluster_moves_to_the_chart_and_upgrades(space):
    install(space, (NEW, OLD))
    secret = space.get("secret fastpath")["data"]
    with space.writing():
        space.write_values(image=OLD)
        space.sh("kubectl delete secret fastpath-client")  # Only this test has made one of that name.
        space.sh(manual.MOVE_TO_CHART)
        space.sh(manual.UPGRADE, IMAGE=NEW)
        expect(space, NEW, held=True)
    with space.writing():
        space.sh(manual.MAKE_FINAL)
        expect(space, NEW, held=False)
    assert space.get("secret fastpath")["data"] == secret


SCENARIOS = [the_manifest_shrinks_safely_and_is_deleted_at_once, a_grown_released_cluster_goes_there_and_back,
             a_released_cluster_moves_to_the_chart_and_upgrades]
