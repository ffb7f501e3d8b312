#include <libpq-fe.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/contended/shop.h"
#include "bench/generator/keys.h"
#include "bench/generator/program.h"
#include "bench/peers/peers.h"

namespace fastpath::bench {
namespace {

// The free half of each page keeps updates out of the index. The CHECK guards transfers and carts.
constexpr char kTablesSql[] = R"(
  CREATE TABLE items (k text PRIMARY KEY, n bigint NOT NULL CHECK (n >= 0)) WITH (fillfactor = 50);
  CREATE TABLE orders (k text PRIMARY KEY, product text NOT NULL))";

const char* SqlOf(Deal deal) {
  switch (deal) {
    case Deal::kSale:
      return R"(WITH sold AS (UPDATE items SET n = n - 1 WHERE k = $1 AND n >= 1 RETURNING k)
                INSERT INTO orders SELECT $2::text, k FROM sold)";
    case Deal::kCheckedSale:
      return R"(WITH shop AS (SELECT FROM items WHERE k = split_part($2, ' ', 2) AND n >= 1 FOR SHARE),
                     sold AS (UPDATE items SET n = n - 1
                              WHERE k = $1 AND n >= 1 AND EXISTS (SELECT FROM shop) RETURNING k)
                INSERT INTO orders SELECT split_part($2, ' ', 1), k FROM sold)";
    case Deal::kCart:  // Locks in the order of the keys, so that carts cannot deadlock.
      return R"(WITH cart AS (SELECT array_agg(k ORDER BY k) AS keys
                              FROM unnest((string_to_array($2, ' '))[2:] || $1::text) AS k),
                     low AS (UPDATE items SET n = n - 1
                             WHERE k = (SELECT keys[1] FROM cart) RETURNING k),
                     middle AS (UPDATE items SET n = n - 1
                                WHERE k = (SELECT keys[2] FROM cart, low) RETURNING k),
                     high AS (UPDATE items SET n = n - 1
                              WHERE k = (SELECT keys[3] FROM cart, middle) RETURNING k)
                INSERT INTO orders SELECT split_part($2, ' ', 1), $1 FROM high)";
    case Deal::kTransfer:  // Locks the lower key first, so that opposite transfers cannot deadlock.
      return R"(WITH lower AS (UPDATE items SET n = n + CASE k WHEN $1::text THEN -1 ELSE 1 END
                               WHERE k = least($1, $2::text) RETURNING k)
                UPDATE items SET n = n + CASE k WHEN $1 THEN -1 ELSE 1 END
                WHERE k = greatest($1, $2) AND EXISTS (SELECT FROM lower))";
    case Deal::kPut:
      return "INSERT INTO orders VALUES ($2, $1)";
    case Deal::kRestock:  // PostgreSQL must learn the type of each parameter.
      return "UPDATE items SET n = n + 1 WHERE k = $1 AND $2::text IS NOT NULL";
  }
  Die("unknown deal");
}

class PostgresShop : public Shop {
 public:
  explicit PostgresShop(const std::string& conninfo)
      : conninfo_(conninfo), connection_(PQconnectdb(conninfo.c_str()), PQfinish) {}

  uint64_t KeyApart(uint64_t least) override { return least; }

  void Create(const std::vector<uint64_t>& keys) override {
    const auto row = [](std::string* out, uint64_t key) {
      absl::StrAppend(out, "('", KeyName(key), "', ", kFirstAmount, ")");
    };
    Run(kTablesSql);
    Run("INSERT INTO items VALUES " + absl::StrJoin(keys, ", ", row));
    Run("ANALYZE items");
  }

  std::unique_ptr<Target> Connect(Deal deal, size_t lanes) override {
    auto target =
        MakePostgres(conninfo_, {.write = SqlOf(deal), .read = "SELECT n FROM items WHERE k = $1"},
                     lanes, false);
    if (!target.ok()) Die(target.status().ToString());
    return *std::move(target);
  }

  Holdings Read() override {
    Holdings holdings{.amounts = {}, .orders = Run("SELECT k, product FROM orders")};
    for (const auto& [name, amount] : Run("SELECT k, n FROM items")) {
      holdings.amounts[name] = std::stoll(amount);
    }
    return holdings;
  }

  void Drop() override { Run("DROP TABLE items, orders"); }

 private:
  // Returns the second column of each row, by the first.
  std::map<std::string, std::string> Run(const std::string& sql) {
    PGresult* result = PQexec(connection_.get(), sql.c_str());
    const ExecStatusType status = PQresultStatus(result);
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) {
      Die(PQerrorMessage(connection_.get()));
    }
    std::map<std::string, std::string> rows;
    for (int i = 0; i < PQntuples(result); ++i) {
      rows[PQgetvalue(result, i, 0)] = PQgetvalue(result, i, 1);
    }
    PQclear(result);
    return rows;
  }

  const std::string conninfo_;
  const std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
};

}  // namespace

std::unique_ptr<Shop> MakePostgresShop(const std::string& conninfo) {
  return std::make_unique<PostgresShop>(conninfo);
}

}  // namespace fastpath::bench
