#include "client/tools/cli/context.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <clocale>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <cwchar>
#include <iostream>
#include <map>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/common/formats/encoding.h"
#include "client/tools/cli/endpoints.h"
#include "partition/model/printable.h"
#include "partition/protocol/host_port.h"

namespace fastpath::client::cli {
namespace {

constexpr char kBold[] = "1";
constexpr char kRed[] = "31";
constexpr char kGreen[] = "32";

void WriteRaw(std::FILE* to, std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), to);
}

std::string Coloured(int fd, const char* code, std::string_view text) {
  if (!IsTerminal(fd) || std::getenv("NO_COLOR") != nullptr) return std::string(text);
  return absl::StrCat("\033[", code, "m", std::string(text), "\033[0m");
}

// The cells that UTF-8 takes on a terminal, whatever the user's locale is.
size_t ShownWidth(const std::string& text) {
  static const locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = uselocale(unicode);
  std::wstring characters(text.size(), L'\0');
  const size_t count = std::mbstowcs(characters.data(), text.c_str(), characters.size());
  size_t width = text.size();
  if (count != static_cast<size_t>(-1)) {
    width = 0;
    for (size_t i = 0; i < count; ++i) width += std::abs(wcwidth(characters[i]));  // -1: unknown.
  }
  uselocale(before);
  return width;
}

std::map<std::string, std::string> AddressesOrExit(const std::vector<std::string>& lists) {
  auto pairs = ParseAddressPairs(lists);
  if (pairs.ok()) return *std::move(pairs);
  PrintError(absl::StrCat("--addresses: ", pairs.status().message()));
  std::exit(kUsage);
}

}  // namespace

Options Context::connection() const {
  Options options = Options::FromEnvironment();
  options.endpoints = endpoints;
  options.addresses = AddressesOrExit(addresses);
  options.tls = tls;
  options.deadline = timeout();
  return options;
}

Client& Context::client() {
  if (!client_) {
    Options options = connection();
    options.key_file = key_file;
    options.background = background;
    options.no_fresh = no_fresh;
    absl::StatusOr<std::vector<std::string>> of_one = EndpointsOfOneCluster(options);
    if (!of_one.ok()) {
      std::exit(
          Report(*this, {Outcome::kRefused, api::INVALID, std::string(of_one.status().message())}));
    }
    options.endpoints = *std::move(of_one);
    absl::StatusOr<Client> connected = Client::Connect(std::move(options));
    if (!connected.ok()) {
      PrintError(std::string(connected.status().message()));
      if (absl::StrContains(connected.status().message(), "endpoint \"http")) {
        PrintNote(absl::StrCat("That is an address for HTTP. ", kClientPortAdvice));
      }
      std::exit(kUsage);
    }
    client_ = *std::move(connected);
  }
  return *client_;
}

const Result<api::Map>& Context::map() {
  if (!map_) map_.emplace(client().ClusterMap().Wait());
  return *map_;
}

std::string Context::place() const {
  return profile.empty() ? absl::StrJoin(endpoints, ",") : profile;
}

uint64_t NowSeconds() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::seconds>(now).count());
}

bool IsTerminal(int fd) { return isatty(fd) != 0; }

void PrintLine(std::string_view text, std::string_view good_end) {
  static const bool terminal = IsTerminal(STDOUT_FILENO);
  if (terminal && text.ends_with('\r')) text.remove_suffix(1);
  WriteRaw(stdout, terminal ? model::Printable(text, "\n\t") : text);
  if (!good_end.empty()) WriteRaw(stdout, Coloured(STDOUT_FILENO, kGreen, good_end));
  WriteRaw(stdout, "\n");
}

void PrintNote(std::string_view text) { WriteRaw(stderr, model::Printable(text) + "\n"); }

void PrintWarning(std::string_view text) { PrintNote("warning: " + std::string(text)); }

