#include "node/io/gateway_thread.h"

#include <pthread.h>

#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "client/internal/io/ports.h"
#include "node/gateway/http/bundle.h"
#include "node/gateway/http/own_answers.h"
#include "node/gateway/http/stream.h"
#include "node/io/resources.h"
#include "node/io/turn_executor.h"
#include "partition/auth/sigv4.h"

namespace fastpath::node {
namespace {

using asio::ip::tcp;
using client::internal::Socket;
using gateway::HttpRequest;
using gateway::HttpResponse;
using gateway::HttpStream;

constexpr int64_t kShortestSlice_us = 50;
constexpr int64_t kLongestSlice_us = 500;
constexpr uint64_t kLoneReadsPerLook = 16;
constexpr size_t kReceiveBytes = 64u << 10;
constexpr size_t kWrittenPerTurnBytes = 256u << 10;  // Likewise.
constexpr size_t kUnsentBytes = 2u << 20;            // A connection with more is served no request.
// A connection that holds less is not cut off when all of them together hold too much.
constexpr size_t kAllowedBytes = 64u << 10;
constexpr size_t kLingerBytes = 32u << 20;
// A connection over the limit is a spare. It has this long to ask for health; else it gets 503.
constexpr int64_t kSparePatience_us = 1'000'000;
constexpr char kTooManyConnections[] = "too many connections";

void Add(std::atomic<uint64_t>& counter, uint64_t more) {
  counter.fetch_add(more, std::memory_order_relaxed);
}

}  // namespace

struct GatewayThread::Core {
  class Connection;

  explicit Core(GatewayCommon* common)
      : options(common->options),
        counters(common->counters),
        held_bytes(common->held_bytes),
        io(1),
        sweeper(io),
        executor(io, clock),
        dialer(io, options.tls.dialling) {
    environment.limits = options.http;
    environment.random = &random;
    environment.cross_origin = options.cross_origin;
    environment.encodes_in_steps = true;
    environment.date = auth::HttpDate(clock.Wall() / 1'000'000);
  }

  void Run();
  int64_t RunEvents();
  void Open(Socket socket, bool spare);
  void CloseOldestSpare();
  void SweepLater();
  void Sweep();
  void ReadLater(std::shared_ptr<Connection> connection);
  void Read();
  void FlushLater(std::shared_ptr<Connection> connection);
  void Flush();
  void Drain();
  void SweepDrain();
  void Close();
  void Remove(Connection& connection);
  void Respond(const std::shared_ptr<Connection>& connection, HttpStream::Incoming incoming);
  void AskHealth(const std::shared_ptr<Connection>& connection, HttpStream::Incoming incoming);
  void AskProblem(const GatewayServerOptions::AskProblem& ask,
                  const std::shared_ptr<Connection>& connection, uint64_t number);
  bool over_held() const { return held_bytes > options.held_bytes; }

  const GatewayServerOptions& options;
  GatewayCounters& counters;
  std::atomic<size_t>& held_bytes;
  // While more waits in the slicer, the thread reads nothing, so no more answers pile up.
  const size_t backlog_limit_bytes = options.held_bytes / 4 / options.threads;
  std::atomic<size_t> taken = 0;  // See GatewayThread::connections.
  client::internal::SystemClock clock;
  client::internal::SystemRandom random;
  gateway::HttpEnvironment environment;
  std::array<char, kReceiveBytes> receive;
  std::vector<std::string_view> unsent;  // The pieces that one connection is sending.
  std::vector<asio::const_buffer> pieces;
  FreedMemory freed_memory;
  int64_t now = 0;     // The time of this turn.
  bool ready = false;  // Serve was called.
  bool draining = false;
  bool flush_posted = false;
  uint64_t lone_reads = 0;  // So many turns in a row have read only one connection.
  int64_t drain_until = 0;
  bool stopped_service = false;
  std::function<void()> drained;
  std::string refusal;  // See Refuse.

