#include "client/hybrid/commands/command_line.h"

#include <malloc.h>

#include <string>

#include "client/common/usage/usage.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/log.h"

namespace fastpath::hybrid {
namespace {

constexpr char kProgramFooter[] = R"(Exit codes:
  0  ok; `run`: it was told to end, and did so in order
  1  refused: PostgreSQL, Fastpath or this machine need a change, which the message names
  2  wrong command line or mapping file)";

}  // namespace

int RunCommandLine(int argc, char** argv, const char* version) {
  // Without jemalloc, each thread's heap would otherwise keep the large rows that it has freed.
  mallopt(M_MMAP_THRESHOLD, 1 << 20);
  mallopt(M_TRIM_THRESHOLD, 4 << 20);
  OpenLog();
  CLI::App app("Pairs PostgreSQL with Fastpath: committed rows become items in Fastpath.",
               "fastpath-pair");
  Exit exit = kOk;
  app.set_version_flag("--version", std::string("fastpath-pair ") + version);
  app.footer(kProgramFooter);
  app.require_subcommand(1);
  AddCheck(app, exit);
  AddInit(app, exit);
  AddSchema(app, exit);
  AddRowIds(app, exit);
  AddLoad(app, exit);
  AddRun(app, exit);
  AddStatus(app, exit);
  AddBackfill(app, exit);
  AddVerify(app, exit);
  AddWait(app, exit);
  AddOwed(app, exit);
  AddSetAside(app, exit);
  AddMode(app, exit);
  AddShape(app, exit);
  AddReadOnly(app, exit);
  AddAllowOverwrite(app, exit);
  AddUse(app, exit);
  AddErase(app, exit);
  AddDrop(app, exit);
  return usage::Parse(app, argc, argv) == usage::Parsed::kWrong ? kUsage : exit;
}

}  // namespace fastpath::hybrid
