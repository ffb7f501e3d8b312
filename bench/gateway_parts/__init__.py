"""Signed requests of DynamoDB's API, and the runs that send them."""
