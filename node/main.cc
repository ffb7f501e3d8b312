// The fastpathd process: runs a Node on the real clock, network and disk, and handles signals.
// `fastpathd check`, `fastpathd debug` and `fastpathd recover` run no node (debug/, recover/).
// `fastpathd dev` runs one that has no peers and accepts any key (dev/).
//
// Exit codes: 0 after a clean shutdown or the node's removal, 1 if the node could not go on, 2 for
// a wrong command line or configuration, 130 at a second signal.
#include <fcntl.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/common/process/log_queue.h"
#include "client/common/process/watchdog.h"
#include "node/config/config.h"
#include "node/config/loopback.h"
#include "node/config/next_start.h"
#include "node/debug/debug.h"
#include "node/debug/held_layout.h"
#include "node/dev/command.h"
#include "node/dev/folder.h"
#include "node/dev/guards.h"
#include "node/gateway/console/console.h"
#include "node/gateway/gateway.h"
#include "node/io/admin.h"
#include "node/io/archivers.h"
#include "node/io/backup_storage.h"
#include "node/io/backup_threads.h"
#include "node/io/bug_report.h"
#include "node/io/clock.h"
#include "node/io/crash_file.h"
#include "node/io/executor.h"
#include "node/io/gateway_server.h"
#include "node/io/http.h"
#include "node/io/keyless_gateway.h"
#include "node/io/last_run.h"
#include "node/io/machine.h"
#include "node/io/network.h"
#include "node/io/node_tls.h"
#include "node/io/open_ports.h"
#include "node/io/operation_counters.h"
#include "node/io/pod_settings.h"
#include "node/io/region_access.h"
#include "node/io/resources.h"
#include "node/io/restart.h"
#include "node/io/resumer.h"
#include "node/io/shared_core_state.h"
#include "node/io/shared_settings.h"
#include "node/io/shortcut.h"
#include "node/io/signals.h"
#include "node/io/version_hold.h"
#include "node/node.h"
#include "node/recover/recover.h"
#include "partition/protocol/build_version.h"
#include "partition/protocol/frame.h"
#include "storage/disk.h"
#include "storage/engine.h"
#include "storage/posix_files.h"
#include "storage/volume.h"

namespace fastpath::node {
namespace {

// Extra connections that are accepted only to tell their clients that the limit is reached.
constexpr size_t kToBeRefused = 16;

// A file in the data folder, for people and scripts.
constexpr char kRemovedFile[] = "/REMOVED";
constexpr char kRemovedText[] =
    "this node was removed from its cluster; to join again, start it with an empty data folder";
constexpr int kRunAgain = -1;  // Instead of an exit code.
constexpr size_t kAwaitingCheckLimit = 64;
constexpr Micros kTlsWatch_us = 1'000'000;
constexpr Micros kLastRunEvery_us = 86'400'000'000;
constexpr Micros kArchiveSaving_us = 5'000'000;  // One save takes less.
constexpr Micros kArchiveWatch_us = 1'000'000;
constexpr Micros kOtherNodesWatch_us = 1'000'000;
constexpr Micros kOwnAddressLook_us = 5'000;
constexpr std::chrono::seconds kShutdownLimit(35);  // The unit waits for 40 s.
constexpr std::chrono::seconds kThreadsLimit(5);    // For other threads, after the node's flush.

// The store holds items and the secrets of access keys, so only the owner may read new files. A
// mask that already keeps others out stays: the packaged service lets its group read.
void KeepFilesPrivate() {
  const mode_t given = umask(S_IRWXG | S_IRWXO);
  if ((given & S_IRWXO) == S_IRWXO) umask(given);
}

// Earlier versions left a store open to everybody, unless they had created the data folder.
void CloseToOthers(const std::string& data) {
  for (const char* part : {"/engine", "/log"}) {
    std::error_code absent;
    std::filesystem::permissions(data + part, std::filesystem::perms::others_all,
                                 std::filesystem::perm_options::remove, absent);
  }
}

// Locks the data folder until the process ends, so that no two processes share it.
absl::Status LockData(const std::string& data) {
  const absl::StatusOr<bool> created = storage::CreateDurableDirectories(data);
  if (!created.ok()) {
    return absl::UnavailableError(absl::StrCat("cannot ", created.status().message()));
  }
  if (*created) chmod(data.c_str(), 0700);  // The folder will hold the secrets of access keys.
  const std::string path = data + "/LOCK";
  const int file = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (file < 0) {
    return absl::UnavailableError(absl::StrCat("cannot open ", path, ": ", std::strerror(errno)));
  }
  if (flock(file, LOCK_EX | LOCK_NB) == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(data, " is in use by another fastpathd"));
}

// DynamoDB's API behind the gateway's server.
class DynamoDb final : public HttpService {
 public:
  DynamoDb(gateway::GatewayOptions options, client::internal::Ports ports, ShortcutNetwork& own)
      : dialer_(own.NewDialer(ports, options.endpoints.front())),
        gateway_(std::move(options), {ports.clock, ports.random, ports.executor, dialer_.get()}) {}
  void Serve(const gateway::HttpRequest& request, Done done) override {
    gateway_.Serve(request, std::move(done));
  }
  std::optional<gateway::HttpResponse> ServeBundle(const gateway::HttpRequest& request,
                                                   const gateway::Bundle& calls,
                                                   gateway::BundledCallDone done) override {
    return gateway_.ServeBundle(request, calls, std::move(done));
  }
  void Stop() override { gateway_.Stop(); }

