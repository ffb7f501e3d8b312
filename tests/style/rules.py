"""The rules of style.py as data: which room may include what, and what is banned where."""

import re

FAILURE_CASES = 40  # tests/DESIGN.md lists them.

TOP_FOLDERS = {"raft", "storage", "partition", "node", "client", "cluster", "tests", "bench"}
TOP_FILES = {"CMakeLists.txt", "CMakePresets.json", "README.md"}

# The parts of partition/ that the client uses as well.
PURE_FOLDERS = ("partition/model/", "partition/expression/", "partition/commands/", "partition/requests/",
                "partition/auth/", "partition/protocol/")
# These generated headers are pure too, and come before every folder of ORDERS.
PURE_HEADERS = ("partition/api.pb.h", "partition/command.pb.h")

# Normal builds leave these out, because their libraries may be missing. The CMakeLists.txt of such a
# folder must at least name each source.
BUILT_ON_DEMAND = ("bench/peers/", "bench/floor/", "tests/package/host/", "tests/package/outside/")

# These scripts are older than the check by mypy and do not pass it. Never add one.
UNTYPED = {"bench/reports/flame.py", "bench/gateway_parts/gateway_requests.py", "bench/reports/size_table.py",
           "bench/storage_parts/space_runs.py", "bench/storage_parts/start_runs.py", "bench/reports/summary.py"}

# Outside libraries by the beginning of an include's path.
LIBRARIES = {
    "absl": ("absl/",),
    "protobuf": ("google/protobuf/",),
    "rocksdb": ("rocksdb/",),
    "asio": ("asio/", "asio.hpp", "boost/asio"),
    "simdjson": ("simdjson",),
    "toml": ("toml++/", "toml.hpp"),
    "beast": ("boost/beast/",),  # Its HTTP parser: Debian has no maintained smaller one.
    "cli11": ("CLI/",),
    "spdlog": ("spdlog/",),
    "prometheus": ("prometheus/",),
    "gtest": ("gtest/", "gmock/"),
    "benchmark": ("benchmark/",),
    "posix": ("sys/", "unistd.h", "fcntl.h", "poll.h", "signal.h", "pthread.h", "sched.h",
              "semaphore.h", "arpa/", "netinet/", "netdb.h", "dirent.h", "linux/", "time.h",
              "termios.h", "dlfcn.h", "iconv.h", "spawn.h", "malloc.h", "execinfo.h", "link.h"),
    "openssl": ("openssl/",),
    "zlib": ("zlib.h", "libdeflate.h"),
    "curl": ("curl/",),
    "expat": ("expat.h",),
    "fastpath": ("fastpath/",),  # The client's headers, as other programs include them.
    "httplib": ("httplib.h",),
    "libpq": ("libpq-fe.h",),
    "isal": ("isa-l/",),
    "highway": ("hwy/",),
}

_BELOW_HYBRID = ("client/hybrid/workers", "client", "client/primitives", "client/streams", "client/common/monitoring",
                 "client/common/rollout", "client/internal/names", "pure")

