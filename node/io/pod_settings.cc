#include "node/io/pod_settings.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/internal/core.h"
#include "client/internal/io/variables.h"
#include "node/environment/identity.h"
#include "node/io/backup_storage.h"
#include "node/io/clock.h"
#include "node/io/region_access.h"
#include "node/regions/client_ports.h"
#include "partition/auth/credentials.h"
#include "storage/read_only.h"

namespace fastpath::node {
namespace {

constexpr Micros kRegionCheckTimeout_us = 10'000'000;

std::string PodVariable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::Status ReadPodSwitch(const char* name, bool& on) {
  const std::string value = PodVariable(name);
  on = value == "1";
  if (on || value == "0" || std::getenv(name) == nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(name, " must be 1 or 0"));
}

// Empty: the store is new, or comes from `fastpathd recover`.
absl::StatusOr<std::string> RecordedPeerAddress(const std::string& data) {
  if (access((data + "/engine/CURRENT").c_str(), F_OK) != 0) return "";
  const auto engine = storage::OpenReadOnlyEngine(data + "/engine");
  if (!engine.ok()) return engine.status();
  absl::Status status;
  Identity identity;
  LoadIdentity(engine->get(), [&](const absl::StatusOr<std::optional<Identity>>& found) {
    status = found.status();
    if (found.ok()) identity = found->value_or(Identity());
  });
  api::Map map;
  (*engine)->Get(MapKey(), [&](const absl::StatusOr<std::optional<std::string>>& row) {
    status.Update(row.status());
    if (row.ok() && !map.ParseFromString(row->value_or(""))) {
      status.Update(absl::DataLossError("the store's map does not parse"));
    }
  });
  if (!status.ok()) return status;
  const auto own = std::ranges::find(map.nodes(), identity.node, &api::Node::id);
  return own == map.nodes().end() ? "" : own->peer_address();
}

bool AllowsMove(const PodSettings& settings, const std::string& from, const std::string& to) {
  const size_t star = settings.moved_to.find('*');
  std::string text;
  if (star != std::string::npos && to.size() >= settings.moved_to.size()) {
    text = to.substr(star, to.size() - settings.moved_to.size() + 1);
  }
  return absl::StrReplaceAll(settings.moved_from, {{"*", text}}) == from &&
         absl::StrReplaceAll(settings.moved_to, {{"*", text}}) == to;
}

// Splits "db-2.db:7401" into "db-*.db:7401" and "2". Other addresses stay whole.
std::pair<std::string, std::string> WithoutOrdinal(const std::string& address) {
  const size_t end = std::min(address.find_first_of(".:"), address.size());
  const size_t dash = address.rfind('-', end);
  if (dash == std::string::npos) return {address, ""};
  return {absl::StrCat(address.substr(0, dash), "-*", address.substr(end)),
          address.substr(dash + 1, end - dash - 1)};
}

// The value that admits this move, and the same move of the StatefulSet's other pods.
std::string MoveInWords(const std::string& from, const std::string& to) {
  const auto [old_form, old_ordinal] = WithoutOrdinal(from);
  const auto [new_form, new_ordinal] = WithoutOrdinal(to);
  if (old_ordinal.empty() || old_ordinal != new_ordinal) return absl::StrCat(from, "=", to);
  return absl::StrCat(old_form, "=", new_form);
}

absl::Status CheckBackupBucket(const Config& config) {
  if (!client::backup::IsS3Name(config.gateway.backup_folder)) return absl::OkStatus();
  const auto storage = OpenBackupStorage(config);
  if (!storage.ok()) return storage.status();
  const absl::Status listed =
      storage->below_encryption->List(storage->folder.name(), client::backup::kLockName).status();
  if (listed.ok() || absl::IsNotFound(listed)) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("backup.folder: ", listed.message()));
}

api::Reply AskRegionForItsName(const RegionOptions& region, const std::string& name) {
  const RegionPeer& peer = region.peers.at(name);
  AsioExecutor loop;
  SystemClock system_clock;
  SystemRandom system_random;
  ClientClock clock(&system_clock);
  ClientRandom random(&system_random);
  ClientExecutor executor(&loop);
  TcpRegionAccess access(&region, &loop);
  const auto dialer = access.NewDialer(name);
  client::Options options;
  options.endpoints = peer.endpoints;
  client::internal::Core core(options, {&clock, &random, &executor, dialer.get()});
  api::Reply reply;
  loop.Post([&] {
    if (auto key = auth::ParseCredentials(peer.access_key); key.ok())
      core.SignInAs(*std::move(key));
    api::Request request;
    request.mutable_status()->set_region_only(true);
    core.Call(std::move(request), client::internal::Target::Any(), kRegionCheckTimeout_us,
              [&](client::internal::Answer&& answer) {
                reply = std::move(answer.reply);
                loop.Stop();
              });
  });
  loop.Run();
  return reply;
}

// Regions are set up one after the other, so the peer may have no name yet.
absl::Status CheckRegionLogin(const RegionOptions& region, const std::string& name) {
  const api::Reply reply = AskRegionForItsName(region, name);
  const std::string& told = reply.status().region();
  if (reply.code() == api::OK && (told.empty() || told == name)) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("region.peers.", name, ": ",
                   reply.code() == api::OK ? "this is the region " + told : reply.message()));
}

}  // namespace

