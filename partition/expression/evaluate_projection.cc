#include <optional>

#include "partition/expression/evaluate.h"
#include "partition/expression/path.h"
#include "partition/expression/prepared.h"
#include "partition/model/encoded.h"

namespace fastpath::expression {
namespace {

using model::AttributeMap;
using model::Item;
using model::Type;
using model::Value;
using Node = PathTree::Node;

// The parts of `value` that `node` names, without gaps in lists; nullopt if all are absent.
std::optional<Value> ProjectValue(const Node& node, const Value& value) {
  if (node.leaf >= 0) return value;
  AttributeMap map;
  std::vector<Value> list;
  for (const Node& child : node.children) {
    const Value* part = nullptr;
    if (child.is_index && value.is(Type::kList) && child.index < value.list().size()) {
      part = &value.list()[child.index];
    } else if (!child.is_index && value.is(Type::kMap)) {
      part = value.map().Find(child.name);
    }
    if (part == nullptr) continue;
    std::optional<Value> projected = ProjectValue(child, *part);
    if (!projected.has_value()) continue;
    if (child.is_index) {
      list.push_back(*std::move(projected));
    } else {
      map.Set(std::string(child.name), *std::move(projected));
    }
  }
  if (!map.empty()) return Value::Map(std::move(map));
  if (!list.empty()) return Value::List(std::move(list));
  return std::nullopt;
}

// The same on encoded values, so that a large item is not decoded for a small part of it.
class EncodedProjector {
 public:
  // Appends the map entries of `in` that `children` name.
  void Entries(const std::vector<Node>& children, std::string_view in, std::string& out) {
    auto child = children.begin();
    std::string_view name;
    while (child != children.end() && !in.empty()) {
      if (!model::TakeBytes(in, name) || !Take(in)) return;
      while (child != children.end() && child->name < name) ++child;
      if (child == children.end() || child->name != name) continue;
      const size_t before = out.size();
      model::AppendLength(out, name.size());
      out.append(name);
      if (!Append(*child++, out)) out.resize(before);
    }
  }

 private:
  // Consumes the next value.
  bool Take(std::string_view& in) {
    const std::string_view whole = in;
    const bool taken = model::TakeValue(in, type_, body_);
    value_ = whole.substr(0, whole.size() - in.size());
    return taken;
  }

  // Appends the parts of the last consumed value that `node` names. False: there are none.
  bool Append(const Node& node, std::string& out) {
    if (node.leaf >= 0) {
      out.append(value_);
      return true;
    }
    const Type type = type_;
    const bool by_index = node.children.front().is_index;
    if (type != (by_index ? Type::kList : Type::kMap)) return false;
    std::string inside;
    by_index ? Elements(node.children, body_, inside) : Entries(node.children, body_, inside);
    if (inside.empty()) return false;
    out.push_back(static_cast<char>(type));
    model::AppendLength(out, inside.size());
    out.append(inside);
    return true;
  }

  void Elements(const std::vector<Node>& children, std::string_view in, std::string& out) {
    auto child = children.begin();
    for (uint32_t index = 0; child != children.end() && !in.empty(); ++index) {
      if (!Take(in)) return;
      if (child->index == index) Append(*child++, out);
    }
  }

  Type type_ = Type::kNull;
  std::string_view body_;
  std::string_view value_;  // With its type and length.
};

// Validated paths do not clash. If others do, the first one wins.
void InsertPath(const api::Path& path, int leaf, PathTree& tree) {
  if (!path.steps().empty()) tree.Insert(path, leaf).IgnoreError();
}

}  // namespace

Item ProjectTree(const PathTree& tree, const Item& item) {
  Item out;
  for (const Node& root : tree.roots()) {
    const Value* value = item.Find(root.name);
    if (value == nullptr) continue;
    std::optional<Value> projected = ProjectValue(root, *value);
    if (projected.has_value()) out.Set(std::string(root.name), *std::move(projected));
  }
  return out;
}

Item Touched(const api::UpdateTree& update, const Item& item) {
  PathTree tree;
  int leaf = 0;
  for (const api::SetAction& action : update.set()) InsertPath(action.path(), leaf++, tree);
  for (const api::Path& path : update.remove()) InsertPath(path, leaf++, tree);
  for (const api::ValueAction& action : update.add()) InsertPath(action.path(), leaf++, tree);
  for (const api::ValueAction& action : update.delete_()) InsertPath(action.path(), leaf++, tree);
  return ProjectTree(tree, item);
}

PreparedProjection::PreparedProjection(const google::protobuf::RepeatedPtrField<api::Path>& paths) {
  for (int i = 0; i < paths.size(); ++i) {
    InsertPath(paths[i], i, tree_);
    weight_ += static_cast<size_t>(paths[i].steps_size());
  }
}

std::string PreparedProjection::OfEncoded(std::string_view item) const {
  std::string out;
  EncodedProjector().Entries(tree_.roots(), item, out);
  return out;
}

}  // namespace fastpath::expression
