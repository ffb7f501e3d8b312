#include "bench/join/shop.h"

#include "absl/strings/str_cat.h"
#include "bench/program.h"

namespace fastpath::bench {

Database::Database(const std::string& url) : connection_(hybrid::Connection::Open({url})) {
  if (!connection_.ok()) Die(connection_.status().ToString());
}

hybrid::Rows Database::Run(const std::string& sql, uint64_t id) {
  const auto rows = connection_->Run({{sql, {absl::StrCat(id)}}}, "run the load",
                                     Clock::now() + std::chrono::minutes(1));
  if (!rows.ok()) Die(rows.status().ToString());
  return rows->front();
}

client::Item PageOf(client::Result<client::GetAnswer> got) {
  if (!got.ok()) Die(absl::StrCat("a get failed: ", got.message()));
  if (!got->item) Die("an order has no item");
  return *std::move(got->item);
}

}  // namespace fastpath::bench
