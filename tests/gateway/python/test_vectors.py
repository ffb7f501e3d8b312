"""Vector indexes and SearchVectors. Debian's boto3 is older than they are, so the calls are plain JSON."""

import decimal
import re

from harness import GatewayTest, call, cases, item, plain, value
from indexes import defined, definition, index, settled, units, vector_index

NEAR = vector_index("near", "kind", "score note")
NOT_EQUAL = "^SearchConditionExpression must use = on the HASH attribute, not inside OR or NOT; HASH attribute: kind$"
POINTS = dict(a=dict(e=[1, 0], score=1, note="x", v=1), b=dict(e=[3, 4], score=2), c=dict(e=[-6, 8], score=3, note="y"))


def created(*global_indexes, **more):
    return call("CreateTable", definition(*global_indexes, **more)).json["TableDescription"]


def described(table):
    return call("DescribeTable", dict(TableName=table)).json["Table"]


class VectorTest(GatewayTest):
    def search(self, index_name="near", vector=(0, 0), where=None, values=None, **more):
        condition = dict(SearchConditionExpression=where, ExpressionAttributeValues=item(values) if values else None)
        return call("SearchVectors", {"TableName": self.name, "IndexName": index_name, "SearchVector": [value(each) for each in vector],
                                      "TopK": 10, **condition, **more}, node=1)

    def found(self, *arguments, **more):
        answer = self.search(*arguments, **more)
        self.assertEqual(answer.status, 200, answer.body)
        return [(plain(each["Item"]), each["Score"]) for each in answer.json["SearchResults"]]

    def check_invalid(self, answer, message):
        self.check_refused(answer, "ValidationException", re.compile(message))


