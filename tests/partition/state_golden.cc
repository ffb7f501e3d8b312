// Golden (command, state -> state) files fix the behaviour of each command version for ever
// (partition/DESIGN.md "Command versions"). Each file has the bytes of a log's entries, with the
// outcome and changed rows of each. Commands are read back from the files, so changes to this
// source do not affect them.
//
// FASTPATH_UPDATE_GOLDEN=1 writes the files anew: for new ones, never to make a
// changed outcome pass. FASTPATH_GOLDEN_BESIDE names tests/partition in another checkout.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "partition/apply/shared_entry.h"
#include "partition/auth/session_owner.h"
#include "partition/model/codec.h"
#include "partition/model/hex.h"
#include "partition/model/key.h"
#include "partition/rows/fence.h"
#include "partition/rows/index_row.h"
#include "partition/txn/tokens.h"
#include "tests/partition/changes/fixture.h"
#include "tests/partition/outbox_fixture.h"
#include "tests/partition/region_fixture.h"

namespace fastpath::partition::testing {
namespace {

constexpr char kEntryMark[] = "entry ";

struct Story {
  std::string name;
  std::function<void(Log&)> tell;
};

void PrintTo(const Story& story, std::ostream* out) { *out << story.name; }

api::Session Session(const Log& log, uint64_t sequence, uint64_t done_below) {
  api::Session session;
  session.set_client(ClientOf(9));
  session.set_sequence(sequence);
  session.set_done_below(done_below);
  session.set_not_after(log.stamp + 60 * kMicrosPerSecond);
  return session;
}

command::Write With(command::Write write, const api::Session& session) {
  *write.mutable_session() = session;
  return write;
}

void Writes(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  model::Item item = I({{"pk", S("a")}, {"n", N(-12)}, {"text", S("")}});
  item.Set("b", model::Value::Binary(std::string("\0\xff", 2)));
  item.Set("yes", model::Value::Bool(true));
  item.Set("none", model::Value::Null());
  item.Set("map", model::Value::Map(I({{"k", N(1)}})));
  item.Set("list", model::Value::List({S("x"), N(2)}));
  item.Set("ss", model::Value::StringSet({"b", "a"}));
  item.Set("decimal", model::Value::Num(*model::Number::Parse("-1.50e-3")));
  log.Append(PutOf(item));
  command::Write conditional = PutOf(I({{"pk", S("a")}}));
  *conditional.mutable_put()->mutable_condition() = NotExists("pk");
  conditional.mutable_put()->set_return_item_on_failure(true);
  log.Append(conditional);
  command::Write update = UpdateOf(S("a"), Add("n", 100));
  *update.mutable_update()->mutable_update()->mutable_set() = Set("fresh", S("v")).set();
  *update.mutable_update()->mutable_update()->add_remove() = P("map");
  update.mutable_update()->set_return_values(api::UPDATED_NEW);
  log.Append(update);
  log.Append(UpdateOf(S("counter"), Add("n", 1)));
  log.Append(UpdateOf(S("a"), Add("text", 1)));
  command::Write removal = DeleteOf(S("a"));
  *removal.mutable_delete_()->mutable_condition() = Eq("n", N(88));
  removal.mutable_delete_()->set_return_values(api::ALL_OLD);
  log.Append(removal);
}

void Sessions(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  const api::Session first = Session(log, 1, 1);
  log.Append(With(UpdateOf(S("a"), Add("n", 1)), first));
  log.Append(With(UpdateOf(S("a"), Add("n", 1)), first));
  log.Append(With(UpdateOf(S("b"), Add("n", 1)), Session(log, 2, 1)));
  log.Append(With(UpdateOf(S("b"), Add("n", 1)), Session(log, 3, 3)));
  log.Append(With(UpdateOf(S("a"), Add("n", 1)), first));
  log.stamp += 120 * kMicrosPerSecond;
  log.Time();
  log.Append(With(UpdateOf(S("a"), Add("n", 1)), first));
}

void Expiry(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 10)}})));
  log.Append(UpdateOf(S("a"), Add("ttl", 5)));
  log.stamp = (kStartSeconds + 15) * kMicrosPerSecond - 2;
  command::Write conditional = PutOf(I({{"pk", S("a")}}));
  *conditional.mutable_put()->mutable_condition() = NotExists("pk");
  log.Append(conditional);  // The last microsecond.
  log.Append(conditional);  // Exactly at expiry.
}

void Tables(Log& log) {
  api::Table table = TableOf("pairs", 8);
  table.mutable_sort_key()->set_name("sk");
  table.mutable_sort_key()->set_type(api::N);
  log.SetTable(table);
  command::Write write = UpdateOf(S("a"), Add("n", 1));
  write.mutable_update()->mutable_key()->set_sort(model::EncodeValue(N(-3)));
  write.set_space(8);
  log.Append(write);
  raft::Configuration configuration{{{11, 1}, {12, 2}}, {{11, 1}}, {{14, 4}}};
  log.Append(raft::EntryKind::kConfiguration, raft::EncodeConfiguration(configuration));
  ++log.term;
  log.Noop();
  log.Digest();
  command::Command version;
  version.mutable_set_version()->set_version(1);
  log.Append(version);
  log.DropTable(8);
  log.SetTable(table);
}

void Meta(Log& log) {
  command::Command command;
  *command.mutable_create_table()->mutable_table() = TableOf("orders", 0);
  log.Append(command);
  command.mutable_table_settled()->set_space(1);
  command.mutable_table_settled()->set_state(api::ACTIVE);
  log.Append(command);
  command.mutable_register_node()->mutable_node()->set_incarnation("second");
  command.mutable_register_node()->mutable_node()->set_peer_address("host:1");
  log.Append(command);
  command.mutable_issue_replica()->set_group(1);
  command.mutable_issue_replica()->set_node(2);
  log.Append(command);
  log.Append(command);
  api::GroupDescriptor* group = command.mutable_set_descriptor()->mutable_group();
  *group = DescriptorOf(1);
  group->set_epoch(2);
  log.Append(command);
  command.mutable_delete_table()->set_name("orders");
  log.Append(command);
  command.mutable_table_settled()->set_space(1);
  command.mutable_table_settled()->set_state(api::DELETING);
  log.Append(command);
}

void Purge(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.SetTable(TableOf("dropped", 8));
  for (const char* key : {"a", "b", "c"}) {
    log.Append(PutOf(I({{"pk", S(key)}, {"ttl", N(kStartSeconds + 10)}})));
  }
  command::Write other = PutOf(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 1000)}}));
  other.set_space(8);
  log.Append(other);
  log.DropTable(8);
  log.Append(UpdateOf(S("b"), Add("ttl", 1)));
  const std::vector<std::pair<std::string, uint64_t>> items = {
      {DataKeyOf(kSpace, S("a")), kStartSeconds + 10},
      {DataKeyOf(kSpace, S("b")), kStartSeconds + 10},
      {DataKeyOf(8, S("a")), kStartSeconds + 1000},
      {"no key", 1}};
  log.Purge({items[0]});  // Too early.
  log.stamp = (kStartSeconds + 10) * kMicrosPerSecond - 1;
  log.Purge(items);
}

void ShiftStory(Log& log) {
  log.version = kShiftVersion;
  const auto shift = [&](uint64_t serial, uint64_t seconds, uint64_t lift_s) {
    command::Command command;
    command.mutable_time()->mutable_shift()->set_serial(serial);
    command.mutable_time()->mutable_shift()->set_seconds(seconds);
    command.mutable_time()->mutable_shift()->set_lift_us(lift_s * kMicrosPerSecond);
    log.Append(command);
  };
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 10)}})));
  log.Append(PutOf(I({{"pk", S("b")}, {"ttl", N(kStartSeconds + 30)}})));
  log.stamp = (kStartSeconds + 20) * kMicrosPerSecond;
  shift(1, 100, 80);
  log.stamp += 80 * kMicrosPerSecond;
  shift(1, 100, 0);                       // A repeat.
  shift(2, 200, 0);                       // Too early.
  log.SetTable(TableOf(kTable, kSpace));  // Late.
  log.SetTable(TableOf("later", kSpace + 1));
  log.Append(PutOf(I({{"pk", S("c")}, {"ttl", N(kStartSeconds + 5)}})));
  log.Append(PutOf(I({{"pk", S("last")}, {"ttl", N(kMaxExpirySeconds)}})));
  command::Command retime;
  retime.mutable_retime()->set_space(kSpace);
  retime.mutable_retime()->set_through(true);
  for (const char* key : {"a", "b", "c"}) {
    retime.mutable_retime()->add_keys(DataKeyOf(kSpace, S(key)));
  }
  log.Append(retime);  // For another shift.
  retime.mutable_retime()->set_shift_s(100);
  log.Append(retime);
  shift(2, 99, 0);   // It may not fall.
  shift(2, 100, 7);  // The same shift changes no table.
}

void TtlChange(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 10)}})));
  log.Append(PutOf(I({{"pk", S("b")}, {"ttl", N(kStartSeconds + 30)}})));
  log.Append(PutOf(I({{"pk", S("c")}, {"until", N(kStartSeconds + 40)}})));
  log.stamp = (kStartSeconds + 20) * kMicrosPerSecond;
  api::Table changed = TableOf(kTable, kSpace);
  changed.set_ttl_attribute("until");
  changed.set_revision(1);
  changed.set_state(api::UPDATING);
  log.SetTable(changed);
  log.SetTable(TableOf(kTable, kSpace));  // Late.
  command::Write conditional = PutOf(I({{"pk", S("a")}}));
  *conditional.mutable_put()->mutable_condition() = Exists("pk");
  log.Append(conditional);
  log.stamp = (kStartSeconds + 35) * kMicrosPerSecond;
  log.Purge({{DataKeyOf(kSpace, S("b")), kStartSeconds + 30}});  // No longer expires then.
  command::Command retime;
  retime.mutable_retime()->set_space(kSpace);
  retime.mutable_retime()->set_revision(2);
  retime.mutable_retime()->set_through(true);
  log.Append(retime);  // Wrong revision.
  retime.mutable_retime()->set_revision(1);
  retime.mutable_retime()->set_through(false);
  for (const char* key : {"a", "b", "c"}) {
    retime.mutable_retime()->add_keys(DataKeyOf(kSpace, S(key)));
  }
  log.Append(retime);
  retime.mutable_retime()->clear_keys();
  retime.mutable_retime()->set_through(true);
  log.Append(retime);
}

