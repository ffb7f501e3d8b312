// The parts of `fastpath cluster` that have files of their own. For the main thread.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "client/internal/health/cluster_view.h"
#include "client/tools/cli/context.h"

namespace fastpath::client::cli {

// `add`, `drain`, `remove` and `balance`.
void AddMoveCommands(CLI::App& cluster, Context& context, Exit& exit);
void AddRollingRestart(CLI::App& cluster, Context& context, Exit& exit);
void AddHot(CLI::App& cluster, Context& context, Exit& exit);
void AddBugReport(CLI::App& cluster, Context& context, Exit& exit);
void AddErase(CLI::App& cluster, Context& context, Exit& exit);
void AddDigest(CLI::App& cluster, Context& context, Exit& exit);
void AddReconcile(CLI::App& cluster, Context& context, Exit& exit);
void AddRepairTime(CLI::App& cluster, Context& context, Exit& exit);

// --- attention.cc: both ask the cluster what applications suffer from
void PrintAttention(Context& context, const ClusterView& view);
void WriteAttention(Context& context, const ClusterView& view, JsonWriter& json);  // As a member.

// --- split.cc
void AddSplit(CLI::App& cluster, Context& context, Exit& exit);
// One line for each split under way, and for each reason why a group does not split.
void PrintSplitProgress(const api::SplitsStatus& status);
void PrintSplits(const api::SplitsStatus& status);  // The state, and then the progress.
void WriteSplits(const api::SplitsStatus& status, JsonWriter& json);
// True, after printing an error that names the present ids: the map shows that this id has split.
bool RefusedAsSplit(const api::Map& map, uint32_t id);

// --- shares.cc: shows meta's description of the cluster
std::string StateName(api::NodeSettings::State state);
std::string BytesInWords(uint64_t bytes);
// "3 moves left (1.2 GiB), about 40s", or "balanced".
std::string WorkLeft(const api::ClusterResult& result);
void PrintShares(const api::ClusterResult& result);
// Those under way, or the planned ones too.
void PrintMoves(const api::ClusterResult& result, bool planned);
void WritePlacement(const api::ClusterResult& result, JsonWriter& json);

}  // namespace fastpath::client::cli
