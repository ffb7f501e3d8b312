#include "tests/sim/regions/ledger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fastpath::sim {

Written& Ledger::Begin(CopyId copy, const Change& change) {
  Written& write = writes_.emplace_back();
  write.number = writes_.size();
  write.copy = copy;
  write.change = change;
  write.round = round_;
  write.may_be_lost = std::ranges::count(gone_, copy) > 0;
  write.earliest = reached_[{copy, change.key}] + 1;
  by_key_[change.key].push_back(&write);
  return write;
}

void Ledger::Reached(CopyId copy, const std::string& key, uint64_t stamp) {
  uint64_t& reached = reached_[{copy, key}];
  reached = std::max(reached, stamp);
}

void Ledger::Leaves(CopyId copy) {
  gone_.push_back(copy);
  for (Written& write : writes_) {
    if (write.copy == copy && write.state == Written::kUnknown) write.may_be_lost = true;
  }
}

void Ledger::Dies(CopyId copy) {
  gone_.push_back(copy);
  for (Written& write : writes_) {
    if (write.copy == copy && write.round == round_) write.may_be_lost = true;
  }
}

Written* Ledger::Find(WriteNumber number) {
  return number == 0 || number > writes_.size() ? nullptr : &writes_[number - 1];
}

const Written* Ledger::Find(const std::string& key, WriteNumber number) const {
  if (number == 0 || number > writes_.size()) return nullptr;
  const Written& write = writes_[number - 1];
  return write.change.key == key && write.possible() ? &write : nullptr;
}

const std::vector<const Written*>& Ledger::Of(const std::string& key) const {
  static const std::vector<const Written*> kNone;
  const auto found = by_key_.find(key);
  return found == by_key_.end() ? kNone : found->second;
}

std::string Ledger::Describe(const std::string& key) const {
  static constexpr const char* kKinds[] = {"put", "edit", "increment", "delete"};
  std::string out;
  for (const Written* write : Of(key)) {
    if (write->round + 1 < round_ || !write->possible()) continue;
    const Change& change = write->change;
    absl::StrAppend(&out, "\n  round ", write->round, ", place ", write->copy.place, ": ",
                    kKinds[change.kind], " ", write->number, change.counts ? " that counts" : "",
                    write->state == Written::kUnknown ? ", unknown" : "",
                    write->may_be_lost ? ", perhaps lost" : "", ", at ", write->earliest);
    if (write->latest != write->earliest) absl::StrAppend(&out, " to ", write->latest);
    if (change.expires_s != 0) absl::StrAppend(&out, ", until ", change.expires_s);
    if (write->before) absl::StrAppend(&out, ", on ", DescribeItem(*write->before));
  }
  return out;
}

}  // namespace fastpath::sim