void GraceStory(Log& log) {
  log.version = kGraceVersion;
  api::Table table = TableOf(kTable, kSpace);
  table.set_ttl_grace_s(5);
  log.SetTable(table);
  const auto probe = [&](const char* key) {  // Its refusal has the item, unless that has expired.
    command::Write write = PutOf(I({{"pk", S(key)}}));
    *write.mutable_put()->mutable_condition() = Exists("absent");
    write.mutable_put()->set_return_item_on_failure(true);
    log.Append(write);
  };
  log.Append(PutOf(I({{"pk", S("gone")}, {"ttl", N(kStartSeconds + 10)}})));
  log.Append(PutOf(I({{"pk", S("lingers")}, {"ttl", N(kStartSeconds + 18)}})));
  log.Append(PutOf(I({{"pk", S("never")}, {"ttl", N(kStartSeconds - kOldestExpirySeconds - 1)}})));
  log.stamp = (kStartSeconds + 20) * kMicrosPerSecond;
  for (const uint32_t grace_s : {100, 0}) {
    table.set_ttl_grace_s(grace_s);
    table.set_revision(table.revision() + 1);
    log.SetTable(table);
    log.stamp += 10 * kMicrosPerSecond;
    command::Command retime;
    retime.mutable_retime()->set_space(kSpace);
    retime.mutable_retime()->set_revision(table.revision());
    retime.mutable_retime()->set_through(true);
    for (const char* key : {"gone", "lingers", "never"}) {
      probe(key);
      retime.mutable_retime()->add_keys(DataKeyOf(kSpace, S(key)));
    }
    log.Append(retime);
  }
}

void MetaUpdates(Log& log) {
  command::Command command;
  api::Table* table = command.mutable_create_table()->mutable_table();
  *table = TableOf("orders", 0);
  table->set_deletion_protection(true);
  table->add_tags()->set_key("team");
  log.Append(command);
  auto settled = [&](uint64_t revision) {
    command.mutable_table_settled()->set_space(1);
    command.mutable_table_settled()->set_state(api::ACTIVE);
    command.mutable_table_settled()->set_revision(revision);
    log.Append(command);
  };
  auto update = [&](const std::function<void(api::UpdateTableRequest*)>& fill) {
    command.mutable_update_table()->mutable_change()->set_name("orders");
    fill(command.mutable_update_table()->mutable_change());
    log.Append(command);
    command.clear_update_table();
  };
  settled(0);
  command.mutable_delete_table()->set_name("orders");
  log.Append(command);  // Protected.
  update([](auto* change) { change->mutable_ttl()->set_attribute(""); });
  update([](auto* change) { change->mutable_ttl()->set_attribute("until"); });  // Busy.
  update([](auto* change) { change->set_deletion_protection(false); });
  settled(0);  // Late.
  settled(1);
  update([](auto* change) {
    change->mutable_tag()->add_tags()->set_key("cost");
    change->mutable_tag()->mutable_tags(0)->set_value("7");
  });
  update([](auto* change) { change->mutable_untag()->add_keys("team"); });
  command.mutable_delete_table()->set_name("orders");
  log.Append(command);
  command.mutable_table_settled()->set_space(1);
  command.mutable_table_settled()->set_state(api::DELETING);
  command.mutable_table_settled()->set_revision(1);
  log.Append(command);
}

// Throughput at a table's creation and after, and a deletion while its TTL attribute changes.
void MetaThroughput(Log& log) {
  command::Command command;
  api::Table* table = command.mutable_create_table()->mutable_table();
  *table = TableOf("orders", 0);
  table->mutable_throughput()->set_provisioned(true);
  log.Append(command);  // Invalid.
  table->mutable_throughput()->set_read_units(5);
  table->mutable_throughput()->set_write_units(6);
  log.Append(command);
  command.mutable_table_settled()->set_space(1);
  command.mutable_table_settled()->set_state(api::ACTIVE);
  log.Append(command);
  api::UpdateTableRequest* change = command.mutable_update_table()->mutable_change();
  change->set_name("orders");
  change->mutable_throughput()->set_provisioned(true);
  change->mutable_throughput()->set_read_units(500);
  change->mutable_throughput()->set_write_units(6);
  log.Append(command);
  log.Append(command);
  change->mutable_throughput()->clear_provisioned();
  log.Append(command);  // Invalid.
  change->mutable_throughput()->Clear();
  log.Append(command);
  change->mutable_ttl()->set_attribute("until");
  log.Append(command);
  command.mutable_delete_table()->set_name("orders");
  log.Append(command);
}

// The capacity of writes, recorded with their answers.
void Capacity(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  const auto costs = [&log](command::Write write) {
    write.set_return_capacity(true);
    log.Append(write);
  };
  costs(PutOf(I({{"pk", S("a")}, {"text", S(std::string(3000, 'x'))}})));
  costs(PutOf(I({{"pk", S("a")}, {"n", N(1)}})));
  command::Write conditional = PutOf(I({{"pk", S("a")}}));
  *conditional.mutable_put()->mutable_condition() = NotExists("pk");
  costs(conditional);
  costs(UpdateOf(S("a"), Add("n", 100)));
  costs(UpdateOf(S("a"), Add("pk2", 1)));
  costs(DeleteOf(S("a")));
  log.Append(DeleteOf(S("a")));
}

// In a group of half of the buckets: each step, repeated and late ones too.
void Transact(Log& log) {
  constexpr uint32_t kLast = 32767;
  log.SetTable(TableOf(kTable, kSpace));
  const std::vector<std::string> keys = KeysIn(0, kLast, 4);
  const auto place = static_cast<storage::Bucket>(BucketOfKey(keys[0]));
  const uint32_t elsewhere = BucketOfKey(KeysIn(kLast + 1, 65535, 1)[0]);
  uint64_t sequence = 0;
  const auto fresh = [&](bool here) {
    Transaction transaction;
    transaction.session = Session(log, ++sequence, 1);
    transaction.place = here ? place : static_cast<storage::Bucket>(elsewhere);
    return transaction;
  };
  log.Append(PutOf(I({{"pk", S(keys[1])}, {"n", N(5)}, {"ttl", N(kStartSeconds + 100)}})));
  Transaction alone = fresh(true);
  alone.token = "token";
  std::vector<command::Write> writes = {UpdateOf(S(keys[0]), Add("n", 1)),
                                        CheckOf(S(keys[1]), Exists("ttl"))};
  for (command::Write& write : writes) write.set_return_capacity(true);
  log.Append(alone.Begin(writes));
  log.Append(alone.Begin(writes));
  Transaction again = fresh(true);
  again.token = "token";
  log.Append(again.Begin(writes));
  Transaction mismatch = fresh(true);
  mismatch.token = "token";
  mismatch.fingerprint = 2;
  log.Append(mismatch.Begin(writes));
  log.Append(fresh(true).Begin(
      {writes[0], Showing(If(Eq("n", N(6)), DeleteOf(S(keys[1])))), DeleteOf(S(keys[0]))}));
  // A transaction over several groups, in its home group.
  Transaction placed = fresh(true);
  placed.token = "second";
  const command::Command begin = placed.Begin(writes, {elsewhere, 65535});
  log.Append(begin);
  log.Append(begin);
  Transaction waits = fresh(true);
  waits.token = "second";
  log.Append(waits.Begin(writes));
  log.Append(UpdateOf(S(keys[0]), Add("n", 1)));  // Locked.
  log.Append(fresh(true).Begin({DeleteOf(S(keys[2])), DeleteOf(S(keys[1]))}, {elsewhere}));
  api::TransactWriteResult result;
  result.add_capacity()->set_table(kTable);
  result.mutable_capacity(0)->set_write_units(6);
  log.Append(placed.Decide(true, result));
  log.Append(placed.Decide(false));
  log.Append(placed.Forget());
  Transaction doomed = fresh(true);
  log.Append(doomed.Begin({CheckOf(S(keys[2]), Exists("pk"))}, {elsewhere}));
  log.Append(doomed.Decide(false));
  log.Append(doomed.Forget());
  // A transaction over several groups, in a participant.
  Transaction part = fresh(false);
  const command::Command prepare =
      part.Prepare({UpdateOf(S(keys[1]), Add("n", 1)), DeleteOf(S(keys[0])),
                    CheckOf(S(keys[2]), NotExists("pk"))});
  log.Append(prepare);
  log.Append(prepare);
  log.Append(fresh(false).Prepare({UpdateOf(S(keys[0]), Add("n", 1))}));
  log.Append(part.Resolve(true));
  log.Append(prepare);
  Transaction given_up = fresh(false);
  log.Append(given_up.Prepare({UpdateOf(S(keys[3]), Add("n", 1))}));
  log.Append(given_up.Resolve(false));
  log.Append(fresh(true).Prepare({UpdateOf(S(keys[3]), Add("n", 1))}));  // Refused at home.
  log.stamp += kTokenLife + kMicrosPerSecond;
  log.Time();
}

// Updates that only remove, on a present, an expired and an absent item.
void Removals(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}, {"n", N(1)}})));
  log.Append(PutOf(I({{"pk", S("b")}, {"ttl", N(kStartSeconds + 10)}})));
  log.stamp = (kStartSeconds + 10) * kMicrosPerSecond;
  for (const char* key : {"a", "b", "c"}) {
    log.Append(UpdateOf(S(key), Without("n")));
  }
  log.Append(UpdateOf(S("c"), api::UpdateTree()));
}

