#include "client/project.h"

#include "partition/model/codec.h"
#include "partition/model/project.h"

namespace fastpath::client {

namespace {

api::Project::Drafts DraftsToProto(const ProjectedDrafts& drafts) {
  api::Project::Drafts proto;
  proto.mutable_names()->Assign(drafts.names.begin(), drafts.names.end());
  proto.set_row(drafts.row);
  proto.set_saved(drafts.saved);
  proto.set_values(model::EncodeItem(drafts.values));
  proto.set_left_out(drafts.left_out);
  proto.set_reread(drafts.reread);
  proto.set_copy(drafts.copy);
  proto.mutable_added()->Assign(drafts.added.begin(), drafts.added.end());
  proto.set_adopts(drafts.adopts);
  return proto;
}

}  // namespace

absl::StatusOr<api::Project> ToProto(const Projection& row) {
  api::Project project;
  *project.mutable_key() = row.key.ToProto();
  project.set_source(row.source);
  project.set_position(row.position);
  for (const std::string& name : row.owned) project.add_owned(name);
  project.set_values(model::EncodeItem(row.values));
  for (const std::string& name : row.left_out) project.add_left_out(name);
  project.set_gone(row.gone);
  if (row.drafts) *project.mutable_drafts() = DraftsToProto(*row.drafts);
  if (absl::Status valid = model::ValidateProject(project); !valid.ok()) return valid;
  return project;
}

}  // namespace fastpath::client