 private:
  const std::unique_ptr<client::internal::Dialer> dialer_;
  gateway::Gateway gateway_;
};

// Owns all parts of the process. Each part is declared after the parts that it uses.
class Process {
 public:
  Process(Config config, std::vector<std::string> arguments, bool ready_with_data)
      : config_(std::move(config)),
        arguments_(std::move(arguments)),
        ready_with_data_(ready_with_data) {}
  // For `fastpathd dev`. Requires that signals are held.
  Process(Config config, const dev::Trial* trial) : config_(std::move(config)), trial_(trial) {}

  int Run() {
    if (access((config_.data + kRemovedFile).c_str(), F_OK) == 0) {
      spdlog::critical("cannot_start reason=\"{}\"", kRemovedText);
      return 2;
    }
    absl::Status files = tls_.Check();
    files.Update(CheckRegionFiles(config_.node.region));
    if (trial_ == nullptr) files.Update(dev::CheckUnmarked(config_.data));
    if (KeepsOlderProgram()) files.Update(CheckLayoutForHold(config_.data));
    files.Update(held_version_.status());
    const int64_t started_us = clock_.Wall();
    if (trial_ == nullptr) files.Update(CheckLastRun(config_.data, started_us / 1'000'000));
    if (trial_ == nullptr && config_.node.seeds.empty()) {
      files.Update(CheckPortsUnlessMember(config_));
    }
    if (!files.ok()) {
      spdlog::critical("cannot_start reason=\"{}\"", std::string(files.message()));
      return 2;
    }
    if (!backup_storage_.ok()) {
      spdlog::critical("cannot_start reason=\"{}\"",
                       std::string(backup_storage_.status().message()));
      return 2;
    }
    if (trial_ == nullptr) tls_.WarnOfPlainPorts();
    if (const absl::Status status = Open(); !status.ok()) {
      spdlog::critical("cannot_start reason=\"{}\"", std::string(status.message()));
      crashes_.MarkCleanEnd();
      return 1;
    }
    Signals signals(&executor_, [this](int signal) { OnSignal(signal); });
    process::LimitShutdown(kShutdownLimit);
    if (trial_ != nullptr) HoldSignals(false);
    executor_.Post([this, started_us] {
      if (trial_ == nullptr) KeepLastRun(started_us);
      WatchTls();
      node_->Start();
    });
    executor_.Run();
    Close();
    return exit_code_;
  }

 private:
  void Close() {
    // A trial's temporary folder is still to be removed.
    if (trial_ != nullptr) HoldSignals(true);
    LimitEnd(trial_ != nullptr ? kShutdownLimit : kThreadsLimit, exit_code_);
    if (exit_code_ != 1 || archivers_ == nullptr) crashes_.MarkCleanEnd();  // Or it never served.
    gateway_.reset();
    resumer_.reset();
    archivers_.reset();
    http_.reset();
    crashes_.SetIdentity(nullptr);
    node_.reset();
  }