// The expression rules that changed in version 6, and flat conditions.
void Expressions(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")},
                      {"text", S("\xc3\xa9")},
                      {"list", model::Value::List({S("0"), S("1"), S("2")})}})));
  api::Condition size;
  size.mutable_comparison()->set_op(api::EQ);
  *size.mutable_comparison()->mutable_left()->mutable_size() = P("text");
  size.mutable_comparison()->mutable_right()->set_value(model::EncodeValue(N(1)));
  const auto path = [](uint32_t index) {
    api::Path path = P("list");
    path.add_steps()->set_index(index);
    return path;
  };
  api::UpdateTree removal;
  *removal.add_remove() = path(1);
  api::UpdateTree appended = Set("list", S("end"));
  *appended.mutable_set(0)->mutable_path() = path(100);
  api::UpdateTree under_nothing = Without("text");
  under_nothing.mutable_remove(0)->add_steps()->set_name("x");
  for (const api::UpdateTree& tree : {removal, appended, under_nothing}) {
    command::Write update = UpdateOf(S("a"), tree);
    *update.mutable_update()->mutable_condition() = size;
    update.mutable_update()->set_return_values(api::UPDATED_NEW);
    log.Append(update);
  }
  command::Write deep = DeleteOf(S("a"));
  api::FlatCondition& flat = *deep.mutable_delete_()->mutable_condition()->mutable_flat();
  *flat.add_parts()->mutable_test() = NotExists("text");
  *flat.add_parts()->mutable_test() = size;
  flat.add_parts()->set_any(2);
  *flat.add_parts()->mutable_test() = NotExists("pk");
  flat.add_parts()->set_not_(true);
  flat.add_parts()->set_all(2);
  log.Append(deep);
}

// Claims that are granted, used and revoked; tokens begun here; two changes of generation.
void Tokens(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.stamp = (GenerationOf(kStart) + 1) * kTokenGeneration;
  const uint32_t item = BucketOfKey("a");
  uint64_t sequence = 0;
  const auto fresh = [&](const std::string& token, uint64_t fingerprint) {
    Transaction transaction;
    transaction.session = Session(log, ++sequence, 1);
    transaction.token = token;
    transaction.fingerprint = fingerprint;
    transaction.place = storage::BucketOf(model::TokenHash(token));
    return transaction;
  };
  const std::vector<command::Write> writes = {UpdateOf(S("a"), Add("n", 1))};
  const Transaction first = fresh("claimed", 1);
  log.Append(first.Claim(item));
  const Stamp claim = log.stamp;
  log.Append(first.BeginClaimed(item, claim, writes));
  const Transaction again = fresh("claimed", 1);
  log.Append(again.Claim(item));
  log.Append(again.Revoke(item, claim));
  log.Append(first.Revoke(item, claim));
  log.Append(fresh("claimed", 2).Begin(writes));
  const Transaction late = fresh("revoked", 1);
  log.Append(late.Claim(item));
  const Stamp revoked = log.stamp;
  const Transaction next = fresh("revoked", 2);
  log.Append(next.Revoke(item, revoked));
  log.Append(late.BeginClaimed(item, revoked, writes));
  log.Append(next.Claim(item, revoked));
  log.Append(fresh("done", 1).Begin(writes));
  log.Append(fresh("done", 1).Begin(writes));
  const Transaction aborted = fresh("begun", 1), committed = fresh("begun", 2);
  log.Append(aborted.Begin(writes, {item}));
  log.Append(aborted.Decide(false));
  log.Append(committed.Begin(writes, {item}));
  log.Append(committed.Decide(true));
  log.Append(committed.Forget());
  log.Append(fresh("begun", 2).Begin(writes, {item}));
  uint64_t counted = 0;
  while (model::TokenHash(std::to_string(counted)) % kTokensPerCounted != 0) ++counted;
  log.Append(fresh(std::to_string(counted), 1).Begin(writes));
  for (int generation = 0; generation < 2; ++generation) {
    log.stamp += kTokenGeneration;
    log.Append(fresh(std::to_string(counted), 1).Begin(writes));
  }
}

// Rows in every order, left-out attributes, transactions with them, a floor and its sweep.
void Projections(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  log.SetTable(ProjectedTable({"n"}));
  log.Append(PutOf(I({{"pk", S("a")}, {"mine", N(7)}})));
  const auto tell = [&log](const Row& row) { log.Append(row.Write()); };
  tell({.position = 5, .values = I({{"n", N(5)}}), .left_out = {"text"}});
  tell({.position = 5, .values = I({{"n", N(5)}}), .left_out = {"text"}});
  tell({.position = 3, .values = I({{"n", N(3)}, {"text", S("three")}})});
  tell({.position = 4, .gone = true});
  tell({.position = 6, .values = I({{"text", S("six")}}), .left_out = {"n"}});
  tell({.position = 1, .values = I({{"other", N(1)}}), .owned = {"other"}, .source = "second"});
  log.Append(UpdateOf(S("a"), Add("n", 1)));  // Protected.
  log.Append(DeleteOf(S("a")));
  tell({.position = 7, .gone = true});
  tell({.position = 2, .gone = true, .key = "b"});
  command::Command command;
  command.mutable_raise_floor()->set_space(kSpace);
  command.mutable_raise_floor()->set_source("orders");
  command.mutable_raise_floor()->set_position(At(3));
  log.Append(command);
  tell({.position = 3, .values = I({{"n", N(3)}}), .key = "b"});  // Too old.
  command::DropFences& drop = *command.mutable_drop_fences();
  drop.set_space(kSpace);
  drop.add_keys(FenceKeyOf("a"));
  drop.add_keys(FenceKeyOf("b"));
  drop.add_through()->set_source("orders");
  drop.mutable_through(0)->set_position(At(3));
  log.Append(command);
  Transaction transaction;
  transaction.session = Session(log, 1, 1);
  transaction.place = static_cast<storage::Bucket>(BucketOfKey("a"));
  const std::vector<command::Write> writes = {
      Row{.position = 6, .values = I({{"n", N(6)}})}.Write(),
      Row{.position = 6, .values = I({{"n", N(6)}}), .key = "b"}.Write()};
  log.Append(transaction.Begin(writes, {BucketOfKey("b")}));
  log.Append(transaction.Decide(true));
  log.Append(transaction.Forget());
  transaction.session = Session(log, 2, 1);
  log.Append(transaction.Begin(writes));
}

void MetaProjections(Log& log) {
  command::Command command;
  *command.mutable_create_table()->mutable_table() = TableOf("orders", 0);
  log.Append(command);
  const auto settled = [&](uint64_t revision) {
    command.mutable_table_settled()->set_space(1);
    command.mutable_table_settled()->set_state(api::ACTIVE);
    command.mutable_table_settled()->set_revision(revision);
    log.Append(command);
  };
  const auto project = [&](const std::vector<std::string>& protect) {
    api::UpdateTableRequest& change = *command.mutable_update_table()->mutable_change();
    change.set_name("orders");
    change.mutable_projection()->clear_protect();
    for (const std::string& name : protect) change.mutable_projection()->add_protect(name);
    log.Append(command);
  };
  settled(0);
  project({"pk"});  // Invalid.
  project({"b", "a"});
  project({"a", "b"});
  project({"a"});  // Busy.
  settled(1);
  project({"a"});
  settled(2);
  *command.mutable_create_table()->mutable_table() = TableOf("next", 0);
  log.Append(command);
}

void IndexStory(Log& log) {
  api::Table table =
      IndexedTable({IndexOn(20, "g", "n"), IndexOn(21, "pk", "n", api::Index::KEYS_ONLY)});
  *table.mutable_sort_key() = KeyNamed("sk");
  log.SetTable(table);
  model::Item item =
      I({{"pk", S("a")}, {"sk", N(1)}, {"g", S("x")}, {"n", N(5)}, {"text", S("t")}});
  const auto put = [&](const std::string& name, const model::Value& value) {
    item.Set(name, value);
    command::Write write = PutOf(item);
    write.set_return_capacity(true);
    log.Append(write);
  };
  put("b", model::Value::Binary("\xff"));
  put("g", N(1));  // Invalid.
  put("g", S("y"));
  put("ttl", N(kStartSeconds + 1));
  const model::EncodedKey key = *model::KeyOfItem(table, model::EncodeItem(item));
  const std::string row = storage::DataKey(kSpace, key.hash, key.partition, key.sort);
  *table.add_indexes() = IndexOn(22, "b", "", api::Index::INCLUDE);
  table.mutable_indexes(0)->set_state(api::DELETING);
  table.set_revision(1);
  log.SetTable(table);
  log.Append(FillOf(22, {row}, false));
  log.Append(FillOf(22, {}, true));
  log.stamp += 2 * kMicrosPerSecond;
  log.Purge({{row, kStartSeconds + 1}});
}

// The group splits twice, with a stream, owed rows, a fill, answers and a pending transaction.
void SplitStory(Log& log) {
  api::Table table = WatchedTable();
  log.SetTable(table);
  log.DropTable(99);
  table.set_revision(2);
  *table.add_indexes() = PartitionedOn(20, "g");
  log.SetTable(table);
  const std::vector<std::string> low = KeysIn(0, 16383, 2);
  const std::vector<std::string> high = KeysIn(kUpperHalf.first, kUpperHalf.last, 2);
  log.Append(FillOf(20, {DataKeyOf(kSpace, S(low[0]))}, /*through=*/false));
  log.Append(UpdateOf(S(low[0]), Set("draft", S("low"))));
  log.Append(UpdateOf(S(high[0]), Set("draft", S("high"))));
  log.Append(With(UpdateOf(S(high[0]), Add("n", 1)), Session(log, 1, 0)));
  const Transaction transaction{.session = log.NextSession(2),
                                .place = static_cast<storage::Bucket>(BucketOfKey(low[1]))};
  log.Append(transaction.Begin({DeleteOf(S(low[1])), DeleteOf(S(high[1]))}, {65535}));
  log.Append(SplitOf(2, 2));  // Another epoch.
  log.Append(SplitOf(1, 2));
  log.Append(UpdateOf(S(high[0]), Set("draft", S("refused"))));
  log.Append(UpdateOf(S(low[0]), Set("draft", S("lower"))));
  log.Append(SplitOf(2, 3));
}

