// Bounds the states that a node's links from one peer hold in memory. Links that want room for a
// large page get it in the order of their asking, so a busy table starves no other.
//
// One thread. It outlives its shares and its waiters.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <optional>
#include <utility>

namespace fastpath::node {

class LinkMemory {
 public:
  // One link's part.
  class Share {
   public:
    // `wake` tells a waiting link to call MayFetch again. It must not do so during that call.
    Share(LinkMemory* memory, std::function<void()> wake)
        : memory_(*memory), wake_(std::move(wake)) {}
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    void Set(size_t bytes);
    size_t bytes() const { return bytes_; }
    // Whether the link may ask for a large page. If not, it waits in line until Leave.
    bool MayFetch();
    void Leave();
    // Whether a page that no room was kept for may stay. Otherwise the link must ask for it again.
    bool MayKeep() const { return memory_.used_ < 2 * memory_.limit_; }
    bool crowded() const { return memory_.used_ >= memory_.limit_; }

   private:
    void WakeFirst() const;

    LinkMemory& memory_;
    const std::function<void()> wake_;
    size_t bytes_ = 0;
    std::optional<std::list<Share*>::iterator> place_;  // In the line.
  };

  explicit LinkMemory(size_t limit_bytes) : limit_(limit_bytes) {}
  size_t used() const { return used_; }

 private:
  const size_t limit_;
  size_t used_ = 0;
  std::list<Share*> line_;
};

}  // namespace fastpath::node
