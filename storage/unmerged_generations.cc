#include "storage/unmerged_generations.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace fastpath::storage {

uint64_t UnmergedGenerations::Count(rocksdb::DB* db) {
  uint64_t version = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  if (std::exchange(counted_version_, version) == version) return count_;
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  std::vector<std::pair<std::string_view, bool>> bounds;  // True: a file ends with this key.
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.level != 0) continue;
    bounds.emplace_back(file.smallestkey, false);
    bounds.emplace_back(file.largestkey, true);
  }
  std::ranges::sort(bounds);
  uint64_t open = 0;
  count_ = 0;
  for (const auto& [key, ends] : bounds) {
    open = ends ? open - 1 : open + 1;
    count_ = std::max(count_, open);
  }
  return count_;
}

}  // namespace fastpath::storage
