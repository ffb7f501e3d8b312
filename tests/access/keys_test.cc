// The ends of credentials to the microsecond, and the limits of the replicated state.
#include "partition/auth/keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "partition/commands/command_version.h"
#include "partition/meta/meta_access.h"
#include "storage/keys.h"

namespace fastpath::auth {
namespace {

using partition::MetaAccess;
using ::testing::HasSubstr;

template <class Message>
Message Parsed(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

class AccessState : public ::testing::Test {
 protected:
  // The error, if any. Log time stands at 1000.
  std::string Change(const std::string& text) {
    return std::string(
        state_.Change(Parsed<api::KeysRequest>(text), 1000, partition::kCommandVersion, batch_)
            .message());
  }
  // 0: refused.
  uint64_t ValidUntil(const Credentials& given, uint64_t now) {
    int checks = 0;
    const auto proven = Keys(state_.keyring(), {}, false)
                            .Prove(given.id, given.token, now, [&](const std::string& secret) {
                              ++checks;
                              return secret == given.secret;
                            });
    EXPECT_TRUE(proven || checks == 2) << "every refusal does the same work";
    return proven ? proven->until : 0;
  }
  MetaAccess Reloaded() const {
    const size_t prefix = storage::GroupKey(0, storage::GroupRow::kMeta).size();
    std::map<std::string, std::string> rows;
    for (const auto& item : batch_.items()) rows[item.key.substr(prefix)] = item.value;
    MetaAccess loaded;
    for (const auto& [suffix, value] : rows) {
      EXPECT_TRUE(value.empty() || loaded.Restore(suffix, value.substr(1)).ok());
    }
    return loaded;
  }

  void Record(const std::string& text, uint32_t version = partition::kCommandVersion) {
    state_.Record(Parsed<api::AuditEntry>(text), 1, version, batch_);
  }
  // Faster than Record, for a log that is not over a limit.
  void Load(const std::string& text, int entries) {
    api::AuditEntry entry = Parsed<api::AuditEntry>(text);
    for (int i = 0; i < entries; ++i) {
      entry.set_sequence(state_.audit_log().size() + 1);
      ASSERT_TRUE(state_.Restore("\x0d", entry.SerializeAsString()).ok());
    }
  }
  int EntriesOf(const std::string& key, const std::string& holder = "") const {
    return static_cast<int>(std::ranges::count_if(state_.audit_log(), [&](const auto& entry) {
      return entry->key() == key && entry->holder() == holder;
    }));
  }

  MetaAccess state_;
  storage::WriteBatch batch_;
};

TEST_F(AccessState, CredentialsEndWithTheFirstOfKeySecretAndToken) {
  ASSERT_EQ(Change("create { id: 'a' secret: 'old' expires: 5000000 }"), "");
  ASSERT_EQ(Change("replace { id: 'a' secret: 'new' keep_old_seconds: 2 }"), "");
  const auto temporary = [](const char* secret, uint64_t end) {
    return *MakeTemporary({"a", secret}, Parsed<api::Temporary>(absl::StrCat("expires: ", end)));
  };
  const std::pair<Credentials, uint64_t> cases[] = {{{"a", "new"}, 5'000'000},
                                                    {{"a", "old"}, 2'001'000},
                                                    {temporary("new", 3'000'000), 3'000'000},
                                                    {temporary("new", 9'000'000), 5'000'000},
                                                    {temporary("old", 3'000'000), 2'001'000}};
  for (const auto& [credentials, end] : cases) {
    EXPECT_EQ(ValidUntil(credentials, end - 1), end);
    EXPECT_EQ(ValidUntil(credentials, end), 0u);
  }
  EXPECT_EQ(ValidUntil({"b", "new"}, 1), 0u);
}

TEST_F(AccessState, ATokenThatBreaksTheRulesIsRefusedDespiteItsSecret) {
  ASSERT_EQ(Change("create { id: 'a' secret: 's' rights { cluster: ADMIN } }"), "");
  const auto until = [this](const std::string& text, const std::string& more = "") {
    const std::string token =
        "fp1." + absl::WebSafeBase64Escape(Parsed<api::Temporary>(text).SerializeAsString() + more);
    return ValidUntil({"a", TemporarySecret("s", token), token}, 1);
  };
  EXPECT_EQ(until("expires: 9"), 9u);
  EXPECT_EQ(until("holder: 'endless'"), 0u);
  EXPECT_EQ(until("expires: 9 rights { cluster: ADMIN }"), 0u);
  EXPECT_EQ(until("expires: 9 holder: 'two\\nlines'"), 0u);
  EXPECT_EQ(until("expires: 9", "\x78\x01"), 0u);  // Field 15.
}

TEST_F(AccessState, ARepeatedChangeWritesNothing) {
  for (const char* change :
       {"create { id: 'b' secret: 's' }", "create { id: 'a' secret: 's' }",
        "replace { id: 'a' secret: 't' keep_old_seconds: 9 }",
        "limit { id: 'a' rights { read: 'x*' } }", "require: true", "revoke: 'b'"}) {
    const MetaAccess before = state_;
    ASSERT_EQ(Change(change), "");
    const size_t rows = batch_.items().size();
    EXPECT_EQ(Change(change), "");
    EXPECT_EQ(batch_.items().size(), rows) << change;
    EXPECT_EQ(state_.keyring().version(), before.keyring().version() + 1);
    EXPECT_EQ(Reloaded().keyring().DebugString(), state_.keyring().DebugString());
  }
}

TEST_F(AccessState, TheLastAdministratorStaysUnlessForced) {
  ASSERT_EQ(Change("create { id: 'a' secret: 's' rights { cluster: ADMIN } }"), "");
  ASSERT_EQ(Change("create { id: 'b' secret: 's' rights { cluster: ADMIN } expires: 9999 }"), "");
  ASSERT_EQ(Change("require: true"), "");
  for (const char* change :
       {"revoke: 'a'", "limit { id: 'a' rights {} }", "limit { id: 'a' expires: 9 }"}) {
    EXPECT_THAT(Change(change), HasSubstr("last administrator"));
  }
  EXPECT_EQ(Change("revoke: 'a' force: true"), "");
}

TEST_F(AccessState, KeysAndRightsAreBounded) {
  for (int i = 0; i < partition::kAccessKeysLimit; ++i) {
    ASSERT_EQ(Change(absl::StrCat("create { id: 'k", i, "' secret: 's' }")), "");
  }
  EXPECT_THAT(Change("create { id: 'more' secret: 's' }"), HasSubstr("limit of 1000"));
  EXPECT_EQ(Change("replace { id: 'k1' secret: 't' }"), "");
  EXPECT_THAT(
      Change("limit { id: 'k1' rights { read: '" + std::string(kRightsLimitBytes, 'x') + "' } }"),
      HasSubstr("more than 2048 bytes"));
}

TEST_F(AccessState, ChangesOfTablesPushOnlyEachOtherOutOfTheAuditLog) {
  Record("subject: KEYS");
  for (int i = 0; i < partition::kAuditEntriesLimit + 5; ++i) Record("");
  for (const MetaAccess& state : {state_, Reloaded()}) {
    ASSERT_EQ(std::ssize(state.audit_log()), partition::kAuditEntriesLimit + 1);
    EXPECT_EQ(state.audit_log()[0]->subject(), api::AuditEntry::KEYS);
    EXPECT_EQ(state.audit_log()[1]->sequence(), 7u);
  }
}

TEST_F(AccessState, AKeyPushesOnlyItsOwnEntriesOutOfTheAuditLog) {
  Load("key: 'quiet'", 5);
  Load("key: 'busy'", partition::kAuditEntriesLimit - 5);
  Record("key: 'busy'", partition::kAuditRoomVersion - 1);
  EXPECT_EQ(EntriesOf("quiet"), 4) << "older commands keep their effect";
  for (int i = 0; i < 20; ++i) Record("key: 'busy'");
  EXPECT_EQ(EntriesOf("quiet"), 4);
  EXPECT_EQ(EntriesOf("busy"), partition::kAuditEntriesLimit);
  EXPECT_EQ(state_.audit_log().back()->sequence(), partition::kAuditEntriesLimit + 21u);
}

TEST_F(AccessState, TemporaryCredentialsShareOneRoomInTheAuditLog) {
  Load("key: 'app'", 2);
  Load("key: 'app' holder: 'quiet'", 2);
  Load("key: 'app' holder: 'busy'", partition::kAuditEntriesLimit - 2);
  for (int i = 0; i < 10; ++i) {
    Record("key: 'app' holder: 'busy' temporary: true");
    Record(absl::StrCat("key: 'app' holder: 'new", i, "' temporary: true"));
    Record("key: 'app' temporary: true");
  }
  EXPECT_EQ(std::ssize(state_.audit_log()), partition::kAuditEntriesLimit + 2);
  EXPECT_EQ(EntriesOf("app"), 2 + 10);
  EXPECT_EQ(EntriesOf("app", "quiet"), 2);
}

TEST_F(AccessState, InAFullAuditLogTheBusiestKeyMakesRoom) {
  Load("key: 'quiet'", 1);
  for (int key = 0; key < 8; ++key) Load(absl::StrCat("key: 'k", key, "'"), 2125);
  Load("key: 'busiest'", 2999);
  ASSERT_EQ(std::ssize(state_.audit_log()), partition::kAuditSubjectLimit);
  for (int key = 0; key < 10; ++key) Record(absl::StrCat("key: 'new", key, "'"));
  EXPECT_EQ(std::ssize(state_.audit_log()), partition::kAuditSubjectLimit);
  EXPECT_EQ(EntriesOf("quiet"), 1);
  EXPECT_EQ(EntriesOf("busiest"), 2989);
}

}  // namespace
}  // namespace fastpath::auth
