// For a while, a machine's client address leads the clients to a node of another cluster.
#include <map>
#include <memory>
#include <string>

#include "tests/sim/random/part.h"

namespace fastpath::sim::mix {
namespace {

class ForeignNode final : public Fault {
 public:
  using Fault::Fault;
  ~ForeignNode() override { fabric_.Kill(host_, Death::kProcess); }

  void SetUp() override {
    const auto accept = [this](std::unique_ptr<Connection> made) {
      Connection* const connection = made.get();
      connections_[connection] = std::move(made);
      connection->Start(
          {.on_frame = [this, connection](std::string_view frame) { Serve(*connection, frame); },
           .on_close =
               [this, connection](const absl::Status&) {
                 executor_.Post([this, connection] { connections_.erase(connection); });
               }});
    };
    Require(network_->Listen(name_ + ":7400", accept).ok(), "the foreign node cannot listen");
  }

  void Strike() override {
    const std::string address = cluster().client_endpoints()[AnyMachine()];
    fabric_.Divert(stage_.clients, address, name_ + ":7400");
    RunFor(Duration());
    fabric_.Divert({}, address, "");
  }

 private:
  // It gives no map, since a new client that met only this node could not know better.
  void Serve(Connection& connection, std::string_view frame) {
    api::Request request;
    request.ParseFromString(std::string(frame));
    EXPECT_TRUE(request.has_map() || request.has_sign_in())
        << "another cluster got " << request.ShortDebugString();
    api::Reply reply;
    reply.set_id(request.id());
    if (request.map().newer_than() == 0) reply.set_code(api::NOT_READY);
    reply.mutable_origin()->set_cluster_id("another cluster!");
    reply.mutable_origin()->set_node(1);
    connection.SendCopy(reply.SerializeAsString());
    Note("");
  }

  Fabric& fabric_ = stage_.world().fabric();
  const std::string name_ = absl::StrCat("foreign", stage_.round);
  const HostId host_ = fabric_.AddHost(name_);
  testing::SimExecutor executor_{&stage_.world().loop()};
  const std::unique_ptr<Network> network_ = fabric_.Attach(host_, &executor_, false);
  std::map<Connection*, std::unique_ptr<Connection>> connections_;
};

[[maybe_unused]] const bool kForeignNode = Register<ForeignNode>({"foreign-node", 20});

}  // namespace
}  // namespace fastpath::sim::mix