# A room is a folder; a file belongs to the room with the longest path that fits. Each room may include
# itself, the standard library, and these rooms and libraries.
ROOMS = {
    "raft": dict(rooms=(), libraries=("absl", "protobuf")),
    "pure": dict(rooms=(), libraries=("absl", "protobuf", "openssl")),
    "storage": dict(rooms=("raft",), libraries=("absl", "protobuf", "rocksdb", "posix", "isal")),
    "partition": dict(rooms=("pure", "raft", "storage"), libraries=("absl", "protobuf", "highway")),
    "node/io": dict(rooms=("node", "node/gateway", "client", "client/common/aws", "client/tools/backup", "client/internal",
                           "client/internal/io", "client/internal/io/tls", "client/common/process", "partition", "pure",
                           "storage", "raft", "client/common/monitoring"),
                    libraries=("absl", "protobuf", "asio", "spdlog", "prometheus", "posix")),
    # A client inside the node: node/gateway/DESIGN.md says why.
    "node/gateway": dict(rooms=("client", "client/tools/backup", "client/common/formats", "client/internal",
                                "client/common/partiql", "partition", "pure", "raft", "client/tools/attention"),
                         libraries=("absl", "protobuf", "simdjson", "openssl", "beast", "zlib")),
    "node": dict(rooms=("node/io", "node/gateway", "client/internal", "client/common/usage", "partition", "pure", "storage",
                        "raft", "client/common/process"),
                 libraries=("absl", "protobuf", "toml", "spdlog", "cli11", "posix")),
    "client/internal/io/tls": dict(rooms=("client", "pure"), libraries=("absl", "openssl", "posix")),
    "client/internal/names": dict(rooms=("client", "client/internal/io"), libraries=("absl", "posix")),
    "client/internal/io": dict(rooms=("client", "client/internal", "client/internal/io/tls", "client/internal/names", "pure"),
                               libraries=("absl", "protobuf", "asio", "posix")),
    "client/internal": dict(rooms=("client", "client/internal/io", "pure"),
                            libraries=("absl", "protobuf")),
    "client/primitives": dict(rooms=("client", "client/internal", "pure"), libraries=("absl", "protobuf", "posix")),
    "client/streams": dict(rooms=("client", "client/internal", "client/primitives", "pure"),
                           libraries=("absl", "protobuf")),
    "client/example": dict(rooms=(), libraries=("fastpath",)),
    "client/common/formats": dict(rooms=("pure",), libraries=("absl", "protobuf", "simdjson", "zlib", "posix")),
    "client/common/aws": dict(rooms=("client/common/formats", "client/internal/names", "pure"),
                              libraries=("absl", "curl", "expat", "posix")),
    "client/common/partiql": dict(rooms=("pure",), libraries=("absl", "protobuf")),
    "client/common/rollout": dict(rooms=(), libraries=()),
    "client/tools/mirror": dict(rooms=("client/common/aws", "client/common/formats", "client/common/rollout", "pure"),
                                libraries=("absl", "posix")),
    "client/tools/attention": dict(rooms=("client", "client/internal", "client/streams", "client/tools/mirror", "pure"),
                                   libraries=("absl", "protobuf")),
    "client/common/erase": dict(rooms=("client", "client/internal", "pure"), libraries=("absl", "protobuf")),
    "client/common/monitoring": dict(rooms=("pure",), libraries=("absl", "asio", "beast", "prometheus")),
    "client/tools/backup": dict(rooms=("client", "client/common/aws", "client/internal", "client/common/formats", "pure"),
                                libraries=("absl", "protobuf", "openssl", "zlib", "posix")),
    "client/tools/cli": dict(rooms=("client", "client/primitives", "client/streams", "client/tools/backup",
                                    "client/common/formats", "client/common/aws", "client/tools/mirror",
                                    "client/common/monitoring", "client/tools/triggers", "client/common/usage", "pure",
                                    "client/common/process", "client/common/rollout", "client/internal/names",
                                    "client/common/partiql", "client/tools/attention", "client/common/erase"),
                             libraries=("absl", "protobuf", "cli11", "posix")),
    "client/tools/triggers": dict(rooms=("client", "client/primitives", "client/streams", "client/tools/backup",
                                         "client/common/formats", "client/common/aws", "client/common/monitoring",
                                         "client/common/rollout", "pure"),
                                  libraries=("absl", "protobuf", "simdjson", "beast", "posix")),
    "client/common/process": dict(rooms=(), libraries=("absl", "posix")),
    "client/common/usage": dict(rooms=("pure",), libraries=("absl", "cli11")),
    "client/hybrid/example": dict(rooms=("client/hybrid/repository", "client/hybrid", "client/hybrid/workers", "client",
                                         "client/primitives", "pure"),
                                  libraries=("absl", "httplib", "openssl", "cli11", "posix")),
    "client/hybrid/workers": dict(rooms=("client/internal/io",), libraries=("absl", "posix")),
    # These three are the libraries fastpath_pair, fastpath_repository and fastpath_hybrid.
    "client/hybrid/daemon": dict(rooms=("client/hybrid", "client/common/erase", "client/common/process", "client/common/usage",
                                        *_BELOW_HYBRID),
                                 libraries=("absl", "protobuf", "libpq", "cli11", "spdlog", "posix", "asio", "beast")),
    "client/hybrid/repository": dict(rooms=("client/hybrid", *_BELOW_HYBRID),
                                     libraries=("absl", "protobuf", "libpq", "posix")),
    "client/hybrid": dict(rooms=_BELOW_HYBRID, libraries=("absl", "protobuf", "libpq", "toml", "posix",
                                                          "asio", "beast", "prometheus")),
    # Only programs include these headers, with an asio of their own.
    "client/asio": dict(rooms=("client",), libraries=("asio",)),
    "client": dict(rooms=("client/internal", "client/internal/io", "client/internal/io/tls", "pure"),
                   libraries=("absl", "protobuf", "posix")),
    "tests": dict(rooms="any", libraries="any"),
    "bench": dict(rooms="any", libraries="any"),
}