  void LimitEnd(std::chrono::seconds limit, int exit_code) const {
    process::EndWithin(limit, [exit_code, arguments = arguments_] {
      exit_code == kRunAgain ? RunProgramAgain(arguments) : std::_Exit(exit_code);
    });
  }

  // Whether HOLD_VERSION keeps the way back to a program that reads the old index layout.
  bool KeepsOlderProgram() const {
    if (!held_version_.ok()) return true;
    return *held_version_ != 0 &&
           std::max(*held_version_, VersionOfStore(config_.data).value_or(0)) <
               partition::kOneLayoutVersion;
  }

  // Peers refuse a node that claims a lower version than its groups have.
  absl::Status HoldVersion() {
    if (*held_version_ == 0) return absl::OkStatus();
    const absl::StatusOr<uint32_t> stored = VersionOfStore(config_.data);
    if (!stored.ok()) return stored.status();
    config_.node.held_version = *held_version_;
    uint32_t& version = config_.node.command_version;
    version = std::min(version, std::max(*held_version_, *stored));
    spdlog::info("version_held asked={} version={}", *held_version_, version);
    return absl::OkStatus();
  }

  absl::Status Open() {
    if (absl::Status status = LockData(config_.data); !status.ok()) return status;
    CloseToOthers(config_.data);
    crashes_.Open(config_.data, /*counts_unclean_ends=*/trial_ == nullptr);
    config_.node.suspects = SuspectsIn({config_.data});
    if (absl::Status status = HoldVersion(); !status.ok()) return status;
    // The handlers of connections to other regions are the client library's, and take no lock.
    if (config_.node.region.peers.empty()) executor_.AllowBorrowing();
    // An idle group's time entries let its archives advance.
    config_.node.journal_time_every =
        std::min(config_.node.journal_time_every, config_.gateway.archive_interval_us);
    config_.node.archive_start_wait =
        config_.gateway.archive_interval_us + config_.node.journal_time_every + kArchiveSaving_us;
    auto disk = storage::OpenPosixDisk(config_.data + "/log", &executor_);
    if (!disk.ok()) return disk.status();
    disk_ = *std::move(disk);
    auto engine = OpenEngine();
    if (!engine.ok()) return engine.status();
    engine_ = *std::move(engine);
    volume_ = storage::OpenPosixVolume(config_.data, config_.data + "/engine", &executor_);
    if (absl::Status status = OpenHttp(); !status.ok()) return status;
    if (trial_ == nullptr) {
      if (absl::Status status = OpenGateway(); !status.ok()) return status;
    }
    Network* peers = trial_ == nullptr ? static_cast<Network*>(&peers_) : &no_peers_;
    node_ = std::make_unique<Node>(
        config_.node,
        Ports{&clock_, &random_, &executor_, &shortcut_, peers, disk_.get(), engine_.get(),
              &secrets_, volume_.get(), &regions_,
              [this] { return ThreadProcessorTime() + executor_.borrowed_us(); }},
        NodeCallbacks());
    if (ready_with_data_) node_->BeReadyOnlyWithData();
    crashes_.SetIdentity(&node_->identity());
    return absl::OkStatus();
  }

  Node::Callbacks NodeCallbacks() {
    Node::Callbacks callbacks;
    callbacks.ready = [this] { trial_ == nullptr ? Ready() : TrialReady(); };
    callbacks.failed = [this](const absl::Status&) {
      if (exit_code_ != 2) exit_code_ = 1;
      executor_.Stop();
    };
    callbacks.removed = [this] { Removed(); };
    callbacks.hold = [this](uint32_t version) {
      held_version_ = version;
      return WriteHeldVersion(config_.data, version);
    };
    callbacks.keys = [this](std::shared_ptr<const auth::Keys> keys) {
      const std::lock_guard lock(keys_mutex_);
      keys_ = std::move(keys);
    };
    callbacks.stopped = [this](const std::string& why) {
      if (gateway_ != nullptr) gateway_->Refuse(why);
    };
    callbacks.describe_process = [this](bool for_report) {
      api::ProcessStatus status = Describe(for_report);
      if (for_report) AddToBugReport(config_, RenderMetrics(*node_, View()), status);
      return status;
    };
    if (trial_ != nullptr) return callbacks;  // A restart would change its ports and its folder.
    callbacks.may_create = [this] {
      absl::Status status = CheckPortsOfNewCluster(config_);
      if (!status.ok()) exit_code_ = 2;
      return status;
    };
    callbacks.restart = [this] { Restart(); };
    callbacks.check_restart = std::bind_front(&Process::CheckRestart, this);
    return callbacks;
  }

