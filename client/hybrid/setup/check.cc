#include "client/hybrid/setup/check.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/server_hazards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/setup/check_tables.h"
#include "client/hybrid/setup/session_settings.h"

namespace fastpath::hybrid {
namespace {

// Earlier minor versions lose changes of a table that is added to a publication under load.
constexpr std::pair<int, int> kFirstMinor[] = {{14, 19}, {15, 14}, {16, 10}, {17, 6}};
constexpr int kMinorsPerMajor = 10'000;

enum class Service { kOwn, kRds, kAurora, kCloudSql, kAzure, kNeon, kSupabase };

// The daemon needs these functions, which an administrator or a service may withhold.
struct NeededFunction {
  const char* name;
  const char* arguments;    // For a trial. Null: a call would change something.
  bool only_fresh = false;  // Without fresh reads, the pair only gets slower.
  bool as_login = false;    // It is called with kAsLoginRole.
};
constexpr NeededFunction kNeededFunctions[] = {
    {"pg_blocking_pids", "0"},
    {"pg_conf_load_time", ""},
    {"pg_current_snapshot", ""},
    {"pg_current_wal_flush_lsn", ""},
    {"pg_current_wal_insert_lsn", ""},
    {"pg_current_wal_lsn", ""},
    {"pg_drop_replication_slot", nullptr, false, true},
    {"pg_export_snapshot", "", true},
    {"pg_lock_status", ""},
    {"pg_logical_emit_message", nullptr, true},
    {"pg_relation_size", "'pg_catalog.pg_class'"},
    {"pg_replication_slot_advance", nullptr, false, true},
    {"pg_stat_get_activity", "0"},
    {"pg_terminate_backend", nullptr, false, true},
    {"pg_wal_lsn_diff", "'0/0', '0/0'"}};

// The result of kFactsQuery: the server and the role.
struct Facts {
  int version = 0;
  std::string version_text;
  std::string wal_level;
  int slots = 0, slots_used = 0;
  int senders = 0, senders_used = 0;
  std::string keep_size;
  bool standby = false;
  bool superuser = false;
  bool replication = false;
  bool may_create = false;  // In the database: a publication.
  std::string role;
  std::string login;  // It differs from `role` if the session has the setting of that name.
  std::string database;
  Service service = Service::kOwn;
  std::string prepared;    // The oldest prepared transaction; empty: there is none.
  bool read_only = false;  // The role's transactions are.
  std::string idle_limit;  // Of a slot that nobody reads; empty: there is none.
};

constexpr char kFactsQuery[] = R"(
SELECT current_setting('server_version_num'), current_setting('server_version'),
  current_setting('wal_level'), current_setting('max_replication_slots'),
  (SELECT count(*) FROM pg_replication_slots WHERE slot_name <> $slot$),
  current_setting('max_wal_senders'),
  (SELECT count(*) FROM pg_stat_replication WHERE pid NOT IN (
    SELECT coalesce(active_pid, 0) FROM pg_replication_slots WHERE slot_name = $slot$)),
  current_setting('max_slot_wal_keep_size'),
  pg_is_in_recovery(), r.rolsuper,
  r.rolreplication OR EXISTS (SELECT FROM pg_roles g WHERE g.rolname = 'rds_replication'
    AND pg_has_role(session_user, g.oid, 'USAGE')),
  has_database_privilege(current_database(), 'CREATE'), current_user, current_database(),
  CASE WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'rds_superuser') THEN
      CASE WHEN EXISTS (SELECT FROM pg_proc WHERE proname ^@ 'aurora_') THEN 'aurora' ELSE 'rds' END
    WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'neon_superuser') THEN 'neon'
    WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'supabase_admin') THEN 'supabase'
    WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'cloudsqlsuperuser') THEN 'cloudsql'
    WHEN EXISTS (SELECT FROM pg_roles WHERE rolname = 'azure_pg_admin') THEN 'azure' END,
  (SELECT gid FROM pg_prepared_xacts WHERE database = current_database() ORDER BY prepared LIMIT 1),
  current_setting('default_transaction_read_only') = 'on',
  nullif(current_setting('idle_replication_slot_timeout', true), '0'), session_user
