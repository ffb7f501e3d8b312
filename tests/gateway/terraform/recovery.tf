# A table with point-in-time recovery, and a copy of it that is restored from the archive.

variable "days" { type = number }
variable "copies" { default = 0 }

resource "aws_dynamodb_table" "ledger" {
  name         = "ledger"
  hash_key     = "id"
  billing_mode = "PAY_PER_REQUEST"

  attribute {
    name = "id"
    type = "S"
  }
  point_in_time_recovery {
    enabled                 = true
    recovery_period_in_days = var.days
  }
}

resource "aws_dynamodb_table" "copy" {
  count                  = var.copies
  name                   = "ledger_copy"
  billing_mode           = "PAY_PER_REQUEST"
  restore_source_name    = aws_dynamodb_table.ledger.name
  restore_to_latest_time = true
}
