#include "client/internal/io/tls/session.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <optional>
#include <random>
#include <string>

#include "tests/support/temp_directory.h"

namespace fastpath::client::internal {
namespace {

class Tls : public ::testing::Test {
 protected:
  void SetUp() override {
    const std::string& at = folder_.path();
    ASSERT_EQ(std::system(
                  ("'" SOURCE_ROOT "/cluster/make-certs' '" + at + "' node a '*.db.test'").c_str()),
              0);
    context_ = std::make_shared<TlsContext>(TlsFiles{at + "/ca.crt", at + "/a.crt", at + "/a.key"});
  }
  void TearDown() override {
    for (const int socket : sockets_) close(socket);
  }

  bool Connect(const std::string& host, uint64_t records_per_key = TlsSession::kRecordsPerKey) {
    TearDown();
    socketpair(AF_UNIX, SOCK_STREAM, 0, sockets_);
    caller_.emplace(context_, TlsDemand{TlsDemand::kNodeAtHost, host}, sockets_[0],
                    records_per_key);
    server_.emplace(context_, TlsDemand{TlsDemand::kNodeCaller}, sockets_[1]);
    caller_->Handshake();
    server_->Handshake();
    return caller_->Handshake() == TlsSession::kDone && server_->Handshake() == TlsSession::kDone;
  }

  std::string OnTheWire(std::string_view text) {
    caller_->Write({text});
    std::string bytes(1000, '\0');
    bytes.resize(read(sockets_[1], bytes.data(), bytes.size()));
    return bytes;
  }

  fastpath::testing::TempDirectory folder_;
  std::shared_ptr<TlsContext> context_;
  int sockets_[2] = {-1, -1};
  std::optional<TlsSession> caller_;
  std::optional<TlsSession> server_;
  char buffer_[50'000];
};

TEST_F(Tls, BothEndsShareAnExporterThatNoOtherSessionHas) {
  ASSERT_TRUE(Connect("127.0.0.1"));
  const std::string first = caller_->exporter();
  EXPECT_EQ(server_->exporter(), first);
  ASSERT_TRUE(Connect("127.0.0.1"));
  EXPECT_NE(server_->exporter(), first);
}

TEST_F(Tls, TheCertificateMustNameTheHost) {
  for (const char* host : {"::1", "localhost", "n1.db.test", "N1.db.test."}) {
    EXPECT_TRUE(Connect(host)) << host;
  }
  for (const char* host : {"127.0.0.2", "a", "db.test", "x.n1.db.test", ""}) {
    EXPECT_FALSE(Connect(host)) << host;
  }
}

TEST_F(Tls, BytesArriveOnceAndInOrderThroughFullSocketsAndNewKeys) {
  ASSERT_TRUE(Connect("localhost", /*records_per_key=*/3));
  std::mt19937 random(1);
  std::string sent(2u << 20, '\0');
  for (char& byte : sent) byte = static_cast<char>(random());
  std::string_view rest = sent;
  std::string received;
  int blocked = 0;
  while (received.size() < sent.size()) {
    const std::string_view first = rest.substr(0, random() % 40'000);
    const auto written = caller_->Write({first, "", rest.substr(first.size())});
    rest.remove_prefix(written.bytes);
    blocked += written.step == TlsSession::kWantsWrite;
    const auto got = server_->Read({buffer_, 1 + random() % sizeof buffer_});
    ASSERT_EQ(caller_->failure() + server_->failure(), "");
    received.append(buffer_, got.bytes);
  }
  EXPECT_GT(blocked, 0);
  EXPECT_TRUE(received == sent);
}

TEST_F(Tls, AKeyIsReplacedAfterItsRecords) {
  ASSERT_TRUE(Connect("localhost", /*records_per_key=*/2));
  const size_t one_record = OnTheWire("x").size();
  EXPECT_GT(OnTheWire("x").size(), 2 * one_record);
}

TEST_F(Tls, ARepeatedRecordEndsTheSession) {
  ASSERT_TRUE(Connect("localhost"));
  std::string record = OnTheWire("add 1");
  record += record;
  ASSERT_GT(write(sockets_[0], record.data(), record.size()), 0);
  EXPECT_EQ(server_->Read(buffer_).bytes, 5u);
  EXPECT_TRUE(server_->has_input());
  EXPECT_EQ(server_->Read(buffer_).step, TlsSession::kFailed);
}

TEST_F(Tls, ACallerThatHasEndedItsWritingStillGetsItsAnswer) {
  ASSERT_TRUE(Connect("localhost"));
  caller_->Write({"ask"});
  caller_->EndWriting();
  EXPECT_EQ(server_->Read(buffer_).bytes, 3u);
  EXPECT_EQ(server_->Read(buffer_).step, TlsSession::kEnded);
  server_->Write({"answer"});
  EXPECT_EQ(caller_->Read(buffer_).bytes, 6u);
}

}  // namespace
}  // namespace fastpath::client::internal
