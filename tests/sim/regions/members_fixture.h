// Requests and views for the tests that change the members of the table "things".
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "partition/model/global_table.h"
#include "tests/sim/regions/world.h"
#include "tests/sim/requests.h"

namespace fastpath::sim::members_test {

using Answer = SimRegion::Answer;
using Copy = api::RegionResult::Copy;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <class Message>
Message Parsed(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

inline api::Table Things(const std::string& more = "") {
  return Parsed<api::Table>("name: 'things' partition_key { name: 'k' type: S } " + more);
}

inline constexpr char kByValue[] = "{ name: 'by_v' partition_key { name: 'v' type: S } }";

inline api::Request AboutRegions(const std::string& text) {
  return Parsed<api::Request>("region { table: 'things' " + text + " }");
}

inline api::Request PlainUpdate(const std::string& text) {
  return Parsed<api::Request>("update_table { name: 'things' " + text + " }");
}

inline ::testing::AssertionResult Works(const Answer& answer) {
  return Ok(answer) ? ::testing::AssertionSuccess()
                    : ::testing::AssertionFailure() << answer.reply.ShortDebugString();
}

inline void ExpectRefusal(const Answer& answer, api::Code code, const std::string& words) {
  EXPECT_EQ(answer.reply.code(), code) << answer.reply.message();
  EXPECT_THAT(answer.reply.message(), HasSubstr(words));
}

inline api::Table TableIn(SimRegion& region) { return region.Table(kTable).value_or(api::Table()); }

inline std::string ListIn(SimRegion& region) {
  return model::NamesOfRegions(TableIn(region).regions().members());
}

inline void PutMany(SimRegion& region, int count) {
  for (int i = 0; i < count; ++i) {
    ASSERT_TRUE(Works(region.Ask(Put(absl::StrCat(region.name(), i), "good"))));
  }
}

// The other regions merge this one's writes only that much later. A running leader would approach
// its clock slowly, so the region restarts.
inline void RunAhead(SimRegion& region, Micros distance) {
  region.Kill();
  region.Skew(distance);
  region.Start();
}

// A request to meta that runs while the test goes on.
class Pending {
 public:
  Pending(SimRegion& region, api::Request request, Micros deadline = kMinute)
      : client_(region.NewClient()) {
    client_->core().Call(std::move(request), SimRegion::Target::Group(0), deadline,
                         [this](Answer answer) { answer_ = std::move(answer); });
  }
  bool done() const { return answer_.has_value(); }
  const Answer& Await(World& world) {
    world.RunUntil([this] { return done(); });
    return *answer_;
  }

 private:
  std::optional<Answer> answer_;
  std::unique_ptr<ClientHost> client_;
};

inline Shape Configured(const std::function<void(node::NodeOptions&)>& change) {
  return {.edit = [change](Scenario& scenario) {
    scenario.configure = [change, usual = scenario.configure](size_t node, auto& options) {
      usual(node, options);
      change(options);
    };
  }};
}

// Changes the region's own list, as one step of a change would.
inline void ChangeList(SimRegion& region, const std::function<void(api::Membership&)>& edit) {
  api::UpdateTableRequest change = PlainUpdate("").update_table();
  api::Membership& next = *change.mutable_regions()->mutable_next() = TableIn(region).regions();
  *change.mutable_regions()->mutable_expected() = next.members();
  edit(next);
  ASSERT_TRUE(Works(region.ChangeHere(change)));
}

}  // namespace fastpath::sim::members_test