  absl::Status OpenHttp() {
    http_ = std::make_unique<HttpServer>(&executor_, std::bind_front(&Process::ServeAdmin, this),
                                         tls_.ForHttp("http"));
    const auto http =
        trial_ == nullptr ? http_->Listen(config_.http_listen) : http_->Bind(config_.http_listen);
    if (!http.ok()) return http.status();
    http_address_ = *http;
    http_->SetConsole(std::bind_front(&Process::ServeConsole, this));
    if (config_.node.http_advertise.empty()) config_.node.http_advertise = *http;
    http_->CheckHosts({config_.http_listen, config_.node.http_advertise});
    if (trial_ != nullptr) http_->SetGuard(trial_->ConsoleGuard());
    return absl::OkStatus();
  }

  HttpAnswer ServeAdmin(const std::string& path) {
    const auto held = executor_.Hold();
    return AnswerAdmin(*node_, path, View());
  }

  ProcessView View() const {
    ProcessView view{.engine = &config_.engine, .background = backup_storage_->memory.get()};
    if (archivers_ != nullptr) view.archives = &archivers_->report();
    if (gateway_ != nullptr) view.server = &gateway_->counters();
    if (gateway_ != nullptr) view.operations = &operations_;
    view.status = Describe(/*with_records=*/false);
    return view;
  }

  api::ProcessStatus Describe(bool with_records) const {
    api::ProcessStatus status;
    status.set_build_id(process::BuildId());
    status.set_dropped_log_lines(process::DroppedLogLines());
    status.set_log_blocked(process::LogIsBlocked());
    status.set_program_version(partition::kCommandVersion);
    status.set_held_version(*held_version_);
    crashes_.Describe(with_records, status);
    return status;
  }

  absl::Status OpenGateway() {
    const GatewayConfig& config = config_.gateway;
    if (config.listen.empty()) return absl::OkStatus();
    GatewayServerOptions options;
    options.tls = tls_.ForHttp("gateway");
    options.cross_origin = !config.insecure_no_auth;
    if (config.insecure_no_auth && trial_ == nullptr) options.own_addresses = {config.listen};
    if (trial_ != nullptr) trial_->Adjust(options);
    options.threads = config.threads.value_or(1);
    options.connections = config.connections;
    options.held_bytes = config.held_bytes;
    options.request = config.request_us;
    options.idle = config.idle_us;
    options.health = [this](std::function<void(bool)> answer) {
      executor_.Post([this, answer = std::move(answer)] { answer(node_->healthy()); });
    };
    options.region_health = [this](std::function<void(std::string)> answer) {
      executor_.Post([this, answer = std::move(answer)] { answer(node_->region_problem()); });
    };
    options.readiness = [this](std::function<void(std::string)> answer) {
      executor_.Post([this, answer = std::move(answer)] { answer(node_->WhyUnready()); });
    };
    gateway_ = std::make_unique<GatewayServer>(std::move(options));
    if (trial_ != nullptr) ServeGateway();  // Scripts take its open port as a sign that it serves.
    const auto address = gateway_->Listen(config.listen);
    if (!address.ok() && trial_ != nullptr) {
      return absl::UnavailableError(
          absl::StrCat(address.status().message(),
                       "; name another port with --port, or a free one with --port 0"));
    }
    if (!address.ok()) return address.status();
    gateway_address_ = *address;
    if (config.insecure_no_auth && trial_ == nullptr) {
      spdlog::warn(
          "gateway_is_open address={} reason=\"--insecure-no-auth: everybody on this "
          "machine may read and write everything\"",
          gateway_address_);
    }
    return absl::OkStatus();
  }

  std::shared_ptr<const auth::Keys> ClusterKeys() {
    const std::lock_guard lock(keys_mutex_);
    return keys_;
  }

