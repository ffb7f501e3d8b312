// The translation of requests and answers, on scripted nodes.
#include "node/gateway/wire/values.h"
#include "tests/node/gateway/fixture.h"
#include "tests/partition/generators.h"

namespace fastpath::node::gateway {
namespace {

using client::internal::ReplyOf;

std::string TypeOf(const HttpResponse& response) {
  const size_t begin = response.body.find('#');
  return begin == std::string::npos
             ? ""
             : response.body.substr(begin + 1, response.body.find('"', begin) - begin - 1);
}

HttpRequest WithInvocation(HttpRequest request, const std::string& id) {
  request.headers.emplace_back("amz-sdk-invocation-id", id);
  return request;
}

constexpr char kIncrement[] =
    R"({"TableName":"things","Key":{"id":{"S":"a"}},"UpdateExpression":"ADD n :one",
        "ExpressionAttributeValues":{":one":{"N":"1"}}})";

// ---------------------------------------------------------------- requests

TEST_F(GatewayTest, APutCarriesTheItem) {
  const HttpResponse response =
      Ask("PutItem", R"({"TableName":"things","Item":{"id":{"S":"a"},"n":{"N":"1.50"}},
                         "ReturnValues":"ALL_OLD","ConditionExpression":"n < :n",
                         "ExpressionAttributeValues":{":n":{"N":"2"}}})");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "{}");
  const api::WriteRequest& write = Last().write();
  EXPECT_EQ(write.table(), "things");
  const auto item = model::DecodeItem(write.put().item());
  ASSERT_TRUE(item.ok());
  EXPECT_EQ(model::JsonWriter().Item(*item, model::Dialect::kTyped).text(),
            R"({"id":{"S":"a"},"n":{"N":"1.5"}})");
  EXPECT_EQ(write.put().return_values(), api::ALL_OLD);
  EXPECT_EQ(write.put().condition().comparison().op(), api::LT);
}

TEST_F(GatewayTest, AReadIsEventualUnlessItIsAskedToBeStrong) {
  Ask("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}}})");
  EXPECT_TRUE(Last().get().eventual());
  Ask("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}},"ConsistentRead":true})");
  EXPECT_FALSE(Last().get().eventual());
}

TEST_F(GatewayTest, AQueryCarriesItsKeys) {
  world.script = [](uint32_t, const api::Request&) {
    api::Reply reply;
    reply.mutable_page()->set_scanned_count(2);
    return reply;
  };
  const HttpResponse response =
      Ask("Query", R"({"TableName":"sorted","KeyConditionExpression":"id = :i AND #a > :t",
                       "ExpressionAttributeNames":{"#a":"at"},"ScanIndexForward":false,"Limit":7,
                       "ExpressionAttributeValues":{":i":{"S":"x"},":t":{"N":"5"}}})");
  EXPECT_EQ(response.body, R"({"Items":[],"Count":0,"ScannedCount":2})");
  const api::QueryRequest& query = Last().query();
  EXPECT_EQ(query.partition(), model::EncodeValue(model::Value::String("x")));
  EXPECT_EQ(query.sort().greater(), model::EncodeValue(model::Value::Num(5)));
  EXPECT_TRUE(query.reverse());
  EXPECT_EQ(query.limit(), 7u);
}

// ---------------------------------------------------------------- once

TEST_F(GatewayTest, TheTriesOfOneCallAreOneWriteOnAnyGateway) {
  const HttpRequest request = WithInvocation(RequestOf("UpdateItem", kIncrement), "5f2c");
  const auto other = Make();
  Send(*gateway, request);
  Send(*other, request);
  Send(*gateway, WithInvocation(RequestOf("UpdateItem", kIncrement), "77aa"));
  Send(*gateway, WithInvocation(RequestOf("UpdateItem", std::string(kIncrement) + " "), "5f2c"));
  ASSERT_EQ(world.seen.size(), 4u);
  const auto session = [&](size_t i) { return world.seen[i].request.write().session(); };
  EXPECT_EQ(session(0).client().size(), 16u);
  EXPECT_EQ(session(0).client(), session(1).client());
  EXPECT_EQ(session(0).sequence(), session(1).sequence());
  EXPECT_NE(session(0).client(), session(2).client()) << "another call";
  EXPECT_NE(session(0).client(), session(3).client()) << "another body";
}

TEST_F(GatewayTest, ACallThatIsNotNamedIsTheGatewaysOwnWrite) {
  Send(*gateway, RequestOf("UpdateItem", kIncrement));
  Send(*gateway, RequestOf("UpdateItem", kIncrement));
  ASSERT_EQ(world.seen.size(), 2u);
  EXPECT_EQ(world.seen[0].request.write().session().sequence(), 1u);
  EXPECT_EQ(world.seen[1].request.write().session().sequence(), 2u);
}

