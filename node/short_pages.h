// Shortens the pages of queries and scans to a small budget, so that one page's debt does not stop
// all other reads for long (node/DESIGN.md "Budgets"). A page that reaches the end stays whole,
// because many programs never ask for a second one.
//
// The whole page is read first. If it is too costly, and a further one would follow, it is read
// again with a lower limit of items. For a scan only the following groups may know that, so they
// count their items.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "node/index_router.h"

namespace fastpath::node {

class ShortPages {
 public:
  // Serves a query, scan or export without any budget.
  using Read = std::function<void(const api::Request&, ReplyDone)>;

  ShortPages(const GroupCalls* calls, IndexRouter* indexes, Read read);

  // The budget admits so many units in a second.
  void Serve(api::Request request, double units_per_second, ReplyDone done);

 private:
  struct Job;
  using JobPtr = std::unique_ptr<Job>;

  void ReadPage(JobPtr job);
  void Judge(JobPtr job);
  // `scan` has read `part`, and left room in its page.
  void LookPast(api::ScanRequest scan, const api::PageResult& part, JobPtr job);
  void Shorten(JobPtr job);

  const GroupCalls* const calls_;
  IndexRouter* const indexes_;
  const Read read_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