// Each split halves the counts of tokens and of returned bytes, down to a sixteenth of the keys.
void KeyShareStory(Log& log) {
  log.version = kKeyShareVersion;
  log.SetTable(TableOf(kTable, kSpace));
  log.stamp = (GenerationOf(kStart) + 1) * kTokenGeneration;
  command::Write update = UpdateOf(S("a"), Set("text", S(std::string(64, 'x'))));
  update.mutable_update()->set_return_values(api::UPDATED_NEW);
  log.Append(With(update, Session(log, 1, 0)));
  for (uint64_t number = 0, sequence = 2; sequence < 4; ++number) {
    Transaction transaction;
    transaction.token = std::to_string(number);
    if (model::TokenHash(transaction.token) % kTokensPerCounted != 0) continue;
    transaction.session = Session(log, sequence++, 1);
    transaction.fingerprint = 1;
    transaction.place = storage::BucketOf(model::TokenHash(transaction.token));
    log.Append(transaction.Begin({UpdateOf(S("b"), Add("n", 1))}));
  }
  for (uint32_t epoch = 1; epoch <= 5; ++epoch) log.Append(SplitOf(epoch, epoch + 1));
}

// The split closes a shard of the present stream only.
void EarlierStreamStory(Log& log) {
  log.version = kEarlierStreamsVersion;
  api::Table table = WatchedTable();
  log.SetTable(table);
  const std::string key = KeysIn(0, 16383, 1)[0];
  log.Append(UpdateOf(S(key), Set("draft", S("first"))));
  table.set_revision(3);
  *table.add_earlier_streams() = table.stream();
  table.mutable_earlier_streams(0)->set_closed(true);
  table.mutable_stream()->set_space(20);
  log.SetTable(table);
  log.Append(UpdateOf(S(key), Set("draft", S("second"))));
  log.Append(SplitOf(1, 2));
  table.set_revision(4);
  table.clear_earlier_streams();
  log.SetTable(table);
}

// The group has the lower half of the buckets.
void OutboxStory(Log& log) {
  const api::Index index = PartitionedOn(20, "g", "n");
  const api::Table table = IndexedTable({index});
  log.SetTable(table);
  const model::Value near = KeyInHalf(kLowerHalf);
  const model::Value far = KeyInHalf(kUpperHalf);
  log.Append(PutOf(I({{"pk", near}, {"g", near}, {"n", N(1)}})));
  log.Append(UpdateOf(near, Set("g", far)));
  log.Append(UpdateOf(near, Set("n", N(2))));
  const std::string item = model::EncodeItem(I({{"pk", far}, {"g", near}, {"n", N(3)}}));
  Outbox other;
  storage::WriteBatch unused;
  other.Add(kStart,
            {.item_bucket = kUpperHalf.first,
             .table = kSpace,
             .key = IndexRowKey(index, kUpperHalf, DataKeyOf(kSpace, far), item),
             .value = IndexRowValue(table, index, item, 0)},
            unused);
  command::Command receipt = ReceiptFor(DeliveryOf(other, kLowerHalf, kUpperHalf));
  receipt.mutable_delivered()->mutable_receipts(0)->mutable_through()->set_stamp(log.stamp);
  log.Append(receipt);  // It leaves the last put.
  log.Append(DeliveryOf(other, kUpperHalf, kLowerHalf));
  log.Append(DeliveryOf(other, kUpperHalf, kLowerHalf));
}

void ChangesStory(Log& log) {
  api::Table table = WatchedTable();
  log.SetTable(table);
  log.Append(PutOf(I({{"pk", S("a")}, {"draft", S("1")}, {"ttl", N(kStartSeconds + 1)}})));
  const Stamp first = log.stamp;
  log.Append(Row{1, I({{"n", N(1)}})}.Write());
  log.stamp += kMicrosPerSecond;
  log.Append(UpdateOf(S("a"), Set("note", S("2"))));  // Over the expired item.
  log.Append(ReceiptOf(K(S("a")), log.stamp, "refused"));
  const Transaction removal{.session = log.NextSession(2)};
  log.Append(removal.Begin({DeleteOf(S("a"))}, {1}));
  log.Append(removal.Decide(true));
  const Stamp deleted = log.stamp;
  log.Append(ReceiptOf(K(S("a")), first));
  log.Append(TrimOf(1, 64));
  table.set_revision(2);
  table.mutable_write_behind()->set_limit_bytes(1);
  log.SetTable(table);
  log.Append(UpdateOf(S("b"), Set("note", S("full"))));
  table.set_revision(3);
  table.set_read_only(true);
  log.SetTable(table);
  log.Append(DeleteOf(S("b")));
  log.Append(ReceiptOf(K(S("a")), deleted));
  log.DropTable(kSpace);
}

void SeedStory(Log& log) {
  log.version = kSeedVersion;
  api::Table table = WatchedTable();
  log.SetTable(table);
  const model::Item both = I({{"draft", N(5000)}, {"note", S("seed")}});
  log.Append(SeedOf(model::kSeedAnyVersion, both));  // There is no item.
  log.Append(Row{1}.Write());
  const Stamp projected = log.stamp;
  log.Append(SeedOf(projected, I({{"draft", N(1)}})));
  log.Append(SeedOf(projected, both));  // The item has changed.
  log.Append(PutOf(I({{"pk", S("a")}})));
  const Stamp removed = log.stamp;
  log.Append(SeedOf(model::kSeedAnyVersion, both));  // The removal is owed.
  const Stamp seeded = log.stamp;
  log.Append(ReceiptOf(K(S("a")), removed));
  table.set_revision(2);
  table.set_read_only(true);
  log.SetTable(table);
  log.Append(SeedOf(seeded, {}, /*gone=*/true));
}

// A cut and an invalid index key, before and with their version.
void CutStory(Log& log) {
  api::Table table = WatchedTable();
  *table.add_indexes() = IndexOn(20, "text");
  log.version = kCutVersion - 1;
  log.SetTable(table);
  for (const uint32_t version : {kCutVersion - 1, kCutVersion}) {
    log.version = version;
    log.Append(Row{2 * version, I({{"text", S("")}})}.Write());
    log.Append(PutOf(I({{"pk", S("a")}, {"text", S("")}})));
    log.Append(Row{.position = 2 * version + 1, .gone = true}.Write());
    log.Append(Row{1}.Write());
  }
}

// A row with the item's values, before and with its version.
void UnchangedStory(Log& log) {
  log.version = kUnchangedRowVersion - 1;
  log.SetTable(ProjectedTable());
  for (const uint64_t position : {1, 2, 3}) {
    if (position == 3) ++log.version;
    log.Append(Row{position, I({{"n", N(1)}})}.Write());
  }
}

// Writes that require the version of their item: none, the current one, and a past one.
void ItemVersionStory(Log& log) {
  log.version = kItemVersionVersion;
  log.SetTable(TableOf(kTable, kSpace));
  api::Condition condition;
  condition.set_item_version(0);
  log.Append(If(condition, PutOf(I({{"pk", S("a")}}))));
  condition.set_item_version(log.stamp);
  log.Append(If(condition, UpdateOf(S("a"), Add("n", 1))));
  log.Append(If(condition, DeleteOf(S("a"))));
}

// The file shows only an entry's first command and last outcome, but all of its rows.
void SharedEntryStory(Log& log) {
  log.version = kSharedEntryVersion;
  log.SetTable(TableOf(kTable, kSpace));
  const auto share = [&log](const std::vector<command::Write>& writes) {
    std::string payload;
    for (const command::Write& write : writes) {
      log.Append(write);
      command::Command command;
      command.ParseFromString(*log.entries.back().payload);
      log.entries.pop_back();
      payload += payload.empty() ? command.SerializeAsString() : EncodeAsLater(command);
    }
    log.Append(raft::EntryKind::kCommand, payload);
  };
  share({PutOf(I({{"pk", S("a")}})), UpdateOf(S("a"), Add("n", 1)), PutOf(I({{"pk", S("b")}}))});
  share({If(Exists("none"), DeleteOf(S("a"))), DeleteOf(S("b"))});
  const command::Write count = With(UpdateOf(S("a"), Add("n", 1)), log.NextSession());
  share({count, count});  // The second is a retry.
}

void RowIdStory(Log& log) {
  log.version = kRowIdVersion;
  log.SetTable(TableWithRowIds());
  const command::Write save = UpdateOf(S("a"), Add("draft", 1));
  const model::Item columns = I({{"draft", N(5000)}});
  log.Append(save);
  log.Append(DraftRow{.position = 1, .row = "x", .columns = columns}.Write());
  log.Append(save);
  const Stamp saved = log.stamp;
  log.Append(DeleteOf(S("a")));
  log.Append(DraftRow{.position = 2, .row = "x", .left_out = true, .copy = true}.Write());
  log.Append(ReceiptOf(K(S("a")), saved));
  log.Append(DraftRow{.position = 3, .row = "y", .left_out = true}.Write());
  log.Append(DraftRow{.position = 3, .row = "y", .columns = columns, .reread = true}.Write());
  log.Append(DraftRow{.position = 4, .copy = true}.Write());
  log.Append(ReceiptOf(K(S("a")), log.stamp));
  api::Table left = WatchedTable(2);
  left.clear_fence_space();
  left.clear_write_behind();
  left.set_left_pair(true);
  log.SetTable(left);
  log.Append(save);
}

void VectorStory(Log& log) {
  log.version = kVectorVersion;
  const auto vector = [](const char* first, const char* second) {
    return model::Value::List({model::Value::Num(*model::Number::Parse(first)),
                               model::Value::Num(*model::Number::Parse(second))});
  };
  api::Index by_group = PartitionedOn(20, "g");
  by_group.mutable_vector()->set_attribute("x");
  by_group.mutable_vector()->set_dimensions(2);
  api::Index whole = by_group;
  whole.set_name("whole");
  whole.set_space(21);
  whole.clear_partition_key();
  whole.set_projection(api::Index::KEYS_ONLY);
  *whole.mutable_vector()->add_filters() = KeyNamed("n");
  log.SetTable(IndexedTable({by_group, whole}));
  command::Write put = PutOf(I({{"pk", S("a")}, {"g", S("b")}, {"x", vector("0.1", "-1E-60")}}));
  put.set_return_capacity(true);
  log.Append(put);
  log.Append(UpdateOf(S("a"), Set("n", N(1))));
  log.Append(UpdateOf(S("a"), Set("n", S("no number"))));
  log.Append(UpdateOf(S("a"), Set("x", vector("1", "4E38"))));
  log.Append(UpdateOf(S("a"), Set("x", model::Value::List({N(1)}))));
  log.Append(PutOf(I({{"pk", S("a")}, {"g", S("b")}})));
}

