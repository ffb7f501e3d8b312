#include "node/trace_log.h"

#include <spdlog/spdlog.h>

#include "absl/strings/escaping.h"
#include "node/slow_requests.h"

namespace fastpath::node {
namespace {

constexpr size_t kTraceLimitBytes = 128;
constexpr Micros kTraceNoticePause_us = 100'000;  // An overloaded node must not flood its log.

bool Noteworthy(Op op, api::Code code, Micros took) {
  return IsSlow(op, took) || code == api::UNKNOWN || code == api::DEADLINE ||
         code == api::INTERNAL || code == api::OVERLOADED || code == api::READ_ONLY ||
         code == api::BACKLOG_FULL;
}

}  // namespace

void TraceLog::Begin(uint64_t token, std::string_view trace) {
  traces_.emplace(token, trace.substr(0, kTraceLimitBytes));
}

void TraceLog::End(uint64_t token, Op op, api::Code code, Micros arrived, Micros now) {
  const auto trace = traces_.extract(token);
  if (trace.empty()) return;
  const bool notice = now >= next_notice_ && Noteworthy(op, code, now - arrived);
  if (notice) next_notice_ = now + kTraceNoticePause_us;
  const auto level = notice ? spdlog::level::warn : spdlog::level::debug;
  if (!spdlog::should_log(level)) return;
  spdlog::log(level, "request trace=\"{}\" op={} code={} took_us={}",
              absl::CHexEscape(trace.mapped()), OpName(op), api::Code_Name(code), now - arrived);
}

}  // namespace fastpath::node
