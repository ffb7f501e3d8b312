// The messages that a healthy cluster does not give. tests/gateway has the others.
#include <gtest/gtest.h>

#include <string>

#include "node/gateway/http/error.h"

namespace fastpath::node::gateway {
namespace {

TEST(Messages, AMistakeNamesNoFieldOfTheNativeProtocol) {
  EXPECT_EQ(ValidationError("items[3]: The provided key element does not match the schema").message,
            "The provided key element does not match the schema");
  EXPECT_EQ(ValidationError("items[0]: condition.all[1].exists: an empty attribute name").message,
            "One or more parameter values were invalid: an empty attribute name");
  for (const char* kept : {"", ": ", "items[", "update.a", "update.a b: c", "job.json: damaged"}) {
    EXPECT_EQ(ValidationError(kept).message, kept);
  }
}

TEST(Messages, ARefusalRepeatsOnlyTheEndsOfALongInput) {
  std::string input;
  for (int i = 0; i < 1'000'000; ++i) input += "€";
  for (const auto refuse : {ValidationError, SerializationError}) {
    const std::string message = refuse("Value '" + input + "' is too long").message;
    EXPECT_LT(message.size(), 17'000u);
    EXPECT_TRUE(message.starts_with("Value '€") && message.ends_with("€' is too long"));
    EXPECT_NE(message.find("€...€"), std::string::npos);
  }
}

TEST(Messages, AFailureKeepsItsCauseButNamesNoGroupOrAddress) {
  const std::string late = "no answer within 10000 ms";
  EXPECT_EQ(InternalError(late).message, late);
  EXPECT_EQ(
      InternalError(
          late +
          "; last: 10.0.0.1:7400: NOT_READY: group number 3 (as in the files) has no known leader")
          .message,
      late + ": a part of the cluster is not available");
  EXPECT_EQ(
      InternalError(late + "; last: 10.0.0.1:7400: NOT_LEADER: group 3 is led by node 2").message,
      late + ": a part of the cluster is not available");
  EXPECT_EQ(
      InternalError(late + "; last: [::1]:7400: OVERLOADED: no space: the disk is full").message,
      late + ": no space: the disk is full");
  EXPECT_EQ(InternalError(late + "; last: 10.0.0.1:7400: Connection refused").message,
            late + ": a node did not serve the request");
  EXPECT_EQ(ServiceError("ThrottlingException", "too many transact-gets are under way").message,
            "too many reading transactions are under way");
}

}  // namespace
}  // namespace fastpath::node::gateway
