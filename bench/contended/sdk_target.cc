#include "absl/strings/str_split.h"
#include "absl/strings/substitute.h"
#include "bench/contended/shop.h"
#include "bench/generator/keys.h"
#include "bench/generator/sdk_callers.h"

namespace fastpath::bench {
namespace {

// $0 is the hot item's name, and $1 that of the order or the other item.
constexpr char kTakeJson[] =
    R"({"TableName":"items","Key":{"k":{"S":"$0"}},"UpdateExpression":"SET n = n - :one",)"
    R"("ConditionExpression":"n >= :one","ExpressionAttributeValues":{":one":{"N":"1"}}})";
constexpr char kAddJson[] =
    R"({"TableName":"items","Key":{"k":{"S":"$0"}},"UpdateExpression":"SET n = n + :one",)"
    R"("ExpressionAttributeValues":{":one":{"N":"1"}}})";
constexpr char kIsOpenJson[] =
    R"({"TableName":"items","Key":{"k":{"S":"$0"}},)"
    R"("ConditionExpression":"n >= :one","ExpressionAttributeValues":{":one":{"N":"1"}}})";
constexpr char kOrderJson[] =
    R"({"TableName":"orders","Item":{"k":{"S":"$1"},"product":{"S":"$0"}}})";
constexpr char kGetBothJson[] =
    R"({"TransactItems":[{"Get":{"TableName":"items","Key":{"k":{"S":"$0"}}}},)"
    R"({"Get":{"TableName":"items","Key":{"k":{"S":"$1"}}}}]})";

class SdkTarget : public SdkCallers {
 public:
  SdkTarget(const FastpathWay& way, Deal deal, size_t lanes)
      : SdkCallers({way.gateway_port, way.keys_file}, lanes),
        deal_(deal),
        hot_last_(way.hot_last) {}

  void Begin(size_t lane, const Operation& operation) override {
    const std::string hot = KeyName(operation.key);
    const std::string second(operation.value);
    if (operation.read) {
      Call(lane, "TransactGetItems", absl::Substitute(kGetBothJson, hot, second));
    } else if (deal_ == Deal::kPut) {
      Call(lane, "PutItem", absl::Substitute(kOrderJson, hot, second));
    } else if (deal_ == Deal::kRestock) {
      Call(lane, "UpdateItem", absl::Substitute(kAddJson, hot));
    } else {
      Call(lane, "TransactWriteItems", Transaction(hot, second));
    }
  }

 private:
  std::string Transaction(const std::string& hot, const std::string& others) {
    const std::vector<std::string> names = absl::StrSplit(others, ' ');
    std::string first = R"("Update":)" + absl::Substitute(kTakeJson, hot);
    std::string last = deal_ == Deal::kTransfer
                           ? R"("Update":)" + absl::Substitute(kAddJson, names[0])
                           : R"("Put":)" + absl::Substitute(kOrderJson, hot, names[0]);
    for (size_t i = 1; i < names.size(); ++i) {
      last += deal_ == Deal::kCart
                  ? R"(},{"Update":)" + absl::Substitute(kTakeJson, names[i])
                  : R"(},{"ConditionCheck":)" + absl::Substitute(kIsOpenJson, names[i]);
    }
    if (hot_last_) first.swap(last);
    return absl::Substitute(R"({"TransactItems":[{$0},{$1}],"ClientRequestToken":"$2"})", first,
                            last, NewUuid());
  }

  const Deal deal_;
  const bool hot_last_;
};

}  // namespace

std::unique_ptr<Target> MakeSdkTarget(const FastpathWay& way, Deal deal, size_t lanes) {
  return std::make_unique<SdkTarget>(way, deal, lanes);
}

}  // namespace fastpath::bench
