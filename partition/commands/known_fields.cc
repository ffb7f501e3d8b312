#include "partition/commands/known_fields.h"

#include <algorithm>
#include <vector>

#include "google/protobuf/descriptor.h"
#include "google/protobuf/message.h"
#include "google/protobuf/unknown_field_set.h"

namespace fastpath::partition {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

// Asking a message for its reflection costs more than the check, so each type asks only once.
constexpr auto Flat = []<class Type>(const Type& message) {
  static const Reflection* const reflection = Type::GetReflection();
  return reflection->GetUnknownFields(message).empty();
};

bool EnumKnown(const Message& message, const Reflection* reflection, const FieldDescriptor* field) {
  if (!field->is_repeated()) {
    return field->enum_type()->FindValueByNumber(reflection->GetEnumValue(message, field)) !=
           nullptr;
  }
  for (int i = 0; i < reflection->FieldSize(message, field); ++i) {
    if (field->enum_type()->FindValueByNumber(
            reflection->GetRepeatedEnumValue(message, field, i)) == nullptr) {
      return false;
    }
  }
  return true;
}

bool MessageKnown(const Message& message, const Reflection* reflection,
                  const FieldDescriptor* field) {
  if (!field->is_repeated()) {
    return FullyKnownTree(reflection->GetMessage(message, field));
  }
  for (int i = 0; i < reflection->FieldSize(message, field); ++i) {
    if (!FullyKnownTree(reflection->GetRepeatedMessage(message, field, i))) {
      return false;
    }
  }
  return true;
}

bool Known(const api::Path& path) { return Flat(path) && std::ranges::all_of(path.steps(), Flat); }

bool Known(const api::Operand& operand) {
  if (operand.has_path()) {
    return Flat(operand) && Known(operand.path());
  }
  return operand.has_value() ? Flat(operand) : FullyKnownTree(operand);
}

bool Known(const api::Comparison& test) {
  return Flat(test) && api::Comparator_IsValid(test.op()) && Known(test.left()) &&
         Known(test.right());
}

bool Known(const api::Condition& condition) {
  switch (condition.kind_case()) {
    case api::Condition::kComparison:
      return Flat(condition) && Known(condition.comparison());
    case api::Condition::kExists:
      return Flat(condition) && Known(condition.exists());
    case api::Condition::kNotExists:
      return Flat(condition) && Known(condition.not_exists());
    case api::Condition::kAll:
      return Flat(condition) && Flat(condition.all()) &&
             std::ranges::all_of(condition.all().list(),
                                 [](const api::Condition& part) { return Known(part); });
    default:
      return FullyKnownTree(condition);
  }
}

bool Known(const api::SetValue& value) {
  if (value.has_operand()) {
    return Flat(value) && Known(value.operand());
  }
  if (!value.has_plus() && !value.has_minus()) {
    return FullyKnownTree(value);
  }
  const api::SetValue::Binary& sum = value.has_plus() ? value.plus() : value.minus();
  return Flat(value) && Flat(sum) && Known(sum.left()) && Known(sum.right());
}

bool Known(const api::UpdateTree& tree) {
  const auto known_set = [](const api::SetAction& set) {
    return Flat(set) && Known(set.path()) && Known(set.value());
  };
  const auto known_action = [](const api::ValueAction& action) {
    return Flat(action) && Known(action.path());
  };
  return Flat(tree) && std::ranges::all_of(tree.set(), known_set) &&
         std::ranges::all_of(tree.remove(), [](const api::Path& path) { return Known(path); }) &&
         std::ranges::all_of(tree.add(), known_action) &&
         std::ranges::all_of(tree.delete_(), known_action);
}

bool Known(const api::Put& put) {
  return Flat(put) && api::ReturnValues_IsValid(put.return_values()) &&
         (!put.has_condition() || Known(put.condition()));
}

bool Known(const api::Update& update) {
  return Flat(update) && api::ReturnValues_IsValid(update.return_values()) && Flat(update.key()) &&
         Known(update.update()) && (!update.has_condition() || Known(update.condition()));
}

bool Known(const api::ConditionCheck& check) {
  return Flat(check) && Flat(check.key()) && Known(check.condition());
}

bool Known(const api::Delete& del) {
  return Flat(del) && api::ReturnValues_IsValid(del.return_values()) && Flat(del.key()) &&
         (!del.has_condition() || Known(del.condition()));
}

bool Known(const api::Project& project) {
  return Flat(project) && Flat(project.key()) && (!project.has_drafts() || Flat(project.drafts()));
}

// command::Write, api::WriteRequest and api::TransactItem have these in common.
template <typename Write>
bool KnownOperation(const Write& write) {
  return Flat(write) && (!write.has_put() || Known(write.put())) &&
         (!write.has_update() || Known(write.update())) &&
         (!write.has_delete_() || Known(write.delete_())) &&
         (!write.has_project() || Known(write.project()));
}

template <typename Write>
bool KnownWrite(const Write& write) {
  return Flat(write.session()) && KnownOperation(write);
}

}  // namespace

