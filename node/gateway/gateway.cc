#include "node/gateway/gateway.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "client/internal/tables.h"
#include "node/gateway/backups/workers.h"
#include "node/gateway/http/compression.h"
#include "node/gateway/http/other_services.h"
#include "node/gateway/http/own_answers.h"
#include "node/gateway/http/sdk_headers.h"
#include "node/gateway/operations.h"
#include "node/gateway/rights.h"
#include "node/gateway/setup_calls.h"
#include "node/gateway/wire/call.h"
#include "node/gateway/wire/numbers.h"
#include "node/gateway/wire/table_arns.h"
#include "node/gateway/wire/throttling.h"
#include "partition/apply/activity.h"
#include "partition/auth/keys.h"
#include "partition/model/json_problem.h"

namespace fastpath::node::gateway {
namespace {

// A string that is cut within an emoji is a common cause, and hard to see.
Error NoJsonObject(std::string_view body) {
  const auto problem = model::FindJsonProblem(body, model::Dialect::kPlain);
  return SerializationError("The request's body is not a JSON object" +
                            (problem ? ". " + model::DescribeJsonProblem(*problem, body) : ""));
}

constexpr std::chrono::seconds kDeadline{10};  // SDKs wait longer, and try again.
constexpr Micros kLook_us = 400'000;           // Between looks for a newer map.
constexpr int kLooksPerProbe = 2;
constexpr Micros kFirstProbesPause_us = 10'000;
constexpr size_t kContentLimitBytes = 16u << 20;  // Of a body after decompression.
// A parser keeps up to 14 times the bytes of its largest text. Larger texts get their own.
constexpr size_t kSharedParserBytes = 512u << 10;

client::Options CoreOptions(const GatewayOptions& options) {
  client::Options core;
  core.endpoints = options.endpoints;
  core.cluster_id = options.cluster_id;
  core.tls = options.tls;
  core.zone = options.zone;
  core.deadline = kDeadline;
  core.max_in_flight = options.requests;
  core.max_waiting = options.requests;
  // For jobs that start a client of their own.
  core.key_source = [keys = options.cluster_keys] {
    const auto key = keys ? keys()->NodeKey() : std::nullopt;
    return key ? auth::LineOf(*key) : "";
  };
  return core;
}

const Operation* OperationOf(const HttpRequest& request) {
  const std::string* target = FindHeader(request.headers, "x-amz-target");
  return target == nullptr ? nullptr : FindOperation(*target);
}

Error UnknownTarget(std::string_view target) {
  Error unknown = UnknownOperation();
  unknown.message = WhyUnknown(target);
  return unknown;
}

void CopyForParser(std::string_view body, std::string& content) {
  content.reserve(body.size() + simdjson::SIMDJSON_PADDING);  // Or the parser copies it.
  content = body;
}

// Sets `content` to the body with its Content-Encoding undone, or returns a refusal.
std::optional<HttpResponse> ReadContent(const HttpRequest& request, Compression& compression,
                                        std::string& content) {
  const std::string* coding = nullptr;
  size_t codings = 0;
  for (const auto& [name, value] : request.headers) {
    if (name != "content-encoding" || value.empty()) continue;
    if (absl::EqualsIgnoreCase(value, "identity")) continue;
    coding = &value;
    ++codings;
  }
  if (codings == 0 || request.body.empty()) {
    CopyForParser(request.body, content);
    return std::nullopt;
  }
  using Inflated = Compression::Inflated;
  const Inflated inflated =
      codings == 1 ? compression.Inflate(*coding, request.body, kContentLimitBytes, content)
                   : Inflated::kUnknownCoding;
  if (inflated == Inflated::kTooLarge) return HttpError(413, "body too large");
  if (inflated == Inflated::kBroken) return HttpError(400, "broken Content-Encoding");
  if (inflated == Inflated::kUnknownCoding) return HttpError(415, "unknown content coding");
  return std::nullopt;
}

Gateway::Done ShorteningNumbers(Slicer* slicer, Gateway::Done done) {
  return [slicer, done = std::move(done)](HttpResponse response) mutable {
    AnswerWithShortNumbers(slicer, std::move(response), std::move(done));
  };
}

Gateway::Done InRegion(const std::string& region, Gateway::Done done) {
  return [region, done = std::move(done)](HttpResponse&& response) mutable {
    if (response.status != 200) SetThrottledRegion(region, response);
    done(std::move(response));
  };
}

}  // namespace

std::string OperationName(const HttpRequest& request) {
  const Operation* operation = OperationOf(request);
  const std::string_view name = operation ? operation->name : SetupCalls::NameOf(request);
  return name.empty() ? "unknown" : std::string(name);
}

// The parts of a call that are kept in case it must start again.
struct Begun {
  std::string content;
  const Operation* operation = nullptr;
  Sender sender;
};

struct Gateway::Impl {
  Impl(GatewayOptions options, client::internal::Ports ports)
      : backup_workers(options.backup_workers),
        async_indexes(options.async_indexes),
        storage_encrypted(options.storage_encrypted),
        ttl_grace_s(options.ttl_grace_s),
        region(options.region),
        leniency(options.leniency),
        shared(options.shared),
        slicer(options.slicer),
        boot(options.boot),
        repeated_ids(options.repeated_ids),
        probed(options.probed),
        random(ports.random),
        clock(ports.clock),
        executor(ports.executor),
        cluster_keys(options.cluster_keys),
        setup_calls(options.keys),
        verifier(std::move(options.keys)),
        core(CoreOptions(options), ports) {
    core.RunInNode();
    core.SetOwnNode(options.own_node);
    core.OnRepeatedId(options.repeated_id);
    core.WatchPauses();
    if (shared != nullptr) core.Share(shared.get());
    LookLater();
    if (probed) ProbeAtStart();
  }
  ~Impl() {
    executor->Cancel(look);
    executor->Cancel(first_probe);
  }

