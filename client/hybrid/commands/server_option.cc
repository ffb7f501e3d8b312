#include "client/hybrid/commands/server_option.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/url.h"

namespace fastpath::hybrid {

void ServerOption::AddTo(CLI::App& command) {
  command
      .add_option("url", options_.url,
                  "The server: \"host=db.example.com dbname=shop user=fastpath\", or "
                  "postgresql://fastpath@db.example.com/shop")
      ->required()
      ->check([](const std::string& url) -> std::string {
        switch (FaultOf(url)) {
          case UrlFault::kUnreadable:
            return absl::StrCat("libpq cannot read it; it reads \"", kUrlExample, "\"");
          case UrlFault::kPassword:
            return "a password on a command line can be read by everybody on this machine: use "
                   "--password-file, PGPASSWORD or PGPASSFILE";
          case UrlFault::kNone:
            break;
        }
        return "";
      });
  command.add_option("--password-file", options_.password_file, "A file with the password alone")
      ->type_name("FILE");
}

void ServerOption::Complete(const PairConfig::Postgres& config) {
  if (!options_.url.empty()) return;  // The file's password is only for the file's server.
  options_.url = config.url;
  if (options_.password_file.empty()) options_.password_file = config.password_file;
}

absl::StatusOr<Postgres> ServerOption::Connect() const { return Postgres::Connect(options_); }

absl::Status ServerOption::TryReplication() const {
  absl::StatusOr<Postgres> link = Postgres::Connect(options_, Link::kReplication);
  if (!link.ok()) return link.status();
  return link->Query("IDENTIFY_SYSTEM", "use the replication link").status();
}

}  // namespace fastpath::hybrid
