"""Installing the chart, its secrets, and its sizes."""

import yaml

import manual
from namespace import NEW, OLD, eventually, is_ready

RELEASE = "dde2ca12"  # The commit of the image OLD.


def secrets_of(space):
    return {each["metadata"]["name"]: each["data"] for each in space.get("secrets --field-selector type=Opaque")}


def one_pod_keeps_its_secrets_and_data(space):
    space.write("values.yaml", manual.SMALL_VALUES)
    assert " up\n" in space.sh(manual.INSTALL)
    space.create_ledger()
    made = secrets_of(space)
    assert set(made) == {"fastpath", "fastpath-authority", "fastpath-client"}, set(made)
    with space.writing():
        space.sh("change")
        space.sh("helm rollback fastpath 1 --wait --wait-for-jobs --timeout 15m")
    space.sh("helm uninstall fastpath --wait; kubectl wait --for delete pod -l app=fastpath --timeout 15m")
    space.sh(manual.INSTALL)
    space.check_ledger()

    space.sh("kubectl delete pvc data-fastpath-0 --wait=false; kubectl delete pod fastpath-0")
    space.await_log("fastpath-0", "To begin without data, uninstall and install it")
    space.await_log("fastpath-0", "join_waits")
    space.sh("helm uninstall fastpath --wait; kubectl wait --for delete pod -l app=fastpath --timeout 4m")
    space.sh(manual.INSTALL)
    space.create_ledger()
    space.acknowledged = set()
    with space.writing():  # The new cluster has got the kept key.
        assert secrets_of(space) == made

    space.fastpath("key revoke chart_client")
    space.sh("change")
    assert "chart_client" not in space.fastpath("key list")
    space.sh("kubectl delete secret fastpath-client; change")
    with space.writing():
        assert secrets_of(space)["fastpath-client"]["FASTPATH_KEY"] != made["fastpath-client"]["FASTPATH_KEY"]

    space.sh("kubectl delete secret fastpath; helm upgrade fastpath cluster/chart --reset-then-reuse-values")
    eventually("the job refuses", lambda: "Restore it" in space.run("kubectl logs -l job-name").stdout)
    assert "fastpath" not in secrets_of(space)


def one_pod_with_cert_managers_secret_grows(space):
    space.sh('''cluster/make-certs own node n "*.fastpath.$NAMESPACE.svc" "fastpath.$NAMESPACE.svc" "fastpath-gateway.$NAMESPACE.svc"
                kubectl create secret generic own --type kubernetes.io/tls --from-file={own/ca.crt,tls.crt=own/n.crt,tls.key=own/n.key}''')
    space.install(replicas=1, tls={"secret": "own"}, podTemplate={"spec": {"securityContext": {"runAsUser": 1234, "fsGroup": 5678}}})
    assert space.sh("kubectl exec fastpath-0 -- id -u") == "1234\n"
    assert secrets_of(space)["fastpath-client"]["ca.crt"] == space.get("secret own")["data"]["ca.crt"]
    with space.writing():
        first = space.processes()
        space.sh("change --set replicas=3")
        space.fastpath("cluster wait --nodes 3")
        three = space.processes()
        assert three.items() > first.items()
        space.refuses("change --set replicas=1,confirmShrink=3-to-1", "fastpath-upgrade")
        assert space.processes() == three and space.holders() == set(three)


def applications_follow_a_new_authority(space):
    renew = """cluster/make-certs $CA node n "*.fastpath.$NAMESPACE.svc" "fastpath.$NAMESPACE.svc" "fastpath-gateway.$NAMESPACE.svc"
               kubectl create secret generic own --from-file={$CA/ca.crt,tls.crt=$CA/n.crt,tls.key=$CA/n.key} --dry-run=client -o yaml |
                 kubectl apply --validate=false -f -"""
    space.sh(renew, CA="first")
    space.sh("mkdir second; cp first/n.key second")  # cert-manager keeps the nodes' key.
    space.install(replicas=1, tls={"secret": "own"})
    space.sh(renew, CA="second")
    new = space.get("secret own")["data"]["ca.crt"]
    eventually("only the new authority is left", lambda: secrets_of(space)["fastpath-client"]["ca.crt"] == new)
    with space.writing():
        assert space.processes()["fastpath-0"][1] == 0


def sync(space, *settings):
    """As Argo CD does: renders without the cluster, runs the hooks, and applies the rest. Returns the log of a hook that fails."""
    text = space.sh(f"helm template fastpath cluster/chart -n $NAMESPACE -f values.yaml {' '.join(f'--set {each}' for each in settings)}")
    parts = [(part["metadata"].get("annotations", {}).get("helm.sh/hook", ""), part) for part in yaml.safe_load_all(text) if part]
    hooks = [part for hook, part in parts if "pre-upgrade" in hook]
    space.apply(*hooks)
    [job] = [f"job/{part['metadata']['name']}" for part in hooks if part["kind"] == "Job"]
    status = eventually("the hook ends", lambda: {"succeeded", "failed"} & space.get(job)["status"].keys())
    log = space.sh(f"kubectl logs {job}")
    space.sh("kubectl delete -f -", yaml.safe_dump_all(hooks))
    if "failed" in status:
        return log
    space.apply(*(part for hook, part in parts if not hook))
    return ""