# These folders belong to the room of another folder.
ANNEXES = {
    "client": ("client/internal/walk/", "client/internal/health/"),
    "client/asio": ("client/asio.h", "client/boost_asio.h"),
    "client/hybrid/daemon": tuple(f"client/hybrid/{folder}/" for folder in
                                  ("projector", "verify", "setup", "write_behind", "modes", "sql", "commands")),
    "client/hybrid/repository": ("client/hybrid/reports/",),
}

# Folders of a room in order: each may include only itself and those before it. Files straight in the room,
# and folders that are not named, come after all of them.
ORDERS = {
    "partition": ("model", "protocol", "expression", "commands", "requests", "auth", "rows", "changes", "regions",
                  "sessions", "txn", "outbox", "catalog", "placement", "meta", "state", "read", "vectors",
                  "apply"),
    "node": ("config", "environment", "peers", "replica", "background", "shard", "access", "budgets", "cluster",
             "checks", "health", "transactions", "deliveries", "regions", "admin"),
    "node/gateway": ("http", "wire", "items", "tables", "partiql", "streams", "backups", "console"),
    "client/hybrid": ("workers", "postgres", "mapping", "join", "state", "rows", "wait", "projector", "verify",
                      "setup", "write_behind", "modes", "sql", "daemon"),
}

# Names that precompiled headers declare (fastpath_precompile), and the includes that each needs: any one
# of them will do. With a precompiled header the compiler does not notice a missing include.
_S, _A = r"std::(?:%s)\b", r"absl::(?:%s)\b"
_VIEWS = ("string", "string_view", "absl/strings/str_cat.h")
DECLARED = [(re.compile(names), includes) for names, includes in [
    (_S % "sort|stable_sort|any_of|all_of|none_of|find_if|lower_bound|upper_bound|min_element"
     "|max_element|clamp|reverse|remove_if|count_if|partition_point|nth_element", ("algorithm",)),
    (_S % "chrono", ("chrono",)),
    (_S % "deque", ("deque",)),
    (_S % "function|bind|hash", ("functional", "string", "string_view")),
    (_S % "map|multimap", ("map",)),
    (_S % "unique_ptr|shared_ptr|weak_ptr|make_unique|make_shared|enable_shared_from_this", ("memory",)),
    (_S % "optional|nullopt", ("optional",)),
    (_S % "set|multiset", ("set",)),
    (_S % "string|to_string", ("string",)),
    (_S % "string_view", _VIEWS),
    (_S % "tuple|tie|make_tuple", ("tuple",)),
    (_S % "variant|holds_alternative|monostate", ("variant",)),
    (_S % "vector", ("vector",)),
    (_A % "btree_map", ("absl/container/btree_map.h",)),
    (_A % "flat_hash_map", ("absl/container/flat_hash_map.h",)),
    (_A % "AnyInvocable", ("absl/functional/any_invocable.h",)),
    (_A % "StatusOr", ("absl/status/statusor.h",)),
    (_A % r"Status|OkStatus|\w+Error", ("absl/status/status.h", "absl/status/statusor.h")),
    (_A % "Cord", ("absl/strings/cord.h",)),
    (_A % "StrCat|StrAppend|AlphaNum", ("absl/strings/str_cat.h",)),
    (_A % "Span|MakeSpan|MakeConstSpan", ("absl/types/span.h",)),
    (r"api::[A-Z]", ("partition/api.pb.h",)),
    (r"command::[A-Z]", ("partition/command.pb.h",)),
    (r"peer::[A-Z]", ("node/peers/peer.pb.h",)),
    (r"spdlog::", ("spdlog/spdlog.h",)),
    (r"simdjson::", ("simdjson.h",)),
    (r"CLI::", ("CLI/CLI.hpp",)),
]]
# The includes of generated headers.
GENERATED = {"partition/command.pb.h": ("partition/api.pb.h",),
             "client/tools/backup/manifest.pb.h": ("partition/api.pb.h",),
             "client/tools/backup/archive/archive.pb.h": ("partition/api.pb.h",),
             "node/peers/peer.pb.h": ("partition/api.pb.h", "partition/command.pb.h"),
             "fastpath/client.h": ("client/client.h", "client/pages.h", "client/task.h"),
             "fastpath/repository.h": ("client/pages.h", "client/hybrid/repository/repository.h"),
             "transaction_example.h": ("fastpath/client.h",),
             "subscription_example.h": ("client/streams/subscription.h",),
             "single_table_example.h": ("fastpath/client.h",)}