class Searches(VectorTest):
    @classmethod
    def setUpClass(cls):
        cls.name = created(vectors=[NEAR, vector_index("angle", "", "", "COSINE", "KEYS_ONLY"),
                                    vector_index("product", "", "score", "DOT_PRODUCT", "INCLUDE", "v")])["TableName"]
        for key, attributes in POINTS.items():
            call("PutItem", dict(TableName=cls.name, Item=item(p=key, s=0, kind="k", **attributes)))
        call("PutItem", dict(TableName=cls.name, Item=item(p="no vector", s=0, kind="k")))

    def keys(self, where="", **values):
        found = self.found(where="kind = :k" + where, values={":k": "k", **{f":{name}": each for name, each in values.items()}})
        return "".join(each["p"] for each, _ in found)

    def test_each_distance_with_its_projection(self):
        self.assertEqual(self.found(where="kind = :k", values={":k": "k"}, TopK=2),
                         [(dict(p="a", s=0, kind="k", score=1, note="x", v=1), 1), (dict(p="b", s=0, kind="k", score=2), 5)])
        self.assertEqual([(each, round(score, 6)) for each, score in self.found("angle", (0, 2))],
                         [(dict(p="b", s=0), 0.2), (dict(p="c", s=0), 0.2), (dict(p="a", s=0), 1)])
        self.assertEqual(self.found("product", (1, decimal.Decimal("0.5"))),
                         [(dict(p="b", s=0, score=2), 5), (dict(p="a", s=0, score=1, v=1), 1), (dict(p="c", s=0, score=3), -2)])

    def test_the_vector_returns_only_if_it_is_named(self):
        self.assertEqual(self.found("product", (1, 1), TopK=1, ProjectionExpression="#e, p", ExpressionAttributeNames={"#e": "e"}),
                         [(dict(p="b", e=[3, 4]), 7)])

    def test_another_partition_is_empty(self):
        self.assertEqual(self.found(where="kind = :k", values={":k": "other"}), [])

    @cases(none=("", {}, "abc"), equal=(" AND score = :v", dict(v=2), "b"), unequal=(" AND score <> :v", dict(v=2), "ac"),
           less=(" AND score < :v", dict(v=3), "ab"), between=(" AND score BETWEEN :v AND :w", dict(v=2, w=3), "bc"),
           among=(" AND note IN (:v, :w)", dict(v="x", w="y"), "ac"), exists=(" AND attribute_exists(note)", {}, "ac"),
           either=(" AND (attribute_not_exists(note) OR NOT score >= :v)", dict(v=2), "ab"))
    def test_filter(self, where, values, keys):
        self.assertEqual(self.keys(where, **values), keys)

    def test_a_deep_condition(self):
        self.assertEqual(self.keys(" AND " + "NOT (" * 101 + "score = :v" + ")" * 101, v=2), "ac")

    def test_the_table_may_be_named_by_its_arn(self):
        self.assertEqual(self.found("angle", TableName=described(self.name)["TableArn"]), self.found("angle"))

    def test_the_partition_may_stand_anywhere_among_the_ands(self):
        values = {":k": "k", ":v": 1}
        for where in ("score > :v AND (attribute_exists(score) AND kind = :k)", ":k = kind AND :v < score"):
            self.assertEqual([each["p"] for each, _ in self.found(where=where, values=values)], ["b", "c"])

    @cases(absent=(None, "must be provided when SearchSchema has a HASH key"),
           no_hash=("score = :n", "^SearchConditionExpression must have all HASH attributes in configured SearchSchema$"),
           hash_twice=("kind = :s AND kind = :s", "^SearchConditionExpression must contain only one condition on the HASH attribute;"),
           hash_in_or=("kind = :s OR score = :n", NOT_EQUAL), hash_in_not=("NOT kind = :s", NOT_EQUAL), hash_range=("kind > :s", NOT_EQUAL),
           hash_in=("kind IN (:s)", NOT_EQUAL), hash_exists=("attribute_exists(kind)", NOT_EQUAL),
           hash_type=("kind = :n", r"^Type of 'kind' attribute in \w+ \(N\) does not match type in search schema \(S\)$"),
           filter_type=("kind = :s AND score IN (:n, :s)", r"^Type of 'score' attribute .* \(S\) .* \(N\)$"),
           unknown=("kind = :s AND v = :n", "^SearchConditionExpression must not contain .* not in SearchSchema. Invalid attribute: v$"),
           text_range=("kind = :s AND note <= :s", r"only on Number \(N\) attributes; operator: <=, attribute: note, attribute type: S$"),
           text_between=("kind = :s AND note BETWEEN :s AND :s", "operator: BETWEEN, attribute: note"),
           nested=("kind = :s AND score.a = :n", "^Invalid SearchConditionExpression: .* cannot have conditions on nested attributes$"),
           function=("kind = :s AND begins_with(note, :s)", "^Invalid .* in a search condition; function: begins_with$"),
           size=("kind = :s AND size(note) = :n", "not allowed in a search condition; function: size$"),
           two_names=("kind = :s AND score = note", "Multiple attribute names used in one condition$"),
           name_in_list=("kind = :s AND score IN (:n, note)", "The IN operator list must contain only expression attribute values"),
           name_as_bound=("kind = :s AND score BETWEEN :n AND note", "The BETWEEN operator bounds must be expression attribute values"),
           form_first=("v = :n AND contains(note, :s)", "function: contains$"), hash_second=("v = :n AND kind <> :s", NOT_EQUAL),
           first_fault=("note = :n AND v = :n AND kind = :n", "^Type of 'note'"),
           empty=("", "^Invalid SearchConditionExpression: The expression can not be empty;$"),
           syntax=("kind = :s AND", "^Invalid SearchConditionExpression: Syntax error"))
    def test_wrong_condition(self, where, message):
        values = {name: each for name, each in {":s": "k", ":n": 1}.items() if name in (where or "")}
        self.check_invalid(self.search(where=where, values=values), message)

    @cases(no_results=(dict(TopK=0), "(?i)TopK"), many_results=(dict(TopK=101), "(?i)TopK"), short=(dict(vector=(1,)), "dimension"),
           empty=(dict(vector=()), "(?i)SearchVector"), long=(dict(vector=(1,) * 4097), "(?i)SearchVector"),
           text=(dict(vector=(1, "2")), "SearchVector"), huge=(dict(vector=(1, 10**38 * decimal.Decimal(4))), "SearchVector"),
           no_number=(dict(SearchVector=[dict(N="1"), dict(N="nan")]), "SearchVector"),
           two_types=(dict(SearchVector=[dict(N="1"), dict(N="1", S="1")]), "SearchVector"),
           null=(dict(SearchVector=[dict(N="1"), None]), "SearchVector"),
           unprojected=(dict(ProjectionExpression="v"), r"does not project \[v\]"),
           unused=(dict(ExpressionAttributeNames={"#a": "a"}, ProjectionExpression="p"), "unused"),
           no_index=(dict(IndexName="absent"), "does not have the specified index"))
    def test_wrong_search(self, change, message):
        self.check_invalid(self.search("angle", **change), message)

    def test_each_spelling_of_a_number_is_taken(self):
        spelled = [dict(N="+3.0e0"), dict(N="1e-120")]
        self.assertEqual(self.found("product", SearchVector=spelled), self.found("product", (3, 0)))

    def test_no_table(self):
        self.check_refused(self.search(TableName="absent"), "ResourceNotFoundException")

    def test_other_reads_refuse_the_index(self):
        of_index = dict(TableName=self.name, IndexName="near")
        for operation, request in (("Scan", of_index), ("ExecuteStatement", dict(Statement=f'SELECT * FROM "{self.name}"."near"')),
                                   ("Query", dict(of_index, KeyConditionExpression="kind = :k",
                                                  ExpressionAttributeValues=item({":k": "k"})))):
            self.check_invalid(call(operation, request), "SearchVectors")

    @cases(short=dict(e=[1]), text=dict(e="1,2"), element=dict(e=[1, "2"]), a_set=dict(e={1, 2}),
           huge=dict(e=[1, decimal.Decimal("1e39")]), partition=dict(kind=1), filter=dict(score="high"))
    def test_a_wrong_write_is_refused(self, wrong):
        key, whole = item(p="wrong", s=0), item(dict(p="wrong", s=0, kind="k", e=[1, 1]) | wrong)
        ((name, given),) = wrong.items()
        update = dict(TableName=self.name, Key=key, UpdateExpression="SET #a = :v", ExpressionAttributeNames={"#a": name},
                      ExpressionAttributeValues=item({":v": given}))
        for operation, request in (("PutItem", dict(TableName=self.name, Item=whole)), ("UpdateItem", update),
                                   ("BatchWriteItem", dict(RequestItems={self.name: [dict(PutRequest=dict(Item=whole))]}))):
            self.check_refused(call(operation, request), "ValidationException")
        self.assertEqual(call("TransactWriteItems", dict(TransactItems=[dict(Update=update)])).status, 400)
        self.assertEqual(call("GetItem", dict(TableName=self.name, Key=key, ConsistentRead=True)).json, {})

    def test_capacity_is_in_bytes(self):
        self.assertNotIn("ConsumedCapacity", self.search("angle").json)
        ((name, used),) = self.search("angle", ReturnConsumedCapacity="INDEXES").json["ConsumedCapacity"].items()
        self.assertEqual((name, used > 0), ("VectorSearchRequestBytes", True))
        table = created(vectors=[vector_index("near"), vector_index("unchanged", "kind")])["TableName"]
        put = dict(TableName=table, Item=item(p="a", s=0, e=[1, 2]), ReturnConsumedCapacity="INDEXES")
        capacity = call("PutItem", put).json["ConsumedCapacity"]
        self.assertEqual(capacity.pop("VectorIndexes"), dict(near=dict(VectorWriteRequestBytes=1024)))
        self.assertEqual(capacity, dict(TableName=table, CapacityUnits=1, Table=dict(CapacityUnits=1)))
        items = [item(p=name, s=0, e=[1, 2]) for name in "bcde"]
        for operation, asked in (("BatchWriteItem", dict(RequestItems={table: [dict(PutRequest=dict(Item=each)) for each in items[:2]]})),
                                 ("TransactWriteItems", dict(TransactItems=[dict(Put=dict(TableName=table, Item=each))
                                                                            for each in items[2:]]))):
            (capacity,) = call(operation, dict(asked, ReturnConsumedCapacity="INDEXES")).json["ConsumedCapacity"]
            self.assertEqual(capacity["VectorIndexes"], dict(near=dict(VectorWriteRequestBytes=2048)), operation)


