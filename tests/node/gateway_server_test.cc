// The gateway's sockets: real connections to its threads, with a service that echoes.
#include "node/io/gateway_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <thread>

#include "node/gateway/http/error.h"
#include "node/io/operation_counters.h"
#include "node/io/resources.h"
#include "tests/node/loopback.h"
#include "tests/support/bundles.h"

namespace fastpath::node {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using testing::RawClient;
using ::testing::StartsWith;
using namespace std::chrono_literals;

// False if it does not hold within a minute: a hang, not a measurement.
bool Eventually(const std::function<bool()>& holds) {
  const auto end = std::chrono::steady_clock::now() + 60s;
  while (!holds()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(1ms);
  }
  return true;
}

// Answers with the body at once; "hold" is answered when it stops, "large" with much, and
// "thread" with the service's address.
class Echo : public HttpService {
 public:
  void Serve(const gateway::HttpRequest& request, Done done) override {
    if (request.body == "hold") {
      held_.push_back(std::move(done));
    } else if (request.body == "large") {
      done({.body = std::string(4u << 20, 'L')});
    } else if (request.body == "thread") {
      done({.body = std::to_string(reinterpret_cast<uintptr_t>(this)) + "<end>"});
    } else {
      done({.body = "echo:" + request.body});
    }
  }
  std::optional<gateway::HttpResponse> ServeBundle(const gateway::HttpRequest&,
                                                   const gateway::Bundle& calls,
                                                   gateway::BundledCallDone done) override {
    const auto common = std::make_shared<gateway::BundledCallDone>(std::move(done));
    for (size_t place = 0; place < calls.size(); ++place) {
      Serve({.body = std::string(calls[place].body)},
            [common, place](gateway::HttpResponse answer) { (*common)(place, std::move(answer)); });
    }
    return std::nullopt;
  }
  void Stop() override {
    for (Done& done : held_) done({.status = 500, .body = "stopped"});
    held_.clear();
  }