  void StartArchivers() {
    client::Options access{.endpoints = {node_->client_address()}, .tls = tls_.DiallingFiles()};
    access.cluster_id = Hex(node_->identity().cluster_id);
    access.key_source = [this] {
      const auto keys = ClusterKeys();
      const auto key = keys != nullptr ? keys->NodeKey() : std::nullopt;
      return key ? auth::LineOf(*key) : "";
    };
    resumer_ = std::make_unique<Resumer>(*backup_storage_, access);
    archivers_ = std::make_unique<Archivers>(Archivers::Options{*backup_storage_, std::move(access),
                                                                config_.gateway.archive_interval_us,
                                                                config_.node.archive_start_wait});
    WatchArchives();
  }

  void WatchArchives() {
    if (stopping_) return;
    archivers_->Follow(*node_, clock_);
    resumer_->Follow(*node_);
    std::vector<std::string> warnings = archivers_->report().warnings;
    WarnOfBackupJobs(*node_, clock_, warnings);
    node_->SetArchiveNews(std::move(warnings), archivers_->report().troubles);
    executor_.At(clock_.Monotonic() + kArchiveWatch_us, [this] { WatchArchives(); });
  }

  void ServeGateway() {
    if (gateway_ == nullptr) return;
    gateway::GatewayOptions options{.endpoints = {node_->client_address()}, .keys = std::nullopt};
    options.cluster_id = Hex(node_->identity().cluster_id);
    options.tls = tls_.DiallingFiles();
    options.async_indexes = config_.gateway.async_indexes;
    options.storage_encrypted = config_.node.storage_encrypted;
    options.ttl_grace_s = config_.gateway.ttl_grace_s;
    if (trial_ != nullptr) options.leniency = trial_->leniency();
    options.zone = config_.node.zone;
    options.region = config_.node.region.name;
    if (!config_.gateway.insecure_no_auth) options.keys.emplace(config_.gateway.access_keys);
    options.cluster_keys = [this] { return ClusterKeys(); };
    options.boot = node_->transport().boot();
    options.own_node = node_->identity().node;
    options.repeated_ids = [this] { return repeated_ids_.load(); };
    options.repeated_id = [this](const std::string& key) {
      spdlog::info("repeated_invocation_id key=\"{}\"", absl::CHexEscape(key));
      executor_.Post([this] { node_->CountRepeatedId(); });
    };
    if (trial_ == nullptr) node_->health().AwaitGateway();
    options.probed = [this](const std::map<uint32_t, Micros>& silent_us) {
      executor_.Post([this, silent_us] { node_->health().Probed(silent_us); });
    };
    if (const size_t threads = config_.gateway.threads.value_or(1); threads > 1) {
      options.shared = std::make_shared<SharedCoreState>(threads);
    }
    gateway_->Serve([this, options, backup_threads = BackupThreadsOfNode(*backup_storage_)](
                        client::internal::Ports ports, gateway::Slicer* slicer) {
      gateway::GatewayOptions own = options;
      own.backup_workers = backup_threads(ports.executor);
      own.slicer = slicer;
      return Counted(std::make_unique<DynamoDb>(std::move(own), ports, shortcut_), &operations_);
    });
  }

  void ServeConsole(gateway::HttpRequest request, HttpService::Done done) {
    using gateway::console::Api;
    Api api = config_.gateway.insecure_no_auth ? Api::kOpen : Api::kSigned;
    const bool exposed = api == Api::kOpen && trial_ == nullptr && !IsLoopback(http_address_);
    if (gateway_ == nullptr || exposed) api = Api::kOff;
    auto own = gateway::console::OwnAnswer(request, api, clock_.Wall());
    own ? done(*std::move(own)) : gateway_->Pass(std::move(request), std::move(done));
  }

  // Waits while the disk is full: if the process ended, it would only be started again.
  absl::StatusOr<std::unique_ptr<storage::Engine>> OpenEngine() {
    for (bool said = false;; said = true) {
      auto engine = storage::OpenRocksEngine(config_.data + "/engine", config_.engine, &executor_);
      if (!absl::IsResourceExhausted(engine.status()) || trial_ != nullptr) return engine;
      if (!said) {
        spdlog::error("waits_for_space reason=\"the disk is full: {}\"",
                      std::string(engine.status().message()));
        storage::RemoveBallast(config_.data, config_.data + "/engine");
      }
      std::this_thread::sleep_for(std::chrono::seconds(1));
    }
  }

