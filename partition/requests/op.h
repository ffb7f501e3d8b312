// The operations under which a node counts requests. Several kinds of request may share one.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>

namespace fastpath::requests {

enum class Op : uint8_t {
  kWrite,
  kGet,
  kEventualGet,
  kExport,
  kTable,
  kMap,
  kAdmin,
  kUnknown,
  kQuery,
  kScan,
  kTransactWrite,
  kTransactGet,
  kReadStream,
  kReadOwed,
  kSettleOwed,
  kReadStates,
  kRegion,
  kBarrier,
  kRelay,
};

enum class Workload : uint8_t {
  // Applications read and write items. These requests make a group hot, and background work yields
  // to them.
  kItemReads,
  kItemWrites,
  kLongPolls,  // These requests wait on purpose, so they are never slow.
  kOther,
};

struct OpTraits {
  const char* name;  // The label `op` of the metrics. Never change it.
  Workload workload;
};

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
#pragma GCC diagnostic error "-Wmissing-field-initializers"
constexpr OpTraits TraitsOf(Op op) {
  switch (op) {
    case Op::kWrite:
      return {"write", Workload::kItemWrites};
    case Op::kGet:
      return {"get", Workload::kItemReads};
    case Op::kEventualGet:
      return {"get_eventual", Workload::kItemReads};
    case Op::kExport:
      return {"export", Workload::kOther};
    case Op::kTable:
      return {"table", Workload::kOther};
    case Op::kMap:
      return {"map", Workload::kOther};
    case Op::kAdmin:
      return {"admin", Workload::kOther};
    case Op::kUnknown:
      return {"unknown", Workload::kOther};
    case Op::kQuery:
      return {"query", Workload::kItemReads};
    case Op::kScan:
      return {"scan", Workload::kItemReads};
    case Op::kTransactWrite:
      return {"transact_write", Workload::kItemWrites};
    case Op::kTransactGet:
      return {"transact_get", Workload::kItemReads};
    case Op::kReadStream:
      return {"read_stream", Workload::kLongPolls};
    case Op::kReadOwed:
      return {"read_owed", Workload::kOther};
    case Op::kSettleOwed:
      return {"settle_owed", Workload::kOther};
    case Op::kReadStates:
      return {"read_states", Workload::kLongPolls};
    case Op::kRegion:
      return {"region", Workload::kLongPolls};
    case Op::kBarrier:
      return {"barrier", Workload::kLongPolls};
    case Op::kRelay:
      return {"relay", Workload::kLongPolls};
  }
  return {nullptr, Workload::kOther};
}
#pragma GCC diagnostic pop

constexpr const char* OpName(Op op) { return TraitsOf(op).name; }
constexpr Workload WorkloadOf(Op op) { return TraitsOf(op).workload; }

// The number of operations.
inline constexpr size_t kOps = [] {
  size_t count = 0;
  while (OpName(static_cast<Op>(count)) != nullptr) ++count;
  return count;
}();

}  // namespace fastpath::requests