void UnsetEmptyClientVariables() { client::internal::UnsetEmptyVariables(); }

absl::StatusOr<PodSettings> ReadPodSettings() {
  PodSettings settings;
  absl::Status status = ReadPodSwitch("FASTPATH_READY_WITH_DATA", settings.ready_with_data);
  status.Update(ReadPodSwitch("FASTPATH_PIN_ADDRESS", settings.pin_address));
  status.Update(ReadPodSwitch("FASTPATH_CHECK_REMOTES", settings.check_remotes));
  if (!status.ok()) return status;
  const std::string move = PodVariable("FASTPATH_MOVED_FROM");
  if (move.empty()) return settings;
  const std::vector<std::string> sides = absl::StrSplit(move, '=');
  const auto stars = [](const std::string& side) { return std::ranges::count(side, '*'); };
  if (sides.size() != 2 || sides[0].empty() || sides[1].empty() || stars(sides[0]) > 1 ||
      stars(sides[0]) != stars(sides[1])) {
    return absl::InvalidArgumentError(
        "FASTPATH_MOVED_FROM must be the old and the new peer address, as in "
        "db-*.db.old.svc:7401=db-*.db.new.svc:7401, where * stands for the same text in both");
  }
  settings.moved_from = sides[0];
  settings.moved_to = sides[1];
  return settings;
}

absl::Status CheckPinnedAddress(const PodSettings& settings, const Config& config) {
  if (!settings.pin_address) return absl::OkStatus();
  const absl::StatusOr<std::string> recorded = RecordedPeerAddress(config.data);
  if (!recorded.ok()) return recorded.status();
  const NodeOptions& node = config.node;
  const std::string& own = node.peer_advertise.empty() ? node.peer_listen : node.peer_advertise;
  if (recorded->empty() || *recorded == own || AllowsMove(settings, *recorded, own)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "this data folder belongs to the node at ", *recorded, ", and this node is at ", own,
      ". If it is a copy, make it a cluster of its own with `fastpathd recover`. If the node has "
      "moved and will never run at the old address again, set FASTPATH_MOVED_FROM=",
      MoveInWords(*recorded, own)));
}

absl::Status CheckRemotes(Config config) {
  config.s3.attempts = 2;
  absl::Status status = CheckBackupBucket(config);
  for (const auto& [name, peer] : config.node.region.peers) {
    if (status.ok()) status = CheckRegionLogin(config.node.region, name);
  }
  return status;
}

}  // namespace fastpath::node