  void Serve(const HttpRequest& request, Done done);
  std::optional<Error> ReplaceArns(Begun& begun, dom::parser& own, dom::element& parameters,
                                   Done& done);
  std::optional<HttpResponse> ServeBundle(const HttpRequest& request, const Bundle& calls,
                                          BundledCallDone done);
  void NoteArrival(const HttpRequest& request, Sender& sender) const;
  void Begin(const SdkCall& call, const std::shared_ptr<Begun>& kept, Done done);
  dom::parser& ParserFor(const std::string& content, dom::parser& own) {
    return content.size() <= kSharedParserBytes ? parser : own;
  }
  void Run(const std::shared_ptr<const Begun>& begun, dom::element parameters, bool again,
           Done done);
  void BeginAgain(const std::shared_ptr<const Begun>& begun, std::set<std::string> tables,
                  Done done);
  void Identify(const SdkCall& call, std::string_view operation, Sender& sender) const;
  void ProbeAtStart();
  void LookLater();
  void Look();
  void FollowKeys();

  std::shared_ptr<BackupWorkers> backup_workers;
  const bool async_indexes;
  const bool storage_encrypted;
  const uint32_t ttl_grace_s;
  const std::string region;
  Leniency* const leniency;
  const std::shared_ptr<client::internal::SharedState> shared;
  Slicer* const slicer;
  const uint64_t boot;
  const decltype(GatewayOptions::repeated_ids) repeated_ids;
  const decltype(GatewayOptions::probed) probed;
  client::internal::Random* random;
  client::internal::Clock* clock;
  client::internal::Executor* executor;
  client::internal::TimerId look = 0;
  client::internal::TimerId first_probe = 0;
  bool looking = false;
  uint64_t looks = 0;
  uint64_t map_version = 0;  // The newest that Look() has found.
  std::function<std::shared_ptr<const auth::Keys>()> cluster_keys;
  std::shared_ptr<const auth::Keys> keys_in_use;
  SetupCalls setup_calls;
  SignatureVerifier verifier;
  Core core;
  Compression compression;
  dom::parser parser;
  std::shared_ptr<char> alive = std::make_shared<char>();
};

void Gateway::Impl::Serve(const HttpRequest& request, Done done) {
  if (!SetupCalls::NameOf(request).empty()) {
    FollowKeys();
    return done(setup_calls.Serve(request, clock->Wall()));
  }
  if (auto refusal = RefuseOtherService(request)) return done(*std::move(refusal));
  if (NeedsShortNumbers(request)) done = ShorteningNumbers(slicer, std::move(done));
  if (request.method != "POST") {
    Error unknown = UnknownOperation();
    unknown.message = "DynamoDB's API takes POST requests only.";
    unknown.status = 404;
    return done(Render(unknown));
  }
  FollowKeys();
  const SdkCall call = SdkCallOf(request);
  auto verified = verifier.Verify(request, clock->Wall());
  if (const Error* error = std::get_if<Error>(&verified)) {
    return done(Render(OperationOf(request) == nullptr ? UnknownTarget(call.target) : *error));
  }
  const auto begun = std::make_shared<Begun>();
  begun->sender.caller = std::get<Caller>(std::move(verified));
  NoteArrival(request, begun->sender);
  // Only now is the body decompressed and parsed, which can cost a thousand times its bytes.
  if (auto refusal = ReadContent(request, compression, begun->content)) {
    return done(*std::move(refusal));
  }
  Begin(call, begun, std::move(done));
}

std::optional<HttpResponse> Gateway::Impl::ServeBundle(const HttpRequest& request,
                                                       const Bundle& calls, BundledCallDone done) {
  FollowKeys();
  auto verified = verifier.Verify(request, clock->Wall());
  if (const Error* error = std::get_if<Error>(&verified)) return Render(*error);
  Sender sender{.caller = std::get<Caller>(std::move(verified))};
  NoteArrival(request, sender);  // Once: after a pause between two calls, the second is not new.
  const bool short_numbers = NeedsShortNumbers(request);
  const auto common = std::make_shared<BundledCallDone>(std::move(done));
  for (size_t place = 0; place < calls.size(); ++place) {
    Done end = [common, place](HttpResponse&& response) { (*common)(place, std::move(response)); };
    if (short_numbers) end = ShorteningNumbers(slicer, std::move(end));
    const auto begun = std::make_shared<Begun>();
    begun->sender = sender;
    CopyForParser(calls[place].body, begun->content);
    Begin(calls[place], begun, std::move(end));
  }
  return std::nullopt;
}

// Records where and when a request arrived. The nodes refuse writes that have waited out a pause.
void Gateway::Impl::NoteArrival(const HttpRequest& request, Sender& sender) const {
  sender.host = HeaderText(request.headers, "host");
  sender.plain_items = HeaderText(request.headers, "fastpath-items") == "plain";
  sender.signing = HashOfSigningTime(request);
  sender.caller.forwarded.set_boot(boot);
  sender.caller.forwarded.set_arrived_us(static_cast<uint64_t>(clock->Monotonic()));
}

// The path of every call, alone or in a bundle. `kept` has its content and its verified sender.
void Gateway::Impl::Begin(const SdkCall& call, const std::shared_ptr<Begun>& kept, Done done) {
  Begun& begun = *kept;
  dom::parser own;
  dom::element parameters;
  if (ParserFor(begun.content, own).parse(begun.content).get(parameters) != simdjson::SUCCESS ||
      !parameters.is_object()) {
    return done(Render(NoJsonObject(begun.content)));
  }
  begun.operation = FindOperation(call.target);
  if (begun.operation == nullptr) return done(Render(UnknownTarget(call.target)));
  if (const auto why = WhyDenied(begun.sender.caller.permit, begun.operation->name); !why.empty()) {
    return done(Render(AccessDenied(why)));
  }
  if (auto error = ReplaceArns(begun, own, parameters, done)) return done(Render(*error));
  if (auto error = Check(parameters, begun.operation->shape())) return done(Render(*error));
  Identify(call, begun.operation->name, begun.sender);
  done = InRegion(begun.sender.caller.region, std::move(done));
  const Core::Tracing tracing(core, call.trace);
  core.CatchUp();
  Run(kept, parameters, false, std::move(done));
}

// Tells the nodes which call this is, and which of its tries.
void Gateway::Impl::Identify(const SdkCall& call, std::string_view operation,
                             Sender& sender) const {
  api::Caller& forwarded = sender.caller.forwarded;
  sender.identity = IdentityOf(call, sender.caller.access_key);
  const std::optional<int> earlier = sender.identity.empty() ? std::nullopt : call.earlier_tries;
  sender.earlier_tries = earlier.value_or(0);
  forwarded.set_earlier_tries(static_cast<uint32_t>(sender.earlier_tries));
  if (earlier != 0) return;
  const RepeatedIds rule = repeated_ids();
  forwarded.set_nonce((rule == RepeatedIds::kRun ? random->Next() : sender.signing) | 1);
  // A transaction's record has no nonce, so `runs_anew` would refuse a proxy's resend of it.
  const bool transaction = operation == "TransactWriteItems" || operation == "ExecuteTransaction";
  forwarded.set_runs_anew(rule == RepeatedIds::kRun ||
                          (rule == RepeatedIds::kRunIfSignedAnew && !transaction));
}

// Gives the request names for its tables' ARNs, and makes `done` put them back into the answer.
std::optional<Error> Gateway::Impl::ReplaceArns(Begun& begun, dom::parser& own,
                                                dom::element& parameters, Done& done) {
  TableArns arns(parameters);
  if (arns.empty()) return std::nullopt;
  auto with_names = arns.WithNames(parameters);
  if (!with_names.ok()) return ErrorOf(with_names.status());
  begun.content = *std::move(with_names);
  begun.sender.table_arn = arns.first();
  begun.sender.plain_items = false;  // WithArns would round their numbers.
  if (ParserFor(begun.content, own).parse(begun.content).get(parameters) != simdjson::SUCCESS) {
    return InternalError("the request does not parse again");
  }
  done = [arns = std::move(arns), done = std::move(done)](HttpResponse response) mutable {
    done(arns.WithArns(std::move(response)));
  };
  return std::nullopt;
}

void Gateway::Impl::Run(const std::shared_ptr<const Begun>& begun, dom::element parameters,
                        bool again, Done done) {
  const Core::Acting acting(core, &begun->sender.caller.forwarded);
  Call call(core, ObjectOf(parameters), begun->sender, std::move(done));
  call.backup_workers = backup_workers.get();
  call.slicer = slicer;
  call.async_indexes = async_indexes;
  call.storage_encrypted = storage_encrypted;
  call.ttl_grace_s = ttl_grace_s;
  call.own_region = region;
  call.leniency = leniency;
  if (!again) {
    call.restart = [this, begun, alive = std::weak_ptr<char>(alive)](std::set<std::string> tables,
                                                                     Call::End end) {
      if (!alive.expired()) BeginAgain(begun, std::move(tables), std::move(end));
    };
  }
  const partition::ActivityScope activity({begun->operation->name});
  const absl::Status status = begun->operation->handler(call);
  if (status.ok()) return;
  const bool of_the_past = absl::IsNotFound(status) || absl::IsFailedPrecondition(status);
  if (of_the_past && !again) {
    return BeginAgain(begun, call.tables(), call.TakeEnd());
  }
  call.TakeEnd()(Render(ErrorOf(status)));
}

// The node is not ready before the first answers, so it learns of them at once.
void Gateway::Impl::ProbeAtStart() {
  if (looks >= kLooksPerProbe) return;
  FollowKeys();
  const std::map<uint32_t, Micros> silent_us = core.Probe(/*period=*/0);
  probed(silent_us);
  if (std::ranges::all_of(silent_us, [](const auto& port) { return port.second == 0; })) return;
  first_probe = executor->At(clock->Monotonic() + kFirstProbesPause_us, [this] { ProbeAtStart(); });
}

void Gateway::Impl::LookLater() {
  look = executor->At(clock->Monotonic() + kLook_us, [this] {
    FollowKeys();  // Also while a look waits, perhaps for the nodes' key.
    core.WatchPauses();
    if (!std::exchange(looking, true)) Look();
    if (probed && ++looks % kLooksPerProbe == 0) probed(core.Probe(kLooksPerProbe * kLook_us));
    LookLater();
  });
}

void Gateway::Impl::FollowKeys() {
  if (!cluster_keys) return;
  auto keys = cluster_keys();
  if (keys == keys_in_use) return;
  if (auto node_key = keys->NodeKey()) core.SignInAs(*std::move(node_key));
  verifier.UseClusterKeys(keys);
  setup_calls.UseClusterKeys(keys);
  keys_in_use = std::move(keys);
}

// A table may have been deleted and created again with other keys. Servers get the values of keys
// without names, so with the old schema they would take the value of a wrong attribute.
void Gateway::Impl::Look() {
  api::Request request;
  request.mutable_map()->set_newer_than(map_version);
  core.Call(std::move(request), Target::Any(), 0, [this](const Answer& answer) {
    if (answer.reply.has_map()) map_version = answer.reply.map().version();
    looking = false;
  });
}

// After meta's leader was asked for these tables.
void Gateway::Impl::BeginAgain(const std::shared_ptr<const Begun>& begun,
                               std::set<std::string> tables, Done done) {
  client::internal::LearnTables(
      core, std::move(tables), 0,
      [this, begun, done = std::move(done),
       alive = std::weak_ptr<char>(alive)](std::optional<Answer> refusal) mutable {
        if (alive.expired()) return;
        if (refusal) return done(Render(ErrorOf(*refusal)));
        dom::parser own;
        dom::element parameters;
        if (ParserFor(begun->content, own).parse(begun->content).get(parameters) !=
            simdjson::SUCCESS) {
          return done(Render(InternalError("the request does not parse again")));
        }
        Run(begun, parameters, true, std::move(done));
      });
}

Gateway::Gateway(GatewayOptions options, client::internal::Ports ports)
    : impl_(std::make_unique<Impl>(std::move(options), ports)) {}

Gateway::~Gateway() = default;

void Gateway::Serve(const HttpRequest& request, Done done) {
  impl_->Serve(request, std::move(done));
}

std::optional<HttpResponse> Gateway::ServeBundle(const HttpRequest& request, const Bundle& calls,
                                                 BundledCallDone done) {
  return impl_->ServeBundle(request, calls, std::move(done));
}

void Gateway::Stop() { impl_->core.Stop(); }

}  // namespace fastpath::node::gateway
