#include "node/bulk_requests.h"

#include "node/environment/background_budget.h"
#include "partition/model/backup_rows.h"

namespace fastpath::node {
namespace {

constexpr size_t kAccountNameLimitBytes = 255;

// Each table has its own account, so a scan of a small table does not wait behind a large one.
std::string ScansOf(const std::string& table) {
  return "scan " + table.substr(0, kAccountNameLimitBytes);
}

}  // namespace

std::string BulkAccountOf(const api::Request& request) {
  if (request.has_scan()) return ScansOf(request.scan().table());
  if (request.has_export_()) return ScansOf(request.export_().table());
  if (request.has_read_states()) return "regions";
  if (request.has_verify_index()) return "verify";
  return request.backup().has_read() ? "backup" : "load";
}

int64_t BulkUnitsOf(const api::Request& request, size_t bytes) {
  const int64_t rows = request.has_write() ? 1 : model::CountRows(request.backup().load().rows());
  return work_units::kRequest + rows * work_units::kWrittenRow + work_units::OfSentBytes(bytes);
}

int64_t BulkUnitsOf(const api::Reply& reply) {
  constexpr uint64_t kVerifiedRow = 4;        // It needs a look-up of its counterpart.
  constexpr uint64_t kStateRows = 2;          // An item and its clock row.
  constexpr uint64_t kSamePageStates = 1000;  // Such an answer does not tell how many it has read.
  const uint64_t states = reply.read_states().same()
                              ? kSamePageStates
                              : static_cast<uint64_t>(reply.read_states().states_size());
  const uint64_t rows = reply.page().scanned_count() +
                        static_cast<uint64_t>(reply.export_().items_size()) + kStateRows * states +
                        static_cast<uint64_t>(model::CountRows(reply.backup().rows())) +
                        kVerifiedRow * (reply.verify_index().items() + reply.verify_index().rows());
  return static_cast<int64_t>(rows) + work_units::OfReadBytes(reply.page().scanned_bytes()) +
         work_units::OfSentBytes(reply.ByteSizeLong());
}

}  // namespace fastpath::node