  // Some settings matter only while the cluster requires no keys, so it waits until that is known.
  void ShareSettings() {
    const auto keys = ClusterKeys();
    if (keys == nullptr) return;
    const Replica* meta = node_->shard().Find(raft::kMetaGroup);
    const bool grows =
        meta != nullptr && meta->machine() != nullptr && meta->machine()->placement().grows;
    const KeysInUse now{backup_storage_->master_keys, tls_.in_use(), keys->required(), grows};
    if (std::exchange(shared_, now) != now)
      node_->SetSharedSettings(SharedSettingsOf(config_, now));
  }

  // Tells the threads of the gateway and of the jobs what they must know of the other nodes.
  void WatchOtherNodes() {
    using gateway::RepeatedIds;
    const std::string& chosen = config_.gateway.repeated_ids;
    // The resend of a call that an older gateway has served would look like a new call.
    const bool answers = chosen == "answer" || node_->transport().HeardDrawerOfNonces();
    repeated_ids_ = chosen == "run" ? RepeatedIds::kRun
                    : answers       ? RepeatedIds::kAnswer
                                    : RepeatedIds::kRunIfSignedAnew;
    backup_storage_->note_other_keys(std::ranges::any_of(
        node_->settings().differences(),
        [](const auto& difference) { return difference.key() == "backup.master_keys_file"; }));
    executor_.At(clock_.Monotonic() + kOtherNodesWatch_us, [this] { WatchOtherNodes(); });
  }

  // It counts the days itself, so that a jump of the wall clock does not reach the file.
  void KeepLastRun(int64_t now_us) {
    NoteLastRun(config_.data, now_us / 1'000'000);
    executor_.At(clock_.Monotonic() + kLastRunEvery_us,
                 [this, now_us] { KeepLastRun(now_us + kLastRunEvery_us); });
  }

  void WatchTls() {
    tls_.Inform(*node_);
    ShareSettings();
    executor_.At(clock_.Monotonic() + kTlsWatch_us, [this] { WatchTls(); });
  }

  void Ready() {
    tls_.WarnOfMissingKeys(*node_);
    WarnOfKeylessGateway(config_, *node_, *ClusterKeys());
    ShareSettings();
    WatchOtherNodes();
    ServeGateway();
    StartArchivers();
    std::fprintf(
        stderr, "fastpathd ready node=%u cluster=%s client=%s peer=%s http=%s gateway=%s data=%s\n",
        node_->identity().node, Hex(node_->identity().cluster_id).c_str(),
        node_->client_address().c_str(), node_->peer_address().c_str(), http_address_.c_str(),
        gateway_ == nullptr ? "none" : gateway_address_.c_str(), config_.data.c_str());
  }

  // Clients dial the address in the map, which may still have the port of the last run.
  void TrialReady() {
    if (stopping_) return;
    const api::Node* row = node_->directory().FindNode(node_->identity().node);
    if (row == nullptr || row->client_address() != node_->client_address()) {
      executor_.At(clock_.Monotonic() + kOwnAddressLook_us, [this] { TrialReady(); });
      return;
    }
    if (ClusterKeys()->required()) {
      spdlog::warn(
          "keys_required reason=\"`fastpath key require` was run on this folder, so only its own "
          "keys are accepted\"");
    }
    ShareSettings();
    WatchOtherNodes();
    if (const absl::Status status = OpenGateway(); !status.ok()) {
      spdlog::critical("cannot_start reason=\"{}\"", std::string(status.message()));
      gateway_.reset();
      exit_code_ = 1;
      return Stop();
    }
    StartArchivers();
    http_->Accept();
    trial_->Announce({gateway_address_, http_address_, node_->client_address()});
  }

  void Removed() {
    if (stopping_) return;
    spdlog::warn("node_removed reason=\"{}\"", kRemovedText);
    std::ofstream(config_.data + kRemovedFile) << kRemovedText << '\n';
    Stop();
  }

