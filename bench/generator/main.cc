// fastpath-bench: puts a load on a Fastpath cluster and reports rates and
// latencies. See --help and bench/README.md.
#include <utility>

#include "absl/strings/str_split.h"
#include "bench/generator/delivery_target.h"
#include "bench/generator/fastpath_target.h"
#include "bench/generator/gateway_target.h"
#include "bench/generator/program.h"
#include "bench/generator/table_check.h"
#include "partition/model/index.h"

namespace {

constexpr char kUsage[] =
    R"(usage: fastpath-bench [OPTION VALUE]...

Puts a load on a Fastpath cluster: writes of whole items, counters, transactions, and reads.

  --endpoints A,B,...  nodes to begin with (default 127.0.0.1:7400)
  --connections N      clients, each with a thread and one connection per node (default 1)
  --blocking yes       each lane is a thread that makes blocking calls (default: callbacks)
  --busy-poll no       the client never polls for the answer to a lone read (default yes)
  --eventual yes       reads that any replica may answer (default: strong)
  --work W             kind of write (default put):
                         put             a whole item
                         put-if          the same, on a condition that holds
                         project         a row of another store, newer than those before
                         count           adds 1 to the key's number
                         transact        two items of two groups, both or none
                         transact-group  two items of one group (a key of two tables)
                         deliver         a put that ends when a subscription has its record;
                                         the table needs a stream with new images
  --deliver-in A,B,... nodes of another region, whose copy the subscription reads
  --tokens yes         each transaction has a token of its own, as with AWS SDKs (default no)
  --read R             kind of read; it fails unless it finds exactly its item (default get):
                         get             by the item's key
                         query           a query of the table
                         query-index     a query of the index by_g1; needs kept index keys
  --table NAME         the table (default bench)
  --overwrite yes      also use a table in which the load would overwrite other programs' items,
                       or end their protection. Only its first 1,000 items are checked (default no)
  --indexes N          the table is created with N global indexes, by_g1 to by_gN, and items
                       have their keys g1 to gN (default 0)
  --index-holds H      items, or keys: what the new indexes hold (default items)
  --index-async yes    the new indexes are async: writes do not wait for them (default no)
  --index-attributes N items have g1 to gN, even if the table has no such indexes
  --index-keys K       kept, or changed: each put gives them new values (default kept)
  --gateway PORT       call DynamoDB's API on this port of 127.0.0.1 as boto3 does, with a
                       connection for each lane. The table has a sort key. --work is put,
                       put-if, count or transact; a transaction counts in one item, puts
                       another, and retries no conflict
  --gateway-keys FILE  the first access key in FILE signs those calls
  --gateway-ca FILE    they use TLS, and trust this authority (default: no TLS)
  --gateway-bundle N   N lanes share a connection, and send bundles (default 1: single calls)
  --gateway-texts N    an item's value is split into N texts (default 0: one binary value)
)";

void AddIndexOptions(fastpath::bench::Program& program, fastpath::bench::FastpathOptions& target) {
  using namespace fastpath::bench;
  program.options["--read"] = [&](const std::string& text) {
    const std::string read = OneOf("--read", text, {"get", "query", "query-index"});
    if (read == "query") target.read_by = ReadBy::kQuery;
    if (read == "query-index") target.read_by = ReadBy::kIndexQuery;
  };
  program.options["--indexes"] = [&](const std::string& text) {
    target.indexes = Number("--indexes", text, 0, fastpath::model::kIndexesLimit);
  };
  program.options["--index-holds"] = [&](const std::string& text) {
    target.keys_only_indexes = OneOf("--index-holds", text, {"items", "keys"}) == "keys";
  };
  program.options["--index-async"] = [&](const std::string& text) {
    target.async_indexes = YesOrNo("--index-async", text);
  };
  program.options["--index-attributes"] = [&](const std::string& text) {
    target.index_attributes = Number("--index-attributes", text, 0, fastpath::model::kIndexesLimit);
  };
  program.options["--index-keys"] = [&](const std::string& text) {
    target.change_index_keys = OneOf("--index-keys", text, {"kept", "changed"}) == "changed";
  };
}

void AddGatewayOptions(fastpath::bench::Program& program, fastpath::bench::SdkOptions& sdk,
                       size_t& texts) {
  using namespace fastpath::bench;
  program.options["--gateway"] = [&](const std::string& text) {
    sdk.port = static_cast<uint16_t>(Number("--gateway", text, 1, 65'535));
  };
  program.options["--gateway-keys"] = [&](const std::string& text) { sdk.keys_file = text; };
  program.options["--gateway-ca"] = [&](const std::string& text) { sdk.ca_file = text; };
  program.options["--gateway-bundle"] = [&](const std::string& text) {
    sdk.bundle_calls = Number("--gateway-bundle", text, 1, 128);
  };
  program.options["--gateway-texts"] = [&](const std::string& text) {
    texts = Number("--gateway-texts", text, 0, 1000);
  };
}

}  // namespace

int main(int argc, char** argv) {
  using namespace fastpath::bench;
  FastpathOptions fastpath;
  bool deliver = false, may_write = false;
  std::vector<std::string> deliver_in;
  SdkOptions sdk;
  Program program;
  program.usage = kUsage;
  program.options = {
      {"--endpoints",
       [&](const std::string& text) { fastpath.endpoints = absl::StrSplit(text, ','); }},
      {"--connections",
       [&](const std::string& text) {
         fastpath.connections = Number("--connections", text, 1, 10'000);
       }},
      {"--eventual",
       [&](const std::string& text) {
         fastpath.eventual = YesOrNo("--eventual", text);
         if (fastpath.eventual) program.reads = "eventual reads";
       }},
      {"--work",
       [&](const std::string& text) {
         const std::string work =
             OneOf("--work", text,
                   {"put", "put-if", "project", "count", "transact", "transact-group", "deliver"});
         deliver = work == "deliver";
         if (work == "put-if") fastpath.work = Work::kConditionalPut;
         if (work == "project") fastpath.work = Work::kProject;
         if (work == "count") fastpath.work = Work::kCount;
         if (work == "transact") fastpath.work = Work::kTransact;
         if (work == "transact-group") fastpath.work = Work::kTransactGroup;
       }},
      {"--deliver-in", [&](const std::string& text) { deliver_in = absl::StrSplit(text, ','); }},
      {"--blocking",
       [&](const std::string& text) { fastpath.blocking = YesOrNo("--blocking", text); }},
      {"--busy-poll",
       [&](const std::string& text) { fastpath.busy_poll = YesOrNo("--busy-poll", text); }},
      {"--tokens", [&](const std::string& text) { fastpath.tokens = YesOrNo("--tokens", text); }},
      {"--table", [&](const std::string& text) { fastpath.table = text; }},
      {"--overwrite", [&](const std::string& text) { may_write = YesOrNo("--overwrite", text); }},
  };
  AddIndexOptions(program, fastpath);
  AddGatewayOptions(program, sdk, fastpath.texts);
  program.make = [&](size_t lanes, bool create) -> absl::StatusOr<std::unique_ptr<Target>> {
    if (!std::exchange(may_write, true)) {
      if (absl::Status own = CheckOwnTables(fastpath); !own.ok()) return own;
    }
    if (sdk.port != 0) return MakeGateway(fastpath, sdk, lanes, create);
    return deliver && !create ? MakeDelivery(fastpath, deliver_in)
                              : MakeFastpath(fastpath, lanes, create);
  };
  return RunProgram(argc, argv, program);
}