TEST_F(GatewayTest, TheWritesOfABatchAreToldApart) {
  Send(*gateway, WithInvocation(RequestOf("BatchWriteItem", R"({"RequestItems":{"things":[
           {"PutRequest":{"Item":{"id":{"S":"a"}}}},{"DeleteRequest":{"Key":{"id":{"S":"b"}}}}]}})"),
                                "5f2c"));
  ASSERT_EQ(world.seen.size(), 2u);
  const api::Session& one = world.seen[0].request.write().session();
  const api::Session& two = world.seen[1].request.write().session();
  EXPECT_EQ(one.client(), two.client());
  EXPECT_NE(one.sequence(), two.sequence());
}

// ---------------------------------------------------------------- errors

TEST_F(GatewayTest, WhatCameFirstIsTold) {
  HttpRequest rubbish = RequestOf("PutItem", "{");
  EXPECT_EQ(TypeOf(*Send(*gateway, rubbish)), "SerializationException");
  EXPECT_EQ(TypeOf(*Send(*gateway, RequestOf("PutItem", "[]"))), "SerializationException");
  EXPECT_EQ(TypeOf(*Send(*gateway, RequestOf("PutItem", ""))), "SerializationException");
  EXPECT_EQ(TypeOf(*Send(*gateway, RequestOf("CreateGlobalTable", "{}"))),
            "UnknownOperationException");
  EXPECT_EQ(TypeOf(*Send(*gateway, RequestOf("PutItem", R"({"TableName":7})"))),
            "SerializationException");
  EXPECT_EQ(TypeOf(*Send(*gateway, RequestOf("PutItem", R"({"TableName":"none"})"))),
            "ValidationException");
  EXPECT_EQ(
      TypeOf(*Send(*gateway, RequestOf("PutItem", R"({"TableName":"none","Item":{"id":{}}})"))),
      "ValidationException");
  EXPECT_EQ(TypeOf(*Send(*gateway, RequestOf("PutItem", R"({"TableName":"none","Item":{}})"))),
            "ResourceNotFoundException");
  EXPECT_TRUE(world.seen.empty());
}

// Its member is called "Message", unlike the others.
TEST_F(GatewayTest, ASerializationExceptionsText) {
  EXPECT_EQ(Ask("PutItem", R"({"TableName":7})").body,
            R"({"__type":"com.amazon.coral.service#SerializationException",)"
            R"("Message":"NUMBER_VALUE cannot be converted to String"})");
  EXPECT_NE(Ask("PutItem", R"({"TableName":"t"})").body.find(R"(,"message":")"), std::string::npos);
}

TEST_F(GatewayTest, AnExpressionsErrorEndsWhereDynamoDBsEnds) {
  const auto told = [this](const std::string& text) {
    const std::string body = Ask("UpdateItem", R"({"TableName":"things","Key":{"id":{"S":"a"}},
        "UpdateExpression":")" + text + "\"}")
                                 .body;
    const size_t begin = body.find("UpdateExpression: ");
    return begin == std::string::npos ? body : body.substr(begin);
  };
  EXPECT_EQ(told("REMOVE = a"),
            R"(UpdateExpression: Syntax error; token: \"=\", near: \"REMOVE = a\""})");
  EXPECT_EQ(told("REMOVE name"),
            R"(UpdateExpression: Attribute name is a reserved keyword; reserved keyword: name"})");
  EXPECT_EQ(told("REMOVE a[4294967295]"),
            "UpdateExpression: List index is not within the allowable range; index: "
            "[4294967295]\"}");
}

TEST_F(GatewayTest, WithoutASignatureThereIsNoAnswerButThat) {
  GatewayOptions options;
  options.endpoints = {"node1:1"};
  Gateway locked(std::move(options), world.ports());
  EXPECT_EQ(TypeOf(*Send(locked, RequestOf("PutItem", "{}"))),
            "MissingAuthenticationTokenException");
  EXPECT_EQ(TypeOf(*Send(locked, RequestOf("PutItem", "{"))),
            "MissingAuthenticationTokenException");
  EXPECT_EQ(TypeOf(*Send(locked, RequestOf("Nothing", "{}"))), "UnknownOperationException");
}

TEST_F(GatewayTest, AnswersThatAreNotOkAreDynamoDBsExceptions) {
  const struct {
    api::Code code;
    const char* type;
    int status;
  } kCases[] = {{api::INVALID, "ValidationException", 400},
                {api::CONDITION_FAILED, "ConditionalCheckFailedException", 400},
                {api::TOO_LARGE, "ValidationException", 400},
                {api::TABLE_NOT_FOUND, "ResourceNotFoundException", 400},
                {api::SESSION_EXPIRED, "InternalServerError", 503},
                // Tried again until the deadline.
                {api::OVERLOADED, "InternalServerError", 503},
                {api::SESSION_LIMIT, "ThrottlingException", 400},
                {api::CONFLICT, "TransactionConflictException", 400}};
  for (const auto& expected : kCases) {
    world.script = [&](uint32_t, const api::Request&) { return ReplyOf(expected.code, "why"); };
    const HttpResponse response = Ask("UpdateItem", kIncrement);
    EXPECT_EQ(response.status, expected.status) << api::Code_Name(expected.code);
    EXPECT_EQ(TypeOf(response), expected.type) << api::Code_Name(expected.code);
  }
}