bool FullyKnownTree(const Message& message) {
  const Reflection* reflection = message.GetReflection();
  if (!reflection->GetUnknownFields(message).empty()) {
    return false;
  }
  std::vector<const FieldDescriptor*> fields;
  reflection->ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE &&
        !MessageKnown(message, reflection, field)) {
      return false;
    }
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_ENUM &&
        !EnumKnown(message, reflection, field)) {
      return false;
    }
  }
  return true;
}

namespace {

bool KnownWrites(const google::protobuf::RepeatedPtrField<command::Write>& writes) {
  return std::all_of(writes.begin(), writes.end(), [](const command::Write& write) {
    return KnownWrite(write) && (!write.has_check() || Known(write.check()));
  });
}

bool Known(const command::Transact& transact) {
  if (transact.has_resolve()) {
    return Flat(transact) && Flat(transact.resolve());
  }
  if (transact.has_begin()) {
    return Flat(transact) && Flat(transact.begin()) && Flat(transact.begin().session()) &&
           KnownWrites(transact.begin().writes()) &&
           (!transact.begin().has_commit() || FullyKnown(transact.begin().commit()));
  }
  if (transact.has_prepare()) {
    return Flat(transact) && Flat(transact.prepare()) && Flat(transact.prepare().session()) &&
           Flat(transact.prepare().asker()) && KnownWrites(transact.prepare().writes());
  }
  if (transact.has_claim()) {
    const auto& tokens = transact.claim().tokens();
    return Flat(transact) && Flat(transact.claim()) &&
           std::all_of(tokens.begin(), tokens.end(), [](const auto& token) { return Flat(token); });
  }
  return FullyKnownTree(transact);
}

template <class Request>
bool KnownRead(const Request& request) {
  const auto& paths = request.projection();
  return Flat(request) && Flat(request.start_after()) && Flat(request.index()) &&
         Flat(request.index().start_after()) &&
         (!request.has_filter() || FullyKnownTree(request.filter())) &&
         std::all_of(paths.begin(), paths.end(), FullyKnownTree);
}

bool Known(const command::Purge& purge) {
  return Flat(purge) && std::all_of(purge.items().begin(), purge.items().end(),
                                    [](const auto& item) { return Flat(item); });
}

bool Known(const command::Deliver& deliver) {
  const auto known_change = [](const command::IndexChange& change) {
    return Flat(change) && Flat(change.position());
  };
  return Flat(deliver) && Flat(deliver.to()) &&
         std::ranges::all_of(deliver.parcels(), [&](const command::Deliver::Parcel& parcel) {
           return Flat(parcel) && Flat(parcel.from()) &&
                  std::ranges::all_of(parcel.changes(), known_change);
         });
}

}  // namespace

bool FullyKnown(const command::Command& command) {
  if (command.has_write()) {
    return Flat(command) && KnownWrite(command.write());
  }
  if (command.has_transact()) {
    return Flat(command) && Known(command.transact());
  }
  if (command.has_purge()) {
    return Flat(command) && Known(command.purge());
  }
  if (command.has_deliver()) {
    return Flat(command) && Known(command.deliver());
  }
  if (command.has_merge()) {
    return Flat(command) && FullyKnown(command.merge());
  }
  return FullyKnownTree(command);
}

bool FullyKnown(const command::Transact::Commit& commit) {
  const api::TransactWriteResult& result = commit.result();
  return Flat(commit) && Flat(result) && std::ranges::all_of(result.stamps(), Flat) &&
         std::ranges::all_of(result.capacity(), FullyKnownTree) &&
         std::ranges::all_of(result.projected(), FullyKnownTree) &&
         std::ranges::all_of(result.reasons(), [](const api::TransactReason& reason) {
           return Flat(reason) && api::Code_IsValid(reason.code());
         });
}

bool FullyKnown(const command::Merge& merge) {
  return Flat(merge) && Flat(merge.buckets()) &&
         std::ranges::all_of(merge.witnesses(), FullyKnownTree) &&
         std::ranges::all_of(merge.states(), [](const api::ItemState& state) {
           return Flat(state) && Flat(state.key());
         });
}

bool FullyKnown(const api::WriteRequest& request) { return KnownWrite(request); }

bool FullyKnown(const api::TransactWriteRequest& request) {
  return Flat(request) && Flat(request.session()) &&
         std::ranges::all_of(request.items(), [](const api::TransactItem& item) {
           return KnownOperation(item) && (!item.has_check() || Known(item.check()));
         });
}

bool FullyKnown(const api::QueryRequest& request) {
  return KnownRead(request) && Flat(request.sort()) && Flat(request.sort().between());
}

bool FullyKnown(const api::ScanRequest& request) { return KnownRead(request); }

}  // namespace fastpath::partition
