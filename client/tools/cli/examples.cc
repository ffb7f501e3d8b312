#include "client/tools/cli/examples.h"

#include "absl/strings/str_split.h"

namespace fastpath::client::cli {
namespace {

constexpr char kHelpExamples[] = R"help(
fastpath table create orders --partition-key customer:S --sort-key n:N --ttl expires
fastpath table create orders_copy --like orders
fastpath table list
fastpath table describe orders
fastpath --profile=prod table describe orders | fastpath --profile=dev table create orders --like -
fastpath table create orders --like - < described.json
fastpath table update orders --stream both --deletion-protection on
fastpath table update orders --ttl expires
fastpath table tag orders team=sales stage=test
fastpath table untag orders stage
fastpath table wait orders
fastpath table add-index orders by_status --partition-key status:S --sort-key total:N
fastpath table add-index books by_topic --vector embedding --dimensions 768 --distance cosine
fastpath table remove-index orders by_status
fastpath table delete orders_copy
fastpath item scan orders --where "total >= 100 AND address.city = 'Bonn'"
fastpath item scan orders --where "total >= 100" --count
fastpath item scan orders --fields customer,total --format csv
fastpath item scan orders --limit 20
fastpath item query orders c7 --reverse --limit 10
fastpath item query orders --where "customer = 'c7' AND n > 5 AND status <> 'paid'"
fastpath item query orders --index by_status open
fastpath item search books by_topic @question.json --top 5 --fields title
fastpath item search notes near '[0.5,-1,0]' --where "shop = 'a' AND year >= 2020"
fastpath item put orders '{"customer":"c7","n":7,"total":171}' --if-not-exists
fastpath item get orders --key '["c7",7]'
fastpath item get customers --key c7 --fields email,address.city
fastpath item update customers --key c7 --set address.city=Bonn --add visits=1
fastpath item update orders --where "status = 'new'" --set status=open --save old.json
fastpath item delete orders --where "status = 'test'" --save old.json
fastpath item delete customers --key c7
fastpath item undo orders old.json
fastpath item increment customers --key c7 visits
fastpath item batch-get 'customers c7'
fastpath item batch-write @lines.txt
fastpath transact write --file order.json --token order-17
fastpath transact get --file keys.json
fastpath stream tail orders --from-start
fastpath stream tail orders --from-time "10 minutes ago"
fastpath stream trigger orders --group mail -- npx aws-lambda-ric index.handler
fastpath stream groups orders
fastpath stream delete-group orders mail
fastpath import books books.csv
fastpath import books AWSDynamoDB/01693685827463-2d8752fd
fastpath import books --types zip:S,tags:JSON --encoding windows-1252 books.csv
fastpath --profile=prod --typed export orders | fastpath --profile=dev import orders
fastpath export orders orders.json --typed
fastpath export orders orders.csv --format csv
fastpath mirror run orders --from-region eu-west-1 --to-endpoint https://db1:7403 --enable-stream
fastpath mirror status orders --from-region eu-west-1 --to-endpoint https://db1:7403
fastpath mirror verify orders --from-region eu-west-1 --to-endpoint https://db1:7403
fastpath mirror finish orders --from-region eu-west-1 --to-endpoint https://db1:7403 --dry-run
fastpath mirror reverse orders --from-region eu-west-1 --to-endpoint https://db1:7403
fastpath mirror drop orders --from-region eu-west-1 --to-endpoint https://db1:7403
fastpath backup create /srv/backups
fastpath backup list /srv/backups
fastpath backup windows /srv/archive
fastpath backup verify /srv/backups
fastpath backup restore /srv/backups --table orders=orders_before
fastpath backup place
fastpath backup base orders
fastpath backup acknowledge
fastpath master-key add backup.keys --name spring
fastpath master-key use backup.keys spring
fastpath master-key list backup.keys --in /srv/backups
fastpath cluster status
fastpath cluster hot
fastpath cluster digest
fastpath cluster reconcile 3
fastpath cluster verify-index orders by_status
fastpath cluster add db4:7400 --dry-run
fastpath cluster drain 2
fastpath cluster remove 2
fastpath cluster leaders off 3
fastpath cluster balance --dry-run
fastpath cluster rolling-restart --dry-run
fastpath cluster report
fastpath cluster repair-time --dry-run
fastpath cluster split 4
fastpath cluster erase
fastpath cluster leader --table customers --key c7
fastpath cluster wait --nodes 3
fastpath cluster transfer 4 2
fastpath region status
fastpath region add orders west
fastpath region remove orders west
fastpath region rejoin orders west
fastpath region review orders
fastpath region verify orders
fastpath region dismiss orders
fastpath key create shop --read 'shop_*' --write 'shop_*' --out shop.key
fastpath key list
fastpath key limit shop --read 'shop_*'
fastpath key replace shop --out shop.key
fastpath key revoke shop
fastpath key temporary --read-partition shop_orders=ana
fastpath key require
fastpath key import shop.key --read 'shop_*'
fastpath key generate --out root.key
fastpath key audit
fastpath completion bash
)help";

}  // namespace

std::vector<std::string> HelpExamples() {
  return absl::StrSplit(kHelpExamples, '\n', absl::SkipEmpty());
}

}  // namespace fastpath::client::cli
