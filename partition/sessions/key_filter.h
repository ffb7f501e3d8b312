// A Bloom filter that grows with its keys. It says that a key was certainly not added, or that it
// may have been; one to three absent keys in a hundred pass.
//
// Value type. Memory: 2 to 8 bytes a key.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace fastpath::partition {

class KeyFilter {
 public:
  // With about the right `expected_keys`, a look-up touches one word.
  explicit KeyFilter(size_t expected_keys = 0) : expected_keys_(expected_keys) {}

  // `hash` is a well-mixed hash of the key.
  void Add(uint64_t hash) {
    if (room_ == 0) {
      room_ = std::max({kLeastKeys, expected_keys_, 3 * keys_});
      parts_.emplace_back(room_ / kKeysPerWord);
    }
    Part& part = parts_.back();
    part[WordOf(hash, part)] |= BitsOf(hash);
    --room_;
    ++keys_;
  }
  bool MayHave(uint64_t hash) const {
    const uint64_t bits = BitsOf(hash);
    return std::ranges::any_of(
        parts_, [&](const Part& part) { return (part[WordOf(hash, part)] & bits) == bits; });
  }
  size_t keys() const { return keys_; }

 private:
  using Part = std::vector<uint64_t>;
  static constexpr size_t kLeastKeys = 256;
  static constexpr size_t kKeysPerWord = 4;

  // The upper half of the hash chooses a word, and the lower half five bits in it.
  static size_t WordOf(uint64_t hash, const Part& part) { return (hash >> 32) * part.size() >> 32; }
  static uint64_t BitsOf(uint64_t hash) {
    uint64_t bits = 0;
    for (int shift = 0; shift < 30; shift += 6) bits |= uint64_t{1} << (hash >> shift & 63);
    return bits;
  }

  size_t expected_keys_;
  std::vector<Part> parts_;  // Keys go into the last one.
  size_t room_ = 0;          // In the last part.
  size_t keys_ = 0;
};

}  // namespace fastpath::partition
