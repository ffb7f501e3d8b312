// Apply needs bounded memory, although a decoded item takes up to eighty times its bytes
// (partition/DESIGN.md "Limits"). This is a separate program because it replaces operator new.
#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <new>

#include "tests/partition/transact_fixture.h"

namespace {

size_t living = 0;
size_t most = 0;

}  // namespace

void* operator new(size_t bytes) {
  void* memory = std::malloc(bytes);
  if (memory == nullptr) std::abort();
  living += malloc_usable_size(memory);
  most = std::max(most, living);
  return memory;
}
// AddressSanitizer has its own version, whose memory the operator delete below could not free.
void* operator new(size_t bytes, const std::nothrow_t&) noexcept { return operator new(bytes); }
void operator delete(void* memory) noexcept {
  if (memory != nullptr) living -= malloc_usable_size(memory);
  std::free(memory);
}
void operator delete(void* memory, size_t) noexcept { operator delete(memory); }

namespace fastpath::partition::testing {
namespace {

constexpr size_t kItems = 60;
constexpr size_t kMegabyte = 1'000'000;

class ApplyMemory : public TransactTest {
 protected:
  ApplyMemory() : keys_(KeysIn(0, kHalf - 1, kItems, "large")) {
    for (const std::string& key : keys_) {
      // As large as an item may be: a NULL in a list counts two bytes.
      std::vector<model::Value> nulls(200'000);
      a_.Run(PutOf(I({{"pk", S(key)}, {"nulls", model::Value::List(std::move(nulls))}})));
    }
  }
  // The peak memory of `work`, beyond the memory already in use.
  template <class Work>
  size_t MostMegabytes(const Work& work) {
    const size_t before = living;
    most = living;
    work();
    return (most - before) / kMegabyte;
  }

  const std::vector<std::string> keys_;
};

TEST_F(ApplyMemory, OfATransactionOverManyLargeItemsIsBounded) {
  std::vector<command::Write> writes;
  for (const std::string& key : keys_) writes.push_back(Inc(key));
  const command::Command begin = New().Begin(std::move(writes));
  command::Outcome outcome;
  EXPECT_LT(MostMegabytes([&] { outcome = a_.Run(begin); }), 200u);
  const Codes codes = CodesOf(outcome.transact());
  ASSERT_EQ(codes.size(), kItems);
  EXPECT_EQ(codes[0], api::OK);
  EXPECT_TRUE(std::find(codes.begin(), codes.end(), api::TOO_LARGE) != codes.end());
}

TEST_F(ApplyMemory, OfUpdatesOfManyLargeItemsAtOnceIsBounded) {
  EXPECT_LT(MostMegabytes([&] {
              for (const std::string& key : keys_) a_.log.Append(Inc(key));
              a_.replica->Apply(a_.log);
            }),
            300u);
  for (const std::string& key : keys_) EXPECT_EQ(a_.Number(key), 1);
}

// The size of the rows read does not bound the size of the results.
TEST_F(ApplyMemory, OfUpdatesThatMakeSmallItemsLargeIsBounded) {
  constexpr int kCopies = 98;
  const std::vector<std::string> keys = KeysIn(0, kHalf - 1, kItems, "small");
  for (const std::string& key : keys) {
    std::vector<model::Value> nulls(2'000);
    a_.Run(PutOf(I({{"pk", S(key)}, {"nulls", model::Value::List(std::move(nulls))}})));
  }
  api::UpdateTree copy;
  for (int i = 0; i < kCopies; ++i) {
    api::SetAction* set = copy.add_set();
    *set->mutable_path() = P("copy" + std::to_string(i));
    *set->mutable_value()->mutable_operand()->mutable_path() = P("nulls");
  }
  EXPECT_LT(MostMegabytes([&] {
              for (const std::string& key : keys) a_.log.Append(UpdateOf(S(key), copy));
              a_.replica->Apply(a_.log);
            }),
            200u);
  for (const std::string& key : keys) {
    EXPECT_EQ(a_.Item(key).size(), static_cast<size_t>(kCopies + 2));
  }
}

}  // namespace
}  // namespace fastpath::partition::testing
