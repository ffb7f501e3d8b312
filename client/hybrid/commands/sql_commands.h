// The parts of `wait`, `verify`, `backfill` and `drop` that act on the tables in SQL.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "client/client.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {

// For --sql TABLE. With an empty value, as from an unset variable, the command would act on the
// mappings instead.
CLI::Validator NamesATable();

Exit WaitForSqlCopies(const PairConfig& config, double timeout_s);
// Returns whether the rows equal the items, perhaps after a repair.
bool VerifyTableInSql(const PairConfig::Sql& config, client::Client& client,
                      const std::string& table, const VerifyOptions& options, bool json);
Exit CopyTableToSqlAgain(const PairConfig& config, const std::string& table, bool adopt, bool wait);
Exit DropTableInSql(const PairConfig& config, const std::string& table);

}  // namespace fastpath::hybrid
