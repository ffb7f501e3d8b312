"""The runbook's steps through OpenSSH's real client and server, which only `tests/run --long` installs.

The client starts the server on a pipe, so nothing listens. The server runs in a user namespace, as a user that exists only there.
"""

import shlex
import subprocess
import unittest

import poison
import runbook
from place import HERE, ROOT, Place, effort

PROGRAMS = ROOT / ".build/openssh/bin"


def use_openssh(place):
    """Puts an `ssh` first on the place's path. Behind the real server, the stand-in only enters the machine's folder."""
    folder = place.folder / "openssh"
    folder.mkdir()
    subprocess.run([PROGRAMS / "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    files = {
        "passwd": f"operator:x:1000:1000::{folder}:/bin/sh",
        "known_hosts": "* " + (folder / "key.pub").read_text(),
        "ssh": f'#!/bin/sh\nexec {PROGRAMS}/ssh -F {folder}/ssh_config -o "SetEnv MACHINE=$1" "$@"',
        "ssh_config": f"User operator\nIdentityFile {folder}/key\nUserKnownHostsFile {folder}/known_hosts\nBatchMode yes\n"
                      f"ProxyCommand unshare --map-root-user --mount sh {folder}/serve",
        "serve": f"mount --bind {folder}/passwd /etc/passwd &&\n"
                 f"exec unshare --map-user=1000 --map-group=1000 {PROGRAMS}/sshd -i -f {folder}/sshd_config -E {folder}/sshd.log",
        "sshd_config": f"HostKey {folder}/key\nAuthorizedKeysFile {folder}/key.pub\nStrictModes no\nAcceptEnv MACHINE\n"
                       f"ForceCommand sh {folder}/enter",
        "enter": "export " + shlex.join(f"{name}={value}" for name, value in place.environment.items())
                 + f'\nexec {HERE}/stand_ins/ssh "$MACHINE" "$SSH_ORIGINAL_COMMAND"',
    }
    for name, text in files.items():
        (folder / name).write_text(text + "\n")
    (folder / "ssh").chmod(0o700)
    place.environment["PATH"] = f"{folder}:{place.environment['PATH']}"


@effort.only_long
class Runbook(unittest.TestCase):
    def setUp(self):
        if not (PROGRAMS / "sshd").exists():
            self.skipTest("OpenSSH is not installed")
        if subprocess.run(["unshare", "--map-root-user", "--mount", "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("it needs user namespaces")

    def follow(self, scenario):
        with Place() as place:
            use_openssh(place)
            scenario(place)
            self.assertIn("Accepted publickey for operator", (place.folder / "openssh/sshd.log").read_text())

    def test_a_lost_majority(self):
        self.follow(runbook.lose_the_majority)

    def test_a_poisoned_entry_whose_folders_travel_through_pipes(self):
        self.follow(poison.give_up_a_poisoned_entry)


if __name__ == "__main__":
    unittest.main()
