// An export replaces only an earlier export of the same table, and never items by nothing. For the
// main thread.
//
// A local file gets an extended attribute that names its table. A file without that mark is judged
// by its first items: the table must still have some of them.
#pragma once

#include <optional>
#include <string>

#include "client/cli/backup/parts.h"
#include "client/cli/context.h"

namespace fastpath::client::cli {

// It prints any refusal. `mark` is set for MarkExport.
Exit CheckExportMayReplace(Context& context, const std::string& path, const std::string& table,
                           const std::optional<ChosenPast>& past, std::string& mark);

// Requires that the file is whole. Does nothing on a file system without extended attributes.
void MarkExport(int fd, const std::string& mark);

}  // namespace fastpath::client::cli
