"""The pair, triggers, mirrors and backups, and rollouts that must stall."""

import yaml

import manual
from namespace import eventually, is_ready

POSTGRES = """PATH=$PATH:$(echo /usr/lib/postgresql/*/bin)
initdb --no-sync -D /tmp/db -U fastpath --auth-host scram-sha-256 --pwfile <(echo right)
echo 'host all all all scram-sha-256' >>/tmp/db/pg_hba.conf
exec postgres -F -D /tmp/db -h '*' -k /tmp -c wal_level=logical -c max_slot_wal_keep_size=1GB"""
MAILER = """import http.server
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])), flush=True)
        self.send_response(204)
        self.end_headers()
http.server.ThreadingHTTPServer(("", 8080), Hook).serve_forever()"""
WRONG_REGION_KEY = """log.segment_bytes = 1048576
region.name = "east"
[region.peers.west]
endpoints = ["fastpath.{}.svc:7400"]
ca_file = "/etc/fastpath/secrets/ca.crt"
access_key_file = "/etc/fastpath/secrets/west.key"
"""


def stalls(space, app, values, words):
    """The rollout's first pod finds its fault, and is not ready. No further pod is touched, and a rollback mends it."""
    before = space.processes(app)
    space.sh("helm upgrade fastpath cluster/chart --reset-then-reuse-values -f -", yaml.safe_dump(values))
    [bad] = eventually("a new pod", lambda: [name for name, now in space.processes(app).items() if now != before.get(name)])
    space.await_log(bad, words)
    kind = "statefulset" if app == "fastpath" else "deployment"
    space.refuses(f"kubectl rollout status {kind} {app} --timeout 30s", "timed out")  # A pod that passed would show in this time.
    assert not is_ready(space.pods(app)[bad])
    assert before.items() - space.processes(app).items() <= {(bad, before.get(bad))}
    space.sh("helm rollback fastpath --wait --timeout 15m")
    space.await_pods(len(before), app)


def sql(space, statement):
    space.sh(f"kubectl exec postgres -- psql -h /tmp -U fastpath shop -c '{statement}'")


def await_item(space, table, key):
    eventually(f"{table} has {key}", lambda: space.run(f"kubectl exec fastpath-0 -- fastpath item get {table} --key {key}").returncode == 0)


def programs_work_and_their_bad_rollouts_stall(space):
    space.start("postgres", ["bash", "-ec", POSTGRES])
    space.start("mailer", ["python3", "-c", MAILER])
    space.sh("kubectl create secret generic shop --from-literal={password=right,hook=0123456789abcdef0123456789abcdef}")
    space.claim("backups")
    space.install(replicas=1)
    eventually("PostgreSQL serves", lambda: space.run("kubectl exec postgres -- createdb -h /tmp -U fastpath shop").returncode == 0)
    sql(space, "CREATE TABLE orders (id int PRIMARY KEY)")
    space.fastpath("table create events --partition-key id:S --stream both")
    space.write("more.yaml", manual.MORE_VALUES)
    space.sh(manual.ADD_PROGRAMS)
    space.await_pods(2, "fastpath-pair")  # One of them is a standby.
    space.refuses("helm upgrade fastpath cluster/chart -f values.yaml", "the values no longer have")

    more = yaml.safe_load(manual.MORE_VALUES)
    stalls(space, "fastpath-pair", {"pair": {"config": more["pair"]["config"].replace("user=fastpath", "user=wrong")}}, '"wrong"')
    sql(space, "INSERT INTO orders VALUES (7)")
    await_item(space, "orders", 7)

    arguments = [word.replace("8080", "8081") for word in more["triggers"]["mail"]["args"]]
    stalls(space, "fastpath-trigger-mail", {"triggers": {"mail": {"args": arguments}}}, "8081")
    space.fastpath("""item put events '{"id":"welcome"}'""")
    space.await_log("mailer", "welcome")

    space.sh("kubectl create job now --from cronjob/fastpath-backup; kubectl wait --for condition=Complete job/now --timeout 15m")
    assert "created /backups/fastpath/" in space.sh("kubectl logs job/now")


def a_mirrors_bad_rollout_stalls(space):
    """Another table of the same cluster is its source."""
    space.install(replicas=1)
    space.fastpath("table create source --partition-key id:S --stream both")
    arguments = ["--from-endpoint", f"https://fastpath.{space.name}.svc:7403", "--from-region", "us-east-1",
                 "--from-ca", "/etc/fastpath/secrets/ca.crt", "--from-key-file", "/etc/fastpath/secrets/key"]
    space.sh("""kubectl create secret generic source --from-literal=ca.crt="$(kubectl exec fastpath-0 -- sh -c 'cat $TLS/ca.crt')" \\
                  --from-literal=key="$(kubectl exec fastpath-0 -- fastpath key create reader --read source)" """)
    mirror = {"table": "copy", "sourceTable": "source", "secret": "source", "args": arguments}
    space.sh("change -f -", yaml.safe_dump({"mirrors": {"copy": mirror}}))
    wrong = [word.replace(":7403", ":7404") for word in arguments]
    stalls(space, "fastpath-mirror-copy", {"mirrors": {"copy": {"args": wrong}}}, "7404")
    space.fastpath("""item put source '{"id":"moved"}'""")
    await_item(space, "copy", "moved")


def a_bad_rollout_of_nodes_stalls(space):
    space.install()
    with space.writing():
        stalls(space, "fastpath", {"config": "log_levle = 1"}, "log_levle")
        space.sh('''cluster/make-certs own node n "*.fastpath.$NAMESPACE.svc"
                    kubectl create secret generic own --from-file={own/ca.crt,tls.crt=own/n.crt,tls.key=own/n.key}''')
        stalls(space, "fastpath", {"tls": {"secret": "own"}}, "certificate")
        space.sh("kubectl create secret generic more --from-literal=west.key=\"east $(openssl rand -hex 20)\"")
        stalls(space, "fastpath", {"secret": "more", "config": WRONG_REGION_KEY.format(space.name)}, "region.peers.west: ")
    assert "CHECK_REMOTES" not in space.sh("kubectl exec fastpath-0 -- cat /proc/1/environ"), "an outage of S3 would hold every hook"


SCENARIOS = [programs_work_and_their_bad_rollouts_stall, a_mirrors_bad_rollout_stalls, a_bad_rollout_of_nodes_stalls]