  asio::io_context io;
  asio::executor_work_guard<asio::io_context::executor_type> work = asio::make_work_guard(io);
  asio::steady_timer sweeper;
  TurnExecutor executor;
  client::internal::TcpDialer dialer;
  gateway::Slicer slicer;
  std::unique_ptr<HttpService> service;
  std::vector<std::shared_ptr<Connection>> connections;
  std::vector<std::shared_ptr<Connection>> spares;    // Those over the limit, oldest first.
  std::vector<std::shared_ptr<Connection>> readable;  // With something to read.
  std::vector<std::shared_ptr<Connection>> dirty;     // With something to send.
  std::vector<std::shared_ptr<Connection>> flushing;  // Kept for its memory.
  std::thread thread;
};

// One client. An asio operation or an answer under way may keep it alive after it left
// `connections`.
class GatewayThread::Core::Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(Core* core, Socket socket, bool spare)
      : core_(core), spare_(spare), socket_(std::move(socket)), stream_(&core->environment) {}

  void Start() {
    asio::error_code ignored;
    socket_.tcp().non_blocking(true, ignored);
    socket_.tcp().set_option(tcp::no_delay(true), ignored);
    started_ = idle_since_ = core_->now;
    WaitReadable();
  }

  void Answer(uint64_t number, HttpResponse response) {
    if (closed_) return;
    stream_.Answer(number, std::move(response));
    Answered();
  }

  void Refuse(int status, std::string_view why) {
    stream_.Refuse(status, why);
    MarkDirty();
  }

  void Drain() {
    stream_.Drain();
    if (stream_.finished() && !lingering_) Close();
  }

  void ServeBundle(HttpStream::Incoming incoming);
  void WaitReadable();
  void Receive();
  void ServeReceived();
  void Flush();
  void CheckTime();
  void Close();

  bool spare() const { return spare_; }
  bool answering() const { return stream_.answering(); }

  size_t place = 0;  // Among the server's connections.

 private:
  bool wants_bytes() const {
    if (closed_ || ended_) return false;
    return lingering_ || (stream_.wants_input() && !backed_up());
  }
  bool backed_up() const {
    return stream_.unsent_bytes() + stream_.encoding_bytes() >= kUnsentBytes;
  }
  void MarkDirty() {
    if (!std::exchange(dirty_, true)) core_->FlushLater(shared_from_this());
  }
  void CutOff() {
    Add(core_->counters.cut_off, 1);
    Close();
  }

  void AnswerCall(uint64_t number, size_t call, HttpResponse&& response);
  void AddLine(uint64_t number, size_t call, uint32_t crc32, HttpResponse&& response);
  void StopGatheringLater();
  void Answered();
  bool EncodeStep();
  void Take(size_t bytes);
  void Ended();
  void Serve();
  bool Write();
  void WaitWritable();
  void Linger();
  void Account();

  Core* const core_;
  const bool spare_;
  Socket socket_;
  HttpStream stream_;
  size_t counted_bytes_ = 0;  // Its part of the server's held_bytes.
  size_t lingered_bytes_ = 0;
  uint64_t begun_ = 0;  // As the stream counts requests.
  int64_t started_ = 0;
  int64_t partial_since_ = 0;
  int64_t idle_since_ = 0;
  int64_t stalled_since_ = 0;  // 0: it reads its answers.
  int64_t linger_until_ = 0;
  client::internal::TimerId gathering_ = 0;  // 0: no bundle gathers its lines.
  bool dirty_ = false;
  bool encoding_ = false;  // It has a job in the slicer.
  bool reading_ = false;
  bool received_ = false;  // Since the last ServeReceived.
  bool writing_ = false;
  bool paused_ = false;  // Not read until answers are sent.
  bool ended_ = false;   // The client sends no more.
  bool lingering_ = false;
  bool malformed_ = false;
  bool closed_ = false;
};