void AnswerStory(Log& log) {
  log.version = kAnswerVersion;
  log.SetTable(TableOf(kTable, kSpace));
  command::Write count = UpdateOf(S("a"), Add("n", 1));
  count.mutable_update()->set_return_values(api::ALL_NEW);
  log.Append(With(count, Session(log, 1, 0)));
  log.Append(With(PutOf(I({{"pk", S("b")}})), Session(log, 2, 0)));
  log.stamp += kAnswerGeneration;
  log.Append(With(count, Session(log, 1, 0)));  // A retry.
  log.Append(With(count, Session(log, 3, 0)));
  log.Append(With(count, Session(log, kAnswerSequenceLimit, 0)));  // In the session table.
  api::Session lasting = Session(log, 4, 0);
  lasting.set_not_after(log.stamp + 1 + kAnswerGeneration + 1);
  log.Append(With(count, lasting));  // Likewise.
  for (int generation = 0; generation < 2; ++generation) {
    log.stamp += kAnswerGeneration;
    log.Time();
  }
}

void OwnerStory(Log& log) {
  log.SetTable(TableOf(kTable, kSpace));
  const auto bound = [](api::Session session) {
    auth::Bind(auth::IdsOfOwner("key", session.client()), session);
    return session;
  };
  command::Write count = UpdateOf(S("a"), Add("n", 1));
  count.mutable_update()->set_return_values(api::ALL_NEW);
  log.version = kSessionOwnerVersion;
  log.Append(With(count, Session(log, 1, 0)));
  log.Append(With(count, bound(Session(log, 1, 0))));  // A retry.
  log.Append(With(count, Session(log, 3, 3)));
  log.Append(With(count, bound(Session(log, 3, 3))));  // Likewise.
  log.Append(With(count, bound(Session(log, 2, 2))));  // Below the low water of its alias.
  log.Append(With(PutOf(I({{"pk", S("b")}})), bound(Session(log, 4, 4))));
}

void NestedRemovals(Log& log) {
  api::Table table = TableOf(kTable, kSpace);
  table.mutable_tuning()->set_warm_read_units(20'000);  // The group does not keep it.
  log.SetTable(table);
  api::UpdateTree removal = Without("box");
  removal.mutable_remove(0)->add_steps()->set_name("lid");
  log.Append(UpdateOf(S("a"), removal));
  log.Append(PutOf(I({{"pk", S("a")}})));
  log.Append(UpdateOf(S("a"), removal));  // Invalid: the item has no box.
  log.version = kNestedRemovalVersion - 1;
  log.Append(UpdateOf(S("b"), removal));  // Invalid.
}

void MetaTuningStory(Log& log) {
  command::Command command;
  api::Table& table = *command.mutable_create_table()->mutable_table();
  table = IndexedTable({IndexOn(0, "g")});
  table.mutable_tuning()->set_max_read_units(100);
  table.mutable_indexes(0)->mutable_tuning()->set_max_write_units(50);
  log.Append(command);
  command.mutable_table_settled()->set_space(2);
  command.mutable_table_settled()->set_state(api::ACTIVE);
  log.Append(command);
  api::UpdateTableRequest& change = *command.mutable_update_table()->mutable_change();
  change.set_name(kTable);
  change.mutable_tuning()->set_table_class(api::Tuning::INFREQUENT_ACCESS);
  log.Append(command);
  log.Append(command);  // A retry.
  change.mutable_tuning()->set_max_read_units(0);
  log.Append(command);  // Invalid.
  api::Index index = IndexOn(0, "g");
  index.mutable_tuning()->set_warm_write_units(5000);
  *change.mutable_index_tuning() = index;
  log.Append(command);
  change.mutable_throughput()->set_provisioned(true);  // Clears the maximums.
  change.mutable_throughput()->set_read_units(5);
  change.mutable_throughput()->set_write_units(6);
  log.Append(command);
  *change.mutable_add_index() = IndexOn(0, "n");
  *change.mutable_add_index()->mutable_tuning() = index.tuning();
  log.Append(command);
}

void BackupStory(Log& log) {
  api::Table table = WatchedTable();
  table.set_restoring("backup");
  log.SetTable(table);
  command::Command load;
  load.mutable_load_rows()->set_space(kSpace);
  api::BackupRows& rows = *load.mutable_load_rows()->mutable_rows();
  rows.add_items(model::EncodeItem(I({{"pk", S("a")}, {"ttl", N(kStartSeconds + 9)}})));
  *rows.add_owed()->mutable_key() = K(S("a"));
  rows.mutable_owed(0)->set_version(5);
  rows.mutable_owed(0)->add_removed("draft");
  *rows.add_fences()->mutable_key() = K(S("a"));
  rows.mutable_fences(0)->set_source("pg");
  log.Append(load);  // The fence is malformed.
  rows.mutable_fences(0)->set_fence(EncodeFence({.position = "1"}));
  log.Append(load);
  log.Append(load);
  table.set_revision(2);
  table.clear_restoring();
  log.SetTable(table);
  log.Append(load);  // Too late.
  command::Command pin;
  pin.mutable_pin()->set_name("backup");
  pin.mutable_pin()->set_stamp(log.stamp);
  log.Noop();
  log.Append(pin);
  log.Append(pin);  // Another command lies between.
}

// Only the stream of a restored table begins after its creation time, and only from version 15.
void HistoryStory(Log& log) {
  api::Table table = WatchedTable();
  table.mutable_stream()->set_created(log.stamp);
  table.set_restoring("backup");
  api::Table other = table;
  other.clear_fence_space();
  other.clear_write_behind();
  for (const uint32_t version : {kHistoryVersion - 1, kHistoryVersion}) {
    log.version = version;
    other.set_name(absl::StrCat("other", version));
    other.set_space(100 + version);
    other.mutable_stream()->set_space(200 + version);
    log.SetTable(other);
    other.clear_restoring();
  }
  log.SetTable(table);
  table.set_revision(2);
  table.clear_restoring();
  log.SetTable(table);
  log.Append(PutOf(I({{"pk", S("a")}})));
}

void MetaChangesStory(Log& log) {
  command::Command command;
  *command.mutable_create_table()->mutable_table() = WatchedTable();
  log.Append(command);
  const auto settled = [&](uint64_t revision) {
    command.mutable_table_settled()->set_space(1);
    command.mutable_table_settled()->set_state(api::ACTIVE);
    command.mutable_table_settled()->set_revision(revision);
    log.Append(command);
  };
  const auto change = [&](const std::string& text) {
    ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(
        "name: 'items' " + text, command.mutable_update_table()->mutable_change()));
    log.Append(command);
  };
  settled(0);
  change("stream { view: NEW_IMAGE }");  // Invalid while one is open.
  change("stream { closed: true }");
  change("read_only: true");  // Busy.
  settled(1);
  change("stream { keep_seconds: 604801 }");
  change("stream { view: NEW_IMAGE keep_seconds: 60 }");
  settled(2);
  change("write_behind { attributes: ['pk'] }");
  change("write_behind { attributes: ['note', 'draft'] }");
  settled(3);
  change("projection { protect: ['note'] }");  // An attribute flows one way.
  change("read_only: true if_revision: 2");
  change("read_only: true if_revision: 3");
  change("read_only: true if_revision: 3");  // A retry.
}

void MetaIndexStory(Log& log) {
  command::Command command;
  *command.mutable_create_table()->mutable_table() = IndexedTable({IndexOn(0, "g")});
  log.Append(command);
  const auto settled = [&](uint64_t revision) {
    command.mutable_table_settled()->set_space(2);
    command.mutable_table_settled()->set_state(api::ACTIVE);
    command.mutable_table_settled()->set_revision(revision);
    log.Append(command);
  };
  using Change = api::UpdateTableRequest;
  const auto change = [&](api::Index* (Change::*kind)(), const api::Index& index) {
    Change& request = *command.mutable_update_table()->mutable_change();
    request.set_name(kTable);
    *(request.*kind)() = index;
    log.Append(command);
  };
  settled(0);
  change(&Change::mutable_add_index, IndexOn(0, "n"));
  change(&Change::mutable_add_index, IndexOn(0, "n"));                             // A retry.
  change(&Change::mutable_add_index, IndexOn(0, "n", "", api::Index::KEYS_ONLY));  // Invalid.
  change(&Change::mutable_remove_index, IndexOn(99, "g"));                         // Another space.
  change(&Change::mutable_remove_index, IndexOn(1, "g"));
  change(&Change::mutable_add_index, IndexOn(0, "g"));  // Busy.
  settled(1);                                           // Late.
  command.mutable_update_table()->mutable_change()->set_name(kTable);
  command.mutable_update_table()->mutable_change()->mutable_ttl()->set_attribute("until");
  log.Append(command);
  settled(3);
  api::Index provisioned = IndexOn(0, "n");
  provisioned.mutable_throughput()->set_provisioned(true);
  provisioned.mutable_throughput()->set_read_units(3);
  provisioned.mutable_throughput()->set_write_units(4);
  change(&Change::mutable_index_throughput, provisioned);
}

command::Command CommandOfText(const std::string& text) {
  command::Command command;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &command)) << text;
  return command;
}

void MetaKeysStory(Log& log) {
  log.version = kAccessVersion;
  for (const char* text : {
           "keys { create { id: 'b' secret: 's' rights { cluster: ADMIN } } } audit { subject: "
           "KEYS }",
           "keys { create { id: 'b' secret: 't' } } audit { action: 'refused' }",
           "keys { create { id: 'a' secret: 's' rights { read: 'x*' } expires: 5 } }",
           "keys { limit { id: 'a' rights { write: 'x*y' } } }",
           "keys { limit { id: 'a' rights { write: 'xyz' } expires: 0 } }",
           "keys { replace { id: 'a' secret: 't' keep_old_seconds: 60 } }",
           "keys { require: true }",
           "keys { require: true } audit { action: 'repeated' }",
           "keys { revoke: 'b' }",
           "keys { revoke: 'b' force: true }",
           "place { pause: true } audit { subject: MEMBERS key: 'a' holder: 'h' from: 'f' }",
           "note {} audit { action: 'restart' }",
       }) {
    log.Append(CommandOfText(text));
  }
}

