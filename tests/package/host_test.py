"""The client and a program with its own settings and libraries leave each other alone (cluster/manual/use/LINKING.md).

usage: host_test.py BIN BUILD CMAKE [TEST...]

host/ is that program. Only --long compiles the libraries inside it, also with conda-forge's toolchain.
"""

import os
import pathlib
import re
import shlex
import subprocess
import sys
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import effort  # noqa: E402
from node import ROOT, Node, folder  # noqa: E402

BIN, BUILD, CMAKE = sys.argv[1:4]
CONDA = ROOT / ".build/toolchain"
FETCHED = f"-DSOURCES={ROOT}"
GUEST = "CMakeFiles/guest.dir/guest.cc.o"


def run(*command, **variables):
    done = subprocess.run(command, env={**os.environ, **variables}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False)
    assert done.returncode == 0, f"{shlex.join(map(str, command))} ended with {done.returncode}:\n{done.stdout[-8000:]}"
    return done.stdout


class Case(unittest.TestCase):
    cmake = CMAKE

    @classmethod
    def setUpClass(cls):
        cls.here = cls.enterClassContext(folder())
        cls.build, tls = cls.here / "build", cls.here / "tls"
        run(ROOT / "cluster/make-certs", tls, "node", "node", "127.0.0.1")
        (cls.here / "node.toml").write_text(
            f'[tls]\nmode = "accept"\nca_file = "{tls}/ca.crt"\ncert_file = "{tls}/node.crt"\nkey_file = "{tls}/node.key"\n')
        cls.node = Node(BIN, cls.here / "node", "--groups=1", "--config", cls.here / "node.toml")
        cls.addClassCleanup(cls.node.kill)
        cls.node.fastpath("table", "create", "visits", "--partition-key", "page:S")
        cls.key = cls.node.fastpath("key", "create", "host", "--read", "*", "--write", "*").strip()

    @classmethod
    def configure(cls, *options):
        run(cls.cmake, "-S", ROOT / "tests/package/host", "-B", cls.build, "-G", "Ninja", "-DFASTPATH_OPTIMIZE=0", *options)

    @classmethod
    def compile(cls, *options):
        run(cls.cmake, "--build", cls.build, "--parallel", "1", *options)

    def check_service(self):
        for secure in ({}, {"FASTPATH_KEY": self.key}, {"FASTPATH_TLS_CA": str(self.here / "tls/ca.crt")}):
            with self.subTest(list(secure)):
                self.assertEqual(run(self.build / "service", f"localhost:{self.node.port}", **secure), "visited\n" * 3)

    def check_plugins(self, *names):
        said = run(self.build / "loader", self.node.endpoint, *(self.build / f"lib{name}.so" for name in names))
        self.assertEqual(said, "visited\n" * (2 + 2 * len(set(names))))

    def check_private(self, below):
        symbols = run("nm", "--demangle", "--extern-only", *below.rglob("libfastpath_*.a"))
        self.assertIn("fastpath_asio::", symbols)
        self.assertEqual(set(re.findall(r"(?<![\w:])(?:(?:asio|boost|toml|spdlog|fmt)::|asio_|boost_)\w+", symbols)), set())

    def check_built(self):
        self.check_service()
        self.check_plugins("first", "second")
        self.check_plugins("whole", "whole")
        self.check_private(self.build)