void GatewayThread::Core::Connection::ServeBundle(HttpStream::Incoming incoming) {
  const uint64_t number = incoming.number;
  const auto parsed = gateway::ParseBundle(*incoming.request);
  if (const auto* error = std::get_if<gateway::Error>(&parsed)) {
    Add(core_->counters.invalid_bundles, 1);
    return Answer(number, gateway::Render(*error));
  }
  const auto& calls = std::get<gateway::Bundle>(parsed);
  stream_.BeginBundle(calls.size());
  auto refusal = core_->service->ServeBundle(
      *incoming.request, calls,
      [self = shared_from_this(), number](size_t call, HttpResponse&& response) {
        self->AnswerCall(number, call, std::move(response));
      });
  if (refusal) return Answer(number, *std::move(refusal));
  Add(core_->counters.bundles, 1);
  Add(core_->counters.bundled_calls, calls.size());
  if (stream_.answering()) StopGatheringLater();
}

// A bundle that is pipelined behind another shares its timer, and so gathers for a shorter time.
void GatewayThread::Core::Connection::StopGatheringLater() {
  if (gathering_ != 0) return;
  const int64_t until = core_->clock.Monotonic() + core_->options.gather;
  gathering_ = core_->executor.At(until, [self = shared_from_this()] {
    self->gathering_ = 0;
    self->stream_.StopGathering();
    self->MarkDirty();
  });
}

void GatewayThread::Core::Connection::AnswerCall(uint64_t number, size_t call,
                                                 HttpResponse&& response) {
  if (closed_) return;
  const size_t bytes = response.body.size();
  if (bytes <= gateway::kUnslicedChecksumBytes) {
    const uint32_t crc32 = gateway::Crc32(response.body);
    return AddLine(number, call, crc32, std::move(response));
  }
  auto encoder = std::make_unique<gateway::BodyEncoder>(/*gzip=*/false);
  core_->slicer.Add(bytes, [self = shared_from_this(), number, call, encoder = std::move(encoder),
                            response = std::move(response)]() mutable {
    if (self->closed_) return true;
    if (!encoder->Step(response.body)) return false;
    self->AddLine(number, call, encoder->crc32(), std::move(response));
    return true;
  });
}

void GatewayThread::Core::Connection::AddLine(uint64_t number, size_t call, uint32_t crc32,
                                              HttpResponse&& response) {
  if (!stream_.AnswerCall(number, call, crc32, std::move(response))) return Account();
  if (!stream_.answering()) core_->executor.Cancel(std::exchange(gathering_, 0));
  Answered();
}

void GatewayThread::Core::Connection::Answered() {
  Account();
  MarkDirty();
  if (stream_.encoding_bytes() == 0 || std::exchange(encoding_, true)) return;
  core_->slicer.Add(stream_.encoding_bytes(),
                    [self = shared_from_this()] { return self->EncodeStep(); });
}

bool GatewayThread::Core::Connection::EncodeStep() {
  if (closed_) return true;
  if (!stream_.EncodeStep()) return false;
  encoding_ = false;
  Answered();
  return true;
}

void GatewayThread::Core::Connection::WaitReadable() {
  const bool wanted = wants_bytes();
  // Time in which the server did not read does not count against the client.
  if (paused_ && wanted) partial_since_ = core_->now;
  paused_ = !wanted;
  if (reading_ || !wanted) return;
  reading_ = true;
  socket_.WhenReadable([self = shared_from_this()](const asio::error_code& error) {
    if (error) return self->Close();
    self->core_->ReadLater(self);
  });
}

void GatewayThread::Core::Connection::Receive() {
  reading_ = false;
  if (!wants_bytes()) return;
  asio::error_code error;
  const size_t got = socket_.ReadSome(asio::buffer(core_->receive), error);
  if (error == asio::error::would_block) return;
  if (error == asio::error::eof) return Ended();
  if (error) return Close();
  Take(got);
}