# (reason, pattern in code without comments and strings, rooms where it is banned)
_LOGIC = ("raft", "pure", "partition", "node", "node/gateway", "client/internal", "client/common/partiql", "client/common/rollout")
BANNED = [
    ("a clock: time is an argument or the Clock port",
     re.compile(r"\b(system_clock|steady_clock|high_resolution_clock|clock_gettime|gettimeofday)\b"
                r"|\b(?:std::)?time\s*\(\s*(?:NULL|nullptr|0)\s*\)|\babsl::(?:Now|GetCurrentTime)"),
     _LOGIC + ("storage",)),
    ("randomness that is not injected",
     re.compile(r"\brandom_device\b|(?<![\w.>:])(?:std::)?s?rand\s*\(|\babsl::BitGen\b"
                r"|\bgetrandom\s*\("), _LOGIC + ("storage",)),
    ("a thread or lock: logic runs on its owner's executor",
     re.compile(r"\bstd::(thread|jthread|mutex|shared_mutex|recursive_mutex|condition_variable"
                r"|future|promise|async|this_thread)\b|\babsl::Mutex\b|\bpthread_\w+"), _LOGIC),
    ("a raw thread or sleep: use Worker and SleepFor of client/hybrid/workers",
     re.compile(r"\bstd::(thread|jthread|async)\b|\bpthread_create\b|\babsl::SleepFor\b"
                r"|\b(sleep_for|sleep_until|sleep|usleep|nanosleep)\s*\("),
     ("client/hybrid", "client/hybrid/daemon", "client/hybrid/repository", "client/hybrid/example")),
    ("a coroutine: logic is written with callbacks",
     re.compile(r"\bco_(await|return|yield)\b"), _LOGIC),
    ("a file or the environment: those are behind ports",
     re.compile(r"\b(?:std::)?(?:i|o)?fstream\b|\bfopen\s*\(|\bgetenv\s*\(|\bstd::filesystem\b"),
     ("raft", "pure", "partition", "client/internal")),
    ("NDEBUG: broken invariants must stop a release too", re.compile(r"\bNDEBUG\b"),
     _LOGIC + ("storage", "node/io", "client", "client/primitives", "client/streams", "client/common/formats", "client/tools/cli",
               "client/internal/io")),
    ("deprecated in Debian 13: use BytesOfHex of partition/model/hex.h", re.compile(r"\bHexStringToBytes\b"), tuple(ROOMS)),
]

# main.cc connects the logic with clocks and threads. The pacer and the reclaimer run on threads that
# the simulation does not have. hex.h wraps the deprecated function.
BANNED_EXCEPT = {"node/main.cc", "storage/pacer.h", "storage/rocks_reclaim.h", "storage/rocks_reclaim.cc", "partition/model/hex.h"}
