// Tells builds apart. Only the programs link its library, fastpath_build_version, so that a new
// commit links nothing else again. build_version.cmake writes the source.
#pragma once

namespace fastpath {

// For example "1.2.0 (commit 0123456789ab-dirty, command version 15)". The mark "-dirty" means that
// the sources differ from the commit. The commit is "unknown" in a build without git.
extern const char kBuildVersion[];

}  // namespace fastpath