FROM pg_roles r WHERE r.rolname = session_user)";

Service ServiceOf(std::string_view name) {
  return name == "rds"        ? Service::kRds
         : name == "aurora"   ? Service::kAurora
         : name == "neon"     ? Service::kNeon
         : name == "supabase" ? Service::kSupabase
         : name == "cloudsql" ? Service::kCloudSql
         : name == "azure"    ? Service::kAzure
                              : Service::kOwn;
}

absl::StatusOr<Facts> ReadFacts(Postgres& postgres, const std::string& slot) {
  const std::string query = absl::StrReplaceAll(kFactsQuery, {{"$slot$", postgres.Quote(slot)}});
  const absl::StatusOr<Rows> rows = postgres.Query(query, "read the server's settings");
  if (!rows.ok()) return rows.status();
  if (rows->size() != 1) return absl::InternalError("the connection's role is not in pg_roles");
  const auto text = [&](int column) { return std::string(rows->text(0, column)); };
  const auto number = [&](int column) { return NumberOf<int>(rows->text(0, column)); };
  return Facts{.version = number(0),
               .version_text = text(1),
               .wal_level = text(2),
               .slots = number(3),
               .slots_used = number(4),
               .senders = number(5),
               .senders_used = number(6),
               .keep_size = text(7),
               .standby = rows->truth(0, 8),
               .superuser = rows->truth(0, 9),
               .replication = rows->truth(0, 10),
               .may_create = rows->truth(0, 11),
               .role = text(12),
               .login = text(18),
               .database = text(13),
               .service = ServiceOf(rows->text(0, 14)),
               .prepared = text(15),
               .read_only = rows->truth(0, 16),
               .idle_limit = text(17)};
}

// A missing setting. On managed services users change it in the service's console, not by SQL.
Lack Setting(const Facts& facts, std::string what, const std::string& name,
             const std::string& value, bool restart) {
  Lack lack{.what = std::move(what), .restart = restart};
  const std::string assignment = absl::StrCat(name, " = ", value);
  switch (facts.service) {
    case Service::kOwn:
      lack.sql = absl::StrCat("ALTER SYSTEM SET ", name, " = '", value, "';",
                              restart ? "" : " SELECT pg_reload_conf();");
      break;
    case Service::kRds:
      lack.remedy = absl::StrCat("in the instance's parameter group set ", assignment);
      break;
    case Service::kAurora:
      lack.remedy = absl::StrCat("in the DB cluster parameter group set ", assignment);
      break;
    case Service::kNeon:
      lack.remedy = absl::StrCat("ask Neon for ", assignment);
      break;
    case Service::kSupabase:
      lack.remedy = absl::StrCat("with Supabase's CLI set ", assignment);
      break;
    case Service::kCloudSql:
      lack.remedy = absl::StrCat("set the instance's flag ", assignment);
      break;
    case Service::kAzure:
      lack.remedy = absl::StrCat("set the server parameter ", assignment);
      break;
  }
  return lack;
}

Lack LogicalDecoding(const Facts& facts) {
  const std::string what =
      absl::StrCat("logical decoding is off (wal_level = ", facts.wal_level, ")");
  switch (facts.service) {
    case Service::kNeon:
      return {.what = what,
              .remedy = "enable logical replication in the project's settings",
              .restart = true};
    case Service::kAurora:
    case Service::kRds:
      return Setting(facts, what, "rds.logical_replication", "1", true);
    case Service::kCloudSql:
      return Setting(facts, what, "cloudsql.logical_decoding", "on", true);
    default:
      return Setting(facts, what, "wal_level", "logical", true);
  }
}

