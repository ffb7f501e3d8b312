"""The kinds of column, comparison and setting from which a seed chooses."""

import dataclasses

PRELUDE = """
    CREATE EXTENSION citext;
    CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad');
    CREATE TYPE stay AS (day date, guests int);
    CREATE DOMAIN instant AS timestamptz;
    CREATE DOMAIN small AS int CHECK (VALUE < 100);
    CREATE TABLE rates AS SELECT 1 AS rate;
    CREATE FUNCTION twice(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1 * 2';
    CREATE FUNCTION day_of(timestamptz) RETURNS date IMMUTABLE LANGUAGE sql AS 'SELECT $1::date';
    CREATE FUNCTION rated(int, int) RETURNS int STABLE LANGUAGE sql AS 'SELECT $1 + $2 * rate FROM rates';
    CREATE FUNCTION rank_of(mood) RETURNS int STABLE LANGUAGE sql AS 'SELECT rate FROM rates';
    CREATE FUNCTION mood_json(mood) RETURNS json IMMUTABLE LANGUAGE sql AS $$SELECT to_json(upper($1::text))$$;
    CREATE FUNCTION bid_count(anyelement) RETURNS int STABLE LANGUAGE sql AS 'SELECT rate FROM rates';
    CREATE FUNCTION spare_of(anyelement) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1.spare; END';
    CREATE OPERATOR +* (function = rated, leftarg = int, rightarg = int);
    CREATE CAST (mood AS int) WITH FUNCTION rank_of;
    CREATE CAST (mood AS json) WITH FUNCTION mood_json;
    CREATE AGGREGATE rated_sum(int) (sfunc = rated, stype = int, initcond = 0)"""

ZONES = ["UTC", "America/New_York", "Asia/Kathmandu", "Pacific/Kiritimati", "Europe/Amsterdam"]
SETTINGS = {
    "DateStyle": ["German", "SQL, DMY", "ISO, DMY", "Postgres, MDY"], "IntervalStyle": ["sql_standard", "iso_8601", "postgres_verbose"],
    "extra_float_digits": ["0", "-3", "2"], "bytea_output": ["escape"], "default_text_search_config": ["simple", "german"],
    "array_nulls": ["off"], "transform_null_equals": ["on"], "standard_conforming_strings": ["off"], "xmlbinary": ["hex"],
    "quote_all_identifiers": ["on"], "timezone_abbreviations": ["India"], "enable_nestloop": ["off"],
    "plan_cache_mode": ["force_generic_plan"], "default_transaction_isolation": ["repeatable read"]}

ISO = """'YYYY-MM-DD"T"HH24:MI:SS.US'"""
# The documented form of an attribute, by the OID of the result's type. Other types have that of to_jsonb.
FORMS = {1114: f"to_char(@, {ISO})", 1184: f"to_char(@ AT TIME ZONE 'UTC', {ISO}) || 'Z'",
         1185: f"(SELECT array_agg(to_char(e AT TIME ZONE 'UTC', {ISO}) || 'Z') FROM unnest(@) e)"}


@dataclasses.dataclass
class Kind:
    """Lists are separated by `;`. In an expression, `@` is the column."""

    type: str
    values: str
    safe: str  # `check` must accept these.
    subtle: str = ""  # It may refuse them.
    unsteady: str = ""  # It must refuse them.


PRINTED = ("@::text; 'é' || @::text; concat('x', @); format('%s', @); to_jsonb(@); json_build_object('v', @); ROW(@, 1)::text; "
           "to_json(ROW(@)); ARRAY[@]::text; xmlelement(name v, @)::text; quote_nullable(@); coalesce(@, @)::text")
TIMES = "2024-03-10 03:30+00; 2024-03-09 23:59:59.5+00; 2024-11-03 05:30+00; 1890-01-01 00:00+00; 2024-01-02 02:00+00"
ZONED = ("@::date; @::timestamp; @::time; extract(hour FROM @); date_trunc('day', @); @ + interval '1 day'; to_char(@, 'DD HH24'); "
         "@ > '2024-03-10'; @ > date '2024-03-10'; (@, 1) > (date '2024-03-10', 0); @ > ANY (ARRAY[date '2024-03-10']); day_of(@); "
         "extract(day FROM age(@, '2000-03-01 01:00+00')); @ > '2024-03-10 07:00 IST'; @ AT TIME ZONE 'IST'; "
         "@ <@ '[2024-03-10,)'::tstzrange")