void GatewayThread::Core::Connection::Take(size_t bytes) {
  Add(core_->counters.bytes_in, bytes);
  idle_since_ = core_->now;
  if (lingering_) {
    lingered_bytes_ += bytes;
    if (lingered_bytes_ > kLingerBytes) CutOff();
    return;
  }
  stream_.Feed({core_->receive.data(), bytes});
  received_ = true;
}

void GatewayThread::Core::Connection::ServeReceived() {
  if (!std::exchange(received_, false)) return;
  Serve();
  if (core_->over_held() && stream_.partial() && stream_.held_bytes() > kAllowedBytes) {
    Add(core_->counters.cut_off, 1);
    Refuse(503, "unfinished requests use too much memory");
  }
}

// A client may close its sending side before it reads the answers.
void GatewayThread::Core::Connection::Ended() {
  ended_ = true;
  stream_.Drain();
  if (stream_.finished()) Close();
}

void GatewayThread::Core::Connection::Serve() {
  while (!closed_ && !backed_up()) {
    const auto incoming = stream_.Next();
    if (!incoming) break;
    Add(core_->counters.requests, 1);
    core_->Respond(shared_from_this(), *incoming);
  }
  if (closed_) return;
  if (stream_.begun() != begun_) {
    begun_ = stream_.begun();
    partial_since_ = core_->now;
  }
  if (stream_.refused() != 0 && !std::exchange(malformed_, true)) {
    Add(core_->counters.malformed, 1);
  }
  Account();
  if (stream_.unsent_bytes() > 0) MarkDirty();
}

// Updates this connection's part of held_bytes.
void GatewayThread::Core::Connection::Account() {
  const size_t held = closed_ ? 0 : stream_.held_bytes();
  if (held == counted_bytes_) return;
  core_->held_bytes += held - counted_bytes_;
  counted_bytes_ = held;
}

void GatewayThread::Core::Connection::Flush() {
  dirty_ = false;
  if (closed_) return;
  stream_.ReleaseLines();
  if (!Write()) return;
  Account();
  if (stream_.finished()) return Linger();
  if (stream_.unsent_bytes() > 0 && !writing_) return MarkDirty();
  // The client has had no chance to take a body that is still being encoded.
  const size_t waiting_bytes = stream_.answer_bytes() - stream_.encoding_bytes();
  if (core_->over_held() && waiting_bytes > kAllowedBytes) return CutOff();
  Serve();
  WaitReadable();
}

// Writes what the socket takes now, up to one turn's bytes. False if the connection ended.
bool GatewayThread::Core::Connection::Write() {
  for (size_t written = 0;
       written < kWrittenPerTurnBytes && stream_.unsent_bytes() > 0 && !writing_;) {
    stream_.Unsent(core_->unsent);
    core_->pieces.clear();
    size_t room = kWrittenPerTurnBytes;
    for (const std::string_view piece : core_->unsent) {
      if (room == 0) break;
      room -= core_->pieces.emplace_back(piece.data(), std::min(piece.size(), room)).size();
    }
    asio::error_code error;
    const size_t sent = socket_.WriteSome(core_->pieces, error);
    if (error == asio::error::would_block) {
      if (stalled_since_ == 0) stalled_since_ = core_->now;
      WaitWritable();
      return true;
    }
    if (error) {
      Close();
      return false;
    }
    Add(core_->counters.bytes_out, sent);
    written += sent;
    stream_.Sent(sent);
    stalled_since_ = 0;
    idle_since_ = core_->now;
  }
  return true;
}

void GatewayThread::Core::Connection::WaitWritable() {
  writing_ = true;
  socket_.WhenWritable([self = shared_from_this()](const asio::error_code& error) {
    self->writing_ = false;
    if (error) return self->Close();
    self->core_->now = self->core_->clock.Monotonic();
    self->Flush();
  });
}

// Closes only the sending side. After a full close, input that still arrives
// would reset the connection, and the client might lose the answer.
void GatewayThread::Core::Connection::Linger() {
  if (ended_) return Close();
  if (std::exchange(lingering_, true)) return;
  socket_.EndWriting();
  linger_until_ = core_->now + core_->options.linger;
  WaitReadable();
}