void PrintHint(std::string_view text) {
  if (IsTerminal(STDERR_FILENO)) PrintNote("hint: " + std::string(text));
}

void PrintError(std::string_view text) {
  WriteRaw(stderr, absl::StrCat(Coloured(STDERR_FILENO, kRed, "error:"), " ",
                                model::Printable(text), "\n"));
}

bool CanAsk() { return IsTerminal(STDIN_FILENO) && IsTerminal(STDERR_FILENO); }

Exit Ask(std::string_view question) {
  WriteRaw(stderr, model::Printable(question) + " [y/N] ");
  std::string answer;
  std::getline(std::cin, answer);
  absl::StripAsciiWhitespace(&answer);
  if (absl::EqualsIgnoreCase(answer, "y") || absl::EqualsIgnoreCase(answer, "yes")) return kOk;
  PrintNote("nothing was changed");
  return kRefused;
}

Exit Written(Exit exit) {
  errno = 0;  // A failure of earlier writes is remembered without its reason.
  const bool flushed = std::fflush(stdout) == 0;
  if ((flushed && std::ferror(stdout) == 0) || exit != kOk) return exit;
  PrintError(absl::StrCat("the output could not be written",
                          errno == 0 ? "" : absl::StrCat(": ", std::strerror(errno))));
  return kUnwritten;
}

void PrintColumns(std::vector<std::vector<std::string>> rows) {
  const bool terminal = IsTerminal(STDOUT_FILENO);
  const auto width = [terminal](const std::string& cell) {
    return terminal ? ShownWidth(cell) : cell.size();
  };
  std::vector<size_t> widths;
  for (auto& row : rows) {
    for (std::string& cell : row) cell = model::Printable(cell);
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], width(row[i]));
  }
  for (size_t r = 0; r < rows.size(); ++r) {
    std::string line;
    for (size_t i = 0; i < rows[r].size(); ++i) {
      line += rows[r][i];
      if (i + 1 < rows[r].size()) line.append(widths[i] - width(rows[r][i]) + 2, ' ');
    }
    WriteRaw(stdout, (r == 0 ? Coloured(STDOUT_FILENO, kBold, line) : line) + "\n");
  }
}

Exit ExitOf(const Failure& failure) {
  if (failure.outcome == Outcome::kUnknown) return kUnknown;
  return failure.code == api::DEADLINE ? kUnreachable : kRefused;
}

namespace {

void AddReasons(const Context& context, const std::vector<CancellationReason>& reasons,
                JsonWriter& json) {
  json.Name("reasons").BeginArray();
  for (const CancellationReason& reason : reasons) {
    json.BeginObject().Name("code").String(ReasonName(reason.code));
    if (!reason.message.empty()) json.Name("message").String(reason.message);
    if (reason.item) json.Name("item").Item(*reason.item, context.output_dialect());
    json.EndObject();
  }
  json.EndArray();
}

// Reports the items that cancelled their transaction.
void PrintReasons(const Context& context, const std::vector<CancellationReason>& reasons) {
  for (size_t i = 0; i < reasons.size(); ++i) {
    const CancellationReason& reason = reasons[i];
    if (reason.code == api::OK) continue;
    std::string line = absl::StrCat("item ", i + 1, ": ", ReasonName(reason.code));
    if (!reason.message.empty()) absl::StrAppend(&line, ": ", reason.message);
    if (reason.item) {
      JsonWriter json;
      absl::StrAppend(&line, ": it is ", json.Item(*reason.item, context.output_dialect()).text());
    }
    PrintNote(line);
  }
}

}  // namespace