TEST_F(GatewayTest, WhatIsTooMuchIsThrottledAtOnce) {
  GatewayOptions options;
  options.endpoints = {"node1:1"};
  options.keys = std::nullopt;
  options.requests = 2;
  Gateway small(std::move(options), world.ports());
  world.script = [](uint32_t, const api::Request&) { return std::nullopt; };
  EXPECT_TRUE(Send(small, RequestOf("UpdateItem", kIncrement)).has_value());  // Learns the table.
  for (int i = 0; i < 4; ++i) {
    EXPECT_FALSE(Send(small, RequestOf("UpdateItem", kIncrement), 1000).has_value());
  }
  EXPECT_EQ(TypeOf(*Send(small, RequestOf("UpdateItem", kIncrement), 1000)), "ThrottlingException");
}

TEST_F(GatewayTest, WhatMayHaveBeenDoneIsA500ThatAnSdkTriesAgain) {
  world.script = [](uint32_t, const api::Request&) { return ReplyOf(api::UNKNOWN); };
  const HttpResponse response = Ask("UpdateItem", kIncrement);
  EXPECT_EQ(response.status, 500);
  EXPECT_EQ(TypeOf(response), "InternalServerError");
}

TEST_F(GatewayTest, WhatALaterTryIsToldSaysNothingOfAnEarlierOne) {
  const size_t before = world.seen.size();
  world.script = [&](uint32_t, const api::Request&) {
    return ReplyOf(world.seen.size() == before + 1 ? api::UNKNOWN : api::TABLE_NOT_FOUND);
  };
  const HttpResponse response = Ask("UpdateItem", kIncrement);
  EXPECT_EQ(response.status, 500) << response.body;
  EXPECT_EQ(TypeOf(response), "InternalServerError");
}

TEST_F(GatewayTest, AConflictIsNotFinalForARetrySinceAnEarlierTryMayStillRun) {
  world.script = [](uint32_t, const api::Request&) { return ReplyOf(api::CONFLICT); };
  const std::string insert = R"({"Statement":"INSERT INTO things VALUE {'id': 'a'}"})";
  const auto attempt = [&](const HttpRequest& call, const char* number) {
    HttpRequest request = WithInvocation(call, "a");
    request.headers.push_back({"amz-sdk-request", number});
    return Send(*gateway, request).value();
  };
  for (const HttpRequest& call :
       {RequestOf("UpdateItem", kIncrement), RequestOf("ExecuteStatement", insert)}) {
    EXPECT_EQ(TypeOf(attempt(call, "attempt=1")), "TransactionConflictException");
    EXPECT_EQ(attempt(call, "attempt=2").status, 500);
  }
}

TEST_F(GatewayTest, AStatementWithAnUnknownOutcomeIsNotToldAsRefused) {
  const std::string insert = R"({"Statement":"INSERT INTO things VALUE {'id': 'a'}"})";
  world.script = [](uint32_t, const api::Request&) { return ReplyOf(api::UNKNOWN); };
  EXPECT_EQ(Ask("ExecuteStatement", insert).status, 500);
  EXPECT_EQ(Ask("ExecuteTransaction", R"({"TransactStatements":[)" + insert + "]}").status, 500);
  const auto batch = RequestOf("BatchExecuteStatement", R"({"Statements":[)" + insert + "]}");
  EXPECT_NE(Send(*gateway, batch)->body.find(R"("Code":"InternalServerError")"), std::string::npos);
  EXPECT_EQ(Send(*gateway, WithInvocation(batch, "a"))->status, 500);

  // The SDK's next try is throttled, but its first may have been executed.
  world.script = [](uint32_t, const api::Request&) { return ReplyOf(api::OVERLOADED); };
  EXPECT_EQ(Send(*gateway, WithInvocation(batch, "a"))->status, 500);
}

TEST_F(GatewayTest, TheItemThatFailedItsConditionIsShown) {
  world.script = [](uint32_t, const api::Request&) {
    api::Reply reply = ReplyOf(api::CONDITION_FAILED, "The conditional request failed");
    model::Item item;
    item.Set("id", model::Value::String("a"));
    reply.mutable_write()->set_item(model::EncodeItem(item));
    return reply;
  };
  const HttpResponse response = Ask("DeleteItem", R"j({"TableName":"things","Key":{"id":{"S":"a"}},
          "ConditionExpression":"attribute_exists(n)","ReturnValuesOnConditionCheckFailure":"ALL_OLD"
})j");
  EXPECT_TRUE(Last().write().delete_().return_item_on_failure());
  EXPECT_EQ(response.body,
            R"({"__type":"com.amazonaws.dynamodb.v20120810#ConditionalCheckFailedException",)"
            R"("message":"The conditional request failed","Item":{"id":{"S":"a"}}})");
}