void GatewayThread::Core::Connection::CheckTime() {
  const GatewayServerOptions& options = core_->options;
  const int64_t now = core_->now;
  if (lingering_) {
    if (now >= linger_until_) Close();
    return;
  }
  if (stalled_since_ != 0 && now - stalled_since_ > options.stalled) return CutOff();
  if (spare_ && stream_.wants_input() && now - started_ > kSparePatience_us) {
    return Refuse(503, kTooManyConnections);
  }
  if (stream_.partial()) {
    if (paused_ || now - partial_since_ <= options.request) return;
    Add(core_->counters.cut_off, 1);
    return Refuse(408, "the request took too long to arrive");
  }
  const bool idle = !stream_.answering() && stream_.unsent_bytes() == 0;
  if (idle && now - idle_since_ > options.idle) Close();
}

void GatewayThread::Core::Connection::Close() {
  if (std::exchange(closed_, true)) return;
  socket_.Close();
  Account();
  core_->Remove(*this);
}

void GatewayThread::Core::Open(Socket socket, bool spare) {
  now = clock.Monotonic();
  auto connection = std::make_shared<Connection>(this, std::move(socket), spare);
  if (spare) spares.push_back(connection);
  connection->place = connections.size();
  connections.push_back(connection);
  connection->Start();
}

// A spare that waits for the node's health is closed only if all of them do.
void GatewayThread::Core::CloseOldestSpare() {
  const auto found = std::find_if(spares.begin(), spares.end(),
                                  [](const auto& spare) { return !spare->answering(); });
  const auto oldest = found == spares.end() ? spares.front() : *found;
  oldest->Close();
}

void GatewayThread::Core::Remove(Connection& connection) {
  if (connection.spare()) std::erase(spares, connection.shared_from_this());
  const size_t place = connection.place;
  connections.back()->place = place;
  std::swap(connections[place], connections.back());
  connections.pop_back();  // An operation or the caller still holds it.
  if (!connection.spare()) --taken;
  --counters.connections;
}

void GatewayThread::Core::Respond(const std::shared_ptr<Connection>& connection,
                                  HttpStream::Incoming incoming) {
  const HttpRequest& request = *incoming.request;
  const uint64_t number = incoming.number;
  if (connection->spare()) connection->Drain();  // This request is its last.
  if (const char* why = options.guard ? options.guard(request.headers) : nullptr) {
    return connection->Answer(number, gateway::HttpError(403, why));
  }
  if (gateway::AsksForHealth(request)) return AskHealth(connection, incoming);
  if (connection->spare()) {
    return connection->Answer(number, gateway::HttpError(503, kTooManyConnections));
  }
  // A web page whose host name was made to resolve to this machine needs no preflight. Its headers
  // still show that it is a page.
  if (!options.cross_origin && gateway::IsOfAPage(request)) {
    return connection->Answer(number, gateway::PageRefusal());
  }
  if (!options.own_addresses.empty() && gateway::HasForeignHost(request, options.own_addresses)) {
    return connection->Answer(number, gateway::HostRefusal());
  }
  if (gateway::IsPreflight(request)) {
    return connection->Answer(number, gateway::PreflightAnswer(request));
  }
  if (!refusal.empty()) return connection->Answer(number, gateway::HttpError(503, refusal));
  if (service == nullptr) {
    return connection->Answer(number, gateway::HttpError(503, "the node is starting"));
  }
  if (gateway::IsBundle(request)) return connection->ServeBundle(incoming);
  service->Serve(request, [connection, number](HttpResponse response) {
    connection->Answer(number, std::move(response));
  });
}

