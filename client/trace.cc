#include "client/trace.h"

namespace fastpath::client {

// It is not inline, since a program with hidden symbols would get a slot apart from the shared
// library's. Destructors of statics may still use it, so it is never destroyed. Outside of a scope
// it holds no memory.
std::string& TraceScope::Slot() {
  thread_local union Lasting {
    Lasting() : id() {}
    ~Lasting() {}
    std::string id;
  } slot;
  return slot.id;
}

}  // namespace fastpath::client
