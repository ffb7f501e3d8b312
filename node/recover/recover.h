// `fastpathd recover`: makes a new cluster of one node from the data folders that are left of a
// cluster without a majority (node/DESIGN.md, "A lost majority"). It only reads those folders.
//
// Threads: blocks in the caller's. Prints to stdout, errors and progress to stderr.
#pragma once

namespace fastpath::node {

// The exit code: 0 ok, 1 nothing was recovered, 2 a wrong command line or folder. argv[0] is
// "recover".
int RunRecover(int argc, const char* const* argv);

}  // namespace fastpath::node
