"""HAProxy's configuration and commands, as cluster/DEPLOYING.md has them."""

import pathlib
import re
import socket
import string

MANUAL = (pathlib.Path(__file__).resolve().parents[2] / "cluster/DEPLOYING.md").read_text(encoding="utf-8")


def configuration(admin: str) -> str:
    """`admin` names an abstract socket, since a folder's path may be too long for a socket."""
    (text,) = re.findall(r"^```haproxy\n(.*?)^```", MANUAL, re.M | re.S)
    return re.sub(r"/run/haproxy/admin.sock mode \d+", f"abns@{admin}", text)


def order(admin: str, verb: str, **variables: str) -> None:
    """Sends the line of commands that begins with the verb."""
    (line,) = re.findall(rf'echo "({verb} server .*)" \| socat', MANUAL)
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(f"\0{admin}".ljust(108, "\0"))  # HAProxy pads the name.
        connection.sendall(f"{string.Template(line).substitute(variables)}\n".encode())
        with connection.makefile(encoding="utf-8") as answers:
            answer = answers.read().strip()
    if not re.fullmatch("(IP changed .*)?", answer):
        raise RuntimeError(f"HAProxy answers: {answer}")