def a_sync_without_lookup_stops_no_majority(space):
    space.write_values()
    assert sync(space, "replicas=1,confirmShrink=4-to-3") == ""
    space.await_pods(1)
    space.create_ledger()
    with space.writing():
        assert sync(space, "replicas=4") == ""
        eventually("the new pods have replicas", lambda: len(space.holders()) == 4)
        space.await_pods(4)
        assert "confirmShrink=4-to-1" in sync(space, "replicas=1")
        assert sync(space, "confirmShrink=4-to-3") == ""
        space.await_pods(3)
        assert len(space.status()["nodes"]) == 3
        space.sh("kubectl set image pod/fastpath-0 fastpathd=localhost/absent:0")
        eventually("it is down", lambda: not is_ready(space.pods()["fastpath-0"]))
        assert "fastpath-0 is not ready" in sync(space, "holdVersion=0")
        space.sh("kubectl delete pod fastpath-0")
        space.await_pods(3)
    space.sh("kubectl scale statefulset fastpath --replicas 0")
    assert "may have data" in sync(space, "replicas=1")


def the_last_releases_chart_upgrades_and_rolls_back(space):
    space.sh('mkdir old; git -C "$ROOT" archive "$COMMIT" cluster/chart cluster/monitoring | tar -x -C old',
             ROOT=str(manual.ROOT), COMMIT=RELEASE)
    space.write_values(image=OLD)
    space.sh(manual.INSTALL.replace("cluster/chart", "old/cluster/chart"))
    space.create_ledger()
    made = secrets_of(space)
    with space.writing():
        space.sh(manual.UPGRADE, IMAGE=NEW)
        space.sh("helm rollback fastpath 1 --wait --timeout 15m")
    assert secrets_of(space) == made


def sizes_change_only_on_purpose(space):
    space.install()
    with space.writing():
        space.sh(manual.GROW)
        eventually("the new pods have replicas", lambda: len(space.holders()) == 5)
        five = space.processes()
        space.refuses("helm upgrade fastpath cluster/chart -f values.yaml", "confirmShrink=5-to-3")
        space.refuses("helm upgrade fastpath cluster/chart --set replicas=5,storage.size=1Gi", "no longer have config")
        space.refuses("change --set replicas=3,confirmShrink=4-to-3", "confirmShrink=5-to-3")
        space.refuses("helm rollback fastpath 1 --timeout 15m", "No pod was changed")
        space.sh("helm rollback fastpath 2 --timeout 15m")
        assert space.processes() == five

        shrink, delete_claims = manual.SHRINK.splitlines()
        space.sh(shrink)
        space.await_pods(3)
        assert len(space.status()["nodes"]) == 3
        space.sh("helm rollback fastpath --wait --timeout 15m")  # The removed nodes' volumes are still there.
        eventually("they have joined again", lambda: len(space.holders()) == 5)
        space.sh(shrink + "\n" + delete_claims)
        space.sh("change --set replicas=5")
        space.refuses("change -f values.yaml", "left from an earlier upgrade")


def a_change_stops_no_second_pod_and_keeps_the_policy(space):
    space.install(networkPolicy=True)
    with space.writing():
        space.refuses("change --set networkPolicy=false", "kubectl delete networkpolicy fastpath")
        space.sh("kubectl set image pod/fastpath-0 fastpathd=localhost/absent:0")
        eventually("it is down", lambda: not is_ready(space.pods()["fastpath-0"]))
        others = {name: process for name, process in space.processes().items() if name != "fastpath-0"}
        space.refuses("change --set holdVersion=0", "fastpath-0 is not ready")
        space.sh("change --dry-run=server --set holdVersion=0,restartWithout=fastpath-0")
        space.sh("change --dry-run=server --set replicas=4")  # Growing restarts no pod.
        assert space.processes().items() > others.items()
        space.sh("kubectl delete pod fastpath-0")
        space.await_pods(3)
        space.sh("change --dry-run=server --set holdVersion=0")


def volumes_grow_and_outlast_an_uninstall(space):
    space.install(replicas=4)
    space.apply(*({"apiVersion": "storage.k8s.io/v1", **each, "allowVolumeExpansion": True} for each in space.get("storageclass")))
    with space.writing():
        before = space.processes()
        space.refuses("change --set storage.size=2Gi", "A larger volume")
        space.sh(manual.ENLARGE, SIZE="2Gi")
        claims = space.get("pvc") + space.get("statefulset fastpath")["spec"]["volumeClaimTemplates"]
        assert [claim["spec"]["resources"]["requests"]["storage"] for claim in claims] == ["2Gi"] * 5
        assert space.processes() == before
    space.sh("helm uninstall fastpath --wait; kubectl wait --for delete pod -l app=fastpath --timeout 4m")  # A stuck hook takes five.
    values = yaml.safe_load((space.folder / "values.yaml").read_text())
    space.write_values()
    space.refuses(manual.INSTALL, "data-fastpath-3 may have data")
    space.write_values(**values)
    space.sh(manual.INSTALL)
    space.check_ledger()


SCENARIOS = [one_pod_keeps_its_secrets_and_data, one_pod_with_cert_managers_secret_grows, sizes_change_only_on_purpose,
             a_change_stops_no_second_pod_and_keeps_the_policy, volumes_grow_and_outlast_an_uninstall, applications_follow_a_new_authority,
             a_sync_without_lookup_stops_no_majority, the_last_releases_chart_upgrades_and_rolls_back]