void MetaCopiesStory(Log& log) {
  log.version = kMemoVersion;
  log.Append(CommandOfText("keys { create { id: 'old' secret: 's' rights { manage: '*' } } }"));
  log.version = kCopyStatesVersion;
  for (const char* text : {
           "keys { create { id: 'old' secret: 's' rights { manage: '*' } } }",
           "keys { limit { id: 'old' expires: 5 } }",
           "keys { limit { id: 'old' rights { manage: '*' } } }",
           "keys { create { id: 'peer' secret: 's' rights { replicate: '*' } } }",
           "create_table { table { name: 'items' partition_key { name: 'pk' type: S } "
           "deletion_protection: true } }",
           "table_settled { space: 1 state: ACTIVE }",
       }) {
    log.Append(CommandOfText(text));
  }
  for (const char* text : {
           "regions { next { leaving: true } }",
           "regions { next { own: 1 last_id: 2 leaving: true may_stay: true members { id: 1 name: "
           "'r1' space: 1 cluster_id: 'golden' } members { id: 2 name: 'r2' space: 1 cluster_id: "
           "'c2' } } }",
           "regions { next { leaving: true } } if_revision: 1",
           "deletion_protection: false",
           "regions { next { leaving: true } } if_revision: 2",
           "regions { next { leaving: true } } if_revision: 1",
       }) {
    log.Append(CommandOfText(absl::StrCat("update_table { change { name: 'items' ", text, " } }")));
  }
}

void MetaRightsStory(Log& log) {
  log.version = kFineRightsVersion;
  for (const char* text : {
           R"(keys { create { id: 'a' secret: 's' rights { project: 'x*' partitions {
                table: 'x' read: true values: '\001\001a' sort_prefix: '\001\001g' } } } })",
           R"(keys { limit { id: 'a' rights { partitions {
                table: 'x' write: true prefixes: '\001\000' } } } })",
           "create_table { table { name: 'paired' partition_key { name: 'id' type: S } "
           "needs_project_right: true } }",
           "table_settled { space: 1 state: ACTIVE }",
           "update_table { change { name: 'paired' needs_project_right: true } }",
           "update_table { change { name: 'paired' needs_project_right: false } }",
       }) {
    log.Append(CommandOfText(text));
  }
}

void MetaPlaceStory(Log& log) {
  for (const char* text : {
           "register_node { node { incarnation: 'b' } }",
           "register_node { node { incarnation: 'c' } }",
           "set_descriptor { group { group: 0 epoch: 9 voters { replica: 7 node: 1 } } }",
           "set_descriptor { group { group: 1 epoch: 9 voters { replica: 8 node: 2 } } }",
           "place { set_zone { node: 2 zone: 'east' } }",
           "place { pause: true }",
           "place { pause: false }",
           "place { set_state { nodes: [2, 9] state: DRAINING } }",  // No such node.
           "place { set_state { nodes: 3 state: REMOVED } }",        // Nobody asked for it.
           "place { set_state { nodes: 2 state: REMOVING } }",
           "place { set_state { nodes: 2 state: REMOVED } }",  // It has a replica.
           "place { begin_move { group: 0 from: 1 to: 2 } }",  // It takes none.
           "place { begin_move { group: 1 from: 1 to: 3 } }",  // No such replica.
           "place { begin_move { group: 1 from: 2 to: 3 reason: DRAIN } }",
       }) {
    log.Append(CommandOfText(text));
  }
  command::Command end = CommandOfText("place { end_move { group: 1 } }");
  end.mutable_place()->mutable_end_move()->set_began(log.stamp);
  const command::Command remove = CommandOfText("place { set_state { nodes: 2 state: REMOVED } }");
  log.Append(CommandOfText("place { begin_move { group: 1 from: 2 to: 1 } }"));  // A second one.
  log.Append(CommandOfText("place { end_move { group: 1 began: 1 } }"));         // An earlier one.
  log.Append(CommandOfText(
      "set_descriptor { group { group: 1 epoch: 11 voters { replica: 9 node: 3 } } }"));
  log.Append(remove);  // It is still in a move.
  log.Append(end);
  log.Append(remove);
  log.Append(CommandOfText("register_node { node { id: 2 incarnation: 'b' } }"));  // Refused.
}

void MetaHostsStory(Log& log) {
  log.version = kHostVersion;
  for (const char* text : {
           "register_node { node { incarnation: 'b' host: 'one' } }",
           "register_node { node { incarnation: 'c' host: 'one' } }",
           "register_node { node { id: 3 incarnation: 'c' host: 'two' } }",
           "set_descriptor { group { group: 1 epoch: 9 voters { replica: 8 node: 2 } } }",
           "place { begin_move { group: 1 from: 2 to: 3 reason: HOST } }",
       }) {
    log.Append(CommandOfText(text));
  }
}

void MetaEarlierStreamsStory(Log& log) {
  log.version = kEarlierStreamsVersion;
  log.Append(CommandOfText(
      "create_table { table { name: 'items' partition_key { name: 'p' type: S } stream {} } }"));
  uint64_t revision = 0;
  for (const char* change : {
           "stream { closed: true }",
           "stream { view: NEW_IMAGE } keeps_closed_stream: true",
           "stream { closed: true }",
           "stream { view: OLD_IMAGE }",  // It deletes the second stream.
           "drop_earlier_streams: true",
       }) {
    log.Append(CommandOfText(
        absl::StrCat("table_settled { space: 1 state: ACTIVE revision: ", revision++, " }")));
    log.Append(
        CommandOfText(absl::StrCat("update_table { change { name: 'items' ", change, " } }")));
  }
}

// Fresh reads exclude a TTL attribute and regions.
void MetaFreshStory(Log& log) {
  log.version = kFreshVersion;
  for (const char* text : {
           "create_table { table { name: 'items' partition_key { name: 'p' type: S } "
           "fresh_pair: 'shop' } }",
           "table_settled { space: 1 state: ACTIVE }",
           "update_table { change { name: 'items' fresh_pair: 'shop' } }",
           "update_table { change { name: 'items' ttl { attribute: 'e' } } }",
           "update_table { change { name: 'items' regions { next { own: 1 last_id: 2 "
           "members { id: 1 name: 'r1' space: 1 cluster_id: 'golden' } "
           "members { id: 2 name: 'r2' space: 1 cluster_id: 'c2' } } } } }",
           "update_table { change { name: 'items' fresh_pair: '' } }",
           "update_table { change { name: 'items' fresh_pair: 'other' } }",
           "table_settled { space: 1 state: ACTIVE revision: 1 }",
           "update_table { change { name: 'items' fresh_pair: 'other' } }",
           "create_table { table { name: 'passing' partition_key { name: 'p' type: S } "
           "ttl_attribute: 'e' } }",
           "table_settled { space: 2 state: ACTIVE }",
           "update_table { change { name: 'passing' fresh_pair: 'shop' } }",
       }) {
    log.Append(CommandOfText(text));
  }
}

void MetaGraceStory(Log& log) {
  log.version = kGraceVersion;
  for (const char* text : {
           "create_table { table { name: 'items' partition_key { name: 'p' type: S } "
           "ttl_attribute: 'e' ttl_grace_s: 60 } }",
           "table_settled { space: 1 state: ACTIVE }",
           "update_table { change { name: 'items' ttl { attribute: 'e' } } }",
           "update_table { change { name: 'items' ttl { attribute: 'e' grace_s: 400000000 } } }",
           "update_table { change { name: 'items' ttl { grace_s: 1 } } }",
           "update_table { change { name: 'items' ttl { attribute: 'e' grace_s: 7 } } }",
           "update_table { change { name: 'items' ttl { attribute: 'e' grace_s: 0 } } }",
           "table_settled { space: 1 state: ACTIVE revision: 1 }",
           "update_table { change { name: 'items' ttl { attribute: 'f' } } }",
           "table_settled { space: 1 state: ACTIVE revision: 2 }",
           "update_table { change { name: 'items' ttl {} } }",
       }) {
    log.Append(CommandOfText(text));
  }
}

// The copy keeps the journal open. Switching recovery replaces it, and switching the copy does not.
void MetaSqlCopyStory(Log& log) {
  log.version = kSqlCopyVersion;
  log.Append(CommandOfText(
      "create_table { table { name: 'items' partition_key { name: 'p' type: S } } }"));
  int revision = 0;
  for (const char* change : {"sql_copy: true", "recovery_days: 7", "sql_copy: false",
                             "sql_copy: true", "recovery_days: 0", "sql_copy: false"}) {
    log.Append(CommandOfText(
        absl::StrCat("table_settled { space: 1 state: ACTIVE revision: ", revision++, " }")));
    log.Append(
        CommandOfText(absl::StrCat("update_table { change { name: 'items' ", change, " } }")));
  }
}

// A table with a TTL can become fresh, but a fresh one gets no TTL.
void MetaFreshTtlStory(Log& log) {
  log.version = kFreshTtlVersion;
  for (const char* text : {
           "create_table { table { name: 'items' partition_key { name: 'p' type: S } "
           "ttl_attribute: 'e' fresh_pair: 'shop' } }",
           "table_settled { space: 1 state: ACTIVE }",
           "update_table { change { name: 'items' ttl { attribute: 'other' } } }",
           "update_table { change { name: 'items' fresh_pair: '' } }",
           "table_settled { space: 1 state: ACTIVE revision: 1 }",
           "update_table { change { name: 'items' fresh_pair: 'shop' } }",
           "table_settled { space: 1 state: ACTIVE revision: 2 }",
           "update_table { change { name: 'items' ttl { } } }",
       }) {
    log.Append(CommandOfText(text));
  }
}

