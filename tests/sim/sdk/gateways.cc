#include "tests/sim/sdk/gateways.h"

#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/gateway/gateway.h"
#include "node/gateway/http/stream.h"
#include "node/regions/client_ports.h"
#include "raft/check.h"
#include "tests/support/bundles.h"

namespace fastpath::sim {
namespace {

std::string NamingItem(const std::string& table, const std::string& key) {
  return absl::StrCat(R"({"TableName":")", table, R"(","Key":{"k":{"S":")", key, R"("}},)");
}

node::gateway::HttpResponse ResponseIn(const bundles::Line& line) {
  node::gateway::HttpResponse response{.status = line.status, .body = line.result};
  if (line.status == 200) return response;
  const size_t name = line.result.find('#') + 1;
  response.exception = line.result.substr(name, line.result.find('"', name) - name);
  return response;
}

// Both ends of a connection with one bundle. The caller knows only the bytes before the cut.
struct BundleConnection {
  explicit BundleConnection(node::gateway::HttpEnvironment* environment) : stream(environment) {}

  void Answer(size_t place, const node::gateway::HttpResponse& response) {
    stream.AnswerCall(0, place, node::gateway::Crc32(response.body), response);
    sent += bundles::Flushed(stream);
    const auto lines = bundles::LinesOf(sent.substr(0, cut_bytes));
    for (; lines_read < lines.size(); ++lines_read) {
      auto& heard = *responses.at(lines[lines_read].place);
      FASTPATH_CHECK(!heard.has_value(), "a call is answered twice");
      heard = ResponseIn(lines[lines_read]);
    }
  }

  node::gateway::HttpStream stream;
  std::vector<SimGateways::Response> responses;
  size_t cut_bytes = 0;
  std::string sent;
  size_t lines_read = 0;
};

void ServeBundleOf(const std::shared_ptr<BundleConnection>& connection,
                   node::gateway::Gateway& gateway) {
  const node::gateway::HttpRequest& request = *connection->stream.Next().value().request;
  const auto calls = std::get<node::gateway::Bundle>(node::gateway::ParseBundle(request));
  connection->stream.BeginBundle(calls.size());
  connection->stream.StopGathering();
  const auto refusal =
      gateway.ServeBundle(request, calls, std::bind_front(&BundleConnection::Answer, connection));
  if (!refusal) return;
  for (const SimGateways::Response& response : connection->responses) *response = refusal;
}

}  // namespace

SdkTry SdkIncrement(const std::string& table, const std::string& key, uint64_t invocation) {
  return {"UpdateItem",
          NamingItem(table, key) +
              R"("UpdateExpression":"ADD n :1","ExpressionAttributeValues":{":1":{"N":"1"}}})",
          invocation};
}

SdkTry SdkPayment(const std::string& table, const std::string& key, const std::string& needed,
                  uint64_t invocation) {
  return {"TransactWriteItems",
          absl::StrCat(R"({"ClientRequestToken":")", key, R"(","TransactItems":[{"Update":)",
                       SdkIncrement(table, key, 0).body, R"(},{"Update":)",
                       SdkIncrement(table, key + "'", 0).body, R"(},{"ConditionCheck":)",
                       NamingItem(table, needed),
                       R"-("ConditionExpression":"attribute_exists(k)"}}]})-"),
          invocation};
}

struct SimGateways::OfNode {
  OfNode(node::Node& node, const node::Ports& ports, node::gateway::RepeatedIds repeated_ids)
      : health(node.health()),
        clock(ports.clock),
        random(ports.random),
        executor(ports.executor),
        dialer(ports.client_network),
        gateway({.endpoints = {node.client_address()},
                 .keys = std::nullopt,
                 .boot = node.transport().boot(),
                 .own_node = node.identity().node,
                 .repeated_ids = [repeated_ids] { return repeated_ids; },
                 .repeated_id = [&node](const std::string&) { node.CountRepeatedId(); },
                 .probed = std::bind_front(&node::Health::Probed, &health)},
                {&clock, &random, &executor, &dialer}) {
    health.AwaitGateway();
  }
  ~OfNode() { health.Probed({}); }

  node::Health& health;
  node::ClientClock clock;
  node::ClientRandom random;
  node::ClientExecutor executor;
  node::ClientDialer dialer;
  node::gateway::HttpEnvironment http{.random = &random};
  node::gateway::Gateway gateway;
};

SimGateways::SimGateways(SimCluster* cluster, node::gateway::RepeatedIds repeated_ids)
    : cluster_(cluster) {
  cluster->Accompany([=, this](size_t number, node::Node& node, const node::Ports& ports) {
    auto made = std::make_shared<OfNode>(node, ports, repeated_ids);
    nodes_[number] = made;
    return made;
  });
}

SimGateways::Response SimGateways::Send(size_t node, const SdkTry& sent) {
  auto response = std::make_shared<Response::element_type>();
  const std::shared_ptr<OfNode> running = nodes_[node].lock();
  if (running == nullptr) return response;
  node::gateway::HttpRequest request{
      "POST",
      "/",
      {{"x-amz-target", "DynamoDB_20120810." + sent.operation},
       {"x-amz-date",
        absl::StrCat("20270101T0000", absl::Dec(sent.signed_s, absl::kZeroPad2), "Z")},
       {"amz-sdk-invocation-id", absl::StrCat(sent.invocation)}},
      sent.body};
  if (sent.attempt != 0)
    request.headers.emplace_back("amz-sdk-request", absl::StrCat("attempt=", sent.attempt));
  running->executor.Post([weak = nodes_[node], request, response] {
    if (const std::shared_ptr<OfNode> awake = weak.lock()) {
      awake->gateway.Serve(request, [response](auto answer) { *response = std::move(answer); });
    }
  });
  return response;
}

std::vector<SimGateways::Response> SimGateways::SendBundle(size_t node,
                                                           const std::vector<SdkTry>& tries,
                                                           size_t cut_bytes) {
  std::vector<Response> responses;
  std::string lines;
  for (const SdkTry& sent : tries) {
    responses.push_back(std::make_shared<Response::element_type>());
    absl::StrAppend(&lines, sent.operation, " ", sent.invocation, " ", sent.attempt, " - ",
                    sent.body, "\n");
  }
  const std::shared_ptr<OfNode> running = nodes_[node].lock();
  if (running == nullptr) return responses;
  const auto connection = std::make_shared<BundleConnection>(&running->http);
  connection->responses = responses;
  connection->cut_bytes = cut_bytes;
  connection->stream.Feed(bundles::RequestWith(lines));
  running->executor.Post([weak = nodes_[node], connection] {
    if (const std::shared_ptr<OfNode> awake = weak.lock())
      ServeBundleOf(connection, awake->gateway);
  });
  return responses;
}

}  // namespace fastpath::sim
