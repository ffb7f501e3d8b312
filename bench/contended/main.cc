// fastpath-bench-contention: one run of bench/contention, which starts the servers. It creates the
// tables, runs the callers, checks the tables against the ledger, and drops them.

#include <numeric>
#include <thread>

#include "absl/strings/str_format.h"
#include "bench/contended/recorder.h"
#include "bench/contended/shop.h"
#include "bench/generator/program.h"

namespace fastpath::bench {
namespace {

constexpr char kUsage[] =
    R"(usage: fastpath-bench-contention WORK ITEMS CALLERS SECONDS WARMUP_MS SEED WAY...

WORK is sale, shared-check, private-check, cart, transfer, put or side (see bench/contention --help).
WAY is one of

  cpp first|last ENDPOINT
  sdk first|last ENDPOINT GATEWAY_PORT KEYS_FILE
  postgres CONNINFO

where first or last is the hot item's place in a transaction. Prints a line of JSON, or exits
with 1 if the tables do not add up. bench/contention runs it.
)";

constexpr uint64_t kItemsLimit = 50'000;     // The client queues all their puts at once.
constexpr double kSideCallsPerSecond = 100;  // Half are updates.
constexpr size_t kSideLanes = 32;
constexpr std::chrono::seconds kSettleLimit{30};

std::unique_ptr<Shop> ShopOf(const std::vector<std::string>& words) {
  const std::string way = OneOf("WAY", words[0], {"cpp", "sdk", "postgres"});
  if (words.size() != (way == "postgres" ? 2u : way == "cpp" ? 3u : 5u)) {
    Refuse("wrong number of arguments after " + way);
  }
  if (way == "postgres") return MakePostgresShop(words[1]);
  FastpathWay fastpath{.endpoint = words[2],
                       .hot_last = OneOf("the place", words[1], {"first", "last"}) == "last"};
  if (way == "sdk") {
    fastpath.gateway_port = static_cast<uint16_t>(Number("GATEWAY_PORT", words[3], 1, 65'535));
    fastpath.keys_file = words[4];
  }
  return MakeFastpathShop(fastpath);
}

std::string JsonOf(const Tally& tally, const LoadOptions& load) {
  const auto quantile_ms = [&](double fraction) {
    return static_cast<double>(tally.succeeded.Quantile(fraction)) / 1e6;
  };
  return absl::StrFormat(
      R"({"per_second":%.1f,"succeeded":%u,"conflicts":%u,"timed_out":%u,)"
      R"("p50_ms":%.3f,"p99_ms":%.3f,"max_ms":%.3f})",
      static_cast<double>(tally.done) / std::chrono::duration<double>(load.measure).count(),
      tally.succeeded.count(), tally.conflicts, tally.timed_out, quantile_ms(0.5),
      quantile_ms(0.99), std::chrono::duration<double, std::milli>(tally.slowest).count());
}

// Runs a closed loop, or an open one if the load has a rate. Returns the fields of a JSON object.
std::string Drive(std::unique_ptr<Target> target, Ledger& ledger, const LoadOptions& load,
                  Recorder::Options options) {
  options.lanes = load.in_flight;
  options.seed = load.seed;
  options.from = Clock::now() + load.warmup;
  options.until = options.from + load.measure;
  Recorder recorder(std::move(target), ledger, options);
  if (load.rate == 0) {
    RunClosed(load, recorder);
  } else if (const auto ran = RunOpen(load, recorder); !ran.ok()) {
    Die(ran.status().ToString());
  }
  if (!recorder.first_timeout().empty()) {
    absl::FPrintF(stderr, "the first call that timed out: %s\n", recorder.first_timeout());
  }
  if (load.rate == 0) return R"("calls":)" + JsonOf(recorder.writes(), load);
  return absl::StrFormat(R"("updates":%s,"gets":%s)", JsonOf(recorder.writes(), load),
                         JsonOf(recorder.reads(), load));
}

std::string DriveWithSideCallers(Shop& shop, Ledger& ledger, const LoadOptions& load) {
  LoadOptions side = load;
  side.in_flight = kSideLanes;
  side.rate = kSideCallsPerSecond;
  side.read_share = 0.5;
  const Recorder::Options options{.deal = Deal::kRestock, .also_read = shop.KeyApart(load.keys)};
  std::unique_ptr<Target> sellers = shop.Connect(Deal::kSale, load.in_flight);
  std::unique_ptr<Target> others = shop.Connect(Deal::kRestock, side.in_flight);
  std::string side_fields;
  std::thread thread([&] { side_fields = Drive(std::move(others), ledger, side, options); });
  const std::string fields = Drive(std::move(sellers), ledger, load, {.deal = Deal::kSale});
  thread.join();
  return fields + "," + side_fields;
}

// A write with an unknown ending may take effect while the tables are read. Then it reads again.
void Audit(Shop& shop, const Ledger& ledger) {
  const Clock::time_point limit = Clock::now() + kSettleLimit;
  for (;;) {
    const absl::Status checked = ledger.Check(shop.Read());
    if (checked.ok()) return;
    if (!ledger.HasUnknown() || Clock::now() > limit) {
      Die("the tables do not add up: " + std::string(checked.message()));
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

Deal DealOf(const std::string& work) {
  if (work.ends_with("-check")) return Deal::kCheckedSale;
  if (work == "cart") return Deal::kCart;
  if (work == "transfer") return Deal::kTransfer;
  return work == "put" ? Deal::kPut : Deal::kSale;
}

void Run(const std::vector<std::string>& arguments) {
  if (arguments.size() < 7) Refuse("arguments are missing");
  const std::string work =
      OneOf("WORK", arguments[0],
            {"sale", "shared-check", "private-check", "cart", "transfer", "put", "side"});
  const Deal deal = DealOf(work);
  const uint64_t least_items = deal == Deal::kCart ? 3 : deal == Deal::kTransfer ? 2 : 1;
  const LoadOptions load{
      .keys = Number("ITEMS", arguments[1], least_items, kItemsLimit),
      .value_bytes = 0,
      .in_flight = Number("CALLERS", arguments[2], 1, 512),
      .warmup = std::chrono::milliseconds(Number("WARMUP_MS", arguments[4], 0, 86'400'000)),
      .measure = std::chrono::seconds(Number("SECONDS", arguments[3], 1, 86'400)),
      .seed = Number("SEED", arguments[5], 0, UINT32_MAX)};
  const std::unique_ptr<Shop> shop = ShopOf({arguments.begin() + 6, arguments.end()});
  const size_t shops = work == "private-check" ? load.in_flight : work == "shared-check" ? 1 : 0;
  std::vector<uint64_t> keys(load.keys + shops);
  std::iota(keys.begin(), keys.end(), 0);
  if (keys.size() > 1) keys.back() = shop->KeyApart(keys.back());  // Even two items span groups.
  shop->Create(keys);
  Ledger ledger(keys);
  const std::string fields = work == "side" ? DriveWithSideCallers(*shop, ledger, load)
                                            : Drive(shop->Connect(deal, load.in_flight), ledger,
                                                    load, {.deal = deal, .shops = shops});
  Audit(*shop, ledger);
  shop->Drop();
  absl::PrintF("{%s}\n", fields);
}

}  // namespace
}  // namespace fastpath::bench

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments == std::vector<std::string>{"--help"}) {
    absl::PrintF("%s", fastpath::bench::kUsage);
  } else {
    fastpath::bench::Run(arguments);
  }
}