Lack LimitOfLog(const Facts& facts) {
  // A plain number counts megabytes.
  const bool takes_units = facts.service == Service::kOwn || facts.service == Service::kSupabase;
  Lack lack = Setting(facts,
                      "max_slot_wal_keep_size is unlimited: the log that a stopped pair has not "
                      "read would fill the server's disk",
                      "max_slot_wal_keep_size", takes_units ? "10GB" : "10240", false);
  if (lack.sql.empty())
    lack.remedy += "; if the service refuses that, set unlimited_wal = true in [postgres]";
  return lack;
}

class Checker {
 public:
  Checker(Postgres& postgres, const CheckOptions& options, Facts facts)
      : postgres_(postgres), options_(options), facts_(std::move(facts)) {}

  absl::StatusOr<Readiness> Run() {
    found_.server = absl::StrCat("PostgreSQL ", facts_.version_text, " at ", postgres_.where());
    const bool with_server = options_.running_pair_tolerates == nullptr;
    if (with_server) {
      CheckVersion();
      CheckLog();
      CheckRoom();
    }
    CheckRole();
    absl::Status status = with_server ? CheckHazards() : absl::OkStatus();
    if (status.ok()) status = CheckFunctions();
    if (status.ok()) status = CheckSessionSettings(postgres_, found_);
    if (status.ok()) {
      status =
          CheckTables(postgres_, options_,
                      {facts_.role, facts_.database, facts_.may_create, facts_.read_only}, found_);
    }
    if (!status.ok()) return status;
    return std::move(found_);
  }

 private:
  // Adds either `good` to the things that are fine, or `lack` to those that are missing.
  void Judge(bool fine, std::string good, Lack lack) {
    fine ? found_.fine.push_back(std::move(good)) : found_.lacks.push_back(std::move(lack));
  }

  void CheckVersion();
  void CheckLog();
  void CheckRoom();
  void CheckRole();
  absl::Status CheckHazards();
  absl::Status CheckFunctions();
  absl::Status CheckFunction(const NeededFunction& function, const char* who_needs);

  Postgres& postgres_;
  const CheckOptions& options_;
  const Facts facts_;
  Readiness found_;
};

absl::Status Checker::CheckFunction(const NeededFunction& function, const char* who_needs) {
  const std::string& caller = function.as_login ? facts_.login : facts_.role;
  const absl::StatusOr<Rows> denied =
      postgres_.Query(absl::StrCat("SELECT oid::regprocedure FROM pg_proc WHERE pronamespace = "
                                   "'pg_catalog'::regnamespace AND proname = '",
                                   function.name, "' AND NOT has_function_privilege(",
                                   postgres_.Quote(caller), ", oid, 'EXECUTE') ORDER BY oid"),
                      "read the rights on functions");
  if (!denied.ok()) return denied.status();
  for (int i = 0; i < denied->size(); ++i) {
    const std::string name(denied->text(i, 0));
    found_.lacks.push_back({.what = absl::StrCat(who_needs, " the right to call ", name),
                            .sql = absl::StrCat("GRANT EXECUTE ON FUNCTION pg_catalog.", name,
                                                " TO ", Postgres::QuoteName(caller), ";")});
  }
  if (denied->size() > 0 || function.arguments == nullptr || facts_.standby)
    return absl::OkStatus();
  absl::Status called = postgres_
                            .Query(absl::StrCat("SELECT pg_catalog.", function.name, "(",
                                                function.arguments, ") LIMIT 1"),
                                   absl::StrCat("call ", function.name))
                            .status();
  if (!absl::IsFailedPrecondition(called)) return called;
  found_.lacks.push_back({.what = Words(called),
                          .remedy = facts_.wal_level == "logical"
                                        ? "the pair cannot run without this function"
                                        : "check again when logical decoding is on"});
  return absl::OkStatus();
}

