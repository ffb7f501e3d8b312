#include "client/hybrid/verify/round.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {
namespace {

std::string RoundName(const std::string& pair, const Mapping& mapping) {
  return absl::StrCat(pair, "/verify/", mapping.name);
}

std::vector<client::Value> ValuesAt(const client::Item& item, const char* name) {
  const client::Value* const value = item.Find(name);
  if (value == nullptr || !value->is(model::Type::kList)) return {};
  return {value->list().begin(), value->list().end()};
}

}  // namespace

absl::StatusOr<std::optional<VerifyRound>> ReadRound(client::Client& client,
                                                     const std::string& pair,
                                                     const Mapping& mapping) {
  const auto got = client.Get(client::Key(kPairTable, RoundName(pair, mapping))).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the progress of a verification");
  if (!got->item) return std::nullopt;
  const client::Item& item = *got->item;
  VerifyRound round{TextAt(item, "run"),        NumberAt(item, "ended"),
                    NumberAt(item, "verified"), NumberAt(item, "differences"),
                    TruthAt(item, "drifted"),   NumberAt(item, "turn")};
  VerifyPlace& place = round.place;
  place.order = TextAt(item, "order");
  place.rows_done = TruthAt(item, "rows_done");
  place.rows = NumberAt(item, "rows");
  for (const client::Value& text : ValuesAt(item, "last")) {
    if (text.is(model::Type::kBinary)) place.last.push_back(text.text());
  }
  if (const std::vector<client::Value> key = ValuesAt(item, "last_item"); !key.empty()) {
    place.last_item.emplace(mapping.into, key[0]);
    if (key.size() > 1) place.last_item->sort = key[1];
  }
  return round;
}

absl::Status SaveRound(client::Client& client, const std::string& pair, const Mapping& mapping,
                       const VerifyRound& round) {
  const VerifyPlace& place = round.place;
  std::vector<client::Value> last;  // Binary, since a row's key need not be UTF-8.
  for (const std::string& text : place.last) last.push_back(client::Value::Binary(text));
  std::vector<client::Value> key;
  if (place.last_item) key.push_back(place.last_item->partition);
  if (place.last_item && place.last_item->sort) key.push_back(*place.last_item->sort);
  const client::Item item = client::MakeItem({{"key", RoundName(pair, mapping)},
                                              {"run", round.run},
                                              {"ended", round.ended_s},
                                              {"verified", round.verified_s},
                                              {"differences", round.differences},
                                              {"drifted", round.drifted},
                                              {"turn", round.turn_us},
                                              {"order", place.order},
                                              {"last", client::Value::List(std::move(last))},
                                              {"rows_done", place.rows_done},
                                              {"last_item", client::Value::List(std::move(key))},
                                              {"rows", place.rows}});
  const auto put = client.Put(kPairTable, item).Wait();
  return put.ok() ? absl::OkStatus()
                  : ToStatus(put.failure(), "save the progress of a verification");
}

}  // namespace fastpath::hybrid
