#include "client/hybrid/commands/log.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <memory>
#include <string>

#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// Escapes before the sinks, so it holds whatever pattern or sink is set later.
class OneLineLogger : public spdlog::logger {
 public:
  using spdlog::logger::logger;

 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    const std::string line = Printable({message.payload.data(), message.payload.size()});
    spdlog::details::log_msg escaped = message;
    escaped.payload = line;
    spdlog::logger::sink_it_(escaped);
  }
};

}  // namespace

void OpenLog() {
  spdlog::set_default_logger(std::make_shared<OneLineLogger>(
      "fastpath-pair", std::make_shared<spdlog::sinks::stderr_sink_mt>()));
}

}  // namespace fastpath::hybrid