void MetaMigrationStory(Log& log) {
  for (const char* text : {
           "create_table { table { name: 'old' partition_key { name: 'p' type: S } indexes { name: "
           "'by_g' partition_key { name: 'g' type: S } partitioned: true } } }",
           "table_settled { space: 2 state: ACTIVE }",
           "update_table { change { name: 'old' add_index { name: 'late' async: true "
           "partition_key { name: 'h' type: S } } } }",  // Refused.
           "migrate { begin: 2 }",                       // Too early.
           "migrate { enable {} }",
           "migrate { begin: 2 }",
           "migrate { switch_to: 3 }",  // It is not filled.
           "migrate { enable { force: true } }",
           "table_settled { space: 2 state: ACTIVE revision: 1 }",
           "migrate { switch_to: 3 }",
           "migrate { finish: true }",  // The groups still have the old rows.
           "table_settled { space: 2 state: ACTIVE revision: 2 }",
           "migrate { finish: true }",
           "update_table { change { name: 'old' add_index { name: 'late' async: true "
           "partition_key { name: 'h' type: S } former_space: 1 } } }",
       }) {
    log.Append(CommandOfText(text));
  }
}

void MetaSplitsStory(Log& log) {
  const std::string child =
      "group: 2 epoch: 2 first_bucket: 32768 last_bucket: 65535 voters { replica: 1 node: 1 }";
  for (const std::string& text : std::vector<std::string>{
           "plan_splits { order { orders { group: 1 } } }",  // Too early.
           "migrate { enable {} }",
           "plan_splits { order { orders { group: 1 reason: HEAT } } }",
           "plan_splits { order { orders { group: 1 force: true } } }",
           "plan_splits { postpone { call: 'an export' caller: 'a' until: 7 } }",
           "set_descriptor { group { group: 1 epoch: 2 last_bucket: 32767 splits: 1 } }",
           "plan_splits { enter { born_from: 100001 " + child + " } }",  // Refused.
           "plan_splits { enter { born_from: 1 " + child + " } }",
           "plan_splits { order { orders { group: 1 } orders { group: 100001 } } }",
           "plan_splits { resume: true }",
       }) {
    log.Append(CommandOfText(text));
  }
}

// The group has the lower half of the buckets.
void JournalStory(Log& log) {
  log.version = kJournalVersion;
  api::Table table = JournaledTable();
  log.SetTable(table);
  const std::vector<std::string> keys = KeysIn(0, 16383, 2);
  log.Append(PutOf(I({{"pk", S(keys[0])}, {"ttl", N(kStartSeconds + 1)}})));
  const Transaction home{.session = log.NextSession(2)};
  log.Append(home.Begin({UpdateOf(S(keys[1]), Add("n", 1))}, {65535}));
  log.Append(home.Decide(true, {}, kStart + 500));
  log.Append(UpdateOf(S(keys[1]), Add("n", 1)));
  const Transaction away{.session = log.NextSession(3), .place = 65535};
  log.Append(away.Prepare({DeleteOf(S(keys[0]))}));
  log.stamp += kMicrosPerSecond;
  log.Purge({{DataKeyOf(kSpace, S(keys[0])), kStartSeconds + 1}});
  log.Append(away.Resolve(true, kStart + 600));
  log.Append(CommandOfText(absl::StrCat("trim_stream { space: ", kJournalSpace, " through: 1 }")));
  log.Append(SplitOf(1, 2));
  table.set_revision(2);
  table.clear_recovery_days();
  table.clear_journal();
  log.SetTable(table);
}

// A Commit with a token, its Revoke and its repeat. Then one that fails in both groups, and a
// Prepare of its late try.
void CommitStory(Log& log) {
  log.version = kCommitVersion;
  log.SetTable(JournaledTable());
  const Transaction caller{.session = log.NextSession(2), .token = "sale"};
  const Transaction attempt{.session = log.NextSession(3)};
  command::Command commit = attempt.Commit(caller, UpdateOf(S("a"), Add("n", 1)), 65535);
  command::Transact::Begin& begin = *commit.mutable_transact()->mutable_begin();
  begin.set_claim(kStart);
  begin.mutable_writes(0)->set_return_capacity(true);
  begin.mutable_commit()->set_restore_time(kStart + 500);
  log.Append(commit);
  log.Append(Transaction{.session = log.NextSession(4), .token = "sale"}.Revoke(0, kStart));
  log.Append(attempt.Forget());
  log.Append(commit);
  command::Command failed = Transaction{.session = log.NextSession(3)}.Commit(
      {.session = log.NextSession(2)}, Showing(CheckOf(S("a"), Exists("none"))), 65535);
  command::Transact::Commit& results =
      *failed.mutable_transact()->mutable_begin()->mutable_commit();
  results.set_possible(false);
  results.mutable_result()->mutable_reasons(0)->set_code(api::CONFLICT);
  log.Append(failed);
  log.Append(SplitOf(1, 2));
  command::Command late =
      Transaction{.session = log.NextSession(3), .place = 65535}.Prepare({DeleteOf(S("a"))});
  *late.mutable_transact()->mutable_prepare()->mutable_asker() =
      failed.transact().begin().session();
  log.Append(late);
}

// Increments create items: alone, on a tombstone, and in a transaction.
template <uint32_t kVersion>
void BareItems(Log& log) {
  log.version = kVersion;
  log.SetTable(GlobalItems(1));
  log.Append(UpdateOf(S("b"), Add("n", 1)));
  log.Append(DeleteOf(S("b")));
  log.Append(UpdateOf(S("b"), Add("n", 1)));
  const Transaction transaction{.session = log.NextSession(2)};
  log.Append(transaction.Begin({UpdateOf(S("c"), Add("n", 1))}, {1}));
  log.Append(transaction.Decide(true));
}