TEST_F(GatewayTest, ATransactionCarriesItsActions) {
  const HttpResponse response = Ask("TransactWriteItems", R"j({"ClientRequestToken":"once",
      "TransactItems":[
      {"Put":{"TableName":"things","Item":{"id":{"S":"a"}}}},
      {"Update":{"TableName":"things","Key":{"id":{"S":"b"}},"UpdateExpression":"REMOVE n"}},
      {"ConditionCheck":{"TableName":"things","Key":{"id":{"S":"c"}},
                         "ConditionExpression":"attribute_exists(n)"}},
      {"Delete":{"TableName":"things","Key":{"id":{"S":"d"}}}}]})j");
  EXPECT_EQ(response.status, 200) << response.body;
  const api::TransactWriteRequest& write = Last().transact_write();
  EXPECT_EQ(write.token(), "once");
  ASSERT_EQ(write.items_size(), 4);
  EXPECT_TRUE(write.items(0).has_put());
  EXPECT_EQ(write.items(1).update().update().remove_size(), 1);
  EXPECT_TRUE(write.items(2).check().condition().has_exists());
  EXPECT_TRUE(write.items(3).has_delete_());
  EXPECT_NE(Ask("TransactWriteItems", R"({"TransactItems":[{"ConditionCheck":{
      "TableName":"things","Key":{"id":{"S":"c"}}}}]})")
                .body.find("Value null at 'transactItems.1.member.conditionCheck."
                           "conditionExpression' failed to satisfy constraint"),
            std::string::npos);
}

TEST_F(GatewayTest, ACancelledTransactionTellsItsReasons) {
  world.script = [](uint32_t, const api::Request&) {
    api::Reply reply = ReplyOf(api::TRANSACTION_CANCELLED);
    reply.mutable_transact_write()->add_reasons();
    api::TransactReason& reason = *reply.mutable_transact_write()->add_reasons();
    reason.set_code(api::CONDITION_FAILED);
    reason.set_message("The conditional request failed");
    return reply;
  };
  const HttpResponse response = Ask("TransactWriteItems", R"({"TransactItems":[
      {"Put":{"TableName":"things","Item":{"id":{"S":"a"}}}},
      {"Delete":{"TableName":"things","Key":{"id":{"S":"b"}}}}]})");
  EXPECT_EQ(response.status, 400);
  EXPECT_NE(response.body.find("\"Message\":\"Transaction cancelled, please refer cancellation "
                               "reasons for specific reasons [None, ConditionalCheckFailed]\""),
            std::string::npos)
      << response.body;
  EXPECT_NE(response.body.find(R"("CancellationReasons":[{"Code":"None"},)"
                               R"({"Code":"ConditionalCheckFailed",)"
                               R"("Message":"The conditional request failed"}])"),
            std::string::npos)
      << response.body;
}

// All items that do not match their tables' schemas are reported together. Nothing is sent.
TEST_F(GatewayTest, AnItemThatItsTableSpeaksAgainstCancelsTheTransaction) {
  const HttpResponse written = Ask("TransactWriteItems", R"({"TransactItems":[
      {"Put":{"TableName":"things","Item":{"a":{"S":"x"}}}},
      {"Delete":{"TableName":"things","Key":{"id":{"S":"a"}}}},
      {"Delete":{"TableName":"sorted","Key":{"id":{"S":"a"},"at":{"S":"x"}}}},
      {"Delete":{"TableName":"things","Key":{"id":{"N":"1"}}}}]})");
  EXPECT_EQ(written.status, 400);
  EXPECT_EQ(
      written.body,
      R"({"__type":"com.amazonaws.dynamodb.v20120810#TransactionCanceledException",)"
      R"("Message":"Transaction cancelled, please refer cancellation reasons for specific reasons )"
      R"([ValidationError, None, ValidationError, ValidationError]",)"
      R"("CancellationReasons":[{"Code":"ValidationError","Message":"One or more parameter values )"
      R"(were invalid: Missing the key id in the item"},{"Code":"None"},{"Code":"ValidationError",)"
      R"("Message":"The provided key element does not match the schema"},{"Code":"ValidationError",)"
      R"("Message":"The provided key element does not match the schema"}]})");
  const HttpResponse read = Ask("TransactGetItems", R"({"TransactItems":[
      {"Get":{"TableName":"things","Key":{"id":{"S":"a"}}}},
      {"Get":{"TableName":"things","Key":{"id":{"N":"1"}}}}]})");
  EXPECT_EQ(TypeOf(read), "TransactionCanceledException");
  EXPECT_NE(read.body.find(R"("CancellationReasons":[{"Code":"None"},{"Code":"ValidationError",)"
                           R"("Message":"The provided key element does not match the schema"}])"),
            std::string::npos)
      << read.body;
  EXPECT_TRUE(world.seen.empty());
}

