#include "tests/sim/random/part.h"

#include <algorithm>

#include "client/internal/scan.h"
#include "partition/model/codec.h"

namespace fastpath::sim::mix {

Increments Disaster::Bounds(const Attempts& attempts) const {
  Increments bounds;
  for (const Attempt& one : attempts) {
    bounds.least += Keeps(one.outcome, one.answered, one.stamp) ? 1 : 0;
    // A refusal may be from the undone history. And a minority's log may have an entry that a later
    // leader has overwritten.
    const bool refused = one.outcome == Outcome::kRefused && one.answered <= moment && whole;
    bounds.most += one.called <= moment && !refused ? 1 : 0;
  }
  return bounds;
}

Part::Part(Stage& stage, const PartKind& kind)
    : stage_(stage),
      random_(HashBytes(absl::StrCat(kind.name, stage.round), stage.plan.seed)),
      kind_(kind) {}

void Part::Spawn(std::function<void()> body) {
  ++fibers_;
  stage_.world().Spawn([this, body = std::move(body)] {
    body();
    --fibers_;
  });
}

void Part::Join() {
  stage_.world().RunUntil([this] { return fibers_ == 0; });
}

bool Part::PauseWhileBusy(Micros longest) {
  for (Micros left = UpTo(longest * stage_.pace); left > 0 && stage_.busy; left -= kSecond) {
    RunFor(std::min(left, kSecond));
  }
  return stage_.busy;
}

void Part::Note(const std::string& event, uint64_t times) {
  stage_.tally[event.empty() ? kind_.name : absl::StrCat(kind_.name, ": ", event)] += times;
  has_acted_ = has_acted_ || times > 0;
}

void Part::Require(bool holds, const std::string& otherwise) {
  if (!holds) ADD_FAILURE() << kind_.name << ": " << otherwise;
  stage_.world().RunUntil([holds] { return holds; });
}

void Part::Eventually(const std::function<std::string()>& attempt) {
  for (Micros calm_since = Now();; RunFor(kSecond / 4)) {
    const bool excused = stage_.busy || stage_.frozen;  // One attempt may outlast a long freeze.
    const std::string complaint = attempt();
    if (complaint.empty()) return;
    if (excused || stage_.busy || stage_.frozen) calm_since = Now();
    Require(Now() < calm_since + 3 * kMinute, complaint);
  }
}

ClientHost& Part::NewClient(Micros deadline) {
  hosts_.push_back(
      stage_.region().NewClient(deadline != 0 ? deadline : home().scenario().deadline));
  stage_.AddClient(hosts_.back()->host());
  return *hosts_.back();
}

Answer Part::Await(const std::function<void(Core::Done)>& begin) {
  std::optional<Answer> answer;
  begin([&answer](Answer got) { answer = std::move(got); });
  stage_.world().RunUntil([&answer] { return answer.has_value(); });
  EXPECT_NE(answer->reply.code(), api::INTERNAL) << kind_.name << ": " << answer->reply.message();
  return *std::move(answer);
}

Answer Part::Call(ClientHost& host, api::Request request, Target target) {
  return Await(
      [&](Core::Done done) { host.core().Call(std::move(request), target, 0, std::move(done)); });
}

Answer Part::Try(ClientHost& host, api::Request write, Attempts& attempts) {
  const Micros called = Wall();
  Answer answer = Call(host, std::move(write));
  attempts.push_back({called, Wall(), answer.outcome, answer.reply.write().version()});
  return answer;
}

api::Reply Part::Insist(const api::Request& request, Target target) {
  Answer answer;
  Eventually([&] { return Complaint(answer = stage_.region().Ask(request, target)); });
  return answer.reply;
}

api::ClusterResult Part::Manage(const std::string& request) {
  return Insist(RequestOf("cluster {" + request + "}"), Target::Group(kMetaGroup)).cluster();
}

void Part::Change(const std::string& table, const std::string& change) {
  const api::Request request = Updating(table, change);
  Eventually([&] { return Complaint(stage_.region().ChangeHere(request.update_table())); });
}

void Part::Create(const std::string& table, bool expiring) {
  Eventually([&] {
    const Answer answer = stage_.region().AskMeta(CreateTable(table, expiring));
    const std::optional<api::Table> made = stage_.region().Table(table);
    return made && made->state() == api::ACTIVE ? "" : table + " is not made. " + Complaint(answer);
  });
}

void Part::Drop(const std::string& table) {
  Eventually([&] {
    const Answer answer = stage_.region().DeleteTable(table);
    return answer.reply.code() == api::TABLE_NOT_FOUND ? "" : Complaint(answer);
  });
}

api::Map Part::Map() {
  return Insist(RequestOf("map { of_leader: true }"), Target::Group(kMetaGroup)).map();
}

api::Table Part::Describe(const std::string& table) {
  return Insist(Describing(table), Target::Group(kMetaGroup)).table();
}

std::vector<std::string> Part::Scan(const std::string& table) {
  std::vector<std::string> items;
  api::ScanRequest scan;
  scan.set_table(table);
  for (Answer answer;;) {
    Eventually([&] {
      return Complaint(answer =
                           stage_.region().Perform(client::internal::ScanPage, scan, kPatience));
    });
    const api::PageResult& page = answer.reply.page();
    items.insert(items.end(), page.items().begin(), page.items().end());
    if (!page.has_last_key()) break;
    *scan.mutable_start_after() = page.last_key();
  }
  std::ranges::sort(items);
  return items;
}

ItemsByKey Part::ByKey(const std::vector<std::string>& items) {
  ItemsByKey by_key;
  for (const std::string& item : items)
    by_key[model::DecodeValue(model::FindEncoded(item, "k"))->text()] = item;
  EXPECT_EQ(by_key.size(), items.size()) << "a key is there twice";
  return by_key;
}

void Workload::Users(int count, Micros longest_pause, const std::function<void(ClientHost&)>& act) {
  for (int user = 0; user < count; ++user) {
    Spawn([this, longest_pause, act] {
      for (ClientHost& host = NewClient(); PauseWhileBusy(longest_pause);) act(host);
    });
  }
}

void Workload::AwaitEndOfBusyTime() {
  stage_.world().RunUntil([this] { return !stage_.busy; });
}

std::string Complaint(const Answer& answer) {
  return Ok(answer)
             ? ""
             : absl::StrCat(api::Code_Name(answer.reply.code()), ": ", answer.reply.message());
}

}  // namespace fastpath::sim::mix
