#include "node/regions/peers.h"

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "client/internal/core.h"
#include "node/regions/client_ports.h"
#include "partition/auth/credentials.h"

namespace fastpath::node {
namespace {

constexpr Micros kPeerKeyLook_us = 1'000'000;
// Long enough to connect and sign in across the world. A peer that returns is noticed after it.
constexpr std::chrono::milliseconds kPeerTryTimeout{1500};
// Each link keeps a long poll open for each of its shards.
constexpr size_t kPeerCallsLimit = 1u << 17;

client::Options OptionsForPeer(const RegionPeer& peer) {
  client::Options options;
  options.endpoints = peer.endpoints;
  options.try_timeout = kPeerTryTimeout;
  options.max_in_flight = kPeerCallsLimit;
  return options;
}

client::Options OptionsForProbes(const RegionPeer& peer) {
  client::Options options;
  options.endpoints = peer.endpoints;
  options.try_timeout = kPeerTryTimeout;
  return options;
}

}  // namespace

struct RegionPeers::Client {
  Client(const Environment& env, const RegionPeer& peer,
         std::unique_ptr<client::internal::Dialer> made)
      : clock(env.clock),
        random(env.random),
        executor(env.executor),
        dialer(std::move(made)),
        core(OptionsForPeer(peer), {&clock, &random, &executor, dialer.get()}),
        probes(OptionsForProbes(peer), core.ports()) {
    core.FollowAnyCluster();
    core.WaitWhileBytesArrive();
    probes.FollowAnyCluster();
    SignIn(peer.access_key);
  }

  void SignIn(const std::string& line) {
    auto credentials = auth::ParseCredentials(line);
    if (!credentials.ok()) return;
    core.SignInAs(*credentials);
    probes.SignInAs(*std::move(credentials));
  }

  ClientClock clock;
  ClientRandom random;
  ClientExecutor executor;
  std::unique_ptr<client::internal::Dialer> dialer;
  client::internal::Core core;
  client::internal::Core probes;
};

RegionPeers::RegionPeers(const Environment& environment, Network* network, RegionAccess* access)
    : env_(environment), network_(network), access_(access) {}

RegionPeers::~RegionPeers() = default;

client::internal::Core* RegionPeers::Find(const std::string& name) {
  if (const auto made = clients_.find(name); made != clients_.end()) return &made->second->core;
  const auto peer = env_.options->region.peers.find(name);
  if (peer == env_.options->region.peers.end()) return nullptr;
  auto client = std::make_unique<Client>(
      env_, peer->second,
      access_ != nullptr ? access_->NewDialer(name) : std::make_unique<ClientDialer>(network_));
  if (access_ != nullptr) ReadFiles(name, *client);
  return &clients_.emplace(name, std::move(client)).first->second->core;
}

client::internal::Core& RegionPeers::ForProbes(const std::string& name) {
  Find(name);
  return clients_.at(name)->probes;
}

void RegionPeers::Tick() {
  if (clients_.empty() || access_ == nullptr) return;
  const Micros now = env_.clock->Monotonic();
  if (now < next_key_look_) return;
  next_key_look_ = now + kPeerKeyLook_us;
  for (const auto& [name, client] : clients_) ReadFiles(name, *client);
}

void RegionPeers::ReadFiles(const std::string& name, Client& client) {
  const absl::StatusOr<std::string> key = access_->ReadKey(name);
  if (key.ok()) client.SignIn(*key);
  const absl::Status files = key.ok() ? access_->CheckTls(name) : key.status();
  if (!files.ok()) env_.failing->Failed("region_files", FailingJobs::kNoGroup, files.message());
}

}  // namespace fastpath::node