// One value of the body can be used in many places of a request, which is refused while it grows.
TEST_F(GatewayTest, ARequestThatGrowsPastAFrameIsBuiltNoFurther) {
  const std::string name(60'000, 'n');
  const std::string paths = "a.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n.#n";
  const std::string names =
      R"("ExpressionAttributeNames":{"#n":")" + name + R"("},"ProjectionExpression":")" + paths;
  std::string gets, keys;
  for (int i = 0; i < 20; ++i) {
    const std::string key = R"({"id":{"S":"k)" + std::to_string(i) + R"("}})";
    gets += (i > 0 ? "," : "") + (R"({"Get":{"TableName":"things","Key":)" + key + "," + names) +
            "\"}}";
    keys += (i > 0 ? "," : "") + key;
  }
  const HttpResponse transact = Ask("TransactGetItems", R"({"TransactItems":[)" + gets + "]}");
  EXPECT_EQ(TypeOf(transact), "ValidationException");
  EXPECT_NE(transact.body.find("the request's first 4 items are over 4194304 bytes"),
            std::string::npos)
      << transact.body;
  const HttpResponse batch =
      Ask("BatchGetItem", R"({"RequestItems":{"things":{"Keys":[)" + keys + "]," + names + "\"}}}");
  EXPECT_EQ(TypeOf(batch), "ValidationException");
  EXPECT_NE(batch.body.find("the request's first 14 items are over 16777216 bytes"),
            std::string::npos)
      << batch.body;
  std::string checks;
  for (int i = 0; i < 3; ++i) {
    checks +=
        (i > 0 ? "," : "") + (R"({"ConditionCheck":{"TableName":"things","Key":{"id":{"S":"a"}},
                   "ConditionExpression":"a = :v","ExpressionAttributeValues":{":v":{"S":")" +
                              std::string(2'000'000, 'x') + "\"}}}}");
  }
  const HttpResponse writes = Ask("TransactWriteItems", R"({"TransactItems":[)" + checks + "]}");
  EXPECT_EQ(TypeOf(writes), "ValidationException");
  EXPECT_NE(writes.body.find("the request's first 3 items are over"), std::string::npos)
      << writes.body;
  EXPECT_TRUE(world.seen.empty());
}

TEST_F(GatewayTest, AttributesToGetAreOnceEachAndBounded) {
  const auto get = [&](int count) {
    std::string names;
    for (int i = 0; i < count; ++i) names += (i > 0 ? ",\"a" : "\"a") + std::to_string(i) + "\"";
    return Ask("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}},"AttributesToGet":[)" +
                              names + "]}");
  };
  EXPECT_EQ(get(2048).status, 200);
  EXPECT_EQ(Last().get().projection_size(), 2048);
  EXPECT_NE(get(2049).body.find("projection: too many paths; limit: 2048"), std::string::npos);
  EXPECT_NE(Ask("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}},
                               "AttributesToGet":["a","b","a"]})")
                .body.find("Duplicate value in attribute name: a"),
            std::string::npos);
}

// A key that was not read is returned as valid JSON, with all options of the request.
TEST_F(GatewayTest, UnprocessedKeysRepeatWhatWasAsked) {
  world.script = [&](uint32_t node, const api::Request& request) -> std::optional<api::Reply> {
    const std::string late = model::EncodeValue(model::Value::String("b"));
    if (request.get().key().partition() == late) return ReplyOf(api::OVERLOADED);
    return world.Fine(node, request);
  };
  const HttpResponse response =
      Ask("BatchGetItem", R"({"RequestItems":{"things":{"Keys":[{"id":{"S":"a"}},{"id":{"S":"b"}}],
           "ConsistentRead":true,"O\"dd":"\u0001x\""}}})");
  EXPECT_EQ(response.status, 200) << response.body;
  EXPECT_NE(response.body.find(R"("UnprocessedKeys":{"things":{"Keys":[{"id":{"S":"b"}}],)"
                               R"("ConsistentRead":true,"O\"dd":"\u0001x\""}})"),
            std::string::npos)
      << response.body;
  dom::parser parser;
  EXPECT_EQ(parser.parse(response.body).error(), simdjson::SUCCESS);
}

