// The tables of one run of bench/contention, and the ways to call them:
//
//   items   k, n        a product and its stock, an account and its balance, or a shop (open if n >
//   0) orders  k, product
//
// In a shop's targets, an operation's key is the product or the payer. Its value is the name of the
// order or the payee. After spaces follow the shop to check, or a cart's other products. A read
// gets the key's item and the item that the value names, at one moment.
// No target retries a conflict. The program ends if Fastpath refuses a call as invalid.
//
// Threads: one for the shop. Each target may have its own.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "bench/contended/ledger.h"
#include "bench/generator/target.h"

namespace fastpath::bench {

inline constexpr char kItemsTable[] = "items";
inline constexpr char kOrdersTable[] = "orders";

class Shop {
 public:
  virtual ~Shop() = default;
  // The first key from `least` on that is not in the group of the key 0. With one group, `least`.
  virtual uint64_t KeyApart(uint64_t least) = 0;
  // Creates the tables, and these items with kFirstAmount each.
  virtual void Create(const std::vector<uint64_t>& keys) = 0;
  virtual std::unique_ptr<Target> Connect(Deal deal, size_t lanes) = 0;
  // Not a snapshot, so it is exact only while no write takes effect.
  virtual Holdings Read() = 0;
  virtual void Drop() = 0;
};

struct FastpathWay {
  std::string endpoint;
  uint16_t gateway_port = 0;   // On 127.0.0.1. 0: the calls use the C++ client.
  std::string keys_file = {};  // The gateway's. Its first key signs the calls.
  bool hot_last = false;  // The product or the payer is the transaction's last item, not its first.
};

std::unique_ptr<Shop> MakeFastpathShop(const FastpathWay& way);
std::unique_ptr<Shop> MakePostgresShop(const std::string& conninfo);

// All lanes share one client, and use callbacks. Transactions have no token.
std::unique_ptr<Target> MakeClientTarget(const FastpathWay& way, Deal deal);
// A keep-alive connection for each lane, all in one epoll loop. Each call is signed and has boto3's
// headers, with an invocation id. Each TransactWriteItems has a ClientRequestToken.
std::unique_ptr<Target> MakeSdkTarget(const FastpathWay& way, Deal deal, size_t lanes);

}  // namespace fastpath::bench
