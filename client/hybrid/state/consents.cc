#include "client/hybrid/state/consents.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/record_fields.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

std::string ConsentName(const Records& records, const std::string& mapping) {
  return absl::StrCat(records.pair(), "/consent/", mapping);
}

// Released programs take every item with a `space` for the record of a mapping.
Consent ConsentOf(const client::Item& note) {
  return {static_cast<uint32_t>(NumberAt(note, "of_space")), TextsAt(note, "prefixes"),
          TextsAt(note, "led"), TextsAt(note, "everywhere"), TruthAt(note, "given")};
}

}  // namespace

absl::Status SaveConsent(Records& records, const std::string& mapping, const Consent& consent) {
  const client::Item note = client::MakeItem({{"key", ConsentName(records, mapping)},
                                              {"of_space", consent.space},
                                              {"prefixes", TextList(consent.prefixes)},
                                              {"led", TextList(consent.led)},
                                              {"everywhere", TextList(consent.everywhere)},
                                              {"given", consent.given}});
  const auto put = records.client().Put(kPairTable, note).Wait();
  return put.ok() ? absl::OkStatus() : ToStatus(put.failure(), "save the consent to overwrite");
}

absl::StatusOr<std::optional<Consent>> ReadConsent(Records& records, const std::string& mapping) {
  const client::Key key(kPairTable, ConsentName(records, mapping));
  const auto got = records.client().Get(key).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the consent to overwrite");
  if (!got->item) return std::nullopt;
  return ConsentOf(*got->item);
}

absl::Status EndConsent(Records& records, const std::string& mapping) {
  const client::Key key(kPairTable, ConsentName(records, mapping));
  const auto gone = records.client().Delete(key).Wait();
  return gone.ok() ? absl::OkStatus() : ToStatus(gone.failure(), "remove the consent to overwrite");
}

absl::StatusOr<std::vector<TableSource>> ListSources(client::Client& client, uint32_t space) {
  std::vector<client::Path> paths;
  for (const char* name : {"key", "of_space", "prefixes", "led", "everywhere", "given", "shape"})
    paths.emplace_back(name);
  client::Pages pages(
      client, kPairTable,
      client::ScanOptions()
          .Filter(client::Attr("space") == space || client::Attr("of_space") == space)
          .Projection(paths));
  std::vector<TableSource> sources;
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (page.code() == api::TABLE_NOT_FOUND) break;
    if (!page.ok()) return ToStatus(page.failure(), "read the states of all pairs");
    for (const client::Item& item : page->items) {
      const std::string key = TextAt(item, "key");
      sources.push_back({key.substr(0, key.find('/')), key.substr(key.rfind('/') + 1),
                         TextsAt(item, "led"), TextsAt(item, "prefixes"), TextAt(item, "shape")});
      if (item.Find("of_space") != nullptr) sources.back().consent = ConsentOf(item);
    }
  }
  return sources;
}

}  // namespace fastpath::hybrid
