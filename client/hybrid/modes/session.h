// One run of a command that changes the modes: its connections, the record, and its waits.
//
// A lock in PostgreSQL lets one such command run at a time, and ends with its connection. A command
// that has lost the lock can change nothing: triggers need that connection, and changes in Fastpath
// need the record as this command has last seen it.
//
// Threads: one. Ownership: the client outlives it.
#pragma once

#include <chrono>
#include <functional>
#include <stop_token>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {

struct ModeSessionOptions {
  PairConfig config;
  std::chrono::seconds limit{30};               // Of each wait, except for copies.
  std::stop_token stop;                         // A stop request ends the waits.
  std::function<void(const std::string&)> say;  // Gets a line for each step.
};

class ModeSession {
 public:
  // FailedPrecondition: another command runs, or the pair has never run.
  static absl::StatusOr<ModeSession> Open(client::Client& client, ModeSessionOptions options);

  const ModeSessionOptions& options() const { return options_; }
  const PairConfig& config() const { return options_.config; }
  client::Client& client() { return *client_; }
  Postgres& postgres() { return postgres_; }
  Records& records() { return records_; }
  const Modes& modes() const { return modes_; }
  void Say(const std::string& line) const { options_.say(line); }
  Verifier MakeVerifier();

  absl::Status Save(Modes modes);
  absl::Status Save(const std::string& name, EntityMode entity);
  absl::StatusOr<api::Table> Describe(const std::string& table);
  // Both return NotFound if there is no such table.
  absl::Status Change(const std::string& table, api::UpdateTableRequest change);
  absl::Status SetReadOnly(const std::string& table, bool on);

  // Waits until the active daemon runs with the saved modes.
  absl::Status AwaitDaemon();
  // Waits until the mapping has nothing left to copy, for as long as a daemon is active.
  absl::Status AwaitCopy(const std::string& mapping);
  // Waits until the projector has written everything that is committed now.
  absl::Status DrainProjector();

 private:
  ModeSession(client::Client& client, ModeSessionOptions options, Postgres postgres)
      : client_(&client),
        options_(std::move(options)),
        postgres_(std::move(postgres)),
        records_(client, options_.config.postgres.slot) {}

  absl::Status Lock();
  // Repeats `look` while it returns Unavailable, up to the limit.
  absl::Status Await(absl::FunctionRef<absl::Status()> look) const;

  client::Client* client_;
  ModeSessionOptions options_;
  Postgres postgres_;
  Records records_;
  Modes modes_;
};

}  // namespace fastpath::hybrid
