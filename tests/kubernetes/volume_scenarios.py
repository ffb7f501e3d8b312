"""Volumes that are lost or copied."""

import json
import re
import secrets

import manual
from namespace import Namespace, eventually, is_ready


def evict(space, pod):
    """Asks until the budget allows it. The pod gets no time for its hook, which could not refuse anyway."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}, "deleteOptions": {"gracePeriodSeconds": 1}}
    request = f"kubectl create --raw /api/v1/namespaces/$NAMESPACE/pods/{pod}/eviction -f -"
    eventually(f"{pod} may go", lambda: space.run(request, json.dumps(eviction)).returncode == 0)


def machines_with_local_disks_are_replaced_in_turn(space):
    space.install()
    space.fastpath("table create ballast --partition-key id:N")
    space.fastpath("import ballast", "".join(f'{{"id":{number},"text":"{secrets.token_hex(20000)}"}}\n' for number in range(1000)))
    with space.writing():
        for number in range(3):
            space.sh(f"kubectl delete pvc data-fastpath-{number} --wait=false")
            evict(space, f"fastpath-{number}")
        space.await_pods(3)
        voters = {replica["node"] for group in space.status()["groups"] for replica in group["replicas"]}
        assert voters == {4, 5, 6}, voters
        space.fastpath("cluster remove 1 2 3")
    assert space.fastpath("--json export --quiet ballast -").count("\n") == 1000


def survivors_get_ready_and_recover_a_lost_majority(space):
    space.install()
    with space.writing():
        pass
    space.sh("""kubectl scale statefulset fastpath --replicas 0; kubectl wait --for delete pod -l app=fastpath --timeout 4m
                kubectl scale statefulset fastpath --replicas 2""")
    space.await_pods(2)  # The third is dead for them.
    space.check_ledger()

    space.sh("""kubectl delete pvc data-fastpath-0 data-fastpath-2 --wait=false; kubectl delete pod fastpath-0 --now
                kubectl scale statefulset fastpath --replicas 3""")
    eventually("no pod is ready", lambda: list(map(is_ready, space.pods().values())) == [False] * 3)
    space.sh("kubectl delete pvc data-fastpath-0 data-fastpath-2 --wait=false --ignore-not-found")
    space.sh(manual.RECOVER, PODS="3", SURVIVORS="1", FIRST="1")
    with space.writing():
        space.fastpath("cluster wait --nodes 3")


def empty_pods_create_no_second_cluster(space):
    """Each pod has a replica of every group."""
    space.install(replicas=4, config="replication_factor = 5\nlog.segment_bytes = 1048576")
    with space.writing():
        eventually("all pods vote", lambda: {len(group["replicas"]) for group in space.status()["groups"]} == {4})
    stop = "kubectl wait --for delete pod -l app=fastpath --timeout 4m; kubectl delete pvc"
    space.sh(f"kubectl scale statefulset fastpath --replicas 0; {stop} data-fastpath-0; kubectl scale statefulset fastpath --replicas 1")
    space.await_log("fastpath-0", "join_waits")
    space.sh(f"helm uninstall fastpath --wait; {stop} data-fastpath-{{0,1,2}}; helm install fastpath cluster/chart -f values.yaml")
    space.await_log("fastpath-0", "join_waits seed=fastpath-3")
    space.sh(manual.RECOVER, PODS="4", SURVIVORS="3", FIRST="3")
    space.check_ledger()


def a_stopped_group_keeps_no_pod_away(space):
    """Each group has one replica, so a lost volume stops some for good."""
    space.install(config="replication_factor = 1\ngroups = 6\nlog.segment_bytes = 1048576")
    space.fastpath("cluster balance")
    assert len(space.holders()) == 3
    status = space.status()
    lost = next(node["client_address"].split(".")[0] for node in status["nodes"] if node["id"] != status["groups"][0]["leader_node"])
    space.sh(f"kubectl delete pvc data-{lost} --wait=false; kubectl delete pod -l app=fastpath --now")
    eventually("the others are ready", lambda: [is_ready(pod) for name, pod in space.pods().items() if name != lost] == [True] * 2)
    assert any(group["leader_node"] == 0 for group in space.status(pod=int(lost == "fastpath-0"))["groups"])


def install_and_copy(space, pods):
    """Stops the cluster, and returns another namespace with a copy of its volumes. That even has the same authority and node's key."""
    other = space.enter_context(Namespace("copy", space.log))
    space.sh(f"""cluster/make-certs both node node {{"*.fastpath",fastpath,fastpath-gateway}}.{{$NAMESPACE,{other.name}}}.svc
                 echo "root $(openssl rand -hex 20)" >both/admin.key
                 for each in $NAMESPACE {other.name}; do
                   kubectl -n $each create secret generic fastpath --from-file=both/{{ca.crt,node.crt,node.key,admin.key}}
                 done""")
    space.install(replicas=pods)
    with space.writing():
        original = space.status()
    space.sh("kubectl scale statefulset fastpath --replicas 0; kubectl wait --for delete pod -l app=fastpath --timeout 4m")
    for number in range(pods):
        other.claim(f"data-fastpath-{number}")
    for each in (space, other):
        each.start("copier", ["sleep", "infinity"], {
            "containers": [{"name": "app", "volumeMounts": [{"name": f"v{n}", "mountPath": f"/volumes/{n}"} for n in range(pods)]}],
            "volumes": [{"name": f"v{n}", "persistentVolumeClaim": {"claimName": f"data-fastpath-{n}"}} for n in range(pods)]})
    space.sh(f"""kubectl exec copier -- sh -c 'cd /volumes && tar -cz */engine */log' |
                   kubectl -n {other.name} exec -i copier -- tar -C /volumes -xz
                 kubectl -n {other.name} delete pod copier; kubectl delete pod copier""")
    other.acknowledged = set(space.acknowledged)
    other.write_values(replicas=pods)
    return other, original


def a_clone_stays_a_clone(space):
    clone, original = install_and_copy(space, 3)
    space.sh("kubectl scale statefulset fastpath --replicas 2")  # The clone's third pod finds its place empty.
    space.await_pods(2)
    clone.sh("helm install fastpath cluster/chart -f values.yaml")
    for number in range(3):
        clone.await_log(f"fastpath-{number}", "fastpathd recover")
    clone.sh(manual.RECOVER, PODS="3", SURVIVORS="0 1 2", FIRST="0")
    with clone.writing():
        assert clone.status()["cluster_id"] != original["cluster_id"]
    assert [node["peer_address"] for node in space.status()["nodes"]] == [node["peer_address"] for node in original["nodes"]]
    space.check_ledger()


def a_cluster_moves_on_purpose(space):
    moved, original = install_and_copy(space, 3)
    moved.sh("helm install fastpath cluster/chart -f values.yaml")
    moved.await_log("fastpath-0", "FASTPATH_MOVED_FROM=")
    value = re.search(r"FASTPATH_MOVED_FROM=\W*(fastpath\S*:7401)", moved.sh("kubectl logs fastpath-0"))[1]
    moved.sh("helm uninstall fastpath --wait; kubectl wait --for delete pod -l app=fastpath --timeout 4m")
    moved.write_values(movedFrom=value)
    moved.sh(manual.INSTALL)
    with moved.writing():
        assert moved.status()["cluster_id"] == original["cluster_id"]


SCENARIOS = [machines_with_local_disks_are_replaced_in_turn, survivors_get_ready_and_recover_a_lost_majority,
             empty_pods_create_no_second_cluster, a_stopped_group_keeps_no_pod_away, a_clone_stays_a_clone, a_cluster_moves_on_purpose]