class Installed(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        run(CMAKE, "--install", BUILD, "--component", "dev", "--prefix", cls.here / "first")
        cls.prefix = (cls.here / "first").rename(cls.here / "moved")
        cls.lib = next(cls.prefix.rglob("libfastpath.so")).parent
        cls.configure(f"-DCMAKE_PREFIX_PATH={cls.prefix}")
        cls.compile()

    def pkg_config(self, *arguments):
        return shlex.split(run("pkg-config", *arguments, PKG_CONFIG_PATH=str(self.lib / "pkgconfig")))

    def test_a_service_keeps_its_asio_signals_and_descriptors_and_calls_at_exit(self):
        self.check_service()

    def test_two_plugins_share_the_library(self):
        self.check_plugins("first", "second")

    def test_a_plugin_with_the_static_library_loads_again(self):
        self.check_plugins("whole", "whole")

    def test_the_archives_share_no_symbol_with_header_only_libraries(self):
        self.check_private(self.lib)

    def test_only_the_shared_target_needs_this_version_of_the_library(self):
        [version] = self.pkg_config("--modversion", "fastpath")
        self.assertIn(f"[libfastpath.so.{version}]", run("readelf", "-d", self.build / "libfirst.so"))
        self.assertNotIn("libfastpath", run("readelf", "-d", self.build / "service"))
        released = [file.read_text().strip() for file in ROOT.glob("tests/release/*/version.txt")]
        self.assertTrue(released)
        self.assertNotIn(version, released, "raise the version in CMakeLists.txt: it is the soname")

    def test_pkg_config(self):
        for name in ("fastpath", "fastpath-static", "fastpath-repository"):
            run("c++", "-shared", "-o", self.build / f"libwith-{name}.so", self.build / GUEST, *self.pkg_config("--libs", name),
                f"-Wl,--no-undefined,-z,nodelete,-rpath,{self.lib}")
        self.check_plugins("with-fastpath", "with-fastpath-repository")
        self.check_plugins("with-fastpath-static", "with-fastpath-static")
        for source in ("main.cc", "proposals.cc"):  # They have both forms of includes.
            run("c++", "-std=c++20", "-M", ROOT / "tests/package/outside" / source, *self.pkg_config("--cflags", "fastpath-repository"))


class Fetched(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.configure(FETCHED, "-DFASTPATH_REPOSITORY=ON", "-DCMAKE_CXX_COMPILER_LAUNCHER=env")

    def test_the_host_keeps_its_settings_and_headers(self):
        self.assertFalse((self.build / "compile_commands.json").exists())
        commands = run("ninja", "-C", self.build, "-t", "commands", "fastpath_client")
        self.assertRegex(commands, r"(?m)^env .* -fno-exceptions .* -fexceptions ")
        self.assertNotRegex(commands, "ccache |ASIO_DISABLE_EPOLL|visibility=hidden")
        self.compile("--target", GUEST)

    @effort.only_long
    def test_it_builds_with_the_repository(self):
        self.compile()
        self.check_built()


with_conda = unittest.skipUnless((CONDA / "installed").exists(), "conda-forge's toolchain is not installed")


@effort.only_long
@with_conda
class Conda(Case):
    """The newest GCC, CMake, protobuf and asio."""
    cmake = CONDA / "bin/cmake"

    def build_between(self, before, after):
        self.configure(FETCHED, f"-DBEFORE={before}", f"-DAFTER={after}", f"-DCMAKE_PREFIX_PATH={CONDA}",
                       f"-DCMAKE_C_COMPILER={CONDA}/bin/gcc", f"-DCMAKE_CXX_COMPILER={CONDA}/bin/g++")
        self.compile()

    def test_adapters_for_both_asios(self):
        self.build_between("", "GTest")
        for name in ("asio", "boost_asio"):
            run(self.build / f"{name}_tests")

    def test_alone_and_beside_grpc_and_protobuf_in_both_orders(self):
        for before, after in (("", ""), ("", "Protobuf"), ("gRPC", ""), ("", "gRPC"), ("Protobuf", "")):
            with self.subTest(before=before, after=after):
                self.build_between(before, after)
                self.check_built()


@effort.only_long
@with_conda
class NewerAsio(Case):
    def test_beside_the_installed_library(self):
        run(CMAKE, "--install", BUILD, "--component", "dev", "--prefix", self.here / "prefix")
        (self.here / "prefix/include/asio").symlink_to(CONDA / "include/asio")
        self.configure(f"-DCMAKE_PREFIX_PATH={self.here}/prefix")
        self.compile("--target", "service")
        self.check_service()


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[4:]])
