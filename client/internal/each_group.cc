#include "client/internal/each_group.h"

#include <memory>
#include <utility>

#include "client/internal/multi_call.h"

namespace fastpath::client::internal {
namespace {

class FanOut : public MultiCall<FanOut> {
 public:
  FanOut(Core& core, EachGroup each, Micros timeout, Core::Done done)
      : MultiCall(core, timeout), each_(std::move(each)), done_(std::move(done)) {}

  void Begin() {
    api::Request request;
    request.mutable_map();
    Call(std::move(request), Target::Group(0), &FanOut::AskAll);
  }

 private:
  void AskAll(Answer answer) {
    if (answer.outcome != Outcome::kOk) return done_(std::move(answer));
    std::vector<uint32_t> groups;
    for (const api::GroupDescriptor& group : answer.reply.map().groups()) {
      if (group.first_bucket() <= group.last_bucket()) groups.push_back(group.group());
    }
    if (groups.empty()) return done_(each_.combine({}));
    missing_ = groups.size();
    for (const uint32_t group : groups) {
      Call(each_.request(group, groups.size()), Target::Group(group), &FanOut::Answered);
    }
  }

  void Answered(Answer answer) {
    answers_.push_back(std::move(answer));
    if (--missing_ == 0) done_(each_.combine(std::move(answers_)));
  }

  const EachGroup each_;
  Core::Done done_;
  size_t missing_ = 0;
  std::vector<Answer> answers_;
};

}  // namespace

void CallEachGroup(Core& core, EachGroup each, Micros timeout, Core::Done done) {
  std::make_shared<FanOut>(core, std::move(each), timeout, std::move(done))->Begin();
}

}  // namespace fastpath::client::internal
