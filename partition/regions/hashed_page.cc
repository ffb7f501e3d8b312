#include "partition/regions/hashed_page.h"

#include "partition/model/key.h"
#include "partition/regions/clock.h"

namespace fastpath::partition::regions {
namespace {

std::string BytesOfWord(uint64_t word) {
  std::string bytes(sizeof word, '\0');
  for (size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<char>(word >> (8 * i));
  return bytes;
}

std::string HashInPage(const std::string& bytes) { return BytesOfWord(model::XxHash64(bytes, 0)); }

}  // namespace

void HashPage(api::ReadStatesResult& page, const std::string& known) {
  if (page.hashed()) return;
  page.set_hashed(true);
  for (api::ItemState& state : *page.mutable_states()) {
    if (!state.item().empty()) state.set_item(HashInPage(state.item()));
  }
  if (known.empty() || DigestOfPage(page) != known) return;
  page.set_same(true);
  page.clear_states();
}

std::string DigestOfPage(const api::ReadStatesResult& page) {
  std::string all;
  for (const api::ItemState& state : page.states()) {
    if (state.item().empty()) continue;
    const WriteId winner = DecodeClock(state.clock()).value_or(Clock()).winner;
    all.append(HashInPage(state.key().partition())).append(HashInPage(state.key().sort()));
    all.append(state.item()).append(BytesOfWord(winner.stamp)).append(BytesOfWord(winner.region));
  }
  return HashInPage(all);
}

}  // namespace fastpath::partition::regions
