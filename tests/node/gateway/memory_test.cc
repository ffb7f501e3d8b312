// The memory of a call with a few large items: decoded, each takes up to eighty times its
// bytes. Counts all allocations by operator new, so it is a program of its own.
#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <new>

#include "tests/node/gateway/fixture.h"

namespace {

size_t living = 0;
size_t most = 0;
size_t ever = 0;  // In all; copies count too.

}  // namespace

// Not inline: the compiler would hold malloc against delete.
[[gnu::noinline]] void* operator new(size_t bytes) {
  void* memory = std::malloc(bytes);
  if (memory == nullptr) std::abort();
  living += malloc_usable_size(memory);
  ever += malloc_usable_size(memory);
  most = std::max(most, living);
  return memory;
}
// AddressSanitizer has its own, whose memory the operators below could not free.
void* operator new(size_t bytes, const std::nothrow_t&) noexcept { return operator new(bytes); }
void operator delete(void* memory) noexcept {
  if (memory != nullptr) living -= malloc_usable_size(memory);
  std::free(memory);
}
void operator delete(void* memory, size_t) noexcept { operator delete(memory); }

namespace fastpath::node::gateway {
namespace {

constexpr size_t kMegabyte = 1'000'000;

// As large as items may be: a NULL in a list counts two bytes, and is 14 of JSON.
TEST_F(GatewayTest, ABatchOfLargeItemsIsNotDecodedAllAtOnce) {
  model::Item item;
  item.Set("nulls", model::Value::List(std::vector<model::Value>(200'000)));
  const std::string encoded = model::EncodeItem(item);
  item = {};
  world.script = [&](uint32_t, const api::Request&) {
    api::Reply reply;
    reply.mutable_get()->set_found(true);
    reply.mutable_get()->set_item(encoded);
    return reply;
  };
  std::string keys;
  for (int i = 0; i < 20; ++i) {
    keys += (i > 0 ? "," : "") + (R"({"id":{"S":")" + std::to_string(i) + "\"}}");
  }
  const std::string body = R"({"RequestItems":{"things":{"Keys":[)" + keys + "]}}}";
  const size_t before = living;
  most = living;
  const HttpResponse response = Ask("BatchGetItem", body);
  EXPECT_EQ(response.status, 200);
  EXPECT_GT(response.body.size(), 50 * kMegabyte);
  EXPECT_LT((most - before) / kMegabyte, 200u);
}

// The message shows the refused value. Built once for each level around it, it would take a
// gigabyte.
TEST_F(GatewayTest, WhatLiesDeepIsShownOnce) {
  constexpr int kLevels = 400;
  std::string deep = R"({"S":")" + std::string(kMegabyte, 'x') + "\"}";
  for (int i = 0; i < kLevels; ++i) deep = R"({"L":[)" + deep + "]}";
  const size_t before = ever;
  const HttpResponse response =
      Ask("BatchGetItem", R"({"RequestItems":{"x":{"Keys":[{"id":)" + deep + "}]}}}");
  EXPECT_EQ(response.status, 400);
  EXPECT_NE(response.body.find("Map keys must satisfy constraint"), std::string::npos);
  EXPECT_LT(response.body.size(), kMegabyte) << "the message is shortened";
  EXPECT_LT((ever - before) / kMegabyte, 100u);
}

}  // namespace
}  // namespace fastpath::node::gateway