absl::Status Checker::CheckFunctions() {
  const bool fresh = std::ranges::any_of(options_.mappings, &Mapping::fresh);
  const size_t before = found_.lacks.size();
  for (const NeededFunction& function : kNeededFunctions) {
    const size_t known = found_.lacks.size();
    absl::Status status = CheckFunction(
        function, fresh || function.only_fresh ? "fresh reads need" : "the pair needs");
    if (!status.ok()) return status;
    for (size_t i = known; i < found_.lacks.size(); ++i)
      found_.lacks[i].optional = function.only_fresh && !fresh;
  }
  if (fresh && found_.lacks.size() == before)
    found_.fine.emplace_back("the role may serve fresh reads");
  return absl::OkStatus();
}

void Checker::CheckVersion() {
  const int major = facts_.version / kMinorsPerMajor;
  const int minor = facts_.version % kMinorsPerMajor;
  bool fine = major > kFirstMinor[std::size(kFirstMinor) - 1].first;
  std::string wanted = "14.19, 15.14, 16.10, 17.6, 18 or a later minor version of these";
  for (const auto& [known, first] : kFirstMinor) {
    fine = fine || (major == known && minor >= first);
  }
  Judge(fine, absl::StrCat("its version, ", facts_.version_text),
        {.what =
             absl::StrCat("version ", facts_.version_text,
                          " can lose changes of a table that is added to a publication under load"),
         .remedy = absl::StrCat("update the server to ", wanted),
         .restart = true});
  if (facts_.standby) {
    found_.lacks.push_back(
        {.what = "this server is a standby", .remedy = "name the primary, or all hosts: host=a,b"});
  }
}

void Checker::CheckLog() {
  Judge(facts_.wal_level == "logical", "logical decoding is on", LogicalDecoding(facts_));
  if (!facts_.idle_limit.empty()) {
    found_.notes.push_back(
        absl::StrCat("idle_replication_slot_timeout is ", facts_.idle_limit,
                     ": a pair that is down for longer loses its slot, and copies all rows again"));
  }
  if (facts_.keep_size == "-1" && options_.pair.unlimited_wal) return;
  Judge(facts_.keep_size != "-1",
        absl::StrCat("a slot keeps at most ", facts_.keep_size, " of log"), LimitOfLog(facts_));
}

void Checker::CheckRoom() {
  // One to follow, and one more while rows are copied.
  constexpr int kWanted = 2;
  const int slots = facts_.slots_used + kWanted;
  Judge(facts_.slots >= slots, "there is room for its replication slots",
        Setting(facts_,
                absl::StrCat("all but ", std::max(facts_.slots - facts_.slots_used, 0), " of ",
                             facts_.slots, " replication slots are taken; the pair needs 2"),
                "max_replication_slots", std::to_string(slots), true));
  const int senders = facts_.senders_used + kWanted;
  Judge(facts_.senders >= senders, "there is room for its replication links",
        Setting(facts_,
                absl::StrCat("all but ", std::max(facts_.senders - facts_.senders_used, 0), " of ",
                             facts_.senders, " replication links are taken; the pair needs 2"),
                "max_wal_senders", std::to_string(senders), true));
  if (!facts_.prepared.empty()) {
    found_.notes.push_back(absl::StrCat(
        "the prepared transaction ", facts_.prepared,
        " is open: no replication slot can be made before it is committed or rolled back"));
  }
}

void Checker::CheckRole() {
  if (facts_.login != facts_.role) {
    found_.notes.push_back(
        absl::StrCat("the role ", facts_.login, " acts as ", facts_.role,
                     " (the setting `role`), except for replication and for its own sessions"));
  }
  const std::string role = Postgres::QuoteName(facts_.login);
  Lack lack{.what = absl::StrCat("the role ", facts_.login, " may not replicate")};
  if (facts_.service == Service::kNeon) {
    lack.remedy = "use a role that was made with Neon's console, CLI or API";
  } else if (facts_.service == Service::kRds || facts_.service == Service::kAurora) {
    lack.sql = absl::StrCat("GRANT rds_replication TO ", role, ";");
  } else {
    lack.sql = absl::StrCat("ALTER ROLE ", role, " REPLICATION;");
  }
  Judge(facts_.superuser || facts_.replication,
        absl::StrCat("the role ", facts_.login, " may replicate"), std::move(lack));
}

