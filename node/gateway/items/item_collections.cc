#include "node/gateway/items/item_collections.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/gateway/wire/values.h"
#include "partition/model/codec.h"
#include "partition/model/json.h"

namespace fastpath::node::gateway {
namespace {

constexpr Micros kEstimateTimeout_us = 1'000'000;  // The write is done, and its answer waits.
constexpr uint64_t kBytesPerGigabyte = uint64_t{1} << 30;

// A response that waits for its estimates.
struct PendingMetrics {
  void Estimated(const std::string& table, const std::string& key, const Answer& answer) {
    if (answer.outcome == Outcome::kOk) {
      const uint64_t low = answer.reply.table_size().bytes() / kBytesPerGigabyte;
      by_table[table].push_back(absl::StrCat(R"({"ItemCollectionKey":)", key,
                                             R"(,"SizeEstimateRangeGB":[)", low, ".0,", low + 1,
                                             ".0]}"));
    }
    if (--missing > 0) return;
    if (!by_table.empty()) {
      std::string& body = response.body;
      body.pop_back();  // The object's closing brace.
      absl::StrAppend(&body, body == "{" ? "" : ",", R"("ItemCollectionMetrics":)", AsJson(), "}");
    }
    end(std::move(response));
  }

  std::string AsJson() const {
    if (form == ItemCollections::Form::kSingle) return by_table.begin()->second.front();
    model::JsonWriter json;
    json.BeginObject();
    for (const auto& [table, collections] : by_table) {
      json.Name(table).BeginArray();
      for (const std::string& collection : collections) json.Raw(collection);
      json.EndArray();
    }
    return json.EndObject().Take();
  }

  ItemCollections::Form form;
  size_t missing;
  HttpResponse response;
  Call::End end;
  std::map<std::string, std::vector<std::string>> by_table;  // As JSON.
};

}  // namespace

ItemCollections::ItemCollections(Call& call, Form form)
    : call_(call), form_(form), wanted_(call.Text("ReturnItemCollectionMetrics") == "SIZE") {}

void ItemCollections::Note(const std::string& name, std::string_view item,
                           std::string_view partition) {
  const api::Table& table = *call_.core.FindTable(name);
  const auto is_local = [](const api::Index& index) { return index.local(); };
  if (std::none_of(table.indexes().begin(), table.indexes().end(), is_local)) return;
  if (partition.empty()) partition = model::FindEncoded(item, table.partition_key().name());
  api::Key key;
  key.set_partition(std::string(partition));
  model::JsonWriter json;
  WriteKey(json, key, table);
  keys_[{name, key.partition()}] = json.Take();
}

Call::End ItemCollections::TakeEnd() {
  if (keys_.empty()) return call_.TakeEnd();
  return [&core = call_.core, form = form_, keys = std::move(keys_),
          end = call_.TakeEnd()](HttpResponse response) mutable {
    if (response.status != 200) return end(std::move(response));
    const auto pending = std::make_shared<PendingMetrics>(
        PendingMetrics{form, keys.size(), std::move(response), std::move(end), {}});
    for (const auto& [collection, json] : keys) {
      api::Request request;
      request.mutable_table_size()->set_table(collection.first);
      request.mutable_table_size()->set_partition(collection.second);
      core.Call(std::move(request), Target::Key(), kEstimateTimeout_us,
                [pending, table = collection.first, key = json](const Answer& answer) {
                  pending->Estimated(table, key, answer);
                });
    }
  };
}

}  // namespace fastpath::node::gateway
