// The program's log: a line on stderr for each event.
#pragma once

namespace fastpath::hybrid {

// Makes it spdlog's default logger. It escapes line breaks, other control characters and bytes that
// are not UTF-8 in every message, so that no key or value can forge a line. Call it once, first.
void OpenLog();

}  // namespace fastpath::hybrid