absl::Status Checker::CheckHazards() {
  const absl::StatusOr<ServerHazards> server = ReadServerHazards(postgres_);
  if (!server.ok()) return server.status();
  for (const Hazard& hazard : server->hazards) {
    found_.lacks.push_back({.what = hazard.what, .remedy = hazard.remedy});
  }
  absl::Status slot = CheckSlotIsOurs(postgres_, options_.pair.slot, /*known=*/true);
  if (slot.ok() || options_.mappings.empty())
    return absl::OkStatus();  // Else the name is not chosen yet.
  found_.lacks.push_back({.what = Words(slot), .remedy = "every pair needs a slot of its own"});
  return absl::OkStatus();
}

// A name can contain a line break. The text after it would be read as a statement.
std::string Comment(const std::string& text) {
  return absl::StrReplaceAll(text, {{"\n", " "}, {"\r", " "}});
}

}  // namespace

bool Readiness::ready() const { return std::ranges::all_of(lacks, &Lack::optional); }

absl::StatusOr<Readiness> CheckServer(Postgres& postgres, const CheckOptions& options) {
  absl::StatusOr<Facts> facts = ReadFacts(postgres, options.pair.slot);
  if (!facts.ok()) return facts.status();
  return Checker(postgres, options, *std::move(facts)).Run();
}

std::string Describe(const Readiness& readiness) {
  std::string text = absl::StrCat(readiness.server, "\n\n");
  for (const std::string& fine : readiness.fine) absl::StrAppend(&text, "ok     ", fine, "\n");
  if (readiness.tables > 0) {
    absl::StrAppend(&text, "ok     ", readiness.tables,
                    readiness.tables == 1 ? " table" : " tables", " can be followed\n");
  }
  for (const std::string& note : readiness.notes) absl::StrAppend(&text, "note   ", note, "\n");
  for (const Lack& lack : readiness.lacks) {
    absl::StrAppend(&text, lack.optional ? "note   " : "LACKS  ", lack.what, "\n         ",
                    lack.sql.empty() ? lack.remedy : lack.sql,
                    lack.restart ? "  (the server must restart)" : "", "\n");
  }
  return text;
}

std::string Script(const Readiness& readiness) {
  std::map<std::string, std::string> by_owner;  // The administrator's first.
  std::string by_hand;
  for (const Lack& lack : readiness.lacks) {
    if (lack.sql.empty()) {
      absl::StrAppend(&by_hand, "-- By hand: ", Comment(lack.what), ": ", Comment(lack.remedy),
                      ".\n");
      continue;
    }
    // A statement with a gap would end psql, and the pair can run without this one.
    const bool left_out = lack.optional && lack.sql.ends_with("*/);");
    absl::StrAppend(&by_owner[lack.owner], "-- ", Comment(lack.what),
                    lack.restart ? "; needs a restart" : "", ".\n",
                    left_out ? "-- " + Comment(lack.sql) : lack.sql, "\n");
  }
  std::string script = "-- What this server lacks for fastpath-pair. For psql.\n" + by_hand;
  if (!by_owner.empty()) {
    script +=
        "\n-- The application would wait behind a statement that waits for a lock.\nSET "
        "lock_timeout = '1s';\n";
  }
  for (const auto& [owner, statements] : by_owner) {
    absl::StrAppend(&script, "\n-- As ", owner.empty() ? "an administrator" : Comment(owner), ":\n",
                    statements);
  }
  return script;
}

}  // namespace fastpath::hybrid
