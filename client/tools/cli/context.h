// The common part of all subcommands of `fastpath`: the client, the output, and the exit codes.
#pragma once

#include <CLI/CLI.hpp>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/client.h"
#include "client/common/formats/json.h"
#include "partition/model/shell_word.h"

namespace fastpath::client::cli {

using model::Dialect;
using model::JsonWriter;
using model::WordForShell;

enum Exit : int {
  kOk = 0,
  kRefused = 1,      // Certainly no effect: condition failed, not found, invalid input.
  kUsage = 2,        // The command line is wrong.
  kUnknown = 3,      // The write may have taken effect.
  kUnreachable = 4,  // No answer in time.
  kUnwritten = 5,    // Done, but the output could not be written.
};

struct Context {
  std::vector<std::string> endpoints = {"127.0.0.1:7400"};
  std::string profile;             // Empty unless the endpoints come from a profile.
  std::string connection_options;  // For commands that the user is told to run (profile.h).
  std::vector<std::string> addresses;
  TlsFiles tls;
  double timeout_s = 10;
  bool json = false;
  bool typed = false;
  bool fresh = false;       // The command insists on a fresh read.
  bool no_fresh = false;    // See Options.
  bool only_reads = false;  // The command refuses no input on a suspicion.
  std::string key_file;
  std::string s3_endpoint;
  std::string s3_profile;
  std::string s3_addressing_style;
  std::string s3_sse;
  std::string s3_sse_kms_key_id;
  std::string master_keys_file;
  bool allow_unencrypted = false;
  std::vector<std::string> after_dashes;  // The words after "--", exactly as they were given.
  bool background = false;                // See Options. Set it before the first use of the client.

  mutable std::optional<Failure> reported;  // The last one of Report.

  std::string place() const;  // The cluster, for people: its profile or its endpoints.
  Dialect dialect() const { return typed ? Dialect::kTyped : Dialect::kExact; }
  // --json shows sets as lists, and bytes as strings.
  Dialect output_dialect() const { return json && !typed ? Dialect::kPlain : dialect(); }
  std::chrono::milliseconds timeout() const {
    return std::chrono::milliseconds(static_cast<int64_t>(timeout_s * 1000));
  }
  Options connection() const;  // Without the access key.
  // Connects on first use; prints and exits with kUsage if the options are wrong, and with
  // kRefused if the endpoints are of several clusters.
  Client& client();
  // The map as some node knew it at the first call. Unlike Describe, it needs no leader of meta.
  const Result<api::Map>& map();

 private:
  std::optional<Result<api::Map>> map_;
  std::optional<Client> client_;
};

// --- output. Colour is used only on a terminal, and only without NO_COLOR. These functions escape
// control characters (partition/model/printable.h), so all users' text must pass through them.
bool IsTerminal(int fd);
// To stdout; `good_end` follows in green. Programs may read it, so it is escaped only on a
// terminal.
void PrintLine(std::string_view text, std::string_view good_end = "");
void PrintNote(std::string_view text);     // One line to stderr.
void PrintWarning(std::string_view text);  // "warning: ..." to stderr.
void PrintError(std::string_view text);    // "error: ..." to stderr.
void PrintHint(std::string_view text);     // "hint: ..." to stderr, if that is a terminal.
// Returns `exit`. If that is kOk but stdout could not be written, prints an error and returns
// kUnwritten.
Exit Written(Exit exit);
// Prints aligned columns. The first row is the header.
void PrintColumns(std::vector<std::vector<std::string>> rows);

bool CanAsk();  // A person is at the terminal.
// Returns kOk after a "yes". Otherwise it says that nothing was changed.
Exit Ask(std::string_view question);

inline constexpr char kClientPortAdvice[] =
    "`fastpath` needs a node's client port as HOST:PORT, which is 7400 by default";

uint64_t NowSeconds();  // Since 1970, by this machine's clock.

Exit ExitOf(const Failure& failure);
// Prints what went wrong, with the item that failed a condition.
Exit Report(const Context& context, const Failure& failure);

inline constexpr char kCapacityHelp[] = "Also print the consumed capacity units, by table";
// To stderr, a line for each table; `unit`: "read" or "write".
void PrintCapacity(const std::vector<api::Capacity>& capacity, const char* unit);
std::string ReadUnits(const api::Capacity& capacity);  // Formats half units as units: "0.5".

// --- arguments
// The argument is the text itself, "@file", or "-" for standard input. Returns the text as UTF-8
// (encoding.h). If it cannot be read, prints an error and returns nothing.
std::optional<std::string> ReadArgument(const std::string& argument);
// Asks the cluster. On failure, prints an error and returns nothing. A fresh read must not wait for
// meta's leader, so it takes the table from the map if it can.
std::optional<api::Table> Describe(Context& context, const std::string& table, Exit& exit);
// Adds --fresh and --no-fresh.
void AddFresh(CLI::App& command, Context& context);
CLI::Option* AddNoFresh(CLI::App& command, Context& context);

}  // namespace fastpath::client::cli
