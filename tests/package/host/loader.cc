// Loads two plugins that use the client, unloads them, and does both again.
//
// usage: loader ENDPOINT PLUGIN PLUGIN
#include <dlfcn.h>

#include <cstdio>
#include <cstdlib>

namespace {

void* Found(void* address) {
  if (address != nullptr) return address;
  std::puts(dlerror());
  std::exit(1);
}

template <class Function>
Function* Find(void* plugin, const char* name) {
  return reinterpret_cast<Function*>(Found(dlsym(plugin, name)));
}

}  // namespace

int main(int, char** argv) {
  for (int round = 0; round < 2; ++round) {
    void* const plugins[] = {Found(dlopen(argv[2], RTLD_NOW)), Found(dlopen(argv[3], RTLD_NOW))};
    // A call would make thread-local objects, which also keep a library loaded.
    if (round > 0) {
      for (void* plugin : plugins) Find<void(const char*)>(plugin, "GuestVisit")(argv[1]);
      const auto is_traced = Find<bool()>(plugins[1], "GuestIsTraced");
      if (!Find<bool(bool (*)())>(plugins[0], "GuestTraces")(is_traced)) std::puts("no trace id");
    }
    for (void* plugin : plugins) dlclose(plugin);
  }
}