TEST_F(GatewayTest, WhatIsWrongWithAnItemIsToldBeforeItIsSent) {
  const struct {
    const char* operation;
    const char* body;
    const char* told;
  } kCases[] = {
      {"PutItem", R"({"TableName":"things","Item":{"a":{"S":"x"}}})",
       "One or more parameter values were invalid: Missing the key id in the item"},
      {"PutItem", R"({"TableName":"things","Item":{"id":{"BOOL":true}}})",
       "Type mismatch for key id expected: S actual: BOOL"},
      {"PutItem", R"({"TableName":"things","Item":{"id":{"S":"x"},"b":{"B":"YWJ"}}})",
       "SerializationException"},
      {"BatchWriteItem", R"({"RequestItems":{"things":[{"PutRequest":{"Item":{}}}]}})",
       R"("message":"The provided key element does not match the schema")"},
      {"BatchWriteItem",
       R"({"RequestItems":{"sorted":[{"PutRequest":{"Item":{"id":{"S":"x"},"at":{"S":"y"}}}}]}})",
       R"("message":"The provided key element does not match the schema")"},
      {"BatchWriteItem", R"({"RequestItems":{"things":[{"PutRequest":{"Item":{"id":{"S":""}}}}]}})",
       "cannot contain an empty string value. Key: id"},
      {"BatchWriteItem", R"({"RequestItems":{"a b":[{"PutRequest":{"Item":{}}}]}})",
       "at 'requestItems' failed to satisfy constraint: Map keys must satisfy constraint: [Member "
       "must have length less than or equal to 255, Member must have length greater than or equal "
       "to 3, Member must satisfy regular expression pattern: [a-zA-Z0-9_.-]+]"},
      {"BatchWriteItem",
       R"({"RequestItems":{"things":[{"PutRequest":{"Item":{"id":{"S":"a"}}}},
                                     {"PutRequest":{"Item":{"id":{"S":"b"},"":{"S":"x"}}}}]}})",
       "an empty attribute name"},
      {"BatchGetItem", R"({"RequestItems":{"things":null}})",
       "Value null at 'requestItems.things.member' failed to satisfy constraint: Member must not "
       "be null"},
      {"BatchWriteItem", R"({"RequestItems":{"things":null}})",
       "Value null at 'requestItems.things.member' failed to satisfy constraint: Member must not "
       "be null"},
      {"TransactWriteItems",
       R"({"TransactItems":[{"Put":{"TableName":"things","Item":{"a":{"S":"x"}}}}]})",
       "Missing the key id in the item"},
  };
  for (const auto& expected : kCases) {
    const HttpResponse response = Ask(expected.operation, expected.body);
    EXPECT_EQ(response.status, 400) << expected.body;
    EXPECT_NE(response.body.find(expected.told), std::string::npos) << response.body;
  }
  EXPECT_TRUE(world.seen.empty());
}

TEST_F(GatewayTest, ATransactGetInConflictToItsDeadlineIsCancelled) {
  world.script = [](uint32_t, const api::Request&) { return ReplyOf(api::CONFLICT); };
  const HttpResponse response = Ask("TransactGetItems", R"({"TransactItems":[
      {"Get":{"TableName":"things","Key":{"id":{"S":"a"}}}},
      {"Get":{"TableName":"things","Key":{"id":{"S":"b"}}}}]})");
  EXPECT_EQ(response.status, 400);
  EXPECT_EQ(TypeOf(response), "TransactionCanceledException");
  EXPECT_NE(response.body.find(R"("CancellationReasons":[{"Code":"TransactionConflict"},)"
                               R"({"Code":"TransactionConflict"}])"),
            std::string::npos)
      << response.body;
}

TEST_F(GatewayTest, ARequiredMemberThatIsRepeatedIsRead) {
  const struct {
    const char* operation;
    const char* body;
  } kCases[] = {
      {"PutItem", R"({"TableName":"things","Item":null,"Item":{"id":{"S":"a"}}})"},
      {"GetItem", R"({"TableName":"things","Key":null,"Key":{"id":{"S":"a"}}})"},
      {"Scan", R"({"TableName":"things","ScanFilter":{"a":{"ComparisonOperator":null,
                   "ComparisonOperator":"EQ","AttributeValueList":[{"S":"x"}]}}})"},
      {"BatchGetItem", R"({"RequestItems":{"things":{"Keys":null,"Keys":[{"id":{"S":"a"}}]}}})"},
      {"TransactGetItems", R"({"TransactItems":null,"TransactItems":[
          {"Get":null,"Get":{"TableName":"things","Key":{"id":{"S":"a"}}}}]})"},
  };
  for (const auto& [operation, body] : kCases) {
    const size_t before = world.seen.size();
    EXPECT_EQ(Ask(operation, body).status, 200) << body;
    EXPECT_GT(world.seen.size(), before) << body;
  }
}

// ---------------------------------------------------------------- tables