void GatewayThread::Core::AskHealth(const std::shared_ptr<Connection>& connection,
                                    HttpStream::Incoming incoming) {
  const uint64_t number = incoming.number;
  if (incoming.request->target == gateway::kRegionHealthPath) {
    return AskProblem(options.region_health, connection, number);
  }
  if (incoming.request->target.starts_with("/readyz")) {
    return AskProblem(options.readiness, connection, number);
  }
  if (!ready || draining || !options.health) {
    const bool healthy = ready && !draining;
    return connection->Answer(number, gateway::HealthAnswer(*incoming.request, healthy));
  }
  // The answer needs no body, and a copy of it would not count as held.
  HttpRequest head{.headers = incoming.request->headers};
  options.health([this, connection, number, request = std::move(head)](bool healthy) {
    asio::post(io, [connection, number, answer = gateway::HealthAnswer(request, healthy)] {
      connection->Answer(number, answer);
    });
  });
}

void GatewayThread::Core::AskProblem(const GatewayServerOptions::AskProblem& ask,
                                     const std::shared_ptr<Connection>& connection,
                                     uint64_t number) {
  if (!ready || draining || !ask) {
    const char* problem = draining ? "this node is stopping" : "this node is starting";
    return connection->Answer(number, gateway::RegionHealthAnswer(problem));
  }
  ask([this, connection, number](const std::string& problem) {
    asio::post(io, [connection, number, answer = gateway::RegionHealthAnswer(problem)] {
      connection->Answer(number, answer);
    });
  });
}

// Waiting for other readable connections costs a system call. While requests come one by one, only
// a few turns look for others.
void GatewayThread::Core::ReadLater(std::shared_ptr<Connection> connection) {
  readable.push_back(std::move(connection));
  if (readable.size() > 1) return;
  if (lone_reads > kLoneReadsPerLook && lone_reads % kLoneReadsPerLook != 0) return Read();
  asio::post(io, [this] { Read(); });
}

// Once per turn of the loop. Each step is done for all connections before the next, because a
// system call between two requests pushes their code out of the processor's caches.
void GatewayThread::Core::Read() {
  now = clock.Monotonic();
  for (const auto& connection : readable) connection->Receive();
  {
    const client::internal::TcpDialer::Batch requests(dialer);
    for (const auto& connection : readable) connection->ServeReceived();
  }
  for (const auto& connection : readable) connection->WaitReadable();
  lone_reads = readable.size() == 1 ? lone_reads + 1 : 0;
  readable.clear();
}

void GatewayThread::Core::FlushLater(std::shared_ptr<Connection> connection) {
  dirty.push_back(std::move(connection));
  if (std::exchange(flush_posted, true)) return;
  if (flushing.empty()) return executor.Post([this] { Flush(); });
  asio::post(io, [this] { Flush(); });  // Other events pass the rest of a large answer.
}

// Once per turn of the loop, for all its answers.
void GatewayThread::Core::Flush() {
  flush_posted = false;
  now = clock.Monotonic();
  flushing.swap(dirty);
  for (const auto& connection : flushing) connection->Flush();
  flushing.clear();
}

void GatewayThread::Core::SweepLater() {
  sweeper.expires_after(std::chrono::microseconds(options.sweep));
  sweeper.async_wait([this](const asio::error_code& error) {
    if (error) return;
    Sweep();
    SweepLater();
  });
}

void GatewayThread::Core::Sweep() {
  now = clock.Monotonic();
  environment.date = auth::HttpDate(clock.Wall() / 1'000'000);
  // Backwards: a removed connection is replaced by one that was already checked.
  for (size_t i = connections.size(); i-- > 0;) {
    const auto connection = connections[i];
    connection->CheckTime();
  }
  freed_memory.ReturnIfQuiet();
  if (draining) SweepDrain();
}

void GatewayThread::Core::Drain() {
  if (draining) return;
  draining = true;
  now = clock.Monotonic();
  drain_until = now + options.drain;
  for (size_t i = connections.size(); i-- > 0;) {
    const auto connection = connections[i];
    connection->Drain();
  }
  SweepDrain();
}

