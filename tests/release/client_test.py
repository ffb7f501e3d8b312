#!/usr/bin/env python3
"""A program written for the last release's C++ client works with today's client and node.

usage: client_test.py BIN INSTALL_SCRIPT NAME...

The build compiles each programs/NAME.cc. This test runs it, and checks that CMake's install script still
names each header that it includes. A program whose usage names a PAIR_FILE also gets PostgreSQL and a daemon.

structs.cc publishes without a tag, and must end with exactly that refusal. `structs_upgraded` is that program after the step of
UPGRADING.md, and must run to its end.
"""

import pathlib
import re
import signal
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from daemon import Daemon, start_postgres  # noqa: E402
from node import Node, folder  # noqa: E402
from recorded import LAST  # noqa: E402


def check_refusal(command, text):
    line = text[:text.index("repository.Publish(")].count("\n") + 1
    done = subprocess.run(command, stderr=subprocess.PIPE, text=True, check=False)
    # Compilers name the first or the last line of a macro's call.
    refusal = rf"^line ({line}|{line + 1}) failed: proposals: Publish needs the option draft_tag: "
    assert done.returncode == 1 and re.search(refusal, done.stderr, re.M), done


def main():
    programs = pathlib.Path(sys.argv[1])
    installed = pathlib.Path(sys.argv[2]).read_text(encoding="utf-8")
    for name in sys.argv[3:]:
        text = (LAST / f"programs/{name.removesuffix('_upgraded')}.cc").read_text(encoding="utf-8").replace("<fastpath/client/", "<client/")
        for header in re.findall(r'#include ["<]((?:client|partition|fastpath)/.*)[">]', text):
            assert f'/{header}"' in installed, f"{header} is no longer installed"
        with folder() as below:
            node = Node(programs, below / "node", "--groups=2")
            command = [programs / f"release_program_{name}", node.endpoint]
            if "PAIR_FILE" in text:
                with start_postgres(LAST, below) as postgres, Daemon(LAST, node, postgres) as daemon:
                    daemon.catch_up()
                    if name == "structs":
                        check_refusal([*command, daemon.config], text)
                    else:
                        subprocess.run([*command, daemon.config], check=True)
            else:
                subprocess.run(command, check=True)
            node.end(signal.SIGKILL)
        print(f"{name}.cc")


if __name__ == "__main__":
    main()
