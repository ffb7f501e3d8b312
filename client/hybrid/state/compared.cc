#include "client/hybrid/state/compared.h"

#include <algorithm>
#include <utility>

#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {
namespace {

bool MayBeKey(const client::Value& value) {
  using model::Type;
  return value.is(Type::kMap) &&
         std::all_of(value.map().begin(), value.map().end(), [](const auto& entry) {
           const Type type = entry.second.type();
           return type == Type::kString || type == Type::kNumber || type == Type::kBinary;
         });
}

}  // namespace

ComparedReads::ComparedReads(client::Client& client, const std::string& pair,
                             const std::string& mapping)
    : client_(client),
      pair_(pair),
      mapping_(mapping),
      handed_(kPairTable, pair + "/compare/" + mapping),
      evidence_(kPairTable, pair + "/compared/" + mapping) {}

absl::Status ComparedReads::HandIn(const HandedReads& reads) {
  std::vector<client::Value> keys;
  for (const client::Item& key : reads.keys) keys.push_back(client::Value::Map(key));
  client::Update update;
  update.Add("equal", reads.equal);
  update.Set("reads", client::ListAppend(client::IfNotExists("reads", client::List({})),
                                         client::Value::List(std::move(keys))));
  const client::Condition room =
      client::AttrNotExists("reads") || client::Size("reads") < kKeysLimit;
  const auto done = client_.Update(handed_, update, room).Wait();
  return done.ok() ? absl::OkStatus() : ToStatus(done.failure(), "hand in compared reads");
}

absl::StatusOr<HandedReads> ComparedReads::Take() {
  HandedReads reads;
  // Looks first, so that an idle entity costs no write.
  const auto got =
      client_.Get(handed_, client::GetOptions().Projection({client::Path("key")})).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "look for compared reads");
  if (!got->item) return reads;
  const auto taken = client_.Delete(handed_, client::DeleteOptions().ReturnOld()).Wait();
  if (!taken.ok()) return ToStatus(taken.failure(), "take compared reads");
  if (!taken->item) return reads;
  reads.equal = NumberAt(*taken->item, "equal");
  const client::Value* const keys = taken->item->Find("reads");
  if (keys == nullptr || !keys->is(model::Type::kList)) return reads;
  for (const client::Value& key : keys->list()) {
    if (MayBeKey(key)) reads.keys.push_back(key.map());
  }
  return reads;
}

absl::StatusOr<Evidence> ComparedReads::Read(Mode mode) {
  if (FastpathLeads(mode)) return Read(Evidence::kWayBack);
  const auto record = Records(client_, pair_).ReadMapping(mapping_);
  if (!record.ok()) return record.status();
  return *record ? Read((*record)->run) : Evidence();
}

absl::Status ComparedReads::Forget() {
  const auto deleted = client_.Delete(evidence_).Wait();
  return deleted.ok() ? absl::OkStatus() : ToStatus(deleted.failure(), "forget compared reads");
}

absl::StatusOr<Evidence> ComparedReads::Read(const std::string& run) {
  const auto got = client_.Get(evidence_).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the count of compared reads");
  if (!got->item || TextAt(*got->item, "run") != run) return Evidence{run};
  const client::Item& item = *got->item;
  return Evidence{run, NumberAt(item, "clean"), NumberAt(item, "mismatches"),
                  TextsAt(item, "latest")};
}

absl::Status ComparedReads::Count(const std::string& run, uint64_t reads,
                                  const std::vector<std::string>& mismatches) {
  while (true) {
    const absl::StatusOr<Evidence> before = Read(run);
    if (!before.ok()) return before.status();
    std::vector<std::string> latest = before->latest;
    for (const std::string& mismatch : mismatches) {
      std::erase(latest, mismatch);
      latest.push_back(mismatch);
      if (latest.size() > Evidence::kLatestLimit) latest.erase(latest.begin());
    }
    client::Update update;
    update.Set("run", run)
        .Set("clean", mismatches.empty() ? before->clean + reads : 0)
        .Set("mismatches", before->mismatches + mismatches.size())
        .Set("latest", TextList(latest));
    // A daemon that was suspended must not erase a mismatch that its successor has found.
    const client::Condition same =
        !(client::Attr("run") == run) || client::Attr("mismatches") == before->mismatches;
    const auto saved = client_.Update(evidence_, update, same).Wait();
    if (saved.ok()) return absl::OkStatus();
    if (saved.code() != api::CONDITION_FAILED)
      return ToStatus(saved.failure(), "count compared reads");
  }
}

}  // namespace fastpath::hybrid