TEST_F(GatewayTest, ASchemaOfThePastIsLearntAnew) {
  const std::string by_name = R"({"TableName":"things","Key":{"name":{"S":"a"}}})";
  EXPECT_EQ(Ask("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}}})").status, 200);
  EXPECT_EQ(TypeOf(Ask("GetItem", by_name)), "ValidationException");
  world.map.mutable_tables(0)->mutable_partition_key()->set_name("name");
  world.map.set_version(6);
  EXPECT_EQ(Ask("GetItem", by_name).status, 200);
}

// Servers get only the key's value, and would take it for the value of the other attribute.
TEST_F(GatewayTest, AKeyNamedByASchemaOfThePastIsRefused) {
  const std::string by_id = R"({"TableName":"things","Key":{"id":{"S":"a"}}})";
  EXPECT_EQ(Ask("DeleteItem", by_id).status, 200);
  world.map.mutable_tables(0)->mutable_partition_key()->set_name("name");
  world.map.set_version(6);
  world.RunFor(1'000'000);
  EXPECT_EQ(TypeOf(Ask("DeleteItem", by_id)), "ValidationException");
}

TEST_F(GatewayTest, StoppedItRefuses) {
  auto answer = std::make_shared<std::optional<HttpResponse>>();
  world.script = [](uint32_t, const api::Request&) { return std::nullopt; };
  gateway->Serve(RequestOf("UpdateItem", kIncrement),
                 [answer](HttpResponse response) { *answer = std::move(response); });
  world.RunFor(100'000);
  gateway->Stop();
  world.RunFor(100'000);
  ASSERT_TRUE(answer->has_value());
  EXPECT_EQ((*answer)->status, 500) << "it may have been done";
  EXPECT_EQ(Ask("UpdateItem", kIncrement).status, 503);
}

// ---------------------------------------------------------------- values

// Plain digits, as DynamoDB writes them, except for boto3, which refuses more than 38.
TEST_F(GatewayTest, LargeNumbersAreWrittenForTheirReader) {
  const std::string zeros(38, '0');
  const std::string plain = R"({"k":{"M":{"N":{"N":"123)" + zeros + R"("}}},"n":{"N":"-1)" + zeros +
                            R"("},"s":{"S":"1)" + zeros + R"("},"set":{"NS":["-1)" + zeros +
                            R"(","0.5","12)" + zeros + R"("]},"small":{"N":"1)" + zeros.substr(1) +
                            R"("},"t":{"S":"{\"N\":\"1)" + zeros + R"(\"}"}})";
  dom::parser parser;
  const auto item = ReadEncodedItem(parser.parse(plain));
  ASSERT_TRUE(item.ok()) << item.status();
  world.script = [&item](uint32_t, const api::Request&) {
    api::Reply reply;
    reply.mutable_get()->set_found(true);
    reply.mutable_get()->set_item(*item);
    return reply;
  };
  HttpRequest request = RequestOf("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}}})");
  for (const char* agent : {"", "aws-sdk-js/3.500.0", "aws-cli/2.9.19 Python/3.11.2"}) {
    request.headers.push_back({"user-agent", agent});
    EXPECT_EQ(Send(*gateway, request)->body, R"({"Item":)" + plain + "}");
    request.headers.pop_back();
  }
  request.headers.push_back({"user-agent", "Boto3/1.26.27 Python/3.11.2 Botocore/1.29.27"});
  EXPECT_EQ(Send(*gateway, request)->body,
            R"({"Item":{"k":{"M":{"N":{"N":"1.23E+40"}}},"n":{"N":"-1E+38"},"s":{"S":"1)" + zeros +
                R"("},"set":{"NS":["-1E+38","0.5","1.2E+39"]},"small":{"N":"1)" + zeros.substr(1) +
                R"("},"t":{"S":"{\"N\":\"1)" + zeros + R"(\"}"}}})");
}

TEST(GatewayValues, WhatIsWrittenReadsAsTheSame) {
  model::Property([] {
    const model::Item item = *model::MapGen(3);
    model::JsonWriter writer;
    WriteItem(writer, model::EncodeItem(item));
    const std::string json = writer.Take();
    RC_ASSERT(json == model::JsonWriter().Item(item, model::Dialect::kTyped).text());
    dom::parser parser;
    const dom::element parsed = parser.parse(json);
    RC_ASSERT(!Check(parsed, AttributeMapShape()).has_value());
    const auto again = ReadItem(parsed);
    RC_ASSERT(again.ok());
    RC_ASSERT(*again == item);
  });
}

// Texts are searched for such characters eight bytes at a time.
TEST(GatewayValues, EachCharacterIsEscapedAtEachPlace) {
  dom::parser parser;
  for (int character = 0; character < 128; ++character) {
    for (size_t place = 0; place < 18; ++place) {
      std::string text = std::string(18, 'a') + "é";
      text[place] = static_cast<char>(character);
      const dom::element read = parser.parse(model::JsonWriter().String(text).text());
      ASSERT_EQ(ViewOf(read), text);
    }
  }
}

