#include "bench/join/items.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/generator/program.h"

namespace fastpath::bench {

Items::Items(const std::string& endpoint, std::string table, bool fresh)
    : client_(client::Client::Connect({.endpoints = {endpoint}})),
      table_(std::move(table)),
      fresh_(fresh) {
  if (!client_.ok()) Die(client_.status().ToString());
}

client::Operation<client::GetAnswer> Items::Get(uint64_t id) {
  return client_->Get({table_, id}, client::GetOptions().Fresh(fresh_).NoFresh(!fresh_));
}

std::optional<client::Item> Items::Take(client::Result<client::GetAnswer> got) {
  if (got.code() == api::NOT_FRESH) {
    NoteFailed(got.message());
    return std::nullopt;
  }
  if (!got.ok()) Die(absl::StrCat("a get failed: ", got.message()));
  if (!got->item) Die("a row has no item");
  const auto now = std::chrono::steady_clock::now();
  const std::chrono::nanoseconds pause = now - answered_.exchange(now);
  if (pause > pause_.load()) pause_ = pause;
  return std::move(got->item);
}

std::chrono::nanoseconds Items::LongestPause() const {
  return std::max(pause_.load(), std::chrono::steady_clock::now() - answered_.load());
}

void Items::NoteChecked(bool stale) {
  ++checked_;
  if (stale) ++stale_;
}

void Items::NoteFailed(std::string_view why) {
  if (failed_++ == 0) absl::FPrintF(stderr, "a read failed: %s\n", std::string(why));
}

}  // namespace fastpath::bench
