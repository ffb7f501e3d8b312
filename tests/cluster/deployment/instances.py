"""Runs the commands of fastpathd@.service as processes, on machines that are folders with a loopback address."""

import shlex
import subprocess

from place import ROOT, SMALL_LOG, Place, commands_of, eventually, new_address

INSTANCES = (1, 2, 3)


def settings_of(unit: str) -> dict[str, str]:
    lines = (ROOT / "cluster/package" / unit).read_text().splitlines()
    return dict(line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))


class Machine:
    def __init__(self, place: Place, name: str) -> None:
        self.place, self.name, self.address = place, name, new_address()
        self.etc = place.folder / name / "etc"
        self.etc.mkdir(parents=True)
        self.processes: list[subprocess.Popen[bytes]] = []

    def configure(self, seed: "Machine") -> None:
        self.place.sh(commands_of("DEPLOYING.md", "Several nodes on a machine"), ETC=str(self.etc), ADDRESS=self.address,
                      SEEDS=f'"{seed.address}:7411"')
        for config in self.etc.iterdir():
            config.write_text(config.read_text() + SMALL_LOG)

    def command(self, setting: str, instance: int) -> list[str]:
        """On loopback a node has no default host, so the options name one."""
        line = settings_of("fastpathd@.service")[setting]
        for old, new in {"%i": str(instance), "/usr/bin/": "", "/etc/fastpath": str(self.etc), "/var/lib/fastpath": str(self.etc.parent),
                         "$FASTPATHD_OPTIONS": f"--host {self.name} --groups 5"}.items():
            line = line.replace(old, new)
        return shlex.split(line)

    def start(self) -> None:
        for instance in INSTANCES:
            subprocess.run(self.command("ExecStartPre", instance), check=True)
            with open(self.etc.parent / f"node{instance}.log", "ab") as log:
                process = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *self.command("ExecStart", instance)],
                                           env=self.place.environment, stdout=log, stderr=log)
            self.place.callback(process.wait)
            self.place.callback(process.kill)
            self.processes.append(process)


def nine_instances_survive_the_loss_of_the_machine_that_founded_them(place: Place) -> None:
    first, *others = machines = [Machine(place, name) for name in ("db1", "db2", "db3")]
    for machine in machines:
        machine.configure(seed=first)
    config = first.etc / "fastpathd@1.toml"
    config.write_text("bootstrap = true\n" + config.read_text())
    place.environment["FASTPATH_ENDPOINTS"] = ",".join(f"{machine.address}:7410" for machine in machines)
    first.start()
    place.create_ledger(3)
    assert "warning: the loss of host db1 (nodes 1, 2, 3) would stop groups 0, 1," in place.sh("fastpath cluster status --strict || true")

    for machine in others:
        machine.start()
    place.fastpath("cluster wait --nodes 9")
    place.fastpath("cluster balance")
    eventually("no warning is left", lambda: not place.status()["warnings"])
    assert " db3 " in place.fastpath("cluster status --strict")
    assert sorted(node["host"] for node in place.status()["nodes"]) == ["db1"] * 3 + ["db2"] * 3 + ["db3"] * 3

    for process in first.processes:
        process.kill()
    place.write(12)
    place.fastpath("table create later --partition-key id:N")  # It needs meta and every data group.
    place.check_ledger()
    assert all(group["leader_node"] > 3 for group in place.status()["groups"])


def an_instance_is_confined_like_a_single_node_and_needs_a_share(place: Place) -> None:
    single, instance = settings_of("fastpathd.service"), settings_of("fastpathd@.service")
    assert {name for name, _ in single.items() ^ instance.items()} == {
        "Description", "RequiresMountsFor", "ExecStartPre", "ExecStart", "StateDirectory"}
    machine = Machine(place, "db1")
    (machine.etc / "fastpathd@1.toml").write_text('#memory_share = "1"\n')
    refused = subprocess.run(machine.command("ExecStartPre", 1), capture_output=True, text=True, check=False)
    assert refused.returncode != 0 and "must set memory_share" in refused.stdout, refused


SCENARIOS = [nine_instances_survive_the_loss_of_the_machine_that_founded_them,
             an_instance_is_confined_like_a_single_node_and_needs_a_share]
