// `fastpath-pair`: keeps tables of Fastpath as PostgreSQL's are.
#include "client/hybrid/commands/command_line.h"
#include "partition/protocol/build_version.h"

int main(int argc, char** argv) {
  return fastpath::hybrid::RunCommandLine(argc, argv, fastpath::kBuildVersion);
}