  // The check blocks, so it has a thread. Requests that arrive meanwhile share its result.
  void CheckRestart(std::function<void(absl::Status)> done) {
    if (awaiting_check_.size() == kAwaitingCheckLimit) {
      return done(absl::ResourceExhaustedError("too many requests wait for its check"));
    }
    awaiting_check_.push_back(std::move(done));
    if (awaiting_check_.size() > 1) return;
    checker_ = std::jthread([this, version = node_->shard().RequiredVersion(0)] {
      executor_.Post([this, status = CheckNextStart(arguments_, config_, version)] {
        if (!status.ok())
          spdlog::error("cannot_restart reason=\"{}\"", std::string(status.message()));
        for (const auto& waiting : std::exchange(awaiting_check_, {})) waiting(status);
      });
    });
  }

  void Restart() {
    if (stopping_) return;
    spdlog::warn("restarting");
    exit_code_ = kRunAgain;
    Stop();
  }

  void OnSignal(int signal) {
    const auto held = executor_.Hold();
    // Tools such as npm pass a Ctrl-C on, so it comes twice. A temporary folder must still go.
    if (stopping_ && trial_ != nullptr) return;
    if (stopping_) std::_Exit(130);
    spdlog::info("shutting_down signal={}", signal);
    Stop();
  }

  void Stop() {
    stopping_ = true;
    LimitEnd(kShutdownLimit, exit_code_ == kRunAgain ? kRunAgain : 1);
    const auto shut_down = [this] { node_->Shutdown([this] { executor_.Stop(); }); };
    if (gateway_ == nullptr) return shut_down();
    node_->AnnounceStop();
    // The gateway stops first, because it sends its requests to this node.
    gateway_->Shutdown([this, shut_down] { executor_.Post(shut_down); });
  }

  Config config_;
  const std::vector<std::string> arguments_;
  const bool ready_with_data_ = false;
  const dev::Trial* const trial_ = nullptr;  // Null, except in `fastpathd dev`.
  CrashFile crashes_;
  absl::StatusOr<uint32_t> held_version_ = ReadHeldVersion(config_.data);
  NodeTls tls_{config_};
  const absl::StatusOr<client::backup::Storage> backup_storage_ = OpenBackupStorage(config_);
  SystemClock clock_;
  SystemRandom random_;
  SecretRandom secrets_;
  std::mutex keys_mutex_;
  std::shared_ptr<const auth::Keys>
      keys_;  // The node sets them, and the gateway's threads read them.
  AsioExecutor executor_;
  TcpNetwork clients_{&executor_,
                      {.preface = std::string(kClientPreface),
                       .frame_limit_bytes = kClientFrameLimitBytes,
                       .connection_limit = config_.node.limits.connections + kToBeRefused,
                       .unsent_limit_bytes = config_.node.limits.reply_bytes,
                       .partial_limit_bytes = config_.node.limits.partial_bytes,
                       .tls = tls_.ForClients(),
                       .advertised = config_.node.client_advertise}};
  ShortcutNetwork shortcut_{&executor_, &clients_};
  TcpNetwork peers_{&executor_,
                    {.preface = std::string(kPeerPreface),
                     .frame_limit_bytes = kPeerFrameLimitBytes,
                     .connection_limit = config_.node.limits.peer_connections,
                     .tls = tls_.ForPeers()}};
  dev::ClosedNetwork no_peers_{&executor_};
  TcpRegionAccess regions_{&config_.node.region, &executor_};
  std::unique_ptr<storage::Disk> disk_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<storage::Volume> volume_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<HttpServer> http_;
  std::string http_address_;
  OperationCounters operations_;
  std::atomic<gateway::RepeatedIds> repeated_ids_ = gateway::RepeatedIds::kAnswer;
  std::unique_ptr<GatewayServer> gateway_;
  std::string gateway_address_;
  std::unique_ptr<Archivers> archivers_;  // From the time at which the node is ready.
  std::unique_ptr<Resumer> resumer_;      // Likewise.
  int exit_code_ = 0;
  std::optional<KeysInUse> shared_;  // As of the last SetSharedSettings.
  bool stopping_ = false;
  std::vector<std::function<void(absl::Status)>> awaiting_check_;
  std::jthread checker_;
};

// `fastpathd check`, after the configuration was read without an error.
int CheckFiles(const Config& config) {
  absl::Status status = NodeTls(config).Check();
  status.Update(CheckRegionFiles(config.node.region));
  status.Update(OpenBackupStorage(config).status());
  status.Update(dev::CheckUnmarked(config.data));
  status.Update(ReadHeldVersion(config.data).status());
  if (config.node.seeds.empty() || config.node.bootstrap) {
    status.Update(CheckPortsUnlessMember(config));
  }
  const absl::StatusOr<PodSettings> pod = ReadPodSettings();
  status.Update(pod.status());
  const int failure = status.ok() ? 1 : 2;
  if (status.ok() && pod->check_remotes) status = CheckRemotes(config);
  if (!status.ok()) std::fprintf(stderr, "fastpathd: %s\n", std::string(status.message()).c_str());
  return status.ok() ? 0 : failure;
}

int PrintAndEnd(const CommandLine& line) {
  std::fputs(line.output.c_str(), *line.exit_code == 0 ? stdout : stderr);
  return *line.exit_code;
}

void StartLog(const std::string& level) {
  process::QueueLog(STDERR_FILENO);
  spdlog::set_default_logger(spdlog::stderr_logger_mt("fastpathd"));
  spdlog::set_pattern("%Y-%m-%dT%H:%M:%S.%e%z level=%l %v");
  spdlog::set_level(spdlog::level::from_str(level));
  spdlog::flush_on(spdlog::level::info);
}

Resources FitIntoMachine(Config& config) {
  Resources resources = TakeResources();
  resources.disk_bytes = storage::VolumeBytes(config.data + "/engine");
  FitInto(resources, config);
  return resources;
}

int RunDev(int argc, char** argv) {
  dev::DevCommandLine line = dev::ParseDevCommandLine(argc, argv);
  if (line.exit_code) return PrintAndEnd(line);
  StartLog(line.config.log_level);
  HoldSignals(true);  // An early one would leave the temporary folder behind.
  const absl::StatusOr<dev::Trial> trial = dev::Trial::Begin(line);
  if (!trial.ok()) {
    spdlog::critical("cannot_start reason=\"{}\"", std::string(trial.status().message()));
    return absl::IsInvalidArgument(trial.status()) ? 2 : 1;
  }
  FitIntoMachine(line.config);
  return Process(std::move(line.config), &*trial).Run();
}

}  // namespace
}  // namespace fastpath::node

