// A key replaces a file only if that holds its earlier secret, since any other may be the only copy
// of something. For the main thread.
#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "client/tools/cli/context.h"

namespace fastpath::client::cli {

// Gets the beginning of a file. Returns why the file must stay, such as "holds another key", or "".
using WhyFileStays = absl::FunctionRef<std::string(std::string_view start)>;

// A file may also be replaced if it is missing or empty, or a pipe or device.
// Otherwise this prints an error.
bool MayReplace(const Context& context, const std::string& path, WhyFileStays why_it_stays);

}  // namespace fastpath::client::cli
