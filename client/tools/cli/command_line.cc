#include "client/tools/cli/command_line.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "client/common/usage/usage.h"
#include "client/tools/cli/advice.h"
#include "client/tools/cli/backup/commands.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/completion.h"
#include "client/tools/cli/examples.h"
#include "client/tools/cli/mirror/commands.h"
#include "client/tools/cli/profile.h"
#include "client/tools/cli/surprises.h"

namespace fastpath::client::cli {
namespace {

constexpr char kMainFooter[] =
    R"(Items are JSON: strings, numbers (all digits are kept), true, false, null, lists
and objects. Sets and bytes are printed as {"fastpath:SS":["a"]} and {"fastpath:B":"AP8="}, and
can also be typed as <<"a">> and b64"AP8=". With --json they become lists and strings.
--typed reads and writes DynamoDB's JSON ({"S":"x"}, {"N":"1"}, {"B":"base64"}, {"SS":["a"]}).

--profile NAME chooses a cluster. It reads ~/.config/fastpath/NAME, which has lines like
FASTPATH_ENDPOINTS=db1:7400, FASTPATH_TLS_CA=ca.crt and FASTPATH_KEY_FILE=reader.key.
The variable FASTPATH_PROFILE does the same, but is refused while FASTPATH_ENDPOINTS is set.

Exit codes:
  0  ok
  1  refused, certainly without effect: a failed condition, not found, wrong input;
     or a command for many items or tables has done only a part, and says which
  2  wrong command line
  3  unknown: the write may have taken effect
  4  no answer in time: nothing can be reached, or no leader
  5  done, but what it printed could not be written)";

}  // namespace

int RunCommandLine(int argc, char** argv, const char* version) {
  // Any help fits into it, so the last flush sees the reason of a failed write.
  static char output_buffer[16 << 10];
  if (!IsTerminal(STDOUT_FILENO)) std::setvbuf(stdout, output_buffer, _IOFBF, sizeof output_buffer);
  CLI::App app("Fastpath: a replicated key-value store. Tables of typed items, by key.",
               "fastpath");
  Context context;
  char** const dashes = std::find(argv, argv + argc, std::string("--"));
  if (dashes != argv + argc) context.after_dashes.assign(dashes + 1, argv + argc);
  Exit exit = kOk;
  app.add_option("--profile", context.profile,
                 "A name in ~/.config/fastpath, or a path: it replaces all connection variables")
      ->envname("FASTPATH_PROFILE");
  app.add_option("--endpoints", context.endpoints, "Nodes of the cluster: host:port,...")
      ->envname("FASTPATH_ENDPOINTS")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->capture_default_str();
  app.add_option("--addresses", context.addresses,
                 "For tunnels: ADVERTISED=HOST:PORT,...; without it $FASTPATH_ADDRESSES")
      ->allow_extra_args(false);
  app.add_option("--tls-ca", context.tls.ca_file, "Use TLS, and trust this authority's file")
      ->envname("FASTPATH_TLS_CA");
  app.add_option("--tls-cert", context.tls.cert_file, "A client certificate, if nodes require one")
      ->envname("FASTPATH_TLS_CERT");
  app.add_option("--tls-key", context.tls.key_file, "That certificate's private key")
      ->envname("FASTPATH_TLS_KEY");
  app.add_option("--tls-crl", context.tls.crl_file, "Lists of revoked certificates")
      ->envname("FASTPATH_TLS_CRL");
  app.add_option("--timeout", context.timeout_s, "Timeout of an operation, in seconds")
      ->check(CLI::Range(0.001, 540.0))
      ->take_last()
      ->capture_default_str();
  app.add_flag("--json", context.json, "Print JSON, for programs");
  app.add_flag("--typed", context.typed, "Items in DynamoDB's typed JSON");
  app.add_option("--key-file", context.key_file,
                 "File of the access key; without it $FASTPATH_KEY or $FASTPATH_KEY_FILE");
  app.add_option("--s3-endpoint", context.s3_endpoint,
                 "URL of the server for s3:// paths; without it as AWS's variables and files say");
  app.add_option("--s3-profile", context.s3_profile,
                 "AWS's profile for s3:// paths; its keys, region and endpoint override $AWS_*");
  app.add_option("--s3-addressing-style", context.s3_addressing_style,
                 "virtual puts the bucket into the host's name, and path into the path")
      ->check(CLI::IsMember({"auto", "path", "virtual"}));
  app.add_option("--s3-sse", context.s3_sse, "Server-side encryption of new objects in S3")
      ->check(CLI::IsMember({"AES256", "aws:kms", "aws:kms:dsse"}));
  app.add_option("--s3-sse-kms-key-id", context.s3_sse_kms_key_id, "The KMS key for --s3-sse");
  app.add_option("--master-keys", context.master_keys_file,
                 "File of the keys that encrypt and decrypt backups and archives")
      ->envname("FASTPATH_MASTER_KEYS");
  app.add_flag("--allow-unencrypted", context.allow_unencrypted,
               "With master keys, also read backups and archives that are not encrypted");
  app.set_version_flag("--version", std::string("fastpath ") + version);
  app.footer(kMainFooter);
  app.require_subcommand(1);
  app.fallthrough();
  AddTableCommands(app, context, exit);
  AddItemCommands(app, context, exit);
  AddTransactCommands(app, context, exit);
  AddStreamCommands(app, context, exit);
  AddImport(app, context, exit);
  AddExport(app, context, exit);
  AddMirrorCommands(app, context, exit);
  AddBackupCommands(app, context, exit);
  AddMasterKeyCommands(app, context, exit);
  AddClusterCommands(app, context, exit);
  AddRegionCommands(app, context, exit);
  AddKeyCommands(app, context, exit);
  AddDebug(app, context, exit);
  AddCompletion(app);
  if (argc == 3 && argv[1] == std::string(kCompleteWord)) {
    PrintCompletions(app, context, argv[2]);
    return kOk;
  }
  const auto prepare = [&] {
    UseProfile(app, context);
    context.connection_options = ConnectionOptions(app);
    context.only_reads = OnlyReadsItems(app);
    CheckMeanings(app, context);
  };
  if (usage::Parse(app, argc, argv, {HelpExamples(), prepare}) == usage::Parsed::kWrong)
    exit = kUsage;
  if (exit != kOk) AdviseOnFailure(app, context);
  return Written(exit);
}

}  // namespace fastpath::client::cli