int main(int argc, char** argv) {
  using namespace fastpath::node;
  KeepFilesPrivate();
  fastpath::process::RecordCrashes();
  if (argc > 1 && std::string_view(argv[1]) == "debug") return RunDebug(argc - 1, argv + 1);
  if (argc > 1 && std::string_view(argv[1]) == "recover") return RunRecover(argc - 1, argv + 1);
  std::signal(SIGPIPE, SIG_IGN);
  if (argc > 1 && std::string_view(argv[1]) == "dev") return RunDev(argc - 1, argv + 1);
  const bool check = argc > 1 && std::string_view(argv[1]) == "check";
  CommandLine line = check ? ParseCommandLine(argc - 1, argv + 1, fastpath::kBuildVersion)
                           : ParseCommandLine(argc, argv, fastpath::kBuildVersion);
  if (line.exit_code) return PrintAndEnd(line);
  if (check) return CheckFiles(line.config);
  UnsetEmptyClientVariables();
  StartLog(line.config.log_level);
  const Resources resources = FitIntoMachine(line.config);
  IdentifyMachine(MachineFiles(), line.config);
  std::fprintf(stderr, "fastpathd %s cores=%u gateway_threads=%zu\n",
               MemoryInWords(resources, line.config).c_str(), resources.cores,
               static_cast<size_t>(line.config.gateway.threads.value_or(1)));
  // Process 1 would ignore the signal while it opens its store, which may wait for space.
  if (getpid() == 1) std::signal(SIGTERM, [](int) { std::_Exit(0); });
  const absl::StatusOr<PodSettings> pod = ReadPodSettings();
  const absl::Status own = pod.ok() ? CheckPinnedAddress(*pod, line.config) : pod.status();
  if (!own.ok()) {
    spdlog::critical("cannot_start reason=\"{}\"", std::string(own.message()));
    return 2;
  }
  const std::vector<std::string> arguments(argv, argv + argc);
  const int exit_code = Process(std::move(line.config), arguments, pod->ready_with_data).Run();
  if (exit_code == kRunAgain) RunProgramAgain(arguments);
  return exit_code;
}
