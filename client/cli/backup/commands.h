// `fastpath backup`, and the export that shares its files.
#pragma once

#include <string>

#include "client/cli/commands.h"

namespace fastpath::client::cli {

void AddBackupCommands(CLI::App& app, Context& context, Exit& exit);
// `fastpath export --format dynamodb`.
Exit ExportAsDynamoDb(Context& context, const std::string& table, const std::string& folder,
                      bool quiet);

}  // namespace fastpath::client::cli
