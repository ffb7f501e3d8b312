// Never-change: another layout or digest needs another property name.
//
//   filter := block+           a partition has four bits in block (digest >> 32) mod blocks
//   block  := u8{8}            bit i is bit i mod 8 of byte i / 8
//
// The four bits are numbered by the digest's lowest four groups of six bits.
#include "storage/partition_filter.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "storage/keys.h"

namespace fastpath::storage {
namespace {

constexpr char kPartitionFilterProperty[] = "fastpath.partitions";
constexpr size_t kFilterBlockBits = 64;
constexpr size_t kPartitionsPerFilterBlock = 5;  // About 1 % of the files are read in vain.

// Mixes like SplitMix64, since the hashes of a group's index rows are alike in many bits.
PartitionDigest DigestOfPartition(const DataKeyParts& key) {
  uint64_t x = key.hash + key.space * uint64_t{0x9e3779b97f4a7c15};
  x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
  x = (x ^ x >> 27) * 0x94d049bb133111eb;
  return PartitionDigest{x ^ x >> 31};
}

std::array<size_t, 4> FilterBitsOf(PartitionDigest partition, size_t filter_bytes) {
  auto digest = static_cast<uint64_t>(partition);
  const size_t block = (digest >> 32) % (filter_bytes * 8 / kFilterBlockBits);
  std::array<size_t, 4> bits{};
  for (size_t& bit : bits) {
    bit = block * kFilterBlockBits + digest % kFilterBlockBits;
    digest /= kFilterBlockBits;
  }
  return bits;
}

class PartitionCollector : public rocksdb::TablePropertiesCollector {
 public:
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice&, rocksdb::EntryType,
                             rocksdb::SequenceNumber, uint64_t) override {
    if (const std::optional<DataKeyParts> parts = ParseDataKey({key.data(), key.size()})) {
      const PartitionDigest partition = DigestOfPartition(*parts);
      if (partitions_.empty() || partitions_.back() != partition) partitions_.push_back(partition);
    }
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    std::string& filter = (*properties)[kPartitionFilterProperty];
    filter.assign((partitions_.size() / kPartitionsPerFilterBlock + 1) * kFilterBlockBits / 8, 0);
    for (const PartitionDigest partition : partitions_) {
      for (const size_t bit : FilterBitsOf(partition, filter.size())) {
        filter[bit / 8] = static_cast<char>(filter[bit / 8] | 1 << bit % 8);
      }
    }
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return kPartitionFilterProperty; }

 private:
  std::vector<PartitionDigest> partitions_;
};

class PartitionCollectors : public rocksdb::TablePropertiesCollectorFactory {
 public:
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new PartitionCollector;
  }
  const char* Name() const override { return kPartitionFilterProperty; }
};

}  // namespace

std::optional<PartitionDigest> OnlyPartitionOf(const KeyRange& range) {
  const std::optional<DataKeyParts> first = ParseDataKey(range.begin);
  const std::optional<DataKeyParts> last = ParseDataKey(range.end);
  if (!first || !last || first->space != last->space || first->hash != last->hash) {
    return std::nullopt;
  }
  return DigestOfPartition(*first);
}

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> AddPartitionFilters() {
  return std::make_shared<PartitionCollectors>();
}

bool MayHold(const rocksdb::TableProperties& file, PartitionDigest partition) {
  static const std::string* const name = new std::string(kPartitionFilterProperty);
  const auto found = file.user_collected_properties.find(*name);
  if (found == file.user_collected_properties.end()) return true;
  const std::string& filter = found->second;
  if (filter.size() * 8 < kFilterBlockBits) return true;
  return std::ranges::all_of(FilterBitsOf(partition, filter.size()),
                             [&](size_t bit) { return (filter[bit / 8] >> bit % 8 & 1) != 0; });
}

}  // namespace fastpath::storage
