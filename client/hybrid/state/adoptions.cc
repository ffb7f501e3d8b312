#include "client/hybrid/state/adoptions.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/record_fields.h"
#include "client/pages.h"
#include "client/primitives/random.h"

namespace fastpath::hybrid {
namespace {

client::Key AdoptionKey(const Records& records, const std::string& mapping) {
  return client::Key(kPairTable, absl::StrCat(records.pair(), "/adopt/", mapping));
}

}  // namespace

absl::Status NoteAdoption(Records& records, const std::string& mapping, const Adoption& reasons) {
  client::Update update;
  update.Set("token", client::NewToken());
  if (reasons.restored) update.Set("restored", true);
  if (reasons.asked) update.Set("asked", true);
  if (!reasons.formers.empty()) update.Set("formers", TextList(reasons.formers));
  const auto noted = records.client().Update(AdoptionKey(records, mapping), update).Wait();
  return noted.ok() ? absl::OkStatus() : ToStatus(noted.failure(), "note items to adopt");
}

absl::StatusOr<Adoption> ReadAdoption(Records& records, const std::string& mapping) {
  const auto got = records.client().Get(AdoptionKey(records, mapping)).Wait();
  if (got.code() == api::TABLE_NOT_FOUND) return Adoption();
  if (!got.ok()) return ToStatus(got.failure(), "read the note of items to adopt");
  if (!got->item) return Adoption();
  const client::Item& note = *got->item;
  Adoption read{TruthAt(note, "restored"), TruthAt(note, "asked"), TextsAt(note, "formers"),
                TextAt(note, "token")};
  if (note.Find("former") != nullptr) read.formers.push_back(TextAt(note, "former"));
  return read;
}

absl::Status EndAdoption(Records& records, const std::string& mapping, const Adoption& read) {
  if (read.token.empty()) return absl::OkStatus();
  const client::DeleteOptions unchanged(client::Attr("token") == read.token);
  const auto ended = records.client().Delete(AdoptionKey(records, mapping), unchanged).Wait();
  if (ended.ok() || ended.code() == api::CONDITION_FAILED) return absl::OkStatus();
  return ToStatus(ended.failure(), "remove the note of items to adopt");
}

absl::StatusOr<bool> OtherPairWrites(Records& records, const std::string& table) {
  const auto found = records.client().DescribeTable(table).Wait();
  if (!found.ok()) return ToStatus(found.failure(), absl::StrCat("look at the table ", table));
  client::Pages pages(records.client(), kPairTable,
                      client::ScanOptions()
                          .Filter(client::Attr("space") == found->space())
                          .Projection({client::Path("key")}));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), "read the state of other pairs");
    for (const client::Item& record : page->items) {
      if (!TextAt(record, "key").starts_with(records.pair() + "/")) return true;
    }
  }
  return false;
}

}  // namespace fastpath::hybrid