Exit Report(const Context& context, const Failure& failure) {
  context.reported = failure;
  if (context.json) {
    JsonWriter json;
    json.BeginObject();
    json.Name("outcome").String(OutcomeName(failure.outcome));
    json.Name("code").String(api::Code_Name(failure.code));
    json.Name("message").String(failure.message);
    if (failure.item) json.Name("item").Item(*failure.item, context.output_dialect());
    if (!failure.reasons.empty()) AddReasons(context, failure.reasons, json);
    json.EndObject();
    PrintLine(json.text());
  }
  PrintError(absl::StrCat(std::string(OutcomeName(failure.outcome)), ": ",
                          api::Code_Name(failure.code), failure.message.empty() ? "" : ": ",
                          failure.message));
  if (failure.item && !context.json) {
    JsonWriter json(2);
    json.Item(*failure.item, context.output_dialect());
    WriteRaw(stderr, absl::StrCat("the item is ", model::Printable(json.text(), "\n"), "\n"));
  }
  if (!context.json) PrintReasons(context, failure.reasons);
  if (failure.code == api::NOT_FRESH && !context.fresh)
    PrintNote("With --no-fresh the command takes the items as they are, which may be old.");
  return ExitOf(failure);
}

std::string ReadUnits(const api::Capacity& capacity) {
  const uint64_t halves = capacity.read_half_units();
  return absl::StrCat(halves / 2, halves % 2 == 0 ? "" : ".5");
}

void PrintCapacity(const std::vector<api::Capacity>& capacity, const char* unit) {
  for (const api::Capacity& table : capacity) {
    const std::string units =
        unit[0] == 'r' ? ReadUnits(table) : std::to_string(table.write_units());
    PrintNote(absl::StrCat(unit, " units of ", table.table(), ": ", units));
  }
}

std::optional<std::string> ReadArgument(const std::string& argument) {
  constexpr size_t kArgumentLimitBytes = 50u
                                         << 20;  // 1E+125 counts 2 bytes, and is written with 135.
  const bool standard = argument == "-";
  if (!standard && (argument.empty() || argument[0] != '@')) return argument;
  std::FILE* file = standard ? stdin : std::fopen(argument.c_str() + 1, "rb");
  std::string text;
  std::vector<char> piece(1 << 16);
  bool too_long = false;
  while (file != nullptr) {
    const size_t bytes = std::fread(piece.data(), 1, piece.size(), file);
    too_long = text.size() + bytes > kArgumentLimitBytes;
    if (bytes == 0 || too_long) break;
    text.append(piece.data(), bytes);
  }
  const bool whole = file != nullptr && std::ferror(file) == 0;
  if (file != nullptr && !standard) std::fclose(file);
  const std::string name = standard ? "standard input" : argument.substr(1);
  if (!whole) {  // Not there, or a folder.
    PrintError(absl::StrCat("cannot read ", name));
    return std::nullopt;
  }
  if (too_long) {
    PrintError(absl::StrCat(name, " has over ", kArgumentLimitBytes >> 20,
                            " MiB, which no request can hold"));
    return std::nullopt;
  }
  absl::StatusOr<std::string> decoded = formats::Decode(text);
  if (decoded.ok()) return *std::move(decoded);
  PrintError(absl::StrCat(name, ": ", decoded.status().message()));
  return std::nullopt;
}

std::optional<api::Table> Describe(Context& context, const std::string& table, Exit& exit) {
  if (context.fresh && context.map().ok()) {
    const auto& known = context.map()->tables();
    const auto found = std::ranges::find(known, table, &api::Table::name);
    if (found != known.end()) return *found;
  }
  Result<api::Table> described = context.client().DescribeTable(table).Wait();
  if (described.ok()) return *described;
  exit = Report(context, described.failure());
  return std::nullopt;
}

void AddFresh(CLI::App& command, Context& context) {
  command
      .add_flag("--fresh", context.fresh,
                "Fail unless the table has fresh reads, which see all commits of PostgreSQL")
      ->excludes(AddNoFresh(command, context));
}

CLI::Option* AddNoFresh(CLI::App& command, Context& context) {
  return command.add_flag("--no-fresh", context.no_fresh,
                          "Do not wait for the pair; the items may lack commits of PostgreSQL");
}

}  // namespace fastpath::client::cli