TEST(GatewayValues, Base64HasNoBlanks) {
  dom::parser parser;
  for (const std::string blanks : {"    ", R"(\t\t\t\t)", R"(\r\r\r\r)", R"(\n\n\n\n)", ""}) {
    const dom::element json = parser.parse(R"({"B":"QUJD)" + blanks + R"(QUJD"})");
    EXPECT_EQ(ReadValue(json).ok(), blanks.empty()) << blanks;
  }
}

// A value counts as equally deep, whether it came in an item or by an expression.
TEST_F(GatewayTest, AnItemAndAnUpdateNestEquallyDeep) {
  const auto nested = [](int levels, const char* innermost) {
    std::string json = innermost;
    for (int i = 0; i < levels; ++i) json = R"({"L":[)" + json + "]}";
    return json;
  };
  const auto put = [&](const std::string& value) {
    return Ask("PutItem", R"({"TableName":"things","Item":{"id":{"S":"a"},"v":)" + value + "}}");
  };
  const auto update = [&](const std::string& value) {
    return Ask("UpdateItem", R"({"TableName":"things","Key":{"id":{"S":"a"}},
        "UpdateExpression":"SET v = :v","ExpressionAttributeValues":{":v":)" +
                                 value + "}}");
  };
  const auto batch = [&](const std::string& value) {
    return Ask("BatchWriteItem", R"({"RequestItems":{"things":[
        {"PutRequest":{"Item":{"id":{"S":"a"}}}},{"PutRequest":{"Item":{"id":{"S":"b"},"v":)" +
                                     value + "}}}]}}");
  };
  for (const auto& ask : {std::function(put), std::function(update), std::function(batch)}) {
    for (const auto& [least, innermost] :
         {std::pair(0, R"({"S":"x"})"), std::pair(1, R"({"L":[]})"), std::pair(1, R"({"M":{}})")}) {
      const HttpResponse deep = ask(nested(model::kDepthLimit - least, innermost));
      EXPECT_EQ(deep.status, 200) << deep.body;
      const size_t sent = world.seen.size();
      const HttpResponse deeper = ask(nested(model::kDepthLimit + 1 - least, innermost));
      EXPECT_NE(deeper.body.find("Attributes in the item have nested levels beyond"),
                std::string::npos)
          << deeper.body;
      EXPECT_EQ(world.seen.size(), sent);
    }
  }
}

TEST(GatewayValues, OfAnAttributeGivenTwiceTheLastCounts) {
  dom::parser parser;
  const dom::element json =
      parser.parse(std::string(R"({"b":{"N":"1"},"a":{"N":"2"},"b":{"N":"3"},"a":null})"));
  const auto item = ReadItem(json);
  ASSERT_TRUE(item.ok());
  EXPECT_EQ(model::JsonWriter().Item(*item, model::Dialect::kTyped).text(),
            R"({"a":{"N":"2"},"b":{"N":"3"}})");
}

// They are sorted once. Inserted one by one, they would be moved 20 billion times.
TEST(GatewayValues, ManyAttributesInDescendingOrder) {
  std::string text;
  for (int i = 300'000; i > 100'000; --i) {
    text += (text.empty() ? "{\"" : ",\"") + std::to_string(i) + R"(":{"NULL":true})";
  }
  dom::parser parser;
  const dom::element json = parser.parse(text + "}");
  const auto item = ReadItem(json);
  ASSERT_TRUE(item.ok());
  EXPECT_EQ(item->size(), 200'000u);
  EXPECT_EQ(item->begin()->first, "100001");
}

TEST_F(GatewayTest, RequestsCarryTheCallersTraceId) {
  const auto trace_of = [&](const Headers& headers) {
    HttpRequest request = RequestOf("GetItem", R"({"TableName":"things","Key":{"id":{"S":"a"}}})");
    request.headers.insert(request.headers.end(), headers.begin(), headers.end());
    EXPECT_EQ(Send(*gateway, request)->status, 200);
    return Last().trace();
  };
  const std::string id = "0123456789abcdef0123456789abcdef";
  const Headers::value_type amazon = {"x-amzn-trace-id",
                                      "Self=1-2-3; Root=1-67891233-abc;Sampled=1"};
  // The first call starts again, after the gateway has fetched the table.
  EXPECT_EQ(trace_of({amazon, {"traceparent", "00-" + id + "-0123456789abcdef-01"}}), id);
  EXPECT_EQ(trace_of({amazon, {"traceparent", "00-" + id}}), "1-67891233-abc");
  EXPECT_EQ(trace_of({{"x-amzn-trace-id", "Root=not an id"}}), "");
  EXPECT_EQ(trace_of({}), "");
}

}  // namespace
}  // namespace fastpath::node::gateway