void GatewayThread::Core::SweepDrain() {
  if (!drained) return;
  if (!connections.empty() && now < drain_until) return;
  if (!connections.empty() && service != nullptr && !std::exchange(stopped_service, true)) {
    service->Stop();
    drain_until = now + options.linger;  // For the clients to take these answers.
    return;
  }
  std::exchange(drained, nullptr)();
}

void GatewayThread::Core::Close() {
  while (!connections.empty()) {
    const auto connection = connections.back();
    connection->Close();
  }
  service.reset();
  io.stop();
}

// Events come first, because a small call passes the loop several times, and would wait for a slice
// each time. But a slice is as long as the events before it took, so large answers get half of a
// busy thread.
void GatewayThread::Core::Run() {
  while (!io.stopped()) {
    if (slicer.empty()) {
      executor.RunTurn();
      continue;
    }
    const int64_t took_us =
        slicer.backlog_bytes() > backlog_limit_bytes ? kLongestSlice_us : RunEvents();
    if (io.stopped()) return;
    slicer.RunSlice(clock, std::clamp(took_us, kShortestSlice_us, kLongestSlice_us));
  }
}

// Runs the handlers that are ready, for about the longest slice at most. Returns the time taken.
int64_t GatewayThread::Core::RunEvents() {
  const int64_t begun = clock.Monotonic();
  if (io.poll_one() == 0) return 0;
  int64_t took_us = 0;
  do {
    took_us = clock.Monotonic() - begun;
    if (took_us >= kLongestSlice_us) return took_us;
  } while (io.poll_one() > 0);
  // A request may have woken the node's thread on this core. Unless the kernel lets it preempt this
  // one, it would wait for milliseconds of slices.
  std::this_thread::yield();
  return took_us;
}

GatewayThread::GatewayThread(GatewayCommon* common) : core_(std::make_unique<Core>(common)) {}

GatewayThread::~GatewayThread() { Stop(); }

void GatewayThread::Start(const char* name) {
  core_->SweepLater();
  core_->thread = std::thread([core = core_.get()] { core->Run(); });
  pthread_setname_np(core_->thread.native_handle(), name);
}

void GatewayThread::Stop() {
  if (!core_->thread.joinable()) return;
  asio::post(core_->io, [core = core_.get()] { core->Close(); });
  core_->thread.join();
}

asio::io_context& GatewayThread::io() { return core_->io; }

size_t GatewayThread::connections() const { return core_->taken; }

void GatewayThread::Take(Socket socket) {
  ++core_->taken;
  ++core_->counters.connections;
  asio::post(core_->io, [core = core_.get(), socket = std::move(socket)]() mutable {
    core->Open(std::move(socket), /*spare=*/false);
  });
}

void GatewayThread::TakeSpare(Socket socket, size_t limit) {
  if (core_->spares.size() >= limit) core_->CloseOldestSpare();
  ++core_->counters.connections;
  core_->Open(std::move(socket), /*spare=*/true);
}

void GatewayThread::Serve(GatewayServer::MakeService make) {
  asio::post(core_->io, [core = core_.get(), make = std::move(make)] {
    core->ready = true;
    if (!make) return;
    core->service =
        make({&core->clock, &core->random, &core->executor, &core->dialer}, &core->slicer);
  });
}

void GatewayThread::Refuse(std::string why) {
  asio::post(core_->io, [core = core_.get(), why = std::move(why)] { core->refusal = why; });
}

void GatewayThread::Pass(gateway::HttpRequest request, HttpService::Done done) {
  asio::post(core_->io,
             [core = core_.get(), request = std::move(request), done = std::move(done)]() mutable {
               if (!core->refusal.empty()) return done(gateway::HttpError(503, core->refusal));
               if (core->service == nullptr)
                 return done(gateway::HttpError(503, "the node is starting"));
               core->service->Serve(request, std::move(done));
             });
}

void GatewayThread::Drain(std::function<void()> done) {
  asio::post(core_->io, [core = core_.get(), done = std::move(done)] {
    core->drained = done;
    core->Drain();
  });
}

}  // namespace fastpath::node