 private:
  std::vector<Done> held_;
};

std::string Post(const std::string& body, const std::string& headers = "") {
  return "POST / HTTP/1.1\r\nHost: h\r\n" + headers +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

class GatewayServerTest : public ::testing::Test {
 protected:
  void Start(GatewayServerOptions options = {}, bool serve = true, size_t threads = 4) {
    options.threads = threads;
    options.sweep = 10'000;
    server_ = std::make_unique<GatewayServer>(options);
    address_ = *server_->Listen("127.0.0.1:0");
    if (serve) Serve();
  }
  void Serve() {
    server_->Serve(
        [](client::internal::Ports, gateway::Slicer*) { return std::make_unique<Echo>(); });
  }
  // Until the client has heard `text`.
  static bool Hears(RawClient& client, const std::string& text) {
    return Eventually([&] {
      client.Ended();
      return client.received().find(text) != std::string::npos;
    });
  }
  static bool Ends(RawClient& client) {
    return Eventually([&] { return client.Ended(); });
  }
  // Names the thread that serves a client without earlier requests.
  static std::string ThreadOf(RawClient& client) {
    client.Send(Post("thread"));
    EXPECT_TRUE(Hears(client, "<end>"));
    return client.received().substr(client.received().rfind('\n'));
  }
  std::vector<std::unique_ptr<RawClient>> Connect(size_t count) {
    std::vector<std::unique_ptr<RawClient>> clients(count);
    for (auto& client : clients) client = std::make_unique<RawClient>(address_);
    return clients;
  }
  const GatewayCounters& counters() const { return server_->counters(); }

  std::unique_ptr<GatewayServer> server_;
  std::string address_;
};

TEST_F(GatewayServerTest, AConnectionIsKept) {
  Start();
  RawClient client(address_);
  for (const char* body : {"one", "two", "three"}) {
    client.Send(Post(body));
    ASSERT_TRUE(Hears(client, std::string("\r\n\r\necho:") + body));
  }
  EXPECT_THAT(client.received(), HasSubstr("\r\nDate: "));
  EXPECT_EQ(counters().accepted, 1u);
  EXPECT_EQ(counters().requests, 3u);
  EXPECT_EQ(counters().connections, 1u);
}

TEST_F(GatewayServerTest, PipelinedRequestsPastTheirBoundAreServedLater) {
  GatewayServerOptions options;
  options.http.pipelined = 4;
  Start(options);
  RawClient client(address_);
  std::string all;
  for (int i = 0; i < 100; ++i) all += Post("<" + std::to_string(i) + ">");
  client.Send(all + Post("last", "Connection: close\r\n"));
  ASSERT_TRUE(Ends(client));
  size_t at = 0;
  for (int i = 0; i < 100; ++i) {
    at = client.received().find("echo:<" + std::to_string(i) + ">", at);
    ASSERT_NE(at, std::string::npos) << i;
  }
  EXPECT_THAT(client.received(), EndsWith("echo:last"));
}

TEST_F(GatewayServerTest, BeforeTheNodeIsReady) {
  Start({}, false);
  RawClient client(address_);
  client.Send("GET / HTTP/1.1\r\nHost: db\r\n\r\n");
  ASSERT_TRUE(Hears(client, "not ready: dynamodb.db\n"));
  EXPECT_THAT(client.received(), StartsWith("HTTP/1.1 503 "));
  client.Send(Post("x"));
  ASSERT_TRUE(Hears(client, "the node is starting"));
  Serve();
  client.Send("GET /healthz HTTP/1.1\r\nHost: db\r\n\r\n");
  ASSERT_TRUE(Hears(client, "\nhealthy: dynamodb.db\n"));
}

TEST_F(GatewayServerTest, TheNodesHealthIsAskedEachTime) {
  GatewayServerOptions options;
  std::atomic<bool> healthy = false;
  options.health = [&](std::function<void(bool)> answer) {
    std::thread([&healthy, answer] { answer(healthy); }).detach();
  };
  Start(options);
  RawClient client(address_);
  client.Send("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(Hears(client, "HTTP/1.1 503 "));
  healthy = true;
  client.Send("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(Hears(client, "HTTP/1.1 200 "));
}

TEST_F(GatewayServerTest, TheRegionsHealthComesWithItsReason) {
  GatewayServerOptions options;
  std::atomic<bool> behind = true;
  options.region_health = [&](const auto& answer) { answer(behind ? "it is behind" : ""); };
  Start(options);
  RawClient client(address_);
  client.Send("GET /healthz/region HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(Hears(client, "\r\n\r\nit is behind\n"));
  EXPECT_THAT(client.received(), StartsWith("HTTP/1.1 503 "));
  behind = false;
  client.Send("HEAD /healthz/region HTTP/1.1\r\nHost: a\r\n\r\n");
  ASSERT_TRUE(Hears(client, "HTTP/1.1 200 "));
}

TEST_F(GatewayServerTest, APreflightIsAnswered) {
  Start();
  RawClient client(address_);
  client.Send(
      "OPTIONS / HTTP/1.1\r\nHost: h\r\nOrigin: https://a\r\n"
      "Access-Control-Request-Method: POST\r\n\r\n");
  ASSERT_TRUE(Hears(client, "Access-Control-Allow-Methods: POST\r\n"));
  EXPECT_THAT(client.received(), HasSubstr("Access-Control-Allow-Origin: *\r\n"));
}

TEST_F(GatewayServerTest, RubbishIsRefusedAndEndsItsConnectionOnly) {
  Start();
  RawClient other(address_);
  other.Send(Post("before"));
  ASSERT_TRUE(Hears(other, "echo:before"));
  RawClient client(address_);
  client.Send("\x16\x03\x01 rubbish\r\n\r\n");
  ASSERT_TRUE(Ends(client));
  EXPECT_THAT(client.received(), StartsWith("HTTP/1.1 400 "));
  EXPECT_EQ(counters().malformed, 1u);
  other.Send(Post("after"));
  ASSERT_TRUE(Hears(other, "echo:after"));
}

TEST_F(GatewayServerTest, WhoSendsTooMuchHearsWhy) {
  GatewayServerOptions options;
  options.http.body_bytes = 1000;
  Start(options);
  RawClient client(address_);
  // The answer comes though most of this was not read when it was given.
  const std::string all = Post(std::string(1'000'000, 'x'));
  size_t sent = client.Send(all);
  ASSERT_TRUE(Hears(client, "HTTP/1.1 413 "));
  while (sent < all.size()) {
    const size_t more = client.Send(std::string_view(all).substr(sent));
    if (more == 0 && client.Ended()) break;
    sent += more;
  }
  EXPECT_THAT(client.received(), HasSubstr("body too large"));
}

TEST_F(GatewayServerTest, ARequestThatDripsIsCutOff) {
  GatewayServerOptions options;
  options.request = 50'000;
  Start(options);
  RawClient client(address_);
  const std::string request = Post("never");
  // A byte now and then does not buy time.
  ASSERT_TRUE(Eventually([&] {
    static size_t at = 0;
    client.Send(request.substr(at++ % 20, 1));
    std::this_thread::sleep_for(5ms);
    return client.Ended();
  }));
  EXPECT_THAT(client.received(),
              ::testing::AnyOf(HasSubstr("HTTP/1.1 408 "), HasSubstr("HTTP/1.1 400 ")));
}

TEST_F(GatewayServerTest, AnUnfinishedBodyIsCutOff) {
  GatewayServerOptions options;
  options.request = 50'000;
  Start(options);
  RawClient client(address_);
  client.Send("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nhalf");
  ASSERT_TRUE(Ends(client));
  EXPECT_THAT(client.received(), StartsWith("HTTP/1.1 408 "));
  EXPECT_EQ(counters().cut_off, 1u);
}

TEST_F(GatewayServerTest, AnIdleConnectionIsClosedAndABusyOneIsNot) {
  GatewayServerOptions options;
  options.idle = 2'000'000;  // Each client has this long to send its request.
  Start(options);
  RawClient busy(address_);
  busy.Send(Post("hold"));
  RawClient idle(address_);
  idle.Send(Post("x"));
  ASSERT_TRUE(Ends(idle));
  EXPECT_THAT(idle.received(), EndsWith("echo:x"));
  EXPECT_FALSE(busy.Ended());
}

TEST_F(GatewayServerTest, WhoTakesNoAnswersIsNotServedOnAndThenCutOff) {
  GatewayServerOptions options;
  options.stalled = 300'000;
  options.idle = 1'000'000'000;
  Start(options);
  RawClient client(address_);
  std::string all;
  for (int i = 0; i < 30; ++i) all += Post("large");
  client.Send(all);
  ASSERT_TRUE(Eventually([&] { return counters().cut_off == 1; }));
  ASSERT_TRUE(Eventually([&] { return counters().connections == 0; }));
  EXPECT_GT(counters().requests, 0u);
  EXPECT_LT(counters().requests, 30u);
}

TEST_F(GatewayServerTest, ConnectionsPastTheLimitAreTold) {
  GatewayServerOptions options;
  options.connections = 2;
  options.linger = 50'000;
  Start(options);
  RawClient one(address_), two(address_);
  one.Send(Post("x"));
  two.Send(Post("x"));
  ASSERT_TRUE(Hears(one, "echo:x"));
  ASSERT_TRUE(Hears(two, "echo:x"));
  RawClient three(address_);
  ASSERT_TRUE(Ends(three));
  EXPECT_THAT(three.received(), StartsWith("HTTP/1.1 503 "));
  EXPECT_EQ(counters().refused, 1u);
  one.Send(Post("y"));
  EXPECT_TRUE(Hears(one, "echo:y"));
}

TEST_F(GatewayServerTest, PastTheLimitOnlyHealthIsAnswered) {
  GatewayServerOptions options;
  options.connections = 2;
  Start(options);
  std::vector<std::unique_ptr<RawClient>> idle(300);
  for (auto& client : idle) client = std::make_unique<RawClient>(address_);
  RawClient probe(address_), caller(address_);
  probe.Send("GET /healthz HTTP/1.1\r\nHost: db\r\n\r\n" + Post("behind"));
  caller.Send(Post("x"));
  ASSERT_TRUE(Ends(probe));
  EXPECT_THAT(probe.received(), EndsWith("\nhealthy: dynamodb.db\n"));
  ASSERT_TRUE(Ends(caller));
  EXPECT_THAT(caller.received(), StartsWith("HTTP/1.1 503 "));
  EXPECT_LE(counters().connections, 2 + ProbeConnectionLimit());
  idle[0]->Send(Post("first"));
  EXPECT_TRUE(Hears(*idle[0], "echo:first"));
}

TEST_F(GatewayServerTest, WhatAllHoldIsBounded) {
  GatewayServerOptions options;
  options.held_bytes = 1u << 20;
  Start(options);
  std::vector<std::unique_ptr<RawClient>> clients;
  const std::string half =
      "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 900000\r\n\r\n" + std::string(400'000, 'x');
  size_t told = 0;
  for (int i = 0; i < 8; ++i) {
    clients.push_back(std::make_unique<RawClient>(address_));
    size_t sent = 0;
    ASSERT_TRUE(Eventually([&] {
      sent += clients.back()->Send(std::string_view(half).substr(sent));
      return sent == half.size() || clients.back()->Ended();
    }));
  }
  ASSERT_TRUE(Eventually([&] {
    told = 0;
    for (auto& client : clients) {
      client->Ended();
      told += client->received().find("HTTP/1.1 503 ") != std::string::npos;
    }
    return told >= 5;
  }));
  RawClient small(address_);
  small.Send(Post("small"));
  EXPECT_TRUE(Hears(small, "echo:small"));
}

// Answers that wait behind an unfinished one count as held, too.
TEST_F(GatewayServerTest, WhatIsAnsweredBehindASlowAnswerIsBounded) {
  GatewayServerOptions options;
  options.held_bytes = 6u << 20;
  Start(options);
  RawClient patient(address_);
  patient.Send(Post("hold") + Post("large"));
  ASSERT_TRUE(Eventually([&] { return counters().requests == 2; }));
  patient.Send(Post("x"));  // Its thread reads this after it has judged the large answer.
  ASSERT_TRUE(Eventually([&] { return counters().requests == 3; }));
  RawClient greedy(address_);
  greedy.Send(Post("hold") + Post("large"));
  ASSERT_TRUE(Ends(greedy));
  EXPECT_EQ(greedy.received(), "");
  EXPECT_EQ(counters().cut_off, 1u);
  RawClient small(address_);
  small.Send(Post("small"));
  EXPECT_TRUE(Hears(small, "echo:small"));
}

TEST_F(GatewayServerTest, PagesFromElsewhereMayBeKeptOut) {
  const std::string page = "Origin: https://a.example\r\n";
  const std::string preflight = "OPTIONS / HTTP/1.1\r\nHost: h\r\n" + page +
                                "Access-Control-Request-Method: POST\r\n"
                                "Access-Control-Request-Headers: x-amz-target\r\n\r\n";
  for (const bool allowed : {true, false}) {
    GatewayServerOptions options;
    options.cross_origin = allowed;
    Start(options);
    RawClient client(address_);
    client.Send(preflight);
    ASSERT_TRUE(Hears(client, allowed ? "HTTP/1.1 200 " : "HTTP/1.1 403 "));
    // Without a preflight, like a page whose host name was made to resolve to this machine.
    client.Send(Post("x", page) + Post("y"));
    ASSERT_TRUE(Hears(client, "echo:y"));
    EXPECT_EQ(client.received().find("echo:x") != std::string::npos, allowed);
    EXPECT_EQ(client.received().find("Access-Control-") != std::string::npos, allowed);
  }
}

TEST_F(GatewayServerTest, AHalfClosedClientIsAnswered) {
  Start();
  RawClient client(address_);
  client.Send(Post("x"));
  client.EndSending();
  ASSERT_TRUE(Ends(client));
  EXPECT_THAT(client.received(), EndsWith("echo:x"));
}

TEST_F(GatewayServerTest, OutOfDescriptorsAcceptingWaits) {
  Start();
  RawClient client(address_);
  client.Send(Post("x"));
  ASSERT_TRUE(Hears(client, "echo:x"));
  rlimit old{};
  getrlimit(RLIMIT_NOFILE, &old);
  RawClient late(address_, RawClient::kLater);
  const int lowest = dup(0);  // Descriptors from here on are free.
  close(lowest);
  const rlimit few{static_cast<rlim_t>(lowest), old.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
  late.Connect();
  late.Send(Post("late"));
  client.Send(Post("still"));
  EXPECT_TRUE(Hears(client, "echo:still"));
  EXPECT_EQ(counters().accepted, 1u);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &old), 0);
  EXPECT_TRUE(Hears(late, "echo:late"));
}

TEST_F(GatewayServerTest, ShutdownAnswersWhatIsUnderWay) {
  GatewayServerOptions options;
  options.drain = 50'000;
  options.linger = 50'000;
  Start(options);
  RawClient idle(address_), busy(address_), partial(address_);
  idle.Send(Post("x"));
  ASSERT_TRUE(Hears(idle, "echo:x"));
  busy.Send(Post("hold"));
  partial.Send("POST / HT");
  ASSERT_TRUE(Eventually([&] { return counters().requests == 2; }));
  std::promise<void> done;
  server_->Shutdown([&] { done.set_value(); });
  ASSERT_EQ(done.get_future().wait_for(60s), std::future_status::ready);
  ASSERT_TRUE(Ends(busy));
  EXPECT_THAT(busy.received(), StartsWith("HTTP/1.1 500 "));
  EXPECT_THAT(busy.received(), HasSubstr("\r\nConnection: close\r\n"));
  EXPECT_THAT(busy.received(), EndsWith("stopped"));
  EXPECT_TRUE(Ends(idle));
  EXPECT_TRUE(Ends(partial));
  EXPECT_FALSE(RawClient(address_).connected());
}

TEST_F(GatewayServerTest, DestroyedUnderLoad) {
  Start();
  std::vector<std::unique_ptr<RawClient>> clients;
  for (int i = 0; i < 20; ++i) {
    clients.push_back(std::make_unique<RawClient>(address_));
    clients.back()->Send(Post(i % 2 ? "hold" : "large"));
  }
  ASSERT_TRUE(Eventually([&] { return counters().requests == 20; }));
  server_.reset();
  for (auto& client : clients) EXPECT_TRUE(Ends(*client));
}

TEST_F(GatewayServerTest, AConnectionGoesToTheThreadWithTheFewest) {
  Start();
  std::map<std::string, std::vector<std::unique_ptr<RawClient>>> by_thread;
  for (auto& client : Connect(8)) {
    const std::string thread = ThreadOf(*client);
    by_thread[thread].push_back(std::move(client));
  }
  ASSERT_EQ(by_thread.size(), 4u);
  for (const auto& [thread, clients] : by_thread) EXPECT_EQ(clients.size(), 2u);
  by_thread.begin()->second.clear();
  ASSERT_TRUE(Eventually([&] { return counters().connections == 6; }));
  const auto more = Connect(2);
  for (const auto& client : more) EXPECT_EQ(ThreadOf(*client), by_thread.begin()->first);
}

TEST_F(GatewayServerTest, ARefusalReachesEveryThread) {
  Start();
  const auto clients = Connect(4);
  for (const auto& client : clients) ThreadOf(*client);
  server_->Refuse("the disk is gone");
  for (const auto& client : clients) client->Send(Post("x"));
  for (const auto& client : clients) EXPECT_TRUE(Hears(*client, "the disk is gone"));
}

TEST_F(GatewayServerTest, ShutdownWaitsForEveryThread) {
  GatewayServerOptions options;
  options.drain = 50'000;
  options.linger = 50'000;
  Start(options);
  const auto clients = Connect(3);  // The fourth thread is done at once.
  for (const auto& client : clients) client->Send(Post("hold"));
  ASSERT_TRUE(Eventually([&] { return counters().requests == 3; }));
  std::promise<void> done;
  server_->Shutdown([&] { done.set_value(); });
  ASSERT_EQ(done.get_future().wait_for(60s), std::future_status::ready);
  server_.reset();
  for (const auto& client : clients) {
    ASSERT_TRUE(Ends(*client));
    EXPECT_THAT(client->received(), EndsWith("stopped"));
  }
}

TEST_F(GatewayServerTest, NoThreadsCountIsLost) {
  Start();
  std::string many;
  for (int i = 0; i < 500; ++i) many += Post("x");
  many += Post("last", "Connection: close\r\n");
  const auto clients = Connect(4);
  for (const auto& client : clients) ASSERT_EQ(client->Send(many), many.size());
  for (const auto& client : clients) ASSERT_TRUE(Ends(*client));
  EXPECT_EQ(counters().requests, 4 * 501u);
  EXPECT_EQ(counters().bytes_in, 4 * many.size());
}

TEST_F(GatewayServerTest, LargeAnswersArriveWholeAndInOrder) {
  Start();
  RawClient client(address_);
  client.Send(Post("large") + Post("large", "Accept-Encoding: gzip\r\n") +
              Post("last", "Connection: close\r\n"));
  ASSERT_TRUE(Ends(client));
  const std::string& all = client.received();
  const size_t first = all.find("\r\n\r\n") + 4;
  EXPECT_EQ(all.find_first_not_of('L', first), first + (4u << 20));
  EXPECT_NE(all.find("Content-Encoding: gzip", first), std::string::npos);
  EXPECT_TRUE(all.ends_with("echo:last"));
}

// "jobs" adds two jobs of a megabyte. Each ends 100 slices after `may_end`. Any other request is
// answered with the slicer's backlog.
class Slicing : public Echo {
 public:
  Slicing(gateway::Slicer* slicer, const std::atomic<bool>* may_end)
      : slicer_(slicer), may_end_(may_end) {}
  void Serve(const gateway::HttpRequest& request, Done done) override {
    for (int i = 0; i < 2 && request.body == "jobs"; ++i) {
      slicer_->Add(1'000'000, [may_end = may_end_, left = 100]() mutable {
        std::this_thread::sleep_for(1ms);
        return *may_end && --left == 0;
      });
    }
    done({.body = request.body + "=" + std::to_string(slicer_->backlog_bytes()) + ";"});
  }
  void Stop() override {}

 private:
  gateway::Slicer* const slicer_;
  const std::atomic<bool>* const may_end_;
};

TEST_F(GatewayServerTest, SmallCallsAreServedBetweenSlicesUnlessTheBacklogIsTooLarge) {
  for (const bool roomy : {true, false}) {
    std::atomic<bool> may_end = false;
    GatewayServerOptions options;
    if (!roomy) options.held_bytes = 1u << 20;
    Start(options, /*serve=*/false, /*threads=*/1);
    server_->Serve([&](client::internal::Ports, gateway::Slicer* slicer) {
      return std::make_unique<Slicing>(slicer, &may_end);
    });
    RawClient large(address_), small(address_);
    large.Send(Post("jobs"));
    EXPECT_TRUE(Eventually([&] { return counters().requests == 1; }));
    small.Send(Post("backlog"));
    may_end = !roomy;
    EXPECT_TRUE(Hears(small, roomy ? "backlog=1000000;" : "backlog=0;"));
    server_.reset();
  }
}

TEST_F(GatewayServerTest, ASlowCallHoldsNoNeighbourAndIsAnsweredAtShutdown) {
  Start({.drain = 10'000});
  RawClient client(address_);
  client.Send(bundles::RequestWith("Query - 1 - hold\nQuery - 1 - quick\n"));
  ASSERT_TRUE(Hears(client, "echo:quick\n"));
  server_->Shutdown([] {});
  ASSERT_TRUE(Ends(client));
  EXPECT_EQ(bundles::LinesOf(client.received()),
            (std::vector<bundles::Line>{{1, 200, "echo:quick"}, {0, 500, "stopped"}}));
  EXPECT_THAT(client.received(), EndsWith("\r\n0\r\n\r\n"));
}

TEST_F(GatewayServerTest, AWholeBundleDoesNotWaitAndItsLargeAnswerComesLast) {
  Start({.gather = 3'600'000'000});
  RawClient client(address_);
  client.Send(bundles::RequestWith("Query - 1 - large\nQuery - 1 - small\n") + Post("large") +
              bundles::RequestWith("Query - 1 - more\n") + Post("last", "Connection: close\r\n"));
  ASSERT_TRUE(Ends(client));
  EXPECT_EQ(
      bundles::LinesOf(client.received()),
      (std::vector<bundles::Line>{{1, 200, "echo:small"}, {0, 200, std::string(4u << 20, 'L')}}));
  EXPECT_TRUE(client.received().ends_with("echo:last"));
  EXPECT_EQ(counters().bundles, 2u);
  EXPECT_EQ(counters().bundled_calls, 3u);
}

TEST_F(GatewayServerTest, TheWaitingLinesOfABundleCountAsHeld) {
  Start({.held_bytes = 1u << 20});
  RawClient client(address_);
  client.Send(Post("hold") + bundles::RequestWith("Query - 1 - large\nQuery - 1 - hold\n"));
  ASSERT_TRUE(Ends(client));
  EXPECT_EQ(counters().cut_off, 1u);
}

TEST(OperationCounters, CallsAreCountedByOperationAndException) {
  class Refusing : public Echo {
   public:
    void Serve(const gateway::HttpRequest& request, Done done) override {
      if (request.body.empty()) return done({.body = "{}"});
      done(gateway::Render(gateway::ServiceError("ResourceNotFoundException", "no such table")));
    }
    void Stop() override {}
  };
  OperationCounters counters;
  const auto service = Counted(std::make_unique<Refusing>(), &counters);
  const auto call = [&](const std::string& target, const std::string& body) {
    gateway::HttpRequest request;
    request.headers = {{"x-amz-target", target}};
    request.body = body;
    std::string answer;
    service->Serve(request, [&](gateway::HttpResponse response) { answer = response.body; });
    return answer;
  };
  EXPECT_EQ(call("DynamoDB_20120810.GetItem", ""), "{}");
  EXPECT_THAT(call("DynamoDB_20120810.GetItem", "x"), HasSubstr("ResourceNotFoundException"));
  call("DynamoDB_20120810.GetItem", "x");
  call("DynamoDB_20120810.NoSuchOperation", "");
  const auto calls = counters.calls();
  ASSERT_EQ(calls.size(), 2u);
  EXPECT_EQ(calls.at("GetItem").exceptions,
            (std::map<std::string, uint64_t>{{"", 1}, {"ResourceNotFoundException", 2}}));
  EXPECT_EQ(calls.at("GetItem").latency.total(), 3u);
  EXPECT_EQ(calls.at("unknown").exceptions, (std::map<std::string, uint64_t>{{"", 1}}));
}

TEST_F(GatewayServerTest, AnAddressInUseIsAnError) {
  Start();
  GatewayServer second({});
  EXPECT_FALSE(second.Listen(address_).ok());
}

}  // namespace
}  // namespace fastpath::node