KINDS = [
    Kind("int", "0; 1; -7; 30", "@; twice(@); @::text; @ IN (1, 30); @ BETWEEN 0 AND 5; nullif(@, 1)", "@ = NULL; @::money::text",
         "@ +* 1; @ IN (TABLE rates); @::regclass::text; format_type(@, -1); obj_description(@)"),
    Kind("numeric", "1.0; 1.00; -2.5; 12345678901234567890.1", "@; @::text; round(@ / 3, 4); to_char(@, '9G999D9')"),
    Kind("float8", "0.30000000000000004; 1.5; -0.1234567890123456", "@::numeric; @ > 1"),
    Kind("real", "0.1; 1.2345678; 3", "@::numeric; @ = 0.1"),
    Kind("boolean", "t; f", "@; NOT @; @ IS TRUE"),
    Kind("text", "now; Cats running; é; it's; 2024-01-02", "@; upper(@); @ = 'now'; @ LIKE 'C%'; @ ~ 'n$'; to_tsvector('english', @)",
         "to_tsvector(@); quote_ident(@); @ || 'a\\tb'; @ = ANY ('{NULL,now}')", "@::date; @::timestamptz; to_regclass(@) IS NULL"),
    Kind("char(4)", "a; A; abcd", "@; @ = 'a '; length(@)"),
    Kind("citext", "a; A; b", "@; @ = 'A'"),
    Kind("text COLLATE caseless", "a; A; b", "@; @ = 'A'; @ < 'B'"),
    Kind("bytea", "abc; é", "encode(@, 'hex'); length(@)"),
    Kind("uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11; 00000000-0000-0000-0000-000000000000", "@; @::text"),
    Kind("inet", "10.0.0.1; ::1", "@; @ << '10.0.0.0/8'"),
    Kind("bit(3)", "101; 000", "@; @ & B'100'"),
    Kind("point", "(0.30000000000000004,1); (2,3)", "@[1]::numeric"),
    Kind("money", "1.5; 1000", "@::numeric"),
    Kind("date", "2024-01-02; 2024-02-01; 1999-12-31", "@; @ + 1; @ > '2024-01-15'; to_jsonb(@); extract(dow FROM @)",
         "@ = '01/02/2024'; @::timestamptz; date_trunc('month', @)",
         "@ > date 'today'; 'é' || (@ < ' Tomorrow'); @ = ANY ('{yesterday}'); @ <@ '[today,)'::daterange; @ > 'now'::text::date"),
    Kind("timestamp", TIMES, "@; @::date; date_trunc('day', @)", "@::timestamptz; @ AT TIME ZONE 'Asia/Tokyo'", "@ > 'today 10:00'"),
    Kind("timestamptz", TIMES, "@; ARRAY[@]; extract(epoch FROM @); @ > '2024-03-10 00:00+01'; @ + interval '2 hours'; "
         "date_trunc('day', @, 'Asia/Tokyo'); (@ AT TIME ZONE 'Asia/Tokyo')::date", ZONED,
         "@ > 'now'; @ > $$now$$; @ > E'n\\x6fw'; @ > 'n'\n'ow'; (@).age::text"),
    Kind("instant", TIMES, "@", ZONED, "@ > 'now'::instant"),
    Kind("time", "03:04; 23:59:59.5", "@; @::text", "", "@ > 'now'; @::timetz"),
    Kind("timetz", "03:04+02; 23:00-05", "@; @ > '12:00+00'", "", "@ > '12:00'"),
    Kind("interval", "P1D; PT24H; P-1DT-1H; P1Y2M", "extract(epoch FROM @); @ > '1 hour'", "@ > '-1 2:03'"),
    Kind("mood", "sad; ok; glad", "@::text; @ > 'sad'", "", "@::int; enum_last(@)"),
    Kind("stay", "(2024-01-02,1); (,2)", "(@).day; to_jsonb(@)", "", "@ = '(today,1)'::stay"),
    Kind("int[]", "{1,2}; {}; {3}", "@; @[1]; 1 = ANY (@); @ && '{3}'"),
    Kind("daterange", "[2024-01-02,2024-02-01); empty", "lower(@)"),
    Kind("tstzrange", "[2024-03-10 03:30+00,); empty", "lower(@)"),
    Kind("jsonb", '{"a": 1, "t": "2024-03-10 01:00:00"}; [1.5]; {"a": 2}', "@; (@ ->> 'a')::int; @ ? 't'",
         """jsonb_path_match_tz(@, '$.t.datetime() > "2024-03-10 03:00:00+00".datetime()')""", "(@ ->> 't')::date"),
]
# For these, `@` is a table.
WHOLE_ROW = Kind("", "", "@.spare_of; @.derived; md5(@.large)", "md5(@::text); to_jsonb(@) - 'large'",
                 "@.bid_count; @.ctid::text; @.xmin::text")

# Types that can be joined with each other, and values of which some are equal in only some types.
LINKS = [
    ("smallint; int; bigint; numeric; small; float8", "1; 2; 3; 4"),
    ("real; float8; numeric; numeric(4,1)", "0.1; 0.10; 0.5; 2; 0.100000001490116119384765625"),
    ("bigint; float8; real", "16777216; 16777217; 9007199254740992; 9007199254740993"),
    ("text; varchar(5); char(3); text COLLATE caseless; citext", "a; A; a ; b; it'"),
    ("varchar(5); char(3)", "a; a ; b; b "),
    ("text; text COLLATE caseless", "a; A; b; B"),
    ("date; timestamp; timestamptz; instant", "2024-03-10; 2024-03-10 00:00+00; 2024-03-11; 2024-03-10 05:00"),
    ("interval", "P1D; PT24H; P1M; P30D"), ("mood", "sad; ok; glad"), ("bytea", "a; é; b"), ("inet; cidr", "10.0.0.1; 10.0.0.0/8"),
    ("int[]", "{1}; {1,2}; {}"), ("jsonb", '1; 1.0; {"a": 1}'), ("bit(2); varbit", "00; 01; 10"), ("boolean", "t; f"),
    ("stay", "(2024-01-02,1); (2024-01-02,2); (,1)"), ("numrange", "[1,2); [1.0,2); empty")]
KEYS = [("int", "1; 2; 3; 4; 5"), ("numeric", "1; 1.0; 2.5; 3"), ("text COLLATE caseless", "a; A; b; it's"), ("char(3)", "a; b; abc"),
        ("timestamptz", TIMES), ("date", "2024-01-02; 2024-02-01; 2024-03-01")]
