# A global table with a counter. Its replicas have settings of their own.

variable "replicas" { type = set(string) }
variable "protected" { default = true }
variable "key" { default = "id" }

resource "aws_dynamodb_table" "posts" {
  name             = "posts"
  hash_key         = var.key
  billing_mode     = "PAY_PER_REQUEST"
  stream_enabled   = true
  stream_view_type = "NEW_AND_OLD_IMAGES"
  tags             = { team = "feed", "fastpath:counters" = "likes", "fastpath:delete-replicas" = "true" }

  attribute {
    name = var.key
    type = "S"
  }
  ttl {
    attribute_name = "expires"
    enabled        = true
  }
  dynamic "replica" {
    for_each = var.replicas
    content {
      region_name                 = replica.value
      propagate_tags              = true
      deletion_protection_enabled = var.protected
    }
  }
}
