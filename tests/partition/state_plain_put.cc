// ReadPlainPut agrees with protobuf on the same bytes.
#include "google/protobuf/unknown_field_set.h"
#include "partition/apply/plain_put.h"
#include "partition/commands/command_traits.h"
#include "partition/commands/known_fields.h"
#include "tests/partition/state_fixture.h"

namespace fastpath::partition::testing {
namespace {

command::Command PlainCommand(SimRandom& random) {
  command::Command command;
  command.set_version(1 + static_cast<uint32_t>(random.Below(kCommandVersion)));
  command.set_stamp(random.Below(UINT64_MAX));
  command::Write& write = *command.mutable_write();
  write.set_space(static_cast<uint32_t>(random.Below(3) * 1'000'000));
  write.mutable_put()->set_item(std::string(1 + random.Below(200), 'i'));
  api::Session& session = *write.mutable_session();
  session.set_client(std::string(kClientIdBytes, 'c'));
  session.set_sequence(random.Below(300));
  session.set_done_below(random.Below(2));
  session.set_not_after(random.Below(UINT64_MAX));
  if (command.version() >= kSessionOwnerVersion && random.OneIn(2)) {
    session.set_alias(std::string(kClientIdBytes, 'a'));
  }
  return command;
}

// If ReadPlainPut finds a put, protobuf must find the same put, without unknown fields.
void ExpectAgreement(const std::string& bytes) {
  const std::optional<PlainPut> put = ReadPlainPut(bytes);
  if (!put.has_value()) {
    return;
  }
  command::Command command;
  ASSERT_TRUE(command.ParseFromString(bytes));
  EXPECT_TRUE(FullyKnown(command) && OfItsVersion(command));
  command::Command plain;
  plain.set_version(command.version());
  plain.set_stamp(put->stamp);
  command::Write& write = *plain.mutable_write();
  write.set_space(put->space);
  write.mutable_put()->set_item(std::string(put->item));
  api::Session& session = *write.mutable_session();
  session.set_client(std::string(put->session.client.begin(), put->session.client.end()));
  session.set_sequence(put->session.sequence);
  session.set_done_below(put->session.done_below);
  session.set_not_after(put->session.not_after);
  session.set_nonce(put->session.nonce);
  session.set_runs_anew(put->session.runs_anew);
  if (const auto& alias = put->session.alias) session.set_alias(alias->data(), alias->size());
  EXPECT_EQ(plain.SerializeAsString(), command.SerializeAsString());
}

TEST(PlainPut, IsReadAsProtobufWroteIt) {
  SimRandom random(1);
  for (int i = 0; i < 1000; ++i) {
    const std::string bytes = PlainCommand(random).SerializeAsString();
    EXPECT_TRUE(ReadPlainPut(bytes).has_value());
    ExpectAgreement(bytes);
  }
}

TEST(PlainPut, RubbishIsReadAsProtobufReadsItOrNotAtAll) {
  SimRandom random(2);
  int read = 0;
  for (int i = 0; i < 200'000; ++i) {
    std::string bytes = PlainCommand(random).SerializeAsString();
    for (uint64_t changes = 1 + random.Below(3); changes > 0 && !bytes.empty(); --changes) {
      const size_t at = random.Below(std::min<size_t>(bytes.size(), 70));
      switch (random.Below(3)) {
        case 0:
          bytes[at] = static_cast<char>(random.Below(256));
          break;
        case 1:
          bytes.insert(at, 1, static_cast<char>(random.Below(256)));
          break;
        default:
          bytes.erase(at, 1 + random.Below(4));
      }
    }
    read += ReadPlainPut(bytes).has_value() ? 1 : 0;
    ExpectAgreement(bytes);
  }
  EXPECT_GT(read, 1000);
}

TEST(PlainPut, AnythingElseIsLeftToProtobuf) {
  SimRandom random(3);
  const command::Command plain = PlainCommand(random);
  const auto read = [&plain](auto change) {
    command::Command command = plain;
    change(command, *command.mutable_write());
    return ReadPlainPut(command.SerializeAsString()).has_value();
  };
  EXPECT_TRUE(read([](auto&, auto&) {}));
  EXPECT_FALSE(read([](auto& command, auto&) { command.set_version(kCommandVersion + 1); }));
  EXPECT_FALSE(read([](auto& command, auto&) { command.clear_version(); }));
  EXPECT_FALSE(read([](auto&, auto& write) { write.set_return_capacity(true); }));
  EXPECT_FALSE(read([](auto&, auto& write) { write.clear_session(); }));
  EXPECT_FALSE(read([](auto& command, auto& write) {
    command.set_version(kSessionOwnerVersion - 1);
    write.mutable_session()->set_alias(std::string(kClientIdBytes, 'a'));
  }));
  EXPECT_FALSE(read([](auto&, auto& write) { write.mutable_session()->set_client("short"); }));
  EXPECT_FALSE(
      read([](auto&, auto& write) { write.mutable_put()->set_return_values(api::ALL_OLD); }));
  EXPECT_FALSE(
      read([](auto&, auto& write) { *write.mutable_put()->mutable_condition() = Exists("a"); }));
  EXPECT_FALSE(
      read([](auto&, auto& write) { *write.mutable_delete_()->mutable_key() = K(S("a")); }));
  EXPECT_FALSE(read([](auto&, auto& write) {
    write.GetReflection()->MutableUnknownFields(&write)->AddVarint(200, 1);
  }));
}

}  // namespace
}  // namespace fastpath::partition::testing