class Definitions(VectorTest):
    def update(self, *updates, **more):
        return call("UpdateTable", dict(TableName=self.name, VectorIndexUpdates=list(updates), **more))

    def test_an_index_is_described_apart_from_the_global_ones(self):
        self.name = created(index("by_kind", "kind"), vectors=[NEAR])["TableName"]
        self.put(self.name, p="a", s=0, kind="k", e=[1, 2])
        told = described(self.name)
        (near,) = told["VectorIndexes"]
        self.assertGreater(near.pop("IndexSizeBytes"), 0)
        self.assertEqual(near, dict(NEAR, IndexStatus="ACTIVE", ItemCount=1, IndexArn=told["TableArn"] + "/index/near"))
        self.assertEqual([each["IndexName"] for each in told["GlobalSecondaryIndexes"]], ["by_kind"])
        self.assertCountEqual(told["AttributeDefinitions"], defined("p s kind score note"))
        self.check_invalid(self.search("by_kind"), "not a vector index")
        self.check_refused(self.update(dict(Delete=dict(IndexName="by_kind"))), "ResourceNotFoundException")
        as_global = dict(TableName=self.name, GlobalSecondaryIndexUpdates=[dict(Delete=dict(IndexName="near"))])
        self.check_refused(call("UpdateTable", as_global), "ResourceNotFoundException")

    def test_a_later_index_has_the_valid_vectors(self):
        self.name = created()["TableName"]
        for key, vector in dict(valid=[3, 4], short=[1], text="no").items():
            self.put(self.name, p=key, s=0, e=vector)
        self.check_invalid(self.search(), "does not have the specified index")
        self.assertEqual(self.update(dict(Create=vector_index("near"))).status, 200)
        settled(self.name)
        self.assertEqual(self.found(), [(dict(p="valid", s=0), 5)])
        self.check_invalid(self.update(dict(Create=vector_index("near"))), "already exists")
        self.check_invalid(call("UpdateTable", dict(TableName=self.name, **units(1, 1))), "PAY_PER_REQUEST")
        self.assertEqual(self.update(dict(Delete=dict(IndexName="near"))).status, 200)
        settled(self.name)
        self.assertNotIn("VectorIndexes", described(self.name))
        self.assertEqual(self.update(dict(Create=vector_index("near", Dimensions=1))).status, 200)
        settled(self.name)
        self.assertEqual(self.found(vector=(3,)), [(dict(p="short", s=0), 2)])

    @cases(provisioned=(dict(vectors=[NEAR], **units(1, 1)), "PAY_PER_REQUEST"), empty=(dict(VectorIndexes=[]), "empty"),
           six=(dict(vectors=[vector_index(f"near{n}") for n in range(6)]), "5"),
           no_dimensions=(dict(vectors=[vector_index("near", Dimensions=0)]), "(?i)dimensions"),
           many_dimensions=(dict(vectors=[vector_index("near", Dimensions=4097)]), "(?i)dimensions"),
           other_dimensions=(dict(vectors=[NEAR, vector_index("other", Dimensions=3)]), "(?i)dimensions"),
           two_hashes=(dict(vectors=[vector_index("near", "kind note")]), "HASH"),
           twice=(dict(vectors=[vector_index("near", "kind", "kind")]), "kind"),
           same_name=(dict(local=[index("near", "p score")], vectors=[NEAR]), "near"),
           key_as_vector=(dict(vectors=[vector_index("near", VectorAttribute=dict(AttributeName="p"))]), r"\bp\b"),
           undefined=(dict(vectors=[NEAR], AttributeDefinitions=defined("p s kind")), "SearchSchema is not defined"),
           distance=(dict(vectors=[vector_index("near", distance="MANHATTAN")]), "enum value set"))
    def test_wrong_definition(self, more, message):
        self.check_invalid(call("CreateTable", definition(**more)), message)

    def test_the_largest_definition(self):
        filters = [dict(AttributeName=f"f{n}", SearchSchemaElementType="INLINE_FILTER") for n in range(19)]

        def create(count):
            types = defined("p s") + [dict(AttributeName=f"f{n}", AttributeType="N") for n in range(count)]
            indexes = [vector_index(f"near{n}", Dimensions=4096) for n in range(5)]
            indexes[0]["SearchSchema"] = filters[:count]
            return call("CreateTable", definition(VectorIndexes=indexes, AttributeDefinitions=types))

        self.check_invalid(create(19), "18")
        self.name = create(18).json["TableDescription"]["TableName"]
        self.put(self.name, p="a", s=0, e=[1] * 4096)
        self.assertEqual(self.found("near0", (0,) * 4096), [(dict(p="a", s=0), 64)])
        self.check_refused(self.update(dict(Create=vector_index("sixth", Dimensions=4096))), "LimitExceededException")

    def test_wrong_update(self):
        self.name = created(**units(1, 1))["TableName"]
        self.check_invalid(self.update(dict(Create=vector_index("near"))), "PAY_PER_REQUEST")
        self.check_invalid(self.update({}), "exactly one of Create and Delete")
        self.check_refused(self.update(*(dict(Create=vector_index(name)) for name in ("one", "two"))), "LimitExceededException")
        self.assertEqual(self.update(dict(Create=vector_index("near")), BillingMode="PAY_PER_REQUEST").status, 200)