void RegionStory(Log& log) {
  log.version = kRegionVersion;
  log.SetTable(TableOf(kTable, kSpace));
  log.Append(PutOf(I({{"pk", S("a")}, {"n", N(10)}})));  // It has no clock row.
  log.SetTable(GlobalItems(1, {1, 2, 3}));
  log.Append(UpdateOf(S("a"), Add("n", 1)));
  log.Append(UpdateOf(S("a"), Set("n", S("no count"))));
  log.Append(DeleteOf(S("b")));
  log.Append(UpdateOf(S("c"), Without("n")));
  log.Append(PutOf(I({{"pk", S("c")}, {"ttl", N(kStartSeconds + 1)}})));
  const Transaction transaction{.session = log.NextSession(2)};
  log.Append(transaction.Begin({UpdateOf(S("a"), Add("n", -3))}, {1}));
  const regions::Share share{.region = 2, .first = kStart, .last = kStart, .total = 2'000'000'000};
  const std::vector<api::ItemState> states = {
      StateOfKey("a", I({{"pk", S("a")}, {"n", N(2)}, {"title", S("west")}}),
                 {.winner = {log.stamp, 2}, .counters = {{.name = "n", .shares = {share}}}}),
      StateOfKey("b", I({{"pk", S("b")}}), {.winner = {kStart, 2}}),
      StateOfKey("d", {}, {.winner = {kStart, 3}, .expired = true})};
  const auto merge = [&](uint64_t merges) {
    command::Command command = MergeAfter(log, 2, merges, states);
    command.mutable_merge()->set_position("here");
    command.mutable_merge()->set_mark(log.stamp);
    command.mutable_merge()->set_acknowledged(log.stamp);
    log.Append(command);
  };
  merge(0);  // It skips the locked item.
  log.Append(transaction.Decide(true));
  merge(0);  // Late.
  merge(1);
  log.stamp += kMicrosPerSecond;
  log.Purge({{DataKeyOf(kSpace, S("c")), kStartSeconds + 1}});
  log.Append(DropTombstonesOf({"b"}));  // Region 3 has acknowledged nothing.
  log.SetTable(GlobalItems(1, {1, 2}, 2));
  log.Append(DropTombstonesOf({"a", "b", "c"}));
  log.Append(UpdateOf(S("b"), Add("n", 1)));
  log.Append(SplitOf(1, 2));
  api::Table regional = TableOf(kTable, kSpace);
  regional.set_revision(3);
  log.SetTable(regional);
}

void MetaJournalStory(Log& log) {
  log.version = kJournalVersion;
  command::Command create;
  *create.mutable_create_table()->mutable_table() = JournaledTable();  // It gets no journal.
  log.Append(create);
  int revision = 0;
  for (const int days : {36, 35, 35, 1, 0, 1}) {
    log.Append(CommandOfText(
        absl::StrCat("table_settled { space: 1 state: ACTIVE revision: ", revision, " }")));
    log.Append(CommandOfText(
        absl::StrCat("update_table { change { name: 'items' recovery_days: ", days, " } }")));
    revision = days == 36 ? 0 : days == 35 ? 1 : revision + 1;
  }
}

void MetaRegionsStory(Log& log) {
  log.version = kRegionVersion;
  log.Append(CommandOfText(
      "create_table { table { name: 'items' partition_key { name: 'pk' type: S } counters: 'x' "
      "regions { own: 1 } } }"));
  const auto listed = [](const char* field, std::initializer_list<int> ids) {
    std::string text;
    for (const int id : ids) {
      absl::StrAppend(&text, field, " { id: ", id, " name: 'r", id, "' space: 1 cluster_id: '",
                      id == 1 ? "golden" : absl::StrCat("c", id), "' } ");
    }
    return text;
  };
  const auto regions = [&](std::initializer_list<int> expected, std::initializer_list<int> next,
                           const char* more) {
    return absl::StrCat("regions { ", listed("expected", expected), "next { own: 1 ",
                        listed("members", next), more, " } }");
  };
  int revision = 0;
  const auto change = [&](const std::string& text, bool revises) {
    log.Append(CommandOfText(absl::StrCat("update_table { change { name: 'items' ", text, " } }")));
    if (!revises) return;
    log.Append(CommandOfText(
        absl::StrCat("table_settled { space: 1 state: ACTIVE revision: ", ++revision, " }")));
  };
  log.Append(CommandOfText("table_settled { space: 1 state: ACTIVE }"));
  change("counters { add: 'views' add: 'likes' }", true);
  change("ttl { attribute: 'likes' }", false);
  change(regions({}, {1, 2, 3}, "last_id: 3 waiting: true"), true);
  change(regions({}, {1, 2}, "last_id: 2"), false);
  change(regions({1, 2, 3}, {1, 2}, "last_id: 3"), true);
  change(regions({1, 2}, {1, 2, 3}, "last_id: 3"), false);
  change("projection {}", false);
  change("write_behind { items: true }", false);
  log.Append(CommandOfText("delete_table { name: 'items' }"));
  change("recovery_days: 1", true);
  change("recovery_days: 0", true);
  change(regions({1, 2}, {1, 2}, "last_id: 3 leaving: true waiting: true"), true);
  change(absl::StrCat("regions { ", listed("expected", {1, 2}), "}"), true);
}

void ReignStory(Log& log) {
  const auto begin = [&](uint64_t id, command::Command command) {
    command.set_reign(id);
    log.Append(std::move(command));
  };
  command::Command rise;
  rise.mutable_set_version()->set_version(kReignVersion);
  log.version = kReignVersion - 1;
  begin(0xa1, rise);
  log.version = kReignVersion;
  log.Time();
  begin(0xb2, SplitOf(2, 2));  // It is refused.
  begin(0xc3, SplitOf(1, 2));
}

void MemoStory(Log& log) {
  const auto set = [&](uint64_t serial, const char* value) {
    command::Command command;
    command.mutable_set_memo()->set_name("place");
    command.mutable_set_memo()->set_serial(serial);
    command.mutable_set_memo()->set_value(value);
    return log.Append(command);
  };
  const raft::Index first = set(0, "first");
  set(0, "refused");
  set(set(first, "second"), "");
}

void LinkWitnessStory(Log& log) {
  log.version = kLinkWitnessVersion;
  log.SetTable(GlobalItems(1));
  const auto merge = [&](uint64_t merges, uint64_t reign) {
    command::Command command =
        MergeAfter(log, 2, merges, {StateOfKey("a", {}, {.winner = {kStart, 2}})});
    if (reign != 0) command.mutable_merge()->add_witnesses()->set_reign(reign);
    log.Append(command);
  };
  merge(0, 0xa1);
  merge(1, 0);  // The witness stays.
  const Transaction transaction{.session = log.NextSession(2)};
  log.Append(transaction.Begin({UpdateOf(S("a"), Add("n", 1))}, {1}));
  merge(2, 0xb2);  // It skips the locked item, and still stores its witness.
  api::Table diverged = GlobalItems(1, {1, 2}, 2);
  diverged.mutable_regions()->set_diverged(true);
  log.SetTable(diverged);
  merge(3, 0xc3);
  log.Append(DeleteOf(S("b")));
}

api::Map FirstMap() {
  api::Map map;
  map.set_cluster_id("golden");
  map.add_nodes()->set_id(1);
  for (uint32_t id : {0u, 1u}) {
    *map.add_groups() = DescriptorOf(id, id == 0 ? 1 : 0, id == 0 ? 0 : 65535);
  }
  return map;
}

const std::vector<Story>& Stories() {
  static const auto* stories =
      new std::vector<Story>{{"v1_writes", Writes},
                             {"v1_sessions", Sessions},
                             {"v1_expiry", Expiry},
                             {"v1_tables", Tables},
                             {"v1_meta", Meta},
                             {"v2_purge", Purge},
                             {"v3_capacity", Capacity},
                             {"v3_ttl_change", TtlChange},
                             {"v3_meta", MetaUpdates},
                             {"v4_transact", Transact},
                             {"v5_removals", Removals},
                             {"v6_expressions", Expressions},
                             {"v6_meta", MetaThroughput},
                             {"v6_tokens", Tokens},
                             {"v7_project", Projections},
                             {"v7_meta", MetaProjections},
                             {"v8_indexes", IndexStory},
                             {"v8_meta", MetaIndexStory},
                             {"v12_backups", BackupStory},
                             {"v13_seeds", SeedStory},
                             {"v21_cuts", CutStory},
                             {"v15_history", HistoryStory},
                             {"v21_unchanged", UnchangedStory},
                             {"v14_answers", AnswerStory},
                             {"v14_removals", NestedRemovals},
                             {"v14_meta", MetaTuningStory},
                             {"v15_sessions", OwnerStory},
                             {"v15_rights_meta", MetaRightsStory},
                             {"v15_shift", ShiftStory},
                             {"v16_outbox", OutboxStory},
                             {"v17_split", SplitStory},
                             {"v26_grace", GraceStory},
                             {"v26_grace_meta", MetaGraceStory},
                             {"v27_key_share", KeyShareStory},
                             {"v28_sql_copy_meta", MetaSqlCopyStory},
                             {"v29_fresh_ttl_meta", MetaFreshTtlStory},
                             {"v29_shared_entries", SharedEntryStory},
                             {"v29_vectors", VectorStory},
                             {"v30_row_ids", RowIdStory},
                             {"v28_item_version", ItemVersionStory},
                             {"v18_journal", JournalStory},
                             {"v23_commits", CommitStory},
                             {"v24_earlier_streams", EarlierStreamStory},
                             {"v24_earlier_streams_meta", MetaEarlierStreamsStory},
                             {"v25_fresh_meta", MetaFreshStory},
                             {"v18_journal_meta", MetaJournalStory},
                             {"v19_regions", RegionStory},
                             {"v19_regions_meta", MetaRegionsStory},
                             {"v20_bare_items", BareItems<20>},
                             {"v21_bare_items", BareItems<21>},
                             {"v20_reigns", ReignStory},
                             {"v21_link_witnesses", LinkWitnessStory},
                             {"v20_memos_meta", MemoStory},
                             {"v9_changes", ChangesStory},
                             {"v9_meta", MetaChangesStory},
                             {"v21_copies_meta", MetaCopiesStory},
                             {"v10_meta", MetaPlaceStory},
                             {"v22_hosts_meta", MetaHostsStory},
                             {"v17_splits_meta", MetaSplitsStory},
                             {"v16_migration_meta", MetaMigrationStory},
                             {"v11_keys_meta", MetaKeysStory}};
  return *stories;
}

std::filesystem::path PathOf(const std::string& name) {
  const char* const other = std::getenv("FASTPATH_GOLDEN_BESIDE");
  return std::filesystem::path(other != nullptr ? other : FASTPATH_TEST_DIR) / "golden" /
         (name + ".txt");
}

std::string Text(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  printer.PrintToString(message, &text);
  return text;
}

std::string Escaped(const std::string& bytes) { return "\"" + absl::CHexEscape(bytes) + "\""; }

void Describe(const raft::Entry& entry, std::ostream& out) {
  out << kEntryMark << entry.index << " term " << entry.term << " kind "
      << static_cast<int>(entry.kind) << " " << absl::BytesToHexString(*entry.payload) << "\n";
  command::Command command;
  if (entry.kind == raft::EntryKind::kCommand && command.ParseFromString(*entry.payload)) {
    out << "  command " << Text(command) << "\n";
  }
}

void DescribeChanges(const std::map<std::string, std::string>& before,
                     const std::map<std::string, std::string>& after, std::ostream& out) {
  for (const auto& [key, value] : before) {
    if (!after.contains(key)) {
      out << "  - " << Escaped(key) << "\n";
    }
  }
  for (const auto& [key, value] : after) {
    auto old = before.find(key);
    if (old == before.end() || old->second != value) {
      out << "  + " << Escaped(key) << " = " << Escaped(value) << "\n";
    }
  }
}

// Applies the entries one by one and describes their effects.
std::string Tell(const std::string& name, const std::vector<raft::Entry>& entries) {
  const uint32_t version = static_cast<uint32_t>(std::stoul(name.substr(1)));
  const bool half =
      name.ends_with("_transact") || name.ends_with("_outbox") || name.ends_with("_journal");
  std::unique_ptr<Replica> replica =
      name.ends_with("_meta") ? Replica::Bootstrapped(FirstMap(), version)
                              : Replica::Bootstrapped(DescriptorOf(1, 0, half ? 32767 : 65535),
                                                      std::make_unique<SimHost>(), version);
  const storage::KeyRange everything{std::string(1, '\0'), std::string(1, '\xff')};
  auto rows = [&] {
    std::map<std::string, std::string> rows;
    for (storage::KeyValue& row : replica->Rows(everything)) {
      rows.insert(std::move(row));
    }
    return rows;
  };
  std::ostringstream out;
  out << "bootstrap\n";
  std::map<std::string, std::string> before;
  DescribeChanges(before, rows(), out);
  for (const raft::Entry& entry : entries) {
    before = rows();
    Describe(entry, out);
    EXPECT_TRUE(replica->Apply(std::vector<raft::Entry>{entry}).ok());
    if (entry.kind == raft::EntryKind::kCommand) {
      out << "  outcome " << Text(replica->outcomes[entry.index]) << "\n";
    }
    DescribeChanges(before, rows(), out);
  }
  return out.str();
}

std::vector<raft::Entry> EntriesOf(const std::string& golden) {
  std::vector<raft::Entry> entries;
  std::istringstream lines(golden);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with(kEntryMark)) {
      continue;
    }
    std::istringstream words(line);
    std::string word;
    std::string payload;
    raft::Entry entry;
    int kind = 0;
    words >> word >> entry.index >> word >> entry.term >> word >> kind >> payload;
    entry.kind = static_cast<raft::EntryKind>(kind);
    entry.payload = std::make_shared<const std::string>(model::BytesOfHex(payload));
    entries.push_back(std::move(entry));
  }
  return entries;
}

class StateGolden : public ::testing::TestWithParam<Story> {};

TEST_P(StateGolden, IsWhatItWas) {
  const Story& story = GetParam();
  if (std::getenv("FASTPATH_UPDATE_GOLDEN") != nullptr) {
    Log log;
    story.tell(log);
    std::filesystem::create_directories(PathOf(story.name).parent_path());
    std::ofstream(PathOf(story.name)) << Tell(story.name, log.entries);
  }
  std::ifstream file(PathOf(story.name));
  std::stringstream golden;
  golden << file.rdbuf();
  const std::vector<raft::Entry> entries = EntriesOf(golden.str());
  ASSERT_GT(entries.size(), 3u) << "no golden file " << PathOf(story.name);
  EXPECT_EQ(Tell(story.name, entries), golden.str());
}

INSTANTIATE_TEST_SUITE_P(All, StateGolden, ::testing::ValuesIn(Stories()),
                         [](const auto& info) { return info.param.name; });

}  // namespace
}  // namespace fastpath::partition::testing
